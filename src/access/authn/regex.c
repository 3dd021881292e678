/* regex.c - Java's regular expressions on PCRE2, and Java's replacements. */
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include "base/mem.h"
#include "src/access/authn/regex.h"
#include "src/access/authn/regex_java.h"

enum { STEPS_MAX = 200000, HEAP_KIB = 1024, TEXT_MAX_BYTES = 16384 };

struct access_regex {
	pcre2_code *whole, *part; /* matches all of a text; matches somewhere in it */
	uint32_t groups;
};

static pcre2_code *
compile(struct rk_str s, uint32_t how, int *error, PCRE2_SIZE *at)
{
	return pcre2_compile((PCRE2_SPTR)s.at, (PCRE2_SIZE)s.len,
	    PCRE2_UTF | PCRE2_MATCH_INVALID_UTF | how, error, at, NULL);
}

struct access_regex *
access_regex_new(struct rk_str pattern, struct rk_arena *a, struct rk_str *why)
{
	struct access_translation t = access_regex_translate(pattern);
	struct rk_str text = { t.text, (int32_t)t.len };
	int shown = rk_min(pattern.len, 1000), error;
	PCRE2_UCHAR message[200];
	PCRE2_SIZE at;

	rk_assert(a != NULL && why != NULL);
	if (t.text == NULL) {
		*why = rk_arena_print(a, "%.*s is not a valid regular expression: %s, near character %d", shown, pattern.at, t.error,
		    t.error_at);
		return NULL;
	}
	struct access_regex *r = rk_new(struct access_regex);
	r->whole = compile(text, PCRE2_ANCHORED | PCRE2_ENDANCHORED, &error, &at);
	r->part = r->whole == NULL ? NULL : compile(text, 0, &error, &at);
	rk_mem_put(t.text);
	if (r->part != NULL) {
		(void)pcre2_pattern_info(r->whole, PCRE2_INFO_CAPTURECOUNT, &r->groups);
		return r;
	}
	pcre2_get_error_message(error, message, sizeof message);
	*why = rk_arena_print(a, "the regular expression %.*s is invalid or not supported: %s", shown, pattern.at,
	    (char *)message);
	access_regex_free(r);
	return NULL;
}

void
access_regex_free(struct access_regex *r)
{
	if (r == NULL)
		return;
	pcre2_code_free(r->whole);
	pcre2_code_free(r->part);
	rk_mem_put(r);
}

/* --- a match */

/* What a match needs, within bounds; false: there is no memory. */
static bool
begin(const struct access_regex *r, pcre2_match_data **m, pcre2_match_context **bounds)
{
	*bounds = pcre2_match_context_create(NULL);
	*m = pcre2_match_data_create_from_pattern(r->whole, NULL);
	if (*bounds == NULL || *m == NULL)
		return false;
	pcre2_set_match_limit(*bounds, STEPS_MAX);
	pcre2_set_heap_limit(*bounds, HEAP_KIB);
	return true;
}

static void
end(pcre2_match_data *m, pcre2_match_context *bounds)
{
	pcre2_match_data_free(m);
	pcre2_match_context_free(bounds);
}

enum access_match
access_regex_whole(const struct access_regex *r, struct rk_str text)
{
	return access_regex_whole_within(r, text, STEPS_MAX);
}

enum access_match
access_regex_whole_within(const struct access_regex *r, struct rk_str text, uint32_t steps)
{
	pcre2_match_context *bounds;
	pcre2_match_data *m;
	int n = PCRE2_ERROR_NOMEMORY;

	if (begin(r, &m, &bounds)) {
		pcre2_set_match_limit(bounds, steps);
		n = pcre2_match(r->whole, (PCRE2_SPTR)text.at, (PCRE2_SIZE)text.len, 0, 0, m, bounds);
	}
	end(m, bounds);
	return n > 0 ? ACCESS_MATCHES : n == PCRE2_ERROR_NOMATCH ? ACCESS_DIFFERS : ACCESS_TOO_MUCH;
}

/* --- a text in its place */

struct writer {
	char *to;
	uint32_t len;
	bool over;
};

static void
put(struct writer *w, const char *p, size_t n)
{
	if (n > TEXT_MAX_BYTES - w->len)
		w->over = true;
	if (w->over || n == 0)
		return;
	memcpy(w->to + w->len, p, n);
	w->len += (uint32_t)n;
}

/* The group that *at, behind a $, names: $12 is group 12 where there is one, else group 1 and a 2; ${x} has a name.
 * False: it is itself. */
static bool
group_of(const struct access_regex *r, const char **at, const char *end, uint32_t *group)
{
	const char *p = *at, *last = p < end && *p == '{' ? memchr(p, '}', (size_t)(end - p)) : NULL;
	char name[33];

	if (last != NULL && last - p <= (ptrdiff_t)sizeof name) {
		rk_str_copy(name, sizeof name, (struct rk_str){ p + 1, (int32_t)(last - p - 1) });
		int n = pcre2_substring_number_from_name(r->part, (PCRE2_SPTR)name);
		*group = (uint32_t)rk_max(n, 0);
		*at = last + 1;
		return n > 0;
	}
	if (p == end || *p < '0' || *p > '9' || (uint32_t)(*p - '0') > r->groups)
		return false;
	*group = (uint32_t)(*p++ - '0');
	for (; p < end && *p >= '0' && *p <= '9' && *group * 10 + (uint32_t)(*p - '0') <= r->groups; p++)
		*group = *group * 10 + (uint32_t)(*p - '0');
	*at = p;
	return true;
}

/* The text for one match. A $ that names no group stands for itself before a digit, if there are groups at all;
 * anything else is a mistake, which Java meets here, too. */
static bool
fill(struct writer *w, const struct access_regex *r, const char *text, struct rk_str with, const PCRE2_SIZE *at)
{
	const char *p = with.at, *end = p + with.len;
	uint32_t group;

	while (p < end) {
		if (*p == '$') {
			p++;
			if (group_of(r, &p, end, &group)) {
				if (at[2 * group] != PCRE2_UNSET)
					put(w, text + at[2 * group], at[2 * group + 1] - at[2 * group]);
				continue;
			}
			if (r->groups == 0 || p == end || *p < '0' || *p > '9')
				return false;
			put(w, "$", 1);
			continue;
		}
		if (*p == '\\' && ++p == end)
			return false;
		put(w, p++, 1);
	}
	return true;
}

struct job {
	const struct access_regex *regex;
	struct rk_str text, with;
	bool all;
};

/* Every match in the text is replaced, as Java's replaceAll does it: an expression that matches nothing, too, does
 * so once more at the end. */
static bool
replace(struct writer *w, const struct job *j, pcre2_match_data *m, pcre2_match_context *bounds)
{
	const PCRE2_SIZE *at = pcre2_get_ovector_pointer(m);
	struct rk_str s = j->text;
	PCRE2_SIZE from = 0, done = 0, len = (PCRE2_SIZE)s.len;

	while (from <= len && !w->over) {
		int n = pcre2_match(j->regex->part, (PCRE2_SPTR)s.at, len, from, 0, m, bounds);
		if (n == PCRE2_ERROR_NOMATCH)
			break;
		if (n < 0)
			return false;
		if (at[0] < done || at[1] < at[0]) /* \K and the like */
			return false;
		put(w, s.at + done, at[0] - done);
		if (!fill(w, j->regex, s.at, j->with, at))
			return false;
		done = at[1];
		if (!j->all)
			break;
		from = at[1] == at[0] ? at[1] + 1 : at[1];
		while (at[1] == at[0] && from < len && (s.at[from] & 0xc0) == 0x80)
			from++;
	}
	put(w, s.at + done, len - done);
	return !w->over;
}

/* Java also knows the mappings that are not one to one: sharp s, Turkish i, and the final sigma. */
struct rk_str
access_letters(struct rk_str s, char letters, struct rk_arena *a)
{
	const char *from = letters == 'L' ? "(?s)(\\x{130})|((?<=\\p{L&})\\x{3a3}(?!\\p{L&}))|."
					  : "(?s)(\\x{df})|(\\x{131})|.";
	const char *to = letters == 'L' ? "${1:+i\\x{307}:${2:+\\x{3c2}:\\L$0}}" : "${1:+SS:${2:+I:\\U$0}}";
	PCRE2_SIZE len = (PCRE2_SIZE)s.len * 3 + 1, at;
	int error;

	if (letters == 0 || s.len == 0)
		return s;
	pcre2_code *all = compile(rk_str_of(from), PCRE2_UCP, &error, &at);
	char *out = rk_arena_get(a, len, 1);
	int n = all == NULL || a->over ? -1 : pcre2_substitute(all, (PCRE2_SPTR)s.at, (PCRE2_SIZE)s.len, 0,
		PCRE2_SUBSTITUTE_EXTENDED | PCRE2_SUBSTITUTE_GLOBAL, NULL, NULL, (PCRE2_SPTR)to, strlen(to),
		(PCRE2_UCHAR *)out, &len);
	pcre2_code_free(all);
	return n < 0 ? RK_STR_NULL : (struct rk_str){ out, (int32_t)len };
}

struct rk_str
access_regex_replace(const struct access_regex *r, struct rk_str text, struct rk_str with, bool all,
    struct rk_arena *a)
{
	struct writer w = { rk_arena_get(a, TEXT_MAX_BYTES, 1), 0, false };
	struct job j = { r, text, with, all };
	pcre2_match_context *bounds;
	pcre2_match_data *m;

	bool good = begin(r, &m, &bounds) && w.to != NULL && replace(&w, &j, m, bounds);
	end(m, bounds);
	return good ? (struct rk_str){ w.to, (int32_t)w.len } : RK_STR_NULL;
}
