/* log.c - the lifecycle of a log: creation, its topic ID, closing and deletion. */
#include "storage/log/log_in.h"
#include "base/mem.h"

enum { ID_TEXT = 128 };

/* --- the topic's id: partition.metadata, "version: 0\ntopic_id: <base64>" */
static enum rk_err
write_id(struct st_log *l, struct rk_uuid id, bool sync)
{
	char path[PATH_MAX], text[ID_TEXT], b64[RK_UUID_TEXT];
	struct rk_file *f;

	if (!st_log_file(l, ST_FILE_TOPIC_ID, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(st_log_env(l), path, RK_OPEN_CREATE, &f);
	if (err != RK_OK)
		return err;
	int n = snprintf(text, sizeof text, "version: 0\ntopic_id: %s", rk_uuid_text(id, b64));
	rk_assert(n > 0 && (size_t)n < sizeof text);
	err = rk_file_truncate(f, 0);
	if (err == RK_OK)
		err = rk_file_write(f, 0, text, (uint32_t)n);
	if (err == RK_OK && sync)
		err = rk_file_sync_wait(f);
	rk_file_drop(f);
	l->topic_id = id;
	l->has_id = true;
	rk_assert(l->magic == ST_LOG_MAGIC);
	return err;
}

enum rk_err
st_log_topic_id(struct st_log *l, struct rk_uuid *id)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	*id = l->topic_id;
	if (l->has_id)
		return RK_OK;
	enum rk_err err =
	    st_dir_topic_id(l->dir, (struct rk_str){l->entry->topic, l->entry->topic_len}, l->entry->partition, &l->topic_id);
	l->has_id = err == RK_OK;
	*id = l->topic_id;
	return err;
}

enum rk_err
st_log_set_topic_id(struct st_log *l, struct rk_uuid id)
{
	char path[PATH_MAX];

	rk_assert(l->magic == ST_LOG_MAGIC);
	/* A kill may leave the ID in the page cache only, and a start does not sync a log that the journal can serve. */
	enum rk_err err = l->copies != NULL ? st_log_sync_wait(l) : RK_OK;
	if (err == RK_OK && (err = st_manifest_settle(l->dir)) == RK_OK)
		err = write_id(l, id, true);
	return err == RK_OK && st_log_file(l, "", path) ? rk_dir_sync(st_log_env(l), path) : err;
}

/* --- opening */
struct st_log *
st_log_new(struct st_dir *d, struct st_entry *e, const struct st_rules *rules, bool hot)
{
	struct st_log *l = rk_new(struct st_log);

	rk_assert(e->log == NULL && rules != NULL);
	l->magic = ST_LOG_MAGIC;
	l->dir = d;
	l->entry = e;
	l->rules = rules;
	rk_list_init(&l->keeps.in);
	rk_list_init(&l->brings);
	l->begun = -1;
	l->last_epoch = ST_EPOCH_UNREAD;
	if (hot)
		st_log_make_hot(l);
	e->log = l;
	return l;
}

void
st_log_free(struct st_log *l)
{
	if (l == NULL)
		return;
	rk_assert(l->magic == ST_LOG_MAGIC && l->entry->log == l);
	st_round_abandon(l);
	rk_list_del(&l->keeps.in);
	st_journal_leave(l, false);
	st_log_bring_over(l);
	st_compact_void(l);
	st_damage_forget(l, 0, INT64_MAX);
	if (st_log_broken(l))
		st_tail_abandon(l);
	st_log_free_hot(l);
	st_log_close_charges(l);
	l->entry->left = l->entry->recovery != l->end;
	l->entry->log = NULL;
	l->magic = 0;
	rk_mem_put(l);
}

/* Removes a folder that did not get its first segment, which a start on the full disk could not make either. */
static void
unmake(struct st_log *l)
{
	char path[PATH_MAX];

	if (l->has_id && st_log_file(l, ST_FILE_TOPIC_ID, path))
		(void)!rk_path_remove(st_log_env(l), path);
	if (l->hot->count > 0 && st_segment_path(l, 0, ST_FILE_SEGMENT, path))
		(void)!rk_path_remove(st_log_env(l), path);
	(void)!rk_path_remove(st_log_env(l), st_log_path(l, path));
}

enum rk_err
st_log_create(struct st_dir *d, struct rk_str topic, int32_t partition, struct rk_uuid topic_id,
    const struct st_rules *rules, struct st_log **out)
{
	rk_assert(topic.len > 0 && partition >= 0);
	return st_log_make(d, topic, partition, topic_id, rules, NULL, out);
}

enum rk_err
st_log_make(struct st_dir *d, struct rk_str topic, int32_t partition, struct rk_uuid topic_id,
    const struct st_rules *rules, char *tail, struct st_log **out)
{
	char path[PATH_MAX];

	*out = NULL;
	struct st_entry *e = st_dir_entry(d, topic, partition, false);
	if (e != NULL && e->deletion != NULL) {
		st_deletion_finish(d, e);
		e = st_dir_entry(d, topic, partition, false);
	}
	if (d->failed) {
		rk_mem_put(tail);
		return RK_KAFKA_STORAGE_ERROR;
	}
	if (e != NULL && (e->found || e->log != NULL)) {
		rk_mem_put(tail);
		return RK_EXISTS;
	}
	/* An earlier log of that name, deleted by this process or another one, may have left its account.
	 * After a crash that would vouch for this one's records, and hide those below the old start. */
	enum rk_err err = RK_OK;
	if (e != NULL && e->leftover != ST_NO_LEFTOVER)
		err = st_leftover_clear(d, e);
	else if (e != NULL)
		st_dir_forget(d, e);
	if (err == RK_OK && !st_dir_refill(d)) /* the reserve is not for new folders */
		err = RK_NO_SPACE;
	if (err != RK_OK) {
		rk_mem_put(tail);
		return err;
	}
	err = st_manifest_settle(d);
	e = st_dir_entry(d, topic, partition, true);
	e->tail = tail;
	struct st_log *l = st_log_new(d, e, rules, true);
	if (err == RK_OK)
		err = rk_dir_make(d->env, st_log_path(l, path));
	if (err == RK_OK)
		err = st_log_grow(l, 0);
	if (err == RK_OK) /* last, because a start takes a folder with an ID and without a segment for damaged */
		err = write_id(l, topic_id, false);
	if (err != RK_OK) {
		rk_say(RK_ERROR, "Failed to create the log %s: %s", st_log_path(l, path), rk_err_text(err));
		if (err == RK_NO_SPACE)
			unmake(l);
		st_log_free(l);
		st_dir_forget(d, e);
		return err;
	}
	st_log_new_producers(l);
	st_durable_folder_added(l);
	st_gaps_allow(l, 0);
	l->last_epoch = -1;
	e->found = true;
	rk_assert(l->start == 0 && l->end == 0 && l->hot->count == 1);
	*out = l;
	return RK_OK;
}

enum rk_err
st_log_close(struct st_log *l)
{
	enum rk_err err = RK_OK;

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->hot != NULL && !st_log_broken(l)) {
		if (!l->hot->settled && !l->hot->settling)
			err = st_log_settle(l);
		if (err == RK_OK && (!l->hot->settled || l->hot->epochs_dirty))
			err = st_log_sync_wait(l);
		if (err == RK_OK && l->hot->epochs_dirty) /* Kafka would believe the outdated file */
			err = RK_NO_SPACE;
	}
	if (!st_log_broken(l) && err == RK_OK) {
		if (l->hot != NULL)
			st_resume_settled(l);
		err = st_log_note_points(l); /* a clean start takes the recovery point for the end */
	}
	st_log_free(l);
	return err;
}

void
st_log_free_deleted(struct st_log *l)
{
	st_journal_leave(l, true);
	st_tail_abandon(l);
	st_log_free(l);
}

void
st_log_abandon(struct st_log *l)
{
	if (l != NULL)
		st_log_free_deleted(l);
}

enum rk_err
st_log_delete(struct st_log *l)
{
	struct st_dir *d = l->dir;
	struct st_entry *e = l->entry;
	enum rk_err err = st_folder_rename_deleted(d, e, l->rules->file_delete_delay_ms, st_log_bytes_known(l));

	if (err != RK_OK && err != RK_NO_SPACE) {
		st_log_break(l, "the folder could not be renamed", err);
		return err;
	}
	rk_assert(e->log == l && l->dir == d);
	st_log_free_deleted(l);
	if (err == RK_OK) {
		st_dir_forget(d, e);
	} else if (st_leftover_add(d, e, ST_LEFTOVER_DELETE) != RK_OK) {
		st_dir_fail(d, "a folder could not be removed");
	}
	return RK_OK;
}
