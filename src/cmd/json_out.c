/* json_out.c - see json_out.h. */
#include <math.h>
#include "src/cmd/json_out.h"
#include "base/formats/json_write.h"

static struct {
	struct rk_json_writer writer; /* Its file collects the document; NULL without --json. */
	FILE *real_stdout;
	char *text;
	size_t len;
	bool keep, discard;
} doc;

bool
cmd_out_json(void)
{
	return doc.writer.file != NULL;
}

void
cmd_out_key(struct rk_str key)
{
	if (cmd_out_json())
		rk_json_key(&doc.writer, key);
}

static void
put_literal(const char *name, const char *json)
{
	if (cmd_out_json())
		rk_json_add(&doc.writer, name, json);
}

void
cmd_out_object(const char *name)
{
	if (cmd_out_json())
		rk_json_object(&doc.writer, name);
}

void
cmd_out_array(const char *name)
{
	if (cmd_out_json())
		rk_json_array(&doc.writer, name);
}

void
cmd_out_end(void)
{
	if (cmd_out_json())
		rk_json_end(&doc.writer);
}

void
cmd_out_str(const char *name, struct rk_str s)
{
	if (cmd_out_json())
		rk_json_add_str(&doc.writer, name, s);
}

void
cmd_out_text(const char *name, const char *text)
{
	cmd_out_str(name, rk_str_of(text));
}

void
cmd_out_int(const char *name, int64_t n)
{
	if (cmd_out_json())
		rk_json_add_int(&doc.writer, name, n);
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
	doc.writer = (struct rk_json_writer){.file = open_memstream(&doc.text, &doc.len)};
	rk_assert(doc.writer.file != NULL);
	doc.real_stdout = stdout;
	stdout = stderr;
	cmd_out_object(NULL);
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
		rk_assert(doc.writer.depth == 1);
		fwrite(doc.text, 1, doc.len, stdout);
		puts("}");
	}
	free(doc.text);
	memset(&doc, 0, sizeof doc);
	return failed && status == 0 ? 1 : status;
}
