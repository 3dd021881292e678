/* plan.h - the changes that bring a cluster in line with an input.
 *
 * A plan is made from what one broker reports, and lives in the client's arena. A function that returns false got no
 * usable response, and the client has the reason. What is wrong with a declaration goes to the input's errors. */
#ifndef CMD_APPLY_PLAN_H
#define CMD_APPLY_PLAN_H
#include "src/access/authn/regex.h"
#include "src/cmd/apply/input.h"
#include "src/cmd/client/client.h"

/* In the order of execution. Access is restricted before it is granted, and granted before anything is removed. A
 * pruned user's ACLs go last, because they are what makes the next run find the user. */
enum cmd_apply_action {
	CMD_CREATE_TOPIC, CMD_ADD_PARTITIONS, CMD_ALTER_CONFIGS, CMD_ALTER_QUOTAS, CMD_CREATE_DENY, CMD_CREATE_ALLOW,
	CMD_SET_PASSWORD, CMD_DELETE_PASSWORD, CMD_DELETE_ACL, CMD_DELETE_TOPIC, CMD_APPLY_ACTIONS
};
enum cmd_apply_prune { CMD_PRUNE_TOPICS, CMD_PRUNE_USERS, CMD_PRUNE_ACLS, CMD_PRUNE_CONFIGS, CMD_PRUNE_KINDS };

struct cmd_apply_change {
	struct cmd_line at;
	const char *name;   /* of the topic, the user or the principal */
	const char *detail; /* for people */
	const char *loss;   /* which records it deletes; NULL: none */
	bool loss_unknown;  /* the loss depends on a value that the cluster does not report */
	bool removes;       /* it is there because of --prune */
	int32_t records;    /* an estimate of the metadata records that it takes, beyond the first */
	const struct cmd_apply_topic *topic;
	struct cmd_apply_user *user;
	struct cmd_apply_settings settings;
	struct access_acl acl;
	struct rk_uuid topic_id;
	int8_t mechanism;
};

struct cmd_apply {
	const struct cmd_args *args;
	struct cmd_apply_input in;
	struct cmd_client client;
	bool prune[CMD_PRUNE_KINDS];
	struct cmd_regex *keep;        /* NULL: no --keep */
	bool keep_matches;             /* it has matched a name in the cluster */
	struct cmd_props login;        /* client configs for checking passwords */
	struct cmd_apply_changes {
		struct cmd_apply_change *at;
		uint32_t count, cap;
	} plan[CMD_APPLY_ACTIONS];
	struct cmd_apply_unlisted {
		uint32_t count, names;
		const char *name[3];
	} unlisted[CMD_PRUNE_KINDS]; /* what --prune would remove, and its first names */
	const char *obstacle;        /* why a change was refused, if waiting or a new plan can help; else NULL */
	uint32_t accepted;           /* changes that the controller has accepted, in all attempts */
};

static inline struct cmd_apply_change *
cmd_apply_change(struct cmd_apply *s, enum cmd_apply_action action, struct cmd_apply_change change)
{
	struct cmd_apply_changes *list = &s->plan[action];
	struct cmd_apply_change *to = rk_mem_room((void **)&list->at, list->count++, &list->cap, sizeof *to);

	*to = change;
	return to;
}

/* Unlike cmd_regex_is, this counts a name as a match if the expression runs out of steps on it. */
static inline bool
cmd_apply_keeps(const struct cmd_apply *s, struct rk_str name)
{
	return s->keep != NULL && name.len >= 0
	    && access_regex_whole((const struct access_regex *)s->keep, name) != ACCESS_DIFFERS;
}

static inline void
cmd_apply_unlisted(struct cmd_apply *s, enum cmd_apply_prune kind, struct rk_str name)
{
	struct cmd_apply_unlisted *u = &s->unlisted[kind];

	u->count++;
	for (uint32_t i = 0; i < u->names; i++)
		if (rk_str_is(name, u->name[i]))
			return;
	if (u->names < rk_countof(u->name))
		u->name[u->names++] = rk_arena_str(&s->client.arena, name).at;
}

/* plan_topics.c */
rk_must_use bool cmd_apply_plan_topics(struct cmd_apply *);
/* Adds a config or quota to the change, and to its detail. A null old value or a NULL new one is none. */
void cmd_apply_add_setting(struct cmd_apply *, struct cmd_apply_change *, struct cmd_apply_setting, struct rk_str old);
/* plan_access.c */
rk_must_use bool cmd_apply_plan_access(struct cmd_apply *);

/* requests.c: sends the plan, or asks whether the cluster would accept it. Refusals set obstacle, or are errors. */
rk_must_use bool cmd_apply_send(struct cmd_apply *, bool validate_only);
#endif
