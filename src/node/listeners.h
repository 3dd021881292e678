/* listeners.h - the node's part when the host adds or removes a listener (src/config/network/listeners.h). */
#ifndef NODE_LISTENERS_H
#define NODE_LISTENERS_H
#include "src/node/node.h"

/* Reads the rules for principals of the listener at this index, which has no connection yet. False: why tells. */
rk_must_use bool node_listener_open(struct node *, uint32_t index, char *why, size_t size);
void node_listeners_changed(struct node *); /* the broker registers its addresses again */
/* Opens the problem listener_failed; name "" stands for the whole config. It lasts until node_listeners_retry. */
void node_listener_failed(struct node *, const char *name, const char *why);
void node_listeners_retry(struct node *);
#endif
