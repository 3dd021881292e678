/* describe_tenants.c - key 1285: tenants, and their usage on this broker. A member sees its own tenant. */
#include "base/mem.h"
#include "protocol/gen/describe_tenants.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/tenant.h"
#include "src/meta/policy/family.h"

typedef struct kp_describe_tenants_res_tenants tenant_out;

static void
add_definition(struct rk_arena *a, const struct tenant *t, tenant_out *o)
{
	struct rk_str rest = rk_arena_str(a, t->principals), one;
	size_t count = 1;

	for (int32_t i = 0; i < rest.len; i++)
		count += rest.at[i] == ';';
	o->prefix = rk_arena_str(a, t->prefix);
	o->fault = rk_arena_str(a, t->fault);
	o->principals.at = rk_arena_get(a, count, sizeof *o->principals.at);
	o->limits.at = rk_arena_get(a, TENANT_LIMITS, sizeof *o->limits.at);
	if (a->over)
		return;
	while (conf_cut(&rest, ';', &one))
		if (tenant_principal_fault(one) == NULL)
			o->principals.at[o->principals.len++] = one;
	for (int i = 0; i < TENANT_LIMITS; i++)
		if (t->max[i] >= 0)
			o->limits.at[o->limits.len++] =
			    (struct kp_describe_tenants_res_tenants_limits){ rk_str_of(tenant_limit_keys[i]), t->max[i] };
}

static void
add_usage(const struct access_bill *bill, const struct tenant *t, tenant_out *o)
{
	struct access_use month = access_bill_find(bill, t->name);

	o->connections = t->count[TENANT_CONNECTIONS];
	o->groups = t->count[TENANT_GROUPS];
	o->transactional_ids = t->count[TENANT_TRANSACTIONAL_IDS];
	o->month_requests = (int64_t)month.requests;
	o->month_bytes_in = (int64_t)month.in_bytes;
	o->month_bytes_out = (int64_t)month.out_bytes;
	o->month_byte_hours = (int64_t)access_bill_byte_hours(bill, t->name);
}

static void
add_config_keys(struct api_call *c, struct rk_str name, struct kp_describe_tenants_res *res)
{
	char policy[100];
	struct meta_pairs pairs = { 0 };
	struct meta_view v;

	meta_view_begin(c->shared->image, &v);
	snprintf(policy, sizeof policy, TENANT_POLICY "%.*s", name.len, name.at);
	meta_family_read_one(&v, CONF_POLICY_PREFIX, rk_str_of(policy), &pairs);
	meta_family_read_one(&v, CONF_TENANT_PREFIX, name, &pairs);
	res->config_keys.at = rk_arena_get(&c->arena, pairs.count + 1, sizeof *res->config_keys.at);
	res->config_keys.len = c->arena.over ? 0 : (int32_t)pairs.count;
	for (int32_t i = 0; i < res->config_keys.len; i++)
		res->config_keys.at[i] = rk_arena_str(&c->arena, pairs.at[i].name);
	rk_mem_put(pairs.at);
	meta_view_end(&v);
}

enum api_fate
api_describe_tenants(struct api_call *c, const struct kp_describe_tenants_req *q, struct kp_describe_tenants_res *res)
{
	const struct tenant_set *set = c->shared->tenants;
	const struct tenant *own = q->storage_only ? NULL : api_caller_tenant(c);
	enum access_op op = q->storage_only ? ACCESS_CLUSTER_ACTION : ACCESS_DESCRIBE_CONFIGS;
	bool all = own == NULL ? api_may_cluster(c, op) : api_sees_cluster(c, op);

	if (!all && own == NULL) {
		res->error_code = rk_err_wire(RK_CLUSTER_AUTHORIZATION_FAILED);
		return API_NOW;
	}
	c->exempt = q->storage_only;
	res->has_authorizer = c->shared->book != NULL;
	res->allows_everyone = all && c->shared->conf->allow_everyone_if_no_acl_found;
	res->has_user_groups = access_book_directory(c->shared->book) != NULL;
	if (all && !q->storage_only && tenant_is_name(q->name))
		add_config_keys(c, q->name, res);
	bool many = all && q->name.len < 0;
	const struct tenant *one = all && !many ? tenant_named(set, q->name) : own;
	uint32_t count = many ? tenant_count(set) : one != NULL;
	res->tenants.at = rk_arena_get(&c->arena, count, sizeof *res->tenants.at);
	for (uint32_t i = 0; i < count && !c->arena.over; i++) {
		const struct tenant *t = many ? set->at[i] : one;
		if ((q->name.len >= 0 && !rk_str_eq(q->name, t->name)) || (q->storage_only && t->max[TENANT_STORAGE] < 0))
			continue;
		tenant_out *o = &res->tenants.at[res->tenants.len++];
		*o = (tenant_out){ .name = rk_arena_str(&c->arena, t->name), .prefix = RK_STR_NULL, .fault = RK_STR_NULL,
			.stored_bytes = t->usage.local_bytes };
		if (q->storage_only)
			continue;
		add_definition(&c->arena, t, o);
		if (!all) /* a fault can name another tenant */
			o->fault = RK_STR_NULL;
		add_usage(c->shared->tenant_bill, t, o);
	}
	return API_NOW;
}
