/* loggers.c - see loggers.h. */
#include "base/logging/names.h"
#include "src/api/admin/loggers.h"
#include "src/api/may.h"
#include "src/meta/loggers.h"

enum { BROKER_LOGGER = 8, OP_DELETE = 1 };

/* The line ignores the levels: it explains why other lines start or stop. */
static void
apply(const struct api_call *c, const struct kp_incremental_alter_configs_req_resources_configs *change)
{
	char why[RK_LOGGER_WHY];
	enum rk_logger logger = RK_LOGGER_ROOT;
	enum rk_level level = RK_INFO;
	bool deletes = change->config_operation == OP_DELETE;
	bool valid = rk_logger_find(change->name, &logger, why)
	    && (deletes || rk_level_find(change->name, change->value, &level, why));

	rk_assert(valid);
	enum rk_level before = rk_logger_level(logger);
	if (deletes)
		rk_logger_unset(logger);
	else
		rk_logger_set(logger, level);
	if (rk_logger_level(logger) == before)
		return;
	const char *name = rk_logger_name(logger), *after = rk_level_name(rk_logger_level(logger));
	rk_log_write(NULL, 0, RK_LOGGER_ROOT, RK_INFO, RK_FIELDS(rk_field_text("name", name),
	    rk_field_text("new_level", after), rk_field_str("principal", c->who->principal),
	    rk_field_text("address", c->who->peer)), "Changed the level of logger %s from %s to %s for %.*s from %s.",
	    name, rk_level_name(before), after, c->who->principal.len, c->who->principal.at, c->who->peer);
}

bool
api_alter_loggers(struct api_call *c)
{
	const struct kp_incremental_alter_configs_req *q = c->req;
	struct kp_incremental_alter_configs_res *res = c->res;
	struct meta_plan plan = { .conf = c->shared->conf, .arena = &c->arena, .direct = c->controller };
	int32_t loggers = 0;

	for (int32_t i = 0; i < q->resources.len; i++)
		loggers += q->resources.at[i].resource_type == BROKER_LOGGER;
	if (loggers == 0)
		return false;
	kp_defaults(c->api->res, res);
	if (loggers < q->resources.len && !c->controller && api_strays(c))
		return true; /* refused as a whole */
	c->plan = &plan;
	api_guard(c);
	meta_check_loggers(&plan, q, res);
	c->plan = NULL;
	for (int32_t i = 0; i < res->responses.len && !q->validate_only && !c->arena.over; i++) {
		const struct kp_incremental_alter_configs_req_resources *r = &q->resources.at[i];
		if (r->resource_type != BROKER_LOGGER || res->responses.at[i].error_code != 0)
			continue;
		for (int32_t k = 0; k < r->configs.len; k++)
			apply(c, &r->configs.at[k]);
	}
	return loggers == q->resources.len;
}
