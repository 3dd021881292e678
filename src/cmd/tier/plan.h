/* plan.h - what a restore can recover of one topic, and what would be lost. */
#ifndef CMD_TIER_PLAN_H
#define CMD_TIER_PLAN_H
#include "protocol/gen/restore_topic.h"
#include "src/cmd/tier/inventory.h"

struct cmd_plan_partition {
	struct cmd_stored_partition *stored;
	struct cmd_stored_segment *newest; /* the log continues after it; NULL: there is none */
	struct cmd_inspection inspection;  /* of newest */
	/* If the log ends inside newest, its producers are derived from this segment's. Otherwise NULL. */
	struct cmd_stored_segment *preceding;
	struct cmd_inspection preceding_inspection;
	int64_t start, end;
};

struct cmd_plan {
	struct cmd_plan *next;
	struct cmd_stored_topic *topic;
	struct cmd_plan_partition *partitions; /* those with objects, ascending */
	uint32_t count;
	struct kp_restore_topic_req request;
	bool loses;            /* it needs --accept-loss */
	bool exists, accepted; /* in the cluster; by the controller */
};

/* Reads the manifests of all plans in the list, and finds each partition's newest intact segment. */
rk_must_use bool cmd_plan_build(struct cmd_inventory *, struct cmd_plan *list);
bool cmd_plan_usable(const struct cmd_stored_segment *);
bool cmd_plan_empty(const struct cmd_plan *); /* it has only remains of uploads or deletions */
/* Sets the offsets, the request and loses, and prints them. */
rk_must_use bool cmd_plan_complete(struct cmd_inventory *, struct cmd_plan *);
#endif
