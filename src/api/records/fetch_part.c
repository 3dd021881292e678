/* fetch_part.c - one partition's answer to a Fetch: see fetch_part.h. */
#include "src/api/records/fetch_part.h"
#include "src/core/replication/rollback.h"
#include "storage/integrity/read_check.h"

typedef struct kp_fetch_res_responses topic_out;
typedef struct kp_fetch_res_responses_partitions part_out;

enum rk_err
api_fetch_place(struct core_partition *p, struct kp_tip reader, struct api_fetch_place *at)
{
	*at = (struct api_fetch_place){.epoch = -1, .epoch_end = -1};
	if (core_open(p, &at->log) != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	if (reader.epoch > p->leader_epoch && core_require_log_epoch(p))
		return RK_NOT_LEADER_OR_FOLLOWER;
	struct core_log_view view = core_log_view(p);
	at->start = view.start;
	at->end = view.end;
	enum rk_err err = core_reconcile_fetch(&view, p->leader_epoch, reader.end, reader.epoch,
	    core_epoch_is_reused(p, reader), &at->epoch, &at->epoch_end);
	return err == RK_OK || err == RK_OFFSET_OUT_OF_RANGE ? err : RK_KAFKA_STORAGE_ERROR;
}

void
api_fetch_blank(part_out *o, int32_t index)
{
	*o = (part_out){.partition_index = index};
	o->high_watermark = o->last_stable_offset = o->log_start_offset = -1;
	o->diverging_epoch.epoch = -1;
	o->diverging_epoch.end_offset = -1;
	o->current_leader.leader_id = o->current_leader.leader_epoch = -1;
	o->snapshot_id.end_offset = -1;
	o->snapshot_id.epoch = -1;
	o->preferred_read_replica = -1;
}

bool
api_fetch_ready(struct st_log *log, int64_t offset, int64_t limit, int64_t max, int64_t *check_budget)
{
	return st_log_read_within(log, offset, limit, (uint32_t)rk_max(max, 0), true, check_budget, NULL) != RK_NOT_AT_HAND;
}

enum rk_err
api_fetch_read(struct api_call *c, struct st_log *log, int64_t offset, int64_t limit, int64_t max, bool at_least_one,
    int64_t *check_budget, part_out *o)
{
	struct rk_out *out = rk_arena_get(&c->arena, 1, sizeof *out);

	if (out == NULL || offset >= limit || (max <= 0 && !at_least_one))
		return RK_OK;
	rk_out_init(out, &c->arena);
	enum rk_err err = st_log_read_within(log, offset, limit, (uint32_t)rk_max(max, 0), at_least_one, check_budget, out);
	rk_assert(err == RK_OK || out->count == 0);
	if (out->bytes > 0)
		o->records.out = out;
	return err == RK_NOT_AT_HAND ? RK_OK : err; /* nothing now; it is there when it is asked for again */
}

void
api_fetch_leader(const struct api_call *c, const struct core_partition *p, part_out *o)
{
	if (c->head.version < 16 || p == NULL)
		return;
	if (o->error_code == rk_err_wire(RK_NOT_LEADER_OR_FOLLOWER)
	    || o->error_code == rk_err_wire(RK_FENCED_LEADER_EPOCH)) {
		o->current_leader.leader_id = p->leader;
		o->current_leader.leader_epoch = p->leader_epoch;
	}
}

topic_out *
api_fetch_add(struct kp_fetch_res *res, bool ids, struct rk_uuid id, struct rk_str name, part_out *o)
{
	topic_out *t = res->responses.len == 0 ? NULL : &res->responses.at[res->responses.len - 1];

	if (t == NULL || !(ids ? rk_uuid_eq(t->topic_id, id) : rk_str_eq(t->topic, name))) {
		t = &res->responses.at[res->responses.len++];
		t->topic = name;
		t->topic_id = id;
		t->partitions.at = o;
		t->partitions.len = 0;
	}
	t->partitions.len++;
	return t;
}
