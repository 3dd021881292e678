/* controller.h - the active controller, and the channel that takes this node's requests to it. */
#ifndef NODE_CONTROLLER_H
#define NODE_CONTROLLER_H
#include "base/list.h"
#include "base/lately.h"
#include "src/api/api.h"
#include "src/node/client/client.h"

struct kp_envelope_req;
struct kp_envelope_res;
struct node_conn;

/* Something for the active controller to plan; its done comes when the records are committed. */
struct node_errand {
	struct rk_list link;
	void (*plan)(struct node_errand *, struct meta_plan *);
	/* RK_OK: committed and applied here. RK_NOT_CONTROLLER: leadership was lost, nothing happened. */
	void (*done)(struct node_errand *, enum rk_err);
	int64_t (*resume_ms)(struct node_errand *); /* it is not planned before that time; may be NULL */
	int64_t since_ns; /* it has waited */
	int64_t applied_ns; /* in done after RK_OK: its share of the time that its batch took to apply */
	uint32_t weight;    /* for that share: its records, and 1 */
	bool dropped; /* set by plan: nothing of what it planned is kept */
	bool planned; /* it is in a batch under way */
};

struct node_control {
	struct rk_list waiting;   /* errands not yet planned */
	struct rk_list planned;   /* in the batch under way */
	struct rk_list later;     /* they join waiting when the timer fires */
	struct rk_timer later_timer;
	struct meta_plan plan;
	struct rk_arena arena;    /* the batch's */
	struct rk_str batch;      /* its bytes; len -1: no batch under way */
	int64_t planned_ms;       /* when it was appended */
	int64_t proof_ms;         /* the same of the last one that was committed: then, this node led for certain */
	int64_t end_offset;       /* the batch is committed when the high watermark reaches it */
	/* for the metrics */
	int64_t planned_ns;
	struct rk_times waits, takes, commits; /* of errands until they are planned, and in it; of batches */
	uint64_t unclean;         /* elections that were committed */
};

/* --- control.c */
bool node_control_open(struct node *);
void node_errand_add(struct node *, struct node_errand *);
void node_errand_first(struct node *, struct node_errand *); /* before all that wait */
void node_errand_later(struct node *, struct node_errand *); /* from its done: once more, in a later turn */
/* Takes it back: true, done will not be called; false: it is in a batch under way, done will be. */
bool node_errand_recall(struct node *, struct node_errand *);
/* Too little space is left where the metadata is for it to grow (or, removal, even to shrink). */
bool node_control_scarce(struct node *, bool removal, uint64_t batch_bytes);
void node_control_run(struct node *);                         /* plans what waits, when it may */
/* The high watermark reached high: when it covers the batch under way it is taken in, and *applied moves. */
void node_control_committed(struct node *, int64_t high, int64_t *applied);
void node_control_lost(struct node *);                        /* this node no longer leads */
bool node_control_owns(const struct node *, int64_t offset);  /* the batch under way begins there */
bool node_control_busy(const struct node *);                  /* a batch is under way */
void node_control_free(struct node *);

/* --- desk.c: requests of this node to the active controller, wherever that is */
/* As node_link_ask, to whoever leads the quorum: this node's own controller (then nothing touches a socket), or
 * another node's controller listener. While there is no leader it waits; an answer NOT_CONTROLLER, a connection that
 * breaks or a new leader make it look again, until timeout_ms is over (INT64_MAX: never). */
void node_desk_ask(struct node *, struct node_ask *, int16_t key, int16_t min, int16_t max, const void *req,
    int64_t timeout_ms);
void node_desk_forget(struct node *, struct node_ask *); /* done is not called; harmless when nothing is under way */
void node_desk_moved(struct node *);       /* another leader, or none */
bool node_desk_refused(const struct node *); /* nobody listens where the leader was, when it was last tried */
bool node_desk_lacks(const struct node *, int16_t key); /* the leader is known not to serve that API */
bool node_desk_open(struct node *);
void node_desk_free(struct node *);

/* --- envelope.c */
/* Fills in an Envelope for a client's request frame. The Envelope borrows from the frame and the principal. */
void node_forward_pack(struct kp_envelope_req *, struct rk_str frame, const struct access_who *, struct rk_arena *);
/* The error for the client if the Envelope brought no response; otherwise RK_OK. */
enum rk_err node_forward_error(const struct kp_envelope_res *);

/* --- sessions.c: the active controller's soft state of brokers */
bool node_sessions_open(struct node *);
void node_sessions_free(struct node *);
void node_sessions_lead(struct node *, int32_t before); /* active now: fresh sessions; before led until now, or -1 */
void node_sessions_lost(struct node *);
void node_sessions_beat(struct api_call *, const struct kp_broker_heartbeat_req *); /* of api_node */
void node_sessions_gone(struct node *, struct node_conn *); /* the connection broke or was closed */
void node_sessions_silent(struct node *, int32_t id);      /* node->on_silent */
struct meta_sessions *node_sessions_of(struct node *);  /* for plans */

/* --- active.c: the active controller's clockwork */
bool node_active_open(struct node *);
void node_active_free(struct node *);
void node_active_turn(struct node *);      /* after every round of events */
void node_active_heard(struct node *, int16_t type, const void *record);
bool node_active_is(const struct node *);  /* this is the active controller, and the image had all of the log then */
bool node_active_others(struct node *);    /* some other node is registered */
bool node_active_company(const struct node *); /* the active controller has seen one */

/* --- moves.c and move_*.c: repair and balancing (moves.h) */
bool node_moves_open(struct node *);
void node_moves_on_record(struct node *, int16_t type, const void *record);
void node_moves_end_of_turn(struct node *);
void node_moves_close(struct node *);
struct rk_cluster_row;
void node_moves_metrics(const struct node *, struct rk_cluster_row *);
/* Both are of api_node. */
enum rk_err node_moves_describe(struct api_call *, const struct kp_describe_moves_req *,
    struct kp_describe_moves_res *);
enum rk_err node_moves_on_report(struct api_call *, const struct kp_report_log_dirs_req *,
    struct kp_report_log_dirs_res *);

/* --- roles.c: what a node says of itself; the registration of its controller */
struct kp_controller_registration_req;
struct kp_broker_registration_req;
void node_say_controller(struct node *, struct kp_controller_registration_req *, struct rk_arena *);
void node_say_broker(struct node *, int64_t previous_epoch, struct kp_broker_registration_req *, struct rk_arena *);
bool node_controller_open(struct node *);
void node_controller_turn(struct node *);  /* after every round of events: it says who it is, until the image has it */
void node_controller_heard(struct node *, int16_t type, const void *record); /* a committed record */
void node_controller_free(struct node *);
#endif
