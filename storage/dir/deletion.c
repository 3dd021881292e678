/* deletion.c - see deletion.h. */
#include "storage/dir/deletion.h"
#include "base/logging/rare.h"
#include "base/mem.h"
#include "storage/log/log_in.h"

struct st_deletion {
	struct rk_list link; /* in the directory's deletions */
	struct st_entry *entry;
	struct rk_uuid topic_id;
	int64_t delay_ms, bytes;
	bool opened; /* its log was open, so the folder is known to be writable and of this topic */
};

uint32_t st_deletions_at_once = ST_DELETIONS_AT_ONCE;

enum rk_err
st_folder_rename_deleted(struct st_dir *d, const struct st_entry *e, int64_t delay_ms, int64_t bytes)
{
	char from[PATH_MAX], to[PATH_MAX], index[16];

	snprintf(index, sizeof index, "-%" PRId32, e->partition);
	if (!st_folder_retired_path(d, (struct rk_str){ e->topic, e->topic_len }, index, "delete", to)
	    || !st_entry_file(d, e, "", from))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_path_rename(d->env, from, to);
	if (err == RK_OK)
		st_dir_remove_records_later(d, to, true, delay_ms, e->topic, bytes);
	return err;
}

bool
st_deletion_must_queue(struct st_dir *d)
{
	return !d->failed && d->deleted_since_tick++ >= st_deletions_at_once;
}

void
st_deletion_queue(struct st_dir *d, struct rk_str topic, int32_t partition, struct rk_uuid topic_id,
    struct st_log *l, int64_t delay_ms)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);
	struct st_deletion *x = rk_new(struct st_deletion);

	rk_assert(e != NULL && e->found && e->log == l);
	rk_assert(e->deletion == NULL && e->leftover == ST_NO_LEFTOVER);
	*x = (struct st_deletion){ .entry = e, .topic_id = topic_id, .delay_ms = delay_ms,
		.bytes = l == NULL ? -1 : st_log_bytes_known(l), .opened = l != NULL };
	if (l != NULL)
		st_log_free_deleted(l);
	st_dir_drop_account(d, e);
	e->found = false;
	e->left = true; /* no clean shutdown marker may vouch for it */
	e->deletion = x;
	rk_list_add(&d->deletions, &x->link);
}

/* The checks that opening the log would have made. Another topic's records are never deleted. */
static bool
may_delete(struct st_dir *d, const struct st_deletion *x)
{
	struct rk_str topic = { x->entry->topic, x->entry->topic_len };
	struct rk_uuid id;

	return x->opened || (st_dir_check_writable(d, topic, x->entry->partition) == RK_OK
	    && st_dir_topic_id(d, topic, x->entry->partition, &id) == RK_OK
	    && (rk_uuid_zero(id) || rk_uuid_eq(id, x->topic_id)));
}

static void
drop(struct st_deletion *x)
{
	rk_assert(x->entry->deletion == x && x->entry->log == NULL && !x->entry->found);
	x->entry->deletion = NULL;
	rk_list_del(&x->link);
	rk_mem_put(x);
}

void
st_deletion_finish(struct st_dir *d, struct st_entry *e)
{
	struct st_deletion x = *e->deletion;

	drop(e->deletion);
	if (d->failed)
		return;
	RK_RARE("deletion: a queued folder is renamed");
	bool ours = may_delete(d, &x);
	enum rk_err err = ours ? st_folder_rename_deleted(d, e, x.delay_ms, x.bytes)
	    : st_leftover_add(d, e, ST_LEFTOVER_STRAY);
	if (ours && (err == RK_OK || err == RK_NOT_FOUND))
		st_dir_forget(d, e);
	else if (err == RK_NO_SPACE)
		err = st_leftover_add(d, e, ST_LEFTOVER_DELETE);
	if (err != RK_OK && err != RK_NOT_FOUND)
		st_dir_fail(d, "the folder of a deleted topic could not be renamed");
}

bool
st_deletions_run(struct st_dir *d, uint32_t count_max)
{
	d->deleted_since_tick = 0;
	for (uint32_t i = 0; i < count_max && !rk_list_empty(&d->deletions); i++)
		st_deletion_finish(d, rk_of(d->deletions.next, struct st_deletion, link)->entry);
	return !rk_list_empty(&d->deletions);
}

void
st_deletions_forget(struct st_dir *d)
{
	while (!rk_list_empty(&d->deletions))
		drop(rk_of(d->deletions.next, struct st_deletion, link));
}

enum rk_err
st_deletion_set_aside(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	return e == NULL || !e->found ? RK_NOT_FOUND : st_leftover_add(d, e, ST_LEFTOVER_STRAY);
}
