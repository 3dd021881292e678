/* security_init.c - rookery security init: what a protected cluster needs before its first start, in one folder.
 *
 *	ca.pem, ca.key         an authority of one's own
 *	cluster.properties     what is remembered for further nodes: ids, controllers, the admin's password
 *	admin/                 client settings of the first user
 *	HOST/                  a node's: server.properties, its certificate, and what formats it
 *
 * Nodes know each other by certificates whose unit is "nodes", all as the one super user of that name: so a node that
 * comes later changes nothing on the others. What is there already is never written again; what was taken away is. */
#include <arpa/inet.h>
#include <sys/stat.h>
#include "base/formats/base64.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/posix.h"
#include "src/cmd/security/security.h"

enum { PORT = 9092, CONTROLLERS = 3, NODES_MAX = 1000, AUTHORITY_DAYS = 3650, SALT = 24 };
static const char state_name[] = "cluster.properties", mechanism[] = "SCRAM-SHA-512", admin[] = "admin";

struct host {
	char name[256]; /* without brackets */
	char shown[260]; /* with them, for IPv6 */
	int32_t port, id;
};
struct job {
	const struct cmd_args *a;
	const char *folder;
	struct rk_arena arena;
	struct cmd_props state;
	struct cmd_authority ca;
	struct host *host;
	uint32_t hosts, made, nodes; /* files made; folders of nodes made */
	char why[600];
};

static bool rk_format(2, 3)
wrong(struct job *j, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(j->why, sizeof j->why, fmt, ap);
	va_end(ap);
	return false;
}

/* --- which nodes */

static bool
is_ip(const char *name)
{
	unsigned char ip[16];

	return inet_pton(AF_INET, name, ip) == 1 || inet_pton(AF_INET6, name, ip) == 1;
}

/* "a", "a:9092", "[::1]:9092". The name becomes part of files, of certificates and of a configuration. */
static bool
read_host(struct job *j, const char *text, struct host *h)
{
	static const char good[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
	const char *end = text[0] == '[' ? strchr(text, ']') : NULL, *colon = strchr(end == NULL ? text : end, ':');
	bool v6 = end != NULL;
	int64_t port = PORT;

	struct rk_str name = {text + v6, (int32_t)((v6 ? end : colon == NULL ? text + strlen(text) : colon) - text - v6)};
	if (name.len > 253 || (colon != NULL && !rk_str_int(rk_str_of(colon + 1), &port)) || port < 1 || port > 65533)
		return wrong(j,
		    "--hosts: invalid entry \"%.100s\": expected NAME or NAME:PORT, with a port from 1 to 65533", text);
	rk_str_copy(h->name, sizeof h->name, name);
	if (name.len == 0 || (v6 ? !is_ip(h->name) : strspn(h->name, good) != (size_t)name.len) || h->name[0] == '-'
	    || h->name[0] == '.')
		return wrong(j, "--hosts: \"%.100s\" is not a valid host name", text);
	snprintf(h->shown, sizeof h->shown, v6 ? "[%s]" : "%s", h->name);
	h->port = (int32_t)port;
	return true;
}

static bool
read_hosts(struct job *j, const char *list)
{
	char **piece;
	uint32_t count = cmd_split(&j->arena, list, ',', &piece);

	j->host = rk_arena_get(&j->arena, count, sizeof *j->host);
	for (uint32_t i = 0; i < count; i++) {
		struct host *h = &j->host[j->hosts];
		if (piece[i][0] == '\0')
			continue;
		if (!read_host(j, piece[i], h))
			return false;
		for (uint32_t k = 0; k < j->hosts; k++)
			if (strcmp(j->host[k].name, h->name) == 0 && labs((long)j->host[k].port - h->port) < 3)
				return wrong(j, "--hosts: the ports of two nodes on %s overlap (%d and %d); each node "
				    "uses three consecutive ports", h->name, j->host[k].port, h->port);
		j->hosts++;
	}
	return j->hosts > 0 || wrong(j, "--hosts: the list is empty");
}

/* --- what is remembered */

static const char *
remembered(const struct job *j, const char *key)
{
	const char *v = cmd_props_get(&j->state, key);

	return v == NULL ? "" : v;
}

/* The node's number; a new one gets the next, and is written down. */
static bool
know(struct job *j, struct host *h, bool write_down)
{
	char key[40], place[300], path[PATH_MAX];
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
		return wrong(j, "%s already has %d nodes, the maximum for this command", j->folder, NODES_MAX);
	h->id = id;
	cmd_props_set(&j->state, key, place);
	if (!write_down)
		return true;
	snprintf(path, sizeof path, "%s/%s", j->folder, state_name);
	FILE *f = fopen(path, "a");
	if (f == NULL || fprintf(f, "%s=%s\n", key, place) < 0 || fclose(f) != 0)
		return wrong(j, "%s: %s", path, strerror(errno));
	return true;
}

/* What --scram-file is given: the password as the cluster keeps it. */
static const char *
credential(struct job *j, const char *password)
{
	uint64_t chance[SALT / 8];
	uint8_t salted[RK_DIGEST_MAX];

	for (uint32_t i = 0; i < rk_countof(chance); i++)
		chance[i] = rk_chance(cmd_env());
	struct rk_str salt = {(char *)chance, SALT}, out = {(char *)salted, (int32_t)rk_digest_len(RK_SHA512)};
	rk_pbkdf2(RK_SHA512, rk_str_of(password), salt, ACCESS_ITERATIONS_MIN, salted);
	return rk_arena_print(&j->arena, "%s=[name=%s,iterations=%d,salt=\"%s\",saltedpassword=\"%s\"]", mechanism, admin,
	    ACCESS_ITERATIONS_MIN, rk_base64(salt, &j->arena).at, rk_base64(out, &j->arena).at).at;
}

static bool
begin_state(struct job *j)
{
	uint32_t voters = j->hosts >= CONTROLLERS ? CONTROLLERS : 1;
	struct rk_str controllers = rk_lit(""), servers = rk_lit(""), at = rk_lit(""), text;
	char id[RK_UUID_TEXT], password[CMD_PASSWORD + 1];

	for (uint32_t i = 0; i < j->hosts; i++) {
		struct host *h = &j->host[i];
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
	cmd_security_password(password);
	cmd_props_set(&j->state, "cluster.id", rk_uuid_text(rk_env_uuid(cmd_env()), id));
	cmd_props_set(&j->state, "controllers", controllers.at);
	cmd_props_set(&j->state, "controller.servers", at.at);
	cmd_props_set(&j->state, "servers", servers.at);
	cmd_props_set(&j->state, "admin.password", password);
	cmd_props_set(&j->state, "admin.scram", credential(j, password));
	text = rk_lit("# The state of \"rookery security init\" for this cluster. It contains secrets.\n");
	for (uint32_t i = 0; i < j->state.count; i++)
		text = rk_arena_print(&j->arena, "%s%s=%s\n", text.at, j->state.at[i].key, j->state.at[i].value);
	return cmd_security_write(j->folder, state_name, 0600, text.at, j->why, sizeof j->why) == CMD_WRITTEN;
}

static bool
remember(struct job *j)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", j->folder, state_name);
	if (access(path, F_OK) != 0)
		return begin_state(j);
	if (!cmd_props_load(&j->state, path, j->why, sizeof j->why))
		return false;
	if (*remembered(j, "cluster.id") == '\0' || *remembered(j, "controllers") == '\0')
		return wrong(j, "%s is damaged, or was not written by \"rookery security init\"", path);
	for (uint32_t i = 0; i < j->hosts; i++)
		if (!know(j, &j->host[i], true))
			return false;
	return true;
}

/* --- the authority */

static bool
authority(struct job *j)
{
	char cert[PATH_MAX], key[PATH_MAX], name[100];

	snprintf(cert, sizeof cert, "%s/ca.pem", j->folder);
	snprintf(key, sizeof key, "%s/ca.key", j->folder);
	bool has_cert = access(cert, F_OK) == 0, has_key = access(key, F_OK) == 0;
	if (has_cert && has_key)
		return cmd_authority_read(&j->ca, cert, key, j->why, sizeof j->why);
	if (has_cert != has_key)
		return wrong(j, "%s is missing: restore it to issue certificates from the same certificate authority, "
		    "or use a new directory", has_cert ? key : cert);
	snprintf(name, sizeof name, "authority of %s", remembered(j, "cluster.id"));
	cmd_authority_new(&j->ca, name, AUTHORITY_DAYS);
	char *secret = cmd_authority_text(&j->ca, true), *open = cmd_authority_text(&j->ca, false);
	bool good = cmd_security_write(j->folder, "ca.key", 0600, secret, j->why, sizeof j->why) == CMD_WRITTEN
		    && cmd_security_write(j->folder, "ca.pem", 0644, open, j->why, sizeof j->why) == CMD_WRITTEN;
	rk_secret_wipe(secret, strlen(secret));
	rk_mem_put(secret);
	rk_mem_put(open);
	return good;
}

/* --- a node */

static bool
is_controller(const struct job *j, const struct host *h)
{
	char start[20];

	snprintf(start, sizeof start, "%d@", h->id);
	for (const char *p = remembered(j, "controllers"); p != NULL; p = strchr(p, ','), p = p == NULL ? NULL : p + 1)
		if (strncmp(p, start, strlen(start)) == 0)
			return true;
	return false;
}

static uint32_t
nodes_at_first(const struct job *j)
{
	uint32_t n = 1;

	for (const char *p = remembered(j, "servers"); *p != '\0'; p++)
		n += *p == ',';
	return n;
}

/* Only this machine can reach it by that name, so nobody else is to. */
static bool
is_here(const char *name)
{
	return strcmp(name, "localhost") == 0 || strncmp(name, "127.", 4) == 0 || strcmp(name, "::1") == 0;
}

/* Whom a node of ours is to be reached at, as advertised.listeners has it. */
static void
print_listeners(FILE *f, const char *key, const char *name, int32_t port, bool controller)
{
	fprintf(f, "%s=CLIENTS://%s:%d,NODES://%s:%d", key, name, port, name, port + 2);
	if (controller)
		fprintf(f, ",CONTROLLER://%s:%d", name, port + 1);
	fputc('\n', f);
}

static const char protection[] =
    "listener.security.protocol.map=CLIENTS:SASL_SSL,NODES:SSL,CONTROLLER:SSL\n"
    "inter.broker.listener.name=NODES\n"
    "controller.listener.names=CONTROLLER\n"
    "ssl.keystore.type=PEM\n"
    "ssl.truststore.type=PEM\n"
    "ssl.client.auth=required\n"
    "listener.name.clients.scram-sha-512.sasl.jaas.config=" /* which Kafka does not start without */
    "org.apache.kafka.common.security.scram.ScramLoginModule required;\n"
    "ssl.principal.mapping.rules=RULE:^CN=[^,]+,OU=nodes$/nodes/,DEFAULT\n"
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";

/* at: what stands before each path, "" or "PATH/". The caller frees it. */
static char *
server_properties(const struct job *j, const struct host *h, const char *at)
{
	bool both = is_controller(j, h);
	int copies = (int)rk_min(nodes_at_first(j), 3), in_sync = copies < 3 ? 1 : 2;
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	rk_assert(f != NULL);
	fprintf(f, "# Node %d of cluster %s. The keys are Kafka's; \"rookery server --print-config\" explains each.\n", h->id,
	    remembered(j, "cluster.id"));
	fprintf(f, "process.roles=%s\nnode.id=%d\nlog.dirs=%sdata\n", both ? "broker,controller" : "broker", h->id, at);
	fprintf(f, "controller.quorum.bootstrap.servers=%s\n", remembered(j, "controller.servers"));
	fprintf(f, "\n# Clients use SASL on the listener CLIENTS. Nodes use mutual TLS on the other listeners.\n");
	print_listeners(f, "listeners", is_here(h->name) ? h->shown : "", h->port, both);
	print_listeners(f, "advertised.listeners", h->shown, h->port, both);
	fputs(protection, f);
	fprintf(f, "ssl.keystore.location=%snode.pem\nssl.truststore.location=%sca.pem\n", at, at);
	fprintf(f, "sasl.enabled.mechanisms=%s\nsuper.users=User:nodes;User:%s\n", mechanism, admin);
	fprintf(f, "\ndefault.replication.factor=%d\nmin.insync.replicas=%d\n", copies, in_sync);
	fprintf(f, "offsets.topic.replication.factor=%d\ntransaction.state.log.replication.factor=%d\n"
		   "transaction.state.log.min.isr=%d\n", copies, copies, in_sync);
	fprintf(f, "share.coordinator.state.topic.replication.factor=%d\nshare.coordinator.state.topic.min.isr=%d\n", copies,
	    in_sync);
	rk_assert(fclose(f) == 0);
	return text;
}

static const char *
format_script(struct job *j, const struct host *h)
{
	const char *all = remembered(j, "controllers"), *scram = remembered(j, "admin.scram");
	bool alone = strchr(all, ',') == NULL;
	struct rk_str first = !is_controller(j, h) ? rk_lit("--no-initial-controllers")
	    : rk_arena_print(&j->arena, "%s%s \\\n\t--scram-file - <<'END'\n%s\nEND",
		alone ? "--standalone" : "--initial-controllers ", alone ? "" : all, scram);

	return rk_arena_print(&j->arena, "#!/bin/sh\n"
		"# Run once, before the first start of node %d. Set ROOKERY if rookery is not in the PATH.\n"
		"cd \"$(dirname \"$0\")\" || exit 1\n"
		"exec \"${ROOKERY:-rookery}\" storage format --config server.properties --cluster-id %s \\\n\t%s\n",
	    h->id, remembered(j, "cluster.id"), first.at).at;
}

static const char *
node_folder(struct job *j, const struct host *h)
{
	char *name = rk_arena_raw(&j->arena, 300);

	snprintf(name, 300, h->port == PORT ? "%s" : "%s-%d", h->name, h->port);
	for (char *p = name; *p != '\0'; p++)
		*p = *p == ':' ? '_' : *p;
	return name;
}

/* Writes what is not there; counts it. */
static bool
put(struct job *j, const char *folder, const char *name, int mode, const char *text)
{
	enum cmd_written w = cmd_security_write(folder, name, mode, text, j->why, sizeof j->why);

	j->made += w == CMD_WRITTEN;
	return w != CMD_NOT_WRITTEN;
}

static bool
node(struct job *j, const struct host *h)
{
	const char *at = cmd_text(j->a, "at"), *name = node_folder(j, h);
	const char *folder = rk_arena_print(&j->arena, "%s/%s", j->folder, name).at;
	char names[400];
	uint32_t before = j->made;

	if (mkdir(folder, 0700) != 0 && errno != EEXIST)
		return wrong(j, "%s: %s", folder, strerror(errno));
	at = at == NULL ? "" : rk_arena_print(&j->arena, "%s/", at).at;
	snprintf(names, sizeof names, "%s:%s%s%s", is_ip(h->name) ? "IP" : "DNS", h->name,
	    strcmp(h->name, "localhost") == 0 ? "" : ",DNS:localhost",
	    strcmp(h->name, "127.0.0.1") == 0 ? "" : ",IP:127.0.0.1");
	char *own = cmd_authority_issue(&j->ca, h->name, "nodes", names, (int)cmd_number(j->a, "days", 730));
	char *ca = cmd_authority_text(&j->ca, false), *properties = server_properties(j, h, at);
	bool good = (own != NULL || wrong(j, "cannot create a certificate for the host name %s", h->name))
		    && put(j, folder, "node.pem", 0600, own) && put(j, folder, "ca.pem", 0644, ca)
		    && put(j, folder, "server.properties", 0644, properties)
		    && put(j, folder, "format.sh", 0700, format_script(j, h));
	j->nodes += good && j->made - before == 4;
	free(properties);
	rk_mem_put(own);
	rk_mem_put(ca);
	if (good)
		printf("%s/%s\tnode %d, %s:%d%s\n", j->folder, name, h->id, h->shown, h->port, j->made - before == 4 ? ""
			: j->made == before ? ": already exists, unchanged" : ": missing files were recreated");
	return good;
}

/* --- the first user, and what to do now */

static bool
first_user(struct job *j)
{
	char *ca = cmd_authority_text(&j->ca, false);
	const char *folder = rk_arena_print(&j->arena, "%s/%s", j->folder, admin).at;
	struct cmd_settings s = {.servers = remembered(j, "servers"), .protocol = "SASL_SSL", .mechanism = mechanism,
	    .user = admin, .password = remembered(j, "admin.password"), .trusted = ca};
	enum cmd_written w = cmd_security_settings(folder, &s, j->why, sizeof j->why);

	rk_mem_put(ca);
	if (w == CMD_WRITTEN)
		printf("%s\tclient configs of the super user %s\n", folder, admin);
	return w != CMD_NOT_WRITTEN;
}

/* With --at, log.dirs is PATH/data, but the systemd unit can write only below its state directory. */
static void
warn_log_dirs(const char *at)
{
	static const char writable[] = "/var/lib/rookery";
	size_t len = sizeof writable - 1;

	if (at == NULL || at[0] != '/' || (strncmp(at, writable, len) == 0 && (at[len] == '\0' || at[len] == '/')))
		return;
	printf("\nWarning: log.dirs is %s/data, but the systemd unit rookery.service can write only below %s.\n"
	    "To use that unit, set log.dirs=%s/data in the server.properties of each new node before you run\n"
	    "format.sh. Do not change log.dirs on a node that already has data.\n",
	    at, writable, writable);
}

static void
advise(const struct job *j)
{
	const struct host *h = &j->host[0];

	if (j->nodes == 0) {
		printf("\nCopy the new files to their hosts. A running node reloads its certificate within "
		    "a minute.\n");
		return;
	}
	printf("\n"
	    "Keep %s/ca.key and %s/%s secret: anyone who has them can add nodes to the cluster.\n"
	    "Copy each node's directory to its host, and run in that directory:\n"
	    "\tsh format.sh\n"
	    "\trookery server server.properties\n"
	    "Then run on this host:\n"
	    "\trookery security check %s:%d --command-config %s/%s/client.properties\n"
	    "\trookery security add-user NAME --command-config %s/%s/client.properties --produce 'orders-*'\n",
	    j->folder, j->folder, state_name, h->shown, h->port, j->folder, admin, j->folder, admin);
	warn_log_dirs(cmd_text(j->a, "at"));
}

int
cmd_security_init(const struct cmd_args *a, const char *folder)
{
	struct job j = {.a = a, .folder = folder};
	bool good;

	rk_arena_init(&j.arena, (size_t)64 << 20);
	good = read_hosts(&j, cmd_text(a, "hosts"))
	       && (mkdir(folder, 0700) == 0 || errno == EEXIST || wrong(&j, "%s: %s", folder, strerror(errno)))
	       && remember(&j) && authority(&j);
	for (uint32_t i = 0; good && i < j.hosts; i++)
		good = node(&j, &j.host[i]);
	good = good && first_user(&j);
	if (good && j.made > 0)
		advise(&j);
	cmd_authority_free(&j.ca);
	cmd_props_free(&j.state);
	rk_arena_free(&j.arena);
	return good ? 0 : cmd_fail(a, "%s", j.why);
}
