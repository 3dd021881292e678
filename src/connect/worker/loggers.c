/* loggers.c - the log level that the REST API shows and changes. */
#include "base/logging/names.h"
#include "src/connect/worker/worker.h"

static _Atomic int64_t last_modified_ms;

struct connect_list
connect_logger_names(void)
{
	static const char *names[] = { "io.debezium", "org.apache.kafka.connect", "root" };

	return (struct connect_list){ names, rk_countof(names) };
}

bool
connect_logger_set(struct rk_str name, bool apply)
{
	char why[RK_LOGGER_WHY];
	enum rk_level level;

	if (!rk_level_find(rk_lit("root"), name, &level, why))
		return false;
	if (apply) {
		rk_logger_set(RK_LOGGER_ROOT, level);
		last_modified_ms = host_wall_ns() / 1000000;
	}
	return true;
}

const char *
connect_logger_level(int64_t *modified_ms)
{
	*modified_ms = last_modified_ms;
	return rk_level_name(rk_logger_level(RK_LOGGER_ROOT));
}
