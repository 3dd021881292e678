/* mirror.h - cluster_sim --mirror: two clusters on one network, and a mirror between them. See README.md. */
#ifndef SIM_MIRROR_H
#define SIM_MIRROR_H
#include "protocol/gen/keys.h"
#include "protocol/history.h"
#include "src/meta/mirror.h"
#include "tests/sim/cluster/cluster.h"

enum { MI_SITES = 2, MI_TOPICS = 3, MI_PARTS = 5, MI_PRODUCERS = 4, MI_KEYS = 12, MI_TIMEOUT = 6 * SECOND };
#define MI_MIRROR "link"
#define MI_FUZZED_MIRROR "f" /* as in babble.c */
#define MI_PATTERN "t[0-9]"

enum mi_cover {
#define COVER(name, text) MI_##name,
#include "tests/sim/mirror/coverage.tbl"
#undef COVER
	MI_COVERS
};

struct mi_plan {
	uint32_t topics;
	uint32_t stops;      /* 0 to 2; a fail-back precedes the second */
	bool fails_back;
	bool prefix, late_topic, transactions, deletes, compacts, pauses, unclean, fuzzes;
	bool adopts, races;  /* the first topic exists at the destination; a producer writes to it during the adoption */
	bool acls, starts_late; /* see mi_scope.c */
	bool churn;          /* the administrators' short-lived topics are mirrored too, without checks */
	bool follows_start, follows_unclean; /* sync.log.start.enabled, mirror.unclean.leader.election.enable */
	bool unequal, false_alarm, freezes;  /* see mi_switch.c */
	bool offloads;                       /* see mi_offload.c */
	bool expires;                        /* see mi_expiry.c and mi_outdated.c */
	bool link_faults, outages, stop_crashes;
	uint32_t truncations;     /* that mi_offload.c has seen */
};

/* --- the model. A partition's batches form a tree, which branches at unclean elections and emergency stops. */
struct core_topic;
struct mi_txn {
	bool commit_sent, commit_acked;
};
struct mi_write { /* a batch that a producer has sent */
	struct mi_log *log;
	struct mi_txn *txn;     /* or NULL */
	struct mi_batch *batch; /* NULL: not committed yet */
	struct rk_str bytes;
	bool acked;
	bool too_early;         /* sent only to brokers whose metadata had the topic as read-only */
};
struct mi_batch { /* a committed batch */
	struct mi_batch *parent; /* the batch before it in the log where it was written */
	uint32_t depth;          /* the number of its ancestors */
	int64_t base, end;
	const uint8_t *bytes;
	struct mi_log *origin;
	uint32_t era;            /* of the origin's site */
	struct mi_write *write;  /* NULL: a transaction marker */
	bool held[MI_SITES];     /* it has been committed there */
	bool dropped[MI_SITES];  /* a truncation has removed it there, because the peer lacks it */
	bool emptied[MI_SITES];  /* it arrived there compacted, without records or a producer */
	bool aborted;            /* at either site */
	bool charged;            /* it was dropped, and counted against the announcement */
};
struct mi_offset { /* the group's committed offset of one partition at one site */
	int64_t sent, acked; /* the highest; -1: none */
	int64_t floor;       /* a fetch may return less only if that offset is in unsure */
	int64_t read;        /* the latest that was fetched */
	int64_t synced;      /* the latest that was fetched from the running mirror; 0: none */
	bool own;            /* a commit was acknowledged since the site became active */
	struct sim_known unsure; /* offsets of commits that failed, and may take effect at any time */
};
struct mi_log { /* the committed log of one partition at one site: a path from the root of the tree */
	struct mi_site *site;
	struct mi_log *peer;
	struct cl_part *part;
	uint32_t topic;
	char name[32];
	struct mi_batch **path; /* includes batches that were deleted or compacted before they could be copied */
	uint32_t count, cap;
	int64_t high, highest;  /* the high watermark; its maximum, which differs after a truncation */
	int64_t start;          /* the latest leader's log start offset */
	int64_t own_start;      /* the highest one while the topic was writable */
	int64_t warned_end;     /* history_unknown has announced the records below it as possibly lost */
	int64_t passed_end;     /* retention_passed has announced that a recovery sets the records below it aside */
	int64_t cut_us, lowest_cut; /* the time of the latest truncation; the lowest offset of any */
	int64_t latest[MI_KEYS]; /* the highest offset at which each key was committed */
	int32_t epoch, leader;  /* the latest that were seen */
	int32_t cut_epoch;      /* of the latest truncation; -1: there was none */
	int32_t mirror_epoch;   /* records in lower epochs were written before the fail-back; 0: there was none */
	int32_t epoch_at[CL_NODES];         /* the leader epoch in each node's metadata */
	bool unsynced;                      /* the latest leader has unsynced batches below high */
	bool filled;            /* it has held a batch, and has not started over since */
	bool unclean;           /* an unclean election was requested */
	uint32_t unclean_leaders; /* one bit for each node ID that was elected uncleanly, until another one leads */
	int32_t unclean_epoch;  /* the latest in which such a leader had not recovered yet */
	bool may_truncate;      /* it may drop batches that the source lacks */
	bool may_skip;          /* it may skip batches that the source has deleted */
	bool skips_once;        /* may_skip ends with the next copy */
	bool accepted_loss;     /* the operator has sent --recover --accept-loss */
	bool still_stopped;     /* the leader that commits has not learned that the stop is undone */
	bool reported_stopped;
	bool keeps_history;     /* the peer's deletions do not apply here without accept_loss */
	int64_t position, goal; /* of the consumer; the end that the operator waits for */
	int32_t acls_boundary;  /* of the stop after which the topic had the ACLs acls_at_stop */
	uint32_t acls_at_stop;
	uint32_t verified;      /* replicas that the final pass has read */
	struct mi_offset offset;
};

struct mi_producer {
	struct cl_client client;
	struct mi_site *site;
	char name[8];
	bool transactional;
	bool eager;   /* it also writes while its site is a mirror, and retries until the stop */
	bool late;    /* it requests its ID only when its site is active */
	bool ending;  /* EndTxn was sent */
	int64_t id, pace_us;
	int16_t epoch;
	uint32_t acked;      /* batches, since the latest stop */
	int32_t coordinator; /* a node's index; -1: unknown */
	int32_t sequence[MI_TOPICS][MI_PARTS];
	struct mi_write *write; /* not acknowledged yet */
	struct mi_txn *txn;
};

struct mi_site {
	struct cl *cl;
	struct mi_site *peer;
	const char *settings[10];
	uint32_t index;
	uint32_t era;   /* rises when the operator begins to start or to stop a mirror here */
	bool mirrors;   /* from the first request to start until the first request to stop */
	bool stopping;
	bool accepts_loss, undoes_stop; /* in the operator's SyncMirror requests */
	bool needs_consent;             /* a response has announced a loss */
	bool undid_stop;
	uint64_t dropped_damage;        /* the hash of a damaged batch that is no longer in the committed log */
	bool has_plan;                  /* of the fail-back or the undone stop */
	int64_t announced[MI_TOPICS], announced_older[MI_TOPICS]; /* by the latest plan */
	int64_t consented[MI_TOPICS]; /* the highest loss that a request has allowed, unless it was refused */
	int64_t consented_before[MI_TOPICS]; /* the latest request */
	int64_t dropped[MI_TOPICS];   /* acknowledged records of this site that the peer lacks */
	bool freezing, frozen; /* the peer's cut-over makes these topics read-only; it has reported that they are */
	bool checks_retention; /* the topics must not get the peer's short retention */
	bool active;    /* the applications run here */
	int32_t boundary[MI_TOPICS]; /* in the response to the latest stop */
	bool confirmed[MI_TOPICS]; /* the topic has been reported as a mirror topic */
	struct mi_log log[MI_TOPICS][MI_PARTS];
	struct mi_producer producer[MI_PRODUCERS];
	struct cl_client consumer, group, operator, deleter;
	int32_t group_coordinator, mirror_coordinator; /* nodes' indexes; -1: unknown */
	const struct cl_node *unresponsive;            /* to the operator's latest request; or NULL */
	bool committing; /* an OffsetCommit is in flight */
	bool rewound;    /* the consumer has begun the final pass */
};

struct mi {
	struct sim *sim; /* NULL: this mode is not running */
	struct mi_plan plan;
	struct mi_site site[MI_SITES];
	struct rk_arena arena;    /* lasts for the run */
	struct rk_arena response; /* of the operator's latest request */
	struct sim_known index;   /* into objects: writes by content, batches by origin, offset and epoch */
	void **objects;
	uint32_t object_count, object_cap;
	int64_t faults_until_us;
	int64_t race_us;          /* when a producer writes to the topic that is being adopted; 0: it has */
	uint32_t stop_crashes;    /* left for this stop */
	uint32_t truncations;     /* that mi_offload.c has seen */
	bool faults, resume, verifying;
	bool garbled;             /* a batch was damaged on its way to a mirror */
	bool not_adopted;         /* the racing producer won, so the first topic is not mirrored */
	bool has_local_acl;       /* B has acknowledged an ACL of its own */
	struct rk_uuid deleted_id; /* of the stopped topic that mi_delete.c deletes; zero: its name may be mirrored */
	struct rk_uuid recopied_id; /* of its predecessor, which an older image can have */
	const char *extra;        /* the name of the topic of mi_extra.c at the source */
	char why[256];            /* what the script is waiting for */
	uint64_t covered[MI_COVERS];
};
extern struct mi mi;

#define mi_each_log(l, s) \
	for (struct mi_log *l = mi_next_log(s, NULL); l != NULL; l = mi_next_log(s, l))
#define mi_fail(l, fmt, ...) cl_fail((l)->site->cl, "%s: " fmt, (l)->name, ##__VA_ARGS__)

static inline bool
mi_percent(uint32_t percent)
{
	return sim_chance(mi.sim, percent * 10000);
}

static inline bool
mi_failed(void)
{
	return mi.site[0].cl->failure[0] != 0;
}

static inline bool
mi_is_mirrored(uint32_t topic)
{
	return topic > 0 || !mi.not_adopted;
}

/* mi_setup.c */
void mi_set_up(struct cl *first);
void mi_shut_down(void); /* these two do nothing in other modes */
void mi_release(void);
void mi_print_coverage(void);
struct mi_log *mi_next_log(struct mi_site *, struct mi_log *); /* also partitions that do not exist */
struct mi_log *mi_some_log(struct mi_site *);                  /* NULL: the chosen topic does not exist */
int32_t mi_leader(struct cl_client *, const struct mi_log *);  /* an index; -1: unknown, and metadata is requested */

/* mi_script.c */
void mi_play(struct cl *first);
bool mi_step(int64_t until_us); /* runs one event; false: none is due, or the seed has failed */
void mi_sleep(int64_t us);
/* Lets some time pass in a retry loop. False: the seed has failed, perhaps because the faults ended long ago. */
bool mi_retry(void);
bool mi_waiting(const char *fmt, ...) rk_format(1, 2); /* sets mi.why, and returns false */
#define mi_await(condition) \
	do { \
	} while (!mi_failed() && !(condition) && mi_retry())

/* mi_operator.c: each function blocks for a few requests. False: try again. */
bool mi_create_topic(struct mi_site *, uint32_t topic);
bool mi_match_partitions(struct mi_site *); /* grows its topics to the size of the peer's */
bool mi_create_mirror(struct mi_site *, const char *name);
bool mi_alter(struct mi_site *, const char *name, int8_t action, const char *pattern);
bool mi_retune(struct mi_site *);
bool mi_sync(struct mi_site *, int8_t mode, int8_t verdict); /* true: every topic has that verdict */
const void *mi_call(struct mi_site *, int32_t node, int16_t key, const void *request); /* NULL: no response */
bool mi_elect_unclean(struct mi_log *);
void mi_monitor(struct mi_site *); /* checks one broker's DescribeMirrors, and recovers failed partitions */

/* mi_switch.c */
struct kp_sync_mirror_req;
struct kp_sync_mirror_res_topics;
void mi_switch_plan(struct mi_plan *);
void mi_switch_options(struct mi_site *, struct kp_sync_mirror_req *);
bool mi_switch_verdict(struct mi_site *, int8_t mode, uint32_t topic, const struct kp_sync_mirror_res_topics *);
void mi_shorten_retention(struct mi_site *); /* these three block */
void mi_follow_peer(struct mi_site *);       /* plans and carries out a fail-back, or undoes a stop */
void mi_undo_stop(struct mi_site *);
void mi_check_announced(const struct mi_log *, struct mi_batch *dropped);
void mi_check_retention(struct mi_log *, const struct core_topic *);
void mi_check_final(const struct mi_write *);

/* mi_delete.c */
void mi_delete_stopped_topic(struct mi_site *); /* blocks */
void mi_check_deleted(void);

/* mi_offload.c */
void mi_offload_plan(struct mi_plan *);
/* Blocks until no follower has the offset locally, or gives up. Then ends the faults. */
void mi_await_remote(const struct mi_log *, int64_t offset);

/* mi_extra.c: as in mi_operator.c, false means to try again. */
struct core_topic *mi_extra_topic(const struct mi_site *, const struct cl_node *); /* NULL: no ready broker with it */
bool mi_extra_configure(struct mi_site *, int8_t type, const char *name, const char *key, const char *value);
bool mi_extra_create(struct mi_site *, const char *key, const char *value);
bool mi_extra_has_retention(const struct mi_site *, int64_t retention_ms); /* on all brokers */
bool mi_extra_produce(struct mi_site *);
bool mi_extra_has_record(const struct mi_site *); /* the seed fails if one has expired */
const void *mi_extra_call(struct mi_site *, struct rk_str group, int16_t key, const void *request);

/* mi_expiry.c, mi_outdated.c: both block */
void mi_expiry(struct mi_site *);
void mi_outdated(struct mi_site *);

/* mi_faults.c */
void mi_faults_start(void);
void mi_faults_for(int64_t us);
void mi_crash_soon(struct cl_node *, int64_t within_us); /* if this stop has crashes left */
void mi_take_down(struct cl_node *, int64_t until_us);
void mi_controller_outage(struct cl *, int64_t at_most_us); /* longer than a broker session by at most so much */
void mi_unclean_election(struct mi_site *); /* blocks */

/* mi_model.c */
enum mi_outcome { MI_OPEN, MI_COMMITTED, MI_ABORTED };
void mi_register(struct mi_write *);
struct mi_batch *mi_identify(const struct mi_log *, const uint8_t *batch); /* NULL: it was never committed */
bool mi_has(const struct mi_log *, const struct mi_batch *);
int64_t mi_end(const struct mi_log *);
enum mi_outcome mi_marker_type(const uint8_t *batch);
const struct mi_batch *mi_marker_of(const struct mi_log *, const struct mi_batch *); /* or NULL */
enum mi_outcome mi_outcome(const struct mi_log *, const struct mi_batch *);
const struct mi_batch *mi_first_open(const struct mi_log *);
void mi_commit(struct mi_log *, const uint8_t *batch, int32_t leader_epoch);
void mi_advance(struct mi_log *, int64_t offset); /* the log continues there, after a gap if need be */
void mi_truncate(struct mi_log *, int64_t offset);
void mi_allow_deletion(struct mi_log *, int64_t offset);
void mi_accept_loss(struct mi_log *);
bool mi_may_drop(const struct cl_node *, const struct cl_part *, int64_t base);

/* mi_scope.c */
struct kp_alter_mirror_req_configs;
enum { MI_SCOPE_CONFIGS = 2 };
void mi_scope_plan(struct mi_plan *);
int32_t mi_scope_configs(const struct mi_site *, struct kp_alter_mirror_req_configs *); /* returns their number */
void mi_note_start(struct mi_log *, int64_t log_start);
void mi_acls_step(void); /* changes an ACL sometimes, and checks the copies */
bool mi_acls_synced(struct mi_site *);

/* mi_compare.c */
void mi_note_keys(const struct mi_batch *);
bool mi_compactable(const struct mi_batch *); /* a cleaner may have removed all its records */
bool mi_rewritable(const struct mi_batch *);  /* a cleaner may have changed it */
void mi_compare(const struct mi_log *, const struct mi_batch *, const uint8_t *copy);

/* mi_observe.c */
void mi_observe(struct cl_node *);
bool mi_read_only_at(const struct mi_log *, const struct cl_node *);

/* mi_produce.c, mi_consume.c, mi_group.c */
void mi_producers_start(struct mi_site *);
bool mi_producers_ready(struct mi_site *); /* they have their IDs */
bool mi_producers_wrote(struct mi_site *);
bool mi_producers_idle(struct mi_site *);
void mi_verify_transactions(const struct mi_log *);
void mi_consumer_start(struct mi_site *);
bool mi_replicas_verified(struct mi_site *);
void mi_group_start(struct mi_site *);
void mi_group_move(struct mi_site *to, bool planned);
bool mi_offsets_settled(struct mi_site *);
void mi_find_coordinator(struct cl_client *, const char *key, int8_t type, cl_done *, void *arg);
int32_t mi_coordinator_in(const void *response);
#endif
