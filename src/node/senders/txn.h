/* txn.h - the senders behind struct core_txn_world (src/core/partition/txn_world.h). Private to this folder. */
#ifndef NODE_TXN_H
#define NODE_TXN_H
#include "src/coord/txn/txn.h"
#include "src/node/inside.h"
#include "src/node/senders/sender.h"
#include "src/node/senders/senders.h"

/* How often the senders look for requests to brokers that are no longer active. */
enum { NODE_TXN_CHECK_MS = 500 };

struct node_txn {
	struct node_sender markers, verifications;
	struct node_lost_markers *lost;
};

/* txn_lost.c */
struct node_lost_markers *node_txn_lost_new(struct node *);
void node_txn_lost_free(struct node_lost_markers *);
void node_txn_request_marker(void *node, struct core_partition *, int64_t producer_id);
bool node_txn_replace_markers(void *node, struct core_partition *);

/* txn_markers.c */
extern const struct node_sender_kind node_txn_marker_kind;
void node_txn_mark(void *node, struct core_marker *);
void node_txn_unmark(void *node, struct core_marker *);

/* txn_verify.c */
extern const struct node_sender_kind node_txn_verify_kind;
void node_txn_verify(void *node, struct core_verify *);
void node_txn_unverify(void *node, struct core_verify *);
#endif
