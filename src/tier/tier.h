/* tier.h - tiered storage on one broker (doc/internals/tiering.md). src/node supplies the connections. */
#ifndef TIER_H
#define TIER_H
#include "src/core/core.h"

struct st_remote;
struct tier;

/* Each lane has its own connection to a broker, so that no request waits behind a fetch. */
enum tier_lane { TIER_LANE_FETCH, TIER_LANE_PRODUCE, TIER_LANE_OFFSETS, TIER_LANES };
enum { TIER_CONTROLLER = -2 };

struct tier_call {
	int32_t broker; /* another broker, or TIER_CONTROLLER */
	enum tier_lane lane;
	int16_t key, min_version, max_version;
	const void *request;
	void (*done)(struct tier_call *, enum rk_err, const void *response); /* from the loop */
	void *pending;                                                       /* the transport's; NULL: not in flight */
};

struct tier_transport {
	bool (*start)(struct tier_transport *, struct tier_call *); /* false: the broker has no known address */
	void (*cancel)(struct tier_transport *, struct tier_call *); /* done is not called; harmless if not in flight */
	/* Applied batches of this node's metadata log, from the offset or else from the log's start. Empty: there are none. */
	struct rk_str (*read_metadata)(struct tier_transport *, int64_t offset, uint32_t max_bytes, struct rk_arena *);
	uint32_t (*metadata_crc)(struct tier_transport *, int64_t offset); /* of the batch before the offset; 0: unknown */
};

/* Before core_load. Takes over the remote storage; the other arguments outlive the result. */
struct tier *tier_new(struct core *, struct st_remote *, struct tier_transport *, const char *cluster_id);
void tier_start(struct tier *);           /* the broker has become ready */
void tier_leaders_changed(struct tier *, const struct rk_uuid *topic); /* NULL: of any topic */
void tier_metadata_changed(struct tier *);                             /* a topic or a config */
void tier_renew_claim(struct tier *); /* a broker has registered, or a tiered topic's retention may have changed */
void tier_config_changed(struct tier *, struct rk_str topic, struct rk_str key); /* a null topic: of brokers */
void tier_topic_removed(struct tier *, struct rk_uuid);                /* its RemoveTopicRecord was applied */
int64_t tier_segment_bytes(const struct tier *); /* what its remote segments count as client state; NULL: 0 */
void tier_free(struct tier *);            /* before core_free; writes nothing */

/* Other values than the defaults are for tests, whose segments are small. */
extern uint32_t tier_block_bytes;      /* the usual size of a fast reader's downloads */
extern uint32_t tier_snapshot_records; /* the least number of records between two snapshots; segments in a slice */
#endif
