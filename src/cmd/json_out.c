/* json_out.c - see json_out.h. */
#include <math.h>
#include "src/cmd/json_out.h"
#include "base/formats/escape.h"
#include "base/formats/json_write.h"
#include "base/formats/utf8.h"

static struct {
	struct rk_json_writer writer; /* Its file collects the document; NULL without --json. */
	FILE *real_stdout;
	char *text;
	size_t len;
	char closer[RK_JSON_DEPTH]; /* the bracket that ends each open object and array */
	uint32_t depth;
	bool needs_comma, has_key, keep, discard;
} doc;

bool
cmd_out_json(void)
{
	return doc.writer.file != NULL;
}

/* Many JSON parsers reject the unpaired surrogates with which the writer would escape invalid UTF-8. */
static void
put_string(struct rk_str s)
{
	char escape[RK_JSON_ESCAPE_MAX];
	uint32_t code;

	fputc('"', doc.writer.file);
	while (s.len > 0)
		if (rk_utf8_decode(s, &code) == 0) {
			rk_json_put(&doc.writer, "\\ufffd");
			s = rk_str_from(s, 1);
		} else {
			int32_t len = rk_json_escape_next(&s, doc.writer.style, escape);
			fwrite(escape, 1, (size_t)len, doc.writer.file);
		}
	fputc('"', doc.writer.file);
}

void
cmd_out_key(struct rk_str key)
{
	if (!cmd_out_json())
		return;
	rk_assert(!doc.has_key);
	rk_json_put(&doc.writer, doc.needs_comma ? "," : "");
	put_string(key);
	rk_json_put(&doc.writer, ":");
	doc.has_key = true;
}

/* Writes what precedes a value. False without --json. */
static bool
begin_value(const char *name)
{
	if (!cmd_out_json())
		return false;
	if (name != NULL)
		cmd_out_key(rk_str_of(name));
	rk_assert(doc.has_key == (doc.closer[doc.depth - 1] == '}'));
	rk_json_put(&doc.writer, doc.needs_comma && !doc.has_key ? "," : "");
	doc.has_key = false;
	doc.needs_comma = true;
	return true;
}

static void
put_literal(const char *name, const char *json)
{
	if (begin_value(name))
		rk_json_put(&doc.writer, json);
}

static void
push(const char *brackets)
{
	rk_assert(doc.depth < sizeof doc.closer);
	fputc(brackets[0], doc.writer.file);
	doc.closer[doc.depth++] = brackets[1];
	doc.needs_comma = false;
}

void
cmd_out_object(const char *name)
{
	if (begin_value(name))
		push("{}");
}

void
cmd_out_array(const char *name)
{
	if (begin_value(name))
		push("[]");
}

void
cmd_out_end(void)
{
	if (!cmd_out_json())
		return;
	rk_assert(doc.depth > 1);
	fputc(doc.closer[--doc.depth], doc.writer.file);
	doc.needs_comma = true;
}

void
cmd_out_str(const char *name, struct rk_str s)
{
	if (s.len < 0)
		put_literal(name, "null");
	else if (begin_value(name))
		put_string(s);
}

void
cmd_out_text(const char *name, const char *text)
{
	cmd_out_str(name, rk_str_of(text));
}

void
cmd_out_int(const char *name, int64_t n)
{
	if (begin_value(name))
		rk_json_put_int(&doc.writer, n);
}

void
cmd_out_known(const char *name, int64_t n)
{
	if (n < 0)
		put_literal(name, "null");
	else
		cmd_out_int(name, n);
}

void
cmd_out_double(const char *name, double d)
{
	char text[40];

	if (d > -1e15 && d < 1e15 && d == (double)(int64_t)d)
		cmd_out_int(name, (int64_t)d);
	else
		put_literal(name, isfinite(d) ? cmd_double(d, text) : "null");
}

void
cmd_out_bool(const char *name, bool value)
{
	put_literal(name, value ? "true" : "false");
}

void
cmd_out_uuid(const char *name, struct rk_uuid id)
{
	char text[RK_UUID_TEXT];

	cmd_out_text(name, rk_uuid_zero(id) ? NULL : rk_uuid_text(id, text));
}

void
cmd_out_ints(const char *name, const int32_t *at, int32_t count)
{
	if (count < 0) {
		put_literal(name, "null");
		return;
	}
	cmd_out_array(name);
	for (int32_t i = 0; i < count; i++)
		cmd_out_int(NULL, at[i]);
	cmd_out_end();
}

void
cmd_out_strs(const char *name, const struct rk_str *at, int32_t count)
{
	cmd_out_array(name);
	for (int32_t i = 0; i < count; i++)
		cmd_out_str(NULL, at[i]);
	cmd_out_end();
}

void
cmd_out_keep(void)
{
	doc.keep = true;
}

void
cmd_out_discard(void)
{
	doc.discard = true;
}

void
cmd_out_begin(const struct cmd_args *a)
{
	bool wanted = false;

	memset(&doc, 0, sizeof doc);
	for (uint32_t i = 0; i < a->count; i++)
		wanted |= (a->value[i].opt->flags & CMD_JSON) != 0;
	if (!wanted)
		return;
	doc.writer = (struct rk_json_writer){.file = open_memstream(&doc.text, &doc.len), .style = RK_JSON_PRINTABLE};
	rk_assert(doc.writer.file != NULL);
	doc.real_stdout = stdout;
	stdout = stderr;
	push("{}");
}

int
cmd_out_finish(int status)
{
	if (!cmd_out_json())
		return status;
	bool failed = doc.discard || (status != 0 && !doc.keep);

	stdout = doc.real_stdout;
	if ((ferror(doc.writer.file) | fclose(doc.writer.file)) != 0) {
		fputs("rookery: out of memory for the JSON output\n", stderr);
		failed = true;
	}
	if (!failed) {
		rk_assert(doc.depth == 1);
		fwrite(doc.text, 1, doc.len, stdout);
		puts("}");
	}
	free(doc.text);
	memset(&doc, 0, sizeof doc);
	return failed && status == 0 ? 1 : status;
}
