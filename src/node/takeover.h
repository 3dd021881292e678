/* takeover.h - a node starts on the directory of one of Apache Kafka's (doc/moving.md).
 *
 * Partitions are the same files for both. The metadata log is not: it is read into ours, and Kafka's files are set
 * aside. From before that on, Kafka is kept from starting on a controller's folder: it would go on from an old log and
 * an old vote. A broker's is only a copy, which either of them fetches again. */
#ifndef NODE_TAKEOVER_H
#define NODE_TAKEOVER_H
#include "storage/mlog_kafka.h"

struct node_found {
	struct st_kafkas log;
	int16_t version; /* metadata.version; 0: the log does not say */
	int64_t records, topics;
	char why[ST_KAFKAS_WHY];
};

/* Reads Kafka's files in a __cluster_metadata-0, and changes nothing. False: they cannot be taken over, see why. */
bool node_takeover_look(struct rk_env *, const char *folder, struct node_found *);
/* Kafka's files are there, and no log of ours was ever begun. */
bool node_takeover_due(struct rk_env *, const char *folder);
/* At every start, when the log is open. False: the node cannot start, which has been said. */
bool node_takeover(struct st_mlog *, const char *folder, bool controller);
#endif
