/* api.h - what a request handler is given and what it must give back.
 *
 * One file per Kafka API, one row in api.tbl. A handler sees a decoded request, the image of the cluster,
 * and an arena; it never blocks. A row says where it runs: DATA at once, without a view of the image (the
 * hot path: Produce, Fetch); BROKER at once, on the committed image (call->view); CONTROL on the active
 * controller, where it plans records (call->plan, call->view is the plan's) and its answer leaves when they
 * are committed. */
#ifndef API_H
#define API_H
#include "base/direct/buffer.h"
#include "base/list.h"
#include "base/say.h"
#include "protocol/codec.h"
#include "src/access/access.h"
#include "src/meta/meta.h"

struct access_book;
struct access_series;
struct quota_book;
struct quota_topics;
struct api_call;
struct api_shared;
struct conf;
struct conf_mirror;
struct core;
struct coord;
struct coord_queues;
struct kp_create_topics_req;
struct kp_describe_moves_req;
struct kp_describe_moves_res;
struct kp_encoded;
struct kp_field;
struct kp_ping_req;
struct kp_ping_res;
struct kp_report_log_dirs_req;
struct kp_report_log_dirs_res;

enum api_fate {
	API_NOW,    /* the answer is filled in: send it */
	API_LATER,  /* the handler keeps the call and will call api_finish */
	API_SILENT, /* no answer (Produce with acks=0) */
	API_CLOSE,  /* close the connection, as Kafka does here */
};
enum api_where {
	API_DATA, API_BROKER, API_CONTROL,
	API_RUNS = 3,        /* a mask: one of the three above */
	API_CONTROLLERS = 4, /* a flag: served on controller listeners too */
	API_INTERNAL = 8,    /* a flag: not on brokers' listeners */
	API_LEADER = 16,     /* a flag: only the quorum's leader can answer it, as it does CONTROL rows */
	/* as rows have them */
	API_EVERY = API_DATA | API_CONTROLLERS,
	API_BOTH = API_BROKER | API_CONTROLLERS,
	API_ADMIN = API_CONTROL | API_CONTROLLERS,
	API_NODES = API_ADMIN | API_INTERNAL,                 /* what nodes ask of the active controller */
	API_PEERS = API_DATA | API_CONTROLLERS | API_INTERNAL, /* what controllers ask of each other */
	API_QUORUM = API_DATA | API_CONTROLLERS | API_LEADER,
};

/* A request out of an Envelope. */
struct api_packed {
	const char *at; /* its bytes, with the header; the envelope's frame */
	uint32_t len;
	struct kp_head head;
	struct rk_str principal, peer; /* in the outer call's arena */
	struct rk_str groups;          /* the client's claimed groups, packed */
	bool token;                    /* its client logged in with a delegation token */
};

/* What handlers have the node do: one table, src/node's (in tests: the test's). */
struct api_node {
	void (*finish)(struct api_call *), (*pass)(struct api_call *); /* api_finish, api_pass */
	/* Creates a topic on the controller for auto.create.topics.enable; the client asks again. May be NULL. */
	void (*auto_create)(struct api_call *, struct rk_str topic);
	/* Has the active controller make these topics as if the caller had asked for them, and does not wait; the request
	 * is the node's to change. One that is refused is not asked for during pause_ms, and topic_refused says why
	 * (borrowed; null: it was not). Both NULL, or neither. */
	void (*make_topics)(struct api_call *, struct kp_create_topics_req *, int64_t pause_ms);
	struct rk_str (*topic_refused)(struct api_call *, struct rk_str topic);
	/* What concerns the metadata quorum (Vote ... UpdateRaftVoter, FetchSnapshot, DescribeQuorum, Fetch of
	 * __cluster_metadata) is answered by src/node, which knows raft: the handler hands the call on whole. */
	enum api_fate (*quorum)(struct api_call *, const void *req, void *res);
	/* A request that came in an Envelope: RK_OK: it is under way, the outer call will be finished. */
	enum rk_err (*unpacked)(struct api_call *outer, const struct api_packed *);
	/* The active controller has planned a heartbeat that was in order. May be NULL. */
	void (*heartbeat)(struct api_call *, const struct kp_broker_heartbeat_req *);
	/* Serves a valid Ping request, and returns the response's error. May be NULL. */
	enum rk_err (*ping)(struct api_call *, const struct kp_ping_req *, struct kp_ping_res *);
	/* Hands out the next producer id, or RK_COORDINATOR_LOAD_IN_PROGRESS while a block is fetched. */
	enum rk_err (*producer_id)(struct api_shared *, int64_t *);
	/* Of quotas (quota.h: api_fetch_fits; meta.h: meta_changes). NULL: there are none. */
	bool (*fetch_fits)(struct api_call *, uint64_t bytes);
	bool (*changes)(struct api_call *, int32_t partitions);
	/* Runs the work at once, and counts its time for the request quota. The work may finish the call. May be NULL. */
	void (*charged)(struct api_call *, rk_job *work, void *arg);
	/* For responses in slices (slices.h); either may be NULL. sliced is like charged, but waits while memory is short,
	 * and drops the work if the client leaves. count_errors adds the error codes in one list to the metrics. */
	void (*sliced)(struct api_call *, void (*work)(struct api_call *));
	void (*count_errors)(struct api_call *, const struct kp_field *list);
	void (*count_code)(struct api_call *, int16_t code, uint32_t times); /* the same for encoded entries */
	/* Serves an authorized SyncMirror request; check is the definition that a CHECK tries. May be NULL. */
	enum api_fate (*sync_mirror)(struct api_call *, const struct conf_mirror *check);
	/* Serves an authorized DescribeMoves request, and returns the response's error. May be NULL. */
	enum rk_err (*describe_moves)(struct api_call *, const struct kp_describe_moves_req *, struct kp_describe_moves_res *);
	/* The same for ReportLogDirs, which is planned. */
	enum rk_err (*report_log_dirs)(struct api_call *, const struct kp_report_log_dirs_req *,
	    struct kp_report_log_dirs_res *);
};

/* What the node tells handlers about itself: one for all calls, kept current by src/node. */
struct api_shared {
	const struct api_node *node;
	struct rk_env *env;
	struct conf *conf;
	struct core *core;
	struct coord *groups, *txns, *shares; /* NULL: no broker */
	struct coord_queues *queues;          /* the same */
	struct tier *tier;                    /* NULL: no remote storage */
	struct meta_image *image;
	struct access_book *book; /* who may do what; NULL: no authorizer */
	struct quota_book *quotas;  /* how much of this node users and clients may have */
	struct quota_topics *topics; /* how much of each topic; NULL: there are no limits of topics */
	struct quota_book *changes; /* how many partitions they may change here, on the active controller */
	struct access_series *series; /* clients' own metrics; NULL: none has pushed any */
	struct tenant_set *tenants;   /* NULL: there are none */
	const struct access_bill *tenant_bill; /* their usage in this month; NULL: no broker */
	struct rk_timers *timers;
	struct rk_list paused; /* long requests between two turns (steps.h); zero: none so far */
	struct api_metadata_cache *metadata_cache; /* NULL: it is empty */
	const char *cluster_id;
	int32_t node_id;
	int64_t broker_epoch;
	/* the quorum, for DescribeQuorum and the like */
	int32_t leader_id, leader_epoch;
	struct rk_uuid leader_directory;
	int64_t quorum_high, quorum_end;
	int16_t kraft_version;
	struct rk_list checking;          /* requests with long batches (early.h); zero: none so far */
	struct rk_list pushes;            /* PushTelemetry requests that wait for a worker; zero: none so far */
	int64_t inline_since_ms, inline_ns; /* the loop's time in compression libraries since then (early.c) */
	struct rk_say_limit odd_records; /* of lines about records that were refused */
	struct rk_say_limit odd_pushes;  /* the same of metrics */
	struct rk_say_limits denials;    /* of lines about what somebody may not do */
	struct api_audit_limit {
		int64_t refilled_ms[32]; /* budgets for refusals in the audit log, by the hash of the principal */
		uint64_t suppressed;     /* refusals since the last report */
	} audit;
	uint64_t judged[2];              /* rights that were asked for: denied, allowed */
};

struct api_call {
	struct rk_list link;         /* in whichever queue holds it */
	struct api_shared *shared;
	struct meta_view view;       /* of the moment the handler runs; not kept across API_LATER */
	struct meta_plan *plan;      /* CONTROL rows only */
	struct meta_hosts hosts;     /* those of its names that were looked up before */
	const struct kp_api *api;
	struct kp_head head;
	struct access_who *who;      /* the client, or the node, that asks */
	bool own;                    /* this node asks itself: it may do everything */
	const char *listener;        /* its name */
	bool controller;             /* it came in on a controller listener */
	bool sent_on;                /* there, in an Envelope: a broker has it from a client */
	bool exempt;                 /* from quotas: a node asks for what the cluster needs */
	bool denied;                 /* an authorization failed, so the caller may only pose as a node */
	int32_t throttle_ms;         /* what quotas have said to it so far: its answer tells, and its client is silent */
	struct rk_arena arena;       /* lives until the answer has left; decoded request and answer too */
	void *req, *res;             /* res has its defaults when the handler gets it */
	struct kp_encoded *encoded;  /* not NULL: one list of res was built in slices, and its entries are here */
	int64_t now_ms, wall_ms;     /* when it arrived */
	struct rk_frame frame;       /* the request as it was received */
	bool too_long;               /* it has too many list entries, and is refused without its handler (limits.h) */
	const struct core_prescan *prescan; /* of its record batches, by a network thread; NULL: none */
	bool gone;                   /* the connection died while it waited: finish it all the same */
	bool waited;                 /* its handler returned API_LATER */
	bool may_redirect;           /* Metadata names no leader for a suspended partition (src/node/request/lease.c) */
	bool redirected;             /* it has done so, and the connection closes after the response */
	bool used_workers;           /* their time may have put its caller above a quota (account.h) */
	bool first;                  /* with API_LATER: what comes after it on its connection waits until api_pass */
	enum api_fate fate;          /* what api_finish does: API_NOW, unless the handler says otherwise */
	void (*abandon)(struct api_call *); /* set by a handler with API_LATER: stop waiting, finish now */
	void *wait;                  /* the handler's own, in the arena */
	void *node;                  /* src/node's: the connection and the frame */
};

/* Answers a call that was API_LATER: from the handler's timer or wake-up, never inside the handler. */
void api_finish(struct api_call *);
/* The order in which a call and those behind it do their work is settled: they may go on (see first). */
void api_pass(struct api_call *);
/* After a CONTROL row ran and its plan is to be forgotten: what succeeded carries err and why instead. */
void api_refuse(struct api_call *, enum rk_err err, struct rk_str why);
bool api_refusable(int16_t key); /* its answer has a place for that: held of every CONTROL row by a test */

/* The whole answer is this error, in Kafka's shape for this API (c->req is read); why null: Kafka's own words. */
void api_fail(struct api_call *, enum rk_err err, struct rk_str why);
/* Does the answer carry this error, for all of the request? */
bool api_failed(int16_t key, const void *res, enum rk_err err);
/* A principal ("User:name") as an Envelope carries it; token: it logged in with one. Null: the arena is over. */
struct rk_str api_principal_bytes(struct rk_str text, bool token, struct rk_str packed_groups, struct rk_arena *);

/* The row of an API that is served; NULL: not advertised. */
struct api_row {
	int16_t key;
	uint8_t where; /* enum api_where, and its flag */
	int16_t min, max; /* served and advertised */
	struct access_right right; /* what it asks for first, of the things that it names; handlers know the whole rule */
	const char *duty;
	enum api_fate (*run)(struct api_call *, const void *req, void *res);
};
const struct api_row *api_row(int16_t key);
/* The row names this right, first or behind ALSO. */
bool api_names(int16_t key, enum access_op, enum access_kind);
/* On a controller listener, or on a broker's: is it served, and advertised, there? */
bool api_served(const struct api_row *, bool controller);
/* A broker that is not the active controller sends it there in an Envelope. */
bool api_forwarded(const struct api_row *);
/* Kafka does not take such a request apart and closes the connection: to be asked before anything else. */
bool api_senseless(const struct api_call *);
/* Whether the request changes another broker's configs, or sets values that do not fit this broker's configuration. The
 * response is then complete. Call it before forwarding, with the call's view open. */
bool api_strays(struct api_call *);
/* Whether it wants to make or change a delegation token, and who asks may not, whatever the controller says; it is
 * answered then. To be asked before it is forwarded. */
bool api_token_barred(struct api_call *);
extern const struct api_row api_rows[];
extern const uint32_t api_rows_count;

/* One prototype per row: api_metadata(struct api_call *, const struct kp_metadata_req *, struct kp_metadata_res *). */
#endif
