/* cl_user_groups.c - with --rights, a super user changes user groups while nodes fail. See cl_rights.h. */
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/config/identity/user_groups.h"
#include "tests/sim/cluster/cl_rights.h"

enum { BROKER_RESOURCE = 4, SET = 0, DELETE = 1 };

/* Reads the image and the values that cl_node.c puts into the file, without the node's directory. */
bool
cl_user_group_has(const struct meta_view *v, struct rk_str principal, const struct cl_person *p)
{
	struct rk_str value;
	char key[64];

	if (!rk_str_is(principal, "Group:g0") && !rk_str_is(principal, "Group:g1"))
		return false;
	if (meta_config(v, BROKER_RESOURCE, rk_lit(""), rk_lit(CONF_USER_GROUPS_ENABLE), &value) && rk_str_is(value, "false"))
		return false;
	snprintf(key, sizeof key, "rookery.user.group.g%c.members", principal.at[principal.len - 1]);
	if (!meta_config(v, BROKER_RESOURCE, rk_lit(""), rk_str_of(key), &value))
		value = rk_str_of(rk_str_is(principal, "Group:g0") ? CL_G0_IN_FILE : "");
	return value.len > 0 && memmem(value.at, (size_t)value.len, p->name, strlen(p->name)) != NULL;
}

void
cl_user_groups_change(struct cl *cl, void (*done)(struct cl_ask *, const void *))
{
	static const char *const lists[] = { NULL, "", "User:p0", "User:p1", "User:p2;User:p1", "User:p0;User:p1;User:p2" };
	static const char *const switches[] = { NULL, "true", "false" };
	struct kp_incremental_alter_configs_req_resources_configs c[] = { { .name = rk_lit("rookery.user.group.g0.members") },
		{ .name = rk_lit("rookery.user.group.g1.members") }, { .name = rk_lit(CONF_USER_GROUPS_ENABLE) } };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = BROKER_RESOURCE, .resource_name = rk_lit(""),
		.configs = { c, 1 + (int32_t)sim_below(cl->sim, rk_countof(c)) } };
	struct kp_incremental_alter_configs_req q = { .resources = { &r, 1 } };

	for (int32_t i = 0; i < r.configs.len; i++) {
		c[i].value = rk_str_of(i < 2 ? lists[sim_below(cl->sim, rk_countof(lists))]
		    : switches[sim_below(cl->sim, rk_countof(switches))]);
		c[i].config_operation = c[i].value.len < 0 ? DELETE : SET;
	}
	cl_ask(&cl->rights->client, cl_some_broker(cl), KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, 6 * SECOND, done, cl);
}
