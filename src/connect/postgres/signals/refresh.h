/* refresh.h - the snapshots that the source requests by itself, because DDL has changed a table's rows without events.
 *
 * The offset has a version of each table that stores rows of a topic, and of each enum and composite type. A check
 * compares them with the catalog. The new versions and the requests are in one offset, so a restart loses neither. */
#ifndef CONNECT_PG_REFRESH_H
#define CONNECT_PG_REFRESH_H
#include "src/connect/postgres/setup.h"
#include "src/connect/postgres/signals/backlog.h"

struct connect_pg_version {
	uint32_t topic; /* a checksum of the name under which the rows are published; 0: this is a type */
	uint32_t oid;   /* 0: the topic has lost a table, and may still have its rows */
	uint32_t file, columns, last_default; /* as in connect_pg_entry. A type has a checksum in columns */
	uint32_t is_stale;                    /* the topic lacks the current rows, and no request has them yet */
};

struct connect_pg_refresh {
	struct rk_arena arena;
	struct connect_pg_version *at;
	uint32_t count;
	bool is_complete;  /* each table that was published under the current filters has a version */
	uint32_t last_oid; /* of all tables and labels of enums at the last check */
	uint64_t ddl_lsn;  /* the DDL of the requests that await the stream precedes it */
};

/* The offset may be NULL. The caller frees the arena. */
void connect_pg_refresh_read(struct connect_pg_source *, const struct rk_json *offset);
void connect_pg_refresh_write(const struct connect_pg_source *, struct connect_buffer *offset);
/* Whether the stream must pass ddl_lsn first. Nothing else keeps older changes from following a truncate event or a
 * blocking snapshot, and no later event would correct them. */
bool connect_pg_refresh_awaits_stream(const struct connect_pg_request *);
/* After a failure, the versions stay as they were. */
rk_must_use bool connect_pg_refresh_check(struct connect_pg_source *, struct connect_pg_setup *);
#endif
