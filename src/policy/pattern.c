/* pattern.c - regular expressions for topic names: bounded matching, literal prefixes, and a test for backtracking. */
#include "src/policy/inside.h"

enum { CHEAP_STEPS = 200, PROBE_RUN = 24 };

struct rk_str
policy_fold(struct rk_str name, char to[POLICY_TOPIC_NAME_MAX])
{
	rk_assert(name.len >= 0 && name.len <= POLICY_TOPIC_NAME_MAX);
	for (int32_t i = 0; i < name.len; i++)
		to[i] = name.at[i] == '.' ? '_' : name.at[i];
	return (struct rk_str){ to, name.len };
}

/* PCRE2 does not report its steps, so each attempt is charged its limit. */
enum access_match
policy_match(const struct policy_pattern *p, struct rk_str topic, uint64_t *steps)
{
	enum access_match result = ACCESS_TOO_MUCH;

	for (uint32_t limit = CHEAP_STEPS; limit <= POLICY_MATCH_STEPS && result == ACCESS_TOO_MUCH; limit *= 10) {
		result = access_regex_whole_within(p->regex, topic, limit);
		*steps += limit;
	}
	return result;
}

static struct rk_str
leading_literals(struct rk_str pattern, char *to, struct rk_str *rest)
{
	int32_t i = pattern.len > 0 && pattern.at[0] == '^', len = 0;

	for (; i < pattern.len && len < POLICY_TOPIC_NAME_MAX; i++) {
		if (pattern.at[i] == '\\' && i + 1 < pattern.len && rk_char_in(pattern.at[i + 1], ".-"))
			i++;
		else if (!rk_char_in(pattern.at[i], POLICY_NAME_CHARS))
			break;
		to[len++] = pattern.at[i];
	}
	*rest = (struct rk_str){ pattern.at + i, pattern.len - i };
	return (struct rk_str){ to, len };
}

struct rk_str
policy_pattern_prefix(struct rk_str pattern, char to[POLICY_TOPIC_NAME_MAX], bool *complete)
{
	struct rk_str rest, prefix = leading_literals(pattern, to, &rest);

	*complete = rk_str_is(rest, ".*") || rk_str_is(rest, ".*$");
	if (memchr(rest.at, '|', (size_t)rest.len) != NULL)
		prefix.len = 0;
	else if (prefix.len > 0 && rest.len > 0 && !rk_char_in(rest.at[0], ".["))
		prefix.len--; /* a quantifier may make the last character optional */
	return prefix;
}

/* Tries a run of each character up to the longest name, followed by a mismatch. The pattern's own characters come last,
 * because PCRE2 gives up at once if a required one is missing. */
bool
policy_pattern_backtracks(const struct policy_pattern *p)
{
	char probe[POLICY_TOPIC_NAME_MAX + PROBE_RUN + sizeof POLICY_TOPIC_CHARS];
	struct rk_str rest;

	if (p->regex == NULL)
		return false;
	int32_t run = leading_literals(p->text, probe, &rest).len, end = rk_max(run + PROBE_RUN, POLICY_TOPIC_NAME_MAX);
	int32_t len = end;
	probe[len++] = '!';
	for (const char *c = POLICY_TOPIC_CHARS; *c != '\0'; c++)
		if (memchr(rest.at, *c, (size_t)rest.len) != NULL)
			probe[len++] = *c;
	for (const char *c = POLICY_TOPIC_CHARS; *c != '\0'; c++) {
		memset(probe + run, *c, (size_t)(end - run));
		if (access_regex_whole_within(p->regex, (struct rk_str){ probe, len }, POLICY_MATCH_STEPS) == ACCESS_TOO_MUCH)
			return true;
	}
	return false;
}
