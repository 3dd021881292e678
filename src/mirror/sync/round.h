/* round.h - the coordinator's private state: mirrors, their rounds, and the steps of a round. */
#ifndef MIRROR_SYNC_ROUND_H
#define MIRROR_SYNC_ROUND_H
#include "base/say.h"
#include "base/set.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/mirror.h"
#include "src/meta/mirror.h"
#include "src/mirror/sync/rules.h"
#include "src/mirror/sync/sync.h"

/* Lists have the shape of the protocol's arrays. SYNC_ADD appends a zeroed element, and may move the others. */
#define SYNC_LIST(type) struct { type *at; int32_t len; }
#define SYNC_ADD(r, list) \
	((list).at = mirror_sync_grow(r, (list).at, (list).len, sizeof *(list).at), &(list).at[(list).len++])
#define SYNC_EACH(x, list) \
	for (typeof(*(list).at) *x = (list).at; (list).len > 0 && x < (list).at + (list).len; x++)
#define SYNC_LAST(list) ((list).at[(list).len - 1])
#define SYNC_TOPICS(t, r) for (struct sync_topic *t = (r)->topics; t != NULL; t = t->next)
#define SYNC_NEW(r, type) ((type *)mirror_sync_alloc(r, sizeof(type)))
#define SYNC_TEXT(s) (int)rk_min(rk_max((s).len, 0), 300), (s).len > 0 ? (s).at : "" /* for %.*s */

enum { SYNC_PERIODIC_TOPICS = KP_SYNC_CUTOVER + 1, SYNC_PERIODIC_OFFSETS }; /* modes without a request */
enum { SYNC_PROBLEMS_MAX = 200, SYNC_MISSING_MAX = 1000, SYNC_BROKERS_MAX = 1000, SYNC_FALLBACKS_MAX = 3 };
enum sync_side { SYNC_SOURCE, SYNC_LOCAL, SYNC_CONTROLLER };
enum sync_phase { SYNC_CONNECTION, SYNC_METADATA, SYNC_OFFSETS, SYNC_PHASES };

/* The source's settings of one kind that this cluster lacks. */
enum sync_setting {
	SYNC_USERS, SYNC_QUOTAS, SYNC_TENANTS, SYNC_POLICIES, SYNC_USER_GROUPS, SYNC_BROKER_CONFIGS, SYNC_GROUP_CONFIGS,
	SYNC_UNSTARTED_TOPICS, SYNC_SETTINGS
};
struct sync_missing {
	SYNC_LIST(struct rk_str) names; /* the first SYNC_MISSING_MAX */
	int32_t count;
	int32_t pending;     /* requests without a response */
	const char *unknown; /* why there may be more; or NULL */
};

/* The findings of one phase. They outlive the round, until the phase runs again. */
struct sync_report {
	struct rk_arena arena;
	struct rk_set subjects; /* by subject and kind */
	struct kp_sync_mirror_res_problems problems[SYNC_PROBLEMS_MAX];
	uint32_t listed, count; /* count includes the problems beyond the limit */
	uint32_t errors;        /* those of count that are more than warnings */
	struct sync_missing missing[SYNC_SETTINGS];
	bool has_missing;       /* the round got as far as comparing them */
};

/* A set of fingerprints that one round leaves to the next. Losing it only causes repeated work or deliveries. */
struct sync_memo {
	uint64_t *at;
	int32_t len;
};

struct sync_names { /* one allocation */
	struct sync_group_name {
		struct rk_str name;
		bool reads_own_topics;
	} *at;
	int32_t len;
	bool known;
};

struct sync_schedule {
	int64_t due_ms, good_ms; /* good_ms -1: no round was complete */
	uint32_t failures;       /* in a row */
};

struct sync_waiter {
	struct rk_list link;
	struct sync_mirror *mirror;
	struct mirror_sync_call call;
	struct rk_timer deadline;
	int64_t due_ms;
	uint32_t repeats;
};

struct sync_mirror {
	struct rk_list link;
	struct mirror_sync *sync;
	const struct mirror_sync_node *node;
	char name[CONF_MIRROR_NAME_MAX + 1];
	bool trial; /* it exists only for one CHECK request */
	struct rk_arena arena;
	struct conf_mirror conf;
	void *remote;
	struct rk_map peers;
	int32_t server;     /* gets the requests that any source broker can serve; MIRROR_ANY_BROKER: a bootstrap server */
	uint32_t candidate; /* its position among the bootstrap servers and fallbacks */
	int32_t fallbacks[SYNC_FALLBACKS_MAX]; /* the first brokers that the source last listed */
	struct rk_list waiters;
	struct rk_timer timer;
	struct sync_round *round; /* at most one runs, so that an older commit never overtakes a newer one */
	struct sync_schedule topics, offsets;
	int64_t configs_ms;                 /* the end of the last round that synced topic configs; -1: none */
	SYNC_LIST(struct rk_uuid) unsynced; /* the topics for which it failed to */
	struct sync_report *report[SYNC_PHASES];
	struct sync_memo synced_groups, skipped_topics, advanced_shares;
	struct sync_memo stale_offsets; /* switched.c */
	struct sync_memo shared_acls; /* local ACLs that are not this mirror's copies, but that the source has or had too */
	struct sync_names groups;     /* those with offsets of mirrored topics */
	int64_t acls_held_until_ms;   /* 0: none is held */
	uint64_t generation; /* part of each group's fingerprint: raising it has all groups compared again */
	uint64_t searched_generation; /* in which dropped.c last looked for groups */
	uint32_t slice;      /* selects the topics whose configs the next periodic round reads */
	bool denied[SYNC_SETTINGS]; /* the source refused to list them */
	bool group_configs_denied;  /* for every group that the last round asked for */
	bool memory_refused; /* the node's memory budget ended the last round */
	uint64_t ticket;     /* its place among the rounds that take turns for lack of memory; 0: none */
	int64_t since_ms;
	char cluster_id[256];
	int32_t brokers, groups_synced;
};

struct mirror_sync {
	struct mirror_sync_node node;
	struct rk_list mirrors;
	struct rk_timer reconcile;
	uint32_t waiters;
	uint64_t tickets;
	bool any_mirror, topics_changed;
};

struct sync_partition {
	int32_t leader; /* at the source */
	SYNC_LIST(int32_t) followers; /* likewise, in a plan or a fail-back; -1: its broker is down */
	/* mirror_sync_query: asked and epoch are its input; err, offset and epoch its result. */
	bool asked;
	enum rk_err err;
	int32_t epoch;
	int64_t offset;
	/* mirror_sync_describe: what the local leader reported in its current epoch. */
	bool described, failed;
	bool compared; /* its log is known to be a prefix of the source's */
	bool aligned;  /* it is mirroring, and no in-sync replica has an empty log at another offset */
	bool settled;  /* it is mirroring, and all its records are replicated */
	bool unstable; /* its log has an open transaction */
	bool empty;    /* it is PENDING, and all its replicas are in sync and empty */
	int32_t local_epoch;
	int64_t high_watermark, log_end, lag_ms, behind_ms;
	int64_t start, source_start; /* the log start offsets */
	int64_t end, shared_end; /* the source's end for a cut-over; the local end and the divergence for a fail-back */
	int64_t source_committed; /* its high watermark before the divergence was searched */
	int32_t shared_epoch;
};

struct sync_retention {
	int64_t ms, bytes;
	uint32_t policy; /* enum conf_cleanup */
};

struct sync_topic {
	struct sync_topic *next;
	struct rk_str source_name, name;
	bool started;  /* topics.started selects it, so the round may change it */
	bool excluded; /* by topics.include or topics.exclude */
	bool reported; /* it matches the request's patterns */
	bool wanted;   /* the input of mirror_sync_describe and mirror_sync_refresh */

	/* The source's topic. It has no partitions if it was not found. */
	struct rk_uuid source_id;
	SYNC_LIST(struct sync_partition) partitions;
	int32_t source_epoch, source_replicas;
	bool listed;     /* in the source's metadata, perhaps with an error */
	bool unchanged;  /* mirror_sync_refresh found the same topic */
	bool configs_asked, has_configs, configs_denied, read_denied;
	bool source_read_only; /* its configs have mirror.read.only=true */
	struct sync_origin origin;
	struct sync_retention source_retention; /* zero if unknown, which keeps everything */
	int64_t source_tombstones_ms;           /* its delete.retention.ms; -1: not reported. Valid with has_configs */
	enum kp_source_access access;           /* read_only.c */
	int32_t leaders_asked, leaders_answered; /* also the local ones, in announced.c */

	/* The local topic. */
	struct rk_uuid id;
	int32_t local_partitions; /* 0: there is none */
	struct meta_mirror_topic state;
	bool ours;                /* it belongs to this mirror */
	bool offsets_skipped;     /* a group's offset could not be written in full */
	struct rk_str doubted;    /* a partly moved group whose copied offsets the source no longer has; or empty */
	bool has_records;
	int32_t switch_epoch, noted_fail_back; /* src/meta/mirror/switched.h */
	bool switch_unfinished;   /* a group may still read records that it drops */
	SYNC_LIST(int64_t) noted_groups, stale_groups; /* the digests that the controller has, and that this round found */

	struct kp_update_mirror_topics_req_topics update; /* operation 0: none */
	bool updated;                                     /* the controller has committed it */
	struct rk_str violation;                          /* not empty: why the controller refused it, and the remedy */
	bool unsynced;                                    /* it is a SYNC with an effect, and not known to be committed */
	enum kp_sync_verdict verdict;                     /* 0: undecided, or not to be reported */
	struct rk_str message;
	int64_t records, older_records; /* as in the response */
	SYNC_LIST(struct rk_str) changes;
	int64_t announced, announced_older; /* the most that the request allows of these two */
	int64_t confirmed_epochs;           /* the sum of the leader epochs when the leaders were asked for mirror.read.only */
	int32_t doubtful_followers;         /* at the source: they may have deleted records that their leader has */
	bool previewed; /* its FAIL_BACK assumes a stop that has not happened yet */
	bool undoes;  /* its FAIL_BACK undoes this cluster's stop */
	bool skips_records; /* after that, an empty log continues above the source's start */
	bool blocked; /* it is BEHIND for more than its lag */
};

/* What the source reports with a share group's start offset. Negative: unknown. */
struct sync_share_summary {
	int64_t lag;
	int32_t leader_epoch;
};

/* In a cut-over, a share partition that may have complete records above its stored start offset. */
struct sync_share {
	struct rk_str group;
	int64_t start, repeats; /* all records below start are complete, and at most repeats above it */
	int32_t coordinator;
	bool denied;            /* the mirror may not read the coordinator's state */
	bool confirmed;         /* a second response had the same start offset and lag */
};

struct sync_offset {
	struct sync_topic *topic;
	int32_t partition;
	struct sync_commit source, local;
	struct sync_share_summary summary;
	struct sync_share *share;
	bool own;    /* the source lacks it, but it stays. switched.c lowers it if it is in dropped records */
	bool copied; /* the local one is marked as a copy */
};

/* An offset in a response. */
struct sync_row {
	struct rk_str topic;
	int32_t partition;
	int16_t error;
	struct sync_commit commit;
	struct sync_share_summary summary;
	int8_t origin; /* enum kp_offset_origin */
};

struct sync_group {
	struct rk_str name, state;
	int32_t broker, local_broker; /* its coordinators */
	bool share;
	bool fetched, compared; /* the source's offsets are known; so are the local ones */
	bool relevant;          /* it has offsets of a mirrored topic */
	bool all_read;          /* offsets has all those of the source */
	bool has_copies;        /* dropped.c has found offsets here that the source may have deleted */
	bool unsynced;          /* it is not selected, or the source denies it, so nothing is written to it */
	bool was_mirrored;      /* a share group whose offsets here were once all copies */
	bool adopted;           /* equal offsets are written too, so that they count as copies from then on */
	bool reads_own_topics;  /* here, it has offsets of a topic that no mirror has copied */
	bool undecided;         /* the operator must decide about offsets that only this cluster has */
	bool clamped, failed;   /* an offset was lowered; one was not written */
	bool has_members_here;  /* and therefore refused the source's offsets */
	int32_t commits;        /* requests without a response */
	int32_t unset;          /* a share group's partitions here that have a start offset in neither cluster */
	uint64_t fingerprint, local_fingerprint; /* of its offsets at the source, and here */
	SYNC_LIST(struct sync_offset) offsets;
};

struct sync_listed_group {
	struct rk_str name;
	int32_t broker;
	bool share;
};

struct sync_barrier {
	enum { SYNC_BARRIER_PASSED, SYNC_BARRIER_WAITING, SYNC_BARRIER_IMPOSSIBLE } state;
	int32_t epoch;    /* of the quorum */
	int64_t since_ms; /* the time of the first response in that epoch, by its leader's clock */
	int64_t offset;   /* that the broker must reach; -1: unknown */
};

struct sync_round {
	const struct mirror_sync_node *node;
	struct sync_mirror *mirror;
	const struct conf_mirror *conf;
	struct sync_waiter *waiter; /* NULL: periodic, or the request has ended */
	int mode;
	struct rk_arena arena;
	struct rk_list spills, requests;
	struct meta_view view; /* open during each step and each response handler */
	int64_t connect_ms;    /* the timeout of the first request to a source broker */
	int64_t described_ms;  /* when mirror_sync_describe last began; its responses may be handled much later */
	enum sync_side queried; /* the cluster that the current step reads offsets from */
	bool queried_time;      /* with SYNC_TIME */
	int32_t responder;     /* the broker whose response is being handled */

	uint32_t step, pass; /* pass: how often this step has run before */
	bool again;          /* a step sets it to run again, after its requests and delay_ms */
	int64_t delay_ms;
	enum sync_phase phase;
	struct sync_report *report[SYNC_PHASES];
	bool incomplete[SYNC_PHASES];
	bool connected; /* the source has responded with the right cluster ID */
	bool unsettled; /* another round in a moment is likely to get further */
	bool patient;   /* transient errors are not reported yet */
	struct rk_str aborted; /* why it ended early, without verdicts; empty: it did not */

	struct sync_patterns started, include, exclude, asked, asked_exclude, config_exclude, group_include, group_exclude;
	struct rk_str cluster_id;
	SYNC_LIST(int32_t) brokers;
	bool listed; /* the source's topics are known */
	bool sees_topics, sees_groups;
	uint64_t coordinators; /* a fingerprint of the leaders of the source's __consumer_offsets */
	bool coordinators_unstable;
	struct sync_topic *topics;
	SYNC_LIST(struct sync_topic *) topic_index;
	struct rk_set topic_names, group_names, users;
	SYNC_LIST(struct sync_group) groups;
	SYNC_LIST(struct sync_listed_group) idle_groups;  /* of this cluster */
	SYNC_LIST(struct sync_listed_group) other_groups; /* in a cut-over, the source's that no pattern matches */
	SYNC_LIST(struct rk_str) left_out;                /* those of them that have offsets of its topics */
	bool any_switched;    /* offsets from before a switch may be left */
	bool any_failed_back; /* and so may inherited copies */
	SYNC_LIST(struct sync_row) rows; /* reused for each group; row_count are valid */
	int32_t row_count, groups_synced;
	uint64_t generation;
	struct conf_topic defaults;
	struct sync_barrier barrier[SYNC_LOCAL + 1];
	int64_t barrier_until_ms;
	struct sync_acls *acls;
	struct sync_group_configs *group_configs;
	struct sync_survey *survey;
};

static inline struct mirror_sync_state
mirror_sync_state(const struct mirror_sync_node *n)
{
	return n->state(n->arg);
}

/* --- coordinator.c */
void mirror_sync_reconcile(struct mirror_sync *, const struct meta_view *);
struct sync_mirror *mirror_sync_find(const struct mirror_sync *, struct rk_str name);
struct sync_mirror *mirror_sync_mirror_new(struct mirror_sync *, struct rk_str name, const struct conf_mirror *);

/* --- serve.c */
void mirror_sync_respond(struct sync_waiter *, const struct sync_round *);
void mirror_sync_dismiss(struct sync_waiter *, enum rk_err, const char *message);

/* --- round.c */
void mirror_sync_round_start(struct sync_mirror *, int mode, struct sync_waiter *);
bool mirror_sync_round_advance(struct sync_round *); /* true: it is over */
void mirror_sync_round_free(struct sync_mirror *);   /* cancels its requests; harmless without a round */

/* --- memory.c */
/* These never fail. Beyond a memory limit, arena.over is set and the round ends after the current step. */
void *mirror_sync_alloc(struct sync_round *, size_t bytes);
void *mirror_sync_grow(struct sync_round *, void *at, int32_t len, size_t each);
struct rk_str mirror_sync_copy(struct sync_round *, struct rk_str);
struct rk_str mirror_sync_print(struct sync_round *, const char *format, ...) rk_format(2, 3);

/* --- report.c */
struct sync_report *mirror_sync_report(struct sync_round *); /* of the current phase */
void mirror_sync_report_free(struct sync_report *);
void mirror_sync_publish(struct sync_round *, enum sync_phase); /* logs the new problems, and keeps the report */
/* Reports a problem, once for each kind and subject. */
void mirror_sync_problem(struct sync_round *, enum kp_sync_problem, struct rk_str subject, const char *format, ...)
    rk_format(4, 5);
/* The same for what may be intended. It is listed, but raises no alert. */
void mirror_sync_warning(struct sync_round *, enum kp_sync_problem, struct rk_str subject, const char *format, ...)
    rk_format(4, 5);
/* Marks the phase as incomplete, and reports "Cannot ACTION: ERROR" unless the error is transient and recent. */
void mirror_sync_error(struct sync_round *, enum kp_sync_problem, struct rk_str subject, const char *action,
    enum rk_err);
void mirror_sync_denied(struct sync_round *, const char *operation, const char *type, struct rk_str name);
bool mirror_sync_memo_has(const struct sync_memo *, uint64_t);
void mirror_sync_memo_keep(struct sync_memo *, struct sync_memo from); /* replaces it with a copy */

/* --- requests.c */
struct sync_api {
	int16_t key, min, max;
	int32_t window; /* requests in flight on one connection */
	bool first;     /* it tests a connection, and has a short timeout */
	/* Not called if there is no response; the failure is then reported, and the phase is incomplete. */
	void (*on_response)(struct sync_round *, void *arg, const void *request, const void *response);
};
/* Requests leave when the step returns, so the step may still add to them. */
void mirror_sync_send(struct sync_round *, enum sync_side, int32_t broker, const struct sync_api *, void *request,
    void *arg);
/* The broker's open request of this step, or a new one with defaults if that would exceed limit items. */
void *mirror_sync_batch(struct sync_round *, enum sync_side, int32_t broker, const struct sync_api *, int32_t items,
    int32_t limit);
void mirror_sync_wake(struct sync_mirror *, int64_t delay_ms);
void mirror_sync_flush(struct sync_round *);
bool mirror_sync_supports(struct sync_round *, int32_t source_broker, const struct sync_api *);
void mirror_sync_drop_server(struct sync_round *); /* closes the connection to mirror->server */
void mirror_sync_reject(struct sync_round *, int32_t source_broker); /* nothing more goes there in this round */
void mirror_sync_cancel(struct sync_round *);
void mirror_sync_disconnect(struct sync_mirror *);

/* --- source.c */
void mirror_sync_refresh(struct sync_round *); /* reads the source's metadata of the wanted topics again */
bool mirror_sync_source_is_rookery(struct sync_round *);

/* --- configs.c */
void mirror_sync_note_configs(struct sync_round *); /* sets configs_ms and unsynced at the end of a round */

/* --- update.c */
/* As mirror_sync_batch, for an UpdateMirrorTopics request. */
struct kp_update_mirror_topics_req *mirror_sync_update_request(struct sync_round *, const struct sync_api *,
    int32_t items, int32_t limit);

/* --- missing.c */
void mirror_sync_missing(struct sync_round *, enum sync_setting, struct rk_str name);
/* False: the request for this kind is not to be sent. Otherwise mirror_sync_listed follows, with its error code. */
bool mirror_sync_may_list(struct sync_round *, enum sync_setting, const struct sync_api *);
bool mirror_sync_listed(struct sync_round *, enum sync_setting, int16_t error);

/* --- group_configs.c */
/* What the group would lose by a stop of the reported topics, because of its configs. Empty: nothing. */
struct rk_str mirror_sync_group_obstacle(struct sync_round *, const struct sync_group *);

/* --- users.c */
void mirror_sync_check_user(struct sync_round *, struct rk_str user); /* lists it if it has no SCRAM credential here */
bool mirror_sync_has_groups_claim(struct sync_round *);
/* Reports a Group: ACL that cannot take effect here. False: it is a DENY, and user groups are disabled. */
bool mirror_sync_check_user_group(struct sync_round *, const struct access_acl *, bool has_groups_claim);

/* --- partitions.c */
enum sync_query {
	SYNC_END, SYNC_STABLE_END, SYNC_EPOCH_END, SYNC_START,
	SYNC_LOG_END, /* includes uncommitted records; only for a rookery source */
	SYNC_TIME,    /* the first record that is not older than the time in offset; the result is -1 if there is none */
};
void mirror_sync_query(struct sync_round *, enum sync_side, enum sync_query);
void mirror_sync_describe(struct sync_round *);
struct sync_leadership {
	bool exists, all_in_sync;
	int32_t leader, epoch; /* -1: none */
	int32_t replicas;
};
/* From the image, because the core has only the partitions of which this broker is a replica. */
struct sync_leadership mirror_sync_leadership(struct sync_round *, struct rk_uuid topic, int32_t index);

/* --- topics.c */
struct sync_topic *mirror_sync_topic(struct sync_round *, struct rk_str source_name); /* NULL: not in this round */
struct sync_topic *mirror_sync_local_topic(struct sync_round *, struct rk_str name);
struct sync_topic *mirror_sync_topic_add(struct sync_round *, struct rk_str source_name);
void mirror_sync_topic_load(struct sync_round *, struct sync_topic *); /* its local state */
bool mirror_sync_same_source(const struct sync_topic *);               /* it exists, and was not re-created */
void mirror_sync_refuse(struct sync_round *, struct sync_topic *, struct rk_str why);
uint64_t mirror_sync_topic_fingerprint(const struct sync_topic *);

/* --- fail_back.c */
/* The request of the round; an empty one if it has ended, or for a periodic round. */
const struct kp_sync_mirror_req *mirror_sync_request_of(const struct sync_round *);

/* --- barrier.c */
bool mirror_sync_may_be_stale(const struct sync_round *);

/* --- announced.c */
/* True if the topic can lose no more than was announced. Otherwise it is refused, is made read-only first, or waits. */
bool mirror_sync_within_announced(struct sync_round *, struct sync_topic *, const struct conf_topic *);

/* --- retention.c */
void mirror_sync_note_retention(struct sync_retention *, struct rk_str key, struct rk_str value);
struct sync_retention mirror_sync_retention_of(const struct conf_topic *);
/* The local topic's retention once its update is applied. */
struct sync_retention mirror_sync_next_retention(const struct sync_round *, const struct sync_topic *,
    const struct conf_topic *);
bool mirror_sync_expires_sooner(struct sync_retention, struct sync_retention than);
bool mirror_sync_can_confirm(const struct sync_round *, const struct sync_topic *); /* the source, its configs */
/* True if the topic, without its update, would remove records that the source keeps. */
bool mirror_sync_keeps_less(const struct sync_round *, const struct sync_topic *);
/* Removes the configs that would shorten the local topic's retention from its update. Once the topic has
 * mirror.keep.history, a cleanup.policy can only take deletion or compaction away. */
void mirror_sync_hold_retention(struct sync_round *, struct sync_topic *, const struct conf_topic *);

/* --- groups.c */
struct sync_group *mirror_sync_group(struct sync_round *, struct rk_str name);
struct sync_group *mirror_sync_group_add(struct sync_round *, struct rk_str name); /* may move the others */
bool mirror_sync_is_mirrored_group(const struct sync_group *);
bool mirror_sync_selects_group(struct sync_round *, struct rk_str name);
/* By its name in that cluster. NULL: this round does not sync its offsets. */
struct sync_topic *mirror_sync_offsets_topic(struct sync_round *, enum sync_side, struct rk_str name);
/* True if such a local offset shows that its group already consumes the mirror topics here. */
bool mirror_sync_shows_move(const struct sync_round *, struct rk_str topic, int8_t origin);
void mirror_sync_fetch_group(struct sync_round *, enum sync_side, int32_t broker, const struct sync_group *);

/* --- switched.c */
/* True if the group's own offset counts as committed before the topic's fail-back or undone stop. */
bool mirror_sync_predates_switch(const struct sync_round *, const struct sync_group *, const struct sync_topic *,
    int32_t partition);
/* True for a copy from before a fail-back. It can be another mirror's, and may never have reached this source. */
bool mirror_sync_is_inherited(const struct sync_round *, const struct sync_group *, const struct sync_topic *,
    const struct sync_row *);
/* Has its copies of the topic's offsets count as inherited until the group is synced. */
void mirror_sync_defer_review(struct sync_round *, const struct sync_group *, struct sync_topic *);

/* --- shares.c */
/* True if a cut-over derived the local offset from this source state. A round before the stop must not lower it. */
bool mirror_sync_share_advanced(const struct sync_round *, const struct sync_group *, const struct sync_offset *);

/* --- rights.c */
bool mirror_sync_surveys(const struct sync_round *); /* a CHECK before any topic is chosen looks at all of them */

#define STEP(name, phase, needs, modes) void mirror_sync_##name(struct sync_round *);
#include "src/mirror/sync/steps.tbl"
#undef STEP
#endif
