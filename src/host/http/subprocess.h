/* subprocess.h - runs commands for the web console, each in a process of its own. */
#ifndef HOST_SUBPROCESS_H
#define HOST_SUBPROCESS_H
#include "src/console/subprocess.h"

extern const struct page_subprocess_ops host_subprocess_ops;
#endif
