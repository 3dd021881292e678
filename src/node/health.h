/* health.h - whether this node serves clients, and the state of the cluster as this node knows it.
 *
 * These functions only observe: no decision of the node depends on them. See doc/monitoring.md for the rules. */
#ifndef NODE_HEALTH_API_H
#define NODE_HEALTH_API_H
#include "base/list.h"
#include "base/out.h"
#include "src/node/node.h"

/* Facts that only the environment has. Neither function waits. */
struct node_health_host {
	/* Returns how long the oldest unfinished fsync has been running, or 0. If path is not NULL, writes its file. */
	int64_t (*oldest_sync_ms)(void *arg, char *path, size_t size);
	bool (*certificate_expired)(void *arg, const char *listener);
	void *arg;
};
void node_health_set_host(struct node *, struct node_health_host);

/* Reports these stores in DescribeProblems, and each refusal as a problem. The array must outlive the node. */
struct conf_tls_status;
void node_health_set_tls(struct node *, const struct conf_tls_status *, uint32_t count);
bool node_health_has_served(const struct node *); /* it has been ready at some time */
/* When a controller last denied a request of this node; 0: never. */
int64_t node_health_denied_ms(const struct node *);

/* NULL if the node serves clients, otherwise the reason, valid until the next call. node_why covers only the startup
 * and a full disk; this adds the failures of a running node. */
const char *node_health_why(const struct node *);

/* The host has refused a connection, or makes it wait. code is a literal in the style of Kafka's error names, and peer
 * may be empty. foreign: the peer is no Kafka client, so this is at most a note. Call it on the core thread. */
void node_connection_refused(struct node *, uint32_t listener, const char *peer, const char *code, const char *why,
    bool foreign);

struct node_health_wait {
	struct rk_list link; /* rk_list_del cancels the wait */
	void (*done)(struct node_health_wait *);
};
/* Brings the counts of brokers and partitions up to date, in short steps, and then calls done. If the metadata has not
 * changed since the last count, done is called before this returns. */
void node_health_refresh(struct node *, struct node_health_wait *);
/* Writes the JSON object of /health/cluster, with the latest counts. False: its status is "unavailable". */
bool node_health_print(struct node *, struct rk_out *);
/* Writes this node's own state as a JSON object: "node", "stale_for_ms", and the texts "stale", "not_ready" and
 * "warning", each null if all is well. The last two can name files, so without details they give no reason. */
void node_health_print_summary(struct node *, bool details, struct rk_out *);
#endif
