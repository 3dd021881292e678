/* damage.c - a local segment that cannot be copied, because it is damaged.
 *
 * The scrub finds the damaged ranges and repairs them from other replicas. A range that no other replica has is
 * copied as it is, and the manifest names it. While another replica may have it, copying waits: that
 * replica would delete its intact segment as soon as the store had one with the same offsets. */
#include "base/formats/clock.h"
#include "src/core/partition/offsets.h"
#include "src/core/upkeep/scrub.h"
#include "src/core/upkeep/shared_retention.h"
#include "src/tier/inside.h"
#include "storage/integrity/damage.h"

void
tier_damage_found(struct tier_replica *r, int64_t segment)
{
	if (r->damaged_segment != segment)
		r->damaged_ms = rk_now(r->tier->env);
	r->damaged_segment = segment;
	core_scrub_segment(r->at, segment);
}

static const struct st_damage *
first_range(const struct st_log *log, int64_t segment)
{
	const struct st_damage *d;

	for (uint32_t i = 0; (d = st_log_damage(log, i)) != NULL; i++)
		if (d->segment == segment && d->scrubbed)
			return d;
	return NULL;
}

/* tier_expire passes only copied segments. True: the log start has passed this one, which was written by that time. */
static bool
expire(struct tier_replica *r, struct st_local_segment s, int64_t written_ms)
{
	struct core_partition *p = r->at;
	const struct st_rules shared = core_shared_retention(p), *rules = &shared;
	const char *reason;

	if (!rules->delete_old || core_configs_outdated(r->tier->core) || st_log_start(p->log) < s.start)
		return false;
	if (rules->retention_bytes >= 0 && st_log_bytes_from(p->log, s.end, NULL) >= rules->retention_bytes)
		reason = "the log exceeded retention.bytes";
	else if (rules->retention_ms >= 0 && written_ms < rk_expiry_date(r->tier->env) - rules->retention_ms)
		reason = "the earlier records are older than retention.ms";
	else
		return false;
	if (!core_raise_start(p, s.end, CORE_KEEP_SEGMENTS))
		return false;
	core_log_tiered_start(p, reason);
	tier_schedule(r);
	return true;
}

static bool
nobody_can_supply(const struct tier_replica *r, const struct st_damage *d)
{
	return d->end_offset <= core_committed_start(r->at) || core_others_end(r->at, r->damaged_ms) <= d->first_offset;
}

const struct st_damage *
tier_damage_to_copy(const struct tier_replica *r, int64_t segment, struct st_damaged_ranges *to)
{
	const struct st_damage *d;

	to->count = 0;
	if (!r->at->leads || r->damaged_segment != segment)
		return NULL;
	for (uint32_t i = 0; (d = st_log_damage(r->at->log, i)) != NULL; i++) {
		if (d->segment != segment || !d->scrubbed || d->fault == ST_UNREADABLE) /* a read error may be temporary */
			continue;
		if (!nobody_can_supply(r, d) || to->count == ST_DAMAGED_RANGES_MAX)
			return d;
		to->at[to->count++] = (struct st_damaged_range){ .pos = d->pos, .len = d->len,
			.first = (uint32_t)(d->first_offset - segment), .end = (uint32_t)(d->end_offset - segment) };
	}
	return NULL;
}

int64_t
tier_copied_damage(const struct tier_replica *r, bool irreparable)
{
	const struct st_damage *d;
	int64_t segment = -1;

	for (uint32_t i = 0; r->at->leads && (d = st_log_damage(r->at->log, i)) != NULL; i++)
		if (d->scrubbed && d->fault != ST_UNREADABLE && d->segment < r->chain.copied_end
		    && (!irreparable || nobody_can_supply(r, d)))
			segment = rk_max(segment, d->segment);
	return segment;
}

bool
tier_damage_blocks(struct tier_replica *r, struct st_local_segment s)
{
	struct core_partition *p = r->at;

	rk_assert(!s.active && s.end <= p->high);
	if (!p->leads)
		return st_log_lost_end(p->log, s.start) || first_range(p->log, s.start) != NULL;
	if (p->replicas > 1 && st_log_lost_end(p->log, s.start)) {
		if (r->damaged_segment != s.start) /* the scrub can repair what is only unreadable */
			tier_damage_found(r, s.start);
		if (!expire(r, s, rk_max(st_log_segment_ms(p->log, s.start), st_log_segment_ms(p->log, s.end))))
			tier_report(r->tier, r, RK_OBJECT_LOCAL, "copying waits, because this replica has lost the records just below "
			    "offset %" PRId64 ", or cannot read them. Move the leadership to a replica that has been in sync since they "
			    "were written. To give them up, reassign the partition to this broker alone.", s.end);
		return true;
	}
	if (r->damaged_segment != s.start)
		return false;
	if (core_scrub_verifying(p, s.start)) {
		tier_schedule_later(r);
		return true;
	}
	if (expire(r, s, st_log_segment_ms(p->log, s.start)))
		return true;
	struct st_damaged_ranges copied;
	const struct st_damage *d = tier_damage_to_copy(r, s.start, &copied);
	if (d == NULL)
		return false;
	if (nobody_can_supply(r, d))
		tier_report(r->tier, r, RK_OBJECT_LOCAL, "copying waits, because the segment at offset %" PRId64 " is damaged in "
		    "more than %d places. Restore it from a backup, or delete the records below offset %" PRId64 ".", s.start,
		    ST_DAMAGED_RANGES_MAX, s.end);
	else
		tier_report(r->tier, r, RK_OBJECT_LOCAL, "copying waits until the damaged offsets %" PRId64 " to %" PRId64 " are "
		    "repaired from another replica. Start the other replicas, and check that brokers may read the topic. To give "
		    "up these offsets, reassign the partition to this broker alone.", d->first_offset, d->end_offset - 1);
	return true;
}
