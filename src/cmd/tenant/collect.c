/* collect.c - see collect.h. */
#include "src/cmd/tenant/collect.h"

typedef struct kp_describe_tenants_res_tenants tenant;
enum { TIMEOUT_MS = 10000 };

static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp(((const tenant *)a)->name, ((const tenant *)b)->name);
}

static void
add_usage(struct kp_describe_tenants_res *sum, const struct kp_describe_tenants_res *more)
{
	sum->has_authorizer &= more->has_authorizer;
	sum->has_user_groups &= more->has_user_groups;
	sum->allows_everyone |= more->allows_everyone;
	for (int32_t i = 0; i < more->tenants.len && sum->tenants.len > 0; i++) {
		const tenant *t = &more->tenants.at[i];
		tenant *to = bsearch(t, sum->tenants.at, (size_t)sum->tenants.len, sizeof *t, by_name);
		if (to == NULL)
			continue;
		to->stored_bytes += t->stored_bytes;
		to->connections += t->connections;
		to->groups += t->groups;
		to->transactional_ids += t->transactional_ids;
		to->month_requests += t->month_requests;
		to->month_bytes_in += t->month_bytes_in;
		to->month_bytes_out += t->month_bytes_out;
		to->month_byte_hours += t->month_byte_hours;
	}
}

bool
cmd_tenants_collect(struct cmd_tenants *t, struct cmd_client *c, struct rk_str name)
{
	const struct kp_describe_tenants_req req = { .name = name };
	struct kp_describe_tenants_res res;

	*t = (struct cmd_tenants){ .failures = NULL };
	if (c->brokers == 0 && !cmd_client_brokers(c))
		return false;
	t->failures = rk_arena_get(&c->arena, c->brokers + 1, sizeof *t->failures);
	if (t->failures == NULL || c->brokers == 0)
		return cmd_client_fail(c, RK_BROKER_NOT_AVAILABLE, "no broker can be asked for the tenants");
	for (uint32_t i = 0; i < c->brokers; i++) {
		int32_t id = c->broker[i].id;
		if (!cmd_client_call_within(c, id, KP_DESCRIBE_TENANTS, TIMEOUT_MS, &req, &res)
		    || !cmd_client_good(c, res.error_code, RK_STR_NULL)) {
			if (c->err == RK_UNSUPPORTED_VERSION)
				cmd_client_fail(c, c->err, "broker %d runs Apache Kafka or an earlier release, which ignores tenants", id);
			if (c->err == RK_CLUSTER_AUTHORIZATION_FAILED)
				cmd_client_fail(c, c->err, "a user outside any tenant needs DescribeConfigs on the cluster to see tenants");
			t->failures[t->failure_count++] =
			    (struct cmd_tenants_failure){ id, c->err, rk_arena_print(&c->arena, "%s", c->why).at };
		} else if (t->failure_count == i) {
			t->all = res;
			t->source = id;
		} else {
			add_usage(&t->all, &res);
		}
	}
	return t->failure_count < c->brokers;
}

int64_t
cmd_tenant_limit(const tenant *t, enum tenant_limit limit)
{
	for (int32_t i = 0; i < t->limits.len; i++)
		if (rk_str_is(t->limits.at[i].key, tenant_limit_keys[limit]))
			return t->limits.at[i].max;
	return -1;
}
