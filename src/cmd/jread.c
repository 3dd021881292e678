/* jread.c - reads JSON, and says what is wrong in the words of Kafka's commands. */
#include "src/cmd/jread.h"
#include "base/formats/json_write.h"

/* What was read instead, as compact JSON. */
static void *
odd(struct cmd_read *r, const char *wanted, json_t *got)
{
	if (r->bad)
		return NULL;
	char *text = got == NULL ? NULL : json_dumps(got, JSON_COMPACT | JSON_ENCODE_ANY);
	snprintf(r->why, sizeof r->why, "Expected %s, received %s", wanted,
	    text == NULL ? "null" : text);
	free(text);
	r->bad = true;
	return NULL;
}

void
cmd_read_text(struct cmd_read *r, const char *text, size_t len)
{
	const size_t how = JSON_DISABLE_EOF_CHECK | JSON_DECODE_ANY | JSON_ALLOW_NUL;
	json_error_t e;

	memset(r, 0, sizeof *r);
	r->root = json_loadb(text, len, how, &e);
	if (r->root != NULL)
		return;
	char *copy = rk_mem_str(text, len), *mended = cmd_json_mend(copy);
	r->root = json_loadb(mended, strlen(mended), how, &e);
	rk_mem_put(mended);
	rk_mem_put(copy);
	r->broken = r->bad = r->root == NULL;
	if (r->bad)
		snprintf(r->why, sizeof r->why, "line %d, column %d: %s", e.line, (int)rk_max(e.column, 1), e.text);
}

int
cmd_read_place(const struct cmd_read *r, const struct cmd_args *a, const char *path)
{
	return cmd_fail(a, "%s is no JSON: %s", path, r->why);
}

void
cmd_read_free(struct cmd_read *r)
{
	json_decref(r->root);
	r->root = NULL;
}

json_t *
cmd_read_object(struct cmd_read *r, json_t *j)
{
	return r->bad || json_is_object(j) ? j : odd(r, "JSON object", j);
}

json_t *
cmd_read_field(struct cmd_read *r, json_t *object, const char *name)
{
	json_t *j = json_object_get(cmd_read_object(r, object), name);

	if (j == NULL && !r->bad) {
		snprintf(r->why, sizeof r->why, "No such field exists: `%s`", name);
		r->bad = true;
	}
	return r->bad ? NULL : j;
}

json_t *
cmd_read_list(struct cmd_read *r, json_t *j)
{
	return r->bad || json_is_array(j) ? j : odd(r, "JSON array", j);
}

json_t *
cmd_read_inner_list(struct cmd_read *r, json_t *j)
{
	return r->bad || json_is_array(j) ? j : odd(r, "`JSON array` value", j);
}

int32_t
cmd_read_int(struct cmd_read *r, json_t *j)
{
	if (r->bad || !json_is_integer(j) || json_integer_value(j) != (int32_t)json_integer_value(j)) {
		odd(r, "`Integer` value", j);
		return 0;
	}
	return (int32_t)json_integer_value(j);
}

int64_t
cmd_read_long(struct cmd_read *r, json_t *j)
{
	if (!r->bad && json_is_integer(j))
		return json_integer_value(j);
	odd(r, "`Long` value", j);
	return 0;
}

const char *
cmd_read_string(struct cmd_read *r, json_t *j)
{
	if (r->bad || !json_is_string(j))
		return odd(r, "`String` value", j);
	return json_string_value(j);
}

int32_t
cmd_read_version(struct cmd_read *r, json_t *object)
{
	json_t *j = json_object_get(object, "version");

	return j == NULL ? 1 : cmd_read_int(r, j);
}

void
cmd_write_string(FILE *f, struct rk_str s)
{
	rk_json_put_string(&(struct rk_json_writer){.file = f, .style = RK_JSON_UPPER_HEX}, s);
}
