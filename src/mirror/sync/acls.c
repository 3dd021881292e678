/* acls.c - copies the source's ACLs, and lists the users that have no SCRAM credential here.
 *
 * ACLs are never deleted: a copy cannot be told from a local ACL, and deleting a DENY grants access. */
#include "base/formats/escape.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/describe_acls.h"
#include "protocol/gen/describe_user_scram_credentials.h"
#include "src/config/identity/oauth.h"
#include "src/config/identity/user_groups.h"
#include "src/mirror/sync/round.h"

enum { ANY = 1, SCRAM_SHA_256 = 1, SCRAM_SHA_512, PER_REQUEST = 1000, USER_LEN_MAX = 1024, TOPIC_LEN_MAX = 249 };
enum { BROKER_RESOURCE = 4 };

struct sync_acls {
	struct rk_set local, source; /* by key_of */
	SYNC_LIST(struct access_acl) missing;
	struct sync_memo seen;
	int32_t pending; /* sent, and not known to be created */
	bool source_is_rookery, has_groups_claim;
	bool deny_ignored; /* a selected DENY has no effect here */
};

static void
check_user(struct sync_round *r, struct rk_str user)
{
	struct sync_report *p = mirror_sync_report(r);
	struct kp_user_scram_credential_record credential;

	if (user.len <= 0 || user.len > USER_LEN_MAX || p->missing_users.len == SYNC_USERS_MAX || rk_str_is(user, "*")
	    || rk_str_is(user, "ANONYMOUS") || rk_set_find(&r->users, user, 0) != NULL)
		return;
	rk_set_add(&r->users, mirror_sync_copy(r, user), 0);
	if (meta_scram(&r->view, SCRAM_SHA_256, user, &credential) || meta_scram(&r->view, SCRAM_SHA_512, user, &credential))
		return;
	if (p->missing_users.at == NULL)
		p->missing_users.at = rk_arena_get(&p->arena, SYNC_USERS_MAX, sizeof user);
	user = rk_arena_str(&p->arena, user);
	if (!p->arena.over)
		p->missing_users.at[p->missing_users.len++] = user;
}

/* A mirror does not need the right to list users, so an error is no problem. */
static void
on_users(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_user_scram_credentials_res *res = response;

	(void)arg, (void)request;
	r->mirror->users_denied = rk_err_of_wire(res->error_code) == RK_CLUSTER_AUTHORIZATION_FAILED;
	SYNC_EACH(u, res->results)
		if (u->error_code == 0 && !r->arena.over)
			check_user(r, u->user);
}

static struct rk_str
key_of(struct sync_round *r, const struct access_acl *a)
{
	int32_t head[] = { a->kind, a->pattern, a->op, a->permission, a->name.len, a->principal.len };
	int32_t len = (int32_t)sizeof head + a->name.len + a->principal.len + a->host.len;
	char *key = mirror_sync_alloc(r, (size_t)len), *at = mempcpy(key, head, sizeof head);

	at = mempcpy(at, a->name.at, (size_t)a->name.len);
	at = mempcpy(at, a->principal.at, (size_t)a->principal.len);
	memcpy(at, a->host.at, (size_t)a->host.len);
	return (struct rk_str){ key, len };
}

static struct rk_str
describe(struct sync_round *r, const struct access_acl *a)
{
	return mirror_sync_print(r, "%s;%.*s;%s;%s;%.*s", mirror_sync_acl_type(a->kind), SYNC_TEXT(a->name),
	    access_op_name(a->op), a->permission == ACCESS_DENY ? "DENY" : "ALLOW", SYNC_TEXT(a->principal));
}

static void
each_local(struct sync_round *r, void (*visit)(struct sync_round *, const struct access_acl *, struct rk_str key))
{
	struct meta_acls it;

	for (bool more = meta_acls_begin(&it, &r->view); more && !r->arena.over; more = meta_acls_next(&it)) {
		struct access_acl a = { .kind = (uint8_t)it.acl.resource_type, .pattern = (uint8_t)it.acl.pattern_type,
			.op = (uint8_t)it.acl.operation, .permission = (uint8_t)it.acl.permission_type,
			.name = it.acl.resource_name, .principal = it.acl.principal, .host = it.acl.host };
		visit(r, &a, key_of(r, &a));
	}
	meta_acls_end(&it);
}

static void
index_local(struct sync_round *r, const struct access_acl *a, struct rk_str key)
{
	(void)a;
	rk_set_add(&r->acls->local, key, 0);
}

static void
report_deleted(struct sync_round *r, const struct access_acl *a, struct rk_str key)
{
	uint64_t fingerprint = rk_hash(key.at, (size_t)key.len, 0);

	if (rk_set_find(&r->acls->source, key, 0) != NULL || !mirror_sync_memo_has(&r->mirror->source_acls, fingerprint))
		return;
	*SYNC_ADD(r, r->acls->seen) = fingerprint;
	mirror_sync_problem(r, KP_PROBLEM_ACL, describe(r, a), "The ACL was deleted at the source or is no longer selected, "
	    "but still applies here. Mirrors never delete ACLs; remove it with rookery-acls --remove.");
}

/* True if it is this mirror's own copy, which a mirror in the other direction took back under its prefix. */
static bool
is_echo(struct sync_round *r, const struct access_acl *a)
{
	struct access_acl copy = *a;

	for (int32_t i = 0; i < a->name.len; i++) {
		copy.name = rk_str_from(a->name, i);
		if (mirror_sync_prefix_at(a->name, i, r->conf->topic_prefix)
		    && (i == 0 || rk_set_find(&r->acls->local, key_of(r, &copy), 0) != NULL))
			return true;
	}
	return false;
}

static bool
has_groups_claim(struct sync_round *r)
{
	const struct conf *c = r->node->conf;
	struct conf_oauth o;

	for (uint32_t i = 0; i < c->listener_count; i++) {
		conf_oauth_read(&o, c, &c->listener[i], CONF_OAUTH_VALIDATOR, &r->arena);
		if (rk_str_of(conf_oauth_value(&o, CONF_GROUPS_CLAIM)).len > 0)
			return true;
	}
	return false;
}

/* Reports a Group: ACL that cannot take effect here. */
static void
check_group(struct sync_round *r, const struct access_acl *a)
{
	struct rk_str name = rk_str_from(a->principal, sizeof ACCESS_GROUP_TYPE - 1), members;
	char key[400];

	if (!mirror_sync_state(r->node).has_user_groups) {
		if (a->permission != ACCESS_DENY)
			return;
		r->acls->deny_ignored = true;
		mirror_sync_problem(r, KP_PROBLEM_ACL, rk_lit(CONF_USER_GROUPS_ENABLE), "User groups are disabled here, so a DENY "
		    "for %.*s has no effect, and no ALLOW is copied. List the group's members and set " CONF_USER_GROUPS_ENABLE
		    "=true, or add the DENY to acls.exclude.", SYNC_TEXT(a->principal));
		return;
	}
	snprintf(key, sizeof key, "rookery.user.group.%.*s.members", SYNC_TEXT(name));
	if (r->acls->has_groups_claim || conf_text(r->node->conf, key) != NULL
	    || meta_config(&r->view, BROKER_RESOURCE, rk_lit(""), rk_str_of(key), &members))
		return;
	mirror_sync_problem(r, KP_PROBLEM_ACL, a->principal, "The group has no members here, so its ALLOW and DENY ACLs have "
	    "no effect. Lists of members are not mirrored. Set %s or " CONF_GROUPS_CLAIM ", or use acls.exclude.", key);
}

static void
take_acl(struct sync_round *r, struct access_acl a)
{
	struct rk_str prefix = r->conf->topic_prefix;

	if (rk_str_has_prefix(a.principal, rk_lit("User:")))
		check_user(r, rk_str_from(a.principal, 5));
	if (a.kind == ACCESS_TOPIC && prefix.len > 0) {
		if (prefix.len + a.name.len > TOPIC_LEN_MAX || is_echo(r, &a))
			return;
		bool wildcard = a.pattern == ACCESS_LITERAL && rk_str_is(a.name, "*");
		a.name = wildcard ? prefix : mirror_sync_print(r, "%.*s%.*s", SYNC_TEXT(prefix), SYNC_TEXT(a.name));
		a.pattern = wildcard ? ACCESS_PREFIXED : a.pattern;
	}
	struct rk_str key = key_of(r, &a);
	if (rk_set_seen(&r->acls->source, key, 0))
		return;
	if (r->acls->source_is_rookery && access_is_group(a.principal)) /* Kafka ignores these ACLs too */
		check_group(r, &a);
	*SYNC_ADD(r, r->acls->seen) = rk_hash(key.at, (size_t)key.len, 0);
	if (rk_set_find(&r->acls->local, key, 0) != NULL)
		return;
	a.name = mirror_sync_copy(r, a.name);
	a.principal = mirror_sync_copy(r, a.principal);
	a.host = mirror_sync_copy(r, a.host);
	*SYNC_ADD(r, r->acls->missing) = a;
}

static bool
is_known(const struct access_acl *a)
{
	return a->kind >= ACCESS_TOPIC && a->kind < ACCESS_KINDS && a->op >= ACCESS_ALL && a->op < ACCESS_OPS
	    && (a->pattern == ACCESS_LITERAL || a->pattern == ACCESS_PREFIXED)
	    && (a->permission == ACCESS_DENY || a->permission == ACCESS_ALLOW);
}

static void
take_acls(struct sync_round *r, const struct kp_describe_acls_res *res)
{
	static const struct sync_api private_api = { .key = KP_DESCRIBE_MIRRORS, .max = -1 };
	struct sync_acl_rules include, exclude;

	mirror_sync_acl_rules_init(&include, &r->arena, r->conf->acls_include);
	mirror_sync_acl_rules_init(&exclude, &r->arena, r->conf->acls_exclude);
	r->acls = SYNC_NEW(r, struct sync_acls);
	r->acls->local = rk_set_make(&r->arena, res->resources.len);
	r->acls->source = rk_set_make(&r->arena, res->resources.len);
	r->acls->source_is_rookery = mirror_sync_supports(r, r->mirror->server, &private_api);
	r->acls->has_groups_claim = has_groups_claim(r);
	each_local(r, index_local);
	SYNC_EACH(resource, res->resources)
		SYNC_EACH(e, resource->acls) {
			struct access_acl a = { .kind = (uint8_t)resource->resource_type, .pattern = (uint8_t)resource->pattern_type,
				.op = (uint8_t)e->operation, .permission = (uint8_t)e->permission_type,
				.name = resource->resource_name, .principal = e->principal, .host = e->host };
			if (r->arena.over || !mirror_sync_acl_selected(&include, &exclude, &a))
				continue;
			if (is_known(&a))
				take_acl(r, a);
			else
				mirror_sync_problem(r, KP_PROBLEM_ACL, a.name, "An ACL of this resource is not copied, because its "
				    "type or operation is unknown here. Add it to acls.exclude to accept this.");
		}
	struct rk_str error = include.error.len > 0 ? include.error : exclude.error;
	if (error.len > 0) {
		mirror_sync_problem(r, KP_PROBLEM_ACL, include.error.len > 0 ? rk_lit("acls.include") : rk_lit("acls.exclude"),
		    "No ACLs are copied: %.*s", error.len, error.at);
		r->acls = NULL;
	} else {
		each_local(r, report_deleted);
		mirror_sync_memo_keep(&r->mirror->source_acls, r->acls->seen);
	}
	mirror_sync_acl_rules_free(&include);
	mirror_sync_acl_rules_free(&exclude);
}

static void
on_acls(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_acls_res *res = response;
	enum rk_err err = rk_err_of_wire(res->error_code);

	(void)arg, (void)request;
	if (err == RK_CLUSTER_AUTHORIZATION_FAILED)
		mirror_sync_denied(r, "Describe, which sync.acls.enabled needs,", "cluster", r->cluster_id);
	else if (err == RK_SECURITY_DISABLED || !mirror_sync_state(r->node).has_authorizer)
		mirror_sync_problem(r, KP_PROBLEM_ACL, rk_lit("sync.acls.enabled"), "%s has no authorizer, so no ACLs are "
		    "copied. Set its authorizer.class.name, or set sync.acls.enabled=false.",
		    err == RK_SECURITY_DISABLED ? "The source" : "This cluster");
	else if (err != RK_OK)
		mirror_sync_error(r, KP_PROBLEM_ACL, rk_lit("source"), "read the ACLs", err);
	else
		take_acls(r, res);
}

void
mirror_sync_read_acls(struct sync_round *r)
{
	static const struct sync_api users = { KP_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, -1, 2, false, on_users },
	    acls = { KP_DESCRIBE_ACLS, 1, -1, 2, false, on_acls };

	/* An empty list means all users. So does null, but Kafka 4.4 never responds if it denies that. Kafka also logs each
	 * denial as an error, so periodic rounds do not ask again. */
	if (mirror_sync_supports(r, r->mirror->server, &users)
	    && !(r->mirror->users_denied && r->mode == SYNC_PERIODIC_TOPICS))
		mirror_sync_send(r, SYNC_SOURCE, r->mirror->server, &users,
		    SYNC_NEW(r, struct kp_describe_user_scram_credentials_req), NULL);
	if (r->conf->sync_acls_enabled) {
		struct kp_describe_acls_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &acls, 1, 1);
		*q = (struct kp_describe_acls_req){ ANY, RK_STR_NULL, ANY, RK_STR_NULL, RK_STR_NULL, ANY, ANY };
	}
}

static void
on_created(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_create_acls_req *q = request;
	const struct kp_create_acls_res *res = response;
	int32_t created = 0;

	(void)arg;
	for (int32_t i = 0; i < q->creations.len && i < res->results.len; i++) {
		const struct kp_create_acls_req_creations *c = &q->creations.at[i];
		const struct kp_create_acls_res_results *result = &res->results.at[i];
		created += result->error_code == 0;
		if (result->error_code != 0)
			mirror_sync_problem(r, KP_PROBLEM_ACL, c->resource_name, "Cannot create an ACL for %.*s (%s: %.*s).%s Correct "
			    "it at the source, or add it to acls.exclude.", SYNC_TEXT(c->principal),
			    rk_err_name(rk_err_of_wire(result->error_code)), SYNC_TEXT(result->error_message),
			    c->permission_type == ACCESS_DENY ? " It is a DENY, so no ALLOW is copied without it." : "");
	}
	r->acls->pending -= created;
	if (created > 0)
		rk_say(RK_INFO, "Mirror %s copied %" PRId32 " ACLs from the source.", r->mirror->name, created);
}

/* All DENYs come first, so that nobody has more rights here than at the source, even for a moment. */
void
mirror_sync_create_acls(struct sync_round *r)
{
	static const struct sync_api api = { KP_CREATE_ACLS, 1, -1, 1, false, on_created };

	if (r->acls == NULL || r->acls->pending > 0)
		return;
	SYNC_EACH(a, r->acls->missing) {
		if (a->permission != (r->pass == 0 ? ACCESS_DENY : ACCESS_ALLOW))
			continue;
		struct kp_create_acls_req *q = mirror_sync_batch(r, SYNC_CONTROLLER, 0, &api, 1, PER_REQUEST);
		*SYNC_ADD(r, q->creations) = (struct kp_create_acls_req_creations){ (int8_t)a->kind, a->name,
			(int8_t)a->pattern, a->principal, a->host, (int8_t)a->op, (int8_t)a->permission };
		r->acls->pending++;
	}
	r->again = r->pass == 0 && !r->acls->deny_ignored;
}
