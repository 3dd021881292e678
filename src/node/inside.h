/* inside.h - what the files of src/node share: the node, its connections, its controller's queue. */
#ifndef NODE_INSIDE_H
#define NODE_INSIDE_H
#include "base/list.h"
#include "src/access/quota/quota.h"
#include "src/api/api.h"
#include "src/config/config.h"
#include "src/coord/share/share.h"
#include "src/core/core.h"
#include "src/node/node.h"
#include "src/node/client/client.h"
#include "src/node/quorum/takeover.h"
#include "storage/dir/dir.h"

/* Requests of one connection that may be under way at once, and the bytes of them past which no further one
 * is read: only writes go ahead of an answer (serve.c), so that one sync serves several of them. */
enum { NODE_CALLS_MAX = 64, NODE_AHEAD_BYTES = 4 << 20 };
enum { NODE_CALL_BYTES = 5 << 10 }; /* charged to the memory budget for a call and its arena's first block */

struct node_conn {
	struct rk_list link; /* in node->conns */
	struct node *node;
	struct rk_conn *conn;
	uint32_t listener;
	struct access_who *who; /* the client; its calls hold it too */
	struct access_who *visitor; /* whose its next request is (visit.h); NULL: the client's */
	struct node_login *login; /* NULL: its listener has no logins */
	struct rk_list calls;   /* under way, in order of arrival */
	struct rk_list sending; /* answered, not yet gone */
	uint32_t count;         /* of both */
	uint64_t bytes;         /* of their frames */
	uint32_t metered[2];    /* places of its principal and its client id: meter.c */
	struct node_call *held; /* waits its turn: behind Produce, or for the node to be ready, or to be heard again */
	struct rk_timer silent; /* until then a quota has it wait, and nothing of it is read */
	struct node_verdict *verdict; /* by which limits: relent.c */
	struct node_software *software; /* what it said that it is: calls.c; NULL: not known */
	struct rk_list deferred; /* in node->deferred while held, not yet decoded, or sliced waits for memory: budget.c */
	struct node_call *sliced; /* its response is partly built, and next_slice continues it */
	void (*next_slice)(struct api_call *);
	bool classified;        /* it is known whether the peer is another node */
	bool light;             /* the time of its last request that was counted throttled nobody */
	bool reading;           /* the host may give us a frame */
	bool closing;
};

/* Something for the active controller to plan; its done comes when the records are committed. */
struct node_errand {
	struct rk_list link;
	void (*plan)(struct node_errand *, struct meta_plan *);
	/* RK_OK: committed and applied here. RK_NOT_CONTROLLER: leadership was lost, nothing happened. */
	void (*done)(struct node_errand *, enum rk_err);
	int64_t since_ns; /* it has waited */
	bool dropped; /* set by plan: nothing of what it planned is kept */
	bool planned; /* it is in a batch under way */
};

/* A call is read; in its handler; waits for others; has its answer; that is on its way. */
enum node_stage { NODE_WAITS, NODE_RUNS, NODE_RESTS, NODE_ANSWERED, NODE_LEAVES, NODE_STAGES };
struct node_timing { /* calls.c */
	int64_t began_ns[NODE_STAGES];
	int32_t throttle_ms;
	uint8_t stage;
	uint8_t weight; /* for how many its times stand; 0: no clock is looked at */
	bool counted;
};

struct node_call {
	struct api_call api;
	const struct api_row *row;
	struct node_errand errand; /* CONTROL rows */
	struct node_conn *conn;    /* NULL once it is gone, and of one that came in an Envelope */
	struct node_call *outer;   /* the Envelope it came in */
	struct node_ask ask;       /* it is on its way to the active controller in an Envelope: forward.c */
	struct rk_timer soon;      /* it came in an Envelope and runs when that one's handler has returned */
	bool passed;               /* out holds the answer's bytes already */
	struct node *node;
	struct rk_list link;       /* in conn->calls or conn->sending */
	void *frame;
	uint32_t len;              /* of the frame */
	struct rk_out out;
	uint64_t sent;             /* bytes of the answer that went to the connection */
	bool done;
	bool weighed;              /* its time was asked for already: a fetch, before its answer was made */
	int64_t took_ns;           /* of the core's thread, and not counted yet, while it has no connection */
	struct node_timing timing;
};

struct node_control {
	struct rk_list waiting;   /* errands not yet planned */
	struct rk_list planned;   /* in the batch under way */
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

struct node_broker;
struct node_quorum;
struct node_desk;
struct node_sessions;
struct node_active;
struct node_wishes;
struct node_controller;
struct node_dirs;
struct node_follow;
struct node_isr;
struct node_txn;
struct node_txn_asks;
struct node_lag;
struct node_share;
struct node_delegated;
struct node_meter;

struct node {
	struct rk_env *env;
	struct conf *conf;
	struct rk_timers timers;
	struct meta_image *image;
	struct core *core;
	struct api_shared shared;
	struct node_quorum *quorum;
	struct node_control control;
	struct node_broker *broker;
	struct node_desk *desk;
	struct node_sessions *sessions;
	struct node_active *active;
	struct node_wishes *wishes;
	struct node_making *making; /* NULL: nothing was asked for yet */
	struct node_controller *controller;
	struct rk_uuid incarnation; /* of this process */
	struct rk_uuid broker_incarnation; /* the same, unless it goes on under another name (pledge.c) */
	struct node_dirs *dirs_told;
	struct node_follow *follow; /* NULL: no partitions are followed here */
	struct node_isr *isr;
	struct node_txn *txn;           /* NULL: no broker */
	struct node_txn_asks *txn_asks;
	struct node_lag *lag;           /* NULL: no broker */
	struct coord_share_world share_world;
	struct node_share *share;       /* NULL: no share group has asked for anything */
	struct node_delegated *delegated; /* NULL: nobody has logged in by a delegation token */
	struct st_dir **dir;
	struct st_dir_opened *dir_opened;
	uint32_t dirs;
	char cluster_id[64];
	struct node_found kafkas; /* what the start found of Apache Kafka's metadata log */
	struct rk_list conns;
	struct rk_list wastes;    /* memory that workers give back (waste.c) */
	struct rk_list deferred[2]; /* connections, of small requests and of others; valid while env->budget.deferred > 0 */
	uint8_t deferred_next;    /* the list whose turn it is (budget.c) */
	struct node_call *large;  /* the latest request that may have a large response, until that has been sent */
	struct rk_timer deferred_turn;
	struct rk_say_limit refusals;
	struct rk_list wires;     /* connections we made (peer.c) */
	struct node_kept *told;   /* the answer that somebody is being told of; NULL: none */
	uint64_t connections;     /* open */
	uint64_t requests;
	struct rk_say_limit odd_frames, full_disk, own_logins;
	struct rk_say_limits refused_logins;
	struct node_logins *logins; /* count.c */
	struct node_calls *calls;   /* NULL: none was counted */
	int64_t counted_ms;
	struct node_meter *meter; /* NULL: no broker */
	struct node_call *spare;  /* calls kept for reuse */
	uint32_t spares;
	struct access_locals *locals[CONF_LISTENERS]; /* the same of Kerberos principals (ticket.c) */
	struct access_subjects *subjects[CONF_LISTENERS]; /* rules for names; NULL: the listener has no use for them */
	struct rk_say_limit no_names;
	struct node_tokens *tokens; /* NULL: none is good, and this node has none */
	bool ready;               /* clients may be served */
	bool acls_read;           /* all that were committed when this node came: they decide (book.c) */
	struct node_addresses *addresses; /* NULL: nobody wants to hear of their limits */
	struct rk_list asking;    /* quotas of hosts whose names are being looked up: hosts.c */
	bool credentials_changed; /* since the last turn a SCRAM credential or a token may have ended (login.c) */
	bool acls_held;           /* an ACL came since the last metadata transaction began or ended */
	bool quotas_held;         /* as acls_held, of a quota (quotas.c) */
	bool limits_changed, topics_changed; /* since the last turn: a quota of whomever, of a topic */
	bool leaving;             /* a stop was asked for: leaderships go to others first, clients are still served */
	bool stopping, failed;
	bool ended;               /* the stop is done: whatever still comes is not heard */
	int64_t started_ms;
	int64_t lease_ms;         /* node_broker_lease is to be asked from then on */
	rk_done *stopped;
	void *stopped_arg;
	struct rk_timer stop_timer;
	int64_t leave_ms;         /* when the stop was asked for */
};

/* --- serve.c */
void node_serve_answer(struct node_call *, enum api_fate);
void node_serve_finish(struct api_call *); /* of api_node, as the next */
void node_serve_pass(struct api_call *);
void node_serve_forget(struct api_call *); /* abandon, of a call that waits for its timer soon */
void node_serve_ready(struct node *);      /* lets in what came before the node was ready */
void node_serve_run(struct node_call *);   /* by its row, from a new beginning */
void node_serve_read_on(struct node_conn *); /* lets the next request in when those under way, and quotas, allow it */
void node_serve_deferred(struct node_conn *); /* decodes and starts the request that waited for memory */
void node_serve_free(struct node *);
struct node_call *node_call_take(struct node *); /* NULL: no memory */
void node_call_drop(struct node_call *);

/* --- budget.c: the node's part of the memory budget */
bool node_budget_defers(struct node_call *);   /* before decoding. True: it is held until node_serve_deferred */
/* Of api_node: node_serve_charged, at once or when there is memory for the next slice of the response. */
void node_budget_slice(struct api_call *, void (*work)(struct api_call *));
void node_budget_answered(struct node_call *); /* its response is encoded */
void node_budget_refused(struct node_call *);  /* its arena reached the ceiling: says so, and closes the connection */
void node_budget_classify(struct node_conn *, struct rk_str client_id); /* exempts the connections of other nodes */
void node_budget_forget(struct node_conn *);   /* the connection is gone */
void node_budget_turn(struct node *);          /* after every round of events */

/* --- waste.c */
void node_waste(struct node *, void *frame, uint32_t len); /* frees what the world gave for a request */
void node_waste_free(struct node *);

/* --- throttle.c: quotas act */
/* The core works on it from now on, and then again on what was before it. */
int64_t *node_time_on(struct node_call *);
void node_time_back(struct node *, int64_t *before);
void node_time_end(struct node_call *); /* it has left: what it took since its answer counts, too */
/* Before its answer is written: what it took is counted, the answer tells for how long its client is to be silent, and
 * its connection is not read for so long. */
void node_throttle(struct node_call *, enum api_fate);
void node_throttle_open(struct node_conn *);
bool node_throttled(const struct node_conn *);
bool node_throttle_fetch(struct api_call *, uint64_t bytes);          /* of api_node, as the next */
bool node_throttle_changes(struct api_call *, int32_t partitions);

/* --- relent.c: quotas that are raised free whom they silenced */
/* They are silenced by the limits that there are now; topic: by one of a topic. */
void node_relent_note(struct node_conn *, struct quota_who, bool topic);
void node_relent_forget(struct node_conn *);
void node_relent_turn(struct node *);

/* --- hosts.c: quotas of hosts by name */
bool node_hosts_wait(struct node_call *); /* true: it runs again when its names have been looked up */
void node_hosts_free(struct node *);      /* when no connection is left */

/* --- who a new connection is (who.c) */
bool node_who_open(struct node *); /* false: a rule for names is wrong, which was said */
void node_who_close(struct node *);
/* Held once. NULL: its certificate makes no user here, which was said; it is not to be served. */
struct access_who *node_who(struct node *, const struct rk_conn *, uint32_t listener);
struct access_who *node_who_of(struct node *, const char *subject, const char *peer, uint32_t listener); /* the same */

/* --- visit.c: true, the call vouches for a visitor, or is none that a visitor may make, and is answered */
bool node_visit_takes(struct node_call *);

/* --- forward.c: requests for the active controller that came to another node, and those that others send on */
bool node_leads(const struct node *);      /* raft says so; the image may lag */
void node_forward(struct node_call *);     /* to the active controller, in an Envelope */
struct kp_envelope_res;
struct kp_envelope_req;
/* An Envelope for a frame of this client's; it borrows from both. */
void node_forward_pack(struct kp_envelope_req *, struct rk_str frame, const struct access_who *, struct rk_arena *);
enum rk_err node_forward_error(const struct kp_envelope_res *); /* what the client hears when it brought no answer */
bool node_forward_forget(struct node_call *); /* true: it was on its way, and nobody holds it now */
/* The call of an Envelope is over: its answer goes to the outer call. */
void node_forward_answer(struct node_call *, enum api_fate);
enum rk_err node_forward_unpacked(struct api_call *outer, const struct api_packed *);

/* --- control.c */
void node_control_init(struct node *);
void node_errand_add(struct node *, struct node_errand *);
void node_errand_first(struct node *, struct node_errand *); /* before all that wait */
/* Takes it back: true, done will not be called; false: it is in a batch under way, done will be. */
bool node_errand_recall(struct node *, struct node_errand *);
/* Too little space is left where the metadata is for it to grow (or, removal, even to shrink). */
bool node_control_scarce(struct node *, bool removal);
void node_control_run(struct node *);                         /* plans what waits, when it may */
/* The high watermark reached high: when it covers the batch under way it is taken in, and *applied moves. */
void node_control_committed(struct node *, int64_t high, int64_t *applied);
void node_control_lost(struct node *);                        /* this node no longer leads */
bool node_control_owns(const struct node *, int64_t offset);  /* the batch under way begins there */
void node_control_free(struct node *);

/* --- desk.c: requests of this node to the active controller, wherever that is */
/* As node_link_ask, to whoever leads the quorum: this node's own controller (then nothing touches a socket), or
 * another node's controller listener. While there is no leader it waits; an answer NOT_CONTROLLER, a connection that
 * breaks or a new leader make it look again, until timeout_ms is over (INT64_MAX: never). */
void node_desk_ask(struct node *, struct node_ask *, int16_t key, int16_t min, int16_t max, const void *req,
    int64_t timeout_ms);
void node_desk_forget(struct node *, struct node_ask *); /* done is not called; harmless when nothing is under way */
void node_desk_moved(struct node *);       /* quorum.c: another leader, or none */
bool node_desk_refused(const struct node *); /* nobody listens where the leader was, when it was last tried */
void node_desk_open(struct node *);
void node_desk_free(struct node *);

/* --- sessions.c: the active controller's soft state of brokers */
void node_sessions_open(struct node *);
void node_sessions_free(struct node *);
void node_sessions_lead(struct node *, int32_t before); /* active now: fresh sessions; before led until now, or -1 */
void node_sessions_lost(struct node *);
void node_sessions_beat(struct api_call *, const struct kp_broker_heartbeat_req *); /* of api_node */
void node_sessions_gone(struct node *, struct node_conn *); /* the connection broke or was closed */
struct meta_sessions *node_sessions_of(struct node *);  /* for plans */

/* --- active.c: the active controller's clockwork */
void node_active_open(struct node *);
void node_active_free(struct node *);
void node_active_turn(struct node *);      /* after every round of events */
void node_active_heard(struct node *, int16_t type); /* a record of this type was committed */
bool node_active_is(const struct node *);  /* this is the active controller, and the image had all of the log then */
bool node_active_others(struct node *);    /* some other node is registered */
bool node_active_company(const struct node *); /* the active controller has seen one */

/* --- quorum.c, quorum_post.c: raft and the metadata log, driven */
enum api_fate node_post_asked(struct api_call *, const void *req, void *res); /* of api_node */
rk_must_use enum rk_err node_quorum_open(struct node *, const char *folder);
bool node_quorum_leads(const struct node *);                  /* leads, and the image has all of the log */
/* The quorum's leader and where its controller listens; false: not known. host is valid until the next event. */
bool node_quorum_leader(const struct node *, int32_t *id, const char **host, uint16_t *port);
int32_t node_quorum_epoch(const struct node *);
int64_t node_quorum_applied(const struct node *);             /* the image has all below */
int64_t node_quorum_end(const struct node *);
bool node_quorum_led(const struct node *); /* a leader is known, and not only remembered from before the start */
void node_quorum_append(struct node *, struct rk_str batch);  /* as the leader */
struct meta_quorum *node_quorum_meta(struct node *);          /* for a plan: its kraft.version, and how to raise it */
void node_quorum_flush(struct node *);                        /* starts what was staged */
void node_quorum_stop(struct node *, rk_done *done, void *arg); /* done: all staged is durable */
void node_quorum_free(struct node *);

/* --- broker.c, broker_enter.c, broker_beat.c, broker_leave.c: this node's place in the cluster */
struct node_seen { /* a broker, as the image has it */
	int64_t epoch; /* -1: it is not registered */
	bool fenced;
	struct rk_uuid incarnation;
};
struct node_seen node_broker_seen(struct node *, int32_t id);
/* --- pledge.c: what this broker says of the life before this one */
/* Before it registers, once for each incarnation. The epoch to tell as the previous one: clean when that is known (-1:
 * it was not stopped cleanly), or that of a life that crashed and lost nothing; -1: it may have. asks: another
 * node's controller is asked, and the incarnation may become that of a process which had no answer. Waits. */
int64_t node_pledge_renew(struct node *, int64_t clean, bool asks);
/* Before it does anything as that incarnation: no other process takes the name from now on. Waits. */
void node_pledge_begin(struct node *);
/* The logs were looked at since, and something that was promised is not there. */
bool node_pledge_broken(const struct node *);

void node_broker_open(struct node *, int64_t previous_epoch);
void node_broker_turn(struct node *);                          /* after every round of events */
void node_broker_heard(struct node *, int16_t type, const void *record);
bool node_broker_loaded(const struct node *);                  /* core_load has been */
void node_broker_changed(struct node *);                       /* the next heartbeat goes at once: a directory failed */
/* Notes that the lease has expired, if it has: no controller has responded for a session (src/core/lease.h). */
void node_broker_lease(struct node *, int64_t now_ms);
/* Controlled shutdown; done comes from the loop when leaderships have moved, or it cannot be. */
void node_broker_leave(struct node *, void (*done)(struct node *));
void node_broker_leave_now(struct node *);                     /* the time is over: done comes no more */
bool node_broker_heard_since(const struct node *, int64_t ms); /* a heartbeat of that time or later was answered */
const char *node_broker_why(const struct node *);              /* why the node is not ready; NULL: it is */
void node_broker_free(struct node *);

/* --- roles.c: what a node says of itself; the registration of its controller */
struct kp_controller_registration_req;
struct kp_broker_registration_req;
void node_say_controller(struct node *, struct kp_controller_registration_req *, struct rk_arena *);
void node_say_broker(struct node *, int64_t previous_epoch, struct kp_broker_registration_req *, struct rk_arena *);
int16_t node_metadata_version(struct node *); /* of the image; 0: it is empty */
/* The image has all that the leader had committed when we heard of it first. */
bool node_caught_up(struct node *);
void node_controller_open(struct node *);
void node_controller_turn(struct node *);  /* after every round of events: it says who it is, until the image has it */
void node_controller_heard(struct node *, int16_t type, const void *record); /* a committed record */
void node_controller_free(struct node *);

/* --- wishes.c: what the broker asks of the controller for its clients: producer ids, new topics */
enum rk_err node_wishes_id(struct api_shared *, int64_t *id);       /* of api_node */
void node_wishes_prefetch_ids(struct node *);                       /* asks for a block if few IDs are left */
void node_wishes_topic(struct api_call *, struct rk_str topic);     /* of api_node */
/* The same for the node itself: a coordinator's topic, or one for dead letters. */
void node_wishes_make(struct node *, struct rk_str topic, bool dead);
void node_wishes_open(struct node *);
void node_wishes_free(struct node *);

/* --- making.c: of api_node */
void node_making_topics(struct api_call *, struct kp_create_topics_req *, int64_t pause_ms);
struct rk_str node_making_refused(struct api_call *, struct rk_str topic);
void node_making_free(struct node *);
/* A first block, in the batch that registers the broker. */
void node_wishes_plan_ids(struct node *, struct meta_plan *);
void node_wishes_ids_kept(struct node *, bool); /* that batch is committed, or is not */
/* --- follow.c: partitions copied from their leaders; isr.c: what their leaders here ask of the controller */
void node_follow_open(struct node *);
void node_follow_free(struct node *);
/* A leader closed its connection under a fetch a moment ago, has not been heard since, and the image still has it as
 * alive: what is told of leaders now is likely to be wrong very soon. */
bool node_follow_doubts(struct node *, int64_t now_ms);
void node_isr_open(struct node *);
void node_isr_free(struct node *);

/* --- txn.c, txn_ask.c: markers, and questions about transactions, carried between brokers (src/coord/txn/txn.h) */
void node_txn_open(struct node *);  /* before core_load */
void node_txn_close(struct node *); /* nothing is under way any more: before the core's end */
void node_txn_free(struct node *);  /* after it */

/* --- share.c: share groups' coordinator and queues, and what is carried between them (src/coord/share/share.h) */
void node_share_open(struct node *);  /* as node_txn_open */
void node_share_turn(struct node *);  /* after every round of events, before the core's flush */
void node_share_close(struct node *); /* as node_txn_close; no connection is left */

/* --- keys.c: a request of a client's that brings keys for TLS which this broker cannot use is answered */
bool node_keys_refuse(struct node_call *);

/* --- count.c */
void node_count_metrics(struct node *, struct rk_out *, struct rk_arena *);
void node_count_turn(struct node *); /* after every round of events: tells how many lines were held back */
void node_count_free(struct node *);

/* --- calls.c: requests are counted and timed */
void node_calls_come(struct node_call *);                  /* it has its frame */
void node_calls_begin(struct node_call *);                 /* it is decoded, and its turn has come */
void node_calls_stage(struct node_call *, enum node_stage); /* harmless when it is past that */
void node_calls_count_errors(struct api_call *, const struct kp_field *list);
void node_serve_charged(struct api_call *, void (*work)(struct api_call *));
void node_calls_answer(struct node_call *, enum api_fate);
void node_calls_end(struct node_call *);                   /* answered or not */
void node_calls_old(struct node_call *);                   /* its version is older than any that is served */
void node_calls_gone(struct node_conn *);
uint64_t node_calls_in(const struct node *, enum node_stage);
bool node_calls_metrics(struct node *, struct rk_sheet *); /* a step of a scrape, as node_meter_metrics */
void node_calls_free(struct node *);

/* --- meter.c: who uses how much */
void node_meter_open(struct node *);                 /* reads what this month's bill says so far */
void node_meter_call(struct node_call *);            /* it ends, answered or not */
bool node_meter_metrics(struct node *, struct rk_sheet *); /* true: it is to be called again */
void node_meter_save(struct node *);                 /* at a clean end; waits */
void node_meter_free(struct node *);

/* --- quota_metrics.c */
void node_quota_metrics(struct node *, struct rk_out *);

/* --- lag.c */
void node_lag_open(struct node *);
void node_lag_close(struct node *); /* as node_txn_close */
void node_lag_ask(struct node *);   /* for ends that the metrics wanted and did not find here */

/* --- disks.c. False: the node cannot start, which has been said. previous_epoch: of a clean stop, or -1 */
bool node_disks_open(struct node *, int64_t *previous_epoch);

/* --- dirs.c: where replicas lie, and directories that fail, as the controller is to know it */
void node_dirs_open(struct node *);
void node_dirs_turn(struct node *);        /* after every round of events */
void node_dirs_free(struct node *);        /* after the desk: what was asked has gone with it */

void node_delegated_free(struct node *);   /* login.h: node_token_key */

/* --- book.c: who may do what, as the image has it (shared.book); without an authorizer there is none */
void node_book_open(struct node *);
void node_book_heard(struct node *, int16_t type, const void *record);
void node_book_resync(struct node *);      /* the image is another one */
void node_book_turn(struct node *);        /* after every round of events, until the ACLs count */
void node_book_free(struct node *);

/* --- quotas.c: who may have how much, as the image has it (shared.quotas, shared.changes, shared.topics, addresses) */
void node_quotas_open(struct node *);
void node_quotas_heard(struct node *, int16_t type, const void *record);
void node_quotas_resync(struct node *);    /* the image is another one */
void node_quotas_turn(struct node *);      /* after every round of events: what is idle is forgotten */
void node_quotas_free(struct node *);

/* Every committed record passes here, after the image has it. */
void node_heard(void *node, int16_t type, int16_t version, const void *record, int64_t offset);
/* The image has started over from a snapshot: whoever knows it looks at all of it again. */
void node_resync(struct node *);
/* The earliest of the node's timers goes to the world. */
void node_rearm(struct node *);
/* Cannot go on: says why and asks the world to end the process by stopping. */
void node_fail(struct node *, const char *why);
#endif
