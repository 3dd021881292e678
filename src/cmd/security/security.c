/* security.c - rookery security: a protected cluster and its users without a day of reading. */
#include "src/cmd/security/security.h"

enum { ACT_INIT, ACT_USER, ACT_CHECK, ACT_RENEW, ACT_ROTATE };
enum { IN_INIT = 1 << ACT_INIT, IN_USER = 1 << ACT_USER, IN_CHECK = 1 << ACT_CHECK, IN_RENEW = 1 << ACT_RENEW,
	IN_ROTATE = 1 << ACT_ROTATE, IN_JOBS = IN_RENEW | IN_ROTATE };

static const struct cmd_act acts[] = {
    {"init", "init DIR --hosts a,b,c: generate certificates, server.properties files and an admin user for a new "
        "cluster, or add nodes to a cluster that init created."},
    {"add-user", "add-user NAME: create a SCRAM user with ACLs, and write its client configs."},
    {"check", "check HOST:PORT: show a listener's TLS versions, certificate and SASL mechanisms, and test a client "
        "connection."},
    {"renew", "renew DIR: give the running nodes of a cluster that init created new certificates."},
    {"rotate-ca", "rotate-ca DIR: replace the certificate authority of such a cluster while it runs."},
    {NULL, NULL},
};

static const struct cmd_opt opts[] = {
    {"hosts", CMD_TEXT, 0, 0, IN_INIT | IN_RENEW, "HOST[:PORT],...", NULL,
	"The host names by which clients and other nodes reach the nodes. Each node uses three consecutive ports, "
	"starting at PORT (default: 9092). renew takes all nodes by default."},
    {"add-name", CMD_TEXT, CMD_REPEAT, 0, IN_INIT, "NAME", NULL,
	"Add this host name or IP address to the certificates of the nodes in --hosts. Renewals keep it."},
    {"days", CMD_INT, 0, 0, IN_INIT | IN_JOBS, "DAYS", "730", "Validity of the node certificates, in days."},
    {"at", CMD_TEXT, 0, 0, IN_INIT, "PATH", NULL,
	"The directory in which each node's files will be installed on its host. It prefixes the certificate paths and "
	"log.dirs (PATH/data) in server.properties. Without it the paths are relative, and a node must be started in "
	"its directory."},
    {"bootstrap-server", CMD_TEXT, 0, 'b', IN_USER, "BOOTSTRAP_SERVER", NULL,
	"Brokers to connect to: host:port,..."},
    {"command-config", CMD_TEXT, 0, 'c', IN_USER | IN_CHECK | IN_JOBS, "COMMAND_CONFIG", NULL,
	"Properties file with client configs. For add-user, use an administrator's. renew and rotate-ca use "
	"DIR/admin/client.properties by default."},
    {"install", CMD_TEXT, 0, 0, IN_JOBS, "COMMAND", NULL,
	"A shell command that copies $NODE_DIR/node.pem and $NODE_DIR/ca.pem to the node $NODE_ID on $NODE_HOST. Without "
	"it, the command stops after each step and lists the files to copy."},
    {"client", CMD_TEXT, CMD_REPEAT, 0, IN_ROTATE, "PATH", NULL,
	"Also update the trusted CAs in this directory from add-user, or in this copy of a client.properties."},
    {"clients-updated", CMD_FLAG, 0, 0, IN_ROTATE, NULL, NULL,
	"Confirm that all clients trust the new CA, so that the nodes may get certificates from it."},
    {"timeout", CMD_INT, 0, 0, IN_JOBS, "SECONDS", "120", "How long to wait for the nodes to confirm a step."},
    {"dry-run", CMD_FLAG, 0, 0, IN_JOBS, NULL, NULL, "Show the plan, and change nothing."},
    {"produce", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "TOPICS", NULL,
	"Allow the user to produce to these topics: names, or a prefix such as orders-*."},
    {"consume", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "TOPICS", NULL,
        "Allow the user to consume from these topics: names, or a prefix such as orders-*."},
    {"group", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "GROUPS", NULL,
	"Allow the user to join these consumer groups: names, or a prefix such as app-*. With --consume, the default "
	"is the group that has the user's name."},
    {"transactional-id", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "IDS", NULL,
	"Allow the user to use these transactional IDs: names or prefixes."},
    {"password-file", CMD_TEXT, 0, 0, IN_USER, "FILE", NULL,
	"Read the password from this one-line file; - reads it from the terminal or standard input. Default: generate "
	"a password."},
    {"new-password", CMD_FLAG, 0, 0, IN_USER, NULL, NULL, "Replace the password of an existing user."},
    {"to", CMD_TEXT, 0, 0, IN_USER, "DIRECTORY", NULL,
        "The directory for the user's client configs (default: the user's name)."},
    {"super-user", CMD_FLAG, 0, 0, IN_USER, NULL, NULL,
	"Required if the name is already that of a super user, such as \"nodes\" in a cluster created by init. It "
	"does not make the user one."},
    {"delete", CMD_FLAG, 0, 0, IN_USER, NULL, NULL,
	"Delete the user's SCRAM credentials, ALLOW ACLs and delegation tokens, which closes their connections. DENY "
	"ACLs remain. With --produce, --consume, --group or --transactional-id, remove only those ACLs."},
};

static int
run(struct cmd_args *a)
{
	static const char *const wants[] = {"DIR", "NAME", "HOST:PORT", "DIR", "DIR"};
	static int (*const action[])(const struct cmd_args *, const char *) = {cmd_security_init, cmd_security_user,
	    cmd_security_check, cmd_security_renew, cmd_security_rotate};
	char text[200];

	if (a->rest_count != 1) {
		snprintf(text, sizeof text, a->rest_count == 0 ? "argument %s is required" : "unrecognized arguments: '%.100s'",
		    a->rest_count == 0 ? wants[a->act] : a->rest[1]);
		return cmd_usage(a, text);
	}
	if (a->act == ACT_INIT && !cmd_given(a, "hosts"))
		return cmd_usage(a, "argument --hosts is required");
	if (cmd_number(a, "days", 730) < 1 || cmd_number(a, "days", 730) > 3650)
		return cmd_usage(a, "argument --days: must be from 1 to 3650");
	if (a->rest[0][0] == '\0')
		return cmd_usage(a, "the action's argument must not be empty");
	return action[a->act](a, a->rest[0]);
}

const struct cmd_spec cmd_security_spec = {
    .name = "security",
    .peer = NULL,
    .style = CMD_ARGPARSE,
    .opt = opts,
    .count = rk_countof(opts),
    .act = acts,
    .summary = "Creates and renews certificates, creates users and client configs, and checks listeners.",
    .about = "init creates a private certificate authority (CA), and for each node a directory with its certificate, "
        "server.properties and format script. Clients authenticate with SCRAM over TLS, and nodes authenticate each "
        "other with certificates. Run init again with more hosts to add nodes. It recreates a node's deleted files. "
        "It keeps existing files, except that it reissues a certificate to add a name from --add-name.\n.PP\n"
        "renew and rotate-ca show their plan, and finish a step only when the nodes report that they use its files. "
        "Run them again to continue after an interruption. rotate-ca stops after its first step, so that you can give "
        "the new CA to the clients.\n.PP\n"
        "add-user works with any cluster that has SCRAM and ACLs. It tests the client configs that it writes if "
        "--command-config uses SASL.\n.PP\n"
        "check connects first without credentials, then with the configs in --command-config, also to each broker's "
        "advertised address. It prints each problem on a TROUBLE line and then exits with 1.",
    .help_exit = 0,
    .bare_exit = 1,
    .run = run,
};
