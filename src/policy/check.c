/* check.c - checks a topic against one policy, and words the violations. */
#include "src/policy/inside.h"

#define BUT ", but " CONF_POLICY_PREFIX "%s."
enum { TEXT_BYTES = 1500 };

static void rk_format(3, 4)
violate(struct policy_report *report, const struct policy *p, const char *fmt, ...)
{
	char text[TEXT_BYTES];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	report->violation(report, p, text);
}

/* A name that exceeds the step limit of a selector would slow every later scan of the topics. */
static void
check_name(struct policy_set *s, const struct policy *p, struct rk_str topic, struct policy_report *report)
{
	static const char *const keys[] = { "topics", "topics.exclude", "name.pattern" };
	const struct policy_pattern *patterns[] = { &p->topics, &p->exclude, &p->name_pattern };

	for (size_t i = 0; i < rk_countof(patterns); i++) {
		enum access_match match = patterns[i]->regex == NULL ? ACCESS_MATCHES : policy_match(patterns[i], topic, &s->steps);
		if (match == ACCESS_TOO_MUCH || (match == ACCESS_DIFFERS && patterns[i] == &p->name_pattern))
			violate(report, p, "the name %s " CONF_POLICY_PREFIX "%s.%s, which is '%.*s'",
			    match == ACCESS_DIFFERS ? "does not match" : "takes too many steps to match against", p->name.at,
			    keys[i], SHOWN(patterns[i]->text));
	}
}

static void
check_rule(const struct policy *p, const struct policy_rule *r, const struct policy_topic *before,
    const struct policy_topic *after, struct policy_report *report)
{
	static const char *const allows[] = { "requires at least", "allows at most", "allows only" };
	int64_t value = policy_value(r->subject, after);
	char text[POLICY_VALUE_TEXT];

	if (policy_rule_allows(r, value) || (before != NULL && policy_value(r->subject, before) == value))
		return;
	bool inherited = r->subject >= 0 && (after->overrides & policy_subject_configs(r->subject)) == 0;
	violate(report, p, "%s is %s%s" BUT "%s %s %.*s", policy_subject_name(r->subject),
	    policy_value_text(r->subject, value, text), inherited ? " by default" : "", p->name.at, r->key.at,
	    allows[r->bound], SHOWN(r->text));
}

static const char *
list_configs(uint64_t configs, char to[TEXT_BYTES])
{
	size_t len = 0;

	for (; configs != 0 && len < TEXT_BYTES; configs &= configs - 1)
		len += (size_t)snprintf(to + len, TEXT_BYTES - len, "%s%s", len == 0 ? "only " : ", ",
		    policy_subject_name(__builtin_ctzll(configs)));
	return len == 0 ? "no configs" : to;
}

static void
check_override(const struct policy *p, int subject, const struct policy_topic *before, const struct policy_topic *after,
    struct policy_report *report)
{
	char text[POLICY_VALUE_TEXT], allowed[TEXT_BYTES];
	int64_t value = policy_stored_value(subject, &after->config);

	if (before != NULL && (before->overrides >> subject & 1) && policy_stored_value(subject, &before->config) == value)
		return;
	violate(report, p, "%s is set to %s" BUT "overrides.allowed lets a topic set %s", policy_subject_name(subject),
	    policy_value_text(subject, value, text), p->name.at, list_configs(p->overrides_allowed, allowed));
}

void
policy_check(struct policy_set *s, const struct policy *p, const struct policy_topic *before,
    const struct policy_topic *after, struct policy_report *report)
{
	rk_assert(p->fault == NULL);
	if (after == NULL) {
		if (!p->deletable)
			violate(report, p, "it cannot be deleted while " CONF_POLICY_PREFIX "%s.delete.enable is false", p->name.at);
		return;
	}
	if (before == NULL)
		check_name(s, p, after->name, report);
	for (uint32_t i = 0; i < p->rule_count; i++)
		check_rule(p, &p->rules[i], before, after, report);
	for (uint64_t others = after->overrides & ~(p->overrides_allowed | after->exempt); others != 0; others &= others - 1)
		check_override(p, __builtin_ctzll(others), before, after, report);
}

void
policy_check_totals(const struct policy *p, const struct policy_usage *before, const struct policy_usage *after,
    struct policy_report *report)
{
	static const char *const names[POLICY_TOTALS] = { "topics", "partitions", "retention.bytes over all partitions" };

	for (int i = 0; i < POLICY_TOTALS; i++) {
		if (p->total_max[i] < 0 || after->of[i] <= p->total_max[i] || after->of[i] <= before->of[i])
			continue;
		char total[POLICY_VALUE_TEXT] = "unlimited";
		if (after->of[i] < INT64_MAX)
			snprintf(total, sizeof total, "%" PRId64, (int64_t)after->of[i]);
		violate(report, p, "the total of %s is %s" BUT "%s allows at most %" PRId64, names[i], total, p->name.at,
		    policy_total_keys[i], p->total_max[i]);
	}
}
