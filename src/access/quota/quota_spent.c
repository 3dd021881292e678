/* quota_spent.c - a budget's sampled windows and its bucket, by Kafka's formulas. */
#include "src/access/quota/quota_spent.h"

static int64_t
whole_ms(double ms)
{
	return ms >= INT32_MAX ? INT32_MAX : ms > 0 ? (int64_t)(ms + 0.5) : 0; /* as much as an answer can say */
}

void
access_quota_spent_add(struct quota_window *at, struct quota_held *h, struct quota_span s, double amount,
    int64_t now_ms)
{
	rk_assert(h->next < s.count && s.window_ms > 0);
	if (!h->now.some || now_ms - h->now.from_ms >= s.window_ms) {
		at[h->next] = h->now;
		h->next = h->next + 1 == s.count ? 0 : h->next + 1;
		h->now = (struct quota_window){ .from_ms = now_ms, .some = true };
		h->all = 0;
		for (uint32_t i = 0; i < s.count; i++)
			h->all += at[i].sum;
	}
	h->now.sum += amount;
	h->all += amount;
	h->now.last_ms = now_ms;
}

static bool
counts(const struct quota_window *w, struct quota_span s, int64_t now_ms)
{
	return w->some && now_ms - w->last_ms < s.window_ms * s.count;
}

double
access_quota_spent_sum(const struct quota_window *at, const struct quota_held *h, struct quota_span s, int64_t now_ms)
{
	double sum = counts(&h->now, s, now_ms) ? h->now.sum : 0;

	for (uint32_t i = 0; i < s.count; i++)
		sum += counts(&at[i], s, now_ms) ? at[i].sum : 0;
	return sum;
}

/* How long it is that the windows' sum was used in. */
static double
span_ms(const struct quota_window *at, const struct quota_held *h, struct quota_span s, int64_t now_ms)
{
	int64_t from_ms = counts(&h->now, s, now_ms) ? h->now.from_ms : now_ms;

	for (uint32_t i = 0; i < s.count; i++)
		if (counts(&at[i], s, now_ms))
			from_ms = rk_min(from_ms, at[i].from_ms);
	/* A young budget counts as if windows had gone before it: all but the present one. */
	int64_t age_ms = now_ms - from_ms, full = age_ms / s.window_ms, least = (int64_t)s.count - 1;
	if (full < least)
		age_ms += (least - full) * s.window_ms;
	return (double)rk_max(age_ms, 1);
}

double
access_quota_spent_rate(const struct quota_window *at, const struct quota_held *h, struct quota_span s, int64_t now_ms)
{
	return access_quota_spent_sum(at, h, s, now_ms) / (span_ms(at, h, s, now_ms) / 1000);
}

int64_t
access_quota_spent_silence(const struct quota_window *at, const struct quota_held *h, struct quota_span s,
    double limit, int64_t now_ms)
{
	rk_assert(limit >= 0);
	/* Most are far below their limit: they were, if all of it was used in the shortest span that there is. */
	if (h->all <= limit * (double)(s.count - 1) * (double)s.window_ms / 1000)
		return 0;
	double over_ms = span_ms(at, h, s, now_ms), rate = access_quota_spent_sum(at, h, s, now_ms) / (over_ms / 1000);
	return rate > limit ? whole_ms((rate - limit) / limit * over_ms) : 0;
}

/* What all the windows hold. */
static double
whole(struct quota_span s, double limit)
{
	return limit * (double)s.count * (double)s.window_ms / 1000;
}

static int64_t
overdrawn(double amount, double limit)
{
	return amount < 0 ? whole_ms(-amount / limit * 1000) : 0;
}

void
access_quota_credit_fill(struct quota_credit *c, struct quota_span s, double limit, int64_t now_ms)
{
	*c = (struct quota_credit){ .limit = limit, .amount = whole(s, limit), .last_ms = now_ms, .silent_ms = now_ms };
}

void
access_quota_credit_earn(struct quota_credit *c, struct quota_span s, double limit, int64_t now_ms)
{
	int64_t silent_ms = rk_max(0, rk_min(c->silent_ms, now_ms) - c->last_ms), free_ms = now_ms - c->last_ms - silent_ms;
	double most = whole(s, limit), paid = limit * (double)s.window_ms / 10000;

	rk_assert(free_ms >= 0);
	if (limit != c->limit) {
		access_quota_credit_fill(c, s, limit, now_ms);
		return;
	}
	if (c->amount < paid) {
		c->amount += limit * (double)silent_ms / 1000;
		c->amount = c->amount > paid ? paid : c->amount;
	}
	c->amount += limit * (double)free_ms / 1000;
	c->amount = c->amount > most ? most : c->amount;
	c->last_ms = now_ms;
}

void
access_quota_credit_spend(struct quota_credit *c, double limit, double amount, int64_t owed_ms)
{
	double least = -limit * (double)owed_ms / 1000;

	c->before = c->amount;
	c->amount -= amount;
	c->amount = c->amount < least ? least : c->amount;
}

int64_t
access_quota_credit_silence(const struct quota_credit *c, double limit)
{
	return overdrawn(c->amount, limit);
}

static void
roll(struct quota_told *t, int64_t now_ms)
{
	enum { HALF_MS = 30000 };

	if (now_ms - t->from_ms < HALF_MS)
		return;
	t->before = t->now;
	t->now.count = 0;
	t->now.sum_ms = 0;
	if (now_ms - t->from_ms >= 2 * HALF_MS)
		t->before = t->now;
	t->from_ms = now_ms;
}

void
access_quota_told_add(struct quota_told *t, int64_t silent_ms, int64_t now_ms)
{
	rk_assert(silent_ms > 0);
	roll(t, now_ms);
	t->now.count++;
	t->now.sum_ms += (double)silent_ms;
}

double
access_quota_told_mean(struct quota_told t, int64_t now_ms)
{
	roll(&t, now_ms);
	uint32_t count = t.now.count + t.before.count;
	return count == 0 ? 0 : (t.now.sum_ms + t.before.sum_ms) / count;
}

void
access_quota_bucket_fill(struct quota_bucket *b, struct quota_span s, double limit)
{
	b->tokens = whole(s, limit);
}

void
access_quota_bucket_drip(struct quota_bucket *b, struct quota_span s, double limit, int64_t now_ms)
{
	double most = whole(s, limit);

	rk_assert(now_ms >= b->last_ms);
	b->tokens += limit * (double)(now_ms - b->last_ms) / 1000;
	b->tokens = b->tokens > most ? most : b->tokens;
	b->last_ms = now_ms;
}

int64_t
access_quota_bucket_silence(const struct quota_bucket *b, double limit)
{
	return overdrawn(b->tokens, limit);
}
