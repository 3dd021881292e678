/* share.h - the two senders behind struct coord_share_world (src/coord/share/share.h). Private to this folder. */
#ifndef NODE_SHARE_H
#define NODE_SHARE_H
#include "src/coord/share/share_state.h"
#include "src/node/inside.h"
#include "src/node/senders/sender.h"
#include "src/node/senders/senders.h"

enum {
	NODE_SHARE_DEADLINE_MS = 30000,
	NODE_SHARE_CHECK_MS = 250,
	NODE_SHARE_BACKOFF_MIN_MS = 4,
	NODE_SHARE_BACKOFF_MAX_MS = 250,
};

struct node_share { /* allocated on first use */
	struct node_sender state, dead_letters;
	struct rk_map last_ops; /* the newest operation of each key, except summaries */
	struct rk_say_limit timeouts;
};

struct node_share_op { /* one operation on the state of one share partition */
	struct node_item item;
	struct rk_node node;                   /* in last_ops */
	struct coord_share_ask *ask;           /* NULL: cancelled in flight; it only holds back the next operation */
	struct node_share_op *previous, *next; /* of the same key; only the first is scheduled */
	bool ordered;                          /* false for summaries */
	bool executed;                         /* by the local coordinator: job has the result, or will */
	struct coord_share_key key;            /* its group points into name */
	struct rk_str name;                    /* the coordinator key */
	struct coord_share_job job;
	struct rk_arena arena;
};

/* share.c. The partition's leader; -1: it has none. */
int32_t node_share_leader(struct node *, struct core_topic *, int32_t partition);

/* share_persister.c */
extern const struct node_sender_kind node_share_state_kind;
void node_share_op_start(struct node_share *, struct coord_share_ask *);
void node_share_op_cancel(void *node, struct coord_share_ask *);
/* Reports the result of an attempt. The operation is retried, or finished and freed. state may be NULL. */
void node_share_op_result(struct node_share_op *, enum rk_err, struct rk_str message,
    const struct coord_share_state *state);

/* share_requests.c: build and on_response of node_share_state_kind */
void node_share_build(struct node_batch *);
void node_share_on_response(struct node_batch *, const void *response);

/* dead_letters.c */
extern const struct node_sender_kind node_dead_letter_kind;
void node_dead_letter_start(struct node_share *, struct coord_share_post *);
void node_dead_letter_cancel(void *node, struct coord_share_post *);
#endif
