/* say.h - one line to the operator: who, what, why, what to do.
 *
 * Lines go through one sink that the host sets (stderr by default). A control character is told as a question mark:
 * names come from peers. Every call site that a peer can make fire often is limited with rk_say_limited. */
#ifndef RK_SAY_H
#define RK_SAY_H
enum rk_level { RK_TRACE, RK_DEBUG, RK_INFO, RK_WARN, RK_ERROR, RK_FATAL };
typedef void rk_sink(void *arg, enum rk_level, const char *line);
void rk_say_to(rk_sink *, void *arg, enum rk_level least);
/* The source file selects the logger (base/logging/logger.tbl). base/logging/logger.h has lines with fields. */
#define rk_say(...) rk_say_from(__FILE__, NULL, 0, __VA_ARGS__)

/* At most one line a second and call site; the next one says how many were held back. */
struct rk_say_limit {
	int64_t last_ms;
	uint32_t held;
};
#define rk_say_limited(limit, now_ms, ...) rk_say_from(__FILE__, limit, now_ms, __VA_ARGS__)
void rk_say_from(const char *file, struct rk_say_limit *, int64_t now_ms, enum rk_level, const char *fmt, ...)
    rk_format(5, 6);

/* The same for lines of which many are the cause: whoever is loud holds back few others. who: a name, an address. */
struct rk_say_limits {
	struct rk_say_limit of[16];
};
struct rk_say_limit *rk_say_share(struct rk_say_limits *, const char *who, int32_t len);
/* How many were held back and will be counted in no line, for the last one of their kind is over a second old. They are
 * forgotten: the caller says so. */
uint32_t rk_say_left(struct rk_say_limits *, int64_t now_ms);

/* The event ring: the last 256 things that happened, printed by rk_die. what must be a literal. */
void rk_event(const char *what, int64_t a, int64_t b);
enum { RK_EVENTS_TEXT = 20 << 10 };
void rk_events_text(char *to, size_t size); /* its lines as one string */
/* rk_die passes its text to this function instead of writing it to stderr, and then aborts. */
void rk_die_to(void (*)(const char *text));
#endif
