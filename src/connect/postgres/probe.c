/* probe.c - asks the database whether the source can run, for validation and for the check before a take-over. */
#include "src/connect/postgres/source.h"

enum { REPORTED_COLUMNS_MAX = 100 };

static bool
check_server(struct connect_pg_source *src)
{
	struct connect_pg_slot slot;

	if (PQserverVersion(src->catalog.conn) < 120000)
		return connect_fail(src->error, "The connector needs PostgreSQL 12 or later");
	return connect_pg_slot_read(src, &slot) || (src->error->retriable && !slot.is_on_standby);
}

/* Only geometric types and those of extensions can be unsupported. Arrays and domains have their base type. */
static const char unusual_columns_sql[] =
    "WITH RECURSIVE t(oid, base) AS (SELECT oid, typname FROM pg_catalog.pg_type "
    "WHERE typtype = 'b' AND typcategory <> 'A' AND (typcategory = 'G' OR oid >= 16384) "
    "UNION SELECT d.oid, base FROM pg_catalog.pg_type d JOIN t ON t.oid = greatest(typbasetype, typelem)) "
    "SELECT nspname, relname, concat_ws('.', nspname, relname, attname), base "
    "FROM t JOIN pg_catalog.pg_attribute ON atttypid = t.oid JOIN pg_catalog.pg_class c ON c.oid = attrelid "
    "JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p') ORDER BY 3";

static bool
check_columns(struct connect_pg_source *src, struct connect_problems *problems)
{
	PGresult *r = connect_pg_query(&src->catalog, unusual_columns_sql, NULL);
	bool good = r != NULL, is_captured, is_included;

	for (int i = 0; good && i < PQntuples(r) && problems->count < REPORTED_COLUMNS_MAX; i++) {
		const char *column = PQgetvalue(r, i, 2), *type = PQgetvalue(r, i, 3);
		if (connect_pg_is_supported(type))
			continue;
		good = connect_pg_is_captured(src, PQgetvalue(r, i, 0), PQgetvalue(r, i, 1), &is_captured)
		    && connect_pg_filter_passes(src->options.columns, column, &is_included, src->error);
		if (good && is_captured && is_included)
			connect_problem(problems, "column.exclude.list", CONNECT_PG_UNSUPPORTED_COLUMN, column, type);
	}
	PQclear(r);
	return good;
}

void
connect_pg_probe(struct connect_probe *p)
{
	struct connect_connector *c = p->connector;
	struct connect_error e;
	struct connect_pg_source src = { .error = &e, .catalog.error = &e };

	connect_pg_options_read(&src.options, c);
	if (connect_pg_catalog(&src) == NULL || !check_columns(&src, &c->problems) || !check_server(&src))
		connect_probe_report(p, CONNECT_REFUSAL, "database.hostname", "Error while validating connector config: %s", e.text);
	connect_pg_close(&src.catalog);
	cmd_props_free(&src.options.connection);
}
