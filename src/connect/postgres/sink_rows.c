/* sink_rows.c - turns a record into a row and its SQL. Names are always quoted, and values are always parameters.
 *
 * An error that follows from a schema and the config is fatal, because all records of that schema would be skipped. */
#include <strings.h>
#include "base/formats/escape.h"
#include "src/connect/data/text.h"
#include "src/connect/postgres/sink.h"
#include "src/connect/transforms/debezium.h"

enum { COLUMNS_MAX = 1600 };

struct builder {
	const struct connect_pg_sink_options *options;
	const struct connect_record *record;
	struct rk_arena *arena;
	struct connect_pg_row *row;
	struct connect_error *error;
	bool is_event;
	bool is_whole; /* it is an insert or a row of a snapshot, so no value is a placeholder */
};

/* In lower case, unless it counts as quoted. */
static char *
folded(const struct builder *b, const char *name)
{
	char *copy = (char *)connect_copy(b->arena, rk_str_of(name));

	for (char *p = copy; !b->options->keeps_case && *p != '\0'; p++)
		*p = *p >= 'A' && *p <= 'Z' ? (char)(*p + 'a' - 'A') : *p;
	return copy;
}

/* The name as PostgreSQL stores it: folded, and cut at a character within 63 bytes. */
static const char *
stored_name(const struct builder *b, const char *name)
{
	char *copy = folded(b, name);
	size_t len = strnlen(copy, CONNECT_PG_NAME_BYTES);

	while (len > 0 && ((uint8_t)copy[len] & 0xc0) == 0x80)
		len--;
	copy[len] = '\0';
	return copy;
}

const char *
connect_pg_last_part(const char *name)
{
	const char *dot = strrchr(name, '.');

	return dot == NULL ? name : dot + 1;
}

/* --- the table */

/* Expands the placeholder whose name starts at the text. Returns the position behind it, or NULL. */
static const char *
put_placeholder(const struct builder *b, const char *text, struct connect_buffer *name)
{
	const char *end = strchr(text, '}'),
	           *key = end == NULL ? "" : connect_print(b->arena, "%.*s", (int)(end - text), text);
	const char *field = b->options->is_debezium ? rk_after_prefix(key, "source.") : NULL;
	struct connect_datum d = { NULL, connect_string(b->record->topic) };
	size_t start = name->len;

	if (strcmp(key, "topic") != 0
	    && (field == NULL || !connect_member(b->record->value.value, "source", false, &d)
	        || !connect_member(d.value, field, false, &d))) {
		connect_fatal(b->error, "The record has no value for ${%.100s} in the table's name", key);
		return NULL;
	}
	connect_put_java_text(name, d.value);
	for (size_t i = start; b->options->is_debezium && i < name->len; i++)
		name->at[i] = name->at[i] == '.' ? '_' : name->at[i];
	return end + 1;
}

static bool
set_table(const struct builder *b)
{
	struct connect_buffer name = { 0 }, full = { 0 };
	const char *p = b->options->table_format;
	bool has_empty_part = false;

	while (p != NULL && *p != '\0')
		if (p[0] == '$' && p[1] == '{')
			p = put_placeholder(b, p + 2, &name);
		else
			connect_put_char(&name, *p++);
	struct connect_list parts = connect_split(b->arena, connect_buffer_finish(&name, b->arena).at, '.');
	if (p == NULL)
		return false;
	/* Of database.schema.table, the connection decides the database. */
	for (uint32_t first = parts.count == 3, i = first; i < parts.count; i++) {
		has_empty_part |= *parts.at[i] == '\0';
		connect_put_text(&name, i > first ? "." : "");
		connect_pg_put_name(&name, stored_name(b, parts.at[i]));
		connect_put_text(&full, i > first ? "." : "");
		connect_put_text(&full, folded(b, parts.at[i]));
	}
	b->row->full_name = connect_buffer_finish(&full, b->arena).at;
	b->row->table = connect_buffer_finish(&name, b->arena).at;
	return (parts.count > 0 && parts.count <= 3 && !has_empty_part)
	    || connect_fatal(b->error, "The table's name must have one to three parts that are not empty");
}

/* --- the cells */

static void
add_cell(const struct builder *b, const char *name, struct connect_datum d)
{
	connect_append(b->arena, b->row->cells, b->row->count) =
	    (struct connect_pg_cell){ stored_name(b, name), name, .datum = d };
}

static bool
has_header(const struct builder *b, struct rk_str prefix, struct rk_str rest)
{
	for (uint32_t i = 0; i < b->record->header_count; i++) {
		struct rk_str name = b->record->headers[i].name;
		if (rk_str_has_prefix(name, prefix) && rk_str_eq(rk_str_from(name, prefix.len), rest))
			return true;
	}
	return false;
}

static bool
add_key_fields(const struct builder *b, struct connect_value from)
{
	const struct connect_pg_sink_options *o = b->options;
	struct connect_list names = o->key_fields;
	struct connect_datum d;

	for (uint32_t i = 0; i < (names.count > 0 ? names.count : from.schema->field_count); i++) {
		const char *name = names.count > 0 ? names.at[i] : from.schema->fields[i].name.at;
		if (!connect_member(from, name, o->uses_defaults, &d))
			return connect_fatal(b->error, "The record has no key field %.200s", name);
		add_cell(b, name, d);
	}
	return b->row->count > 0 || connect_fail(b->error, "The record's key has no fields");
}

static bool
add_key(const struct builder *b, struct connect_value value)
{
	static const char *coordinates[] = { "__connect_topic", "__connect_partition", "__connect_offset" };
	const struct connect_pg_sink_options *o = b->options;
	const struct connect_record *r = b->record;
	const struct connect_value values[] = { connect_string(r->topic), connect_integer(CONNECT_INT32, r->partition),
		connect_integer(CONNECT_INT64, r->offset) };

	for (int i = 0; i < 3 && o->key_mode == CONNECT_PG_KAFKA_KEY; i++)
		add_cell(b, (o->key_fields.count == 3 ? o->key_fields.at : coordinates)[i],
		    (struct connect_datum){ connect_schema_primitive(values[i].type, false), values[i] });
	if (o->key_mode != CONNECT_PG_RECORD_KEY && o->key_mode != CONNECT_PG_VALUE_KEY)
		return true;
	if (has_header(b, rk_lit(CONNECT_INCOMPLETE_KEY_HEADER), rk_lit("")))
		return (o->has_dead_letters ? connect_fail : connect_fatal)(b->error,
		    "The record's key is incomplete, so it could change other rows. The source's log has the cause. To write "
		    "it anyway, remove the header " CONNECT_INCOMPLETE_KEY_HEADER " with DropHeaders");
	if (o->key_mode == CONNECT_PG_VALUE_KEY)
		return add_key_fields(b, value);
	if (r->key.schema == NULL || r->key.value.type == CONNECT_NULL)
		return (b->is_event || r->key.value.type != CONNECT_NULL || !o->has_dead_letters ? connect_fatal : connect_fail)(
		    b->error,
		    "The key mode is record_key, but the record has no key, or its key has no schema. Give the source's table "
		    "a primary key, or choose another key mode");
	if (r->key.value.type == CONNECT_STRUCT)
		return add_key_fields(b, r->key.value);
	if (o->key_fields.count != 1)
		return connect_fatal(b->error, "The record's key is not a struct, so the config must name exactly one key field");
	add_cell(b, o->key_fields.at[0], r->key);
	return true;
}

static bool
is_listed(const struct builder *b, struct connect_list list, struct rk_str field)
{
	return list.count > 0
	    && (connect_list_find(list, field) >= 0
	        || connect_list_find(list,
	               rk_arena_print(b->arena, "%.*s:%s", b->record->topic.len, b->record->topic.at, field.at))
	            >= 0);
}

static bool
add_values(const struct builder *b, struct connect_value value)
{
	const struct connect_pg_sink_options *o = b->options;
	struct connect_pg_row *row = b->row;

	for (uint32_t i = 0; i < value.schema->field_count; i++) {
		const struct connect_field *f = &value.schema->fields[i];
		if ((o->included.count > 0 && !is_listed(b, o->included, f->name)) || is_listed(b, o->excluded, f->name))
			continue;
		add_cell(b, f->name.at,
		    (struct connect_datum){ f->schema, connect_field(value, i, o->uses_defaults) });
		struct connect_pg_cell *cell = &row->cells[row->count - 1];
		cell->is_unchanged = !b->is_whole
		    && (has_header(b, rk_lit(CONNECT_UNCHANGED_HEADER), f->name) || connect_pg_is_unavailable(cell->datum.value));
		bool is_key = false;
		for (uint32_t k = 0; k < row->key_count; k++)
			is_key |= strcmp(row->cells[k].column, cell->column) == 0
			    && strcasecmp(row->cells[k].field, cell->field) == 0;
		row->count -= is_key;
		if (cell->is_unchanged && !is_key && o->mode == CONNECT_PG_INSERT)
			return (o->has_dead_letters ? connect_fail : connect_fatal)(b->error,
			    "The record lacks the unchanged TOASTed value of %s, so it cannot be inserted. Set REPLICA IDENTITY FULL "
			    "on the source's table. To pass this record, use insert.mode=upsert, leave the field out, or set "
			    "errors.tolerance=all with errors.deadletterqueue.topic.name",
			    f->name.at);
	}
	return (row->count > 0 && row->count <= COLUMNS_MAX)
	    || connect_fatal(b->error, "A row must have 1 to %d columns", COLUMNS_MAX);
}

static bool
check_names(const struct builder *b)
{
	struct rk_set names = rk_set_make(b->arena, b->row->count);

	for (const struct connect_pg_cell *c = b->row->cells; c < b->row->cells + b->row->count; c++) {
		if (*c->column == '\0')
			return connect_fail(b->error, "A field has an empty name. Rename it with ReplaceField");
		const struct rk_set_entry *e = rk_set_add(&names, rk_str_of(c->column), 0);
		if (e->times > 1)
			return connect_fatal(b->error,
			    "The fields %.300s and %.300s both map to the column %s. Rename one with ReplaceField",
			    b->row->cells[e->index].field, c->field, c->column);
	}
	return true;
}

bool
connect_pg_row_of(const struct connect_pg_sink_options *o, const struct connect_record *r, struct rk_arena *a,
    struct connect_pg_row *row, struct connect_error *e)
{
	struct connect_event event = { .after = r->value };
	bool is_event = o->is_debezium && connect_event_read(r->value, &event);
	struct builder b = { o, r, a, row, e, is_event, false };

	if (!is_event)
		event = (struct connect_event){ .after = r->value };
	b.is_whole = event.op == 'r' || (event.op == 'c' && !has_header(&b, rk_lit("__debezium.oldkey"), rk_lit("")));
	if (event.op == 't' && o->refuses_truncates)
		return connect_fatal(e,
		    "The source's table of the topic %.*s was truncated. Set truncate.enabled=true to empty the sink's table too, or "
		    "false to keep its rows",
		    CONNECT_SHOWN(r->topic));
	*row = (struct connect_pg_row){ event.op == 't'  ? CONNECT_PG_TRUNCATE
		    : event.after.value.type == CONNECT_NULL ? CONNECT_PG_DELETE
		                                             : CONNECT_PG_WRITE,
		.table = "" };
	if (row->action == CONNECT_PG_DELETE && !o->deletes && !o->is_debezium)
		return connect_fail(e, "The record's value is null, but delete.enabled is false");
	if (row->action == CONNECT_PG_DELETE && o->refuses_deletes)
		return connect_fatal(e,
		    "The topic %.*s has a delete or a tombstone. Set delete.enabled=true with primary.key.mode=record_key to delete "
		    "the sink's row too, or false to keep it",
		    CONNECT_SHOWN(r->topic));
	/* A tombstone follows a delete event, which has named the table. */
	if ((row->action == CONNECT_PG_DELETE
	        && (!o->deletes || (!is_event && strstr(o->table_format, "${source.") != NULL)))
	    || (row->action == CONNECT_PG_TRUNCATE && !o->truncates)) {
		row->action = CONNECT_PG_IGNORE;
		return true;
	}
	if (row->action == CONNECT_PG_WRITE && event.after.value.type != CONNECT_STRUCT)
		return (event.after.value.type == CONNECT_MAP ? connect_fatal : connect_fail)(e,
		    "The value must be a struct with a schema, but it is %s. With JsonConverter, the producer and the sink "
		    "need schemas.enable=true",
		    connect_type_name(event.after.value.type));
	if (!set_table(&b) || (row->action != CONNECT_PG_TRUNCATE && !add_key(&b, event.after.value)))
		return false;
	row->key_count = row->count;
	return (row->action != CONNECT_PG_WRITE || add_values(&b, event.after.value)) && check_names(&b);
}

bool
connect_pg_row_of_topic(const struct connect_pg_sink_options *o, const struct connect_record *r, struct rk_arena *a,
    struct connect_pg_row *row)
{
	struct connect_error e;
	struct builder b = { o, r, a, row, &e, false, false };

	*row = (struct connect_pg_row){ .action = CONNECT_PG_WRITE };
	for (; o->key_mode != CONNECT_PG_NO_KEY && row->key_count < o->key_fields.count; row->key_count++)
		add_cell(&b, o->key_fields.at[row->key_count], (struct connect_datum){ 0 });
	return set_table(&b);
}

/* --- SQL */

static bool
is_updated(const struct connect_pg_cell *c)
{
	return !c->is_unchanged && !(c->traits & CONNECT_PG_FIXED_COLUMN);
}

bool
connect_pg_is_parameter(enum connect_pg_write_mode mode, const struct connect_pg_row *row, uint32_t i)
{
	if (row->action == CONNECT_PG_WRITE && mode != CONNECT_PG_UPDATE)
		return !(row->cells[i].traits & CONNECT_PG_GENERATED_COLUMN);
	return i < row->key_count || is_updated(&row->cells[i]);
}

/* Whether it is text such as $1,234.50, or an array with such an item. */
static bool
is_formatted(struct connect_value v)
{
	for (uint32_t i = 0; v.type == CONNECT_ARRAY && i < v.count; i++)
		if (v.items[i].type == CONNECT_STRING && is_formatted(v.items[i]))
			return true;
	for (int32_t i = 0; v.type == CONNECT_STRING && i < v.text.len; i++)
		if (strchr("0123456789+-.eE", v.text.at[i]) == NULL)
			return true;
	return false;
}

/* The text of money would be read by the rules of lc_monetary, but a number means the same in every locale. */
static void
put_parameter(struct connect_buffer *b, const struct connect_pg_cell *c, uint32_t number)
{
	connect_put_char(b, '$');
	connect_put_int(b, number);
	if ((c->traits & (CONNECT_PG_MONEY_COLUMN | CONNECT_PG_MONEY_ARRAY_COLUMN)) && !is_formatted(c->datum.value))
		connect_put_text(b, c->traits & CONNECT_PG_MONEY_COLUMN ? "::numeric::money" : "::numeric[]::money[]");
}

static void
put_names(struct connect_buffer *b, const struct connect_pg_row *row, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		connect_put_text(b, i == 0 ? "(" : ", ");
		connect_pg_put_name(b, row->cells[i].column);
	}
	connect_put_char(b, ')');
}

static void
put_insert(struct connect_buffer *b, const struct connect_pg_row *row, bool is_upsert)
{
	uint32_t updated = 0, traits = 0;

	connect_put_format(b, "INSERT INTO %s ", row->table);
	put_names(b, row, row->count);
	for (uint32_t i = 0; i < row->count; i++)
		traits |= row->cells[i].traits;
	connect_put_text(b, traits & CONNECT_PG_IDENTITY_COLUMN ? " OVERRIDING SYSTEM VALUE" : "");
	for (uint32_t i = 0, number = 0; i < row->count; i++) {
		connect_put_text(b, i == 0 ? " VALUES (" : ", ");
		if (connect_pg_is_parameter(CONNECT_PG_INSERT, row, i))
			put_parameter(b, &row->cells[i], ++number);
		else
			connect_put_text(b, "DEFAULT");
	}
	connect_put_char(b, ')');
	if (!is_upsert)
		return;
	connect_put_text(b, " ON CONFLICT ");
	put_names(b, row, row->key_count);
	for (uint32_t i = row->key_count; i < row->count; i++) {
		if (!is_updated(&row->cells[i]))
			continue;
		connect_put_text(b, updated++ == 0 ? " DO UPDATE SET " : ", ");
		connect_pg_put_name(b, row->cells[i].column);
		connect_put_text(b, " = EXCLUDED.");
		connect_pg_put_name(b, row->cells[i].column);
	}
	connect_put_text(b, updated == 0 ? " DO NOTHING" : "");
}

static void
put_equation(struct connect_buffer *b, const char *before, const struct connect_pg_cell *c, uint32_t number)
{
	connect_put_text(b, before);
	connect_pg_put_name(b, c->column);
	connect_put_text(b, " = ");
	put_parameter(b, c, number);
}

void
connect_pg_put_statement(struct connect_buffer *b, enum connect_pg_write_mode mode, const struct connect_pg_row *row)
{
	bool updates = false;

	if (row->action == CONNECT_PG_WRITE && mode != CONNECT_PG_UPDATE) {
		put_insert(b, row, mode == CONNECT_PG_UPSERT);
		return;
	}
	for (uint32_t i = row->key_count; i < row->count; i++)
		updates |= is_updated(&row->cells[i]);
	/* An update with nothing to set still tells whether the row exists. */
	connect_put_text(b, row->action == CONNECT_PG_TRUNCATE ? "TRUNCATE "
	        : row->action == CONNECT_PG_DELETE             ? "DELETE FROM "
	        : updates                                      ? "UPDATE "
	                                                       : "SELECT FROM ");
	connect_put_text(b, row->table);
	for (uint32_t i = row->key_count, number = i; i < row->count; i++)
		if (is_updated(&row->cells[i])) {
			put_equation(b, number == row->key_count ? " SET " : ", ", &row->cells[i], number + 1);
			number++;
		}
	for (uint32_t i = 0; i < row->key_count; i++)
		put_equation(b, i == 0 ? " WHERE " : " AND ", &row->cells[i], i + 1);
}

bool
connect_pg_put_definition(struct connect_buffer *b, const struct connect_pg_sink_options *o,
    const struct connect_pg_cell *cell, bool is_key, struct connect_context *c)
{
	const struct connect_schema *s = cell->datum.schema;
	const char *type = connect_pg_column_type(s, o->is_debezium, &c->arena);
	struct connect_buffer text = { 0 };

	if (type == NULL)
		return connect_fail(&c->error, "The field %s is a %s, which has no column type. Flatten the record first",
		    cell->column, connect_type_name(s->type));
	connect_pg_put_name(b, cell->column);
	connect_put_format(b, " %s%s", type, is_key || !s->is_optional ? " NOT NULL" : "");
	if (s->fallback.type == CONNECT_NULL)
		return true;
	bool good = connect_pg_put_value(&text, (struct connect_datum){ s, s->fallback },
	    (struct connect_pg_style){ .is_debezium = o->is_debezium }, c);
	connect_put_text(b, " DEFAULT ");
	connect_pg_put_literal(b, connect_buffer_finish(&text, &c->arena));
	return good;
}
