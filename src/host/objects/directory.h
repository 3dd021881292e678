/* directory.h - an object store in a directory, usually a network file system that all brokers mount. */
#ifndef HOST_OBJECTS_DIRECTORY_H
#define HOST_OBJECTS_DIRECTORY_H
#include "base/objects.h"

/* The root must exist: it is never created, because it may be a missing mount. */
struct rk_objects *host_directory_store(struct rk_env *, const char *root);
void host_directory_store_free(struct rk_objects *); /* after the workers have stopped; NULL is allowed */
#endif
