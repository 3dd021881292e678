/* truncate.h - how a follower drops records that its leader does not have.
 *
 * Records that were committed, or may have been, are set aside (storage/integrity/aside.h). A follower cannot tell an
 * unclean election that happened while it was down from a leader that lost records, so it sets them aside in both
 * cases. */
#ifndef CORE_TRUNCATE_H
#define CORE_TRUNCATE_H
#include "src/core/core.h"

/* As st_log_truncate. If the records cannot be set aside, the log is unchanged and the caller retries later. */
rk_must_use enum rk_err core_truncate(struct core_partition *, int64_t offset);
/* As st_log_restart, for a leader whose log starts after this replica's end. */
rk_must_use enum rk_err core_truncate_all(struct core_partition *, int64_t start);
#endif
