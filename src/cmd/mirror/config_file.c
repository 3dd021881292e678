/* config_file.c - see config_file.h. */
#include "src/cmd/mirror/config_file.h"
#include "base/formats/escape.h"
#include "src/config/mirror.h"

bool
cmd_mirror_file_fail(struct cmd_mirror_file *f, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(f->why, sizeof f->why, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(f->why);
	return false;
}

/* If a long value lacks a backslash, its next line is read as a key, and that line can be part of a secret. */
static bool
is_safe_to_show(const char *key)
{
	const char *dot = strrchr(key, '.');

	if (dot == NULL)
		return strcmp(key, "topics") == 0 || strcmp(key, "groups") == 0 || strcmp(key, "name") == 0;
	return strlen(key) < 200 && rk_all_printable(rk_str_of(key)) && strpbrk(key, "\"';") == NULL
	    && dot[1 + strspn(dot + 1, "abcdefghijklmnopqrstuvwxyz")] == '\0';
}

static void
add_entry(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	struct cmd_mirror_file *f = arg;
	const char *name = rk_arena_str(&f->arena, key).at;

	value = rk_str_trim(value);
	if (name == NULL || f->count > CMD_MIRROR_FILE_KEYS)
		return;
	if (value.len >= 2 && (value.at[0] == '"' || value.at[0] == '\'') && value.at[value.len - 1] == value.at[0]
	    && strstr(name, "password") == NULL && strstr(name, "secret") == NULL)
		value = (struct rk_str){value.at + 1, value.len - 2};
	f->entries[f->count++] = (struct cmd_mirror_entry){name, rk_arena_str(&f->arena, value).at, line, NULL};
}

static bool
is_mm2(const struct cmd_mirror_file *f)
{
	for (uint32_t i = 0; i < f->count; i++)
		if (strcmp(f->entries[i].key, "clusters") == 0 || strstr(f->entries[i].key, "->") != NULL)
			return true;
	return false;
}

static bool
copy_entries(struct cmd_mirror_file *f)
{
	for (struct cmd_mirror_entry *e = f->entries; e < f->entries + f->count; e++) {
		if (strncmp(e->key, "config.providers", 16) == 0)
			continue;
		if (!conf_mirror_key_known(rk_str_of(e->key)) && !is_safe_to_show(e->key))
			return cmd_mirror_file_fail(f, "line %u is not a mirror config. Write key=value, and end a line with a "
			    "backslash if its value continues on the next one.", e->line);
		e->used_as = e->key;
		cmd_props_set(&f->configs, e->key, e->value);
	}
	return true;
}

bool
cmd_mirror_file_parse(struct cmd_mirror_file *f, struct rk_str text, const char *flow)
{
	uint32_t bad_line;

	memset(f, 0, sizeof *f);
	rk_arena_init(&f->arena, 128 * CMD_MIRROR_FILE_BYTES);
	if (text.len > CMD_MIRROR_FILE_BYTES)
		return cmd_mirror_file_fail(f, "the file is larger than 1 MiB");
	f->entries = rk_arena_get(&f->arena, CMD_MIRROR_FILE_KEYS + 1, sizeof *f->entries);
	if (!conf_properties(text, &f->arena, add_entry, f, &bad_line))
		return cmd_mirror_file_fail(f, "line %u: \\u must be followed by four hexadecimal digits; write a literal "
		    "backslash as \\\\", bad_line);
	if (f->count > CMD_MIRROR_FILE_KEYS || f->arena.over)
		return cmd_mirror_file_fail(f, "the file has more than %d keys", CMD_MIRROR_FILE_KEYS);
	if (f->count == 0)
		return cmd_mirror_file_fail(f, "the file has no keys. A mirror needs at least bootstrap.servers=HOST:PORT.");
	if (is_mm2(f))
		return cmd_mm2_translate(f, flow);
	return flow == NULL ? copy_entries(f)
	    : cmd_mirror_file_fail(f, "--flow needs a MirrorMaker 2 file, but this file has no \"clusters\" key");
}

static void
report_mm2(const struct cmd_mirror_file *f, FILE *to)
{
	const char *prefix = cmd_props_get(&f->configs, "topic.prefix");

	fprintf(to, "Read the flow %s->%s from a MirrorMaker 2 file.\nUsed keys:\n", f->source, f->target);
	for (const struct cmd_mirror_entry *e = f->entries; e < f->entries + f->count; e++)
		if (e->used_as != NULL)
			fprintf(to, "  %-44s as %s\n", e->key, e->used_as);
	if (prefix != NULL)
		fprintf(to, "Mirror topics get the prefix \"%s\", as with DefaultReplicationPolicy.\n", prefix);
	if (cmd_props_get(&f->configs, "sync.acls.enabled") == NULL)
		fputs("ACLs are not copied unless you set sync.acls.enabled=true.\n", to);
}

void
cmd_mirror_file_report(const struct cmd_mirror_file *f, FILE *to)
{
	uint32_t ignored = 0;

	if (f->source != NULL)
		report_mm2(f, to);
	for (const struct cmd_mirror_entry *e = f->entries; e < f->entries + f->count; e++) {
		if (e->used_as != NULL)
			continue;
		if (ignored++ == 0)
			fputs("Ignored keys:\n", to);
		if (!is_safe_to_show(e->key))
			fprintf(to, "  (line %u)\n", e->line);
		else
			fprintf(to, "  %s%s\n", e->key,
			    strcmp(e->key, "config.providers") == 0 ? " (the brokers' own providers resolve placeholders)" : "");
	}
}

void
cmd_mirror_file_free(struct cmd_mirror_file *f)
{
	cmd_props_free(&f->configs);
	rk_arena_free(&f->arena);
}
