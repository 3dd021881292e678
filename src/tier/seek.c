/* seek.c - finds a timestamp in a tiered log: first in the remote segments, then in the local ones.
 *
 * For the largest timestamp, the local log is searched first. If a remote segment has one at least as large, the result
 * is the first record with that timestamp. */
#include "base/compute/compute.h"
#include "base/direct/buffer.h"
#include "src/tier/cache.h"

enum { TIME_ENTRY = 12 };

struct seek {
	struct rk_list link;
	struct tier *tier; /* NULL: it has been freed */
	struct st_remote_partition partition;
	st_found *found;   /* NULL: cancelled while its job runs */
	void *arg;
	int64_t ms, limit; /* ms -1: the largest, before the local search */
	int64_t offset;    /* the remote records below it are too early */
	bool largest;
	struct st_stamp best;   /* the largest so far */
	int64_t above, at_most; /* the bounds of a remote timestamp that would replace it */
	uint32_t targets;       /* timestamps tried */
	bool finished;
	enum rk_err err;
	struct st_stamp result;

	struct st_seek *local;
	int64_t local_start;    /* when that search began */
	struct st_remote_op *op;
	struct rk_uuid indexed; /* the segment whose time index has been used */
	int64_t indexed_start, indexed_end;
	struct rk_task task;      /* scans the run; its account is held */
	struct st_remote_run run; /* the job's; buffer NULL: no job runs */
	int64_t scanned_bytes;    /* a long scan gets larger blocks */
	int32_t record_max;
	bool outdated; /* the log was rewound during the search */
};

static void
release_run(struct seek *k)
{
	if (k->run.buffer == NULL)
		return;
	k->tier->seek_steps--;
	rk_budget_add(&k->tier->env->budget, -(int64_t)(k->run.count * sizeof *k->run.batch));
	rk_buffer_drop(k->run.buffer);
	rk_mem_put((void *)(uintptr_t)k->run.batch);
	k->run.buffer = NULL;
}

static void
detach(struct seek *k)
{
	if (k->local != NULL)
		st_seek_forget(k->local);
	k->local = NULL;
	if (k->op != NULL)
		k->tier->seek_steps--;
	st_remote_cancel(&k->op);
	rk_compute_forget(&k->task);
	rk_account_drop(k->task.account);
	k->task.account = NULL;
	release_run(k);
	rk_list_del(&k->link);
	k->tier = NULL;
}

void
tier_seek_cancel(void *arg)
{
	struct seek *k = arg;

	k->found = NULL;
	if (k->run.buffer != NULL && !rk_compute_cancel(&k->task))
		return;
	detach(k);
	rk_mem_put(k);
}

void
tier_seeks_free(struct tier *t)
{
	rk_list_each_safe(&t->seeks, m, next) {
		struct seek *k = rk_of(m, struct seek, link);
		detach(k);
		if (k->found == NULL)
			rk_mem_put(k);
	}
}

static void
resume(struct seek *k, bool finished, enum rk_err err)
{
	k->finished = finished;
	k->err = err;
	tier_arm(k->tier, &k->tier->read_timer, 0);
}

/* --- The remote range */

static void
scan_job(void *arg)
{
	struct seek *k = arg;

	k->err = st_run_find_time(&k->run, k->ms, k->offset, k->record_max, &k->tier->env->budget, &k->result);
}

static void
on_scanned(void *arg, enum rk_err err)
{
	struct seek *k = arg;

	(void)err;
	k->offset = k->run.base + k->run.batch[k->run.count - 1].offset;
	release_run(k);
	if (k->found == NULL) {
		tier_seek_cancel(k);
	} else if (k->largest && k->err == RK_OK) {
		k->best = k->result;
		k->above = k->result.ms;
		k->offset = INT64_MAX;
		resume(k, false, RK_OK);
	} else {
		resume(k, k->err != RK_NOT_FOUND, k->err);
	}
}

static enum rk_err
scan(struct seek *k, const struct st_remote_run *run)
{
	size_t size = run->count * sizeof *run->batch;

	rk_buffer_hold(run->buffer);
	k->scanned_bytes += run->batch[run->count - 1].pos - run->pos;
	k->run = *run;
	k->run.batch = memcpy(rk_mem_get(size), run->batch, size);
	k->tier->seek_steps++;
	rk_budget_add(&k->tier->env->budget, (int64_t)size);
	rk_compute(k->tier->env, &k->task);
	return RK_NOT_AT_HAND;
}

static void
on_time_index(void *arg, struct st_remote_result *result)
{
	struct seek *k = arg;
	size_t low = 0, high = result->cause == RK_OBJECT_OK ? (size_t)result->bytes.len / TIME_ENTRY : 0;

	k->op = NULL;
	k->tier->seek_steps--;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if ((int64_t)rk_get64(result->bytes.at + middle * TIME_ENTRY) < k->ms)
			low = middle + 1;
		else
			high = middle;
	}
	if (low > 0)
		k->offset = rk_max(k->offset,
		    rk_min(k->indexed_start + rk_get32(result->bytes.at + low * TIME_ENTRY - 4), k->indexed_end));
	if (result->cause != RK_OBJECT_OK) {
		tier_report(k->tier, NULL, result->cause, "Failed to read a time index from remote storage (%s). Clients get a "
		    "retriable error.", result->why);
	}
	if (result->cause == RK_OBJECT_CORRUPT)
		tier_cache_doubt(k->tier->cache, k->indexed);
	resume(k, result->cause != RK_OBJECT_OK, RK_KAFKA_STORAGE_ERROR);
}

/* RK_NOT_FOUND: no remote record is late enough. RK_NOT_AT_HAND: the search continues. */
static enum rk_err
search_remote(struct seek *k, struct tier_replica *r, const struct tier_chain *c)
{
	struct st_remote_run run;
	enum rk_err err;

	k->offset = rk_max(k->offset, c->key.start);
	for (uint32_t i = tier_chain_find(c, k->offset); k->offset < c->key.local_start; k->offset = c->link[i++].to) {
		if (i == c->count || c->link[i].from > k->offset)
			return tier_hole_error(r, k->offset);
		if (c->link[i].segment->max_ms < k->ms)
			continue;
		struct tier_cached *s = tier_cache_segment(k->tier->cache, c->link[i].segment);
		if ((err = tier_cache_sections(s)) != RK_OK)
			return err;
		if (!tier_may_start(k->tier, k->tier->seek_steps, k->tier->conf->remote_log_reader_threads))
			return RK_NOT_AT_HAND; /* the oldest search is resumed first */
		if (s->sections > 1 && !rk_uuid_eq(k->indexed, s->segment->id)) {
			k->indexed = s->segment->id;
			k->indexed_start = s->segment->start;
			k->indexed_end = c->link[i].to;
			k->tier->seek_steps++;
			k->op = st_remote_read_index(k->tier->remote, s->segment, s->manifest, ST_INDEX_TIME, on_time_index, k);
			return RK_NOT_AT_HAND;
		}
		struct tier_demand demand = { .block_bytes = rk_min(4 * k->scanned_bytes, tier_block_bytes) };
		if ((err = tier_locate(r, k->offset, demand, &run)) != RK_OK)
			return err;
		if (run.count > 0)
			return scan(k, &run);
	}
	return RK_NOT_FOUND;
}

/* Chooses the next timestamp to look for. The segments' largest one nearly always ends the search, but its record may
 * lie before the log start or in another lineage. Then the lower bound is tried, and the range is bisected. False:
 * k->best is the result. */
static bool
next_target(struct seek *k, const struct tier_chain *c)
{
	if (k->targets == 0) {
		k->above = rk_max(k->best.ms, 0) - 1;
		k->at_most = -1;
		for (uint32_t i = 0; i < c->count && c->link[i].from < c->key.local_start; i++)
			k->at_most = rk_max(k->at_most, c->link[i].segment->max_ms);
	} else if (k->above < k->ms) {
		k->at_most = k->ms - 1;
	}
	if (k->above >= k->at_most)
		return false;
	int64_t low = k->above + 1;
	k->ms = k->targets == 0 ? k->at_most : k->targets == 1 ? low : low + (k->at_most - low) / 2;
	k->targets++;
	k->offset = 0;
	k->indexed = (struct rk_uuid){ { 0 } };
	return true;
}

/* --- The whole log */

/* If segments were deleted meanwhile, the local search may have missed their records. */
static void
on_local(void *arg, enum rk_err err, const struct st_stamp *at)
{
	struct seek *k = arg;
	const struct tier_replica *r = tier_replica_of(k->tier, &k->partition);
	bool moved = r != NULL && r->at->log != NULL && st_log_local_start(r->at->log) != k->local_start;

	k->local = NULL;
	k->result = k->best = *at;
	if (k->largest)
		k->ms = INT64_MAX;
	resume(k, err != RK_OK || (!k->largest && !moved), err);
}

static enum rk_err
step(struct seek *k)
{
	struct tier_replica *r = tier_replica_of(k->tier, &k->partition);
	const struct tier_chain *c = r == NULL ? NULL : tier_chain(r);
	struct st_stamp at;

	if (c == NULL)
		return r == NULL ? RK_NOT_LEADER_OR_FOLLOWER : RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = k->ms < 0 ? RK_NOT_FOUND : search_remote(k, r, c);
	while (err == RK_NOT_FOUND && k->largest && k->ms >= 0) {
		k->result = k->best;
		err = next_target(k, c) ? search_remote(k, r, c) : RK_OK;
	}
	if (err != RK_NOT_FOUND)
		return err;
	k->local_start = c->key.local_start;
	err = st_log_seek_local(r->at->log, k->ms, k->limit, k->task.account, &at, on_local, k, &k->local);
	if (err != RK_NOT_AT_HAND)
		on_local(k, err, &at);
	return RK_NOT_AT_HAND;
}

void
tier_seeks_outdate(struct tier_replica *r)
{
	rk_list_each(&r->tier->seeks, m) {
		struct seek *k = rk_of(m, struct seek, link);
		k->outdated |= k->partition.index == r->at->index && rk_uuid_eq(k->partition.topic_id, r->at->topic->id);
	}
}

/* A callback may start and cancel other searches. */
void
tier_seeks_resume(struct tier *t)
{
	for (uint32_t left = rk_list_count(&t->seeks); left > 0 && !rk_list_empty(&t->seeks); left--) {
		struct seek *k = rk_of(t->seeks.next, struct seek, link);
		rk_list_del(&k->link);
		rk_list_add(&t->seeks, &k->link);
		if (k->local != NULL || k->op != NULL || k->run.buffer != NULL)
			continue;
		enum rk_err err = k->outdated ? RK_NOT_LEADER_OR_FOLLOWER : k->finished ? k->err : step(k);
		if (err == RK_NOT_AT_HAND)
			continue;
		detach(k);
		k->found(k->arg, err, &k->result);
		rk_mem_put(k);
	}
}

void *
tier_seek(void *partition, int64_t ms, int64_t limit, struct rk_account *account, st_found *found, void *arg)
{
	const struct core_partition *p = partition;
	struct seek *k = rk_new(struct seek);

	*k = (struct seek){ .tier = p->tier->tier, .partition = { RK_STR_NULL, p->topic->id, p->index }, .found = found,
		.arg = arg, .ms = ms, .limit = limit, .largest = ms < 0, .result = { -1, -1, -1 },
		.record_max = p->topic->rules.record_max };
	k->task = (struct rk_task){ .account = rk_account_hold(account), .fn = scan_job, .done = on_scanned, .arg = k };
	rk_list_add(&k->tier->seeks, &k->link);
	resume(k, false, RK_OK);
	return k;
}
