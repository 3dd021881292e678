/* snapshot.c - a local copy of the catalog, so that a start reads only the end of __remote_log_metadata. It is never
 * synced: a damaged file fails its CRC, and an old one is still a valid prefix.
 *
 * The catalog is encoded in slices, between which the consumer pauses. A worker does the rest. */
#include "base/logging/rare.h"
#include "src/tier/inside.h"
#include "storage/file.tbl"

enum { REPLAY_FRACTION = 8 }; /* a start replays at most one record for this many segments */

uint32_t tier_snapshot_records = 1000;

struct tier_snapshot {
	struct tier *tier;
	struct rk_file *file;
	struct rk_arena arena;
	struct st_catalog_writer writer;
	struct rk_timer timer;
	uint64_t version; /* of the catalog */
	enum rk_err err;
	char path[PATH_MAX], temporary[PATH_MAX];
};

void
tier_snapshot_load(struct tier *t)
{
	const struct core_topic *topic = core_topic_named(t->core, rk_lit(ST_REMOTE_TOPIC));
	char path[PATH_MAX];
	struct rk_str bytes;
	struct rk_arena a;

	rk_arena_init(&a, TIER_ARENA_MAX);
	if (topic != NULL && tier_path(t, ST_FILE_REMOTE_METADATA, path) && rk_env_slurp(t->env, path, &a, &bytes) == RK_OK
	    && !st_catalog_load(&t->catalog, bytes)) {
		RK_RARE("tier: the catalog's snapshot is incomplete");
		rk_say(RK_INFO, "%s is incomplete, or from another release. Reading all of " ST_REMOTE_TOPIC " instead.", path);
		(void)!rk_path_remove(t->env, path); /* after a downgrade, it could be older than the topic's log start */
	}
	rk_arena_free(&a);
}

void
tier_snapshot_free(struct tier *t)
{
	struct tier_snapshot *s = t->snapshot;

	if (s == NULL)
		return;
	if (s->file != NULL) {
		rk_file_unpin(s->file);
		rk_file_drop(s->file);
	}
	rk_timer_stop(t->timers, &s->timer);
	rk_arena_free(&s->arena);
	rk_mem_put(s);
	t->snapshot = NULL;
}

static void
write_job(void *arg)
{
	struct tier_snapshot *s = arg;
	struct rk_str bytes = st_catalog_save_end(&s->writer);

	s->err = bytes.len < 0 ? RK_NO_MEMORY : rk_job_write(s->file, 0, bytes.at, (uint32_t)bytes.len);
	rk_arena_free(&s->arena);
}

/* ext4 would flush the data inside a rename that replaces a file, so the old one is removed first. */
static void
on_written(void *arg, enum rk_err err)
{
	struct tier_snapshot *s = arg;

	(void)err;
	(void)!rk_path_remove(s->tier->env, s->err == RK_OK ? s->path : s->temporary);
	if (s->err == RK_OK)
		(void)!rk_file_rename(s->file, s->path);
	tier_snapshot_free(s->tier);
}

bool
tier_catalog_frozen(const struct tier *t)
{
	return t->snapshot != NULL && t->snapshot->writer.history != NULL;
}

static void
encode_slice(struct rk_timer *timer, int64_t now_ms)
{
	struct tier_snapshot *s = rk_of(timer, struct tier_snapshot, timer);

	(void)now_ms;
	rk_assert(s->version == s->tier->catalog.version);
	if (tier_running(s->tier) && st_catalog_save_step(&s->writer, tier_snapshot_records))
		rk_work(s->tier->env, 0, write_job, on_written, s);
	else
		tier_arm(s->tier, timer, 1);
}

void
tier_snapshot_save(struct tier *t)
{
	struct rk_file *file;

	if (t->snapshot != NULL || t->unsaved_records < tier_snapshot_records
	    || t->unsaved_records < t->catalog.entries.count / REPLAY_FRACTION)
		return;
	struct tier_snapshot *s = t->snapshot = rk_new(struct tier_snapshot);
	s->tier = t;
	s->timer = TIER_TIMER(encode_slice);
	s->version = t->catalog.version;
	t->unsaved_records = 0;
	rk_arena_init(&s->arena, TIER_ARENA_MAX);
	s->arena.budget = &t->env->budget;
	if (tier_path(t, ST_FILE_REMOTE_METADATA, s->path) && tier_path(t, ST_FILE_REMOTE_METADATA ST_FILE_DRAFT, s->temporary)
	    && rk_file_open(t->env, s->temporary, RK_OPEN_CREATE, &file) == RK_OK) {
		if (rk_file_truncate(file, 0) == RK_OK && rk_file_pin(file) == RK_OK)
			s->file = file;
		else
			rk_file_drop(file);
	}
	if (s->file == NULL) {
		tier_snapshot_free(t);
		return;
	}
	st_catalog_save_begin(&s->writer, &t->catalog, &s->arena);
	encode_slice(&s->timer, rk_now(t->env));
}
