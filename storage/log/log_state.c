/* log_state.c - what a log knows besides its records: leader epochs, producers; in memory and on
 * disk.
 *
 * Both can be made anew from the records. The epochs are stored in the manifest, and leader-epoch-checkpoint is an
 * output for Kafka, which the next round of sync overwrites. Producer snapshots are not synced at all: one
 * that is torn fails its CRC, and the one before it, with more batches to replay, does as well. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "storage/log/retired.h"

enum { STATE_MAX = 256 << 20, SNAPSHOT_NAME = 29 };
enum { RECENT_BYTES = 5 << 20 }; /* holds five batches of the default max.message.bytes */

/* --- epochs */
/* The epoch may have begun earlier if the log is empty or has a gap here. Compaction changes the header of a batch from
 * which it removes records, and Kafka's also when it sets a delete horizon. */
uint32_t
st_log_id_of_epoch(const struct st_log *l, const uint8_t *batch)
{
	bool follows = l->end == 0 || (l->start < l->end && l->hot->epochs.count > 0
	    && (l->hot->seg[st_log_floor(l, l->end)].base < l->end || !st_gaps_allowed(l, l->end)));

	return follows && kp_batch_base(batch) == l->end && kp_batch_count(batch) > kp_batch_last_delta(batch)
	    && (kp_batch_attr(batch) & KP_ATTR_HORIZON) == 0 ? st_epoch_id(batch) : 0;
}

/* As in Kafka, a lower epoch replaces the later ones, but only if it is this leader's or their records are deleted. */
bool
st_log_note_epoch(struct st_log *l, const uint8_t *batch)
{
	struct st_epochs *e = &l->hot->epochs;
	int32_t epoch = kp_batch_epoch(batch);

	if (epoch < 0 || (epoch <= st_epochs_last(e) && epoch != l->begun && l->start < l->end))
		return false;
	uint32_t id = epoch > st_epochs_last(e) ? st_log_id_of_epoch(l, batch) : 0;
	if (!st_epochs_begin(e, epoch, kp_batch_base(batch)))
		return false;
	e->at[e->count - 1].id = id;
	l->hot->epochs_dirty = true;
	l->last_epoch = epoch;
	l->begun = -1;
	return true;
}

/* --- producers */
/* The cluster that made an epoch jump has aborted every transaction that it knew. After a fail-back, this log may
 * know others, whose records were deleted before they could be mirrored. No marker will end those. */
void
st_forget_deleted_transactions(struct st_producers *t, int64_t log_start, const uint8_t *batch)
{
	if (t == NULL || st_producers_first_open(t) < 0)
		return;
	for (const struct st_producer *p = NULL; (p = st_producers_walk(t, p)) != NULL;)
		if (p->txn_first >= 0 && (p->count == 0 || p->batch[p->count - 1].last_offset >= log_start))
			return;
	st_producers_retire_all(t);
	st_producers_track_from(t, kp_batch_base(batch));
}

enum rk_err
st_log_note_producer(
    struct st_log *l, uint32_t seg, const uint8_t *batch, uint32_t got, bool note_aborts)
{
	struct st_producers *t = l->hot->producers;
	struct st_ended e;
	int32_t epoch = kp_batch_epoch(batch);
	int32_t previous = kp_history_promoted(0, epoch) ? st_epochs_at(&l->hot->epochs, kp_batch_base(batch) - 1) : -1;

	if (previous >= 0 && kp_history_promoted(previous, epoch))
		st_forget_deleted_transactions(t, st_log_start(l), batch);
	if (kp_batch_producer(batch) < 0)
		return RK_OK;
	rk_assert(t != NULL && seg < l->hot->count);
	if (!st_producers_note(t, batch, got, &e) || !e.aborted || !note_aborts)
		return RK_OK;
	int64_t first = st_producers_first_open(t);
	struct st_aborted a = {e.producer_id, e.first, e.last, first >= 0 ? first : e.last + 1};
	return st_segment_abort(l, &l->hot->seg[seg], &a);
}

static enum rk_err
write_file(struct st_log *l, int64_t offset, const char *suffix, struct rk_str bytes)
{
	char path[PATH_MAX];
	struct rk_file *f;

	rk_assert(offset >= 0 && bytes.len > 0);
	if (!st_segment_path(l, offset, suffix, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_durable_create(l, path, &f);
	if (err != RK_OK)
		return err;
	err = rk_file_truncate(f, 0);
	if (err == RK_OK)
		err = rk_file_write(f, 0, bytes.at, (uint32_t)bytes.len);
	rk_file_drop(f);
	return err;
}

enum rk_err
st_log_remove_snapshot(struct st_log *l, int64_t offset)
{
	static const char *const suffix[] = {ST_FILE_PRODUCER_BATCHES, ST_FILE_PRODUCERS};
	char path[PATH_MAX];

	rk_assert(offset >= 0);
	for (uint32_t i = 0; i < rk_countof(suffix); i++) {
		enum rk_err err = st_segment_path(l, offset, suffix[i], path) ? st_dir_unlink(l->dir, path) : RK_OK;
		if (err != RK_OK && err != RK_NOT_FOUND)
			return err;
	}
	return RK_OK;
}

static bool
is_base(const struct st_log *l, int64_t offset)
{
	rk_assert(l->hot != NULL && offset >= 0);
	return l->hot->count > 0 && l->hot->seg[st_log_floor(l, offset)].base == offset;
}

static void
keep_stray(struct st_log *l, int64_t offset)
{
	struct st_hot *h = l->hot;

	rk_assert(offset >= 0 && offset <= l->end);
	if (h->stray[ST_STRAYS - 1] == offset)
		return;
	if (h->stray[0] >= 0 && !is_base(l, h->stray[0]))
		st_log_remove_snapshot(l, h->stray[0]);
	memmove(h->stray, h->stray + 1, (ST_STRAYS - 1) * sizeof h->stray[0]);
	h->stray[ST_STRAYS - 1] = offset;
}

enum rk_err
st_log_write_snapshot(struct st_log *l, int64_t offset)
{
	struct rk_arena a;
	struct rk_str kafka, more;

	rk_assert(l->hot->producers != NULL && offset >= l->end);
	rk_arena_init(&a, STATE_MAX);
	st_producers_write(l->hot->producers, &a, &kafka, &more);
	enum rk_err err = a.over ? RK_NO_MEMORY : write_file(l, offset, ST_FILE_PRODUCERS, kafka);
	if (err == RK_OK && more.len > 0)
		err = write_file(l, offset, ST_FILE_PRODUCER_BATCHES, more);
	rk_arena_free(&a);
	return err;
}

enum rk_err
st_log_snapshot(struct st_log *l)
{
	if (st_log_producers(l) == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	/* One that is there, and whole, may be on stable storage: writing it again would put that
	 * at risk. */
	if (l->hot->stray[ST_STRAYS - 1] == l->end)
		return RK_OK;
	enum rk_err err = st_log_write_snapshot(l, l->end);
	if (err != RK_OK)
		return err;
	l->hot->since_snapshot = 0;
	keep_stray(l, l->end);
	return RK_OK;
}

static enum rk_err
replace_file(struct st_log *l, const char *suffix, struct rk_str bytes)
{
	char path[PATH_MAX];

	/* Sync kept: the log has no records from which a torn snapshot could be rebuilt. */
	return st_segment_path(l, l->end, suffix, path) ? rk_env_spill(st_log_env(l), path, bytes.at, (uint32_t)bytes.len)
	    : RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_log_inherit_producers(struct st_log *l, const struct st_producers *from)
{
	struct rk_arena a;
	struct rk_str kafka, more;

	if (l->end == 0 || l->start < l->end || from == NULL)
		return RK_OK;
	struct st_producers *own = st_log_broken(l) ? NULL : st_log_producers(l);
	if (own == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	if (l->hot->seg[0].base < l->end || st_producers_stored(own) > 0)
		return RK_OK;
	st_producers_inherit(own, from, l->end);
	if (st_producers_stored(own) == 0)
		return RK_OK;
	rk_arena_init(&a, STATE_MAX);
	st_producers_write(own, &a, &kafka, &more);
	/* The companion counts only with its snapshot, so a crash leaves everything or nothing. */
	enum rk_err err = a.over ? RK_NO_MEMORY : st_with_reserve(l->dir, replace_file(l, ST_FILE_PRODUCER_BATCHES, more));
	if (err == RK_OK)
		err = st_with_reserve(l->dir, replace_file(l, ST_FILE_PRODUCERS, kafka));
	rk_arena_free(&a);
	if (err == RK_OK)
		keep_stray(l, l->end); /* or st_log_snapshot would overwrite it in place */
	else
		st_producers_clear(own);
	return err;
}

enum rk_err
st_log_import_producers(struct st_log *l, struct rk_str exported)
{
	if (exported.len <= 0)
		return RK_OK;
	struct st_producers *from = st_producers_new();
	enum rk_err err = st_producers_import(from, exported);
	if (err == RK_OK)
		err = st_log_inherit_producers(l, from);
	st_producers_free(from);
	return err;
}

/* --- loading */
struct offsets {
	int64_t *at;
	uint32_t count, cap;
};

static void
snapshots_only(void *arg, const char *name, bool is_dir)
{
	struct offsets *o = arg;
	int64_t v;

	if (is_dir || strlen(name) != SNAPSHOT_NAME || strcmp(name + 20, ST_FILE_PRODUCERS) != 0
	    || !rk_str_int((struct rk_str){name, 20}, &v) || v < 0)
		return;
	*(int64_t *)rk_mem_room((void **)&o->at, o->count, &o->cap, sizeof v) = v;
	o->count++;
}

static enum rk_err
read_snapshot(struct st_log *l, int64_t offset)
{
	char path[PATH_MAX];
	struct rk_arena a;
	struct rk_str kafka, more = RK_STR_NULL;

	if (!st_segment_path(l, offset, ST_FILE_PRODUCERS, path))
		return RK_KAFKA_STORAGE_ERROR;
	rk_arena_init(&a, STATE_MAX);
	enum rk_err err = rk_env_slurp(st_log_env(l), path, &a, &kafka);
	if (err == RK_OK && st_segment_path(l, offset, ST_FILE_PRODUCER_BATCHES, path)
	    && rk_env_slurp(st_log_env(l), path, &a, &more) != RK_OK)
		more = RK_STR_NULL;
	l->hot->ours |= more.len >= 0;
	if (err == RK_OK)
		err = st_producers_read(l->hot->producers, kafka, more);
	rk_arena_free(&a);
	if (err == RK_CORRUPT_MESSAGE) {
		rk_say(RK_WARN,
		    "%s/%s-%" PRId32 "/%020" PRId64 ".snapshot is a corrupt producer state snapshot. Deleting it and using an older "
		    "one.", l->dir->path, l->entry->topic, l->entry->partition, offset);
		st_log_remove_snapshot(l, offset);
	}
	return err;
}

/* No CRC covers a batch's epoch, so one that is above the log's last epoch counts as damage, not as a jump. */
static bool
jumps_at(const struct st_log *l, int32_t previous, const uint8_t *batch)
{
	return kp_history_promoted(previous, kp_batch_epoch(batch))
	       && (l->hot->epochs.count == 0 || kp_batch_epoch(batch) <= st_epochs_last(&l->hot->epochs));
}

enum rk_err
st_log_replay_batch(struct st_log *l, uint32_t seg, const struct st_scan *scan, int32_t *epoch, int64_t txn_from)
{
	bool control = (kp_batch_attr(scan->batch) & KP_ATTR_CONTROL) != 0;

	if (jumps_at(l, *epoch, scan->batch))
		st_producers_forget_idle(l->hot->producers);
	*epoch = kp_batch_epoch(scan->batch);
	return st_log_note_producer(l, seg, scan->batch, control ? scan->got : KP_BATCH_HEAD,
	    kp_batch_last(scan->batch) >= txn_from);
}

/* Replays batches from offset to end. */
static enum rk_err
replay(struct st_log *l, int64_t offset, int64_t end, int64_t txn_from)
{
	struct st_scan scan;
	uint32_t pos, len;
	int32_t epoch = st_epochs_at(&l->hot->epochs, offset - 1);

	rk_assert(l->hot->producers != NULL && offset >= 0);
	for (uint32_t i = st_log_floor(l, offset); i < l->hot->count && l->hot->seg[i].base < end; i++) {
		struct st_segment *s = &l->hot->seg[i];
		enum rk_err err = st_segment_find(l, s, offset, &pos, &len);
		if (err == RK_NOT_FOUND)
			continue;
		/* A lookup also refuses a batch whose epoch differs from the listed one. A scan accepts its intact records. */
		bool refused = err == RK_CORRUPT_MESSAGE;
		if (err == RK_OK || refused)
			err = st_segment_open(l, s, false);
		if (err != RK_OK)
			return err;
		st_scan_begin(&scan, s, refused ? 0 : pos, refused ? s->base : 0, refused);
		while (err == RK_OK && (err = st_scan_next(&scan)) == RK_OK && kp_batch_base(scan.batch) < end)
			if (kp_batch_last(scan.batch) >= offset)
				err = st_log_replay_batch(l, i, &scan, &epoch, txn_from);
		if ((err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED) && scan.fault != ST_SOUND)
			st_damage_suspect(l, s->base, scan.at, rk_min(scan.next, l->end - 1), scan.fault);
		st_scan_end(&scan);
		if (err != RK_NOT_FOUND)
			return err;
	}
	return RK_OK;
}

/* Snapshots past the end tell of records that are gone, and must be gone, durably, before others
 * take their offsets. Of the rest, those of segments and the last two stay. */
static enum rk_err
prune(struct st_log *l, struct offsets *o)
{
	char path[PATH_MAX];
	uint32_t had = o->count;

	for (uint32_t i = 0; i < ST_STRAYS; i++)
		l->hot->stray[i] = -1;
	while (o->count > 0 && o->at[o->count - 1] > l->end) {
		enum rk_err err = st_log_remove_snapshot(l, o->at[--o->count]);
		if (err != RK_OK)
			return err;
	}
	for (uint32_t i = 0; i < o->count; i++)
		if (i + ST_STRAYS >= o->count)
			l->hot->stray[i + ST_STRAYS - o->count] = o->at[i];
		else if (!is_base(l, o->at[i]))
			st_log_remove_snapshot(l, o->at[i]);
	/* Sync kept: new records may reach the disk before the next folder sync, and make a stale snapshot look valid. */
	return o->count == had ? RK_OK : rk_dir_sync(st_log_env(l), st_log_path(l, path));
}

static enum rk_err
list_snapshots(struct st_log *l, struct offsets *o)
{
	char path[PATH_MAX];
	enum rk_err err = rk_dir_list(st_log_env(l), st_log_path(l, path), snapshots_only, o);

	if (o->count > 1)
		qsort(o->at, o->count, sizeof o->at[0], rk_by_i64);
	return err;
}

enum rk_err
st_log_drop_snapshots(struct st_log *l)
{
	struct offsets o = {0};
	enum rk_err err = list_snapshots(l, &o);

	for (uint32_t i = 0; err == RK_OK && i < o.count; i++)
		err = st_log_remove_snapshot(l, o.at[i]);
	rk_mem_put(o.at);
	for (uint32_t i = 0; i < ST_STRAYS; i++)
		l->hot->stray[i] = -1;
	return err;
}

static void
not_kept(struct st_log *l, int64_t offset)
{
	for (uint32_t i = 0; i < ST_STRAYS; i++)
		if (l->hot->stray[i] == offset)
			l->hot->stray[i] = -1;
}

/* A snapshot at the end has not been read, and may be torn. */
enum rk_err
st_log_prune_snapshots(struct st_log *l)
{
	struct offsets o = {0};
	enum rk_err err = list_snapshots(l, &o);

	if (err == RK_OK)
		err = prune(l, &o);
	not_kept(l, l->end);
	rk_mem_put(o.at);
	return err;
}

/* The offset of the last indexed batch that begins at or before pos, or else the segment's base. */
static enum rk_err
offset_at(struct st_log *l, struct st_segment *s, uint32_t pos, int64_t *offset)
{
	uint8_t entry[ST_TIMES];
	enum rk_err err = st_segment_indexed(l, s);

	*offset = s->base;
	for (uint32_t low = 0, high = st_index_count(&s->offsets); err == RK_OK && low < high;) {
		uint32_t middle = low + (high - low) / 2;
		if ((err = st_index_get(&s->offsets, middle, entry)) == RK_OK && rk_get32(entry + 4) <= pos) {
			*offset = s->base + rk_get32(entry);
			low = middle + 1;
		} else {
			high = middle;
		}
	}
	return err;
}

/* The offset about RECENT_BYTES before end, or the first segment's base. */
static enum rk_err
find_recent(struct st_log *l, int64_t end, int64_t *offset)
{
	uint32_t left = RECENT_BYTES, len;

	*offset = l->hot->seg[0].base;
	for (uint32_t last = st_log_floor(l, end), i = last + 1; i-- > 0;) {
		struct st_segment *s = &l->hot->seg[i];
		enum rk_err err = st_segment_open(l, s, false);
		uint32_t pos = s->bytes;
		if (err == RK_OK && i == last && end < l->end)
			err = st_segment_find(l, s, end, &pos, &len);
		if (err != RK_OK && err != RK_NOT_FOUND)
			return err;
		if (pos > left)
			return offset_at(l, s, pos - left, offset);
		left -= pos;
	}
	return RK_OK;
}

/* Takes the snapshot at *offset, which has one batch of each producer, and adds the earlier ones from the records just
 * before it. If they are the whole log, *offset becomes 0 and the table is empty. */
static enum rk_err
complete_snapshot(struct st_log *l, int64_t *offset)
{
	struct st_producers *t = l->hot->producers;
	int64_t from;
	enum rk_err err = find_recent(l, *offset, &from);

	if (err == RK_OK && from == 0) {
		*offset = 0;
		st_producers_clear(t);
		return RK_OK;
	}
	struct st_producers *recent = l->hot->producers = st_producers_new();
	if (err == RK_OK && from < *offset)
		err = replay(l, from, *offset, INT64_MAX);
	l->hot->producers = t;
	if (err == RK_OK || err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED) /* the snapshot does without damaged records */
		err = read_snapshot(l, *offset);
	if (err == RK_OK)
		st_producers_complete(t, recent);
	st_producers_free(recent);
	return err;
}

/* The newest snapshot that can be read; but an older one with all five batches of each producer,
 * and the records behind it, knows more than one that lost its companion. Kafka's have none, so the search ends after
 * a few of those. A snapshot below the first segment is never used: the deleted records after it may have ended its
 * transactions and advanced its sequences. */
static enum rk_err
choose(struct st_log *l, struct offsets *o, int64_t from, int64_t *offset)
{
	int64_t base = *offset, newest = -1;
	enum rk_err err = RK_OK;

	for (uint32_t i = o->count, bare = 0; err == RK_OK && bare <= ST_STRAYS && i-- > 0;) {
		if (o->at[i] > from || o->at[i] < base)
			continue;
		err = read_snapshot(l, o->at[i]);
		if (err != RK_OK || !st_producers_whole(l->hot->producers))
			not_kept(l, o->at[i]);
		if (err == RK_OK && st_producers_whole(l->hot->producers) && (newest < 0 || l->hot->ours)) {
			*offset = o->at[i];
			l->hot->all_known = true;
			return RK_OK;
		}
		if (err == RK_OK) {
			*offset = newest = rk_max(newest, o->at[i]);
			bare += !l->hot->ours;
		}
		err = err == RK_CORRUPT_MESSAGE || err == RK_NOT_FOUND ? RK_OK : err;
	}
	if (err == RK_OK && newest >= 0)
		err = complete_snapshot(l, offset);
	l->hot->all_known = *offset == 0;
	rk_assert(*offset >= 0);
	return err;
}

enum rk_err
st_log_load_producers(struct st_log *l, int64_t from, int64_t txn_from)
{
	struct offsets o = {0};
	char path[PATH_MAX];

	rk_assert(l->hot != NULL && from <= l->end);
	enum rk_err err = list_snapshots(l, &o);
	if (err == RK_OK)
		err = prune(l, &o);
	st_producers_free(l->hot->producers);
	st_log_new_producers(l);
	int64_t offset = l->hot->seg[0].base;
	if (err == RK_OK)
		err = choose(l, &o, from, &offset);
	rk_mem_put(o.at);
	st_producers_track_from(l->hot->producers, offset);
	if (err == RK_OK)
		err = replay(l, offset, INT64_MAX, txn_from);
	if (err != RK_OK) {
		rk_say(RK_ERROR, "%s: failed to rebuild the producer state (%s)",
		    st_log_path(l, path), rk_err_text(err));
		st_producers_free(l->hot->producers);
		l->hot->producers = NULL;
	}
	return err;
}

/* Works on a scratch table in l->hot->producers. */
static enum rk_err
rebuild_snapshot(struct st_log *l, int64_t offset, const char *path, struct rk_arena *a, struct rk_str *bytes)
{
	int64_t from = l->hot->seg[0].base;
	struct offsets o = {0};
	struct rk_str more;
	enum rk_err err = list_snapshots(l, &o);

	if (err == RK_OK)
		err = choose(l, &o, offset, &from);
	rk_mem_put(o.at);
	if (err == RK_OK)
		err = replay(l, from, offset, INT64_MAX);
	if (err != RK_OK)
		return err;
	st_producers_write(l->hot->producers, a, bytes, &more);
	return a->over ? RK_NO_MEMORY : rk_env_spill(st_log_env(l), path, bytes->at, (uint32_t)bytes->len);
}

enum rk_err
st_log_snapshot_at(struct st_log *l, int64_t offset, struct rk_arena *a, struct rk_str *bytes)
{
	struct st_producers *current = l->hot->producers;
	bool all_known = l->hot->all_known;
	char path[PATH_MAX];

	if (!is_base(l, offset) || !st_segment_path(l, offset, ST_FILE_PRODUCERS, path))
		return RK_KAFKA_STORAGE_ERROR;
	l->hot->producers = st_producers_new();
	enum rk_err err = rk_env_slurp(st_log_env(l), path, a, bytes);
	if (err == RK_OK)
		err = st_producers_read(l->hot->producers, *bytes, RK_STR_NULL);
	if (err == RK_NOT_FOUND || err == RK_CORRUPT_MESSAGE)
		err = rebuild_snapshot(l, offset, path, a, bytes);
	st_producers_free(l->hot->producers);
	l->hot->producers = current;
	l->hot->all_known = all_known;
	return err;
}
