/* bucket.c - each partition's descriptor in the store, for a restore. */
#include "base/formats/json_write.h"
#include "src/tier/inside.h"

enum { TOPIC_CONFIGS = 2 };

/* A restore applies the history only to earlier segments, and their uploaders' clocks may be ahead. */
static int64_t
written_ms(const struct tier_replica *r, int64_t dropped_below)
{
	int64_t ms = rk_wall(r->tier->env);

	if (dropped_below > 0)
		rk_list_each(&tier_history(r)->entries, m)
			ms = rk_max(ms, rk_of(m, struct st_catalog_entry, link)->segment.event_ms);
	return ms;
}

static struct rk_str
descriptor(const struct tier_replica *r, struct rk_arena *a)
{
	const struct core_partition *p = r->at;
	struct rk_out out;
	struct rk_json_writer w = rk_json_start(&out, a);
	struct meta_configs it;
	struct meta_view view;
	int64_t dropped_below;
	const struct st_branch *b = tier_described_branch(r, &dropped_below);

	rk_json_add_int(&w, "version", 1);
	rk_json_add_str(&w, "topic", p->topic->name);
	rk_json_add_ints(&w, { "partitions", p->topic->partitions }, { "replicationFactor", p->replicas },
	    { "leaderEpoch", p->leader_epoch }, { "logStartOffset", r->described_start },
	    { "crc32c", st_descriptor_crc(p->leader_epoch, r->described_start) },
	    { "writtenMs", written_ms(r, dropped_below) });
	rk_json_object(&w, "configs");
	meta_view_begin(core_image(r->tier->core), &view);
	for (bool more = meta_configs_begin(&it, &view, TOPIC_CONFIGS, p->topic->name); more; more = meta_configs_next(&it)) {
		rk_json_key(&w, it.name);
		rk_json_add_str(&w, NULL, it.value.len < 0 ? rk_lit("") : it.value); /* the reader accepts only strings */
	}
	meta_configs_end(&it);
	meta_view_end(&view);
	rk_json_end(&w);
	struct rk_str history = b == NULL ? RK_STR_NULL : st_branch_write(b, a);
	if (history.len > 0) {
		rk_json_add_int(&w, "droppedBelowEpoch", dropped_below);
		rk_json_add(&w, "history", history.at);
	}
	return rk_json_finish(&w, "\n");
}

static void
on_described(void *arg, struct st_remote_result *result)
{
	struct tier_replica *r = arg;

	r->describing = NULL;
	tier_slot_release(r->tier, SLOT_DESCRIBE);
	tier_copy_on_described(r, result->cause == RK_OBJECT_OK);
	if (result->cause == RK_OBJECT_OK)
		return;
	r->described_start = -1;
	tier_report(r->tier, r, result->cause, "failed to save the configs and the log start offset in remote storage (%s). "
	    "Retrying.", result->why);
}

void
tier_describe(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	char name[ST_REMOTE_KEY];
	struct rk_arena a;

	if (h != NULL && h->branch != NULL && h->branch->generation != r->described_branch) {
		r->described_branch = h->branch->generation;
		r->described_start = -1;
	}
	/* The stored log start may be the only evidence of a deletion that this log has yet to follow. */
	if (h == NULL || r->describing != NULL || tier_needs_recovery(r) || tier_readable_start(r) > r->chain.key.start
	    || (r->described_start == r->chain.key.start && r->described_partitions == r->at->topic->partitions)
	    || !tier_slot_take(r, SLOT_DESCRIBE))
		return;
	r->described_start = r->chain.key.start;
	r->described_partitions = r->at->topic->partitions;
	st_remote_descriptor_name(&h->partition, name);
	rk_arena_init(&a, TIER_ARENA_MAX);
	struct rk_str text = descriptor(r, &a);
	if (text.len > 0)
		r->describing = st_remote_put_verified(r->tier->remote, name, text, on_described, r);
	else
		on_described(r, &(struct st_remote_result){ .cause = RK_OBJECT_LOCAL, .why = "out of memory" });
	rk_arena_free(&a);
}

void
tier_describe_cancel(struct tier_replica *r)
{
	if (r->describing != NULL)
		tier_slot_release(r->tier, SLOT_DESCRIBE);
	st_remote_cancel(&r->describing);
	r->described_start = -1;
}
