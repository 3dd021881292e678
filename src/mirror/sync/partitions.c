/* partitions.c - asks the leaders of many partitions, in either cluster, for their offsets and mirror states. */
#include "protocol/gen/describe_mirrors.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/mirror/sync/round.h"

enum { PER_REQUEST = 2000, RECORD_BYTES_MAX = 1 << 20, LATEST = -1, EARLIEST = -2, AS_CONSUMER = -1, AS_DEBUGGER = -2 };

struct sync_leadership
mirror_sync_leadership(struct sync_round *r, struct rk_uuid topic, int32_t index)
{
	struct sync_leadership result = { .leader = -1, .epoch = -1 };
	struct kp_partition_record p;
	struct rk_arena arena;

	rk_arena_init(&arena, RECORD_BYTES_MAX);
	if (index >= 0 && meta_partition(&r->view, topic, index, &arena, &p))
		result = (struct sync_leadership){ true, p.isr.len == p.replicas.len, p.leader, p.leader_epoch,
			p.replicas.len };
	rk_arena_free(&arena);
	return result;
}

static void
store(struct sync_round *r, struct rk_str name, int32_t index, int16_t error, int64_t offset, int32_t epoch)
{
	struct sync_topic *t = r->queried == SYNC_LOCAL ? mirror_sync_local_topic(r, name) : mirror_sync_topic(r, name);

	if (t == NULL || index < 0 || index >= t->partitions.len || !t->partitions.at[index].asked)
		return;
	struct sync_partition *p = &t->partitions.at[index];
	p->err = error == 0 && offset < 0 && !r->queried_time ? RK_OFFSET_NOT_AVAILABLE : rk_err_of_wire(error);
	p->offset = offset;
	p->epoch = epoch;
}

static void
on_ends(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_list_offsets_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(t, res->topics)
		SYNC_EACH(p, t->partitions)
			store(r, t->name, p->partition_index, p->error_code, p->offset, p->leader_epoch);
}

static void
on_epoch_ends(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_offset_for_leader_epoch_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(t, res->topics)
		SYNC_EACH(p, t->partitions)
			store(r, t->topic, p->partition, p->error_code, p->end_offset, p->leader_epoch);
}

/* The source returns its high watermark or last stable offset, and a local leader its log end offset. */
static void
ask_end(struct sync_round *r, struct sync_leadership to, struct rk_str name, int32_t index, enum sync_query query,
    int64_t at_ms)
{
	static const struct sync_api api = { KP_LIST_OFFSETS, 4, 7, 8, false, on_ends };
	struct kp_list_offsets_req *q = mirror_sync_batch(r, r->queried, to.leader, &api, 1, PER_REQUEST);

	q->replica_id = r->queried == SYNC_LOCAL || query == SYNC_LOG_END ? AS_DEBUGGER : AS_CONSUMER;
	q->isolation_level = query == SYNC_STABLE_END;
	if (q->topics.len == 0 || SYNC_LAST(q->topics).name.at != name.at)
		SYNC_ADD(r, q->topics)->name = name;
	*SYNC_ADD(r, SYNC_LAST(q->topics).partitions) = (struct kp_list_offsets_req_topics_partitions){ index, to.epoch,
		.timestamp = query == SYNC_TIME ? at_ms : query == SYNC_START ? EARLIEST : LATEST };
}

static void
ask_epoch_end(struct sync_round *r, struct sync_leadership to, struct rk_str name, int32_t index, int32_t epoch)
{
	static const struct sync_api api = { KP_OFFSET_FOR_LEADER_EPOCH, 2, -1, 8, false, on_epoch_ends };
	struct kp_offset_for_leader_epoch_req *q = mirror_sync_batch(r, r->queried, to.leader, &api, 1, PER_REQUEST);

	q->replica_id = AS_CONSUMER;
	if (q->topics.len == 0 || SYNC_LAST(q->topics).topic.at != name.at)
		SYNC_ADD(r, q->topics)->topic = name;
	*SYNC_ADD(r, SYNC_LAST(q->topics).partitions)
	    = (struct kp_offset_for_leader_epoch_req_topics_partitions){ index, to.epoch, .leader_epoch = epoch };
}

void
mirror_sync_query(struct sync_round *r, enum sync_side side, enum sync_query query)
{
	r->queried = side;
	r->queried_time = query == SYNC_TIME;
	SYNC_TOPICS(t, r) {
		struct rk_str name = side == SYNC_LOCAL ? t->name : t->source_name;
		for (int32_t i = 0; i < t->partitions.len; i++) {
			struct sync_partition *p = &t->partitions.at[i];
			if (!p->asked)
				continue;
			struct sync_leadership to = side == SYNC_LOCAL ? mirror_sync_leadership(r, t->id, i)
			    : (struct sync_leadership){ .leader = p->leader, .epoch = -1 };
			p->err = RK_LEADER_NOT_AVAILABLE;
			if (to.leader >= 0 && query == SYNC_EPOCH_END)
				ask_epoch_end(r, to, name, i, p->epoch);
			else if (to.leader >= 0)
				ask_end(r, to, name, i, query, p->offset);
		}
	}
}

static void
take_status(struct sync_round *r, struct sync_topic *t,
    const struct kp_describe_mirrors_res_mirrors_topics_partitions *from)
{
	struct sync_leadership local = mirror_sync_leadership(r, t->id, from->partition_index);

	if (local.leader != r->responder || local.epoch != from->leader_epoch)
		return;
	t->has_records |= from->log_end_offset > 0;
	if (from->partition_index >= t->partitions.len)
		return;
	struct sync_partition *p = &t->partitions.at[from->partition_index];
	p->described = from->high_watermark >= 0;
	p->empty = rk_str_is(from->state, "PENDING") && from->log_end_offset == 0 && from->replicated
	    && local.all_in_sync;
	p->failed = rk_str_is(from->state, "FAILED");
	p->compared = p->described && from->source_offset >= 0 && !p->failed;
	p->aligned = rk_str_is(from->state, "MIRRORING")
	    && (from->replicated || from->high_watermark > from->log_start_offset);
	p->settled = rk_str_is(from->state, "MIRRORING") && from->replicated && from->high_watermark == from->log_end_offset;
	p->unstable = from->open_transaction;
	p->local_epoch = from->leader_epoch;
	p->high_watermark = from->high_watermark;
	p->log_end = from->log_end_offset;
	p->start = from->log_start_offset;
	p->lag_ms = from->lag_ms;
	p->behind_ms = from->behind_ms;
}

static void
on_status(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_mirrors_res *res = response;

	(void)arg, (void)request;
	if (res->error_code != 0)
		mirror_sync_error(r, KP_PROBLEM_TOPIC, mirror_sync_print(r, "broker %" PRId32, r->responder),
		    "describe the mirror's partitions", rk_err_of_wire(res->error_code));
	SYNC_EACH(m, res->mirrors)
		SYNC_EACH(from, m->topics) {
			struct sync_topic *t = mirror_sync_local_topic(r, from->name);
			if (t != NULL && t->wanted && rk_uuid_eq(t->id, from->topic_id))
				SYNC_EACH(p, from->partitions)
					take_status(r, t, p);
		}
}

void
mirror_sync_describe(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_MIRRORS, 0, -1, 2, false, on_status };
	struct rk_set asked = rk_set_make(&r->arena, r->topic_index.len);

	r->described_ms = rk_now(r->node->env);
	SYNC_TOPICS(t, r) {
		if (!t->wanted)
			continue;
		SYNC_EACH(p, t->partitions)
			p->described = p->compared = p->aligned = p->settled = p->unstable = p->empty = p->failed = false;
		for (int32_t i = 0; i < t->local_partitions; i++) {
			int32_t leader = mirror_sync_leadership(r, t->id, i).leader;
			if (leader < 0 || rk_set_seen(&asked, t->name, leader))
				continue;
			struct kp_describe_mirrors_req *q = mirror_sync_batch(r, SYNC_LOCAL, leader, &api, 1, PER_REQUEST);
			q->mirror = rk_str_of(r->mirror->name);
			q->include_partitions = true;
			q->topics.len = (int32_t)rk_max(q->topics.len, 0);
			*SYNC_ADD(r, q->topics) = t->name;
		}
	}
}
