/* say.c - the operator's lines, the event ring, and dying with both. */
#include "base/wary.h"
#include "base/say.h"
#include "base/always.h"
#include "base/formats/escape.h"

enum { RING = 256, LINE = 2048 };
static struct {
	const char *what;
	int64_t a, b;
} ring[RING];
static uint32_t rung;
static rk_sink *sink;
static void *sink_arg;
static enum rk_level least = RK_INFO;

void
rk_say_to(rk_sink *s, void *arg, enum rk_level l)
{
	sink = s;
	sink_arg = arg;
	least = l;
}

/* One line, whatever a peer has put into a name. */
static void
out(enum rk_level l, char *line)
{
	rk_mask_unprintable(line);
	if (sink != NULL)
		sink(sink_arg, l, line);
	else
		fprintf(stderr, "%s\n", line);
}

void
rk_say(enum rk_level l, const char *fmt, ...)
{
	char line[LINE];
	va_list ap;

	if (l < least)
		return;
	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	out(l, line);
}

void
rk_say_always(const char *fmt, ...)
{
	char line[LINE];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	out(RK_INFO, line);
}

void
rk_say_limited(struct rk_say_limit *s, int64_t now_ms, enum rk_level l, const char *fmt, ...)
{
	char line[LINE];
	va_list ap;

	if (l < least)
		return;
	if (s->last_ms != 0 && now_ms - s->last_ms < 1000) {
		s->held++;
		return;
	}
	va_start(ap, fmt);
	int n = vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	if (s->held > 0 && n >= 0 && n < LINE)
		snprintf(line + n, sizeof line - (size_t)n, " (%" PRIu32 " similar line%s suppressed)", s->held,
		    s->held == 1 ? "" : "s");
	s->last_ms = now_ms > 0 ? now_ms : 1;
	s->held = 0;
	out(l, line);
}

struct rk_say_limit *
rk_say_share(struct rk_say_limits *all, const char *who, int32_t len)
{
	return &all->of[rk_hash(who, (size_t)rk_max(len, 0), 0) % rk_countof(all->of)];
}

uint32_t
rk_say_left(struct rk_say_limits *all, int64_t now_ms)
{
	uint32_t n = 0;

	for (size_t i = 0; i < rk_countof(all->of); i++)
		if (all->of[i].held > 0 && now_ms - all->of[i].last_ms >= 1000) {
			n += all->of[i].held;
			all->of[i].held = 0;
		}
	return n;
}

void
rk_event(const char *what, int64_t a, int64_t b)
{
	uint32_t i = rung++ % RING;

	ring[i].what = what;
	ring[i].a = a;
	ring[i].b = b;
}

void
rk_events_print(FILE *to)
{
	for (uint32_t n = rung < RING ? rung : RING, i = rung - n; n > 0; n--, i++)
		fprintf(to, "  %s %" PRId64 " %" PRId64 "\n", ring[i % RING].what, ring[i % RING].a, ring[i % RING].b);
}

#ifdef __SANITIZE_ADDRESS__
bool rk_wary = true;
#else
bool rk_wary;
#endif

void
rk_die(const char *file, int line, const char *what)
{
	fprintf(stderr, "rookery: %s:%d: assertion failed: %s\nlast events, oldest first:\n", file, line, what);
	rk_events_print(stderr);
	abort();
}
