/* quorum_disk.c - connects Raft with src/node/liveness, which judges the disk of the metadata log. */
#include "src/node/quorum/quorum_in.h"

/* An only voter leads before its vote is durable. After a crash it would be in an earlier epoch than the nodes that it
 * had told, and they would never follow it. */
int32_t
node_quorum_public_leader(const struct node *n)
{
	return node_leads(n) && (n->failed || n->quorum->need > n->quorum->flushed) ? -1 : n->shared.leader_id;
}

bool
node_quorum_awaits_disk(const struct node *n, uint64_t *flushes_done)
{
	*flushes_done = n->quorum->flushed;
	return n->quorum->flushes > n->quorum->flushed;
}

bool
node_quorum_abstains(const struct node *n)
{
	return raft_abstains(&n->quorum->raft);
}

void
node_quorum_set_disk(struct node *n, bool full, bool hung)
{
	enum raft_disk disk = hung ? RAFT_DISK_HUNG : full ? RAFT_DISK_FULL : RAFT_DISK_OK;

	if (disk != n->quorum->raft.disk)
		node_quorum_step(n, &(struct raft_event){ .kind = RAFT_DISK, .disk = disk });
}
