/* sink_starts.h - tells a new sink from one whose consumer group has lost its offsets. */
#ifndef CONNECT_SINK_STARTS_H
#define CONNECT_SINK_STARTS_H
#include "src/cmd/client/group.h"
#include "src/connect/kafka/client.h"
#include "src/connect/kafka/table.h"
#include "src/connect/task/task.h"

/* Sets the offset of each assigned partition, or fails if records that the sink needs may have been deleted. */
rk_must_use bool connect_sink_choose_starts(struct connect_session *, rd_kafka_t *consumer,
    rd_kafka_topic_partition_list_t *);
/* Makes the sink new in these partitions; NULL: in all. */
rk_must_use bool connect_sink_forget_starts(struct connect_connector *, struct connect_table *offsets,
    const struct cmd_spots *, struct connect_error *);
#endif
