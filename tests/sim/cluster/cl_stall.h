/* cl_stall.h - faults of single connections: stalls, late delivery and slow followers.
 *
 * A partition of the network delays everything between two nodes alike. These faults delay one kind of traffic, so
 * that a broker's AlterPartition requests, metadata, heartbeats and replica fetches overtake each other. */
#ifndef SIM_CL_STALL_H
#define SIM_CL_STALL_H
#include "tests/sim/cluster/cluster.h"

enum cl_channel {
	CL_ALTER_PARTITION, CL_METADATA_FETCH, CL_HEARTBEAT, CL_REPLICA_FETCH, CL_OTHER_REQUESTS, CL_CHANNELS
};
enum { CL_STALL_RULES = 16 };

struct cl_stalls {
	struct cl_stall_rule { /* stalls each connection on which the node sends such a request */
		int32_t node;
		enum cl_channel channel;
		struct sim_stall how;
	} rule[CL_STALL_RULES];
	uint64_t pair[CL_NODES][CL_CHANNELS][CL_NODES + 1]; /* the latest connections, by sender and destination ID */
	int64_t until_us;       /* the end of the last stall, except those of the slow follower */
	int64_t next_aimed_us;  /* no ISR change is disturbed before */
	int64_t quiet_until_us; /* no other fault strikes before, because it would end the race that is under way */
	int64_t faults_end_us;  /* the end of the fault phase, which such a race may move */
	int64_t stale_until_us[CL_NODES]; /* the end of the last stall of each node's metadata fetches */
	struct cl_node *joiner; /* the follower whose proposal was disturbed last; or NULL */
	struct cl_node *slow;   /* the slow follower; or NULL */
	int64_t slow_until_us;
};

void cl_stall(struct cl *);                         /* strikes some connection */
void cl_slow_follower(struct cl *, int64_t for_us); /* a follower keeps fetching, but gets less than is produced */
void cl_stalls_heal(struct cl *);

/* A request is about to leave the node with that ID. to is 0 for a node of another cluster. */
void cl_stall_on_request(struct cl *, uint64_t pair, int32_t from, int32_t to, enum cl_channel);
/* The request proposes an ISR. joiner is a member that the current ISR lacks, or -1. */
void cl_stall_on_proposal(struct cl *, uint64_t pair, int32_t leader, int32_t joiner);
/* The request has transaction markers. With --aim, they may arrive after those of the coordinator's successor. */
void cl_stall_on_markers(struct cl *, uint64_t pair, int32_t coordinator);
#endif
