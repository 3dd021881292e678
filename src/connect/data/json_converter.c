/* json_converter.c - org.apache.kafka.connect.json.JsonConverter. */
#include "base/formats/escape.h"
#include "src/connect/data/converter.h"

const struct connect_key connect_json_keys[] = {
	{ "schemas.enable", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether each message contains its schema." },
	{ "decimal.format", CONNECT_KEY_STRING, "BASE64", .doc = "How decimals are written.", .choices = "BASE64, NUMERIC" },
	{ "replace.null.with.default", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether a null becomes its field's default. If it is not set, only omitted and required fields get it." },
	{ "schema.content", CONNECT_KEY_STRING, .doc = "For sinks: the schema of all messages, which then contain none." },
	{ 0 }
};

struct converter {
	struct connect_json_options options;
	bool has_envelope;
	const struct connect_schema *fixed_schema;
};

static void *
create(const struct connect_plugin *plugin, const struct connect_config *config, struct connect_problems *problems)
{
	struct converter *v = connect_new(config->arena, struct converter);
	struct connect_error e;

	(void)plugin;
	v->has_envelope = connect_config_true(config, "schemas.enable");
	v->options.use_defaults = connect_config_true(config, "replace.null.with.default");
	v->options.fills_gaps = !connect_config_has(config, "replace.null.with.default");
	v->options.numeric_decimals = connect_config_is(config, "decimal.format", "NUMERIC");
	if (!v->has_envelope || !connect_config_has(config, "schema.content"))
		return v;
	const struct rk_json *j =
	    connect_json_parse(config->arena, rk_str_of(connect_config_text(config, "schema.content")), &e);
	if (j != NULL && connect_json_to_schema(config->arena, j, &v->fixed_schema, &e))
		return v;
	connect_config_invalid(config, problems, "schema.content", "%s", e.text);
	return NULL;
}

static bool
encode(void *state, struct connect_context *c, struct connect_datum d, struct connect_buffer *b, bool *is_null)
{
	struct converter *v = state;

	*is_null = d.schema == NULL && d.value.type == CONNECT_NULL;
	if (*is_null)
		return true;
	if (!v->has_envelope)
		return connect_json_put_value(v->options, d, b, &c->error);
	connect_put_char(b, '{');
	connect_put_member(b, "schema");
	if (!connect_json_put_schema(&v->options, c, d.schema, b))
		return false;
	connect_put_member(b, "payload");
	if (!connect_json_put_value(v->options, d, b, &c->error))
		return false;
	connect_put_char(b, '}');
	return true;
}

static bool
decode(void *state, struct connect_context *c, struct rk_str bytes, struct connect_datum *d)
{
	struct converter *v = state;

	*d = (struct connect_datum){ v->fixed_schema, CONNECT_NULL_VALUE };
	if (bytes.len < 0 || (!v->has_envelope && rk_str_trim(bytes).len == 0)) {
		d->schema = NULL;
		return true;
	}
	if (rk_str_has_prefix(bytes, rk_lit("\xef\xbb\xbf")))
		bytes = rk_str_from(bytes, 3);
	const struct rk_json *j = connect_json_parse(&c->arena, bytes, &c->error);
	if (j == NULL)
		return false;
	if (v->has_envelope && v->fixed_schema == NULL) {
		const struct rk_json *schema = rk_json_get(j, "schema"), *payload = rk_json_get(j, "payload");
		if (schema == NULL || payload == NULL || j->count != 2)
			return connect_fail(&c->error,
			    "JsonConverter with schemas.enable requires \"schema\" and \"payload\" fields and no others. For plain "
			    "JSON, set schemas.enable=false in the converter's configuration");
		if (!connect_json_cached_schema(c, connect_json_source(bytes, schema), &d->schema))
			return false;
		j = payload;
	}
	return connect_json_to_datum(v->options, c, j, d);
}

const struct connect_converter_ops connect_json_converter = { create, encode, .decode = decode };
