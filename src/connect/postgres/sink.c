/* sink.c - the PostgreSQL sink. It writes each batch in one transaction, with the statements in the records' order. */
#include "src/connect/postgres/sink.h"

/* The parent row may come later, or the source's column may have been widened. */
#define DOUBTFUL_CODES "23503 22001 22003 22026"

struct statement {
	const char *sql; /* shared with the previous statement if it is the same */
	const char **parameters;
	int count;
	uint32_t index; /* of its record in the batch */
	const char *mistyped; /* a column of dates or times that gets a plain number; may be NULL */
	bool has_fraction;    /* an integer column gets a number that is not whole */
	bool is_rejected;
	/* For the debts. */
	const char *table;
	int key_count;      /* of the first parameters; 0: it is for all rows */
	const char *origin; /* set if the record lacks a value, so that this is an UPDATE in place of an upsert */
	bool has_missed;    /* it has changed no row */
};

struct sink {
	struct connect_session *session;
	struct connect_pg_target target;
	struct connect_pg *pg;
	struct connect_buffer text;
	struct connect_pg_debts debts;
	bool is_outdated; /* a table has changed since it was read, so the statements must be built again */
	/* The batch. */
	struct rk_arena arena;
	struct rk_set tables;
	struct statement *statements;
	uint32_t count;
};

static void
check(struct connect_connector *c)
{
	struct connect_pg_sink_options options;

	connect_pg_sink_options_read(&options, c);
	cmd_props_free(&options.connection);
}

static bool
start(struct connect_session *s)
{
	struct sink *k = s->state = connect_new(&s->connector.arena, struct sink);
	struct connect_probe probe = connect_probe_begin(s);

	k->session = s;
	k->pg = &k->target.pg;
	k->arena = CONNECT_ARENA;
	connect_pg_debts_init(&k->debts);
	k->tables = rk_set_make(&k->arena, CONNECT_PG_BATCH_LOCKS);
	connect_pg_target_init(&k->target, &s->connector, s, &s->context.error);
	if (!connect_pg_target_check(&k->target, &probe))
		return false;
	connect_probe_brokers(&probe, "consumer");
	return connect_probe_end(&probe);
}

static void
stop(struct connect_session *s)
{
	struct sink *k = s->state;

	connect_pg_target_free(&k->target);
	connect_pg_debts_free(&k->debts);
	connect_buffer_free(&k->text);
	rk_arena_free(&k->arena);
}

/* --- building a batch */

/* PostgreSQL would reject every value of the field, or read it in another unit. */
static bool
never_fits(const struct sink *k, const struct connect_pg_cell *c)
{
	enum connect_type type = c->datum.value.type;

	if (c->traits & CONNECT_PG_INTEGER_COLUMN)
		return type == CONNECT_BOOLEAN || type == CONNECT_BYTES || type == CONNECT_DATE
		    || (type == CONNECT_STRING && connect_schema_is(c->datum.schema, "io.debezium.data.Uuid"));
	return (c->traits & CONNECT_PG_TIME_COLUMN) && connect_is_integer(type) && !k->target.options.is_debezium
	    && rk_after_prefix(c->datum.schema->name, "io.debezium.time.") != NULL;
}

static bool
add_parameter(struct sink *k, const struct connect_pg_cell *c, struct statement *st)
{
	struct connect_pg_style style = { k->target.options.is_debezium, (c->traits & CONNECT_PG_INTEGER_COLUMN) != 0 };
	bool is_null = c->datum.value.type == CONNECT_NULL;
	int64_t number;

	if (never_fits(k, c))
		return connect_fatal(k->pg->error,
		    "The type of the field %s does not fit its column. Alter the column, or use Cast or TimestampConverter",
		    c->column);
	connect_buffer_clear(&k->text);
	if (!is_null && !connect_pg_put_value(&k->text, c->datum, style, &k->session->context))
		return connect_wrap(k->pg->error, "Column %s", c->column);
	if (k->text.len >= 1 << 30)
		return connect_fail(k->pg->error, "The value of the column %s is larger than 1 GiB", c->column);
	struct rk_str text = connect_buffer_str(&k->text);
	st->has_fraction |= style.is_integer && c->datum.value.type != CONNECT_STRING && text.len > 0
	    && memchr(text.at, '.', (size_t)text.len) != NULL;
	if ((c->traits & CONNECT_PG_TIME_COLUMN) && connect_is_integer(c->datum.value.type) && rk_str_int(text, &number))
		st->mistyped = connect_copy(&k->arena, rk_str_of(c->column));
	st->parameters[st->count++] = is_null ? NULL : connect_copy(&k->arena, text);
	return true;
}

static bool
build_statement(struct sink *k, const struct connect_pg_row *row, enum connect_pg_write_mode mode, struct statement *st)
{
	const char *previous = k->count > 0 ? k->statements[k->count - 1].sql : "";

	st->parameters = connect_alloc(&k->arena, row->count + 1, sizeof *st->parameters);
	for (uint32_t i = 0; i < row->count; i++)
		if (connect_pg_is_parameter(mode, row, i) && !add_parameter(k, &row->cells[i], st))
			return false;
	connect_buffer_clear(&k->text);
	connect_pg_put_statement(&k->text, mode, row);
	struct rk_str sql = connect_buffer_str(&k->text);
	st->sql = rk_str_is(sql, previous) ? previous : connect_copy(&k->arena, sql);
	return true;
}

static bool
prepare_table(struct sink *k, struct connect_pg_row *row)
{
	struct connect_attempts attempts = { 0 };
	bool good;

	if (rk_set_find(&k->tables, rk_str_of(row->table), 0) == NULL)
		rk_set_add(&k->tables, rk_arena_str(&k->arena, rk_str_of(row->table)), 0);
	if (k->tables.count >= CONNECT_PG_BATCH_LOCKS)
		connect_sink_end_batch(k->session);
	do
		good = connect_pg_target_prepare(&k->target, row);
	while (connect_sink_again(k->session, good, &attempts));
	return good;
}

/* The event is in one partition, so it has no order relative to the records of the others. */
static bool
check_truncate(struct sink *k)
{
	int32_t partitions;

	if (!connect_sink_count_partitions(k->session, &partitions))
		return false;
	return partitions == 1
	    || connect_fatal(k->pg->error,
	        "The source's table was truncated, but the topic %s has %d partitions, so the sink cannot tell which rows are "
	        "older. Set truncate.enabled=false to go on. For an exact copy, then empty the sink's table and request a "
	        "snapshot",
	        connect_sink_topic(k->session), partitions);
}

static bool
put(struct connect_session *s, const struct connect_record *r)
{
	struct sink *k = s->state;
	const struct connect_pg_sink_options *o = &k->target.options;
	struct statement st = { .index = connect_sink_index(s) };
	struct connect_pg_row row = { 0 };

	connect_pg_target_add_lock(&k->target, connect_sink_partition(s));
	if (!connect_pg_row_of(o, r, &s->context.arena, &row, k->pg->error)
	    || (row.action != CONNECT_PG_IGNORE && !prepare_table(k, &row)))
		return false;
	if (row.action == CONNECT_PG_IGNORE)
		return true;
	if (row.action == CONNECT_PG_TRUNCATE && !check_truncate(k))
		return false;
	for (uint32_t i = row.key_count; i < row.count && st.origin == NULL; i++)
		if (row.cells[i].is_unchanged)
			st.origin = connect_print(&k->arena, "the record at offset %" PRId64 " of %s-%d has no value for %s", r->offset,
			    connect_sink_topic(s), connect_sink_partition(s), row.cells[i].column);
	if (!build_statement(k, &row, st.origin != NULL ? CONNECT_PG_UPDATE : o->mode, &st))
		return false;
	st.table = connect_copy(&k->arena, rk_str_of(row.table));
	st.key_count = (int)rk_min(row.key_count, st.count);
	connect_append(&k->arena, k->statements, k->count) = st;
	return true;
}

/* --- writing a batch */

static bool
begin(struct sink *k)
{
	return connect_pg_target_begin_write(&k->target,
	    "SET LOCAL lock_timeout TO DEFAULT; SET LOCAL statement_timeout TO DEFAULT");
}

static bool
is_one_of(const char *word, const char *words)
{
	return word != NULL && *word != '\0' && strstr(words, word) != NULL;
}

/* Sets the error of a statement. Some of PostgreSQL's data errors are not the record's fault. */
static bool
fail(struct sink *k, const struct statement *st, const PGresult *r)
{
	const char *code = k->pg->sqlstate, *column = PQresultErrorField(r, PG_DIAG_COLUMN_NAME);
	struct connect_error *e = k->pg->error;

	connect_pg_fail(k->pg, r);
	/* A table or column has been dropped. With a context, the error is that of a trigger. */
	if (is_one_of(code, "42P01 42703") && PQresultErrorField(r, PG_DIAG_CONTEXT) == NULL)
		e->retriable = k->is_outdated = true;
	/* The server has run out of transaction IDs, or the table has its largest size. */
	if (is_one_of(code, "54000")
	    && is_one_of(PQresultErrorField(r, PG_DIAG_SOURCE_FILE), "varsup.c multixact.c md.c bufmgr.c"))
		e->retriable = true;
	/* A sequence is exhausted, or the table lacks a partition. */
	if (is_one_of(code, "2200H") || (is_one_of(code, "23514") && PQresultErrorField(r, PG_DIAG_CONSTRAINT_NAME) == NULL))
		e->is_fatal = true;
	bool may_be_valid = is_one_of(code, DOUBTFUL_CODES)
	    || (is_one_of(code, "22P02")
	        && (st->has_fraction || is_one_of(PQresultErrorField(r, PG_DIAG_SOURCE_FILE), "enum.c")));
	if (may_be_valid && !k->target.options.has_dead_letters)
		return connect_fatal(e,
		    "%s. The record may be valid, so errors.tolerance=all skips it only with errors.deadletterqueue.topic.name",
		    e->text);
	if (is_one_of(code, "23502") && column != NULL && strstr(st->sql, connect_pg_name(&k->arena, column)) == NULL)
		return connect_fatal(e, "%s. The record has no such field, so the column needs a default", e->text);
	if (is_one_of(code, "22007 22008 22009") && st->mistyped != NULL)
		return connect_fatal(e, "%s. The field %s is a plain number. Convert it with TimestampConverter", e->text,
		    st->mistyped);
	return false;
}

/* Sends the statements in one pipeline. */
static bool
execute(struct sink *k, struct statement *statements, uint32_t count)
{
	PGconn *conn = k->pg->conn;
	struct statement *next = statements; /* whose result is due */
	bool good = PQenterPipelineMode(conn), is_done = false;

	for (const struct statement *st = statements; good && st < statements + count; st++)
		good = ((st > statements && st->sql == st[-1].sql) || PQsendPrepare(conn, "", st->sql, 0, NULL))
		    && PQsendQueryPrepared(conn, "", st->count, st->parameters, NULL, NULL, 0);
	if (!good || !PQpipelineSync(conn))
		return connect_pg_fail(k->pg, NULL);
	for (PGresult *r; !is_done; PQclear(r)) {
		if (PQstatus(conn) == CONNECTION_BAD)
			return connect_pg_fail(k->pg, NULL);
		if (!connect_pg_next_result(k->pg, &r))
			return false;
		is_done = r != NULL && PQresultStatus(r) == PGRES_PIPELINE_SYNC;
		/* Only the result of an executed statement has a command tag. */
		struct statement *st = r != NULL && *PQcmdStatus(r) != '\0' && next < statements + count ? next++ : NULL;
		if (st != NULL)
			st->has_missed = strcmp(PQcmdTuples(r), "0") == 0;
		if (good && r != NULL && !is_done && PQresultStatus(r) != PGRES_COMMAND_OK && PQresultStatus(r) != PGRES_TUPLES_OK)
			good = fail(k, next < statements + count ? next : statements, r);
	}
	return (PQexitPipelineMode(conn) || connect_pg_fail(k->pg, NULL)) && good;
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
	return strcmp(k->pg->sqlstate, "55006") == 0;
}

/* Starts the batch again. It finds the records that PostgreSQL rejects, and writes the others. */
static bool
execute_singly(struct sink *k, bool checks_deferred)
{
	if (!connect_pg_execute(k->pg, "ROLLBACK") || !begin(k)
	    || (checks_deferred && !connect_pg_execute(k->pg, "SET CONSTRAINTS ALL IMMEDIATE"))
	    || !connect_pg_execute(k->pg, "SAVEPOINT record"))
		return false;
	for (uint32_t i = 0; i < k->count; i++) {
		struct statement *st = &k->statements[i];
		if (st->is_rejected)
			continue;
		bool written = execute(k, st, 1);
		if (!written && !checks_deferred && has_pending_checks(k))
			return execute_singly(k, true);
		if (!written && (!is_data_error(k->pg->error) || !connect_sink_reject(k->session, st->index)))
			return false;
		st->is_rejected = !written;
		if (!connect_pg_execute(k->pg, written ? "RELEASE record; SAVEPOINT record" : "ROLLBACK TO record"))
			return false;
	}
	return true;
}

static bool
execute_batch(struct sink *k)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < k->count; i++)
		if (!k->statements[i].is_rejected)
			k->statements[count++] = k->statements[i];
	k->count = count;
	return count == 0 || execute(k, k->statements, count)
	    || ((has_pending_checks(k) || is_data_error(k->pg->error)) && execute_singly(k, has_pending_checks(k)));
}

/* After the commit: the last statement of each row decides whether it is a debt. */
static void
update_debts(struct sink *k)
{
	for (const struct statement *st = k->statements; st < k->statements + k->count; st++) {
		bool is_owed = st->origin != NULL && st->has_missed && k->target.options.mode == CONNECT_PG_UPSERT;
		if (st->is_rejected || (!is_owed && k->debts.rows.count == 0))
			continue;
		connect_buffer_clear(&k->text);
		for (int i = 0; i < st->key_count; i++)
			connect_put(&k->text, st->parameters[i] ?: "", strlen(st->parameters[i] ?: "") + 1);
		struct rk_str key = st->key_count == 0 ? RK_STR_NULL : connect_buffer_str(&k->text);
		if (is_owed)
			connect_pg_debts_add(&k->debts, st->table, key, st->origin);
		else
			connect_pg_debts_settle(&k->debts, st->table, key);
	}
}

/* Only the commit reports a violation of a deferred constraint. */
static bool
commit(struct sink *k)
{
	return connect_pg_execute(k->pg, "COMMIT")
	    || (is_data_error(k->pg->error) && execute_singly(k, true) && connect_pg_execute(k->pg, "COMMIT"));
}

static bool
flush(struct connect_session *s, bool *is_durable)
{
	struct sink *k = s->state;
	struct connect_attempts attempts = { 0 };
	int64_t again_ms;
	bool good;

	do {
		good = k->count == 0 || (begin(k) && execute_batch(k) && commit(k));
		if (!good)
			connect_pg_roll_back(k->pg);
	} while (!k->is_outdated && connect_sink_again(s, good, &attempts));
	if (!good)
		return false;
	update_debts(k);
	*is_durable = k->debts.rows.count == 0;
	rk_arena_reset(&k->arena);
	connect_buffer_clear(&k->text);
	k->tables = rk_set_make(&k->arena, CONNECT_PG_BATCH_LOCKS);
	k->count = k->target.lock_count = 0;
	return connect_pg_debts_check(&k->debts, s, &again_ms);
}

static enum connect_poll
watch(struct connect_session *s, struct connect_idle *idle)
{
	int64_t again_ms;

	if (!connect_pg_debts_check(&((struct sink *)s->state)->debts, s, &again_ms))
		return CONNECT_POLL_FAILED;
	idle->until_ms = rk_min(idle->until_ms, again_ms);
	return CONNECT_POLL_IDLE;
}

#define OPS(task_class) \
	{ task_class, .check = check, .probe = connect_pg_sink_probe, .start = start, .stop = stop, \
		.put = put, .flush = flush, .watch = watch }
static const struct connect_connector_ops debezium_ops = OPS("io.debezium.connector.jdbc.JdbcSinkConnectorTask");
static const struct connect_connector_ops confluent_ops = OPS("io.confluent.connect.jdbc.sink.JdbcSinkTask");

const struct connect_plugin connect_pg_sinks[] = {
	{ "io.debezium.connector.jdbc.JdbcSinkConnector", CONNECT_SINK, connect_pg_debezium_sink_keys, &debezium_ops,
	    CONNECT_PG_DEBEZIUM_SINK, "3.5.0.Final", NULL },
	{ "io.confluent.connect.jdbc.JdbcSinkConnector", CONNECT_SINK, connect_pg_confluent_sink_keys, &confluent_ops,
	    CONNECT_PG_CONFLUENT_SINK, PACKAGE_VERSION, NULL },
	{ 0 }
};
