/* setup.c - reads the tables and the publication, and changes them as the config asks; see setup.h. */
#include "src/connect/postgres/setup.h"

/* The application's statements queue behind one that waits for a lock. */
#define BRIEF_LOCKS "SET LOCAL lock_timeout = '2s'; "

/* --- reading */

static const char publication_sql[] =
    "SELECT oid, puballtables, (to_jsonb(p) ->> 'pubviaroot')::bool, to_jsonb(p) ->> 'pubgencols' = 's', "
    "concat(CASE WHEN pubinsert THEN 'c' END, CASE WHEN pubupdate THEN 'u' END, CASE WHEN pubdelete THEN 'd' END, "
    "CASE WHEN pubtruncate THEN 't' END) FROM pg_catalog.pg_publication p WHERE pubname = $1";

enum { SHOWN = CONNECT_PG_NAME_COLUMN_COUNT, PARENT, IS_LOGGED, IS_OWNED, GENERATED, IDENTITY, INDEX,
	IS_INDEX_GENERATED, HAS_KEY, IS_KEY_UNKNOWN, FILE_NODE, COLUMNS, LAST_DEFAULT, HAS_ORIGINAL_COLUMN,
	IS_LISTED, IS_SCHEMA_LISTED, HAS_COLUMN_LIST, IS_INDEX_OMITTED };
/* LIMIT makes each subquery a lookup by index, whatever the catalog's statistics say. */
#define TABLES_SQL(from_15) \
	CONNECT_PG_NAME_COLUMNS \
	", CASE nspname WHEN 'public' THEN quote_ident(relname) ELSE c.oid::regclass::text END, " \
	"(SELECT inhparent FROM pg_catalog.pg_inherits WHERE relispartition AND inhrelid = c.oid), " \
	"relpersistence = 'p', pg_has_role(relowner, 'USAGE'), kinds, relreplident, " \
	"(SELECT relname FROM pg_catalog.pg_class WHERE oid = indexrelid), key && generated, " \
	"EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND (indisprimary OR indisreplident) LIMIT 1), " \
	"(SELECT NOT indkey[0:indnkeyatts - 1] <@ key FROM pg_catalog.pg_index " \
	"WHERE relreplident = 'i' AND indrelid = c.oid AND indisprimary LIMIT 1), " \
	"relfilenode, ddl.*, prrelid IS NOT NULL, " from_15 \
	CONNECT_PG_FROM_TABLES \
	"LEFT JOIN LATERAL (SELECT * FROM pg_catalog.pg_publication_rel WHERE prrelid = c.oid AND prpubid = $1 LIMIT 1) r " \
	"ON true LEFT JOIN LATERAL (SELECT indexrelid, indkey[0:indnkeyatts - 1] AS key FROM pg_catalog.pg_index " \
	"WHERE indrelid = c.oid AND indimmediate AND CASE relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END " \
	"LIMIT 1) i ON true, LATERAL (SELECT string_agg(attgenerated::text, '') AS kinds, array_agg(attnum) AS generated " \
	"FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND attgenerated <> '' AND NOT attisdropped) g " \
	", LATERAL (SELECT hashtext(string_agg(a.xmin::text, ' ' ORDER BY attnum)), " \
	"max(attnum) FILTER (WHERE atthasmissing), " \
	"max(concat(a.xmin, ' ', a.cmin)) FILTER (WHERE attnum = -1) = " \
	"ANY (array_agg(concat(a.xmin, ' ', a.cmin)) FILTER (WHERE attnum > 0)) " \
	"FROM pg_catalog.pg_attribute a WHERE attrelid = c.oid AND attnum >= -1) ddl " \
	"WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND c.oid >= 16384 ORDER BY 2, 3"
static const char tables_sql[] = TABLES_SQL(
    "relnamespace IN (SELECT pnnspid FROM pg_catalog.pg_publication_namespace WHERE pnpubid = $1), "
    "prattrs IS NOT NULL, NOT key <@ prattrs::int2[]");
static const char tables_before_15_sql[] = TABLES_SQL("false, false, false");

static bool
is_true(const PGresult *r, int row, int column)
{
	return *PQgetvalue(r, row, column) == 't';
}

static struct connect_pg_entry
entry_at(const PGresult *r, int i, struct rk_arena *a)
{
	struct connect_pg_table_name name = connect_pg_name_at(r, i, a);

	return (struct connect_pg_entry){
		.name = name,
		.qualified = connect_print(a, "%s.%s", name.schema, name.name),
		.shown = connect_print(a, "%s", PQgetvalue(r, i, SHOWN)),
		.is_logged = is_true(r, i, IS_LOGGED),
		.is_owned = is_true(r, i, IS_OWNED),
		.has_stored = strchr(PQgetvalue(r, i, GENERATED), 's') != NULL,
		.has_virtual = strchr(PQgetvalue(r, i, GENERATED), 'v') != NULL,
		.identity = *PQgetvalue(r, i, IDENTITY),
		.index = connect_print(a, "%s", PQgetvalue(r, i, INDEX)),
		.is_index_generated = is_true(r, i, IS_INDEX_GENERATED),
		.has_key = is_true(r, i, HAS_KEY),
		.is_key_unknown = is_true(r, i, IS_KEY_UNKNOWN),
		.file = (uint32_t)atoll(PQgetvalue(r, i, FILE_NODE)),
		.columns = (uint32_t)atoll(PQgetvalue(r, i, COLUMNS)),
		.last_default = (uint32_t)atoll(PQgetvalue(r, i, LAST_DEFAULT)),
		.has_original_column = is_true(r, i, HAS_ORIGINAL_COLUMN),
		.is_listed = is_true(r, i, IS_LISTED),
		.is_schema_listed = is_true(r, i, IS_SCHEMA_LISTED),
		.has_column_list = is_true(r, i, HAS_COLUMN_LIST),
		.is_index_omitted = is_true(r, i, IS_INDEX_OMITTED),
	};
}

static bool
read_tables(struct connect_pg_source *src, struct connect_pg_setup *s, const char *publication_oid)
{
	PGresult *r = connect_pg_look_up(&src->catalog,
	    PQserverVersion(src->catalog.conn) >= 150000 ? tables_sql : tables_before_15_sql,
	    (const char *[]){ publication_oid, NULL });
	bool good = r != NULL;

	s->oids = rk_set_make(&s->arena, PQntuples(r));
	s->tables = connect_alloc(&s->arena, (size_t)PQntuples(r), sizeof *s->tables);
	for (int i = 0; good && i < PQntuples(r); i++) {
		struct connect_pg_entry *t = &s->tables[s->count++];
		*t = entry_at(r, i, &s->arena);
		rk_set_add(&s->oids, rk_lit(""), t->name.oid);
		struct connect_pg_table_name alone = { .schema = t->name.schema, .name = t->name.name };
		good = connect_pg_filter_table(src, &t->name, &t->capture) && connect_pg_is_captured(src, &alone, &t->is_named);
		t->is_captured = t->capture == CONNECT_PG_CAPTURED;
		t->is_named &= t->is_captured;
	}
	for (int i = 0; good && i < PQntuples(r); i++) {
		const struct rk_set_entry *parent = rk_set_find(&s->oids, rk_lit(""), atoll(PQgetvalue(r, i, PARENT)));
		s->tables[i].parent = parent == NULL ? NULL : &s->tables[parent->index];
	}
	PQclear(r);
	return good;
}

bool
connect_pg_setup_read(struct connect_pg_source *src, struct connect_pg_setup *s)
{
	if (connect_pg_catalog(src) == NULL)
		return false;
	PGresult *r = connect_pg_look_up(&src->catalog, publication_sql, (const char *[]){ src->options.publication, NULL });
	s->exists = PQntuples(r) == 1;
	s->has_all_tables = s->exists && is_true(r, 0, 1);
	s->is_via_root = s->exists && is_true(r, 0, 2);
	s->has_generated = s->exists && is_true(r, 0, 3);
	s->operations = s->exists ? connect_print(&s->arena, "%s", PQgetvalue(r, 0, 4)) : "cudt";
	bool good = r != NULL && read_tables(src, s, s->exists ? PQgetvalue(r, 0, 0) : "0");
	s->exists &= good;
	PQclear(r);
	return good;
}

/* --- planning */

/* As in Debezium, an identity that cannot be set does not stop the task. */
static bool
plan_identity(struct connect_pg_source *src, struct connect_probe *p, struct connect_pg_entry *t)
{
	const struct connect_pg_identity *wanted = NULL;
	uint32_t count = 0;
	bool matches;

	for (uint32_t i = 0; t->is_captured && i < src->options.identity_count; i++) {
		if (!connect_patterns_match(src->options.identities[i].tables, rk_str_of(t->qualified), &matches, src->error))
			return false;
		wanted = matches ? &src->options.identities[i] : wanted;
		count += matches;
	}
	if (wanted == NULL
	    || (count == 1 && wanted->kind == t->identity && (t->identity != 'i' || strcmp(wanted->index, t->index) == 0)))
		return true;
	if (count == 1 && t->is_owned)
		t->new_identity = wanted;
	else
		connect_probe_report(p, CONNECT_WARNING, "replica.identity.autoset.values",
		    "The table %s keeps its replica identity, because %s.", t->shown,
		    count > 1 ? "several items of replica.identity.autoset.values match it" : "the role does not own it");
	return true;
}

static const char *
publication_statement(struct connect_pg_source *src, struct connect_pg_setup *s)
{
	const char *before = s->exists ? " ADD TABLE" : " FOR TABLE";
	struct connect_buffer sql = { 0 };

	connect_put_format(&sql, "%s PUBLICATION %s%s", s->exists ? "ALTER" : "CREATE",
	    connect_pg_name(&s->arena, src->options.publication), s->has_all_tables ? " FOR ALL TABLES" : "");
	for (uint32_t i = 0; i < s->count; i++)
		if (s->tables[i].is_added) {
			connect_put_format(&sql, "%s ONLY %s", before, s->tables[i].name.quoted);
			before = ",";
		}
	if (!s->exists && (s->is_via_root || s->has_generated))
		connect_put_format(&sql, " WITH (publish_via_partition_root = %s%s)", s->is_via_root ? "true" : "false",
		    s->has_generated ? ", publish_generated_columns = stored" : "");
	return connect_buffer_finish(&sql, &s->arena).at;
}

/* Other connectors may share the publication, and would miss changes without an error, so no table is removed. */
static bool
plan_publication(struct connect_pg_source *src, const struct connect_config *config, struct connect_pg_setup *s,
    bool has_offset)
{
	static const char mode[] = "publication.autocreate.mode";
	const char *name = src->options.publication;
	bool is_filtered = connect_config_is(config, mode, "filtered") && !s->has_all_tables, captures = false, adds = false;

	if (!s->exists && has_offset)
		return connect_fatal(src->error,
		    "The publication %s does not exist, but the connector has an offset, so " CONNECT_PG_NEW_SLOT, name);
	if (!s->exists && connect_config_is(config, mode, "disabled"))
		return connect_fatal(src->error, "The publication %s does not exist, and %s is disabled", name, mode);
	for (struct connect_pg_entry *t = s->tables; is_filtered && t < s->tables + s->count; t++) {
		/* A publication has the partitions of its tables. */
		t->is_added = (t->parent == NULL ? t->is_captured : t->is_named) && t->is_logged && !t->is_listed;
		captures |= t->is_captured;
		adds |= t->is_added;
	}
	if (is_filtered && !captures)
		return connect_fatal(src->error,
		    "No table matches the filters, so the publication %s would be empty. Check table.include.list", name);
	if (!s->exists) {
		s->has_all_tables = connect_config_is(config, mode, "all_tables");
		s->is_via_root = connect_config_true(config, "publish.via.partition.root");
		s->has_generated = PQserverVersion(src->catalog.conn) >= 180000;
	}
	s->publication_sql = !s->exists || adds ? publication_statement(src, s) : NULL;
	return true;
}

static bool
fail_to_publish(struct connect_pg_source *src)
{
	/* Another connector may be creating the same publication, or a table was dropped meanwhile. */
	src->error->retriable |= strcmp(src->catalog.sqlstate, "42710") == 0 || strcmp(src->catalog.sqlstate, "23505") == 0
	    || strcmp(src->catalog.sqlstate, "42P01") == 0;
	return connect_wrap(src->error, "Cannot create or update the publication %s", src->options.publication);
}

bool
connect_pg_setup_plan(struct connect_pg_source *src, struct connect_probe *p, struct connect_pg_setup *s,
    bool has_offset)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (!plan_identity(src, p, &s->tables[i]))
			return false;
	if (!plan_publication(src, &p->connector->config, s, has_offset))
		return false;
	/* Hosted services have their own rules for who may publish, so only the server can tell. */
	if (p->session != NULL || s->publication_sql == NULL)
		return true;
	bool good = connect_pg_execute(&src->catalog, connect_print(&s->arena, "BEGIN; " BRIEF_LOCKS "%s", s->publication_sql))
	    || fail_to_publish(src);
	connect_pg_roll_back(&src->catalog);
	return good;
}

/* --- applying */

static bool
set_identity(struct connect_pg_source *src, const struct connect_pg_entry *t)
{
	const char *sql =
	    connect_print(src->arena, BRIEF_LOCKS "ALTER TABLE %s REPLICA IDENTITY %s", t->name.quoted, t->new_identity->sql);

	rk_say(RK_INFO, "Task %s runs: %s", src->session->id, sql + strlen(BRIEF_LOCKS));
	if (connect_pg_execute(&src->catalog, sql))
		return true;
	connect_wrap(src->error, "Cannot set the replica identity of %s", t->shown);
	if (!src->error->retriable)
		rk_say(RK_WARN, "Task %s: %s", src->session->id, src->error->text);
	return !src->error->retriable;
}

/* The identities come first, because a published table without one cannot be updated. */
bool
connect_pg_setup_apply(struct connect_pg_source *src, const struct connect_pg_setup *s, bool has_offset)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (s->tables[i].new_identity != NULL && !set_identity(src, &s->tables[i]))
			return false;
	if (s->publication_sql == NULL)
		return true;
	rk_say(has_offset ? RK_WARN : RK_INFO, "Task %s runs: %s%s", src->session->id, s->publication_sql,
	    has_offset ? ". The earlier changes of these tables are not captured" : "");
	return connect_pg_execute(&src->catalog, s->publication_sql) || fail_to_publish(src);
}
