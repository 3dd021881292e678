/* tombstones.c - decides whether the source may have removed a tombstone or a transaction marker that this log needs.
 *
 * The source keeps them for delete.retention.ms after it has removed the records before them. A log that has been
 * behind for longer may have those records, and never get what cancels them. The copied configs may be outdated, so
 * from its first compacted batch until it has caught up, a partition has them read from the source's leader before the
 * fetches. A rookery source adds the earlier values (src/meta/snapshot/periods.h).
 * Without any, the values that were copied earlier count. */
#include "base/formats/clock.h"
#include "base/set.h"
#include "protocol/gen/describe_configs.h"
#include "src/config/topic.h"
#include "src/meta/snapshot/periods.h"
#include "src/mirror/inside.h"

enum { TOPIC_RESOURCE = 2 };

typedef struct kp_describe_configs_res_results result;

static int64_t
behind_ms(const struct mirror_partition *p)
{
	return rk_now(p->mirror->set->env) - p->complete_ms + p->inherited_ms;
}

static bool
needs_tombstones(const struct mirror_partition *p)
{
	return !p->accept_holes && core_start(p->at) < core_end(p->at);
}

bool
mirror_tombstones_missed(const struct mirror_partition *p)
{
	const struct core_topic *t = p->at->topic;

	return needs_tombstones(p) && ((t->rules.compact && behind_ms(p) > t->conf->delete_retention_ms)
	    || (p->tombstones == TOMBSTONES_KNOWN && behind_ms(p) > p->tombstones_ms));
}

bool
mirror_tombstones_checked(struct mirror_partition *p)
{
	if (!needs_tombstones(p) || p->tombstones == TOMBSTONES_KNOWN || p->tombstones == TOMBSTONES_DENIED)
		return true;
	p->tombstones = TOMBSTONES_WANTED;
	p->fetcher->configs_due_ms = INT64_MIN;
	return false;
}

static bool
is_asked(const struct mirror_partition *p)
{
	return p->tombstones == TOMBSTONES_WANTED || p->tombstones == TOMBSTONES_KNOWN;
}

struct mirror_request
mirror_tombstones_request(struct mirror_fetcher *f)
{
	struct rk_arena *a = &f->arena;
	struct rk_set seen = rk_set_make(a, 0);
	struct kp_describe_configs_req *q = rk_arena_get(a, 1, sizeof *q);
	struct kp_describe_configs_req_resources *resources = rk_arena_get(a, f->count, sizeof *resources);
	struct rk_str *keys = rk_arena_get(a, 2, sizeof *keys);
	int32_t n = 0;

	f->configs_due_ms = INT64_MAX;
	for (int phase = PHASE_FETCH; phase <= PHASE_HELD; phase++)
		rk_list_each(&f->phase[phase], l) {
			struct mirror_partition *p = rk_of(l, struct mirror_partition, in_phase);
			if (!is_asked(p))
				continue;
			p->tombstones = TOMBSTONES_WANTED;
			if (!a->over && !rk_set_seen(&seen, p->at->topic->name, 0))
				resources[n++] = (struct kp_describe_configs_req_resources){ TOPIC_RESOURCE,
					rk_arena_str(a, mirror_source_name(p)), { keys, 2 } };
		}
	if (a->over || n == 0)
		return (struct mirror_request){ 0 };
	keys[0] = rk_lit("cleanup.policy");
	keys[1] = rk_lit("delete.retention.ms");
	*q = (struct kp_describe_configs_req){ .resources = { resources, n }, .include_periods = true };
	return (struct mirror_request){ .key = KP_DESCRIBE_CONFIGS, .min_version = 1, .max_version = 4, .body = q };
}

/* The lowest delete.retention.ms with which the source may have compacted while the log was behind. */
static int64_t
shortest_ms(const struct mirror_partition *p, const result *from)
{
	struct conf_topic now = { .cleanup_policy = CONF_COMPACT, .delete_retention_ms = INT64_MAX };
	bool valid = true;

	for (int32_t i = 0; valid && i < rk_min(from->configs.len, 2); i++)
		valid = from->configs.at[i].value.len < 0
		    || conf_topic_apply(&now, from->configs.at[i].name, from->configs.at[i].value) == RK_OK;
	int64_t ms = (now.cleanup_policy & CONF_COMPACT) != 0 ? now.delete_retention_ms : INT64_MAX;
	for (int32_t i = 0; i < from->periods.len; i++)
		if (from->periods.at[i].age_ms <= behind_ms(p))
			ms = rk_min(ms, from->periods.at[i].retention_ms);
	return ms;
}

/* The lowest value that was copied and replaced again while the log was behind. */
static int64_t
shortest_copied_ms(const struct mirror_partition *p)
{
	int64_t ms = INT64_MAX;
	struct meta_view view;

	meta_view_begin(core_image(p->mirror->set->core), &view);
	struct meta_periods all = meta_periods_of(&view, p->at->topic->id);
	meta_view_end(&view);
	for (const struct meta_period *x = all.at; x < all.at + all.count; x++)
		if (!x->default_policy && x->retention_ms >= 0 && rk_least_age_ms(p->mirror->set->env, x->end_ms) <= behind_ms(p))
			ms = rk_min(ms, x->retention_ms);
	return ms;
}

void
mirror_tombstones_take(struct mirror_partition *p, const result *from)
{
	p->tombstones = TOMBSTONES_KNOWN;
	p->tombstones_ms = shortest_ms(p, from);
	if (from->periods.len <= 0)
		p->tombstones_ms = rk_min(p->tombstones_ms, shortest_copied_ms(p));
}
