/* request.h - accepted connections and their requests, from the frame to the response. */
#ifndef NODE_REQUEST_H
#define NODE_REQUEST_H
#include "base/state/ledger.h"
#include "base/list.h"
#include "src/access/quota/quota.h"
#include "src/api/api.h"
#include "src/node/controller/controller.h"

struct rk_sheet;

enum { NODE_CALL_BYTES = 5 << 10 }; /* charged to the memory budget for a call and its arena's first block */

struct node_conn {
	struct rk_list link; /* in node->conns */
	struct node *node;
	struct rk_conn *conn;
	uint64_t serial; /* higher for a connection that was accepted later */
	uint32_t listener;
	struct access_who *who; /* the client; its calls hold it too */
	struct tenant *tenant;  /* the one that this connection counts for; may be NULL */
	struct rk_charge claims; /* for the groups that its token claims */
	struct access_who *visitor; /* whose its next request is (visit.h); NULL: the client's */
	bool visitor_acts;          /* that request must be an action */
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
	struct {                  /* pace.c */
		struct rk_list link;  /* in its tenant's queue */
		struct rk_timer timer;
		void (*resume)(struct node_conn *); /* not NULL: held waits for it */
	} pace;
	int64_t stays_ms;       /* it is not sent to another broker before then: lease.c */
	bool classified;        /* it is known whether the peer is another node */
	bool light;             /* the time of its last request that was counted throttled nobody */
	bool misdirected;       /* it got NOT_LEADER_OR_FOLLOWER while the lease was expired: lease.c */
	bool reading;           /* the host may give us a frame */
	bool closing;
};

/* A call is read; in its handler; waits for others; has its answer; that is on its way. */
enum node_stage { NODE_WAITS, NODE_RUNS, NODE_RESTS, NODE_ANSWERED, NODE_LEAVES, NODE_STAGES };
struct node_timing { /* calls.c */
	int64_t began_ns[NODE_STAGES];
	int64_t arrived_ms, resumed_ms, answered_ms; /* by the cached clock; resumed_ms is 0 unless it was held */
	int32_t throttle_ms;
	int16_t error;  /* the first error code of its response, if has_error */
	uint8_t stage;
	uint8_t weight; /* for how many its times stand in the metrics; 0: for none */
	bool counted;   /* in the metrics */
	bool staged;    /* stage is kept current: it is counted or exact */
	bool exact;     /* began_ns is valid */
	bool detailed;  /* request_log.c examines it, however short it seems by the cached clock */
	bool started, has_error;
	bool muted;     /* it had to wait because its connection was throttled */
};

struct node_call {
	struct api_call api;
	const struct api_row *row;
	struct node_errand errand; /* CONTROL rows */
	struct node_pieces *pieces; /* it is planned in several pieces; else NULL */
	struct node_conn *conn;    /* NULL once it is gone, and of one that came in an Envelope */
	struct node_call *outer;   /* the Envelope it came in */
	struct node_ask ask;       /* it is on its way to the active controller in an Envelope: forward.c */
	struct rk_timer soon;      /* it came in an Envelope and runs when that one's handler has returned */
	int64_t unanswered_ms;     /* when a controller first got it, if that gave no result; otherwise 0 */
	int64_t queued_ms;         /* when it was last given to this node's controller */
	bool abandoned;            /* it is dropped without a response, because it is late */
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
	int64_t unsent_ns;         /* its connection's took_ns when a long response began to leave: pace.c */
	struct node_timing timing;
};

/* --- pieces.c */
const void *node_pieces_request(const struct node_call *); /* what is left to be planned */
/* After a commit. True: another piece is to be planned. False: the call's response is complete. */
bool node_pieces_continue(struct node_call *);

/* --- serve.c */
void node_serve_answer(struct node_call *, enum api_fate);
void node_serve_finish(struct api_call *); /* of api_node, as the next */
void node_serve_pass(struct api_call *);
void node_serve_forget(struct api_call *); /* abandon, of a call that waits for its timer soon */
void node_serve_ready(struct node *);      /* lets in what came before the node was ready */
void node_serve_drain(struct node *);      /* when stopping: closes each client connection after its last response */
void node_serve_run(struct node_call *);   /* by its row, from a new beginning */
void node_serve_read_on(struct node_conn *); /* lets the next request in when those under way, and quotas, allow it */
void node_serve_deferred(struct node_conn *); /* decodes and starts the request that waited for memory */
void node_serve_charged(struct api_call *, rk_job *work, void *arg);
void node_serve_close(struct node *);        /* drops every connection */
void node_serve_free(struct node *);         /* frees the spare calls */
struct node_call *node_call_take(struct node *); /* NULL: no memory */
void node_call_drop(struct node_call *);

/* --- login.c: the server's side of SASL. serve.c asks before it reads a request, and hands over those that
 * authenticate. On a listener without SASL, c->login is NULL. */
/* A metadata record was applied. If it can end a SCRAM credential or a delegation token, the next turn closes the
 * connections that authenticated with it. */
void node_login_heard(struct node *, int16_t type, const void *record);
void node_login_resync(struct node *); /* the same after a snapshot */
void node_login_turn(struct node *);
/* The connection is new. */
void node_login_open(struct node_conn *);
void node_login_free(struct node_login *); /* NULL is harmless */
/* The next frame is a message of the mechanism, without a request's header (SaslHandshake 0). */
bool node_login_bare(const struct node_login *);
/* Why a request with this head closes the connection, before its body is looked at; NULL: it does not. */
const char *node_login_bars(const struct node_login *, const struct kp_head *, int64_t now_ms);
/* The call belongs to a login, and is being answered; false: it is served like any other. */
bool node_login_takes(struct node_call *);

/* --- budget.c: the node's part of the memory budget */
bool node_budget_defers(struct node_call *);   /* before decoding. True: it is held until node_serve_deferred */
/* Of api_node: runs and charges the work, at once or when there is memory for the next slice of the response. */
void node_budget_slice(struct api_call *, void (*work)(struct api_call *));
void node_budget_answered(struct node_call *); /* its response is encoded */
void node_budget_refused(struct node_call *);  /* its arena reached the ceiling: says so, and closes the connection */
void node_budget_classify(struct node_conn *, struct rk_str client_id); /* exempts the connections of other nodes */
void node_budget_forget(struct node_conn *);   /* the connection is gone */
void node_budget_turn(struct node *);          /* after every round of events */

/* --- pace.c: the requests of a paused tenant wait */
void node_pace_open(struct node_conn *);
/* True: the call is now its connection's held one, until resume is called. */
bool node_pace_holds(struct node_call *, int64_t now_ms, void (*resume)(struct node_conn *));
/* The time to send a response of NODE_PACED_BYTES or more counts for its tenant. */
enum { NODE_PACED_BYTES = 16 << 10 };
void node_pace_sending(struct node_call *);
void node_pace_sent(struct node_call *); /* or dropped */
void node_pace_release(struct node_conn *); /* it leaves its tenant: sets pace.timer to resume at once, if it waits */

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

/* --- visit.c: true, the call vouches for a visitor, or is none that a visitor may make, and is answered */
bool node_visit_takes(struct node_call *);

/* --- keys.c: a request of a client's that brings keys for TLS which this broker cannot use is answered */
bool node_keys_refuse(struct node_call *);

/* --- late_markers.c */
bool node_markers_are_late(const struct node_call *); /* of a WriteTxnMarkers request; if true, it must not run */

/* --- lease.c: client requests while the broker's lease is expired (src/core/lease.h) */
/* Holds a request until the followers have confirmed this broker's leaderships, then calls run and lets the connection
 * read on. False: the request need not wait, and run is not called. */
bool node_lease_holds(struct node_call *, void (*run)(struct node_call *));
/* For every response of a connection, before it is encoded. True: it is a Metadata response that now names no leader
 * for the suspended partitions. Close the connection after it, so that the client asks another broker. */
bool node_lease_redirects(struct node_call *);
bool node_lease_may_redirect(const struct node_call *); /* for api_call.may_redirect */
void node_lease_on_connect(struct node_conn *);

/* --- late.c: admin requests that could undo later changes */
bool node_call_is_late(const struct node_call *);
void node_call_unanswered(struct node_call *, int64_t sent_ms); /* a controller got it then, and gave no result */
enum api_fate node_call_refuse_late(struct node_call *);        /* in place of its handler */

/* --- forward.c: requests for the active controller that came to another node, and those that others send on */
void node_forward(struct node_call *);     /* to the active controller, in an Envelope */
bool node_forward_forget(struct node_call *); /* true: it was on its way, and nobody holds it now */
/* The call of an Envelope is over: its answer goes to the outer call. */
void node_forward_answer(struct node_call *, enum api_fate);
enum rk_err node_forward_unpacked(struct api_call *outer, const struct api_packed *);

/* --- book.c: who may do what, as the image has it (shared.book); without an authorizer there is none */
bool node_book_open(struct node *);
void node_book_heard(struct node *, int16_t type, const void *record);
void node_book_resync(struct node *);      /* the image is another one */
void node_book_turn(struct node *);        /* after every round of events, until the ACLs count */
void node_book_free(struct node *);

/* --- user_groups.c: the listed user groups in the ACL cache */
void node_user_groups_load(struct node *);
bool node_user_groups_on_config(struct node *, const struct kp_config_record *); /* false: the record is unrelated */

/* --- quotas.c: who may have how much, as the image has it (shared.quotas, shared.changes, shared.topics, addresses) */
bool node_quotas_open(struct node *);
void node_quotas_heard(struct node *, int16_t type, const void *record);
void node_quotas_resync(struct node *);    /* the image is another one */
void node_quotas_turn(struct node *);      /* after every round of events: what is idle is forgotten */
void node_quotas_free(struct node *);

/* --- calls.c: requests are counted and timed */
void node_calls_come(struct node_call *);                  /* it has its frame */
void node_calls_begin(struct node_call *);                 /* it is decoded, and its turn has come */
void node_calls_stage(struct node_call *, enum node_stage); /* harmless when it is past that */
void node_calls_count_code(struct api_call *, int16_t code, uint32_t times);
void node_calls_count_errors(struct api_call *, const struct kp_field *list);
void node_calls_answer(struct node_call *, enum api_fate);
void node_calls_end(struct node_call *);                   /* answered or not */
void node_calls_old(struct node_call *);                   /* its version is older than any that is served */
void node_calls_gone(struct node_conn *);
uint64_t node_calls_in(const struct node *, enum node_stage);
bool node_calls_metrics(struct node *, struct rk_sheet *); /* a step of a scrape, as node_meter_metrics */
void node_calls_free(struct node *);

/* --- ledger.c */
bool node_ledger_open(struct node *);
void node_ledger_end_of_turn(struct node *);
void node_ledger_close(struct node *);
/* Counts the groups that the connection's principal claims. False: there is no room for them, so close it. */
rk_must_use bool node_ledger_claim(struct node_conn *);
/* For tests: computes the size of all client state again. Returns the kind whose count differs, or NULL. */
const char *node_ledger_check(struct node *);

/* --- tenants.c */
void node_tenants_on_record(struct node *, int16_t type, const void *record);
void node_tenants_load(struct node *); /* from the image; also after the user groups have changed */
void node_tenants_end_of_turn(struct node *);
void node_tenants_settle(struct node *); /* adds their recent usage to the monthly sums */
void node_tenants_close(struct node *);

/* --- tenant_connections.c */
void node_tenant_connect(struct node_conn *); /* whenever its principal is set; may close it */
void node_tenant_disconnect(struct node_conn *);
void node_tenant_count_connections(struct node *); /* after a change of tenants, for which all were disconnected */

/* --- meter.c: who uses how much */
bool node_meter_open(struct node *);                 /* reads what this month's bill says so far */
void node_meter_call(struct node_call *);            /* it ends, answered or not */
struct access_use;
void node_meter_tenant(struct node *, struct rk_str name, struct access_use, uint64_t byte_hours);
bool node_meter_metrics(struct node *, struct rk_sheet *); /* true: it is to be called again */
uint64_t node_meter_forgotten(const struct node *);  /* names that have made room for others */
void node_meter_save(struct node *);                 /* at a clean end; waits */
void node_meter_free(struct node *);
#endif
