/* subject.c - rules that make users' names of certificates' subjects. */
#include "base/mem.h"
#include "src/access/authn/regex.h"
#include "src/access/authn/subject.h"

enum { RULES_MAX = 256 };

struct rule {
	struct access_regex *regex; /* NULL: the whole subject is the name */
	struct rk_str name;         /* in the text */
	char letters;               /* L, U, or 0: as they are */
};

struct access_subjects {
	char *text; /* our copy */
	struct rule rule[RULES_MAX];
	uint32_t count;
};

static bool
blank(char c)
{
	return (unsigned char)c <= ' ';
}

/* --- reading the rules */

struct reader {
	const char *at, *end;
	struct rk_arena *arena;
	struct rk_str *why;
};

/* Up to the next slash, over which at moves; false: there is none. */
static bool
part(struct reader *r, struct rk_str *to)
{
	const char *from = r->at;

	while (r->at < r->end && *r->at != '/')
		r->at += *r->at == '\\' && r->at + 1 < r->end ? 2 : 1;
	if (r->at >= r->end)
		return false;
	*to = (struct rk_str){ from, (int32_t)(r->at - from) };
	r->at++;
	return true;
}

/* Behind "RULE:". */
static bool
read_rule(struct reader *r, struct rule *to)
{
	struct rk_str pattern;

	if (!part(r, &pattern) || !part(r, &to->name)) {
		*r->why = rk_lit("a slash is missing: expected RULE:expression/name/, optionally followed by L or U");
		return false;
	}
	to->regex = access_regex_new(pattern, r->arena, r->why);
	if (to->regex == NULL)
		return false;
	if (r->at < r->end && (*r->at == 'L' || *r->at == 'U'))
		to->letters = *r->at++;
	return true;
}

/* One rule and the comma behind it. */
static bool
read_one(struct reader *r, struct access_subjects *s)
{
	struct rule *to = &s->rule[s->count];
	const char *from = r->at;

	if (s->count == RULES_MAX) {
		*r->why = rk_lit("there are more than 256 rules");
		return false;
	}
	if (*r->at != ',') {
		s->count++; /* what it has is freed with the others */
		if (r->end - r->at >= 7 && memcmp(r->at, "DEFAULT", 7) == 0)
			r->at += 7;
		else if (r->end - r->at >= 5 && memcmp(r->at, "RULE:", 5) == 0) {
			r->at += 5;
			if (!read_rule(r, to))
				return false;
		}
	}
	while (r->at < r->end && blank(*r->at))
		r->at++;
	if (r->at == r->end || *r->at == ',') {
		r->at += r->at < r->end;
		return true;
	}
	*r->why = rk_arena_print(r->arena, "%.*s is not a valid rule: expected DEFAULT or RULE:expression/name/, with commas "
	    "between rules", (int)(r->end - from), from);
	return false;
}

struct access_subjects *
access_subjects_new(struct rk_str rules, struct rk_arena *a, struct rk_str *why)
{
	struct access_subjects *s = rk_new(struct access_subjects);

	rk_assert(a != NULL && why != NULL);
	s->text = rk_mem_str(rules.at, (size_t)rk_max(rules.len, 0));
	struct reader r = { s->text, s->text + rk_max(rules.len, 0), a, why };
	for (;;) {
		while (r.at < r.end && blank(*r.at))
			r.at++;
		if (r.at == r.end)
			return s;
		if (!read_one(&r, s)) {
			access_subjects_free(s);
			return NULL;
		}
	}
}

void
access_subjects_free(struct access_subjects *s)
{
	if (s == NULL)
		return;
	for (uint32_t i = 0; i < s->count; i++)
		access_regex_free(s->rule[i].regex);
	rk_mem_put(s->text);
	rk_mem_put(s);
}

/* --- a name */

/* False: it does not match. True with null: it does, or memory or steps ran short, and there is no name: another rule
 * might give one that is not the client's. */
static bool
by_rule(const struct rule *r, struct rk_str subject, struct rk_arena *a, struct rk_str *name)
{
	enum access_match m = access_regex_whole(r->regex, subject);

	*name = RK_STR_NULL;
	if (m == ACCESS_MATCHES)
		*name = access_regex_replace(r->regex, subject, r->name, true, a);
	if (name->len >= 0)
		*name = access_letters(*name, r->letters, a);
	return m != ACCESS_DIFFERS;
}

struct rk_str
access_subject_user(const struct access_subjects *s, struct rk_str subject, struct rk_arena *a)
{
	struct rk_str name = RK_STR_NULL;

	rk_assert(subject.len >= 0 && subject.at != NULL);
	for (uint32_t i = 0; i < s->count; i++) {
		if (s->rule[i].regex == NULL)
			return rk_arena_str(a, subject);
		if (by_rule(&s->rule[i], subject, a, &name))
			return name;
	}
	return RK_STR_NULL;
}
