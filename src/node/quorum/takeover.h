/* takeover.h - a node starts on the directory of one of Apache Kafka's (doc/migration.md).
 *
 * Partitions are the same files for both. The metadata log is not: it is read into ours, and Kafka's files are set
 * aside. From before that on, Kafka is kept from starting on a controller's folder: it would go on from an old log and
 * an old vote. A broker's is only a copy, which either of them fetches again. */
#ifndef NODE_TAKEOVER_H
#define NODE_TAKEOVER_H
#include "src/config/config.h"
#include "storage/metadata/mlog_kafka.h"

struct node_found {
	bool there; /* Kafka's files are; else the rest is empty */
	bool ours;  /* and so is a log of ours: a takeover or a give-back was broken off, or Kafka ran as a broker since */
	struct st_kafkas log;
	int16_t version; /* metadata.version; 0: the log does not say */
	int64_t records, topics;
	char why[ST_KAFKAS_WHY]; /* empty: they can be taken over */
};

/* Reads Kafka's files in a __cluster_metadata-0, and changes nothing. False: they cannot be taken over, see why. */
bool node_takeover_look(struct rk_env *, const char *folder, struct node_found *);
/* Whether log.dirs have the partitions that their checkpoints name, to their ends. A folder may have been moved from
 * one of them to another. Changes nothing. */
bool node_takeover_whole(struct rk_env *, struct conf_list dirs, char why[ST_KAFKAS_WHY]);
/* Calls each for every partition folder in log.dirs that has messages in a format from before Kafka 0.11. Reads a few
 * blocks of each partition, and changes nothing. */
typedef void node_takeover_each(void *arg, const char *folder);
void node_takeover_old_formats(struct rk_env *, struct conf_list dirs, node_takeover_each *each, void *arg);
/* At every start, when the log is open, with what a look has found since the folder was locked. False: the node cannot
 * start, which has been said. */
bool node_takeover(struct st_mlog *, const char *folder, bool controller, const struct node_found *);

/* Whether a name is that of a partition's folder, other than the metadata log's; or that of a segment. */
bool node_takeover_partition(const char *name);
bool node_takeover_segment(const char *name, int64_t *base);
/* Opens one of a segment's files for reading. NULL: it cannot be opened. */
struct rk_file *node_takeover_open(struct rk_env *, const char *folder, int64_t base, const char *suffix,
    uint64_t *size);
/* The file position of a segment's last index entry below offset, or 0. */
uint32_t node_takeover_position(struct rk_env *, const char *folder, int64_t base, int64_t offset);
#endif
