/* group_configs.c - UpdateMirrorTopics: applies the source's group configs. See group_configs.h. */
#include "src/meta/mirror/group_configs.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/update_mirror_topics.h"
#include "src/meta/mirror/store.h"

typedef struct kp_incremental_alter_configs_req_resources_configs change;
typedef struct kp_update_mirror_topics_res_groups result;

enum meta_group_config
meta_mirror_group_config(const struct meta_view *v, struct rk_str mirror, struct rk_str group, struct conf_pair source)
{
	struct conf_pair local = source;

	if (!meta_config(v, META_OF_GROUP, group, source.name, &local.value))
		local.value = RK_STR_NULL;
	bool noted = meta_mirror_is_shared_config(v, mirror, group, local);
	if (local.value.len < 0 ? source.value.len < 0 : rk_str_eq(local.value, source.value))
		return noted ? META_GROUP_CONFIG_SYNCED : META_GROUP_CONFIG_EQUAL;
	return noted ? META_GROUP_CONFIG_OUTDATED : META_GROUP_CONFIG_LOCAL;
}

static result
alter(struct meta_plan *p, struct rk_str group, change *changes, int32_t count)
{
	struct kp_incremental_alter_configs_req_resources resource = { META_OF_GROUP, group, { changes, count } };
	struct kp_incremental_alter_configs_req q = { .resources = { &resource, 1 } };
	struct kp_incremental_alter_configs_res res = { 0 };

	meta_alter_mirrored_configs(p, &q, &res, 0);
	if (res.responses.len != 1)
		return (result){ rk_err_wire(RK_UNKNOWN_SERVER_ERROR), RK_STR_NULL };
	return (result){ res.responses.at->error_code, res.responses.at->error_message };
}

/* Some values are valid only together. One that is invalid here does not hold back the others. */
static result
update_group(struct meta_plan *p, struct rk_str mirror, const struct kp_update_mirror_topics_req_groups *g)
{
	enum { SET, DELETE };
	change changes[META_MIRROR_GROUP_CONFIGS_MAX];
	result outcome = { 0, RK_STR_NULL };
	int32_t count = 0;

	if (g->configs.len > META_MIRROR_GROUP_CONFIGS_MAX)
		return (result){ rk_err_wire(RK_INVALID_REQUEST), rk_lit("The group has too many configs.") };
	for (int32_t i = 0; i < g->configs.len; i++) {
		struct conf_pair c = { g->configs.at[i].name, g->configs.at[i].value };
		if (meta_mirror_group_config(&p->view, mirror, g->name, c) == META_GROUP_CONFIG_OUTDATED)
			changes[count++] = (change){ c.name, c.value.len < 0 ? DELETE : SET, c.value };
	}
	if (count > 0)
		outcome = alter(p, g->name, changes, count);
	for (int32_t i = 0; outcome.error_code != 0 && i < count; i++)
		(void)alter(p, g->name, &changes[i], 1);
	for (int32_t i = 0; i < g->configs.len; i++) {
		struct conf_pair c = { g->configs.at[i].name, g->configs.at[i].value };
		if (meta_mirror_group_config(&p->view, mirror, g->name, c) == META_GROUP_CONFIG_EQUAL)
			meta_mirror_plan_shared_config(p, mirror, g->name, c);
	}
	return outcome;
}

enum rk_err
meta_mirror_update_groups(struct meta_plan *p, const struct kp_update_mirror_topics_req *q,
    struct kp_update_mirror_topics_res *res, struct rk_str *why)
{
	if (q->groups.len > META_MIRROR_GROUPS_MAX)
		return META_MIRROR_FAIL(p->arena, why, RK_INVALID_REQUEST, "A request can change at most %d groups.",
		    META_MIRROR_GROUPS_MAX);
	res->groups.at = rk_arena_get(p->arena, (size_t)q->groups.len, sizeof *res->groups.at);
	for (; res->groups.len < q->groups.len && !p->arena->over; res->groups.len++)
		res->groups.at[res->groups.len] = update_group(p, q->mirror, &q->groups.at[res->groups.len]);
	return RK_OK;
}
