/* say.c - the operator's lines, the event ring, and dying with both. */
#include "base/wary.h"
#include "base/say.h"
#include "base/always.h"
#include "base/formats/escape.h"
#include "base/logging/filter.h"
#include "base/logging/logger.h"

enum { RING = 256, LINE = RK_LOG_MESSAGE_MAX };
static struct {
	const char *what;
	int64_t a, b;
} ring[RING];
static uint32_t rung;
static rk_sink *sink;
static void *sink_arg;
static void (*line_sink)(const struct rk_log_line *);
static void (*filter)(char *, size_t);
static void (*die_sink)(const char *);

void
rk_say_to(rk_sink *s, void *arg, enum rk_level l)
{
	sink = s;
	sink_arg = arg;
	line_sink = NULL;
	rk_logger_set(RK_LOGGER_ROOT, l);
	for (enum rk_logger i = RK_LOGGER_ROOT + 1; i < RK_LOGGERS; i++)
		rk_logger_unset(i);
}

void
rk_log_to(void (*to)(const struct rk_log_line *))
{
	line_sink = to;
}

void
rk_log_filter(void (*f)(char *, size_t))
{
	filter = f;
}

static bool
is_held_back(const struct rk_say_limit *s, int64_t now_ms)
{
	return s != NULL && s->last_ms != 0 && now_ms - s->last_ms < 1000;
}

/* One line, whatever a peer has put into a name. */
static void rk_format(4, 0)
out(struct rk_say_limit *s, int64_t now_ms, struct rk_log_line line, const char *fmt, va_list ap)
{
	char text[LINE];

	if (is_held_back(s, now_ms)) {
		s->held++;
		return;
	}
	int n = vsnprintf(text, sizeof text, fmt, ap);
	if (s != NULL) {
		if (s->held > 0 && n >= 0 && n < LINE)
			snprintf(text + n, sizeof text - (size_t)n, " (%" PRIu32 " similar line%s suppressed)", s->held,
			    s->held == 1 ? "" : "s");
		s->last_ms = now_ms > 0 ? now_ms : 1;
		s->held = 0;
	}
	if (filter != NULL)
		filter(text, sizeof text);
	rk_mask_unprintable(text);
	line.message = text;
	if (line_sink != NULL)
		line_sink(&line);
	else if (sink != NULL)
		sink(sink_arg, line.level, text);
	else
		fprintf(stderr, "%s\n", text);
}

static bool
any_logger_enabled(enum rk_level l)
{
	for (enum rk_logger i = 0; i < RK_LOGGERS; i++)
		if (rk_log_enabled(i, l))
			return true;
	return false;
}

void
rk_say_from(const char *file, struct rk_say_limit *s, int64_t now_ms, enum rk_level l, const char *fmt, ...)
{
	va_list ap;

	if (!any_logger_enabled(l))
		return;
	if (is_held_back(s, now_ms)) { /* finding the logger takes a microsecond, and a request can cause many lines */
		s->held++;
		return;
	}
	enum rk_logger logger = rk_logger_of_file(file);
	if (!rk_log_enabled(logger, l))
		return;
	va_start(ap, fmt);
	out(s, now_ms, (struct rk_log_line){ .level = l, .logger = rk_logger_name(logger) }, fmt, ap);
	va_end(ap);
}

void
rk_log_write(struct rk_say_limit *s, int64_t now_ms, enum rk_logger logger, enum rk_level l,
    const struct rk_field *fields, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	out(s, now_ms, (struct rk_log_line){ .level = l, .logger = rk_logger_name(logger), .fields = fields }, fmt, ap);
	va_end(ap);
}

void
rk_say_always(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	out(NULL, 0, (struct rk_log_line){ .level = RK_INFO, .logger = "audit", .keep = true }, fmt, ap);
	va_end(ap);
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
rk_events_text(char *to, size_t size)
{
	size_t len = 0;

	to[0] = '\0';
	for (uint32_t n = rung < RING ? rung : RING, i = rung - n; n > 0 && len < size; n--, i++)
		len += (size_t)snprintf(to + len, size - len, "  %s %" PRId64 " %" PRId64 "\n", ring[i % RING].what,
		    ring[i % RING].a, ring[i % RING].b);
}

#ifdef __SANITIZE_ADDRESS__
bool rk_wary = true;
#else
bool rk_wary;
#endif

void
rk_die_to(void (*to)(const char *))
{
	die_sink = to;
}

void
rk_die(const char *file, int line, const char *what)
{
	char text[LINE + RK_EVENTS_TEXT];

	snprintf(text, LINE, "rookery: %s:%d: assertion failed: %s\nlast events, oldest first:\n", file, line, what);
	rk_events_text(text + strlen(text), RK_EVENTS_TEXT);
	if (die_sink != NULL)
		die_sink(text);
	else
		fputs(text, stderr);
	abort();
}
