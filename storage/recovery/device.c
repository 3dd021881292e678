/* device.c - after a crash, checks that the device holds what recovery found in the page cache.
 *
 * If a writeback failed in the last process and the machine was not rebooted, recovery reads a whole log that the
 * device does not have (base/device.h). No marker could tell: that process may have been killed before it saw the
 * error. So every recovery notes the byte ranges past the recovery point, and the log's first sync reads them from the
 * device and rewrites what differs. The stable end and the recovery point move only after that, so a second crash
 * starts from the same ranges.
 *
 * Pages may be evicted at any time, so records are not compared with the page cache. On the device each batch must
 * match its CRC, and all headers a digest that recovery computed. Indexes, producer snapshots and partition.metadata
 * are compared with the page cache. Other files need no check: recovery rewrites .txnindex from the recovery point on,
 * checkpoints get their names after a successful sync, and the journal bypasses the page cache. */
#include "storage/log/log_in.h"
#include "base/device.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/logging/rare.h"

enum { LANE = 0x766572, LONG_BYTES = 4 << 20 }; /* long jobs share one worker, and short ones do not wait for them */
enum { WINDOW_MIN = 64 << 10, WINDOW_MAX = 4 << 20 };

struct range {
	int64_t segment;
	uint32_t pos, len, digest;
	uint32_t offsets_from, times_from; /* a resume point shows that the index entries before these are durable */
};

struct st_unverified {
	int64_t from, end; /* the recovery point, and the log's end after recovery */
	struct range *range;
	uint32_t count, cap;
};

struct part {
	struct rk_file *file;
	uint64_t pos, len;
	int64_t segment; /* of records; -1: another file */
	uint32_t digest;
	bool pinned;
};

struct st_verify {
	struct part *part;
	uint32_t count, cap;
	uint64_t bytes;
	enum rk_err err;
	struct st_sync *round;
	rk_done *done;
};

/* --- during recovery */

void
st_verify_segment(struct st_log *l, const struct st_segment *s, int64_t recovery_point)
{
	struct st_unverified *u = l->hot->unverified;

	if (u == NULL)
		u = l->hot->unverified = rk_new(struct st_unverified);
	rk_assert(u->count == 0 || u->range[u->count - 1].segment < s->base);
	u->from = recovery_point;
	u->end = l->end;
	*(struct range *)rk_mem_room((void **)&u->range, u->count, &u->cap, sizeof *u->range) =
	    (struct range){.segment = s->base, .offsets_from = s->offsets.synced, .times_from = s->times.synced};
	u->count++;
}

void
st_verify_batch(struct st_log *l, const struct st_scan *scan)
{
	struct st_unverified *u = l->hot->unverified;
	struct range *r = &u->range[u->count - 1];

	u->end = scan->next;
	if (scan->next <= u->from)
		return;
	if (r->len == 0)
		r->pos = scan->at;
	rk_assert(r->segment == scan->base && r->pos + r->len == scan->at);
	r->len += scan->len;
	r->digest = rk_crc32c(r->digest, scan->batch, KP_BATCH_HEAD);
}

bool
st_verify_take_errors(struct st_log *l, struct st_segment *s)
{
	char path[PATH_MAX];
	struct rk_file *f;

	rk_assert(s->log != NULL && l->hot->unverified != NULL);
	if (s->offsets.file != NULL)
		(void)rk_file_take_error(s->offsets.file);
	if (s->times.file != NULL)
		(void)rk_file_take_error(s->times.file);
	if (!s->txn_none && st_segment_path(l, s->base, ST_FILE_TXN_INDEX, path)
	    && rk_file_open(st_log_env(l), path, RK_OPEN_READ, &f) == RK_OK) {
		(void)rk_file_take_error(f);
		rk_file_drop(f);
	}
	return rk_file_take_error(s->log);
}

/* Such a block reads correctly from the device even if it was never written: see rk_file_repair. */
static bool
ends_in_zero_block(struct rk_file *file, uint64_t end)
{
	struct st_segment s = {.log = file, .bytes = (uint32_t)end};

	return st_segment_only_zeros(&s, (s.bytes - 1) / RK_BLOCK * RK_BLOCK);
}

bool
st_verify_can_wait(struct st_log *l)
{
	const struct st_unverified *u = l->hot->unverified;

	for (uint32_t i = 0; i < u->count; i++) {
		const struct range *r = &u->range[i];
		if (r->len > 0 && ends_in_zero_block(l->hot->seg[st_log_floor(l, r->segment)].log, r->pos + r->len))
			return false;
	}
	return true;
}

void
st_verify_forget(struct st_log *l)
{
	if (l->hot->unverified != NULL)
		rk_mem_put(l->hot->unverified->range);
	rk_mem_put(l->hot->unverified);
	l->hot->unverified = NULL;
}

/* --- the files to compare */

static void
add(struct st_verify *v, struct part p)
{
	if (p.file == NULL || p.len == 0)
		return;
	rk_file_hold(p.file);
	*(struct part *)rk_mem_room((void **)&v->part, v->count, &v->cap, sizeof p) = p;
	v->count++;
	v->bytes += p.len;
}

static enum rk_err
add_path(struct st_log *l, struct st_verify *v, const char *path)
{
	struct part p = {.segment = -1};
	enum rk_err err = rk_file_open(st_log_env(l), path, RK_OPEN_WRITE, &p.file);

	if (err != RK_OK)
		return err == RK_NOT_FOUND ? RK_OK : err;
	(void)rk_file_take_error(p.file);
	if ((err = rk_file_size(p.file, &p.len)) == RK_OK)
		add(v, p);
	rk_file_drop(p.file);
	return err;
}

static enum rk_err
add_snapshot(struct st_log *l, struct st_verify *v, int64_t offset)
{
	char path[PATH_MAX];
	enum rk_err err = st_segment_path(l, offset, ST_FILE_PRODUCERS, path) ? add_path(l, v, path) : RK_OK;

	return err == RK_OK && st_segment_path(l, offset, ST_FILE_PRODUCER_BATCHES, path) ? add_path(l, v, path) : err;
}

static void
add_index(struct st_verify *v, const struct st_index *x, uint32_t from)
{
	if (from < x->written)
		add(v, (struct part){.file = x->file, .segment = -1, .pos = (uint64_t)from * x->width,
		    .len = (uint64_t)(x->written - from) * x->width});
}

static enum rk_err
add_segment(struct st_log *l, struct st_verify *v, const struct range *r)
{
	struct st_segment *s = &l->hot->seg[st_log_floor(l, r->segment)];

	if (s->base != r->segment) /* retention has deleted it */
		return RK_OK;
	enum rk_err err = st_segment_open(l, s, false);
	add(v, (struct part){.file = s->log, .pos = r->pos, .len = r->len, .segment = s->base, .digest = r->digest});
	add_index(v, &s->offsets, r->offsets_from);
	add_index(v, &s->times, r->times_from);
	if (err == RK_OK && s->base > 0 && s->base >= l->hot->unverified->from)
		err = add_snapshot(l, v, s->base);
	return err;
}

static enum rk_err
plan(struct st_log *l, struct st_verify *v)
{
	const struct st_unverified *u = l->hot->unverified;
	char path[PATH_MAX];
	enum rk_err err = add_snapshot(l, v, u->end);

	rk_assert(u->count > 0 && u->end <= l->end);
	for (uint32_t i = 0; err == RK_OK && i < u->count; i++)
		err = add_segment(l, v, &u->range[i]);
	if (err == RK_OK && u->from == 0 && st_log_file(l, ST_FILE_TOPIC_ID, path))
		err = add_path(l, v, path);
	return err;
}

void
st_verify_free(struct st_verify *v)
{
	if (v == NULL)
		return;
	for (uint32_t i = 0; i < v->count; i++) {
		if (v->part[i].pinned)
			rk_file_unpin(v->part[i].file);
		rk_file_drop(v->part[i].file);
	}
	rk_mem_put(v->part);
	rk_mem_put(v);
}

/* RK_CORRUPT_MESSAGE: the device has something else. The file is pinned; any thread may call this. */
static enum rk_err
compare_part(const struct part *p)
{
	if (p->segment < 0)
		return rk_job_verify(p->file, p->pos, p->len);
	struct st_segment s = {.base = p->segment, .bytes = (uint32_t)(p->pos + p->len)};
	struct st_scan scan;
	uint32_t digest = 0;
	enum rk_err err;

	st_scan_begin_job(&scan, p->file, &s, (uint32_t)p->pos, (uint32_t)rk_min(rk_max(p->len, WINDOW_MIN), WINDOW_MAX));
	scan.order.cautious = true;
	while ((err = st_scan_next(&scan)) == RK_OK)
		digest = rk_crc32c(digest, scan.batch, KP_BATCH_HEAD);
	st_scan_end(&scan);
	return err == RK_KAFKA_STORAGE_ERROR ? err : err == RK_NOT_FOUND && digest == p->digest ? RK_OK : RK_CORRUPT_MESSAGE;
}

/* --- comparing and repairing while the caller waits */

static enum rk_err
repair_part(struct part *p, bool zero_block, bool *differed)
{
	enum rk_err err = rk_file_pin(p->file);

	if (err != RK_OK)
		return err;
	if (zero_block || compare_part(p) != RK_OK) {
		err = rk_file_repair(p->file, p->pos, p->len, differed);
		if (err == RK_OK && p->segment >= 0)
			err = compare_part(p);
	}
	rk_file_unpin(p->file);
	return err;
}

enum rk_err
st_verify_now(struct st_log *l)
{
	char path[PATH_MAX];
	bool differed = false;

	if (l->hot->unverified == NULL)
		return RK_OK;
	struct st_verify *v = rk_new(struct st_verify);
	enum rk_err err = plan(l, v);
	for (uint32_t i = 0; err == RK_OK && i < v->count; i++) {
		struct part *p = &v->part[i];
		err = repair_part(p, p->segment >= 0 && ends_in_zero_block(p->file, p->pos + p->len), &differed);
	}
	st_verify_free(v);
	if (differed)
		RK_RARE("recovery: pages that the device lacks are rewritten");
	if (err == RK_CORRUPT_MESSAGE)
		rk_say(RK_ERROR, "%s: after a failed write, some records were only in the page cache, and were evicted before they "
		    "could be rewritten. Restart the node: it continues with the records that are on disk.", st_log_path(l, path));
	else if (err == RK_OK && differed)
		rk_say(RK_WARN, "%s: an earlier write had not reached the disk and was repeated. Check the disk.",
		    st_log_path(l, path));
	if (err == RK_OK)
		st_verify_forget(l);
	return err;
}

/* --- comparing many logs while the caller waits */

struct comparison {
	struct part *part;
	struct st_verify *of;
	enum rk_err err;
};

static void
run_comparison(void *arg)
{
	struct comparison *c = arg;

	c->err = compare_part(c->part);
}

static void
run_comparisons(struct comparison *all, uint32_t count)
{
	if (count > 0)
		rk_work_wait(all->part->file->env, run_comparison, all, sizeof *all, count);
	for (uint32_t i = 0; i < count; i++) {
		rk_file_unpin(all[i].part->file);
		if (all[i].err != RK_OK)
			all[i].of->err = all[i].err;
	}
}

void
st_verify_recovered(const struct st_recovery *all, uint32_t count)
{
	struct st_verify **of = rk_mem_get(count * sizeof(struct st_verify *));
	struct comparison pinned[RK_DEFAULT_VERIFIED_FILES];
	uint32_t n = 0;

	for (uint32_t i = 0; i < count; i++) {
		if (all[i].err != RK_OK || !all[i].needs_sync || !st_verify_can_wait(all[i].log))
			continue;
		struct st_verify *v = of[i] = rk_new(struct st_verify);
		v->err = plan(all[i].log, v);
		for (uint32_t k = 0; v->err == RK_OK && k < v->count && (v->err = rk_file_pin(v->part[k].file)) == RK_OK; k++) {
			pinned[n++] = (struct comparison){.part = &v->part[k], .of = v};
			if (rk_limit_reached(VERIFIED_FILES, n)) {
				run_comparisons(pinned, n);
				n = 0;
			}
		}
	}
	run_comparisons(pinned, n);
	for (uint32_t i = 0; i < count; i++) {
		if (of[i] != NULL && of[i]->err == RK_OK)
			st_verify_forget(all[i].log);
		st_verify_free(of[i]);
	}
	rk_mem_put(of);
}

/* --- comparing on a worker */

static void
compare(void *arg)
{
	struct st_verify *v = arg;

	for (uint32_t i = 0; v->err == RK_OK && i < v->count; i++)
		v->err = compare_part(&v->part[i]);
}

/* The repair is rare and runs on the core, where no append or truncation can come between its reads and its writes. */
static void
compared(void *arg, enum rk_err err)
{
	struct st_verify *v = arg;
	struct st_sync *round = v->round;
	struct st_log *l = round->log;
	rk_done *done = v->done;
	bool equal = err == RK_OK && v->err == RK_OK;

	rk_assert(round->verify == v);
	round->verify = NULL;
	st_verify_free(v);
	if (l != NULL && equal)
		st_verify_forget(l);
	done(round, l == NULL || st_log_broken(l) ? RK_OK : st_verify_now(l));
}

bool
st_verify_begin(struct st_sync *round, rk_done *done)
{
	struct st_log *l = round->log;

	rk_assert(round->verify == NULL);
	if (l == NULL || st_log_broken(l) || l->hot->unverified == NULL)
		return false;
	struct st_verify *v = round->verify = rk_new(struct st_verify);
	v->round = round;
	v->done = done;
	v->err = plan(l, v);
	for (uint32_t i = 0; v->err == RK_OK && i < v->count; i++)
		v->part[i].pinned = (v->err = rk_file_pin(v->part[i].file)) == RK_OK;
	rk_work(st_log_env(l), v->bytes > LONG_BYTES ? LANE : 0, compare, compared, v);
	return true;
}
