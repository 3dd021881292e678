/* config.c - see config.h. */
#include "src/connect/config.h"
#include <strings.h>
#include "base/formats/text.h"
#include "src/connect/secrets.h"

void
connect_problem(struct connect_problems *p, const char *key, const char *fmt, ...)
{
	struct connect_error e;
	va_list ap;

	if (p->count == CONNECT_PROBLEMS_MAX) {
		p->omitted++;
		return;
	}
	va_start(ap, fmt);
	vsnprintf(e.text, sizeof e.text, fmt, ap);
	va_end(ap);
	connect_secrets_hide(e.text, sizeof e.text);
	connect_append(p->arena, p->at, p->count) =
	    (struct connect_problem){ connect_print(p->arena, "%s", key), connect_print(p->arena, "%s", e.text) };
}

/* --- values */

static const struct connect_key *
row(const struct connect_config *c, const char *name)
{
	const struct connect_key *k = c->keys;

	while (k->name != NULL && strcmp(k->name, name) != 0)
		k++;
	rk_assert(k->name != NULL);
	return k;
}

static const char *
raw_value(const struct connect_config *c, const char *name)
{
	for (uint32_t i = 0; i < c->props->count; i++) {
		const char *rest = rk_after_prefix(c->props->at[i].key, c->prefix);
		if (rest != NULL && strcmp(rest, name) == 0)
			return c->props->at[i].value;
	}
	return NULL;
}

static struct rk_str
value_of(const struct connect_config *c, const char *name)
{
	const char *value = raw_value(c, name), *fallback = row(c, name)->fallback;

	return value == NULL ? rk_str_of(fallback) : rk_str_trim(rk_str_of(value));
}

static bool
equal_in_any_case(struct rk_str s, const char *text, size_t len)
{
	return s.len >= 0 && (size_t)s.len == len && strncasecmp(s.at, text, len) == 0;
}

static int32_t
choice_index(const char *choices, struct rk_str value)
{
	for (int32_t index = 0; choices != NULL; index++) {
		size_t len = strcspn(choices, ",");
		if (equal_in_any_case(value, choices, len))
			return index;
		choices = choices[len] == '\0' ? NULL : choices + len + 2;
	}
	return -1;
}

const char *
connect_config_text(const struct connect_config *c, const char *name)
{
	return connect_copy(c->arena, value_of(c, name));
}

bool
connect_config_has(const struct connect_config *c, const char *name)
{
	return raw_value(c, name) != NULL && value_of(c, name).len > 0;
}

bool
connect_config_is(const struct connect_config *c, const char *name, const char *value)
{
	return equal_in_any_case(value_of(c, name), value, strlen(value));
}

bool
connect_config_true(const struct connect_config *c, const char *name)
{
	return connect_config_is(c, name, "true");
}

int64_t
connect_config_int(const struct connect_config *c, const char *name)
{
	int64_t n;

	rk_assert(rk_str_int(value_of(c, name), &n));
	return n;
}

uint32_t
connect_config_choice(const struct connect_config *c, const char *name)
{
	int32_t index = choice_index(row(c, name)->choices, value_of(c, name));

	rk_assert(index >= 0);
	return (uint32_t)index;
}

struct connect_list
connect_config_list(const struct connect_config *c, const char *name)
{
	return connect_split(c->arena, connect_config_text(c, name), ',');
}

/* --- validation */

bool
connect_config_invalid(const struct connect_config *c, struct connect_problems *p, const char *name, const char *fmt,
    ...)
{
	const char *key = connect_print(p->arena, "%s%s", c->prefix, name), *value = raw_value(c, name);
	struct connect_error reason;
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(reason.text, sizeof reason.text, fmt, ap);
	va_end(ap);
	connect_problem(p, key, "Invalid value %.200s for configuration %s: %s",
	    value == NULL                                    ? "null"
	        : row(c, name)->type == CONNECT_KEY_PASSWORD ? CONNECT_HIDDEN
	                                                     : connect_secrets_hidden_value(p->arena, key, value),
	    key, reason.text);
	return false;
}

static void
check_unsupported(const struct connect_config *c, const struct connect_key *k, struct connect_problems *p)
{
	size_t len = strcspn(k->name, "*");

	for (uint32_t i = 0; i < c->props->count; i++) {
		const char *key = c->props->at[i].key, *rest = rk_after_prefix(key, c->prefix);
		struct rk_str value = rk_str_trim(rk_str_of(c->props->at[i].value));
		if (rest == NULL || strncmp(rest, k->name, len) != 0 || (k->name[len] != '*' && rest[len] != '\0')
		    || value.len == 0 || choice_index(k->fallback, value) >= 0)
			continue;
		connect_problem(p, key,
		    "%s is not supported by rookery. Remove it%s%s, or keep this connector on a Java worker.", key,
		    k->fallback == NULL ? "" : " or set it to ", k->fallback == NULL ? "" : k->fallback);
	}
}

static uint32_t
count_items(struct rk_str list)
{
	uint32_t count = 1;

	for (int32_t i = 0; i < list.len; i++)
		count += list.at[i] == ',';
	return count;
}

static void
check_value(const struct connect_config *c, const struct connect_key *k, struct connect_problems *p)
{
	struct rk_str value = value_of(c, k->name);
	bool is_int = k->type == CONNECT_KEY_INT, is_number = is_int || k->type == CONNECT_KEY_LONG;
	const char *key = connect_print(p->arena, "%s%s", c->prefix, k->name);
	int64_t n = 0;

	if (value.len < 0 && k->is_required)
		connect_problem(p, key, "Missing required configuration \"%s\" which has no default value.", key);
	else if (value.len < 0)
		return;
	else if (value.len == 0 && k->is_required)
		connect_config_invalid(c, p, k->name, "It must not be empty");
	else if (is_number && (!rk_str_int(value, &n) || (is_int && n != (int32_t)n)))
		connect_config_invalid(c, p, k->name, "Not a number of type %s", is_int ? "INT" : "LONG");
	else if (is_number && n < k->least)
		connect_config_invalid(c, p, k->name, "Value must be at least %" PRId64, k->least);
	else if (k->type == CONNECT_KEY_BOOLEAN && choice_index("true, false", value) < 0)
		connect_config_invalid(c, p, k->name, "Expected value to be either true or false");
	else if (k->type == CONNECT_KEY_LIST && count_items(value) > CONNECT_LIST_ITEMS_MAX)
		connect_config_invalid(c, p, k->name, "A list may have at most %d items", CONNECT_LIST_ITEMS_MAX);
	else if (choice_index(k->others, value) >= 0)
		connect_problem(p, key, "%s=%.*s is not supported by rookery. The supported values are: %s", key,
		    CONNECT_SHOWN(value), k->choices);
	else if (k->choices != NULL && choice_index(k->choices, value) < 0)
		connect_config_invalid(c, p, k->name, "String must be one of: %s", k->choices);
}

bool
connect_config_check(const struct connect_config *c, struct connect_problems *p)
{
	uint32_t before = p->count + p->omitted;

	for (const struct connect_key *k = c->keys; k != NULL && k->name != NULL; k++)
		(k->doc == NULL ? check_unsupported : check_value)(c, k, p);
	return p->count + p->omitted == before;
}

void
connect_config_warn_of_typos(const struct connect_config *tables, uint32_t count, const char *label)
{
	enum { EDITS_MAX = 2, SHORT_NAME = 8 };

	for (const struct cmd_prop *p = tables->props->at; p < tables->props->at + tables->props->count; p++) {
		const char *prefix = NULL, *nearest = NULL;
		uint32_t least = EDITS_MAX + 1;
		for (const struct connect_config *c = tables; c < tables + count; c++) {
			const char *name = rk_after_prefix(p->key, c->prefix);
			for (const struct connect_key *k = c->keys; name != NULL && k != NULL && k->name != NULL; k++) {
				if (llabs((long long)strlen(name) - (long long)strlen(k->name)) > EDITS_MAX)
					continue;
				uint32_t edits = rk_text_apart(name, k->name);
				if (edits < least && (edits < EDITS_MAX || strlen(name) > SHORT_NAME)) {
					least = edits;
					prefix = c->prefix;
					nearest = k->name;
				}
			}
		}
		if (nearest != NULL && least > 0)
			rk_say(RK_WARN, "%s: the key %s has no effect. Did you mean %s%s?", label, p->key, prefix, nearest);
	}
}

/* --- properties */

void
connect_props_take(struct cmd_props *to, const struct cmd_props *from, const char *prefix)
{
	for (uint32_t i = 0; i < from->count; i++) {
		const char *rest = rk_after_prefix(from->at[i].key, prefix);
		if (rest != NULL)
			cmd_props_set(to, rest, from->at[i].value);
	}
}

int64_t
connect_props_number(const struct cmd_props *p, const char *key, int64_t fallback)
{
	int64_t n;

	return rk_str_int(rk_str_trim(rk_str_of(cmd_props_get(p, key))), &n) ? n : fallback;
}

void
connect_props_default(struct cmd_props *p, const char *key, const char *value)
{
	if (cmd_props_get(p, key) == NULL)
		cmd_props_set(p, key, value);
}

bool
connect_props_from_json(struct cmd_props *p, const struct rk_json *object, struct connect_error *e)
{
	if (!connect_json_is(object, RK_JSON_OBJECT))
		return connect_fail(e, "The connector configuration must be a JSON object");
	if (object->count > CONNECT_KEYS_MAX)
		return connect_fail(e, "The connector configuration has more than %d keys", CONNECT_KEYS_MAX);
	for (const struct rk_json *m = object->first; m != NULL; m = m->next) {
		struct rk_str text = m->kind == RK_JSON_TRUE ? rk_lit("true") : m->kind == RK_JSON_FALSE ? rk_lit("false") : m->text;
		if (m->kind == RK_JSON_NULL)
			return connect_fail(e, "The JSON literal `null` may not be used in connector configurations: %.200s", m->name.at);
		if (m->kind == RK_JSON_ARRAY || m->kind == RK_JSON_OBJECT)
			return connect_fail(e, "The value of %.200s must be a string", m->name.at);
		if (memchr(text.at, 0, (size_t)text.len) != NULL || strlen(m->name.at) != (size_t)m->name.len)
			return connect_fail(e, "The key %.200s or its value contains the character U+0000", m->name.at);
		char *value = rk_mem_str(text.at, (size_t)text.len);
		cmd_props_set(p, m->name.at, value);
		rk_mem_put(value);
	}
	return true;
}

void
connect_put_props(struct connect_buffer *b, const struct cmd_props *p)
{
	connect_put_char(b, '{');
	for (uint32_t i = 0; i < p->count; i++)
		connect_put_member_text(b, p->at[i].key, p->at[i].value);
	connect_put_char(b, '}');
}

/* --- plugins */

static const struct connect_plugin **plugins;
static uint32_t plugin_count, plugin_cap;

void
connect_plugins_add(const struct connect_plugin *array)
{
	for (; array->name != NULL; array++) {
		rk_mem_room((void **)&plugins, plugin_count, &plugin_cap, sizeof *plugins);
		plugins[plugin_count++] = array;
	}
}

const struct connect_plugin *
connect_plugin_at(uint32_t index)
{
	return index < plugin_count ? plugins[index] : NULL;
}

static bool
has_alias(const struct connect_plugin *p, const char *name)
{
	static const char *const suffixes[] = { "Connector", "Connector", "Converter", "HeaderConverter", "", "" };
	const char *dot = strrchr(p->name, '.'), *rest = rk_after_prefix(dot == NULL ? p->name : dot + 1, name);

	return *name != '\0' && rest != NULL && (*rest == '\0' || strcmp(rest, suffixes[p->kind]) == 0);
}

const struct connect_plugin *
connect_plugin_find(const char *name, uint32_t kinds)
{
	const struct connect_plugin *by_alias = NULL;

	for (uint32_t i = 0; name != NULL && i < plugin_count; i++) {
		if ((kinds & 1u << plugins[i]->kind) == 0)
			continue;
		if (strcmp(plugins[i]->name, name) == 0)
			return plugins[i];
		if (by_alias == NULL && has_alias(plugins[i], name))
			by_alias = plugins[i];
	}
	return by_alias;
}

const char *
connect_plugin_names(struct rk_arena *a, uint32_t kinds)
{
	struct connect_buffer b = { 0 };

	for (uint32_t i = 0; i < plugin_count; i++)
		if (kinds & 1u << plugins[i]->kind)
			connect_put_format(&b, "%s%s", b.len == 0 ? "" : ", ", plugins[i]->name);
	return connect_buffer_finish(&b, a).at;
}

const char *
connect_plugin_version(const struct connect_plugin *p)
{
	return p == NULL ? NULL : p->version == NULL ? CMD_KAFKA_VERSION : p->version;
}
