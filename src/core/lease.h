/* lease.h - evidence that a partition has no newer leader, with and without the broker's lease.
 *
 * While the lease holds, the controllers have not fenced this broker. Once it has expired, the broker cannot tell a
 * controller outage from its own isolation, so each partition needs other evidence that it has no new leader. The
 * evidence comes from its candidates: the replicas that a controller could elect without this broker's help. They are
 * the members of the ISR and the ELR, replicas proposed for the ISR, and with unclean.leader.election.enable every
 * replica. A replica stops fetching from the old leader before it leads. A partition without candidates needs nothing.
 *
 * A fetch shows only what the follower believed when it sent it, and a paused process finds old fetches in its
 * sockets. So the evidence is ordered by cause and not by time:
 *
 *   writes   are acknowledged only when they are committed, with acks=1 too. Every candidate has them then.
 *   reads    wait for a round that begins after they arrived. In a round the leader responds to every follower's
 *            fetch at once. The next fetch of the same session was sent after that response arrived. If the session
 *            still has the partition in this leader epoch, the follower did not lead it when the read arrived.
 *
 * A partition is suspended while one of its candidates does not fetch. It then behaves as if another broker led it:
 * waiters get NOT_LEADER_OR_FOLLOWER and its coordinator is unloaded. Only committed records are still served. Timeouts
 * decide when a partition is suspended, never whether a response is correct. Followers need only Kafka's fetch
 * sessions, so they may be Apache Kafka brokers or older releases.
 *
 * The lease excludes only a fencing. A preferred election or a reassignment can still move a partition to an in-sync
 * follower before this broker learns of it. So a response that would do harm if it came from a former leader always
 * waits for a round, which only that partition's followers must confirm. */
#ifndef CORE_LEASE_H
#define CORE_LEASE_H
#include "src/core/core.h"

struct core_feed_session;
struct kp_partition_record;

enum {
	CORE_LEASE_ROUND_MS = 200,   /* between rounds when no read waits */
	CORE_LEASE_SILENT_MS = 2000, /* beyond replica.fetch.wait.max.ms: the follower does not fetch any more */
	CORE_LEASE_CONFIRM_MS = 10000, /* the longest wait for a confirmation */
};

struct core_lease {
	bool expired;
	int64_t round;          /* the latest that has begun */
	int64_t round_ms;       /* when it began */
	struct rk_list reads;   /* of core_wait, in order of arrival; need is a round */
	struct rk_timer timer;
	uint32_t suspended;     /* partitions, as last counted */
	uint32_t logged;        /* the count in the last log line */
	int64_t logged_ms;
	int64_t patient_ms;     /* until then, no follower counts as silent */
	int64_t wanted_round;   /* the latest that core_lease_request_round has returned */
	struct rk_list confirmations;
	struct rk_timer confirm_timer;
	struct rk_say_limit unconfirmed_lines;
};

/* A wait for one partition's confirmation, in the waiter's memory. The waiter sets only wait.wake. */
struct core_confirmation {
	struct core_wait wait; /* need is a round */
	struct rk_uuid topic;
	int32_t index, leader_epoch;
	int64_t until_ms;
	struct core_partition *confirmed; /* at the wake, with RK_OK */
};

/* The lease has expired, or was renewed and the metadata is up to date. Waiters of partitions that are suspended at
 * once are woken from inside. */
void core_lease_set_expired(struct core *, bool);
/* This process has not run for a while, so the followers get a moment before their silence suspends a partition. */
void core_lease_after_stall(struct core *);
bool core_lease_expired(const struct core *);
/* For health checks: this broker leads a partition that is not suspended. If it leads none: it replicates from a leader
 * whose last response arrived. */
bool core_lease_serves(struct core *);
/* Only while the lease is expired. Wakes w from a timer, in order of arrival, when every partition that is led here is
 * either suspended or known to have had no other leader at the time of this call. The read must run inside wake.
 * core_unwait cancels. */
void core_lease_wait(struct core *, struct core_wait *w);
bool core_lease_suspended(const struct core_partition *);
/* True if an append with acks=1 has to be treated as one with acks=all. */
bool core_lease_needs_commit(const struct core_partition *);
/* For a fetch that core_check_leader or core_check_replica refused: true if it asks for committed records that this
 * replica has, which no other leader can change. */
bool core_lease_may_fetch(struct core_partition *, int32_t client_epoch, bool from_follower, int64_t offset,
    bool read_committed);

/* --- confirmations of one partition, whether or not the lease holds */
int64_t core_lease_request_round(struct core *); /* returns a round that begins soon after this call */
/* True if this broker leads the partition, and no other did when that round began. */
bool core_lease_confirmed(const struct core_partition *, int64_t round);
/* Waits until the partition, which is led here, is known to have had no other leader at the time of this call. Wakes
 * from a timer, with RK_OK or RK_NOT_LEADER_OR_FOLLOWER. core_unwait cancels. False: no other replica can have been
 * elected, so there is no wait. */
rk_must_use bool core_lease_confirm(struct core_partition *, struct core_confirmation *);
/* A confirmation of this partition, which is led here, has timed out. Proposes an ISR without the followers that do not
 * fetch, which an idle partition would otherwise keep for ever. The controller refuses that to a former leader. */
void core_lease_drop_silent(struct core_partition *);

/* --- followers' fetch sessions */
void core_lease_fetched(struct core_feed_session *);   /* an incremental fetch has arrived */
void core_lease_responded(struct core_feed_session *); /* a response is being built */
bool core_lease_urgent(const struct core_feed_session *); /* a round waits for the next response */

/* --- the core's own */
void core_lease_init(struct core *);
void core_lease_free(struct core *);
/* After core_set_take, for a partition that is led here. new_epoch: no follower has fetched in this leader epoch. */
void core_lease_on_record(struct core_partition *, bool new_epoch);
/* In lead.c: the partition, which has a set, is suspended or resumed, with all that follows for its waiters. */
void core_lead_suspend(struct core_partition *);
void core_lead_resume(struct core_partition *);
#endif
