/* names.c - see names.h. */
#include <ctype.h>
#include "base/formats/text.h"
#include "base/logging/names.h"

enum { QUOTED_MAX = 100 }; /* bytes of an unknown name that a message repeats */
enum { CLASS_MAX = 255 };  /* bytes of the name of a Java class, with its package */

const struct rk_logger_alias rk_logger_aliases[] = {
#define LOGGER(id, name) { name, RK_LOGGER_##id },
#define ALIAS(id, name) { name, RK_LOGGER_##id },
#include "base/logging/logger.tbl"
};
const uint32_t rk_logger_alias_count = rk_countof(rk_logger_aliases);

const char *
rk_level_name(enum rk_level level)
{
	static const char *const names[] = { "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL" };

	return names[level];
}

/* True if the name is the alias, or a Java class in that package or below it. */
static bool
covers(const struct rk_logger_alias *alias, struct rk_str name)
{
	int32_t len = (int32_t)strlen(alias->name);

	if (name.len < len || name.len > CLASS_MAX || memcmp(name.at, alias->name, (size_t)len) != 0)
		return false;
	if (name.len == len)
		return true;
	if (name.at[len] != '.' || alias->logger == RK_LOGGER_ROOT || strstr(alias->name, "kafka.") == NULL)
		return false;
	const char *last = (const char *)memrchr(name.at, '.', (size_t)name.len) + 1;
	return last < name.at + name.len && *last >= 'A' && *last <= 'Z';
}

/* NULL if no name is similar. */
static const char *
nearest_logger(const char *typed)
{
	size_t len = strlen(typed);
	uint32_t least = 2 + (uint32_t)len / 4;
	const char *best = NULL;

	for (uint32_t i = 0; i < rk_logger_alias_count; i++) {
		size_t other = strlen(rk_logger_aliases[i].name);
		if (len > other + least || other > len + least) /* the distance is at least the difference in length */
			continue;
		uint32_t distance = rk_text_apart(typed, rk_logger_aliases[i].name);
		if (distance <= least && (best == NULL || distance < least)) {
			least = distance;
			best = rk_logger_aliases[i].name;
		}
	}
	return best;
}

static void
explain_unknown_logger(struct rk_str name, char why[RK_LOGGER_WHY])
{
	char typed[QUOTED_MAX + 1];
	const char *near = nearest_logger(rk_str_copy(typed, sizeof typed, name));
	char *end = why + snprintf(why, RK_LOGGER_WHY, "Logger %s does not exist! ", typed);

	if (near != NULL) {
		snprintf(end, (size_t)(why + RK_LOGGER_WHY - end), "Did you mean %s?", near);
		return;
	}
	for (enum rk_logger i = 0; i < RK_LOGGERS && end < why + RK_LOGGER_WHY; i++)
		end += snprintf(end, (size_t)(why + RK_LOGGER_WHY - end), "%s%s%s", i == 0 ? "The loggers are " : ", ",
		    rk_logger_name(i), i == RK_LOGGERS - 1 ? "." : "");
}

bool
rk_logger_find(struct rk_str name, enum rk_logger *logger, char why[RK_LOGGER_WHY])
{
	size_t longest = 0;

	for (const struct rk_logger_alias *a = rk_logger_aliases; a < rk_logger_aliases + rk_logger_alias_count; a++)
		if (covers(a, name) && strlen(a->name) > longest) {
			longest = strlen(a->name);
			*logger = a->logger;
		}
	if (longest == 0)
		explain_unknown_logger(name, why);
	return longest > 0;
}

bool
rk_level_find(struct rk_str logger, struct rk_str name, enum rk_level *level, char why[RK_LOGGER_WHY])
{
	char typed[QUOTED_MAX + 1], upper[QUOTED_MAX + 1], owner[QUOTED_MAX + 1], hint[32] = "";
	size_t len = strlen(rk_str_copy(typed, sizeof typed, name));

	for (size_t i = 0; i <= len; i++)
		upper[i] = (char)toupper((unsigned char)typed[i]);
	for (enum rk_level l = RK_TRACE; l <= RK_FATAL; l++) {
		const char *known = rk_level_name(l);
		if (name.len == (int32_t)len && strcmp(upper, known) == 0) {
			*level = l;
			return true;
		}
		if (strncmp(upper, known, 3) == 0 || rk_text_apart(upper, known) <= 2)
			snprintf(hint, sizeof hint, ". Did you mean %s?", known);
	}
	snprintf(why, RK_LOGGER_WHY, "Cannot set the log level of %s to %s as it is not a supported log level. "
	    "Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN%s", rk_str_copy(owner, sizeof owner, logger),
	    typed, hint);
	return false;
}

bool
rk_logger_setting(struct rk_str text, enum rk_logger *logger, enum rk_level *level, char why[RK_LOGGER_WHY])
{
	const char *equals = text.len <= 0 ? NULL : memchr(text.at, '=', (size_t)text.len);
	char typed[QUOTED_MAX + 1];

	if (equals == NULL) {
		snprintf(why, RK_LOGGER_WHY, "\"%s\" is not of the form logger=LEVEL, such as root=INFO.",
		    rk_str_copy(typed, sizeof typed, text));
		return false;
	}
	int32_t at = (int32_t)(equals - text.at);
	struct rk_str name = rk_str_trim((struct rk_str){ text.at, at });
	struct rk_str value = rk_str_trim((struct rk_str){ equals + 1, text.len - at - 1 });
	return rk_logger_find(name, logger, why) && rk_level_find(name, value, level, why);
}
