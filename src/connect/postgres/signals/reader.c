/* reader.c - see reader.h. */
#include "src/connect/postgres/signals/reader.h"
#include "src/connect/postgres/setup.h"

enum { CHUNK_BYTES_MAX = 16 << 20, CHUNK_ROWS_MAX = 1 << 14 };

/* --- the table */

/* It needs no privilege, but locks the tables. */
static const char stored_rows_sql[] =
    "SELECT FROM (SELECT $1::regclass UNION SELECT relid FROM pg_partition_tree($1::regclass)) t(relid) "
    "WHERE pg_relation_size(relid) > 0 LIMIT 1";

/* The statement comes from the current config, so that the operator can correct it while the request is pending. */
static bool
prepare_automatic(struct connect_pg_source *src, struct connect_pg_reader *r, struct connect_pg_request *q)
{
	int32_t override = connect_list_find(src->options.overridden, rk_str_of(q->table));
	PGresult *stored = connect_pg_look_up(&r->connection, stored_rows_sql,
	    (const char *[]){ connect_print(&r->arena, "%u", r->name.oid), NULL });

	if (stored == NULL)
		return false;
	r->is_empty = PQntuples(stored) == 0 && !q->truncates;
	PQclear(stored);
	r->statement = override < 0 ? NULL : src->options.statements.at[override];
	q->is_blocking |= override >= 0;
	return r->is_empty ? connect_fail(src->error, "It is empty")
	                   : connect_pg_check_statement(src, connect_pg_full_names(&r->name, &r->arena));
}

bool
connect_pg_reader_open(struct connect_pg_source *src, struct connect_pg_reader *r, struct connect_pg_request *q)
{
	struct rk_arena *a = &r->arena;
	bool is_captured = false;

	*r = (struct connect_pg_reader){ .arena = CONNECT_ARENA, .limit = CHUNK_ROWS_MAX };
	r->rows = connect_alloc(a, CHUNK_ROWS_MAX, sizeof *r->rows);
	/* The stream waits for this connection, so it must not wait for a lock or a standby. */
	if (!connect_pg_source_open(src, &r->connection)
	    || !connect_pg_execute(&r->connection, "SET lock_timeout = 200; SET synchronous_commit = local; "
	        "SET row_security = on")) {
		src->error->retriable = true; /* the table is not at fault */
		return false;
	}
	PGresult *found = connect_pg_look_up(&r->connection,
	    CONNECT_PG_NAME_COLUMNS CONNECT_PG_FROM_TABLES
	    "WHERE nspname || '.' || relname = $1 AND relkind IN ('r', 'p')",
	    (const char *[]){ q->table, NULL });
	bool good = found != NULL;
	if (PQntuples(found) == 1) {
		r->name = connect_pg_name_at(found, 0, a);
		good = connect_pg_is_captured(src, &r->name, &is_captured)
		    && (!is_captured || !q->is_automatic || connect_pg_is_snapshotted(src, &r->name, a, &is_captured));
	}
	if (is_captured)
		r->from = connect_print(a, "%s%s", r->name.is_partitioned ? "" : "ONLY ", r->name.quoted);
	PQclear(found);
	if (!q->is_automatic && q->is_blocking)
		r->statement = connect_copy(a, rk_str_of(q->filter));
	return good && (is_captured || connect_fail(src->error, "It does not exist, or is not captured"))
	    && (!q->is_automatic || prepare_automatic(src, r, q));
}

static void
clear_rows(struct connect_pg_reader *r)
{
	while (r->count > 0)
		PQclear(r->rows[--r->count]);
}

void
connect_pg_reader_close(struct connect_pg_reader *r)
{
	clear_rows(r);
	PQclear(r->next_row);
	connect_pg_table_free(r->table);
	connect_pg_close(&r->connection);
	rk_arena_free(&r->arena);
	*r = (struct connect_pg_reader){ 0 };
}

/* The key's columns with commas, each followed by the suffix. */
static const char *
key_list(const struct connect_pg_reader *r, const char *suffix, struct rk_arena *a)
{
	struct connect_buffer b = { 0 };

	for (uint32_t i = 0; i < r->key.count; i++)
		connect_put_format(&b, "%s%s%s", i == 0 ? "" : ", ", r->key.at[i], suffix);
	return connect_buffer_finish(&b, a).at;
}

/* Without a primary key or an index as the replica identity, nothing guarantees that a key identifies a row. */
static bool
choose_other_key(struct connect_pg_reader *r, const struct connect_pg_request *q, struct rk_arena *a)
{
	const struct connect_pg_table *t = r->table;

	if (q->surrogate_key != NULL)
		connect_append(a, r->key.at, r->key.count) = connect_pg_name(a, q->surrogate_key);
	for (uint32_t i = 0; q->surrogate_key == NULL && t->key != NULL && i < t->key->field_count; i++)
		connect_append(a, r->key.at, r->key.count) = connect_pg_name(a, t->columns[t->key_columns[i]].name);
	if (r->key.count == 0)
		return connect_fail(r->connection.error, "It has no key. Name a surrogate-key, or request a blocking snapshot");
	const char *key = key_list(r, "", a);
	PGresult *bad = connect_pg_query(&r->connection,
	    connect_print(a, "SELECT FROM %s GROUP BY %s HAVING count(*) > 1 OR NOT ((%s) IS NOT NULL) LIMIT 1", r->from, key,
	        key), NULL);
	bool good = bad != NULL && (PQntuples(bad) == 0
	    || connect_fail(r->connection.error, "The key %s has duplicates or nulls. Request a blocking snapshot", key));
	PQclear(bad);
	return good;
}

/* The columns, with those of the unique index first. */
static const char key_sql[] =
    "SELECT attname, pg_catalog.concat_ws(':', attnum, atttypid, atttypmod, attcollation), "
    "(SELECT pg_catalog.array_position(indkey[0:indnkeyatts - 1], attnum) "
    "FROM pg_catalog.pg_index WHERE indrelid = attrelid "
    "AND (indisprimary OR indisreplident) ORDER BY indisprimary DESC LIMIT 1) "
    "FROM pg_catalog.pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY 3, attnum";

static bool
choose_key(struct connect_pg_reader *r, const struct connect_pg_request *q, struct rk_arena *a)
{
	r->order = connect_print(a, "%u", r->name.oid);
	PGresult *all = connect_pg_query(&r->connection, key_sql, (const char *[]){ r->order, NULL });

	for (int i = 0; i < PQntuples(all) && !PQgetisnull(all, i, 2); i++)
		connect_append(a, r->key.at, r->key.count) = connect_pg_name(a, PQgetvalue(all, i, 0));
	bool good = all != NULL && (r->key.count > 0 || choose_other_key(r, q, a));
	for (int i = 0; i < PQntuples(all); i++) {
		int32_t place = connect_list_find(r->key, rk_str_of(connect_pg_name(a, PQgetvalue(all, i, 0))));
		if (place >= 0)
			r->order = connect_print(a, "%s %d=%s", r->order, place, PQgetvalue(all, i, 1));
	}
	PQclear(all);
	return good;
}

/* Later rows come through the stream, so the snapshot of a growing table ends. */
static bool
find_last_key(struct connect_pg_reader *r, struct rk_arena *a)
{
	PGresult *last = connect_pg_query(&r->connection,
	    connect_print(a, "SELECT %s FROM %s ORDER BY %s LIMIT 1", key_list(r, "", a), r->from, key_list(r, " USING >", a)),
	    NULL);

	for (int i = 0; PQntuples(last) == 1 && i < PQnfields(last); i++)
		connect_append(a, r->last_key.at, r->last_key.count) = connect_print(a, "%s", PQgetvalue(last, 0, i));
	PQclear(last);
	return last != NULL;
}

/* The lock keeps the definition as it is until the transaction ends. Each later statement has a newer snapshot than
 * the lock, so a table that was just rewritten does not look empty. */
static bool
lock_table(struct connect_pg_source *src, struct connect_pg_reader *r, const struct connect_pg_request *q,
    struct rk_arena *a)
{
	struct connect_buffer sql = { 0 };

	connect_put_format(&sql, "BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY; SELECT FROM %s LIMIT 0; "
	    "SELECT string_agg(xmin::text, ' ' ORDER BY attnum), row_security_active(%u::oid) FROM pg_catalog.pg_attribute "
	    "WHERE NOT pg_is_in_recovery() AND attrelid = %u::oid AND attrelid = ", r->from, r->name.oid, r->name.oid);
	connect_pg_put_literal(&sql, rk_str_of(r->name.quoted));
	connect_put_text(&sql, "::regclass::oid");
	PGresult *found = connect_pg_query(&r->connection, connect_buffer_finish(&sql, a).at, NULL);
	if (found == NULL)
		return false;
	const char *version = connect_print(a, "%s", PQgetvalue(found, 0, 0));
	bool has_policies = *PQgetvalue(found, 0, 1) == 't';
	PQclear(found);
	if (*version == '\0')
		return connect_retry(src->error, "The table was replaced, or the server is not the primary");
	if (has_policies && !connect_pg_require_all_rows(&r->connection, connect_print(a, "{%u}", r->name.oid)))
		return false;
	if (r->table != NULL && strcmp(version, r->version) == 0)
		return true;
	connect_pg_table_free(r->table);
	if ((r->table = connect_pg_table_load(src, &r->connection, &r->name, NULL)) == NULL)
		return false;
	r->version = connect_print(&r->table->arena, "%s", version);
	r->key = r->last_key = (struct connect_list){ 0 };
	return q->is_blocking || (choose_key(r, q, &r->table->arena) && find_last_key(r, &r->table->arena));
}

/* --- chunks */

/* Empty unless the request has a position in the current order. */
static struct connect_list
position_of(const struct connect_pg_reader *r, const struct connect_pg_request *q, struct rk_arena *a)
{
	struct connect_list values = { 0 };
	struct connect_error e;

	if (q->after == NULL || q->order == NULL || strcmp(q->order, r->order) != 0)
		return values;
	for (const struct rk_json *j = rk_json_items(connect_json_parse(a, rk_str_of(q->after), &e)); j != NULL; j = j->next)
		if (j->kind == RK_JSON_STRING)
			connect_append(a, values.at, values.count) = j->text.at;
	return values.count == r->key.count ? values : (struct connect_list){ 0 };
}

static void
put_bound(struct connect_buffer *sql, const char *key, const char *operator, struct connect_list values)
{
	if (values.count > 0)
		connect_put_format(sql, " AND (%s) %s (", key, operator);
	for (uint32_t i = 0; i < values.count; i++) {
		connect_pg_put_literal(sql, rk_str_of(values.at[i]));
		connect_put_char(sql, i + 1 < values.count ? ',' : ')');
	}
}

/* USING sorts with the operator that the bounds have, even if the type's own is not in the search path. */
static bool
send_query(struct connect_pg_reader *r, const struct connect_pg_request *q, struct rk_arena *a)
{
	const char *key = key_list(r, "", a);
	struct connect_buffer sql = { 0 };

	connect_put_text(&sql, "SELECT *, CASE row_number() OVER () WHEN 1 THEN txid_current_snapshot() END FROM (");
	bool good = connect_pg_put_select(&sql, &r->connection, r->table, key, r->from, r->statement);
	if (!q->is_blocking) {
		connect_put_format(&sql, " AND (%s\n)", q->filter != NULL ? q->filter : "true");
		put_bound(&sql, key, ">", position_of(r, q, a));
		put_bound(&sql, key, "<=", r->last_key);
		connect_put_format(&sql, " ORDER BY %s LIMIT %u", key_list(r, " USING <", a),
		    r->last_key.count == 0 ? 0 : r->limit + 1);
	}
	connect_put_text(&sql, ") chunk");
	const char *text = connect_buffer_finish(&sql, a).at;
	return good && ((PQsendQueryParams(r->connection.conn, text, 0, NULL, NULL, NULL, NULL, 0)
	    && PQsetSingleRowMode(r->connection.conn)) || connect_pg_fail(&r->connection, NULL));
}

/* Sets next_row, which is NULL after the successful end of the query. */
static bool
read_row(struct connect_pg_reader *r)
{
	if (!connect_pg_next_result(&r->connection, &r->next_row))
		return false;
	if (PQresultStatus(r->next_row) == PGRES_SINGLE_TUPLE)
		return (uint32_t)PQnfields(r->next_row) == r->table->count + r->key.count + 1
		    || connect_fail(r->connection.error, "Its filter changes the columns of the query");
	if (PQresultStatus(r->next_row) != PGRES_TUPLES_OK)
		return connect_pg_fail(&r->connection, r->next_row);
	PQclear(r->next_row);
	return connect_pg_next_result(&r->connection, &r->next_row)
	    && (r->next_row == NULL || connect_pg_fail(&r->connection, r->next_row));
}

static bool
read_rows(struct connect_pg_reader *r)
{
	for (size_t bytes = 0; r->next_row != NULL && r->count < r->limit && bytes < CHUNK_BYTES_MAX;) {
		bytes += PQresultMemorySize(r->next_row);
		r->rows[r->count++] = r->next_row;
		if (!read_row(r))
			return false;
	}
	r->is_last = r->next_row == NULL;
	r->limit = (uint32_t)rk_min(r->count + r->count / 8 + 1, CHUNK_ROWS_MAX); /* large rows are not fetched in vain */
	return true;
}

/* The stream has only flushed WAL. A transaction with an ID has a commit record, which makes the server flush. */
static bool
find_end(struct connect_pg *pg, uint64_t *end_lsn)
{
	PGresult *r = connect_pg_query(pg, "SELECT lsn, CASE WHEN pg_current_wal_flush_lsn() < lsn THEN txid_current() END "
	    "FROM pg_current_wal_insert_lsn() lsn", NULL);
	bool good = r != NULL && ((PQntuples(r) == 1 && connect_pg_lsn_parse(PQgetvalue(r, 0, 0), end_lsn))
	    || connect_retry(pg->error, "PostgreSQL did not report the end of its WAL"));

	PQclear(r);
	return good;
}

bool
connect_pg_reader_next(struct connect_pg_source *src, struct connect_pg_reader *r, const struct connect_pg_request *q)
{
	struct rk_arena *a = &src->session->context.arena;

	clear_rows(r);
	r->limit = (uint32_t)rk_min(r->limit, src->options.chunk_rows);
	if (r->next_row != NULL)
		return read_rows(r);
	if (!lock_table(src, r, q, a) || !send_query(r, q, a) || !read_row(r) || !read_rows(r))
		return false;
	if (q->is_blocking)
		return true;
	while (r->next_row != NULL) {
		PQclear(r->next_row);
		if (!read_row(r))
			return false;
	}
	return find_end(&r->connection, &r->end_lsn) && connect_pg_execute(&r->connection, "COMMIT");
}

const char *
connect_pg_reader_snapshot(const struct connect_pg_reader *r)
{
	rk_assert(r->count > 0);
	return PQgetvalue(r->rows[0], 0, PQnfields(r->rows[0]) - 1);
}

const char *
connect_pg_reader_position(const struct connect_pg_reader *r, struct rk_arena *a)
{
	struct connect_buffer b = { 0 };

	rk_assert(r->count > 0);
	connect_put_char(&b, '[');
	for (uint32_t i = 0; i < r->key.count; i++)
		connect_put_member_text(&b, NULL, PQgetvalue(r->rows[r->count - 1], 0, (int)(r->table->count + i)));
	connect_put_char(&b, ']');
	return connect_buffer_finish(&b, a).at;
}
