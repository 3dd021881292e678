/* regex.c - regular expressions in the options of commands; src/access/authn/regex.h does the work. */
#include "src/access/authn/regex.h"
#include "src/access/authn/regex_java.h"
#include "src/cmd/cmd.h"

/* A struct cmd_regex is a struct access_regex. */
struct cmd_regex *
cmd_regex_new(const char *pattern, char *why, size_t why_size)
{
	struct rk_str error = RK_STR_NULL;
	struct rk_arena a;

	if (access_regex_has_posix_class(pattern)) {
		rk_str_copy(why, why_size, rk_lit(ACCESS_REGEX_POSIX_CLASS));
		return NULL;
	}
	rk_arena_init(&a, 1 << 20);
	struct access_regex *r = access_regex_new(rk_str_of(pattern), &a, &error);
	if (r == NULL)
		rk_str_copy(why, why_size, error);
	rk_arena_free(&a);
	return (struct cmd_regex *)r;
}

struct cmd_regex *
cmd_regex_topics(const char *pattern, char *why, size_t why_size)
{
	char *p = rk_mem_get(strlen(pattern) + 1), *t = p;
	struct cmd_regex *r;

	for (bool count = false; *pattern != 0; pattern++) { /* a{2,3}: that comma is the expression's */
		count = *pattern == '{' || (count && *pattern != '}');
		if (*pattern != ' ')
			*t++ = *pattern == ',' && !count ? '|' : *pattern;
	}
	while (t > p && (t[-1] == '"' || t[-1] == '\''))
		*--t = 0;
	r = cmd_regex_new(p + strspn(p, "\"'"), why, why_size);
	rk_mem_put(p);
	return r;
}

bool
cmd_regex_is(const struct cmd_regex *r, struct rk_str s)
{
	return s.len >= 0 && access_regex_whole((const struct access_regex *)r, s) == ACCESS_MATCHES;
}

void
cmd_regex_free(struct cmd_regex *r)
{
	access_regex_free((struct access_regex *)r);
}
