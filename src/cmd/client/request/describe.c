/* describe.c - see describe.h. */
#include "src/cmd/client/request/describe.h"

static bool
call(struct cmd_client *c, int32_t node, int16_t key, int64_t timeout_ms, const void *req, void *res)
{
	if (c->arena.over)
		return cmd_client_fail(c, RK_NO_MEMORY, "the request exceeds this command's memory limit");
	return timeout_ms > 0 ? cmd_client_call_within(c, node, key, timeout_ms, req, res)
	    : cmd_client_call(c, node, key, req, res);
}

bool
cmd_metadata(struct cmd_client *c, int32_t node, struct cmd_metadata_query q, struct kp_metadata_res *res)
{
	struct kp_metadata_req_topics *t = rk_arena_get(&c->arena, (size_t)rk_max(q.count, 0), sizeof *t);
	struct kp_metadata_req req = {.topics = {t, q.count}, .allow_auto_topic_creation = q.auto_create,
	    .include_topic_authorized_operations = q.operations};

	for (int32_t i = 0; i < q.count && t != NULL; i++) {
		t[i].name = q.ids == NULL ? q.names[i] : RK_STR_NULL;
		if (q.ids != NULL)
			t[i].topic_id = q.ids[i];
	}
	return call(c, node, KP_METADATA, q.timeout_ms, &req, res);
}

bool
cmd_describe_configs(struct cmd_client *c, int32_t node, struct cmd_config_query q, struct kp_describe_configs_res *res)
{
	struct kp_describe_configs_req_resources *r = rk_arena_get(&c->arena, (size_t)q.count, sizeof *r);
	struct kp_describe_configs_req req = {.resources = {r, q.count}, .include_synonyms = q.synonyms};

	for (int32_t i = 0; i < q.count && r != NULL; i++)
		r[i] = (struct kp_describe_configs_req_resources){q.type, q.names[i], {q.keys, q.keys == NULL ? -1 : q.key_count}};
	return call(c, node, KP_DESCRIBE_CONFIGS, q.timeout_ms, &req, res);
}

const struct kp_describe_configs_res_results *
cmd_node_configs(struct cmd_client *c, int32_t node, bool defaults, struct rk_str *keys, int32_t key_count)
{
	struct rk_str name = defaults ? rk_lit("") : rk_arena_print(&c->arena, "%" PRId32, node);
	struct cmd_config_query q = {CMD_BROKER_CONFIG, &name, 1, keys, .key_count = key_count};
	struct kp_describe_configs_res res;

	return cmd_describe_configs(c, node, q, &res) && res.results.len == 1
	    && cmd_client_good(c, res.results.at[0].error_code, res.results.at[0].error_message) ? res.results.at : NULL;
}
