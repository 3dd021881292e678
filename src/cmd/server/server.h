/* server.h - the pieces of rookery server: the configuration, the checks, the throw-away cluster.
 */
#ifndef CMD_SERVER_H
#define CMD_SERVER_H
#include "src/cmd/cmd.h"
#include "src/cmd/server/server_vars.h"
#include "src/config/config.h"

#define CMD_DEV_CLUSTER_ID "rookery-dev-cluster-AA"
enum { CMD_DEV_OVERRIDES = 16, CMD_DEV_PORT = 9092, CMD_DEV_PORT_MAX = 65400 };

struct cmd_server {
	const struct cmd_args *a;
	const char *path; /* server.properties; NULL: none */
	const char **override;
	uint32_t overrides;
	struct rk_arena arena;
	struct conf *conf;
	struct cmd_vars vars; /* --env; else empty */
	struct host_world *host; /* once the listeners are open */
	char cluster_id[64]; /* as the directories say; "" before cmd_server_check */
	char dev_dir[1024];  /* --dev: what goes at the end; "" when there is none */
};

/* Reads the file and the overrides. NULL: the file cannot be read; said. */
struct conf *cmd_server_conf(struct cmd_server *, struct conf_notes *);

/* Directories, meta.properties, and with thorough also ports, limits and space, each with what was
 * found. Returns 0 or 1, the exit status; what is wrong has been said, with what to do. Writes
 * nothing. */
int cmd_server_check(struct cmd_server *, bool thorough);
/* The thorough part alone, for directories that are still to be formatted. */
int cmd_server_check_machine(struct cmd_server *);

/* The node binds its HTTP ports only after loading its metadata. Returns 0 if they are free, or 1 after logging why. */
int cmd_server_check_http_ports(struct conf *);

/* --daemon: forks, and returns 0 in the child. The parent exits with the result of the start. 1: there is no child, and
 * the error has been logged. */
int cmd_server_daemon(const struct cmd_args *);
enum cmd_daemon_stage { CMD_DAEMON_OPENING, CMD_DAEMON_LISTENING, CMD_DAEMON_READY };
void cmd_server_daemon_reached(enum cmd_daemon_stage); /* does nothing without --daemon */

/* Compiles the principal mapping rules of every SSL listener. Returns 0, or 1 after logging the error. */
int cmd_server_check_rules(const struct conf *, struct rk_arena *);

/* Whether this user may write to the directories, and a controller is among its static voters. Returns 0, or 1 after
 * logging the error. */
int cmd_server_check_node(const struct conf *);

struct node_disks;
/* Whether a node can start on what is in its formatted directories; if not, logs why. Without thorough it leaves out
 * what the node checks itself. Writes nothing. */
bool cmd_storage_check(const struct conf *, struct node_disks *, bool thorough);

struct host_secure;
/* What is odd about certificates, logins and super users, a line each. */
void cmd_server_secure(struct cmd_server *, const struct host_secure *);

/* --env: the variables become overrides, and a mounted file the path. False: said. */
bool cmd_server_env(struct cmd_server *);
/* For a ready broker: opens the image's usual port if that applies, and prints the lines that programs wait for. */
void cmd_server_env_ready(const struct cmd_server *);
/* Whether all its directories are empty or missing. */
bool cmd_server_is_new(const struct cmd_server *);
/* Formats such ones as CLUSTER_ID and ROOKERY_FORMAT say; really false: only looks whether that can be done. This and
 * the next return an exit status, and have said why. */
int cmd_server_format(struct cmd_server *, bool really);
/* Whether CLUSTER_ID, if it is set, is what cmd_server_check has found. */
int cmd_server_same_cluster(const struct cmd_server *);
/* False, after logging the cause, if a new node may be one of several ZooKeeper-mode brokers. Without test, it may
 * look for the others for a second. */
bool cmd_server_is_lone_broker(struct cmd_server *, bool is_new, bool test);
/* After that search, starts the thread that lets other brokers find this one. A daemon calls it after its fork.
 * False, after logging the cause, if the thread cannot start. */
bool cmd_server_announce_broker(void);

/* --dev: the temporary directory alone. False: said. */
bool cmd_server_dev_dir(struct cmd_server *);
/* --dev --nodes N: a cluster of so many nodes, each a process of its own, until SIGINT or SIGTERM, or with
 * --stop-on-eof the end of standard input. The exit status. */
int cmd_server_nodes(struct cmd_server *, int64_t nodes);
/* --dev: a temporary directory, formatted, and the overrides that make one node of it. False: said.
 */
bool cmd_server_dev(struct cmd_server *);
bool cmd_server_overridden(const struct cmd_server *, const char *key);
/* --dev: appends the settings for metrics and the web console to a node's properties file. *port is the HTTP port that
 * it chose, or 0. False: the file cannot be written, which has been logged. */
bool cmd_server_dev_http(struct cmd_server *, const char *path, int *port);
/* Appends "key=value" pairs to a properties file. False: the error has been logged. */
bool cmd_server_dev_append(const char *path, const char *const *pair, uint32_t count);
/* Removes the temporary directory. */
void cmd_server_dev_end(struct cmd_server *);

/* The addresses of --dev. Returned texts live in the server's arena. */
struct cmd_dev_node {
	struct conf *conf;
	const char *path; /* of its properties file */
	pid_t pid;
};
/* "listeners=..." with these distances from --port; both ports are 0 if that is 0. */
const char *cmd_server_dev_listeners(struct cmd_server *, int offset, int controller_offset);
/* A free port that stays reserved until this process ends. 0: the error has been logged. */
int cmd_server_dev_reserve(void);
/* Replaces every port 0 in one node's "key=value" pairs, which include listeners. False: the error has been logged. */
bool cmd_server_dev_ports(struct cmd_server *, const char **pair, uint32_t count);
/* "host:port" of the first listener for controllers, or for clients; "" if there is none. */
const char *cmd_server_dev_address(struct cmd_server *, const struct conf *, bool controller);
/* The controller's address in a file that lacks the quorum's addresses. If the file has errors, the result is a
 * placeholder, and formatting reports them. */
const char *cmd_server_dev_controller(struct cmd_server *, const char *path);
const char *cmd_server_dev_bootstrap(struct cmd_server *, const struct cmd_dev_node *, int count);
/* Prints the one line that scripts wait for. Call it once, when all nodes serve clients. */
void cmd_server_dev_announce(struct cmd_server *, const struct cmd_dev_node *, int count);
#endif
