/* periods.h - a topic's earlier values of delete.retention.ms, for the mirrors that copy it.
 *
 * The current configs do not show whether tombstones were removed while a mirror was behind. So each change of that
 * config or of cleanup.policy ends a period. Every node derives the periods from the log, and snapshots carry them in
 * the TopicRecord, oldest first, as pairs of int64: end_ms and retention_ms. Bit i of a final byte is the
 * default_policy of period i. Earlier releases ignore or drop that byte, so the periods count as compacted. */
#ifndef META_PERIODS_H
#define META_PERIODS_H
#include "src/meta/image.h"

enum { META_PERIODS_MAX = 8, META_PERIOD_BYTES = 16, META_PERIODS_ROW_MAX = META_PERIODS_MAX * META_PERIOD_BYTES + 1 };

struct meta_periods {
	struct meta_period {
		int64_t end_ms;
		int64_t retention_ms; /* -1: the default in the broker's file; INT64_MAX: the topic was not compacted */
		bool default_policy;  /* it was compacted only if the broker's own log.cleanup.policy says so */
	} at[META_PERIODS_MAX];
	int32_t count;
};

struct meta_periods meta_periods_of(const struct meta_view *, struct rk_uuid topic);
struct meta_key meta_periods_key(struct rk_uuid topic); /* in META_NODE */
void meta_periods_put(struct st_txn *, struct rk_uuid topic, struct rk_str row); /* an empty row deletes them */
void meta_periods_note(struct st_txn *, const struct kp_config_record *, int64_t date_ms); /* before it is applied */
#endif
