/* server_env.c - rookery server --env: what the start script of Kafka's container image does.
 *
 * The variables become overrides, so no secret is written to a file and the root may be read-only. Directories are
 * formatted only when every one of them is empty: one empty among others is a disk that is missing. */
#include "src/cmd/server/format.h"
#include "src/cmd/conf.h"
#include "src/cmd/server/server.h"
#include "src/cmd/server/server_volume.h"
#include "src/host/listeners.h"

#define MOUNTED "/mnt/shared/config/server.properties"
/* What Kafka's image takes without CLUSTER_ID: nodes of which none is told one must agree, with Kafka's too. */
#define CLUSTER "5L6g3nShT-eMCtK--X86sw"
enum { USUAL_PORT = 9092 };

static const char *
either(const char *value, const char *otherwise)
{
	return value != NULL ? value : otherwise;
}

/* Whether a variable or an override chooses the data directory. */
static bool
has_given_dir(const struct cmd_server *s)
{
	for (uint32_t i = 0; i < s->overrides; i++)
		if (strstr(s->override[i], "log.dir") != NULL)
			return true;
	return host_variable("KAFKA_LOG_DIRS") != NULL || host_variable("KAFKA_LOG_DIR") != NULL
	    || host_variable("KAFKA_METADATA_LOG_DIR") != NULL;
}

static bool
keeps_data_on_bitnami_volume(const struct cmd_props *file)
{
	const char *dirs = either(cmd_props_get(file, "log.dirs"),
	    either(cmd_props_get(file, "log.dir"), cmd_volume_data_dir(true)));

	return strncmp(dirs, "/bitnami/", 9) == 0 && strchr(dirs, ',') == NULL
	    && strncmp(either(cmd_props_get(file, "metadata.log.dir"), dirs), "/bitnami/", 9) == 0;
}

/* A file in Bitnami's place is never ignored: it applies, or the node does not start (false). It applies only to a node
 * of Bitnami's kind, because it would change the data directory or the retention of any other. Starting a node does
 * not change this verdict. */
static bool
choose_bitnami_file(struct cmd_server *s)
{
	const char *path = cmd_volume_bitnami_file();
	struct cmd_props file = {0};
	char why[PATH_MAX + 200];

	if (path == NULL)
		return true;
	bool readable = cmd_props_load(&file, path, why, sizeof why);
	bool unconfigured = host_variable("KAFKA_PROCESS_ROLES") == NULL && cmd_volume_is_empty(cmd_volume_usual_dir());
	bool fits = !readable || (cmd_props_get(&file, "process.roles") != NULL && keeps_data_on_bitnami_volume(&file));
	cmd_props_free(&file);
	if (!cmd_vars_need_bitnami(&s->vars) && !(unconfigured && fits && !has_given_dir(s))) {
		rk_say(RK_ERROR, "%s would be ignored, because it applies only to a KRaft node whose data is in /bitnami. To use "
		    "the file, mount it on " MOUNTED ". Otherwise remove it", path);
		return false;
	}
	s->path = path;
	s->vars.bitnami = true;
	s->vars.file_only = strcmp(path, CMD_BITNAMI_FILE) == 0;
	return true;
}

bool
cmd_server_env(struct cmd_server *s)
{
	struct cmd_props file = {0};
	char why[PATH_MAX + 200];
	bool good;

	if (s->path == NULL && access(MOUNTED, F_OK) == 0)
		s->path = MOUNTED;
	s->vars = (struct cmd_vars){.arena = &s->arena, .world = cmd_world(), .all = environ,
	    .override = s->override, .overrides = s->overrides, .data_dir = cmd_volume_data_dir};
	if (s->path == NULL && !choose_bitnami_file(s))
		return false;
	good = s->path == NULL || cmd_props_load(&file, s->path, why, sizeof why);
	if (!good)
		rk_say(RK_ERROR, "%s. Specify a server.properties that user %u can read, or omit the file.",
		    why, (unsigned)geteuid());
	good = good && cmd_vars_read(&s->vars, s->path == NULL ? NULL : &file);
	cmd_props_free(&file);
	if (s->vars.bitnami && cmd_given(s->a, "print-config"))
		puts("# The rules of Bitnami's image apply."); /* pack/container-run looks for this line */
	if (!good)
		return false;
	const char **all = rk_arena_get(&s->arena, s->vars.count + s->overrides + 1, sizeof *all);
	rk_assert(all != NULL);
	for (uint32_t i = 0; i < s->vars.count; i++)
		all[i] = rk_arena_print(&s->arena, "%s=%s", s->vars.at[i].key, s->vars.at[i].value).at;
	memcpy(all + s->vars.count, s->override, s->overrides * sizeof *all); /* the last one wins */
	s->override = all;
	s->overrides += s->vars.count;
	return true;
}

/* The advertised port of a single node is the published one, which may lead to the same port of the container or to
 * the image's own. With the host's network, another program may have that one. */
static void
listen_on_usual_port(const struct cmd_server *s)
{
	const struct cmd_setting *listeners = cmd_vars_find(&s->vars, "listeners");
	const struct cmd_setting *advertised = cmd_vars_find(&s->vars, "advertised.listeners");
	const struct conf *c = s->conf;
	char why[HOST_LISTENER_WHY];

	if (!s->vars.alone || advertised == NULL || listeners->variable != advertised->variable
	    || strchr(advertised->value, ',') != NULL || strcmp(conf_text(c, "listeners"), listeners->value) != 0
	    || c->listener[0].port == USUAL_PORT)
		return;
	struct host_listen at = s->host->opt.listen[0];
	at.port = USUAL_PORT;
	if (host_listen_add(s->host, &at, why, sizeof why))
		rk_say(RK_INFO, "Listener %s also accepts connections on port %d.", c->listener[0].name, USUAL_PORT);
	else
		rk_say(RK_INFO, "Listener %s does not also use port %d: %s", c->listener[0].name, USUAL_PORT, why);
}

/* Testcontainers and health checks wait for these words of Kafka's log, in KRaft mode or with ZooKeeper. They bypass
 * the log, so that no log level hides them. */
void
cmd_server_env_ready(const struct cmd_server *s)
{
	listen_on_usual_port(s);
	printf("The broker is ready for clients (Transitioning from RECOVERY to RUNNING).\n"
	    "[KafkaRaftServer nodeId=%d] Kafka Server started (kafka.server.KafkaRaftServer)\n"
	    "[KafkaServer id=%d] started (kafka.server.KafkaServer)\n", s->conf->node_id, s->conf->node_id);
	fflush(stdout);
}

bool
cmd_server_is_new(const struct cmd_server *s)
{
	for (uint32_t i = 0; i < s->conf->dirs.count; i++)
		if (!cmd_volume_is_empty(s->conf->dirs.at[i]))
			return false;
	return cmd_volume_is_empty(s->conf->metadata_dir);
}

/* The name of the variable that has the cluster ID. */
static const char *
cluster_variable(const struct cmd_server *s)
{
	static const char *const names[] = {"CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"};
	const char *chosen = NULL;

	for (uint32_t i = 0; s->vars.bitnami && i < rk_countof(names); i++) {
		const char *value = host_variable(names[i]);
		if (value != NULL && chosen == NULL)
			chosen = names[i];
		else if (value != NULL && strcmp(value, host_variable(chosen)) != 0)
			rk_say(RK_WARN, "%s is ignored, because %s has another cluster ID: remove one", names[i], chosen);
	}
	return chosen != NULL ? chosen : names[0];
}

/* Whether the quorum's only address is this node's own. */
static bool
is_sole_controller(const struct conf *c)
{
	if (c->bootstrap_count != 1)
		return false;
	const char *host = c->bootstrap[0].host;
	bool own_host = strcmp(host, "localhost") == 0 || strcmp(host, "127.0.0.1") == 0, own_port = false;
	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++) {
		own_host |= (l->is_controller || l->is_inter_broker) && l->advertised_host != NULL
		    && strcmp(host, l->advertised_host) == 0;
		own_port |= l->is_controller && l->port == c->bootstrap[0].port;
	}
	return own_host && own_port;
}

/* More options for formatting, separated by spaces, or NULL. */
static const char *
format_options(struct cmd_server *s)
{
	const char *given = host_variable("ROOKERY_FORMAT"), *initial = host_variable("KAFKA_INITIAL_CONTROLLERS");

	if (given != NULL || !s->vars.bitnami || !s->conf->is_controller || s->conf->voter_count > 0)
		return given;
	if (initial != NULL)
		return rk_arena_print(&s->arena, "--initial-controllers=%s", initial).at;
	return is_sole_controller(s->conf) ? "--standalone" : NULL;
}

/* The variables stay when a volume is lost. With --standalone, the node would then lead a second quorum under the
 * cluster's ID, and the other controllers could follow it. An initial voter abstains instead. */
static bool
would_split_quorum(const struct conf *c, char **word, uint32_t words)
{
	for (uint32_t i = 0; i < words && c->bootstrap_count > 1; i++)
		if (strcmp(word[i], "--standalone") == 0 || strcmp(word[i], "-s") == 0) {
			rk_say(RK_ERROR, "ROOKERY_FORMAT has --standalone, but controller.quorum.bootstrap.servers names several "
			    "controllers. If this node has lost its volume, that would replace their metadata. To join them, use "
			    "--no-initial-controllers. For a new cluster, give all the same --initial-controllers");
			return true;
		}
	return false;
}

int
cmd_server_format(struct cmd_server *s, bool really)
{
	const char *name = cluster_variable(s), *cluster = host_variable(name), *more = format_options(s);
	struct cmd_args a = {.spec = &cmd_storage_spec};
	char **word = NULL;
	uint32_t words = more == NULL ? 0 : cmd_split(&s->arena, more, ' ', &word);
	char **argv = rk_arena_get(&s->arena, words + s->vars.scrams + 5, sizeof *argv);
	int argc = 0;

	if (more == NULL && s->conf->is_controller && s->conf->voter_count == 0) {
		rk_say(RK_ERROR, "a new controller needs KAFKA_CONTROLLER_QUORUM_VOTERS or, for a dynamic quorum, ROOKERY_FORMAT "
		    "with --initial-controllers (the same on all), --no-initial-controllers (to join) or --standalone (a sole one)");
		return 1;
	}
	if (more != NULL && would_split_quorum(s->conf, word, words))
		return 1;
	rk_say(RK_INFO, "the log directories are empty: they %s formatted", really ? "will be" : "would be");
	if (!really)
		return 0;
	rk_assert(argv != NULL);
	if (cluster == NULL)
		cluster = CLUSTER;
	argv[argc++] = "storage";
	argv[argc++] = "format";
	argv[argc++] = "--config=";
	argv[argc++] = (char *)rk_arena_print(&s->arena, "--cluster-id=%s", cluster).at;
	for (uint32_t i = 0; i < words; i++)
		if (*word[i] != 0)
			argv[argc++] = word[i];
	for (uint32_t i = 0; i < s->vars.scrams; i++)
		argv[argc++] = (char *)rk_arena_print(&s->arena, "--add-scram=%s", s->vars.scram[i]).at;
	struct cmd_format *f = rk_new(struct cmd_format);
	f->args = &a;
	f->conf = s->conf;
	rk_arena_init(&f->arena, 64u << 20);
	bool done = cmd_parse(&a, a.spec, argc, argv) < 0 && a.rest_count == 0 && cmd_format_run(f) == 0;
	fflush(stdout);
	if (!done)
		rk_say(RK_ERROR, "formatting the log directories failed: check %s, and the options for rookery "
		    "storage format in ROOKERY_FORMAT%s", name, s->vars.bitnami ? " or KAFKA_INITIAL_CONTROLLERS" : "");
	cmd_args_free(&a);
	rk_arena_free(&f->arena);
	rk_mem_put(f);
	return !done;
}

int
cmd_server_same_cluster(const struct cmd_server *s)
{
	const char *name = cluster_variable(s), *cluster = host_variable(name);

	if (cluster == NULL || strcmp(cluster, s->cluster_id) == 0)
		return 0;
	if (strcmp(name, "CLUSTER_ID") != 0) { /* Bitnami's image prefers the volume's ID too */
		rk_say(RK_WARN, "%s is ignored, because %s belongs to cluster %s", name, s->conf->metadata_dir, s->cluster_id);
		return 0;
	}
	rk_say(RK_ERROR, "CLUSTER_ID is %s, but %s belongs to cluster %s: correct the variable, or mount another volume",
	    cluster, s->conf->metadata_dir, s->cluster_id);
	return 1;
}
