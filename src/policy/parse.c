/* parse.c - builds one policy from its keys. */
#include "base/join.h"
#include "base/mem.h"
#include "src/policy/inside.h"

#define FAIL(...) (in->why = rk_arena_print(&in->arena, __VA_ARGS__), false)
#define TOTAL_TOPICS "total.topics.max"
#define TOTAL_PARTITIONS "total.partitions.max"
#define TOTAL_BYTES "total.retention.bytes.max"

const char *const policy_total_keys[POLICY_TOTALS] = { TOTAL_TOPICS, TOTAL_PARTITIONS, TOTAL_BYTES };

struct parser {
	struct policy *policy;
	char *free_text;          /* the unused part of policy->text */
	struct rk_str key, value; /* of the current entry, in policy->text */
	struct rk_arena arena;
	struct rk_str why;
};

static struct rk_str
keep(struct parser *in, struct rk_str s)
{
	struct rk_str copy = { memcpy(in->free_text, s.len > 0 ? s.at : "", (size_t)s.len), s.len };

	in->free_text += s.len + 1;
	return copy;
}

static bool
find_config(struct parser *in, struct rk_str name, const struct conf_row **row)
{
	if ((*row = conf_row_find(CONF_TOPICS, name)) != NULL)
		return true;
	const char *near = conf_nearest(CONF_TOPICS, name);
	return FAIL("'%.*s' is not a topic config%s%s", SHOWN(name), near == NULL ? "" : "; the closest is ",
	    near == NULL ? "" : near);
}

static bool
add_rule(struct parser *in, int subject, enum policy_bound bound)
{
	const struct conf_row *row = policy_subject_row(subject);
	struct policy *p = in->policy;
	int64_t values[POLICY_CHOICES_MAX] = { 0 };
	uint32_t count = 0, most = bound == POLICY_VALUES ? POLICY_CHOICES_MAX : 1;

	for (struct rk_str rest = in->value, one; conf_cut(&rest, ',', &one); count++) {
		if (count == most)
			return FAIL("it takes at most %u value(s)", most);
		if (policy_value_parse(subject, one, &values[count]))
			continue;
		return row == NULL ? FAIL("'%.*s' is not a positive integer", SHOWN(one))
		    : FAIL("'%.*s' is not a value that %s can be compared with%s%s", SHOWN(one), row->name,
		    row->valid[0] == '\0' ? "" : "; the config accepts ", row->valid);
	}
	p->rules = rk_mem_grow(p->rules, (p->rule_count + 1) * sizeof *p->rules);
	p->rules[p->rule_count++] = (struct policy_rule){ in->key, in->value, subject, bound,
		memcpy(rk_mem_get(count * sizeof *values), values, count * sizeof *values), count };
	return true;
}

static bool
parse_min(struct parser *in, int subject)
{
	return add_rule(in, subject, POLICY_MIN);
}

static bool
parse_max(struct parser *in, int subject)
{
	return add_rule(in, subject, POLICY_MAX);
}

/* config.KEY.min, config.KEY.max or config.KEY.values */
static bool
parse_config_rule(struct parser *in)
{
	static const char *const suffixes[] = { [POLICY_MIN] = ".min", [POLICY_MAX] = ".max", [POLICY_VALUES] = ".values" };
	const int32_t start = sizeof "config." - 1;
	const struct conf_row *row;

	for (enum policy_bound bound = POLICY_MIN; bound <= POLICY_VALUES; bound++) {
		int32_t end = in->key.len - (int32_t)strlen(suffixes[bound]);
		if (end < start || strcmp(in->key.at + end, suffixes[bound]) != 0)
			continue;
		if (!find_config(in, (struct rk_str){ in->key.at + start, end - start }, &row))
			return false;
		if (!policy_config_is_ruled(row) || row->shown == CONF_INTERNAL)
			return FAIL("%s cannot have a rule", row->name);
		if (bound != POLICY_VALUES && row->type != CONF_INT && row->type != CONF_LONG && row->type != CONF_DOUBLE)
			return FAIL("%s is not a number; use config.%s.values", row->name, row->name);
		return add_rule(in, policy_subject(row->name), bound);
	}
	return FAIL("the key must end in .min, .max or .values");
}

static bool
parse_pattern(struct parser *in, int offset)
{
	struct policy_pattern *pattern = (void *)((char *)in->policy + offset);

	if (in->value.len == 0)
		return FAIL("an empty pattern matches no topic; delete the key instead");
	*pattern = (struct policy_pattern){ in->value, access_regex_new(in->value, &in->arena, &in->why) };
	return pattern->regex != NULL;
}

static bool
parse_prefix(struct parser *in, int unused)
{
	(void)unused;
	if (in->value.len == 0 || in->value.len > POLICY_TOPIC_NAME_MAX || !rk_str_has_only(in->value, POLICY_TOPIC_CHARS))
		return FAIL("a prefix has 1 to %d ASCII letters, digits, '.', '_' or '-'; use the key topics for a regular "
		    "expression", POLICY_TOPIC_NAME_MAX);
	in->policy->prefix = in->policy->declared_prefix = in->value;
	return true;
}

static bool
parse_overrides(struct parser *in, int unused)
{
	const struct conf_row *row;

	(void)unused;
	in->policy->overrides_allowed = 0;
	for (struct rk_str rest = in->value, one; in->value.len > 0 && conf_cut(&rest, ',', &one);) {
		if (!find_config(in, one, &row))
			return false;
		in->policy->overrides_allowed |= policy_config_bit(row);
	}
	return true;
}

static bool
parse_total(struct parser *in, int total)
{
	int64_t *max = &in->policy->total_max[total];

	in->policy->has_totals = true;
	return (rk_str_int(in->value, max) && *max >= 0 && *max < INT64_MAX)
	    || FAIL("'%.*s' is not an integer from 0 to 2^63 - 2; delete the key for no limit", SHOWN(in->value));
}

static bool
parse_choice(struct parser *in, const char *yes, const char *no, bool *flag)
{
	*flag = strcasecmp(in->value.at, yes) == 0;
	return *flag || strcasecmp(in->value.at, no) == 0 || FAIL("'%.*s' is neither %s nor %s", SHOWN(in->value), yes, no);
}

static bool
parse_delete(struct parser *in, int unused)
{
	(void)unused;
	return parse_choice(in, "true", "false", &in->policy->deletable);
}

static bool
parse_mode(struct parser *in, int unused)
{
	(void)unused;
	return parse_choice(in, "warn", "enforce", &in->policy->warn_only);
}

static const struct key {
	const char *name;
	bool (*parse)(struct parser *, int arg);
	int arg;
} keys[] = {
	{ "topics", parse_pattern, offsetof(struct policy, topics) },
	{ "topics.prefix", parse_prefix, 0 },
	{ "topics.exclude", parse_pattern, offsetof(struct policy, exclude) },
	{ "mode", parse_mode, 0 },
	{ "name.pattern", parse_pattern, offsetof(struct policy, name_pattern) },
	{ "partitions.min", parse_min, POLICY_OF_PARTITIONS },
	{ "partitions.max", parse_max, POLICY_OF_PARTITIONS },
	{ "replication.factor.min", parse_min, POLICY_OF_FACTOR },
	{ "replication.factor.max", parse_max, POLICY_OF_FACTOR },
	{ "overrides.allowed", parse_overrides, 0 },
	{ TOTAL_TOPICS, parse_total, POLICY_TOPICS },
	{ TOTAL_PARTITIONS, parse_total, POLICY_PARTITIONS },
	{ TOTAL_BYTES, parse_total, POLICY_RETENTION_BYTES },
	{ "delete.enable", parse_delete, 0 },
};

static bool
parse_entry(struct parser *in)
{
	struct rk_join known = rk_join_make(&in->arena, ", ");
	struct rk_str name = in->policy->name;

	if (name.len == 0 || name.len > POLICY_NAME_MAX || !rk_str_has_only(name, POLICY_NAME_CHARS))
		return FAIL("the name of a policy has 1 to %d ASCII letters, digits, '_' or '-'", POLICY_NAME_MAX);
	if (in->value.len > POLICY_VALUE_MAX || strlen(in->value.at) != (size_t)in->value.len)
		return FAIL("a value has at most %d bytes, and no zero byte", POLICY_VALUE_MAX);
	if (rk_str_has_prefix(in->key, rk_lit("config.")))
		return parse_config_rule(in);
	for (const struct key *k = keys; k < keys + rk_countof(keys); k++)
		if (rk_str_is(in->key, k->name))
			return k->parse(in, k->arg);
	for (const struct key *k = keys; k < keys + rk_countof(keys); k++)
		rk_join_add(&known, rk_str_of(k->name));
	struct rk_str list = rk_join_text(&known);
	return FAIL("unknown key; " CONF_POLICY_PREFIX "NAME. is followed by one of %.*s, or config.KEY.min, .max or .values",
	    list.len, list.at);
}

static bool
check_prefix(struct parser *in, const char *key, struct rk_str needed)
{
	const struct policy *p = in->policy;

	return rk_str_has_prefix(needed, p->prefix) || rk_str_has_prefix(p->prefix, needed)
	    || FAIL(CONF_POLICY_PREFIX "%s.%s matches no name that starts with the policy's prefix '%.*s'", p->name.at, key,
	    SHOWN(p->prefix));
}

/* Derives what depends on several keys. */
static bool
finish(struct parser *in)
{
	struct policy *p = in->policy;
	char text[POLICY_TOPIC_NAME_MAX];
	bool complete;

	if (p->topics.regex != NULL) {
		struct rk_str prefix = policy_pattern_prefix(p->topics.text, text, &complete);
		if (!check_prefix(in, "topics", prefix))
			return false;
		if (prefix.len > p->prefix.len)
			p->prefix = keep(in, prefix);
		if (complete) {
			access_regex_free(p->topics.regex);
			p->topics.regex = NULL;
		}
	}
	if (p->name_pattern.regex != NULL
	    && !check_prefix(in, "name.pattern", policy_pattern_prefix(p->name_pattern.text, text, &complete)))
		return false;
	for (const struct policy_rule *r = p->rules; r < p->rules + p->rule_count; r++)
		if (r->subject >= 0)
			p->overrides_allowed |= policy_config_bit(policy_subject_row(r->subject));
	if (p->total_max[POLICY_RETENTION_BYTES] >= 0)
		p->overrides_allowed |= policy_subject_configs(policy_subject("retention.bytes"));
	in->why = policy_contradiction(p, p, &in->arena);
	return in->why.len < 0;
}

static bool
parse_all(struct parser *in, const struct conf_family_entry *entries, uint32_t count)
{
	for (const struct conf_family_entry *e = entries; e < entries + count; e++) {
		in->key = keep(in, e->key);
		in->value = keep(in, e->value);
		if (!parse_entry(in))
			return FAIL(CONF_POLICY_PREFIX "%.*s%s%.*s: %s", SHOWN(e->name), e->key.len > 0 ? "." : "", SHOWN(e->key),
			    in->why.at);
	}
	return finish(in);
}

struct policy *
policy_parse(const struct conf_family_entry *entries, uint32_t count)
{
	struct policy *p = rk_new(struct policy);
	size_t bytes = (size_t)entries->name.len + 2 * POLICY_TOPIC_NAME_MAX + 3; /* with room for two derived prefixes */

	for (uint32_t i = 0; i < count; i++)
		bytes += (size_t)entries[i].key.len + (size_t)entries[i].value.len + 2;
	*p = (struct policy){ .prefix = rk_lit(""), .overrides_allowed = UINT64_MAX, .total_max = { -1, -1, -1 },
		.deletable = true, .key_count = count, .text = rk_mem_get(bytes) };
	struct parser in = { .policy = p, .free_text = p->text };
	rk_arena_init(&in.arena, SIZE_MAX);
	p->name = keep(&in, entries->name);
	if (!parse_all(&in, entries, count))
		p->fault = rk_mem_str(in.why.at, (size_t)rk_max(in.why.len, 0));
	p->folded_prefix = keep(&in, policy_fold(p->prefix, (char[POLICY_TOPIC_NAME_MAX]){ 0 }));
	rk_assert(in.free_text <= p->text + bytes);
	rk_arena_free(&in.arena);
	return p;
}

void
policy_drop(struct policy *p)
{
	rk_assert(p->holders > 0);
	if (--p->holders > 0)
		return;
	access_regex_free(p->topics.regex);
	access_regex_free(p->exclude.regex);
	access_regex_free(p->name_pattern.regex);
	for (uint32_t i = 0; i < p->rule_count; i++)
		rk_mem_put(p->rules[i].values);
	rk_mem_put(p->rules);
	rk_mem_put(p->fault);
	rk_mem_put(p->text);
	rk_mem_put(p);
}
