/* admin.h - blocking Kafka requests with retries, on the commands' client. One thread uses an admin at a time. */
#ifndef CONNECT_ADMIN_H
#define CONNECT_ADMIN_H
#include "src/cmd/client/client.h"
#include "src/connect/config.h"

struct connect_admin {
	struct cmd_props props;
	struct cmd_client client;
	bool is_open;
	bool is_login_error; /* its last failure */
	bool is_unreachable; /* likewise: a broker or the issuer of tokens did not respond */
};

/* Copies the client configs, which include bootstrap.servers. It connects on first use. */
void connect_admin_init(struct connect_admin *, const struct cmd_props *);
void connect_admin_free(struct connect_admin *);
/* For callers with retries of their own. The first also frees the responses; after its failure, disconnect. */
rk_must_use bool connect_admin_connect(struct connect_admin *);
void connect_admin_disconnect(struct connect_admin *);

/* Calls attempt until it succeeds, fails for good, or timeout_ms have passed; with 0, it is called once. A failed
 * attempt leaves the cause in the client. Responses stay in the client's arena until the next run. */
typedef bool connect_attempt_fn(struct cmd_client *, void *arg);
rk_must_use bool connect_admin_run(struct connect_admin *, connect_attempt_fn *attempt, void *arg, int64_t timeout_ms,
    struct connect_error *);
/* Whether only a change of a config, an ACL or the data can remove the error. */
bool connect_is_permanent(enum rk_err);
bool connect_is_login_error(const struct cmd_client *); /* it could not log in, or open its first connection */

enum { CONNECT_ADMIN_TIMEOUT_MS = 5000 };

rk_must_use bool connect_admin_cluster_id(struct connect_admin *, char id[64], struct connect_error *);

struct connect_topic {
	const char *name;
	int32_t partitions, replicas; /* -1: the broker's default */
	const struct cmd_props *configs; /* may be NULL */
	bool needs_no_leaders;           /* the caller waits for them itself */
};
/* Leaves an existing topic as it is, and returns when every partition has a leader. */
rk_must_use bool connect_admin_create(struct connect_admin *, const struct connect_topic *, struct connect_error *);
/* Fails unless cleanup.policy is only compact. A topic whose configs the client may not read passes. */
rk_must_use bool connect_admin_check_compacted(struct connect_admin *, const char *topic, struct connect_error *);
/* Ends the open transaction of a transactional ID, and fences its producer. */
rk_must_use bool connect_admin_fence(struct connect_admin *, const char *transactional_id, struct connect_error *);

/* For attempts: the leader of each partition of a topic, or -1, in the client's arena. */
rk_must_use bool connect_find_leaders(struct cmd_client *, const char *topic, bool auto_create, int32_t **leaders,
    int32_t *count);
#endif
