/* rights.c - whether the source's role can read tables completely. */
#include "src/connect/postgres/source.h"

/* The tables that the role cannot read at all, and single columns whose type certainly has a mapping. */
static const char unreadable_sql[] =
    "WITH t AS (SELECT c.oid, nspname || '.' || relname AS name, has_schema_privilege(n.oid, 'USAGE') AS is_usable "
    "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = ANY($1::oid[])) "
    "SELECT name, 'table', name FROM t WHERE NOT (is_usable AND has_any_column_privilege(oid, 'SELECT')) UNION ALL "
    "SELECT name || '.' || attname, 'column', name FROM t JOIN pg_catalog.pg_attribute ON attrelid = t.oid "
    "JOIN pg_catalog.pg_type y ON y.oid = atttypid WHERE NOT has_table_privilege(t.oid, 'SELECT') AND attnum > 0 "
    "AND attgenerated = '' AND NOT has_column_privilege(t.oid, attnum, 'SELECT') AND typname NOT LIKE 'reg%' "
    "AND (typcategory IN ('B', 'D', 'E', 'N', 'S', 'T') OR typname IN ('bytea', 'json', 'jsonb', 'uuid')) "
    "ORDER BY 2 DESC, 1";

bool
connect_pg_require_select(struct connect_pg_source *src, struct connect_pg *pg, const char *oids)
{
	PGresult *r = connect_pg_look_up(pg, unreadable_sql, (const char *[]){ oids, NULL });
	bool good = r != NULL;

	for (int i = 0; good && i < PQntuples(r); i++) {
		const char *name = PQgetvalue(r, i, 0), *kind = PQgetvalue(r, i, 1);
		bool is_read = *kind == 't';
		if (!is_read && connect_list_find(src->options.overridden, rk_str_of(PQgetvalue(r, i, 2))) >= 0)
			continue; /* the table's own statement chooses the columns */
		good = is_read || connect_pg_filter_passes(src->options.columns, name, &is_read, src->error);
		if (good && is_read)
			good = connect_fatal(src->error,
			    "A snapshot cannot read the %s %s: permission denied. Grant the role SELECT on the captured tables and "
			    "USAGE on their schemas, or exclude the %s",
			    kind, name, kind);
	}
	PQclear(r);
	return good;
}

/* For each table whose policies apply, a query that has a row if they hide nothing. A condition without a column is
 * the same for all rows. Any other may be false. */
static const char policies_sql[] =
    "SELECT t::regclass, (SELECT format('SELECT WHERE (%s) AND (%s)', "
    "coalesce(string_agg(condition, ' OR ') FILTER (WHERE polpermissive), 'false'), "
    "coalesce(string_agg(condition, ' AND ') FILTER (WHERE NOT polpermissive), 'true')) "
    "FROM (SELECT polpermissive, CASE WHEN polqual::text LIKE '%{VAR %' THEN 'false' "
    "ELSE '(' || pg_catalog.pg_get_expr(polqual, 0) || ')' END AS condition FROM pg_catalog.pg_policy "
    "WHERE polrelid = t AND polcmd IN ('r', '*') AND EXISTS (SELECT FROM unnest(polroles) r "
    "WHERE CASE r WHEN 0 THEN true ELSE pg_has_role(r, 'USAGE') END)) p) "
    "FROM unnest($1::oid[]) t WHERE row_security_active(t)";

bool
connect_pg_require_all_rows(struct connect_pg *pg, const char *oids)
{
	PGresult *r = connect_pg_look_up(pg, policies_sql, (const char *[]){ oids, NULL });
	bool good = r != NULL;

	for (int i = 0; good && i < PQntuples(r); i++) {
		PGresult *all = connect_pg_query(pg, PQgetvalue(r, i, 1), (const char *[]){ NULL });
		good = PQntuples(all) == 1;
		if (all != NULL && !good)
			connect_fatal(pg->error,
			    "A snapshot could miss rows of the table %s because of row-level security. Give the role BYPASSRLS, or a "
			    "policy FOR SELECT USING (true) and no restrictive one",
			    PQgetvalue(r, i, 0));
		PQclear(all);
	}
	PQclear(r);
	return good;
}
