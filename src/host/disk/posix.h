/* posix.h - an environment of plain, blocking POSIX calls, for commands and tests. A node uses world.h instead.
 *
 * It has clocks, randomness, files and directories, but no connections, workers or event loop. Unlike env.h's
 * contract, callbacks run before the call returns, and a file does not follow a rename of its directory. The calls
 * keep no state in the struct rk_env, so a caller may copy the table, replace entries and embed the struct. */
#ifndef HOST_POSIX_H
#define HOST_POSIX_H
#include "base/env.h"

struct host_posix_file {
	struct rk_file head;
	uint32_t held; /* the reference count */
	int fd;
	char *path;    /* owned; from base/mem.h */
};

extern const struct rk_world host_posix_calls;
#endif
