/* events.c - the component: selects the metadata records that are news, and logs summaries and waits when they are due.
 *
 * A node that starts replays records that were committed before. Its own registration is the first record that is
 * certainly newer than the process, so logging begins there. The active controller logs from its activation on. */
#include "base/mem.h"
#include "src/core/events.h"
#include "src/node/controller/controller.h"
#include "src/node/events/events.h"
#include "src/node/events/events_in.h"
#include "src/node/quorum/quorum.h"

enum { POLL_MS = 250 };

bool
node_events_open(struct node *n)
{
	n->events = rk_new(struct node_events);
	*n->events = (struct node_events){ .node = n, .bursts = core_bursts(n->core), .waits_due_ms = INT64_MAX };
	return true;
}

void
node_events_close(struct node *n)
{
	rk_bursts_flush(n->events->bursts, rk_now(n->env), true);
	rk_mem_put(n->events);
	n->events = NULL;
}

static bool
is_own_registration(const struct node *n, int16_t type, const void *record)
{
	if (type == KP_REGISTER_BROKER_RECORD)
		return rk_uuid_eq(((const struct kp_register_broker_record *)record)->incarnation_id, n->broker_incarnation);
	return type == KP_REGISTER_CONTROLLER_RECORD
	    && rk_uuid_eq(((const struct kp_register_controller_record *)record)->incarnation_id, n->incarnation);
}

/* True if the record is part of a metadata transaction, which is logged as a whole when it ends. */
static bool
in_transaction(struct node_events *e, int16_t type)
{
	if (type == KP_BEGIN_TRANSACTION_RECORD) {
		e->in_transaction = true;
		e->transaction_records = 0;
	} else if (type == KP_END_TRANSACTION_RECORD || type == KP_ABORT_TRANSACTION_RECORD) {
		e->in_transaction = false;
	} else if (e->in_transaction) {
		e->transaction_records++;
	}
	return e->in_transaction;
}

void
node_events_on_record(struct node *n, int16_t type, const void *record)
{
	struct node_events *e = n->events;

	e->live = e->live || node_active_is(n) || is_own_registration(n, type, record);
	if (in_transaction(e, type) || !e->live || type == KP_NO_OP_RECORD)
		return;
	struct node_event event = { .events = e, .offset = n->record_offset, .now_ms = rk_now(n->env) };
	rk_arena_init(&event.arena, 1u << 20);
	meta_view_begin(n->image, &event.view);
	node_events_log_record(&event, type, record);
	if (e->rules_checked)
		node_events_check_record(&event, type, record);
	meta_view_end(&event.view);
	rk_arena_free(&event.arena);
}

/* A snapshot is not logged, but it can contain this node's registration. */
void
node_events_on_snapshot(struct node *n)
{
	struct node_events *e = n->events;
	struct kp_register_controller_record controller;
	struct kp_register_broker_record broker;
	struct meta_view v;
	struct rk_arena a;

	rk_arena_init(&a, 1u << 20);
	meta_view_begin(n->image, &v);
	e->in_transaction = meta_in_transaction(&v);
	if (meta_broker(&v, n->conf->node_id, &a, &broker))
		e->live |= is_own_registration(n, KP_REGISTER_BROKER_RECORD, &broker);
	if (meta_controller_next(&v, n->conf->node_id, &a, &controller))
		e->live |= is_own_registration(n, KP_REGISTER_CONTROLLER_RECORD, &controller);
	meta_view_end(&v);
	rk_arena_free(&a);
}

/* A broker can continue the registration of a process that crashed, and controllers do not register before
 * metadata.version 3.7. */
static bool
live_without_registration(struct node *n)
{
	return n->ready && (n->conf->is_broker || (node_caught_up(n) && node_metadata_version(n) < META_MV_CONTROLLERS));
}

void
node_events_end_of_turn(struct node *n)
{
	struct node_events *e = n->events;
	int64_t now_ms = rk_now(n->env);

	if (e->bursts->pending && now_ms >= e->bursts->due_ms)
		rk_bursts_flush(e->bursts, now_ms, false);
	if (!e->rules_checked && n->ready && node_caught_up(n)) {
		e->rules_checked = true;
		node_events_check_image(n);
	}
	/* On a single node, this iteration may be the last one before a hung disk silences everything. */
	if (now_ms < e->poll_ms && n->ready && !n->leaving && !node_control_busy(n))
		return;
	e->live = e->live || live_without_registration(n);
	node_waits_poll(e, now_ms);
	e->poll_ms = rk_min(now_ms + POLL_MS, e->waits_due_ms);
}

int64_t
node_events_due_ms(const struct node *n)
{
	const struct node_events *e = n->events;

	if (n->failed || n->ended)
		return INT64_MAX;
	return e->bursts->pending ? rk_min(e->bursts->due_ms, e->waits_due_ms) : e->waits_due_ms;
}
