/* jaas_file.c - finds and reads the JAAS file as a JVM does: -Djava.security.auth.login.config in KAFKA_OPTS. */
#include "base/formats/jaas.h"
#include "src/config/inside.h"
#include "src/config/jaas.h"

enum { EXPANDED_MAX = 4 << 20 }; /* bytes that ${...} may add to one file */

static const char space[] = " \t\r\n";

/* Kafka's scripts split the variable at white space and interpret no quotes. Quotes around a whole option are
 * dropped all the same, because the JVM would not start with them. */
struct rk_str
conf_java_property(const char *options, const char *name)
{
	struct rk_str found = RK_STR_NULL;
	int32_t len = (int32_t)strlen(name);

	for (const char *p = options; p != NULL && *(p += strspn(p, space)) != '\0';) {
		struct rk_str word = { p, (int32_t)strcspn(p, space) };
		p += word.len;
		if (word.at[0] == '"' || word.at[0] == '\'')
			word = (struct rk_str){ word.at + 1, word.len - 1 - (word.len > 1 && p[-1] == word.at[0]) };
		if (word.len < len + 2 || memcmp(word.at, "-D", 2) != 0 || memcmp(word.at + 2, name, (size_t)len) != 0)
			continue;
		if (word.len == len + 2)
			found = rk_lit("");
		else if (word.at[len + 2] == '=')
			found = (struct rk_str){ word.at + len + 3, word.len - len - 3 };
	}
	return found;
}

struct reading {
	const struct conf_world *world;
	struct rk_arena *arena;
	struct conf_jaas_file *file;
	const char *options;
	int64_t expanded; /* bytes */
};

static struct rk_str
property(const struct reading *r, struct rk_str name)
{
	const struct conf_world *w = r->world;
	char text[256];

	if (name.len >= (int32_t)sizeof text)
		return RK_STR_NULL;
	struct rk_str value = conf_java_property(r->options, rk_str_copy(text, sizeof text, name));
	if (value.len >= 0)
		return value;
	return rk_str_of(rk_str_is(name, "/") || rk_str_is(name, "file.separator") ? "/"
		: rk_str_is(name, "path.separator") ? ":"
		: rk_str_is(name, "user.dir") ? w->folder
		: rk_str_is(name, "user.home") ? w->variable(w->arg, "HOME")
		: rk_str_is(name, "user.name") ? w->variable(w->arg, "USER") : NULL);
}

/* Replaces each ${name}; ${{...}} and an unclosed ${ stay. Returns the length, and writes the text if to is not NULL.
 * -1: the property *undefined is not set. */
static int64_t
substitute(const struct reading *r, struct rk_str s, char *to, struct rk_str *undefined)
{
	int64_t len = 0;

	while (s.len > 0) {
		const char *first = memmem(s.at, (size_t)s.len, "${", 2), *end = s.at + s.len;
		bool twice = first != NULL && first + 2 < end && first[2] == '{';
		const char *last = first == NULL ? NULL : memmem(first + 2, (size_t)(end - first - 2), "}}", twice ? 2 : 1);
		const char *next = last == NULL ? end : last + (twice ? 2 : 1);
		struct rk_str kept = { s.at, (int32_t)((last == NULL || twice ? next : first) - s.at) }, value = rk_lit("");
		if (last != NULL && !twice) {
			*undefined = (struct rk_str){ first + 2, (int32_t)(last - first - 2) };
			if ((value = property(r, *undefined)).len < 0)
				return -1;
		}
		if (to != NULL)
			memcpy(mempcpy(to + len, kept.at, (size_t)kept.len), value.at, (size_t)value.len);
		len += kept.len + value.len;
		s = (struct rk_str){ next, (int32_t)(end - next) };
	}
	return len;
}

/* Null: *why tells, or the arena is full. */
static struct rk_str
expand(struct reading *r, struct rk_str s, struct rk_str *why)
{
	struct rk_str name;

	if (s.len <= 0 || memmem(s.at, (size_t)s.len, "${", 2) == NULL)
		return s;
	int64_t len = substitute(r, s, NULL, &name);
	r->expanded += rk_max(len, 0);
	if (len < 0) {
		*why = rk_arena_print(r->arena, "the system property in ${%.*s} is not set: add -D%.*s=VALUE to KAFKA_OPTS",
		    (int)rk_min(name.len, 100), name.at, (int)rk_min(name.len, 100), name.at);
	} else if (len == 0) {
		*why = rk_lit("the value is empty after its system properties are expanded");
	} else if (r->expanded > EXPANDED_MAX) {
		*why = rk_lit("the values are larger than 4 MiB after their system properties are expanded");
	} else {
		char *to = rk_arena_get(r->arena, (size_t)len + 1, 1);
		if (to != NULL)
			return (struct rk_str){ to, (int32_t)substitute(r, s, to, &name) };
	}
	return RK_STR_NULL;
}

/* --- the path */

static const char *
percent_decoded(const char *s, struct rk_arena *a)
{
	char *all = rk_arena_get(a, strlen(s) + 1, 1), *to = all;

	for (; all != NULL && *s != '\0'; s++) {
		char hex[3] = { s[1], s[1] == '\0' ? '\0' : s[2], '\0' };
		bool escape = *s == '%' && strspn(hex, "0123456789abcdefABCDEF") == 2;
		*to++ = escape ? (char)strtol(hex, NULL, 16) : *s;
		s += escape ? 2 : 0;
	}
	return all;
}

/* A path, or a file: URL. Java also opens file://etc/x as /etc/x, and falls back to the URL's path undecoded. */
static const char *
path_of(const struct reading *r, const char *name)
{
	if (strncasecmp(name, "file:", 5) != 0)
		return name;
	name += strncasecmp(name + 5, "//localhost/", 12) == 0 ? 16 : 5;
	while (name[0] == '/' && name[1] == '/')
		name++;
	const char *decoded = percent_decoded(name, r->arena);
	bool literal = decoded == NULL
	    || (!r->world->exists(r->world->arg, decoded) && r->world->exists(r->world->arg, name));
	return literal ? name : decoded;
}

static bool
open_file(struct reading *r, struct rk_str name)
{
	struct conf_jaas_file *f = r->file;
	struct rk_str why = rk_lit("out of memory");

	while (name.len > 0 && strchr("=\"'", name.at[0]) != NULL) /* a second equals sign: no other file counts */
		name = (struct rk_str){ name.at + 1, name.len - 1 };
	while (name.len > 0 && strchr("\"'", name.at[name.len - 1]) != NULL)
		name.len--;
	f->path = "-Djava.security.auth.login.config";
	name = rk_arena_str(r->arena, expand(r, name, &why));
	if (name.len == 0)
		why = rk_lit("the path is empty");
	if (name.len > 0 && (strncasecmp(name.at, "http:", 5) == 0 || strncasecmp(name.at, "https:", 6) == 0
		|| strncasecmp(name.at, "jar:", 4) == 0 || strncasecmp(name.at, "ftp:", 4) == 0)) {
		why = rk_lit("only a path or a file: URL is supported");
		name.len = 0;
	}
	if (name.len <= 0) {
		f->error = rk_arena_print(r->arena, "%s: %.*s", f->path, why.len, why.at);
		return false;
	}
	f->path = path_of(r, name.at);
	f->text = r->world->file(r->world->arg, f->path, r->arena, &f->error);
	return f->text.len >= 0;
}

/* --- the contents */

static bool
fail(const struct reading *r, int32_t pos, struct rk_str why)
{
	uint32_t line, column;

	rk_jaas_place(r->file->text, pos, &line, &column);
	r->file->error = rk_arena_print(r->arena, "%s, line %" PRIu32 ", column %" PRIu32 ": %.*s", r->file->path, line,
	    column, (int)rk_max(why.len, 0), why.at);
	return false;
}

static bool
add_section(const struct reading *r, const struct rk_jaas_token *name)
{
	struct conf_jaas_section *s = rk_arena_get(r->arena, 1, sizeof *s);
	uint32_t count = 1;

	if (s == NULL)
		return false;
	*s = (struct conf_jaas_section){ .next = r->file->sections, .name = rk_jaas_text(name, r->arena) };
	r->file->sections = s;
	for (const struct conf_jaas_section *other = s->next; other != NULL; other = other->next, count++)
		if (rk_str_eq(other->name, s->name))
			return fail(r, name->pos, rk_lit("an earlier section has the same name: put the login modules into one"));
	return count <= CONF_JAAS_SECTIONS || fail(r, name->pos, rk_lit("there are more than 1000 sections"));
}

/* Returns where the module's first option goes; NULL: the arena is full. */
static struct conf_jaas_option **
add_module(const struct reading *r, const struct rk_jaas_token *class)
{
	struct conf_jaas_module *m = rk_arena_get(r->arena, 1, sizeof *m);

	if (m == NULL)
		return NULL;
	*m = (struct conf_jaas_module){ .earlier = r->file->sections->last, .class_name = rk_jaas_text(class, r->arena),
		.pos = class->pos };
	m->class = conf_jaas_class_of(m->class_name);
	r->file->sections->last = m;
	return &m->options;
}

/* Returns where the next option goes; NULL: an error. */
static struct conf_jaas_option **
add_option(struct reading *r, const struct rk_jaas *j, struct conf_jaas_option **at)
{
	struct conf_jaas_option *o = *at = rk_arena_get(r->arena, 1, sizeof *o);
	struct rk_str why = RK_STR_NULL;

	if (o == NULL)
		return NULL;
	o->name = rk_jaas_text(&j->name, r->arena);
	o->value = expand(r, rk_jaas_text(&j->value, r->arena), &why);
	return o->value.len >= 0 || fail(r, j->value.pos, why) ? &o->next : NULL;
}

static bool
parse(struct reading *r)
{
	struct conf_jaas_option **next = NULL;
	struct rk_jaas j;
	bool good = true;

	rk_jaas_begin(&j, r->file->text, RK_JAAS_FILE);
	for (enum rk_jaas_event e; good && (e = rk_jaas_next(&j)) != RK_JAAS_END;)
		if (e == RK_JAAS_ERROR)
			good = fail(r, j.error_pos, rk_str_of(j.error));
		else if (e == RK_JAAS_SECTION)
			good = add_section(r, &j.name);
		else
			good = (next = e == RK_JAAS_MODULE ? add_module(r, &j.name) : add_option(r, &j, next)) != NULL;
	return good;
}

bool
conf_jaas_read(const struct conf_world *w, struct rk_arena *a, struct conf_jaas_file *f)
{
	*f = (struct conf_jaas_file){ .text = RK_STR_NULL, .error = RK_STR_NULL };
	struct reading r = { w, a, f, w == NULL || w->variable == NULL ? NULL : w->variable(w->arg, "KAFKA_OPTS"), 0 };
	struct rk_str name = conf_java_property(r.options, "java.security.auth.login.config");

	bool good = name.len < 0 || (open_file(&r, name) && parse(&r));
	if (a->over)
		f->error = rk_lit("out of memory");
	rk_assert(good || f->error.len > 0);
	return good && !a->over;
}
