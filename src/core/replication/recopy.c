/* recopy.c - see recopy.h. */
#include "src/core/replication/recopy.h"
#include "base/formats/clock.h"
#include "base/logging/rare.h"
#include "src/core/inside.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/replica.h"
#include "src/meta/configs.h"
#include "storage/integrity/stale.h"
#include "storage/tiered/tiered.h"

/* A leader keeps tombstones for HOLD_MS after a follower's last progress. Followers of any release rely on that. */
enum { HOLD_MS = 3600000, PAUSE_MAX_MS = HOLD_MS / 2, WAIT_MS = 60000, DOUBLINGS_MAX = 16 };

int64_t
core_recopy_needed_from(const struct core_partition *p)
{
	int64_t offset = INT64_MAX;

	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++) {
		const struct core_follower *f = &p->set->isr.follower[i];
		if (f->catching_up && rk_now(core_of(p)->env) - f->progress_ms < HOLD_MS)
			offset = rk_min(offset, f->end);
	}
	return offset;
}

/* --- a copy from an empty log */

static bool
is_empty(const struct core_partition *p)
{
	return p->log == NULL || st_log_local_start(p->log) == st_log_end(p->log);
}

/* From here on, the leader may have removed tombstones whose records the copy already has. */
static void
interrupt(struct core_partition *p)
{
	struct core_recopy *r = &p->follow->recopy;

	r->safe_end = core_fork_epoch(p) > r->epoch ? 0 : rk_min(r->safe_end, r->source_cleaned);
	r->resumed_at = core_end(p);
	r->epoch = p->leader_epoch;
}

void
core_recopy_fetching(struct core_partition *p)
{
	struct core_recopy *r = &p->follow->recopy;

	if (is_empty(p)) {
		r->began_ms = rk_now(core_of(p)->env);
		r->safe_end = r->source_cleaned = INT64_MAX;
		r->resumed_at = 0;
		r->epoch = p->leader_epoch;
		r->reached_high = r->warned = false;
	} else if (r->epoch != p->leader_epoch) {
		interrupt(p);
	} else {
		return;
	}
	r->progress_ms = rk_now(core_of(p)->env);
}

/* A Kafka leader does not wait for a copy, so only short pauses are allowed at first. The limit doubles, so that a
 * throttled copy ends. */
static bool
has_paused(const struct core_partition *p)
{
	const struct core_recopy *r = &p->follow->recopy;
	int64_t now_ms = rk_now(core_of(p)->env), safe_ms = core_conf(p)->delete_retention_ms / 2;
	int64_t lag_ms = rk_min(core_of(p)->conf->replica_lag_time_max_ms, PAUSE_MAX_MS);
	int64_t pause_ms = rk_max(safe_ms, rk_max(lag_ms, 1) << r->restarts);

	return now_ms - r->progress_ms >= rk_min(pause_ms, PAUSE_MAX_MS);
}

/* Another attempt would take as long. */
static void
warn_if_slow(struct core_partition *p)
{
	struct core_recopy *r = &p->follow->recopy;

	if (r->warned || !p->topic->rules.compact
	    || rk_now(core_of(p)->env) - r->began_ms <= core_conf(p)->delete_retention_ms)
		return;
	r->warned = true;
	rk_say(RK_WARN, "%s-%d: copying the log takes longer than delete.retention.ms. If the leader (broker %d) runs Apache "
	    "Kafka or an earlier release, this replica can miss tombstones and transaction markers. In that case raise the "
	    "config, then remove this replica and add it again.", p->topic->name.at, p->index, p->leader);
}

/* Without compaction the gap may be a loss on the leader, so the former log is left to the operator. */
static void
release_former_log(struct core_partition *p)
{
	struct core_recopy *r = &p->follow->recopy;

	if (r->released || p->log == NULL || p->broken || !p->topic->rules.compact)
		return;
	r->released = true;
	uint32_t deleted = st_stale_release(p->log);
	if (deleted > 0)
		rk_say(RK_INFO, "%s-%d is in sync again. Deleted the %" PRIu32 " saved segment(s) of its former log.",
		    p->topic->name.at, p->index, deleted);
}

void
core_recopy_appended(struct core_partition *p, int64_t high, int64_t cleaned)
{
	struct core_recopy *r = &p->follow->recopy;

	r->source_cleaned = rk_min(r->source_cleaned, cleaned);
	if (has_paused(p))
		interrupt(p);
	r->progress_ms = rk_now(core_of(p)->env);
	r->wait_until_ms = 0;
	/* A mirror's leader keeps appending gaps, so it waits for followers at its high watermark too. */
	r->reached_high |= st_log_end(p->log) >= high && p->topic->mirror == NULL;
	if (p->follow->electable && st_log_end(p->log) >= high)
		core_recopy_rejoined(p);
}

void
core_recopy_restarted(struct core_partition *p)
{
	struct core_recopy *r = &p->follow->recopy;

	*r = (struct core_recopy){ .restarts = (uint8_t)rk_min(r->restarts + 1, DOUBLINGS_MAX),
		.former_high = r->former_high, .former_known = r->former_known };
}

void
core_recopy_rejoined(struct core_partition *p)
{
	p->follow->recopy.safe_end = 0;
	p->follow->recopy.restarts = 0;
	p->follow->recopy.former_high = 0;
	p->follow->recopy.former_known = true;
	release_former_log(p);
}

void
core_recopy_replaces(struct core_partition *p, int64_t high)
{
	p->follow->recopy.former_high = rk_max(p->follow->recopy.former_high, high);
}

/* A saved log ends before a gap from compaction, so all of it was committed. A mirror truncates committed records. */
int64_t
core_recopy_former_high(struct core_partition *p)
{
	struct core_recopy *r = &p->follow->recopy;

	if (!r->former_known && p->log != NULL)
		core_recopy_replaces(p, st_stale_end(p->log));
	r->former_known = true;
	return r->former_high > core_end(p) && !core_read_only(p) ? r->former_high : 0;
}

/* --- gaps */

struct fetched {
	int64_t gap;        /* the first offset that may be missing; -1: none */
	int64_t gap_end;    /* after the last such offset */
	int64_t newest_ms;  /* the largest timestamp */
	int64_t horizon_ms; /* the earliest delete horizon */
};

static struct fetched
scan(const uint8_t *batches, int32_t len, int64_t next)
{
	struct fetched s = { .gap = -1, .newest_ms = -1, .horizon_ms = INT64_MAX };

	for (const uint8_t *b = batches; b < batches + len; b += kp_batch_bytes(b)) {
		bool thinned = kp_batch_count(b) <= kp_batch_last_delta(b);
		if (thinned || kp_batch_base(b) > next) {
			s.gap = s.gap < 0 ? next : s.gap;
			s.gap_end = thinned ? kp_batch_last(b) + 1 : kp_batch_base(b);
		}
		if ((kp_batch_attr(b) & KP_ATTR_HORIZON) != 0)
			s.horizon_ms = rk_min(s.horizon_ms, kp_batch_base_ms(b));
		s.newest_ms = rk_max(s.newest_ms, kp_batch_max_ms(b));
		next = kp_batch_last(b) + 1;
	}
	return s;
}

/* Only committed records are compacted, but a new leader's high watermark can be too low. A mirror's leader appends
 * the gaps of its source, and checks them itself. */
static bool
is_from_cleaner(struct core_partition *p, int64_t gap, int64_t high)
{
	return gap < high
	    || (!p->follow->electable && !core_read_only(p) && st_log_last_epoch(p->log) < p->leader_epoch);
}

/* Whatever the gap held was appended after this log's last record. The record's timestamp is the producer's, and the
 * file's date is also recent after an unfinished copy, so both must agree. Half of the time is left for clock skew. */
static bool
is_recent(struct core_partition *p, const struct fetched *s)
{
	const struct conf_topic *conf = core_conf(p);
	int64_t date_ms = rk_expiry_date(core_of(p)->env);
	int64_t stamp_ms = st_stale_last_timestamp(p->log), file_ms = st_log_written_ms(p->log);
	int64_t last_ms = file_ms < 0 ? stamp_ms : rk_min(stamp_ms, file_ms);
	int64_t ahead_ms = conf->message_timestamp_type == CONF_CREATE_TIME ? conf->message_timestamp_after_max_ms : 0;

	if (date_ms <= 0 || last_ms <= 0 || rk_max(stamp_ms, file_ms) - date_ms > RK_CLOCK_SKEW_MAX_MS)
		return false;
	date_ms = rk_max(rk_max(date_ms, last_ms), s->newest_ms);
	return date_ms - last_ms < (conf->delete_retention_ms - ahead_ms) / 2 && date_ms < s->horizon_ms
	    && meta_delete_retention_since_ms(core_of(p)->image) + 2 * RK_CLOCK_SKEW_MAX_MS < last_ms;
}

/* A replica that lacks committed records is no longer electable, and the metadata will soon say so. Only one that has
 * lost records can stay in the ELR, so the wait is limited. */
static bool
waits(struct core_partition *p)
{
	struct core_recopy *r = &p->follow->recopy;
	struct rk_env *env = core_of(p)->env;

	if (r->wait_until_ms == 0)
		r->wait_until_ms = rk_now(env) + WAIT_MS;
	return (p->follow->electable || env->peer_clocks.state == RK_PEER_CLOCKS_AWAITED) && rk_now(env) < r->wait_until_ms;
}

/* The marker of a committed transaction goes when its records have, which a later record at any offset can cause. */
static bool
leaves_transaction_open(struct core_partition *p, const uint8_t *batches, int32_t len)
{
	int64_t before = p->follow->recopy.resumed_at;
	const struct st_producers *all = st_log_producers(p->log);

	if (all == NULL || st_producers_first_open(all) < 0 || st_producers_first_open(all) >= before)
		return all == NULL;
	for (const struct st_producer *s = st_producers_walk(all, NULL); s != NULL; s = st_producers_walk(all, s)) {
		bool pending = s->txn_first >= 0 && s->txn_first < before;
		for (const uint8_t *b = batches; pending && b < batches + len; b += kp_batch_bytes(b))
			pending = (kp_batch_attr(b) & KP_ATTR_CONTROL) == 0 || kp_batch_count(b) == 0 || kp_batch_producer(b) != s->id;
		if (pending)
			return true;
	}
	return false;
}

int32_t
core_recopy_part(const struct core_partition *p, const uint8_t *batches, int32_t len)
{
	int32_t n = 0;

	while (n < len && kp_batch_last(batches + n) < p->follow->recopy.safe_end)
		n += (int32_t)kp_batch_bytes(batches + n);
	return n > 0 ? n : len;
}

enum core_recopy_verdict
core_recopy_judge(struct core_partition *p, const uint8_t *batches, int32_t len, int64_t high)
{
	struct core_recopy *r = &p->follow->recopy;

	rk_assert(len > 0);
	if (is_empty(p))
		return CORE_RECOPY_APPEND;
	struct fetched s = scan(batches, len, st_log_end(p->log));
	if (s.gap < 0 || !is_from_cleaner(p, s.gap, high))
		return CORE_RECOPY_APPEND;
	if (has_paused(p) || (r->reached_high && s.gap < high))
		interrupt(p);
	if (s.gap_end <= r->safe_end && !leaves_transaction_open(p, batches, len)) {
		warn_if_slow(p);
		return CORE_RECOPY_APPEND;
	}
	if (is_recent(p, &s))
		return CORE_RECOPY_APPEND;
	RK_RARE("follower: compaction may have passed it");
	if (waits(p))
		return CORE_RECOPY_WAIT;
	core_recopy_replaces(p, st_log_end(p->log));
	return CORE_RECOPY_RESTART;
}
