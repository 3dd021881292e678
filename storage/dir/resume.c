/* resume.c - takes and drops the resume points of logs. See resume.h. */
#include "storage/log/log_in.h"
#include "base/logging/rare.h"
#include "storage/log/retired.h"

enum { PRODUCER_BYTES = 160 }; /* in a point, at most */

uint64_t st_resume_producer_bytes = ST_RESUME_PRODUCER_BYTES;

/* --- taking points */

static bool
producers_fit(const struct st_log *l)
{
	if (l->hot->producers == NULL)
		return false;
	uint64_t others = l->dir->resume.point_bytes - (l->entry->resume == NULL ? 0 : l->entry->resume->len);
	if (others + (uint64_t)st_producers_stored(l->hot->producers) * PRODUCER_BYTES <= st_resume_producer_bytes)
		return true;
	RK_RARE("resume: a point has no room for the producers");
	return false;
}

void
st_resume_round_begins(struct st_log *l)
{
	struct st_resume_log *x = &l->hot->resume;
	struct st_segment *s = st_resume_last_segment(l);

	rk_assert(l->sync == NULL);
	st_resume_free(l->dir, &x->next);
	if (s == NULL)
		return;
	x->next = st_resume_make(l, s, producers_fit(l));
	if (s->offsets.synced < s->offsets.written || s->times.synced < s->times.written)
		st_durable_written(s, ST_FILE_RECORDS | ST_FILE_INDEXES);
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

void
st_resume_round_over(struct st_log *l)
{
	struct st_resume_log *x = &l->hot->resume;

	if (x->next != NULL && st_resume_place(x->next).end <= st_log_recovery_point(l))
		replace_point(l, &x->next);
	st_resume_free(l->dir, &x->next);
}

/* The log's snapshot has its producers, so the point stays small while the log is cold. An index that was rebuilt for a
 * reader may not be synced. */
void
st_resume_settled(struct st_log *l)
{
	const struct st_resume_point *had = l->entry->resume;
	struct st_segment *s = st_resume_last_segment(l);

	rk_assert(l->hot->settled && st_log_recovery_point(l) == l->end);
	if (s == NULL || s->rebuilt)
		return;
	struct st_resume_point *p = st_resume_make(l, s, false);
	if (had == NULL || had->len != p->len || memcmp(had->bytes, p->bytes, p->len) != 0)
		replace_point(l, &p);
	st_resume_free(l->dir, &p);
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
	if (e->resume == NULL || st_resume_place(e->resume).end <= offset)
		return;
	st_resume_free(d, &e->resume);
	if (d->resume.saving != NULL && d->resume.cursor.state != ST_RESUME_COVERED) /* it may have the point already */
		d->resume.saving->cancelled = true;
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
