/* regular.h - reading a file whose name comes from a configuration, without blocking on a pipe or a device. */
#ifndef HOST_REGULAR_H
#define HOST_REGULAR_H
#include "base/std.h"

/* The bytes of a regular file, or of a link to one, of at most max_bytes. The caller frees them (base/mem.h).
 * NULL: *why is the reason, a text that is not to be freed. */
char *host_read_regular(const char *path, size_t max_bytes, size_t *len, const char **why);
#endif
