/* lease.h - client requests while the broker's lease is expired (src/core/lease.h). */
#ifndef NODE_LEASE_H
#define NODE_LEASE_H
#include <stdbool.h>

struct node_call;

/* Holds a request until the followers have confirmed this broker's leaderships, then calls run and lets the connection
 * read on. False: the request need not wait, and run is not called. */
bool node_lease_holds(struct node_call *, void (*run)(struct node_call *));
#endif
