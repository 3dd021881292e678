/* cache.h - the active controller's compiled policies, their totals, and its tenants.
 * All of it can be derived from the view. */
#ifndef META_POLICY_CACHE_H
#define META_POLICY_CACHE_H
#include "src/meta/image.h"
#include "src/meta/policy/family.h"
#include "src/policy/policy.h"

struct meta_policies {
	struct policy_set *set;
	struct conf_topic defaults;          /* cluster-wide dynamic configs over this node's file */
	uint64_t used_stamp, reserved_stamp; /* a policy's usage is valid if it has the same stamp */
	struct rk_say_limit refusal_limit, warning_limit;
	struct meta_pairs changed; /* keys of policies that the set has in an older state */
	uint64_t file_hash;        /* of the policies in the file when the set was built */
};

struct meta_tenants {
	struct tenant_set *set;
	struct meta_pairs changed;
};

/* The policies of the plan's view; NULL: there are none. Valid until the next record is added. */
struct meta_policies *meta_policies(struct meta_plan *);
const struct tenant_set *meta_tenants(struct meta_plan *); /* the same for tenants, but never NULL */
void meta_policy_read_defaults(const struct meta_plan *, struct conf_topic *);
/* The usage of the policy's topics in the view. */
const struct policy_usage *meta_policy_usage(const struct meta_view *, struct meta_policies *, struct policy *);

void meta_policy_on_request(struct meta_image *);
void meta_policy_on_record(struct meta_plan *, int16_t type, const void *record); /* before it is applied */
void meta_policy_forget(struct meta_image *);
#endif
