/* late_markers.c - drops WriteTxnMarkers requests that arrive on a connection which the coordinator has given up.
 *
 * After a timeout, a coordinator closes its connection and sends the markers again on a new one. The first request may
 * still arrive, for example when a network partition ends. With transaction.version 0 or 1, its markers have the same
 * producer and coordinator epochs as the producer's next transaction, and would commit or abort that one.
 *
 * A coordinator has one connection for each client ID, so a newer connection shows that the older ones are abandoned.
 * If one is closed wrongly, the coordinator reconnects and retries. */
#include "base/mem.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"

enum { SENDERS_MAX = 4096 }; /* further client IDs are not checked */

struct node_marker_sender {
	uint64_t client_id_hash;
	uint64_t newest; /* the serial of the newest connection that has carried its markers */
};

bool
node_markers_are_late(const struct node_call *k)
{
	struct node_marker_senders *all = &k->node->marker_senders;
	struct rk_str id = k->api.head.client_id;

	if (k->conn != NULL && !k->conn->classified)
		node_budget_classify(k->conn, id);
	if (k->conn == NULL || !k->conn->conn->exempt || id.len <= 0)
		return false; /* not a broker with ClusterAction; a tool may use several connections */
	uint64_t hash = rk_hash(id.at, (size_t)id.len, 0), serial = k->conn->serial;
	for (uint32_t i = 0; i < all->count; i++) {
		struct node_marker_sender *s = &all->at[i];
		if (s->client_id_hash != hash)
			continue;
		if (serial < s->newest) {
			rk_event("late markers", (int64_t)serial, (int64_t)s->newest);
			return true;
		}
		s->newest = serial;
		return false;
	}
	if (all->count < SENDERS_MAX) {
		struct node_marker_sender *s = rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof *s);
		*s = (struct node_marker_sender){ hash, serial };
		all->count++;
	}
	return false;
}
