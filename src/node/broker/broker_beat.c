/* broker_beat.c - heartbeats, and the lease that they are.
 *
 * The lease: the controllers fence a broker that they have not heard of for its session's time. So a broker that for
 * so long, counted from when its last answered heartbeat was sent, has not heard from them may have been
 * replaced. So may one whose short lease (src/node/liveness) has expired. Until it hears from them, it serves only what
 * src/core/lease.h allows. */
#include "base/logging/rare.h"
#include "base/say.h"
#include "src/core/lease.h"
#include "src/node/broker/broker.h"
#include "src/node/broker/broker_in.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/liveness/liveness.h"
#include "src/node/quorum/quorum.h"

/* Which directories are cordoned, as one number; 0: none. The controller ignores them under an older metadata.version,
 * so the number changes with the upgrade, which causes a heartbeat. */
uint64_t
node_broker_cordoned(struct node *n)
{
	uint64_t set = 0;

	if (n->conf->cordoned_log_dirs.count == 0 || node_metadata_version(n) < META_MV_CORDONED)
		return 0;
	for (uint32_t i = 0; i < n->dirs; i++)
		if (conf_cordoned(n->conf, st_dir_path(n->dir[i])))
			set = (set + i + 1) * 0x9e3779b97f4a7c15u;
	return set;
}

/* Said while some are, and once more when none is any longer. */
static void
say_cordoned(struct node_broker *b, struct kp_broker_heartbeat_req *q, struct rk_arena *a)
{
	struct node *n = b->node;

	q->cordoned_log_dirs.len = -1;
	if (n->conf->cordoned_log_dirs.count == 0 && !b->cordoned)
		return;
	q->cordoned_log_dirs.len = 0;
	q->cordoned_log_dirs.at = rk_arena_get(a, n->dirs, sizeof *q->cordoned_log_dirs.at);
	for (uint32_t i = 0; q->cordoned_log_dirs.at != NULL && i < n->dirs; i++)
		if (conf_cordoned(n->conf, st_dir_path(n->dir[i])))
			q->cordoned_log_dirs.at[q->cordoned_log_dirs.len++] = st_dir_id(n->dir[i]);
	b->cordoned = true;
	b->cordon_told = node_broker_cordoned(n);
}

void
node_broker_say_beat(struct node_broker *b, struct kp_broker_heartbeat_req *q, struct rk_arena *a)
{
	struct node *n = b->node;

	kp_defaults(&kp_broker_heartbeat_req_d, q);
	q->broker_id = n->conf->node_id;
	q->broker_epoch = n->shared.broker_epoch;
	q->current_metadata_offset = node_quorum_applied(n) - 1;
	q->want_fence = b->phase < STANDING;
	q->want_shut_down = b->left != NULL;
	q->offline_log_dirs.at = rk_arena_get(a, n->dirs, sizeof *q->offline_log_dirs.at);
	for (uint32_t i = 0; q->offline_log_dirs.at != NULL && i < n->dirs; i++)
		if (st_dir_failed(n->dir[i]) && !rk_uuid_zero(st_dir_id(n->dir[i]))) /* one that never opened has no name */
			q->offline_log_dirs.at[q->offline_log_dirs.len++] = st_dir_id(n->dir[i]);
	say_cordoned(b, q, a);
}

/* While this node is the active controller it need not tell itself that it lives; but the controller before may have
 * fenced this broker, and only a heartbeat brings it back. */
bool
node_broker_needless(struct node_broker *b)
{
	return b->phase == IN && b->left == NULL && node_active_is(b->node) && !node_broker_own(b)->fenced;
}

static void
arm_lease(struct node_broker *b)
{
	b->node->lease_ms = rk_min(b->session_end_ms, b->short_end_ms);
	rk_timer_set(&b->node->timers, &b->lease, b->node->lease_ms);
}

static void
set_lease(struct node_broker *b, int64_t heard_ms)
{
	b->heard_ms = heard_ms;
	b->session_end_ms = heard_ms + b->node->conf->broker_session_timeout_ms;
	arm_lease(b);
}

/* After a break of the short lease, only a later heartbeat or commit shows that no fencing for it is still to come. */
bool
node_broker_in_contact(const struct node_broker *b)
{
	return rk_now(b->node->env) < b->node->lease_ms && b->heard_ms >= b->contact_ms;
}

void
node_broker_follow_short_lease(struct node_broker *b)
{
	struct node *n = b->node;
	int64_t end_ms = node_liveness_lease_end(n);

	if (end_ms == b->short_end_ms || !n->conf->is_broker)
		return;
	int64_t now_ms = rk_now(n->env);
	node_broker_lease(n, now_ms); /* a response may be handled before an overdue timer */
	if (b->short_end_ms <= now_ms && end_ms > now_ms) {
		b->contact_ms = now_ms;
		if (b->phase >= CATCHING)
			node_broker_arm(b, 0);
	}
	b->short_end_ms = end_ms;
	arm_lease(b);
}

/* The lease is good again, and the image knows all that happened meanwhile. */
void
node_broker_lift(struct node_broker *b)
{
	struct node *n = b->node;

	if (!b->cut_off || !node_broker_in_contact(b))
		return;
	RK_RARE("lease: an expired lease is renewed");
	b->cut_off = false;
	rk_say(RK_INFO, "Reconnected to the active controller (node %" PRId32 ") after %" PRId64 " s.", n->shared.leader_id,
	    (rk_now(n->env) - b->lost_ms) / 1000);
	core_lease_set_expired(n->core, false);
}

static void
stale(struct node_broker *b)
{
	struct node *n = b->node;

	if (b->phase < CATCHING) /* the heartbeat is older than the registration that has begun since */
		return;
	RK_RARE("lease: the controller rejects the broker epoch");
	node_desk_forget(n, &b->reg); /* after an expired lease the old registration may be on its way again */
	rk_say(RK_WARN, "The active controller no longer accepts broker epoch %" PRId64 ". Registering again.",
	    n->shared.broker_epoch);
	b->previous_epoch = n->shared.broker_epoch; /* it has lost nothing since */
	b->phase = OUT;
	node_broker_arm(b, 0);
}

void
node_broker_beaten(struct node_ask *ask, enum rk_err err, const void *answer, int16_t version)
{
	struct node_broker *b = rk_of(ask, struct node_broker, beat);
	const struct kp_broker_heartbeat_res *res = answer;
	struct node *n = b->node;
	int64_t wait = n->conf->broker_heartbeat_interval_ms;

	(void)version;
	if (err == RK_OK && res->error_code == rk_err_wire(RK_STALE_BROKER_EPOCH)) {
		stale(b);
		return;
	}
	if (err != RK_OK || res->error_code != 0) {
		node_broker_arm(b, rk_min(wait, AGAIN_MS));
		return;
	}
	node_broker_lease(n, rk_now(n->env)); /* the response may be handled before an overdue timer */
	set_lease(b, b->sent_ms);
	if (b->amended && b->phase == IN && res->is_caught_up && !res->is_fenced)
		node_broker_lift(b);
	if (b->left != NULL) {
		if (res->should_shut_down) {
			node_broker_leave_done(b);
			return;
		}
		wait = LEAVING_MS;
	} else if (b->phase == STANDING && !res->is_fenced) {
		node_broker_set_in(b);
		return;
	} else if (b->phase == STANDING || (b->phase == IN && (res->is_fenced || b->cut_off))) {
		wait = SOON_MS;
	}
	node_broker_arm(b, b->beat_again ? 0 : wait);
	b->beat_again = false;
}

void
node_broker_beat_now(struct node_broker *b)
{
	struct node *n = b->node;

	if (b->phase < CATCHING || n->stopping)
		return;
	if (node_ask_busy(&b->beat)) {
		b->beat_again = true;
		return;
	}
	rk_timer_stop(&n->timers, &b->next);
	b->beat_again = false;
	b->sent_ms = rk_now(n->env);
	b->leader = n->shared.leader_id;
	rk_arena_reset(&b->words);
	node_broker_say_beat(b, &b->beat_req, &b->words);
	node_desk_ask(n, &b->beat, KP_BROKER_HEARTBEAT, 0, 2, &b->beat_req, n->conf->broker_session_timeout_ms);
}

/* The active controller's own broker: a commit proves that it still led when the batch was appended. With company
 * one comes along every metadata.max.idle.interval.ms; if not, it is made. */
static void
plan_proof(struct node_errand *e, struct meta_plan *p)
{
	(void)e;
	meta_no_op(p);
}

static void
proven(struct node_errand *e, enum rk_err err)
{
	struct node_broker *b = rk_of(e, struct node_broker, proof);

	b->proving = false;
	if (err == RK_OK && node_broker_needless(b))
		node_broker_stay(b);
}

void
node_broker_stay(struct node_broker *b)
{
	struct node *n = b->node;
	int64_t interval = n->conf->broker_heartbeat_interval_ms, now = rk_now(n->env);

	if (!node_active_company(n)) { /* alone it sleeps: nobody could have been given anything */
		rk_timer_stop(&n->timers, &b->next);
		b->heard_ms = rk_max(b->heard_ms, b->contact_ms);
		b->session_end_ms = INT64_MAX;
		arm_lease(b);
		node_broker_lift(b);
		return;
	}
	if (n->control->proof_ms > b->heard_ms)
		set_lease(b, n->control->proof_ms);
	node_broker_lift(b);
	node_broker_arm(b, interval);
	if ((now - b->heard_ms < interval && b->heard_ms >= b->contact_ms) || b->proving)
		return;
	RK_RARE("lease: the active controller proves its own broker's lease");
	b->proving = true;
	b->proof = (struct node_errand){ .plan = plan_proof, .done = proven };
	node_errand_add(n, &b->proof);
}

void
node_broker_next(struct rk_timer *t, int64_t now_ms)
{
	struct node_broker *b = rk_of(t, struct node_broker, next);

	(void)now_ms;
	if (node_broker_needless(b))
		node_broker_stay(b);
	else
		node_broker_beat_now(b); /* OUT: node_broker_turn goes on, it is called after every round */
}

void
node_broker_changed(struct node *n)
{
	if (n->broker != NULL)
		node_broker_beat_now(n->broker);
}

void
node_broker_lease(struct node *n, int64_t now_ms)
{
	struct node_broker *b = n->broker;

	if (!b->served || n->stopping || now_ms < n->lease_ms)
		return;
	/* The broker may be fenced from now on, so no registration sent so far proves that its metadata is current. */
	b->amended = false;
	if (b->phase == IN && node_ask_busy(&b->reg)) {
		RK_RARE("lease: the lease expires during a registration");
		node_desk_forget(n, &b->reg);
	}
	if (b->cut_off)
		return;
	RK_RARE("lease: the lease expires");
	b->cut_off = true;
	b->lost_ms = b->heard_ms;
	if (now_ms - n->lease_ms > NODE_PING_MS)
		core_lease_after_stall(n->core);
	if (now_ms < b->session_end_ms) {
		RK_RARE("lease: the short lease expires");
		b->beat_again |= !node_broker_needless(b); /* a controller that still hears it does not fence it */
	}
	rk_say(RK_WARN, "No controller has responded in time, or only a minority: the metadata quorum has no leader, or this "
	    "broker was paused or cannot reach it. This broker may have been replaced, and keeps serving only the partitions "
	    "whose in-sync followers still fetch from it. Check that a majority of the controllers is running and reachable.");
	core_lease_set_expired(n->core, true);
}

void
node_broker_lease_over(struct rk_timer *t, int64_t now_ms)
{
	node_broker_lease(rk_of(t, struct node_broker, lease)->node, now_ms);
}

/* Another broker leaves: the controller waits for everybody to know. */
void
node_broker_heard(struct node *n, int16_t type, const void *record)
{
	const struct kp_broker_registration_change_record *r = record;

	if (type == KP_BROKER_REGISTRATION_CHANGE_RECORD && r->in_controlled_shutdown != 0 && !node_broker_needless(n->broker))
		n->broker->handover_end = node_quorum_end(n);
	if (node_quorum_applied(n) < n->broker->handover_end) /* its batches may take several turns */
		n->broker->beat_again = true;
}

bool
node_broker_heard_since(const struct node *n, int64_t ms)
{
	return n->broker->heard_ms >= ms;
}
