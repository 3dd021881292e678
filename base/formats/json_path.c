/* json_path.c - parses and follows paths into JSON objects. */
#include "base/formats/json_path.h"

/* Both step parsers return the end of the step, or NULL. */
static const char *
quoted_step(const char *at, const char *end, struct rk_str *name)
{
	if (end - at < 5 || (at[1] != '\'' && at[1] != '"'))
		return NULL;
	const char *quote = memchr(at + 2, at[1], (size_t)(end - at - 3));
	if (quote == NULL || quote[1] != ']')
		return NULL;
	*name = (struct rk_str){ at + 2, (int32_t)(quote - at - 2) };
	return memchr(name->at, '\\', (size_t)name->len) == NULL ? quote + 2 : NULL;
}

/* A slash needs quotes: otherwise a name that is a URL would be split at its dots, and never be found. */
static const char *
plain_step(const char *at, const char *end, struct rk_str *name)
{
	const char *p = at;

	for (; p < end && *p != '.' && *p != '['; p++)
		if ((uint8_t)*p <= ' ' || strchr("]*?@$()'\",/\\", *p) != NULL)
			return NULL;
	*name = (struct rk_str){ at, (int32_t)(p - at) };
	return p;
}

bool
rk_json_path_parse(struct rk_str text, struct rk_json_path *path)
{
	path->count = 0;
	if (text.len <= 0)
		return false;
	const char *at = text.at + (text.at[0] == '$'), *end = text.at + text.len;
	if (end - at > 3 && memcmp(end - 3, "[*]", 3) == 0)
		end -= 3;
	while (at < end) {
		struct rk_str name;
		if (at > text.at && *at != '[' && *at++ != '.')
			return false;
		at = at < end && *at == '[' ? quoted_step(at, end, &name) : plain_step(at, end, &name);
		if (at == NULL || name.len == 0 || path->count == RK_JSON_PATH_STEPS)
			return false;
		path->step[path->count++] = name;
	}
	return path->count > 0;
}

bool
rk_json_path_find(const struct rk_json_path *path, const struct rk_json *root, const struct rk_json **value)
{
	const struct rk_json *j = root;

	*value = NULL;
	for (uint32_t i = 0; i < path->count; i++) {
		if (j->kind != RK_JSON_OBJECT)
			return false;
		j = j->first;
		while (j != NULL && !rk_str_eq(j->name, path->step[i]))
			j = j->next;
		if (j == NULL || j->kind == RK_JSON_NULL)
			return true;
	}
	*value = j;
	return true;
}
