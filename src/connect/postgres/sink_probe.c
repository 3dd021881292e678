/* sink_probe.c - checks the sink's database, and the names, privileges and keys of its topics' tables.
 *
 * Java's worker accepts a sink whose database is not ready, and a topic may never get a record. Only --check therefore
 * fails for what an administrator can still create or grant, and for tables only if the connector is new. A task
 * fails when it needs the table. */
#include "src/connect/postgres/sink.h"

enum fact { EXISTS, CAN_INSERT, CAN_UPDATE, CAN_SELECT, CAN_DELETE, CAN_TRUNCATE, IS_OWNER, IS_FILTERED, HAS_KEY,
	MISSING_KEY, CAN_CREATE };
/* The parameters are the table, and the key's columns if the config names them. */
static const char facts_sql[] =
    "SELECT c.oid IS NOT NULL, has_any_column_privilege(c.oid, 'INSERT'), has_any_column_privilege(c.oid, 'UPDATE'), "
    "has_any_column_privilege(c.oid, 'SELECT'), has_table_privilege(c.oid, 'DELETE'), "
    "has_table_privilege(c.oid, 'TRUNCATE'), pg_has_role(relowner, 'USAGE'), row_security_active(c.oid), "
    "relkind NOT IN ('r', 'p') OR EXISTS (SELECT FROM pg_catalog.pg_index, "
    "LATERAL (SELECT pg_catalog.array_agg(attname::text) "
    "FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey[0:indnkeyatts - 1])) i(names) "
    "WHERE indrelid = c.oid AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL "
    "AND ($2 = '' OR (names OPERATOR(pg_catalog.@>) keys AND names OPERATOR(pg_catalog.<@) keys))), "
    "(SELECT pg_catalog.unnest(keys) "
    "EXCEPT SELECT attname::text FROM pg_catalog.pg_attribute WHERE attrelid = c.oid LIMIT 1), "
    "(SELECT has_schema_privilege(n.oid, 'CREATE') FROM pg_catalog.pg_namespace n "
    "WHERE nspname = CASE pg_catalog.cardinality(parts) WHEN 1 THEN current_schema() ELSE parts[1] END) "
    "FROM (SELECT parse_ident($1), string_to_array($2, ',')) given(parts, keys) "
    "LEFT JOIN pg_catalog.pg_class c ON c.oid = to_regclass($1)";

static const char *
format_key(const struct connect_pg_target *t)
{
	return t->options.is_debezium ? "collection.name.format" : "table.name.format";
}

static bool
holds(const PGresult *r, enum fact fact)
{
	return *PQgetvalue(r, 0, (int)fact) == 't';
}

bool
connect_pg_target_check_claim(struct connect_pg_target *t, struct connect_probe *p, const struct connect_pg_row *row,
    bool *can_claim)
{
	PGresult *r = connect_pg_query(&t->pg,
	    "SELECT obj_description(oid, 'pg_class'), relkind IN ('r', 'p') AND pg_has_role(relowner, 'USAGE') "
	    "FROM pg_catalog.pg_class WHERE oid = to_regclass($1)",
	    (const char *[]){ row->table, NULL });
	const char *name = connect_pg_last_part(row->full_name),
	           *claimed = PQntuples(r) == 1 ? rk_after_prefix(PQgetvalue(r, 0, 0), CONNECT_PG_CLAIM) : NULL;

	*can_claim = PQntuples(r) == 1 && PQgetisnull(r, 0, 0) && *PQgetvalue(r, 0, 1) == 't'
	    && strlen(name) >= CONNECT_PG_NAME_BYTES;
	/* The comment of a table that was renamed starts differently. */
	if (claimed != NULL && strcmp(claimed, name) != 0 && strncmp(claimed, name, CONNECT_PG_NAME_BYTES - 3) == 0)
		connect_probe_report(p, CONNECT_REFUSAL, format_key(t),
		    CONNECT_PG_SAME_TABLE ". If the first is no longer in use, remove the table's comment", claimed, name);
	PQclear(r);
	return r != NULL;
}

static void
check_existing(const struct connect_pg_target *t, struct connect_probe *p, const char *table, const PGresult *r)
{
	const struct connect_pg_sink_options *o = &t->options;
	const char *user = o->is_debezium ? "connection.username" : "connection.user";
	const struct {
		enum fact fact;
		const char *name;
		bool is_needed;
	} privileges[] = { { CAN_INSERT, "INSERT", o->mode != CONNECT_PG_UPDATE },
		{ CAN_UPDATE, "UPDATE", o->mode != CONNECT_PG_INSERT },
		{ CAN_SELECT, "SELECT", o->mode != CONNECT_PG_INSERT || o->deletes }, { CAN_DELETE, "DELETE", o->deletes },
		{ CAN_TRUNCATE, "TRUNCATE", o->truncates } };

	for (uint32_t i = 0; i < rk_countof(privileges); i++)
		if (privileges[i].is_needed && !holds(r, privileges[i].fact))
			connect_probe_report(p, connect_probe_if_unused(p), user, "The role needs the %s privilege on the table %s",
			    privileges[i].name, table);
	if (!PQgetisnull(r, 0, MISSING_KEY) && !o->evolves)
		connect_probe_report(p, connect_probe_if_unused(p), format_key(t), "The table %s lacks the key column %s", table,
		    PQgetvalue(r, 0, MISSING_KEY));
	else if (o->mode == CONNECT_PG_UPSERT && !holds(r, HAS_KEY))
		connect_probe_report(p, connect_probe_if_unused(p), "insert.mode",
		    "For upserts, the table %s needs a primary key or unique index on the key's columns that is not deferrable",
		    table);
	if (o->evolves && !holds(r, IS_OWNER))
		connect_probe_report(p, CONNECT_WARNING, user, "The role does not own the table %s, so it cannot add columns", table);
	if (holds(r, IS_FILTERED))
		connect_probe_report(p, CONNECT_WARNING, user,
		    "The table %s has row security, so updates and deletes miss the rows that the role cannot see", table);
}

static bool
check_table(struct connect_pg_target *t, struct connect_probe *p, const struct connect_pg_row *row)
{
	struct connect_buffer keys = { 0 };
	bool can_claim;

	for (uint32_t i = 0; i < row->key_count; i++)
		connect_put_format(&keys, "%s%s", i == 0 ? "" : ",", row->cells[i].column);
	PGresult *r = connect_pg_query(&t->pg, facts_sql,
	    (const char *[]){ row->table, connect_buffer_finish(&keys, &t->arena).at, NULL });
	if (r == NULL)
		return false;
	if (holds(r, EXISTS))
		check_existing(t, p, row->table, r);
	else if (!t->options.creates)
		connect_probe_report(p, connect_probe_if_unused(p), format_key(t), CONNECT_PG_NO_TABLE(row->table, t->options));
	else if (!holds(r, CAN_CREATE))
		connect_probe_report(p, connect_probe_if_unused(p), format_key(t),
		    "Cannot create the table %s: its schema does not exist, or the role lacks the CREATE privilege on it",
		    row->table);
	PQclear(r);
	return connect_pg_target_check_claim(t, p, row, &can_claim);
}

/* The distinct tables that follow from the topics' names alone. Reports the names that collide. */
static uint32_t
list_tables(const struct connect_pg_target *t, struct connect_probe *p, struct rk_arena *a,
    struct connect_pg_row **rows)
{
	struct connect_list topics = { 0 };
	struct rk_set seen = rk_set_make(a, 1024);
	struct connect_error e;
	uint32_t count = 0, unknown = 0;

	if (!connect_sink_list_topics(p->connector, a, &topics, &e))
		connect_probe_report(p, CONNECT_WARNING, "topics.regex", "Cannot list the topics to check their tables: %s", e.text);
	for (uint32_t i = 0; i < topics.count; i++) {
		struct connect_record r = { .topic = rk_str_of(topics.at[i]) };
		struct connect_pg_row row = { 0 };
		bool is_known = connect_chain_route(&p->connector->chain, a, &r) && connect_pg_row_of_topic(&t->options, &r, a, &row);
		unknown += !is_known && !r.is_dropped;
		if (!is_known || r.is_dropped)
			continue;
		const struct rk_set_entry *entry = rk_set_add(&seen, rk_str_of(row.table), 0);
		if (entry->times == 1)
			connect_append(a, *rows, count) = row;
		else if (strcmp((*rows)[entry->index].full_name, row.full_name) != 0)
			connect_probe_report(p, CONNECT_REFUSAL, format_key(t),
			    CONNECT_PG_SAME_TABLE, (*rows)[entry->index].full_name, row.full_name);
	}
	if (unknown > 0 && p->is_take_over)
		connect_probe_report(p, CONNECT_WARNING, format_key(t),
		    "The tables of %u topics were not checked, because their names do not follow from the topics alone", unknown);
	return count;
}

static bool
check_writable(struct connect_pg *pg)
{
	PGresult *r = connect_pg_query(pg, "SHOW transaction_read_only", NULL);
	bool is_writable = PQntuples(r) == 1 && strcmp(PQgetvalue(r, 0, 0), "off") == 0;

	PQclear(r);
	return r != NULL
	    && (is_writable
	        || connect_retry(pg->error, "The database is read-only: a standby, or default_transaction_read_only=on"));
}

bool
connect_pg_target_check(struct connect_pg_target *t, struct connect_probe *p)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_pg_row *rows = NULL;
	uint32_t count = list_tables(t, p, &a, &rows);
	bool good = connect_pg_target_begin(t, "") && check_writable(&t->pg);

	for (uint32_t i = 0; good && i < count && (p->session == NULL || !connect_session_is_stopping(p->session)); i++) {
		good = check_table(t, p, &rows[i]);
		if (good || t->pg.error->retriable)
			continue;
		connect_probe_report(p, connect_probe_if_unused(p), format_key(t), "Cannot check the table %s: %s", rows[i].table,
		    t->pg.error->text);
		connect_pg_roll_back(&t->pg);
		good = connect_pg_target_begin(t, "");
	}
	connect_pg_roll_back(&t->pg);
	rk_arena_free(&a);
	return good;
}

void
connect_pg_target_check_again(struct connect_pg_target *t, const struct connect_pg_row *row)
{
	struct connect_probe p = connect_probe_begin(t->pg.session);

	if (connect_pg_target_begin(t, ""))
		check_table(t, &p, row);
	connect_pg_roll_back(&t->pg);
}

void
connect_pg_sink_probe(struct connect_probe *p)
{
	struct connect_pg_target t;
	struct connect_error e;

	connect_pg_target_init(&t, p->connector, NULL, &e);
	if (!connect_pg_target_check(&t, p))
		connect_probe_need(p, "connection.url", &e);
	connect_pg_target_free(&t);
}
