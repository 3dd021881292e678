/* cl_share.h - a share group in cluster_sim: what its files have in common. See cluster.h. */
#ifndef SIM_CL_SHARE_H
#define SIM_CL_SHARE_H
#include "tests/sim/cluster/cluster.h"

#define CL_SHARE_GROUP "q"
#define CL_SHARE_DEAD "dlq.q"
enum { CL_WORKERS = 4, CL_HELD = 200, CL_SHARE_TIMEOUT = 5 * SECOND };

struct cl_held { /* a record that a worker was given and has not acknowledged */
	int64_t offset;
	int16_t deliveries;
	int8_t type; /* enum coord_ack_type: what it says of it in the request under way; -1: nothing */
	bool data;   /* false: a marker */
};
struct cl_line { /* a worker's session at one node */
	struct cl_worker *worker;
	int32_t node;   /* index */
	int32_t epoch;  /* of its next request */
	uint32_t name;  /* in its member id, which is the session's alone unless it is used again */
	bool seated[CL_PARTS];
	struct cl_held held[CL_PARTS][CL_HELD]; /* ascending */
	int32_t helds[CL_PARTS];
};
struct cl_worker { /* a share consumer */
	struct cl_client client, beats; /* a fetch that waits holds up its connection */
	uint32_t number, life;
	char id[32];
	int32_t node, epoch; /* its coordinator (index; -1: not known); in the group */
	int64_t told_us;
	bool reads[CL_PARTS];
	struct cl_line line[CL_NODES];
};

struct cl_record { /* all that is known of one offset */
	uint32_t takes;
	int16_t deliveries;     /* the most that it has had */
	int32_t epoch;          /* the highest leader epoch in which it was handed out */
	uint32_t holder;        /* name of the session that got it last in that epoch; 0: that has let go of it */
	const void *core;       /* of the node, and */
	uint32_t life;          /* its life, where that was */
	int64_t until_us;       /* its lock cannot be over before */
	uint8_t said;           /* 1 << each type that anybody has sent for it */
	bool finished;          /* an acceptance or a rejection was answered, */
	int16_t released;       /* or a release after so many deliveries, */
	int32_t finished_in, released_in; /* by a leader of no higher epoch than this */
	bool lettered;          /* its dead letter is in the topic */
};
struct cl_records {
	struct cl_record *at;
	uint32_t count, cap;
	int64_t lag; /* as it was told last */
};

struct cl_reset { /* the other group */
	struct cl_client client;
	int32_t node, leader;       /* its coordinator, and who leads its partition (indexes; -1: not known) */
	int step;
	int64_t start;              /* as it is to be told */
	int64_t began_us, whole_us; /* when this round began; and the last that was as expected */
	uint32_t rounds;
	bool unsure;                /* some request has failed */
};

struct cl_share {
	struct cl *cl;
	struct cl_worker worker[CL_WORKERS];
	struct cl_client admin;
	struct cl_reset reset;
	int32_t node;           /* the coordinator that the admin knows */
	struct cl_records part[CL_PARTS];
	struct cl_topic state, dead;
	bool *reused;           /* by name */
	uint32_t names, name_cap;
	uint32_t takes, again, acks, letters; /* records */
};

/* cl_share.c */
void cl_share_find(struct cl_client *, struct rk_str group, cl_done *, void *arg);
int32_t cl_share_found(const struct cl *, const void *res); /* the coordinator in that answer (index); -1: none */

/* cl_share_reset.c */
void cl_reset_start(struct cl *, struct cl_reset *);

/* cl_share_fetch.c */
void cl_line_start(struct cl_worker *, int32_t node);
void cl_line_forget(struct cl_line *); /* its process has died */

/* cl_share_check.c */
void cl_share_watched(struct cl_share *); /* whose records the nodes hand out; NULL: nobody's */
uint32_t cl_share_name(struct cl_share *);
void cl_share_says(struct cl_line *, int32_t partition, const struct cl_held *);    /* a request leaves with this */
void cl_share_granted(struct cl_line *, int32_t partition, int64_t asked_us);      /* its answer leaves the node */
#endif
