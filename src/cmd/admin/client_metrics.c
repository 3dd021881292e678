/* client_metrics.c - rookery client-metrics: which of their own metrics clients are asked for (KIP-714). */
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_config_resources.h"
#include "src/cmd/client/client.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/json_out.h"
#include "src/cmd/posix.h"

enum { CLIENT_METRICS = 16 };

static const struct cmd_opt opts[] = {
    {"alter", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "Create or change a subscription."},
    {"bootstrap-server", CMD_TEXT, CMD_REQUIRED, 0, 0, "server to connect to", NULL,
        "Brokers to connect to: host:port,..."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"delete", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "Delete a subscription."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL, "Show one subscription, or all."},
    {"generate-name", CMD_FLAG, 0, 0, 0, NULL, NULL, "Generate a name for the new subscription."},
    {"interval", CMD_TEXT, 0, 0, 0, "push interval", NULL,
        "How often clients push their metrics, in milliseconds. An empty value restores the default."},
    CMD_JSON_OPTION_WITH("--list or --describe"),
    {"list", CMD_FLAG, 0, 0, 0, NULL, NULL, "List the names of the subscriptions."},
    {"match", CMD_TEXT, CMD_REPEAT, 0, 0, "k1=v1,k2=v2", NULL,
	"Subscribe only clients that match all of these regular expressions. The keys are client_id, "
	"client_instance_id, client_software_name, client_software_version, client_source_address and "
	"client_source_port."},
    {"metrics", CMD_TEXT, CMD_REPEAT, 0, 0, "m1,m2", NULL,
        "Prefixes of the metric names to collect; * collects all metrics."},
    {"name", CMD_TEXT, 0, 0, 0, "name", NULL, "The name of the subscription."},
};
static const struct {
	const char *option, *key;
} keys[] = {{"interval", "interval.ms"}, {"match", "match"}, {"metrics", "metrics"}};

/* All values of the option, with commas between. */
static struct rk_str
joined(struct cmd_client *c, const struct cmd_args *a, const char *option)
{
	struct rk_str all = rk_str_of(cmd_nth(a, option, 0));

	for (uint32_t i = 1; cmd_nth(a, option, i) != NULL; i++)
		all = rk_arena_print(&c->arena, "%.*s,%s", all.len, all.at, cmd_nth(a, option, i));
	return all;
}

/* An empty value takes a key away; --delete takes all. */
static bool
alter(struct cmd_client *c, const struct cmd_args *a, const char *name)
{
	struct kp_incremental_alter_configs_req_resources_configs change[rk_countof(keys)];
	struct kp_incremental_alter_configs_req_resources r = {
	    .resource_type = CLIENT_METRICS, .resource_name = rk_str_of(name), .configs.at = change};
	struct kp_incremental_alter_configs_req req = {.resources = {.at = &r, .len = 1}};
	struct kp_incremental_alter_configs_res res;
	bool all = cmd_given(a, "delete");

	for (uint32_t i = 0; i < rk_countof(keys); i++) {
		struct rk_str value = all ? rk_lit("") : joined(c, a, keys[i].option);
		if (value.len >= 0)
			change[r.configs.len++] = (struct kp_incremental_alter_configs_req_resources_configs){
			    .name = rk_str_of(keys[i].key), .config_operation = value.len == 0, .value = value};
	}
	if (!cmd_client_call(c, CMD_DECIDER, KP_INCREMENTAL_ALTER_CONFIGS, &req, &res))
		return false;
	for (int32_t i = 0; i < res.responses.len; i++)
		if (!cmd_client_good(c, res.responses.at[i].error_code, res.responses.at[i].error_message))
			return false;
	printf("%s client metrics config for %s.\n", all ? "Deleted" : "Altered", name);
	return true;
}

static bool
describe(struct cmd_client *c, struct rk_str name)
{
	struct cmd_config_query q = {CLIENT_METRICS, &name, .count = 1};
	struct kp_describe_configs_res res;

	cmd_out_object(NULL);
	cmd_out_str("name", name);
	cmd_out_object("configs");
	if (!cmd_out_json())
		printf("Client metrics configs for %.*s are:\n", name.len, name.at);
	if (!cmd_describe_configs(c, CMD_ANY, q, &res))
		return false;
	for (int32_t i = 0; i < res.results.len; i++) {
		const struct kp_describe_configs_res_results *d = &res.results.at[i];
		if (!cmd_client_good(c, d->error_code, d->error_message))
			return false;
		for (int32_t k = 0; k < d->configs.len; k++) {
			cmd_out_key(d->configs.at[k].name);
			cmd_out_str(NULL, d->configs.at[k].value);
			if (!cmd_out_json())
				printf("  %.*s=%.*s\n", d->configs.at[k].name.len, d->configs.at[k].name.at,
				    (int)rk_max(d->configs.at[k].value.len, 0), d->configs.at[k].value.at);
		}
	}
	cmd_out_end();
	cmd_out_end();
	return true;
}

/* --list and --describe. */
static bool
show(struct cmd_client *c, const struct cmd_args *a)
{
	int8_t type = CLIENT_METRICS;
	struct kp_list_config_resources_req req = {.resource_types = {.at = &type, .len = 1}};
	struct kp_list_config_resources_res res;
	const char *only = cmd_text(a, "name");
	bool list = cmd_given(a, "list"), found = false;

	if (!cmd_client_call(c, CMD_ANY, KP_LIST_CONFIG_RESOURCES, &req, &res)
	    || !cmd_client_good(c, res.error_code, RK_STR_NULL))
		return false;
	cmd_out_array("subscriptions");
	for (int32_t i = 0; i < res.config_resources.len; i++) {
		struct rk_str name = res.config_resources.at[i].resource_name;
		if (only != NULL && !rk_str_is(name, only))
			continue;
		found = true;
		if (list && cmd_out_json())
			cmd_out_str(NULL, name);
		else if (list)
			printf("%.*s\n", name.len, name.at);
		else if (!describe(c, name))
			return false;
	}
	cmd_out_end();
	if (!found && list && !cmd_out_json())
		puts("");
	if (!found && only != NULL) {
		cmd_out_discard();
		printf("The client metric resource %s doesn't exist and doesn't have dynamic config.\n", only);
	}
	return true;
}

static int
check(const struct cmd_args *a)
{
	const char *interval = cmd_text(a, "interval");
	int64_t ms;

	if (cmd_given(a, "alter") + cmd_given(a, "delete") + cmd_given(a, "describe") + cmd_given(a, "list") != 1)
		return cmd_usage(a, "Command must include exactly one action: --alter, --delete, --describe or --list.");
	if (!cmd_given(a, "bootstrap-server"))
		return cmd_say("--bootstrap-server must be specified.");
	if (cmd_exclude(a, "delete", "generate-name", "interval", "match", "metrics", NULL) != 0
	    || cmd_exclude(a, "describe", "generate-name", "interval", "match", "metrics", NULL) != 0
	    || cmd_exclude(a, "list", "name", "generate-name", "interval", "match", "metrics", NULL) != 0)
		return 1;
	if (cmd_given(a, "alter") && cmd_given(a, "name") == cmd_given(a, "generate-name"))
		return cmd_say("One of --name or --generate-name must be specified with --alter.");
	if (cmd_given(a, "delete") && !cmd_given(a, "name"))
		return cmd_say("A client metrics resource name must be specified with --delete.");
	if (interval != NULL && *interval != 0 && (!rk_str_int(rk_str_of(interval), &ms) || ms != (int32_t)ms))
		return cmd_say("Invalid interval value. Enter an integer, or leave empty to reset.");
	return 0;
}

static int
run(struct cmd_args *a)
{
	const char *name = cmd_text(a, "name");
	char made[RK_UUID_TEXT];
	struct cmd_client c;
	int rc = check(a);

	if (rc != 0 || !cmd_client_start(&c, a))
		return 1;
	if (cmd_given(a, "generate-name"))
		name = rk_uuid_text(rk_env_uuid(cmd_env()), made);
	if (!(cmd_given(a, "alter") || cmd_given(a, "delete") ? alter(&c, a, name) : show(&c, a))) {
		printf("Error while executing client metrics command : %s\n", c.why);
		rc = 1;
	}
	cmd_client_close(&c);
	return rc;
}

const struct cmd_spec cmd_client_metrics_spec = {
    .name = "client-metrics",
    .peer = "kafka-client-metrics",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Shows and changes client metrics subscriptions (KIP-714).",
    .about = "A subscription specifies which metrics to collect, how often, and from which clients. The clients push "
        "the metrics to a broker, which exposes them on /metrics (rookery.http.listeners) with the prefix "
        "kafka_client_. A client that has no subscription yet notices a new one within five minutes.",
    .odd_usage = true,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
