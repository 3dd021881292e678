/* points.c - when a log's recovery point, high watermark and log start offset enter the manifest. */
#include "storage/log/log_in.h"

void
st_dir_set_high(struct st_dir *d, struct rk_str topic, int32_t partition, int64_t offset)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	rk_assert(offset >= 0);
	if (e == NULL)
		return;
	/* A follower outside the ISR learns of high watermarks above its own durable offset. */
	if (e->log != NULL)
		offset = rk_min(offset, rk_max(e->log->stable, e->log->cached_end));
	st_account_set(d, e, ST_HIGH_WATERMARK, offset);
}

/* --- raising */

/* A recovery point must not rise over a resume point that was dropped. */
enum rk_err
st_log_note_points(struct st_log *l)
{
	enum rk_err err = st_resume_remove_stale(l->dir);

	if (err == RK_OK)
		st_account_set(l->dir, l->entry, ST_RECOVERY_POINT, st_log_recovery_point(l));
	st_account_set(l->dir, l->entry, ST_LOG_START, l->start);
	st_account_record(l);
	return err;
}

enum rk_err
st_log_save(struct st_log *l)
{
	enum rk_err err = st_log_note_points(l);

	return err == RK_OK ? st_manifest_commit(l->dir) : err;
}

static enum rk_err
note_all(struct st_dir *d)
{
	enum rk_err err = st_dir_checked(d)->failed ? RK_KAFKA_STORAGE_ERROR : st_resume_remove_stale(d);

	for (struct st_entry *e = NULL; err == RK_OK && (e = st_entry_after(d, e)) != NULL;)
		if (e->log != NULL)
			err = st_log_note_points(e->log);
	return err;
}

enum rk_err
st_dir_save(struct st_dir *d)
{
	enum rk_err err = note_all(d);

	return err == RK_OK ? st_manifest_commit(d) : err;
}

static void
saved(struct st_waiter *w, enum rk_err err)
{
	st_resume_write_continue(rk_of(w, struct st_dir, saving), err);
}

enum rk_err
st_dir_save_later(struct st_dir *d)
{
	for (struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;)
		if (e->log != NULL)
			st_log_keep_start(e->log);
	if (!rk_list_empty(&d->saving.in)) {
		d->resume.due = true;
		return RK_OK;
	}
	enum rk_err err = note_all(d);
	if (err != RK_OK || d->tight) /* the reserve is for deletions */
		return err;
	st_resume_write_begin(d);
	d->saving.done = saved;
	st_manifest_await(d, &d->saving);
	return RK_OK;
}

/* --- lowering */

void
st_log_lower_points(struct st_log *l)
{
	struct st_entry *e = l->entry;
	struct st_dir *d = l->dir;

	st_dir_lower(d, e, l->end);
	st_account_set(d, e, ST_LOG_START, rk_min(e->start, l->start));
	if (e->cleaned > l->end)
		st_account_set(d, e, ST_CLEANER, -1);
	l->retracts = d->manifest->retracts;
}

/* --- log starts that somebody waits for */

int64_t
st_log_start_kept(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC && l->start >= 0);
	return rk_min(l->start, rk_max(st_account_durable_start(l->dir, l->entry), 0));
}

bool
st_log_start_waits(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return !rk_list_empty(&l->keeps.in);
}

static void
start_kept(struct st_waiter *w, enum rk_err err)
{
	struct st_log *l = rk_of(w, struct st_log, keeps);

	if (err == RK_OK)
		st_log_keep_start(l);
	if (l->on_stable != NULL)
		l->on_stable(l->on_stable_arg, l);
}

void
st_log_keep_start(struct st_log *l)
{
	if (st_log_start_kept(l) == l->start || st_log_broken(l) || st_log_start_waits(l))
		return; /* what the edit in progress does not carry, the next one does */
	l->keeps_start = l->start;
	l->keeps.done = start_kept;
	st_account_set(l->dir, l->entry, ST_LOG_START, l->start);
	st_manifest_await(l->dir, &l->keeps);
}
