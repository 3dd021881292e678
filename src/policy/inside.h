/* inside.h - shared by the files of src/policy. */
#ifndef POLICY_INSIDE_H
#define POLICY_INSIDE_H
#include "src/access/authn/regex.h"
#include "src/config/family/family.h"
#include "src/policy/policy.h"

#define POLICY_NAME_CHARS RK_ALNUM "_-"
#define POLICY_TOPIC_CHARS POLICY_NAME_CHARS "."
#define SHOWN(s) (int)rk_min(rk_max((s).len, 0), 250), (s).len > 0 ? (s).at : "" /* for %.*s */

/* The subject of a rule is one of these, or the index of a row of topic.tbl. */
enum { POLICY_OF_PARTITIONS = -1, POLICY_OF_FACTOR = -2 };
enum policy_bound { POLICY_MIN, POLICY_MAX, POLICY_VALUES };

struct policy_rule {
	struct rk_str key, text; /* as configured; the key without rookery.policy.NAME. */
	int subject;
	enum policy_bound bound;
	int64_t *values; /* one for a minimum or maximum */
	uint32_t count;
};

/* parse.c. The entries have one name and distinct keys. */
struct policy *policy_parse(const struct conf_family_entry *, uint32_t count);
void policy_drop(struct policy *);
extern const char *const policy_total_keys[POLICY_TOTALS];

/* value.c. Values are integers in the order of their effect, so unlimited retention is the largest. */
enum { POLICY_VALUE_TEXT = 48 };
int policy_subject(const char *config);
const char *policy_subject_name(int subject);
const struct conf_row *policy_subject_row(int subject); /* NULL: not a config */
bool policy_config_is_ruled(const struct conf_row *);
uint64_t policy_subject_configs(int subject); /* the configs that its value depends on */
int64_t policy_stored_value(int subject, const struct conf_topic *); /* without the meaning of -1 and -2 */
int64_t policy_value(int subject, const struct policy_topic *);
rk_must_use bool policy_value_parse(int subject, struct rk_str, int64_t *);
const char *policy_value_text(int subject, int64_t, char to[POLICY_VALUE_TEXT]);
bool policy_rule_allows(const struct policy_rule *, int64_t);

/* pattern.c */
enum access_match policy_match(const struct policy_pattern *, struct rk_str topic, uint64_t *steps);
struct rk_str policy_fold(struct rk_str name, char to[POLICY_TOPIC_NAME_MAX]); /* with '_' for '.' */
/* A prefix of every name that the pattern matches, written to `to`.
 * *complete: the pattern matches every name with that prefix. */
struct rk_str policy_pattern_prefix(struct rk_str pattern, char to[POLICY_TOPIC_NAME_MAX], bool *complete);
bool policy_pattern_backtracks(const struct policy_pattern *); /* a heuristic */

/* set.c: like policy_select, but by the index alone, for which '.' and '_' are equal. */
struct policy **policy_candidates(struct policy_set *, struct rk_str topic);

/* validate.c: why no topic can satisfy both policies, which may be the same one; null if no reason is found. */
struct rk_str policy_contradiction(const struct policy *, const struct policy *, struct rk_arena *);
#endif
