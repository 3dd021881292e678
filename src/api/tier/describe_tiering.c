/* describe_tiering.c - key 1283: tiered storage on this broker, and the tiered partitions that it leads. */
#include "protocol/gen/describe_tiering.h"
#include "base/set.h"
#include "src/api/handlers.h"
#include "src/config/remote/tiering.h"
#include "src/core/upkeep/shared_retention.h"
#include "src/tier/status.h"

enum { PROBLEMS_MAX = 1000 }; /* an outage gives every partition one */

typedef struct kp_describe_tiering_res_topics topic_out;
typedef struct kp_describe_tiering_res_topics_partitions partition_out;

static bool
describe_topic(struct rk_arena *a, const struct core_topic *t, uint32_t *problems, topic_out *o)
{
	struct tier_status s;

	*o = (topic_out){ .name = rk_arena_str(a, t->name), .topic_id = t->id,
		.partitions.at = rk_arena_get(a, t->partitions, sizeof *o->partitions.at) };
	for (uint32_t i = 0; i < t->partitions && !a->over; i++) {
		struct core_partition *p = t->partition[i];
		if (p == NULL || !p->leads || !tier_status(p, &s))
			continue;
		const struct st_rules rules = core_shared_retention(p);
		bool shown = s.problem != NULL && ++*problems <= PROBLEMS_MAX;
		o->partitions.at[o->partitions.len++] = (partition_out){ .partition_index = p->index, .loaded = s.loaded,
			.restoring = s.restoring, .log_start_offset = s.log_start, .local_start_offset = s.local_start,
			.highest_tiered = s.highest_tiered, .high_watermark = p->high, .local_bytes = s.local_bytes,
			.remote_bytes = s.remote_bytes, .remote_segments = (int32_t)s.remote_segments,
			.copy_lag_bytes = s.copy_lag_bytes, .copy_lag_segments = (int32_t)s.copy_lag_segments,
			.leader_epoch = p->leader_epoch, .log_end_offset = core_end(p), .abandoned_start = s.abandoned.start,
			.abandoned_end = s.abandoned.end, .abandoned_epoch = s.abandoned.epoch, .restored_end = s.restored_end,
			.delete_lag_bytes = s.delete_lag_bytes, .problem = rk_arena_str(a, rk_str_of(shown ? s.problem : NULL)),
			.retained_start = s.retained_start, .retention_ms = rules.delete_old ? rules.retention_ms : -1,
			.retention_bytes = rules.delete_old ? rules.retention_bytes : -1, .undecided = s.undecided };
	}
	return o->partitions.len > 0;
}

enum api_fate
api_describe_tiering(struct api_call *c, const struct kp_describe_tiering_req *q, struct kp_describe_tiering_res *res)
{
	struct core *core = c->shared->core;
	uint32_t problems = 0;

	if (c->shared->tier == NULL)
		return API_NOW;
	struct tier_stats stats = tier_stats(c->shared->tier);
	struct rk_set wanted = rk_set_make(&c->arena, q->topics.len);
	res->store = rk_str_of(c->shared->env->objects->name);
	res->key_prefix = rk_str_of(conf_remote_prefix(c->shared->conf));
	res->unmarked_store = stats.unmarked_store;
	res->other_owner = stats.owner == TIER_OWNER_OTHER;
	res->ownership = stats.owner == TIER_OWNER_SELF;
	res->problem = rk_arena_str(&c->arena, rk_str_of(stats.problem));
	res->topics.at = rk_arena_get(&c->arena, core_topics_count(core), sizeof *res->topics.at);
	for (int32_t i = 0; i < q->topics.len; i++)
		(void)rk_set_add(&wanted, q->topics.at[i], 0);
	for (struct core_topic *t = core_topics_walk(core, NULL); t != NULL && !c->arena.over; t = core_topics_walk(core, t))
		if (t->rules.tiered && (q->topics.len < 0 || rk_set_find(&wanted, t->name, 0) != NULL)
		    && describe_topic(&c->arena, t, &problems, &res->topics.at[res->topics.len]))
			res->topics.len++;
	return API_NOW;
}
