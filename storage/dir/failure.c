/* failure.c - takes a log, and with it its directory, offline after a disk error. */
#include "storage/log/log_in.h"
#include "storage/commit/progress.h"
#include "storage/dir/pledge.h"

bool
st_dir_failed(const struct st_dir *d)
{
	return st_dir_checked(d)->failed;
}

bool
st_dir_is_stalled(const struct st_dir *d)
{
	return d->commit.stalled_at == d->commit.completed && rk_now(d->env) < d->commit.stalled_until_ms;
}

void
st_dir_fail(struct st_dir *d, const char *why)
{
	rk_assert(why != NULL);
	if (st_dir_checked(d)->failed)
		return;
	d->failed = true;
	rk_say(RK_ERROR,
	    "Log directory %s is offline: %s. Its partitions accept no more writes. Repair or replace the disk, then restart "
	    "the node.", d->path, why);
}

bool
st_log_broken(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->broken || l->dir->failed;
}

void
st_log_break(struct st_log *l, const char *why, enum rk_err err)
{
	char path[PATH_MAX];

	rk_assert(l->magic == ST_LOG_MAGIC && why != NULL && err != RK_OK);
	if (!l->broken)
		rk_say(RK_ERROR,
		    "%s: %s (%s). The log accepts no more records until the node is restarted.",
		    st_log_path(l, path), why, rk_err_text(err));
	l->broken = true;
	if (l->hot != NULL)
		st_log_forget_recent(l);
	if (err != RK_NO_SPACE) /* what was not written was not promised; but what the kernel holds is not to be trusted */
		st_pledge_break(l->dir, "a disk operation failed");
	st_dir_fail(l->dir, why);
}
