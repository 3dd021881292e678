/* snapshot.c - reads the captured tables with COPY, in one transaction.
 *
 * If the database interrupts it, another transaction reads the current table again, and then the remaining ones. The
 * stream starts before both, and so brings all tables to the same state. */
#include "src/connect/postgres/source.h"
#include "src/connect/task/runner.h"

enum { ROWS_PER_POLL = 500, WRITERS_POLL_MS = 250 };

/* A table that TRUNCATE or ALTER TABLE has rewritten since the snapshot was taken would look empty. */
static bool
lock_tables(struct connect_pg_source *src)
{
	struct connect_pg_snapshot *s = &src->snapshot;
	struct connect_buffer sql = { 0 };
	const char *oids = connect_pg_oid_array(s->tables, &s->arena);

	for (uint32_t i = 0; i < s->tables.count; i++)
		connect_put_format(&sql, "SELECT FROM %s LIMIT 0;", s->tables.at[i].quoted);
	if (!connect_pg_execute(&s->connection, connect_buffer_finish(&sql, &s->arena).at)) {
		src->error->retriable |= strcmp(s->connection.sqlstate, "42P01") == 0; /* it was dropped since */
		return false;
	}
	PGresult *r = connect_pg_look_up(&s->connection,
	    "WITH RECURSIVE t(oid) AS (SELECT unnest($1::oid[]) UNION SELECT inhrelid "
	    "FROM pg_catalog.pg_inherits, t WHERE inhparent = t.oid) SELECT relname FROM pg_catalog.pg_class JOIN t "
	    "USING (oid) "
	    "WHERE relkind = 'r' AND relfilenode IS DISTINCT FROM pg_relation_filenode(oid)",
	    (const char *[]){ oids, NULL });
	bool good = r != NULL
	    && (PQntuples(r) == 0
	        || connect_retry(src->error, "The table %s was rewritten while the snapshot started", PQgetvalue(r, 0, 0)));
	PQclear(r);
	return good && connect_pg_require_all_rows(&s->connection, oids);
}

static bool
select_tables(struct connect_pg_source *src)
{
	struct connect_pg_table_names *tables = &src->snapshot.tables;
	struct rk_arena *a = &src->snapshot.arena;
	uint32_t kept = 0;
	bool passes;

	if (!connect_pg_list_tables(src, &src->snapshot.connection, a, tables))
		return false;
	for (uint32_t i = 0; i < tables->count; i++) {
		if (!connect_pg_is_snapshotted(src, &tables->at[i], a, &passes))
			return false;
		passes &= rk_set_find(&src->snapshot.aliases, rk_lit(""), tables->at[i].oid) == NULL;
		if (passes && rk_set_find(&src->snapshot.done, rk_lit(""), tables->at[i].oid) == NULL)
			tables->at[kept++] = tables->at[i];
	}
	tables->count = kept;
	return true;
}

/* The transactions that write to the tables $1 or their partitions, or whose DDL may add a table. They are older than
 * $2 unless that is 0, and among $3 unless that is empty. */
static const char writers_sql[] =
    "WITH RECURSIVE t(oid) AS (SELECT unnest($1::oid[]) "
    "UNION SELECT inhrelid FROM pg_inherits, t WHERE inhparent = oid) "
    "SELECT array_agg(DISTINCT virtualtransaction), string_agg(DISTINCT coalesce(pid::text, 'prepared'), ', ') "
    "FROM pg_locks JOIN pg_database d ON d.oid = database WHERE datname = current_database() AND granted "
    "AND locktype = 'relation' AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock') AND (relation IN (TABLE t) "
    "OR (mode = 'AccessExclusiveLock' "
    "AND (pid IS NOT NULL OR NOT EXISTS (SELECT FROM pg_class WHERE oid = relation)))) "
    "AND virtualtransaction IN (SELECT virtualtransaction FROM pg_locks WHERE locktype = 'transactionid' "
    "AND mode = 'ExclusiveLock' AND ($2::xid = 0 OR age(transactionid) > age($2::xid))) "
    "AND ($3::text[] = '{}' OR virtualtransaction = ANY($3))";

/* A commit that waits for a synchronous standby can precede the stream's start, although only an exported snapshot
 * shows it. It keeps its locks until all snapshots do. Later commits may be waiting for this connector's stream. */
static bool
await_writers(struct connect_pg_source *src)
{
	struct connect_pg_snapshot *s = &src->snapshot;

	if (!select_tables(src))
		return false;
	const char *parameters[] = { connect_pg_oid_array(s->tables, &s->arena),
		connect_print(&s->arena, "%u", (uint32_t)s->first_xid), "{}", NULL };
	PGresult *r = connect_pg_look_up(&s->connection, writers_sql, parameters);
	bool waits = r != NULL && !PQgetisnull(r, 0, 0);

	if (waits) {
		const char *why = connect_print(&s->arena,
		    "Task %s delays its snapshot for the transactions of PostgreSQL's processes %.200s. If they do not end, check "
		    "pg_prepared_xacts and synchronous_standby_names.",
		    src->session->id, PQgetvalue(r, 0, 1));
		rk_say(RK_INFO, "%s", why);
		connect_session_stalled(src->session, why);
		parameters[2] = connect_print(&s->arena, "%s", PQgetvalue(r, 0, 0));
		src->next_status_ms = 0;
	}
	while (r != NULL && !PQgetisnull(r, 0, 0)) {
		PQclear(r);
		connect_session_ops(src->session)->keep_alive(src->session);
		r = connect_session_wait(src->session, NULL, 0, host_clock_ms() + WRITERS_POLL_MS)
		    ? connect_pg_look_up(&s->connection, writers_sql, parameters)
		    : NULL;
	}
	if (waits && r != NULL)
		connect_session_started(src->session);
	PQclear(r);
	return r != NULL;
}

static bool
open_transaction(struct connect_pg_source *src, const char *exported)
{
	struct connect_pg_snapshot *s = &src->snapshot;
	struct connect_pg_origin *origin = &src->events.origin;
	struct connect_buffer sql = { 0 };

	rk_arena_reset(&s->arena);
	s->next = 0;
	if (!connect_pg_source_open(src, &s->connection))
		return false;
	if (exported == NULL && src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY && !await_writers(src))
		return false;
	connect_put_text(&sql, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL row_security = on;");
	if (exported != NULL) {
		connect_put_text(&sql, "SET TRANSACTION SNAPSHOT ");
		connect_pg_put_literal(&sql, rk_str_of(exported));
	}
	connect_put_text(&sql, "; SELECT CASE WHEN NOT pg_is_in_recovery() THEN txid_current() END");
	PGresult *r = connect_pg_query(&s->connection, connect_buffer_finish(&sql, &s->arena).at, NULL);
	origin->xid = PQntuples(r) == 1 && !PQgetisnull(r, 0, 0) ? strtoll(PQgetvalue(r, 0, 0), NULL, 10) : -1;
	if (s->first_xid == 0 && origin->xid > 0)
		s->first_xid = origin->xid;
	origin->time_us = src->cursor.position.time_us = host_wall_ns() / 1000;
	origin->lsn = src->cursor.position.commit_lsn;
	PQclear(r);
	/* An exported snapshot ends with the connection that exported it. */
	if (r == NULL && exported != NULL)
		src->error->retriable |= strcmp(s->connection.sqlstate, "22023") == 0
		    || strcmp(s->connection.sqlstate, "42704") == 0 || strcmp(s->connection.sqlstate, "55000") == 0;
	return r != NULL && select_tables(src) && lock_tables(src);
}

bool
connect_pg_snapshot_begin(struct connect_pg_source *src, const char *exported)
{
	struct connect_pg_snapshot *s = &src->snapshot;

	s->arena = CONNECT_ARENA;
	s->done = rk_set_make(src->arena, 64);
	if (!open_transaction(src, exported))
		return connect_wrap(src->error, "Cannot start the snapshot");
	rk_say(s->tables.count == 0 ? RK_WARN : RK_INFO, "Task %s takes a snapshot of %u tables.%s", src->session->id,
	    s->tables.count, s->tables.count == 0 ? " The filters must match names of the form schema.table." : "");
	return true;
}

bool
connect_pg_put_select(struct connect_buffer *sql, struct connect_pg *pg, const struct connect_pg_table *t,
    const char *more, const char *from, const char *statement)
{
	struct rk_arena *a = &pg->session->context.arena;
	PGresult *shape = NULL;

	if (statement != NULL) {
		struct rk_str text = rk_str_trim(rk_str_of(statement));
		from = connect_print(a, "(%.*s\n) selected", text.len - (text.len > 0 && text.at[text.len - 1] == ';'), text.at);
		shape = connect_pg_query(pg, connect_print(a, "SELECT * FROM %s LIMIT 0", from), (const char *[]){ NULL });
		if (shape == NULL)
			return false;
	}
	bool good = true;
	connect_put_text(sql, "SELECT ");
	for (uint32_t i = 0; i < t->count; i++) {
		const char *name = connect_pg_name(a, t->columns[i].name);
		bool is_read = t->columns[i].codec.schema != NULL && (shape == NULL || PQfnumber(shape, name) >= 0);
		connect_put_format(sql, "%s%s", i == 0 ? "" : ", ", is_read ? name : "NULL");
		for (uint32_t k = 0; !is_read && t->key != NULL && k < t->key->field_count; k++)
			if (t->key_columns[k] == i)
				good = connect_fatal(pg->error, "The statement does not select the key column %s", name);
	}
	connect_put_format(sql, "%s%s FROM %s WHERE (%s)", *more == '\0' ? "" : ", ", more, from,
	    statement == NULL && t->row_filter != NULL ? t->row_filter : "true");
	PQclear(shape);
	return good;
}

static bool
start_table(struct connect_pg_source *src)
{
	struct connect_pg_snapshot *s = &src->snapshot;
	const struct connect_pg_table_name *name = &s->tables.at[s->next++];
	struct connect_buffer sql = { 0 };

	if ((s->table = connect_pg_table_load(src, &s->connection, name, NULL)) == NULL)
		return false;
	int32_t override = connect_list_find(src->options.overridden, s->table->full_name);
	connect_put_text(&sql, "COPY (");
	/* The changes of a table that inherits from this one come under its own name. */
	const char *from = connect_print(&s->table->arena, "%s%s", name->is_partitioned ? "" : "ONLY ", name->quoted);
	bool good = connect_pg_put_select(&sql, &s->connection, s->table, "", from,
	    override < 0 ? NULL : src->options.statements.at[override]);
	connect_put_text(&sql, ") TO STDOUT");
	const char *text = connect_buffer_finish(&sql, &s->table->arena).at;
	return (good && connect_pg_execute(&s->connection, text))
	    || connect_wrap(src->error, "Cannot read the table %s", name->quoted);
}

/* following is the table of the next row, or NULL. */
static bool
emit_held_row(struct connect_pg_source *src, const struct connect_pg_table *following)
{
	struct connect_pg_snapshot *s = &src->snapshot;
	struct connect_pg_table *t = s->held_table;

	if (t == NULL)
		return true;
	connect_context_next(&src->session->context);
	struct connect_pg_message m = {
		.new = { connect_alloc(&src->session->context.arena, t->count, sizeof *m.new.values), t->count }
	};
	src->events.origin.snapshot = following == NULL     ? rk_lit("last")
	    : s->is_held_first && s->is_held_in_first_table ? rk_lit("first")
	    : following != t                                ? rk_lit("last_in_data_collection")
	    : s->is_held_first                              ? rk_lit("first_in_data_collection")
	                                                    : rk_lit("true");
	if (!connect_pg_row_read(s->held_row, s->held_len, m.new))
		return connect_fail(src->error, "PostgreSQL sent an invalid row of %s.%s", t->schema.at, t->name.at);
	src->has_no_rows = false;
	return connect_pg_emit_change(src, t, 'r', &m, false);
}

/* Replaces the held row; table may be NULL. */
static void
hold(struct connect_pg_snapshot *s, struct connect_pg_table *table, char *row, int len)
{
	s->is_held_first = s->held_table != table;
	s->is_held_in_first_table = s->done.count == 0;
	if (s->held_table != table)
		connect_pg_table_free(s->held_table);
	PQfreemem(s->held_row);
	s->held_table = table;
	s->held_row = row;
	s->held_len = len;
}

static void
end_table(struct connect_pg_snapshot *s)
{
	if (s->table != s->held_table)
		connect_pg_table_free(s->table);
	s->table = NULL;
}

/* *is_intact: the slot still has all changes since the first transaction. Otherwise a new session finds the cause. */
static bool
reconnect(struct connect_pg_source *src, bool *is_intact)
{
	uint64_t lsn = src->cursor.position.commit_lsn;
	struct connect_pg_slot slot;
	bool good = connect_pg_slot_read(src, &slot) && connect_pg_open_replication(src);

	connect_pg_close(&src->replication);
	*is_intact = !good || (slot.exists && slot.confirmed_lsn <= lsn && lsn <= slot.wal_end_lsn);
	if (!*is_intact)
		return connect_retry(src->error, "The slot %s has changed during the snapshot", src->options.slot);
	return good && open_transaction(src, NULL);
}

/* After an error of the database. Exactly-once must repeat no row, and initial_only has no stream. */
static enum connect_poll
resume(struct connect_pg_source *src)
{
	struct connect_pg_snapshot *s = &src->snapshot;
	bool holds_current = s->held_table == s->table, good = false;
	bool may_resume = !src->session->connector.settings->exactly_once
	    && src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY;

	end_table(s);
	if (holds_current)
		hold(s, NULL, NULL, 0);
	connect_pg_close(&s->connection);
	while (may_resume && connect_session_again(src->session, good, &s->attempts))
		if (!(good = reconnect(src, &may_resume)))
			connect_pg_close(&s->connection);
	if (good)
		rk_say(RK_INFO, "Task %s continues its snapshot with the remaining %u tables.", src->session->id, s->tables.count);
	return good ? CONNECT_POLL_MORE : CONNECT_POLL_FAILED;
}

enum connect_poll
connect_pg_snapshot_poll(struct connect_pg_source *src, struct connect_idle *idle)
{
	struct connect_pg_snapshot *s = &src->snapshot;
	char *row;
	int len;

	if (s->table == NULL && s->next == s->tables.count) {
		if (!emit_held_row(src, NULL))
			return CONNECT_POLL_FAILED;
		src->cursor.position.is_snapshot_open = false;
		return CONNECT_POLL_MORE;
	}
	if (s->table == NULL && !start_table(src))
		return resume(src);
	for (int i = 0; i < ROWS_PER_POLL; i++) {
		if (!connect_pg_copy_next(&s->connection, &row, &len))
			return resume(src);
		if (len == 0) {
			idle->watch[idle->count++] = (struct host_watch){ PQsocket(s->connection.conn), .in = true };
			return CONNECT_POLL_IDLE;
		}
		if (len < 0) {
			rk_set_add(&s->done, rk_lit(""), s->tables.at[s->next - 1].oid);
			s->attempts = (struct connect_attempts){ 0 };
			end_table(s);
			break;
		}
		bool emitted = emit_held_row(src, s->table);
		hold(s, s->table, row, len);
		if (!emitted)
			return CONNECT_POLL_FAILED;
	}
	return CONNECT_POLL_MORE;
}

void
connect_pg_snapshot_end(struct connect_pg_snapshot *s)
{
	end_table(s);
	hold(s, NULL, NULL, 0);
	connect_pg_close(&s->connection);
	rk_arena_free(&s->arena);
}
