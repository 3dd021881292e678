/* sink.c - the PostgreSQL sink. It writes each batch in one transaction, with the statements in the records' order.
 *
 * The transaction first takes an advisory lock for each partition, and then checks that the task still owns them. A
 * replaced task therefore either commits before its successor's first write, or not at all. */
#include "base/set.h"
#include "src/connect/postgres/sink.h"

enum { KNOWN_BYTES_MAX = 16 << 20 };

struct statement {
	const char *sql; /* shared with the previous statement if it is the same */
	const char **parameters;
	int count;
	uint32_t index; /* of its record in the batch */
	bool is_rejected;
	struct statement *if_missing; /* replaces this UPDATE if it finds no row; may be NULL */
};

struct sink {
	struct connect_session *session;
	struct connect_pg_sink_options options;
	struct connect_pg pg;
	struct connect_buffer text;
	/* The columns that exist, with their table's index in tables as the number. */
	struct rk_arena known_arena;
	struct rk_set tables, columns;
	/* The batch. */
	struct rk_arena arena;
	struct statement *statements;
	int64_t *locks;
	uint32_t count, lock_count;
};

static void
check(struct connect_connector *c)
{
	struct connect_pg_sink_options options;

	connect_pg_sink_options_read(&options, c);
	cmd_props_free(&options.connection);
}

static void
forget_tables(struct sink *k)
{
	rk_arena_reset(&k->known_arena);
	k->tables = rk_set_make(&k->known_arena, 64);
	k->columns = rk_set_make(&k->known_arena, 1024);
}

/* A connection that was closed while it was idle is no reason to restart the session. */
static bool
ensure_connection(struct sink *k)
{
	if (connect_pg_is_ready(&k->pg))
		return true;
	if (!connect_pg_open(&k->pg, &k->options.connection))
		return false;
	PGresult *r = k->options.search_path == NULL
	    ? NULL
	    : connect_pg_query(&k->pg, "SELECT set_config('search_path', $1, false)",
	        (const char *[]){ k->options.search_path, NULL });
	PQclear(r);
	return k->options.search_path == NULL || r != NULL;
}

static bool
start(struct connect_session *s)
{
	struct sink *k = s->state = connect_new(&s->connector.arena, struct sink);

	k->session = s;
	k->pg = (struct connect_pg){ .session = s, .error = &s->context.error, .finishes = true };
	k->arena = k->known_arena = CONNECT_ARENA;
	forget_tables(k);
	connect_pg_sink_options_read(&k->options, &s->connector);
	return ensure_connection(k);
}

static void
stop(struct connect_session *s)
{
	struct sink *k = s->state;

	connect_pg_close(&k->pg);
	connect_buffer_free(&k->text);
	rk_arena_free(&k->arena);
	rk_arena_free(&k->known_arena);
	cmd_props_free(&k->options.connection);
}

static const char *
finish_text(struct sink *k)
{
	connect_put_char(&k->text, '\0');
	return k->text.at;
}

/* --- transactions */

static void
add_lock(struct sink *k, int32_t partition)
{
	const char *topic = connect_sink_topic(k->session), *connector = k->session->connector.name;
	uint64_t seed = rk_hash(connector, strlen(connector), (uint64_t)partition);
	int64_t lock = (int64_t)(rk_hash(topic, strlen(topic), seed) >> 1);

	if (k->lock_count == 0 || k->locks[k->lock_count - 1] != lock)
		connect_append(&k->arena, k->locks, k->lock_count) = lock;
}

/* A frozen or unreachable predecessor can hold the locks without a limit, because no timeout of PostgreSQL applies in
 * the middle of a pipeline. Ending its session is safe: it has committed no offset for its open transaction. */
static bool
evict_predecessor(struct sink *k, const char *locks)
{
	if (!connect_pg_execute(&k->pg, "ROLLBACK") || !connect_sink_owns_partitions(k->session))
		return false;
	PGresult *r = connect_pg_query(&k->pg,
	    "SELECT pg_terminate_backend(pid) FROM pg_catalog.pg_locks JOIN pg_catalog.pg_database d ON d.oid = database "
	    "WHERE datname = current_database() AND locktype = 'advisory' AND objsubid = 1 AND granted "
	    "AND (classid::bigint << 32 | objid::bigint) = ANY ($1::bigint[])",
	    (const char *[]){ locks, NULL });
	PQclear(r);
	return connect_retry(k->pg.error, "An earlier task still had an open transaction. %s",
	    r != NULL ? "Its database session was terminated" : k->pg.error->text);
}

/* The offsets are committed after this transaction, so it must be durable whatever the role's default is. */
static bool
begin(struct sink *k)
{
	qsort(k->locks, k->lock_count, sizeof *k->locks, rk_by_i64);
	connect_buffer_clear(&k->text);
	for (uint32_t i = 0; i < k->lock_count; i++)
		if (i == 0 || k->locks[i] != k->locks[i - 1])
			connect_put_format(&k->text, "%s%" PRId64, i == 0 ? "" : ",", k->locks[i]);
	const char *locks = connect_print(&k->arena, "{%s}", finish_text(k));
	const char *sql = connect_print(&k->arena,
	    "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '60s'; SET LOCAL lock_timeout = '10s'; "
	    "SELECT pg_advisory_xact_lock(id) FROM unnest('%s'::bigint[]) id; SET LOCAL lock_timeout TO DEFAULT; "
	    "SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'",
	    locks);
	if (!ensure_connection(k))
		return false;
	if (connect_pg_execute(&k->pg, sql))
		return connect_sink_owns_partitions(k->session);
	bool has_timed_out = strcmp(k->pg.sqlstate, "55P03") == 0 || strcmp(k->pg.sqlstate, "57014") == 0;
	return has_timed_out && evict_predecessor(k, locks);
}

/* --- tables */

/* The first cell from this one on whose column is not known to exist, or the number of cells. */
static uint32_t
first_unknown(struct sink *k, const struct connect_pg_row *row, uint32_t from)
{
	const struct rk_set_entry *table = rk_set_find(&k->tables, rk_str_of(row->table), 0);

	while (table != NULL && from < row->count
	    && rk_set_find(&k->columns, rk_str_of(row->cells[from].column), table->index) != NULL)
		from++;
	return from;
}

static bool
read_columns(struct sink *k, const char *table, bool *exists)
{
	struct rk_arena *a = &k->known_arena;
	PGresult *r = connect_pg_query(&k->pg,
	    "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = to_regclass($1) "
	    "AND attnum > 0 AND NOT attisdropped",
	    (const char *[]){ table, NULL });

	if (a->used > KNOWN_BYTES_MAX)
		forget_tables(k);
	*exists = PQntuples(r) > 0;
	uint32_t index = *exists ? rk_set_add(&k->tables, rk_arena_str(a, rk_str_of(table)), 0)->index : 0;
	for (int i = 0; i < PQntuples(r); i++)
		rk_set_add(&k->columns, rk_arena_str(a, rk_str_of(PQgetvalue(r, i, 0))), index);
	PQclear(r);
	return r != NULL;
}

/* Builds CREATE TABLE, or ALTER TABLE for the missing columns. */
static bool
plan_table(struct sink *k, const struct connect_pg_row *row, bool exists)
{
	struct connect_context *c = &k->session->context;
	struct connect_buffer *b = &k->text;
	const char *separator = "";

	connect_buffer_clear(b);
	connect_put_format(b, exists ? "ALTER TABLE %s " : "CREATE TABLE IF NOT EXISTS %s (", row->table);
	for (uint32_t i = 0; (i = exists ? first_unknown(k, row, i) : i) < row->count; i++, separator = ", ") {
		const struct connect_schema *s = row->cells[i].datum.schema;
		if (exists && (!k->options.evolves || (!s->is_optional && s->fallback.type == CONNECT_NULL)))
			return connect_fail(&c->error, "The table %s has no column %s. Add it%s", row->table, row->cells[i].column,
			    k->options.evolves           ? ": the sink cannot add a required column without a default"
			        : k->options.is_debezium ? ", or set schema.evolution=basic"
			                                 : ", or set auto.evolve=true");
		connect_put_format(b, "%s%s", separator, exists ? "ADD COLUMN IF NOT EXISTS " : "");
		if (!connect_pg_put_definition(b, &k->options, &row->cells[i], i < row->key_count, c))
			return false;
	}
	for (uint32_t i = 0; !exists && i < row->key_count; i++) {
		connect_put_text(b, i == 0 ? ", PRIMARY KEY (" : ", ");
		connect_pg_put_name(b, row->cells[i].column);
	}
	connect_put_text(b, exists ? "" : row->key_count > 0 ? "))" : ")");
	return true;
}

/* A delete or truncate for a table that the sink has not created yet is ignored. */
static bool
ensure_table(struct sink *k, struct connect_pg_row *row)
{
	struct connect_error *e = k->pg.error;
	bool exists;

	if (rk_set_find(&k->tables, rk_str_of(row->table), 0) != NULL && first_unknown(k, row, 0) == row->count)
		return true;
	if (!ensure_connection(k) || !read_columns(k, row->table, &exists))
		return false;
	if (exists && first_unknown(k, row, 0) == row->count)
		return true;
	if (!exists && !k->options.creates) {
		connect_fail(e, "The table %s does not exist. Create it, or set %s", row->table,
		    k->options.is_debezium ? "schema.evolution=basic" : "auto.create=true");
		e->is_fatal = true;
		return false;
	}
	if (!exists && row->action != CONNECT_PG_WRITE) {
		row->action = CONNECT_PG_IGNORE;
		return true;
	}
	if (!plan_table(k, row, exists))
		return false;
	rk_say(RK_INFO, "Task %s runs: %s", k->session->id, finish_text(k));
	/* A waiting ALTER TABLE blocks the table's readers, so it gives up after a while and is retried. */
	const char *sql = connect_print(&k->session->context.arena, "SET LOCAL lock_timeout = '10s'; %s; COMMIT", k->text.at);
	if (begin(k) && connect_pg_execute(&k->pg, sql))
		return read_columns(k, row->table, &exists);
	/* Another task may be creating the same table. */
	e->retriable |= strcmp(k->pg.sqlstate, "23505") == 0 || strcmp(k->pg.sqlstate, "42P07") == 0
	    || strcmp(k->pg.sqlstate, "42710") == 0;
	return connect_wrap(e, "Cannot create or alter the table %s", row->table);
}

/* --- batches */

static bool
build_statement(struct sink *k, const struct connect_pg_row *row, enum connect_pg_write_mode mode, struct statement *st)
{
	const char *previous = k->count > 0 ? k->statements[k->count - 1].sql : "";

	st->parameters = connect_alloc(&k->arena, row->count + 1, sizeof *st->parameters);
	for (const struct connect_pg_cell *c = row->cells; c < row->cells + row->count; c++) {
		bool is_null = c->datum.value.type == CONNECT_NULL;
		connect_buffer_clear(&k->text);
		if (!is_null && !connect_pg_put_value(&k->text, c->datum, k->options.is_debezium, &k->session->context))
			return connect_wrap(k->pg.error, "Column %s", c->column);
		if (k->text.len >= 1 << 30)
			return connect_fail(k->pg.error, "The value of the column %s is larger than 1 GiB", c->column);
		st->parameters[st->count++] = is_null ? NULL : connect_copy(&k->arena, connect_buffer_str(&k->text));
	}
	connect_buffer_clear(&k->text);
	connect_pg_put_statement(&k->text, mode, row);
	struct rk_str sql = connect_buffer_str(&k->text);
	st->sql = rk_str_is(sql, previous) ? previous : connect_copy(&k->arena, sql);
	return true;
}

static bool
put(struct connect_session *s, const struct connect_record *r)
{
	struct sink *k = s->state;
	struct statement st = { .index = connect_sink_index(s) };
	struct connect_pg_row row;

	add_lock(k, r->partition);
	if (!connect_pg_row_of(&k->options, r, &s->context.arena, &row, k->pg.error)
	    || (row.action != CONNECT_PG_IGNORE && !ensure_table(k, &row)))
		return false;
	if (row.action == CONNECT_PG_IGNORE)
		return true;
	/* An upsert checks a placeholder against the table's constraints even if the row exists, so it comes second. */
	struct connect_pg_row changed = connect_pg_changed_cells(&row, &s->context.arena);
	bool is_partial = changed.count < row.count;
	if (is_partial && k->options.mode == CONNECT_PG_UPSERT)
		st.if_missing = memcpy(connect_new(&k->arena, struct statement), &st, sizeof st);
	if (!build_statement(k, &changed, is_partial ? CONNECT_PG_UPDATE : k->options.mode, &st)
	    || (st.if_missing != NULL && !build_statement(k, &row, CONNECT_PG_UPSERT, st.if_missing)))
		return false;
	connect_append(&k->arena, k->statements, k->count) = st;
	return true;
}

/* Sends the statements in one pipeline. *has_missed tells whether one was replaced, and so has not run yet. */
static bool
execute(struct sink *k, struct statement *statements, uint32_t count, bool *has_missed)
{
	PGconn *conn = k->pg.conn;
	struct statement *next = statements; /* whose result is due */
	bool good = PQenterPipelineMode(conn), is_done = false;

	*has_missed = false;
	for (const struct statement *st = statements; good && st < statements + count; st++)
		good = ((st > statements && st->sql == st[-1].sql) || PQsendPrepare(conn, "", st->sql, 0, NULL))
		    && PQsendQueryPrepared(conn, "", st->count, st->parameters, NULL, NULL, 0);
	if (!good || !PQpipelineSync(conn))
		return connect_pg_fail(&k->pg, NULL);
	for (PGresult *r; !is_done; PQclear(r)) {
		if (PQstatus(conn) == CONNECTION_BAD)
			return connect_pg_fail(&k->pg, NULL);
		if (!connect_pg_next_result(&k->pg, &r))
			return false;
		is_done = r != NULL && PQresultStatus(r) == PGRES_PIPELINE_SYNC;
		/* Only the result of an executed statement has a command tag. */
		struct statement *st = r != NULL && *PQcmdStatus(r) != '\0' && next < statements + count ? next++ : NULL;
		if (st != NULL && st->if_missing != NULL && strcmp(PQcmdStatus(r), "UPDATE 0") == 0) {
			*st = *st->if_missing;
			*has_missed = true;
		}
		if (good && r != NULL && !is_done && PQresultStatus(r) != PGRES_COMMAND_OK)
			good = connect_pg_fail(&k->pg, r);
	}
	/* A table or column that was known has been dropped. The next session looks at the tables again. */
	if (!good && (strcmp(k->pg.sqlstate, "42P01") == 0 || strcmp(k->pg.sqlstate, "42703") == 0))
		k->pg.error->retriable = true;
	return (PQexitPipelineMode(conn) || connect_pg_fail(&k->pg, NULL)) && good;
}

static bool
is_data_error(const struct connect_error *e)
{
	return !e->retriable && !e->is_fatal;
}

/* Checks of deferred constraints that are still due prevent a TRUNCATE. */
static bool
has_pending_checks(const struct sink *k)
{
	return strcmp(k->pg.sqlstate, "55006") == 0;
}

/* Starts the batch again. It finds the records that PostgreSQL rejects, and writes the others. */
static bool
execute_singly(struct sink *k, bool checks_deferred)
{
	if (!connect_pg_execute(&k->pg, "ROLLBACK") || !begin(k)
	    || (checks_deferred && !connect_pg_execute(&k->pg, "SET CONSTRAINTS ALL IMMEDIATE"))
	    || !connect_pg_execute(&k->pg, "SAVEPOINT record"))
		return false;
	for (uint32_t i = 0; i < k->count; i++) {
		struct statement st = k->statements[i];
		if (st.is_rejected)
			continue;
		bool has_missed, written = execute(k, &st, 1, &has_missed);
		if (written && has_missed)
			written = execute(k, &st, 1, &has_missed);
		if (!written && !checks_deferred && has_pending_checks(k))
			return execute_singly(k, true);
		if (!written && (!is_data_error(k->pg.error) || !connect_sink_reject(k->session, st.index)))
			return false;
		k->statements[i].is_rejected = !written;
		if (!connect_pg_execute(&k->pg, written ? "RELEASE record; SAVEPOINT record" : "ROLLBACK TO record"))
			return false;
	}
	return true;
}

static bool
execute_batch(struct sink *k)
{
	struct statement *copy = connect_alloc(&k->arena, k->count, sizeof *copy); /* execute_singly needs the originals */
	bool has_missed;

	memcpy(copy, k->statements, k->count * sizeof *copy);
	do {
		if (!execute(k, copy, k->count, &has_missed))
			return (has_pending_checks(k) || is_data_error(k->pg.error)) && execute_singly(k, has_pending_checks(k));
	} while (has_missed && connect_pg_execute(&k->pg, "ROLLBACK") && begin(k));
	return !has_missed;
}

/* Only the commit reports a violation of a deferred constraint. */
static bool
commit(struct sink *k)
{
	return connect_pg_execute(&k->pg, "COMMIT")
	    || (is_data_error(k->pg.error) && execute_singly(k, true) && connect_pg_execute(&k->pg, "COMMIT"));
}

static bool
flush(struct connect_session *s, bool *is_durable)
{
	struct sink *k = s->state;

	*is_durable = true;
	if (k->count > 0 && !(begin(k) && execute_batch(k) && commit(k)))
		return false;
	rk_arena_reset(&k->arena);
	connect_buffer_clear(&k->text);
	k->count = k->lock_count = 0;
	return true;
}

#define OPS(task_class) { task_class, .check = check, .start = start, .stop = stop, .put = put, .flush = flush }
static const struct connect_connector_ops debezium_ops = OPS("io.debezium.connector.jdbc.JdbcSinkConnectorTask");
static const struct connect_connector_ops confluent_ops = OPS("io.confluent.connect.jdbc.sink.JdbcSinkTask");

const struct connect_plugin connect_pg_sinks[] = {
	{ "io.debezium.connector.jdbc.JdbcSinkConnector", CONNECT_SINK, connect_pg_debezium_sink_keys, &debezium_ops,
	    CONNECT_PG_DEBEZIUM_SINK, "3.5.0.Final", NULL },
	{ "io.confluent.connect.jdbc.JdbcSinkConnector", CONNECT_SINK, connect_pg_confluent_sink_keys, &confluent_ops,
	    CONNECT_PG_CONFLUENT_SINK, PACKAGE_VERSION, NULL },
	{ 0 }
};
