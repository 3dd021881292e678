/* converters.c - the converters for strings, bytes, numbers and headers, and the table of this folder's converters. */
#include "src/connect/data/converter.h"
#include "src/connect/data/text.h"

/* The state is the plugin, whose variant is the type of its values. */
static void *
create(const struct connect_plugin *plugin, const struct connect_config *config, struct connect_problems *problems)
{
	(void)config, (void)problems;
	return (void *)plugin;
}

static enum connect_type
type_of(const void *state)
{
	return (enum connect_type)((const struct connect_plugin *)state)->variant;
}

static bool
encode_string(void *state, struct connect_context *c, struct connect_datum d, struct connect_buffer *b, bool *is_null)
{
	(void)state, (void)c;
	*is_null = d.value.type == CONNECT_NULL;
	if (!*is_null)
		connect_put_java_text(b, d.value);
	return true;
}

static bool
decode_text(void *state, struct connect_context *c, struct rk_str bytes, struct connect_datum *d)
{
	(void)c;
	d->schema = connect_schema_primitive(type_of(state), true);
	d->value = type_of(state) == CONNECT_STRING ? connect_string(bytes) : connect_bytes(bytes);
	return true;
}

static int32_t
width_of(enum connect_type type)
{
	return type == CONNECT_BOOLEAN                         ? 1
	    : type == CONNECT_INT16                            ? 2
	    : type == CONNECT_INT32 || type == CONNECT_FLOAT32 ? 4
	                                                       : 8;
}

static bool
encode_binary(void *state, struct connect_context *c, struct connect_datum d, struct connect_buffer *b, bool *is_null)
{
	enum connect_type type = type_of(state);
	bool checks_schema = d.schema != NULL && (type == CONNECT_BYTES || type == CONNECT_BOOLEAN);
	uint8_t bytes[8];

	*is_null = d.value.type == CONNECT_NULL;
	if ((!*is_null && d.value.type != type) || (checks_schema && d.schema->type != type))
		return connect_fail(&c->error, "%s converts only %s, not %s", ((const struct connect_plugin *)state)->name,
		    connect_type_name(type), connect_type_name(*is_null ? d.schema->type : d.value.type));
	if (*is_null)
		return true;
	if (type == CONNECT_BYTES) {
		connect_put_str(b, d.value.text);
		return true;
	}
	union { float real; uint32_t bits; } single = { .real = type == CONNECT_FLOAT32 ? (float)d.value.real : 0 };
	rk_put64(bytes, type == CONNECT_FLOAT32 ? single.bits : (uint64_t)d.value.integer);
	connect_put(b, bytes + 8 - width_of(type), (size_t)width_of(type));
	return true;
}

static bool
decode_number(void *state, struct connect_context *c, struct rk_str bytes, struct connect_datum *d)
{
	enum connect_type type = type_of(state);
	uint8_t padded[8] = { 0 };

	*d = (struct connect_datum){ connect_schema_primitive(type, true), CONNECT_NULL_VALUE };
	if (bytes.len < 0)
		return true;
	if (bytes.len != width_of(type) || (type == CONNECT_BOOLEAN && (uint8_t)bytes.at[0] > 1))
		return connect_fail(&c->error, "The %d bytes are not a value of type %s", bytes.len, connect_type_name(type));
	memcpy(padded + 8 - bytes.len, bytes.at, (size_t)bytes.len);
	union { uint32_t bits; float real; } single = { .bits = rk_get32(padded + 4) };
	d->value = type == CONNECT_FLOAT32 ? connect_real(type, single.real)
	                                   : connect_integer(type, connect_narrow(type, (int64_t)rk_get64(padded)));
	return true;
}

static bool
encode_header(void *state, struct connect_context *c, struct connect_datum d, struct connect_buffer *b, bool *is_null)
{
	(void)state, (void)c;
	*is_null = d.value.type == CONNECT_NULL;
	if (!*is_null)
		connect_put_header_text(b, d.value);
	return true;
}

static bool
decode_header(void *state, struct connect_context *c, struct rk_str bytes, struct connect_datum *d)
{
	(void)state;
	*d = connect_header_text_parse(&c->arena, bytes);
	return true;
}

static const struct connect_converter_ops string_ops = { create, encode_string, .decode = decode_text };
static const struct connect_converter_ops bytes_ops = { create, encode_binary, .decode = decode_text };
static const struct connect_converter_ops number_ops = { create, encode_binary, .decode = decode_number };
static const struct connect_converter_ops header_ops = { create, encode_header, .decode = decode_header };

static const struct connect_key string_keys[] = { CONNECT_UNSUPPORTED("converter.encoding", "UTF-8, UTF8"), { 0 } };

#define PLAIN(simple_name, functions, type) { "org.apache.kafka.connect.converters." simple_name, CONNECT_CONVERTER, \
	.ops = &(functions), .variant = (type) }
const struct connect_plugin connect_converters[] = {
	PLAIN("BooleanConverter", number_ops, CONNECT_BOOLEAN),
	PLAIN("ByteArrayConverter", bytes_ops, CONNECT_BYTES),
	PLAIN("DoubleConverter", number_ops, CONNECT_FLOAT64),
	PLAIN("FloatConverter", number_ops, CONNECT_FLOAT32),
	PLAIN("IntegerConverter", number_ops, CONNECT_INT32),
	PLAIN("LongConverter", number_ops, CONNECT_INT64),
	PLAIN("ShortConverter", number_ops, CONNECT_INT16),
	{ "org.apache.kafka.connect.json.JsonConverter", CONNECT_CONVERTER, connect_json_keys,
	    .ops = &connect_json_converter },
	{ "org.apache.kafka.connect.storage.StringConverter", CONNECT_CONVERTER, string_keys, &string_ops,
	    .variant = CONNECT_STRING },
	{ "org.apache.kafka.connect.storage.SimpleHeaderConverter", CONNECT_HEADER_CONVERTER, .ops = &header_ops },
	{ "io.debezium.converters.BinaryDataConverter", CONNECT_CONVERTER, connect_binary_keys,
	    .ops = &connect_binary_converter },
	{ 0 }
};
