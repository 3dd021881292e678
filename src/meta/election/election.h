/* election.h - the controller's decisions about a partition's ISR, ELR and leader.
 *
 * These functions are pure: they read no image and write no record. change.c and alter_partition.c collect their inputs
 * and write the results. tests/sim/explorer runs them through every history of a small cluster. */
#ifndef META_ELECTION_H
#define META_ELECTION_H
#include "src/meta/election/compare.h"
#include "src/meta/image.h"

enum { META_RECOVERED, META_RECOVERING }; /* leader_recovery_state */

/* The configs and features that apply to the partition's topic. */
struct meta_election_rules {
	int32_t min_isr;
	bool elr;          /* eligible.leader.replicas.version is 1 or more */
	bool unclean;      /* unclean.leader.election.enable */
	bool shrink_bumps; /* the metadata.version raises the leader epoch when the ISR shrinks */
	bool own_move;     /* the controller has started the partition's reassignment by itself */
	/* min.insync.racks, as the functions of the same names in src/meta/racks/racks.h. */
	bool (*under_min_racks)(const struct meta_election_rules *, const struct kp_partition_record *);
	bool (*has_rack_elr)(const struct meta_election_rules *, const struct kp_partition_record *);
	bool (*loses_racks)(const struct meta_election_rules *, const int32_t *current, int32_t currents,
	    const int32_t *target, int32_t targets);
	/* The broker's report in the partition's current leader epoch, or NULL. */
	const struct meta_log_report *(*log_of)(const struct meta_election_rules *, const struct meta_candidate *);
	void (*on_verdict)(const struct meta_election_rules *, const struct meta_verdict *); /* called last; may be NULL */
};

enum meta_outcome {
	META_NO_ROOM,    /* the arena is exhausted */
	META_SAME_EPOCH,
	META_NEW_EPOCH,  /* a new leader epoch begins, possibly under the same leader */
};

/* Writes the partition's next state to now, which may equal the old one. Its epochs and directories are still the old
 * ones, and its lists are in the arena or borrowed from the arguments. */
enum meta_outcome meta_decide_change(const struct meta_election_rules *, const struct kp_partition_record *old,
    const struct meta_change *, struct rk_arena *, struct kp_partition_record *now);

/* True if the ISR has a member besides this broker that certainly runs and can lead. */
bool meta_has_successor(const struct meta_candidates *, const struct kp_partition_record *, int32_t broker);

struct meta_proposal {
	int32_t leader, leader_epoch, partition_epoch;
	int8_t recovery_state;
	struct meta_ids isr;
	const int64_t *epoch; /* the broker epoch of each member; -1: not stated */
};

/* RK_OK if the controller grants the proposal. Otherwise the error for AlterPartition (KIP-497, KIP-841, KIP-903). */
enum rk_err meta_check_proposal(const struct meta_candidates *, const struct kp_partition_record *,
    const struct meta_proposal *);
#endif
