/* policy.h - topic policies: named sets of rules, defined by the configs rookery.policy.NAME.KEY.
 *
 * Every policy that selects a topic applies to it. A set owns copies of its texts, and belongs to one thread. */
#ifndef POLICY_H
#define POLICY_H
#include "base/set.h"
#include "src/config/topic.h"

enum {
	POLICY_COUNT_MAX = 11000,      /* one for each tenant, and others */
	POLICY_OVERLAP_MAX = 100,      /* policies that the index cannot rule out for one topic */
	POLICY_NAME_MAX = 64,
	POLICY_VALUE_MAX = 4096,       /* bytes */
	POLICY_TEXT_MAX = 8 << 20,     /* bytes of all keys and values */
	POLICY_CHOICES_MAX = 32,       /* in one config.KEY.values */
	POLICY_MATCH_STEPS = 20000,
	POLICY_TOPIC_NAME_MAX = 249,
};

/* --- Topics */

struct policy_topic {
	struct rk_str name;
	int32_t partitions, replication_factor;
	struct conf_topic config; /* start with the defaults */
	uint64_t overrides;       /* the configs that the topic sets itself */
	uint64_t exempt;          /* those to which overrides.allowed does not apply */
};

/* Sets one of the topic's own configs. Ignores invalid ones, and the lists of throttled replicas. */
void policy_topic_set(struct policy_topic *, struct conf_pair);
uint64_t policy_config_bit(const struct conf_row *); /* a topic config's bit in the masks of this header */
bool policy_configs_differ(uint64_t configs, const struct conf_topic *, const struct conf_topic *);

enum policy_total { POLICY_TOPICS, POLICY_PARTITIONS, POLICY_RETENTION_BYTES, POLICY_TOTALS };
struct policy_usage {
	__int128_t of[POLICY_TOTALS]; /* unlimited retention counts as INT64_MAX bytes per partition */
};
/* Adds the difference between two states of a topic. NULL: the topic does not exist. */
void policy_usage_add(struct policy_usage *, const struct policy_topic *before, const struct policy_topic *after);

/* --- Policies */

struct policy_pattern {
	struct rk_str text;
	struct access_regex *regex; /* NULL: not set, or the policy's prefix says the same */
};

struct policy {
	struct rk_str name;
	char *fault;          /* why the policy is invalid and ignored; NULL: it is valid */
	struct rk_str prefix; /* of every selected topic: topics.prefix, or the literal start of topics */
	struct rk_str declared_prefix, folded_prefix;
	struct policy_pattern topics, exclude, name_pattern;
	struct policy_rule *rules;
	uint32_t rule_count;
	uint64_t overrides_allowed;
	int64_t total_max[POLICY_TOTALS]; /* -1: no limit */
	bool has_totals, warn_only, deletable;
	uint32_t holders, key_count;
	uint64_t hash, text_bytes; /* of the definition */
	char *text;                /* holds the strings above */
	/* For the user of the set; zero at first. */
	struct policy_usage used, reserved;
	uint64_t used_stamp, reserved_stamp;
};

struct policy_set {
	struct policy **at; /* by name */
	uint32_t count;
	uint64_t configs, enforced_configs; /* the topic configs on which any rule depends; any enforced rule */
	bool limits_bytes;                  /* a policy has total.retention.bytes.max */
	uint64_t steps;                     /* an upper bound of the matching work so far; the user may reset it */
	/* Private. */
	uint64_t text_bytes;       /* of a trial: including the policies that it omits */
	uint32_t omitted, cap;
	struct policy **by_prefix; /* the valid ones, by folded prefix and name */
	uint32_t valid_count, byte_limits;
	uint32_t config_uses[64], enforced_uses[64], length_uses[POLICY_TOPIC_NAME_MAX + 1];
	struct policy **selected; /* the latest result of policy_select, and its topic */
	char selected_for[POLICY_TOPIC_NAME_MAX];
	int32_t selected_len;
};

/* Builds a set from the conf's file and from dynamic configs, which override it key by key. Other keys and null values
 * are ignored. Unchanged policies are shared with previous. The conf and previous may be NULL.
 * Returns NULL, and keeps no memory, if there is no policy. */
struct policy_set *policy_set_new(const struct conf *, const struct conf_pair *dynamic, uint32_t count,
    const struct policy_set *previous);
/* In these two, the dynamic configs are all those of each policy that they mention. A null value only mentions its
 * policy. The work depends on those policies, not on the size of the set. */
void policy_set_update(struct policy_set *, const struct conf *, const struct conf_pair *dynamic, uint32_t count);
/* The result of that update as a new set for policy_validate. Unless complete, it omits the unchanged policies whose
 * prefixes overlap no changed one. The set may be NULL; the result never is. */
struct policy_set *policy_set_trial(struct policy_set *, const struct conf *, const struct conf_pair *dynamic,
    uint32_t count, bool complete);
void policy_set_free(struct policy_set *);                              /* NULL is allowed */
struct policy *policy_find(const struct policy_set *, struct rk_str name); /* NULL: none, or no set */
/* Why the set must not replace previous; null if it may. Problems that previous already has do not count. Either set
 * may be NULL. */
struct rk_str policy_validate(struct policy_set *, const struct policy_set *previous, struct rk_arena *);

/* The policies of a topic, up to a NULL; valid until the next call of this function or of policy_validate. */
struct policy *const *policy_select(struct policy_set *, struct rk_str topic);
bool policy_selects(struct policy_set *, const struct policy *, struct rk_str topic);
int64_t policy_min_replication_factor(const struct policy *);

/* --- Checks */

/* Receives a sentence with the value, the rule's key and what it allows. The text is valid during the call. */
struct policy_report {
	void (*violation)(struct policy_report *, const struct policy *, const char *text);
};
/* Reports each rule that the change violates. before is NULL for a creation or an audit, after for a deletion. */
void policy_check(struct policy_set *, const struct policy *, const struct policy_topic *before,
    const struct policy_topic *after, struct policy_report *);
void policy_check_totals(const struct policy *, const struct policy_usage *before, const struct policy_usage *after,
    struct policy_report *);
#endif
