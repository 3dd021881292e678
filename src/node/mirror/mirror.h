/* mirror.h - the node component that carries the requests of src/mirror. */
#ifndef NODE_MIRROR_H
#define NODE_MIRROR_H
#include "src/node/node.h"

bool node_mirror_open(struct node *);
void node_mirror_on_record(struct node *, int16_t type, const void *record);
void node_mirror_on_snapshot(struct node *);
void node_mirror_close(struct node *);
#endif
