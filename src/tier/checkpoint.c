/* checkpoint.c - a shard's leader restates the live records, and then deletes everything before them
 * (doc/internals/tiering.md#checkpoints).
 *
 * It appends only while its catalog has applied the whole log, so every restated record is true at its own offset. */
#include "src/tier/checkpoint.h"
#include "base/logging/rare.h"
#include "protocol/gen/metadata_records.h"
#include "src/core/partition/offsets.h"
#include "src/meta/feature_list.h"
#include "storage/remote/restate.h"

enum { ACKS_ALL = -1, BATCH_BYTES = 64 << 10 };

uint32_t tier_checkpoint_ratio = 4; /* twice what a checkpoint needs */

struct sink {
	struct st_restate_sink base;
	struct core_partition *partition;
	enum rk_err err;
};

static struct core_partition *
replica_of(const struct tier *t, uint32_t shard)
{
	return core_partition(core_topic_of(t->core, t->catalog.topic_id), (int32_t)shard);
}

/* Kafka's brokers would keep segments whose deletion they have missed. A later release may write records
 * that this one would not restate. */
static bool
brokers_agree(const struct tier *t)
{
	struct kp_register_broker_record b;
	struct meta_view view;
	struct rk_arena a;
	bool agree = !core_configs_outdated(t->core);

	rk_arena_init(&a, TIER_ARENA_MAX);
	meta_view_begin(core_image(t->core), &view);
	for (int64_t id = 0; agree && meta_broker_next(&view, id, &a, &b); id = (int64_t)b.broker_id + 1)
		agree = META_SUPPORT(&b, rk_lit(ST_REMOTE_FEATURE)).max == ST_REMOTE_FEATURE_VERSION;
	meta_view_end(&view);
	rk_arena_free(&a);
	return agree;
}

/* A replica that is out of sync would delete its records before it has the checkpoint. */
static bool
may_shrink(const struct tier *t, const struct core_partition *p)
{
	return t->writable && core_check_leader(p, -1) == RK_OK && p->isr == p->replicas && brokers_agree(t);
}

static bool
is_due(const struct st_catalog *c, const struct core_partition *p)
{
	const struct st_catalog_shard *s = &c->shard[p->index];
	int64_t start = st_log_start(p->log), position = c->position[p->index].next;

	if (s->checkpoint_start != start) /* without one, every new reader would take the log start for a loss */
		return s->checkpoint_start < start;
	return position - start > tier_checkpoint_ratio * (int64_t)s->items + c->claims + tier_snapshot_records;
}

static bool
append(struct st_restate_sink *base, struct rk_str batch)
{
	struct sink *s = rk_of(base, struct sink, base);
	struct core_append a = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len, .acks = ACKS_ALL,
		.arena = base->arena, .wall_ms = base->wall_ms };

	core_append(s->partition, &a);
	if (a.err != RK_OK)
		s->err = a.err;
	return a.err == RK_OK;
}

void
tier_checkpoint_cancel(struct tier_checkpoint *k)
{
	rk_mem_put(k->writing);
	k->writing = NULL;
	k->written_end = 0;
}

void
tier_checkpoint_continue(struct tier *t, uint32_t shard, struct tier_checkpoint *k)
{
	struct core_partition *p = replica_of(t, shard);
	struct rk_arena a;

	if (p == NULL || p->log == NULL || !p->leads || p->leader_epoch != k->leader_epoch)
		tier_checkpoint_cancel(k);
	if (k->writing == NULL || k->paused || t->catalog.position[shard].next != core_end(p))
		return;
	int64_t max_bytes = rk_min(p->topic->conf->max_message_bytes, p->topic->rules.segment_bytes);
	struct sink sink = { { append, &a, rk_wall(t->env), (size_t)rk_min(BATCH_BYTES, max_bytes / 4) }, p, RK_NO_MEMORY };
	rk_arena_init(&a, TIER_ARENA_MAX);
	enum st_restate_result result = st_restate_step(k->writing, tier_snapshot_records, &sink.base);
	rk_arena_free(&a);
	if (result == ST_RESTATE_DONE) {
		tier_checkpoint_cancel(k);
		k->written_end = core_end(p);
	}
	k->paused = result == ST_RESTATE_FAILED;
	if (k->paused && !rk_err_retriable(sink.err))
		tier_report(t, NULL, RK_OBJECT_OK, "Failed to write a checkpoint to " ST_REMOTE_TOPIC "-%u (%s), so it keeps its "
		    "obsolete records. Retrying. Check the topic's configs.", shard, rk_err_name(sink.err));
}

static void
trim(struct core_partition *p, const struct st_catalog_shard *s)
{
	struct st_log *log;

	if (core_open(p, &log) != RK_OK || core_broken(p) || rk_min(p->high, st_log_stable(log)) < s->checkpoint_end
	    || !core_raise_start(p, s->checkpoint_start, CORE_DELETE_SEGMENTS))
		return;
	RK_RARE("tier: the metadata before a checkpoint is deleted");
	rk_say(RK_INFO, ST_REMOTE_TOPIC "-%d: deleted the records below offset %" PRId64 ", which a checkpoint replaces.",
	    p->index, s->checkpoint_start);
}

/* Each replica closes the segment that has deleted records, so that the next checkpoint frees it. */
static void
roll(struct core_partition *p, struct tier_checkpoint *k)
{
	int64_t start = st_log_start(p->log);

	if (start == k->rolled_start || core_broken(p) || st_log_is_closed(p->log))
		return;
	struct st_local_segment s = st_log_segment_at(p->log, start);
	if (s.active && s.start < start)
		st_log_roll_active(p->log);
	else
		k->rolled_start = start;
}

/* The deletion waits for a task interval, so that running brokers need not load the shard again. */
void
tier_checkpoint_round(struct tier *t, uint32_t shard, struct tier_checkpoint *k)
{
	const struct st_catalog_shard *s = &t->catalog.shard[shard];
	struct core_partition *p = replica_of(t, shard);

	if (p == NULL || p->log == NULL || core_offline(p))
		return;
	roll(p, k);
	if (s->checkpoint_start > st_log_start(p->log) && s->checkpoint_start == k->seen_start && may_shrink(t, p)) {
		trim(p, s);
	} else if (k->writing == NULL && t->catalog.position[shard].next >= k->written_end && !s->loss_unrecorded
	    && is_due(&t->catalog, p) && may_shrink(t, p)) {
		k->writing = st_restate_begin(&t->catalog, shard);
		k->leader_epoch = p->leader_epoch;
	}
	k->seen_start = s->checkpoint_start;
	k->paused = false;
	tier_checkpoint_continue(t, shard, k);
}
