/* reader.h - reads one table in chunks, on a connection of its own.
 *
 * Each chunk of an incremental snapshot is a short transaction that continues after a key. The chunks of a blocking
 * snapshot are parts of one result. After a failure, the reader must be closed. */
#ifndef CONNECT_PG_READER_H
#define CONNECT_PG_READER_H
#include "src/connect/postgres/signals/backlog.h"
#include "src/connect/postgres/source.h"

struct connect_pg_reader {
	struct connect_pg connection;
	struct rk_arena arena;
	struct connect_pg_table_name name; /* its OID is 0 while the reader is closed */
	const char *from;                  /* the table in SQL; NULL: it is not to be read */
	const char *statement;             /* of a blocking snapshot; NULL: all rows are read */
	bool is_empty;                     /* an automatic request has found no rows on disk */

	/* These are renewed when the table's definition changes, and live in its arena. */
	struct connect_pg_table *table;
	const char *version, *order;
	struct connect_list key, last_key; /* the quoted columns; their values in the last row, if there is one */

	/* The chunk. Each result is one row with the table's columns, then the key's, and then a snapshot. */
	PGresult **rows, *next_row;
	uint32_t count, limit;
	bool is_last;
	uint64_t end_lsn; /* all that an incremental chunk contains was committed before it */
};

/* An automatic request becomes a blocking one if its table has a snapshot statement. */
rk_must_use bool connect_pg_reader_open(struct connect_pg_source *, struct connect_pg_reader *,
    struct connect_pg_request *);
void connect_pg_reader_close(struct connect_pg_reader *);
/* Replaces the chunk. Only the last one can be empty. */
rk_must_use bool connect_pg_reader_next(struct connect_pg_source *, struct connect_pg_reader *,
    const struct connect_pg_request *);
/* The txid_snapshot that an incremental chunk was read with. */
const char *connect_pg_reader_snapshot(const struct connect_pg_reader *);
/* The key of the chunk's last row, as a request has it. */
const char *connect_pg_reader_position(const struct connect_pg_reader *, struct rk_arena *);
#endif
