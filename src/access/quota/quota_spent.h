/* quota_spent.h - what one budget was used for lately: a row of sampled windows, or a bucket of tokens. Arithmetic, for
 * quota.c and src/host/net/pace.c. Times are a clock's that does not go back. */
#ifndef ACCESS_QUOTA_SPENT_H
#define ACCESS_QUOTA_SPENT_H

struct quota_span {
	uint32_t count;    /* windows that count, the present one included */
	int64_t window_ms;
};

/* A window begins with the first use after the last one was full, so windows need not follow each other closely. It
 * counts until nothing in it is younger than count windows: there may be one more than that. */
struct quota_window {
	int64_t from_ms, last_ms;
	double sum;
	bool some; /* something was counted in it */
};
struct quota_held {
	struct quota_window now; /* the present one: it goes into the row when it is full */
	uint32_t next;           /* its place there */
	double all;              /* what all windows hold, those that count no more, too */
};
/* At at is the row of span.count windows before the present one, zeroed at first, as is what they hold. */
void access_quota_spent_add(struct quota_window *at, struct quota_held *, struct quota_span, double amount,
    int64_t now_ms);
/* What the windows that count hold. */
double access_quota_spent_sum(const struct quota_window *at, const struct quota_held *, struct quota_span,
    int64_t now_ms);
/* The same a second. A young budget counts as if windows had gone before it. */
double access_quota_spent_rate(const struct quota_window *at, const struct quota_held *, struct quota_span,
    int64_t now_ms);
/* How long nothing may be used until the rate is the limit again; 0: it is not above it. limit >= 0. */
int64_t access_quota_spent_silence(const struct quota_window *at, const struct quota_held *, struct quota_span,
    double limit, int64_t now_ms);

/* The windows alone would let one who always wants more have ten of them at once, and the same again whenever they
 * are over. So there is a credit too: it grows with the limit's rate up to what all windows hold, and may be overdrawn
 * by as much as the limit gives in owed_ms; time in silence pays what is owed, and earns next to nothing (a tenth of a
 * window: silences are whole milliseconds). Another limit begins anew. */
struct quota_credit {
	double limit, amount, before; /* before: the last was spent */
	int64_t last_ms, silent_ms;   /* until then there is to be silence */
};
void access_quota_credit_fill(struct quota_credit *, struct quota_span, double limit, int64_t now_ms);
void access_quota_credit_earn(struct quota_credit *, struct quota_span, double limit, int64_t now_ms);
void access_quota_credit_spend(struct quota_credit *, double limit, double amount, int64_t owed_ms);
int64_t access_quota_credit_silence(const struct quota_credit *, double limit); /* until nothing is owed */

/* The silences that somebody was told of, in this half minute and the one before. */
struct quota_told {
	int64_t from_ms;
	struct {
		uint32_t count;
		double sum_ms;
	} now, before;
};
void access_quota_told_add(struct quota_told *, int64_t silent_ms, int64_t now_ms);
double access_quota_told_mean(struct quota_told, int64_t now_ms); /* 0: there were none */

/* Holds what may be used in all the windows, and may be overdrawn. */
struct quota_bucket {
	double tokens;
	int64_t last_ms;
};
void access_quota_bucket_fill(struct quota_bucket *, struct quota_span, double limit); /* to the brim */
void access_quota_bucket_drip(struct quota_bucket *, struct quota_span, double limit, int64_t now_ms);
int64_t access_quota_bucket_silence(const struct quota_bucket *, double limit);        /* until it is not overdrawn */
#endif
