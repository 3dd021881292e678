/* pace.c - the size and the time of fetches.
 *
 * A link is idle for one round trip between two fetches. A fetcher therefore asks for more until a response takes many
 * round trips, and stays with small responses where the round trip is short. */
#include "protocol/gen/fetch.h"
#include "src/mirror/inside.h"

enum {
	SIZE_MIN = 256 << 10, SIZE_USUAL = 4 << 20, SIZE_MOST = 64 << 20,
	ROUND_TRIPS = 16, SLOW_MS = 3000,
	BURSTS_PER_SECOND = 4,
	HELD_WAIT_MS = 10,  /* for held partitions, before the others are fetched without them */
	EMPTY_PAUSE_MS = 2, /* between empty fetches, if the source does not wait */
	SOURCE_THROTTLE_MAX_MS = 300000,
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
