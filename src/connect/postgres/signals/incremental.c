/* incremental.c - merges the chunks of a table into the stream.
 *
 * A row must not follow a change that it lacks. Two rules ensure that:
 * 1. A chunk is read only when the transactions that were streamed are visible. A commit is streamed earlier than
 *    that, and much earlier if it waits for a standby. Those from before the reader was opened still hold their locks
 *    on the table.
 * 2. The chunk is emitted before the first transaction that its snapshot does not see.
 * Until then it is held, at most until the stream has passed all that it sees, so that older changes come first. A
 * blocking snapshot is not held: it keeps its lock, so the stream could wait behind DDL that waits for the snapshot.
 *
 * Unlike Debezium's watermarks, this drops no row in favor of an update, which may lack the row's TOASTed values. */
#include "src/connect/postgres/signals/signals.h"
#include "src/connect/task/runner.h"

enum { VISIBLE_MS = 500, RETRY_MS = 1000, WARNING_MS = 60000 };

/* --- visibility */

/* The snapshot is xmin:xmax:running,running. The stream has only the lower 32 bits of an ID. */
static bool
has_ended(const char *snapshot, uint32_t xid)
{
	char *rest = strchr(snapshot, ':');

	if (rest == NULL || (int32_t)(xid - (uint32_t)strtoull(rest + 1, &rest, 10)) >= 0)
		return false;
	while (*rest != '\0')
		if ((uint32_t)strtoull(rest + 1, &rest, 10) == xid)
			return false;
	return true;
}

static const char writers_sql[] =
    "WITH l AS MATERIALIZED (TABLE pg_catalog.pg_locks) SELECT transactionid FROM l WHERE locktype = 'transactionid' "
    "AND mode = 'ExclusiveLock' AND virtualtransaction IN (SELECT virtualtransaction FROM l "
    "WHERE mode IN ('RowExclusiveLock', 'AccessExclusiveLock') AND relation IN (SELECT $1::oid UNION "
    "SELECT relid FROM pg_catalog.pg_partition_tree($1::oid)))";

static bool
find_writers(struct connect_pg_signals *s)
{
	PGresult *r = connect_pg_query(&s->reader.connection, writers_sql,
	    (const char *[]){ connect_print(&s->reader.arena, "%u", s->reader.name.oid), NULL });

	rk_assert(s->xids.len == 0);
	for (s->writer_count = 0; (int)s->writer_count < PQntuples(r); s->writer_count++) {
		uint32_t xid = (uint32_t)strtoul(PQgetvalue(r, (int)s->writer_count, 0), NULL, 10);
		connect_put(&s->xids, &xid, sizeof xid);
	}
	PQclear(r);
	return r != NULL;
}

static uint32_t
xid_at(const struct connect_pg_signals *s, size_t index)
{
	uint32_t xid;

	memcpy(&xid, s->xids.at + index * sizeof xid, sizeof xid);
	return xid;
}

static bool
forget_ended(struct connect_pg_signals *s)
{
	PGresult *r = connect_pg_query(&s->reader.connection, "SELECT txid_current_snapshot()", NULL);
	struct connect_buffer kept = { 0 };
	uint32_t writers = 0;

	if (r == NULL)
		return false;
	for (size_t i = 0; i < s->xids.len / sizeof(uint32_t); i++) {
		uint32_t xid = xid_at(s, i);
		if (has_ended(PQgetvalue(r, 0, 0), xid))
			continue;
		connect_put(&kept, &xid, sizeof xid);
		writers += i < s->writer_count;
	}
	connect_buffer_free(&s->xids);
	s->xids = kept;
	s->writer_count = writers;
	PQclear(r);
	return true;
}

/* The stream stands still for a short time, or else a busy one would always have a commit that is not visible yet. */
static bool
await_ended(struct connect_pg_source *src)
{
	struct connect_pg_signals *s = src->signals;

	for (int64_t started_ms = host_clock_ms(); s->xids.len > 0;) {
		if (!forget_ended(s))
			return false;
		int64_t waited_ms = host_clock_ms() - started_ms;
		if (s->xids.len == 0 || waited_ms >= (s->writer_count > 0 ? VISIBLE_MS / 10 : VISIBLE_MS))
			break;
		int64_t until_ms = rk_min(host_clock_ms() + waited_ms / 2 + 1, connect_source_send_pending(src->session));
		if (!connect_session_wait(src->session, NULL, 0, until_ms))
			return false;
	}
	return true;
}

/* --- chunks */

void
connect_pg_incremental_reset(struct connect_pg_source *src)
{
	struct connect_pg_signals *s = src->signals;

	connect_pg_reader_close(&s->reader);
	connect_buffer_free(&s->xids);
	s->state = CONNECT_PG_NO_CHUNK;
}

bool
connect_pg_incremental_notify(struct connect_pg_source *src, const char *type, const char *status)
{
	const struct connect_pg_signals *s = src->signals;
	struct rk_arena *a = &src->session->context.arena;
	struct connect_buffer names = { 0 };

	if (s->backlog.count == 0)
		return connect_pg_notify(src, s->signal_id, type, NULL);
	for (uint32_t i = 0; i < s->backlog.count; i++)
		connect_put_format(&names, "%s%s", i == 0 ? "" : ",", s->backlog.at[i].table);
	return connect_pg_notify(src, s->signal_id, type, (const char *[]){ "data_collections",
	    connect_buffer_finish(&names, a).at, status == NULL ? NULL : "status", status, "scanned_collection",
	    s->backlog.at->table, "total_rows_scanned", connect_print(a, "%" PRIu64, s->row_count), NULL });
}

static bool
end_request(struct connect_pg_source *src, const char *status)
{
	struct connect_pg_signals *s = src->signals;

	if (!connect_pg_incremental_notify(src, "TABLE_SCAN_COMPLETED", status))
		return false;
	if (s->backlog.at->is_automatic) /* more stale tables may be waiting for room in the backlog */
		src->next_check_ms = rk_min(src->next_check_ms, host_clock_ms() + src->check_delay_ms);
	connect_pg_incremental_reset(src);
	connect_pg_backlog_pop(&s->backlog);
	s->row_count = 0;
	return s->backlog.count > 0 || connect_pg_incremental_notify(src, "COMPLETED", NULL);
}

static bool
emit_row(struct connect_pg_source *src, const struct connect_pg_table *t, const PGresult *row)
{
	connect_context_next(&src->session->context);
	struct connect_pg_message m = {
		.new = { connect_alloc(&src->session->context.arena, t->count, sizeof *m.new.values), t->count }
	};

	for (int i = 0; i < (int)t->count; i++)
		m.new.values[i] =
		    PQgetisnull(row, 0, i) ? RK_STR_NULL : (struct rk_str){ PQgetvalue(row, 0, i), PQgetlength(row, 0, i) };
	return connect_pg_emit_change(src, t, 'r', &m, false);
}

/* Returns the stream's origin, which the caller restores. */
static struct connect_pg_origin
leave_stream(struct connect_pg_source *src)
{
	struct connect_pg_origin streamed = src->events.origin;

	src->events.origin = (struct connect_pg_origin){ host_wall_ns() / 1000, -1, src->cursor.position.commit_lsn,
		streamed.last_commit_lsn, rk_lit("incremental"), RK_STR_NULL, 0 };
	return streamed;
}

/* The table has just proved readable, and the snapshot will have every row that the stream has emitted so far. A
 * blocking snapshot keeps the mark, because it starts from the beginning if it is interrupted. */
static bool
emit_truncate(struct connect_pg_source *src)
{
	struct connect_pg_request *q = src->signals->backlog.at;
	struct connect_pg_origin streamed = leave_stream(src);
	bool good = connect_pg_emit_change(src, src->signals->reader.table, 't', &(struct connect_pg_message){ 0 }, false);

	src->events.origin = streamed;
	q->truncates = !good || q->is_blocking;
	return good;
}

static bool
emit_chunk(struct connect_pg_source *src)
{
	struct connect_pg_signals *s = src->signals;
	struct connect_pg_origin *origin = &src->events.origin, streamed = leave_stream(src);
	const struct connect_pg_reader *r = &s->reader;
	bool is_blocking = s->backlog.at->is_blocking;

	for (uint32_t i = 0; i < r->count; i++) {
		if (is_blocking)
			origin->snapshot = rk_str_of(r->is_last && i + 1 == r->count ? "last"
			        : i == 0 && s->state == CONNECT_PG_NO_CHUNK          ? "first"
			                                                             : "true");
		if (!emit_row(src, r->table, r->rows[i]))
			return false;
	}
	*origin = streamed;
	s->row_count += r->count;
	src->has_no_rows &= r->count == 0;
	s->state = is_blocking ? CONNECT_PG_STREAM_HELD : CONNECT_PG_NO_CHUNK;
	if (r->is_last) {
		rk_say(RK_INFO, "Task %s has completed the requested snapshot of %s.", src->session->id, s->backlog.at->table);
		return end_request(src, "SUCCEEDED");
	}
	if (!is_blocking)
		connect_pg_backlog_advance(&s->backlog, r->order, connect_pg_reader_position(r, &src->session->context.arena));
	return true;
}

/* Meanwhile the stream goes on. */
static void
put_off(struct connect_pg_source *src)
{
	struct connect_pg_signals *s = src->signals;
	int64_t now_ms = host_clock_ms();

	s->next_read_ms = now_ms + RETRY_MS;
	if (s->next_warning_ms == 0) {
		s->next_warning_ms = s->next_read_ms;
	} else if (now_ms >= s->next_warning_ms) {
		s->next_warning_ms = now_ms + WARNING_MS;
		rk_say(RK_WARN, "Task %s delays the requested snapshot of %s: %s", src->session->id, s->backlog.at->table,
		    src->error->text);
	}
}

static bool
read_chunk(struct connect_pg_source *src)
{
	struct connect_pg_signals *s = src->signals;
	struct connect_pg_request *q = s->backlog.at;

	connect_context_next(&src->session->context);
	bool good = s->reader.name.oid != 0 || (connect_pg_reader_open(src, &s->reader, q) && find_writers(s));
	if (good && s->state == CONNECT_PG_NO_CHUNK && (good = await_ended(src)) && s->xids.len > 0) {
		connect_retry(src->error, "The transaction %u is still open, or waits for a standby", xid_at(s, 0));
		put_off(src);
		return true;
	}
	if (good && connect_pg_reader_next(src, &s->reader, q)) {
		s->next_warning_ms = 0;
		if (q->truncates && s->state == CONNECT_PG_NO_CHUNK && !emit_truncate(src))
			return false;
		if (q->is_blocking || s->reader.count == 0)
			return emit_chunk(src);
		s->state = CONNECT_PG_CHUNK_HELD;
		return true;
	}
	/* The same query would exceed temp_file_limit again, or try to write again. */
	const char *sqlstate = s->reader.connection.sqlstate;
	src->error->retriable |= q->is_automatic && strcmp(sqlstate, "42P01") == 0; /* it was dropped or renamed */
	if (src->error->retriable && strcmp(sqlstate, "53400") != 0 && strcmp(sqlstate, "25006") != 0) {
		connect_pg_incremental_reset(src);
		put_off(src);
		return true;
	}
	if (q->is_automatic && (s->reader.from == NULL || s->reader.is_empty))
		return end_request(src, s->reader.is_empty ? "EMPTY" : "UNKNOWN_SCHEMA");
	if (q->is_automatic)
		return connect_fatal(src->error,
		    "DDL has changed the rows of %s without events, and they cannot be read again: %s. Fix that and restart the "
		    "task, or leave the table out of snapshot.include.collection.list to accept stale copies",
		    q->table, src->error->text);
	rk_say(RK_ERROR, "Task %s gives up the requested snapshot of %s: %s. Send the signal again when that is fixed.",
	    src->session->id, q->table, src->error->text);
	connect_session_count(src->session, CONNECT_METRIC_SIGNALS_FAILED);
	return end_request(src, "SQL_EXCEPTION");
}

bool
connect_pg_incremental_before(struct connect_pg_source *src, uint32_t xid)
{
	struct connect_pg_signals *s = src->signals;

	rk_assert(s->state != CONNECT_PG_STREAM_HELD);
	if (s->state == CONNECT_PG_CHUNK_HELD && has_ended(connect_pg_reader_snapshot(&s->reader), xid))
		return true;
	if (s->reader.name.oid != 0)
		connect_put(&s->xids, &xid, sizeof xid);
	return s->state != CONNECT_PG_CHUNK_HELD || emit_chunk(src);
}

enum connect_poll
connect_pg_incremental_poll(struct connect_pg_source *src, struct connect_idle *idle)
{
	struct connect_pg_signals *s = src->signals;

	connect_session_gauge(src->session, CONNECT_METRIC_SNAPSHOTS_PENDING, s->backlog.count);
	s->start_lsn = s->start_lsn != 0 ? s->start_lsn : src->wal_end_lsn;
	if (s->backlog.count == 0 || s->backlog.is_paused || src->cursor.position.commit_lsn < s->start_lsn
	    || host_clock_ms() < s->await_topic_ms)
		return CONNECT_POLL_IDLE;
	if (connect_pg_refresh_awaits_stream(s->backlog.at) && s->state == CONNECT_PG_NO_CHUNK
	    && src->cursor.position.commit_lsn < s->refresh.ddl_lsn)
		return CONNECT_POLL_IDLE;
	if (host_clock_ms() < s->next_read_ms) {
		idle->until_ms = rk_min(idle->until_ms, s->next_read_ms);
		return CONNECT_POLL_IDLE;
	}
	if (s->state != CONNECT_PG_CHUNK_HELD)
		return read_chunk(src) ? CONNECT_POLL_MORE : CONNECT_POLL_FAILED;
	if (src->cursor.is_in_transaction || src->cursor.position.commit_lsn < s->reader.end_lsn)
		return CONNECT_POLL_IDLE;
	return emit_chunk(src) ? CONNECT_POLL_MORE : CONNECT_POLL_FAILED;
}
