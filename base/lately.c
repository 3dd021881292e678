/* lately.c - see lately.h. */
#include "base/lately.h"

enum { HALF_MS = RK_MINUTE_MS / 2 };

const struct rk_quantile rk_quantiles[RK_QUANTILES] = { { 0.5, "0.50" }, { 0.75, "0.75" }, { 0.95, "0.95" },
	{ 0.98, "0.98" }, { 0.99, "0.99" }, { 0.999, "0.999" } };

/* e to the -x, near enough. */
static double
fading(double x)
{
	double left = 1 / (1 + x / 64);

	for (int i = 0; i < 6; i++)
		left *= left;
	return left;
}

double
rk_rate_look(struct rk_rate *r, double count, int64_t since_ms, int64_t now_ms, int64_t span_ms)
{
	double ms = (double)(now_ms - (r->weight > 0 ? r->at_ms : since_ms));

	rk_assert(span_ms > 0);
	if (ms > 0) {
		double left = fading(ms / (double)span_ms);
		r->sum = r->sum * left + (count > r->count ? count - r->count : 0) * 1000 / ms * (1 - left);
		r->weight = r->weight * left + (1 - left);
		r->count = count;
		r->at_ms = now_ms;
	}
	return r->weight > 0 ? r->sum / r->weight : 0;
}

/* Below 8 every number has its own step. */
static uint32_t
step_of(uint64_t us)
{
	if (us < 8)
		return (uint32_t)us;
	int shift = 61 - __builtin_clzll(us);
	return (uint32_t)rk_min(4 * shift + (int64_t)(us >> shift), RK_TIMES_STEPS - 1);
}

static double
begins_us(uint32_t step)
{
	return step < 8 ? step : (double)((uint64_t)(4 + step % 4) << (step / 4 - 1));
}

void
rk_times_add(struct rk_times *t, int64_t took_us, uint32_t weight, int64_t now_ms)
{
	struct rk_times_half *h = &t->half[0];
	uint64_t us = (uint64_t)rk_max(took_us, 0);

	rk_assert(weight > 0);
	if (h->count == 0 || now_ms - t->began_ms >= HALF_MS) {
		t->half[1] = now_ms - t->began_ms < 2 * HALF_MS ? *h : (struct rk_times_half){ 0 };
		*h = (struct rk_times_half){ 0 };
		t->began_ms = now_ms;
	}
	h->step[step_of(us)] += weight;
	h->count += weight;
	h->sum_us += us * weight;
	h->max_us = us > h->max_us ? us : h->max_us;
}

double
rk_times_quantile(const struct rk_times *t, double share)
{
	const struct rk_times_half *a = &t->half[0], *b = &t->half[1];
	double left = share * (double)(a->count + b->count), most = (double)(a->max_us > b->max_us ? a->max_us : b->max_us);

	rk_assert(share > 0 && share <= 1);
	if (a->count == 0)
		return __builtin_nan("");
	for (uint32_t i = 0; i < RK_TIMES_STEPS - 1 && share < 1; i++) {
		double here = (double)a->step[i] + b->step[i];
		if (here >= left) {
			double us = begins_us(i) + (begins_us(i + 1) - 1 - begins_us(i)) * left / here;
			return (us < most ? us : most) / 1000;
		}
		left -= here;
	}
	return most / 1000;
}

double
rk_times_mean(const struct rk_times *t)
{
	const struct rk_times_half *a = &t->half[0], *b = &t->half[1];

	return a->count == 0 ? __builtin_nan("") : (double)(a->sum_us + b->sum_us) / (double)(a->count + b->count) / 1000;
}
