/* liveness_in.h - what the files of this folder share. */
#ifndef NODE_LIVENESS_IN_H
#define NODE_LIVENESS_IN_H
#include "protocol/gen/ping.h"
#include "src/node/client/client.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness.h"
#include "src/node/liveness/verdict.h"
#include "src/node/quorum/quorum.h"

enum { NODE_FORGET_MS = 30000 }; /* a voter forgets a node this long after its last ping */
enum { NODE_WATCHED_MAX = 4096 }; /* a further node is never reported */
enum { NODE_PEERS_MAX = 2000 };   /* brokers in each list of a ping */

struct node_pinged { /* another voter */
	struct node *node;
	int32_t id;             /* -1: the slot is free */
	struct node_link *link;
	struct node_ask ask;
	struct kp_ping_req req;
	struct rk_arena arena;  /* the request's */
	int64_t sent_ms;
	int64_t promised_ms;    /* it reports this node no earlier; INT64_MAX: not before another ping */
	int64_t responded_ms;   /* its latest response; before the first, when it became a voter here */
	bool takes_part;        /* it has said so: it is no Kafka node or older release, and has no timeout set */
};

struct node_pings {
	struct node *node;
	bool configured;        /* the operator has set a timeout: this node takes no part */
	bool kafka_broker;      /* one is registered */
	bool brokers_changed;   /* since kafka_broker was computed */
	bool started;           /* the node has been ready */
	bool enabled;           /* no part of the cluster is known to need Kafka's timeouts */

	/* The sender. */
	struct rk_timer round;
	int64_t round_ms;       /* when the latest round began */
	struct node_pinged pinged[NODE_VOTERS_MAX];
	uint32_t voters;        /* in that round */
	bool votes;             /* this node was one of them */
	int64_t lease_end_ms;
	int64_t replicates_until_ms; /* for the watchdog */
	uint8_t backoff;        /* how often the lease has been doubled */
	int64_t backoff_ms;     /* when that last changed */

	/* The voter. */
	struct rk_map watched;  /* by node ID */
	struct rk_list watch_list;
	int64_t awake_ms;       /* when this node was last known to run */
	int64_t backlog_ms;     /* until then it reads the pings of a long stall, and watches none of their senders */
	struct rk_timer leader_due; /* the end of the promise to the quorum's leader */
	int32_t leader, leader_epoch;

	/* Impairments. */
	struct node_own_disks {
		struct node_disk_watch metadata, *dir; /* dir: one for each log directory */
		uint32_t rounds;
		struct meta_impaired impaired;
		int64_t led_ms;         /* when the quorum last had a leader */
		int64_t resign_from_ms;
		struct node_backoff resignations;
	} disks;
	struct rk_list probes;  /* reach.c */
	struct rk_map census;   /* by node ID */
	struct rk_list census_list;
	uint32_t excluded_dirs; /* in the census */
	int64_t exclusions_ms;  /* when the core last got the exclusions of the quorum's leader */
};

/* ping.c */
void node_liveness_pinged_by(struct node_pings *, int32_t id);

/* witness.c */
void node_witness_init(struct node_pings *);
void node_witness_free(struct node_pings *);
void node_witness_begin_round(struct node_pings *, bool voters_changed);
void node_witness_note_peers(struct node_pings *, const struct kp_ping_req *);
/* Counts the response of the voter in that slot to a ping of the current round. */
void node_witness_count(struct node_pings *, uint32_t slot, const struct kp_ping_res *);

/* own_disks.c */
void node_own_disks_report(struct node_pings *, struct kp_ping_req *); /* once in each round */
void node_own_disks_judge(struct node_pings *);                        /* tells the quorum */

/* reach.c */
void node_reach_report(struct node_pings *, struct kp_ping_req *); /* once in each round */
void node_reach_free(struct node_pings *);

/* census.c */
void node_census_note(struct node_pings *, const struct kp_ping_req *); /* also this node's own ping */
void node_census_round(struct node_pings *);
bool node_census_spares_this_voter(const struct node_pings *, int32_t hung_ms);
void node_census_list(const struct node_pings *, struct kp_ping_res *, struct rk_arena *);
void node_census_apply(struct node_pings *, const struct kp_ping_res *); /* of the quorum's leader */
void node_census_free(struct node_pings *);
#endif
