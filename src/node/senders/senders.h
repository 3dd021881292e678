/* senders.h - requests that this broker sends to other brokers and to the active controller. */
#ifndef NODE_SENDERS_H
#define NODE_SENDERS_H
#include "src/api/api.h"

struct kp_create_topics_req;
struct node;

/* --- producer_ids.c */
bool node_producer_ids_open(struct node *);
void node_producer_ids_on_record(struct node *, int16_t type, const void *record);
void node_producer_ids_on_snapshot(struct node *);
void node_producer_ids_close(struct node *);
/* Of api_node. RK_COORDINATOR_LOAD_IN_PROGRESS: no ID is left, and a block has been requested. */
enum rk_err node_producer_ids_next(struct api_shared *, int64_t *id);
void node_producer_ids_prefetch(struct node *); /* requests a block if few IDs are left */
/* Plans the first block in the batch that registers this broker; node_producer_ids_planned reports its outcome. */
void node_producer_ids_plan(struct node *, struct meta_plan *);
void node_producer_ids_planned(struct node *, bool committed);

/* --- local_cluster.c */
struct node_link;
/* Creates *link if it is NULL, or points it at the broker's current inter-broker listener. purpose is for the client
 * ID. False: the broker has no known address. */
bool node_local_connect(struct node *, int32_t broker, const char *purpose, struct node_link **link);

/* --- auto_create.c. Each function starts a creation, unless one is in flight for the topic or a limit is reached. */
/* Of api_node: a topic that a client's request names. Created as the broker, within the client's mutation quota. */
void node_auto_create_requested(struct api_call *, struct rk_str topic);
void node_auto_create_internal(struct node *, struct rk_str topic); /* a coordinator's topic */
void node_auto_create_dead_letter(struct node *, struct rk_str topic);
/* Of api_node: created as the client. Removes the topics that it skips from the request. A topic that fails is skipped
 * for error_ttl_ms, and node_auto_create_error returns the message for that long (otherwise the null string). */
void node_auto_create_as_client(struct api_call *, struct kp_create_topics_req *, int64_t error_ttl_ms);
struct rk_str node_auto_create_error(struct api_call *, struct rk_str topic);
struct rk_usage;
void node_auto_create_recount(const struct node *, struct rk_usage *); /* adds its slots, to check the ledger */
void node_auto_create_close(struct node *);

/* --- follow.c: partitions copied from their leaders; isr.c: what their leaders here ask of the controller */
bool node_follow_open(struct node *);
void node_follow_free(struct node *);
/* A leader closed its connection under a fetch a moment ago, has not been heard since, and the image still has it as
 * alive: what is told of leaders now is likely to be wrong very soon. */
bool node_follow_doubts(struct node *, int64_t now_ms);
/* Logs the leaders that have not responded for a few seconds, at doubling intervals. */
void node_follow_log_stalls(struct node *, int64_t now_ms);
bool node_isr_open(struct node *);
int64_t node_isr_pending_ms(const struct node *); /* since when ISR changes wait for the controller; -1: none do */
void node_isr_free(struct node *);

/* --- txn.c: markers and verifications (src/core/partition/txn_world.h) */
bool node_txn_open(struct node *);  /* before core_load */
void node_txn_close(struct node *); /* before the core closes; drops pending work without callbacks */

/* --- share.c: the share coordinator, the share partitions and the requests between them (src/coord/share/share.h) */
bool node_share_open(struct node *);  /* before core_load */
void node_share_turn(struct node *);  /* after every event loop iteration, before the core's flush */
void node_share_close(struct node *); /* as node_txn_close, after the client connections have closed */

/* --- tenant_storage.c: both do nothing if repeated */
void node_tenant_storage_start(struct node *, void (*after_scan)(struct node *));
void node_tenant_storage_stop(struct node *);

/* --- clocks.c */
bool node_clocks_open(struct node *);
void node_clocks_on_record(struct node *, int16_t type, const void *record);
void node_clocks_on_snapshot(struct node *);
void node_clocks_close(struct node *);

/* --- dir_reports.c */
bool node_dir_reports_open(struct node *);
void node_dir_reports_on_record(struct node *, int16_t type, const void *record);
void node_dir_reports_on_snapshot(struct node *);
void node_dir_reports_close(struct node *);

/* --- lag.c */
bool node_lag_open(struct node *);
void node_lag_close(struct node *); /* as node_txn_close */
void node_lag_ask(struct node *);   /* requests the end offsets that the last metrics scrape lacked */
#endif
