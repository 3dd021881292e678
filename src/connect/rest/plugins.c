/* plugins.c - the routes that list plugins and their keys, and validate a config. */
#include "src/connect/rest/rest.h"

static void
put_plugin(struct connect_buffer *b, const struct connect_plugin *p, const char *type)
{
	connect_put_object(b, NULL);
	connect_put_member_text(b, "class", p->name);
	connect_put_member_text(b, "type", type);
	connect_put_member_text(b, "version", connect_plugin_version(p));
	connect_put_char(b, '}');
}

int
connect_rest_plugins(struct connect_call *call)
{
	static const char *const types[] = { "source", "sink", "converter", "header_converter", "transformation",
		"predicate" };
	bool all = connect_call_has(call, "connectorsOnly=false");
	const struct connect_plugin *p;

	connect_put_char(&call->out, '[');
	for (uint32_t i = 0; (p = connect_plugin_at(i)) != NULL; i++) {
		if (all || p->kind <= CONNECT_SINK)
			put_plugin(&call->out, p, types[p->kind]);
		if (all && p->kind == CONNECT_CONVERTER)
			put_plugin(&call->out, p, types[CONNECT_HEADER_CONVERTER]);
	}
	connect_put_char(&call->out, ']');
	return 200;
}

static void
put_definition(struct connect_buffer *b, const struct connect_key *k, const char *group)
{
	static const char *const types[] = { "STRING", "BOOLEAN", "INT", "LONG", "LIST", "PASSWORD", "CLASS" };

	connect_put_object(b, NULL);
	connect_put_member_text(b, "name", k->name);
	connect_put_member_text(b, "type", types[k->type]);
	connect_put_member_bool(b, "required", k->is_required);
	connect_put_member_text(b, "default_value", k->fallback);
	connect_put_member_text(b, "importance", k->is_required ? "HIGH" : "MEDIUM");
	connect_put_member_text(b, "documentation", k->doc);
	connect_put_member_text(b, "group", group);
	connect_put_member_int(b, "order_in_group", -1);
	connect_put_member_text(b, "width", "NONE");
	connect_put_member_text(b, "display_name", k->name);
	connect_put_array(b, "dependents");
	connect_put_text(b, "]}");
}

/* The tables of a plugin's keys. The first two are NULL unless it is a connector. */
static void
tables_of(const struct connect_plugin *p, const struct connect_key *tables[3])
{
	tables[0] = p->kind <= CONNECT_SINK ? connect_common_keys : NULL;
	tables[1] = p->kind == CONNECT_SOURCE ? connect_source_keys : p->kind == CONNECT_SINK ? connect_sink_keys : NULL;
	tables[2] = p->keys;
}

int
connect_rest_plugin_keys(struct connect_call *call)
{
	const struct connect_plugin *p = connect_plugin_find(call->name, UINT32_MAX);
	const struct connect_key *tables[3];

	if (p == NULL)
		return connect_call_fail(call, 404, "Unknown plugin %s.", call->name);
	tables_of(p, tables);
	connect_put_char(&call->out, '[');
	for (int i = 0; i < 3; i++)
		for (const struct connect_key *k = tables[i]; k != NULL && k->name != NULL; k++)
			if (k->doc != NULL)
				put_definition(&call->out, k, i < 2 ? "Common" : NULL);
	connect_put_char(&call->out, ']');
	return 200;
}

/* Writes a key with its problems, and marks them as reported. The value keeps its placeholders. */
static void
put_result(struct connect_call *call, const struct connect_key *k, const char *group, const struct cmd_props *given,
    struct connect_problems *problems)
{
	struct connect_list choices = connect_split(call->arena, k->choices, ',');
	const char *value = cmd_props_get(given, k->name);
	struct connect_buffer *b = &call->out;

	connect_put_object(b, NULL);
	connect_put_member(b, "definition");
	put_definition(b, k, group);
	connect_put_object(b, "value");
	connect_put_member_text(b, "name", k->name);
	connect_put_member_text(b, "value",
	    value == NULL                         ? k->fallback
	        : k->type == CONNECT_KEY_PASSWORD ? CONNECT_HIDDEN
	                                          : connect_secrets_hidden_value(call->arena, k->name, value));
	connect_put_array(b, "recommended_values");
	for (uint32_t i = 0; i < choices.count; i++)
		connect_put_member_text(b, NULL, choices.at[i]);
	connect_put_char(b, ']');
	connect_put_array(b, "errors");
	for (struct connect_problem *p = problems->at; p < problems->at + problems->count; p++)
		if (p->key != NULL && strcmp(p->key, k->name) == 0) {
			connect_put_member_text(b, NULL, p->text);
			p->key = NULL;
		}
	connect_put_char(b, ']');
	connect_put_member_bool(b, "visible", true);
	connect_put_text(b, "}}");
}

static void
put_results(struct connect_call *call, const struct cmd_props *given)
{
	const struct connect_key *tables[3];
	struct connect_connector c;

	connect_connector_open(&c, call->worker->settings, given);
	connect_probe_run(&(struct connect_probe){ .connector = &c });
	tables_of(c.plugin, tables);
	connect_put_char(&call->out, '{');
	connect_put_member_text(&call->out, "name", c.plugin->name);
	connect_put_member_int(&call->out, "error_count", c.problems.count);
	connect_put_array(&call->out, "groups");
	connect_put_member_text(&call->out, NULL, "Common");
	connect_put_char(&call->out, ']');
	connect_put_array(&call->out, "configs");
	for (int i = 0; i < 3; i++)
		for (const struct connect_key *k = tables[i]; k != NULL && k->name != NULL; k++)
			if (k->doc != NULL)
				put_result(call, k, i < 2 ? "Common" : NULL, given, &c.problems);
	for (uint32_t i = 0; i < c.problems.count; i++)
		if (c.problems.at[i].key != NULL)
			put_result(call, &(struct connect_key){ c.problems.at[i].key, .doc = "" }, NULL, given, &c.problems);
	connect_put_text(&call->out, "]}");
	connect_connector_close(&c);
}

int
connect_rest_validate(struct connect_call *call)
{
	const struct connect_plugin *p = connect_plugin_find(call->name, CONNECT_CONNECTORS);
	struct cmd_props given = { 0 };
	int status = 200;

	if (!connect_props_from_json(&given, call->body, &call->error))
		status = connect_call_fail(call, 400, "%s", call->error.text);
	else if (p == NULL)
		status = connect_call_fail(call, 400, "Unknown connector class %s. GET /connector-plugins lists the classes.",
		    call->name);
	else if (connect_connector_plugin(&given) != p)
		status = connect_call_fail(call, 400, "Included connector type %s does not match request type %s",
		    cmd_props_get(&given, "connector.class") == NULL ? "null" : cmd_props_get(&given, "connector.class"),
		    call->name);
	else
		put_results(call, &given);
	cmd_props_free(&given);
	return status;
}
