/* inside.h - the state that the files of src/mirror share.
 *
 *	IDLE -> BACKOFF -> LOCATE -> FIND_START -> COMPARE -> FETCH <-> HELD
 *	           ^                                  |
 *	           +------------- FENCE <-------------+
 *
 * An error in any phase leads to BACKOFF, or to IDLE if it is final. Fetches name the source's leader epoch and use the
 * connection on which the logs were compared, so every change at the source causes another comparison. */
#ifndef MIRROR_INSIDE_H
#define MIRROR_INSIDE_H
#include "base/say.h"
#include "protocol/history.h"
#include "src/core/observers.h"
#include "src/core/replication/mirror.h"
#include "src/core/replication/truncation.h"
#include "src/mirror/mirror.h"
#include "src/mirror/status.h"

struct kp_describe_configs_res_results;
struct kp_fetch_res;
struct kp_fetch_res_responses_partitions;

#define MIRROR_OFFSET_MAX (INT64_C(1) << 62)
enum { MIRROR_ARENA_MAX = 256 << 20, MIRROR_FETCHERS_MAX = 2048, MIRROR_FETCH_BY_ID = 13 /* the version */ };
enum { MIRROR_QUIET_TRIES = 6 }; /* retries that a change of leader at the source may take */

enum mirror_phase {
	/* In a fetcher: */
	PHASE_LOCATE,     /* Metadata: first from any broker, then from the leader itself */
	PHASE_FIND_START, /* ListOffsets */
	PHASE_COMPARE,    /* OffsetForLeaderEpoch */
	PHASE_ASKED,      /* one of these three requests is in flight */
	PHASE_FETCH,
	PHASE_HELD,       /* until the records that were copied are committed */
	FETCHER_PHASES,
	/* Elsewhere: */
	PHASE_FENCE = FETCHER_PHASES,
	PHASE_BACKOFF,
	PHASE_IDLE,       /* pending, paused or failed */
};

/* What a partition knows of the source's compaction configs. */
enum mirror_tombstones { TOMBSTONES_UNASKED, TOMBSTONES_WANTED, TOMBSTONES_KNOWN, TOMBSTONES_DENIED };

struct mirror_hanging {
	int64_t offset; /* of the transaction's first record; -1: there is none */
	int64_t since_ms;
	char *message;  /* NULL: it is not reported yet */
};

struct mirror_history { /* of the source; see history.c */
	int32_t reported; /* -1: the source does not report it */
	int32_t compared; /* by this leader, or confirmed by the operator */
	int32_t sent;     /* to the controller */
	bool has_epoch;   /* the source still knows where this log's last epoch ends */
};

struct mirror_partition {
	struct core_mirror_leader core; /* first, because the core reads it */
	struct core_partition *at;
	struct mirror *mirror;
	struct mirror_fetcher *fetcher; /* NULL in the phases outside a fetcher */
	enum mirror_phase phase;
	struct rk_list in_mirror, in_phase;
	struct rk_list changed;         /* in the fetcher's list, if the next fetch must name it */
	struct rk_node by_source_id;
	struct rk_timer timer;          /* ends BACKOFF, FENCE and HELD */
	struct core_wait committed;     /* sets the timer in HELD */
	struct rk_uuid source_id;
	int32_t leader_epoch;           /* the partition's own, when it was last seen */
	int32_t source_epoch;           /* the source's leader epoch; -1: unknown */
	int32_t start_epoch;            /* the epoch at the source's log start; -1: unknown */
	int64_t source_start, source_offset;
	int64_t probe;                  /* the copied offset that is fetched again, for verify.c; -1: none */
	int64_t probe_end;              /* the probe searches for the source's last batch below this offset */
	int64_t inconclusive;           /* the base offset of the last compared batch, if that proved nothing; or -1 */
	int64_t known_end;              /* of a batch in this log, which verify.c need not read; 0: none */
	uint32_t known_crc;
	int64_t lookup;                 /* the timestamp of the next ListOffsets */
	int64_t first_offset;           /* what start.position means at the source; -1: it was not looked up */
	uint64_t skipped;               /* offsets that the source deleted before they were copied */
	int64_t checked_end;            /* the log's end at the last check for progress */
	uint8_t stalled_checks;         /* in a row */
	uint8_t slowness;               /* makes its fetches smaller and more patient */
	int64_t hole_end;               /* of a hole that the source has sent once */
	int64_t contact_ms;             /* when source_offset was seen */
	int64_t complete_ms;            /* the log has everything that the source had at this time */
	int64_t mark_offset, mark_ms;   /* the next value of complete_ms, once the log reaches mark_offset */
	int64_t inherited_ms;           /* how long the log may have been behind before complete_ms */
	int64_t committed_ms;           /* when the whole log was last seen to be committed */
	uint64_t bytes, committed_bytes; /* copied so far, and by that time */
	int64_t tombstones_ms;          /* how long the source has kept them, if that is known */
	enum mirror_tombstones tombstones;
	enum mirror_problem problem;
	char *message;
	bool open_transaction;          /* in this log, or possibly so; kept here because the log may be closed */
	struct mirror_hanging hanging;
	struct mirror_history history;
	enum kp_truncation wanted;      /* what the controller is asked to record in this leader epoch */
	int64_t wanted_offset;
	int64_t former_end;             /* of the log, from the request for a truncation until it is applied; or 0 */
	uint8_t tries;
	bool logged;        /* the problem */
	bool in_session;    /* the source's fetch session has it */
	bool answered;      /* the source has responded to a fetch since the comparison */
	bool fetched;       /* the same, at any time since this broker began to mirror the partition */
	bool caught_up;     /* with source_offset */
	bool anonymous;     /* the source has no topic IDs or no epochs, so it may be a new topic of the same name */
	bool probe_due;     /* the source has committed the probe's offset */
	bool probe_failed;  /* the source could not serve it */
	bool probe_matched; /* a batch before the probe shows no difference */
	bool earlier;       /* the probe has gone back from a batch that proved nothing */
	bool differed;      /* the last verification failed, and is repeated */
	bool truncated;     /* by this leader; nothing is copied until the replicas have followed */
	bool followed;      /* see mirror_followed */
	bool accept_loss;   /* until the next comparison has passed */
	bool accept_holes;  /* until it has caught up */
	bool needs_epoch;   /* nothing more is copied in this leader epoch */
};

struct mirror_fetcher {
	struct rk_list link;
	struct mirror *mirror;
	int32_t broker;
	uint32_t lane;
	bool by_id; /* its topics have IDs at the source */
	void *connection;
	uint32_t connection_number;
	void (*on_response)(struct mirror_fetcher *, const struct mirror_response *); /* only for compaction.c's */
	struct rk_list phase[FETCHER_PHASES], changed;
	uint32_t count;
	struct rk_timer timer;
	struct rk_arena arena;   /* of the request */
	enum mirror_phase step;  /* whose request is in flight, or was last */
	bool busy;               /* until its response has been handled */
	bool lacks_markers, requests_markers; /* RequestMarkers is due; is in flight */
	bool requests_configs;   /* DescribeConfigs is in flight */
	int64_t configs_due_ms;  /* from then on, it precedes the next fetch */
	uint8_t slowness;        /* the highest of its partitions */
	uint8_t timeouts;        /* in a row */
	int64_t sent_ms, responded_ms, used_ms, held_ms, resume_ms, checked_ms;
	int64_t round_trip_ms;
	int32_t size_bytes;      /* of a fetch, before the limits */
	int32_t session_id, session_epoch;
	struct mirror_forgotten *forgotten;
	/* The response that is being appended, and the place in it. */
	const struct kp_fetch_res *response;
	bool response_by_id, response_has_records;
	bool response_had_room; /* the source could have sent more */
	int32_t topic, part, pos;
};

struct mirror_bucket { /* a bandwidth limit */
	double debt_bytes;
	int64_t at_ms;
};

struct mirror {
	struct rk_list link;
	struct mirror_set *set;
	char name[CONF_MIRROR_NAME_MAX + 1];
	struct rk_arena arena;   /* of conf and unusable */
	struct conf_mirror conf; /* valid if there is a source */
	void *source;
	struct rk_str unusable;  /* why there is none */
	int64_t reload_ms;       /* when to try that again */
	uint32_t lanes;
	struct rk_list partitions, fetchers, fencing;
	struct rk_map by_source_id;
	struct mirror_check *check; /* compaction.c; may be NULL */
	struct mirror_bucket bucket;
	struct rk_say_limit lines[MIRROR_PROBLEMS], probe_lines, hole_lines;
};

struct mirror_set {
	struct core *core;
	struct rk_env *env;
	struct rk_timers *timers;
	struct mirror_transport transport;
	struct rk_list mirrors;
	uint32_t fetchers;
	struct rk_map permits; /* compaction.c */
	struct rk_timer reload_timer, raise_timer;
	struct mirror_bucket bucket;
	bool yielding;
	struct rk_arena raise_arena;
	struct kp_update_mirror_topics_req *raising; /* in flight; NULL: none */
};

static inline struct rk_str
mirror_source_name(const struct mirror_partition *p)
{
	struct rk_str name = p->at->topic->name;
	int32_t skip = rk_min(p->mirror->conf.topic_prefix.len, name.len);

	return (struct rk_str){ name.at + skip, name.len - skip };
}

/* Records that the source deletes are deleted here too. */
static inline bool
mirror_follows_start(const struct mirror_partition *p)
{
	return p->mirror->conf.sync_log_start_enabled && !p->at->topic->conf->mirror_keep_history;
}

/* --- mirror.c */
struct mirror *mirror_get(struct mirror_set *, const char *name);
bool mirror_usable(struct mirror *);

/* --- partition.c */
extern const struct core_observer mirror_observer; /* its argument is the mirror_set */
void mirror_partition_free(struct mirror_partition *);
void mirror_enter(struct mirror_partition *, struct mirror_fetcher *, enum mirror_phase);
/* Starts over from LOCATE, after a delay that grows with each try. */
void mirror_retry(struct mirror_partition *);
/* Records and logs the problem, and retries unless it is final. */
void mirror_fail(struct mirror_partition *, enum mirror_problem, const char *format, ...) rk_format(3, 4);
void mirror_fail_source(struct mirror_partition *, int16_t error_code);
void mirror_fail_storage(struct mirror_partition *, enum rk_err);
void mirror_fail_corrupt(struct mirror_partition *, int64_t offset);
void mirror_fail_replaced(struct mirror_partition *, const char *evidence); /* the same epochs have other records */
void mirror_clear_problem(struct mirror_partition *);
/* Opens the log. False: it cannot be changed now, and the partition retries. */
bool mirror_writable(struct mirror_partition *);
struct core_topic *mirror_local_topic(const struct mirror *, struct rk_str source_name);
/* The fetcher's partition in that phase, or NULL. */
struct mirror_partition *mirror_find_by_name(struct mirror_fetcher *, enum mirror_phase, struct rk_str, int32_t index);
struct mirror_partition *mirror_find_by_id(struct mirror_fetcher *, enum mirror_phase, struct rk_uuid, int32_t index);

/* --- fetcher.c */
/* NULL: there are too many. That never happens for MIRROR_ANY_BROKER. */
struct mirror_fetcher *mirror_fetcher_for(const struct mirror_partition *, int32_t broker);
void mirror_fetcher_wake(struct mirror_fetcher *);
void mirror_fetcher_free(struct mirror_fetcher *); /* its partitions retry */

/* --- pace.c: the size and the time of fetches */
int32_t mirror_fetch_bytes(const struct mirror_fetcher *);
int64_t mirror_fetch_due_ms(struct mirror_fetcher *, int64_t now_ms);
int32_t mirror_partition_fetch_bytes(const struct mirror_partition *);
int32_t mirror_fetch_wait_ms(const struct mirror_fetcher *);
void mirror_pace_progress(struct mirror_fetcher *, int64_t now_ms); /* after a fetch response was appended */
void mirror_pace_reset(struct mirror_fetcher *);
void mirror_pace_response(struct mirror_fetcher *, const struct kp_fetch_res *, int64_t now_ms);

/* --- align.c: the requests before FETCH. A request without a body did not fit in memory. */
struct mirror_request mirror_align_request(struct mirror_fetcher *, enum mirror_phase);
void mirror_align_response(struct mirror_fetcher *, const void *response);

/* --- begin.c */
void mirror_on_offset(struct mirror_partition *, int64_t offset); /* the response to lookup */
bool mirror_is_first_copy(const struct mirror_partition *); /* its empty log may move to wherever the copy begins */
bool mirror_begin(struct mirror_partition *); /* moves a new log to first_offset. False: the partition retries */

/* --- compare.c: what their responses mean for one partition */
void mirror_on_leader(struct mirror_partition *, struct rk_uuid topic_id, int32_t leader, int32_t epoch);
void mirror_on_incomparable(struct mirror_partition *, const char *cause); /* fails, or starts over with consent */
void mirror_on_start(struct mirror_partition *, int64_t offset);
int32_t mirror_epoch_to_compare(const struct mirror_partition *);
int64_t mirror_producers_below(const struct mirror_partition *); /* where the log may begin anew; 0: it continues */
void mirror_on_epoch_end(struct mirror_partition *, struct kp_tip source, struct rk_str producers);

/* --- match.c. Both batches must be whole. Their CRCs may be wrong. */
enum mirror_match { MATCH_DIFFERENT, MATCH_UNKNOWN, MATCH_SAME };
/* clears_flag: the source's cleaner may clear the transactional flag. */
enum mirror_match mirror_match_batches(const uint8_t *, const uint8_t *, bool clears_flag, struct rk_arena *);

/* --- verify.c */
void mirror_verify_begin(struct mirror_partition *);
void mirror_verify_gap(struct mirror_partition *); /* the source returns nothing from the probe on */
void mirror_verify_remember(struct mirror_partition *, const uint8_t *batch); /* this log has it */
/* Takes the response to a probe. True: the source continues this log, and its new records begin at *pos. */
bool mirror_verify(struct mirror_partition *, const struct kp_fetch_res_responses_partitions *, int32_t *pos);

/* --- history.c */
bool mirror_history_same(const struct mirror_partition *); /* the source has lost nothing since a comparison */
bool mirror_history_unknown(struct mirror_partition *); /* nothing shows that the source continues this log */
void mirror_history_compared(struct mirror_partition *);
bool mirror_history_due(struct mirror_partition *); /* true: a new leader epoch must record the comparison */

/* --- hanging.c */
void mirror_hanging_update(struct mirror_partition *, const struct kp_fetch_res_responses_partitions *, int64_t now_ms);
struct mirror_request mirror_hanging_request(struct mirror_fetcher *);
void mirror_hanging_report(struct mirror_partition *, int64_t now_ms); /* periodic */

/* --- tombstones.c. The first two concern a compacted batch. */
bool mirror_tombstones_missed(const struct mirror_partition *);
bool mirror_tombstones_checked(struct mirror_partition *); /* false: it is fetched again, after the source's configs */
struct mirror_request mirror_tombstones_request(struct mirror_fetcher *); /* without a body if none is needed */
void mirror_tombstones_take(struct mirror_partition *, const struct kp_describe_configs_res_results *);

/* --- session.c: incremental fetches */
void mirror_session_reset(struct mirror_fetcher *);
void mirror_session_update(struct mirror_partition *); /* its fetch offset has changed */
void mirror_session_remove(struct mirror_partition *);
struct mirror_request mirror_session_request(struct mirror_fetcher *, int64_t now_ms);
/* False: the response has nothing for the partitions. */
bool mirror_session_response(struct mirror_fetcher *, const struct kp_fetch_res *);

/* --- copy.c */
/* Appends the next slice of the fetcher's response. True: more is left. */
bool mirror_copy_slice(struct mirror_fetcher *);
void mirror_on_committed(struct core_wait *, enum rk_err);
void mirror_release(struct mirror_partition *); /* from HELD */

/* --- status.c */
bool mirror_problem_final(enum mirror_problem);
/* No electable replica has a record that this leader or an earlier one has dropped. */
bool mirror_followed(struct mirror_partition *);
/* Brings contact_ms and complete_ms up to date: an incremental fetch confirms the partitions that it leaves out. */
void mirror_lag_refresh(struct mirror_partition *);
void mirror_lag_update(struct mirror_partition *, int64_t source_offset, int64_t now_ms);

/* --- compaction.c */
extern const struct core_observer mirror_permit_observer; /* its argument is the mirror_set */
void mirror_check_free(struct mirror *);
void mirror_permits_free(struct mirror_set *);

/* --- raise.c */
void mirror_raise_epoch(struct mirror_partition *);
void mirror_record_failure(struct mirror_partition *); /* enters IDLE */
void mirror_raise_send(struct rk_timer *, int64_t now_ms);
#endif
