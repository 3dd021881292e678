/* sink_connection.c - the sink's connection, and the start of its transactions.
 *
 * A pooler may give each transaction another server session, so all settings and locks are local to a transaction.
 *
 * A transaction that writes first takes an advisory lock for each partition, and then checks that the task still owns
 * them. A replaced task therefore either commits before its successor's first write, or not at all. */
#include "src/connect/postgres/sink.h"

/* The role's statement_timeout and lock_timeout apply only to the records' statements. Its transaction_timeout does
 * not apply, because a batch that exceeds it would do so each time. The offsets are committed after the transaction, so
 * it must be durable whatever the role's default is. */
static const char settings_sql[] =
    "BEGIN; SET LOCAL statement_timeout = 0; SET LOCAL lock_timeout = '10s'; "
    "SET LOCAL idle_in_transaction_session_timeout = '60s'; SET LOCAL DateStyle = ISO; SET LOCAL TimeZone = 'UTC'; "
    "SET LOCAL IntervalStyle = iso_8601; SET LOCAL array_nulls = on; SET LOCAL xmloption = content; "
    "SET LOCAL quote_all_identifiers = off; "
    "SELECT set_config('transaction_timeout', '0', true) WHERE current_setting('transaction_timeout', true) <> '0'; "
    "SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'; ";

void
connect_pg_target_init(struct connect_pg_target *t, struct connect_connector *c, struct connect_session *s,
    struct connect_error *e)
{
	*t = (struct connect_pg_target){ .pg = { .session = s, .error = e, .finishes = true, .is_stateless = true },
		.arena = CONNECT_ARENA };
	t->names = rk_set_make(&t->arena, 1024);
	connect_pg_sink_options_read(&t->options, c);
}

void
connect_pg_target_free(struct connect_pg_target *t)
{
	connect_pg_close(&t->pg);
	rk_arena_free(&t->arena);
	cmd_props_free(&t->options.connection);
}

bool
connect_pg_target_begin(struct connect_pg_target *t, const char *sql)
{
	struct connect_pg *pg = &t->pg;
	struct connect_buffer b = { 0 };

	connect_put_text(&b, settings_sql);
	if (t->options.search_path != NULL) {
		connect_put_text(&b, "SELECT set_config('search_path', ");
		connect_pg_put_literal(&b, rk_str_of(t->options.search_path));
		connect_put_text(&b, ", true); ");
	}
	connect_put(&b, sql, strlen(sql) + 1);
	pg->sqlstate[0] = '\0';
	bool is_reused = connect_pg_is_ready(pg), good = is_reused && connect_pg_execute(pg, b.at);
	/* It is no error that the server has closed an idle connection. */
	if (!good && (!is_reused || PQstatus(pg->conn) == CONNECTION_BAD))
		good = connect_pg_open(pg, &t->options.connection) && connect_pg_execute(pg, b.at);
	connect_buffer_free(&b);
	if (!good)
		pg->error->is_fatal = true;
	return good;
}

void
connect_pg_target_add_lock(struct connect_pg_target *t, int32_t partition)
{
	const char *topic = connect_sink_topic(t->pg.session), *connector = t->pg.session->connector.name;
	uint64_t seed = rk_hash(connector, strlen(connector), (uint64_t)partition);
	int64_t lock = (int64_t)(rk_hash(topic, strlen(topic), seed) >> 1);

	for (uint32_t i = t->lock_count; i > 0; i--)
		if (t->locks[i - 1] == lock)
			return;
	rk_assert(t->lock_count < rk_countof(t->locks));
	t->locks[t->lock_count++] = lock;
	if (t->lock_count == rk_countof(t->locks))
		connect_sink_end_batch(t->pg.session);
}

/* A frozen or unreachable predecessor can hold the locks without a limit, because no timeout of PostgreSQL applies in
 * the middle of a pipeline. Ending its session is safe: it has committed no offset for its open transaction. */
static bool
evict_predecessor(struct connect_pg *pg, const char *locks)
{
	if (!connect_pg_execute(pg, "ROLLBACK") || !connect_sink_owns_partitions(pg->session))
		return false;
	PGresult *r = connect_pg_query(pg,
	    "SELECT pg_terminate_backend(pid) FROM pg_catalog.pg_locks JOIN pg_catalog.pg_database d ON d.oid = database "
	    "WHERE datname = current_database() AND locktype = 'advisory' AND objsubid = 1 AND granted "
	    "AND (classid::bigint << 32 | objid::bigint) = ANY ($1::bigint[])",
	    (const char *[]){ locks, NULL });
	PQclear(r);
	return connect_retry(pg->error, "An earlier task still had an open transaction. %s",
	    r != NULL ? "Its database session was terminated" : pg->error->text);
}

bool
connect_pg_target_begin_write(struct connect_pg_target *t, const char *sql)
{
	struct rk_arena *a = &t->pg.session->context.arena;
	struct connect_buffer b = { 0 };

	qsort(t->locks, t->lock_count, sizeof *t->locks, rk_by_i64);
	connect_put_char(&b, '{');
	for (uint32_t i = 0; i < t->lock_count; i++) {
		connect_put_comma(&b);
		connect_put_int(&b, t->locks[i]);
	}
	connect_put_char(&b, '}');
	const char *locks = connect_buffer_finish(&b, a).at;
	if (connect_pg_target_begin(t,
	        connect_print(a, "SELECT pg_advisory_xact_lock(id) FROM pg_catalog.unnest('%s'::bigint[]) id; %s",
	            locks, sql)))
		return connect_sink_owns_partitions(t->pg.session);
	return strcmp(t->pg.sqlstate, "55P03") == 0 && evict_predecessor(&t->pg, locks);
}
