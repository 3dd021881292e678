/* follow.h - which partitions a consuming command reads: one topic, or all whose name matches, also those that come
 * while it runs.
 *
 * With a group the coordinator shares the partitions; without one all are assigned, in no group. Nothing here makes a
 * topic. */
#ifndef CMD_FOLLOW_H
#define CMD_FOLLOW_H
#include "src/cmd/client/rd.h"

struct cmd_follow {
	const struct cmd_args *a;
	const struct cmd_rd *rd;
	rd_kafka_t *rk;
	struct cmd_rd_state *state;  /* the first look sets its old_partitions */
	const char *topic, *include; /* one of them */
	int32_t partition;           /* the only one wanted; -1: all */
	bool grouped;
	bool internal;	 /* --include may mean Kafka's own topics, too */
	int64_t start;	 /* where to begin without a group: RD_KAFKA_OFFSET_BEGINNING, _END or a number */
	int64_t each_ms; /* how often to look again */

	struct cmd_regex *re;
	int64_t next_ms;
	bool said;				/* that there is no such topic */
	rd_kafka_topic_partition_list_t *have;	/* what is read; with a group the topics, without partitions */
};

/* Checks the expression and looks for the first time. Returns the exit status: 0, or 1 after saying what is wrong. */
int cmd_follow_start(struct cmd_follow *);
/* Looks again when it is time. Returns as above. */
int cmd_follow(struct cmd_follow *);
void cmd_follow_free(struct cmd_follow *);
#endif
