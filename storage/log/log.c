/* log.c - a log's life: made, opened, warm, cold, closed, deleted; and its row of segments. */
#include "storage/log/log_in.h"
#include "storage/dir/pledge.h"
#include "base/mem.h"
#include "base/wary.h"

enum { ID_TEXT = 128 };

bool
st_log_file(const struct st_log *l, const char *name, char to[PATH_MAX])
{
	int n = snprintf(to, PATH_MAX, "%s/%s-%" PRId32 "%s%s%s", l->dir->path, l->entry->topic,
	    l->entry->partition, l->entry->tail == NULL ? "" : l->entry->tail, name[0] == '\0' ? "" : "/", name);

	rk_assert(l->magic == ST_LOG_MAGIC);
	return n > 0 && n < PATH_MAX;
}

const char *
st_log_path(const struct st_log *l, char to[PATH_MAX])
{
	if (!st_log_file(l, "", to))
		to[0] = '\0';
	return to;
}

/* --- what it holds */
int64_t
st_log_start(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->start;
}

int64_t
st_log_end(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->end;
}

int64_t
st_log_stable(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC && l->stable <= l->end);
	return l->stable;
}

int64_t
st_log_recovery_point(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->hot == NULL ? l->synced : rk_min(l->synced, l->hot->epochs_safe);
}

int64_t
st_log_bytes(struct st_log *l)
{
	int64_t sum = 0;

	if (st_log_warm(l) != RK_OK)
		return 0;
	for (uint32_t i = 0; i < l->hot->count; i++)
		sum += l->hot->seg[i].bytes;
	rk_assert(sum >= 0);
	return sum;
}

int64_t
st_log_bytes_known(struct st_log *l)
{
	return l->hot != NULL ? st_log_bytes(l) : l->cooled ? l->bytes : -1;
}

bool
st_log_broken(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->broken || l->dir->failed;
}

struct st_dir *
st_log_dir(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->dir;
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

void
st_log_forget_recent(struct st_log *l)
{
	rk_assert(l->hot != NULL);
	l->hot->recent_count = l->hot->brought_count = 0;
}

/* A log that broke may stand in the middle of a change. */
void
st_log_check(const struct st_log *l)
{
	const struct st_hot *h = l->hot;

	rk_assert(l->magic == ST_LOG_MAGIC && l->entry->log == l);
	rk_assert(l->start >= 0 && l->start <= l->end && l->synced <= l->stable && l->stable <= l->end);
	if (h == NULL || st_log_broken(l))
		return;
	rk_assert(h->count > 0 && h->count <= h->cap);
	rk_assert(h->epochs.count == 0 || h->epochs.at[h->epochs.count - 1].start <= l->end);
	for (uint32_t i = rk_wary ? h->count : 0; i-- > 1;) {
		rk_assert(h->seg[i - 1].base < h->seg[i].base);
		rk_assert(h->seg[i].base <= l->end);
	}
}

/* --- the topic's id: partition.metadata, "version: 0\ntopic_id: <base64>" */
static enum rk_err
write_id(struct st_log *l, struct rk_uuid id, bool sync)
{
	char path[PATH_MAX], text[ID_TEXT], b64[RK_UUID_TEXT];
	struct rk_file *f;

	if (!st_log_file(l, "partition.metadata", path))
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
	enum rk_err err = write_id(l, id, true);
	return err == RK_OK && st_log_file(l, "", path) ? rk_dir_sync(st_log_env(l), path) : err;
}

/* --- hot and cold */
static void
make_hot(struct st_log *l)
{
	struct st_hot *h = l->hot = rk_new(struct st_hot);

	st_commit_enter(l);
	rk_list_init(&h->checkpoint.in);
	h->epochs_safe = INT64_MAX;
	h->unsynced_ms = h->contiguous = -1;
	for (uint32_t i = 0; i < ST_STRAYS; i++)
		h->stray[i] = -1;
}

static void
free_hot(struct st_log *l)
{
	struct st_hot *h = l->hot;

	if (h == NULL)
		return;
	rk_assert(h->count <= h->cap);
	for (uint32_t i = 0; i < h->count; i++)
		st_segment_close(&h->seg[i]);
	rk_mem_put(h->seg);
	st_commit_leave(l);
	st_checkpoint_leave(l);
	st_verify_forget(l);
	st_epochs_free(&h->epochs);
	st_producers_free(h->producers);
	st_resume_free(l->dir, &h->resume.next);
	rk_mem_put(h);
	l->hot = NULL;
}

enum rk_err
st_log_warm(struct st_log *l)
{
	char path[PATH_MAX];
	int64_t end = l->end, start = l->start;

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->hot != NULL)
		return RK_OK;
	if (l->broken)
		return RK_KAFKA_STORAGE_ERROR;
	make_hot(l);
	l->hot->settled = true;
	enum rk_err err = st_log_scan(l, l->stable);
	if (err == RK_OK && l->end == end) {
		l->start = rk_max(start, l->start);
		return RK_OK;
	}
	if (err == RK_OK)
		rk_say(RK_ERROR,
		    "%s: the log ended at offset %" PRId64 " when it was closed, but its files now end at %" PRId64 ", so they were "
		    "modified. Restart the node: it then validates every record and continues with the records that exist.",
		    st_log_path(l, path), end, l->end);
	free_hot(l);
	l->end = end;
	l->start = start;
	st_durable_open(l, end, end);
	l->broken = err != RK_NO_DESCRIPTOR && err != RK_NO_SPACE; /* those pass: the next who asks tries again */
	return RK_KAFKA_STORAGE_ERROR;
}

bool
st_log_cool(struct st_log *l)
{
	struct st_hot *h = l->hot;

	if (h == NULL)
		return true;
	if (l->broken || l->sync != NULL || h->commit.wanted || l->compact != NULL || l->dir->failed)
		return false;
	if (!h->settled && !h->settling && st_log_settle(l) != RK_OK)
		return false;
	if (!h->settled)
		st_log_sync_files(l);
	if (!h->settled || l->synced != l->end || h->epochs_safe != INT64_MAX)
		return false;
	rk_assert(l->sync == NULL && l->compact == NULL && l->copies == NULL);
	st_resume_settled(l);
	l->bytes = st_log_bytes(l);
	l->cooled = true;
	if (h->producers != NULL)
		l->counted->last_ms = st_producers_last_ms(h->producers);
	l->first_base = h->seg[0].base;
	free_hot(l);
	return true;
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
	rk_list_init(&l->keeps);
	rk_list_init(&l->brings);
	l->begun = -1;
	l->last_epoch = ST_EPOCH_UNREAD;
	if (hot)
		make_hot(l);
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
	rk_list_del(&l->keeps);
	st_journal_leave(l, false);
	st_log_bring_over(l);
	st_compact_void(l);
	st_damage_forget(l, 0, INT64_MAX);
	if (st_log_broken(l))
		st_tail_abandon(l);
	free_hot(l);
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

	if (l->has_id && st_log_file(l, "partition.metadata", path))
		(void)!rk_path_remove(st_log_env(l), path);
	if (l->hot->count > 0 && st_segment_path(l, 0, ".log", path))
		(void)!rk_path_remove(st_log_env(l), path);
	if (l->hot->preallocated && st_segment_path(l, 0, ST_PREALLOCATED_SUFFIX, path))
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
	/* An earlier log of that name, deleted by this process or another one, may have left lines in the checkpoints.
	 * After a crash they would vouch for this one's records, and hide those below the old start. */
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
	err = d->stale || d->cleaned_stale ? st_dir_save(d) : RK_OK;
	if (err == RK_OK)
		err = st_outdated_save_highs(d);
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
	l->hot->folder_dirty = l->hot->root_dirty = true;
	l->last_epoch = -1;
	e->found = true;
	st_outdated_lower(l);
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
		if (err == RK_OK && (!l->hot->settled || l->hot->epochs_safe != INT64_MAX))
			err = st_log_sync_wait(l);
	}
	if (err == RK_OK && !st_log_broken(l) && st_log_recovery_point(l) < l->end)
		err = RK_NO_SPACE; /* its epochs could not be written: not a clean end */
	if (!st_log_broken(l) && err == RK_OK) {
		if (l->hot != NULL)
			st_resume_settled(l);
		/* So that the entry goes on to say it after the log is gone. */
		l->dir->stale |=
		    l->entry->start != l->start || l->entry->recovery != st_log_recovery_point(l);
		l->entry->start = l->start;
		l->entry->recovery = st_log_recovery_point(l);
		rk_assert(l->entry->recovery == l->end); /* a clean start takes it for the end */
	}
	st_log_free(l);
	return err;
}

void
st_log_free_deleted(struct st_log *l)
{
	l->dir->stale |= l->start > 0; /* its start may be on its way to the checkpoint, and the entry not know */
	st_journal_leave(l, true);
	st_tail_abandon(l);
	st_log_free(l);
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

/* --- the row of segments */
uint32_t
st_log_floor(const struct st_log *l, int64_t offset)
{
	uint32_t lo = 0, hi = l->hot->count;

	rk_assert(l->hot != NULL && offset >= 0);
	rk_assert(hi > 0);
	if (l->hot->seg[hi - 1].base <= offset)
		return hi - 1;
	while (hi - lo > 1) {
		uint32_t mid = lo + (hi - lo) / 2;
		if (l->hot->seg[mid].base <= offset)
			lo = mid;
		else
			hi = mid;
	}
	return lo;
}

/* Errors are ignored: without the file, a crash is reported as a loss at worst. */
static void
mark_preallocated(struct st_log *l, bool preallocated)
{
	char path[PATH_MAX];
	struct rk_file *f;

	if (l->hot->preallocated == preallocated || !st_segment_path(l, 0, ST_PREALLOCATED_SUFFIX, path))
		return;
	if (!preallocated) {
		l->hot->preallocated = rk_path_remove(st_log_env(l), path) != RK_OK;
	} else if (rk_file_open(st_log_env(l), path, RK_OPEN_CREATE, &f) == RK_OK) {
		rk_file_drop(f);
		l->hot->preallocated = true;
	}
}

/* A log that has lost all its segments to a restart does without, because it would otherwise fail its directory. */
static enum rk_err
preallocate(const struct st_log *l, struct rk_file *segment)
{
	enum rk_err err = rk_file_reserve(segment, (uint64_t)l->rules->segment_bytes);

	return err == RK_NO_SPACE && l->hot->count == 0 && l->hot->cutting ? rk_file_truncate(segment, 0) : err;
}

static enum rk_err
add_segment(struct st_log *l, int64_t base)
{
	struct st_hot *h = l->hot;
	struct st_segment s;
	uint64_t size = 0;
	char path[PATH_MAX];

	rk_assert(h->count == 0 || h->seg[h->count - 1].base < base);
	st_segment_init(&s, base);
	s.ms_known = s.offsets.known = s.times.known = true;
	s.made_ms = rk_now(st_log_env(l));
	enum rk_err err = st_segment_open(l, &s, true);
	if (err == RK_OK)
		err = rk_file_size(s.log, &size);
	if (err == RK_OK && size > 0)
		err = rk_file_truncate(s.log, 0);
	/* A crash while an earlier segment of this name was dropped may have left its indexes. */
	if (err == RK_OK)
		err = st_segment_cut_aborted(l, &s, base);
	if (err == RK_OK)
		err = st_segment_remove_indexes(l, &s);
	if (err == RK_OK)
		mark_preallocated(l, l->rules->preallocate);
	if (err == RK_OK && l->rules->preallocate)
		err = preallocate(l, s.log);
	if (err != RK_OK) {
		/* A name without a segment would be taken for one by the next start. */
		if (s.log != NULL && st_segment_path(l, base, ".log", path))
			(void)!st_dir_unlink(l->dir, path);
		h->folder_dirty = h->commit.must_sync = true;
		st_segment_close(&s);
		return err;
	}
	s.dirty = true;
	struct st_segment *to = rk_mem_room((void **)&h->seg, h->count, &h->cap, sizeof *to);
	*to = s;
	h->count++;
	st_log_count_roll(l);
	h->folder_dirty = h->commit.must_sync = true;
	int64_t jitter = rk_min(l->rules->segment_jitter_ms, l->rules->segment_ms);
	h->jitter_ms = jitter > 0 ? (int64_t)(rk_chance(st_log_env(l)) % (uint64_t)jitter) : 0;
	rk_assert(h->count <= h->cap && h->jitter_ms >= 0);
	return RK_OK;
}

enum rk_err
st_log_grow(struct st_log *l, int64_t base)
{
	if (l->hot->count == 0)
		return add_segment(l, base);
	enum rk_err err = st_tail_before_roll(l, true);
	if (err == RK_OK)
		err = st_segment_trim(l, st_log_active(l));
	if (err == RK_OK)
		err = st_gaps_before_roll(l, base);
	if (err == RK_OK)
		err = add_segment(l, base);
	return err;
}

/* Gives back what only a growing segment needs; an index that could not be completed is read anew.
 */
static void
stop_growing(struct st_index *x)
{
	if (x->waiting > 0) {
		st_index_close(x);
		return;
	}
	rk_mem_put(x->pending);
	x->pending = NULL;
	rk_assert(x->waiting == 0 && x->pending == NULL);
}

enum rk_err
st_log_roll(struct st_log *l, int64_t base)
{
	struct st_segment *s = st_log_active(l);
	char path[PATH_MAX];

	rk_assert(s->bytes > 0 && base >= l->end);
	st_log_unfill(l);
	if (l->hot->excess)
		return RK_NO_SPACE;
	/* Kafka and earlier releases take every hole in a compacted log for the cleaner's: no end may be lost there. */
	enum rk_err err = l->rules->compact ? st_log_sync_wait(l) : RK_OK;
	if (err != RK_OK)
		return err;
	err = st_segment_finish(l, s);
	if (err != RK_OK)
		rk_say(RK_WARN,
		    "%s: the indexes of segment %020" PRId64
		    " could not be completed (%s); reads of it will be slower",
		    st_log_path(l, path), s->base, rk_err_text(err));
	err = st_log_snapshot(l);
	if (err != RK_OK)
		return err;
	s->dirty = s->closing = true;
	err = st_log_grow(l, base);
	if (err != RK_OK)
		return err;
	s = &l->hot->seg[l->hot->count - 2];
	stop_growing(&s->offsets);
	stop_growing(&s->times);
	rk_assert(st_log_active(l)->base == base && st_log_active(l)->bytes == 0);
	return RK_OK;
}

enum rk_err
st_log_drop_segment(struct st_log *l, uint32_t at)
{
	static const char *const suffix[] = {".log", ".index", ".timeindex", ".txnindex"};
	struct st_segment *s = &l->hot->seg[at];
	char from[PATH_MAX], to[PATH_MAX], gone[32];

	rk_assert(at < l->hot->count);
	st_damage_forget(l, s->base, s->base);
	for (uint32_t i = 0; i < rk_countof(suffix); i++) {
		snprintf(gone, sizeof gone, "%s.deleted", suffix[i]);
		if (!st_segment_path(l, s->base, suffix[i], from)
		    || !st_segment_path(l, s->base, gone, to))
			return RK_KAFKA_STORAGE_ERROR;
		enum rk_err err = i == 0 && s->log != NULL
				      ? rk_file_rename(s->log, to)
				      : rk_path_rename(st_log_env(l), from, to);
		if (err == RK_OK)
			st_dir_remove_records_later(l->dir, to, false, l->rules->file_delete_delay_ms, l->entry->topic,
			    i == 0 ? s->bytes : 0);
		else if (err == RK_NO_SPACE) /* no room for the longer name */
			err = st_dir_unlink(l->dir, from);
		/* An index that outlives its segment is emptied when that name is used again. */
		if (err != RK_OK && err != RK_NOT_FOUND && (i == 0 || err != RK_NO_SPACE))
			return err;
	}
	st_log_remove_snapshot(l, s->base);
	st_segment_close(s);
	l->hot->count--;
	st_log_count_segments(l);
	memmove(s, s + 1, (l->hot->count - at) * sizeof *s);
	l->hot->folder_dirty = true;
	return RK_OK;
}

void
st_log_watch(struct st_log *l, void (*on_stable)(void *arg, struct st_log *), void *arg)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	l->on_stable = on_stable;
	l->on_stable_arg = arg;
}
