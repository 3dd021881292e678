/* f_policy.c - any bytes as policy keys. The prefix index finds exactly the policies whose patterns select a name, and
 * a topic that does not change violates nothing. */
#include "src/access/authn/regex.h"
#include "src/config/family/mistakes.h"
#include "src/policy/policy.h"
#include "tests/fuzz/fuzz.h"

struct input {
	struct policy_report report;
	struct rk_arena arena;
	struct conf_pair pairs[100];
	uint32_t count, violations;
};

static void
on_violation(struct policy_report *report, const struct policy *p, const char *text)
{
	rk_assert(strstr(text, p->name.at) != NULL);
	rk_of(report, struct input, report)->violations++;
}

static void
check_prefix(struct input *in, const struct policy *p, struct rk_str name, bool selected)
{
	struct rk_str why;
	struct access_regex *r = p->topics.text.len > 0 ? access_regex_new(p->topics.text, &in->arena, &why) : NULL;
	enum access_match match = r == NULL ? ACCESS_MATCHES : access_regex_whole_within(r, name, POLICY_MATCH_STEPS);

	access_regex_free(r);
	if (match != ACCESS_TOO_MUCH && p->exclude.regex == NULL)
		rk_assert(selected == (match == ACCESS_MATCHES && rk_str_has_prefix(name, p->declared_prefix)));
}

static void
check_topic(struct input *in, struct policy_set *set, struct rk_str name)
{
	struct policy_topic t = { .name = name, .partitions = 3, .replication_factor = 2 };
	int indexed = 0;

	policy_topic_set(&t, (struct conf_pair){ rk_lit("compression.type"), rk_lit("producer") });
	for (struct policy *const *p = policy_select(set, name); *p != NULL; p++, indexed++) {
		policy_check(set, *p, NULL, &t, &in->report);
		in->violations = 0;
		policy_check(set, *p, &t, &t, &in->report);
		rk_assert(in->violations == 0);
	}
	for (uint32_t i = 0; i < set->count; i++) {
		bool selected = policy_selects(set, set->at[i], name);
		indexed -= selected;
		if (set->at[i]->fault == NULL)
			check_prefix(in, set->at[i], name, selected);
	}
	rk_assert(indexed == 0);
}

/* Each value is also read as every other kind of rule. A stored value never blocks itself. */
static void
check_mistakes(struct conf_pair p, struct rk_arena *a)
{
	static const char *const keys[] = { CONF_POLICY_PREFIX "p.topics", "rookery.user.group.g.members",
		"rookery.mirror.m.topic.properties.exclude", "rookery.mirror.m.groups.include", "rookery.mirror.m.acls.exclude" };

	if (p.value.len < 0)
		return;
	rk_assert(conf_key_mistake(p.value, a).len != 0 && conf_principal_mistake(p.value, a).len != 0);
	for (size_t i = 0; i < rk_countof(keys); i++) {
		p.name = rk_str_of(keys[i]);
		rk_assert(conf_rule_intended(p, a).len <= p.value.len);
		rk_assert(conf_rule_mistake(p, RK_STR_NULL, a).len != 0);
		rk_assert(conf_rule_mistake(p, p.value, a).len < 0 || a->over);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const char *const names[] = { "a", "ab", "a.b", "a_b", "b", "abb.c" };
	struct input in = { .report = { on_violation } };

	if (n == 0 || n > 1 << 16)
		return 0;
	rk_arena_init(&in.arena, 64 << 20);
	for (struct rk_str rest = { (const char *)p, (int32_t)n }, line, key;
	    in.count < rk_countof(in.pairs) && conf_cut(&rest, '\n', &line) && conf_cut(&line, '=', &key);)
		in.pairs[in.count++] = (struct conf_pair){ rk_arena_print(&in.arena, CONF_POLICY_PREFIX "%.*s", key.len, key.at),
			line };
	struct policy_set *set = policy_set_new(NULL, in.pairs, in.count, NULL);
	rk_assert(policy_validate(set, NULL, &in.arena).len != 0);
	struct policy_set *again = policy_set_new(NULL, in.pairs, in.count, set);
	rk_assert(policy_validate(again, set, &in.arena).len < 0);
	policy_set_free(set);
	for (size_t i = 0; again != NULL && i < rk_countof(names); i++)
		check_topic(&in, again, rk_str_of(names[i]));
	policy_set_free(again);
	for (uint32_t i = 0; i < in.count; i++)
		check_mistakes(in.pairs[i], &in.arena);
	rk_arena_free(&in.arena);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const lines[] = { "topics=ab*", "topics=^a\\..*", "topics=a.*|b", "topics=ab{0,2}[.c]*",
		"topics=ab\\Q\\E?", "topics.prefix=a_", "topics.prefix=a.", "topics.exclude=.*c", "name.pattern=[a-z]+",
		"mode=warn", "partitions.min=4", "partitions.max=2", "replication.factor.max=1", "config.retention.bytes.min=-1",
		"config.cleanup.policy.values=compact,delete", "config.compression.type.values=lz4", "delete.enable=false",
		"config.min.cleanable.dirty.ratio.min=0.5", "overrides.allowed=flush.ms", "total.retention.bytes.max=9" };
	char text[2000] = "", *end = text;

	for (uint64_t n = 1 + fuzz_draw(&seed) % 10; n > 0; n--) {
		int policy = (int)(fuzz_draw(&seed) % 3);
		end += sprintf(end, "p%d.%s\n", policy, lines[fuzz_draw(&seed) % rk_countof(lines)]);
	}
	size_t len = rk_min((size_t)(end - text), size);
	memcpy(to, text, len);
	return len;
}
