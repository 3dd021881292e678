/* fields.c - see fields.h. */
#include <math.h>
#include "src/access/host.h"
#include "src/cmd/admin/config_keys.h"
#include "src/cmd/apply/fields.h"
#include "src/cmd/suggest.h"
#include "src/meta/meta.h"

enum { CONFIGS_MAX = 200, USER_NAME_MAX = 255 };

/* "did you mean X?", or "expected A, B, C". */
static const char *
advice(const char *word, const char *const *words, char *to, size_t size)
{
	struct cmd_suggestion s = {.word = rk_str_of(word)};
	size_t len = 0;

	for (size_t i = 0; words[i] != NULL && len < size; i++) {
		cmd_suggest(&s, words[i]);
		len += (size_t)snprintf(to + len, size - len, "%s%s", i == 0 ? "expected " : ", ", words[i]);
	}
	if (s.best != NULL)
		snprintf(to, size, "did you mean %s?", s.best);
	return to;
}

/* Kubernetes' tools write null in these. Elsewhere a value was lost, and the default could grant or delete more. */
static bool
may_be_null(const char *what, const char *field)
{
	return strcmp(what, "metadata") == 0 || strcmp(field, "metadata") == 0 || strcmp(field, "status") == 0
	    || strcmp(field, "template") == 0;
}

bool
cmd_apply_map(struct cmd_apply_input *in, const struct cmd_yaml *v, const char *what, const char *const *fields)
{
	char hint[400];

	if (v == NULL)
		return false;
	if (v->kind != CMD_YAML_MAP)
		return cmd_apply_error(in, v->at, "%s must be a map of fields%s%s", what, fields == NULL ? "" : "; ",
		    fields == NULL ? "" : advice("", fields, hint, sizeof hint));
	if (v->duplicate != NULL)
		cmd_apply_error(in, v->duplicate->at, "%.100s appears twice in %s", v->duplicate->text, what);
	for (uint32_t i = 0; fields != NULL && i < v->count; i++) {
		const struct cmd_yaml *key = v->item[2 * i];
		const char *const *field = fields;
		while (*field != NULL && strcmp(*field, key->text) != 0)
			field++;
		if (*field == NULL && strncmp(key->text, "x-", 2) != 0)
			cmd_apply_error(in, key->at, "unknown field \"%.100s\" in %s; %s", key->text, what,
			    advice(key->text, fields, hint, sizeof hint));
		else if (*field != NULL && v->item[2 * i + 1]->kind == CMD_YAML_NULL && !may_be_null(what, *field))
			cmd_apply_error(in, key->at, "%s has no value; give it one, or remove the field", *field);
	}
	return true;
}

uint32_t
cmd_apply_list(struct cmd_apply_input *in, const struct cmd_yaml *v, const char *what)
{
	if (v != NULL && v->kind != CMD_YAML_LIST)
		cmd_apply_error(in, v->at, "%s must be a list", what);
	return v != NULL && v->kind == CMD_YAML_LIST ? v->count : 0;
}

const struct cmd_yaml *
cmd_apply_required(struct cmd_apply_input *in, const struct cmd_yaml *map, const char *key)
{
	const struct cmd_yaml *v = cmd_yaml_get(map, key);

	if (v == NULL && map != NULL && map->kind == CMD_YAML_MAP)
		cmd_apply_error(in, map->at, "the field %s is missing", key);
	return v;
}

/* Word processors and web pages put these in place of a space or a quote, and they would become part of a name. */
static bool
has_typography(const char *text)
{
	static const char *const marks[] = {"\u00a0", "\u200b", "\u2018", "\u2019", "\u201c", "\u201d", "\ufeff"};

	for (size_t i = 0; i < rk_countof(marks); i++)
		if (strstr(text, marks[i]) != NULL)
			return true;
	return false;
}

const char *
cmd_apply_text(struct cmd_apply_input *in, const struct cmd_yaml *v, const char *what)
{
	if (v == NULL)
		return NULL;
	bool good = v->kind == CMD_YAML_SCALAR && v->text[0] != '\0' && strlen(v->text) <= CMD_APPLY_TEXT_MAX;
	for (const char *p = v->text; good && *p != '\0'; p++)
		good = (unsigned char)*p >= ' ' && *p != 0x7f;
	if (v->kind == CMD_YAML_NULL)
		cmd_apply_error(in, v->at, "%.100s has no value", what);
	else if (!good)
		cmd_apply_error(in, v->at, "%.100s must be one line of text, of 1 to %d bytes", what, CMD_APPLY_TEXT_MAX);
	else if (has_typography(v->text))
		good = cmd_apply_error(in, v->at, "%.100s contains a typographic quote or an invisible space; retype it", what);
	else if (strstr(v->text, "${") != NULL || strstr(v->text, "{{") != NULL)
		good = cmd_apply_error(in, v->at, "%.100s contains a placeholder; render the template first", what);
	return good ? v->text : NULL;
}

int
cmd_apply_choice(struct cmd_apply_input *in, const struct cmd_yaml *v, const char *what, const char *const *words)
{
	const char *text = cmd_apply_text(in, v, what);
	char hint[400];

	for (int i = 0; text != NULL && words[i] != NULL; i++)
		if (strcasecmp(text, words[i]) == 0)
			return i;
	if (text != NULL)
		cmd_apply_error(in, v->at, "unknown %s \"%.100s\"; %s", what, text, advice(text, words, hint, sizeof hint));
	return -1;
}

/* --- topics */

/* Kubernetes reads 604_800_000 as a number, and Helm writes it as 6.048e+08. Any other text is unchanged. */
static const char *
whole_number(struct rk_arena *a, const char *text)
{
	char digits[40], *end;
	size_t len = 0;
	int64_t n;

	if (strlen(text) >= sizeof digits || !rk_str_has_only(rk_str_of(text), "0123456789_.eE+-"))
		return text;
	for (const char *p = text; *p != '\0'; p++)
		if (*p != '_')
			digits[len++] = *p;
	digits[len] = '\0';
	if (!rk_str_int(rk_str_of(digits), &n)) {
		double real = strtod(digits, &end);
		bool plain = strpbrk(digits, "eE") != NULL || rk_str_has_suffix(rk_str_of(digits), rk_lit(".0"));
		if (!plain || end == digits || *end != '\0' || real != floor(real) || fabs(real) > 0x1p53)
			return text; /* 1.000 could mean one or a thousand */
		n = (int64_t)real;
	}
	return rk_arena_print(a, "%" PRId64, n).at;
}

static int32_t
read_count(struct cmd_apply_input *in, const struct cmd_yaml *map, const char *key, int32_t most, struct cmd_line *at)
{
	const struct cmd_yaml *v = cmd_yaml_get(map, key);
	const char *text = cmd_apply_text(in, v, key);
	int64_t n;

	if (text == NULL)
		return -1;
	*at = v->at;
	if (rk_str_int(rk_str_of(whole_number(&in->arena, text)), &n) && (n == -1 || (n >= 1 && n <= most)))
		return (int32_t)n;
	cmd_apply_error(in, v->at, "%s must be a whole number from 1 to %d, not \"%.100s\"", key, most, text);
	return -1;
}

/* The cluster validates the key and the value. A list becomes Kafka's text with commas. */
static const char *
config_value(struct cmd_apply_input *in, const char *key, const struct cmd_yaml *v)
{
	const struct conf_row *row = conf_row_find(CONF_TOPICS, rk_str_of(key));
	char joined[CMD_APPLY_TEXT_MAX + 1] = "";
	const char *text;
	size_t len = 0;

	if (v->kind == CMD_YAML_LIST || (v->kind == CMD_YAML_SCALAR && v->text[0] == '\0')) {
		for (uint32_t i = 0; i < v->count && len < sizeof joined; i++)
			if ((text = cmd_apply_text(in, v->item[i], key)) != NULL)
				len += (size_t)snprintf(joined + len, sizeof joined - len, "%s%s", i == 0 ? "" : ",", text);
		if (len >= sizeof joined)
			cmd_apply_error(in, v->at, "%s is longer than %d bytes", key, CMD_APPLY_TEXT_MAX);
		return rk_arena_str(&in->arena, rk_str_of(joined)).at;
	}
	if ((text = cmd_apply_text(in, v, key)) == NULL)
		return NULL;
	if (row != NULL && (row->type == CONF_INT || row->type == CONF_LONG))
		text = whole_number(&in->arena, text);
	return cmd_config_value(&in->arena, rk_str_of(key), text);
}

static struct cmd_apply_settings
read_configs(struct cmd_apply_input *in, const struct cmd_yaml *map)
{
	struct cmd_apply_settings s = {0};

	if (!cmd_apply_map(in, map, "config", NULL))
		return s;
	if (map->count > CONFIGS_MAX) {
		cmd_apply_error(in, map->at, "a topic may have at most %d configs", CONFIGS_MAX);
		return s;
	}
	s.at = rk_arena_get(&in->arena, map->count, sizeof *s.at);
	for (uint32_t i = 0; i < map->count; i++) {
		const char *key = cmd_apply_text(in, map->item[2 * i], "the name of a config");
		const char *value = key == NULL ? NULL : config_value(in, key, map->item[2 * i + 1]);
		if (value != NULL)
			s.at[s.count++] = (struct cmd_apply_setting){map->item[2 * i]->at, key, value};
	}
	return s;
}

void
cmd_apply_read_topic(struct cmd_apply_input *in, const struct cmd_yaml *name, const struct cmd_yaml *map,
    bool unmanaged)
{
	struct cmd_apply_topic t = {.name = cmd_apply_text(in, name, "the topic's name"), .unmanaged = unmanaged};
	struct rk_str why;

	if (name != NULL)
		t.at = t.partitions_at = t.replicas_at = name->at;
	t.partitions = read_count(in, map, "partitions", INT32_MAX, &t.partitions_at);
	t.replicas = read_count(in, map, "replicas", INT16_MAX, &t.replicas_at);
	t.configs = read_configs(in, cmd_yaml_get(map, "config"));
	if (t.name == NULL)
		return;
	if (!meta_topic_name_check(rk_str_of(t.name), &in->arena, &why)) {
		cmd_apply_error(in, t.at, "%.*s", why.len, why.at);
		return;
	}
	if (cmd_topic_internal(rk_str_of(t.name))) {
		cmd_apply_note(in, t.at, "skipping %s, which the brokers manage", t.name);
		t.unmanaged = true;
	}
	cmd_apply_add_topic(in, &t);
}

/* --- users */

const char *
cmd_apply_user_name(struct cmd_apply_input *in, const struct cmd_yaml *v)
{
	const char *name = cmd_apply_text(in, v, "the user's name");

	if (name == NULL)
		return NULL;
	if (strncmp(name, "User:", 5) == 0)
		cmd_apply_error(in, v->at, "write the user's name without the prefix User:");
	else if (strcmp(name, "*") == 0)
		cmd_apply_error(in, v->at, "* is no user's name; ACLs for all users have the principal User:*");
	else if (strlen(name) > USER_NAME_MAX)
		cmd_apply_error(in, v->at, "a user's name may have at most %d bytes", USER_NAME_MAX);
	else
		return name;
	return NULL;
}

struct cmd_apply_settings
cmd_apply_read_quotas(struct cmd_apply_input *in, const struct cmd_yaml *map, const char *const *fields)
{
	static const char *const keys[] = {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
	    "controller_mutation_rate", NULL};
	struct cmd_apply_settings s = {0};
	char *end;

	fields = fields != NULL ? fields : keys;
	if (!cmd_apply_map(in, map, "quotas", fields))
		return s;
	s.at = rk_arena_get(&in->arena, rk_countof(keys), sizeof *s.at);
	for (size_t i = 0; keys[i] != NULL; i++) {
		const struct cmd_yaml *v = cmd_yaml_get(map, fields[i]);
		const char *text = cmd_apply_text(in, v, fields[i]);
		if (text == NULL)
			continue;
		text = cmd_config_value(&in->arena, rk_str_of(keys[i]), whole_number(&in->arena, text));
		double value = strtod(text, &end);
		if (*end != '\0' || !isfinite(value) || value <= 0)
			cmd_apply_error(in, v->at, "%s must be a number above 0, not \"%.100s\"", fields[i], v->text);
		else
			s.at[s.count++] = (struct cmd_apply_setting){v->at, keys[i], text};
	}
	return s;
}

/* --- ACLs */

static void
read_resource(struct cmd_apply_input *in, const struct cmd_yaml *map, struct access_acl *a)
{
	if (!cmd_apply_map(in, map, "a resource", CMD_WORDS("type", "name", "patternType")))
		return;
	int type = cmd_apply_choice(in, cmd_apply_required(in, map, "type"), "resource type",
	    CMD_WORDS("topic", "group", "cluster", "transactionalId", "delegationToken", "user"));
	int pattern = cmd_apply_choice(in, cmd_yaml_get(map, "patternType"), "patternType",
	    CMD_WORDS("literal", "prefix", "prefixed"));
	if (type < 0)
		return;
	a->kind = (uint8_t)(ACCESS_TOPIC + type);
	a->pattern = pattern > 0 && a->kind != ACCESS_CLUSTER ? ACCESS_PREFIXED : ACCESS_LITERAL;
	a->name = rk_str_of(a->kind == ACCESS_CLUSTER ? "kafka-cluster"
	    : cmd_apply_text(in, cmd_apply_required(in, map, "name"), "the resource's name"));
	if (a->name.len > 0 && a->name.at[a->name.len - 1] == '*' && (a->name.len > 1 || a->pattern == ACCESS_PREFIXED))
		cmd_apply_note(in, map->at, "the * in \"%s\" is no wildcard; only the literal name \"*\" matches everything, "
		    "and a prefix needs no *", a->name.at);
}

/* An authorizer compares a single address as text, so it must have the broker's spelling. */
static struct rk_str
read_host(struct cmd_apply_input *in, const struct cmd_yaml *v)
{
	const char *host = cmd_apply_text(in, v, "host");
	struct access_host address;
	char text[ACCESS_HOST_TEXT] = "", why[256];

	if (host == NULL || strcmp(host, "*") == 0)
		return rk_lit("*");
	if (access_address_read(rk_str_of(host), &address))
		return rk_arena_str(&in->arena, (struct rk_str){text, access_host_print(&address, text)});
	if (strchr(host, '/') == NULL || !access_range_check(rk_str_of(host), why, sizeof why))
		cmd_apply_error(in, v->at, "host must be \"*\", an IP address or a range such as 10.0.0.0/8, not \"%.100s\"", host);
	return rk_str_of(host);
}

static struct rk_str
read_principal(struct cmd_apply_input *in, const struct cmd_yaml *v)
{
	const char *text = cmd_apply_text(in, v, "principal");
	struct rk_str name = rk_str_of(text);

	if (text != NULL && (!(rk_str_skip(&name, rk_lit("User:")) || rk_str_skip(&name, rk_lit("Group:"))) || name.len == 0
	    || name.at[0] == ' '))
		cmd_apply_error(in, v->at, "principal must have the form User:NAME or Group:NAME, not \"%.100s\"", text);
	return rk_str_of(text);
}

static void
add_operation(struct cmd_apply_input *in, const struct cmd_yaml *v, struct access_acl a)
{
	const char *names[ACCESS_OPS] = {0};

	for (int op = ACCESS_ALL; op < ACCESS_OPS; op++)
		names[op - ACCESS_ALL] = access_op_name(op);
	int index = cmd_apply_choice(in, v, "operation", names);
	if (index < 0 || a.name.len <= 0 || a.principal.len <= 0)
		return;
	a.op = (uint8_t)(ACCESS_ALL + index);
	if (a.op != ACCESS_ALL && (access_ops(a.kind) & 1 << a.op) == 0)
		cmd_apply_note(in, v->at, "the operation %s has no effect on a %s", names[index], access_kind_name(a.kind));
	cmd_apply_add_acl(in, &(struct cmd_apply_acl){v->at, a});
}

void
cmd_apply_read_acls(struct cmd_apply_input *in, const struct cmd_yaml *list, const char *user)
{
	static const char *const fields[] = {"principal", "resource", "operations", "operation", "type", "host", NULL};
	struct rk_str principal = user == NULL ? RK_STR_NULL : rk_arena_print(&in->arena, "User:%s", user);

	for (uint32_t i = 0, count = cmd_apply_list(in, list, "acls"); i < count; i++) {
		const struct cmd_yaml *rule = list->item[i];
		if (!cmd_apply_map(in, rule, "an ACL", fields + (user != NULL)))
			continue;
		const struct cmd_yaml *one = cmd_yaml_get(rule, "operation"), *many = cmd_yaml_get(rule, "operations");
		struct access_acl a = {.host = read_host(in, cmd_yaml_get(rule, "host"))};
		a.principal = user != NULL ? principal : read_principal(in, cmd_apply_required(in, rule, "principal"));
		a.permission = cmd_apply_choice(in, cmd_yaml_get(rule, "type"), "ACL type", CMD_WORDS("allow", "deny")) == 1
		    ? ACCESS_DENY : ACCESS_ALLOW;
		read_resource(in, cmd_apply_required(in, rule, "resource"), &a);
		uint32_t operations = cmd_apply_list(in, many, "operations");
		if ((one != NULL) == (operations > 0))
			cmd_apply_error(in, rule->at, "an ACL needs either a list of operations or one operation");
		add_operation(in, one, a);
		for (uint32_t k = 0; k < operations; k++)
			add_operation(in, many->item[k], a);
	}
}
