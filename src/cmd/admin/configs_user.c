/* configs_user.c - the quotas of users, clients and addresses, and the SCRAM credentials of users.
 *
 * A password never leaves this program: what goes to the broker is salted and hashed here (RFC
 * 5802's SaltedPassword). */
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/alter_user_scram_credentials.h"
#include "protocol/gen/describe_client_quotas.h"
#include "protocol/gen/describe_user_scram_credentials.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/admin/config_keys.h"
#include "src/cmd/admin/configs.h"
#include "src/cmd/client/request/access.h"
#include "src/cmd/json_out.h"

static const char *const quota_keys[] = {
    "producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"};
static const char *const mechanisms[] = {"UNKNOWN", "SCRAM-SHA-256", "SCRAM-SHA-512"};
static const char *const types[CMD_ENTITIES] = {
    [CMD_USERS] = "user", [CMD_CLIENTS] = "client-id", [CMD_IPS] = "ip", [CMD_TOPICS] = "topic"};
static const char *const said[CMD_ENTITIES] = {
    [CMD_USERS] = "user-principal", [CMD_CLIENTS] = "client-id", [CMD_IPS] = "ip", [CMD_TOPICS] = "topic"};
static const enum cmd_entity told[] = {CMD_TOPICS, CMD_USERS, CMD_CLIENTS, CMD_IPS}; /* in this order */

static int8_t
mechanism_of(const char *key)
{
	for (int8_t i = 1; i < (int8_t)rk_countof(mechanisms); i++)
		if (strcmp(mechanisms[i], key) == 0)
			return i;
	return 0;
}

static bool
is_quota(const struct cmd_configs *g, const char *key)
{
	if (g->who[0].type == CMD_IPS)
		return strcmp(key, "connection_creation_rate") == 0;
	uint32_t count = cmd_configs_of(g, CMD_TOPICS) ? 2 : rk_countof(quota_keys); /* of a topic: bytes */
	for (uint32_t i = 0; i < count; i++)
		if (strcmp(quota_keys[i], key) == 0)
			return true;
	return false;
}

static int
by_key(const void *a, const void *b)
{
	const struct kp_describe_client_quotas_res_entries_values *p = a, *q = b;

	return rk_str_cmp(p->key, q->key);
}

/* As Kafka's tool meets them in its map, which is bigger when there are more than three. */
static int
by_slot(const void *a, const void *b)
{
	const struct kp_describe_client_quotas_res_entries_values *p = a, *q = b;
	uint32_t h = rk_java_hash(p->key), i = rk_java_hash(q->key);

	h = (h ^ h >> 16) & 7, i = (i ^ i >> 16) & 7;
	return h != i ? (h > i) - (h < i) : by_key(a, b);
}

static void
json_entry(const struct kp_describe_client_quotas_res_entries *e)
{
	cmd_out_object(NULL);
	cmd_out_object("entity");
	for (int32_t i = 0; i < e->entity.len; i++) {
		cmd_out_key(e->entity.at[i].entity_type);
		cmd_out_str(NULL, e->entity.at[i].entity_name);
	}
	cmd_out_end();
	cmd_out_object("values");
	for (int32_t i = 0; i < e->values.len; i++) {
		cmd_out_key(e->values.at[i].key);
		cmd_out_double(NULL, e->values.at[i].value);
	}
	cmd_out_end();
	cmd_out_end();
}

/* "user-principal 'alice', client-id 'c1'", in the order of the command line. */
static void
print_entry(struct kp_describe_client_quotas_res_entries *e)
{
	char number[40];

	if (cmd_out_json()) {
		json_entry(e);
		return;
	}
	fputs("Quota configs for ", stdout);
	for (uint32_t w = 0, n = 0; w < rk_countof(told); w++) {
		enum cmd_entity type = told[w];
		for (int32_t i = 0; i < e->entity.len; i++) {
			if (!rk_str_is(e->entity.at[i].entity_type, types[type]))
				continue;
			if (e->entity.at[i].entity_name.len < 0)
				printf("%sthe default %s", n++ == 0 ? "" : ", ", said[type]);
			else
				printf("%s%s '%.*s'", n++ == 0 ? "" : ", ", said[type],
				    e->entity.at[i].entity_name.len,
				    e->entity.at[i].entity_name.at);
		}
	}
	fputs(" are ", stdout);
	if (e->values.len > 0)
		qsort(e->values.at, (size_t)e->values.len, sizeof *e->values.at, e->values.len > 3 ? by_slot : by_key);
	for (int32_t i = 0; i < e->values.len; i++)
		printf("%s%.*s=%s", i == 0 ? "" : ", ", e->values.at[i].key.len,
		    e->values.at[i].key.at, cmd_double(e->values.at[i].value, number));
	putchar('\n');
}

/* The quotas of who was named; strict: and of nobody else together with them. */
static bool
ask_client_quotas(struct cmd_configs *g, bool strict, struct kp_describe_client_quotas_res *res)
{
	struct kp_describe_client_quotas_req req;

	kp_defaults(kp_api(KP_DESCRIBE_CLIENT_QUOTAS)->req, &req);
	req.strict = strict;
	req.components.at = rk_arena_get(&g->c.arena, g->whos, sizeof *req.components.at);
	req.components.len = (int32_t)g->whos;
	for (uint32_t i = 0; i < g->whos; i++) {
		const char *name = g->who[i].name;
		req.components.at[i].entity_type = rk_str_of(types[g->who[i].type]);
		req.components.at[i].match_type = name == NULL ? 2
						  : *name == 0 ? 1
							       : 0; /* any, the default, this one */
		req.components.at[i].match =
		    name == NULL || *name == 0 ? RK_STR_NULL : rk_str_of(name);
	}
	return cmd_client_call(&g->c, CMD_DECIDER, KP_DESCRIBE_CLIENT_QUOTAS, &req, res);
}

/* The same; 0, or what to exit with: it has been said. */
static int
ask_quotas(struct cmd_configs *g, struct kp_describe_client_quotas_res *res)
{
	if (!ask_client_quotas(g, true, res))
		return cmd_configs_wrong(g, g->c.err, g->c.why);
	if (res->error_code != 0)
		return cmd_configs_wrong(g, rk_err_of_wire(res->error_code),
		    cmd_client_says(&g->c, res->error_code, res->error_message));
	return 0;
}

int
cmd_configs_describe_quotas(struct cmd_configs *g)
{
	struct kp_describe_client_quotas_res res;
	int rc = ask_quotas(g, &res);

	for (int32_t i = 0; rc == 0 && i < res.entries.len; i++)
		print_entry(&res.entries.at[i]);
	return rc;
}

static void
json_credentials(const struct kp_describe_user_scram_credentials_res_results *r)
{
	for (int32_t i = 0; i < r->credential_infos.len; i++) {
		int8_t m = r->credential_infos.at[i].mechanism;
		cmd_out_object(NULL);
		cmd_out_str("user", r->user);
		cmd_out_text("mechanism", mechanisms[m == 1 || m == 2 ? m : 0]);
		cmd_out_int("iterations", r->credential_infos.at[i].iterations);
		cmd_out_end();
	}
}

int
cmd_configs_describe_scram(struct cmd_configs *g)
{
	struct kp_describe_user_scram_credentials_req_users user = {
	    .name = rk_str_of(g->who[0].name)};
	struct kp_describe_user_scram_credentials_req req;
	struct kp_describe_user_scram_credentials_res res;

	kp_defaults(kp_api(KP_DESCRIBE_USER_SCRAM_CREDENTIALS)->req, &req);
	req.users.at = &user;
	req.users.len = g->who[0].name == NULL ? -1 : 1;
	if (!cmd_client_call(&g->c, CMD_DECIDER, KP_DESCRIBE_USER_SCRAM_CREDENTIALS, &req, &res))
		return g->c.err == RK_UNSUPPORTED_VERSION
			   ? 0
			   : cmd_configs_wrong(g, g->c.err, g->c.why);
	if (res.error_code != 0)
		return cmd_configs_wrong(g, rk_err_of_wire(res.error_code),
		    cmd_client_says(&g->c, res.error_code, res.error_message));
	for (int32_t i = 0; i < res.results.len; i++) {
		struct kp_describe_user_scram_credentials_res_results *r = &res.results.at[i];
		if (r->error_code != 0 || r->credential_infos.len <= 0)
			continue;
		if (cmd_out_json()) {
			json_credentials(r);
			continue;
		}
		printf("SCRAM credential configs for user-principal '%.*s' are ", r->user.len,
		    r->user.at);
		for (int32_t k = 0; k < r->credential_infos.len; k++) {
			int8_t m = r->credential_infos.at[k].mechanism;
			printf("%s%s=iterations=%d", k == 0 ? "" : ", ",
			    mechanisms[m == 1 || m == 2 ? m : 0],
			    r->credential_infos.at[k].iterations);
		}
		putchar('\n');
	}
	return 0;
}

bool
cmd_configs_all_quotas(const struct cmd_configs *g)
{
	for (uint32_t i = 0; i < g->changes; i++)
		if (!is_quota(g, g->change[i].key))
			return false;
	return g->changes > 0;
}

int
cmd_configs_describe_topic(struct cmd_configs *g)
{
	struct kp_describe_client_quotas_res res;

	if (!ask_client_quotas(g, false, &res) || res.error_code != 0)
		return 0; /* Kafka's brokers know no such quotas */
	for (int32_t parts = 1; parts <= CMD_ENTITIES; parts++) /* the topic's own first */
		for (int32_t i = 0; i < res.entries.len; i++)
			if (res.entries.at[i].entity.len == parts)
				print_entry(&res.entries.at[i]);
	return 0;
}

/* What shall be removed has to be there. */
static int
check_removed(struct cmd_configs *g)
{
	struct kp_describe_client_quotas_res res = {0};
	uint32_t removed = 0, odd = 0;
	int rc;

	for (uint32_t i = 0; i < g->changes; i++)
		removed += g->change[i].value == NULL;
	if (removed == 0)
		return 0;
	if ((rc = ask_quotas(g, &res)) != 0)
		return rc;
	for (uint32_t i = 0; i < g->changes; i++) {
		bool there = g->change[i].value != NULL;
		for (int32_t k = 0; !there && res.entries.len > 0 && k < res.entries.at[0].values.len; k++)
			there = rk_str_is(res.entries.at[0].values.at[k].key, g->change[i].key);
		if (!there)
			fprintf(stderr, "%s%s", odd++ == 0 ? "Invalid config(s): " : ",", g->change[i].key);
	}
	if (odd > 0)
		fputc('\n', stderr);
	return odd > 0;
}

static int
alter_quotas(struct cmd_configs *g)
{
	struct kp_alter_client_quotas_req_entries e = {0};
	struct kp_alter_client_quotas_req req;
	struct kp_alter_client_quotas_res res;
	int rc = check_removed(g);

	if (rc != 0)
		return rc;
	kp_defaults(kp_api(KP_ALTER_CLIENT_QUOTAS)->req, &req);
	req.entries.at = &e;
	req.entries.len = 1;
	e.entity.at = rk_arena_get(&g->c.arena, g->whos, sizeof *e.entity.at);
	for (uint32_t i = 0; i < g->whos; i++)
		e.entity.at[e.entity.len++] = (struct kp_alter_client_quotas_req_entries_entity){
		    rk_str_of(types[g->who[i].type]),
		    *g->who[i].name == 0 ? RK_STR_NULL : rk_str_of(g->who[i].name)};
	e.ops.at = rk_arena_get(&g->c.arena, g->changes, sizeof *e.ops.at);
	for (uint32_t i = 0; i < g->changes; i++) {
		const char *value = g->change[i].value;
		char *end = NULL;
		double d = value == NULL ? 0 : strtod(value, &end);
		if (value != NULL && (end == value || *end != 0)) {
			fprintf(stderr, "Cannot parse quota configuration value for %s: %s\n",
			    g->change[i].key, value);
			return 1;
		}
		e.ops.at[e.ops.len++] = (struct kp_alter_client_quotas_req_entries_ops){
		    rk_str_of(g->change[i].key), d, value == NULL};
	}
	if (!cmd_client_call(&g->c, CMD_DECIDER, KP_ALTER_CLIENT_QUOTAS, &req, &res))
		return cmd_configs_wrong(g, g->c.err, g->c.why);
	for (int32_t i = 0; i < res.entries.len; i++)
		if (res.entries.at[i].error_code != 0)
			return cmd_configs_wrong(g, rk_err_of_wire(res.entries.at[i].error_code),
			    cmd_client_says(&g->c, res.entries.at[i].error_code,
				res.entries.at[i].error_message));
	return cmd_configs_done(g);
}

/* "iterations=8192,password=secret", the brackets gone already: what follows password= is the password,
 * commas and all. The text itself is never shown. */
static int
one_scram(struct cmd_configs *g, const struct cmd_change *ch,
    struct kp_alter_user_scram_credentials_req_upsertions *u)
{
	static const char before[] = "iterations=", secret[] = "password=";
	const char *p = ch->value, *comma;
	int64_t iterations = -1;
	bool ok = true;

	if (strncmp(p, before, sizeof before - 1) == 0 && (comma = strchr(p, ',')) != NULL) {
		p += sizeof before - 1;
		ok = rk_str_int((struct rk_str){p, (int32_t)(comma - p)}, &iterations);
		p = comma + 1;
	}
	if (!ok || strncmp(p, secret, sizeof secret - 1) != 0) {
		fprintf(stderr,
		    "Invalid credential property %s: expected [password=P] or [iterations=N,password=P]\n",
		    ch->key);
		return 1;
	}
	p += sizeof secret - 1;
	if (iterations != (int32_t)iterations || (iterations < ACCESS_ITERATIONS_MIN && iterations != -1)) {
		fprintf(stderr,
		    "Iterations %" PRId64 " is less than the minimum %d required for %s\n",
		    iterations, ACCESS_ITERATIONS_MIN, ch->key);
		return 1;
	}
	if (*p == 0)
		return cmd_configs_wrong(g, RK_UNACCEPTABLE_CREDENTIAL, "Password must not be empty");
	return cmd_scram_credential(&g->c, g->who[0].name, mechanism_of(ch->key),
	    iterations == -1 ? ACCESS_ITERATIONS_MIN : (int32_t)iterations, p, u) ? 0 : cmd_fail(g->a, "%s", g->c.why);
}

static int
alter_scram(struct cmd_configs *g)
{
	struct kp_alter_user_scram_credentials_req req;
	struct kp_alter_user_scram_credentials_res res;

	kp_defaults(kp_api(KP_ALTER_USER_SCRAM_CREDENTIALS)->req, &req);
	req.deletions.at = rk_arena_get(&g->c.arena, g->changes, sizeof *req.deletions.at);
	req.upsertions.at = rk_arena_get(&g->c.arena, g->changes, sizeof *req.upsertions.at);
	for (uint32_t i = 0; i < g->changes; i++) {
		if (g->change[i].value == NULL) {
			req.deletions.at[req.deletions.len].name = rk_str_of(g->who[0].name);
			req.deletions.at[req.deletions.len++].mechanism =
			    mechanism_of(g->change[i].key);
		} else if (one_scram(g, &g->change[i], &req.upsertions.at[req.upsertions.len++])
			   != 0) {
			return 1;
		}
	}
	if (!cmd_client_call(&g->c, CMD_DECIDER, KP_ALTER_USER_SCRAM_CREDENTIALS, &req, &res))
		return cmd_configs_wrong(g, g->c.err, g->c.why);
	for (int32_t i = 0; i < res.results.len; i++)
		if (res.results.at[i].error_code != 0)
			return cmd_configs_wrong(g, rk_err_of_wire(res.results.at[i].error_code),
			    cmd_client_says(&g->c, res.results.at[i].error_code,
				res.results.at[i].error_message));
	return cmd_configs_done(g);
}

int
cmd_configs_alter_user(struct cmd_configs *g)
{
	bool users = g->whos == 1 && g->who[0].type == CMD_USERS;
	uint32_t quotas = 0, scrams = 0;

	for (uint32_t i = 0; i < g->changes; i++) {
		if (is_quota(g, g->change[i].key)) {
			quotas++;
		} else if (users && mechanism_of(g->change[i].key) > 0) {
			scrams++;
		} else {
			fprintf(stderr,
			    "Only %s configs can be added for '%s' using --bootstrap-server. "
			    "Unexpected config names: %s\n",
			    users                       ? "quota and SCRAM credential"
			    : g->who[0].type == CMD_IPS ? "connection quota"
							: "quota",
			    cmd_entity_names[g->who[0].type], g->change[i].key);
			cmd_config_suggest_quota(g->a, rk_str_of(g->change[i].key));
			return 1;
		}
	}
	if (quotas > 0 && scrams > 0) {
		fputs("Cannot alter both quota and SCRAM credential configs simultaneously for "
		      "'users' using --bootstrap-server.\n",
		    stderr);
		return 1;
	}
	if (scrams > 0 && *g->who[0].name == 0) {
		fputs("The use of --entity-default or --user-defaults is not allowed with User "
		      "SCRAM Credentials using --bootstrap-server.\n",
		    stderr);
		return 1;
	}
	return scrams > 0 ? alter_scram(g) : alter_quotas(g);
}
