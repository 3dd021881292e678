/* security.c - rookery security: a protected cluster and its users without a day of reading. */
#include "src/cmd/security/security.h"

enum { ACT_INIT, ACT_USER, ACT_CHECK };
enum { IN_INIT = 1 << ACT_INIT, IN_USER = 1 << ACT_USER, IN_CHECK = 1 << ACT_CHECK };

static const struct cmd_act acts[] = {
    {"init", "init DIR --hosts a,b,c: certificates, server.properties and an admin for a new cluster, or for further "
	     "nodes of one that was made so."},
    {"add-user", "add-user NAME: a password, what it may do, and its client settings."},
    {"check", "check HOST:PORT: what a listener offers, whose certificate it shows, and what fails."},
    {NULL, NULL},
};

static const struct cmd_opt opts[] = {
    {"hosts", CMD_TEXT, 0, 0, IN_INIT, "HOST[:PORT],...", NULL,
	"The nodes, by the names under which clients and other nodes reach them. Each uses three ports, from PORT "
	"(9092) on."},
    {"days", CMD_INT, 0, 0, IN_INIT, "DAYS", "730", "How long the nodes' certificates are good."},
    {"at", CMD_TEXT, 0, 0, IN_INIT, "PATH", NULL,
	"Where each node's folder will lie on its machine; without it a node is started in its folder."},
    {"bootstrap-server", CMD_TEXT, 0, 'b', IN_USER, "BOOTSTRAP_SERVER", NULL,
	"Brokers to ask: host:port,... Without it: bootstrap.servers of --command-config."},
    {"command-config", CMD_TEXT, 0, 'c', IN_USER | IN_CHECK, "COMMAND_CONFIG", NULL,
	"A properties file with client settings; an administrator's, for add-user."},
    {"produce", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "TOPICS", NULL,
	"It may write to these: names, or orders-* for all that begin so."},
    {"consume", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "TOPICS", NULL, "It may read from these."},
    {"group", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "GROUPS", NULL,
	"It may read in these groups: names, or app-* for a prefix. With --consume the default is the one group that has "
	"the user's name."},
    {"transactional-id", CMD_TEXT, CMD_REPEAT, 0, IN_USER, "IDS", NULL,
	"It may write in transactions under these ids."},
    {"password-file", CMD_TEXT, 0, 0, IN_USER, "FILE", NULL,
	"Its password, one line; -: it is asked for. Without it one is made."},
    {"new-password", CMD_FLAG, 0, 0, IN_USER, NULL, NULL, "A new one for a user who has one already."},
    {"to", CMD_TEXT, 0, 0, IN_USER, "FOLDER", NULL, "Where its settings are written (default: its name)."},
    {"super-user", CMD_FLAG, 0, 0, IN_USER, NULL, NULL,
	"Confirms that the name is in super.users, as nodes is in a cluster made by init. It grants nothing."},
    {"delete", CMD_FLAG, 0, 0, IN_USER, NULL, NULL,
	"Removes the user's passwords, ALLOW ACLs and delegation tokens, which closes their connections. DENY ACLs stay. "
	"With --produce and the like, removes only those rights."},
};

static int
run(struct cmd_args *a)
{
	static const char *const wants[] = {"DIR", "NAME", "HOST:PORT"};
	char text[200];

	if (a->rest_count != 1) {
		snprintf(text, sizeof text, a->rest_count == 0 ? "argument %s is required" : "unrecognized arguments: '%.100s'",
		    a->rest_count == 0 ? wants[a->act] : a->rest[1]);
		return cmd_usage(a, text);
	}
	if (a->act == ACT_INIT && !cmd_given(a, "hosts"))
		return cmd_usage(a, "argument --hosts is required");
	if (a->act == ACT_INIT && (cmd_number(a, "days", 730) < 1 || cmd_number(a, "days", 730) > 3650))
		return cmd_usage(a, "argument --days: 1 to 3650");
	if (a->rest[0][0] == '\0')
		return cmd_usage(a, "its first argument is empty");
	return a->act == ACT_INIT   ? cmd_security_init(a, a->rest[0])
	       : a->act == ACT_USER ? cmd_security_user(a, a->rest[0])
				    : cmd_security_check(a, a->rest[0]);
}

const struct cmd_spec cmd_security_spec = {
    .name = "security",
    .peer = NULL,
    .style = CMD_ARGPARSE,
    .opt = opts,
    .count = rk_countof(opts),
    .act = acts,
    .summary = "Makes certificates, users and client settings, and says what a listener offers.",
    .about = "init makes an authority of one's own, and for each node a folder with its certificate, its "
	     "server.properties and what formats it. Clients log in over TLS; nodes know each other by their certificates. "
	     "What is there is never overwritten: again with further hosts it adds nodes; a file that was removed is made "
	     "anew, which is how a node gets a new certificate.\n.PP\n"
	     "add-user works against any cluster that has SCRAM and ACLs. The settings that it writes have been tried when it "
	     "ends with 0.\n.PP\n"
	     "check asks first as nobody, then as the client that --command-config describes, also at the addresses that the "
	     "brokers advertise; 1: something is wrong, and a line says what.",
    .help_exit = 0,
    .bare_exit = 1,
    .run = run,
};
