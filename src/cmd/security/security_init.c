/* security_init.c - rookery security init: what a protected cluster needs before its first start, in one folder.
 *
 *	ca.pem, ca.key         an authority of one's own
 *	cluster.properties     what is remembered for further nodes: ids, controllers, the admin's password
 *	admin/                 client settings of the first user
 *	HOST/                  a node's: server.properties, its certificate, and what formats it
 *
 * Nodes know each other by certificates whose unit is "nodes", all as the one super user of that name: so a node that
 * comes later changes nothing on the others. What is there already is never written again; what was taken away is. */
#include "base/formats/base64.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/posix.h"
#include "src/cmd/security/init.h"
#include "src/cmd/security/security.h"

enum { AUTHORITY_DAYS = 3650, SALT = 24 };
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
open_authority(struct cmd_init *j, struct cmd_authority *authority)
{
	char cert[PATH_MAX], key[PATH_MAX], name[100];

	snprintf(cert, sizeof cert, "%s/ca.pem", j->folder);
	snprintf(key, sizeof key, "%s/ca.key", j->folder);
	bool has_cert = access(cert, F_OK) == 0, has_key = access(key, F_OK) == 0;
	if (has_cert && has_key)
		return cmd_authority_read(authority, cert, key, j->why, sizeof j->why);
	if (has_cert != has_key)
		return cmd_init_fail(j, "%s is missing: restore it to issue certificates from the same certificate authority, "
		    "or use a new directory", has_cert ? key : cert);
	snprintf(name, sizeof name, "authority of %s", cmd_init_state(j, "cluster.id"));
	cmd_authority_new(authority, name, AUTHORITY_DAYS);
	char *secret = cmd_authority_text(authority, true), *open = cmd_authority_text(authority, false);
	bool good = cmd_security_write(j->folder, "ca.key", 0600, secret, j->why, sizeof j->why) == CMD_WRITTEN
		    && cmd_security_write(j->folder, "ca.pem", 0644, open, j->why, sizeof j->why) == CMD_WRITTEN;
	rk_secret_wipe(secret, strlen(secret));
	rk_mem_put(secret);
	rk_mem_put(open);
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
node(struct cmd_init *j, const struct cmd_authority *authority, const struct cmd_init_host *h)
{
	const char *at = cmd_text(j->a, "at");
	char names[400];

	at = at == NULL ? "" : rk_arena_print(&j->arena, "%s/", at).at;
	snprintf(names, sizeof names, "%s:%s%s%s", cmd_init_is_ip(h->name) ? "IP" : "DNS", h->name,
	    strcmp(h->name, "localhost") == 0 ? "" : ",DNS:localhost",
	    strcmp(h->name, "127.0.0.1") == 0 ? "" : ",IP:127.0.0.1");
	char *own = cmd_authority_issue(authority, h->name, "nodes", names, (int)cmd_number(j->a, "days", 730));
	char *ca = cmd_authority_text(authority, false), *properties = server_properties(j, h, at);
	const struct cmd_init_file files[] = {
		{ "node.pem", 0600, own }, { "ca.pem", 0644, ca }, { "server.properties", 0644, properties },
	};
	bool good = (own != NULL || cmd_init_fail(j, "cannot create a certificate for the host name %s", h->name))
	    && cmd_init_node(j, h, files, rk_countof(files));
	free(properties);
	rk_mem_put(own);
	rk_mem_put(ca);
	return good;
}

/* --- the first user, and what to do now */

static bool
first_user(struct cmd_init *j, const struct cmd_authority *authority)
{
	char *ca = cmd_authority_text(authority, false);
	const char *folder = rk_arena_print(&j->arena, "%s/%s", j->folder, admin).at;
	struct cmd_settings s = {.servers = cmd_init_state(j, "servers"), .protocol = "SASL_SSL", .mechanism = mechanism,
	    .user = admin, .password = cmd_init_state(j, "admin.password"), .trusted = ca};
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
	bool good = cmd_init_open(&j) && open_authority(&j, &authority);

	for (uint32_t i = 0; good && i < j.hosts; i++)
		good = node(&j, &authority, &j.host[i]);
	good = good && first_user(&j, &authority);
	if (good && j.made > 0)
		advise(&j);
	cmd_authority_free(&authority);
	return cmd_init_close(&j, good);
}
