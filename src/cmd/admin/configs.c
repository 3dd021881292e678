/* configs.c - rookery configs: shows and changes configurations. Here: who is meant, what shall
 * change, and the resources (topics, brokers, groups, client metrics); quotas and credentials are
 * in configs_user.c. */
#include <netdb.h>
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/list_config_resources.h"
#include "protocol/gen/list_groups.h"
#include "src/cmd/admin/config_keys.h"
#include "src/cmd/admin/configs.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/json_out.h"

static const struct cmd_opt opts[] = {
    {"add-config", CMD_TEXT, 0, 0, 0, NULL, NULL,
	"The configs to set: k1=v1,k2=[v1,v2]. Put values that contain commas in brackets. Users and clients take "
	"quotas (producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate). Users also "
	"take SCRAM-SHA-256=[password=P] and SCRAM-SHA-512=[iterations=N,password=P]. ips take "
	"connection_creation_rate. Byte counts and byte rates accept sizes such as 50M."},
    {"add-config-file", CMD_TEXT, 0, 0, 0, NULL, NULL, "A properties file with the configs to set."},
    {"all", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --describe: show all effective configs, not only those set on the entity."},
    {"alter", CMD_FLAG, CMD_CHANGES, 0, 0, NULL, NULL, "Change the configuration of the entity."},
    {"bootstrap-controller", CMD_TEXT, 0, 0, 0, "controller to connect to", NULL,
	"Controllers to connect to, instead of brokers: host:port,..."},
    {"bootstrap-server", CMD_TEXT, 0, 0, 0, "server to connect to", NULL,
	"Brokers to connect to: host:port,..."},
    {"broker", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select a broker by its ID."},
    {"broker-defaults", CMD_FLAG, 0, 0, 0, NULL, NULL, "Select the cluster-wide defaults for all brokers."},
    {"broker-logger", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select the log levels of the broker with this ID."},
    {"client", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select a client ID."},
    {"client-defaults", CMD_FLAG, 0, 0, 0, NULL, NULL, "Select the defaults for all client IDs."},
    {"client-metrics", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select a client metrics subscription."},
    {"command-config", CMD_TEXT, 0, 0, 0, "command config property file", NULL,
	"Properties file with client configs, such as TLS and SASL settings."},
    {"delete-config", CMD_TEXT, 0, 0, 0, NULL, NULL, "The configs to remove: k1,k2."},
    {"describe", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Show the configuration of the entity, or of all of its type."},
    {"entity-default", CMD_FLAG, CMD_REPEAT, 0, 0, NULL, NULL,
	"After --entity-type: select the default entity of that type."},
    {"entity-name", CMD_TEXT, CMD_REPEAT, 0, 0, NULL, NULL, "After --entity-type: the name of the entity."},
    {"entity-type", CMD_TEXT, CMD_REPEAT, 0, 0, NULL, NULL,
	"The entity type: topics, clients, users, brokers, broker-loggers, ips, client-metrics or groups. For quotas, "
	"users, clients and topics can be combined."},
    {"group", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select a group."},
    {"ip", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select a client IP address."},
    {"ip-defaults", CMD_FLAG, 0, 0, 0, NULL, NULL, "Select the defaults for all IP addresses."},
    CMD_JSON_OPTION_WITH("--describe"),
    {"topic", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select a topic."},
    {"user", CMD_TEXT, 0, 0, 0, NULL, NULL, "Select a user (principal)."},
    {"user-defaults", CMD_FLAG, 0, 0, 0, NULL, NULL, "Select the defaults for all users."},
};

const char *const cmd_entity_names[CMD_ENTITIES] = {
    "topics", "clients", "users", "brokers", "ips", "client-metrics", "groups", "broker-loggers"};
/* As DescribeConfigs numbers resources, and from where values come that were set for them. */
static const int8_t resource_of[CMD_ENTITIES] = {2, 0, 0, 4, 0, 16, 32, 8};
static const char *const sources[] = {"UNKNOWN", "DYNAMIC_TOPIC_CONFIG", "DYNAMIC_BROKER_CONFIG",
    "DYNAMIC_DEFAULT_BROKER_CONFIG", "STATIC_BROKER_CONFIG", "DEFAULT_CONFIG",
    "DYNAMIC_BROKER_LOGGER_CONFIG", "DYNAMIC_CLIENT_METRICS_CONFIG", "DYNAMIC_GROUP_CONFIG"};

static int
wrong(const char *why)
{
	fprintf(stderr, "%s\n", why);
	return 1;
}

/* An argument that sets a password is not repeated: what went wrong may end in somebody's log. */
static const char *
harmless(const char *arg)
{
	static const char *const words[] = {"SCRAM-", "password", "jaas", "secret", ".key="};

	for (uint32_t i = 0; i < rk_countof(words); i++)
		if (strchr(arg, '=') != NULL && strcasestr(arg, words[i]) != NULL)
			return "[hidden]";
	return arg;
}

int
cmd_configs_wrong(struct cmd_configs *g, enum rk_err e, const char *why)
{
	char name[100];

	fflush(stdout);
	fputs("Error while executing config command with args '", stderr);
	for (int i = 1; i < g->a->argc; i++)
		fprintf(stderr, "%s%s", i == 1 ? "" : " ", harmless(g->a->argv[i]));
	fprintf(stderr, "'\n%s: %s\n", cmd_java_error(e, name, sizeof name), why);
	return 1;
}

int
cmd_configs_done(const struct cmd_configs *g)
{
	const struct cmd_who *w = &g->who[0];

	/* Of --user and --client-defaults the one with a name is told of. */
	if (g->whos == 2 && !cmd_given(g->a, "entity-type") && *w->name == 0 && *g->who[1].name != 0)
		w = &g->who[1];
	const char *type = cmd_entity_names[w->type];
	int len = (int)strlen(type);
	if (w->name != NULL && *w->name != 0)
		printf("Completed updating config for %.*s %s.\n", len - 1, type, w->name);
	else
		printf("Completed updating default config for %s in the cluster.\n", type);
	return 0;
}

/* --- who is meant */

static int
add_who(struct cmd_configs *g, enum cmd_entity type, const char *name)
{
	char line[200];

	for (uint32_t i = 0; i < g->whos; i++)
		if (g->who[i].type == type) {
			snprintf(line, sizeof line, "Duplicate entity type(s) specified: %s",
			    cmd_entity_names[type]);
			return wrong(line);
		}
	g->who[g->whos++] = (struct cmd_who){type, name};
	return 0;
}

/* --entity-type and, in the order of the command line, their --entity-name and --entity-default. */
static int
long_forms(struct cmd_configs *g)
{
	uint32_t first = g->whos, named = first;
	char line[300];

	for (uint32_t i = 0; i < g->a->count; i++) {
		const struct cmd_value *v = &g->a->value[i];
		int type = 0, rc;
		if (strcmp(v->opt->name, "entity-type") != 0)
			continue;
		while (type < CMD_ENTITIES && strcmp(cmd_entity_names[type], v->text) != 0)
			type++;
		if (type == CMD_ENTITIES) {
			snprintf(line, sizeof line,
			    "Invalid entity type %s, the entity type must be one of broker-loggers, topics, "
			    "clients, users, brokers, "
			    "ips, client-metrics, groups with a --bootstrap-server "
			    "or --bootstrap-controller argument",
			    v->text);
			return wrong(line);
		}
		if ((rc = add_who(g, (enum cmd_entity)type, NULL)) != 0)
			return rc;
	}
	for (uint32_t i = 0; i < g->a->count; i++) {
		const struct cmd_value *v = &g->a->value[i];
		bool name = strcmp(v->opt->name, "entity-name") == 0;
		if (!name && strcmp(v->opt->name, "entity-default") != 0)
			continue;
		if (named == g->whos)
			return wrong("--entity-name or --entity-default specified without or "
				     "before its --entity-type");
		g->who[named++].name = name ? v->text : "";
	}
	return 0;
}

static int
find_who(struct cmd_configs *g)
{
	static const struct {
		const char *opt;
		enum cmd_entity type;
		bool default_;
	} forms[] = {
	    {"topic", CMD_TOPICS, false},
	    {"client", CMD_CLIENTS, false},
	    {"client-defaults", CMD_CLIENTS, true},
	    {"user", CMD_USERS, false},
	    {"user-defaults", CMD_USERS, true},
	    {"broker", CMD_BROKERS, false},
	    {"broker-defaults", CMD_BROKERS, true},
	    {"broker-logger", CMD_LOGGERS, false},
	    {"ip", CMD_IPS, false},
	    {"ip-defaults", CMD_IPS, true},
	    {"client-metrics", CMD_CLIENT_METRICS, false},
	    {"group", CMD_GROUPS, false},
	};
	int rc = long_forms(g);

	/* An empty name, as from an unset variable, would mean the default for all entities. */
	for (const struct cmd_value *v = g->a->value; rc == 0 && v < g->a->value + g->a->count; v++) {
		bool names = strcmp(v->opt->name, "entity-name") == 0;
		for (uint32_t i = 0; i < rk_countof(forms); i++)
			names |= !forms[i].default_ && strcmp(v->opt->name, forms[i].opt) == 0;
		if (names && v->text[0] == '\0' && cmd_given(g->a, "alter"))
			rc = wrong("The entity's name cannot be empty. For the default of all entities, use --entity-default");
	}
	for (uint32_t i = 0; rc == 0 && i < rk_countof(forms); i++)
		if (cmd_given(g->a, forms[i].opt))
			rc = add_who(g, forms[i].type,
			    forms[i].default_ ? "" : cmd_text(g->a, forms[i].opt));
	return rc;
}

bool
cmd_configs_of(const struct cmd_configs *g, enum cmd_entity type)
{
	for (uint32_t i = 0; i < g->whos; i++)
		if (g->who[i].type == type)
			return true;
	return false;
}

/* Kafka's tool looks a host up that is to have a quota; so does this one. One that is gone can still lose its quota. */
static bool
is_host(const char *name)
{
	struct addrinfo *found = NULL;
	bool there = getaddrinfo(name, NULL, NULL, &found) == 0;

	if (there)
		freeaddrinfo(found);
	return there;
}

static int
check_who(struct cmd_configs *g)
{
	bool alter = cmd_given(g->a, "alter"), sets = cmd_given(g->a, "add-config") || cmd_given(g->a, "add-config-file");
	char line[300];
	int64_t n;

	if (g->whos == 0)
		return wrong("At least one entity type must be specified");
	uint32_t fit = (uint32_t)cmd_configs_of(g, CMD_USERS) + cmd_configs_of(g, CMD_CLIENTS) + cmd_configs_of(g, CMD_TOPICS);
	if (g->whos > 1 && g->whos != fit)
		return wrong("Only 'users' and 'clients' entity types may be specified together");
	for (uint32_t i = 0; i < g->whos; i++) {
		const struct cmd_who *w = &g->who[i];
		if ((w->type == CMD_BROKERS || w->type == CMD_LOGGERS) && w->name != NULL
		    && *w->name != 0 && !rk_str_int(rk_str_of(w->name), &n)) {
			snprintf(line, sizeof line,
			    "The entity name for %s must be a valid integer broker id, but it is: "
			    "%s",
			    cmd_entity_names[w->type], w->name);
			return wrong(line);
		}
		if (w->type == CMD_IPS && w->name != NULL && *w->name != 0 && sets && !is_host(w->name)) {
			snprintf(line, sizeof line,
			    "The entity name for ips must be a valid IP or resolvable host, but it is: %s", w->name);
			return wrong(line);
		}
		if (w->type == CMD_LOGGERS && w->name == NULL)
			return wrong(
			    "An entity name must be specified with --describe of broker-loggers");
		if (alter && w->name == NULL) {
			if (w->type == CMD_CLIENTS || w->type == CMD_USERS || w->type == CMD_BROKERS || w->type == CMD_IPS)
				return wrong("An entity-name or default entity must be specified with --alter "
					     "of users, clients, brokers or ips");
			snprintf(line, sizeof line, "An entity name must be specified with --alter of %s",
			    cmd_entity_names[w->type]);
			return wrong(line);
		}
	}
	return 0;
}

/* --- what shall change */

static char *
trim(char *p, char *end)
{
	while (p < end && (*p == ' ' || *p == '\t'))
		p++;
	while (end > p && (end[-1] == ' ' || end[-1] == '\t'))
		end--;
	*end = 0;
	return p;
}

/* Removes one pair of brackets around the whole value. */
static char *
unwrap(char *value)
{
	char *q = value;

	if (*q != '[')
		return value;
	for (int depth = 1; depth > 0 && *++q != 0;)
		depth += *q == '[' ? 1 : *q == ']' ? -1 : 0;
	if (*q == 0 || q[1] != 0)
		return value;
	*q = 0;
	return value + 1;
}

/* One key=value with brackets around values that have commas. Kafka removes all brackets, also from a password. */
static bool
add_pair(struct cmd_configs *g, char *p, char *end)
{
	char *eq = NULL;
	int depth = 0;

	for (char *q = p; q < end; q++) {
		depth += *q == '[' ? 1 : *q == ']' ? -1 : 0;
		if (*q == '=' && depth == 0) {
			if (eq != NULL)
				return false;
			eq = q;
		}
	}
	if (eq == NULL)
		return false;
	char *key = trim(p, eq);
	g->change[g->changes++] = (struct cmd_change){key, unwrap(trim(eq + 1, end))};
	return true;
}

static int
parse_added(struct cmd_configs *g, const char *text)
{
	char *p = (char *)(uintptr_t)rk_arena_str(&g->c.arena, rk_str_of(text)).at, *start = p;
	int depth = 0;

	for (;; p++) {
		depth += *p == '[' ? 1 : *p == ']' ? -1 : 0;
		if (*p != 0 && (*p != ',' || depth > 0))
			continue;
		bool last = *p == 0;
		if (!(last && p == start) && !add_pair(g, start, p))
			return wrong("requirement failed: Invalid entity config: all configs to be "
				     "added must be in the format \"key=val\" or  "
				     "\"key=[val1,val2]\" to group values which contain commas.");
		if (last)
			return 0;
		start = p + 1;
	}
}

static int
find_changes(struct cmd_configs *g)
{
	const char *add = cmd_text(g->a, "add-config"), *file = cmd_text(g->a, "add-config-file");
	const char *del = cmd_text(g->a, "delete-config");
	struct cmd_props props = {0};
	char **piece;
	int rc = 0;

	char why[400]; /* placeholders in it are for the brokers */
	if (file != NULL && !cmd_props_load(&props, file, why, sizeof why))
		return cmd_fail(g->a, "%s", why);
	size_t room =
	    props.count + (add == NULL ? 0 : strlen(add)) + (del == NULL ? 0 : strlen(del)) + 2;
	g->change = rk_arena_get(&g->c.arena, room, sizeof *g->change);
	for (uint32_t i = 0; i < props.count; i++)
		g->change[g->changes++] =
		    (struct cmd_change){rk_arena_str(&g->c.arena, rk_str_of(props.at[i].key)).at,
			rk_arena_str(&g->c.arena, rk_str_of(props.at[i].value)).at};
	cmd_props_free(&props);
	if (add != NULL)
		rc = parse_added(g, add);
	uint32_t n = del == NULL ? 0 : cmd_split(&g->c.arena, del, ',', &piece);
	for (uint32_t i = 0; i < n; i++)
		g->change[g->changes++] = (struct cmd_change){piece[i], NULL};
	for (uint32_t i = 0; i < g->changes; i++)
		g->change[i].value = cmd_config_value(&g->c.arena, rk_str_of(g->change[i].key), g->change[i].value);
	return rc;
}

/* --- resources */

static int32_t
node_for(const struct cmd_who *w)
{
	int64_t n = CMD_DECIDER;

	if ((w->type == CMD_BROKERS || w->type == CMD_LOGGERS) && w->name != NULL && *w->name != 0)
		(void)!rk_str_int(rk_str_of(w->name), &n);
	return (int32_t)n;
}

static int
alter_resource(struct cmd_configs *g)
{
	const struct cmd_who *w = &g->who[0];
	struct kp_incremental_alter_configs_req_resources r = {
	    .resource_type = resource_of[w->type], .resource_name = rk_str_of(w->name)};
	struct kp_incremental_alter_configs_req req;
	struct kp_incremental_alter_configs_res res;

	kp_defaults(kp_api(KP_INCREMENTAL_ALTER_CONFIGS)->req, &req);
	req.resources.at = &r;
	req.resources.len = 1;
	r.configs.at = rk_arena_get(&g->c.arena, g->changes, sizeof *r.configs.at);
	r.configs.len = (int32_t)g->changes;
	for (uint32_t i = 0; i < g->changes; i++) {
		r.configs.at[i].name = rk_str_of(g->change[i].key);
		r.configs.at[i].value = rk_str_of(g->change[i].value);
		r.configs.at[i].config_operation = g->change[i].value == NULL;
	}
	do {
		if (!cmd_client_call(&g->c, g->c.controllers && w->type != CMD_LOGGERS ? CMD_DECIDER : node_for(w),
			KP_INCREMENTAL_ALTER_CONFIGS, &req, &res))
			return cmd_configs_wrong(g, g->c.err, g->c.why);
	} while (res.responses.len == 1 && rk_err_of_wire(res.responses.at[0].error_code) == RK_NOT_CONTROLLER
	    && cmd_client_again(&g->c, RK_NOT_CONTROLLER));
	for (int32_t i = 0; i < res.responses.len; i++)
		if (res.responses.at[i].error_code != 0)
			return cmd_configs_wrong(g, rk_err_of_wire(res.responses.at[i].error_code),
			    cmd_client_says(&g->c, res.responses.at[i].error_code,
				res.responses.at[i].error_message));
	return cmd_configs_done(g);
}

struct names {
	struct rk_str *at;
	uint32_t count, cap;
};

static void
add_name(struct names *n, struct rk_str s)
{
	for (uint32_t i = 0; i < n->count; i++)
		if (rk_str_eq(n->at[i], s))
			return;
	*(struct rk_str *)rk_mem_room((void **)&n->at, n->count, &n->cap, sizeof s) = s;
	n->count++;
}

static int
by_name(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

/* What has a configuration of its own: groups and client metrics. A broker that does not know the
 * question has none. */
static void
list_resources(struct cmd_configs *g, int8_t type, struct names *to)
{
	struct kp_list_config_resources_req req;
	struct kp_list_config_resources_res res;

	kp_defaults(kp_api(KP_LIST_CONFIG_RESOURCES)->req, &req);
	req.resource_types.at = &type;
	req.resource_types.len = 1;
	if (!cmd_client_call(&g->c, CMD_ANY, KP_LIST_CONFIG_RESOURCES, &req, &res)
	    || res.error_code != 0)
		return;
	for (int32_t i = 0; i < res.config_resources.len; i++)
		if (res.config_resources.at[i].resource_type == type)
			add_name(to, res.config_resources.at[i].resource_name);
}

/* Each broker coordinates some of the groups. */
static void
list_groups(struct cmd_configs *g, struct names *to)
{
	struct kp_list_groups_req req;
	struct kp_list_groups_res res;

	kp_defaults(kp_api(KP_LIST_GROUPS)->req, &req);
	for (uint32_t i = 0; i < g->c.brokers; i++) {
		if (!cmd_client_call(&g->c, g->c.broker[i].id, KP_LIST_GROUPS, &req, &res)
		    || res.error_code != 0)
			continue;
		for (int32_t k = 0; k < res.groups.len; k++)
			add_name(to, res.groups.at[k].group_id);
	}
}

static bool
list_topics(struct cmd_configs *g, struct names *to)
{
	struct kp_metadata_res res;

	if (!cmd_metadata(&g->c, CMD_ANY, CMD_ALL_TOPICS, &res))
		return false;
	for (int32_t i = 0; i < res.topics.len; i++) /* each comes once: no need to look */
		*(struct rk_str *)rk_mem_room((void **)&to->at, to->count++, &to->cap,
		    sizeof *to->at) = res.topics.at[i].name;
	return true;
}

static bool
list_all(struct cmd_configs *g, enum cmd_entity type, struct names *to)
{
	if (!cmd_client_brokers(&g->c))
		return false;
	if (type == CMD_TOPICS && !list_topics(g, to))
		return false;
	if (type == CMD_GROUPS)
		list_groups(g, to);
	if (type == CMD_GROUPS || type == CMD_CLIENT_METRICS)
		list_resources(g, resource_of[type], to);
	for (uint32_t i = 0; (type == CMD_BROKERS || type == CMD_LOGGERS) && i < g->c.brokers; i++)
		add_name(to, rk_arena_print(&g->c.arena, "%d", g->c.broker[i].id));
	if (to->count > 0)
		qsort(to->at, to->count, sizeof *to->at, by_name);
	return true;
}

static int
by_config(const void *a, const void *b)
{
	const struct kp_describe_configs_res_results_configs *p = a, *q = b;

	return rk_str_cmp(p->name, q->name);
}

static void
print_value(struct rk_str v)
{
	fwrite(v.len < 0 ? "null" : v.at, 1, v.len < 0 ? 4 : (size_t)v.len, stdout);
}

static const char *
source_name(int8_t source)
{
	return sources[source > 0 && source < (int)rk_countof(sources) ? source : 0];
}

static void
json_config(const struct kp_describe_configs_res_results_configs *e)
{
	cmd_out_object(NULL);
	cmd_out_str("name", e->name);
	cmd_out_str("value", e->value);
	cmd_out_text("source", source_name(e->config_source));
	cmd_out_bool("sensitive", e->is_sensitive);
	cmd_out_bool("read_only", e->read_only);
	cmd_out_array("synonyms");
	for (int32_t i = 0; i < e->synonyms.len; i++) {
		cmd_out_object(NULL);
		cmd_out_str("name", e->synonyms.at[i].name);
		cmd_out_str("value", e->synonyms.at[i].value);
		cmd_out_text("source", source_name(e->synonyms.at[i].source));
		cmd_out_end();
	}
	cmd_out_end();
	cmd_out_end();
}

static void
print_config(const struct kp_describe_configs_res_results_configs *e)
{
	if (cmd_out_json()) {
		json_config(e);
		return;
	}
	printf("  %.*s=", e->name.len, e->name.at);
	print_value(e->value);
	printf(" sensitive=%s synonyms={", e->is_sensitive ? "true" : "false");
	for (int32_t i = 0; i < e->synonyms.len; i++) {
		printf("%s%s:%.*s=", i == 0 ? "" : ", ", source_name(e->synonyms.at[i].source),
		    e->synonyms.at[i].name.len, e->synonyms.at[i].name.at);
		print_value(e->synonyms.at[i].value);
	}
	puts("}");
}

/* What was set for this very entity: its own source, and nothing that it inherits. */
static bool
own(const struct cmd_who *w, int8_t source)
{
	static const int8_t of[CMD_ENTITIES] = {1, 0, 0, 2, 0, 7, 8, 0};

	if (w->type == CMD_LOGGERS)
		return true;
	return source == (w->type == CMD_BROKERS && *w->name == 0 ? 3 : of[w->type]);
}

static int
describe_one(struct cmd_configs *g, const struct cmd_who *w)
{
	struct rk_str name = rk_str_of(w->name);
	struct cmd_config_query q = {resource_of[w->type], &name, 1, .synonyms = true};
	struct kp_describe_configs_res res;
	const char *type = cmd_entity_names[w->type];
	bool all = cmd_given(g->a, "all");

	cmd_out_object(NULL);
	cmd_out_text("entity_type", type);
	cmd_out_text("entity_name", *w->name == 0 ? NULL : w->name);
	cmd_out_array("configs");
	if (!cmd_out_json() && *w->name == 0)
		printf("Default configs for %s in the cluster are:\n", type);
	else if (!cmd_out_json())
		printf("%s configs for %.*s %s are:\n", all ? "All" : "Dynamic",
		    (int)strlen(type) - 1, type, w->name);
	if (!cmd_describe_configs(&g->c, node_for(w), q, &res))
		return cmd_configs_wrong(g, g->c.err, g->c.why);
	for (int32_t i = 0; i < res.results.len; i++) {
		struct kp_describe_configs_res_results *d = &res.results.at[i];
		if (d->error_code != 0)
			return cmd_configs_wrong(g, rk_err_of_wire(d->error_code),
			    cmd_client_says(&g->c, d->error_code, d->error_message));
		if (d->configs.len > 0)
			qsort(d->configs.at, (size_t)d->configs.len, sizeof *d->configs.at,
			    by_config);
		for (int32_t k = 0; k < d->configs.len; k++)
			if (all || own(w, d->configs.at[k].config_source))
				print_config(&d->configs.at[k]);
	}
	cmd_out_end();
	cmd_out_end();
	return 0;
}

static int
describe_resource(struct cmd_configs *g)
{
	struct cmd_who w = g->who[0];
	struct names n = {0};
	bool found = w.name != NULL && *w.name == 0;
	int rc = 0;

	if (!list_all(g, w.type, &n))
		rc = cmd_configs_wrong(g, g->c.err, g->c.why);
	for (uint32_t i = 0; w.name != NULL && i < n.count; i++)
		found = found || rk_str_is(n.at[i], w.name);
	if (rc == 0 && w.name != NULL) {
		if (found) {
			rc = describe_one(g, &w);
		} else {
			cmd_out_discard();
			printf("The %.*s '%s' doesn't exist and doesn't have dynamic config.\n",
			    (int)strlen(cmd_entity_names[w.type]) - 1, cmd_entity_names[w.type],
			    w.name);
		}
	} else {
		for (uint32_t i = 0; rc == 0 && i < n.count; i++) {
			w.name = rk_arena_str(&g->c.arena, n.at[i]).at;
			rc = describe_one(g, &w);
		}
		w.name = "";
		if (rc == 0 && w.type == CMD_BROKERS)
			rc = describe_one(g, &w);
	}
	rk_mem_put(n.at);
	return rc;
}

static int
check(const struct cmd_args *a)
{
	bool alter = cmd_given(a, "alter");

	if (alter == cmd_given(a, "describe"))
		return cmd_usage(a, "Command must include exactly one action: --describe, --alter");
	if (cmd_given(a, "bootstrap-server") == cmd_given(a, "bootstrap-controller"))
		return wrong(cmd_given(a, "bootstrap-server")
				 ? "Only one of --bootstrap-server or --bootstrap-controller can "
				   "be specified"
				 : "One of the required --bootstrap-server or "
				   "--bootstrap-controller arguments must be specified");
	if (cmd_given(a, "add-config") && cmd_given(a, "add-config-file"))
		return wrong("Only one of --add-config or --add-config-file must be specified");
	if (alter && !cmd_given(a, "add-config") && !cmd_given(a, "add-config-file")
	    && !cmd_given(a, "delete-config"))
		return wrong("At least one of --add-config, --add-config-file, or --delete-config "
			     "must be specified with --alter");
	if (!alter
	    && (cmd_given(a, "add-config") || cmd_given(a, "add-config-file")
		|| cmd_given(a, "delete-config")))
		return cmd_usage(
		    a, "--add-config, --add-config-file and --delete-config need --alter");
	return 0;
}

/* Users, clients and addresses have quotas instead of configs. */
static bool
has_only_quotas(const struct cmd_configs *g)
{
	return cmd_configs_of(g, CMD_USERS) || cmd_configs_of(g, CMD_CLIENTS) || cmd_configs_of(g, CMD_IPS);
}

static int
describe(struct cmd_configs *g)
{
	bool quotas = has_only_quotas(g), topic = !quotas && cmd_configs_of(g, CMD_TOPICS);
	bool all_topics = topic && g->who[0].name != NULL && *g->who[0].name == 0; /* have quotas, and no configs */
	int rc = 0;

	cmd_out_array("entities");
	if (!quotas && !all_topics && (rc = describe_resource(g)) != 0)
		return rc;
	cmd_out_end();
	cmd_out_array("quotas");
	if ((quotas || topic) && (rc = topic ? cmd_configs_describe_topic(g) : cmd_configs_describe_quotas(g)) != 0)
		return rc;
	cmd_out_end();
	cmd_out_array("scram_credentials");
	/* Credentials belong to one user; there are none for a user and client together, nor a default. */
	if (g->whos == 1 && g->who[0].type == CMD_USERS && (g->who[0].name == NULL || *g->who[0].name != 0))
		rc = cmd_configs_describe_scram(g);
	cmd_out_end();
	return rc;
}

static int
change(struct cmd_configs *g)
{
	enum cmd_entity type = g->who[0].type;
	int rc = find_changes(g);

	if (rc != 0)
		return rc;
	if (has_only_quotas(g) || (type == CMD_TOPICS && cmd_configs_all_quotas(g)))
		return cmd_configs_alter_user(g);
	rc = alter_resource(g);
	/* Brokers accept unknown keys of their own, for plugins. */
	if (type == CMD_LOGGERS || (rc == 0 && type != CMD_BROKERS))
		return rc;
	for (uint32_t i = 0; i < g->changes; i++)
		if (!conf_is_family_key(rk_str_of(g->change[i].key)))
			cmd_config_suggest(g->a, type == CMD_TOPICS ? CONF_TOPICS : type == CMD_GROUPS ? CONF_GROUPS
			    : type == CMD_BROKERS ? CONF_BROKERS : CONF_CLIENT_METRICS, rk_str_of(g->change[i].key));
	return rc;
}

static int
run(struct cmd_args *a)
{
	struct cmd_configs g = {.a = a};
	int rc;

	if ((rc = check(a)) != 0 || (rc = find_who(&g)) != 0 || (rc = check_who(&g)) != 0)
		return rc;
	if (!cmd_client_start(&g.c, a))
		return 1;
	rc = cmd_given(a, "alter") ? change(&g) : describe(&g);
	cmd_client_close(&g.c);
	return rc;
}

const struct cmd_spec cmd_configs_spec = {
    .name = "configs",
    .peer = "kafka-configs",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary =
        "Shows and changes the configs of topics, brokers, groups, users, clients, IP addresses and client metrics.",
    .about = "Select the entity with --topic, --broker, --user or a similar option, or with --entity-type and "
        "--entity-name. Without a name, --describe shows all entities of the type.",
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
