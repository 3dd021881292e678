/* share.c - connects share groups, share partitions and the share coordinator to their senders. */
#include "src/node/senders/share.h"
#include "base/mem.h"
#include "src/coord/share/queue.h"

int32_t
node_share_leader(struct node *n, struct core_topic *t, int32_t partition)
{
	const struct core_partition *p = core_partition(t, partition);
	int32_t leader;

	if (p != NULL)
		return p->leader;
	return node_partition_leader(n, t->name, partition, &leader) ? leader : -1;
}

static struct node_share *
get_senders(struct node *n)
{
	if (n->share == NULL) {
		n->share = rk_new(struct node_share);
		node_sender_open(&n->share->state, n, &node_share_state_kind);
		node_sender_open(&n->share->dead_letters, n, &node_dead_letter_kind);
	}
	return n->share;
}

static void
start_op(void *node, struct coord_share_ask *ask)
{
	node_share_op_start(get_senders(node), ask);
}

static void
start_dead_letter(void *node, struct coord_share_post *post)
{
	node_dead_letter_start(get_senders(node), post);
}

/* Share partitions first learn what was committed. The writes that they start then share this iteration's sync. */
void
node_share_turn(struct node *n)
{
	if (n->shared.queues == NULL || n->stopping || n->failed)
		return;
	if (n->share != NULL)
		node_sender_flush(&n->share->state);
	coord_queues_turn(n->shared.queues);
	if (n->share != NULL)
		node_sender_flush(&n->share->state);
}

bool
node_share_open(struct node *n)
{
	n->shared.shares = coord_new(n->core, coord_share_kind());
	n->share_world = (struct coord_share_world){ .arg = n, .ask = start_op, .unask = node_share_op_cancel,
		.post = start_dead_letter, .unpost = node_dead_letter_cancel };
	coord_share_world(n->core, &n->share_world);
	n->shared.queues = coord_queues_new(n->core);
	return true;
}

void
node_share_close(struct node *n)
{
	if (n->shared.shares == NULL)
		return;
	coord_queues_free(n->shared.queues);
	n->shared.queues = NULL;
	coord_share_world(n->core, NULL);
	if (n->share == NULL)
		return;
	node_sender_close(&n->share->dead_letters);
	node_sender_close(&n->share->state);
	rk_assert(n->share->last_ops.count == 0);
	rk_map_free(&n->share->last_ops);
	rk_mem_put(n->share);
	n->share = NULL;
}
