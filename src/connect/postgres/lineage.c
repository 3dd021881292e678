/* lineage.c - keeps the filters and masks, which match names, true to the tables and columns that they have matched.
 *
 * A column is hidden if a rule matches it under the name of its table or of a relative. What a rule has matched is
 * remembered by number until the rules change, so a new name that escapes the rule fails the task. */
#include "src/connect/postgres/source.h"

#define MATCHED "matched_oids"
enum { OFFSET_BYTES_MAX = 32 << 10 }; /* the signals' members may need the rest */
enum { CAPTURED = 0, EXCLUDED = -1 }; /* in place of a column's number */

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

void
connect_pg_remember(struct connect_pg_source *src, uint32_t oid, int32_t number)
{
	struct connect_pg_lineage *l = &src->lineage;

	if (!rk_set_seen(&l->matched, rk_lit(""), id_of(oid, number)))
		connect_append(src->arena, l->ids, l->count) = id_of(oid, number);
}

void
connect_pg_lineage_open(struct connect_pg_source *src, const struct connect_connector *c, const struct rk_json *offset,
    const struct rk_set *oids)
{
	static const char *const keys[] = { "column.mask.", "column.exclude.list", "table.include.list", "table.exclude.list",
		"schema.include.list", "schema.exclude.list", "signal.data.collection" };
	struct connect_pg_lineage *l = &src->lineage;
	char *rest;

	*l = (struct connect_pg_lineage){ .matched = rk_set_make(src->arena, 64), .topics = rk_set_make(src->arena, 64) };
	for (const struct cmd_prop *p = c->props.at; p < c->props.at + c->props.count; p++)
		for (uint32_t i = 0; i < rk_countof(keys); i++)
			if (p->value != NULL && connect_after_prefix(p->key, keys[i]) != NULL)
				l->rules_crc += rk_crc32c(i, p->value, strlen(p->value));
	struct rk_str text = offset == NULL ? RK_STR_NULL : rk_json_text(offset, MATCHED);
	if (text.len <= 0 || strtoul(connect_copy(src->arena, text), &rest, 10) != l->rules_crc)
		return;
	while (*rest == ' ') {
		uint32_t oid = (uint32_t)strtoul(rest + 1, &rest, 10);
		if (*rest != ':')
			break;
		int32_t number = (int32_t)strtol(rest + 1, &rest, 10);
		if (rk_set_find(oids, rk_lit(""), oid) != NULL)
			connect_pg_remember(src, oid, number);
	}
}

void
connect_pg_lineage_write(const struct connect_pg_source *src, struct connect_buffer *b)
{
	const struct connect_pg_lineage *l = &src->lineage;

	if (l->count == 0 || b->len >= OFFSET_BYTES_MAX)
		return;
	connect_put_member(b, MATCHED);
	connect_put_format(b, "\"%u", l->rules_crc);
	for (uint32_t i = 0; i < l->count && b->len < OFFSET_BYTES_MAX; i++)
		connect_put_format(b, " %u:%d", (uint32_t)(l->ids[i] >> 16), (int16_t)l->ids[i]);
	connect_put_char(b, '"');
}

/* --- tables */

/* A table that is renamed into an include list is meant to be captured. */
bool
connect_pg_check_capture(struct connect_pg_source *src, uint32_t oid, const char *schema, const char *name,
    bool is_captured)
{
	const struct connect_pg_options *o = &src->options;
	bool includes = o->schemas.include.count + o->tables.include.count > 0;

	if (is_remembered(src, oid, is_captured ? EXCLUDED : CAPTURED))
		return connect_fatal(src->error,
		    "The table %s.%s was %s under another name, but %s. Add the new name to the filter, and keep the old one. "
		    "Any other change of the filters accepts the new state",
		    schema, name, is_captured ? "excluded" : "captured",
		    is_captured ? "its rows would now be published" : "its changes would now be lost");
	if (is_captured ? includes || o->schemas.exclude.count + o->tables.exclude.count > 0 : !includes)
		connect_pg_remember(src, oid, is_captured ? CAPTURED : EXCLUDED);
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
    "SELECT c.oid, nspname || '.' || relname, c.oid = $1 OR (relkind = 'p' AND c.oid IN (TABLE up)) "
    "FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = ANY (ARRAY(TABLE up UNION TABLE down "
    "UNION SELECT oid FROM pg_class WHERE NOT EXISTS (SELECT FROM pg_class WHERE oid = $1) "
    "AND (relkind = 'p' OR (relkind = 'r' AND relhassubclass)))) ORDER BY 3 DESC";
static const char columns_sql[] = "SELECT attrelid, attnum, attname FROM pg_attribute "
                                  "WHERE attrelid = ANY ($1::oid[]) AND attnum > 0 AND NOT attisdropped";

bool
connect_pg_is_hidden(struct connect_pg_source *src, struct connect_list tables, const char *column, bool *is)
{
	bool good = connect_pg_match_column(src, tables, src->options.columns.exclude, column, is);
	struct connect_patterns columns;

	for (uint32_t i = 0; good && !*is && i < src->options.rule_count; i++)
		if (connect_pg_rule_hides(&src->options, i, &columns))
			good = connect_pg_match_column(src, tables, columns, column, is);
	return good;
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
		if (!is_safe && !connect_pg_is_hidden(src, t->names, name, &is_safe))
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
		if ((was_hidden || oid == own) && !connect_pg_is_hidden(src, t->names, name, &is_hidden))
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
			connect_pg_remember(src, oid, number);
		if (is_hidden && relation != NULL && !has_column(relation, name))
			lacking = name;
	}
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
	if (o->rule_count + o->columns.include.count + o->columns.exclude.count == 0)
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
	bool good = r != NULL && check_hidden(src, t, oid, r, relation);
	PQclear(r);
	return good;
}
