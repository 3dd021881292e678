/* catalog.c - the tables that the PostgreSQL source captures, and their schemas. */
#include "src/connect/postgres/source.h"

enum { TYPE_DEPTH_MAX = 100 };

static uint32_t
oid_at(const PGresult *r, int row, int column)
{
	return (uint32_t)strtoul(PQgetvalue(r, row, column), NULL, 10);
}

/* --- tables */

bool
connect_pg_is_signal_table(const struct connect_pg_source *src, const char *schema, const char *table)
{
	const char *rest = src->options.signal_table == NULL ? NULL : rk_after_prefix(src->options.signal_table, schema);

	return rest != NULL && *rest == '.' && strcmp(rest + 1, table) == 0;
}

struct connect_pg_table_name
connect_pg_name_at(const PGresult *r, int row, struct rk_arena *a)
{
	struct connect_pg_table_name t = { .oid = oid_at(r, row, 0), connect_print(a, "%s", PQgetvalue(r, row, 1)),
		connect_print(a, "%s", PQgetvalue(r, row, 2)), .is_partitioned = *PQgetvalue(r, row, 3) == 't' };

	t.quoted = connect_print(a, "%s.%s", connect_pg_name(a, t.schema), connect_pg_name(a, t.name));
	for (const char *p = PQgetvalue(r, row, 4), *end; *p != '\0'; p = end + (*end != '\0')) {
		end = strchrnul(p, 31);
		connect_append(a, t.ancestors.at, t.ancestors.count) = connect_print(a, "%.*s", (int)(end - p), p);
	}
	return t;
}

struct connect_list
connect_pg_full_names(const struct connect_pg_table_name *t, struct rk_arena *a)
{
	struct connect_list names = { 0 };

	connect_append(a, names.at, names.count) = connect_print(a, "%s.%s", t->schema, t->name);
	for (uint32_t i = 0; i + 1 < t->ancestors.count; i += 2)
		connect_append(a, names.at, names.count) = connect_print(a, "%s.%s", t->ancestors.at[i], t->ancestors.at[i + 1]);
	return names;
}

/* Adds the rows that are captured, were not taken yet, and match the pattern if there is one. */
static bool
take_tables(struct connect_pg_source *src, const PGresult *r, bool *taken, struct connect_regex *pattern,
    struct rk_arena *a, struct connect_pg_table_names *all)
{
	for (int i = 0; i < PQntuples(r); i++) {
		struct rk_str full_name = rk_str_of(PQgetvalue(r, i, CONNECT_PG_NAME_COLUMN_COUNT));
		bool matches = !taken[i];
		if (matches && pattern != NULL && !connect_regex_match(pattern, full_name, &matches, src->error))
			return false;
		if (!matches)
			continue;
		struct connect_pg_table_name t = connect_pg_name_at(r, i, a);
		if (!connect_pg_is_captured(src, &t, &taken[i]))
			return false;
		if (taken[i])
			connect_append(a, all->at, all->count) = t;
	}
	return true;
}

bool
connect_pg_list_tables(struct connect_pg_source *src, struct connect_pg *pg, struct rk_arena *a,
    struct connect_pg_table_names *all)
{
	struct connect_patterns order = src->options.tables.include;
	PGresult *r = connect_pg_look_up(pg,
	    CONNECT_PG_NAME_COLUMNS ", (nspname || '.' || relname) COLLATE \"C\" AS full_name" CONNECT_PG_FROM_TABLES
	    "WHERE relkind IN ('r', 'p') AND relpersistence <> 't' ORDER BY full_name",
	    NULL);
	bool good = r != NULL, *taken = connect_alloc(a, (size_t)PQntuples(r), sizeof *taken);

	*all = (struct connect_pg_table_names){ 0 };
	for (uint32_t i = 0; good && i <= order.count; i++)
		good = take_tables(src, r, taken, i == order.count ? NULL : order.at[i], a, all);
	PQclear(r);
	return good;
}

const char *
connect_pg_oid_array(struct connect_pg_table_names tables, struct rk_arena *a)
{
	struct connect_buffer b = { 0 };

	connect_put_char(&b, '{');
	for (uint32_t i = 0; i < tables.count; i++)
		connect_put_format(&b, "%s%u", i == 0 ? "" : ",", tables.at[i].oid);
	connect_put_char(&b, '}');
	return connect_buffer_finish(&b, a).at;
}

/* --- types */

/* A base type or an array of one. Domains and enums can change, so they are looked up each time. */
struct known_type {
	struct rk_node node;
	uint32_t oid, element;
	const char *name;
};

/* Follows domains and arrays down to a base type or an enum. A type that was dropped since counts as text. */
static bool
resolve_type(struct connect_pg_source *src, struct connect_pg *pg, uint32_t oid, struct rk_arena *a,
    struct connect_pg_type *t)
{
	t->name = t->declared = "text";
	for (int depth = 0; depth < TYPE_DEPTH_MAX && oid != 0; depth++) {
		struct rk_node *n = rk_map_first(&src->type_names, rk_hash(&oid, sizeof oid, 0));
		struct known_type *known = n == NULL ? NULL : rk_of(n, struct known_type, node);
		if (known != NULL && known->oid == oid) {
			t->name = known->name;
			t->declared = depth == 0 ? t->name : t->declared;
			t->is_array |= known->element != 0;
			oid = known->element;
			continue;
		}
		PGresult *r = connect_pg_query(pg,
		    "SELECT typname, typtype, typbasetype, typtypmod, CASE typinput WHEN 'array_in'::regproc THEN "
		    "typelem ELSE 0 END, (SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) FROM pg_catalog.pg_enum "
		    "WHERE enumtypid = t.oid) FROM pg_catalog.pg_type t WHERE oid = $1",
		    (const char *[]){ connect_print(a, "%u", oid), NULL });
		if (r == NULL)
			return false;
		char kind = PQntuples(r) == 0 ? 'x' : *PQgetvalue(r, 0, 1);
		if (kind == 'b' && known == NULL && oid < 16384) { /* built in */
			known = connect_new(src->arena, struct known_type);
			*known = (struct known_type){ .oid = oid, oid_at(r, 0, 4), connect_print(src->arena, "%s", PQgetvalue(r, 0, 0)) };
			rk_map_add(&src->type_names, &known->node, rk_hash(&oid, sizeof oid, 0));
		}
		t->name = kind == 'x' ? "text" : kind == 'c' ? "" : connect_print(a, "%s", PQgetvalue(r, 0, 0));
		t->declared = depth == 0 && kind != 'x' ? connect_print(a, "%s", PQgetvalue(r, 0, 0)) : t->declared;
		t->labels = kind == 'e' ? connect_print(a, "%s", PQgetvalue(r, 0, 5)) : NULL;
		t->modifier = kind == 'd' && t->modifier < 0 ? atoi(PQgetvalue(r, 0, 3)) : t->modifier;
		oid = kind == 'd' ? oid_at(r, 0, 2) : kind == 'b' ? oid_at(r, 0, 4) : 0;
		t->is_domain |= kind == 'd';
		t->is_array |= kind == 'b' && oid != 0;
		PQclear(r);
	}
	return true;
}

static bool
read_money_digits(struct connect_pg *pg, struct connect_pg_type *t)
{
	PGresult *r = connect_pg_query(pg, "SELECT pg_catalog.scale(0::pg_catalog.money::numeric)", NULL);

	if (r != NULL)
		t->modifier = atoi(PQgetvalue(r, 0, 0));
	PQclear(r);
	return r != NULL;
}

/* --- columns */

struct attribute {
	struct connect_pg_attribute wire;
	bool is_optional;
	bool is_unknown; /* the catalog has no column of this name */
	bool is_unstreamed; /* it is generated, and changes will not have it */
	bool is_unlisted;   /* the publication's column list omits it */
	const char *default_expression;
	int32_t key_position; /* 0: it is not in the key */
};

enum { NAME, TYPE, MODIFIER, IS_OPTIONAL, DEFAULT, KEY_POSITION, IS_GENERATED, NUMBER, HAS_DEFERRABLE_KEY };
/* The key is the primary key, or else the index of the replica identity. */
static const char columns_sql[] =
    "SELECT attname, atttypid, atttypmod, NOT (attnotnull OR typnotnull), "
    "CASE attgenerated WHEN '' THEN pg_catalog.pg_get_expr(adbin, adrelid) END, "
    "(SELECT pg_catalog.array_position(indkey[0:indnkeyatts - 1], attnum) "
    "FROM pg_catalog.pg_index WHERE indrelid = attrelid "
    "AND (indisprimary OR indisreplident) ORDER BY indisprimary DESC LIMIT 1), attgenerated <> '', attnum, "
    "EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = $1 AND indisprimary AND NOT indimmediate) "
    "FROM pg_catalog.pg_attribute JOIN pg_catalog.pg_type t ON t.oid = atttypid "
    "LEFT JOIN pg_catalog.pg_attrdef ON adrelid = attrelid AND adnum = attnum "
    "WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped ORDER BY attnum";

static struct attribute
attribute_at(const PGresult *r, int row, struct rk_arena *a)
{
	return (struct attribute){ .wire.name = connect_print(a, "%s", PQgetvalue(r, row, NAME)),
		.wire.type = oid_at(r, row, TYPE), .wire.modifier = atoi(PQgetvalue(r, row, MODIFIER)),
		.is_optional = *PQgetvalue(r, row, IS_OPTIONAL) == 't',
		.default_expression = PQgetisnull(r, row, DEFAULT) ? NULL : connect_print(a, "%s", PQgetvalue(r, row, DEFAULT)),
		.key_position = atoi(PQgetvalue(r, row, KEY_POSITION)) };
}

/* From PostgreSQL 18, a publication can have stored generated columns: all of them, or those in its column list. */
static const char published_sql[] =
    "SELECT FROM pg_catalog.pg_attribute, pg_catalog.pg_publication p WHERE attrelid = $1 AND attname = $2 "
    "AND pubname = $3 AND attgenerated = 's' AND coalesce((SELECT attnum = ANY (prattrs) "
    "FROM pg_catalog.pg_publication_rel WHERE prpubid = p.oid AND prrelid = $1), pubgencols = 's')";

/* A consumer would keep the snapshot's value of such a column forever. */
static bool
mark_unstreamed(struct connect_pg_source *src, struct connect_pg *pg, const char *oid, const PGresult *columns,
    struct attribute *attributes)
{
	for (int i = 0; src->options.snapshot_mode != CONNECT_PG_INITIAL_ONLY && i < PQntuples(columns); i++) {
		struct attribute *at = &attributes[i];
		at->is_unstreamed = *PQgetvalue(columns, i, IS_GENERATED) == 't';
		if (!at->is_unstreamed || PQserverVersion(pg->conn) < 180000)
			continue;
		PGresult *r =
		    connect_pg_query(pg, published_sql, (const char *[]){ oid, at->wire.name, src->options.publication, NULL });
		if (r == NULL)
			return false;
		at->is_unstreamed = PQntuples(r) == 0;
		PQclear(r);
	}
	return true;
}

/* PostgreSQL ignores a table's row filter if the publication also has its schema. */
static const char published_part_sql[] =
    "SELECT CASE WHEN NOT EXISTS (SELECT FROM pg_publication_namespace JOIN pg_class c ON relnamespace = pnnspid "
    "WHERE pnpubid = p.oid AND c.oid = prrelid) THEN pg_get_expr(prqual, prrelid) END, ' ' || prattrs::text || ' ' "
    "FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid WHERE prrelid = $1 AND pubname = $2";

/* A snapshot has only the rows and columns whose changes are published. The others would leak, and go stale. */
static bool
read_published_part(struct connect_pg_source *src, struct connect_pg *pg, struct connect_pg_table *t, const char *oid,
    const PGresult *columns, struct attribute *attributes)
{
	if (src->options.snapshot_mode == CONNECT_PG_INITIAL_ONLY || PQserverVersion(pg->conn) < 150000)
		return true;
	PGresult *r = connect_pg_look_up(pg, published_part_sql, (const char *[]){ oid, src->options.publication, NULL });
	if (PQntuples(r) == 1 && !PQgetisnull(r, 0, 0))
		t->row_filter = connect_print(&t->arena, "%s", PQgetvalue(r, 0, 0));
	for (int i = 0; PQntuples(r) == 1 && !PQgetisnull(r, 0, 1) && i < PQntuples(columns); i++)
		attributes[i].is_unlisted =
		    strstr(PQgetvalue(r, 0, 1), connect_print(&t->arena, " %s ", PQgetvalue(columns, i, NUMBER))) == NULL;
	PQclear(r);
	return r != NULL;
}

/* With the default replica identity, a Relation message marks the columns of the primary key. */
static bool
names_primary_key(const struct connect_pg_message *relation)
{
	for (uint32_t i = 0; relation->identity == 'd' && i < relation->count; i++)
		if (relation->attributes[i].is_identity)
			return true;
	return false;
}

/* The catalog has a key column of the same type in this place, with a name that the message does not know. */
static bool
is_renamed(const struct connect_pg_message *relation, uint32_t index, const PGresult *r)
{
	bool is = (int)index < PQntuples(r) && oid_at(r, (int)index, TYPE) == relation->attributes[index].type
	    && !PQgetisnull(r, (int)index, KEY_POSITION) && oid_at(r, (int)index, NUMBER) == index + 1;

	for (uint32_t i = 0; is && i < relation->count; i++)
		is = strcmp(relation->attributes[i].name, PQgetvalue(r, (int)index, NAME)) != 0;
	return is;
}

/* The catalog may be newer than the message, so the message's key wins. */
static struct attribute
attribute_of(const struct connect_pg_message *relation, uint32_t index, const PGresult *r, struct rk_arena *a)
{
	struct connect_pg_attribute wire = relation->attributes[index];
	struct attribute at = { .is_optional = true };

	for (int i = 0; i < PQntuples(r) && at.wire.name == NULL; i++) {
		int row = (i + (int)index) % PQntuples(r);
		if (strcmp(PQgetvalue(r, row, NAME), wire.name) == 0)
			at = attribute_at(r, row, a);
	}
	bool is_unknown = at.wire.name == NULL;
	if (is_unknown && is_renamed(relation, index, r))
		at = (struct attribute){ .key_position = attribute_at(r, (int)index, a).key_position };
	if (wire.is_identity && at.key_position == 0 && (relation->identity == 'd' || PQntuples(r) == 0)
	    && relation->identity != 'f')
		at = (struct attribute){ .default_expression = at.default_expression, .key_position = INT16_MAX + (int32_t)index };
	if (!wire.is_identity && at.key_position != 0 && names_primary_key(relation))
		at.key_position = 0;
	at.is_unknown = is_unknown;
	at.is_optional |= wire.has_nulls;
	at.wire = wire;
	at.wire.name = connect_print(a, "%s", wire.name);
	return at;
}

/* A key column that the message lacks because it is generated or had another name, not because it is new. */
static const char *
missing_key_column(const struct connect_pg_message *relation, const PGresult *r, const struct attribute *attributes,
    struct rk_arena *a)
{
	bool may_be_renamed = false;

	for (uint32_t i = 0; i < relation->count; i++)
		may_be_renamed |= attributes[i].is_unknown;
	may_be_renamed &= !names_primary_key(relation);
	for (int row = 0; row < PQntuples(r); row++) {
		int32_t position = atoi(PQgetvalue(r, row, KEY_POSITION));
		bool is_missing = position != 0 && (*PQgetvalue(r, row, IS_GENERATED) == 't' || may_be_renamed);
		for (uint32_t i = 0; is_missing && i < relation->count; i++)
			is_missing = attributes[i].key_position != position;
		if (is_missing)
			return connect_print(a, "%s", PQgetvalue(r, row, NAME));
	}
	return NULL;
}

/* If message.key.columns names columns of the table, they replace its key, in the order of the expressions. */
static bool
apply_custom_key(struct connect_pg_source *src, struct connect_pg_table *t, struct attribute *attributes)
{
	uint32_t count = t->count;
	int32_t position = 0;
	bool matches, names_missing = false;

	for (uint32_t i = 0; i < src->options.custom_key_count; i++) {
		const struct connect_pg_custom_key *k = &src->options.custom_keys[i];
		matches = false;
		for (uint32_t n = 0; n < t->own_name_count && !matches; n++)
			if (!connect_patterns_match(k->table, rk_str_of(t->names.at[n]), &matches, src->error))
				return false;
		if (matches && t->missing_key_column != NULL && !names_missing
		    && !connect_patterns_match(k->columns, rk_str_of(t->missing_key_column), &names_missing, src->error))
			return false;
		for (uint32_t n = 0, total = matches ? k->columns.count * count : 0; n < total; n++) {
			struct attribute *at = &attributes[n % count];
			if (!connect_regex_match(k->columns.at[n / count], rk_str_of(at->wire.name), &matches, src->error))
				return false;
			for (uint32_t other = 0; matches && position == 0 && other < count; other++)
				attributes[other].key_position = 0;
			if (matches && at->key_position == 0)
				at->key_position = ++position;
		}
	}
	if (position > 0 && !names_missing)
		t->missing_key_column = NULL;
	t->has_deferrable_key &= position == 0;
	return true;
}

static void
build_key(struct connect_pg_source *src, struct connect_pg_table *t, const struct attribute *attributes)
{
	struct connect_schema *key =
	    connect_schema_named(&t->arena, CONNECT_STRUCT, false, connect_pg_schema_name(src, t, "Key"), 0);

	t->key_columns = connect_alloc(&t->arena, t->count, sizeof *t->key_columns);
	for (int32_t done = 0;;) {
		const struct attribute *next = NULL;
		for (uint32_t i = 0; i < t->count; i++)
			if (attributes[i].key_position > done && (next == NULL || attributes[i].key_position < next->key_position))
				next = &attributes[i];
		if (next == NULL)
			break;
		done = next->key_position;
		const struct connect_pg_column *c = &t->columns[next - attributes];
		t->key_columns[key->field_count] = (uint32_t)(next - attributes);
		if (c->codec.schema != NULL)
			connect_schema_add(&t->arena, key, c->field_name, c->codec.schema);
		else
			t->missing_key_column = c->name;
	}
	t->key = key->field_count == 0 ? NULL : key;
}

/* PostgreSQL's JDBC driver has other names for integers that come from a sequence. */
static const char *
jdbc_name(const char *type, const char *default_expression)
{
	if (default_expression == NULL || strstr(default_expression, "nextval(") == NULL)
		return type;
	return strcmp(type, "int2") == 0 ? "smallserial"
	    : strcmp(type, "int4") == 0  ? "serial"
	    : strcmp(type, "int8") == 0  ? "bigserial"
	                                 : type;
}

static bool
build_schemas(struct connect_pg_source *src, struct connect_pg *pg, struct connect_pg_table *t,
    struct attribute *attributes)
{
	struct rk_arena *a = &t->arena;
	const char *table = t->full_name.at;
	struct rk_set field_names = rk_set_make(a, 0);
	struct connect_schema *row =
	    connect_schema_named(a, CONNECT_STRUCT, true, connect_pg_schema_name(src, t, "Value"), 0);

	if (!apply_custom_key(src, t, attributes))
		return false;
	t->columns = connect_alloc(a, t->count, sizeof *t->columns);
	for (uint32_t i = 0; i < t->count; i++) {
		const struct attribute *at = &attributes[i];
		struct connect_pg_column *c = &t->columns[i];
		struct connect_pg_type type = { .modifier = at->wire.modifier };
		bool included;
		*c = (struct connect_pg_column){ at->wire.name, .field = -1 };
		const char *name = connect_print(a, "%s.%s", table, c->name);
		if (!connect_pg_is_included(src, t->names, t->own_name_count, c->name, &included))
			return false;
		included &= !at->is_unlisted;
		if (included && at->is_unstreamed && at->key_position == 0)
			rk_say(RK_WARN, "Task %s leaves out the generated column %s, because PostgreSQL does not send its changes. That "
			    "needs a stored column, and a publication with publish_generated_columns.", src->session->id, name);
		if ((!included || at->is_unstreamed) && at->key_position == 0)
			continue;
		c->field_name = connect_adjust_name(a, src->options.field_names, c->name, true);
		if (c->field_name != c->name && rk_set_seen(&field_names, rk_str_of(c->field_name), 0))
			return connect_fail(src->error, "Two columns of %s have the field name %s. Exclude one, or set "
			    "field.name.adjustment.mode=avro_unicode", table, c->field_name);
		if (!resolve_type(src, pg, at->wire.type, a, &type)
		    || (strcmp(type.name, "money") == 0 && !read_money_digits(pg, &type)))
			return false;
		type.declared = jdbc_name(type.declared, at->default_expression);
		if (!connect_pg_codec_init(&c->codec, &src->options.modes, type, at->is_optional, at->default_expression, a))
			return connect_fail(src->error, CONNECT_PG_UNSUPPORTED_COLUMN, name, type.name);
		if (c->codec.schema == NULL) {
			rk_say(RK_INFO, "Task %s leaves out the column %s.%s, as include.unknown.datatypes says.",
			    src->session->id, table, c->name);
		} else if (included) {
			const struct connect_schema *field = connect_pg_rules_attach(src, t, c, type, at->key_position != 0);
			if (field == NULL)
				return false;
			c->field = (int32_t)row->field_count;
			connect_schema_add(a, row, c->field_name, field);
		}
	}
	t->row = row;
	build_key(src, t, attributes);
	t->envelope = connect_pg_envelope(src, a, connect_pg_schema_name(src, t, "Envelope"), row);
	return true;
}

/* Each UTF-16 unit that a topic name may not have becomes an underscore. */
struct rk_str
connect_pg_topic(struct connect_pg_source *src, struct rk_arena *a, const char *schema, const char *table)
{
	const struct connect_pg_options *o = &src->options;
	struct rk_str name = rk_arena_print(a, "%s%s%s%s%s", o->prefix, o->topics_have_schema ? o->delimiter : "",
	    o->topics_have_schema ? schema : "", o->delimiter, table);
	struct connect_buffer b = { 0 };
	uint16_t units[2];

	for (int32_t at = 0; at < name.len;)
		for (int i = 0, count = rk_utf16_next(name, &at, units); i < count; i++) {
			uint16_t c = units[i];
			bool is_legal = ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '-';
			connect_put_char(&b, is_legal ? (char)c : '_');
		}
	return connect_buffer_finish(&b, a);
}

struct connect_pg_table *
connect_pg_table_load(struct connect_pg_source *src, struct connect_pg *pg, const struct connect_pg_table_name *name,
    const struct connect_pg_message *relation)
{
	struct connect_pg_table *t = rk_new(struct connect_pg_table);
	struct rk_arena *a = &t->arena;

	*a = CONNECT_ARENA;
	t->schema = rk_arena_print(a, "%s", name->schema);
	t->name = rk_arena_print(a, "%s", name->name);
	t->full_name = rk_arena_print(a, "%s.%s", name->schema, name->name);
	t->topic = connect_pg_topic(src, a, name->schema, name->name);
	const char *oid = connect_print(a, "%u", name->oid);
	PGresult *r = connect_pg_query(pg, columns_sql, (const char *[]){ oid, NULL });
	t->count = relation != NULL ? relation->count : (uint32_t)PQntuples(r);
	struct attribute *attributes = connect_alloc(a, t->count, sizeof *attributes);
	for (uint32_t i = 0; r != NULL && i < t->count; i++)
		attributes[i] = relation != NULL ? attribute_of(relation, i, r, a) : attribute_at(r, (int)i, a);
	t->missing_key_column = relation == NULL || r == NULL ? NULL : missing_key_column(relation, r, attributes, a);
	bool good = r != NULL && (relation != NULL
	    || (mark_unstreamed(src, pg, oid, r, attributes) && read_published_part(src, pg, t, oid, r, attributes)));
	t->has_deferrable_key = PQntuples(r) > 0 && *PQgetvalue(r, 0, HAS_DEFERRABLE_KEY) == 't';
	PQclear(r);
	if (good && connect_pg_lineage_load(src, pg, t, name->oid, relation) && build_schemas(src, pg, t, attributes))
		return t;
	connect_pg_table_free(t);
	return NULL;
}

void
connect_pg_table_free(struct connect_pg_table *t)
{
	if (t != NULL)
		rk_arena_free(&t->arena);
	rk_mem_put(t);
}
