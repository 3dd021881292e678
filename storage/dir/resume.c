/* resume.c - counts the bytes that a start would read, and decides when resume points are taken. See resume.h. */
#include "storage/log/log_in.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"

enum {
	ENTRY_COST = 256,     /* a line of the recovery points takes as much CPU time as this many bytes of points */
	COST_MAX = 4 << 20,   /* the limit grows in proportion if one save costs more */
	FAR_DIVISOR = 48,     /* a log with more than this share of the limit gets a point after each timed checkpoint */
	PRODUCER_BYTES = 160, /* in a point, at most */
	TINY = 16 << 10,      /* a closed log with a shorter last segment is recovered as quickly without a point */
};

uint64_t st_resume_bytes = ST_RESUME_BYTES, st_resume_producer_bytes = ST_RESUME_PRODUCER_BYTES;

static uint64_t
limit_of(const struct st_dir *d)
{
	uint64_t cost = d->resume.point_bytes + (uint64_t)d->parts.count * ENTRY_COST;

	return cost <= COST_MAX ? st_resume_bytes : st_resume_bytes * cost / COST_MAX;
}

/* Without the bytes that the write under way covers. */
static uint64_t
uncovered(const struct st_resume_dir *r)
{
	return r->lag + r->taken + r->ready;
}

static void
add_lag(struct st_log *l, uint64_t bytes)
{
	struct st_resume_dir *r = &l->dir->resume;
	struct st_resume_log *x = &l->hot->resume;

	if (x->lag == 0 && bytes > 0) {
		x->log = l;
		rk_list_add(&r->lagging, &x->in);
		r->laggers++;
	}
	x->lag += bytes;
	r->lag += bytes;
}

static uint64_t
take_lag(struct st_log *l)
{
	struct st_resume_dir *r = &l->dir->resume;
	struct st_resume_log *x = &l->hot->resume;
	uint64_t bytes = x->lag;

	if (bytes == 0)
		return 0;
	rk_assert(r->laggers > 0 && r->lag >= bytes);
	rk_list_del(&x->in);
	r->laggers--;
	r->lag -= bytes;
	x->lag = 0;
	return bytes;
}

/* A log without a point is charged only enough to get one soon, or each would cause a save of its own. */
void
st_resume_count(struct st_log *l, uint64_t bytes)
{
	const struct st_resume_log *x = &l->hot->resume;

	if (x->lag == 0 && x->next == NULL && l->entry->resume == NULL)
		bytes = (uint64_t)rk_max(bytes, rk_min(st_log_active(l)->bytes, limit_of(l->dir) / FAR_DIVISOR * 2));
	add_lag(l, l->rules->cached ? (bytes + ST_RESUME_CACHED - 1) / ST_RESUME_CACHED : bytes);
}

/* --- taking points */

static bool
producers_fit(const struct st_log *l)
{
	if (l->hot->producers == NULL)
		return false;
	uint64_t others = l->dir->resume.point_bytes - (l->entry->resume == NULL ? 0 : l->entry->resume->len);
	if (others + (uint64_t)st_producers_count(l->hot->producers) * PRODUCER_BYTES <= st_resume_producer_bytes)
		return true;
	RK_RARE("resume: a point has no room for the producers");
	return false;
}

void
st_resume_round_begins(struct st_log *l)
{
	struct st_resume_dir *r = &l->dir->resume;
	struct st_resume_log *x = &l->hot->resume;

	rk_assert(l->sync == NULL && !x->taking && x->next == NULL && x->taken == 0);
	if (!x->asked && (x->lag == 0 || x->cycle == r->cycle || uncovered(r) < limit_of(l->dir) / 6 * 5))
		return;
	r->rounds += !x->asked;
	x->asked = false;
	x->taking = true;
	x->cycle = r->cycle;
	x->taken = take_lag(l);
	r->taken += x->taken;
	struct st_segment *s = st_resume_last_segment(l);
	if (s == NULL || (x->next = st_resume_make(l, s, producers_fit(l))) == NULL)
		return;
	if (s->offsets.synced < s->offsets.written || s->times.synced < s->times.written)
		s->dirty = s->closing = true;
	s->offsets.synced = s->offsets.written;
	s->times.synced = s->times.written;
}

static void
replace_point(struct st_log *l, struct st_resume_point **fresh)
{
	st_resume_free(l->dir, &l->entry->resume);
	l->entry->resume = *fresh;
	*fresh = NULL;
	l->dir->resume.changed = true;
}

/* Returns the bytes that the round had taken. */
static uint64_t
end_round(struct st_log *l)
{
	struct st_resume_dir *r = &l->dir->resume;
	struct st_resume_log *x = &l->hot->resume;
	uint64_t bytes = x->taken;

	rk_assert(r->rounds >= x->taking && r->taken >= bytes);
	st_resume_free(l->dir, &x->next);
	r->rounds -= x->taking;
	r->taken -= bytes;
	x->taking = false;
	x->taken = 0;
	return bytes;
}

/* A new leader epoch keeps the recovery point below the resume point for one more round. If a full disk keeps it there,
 * or there is no point, the bytes count as covered all the same: more rounds would not help. */
void
st_resume_round_over(struct st_log *l)
{
	struct st_resume_log *x = &l->hot->resume;

	if (!x->taking)
		return;
	if (x->next != NULL && st_resume_place(x->next).end <= st_log_recovery_point(l))
		replace_point(l, &x->next);
	if (x->next == NULL || l->hot->epochs_dirty) {
		l->dir->resume.ready += end_round(l);
		return;
	}
	RK_RARE("resume: a point waits for the leader epoch checkpoint");
	add_lag(l, end_round(l));
	x->cycle = 0;
}

/* The log's snapshot has its producers, so the point stays small while the log is cold. An index that was rebuilt for a
 * reader may not be synced. */
void
st_resume_settled(struct st_log *l)
{
	const struct st_resume_point *had = l->entry->resume;
	struct st_segment *s = st_resume_last_segment(l);

	rk_assert(l->hot->settled && st_log_recovery_point(l) == l->end);
	if (s == NULL || s->rebuilt || (had == NULL && s->bytes <= rk_min(TINY, st_resume_bytes / 8)))
		return;
	struct st_resume_point *p = st_resume_make(l, s, false);
	if (p != NULL && (had == NULL || had->len != p->len || memcmp(had->bytes, p->bytes, p->len) != 0))
		replace_point(l, &p);
	st_resume_free(l->dir, &p);
}

void
st_resume_leave(struct st_log *l)
{
	struct st_resume_dir *r = &l->dir->resume;

	r->ready += take_lag(l);
	r->ready += end_round(l);
	r->rounds -= l->hot->resume.asked;
}

/* --- dropping points */

void
st_resume_cut(struct st_dir *d, struct st_entry *e, int64_t offset)
{
	struct st_resume_log *x = e->log == NULL || e->log->hot == NULL ? NULL : &e->log->hot->resume;

	if (x != NULL && x->next != NULL && st_resume_place(x->next).end > offset) {
		RK_RARE("resume: a log is truncated while a round takes its point");
		st_resume_free(d, &x->next);
	}
	if (e->resume != NULL && st_resume_place(e->resume).end > offset)
		st_resume_free(d, &e->resume);
}

void
st_resume_distrust(struct st_log *l, const struct st_segment *s)
{
	st_resume_cut(l->dir, l->entry, s->base);
	if (l->entry->recovery <= s->base)
		return;
	st_resume_invalidate(l->dir);
	(void)!st_resume_remove_stale(l->dir); /* or else with the next checkpoint */
}

/* --- starting rounds and writes */

static void
ask(struct st_log *l)
{
	rk_assert(!l->hot->resume.asked && l->hot->resume.lag > 0);
	l->hot->resume.asked = true;
	l->dir->resume.rounds++;
	st_log_sync_files(l);
}

static struct st_resume_log *
next_lagger(struct st_resume_dir *r)
{
	struct st_resume_log *x = rk_of(r->lagging.next, struct st_resume_log, in);

	rk_assert(r->laggers > 0);
	rk_list_del(&x->in);
	rk_list_add(&r->lagging, &x->in);
	return x;
}

/* Logs with less than half the average are left alone, so that many quiet logs are not synced for a few busy ones. */
static void
ask_largest(struct st_resume_dir *r, uint64_t wanted)
{
	for (int64_t i = rk_limit_clamp(RESUME_CANDIDATES, r->laggers); i > 0; i--) {
		if (r->laggers == 0 || rk_limit_reached(RESUME_SYNCS, r->rounds) || r->ready + r->taken >= wanted)
			return;
		struct st_resume_log *x = next_lagger(r);
		if (!x->asked && x->lag >= r->lag / r->laggers / 2) {
			RK_RARE("resume: a round is started at the limit");
			ask(x->log);
		}
	}
}

static void
ask_far_behind(struct st_dir *d)
{
	struct st_resume_dir *r = &d->resume;

	while (!rk_limit_reached(RESUME_SYNCS, r->rounds)
	    && (r->unexamined = (uint32_t)rk_min(r->unexamined, r->laggers)) > 0) {
		struct st_resume_log *x = next_lagger(r);
		r->unexamined--;
		if (!x->asked && x->lag > limit_of(d) / FAR_DIVISOR && !x->log->rules->cached) {
			r->due = true;
			ask(x->log);
		}
	}
}

void
st_resume_catch_up(struct st_dir *d)
{
	d->resume.unexamined = d->resume.laggers;
	ask_far_behind(d);
}

void
st_resume_flush(struct st_dir *d)
{
	struct st_resume_dir *r = &d->resume;

	if (!d->failed)
		ask_far_behind(d);
	if (d->failed || (!r->due && uncovered(r) < st_resume_bytes / 4 * 3) || rk_now(d->env) < r->retry_ms)
		return;
	uint64_t limit = limit_of(d), wanted = limit / 4 * 3;
	if (uncovered(r) >= limit)
		ask_largest(r, wanted);
	if (r->ready < wanted && !(r->due && r->rounds == 0))
		return;
	/* The reserve of a full disk is for deletions, and after one of those st_dir_tick saves first. */
	if (r->saving != NULL || d->later[ST_RECOVERY_POINT] != NULL || d->tight || (d->save_due && d->stale))
		return;
	if (st_dir_save_points_later(d) != RK_OK)
		r->retry_ms = rk_now(d->env) + ST_FULL_RETRY_MS;
}
