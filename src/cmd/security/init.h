/* init.h - what `rookery cluster init` and `rookery security init` share: the hosts, the state file, and a directory
 * with a format script for each node.
 *
 * An existing file is never overwritten, and a missing one is created again. Functions that return false or NULL have
 * set why. */
#ifndef CMD_INIT_H
#define CMD_INIT_H
#include "src/cmd/cmd.h"

#define CMD_INIT_STATE "cluster.properties"

struct cmd_init_host {
	char name[256];  /* without brackets */
	char shown[260]; /* with them, for IPv6 */
	int32_t port, id; /* the controller listens on port + 1 */
};

struct cmd_init {
	/* Set by the caller. */
	const struct cmd_args *a;
	const char *folder;
	/* For a secured cluster: adds the admin's credentials to the state of a new cluster. NULL: a plain cluster. */
	void (*add_secrets)(struct cmd_init *);

	struct rk_arena arena;
	struct cmd_props state;
	struct cmd_init_host *host;
	uint32_t hosts;
	uint32_t made, nodes; /* files created; node directories created */
	char why[600];
};

/* Reads --hosts, creates the directory and its state file if they are missing, and assigns the node IDs. */
rk_must_use bool cmd_init_open(struct cmd_init *);
/* Instead, for an existing secured cluster: creates nothing, and takes all its nodes, or those in --hosts. */
rk_must_use bool cmd_init_load(struct cmd_init *);
int cmd_init_close(struct cmd_init *, bool good); /* reports a failure, and returns the exit status */
bool cmd_init_fail(struct cmd_init *, const char *fmt, ...) rk_format(2, 3); /* returns false */

const char *cmd_init_state(const struct cmd_init *, const char *key); /* "" if it is missing */
rk_must_use bool cmd_init_remember(struct cmd_init *, const char *key, const char *value); /* adds to the state file */
const char *cmd_init_path(struct cmd_init *, const char *name); /* of a file in the directory */
const char *cmd_init_node_folder(struct cmd_init *, const struct cmd_init_host *); /* its path */
bool cmd_init_is_name(const char *name); /* of a host, or an IP address without brackets */
bool cmd_init_is_ip(const char *name);
bool cmd_init_is_controller(const struct cmd_init *, const struct cmd_init_host *);
/* The host for `listeners`: "" (every address), unless the name is a loopback address. */
const char *cmd_init_bind_host(const struct cmd_init_host *);

/* The parts of server.properties that both kinds of cluster have. */
void cmd_init_print_identity(FILE *, const struct cmd_init *, const struct cmd_init_host *, const char *log_dir);
void cmd_init_print_replication(FILE *, const struct cmd_init *);

struct cmd_init_file {
	const char *name;
	int mode;
	const char *text;
};
/* Writes the node's directory with these files and format.sh, and prints a line about it. */
rk_must_use bool cmd_init_node(struct cmd_init *, const struct cmd_init_host *, const struct cmd_init_file *,
    uint32_t count);

int cmd_cluster_init(const struct cmd_args *); /* returns the exit status */
#endif
