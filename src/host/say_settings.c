/* say_settings.c - applies the log's format and levels. The command line overrides the environment, which overrides
 * the properties file. */
#include "base/logging/names.h"
#include "src/config/config.h"
#include "src/host/host.h"
#include "src/host/say.h"

static void
apply_setting(const char *source, struct rk_str setting)
{
	char why[RK_LOGGER_WHY];
	enum rk_logger logger;
	enum rk_level level;

	if (rk_logger_setting(setting, &logger, &level, why))
		rk_logger_set(logger, level);
	else if (source != NULL)
		rk_say(RK_WARN, "Ignoring a log level in %s: %s", source, why);
}

/* An unknown name is only a warning here, because these variables also name loggers that only Kafka has. */
static void
apply_overrides(struct host_say_flags flags, bool warn)
{
	const char *loggers = flags.env ? getenv("KAFKA_LOG4J_LOGGERS") : NULL;
	const char *root = flags.env ? getenv("KAFKA_LOG4J_ROOT_LOGLEVEL") : NULL;
	const char *source = "KAFKA_LOG4J_ROOT_LOGLEVEL";
	char setting[128];

	for (size_t len; loggers != NULL && *loggers != '\0'; loggers += len + (loggers[len] == ',')) {
		len = strcspn(loggers, ",");
		struct rk_str one = rk_str_trim((struct rk_str){ loggers, (int32_t)len });
		if (one.len > 0)
			apply_setting(warn ? "KAFKA_LOG4J_LOGGERS" : NULL, one);
	}
	if (flags.level != NULL) {
		root = flags.level;
		source = "--log-level";
	}
	if (root == NULL || *root == '\0')
		return;
	snprintf(setting, sizeof setting, "root=%s", root);
	apply_setting(warn ? source : NULL, rk_str_of(setting));
}

void
host_say_begin(struct host_say_flags flags)
{
	host_say(RK_INFO);
	apply_overrides(flags, false);
}

void
host_say_configure(struct host_say_flags flags, const struct conf *c)
{
	if (c != NULL && strcmp(c->rookery_logging_format, "json") == 0)
		host_say_json(c->node_id);
	for (uint32_t i = 0; c != NULL && i < c->rookery_logging_levels.count; i++)
		apply_setting(NULL, rk_str_of(c->rookery_logging_levels.at[i]));
	apply_overrides(flags, true);
}
