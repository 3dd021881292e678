/* logger.c - the loggers' levels, and the logger of each source file. */
#include "base/logging/logger.h"

_Atomic uint8_t rk_logger_threshold[RK_LOGGERS] = {
#define LOGGER(id, name) RK_INFO,
#include "base/logging/logger.tbl"
};
static bool has_own_level[RK_LOGGERS];

/* The request log has a line for every request, so root at DEBUG does not turn it on. */
static void
inherit(enum rk_logger logger)
{
	int64_t lowest = logger == RK_LOGGER_REQUEST ? RK_INFO : RK_TRACE;

	rk_logger_threshold[logger] = (uint8_t)rk_max(rk_logger_level(RK_LOGGER_ROOT), lowest);
}

void
rk_logger_set(enum rk_logger logger, enum rk_level level)
{
	has_own_level[logger] = true;
	rk_logger_threshold[logger] = (uint8_t)level;
	for (enum rk_logger i = 0; logger == RK_LOGGER_ROOT && i < RK_LOGGERS; i++)
		if (!has_own_level[i])
			inherit(i);
}

void
rk_logger_unset(enum rk_logger logger)
{
	rk_assert(logger != RK_LOGGER_ROOT);
	has_own_level[logger] = false;
	inherit(logger);
}

enum rk_level
rk_logger_level(enum rk_logger logger)
{
	return (enum rk_level)rk_logger_threshold[logger];
}

const char *
rk_logger_name(enum rk_logger logger)
{
	static const char *const names[] = {
#define LOGGER(id, name) name,
#include "base/logging/logger.tbl"
	};

	return names[logger];
}

/* The match that ends last wins. It is the most specific one, and it is not in the name of the build directory. */
enum rk_logger
rk_logger_of_file(const char *path)
{
	static const struct {
		enum rk_logger logger;
		const char *path;
	} sources[] = {
#define SOURCE(id, path) { RK_LOGGER_##id, path },
#include "base/logging/logger.tbl"
	};
	enum rk_logger logger = RK_LOGGER_ROOT;
	const char *best_end = path;

	for (size_t i = 0; i < rk_countof(sources); i++)
		for (const char *at = path; (at = strstr(at, sources[i].path)) != NULL; at++) {
			const char *end = at + strlen(sources[i].path);
			if (end > best_end) {
				best_end = end;
				logger = sources[i].logger;
			}
		}
	return logger;
}
