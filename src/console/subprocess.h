/* subprocess.h - how the console runs a command of this program in a process of its own. src/host implements it.
 *
 * No function waits for the process, except that release waits until a killed process is gone. */
#ifndef PAGE_SUBPROCESS_H
#define PAGE_SUBPROCESS_H
#include "base/str.h"

#define PAGE_SUBPROCESS_INPUT "/proc/self/fd/0" /* the path by which the process can open its input, repeatedly */

struct page_command {
	const char *path;        /* NULL: the running executable, even if its file has been replaced */
	const char *const *argv; /* ends with NULL */
	struct rk_str input;     /* may contain secrets: it is never written to a file system */
	/* The process is killed when it exceeds one of these. Its memory is also limited to a quarter of the node's. */
	int64_t time_max_ms, memory_max_bytes;
	int32_t output_max_bytes; /* for each of stdout and stderr */
};

struct page_subprocess_state {
	struct rk_str out, err; /* so far; valid until release */
	bool ended;
	int64_t began_ago_ms, ended_ago_ms;
	int exit_status;     /* if it ended without a failure */
	const char *failure; /* why it did not start or exit, as a predicate ("timed out after 60 s"); or NULL */
};

struct page_subprocess;
struct page_subprocess_ops {
	struct page_subprocess *(*start)(const struct page_command *); /* copies the command; never NULL */
	struct page_subprocess_state (*state)(const struct page_subprocess *);
	void (*release)(struct page_subprocess *); /* kills the process if it still runs */
};
#endif
