/* rules.h - what a mirror copies. These functions depend only on their arguments. */
#ifndef MIRROR_SYNC_RULES_H
#define MIRROR_SYNC_RULES_H
#include "src/access/acl.h"
#include "src/config/config.h"
#include "src/meta/mirror/patterns.h"

/* --- rules.c */
struct sync_name {
	struct sync_name *next;
	struct rk_str text;
};
struct sync_patterns {
	struct rk_arena *arena;
	struct meta_patterns compiled;
	uint32_t count;
	struct sync_name *names; /* the patterns that are plain names, without their escapes */
	struct rk_str error;     /* not empty: a pattern is invalid or too slow, and matches mean nothing */
};
void mirror_sync_patterns_init(struct sync_patterns *, struct rk_arena *, struct rk_str comma_separated);
void mirror_sync_patterns_add(struct sync_patterns *, struct rk_str pattern);
bool mirror_sync_patterns_match(struct sync_patterns *, struct rk_str name);
void mirror_sync_patterns_free(struct sync_patterns *);

/* True if the prefix occurs at this position as a whole component, as "a." does in "b.a.t" but not in "data.t". */
bool mirror_sync_prefix_at(struct rk_str name, int32_t at, struct rk_str prefix);

/* What a source topic's mirror.* configs say. Zero: it is an ordinary topic. */
struct sync_origin {
	bool active, stopped, renamed;
	struct rk_str cluster_id;
	struct rk_uuid topic_id;
	int32_t boundary_epoch;
	int64_t copied_ms; /* all its own records are from after this date; 0: unknown */
	bool unconfirmed; /* it was stopped with configs that may be outdated */
};
/* Why mirroring the source topic into this cluster could loop; NULL: it cannot. */
const char *mirror_sync_loop(const struct sync_origin *, struct rk_str name, struct rk_str prefix,
    struct rk_str cluster_id);

enum sync_config_action { SYNC_CONFIG_KEEP, SYNC_CONFIG_SET, SYNC_CONFIG_REMOVE, SYNC_CONFIG_INVALID };
/* source is an effective value there, and overridden says whether the topic sets it. local is the local topic's
 * override, or null. */
enum sync_config_action mirror_sync_config_action(const struct conf_topic *defaults, struct conf_pair source,
    bool overridden, struct rk_str local);

/* True if a topic with these settings gives producers less than the source's effective value of the key does. */
bool mirror_sync_config_weaker(const struct conf_topic *local, struct conf_pair source);

struct sync_commit {
	int64_t offset; /* -1: none */
	int32_t epoch;
	struct rk_str metadata;
};
/* The commit that is valid for a local partition with this high watermark and leader epoch. */
struct sync_commit mirror_sync_clamp(struct sync_commit, int64_t high_watermark, int32_t leader_epoch);

/* --- acl_rules.c */
enum { SYNC_ACL_RULES_MAX = 100 };
struct sync_acl_rules {
	struct sync_acl_rule *first;
	uint32_t steps;
	struct rk_str error; /* as in sync_patterns */
};
void mirror_sync_acl_rules_init(struct sync_acl_rules *, struct rk_arena *, struct rk_str comma_separated);
bool mirror_sync_acl_selected(struct sync_acl_rules *include, struct sync_acl_rules *exclude,
    const struct access_acl *);
bool mirror_sync_acl_matches(struct sync_acl_rules *, const struct access_acl *);
bool mirror_sync_acl_administrative(const struct access_acl *);
void mirror_sync_acl_rules_free(struct sync_acl_rules *);
const char *mirror_sync_acl_type(int kind); /* "TRANSACTIONAL_ID" */
#endif
