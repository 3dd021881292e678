/* topic_log.h - reads and appends the records of a table's topic; see table.h. One thread uses a log at a time. */
#ifndef CONNECT_TOPIC_LOG_H
#define CONNECT_TOPIC_LOG_H
#include "src/connect/kafka/table.h"

struct connect_log {
	const char *topic;
	/* Gets each committed record. A transaction's records come at its commit, so after records with higher offsets. */
	void (*apply)(void *arg, int32_t partition, int64_t time_ms, struct connect_entry);
	void *arg;
	struct connect_log_partition *partitions;
	int32_t count;
	bool is_ordered; /* it writes only to partition 0 */
};

/* For connect_admin_run's attempts. */
rk_must_use bool connect_log_read_to_end(struct connect_log *, struct cmd_client *);
rk_must_use bool connect_log_append(struct connect_log *, struct cmd_client *, struct connect_entries);
rk_must_use bool connect_log_await(const char *topic, struct cmd_client *, int64_t position, int64_t wait_ms);

int64_t connect_log_position(const struct connect_log *); /* of partition 0 */
void connect_log_free(struct connect_log *);
/* As Java's producer chooses it. */
int32_t connect_key_partition(struct rk_str key, int32_t partitions);
#endif
