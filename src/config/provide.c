/* provide.c - ${PROVIDER:PATH:KEY}: a value that stands elsewhere, in a file, a directory of files, or the environment.
 *
 * Kafka's rules, of Kafka's three providers. config.providers names them, config.providers.NAME.class says which each
 * is. What has no value stays as it is written: a provider that nobody named, a key that is not there, a path that
 * is not allowed. What cannot be read ends the start. What came from there is looked at once: a placeholder in it
 * is text. No message here, and none about the value, holds what was read: it may be a secret. */
#include "src/config/inside.h"

static const char package[] = "org.apache.kafka.common.config.provider.";

struct place {
	struct rk_str all, name, path, key; /* all: from "${" to "}" */
};

struct asking {
	const struct conf_providers *from;
	const struct place *p;
	struct conf_notes *notes;
	const char *where;
	struct rk_arena *a;
};

static const char *
zero_ended(struct rk_arena *a, struct rk_str s)
{
	const char *text = rk_arena_print(a, "%.*s", (int)rk_max(s.len, 0), s.len > 0 ? s.at : "").at;

	return text != NULL ? text : "";
}

/* config.providers.NAME.REST */
static const char *
param(const struct asking *q, const char *rest)
{
	return q->from->get(q->from->arg,
	    zero_ended(q->a, rk_arena_print(q->a, "config.providers.%.*s.%s", q->p->name.len, q->p->name.at, rest)));
}

/* --- paths that a provider may read */

/* The path without "..": Kafka compares what is written, not where links lead. */
static const char *
plain(const struct asking *q, const char *path)
{
	size_t room = strlen(q->from->world->folder) + strlen(path) + 3, n = 0;
	char *full = rk_arena_raw(q->a, room), *to = rk_arena_raw(q->a, room);

	if (full == NULL || to == NULL)
		return "/";
	conf_absolute(q->from->world, path, full);
	for (const char *p = full; *p == '/' && p[1] != '\0';) {
		size_t len = 1 + strcspn(p + 1, "/");
		if (len == 3 && p[1] == '.' && p[2] == '.') {
			while (n > 0 && to[--n] != '/')
				;
		} else {
			memcpy(to + n, p, len);
			n += len;
		}
		p += len;
	}
	to[n] = '\0';
	return n == 0 ? "/" : to;
}

static bool
lies_in(const char *path, const char *folder)
{
	size_t n = strcmp(folder, "/") == 0 ? 0 : strlen(folder);

	return strncmp(path, folder, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* 1: it may; 0: it may not; -1: the list itself is wrong, said. */
static int
may_read(const struct asking *q, const char *path)
{
	const struct conf_world *w = q->from->world;
	struct rk_str rest = rk_str_of(param(q, "param.allowed.paths")), one;
	int may = rest.len <= 0;

	while (rest.len > 0 && conf_cut(&rest, ',', &one)) {
		const char *folder = zero_ended(q->a, one);
		if (folder[0] != '/' || !w->exists(w->arg, folder)) {
			conf_say(q->notes, RK_ERROR, q->where, "config.providers.%.*s.param.allowed.paths: Path %s %s",
			    q->p->name.len, q->p->name.at, folder, folder[0] != '/' ? "is not absolute" : "does not exist");
			return -1;
		}
		may = may || lies_in(plain(q, path), plain(q, folder));
	}
	return may;
}

/* --- the providers: a value in *out, else null and why; false: a failure, said */

static bool
from_file(const struct asking *q, const char *path, struct rk_str *text)
{
	const struct conf_world *w = q->from->world;
	struct rk_str why = RK_STR_NULL;

	*text = w->file(w->arg, path, q->a, &why);
	if (text->len < 0)
		conf_say(q->notes, RK_ERROR, q->where, "%.*s has no value: Could not read %.*s", q->p->all.len, q->p->all.at,
		    (int)rk_max(why.len, 0), why.at);
	return text->len >= 0;
}

struct wanted {
	struct rk_str key, value;
	struct rk_arena *a;
};

static void
look(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	struct wanted *w = arg;

	(void)line;
	if (rk_str_eq(key, w->key))
		w->value = rk_arena_str(w->a, value);
}

static bool
file(const struct asking *q, struct rk_str *out, const char **why)
{
	struct wanted w = {q->p->key, RK_STR_NULL, q->a};
	const char *path = zero_ended(q->a, q->p->path);
	struct rk_str text;
	uint32_t bad;
	int may = q->p->path.len > 0 ? may_read(q, path) : 1;

	*why = q->p->path.len <= 0 ? "the placeholder has no file path" : "the file is not in allowed.paths";
	if (may <= 0 || q->p->path.len <= 0)
		return may >= 0;
	if (!from_file(q, path, &text))
		return false;
	if (!conf_properties(text, q->a, look, &w, &bad)) {
		conf_say(q->notes, RK_ERROR, q->where, "%s:%" PRIu32 ": Malformed \\uxxxx encoding.", path, bad);
		return false;
	}
	*why = "the key is not in the file";
	*out = w.value;
	return true;
}

static bool
directory(const struct asking *q, struct rk_str *out, const char **why)
{
	const struct conf_world *w = q->from->world;
	const char *path = zero_ended(q->a, q->p->path), *key = zero_ended(q->a, q->p->key);
	int may = q->p->path.len > 0 ? may_read(q, path) : 1;
	const char *all = zero_ended(q->a, rk_arena_print(q->a, "%s/%s", path, key));

	*why = q->p->path.len <= 0 ? "the placeholder has no directory path" : "the directory is not in allowed.paths";
	if (may <= 0 || q->p->path.len <= 0)
		return may >= 0;
	*why = "the file is not in the directory";
	if (key[0] == '\0' || strchr(key, '/') != NULL || !w->exists(w->arg, all))
		return true;
	return from_file(q, all, out);
}

static bool
environment(const struct asking *q, struct rk_str *out, const char **why)
{
	const struct conf_world *w = q->from->world;
	const char *pattern = param(q, "param.allowlist.pattern"), *key = zero_ended(q->a, q->p->key);
	struct rk_str wrong = RK_STR_NULL;

	if (q->p->path.len > 0) {
		conf_say(q->notes, RK_ERROR, q->where, "%.*s: Path is not supported for EnvVarConfigProvider, invalid value '%.*s'",
		    q->p->all.len, q->p->all.at, q->p->path.len, q->p->path.at);
		return false;
	}
	*why = "the variable name does not match allowlist.pattern";
	bool may = pattern == NULL || w->matches(w->arg, pattern, key, q->a, &wrong);
	if (wrong.len >= 0) {
		conf_say(q->notes, RK_ERROR, q->where, "config.providers.%.*s.param.allowlist.pattern=%s: %.*s", q->p->name.len,
		    q->p->name.at, pattern, wrong.len, wrong.at);
		return false;
	}
	if (may) {
		*why = "the environment variable is not set";
		*out = rk_str_of(w->variable(w->arg, key));
	}
	return true;
}

static bool
ask(const struct asking *q, struct rk_str *out, const char **why)
{
	static const struct {
		const char *name;
		bool (*get)(const struct asking *, struct rk_str *, const char **);
	} known[] = {{"FileConfigProvider", file}, {"DirectoryConfigProvider", directory},
	    {"EnvVarConfigProvider", environment}};
	struct rk_str rest = rk_str_of(q->from->get(q->from->arg, "config.providers")), one;
	bool named = false;

	while (!named && rest.len > 0 && conf_cut(&rest, ',', &one))
		named = rk_str_eq(one, q->p->name);
	const char *class = named ? param(q, "class") : NULL;
	*why = named ? "config.providers.NAME.class is not set for the "
	    "provider" : "the provider is not listed in config.providers";
	if (class == NULL)
		return true;
	for (size_t i = 0; i < rk_countof(known); i++)
		if (strncmp(class, package, sizeof package - 1) == 0 && strcmp(class + sizeof package - 1, known[i].name) == 0)
			return known[i].get(q, out, why);
	conf_say(q->notes, RK_ERROR, q->where,
	    "Invalid value %s for configuration config.providers.%.*s.class: Could not load config provider class; the "
	    "supported classes are FileConfigProvider, DirectoryConfigProvider and EnvVarConfigProvider in %.*s",
	    class, q->p->name.len, q->p->name.at, (int)sizeof package - 2, package);
	return false;
}

/* --- the text around them */

/* The next placeholder from *at on; *at is then behind it. */
static bool
next(struct rk_str text, int32_t *at, struct place *p)
{
	for (; *at + 1 < text.len; ++*at) {
		if (text.at[*at] != '$' || text.at[*at + 1] != '{')
			continue;
		const char *from = text.at + *at + 2, *to = memchr(from, '}', (size_t)(text.at + text.len - from));
		if (to == NULL)
			return false;
		const char *colon = memchr(from, ':', (size_t)(to - from));
		if (colon == NULL) {
			*at = (int32_t)(to - text.at);
			continue;
		}
		const char *second = memchr(colon + 1, ':', (size_t)(to - colon - 1));
		const char *key = second != NULL ? second + 1 : colon + 1;
		p->all = (struct rk_str){from - 2, (int32_t)(to + 1 - from + 2)};
		p->name = (struct rk_str){from, (int32_t)(colon - from)};
		p->path = (struct rk_str){colon + 1, second != NULL ? (int32_t)(second - colon - 1) : 0};
		p->key = (struct rk_str){key, (int32_t)(to - key)};
		*at = (int32_t)(to + 1 - text.at);
		return true;
	}
	return false;
}

bool
conf_has_placeholder(struct rk_str text)
{
	struct place p;

	return next(text, &(int32_t){ 0 }, &p);
}

static struct rk_str
provide(const struct conf_providers *from, struct rk_str text, const char *where, struct conf_notes *notes, bool all)
{
	struct rk_arena *a = notes->arena;
	struct rk_str out = rk_lit("");
	struct place p;
	int32_t at = 0, done = 0;
	bool any = false;

	rk_assert(text.len >= 0);
	while (from->world != NULL && next(text, &at, &p)) {
		struct asking q = {from, &p, notes, where, a};
		struct rk_str value = RK_STR_NULL;
		const char *why = NULL;
		if (!ask(&q, &value, &why))
			return RK_STR_NULL;
		if (value.len < 0 && all) {
			conf_say(notes, RK_ERROR, where, "%.*s has no value: %s", p.all.len, p.all.at, why);
			return RK_STR_NULL;
		}
		if (value.len < 0) {
			conf_say(notes, RK_WARN, where, "%.*s is not resolved and is used literally: %s",
			    p.all.len, p.all.at, why);
			continue;
		}
		int32_t before = (int32_t)(p.all.at - text.at) - done;
		out = rk_arena_print(a, "%.*s%.*s%.*s", (int)rk_max(out.len, 0), out.at, before, text.at + done, value.len, value.at);
		done = at;
		any = true;
	}
	if (!any)
		return text;
	out = rk_arena_print(a, "%.*s%.*s", (int)rk_max(out.len, 0), out.at, text.len - done, text.at + done);
	if (out.len < 0)
		conf_say(notes, RK_ERROR, where, "the value is too long after its placeholders are resolved");
	return out;
}

struct rk_str
conf_provide(const struct conf_providers *from, struct rk_str text, const char *where, struct conf_notes *notes)
{
	return provide(from, text, where, notes, false);
}

struct rk_str
conf_provide_all(const struct conf_providers *from, struct rk_str text, struct conf_notes *notes)
{
	return provide(from, text, NULL, notes, true);
}
