/* json.c - a recursive-descent parser; see json.h. */
#include "base/formats/json.h"
#include "base/formats/utf8.h"
#include "base/set.h"

struct read {
	const char *begin;
	const char *at, *end; /* after an error, at is its position */
	struct rk_arena *arena;
	const char *why;      /* sticky */
	int depth;
	bool lenient;
};

static const char too_long[] = "the text is too long", cut_off[] = "unexpected end of input";

static bool
wrong(struct read *r, const char *why)
{
	r->why = r->why == NULL ? why : r->why;
	return false;
}

/* Reports that the expected token is not next. */
static bool
expected(struct read *r, const char *why)
{
	return wrong(r, r->at == r->end ? cut_off : why);
}

static void
skip(struct read *r)
{
	while (r->at < r->end && (*r->at == ' ' || *r->at == '\t' || *r->at == '\n' || *r->at == '\r'))
		r->at++;
}

/* The next sign, behind blanks, if it is this one. */
static bool
take(struct read *r, char c)
{
	skip(r);
	if (r->at == r->end || *r->at != c)
		return false;
	r->at++;
	return true;
}

/* --- texts */

static int
hex(struct read *r)
{
	int n = 0;

	for (int i = 0; i < 4; i++, r->at++) {
		char c = r->at < r->end ? *r->at : 0;
		int d = c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10
		    : c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
		if (d < 0)
			return -1;
		n = n << 4 | d;
	}
	return n;
}

/* What stands behind a backslash. */
static bool
escaped(struct read *r, char **to)
{
	static const char sign[] = "\"\\/bfnrt", means[] = "\"\\/\b\f\n\r\t";
	char c = r->at < r->end ? *r->at++ : 0;
	const char *at = c == 0 ? NULL : strchr(sign, c);

	if (at != NULL) {
		*(*to)++ = means[at - sign];
		return true;
	}
	int32_t n = c == 'u' ? hex(r) : -1;
	if (n >= 0xd800 && n < 0xdc00) { /* the first half of a pair */
		bool pair = r->end - r->at > 6 && r->at[0] == '\\' && r->at[1] == 'u';
		r->at += pair ? 2 : 0;
		int32_t low = pair ? hex(r) : -1;
		n = low >= 0xdc00 && low < 0xe000 ? 0x10000 + ((n - 0xd800) << 10) + (low - 0xdc00) : -1;
	} else if (n >= 0xdc00 && n < 0xe000) {
		n = -1;
	}
	if (n < 0)
		return wrong(r, "invalid escape sequence in a string");
	*to += rk_utf8_encode(*to, (uint32_t)n);
	return true;
}

/* Behind the first quote. */
static bool
read_text(struct read *r, struct rk_str *text)
{
	const char *end = r->at;

	while (end < r->end && *end != '"')
		end += *end == '\\' && end + 1 < r->end ? 2 : 1;
	char *start = rk_arena_raw(r->arena, (size_t)(end - r->at) + 1), *to = start;
	if (start == NULL)
		return wrong(r, too_long);
	while (r->at < r->end && *r->at != '"') {
		uint32_t code;
		int32_t n = rk_utf8_decode((struct rk_str){ r->at, (int32_t)(r->end - r->at) }, &code);
		if (n == 0 || code < ' ')
			return wrong(r, n == 0 ? "invalid UTF-8 in a string" : "line break or control character in a string");
		if (*r->at == '\\') {
			const char *backslash = r->at++;
			if (escaped(r, &to))
				continue;
			r->at = backslash;
			return false;
		}
		memcpy(to, r->at, (size_t)n);
		to += n;
		r->at += n;
	}
	if (r->at == r->end)
		return wrong(r, cut_off);
	r->at++;
	*to = 0;
	*text = (struct rk_str){ start, (int32_t)(to - start) };
	return true;
}

/* --- numbers and words */

static bool
digits(struct read *r)
{
	const char *from = r->at;

	while (r->at < r->end && *r->at >= '0' && *r->at <= '9')
		r->at++;
	return r->at > from;
}

static bool
read_number(struct read *r, struct rk_json *j)
{
	const char *from = r->at;

	r->at += *r->at == '-';
	const char *whole = r->at;
	bool good = digits(r) && (*whole != '0' || r->at - whole == 1);
	if (good && r->at < r->end && *r->at == '.') {
		r->at++;
		good = digits(r);
	}
	if (good && r->at < r->end && (*r->at == 'e' || *r->at == 'E')) {
		r->at++;
		r->at += r->at < r->end && (*r->at == '+' || *r->at == '-');
		good = digits(r);
	}
	j->kind = RK_JSON_NUMBER;
	j->text = (struct rk_str){ from, (int32_t)(r->at - from) };
	r->at = good ? r->at : from;
	return good || wrong(r, "invalid number");
}

static bool
read_word(struct read *r, struct rk_json *j)
{
	static const char *const word[] = { [RK_JSON_NULL] = "null", [RK_JSON_FALSE] = "false", [RK_JSON_TRUE] = "true" };

	for (size_t i = 0; i < rk_countof(word); i++) {
		size_t n = strlen(word[i]);
		if ((size_t)(r->end - r->at) >= n && memcmp(r->at, word[i], n) == 0) {
			r->at += n;
			j->kind = (enum rk_json_kind)i;
			return true;
		}
	}
	return expected(r, "value expected");
}

/* --- objects and arrays */

static int
by_hash(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static bool
has_duplicates(struct read *r, const struct rk_json *object)
{
	uint64_t *hash = rk_arena_get(r->arena, object->count, sizeof *hash);
	uint32_t n = 0;

	if (hash == NULL)
		return !wrong(r, too_long);
	for (const struct rk_json *m = object->first; m != NULL; m = m->next)
		hash[n++] = rk_hash(m->name.at, (size_t)m->name.len, 1);
	qsort(hash, n, sizeof *hash, by_hash);
	for (uint32_t i = 1; i < n; i++)
		if (hash[i] == hash[i - 1])
			return true;
	return false;
}

/* Gives the value of each repeated key to the first member with that key. */
static bool
merge_duplicates(struct read *r, struct rk_json *object)
{
	struct rk_set keys = rk_set_make(r->arena, object->count);
	struct rk_json **distinct = rk_arena_get(r->arena, object->count, sizeof *distinct);

	for (struct rk_json *m = object->first; m != NULL && !r->arena->over; m = m->next)
		distinct[rk_set_add(&keys, m->name, 0)->index] = m;
	if (r->arena->over)
		return wrong(r, too_long);
	object->first = distinct[0];
	object->count = keys.count;
	for (uint32_t i = 0; i < keys.count; i++)
		distinct[i]->next = i + 1 < keys.count ? distinct[i + 1] : NULL;
	return true;
}

static bool
read_key(struct read *r, struct rk_json *m)
{
	if (!take(r, '"'))
		return expected(r, "key in double quotes expected");
	return read_text(r, &m->name) && (take(r, ':') || expected(r, "':' expected"));
}

static bool read_value(struct read *, struct rk_json *);

static bool
read_members(struct read *r, struct rk_json *j, char end)
{
	struct rk_json **last = &j->first;

	if (++r->depth > (r->lenient ? RK_JSON_LENIENT_DEPTH : RK_JSON_DEPTH))
		return wrong(r, "objects or arrays are nested too deeply");
	for (bool more = !take(r, end); more; more = !take(r, end)) {
		struct rk_json *m = rk_arena_get(r->arena, 1, sizeof *m);
		if (m == NULL)
			return wrong(r, too_long);
		m->name = RK_STR_NULL;
		if (j->count > 0 && !take(r, ','))
			return expected(r, end == '}' ? "',' or '}' expected" : "',' or ']' expected");
		if ((end == '}' && !read_key(r, m)) || !read_value(r, m))
			return false;
		*last = m;
		last = &m->next;
		j->count++;
	}
	r->depth--;
	if (end == ']' || !has_duplicates(r, j))
		return true;
	return r->lenient ? merge_duplicates(r, j) : wrong(r, "duplicate key in an object");
}

static bool
read_value(struct read *r, struct rk_json *j)
{
	skip(r);
	j->pos = (int32_t)(r->at - r->begin);
	if (take(r, '"')) {
		j->kind = RK_JSON_STRING;
		return read_text(r, &j->text);
	}
	if (take(r, '{')) {
		j->kind = RK_JSON_OBJECT;
		return read_members(r, j, '}');
	}
	if (take(r, '[')) {
		j->kind = RK_JSON_ARRAY;
		return read_members(r, j, ']');
	}
	return r->at < r->end && (*r->at == '-' || (*r->at >= '0' && *r->at <= '9')) ? read_number(r, j) : read_word(r, j);
}

static const struct rk_json *
read_document(struct rk_str text, bool lenient, struct rk_arena *a, const char **why, int32_t *pos)
{
	struct rk_json *j = rk_arena_get(a, 1, sizeof *j);

	*pos = 0;
	if (j == NULL || text.len <= 0) {
		*why = j == NULL ? too_long : "the text is empty";
		return NULL;
	}
	struct read r = { .begin = text.at, .at = text.at, .end = text.at + text.len, .arena = a, .lenient = lenient };
	j->name = RK_STR_NULL;
	bool good = read_value(&r, j);
	if (good && !lenient) {
		skip(&r);
		good = r.at == r.end || wrong(&r, "unexpected text after the value");
	}
	*why = r.why;
	*pos = (int32_t)(r.at - text.at);
	rk_assert(good == (r.why == NULL));
	return good ? j : NULL;
}

const struct rk_json *
rk_json_read(struct rk_str text, struct rk_arena *a, const char **why)
{
	int32_t pos;

	return read_document(text, false, a, why, &pos);
}

const struct rk_json *
rk_json_read_lenient(struct rk_str text, struct rk_arena *a, const char **why, int32_t *pos)
{
	return read_document(text, true, a, why, pos);
}

/* --- questions */

const struct rk_json *
rk_json_get(const struct rk_json *j, const char *name)
{
	const struct rk_json *m = j == NULL || j->kind != RK_JSON_OBJECT ? NULL : j->first;

	while (m != NULL && !rk_str_is(m->name, name))
		m = m->next;
	return m;
}

struct rk_str
rk_json_text(const struct rk_json *j, const char *name)
{
	const struct rk_json *m = rk_json_get(j, name);

	return m == NULL || m->kind != RK_JSON_STRING ? RK_STR_NULL : m->text;
}

const struct rk_json *
rk_json_items(const struct rk_json *j)
{
	return j == NULL || j->kind != RK_JSON_ARRAY ? NULL : j->first;
}

uint32_t
rk_json_item_count(const struct rk_json *j)
{
	return j == NULL || j->kind != RK_JSON_ARRAY ? 0 : j->count;
}

bool
rk_json_int(const struct rk_json *j, int64_t *n)
{
	char text[64];

	if (j == NULL || j->kind != RK_JSON_NUMBER)
		return false;
	if (rk_str_int(j->text, n))
		return true;
	double d = strtod(rk_str_copy(text, sizeof text, j->text), NULL);
	*n = d >= 9223372036854775807.0 ? INT64_MAX : d <= -9223372036854775808.0 ? INT64_MIN : (int64_t)d;
	return true;
}
