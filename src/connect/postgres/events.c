/* events.c - Debezium's records for changes, transactions, logical messages, heartbeats and notifications. */
#include "src/connect/postgres/source.h"
#include "src/connect/task/runner.h"

#define PACKAGE_PREFIX "io.debezium.connector.postgresql."

/* --- schemas */

struct field {
	const char *name;
	enum connect_type type;
	bool is_optional;
	const struct connect_schema *schema; /* instead of the two before */
};

static struct connect_schema *
struct_of(struct rk_arena *a, const char *name, int32_t version, const struct field *fields)
{
	struct connect_schema *s = connect_schema_named(a, CONNECT_STRUCT, false, name, version);

	for (const struct field *f = fields; f->name != NULL; f++)
		connect_schema_add(a, s, f->name, f->schema != NULL ? f->schema : connect_schema_primitive(f->type, f->is_optional));
	return s;
}
#define STRUCT_OF(a, name, version, ...) struct_of(a, name, version, (const struct field[]){ __VA_ARGS__, { 0 } })
#define REQUIRED(name, type) { name, CONNECT_##type, false, NULL }
#define OPTIONAL(name, type) { name, CONNECT_##type, true, NULL }

static const struct connect_schema *
source_schema(struct rk_arena *a)
{
	struct connect_schema *snapshot = connect_schema_named(a, CONNECT_STRING, true, "io.debezium.data.Enum", 1);

	connect_schema_set_parameter(a, snapshot, "allowed",
	    "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental");
	snapshot->fallback = connect_string(rk_lit("false"));
	return STRUCT_OF(a, PACKAGE_PREFIX "Source", 1, REQUIRED("version", STRING), REQUIRED("connector", STRING),
	    REQUIRED("name", STRING), REQUIRED("ts_ms", INT64), { "snapshot", .schema = snapshot }, REQUIRED("db", STRING),
	    OPTIONAL("sequence", STRING), OPTIONAL("ts_us", INT64), OPTIONAL("ts_ns", INT64), REQUIRED("schema", STRING),
	    REQUIRED("table", STRING), OPTIONAL("txId", INT64), OPTIONAL("lsn", INT64), OPTIONAL("xmin", INT64),
	    OPTIONAL("origin", STRING), OPTIONAL("origin_lsn", INT64));
}

static const struct connect_schema *
boundary_schema(struct rk_arena *a)
{
	struct connect_schema *tables = connect_schema_new(a, CONNECT_ARRAY, true);
	struct connect_schema *table =
	    STRUCT_OF(a, "event.collection", 1, REQUIRED("data_collection", STRING), REQUIRED("event_count", INT64));

	table->is_optional = true;
	tables->values = table;
	return STRUCT_OF(a, "io.debezium.connector.common.TransactionMetadataValue", 1, REQUIRED("status", STRING),
	    REQUIRED("id", STRING), OPTIONAL("event_count", INT64), { "data_collections", .schema = tables },
	    REQUIRED("ts_ms", INT64));
}

static const struct connect_schema *
notification_schema(struct rk_arena *a)
{
	struct connect_schema *data = connect_schema_new(a, CONNECT_MAP, true);

	data->keys = data->values = connect_schema_primitive(CONNECT_STRING, false);
	return STRUCT_OF(a, "io.debezium.connector.common.Notification", 1, REQUIRED("id", STRING), REQUIRED("type", STRING),
	    REQUIRED("aggregate_type", STRING), { "additional_data", .schema = data }, REQUIRED("timestamp", INT64));
}

/* A UUID of version 7. */
static const char *
new_uuid(struct rk_arena *a)
{
	uint64_t bits[2], ms = (uint64_t)host_wall_ns() / 1000000;

	host_random_fill(bits, sizeof bits);
	return connect_print(a, "%08x-%04x-7%03x-%04x-%012" PRIx64, (uint32_t)(ms >> 16), (uint16_t)ms,
	    (uint32_t)bits[0] & 0xfff, 0x8000 | ((uint32_t)(bits[0] >> 16) & 0x3fff), bits[1] >> 16);
}

void
connect_pg_events_init(struct connect_pg_source *src)
{
	static const char *const names[] = { "connectorLogicalName", "taskId", "connectorName", "runId" };
	struct connect_pg_events *e = &src->events;
	struct rk_arena *a = src->arena;
	const char *values[] = { src->options.prefix, "0", "postgresql", new_uuid(a) };
	struct connect_schema *transaction = STRUCT_OF(a, "event.block", 1, REQUIRED("id", STRING),
	    REQUIRED("total_order", INT64), REQUIRED("data_collection_order", INT64));
	struct connect_schema *message = STRUCT_OF(a, PACKAGE_PREFIX "Message", 1, OPTIONAL("prefix", STRING),
	    { "content", src->options.modes.binary == CONNECT_PG_RAW_BYTES ? CONNECT_BYTES : CONNECT_STRING, true, NULL });

	transaction->is_optional = true;
	e->transaction = transaction;
	e->source = source_schema(a);
	e->message_key = STRUCT_OF(a, PACKAGE_PREFIX "MessageKey", 1, OPTIONAL("prefix", STRING));
	e->message_value = STRUCT_OF(a, PACKAGE_PREFIX "MessageValue", 1, REQUIRED("op", STRING), OPTIONAL("ts_ms", INT64),
	    { "source", .schema = e->source }, { "transaction", .schema = transaction }, { "message", .schema = message });
	e->heartbeat_key = STRUCT_OF(a, "io.debezium.connector.common.ServerNameKey", 1, REQUIRED("serverName", STRING));
	e->heartbeat_value = STRUCT_OF(a, "io.debezium.connector.common.Heartbeat", 1, REQUIRED("ts_ms", INT64));
	e->boundary_key = STRUCT_OF(a, "io.debezium.connector.common.TransactionMetadataKey", 1, REQUIRED("id", STRING));
	e->boundary_value = boundary_schema(a);
	e->notification_key = STRUCT_OF(a, "io.debezium.connector.common.NotificationKey", 1, REQUIRED("id", STRING));
	e->notification_value = notification_schema(a);
	e->tally.arena = CONNECT_ARENA;
	for (uint32_t i = 0; i < rk_countof(names); i++)
		e->headers[i] = (struct connect_header){ rk_arena_print(a, "__debezium.context.%s", names[i]),
			{ connect_schema_primitive(CONNECT_STRING, false), connect_string(rk_str_of(values[i])) } };
	e->origin.name = RK_STR_NULL;
}

const char *
connect_pg_schema_name(struct connect_pg_source *src, struct connect_pg_table *t, const char *suffix)
{
	const char *name = connect_print(&t->arena, "%s.%s", t->topic.at, suffix);

	return connect_adjust_name(&t->arena, src->options.schema_names, name, false);
}

const struct connect_schema *
connect_pg_envelope(struct connect_pg_source *src, struct rk_arena *a, const char *name,
    const struct connect_schema *row)
{
	return STRUCT_OF(a, name, 2, { "before", .schema = row }, { "after", .schema = row },
	    { "source", .schema = src->events.source },
	    { "transaction", .schema = src->events.transaction }, REQUIRED("op", STRING), OPTIONAL("ts_ms", INT64),
	    OPTIONAL("ts_us", INT64), OPTIONAL("ts_ns", INT64));
}

/* --- values */

static struct connect_value
int64_value(int64_t n)
{
	return connect_integer(CONNECT_INT64, n);
}

/* A struct whose fields are the given values, in the record's arena. */
static struct connect_value
struct_value(struct connect_pg_source *src, const struct connect_schema *s, const struct connect_value *values,
    size_t size)
{
	rk_assert(size == s->field_count * sizeof *values);
	return (struct connect_value){ .type = CONNECT_STRUCT, .schema = s,
		.items = memcpy(rk_arena_raw(&src->session->context.arena, size), values, size) };
}

/* ["LAST COMMIT","THIS LSN"] */
static struct rk_str
sequence_of(struct connect_pg_source *src, const struct connect_pg_origin *o)
{
	struct connect_buffer b = { connect_alloc(&src->session->context.arena, 64, 1), 0, 64 }; /* it never grows */

	connect_put_text(&b, o->last_commit_lsn == 0 ? "[null,\"" : "[\"");
	if (o->last_commit_lsn != 0) {
		connect_put_int(&b, (int64_t)o->last_commit_lsn);
		connect_put_text(&b, "\",\"");
	}
	connect_put_int(&b, (int64_t)o->lsn);
	connect_put_text(&b, "\"]");
	return connect_buffer_str(&b);
}

static struct connect_value
source_value(struct connect_pg_source *src, struct rk_str schema, struct rk_str table)
{
	const struct connect_pg_origin *o = &src->events.origin;
	const struct connect_value values[] = { connect_string(rk_lit("rookery-" PACKAGE_VERSION)),
		connect_string(rk_lit("postgresql")), connect_string(rk_str_of(src->options.prefix)), int64_value(o->time_us / 1000),
		connect_string(o->snapshot.len < 0 ? rk_lit("false") : o->snapshot),
		connect_string(rk_str_of(src->options.database)), connect_string(sequence_of(src, o)),
		int64_value(o->time_us), int64_value((int64_t)((uint64_t)o->time_us * 1000)), connect_string(schema),
		connect_string(table), o->xid < 0 ? CONNECT_NULL_VALUE : int64_value(o->xid),
		rk_str_is(o->snapshot, "incremental") ? CONNECT_NULL_VALUE : int64_value((int64_t)o->lsn),
		CONNECT_NULL_VALUE, connect_string(o->name), o->name.len < 0 ? CONNECT_NULL_VALUE
		    : int64_value((int64_t)o->origin_lsn) };

	return struct_value(src, src->events.source, values, sizeof values);
}

static struct connect_value
transaction_id(struct connect_pg_source *src, uint64_t lsn)
{
	return connect_string(rk_arena_print(&src->session->context.arena, "%u:%" PRIu64, src->cursor.xid, lsn));
}

/* Counts an event, and returns its member transaction. */
static struct connect_value
count_event(struct connect_pg_source *src, struct rk_str table)
{
	struct connect_pg_tally *t = &src->events.tally;

	if (!t->is_open)
		return CONNECT_NULL_VALUE;
	const struct rk_set_entry *e = rk_set_find(&t->tables, table, 0);
	if (e == NULL) {
		table = rk_arena_str(&t->arena, table);
		e = rk_set_add(&t->tables, table, 0);
		connect_append(&t->arena, t->counts, t->count) = connect_string(table);
		connect_append(&t->arena, t->counts, t->count) = int64_value(0);
	}
	const struct connect_value values[] = { transaction_id(src, src->events.origin.lsn), int64_value(++t->total),
		int64_value(++t->counts[2 * e->index + 1].integer) };
	return struct_value(src, src->events.transaction, values, sizeof values);
}

/* Whether a value would turn into the default or the empty value of its field. */
static bool
needs_null(const struct connect_pg_table *t, uint32_t column, struct connect_pg_tuple tuple, bool is_whole)
{
	const struct connect_pg_codec *c = &t->columns[column].codec;

	if (column >= tuple.count || t->columns[column].field < 0)
		return false;
	if (tuple.values[column].len == RK_STR_NULL.len)
		return is_whole && !c->schema->is_optional;
	return c->schema == c->scalar && (!c->schema->is_optional || c->schema->fallback.type != CONNECT_NULL)
	    && connect_pg_is_lossy(c, tuple.values[column]);
}

/* The table, or a copy for this change in which such fields are optional and have no default. */
static const struct connect_pg_table *
table_for(struct connect_pg_source *src, const struct connect_pg_table *t, const struct connect_pg_message *m)
{
	struct rk_arena *a = &src->session->context.arena;
	struct connect_schema *row = NULL;

	for (uint32_t i = 0; i < t->count; i++) {
		if (!needs_null(t, i, m->new, true) && !needs_null(t, i, m->old, false))
			continue;
		row = row != NULL ? row : connect_schema_copy(a, t->row);
		struct connect_schema *field = connect_schema_copy(a, row->fields[t->columns[i].field].schema);
		field->is_optional = true;
		field->fallback = CONNECT_NULL_VALUE;
		row->fields[t->columns[i].field].schema = field;
	}
	if (row == NULL)
		return t;
	struct connect_pg_table *copy = memcpy(rk_arena_raw(a, sizeof *t), t, sizeof *t);
	copy->row = row;
	copy->envelope = connect_pg_envelope(src, a, t->envelope->name, row);
	return copy;
}

static bool
decode_field(struct connect_pg_source *src, const struct connect_pg_table *t, const struct connect_pg_column *c,
    struct rk_str text, bool is_key, struct connect_value *v)
{
	struct rk_arena *a = &src->session->context.arena;
	bool is_lossy = connect_pg_is_lossy(&c->codec, text);
	bool is_null = text.len == RK_STR_NULL.len || (is_lossy && c->codec.schema == c->codec.scalar);

	if (is_lossy && (is_key || !is_null || !src->options.drops_special_numbers))
		return connect_fail(src->error,
		    "The column %s.%s has NaN, an infinity, or an array with several dimensions or a lower bound other than 1, "
		    "which its schema cannot hold. For numbers, set decimal.handling.mode=string. Otherwise %s",
		    t->full_name.at, c->name, is_key ? "name other columns in message.key.columns" : "add it to column.exclude.list");
	if (is_null && !is_key && t->row->fields[c->field].schema->is_optional)
		*v = CONNECT_NULL_VALUE;
	else if (!connect_pg_decode(&c->codec, text, a, v))
		return connect_fail(src->error, "Cannot convert a value of the column %s.%s", t->full_name.at, c->name);
	if (c->rule != NULL && !is_key)
		connect_pg_rule_apply(c, text.len == CONNECT_PG_UNCHANGED, a, v);
	return true;
}

struct image {
	struct connect_pg_tuple tuple;
	struct connect_value key, row; /* both are null if the change has no such tuple */
	bool lacks_key;                /* the replica identity does not have all key columns */
};

static bool
decode_tuple(struct connect_pg_source *src, const struct connect_pg_table *t, struct connect_pg_tuple tuple,
    struct image *out)
{
	struct rk_arena *a = &src->session->context.arena;

	*out = (struct image){ .tuple = tuple };
	if (tuple.values == NULL)
		return true;
	if (tuple.count != t->count)
		return connect_fatal(src->error, "A row of %s.%s has %u columns instead of %u", t->schema.at, t->name.at,
		    tuple.count, t->count);
	out->row = connect_struct(a, t->row);
	out->key = t->key == NULL ? CONNECT_NULL_VALUE : connect_struct(a, t->key);
	for (uint32_t n = 0; n < t->count + (t->key == NULL ? 0 : t->key->field_count); n++) {
		uint32_t i = n < t->count ? n : t->key_columns[n - t->count];
		const struct connect_pg_column *c = &t->columns[i];
		if (n < t->count && c->field < 0)
			continue;
		if (!decode_field(src, t, c, tuple.values[i], n >= t->count,
		        n < t->count ? &out->row.items[c->field] : &out->key.items[n - t->count]))
			return false;
	}
	return true;
}

/* --- records */

struct headers {
	struct connect_header *at;
	uint32_t count;
};

static bool
emit(struct connect_pg_source *src, struct rk_str topic, struct connect_datum key, struct connect_datum value,
    struct headers headers)
{
	struct connect_record r = { topic, -1, -1, -1, key, value, headers.at, headers.count, false };

	return src->events.is_muted || connect_source_emit(src->session, &r);
}

/* The other key of a key change, if there is one; the context; and the marks of values that PostgreSQL did not send. */
static struct headers
event_headers(struct connect_pg_source *src, const struct connect_pg_table *t, const struct connect_header *other_key,
    bool lacks_key, struct connect_pg_tuple after)
{
	struct connect_datum yes = { connect_schema_primitive(CONNECT_BOOLEAN, false), connect_integer(CONNECT_BOOLEAN, 1) };
	struct rk_arena *a = &src->session->context.arena;
	struct headers all = { rk_arena_raw(a, (2 + rk_countof(src->events.headers) + after.count) * sizeof *all.at), 0 };

	if (other_key != NULL)
		all.at[all.count++] = *other_key;
	for (uint32_t i = 0; src->options.has_headers && i < rk_countof(src->events.headers); i++)
		all.at[all.count++] = src->events.headers[i];
	if (lacks_key) {
		all.at[all.count++] = (struct connect_header){ rk_lit(CONNECT_INCOMPLETE_KEY_HEADER), yes };
		rk_say_limited(&src->events.log_limit, host_clock_ms(), RK_WARN,
		    "Task %s: an event of %s.%s has an incomplete key. %s", src->session->id, t->schema.at, t->name.at,
		    t->missing_key_column != NULL
		        ? connect_print(a, "The column %s is generated, was renamed, or has no mapping. Name other columns in "
		              "message.key.columns.", t->missing_key_column)
		        : "The replica identity lacks a key column. Set REPLICA IDENTITY FULL on the table.");
	}
	for (uint32_t i = 0; i < after.count; i++) {
		const struct connect_pg_column *c = &t->columns[i];
		if (after.values[i].len != CONNECT_PG_UNCHANGED || c->field < 0)
			continue;
		if (connect_pg_placeholder(&c->codec, a).type == CONNECT_NULL)
			all.at[all.count++] =
			    (struct connect_header){ rk_arena_print(a, CONNECT_UNCHANGED_HEADER "%s", c->field_name), yes };
		if (other_key != NULL)
			rk_say_limited(&src->events.log_limit, host_clock_ms(), RK_WARN,
			    "Task %s: a key of %s.%s changed, and the event for the new key lacks the TOASTed value of %s. Set "
			    "REPLICA IDENTITY FULL on the table.",
			    src->session->id, t->schema.at, t->name.at, c->name);
	}
	return all;
}

/* Emits an event, and the tombstone that follows a delete. */
static bool
emit_event(struct connect_pg_source *src, const struct connect_pg_table *t, char op, struct image before,
    struct image after, const struct connect_header *other_key)
{
	int64_t now_ns = host_wall_ns();
	struct connect_value fields[] = { before.row, after.row, source_value(src, t->schema, t->name), CONNECT_NULL_VALUE,
		connect_string((struct rk_str){ &op, 1 }), int64_value(now_ns / 1000000), int64_value(now_ns / 1000),
		int64_value(now_ns) };
	struct connect_datum value = { t->envelope, { CONNECT_STRUCT, .items = fields, .schema = t->envelope } };
	struct connect_datum key = { op == 't' ? NULL : t->key, op == 'd' ? before.key : after.key };

	if (strchr(src->options.skipped, op) != NULL)
		return true;
	fields[3] = op == 'r' ? CONNECT_NULL_VALUE : count_event(src, t->full_name);
	bool lacks_key = op != 't' && (t->missing_key_column != NULL || (op == 'd' && before.lacks_key));
	struct headers headers = event_headers(src, t, other_key, lacks_key, after.tuple);
	if (!emit(src, t->topic, key, value, headers))
		return false;
	return op != 'd' || !src->options.has_tombstones || emit(src, t->topic, key, (struct connect_datum){ 0 }, headers);
}

static bool
has_old_key(const struct connect_pg_table *t, const struct connect_pg_message *m)
{
	bool has = m->old.values != NULL && t->key != NULL;

	for (uint32_t i = 0; has && m->flag && i < t->key->field_count; i++)
		has = m->old.values[t->key_columns[i]].len >= 0;
	return has;
}

static bool
skip_bad_row(struct connect_pg_source *src)
{
	if (!src->options.skips_bad_rows || src->error->retriable || src->error->is_fatal)
		return false;
	connect_session_count(src->session, CONNECT_METRIC_FAILED);
	connect_session_count(src->session, CONNECT_METRIC_SKIPPED);
	rk_say(RK_WARN, "Task %s skips a row, as event.processing.failure.handling.mode says: %s", src->session->id,
	    src->error->text);
	return true;
}

bool
connect_pg_emit_change(struct connect_pg_source *src, const struct connect_pg_table *t, char op,
    const struct connect_pg_message *m, bool skip_if_single)
{
	struct image old, new, none = { 0 };

	for (uint32_t i = 0; i < m->new.count && i < m->old.count; i++)
		if (m->new.values[i].len == CONNECT_PG_UNCHANGED && m->old.values[i].len >= 0)
			m->new.values[i] = m->old.values[i];
	t = table_for(src, t, m);
	if (!decode_tuple(src, t, m->old, &old) || !decode_tuple(src, t, m->new, &new))
		return skip_bad_row(src);
	old.lacks_key = t->key != NULL && !has_old_key(t, m);
	if (op == 'u' && !old.lacks_key && !connect_value_equal(old.key, new.key))
		return emit_event(src, t, 'd', old, none,
		           &(struct connect_header){ rk_lit("__debezium.newkey"), { t->key, new.key } })
		    && emit_event(src, t, 'c', none, new,
		        &(struct connect_header){ rk_lit("__debezium.oldkey"), { t->key, old.key } });
	if (op == 'u' && src->options.skips_unchanged && connect_value_equal(old.row, new.row))
		return true;
	src->events.is_muted |= skip_if_single && (op != 'd' || !src->options.has_tombstones);
	return emit_event(src, t, op, old, new, NULL);
}

bool
connect_pg_emit_message(struct connect_pg_source *src, const struct connect_pg_message *m)
{
	const struct connect_pg_events *e = &src->events;
	struct rk_arena *a = &src->session->context.arena;
	struct connect_value message[] = { connect_string(rk_str_of(m->name)),
		connect_pg_binary(&src->options.modes, m->content, a) };
	struct connect_value values[] = { connect_string(rk_lit("m")), int64_value(host_wall_ns() / 1000000),
		source_value(src, rk_lit(""), rk_lit("")), CONNECT_NULL_VALUE,
		struct_value(src, e->message_value->fields[4].schema, message, sizeof message) };
	bool passes;

	if (!connect_pg_filter_passes(src->options.messages, m->name, &passes, src->error))
		return false;
	if (passes)
		values[3] = count_event(src, rk_lit("LOGICAL_DECODING_MESSAGE"));
	return !passes
	    || emit(src, rk_arena_print(a, "%s.message", src->options.prefix),
	        (struct connect_datum){ e->message_key, struct_value(src, e->message_key, message, sizeof *message) },
	        (struct connect_datum){ e->message_value, struct_value(src, e->message_value, values, sizeof values) },
	        (struct headers){ 0 });
}

bool
connect_pg_emit_heartbeat(struct connect_pg_source *src)
{
	const struct connect_pg_events *e = &src->events;
	struct connect_value name = connect_string(rk_str_of(src->options.prefix)),
	                     now = int64_value(host_wall_ns() / 1000000);

	connect_context_next(&src->session->context);
	return emit(src, rk_str_of(src->options.heartbeat_topic),
	    (struct connect_datum){ e->heartbeat_key, struct_value(src, e->heartbeat_key, &name, sizeof name) },
	    (struct connect_datum){ e->heartbeat_value, struct_value(src, e->heartbeat_value, &now, sizeof now) },
	    (struct headers){ 0 });
}

bool
connect_pg_notify(struct connect_pg_source *src, const char *id, const char *type, const char *const *data)
{
	const struct connect_pg_events *e = &src->events;
	struct rk_arena *a = &src->session->context.arena;
	struct connect_value *items = NULL;
	uint32_t count = 0;

	if (src->options.notification_topic == NULL)
		return true;
	for (; data != NULL && *data != NULL; data++)
		connect_append(a, items, count) = connect_string(rk_str_of(*data));
	connect_append(a, items, count) = connect_string(rk_lit("connector_name"));
	connect_append(a, items, count) = connect_string(rk_str_of(src->options.prefix));
	const struct connect_value values[] = { connect_string(rk_str_of(id != NULL && *id != '\0' ? id : new_uuid(a))),
		connect_string(rk_str_of(type)), connect_string(rk_str_of(id == NULL ? "Initial Snapshot" : "Incremental Snapshot")),
		{ CONNECT_MAP, .items = items, .count = count / 2 }, int64_value(host_wall_ns() / 1000000) };
	return emit(src, rk_str_of(src->options.notification_topic),
	    (struct connect_datum){ e->notification_key, struct_value(src, e->notification_key, values, sizeof *values) },
	    (struct connect_datum){ e->notification_value, struct_value(src, e->notification_value, values, sizeof values) },
	    (struct headers){ 0 });
}

/* --- the boundaries of transactions */

void
connect_pg_tally_begin(struct connect_pg_source *src, uint64_t lsn)
{
	struct connect_pg_tally *t = &src->events.tally;

	if (src->options.transaction_topic == NULL)
		return;
	rk_arena_reset(&t->arena);
	*t = (struct connect_pg_tally){ t->arena, .begin_lsn = lsn, .is_open = true,
		.is_announced = src->cursor.is_skipping && src->cursor.xid == src->cursor.position.xid };
	t->tables = rk_set_make(&t->arena, 0);
}

static bool
emit_boundary(struct connect_pg_source *src, const char *status, uint64_t lsn, struct connect_value total,
    struct connect_value tables)
{
	const struct connect_pg_events *e = &src->events;
	const struct connect_value id = transaction_id(src, lsn),
	    values[] = { connect_string(rk_str_of(status)), id, total, tables, int64_value(src->cursor.time_us / 1000) };

	return emit(src, rk_str_of(src->options.transaction_topic),
	    (struct connect_datum){ e->boundary_key, struct_value(src, e->boundary_key, &id, sizeof id) },
	    (struct connect_datum){ e->boundary_value, struct_value(src, e->boundary_value, values, sizeof values) },
	    (struct headers){ 0 });
}

bool
connect_pg_emit_begin(struct connect_pg_source *src)
{
	struct connect_pg_tally *t = &src->events.tally;

	if (!t->is_open || t->is_announced)
		return true;
	t->is_announced = true;
	struct connect_value none = CONNECT_NULL_VALUE;
	return emit_boundary(src, "BEGIN", t->begin_lsn, none, none);
}

bool
connect_pg_emit_end(struct connect_pg_source *src, uint64_t lsn)
{
	const struct connect_schema *table = src->events.boundary_value->fields[3].schema->values;
	struct connect_pg_tally *t = &src->events.tally;

	if (!t->is_open)
		return true;
	if (!connect_pg_emit_begin(src))
		return false;
	struct connect_value tables = connect_container(&t->arena, CONNECT_ARRAY, t->count / 2);
	const struct connect_value *pairs = connect_pg_in_hash_order(t->counts, tables.count, &t->arena);
	for (uint32_t i = 0; i < tables.count; i++)
		tables.items[i] = struct_value(src, table, &pairs[2 * i], 2 * sizeof *pairs);
	t->is_open = false;
	return emit_boundary(src, "END", lsn, int64_value(t->total), tables);
}
