/* pace.c - the size and the time of fetches.
 *
 * A link is idle for one round trip between two fetches. A fetcher therefore asks for more until a response takes many
 * round trips, and stays with small responses where the round trip is short.
 *
 * A source that reads from tiered storage returns no records if the read takes longer than the fetch may wait, and
 * Kafka then abandons the read. A partition that is behind and gets nothing therefore asks for less, and waits
 * longer. */
#include "protocol/gen/fetch.h"
#include "src/mirror/inside.h"

enum {
	SIZE_MIN = 256 << 10, SIZE_USUAL = 4 << 20, SIZE_MOST = 64 << 20,
	ROUND_TRIPS = 16, SLOW_MS = 3000,
	BURSTS_PER_SECOND = 4,
	HELD_WAIT_MS = 10,  /* for held partitions, before the others are fetched without them */
	EMPTY_PAUSE_MS = 2, /* between empty fetches, if the source does not wait */
	SOURCE_THROTTLE_MAX_MS = 300000,
	CHECK_MS = 1000, STALLED_CHECKS_MAX = 30, SLOWNESS_MAX = 10, SLOW_SIZE_MIN = 16 << 10, SLOW_WAIT_MAX_MS = 16000,
};

static int64_t
broker_rate(const struct mirror_fetcher *f)
{
	return core_settings(f->mirror->set->core)->mirror_replication_throttled_rate;
}

/* The time until the debt is paid. It is capped, so that a new rate takes effect soon. */
static int64_t
bucket_wait_ms(struct mirror_bucket *b, int64_t rate, int64_t now_ms)
{
	double per_ms = (double)rk_max(rate, 1) / 1000, burst_ms = 1000.0 / BURSTS_PER_SECOND;

	b->debt_bytes -= per_ms * (double)(now_ms - b->at_ms);
	b->at_ms = now_ms;
	if (rate == INT64_MAX)
		b->debt_bytes = 0;
	else if (b->debt_bytes < -per_ms * burst_ms)
		b->debt_bytes = -per_ms * burst_ms;
	if (b->debt_bytes <= 0)
		return 0;
	return b->debt_bytes > per_ms * burst_ms ? (int64_t)burst_ms : 1 + (int64_t)(b->debt_bytes / per_ms);
}

static int64_t
throttle_ms(struct mirror_fetcher *f, int64_t now_ms)
{
	struct mirror *m = f->mirror;
	int64_t of_mirror = bucket_wait_ms(&m->bucket, m->conf.throttled_rate, now_ms);
	int64_t of_broker = bucket_wait_ms(&m->set->bucket, broker_rate(f), now_ms);

	return rk_max(of_mirror, of_broker);
}

int64_t
mirror_fetch_due_ms(struct mirror_fetcher *f, int64_t now_ms)
{
	int64_t due_ms = now_ms + throttle_ms(f, now_ms);

	if (!rk_list_empty(&f->phase[PHASE_HELD]))
		due_ms = rk_max(due_ms, f->held_ms + HELD_WAIT_MS);
	return rk_max(due_ms, f->resume_ms);
}

int32_t
mirror_fetch_bytes(const struct mirror_fetcher *f)
{
	const struct mirror *m = f->mirror;
	int64_t bytes = rk_min(f->size_bytes, m->conf.fetch_response_max_bytes);
	int64_t rate = rk_min(m->conf.throttled_rate, broker_rate(f));

	/* The other half is for batches that exceed a fetch, and for metadata. */
	bytes = rk_min(bytes, rk_budget_remote_limit(&m->set->env->budget) / 2 / m->set->fetchers);
	bytes = rk_min(bytes, rate / BURSTS_PER_SECOND);
	return (int32_t)rk_max(bytes, 1);
}

void
mirror_pace_reset(struct mirror_fetcher *f)
{
	f->size_bytes = f->timeouts > 0 ? SIZE_MIN : SIZE_USUAL;
	f->round_trip_ms = SLOW_MS;
}

void
mirror_pace_response(struct mirror_fetcher *f, const struct kp_fetch_res *res, int64_t now_ms)
{
	int64_t bytes = 0, took_ms = now_ms - f->sent_ms;

	for (int32_t i = 0; i < res->responses.len; i++)
		for (int32_t k = 0; k < res->responses.at[i].partitions.len; k++)
			bytes += rk_max(res->responses.at[i].partitions.at[k].records.len, 0);
	(void)throttle_ms(f, now_ms);
	f->mirror->bucket.debt_bytes += (double)bytes;
	f->mirror->set->bucket.debt_bytes += (double)bytes;
	f->resume_ms = bytes == 0 ? f->sent_ms + EMPTY_PAUSE_MS : 0;
	if (res->throttle_time_ms > 0)
		f->resume_ms = now_ms + rk_min(res->throttle_time_ms, SOURCE_THROTTLE_MAX_MS);
	f->response_had_room = bytes < mirror_fetch_bytes(f) / 2 && res->throttle_time_ms <= 0;
	if (bytes < mirror_fetch_bytes(f) / 2)
		return;
	if (took_ms > SLOW_MS)
		f->size_bytes = (int32_t)rk_max(f->size_bytes / 2, SIZE_MIN);
	else if (took_ms < SLOW_MS / 4 && (f->size_bytes < SIZE_USUAL || took_ms < ROUND_TRIPS / 2 * f->round_trip_ms))
		f->size_bytes = (int32_t)rk_min((int64_t)f->size_bytes * 4, SIZE_MOST);
	else if (took_ms < SLOW_MS / 2 && took_ms < ROUND_TRIPS * f->round_trip_ms)
		f->size_bytes = (int32_t)rk_min((int64_t)f->size_bytes * 2, SIZE_MOST);
	else if (f->size_bytes > SIZE_USUAL && took_ms > 4 * ROUND_TRIPS * f->round_trip_ms)
		f->size_bytes /= 2;
}

/* --- slow sources */

int32_t
mirror_partition_fetch_bytes(const struct mirror_partition *p)
{
	int32_t most = p->mirror->conf.fetch_max_bytes;

	if (p->probe >= 0 && p->earlier) /* nothing is copied from these responses */
		most = (int32_t)rk_min(most, SIZE_MIN);
	return p->slowness == 0 ? most : (int32_t)rk_min(most, rk_max(SIZE_USUAL >> p->slowness, SLOW_SIZE_MIN));
}

int32_t
mirror_fetch_wait_ms(const struct mirror_fetcher *f)
{
	const struct conf_mirror *c = &f->mirror->conf;
	int64_t longest_ms = rk_min(SLOW_WAIT_MAX_MS, c->request_timeout_ms / 2);

	return (int32_t)rk_max(c->fetch_wait_max_ms, rk_min((int64_t)f->slowness * f->slowness * CHECK_MS / 4, longest_ms));
}

static void
check_progress(struct mirror_partition *p)
{
	int64_t end = core_end(p->at);
	bool behind = p->probe >= 0 ? p->probe_due : p->answered && end < p->source_offset;
	bool stalled = behind && end == p->checked_end;
	uint8_t before = p->slowness;

	p->checked_end = end;
	p->stalled_checks = stalled ? (uint8_t)rk_min(p->stalled_checks + 1, STALLED_CHECKS_MAX) : 0;
	if (stalled)
		p->slowness += p->slowness < SLOWNESS_MAX;
	else if (p->answered)
		p->slowness = behind && p->slowness > 0 ? p->slowness - 1 : 0;
	p->fetcher->slowness = (uint8_t)rk_max(p->fetcher->slowness, p->slowness);
	if (p->probe >= 0 && p->at->topic->rules.compact && p->stalled_checks >= SLOWNESS_MAX) {
		mirror_verify_gap(p); /* such a topic is not tiered */
	} else if (p->stalled_checks == STALLED_CHECKS_MAX) {
		p->stalled_checks = 0;
		p->tries = (uint8_t)rk_max(p->tries, MIRROR_QUIET_TRIES); /* so that it is logged */
		mirror_fail(p, MIRROR_SOURCE_ERROR, "The source has offsets up to %" PRId64 ", but returns no records at offset %"
		    PRId64 ". If they are in tiered storage, check the source's store and its remote.fetch.max.wait.ms.",
		    rk_max(p->source_offset, end) - 1, p->probe >= 0 ? p->probe : end);
	} else if (p->slowness != before) {
		mirror_session_update(p);
	}
}

void
mirror_pace_progress(struct mirror_fetcher *f, int64_t now_ms)
{
	struct rk_list *fetching = &f->phase[PHASE_FETCH], *l = fetching->next;

	if (!f->response_had_room || now_ms - f->checked_ms < CHECK_MS)
		return;
	f->checked_ms = now_ms;
	f->slowness = 0;
	for (uint32_t n = rk_list_count(fetching); n > 0; n--) { /* a check can move its partition to the end, or away */
		struct mirror_partition *p = rk_of(l, struct mirror_partition, in_phase);
		l = l->next;
		mirror_hanging_report(p, now_ms);
		if (mirror_history_due(p))
			mirror_raise_epoch(p);
		else
			check_progress(p);
	}
}
