/* inbox.h - lets a source read commands from partition 0 of a topic, without waiting and without joining a group. */
#ifndef CONNECT_INBOX_H
#define CONNECT_INBOX_H
#include "src/connect/task/task.h"

struct connect_inbox;
struct connect_inbox_record {
	struct rk_str key, value; /* both are null for the end of the partition */
	int64_t next_offset;
};

/* The consumer's configs must have a group.id, whose offset replaces a negative one. NULL: see the session's error. */
struct connect_inbox *connect_inbox_open(struct connect_session *, const struct cmd_props *, const char *topic,
    int64_t offset);
void connect_inbox_close(struct connect_inbox *); /* NULL is allowed */
/* False: nothing has arrived. Errors are logged and retried. */
bool connect_inbox_next(struct connect_inbox *, struct rk_arena *, struct connect_inbox_record *);
/* Tries to set the group's offset. */
void connect_inbox_commit(struct connect_inbox *, int64_t offset);
#endif
