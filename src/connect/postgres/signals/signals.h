/* signals.h - signals, and the snapshots that they request. These functions fail only if the session must end. */
#ifndef CONNECT_PG_SIGNALS_H
#define CONNECT_PG_SIGNALS_H
#include "src/connect/postgres/signals/reader.h"
#include "src/connect/postgres/signals/refresh.h"
#include "src/connect/task/inbox.h"

struct connect_pg_signals {
	struct connect_pg_backlog backlog;
	struct connect_pg_refresh refresh;
	struct connect_pg_reader reader; /* of the first request */
	enum {
		CONNECT_PG_NO_CHUNK,
		CONNECT_PG_CHUNK_HELD, /* until the stream reaches it */
		CONNECT_PG_STREAM_HELD /* until the rest of a blocking snapshot is emitted */
	} state;
	/* Transactions that the next chunk must see. The first ones were writing to the table when the reader was opened. */
	struct connect_buffer xids;
	uint32_t writer_count;
	int64_t next_read_ms, next_warning_ms;
	/* A session first takes the signals that were sent before it, so that one can stop a snapshot that fails the task. */
	uint64_t start_lsn;
	int64_t await_topic_ms; /* the deadline for the end of the signal topic; 0: it was reached */
	uint64_t row_count;  /* of the first request, in this session */
	char signal_id[256]; /* of the last request, for notifications */

	struct connect_inbox *inbox; /* NULL: there is no signal topic */
	int64_t topic_offset;        /* of the next signal; -1: not known */
	int64_t checkpoint_offset;   /* the same at the last checkpoint */
	int64_t next_poll_ms;
};

/* --- signals.c */

rk_must_use bool connect_pg_signals_open(struct connect_pg_source *, const struct rk_json *offset);
void connect_pg_signals_close(struct connect_pg_source *);
/* Adds members to an open offset. The second call follows when that is stored. */
void connect_pg_signals_write(struct connect_pg_source *, struct connect_buffer *);
void connect_pg_signals_stored(struct connect_pg_source *);
/* A row was inserted into the signal table. */
rk_must_use bool connect_pg_signals_take_row(struct connect_pg_source *, struct connect_pg_tuple);
rk_must_use bool connect_pg_signals_poll(struct connect_pg_source *, struct connect_idle *);

/* --- incremental.c */

/* Reads or emits at most one chunk. Call it after the stream was polled. */
enum connect_poll connect_pg_incremental_poll(struct connect_pg_source *, struct connect_idle *);
/* The stream is about to start a transaction. This may emit records. */
rk_must_use bool connect_pg_incremental_before(struct connect_pg_source *, uint32_t xid);
/* A notification with the pending tables. With a status, it is about the end of the first one. */
rk_must_use bool connect_pg_incremental_notify(struct connect_pg_source *, const char *type, const char *status);
/* Drops what was read and not emitted. */
void connect_pg_incremental_reset(struct connect_pg_source *);
#endif
