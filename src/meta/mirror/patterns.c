/* patterns.c - see patterns.h. */
#include "src/meta/mirror/patterns.h"
#include "base/mem.h"
#include "src/access/authn/regex.h"
#include "src/config/mirror.h"

enum { FIRST_STEPS = 32, LAST_STEPS = 131072 };

struct meta_pattern {
	struct access_regex *regex;
	char *plain; /* if the pattern is only a name: its characters, with a zero for each unescaped dot */
	int32_t plain_len;
};

static bool
is_literal(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
}

/* Long lists consist of topic names, which are compared without the regular expression. */
static void
find_plain(struct meta_pattern *p, struct rk_str text)
{
	p->plain = rk_mem_get((size_t)text.len + 1);
	for (int32_t i = 0; i < text.len; i++) {
		if (text.at[i] == '\\' && i + 1 < text.len && (text.at[i + 1] == '.' || text.at[i + 1] == '-')) {
			p->plain[p->plain_len++] = text.at[++i];
		} else if (text.at[i] == '.' || is_literal(text.at[i])) {
			p->plain[p->plain_len++] = text.at[i] == '.' ? '\0' : text.at[i];
		} else {
			rk_mem_put(p->plain);
			p->plain = NULL;
			return;
		}
	}
}

bool
meta_patterns_add(struct meta_patterns *list, struct rk_str text, struct rk_arena *a, struct rk_str *why)
{
	if (text.len <= 0)
		return *why = rk_lit("a pattern is empty"), false;
	if (list->count == META_PATTERNS_MAX || (uint32_t)text.len > META_PATTERNS_BYTES - list->bytes) {
		*why = rk_arena_print(a, "a list can have at most %d patterns and %d bytes", META_PATTERNS_MAX,
		    META_PATTERNS_BYTES);
		return false;
	}
	struct meta_pattern p = { .regex = access_regex_new(text, a, why) };
	if (p.regex == NULL)
		return false;
	find_plain(&p, text);
	*(struct meta_pattern *)rk_mem_room((void **)&list->at, list->count++, &list->cap, sizeof p) = p;
	list->bytes += (uint32_t)text.len;
	return true;
}

bool
meta_patterns_add_list(struct meta_patterns *list, struct rk_str text, struct rk_arena *a, struct rk_str *why)
{
	struct rk_str pattern;

	while (conf_mirror_next_pattern(&text, &pattern))
		if (!meta_patterns_add(list, pattern, a, why))
			return false;
	return true;
}

static bool
matches_plain(const struct meta_pattern *p, struct rk_str name)
{
	if (p->plain_len != name.len)
		return false;
	for (int32_t i = name.len; i-- > 0;) /* names tend to share their beginning */
		if (p->plain[i] != name.at[i] && p->plain[i] != '\0')
			return false;
	return true;
}

/* PCRE2 does not report the steps that it took, so each attempt is charged its limit, and the limit starts low. */
static bool
matches_regex(struct meta_patterns *list, const struct meta_pattern *p, struct rk_str name)
{
	for (uint32_t limit = FIRST_STEPS; limit <= LAST_STEPS && list->steps < META_PATTERNS_STEPS; limit *= 4) {
		enum access_match result = access_regex_whole_within(p->regex, name, limit);
		list->steps += limit;
		if (result != ACCESS_TOO_MUCH)
			return result == ACCESS_MATCHES;
	}
	list->too_costly = true;
	return false;
}

bool
meta_patterns_match(struct meta_patterns *list, struct rk_str name)
{
	bool ascii = true;

	if (name.len <= 0)
		name = rk_lit("");
	for (int32_t i = 0; i < name.len; i++)
		ascii &= name.at[i] >= ' ' && name.at[i] <= '~';
	for (uint32_t i = 0; i < list->count && !list->too_costly; i++) {
		const struct meta_pattern *p = &list->at[i];
		if (ascii && p->plain != NULL ? matches_plain(p, name) : matches_regex(list, p, name))
			return true;
	}
	return false;
}

void
meta_patterns_free(struct meta_patterns *list)
{
	for (uint32_t i = 0; i < list->count; i++) {
		access_regex_free(list->at[i].regex);
		rk_mem_put(list->at[i].plain);
	}
	rk_mem_put(list->at);
	*list = (struct meta_patterns){ 0 };
}

static bool
is_separator(char c)
{
	return c == '.' || c == '-' || c == '_';
}

struct rk_str
meta_patterns_plain_name(struct rk_str pattern, struct rk_arena *arena)
{
	char *text = rk_arena_raw(arena, (size_t)pattern.len);
	int32_t len = 0;

	for (int32_t i = 0; i < pattern.len && text != NULL; i++) {
		i += pattern.at[i] == '\\' && i + 1 < pattern.len && is_separator(pattern.at[i + 1]);
		char c = pattern.at[i];
		if (!is_separator(c) && !(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9'))
			return RK_STR_NULL;
		text[len++] = c;
	}
	return text == NULL ? RK_STR_NULL : (struct rk_str){ text, len };
}
