/* log_report.h - describes a replica of a leaderless partition, for the controller to compare with the others. */
#ifndef CORE_LOG_REPORT_H
#define CORE_LOG_REPORT_H
#include "src/core/core.h"
#include "src/meta/election/compare.h"

/* at_start: the trust in all logs when this process started. May open the log, and block on I/O.
 * False: the log cannot be read, or is being synced. */
rk_must_use bool core_log_report(struct core_partition *, enum meta_log_trust at_start, struct meta_log_report *);
/* True if a replica is electable only on the word of an earlier process. */
bool core_has_unconfirmed_replica(struct core *);
#endif
