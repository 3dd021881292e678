/* replace.c - see replace.h. */
#include "storage/log/log_in.h"
#include "base/mem.h"

static void
close_file(struct st_replace *r)
{
	if (r->file != NULL)
		rk_file_drop(r->file);
	r->file = NULL;
}

static void
finish(struct st_replace *r, enum rk_err err)
{
	close_file(r);
	if (r->dir != NULL && err == RK_KAFKA_STORAGE_ERROR)
		st_dir_fail(r->dir, "a checkpoint file could not be written");
	if (r->dir != NULL)
		r->done(r, err);
	rk_mem_put(r);
}

enum rk_err
st_replace_open(struct st_replace *r)
{
	char path[PATH_MAX];

	rk_assert(!r->running && !r->dir->failed);
	close_file(r);
	if (snprintf(path, sizeof path, "%s" ST_FILE_DRAFT, r->path) >= PATH_MAX)
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(r->dir->env, path, RK_OPEN_CREATE, &r->file);
	return err == RK_OK ? rk_file_truncate(r->file, 0) : err;
}

/* Leaves the directory in r->file if it is still to be synced. */
static enum rk_err
install(struct st_replace *r)
{
	struct st_dir *d = r->dir;
	enum rk_err err = rk_file_rename(r->file, r->path);

	r->renamed = err == RK_OK;
	close_file(r);
	if (err != RK_OK || !r->sync_folder || rk_file_open(d->env, d->path, RK_OPEN_READ, &r->file) == RK_OK)
		return err;
	r->file = NULL;
	/* Sync kept: it stands in for the one in step while no descriptor is free. */
	return rk_dir_sync(d->env, d->path);
}

static void
step(void *arg, enum rk_err err)
{
	struct st_replace *r = arg;

	if (err == RK_OK && (r->dir == NULL || r->dir->failed))
		err = RK_KAFKA_STORAGE_ERROR;
	if (err != RK_OK || r->renamed || r->cancelled) {
		close_file(r);
	} else if (r->running) {
		err = install(r);
	}
	r->running = true;
	if (err == RK_OK && r->file != NULL)
		rk_file_sync(r->file, step, r);
	else
		finish(r, err);
}

void
st_replace_run(struct st_replace *r, enum rk_err err)
{
	rk_assert(!r->running);
	step(r, err);
}

void
st_replace_forget(struct st_replace **r, bool crash)
{
	if (*r == NULL)
		return;
	(*r)->dir = NULL;
	if (crash || !(*r)->running)
		finish(*r, RK_OK);
	*r = NULL;
}
