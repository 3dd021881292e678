/* server_vars.h - a node's settings from the environment, as Apache Kafka's container image takes them.
 *
 * KAFKA_LOG_RETENTION_HOURS is log.retention.hours: one underscore is a dot, two are an underscore, three a dash.
 * A value means what it would in a properties file. Nothing here looks at the machine but through the conf_world. */
#ifndef CMD_SERVER_VARS_H
#define CMD_SERVER_VARS_H
#include "src/cmd/cmd.h"
#include "src/config/config.h"

enum { CMD_VARS_MAX = 1024 }; /* settings; what Kubernetes tells of its services does not count */

struct cmd_setting {
	const char *variable; /* NULL: a default of ours */
	const char *key, *value;
};
struct cmd_vars {
	struct rk_arena *arena; /* set by the caller, as are the next four; all texts live there */
	const struct conf_world *world;
	char *const *all; /* "NAME=value", then NULL */
	const char *const *override; /* "key=value", from --override */
	uint32_t overrides;
	const struct cmd_props *file; /* only during cmd_vars_read */
	struct cmd_setting *at;
	uint32_t count, errors, ignored;
};

/* Reads the variables. file: what the properties file under them has, NULL when there is none; then,
 * without KAFKA_PROCESS_ROLES, what is missing is filled in for a cluster of one. A misspelled name is a
 * warning, because Kafka's image ignores it. It is an error if ignoring it could leave the node unprotected or outside
 * its cluster. Errors and warnings are said, a line each. False: there were errors. */
bool cmd_vars_read(struct cmd_vars *, const struct cmd_props *file);
/* The variable that a message about the configuration speaks of: that of the first key in it that one has set, else
 * (unset true) the one that would set the first key in it. Without a key, the one whose value it quotes;
 * or NULL. */
const char *cmd_vars_blame(const struct cmd_vars *, struct rk_str message, bool unset);
#endif
