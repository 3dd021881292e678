/* validate.c - finds rules that no topic can satisfy, and enforces the limits on a set of policies. */
#include "src/policy/inside.h"

#define RULE CONF_POLICY_PREFIX "%s.%s=%.*s"
#define RULE_OF(policy, rule) (policy)->name.at, (rule)->key.at, SHOWN((rule)->text)
enum { NEW_PARTITIONS_MAX = 9999 }; /* a CreateTopics request is limited to 10,000 records */

static bool
allows(const struct policy *p, int subject, int64_t value)
{
	for (uint32_t i = 0; i < p->rule_count; i++)
		if (p->rules[i].subject == subject && !policy_rule_allows(&p->rules[i], value))
			return false;
	return true;
}

/* If any value satisfies all rules of a subject, then a value that one of them names does. */
static bool
names_common_value(const struct policy *a, const struct policy *b, int subject)
{
	for (uint32_t i = 0; i < a->rule_count; i++)
		for (uint32_t k = 0; k < a->rules[i].count && a->rules[i].subject == subject; k++)
			if (allows(a, subject, a->rules[i].values[k]) && allows(b, subject, a->rules[i].values[k]))
				return true;
	return false;
}

/* The least or the greatest value that the rules leave for a subject that is never negative. */
static int64_t
extreme(const struct policy *p, int subject, enum policy_bound side)
{
	int64_t result = side == POLICY_MIN ? 0 : INT64_MAX;

	for (uint32_t i = 0; i < p->rule_count; i++) {
		const struct policy_rule *r = &p->rules[i];
		if (r->subject != subject || (r->bound != side && r->bound != POLICY_VALUES))
			continue;
		int64_t own = r->values[0];
		for (uint32_t k = 1; k < r->count; k++)
			own = side == POLICY_MIN ? rk_min(own, r->values[k]) : rk_max(own, r->values[k]);
		result = side == POLICY_MIN ? rk_max(result, own) : rk_min(result, own);
	}
	return result;
}

int64_t
policy_min_replication_factor(const struct policy *p)
{
	return extreme(p, POLICY_OF_FACTOR, POLICY_MIN);
}

static struct rk_str
disjoint_rules(const struct policy *a, const struct policy *b, struct rk_arena *arena)
{
	for (uint32_t i = 0; i < a->rule_count; i++) {
		const struct policy_rule *r = &a->rules[i];
		if (names_common_value(a, b, r->subject) || names_common_value(b, a, r->subject))
			continue;
		struct rk_str why = rk_arena_print(arena, "no value of %s satisfies all of", policy_subject_name(r->subject));
		for (const struct policy *p = a; p != NULL; p = p == b ? NULL : b)
			for (uint32_t k = 0; k < p->rule_count && why.len > 0; k++)
				if (p->rules[k].subject == r->subject)
					why = rk_arena_print(arena, "%s%s " RULE, why.at, &p->rules[k] == r ? "" : " and",
					    RULE_OF(p, &p->rules[k]));
		return why;
	}
	return RK_STR_NULL;
}

/* Compares the lower bounds of a with the upper bounds that b puts on related values. */
static struct rk_str
exceeded_bound(const struct policy *a, const struct policy *b, struct rk_arena *arena)
{
	const int ordered[][2] = { { policy_subject("min.insync.replicas"), POLICY_OF_FACTOR },
		{ policy_subject("min.compaction.lag.ms"), policy_subject("max.compaction.lag.ms") } };
	int64_t partitions = extreme(a, POLICY_OF_PARTITIONS, POLICY_MIN);
	struct policy_usage least = { { 0, partitions,
		(__int128_t)rk_max(partitions, 1) * extreme(a, policy_subject("retention.bytes"), POLICY_MIN) } };

	for (size_t i = 0; i < rk_countof(ordered); i++) {
		int64_t low = extreme(a, ordered[i][0], POLICY_MIN), high = extreme(b, ordered[i][1], POLICY_MAX);
		if (low > high)
			return rk_arena_print(arena, "policy %s requires a %s of at least %" PRId64 ", but policy %s limits %s to "
			    "%" PRId64, a->name.at, policy_subject_name(ordered[i][0]), low, b->name.at,
			    policy_subject_name(ordered[i][1]), high);
	}
	for (int i = 0; i < POLICY_TOTALS; i++)
		if (b->total_max[i] >= 0 && least.of[i] > b->total_max[i])
			return rk_arena_print(arena, "the smallest topic that policy %s allows exceeds " CONF_POLICY_PREFIX
			    "%s.%s=%" PRId64, a->name.at, b->name.at, policy_total_keys[i], b->total_max[i]);
	if (partitions > NEW_PARTITIONS_MAX || policy_min_replication_factor(a) > INT16_MAX)
		return rk_arena_print(arena, "policy %s requires more than a new topic can have: %d partitions and %d replicas",
		    a->name.at, NEW_PARTITIONS_MAX, INT16_MAX);
	return RK_STR_NULL;
}

struct rk_str
policy_contradiction(const struct policy *a, const struct policy *b, struct rk_arena *arena)
{
	struct rk_str why = disjoint_rules(a, b, arena);

	if (why.len < 0)
		why = exceeded_bound(a, b, arena);
	return why.len < 0 && a != b ? exceeded_bound(b, a, arena) : why;
}

static bool
is_implied(const struct policy_pattern *outer, const struct policy_pattern *inner)
{
	return outer->regex == NULL || rk_str_eq(outer->text, inner->text);
}

/* The prefix of inner starts with that of outer, if '.' and '_' count as equal. */
static struct rk_str
check_pair(const struct policy *outer, const struct policy *inner, struct rk_arena *arena)
{
	struct rk_str a = outer->declared_prefix, b = inner->declared_prefix;

	if (!rk_str_has_prefix(a, b) && !rk_str_has_prefix(b, a))
		return rk_arena_print(arena, "the prefixes '%s' of policy %s and '%s' of policy %s collide, because topic names "
		    "must differ in more than '.' and '_'; choose another prefix", a.at, outer->name.at, b.at, inner->name.at);
	bool covers = rk_str_has_prefix(inner->prefix, outer->prefix) && is_implied(&outer->topics, &inner->topics)
	    && is_implied(&outer->exclude, &inner->exclude);
	struct rk_str why = covers && !outer->warn_only && !inner->warn_only ? policy_contradiction(outer, inner, arena)
	    : RK_STR_NULL;
	return why.len < 0 ? why : rk_arena_print(arena, "%s; change a rule, or exempt the topics of policy %s with "
	    CONF_POLICY_PREFIX "%s.topics.exclude", why.at, inner->name.at, outer->name.at);
}

static bool
is_changed(const struct policy *p, const struct policy_set *previous)
{
	return previous == NULL || p->holders == 1;
}

static struct rk_str
check_overlaps(struct policy_set *s, const struct policy *p, const struct policy_set *previous, struct rk_arena *arena)
{
	struct policy **others = policy_candidates(s, p->prefix);
	struct rk_str why = RK_STR_NULL;
	uint32_t count = 0;
	bool changed = false;

	for (; others[count] != NULL; count++)
		changed |= is_changed(others[count], previous);
	if (changed && count > POLICY_OVERLAP_MAX)
		return rk_arena_print(arena, "%u policies may apply to the topics of policy %s, and the limit is %d; give them "
		    "different values of topics.prefix", count, p->name.at, POLICY_OVERLAP_MAX);
	for (uint32_t i = 0; changed && i < count && why.len < 0; i++)
		if (others[i] != p && (is_changed(p, previous) || is_changed(others[i], previous)))
			why = check_pair(others[i], p, arena);
	return why;
}

static struct rk_str
check_changed(const struct policy *p, const struct policy *old, struct rk_arena *arena)
{
	const struct policy_pattern *patterns[] = { &p->topics, &p->exclude, &p->name_pattern };

	if (p->fault != NULL) { /* an invalid policy can be deleted key by key */
		bool shrinks = old != NULL && old->fault != NULL && p->key_count < old->key_count;
		return shrinks ? RK_STR_NULL : rk_arena_str(arena, rk_str_of(p->fault));
	}
	for (size_t i = 0; i < rk_countof(patterns); i++)
		if (policy_pattern_backtracks(patterns[i]))
			return rk_arena_print(arena, "the pattern '%.*s' of policy %s backtracks for more than %d steps; remove "
			    "nested or overlapping repetitions, for example with [^-]*-.*-x instead of .*-.*-x",
			    SHOWN(patterns[i]->text), p->name.at, POLICY_MATCH_STEPS);
	return RK_STR_NULL;
}

struct rk_str
policy_validate(struct policy_set *s, const struct policy_set *previous, struct rk_arena *arena)
{
	struct rk_str why = RK_STR_NULL;

	if (s == NULL)
		return why;
	uint32_t count = s->count + s->omitted;
	if ((count > POLICY_COUNT_MAX && (previous == NULL || count > previous->count))
	    || (s->text_bytes > POLICY_TEXT_MAX && (previous == NULL || s->text_bytes > previous->text_bytes)))
		return rk_arena_print(arena, "a cluster can have %d policies, with %d bytes of keys and values; delete some first",
		    POLICY_COUNT_MAX, POLICY_TEXT_MAX);
	bool changed = false;
	for (uint32_t i = 0; i < s->count && why.len < 0; i++)
		if (is_changed(s->at[i], previous)) {
			changed = true;
			why = check_changed(s->at[i], policy_find(previous, s->at[i]->name), arena);
		}
	for (uint32_t i = 0; changed && i < s->count && why.len < 0; i++)
		if (s->at[i]->fault == NULL)
			why = check_overlaps(s, s->at[i], previous, arena);
	return why;
}
