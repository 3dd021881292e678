/* dir.c - the lifecycle of a log directory: opening, periodic work, the clean shutdown marker and closing. */
#include "storage/log/log_in.h"
#include "storage/dir/deletion.h"
#include "storage/dir/pledge.h"
#include "base/mem.h"
#include "storage/dir/seglist_in.h"

enum { SAVE_PAUSE_MS = 100 };
#define MARKER ".kafka_cleanshutdown"

struct rk_uuid
st_dir_id(const struct st_dir *d)
{
	return st_dir_checked(d)->id;
}

/* <topic>-<partition>, nothing behind it. */
static bool
parse_name(const char *name, struct rk_str *topic, int32_t *partition)
{
	const char *dash = strrchr(name, '-');
	int64_t v;

	if (dash == NULL || dash == name || dash - name > ST_NAME_MAX || dash[1] == '-')
		return false;
	if (!rk_str_int(rk_str_of(dash + 1), &v) || v < 0 || v > INT32_MAX)
		return false;
	for (const char *p = name; p < dash; p++)
		if (strchr("._-", *p) == NULL && !(*p >= '0' && *p <= '9')
		    && !(*p >= 'a' && *p <= 'z') && !(*p >= 'A' && *p <= 'Z'))
			return false;
	*topic = (struct rk_str){name, (int32_t)(dash - name)};
	*partition = (int32_t)v;
	return strcmp(name, "__cluster_metadata-0") != 0;
}

static bool
ends(const char *name, const char *tail)
{
	size_t n = strlen(name), t = strlen(tail);

	return n > t && strcmp(name + n - t, tail) == 0;
}

static void
listed(void *arg, const char *name, bool is_dir)
{
	struct st_dir *d = arg;
	struct rk_str topic;
	char path[PATH_MAX];
	int32_t partition;

	if (!is_dir || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return;
	if (ends(name, "-delete")) {
		if (st_dir_file(d, name, path))
			st_dir_remove_later(d, path, true, 0);
	} else if (ends(name, "-stray")) {
		st_sweep_note(d, name);
	} else if (ends(name, "-future")) {
		st_future_listed(d, name);
	} else if (parse_name(name, &topic, &partition)) {
		st_dir_entry(d, topic, partition, true)->found = true;
	}
}

static enum rk_err
read_marker(struct st_dir *d, struct st_dir_opened *o, char path[PATH_MAX])
{
	struct rk_arena a;
	struct rk_str text;

	o->clean = false;
	o->broker_epoch = -1;
	if (!st_dir_file(d, MARKER, path))
		return RK_KAFKA_STORAGE_ERROR;
	rk_arena_init(&a, 65536);
	enum rk_err err = rk_env_slurp(d->env, path, &a, &text);
	if (err == RK_OK) {
		o->clean = true;
		const char *at = strstr(text.at, "\"brokerEpoch\":");
		if (at != NULL)
			o->broker_epoch = strtoll(at + strlen("\"brokerEpoch\":"), NULL, 10);
	}
	rk_arena_free(&a);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* The marker must be gone, durably, before anything is written: it vouches for what was there
 * before. */
static enum rk_err
take_marker(struct st_dir *d, struct st_dir_opened *o)
{
	char path[PATH_MAX];
	enum rk_err err = read_marker(d, o, path);

	if (err != RK_OK || !o->clean)
		return err;
	err = st_dir_unlink(d, path);
	return err == RK_OK ? rk_dir_sync(d->env, d->path) : err;
}

static struct st_dir *
new_dir(struct rk_env *env, const char *path)
{
	struct st_dir *d = rk_new(struct st_dir);
	struct rk_list *lists[] = {&d->syncs, &d->waiting, &d->deletions, &d->futures, &d->keeps, &d->keeping, &d->brings,
	    &d->commit.review, &d->commit.journal, &d->commit.syncs, &d->checkpoint.changed};

	d->magic = ST_DIR_MAGIC;
	d->env = env;
	d->journal_tidy_ms = INT64_MAX;
	d->path = rk_mem_str(path, strlen(path));
	for (size_t i = 0; i < rk_countof(lists); i++)
		rk_list_init(lists[i]);
	st_seglist_new(d);
	st_sweep_new(d);
	return d;
}

enum rk_err
st_dir_open(struct rk_env *env, const char *path, const struct st_meta *meta, struct st_dir **out,
    struct st_dir_opened *o)
{
	struct st_dir *d = new_dir(env, path);

	*out = NULL;
	d->id = meta->directory_id;
	enum rk_err err = rk_path_writable(env, path);
	if (err == RK_OK)
		err = take_marker(d, o);
	struct st_dir_opened marker = err == RK_OK ? *o : (struct st_dir_opened){0};
	d->torn = err != RK_OK || st_pledge_may_be_torn(d);
	d->rebooted = err == RK_OK && !o->clean && st_pledge_shows_reboot(d);
	for (enum st_point k = ST_RECOVERY_POINT; err == RK_OK && k <= ST_LOG_START; k++)
		err = st_points_read(d, k, &o->clean);
	if (err == RK_OK)
		err = rk_dir_list(env, path, listed, d);
	if (err == RK_OK)
		st_reserve_open(d);
	st_futures_take(d);
	if (err == RK_OK && d->failed)
		err = RK_KAFKA_STORAGE_ERROR;
	bool whole = true; /* without it more is compacted than must be; that is all */
	if (err == RK_OK)
		err = st_points_read(d, ST_CLEANER, &whole);
	if (err == RK_OK)
		err = st_seglist_open(d, &marker);
	if (err != RK_OK) {
		rk_say(RK_ERROR, "Log directory %s cannot be opened: %s. %s", path, rk_err_text(err),
		    err == RK_NO_SPACE ? "Nothing is lost: free some space outside that directory, then start the node again."
				       : "Check that the disk is mounted and that this user may read and write it.");
		st_dir_close(d);
		return err;
	}
	st_resume_load(d);
	d->seglist->exact_starts = o->clean;
	o->clean &= !d->seglist->lost; /* only recovery can show that the same accident has spared the end of each log */
	d->was_clean = o->clean;
	/* What was not stopped cleanly is not clean before somebody has looked at it. */
	for (struct rk_node *x = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL;
	     x != NULL && !o->clean; x = rk_map_walk(&d->parts, x))
		rk_of(x, struct st_entry, node)->left = rk_of(x, struct st_entry, node)->found;
	*out = d;
	return RK_OK;
}

struct st_dir *
st_dir_offline(struct rk_env *env, const char *path)
{
	struct st_dir *d = new_dir(env, path);

	st_dir_fail(d, "it cannot be read");
	return d;
}

enum rk_err
st_dir_accept_loss(struct rk_env *env, const char *path, enum st_accept accept, st_accepted_fn *fn, void *arg)
{
	struct st_dir *d = new_dir(env, path);
	struct st_dir_opened marker;
	char marker_path[PATH_MAX];
	bool whole = true;
	enum rk_err err = read_marker(d, &marker, marker_path);

	d->seglist->read_only = accept == ST_ACCEPT_NONE;
	for (enum st_point k = ST_RECOVERY_POINT; err == RK_OK && k <= ST_LOG_START; k++)
		err = st_points_read(d, k, &whole);
	if (err == RK_OK)
		err = st_seglist_accept(d, &marker, accept, fn, arg);
	st_dir_close(d);
	return err;
}

enum rk_err
st_dir_stray(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	if (e == NULL || !e->found)
		return RK_NOT_FOUND;
	return st_leftover_add(d, e, e->left && st_journal_is_inherited(d) ? ST_LEFTOVER_UNRECOVERED : ST_LEFTOVER_STRAY);
}

enum rk_err
st_dir_mark_clean(struct st_dir *d, int64_t broker_epoch)
{
	char path[PATH_MAX], text[64];
	bool closed = true;

	if (st_dir_checked(d)->failed || !st_dir_file(d, MARKER, path))
		return RK_KAFKA_STORAGE_ERROR;
	for (struct rk_node *x = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL;
	     x != NULL; x = rk_map_walk(&d->parts, x))
		closed &= !rk_of(x, struct st_entry, node)->left
			  && rk_of(x, struct st_entry, node)->log == NULL;
	if (!closed) {
		rk_say(RK_WARN,
		    "Log directory %s is not marked as cleanly shut down, because a log could not be closed. Its logs are recovered "
		    "at the next start.", d->path);
		return RK_KAFKA_STORAGE_ERROR;
	}
	/* The marker makes recovery points the logs' ends: they must be on disk before it. */
	if (!d->was_clean)
		st_dir_drop_missing(d);
	enum rk_err err = st_dir_save(d);
	if (err != RK_OK)
		return err;
	st_resume_write_last(d);
	st_seglist_stop(d, broker_epoch);
	int n = snprintf(
	    text, sizeof text, "{\"version\":0,\"brokerEpoch\":%" PRId64 "}", broker_epoch);
	rk_assert(n > 0 && (size_t)n < sizeof text);
	if ((err = rk_env_spill(d->env, path, text, (uint32_t)n)) == RK_OK)
		(void)st_journal_remove(d); /* it would keep records that are deleted; if it stays, the next start removes it */
	return err;
}

/* After a crash, a recovery point without a folder counts as lost records, also for a new topic of that name. The pause
 * lets a series of deletions share one write. Returns when to be called again. */
static int64_t
save_deletions(struct st_dir *d, int64_t now_ms)
{
	d->save_due &= d->stale && !d->failed;
	if (d->save_due && now_ms >= d->save_after_ms) {
		d->save_due = st_dir_save(d) == RK_NO_SPACE;
		d->save_after_ms = now_ms + (d->save_due ? ST_FULL_RETRY_MS : SAVE_PAUSE_MS);
	}
	return d->save_due ? d->save_after_ms : INT64_MAX;
}

int64_t
st_dir_tick(struct st_dir *d, int64_t now_ms)
{
	bool more = st_deletions_run(st_dir_checked(d), st_deletions_at_once);
	int64_t next_ms = st_removals_run(d, now_ms);

	if (more)
		next_ms = now_ms;
	st_leftovers_retry(d);
	if (d->losses > 0 && !d->failed) /* otherwise the next start would report the same loss again */
		(void)!st_outdated_save_highs(d);
	next_ms = rk_min(next_ms, save_deletions(d, now_ms));
	return d->leftovers > 0 && !d->failed ? rk_min(next_ms, now_ms + ST_FULL_RETRY_MS) : next_ms;
}

static void
forget_writes(struct st_dir *d, bool crash)
{
	rk_assert(rk_list_empty(&d->keeps) && rk_list_empty(&d->keeping));
	st_replace_forget(&d->starts, crash);
	st_replace_forget(&d->later[ST_RECOVERY_POINT], crash);
	st_replace_forget(&d->later[ST_HIGH_WATERMARK], crash);
	st_replace_forget(&d->resume.saving, crash);
	st_replace_forget(&d->seglist->saving, crash);
}

void
st_dir_free(struct st_dir *d)
{
	rk_list_each_safe(&st_dir_checked(d)->syncs, m, n)
	{
		struct st_sync *s = rk_of(m, struct st_sync, in_dir);
		rk_list_del(m);
		st_verify_free(s->verify);
		for (uint32_t i = 0; i < s->count; i++)
			rk_file_drop(s->file[i]);
		rk_mem_put(s);
	}
	forget_writes(d, true);
	st_journal_close(d, true);
	st_brings_free(d);
	st_dir_close(d);
}

void
st_dir_close(struct st_dir *d)
{
	st_removals_forget(d);
	st_deletions_forget(d);
	/* Rounds of sync still under way are freed when they come back. */
	rk_list_del(&d->syncs);
	rk_list_del(&d->brings);
	forget_writes(d, false);
	st_redo_forget(d);
	st_journal_close(d, false);
	st_seglist_free(d);
	st_sweep_free(d);
	rk_mem_put(d->suspicion);
	for (uint32_t i = 0; i < d->parts.cap; i++)
		for (struct rk_node *n = d->parts.slot[i], *next; n != NULL; n = next) {
			next = n->next;
			rk_assert(rk_of(n, struct st_entry, node)->log == NULL);
			st_resume_free(d, &rk_of(n, struct st_entry, node)->resume);
			rk_mem_put(rk_of(n, struct st_entry, node)->tail);
			rk_mem_put(rk_of(n, struct st_entry, node));
		}
	rk_assert(d->resume.point_bytes == 0 && d->checkpoint.count == 0 && d->checkpoint.unfinished == 0);
	rk_map_free(&d->parts);
	rk_mem_put(d->path);
	d->magic = 0;
	rk_mem_put(d);
}
