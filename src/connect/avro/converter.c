/* converter.c - io.confluent.connect.avro.AvroConverter.
 *
 * The converter's own cache has readers by ID and topic, and writers by subject and schema text. It outlives the
 * context's cache, and serves equal schemas that are built for each record, because a miss costs a request. The
 * context's cache only leads from a schema and a topic to the writer. */
#include "src/connect/avro/avro.h"
#include "src/host/connect/system.h"
#include "src/host/registry/registry.h"

enum { CACHE_MAX = 128 << 20, PROBE_MS = 3000, LAG_MS = 5000, FORGET_MS = 600000 };
enum strategy { BY_TOPIC, BY_RECORD, BY_TOPIC_AND_RECORD };

struct entry {
	struct rk_node node;
	struct rk_str key;
	char prefix[RK_AVRO_ID_BYTES];
	const struct connect_avro_writer *writer;
	const struct connect_avro_reader *reader;
	int64_t missing_since_ms; /* without a reader: since when the registry lacks the ID; 0: it has not said so */
};

struct shortcut {
	uint64_t schema_id, generation;
	struct rk_str topic;
	const struct entry *entry;
};

struct converter {
	struct connect_avro_options options;
	struct host_registry registry;
	bool is_key, uses_latest;
	enum strategy strategy;
	int flags;        /* for host_registry_identify */
	int32_t fixed_id; /* -1: none */
	int64_t ttl_ms;   /* of the cache; negative: unlimited */

	struct rk_arena cache;
	struct rk_map entries;
	uint64_t generation; /* of the cache */
	int64_t expires_ms;
};

/* --- the cache */

static void
clear(void *state)
{
	struct converter *v = state;

	rk_map_free(&v->entries);
	v->entries = (struct rk_map){ 0 };
	rk_arena_free(&v->cache);
	v->generation++;
}

/* After a miss, there is room for a new entry. */
static struct entry *
find(struct converter *v, struct rk_str key)
{
	for (struct rk_node *n = rk_map_first(&v->entries, rk_hash(key.at, (size_t)key.len, 0)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct entry, node)->key, key))
			return rk_of(n, struct entry, node);
	if (v->cache.used > CACHE_MAX)
		clear(v);
	return NULL;
}

static struct entry *
add(struct converter *v, struct rk_str key, struct entry contents)
{
	struct entry *e = connect_new(&v->cache, struct entry);

	*e = contents;
	e->key = rk_arena_str(&v->cache, key);
	rk_map_add(&v->entries, &e->node, rk_hash(key.at, (size_t)key.len, 0));
	return e;
}

/* --- the registry */

static struct host_registry *
registry_for(struct converter *v, const struct connect_context *c)
{
	v->registry.keep_waiting = c->keep_waiting;
	v->registry.arg = c->waiter;
	return &v->registry;
}

static bool
registry_error(const struct host_registry *r, struct connect_error *e)
{
	return (r->fault == HOST_REGISTRY_UNAVAILABLE ? connect_retry : connect_fatal)(e, "%s", r->why);
}

static const char *
topic_subject(const struct converter *v, struct connect_context *c)
{
	return connect_print(&c->arena, "%.*s-%s", c->topic.len, c->topic.at, v->is_key ? "key" : "value");
}

/* --- encoding */

static const char *
subject_of(const struct converter *v, struct connect_context *c, const struct connect_schema *s)
{
	if (v->strategy == BY_TOPIC)
		return topic_subject(v, c);
	if (s != NULL && s->type != CONNECT_STRUCT) {
		connect_fatal(&c->error, "The subject name strategy needs a struct, not %s", connect_type_name(s->type));
		return NULL;
	}
	const char *name = s == NULL ? CONNECT_AVRO_ANYTHING
	    : s->name == NULL        ? CONNECT_AVRO_UNNAMED
	                             : connect_avro_name(&v->options, &c->arena, s->name, true);
	return v->strategy == BY_RECORD ? name : connect_print(&c->arena, "%.*s-%s", c->topic.len, c->topic.at, name);
}

static bool
choose_schema(struct converter *v, struct connect_context *c, const char *subject, struct rk_str text,
    struct rk_arena *a, struct host_registry_schema *chosen)
{
	struct host_registry *r = registry_for(v, c);
	struct rk_avro_parser parser;
	char id[RK_AVRO_ID_BYTES] = { 0 };

	rk_put32(id + 1, (uint32_t)v->fixed_id);
	if (v->fixed_id >= 0)
		return host_registry_by_id(r, (struct rk_str){ id, sizeof id }, subject, a, chosen) || registry_error(r, &c->error);
	if (v->uses_latest)
		return host_registry_latest(r, subject, a, chosen) || registry_error(r, &c->error);
	rk_avro_parser_init(&parser, a);
	if ((chosen->type = rk_avro_parse(&parser, text)) == NULL)
		return connect_fatal(&c->error, "It is not a valid Avro schema: %s", parser.why);
	return host_registry_identify(r, subject, text, v->flags, a, &chosen->id) || registry_error(r, &c->error);
}

/* Different schemas can have the same text, such as a map and an array of entries. A writer depends on these types. */
static void
put_shape(struct connect_buffer *b, const struct connect_schema *s)
{
	if (s == NULL)
		return;
	connect_put_char(b, (char)s->type);
	connect_avro_put_long(b, s->field_count);
	for (uint32_t i = 0; i < s->field_count; i++)
		put_shape(b, s->fields[i].schema);
	put_shape(b, s->keys);
	put_shape(b, s->values);
}

static const struct entry *
load_writer(struct converter *v, struct connect_context *c, const struct connect_schema *s)
{
	struct rk_str text = connect_avro_describe(&v->options, c, s);
	const char *subject = text.len < 0 ? NULL : subject_of(v, c, s);
	struct connect_buffer b = { 0 };

	if (subject == NULL)
		return NULL;
	connect_put(&b, subject, strlen(subject) + 1);
	connect_put_str(&b, text);
	put_shape(&b, s);
	struct rk_str key = connect_buffer_finish(&b, &c->arena);
	const struct entry *known = find(v, key);
	if (known != NULL)
		return known;

	struct rk_arena a = { .limit = RK_AVRO_SCHEMA_MEMORY };
	struct host_registry_schema chosen = { 0 };
	struct entry e = { 0 };
	if (choose_schema(v, c, subject, text, &a, &chosen))
		e.writer = connect_avro_writer_new(&v->options, c, s, chosen.type, &v->cache);
	rk_arena_free(&a);
	rk_put32(e.prefix + 1, (uint32_t)chosen.id);
	if (e.writer == NULL)
		connect_wrap(&c->error, "Subject %.300s", subject);
	return e.writer == NULL ? NULL : add(v, key, e);
}

static const struct entry *
writer_for(struct converter *v, struct connect_context *c, const struct connect_schema *s)
{
	uint64_t id = s == NULL ? 0 : s->id;
	const void **slot = connect_context_slot(c, v, id << 32 ^ rk_crc32c(0, c->topic.at, (size_t)c->topic.len));
	const struct shortcut *known = *slot;

	if (v->ttl_ms >= 0 && host_clock_ms() >= v->expires_ms) {
		clear(v);
		v->expires_ms = host_clock_ms() + v->ttl_ms;
	}
	if (known != NULL && known->schema_id == id && known->generation == v->generation && rk_str_eq(known->topic, c->topic))
		return known->entry;
	/* Retries during a long outage must not add to the record's memory. */
	struct rk_arena record = c->arena;
	c->arena = CONNECT_ARENA;
	const struct entry *e = load_writer(v, c, s);
	rk_arena_free(&c->arena);
	c->arena = record;
	if (e != NULL) {
		struct shortcut *shortcut = connect_new(&c->cache, struct shortcut);
		*shortcut = (struct shortcut){ id, v->generation, rk_arena_str(&c->cache, c->topic), e };
		*slot = shortcut;
	}
	return e;
}

static bool
encode(void *state, struct connect_context *c, struct connect_datum d, struct connect_buffer *b, bool *is_null)
{
	struct converter *v = state;

	*is_null = d.value.type == CONNECT_NULL;
	if (*is_null)
		return d.schema == NULL || d.schema->is_optional || connect_fail(&c->error, "Null value for a required schema");
	if (c->topic.len <= 0 || c->topic.len > 249)
		return connect_fail(&c->error, "A topic name must have 1 to 249 characters");
	const struct entry *e = writer_for(v, c, d.schema);
	if (e == NULL)
		return connect_wrap(&c->error, "Cannot get the Avro schema for topic %.*s", CONNECT_SHOWN(c->topic));
	connect_put(b, e->prefix, sizeof e->prefix);
	return connect_avro_encode(&v->options, e->writer, d, b, &c->error);
}

/* --- decoding */

/* An unknown ID is first retried, because a registry's replica may lag. Later records ask again, because the next
 * schema may get that ID. */
static bool
load_reader(struct converter *v, struct connect_context *c, struct rk_str id, struct entry *e)
{
	struct host_registry *r = registry_for(v, c);
	struct rk_arena a = { .limit = RK_AVRO_SCHEMA_MEMORY };
	struct host_registry_schema schema;

	if (host_registry_by_id(r, id, v->strategy == BY_TOPIC ? topic_subject(v, c) : NULL, &a, &schema)) {
		if ((e->reader = connect_avro_reader_new(&v->options, c, schema.type, &v->cache)) == NULL)
			connect_fatal(&c->error, "%s", c->error.text);
	} else if (r->fault == HOST_REGISTRY_MISSING) {
		int64_t now_ms = host_clock_ms();
		if (e->missing_since_ms == 0 || now_ms - e->missing_since_ms > FORGET_MS)
			e->missing_since_ms = now_ms;
		(now_ms - e->missing_since_ms < LAG_MS ? connect_retry : connect_fail)(&c->error, "%s", r->why);
	} else {
		registry_error(r, &c->error);
	}
	rk_arena_free(&a);
	return e->reader != NULL;
}

/* The topic selects the registry's context, and each context has its own IDs. */
static struct entry *
reader_entry(struct converter *v, struct connect_context *c, struct rk_str id)
{
	char *bytes = connect_alloc(&c->arena, (size_t)(id.len + c->topic.len), 1);
	struct rk_str key = { bytes, id.len + c->topic.len };

	memcpy(mempcpy(bytes, id.at, (size_t)id.len), c->topic.at, (size_t)c->topic.len);
	struct entry *e = find(v, key);
	if (e != NULL && e->reader == NULL && v->cache.used > CACHE_MAX) {
		clear(v);
		e = NULL;
	}
	return e != NULL ? e : add(v, key, (struct entry){ 0 });
}

static bool
decode(void *state, struct connect_context *c, struct rk_str bytes, struct connect_datum *d)
{
	struct converter *v = state;
	struct rk_avro_frame frame;
	char id[RK_AVRO_ID_TEXT];

	*d = (struct connect_datum){ 0 };
	if (bytes.len < 0)
		return true;
	if (!rk_avro_unframe(bytes, c->header(c->message, v->is_key ? RK_AVRO_KEY_HEADER : RK_AVRO_VALUE_HEADER), &frame))
		return connect_fail(&c->error, "Unknown magic byte: the data does not start with a schema ID, so it is not Avro");
	struct entry *e = reader_entry(v, c, frame.id);
	if (e->reader == NULL && !load_reader(v, c, frame.id, e))
		return connect_wrap(&c->error, "Cannot load schema %s for topic %.*s", rk_avro_id_text(frame.id, id),
		    CONNECT_SHOWN(c->topic));
	return connect_avro_decode(e->reader, c, frame.datum, d)
	    || connect_wrap(&c->error, "Cannot decode the data with schema %s", rk_avro_id_text(frame.id, id));
}

/* --- the plugin */

static const char *
client_value(const void *arg, const char *key)
{
	const struct connect_config *config = arg;

	return cmd_props_get(config->props, connect_print(config->arena, "%s%s", config->prefix, key));
}

static void *
create(const struct connect_plugin *plugin, const struct connect_config *k, struct connect_problems *problems)
{
	struct converter *v = connect_new(k->arena, struct converter);
	const char *invalid = host_registry_init(&v->registry, k->arena, client_value, k);
	bool registers = connect_config_true(k, "auto.register.schemas");

	if (strcmp(k->prefix, "header.converter.") == 0) {
		connect_problem(problems, "header.converter", "%s cannot convert headers.", plugin->name);
		return NULL;
	}
	if (invalid != NULL) {
		connect_problem(problems, connect_print(k->arena, "%s%s", k->prefix, invalid), "%s%s.", k->prefix, v->registry.why);
		return NULL;
	}
	v->cache = CONNECT_ARENA;
	v->is_key = rk_after_prefix(k->prefix, "key.converter.") != NULL;
	v->strategy = connect_config_choice(k, v->is_key ? "key.subject.name.strategy" : "value.subject.name.strategy");
	v->flags = (registers ? HOST_REGISTRY_REGISTER : 0)
	    | (connect_config_true(k, "normalize.schemas") ? HOST_REGISTRY_NORMALIZE : 0);
	v->fixed_id = registers ? -1 : (int32_t)connect_config_int(k, "use.schema.id");
	v->uses_latest = !registers && v->fixed_id < 0 && connect_config_true(k, "use.latest.version");
	v->ttl_ms = v->uses_latest ? 1000 * connect_config_int(k, "latest.cache.ttl.sec") : -1;
	v->options = (struct connect_avro_options){
		.has_metadata = connect_config_true(k, "connect.meta.data"),
		.is_enhanced = connect_config_true(k, "enhanced.avro.schema.support"),
		.scrubs_names = connect_config_true(k, "scrub.invalid.names"),
		.has_optional_keys = connect_config_true(k, "allow.optional.map.keys"),
		.keeps_nulls = connect_config_true(k, "ignore.default.for.nullables"),
		.may_drop_fields =
		    !connect_config_true(k, v->uses_latest ? "latest.compatibility.strict" : "id.compatibility.strict"),
	};
	return v;
}

static bool
probe(void *state, struct connect_error *e)
{
	struct host_registry r = ((struct converter *)state)->registry;

	r.limit_ms = rk_min(r.limit_ms, PROBE_MS);
	return host_registry_check(&r) || registry_error(&r, e);
}

static const struct connect_converter_ops ops = { create, encode, decode, probe, clear };
const struct connect_plugin connect_avro_converters[] = {
	{ "io.confluent.connect.avro.AvroConverter", CONNECT_CONVERTER, connect_avro_keys, .ops = &ops },
	{ 0 }
};
