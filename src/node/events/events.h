/* events.h - logs committed metadata changes, summaries of bursts, and what this node is waiting for. */
#ifndef NODE_EVENTS_H
#define NODE_EVENTS_H
#include "src/node/node.h"

/* One row of the component table. */
bool node_events_open(struct node *);
void node_events_on_record(struct node *, int16_t type, const void *record);
void node_events_on_snapshot(struct node *);
void node_events_end_of_turn(struct node *);
void node_events_close(struct node *);
#endif
