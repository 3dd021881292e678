/* chain.c - a connector's transformations in a row, and the helpers of transform.h. */
#include "src/connect/transforms/transform.h"

enum { LINKS_MAX = 100 };

struct instance {
	const struct connect_plugin *plugin; /* NULL: none */
	void *state;
	bool use_defaults;
	bool may_route; /* it may change the topic */
};
struct connect_link {
	struct instance transformation, predicate;
	bool negate;
};

static bool
has_key(const struct connect_key *keys, const char *name)
{
	while (keys != NULL && keys->name != NULL && strcmp(keys->name, name) != 0)
		keys++;
	return keys != NULL && keys->name != NULL;
}

/* family is "transforms" or "predicates". */
static struct instance
create_instance(const struct cmd_props *props, struct rk_arena *a, struct connect_problems *problems,
    const char *family, const char *alias)
{
	bool is_predicate = family[0] == 'p';
	const char *prefix = connect_print(a, "%s.%s.", family, alias), *key = connect_print(a, "%stype", prefix);
	const char *type = connect_copy(a, rk_str_trim(rk_str_of(cmd_props_get(props, key))));
	uint32_t kinds = 1u << (is_predicate ? CONNECT_PREDICATE : CONNECT_TRANSFORMATION);
	struct instance in = { .plugin = connect_plugin_find(type, kinds) };

	if (type == NULL)
		connect_problem(problems, key, "Missing required configuration \"%s\" which has no default value.", key);
	else if (in.plugin == NULL && connect_plugin_find(connect_print(a, "%s$Value", type), kinds) != NULL)
		connect_problem(problems, key, "Invalid value %.200s for configuration %s: Append $Key or $Value.", type, key);
	else if (in.plugin == NULL)
		connect_problem(problems, key,
		    "Invalid value %.200s for configuration %s: rookery has no such class, and cannot load Java classes. GET "
		    "/connector-plugins?connectorsOnly=false lists the classes.",
		    type, key);
	if (in.plugin == NULL)
		return in;
	struct connect_config config = { props, prefix, in.plugin->keys, a };
	const struct connect_transform_ops *ops = in.plugin->ops;
	if (!connect_config_check(&config, problems))
		return in;
	if (has_key(config.keys, "replace.null.with.default"))
		in.use_defaults = connect_config_true(&config, "replace.null.with.default");
	in.may_route = connect_has_suffix(in.plugin->name, "Router") || strstr(in.plugin->name, "ExtractTopic") != NULL
	    || (has_key(config.keys, "route.by.field") && connect_config_has(&config, "route.by.field"));
	if (ops->create != NULL)
		in.state = ops->create(&config, problems);
	/* cppcheck-suppress returnDanglingLifetime ; the state is in the arena */
	return in;
}

static struct connect_list
aliases(const struct cmd_props *props, struct rk_arena *a, struct connect_problems *problems, const char *family)
{
	struct connect_list list = connect_split(a, cmd_props_get(props, family), ',');

	if (list.count > LINKS_MAX) {
		connect_problem(problems, family, "A connector may have at most %d %s.", LINKS_MAX, family);
		list.count = 0;
	}
	for (uint32_t i = 0; i < list.count; i++)
		if (connect_list_find(list, rk_str_of(list.at[i])) != (int32_t)i) {
			connect_problem(problems, family, "Invalid value for configuration %s: Duplicate alias %.200s.", family,
			    list.at[i]);
			list.count = i;
		}
	return list;
}

void
connect_chain_create(struct connect_chain *chain, const struct cmd_props *props, struct rk_arena *a,
    struct connect_problems *problems)
{
	static const struct connect_key keys[] = {
		{ "predicate", CONNECT_KEY_STRING, .doc = "The alias of a predicate that selects the records." },
		{ "negate", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether the predicate is negated." },
		{ 0 }
	};
	struct connect_list names = aliases(props, a, problems, "transforms"),
	                    tests = aliases(props, a, problems, "predicates");
	struct instance *predicates = connect_alloc(a, tests.count, sizeof *predicates);

	for (uint32_t i = 0; i < tests.count; i++)
		predicates[i] = create_instance(props, a, problems, "predicates", tests.at[i]);
	*chain = (struct connect_chain){ connect_alloc(a, names.count, sizeof *chain->links), names.count };
	for (uint32_t i = 0; i < names.count; i++) {
		struct connect_config config = { props, connect_print(a, "transforms.%s.", names.at[i]), keys, a };
		struct connect_link *l = &chain->links[i];
		l->transformation = create_instance(props, a, problems, "transforms", names.at[i]);
		if (!connect_config_check(&config, problems))
			continue;
		int32_t index = connect_list_find(tests, rk_str_of(connect_config_text(&config, "predicate")));
		l->negate = connect_config_true(&config, "negate");
		if (index >= 0)
			l->predicate = predicates[index];
		else if (connect_config_has(&config, "predicate"))
			connect_config_invalid(&config, problems, "predicate", "It is not listed in the key predicates");
		else if (l->negate)
			connect_config_invalid(&config, problems, "negate", "There is no predicate to negate");
	}
}

bool
connect_chain_has(const struct connect_chain *chain, const struct connect_plugin *transformation)
{
	for (uint32_t i = 0; i < chain->count; i++)
		if (chain->links[i].transformation.plugin == transformation)
			return true;
	return false;
}

static bool
run(const struct instance *in, struct connect_step *step, const char **failed)
{
	step->datum = in->plugin->variant == CONNECT_ON_KEY ? &step->record->key : &step->record->value;
	step->use_defaults = in->use_defaults;
	*failed = in->plugin->name;
	return ((const struct connect_transform_ops *)in->plugin->ops)->apply(in->state, step);
}

bool
connect_chain_apply(const struct connect_chain *chain, struct connect_context *c, struct connect_record *r,
    const char **failed)
{
	for (uint32_t i = 0; i < chain->count && !r->is_dropped; i++) {
		const struct connect_link *l = &chain->links[i];
		struct connect_step step = { .context = c, .arena = &c->arena, .error = &c->error, .record = r, .matches = true };
		if (l->predicate.plugin != NULL && !run(&l->predicate, &step, failed))
			return false;
		if (step.matches != l->negate && !run(&l->transformation, &step, failed))
			return false;
	}
	return true;
}

static bool
reads_only_topic(const struct instance *in)
{
	return in->plugin == NULL || connect_has_suffix(in->plugin->name, ".RegexRouter")
	    || connect_has_suffix(in->plugin->name, ".TopicNameMatches")
	    || strcmp(in->plugin->name, CONNECT_TRANSFORMS "Filter") == 0;
}

bool
connect_chain_route(const struct connect_chain *chain, struct rk_arena *a, struct connect_record *r)
{
	struct connect_context c;
	const char *failed;
	bool is_known = true;

	connect_context_init(&c);
	for (struct connect_link *l = chain->links; is_known && l < chain->links + chain->count; l++)
		is_known = reads_only_topic(&l->transformation) && reads_only_topic(&l->predicate)
		    ? connect_chain_apply(&(struct connect_chain){ l, 1 }, &c, r, &failed)
		    : !l->transformation.may_route;
	r->topic = rk_arena_str(a, r->topic);
	connect_context_free(&c);
	return is_known;
}

/* --- for implementations */

bool
connect_step_require_fields(struct connect_step *step, bool allow_null)
{
	const struct connect_datum *d = step->datum;
	enum connect_type wanted = d->schema == NULL ? CONNECT_MAP : CONNECT_STRUCT;

	if (d->value.type == wanted)
		return true;
	if (allow_null && d->value.type == CONNECT_NULL && (d->schema == NULL || d->schema->type == CONNECT_STRUCT))
		return true;
	return connect_fail(step->error, "The %s must be a %s, but it is %s", d == &step->record->key ? "key" : "value",
	    d->schema == NULL ? "map, because it has no schema" : "struct", connect_type_name(d->value.type));
}

const struct connect_schema *
connect_step_derive(struct connect_step *step, const void *state, connect_derive_fn *build)
{
	const void **slot = connect_context_slot(step->context, state, step->datum->schema->id);

	if (*slot == NULL)
		*slot = build(state, step->datum->schema, &step->context->cache, step->error);
	return *slot;
}

bool
connect_step_set_struct(struct connect_step *step, struct connect_value v)
{
	for (uint32_t i = 0; i < v.schema->field_count; i++)
		if (connect_field(v, i, false).type == CONNECT_NULL && !v.schema->fields[i].schema->is_optional)
			return connect_fail(step->error, "Invalid value: null used for required field \"%.200s\"",
			    v.schema->fields[i].name.at);
	*step->datum = (struct connect_datum){ v.schema, v };
	return true;
}
