/* binary.c - Debezium's BinaryDataConverter. It passes an outbox's bytes on, and gives other data to a delegate. */
#include "src/connect/data/converter.h"

#define DELEGATE "delegate.converter.type"
const struct connect_key connect_binary_keys[] = {
	{ DELEGATE, CONNECT_KEY_CLASS, .doc = "The converter for heartbeats and other data. Its keys follow this one." }, { 0 }
};

struct delegate {
	const struct connect_converter_ops *ops;
	void *state; /* NULL: there is none */
};

static void *
create(const struct connect_plugin *own, const struct connect_config *config, struct connect_problems *problems)
{
	struct delegate *d = connect_new(config->arena, struct delegate);

	if (!connect_config_has(config, DELEGATE))
		return d;
	const struct connect_plugin *p = connect_plugin_find(connect_config_text(config, DELEGATE), 1u << CONNECT_CONVERTER);
	if (p == NULL || p->ops == own->ops) {
		connect_config_invalid(config, problems, DELEGATE, "It must be another of rookery's converters");
		return NULL;
	}
	struct connect_config inner = { config->props, connect_print(config->arena, "%s" DELEGATE ".", config->prefix),
		p->keys, config->arena };
	d->ops = p->ops;
	d->state = connect_config_check(&inner, problems) ? d->ops->create(p, &inner, problems) : NULL;
	return d->state != NULL ? d : NULL;
}

static bool
encode(void *state, struct connect_context *c, struct connect_datum datum, struct connect_buffer *b, bool *is_null)
{
	const struct delegate *d = state;
	enum connect_type type = datum.value.type;

	if (type == CONNECT_BYTES)
		connect_put_str(b, datum.value.text);
	else if (type == CONNECT_NULL && (datum.schema == NULL || datum.schema->type == CONNECT_BYTES))
		*is_null = true;
	else if (d->state == NULL)
		return connect_fatal(&c->error, "BinaryDataConverter needs " DELEGATE " for a %s", connect_type_name(type));
	else
		return d->ops->encode(d->state, c, datum, b, is_null);
	return true;
}

static bool
decode(void *state, struct connect_context *c, struct rk_str bytes, struct connect_datum *datum)
{
	(void)state, (void)c;
	*datum = (struct connect_datum){ connect_schema_primitive(CONNECT_BYTES, true), connect_bytes(bytes) };
	return true;
}

static bool
probe(void *state, struct connect_error *e)
{
	const struct delegate *d = state;

	return d->state == NULL || d->ops->probe == NULL || d->ops->probe(d->state, e);
}

static void
destroy(void *state)
{
	const struct delegate *d = state;

	if (d->state != NULL && d->ops->destroy != NULL)
		d->ops->destroy(d->state);
}

const struct connect_converter_ops connect_binary_converter = { create, encode, decode, probe, destroy };
