/* loggers.c - see loggers.h. */
#include "base/logging/names.h"
#include "src/api/admin/loggers.h"
#include "src/api/may.h"
#include "src/meta/configs.h"

enum { BROKER_LOGGER = 8, OP_DELETE = 1 };

static enum rk_logger
apply(const struct kp_incremental_alter_configs_req_resources_configs *change)
{
	char why[RK_LOGGER_WHY];
	enum rk_logger logger = RK_LOGGER_ROOT;
	enum rk_level level = RK_INFO;
	bool deletes = change->config_operation == OP_DELETE;
	bool valid = rk_logger_find(change->name, &logger, why)
	    && (deletes || rk_level_find(change->name, change->value, &level, why));

	rk_assert(valid);
	if (deletes)
		rk_logger_unset(logger);
	else
		rk_logger_set(logger, level);
	return logger;
}

/* The line ignores the levels: it explains why other lines start or stop. */
static void
log_change(const struct api_call *c, enum rk_logger logger, enum rk_level before)
{
	const char *name = rk_logger_name(logger), *after = rk_level_name(rk_logger_level(logger));

	rk_log_write(NULL, 0, RK_LOGGER_ROOT, RK_INFO, RK_FIELDS(rk_field_text("name", name),
	    rk_field_text("new_level", after), rk_field_str("principal", c->who->principal),
	    rk_field_text("address", c->who->peer)), "Changed the level of logger %s from %s to %s for %.*s from %s.",
	    name, rk_level_name(before), after, c->who->principal.len, c->who->principal.at, c->who->peer);
}

/* Many names can select one logger, so only the net change of each logger is logged. */
static void
apply_valid(const struct api_call *c)
{
	const struct kp_incremental_alter_configs_req *q = c->req;
	const struct kp_incremental_alter_configs_res *res = c->res;
	enum rk_level before[RK_LOGGERS];
	bool named[RK_LOGGERS] = { false };

	for (enum rk_logger l = 0; l < RK_LOGGERS; l++)
		before[l] = rk_logger_level(l);
	for (int32_t i = 0; i < res->responses.len; i++) {
		const struct kp_incremental_alter_configs_req_resources *r = &q->resources.at[i];
		if (r->resource_type != BROKER_LOGGER || res->responses.at[i].error_code != 0)
			continue;
		for (int32_t k = 0; k < r->configs.len; k++)
			named[apply(&r->configs.at[k])] = true;
	}
	for (enum rk_logger l = 0; l < RK_LOGGERS; l++)
		if (named[l] && rk_logger_level(l) != before[l])
			log_change(c, l, before[l]);
}

static int32_t
count_loggers(const struct kp_incremental_alter_configs_req *q)
{
	int32_t loggers = 0;

	for (int32_t i = 0; i < q->resources.len; i++)
		loggers += q->resources.at[i].resource_type == BROKER_LOGGER;
	return loggers;
}

static void
validate(struct api_call *c, struct kp_incremental_alter_configs_res *res)
{
	struct meta_plan plan = { .conf = c->shared->conf, .arena = &c->arena, .direct = c->controller };

	kp_defaults(c->api->res, res);
	c->plan = &plan;
	api_guard(c);
	meta_check_loggers(&plan, c->req, res);
	c->plan = NULL;
}

bool
api_alter_loggers(struct api_call *c)
{
	const struct kp_incremental_alter_configs_req *q = c->req;
	int32_t loggers = count_loggers(q);

	if (loggers == 0)
		return false;
	validate(c, c->res);
	if (!q->validate_only && !c->arena.over)
		apply_valid(c);
	return loggers == q->resources.len;
}

void
api_restore_logger_results(struct api_call *c)
{
	struct kp_incremental_alter_configs_res *res = c->res, checked;

	if (count_loggers(c->req) == 0)
		return;
	validate(c, &checked);
	for (int32_t i = 0; i < res->responses.len && i < checked.responses.len; i++)
		if (res->responses.at[i].resource_type == BROKER_LOGGER)
			res->responses.at[i] = checked.responses.at[i];
}
