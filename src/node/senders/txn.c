/* txn.c - connects the transaction coordinator and the partition leaders to their senders. */
#include "src/node/senders/txn.h"
#include "base/mem.h"

static enum rk_err
producer_id(void *node, int64_t *id)
{
	struct node *n = node;

	return n->shared.node->producer_id(&n->shared, id);
}

bool
node_txn_open(struct node *n)
{
	struct core_txn_world world = { .arg = n, .producer_id = producer_id, .mark = node_txn_mark,
		.unmark = node_txn_unmark, .verify = node_txn_verify, .unverify = node_txn_unverify,
		.request_marker = node_txn_request_marker, .replace_markers = node_txn_replace_markers };

	n->txn = rk_new(struct node_txn);
	node_sender_open(&n->txn->markers, n, &node_txn_marker_kind);
	node_sender_open(&n->txn->verifications, n, &node_txn_verify_kind);
	n->txn->lost = node_txn_lost_new(n);
	core_txn_world(n->core, &world);
	return true;
}

void
node_txn_close(struct node *n)
{
	if (n->txn == NULL)
		return;
	node_txn_lost_free(n->txn->lost);
	node_sender_close(&n->txn->verifications);
	node_sender_close(&n->txn->markers);
	rk_mem_put(n->txn);
	n->txn = NULL;
}
