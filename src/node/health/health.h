/* health.h - the health component's row in the component table. src/node/health.h has the interface for the host. */
#ifndef NODE_HEALTH_H
#define NODE_HEALTH_H
#include "src/node/health.h"

bool node_health_open(struct node *);
void node_health_on_record(struct node *, int16_t type, const void *record);
void node_health_on_snapshot(struct node *);
void node_health_close(struct node *);
#endif
