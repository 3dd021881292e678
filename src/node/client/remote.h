/* remote.h - what peer.c and guest.c know of another cluster. Other folders use client.h. */
#ifndef NODE_REMOTE_H
#define NODE_REMOTE_H
#include "base/remote.h"
#include "src/config/mirror.h"
#include "src/node/client/client.h"

enum {
	NODE_REMOTE_BROKERS = 4096,
	NODE_REMOTE_HANDSHAKE_BYTES = 512 << 10, /* of a response before authentication */
	NODE_REMOTE_BATCH_BYTES = 64 << 20,      /* by which a response may exceed fetch.response.max.bytes */
	NODE_REMOTE_DECODED_BYTES = 256 << 20,   /* of a decoded response, without its records */
	NODE_REMOTE_WHY = 800,
};

struct node_remote {
	struct node *node;
	struct rk_remote *host; /* NULL: the environment has only conn_open */
	const char *name;
	struct rk_arena arena, resolved_arena, broker_arena;
	struct conf_mirror written;
	const struct conf_mirror *conf; /* with placeholders resolved; valid until node_remote_reload */
	int64_t reload_ms;
	uint64_t reload_error; /* the hash of the message that was logged last */
	struct node_remote_address *bootstrap, *broker;
	uint32_t bootstrap_count, broker_count, next_bootstrap;
	int64_t retry_ms[64]; /* by the hash of an address that refused TLS or SASL; it also holds back new links */
	bool tls, sasl;
};

/* What only a link to another cluster has. */
struct node_remote_link {
	struct node_remote *cluster;
	uint32_t candidate; /* for NODE_ANY_BROKER: an index into the bootstrap servers, followed by the brokers */
	bool rejected;
	char why[NODE_REMOTE_WHY];
};

/* How far a connection got. */
enum node_stage { NODE_CONNECTING, NODE_NEGOTIATING, NODE_AUTHENTICATING, NODE_READY, NODE_SERVED };

/* Picks up changed TLS stores and placeholder values, at most once a second. */
void node_remote_reload(struct node_remote *);
struct rk_conn *node_remote_open(struct node_remote *, const char *host, uint16_t port);
/* Sets why and rejected for a connection that failed. own_cause is NULL unless this node closed it. Returns why. */
const char *node_remote_explain(struct node_remote_link *, const struct rk_conn *, enum node_stage,
    const char *own_cause, const char *sasl_error);

/* --- peer.c */
struct node_link *node_link_new_remote(struct node_remote *, const char *client_id, const char *host, uint16_t port);
struct node_remote_link *node_link_remote(struct node_link *);
bool node_link_down(const struct node_link *); /* it has tried its address, is not connected, and no request waits */
#endif
