/* broker_enter.c - how a broker comes in: registered at another node's controller, or all at once at its own.
 *
 * A node that is the active controller itself when it starts has no need of the steps: one batch of the log holds its
 * controller's registration, its broker's, the unfencing and a first block of producer ids (the broker epoch is that
 * batch's first offset), and it serves when that is committed. While it stays the active controller it sends no
 * heartbeats to itself: a controller that lives is a broker that lives. */
#include "base/say.h"
#include "protocol/gen/controller_registration.h"
#include "src/node/broker/broker.h"
#include "src/node/broker/broker_in.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/quorum/quorum.h"
#include "src/node/senders/senders.h"

static void
plan_enter(struct node_errand *e, struct meta_plan *p)
{
	struct node_broker *b = rk_of(e, struct node_broker, enter);
	struct node *n = b->node;
	struct kp_controller_registration_req cq;
	struct kp_controller_registration_res ca = { 0 };
	struct kp_broker_registration_req rq;
	struct kp_broker_registration_res ra = { 0 };
	struct kp_broker_heartbeat_req hq;
	struct kp_broker_heartbeat_res ha = { 0 };

	node_say_controller(n, &cq, p->arena);
	meta_register_controller(p, &cq, &ca);
	node_say_broker(n, b->previous_epoch, &rq, p->arena);
	meta_register_broker(p, 4, &rq, &ra);
	if (ra.error_code != 0) {
		rk_say(RK_FATAL, "The controller rejected this broker's registration: %s.",
		    rk_err_name(rk_err_of_wire(ra.error_code)));
		node_fail(n, "the broker cannot register");
		return;
	}
	n->shared.broker_epoch = ra.broker_epoch;
	node_broker_say_beat(b, &hq, p->arena);
	hq.want_fence = hq.want_shut_down = false; /* asked to end meanwhile, it leaves with its next heartbeat */
	hq.current_metadata_offset = INT64_MAX; /* broker and controller read one image */
	meta_broker_heartbeat(p, 1, &hq, &ha);
	rk_assert(ha.error_code != 0 || !ha.is_fenced);
	node_producer_ids_plan(n, p); /* the first idempotent producer shall not have to ask twice */
}

static void
entered(struct node_errand *e, enum rk_err err)
{
	struct node_broker *b = rk_of(e, struct node_broker, enter);
	struct node *n = b->node;

	node_producer_ids_planned(n, err == RK_OK);
	b->phase = OUT;
	if (err == RK_OK && !n->failed)
		node_broker_set_in(b);
}

void
node_broker_enter_here(struct node_broker *b)
{
	struct node *n = b->node;

	if (node_metadata_version(n) == 0 || !node_broker_load(b)) /* the bootstrap records come first */
		return;
	/* The image is from before this registration: what it has this broker lead, it leads in the epochs of its last
	 * process, whose last records may be lost here and kept by others. No coordinator may write in their place. */
	if (!b->served)
		core_cut_off(n->core, true);
	if (b->pledged && node_broker_takes_back(b)) /* it has asked another node, which may have registered it */
		return;
	if (node_pledge_broken(n))
		b->previous_epoch = -1;
	if (b->pledged)
		node_pledge_begin(n);
	node_broker_pledge(b, false);
	b->phase = ENTERING;
	b->enter = (struct node_errand){ .plan = plan_enter, .done = entered };
	node_errand_add(n, &b->enter);
}

void
node_broker_registered(struct node_ask *ask, enum rk_err err, const void *answer, int16_t version)
{
	struct node_broker *b = rk_of(ask, struct node_broker, reg);
	const struct kp_broker_registration_res *res = answer;
	struct node *n = b->node;

	(void)version;
	if (err == RK_OK && res->error_code != 0)
		err = rk_err_of_wire(res->error_code);
	if (err == RK_OK) {
		if (b->phase != IN || res->broker_epoch != n->shared.broker_epoch)
			b->phase = CATCHING;
		n->shared.broker_epoch = res->broker_epoch;
		b->amended = true;
		b->registered_file_version = b->sent_file_version;
		node_broker_beat_now(b);
		return;
	}
	if (b->phase == IN) { /* the heartbeats say what is the matter */
		rk_timer_set(&n->timers, &b->amend_again, rk_now(n->env) + AGAIN_MS);
		return;
	}
	b->phase = OUT;
	rk_say_limited(&b->refused, rk_now(n->env), RK_WARN,
	    "The active controller (node %" PRId32 ") rejected this broker's registration: %s%s", n->shared.leader_id,
	    rk_err_name(err), err == RK_DUPLICATE_BROKER_REGISTRATION
	    ? ". Another broker with this node.id is running, or stopped a moment ago. Stop it, or correct node.id. "
	    "Retrying until its session expires." : ".");
	node_broker_arm(b, AGAIN_MS);
}

static void
tell_registration(struct node_broker *b)
{
	struct node *n = b->node;

	rk_arena_reset(&b->reg_words);
	b->sent_file_version = b->file_version;
	node_say_broker(n, b->previous_epoch, &b->reg_req, &b->reg_words);
	node_desk_ask(n, &b->reg, KP_BROKER_REGISTRATION, 0, 4, &b->reg_req, INT64_MAX);
}

void
node_broker_enter_there(struct node_broker *b)
{
	rk_timer_stop(&b->node->timers, &b->next);
	node_broker_pledge(b, true);
	b->phase = ENTERING;
	tell_registration(b);
}

/* Cut off, and a controller answers again: it may have fenced this broker and given away what it led, and this node's
 * image may be from before that. The registration, told again, is a record behind all of it: when the heartbeat
 * says that the image has it (caught up), and the broker is unfenced, the lease holds again.
 *
 * That is true only if the broker is not fenced after the record. A registration does not extend the session, so it is
 * sent only while heartbeats do, and is repeated if they lapse again (node_broker_lease).
 *
 * The registration also has values of the broker's file, such as min.insync.replicas, so a reload repeats it too. */
void
node_broker_amend(struct node_broker *b)
{
	struct node *n = b->node;
	bool due = (b->cut_off && !b->amended && !node_leads(n)) || b->registered_file_version != b->file_version;

	if (!due || b->phase != IN || n->shared.leader_id < 0
	    || node_ask_busy(&b->reg) || b->amend_again.at_ms != INT64_MAX || !node_broker_in_contact(b))
		return;
	tell_registration(b);
}

void
node_broker_reloaded(struct node *n)
{
	if (n->broker != NULL)
		n->broker->file_version++;
}

void
node_broker_amend_again(struct rk_timer *t, int64_t now_ms)
{
	(void)t; /* node_broker_turn is called after every round */
	(void)now_ms;
}

void
node_broker_gave_up(struct rk_timer *t, int64_t now_ms)
{
	struct node_broker *b = rk_of(t, struct node_broker, give_up);
	int64_t timeout_ms = b->node->conf->initial_broker_registration_timeout_ms;

	if (b->served)
		return;
	if (node_quorum_loading(b->node, now_ms - timeout_ms)) { /* that is not waiting for the controllers */
		rk_timer_set(&b->node->timers, t, now_ms + timeout_ms);
		return;
	}
	rk_say(RK_FATAL, "This broker could not join the cluster within initial.broker.registration.timeout.ms (%d ms): %s.",
	    b->node->conf->initial_broker_registration_timeout_ms, node_broker_why(b->node));
	node_fail(b->node, "the broker cannot register");
}
