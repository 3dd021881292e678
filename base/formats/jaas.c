/* jaas.c - the JAAS tokenizer, and a state machine for the grammars on top of it. */
#include "base/formats/jaas.h"
#include "base/formats/utf8.h"

/* Token kinds. Any other kind is a single character: a string has its quote, a sign itself. */
enum { END = -1, WORD = -2, NUMBER = -3 };
enum state { BEFORE_SECTION, BEFORE_MODULE, IN_MODULE, AFTER_PROPERTY, DONE, FAILED };

/* --- tokens */

static int
byte_at(const struct rk_jaas *j, int32_t at)
{
	return at < j->text.len ? (uint8_t)j->text.at[at] : END;
}

static bool
is_digit(int c)
{
	return c >= '0' && c <= '9';
}

static bool
is_newline(int c)
{
	return c == '\n' || c == '\r';
}

static bool
begins_word(const struct rk_jaas *j, int32_t at)
{
	int c = byte_at(j, at);

	if (j->syntax == RK_JAAS_LENIENT)
		return c > ' ' && strchr("=;{}\"'", c) == NULL;
	if (c >= 0x80) /* every character from U+00A0 on */
		return c != 0xc2 || byte_at(j, at + 1) >= 0xa0;
	return ((c | 32) >= 'a' && (c | 32) <= 'z') || c == '_' || c == '$' || (c == '*' && j->syntax == RK_JAAS_FILE);
}

static bool
continues_word(const struct rk_jaas *j, int32_t at)
{
	int c = byte_at(j, at);

	return begins_word(j, at) || is_digit(c) || c == '.' || c == '-';
}

/* To Java a single slash begins a comment too. It takes the next character with it, even a line break. */
static void
skip_space(struct rk_jaas *j)
{
	for (int c; (c = byte_at(j, j->at)) != END;) {
		int second = byte_at(j, j->at + 1);
		if (c <= ' ') {
			j->at++;
		} else if (c == '/' && second == '*') {
			const char *end = memmem(j->text.at + j->at + 2, (size_t)(j->text.len - j->at - 2), "*/", 2);
			j->at = end == NULL ? j->text.len : (int32_t)(end - j->text.at) + 2;
		} else if (c == '/' && (second == '/' || j->syntax != RK_JAAS_LENIENT)) {
			if (second != '/' && j->lone_slash < 0)
				j->lone_slash = j->at;
			j->at = rk_min(j->at + 2, j->text.len);
			while (j->at < j->text.len && !is_newline(byte_at(j, j->at)))
				j->at++;
		} else {
			return;
		}
	}
}

/* A string also ends, without an error, at the end of its line. */
static void
read_string(struct rk_jaas *j, struct rk_jaas_token *t)
{
	int32_t from = ++j->at;
	int c;

	while ((c = byte_at(j, j->at)) != END && c != t->kind && (!is_newline(c) || j->syntax == RK_JAAS_LENIENT))
		j->at = rk_min(j->at + (c == '\\' ? 2 : 1), j->text.len);
	t->raw = (struct rk_str){ j->text.at + from, j->at - from };
	if (c == t->kind)
		j->at++;
	else if (j->open_quote < 0)
		j->open_quote = t->pos;
}

static void
skip_number(struct rk_jaas *j)
{
	bool dot = false;

	j->at += byte_at(j, j->at) == '-';
	for (int c; is_digit(c = byte_at(j, j->at)) || (c == '.' && !dot); j->at++)
		dot = dot || c == '.';
}

static struct rk_jaas_token
next_token(struct rk_jaas *j)
{
	skip_space(j);
	struct rk_jaas_token t = { byte_at(j, j->at), RK_STR_NULL, j->at };

	if (t.kind == '"' || t.kind == '\'') {
		read_string(j, &t);
	} else if (begins_word(j, j->at)) {
		while (continues_word(j, j->at))
			j->at++;
		t.kind = WORD;
		t.raw = (struct rk_str){ j->text.at + t.pos, j->at - t.pos };
	} else if (continues_word(j, j->at)) {
		t.kind = NUMBER;
		skip_number(j);
	} else if (t.kind != END) {
		j->at = rk_min(j->at + (t.kind == 0xc2 ? 2 : 1), j->text.len);
	}
	return t;
}

/* Decodes the byte or escape at *at, which moves behind it. Returns the number of bytes written: 1 or 2. */
static int32_t
decode(const struct rk_jaas_token *t, int32_t *at, char to[4])
{
	static const char letters[] = "abfnrtv", controls[] = "\a\b\f\n\r\t\v";
	struct rk_str s = t->raw;
	uint32_t code = 0;

	to[0] = s.at[(*at)++];
	if (to[0] != '\\' || t->kind == WORD || *at == s.len)
		return 1;
	char c = s.at[*at];
	if (c < '0' || c > '7') {
		const char *letter = c == 0 ? NULL : strchr(letters, c);
		to[0] = letter != NULL ? controls[letter - letters] : c;
		(*at)++;
		return 1;
	}
	for (int left = c <= '3' ? 3 : 2; left > 0 && *at < s.len && s.at[*at] >= '0' && s.at[*at] <= '7'; left--)
		code = code * 8 + (uint32_t)(s.at[(*at)++] - '0');
	return (int32_t)rk_utf8_encode(to, code);
}

struct rk_str
rk_jaas_text(const struct rk_jaas_token *t, struct rk_arena *a)
{
	char *to = t->raw.len < 0 ? NULL : rk_arena_raw(a, (size_t)t->raw.len + 4);
	int32_t len = 0;

	if (to == NULL)
		return RK_STR_NULL;
	for (int32_t at = 0; at < t->raw.len;)
		len += decode(t, &at, to + len);
	rk_assert(len <= t->raw.len);
	to[len] = '\0';
	return (struct rk_str){ to, len };
}

bool
rk_jaas_is(const struct rk_jaas_token *t, const char *prefix, struct rk_str rest)
{
	int32_t first = (int32_t)strlen(prefix), all = first + rk_max(rest.len, 0), len = 0;
	char bytes[4];

	for (int32_t at = 0; at < t->raw.len;)
		for (int32_t i = 0, n = decode(t, &at, bytes); i < n; i++, len++) {
			if (len == all)
				return rest.len < 0;
			if (bytes[i] != (len < first ? prefix[len] : rest.at[len - first]))
				return false;
		}
	return t->raw.len >= 0 && len == all;
}

/* --- the grammar */

static bool
on_same_line(const struct rk_jaas *j, int32_t from, int32_t to)
{
	return memchr(j->text.at + from, '\n', (size_t)(to - from)) == NULL;
}

/* An open quote or a slash hides the rest of its line, so it is the likely cause of a later error. */
static enum rk_jaas_event
fail(struct rk_jaas *j, const struct rk_jaas_token *t, const char *error)
{
	int before = t->pos > 0 ? byte_at(j, t->pos - 1) : ' ';

	j->state = FAILED;
	j->error_pos = t->pos;
	j->error = error;
	if (j->open_quote >= 0) {
		j->error_pos = j->open_quote;
		j->error = "the quote is not closed on this line";
	} else if (j->lone_slash >= 0 && j->lone_slash >= j->name.pos) {
		j->error_pos = j->lone_slash;
		j->error = "a slash outside quotes begins a comment: put the name or value in double quotes";
	} else if (t->kind == '#' && before <= ' ') {
		j->error = "# does not begin a comment: use // or /* */";
	} else if (t->kind == '\'' && j->syntax == RK_JAAS_FILE) {
		j->error = "a JAAS file needs double quotes, not single quotes";
	} else if (t->kind == '\\' && !on_same_line(j, t->pos, rk_min(t->pos + 2, j->text.len))) {
		j->error = "a line continues without a backslash: remove it";
	} else if (t->kind == ',') {
		j->error = "unexpected comma: separate options with spaces, and put values in double quotes";
	} else if (t->kind > 0 && t->raw.len < 0 && strchr("=;{}", t->kind) == NULL) {
		j->error = "this character is only allowed in quotes: put the whole name or value in double quotes";
	}
	return RK_JAAS_ERROR;
}

static bool
has_text(const struct rk_jaas *j, const struct rk_jaas_token *t)
{
	return t->raw.len >= 0 && (t->kind != '\'' || j->syntax != RK_JAAS_FILE);
}

static bool
is_flag(const struct rk_jaas_token *t)
{
	static const char *const flags[] = { "required", "requisite", "sufficient", "optional" };
	char text[16] = "";
	int32_t len = 0, at = 0;

	while (at < t->raw.len && len < 12)
		len += decode(t, &at, text + len);
	for (size_t i = 0; i < rk_countof(flags); i++)
		if (rk_str_is_nocase((struct rk_str){ text, (int32_t)len }, flags[i]))
			return true;
	return false;
}

/* Java takes any token as the name of a section. */
static enum rk_jaas_event
read_section(struct rk_jaas *j, struct rk_jaas_token name)
{
	struct rk_jaas_token brace = next_token(j);

	j->name = name;
	if (brace.kind != '{')
		return fail(j, name.raw.len < 0 ? &name : &brace, "expected a section: NAME { ... };");
	j->state = BEFORE_MODULE;
	return RK_JAAS_SECTION;
}

static enum rk_jaas_event
read_module(struct rk_jaas *j, struct rk_jaas_token class)
{
	bool strict = j->syntax != RK_JAAS_LENIENT;

	if (strict && (!has_text(j, &class) || class.raw.len == 0))
		return fail(j, &class, j->syntax == RK_JAAS_FILE ? "expected the class of a login module, or };"
			: "expected the class of a login module");
	j->name = class;
	struct rk_jaas_token flag = next_token(j);
	if (strict && flag.kind == '{' && j->syntax == RK_JAAS_PROPERTY)
		return fail(j, &flag, "the property takes one login module, without a section around it");
	if (strict && (!has_text(j, &flag) || !is_flag(&flag)))
		return fail(j, &flag, "expected required, requisite, sufficient or optional after the login module "
			"(a semicolon ends a module, so only its last option has one)");
	j->state = IN_MODULE;
	return RK_JAAS_MODULE;
}

/* Kafka takes any token as the name of an option in a property. */
static enum rk_jaas_event
read_option(struct rk_jaas *j, struct rk_jaas_token name)
{
	if (name.kind == END || (j->syntax == RK_JAAS_FILE && !has_text(j, &name)))
		return fail(j, &name, name.kind == END || name.kind == '}' ? "the login module must end with a semicolon"
			: "expected the name of an option, or a semicolon");
	struct rk_jaas_token equals = next_token(j);
	if (equals.kind != '=')
		return fail(j, name.raw.len < 0 ? &name : &equals,
		    "expected NAME=\"VALUE\": an equals sign, a quote or the semicolon after a login module is missing");
	j->name = name;
	j->value = next_token(j);
	if (!has_text(j, &j->value))
		return fail(j, &j->value, j->value.kind == NUMBER
			? "a value that does not begin with a letter must be in double quotes" : "the option has no value");
	return RK_JAAS_OPTION;
}

void
rk_jaas_begin(struct rk_jaas *j, struct rk_str text, enum rk_jaas_syntax syntax)
{
	*j = (struct rk_jaas){ .text = text.len < 0 ? rk_lit("") : text, .syntax = syntax, .open_quote = -1,
		.lone_slash = -1, .state = syntax == RK_JAAS_FILE ? BEFORE_SECTION : BEFORE_MODULE };
}

enum rk_jaas_event
rk_jaas_next(struct rk_jaas *j)
{
	while (j->state != DONE && j->state != FAILED) {
		struct rk_jaas_token t = next_token(j);
		switch (j->state) {
		case BEFORE_SECTION:
			if (t.kind != END)
				return read_section(j, t);
			j->state = DONE;
			break;
		case BEFORE_MODULE:
			if (t.kind != '}' || j->syntax != RK_JAAS_FILE)
				return read_module(j, t);
			if (next_token(j).kind != ';')
				return fail(j, &t, "the closing brace of a section must be followed by a semicolon");
			j->state = BEFORE_SECTION;
			break;
		case IN_MODULE:
			if (t.kind != ';' && (t.kind != END || j->syntax != RK_JAAS_LENIENT))
				return read_option(j, t);
			j->state = j->syntax == RK_JAAS_FILE ? BEFORE_MODULE
			    : j->syntax == RK_JAAS_PROPERTY ? AFTER_PROPERTY : DONE;
			break;
		default:
			if (t.kind != END)
				return fail(j, &t, "the property takes one login module, so nothing may follow the first semicolon");
			j->state = DONE;
		}
	}
	return j->state == DONE ? RK_JAAS_END : RK_JAAS_ERROR;
}

void
rk_jaas_place(struct rk_str text, int32_t pos, uint32_t *line, uint32_t *column)
{
	rk_assert(pos >= 0 && pos <= rk_max(text.len, 0));
	*line = *column = 1;
	for (int32_t i = 0; i < pos; i++) {
		*line += text.at[i] == '\n';
		*column = text.at[i] == '\n' ? 1 : *column + ((text.at[i] & 0xc0) != 0x80);
	}
}

bool
rk_jaas_valid(struct rk_str property, char *why, size_t why_size)
{
	struct rk_jaas j;
	enum rk_jaas_event e;
	uint32_t character = 1;

	rk_jaas_begin(&j, property, RK_JAAS_PROPERTY);
	while ((e = rk_jaas_next(&j)) < RK_JAAS_END)
		;
	if (e == RK_JAAS_END)
		return true;
	for (int32_t i = 0; i < j.error_pos; i++)
		character += (property.at[i] & 0xc0) != 0x80;
	snprintf(why, why_size, "character %" PRIu32 " of the value: %s", character, j.error);
	return false;
}
