/* compact.c - a round of compaction, seen from the loop: what is dirty, which job is next, the exchange.
 *
 *	step: [open, pin] -> job on a worker -> [unpin] ... -> a group is copied: its indexes are written, its files and the
 *	      folder synced beside the loop -> .swap, old ones .deleted, new ones in place and synced -> the next group
 *
 * A group is as many neighbouring segments as fit into one by their present sizes. Between the syncs of the .cleaned
 * files and the first old file's new name stands a sync of the folder that has the .swap names: so whatever a crash
 * leaves, either the old segments or the new one is whole under a name that recovery knows. */
#include "storage/log/compact_in.h"
#include "storage/text.h"
#include "base/mem.h"
#include "storage/file.tbl"
#include "storage/log/retired.h"

enum { TXN_MAX = 256 << 20, BATCH_ROOM = 512 << 20, LANE = 7, TXN_EACH = 34 };
enum { GROUP_MAX = 1 << 30 }; /* half of the largest segment, to leave room for growth */
static void sync_files(struct st_compact *);

/* --- what is dirty */
static int64_t
upper(const struct st_log *l, uint32_t i)
{
	rk_assert(i < l->hot->count);
	return i + 1 < l->hot->count ? l->hot->seg[i + 1].base : l->end;
}

static enum rk_err
learn_age(struct st_log *l, struct st_segment *s, struct st_dirty *d)
{
	enum rk_err err = s->first_ms >= 0 ? RK_OK : st_segment_first(l, s);

	if (err == RK_OK && s->first_ms > 0 && (d->oldest_ms < 0 || s->first_ms < d->oldest_ms))
		d->oldest_ms = s->first_ms;
	return err;
}

enum rk_err
st_compact_look(struct st_log *l, const struct st_compact_rules *r, int64_t limit, int64_t now_ms, struct st_dirty *d)
{
	enum rk_err err = st_log_warm(l);

	*d = (struct st_dirty){ .oldest_ms = -1 };
	if (err != RK_OK || st_log_broken(l))
		return RK_KAFKA_STORAGE_ERROR;
	if (l->hot->producers != NULL && rk_max(limit, r->high) < st_producers_tracked_from(l->hot->producers))
		return RK_OFFSET_NOT_AVAILABLE;
	int64_t cleaned = l->entry->cleaned;
	d->first = rk_max(cleaned > l->end ? 0 : cleaned, rk_max(l->start, l->hot->seg[0].base));
	d->end = rk_min(rk_min(limit, l->copies != NULL ? l->copies->segment : st_log_active(l)->base),
	    st_log_recovery_point(l));
	for (uint32_t i = 0; i + 1 < l->hot->count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (s->base < d->first)
			d->clean_bytes += s->bytes;
		if (upper(l, i) <= d->first)
			continue;
		if (r->max_lag_ms != INT64_MAX)
			err = learn_age(l, s, d);
		if (upper(l, i) > d->end) /* segments are cleaned whole, or not */
			d->end = rk_min(d->end, s->base);
		if (err == RK_OK && r->min_lag_ms > 0 && s->base < d->end && (err = st_segment_times(l, s)) == RK_OK
		    && s->max_ms > now_ms - r->min_lag_ms)
			d->end = s->base;
		if (err != RK_OK)
			return RK_KAFKA_STORAGE_ERROR;
		if (s->base < d->end)
			d->dirty_bytes += s->bytes;
		else if (r->max_lag_ms == INT64_MAX)
			break;
	}
	d->end = rk_max(d->end, d->first);
	if (d->end == d->first)
		d->dirty_bytes = 0;
	rk_assert(d->first <= d->end);
	return RK_OK;
}

/* --- the beginning */
static int
by_id(const void *a, const void *b)
{
	int64_t x = ((const struct st_last *)a)->id, y = ((const struct st_last *)b)->id;

	return (x > y) - (x < y);
}

static int64_t
last_below(const struct st_producer *p, int64_t offset)
{
	for (uint32_t i = p->count; i-- > 0;)
		if (p->batch[i].last_offset < offset)
			return p->batch[i].last_offset;
	return -1;
}

static bool
learn_producers(struct st_compact *c)
{
	const struct st_producers *all = st_log_producers(c->log);

	if (all == NULL)
		return false;
	c->last = rk_mem_try((st_producers_count(all) + 1) * sizeof *c->last);
	c->retired_end = rk_mem_try((st_producers_stored(all) - st_producers_count(all) + 1) * sizeof *c->retired_end);
	if (c->last == NULL || c->retired_end == NULL)
		return false;
	c->retired = st_producers_retired_ends(all, c->retired_end);
	qsort(c->retired_end, c->retired, sizeof *c->retired_end, rk_by_i64);
	for (const struct st_producer *p = st_producers_walk(all, NULL); p != NULL; p = st_producers_walk(all, p))
		c->last[c->lasts++] = (struct st_last){ p->id, p->count > 0 ? p->batch[p->count - 1].last_offset : -1,
			p->epoch, last_below(p, rk_max(c->rules.high, c->limit)) };
	if (c->lasts > 1)
		qsort(c->last, c->lasts, sizeof *c->last, by_id);
	return true;
}

static bool
learn_aborted(struct st_compact *c)
{
	struct rk_arena a;
	struct st_aborted *some;
	uint32_t n;
	enum rk_err err = RK_OK;

	rk_arena_init(&a, TXN_MAX);
	for (uint32_t i = 0; err == RK_OK && i < c->log->hot->count; i++) {
		err = st_segment_aborted(c->log, &c->log->hot->seg[i], &a, &some, &n);
		for (uint32_t k = 0; err == RK_OK && k < n; k++)
			st_txns_add(&c->txns, some[k]);
	}
	rk_arena_free(&a);
	c->indexed_txns = c->txns.count;
	return err == RK_OK;
}

static void
rewind_to(struct st_compact *c, uint32_t source)
{
	rk_assert(source < c->sources);
	c->at = source;
	c->pos = c->window.len = 0;
	c->next_offset = c->source[source].base;
}

/* Reading begins with the segment of the first dirty offset. */
static void
start_noting(struct st_compact *c)
{
	uint32_t source = 0;

	while (source + 1 < c->sources && c->source[source + 1].base <= c->first)
		source++;
	rewind_to(c, source);
	st_txns_start(&c->txns);
	c->noted_end = c->first;
	c->full = false;
}

/* A log claims to have any epoch below its first, up to where that one begins. So epoch 0 must leave a trace if a later
 * one exists. Otherwise a copy of this log could not be compared with a follower or a mirror that ends earlier. */
static int32_t
first_kept_epoch(const struct st_epochs *e)
{
	return e->count > 1 ? 0 : 1;
}

struct st_compact *
st_compact_begin(struct st_log *l, const struct st_compact_rules *r, const struct st_dirty *d, int64_t now_ms)
{
	struct st_compact *c = rk_new(struct st_compact);
	uint64_t seed[2] = { rk_chance(st_log_env(l)), rk_chance(st_log_env(l)) };

	rk_assert(l->compact == NULL && l->hot != NULL && d->first <= d->end);
	rk_assert(d->first == d->end || d->end <= st_log_active(l)->base); /* the log may start in the active segment */
	*c = (struct st_compact){ .log = l, .env = st_log_env(l), .rules = *r, .now_ms = now_ms, .first = d->first,
		.limit = d->end, .noted_end = d->first, .told.end = d->first, .segment_max = INT32_MAX,
		.record_max = l->rules->record_max, .last_epoch = -1, .first_kept_epoch = first_kept_epoch(&l->hot->epochs) };
	/* A batch that exceeds this limit would be refused by the budget in every attempt. */
	const struct rk_budget *budget = c->arena.budget = &c->env->budget;
	c->arena.limit = (size_t)(budget->limit > 0 ? rk_min(budget->ceiling - budget->limit / 2, BATCH_ROOM) : BATCH_ROOM);
	c->source = rk_mem_get(l->hot->count * sizeof *c->source);
	for (uint32_t i = 0; i + 1 < l->hot->count && l->hot->seg[i].base < d->end; i++)
		c->source[c->sources++] = (struct st_source){ l->hot->seg[i].base, l->hot->seg[i].bytes, upper(l, i) };
	if (!st_keys_init(&c->keys, (uint64_t)(d->end - d->first), r->table_bytes, r->table_full, seed) || !learn_producers(c)
	    || !learn_aborted(c)) {
		st_compact_free(c);
		return NULL;
	}
	c->over = c->sources == 0 || d->first == d->end;
	if (!c->over)
		start_noting(c);
	l->compact = c;
	return c;
}

/* --- the end */
static void
let_go(struct rk_file **f)
{
	if (*f == NULL)
		return;
	rk_file_unpin(*f);
	rk_file_drop(*f);
	*f = NULL;
}

/* A file of the new segment is not there afterwards. */
static enum rk_err
remove_new(struct st_compact *c, const char *kind, const char *tail)
{
	char path[PATH_MAX], name[32];

	rk_assert(c->log != NULL && c->group < c->sources);
	snprintf(name, sizeof name, "%s%s", kind, tail);
	enum rk_err err = st_segment_path(c->log, c->source[c->group].base, name, path) ? rk_path_remove(c->env, path)
	    : RK_KAFKA_STORAGE_ERROR;
	return err == RK_NOT_FOUND ? RK_OK : err;
}

static void
forget_new(struct st_compact *c)
{
	rk_assert(c->group <= c->sources);
	let_go(&c->to);
	for (uint32_t i = 0; c->log != NULL && c->group < c->sources && i < ST_SEGMENT_FILES; i++)
		(void)!remove_new(c, st_segment_files[i], ST_FILE_CLEANED);
}

/* The exchange will not come. A start would put the .swap files in the place of whatever the log has there by then. */
static enum rk_err
unswap(struct st_compact *c)
{
	char path[PATH_MAX];
	enum rk_err err = RK_OK;

	rk_assert(c->log != NULL);
	if (!c->swapped)
		return RK_OK;
	rk_assert(c->phase == ST_SYNCING);
	c->swapped = false;
	for (uint32_t i = 0; err == RK_OK && i < ST_SEGMENT_FILES; i++) /* the log first: it is what counts */
		err = remove_new(c, st_segment_files[i], ST_FILE_SWAP);
	return err == RK_OK ? rk_dir_sync(c->env, st_log_path(c->log, path)) : err;
}

void
st_compact_free(struct st_compact *c)
{
	if (c->log != NULL && c->log->compact == c)
		c->log->compact = NULL;
	let_go(&c->from);
	let_go(&c->to);
	for (uint32_t i = 0; i < c->parts; i++)
		rk_file_drop(c->part[i]);
	st_keys_free(&c->keys);
	st_txns_free(&c->txns);
	rk_arena_free(&c->arena);
	rk_budget_add_shared(&c->env->budget, -(int64_t)c->buffer_bytes);
	rk_mem_put(c->window.at);
	rk_mem_put(c->out.at);
	rk_mem_put(c->offsets.at);
	rk_mem_put(c->times.at);
	rk_mem_put(c->aborted.at);
	rk_mem_put(c->source);
	rk_mem_put(c->last);
	rk_mem_put(c->retired_end);
	rk_mem_put(c);
}

struct st_compacted
st_compact_end(struct st_compact *c)
{
	struct st_compacted told = c->told;
	struct st_log *l = c->log;
	char path[PATH_MAX];

	rk_assert(!c->busy);
	if (l != NULL && c->txns.count > c->indexed_txns)
		rk_say(RK_WARN, "%s: the .txnindex files lacked %" PRIu32 " aborted transaction(s), so read_committed consumers may "
		    "have received aborted records. Compaction restores the entries from the abort markers.", st_log_path(l, path),
		    c->txns.count - c->indexed_txns);
	if (l != NULL && c->txns.uncertain > 0)
		rk_say(RK_WARN, "%s: the outcome of %" PRIu32 " transaction(s) is unknown, because a commit marker or a .txnindex "
		    "entry is missing. Their records still count as committed. One begins at offset %" PRId64 ": check its keys, "
		    "and write them again.", st_log_path(l, path), c->txns.uncertain, c->txns.uncertain_offset);
	told.keys = c->keys.count;
	if (l == NULL) {
		told.err = told.err == RK_OK ? RK_NOT_FOUND : told.err;
	} else if (!c->over) {
		forget_new(c);
	} else if (told.err == RK_OK && c->noted_end > c->first) {
		told.end = c->noted_end;
		st_account_set(l->dir, l->entry, ST_CLEANER, c->noted_end);
	}
	st_compact_free(c);
	return told;
}

void
st_compact_void(struct st_log *l)
{
	struct st_compact *c = l->compact;

	if (c == NULL)
		return;
	rk_assert(c->log == l);
	if (!c->busy)
		forget_new(c); /* else the next start removes what the job is writing */
	l->compact = NULL;
	c->log = NULL;
	c->over = true;
}

enum rk_err
st_compact_cut(struct st_log *l)
{
	enum rk_err err = l->compact == NULL ? RK_OK : unswap(l->compact);

	st_compact_void(l);
	rk_assert(l->compact == NULL);
	return err;
}

bool
st_compact_over(const struct st_compact *c)
{
	return c->over;
}

uint64_t
st_compact_moved(const struct st_compact *c)
{
	return c->told.read_bytes + c->told.written_bytes;
}

/* --- steps */
static void
answer(struct st_compact *c, enum rk_err err)
{
	rk_done *done = c->done;

	rk_assert(c->busy && done != NULL);
	c->busy = false;
	c->done = NULL;
	if (err != RK_OK) {
		let_go(&c->to);
		if (c->log != NULL && unswap(c) != RK_OK)
			st_log_break(c->log, "an unfinished compaction could not be rolled back", err);
		else
			forget_new(c); /* last: the .cleaned files tell recovery that the .swap files are unfinished */
		c->told.err = err;
		c->over = true;
	}
	done(c->arg, err);
}

/* The sources from group on that become one segment. */
static void
choose_group(struct st_compact *c, uint32_t from)
{
	const struct st_rules *r = c->log->rules;
	uint64_t bytes = c->source[from].bytes;

	c->group = from;
	c->group_end = from + 1;
	c->group_bytes = (uint32_t)rk_min(r->segment_bytes, GROUP_MAX);
	while (c->group_end < c->sources) {
		const struct st_source *s = &c->source[c->group_end];
		if (bytes + s->bytes > c->group_bytes || s->end - c->source[from].base > INT32_MAX)
			break;
		bytes += s->bytes;
		c->group_end++;
	}
	/* Entries are further apart than configured if segment.index.bytes would not hold them otherwise. */
	c->index_entries_max = (uint32_t)rk_max(rk_min(r->segment_index_bytes, INT32_MAX) / ST_TIMES - 1, 0);
	c->index_interval = rk_max(r->index_interval_bytes, (int64_t)bytes / (c->index_entries_max + 1));
	c->to_bytes = c->since_entry = 0;
	c->out.len = c->offsets.len = c->times.len = c->aborted.len = 0;
	c->max_ms = c->max_last = c->time_noted = -1;
	c->changed = c->group_end - c->group > 1;
	rewind_to(c, from);
	rk_assert(c->group < c->group_end && c->group_end <= c->sources);
}

static enum rk_err
open_from(struct st_compact *c)
{
	struct st_segment *s = &c->log->hot->seg[st_log_floor(c->log, c->source[c->at].base)];

	rk_assert(s->base == c->source[c->at].base && s->bytes >= c->source[c->at].bytes);
	c->from_size = c->source[c->at].bytes;
	enum rk_err err = st_segment_open(c->log, s, false);
	if (err == RK_OK)
		err = rk_file_pin(s->log);
	if (err != RK_OK)
		return err;
	rk_file_hold(s->log);
	c->from = s->log;
	return RK_OK;
}

static enum rk_err
open_to(struct st_compact *c)
{
	char path[PATH_MAX];
	struct rk_file *f;

	if (c->to != NULL)
		return RK_OK;
	if (!st_segment_path(c->log, c->source[c->group].base, ST_FILE_SEGMENT ST_FILE_CLEANED, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(st_log_env(c->log), path, RK_OPEN_CREATE, &f);
	if (err != RK_OK)
		return err;
	err = rk_file_truncate(f, 0);
	if (err == RK_OK)
		err = rk_file_pin(f);
	if (err != RK_OK) {
		rk_file_drop(f);
		return err;
	}
	rk_assert(c->phase == ST_COPYING);
	c->to = f;
	return RK_OK;
}

static void
start_copying(struct st_compact *c)
{
	c->phase = ST_COPYING;
	st_txns_start(&c->txns);
	choose_group(c, 0);
}

/* The segment was read to its end: what is next? */
static void
turn(struct st_compact *c)
{
	rk_assert(c->phase != ST_SYNCING && c->at < c->sources);
	if (c->phase == ST_NOTING && (c->full || c->at + 1 >= c->sources || c->source[c->at + 1].base >= c->limit)) {
		if (c->txns.sorted < c->txns.count) { /* the table has keys of transactions that turned out to be aborted */
			st_keys_clear(&c->keys);
			start_noting(c);
			return;
		}
		if (!c->full)
			c->noted_end = rk_max(c->noted_end, c->limit);
		if (c->noted_end == c->first) { /* the table has no room for a key */
			c->told.err = RK_NO_MEMORY;
			c->over = true;
			return;
		}
		while (c->sources > 1 && c->source[c->sources - 1].base >= c->noted_end)
			c->sources--;
		start_copying(c);
	} else if (c->phase == ST_COPYING && c->at + 1 == c->group_end) {
		c->phase = ST_SYNCING;
	} else {
		rewind_to(c, c->at + 1);
	}
}

static void
worked(void *arg, enum rk_err err)
{
	struct st_compact *c = arg;

	rk_assert(c->busy);
	let_go(&c->from);
	if (c->log == NULL) {
		answer(c, RK_NOT_FOUND);
		return;
	}
	if (err == RK_OK)
		err = c->err;
	if (err == RK_CORRUPT_MESSAGE && c->fault != ST_SOUND)
		st_damage_suspect(c->log, c->source[c->at].base, c->pos, c->next_offset, c->fault);
	if (err == RK_OK && c->pos >= c->from_size)
		turn(c);
	answer(c, err);
}

void
st_compact_step(struct st_compact *c, rk_done *done, void *arg)
{
	rk_assert(!c->busy && !c->over);
	c->busy = true;
	c->done = done;
	c->arg = arg;
	c->budget = rk_max(c->rules.slice_bytes, 1);
	if (c->phase == ST_SYNCING) {
		sync_files(c);
		return;
	}
	enum rk_err err = c->log == NULL ? RK_NOT_FOUND : open_from(c);
	if (err == RK_OK && c->phase == ST_COPYING)
		err = open_to(c);
	c->err = err;
	/* Even a failure is told from the loop. */
	rk_work(c->env, LANE, err != RK_OK ? st_compact_no_job : c->phase == ST_NOTING ? st_compact_note_job
	    : st_compact_copy_job, worked, c);
}

void
st_compact_no_job(void *round)
{
	(void)round;
}

/* --- the exchange */
static enum rk_err
spill(struct st_compact *c, const char *kind, const struct st_buffer *b)
{
	char path[PATH_MAX], name[32];
	struct rk_file *f;

	snprintf(name, sizeof name, "%s" ST_FILE_CLEANED, kind);
	if (!st_segment_path(c->log, c->source[c->group].base, name, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(st_log_env(c->log), path, RK_OPEN_CREATE, &f);
	if (err != RK_OK)
		return err;
	err = rk_file_truncate(f, 0);
	if (err == RK_OK && b->len > 0)
		err = rk_file_write(f, 0, b->at, b->len);
	rk_assert(c->parts < rk_countof(c->part));
	c->part[c->parts++] = f;
	return err;
}

/* The aborted transactions that were met, as lines of a .txnindex. One that a broken-off round has left goes.
 * If there are none, an empty file replaces the old segment's. After a crash in the exchange, recovery could not tell
 * the old file from a new one, and its lines would hide committed records once their markers are gone. */
static enum rk_err
spill_aborted(struct st_compact *c)
{
	const struct st_aborted *t = (const void *)c->aborted.at;
	uint32_t n = c->aborted.len / (uint32_t)sizeof *t;
	struct st_buffer lines = { rk_mem_get(n * TXN_EACH + 1), n * TXN_EACH, 0 };

	for (uint32_t i = 0; i < n; i++) {
		uint8_t *p = lines.at + i * TXN_EACH;
		rk_put16(p, 0);
		rk_put64(p + 2, (uint64_t)t[i].producer_id);
		rk_put64(p + 10, (uint64_t)t[i].first);
		rk_put64(p + 18, (uint64_t)t[i].last);
		rk_put64(p + 26, (uint64_t)t[i].stable);
	}
	bool replaces = !c->log->hot->seg[st_log_floor(c->log, c->source[c->group].base)].txn_none;
	enum rk_err err = n > 0 || replaces ? spill(c, ST_FILE_TXN_INDEX, &lines)
	    : remove_new(c, ST_FILE_TXN_INDEX, ST_FILE_CLEANED);
	if (err == RK_OK)
		err = remove_new(c, ST_FILE_TXN_INDEX, ST_FILE_SWAP);
	rk_mem_put(lines.at);
	return err;
}

static enum rk_err
rename_one(struct st_compact *c, const char *kind, const char *from_tail, const char *to_tail)
{
	char from[PATH_MAX], to[PATH_MAX], a[40], b[40];
	int64_t base = c->source[c->group].base;

	snprintf(a, sizeof a, "%s%s", kind, from_tail);
	snprintf(b, sizeof b, "%s%s", kind, to_tail);
	if (!st_segment_path(c->log, base, a, from) || !st_segment_path(c->log, base, b, to))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_with_reserve(c->log->dir,
	    strcmp(kind, ST_FILE_SEGMENT) == 0 ? rk_file_rename(c->to, to) : rk_path_rename(st_log_env(c->log), from, to));
	return err == RK_NOT_FOUND && strcmp(kind, ST_FILE_TXN_INDEX) == 0 && c->aborted.len == 0 ? RK_OK : err;
}

static enum rk_err
rename_all(struct st_compact *c, const char *from_tail, const char *to_tail)
{
	enum rk_err err = RK_OK;

	for (uint32_t i = ST_SEGMENT_FILES; err == RK_OK && i-- > 0;) /* the log last, as recovery expects it */
		err = rename_one(c, st_segment_files[i], from_tail, to_tail);
	return err;
}

static void
unlist_sources(struct st_compact *c)
{
	for (uint32_t i = c->group; i < c->group_end; i++)
		st_account_drop(c->log, c->source[i].base);
}

/* Holes must lie below the recovery point in the manifest: by the next start the topic may be compacted no more.
 * This precedes the .swap names, because recovery installs those files. */
static enum rk_err
allow_holes(struct st_compact *c)
{
	struct st_log *l = c->log;
	enum rk_err err = st_log_note_points(l);

	st_gaps_allow(l, upper(l, st_log_floor(l, c->source[c->group_end - 1].base)));
	unlist_sources(c);
	return err == RK_OK ? st_manifest_commit(l->dir) : err;
}

/* This writes nothing, unless a checkpoint has listed the sources again since allow_holes. */
static enum rk_err
retract_sources(struct st_compact *c)
{
	unlist_sources(c);
	return st_manifest_settle(c->log->dir);
}

/* Old segments out, the new one in. From here on a failure leaves names that only the next start can put right. */
static enum rk_err
exchange(struct st_compact *c)
{
	struct st_log *l = c->log;
	uint32_t at = st_log_floor(l, c->source[c->group].base);
	struct st_segment s;
	enum rk_err err = RK_OK;

	rk_assert(c->to != NULL && c->phase == ST_SYNCING);
	rk_assert(l->hot->seg[at].base == c->source[c->group].base && at + (c->group_end - c->group) < l->hot->count);
	c->swapped = false;
	for (uint32_t i = c->group; err == RK_OK && i < c->group_end; i++) {
		rk_assert(l->hot->seg[at].base == c->source[i].base);
		err = st_log_drop_segment(l, at);
	}
	if (err == RK_OK)
		err = rename_all(c, ST_FILE_SWAP, "");
	if (err != RK_OK) {
		l->incomplete = true;
		st_log_break(l, "the compacted segments could not be swapped in", err);
		return err;
	}
	if (c->aborted.len == 0)
		(void)!remove_new(c, ST_FILE_TXN_INDEX, ""); /* see spill_aborted */
	st_segment_init(&s, c->source[c->group].base);
	s.log = c->to;
	s.bytes = c->to_bytes;
	s.max_ms = c->max_ms;
	s.max_last = c->max_last;
	s.ms_known = s.ms_confirmed = true;
	rk_file_unpin(c->to);
	c->to = NULL;
	(void)!rk_mem_room((void **)&l->hot->seg, l->hot->count, &l->hot->cap, sizeof s);
	memmove(&l->hot->seg[at + 1], &l->hot->seg[at], (l->hot->count - at) * sizeof s);
	l->hot->seg[at] = s;
	l->hot->count++;
	st_log_count_segments(l);
	st_log_forget_recent(l);
	l->looked = false;
	st_account_segment(l, &l->hot->seg[at]);
	st_log_check(l);
	return RK_OK;
}

static void
next_group(struct st_compact *c)
{
	if (c->group_end >= c->sources) {
		c->group = c->group_end;
		c->over = true;
		return;
	}
	c->phase = ST_COPYING;
	choose_group(c, c->group_end);
}

static void
group_finished(void *arg, enum rk_err err)
{
	struct st_compact *c = arg;

	rk_file_drop(c->part[0]);
	c->parts = 0;
	if (c->log == NULL)
		err = RK_NOT_FOUND;
	else if (err == RK_OK)
		next_group(c);
	else if (err != RK_NO_DESCRIPTOR) /* a later sync could succeed without these names */
		st_log_break(c->log, "the folder could not be synced after a compaction", err);
	answer(c, err);
}

/* part[0] is the folder. */
static void
finish_group(struct st_compact *c)
{
	c->parts = 1;
	/* Sync kept: beside a leftover .cleaned file, recovery rolls back an exchange, which the cleaner's checkpoint must
	 * not outlive. t_compact_model notices that, but the crash tests have no such file. */
	rk_file_sync(c->part[0], group_finished, c);
}

static void
folder_synced(void *arg, enum rk_err err)
{
	struct st_compact *c = arg;

	rk_assert(c->busy && c->parts == 1);
	if (c->log == NULL)
		err = RK_NOT_FOUND;
	if (err == RK_OK && (err = retract_sources(c)) == RK_OK && (err = exchange(c)) == RK_OK) {
		finish_group(c);
		return;
	}
	rk_file_drop(c->part[0]);
	c->parts = 0;
	answer(c, err);
}

static void
files_synced(struct st_compact *c)
{
	char path[PATH_MAX];
	enum rk_err err = c->sync_err;

	rk_assert(c->busy && c->lefts == 0);
	for (uint32_t i = 0; i < c->parts; i++)
		rk_file_drop(c->part[i]);
	c->parts = 0;
	if (c->log == NULL)
		err = RK_NOT_FOUND;
	if (err == RK_OK)
		err = allow_holes(c);
	c->swapped = err == RK_OK;
	if (err == RK_OK)
		err = rename_all(c, ST_FILE_CLEANED, ST_FILE_SWAP);
	if (err == RK_OK)
		err = rk_file_open(c->env, st_log_path(c->log, path), RK_OPEN_READ, &c->part[0]);
	if (err != RK_OK) {
		answer(c, err);
		return;
	}
	c->parts = 1;
	rk_file_sync(c->part[0], folder_synced, c);
}

static void
one_synced(void *arg, enum rk_err err)
{
	struct st_compact *c = arg;

	if (c->sync_err == RK_OK)
		c->sync_err = err;
	rk_assert(c->lefts > 0);
	if (--c->lefts == 0)
		files_synced(c);
}

static void
unchanged(void *arg, enum rk_err err)
{
	struct st_compact *c = arg;
	char path[PATH_MAX];

	rk_assert(c->busy && c->phase == ST_SYNCING);
	if (c->log == NULL) {
		answer(c, RK_NOT_FOUND);
		return;
	}
	forget_new(c);
	if (c->group_end < c->sources) {
		next_group(c);
		answer(c, RK_OK);
	} else if ((err = rk_file_open(c->env, st_log_path(c->log, path), RK_OPEN_READ, &c->part[0])) == RK_OK) {
		finish_group(c); /* a process that was killed before its sync may have done the work */
	} else {
		answer(c, err);
	}
}

static void
sync_files(struct st_compact *c)
{
	enum rk_err err = RK_OK;

	if (!c->changed || c->log == NULL) {
		rk_work(c->env, LANE, st_compact_no_job, unchanged, c);
		return;
	}
	rk_file_hold(c->to);
	c->part[c->parts++] = c->to;
	err = spill(c, ST_FILE_OFFSET_INDEX, &c->offsets);
	if (err == RK_OK)
		err = spill(c, ST_FILE_TIME_INDEX, &c->times);
	if (err == RK_OK)
		err = spill_aborted(c);
	c->sync_err = err;
	c->lefts = c->parts;
	for (uint32_t i = 0, n = c->parts; i < n; i++)
		rk_file_sync(c->part[i], one_synced, c);
}
