/* points.c - the checkpoints that are written now and then, without waiting for the disk.
 *
 * The text is written beside the checkpoint, synced, and renamed. The folder is not synced: to lose one of these costs
 * time at the next start, never records. One that is written in the ordinary way meanwhile (st_points_end) is newer:
 * then this one is not renamed. */
#include "storage/log/log_in.h"
#include "base/mem.h"

struct st_later {
	struct st_dir *dir; /* NULL: closed meanwhile */
	struct rk_file *file;
	enum st_point kind;
	bool overtaken;
};

enum rk_err
st_points_beside(struct st_dir *d, enum st_point kind, struct st_points *p, struct rk_file **file)
{
	char path[PATH_MAX];
	struct rk_str text = st_points_text(p);
	size_t n = st_dir_point_path(d, kind, path) ? strlen(path) : sizeof path;
	enum rk_err err = RK_KAFKA_STORAGE_ERROR;

	rk_assert(!d->failed);
	*file = NULL;
	if (text.len > 0 && n + sizeof ".new" <= sizeof path) {
		memcpy(path + n, ".new", sizeof ".new");
		err = rk_file_open(d->env, path, RK_OPEN_CREATE, file);
	}
	if (err == RK_OK)
		err = rk_file_truncate(*file, 0);
	if (err == RK_OK)
		err = rk_file_write(*file, 0, text.at, (uint32_t)text.len);
	st_points_drop(p);
	return err;
}

static void
finish(void *arg, enum rk_err err)
{
	struct st_later *x = arg;
	struct st_dir *d = x->dir;
	char to[PATH_MAX];

	rk_assert(d == NULL || d->later[x->kind] == x);
	rk_assert(err != RK_OK || x->file != NULL);
	if (d != NULL) {
		d->later[x->kind] = NULL;
		if (err == RK_OK && !x->overtaken && !d->failed && st_dir_point_path(d, x->kind, to))
			err = rk_file_rename(x->file, to);
		if (err == RK_KAFKA_STORAGE_ERROR)
			st_dir_fail(d, "a checkpoint file could not be written");
		if (x->kind == ST_RECOVERY_POINT)
			st_resume_write_continue(d, err);
	}
	if (x->file != NULL)
		rk_file_drop(x->file);
	rk_mem_put(x);
}

bool
st_points_busy(const struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	return d->later[ST_HIGH_WATERMARK] != NULL;
}

enum rk_err
st_points_later(struct st_dir *d, enum st_point kind, struct st_points *p)
{
	struct st_later *x = rk_new(struct st_later);

	rk_assert(kind < rk_countof(d->later) && d->later[kind] == NULL);
	*x = (struct st_later){.dir = d, .kind = kind};
	d->later[kind] = x;
	enum rk_err err = st_points_beside(d, kind, p, &x->file);
	if (err == RK_OK)
		rk_file_sync(x->file, finish, x);
	else
		finish(x, err);
	rk_assert((err == RK_OK) == (d->later[kind] != NULL));
	return err;
}

void
st_points_overtake(struct st_dir *d, enum st_point kind)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	if (kind < rk_countof(d->later) && d->later[kind] != NULL)
		d->later[kind]->overtaken = true;
}

void
st_points_forget(struct st_dir *d, bool crash)
{
	for (uint32_t i = 0; i < rk_countof(d->later); i++) {
		if (d->later[i] == NULL)
			continue;
		rk_assert(d->later[i]->dir == d);
		d->later[i]->dir = NULL;
		if (crash)
			finish(d->later[i], RK_OK);
		d->later[i] = NULL;
	}
}
