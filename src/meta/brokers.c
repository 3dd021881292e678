/* brokers.c - brokers stay and go: heartbeats, fencing, controlled shutdown. */
#include "base/limits/limit.h"
#include "src/config/config.h"
#include "src/meta/election/election.h"
#include "protocol/desc.h"
#include "protocol/gen/broker_heartbeat.h"

struct kp_broker_registration_change_record
meta_registration_change(const struct kp_register_broker_record *b)
{
	struct kp_broker_registration_change_record r;

	kp_defaults(&kp_broker_registration_change_record_d, &r);
	r.broker_id = b->broker_id;
	r.broker_epoch = b->broker_epoch;
	return r;
}

static void
change_registration(struct meta_plan *p, const struct kp_register_broker_record *b, int8_t fenced, int8_t leaving)
{
	struct kp_broker_registration_change_record r = meta_registration_change(b);

	r.fenced = fenced;
	r.in_controlled_shutdown = leaving;
	meta_plan_add(p, KP_BROKER_REGISTRATION_CHANGE_RECORD, &r);
}

static void
fence(struct meta_plan *p, const struct kp_register_broker_record *b)
{
	struct meta_candidates all = meta_candidates(p);
	struct meta_change how = { .brokers = &all, .gone = b->broker_id, .back = -1 };

	meta_plan_change_all(p, b->broker_id, &how);
	change_registration(p, b, 1, 0);
}

/* After an outage of all nodes, every broker returns while no partition has a leader. Each tries only its own. */
static void
elect_with(struct meta_plan *p, int32_t broker, const struct meta_change *how)
{
	struct kp_partition_record r;
	struct meta_place_of *at;
	uint32_t count = meta_places(p, META_NO_LEADER, META_LEADER, UINT32_MAX, &at), own = 0;

	for (uint32_t i = 0; i < count; i++, rk_arena_reset(p->work))
		if (meta_partition(&p->view, at[i].topic, at[i].partition, p->work, &r)
		    && meta_has(r.replicas.at, r.replicas.len, broker))
			at[own++] = at[i];
	p->examined += count - own;
	meta_plan_change_each(p, at, own, how);
}

static void
unfence(struct meta_plan *p, const struct kp_register_broker_record *b)
{
	struct meta_candidates all = meta_candidates(p);
	struct meta_change how = { .brokers = &all, .gone = -1, .back = b->broker_id };

	change_registration(p, b, -1, 0);
	elect_with(p, b->broker_id, &how);
}

void
meta_elect_waiting(struct meta_plan *p, int32_t broker)
{
	struct meta_candidates all = meta_candidates(p);
	struct meta_change how = { .brokers = &all, .gone = -1, .back = -1 };

	elect_with(p, broker, &how);
}

static bool
leads(struct meta_plan *p, int32_t broker)
{
	struct meta_place_of *one;

	return meta_places(p, broker, META_LEADER, 1, &one) > 0;
}

void
meta_fence_broker(struct meta_plan *p, int32_t id)
{
	struct kp_register_broker_record b;

	if (meta_broker(&p->view, id, p->arena, &b) && !b.fenced)
		fence(p, &b);
}

bool
meta_shed_partitions(struct meta_plan *p, int32_t id, struct meta_place_of *next)
{
	struct kp_register_broker_record b;
	struct meta_place_of *at;

	if (!meta_broker(&p->view, id, p->arena, &b) || b.fenced)
		return false;
	uint32_t count = meta_places_from(p, id, META_ISR, *next, (uint32_t)rk_limit(FENCED_PARTITIONS) + 1, &at);
	if (!rk_limit_exceeded(FENCED_PARTITIONS, count))
		return false;
	struct meta_candidates all = meta_candidates(p);
	change_registration(p, &b, 0, 0); /* changes nothing, but gives every node the reason for its log */
	*next = at[count - 1];
	meta_plan_change_each(p, at, count - 1, &(struct meta_change){ .brokers = &all, .gone = id, .back = -1 });
	return true;
}

bool
meta_broker_replaceable(struct meta_plan *p, int32_t id, meta_broker_runs *runs)
{
	struct meta_candidates all = meta_candidates(p);
	struct kp_partition_record r;
	struct meta_place_of *at;
	uint32_t count = meta_places(p, id, META_ISR, UINT32_MAX, &at);
	bool replaceable = !p->arena->over;

	for (uint32_t i = 0; i < all.count; i++)
		all.at[i].sure = runs(p->sessions, all.at[i].id);
	for (uint32_t i = 0; i < count && replaceable; i++, rk_arena_reset(p->work))
		replaceable = meta_partition(&p->view, at[i].topic, at[i].partition, p->work, &r)
		    && meta_has_successor(&all, &r, id);
	return replaceable;
}

/* --- heartbeats: what the broker is, what it wants, what it shall be next (KIP-631) */

static bool
taken_over(struct meta_plan *p, int32_t id)
{
	struct meta_sessions *s = p->sessions;

	return s == NULL || s->reached(s, *s->leaving(s, id), id);
}

/* Leaderships and ISRs move away. It may stop once it leads nothing that another could lead, and whoever leads
 * now knows of it: until then it sends clients and followers to the new leaders.
 *
 * The controller's own broker waits even if it only follows. The controller stops with it, and if no other takes over,
 * leaders that have not seen the smaller ISRs would wait for that follower until it returns. */
static bool
leave(struct meta_plan *p, const struct kp_register_broker_record *b)
{
	struct meta_candidates all = meta_candidates(p);
	struct meta_change how = { .brokers = &all, .gone = b->broker_id, .back = -1 };
	struct meta_place_of *one;
	bool own = p->conf->is_broker && b->broker_id == p->conf->node_id;
	bool hands_over = meta_places(p, b->broker_id, own ? META_LEADER | META_ISR : META_LEADER, 1, &one) > 0;
	uint32_t before = p->count;

	if (hands_over && !b->in_controlled_shutdown)
		change_registration(p, b, 0, 1);
	if (hands_over)
		meta_plan_change_all(p, b->broker_id, &how);
	p->divisible_from = before; /* the next heartbeat completes them */
	p->divisible_end = p->count;
	if (p->count > before && p->sessions != NULL)
		*p->sessions->leaving(p->sessions, b->broker_id) = p->base_offset + p->count - 1;
	if (leads(p, b->broker_id) || !taken_over(p, b->broker_id))
		return false;
	fence(p, b);
	return true;
}

void
meta_broker_heartbeat(struct meta_plan *p, int16_t version, const struct kp_broker_heartbeat_req *q,
    struct kp_broker_heartbeat_res *res)
{
	struct kp_register_broker_record b;

	(void)version;
	res->is_fenced = true;
	if (!meta_broker(&p->view, q->broker_id, p->arena, &b) || b.broker_epoch != q->broker_epoch) {
		res->error_code = rk_err_wire(RK_STALE_BROKER_EPOCH);
		return;
	}
	meta_directories_offline(p, &b, q->offline_log_dirs.at, q->offline_log_dirs.len);
	meta_directories_cordoned(p, &b, q->cordoned_log_dirs.at, q->cordoned_log_dirs.len);
	bool caught_up = q->current_metadata_offset >= meta_broker_offset(&p->view, q->broker_id);
	res->is_caught_up = caught_up;
	res->is_fenced = b.fenced;
	res->should_shut_down = false;
	if (b.fenced) {
		res->should_shut_down = q->want_shut_down;
		if (!q->want_shut_down && !q->want_fence && caught_up) {
			unfence(p, &b);
			res->is_fenced = false;
		}
	} else if (q->want_fence) {
		struct meta_place_of first = { .partition = 0 };
		if (!q->want_shut_down && p->sessions != NULL && meta_shed_partitions(p, b.broker_id, &first))
			return; /* its session continues the fencing */
		fence(p, &b);
		res->should_shut_down = q->want_shut_down;
		res->is_fenced = true;
	} else if (q->want_shut_down && leave(p, &b)) {
		res->should_shut_down = res->is_fenced = true;
	}
}
