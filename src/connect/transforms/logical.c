/* logical.c - Debezium's ByLogicalTableRouter, which sends the events of several tables to one topic. */
#include "src/connect/regex.h"
#include "src/connect/transforms/debezium.h"

#define KEYS(default_field) \
	{ "topic.regex", CONNECT_KEY_STRING, .doc = "The expression that the whole topic must match.", .is_required = true }, \
	{ "topic.replacement", CONNECT_KEY_STRING, .doc = "The new topic, with $1 for a group.", .is_required = true }, \
	{ "key.enforce.uniqueness", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether the key gets a field with the old topic." }, \
	{ "key.field.name", CONNECT_KEY_STRING, default_field, .doc = "The name of that field." }, \
	{ "key.field.regex", CONNECT_KEY_STRING, .doc = "An expression that the old topic is matched with for that field." }, \
	{ "key.field.replacement", CONNECT_KEY_STRING, .doc = "The field's value if that expression matches." }, \
	CONNECT_ADJUSTMENT_KEY("schema"), { 0 }
static const struct connect_key table_keys[] = { KEYS("__dbz__physicalTableIdentifier") };
static const struct connect_key topic_keys[] = { KEYS("__dbz__sourceIdentifier") };

struct rewrite {
	struct connect_regex *regex; /* NULL: nothing matches */
	const char *replacement;
};

struct router {
	struct rewrite topic, field;
	const char *field_name; /* NULL: the key gets no field */
	enum connect_adjustment adjustment;
	struct rk_str new_topic; /* of the current record. As in Debezium, a schema is named after its first one */
};

static struct rewrite
read_rewrite(const struct connect_config *config, struct connect_problems *problems, const char *regex_key,
    const char *replacement_key)
{
	struct rewrite r = { .replacement = connect_config_text(config, replacement_key) };
	struct connect_error e;

	if (!connect_config_has(config, regex_key))
		return r;
	if ((r.regex = connect_regex_new(config->arena, connect_config_text(config, regex_key), false, &e)) == NULL)
		connect_config_invalid(config, problems, regex_key, "%s", e.text);
	if (!connect_config_has(config, replacement_key))
		connect_config_invalid(config, problems, replacement_key, "%s needs it", regex_key);
	return r;
}

static void *
create(const struct connect_config *config, struct connect_problems *problems)
{
	struct router *t = connect_new(config->arena, struct router);

	t->topic = read_rewrite(config, problems, "topic.regex", "topic.replacement");
	t->field = read_rewrite(config, problems, "key.field.regex", "key.field.replacement");
	t->adjustment = connect_config_choice(config, "schema.name.adjustment.mode");
	if (connect_config_true(config, "key.enforce.uniqueness"))
		t->field_name = connect_config_text(config, "key.field.name");
	return t;
}

/* Leaves the result as it is unless the record's topic matches. */
static bool
rewrite_topic(struct rewrite r, struct connect_step *step, struct rk_str *result)
{
	struct connect_buffer b = { 0 };
	bool matches = false;

	if (r.regex != NULL && !connect_regex_match(r.regex, step->record->topic, &matches, step->error))
		return false;
	if (!matches)
		return true;
	bool good = connect_regex_replace(r.regex, step->record->topic, r.replacement, &b, step->error);
	*result = connect_buffer_finish(&b, step->arena);
	return good;
}

static struct connect_schema *
renamed(const struct router *t, const struct connect_schema *old, const char *suffix, struct rk_arena *a)
{
	struct connect_schema *s = connect_schema_like(a, old, CONNECT_STRUCT);

	s->is_optional = old->is_optional;
	s->name = connect_adjust_name(a, t->adjustment, connect_print(a, "%s.%s", t->new_topic.at, suffix), false);
	for (const struct connect_field *f = old->fields; f < old->fields + old->field_count; f++)
		connect_schema_add(a, s, f->name.at, f->schema);
	return s;
}

static bool
route_key(const struct router *t, struct connect_step *step)
{
	struct connect_datum *key = &step->record->key;
	struct rk_str origin = step->record->topic;

	if (key->value.type == CONNECT_NULL) {
		key->schema = NULL;
		return true;
	}
	if (key->value.type != CONNECT_STRUCT)
		return connect_fail(step->error, "The key must be a struct");
	const struct connect_schema *old = key->value.schema;
	const void **slot = connect_context_slot(step->context, &t->field, old->id);
	if (*slot == NULL) {
		struct connect_schema *s = renamed(t, old, "Key", &step->context->cache);
		if (t->field_name != NULL && !connect_schema_add_checked(&step->context->cache, s, t->field_name,
		        connect_schema_primitive(CONNECT_STRING, false), step->error))
			return false;
		*slot = s;
	}
	if (!rewrite_topic(t->field, step, &origin))
		return false;
	struct connect_value v = connect_struct(step->arena, *slot);
	for (uint32_t i = 0; i < v.schema->field_count; i++)
		v.items[i] = i < old->field_count ? key->value.items[i] : connect_string(origin);
	*key = (struct connect_datum){ v.schema, v };
	return true;
}

static const struct connect_schema *
derive_envelope(const void *state, const struct connect_schema *old, struct rk_arena *a, struct connect_error *e)
{
	struct connect_schema *s = renamed(state, old, "Envelope", a);

	(void)e;
	for (struct connect_field *f = s->fields; f < s->fields + s->field_count; f++)
		if (rk_str_is(f->name, "before") || rk_str_is(f->name, "after"))
			f->schema = renamed(state, f->schema, "Value", a);
	return s;
}

static bool
apply(void *state, struct connect_step *step)
{
	struct router *t = state;
	struct connect_event event;

	t->new_topic = RK_STR_NULL;
	if (!rewrite_topic(t->topic, step, &t->new_topic))
		return false;
	if (t->new_topic.len <= 0)
		return true;
	if (!route_key(t, step))
		return false;
	step->record->topic = t->new_topic;
	if (step->datum->schema == NULL || !connect_event_read(*step->datum, &event))
		return true;
	struct connect_value v = connect_struct(step->arena, connect_step_derive(step, t, derive_envelope));
	for (uint32_t i = 0; i < v.schema->field_count; i++) {
		v.items[i] = step->datum->value.items[i];
		if (v.items[i].type == CONNECT_STRUCT)
			v.items[i].schema = v.schema->fields[i].schema;
	}
	*step->datum = (struct connect_datum){ v.schema, v };
	return true;
}

static const struct connect_transform_ops ops = { create, apply };
const struct connect_plugin connect_logical_transforms[] = {
	{ "io.debezium.transforms.ByLogicalTableRouter", CONNECT_TRANSFORMATION, table_keys, &ops,
	    .version = CONNECT_DEBEZIUM_VERSION },
	{ "io.debezium.transforms.ToLogicalTopicRouter", CONNECT_TRANSFORMATION, topic_keys, &ops,
	    .version = CONNECT_DEBEZIUM_VERSION },
	{ 0 }
};
