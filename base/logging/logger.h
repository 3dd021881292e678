/* logger.h - named loggers with levels, and log lines with typed fields.
 *
 *	rk_log(RK_LOGGER_STATE_CHANGE, RK_INFO, RK_FIELDS(rk_field_str("topic", name), rk_field_int("partitions", n)),
 *	    "Created topic %.*s with %d partitions.", name.len, name.at, n);
 *
 * The text format shows only the message, so the message must be complete. The JSON format adds the fields.
 * Levels belong to the process. Any thread may log; only the core thread may change a level. */
#ifndef RK_LOGGER_H
#define RK_LOGGER_H
#include "base/say.h"
#include "base/str.h"

enum rk_logger {
#define LOGGER(id, name) RK_LOGGER_##id,
#include "base/logging/logger.tbl"
	RK_LOGGERS
};

enum { RK_LOG_MESSAGE_MAX = 2048 }; /* with the terminating zero; a longer message is truncated */

struct rk_field {
	const char *name; /* a literal in snake_case; NULL ends a list */
	bool is_number;
	int64_t number;
	struct rk_str text; /* may hold any bytes; the field is omitted if this is null */
};
#define rk_field_int(key, value) { .name = (key), .is_number = true, .number = (value) }
#define rk_field_str(key, value) { .name = (key), .text = (value) }
#define rk_field_text(key, value) { .name = (key), .text = rk_str_of(value) }
#define RK_FIELDS(...) ((const struct rk_field[]){ __VA_ARGS__, { .name = NULL } })

extern _Atomic uint8_t rk_logger_threshold[RK_LOGGERS]; /* private: the effective levels */

/* One load and one comparison. */
static inline bool
rk_log_enabled(enum rk_logger logger, enum rk_level level)
{
	return level >= rk_logger_threshold[logger];
}

/* Logs one line; fields may be NULL. If the level is disabled, neither the fields nor the arguments are evaluated. */
#define rk_log(logger, level, ...) \
	(rk_log_enabled(logger, level) ? rk_log_write(NULL, 0, logger, level, __VA_ARGS__) : (void)0)
/* The same, but at most one line per second for each limit, as with rk_say_limited. */
#define rk_log_limited(limit, now_ms, logger, level, ...) \
	(rk_log_enabled(logger, level) ? rk_log_write(limit, now_ms, logger, level, __VA_ARGS__) : (void)0)
void rk_log_write(struct rk_say_limit *, int64_t now_ms, enum rk_logger, enum rk_level, const struct rk_field *,
    const char *fmt, ...) rk_format(6, 7);

/* A logger follows the level of root until it gets its own. rk_say_to resets all loggers to follow root. */
void rk_logger_set(enum rk_logger, enum rk_level);
void rk_logger_unset(enum rk_logger); /* not for root */
enum rk_level rk_logger_level(enum rk_logger);
const char *rk_logger_name(enum rk_logger);
/* The logger of rk_say in a source file. The path may have any prefix. */
enum rk_logger rk_logger_of_file(const char *path);

/* A line on its way to the host. It is valid only during the call. */
struct rk_log_line {
	enum rk_level level;
	const char *logger;
	const char *message; /* printable UTF-8 */
	const struct rk_field *fields;
	bool keep; /* drop other lines first if the output is stalled */
};
/* Sends all lines to this function instead of the sink of rk_say_to, until rk_say_to is called again. */
void rk_log_to(void (*)(const struct rk_log_line *));
#endif
