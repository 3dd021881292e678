/* policy.h - cluster_sim --policy; see README.md. In other modes, these functions do nothing. */
#ifndef SIM_POLICY_H
#define SIM_POLICY_H
#include "tests/sim/cluster/cluster.h"

/* Topics are named p.T.N, for a tenant T (a or b) and a digit N. The policies a and b select a tenant's topics, and
 * the policy c selects all but those with N = 0. */
enum { PO_TENANTS = 2, PO_POLICIES = 3, PO_NAMES = 6, PO_TOPICS = PO_TENANTS * PO_NAMES, PO_PARTITIONS = 8 };
enum { PO_TOPIC_RESOURCE = 2, PO_BROKER_RESOURCE = 4 };
enum po_key {
	PO_MODE, PO_DELETE, PO_PARTITIONS_MIN, PO_PARTITIONS_MAX, PO_FACTOR_MIN, PO_FACTOR_MAX, PO_BYTES_MAX,
	PO_TOTAL_TOPICS, PO_TOTAL_PARTITIONS, PO_TOTAL_BYTES, PO_KEYS
};
extern const struct po_key_row {
	const char *name, *values[3];
} po_keys[PO_KEYS];
extern bool cl_policy;

/* po_admin.c */
void po_start(struct cl *);
bool po_done(struct cl *, char why[256]);
void po_shut_down(void);

/* po_check.c */
void po_check_start(struct cl *); /* NULL stops the checks */
void po_applied(int16_t type, const void *record, int64_t offset);
/* The rule that forbids a new topic of the tenant; NULL: there is none. */
const char *po_forbids(int tenant, int32_t partitions, int32_t factor, int64_t bytes);
uint64_t po_changes(void); /* of the model, so far */
#endif
