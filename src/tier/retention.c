/* retention.c - total retention raises the leader's log start; local retention deletes copied segments. */
#include "base/formats/clock.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "src/core/problems.h"
#include "src/core/upkeep/shared_retention.h"
#include "src/core/replication/mirror.h"
#include "src/core/replication/follow.h"
#include "src/tier/inside.h"

enum { SAME_AS_TOTAL = -2 };

int64_t
tier_local_limit(int64_t local, int64_t total)
{
	return local == SAME_AS_TOTAL ? total : local;
}

/* The end of the known deletions. A disabling explains no hole that follows a later copy, because the copies after
 * that one may be missing from the bucket. The catalog does not tell which of its deletions were a disabling's. */
static int64_t
deleted_end(const struct tier_replica *r, const struct st_remote_segment *before_hole)
{
	const struct st_history *h = tier_history(r);
	int64_t end = h == NULL ? 0 : rk_max(h->deleted_end, r->discarded_end);

	if (before_hole != NULL && before_hole->event_ms > r->discard.copied_ms && end <= r->discard.end)
		end = 0;
	return rk_min(rk_max(end, r->found_start), r->chain.key.local_start);
}

/* The log start passes a hole only below a known deletion, which this replica has missed. That the store lacks the
 * records is no evidence, because the bucket may be an unfinished copy. */
int64_t
tier_readable_start(const struct tier_replica *r)
{
	const struct tier_chain *c = &r->chain;
	int64_t start = rk_max(c->key.start, c->uploaders_start), limit = deleted_end(r, NULL), hole;

	while ((hole = tier_chain_covered(c, start, limit)) < limit) {
		uint32_t next = tier_chain_find(c, hole);
		int64_t end = deleted_end(r, hole > start ? c->link[next - 1].segment : NULL);
		if (end <= hole)
			break;
		RK_RARE("tier: the log start passes a hole that a deletion left");
		start = next < c->count ? rk_min(c->link[next].from, end) : end;
	}
	return start;
}

/* A segment that overlaps its neighbor counts as empty, so that retention.bytes errs on the side of keeping. */
static int64_t
own_bytes(const struct tier_link *l)
{
	return l->from == l->segment->start && l->to == l->segment->end ? l->segment->bytes : 0;
}

/* retention.ms stops at a hole, because the age of its records is unknown. */
static int64_t
retained_start(const struct tier_replica *r, const char **reason)
{
	const struct core_partition *p = r->at;
	const struct st_rules shared = core_shared_retention(p), *rules = &shared, *own = &p->topic->rules;
	const struct tier_chain *c = &r->chain;
	const struct conf_topic *conf = p->topic->conf;
	int64_t start = tier_readable_start(r), now = rk_expiry_date(r->tier->env);

	*reason = start == c->uploaders_start ? "a previous leader has deleted the earlier records"
					      : "the earlier records were deleted from remote storage";
	int64_t expirable = rk_min(c->copied_end, p->high);
	uint32_t first = tier_chain_find(c, start), end = tier_chain_find(c, expirable);
	int64_t rest = end == 0 || conf->retention_bytes < 0 ? 0 : st_log_bytes_from(p->log, c->link[end - 1].to, NULL);
	for (uint32_t i = first; conf->retention_bytes >= 0 && i < end; i++)
		rest += own_bytes(&c->link[i]);
	for (uint32_t i = first; rules->delete_old && i < end; i++) {
		rest -= own_bytes(&c->link[i]);
		bool gone_at_source = c->link[i].to <= core_mirror_source_start(p);
		int64_t max_bytes = gone_at_source && own->retention_bytes < 0 ? conf->retention_bytes : rules->retention_bytes;
		int64_t max_ms = gone_at_source && own->retention_ms < 0 ? conf->retention_ms : rules->retention_ms;
		if (max_bytes >= 0 && rest >= max_bytes)
			*reason = "the log exceeded retention.bytes";
		else if (max_ms >= 0 && c->link[i].from <= start && c->link[i].segment->max_ms < now - max_ms)
			*reason = "the earlier records are older than retention.ms";
		else
			break;
		start = c->link[i].to;
	}
	return start;
}

/* An owner would also roll and copy the local segments, and retention would then apply to them. */
int64_t
tier_retained_start(const struct tier_replica *r)
{
	const struct core_partition *p = r->at;
	const struct st_rules shared = core_shared_retention(p), *rules = &shared;
	int64_t start = retained_start(r, &(const char *){ NULL }), now = rk_expiry_date(r->tier->env);

	if (r->tier->stats.owner != TIER_OWNER_OTHER || !rules->delete_old || start < r->chain.copied_end)
		return start;
	int64_t rest = st_log_bytes_from(p->log, st_log_segment_at(p->log, start).start, NULL);
	while (start < st_log_end(p->log)) {
		struct st_local_segment s = st_log_segment_at(p->log, start);
		rest -= s.bytes;
		if ((rules->retention_bytes < 0 || rest < rules->retention_bytes)
		    && (rules->retention_ms < 0 || st_log_segment_ms(p->log, s.start) >= now - rules->retention_ms))
			break;
		start = s.end;
	}
	return start;
}

/* The latest leader epoch from which on the log has at least that many bytes; or -1. */
static int32_t
epoch_of_newest_bytes(const struct tier_replica *r, int64_t bytes)
{
	const struct tier_chain *c = &r->chain;
	uint32_t i = tier_chain_find(c, c->copied_end);
	int64_t offset = c->copied_end;

	for (bytes -= st_log_bytes_from(r->at->log, offset, NULL); bytes > 0 && i > 0; offset = c->link[i].from)
		bytes -= own_bytes(&c->link[--i]);
	return bytes > 0 ? -1 : st_log_epoch_at(r->at->log, rk_min(offset, st_log_end(r->at->log) - 1));
}

/* Only offsets above the log start can be restored, so it waits until the abandoned records have expired too. */
static int64_t
spare_abandoned(struct tier_replica *r, int64_t start)
{
	const struct tier_chain *c = &r->chain;
	int64_t readable = tier_readable_start(r);

	if (start <= readable || tier_needs_audit(r))
		return readable;
	if (tier_branch(r) == NULL)
		return start;
	const struct st_rules rules = core_shared_retention(r->at);
	int64_t first = tier_abandoned_unexpired(r,
	    rules.retention_ms < 0 ? INT64_MIN : rk_expiry_date(r->tier->env) - rules.retention_ms,
	    rules.retention_bytes < 0 ? -1 : epoch_of_newest_bytes(r, rules.retention_bytes));
	if (first >= start)
		return start;
	uint32_t i = tier_chain_find(c, first);
	return i == 0 ? readable : rk_max(readable, c->link[i - 1].to);
}

/* A copy of a cluster may have outdated configs, so only the owner applies them. It goes on while the store is down. */
void
tier_expire(struct tier_replica *r)
{
	const struct tier_chain *c = &r->chain;
	const char *reason;

	if (r->tier->stats.owner != TIER_OWNER_SELF || core_configs_outdated(r->tier->core))
		return;
	if (tier_chain_covered(c, c->key.start, c->key.local_start) < c->key.local_start
	    && (!tier_sync(r) || tier_needs_recovery(r))) {
		RK_RARE("tier: retention waits for the search of a hole");
		return;
	}
	int64_t start = spare_abandoned(r, retained_start(r, &reason));
	uint32_t first = tier_chain_find(c, start);
	if (first < c->count)
		core_problem_timestamp(r->at, c->link[first].segment->max_ms, c->link[first].to);
	if (start > c->key.start && core_raise_start(r->at, start, CORE_KEEP_SEGMENTS))
		core_log_tiered_start(r->at, reason);
}

/* The leader may still have records on its disk whose remote copy was deleted, so its log start does not tell. */
void
tier_follow_deletions(struct tier_replica *r)
{
	const struct core_follow *f = r->at->follow;

	if (tier_readable_start(r) <= r->chain.key.start || f == NULL || !f->electable
	    || r->tier->stats.owner != TIER_OWNER_SELF || !tier_sync(r) || tier_needs_recovery(r))
		return;
	if (core_raise_start(r->at, tier_readable_start(r), CORE_KEEP_SEGMENTS))
		core_log_tiered_start(r->at, "the earlier records were deleted from remote storage");
}

/* A segment that is put back after its local deletion leaves such a hole. Readers wait until the segments before the
 * hole are deleted again, and then get remote records. */
bool
tier_may_skip(void *partition, int64_t from, int64_t to, bool explained)
{
	struct tier_replica *r = ((struct core_partition *)partition)->tier;

	if (r == NULL)
		return true;
	const struct st_remote_partition id = tier_partition(r);
	const struct tier_chain *c = tier_loaded(r->tier, &id) ? tier_chain(r) : NULL;
	if (c == NULL || c->copied_end < to)
		return c != NULL;
	bool has_records = !explained;
	for (uint32_t i = tier_chain_find(c, from); i < c->count && c->link[i].to <= to; i++)
		has_records |= c->link[i].segment->start >= from;
	if (!has_records)
		return true;
	tier_report(r->tier, r, RK_OBJECT_OK, "the local log lacks offsets %" PRId64 " to %" PRId64 ", which remote storage "
	    "has. Reads of them wait until the earlier local segments are deleted, for which this cluster must own the key "
	    "prefix.", from, to - 1);
	r->hole_end = rk_max(r->hole_end, to);
	tier_schedule_later(r);
	return false;
}

/* Kafka's followers need a whole segment of the lineage. An unclean election can leave none at the local start. */
static bool
lacks_whole_segment(const struct tier_chain *c)
{
	uint32_t last = tier_chain_find(c, c->key.local_start - 1);

	return c->key.start < c->key.local_start && c->copied_end == c->key.local_start && last < c->count
	    && c->link[last].to < c->link[last].segment->end;
}

static int64_t
expiry_ms(int64_t written_ms, int64_t retention_ms)
{
	return retention_ms < 0 || written_ms >= INT64_MAX - retention_ms ? INT64_MAX : written_ms + retention_ms + 1;
}

/* When local retention passes the first segment; 0: it has already. */
static int64_t
local_expiry_ms(const struct core_partition *p, struct st_local_segment s)
{
	const struct conf_topic *conf = p->topic->conf;
	int64_t max_ms = tier_local_limit(conf->local_retention_ms, conf->retention_ms);
	int64_t max_bytes = tier_local_limit(conf->local_retention_bytes, conf->retention_bytes);

	if (s.end <= st_log_start(p->log) || (max_bytes >= 0 && st_log_bytes(p->log) - s.bytes >= max_bytes))
		return 0;
	return max_ms < 0 ? INT64_MAX : expiry_ms(st_log_segment_ms(p->log, s.start), max_ms);
}

int64_t
tier_retention_due_ms(const struct tier_replica *r)
{
	const struct core_partition *p = r->at;
	const struct st_rules shared = core_shared_retention(p), *rules = &shared;
	struct st_local_segment s = st_log_segment_at(p->log, 0);
	/* A mirror's rules lack the limit that applies once its source has deleted the records. */
	int64_t max_ms = p->topic->rules.retention_ms < 0 ? p->topic->conf->retention_ms : rules->retention_ms;
	int64_t due_ms = INT64_MAX;

	if (rules->uploads && (!s.active || s.bytes > 0)) {
		bool unreadable = st_log_segment_ms(p->log, s.start) == INT64_MAX || tier_copied_damage(r, false) >= 0;
		due_ms = unreadable || (p->leads && lacks_whole_segment(&r->chain)) ? 0 : local_expiry_ms(p, s);
	}
	if (p->leads && rules->delete_old && r->chain.count > 0)
		due_ms = rk_min(due_ms, expiry_ms(r->chain.link[0].segment->max_ms, max_ms));
	return due_ms;
}

void
tier_trim_local(struct tier_replica *r)
{
	struct core_partition *p = r->at;
	uint32_t deleted = 0;

	while ((p->topic->rules.uploads || r->hole_end > 0) && r->tier->writable && p->move == NULL) {
		struct st_local_segment s = st_log_segment_at(p->log, 0);
		if (!p->topic->rules.uploads && (s.active || s.end > r->hole_end))
			break;
		if (s.end > p->high || (s.active ? s.bytes == 0 : s.end > r->chain.copied_end))
			break;
		/* Offsets below the log start may have no copy, so a crash must not bring them back. A full disk may never
		 * save the start, so a proved copy of them suffices too. */
		if (rk_max(st_log_start_kept(p->log), s.start) < st_log_start(p->log)) {
			RK_RARE("tier: a local deletion waits for a durable log start");
			st_log_keep_start(p->log);
			tier_schedule_later(r);
			if (s.active)
				break;
		}
		bool due = s.end <= r->hole_end || s.start <= tier_copied_damage(r, true)
		    || local_expiry_ms(p, s) <= rk_expiry_date(r->tier->env);
		if (s.active && (due || (p->leads && lacks_whole_segment(&r->chain))))
			st_log_roll_active(p->log);
		if (s.active || !due || !tier_sync(r) || !tier_copy_is_proved(r, s.end))
			break;
		if (!core_delete_local_segment(p)) {
			RK_RARE("tier: the deletion of a local segment is postponed");
			tier_schedule_later(r);
			break;
		}
		if (rk_limit_reached(TIER_LOCAL_DELETIONS, ++deleted)) {
			tier_schedule(r);
			break;
		}
	}
	if (deleted > 0)
		core_log_local_deletion(p, deleted);
}
