/* session.h - what the files of rookery tenants share. After a failure, the client has the reason. */
#ifndef CMD_TENANT_SESSION_H
#define CMD_TENANT_SESSION_H
#include "src/cmd/tenant/collect.h"

struct cmd_tenant_list {
	struct rk_str *at;
	uint32_t count, cap;
};

struct cmd_tenant {
	const struct cmd_args *args;
	struct cmd_client client;
	struct cmd_tenants found;
	/* The rest is for the one tenant of --tenant. */
	const char *name;
	const struct kp_describe_tenants_res_tenants *current; /* NULL: it does not exist */
	struct rk_str prefix;
	struct cmd_props changes;                /* of cluster-wide configs; an empty value deletes its key */
	struct cmd_tenant_list members, removed; /* principals after the change, and those that lose their ACLs */
};

extern const char *const cmd_tenant_limit_options[TENANT_LIMITS];

/* describe.c, change.c: the actions */
bool cmd_tenant_list(struct cmd_tenant *);
bool cmd_tenant_describe(struct cmd_tenant *);
bool cmd_tenant_create(struct cmd_tenant *);
bool cmd_tenant_alter(struct cmd_tenant *);
bool cmd_tenant_delete(struct cmd_tenant *);

/* requests.c */
struct kp_describe_configs_res_results;
const char *cmd_tenant_key(struct cmd_tenant *, const char *key);
const char *cmd_tenant_policy_key(struct cmd_tenant *, const char *key);
/* All cluster-wide configs, or at least those of the tenant and its policy; NULL after a failure. */
const struct kp_describe_configs_res_results *cmd_tenant_read_configs(struct cmd_tenant *, bool all);
rk_must_use bool cmd_tenant_write_configs(struct cmd_tenant *, bool validate_only);
rk_must_use bool cmd_tenant_grant(struct cmd_tenant *);  /* to the members */
rk_must_use bool cmd_tenant_revoke(struct cmd_tenant *); /* from the removed principals */
/* The existing names with the tenant's prefix. */
rk_must_use bool cmd_tenant_topics(struct cmd_tenant *, struct rk_str **names, uint32_t *count);
rk_must_use bool cmd_tenant_groups(struct cmd_tenant *, struct rk_str **names, uint32_t *count);
rk_must_use bool cmd_tenant_transactional_ids(struct cmd_tenant *, struct rk_str **names, uint32_t *count);
rk_must_use bool cmd_tenant_delete_topics(struct cmd_tenant *, struct rk_str *names, uint32_t count);
/* Waits until the brokers that responded at the start have the configs and the members' ACLs. */
rk_must_use bool cmd_tenant_wait(struct cmd_tenant *);
#endif
