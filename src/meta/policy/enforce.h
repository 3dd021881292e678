/* enforce.h - checks planned changes against the topic policies.
 *
 * Call a check after the change's other checks, and before its records are added. It returns RK_OK, or
 * RK_POLICY_VIOLATION with *why in the plan's arena. Violations are logged and counted, unless validate_only is set. */
#ifndef META_POLICY_ENFORCE_H
#define META_POLICY_ENFORCE_H
#include "src/config/topic.h"
#include "src/meta/meta.h"

enum meta_topic_action { META_CREATE, META_CONFIGURE, META_ADD_PARTITIONS, META_REASSIGN, META_DELETE };
struct meta_topic_change {
	enum meta_topic_action action;
	struct rk_str name;              /* of a topic that exists, except for CREATE */
	int32_t partitions;              /* CREATE, ADD_PARTITIONS: the resulting count */
	int32_t factor, old_factor;      /* of the new or reassigned partitions; and the factor so far */
	const struct conf_pair *configs; /* CREATE, CONFIGURE: all resulting configs of the topic */
	uint32_t config_count;
	bool validate_only;
	uint64_t exempt;                 /* the policy_config_bit of each key to which overrides.allowed does not apply */
};
rk_must_use enum rk_err meta_policy_check(struct meta_plan *, const struct meta_topic_change *, struct rk_str *why);

/* Checks changes of cluster-wide broker configs: the policies among them (RK_INVALID_CONFIG), and the effect of changed
 * defaults on existing topics. result has at least the defaults after the changes. */
rk_must_use enum rk_err meta_policy_check_cluster(struct meta_plan *, const struct conf_pair *changes, uint32_t count,
    const struct conf_pair *result, uint32_t result_count, bool validate_only, struct rk_str *why);
/* Checks a key that is set for a single broker. RK_INVALID_CONFIG: it is a policy's key. */
rk_must_use enum rk_err meta_policy_check_broker(struct meta_plan *, struct rk_str key, bool validate_only,
    struct rk_str *why);

/* True if the message of a POLICY_VIOLATION names a policy's rule. The controller has other uses for that error. */
bool meta_policy_is_violation(struct rk_str message);
bool meta_policy_exempt(struct rk_str topic); /* an internal topic */
/* The wanted keys of a broker resource. The strings belong to the view; free the array with rk_mem_put. */
uint32_t meta_policy_configs(const struct meta_view *, struct rk_str broker, bool (*wanted)(struct rk_str key),
    struct conf_pair **);
uint64_t meta_policy_refusals(const struct meta_image *);
uint64_t meta_policy_warnings(const struct meta_image *);
#endif
