/* doctor_tenants.c - the doctor's check of tenants: limits that are not enforced or nearly reached, and their ACLs. */
#include "protocol/gen/describe_acls.h"
#include "src/cmd/tenant/collect.h"
#include "src/cmd/ops/doctor.h"

typedef struct kp_describe_tenants_res_tenants tenant;
typedef struct kp_describe_acls_res_resources resource;

/* The value of each member is the index of its tenant. */
static struct rk_set
index_members(struct cmd_doctor *d, const struct kp_describe_tenants_res *all)
{
	struct rk_set members = rk_set_make(d->arena, all->tenants.len);

	for (int32_t i = 0; i < all->tenants.len; i++)
		for (int32_t k = 0; k < all->tenants.at[i].principals.len; k++)
			rk_set_add(&members, all->tenants.at[i].principals.at[k], 0)->value = (uint32_t)i;
	return members;
}

static bool
is_above_a_prefix(struct rk_str name, const struct kp_describe_tenants_res *all)
{
	for (int32_t i = 0; i < all->tenants.len; i++)
		if (all->tenants.at[i].prefix.len > name.len && rk_str_has_prefix(all->tenants.at[i].prefix, name))
			return true;
	return false;
}

/* Sharing a named resource is deliberate. Rights on everything, on the cluster or on a shorter prefix are not. */
static bool
is_broad(const resource *r, int8_t operation, const struct kp_describe_tenants_res *all)
{
	if (r->resource_type == ACCESS_CLUSTER)
		return operation != ACCESS_IDEMPOTENT_WRITE;
	return r->pattern_type == ACCESS_LITERAL ? rk_str_is(r->resource_name, "*")
	    : is_above_a_prefix(r->resource_name, all);
}

/* Adds a member to the set a second time if it has an ACL for its tenant's topics. */
static void
check_resource(struct cmd_doctor *d, const resource *r, const struct kp_describe_tenants_res *all,
    struct rk_set *members)
{
	for (int32_t i = 0; i < r->acls.len; i++) {
		struct rk_str principal = r->acls.at[i].principal;
		const struct rk_set_entry *member = rk_set_find(members, principal, 0);
		bool own = member != NULL && r->pattern_type == ACCESS_PREFIXED
		    && rk_str_eq(r->resource_name, all->tenants.at[member->value].prefix);
		if (!own && (member != NULL || rk_str_is(principal, "User:*")) && is_broad(r, r->acls.at[i].operation, all))
			cmd_doctor_found(d, "an ACL allows %.*s %s on the %s %.*s, so tenants are not isolated", principal.len,
			    principal.at, access_op_name(r->acls.at[i].operation), access_kind_name(r->resource_type),
			    r->resource_name.len, r->resource_name.at);
		if (own && r->resource_type == ACCESS_TOPIC)
			(void)rk_set_add(members, principal, 0);
	}
}

static void
check_acls(struct cmd_doctor *d, const struct cmd_tenants *found)
{
	enum { ANY = 1 };
	const struct kp_describe_acls_req req = { ANY, RK_STR_NULL, ANY, RK_STR_NULL, RK_STR_NULL, ANY, ACCESS_ALLOW,
		rk_lit("") };
	struct rk_set members = index_members(d, &found->all);
	struct kp_describe_acls_res res;

	if (!cmd_client_call(&d->now->c, found->source, KP_DESCRIBE_ACLS, &req, &res)
	    || !cmd_client_good(&d->now->c, res.error_code, res.error_message)) {
		cmd_doctor_unseen(d, "the ACLs: %s", d->now->c.why);
		return;
	}
	for (int32_t i = 0; i < res.resources.len; i++)
		check_resource(d, &res.resources.at[i], &found->all, &members);
	for (int32_t i = 0; i < found->all.tenants.len; i++) {
		const tenant *t = &found->all.tenants.at[i];
		for (int32_t k = 0; k < t->principals.len && t->prefix.len > 0; k++)
			if (rk_set_times(&members, t->principals.at[k], 0) == 1) {
				cmd_doctor_found(d, "%.*s is a member of tenant %.*s, but has no ACL for its topics",
				    t->principals.at[k].len, t->principals.at[k].at, t->name.len, t->name.at);
				cmd_doctor_or(d, "all members get access", "tenants --alter --tenant %s",
				    rk_shell_word(d->arena, t->name));
			}
	}
}

static void
check_tenant(struct cmd_doctor *d, const tenant *t)
{
	int64_t limit = cmd_tenant_limit(t, TENANT_STORAGE);

	if (t->fault.len > 0)
		cmd_doctor_found(d, "a part of tenant %.*s is ignored: %.*s", t->name.len, t->name.at, t->fault.len, t->fault.at);
	if (limit >= 0 && t->stored_bytes >= limit - limit / 10)
		cmd_doctor_found(d, "tenant %.*s stores %" PRId64 " bytes, and its records are refused from %" PRId64 " on",
		    t->name.len, t->name.at, t->stored_bytes, limit);
}

void
cmd_doctor_tenants(struct cmd_doctor *d)
{
	struct cmd_tenants found;
	bool in_use = false;

	for (const struct cmd_site *b = d->now->site; b < d->now->site + d->now->sites; b++)
		in_use |= cmd_doctor_hash_configs(b, conf_is_tenant_key, CMD_OF_CLUSTER) != 0;
	if (d->now->no_configs != NULL)
		cmd_doctor_unseen(d, "some or all: %s", d->now->no_configs);
	if (!in_use)
		return;
	cmd_doctor_note(d, "the cluster has tenants. Apache Kafka nodes ignore their limits, so every broker and controller "
	    "must run rookery");
	bool described = cmd_tenants_collect(&found, &d->now->c, RK_STR_NULL);
	if (!described && found.failure_count == 0)
		cmd_doctor_unseen(d, "%s", d->now->c.why);
	for (uint32_t i = 0; i < found.failure_count; i++)
		if (found.failures[i].err == RK_UNSUPPORTED_VERSION)
			cmd_doctor_found(d, "%s", found.failures[i].why);
		else
			cmd_doctor_unseen(d, "broker %d: %s", found.failures[i].broker, found.failures[i].why);
	if (described && (!found.all.has_authorizer || found.all.allows_everyone))
		cmd_doctor_found(d, "tenants are not isolated, because a broker has %s",
		    found.all.has_authorizer ? "allow.everyone.if.no.acl.found=true" : "no authorizer");
	for (int32_t i = 0; i < found.all.tenants.len; i++)
		check_tenant(d, &found.all.tenants.at[i]);
	if (found.all.has_authorizer)
		check_acls(d, &found);
	cmd_survey_recover(d->now);
}
