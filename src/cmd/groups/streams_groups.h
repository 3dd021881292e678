/* streams_groups.h - the parts of rookery streams-groups; what it shares with consumer-groups stands there. */
#ifndef CMD_STREAMS_GROUPS_H
#define CMD_STREAMS_GROUPS_H
#include "protocol/gen/streams_group_describe.h"
#include "src/cmd/groups/consumer_groups.h"

struct cmd_streams_group {
	const struct kp_streams_group_describe_res_groups *told; /* in the client's arena; it has a topology */
	int32_t coordinator;
};
/* False: the client tells why; RK_GROUP_ID_NOT_FOUND: there is no streams group of this id. */
rk_must_use bool cmd_streams_ask(struct cmd_client *, struct rk_str id, struct cmd_streams_group *);
/* What the group has committed of its sources, and of repartition topics when these are wanted; sorted. */
rk_must_use bool cmd_streams_committed(struct cmd_client *, struct rk_str id, bool repartition, struct cmd_spots *);
bool cmd_streams_reads(const struct cmd_streams_group *, struct rk_str topic, bool repartition);
/* Whether Kafka Streams could have given this name to an internal topic of the group. */
bool cmd_streams_named_internal(struct rk_str topic, struct rk_str group);
/* The topics are sorted, with partition -1. Returns the first error; each topic has its own. */
enum rk_err cmd_streams_delete_topics(struct cmd_client *, struct cmd_spots *);
int cmd_streams_describe(struct cmd_groups_job *);
#endif
