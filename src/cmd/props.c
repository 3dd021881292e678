/* props.c - text files of people; Java's properties. */
#include <sys/stat.h>
#include "base/formats/text.h"
#include "src/cmd/cmd.h"
#include "src/cmd/conf.h"
#include "src/config/config.h"
#include "src/host/host.h"

char *
cmd_file_read(const char *path, size_t *len, char *why, size_t why_size)
{
	char *bytes = host_read_all(path, len), *text;
	const char *wrong;
	uint32_t line;

	if (bytes == NULL) {
		int e = errno;
		snprintf(why, why_size, "%s: %s", path, strerror(e));
		errno = e;
		return NULL;
	}
	text = rk_mem_get(rk_text_room(*len));
	wrong = rk_text_read(bytes, *len, text, len, &line);
	rk_mem_put(bytes);
	if (wrong == NULL)
		return text;
	rk_mem_put(text);
	snprintf(why, why_size, "%s, line %u: %s", path, line, wrong);
	errno = EILSEQ;
	return NULL;
}

void
cmd_props_set(struct cmd_props *p, const char *key, const char *value)
{
	for (uint32_t i = 0; i < p->count; i++)
		if (strcmp(p->at[i].key, key) == 0) {
			rk_mem_put(p->at[i].value);
			p->at[i].value = rk_mem_str(value, strlen(value));
			return;
		}
	struct cmd_prop *n = rk_mem_room((void **)&p->at, p->count, &p->cap, sizeof *n);
	n->key = rk_mem_str(key, strlen(key));
	n->value = rk_mem_str(value, strlen(value));
	p->count++;
}

bool
cmd_props_add(struct cmd_props *p, const char *pair)
{
	const char *eq = strchr(pair, '=');

	if (eq == NULL)
		return false;
	char *key = rk_mem_str(pair, (size_t)(eq - pair));
	cmd_props_set(p, key, eq + 1);
	rk_mem_put(key);
	return true;
}

const char *
cmd_props_get(const struct cmd_props *p, const char *key)
{
	for (uint32_t i = 0; i < p->count; i++)
		if (strcmp(p->at[i].key, key) == 0)
			return p->at[i].value;
	return NULL;
}

bool
cmd_props_true(const struct cmd_props *p, const char *key, bool otherwise)
{
	const char *v = cmd_props_get(p, key);

	return v == NULL ? otherwise : strcasecmp(v, "true") == 0;
}

void
cmd_props_unquote(struct cmd_props *p)
{
	for (uint32_t i = 0; i < p->count; i++) {
		char *v = p->at[i].value;
		size_t len = strlen(v);
		if (len < 2 || (*v != '"' && *v != '\'') || v[len - 1] != *v
		    || strstr(p->at[i].key, "password") != NULL || strstr(p->at[i].key, "secret") != NULL)
			continue;
		memmove(v, v + 1, len - 2);
		v[len - 2] = 0;
	}
}

void
cmd_props_free(struct cmd_props *p)
{
	for (uint32_t i = 0; i < p->count; i++) {
		rk_mem_put(p->at[i].key);
		rk_mem_put(p->at[i].value);
	}
	rk_mem_put(p->at);
	memset(p, 0, sizeof *p);
}

static void
add_pair(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	char *k = rk_mem_str(key.at, (size_t)key.len), *v = rk_mem_str(value.at, (size_t)value.len);

	(void)line;
	cmd_props_set(arg, k, v);
	rk_mem_put(k);
	rk_mem_put(v);
}

/* A command can load its client configs several times, but a pipe such as <(...) can be read only once. The text of
 * the first pipe is therefore kept until the program ends. */
static char *
read_properties(const char *path, size_t *len, char *why, size_t why_size)
{
	static char *pipe_path, *pipe_text;
	struct stat st;

	if (pipe_path != NULL && strcmp(pipe_path, path) == 0) {
		*len = strlen(pipe_text);
		return rk_mem_str(pipe_text, *len);
	}
	char *text = cmd_file_read(path, len, why, why_size);
	if (text != NULL && pipe_path == NULL && stat(path, &st) == 0 && !S_ISREG(st.st_mode)) {
		pipe_text = rk_mem_str(text, *len);
		pipe_path = rk_mem_str(path, strlen(path));
	}
	return text;
}

bool
cmd_props_load(struct cmd_props *p, const char *path, char *why, size_t why_size)
{
	struct rk_arena a;
	uint32_t bad;
	size_t len;
	char *text = read_properties(path, &len, why, why_size);

	if (text == NULL)
		return false;
	rk_arena_init(&a, (size_t)HOST_READ_MAX * 3);
	bool ok = conf_properties((struct rk_str){text, (int32_t)len}, &a, add_pair, p, &bad);
	rk_arena_free(&a);
	rk_mem_put(text);
	if (ok)
		return true;
	snprintf(why, why_size, "%s, line %u: \\u must be followed by four hexadecimal digits; write a literal "
	    "backslash as \\\\", path, bad);
	errno = EILSEQ;
	return false;
}

static const char *
get(const void *p, const char *key)
{
	return cmd_props_get(p, key);
}

bool
cmd_props_provide(struct cmd_props *p, const char *path, char *why, size_t why_size)
{
	static const char keys[] = "config.providers";
	struct conf_providers from = {cmd_world(), get, p};
	struct rk_arena a;
	struct conf_notes notes = {.arena = &a};
	uint32_t kept = 0;

	if (cmd_props_get(p, keys) == NULL)
		return true;
	rk_arena_init(&a, (size_t)HOST_READ_MAX);
	for (uint32_t i = 0; i < p->count; i++) {
		char *old = p->at[i].value;
		if (strncmp(p->at[i].key, keys, sizeof keys - 1) == 0)
			continue;
		struct rk_str value = conf_provide(&from, rk_str_of(old), path, &notes);
		if (value.len < 0 || value.at == old)
			continue;
		p->at[i].value = rk_mem_str(value.at, (size_t)value.len);
		rk_mem_put(old);
	}
	/* They have done their work: nobody else is to wonder about them. */
	for (uint32_t i = 0; i < p->count; i++)
		if (strncmp(p->at[i].key, keys, sizeof keys - 1) == 0) {
			rk_mem_put(p->at[i].key);
			rk_mem_put(p->at[i].value);
		} else {
			p->at[kept++] = p->at[i];
		}
	p->count = kept;
	for (uint32_t i = 0; i < notes.count && notes.errors > 0; i++)
		if (notes.at[i].level >= RK_ERROR) {
			snprintf(why, why_size, "%s: %.*s", path, notes.at[i].text.len, notes.at[i].text.at);
			break;
		}
	rk_arena_free(&a);
	return notes.errors == 0;
}

bool
cmd_props_read(struct cmd_props *p, const char *path)
{
	char why[8];

	return cmd_props_load(p, path, why, sizeof why);
}

bool
cmd_props_from(const struct cmd_args *a, struct cmd_props *p, const char *path)
{
	char why[400];

	if (path == NULL || (cmd_props_load(p, path, why, sizeof why) && cmd_props_provide(p, path, why, sizeof why)))
		return true;
	cmd_fail(a, "%s", why);
	return false;
}
