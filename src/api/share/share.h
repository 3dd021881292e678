/* share.h - what ShareFetch and ShareAcknowledge do alike: who is let in, acknowledgements, an answer's partitions. */
#ifndef API_SHARE_H
#define API_SHARE_H
#include "protocol/gen/describe_share_group_offsets.h"
#include "src/api/cluster.h"
#include "src/coord/share/queue.h"

struct api_share;
struct api_share_part { /* what an answer says of one partition */
	struct rk_uuid topic;
	int32_t partition;
	int32_t place; /* among the parts, as they were added */
	enum rk_err err, ack_err;
	struct rk_str ack_why;
	int32_t leader, leader_epoch; /* where one of the two says that it is another; else 0, 0, as Kafka has it */
	struct coord_seat *seat;      /* of a fetch, with what it has picked there */
	struct coord_pick pick;
	struct core_partition *at; /* what its acknowledgements are for; NULL: there are none that could count */
	const struct coord_ack *ack;
	int32_t acks;
	struct api_share *share;
	struct coord_acker acker;
};

struct api_share { /* one request; in its arena */
	struct api_call *call;
	struct api_share_part *part;
	int32_t parts, cap;
	uint32_t visit;
	int32_t waits;                     /* parts whose acknowledgements are being written */
	void (*acked)(struct api_share *); /* none is any more */
	bool idle;                         /* as coord_acker has it */
	struct rk_uuid asked;              /* the topic that the last right was asked for, and what came of it */
	bool allowed;
	struct api_broker *leader; /* those that parts name, each once */
	int32_t leaders;
};

/* Kafka's checks of a request as a whole, before its session is looked at. */
rk_must_use enum rk_err api_share_admit(struct api_call *, struct rk_str group, struct rk_str member);
bool api_share_room(struct api_share *, int64_t parts); /* once; false: the arena is over */
struct api_share_part *api_share_add(struct api_share *, struct rk_uuid topic, int32_t partition);
bool api_share_may(struct api_share *, struct rk_uuid topic); /* READ; true of one that nobody knows */
/* Adds a part with one partition's acknowledgements, as they came. renews: the request says that there may be such. */
void api_share_note(struct api_share *, struct rk_uuid topic, int32_t partition, const struct coord_ack *,
    int32_t count, bool renews);
/* After the last of them, in the same event. Of a partition that has some twice none count. */
void api_share_ack(struct api_share *, struct coord_session *);
void api_share_unwait(struct api_share *); /* acked is not called */
/* Nothing is waited for any more: the parts are sorted, each partition has one, and other leaders are named. Returns
 * how many topics they are of. */
int32_t api_share_settle(struct api_share *);

/* --- share_records.c */
/* DescribeShareGroupOffsets with in_flight, which is ours: asked of a partition's leader. */
enum api_fate api_share_records(struct api_call *, const struct kp_describe_share_group_offsets_req *,
    struct kp_describe_share_group_offsets_res *);
#endif
