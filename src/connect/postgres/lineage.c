/* lineage.c - keeps the filters and masks, which match names, true to the tables and columns that they have matched.
 *
 * A rule that matches a table also applies to its descendants, whose rows are that table's. A column is hidden if a
 * rule matches it under the name of any relative. What a rule has matched is remembered by number until the rules
 * change, so a new name that escapes the rule fails the task. */
#include "src/connect/postgres/source.h"

#define MATCHED "matched_oids"
enum { MATCHED_BYTES_MAX = 192 << 10, COLUMNS_MAX = 1600 };
enum { CAPTURED = 0, EXCLUDED = -1 }; /* in place of a hidden column's number */
enum { INCLUDED = 10000 };            /* plus the number of a column of column.include.list */

/* --- the memory */

static int64_t
id_of(uint32_t oid, int32_t number)
{
	return (int64_t)oid << 16 | (uint16_t)number;
}

static bool
is_remembered(const struct connect_pg_source *src, uint32_t oid, int32_t number)
{
	return rk_set_find(&src->lineage.matched, rk_lit(""), id_of(oid, number)) != NULL;
}

static void
remember(struct connect_pg_source *src, uint32_t oid, int32_t number)
{
	struct connect_pg_lineage *l = &src->lineage;

	if (!rk_set_seen(&l->matched, rk_lit(""), id_of(oid, number)))
		connect_append(src->arena, l->ids, l->count) = id_of(oid, number);
}

static void
recall(struct connect_pg_source *src, char *text, const struct rk_set *oids, bool of_dropped)
{
	while (*text == ' ') {
		uint32_t oid = (uint32_t)strtoul(text + 1, &text, 10);
		if (*text != ':')
			break;
		int32_t number = (int32_t)strtol(text + 1, &text, 10);
		if ((rk_set_find(oids, rk_lit(""), oid) == NULL) == of_dropped)
			remember(src, oid, number);
	}
}

void
connect_pg_lineage_open(struct connect_pg_source *src, const struct connect_connector *c, const struct rk_json *offset,
    const struct rk_set *oids, uint64_t lsn)
{
	static const char *const keys[] = { "column.mask.", "column.exclude.list", "table.include.list", "table.exclude.list",
		"schema.include.list", "schema.exclude.list", "signal.data.collection", "column.include.list" };
	struct connect_pg_lineage *l = &src->lineage;
	char *rest;

	*l = (struct connect_pg_lineage){ .matched = rk_set_make(src->arena, 64), .topics = rk_set_make(src->arena, 64),
		.dropped_lsn = lsn };
	for (const struct cmd_prop *p = c->props.at; p < c->props.at + c->props.count; p++)
		for (uint32_t i = 0; i < rk_countof(keys); i++)
			if (p->value != NULL && rk_after_prefix(p->key, keys[i]) != NULL)
				l->rules_crc += rk_crc32c(i, p->value, strlen(p->value));
	struct rk_str text = offset == NULL ? RK_STR_NULL : rk_json_text(offset, MATCHED);
	if (text.len <= 0 || strtoul(connect_copy(src->arena, text), &rest, 10) != l->rules_crc)
		return;
	recall(src, rest, oids, true);
	l->dropped_count = l->count;
	recall(src, rest, oids, false);
}

void
connect_pg_lineage_write(const struct connect_pg_source *src, struct connect_buffer *b)
{
	const struct connect_pg_lineage *l = &src->lineage;
	uint32_t first = src->cursor.position.commit_lsn > l->dropped_lsn ? l->dropped_count : 0;
	size_t end = b->len + MATCHED_BYTES_MAX;

	if (first == l->count)
		return;
	connect_put_member(b, MATCHED);
	connect_put_format(b, "\"%u", l->rules_crc);
	for (uint32_t i = first; i < l->count && b->len < end; i++)
		connect_put_format(b, " %u:%d", (uint32_t)(l->ids[i] >> 16), (int16_t)l->ids[i]);
	connect_put_char(b, '"');
}

/* --- tables */

/* Applies the filters to one name of a table. An exclude list has the last word. */
static bool
filter_name(struct connect_pg_source *src, const char *schema, const char *table, enum connect_pg_capture *capture)
{
	const struct connect_pg_options *o = &src->options;
	bool schema_passes, table_passes;
	char name[600];

	snprintf(name, sizeof name, "%s.%s", schema, table);
	if (!connect_pg_filter_passes(o->schemas, schema, &schema_passes, src->error)
	    || !connect_pg_filter_passes(o->tables, name, &table_passes, src->error))
		return false;
	if ((!schema_passes && o->schemas.exclude.count > 0) || (!table_passes && o->tables.exclude.count > 0))
		*capture = CONNECT_PG_EXCLUDED;
	else if (schema_passes && table_passes && *capture != CONNECT_PG_EXCLUDED)
		*capture = CONNECT_PG_CAPTURED;
	return true;
}

bool
connect_pg_filter_table(struct connect_pg_source *src, const struct connect_pg_table_name *t,
    enum connect_pg_capture *capture)
{
	bool is_built_in = *t->schema == '\0' || rk_after_prefix(t->schema, "pg_") != NULL
	    || strcmp(t->schema, "information_schema") == 0 || strcmp(t->name, "spatial_ref_sys") == 0;
	bool is_signal_table = !is_built_in && connect_pg_is_signal_table(src, t->schema, t->name);

	*capture = is_signal_table ? CONNECT_PG_CAPTURED : CONNECT_PG_NOT_INCLUDED;
	if (is_built_in || is_signal_table)
		return true;
	for (uint32_t i = 0; i + 1 < t->ancestors.count; i += 2)
		if (!filter_name(src, t->ancestors.at[i], t->ancestors.at[i + 1], capture))
			return false;
	return filter_name(src, t->schema, t->name, capture);
}

bool
connect_pg_is_captured(struct connect_pg_source *src, const struct connect_pg_table_name *t, bool *is)
{
	enum connect_pg_capture capture;
	bool good = connect_pg_filter_table(src, t, &capture);

	*is = capture == CONNECT_PG_CAPTURED;
	return good;
}

bool
connect_pg_is_snapshotted(struct connect_pg_source *src, const struct connect_pg_table_name *t, struct rk_arena *a,
    bool *is)
{
	struct connect_pg_filter filter = { .include = src->options.snapshot_tables };
	struct connect_list names = connect_pg_full_names(t, a);

	*is = false;
	for (uint32_t i = 0; i < names.count && !*is && !connect_pg_is_signal_table(src, t->schema, t->name); i++)
		if (!connect_pg_filter_passes(filter, names.at[i], is, src->error))
			return false;
	return true;
}

bool
connect_pg_has_table_filters(const struct connect_pg_source *src)
{
	const struct connect_pg_options *o = &src->options;

	return o->schemas.include.count + o->schemas.exclude.count + o->tables.include.count + o->tables.exclude.count > 0;
}

/* The table, or else all parents. */
static const char table_or_parents_sql[] = CONNECT_PG_NAME_COLUMNS CONNECT_PG_FROM_TABLES
    "WHERE c.oid = ANY ($1::oid || ARRAY(SELECT oid FROM pg_class "
    "WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = $1) "
    "AND (relkind = 'p' OR (relkind = 'r' AND relhassubclass))))";

/* The catalog does not know the ancestors of a dropped table. Unless the source remembers the table, any excluded
 * parent may have been one. */
bool
connect_pg_filter_relation(struct connect_pg_source *src, struct connect_pg_table_name t, struct rk_arena *a,
    enum connect_pg_capture *capture)
{
	PGresult *r =
	    connect_pg_look_up(&src->catalog, table_or_parents_sql, (const char *[]){ connect_print(a, "%u", t.oid), NULL });
	bool exists = PQntuples(r) == 1 && connect_pg_name_at(r, 0, a).oid == t.oid;
	bool was_captured = is_remembered(src, t.oid, CAPTURED);

	if (exists)
		t.ancestors = connect_pg_name_at(r, 0, a).ancestors;
	bool good = r != NULL && connect_pg_filter_table(src, &t, capture);
	if (good && !exists && was_captured && *capture == CONNECT_PG_NOT_INCLUDED)
		*capture = CONNECT_PG_CAPTURED;
	if (good && !exists && is_remembered(src, t.oid, EXCLUDED))
		*capture = CONNECT_PG_EXCLUDED;
	for (int i = 0; good && !exists && !was_captured && *capture == CONNECT_PG_CAPTURED && i < PQntuples(r); i++)
		good = filter_name(src, PQgetvalue(r, i, 1), PQgetvalue(r, i, 2), capture);
	PQclear(r);
	return good;
}

void
connect_pg_remember_excluded(struct connect_pg_source *src, uint32_t oid)
{
	if (!is_remembered(src, oid, CAPTURED))
		remember(src, oid, EXCLUDED);
}

bool
connect_pg_was_excluded(const struct connect_pg_source *src, uint32_t oid)
{
	return is_remembered(src, oid, EXCLUDED);
}

/* A table that is renamed into an include list is meant to be captured. */
bool
connect_pg_check_capture(struct connect_pg_source *src, const struct connect_pg_table_name *t,
    enum connect_pg_capture capture)
{
	bool is_captured = capture == CONNECT_PG_CAPTURED;

	if (is_remembered(src, t->oid, is_captured ? EXCLUDED : CAPTURED))
		return connect_fatal(src->error,
		    "The table %s.%s was %s under another name or parent, but %s. Add the new name to the filter, and keep the "
		    "old one. Any other change of the filters accepts the new state",
		    t->schema, t->name, is_captured ? "excluded" : "captured",
		    is_captured ? "its rows would now be published" : "its changes would now be lost");
	if (capture != CONNECT_PG_NOT_INCLUDED && connect_pg_has_table_filters(src))
		remember(src, t->oid, is_captured ? CAPTURED : EXCLUDED);
	return true;
}

/* A table keeps its topic if it is renamed, or replaced by one of its name. */
bool
connect_pg_claim_topic(struct connect_pg_source *src, const struct connect_pg_table_name *t, struct rk_arena *a)
{
	struct connect_pg_lineage *l = &src->lineage;
	struct rk_str topic = connect_pg_topic(src, a, t->schema, t->name);
	const char *name = connect_print(a, "%s.%s", connect_pg_name(a, t->schema), connect_pg_name(a, t->name));
	const struct rk_set_entry *e = rk_set_find(&l->topics, topic, 0);

	if (e == NULL) {
		rk_set_add(&l->topics, rk_arena_str(src->arena, topic), 0);
		connect_append(src->arena, l->owners.at, l->owners.count) =
		    (struct connect_pg_table_name){ t->oid, .quoted = connect_print(src->arena, "%s", name) };
		return true;
	}
	const struct connect_pg_table_name *owner = &l->owners.at[e->index];
	return src->options.shares_topics || owner->oid == t->oid || strcmp(owner->quoted, name) == 0
	    || connect_fatal(src->error,
	        "The tables %s and %s would share the topic %s. Exclude one of them, or set topic.naming.strategy to "
	        "accept that",
	        owner->quoted, name, topic.at);
}

/* --- columns */

/* The table, its ancestors and its partitions. A table that was dropped since may have been a child of any parent. The
 * last column tells whether the table's rows belong to the relative. */
static const char relatives_sql[] =
    "WITH RECURSIVE up(oid) AS (SELECT $1::oid UNION SELECT inhparent FROM pg_inherits, up WHERE inhrelid = oid), "
    "down(oid) AS (SELECT oid FROM pg_class WHERE oid = $1 AND relkind = 'p' "
    "UNION SELECT inhrelid FROM pg_inherits, down WHERE inhparent = oid) "
    "SELECT c.oid, nspname || '.' || relname, c.oid IN (TABLE up) "
    "FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = ANY (ARRAY(TABLE up UNION TABLE down "
    "UNION SELECT oid FROM pg_class WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = $1) "
    "AND (relkind = 'p' OR (relkind = 'r' AND relhassubclass)))) ORDER BY 3 DESC";
static const char columns_sql[] = "SELECT attrelid, attnum, attname FROM pg_attribute "
                                  "WHERE attrelid = ANY ($1::oid[]) AND attnum > 0 AND NOT attisdropped";

bool
connect_pg_is_included(struct connect_pg_source *src, struct connect_list tables, uint32_t own_count,
    const char *column, bool *is)
{
	struct connect_pg_filter f = src->options.columns;

	if (f.include.count > 0)
		return connect_pg_match_column(src, (struct connect_list){ tables.at, own_count }, f.include, column, is);
	bool good = connect_pg_match_column(src, tables, f.exclude, column, is);
	*is = !*is;
	return good;
}

/* Whether the column of any of the tables is masked or excluded. */
static bool
find_hidden(struct connect_pg_source *src, struct connect_list tables, const char *column, bool *is)
{
	bool good = connect_pg_match_column(src, tables, src->options.columns.exclude, column, is);
	struct connect_patterns columns;

	for (uint32_t i = 0; good && !*is && i < src->options.rule_count; i++)
		if (connect_pg_rule_hides(&src->options, i, &columns))
			good = connect_pg_match_column(src, tables, columns, column, is);
	return good;
}

bool
connect_pg_remember_column(struct connect_pg_source *src, uint32_t oid, const char *table, int32_t number,
    const char *column)
{
	struct connect_list tables = { &table, 1 };
	bool is_hidden, is_included;

	if (!find_hidden(src, tables, column, &is_hidden)
	    || !connect_pg_match_column(src, tables, src->options.columns.include, column, &is_included))
		return false;
	if (is_hidden)
		remember(src, oid, number);
	if (is_included)
		remember(src, oid, INCLUDED + number);
	return true;
}

static const char inherited_sql[] =
    "SELECT inhparent, p.attnum, inhrelid, c.attnum FROM pg_inherits JOIN pg_attribute p ON p.attrelid = inhparent "
    "JOIN pg_attribute c ON c.attrelid = inhrelid AND c.attname = p.attname WHERE p.attnum > 0";

/* Each pass goes down at least one generation. */
bool
connect_pg_remember_inherited(struct connect_pg_source *src)
{
	PGresult *r = connect_pg_look_up(&src->catalog, inherited_sql, NULL);

	for (uint32_t before = 0; before != src->lineage.count;) {
		before = src->lineage.count;
		for (int i = 0; i < PQntuples(r); i++)
			if (is_remembered(src, (uint32_t)atoll(PQgetvalue(r, i, 0)), atoi(PQgetvalue(r, i, 1))))
				remember(src, (uint32_t)atoll(PQgetvalue(r, i, 2)), atoi(PQgetvalue(r, i, 3)));
	}
	PQclear(r);
	return r != NULL;
}

static bool
check_included(struct connect_pg_source *src, const struct connect_pg_table *t, uint32_t own, const PGresult *r)
{
	for (int i = 0; src->options.columns.include.count > 0 && i < PQntuples(r); i++) {
		uint32_t oid = (uint32_t)atoll(PQgetvalue(r, i, 0));
		int32_t number = atoi(PQgetvalue(r, i, 1));
		const char *name = PQgetvalue(r, i, 2);
		bool is_included = true;
		if (oid == own && !connect_pg_remember_column(src, oid, t->full_name.at, number, name))
			return false;
		if (is_remembered(src, oid, INCLUDED + number)
		    && !connect_pg_is_included(src, t->names, t->names.count, name, &is_included))
			return false;
		if (!is_included)
			return connect_fatal(src->error,
			    "The column %s.%s was in column.include.list until it or its table was renamed, so its values would now be "
			    "lost. Add the new name to the list, and keep the old one. Any other change of the list accepts the new state",
			    t->full_name.at, name);
	}
	return true;
}

/* The catalog no longer has the columns of a dropped table, so only their number can show a rename. */
static bool
check_dropped(struct connect_pg_source *src, const struct connect_pg_table *t,
    const struct connect_pg_message *relation)
{
	int32_t unmatched = 0;
	bool is_hidden;

	for (int32_t number = 1; number <= COLUMNS_MAX; number++)
		unmatched += is_remembered(src, relation->relation, number);
	for (uint32_t i = 0; unmatched > 0 && i < relation->count; i++) {
		if (!find_hidden(src, t->names, relation->attributes[i].name, &is_hidden))
			return false;
		unmatched -= is_hidden;
	}
	return unmatched == 0
	    || connect_fatal(src->error,
	        "A column of the dropped table %s was masked or excluded, but no rule matches it in this change, as after a "
	        "rename. Add its name to the rule in the form (EXPRESSION)?, or exclude the table",
	        t->full_name.at);
}

static bool
has_column(const struct connect_pg_message *relation, const char *name)
{
	for (uint32_t i = 0; i < relation->count; i++)
		if (strcmp(relation->attributes[i].name, name) == 0)
			return true;
	return false;
}

/* The message may be older than the catalog. A column that only it has may be the hidden one that it lacks. */
static bool
check_older_names(struct connect_pg_source *src, const struct connect_pg_table *t,
    const struct connect_pg_message *relation, const struct rk_set *current, const char *lacking)
{
	for (uint32_t i = 0; i < relation->count; i++) {
		const char *name = relation->attributes[i].name;
		bool is_safe = rk_set_find(current, rk_str_of(name), 0) != NULL;
		if (!is_safe && !find_hidden(src, t->names, name, &is_safe))
			return false;
		if (!is_safe)
			return connect_fatal(src->error,
			    "Older changes have the column %s.%s, which may be the hidden column %s under its former name. Add it to the "
			    "mask or to column.exclude.list, in the form (EXPRESSION)?",
			    t->full_name.at, name, lacking);
	}
	return true;
}

static bool
check_hidden(struct connect_pg_source *src, struct connect_pg_table *t, uint32_t own, const PGresult *r,
    const struct connect_pg_message *relation)
{
	struct rk_set current = rk_set_make(&t->arena, 0);
	const char *lacking = NULL;

	for (int i = 0; i < PQntuples(r); i++) {
		uint32_t oid = (uint32_t)atoll(PQgetvalue(r, i, 0));
		int32_t number = atoi(PQgetvalue(r, i, 1));
		const char *name = PQgetvalue(r, i, 2);
		bool was_hidden = is_remembered(src, oid, number), is_hidden = false;
		if ((was_hidden || oid == own) && !find_hidden(src, t->names, name, &is_hidden))
			return false;
		if (was_hidden && !is_hidden)
			return connect_fatal(src->error,
			    "The column %s.%s was masked or excluded, but no rule matches it since it or its table was renamed or "
			    "detached. Add the new name to the rule, and keep the old one in the form (EXPRESSION)?",
			    t->full_name.at, name);
		if (oid != own)
			continue;
		rk_set_add(&current, rk_str_of(name), 0);
		if (is_hidden)
			remember(src, oid, number);
		if (is_hidden && relation != NULL && !has_column(relation, name))
			lacking = name;
	}
	if (current.count == 0 && relation != NULL)
		return check_dropped(src, t, relation);
	return lacking == NULL || check_older_names(src, t, relation, &current, lacking);
}

bool
connect_pg_lineage_load(struct connect_pg_source *src, struct connect_pg *pg, struct connect_pg_table *t, uint32_t oid,
    const struct connect_pg_message *relation)
{
	const struct connect_pg_options *o = &src->options;
	struct connect_pg_table_names relatives = { 0 };
	struct rk_arena *a = &t->arena;

	connect_append(a, t->names.at, t->names.count) = t->full_name.at;
	t->own_name_count = 1;
	if (o->rule_count + o->columns.include.count + o->columns.exclude.count + o->custom_key_count == 0)
		return true;
	PGresult *r = connect_pg_look_up(pg, relatives_sql, (const char *[]){ connect_print(a, "%u", oid), NULL });
	if (r == NULL)
		return false;
	for (int i = 0; i < PQntuples(r); i++) {
		connect_append(a, relatives.at, relatives.count) =
		    (struct connect_pg_table_name){ .oid = (uint32_t)atoll(PQgetvalue(r, i, 0)) };
		connect_append(a, t->names.at, t->names.count) = connect_print(a, "%s", PQgetvalue(r, i, 1));
		t->own_name_count += *PQgetvalue(r, i, 2) == 't';
	}
	PQclear(r);
	r = connect_pg_look_up(pg, columns_sql, (const char *[]){ connect_pg_oid_array(relatives, a), NULL });
	bool good = r != NULL && check_hidden(src, t, oid, r, relation) && check_included(src, t, oid, r);
	PQclear(r);
	return good;
}
