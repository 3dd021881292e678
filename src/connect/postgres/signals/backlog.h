/* backlog.h - the snapshots that were requested and that are not complete. These functions are pure.
 *
 * Debezium and rookery read each other's list of tables from an offset, but not the position within a table, which
 * Debezium stores as serialized Java objects. After a switch, the current table is therefore read again. */
#ifndef CONNECT_PG_BACKLOG_H
#define CONNECT_PG_BACKLOG_H
#include "src/connect/base.h"

enum { CONNECT_PG_BACKLOG_BYTES_MAX = 60 << 10 }; /* in an offset */

/* Only the table is never NULL. */
struct connect_pg_request {
	const char *table;  /* schema.table */
	const char *filter; /* a condition; for a signal's blocking snapshot, a whole query */
	const char *surrogate_key;
	const char *order; /* identifies the table and the order in which it is read */
	const char *after; /* the key of the last emitted row in that order, as a JSON array of strings */
	bool is_blocking;
	bool is_automatic; /* no signal has requested it; see refresh.h */
	bool truncates;    /* a truncate event must precede its first row */
};

struct connect_pg_backlog {
	struct rk_arena arena;
	struct connect_pg_request *at; /* the first one is being read */
	uint32_t count;
	bool is_paused;
};

/* The offset may be NULL. The caller frees the arena, also after a failure. */
rk_must_use bool connect_pg_backlog_read(struct connect_pg_backlog *, const struct rk_json *offset,
    struct connect_error *);
rk_must_use bool connect_pg_backlog_check(const struct rk_json *offset, struct connect_error *);
/* Adds members to an open JSON object. */
void connect_pg_backlog_write(struct connect_buffer *, const struct connect_pg_backlog *);

/* The following functions invalidate all pointers into the backlog. After a failure, it has the same requests. */

/* For execute-snapshot, with the captured tables. *unmatched is an item that names none, or NULL. */
rk_must_use bool connect_pg_backlog_add(struct connect_pg_backlog *, const struct rk_json *data,
    struct connect_list tables, const char **unmatched, struct connect_error *);
/* Adds a request unless an equal one has not started yet. False: it does not fit. */
bool connect_pg_backlog_push(struct connect_pg_backlog *, struct connect_pg_request);
/* For stop-snapshot. */
rk_must_use bool connect_pg_backlog_stop(struct connect_pg_backlog *, const struct rk_json *data, bool *stops_first,
    struct connect_error *);
void connect_pg_backlog_advance(struct connect_pg_backlog *, const char *order, const char *after);
void connect_pg_backlog_pop(struct connect_pg_backlog *);
#endif
