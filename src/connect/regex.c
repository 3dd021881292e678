/* regex.c - see regex.h. */
#include "src/connect/regex.h"
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include "base/formats/escape.h"
#include "src/access/authn/regex_java.h"

enum { STEPS_MAX = 1000000, HEAP_KIB_MAX = 4096 };

struct connect_regex {
	pcre2_code *code;
	pcre2_match_context *limits;
	struct rk_str suffix; /* of every matching text, apart from case */
};

static void *
from_arena(size_t len, void *arena)
{
	return rk_arena_raw(arena, len);
}

static void
keep(void *block, void *arena)
{
	(void)block, (void)arena;
}

static bool
fail_with(struct connect_error *e, const char *what, int code)
{
	PCRE2_UCHAR text[200];

	pcre2_get_error_message(code, text, sizeof text);
	return connect_fatal(e, "%s: %s", what, (const char *)text);
}

/* A filter may list thousands of names such as public.orders. Their last part rules out nearly all texts quickly. */
static struct rk_str
plain_suffix(struct rk_arena *a, const char *pattern)
{
	for (const char *end;; pattern = end + (*end == '.' ? 1 : 2)) {
		end = pattern + strspn(pattern, RK_ALNUM "_");
		if (*end != '.' && rk_after_prefix(end, "\\.") == NULL)
			return *end == '\0' ? rk_arena_str(a, rk_str_of(pattern)) : rk_lit("");
	}
}

static bool
may_match(const struct connect_regex *r, struct rk_str text)
{
	for (int32_t i = 1; i <= r->suffix.len; i++)
		if (i > text.len || (text.at[text.len - i] | 0x20) != (r->suffix.at[r->suffix.len - i] | 0x20))
			return false;
	return true;
}

struct connect_regex *
connect_regex_new(struct rk_arena *a, const char *pattern, bool ignore_case, struct connect_error *e)
{
	const char *flags = ignore_case ? "(?i)" : "";
	PCRE2_SIZE pos;
	int error = 0;

	if (a->used > CONNECT_REGEX_ARENA_MAX) {
		connect_fail(e, "The regular expressions need too much memory");
		return NULL;
	}
	if (access_regex_has_posix_class(pattern)) {
		connect_fail(e, "Invalid regex: %s", ACCESS_REGEX_POSIX_CLASS);
		return NULL;
	}
	struct connect_buffer java = { 0 };
	connect_put_format(&java, "%s%s", flags, pattern);
	struct access_translation t = access_regex_translate(connect_buffer_str(&java));
	connect_buffer_free(&java);
	if (t.text == NULL) {
		connect_fail(e, "Invalid regex: %s, near character %d", t.error, (int)rk_max(t.error_at - (int)strlen(flags), 0));
		return NULL;
	}
	pcre2_general_context *memory = pcre2_general_context_create(from_arena, keep, a);
	struct connect_regex *r = connect_new(a, struct connect_regex);
	r->code = pcre2_compile((PCRE2_SPTR)t.text, t.len, PCRE2_UTF | PCRE2_MATCH_INVALID_UTF, &error, &pos,
	    pcre2_compile_context_create(memory));
	rk_mem_put(t.text);
	if (r->code == NULL) {
		fail_with(e, "Invalid regex", error);
		return NULL;
	}
	r->suffix = plain_suffix(a, pattern);
	r->limits = pcre2_match_context_create(memory);
	pcre2_set_match_limit(r->limits, STEPS_MAX);
	pcre2_set_heap_limit(r->limits, HEAP_KIB_MAX);
	return r;
}

/* PCRE2 keeps its backtracking memory in the match data, so that is on the heap and serves only one match. */
static pcre2_match_data *
new_match(const struct connect_regex *r)
{
	uint32_t groups = 0;

	pcre2_pattern_info(r->code, PCRE2_INFO_CAPTURECOUNT, &groups);
	pcre2_match_data *match = pcre2_match_data_create(groups + 1, NULL);
	rk_assert(match != NULL);
	return match;
}

static bool
search(struct connect_regex *r, pcre2_match_data *match, struct rk_str text, uint32_t options, bool *found,
    struct connect_error *e)
{
	int result = pcre2_match(r->code, (PCRE2_SPTR)(text.len > 0 ? text.at : ""), (size_t)rk_max(text.len, 0), 0,
	    options, match, r->limits);

	*found = result >= 0;
	return *found || result == PCRE2_ERROR_NOMATCH || fail_with(e, "The regular expression is too complex", result);
}

bool
connect_regex_match(struct connect_regex *r, struct rk_str text, bool *matches, struct connect_error *e)
{
	if (!(*matches = may_match(r, text)))
		return true;
	pcre2_match_data *match = new_match(r);
	bool good = search(r, match, text, PCRE2_ANCHORED | PCRE2_ENDANCHORED, matches, e);

	pcre2_match_data_free(match);
	return good;
}

/* Reads the group reference after a dollar sign. Returns a negative number if there is no such group. */
static int
read_group(const struct connect_regex *r, pcre2_match_data *match, const char **at)
{
	int count = (int)pcre2_get_ovector_count(match), group = -1;
	const char *p = *at, *end = strchr(p, '}');
	char name[64];

	if (*p == '{' && end != NULL) {
		*at = end + 1;
		rk_str_copy(name, sizeof name, (struct rk_str){ p + 1, (int32_t)(end - p - 1) });
		return pcre2_substring_number_from_name(r->code, (PCRE2_SPTR)name);
	}
	for (; *p >= '0' && *p <= '9' && rk_max(group, 0) * 10 + (*p - '0') < count; p++)
		group = (int)rk_max(group, 0) * 10 + (*p - '0');
	*at = p;
	return group;
}

static bool
replace(struct connect_regex *r, pcre2_match_data *match, struct rk_str text, const char *replacement,
    struct connect_buffer *b, struct connect_error *e)
{
	const PCRE2_SIZE *span = pcre2_get_ovector_pointer(match);
	bool found;

	if (!search(r, match, text, 0, &found, e))
		return false;
	connect_put(b, text.at, found ? span[0] : (size_t)text.len);
	for (const char *p = replacement; found && *p != '\0';) {
		char c = *p++;
		int group = c == '$' ? read_group(r, match, &p) : 0;
		if (group < 0 || (c == '\\' && *p == '\0'))
			return connect_fatal(e, "The replacement %.200s has an invalid group reference or escape", replacement);
		if (c != '$')
			connect_put_char(b, c == '\\' ? *p++ : c);
		else if (span[2 * group] != PCRE2_UNSET && span[2 * group] < span[2 * group + 1])
			connect_put(b, text.at + span[2 * group], span[2 * group + 1] - span[2 * group]);
	}
	if (found)
		connect_put_str(b, rk_str_from(text, (int32_t)span[1]));
	return true;
}

bool
connect_regex_replace(struct connect_regex *r, struct rk_str text, const char *replacement, struct connect_buffer *b,
    struct connect_error *e)
{
	pcre2_match_data *match = new_match(r);
	bool good = replace(r, match, text, replacement, b, e);

	pcre2_match_data_free(match);
	return good;
}

static const char *
end_of_item(const char *p)
{
	for (int groups = 0, classes = 0; *p != '\0' && (*p != ',' || groups > 0 || classes > 0); p++) {
		const char *unquote = p[0] == '\\' && p[1] == 'Q' ? strstr(p, "\\E") : NULL;
		if (unquote != NULL)
			p = unquote + 1;
		else if (*p == '\\')
			p += p[1] != '\0';
		else if (*p == '[' || classes > 0)
			classes += (*p == '[') - (*p == ']');
		else
			groups += (*p == '(' || *p == '{') - (groups > 0 && (*p == ')' || *p == '}'));
	}
	return p;
}

bool
connect_patterns_new(struct connect_patterns *p, struct rk_arena *a, const char *list, bool ignore_case,
    struct connect_error *e)
{
	*p = (struct connect_patterns){ 0 };
	list = list == NULL ? "" : list;
	for (const char *end = list; *end != '\0'; list = end + 1) {
		end = end_of_item(list);
		struct rk_str item = rk_str_trim((struct rk_str){ list, (int32_t)(end - list) });
		if (item.len == 0)
			continue;
		struct connect_regex *r = connect_regex_new(a, connect_copy(a, item), ignore_case, e);
		if (r == NULL)
			return false;
		connect_append(a, p->at, p->count) = r;
	}
	return true;
}

bool
connect_patterns_match(struct connect_patterns p, struct rk_str text, bool *any, struct connect_error *e)
{
	*any = false;
	for (uint32_t i = 0; i < p.count && !*any; i++)
		if (!connect_regex_match(p.at[i], text, any, e))
			return false;
	return true;
}
