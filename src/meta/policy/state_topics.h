/* state_topics.h - the topics in which brokers keep the state of groups, transactions and remote storage.
 *
 * No admin request loses that state by accident. A key's hash selects its partition, so such a topic gets no further
 * partitions. It is deleted only by a request that has nothing but its ID, which no pattern yields. Brokers refuse
 * DeleteRecords for it, and ignore its cleanup.policy and retention (src/core/topic_config.c). */
#ifndef META_STATE_TOPICS_H
#define META_STATE_TOPICS_H
#include "src/meta/meta.h"
#include "storage/remote/segment.h"

static inline bool
meta_topic_holds_state(struct rk_str name)
{
	return meta_topic_internal(name) || rk_str_is(name, ST_REMOTE_TOPIC);
}
#endif
