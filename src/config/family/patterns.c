/* patterns.c - see patterns.h. */
#include "src/config/family/patterns.h"
#include "base/formats/escape.h"
#include "base/join.h"
#include "src/config/mirror.h"

static char
char_at(struct rk_str s, int32_t i)
{
	return i < s.len ? s.at[i] : '\0';
}

/* --- Quotes and comments */

/* The bytes of the quote at the start or the end; 0: there is none. */
static int32_t
quote_len(struct rk_str s, bool at_end)
{
	static const char *const quotes[] = { "\"", "'", "\xe2\x80\x98", "\xe2\x80\x99", "\xe2\x80\x9c", "\xe2\x80\x9d" };

	for (size_t i = 0; i < rk_countof(quotes); i++) {
		int32_t len = (int32_t)strlen(quotes[i]);
		if (s.len >= len && memcmp(s.at + (at_end ? s.len - len : 0), quotes[i], (size_t)len) == 0)
			return len;
	}
	return 0;
}

bool
conf_has_quote_at_end(struct rk_str s)
{
	return quote_len(s, false) > 0 || quote_len(s, true) > 0;
}

static struct rk_str
unquote(struct rk_str s)
{
	int32_t first = quote_len(s, false), last = quote_len(s, true);

	if (first == 0 || last == 0 || first + last >= s.len)
		return s;
	struct rk_str inner = { s.at + first, s.len - first - last };
	for (int32_t i = 0; i < inner.len; i++)
		if (quote_len(rk_str_from(inner, i), false) > 0)
			return s;
	return rk_str_trim(inner);
}

int32_t
conf_comment_start(struct rk_str s)
{
	for (int32_t i = 0; i < s.len; i++)
		if ((i == 0 || rk_char_in(s.at[i - 1], " \t")) && (s.at[i] == '#' || (s.at[i] == '/' && char_at(s, i + 1) == '/')))
			return i;
	return -1;
}

/* With the flag x, spaces and comments are part of the syntax. */
static bool
is_free_spacing(struct rk_str s)
{
	for (int32_t i = 0; i + 2 < s.len; i++)
		for (int32_t k = i + 2; s.at[i] == '(' && s.at[i + 1] == '?' && rk_char_in(char_at(s, k), RK_ALNUM); k++)
			if (s.at[k] == 'x')
				return true;
	return false;
}

struct rk_str
conf_patterns_intended(struct rk_str list, const char *separator, struct rk_arena *a)
{
	struct rk_str whole = rk_str_trim(list), rest = whole, pattern;
	struct rk_join out = rk_join_make(a, separator);
	int32_t comment = conf_comment_start(whole);

	if (is_free_spacing(whole))
		return list;
	/* What follows a separator in a comment may be further patterns, of lines that were joined. */
	for (int32_t i = comment; i >= 0 && i < whole.len; i++)
		if (rk_char_in(whole.at[i], ",|;\n"))
			return list;
	rest.len = comment < 0 ? rest.len : comment;
	rest = unquote(rk_str_trim(rest));
	bool changed = rest.len != whole.len || (separator[0] != ',' && rest.len > 0 && rest.at[rest.len - 1] == ',');
	while (conf_mirror_next_pattern(&rest, &pattern)) {
		rk_join_add(&out, unquote(pattern));
		changed |= unquote(pattern).len != pattern.len || (out.count > 1 && separator[0] != ',');
	}
	return changed && out.count > 0 ? rk_arena_str(a, rk_join_text(&out)) : list;
}

/* --- Literals */

static int32_t
after_any(struct rk_str s, int32_t i, const char *ends)
{
	while (i < s.len && !rk_char_in(s.at[i++], ends))
		continue;
	return i;
}

static int32_t
after_class(struct rk_str s, int32_t i)
{
	for (int32_t depth = 0, first = i + 1 + (char_at(s, i + 1) == '^'); i < s.len; i++)
		if (s.at[i] == '\\')
			i++;
		else if ((depth += (s.at[i] == '[') - (s.at[i] == ']' && i > first)) == 0)
			return i + 1;
	return s.len;
}

/* Returns the index after the element at i. *literal is the index of the one character that it matches, or -1. */
static int32_t
after_element(struct rk_str s, int32_t i, int32_t *literal)
{
	char c = s.at[i], next = char_at(s, i + 1);

	*literal = -1;
	if (c == '[')
		return after_class(s, i);
	if (c == '{' || (c == '(' && next == '?') || (c == '\\' && next == 'k'))
		return after_any(s, i + 1, c == '{' ? "}" : ":)=!>");
	if (c == '\\' && next == 'Q') {
		const char *end = memmem(s.at + i, (size_t)(s.len - i), "\\E", 2);
		return end == NULL ? s.len : (int32_t)(end - s.at) + 2;
	}
	if (c == '\\' ? next != '\0' && !rk_char_in(next, RK_ALNUM) : !rk_char_in(c, ".*+?|()^$"))
		*literal = i + (c == '\\');
	return i + 1 + (c == '\\');
}

static struct rk_str
foreign_character(struct rk_str rest, struct rk_arena *a)
{
	uint8_t c = (uint8_t)rest.at[0];

	if (c == '\\')
		return rk_lit("no topic name contains a backslash; write a dot as [.]");
	if (c <= ' ' || c > '~')
		return rk_str_of(c == ' ' ? "no topic name contains a space; remove it, and separate patterns with commas"
		    : "no topic name contains control or non-ASCII characters; type the pattern again");
	return rk_arena_print(a, "no topic name contains '%c'; %s", c,
	    c == ',' ? "separate the alternatives with '|'" : c == ';' ? "separate patterns with commas" : "remove it");
}

struct rk_str
conf_pattern_mistake(struct rk_str s, bool for_topics, struct rk_arena *a)
{
	if (s.len <= 0 || is_free_spacing(s))
		return RK_STR_NULL;
	if (conf_comment_start(s) >= 0)
		return rk_str_of(for_topics ? "a comment is part of the pattern; put it on a line of its own"
		    : "a comment is part of the pattern; put it on a line of its own, or write a name's '#' as [#]");
	if (conf_has_quote_at_end(s))
		return rk_str_of(for_topics ? "quotes are part of the pattern; remove them"
		    : "quotes are part of the pattern; remove them, or put a name's own quote in square brackets");
	if (s.at[0] == '[' && after_class(s, 0) == s.len && memchr(s.at, ',', (size_t)s.len) != NULL)
		return rk_lit("square brackets match a single character; remove them");
	for (int32_t i = 0, literal; i < s.len;) {
		i = after_element(s, i, &literal);
		if (literal < 0)
			continue;
		char c = s.at[literal], next = char_at(s, i);
		bool leading_underscores = c == '_' && (literal == 0 || rk_char_in(s.at[literal - 1], "^(|"));
		if (next == '*' && ((rk_char_in(c, "._-:") && !leading_underscores) || i + 1 == s.len || s.at[i + 1] == '|'))
			return rk_lit("in a regular expression, '*' only repeats the character before it; write .* for any text");
		if (for_topics && !rk_char_in(c, RK_ALNUM) && !rk_char_in(c, "._-") && !rk_char_in(next, "?*"))
			return foreign_character(rk_str_from(s, literal), a);
	}
	return RK_STR_NULL;
}
