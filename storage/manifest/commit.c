/* commit.c - writes the manifest. See manifest.h.
 *
 * One edit is in progress at a time, and carries all that was noted before it began. It is appended to both copies at
 * once. If it does not fit, or an earlier write has failed, a snapshot replaces one copy and then the other. So one
 * copy is intact at every moment. A blocking commit first completes the edit in progress. */
#include "storage/log/log_in.h"
#include "storage/commit/progress.h"
#include "base/device.h"
#include "base/logging/rare.h"
#include "base/mem.h"

enum { BOTH = (1 << ST_COPIES) - 1, SIZE_MIN = 64 << 10, GROWTH = 3, PROBE_MS = 5000 };

void
st_manifest_new(struct st_dir *d)
{
	struct st_dir_manifest *m = d->manifest = rk_new(struct st_dir_manifest);

	m->dir = d;
	m->state.incarnations.at = m->incarnations;
	m->needs_snapshot = true;
	m->export.outdated = (1u << ST_POINTS) - 1;
	rk_list_init(&m->entries);
	rk_list_init(&m->waiters);
}

void
st_manifest_note(struct st_dir *d, struct st_entry *e)
{
	d->manifest->changed = true;
	if (e != NULL && rk_list_empty(&e->changed))
		rk_list_add(&d->manifest->entries, &e->changed);
}

void
st_manifest_retract(struct st_dir *d, struct st_entry *e)
{
	st_manifest_note(d, e);
	d->manifest->retracts = d->manifest->edits + 1;
}

void
st_manifest_await(struct st_dir *d, struct st_waiter *w)
{
	w->edit = d->manifest->edits + d->manifest->changed;
	rk_list_add(&d->manifest->waiters, &w->in);
}

/* --- the steps of an edit */

static void
take_entries(struct st_dir_manifest *m)
{
	while (!rk_list_empty(&m->entries)) {
		struct st_entry *e = rk_of(m->entries.next, struct st_entry, changed);
		rk_list_del(&e->changed);
		e->listed.changed_base = INT64_MAX;
		e->listed.kept_last = e->listed.count;
		e->epochs_changed = false;
		if (e->forgotten)
			rk_mem_put(e);
	}
}

/* A missing or empty copy gets its name only when it is complete, because its absence is evidence. */
static enum rk_err
open_copy(struct st_dir_manifest *m, uint32_t i, uint64_t *size)
{
	char path[PATH_MAX];
	struct rk_file *f;
	enum rk_err err = st_manifest_path(m->dir, i, path) ? rk_file_open(m->dir->env, path, RK_OPEN_WRITE, &f)
							    : RK_KAFKA_STORAGE_ERROR;

	if (err == RK_OK && ((err = rk_file_size(f, size)) != RK_OK || *size == 0))
		rk_file_drop(f);
	bool missing = err == RK_NOT_FOUND || (err == RK_OK && *size == 0);
	const char *draft = i == 0 ? ST_FILE_MANIFEST "0" ST_FILE_DRAFT : ST_FILE_MANIFEST "1" ST_FILE_DRAFT;
	if (missing && st_dir_file(m->dir, draft, path))
		err = rk_file_open(m->dir->env, path, RK_OPEN_CREATE, &f);
	if (err != RK_OK)
		return err;
	m->edit.file[i] = f;
	if (m->end == 0) /* an error of the last process means nothing, because the snapshot writes all again */
		(void)rk_file_take_error(f);
	m->edit.drafts |= (unsigned)missing << i;
	if (missing || (*size < m->end && !m->needs_snapshot)) {
		m->needs_snapshot = true;
		m->first = i;
	}
	return RK_OK;
}

static enum rk_err
sync_names(struct st_dir_manifest *m)
{
	enum rk_err err = m->names_durable ? RK_OK : rk_dir_sync(m->dir->env, m->dir->path);

	m->names_durable = err == RK_OK;
	return err;
}

/* The copies of the step are synced. */
static enum rk_err
end_step(struct st_dir_manifest *m)
{
	char path[PATH_MAX];
	uint32_t i = m->edit.step >> 1;
	enum rk_err err = RK_OK;

	if ((m->edit.drafts & m->edit.step) != 0) {
		m->names_durable = false;
		err = st_manifest_path(m->dir, i, path) ? rk_file_rename(m->edit.file[i], path) : RK_KAFKA_STORAGE_ERROR;
		if (err == RK_OK)
			err = sync_names(m);
	}
	if (err == RK_OK)
		m->edit.todo &= ~m->edit.step;
	return err;
}

/* Without this room, every edit is a snapshot. */
static void
preallocate(struct st_dir_manifest *m, const uint64_t size[ST_COPIES])
{
	uint64_t blocks = (uint64_t)st_whole_blocks(m->edit.frame.len);

	for (uint32_t i = 0; i < ST_COPIES && !m->dir->tight; i++)
		if ((size[i] < SIZE_MIN || size[i] < 2 * blocks)
		    && rk_file_reserve(m->edit.file[i], (uint64_t)rk_max(GROWTH * blocks, SIZE_MIN)) != RK_OK)
			(void)!rk_file_truncate(m->edit.file[i], size[i]);
}

static enum rk_err
begin(struct st_dir_manifest *m)
{
	uint64_t size[ST_COPIES] = {0};
	enum rk_err err = RK_OK;

	rk_arena_init(&m->edit.arena, INT32_MAX);
	m->edit.todo = BOTH;
	m->edit.drafts = 0;
	/* They are opened for each edit, so that one that was removed or shortened is noticed. */
	for (uint32_t i = 0; err == RK_OK && i < ST_COPIES; i++)
		err = open_copy(m, i, &size[i]);
	if (err != RK_OK || (err = sync_names(m)) != RK_OK)
		return err;
	m->edit.pos = (uint32_t)st_whole_blocks(m->end);
	m->edit.frame = m->needs_snapshot ? RK_STR_NULL : st_manifest_encode(m->dir, false, &m->edit.arena);
	if (m->edit.frame.len < 0 || m->edit.pos + (int64_t)m->edit.frame.len > rk_min(size[0], size[1])) {
		m->edit.pos = 0;
		m->edit.frame = st_manifest_encode(m->dir, true, &m->edit.arena);
		if (m->edit.frame.len < 0)
			return RK_NO_MEMORY;
		preallocate(m, size);
	}
	m->edits++;
	m->changed = false;
	take_entries(m);
	return RK_OK;
}

/* Chooses the copies of the next step, and writes to them. An error does not keep the edit from the other one. */
static enum rk_err
write_step(struct st_dir_manifest *m)
{
	enum rk_err first_err = RK_OK;

	m->edit.step = m->edit.pos == 0 && m->edit.todo == BOTH ? 1u << m->first : m->edit.todo;
	for (uint32_t i = 0; i < ST_COPIES; i++) {
		enum rk_err err = (m->edit.step >> i & 1) == 0 ? RK_OK
		    : rk_file_write(m->edit.file[i], m->edit.pos, m->edit.frame.at, (uint32_t)m->edit.frame.len);
		first_err = first_err != RK_OK ? first_err : err;
	}
	return first_err;
}

static void
release(struct st_dir_manifest *m)
{
	for (uint32_t i = 0; i < ST_COPIES; i++) {
		if (m->edit.file[i] != NULL)
			rk_file_drop(m->edit.file[i]);
		m->edit.file[i] = NULL;
	}
	rk_arena_free(&m->edit.arena);
	m->edit.frame.len = 0;
}

/* A disk that is too full to remove a file may still let it be emptied. */
static void
remove_copy(struct st_dir_manifest *m)
{
	struct st_dir *d = m->dir;
	char path[PATH_MAX];
	struct rk_file *f;

	RK_RARE("manifest: a copy is removed in place of an edit");
	if (!st_manifest_path(d, !m->first, path) || st_dir_try_open(d, path, RK_OPEN_READ) == RK_NOT_FOUND
	    || !st_manifest_path(d, m->first, path))
		return;
	enum rk_err err = st_dir_unlink(d, path);
	if (err == RK_OK || err == RK_NOT_FOUND) {
		err = rk_dir_sync(d->env, d->path);
	} else if ((err = rk_file_open(d->env, path, RK_OPEN_WRITE, &f)) == RK_OK) {
		if ((err = rk_file_truncate(f, 0)) == RK_OK)
			err = rk_file_sync_wait(f);
		rk_file_drop(f);
	}
	if (err != RK_OK)
		rk_say_limited(&d->damage_lines, rk_now(d->env), RK_WARN, "%s can be neither written nor removed (%s), so a loss of "
		    "records may not be recorded. Check the disk and its free space.", path, rk_err_text(err));
}

static enum rk_err
finish(struct st_dir_manifest *m, enum rk_err err)
{
	if (err == RK_OK) {
		m->durable = m->edits;
		m->end = m->edit.pos + (uint32_t)m->edit.frame.len;
		m->crc = rk_get32(m->edit.frame.at);
		m->vital &= m->durable < m->retracts;
	} else {
		RK_RARE("manifest: an edit cannot be written");
		m->changed = true;
		m->first = m->edit.todo == BOTH ? m->first : m->edit.todo >> 1;
		m->retry_ms = rk_now(m->dir->env) + ST_FULL_RETRY_MS;
	}
	m->needs_snapshot = err != RK_OK;
	release(m);
	if (err != RK_OK && m->vital)
		remove_copy(m);
	if (err == RK_KAFKA_STORAGE_ERROR)
		st_dir_fail(m->dir, "the manifest could not be written");
	return err;
}

/* --- in the background */

static void synced(void *arg, enum rk_err err);

static void
run_step(struct st_dir_manifest *m, enum rk_err err)
{
	if (err != RK_OK || m->edit.todo == 0 || (err = write_step(m)) != RK_OK) {
		m->failure = finish(m, err);
		return;
	}
	m->edit.err = RK_OK;
	for (uint32_t i = 0; i < ST_COPIES; i++)
		if ((m->edit.step >> i & 1) != 0) {
			m->edit.syncs++;
			rk_file_sync(m->edit.file[i], synced, m);
		}
}

static void
synced(void *arg, enum rk_err err)
{
	struct st_dir_manifest *m = arg;

	m->edit.err = m->edit.err != RK_OK ? m->edit.err : err;
	if (--m->edit.syncs > 0)
		return;
	if (m->dir == NULL) {
		rk_mem_put(m);
	} else if (m->edit.frame.len > 0) {
		run_step(m, m->edit.err == RK_OK ? end_step(m) : m->edit.err);
	} else if (m->edit.err != RK_OK) { /* this sync may have taken the error of the blocking commit that overtook it */
		m->changed = m->needs_snapshot = true;
		if (m->edit.err == RK_KAFKA_STORAGE_ERROR)
			st_dir_fail(m->dir, "the manifest could not be written");
	}
}

/* Calls the waiters whose edit is durable, and with an error all others too. */
static bool
tell_waiters(struct st_dir_manifest *m, enum rk_err err)
{
	struct rk_list told; /* a waiter may wait again, or free another one */

	rk_list_init(&told);
	rk_list_each_safe(&m->waiters, n, next) {
		if (err == RK_OK && rk_of(n, struct st_waiter, in)->edit > m->durable)
			break;
		rk_list_del(n);
		rk_list_add(&told, n);
	}
	bool any = !rk_list_empty(&told);
	while (!rk_list_empty(&told)) {
		struct st_waiter *w = rk_of(told.next, struct st_waiter, in);
		rk_list_del(&w->in);
		w->done(w, w->edit <= m->durable ? RK_OK : err);
	}
	return any;
}

int64_t
st_manifest_flush(struct st_dir *d, bool *called)
{
	struct st_dir_manifest *m = d->manifest;
	enum rk_err err = d->failed ? RK_KAFKA_STORAGE_ERROR : m->failure;

	m->failure = RK_OK;
	if (err == RK_NO_SPACE && !rk_list_empty(&m->waiters) && st_dir_spare(d))
		err = RK_OK;
	*called |= tell_waiters(m, err);
	if (!m->changed || m->edit.syncs > 0 || d->failed)
		return INT64_MAX;
	if (rk_list_empty(&m->waiters) && st_dir_is_stalled(d))
		return d->commit.stalled_until_ms;
	if (rk_list_empty(&m->waiters) && rk_now(d->env) < m->retry_ms)
		return m->retry_ms;
	run_step(m, begin(m));
	return m->failure != RK_OK ? rk_now(d->env) : INT64_MAX;
}

void
st_manifest_probe(struct st_dir *d)
{
	struct st_dir_manifest *m = d->manifest;
	char path[PATH_MAX];

	if (rk_now(d->env) < m->probe_ms)
		return;
	m->probe_ms = rk_now(d->env) + PROBE_MS;
	for (uint32_t i = 0; i < ST_COPIES; i++)
		m->changed |= st_manifest_path(d, i, path) && st_dir_try_open(d, path, RK_OPEN_READ) == RK_NOT_FOUND;
}

void
st_manifest_close(struct st_dir *d, bool crash)
{
	struct st_dir_manifest *m = d->manifest;

	if (m == NULL)
		return;
	(void)tell_waiters(m, RK_KAFKA_STORAGE_ERROR);
	take_entries(m);
	st_replace_forget(&m->export.saving, crash);
	release(m);
	m->dir = NULL;
	d->manifest = NULL;
	if (crash || m->edit.syncs == 0)
		rk_mem_put(m);
}

/* --- blocking */

/* A step that was in progress is written again, because its sync in the background may have failed. */
static enum rk_err
run_to_end(struct st_dir_manifest *m, enum rk_err err)
{
	while (err == RK_OK && m->edit.todo != 0 && (err = write_step(m)) == RK_OK) {
		enum rk_err result[ST_COPIES] = {RK_OK, RK_OK};
		uint32_t first = m->edit.step == BOTH ? 0 : m->edit.step >> 1;
		rk_files_sync_wait(m->edit.file + first, result, m->edit.step == BOTH ? ST_COPIES : 1);
		if ((err = result[0] != RK_OK ? result[0] : result[1]) == RK_OK)
			err = end_step(m);
	}
	return finish(m, err);
}

static enum rk_err
commit(struct st_dir_manifest *m)
{
	if (m->edit.frame.len > 0) {
		RK_RARE("manifest: a blocking commit overtakes an edit");
		(void)run_to_end(m, RK_OK);
	}
	return m->changed ? run_to_end(m, begin(m)) : RK_OK;
}

enum rk_err
st_manifest_commit(struct st_dir *d)
{
	enum rk_err err = d->failed ? RK_KAFKA_STORAGE_ERROR : st_with_reserve(d, commit(d->manifest));

	return d->failed ? RK_KAFKA_STORAGE_ERROR : err;
}

enum rk_err
st_manifest_settle(struct st_dir *d)
{
	enum rk_err err = st_resume_remove_stale(d);

	return err != RK_OK || d->manifest->retracts <= d->manifest->durable ? err : st_manifest_commit(d);
}

enum rk_err
st_manifest_commit_vital(struct st_dir *d)
{
	st_manifest_retract(d, NULL);
	d->manifest->vital = true;
	return st_with_reserve(d, commit(d->manifest));
}

enum rk_err
st_manifest_rewrite_copy(struct st_dir *d, uint32_t copy, struct rk_str bytes)
{
	char path[PATH_MAX];
	struct rk_file *f;
	enum rk_err err = st_manifest_path(d, copy, path) ? rk_file_open(d->env, path, RK_OPEN_WRITE, &f)
							    : RK_KAFKA_STORAGE_ERROR;

	if (err != RK_OK)
		return err;
	(void)rk_file_take_error(f);
	if ((err = rk_file_write(f, 0, bytes.at, (uint32_t)bytes.len)) == RK_OK)
		/* Sync kept: a kill during a snapshot and then a power failure could tear both copies. In the crash tests, that
		 * second crash tears nothing. */
		err = rk_file_sync_wait(f);
	rk_file_drop(f);
	return err;
}
