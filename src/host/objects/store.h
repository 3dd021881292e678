/* store.h - opens the object store of a configuration, for a broker or a command. */
#ifndef HOST_OBJECTS_STORE_H
#define HOST_OBJECTS_STORE_H
#include "base/objects.h"
#include "src/host/host.h"

/* Sets host_env(world)->objects and sends nothing. The conf must outlive the store. False: the reason was logged. */
rk_must_use bool host_store_open(struct host_world *, const struct conf *);
bool host_store_valid(const struct conf *); /* whether that would succeed */
/* For commands: runs the loop until the request has ended, and returns its cause. done may be NULL. A timeout of 0 is
 * 30 seconds. */
enum rk_object_cause host_store_wait(struct host_world *, struct rk_object_request *);
/* Drops pending requests, and stops all workers of the world, whether or not it has a store. A dropped request may
 * still be cancelled, as a node does when it is freed. */
void host_store_stop(struct host_world *);
void host_store_close(struct host_world *); /* stops and frees it */
#endif
