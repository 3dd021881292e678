/* shared_retention.h - the retention of a partition, whose replicas all delete what its leader has deleted.
 *
 * A limit or cleanup policy that the topic does not set can differ between brokers. The longest retention among the
 * replicas applies, so that one broker with a wrong default does not delete the history as the leader. */
#ifndef CORE_SHARED_RETENTION_H
#define CORE_SHARED_RETENTION_H
#include "src/core/core.h"

struct st_rules core_shared_retention(const struct core_partition *);
#endif
