/* server_vars.h - a node's settings from the environment, as Apache Kafka's container image takes them.
 *
 * KAFKA_LOG_RETENTION_HOURS is log.retention.hours: one underscore is a dot, two are an underscore, three a dash.
 * Bitnami's image has the prefix KAFKA_CFG_ instead, and variables of its own (server_bitnami.c).
 * A value means what it would in a properties file. Nothing here looks at the machine but through the conf_world. */
#ifndef CMD_SERVER_VARS_H
#define CMD_SERVER_VARS_H
#include "src/cmd/cmd.h"
#include "src/config/config.h"

#define CMD_DATA_DIR "/var/lib/kafka/data"
#define CMD_BITNAMI_DATA "/bitnami/kafka/data"
enum { CMD_VARS_MAX = 1024 }; /* settings; what Kubernetes tells of its services does not count */
enum { CMD_VARS_USERS = 30 }; /* in KAFKA_CLIENT_USERS */

struct cmd_setting {
	const char *variable; /* NULL: a default of ours */
	const char *key, *value;
};
struct cmd_vars {
	struct rk_arena *arena; /* set by the caller, as are the next five; all texts live there */
	const struct conf_world *world;
	char *const *all; /* "NAME=value", then NULL */
	const char *const *override; /* "key=value", from --override */
	uint32_t overrides;
	const char *(*data_dir)(bool bitnami); /* the default of log.dirs; NULL: CMD_DATA_DIR */
	bool bitnami; /* Bitnami's variables apply; the caller sets it if the file is in Bitnami's place */
	bool file_only; /* set by the caller: with this file, Bitnami's image takes no config from a variable */
	bool alone;   /* the settings of a single-node cluster were added */
	struct cmd_setting zookeeper; /* with alone, the ZooKeeper address, even if it is no setting; else its value is NULL */
	const struct cmd_props *file; /* only during cmd_vars_read */
	struct cmd_setting *at;
	uint32_t count, errors, ignored;
	const char *scram[2 * (CMD_VARS_USERS + 2)]; /* values of --add-scram for formatting */
	uint32_t scrams;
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
/* The setting of a key, or NULL. */
const struct cmd_setting *cmd_vars_find(const struct cmd_vars *, const char *key);
/* Whether the variables can start a node only with Bitnami's rules. It needs only the caller's fields. */
bool cmd_vars_need_bitnami(const struct cmd_vars *);

/* The rest is for server_bitnami.c, during cmd_vars_read. */

/* The value of a variable; NULL if it is empty or not set. */
const char *cmd_vars_variable(const struct cmd_vars *, const char *name);
/* The value of a key in the settings so far or in the file, or else the last argument. */
const char *cmd_vars_value(const struct cmd_vars *, const char *key, const char *otherwise);
/* Sets a key that has no value yet. A NULL value sets nothing. */
void cmd_vars_default(struct cmd_vars *, const char *variable, const char *key, const char *value);
/* Whether the security protocol of the listener contains the word "SSL" or "SASL". */
bool cmd_vars_listener_uses(const struct cmd_vars *, const char *listener, const char *word);
/* Adds the settings for Bitnami's certificates and users, and counts errors. */
void cmd_bitnami_secure(struct cmd_vars *);
#endif
