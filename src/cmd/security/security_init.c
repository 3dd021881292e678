/* security_init.c - rookery security init: what a protected cluster needs before its first start, in one folder.
 *
 *	ca.pem, ca.key         an authority of one's own
 *	cluster.properties     what is remembered for further nodes: ids, controllers, the admin's password
 *	admin/                 client settings of the first user
 *	HOST/                  a node's: server.properties, its certificate, and what formats it
 *
 * Nodes know each other by certificates whose unit is "nodes", all as the one super user of that name: so a node that
 * comes later changes nothing on the others. What is there already is written again only for --add-name; what was
 * taken away is, except the authority and the state: new ones would make another cluster. */
#include <glob.h>
#include "base/formats/base64.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/posix.h"
#include "src/cmd/security/renewal.h"

enum { SALT = 24, NAMES_BYTES = 16384 };
static const char mechanism[] = "SCRAM-SHA-512", admin[] = "admin";

/* What --scram-file is given: the password as the cluster keeps it. */
static const char *
credential(struct cmd_init *j, const char *password)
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

static void
add_secrets(struct cmd_init *j)
{
	char password[CMD_PASSWORD + 1];

	cmd_security_password(password);
	cmd_props_set(&j->state, "admin.password", password);
	cmd_props_set(&j->state, "admin.scram", credential(j, password));
}

/* --- the authority */

static bool
has(const char *folder, const char *name)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof path, "%s/%s", folder, name) < (int)sizeof path && access(path, F_OK) == 0;
}

static bool
has_members(const char *folder)
{
	char pattern[PATH_MAX];
	glob_t found;

	snprintf(pattern, sizeof pattern, "%s/*/format.sh", folder);
	bool any = glob(pattern, 0, NULL, &found) == 0;
	globfree(&found);
	return any || has(folder, admin);
}

static bool
fail_missing(struct cmd_init *j, const char *name)
{
	return cmd_init_fail(j, "%s/%s is missing: restore it to issue certificates for the same cluster, or use a new "
	    "directory for a new cluster", j->folder, name);
}

bool
cmd_security_authority(struct cmd_init *j, struct cmd_authority *authority)
{
	if (!has(j->folder, "ca.key") || !has(j->folder, "ca.pem"))
		return fail_missing(j, has(j->folder, "ca.key") ? "ca.pem" : "ca.key");
	return cmd_authority_read(authority, cmd_init_path(j, "ca.pem"), cmd_init_path(j, "ca.key"), j->why, sizeof j->why);
}

static bool
create_authority(struct cmd_init *j, struct cmd_authority *authority)
{
	char name[100];

	snprintf(name, sizeof name, "authority of %s", cmd_init_state(j, "cluster.id"));
	cmd_authority_new(authority, name, CMD_AUTHORITY_DAYS);
	char *secret = cmd_authority_text(authority, true);
	bool good = cmd_security_write(j->folder, "ca.key", 0600, secret, j->why, sizeof j->why) == CMD_WRITTEN
		    && cmd_security_write(j->folder, "ca.pem", 0644, authority->trusted, j->why, sizeof j->why) == CMD_WRITTEN;
	rk_secret_wipe(secret, strlen(secret));
	rk_mem_put(secret);
	return good;
}

/* --- a node */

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
server_properties(struct cmd_init *j, const struct cmd_init_host *h, const char *at)
{
	bool both = cmd_init_is_controller(j, h);
	char *text;
	size_t len;
	FILE *f = open_memstream(&text, &len);

	rk_assert(f != NULL);
	cmd_init_print_identity(f, j, h, rk_arena_print(&j->arena, "%sdata", at).at);
	fprintf(f, "\n# Clients use SASL on the listener CLIENTS. Nodes use mutual TLS on the other listeners.\n");
	print_listeners(f, "listeners", cmd_init_bind_host(h), h->port, both);
	print_listeners(f, "advertised.listeners", h->shown, h->port, both);
	fputs(protection, f);
	fprintf(f, "ssl.keystore.location=%snode.pem\nssl.truststore.location=%sca.pem\n", at, at);
	fprintf(f, "sasl.enabled.mechanisms=%s\nsuper.users=User:nodes;User:%s\n", mechanism, admin);
	cmd_init_print_replication(f, j);
	rk_assert(fclose(f) == 0);
	return text;
}

static bool
lists(const char *names, const char *name)
{
	size_t len = strlen(name);

	for (const char *p = names; (p = strcasestr(p, name)) != NULL; p++)
		if ((p == names || p[-1] == ',' || p[-1] == ' ') && (p[len] == '\0' || p[len] == ','))
			return true;
	return false;
}

static const char *
names_key(struct cmd_init *j, const struct cmd_init_host *h)
{
	return rk_arena_print(&j->arena, "names.%d", h->id).at;
}

static const char *
certificate_path(struct cmd_init *j, const struct cmd_init_host *h)
{
	return rk_arena_print(&j->arena, "%s/node.pem", cmd_init_node_folder(j, h)).at;
}

/* A node refuses a certificate with fewer names, so it gets those of its current one and all that were ever added. The
 * caller frees the text. NULL: why is set. */
static char *
issue(struct cmd_init *j, const struct cmd_authority *authority, const struct cmd_init_host *h)
{
	char had[NAMES_BYTES], **name;
	const char *seen = "", *names = "";
	uint32_t count = cmd_split(&j->arena, rk_arena_print(&j->arena, "%s,localhost,127.0.0.1,%s,%s", h->name,
	    cmd_init_state(j, names_key(j, h)), cmd_certificate_names(certificate_path(j, h), had, sizeof had)).at, ',',
	    &name);

	for (uint32_t i = 0; i < count; i++) {
		const char *one = name[i] + strspn(name[i], " ");
		if (one[0] == '\0' || lists(seen, one))
			continue;
		seen = rk_arena_print(&j->arena, "%s,%s", seen, one).at;
		names = rk_arena_print(&j->arena, "%s,%s:%s", names, cmd_init_is_ip(one) ? "IP" : "DNS", one).at;
	}
	char *text = cmd_authority_issue(authority, h->name, "nodes", names + 1, (int)cmd_number(j->a, "days", 730));
	if (text == NULL)
		cmd_init_fail(j, "cannot create a certificate for the host name %s", h->name);
	return text;
}

bool
cmd_security_reissue(struct cmd_init *j, const struct cmd_authority *authority, const struct cmd_init_host *h)
{
	char *own = issue(j, authority, h);
	bool good = own != NULL && cmd_security_replace(certificate_path(j, h), 0600, own, j->why, sizeof j->why)
	    == CMD_WRITTEN;

	j->made += good;
	rk_mem_put(own);
	return good;
}

static bool
add_names(struct cmd_init *j, const struct cmd_authority *authority, const struct cmd_init_host *h)
{
	char had[NAMES_BYTES];
	const char *name;
	bool lacks = false;

	cmd_certificate_names(certificate_path(j, h), had, sizeof had);
	for (uint32_t i = 0; (name = cmd_nth(j->a, "add-name", i)) != NULL; i++) {
		const char *known = cmd_init_state(j, names_key(j, h));
		if (strlen(known) > NAMES_BYTES / 4)
			return cmd_init_fail(j, "--add-name: the names of node %d have more than %d bytes", h->id, NAMES_BYTES / 4);
		if (!lists(known, name) && !cmd_init_remember(j, names_key(j, h),
		    rk_arena_print(&j->arena, "%s%s%s", known, known[0] == '\0' ? "" : ",", name).at))
			return false;
		lacks |= !lists(had, name);
	}
	if (!lacks || had[0] == '\0')
		return true;
	if (!cmd_security_reissue(j, authority, h))
		return false;
	printf("%s\tnode %d, now for %s\n", certificate_path(j, h), h->id,
	    cmd_certificate_names(certificate_path(j, h), had, sizeof had));
	return true;
}

static bool
node(struct cmd_init *j, const struct cmd_authority *authority, const struct cmd_init_host *h)
{
	const char *at = cmd_text(j->a, "at");

	at = at == NULL ? "" : rk_arena_print(&j->arena, "%s/", at).at;
	char *own = add_names(j, authority, h) ? issue(j, authority, h) : NULL, *properties = server_properties(j, h, at);
	const struct cmd_init_file files[] = {
		{ "node.pem", 0600, own }, { "ca.pem", 0644, authority->trusted }, { "server.properties", 0644, properties },
	};
	bool good = own != NULL && cmd_init_node(j, h, files, rk_countof(files));
	free(properties);
	rk_mem_put(own);
	return good;
}

/* --- the first user, and what to do now */

static bool
first_user(struct cmd_init *j, const struct cmd_authority *authority)
{
	const char *folder = rk_arena_print(&j->arena, "%s/%s", j->folder, admin).at;
	struct cmd_settings s = {.servers = cmd_init_state(j, "servers"), .protocol = "SASL_SSL", .mechanism = mechanism,
	    .user = admin, .password = cmd_init_state(j, "admin.password"), .trusted = authority->trusted};
	enum cmd_written w = cmd_security_settings(folder, &s, j->why, sizeof j->why);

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
advise(const struct cmd_init *j)
{
	const struct cmd_init_host *h = &j->host[0];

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
	    j->folder, j->folder, CMD_INIT_STATE, h->shown, h->port, j->folder, admin, j->folder, admin);
	warn_log_dirs(cmd_text(j->a, "at"));
}

int
cmd_security_init(const struct cmd_args *a, const char *folder)
{
	struct cmd_init j = { .a = a, .folder = folder, .add_secrets = add_secrets };
	struct cmd_authority authority = { 0 };
	bool has_state = has(folder, CMD_INIT_STATE), has_key = has(folder, "ca.key"), has_certificate = has(folder, "ca.pem");
	const char *name;

	for (uint32_t i = 0; (name = cmd_nth(a, "add-name", i)) != NULL; i++)
		if (!cmd_init_is_name(strncmp(name, "*.", 2) == 0 ? name + 2 : name))
			return cmd_fail(a, "--add-name: \"%.100s\" is not a host name or an IP address", name);
	if (!has_state && (has_members(folder) || has_key != has_certificate)) {
		fail_missing(&j, has_members(folder) ? CMD_INIT_STATE : has_key ? "ca.pem" : "ca.key");
		return cmd_fail(a, "%s", j.why);
	}
	bool good = cmd_init_open(&j)
	    && (has_state || has_key ? cmd_security_authority(&j, &authority) : create_authority(&j, &authority));
	for (uint32_t i = 0; good && i < j.hosts; i++)
		good = node(&j, &authority, &j.host[i]);
	good = good && first_user(&j, &authority);
	if (good && j.made > 0)
		advise(&j);
	cmd_authority_free(&authority);
	return cmd_init_close(&j, good);
}
