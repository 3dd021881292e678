/* local.c - rules that make users' names of Kerberos principals. */
#include "src/access/authn/local.h"
#include "base/mem.h"
#include "src/access/authn/regex.h"

enum { RULES_MAX = 256, PARTS_MAX = 2 };

struct rule {
	int64_t parts;       /* of the principal, without the realm; -1: this is DEFAULT */
	struct rk_str format;
	struct access_regex *match, *from; /* NULL: any text will do; it stays as it is */
	struct rk_str to;
	bool all;     /* every place where from matches, not the first alone */
	char letters; /* L, U, or 0: as they are */
};

struct access_locals {
	char *text; /* our copy */
	struct rule rule[RULES_MAX];
	uint32_t count;
};

/* --- reading the rules */

struct reader {
	struct rk_str rest; /* of one rule */
	struct rk_arena *arena;
	struct rk_str *why;
};

static bool
regex(struct reader *r, struct rk_str pattern, struct access_regex **to)
{
	*to = access_regex_new(pattern, r->arena, r->why);
	return *to != NULL;
}

/* [N:FORMAT] */
static bool
read_format(struct reader *r, struct rule *to)
{
	struct rk_str number;

	if (!rk_str_skip(&r->rest, rk_lit("[")) || !rk_str_cut(&r->rest, ':', &number)
	    || !rk_str_cut(&r->rest, ']', &to->format))
		return false;
	for (int32_t i = 0; i < number.len; i++)
		if (number.at[i] < '0' || number.at[i] > '9')
			return false;
	return number.len > 0 && rk_str_int(number, &to->parts) && to->parts <= INT32_MAX;
}

/* Behind "RULE:". False without a why: it is no rule. */
static bool
read_rule(struct reader *r, struct rule *to)
{
	struct rk_str ahead, match, from;

	if (!read_format(r, to))
		return false;
	ahead = r->rest;
	if (rk_str_skip(&ahead, rk_lit("(")) && rk_str_cut(&ahead, ')', &match)) {
		if (!regex(r, match, &to->match))
			return false;
		r->rest = ahead;
	}
	ahead = r->rest;
	if (rk_str_skip(&ahead, rk_lit("s/")) && rk_str_cut(&ahead, '/', &from) && rk_str_cut(&ahead, '/', &to->to)) {
		if (!regex(r, from, &to->from))
			return false;
		to->all = rk_str_skip(&ahead, rk_lit("g"));
		r->rest = ahead;
	}
	(void)rk_str_skip(&r->rest, rk_lit("/"));
	to->letters = rk_str_skip(&r->rest, rk_lit("L")) ? 'L' : rk_str_skip(&r->rest, rk_lit("U")) ? 'U' : 0;
	return r->rest.len == 0;
}

static bool
read_one(struct access_locals *l, struct rk_str text, struct rk_arena *a, struct rk_str *why)
{
	struct reader r = { text, a, why };
	struct rule *to = &l->rule[l->count];

	*why = RK_STR_NULL;
	if (l->count == RULES_MAX) {
		*why = rk_lit("there are more than 256 rules");
		return false;
	}
	l->count++; /* what it has is freed with the others */
	to->parts = -1;
	if ((rk_str_skip(&r.rest, rk_lit("DEFAULT")) && r.rest.len == 0)
	    || (rk_str_skip(&r.rest, rk_lit("RULE:")) && read_rule(&r, to)))
		return true;
	if (why->len < 0)
		*why = rk_arena_print(a, "\"%.*s\" is not a valid rule: expected DEFAULT or "
		    "RULE:[parts:format](expression)s/from/to/, with commas between rules", text.len, text.at);
	return false;
}

struct access_locals *
access_locals_new(struct rk_str rules, struct rk_arena *a, struct rk_str *why)
{
	struct access_locals *l = rk_new(struct access_locals);
	struct rk_str one, rest;

	rk_assert(a != NULL && why != NULL);
	l->text = rk_mem_str(rules.at, (size_t)rk_max(rules.len, 0));
	rest = rk_str_trim((struct rk_str){ l->text, rk_max(rules.len, 0) });
	for (bool more = rest.len > 0; more;) {
		more = rk_str_cut(&rest, ',', &one);
		if (read_one(l, rk_str_trim(more ? one : rest), a, why))
			continue;
		access_locals_free(l);
		return NULL;
	}
	return l;
}

void
access_locals_free(struct access_locals *l)
{
	if (l == NULL)
		return;
	for (uint32_t i = 0; i < l->count; i++) {
		access_regex_free(l->rule[i].match);
		access_regex_free(l->rule[i].from);
	}
	rk_mem_put(l->text);
	rk_mem_put(l);
}

/* --- a name */

struct principal {
	struct rk_str part[1 + PARTS_MAX]; /* the realm first */
	int32_t parts;                     /* without it */
};

/* name@REALM or name/host@REALM, with no further / and @. */
static bool
split(struct rk_str s, struct principal *p)
{
	struct rk_str name, first;

	if (!rk_str_cut(&s, '@', &name))
		return false;
	*p = (struct principal){ { s, name, RK_STR_NULL }, 1 };
	if (rk_str_cut(&name, '/', &first))
		*p = (struct principal){ { s, first, name }, 2 };
	for (int32_t i = 0; i <= p->parts; i++)
		for (int32_t j = 0; j < p->part[i].len; j++)
			if (p->part[i].at[j] == '/' || p->part[i].at[j] == '@')
				return false;
	return true;
}

/* The text that a rule's format makes of a principal; null: it names a part that there is not. */
static struct rk_str
fill(struct rk_str format, const struct principal *p, struct rk_arena *a)
{
	struct rk_str text = rk_lit(""), plain;
	int64_t n;

	while (rk_str_cut(&format, '$', &plain)) {
		int32_t digits = 0;
		while (digits < format.len && format.at[digits] >= '0' && format.at[digits] <= '9')
			digits++;
		if (digits == 0 || !rk_str_int((struct rk_str){ format.at, digits }, &n) || n > p->parts)
			return RK_STR_NULL;
		text = rk_arena_print(a, "%.*s%.*s%.*s", text.len, text.at, plain.len, plain.at, p->part[n].len, p->part[n].at);
		if (text.len < 0)
			return text;
		format = (struct rk_str){ format.at + digits, format.len - digits };
	}
	return rk_arena_print(a, "%.*s%.*s", text.len, text.at, format.len, format.at);
}

/* False: it does not apply. True with null: it does, and there is no name: another rule might give one that is not the
 * client's. */
static bool
by_rule(const struct rule *r, const struct principal *p, struct rk_str realm, struct rk_arena *a, struct rk_str *name)
{
	*name = RK_STR_NULL;
	if (r->parts < 0) {
		*name = p->part[1];
		return rk_str_eq(p->part[0], realm);
	}
	if (r->parts != p->parts)
		return false;
	struct rk_str text = fill(r->format, p, a);
	if (text.len < 0)
		return true;
	enum access_match m = r->match == NULL ? ACCESS_MATCHES : access_regex_whole(r->match, text);
	if (m != ACCESS_MATCHES)
		return m != ACCESS_DIFFERS;
	if (r->from != NULL)
		text = access_regex_replace(r->from, text, r->to, r->all, a);
	if (text.len < 0 || (text.len > 0 && (memchr(text.at, '/', (size_t)text.len) != NULL
	    || memchr(text.at, '@', (size_t)text.len) != NULL)))
		return true;
	*name = access_letters(text, r->letters, a);
	return true;
}

struct rk_str
access_local_user(const struct access_locals *l, struct rk_str principal, struct rk_str default_realm,
    struct rk_arena *a)
{
	struct principal p;
	struct rk_str name;

	rk_assert(principal.len >= 0);
	if (principal.len == 0 || memchr(principal.at, '@', (size_t)principal.len) == NULL)
		return rk_arena_str(a, principal); /* it is a name already */
	if (!split(principal, &p))
		return RK_STR_NULL;
	for (uint32_t i = 0; i < l->count; i++)
		if (by_rule(&l->rule[i], &p, default_realm, a, &name))
			return name.len < 0 ? name : rk_arena_str(a, name);
	return RK_STR_NULL;
}
