/* plan_access.c - compares the declared users and ACLs with the cluster's.
 *
 * Kafka's API tells neither the super users nor the principals of the nodes. But a super user needs no ACL, and any
 * other node or administrator has one on the cluster. So a user is pruned only if its ACLs show an application. */
#include "protocol/gen/describe_client_quotas.h"
#include "protocol/gen/describe_user_scram_credentials.h"
#include "src/cmd/apply/plan.h"
#include "src/cmd/client/request/access.h"

#define NODES "nodes" /* the user that rookery cluster init and rookery security init give the nodes */

enum { MATCH_ANY = 2 };
enum { HAS_ALLOW = 1, ADMINISTERS = 2 }; /* of a principal */

struct state {
	struct access_acl *acl;
	uint32_t acls;
	struct rk_set principals; /* value: HAS_ALLOW and ADMINISTERS */
	struct rk_set passwords;  /* value: a bit for each mechanism */
	struct kp_describe_user_scram_credentials_res credentials;
	struct rk_set quotas;     /* value: the index in quota_list */
	struct kp_describe_client_quotas_res quota_list;
	struct rk_str caller;     /* null: it has no user name */
	bool caller_uses_scram;
};

/* --- the cluster's state */

static bool
read_acls(struct cmd_apply *s, struct state *now)
{
	struct cmd_client *c = &s->client;
	bool needed = s->in.acls > 0 || s->prune[CMD_PRUNE_USERS];

	if (!cmd_describe_acls(c, CMD_ACL_ANY, RK_STR_NULL, CMD_ACL_ANY, &now->acl, &now->acls)) {
		if (c->err != RK_SECURITY_DISABLED)
			return false;
		if (needed)
			cmd_apply_error(&s->in, s->in.acls > 0 ? s->in.acl[0].at : (struct cmd_line){0},
			    "%s an authorizer, and the cluster has none: set authorizer.class.name on all nodes",
			    s->in.acls > 0 ? "ACLs need" : "--prune users needs");
	}
	now->principals = rk_set_make(&c->arena, now->acls);
	for (uint32_t i = 0; i < now->acls; i++) {
		const struct access_acl *a = &now->acl[i];
		struct rk_str name = a->principal;
		(void)rk_str_skip(&name, rk_lit("User:"));
		s->keep_matches |= cmd_apply_keeps(s, name);
		bool administers = a->kind == ACCESS_CLUSTER
		    && (a->op == ACCESS_ALL || a->op == ACCESS_ALTER || a->op == ACCESS_CLUSTER_ACTION);
		if (a->permission == ACCESS_ALLOW)
			rk_set_add(&now->principals, a->principal, 0)->value |= HAS_ALLOW | (administers ? ADMINISTERS : 0);
	}
	return true;
}

static bool
read_users(struct cmd_apply *s, struct state *now)
{
	struct cmd_client *c = &s->client;
	struct kp_describe_client_quotas_req_components users = {rk_lit("user"), MATCH_ANY, RK_STR_NULL};
	const struct kp_describe_client_quotas_req quotas = {{&users, 1}, .strict = true};
	const struct kp_describe_user_scram_credentials_req credentials = {.users = {NULL, -1}};

	if (!cmd_client_call(c, CMD_ANY, KP_DESCRIBE_USER_SCRAM_CREDENTIALS, &credentials, &now->credentials)
	    || !cmd_client_good(c, now->credentials.error_code, now->credentials.error_message)
	    || !cmd_client_call(c, CMD_ANY, KP_DESCRIBE_CLIENT_QUOTAS, &quotas, &now->quota_list)
	    || !cmd_client_good(c, now->quota_list.error_code, now->quota_list.error_message))
		return false;
	now->passwords = rk_set_make(&c->arena, now->credentials.results.len);
	for (int32_t i = 0; i < now->credentials.results.len; i++) {
		const struct kp_describe_user_scram_credentials_res_results *r = &now->credentials.results.at[i];
		s->keep_matches |= cmd_apply_keeps(s, r->user);
		for (int32_t k = 0; k < r->credential_infos.len; k++)
			rk_set_add(&now->passwords, r->user, 0)->value |= 1u << (r->credential_infos.at[k].mechanism & 7);
	}
	now->quotas = rk_set_make(&c->arena, 0);
	for (int32_t i = 0; i < now->quota_list.entries.len; i++)
		if (now->quota_list.entries.at[i].entity.len == 1) {
			struct rk_str name = now->quota_list.entries.at[i].entity.at[0].entity_name;
			s->keep_matches |= cmd_apply_keeps(s, name);
			rk_set_add(&now->quotas, name, 0)->value = (uint32_t)i;
		}
	return true;
}

static uint32_t
value_in(const struct rk_set *set, struct rk_str key)
{
	const struct rk_set_entry *e = rk_set_find(set, key, 0);

	return e == NULL ? 0 : e->value;
}

static bool
is_protected(const struct cmd_apply *s, const struct state *now, struct rk_str principal)
{
	struct rk_str name = principal;

	if (rk_str_skip(&name, rk_lit("User:"))
	    && (rk_str_eq(name, now->caller) || rk_str_is(name, NODES) || rk_str_is(name, "*")
		|| rk_str_is(name, "ANONYMOUS")))
		return true;
	if (rk_set_find(&s->in.skipped, principal, 0) != NULL && rk_set_find(&s->in.user_names, name, 0) == NULL)
		return true;
	return (value_in(&now->principals, principal) & ADMINISTERS) != 0 || cmd_apply_keeps(s, name);
}

/* --- passwords */

enum verdict { UNKNOWN, CURRENT, OUTDATED, UNREACHABLE };

/* Kafka's API shows no credential, so the only way to compare a password is to authenticate with it. */
static enum verdict
try_password(struct cmd_apply *s, const struct cmd_apply_user *u, int mechanism)
{
	const char *protocol = cmd_props_get(&s->login, "security.protocol");
	struct cmd_client c;

	if (protocol == NULL || strncasecmp(protocol, "SASL_", 5) != 0)
		return UNKNOWN;
	cmd_props_set(&s->login, "sasl.mechanism", cmd_apply_mechanisms[mechanism]);
	cmd_props_set(&s->login, "sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required;");
	cmd_props_set(&s->login, "sasl.username", u->name);
	cmd_props_set(&s->login, "sasl.password", u->password);
	enum verdict v = cmd_client_open_as(&c, cmd_props_get(&s->login, "bootstrap.servers"), &s->login, false) ? CURRENT
	    : c.err == RK_SASL_AUTHENTICATION_FAILED ? OUTDATED
	    : c.err == RK_UNSUPPORTED_SASL_MECHANISM ? UNKNOWN : UNREACHABLE;
	if (v == UNREACHABLE)
		cmd_client_fail(&s->client, c.err, "cannot check the password of %s: %s", u->name, c.why);
	cmd_client_close(&c);
	return v;
}

static void
plan_new_password(struct cmd_apply *s, struct cmd_apply_user *u, int mechanism, const char *how)
{
	cmd_apply_change(s, CMD_SET_PASSWORD, (struct cmd_apply_change){u->password_at, u->name,
	    rk_arena_print(&s->client.arena, "%s, %s", cmd_apply_mechanisms[mechanism], how).at, .user = u,
	    .mechanism = (int8_t)mechanism});
}

/* A KafkaUser whose own Secret is missing keeps the password that it has. */
static void
plan_missing_secret(struct cmd_apply *s, struct cmd_apply_user *u, uint32_t has)
{
	const char *folder = cmd_text(s->args, "secrets");
	const char *file = folder == NULL ? ""
	    : rk_arena_print(&s->client.arena, "%s/%s/%s", folder, u->secret, u->secret_key).at;

	if ((has & u->mechanisms) != 0)
		cmd_apply_note(&s->in, u->at, "the password of %s is unchanged, because the input has no Secret %s, and %s%s",
		    u->name, u->secret, folder == NULL ? "--secrets is not given" : "there is no file ", file);
	else if (has != 0)
		cmd_apply_error(&s->in, u->at, "the user %s has a password only for SCRAM-SHA-256, and a generated one would "
		    "lock out its clients. Put its password in a Secret %s with the key password", u->name, u->secret);
	else if (cmd_given(s->args, "generate-passwords"))
		plan_new_password(s, u, CMD_SCRAM_512, rk_arena_print(&s->client.arena, "generated in %s", file).at);
	else
		cmd_apply_error(&s->in, u->at, "the user %s has no password yet, and Strimzi's operator would generate one. "
		    "Add a Secret %s with the key password, or use --secrets FOLDER --generate-passwords", u->name, u->secret);
}

/* Every mechanism that the user has gets the password, because the old one would otherwise still work. One
 * mechanism tells nothing about the other, because each is set by a request of its own. */
static bool
plan_password(struct cmd_apply *s, const struct state *now, struct cmd_apply_user *u)
{
	uint32_t has = value_in(&now->passwords, rk_str_of(u->name)), before = s->plan[CMD_SET_PASSWORD].count;
	uint32_t current = 0;
	enum verdict v[CMD_SCRAM_512 + 1] = {UNKNOWN};

	if (u->password == NULL) {
		plan_missing_secret(s, u, has);
		return true;
	}
	for (int m = CMD_SCRAM_256; m <= CMD_SCRAM_512; m++) {
		if ((has & 1u << m) == 0)
			continue;
		if ((v[m] = try_password(s, u, m)) == UNREACHABLE)
			return false;
		if (v[m] == CURRENT || (v[m] == UNKNOWN && (u->mechanisms_set & 1u << m) != 0))
			current |= 1u << m;
	}
	if ((current == 0 || current != has)
	    && (strcmp(u->name, NODES) == 0 || (now->caller_uses_scram && rk_str_is(now->caller, u->name))))
		return !cmd_apply_error(&s->in, u->password_at, "setting the password of %s could lock out this command or the "
		    "nodes; remove the password from the file, or change it with rookery security add-user", u->name);
	for (int m = CMD_SCRAM_256; m <= CMD_SCRAM_512; m++)
		if ((has & 1u << m) == 0 && (u->mechanisms & 1u << m) != 0)
			plan_new_password(s, u, m, "new");
		else if ((has & ~current & 1u << m) != 0)
			plan_new_password(s, u, m, v[m] == OUTDATED ? "changed" : "in case it has changed (see --login-config)");
	u->password_is_current = s->plan[CMD_SET_PASSWORD].count == before;
	return true;
}

/* --- quotas */

/* Without a declaration, all of the user's quotas are removed. */
static void
plan_quotas(struct cmd_apply *s, const struct state *now, const char *name, const struct cmd_apply_user *u)
{
	static const struct kp_describe_client_quotas_res_entries none;
	struct rk_arena *a = &s->client.arena;
	const struct rk_set_entry *e = rk_set_find(&now->quotas, rk_str_of(name), 0);
	const struct kp_describe_client_quotas_res_entries *has = e == NULL ? &none : &now->quota_list.entries.at[e->value];
	struct cmd_apply_settings wanted = u != NULL ? u->quotas : (struct cmd_apply_settings){0};
	struct cmd_apply_change c = {.name = name};

	c.settings.at = rk_arena_get(a, wanted.count + (size_t)has->values.len, sizeof *c.settings.at);
	rk_assert(c.settings.at != NULL);
	for (uint32_t i = 0; i < wanted.count; i++) {
		int32_t k = 0;
		while (k < has->values.len && !rk_str_is(has->values.at[k].key, wanted.at[i].key))
			k++;
		if (k == has->values.len)
			cmd_apply_add_setting(s, &c, wanted.at[i], RK_STR_NULL);
		else if (has->values.at[k].value != strtod(wanted.at[i].value, NULL))
			cmd_apply_add_setting(s, &c, wanted.at[i], rk_arena_print(a, "%.15g", has->values.at[k].value));
	}
	for (int32_t k = 0; k < has->values.len; k++) {
		struct cmd_apply_setting removal = {.key = rk_arena_str(a, has->values.at[k].key).at};
		if (cmd_apply_setting(&wanted, has->values.at[k].key) != NULL || cmd_apply_keeps(s, rk_str_of(name)))
			continue;
		if (u == NULL || s->prune[CMD_PRUNE_CONFIGS])
			cmd_apply_add_setting(s, &c, removal, rk_arena_print(a, "%.15g", has->values.at[k].value));
		else
			cmd_apply_unlisted(s, CMD_PRUNE_CONFIGS, rk_str_of(name));
	}
	if (c.settings.count == 0)
		return;
	c.at = c.settings.at[0].at;
	c.records = (int32_t)c.settings.count;
	cmd_apply_change(s, CMD_ALTER_QUOTAS, c);
}

/* --- ACLs and pruning */

static void
plan_acl(struct cmd_apply *s, enum cmd_apply_action action, struct cmd_line at, const struct access_acl *acl)
{
	struct rk_arena *a = &s->client.arena;
	bool any_host = rk_str_is(acl->host, "*");

	cmd_apply_change(s, action, (struct cmd_apply_change){at, rk_arena_str(a, acl->principal).at,
	    rk_arena_print(a, "%s %s on %s %s%.*s%s%.*s", acl->permission == ACCESS_DENY ? "deny" : "allow",
		access_op_name(acl->op), access_kind_name(acl->kind), acl->pattern == ACCESS_PREFIXED ? "prefix " : "",
		acl->name.len, acl->name.at, any_host ? "" : " from ", any_host ? 0 : acl->host.len, acl->host.at).at,
	    .acl = *acl, .removes = action == CMD_DELETE_ACL});
}

static void
plan_user_deletion(struct cmd_apply *s, const struct state *now, struct rk_str user)
{
	const char *name = rk_arena_str(&s->client.arena, user).at;

	for (int8_t m = CMD_SCRAM_256; m <= CMD_SCRAM_512; m++)
		if ((value_in(&now->passwords, user) & 1u << m) != 0)
			cmd_apply_change(s, CMD_DELETE_PASSWORD, (struct cmd_apply_change){.name = name,
			    .detail = cmd_apply_mechanisms[m], .mechanism = m, .removes = true});
	if (rk_set_find(&s->in.user_names, user, 0) == NULL)
		plan_quotas(s, now, name, NULL);
}

/* Strimzi deletes the password of a KafkaUser that no longer uses SCRAM. After a change to TLS, the name without
 * CN= is another principal, which stays if the files name it too. */
static void
plan_former_password(struct cmd_apply *s, const struct state *now, const struct cmd_apply_user *u)
{
	struct rk_str name = rk_str_of(u->scram_name), principal = rk_arena_print(&s->client.arena, "User:%s", name.at);
	bool renamed = !rk_str_is(name, u->name);

	if (value_in(&now->passwords, name) == 0 || (renamed && rk_set_find(&s->in.principals, principal, 0) != NULL))
		return;
	bool stays = is_protected(s, now, principal);
	if (stays || !s->prune[CMD_PRUNE_USERS])
		cmd_apply_note(&s->in, u->at, "%s can still log in with a password, although this KafkaUser "
		    "has none. %s removes it", name.at,
		    stays ? "rookery security add-user --delete" : "--prune users");
	else if (!renamed || value_in(&now->principals, principal) == 0)
		plan_user_deletion(s, now, name); /* otherwise plan_undeclared finds the user by its ACLs */
}

/* An ACL that no file declares. A pruned user keeps its DENY ACLs, because removing one would grant access. */
static void
plan_undeclared(struct cmd_apply *s, const struct state *now, const struct access_acl *acl, struct rk_set *seen)
{
	const struct rk_set_entry *named = rk_set_find(&s->in.principals, acl->principal, 0);
	struct rk_str user = acl->principal;

	if (named != NULL ? named->value != 0
	    : s->in.users == 0 || acl->permission != ACCESS_ALLOW || !rk_str_skip(&user, rk_lit("User:")))
		return;
	enum cmd_apply_prune kind = named != NULL ? CMD_PRUNE_ACLS : CMD_PRUNE_USERS;
	bool first = !rk_set_seen(seen, acl->principal, 0);
	if (!s->prune[kind]) {
		if (named != NULL || (first && !is_protected(s, now, acl->principal)))
			cmd_apply_unlisted(s, kind, user);
		return;
	}
	if (is_protected(s, now, acl->principal)) {
		if (first)
			cmd_apply_note(&s->in, (struct cmd_line){0}, "%.*s is not pruned: it matches --keep or a skipped manifest, "
			    "or an administrator or a node may depend on it", acl->principal.len, acl->principal.at);
		return;
	}
	if (named == NULL && first)
		plan_user_deletion(s, now, user);
	plan_acl(s, CMD_DELETE_ACL, (struct cmd_line){0}, acl);
}

static void
plan_acls(struct cmd_apply *s, const struct state *now)
{
	struct rk_arena *a = &s->client.arena;
	struct rk_set seen = rk_set_make(a, 0);
	bool *exists = rk_arena_get(a, s->in.acls, sizeof *exists);

	rk_assert(exists != NULL);
	for (uint32_t i = 0; i < now->acls; i++) {
		const struct rk_set_entry *e = rk_set_find(&s->in.acl_keys, cmd_apply_acl_key(a, &now->acl[i]), 0);
		if (e != NULL)
			exists[e->index] = true;
		else
			plan_undeclared(s, now, &now->acl[i], &seen);
	}
	for (uint32_t i = 0; i < s->in.acls; i++)
		if (!exists[i])
			plan_acl(s, s->in.acl[i].acl.permission == ACCESS_DENY ? CMD_CREATE_DENY : CMD_CREATE_ALLOW,
			    s->in.acl[i].at, &s->in.acl[i].acl);
}

static void
note_users_without_acls(struct cmd_apply *s, const struct state *now)
{
	struct rk_set deleted = rk_set_make(&s->client.arena, 0);

	for (uint32_t i = 0; i < s->plan[CMD_DELETE_PASSWORD].count; i++)
		rk_set_add(&deleted, rk_str_of(s->plan[CMD_DELETE_PASSWORD].at[i].name), 0);
	for (int32_t i = 0; i < now->credentials.results.len; i++) {
		struct rk_str user = now->credentials.results.at[i].user;
		struct rk_str principal = rk_arena_print(&s->client.arena, "User:%.*s", user.len, user.at);
		if (rk_set_find(&s->in.principals, principal, 0) == NULL && value_in(&now->principals, principal) == 0
		    && !is_protected(s, now, principal) && rk_set_find(&deleted, user, 0) == NULL)
			cmd_apply_note(&s->in, (struct cmd_line){0}, "%s is not pruned: it has no ACLs, so it may be a super user. "
			    "rookery security add-user --delete removes it", principal.at);
	}
}

bool
cmd_apply_plan_access(struct cmd_apply *s)
{
	struct state now = {0};

	if (s->in.users == 0 && s->in.acls == 0)
		return true;
	now.caller = cmd_client_user(&s->client, &now.caller_uses_scram);
	if (!read_acls(s, &now) || (s->in.users > 0 && !read_users(s, &now)))
		return s->client.err == RK_CLUSTER_AUTHORIZATION_FAILED && cmd_client_fail(&s->client, s->client.err,
		    "users and ACLs need Describe and DescribeConfigs on the cluster, which this user lacks");
	for (uint32_t i = 0; i < s->in.users; i++) {
		struct cmd_apply_user *u = &s->in.user[i];
		if (u->unmanaged)
			continue;
		if (u->mechanisms != 0 && !u->password_is_current && !plan_password(s, &now, u))
			return false;
		if (u->scram_name != NULL)
			plan_former_password(s, &now, u);
		plan_quotas(s, &now, u->name, u);
	}
	plan_acls(s, &now);
	if (s->prune[CMD_PRUNE_USERS])
		note_users_without_acls(s, &now);
	return true;
}
