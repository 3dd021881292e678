/* inside.h - struct node, the state that the components of src/node share.
 *
 * A component's own state is behind a pointer here. Its functions are in the header of its sub-folder. */
#ifndef NODE_INSIDE_H
#define NODE_INSIDE_H
#include "base/list.h"
#include "src/access/quota/quota.h"
#include "src/api/api.h"
#include "src/config/config.h"
#include "src/coord/share/share.h"
#include "src/core/core.h"
#include "src/node/node.h"
#include "storage/dir/dir.h"

struct node {
	struct rk_env *env;
	struct conf *conf;
	struct rk_timers timers;
	struct meta_image *image;
	struct core *core;
	struct api_shared shared;
	struct node_quorum *quorum;
	const struct node_quorum_listener *quorum_listener;
	struct node_control *control;
	struct node_broker *broker;
	struct node_desk *desk;
	struct node_sessions *sessions;
	struct node_pings *liveness;
	struct node_clocks *clocks;
	struct node_active *active;
	struct node_moves *moves;
	struct node_dir_reports *dir_reports;
	struct node_producer_ids *producer_ids;
	struct node_auto_create *auto_create; /* NULL until its first use */
	struct node_controller *controller;
	struct rk_uuid incarnation; /* of this process */
	struct rk_uuid broker_incarnation; /* the same, unless it goes on under another name (pledge.c) */
	bool crashed_intact;               /* it registers with its previous epoch, although it did not stop cleanly */
	struct node_dirs *dirs_told;
	struct node_health *health;
	struct node_follow *follow; /* NULL: no partitions are followed here */
	struct node_isr *isr;
	struct node_mirrors *mirrors;   /* NULL: no broker */
	struct mirror_sync *sync;       /* the mirror coordinator; NULL: no broker */
	struct node_events *events;
	struct node_ledger *ledger;
	int64_t record_offset;          /* of the metadata record that on_record is given */
	struct node_txn *txn;           /* NULL: no broker */
	struct node_tier *tier;         /* NULL: no remote storage */
	struct node_lag *lag;           /* NULL: no broker */
	struct node_tenant_storage *tenant_storage; /* NULL: no broker, or no tenants */
	uint64_t tenants_version;       /* of the latest shared.tenants */
	bool tenants_stale;             /* the image has changed since then */
	struct node_tenant_changes *tenant_changes; /* what has changed; NULL: no definition */
	struct coord_share_world share_world;
	struct node_share *share;       /* NULL: no share group has asked for anything */
	struct node_delegated *delegated; /* NULL: nobody has logged in by a delegation token */
	struct st_dir **dir;
	struct st_dir_opened *dir_opened;
	uint32_t dirs;
	char cluster_id[64];
	struct st_mlog *metadata_log;
	struct node_found *kafkas; /* what the start found of Apache Kafka's metadata log */
	int64_t previous_epoch;   /* the broker epoch at the last clean shutdown, or -1 */
	uint32_t opened;          /* rows of the component table whose open was called (components.c) */
	void (*on_ready)(struct node *); /* the broker calls it when it first sets ready */
	void (*on_silent)(struct node *, int32_t id); /* a majority of the voters misses that node (liveness.h) */
	struct rk_list conns;
	uint64_t conn_serial;     /* of the latest connection */
	struct node_marker_senders { /* request/late_markers.c */
		struct node_marker_sender *at;
		uint32_t count, cap;
	} marker_senders;
	struct rk_list wastes;    /* memory that workers give back (waste.c) */
	struct rk_list deferred[2]; /* connections, of small requests and of others; valid while env->budget.deferred > 0 */
	uint8_t deferred_next;    /* the list whose turn it is (budget.c) */
	struct node_call *large;  /* the latest request that may have a large response, until that has been sent */
	struct rk_timer deferred_turn;
	struct node_request_log { /* request/request_log.c */
		struct rk_say_limit limits[16]; /* of slow requests, by API key */
		int64_t detailed_until_ms;
		bool detailed; /* a request was slow recently, so the exact clock times all requests */
	} request_log;
	struct rk_say_limit refusals;
	struct rk_list wires;     /* connections we made (peer.c) */
	struct node_kept *told;   /* the answer that somebody is being told of; NULL: none */
	uint64_t connections;     /* open */
	uint64_t requests;
	struct rk_say_limit odd_frames, full_disk, own_logins, late_requests;
	int64_t denied_ms;        /* when another node last denied a request of ours; 0: never */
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
	bool logs_loaded;         /* core_load has been called */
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
	int64_t due_ms;           /* when the event loop should run next; 0: it has not run yet */
	int64_t stall_end_ms;     /* when it last ran NODE_STALL_MS later than that */
	int64_t stalled_ms;       /* the sum of such delays */
	int64_t lease_ms;         /* node_broker_lease is to be asked from then on */
	rk_done *stopped;
	void *stopped_arg;
	struct rk_timer stop_timer;
	int64_t leave_ms;         /* when the stop was asked for */
};

/* --- state.c */
/* Asks the environment to wake the node for its earliest timer. */
void node_rearm(struct node *);
enum { NODE_STALL_MS = 1000 };
/* The end of the latest time for which the node was frozen or blocked; 0: there was none. */
int64_t node_stall_end_ms(const struct node *);
int64_t node_stalled_ms(const struct node *); /* the sum of all those times */
/* Logs a fatal error and marks the node as failed. The environment then stops it. */
void node_fail(struct node *, const char *why);
#endif
