/* regex_java.c - a recursive-descent parser for Java's regular expressions that writes PCRE2's.
 *
 * The two syntaxes look alike and differ in many details, so nothing is passed through: every literal is written as a
 * code point, every class as its members, and the flags are applied here. PCRE2 has no nested classes and no
 * intersection; those become lookaheads before one arbitrary character. */
#include "base/mem.h"
#include "base/formats/utf8.h"
#include "src/access/authn/regex_java.h"

enum { END = -1, IS_SET = -2, QUOTED = 1 << 24, OUTPUT_MAX = 1 << 20 };
enum flag {
	IGNORE_CASE = 1, UNIX_LINES = 2, MULTILINE = 4, DOTALL = 8, UNICODE_CASE = 16, COMMENTS = 32, UNICODE = 64
};

struct parser {
	int32_t *in; /* code points; QUOTED marks those between \Q and \E that are not letters */
	int32_t len, at;
	struct access_translation out;
	size_t room;
	unsigned flags;
	int depth, groups;
};
/* A predefined class, as what stands between PCRE2's brackets. */
struct set {
	char members[160];
	bool negated;
};

#define ANY "[\\x{0}-\\x{10ffff}]"
#define BREAKS "\\r\\x{85}\\x{2028}\\x{2029}" /* the line terminators besides \n */
#define CASED "\\p{Lowercase}\\p{Uppercase}\\p{Lt}"
#define ASCII_WORD "a-zA-Z0-9_"
#define UNICODE_WORD "\\p{Alphabetic}\\p{M}\\p{Nd}\\p{Pc}\\x{200c}\\x{200d}"

static void
fail(struct parser *p, const char *why)
{
	if (p->out.error == NULL) {
		p->out.error = why;
		p->out.error_at = rk_min(p->at, p->len);
	}
	p->at = p->len; /* ends every loop */
}

static void rk_format(2, 3)
put(struct parser *p, const char *fmt, ...)
{
	enum { PIECE_MAX = 1024 };
	va_list ap;

	if (p->out.len > OUTPUT_MAX) {
		fail(p, "it is too complex");
		return;
	}
	if (p->out.len + PIECE_MAX > p->room)
		p->out.text = rk_mem_grow(p->out.text, p->room = 2 * p->room + PIECE_MAX);
	va_start(ap, fmt);
	int n = vsnprintf(p->out.text + p->out.len, PIECE_MAX, fmt, ap);
	va_end(ap);
	rk_assert(n >= 0 && n < PIECE_MAX);
	p->out.len += (size_t)n;
}

/* --- the input */

static bool
is_digit(int32_t c)
{
	return c >= '0' && c <= '9';
}

static int32_t
code_point(struct parser *p, struct rk_str s, int32_t *at)
{
	uint32_t code;
	int32_t n = rk_utf8_decode((struct rk_str){ s.at + *at, s.len - *at }, &code);

	*at += (int32_t)rk_max(n, 1);
	if (n == 0)
		fail(p, "it is not UTF-8");
	return (int32_t)code;
}

/* Like Java, resolves \Q...\E before anything else. */
static void
load(struct parser *p, struct rk_str s)
{
	bool quoting = false, escaped = false;

	p->in = rk_mem_get(((size_t)s.len + 1) * sizeof *p->in);
	for (int32_t at = 0; at < s.len && p->out.error == NULL;) {
		p->at = p->len;
		int32_t c = code_point(p, s, &at);
		if (c == '\\' && !escaped && at < s.len && s.at[at] == (quoting ? 'E' : 'Q')) {
			quoting = !quoting;
			at++;
			continue;
		}
		escaped = c == '\\' && !escaped && !quoting;
		p->in[p->len++] = quoting && !rk_char_in(c, RK_LETTERS) ? c | QUOTED : c;
	}
	p->at = p->out.error == NULL ? 0 : p->len;
}

static int32_t
ahead(const struct parser *p, int32_t n)
{
	return p->at + n < p->len ? p->in[p->at + n] : END;
}

static bool
ends_comment(const struct parser *p, int32_t c)
{
	return c == END || c == '\n' || (!(p->flags & UNIX_LINES) && (c == '\r' || c == 0x85 || (c | 1) == 0x2029));
}

/* The next character, behind the white space and comments of (?x). */
static int32_t
peek(struct parser *p)
{
	while ((p->flags & COMMENTS) && rk_char_in(ahead(p, 0), " \t\n\v\f\r#"))
		if (p->in[p->at++] == '#')
			while (!ends_comment(p, ahead(p, 0)))
				p->at++;
	return ahead(p, 0);
}

static int32_t
take(struct parser *p)
{
	int32_t c = peek(p);

	p->at += c != END;
	return c;
}

static bool
consume(struct parser *p, int32_t c)
{
	return peek(p) == c && take(p) == c;
}

/* Up to most digits in that base; -1: there is none. Saturates above every code point and repetition count. */
static int32_t
number(struct parser *p, int base, int most, int *count)
{
	int32_t n = 0;

	for (*count = 0; *count < most; ++*count, p->at++) {
		int32_t c = peek(p), digit = is_digit(c) ? c - '0' : rk_char_in(c, RK_LETTERS) ? (c | 32) - 'a' + 10 : base;
		if (digit >= base)
			break;
		n = rk_min(n * base + digit, 0x110000);
	}
	return *count == 0 ? -1 : n;
}

/* --- predefined classes */

static const struct property {
	const char *name, *members;
	const char *any_case; /* its members under (?i); NULL: the same */
} plain_names[] = {
	{ "Lower", "a-z", "a-zA-Z" }, { "Upper", "A-Z", "a-zA-Z" }, { "ASCII", "\\x{0}-\\x{7f}", NULL },
	{ "Alpha", "a-zA-Z", NULL }, { "Digit", "0-9", NULL }, { "Alnum", "a-zA-Z0-9", NULL },
	{ "Punct", "!-/:-@\\[-`{-~", NULL }, { "Graph", "!-~", NULL }, { "Print", " -~", NULL }, { "Blank", " \\t", NULL },
	{ "Cntrl", "\\x{0}-\\x{1f}\\x{7f}", NULL }, { "XDigit", "0-9a-fA-F", NULL }, { "Space", " \\t-\\r", NULL },
	{ "Lu", "\\p{Lu}", "\\p{L&}" }, { "Ll", "\\p{Ll}", "\\p{L&}" }, { "Lt", "\\p{Lt}", "\\p{L&}" },
	{ "LC", "\\p{L&}", NULL }, { "LD", "\\p{L}\\p{Nd}", NULL }, { "L1", "\\x{0}-\\x{ff}", NULL },
	{ "all", "\\x{0}-\\x{10ffff}", NULL }, { "javaLowerCase", "\\p{Lowercase}", CASED },
	{ "javaUpperCase", "\\p{Uppercase}", CASED }, { "javaTitleCase", "\\p{Lt}", CASED },
	{ "javaAlphabetic", "\\p{Alphabetic}", NULL }, { "javaIdeographic", "\\p{Ideographic}", NULL },
	{ "javaDigit", "\\p{Nd}", NULL }, { "javaDefined", "\\P{Cn}", NULL }, { "javaLetter", "\\p{L}", NULL },
	{ "javaLetterOrDigit", "\\p{L}\\p{Nd}", NULL }, { "javaSpaceChar", "\\p{Z}", NULL },
	{ "javaISOControl", "\\p{Cc}", NULL },
	{ "javaWhitespace", "\\t-\\r\\x{1c}- \\x{1680}\\x{2000}-\\x{2006}\\x{2008}-\\x{200a}\\x{2028}\\x{2029}\\x{205f}"
	    "\\x{3000}", NULL },
	{ 0 },
}, unicode_posix_names[] = {
	{ "Alpha", "\\p{Alphabetic}", NULL }, { "Lower", "\\p{Lowercase}", CASED }, { "Upper", "\\p{Uppercase}", CASED },
	{ "Space", "\\p{White_Space}", NULL }, { "Punct", "\\p{P}", NULL }, { "Alnum", "\\p{Alphabetic}\\p{Nd}", NULL },
	{ "XDigit", "\\p{Nd}\\p{Hex_Digit}", NULL }, { "Cntrl", "\\p{Cc}", NULL }, { "Digit", "\\p{Nd}", NULL },
	{ "Blank", "\\p{Zs}\\t", NULL }, { "Graph", "\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}\\p{Cf}\\p{Co}", NULL },
	{ "Print", "\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}\\p{Cf}\\p{Co}\\p{Zs}", NULL },
	{ 0 },
}, binary_names[] = {
	{ "Alphabetic", "\\p{Alphabetic}", NULL }, { "Assigned", "\\P{Cn}", NULL }, { "Control", "\\p{Cc}", NULL },
	{ "HexDigit", "\\p{Nd}\\p{Hex_Digit}", NULL }, { "Hex_Digit", "\\p{Nd}\\p{Hex_Digit}", NULL },
	{ "Ideographic", "\\p{Ideographic}", NULL }, { "Letter", "\\p{L}", NULL }, { "Lowercase", "\\p{Lowercase}", CASED },
	{ "Uppercase", "\\p{Uppercase}", CASED }, { "Titlecase", "\\p{Lt}", CASED }, { "Punctuation", "\\p{P}", NULL },
	{ "WhiteSpace", "\\p{White_Space}", NULL }, { "White_Space", "\\p{White_Space}", NULL },
	{ "Word", UNICODE_WORD, NULL },
	{ 0 },
}, block_names[] = {
	{ "BasicLatin", "\\x{0}-\\x{7f}", NULL }, { "Basic_Latin", "\\x{0}-\\x{7f}", NULL },
	{ "Latin-1Supplement", "\\x{80}-\\x{ff}", NULL }, { "Latin_1_Supplement", "\\x{80}-\\x{ff}", NULL },
	{ "Greek", "\\x{370}-\\x{3ff}", NULL }, { "Cyrillic", "\\x{400}-\\x{4ff}", NULL },
	{ 0 },
};

static bool
look_up(const struct parser *p, const struct property *row, const char *name, bool exact, struct set *s)
{
	while (row->name != NULL && (exact ? strcmp : strcasecmp)(row->name, name) != 0)
		row++;
	if (row->name != NULL)
		strcpy(s->members, (p->flags & IGNORE_CASE) && row->any_case != NULL ? row->any_case : row->members);
	return row->name != NULL;
}

static bool
category(const struct parser *p, const char *name, struct set *s)
{
	static const char all[] = " L Lm Lo M Mn Me Mc N Nd Nl No Z Zs Zl Zp C Cc Cf Co Cs Cn P Pd Ps Pe Pc Po Pi Pf "
				  "S Sm Sc Sk So ";
	char word[5];

	if (look_up(p, plain_names, name, true, s))
		return true;
	if (strlen(name) > 2 || strchr(name, ' ') != NULL)
		return false;
	snprintf(word, sizeof word, " %.2s ", name);
	snprintf(s->members, sizeof s->members, "\\p{%.2s}", name);
	return strstr(all, word) != NULL;
}

/* PCRE2 has the list of scripts, and refuses any other name. */
static bool
script(const char *name, struct set *s)
{
	size_t len = 0;

	while (rk_char_in(name[len], RK_LETTERS) || name[len] == '_')
		len++;
	snprintf(s->members, sizeof s->members, "\\p{sc:%.40s}", name);
	return len > 2 && name[len] == '\0';
}

static bool
property_named(const struct parser *p, char *name, struct set *s)
{
	char *value = strchr(name, '=');

	if (value != NULL) {
		*value++ = '\0';
		if (strcasecmp(name, "sc") == 0 || strcasecmp(name, "script") == 0)
			return script(value, s);
		if (strcasecmp(name, "blk") == 0 || strcasecmp(name, "block") == 0)
			return look_up(p, block_names, value, false, s);
		return (strcasecmp(name, "gc") == 0 || strcasecmp(name, "general_category") == 0) && category(p, value, s);
	}
	if (strncmp(name, "In", 2) == 0)
		return look_up(p, block_names, name + 2, false, s);
	if (strncmp(name, "Is", 2) == 0)
		return look_up(p, binary_names, name + 2, false, s) || look_up(p, unicode_posix_names, name + 2, false, s)
		    || category(p, name + 2, s) || script(name + 2, s);
	return ((p->flags & UNICODE) && look_up(p, unicode_posix_names, name, false, s)) || category(p, name, s);
}

/* Behind \p or \P. */
static void
property(struct parser *p, struct set *s)
{
	bool braces = consume(p, '{');
	char name[41] = "";

	for (size_t len = 0; braces ? !consume(p, '}') : len == 0; len++) {
		int32_t c = take(p);
		if (c <= 0 || c > 127 || len + 1 == sizeof name) {
			fail(p, "\\p needs a property name in braces");
			return;
		}
		name[len] = (char)c;
	}
	if (!property_named(p, name, s))
		fail(p, "the character property is unknown or not supported");
}

static const char *
shorthand(const struct parser *p, int32_t letter)
{
	bool unicode = p->flags & UNICODE;

	switch (letter) {
	case 'd':
		return unicode ? "\\p{Nd}" : "0-9";
	case 's':
		return unicode ? "\\p{White_Space}" : " \\t-\\r";
	case 'w':
		return unicode ? UNICODE_WORD : ASCII_WORD;
	case 'h':
		return " \\t\\x{a0}\\x{1680}\\x{180e}\\x{2000}-\\x{200a}\\x{202f}\\x{205f}\\x{3000}";
	default:
		return "\\n\\x{b}\\f" BREAKS;
	}
}

/* --- escapes */

static int32_t
unicode_escape(struct parser *p)
{
	int count;
	int32_t c = number(p, 16, 4, &count), after = p->at;

	if (count < 4)
		return -1;
	if (c >= 0xd800 && c < 0xdc00 && consume(p, '\\') && consume(p, 'u')) {
		int32_t low = number(p, 16, 4, &count);
		if (low >= 0xdc00 && low < 0xe000)
			return 0x10000 + (c - 0xd800) * 0x400 + low - 0xdc00;
	}
	p->at = after;
	return c;
}

/* Behind \0, \x, \u or \c. -1: the digits are wrong. */
static int32_t
numeric_escape(struct parser *p, int32_t letter)
{
	int count;
	int32_t c;

	if (letter == '0')
		return number(p, 8, peek(p) <= '3' ? 3 : 2, &count);
	if (letter == 'u')
		return unicode_escape(p);
	if (letter == 'c')
		return (c = take(p)) == END ? -1 : c ^ 64;
	if (consume(p, '{'))
		return (c = number(p, 16, INT_MAX, &count)) >= 0 && consume(p, '}') ? c : -1;
	c = number(p, 16, 2, &count);
	return count == 2 ? c : -1;
}

/* At a backslash: the character that the escape means, or IS_SET and *s. in_range: \v is a character there. */
static int32_t
escape(struct parser *p, bool in_range, struct set *s)
{
	static const char letters[] = "aefnrtv", controls[] = "\a\033\f\n\r\t\v";
	int32_t c = ahead(p, 1);

	p->at = rk_min(p->at + 2, p->len);
	*s = (struct set){ .negated = c >= 'A' && c <= 'Z' };
	if (rk_char_in(c, "aefnrt") || (c == 'v' && in_range))
		return controls[strchr(letters, c) - letters];
	if (rk_char_in(c, "dDsSwWhHvV")) {
		strcpy(s->members, shorthand(p, c | 32));
		return IS_SET;
	}
	if (c == 'p' || c == 'P') {
		property(p, s);
		return IS_SET;
	}
	if (rk_char_in(c, "0xuc")) {
		if ((c = numeric_escape(p, c)) < 0 || c > 0x10ffff)
			fail(p, "the escape sequence has invalid digits");
	} else if (c == END) {
		fail(p, "\\ at end of pattern");
	} else if (rk_char_in(c, RK_LETTERS) || is_digit(c)) {
		fail(p, "the escape sequence is illegal or not supported here");
	}
	return p->out.error != NULL ? 0 : c & ~QUOTED;
}

/* --- character classes */

static bool
folds_unicode(const struct parser *p)
{
	return (p->flags & IGNORE_CASE) && (p->flags & UNICODE_CASE);
}

static void
put_span(struct parser *p, int32_t low, int32_t high, int32_t shift)
{
	if (low < high)
		put(p, "\\x{%x}-\\x{%x}", (unsigned)(low + shift), (unsigned)(high + shift));
	else if (low == high)
		put(p, "\\x{%x}", (unsigned)(low + shift));
}

/* Between brackets. Without (?u), Java ignores the case of ASCII letters only. */
static void
put_range(struct parser *p, int32_t low, int32_t high)
{
	put_span(p, low >= 0xd800 && low < 0xe000 && high >= 0xe000 ? 0xe000 : low,
	    high >= 0xd800 && high < 0xe000 && low < 0xd800 ? 0xd7ff : high, 0); /* UTF-8 has no surrogates */
	if (p->flags & IGNORE_CASE) {
		put_span(p, rk_max(low, 'a'), rk_min(high, 'z'), -32);
		put_span(p, rk_max(low, 'A'), rk_min(high, 'Z'), 32);
	}
}

static void
put_characters(struct parser *p, int32_t low, int32_t high)
{
	if (low == high && !(p->flags & IGNORE_CASE)) {
		put_span(p, low, high, 0);
		return;
	}
	put(p, folds_unicode(p) ? "(?i:[" : "[");
	put_range(p, low, high);
	put(p, folds_unicode(p) ? "])" : "]");
}

static void
put_set(struct parser *p, const struct set *s)
{
	put(p, "[%s%s]", s->negated ? "^" : "", s->members);
}

/* One member of a class: a character or a range (its start is returned, its end is *high), or IS_SET and *s. */
static int32_t
member(struct parser *p, int32_t *high, struct set *s)
{
	if (peek(p) == END) {
		fail(p, "missing terminating ] for character class");
		return *high = 0;
	}
	int32_t low = *high = peek(p) == '\\' ? escape(p, ahead(p, 2) == '-', s) : take(p) & ~QUOTED;
	if (low == IS_SET || peek(p) != '-' || ahead(p, 1) == '[' || ahead(p, 1) == ']')
		return low;
	p->at++;
	*high = peek(p) == END ? END : peek(p) == '\\' ? escape(p, true, s) : take(p) & ~QUOTED;
	if (*high < low)
		fail(p, "the character range is illegal");
	return low;
}

static bool
at_intersection(struct parser *p)
{
	int32_t at = p->at;
	bool is = consume(p, '&') && peek(p) == '&';

	p->at = at;
	return is;
}

/* A class that PCRE2 can write in one pair of brackets, which is faster and needs no memory for each character that
 * it matches. False: this one is not. A ] in the first place is a member. */
static bool
simple_class(struct parser *p, bool negated)
{
	struct set s;
	int32_t high;

	put(p, negated ? "[^" : "[");
	do {
		if (peek(p) == '[' || at_intersection(p) || folds_unicode(p))
			return false;
		int32_t low = member(p, &high, &s);
		if (low != IS_SET)
			put_range(p, low, high);
		else if (s.negated)
			return false;
		else
			put(p, "%s", s.members);
	} while (p->out.error == NULL && !consume(p, ']'));
	put(p, "]");
	return true;
}

static void character_class(struct parser *);

static bool
descend(struct parser *p)
{
	if (++p->depth > ACCESS_PATTERN_DEPTH)
		fail(p, "groups and classes are nested more than 50 deep");
	return p->out.error == NULL;
}

/* The members up to the closing bracket, as lookaheads that hold if the next character is in the class. Java reads
 * what follows && as nested classes, then perhaps the rest of the class, all united. */
static void
lookaheads(struct parser *p)
{
	bool first = true, right = false;
	struct set s;
	int32_t high, low;

	put(p, "(?=");
	for (descend(p); p->out.error == NULL && ((first && !right) || peek(p) != ']'); first = false) {
		if (at_intersection(p)) {
			(void)take(p);
			(void)take(p);
			if (first || rk_char_in(peek(p), "]&"))
				fail(p, "&& needs a class on each side");
			put(p, ")(?=(*FAIL)");
			right = true;
			continue;
		}
		put(p, "%s", first ? "" : "|");
		if (peek(p) == '[')
			character_class(p);
		else if (right && peek(p) == '&')
			fail(p, "write \\& for an ampersand after &&");
		else if (right)
			lookaheads(p);
		else if ((low = member(p, &high, &s)) == IS_SET)
			put_set(p, &s);
		else
			put_characters(p, low, high);
	}
	put(p, ")");
	p->depth--;
}

/* At the opening bracket. */
static void
character_class(struct parser *p)
{
	bool negated = ahead(p, 1) == '^';
	int32_t from = p->at += 1 + negated;
	size_t written = p->out.len;

	if (simple_class(p, negated) || p->out.error != NULL)
		return;
	p->at = from;
	p->out.len = written;
	put(p, negated ? "(?:(?!" : "(?:(?=");
	lookaheads(p);
	(void)take(p);
	put(p, ")" ANY ")");
}

/* --- groups and anchors */

static void alternatives(struct parser *);

/* Behind the opening angle bracket. */
static void
group_name(struct parser *p)
{
	if (!rk_char_in(peek(p), RK_LETTERS))
		fail(p, "a group name must begin with a Latin letter");
	while (rk_char_in(peek(p), RK_LETTERS) || is_digit(peek(p)))
		put(p, "%c", (char)take(p));
	if (!consume(p, '>'))
		fail(p, "a group name must contain only letters and digits, and end with >");
	put(p, ">");
}

static void
inline_flags(struct parser *p)
{
	static const char letters[] = "idmsuxU"; /* in the order of enum flag */

	for (bool on = true;; p->at++) {
		int32_t c = peek(p);
		if (c == '-' && on) {
			on = false;
			continue;
		}
		if (!rk_char_in(c, letters))
			return;
		unsigned flag = 1u << (strchr(letters, c) - letters) | (c == 'U' ? UNICODE_CASE : 0);
		p->flags = on ? p->flags | flag : p->flags & ~flag;
	}
}

/* Behind the opening parenthesis. False: it only sets flags, which hold to the end of the enclosing group. */
static bool
group(struct parser *p)
{
	unsigned outside = p->flags;

	if (!consume(p, '?')) {
		p->groups++;
		put(p, "(");
	} else if (rk_char_in(ahead(p, 0), ":=!>")) {
		put(p, "(?%c", (char)p->in[p->at++]);
	} else if (ahead(p, 0) == '<') {
		p->at++;
		put(p, "(?<");
		p->groups += !rk_char_in(peek(p), "=!");
		if (rk_char_in(peek(p), "=!"))
			put(p, "%c", (char)take(p));
		else
			group_name(p);
	} else {
		inline_flags(p);
		if (consume(p, ')'))
			return false;
		if (!consume(p, ':'))
			fail(p, "the flag or the kind of group is unknown or not supported");
		put(p, "(?:");
	}
	if (descend(p))
		alternatives(p);
	if (!consume(p, ')'))
		fail(p, "missing closing parenthesis");
	put(p, ")");
	p->depth--;
	p->flags = outside;
	return true;
}

static const char *
line_start(const struct parser *p)
{
	return !(p->flags & MULTILINE) ? "(?:\\A)"
	    : p->flags & UNIX_LINES ? "(?:(?!\\z)(?<![^\\n]))" : "(?:(?!\\z)(?<![^\\n" BREAKS "])(?!(?<=\\r)\\n))";
}

static const char *
line_end(const struct parser *p, bool any_line)
{
	if (p->flags & UNIX_LINES)
		return any_line ? "(?=\\n|\\z)" : "(?=\\n?\\z)";
	return any_line ? "(?=\\z|[" BREAKS "]|(?<!\\r)\\n)" : "(?=(?:\\r\\n|[" BREAKS "]|(?<!\\r)\\n)?\\z)";
}

/* Further digits belong to the number as long as such a group has been opened. */
static void
back_reference(struct parser *p, int32_t c)
{
	put(p, p->flags & IGNORE_CASE ? "(?i:" : "(?:");
	if (c == 'k') {
		if (!consume(p, '<'))
			fail(p, "\\k needs a group name in angle brackets");
		put(p, "\\k<");
		group_name(p);
	} else {
		int n = c - '0';
		while (is_digit(peek(p)) && n * 10 + peek(p) - '0' <= p->groups)
			n = n * 10 + take(p) - '0';
		put(p, "\\g{%d}", n);
	}
	put(p, ")");
}

/* At a backslash outside a class. */
static void
escaped_atom(struct parser *p)
{
	int32_t c = ahead(p, 1);
	struct set s;

	if (!rk_char_in(c, "AzGXZRbBk123456789")) {
		if ((c = escape(p, false, &s)) == IS_SET)
			put_set(p, &s);
		else
			put_characters(p, c, c);
		return;
	}
	p->at += 2;
	if (rk_char_in(c, "bB") && (p->flags & UNICODE))
		put(p, "(?(?<=[" UNICODE_WORD "])(?%c[" UNICODE_WORD "])|(?%c[" UNICODE_WORD "]))", c == 'b' ? '!' : '=',
		    c == 'b' ? '=' : '!');
	else if (rk_char_in(c, "AzGXbB"))
		put(p, "(?:\\%c)", (char)c);
	else if (c == 'Z')
		put(p, "%s", line_end(p, false));
	else if (c == 'R')
		put(p, "(?:\\r\\n|[%s])", shorthand(p, 'v'));
	else
		back_reference(p, c);
}

/* --- the expression */

static void
quantifier(struct parser *p)
{
	int count;

	if (rk_char_in(peek(p), "?*+")) {
		put(p, "%c", (char)take(p));
	} else if (consume(p, '{')) {
		int32_t least = is_digit(ahead(p, 0)) ? number(p, 10, INT_MAX, &count) : -1;
		int32_t most = consume(p, ',') ? number(p, 10, INT_MAX, &count) : least;
		if (least < 0 || !consume(p, '}') || (most >= 0 && most < least))
			fail(p, "the repetition is illegal; write \\{ for a literal brace");
		if (most < 0)
			put(p, "{%d,}", least);
		else
			put(p, "{%d,%d}", least, most);
	} else {
		return;
	}
	if (rk_char_in(peek(p), "?+"))
		put(p, "%c", (char)take(p));
}

/* False: no quantifier may follow. */
static bool
atom(struct parser *p, int32_t c)
{
	if (c == '[')
		character_class(p);
	else if (c == '\\')
		escaped_atom(p);
	else if (c == '{') /* Java repeats the empty string */
		put(p, "(?:)");
	else if (c == '*')
		fail(p, "there is nothing before * to repeat (write .* to match anything, or \\* for a literal asterisk)");
	else if (c == '?' || c == '+')
		fail(p, "there is nothing before the quantifier to repeat (write .* to match anything)");
	else if (take(p) == '(')
		return group(p);
	else if (c == '^')
		put(p, "%s", line_start(p));
	else if (c == '$')
		put(p, "%s", line_end(p, p->flags & MULTILINE));
	else if (c == '.')
		put(p, "%s", p->flags & DOTALL ? ANY : p->flags & UNIX_LINES ? "[^\\n]" : "[^\\n" BREAKS "]");
	else
		put_characters(p, c & ~QUOTED, c & ~QUOTED);
	return true;
}

static void
alternatives(struct parser *p)
{
	for (int32_t c; (c = peek(p)) != END && c != ')';)
		if (consume(p, '|'))
			put(p, "|");
		else if (atom(p, c))
			quantifier(p);
}

struct access_translation
access_regex_translate(struct rk_str pattern)
{
	struct parser p = { 0 };

	rk_assert(pattern.len >= 0);
	if (pattern.len > ACCESS_PATTERN_MAX)
		return (struct access_translation){ .error = "it is longer than 32767 bytes" };
	put(&p, "%s", ""); /* the empty pattern has a text too */
	load(&p, pattern);
	alternatives(&p);
	if (peek(&p) != END)
		fail(&p, "unmatched closing parenthesis");
	rk_mem_put(p.in);
	if (p.out.error != NULL) {
		rk_mem_put(p.out.text);
		p.out.text = NULL;
	}
	return p.out;
}

bool
access_regex_has_posix_class(const char *pattern)
{
	for (const char *p = pattern; *p != '\0'; p += 1 + (p[0] == '\\' && p[1] != '\0')) {
		if (p[0] != '[' || p[1] != ':')
			continue;
		const char *name = p + 2 + (p[2] == '^');
		size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz");
		if (len > 0 && strncmp(name + len, ":]", 2) == 0)
			return true;
	}
	return false;
}
