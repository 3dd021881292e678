/* broker.c - this node's place in the cluster: it registers, keeps its session, is unfenced, and leaves.
 *
 *	OUT         not registered in this life (or the controllers have forgotten it)
 *	ENTERING    a registration is under way
 *	CATCHING    registered and fenced; the image does not have that registration yet. When it has, it has all that
 *	            was before, and the logs are loaded
 *	STANDING    the logs are there: the next heartbeat asks to be unfenced
 *	IN          unfenced: clients are served */
#include "base/mem.h"
#include "base/logging/rare.h"
#include "base/say.h"
#include "src/node/broker/broker.h"
#include "src/node/broker/broker_in.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/quorum/quorum.h"
#include "src/node/senders/senders.h"
#include "storage/integrity/sweep.h"

void
node_broker_arm(struct node_broker *b, int64_t in_ms)
{
	rk_timer_set(&b->node->timers, &b->next, rk_now(b->node->env) + in_ms);
}

/* Before it registers as another incarnation. */
void
node_broker_pledge(struct node_broker *b, bool asks)
{
	if (b->pledged)
		return;
	b->replaced_epoch = node_broker_own(b)->epoch;
	b->previous_epoch = node_pledge_renew(b->node, b->previous_epoch, asks);
	b->pledged = true;
}

bool
node_broker_takes_back(struct node_broker *b)
{
	struct node *n = b->node;

	if (b->previous_epoch < 0 || b->served || !node_pledge_broken(n))
		return false;
	RK_RARE("pledge: the broker registers again after it found a loss");
	rk_say(RK_WARN, "Log recovery found that acknowledged records are missing on this broker. It registers again "
	    "as after an unclean shutdown, and rejoins each ISR after it has caught up.");
	n->broker_incarnation = rk_env_uuid(n->env);
	b->previous_epoch = -1;
	n->shared.broker_epoch = -1; /* a clean stop before the next registration must not name the one just taken back */
	b->pledged = false;
	b->phase = OUT;
	node_broker_arm(b, 0);
	return true;
}

bool
node_broker_load(struct node_broker *b)
{
	struct node *n = b->node;

	if (n->logs_loaded)
		return true;
	n->logs_loaded = true;
	for (uint32_t i = 0; i < n->dirs; i++)
		st_sweep_start(n->dir[i], n->conf->log_segment_delete_delay_ms);
	if (core_load(n->core, n->image) != RK_OK)
		node_fail(n, "the partition logs cannot be opened");
	/* Their recovery may have taken any time: it does not count as waiting for the controllers. */
	if (b->give_up.at_ms != INT64_MAX)
		rk_timer_set(&n->timers, &b->give_up, rk_now(n->env) + n->conf->initial_broker_registration_timeout_ms);
	return !n->failed;
}

/* Looked up when the image has moved: it is asked for after every round of events. */
const struct node_seen *
node_broker_own(struct node_broker *b)
{
	int64_t applied = node_quorum_applied(b->node);

	if (b->seen_at != applied) {
		b->seen = node_broker_seen(b->node, b->node->conf->node_id);
		b->seen_at = applied;
	}
	return &b->seen;
}

/* The image has this very registration, and with it all that was before it. */
static bool
in_image(struct node_broker *b)
{
	return node_broker_own(b)->epoch >= 0 && node_broker_own(b)->epoch == b->node->shared.broker_epoch;
}

void
node_broker_set_in(struct node_broker *b)
{
	struct node *n = b->node;

	b->phase = IN;
	if (!b->served) {
		b->served = n->ready = true;
		core_cut_off(n->core, false);
		node_producer_ids_prefetch(n); /* the first producer may come during a controller outage */
		rk_timer_stop(&n->timers, &b->give_up);
		rk_say(RK_INFO, "ready in %" PRId64 " ms: %" PRIu32 " partitions", rk_now(n->env) - n->started_ms,
		    core_partitions_count(n->core));
		n->on_ready(n);
	}
	if (node_active_is(n))
		node_broker_stay(b);
	else /* only node_broker_beaten can tell whether an expired lease holds again */
		node_broker_arm(b, b->cut_off ? SOON_MS : n->conf->broker_heartbeat_interval_ms);
}

void
node_broker_turn(struct node *n)
{
	struct node_broker *b = n->broker;

	if (n->failed || n->stopping)
		return;
	node_broker_follow_short_lease(b);
	if (n->conf->is_broker && b->phase == OUT && b->next.at_ms == INT64_MAX) {
		if (node_active_is(n))
			node_broker_enter_here(b);
		else if (!node_leads(n) && node_caught_up(n))
			node_broker_enter_there(b);
	}
	if (b->phase == CATCHING && in_image(b) && node_broker_load(b) && !node_broker_takes_back(b)) {
		node_pledge_begin(n);
		b->phase = STANDING;
		node_broker_beat_now(b);
	}
	if (b->phase == IN && b->next.at_ms == INT64_MAX && !node_ask_busy(&b->beat)) {
		if (!node_active_is(n))
			node_broker_beat_now(b); /* it was the active controller until now */
		else if (node_active_company(n))
			node_broker_stay(b);
	}
	if (b->phase == IN && n->conf->is_broker && b->cordon_told != node_broker_cordoned(n))
		b->beat_again = true; /* before the next partition is placed here */
	/* A new controller is to know the connection that tells of this broker's end. */
	bool news = n->shared.leader_id >= 0 && n->shared.leader_id != b->leader && !node_broker_needless(b);
	if ((b->beat_again || (news && b->phase >= CATCHING)) && !node_ask_busy(&b->beat))
		node_broker_beat_now(b);
	node_broker_amend(b);
	if (n->conf->is_controller && b->phase != ENTERING && !(b->phase == OUT && n->conf->is_broker && node_leads(n)))
		node_controller_turn(n);
	if (!n->conf->is_broker)
		n->ready = n->shared.leader_id >= 0;
}

bool
node_broker_open(struct node *n)
{
	struct node_broker *b = rk_new(struct node_broker);

	b->node = n;
	b->previous_epoch = n->previous_epoch;
	b->seen_at = -1;
	b->next = (struct rk_timer){ .at_ms = INT64_MAX, .fire = node_broker_next };
	b->give_up = (struct rk_timer){ .at_ms = INT64_MAX, .fire = node_broker_gave_up };
	b->lease = (struct rk_timer){ .at_ms = INT64_MAX, .fire = node_broker_lease_over };
	b->left_soon = (struct rk_timer){ .at_ms = INT64_MAX, .fire = node_broker_left_soon };
	b->amend_again = (struct rk_timer){ .at_ms = INT64_MAX, .fire = node_broker_amend_again };
	b->leader = -1;
	rk_arena_init(&b->words, 16u << 20);
	rk_arena_init(&b->reg_words, 16u << 20);
	node_ask_init(&b->reg, node_broker_registered);
	node_ask_init(&b->beat, node_broker_beaten);
	n->broker = b;
	n->lease_ms = b->session_end_ms = b->short_end_ms = INT64_MAX;
	if (n->conf->is_broker)
		rk_timer_set(&n->timers, &b->give_up,
		    n->started_ms + n->conf->initial_broker_registration_timeout_ms);
	return true;
}

void
node_broker_free(struct node *n)
{
	struct node_broker *b = n->broker;

	if (b == NULL)
		return;
	node_desk_forget(n, &b->reg);
	node_desk_forget(n, &b->beat);
	struct rk_timer *all[] = { &b->next, &b->give_up, &b->lease, &b->left_soon, &b->amend_again };
	for (uint32_t i = 0; i < rk_countof(all); i++)
		rk_timer_stop(&n->timers, all[i]);
	rk_arena_free(&b->words);
	rk_arena_free(&b->reg_words);
	rk_mem_put(b);
	n->broker = NULL;
}

const char *
node_broker_why(const struct node *n)
{
	static const char *const why[] = {
		[OUT] = "this broker is not registered yet: it has not caught up with the metadata",
		[ENTERING] = "this broker's registration is in progress",
		[CATCHING] = "this broker is registered and fenced: it has not caught up with the metadata",
		[STANDING] = "this broker has loaded its logs and is waiting to be unfenced",
	};

	if (n->stopping)
		return "the server is stopping";
	if (n->failed)
		return "this node had a fatal error; see its log";
	if (n->ready)
		return NULL;
	if (!node_quorum_led(n))
		return "no leader of the metadata quorum is known";
	return n->conf->is_broker ? why[n->broker->phase] : "starting";
}

const char *
node_why(const struct node *n)
{
	static char text[PATH_MAX + 200]; /* one thread asks, and prints it at once */
	const char *why = node_broker_why(n), *full = why == NULL ? core_dir_full(n->core) : NULL;

	rk_assert(n->core != NULL);
	if (full == NULL)
		return why;
	snprintf(text, sizeof text, "the disk of %s is full and rejects writes; delete topics or records, or shorten "
	    "their retention: that works on a full disk, and frees space at once", full);
	return text;
}
