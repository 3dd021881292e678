/* requests.c - the Kafka requests that store a tenant: configs, ACLs, and the deletion of its topics. */
#include "protocol/gen/create_acls.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/describe_acls.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/list_transactions.h"
#include "src/cmd/client/admin.h"
#include "src/cmd/client/group.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/tenant/session.h"

enum { ANY = 1, SET = 0, DELETE = 1, PAGE = 200, TIMEOUT_MS = 30000 };

/* AlterConfigs on groups is left out, because no limit covers the metadata that it can add. */
static const struct access_right rights[] = { { ACCESS_READ, ACCESS_GROUP }, { ACCESS_DELETE, ACCESS_GROUP },
	{ ACCESS_DESCRIBE_CONFIGS, ACCESS_GROUP }, { ACCESS_WRITE, ACCESS_TRANSACTIONAL_ID }, { ACCESS_ALL, ACCESS_TOPIC } };

const char *
cmd_tenant_key(struct cmd_tenant *s, const char *key)
{
	return rk_arena_print(&s->client.arena, CONF_TENANT_PREFIX "%s.%s", s->name, key).at;
}

const char *
cmd_tenant_policy_key(struct cmd_tenant *s, const char *key)
{
	return rk_arena_print(&s->client.arena, CONF_POLICY_PREFIX TENANT_POLICY "%s.%s", s->name, key).at;
}

const struct kp_describe_configs_res_results *
cmd_tenant_read_configs(struct cmd_tenant *s, bool all)
{
	static const struct kp_describe_configs_res_results none;
	int32_t count = all ? -1 : s->found.all.config_keys.len; /* an earlier release sends no keys */

	return count == 0 ? &none
	    : cmd_node_configs(&s->client, s->found.source, true, count < 0 ? NULL : s->found.all.config_keys.at, count);
}

bool
cmd_tenant_write_configs(struct cmd_tenant *s, bool validate_only)
{
	struct cmd_client *c = &s->client;
	struct kp_incremental_alter_configs_req_resources cluster = { CMD_BROKER_CONFIG, rk_lit(""),
		{ rk_arena_get(&c->arena, s->changes.count, sizeof *cluster.configs.at), (int32_t)s->changes.count } };
	const struct kp_incremental_alter_configs_req req = { { &cluster, 1 }, validate_only };
	struct kp_incremental_alter_configs_res res;

	rk_assert(cluster.configs.at != NULL);
	for (uint32_t i = 0; i < s->changes.count; i++) {
		const struct cmd_prop *p = &s->changes.at[i];
		bool deletes = p->value[0] == '\0';
		cluster.configs.at[i] = (struct kp_incremental_alter_configs_req_resources_configs){ rk_str_of(p->key),
			deletes ? DELETE : SET, rk_str_of(deletes ? NULL : p->value) };
	}
	if (cmd_client_call(c, CMD_DECIDER, KP_INCREMENTAL_ALTER_CONFIGS, &req, &res) && res.responses.len == 1
	    && cmd_client_good(c, res.responses.at[0].error_code, res.responses.at[0].error_message))
		return true;
	return c->err == RK_CLUSTER_AUTHORIZATION_FAILED
	    && cmd_client_fail(c, c->err, "only a super user (super.users) may change tenants");
}

bool
cmd_tenant_grant(struct cmd_tenant *s)
{
	struct kp_create_acls_req_creations acls[PAGE * rk_countof(rights)];
	struct kp_create_acls_res res;

	for (uint32_t next = 0; next < s->members.count;) {
		struct kp_create_acls_req req = { .creations.at = acls };
		for (uint32_t end = (uint32_t)rk_min(next + PAGE, s->members.count); next < end; next++)
			for (size_t i = 0; i < rk_countof(rights); i++)
				acls[req.creations.len++] = (struct kp_create_acls_req_creations){ (int8_t)rights[i].kind, s->prefix,
					ACCESS_PREFIXED, s->members.at[next], rk_lit("*"), (int8_t)rights[i].op, ACCESS_ALLOW };
		if (!cmd_client_call(&s->client, CMD_DECIDER, KP_CREATE_ACLS, &req, &res))
			return false;
		for (int32_t i = 0; i < res.results.len; i++)
			if (!cmd_client_good(&s->client, res.results.at[i].error_code, res.results.at[i].error_message))
				return false;
	}
	return true;
}

bool
cmd_tenant_revoke(struct cmd_tenant *s)
{
	struct kp_delete_acls_req_filters filters[PAGE];
	struct kp_delete_acls_res res;

	for (uint32_t next = 0; next < s->removed.count && s->prefix.len > 0;) {
		struct kp_delete_acls_req req = { .filters.at = filters };
		while (next < s->removed.count && req.filters.len < PAGE)
			filters[req.filters.len++] = (struct kp_delete_acls_req_filters){ ANY, s->prefix, ACCESS_PREFIXED,
				s->removed.at[next++], RK_STR_NULL, ANY, ACCESS_ALLOW };
		if (!cmd_client_call(&s->client, CMD_DECIDER, KP_DELETE_ACLS, &req, &res))
			return false;
		for (int32_t i = 0; i < res.filter_results.len; i++)
			if (!cmd_client_good(&s->client, res.filter_results.at[i].error_code, res.filter_results.at[i].error_message)
			    && s->client.err != RK_SECURITY_DISABLED)
				return false;
	}
	return true;
}

bool
cmd_tenant_topics(struct cmd_tenant *s, struct rk_str **names, uint32_t *count)
{
	uint32_t all;

	if (!cmd_view_names(&s->client, names, &all))
		return false;
	*count = 0;
	for (uint32_t i = 0; i < all && s->prefix.len > 0; i++)
		if (rk_str_has_prefix((*names)[i], s->prefix))
			(*names)[(*count)++] = (*names)[i];
	return true;
}

bool
cmd_tenant_groups(struct cmd_tenant *s, struct rk_str **names, uint32_t *count)
{
	struct cmd_listed *groups;
	uint32_t all;

	if (!cmd_group_list(&s->client, NULL, NULL, &groups, &all))
		return false;
	*names = rk_arena_get(&s->client.arena, all + 1, sizeof **names);
	*count = 0;
	rk_assert(*names != NULL);
	for (uint32_t i = 0; i < all; i++)
		if (rk_str_has_prefix(groups[i].id, s->prefix))
			(*names)[(*count)++] = groups[i].id;
	return true;
}

bool
cmd_tenant_transactional_ids(struct cmd_tenant *s, struct rk_str **names, uint32_t *count)
{
	const struct kp_list_transactions_req req = { .duration_filter = -1, .transactional_id_pattern = RK_STR_NULL };
	struct cmd_client *c = &s->client;
	struct kp_list_transactions_res res;
	struct cmd_tenant_list found = { .at = NULL };
	bool good = true;

	for (uint32_t i = 0; i < c->brokers && good; i++) {
		good = cmd_request(c, c->broker[i].id, KP_LIST_TRANSACTIONS, &req, &res, &res.error_code)
		    && cmd_client_good(c, res.error_code, RK_STR_NULL);
		for (int32_t k = 0; good && k < res.transaction_states.len; k++)
			if (rk_str_has_prefix(res.transaction_states.at[k].transactional_id, s->prefix))
				*(struct rk_str *)rk_mem_room((void **)&found.at, found.count++, &found.cap, sizeof *found.at) =
				    res.transaction_states.at[k].transactional_id;
	}
	*names = rk_arena_get(&c->arena, found.count + 1, sizeof **names);
	rk_assert(*names != NULL);
	for (*count = 0; *count < found.count; ++*count)
		(*names)[*count] = found.at[*count];
	rk_mem_put(found.at);
	return good;
}

bool
cmd_tenant_delete_topics(struct cmd_tenant *s, struct rk_str *names, uint32_t count)
{
	enum { BY_NAME_VERSION = 5 };
	struct kp_delete_topics_res res;

	for (uint32_t next = 0; next < count; next += PAGE) {
		const struct kp_delete_topics_req req = { .topic_names = { names + next, (int32_t)rk_min(count - next, PAGE) },
			.timeout_ms = TIMEOUT_MS };
		if (!cmd_client_call_max(&s->client, CMD_DECIDER, KP_DELETE_TOPICS, BY_NAME_VERSION, &req, &res))
			return false;
		for (int32_t i = 0; i < res.responses.len; i++)
			if (!cmd_client_good(&s->client, res.responses.at[i].error_code, res.responses.at[i].error_message)
			    && s->client.err != RK_UNKNOWN_TOPIC_OR_PARTITION)
				return false;
	}
	return true;
}

/* --- Waiting for the brokers */

static bool
has_configs(struct cmd_tenant *s, int32_t broker)
{
	struct rk_str *keys = rk_arena_get(&s->client.arena, s->changes.count, sizeof *keys);

	for (uint32_t i = 0; keys != NULL && i < s->changes.count; i++)
		keys[i] = rk_str_of(s->changes.at[i].key);
	const struct kp_describe_configs_res_results *r =
	    keys == NULL ? NULL : cmd_node_configs(&s->client, broker, true, keys, (int32_t)s->changes.count);
	for (uint32_t i = 0; r != NULL && i < s->changes.count; i++) {
		struct rk_str value = rk_lit("");
		for (int32_t k = 0; k < r->configs.len; k++)
			if (rk_str_eq(r->configs.at[k].name, keys[i]))
				value = r->configs.at[k].value;
		if (!rk_str_is(value, s->changes.at[i].value))
			return false;
	}
	return r != NULL;
}

/* Records are applied in order, and the last one is the last member's ACL for topics. */
static bool
has_acls(struct cmd_tenant *s, int32_t broker)
{
	struct kp_describe_acls_res res;

	if (s->members.count == 0)
		return true;
	const struct kp_describe_acls_req req = { ACCESS_TOPIC, s->prefix, ACCESS_PREFIXED,
		s->members.at[s->members.count - 1], rk_lit("*"), ACCESS_ALL, ACCESS_ALLOW, rk_lit("") };
	return cmd_client_call(&s->client, broker, KP_DESCRIBE_ACLS, &req, &res) && res.resources.len > 0;
}

bool
cmd_tenant_wait(struct cmd_tenant *s)
{
	struct cmd_client *c = &s->client;

	for (uint32_t i = 0; i < c->brokers; i++) {
		int32_t id = c->broker[i].id;
		bool skipped = false;
		for (uint32_t k = 0; k < s->found.failure_count; k++)
			skipped |= s->found.failures[k].broker == id;
		while (!skipped && !(has_configs(s, id) && has_acls(s, id)))
			if (!cmd_client_again(c, RK_REQUEST_TIMED_OUT))
				return cmd_client_fail(c, RK_REQUEST_TIMED_OUT, "the change was stored, but broker %d does not show it. "
				    "The broker is down or behind, or another command changed the tenant at the same time", id);
	}
	return true;
}
