/* acls.h - what the files of rookery acls share: ACLs in Kafka's words, and what is asked for. */
#ifndef CMD_ACLS_H
#define CMD_ACLS_H
#include "src/access/acl.h"
#include "src/cmd/client/client.h"

/* A resource that the command line names, or a filter of them; a null name: any. */
struct cmd_thing {
	int8_t kind, pattern; /* by their numbers on the wire; 1: any, 2: all that match */
	struct rk_str name;
};
struct cmd_acls_job {
	const struct cmd_args *a;
	struct cmd_client c;
	struct cmd_thing *thing;
	uint32_t things;
	bool failed; /* it has been said why */
};
/* The ACLs that the command line describes for one resource; none: all that there are. */
struct cmd_acls_wish {
	struct cmd_thing thing;
	struct access_acl *acl;
	uint32_t count, cap;
};
struct cmd_acls_wishes {
	struct cmd_acls_wish *at;
	uint32_t count;
};

/* What Kafka's command says when something goes wrong on the way; 1, the exit status. */
int cmd_acls_wrong(struct cmd_acls_job *, const char *why);

/* Kafka's spellings, in the client's arena: "ResourcePattern(resourceType=TOPIC, name=t,
 * patternType=LITERAL)", "(principal=User:a, host=*, operation=READ, permissionType=ALLOW)",
 * "DESCRIBE_CONFIGS", "TRANSACTIONAL_ID". */
const char *cmd_acls_thing(struct cmd_acls_job *, const struct cmd_thing *);
const char *cmd_acls_entry(struct cmd_acls_job *, const struct access_acl *);
const char *cmd_acls_op(struct cmd_acls_job *, int op);
const char *cmd_acls_kind(struct cmd_acls_job *, int8_t kind);
void cmd_acls_json(struct cmd_acls_job *, const char *name, const struct access_acl *); /* NULL becomes null. */
extern const char *const cmd_acls_patterns[5];
/* All that a resource, as a filter, finds, in the cluster's order; id is not set. */
struct access_acl *cmd_acls_find(struct cmd_acls_job *, const struct cmd_thing *, uint32_t *count);

/* --- acls_wish.c: what the command line describes */
int8_t cmd_acls_pattern(
    struct cmd_acls_job *); /* --resource-pattern-type; 0: it is none, which has been said */
void cmd_acls_things(struct cmd_acls_job *, int8_t pattern);
bool cmd_acls_principals(struct cmd_acls_job *); /* false: one is none, which has been said */
/* The ACLs, by resource; 0, or the exit status when they make no sense. */
int cmd_acls_wishes(struct cmd_acls_job *, struct cmd_acls_wishes *);
bool cmd_acls_same(const struct cmd_thing *, const struct cmd_thing *);
bool cmd_acls_among(const struct access_acl *, uint32_t count, const struct access_acl *);

/* --explain: the exit status is 0 when it is allowed. */
int cmd_acls_explain(struct cmd_acls_job *);

/* acls_groups.c */
struct rk_str cmd_acls_claimed_groups(struct cmd_acls_job *); /* packed; null: the options are invalid */
/* Gives the book a node's listed groups, if that node enables them. False: the client has the reason. */
rk_must_use bool cmd_acls_load_groups(struct cmd_acls_job *, struct access_book *);
void cmd_acls_print_groups(const struct access_book *, const struct access_who *);
#endif
