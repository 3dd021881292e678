/* starts.c - log starts that somebody waits for, on stable storage: one checkpoint for all that ask at once.
 *
 * What DeleteRecords answers must outlive the node, and Kafka keeps a log's start in one small text for the whole
 * directory. A round writes that text beside the checkpoint, syncs it, renames it and syncs the folder, without
 * waiting anywhere; whoever asks meanwhile is served by the next one. Of every other log it says what the disk says
 * already, so that an entry goes on to know what stands there. A checkpoint written in the ordinary way (st_dir_save)
 * while a round is under way is newer, and on the disk when it returns: then the round has nothing left to rename. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "storage/dir/seglist_in.h"

int64_t
st_log_start_kept(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC && l->start >= 0);
	return rk_min(l->start, rk_max(l->entry->start, 0));
}

bool
st_log_start_waits(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return !rk_list_empty(&l->keeps);
}

void
st_log_keep_start(struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC && l->dir->magic == ST_DIR_MAGIC);
	if (st_log_start_kept(l) == l->start || st_log_broken(l) || !rk_list_empty(&l->keeps))
		return; /* what the round under way does not carry, the next one does */
	rk_list_add(&l->dir->keeps, &l->keeps);
}

/* Those that were served hear of it; each may close its log, or ask again. */
static void
tell(struct st_dir *d, struct rk_list *logs, bool kept, bool again)
{
	while (!rk_list_empty(logs)) {
		struct st_log *l = rk_of(logs->next, struct st_log, keeps);
		rk_assert(l->magic == ST_LOG_MAGIC && l->dir == d);
		rk_list_del(&l->keeps);
		if (kept)
			l->entry->start = l->keeps_start;
		if (again)
			st_log_keep_start(l);
		if (l->on_stable != NULL)
			l->on_stable(l->on_stable_arg, l);
	}
}

static void
replaced(struct st_replace *r, enum rk_err err)
{
	struct st_dir *d = r->dir;
	struct rk_list served; /* a watcher may begin the next round */

	rk_list_init(&served);
	rk_list_each_safe(&d->keeping, m, n) {
		rk_list_del(m);
		rk_list_add(&served, m);
	}
	d->starts = NULL;
	d->starts_unsure |= err != RK_OK && r->renamed;
	if (err != RK_OK && err != RK_NO_SPACE && err != RK_NO_DESCRIPTOR)
		st_dir_fail(d, "a checkpoint file could not be written");
	d->seglist->changed = true; /* it has a copy of the log starts */
	st_seglist_soon(d);
	tell(d, &served, err == RK_OK && !r->cancelled, err == RK_OK);
	st_dir_keep_starts(d);
}

/* Writes the text beside the checkpoint. */
static enum rk_err
write_text(struct st_dir *d)
{
	struct st_points *p = st_points_begin(d, ST_LOG_START);

	rk_assert(!d->failed);
	for (struct rk_node *n = rk_map_walk(&d->parts, NULL); n != NULL; n = rk_map_walk(&d->parts, n)) {
		const struct st_entry *e = rk_of(n, struct st_entry, node);
		int64_t start = e->log != NULL && !rk_list_empty(&e->log->keeps) ? e->log->start : e->start;
		if (start >= 0)
			st_points_add(p, (struct rk_str){e->topic, e->topic_len}, e->partition, start);
	}
	return st_points_draft(p, d->starts);
}

void
st_dir_keep_starts(struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	if (rk_list_empty(&d->keeps) || d->starts != NULL)
		return;
	d->starts = rk_new(struct st_replace);
	*d->starts = (struct st_replace){.dir = d, .done = replaced, .sync_folder = true, .use_reserve = true};
	enum rk_err err = d->failed ? RK_KAFKA_STORAGE_ERROR : st_with_reserve(d, write_text(d));
	while (!rk_list_empty(&d->keeps)) {
		struct st_log *l = rk_of(d->keeps.next, struct st_log, keeps);
		l->keeps_start = l->start;
		rk_list_del(&l->keeps);
		rk_list_add(&d->keeping, &l->keeps);
	}
	d->saved[1] = 0; /* whatever happens, the disk may say something else now */
	st_replace_run(d->starts, err);
}
