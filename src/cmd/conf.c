/* conf.c - a node's configuration file, and the machine it is read on. */
#include <sys/stat.h>
#include "src/cmd/conf.h"
#include "src/cmd/cmd.h"
#include "src/host/host.h"
#include "src/host/disk/regular.h"
#include "src/host/net/resolve.h"

enum { LARGEST = 1 << 20 };

static const char *
variable(void *arg, const char *name)
{
	(void)arg;
	return getenv(name);
}

static struct rk_str
file(void *arg, const char *path, struct rk_arena *a, struct rk_str *why)
{
	const char *wrong;
	size_t len = 0;
	uint32_t line;
	char *bytes = host_read_regular(path, LARGEST, &len, &wrong);
	struct rk_str out = RK_STR_NULL;

	(void)arg;
	if (bytes == NULL) {
		*why = rk_arena_print(a, "%s: %s", path, len > LARGEST ? "it is larger than 1 MiB" : wrong);
		return out;
	}
	char *text = rk_mem_get(rk_text_room(len));
	if ((wrong = rk_text_read(bytes, len, text, &len, &line)) != NULL)
		*why = rk_arena_print(a, "%s, line %u: %s", path, line, wrong);
	else
		out = rk_arena_str(a, (struct rk_str){text, (int32_t)len});
	rk_mem_put(bytes);
	rk_mem_put(text);
	return out;
}

static bool
exists(void *arg, const char *path)
{
	struct stat st;

	(void)arg;
	return stat(path, &st) == 0;
}

static bool
matches(void *arg, const char *pattern, const char *text, struct rk_arena *a, struct rk_str *why)
{
	char said[300];
	struct cmd_regex *re = cmd_regex_new(pattern, said, sizeof said);

	(void)arg;
	if (re == NULL) {
		*why = rk_arena_str(a, rk_str_of(said));
		return false;
	}
	bool is = cmd_regex_is(re, rk_str_of(text));
	cmd_regex_free(re);
	return is;
}

const struct conf_world *
cmd_world(void)
{
	static char folder[PATH_MAX];
	static const struct conf_world here = {
	    .folder = folder, .variable = variable, .file = file, .exists = exists, .matches = matches,
	    .network = &host_network};

	if (getcwd(folder, sizeof folder) == NULL || folder[0] != '/') {
		rk_say(RK_WARN,
		    "cannot determine the working directory (%s): relative paths are resolved from /", strerror(errno));
		strcpy(folder, "/");
	}
	return &here;
}

struct conf *
cmd_conf_read(const char *path, const char *const *override, uint32_t overrides, struct conf_notes *notes)
{
	size_t len = 0;
	char *bytes = path == NULL ? NULL : host_read_all(path, &len);

	if (path != NULL && (bytes == NULL || len > LARGEST)) {
		errno = bytes == NULL ? errno : EFBIG;
		rk_mem_put(bytes);
		return NULL;
	}
	struct rk_str text = {bytes == NULL ? "" : bytes, (int32_t)len};
	struct conf *c = conf_read(cmd_world(), path == NULL ? "" : path, text, override, overrides, notes);
	rk_mem_put(bytes);
	return c;
}

bool
cmd_conf_same_dirs(const struct conf *c, const char **one, const char **other)
{
	struct stat a, b;

	for (uint32_t i = 0; i <= c->dirs.count; i++)
		for (uint32_t k = 0; k < i; k++) {
			*one = c->dirs.at[k];
			*other = i < c->dirs.count ? c->dirs.at[i] : c->metadata_dir;
			if (strcmp(*one, *other) != 0 && stat(*one, &a) == 0 && stat(*other, &b) == 0 && a.st_dev == b.st_dev
			    && a.st_ino == b.st_ino)
				return true;
		}
	return false;
}
