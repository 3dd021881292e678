/* offsets.h - the stored offsets of one source connector.
 *
 * A key is ["NAME",{partition}]. Java finds an offset by the key's bytes, so a stored key is reused whatever the
 * order of its members. A connector may have a topic of its own, which takes precedence and is copied to the
 * worker's. */
#ifndef CONNECT_OFFSETS_H
#define CONNECT_OFFSETS_H
#include "base/set.h"
#include "src/connect/kafka/table.h"
#include "src/connect/task/connector.h"

enum { CONNECT_SOURCE_PARTITIONS_MAX = 100000, CONNECT_OFFSET_BYTES_MAX = 512 << 10 };

struct connect_offset {
	struct rk_str partition; /* JSON with sorted members */
	struct rk_str key;
	char *value;     /* JSON on the heap; NULL: there is none */
	bool is_changed; /* since it was read or written */
};

struct connect_offsets {
	struct rk_arena arena;
	const char *name;
	struct connect_table *shared, *own; /* own may be NULL */
	const char *topic;                  /* the one that takes precedence */
	struct connect_offset *at;
	uint32_t count;
	struct rk_set index;
};

/* Reads the current offsets. It must be closed either way, and must not be moved. */
rk_must_use bool connect_offsets_open(struct connect_offsets *, struct connect_connector *, const char *name,
    struct connect_table *shared, struct connect_error *);
/* The same for the worker's table alone, which creates no topic. */
rk_must_use bool connect_offsets_peek(struct connect_offsets *, const char *name, struct connect_table *shared,
    struct connect_error *);
/* The offset of a partition, which is the text of a flat object; NULL: there is none. */
const struct rk_json *connect_offsets_get(struct connect_offsets *, struct rk_arena *, const char *partition);
void connect_offsets_close(struct connect_offsets *);
struct connect_table *connect_offsets_primary(struct connect_offsets *);

/* The entry of a partition; a new one has no value. NULL: the partition is not a flat object, or there are too many. */
struct connect_offset *connect_offsets_find(struct connect_offsets *, const struct rk_json *partition,
    struct connect_error *);
/* A NULL or null offset resets the partition. */
rk_must_use bool connect_offsets_set(struct connect_offsets *, const struct rk_json *partition,
    const struct rk_json *offset, struct connect_error *);
void connect_offsets_reset(struct connect_offset *);
/* The changed offsets as records, which borrow them. */
struct connect_entries connect_offsets_changes(struct connect_offsets *, struct rk_arena *);
/* Writes the changes durably. */
rk_must_use bool connect_offsets_store(struct connect_offsets *, int64_t timeout_ms, struct connect_error *);
/* Completes a write that a transaction made to the primary topic. */
void connect_offsets_stored(struct connect_offsets *);
void connect_offsets_put_json(const struct connect_offsets *, struct connect_buffer *);
#endif
