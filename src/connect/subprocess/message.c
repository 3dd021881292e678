/* message.c - the lines of the subprocess protocol. Data and schemas have the form that JsonConverter gives them. */
#include "src/connect/subprocess/subprocess.h"

enum { HEADERS_MAX = 10000 };

static const struct connect_json_options options = { .use_defaults = false };

static bool
read_datum(struct connect_context *c, struct rk_str line, const struct rk_json *j, const char *name,
    const char *schema_name, struct connect_datum *d)
{
	const struct rk_json *schema = rk_json_get(j, schema_name);

	*d = (struct connect_datum){ 0 };
	return ((schema == NULL || connect_json_cached_schema(c, connect_json_source(line, schema), &d->schema))
	           && connect_json_to_datum(options, c, rk_json_get(j, name), d))
	    || connect_wrap(&c->error, "Invalid %s", name);
}

/* A missing or null member gives -1. */
static bool
read_number(struct connect_context *c, const struct rk_json *j, const char *name, int64_t most, int64_t *n)
{
	*n = -1;
	return rk_json_get(j, name) == NULL || connect_json_is(rk_json_get(j, name), RK_JSON_NULL)
	    || (connect_json_int(j, name, n) && *n >= 0 && *n <= most)
	    || connect_fail(&c->error, "The %s must be an integer that is not negative", name);
}

static bool
read_record(struct connect_context *c, struct rk_str line, const struct rk_json *j, struct connect_record *r)
{
	const struct rk_json *headers = rk_json_get(j, "headers");
	int64_t partition;

	if ((r->topic = rk_json_text(j, "topic")).len < 0)
		return connect_fail(&c->error, "A record needs a topic");
	if (!read_number(c, j, "partition", INT32_MAX, &partition)
	    || !read_number(c, j, "timestamp", INT64_MAX, &r->timestamp_ms)
	    || !read_datum(c, line, j, "key", "key_schema", &r->key)
	    || !read_datum(c, line, j, "value", "value_schema", &r->value))
		return false;
	r->partition = (int32_t)partition;
	if (headers != NULL && (headers->kind != RK_JSON_ARRAY || headers->count > HEADERS_MAX))
		return connect_fail(&c->error, "The headers must be an array of at most %d objects", HEADERS_MAX);
	struct connect_header *all = connect_alloc(&c->arena, rk_json_item_count(headers), sizeof *all);
	r->headers = all;
	for (const struct rk_json *h = rk_json_items(headers); h != NULL; h = h->next, r->header_count++) {
		if ((all[r->header_count].name = rk_json_text(h, "name")).len < 0)
			return connect_fail(&c->error, "A header needs a name");
		if (!connect_json_to_value(options, &c->arena, NULL, rk_json_get(h, "value"), &all[r->header_count].datum.value,
		        &c->error))
			return false;
	}
	return true;
}

bool
connect_message_read(struct connect_context *c, struct rk_str line, struct connect_message *m)
{
	const struct rk_json *j = connect_json_parse(&c->arena, line, &c->error);
	const struct rk_json *partition = rk_json_get(j, "partition"), *offset = rk_json_get(j, "offset");
	struct rk_str type = rk_json_text(j, "type"), text = rk_json_text(j, "message");

	*m = (struct connect_message){ .type = CONNECT_MESSAGE_RECORD };
	if (j == NULL)
		return false;
	if (rk_str_is(type, "record"))
		return read_record(c, line, j, &m->record);
	if (rk_str_is(type, "checkpoint")) {
		if (!connect_json_is(partition, RK_JSON_OBJECT) || !connect_json_is(offset, RK_JSON_OBJECT))
			return connect_fail(&c->error, "A checkpoint needs the objects partition and offset");
		*m = (struct connect_message){ CONNECT_MESSAGE_CHECKPOINT, .partition = connect_json_source(line, partition),
			.offset = connect_json_source(line, offset) };
	} else if (rk_str_is(type, "flushed")) {
		m->type = CONNECT_MESSAGE_FLUSHED;
	} else if (rk_str_is(type, "error")) {
		m->type = CONNECT_MESSAGE_ERROR;
		(connect_json_true(j, "retriable") ? connect_retry : connect_fail)(&c->error, "%s",
		    text.len > 0 ? text.at : "no message");
	} else {
		return connect_fail(&c->error, "The type of a message must be record, checkpoint, flushed or error");
	}
	return true;
}

static bool
put_datum(struct connect_context *c, struct connect_buffer *b, bool is_key, struct connect_datum d)
{
	connect_put_member(b, is_key ? "key_schema" : "value_schema");
	if (!connect_json_put_schema(&options, c, d.schema, b))
		return false;
	connect_put_member(b, is_key ? "key" : "value");
	return connect_json_put_value(options, d, b, &c->error);
}

bool
connect_message_put_record(struct connect_context *c, const struct connect_record *r, struct connect_buffer *b)
{
	size_t start = b->len;

	connect_put_object(b, NULL);
	connect_put_member_text(b, "type", "record");
	connect_put_member_str(b, "topic", r->topic);
	connect_put_member_int(b, "partition", r->partition);
	connect_put_member_int(b, "offset", r->offset);
	if (r->timestamp_ms >= 0)
		connect_put_member_int(b, "timestamp", r->timestamp_ms);
	bool good = put_datum(c, b, true, r->key) && put_datum(c, b, false, r->value);
	connect_put_array(b, "headers");
	for (uint32_t i = 0; good && i < r->header_count; i++) {
		connect_put_object(b, NULL);
		connect_put_member_str(b, "name", r->headers[i].name);
		connect_put_member(b, "value");
		good = connect_json_put_value(options, r->headers[i].datum, b, &c->error);
		connect_put_char(b, '}');
	}
	connect_put_text(b, "]}\n");
	b->len = good ? b->len : start;
	return good;
}
