/* share_groups.h - the parts of rookery share-groups. Functions that return false leave the reason with the client. */
#ifndef CMD_SHARE_GROUPS_H
#define CMD_SHARE_GROUPS_H
#include "protocol/gen/share_group_describe.h"
#include "src/cmd/groups/consumer_groups.h"

struct cmd_share_group {
	const struct kp_share_group_describe_res_groups *told;
	int32_t coordinator;
};
rk_must_use bool cmd_share_ask(struct cmd_client *, struct rk_str id, struct cmd_share_group *);
/* The partitions in which it has a state, sorted; offset -1: it has not begun there. lag, unless NULL: of each. */
rk_must_use bool cmd_share_starts(struct cmd_client *, struct rk_str id, struct cmd_spots *, int64_t **lag);
int cmd_share_describe(struct cmd_groups_job *);
int cmd_share_records(struct cmd_groups_job *, struct rk_str id); /* returns the exit status */
#endif
