/* burst.c - summarizes bursts of similar events; see burst.h. */
#include "base/logging/burst.h"

enum {
	FIRST_INTERVAL_MS = 2000,
	LONGEST_INTERVAL_MS = 32000,
	REASONS_MAX = 24 /* slots with a reason; the others leave room for one slot per kind */
};

static void
summarize(const struct rk_burst *b, int64_t now_ms)
{
	const struct rk_burst_kind *k = b->kind;
	bool reason = b->reason[0] != '\0', last = b->last[0] != '\0';

	rk_log(k->logger, k->level,
	    RK_FIELDS(rk_field_text("event", k->event), rk_field_int("count", (int64_t)b->counted),
		rk_field_text("reason", reason ? b->reason : NULL)),
	    "%" PRIu64 " more %s%s%s%s%s in the last %" PRId64 " s%s%s. Set the logger %s to DEBUG to log each one.",
	    b->counted, k->noun, b->counted == 1 ? "" : "s", reason ? " (" : "", b->reason, reason ? ")" : "",
	    rk_max((now_ms - b->began_ms + 500) / 1000, 1), last ? ", most recently for " : "", b->last,
	    rk_logger_name(k->logger));
}

/* A burst that exceeded its lines continues with a longer interval. Any other slot becomes free. */
static void
end_interval(struct rk_burst *b, int64_t now_ms)
{
	if (b->counted == 0) {
		b->kind = NULL;
		return;
	}
	summarize(b, now_ms);
	b->began_ms = now_ms;
	b->interval_ms = rk_min(2 * b->interval_ms, LONGEST_INTERVAL_MS);
	b->logged = 0;
	b->counted = 0;
	b->last[0] = '\0';
}

void
rk_bursts_flush(struct rk_bursts *all, int64_t now_ms, bool everything)
{
	all->due_ms = INT64_MAX;
	for (struct rk_burst *b = all->slot; b < all->slot + RK_BURSTS; b++) {
		if (b->kind != NULL && (everything || now_ms >= b->began_ms + b->interval_ms))
			end_interval(b, now_ms);
		if (b->kind != NULL && b->counted > 0)
			all->due_ms = rk_min(all->due_ms, b->began_ms + b->interval_ms);
	}
	all->pending = all->due_ms != INT64_MAX;
}

/* The slot for this kind and reason, or for the kind alone if too many reasons are in use. NULL: the table is full. */
static struct rk_burst *
slot_for(struct rk_bursts *all, int64_t now_ms, const struct rk_burst_kind *kind, const char *reason)
{
	struct rk_burst *unused = NULL, *general = NULL;
	uint32_t reasons = 0;

	for (struct rk_burst *b = all->slot; b < all->slot + RK_BURSTS; b++) {
		if (b->kind != NULL && now_ms >= b->began_ms + b->interval_ms)
			end_interval(b, now_ms);
		if (b->kind == NULL) {
			unused = unused == NULL ? b : unused;
			continue;
		}
		if (b->kind == kind && strncmp(b->reason, reason, sizeof b->reason - 1) == 0)
			return b;
		if (b->reason[0] != '\0')
			reasons++;
		else if (b->kind == kind)
			general = b;
	}
	if (reasons >= REASONS_MAX && general != NULL)
		return general;
	if (unused != NULL) {
		*unused = (struct rk_burst){ .kind = kind, .began_ms = now_ms, .interval_ms = FIRST_INTERVAL_MS };
		rk_str_copy(unused->reason, sizeof unused->reason, rk_str_of(reasons < REASONS_MAX ? reason : ""));
	}
	return unused;
}

static void
count_in(struct rk_bursts *all, struct rk_burst *b, uint64_t count)
{
	int64_t due_ms = b->began_ms + b->interval_ms;

	b->counted += count;
	all->due_ms = all->pending ? rk_min(all->due_ms, due_ms) : due_ms;
	all->pending = true;
}

enum rk_level
rk_bursts_add(struct rk_bursts *all, int64_t now_ms, const struct rk_burst_kind *kind, const char *reason,
    const char *subject)
{
	struct rk_burst *b = rk_log_enabled(kind->logger, kind->level) ? slot_for(all, now_ms, kind, reason) : NULL;

	if (b == NULL)
		return kind->level;
	if (b->logged < kind->lines) {
		b->logged++;
		return kind->level;
	}
	rk_str_copy(b->last, sizeof b->last, rk_str_of(subject));
	count_in(all, b, 1);
	return RK_DEBUG;
}

void
rk_bursts_count(struct rk_bursts *all, int64_t now_ms, const struct rk_burst_kind *kind, const char *reason,
    uint64_t count)
{
	struct rk_burst *b = slot_for(all, now_ms, kind, reason);

	if (b != NULL && count > 0) {
		b->last[0] = '\0';
		count_in(all, b, count);
	}
}
