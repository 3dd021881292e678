/* tenants.c - rookery tenants: its options, and which of them each action takes. */
#include "src/cmd/json_out.h"
#include "src/cmd/tenant/session.h"

const char *const cmd_tenant_limit_options[TENANT_LIMITS] = {
#define LIMIT(name, key, min, option, ...) option,
#include "src/tenant/limit.tbl"
};

static const struct cmd_opt opts[] = {
    {"adopt", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --create: give the tenant the existing topics, groups and transactional IDs with its prefix."},
    {"alter", CMD_FLAG, 0, 0, 0, NULL, NULL, "Change a tenant's members, limits or policy, and add its missing ACLs."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL, "Brokers: host:port,..."},
    {"client-configs", CMD_TEXT, 0, 0, 0, "directory", NULL,
	"Give each --user who has no SCRAM password a new one, and write client configs to DIRECTORY/USER."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"create", CMD_FLAG, 0, 0, 0, NULL, NULL, "Create a tenant with its ACLs, limits and topic policy."},
    {"delete", CMD_FLAG, 0, 0, 0, NULL, NULL, "Delete a tenant with its ACLs, limits and policy. Its topics remain."},
    {"delete-topics", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --delete: also delete all topics with the tenant's prefix."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL, "Show a tenant's members, limits, policy and usage."},
    {"group", CMD_TEXT, CMD_REPEAT, 0, 0, "name", NULL, "Add this user group (not a consumer group) to the members."},
    CMD_JSON_OPTION_WITH("--list or --describe"),
    {"list", CMD_FLAG, 0, 0, 0, NULL, NULL, "List the tenants with their stored bytes and this month's traffic."},
    {"new-password", CMD_FLAG, 0, 0, 0, NULL, NULL, "With --client-configs: also replace existing passwords."},
    {"policy", CMD_TEXT, CMD_REPEAT, 0, 0, "key=value", NULL,
	"Set a rule of the tenant's topic policy, such as partitions.max=12. An empty value removes the rule."},
    {"prefix", CMD_TEXT, 0, 0, 0, "prefix", NULL,
	"With --create: the start of the tenant's topics, groups and transactional IDs. Default: its name and a dot."},
    {"remove-group", CMD_TEXT, CMD_REPEAT, 0, 0, "name", NULL, "With --alter: remove this user group and its ACLs."},
    {"remove-user", CMD_TEXT, CMD_REPEAT, 0, 0, "name", NULL, "With --alter: remove this user and its ACLs."},
    {"tenant", CMD_TEXT, 0, 0, 0, "name", NULL, "The tenant's name."},
    {"user", CMD_TEXT, CMD_REPEAT, 0, 0, "name", NULL, "Add this user to the members."},
#define LIMIT(name, key, min, option, arg, help) {option, CMD_TEXT, 0, 0, 0, arg, NULL, help},
#include "src/tenant/limit.tbl"
};

/* Each option stands between spaces. */
static const char common[] = " bootstrap-server command-config ";
static const char settings[] = " user group policy client-configs new-password "
#define LIMIT(name, key, min, option, ...) option " "
#include "src/tenant/limit.tbl"
    ;
static const struct action {
	const char *name;
	bool (*run)(struct cmd_tenant *);
	const char *options, *more;
} actions[] = {
    {"list", cmd_tenant_list, " json ", ""},
    {"describe", cmd_tenant_describe, " tenant json ", ""},
    {"create", cmd_tenant_create, " tenant prefix adopt ", settings},
    {"alter", cmd_tenant_alter, " tenant remove-user remove-group ", settings},
    {"delete", cmd_tenant_delete, " tenant delete-topics ", ""},
};

static int
check_options(const struct cmd_args *a, const struct action *action)
{
	char allowed[400];

	snprintf(allowed, sizeof allowed, "%s%s%s", common, action->options, action->more);
	if (cmd_allow_only(a, action->name, allowed) != 0)
		return 1;
	if (a->rest_count > 0)
		return cmd_fail(a, "'%.100s' belongs to no option. Repeat --user, --group or --policy for each value", a->rest[0]);
	if (!cmd_given(a, "bootstrap-server"))
		return cmd_fail(a, "--%s requires --bootstrap-server", action->name);
	if (!cmd_given(a, "list") && !cmd_given(a, "tenant"))
		return cmd_fail(a, "--%s requires --tenant", action->name);
	if (cmd_given(a, "create") && !tenant_is_name(rk_str_of(cmd_text(a, "tenant"))))
		return cmd_fail(a, "--tenant '%.100s' is invalid: " TENANT_NAME_RULE, cmd_text(a, "tenant"));
	if (cmd_given(a, "client-configs") && !cmd_given(a, "user"))
		return cmd_fail(a, "--client-configs requires --user");
	if (cmd_given(a, "new-password") && !cmd_given(a, "client-configs"))
		return cmd_fail(a, "--new-password requires --client-configs");
	return 0;
}

static bool
look_up(struct cmd_tenant *s)
{
	if (!cmd_tenants_collect(&s->found, &s->client, rk_str_of(s->name)))
		return false;
	for (uint32_t i = 0; i < s->found.failure_count; i++)
		fprintf(stderr, "Warning: broker %d is left out: %s\n", s->found.failures[i].broker, s->found.failures[i].why);
	cmd_out_bool("complete", s->found.failure_count == 0);
	if (s->name == NULL)
		return true;
	if (s->found.all.tenants.len == 0)
		return cmd_given(s->args, "create") || cmd_client_fail(&s->client, RK_NOT_FOUND, "tenant %.100s does not exist, "
		    "or this user may not see it; see --list", s->name);
	s->current = s->found.all.tenants.at;
	s->prefix = rk_arena_str(&s->client.arena, s->current->prefix);
	return !cmd_given(s->args, "create")
	    || cmd_client_fail(&s->client, RK_INVALID_REQUEST, "tenant %s already exists; change it with --alter", s->name);
}

static int
run(struct cmd_args *a)
{
	struct cmd_tenant s = {.args = a, .name = cmd_text(a, "tenant")};
	const struct action *action = actions;

	while (action < actions + rk_countof(actions) && !cmd_given(a, action->name))
		action++;
	if (action == actions + rk_countof(actions))
		return cmd_usage(a, "Command must include exactly one action: --list, --describe, --create, --alter or --delete.");
	if (check_options(a, action) != 0 || !cmd_client_start(&s.client, a))
		return 1;
	int status = look_up(&s) && action->run(&s) ? 0 : cmd_fail(a, "%s", s.client.why);
	cmd_props_free(&s.changes);
	rk_mem_put(s.members.at);
	rk_mem_put(s.removed.at);
	cmd_client_close(&s.client);
	return status;
}

const struct cmd_spec cmd_tenants_spec = {
    .name = "tenants",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Creates, lists, describes, changes and deletes tenants. Write none to remove a limit.",
    .about = "A tenant is a prefix for topics, groups and transactional IDs, the users and user groups that may "
	"use it, a topic policy, and limits that its members share. Changes need a super user. A member can list and "
	"describe its own tenant.\n.PP\nrookery quotas bill --tenants prints the usage of earlier months.",
    .bare_exit = 1,
    .run = run,
};
