/* components.h - runs each phase of the node's lifecycle over the component table in components.c. */
#ifndef NODE_COMPONENTS_H
#define NODE_COMPONENTS_H
#include "src/node/node.h"

/* Opens the components in order. False: one failed and logged why; node_components_close must still be called. */
rk_must_use bool node_components_open(struct node *);
/* Publishes a committed metadata record, after it is in the image. */
void node_heard(void *node, int16_t type, int16_t version, const void *record, int64_t offset);
/* Publishes the whole image: at startup, and after a snapshot has replaced it. */
void node_resync(struct node *);
void node_components_end_of_turn(struct node *);
/* Closes the components whose open was called, in reverse order. Writes nothing. */
void node_components_close(struct node *);

/* --- partitions.c */
bool node_core_open(struct node *);
void node_core_on_record(struct node *, int16_t type, const void *record);
void node_core_on_snapshot(struct node *);
void node_core_end_of_turn(struct node *);
void node_core_close(struct node *);
#endif
