/* txn.h - transactions: the coordinator of a transactional id, and what it asks of the world.
 *
 * The second kind on the coordinator runtime (coord.h), over __transaction_state: a shard's state is its transactional
 * ids. Each has one record that says all that a new coordinator must know (Kafka's TransactionLog, byte for byte):
 *
 *	Empty -> Ongoing -> PrepareCommit | PrepareAbort -> CompleteCommit | CompleteAbort -> Ongoing ...
 *
 * Order of things, which nothing may turn round: Prepare is committed (high watermark) before a marker leaves; all
 * markers are acknowledged before Complete is written; EndTxn is answered when Prepare is committed, and only then may
 * the client go on; a refusal that ends a producer is told when this node is known to lead (txn_refuse.c). A shard
 * that is loaded resumes markers of what it finds prepared. Timeouts abort with a raised epoch (KIP-98);
 * transaction.version 2 raises the epoch with every transaction (KIP-890), a marker then carries the epoch after its
 * data's.
 *
 * Requests are decoded protocol structs, answers are filled in place, strings of an answer live in the asker's arena.
 * Each function returns true when it keeps the asker and will call done later, false when the answer is complete.
 * Kafka's checks, in Kafka's order, with Kafka's error codes. */
#ifndef COORD_TXN_H
#define COORD_TXN_H
#include "src/coord/coord.h"
#include "src/core/partition/txn_world.h"

struct kp_init_producer_id_req;
struct kp_init_producer_id_res;
struct kp_add_partitions_to_txn_req_transactions;
struct kp_add_partitions_to_txn_res_results_by_transaction;
struct kp_add_offsets_to_txn_req;
struct kp_add_offsets_to_txn_res;
struct kp_check_transactions_req;
struct kp_check_transactions_res;
struct kp_end_txn_req;
struct kp_end_txn_res;
struct kp_describe_transactions_res_transaction_states;
struct kp_list_transactions_res_transaction_states;
struct coord_txn;

/* Who asks; embedded in the caller's own struct, valid until done or coord_txn_forget. */
struct coord_txn_asker {
	void (*done)(struct coord_txn_asker *);
	struct rk_arena *arena; /* of the request */
	int16_t version;        /* of the request */
	/* the coordinator's */
	struct rk_list link; /* with others who wait for the same */
	void *res;
	void (*tell)(struct coord_txn_asker *, enum rk_err); /* how that ended, into the answer */
	enum rk_err err;
	/* what it wants to add, while it waits until that may be */
	const struct core_marker_part *part;
	int64_t producer_id;
	int32_t count;
	int16_t producer_epoch, client;
	struct coord_write put; /* of a refusal that waits */
};

const struct coord_kind *coord_txn_kind(void);

bool coord_txn_init(struct coord_shard *, struct coord_txn_asker *, const struct kp_init_producer_id_req *,
    struct kp_init_producer_id_res *);
/* A row of the answer for each partition of the request, without an error yet. False: the arena is over. */
bool coord_txn_rows(const struct kp_add_partitions_to_txn_req_transactions *, struct rk_arena *,
    struct kp_add_partitions_to_txn_res_results_by_transaction *);
/* One transaction of an AddPartitionsToTxn of version 4 or later; older versions are brought into that shape by the
 * handler. The rows are made when the caller has not done so. verify_only: nothing is written, each partition is told
 * whether it belongs to the ongoing transaction. */
bool coord_txn_add(struct coord_shard *, struct coord_txn_asker *,
    const struct kp_add_partitions_to_txn_req_transactions *,
    struct kp_add_partitions_to_txn_res_results_by_transaction *);
/* partition: of __consumer_offsets, where the group has its place. */
bool coord_txn_add_offsets(struct coord_shard *, struct coord_txn_asker *, const struct kp_add_offsets_to_txn_req *,
    int32_t partition, struct kp_add_offsets_to_txn_res *);
/* The error for AddOffsetsToTxn or TxnOffsetCommit of that version. After POLICY_VIOLATION, Java's producer could not
 * even abort, so a refusal becomes an error that it aborts or retries. */
enum rk_err coord_txn_offsets_error(enum rk_err, int16_t version);
bool coord_txn_end(struct coord_shard *, struct coord_txn_asker *, const struct kp_end_txn_req *,
    struct kp_end_txn_res *);
enum coord_txn_verdict { /* as CheckTransactions has them */
	COORD_TXN_PENDING,   /* a marker may still come */
	COORD_TXN_UNKNOWN,   /* no transactional ID of this shard has the producer ID */
	/* No marker will come: */
	COORD_TXN_ABORTED,
	COORD_TXN_COMMITTED,
	COORD_TXN_FORGOTTEN, /* the outcome is no longer known, or the epoch had both */
};
bool coord_txn_check(struct coord_shard *, struct coord_txn_asker *, const struct kp_check_transactions_req *,
    struct kp_check_transactions_res *);
void coord_txn_describe(struct coord_shard *, struct rk_str id, struct rk_arena *,
    struct kp_describe_transactions_res_transaction_states *);
/* Walks a shard's transactional ids for ListTransactions: NULL first, NULL at the end. *since_ms: when its last
 * transaction began (monotonic); RK_LONG_AGO: it had none since it was initialised. */
struct coord_txn *coord_txn_walk(struct coord_shard *, struct coord_txn *);
void coord_txn_list(const struct coord_txn *, struct rk_arena *, struct kp_list_transactions_res_transaction_states *,
    int64_t *since_ms);
void coord_txn_metrics(const struct coord *, struct rk_sheet *);
void coord_txn_forget(struct coord_txn_asker *); /* the connection is gone: done is not called any more */

/* RK_OK: that part has the marker, or can never have one. Else the leader refuses this coordinator for good
 * (RK_TRANSACTION_COORDINATOR_FENCED, RK_INVALID_PRODUCER_EPOCH): nothing more is sent for it. */
void coord_txn_marked(struct core_marker *, int32_t part, enum rk_err);
#endif
