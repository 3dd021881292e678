/* catalog.h - the remote segments of all partitions: the state that __remote_log_metadata describes. No I/O. */
#ifndef ST_REMOTE_CATALOG_H
#define ST_REMOTE_CATALOG_H
#include "base/formats/clock.h"
#include "base/list.h"
#include "base/state/ledger.h"
#include "storage/remote/branch.h"

enum { ST_REMOTE_SEGMENT_BYTES = 256 }; /* what an entry counts as client state */

struct st_catalog_entry {
	struct rk_node node;
	struct rk_list link;
	struct rk_age age; /* of an unfinished copy */
	bool abandoned; /* for the broker that began the copy: it will never have a manifest */
	bool discarded; /* this broker has read that the finished segment is deleted, because the topic was not tiered */
	bool unreadable; /* this broker has once found it missing or damaged */
	bool unlisted, absent; /* this broker's current listing has not shown it yet; its last complete one did not */
	struct st_remote_segment segment;
};

/* One partition of __remote_log_metadata. */
struct st_catalog_shard {
	uint32_t items;  /* its histories and entries */
	int64_t gap_end; /* the records below it were skipped, and no checkpoint has replaced them yet; or 0 */
	int64_t checkpoint_start, checkpoint_end; /* of the latest complete one; or 0 */
	bool lost;            /* a note says that it has lost records */
	bool loss_unrecorded; /* this broker has yet to write such a note */
};

/* One partition's segments, of every lineage. Snapshots and checkpoints (restate.h) must keep all that records set. */
struct st_history {
	struct rk_node node;
	struct st_remote_partition partition; /* the name is zero-terminated */
	struct rk_list entries;               /* ascending by start offset */
	uint32_t count;
	struct st_catalog_shard *shard;
	struct rk_charge charge;
	uint64_t version;      /* changes with the entries, and never repeats in a catalog */
	int64_t end;           /* no segment has ended above it */
	int64_t deleted_end;   /* the same for finished segments that were deleted */
	int64_t fence;         /* the highest metadata offset at which a writer saw the topic tiered; 0: none */
	int64_t seen_offset;   /* a metadata offset at which the topic existed; 0: none is known */
	int64_t restore_start;
	int64_t deleted_ms;    /* when the topic's deletion was recorded; 0: it was not */
	struct st_branch *branch; /* the current history; NULL: the first one */
	bool complete;         /* it is known to lack no segment, although its shard has lost records */
	struct st_restore_request request; /* the latest */
	/* The broker's, and not in snapshots. */
	struct rk_age deleted_age;
	int64_t missing_since_ms; /* since when the missing topic has needed work; 0: it needs none */
	bool reported;            /* as missing without a recorded deletion */
	bool untiered_reported;   /* as having segments although its topic is not tiered */
	int64_t resweep_ms;       /* when it sweeps the deleted topic again; 0: not planned yet; -1: that has begun */
	uint8_t discard_failures; /* in a row, to store an st_discard */
	bool marked;              /* this broker has seen its descriptor marked as that of a deleted topic */
	bool led, swept;          /* this broker was its last leader; has deleted its descriptor */
};

/* The position in one partition of __remote_log_metadata. */
struct st_catalog_position {
	int64_t next;
	int32_t epoch; /* of the batch before; -1: unknown */
};

enum { ST_CATALOG_CLAIMS_MAX = 1024 };
struct st_catalog_claim { /* one that this cluster has made (claims.h) */
	int64_t generation;
	struct rk_uuid token;
};

struct st_catalog { /* all zero: empty, and without a topic */
	struct rk_ledger *ledger; /* counts the entries; may be NULL */
	struct rk_uuid topic_id;
	struct st_catalog_position *position;
	struct st_catalog_shard *shard;
	uint32_t shards;
	struct rk_map histories, entries;
	uint64_t version;
	uint64_t invalid_records;
	struct st_catalog_claim *claim; /* the recent ones, oldest first */
	uint32_t claims, claim_cap;
};

/* Empties the catalog for a topic with this many partitions. With 0, it holds no memory afterwards. */
void st_catalog_reset(struct st_catalog *, struct rk_uuid topic_id, uint32_t shards);
struct st_history *st_catalog_history(const struct st_catalog *, struct rk_uuid topic_id, int32_t index);
struct st_catalog_entry *st_catalog_entry(const struct st_catalog *, struct rk_uuid segment_id);
bool st_history_has_state(const struct st_history *, enum st_remote_state); /* in any segment */
void st_catalog_forget(struct st_catalog *, struct st_history *);
/* Forgets what the shard's records have said, because those that are skipped may contradict it. */
void st_catalog_restart_shard(struct st_catalog *, uint32_t shard, int64_t offset);
bool st_catalog_may_lack(const struct st_catalog *, const struct st_remote_partition *); /* after a noticed loss */
/* A note about a shard names this partition, and has the stamp of an empty claim, so that it creates no history. */
struct st_remote_partition st_catalog_shard_partition(const struct st_catalog *, uint32_t shard);
#define ST_SHARD_STAMP ((struct st_remote_stamp){ .untiered = true, .mark = ST_MARK_CLAIM })

struct st_remote_partition st_catalog_claims_partition(const struct st_catalog *); /* what the records of claims name */
bool st_catalog_has_claim(const struct st_catalog *, struct rk_uuid token);
int64_t st_catalog_first_claim(const struct st_catalog *); /* the lowest generation; INT64_MAX: there is none */

/* Ignores a transition that Kafka does not allow, and an "untiered" record from below the partition's fence. */
void st_catalog_apply(struct st_catalog *, const struct st_remote_record *);
/* Applies the whole batches of a fetch from the shard's position on, and calls applied (may be NULL) for each record.
 * Invalid records are counted and skipped. RK_CORRUPT_MESSAGE: the position stays at a damaged batch. */
typedef void st_catalog_applied(void *arg, const struct st_remote_record *);
rk_must_use enum rk_err st_catalog_consume(struct st_catalog *, uint32_t shard, struct rk_str batches,
    st_catalog_applied *applied, void *arg);

/* --- catalog_snapshot.c */
struct rk_str st_catalog_save(const struct st_catalog *, struct rk_arena *); /* null: the arena is full */
/* The same in steps. No record may be applied and no history forgotten until the last step. */
struct st_catalog_writer {
	const struct st_catalog *catalog;
	struct rk_out out;
	struct rk_node *history;     /* NULL: all are written */
	const struct rk_list *entry; /* its next one; NULL: it is not begun */
};
void st_catalog_save_begin(struct st_catalog_writer *, const struct st_catalog *, struct rk_arena *);
bool st_catalog_save_step(struct st_catalog_writer *, uint32_t count); /* true: this was the last */
struct rk_str st_catalog_save_end(struct st_catalog_writer *);         /* on any thread */
rk_must_use bool st_catalog_load(struct st_catalog *, struct rk_str);        /* false: damaged; the catalog is empty */
/* For loading. */
struct st_history *st_catalog_add_history(struct st_catalog *, const struct st_remote_partition *);
void st_catalog_add_claim(struct st_catalog *, struct st_catalog_claim);
void st_catalog_add_entry(struct st_catalog *, struct st_history *, const struct st_remote_segment *);
#endif
