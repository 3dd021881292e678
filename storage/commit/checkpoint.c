/* checkpoint.c - see checkpoint.h. */
#include "storage/log/log_in.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"

enum { SAVE_COST = 32, LINE_BYTES = 256 }; /* a save follows this many times its size; a log's line counts this much */

uint64_t st_cycle_bytes = ST_CYCLE_BYTES;

static struct st_progress
progress_of(const struct st_dir *d)
{
	return (struct st_progress){ d->checkpoint.bytes, rk_now(d->env) };
}

static uint64_t
cycle_bytes(const struct st_dir *d)
{
	uint64_t bytes = st_cycle_bytes * (uint64_t)rk_max(d->checkpoint.count, ST_CYCLE_LOGS) / ST_CYCLE_LOGS;
	uint64_t capacity = d->journal == NULL ? 0 : st_ring_capacity(&d->journal->ring);

	return capacity > 0 ? (uint64_t)rk_min(bytes, capacity / 2) : bytes;
}

void
st_checkpoint_count(struct st_log *l, uint64_t bytes)
{
	struct st_checkpoint_dir *c = &l->dir->checkpoint;
	struct st_checkpoint_log *x = &l->hot->checkpoint;

	if (rk_list_empty(&x->in) && x->state != ST_CHECKPOINT_DUE) {
		x->since = progress_of(l->dir);
		rk_list_add(&c->changed, &x->in);
		if (c->count++ == 0)
			c->step = x->since;
	}
	c->bytes += l->rules->cached ? bytes / ST_CYCLE_CACHED : bytes;
}

bool
st_checkpoint_begin(struct st_log *l)
{
	if (l->hot->checkpoint.state != ST_CHECKPOINT_DUE)
		return false;
	l->hot->checkpoint.state = ST_CHECKPOINT_SYNCING;
	return true;
}

bool
st_checkpoint_catch_up(struct st_log *l)
{
	struct st_checkpoint_log *x = &l->hot->checkpoint;

	if (x->state != ST_CHECKPOINT_IDLE || rk_list_empty(&x->in)
	    || l->dir->checkpoint.bytes < x->since.bytes + cycle_bytes(l->dir))
		return false;
	st_checkpoint_leave(l);
	return true;
}

void
st_checkpoint_end(struct st_log *l)
{
	rk_assert(l->hot->checkpoint.state != ST_CHECKPOINT_IDLE && l->dir->checkpoint.unfinished > 0);
	l->hot->checkpoint.state = ST_CHECKPOINT_IDLE;
	l->dir->checkpoint.unfinished--;
}

void
st_checkpoint_leave(struct st_log *l)
{
	struct st_checkpoint_log *x = &l->hot->checkpoint;

	l->dir->checkpoint.count -= !rk_list_empty(&x->in);
	rk_list_del(&x->in);
	if (x->state != ST_CHECKPOINT_IDLE)
		st_checkpoint_end(l);
}

static struct st_hot *
oldest(const struct st_checkpoint_dir *c)
{
	return rk_of(c->changed.next, struct st_hot, checkpoint.in);
}

/* A step is due after its share of the cycle, or when the oldest log is overdue. The time that is shared
 * ends with the newest log's cycle, so that steps do not slow down as logs become idle. */
static struct st_progress
next_step(const struct st_dir *d, uint32_t logs)
{
	const struct st_checkpoint_dir *c = &d->checkpoint;
	struct st_progress since = oldest(c)->checkpoint.since;
	uint64_t cycle = cycle_bytes(d);
	int64_t newest_ms = rk_of(c->changed.prev, struct st_checkpoint_log, in)->since.ms;
	int64_t cycle_ms = ST_CYCLE_MS - rk_max(0, c->step.ms - newest_ms);

	return (struct st_progress){ (uint64_t)rk_min(c->step.bytes + cycle * logs / c->count, since.bytes + cycle * 3 / 2),
		rk_min(c->step.ms + cycle_ms * logs / c->count, since.ms + ST_CYCLE_MS) };
}

int64_t
st_checkpoint_step(struct st_dir *d)
{
	struct st_checkpoint_dir *c = &d->checkpoint;

	if (c->count == 0 || c->unfinished > 0 || d->failed)
		return INT64_MAX;
	uint32_t logs = (uint32_t)rk_limit_clamp(SYNCED_LOGS, (c->count + ST_CYCLE_STEPS - 1) / ST_CYCLE_STEPS);
	struct st_progress now = progress_of(d), due = next_step(d, logs);
	if (d->journal != NULL && d->journal->ring.full && !rk_list_empty(&d->commit.journal))
		RK_RARE("journal: appends wait for the checkpoint");
	else if (now.bytes < due.bytes && now.ms < due.ms)
		return due.ms;
	for (c->step = now; c->unfinished < logs; c->unfinished++, c->count--) {
		struct st_hot *h = oldest(c);
		rk_assert(h->checkpoint.state == ST_CHECKPOINT_IDLE);
		rk_list_del(&h->checkpoint.in);
		h->checkpoint.state = ST_CHECKPOINT_DUE;
		st_commit_review(h->commit.log);
	}
	return INT64_MAX;
}

bool
st_checkpoint_should_save(const struct st_dir *d)
{
	const struct st_resume_dir *r = &d->resume;
	uint64_t unsaved = d->checkpoint.bytes - d->checkpoint.saved_bytes;
	uint64_t cost = SAVE_COST * (r->point_bytes + (uint64_t)d->parts.count * LINE_BYTES);

	if (!r->due && (!r->changed || unsaved < st_cycle_bytes / 2 || unsaved / st_cycle_bytes < cost / ST_CYCLE_BYTES))
		return false;
	/* The reserve of a full disk is for deletions. */
	return !d->failed && !d->tight && (r->saving == NULL || r->cursor.state == ST_RESUME_WRITTEN)
	    && rk_list_empty(&d->saving.in) && rk_now(d->env) >= r->retry_ms;
}
