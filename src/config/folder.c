/* folder.c - which folders the texts of a configuration mean.
 *
 * As in Kafka a text is a path and nothing else: no shell's ~ or $VAR, no quotes, no drives. What is not absolute lies
 * in the working directory. So that nobody looks for records in the wrong place, what was understood is said. */
#include "src/config/inside.h"
#include "base/mem.h"

void
conf_absolute(const struct conf_world *w, const char *text, char *to)
{
	const char *part[] = {text[0] == '/' || w == NULL ? "" : w->folder, text};
	size_t at = 0;

	if (w == NULL && text[0] != '/') {
		strcpy(to, text);
		return;
	}
	for (size_t i = 0; i < rk_countof(part); i++)
		for (const char *p = part[i]; *p != '\0';) {
			size_t len = strcspn(p, "/");
			if (len > 0 && !(len == 1 && *p == '.')) {
				to[at++] = '/';
				memcpy(to + at, p, len);
				at += len;
			}
			p += len + (p[len] == '/');
		}
	if (at == 0)
		to[at++] = '/';
	to[at] = '\0';
}

static char *
absolute_new(const struct conf *c, const char *text)
{
	const struct conf_world *w = c->world;
	char *to = rk_mem_get(strlen(text) + (w != NULL ? strlen(w->folder) : 0) + 3);

	rk_assert(w == NULL || w->folder[0] == '/');
	conf_absolute(w, text, to);
	return to;
}

const char *
conf_folder(struct conf *c, const char *text)
{
	char *path = absolute_new(c, text);
	const char *kept = conf_keep(c, rk_str_of(path));

	rk_mem_put(path);
	return kept;
}

bool
conf_same_folder(const struct conf *c, const char *word, const char *folder)
{
	char *path = absolute_new(c, word);
	bool same = strcmp(path, folder) == 0;

	rk_mem_put(path);
	return same;
}

static bool
unlike(const struct conf *c, uint32_t last, struct conf_notes *n)
{
	for (uint32_t i = 0; i < last; i++)
		if (strcmp(c->dirs.at[i], c->dirs.at[last]) == 0) {
			conf_say(n, RK_ERROR, NULL, "Duplicate log directory found: %s", c->dirs.at[i]);
			return false;
		}
	return true;
}

void
conf_folders(struct conf *c, struct conf_notes *n)
{
	struct conf_list said = c->log_dirs.count > 0 ? c->log_dirs : c->log_dir;

	if (c->folder != NULL) /* these keys never change while a node runs */
		return;
	c->folder = rk_mem_get(said.count * sizeof *c->folder);
	c->dirs = (struct conf_list){c->folder, said.count};
	for (uint32_t i = 0; i < said.count; i++) {
		c->folder[i] = conf_folder(c, said.at[i]);
		if (!unlike(c, i, n))
			return;
	}
	c->metadata_dir = c->metadata_log_dir != NULL ? conf_folder(c, c->metadata_log_dir) : c->dirs.at[0];
}

/* What somebody may have meant who wrote this; NULL: nothing else than it says. */
static const char *
meant(const char *text)
{
	size_t len = strlen(text);
	bool letter = (text[0] | 32) >= 'a' && (text[0] | 32) <= 'z';

	return text[0] == '"' || text[0] == '\''        ? "the quotes become part of the name; remove them"
	       : text[0] == '~'                         ? "~ is not expanded; write the full path"
	       : strncmp(text, "${", 2) == 0            ? "no config provider resolved the placeholder"
	       : text[0] == '$'                         ? "shell variables are not expanded; write the full path"
	       : letter && len > 1 && text[1] == ':'    ? "Windows drive letters are not supported"
	       : strchr(text, '\\') != NULL             ? "use / as the path separator"
	       : strchr(text, ';') != NULL              ? "separate multiple directories with commas"
							: NULL;
}

static void
hint(const struct conf *c, const char *key, const char *text, const char *folder, struct conf_notes *n)
{
	const char *other = meant(text);

	if (other != NULL)
		conf_say(n, RK_WARN, NULL, "%s: %s is interpreted as the directory %s (%s)", key, text, folder, other);
	else if (text[0] != '/' && c->world != NULL)
		conf_say(n, RK_INFO, NULL, "%s: the relative path %s resolves to %s", key, text, folder);
}

void
conf_folder_hints(const struct conf *c, struct conf_notes *n)
{
	bool many = c->log_dirs.count > 0;
	struct conf_list said = many ? c->log_dirs : c->log_dir;

	rk_assert(said.count == c->dirs.count);
	for (uint32_t i = 0; i < said.count; i++)
		hint(c, many ? "log.dirs" : "log.dir", said.at[i], c->dirs.at[i], n);
	if (c->metadata_log_dir != NULL)
		hint(c, "metadata.log.dir", c->metadata_log_dir, c->metadata_dir, n);
}
