/* state.h - the state that the files of this folder share. */
#ifndef NODE_HEALTH_STATE_H
#define NODE_HEALTH_STATE_H
#include "src/node/health/health.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"

enum { NODE_HEALTH_IDS_MAX = 100, NODE_HEALTH_TEXT = 700 };

struct node_health_counts {
	uint32_t brokers, fenced;
	int32_t fenced_id[NODE_HEALTH_IDS_MAX]; /* the lowest */
	uint64_t partitions, offline, under_replicated, under_min_isr, under_min_racks;
};

struct node_health {
	struct node *node;
	struct node_health_host host; /* all NULL in the simulator */
	bool served; /* a controller is ready only while it knows a leader */
	bool fenced_in_image;
	bool fenced; /* the broker was fenced after it had become ready */
	char why[NODE_HEALTH_TEXT];

	struct node_health_counts counts; /* of the last complete pass */
	bool changed;                     /* the metadata has changed since that pass began */
	/* A pass is in progress while the timer is set. */
	struct rk_timer timer;
	struct rk_list waits;
	struct node_health_counts partial;
	char topic[256]; /* the pass continues at this topic */
	int32_t partition;
};

/* Writes a sentence about a quorum without a known leader, such as "... 1 of 3 voters is reachable ...". */
void node_health_no_leader(const struct node_quorum_status *, char *text, size_t size);
/* The first listener with an expired certificate, or NULL. */
const char *node_health_expired_listener(const struct node *);
#endif
