/* reports.h - what brokers have reported about their replicas of leaderless partitions.
 *
 * Reports exist only in the controller's memory; brokers repeat them. A report is valid for one broker epoch and one
 * leader epoch. That epoch has no leader, so nothing is appended to the log. */
#ifndef META_REPORTS_H
#define META_REPORTS_H
#include "src/meta/election/compare.h"
#include "src/meta/meta.h"

struct kp_report_log_ends_req;
struct kp_report_log_ends_res;
struct meta_candidate;

/* --- report_log_ends.c: stores the reports, and plans the elections that they allow. */
void meta_report_log_ends(struct meta_plan *, const struct kp_report_log_ends_req *, struct kp_report_log_ends_res *);

/* --- reports.c */
void meta_reports_put(const struct meta_plan *, const struct kp_partition_record *, const struct meta_candidate *,
    const struct meta_log_report *);
/* NULL: there is no valid one. The result lives until the next change of the reports. */
const struct meta_log_report *meta_reports_get(const struct meta_plan *, const struct kp_partition_record *,
    const struct meta_candidate *);
/* Logs what the operator should know about the verdict, and drops the reports if it names a leader. */
void meta_reports_on_verdict(const struct meta_plan *, struct rk_str topic, const struct kp_partition_record *,
    const struct meta_verdict *);
void meta_reports_free(struct meta_image *);
#endif
