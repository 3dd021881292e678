/* subprocess.h - connectors that are programs in any language. doc/connect.md describes the protocol.
 *
 * A manifest in the worker's plugin.path names the program, so a connector's config never names a command. */
#ifndef CONNECT_SUBPROCESS_H
#define CONNECT_SUBPROCESS_H
#include "src/connect/task/task.h"

enum { CONNECT_LINE_BYTES_MAX = 256 << 20 };

/* Registers a plugin for each file *.connector in plugin.path and its subdirectories. */
void connect_subprocess_discover(const struct connect_settings *, struct rk_arena *, struct connect_problems *);

/* A plugin's data. */
struct connect_program {
	const char **argv;
	const char *directory;
};
extern const struct connect_connector_ops connect_subprocess_ops;

/* --- the lines of the protocol */

enum connect_message_type { CONNECT_MESSAGE_RECORD, CONNECT_MESSAGE_CHECKPOINT, CONNECT_MESSAGE_FLUSHED,
    CONNECT_MESSAGE_ERROR };
struct connect_message {
	enum connect_message_type type;
	struct connect_record record;
	struct rk_str partition, offset; /* of a checkpoint, as JSON */
};
/* Parses a line from the program into the context's arena. An error message is stored in the context's error. */
rk_must_use bool connect_message_read(struct connect_context *, struct rk_str line, struct connect_message *);
/* Appends a sink's record as a line; after a failure, the buffer is as it was. */
rk_must_use bool connect_message_put_record(struct connect_context *, const struct connect_record *,
    struct connect_buffer *);
#endif
