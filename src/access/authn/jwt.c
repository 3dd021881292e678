/* jwt.c - a token's parts and its claims. */
#include "src/access/authn/jwt.h"
#include "base/formats/base64.h"

static const char no_memory[] = "the token is too long";

static bool
wrong(const char **why, struct rk_str text)
{
	*why = text.len < 0 ? no_memory : text.at;
	return false;
}

/* --- its form */

bool
access_jwt_read(struct rk_str token, struct rk_arena *a, struct access_jwt *j, const char **why)
{
	struct rk_str part[3];
	int32_t from = 0, n = 0;

	for (int32_t i = 0; i <= token.len; i++)
		if (i == token.len || token.at[i] == '.') {
			if (n == 3 || i == from)
				break;
			part[n++] = (struct rk_str){ token.at + from, i - from };
			from = i + 1;
		}
	if (n != 3 || from != token.len + 1)
		return wrong(why, rk_lit("the token is not a signed JWT (three parts separated by dots)"));
	const char *odd = "invalid base64";
	struct rk_str head = rk_unbase64_url(part[0], a), claims = rk_unbase64_url(part[1], a);
	const struct rk_json *h = head.len < 0 ? NULL : rk_json_read(head, a, &odd);
	if (h == NULL || h->kind != RK_JSON_OBJECT)
		return wrong(why, rk_arena_print(a, "the token's header cannot be parsed: %s",
		    h == NULL ? odd : "not a JSON object"));
	odd = "invalid base64";
	j->claims = claims.len < 0 ? NULL : rk_json_read(claims, a, &odd);
	if (j->claims == NULL || j->claims->kind != RK_JSON_OBJECT)
		return wrong(why, rk_arena_print(a, "the token's claims cannot be parsed: %s",
		    j->claims == NULL ? odd : "not a JSON object"));
	if (rk_json_get(h, "crit") != NULL)
		return wrong(why, rk_lit("the token has a crit header, which is not supported"));
	j->alg = rk_json_text(h, "alg");
	j->kid = rk_json_text(h, "kid");
	j->text = (struct rk_str){ token.at, part[0].len + 1 + part[1].len };
	j->signature = rk_unbase64_url(part[2], a);
	return !a->over || wrong(why, RK_STR_NULL);
}

/* --- its claims */

/* Is it one of "one,another"? */
static bool
listed(const char *list, struct rk_str word)
{
	for (const char *at = list; at != NULL && *at != 0;) {
		size_t n = strcspn(at, ",");
		if (rk_str_eq(rk_str_trim((struct rk_str){ at, (int32_t)n }), word))
			return true;
		at += n + (at[n] == ',');
	}
	return false;
}

static bool
for_us(const struct rk_json *claims, const struct access_jwt_rules *r, struct rk_arena *a, const char **why)
{
	static const char key[] = "sasl.oauthbearer.expected.audience";
	const struct rk_json *aud = rk_json_get(claims, "aud");
	bool any = r->audience == NULL || r->audience[0] == 0, list = aud != NULL && aud->kind == RK_JSON_ARRAY;

	if (any && (aud == NULL || r->any_audience))
		return true;
	for (const struct rk_json *one = list ? aud->first : aud; one != NULL; one = list ? one->next : NULL)
		if (one->kind == RK_JSON_STRING && listed(r->audience, one->text))
			return true;
	if (aud == NULL)
		return wrong(why, rk_arena_print(a, "the token has no audience (aud claim), but %s is %s", key, r->audience));
	struct rk_str first = list && aud->first != NULL ? aud->first->text : aud->text;
	return wrong(why, rk_arena_print(a, "the token is for the audience %.*s%s, but %s is %s", (int)rk_max(first.len, 0),
	    first.len < 0 ? "" : first.at, list && aud->count > 1 ? " and others" : "", key, any ? "empty" : r->audience));
}

static bool
issued(const struct rk_json *claims, const struct access_jwt_rules *r, struct rk_arena *a, const char **why)
{
	struct rk_str iss = rk_json_text(claims, "iss");

	return r->issuer == NULL || r->issuer[0] == 0 || rk_str_is(iss, r->issuer)
	    || wrong(why, rk_arena_print(a, "the token's issuer is %.*s, but sasl.oauthbearer.expected.issuer is %s",
	    iss.len < 0 ? 6 : iss.len, iss.len < 0 ? "absent" : iss.at, r->issuer));
}

/* A moment, in seconds; false: it is there and is none. */
static bool
moment(const struct rk_json *claims, const char *name, int64_t *s, struct rk_arena *a, const char **why)
{
	const struct rk_json *j = rk_json_get(claims, name);

	*s = INT64_MIN;
	return j == NULL || rk_json_int(j, s) || wrong(why, rk_arena_print(a, "the token's %s claim is not a number", name));
}

static bool
lasts(const struct rk_json *claims, const struct access_jwt_rules *r, int64_t now_s, int64_t *ends_s,
    struct rk_arena *a, const char **why)
{
	int64_t made, from;

	if (!moment(claims, "exp", ends_s, a, why) || !moment(claims, "iat", &made, a, why)
	    || !moment(claims, "nbf", &from, a, why))
		return false;
	if (*ends_s == INT64_MIN || (made == INT64_MIN && r->strimzi == NULL))
		return wrong(why, rk_arena_print(a, "the token has no %s claim", *ends_s == INT64_MIN ? "exp" : "iat"));
	if (now_s - r->skew_s >= *ends_s)
		return wrong(why, rk_arena_print(a, "the token expired %" PRId64 " s ago", now_s - rk_max(*ends_s, 0)));
	if (from != INT64_MIN && now_s + r->skew_s < from)
		return wrong(why, rk_arena_print(a, "the token is not valid for another %" PRId64 " s (nbf claim)", from - now_s));
	return (*ends_s >= made && *ends_s >= from && *ends_s >= 0) || wrong(why,
	    rk_lit("the token's exp claim is earlier than its iat or nbf claim"));
}

/* A text, or a list of different ones, none of them empty. */
static bool
scoped(const struct rk_json *claims, const char *name, struct rk_arena *a, const char **why)
{
	const struct rk_json *s = rk_json_get(claims, name);
	bool list = s != NULL && s->kind == RK_JSON_ARRAY, good = true;

	if (s == NULL || (s->kind != RK_JSON_STRING && !list) || (list && s->count > 1000))
		return !list || s->count <= 1000 || wrong(why, rk_lit("the token has more than 1000 scopes"));
	for (const struct rk_json *one = list ? s->first : s; one != NULL && good; one = list ? one->next : NULL) {
		struct rk_str scope = rk_str_trim(one->text);
		good = one->kind == RK_JSON_STRING && scope.len > 0;
		for (const struct rk_json *o = list ? s->first : one; good && o != one; o = o->next)
			good = !rk_str_eq(rk_str_trim(o->text), scope);
	}
	return good || wrong(why, rk_arena_print(a, "the token's %s claim has an empty or duplicate scope", name));
}

static bool
owned(const struct rk_json *claims, const char *name, struct rk_arena *a, struct rk_str *user, const char **why)
{
	*user = rk_str_trim(rk_json_text(claims, name));
	if (user->len <= 0 || memchr(user->at, 0, (size_t)user->len) != NULL)
		return wrong(why, rk_arena_print(a, "the token has no user name in its %s claim", name));
	*user = rk_arena_str(a, *user);
	return user->len > 0 || wrong(why, RK_STR_NULL);
}

static bool
identify(const struct rk_json *claims, const struct access_jwt_rules *r, struct rk_arena *a, struct rk_str *user,
    const char **why)
{
	if (r->strimzi != NULL) {
		*user = access_claims_strimzi_user(claims, r->strimzi, a, why);
		return user->len > 0;
	}
	return scoped(claims, r->scope_name == NULL ? "scope" : r->scope_name, a, why)
	    && owned(claims, r->sub_name == NULL ? "sub" : r->sub_name, a, user, why);
}

bool
access_jwt_holds(const struct access_jwt *j, const struct access_jwt_rules *r, int64_t wall_ms, struct rk_arena *a,
    struct rk_str *user, int64_t *ends_ms, const char **why)
{
	int64_t ends_s;

	if (!lasts(j->claims, r, wall_ms / 1000, &ends_s, a, why) || !for_us(j->claims, r, a, why)
	    || !issued(j->claims, r, a, why) || !identify(j->claims, r, a, user, why))
		return false;
	*ends_ms = ends_s < INT64_MAX / 1000 ? ends_s * 1000 : INT64_MAX;
	return true;
}

bool
access_jwt_look(struct rk_str token, const struct access_jwt_rules *r, struct rk_arena *a, struct rk_str *user,
    int64_t *made_ms, int64_t *ends_ms, const char **why)
{
	struct access_jwt j;
	int64_t made, ends;

	if (!access_jwt_read(token, a, &j, why) || !moment(j.claims, "exp", &ends, a, why)
	    || !moment(j.claims, "iat", &made, a, why)
	    || !owned(j.claims, r->sub_name == NULL ? "sub" : r->sub_name, a, user, why))
		return false;
	if (ends < 0)
		return wrong(why, rk_lit("the token has no exp claim"));
	*made_ms = made < 0 ? 0 : rk_min(made, INT64_MAX / 1000) * 1000;
	*ends_ms = rk_min(ends, INT64_MAX / 1000) * 1000;
	return true;
}
