/* senders.h - requests that this broker sends to other brokers and to the active controller. */
#ifndef NODE_SENDERS_H
#define NODE_SENDERS_H
#include "src/api/api.h"

struct kp_create_topics_req;
struct node;

/* --- wishes.c: what the broker asks of the controller for its clients: producer ids, new topics */
enum rk_err node_wishes_id(struct api_shared *, int64_t *id);       /* of api_node */
void node_wishes_prefetch_ids(struct node *);                       /* asks for a block if few IDs are left */
void node_wishes_topic(struct api_call *, struct rk_str topic);     /* of api_node */
/* The same for the node itself: a coordinator's topic, or one for dead letters. */
void node_wishes_make(struct node *, struct rk_str topic, bool dead);
bool node_wishes_open(struct node *);
void node_wishes_free(struct node *);
/* A first block, in the batch that registers the broker. */
void node_wishes_plan_ids(struct node *, struct meta_plan *);
void node_wishes_ids_kept(struct node *, bool); /* that batch is committed, or is not */

/* --- making.c: of api_node */
void node_making_topics(struct api_call *, struct kp_create_topics_req *, int64_t pause_ms);
struct rk_str node_making_refused(struct api_call *, struct rk_str topic);
void node_making_free(struct node *);

/* --- follow.c: partitions copied from their leaders; isr.c: what their leaders here ask of the controller */
bool node_follow_open(struct node *);
void node_follow_free(struct node *);
/* A leader closed its connection under a fetch a moment ago, has not been heard since, and the image still has it as
 * alive: what is told of leaders now is likely to be wrong very soon. */
bool node_follow_doubts(struct node *, int64_t now_ms);
bool node_isr_open(struct node *);
void node_isr_free(struct node *);

/* --- txn.c, txn_ask.c: markers, and questions about transactions, carried between brokers (src/coord/txn/txn.h) */
bool node_txn_open(struct node *);  /* before core_load */
void node_txn_close(struct node *); /* nothing is under way any more: before the core's end */
void node_txn_free(struct node *);  /* after it */

/* --- share.c: share groups' coordinator and queues, and what is carried between them (src/coord/share/share.h) */
bool node_share_open(struct node *);  /* as node_txn_open */
void node_share_turn(struct node *);  /* after every round of events, before the core's flush */
void node_share_close(struct node *); /* as node_txn_close; no connection is left */

/* --- lag.c */
bool node_lag_open(struct node *);
void node_lag_close(struct node *); /* as node_txn_close */
void node_lag_ask(struct node *);   /* for ends that the metrics wanted and did not find here */
#endif
