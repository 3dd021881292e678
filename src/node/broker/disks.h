/* disks.h - the directories of a node before it starts: whose they are. The start, its test (-t) and
 * rookery-storage inspect ask here, and so say the same. */
#ifndef NODE_DISKS_H
#define NODE_DISKS_H
#include "src/config/config.h"
#include "src/node/quorum/quorum.h"

struct node_disks {
	struct conf_list dirs; /* log.dirs */
	const char *metadata;  /* one of them, or one more */
	int32_t node_id;       /* < 0: whichever the first one names */
	bool lacks_store;      /* a broker with tiered storage enabled, but without an object store */
	char cluster_id[64];   /* out */
	char why[1024];        /* out: one line, the cause and the next step */
};

struct node_disks node_disks_of(const struct conf *);
/* Whether all are formatted for one node of one cluster. A disk that fails may be among them, if the node can go on
 * without it. Changes nothing. Waits. */
bool node_disks_fit(struct rk_env *, struct node_disks *);
/* Whether what Apache Kafka has left in them, if anything, can be taken over. Changes nothing. Waits. */
bool node_disks_kafkas(struct rk_env *, struct node_disks *, struct node_found *);
/* Part of that: whether no partition has messages in a format from before Kafka 0.11. */
bool node_disks_readable(struct rk_env *, struct node_disks *);
#endif
