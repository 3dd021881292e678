/* sink_tables.c - reads, creates and alters the sink's tables.
 *
 * A table that does not fit a record's schema would reject every later record too, so no error here may be skipped. */
#include "src/connect/postgres/sink.h"

enum { KNOWN_BYTES_MAX = 64 << 20, READ_AGAIN_MS = 10000 };

struct connect_pg_known {
	const char *name, *full_name;
	uint32_t number;    /* of its columns' keys in the set of names */
	int64_t expires_ms; /* the table must then be read again */
};

/* A domain has the output function of its base type. */
static const char columns_sql[] =
    "SELECT attname, coalesce(e.typoutput, t.typoutput)::text IN ('int2out', 'int4out', 'int8out'), "
    "t.typcategory IN ('D', 'T'), attidentity = 'a', %s, t.typoutput::text = 'cash_out', "
    "e.typoutput::text = 'cash_out' "
    "FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type t ON t.oid = atttypid "
    "LEFT JOIN pg_catalog.pg_type e ON e.oid = t.typelem "
    "WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped";

static struct connect_pg_known *
find_table(const struct connect_pg_target *t, const char *name)
{
	const struct rk_set_entry *e = rk_set_find(&t->names, rk_str_of(name), -1);

	return e == NULL ? NULL : &t->tables[e->value];
}

/* Gives the cells their columns' traits. False: a column or the table is missing. */
static bool
find_columns(const struct connect_pg_target *t, const struct connect_pg_known *table, struct connect_pg_row *row)
{
	bool has_all = table != NULL;

	for (struct connect_pg_cell *c = row->cells; c < row->cells + row->count; c++) {
		const struct rk_set_entry *e = table == NULL ? NULL : rk_set_find(&t->names, rk_str_of(c->column), table->number);
		c->traits = e == NULL ? CONNECT_PG_MISSING_COLUMN : e->value;
		has_all &= e != NULL;
	}
	return has_all;
}

static struct connect_pg_known *
remember(struct connect_pg_target *t, const struct connect_pg_row *row, const PGresult *columns)
{
	struct rk_arena *a = &t->arena;

	if (a->used > KNOWN_BYTES_MAX) {
		rk_arena_reset(a);
		t->names = rk_set_make(a, 1024);
		t->table_count = 0;
	}
	struct connect_pg_known table = { connect_print(a, "%s", row->table), connect_print(a, "%s", row->full_name),
		t->table_count, INT64_MAX };
	rk_set_add(&t->names, rk_str_of(table.name), -1)->value = table.number;
	for (int i = 0; i < PQntuples(columns); i++) {
		struct rk_set_entry *e = rk_set_add(&t->names, rk_arena_str(a, rk_str_of(PQgetvalue(columns, i, 0))), table.number);
		for (int k = 1; k < PQnfields(columns); k++)
			e->value |= (uint32_t)(*PQgetvalue(columns, i, k) == 't') << (k - 1);
		/* No error would tell that a column which the statements leave out has become an ordinary one. */
		if (e->value & CONNECT_PG_FIXED_COLUMN)
			table.expires_ms = host_clock_ms() + READ_AGAIN_MS;
	}
	connect_append(a, t->tables, t->table_count) = table;
	return &t->tables[table.number];
}

/* Puts a name that PostgreSQL may have cut into the table's comment, where other tasks and connectors find it. */
static bool
claim_name(struct connect_pg_target *t, const struct connect_pg_row *row, struct rk_arena *a)
{
	struct connect_probe probe = connect_probe_begin(t->pg.session);
	struct connect_buffer b = { 0 };
	bool can_claim;

	if (strlen(row->full_name) + 3 < CONNECT_PG_NAME_BYTES) /* a cut character has up to three bytes */
		return true;
	PGresult *r = connect_pg_query(&t->pg, "SELECT pg_advisory_xact_lock(1919905643, to_regclass($1)::oid::int)",
	    (const char *[]){ row->table, NULL });
	PQclear(r);
	if (r == NULL || !connect_pg_target_check_claim(t, &probe, row, &can_claim) || !connect_probe_end(&probe))
		return false;
	if (!can_claim)
		return true;
	connect_put_format(&b, "COMMENT ON TABLE %s IS ", row->table);
	connect_pg_put_literal(&b, rk_arena_print(a, CONNECT_PG_CLAIM "%s", connect_pg_last_part(row->full_name)));
	return connect_pg_execute(&t->pg, connect_buffer_finish(&b, a).at);
}

/* Commits the open transaction. *table is NULL if there is no such table. */
static bool
read_table(struct connect_pg_target *t, const struct connect_pg_row *row, struct connect_pg_known **table)
{
	struct rk_arena *a = &t->pg.session->context.arena;
	PGresult *r = connect_pg_query(&t->pg,
	    connect_print(a, columns_sql, PQserverVersion(t->pg.conn) >= 120000 ? "attgenerated <> ''" : "false"),
	    (const char *[]){ row->table, NULL });
	bool good = r != NULL && (PQntuples(r) == 0 || claim_name(t, row, a)) && connect_pg_execute(&t->pg, "COMMIT");

	*table = good && PQntuples(r) > 0 ? remember(t, row, r) : NULL;
	PQclear(r);
	return good;
}

/* CREATE TABLE, or ALTER TABLE for the missing columns. */
static bool
put_change(struct connect_buffer *b, const struct connect_pg_target *t, const struct connect_pg_row *row, bool exists)
{
	struct connect_context *c = &t->pg.session->context;

	connect_put_format(b, exists ? "ALTER TABLE %s " : "CREATE TABLE IF NOT EXISTS %s (", row->table);
	for (uint32_t i = 0, added = 0; i < row->count; i++) {
		const struct connect_schema *s = row->cells[i].datum.schema;
		if (row->cells[i].traits != CONNECT_PG_MISSING_COLUMN)
			continue;
		if (exists && (!t->options.evolves || (!s->is_optional && s->fallback.type == CONNECT_NULL)))
			return connect_fatal(&c->error, "The table %s has no column %s. Add it%s", row->table, row->cells[i].column,
			    t->options.evolves           ? ": the sink cannot add a required column without a default"
			        : t->options.is_debezium ? ", or set schema.evolution=basic"
			                                 : ", or set auto.evolve=true");
		connect_put_format(b, "%s%s", added++ == 0 ? "" : ", ", exists ? "ADD COLUMN IF NOT EXISTS " : "");
		if (!connect_pg_put_definition(b, &t->options, &row->cells[i], i < row->key_count, c))
			return false;
	}
	for (uint32_t i = 0; !exists && i < row->key_count; i++) {
		connect_put_text(b, i == 0 ? ", PRIMARY KEY (" : ", ");
		connect_pg_put_name(b, row->cells[i].column);
	}
	connect_put_text(b, exists ? "" : row->key_count > 0 ? "))" : ")");
	return true;
}

/* A waiting ALTER TABLE blocks the table's readers, so it keeps the transaction's first lock_timeout. */
static bool
change_table(struct connect_pg_target *t, struct connect_pg_row *row, struct connect_pg_known *table)
{
	struct connect_pg *pg = &t->pg;
	struct connect_buffer b = { 0 };
	bool is_possible = put_change(&b, t, row, table != NULL);
	const char *sql = connect_buffer_finish(&b, &pg->session->context.arena).at;

	if (!is_possible)
		return false;
	rk_say(RK_INFO, "Task %s runs: %s", pg->session->id, sql);
	if (connect_pg_target_begin_write(t, "") && connect_pg_execute(pg, sql))
		return read_table(t, row, &table)
		    && (find_columns(t, table, row)
		        || connect_retry(pg->error, "Another session has created %s with other columns", row->table));
	/* Another task may be creating the same table. */
	pg->error->retriable |= strcmp(pg->sqlstate, "23505") == 0 || strcmp(pg->sqlstate, "42P07") == 0
	    || strcmp(pg->sqlstate, "42710") == 0;
	return connect_wrap(pg->error, "Cannot create or alter the table %s", row->table);
}

static bool
prepare(struct connect_pg_target *t, struct connect_pg_row *row)
{
	struct connect_pg_known *table = find_table(t, row->table);

	if (table != NULL && strcmp(table->full_name, row->full_name) != 0)
		return connect_fatal(t->pg.error, CONNECT_PG_SAME_TABLE, table->full_name, row->full_name);
	if (table != NULL && find_columns(t, table, row)
	    && (table->expires_ms == INT64_MAX || host_clock_ms() < table->expires_ms))
		return true;
	if (table != NULL && !find_columns(t, table, row))
		connect_pg_target_check_again(t, row);
	if (!connect_pg_target_begin(t, "") || !read_table(t, row, &table))
		return false;
	if (find_columns(t, table, row))
		return true;
	if (table == NULL && !t->options.creates)
		return connect_fatal(t->pg.error, CONNECT_PG_NO_TABLE(row->table, t->options));
	if (table == NULL && row->action != CONNECT_PG_WRITE) {
		row->action = CONNECT_PG_IGNORE;
		return true;
	}
	return change_table(t, row, table);
}

bool
connect_pg_target_prepare(struct connect_pg_target *t, struct connect_pg_row *row)
{
	if (prepare(t, row))
		return true;
	connect_pg_roll_back(&t->pg);
	t->pg.error->is_fatal = true;
	return false;
}
