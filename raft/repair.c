/* repair.c - a controller that may have forgotten votes and acknowledgements, and how it becomes a full member again.
 *
 *	NEW --votes in, or wins, an election among empty logs--> WHOLE
 *	 |                                                         ^
 *	 +--learns that the quorum has had a leader--> ABSTAINING -+ has the whole log of a confirmed leader
 *
 * An empty disk does not tell a new cluster from a replaced disk, so a NEW node takes part only in a first election.
 * An abstaining node grants no vote, starts no election, and fetches without its replica ID, so that no leader counts
 * it. That leader may have been replaced with the forgotten vote, so the other voters must confirm its epoch. */
#include "raft/in.h"

bool
raft_abstains(const struct raft *r)
{
	return r->can_vote && r->standing == RAFT_ABSTAINING;
}

bool
raft_acknowledges(const struct raft *r)
{
	return r->can_vote && (r->standing == RAFT_WHOLE || r->standing == RAFT_EMPTY) && r->disk != RAFT_DISK_HUNG;
}

void
raft_note_history(struct raft *r)
{
	if (r->standing == RAFT_NEW)
		r->standing = RAFT_ABSTAINING;
}

/* Only a node's own word counts. A rumor of a leader could outlive all logs, and then undo accept-metadata-loss. */
void
raft_note_records(struct raft *r)
{
	raft_note_history(r);
	if (r->can_vote && r->standing == RAFT_WHOLE && r->log_end == 0)
		r->standing = RAFT_EMPTY;
}

/* A probe is a Fetch to a voter that does not lead: every version of Kafka responds with its epoch. */
void
raft_on_probe_reply(struct raft *r, struct raft_peer *p, const struct raft_msg *m)
{
	rk_assert(p->probing && r->role == RAFT_FOLLOWER);
	p->confirmed = m->epoch <= r->vote.epoch
	    && (m->err == RK_NOT_LEADER_OR_FOLLOWER || m->err == RK_UNKNOWN_LEADER_EPOCH);
	raft_backoff(r, p);
	raft_common(r, m);
}

void
raft_poll_repair(struct raft *r)
{
	const struct raft_voters *v = &raft_set_now(r)->voters;
	uint32_t confirmed = 0;

	rk_assert(r->role == RAFT_FOLLOWER);
	if (!raft_abstains(r) || !r->caught_up)
		return;
	for (uint32_t i = 0; i < v->count; i++) {
		int32_t id = v->voter[i].key.id;
		if (id == r->vote.leader || raft_peer(r, id)->confirmed) {
			confirmed++;
		} else if (raft_ready(r, id)) {
			raft_fetch(r, id);
			raft_peer(r, id)->probing = true;
		}
	}
	/* Any one voter may be a candidate that holds this voter's forgotten vote. An observer only needs to know that
	 * the voter set is current. */
	if (confirmed < (raft_is_voter(r) ? v->count - 1 : v->count / 2 + 1))
		return;
	r->standing = RAFT_WHOLE;
	r->vote.voted = (struct raft_key){ .id = r->vote.leader }; /* it may have voted in this epoch */
	rk_event("repaired", r->self.key.id, r->vote.epoch);
}
