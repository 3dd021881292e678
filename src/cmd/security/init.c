/* init.c - the common part of the init commands: see init.h. */
#include <arpa/inet.h>
#include <sys/stat.h>
#include "src/cmd/posix.h"
#include "src/cmd/security/init.h"
#include "src/cmd/security/security.h"

enum { PORT = 9092, CONTROLLERS = 3, NODES_MAX = 1000 };

bool
cmd_init_fail(struct cmd_init *j, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(j->why, sizeof j->why, fmt, ap);
	va_end(ap);
	return false;
}

static const char *
command_name(bool secured)
{
	return secured ? "rookery security init" : "rookery cluster init";
}

/* --- which nodes */

bool
cmd_init_is_ip(const char *name)
{
	unsigned char ip[16];

	return inet_pton(AF_INET, name, ip) == 1 || inet_pton(AF_INET6, name, ip) == 1;
}

bool
cmd_init_is_name(const char *name)
{
	size_t len = strlen(name);

	return cmd_init_is_ip(name) || (len > 0 && len <= 253 && strspn(name, RK_ALNUM ".-_") == len && name[0] != '-'
	    && name[0] != '.');
}

/* "a", "a:9092", "[::1]:9092". The name becomes part of files, of certificates and of a configuration. */
static bool
read_host(struct cmd_init *j, const char *text, struct cmd_init_host *h)
{
	const char *end = text[0] == '[' ? strchr(text, ']') : NULL, *colon = strchr(end == NULL ? text : end, ':');
	bool v6 = end != NULL;
	int64_t port = PORT;

	struct rk_str name = {text + v6, (int32_t)((v6 ? end : colon == NULL ? text + strlen(text) : colon) - text - v6)};
	if (name.len > 253 || (colon != NULL && !rk_str_int(rk_str_of(colon + 1), &port)) || port < 1 || port > 65533)
		return cmd_init_fail(j,
		    "--hosts: invalid entry \"%.100s\": expected NAME or NAME:PORT, with a port from 1 to 65533", text);
	rk_str_copy(h->name, sizeof h->name, name);
	if (!(v6 ? cmd_init_is_ip(h->name) : cmd_init_is_name(h->name)))
		return cmd_init_fail(j, "--hosts: \"%.100s\" is not a valid host name", text);
	snprintf(h->shown, sizeof h->shown, v6 ? "[%s]" : "%s", h->name);
	h->port = (int32_t)port;
	return true;
}

static bool
read_hosts(struct cmd_init *j, const char *list)
{
	char **piece;
	uint32_t count = cmd_split(&j->arena, list, ',', &piece);
	int ports = j->add_secrets != NULL ? 3 : 2;

	if (count > NODES_MAX)
		return cmd_init_fail(j, "--hosts: the list has more than %d entries", NODES_MAX);
	j->host = rk_arena_get(&j->arena, count, sizeof *j->host);
	for (uint32_t i = 0; i < count; i++) {
		struct cmd_init_host *h = &j->host[j->hosts];
		if (piece[i][0] == '\0')
			continue;
		if (!read_host(j, piece[i], h))
			return false;
		for (uint32_t k = 0; k < j->hosts; k++)
			if (strcmp(j->host[k].name, h->name) == 0 && labs((long)j->host[k].port - h->port) < ports)
				return cmd_init_fail(j, "--hosts: the ports of two nodes on %s overlap (%d and %d); each node "
				    "uses %s consecutive ports", h->name, j->host[k].port, h->port, ports == 3 ? "three" : "two");
		j->hosts++;
	}
	return j->hosts > 0 || cmd_init_fail(j, "--hosts: the list is empty");
}

/* --- what is remembered */

const char *
cmd_init_state(const struct cmd_init *j, const char *key)
{
	const char *v = cmd_props_get(&j->state, key);

	return v == NULL ? "" : v;
}

const char *
cmd_init_path(struct cmd_init *j, const char *name)
{
	return rk_arena_print(&j->arena, "%s/%s", j->folder, name).at;
}

bool
cmd_init_remember(struct cmd_init *j, const char *key, const char *value)
{
	const char *path = cmd_init_path(j, CMD_INIT_STATE);
	FILE *f = fopen(path, "a");

	if (f == NULL || fprintf(f, "%s=%s\n", key, value) < 0 || fclose(f) != 0)
		return cmd_init_fail(j, "%s: %s", path, strerror(errno));
	cmd_props_set(&j->state, key, value);
	return true;
}

/* The node's number; a new one gets the next, and is written down. */
static bool
know(struct cmd_init *j, struct cmd_init_host *h, bool write_down)
{
	char key[40], place[300];
	int32_t id = 1;

	snprintf(place, sizeof place, "%s:%d", h->shown, h->port);
	for (;; id++) {
		snprintf(key, sizeof key, "node.%d", id);
		const char *is = cmd_props_get(&j->state, key);
		if (is == NULL)
			break;
		if (strcmp(is, place) == 0) {
			h->id = id;
			return true;
		}
	}
	if (id > NODES_MAX)
		return cmd_init_fail(j, "%s already has %d nodes, the maximum for this command", j->folder, NODES_MAX);
	h->id = id;
	cmd_props_set(&j->state, key, place);
	return !write_down || cmd_init_remember(j, key, place);
}

static bool
begin_state(struct cmd_init *j)
{
	uint32_t voters = j->hosts >= CONTROLLERS ? CONTROLLERS : 1;
	struct rk_str controllers = rk_lit(""), servers = rk_lit(""), at = rk_lit(""), text;
	char id[RK_UUID_TEXT];

	for (uint32_t i = 0; i < j->hosts; i++) {
		struct cmd_init_host *h = &j->host[i];
		if (!know(j, h, false))
			return false;
		const char *comma = i == 0 ? "" : ",";
		servers = rk_arena_print(&j->arena, "%s%s%s:%d", servers.at, comma, h->shown, h->port);
		if (i >= voters)
			continue;
		at = rk_arena_print(&j->arena, "%s%s%s:%d", at.at, comma, h->shown, h->port + 1);
		controllers = rk_arena_print(&j->arena, "%s%s%d@%s:%d:%s", controllers.at, comma, h->id, h->shown, h->port + 1,
		    rk_uuid_text(rk_env_uuid(cmd_env()), id));
	}
	cmd_props_set(&j->state, "cluster.id", rk_uuid_text(rk_env_uuid(cmd_env()), id));
	cmd_props_set(&j->state, "controllers", controllers.at);
	cmd_props_set(&j->state, "controller.servers", at.at);
	cmd_props_set(&j->state, "servers", servers.at);
	if (j->add_secrets != NULL)
		j->add_secrets(j);
	text = rk_arena_print(&j->arena, "# The state of \"%s\" for this cluster.%s\n",
	    command_name(j->add_secrets != NULL), j->add_secrets != NULL ? " It contains secrets." : "");
	for (uint32_t i = 0; i < j->state.count; i++)
		text = rk_arena_print(&j->arena, "%s%s=%s\n", text.at, j->state.at[i].key, j->state.at[i].value);
	return cmd_security_write(j->folder, CMD_INIT_STATE, 0600, text.at, j->why, sizeof j->why) == CMD_WRITTEN;
}

static bool
load_state(struct cmd_init *j, bool wants_secured)
{
	const char *path = cmd_init_path(j, CMD_INIT_STATE);

	if (!cmd_props_load(&j->state, path, j->why, sizeof j->why))
		return false;
	if (*cmd_init_state(j, "cluster.id") == '\0' || *cmd_init_state(j, "controllers") == '\0')
		return cmd_init_fail(j, "%s is damaged, or was not written by \"%s\"", path, command_name(wants_secured));
	bool secured = *cmd_init_state(j, "admin.scram") != '\0';
	return secured == wants_secured || cmd_init_fail(j, "%s was written by \"%s\"; use that command, or another "
	    "directory", j->folder, command_name(secured));
}

static bool
remember(struct cmd_init *j)
{
	if (access(cmd_init_path(j, CMD_INIT_STATE), F_OK) != 0)
		return begin_state(j);
	if (!load_state(j, j->add_secrets != NULL))
		return false;
	for (uint32_t i = 0; i < j->hosts; i++)
		if (!know(j, &j->host[i], true))
			return false;
	return true;
}

/* --- a node */

bool
cmd_init_is_controller(const struct cmd_init *j, const struct cmd_init_host *h)
{
	char start[20];

	snprintf(start, sizeof start, "%d@", h->id);
	for (const char *p = cmd_init_state(j, "controllers"); p != NULL; p = strchr(p, ','), p = p == NULL ? NULL : p + 1)
		if (strncmp(p, start, strlen(start)) == 0)
			return true;
	return false;
}

static uint32_t
nodes_at_first(const struct cmd_init *j)
{
	uint32_t n = 1;

	for (const char *p = cmd_init_state(j, "servers"); *p != '\0'; p++)
		n += *p == ',';
	return n;
}

const char *
cmd_init_bind_host(const struct cmd_init_host *h)
{
	bool loopback = strcmp(h->name, "localhost") == 0 || strncmp(h->name, "127.", 4) == 0 || strcmp(h->name, "::1") == 0;

	return loopback ? h->shown : "";
}

void
cmd_init_print_identity(FILE *f, const struct cmd_init *j, const struct cmd_init_host *h, const char *log_dir)
{
	fprintf(f, "# Node %d of cluster %s. The keys are Kafka's; \"rookery server --print-config\" explains each.\n", h->id,
	    cmd_init_state(j, "cluster.id"));
	fprintf(f, "process.roles=%s\nnode.id=%d\nlog.dirs=%s\n",
	    cmd_init_is_controller(j, h) ? "broker,controller" : "broker", h->id, log_dir);
	fprintf(f, "controller.quorum.bootstrap.servers=%s\n", cmd_init_state(j, "controller.servers"));
}

void
cmd_init_print_replication(FILE *f, const struct cmd_init *j)
{
	int copies = (int)rk_min(nodes_at_first(j), 3), in_sync = copies < 3 ? 1 : 2;

	fprintf(f, "\ndefault.replication.factor=%d\nmin.insync.replicas=%d\n", copies, in_sync);
	fprintf(f, "offsets.topic.replication.factor=%d\ntransaction.state.log.replication.factor=%d\n"
		   "transaction.state.log.min.isr=%d\n", copies, copies, in_sync);
	fprintf(f, "share.coordinator.state.topic.replication.factor=%d\nshare.coordinator.state.topic.min.isr=%d\n", copies,
	    in_sync);
	fputs("# The active controller reads this key, so it must be equal on all nodes.\nrookery.balance.enable=true\n", f);
}

static const char *
format_script(struct cmd_init *j, const struct cmd_init_host *h)
{
	const char *all = cmd_init_state(j, "controllers"), *scram = cmd_init_state(j, "admin.scram");
	bool alone = strchr(all, ',') == NULL;
	const char *users = *scram == '\0' ? ""
	    : rk_arena_print(&j->arena, " \\\n\t--scram-file - <<'END'\n%s\nEND", scram).at;
	struct rk_str first = !cmd_init_is_controller(j, h) ? rk_lit("--no-initial-controllers")
	    : alone ? rk_arena_print(&j->arena, "--standalone%s", users)
	    : rk_arena_print(&j->arena, "--initial-controllers '%s'%s", all, users);

	return rk_arena_print(&j->arena, "#!/bin/sh\n"
		"# Run once, before the first start of node %d. Set ROOKERY if rookery is not in the PATH.\n"
		"cd \"$(dirname \"$0\")\" || exit 1\n"
		"exec \"${ROOKERY:-rookery}\" storage format --config server.properties --cluster-id %s \\\n\t%s\n",
	    h->id, cmd_init_state(j, "cluster.id"), first.at).at;
}

const char *
cmd_init_node_folder(struct cmd_init *j, const struct cmd_init_host *h)
{
	char *name = rk_arena_raw(&j->arena, 300);

	snprintf(name, 300, h->port == PORT ? "%s" : "%s-%d", h->name, h->port);
	for (char *p = name; *p != '\0'; p++)
		*p = *p == ':' ? '_' : *p;
	return cmd_init_path(j, name);
}

bool
cmd_init_node(struct cmd_init *j, const struct cmd_init_host *h, const struct cmd_init_file *file, uint32_t count)
{
	const char *folder = cmd_init_node_folder(j, h);
	const struct cmd_init_file script = { "format.sh", 0700, format_script(j, h) };
	uint32_t made = 0;

	if (mkdir(folder, 0700) != 0 && errno != EEXIST)
		return cmd_init_fail(j, "%s: %s", folder, strerror(errno));
	for (uint32_t i = 0; i <= count; i++) {
		const struct cmd_init_file *f = i < count ? &file[i] : &script;
		enum cmd_written w = cmd_security_write(folder, f->name, f->mode, f->text, j->why, sizeof j->why);
		if (w == CMD_NOT_WRITTEN)
			return false;
		made += w == CMD_WRITTEN;
	}
	j->made += made;
	j->nodes += made > count;
	printf("%s\tnode %d, %s:%d%s\n", folder, h->id, h->shown, h->port,
	    made > count ? "" : made == 0 ? ": already exists, unchanged" : ": missing files were recreated");
	return true;
}

bool
cmd_init_open(struct cmd_init *j)
{
	rk_arena_init(&j->arena, (size_t)64 << 20);
	if (!read_hosts(j, cmd_text(j->a, "hosts")))
		return false;
	if (mkdir(j->folder, 0700) != 0 && errno != EEXIST)
		return cmd_init_fail(j, "%s: %s", j->folder, strerror(errno));
	return remember(j);
}

bool
cmd_init_load(struct cmd_init *j)
{
	int32_t known = 0;

	rk_arena_init(&j->arena, (size_t)64 << 20);
	if (!load_state(j, true))
		return false;
	j->host = rk_arena_get(&j->arena, NODES_MAX, sizeof *j->host);
	for (const char *place; known < NODES_MAX
	    && *(place = cmd_init_state(j, rk_arena_print(&j->arena, "node.%d", known + 1).at)) != '\0'; known++) {
		j->host[known].id = known + 1;
		if (!read_host(j, place, &j->host[known]))
			return false;
	}
	if (!cmd_given(j->a, "hosts")) {
		j->hosts = (uint32_t)known;
		return true;
	}
	if (!read_hosts(j, cmd_text(j->a, "hosts")))
		return false;
	for (struct cmd_init_host *h = j->host; h < j->host + j->hosts; h++)
		if (!know(j, h, false) || h->id > known)
			return cmd_init_fail(j, "--hosts: %s has no node at %s:%d", j->folder, h->shown, h->port);
	return true;
}

int
cmd_init_close(struct cmd_init *j, bool good)
{
	cmd_props_free(&j->state);
	rk_arena_free(&j->arena);
	return good ? 0 : cmd_fail(j->a, "%s", j->why);
}
