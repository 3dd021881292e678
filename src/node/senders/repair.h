/* repair.h - sends the Fetch requests that repair damaged segments (src/core/upkeep/scrub.h), and the
 * OffsetForLeaderEpoch requests for replicas that have left this broker (src/core/dirs/departed.h). */
#ifndef NODE_REPAIR_H
#define NODE_REPAIR_H

struct node;
struct node_repair;

struct node_repair *node_repair_new(struct node *);
void node_repair_free(struct node_repair *);
#endif
