/* stray.c - config changes that a broker refuses instead of forwarding them: those for another broker, and those that
 * do not fit this broker's own configuration. The controller would accept both.
 *
 * A request with one such resource is refused as a whole: clients send each broker its own. Loggers keep their own
 * results, because the broker has already changed their levels. */
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/api/admin/loggers.h"
#include "src/api/may.h"
#include "src/meta/configs.h"

enum { OF_BROKER = 4, OF_LOGGER = 8 };

/* Null, or the error message. */
static struct rk_str
stray_refusal(struct api_call *c, int8_t type, struct rk_str name)
{
	int64_t id;

	if (!(type == OF_LOGGER ? meta_logger_node(name, &id) : type == OF_BROKER && rk_str_int(name, &id))
	    || id == c->shared->node_id)
		return RK_STR_NULL;
	return rk_arena_print(&c->arena, "Unexpected broker id, expected %" PRId32 ", but received %.*s",
	    c->shared->node_id, (int)rk_min(name.len, 255), name.at);
}

/* The message can reveal the broker's configs, so a requester without the permission gets the controller's denial. */
static struct rk_str
misfit_refusal(struct api_call *c)
{
	struct meta_plan plan = { .conf = c->shared->conf, .view = c->view, .arena = &c->arena,
		.super_user = api_is_super_user(c) };

	if (!api_sees_cluster(c, ACCESS_ALTER_CONFIGS))
		return RK_STR_NULL;
	c->plan = &plan;
	api_guard(c);
	struct rk_str why = c->head.key == KP_ALTER_CONFIGS ? meta_broker_refuses_alter(&plan, c->req)
	    : meta_broker_refuses_incremental(&plan, c->req);
	c->plan = NULL;
	return why;
}

#define LOOK(q, a)                                                                                          \
	struct rk_str why = RK_STR_NULL;                                                                    \
	bool of_broker = false;                                                                             \
	for (int32_t i = 0; i < (q)->resources.len && why.len < 0; i++) {                                   \
		why = stray_refusal(c, (q)->resources.at[i].resource_type, (q)->resources.at[i].resource_name); \
		of_broker |= (q)->resources.at[i].resource_type == OF_BROKER;                               \
	}                                                                                                   \
	if (why.len < 0 && of_broker)                                                                       \
		why = misfit_refusal(c);                                                                    \
	if (why.len < 0)                                                                                    \
		return c->arena.over; /* an unchecked request must not be forwarded */                      \
	(a)->responses.at = rk_arena_get(&c->arena, (size_t)(q)->resources.len, sizeof *(a)->responses.at); \
	(a)->responses.len = c->arena.over ? 0 : (q)->resources.len;                                        \
	for (int32_t i = 0; i < (a)->responses.len; i++) {                                                  \
		(a)->responses.at[i].resource_type = (q)->resources.at[i].resource_type;                    \
		(a)->responses.at[i].resource_name = (q)->resources.at[i].resource_name;                    \
		(a)->responses.at[i].error_code = rk_err_wire(RK_INVALID_REQUEST);                          \
		(a)->responses.at[i].error_message = why;                                                   \
	}                                                                                                   \
	return true

static bool
old_way(struct api_call *c, const struct kp_alter_configs_req *q, struct kp_alter_configs_res *a)
{
	LOOK(q, a);
}

static bool
new_way(struct api_call *c, const struct kp_incremental_alter_configs_req *q,
    struct kp_incremental_alter_configs_res *a)
{
	LOOK(q, a);
}

bool
api_strays(struct api_call *c)
{
	rk_assert(c->req != NULL && c->res != NULL);
	if (c->head.key == KP_ALTER_CONFIGS)
		return old_way(c, c->req, c->res);
	if (c->head.key != KP_INCREMENTAL_ALTER_CONFIGS || !new_way(c, c->req, c->res))
		return false;
	api_restore_logger_results(c);
	return true;
}
