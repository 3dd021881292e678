/* server.c - rookery server: reads the configuration, checks the machine, runs a node.
 *
 * What can be wrong is looked for before anything is opened for writing: the file itself
 * (src/config/config.h says what and where), the directories, their meta.properties, the ports and the
 * limits. -t stops there. */
#include <signal.h>
#include <sys/resource.h>
#include "base/version/version.h"
#include "src/cmd/conf.h"
#include "src/cmd/json_out.h"
#include "src/cmd/server/server.h"
#include "src/cmd/server/policies.h"
#include "src/cmd/server/server_store.h"
#include "src/cmd/server/server_volume.h"
#include "src/config/network/addresses.h"
#include "src/host/auth/gss.h"
#include "src/host/host.h"
#include "src/host/log_writer.h"
#include "src/host/say.h"
#include "storage/dir/dir.h"

static const struct cmd_opt opts[] = {
    {"override", CMD_TEXT, CMD_REPEAT, 0, 0, "key=value", NULL,
	"Override a config of the properties file. Can be repeated."},
    {"test", CMD_FLAG, 0, 't', 0, NULL, NULL,
	"Check the configuration, log directories, ports, system limits and access to the object store without starting "
	"the node. Exits with 0 if the node would start and could use its object store. If the node is running, its own "
	"locks and ports are no error."},
    {"dev", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Run a single-node development cluster without a properties file. Its data is in a temporary directory that is "
	"deleted on exit. Metrics and the web console, with actions, are at 127.0.0.1:9644 or the next free port. When it "
	"serves clients, it prints the line bootstrap.servers=HOST:PORT on standard output."},
    {"nodes", CMD_LONG, 0, 0, 0, "n", NULL,
	"With --dev: the number of nodes (1 to 9). Each is a separate process, and node i serves clients on "
	"the i-th port from --port and has its own HTTP port. --override applies to all nodes."},
    {"port", CMD_INT, 0, 0, 0, "port", NULL,
	"With --dev: the port for clients on 127.0.0.1, by default 9092. The controller uses the next port, or with "
	"--nodes the ports from 100 higher. With 0, all listeners get free ports, also that for HTTP. Port 0 in an "
	"--override of listeners works too."},
    {"json", CMD_FLAG, CMD_JSON, 0, 0, "--dev", NULL,
	"With --dev: when all nodes serve clients, print their addresses and process IDs as one line of JSON."},
    {"stop-on-eof", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"With --dev: kill the nodes and delete their data when standard input ends. If that is a pipe from a test, a "
	"killed test leaves nothing behind. Implies --nodes 1 unless --nodes is given."},
    {"env", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Read configs from environment variables, as Apache Kafka's container image does (KAFKA_NODE_ID sets node.id), "
	"or Bitnami's (KAFKA_CFG_NODE_ID). "
	"They override the properties file, which is optional. If all log directories are empty, they are formatted "
	"with CLUSTER_ID."},
    {"print-config", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Print the effective configuration, with secrets hidden, and exit. Without a properties file, print a sample "
	"server.properties with the default and description of every key."},
    {"daemon", CMD_FLAG, 0, 0, 0, NULL, NULL,
	"Run in the background and log to $LOG_DIR/rookery-server.out. LOG_DIR defaults to the current directory. "
	"Exits with 1 if the node fails to start. Exits with 0 when it is ready, has been listening for 1 s, or has run "
	"for 5 s, so it waits for neither a quorum nor a long recovery."},
    {"log-level", CMD_TEXT, 0, 0, 0, "level", "info",
	"Level of the root logger: trace, debug, info, warn, error or fatal. rookery.logging.levels sets the levels of "
	"other loggers."},
};

static struct host_say_flags
log_flags(const struct cmd_args *a)
{
	return (struct host_say_flags){cmd_given(a, "log-level") ? cmd_text(a, "log-level") : NULL, cmd_given(a, "env")};
}

static const char *
name_of(const struct cmd_server *s)
{
	return s->path != NULL ? s->path : "the environment";
}

static void
print_notes(const struct cmd_server *s, const struct conf_notes *n, enum rk_level least)
{
	for (uint32_t i = 0; i < n->count; i++) {
		struct rk_str where = n->at[i].where, text = n->at[i].text;
		const char *variable = NULL;
		if (n->at[i].level < least)
			continue;
		if (cmd_given(s->a, "env") && (where.len <= 0 || rk_str_is(where, "--override")))
			variable = cmd_vars_blame(&s->vars, text, s->path == NULL);
		if (variable != NULL)
			where = rk_str_of(variable);
		rk_say(n->at[i].level, "%.*s%s%.*s", where.len, where.at, where.len > 0 ? ": " : "", text.len, text.at);
	}
}

struct conf *
cmd_server_conf(struct cmd_server *s, struct conf_notes *notes)
{
	*notes = (struct conf_notes){.arena = &s->arena};
	struct conf *c = cmd_conf_read(s->path, s->override, s->overrides, notes);
	if (c == NULL)
		rk_say(RK_ERROR, "%s cannot be read: %s. Give the path of a server.properties, or --dev for a node without one.",
		    s->path, strerror(errno));
	if (c != NULL && notes->errors == 0) {
		conf_folder_hints(c, notes);
		conf_protection(c, notes);
		cmd_policies_validate(c, notes);
	}
	return c;
}

/* SIGHUP: the file is read again; one with errors changes nothing. */
static void
reload(void *arg, struct node *node)
{
	struct cmd_server *s = arg;
	struct conf_notes notes;
	struct conf *fresh = cmd_server_conf(s, &notes);

	if (fresh == NULL)
		return;
	print_notes(s, &notes, RK_WARN);
	if (notes.errors > 0)
		rk_say(RK_ERROR, "%s has errors: the node keeps its current configuration", name_of(s));
	else
		node_reload(node, fresh);
	conf_free(fresh);
}

static void
started(void *arg, struct host_world *w)
{
	struct cmd_server *s = arg;
	const struct conf *c = s->conf;

	s->host = w;
	for (uint32_t i = 0; i < c->listener_count; i++) {
		const struct conf_listener *l = &c->listener[i];
		char advertised[300] = "";
		if (l->advertised_host != NULL && l->advertised_host[0] != '\0'
		    && (strcmp(l->advertised_host, l->host) != 0 || l->advertised_port != host_port(w, i)))
			snprintf(advertised, sizeof advertised, ", advertised as %.255s:%d", l->advertised_host, l->advertised_port);
		rk_say(RK_INFO, "listening: %s://%s:%d (%s%s)%s", l->name, l->host, host_port(w, i),
		    conf_security_name(l->protocol), l->is_controller ? ", controllers" : "", advertised);
	}
	cmd_server_daemon_reached(CMD_DAEMON_LISTENING);
}

static void
ready(void *arg)
{
	struct cmd_server *s = arg;

	if (s->dev_dir[0] != 0)
		cmd_server_dev_announce(s, &(struct cmd_dev_node){ s->conf, s->path, getpid() }, 1);
	if (cmd_given(s->a, "env") && s->conf->is_broker)
		cmd_server_env_ready(s);
	cmd_server_daemon_reached(CMD_DAEMON_READY);
}

static void
banner(struct cmd_server *s)
{
	const struct conf *c = s->conf;
	char dirs[600];
	size_t n = 0;

	for (uint32_t i = 0; i < c->dirs.count && n < sizeof dirs; i++)
		n += (size_t)snprintf(
		    dirs + n, sizeof dirs - n, "%s%s", i == 0 ? "" : ", ", c->dirs.at[i]);
	rk_say(RK_INFO, "rookery %s: node %d (%s%s%s) of cluster %s", rk_version, c->node_id,
	    c->is_broker ? "broker" : "", c->is_broker && c->is_controller ? ", " : "",
	    c->is_controller ? "controller" : "", s->cluster_id);
	rk_say(RK_INFO, "directories: %s", dirs);
}

/* A chosen host is useless if the certificate is only for the machine's short or canonical name. */
static void
advertise_certified_name(struct conf *c, const struct host_secured *tls)
{
	const struct conf_network *network = c->world->network;

	for (struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++) {
		const char *verify = conf_listener_value(c, l, NULL, "ssl.endpoint.identification.algorithm");
		if (!l->chosen || tls->dials || strcmp(l->name, tls->listener) != 0
		    || (l->is_controller && verify != NULL && verify[0] == '\0')
		    || host_own_named(tls, l->advertised_host))
			continue;
		const char *name = host_own_named(tls, network->host_name()) ? network->host_name() : network->canonical_name();
		if (!host_own_named(tls, name))
			continue;
		rk_say(RK_INFO, "Listener %s advertises %s instead of %s, to match its certificate.", l->name, name,
		    l->advertised_host);
		l->advertised_host = name;
		l->advertised_port = l->configured_port;
		l->chosen = false;
	}
}

static int
serve(struct cmd_server *s)
{
	struct host_settings h;

	host_gss_place_replay_cache(s->conf->metadata_dir);
	if (!host_settings_of(&h, s->conf))
		return 1;
	if (!host_settings_secure(&h, s->conf)) {
		host_settings_free(&h);
		return 1;
	}
	for (uint32_t i = 0; i < h.secure.count; i++)
		advertise_certified_name(s->conf, &h.secure.at[i]);
	h.options.reload = s->dev_dir[0] == 0 ? reload : NULL; /* a throw-away node ends with its terminal */
	h.options.reload_arg = s;
	h.options.started = started;
	h.options.ready = ready;
	h.options.started_arg = s;
	banner(s);
	int status = host_run(&h.options);
	host_settings_free(&h);
	return status;
}

static int
print_config(const struct conf *c)
{
	uint32_t count;
	const struct conf_row *row = conf_rows(CONF_BROKERS, &count);

	for (uint32_t i = 0; i < count; i++) {
		const char *v = conf_text(c, row[i].name);
		if (v != NULL && row[i].shown != CONF_INTERNAL)
			printf(
			    "%s=%s\n", row[i].name, row[i].type == CONF_PASSWORD ? "[hidden]" : v);
	}
	return 0;
}

/* With --env new directories are formatted, when all else is known to be right. */
static int
check(struct cmd_server *s, bool test)
{
	if (!cmd_given(s->a, "env"))
		return cmd_server_check(s, test);
	bool is_new = cmd_server_is_new(s);
	if (!cmd_volume_check(s->conf, is_new) || !cmd_server_is_lone_broker(s, is_new, test))
		return 1;
	if (!is_new)
		return cmd_server_check(s, test) || cmd_server_same_cluster(s);
	return cmd_server_check_machine(s) || cmd_server_format(s, !test) || (!test && cmd_server_check(s, false));
}

/* Everything up to the node itself; with -t and --print-config there is no more. */
static int
with_conf(struct cmd_server *s)
{
	struct conf_notes notes;
	int rc;

	s->conf = cmd_server_conf(s, &notes);
	if (s->conf == NULL)
		return 1;
	bool test = cmd_given(s->a, "test");
	bool runs = !test && !cmd_given(s->a, "print-config");
	if (runs && !cmd_given(s->a, "daemon")) /* a daemon logs to a file */
		host_log_start();
	host_say_configure(log_flags(s->a), runs && notes.errors == 0 ? s->conf : NULL);
	print_notes(s, &notes, test ? RK_INFO : RK_WARN);
	if (notes.errors > 0) {
		rk_say(RK_ERROR, "%s: %u error%s; nothing was started", name_of(s), notes.errors,
		    notes.errors == 1 ? "" : "s");
		if (test)
			printf("%s: a node would not start\n", name_of(s));
		return 1;
	}
	if (cmd_given(s->a, "print-config"))
		return print_config(s->conf);
	conf_choose_advertised(s->conf, NULL);
	bool store_valid = cmd_server_store_valid(s->conf);
	rc = store_valid ? check(s, test) : 1;
	if (test && store_valid && !cmd_server_store_works(s->conf, s->cluster_id) && rc == 0) {
		printf("%s: a node would start, but could not use its object store\n", name_of(s));
		return 1;
	}
	if (test)
		printf("%s: %s\n", name_of(s), rc == 0 ? "a node would start" : "a node would not start");
	if (rc != 0 || test)
		return rc;
	if (cmd_given(s->a, "daemon") && (cmd_server_check_http_ports(s->conf) != 0 || cmd_server_daemon(s->a) != 0))
		return 1;
	return cmd_server_announce_broker() ? serve(s) : 1;
}

/* What is wrong with the options that belong to --dev; NULL: nothing. */
static const char *
dev_misuse(const struct cmd_server *s)
{
	const struct cmd_args *a = s->a;
	int64_t port = cmd_number(a, "port", 0);

	if (!cmd_given(a, "dev") && cmd_given(a, "port"))
		return "--port requires --dev. For another node, set listeners in server.properties";
	if (!cmd_given(a, "dev") && cmd_given(a, "stop-on-eof"))
		return "--stop-on-eof requires --dev";
	if (port < 0 || port > CMD_DEV_PORT_MAX)
		return "--port takes a number from 1 to 65400, or 0 for free ports";
	if (port != 0 && cmd_server_overridden(s, "listeners"))
		return "--port and --override listeners cannot be used together: omit --port";
	if ((cmd_given(a, "json") || cmd_given(a, "stop-on-eof"))
	    && (cmd_given(a, "test") || cmd_given(a, "print-config") || cmd_given(a, "daemon")))
		return "--json and --stop-on-eof cannot be used with --test, --print-config or --daemon";
	return NULL;
}

static int
run(struct cmd_args *a)
{
	struct cmd_server s = {.a = a};
	bool dev = cmd_given(a, "dev"), env = cmd_given(a, "env");
	int rc;

	rk_arena_init(&s.arena, 64 << 20);
	host_say_begin(log_flags(a));
	if (cmd_given(a, "print-config") && a->rest_count == 0 && !dev && !env) {
		struct rk_str text = conf_sample(&s.arena);
		fwrite(text.at, 1, (size_t)rk_max(text.len, 0), stdout);
		rk_arena_free(&s.arena);
		return 0;
	}
	while (cmd_nth(a, "override", s.overrides) != NULL)
		s.overrides++;
	s.override = rk_arena_get(&s.arena, s.overrides + CMD_DEV_OVERRIDES, sizeof *s.override);
	for (uint32_t i = 0; i < s.overrides; i++)
		s.override[i] = cmd_nth(a, "override", i);
	s.path = a->rest_count > 0 ? a->rest[0] : NULL;
	if (dev && env)
		rc = cmd_usage(a, "--dev and --env cannot be used together");
	else if (dev_misuse(&s) != NULL)
		rc = cmd_usage(a, dev_misuse(&s));
	else if (s.path == NULL && !dev && !env)
		rc = cmd_usage(
		    a, "USAGE: rookery server server.properties [--override property=value]*");
	else if (cmd_given(a, "nodes") || cmd_given(a, "stop-on-eof"))
		rc = dev ? cmd_server_nodes(&s, cmd_number(a, "nodes", 1))
			 : cmd_usage(a,
			     "--nodes requires --dev. A permanent cluster needs a server.properties for each node");
	else if ((dev && !cmd_server_dev(&s)) || (env && !cmd_server_env(&s)))
		rc = 1;
	else
		rc = with_conf(&s);
	if (dev)
		cmd_server_dev_end(&s);
	if (cmd_out_json()) /* it stopped before it could print its addresses */
		cmd_out_discard();
	conf_free(s.conf);
	rk_arena_free(&s.arena);
	return rc;
}

const struct cmd_spec cmd_server_spec = {
    .name = "server",
    .peer = "kafka-server-start",
    .style = CMD_JOPT,
    .opt = opts,
    .count = rk_countof(opts),
    .summary = "Runs a node: a broker, a controller, or both.",
    .about = "Reads server.properties (see server.properties(5)), reports configs that are invalid or have no effect, "
        "and runs the node until SIGTERM or SIGINT. The log directories must have been formatted by rookery storage "
        "format or by Kafka. Relative paths are resolved from the working directory.\n.PP\n"
        "As in Kafka, config providers can supply values: ${env:NAME}, ${file:PATH:KEY} and ${dir:PATH:FILE}. Set "
        "config.providers=env,file,dir and a config.providers.NAME.class for each (EnvVarConfigProvider, "
        "FileConfigProvider or DirectoryConfigProvider in org.apache.kafka.common.config.provider).\n.PP\n"
        "Listeners support TLS (SSL, SASL_SSL) and SASL authentication with PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, "
        "OAUTHBEARER and GSSAPI. To enforce ACLs, set authorizer.class.name=" CONF_AUTHORIZER ". A configuration that "
        "requests other security features (other authorizers, policies, plugins) is rejected unless it sets "
        "rookery.unprotected=true. Certificates can be replaced while the node runs.\n.PP\n"
        "With --env, a variable's name is KAFKA_ followed by the key in upper case, with _ for a dot, __ for an "
        "underscore and ___ for a dash. A misspelled variable is reported. It stops the start if ignoring it could "
        "leave the node unprotected or outside its cluster. ROOKERY_FORMAT "
        "holds additional options for rookery storage format. Without a file and without KAFKA_PROCESS_ROLES, the node "
        "runs as a single-node cluster on port 9092.\n.PP\n"
        "SIGHUP reloads the properties file and applies the configs that can change at run time. SIGUSR1 and SIGHUP "
        "reopen the log file after log rotation. SIGQUIT logs the node's current state. Other signals that tools "
        "commonly send are logged and ignored.\n.PP\n"
        "The log goes to standard error. Each line has a timestamp or, under systemd, a priority. The node notifies "
        "systemd when it is ready for clients (Type=notify or notify-reload). rookery.service runs "
        "/etc/rookery/server.properties as the user rookery, and can write only below /var/lib/rookery.",
    .odd_usage = true,
    .help_exit = 1,
    .bare_exit = 1,
    .run = run,
};
