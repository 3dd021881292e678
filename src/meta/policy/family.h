/* family.h - reads the cluster-wide configs of single policies and tenants, without a scan of the others. */
#ifndef META_POLICY_FAMILY_H
#define META_POLICY_FAMILY_H
#include "src/meta/meta.h"
#include "src/tenant/tenant.h"

/* A zeroed list is empty. The strings belong to the view or the caller; free at with rk_mem_put. */
struct meta_pairs {
	struct conf_pair *at;
	uint32_t count, cap;
};
void meta_pairs_add(struct meta_pairs *, struct conf_pair);

/* Copies of keys that have changed, with null values. One key of each name suffices. */
void meta_family_note(struct meta_pairs *changed, const char *prefix, struct rk_str key);
void meta_family_clear(struct meta_pairs *changed);

/* These add to a list. The first takes every cluster-wide config that starts with the prefix. */
void meta_family_read_all(const struct meta_view *, const char *prefix, struct meta_pairs *);
void meta_family_read_one(const struct meta_view *, const char *prefix, struct rk_str name, struct meta_pairs *);
/* For each name that a change mentions: a pair with a null value, and its configs, with the changes if apply is set. */
void meta_family_read(const struct meta_view *, const char *prefix, const struct conf_pair *changes, uint32_t count,
    bool apply, struct meta_pairs *);
/* Moves a scan of the cluster-wide configs past policies and tenants. False: it has reached the end. */
bool meta_family_skip(struct meta_configs *, const struct meta_view *);

/* Brings the set in step with the view. changed is NULL if any tenant may have changed. */
void meta_tenants_refresh(const struct meta_view *, struct tenant_set *, const struct meta_pairs *changed,
    tenant_change_fn *, void *arg);
/* Why the changes of cluster-wide configs would make a tenant invalid; null if they would not. */
struct rk_str meta_tenants_refusal(struct meta_plan *, const struct conf_pair *changes, uint32_t count);
#endif
