/* log_gaps.c - tells a gap that compaction left between two segments from the lost end of a segment.
 *
 * A segment is rolled without a sync, so after a power cut its end may be missing while its successor is there.
 * Recovery must cut the log at such a gap, and must keep everything behind a gap that the cleaner made. cleanup.policy
 * cannot tell which one it is, because it may have changed since. So the manifest has the offset gaps_end: every
 * segment that begins above it began at the end of the one before. It is raised before a gap is made on purpose, and
 * lowered when the log is cut. An imported log gets it at its first roll. */
#include "storage/log/log_in.h"

static void
set_end(struct st_log *l, int64_t base)
{
	l->entry->gaps_end = base;
	st_manifest_note(l->dir, l->entry);
	l->gaps_edit = l->dir->manifest->edits + 1;
}

void
st_gaps_allow(struct st_log *l, int64_t base)
{
	if (base > l->entry->gaps_end)
		set_end(l, base);
}

void
st_gaps_lower(struct st_log *l)
{
	if (l->entry->gaps_end > st_log_active(l)->base)
		set_end(l, st_log_active(l)->base);
}

enum rk_err
st_gaps_before_roll(struct st_log *l, int64_t base)
{
	rk_assert(base >= l->end);
	st_gaps_lower(l); /* an earlier roll may have failed after it had raised the offset */
	if (l->entry->gaps_end < 0)
		set_end(l, st_log_active(l)->base);
	enum rk_err err = base == l->end ? RK_OK : st_log_sync_wait(l);
	if (err == RK_OK && base > l->end)
		st_gaps_allow(l, base);
	return err == RK_OK && l->gaps_edit > l->dir->manifest->durable ? st_manifest_commit(l->dir) : err;
}

/* Without the offset, the log was written by Kafka or an earlier release, and only the config is left to go by. */
bool
st_gaps_allowed(const struct st_log *l, int64_t base)
{
	return base <= l->entry->cleaned || (l->entry->gaps_end >= 0 ? base <= l->entry->gaps_end : l->rules->compact);
}
