/* describe.c - --list and --describe. */
#include "base/formats/escape.h"
#include "protocol/gen/describe_configs.h"
#include "src/cmd/table.h"
#include "src/cmd/tenant/session.h"

typedef struct kp_describe_tenants_res_tenants tenant;

bool
cmd_tenant_list(struct cmd_tenant *s)
{
	static const char *const columns[] = { "Name", "Prefix", "StoredBytes", "StorageLimit", "MonthBytesIn",
		"MonthBytesOut", NULL };
	struct cmd_table table;

	cmd_out_array("tenants");
	cmd_table_begin(&table, &s->client.arena, columns);
	for (int32_t i = 0; i < s->found.all.tenants.len; i++) {
		const tenant *t = &s->found.all.tenants.at[i];
		cmd_table_put(&table, "%.*s", t->name.len, t->name.at);
		cmd_table_put(&table, "%.*s", (int)rk_max(t->prefix.len, 0), t->prefix.len > 0 ? t->prefix.at : "");
		cmd_table_number(&table, t->stored_bytes, NULL);
		cmd_table_number(&table, cmd_tenant_limit(t, TENANT_STORAGE), "none");
		cmd_table_number(&table, t->month_bytes_in, NULL);
		cmd_table_number(&table, t->month_bytes_out, NULL);
	}
	cmd_table_print(&table);
	cmd_out_end();
	return true;
}

static void
print_line(const char *title, struct rk_str value)
{
	if (!cmd_out_json() && value.len >= 0)
		printf("%s: %.*s\n", title, value.len, value.at);
}

static void
begin_section(const char *key, const char *title)
{
	cmd_out_object(key);
	if (!cmd_out_json())
		printf("%s:\n", title);
}

static void
print_number(const char *key, int64_t n)
{
	if (cmd_out_json()) {
		cmd_out_key(rk_str_of(key));
		cmd_out_known(NULL, n);
	} else if (n < 0) {
		printf("  %s=none\n", key);
	} else {
		printf("  %s=%" PRId64 "\n", key, n);
	}
}

static void
print_policy(struct cmd_tenant *s, const struct kp_describe_configs_res_results *r)
{
	struct rk_str start = rk_str_of(cmd_tenant_policy_key(s, ""));

	begin_section("policy", "Topic policy");
	for (int32_t i = 0; i < r->configs.len; i++) {
		struct rk_str key = r->configs.at[i].name, value = r->configs.at[i].value;
		if (!rk_str_has_prefix(key, start) || value.len < 0)
			continue;
		key = rk_str_from(key, start.len);
		cmd_out_key(key);
		cmd_out_str(NULL, value);
		if (!cmd_out_json())
			printf("  %.*s=%.*s\n", key.len, key.at, value.len, value.at);
	}
	cmd_out_end();
}

bool
cmd_tenant_describe(struct cmd_tenant *s)
{
	const struct kp_describe_configs_res_results *configs = cmd_tenant_read_configs(s, false);
	const tenant *t = s->current;

	if (configs == NULL && s->client.err != RK_CLUSTER_AUTHORIZATION_FAILED) /* members cannot read policies */
		return false;
	cmd_out_str("name", t->name);
	cmd_out_str("prefix", t->prefix);
	cmd_out_str("problem", t->fault);
	cmd_out_strs("members", t->principals.at, t->principals.len);
	print_line("Tenant", t->name);
	print_line("Prefix", t->prefix);
	print_line("Problem", t->fault);
	for (int32_t i = 0; i < t->principals.len; i++)
		print_line("Member", t->principals.at[i]);
	begin_section("limits", "Limits");
	for (int i = 0; i < TENANT_LIMITS; i++)
		print_number(tenant_limit_keys[i], cmd_tenant_limit(t, i));
	cmd_out_end();
	if (configs != NULL)
		print_policy(s, configs);
	begin_section("usage", "Usage on all brokers");
	print_number("stored_bytes", t->stored_bytes);
	print_number("connections", t->connections);
	print_number("groups", t->groups);
	print_number("transactional_ids", t->transactional_ids);
	cmd_out_end();
	begin_section("month", "This month");
	print_number("requests", t->month_requests);
	print_number("bytes_in", t->month_bytes_in);
	print_number("bytes_out", t->month_bytes_out);
	print_number("stored_byte_hours", t->month_byte_hours);
	cmd_out_end();
	return true;
}
