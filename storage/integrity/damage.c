/* damage.c - the known damage of a log: see damage.h.
 *
 * A range that the disk could not read does not restrict readers. The error may have been temporary, and a reader that
 * meets it gets no wrong data. */
#include "storage/integrity/damage.h"
#include "base/mem.h"
#include "storage/log/log_in.h"

/* Further ranges are logged by the scrub, and recorded by a later pass. */
enum { RANGES_MAX = 1024, SUSPICIONS_MAX = 1024 };

const struct st_damage *
st_log_damage(const struct st_log *l, uint32_t index)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return index < l->damage_count ? &l->damage[index] : NULL;
}

bool
st_log_has_damaged_end(const struct st_log *l)
{
	return l->hot != NULL && l->hot->damaged_end;
}

static struct st_suspicion *
suspicion_of(const struct st_log *l)
{
	struct st_dir *d = l->dir;

	for (struct st_suspicion *s = d->suspicion; s != NULL && s < d->suspicion + d->suspicions; s++)
		if (s->partition == l->entry->partition && strcmp(s->topic, l->entry->topic) == 0)
			return s;
	if (d->suspicions == SUSPICIONS_MAX)
		return d->suspicion;
	return rk_mem_room((void **)&d->suspicion, d->suspicions++, &d->suspicion_cap, sizeof *d->suspicion);
}

void
st_damage_suspect(struct st_log *l, int64_t segment, uint32_t pos, int64_t offset, enum st_fault fault)
{
	struct st_suspicion *s = suspicion_of(l);
	char path[PATH_MAX];

	rk_assert(fault != ST_SOUND);
	rk_say_limited(&l->dir->damage_lines, rk_now(st_log_env(l)), RK_ERROR,
	    "%s/%020" PRId64 ".log is corrupt near position %" PRIu32 " (offset %" PRId64 "): %s. The batch is not served. "
	    "The background scrub repairs it if another replica has it. Check the disk.",
	    st_log_path(l, path), segment, pos, offset, st_fault_text(fault));
	snprintf(s->topic, sizeof s->topic, "%s", l->entry->topic);
	s->partition = l->entry->partition;
	s->offset = rk_max(offset, segment); /* a read from a gap before the segment must not send the scrub to another */
}

bool
st_dir_take_suspicion(struct st_dir *d, struct st_suspicion *to)
{
	if (d->suspicions == 0)
		return false;
	*to = d->suspicion[--d->suspicions];
	return true;
}

static void
remove_range(struct st_log *l, uint32_t index)
{
	rk_assert(index < l->damage_count);
	l->damage_count--;
	memmove(&l->damage[index], &l->damage[index + 1], (l->damage_count - index) * sizeof *l->damage);
	if (l->damage_count > 0)
		return;
	rk_mem_put(l->damage);
	l->damage = NULL;
}

void
st_damage_clear(struct st_log *l, int64_t segment, uint32_t pos, uint32_t end)
{
	for (uint32_t i = l->damage_count; pos < end && i-- > 0;) {
		const struct st_damage *d = &l->damage[i];
		if (d->segment == segment && d->pos < end && d->pos + d->len > pos)
			remove_range(l, i);
	}
}

bool
st_damage_add(struct st_log *l, const struct st_damage *d)
{
	uint32_t at = 0;

	rk_assert(d->len > 0 && d->first_offset <= d->end_offset && d->fault != ST_SOUND);
	for (uint32_t i = 0; i < l->damage_count; i++) {
		const struct st_damage *known = &l->damage[i];
		if (known->segment == d->segment && known->pos == d->pos && known->len == d->len
		    && (known->scrubbed || !d->scrubbed))
			return false;
	}
	st_damage_clear(l, d->segment, d->pos, d->pos + d->len);
	if (l->damage_count == RANGES_MAX)
		return true;
	while (at < l->damage_count && l->damage[at].first_offset < d->first_offset)
		at++;
	l->damage = rk_mem_grow(l->damage, (l->damage_count + 1) * sizeof *d);
	memmove(&l->damage[at + 1], &l->damage[at], (l->damage_count - at) * sizeof *d);
	l->damage[at] = *d;
	l->damage_count++;
	if (l->hot != NULL)
		st_log_forget_recent(l);
	return true;
}

void
st_damage_cancel_scrub(struct st_log *l, int64_t first, int64_t last)
{
	rk_assert(l->magic == ST_LOG_MAGIC && first <= last);
	if (l->scrubbed != NULL && l->scrubbed->segment >= first && l->scrubbed->segment <= last) {
		l->scrubbed->log = NULL;
		l->scrubbed = NULL;
	}
}

void
st_damage_forget(struct st_log *l, int64_t first, int64_t last)
{
	st_damage_cancel_scrub(l, first, last);
	for (uint32_t i = l->damage_count; i-- > 0;)
		if (l->damage[i].segment >= first && l->damage[i].segment <= last)
			remove_range(l, i);
}

const struct st_damage *
st_damage_before(const struct st_log *l, int64_t segment, int64_t offset)
{
	for (uint32_t i = l->damage_count; i-- > 0;) {
		const struct st_damage *d = &l->damage[i];
		if (d->segment == segment && d->end_offset <= offset && d->fault != ST_UNREADABLE)
			return d;
	}
	return NULL;
}

uint32_t
st_damage_limit(const struct st_log *l, int64_t segment, uint32_t pos, uint32_t end)
{
	for (uint32_t i = 0; i < l->damage_count; i++) {
		const struct st_damage *d = &l->damage[i];
		if (d->segment == segment && d->pos + d->len > pos && d->fault != ST_UNREADABLE)
			end = (uint32_t)rk_min(end, rk_max(d->pos, pos));
	}
	return end;
}

bool
st_damage_covers(const struct st_log *l, int64_t offset)
{
	for (uint32_t i = 0; i < l->damage_count; i++) {
		const struct st_damage *d = &l->damage[i];
		if (offset >= d->first_offset && offset < d->end_offset && d->fault != ST_UNREADABLE)
			return true;
	}
	return false;
}
