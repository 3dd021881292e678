/* requests.c - sends a plan in pages, and relates each refusal to its file and line. */
#include <sys/stat.h>
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/apply/plan.h"
#include "src/cmd/client/request/access.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/security/security.h"
#include "src/config/config.h"

/* A controller writes at most 10,000 records for a request. */
enum { PAGE_CHANGES = 1000, PAGE_RECORDS = 8000, TIMEOUT_MS = 30000 };

struct page {
	struct cmd_apply *s;
	struct cmd_client *client;
	enum cmd_apply_action action;
	struct cmd_apply_change *change;
	int32_t count;
	struct rk_set names; /* value: the index of the change */
	bool validate_only;
};

static void *
array(const struct page *p, size_t count, size_t each)
{
	void *at = rk_arena_get(&p->client->arena, count, each);

	rk_assert(at != NULL);
	return at;
}

/* --- results */

/* Another run may have been faster, or some brokers may still be starting. */
static bool
may_pass(const struct page *p, enum rk_err e)
{
	return rk_err_retriable(e) || e == RK_TOPIC_ALREADY_EXISTS || e == RK_INVALID_REPLICATION_FACTOR
	    || (p->action == CMD_ADD_PARTITIONS && e == RK_INVALID_PARTITIONS)
	    || (p->action == CMD_DELETE_PASSWORD && e == RK_RESOURCE_NOT_FOUND);
}

/* The config or quota that the message is about: the longest key that it contains. */
static const struct cmd_apply_setting *
culprit(const struct cmd_apply_change *c, const char *message)
{
	const struct cmd_apply_setting *best = NULL;

	for (uint32_t i = 0; i < c->settings.count; i++)
		if (strstr(message, c->settings.at[i].key) != NULL
		    && (best == NULL || strlen(c->settings.at[i].key) > strlen(best->key)))
			best = &c->settings.at[i];
	return best;
}

/* People also write a broker's key in place of the topic's, or another unit of time in place of ms. */
static const char *
similar_key(struct rk_arena *a, const char *key)
{
	const char *unit = strrchr(key, '.');
	uint32_t count;
	const struct conf_row *row = conf_rows(CONF_TOPICS, &count);

	if (unit != NULL && rk_str_contains(rk_lit(".seconds.minutes.hours.days"), rk_str_of(unit)))
		key = rk_arena_print(a, "%.*s.ms", (int)(unit - key), key).at;
	for (uint32_t i = 0; i < count; i++)
		if (row[i].synonym != NULL && strcmp(row[i].synonym, key) == 0)
			return row[i].name;
	return conf_nearest(CONF_TOPICS, rk_str_of(key));
}

static const char *
config_advice(struct rk_arena *a, const struct cmd_apply_setting *c)
{
	bool known = conf_row_find(CONF_TOPICS, rk_str_of(c->key)) != NULL;
	const char *key = known ? c->key : similar_key(a, c->key);
	bool is_time = key != NULL && rk_str_has_suffix(rk_str_of(key), rk_lit(".ms"));
	int64_t n;

	if (!known && key != NULL)
		return rk_arena_print(a, "; did you mean %s?%s", key, is_time ? " It counts milliseconds" : "").at;
	return is_time && c->value != NULL && !conf_parse_int(rk_str_of(c->value), &n)
	    ? "; use milliseconds, such as 604800000 for 7 days" : "";
}

static void
result(const struct page *p, int32_t index, int16_t code, struct rk_str message)
{
	struct rk_arena *a = &p->client->arena;
	enum rk_err e = rk_err_of_wire(code);

	if (index < 0 || index >= p->count)
		return;
	const struct cmd_apply_change *c = &p->change[index];
	if (e == RK_OK) {
		p->s->accepted += !p->validate_only;
		if (c->user != NULL)
			c->user->mechanisms_set |= (uint8_t)(1 << c->mechanism);
		return;
	}
	const char *says = cmd_client_says(p->client, code, message);
	const struct cmd_apply_setting *setting = culprit(c, says);
	struct cmd_line at = setting != NULL ? setting->at : c->topic == NULL ? c->at
	    : e == RK_INVALID_REPLICATION_FACTOR ? c->topic->replicas_at
	    : e == RK_INVALID_PARTITIONS ? c->topic->partitions_at : c->at;
	if (!may_pass(p, e))
		cmd_apply_error(&p->s->in, at, "%s: %s%s", c->name, says,
		    e == RK_INVALID_CONFIG && setting != NULL ? config_advice(a, setting) : "");
	else if (p->s->obstacle == NULL)
		p->s->obstacle = rk_arena_print(a, "%s%s: %s", cmd_apply_where(a, at), c->name, says).at;
}

static void
result_of(const struct page *p, struct rk_str name, int16_t code, struct rk_str message)
{
	const struct rk_set_entry *e = rk_set_find(&p->names, name, 0);

	result(p, e == NULL ? -1 : (int32_t)e->value, code, message);
}

/* --- topics */

static bool
create_topics(const struct page *p)
{
	struct kp_create_topics_req req = {{array(p, (size_t)p->count, sizeof *req.topics.at), p->count}, TIMEOUT_MS,
	    p->validate_only};
	struct kp_create_topics_res res;

	for (int32_t i = 0; i < p->count; i++) {
		const struct cmd_apply_topic *t = p->change[i].topic;
		struct kp_create_topics_req_topics *to = &req.topics.at[i];
		*to = (struct kp_create_topics_req_topics){rk_str_of(t->name), t->partitions, (int16_t)t->replicas,
		    .configs = {array(p, t->configs.count, sizeof *to->configs.at), (int32_t)t->configs.count}};
		for (uint32_t k = 0; k < t->configs.count; k++)
			to->configs.at[k] = (struct kp_create_topics_req_topics_configs){rk_str_of(t->configs.at[k].key),
			    rk_str_of(t->configs.at[k].value)};
	}
	if (!cmd_client_call(p->client, CMD_DECIDER, KP_CREATE_TOPICS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.topics.len; i++)
		result_of(p, res.topics.at[i].name, res.topics.at[i].error_code, res.topics.at[i].error_message);
	return true;
}

static bool
add_partitions(const struct page *p)
{
	struct kp_create_partitions_req req = {{array(p, (size_t)p->count, sizeof *req.topics.at), p->count}, TIMEOUT_MS,
	    p->validate_only};
	struct kp_create_partitions_res res;

	for (int32_t i = 0; i < p->count; i++)
		req.topics.at[i] = (struct kp_create_partitions_req_topics){rk_str_of(p->change[i].name),
		    p->change[i].topic->partitions, {NULL, -1}};
	if (!cmd_client_call(p->client, CMD_DECIDER, KP_CREATE_PARTITIONS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.results.len; i++)
		result_of(p, res.results.at[i].name, res.results.at[i].error_code, res.results.at[i].error_message);
	return true;
}

static bool
alter_configs(const struct page *p)
{
	struct kp_incremental_alter_configs_req req = {{array(p, (size_t)p->count, sizeof *req.resources.at), p->count},
	    p->validate_only};
	struct kp_incremental_alter_configs_res res;

	for (int32_t i = 0; i < p->count; i++) {
		const struct cmd_apply_settings *s = &p->change[i].settings;
		struct kp_incremental_alter_configs_req_resources *to = &req.resources.at[i];
		*to = (struct kp_incremental_alter_configs_req_resources){CMD_TOPIC_CONFIG, rk_str_of(p->change[i].name),
		    {array(p, s->count, sizeof *to->configs.at), (int32_t)s->count}};
		for (uint32_t k = 0; k < s->count; k++)
			to->configs.at[k] = (struct kp_incremental_alter_configs_req_resources_configs){rk_str_of(s->at[k].key),
			    s->at[k].value == NULL, rk_str_of(s->at[k].value)};
	}
	if (!cmd_client_call(p->client, CMD_DECIDER, KP_INCREMENTAL_ALTER_CONFIGS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.responses.len; i++)
		result_of(p, res.responses.at[i].resource_name, res.responses.at[i].error_code,
		    res.responses.at[i].error_message);
	return true;
}

/* By ID, so that a topic that has been created again since the plan was made stays. */
static bool
delete_topics(const struct page *p)
{
	struct kp_delete_topics_req req = {.topics = {array(p, (size_t)p->count, sizeof *req.topics.at), p->count},
	    .timeout_ms = TIMEOUT_MS};
	struct kp_delete_topics_res res;

	for (int32_t i = 0; i < p->count; i++)
		req.topics.at[i] = (struct kp_delete_topics_req_topics){RK_STR_NULL, p->change[i].topic_id};
	if (!cmd_client_call(p->client, CMD_DECIDER, KP_DELETE_TOPICS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.responses.len; i++)
		for (int32_t k = 0; k < p->count; k++)
			if (rk_uuid_eq(res.responses.at[i].topic_id, p->change[k].topic_id))
				result(p, k, res.responses.at[i].error_code, res.responses.at[i].error_message);
	return true;
}

/* --- users */

static bool
alter_quotas(const struct page *p)
{
	struct kp_alter_client_quotas_req req = {{array(p, (size_t)p->count, sizeof *req.entries.at), p->count},
	    p->validate_only};
	struct kp_alter_client_quotas_req_entries_entity *user = array(p, (size_t)p->count, sizeof *user);
	struct kp_alter_client_quotas_res res;

	for (int32_t i = 0; i < p->count; i++) {
		const struct cmd_apply_settings *s = &p->change[i].settings;
		struct kp_alter_client_quotas_req_entries *to = &req.entries.at[i];
		user[i] = (struct kp_alter_client_quotas_req_entries_entity){rk_lit("user"), rk_str_of(p->change[i].name)};
		*to = (struct kp_alter_client_quotas_req_entries){{&user[i], 1},
		    {array(p, s->count, sizeof *to->ops.at), (int32_t)s->count}};
		for (uint32_t k = 0; k < s->count; k++)
			to->ops.at[k] = (struct kp_alter_client_quotas_req_entries_ops){rk_str_of(s->at[k].key),
			    s->at[k].value == NULL ? 0 : strtod(s->at[k].value, NULL), s->at[k].value == NULL};
	}
	if (!cmd_client_call(p->client, CMD_DECIDER, KP_ALTER_CLIENT_QUOTAS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.entries.len; i++)
		if (res.entries.at[i].entity.len == 1)
			result_of(p, res.entries.at[i].entity.at[0].entity_name, res.entries.at[i].error_code,
			    res.entries.at[i].error_message);
	return true;
}

/* The file comes first, so that the cluster never has a password that nobody knows. */
static bool
generate_password(const struct page *p, struct cmd_apply_user *u)
{
	struct rk_arena *a = &p->s->in.arena;
	const char *secrets = cmd_text(p->s->args, "secrets"), *folder = rk_arena_print(a, "%s/%s", secrets, u->secret).at;
	char *password = rk_arena_get(a, 1, CMD_PASSWORD + 1), why[600];

	cmd_security_password(password);
	(void)mkdir(secrets, 0700); /* writing the file reports a failure */
	(void)mkdir(folder, 0700);
	enum cmd_written w = cmd_security_write(folder, u->secret_key, 0600, password, why, sizeof why);
	if (w == CMD_WRITTEN)
		u->password = password;
	else if (w == CMD_THERE) /* another run was faster */
		cmd_apply_find_passwords(&p->s->in, secrets);
	return u->password != NULL || cmd_client_fail(p->client, RK_INVALID_REQUEST, "cannot save the password of %s: %s",
	    u->name, w == CMD_THERE ? "its file exists, but has no password" : why);
}

static bool
alter_passwords(const struct page *p)
{
	struct kp_alter_user_scram_credentials_req req = {
	    .deletions.at = array(p, (size_t)p->count, sizeof *req.deletions.at),
	    .upsertions.at = array(p, (size_t)p->count, sizeof *req.upsertions.at)};
	struct kp_alter_user_scram_credentials_res res;

	for (const struct cmd_apply_change *c = p->change; c < p->change + p->count; c++)
		if (p->action == CMD_DELETE_PASSWORD)
			req.deletions.at[req.deletions.len++] =
			    (struct kp_alter_user_scram_credentials_req_deletions){rk_str_of(c->name), c->mechanism};
		else if ((c->user->password == NULL && !generate_password(p, c->user))
		    || !cmd_scram_credential(p->client, c->name, c->mechanism, ACCESS_ITERATIONS_MIN, c->user->password,
			&req.upsertions.at[req.upsertions.len++]))
			return false;
	if (!cmd_client_call(p->client, CMD_DECIDER, KP_ALTER_USER_SCRAM_CREDENTIALS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.results.len; i++)
		result_of(p, res.results.at[i].user, res.results.at[i].error_code, res.results.at[i].error_message);
	return true;
}

/* --- ACLs */

static bool
create_acls(const struct page *p)
{
	struct kp_create_acls_req req = {{array(p, (size_t)p->count, sizeof *req.creations.at), p->count}};
	struct kp_create_acls_res res;

	for (int32_t i = 0; i < p->count; i++) {
		const struct access_acl *a = &p->change[i].acl;
		req.creations.at[i] = (struct kp_create_acls_req_creations){(int8_t)a->kind, a->name, (int8_t)a->pattern,
		    a->principal, a->host, (int8_t)a->op, (int8_t)a->permission};
	}
	if (!cmd_client_call(p->client, CMD_DECIDER, KP_CREATE_ACLS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.results.len; i++)
		result(p, i, res.results.at[i].error_code, res.results.at[i].error_message);
	return true;
}

/* A pruned user can create no more delegation tokens by now, and would not be found again without its ACLs. */
static bool
revoke_tokens(const struct page *p)
{
	for (int32_t i = 0; i < p->count; i++) {
		struct rk_str principal = p->change[i].acl.principal;
		if (rk_set_find(&p->s->in.principals, principal, 0) == NULL
		    && rk_set_find(&p->names, principal, 0)->value == (uint32_t)i
		    && cmd_security_revoke_tokens(p->s->args, p->client, p->change[i].name + strlen("User:")) != 0)
			return false;
	}
	return true;
}

static bool
delete_acls(const struct page *p)
{
	struct kp_delete_acls_req req = {{array(p, (size_t)p->count, sizeof *req.filters.at), p->count}};
	struct kp_delete_acls_res res;

	for (int32_t i = 0; i < p->count; i++) {
		const struct access_acl *a = &p->change[i].acl;
		req.filters.at[i] = (struct kp_delete_acls_req_filters){(int8_t)a->kind, a->name, (int8_t)a->pattern,
		    a->principal, a->host, (int8_t)a->op, (int8_t)a->permission};
	}
	if (!revoke_tokens(p) || !cmd_client_call(p->client, CMD_DECIDER, KP_DELETE_ACLS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.filter_results.len; i++) {
		const struct kp_delete_acls_res_filter_results *r = &res.filter_results.at[i];
		if (r->error_code == 0 && r->matching_acls.len > 0)
			result(p, i, r->matching_acls.at[0].error_code, r->matching_acls.at[0].error_message);
		else
			result(p, i, r->error_code, r->error_message);
	}
	return true;
}

/* --- the plan */

/* The requests for passwords and ACLs have no validate-only form, so only the permission can be checked. */
static bool
check_alter(struct cmd_apply *s, const struct cmd_apply_change *first)
{
	struct kp_describe_cluster_req req;
	struct kp_describe_cluster_res res;

	kp_defaults(&kp_describe_cluster_req_d, &req);
	req.include_cluster_authorized_operations = true;
	if (!cmd_client_call(&s->client, CMD_ANY, KP_DESCRIBE_CLUSTER, &req, &res)
	    || !cmd_client_good(&s->client, res.error_code, res.error_message))
		return false;
	if ((res.cluster_authorized_operations & 1 << ACCESS_ALTER) == 0)
		cmd_apply_error(&s->in, first->at, "%s: this change needs Alter on the cluster, which this user lacks", first->name);
	return true;
}

static const struct {
	bool (*send)(const struct page *);
	enum { VALIDATE_ONLY, NEEDS_ALTER, CHECKED_BY_PLAN } check;
	bool repeats_names; /* in one request */
} senders[CMD_APPLY_ACTIONS] = {
    [CMD_CREATE_TOPIC] = {create_topics, VALIDATE_ONLY, false},
    [CMD_ADD_PARTITIONS] = {add_partitions, VALIDATE_ONLY, false},
    [CMD_ALTER_CONFIGS] = {alter_configs, VALIDATE_ONLY, false},
    [CMD_ALTER_QUOTAS] = {alter_quotas, VALIDATE_ONLY, false},
    [CMD_CREATE_DENY] = {create_acls, NEEDS_ALTER, true},
    [CMD_CREATE_ALLOW] = {create_acls, NEEDS_ALTER, true},
    [CMD_SET_PASSWORD] = {alter_passwords, NEEDS_ALTER, false},
    [CMD_DELETE_PASSWORD] = {alter_passwords, NEEDS_ALTER, false},
    [CMD_DELETE_ACL] = {delete_acls, NEEDS_ALTER, true},
    [CMD_DELETE_TOPIC] = {delete_topics, CHECKED_BY_PLAN, false},
};

static struct page
page_at(struct cmd_apply *s, enum cmd_apply_action action, uint32_t first, bool validate_only)
{
	const struct cmd_apply_changes *list = &s->plan[action];
	struct page p = {s, &s->client, action, list->at + first, 0, rk_set_make(&s->client.arena, 0), validate_only};

	for (int64_t records = 0; first + (uint32_t)p.count < list->count && p.count < PAGE_CHANGES; p.count++) {
		struct rk_str name = rk_str_of(p.change[p.count].name);
		records += 1 + (int64_t)p.change[p.count].records;
		if (p.count > 0
		    && (records > PAGE_RECORDS || (!senders[action].repeats_names && rk_set_times(&p.names, name, 0) > 0)))
			break;
		rk_set_add(&p.names, name, 0)->value = (uint32_t)p.count;
	}
	return p;
}

bool
cmd_apply_send(struct cmd_apply *s, bool validate_only)
{
	bool alter_checked = false;

	for (enum cmd_apply_action action = 0; action < CMD_APPLY_ACTIONS; action++) {
		if (validate_only && senders[action].check == NEEDS_ALTER && s->plan[action].count > 0 && !alter_checked) {
			if (!check_alter(s, s->plan[action].at))
				return false;
			alter_checked = true;
		}
		if (validate_only && senders[action].check != VALIDATE_ONLY)
			continue;
		for (uint32_t next = 0; next < s->plan[action].count;) {
			struct page p = page_at(s, action, next, validate_only);
			if (!senders[action].send(&p))
				return false;
			if (!validate_only && (s->obstacle != NULL || s->in.errors.count > 0))
				return true;
			next += (uint32_t)p.count;
		}
	}
	return true;
}
