/* jread.c - reads JSON, and says what is wrong in the words of Kafka's commands. */
#include <ctype.h>
#include "src/cmd/jread.h"
#include "src/cmd/suggest.h"
#include "base/formats/escape.h"

enum { TOKEN_SHOWN_MAX = 20, ERRORS_MAX = 20 };

/* Records that a value has the wrong type. Returns NULL. */
static void *
odd(struct cmd_read *r, const char *wanted, const struct rk_json *got)
{
	struct rk_out out;

	if (r->bad)
		return NULL;
	rk_out_init(&out, &r->arena);
	if (got != NULL)
		rk_json_put_tree(&(struct rk_json_writer){.out = &out, .style = RK_JSON_JACKSON}, got);
	const char *text = got == NULL ? NULL : rk_out_flat(&out, &r->arena).at;
	snprintf(r->why, sizeof r->why, "Expected %s, received %s", wanted, text == NULL ? "null" : text);
	r->culprit = got;
	r->bad = true;
	return NULL;
}

/* The string, escape, word, number or single printable character at the start of a zero-terminated text. */
static struct rk_str
token_at(const char *text)
{
	int32_t len = 0;

	if (*text == '"') {
		for (len = 1; (uint8_t)text[len] >= ' ' && text[len] != '"';)
			len += text[len] == '\\' && (uint8_t)text[len + 1] >= ' ' ? 2 : 1;
		return (struct rk_str){text, len + (text[len] == '"')};
	}
	if (*text == '\\' && text[1] != 0)
		return (struct rk_str){text, 1 + rk_printable(rk_str_of(text + 1))};
	while (isalnum((uint8_t)text[len]) || (text[len] != 0 && strchr("+-.", text[len]) != NULL))
		len++;
	return (struct rk_str){text, len > 0 || *text == 0 ? len : rk_printable(rk_str_of(text))};
}

/* The line and column, both from 1, of the last of the first len bytes. */
static void
locate(const char *text, int32_t len, int *line, int *column)
{
	*line = 1;
	*column = 0;
	for (int32_t i = 0; i < len; i++) {
		*line += text[i] == '\n';
		*column = text[i] == '\n' ? 0 : *column + ((text[i] & 0xc0) != 0x80);
	}
}

/* The column is that of the last character of the unexpected token. */
static void
describe_syntax_error(struct cmd_read *r, const char *text, int32_t pos, const char *why)
{
	struct rk_str token = token_at(text + pos);
	int line, column;

	locate(text, pos + token.len, &line, &column);
	int len = snprintf(r->why, sizeof r->why, "line %d, column %d: %s", line, (int)rk_max(column, 1), why);
	if (token.len > 0 && token.len <= TOKEN_SHOWN_MAX && rk_all_printable(token))
		snprintf(r->why + len, sizeof r->why - (size_t)len, " near '%.*s'", token.len, token.at);
}

void
cmd_read_text(struct cmd_read *r, const char *text, size_t len)
{
	const char *why;
	int32_t pos;

	*r = (struct cmd_read){.args = r->args, .path = r->path};
	rk_arena_init(&r->arena, SIZE_MAX / 2);
	struct rk_str copy = len < INT32_MAX / 2 ? rk_arena_str(&r->arena, (struct rk_str){text, (int32_t)len}) : RK_STR_NULL;
	if (copy.len < 0) {
		r->broken = r->bad = true;
		describe_syntax_error(r, "", 0, "the text is too long");
		return;
	}
	r->text = copy.at;
	if ((r->root = rk_json_read_lenient(copy, &r->arena, &why, &pos)) != NULL)
		return;
	char *mended = cmd_json_mend(copy.at);
	copy = rk_arena_str(&r->arena, rk_str_of(mended));
	r->text = copy.at;
	r->root = rk_json_read_lenient(copy, &r->arena, &why, &pos);
	r->broken = r->bad = r->root == NULL;
	if (r->broken)
		describe_syntax_error(r, mended, pos, why);
	rk_mem_put(mended);
}

int
cmd_read_place(const struct cmd_read *r, const struct cmd_args *a, const char *path)
{
	return cmd_fail(a, "%s is not valid JSON: %s", path, r->why);
}

/* "partitions[1].topic". A value lies in the last sibling that starts at or before it. */
static void
field_path(const struct rk_json *parent, const struct rk_json *value, char *to, size_t size)
{
	*to = '\0';
	for (size_t len = 0; parent != value && len < size;) {
		const struct rk_json *holder = NULL;
		uint32_t index = 0, i = 0;
		for (const struct rk_json *e = parent->first; e != NULL; e = e->next, i++)
			if (e->pos <= value->pos && (holder == NULL || e->pos > holder->pos)) {
				holder = e;
				index = i;
			}
		rk_assert(holder != NULL);
		len += (size_t)(parent->kind == RK_JSON_ARRAY ? snprintf(to + len, size - len, "[%u]", index)
		    : snprintf(to + len, size - len, "%s%.*s", len > 0 ? "." : "", holder->name.len, holder->name.at));
		parent = holder;
	}
}

int
cmd_read_error(struct cmd_read *r, const struct rk_json *value, const char *fmt, ...)
{
	char field[100], why[500];
	int line, column;
	va_list ap;

	if (value == NULL || r->errors++ >= ERRORS_MAX || r->path == NULL)
		return 1;
	locate(r->text, value->pos + 1, &line, &column);
	field_path(r->root, value, field, sizeof field);
	va_start(ap, fmt);
	vsnprintf(why, sizeof why, fmt, ap);
	va_end(ap);
	return cmd_fail(r->args, "%s, line %d, column %d%s%s: %s", r->path, line, column, *field == '\0' ? "" : ", field ",
	    field, why);
}

int
cmd_read_report(struct cmd_read *r)
{
	return cmd_read_error(r, r->culprit, "%s", r->why);
}

int
cmd_read_no_list(struct cmd_read *r, const char *name)
{
	const struct rk_json *list = rk_json_get(r->root, name);

	if (list != NULL)
		return cmd_read_error(r, list, "the list is empty");
	for (const struct rk_json *e = r->root->first; e != NULL; e = e->next)
		if (cmd_suggest(&(struct cmd_suggestion){.word = e->name}, name))
			return cmd_read_error(r, e, "unknown field; did you mean \"%s\"?", name);
	return cmd_read_error(r, r->root, "the field \"%s\" is missing", name);
}

const struct rk_json *
cmd_read_entry(
    const struct cmd_read *r, const char *list, const struct rk_json *after, struct rk_str topic, int64_t partition)
{
	const struct rk_json *e = after != NULL ? after->next : rk_json_items(rk_json_get(r->root, list));
	int64_t n;

	if (r->errors >= ERRORS_MAX) /* Many errors in a large file must not take quadratic time. */
		return NULL;
	for (; e != NULL; e = e->next)
		if (rk_str_eq(rk_json_text(e, "topic"), topic)
		    && (partition == CMD_READ_ANY || (rk_json_int(rk_json_get(e, "partition"), &n) && n == partition)))
			return e;
	return NULL;
}

void
cmd_read_repeated(struct cmd_read *r, struct rk_str topic, int32_t partition)
{
	const struct rk_json *e = cmd_read_entry(r, "partitions", NULL, topic, partition);

	while (e != NULL && (e = cmd_read_entry(r, "partitions", e, topic, partition)) != NULL)
		cmd_read_error(r, e, "partition %.*s-%d is listed more than once", topic.len, topic.at, partition);
}

void
cmd_read_free(struct cmd_read *r)
{
	rk_arena_free(&r->arena);
	r->root = NULL;
}

static bool
has_kind(const struct rk_json *j, enum rk_json_kind kind)
{
	return j != NULL && j->kind == kind;
}

/* True for a number without fraction or exponent that fits 64 bits. */
static bool
get_integer(const struct rk_json *j, int64_t *n)
{
	return has_kind(j, RK_JSON_NUMBER) && rk_str_int(j->text, n);
}

const struct rk_json *
cmd_read_object(struct cmd_read *r, const struct rk_json *j)
{
	return r->bad || has_kind(j, RK_JSON_OBJECT) ? j : odd(r, "JSON object", j);
}

const struct rk_json *
cmd_read_field(struct cmd_read *r, const struct rk_json *object, const char *name)
{
	const struct rk_json *j = rk_json_get(cmd_read_object(r, object), name);

	if (j == NULL && !r->bad) {
		snprintf(r->why, sizeof r->why, "No such field exists: `%s`", name);
		r->culprit = object;
		r->bad = true;
	}
	return r->bad ? NULL : j;
}

const struct rk_json *
cmd_read_list(struct cmd_read *r, const struct rk_json *j)
{
	return r->bad || has_kind(j, RK_JSON_ARRAY) ? j : odd(r, "JSON array", j);
}

const struct rk_json *
cmd_read_inner_list(struct cmd_read *r, const struct rk_json *j)
{
	return r->bad || has_kind(j, RK_JSON_ARRAY) ? j : odd(r, "`JSON array` value", j);
}

int32_t
cmd_read_int(struct cmd_read *r, const struct rk_json *j)
{
	int64_t n;

	if (!r->bad && get_integer(j, &n) && n == (int32_t)n)
		return (int32_t)n;
	odd(r, "`Integer` value", j);
	return 0;
}

int64_t
cmd_read_long(struct cmd_read *r, const struct rk_json *j)
{
	int64_t n;

	if (!r->bad && get_integer(j, &n))
		return n;
	odd(r, "`Long` value", j);
	return 0;
}

const char *
cmd_read_string(struct cmd_read *r, const struct rk_json *j)
{
	if (r->bad || !has_kind(j, RK_JSON_STRING))
		return odd(r, "`String` value", j);
	return j->text.at;
}

int32_t
cmd_read_version(struct cmd_read *r, const struct rk_json *object)
{
	const struct rk_json *j = rk_json_get(object, "version");

	return j == NULL ? 1 : cmd_read_int(r, j);
}

struct rk_json_writer
cmd_jackson_writer(FILE *f)
{
	return (struct rk_json_writer){.file = f, .style = RK_JSON_JACKSON};
}
