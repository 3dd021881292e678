/* index.h - finds the ACLs of some resource names without reading the others. */
#ifndef META_ACL_INDEX_H
#define META_ACL_INDEX_H
#include "src/meta/meta.h"

enum { META_ACL_NAMES_MAX = 1000 };

/* The resource names that a request is about. A zeroed list is empty. */
struct meta_acl_names {
	uint64_t hash[META_ACL_NAMES_MAX];
	uint32_t count;
	bool any; /* it is about other names too */
};
void meta_acl_names_add(struct meta_acl_names *, struct rk_str name); /* null: any name */
void meta_acl_names_add_filter(struct meta_acl_names *, const struct meta_acl_filter *);

/* Like struct meta_acls, but visits little more than the ACLs with one of the names, by ID. The view is the current
 * plan's or a new one. */
struct meta_acl_scan {
	struct meta_acls at; /* at.acl is the current one */
	const struct meta_view *view;
	struct rk_uuid *ids;
	uint32_t count, next;
	bool all;
};
bool meta_acl_scan_begin(struct meta_acl_scan *, struct meta_image *, const struct meta_view *,
    const struct meta_acl_names *);
bool meta_acl_scan_next(struct meta_acl_scan *);
void meta_acl_scan_end(struct meta_acl_scan *);

/* For src/meta. The first is called for each ACL that is written to a transaction. */
void meta_acl_index_add(struct meta_image *, struct st_txn *, const struct kp_access_control_entry_record *);
void meta_acl_index_drop(struct meta_image *);
#endif
