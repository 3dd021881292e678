/* claims.c - groups and user names in a token's claims. */
#include "src/access/authn/claims.h"
#include "base/formats/json_path.h"
#include "src/access/groups.h"

struct names {
	struct rk_str at[ACCESS_CLAIMED_MAX + 1]; /* the extra one shows that there are too many */
	uint32_t count;
};

static struct rk_str
refuse(const char **why, const char *reason)
{
	*why = reason;
	return RK_STR_NULL;
}

static void
add_name(struct names *names, struct rk_str name)
{
	name = rk_str_trim(name);
	if (name.len > 0 && names->count < rk_countof(names->at))
		names->at[names->count++] = name;
}

/* False: the claim has the wrong type. */
static bool
collect(struct names *names, const struct rk_json *claim, const char *delimiter)
{
	if (claim->kind == RK_JSON_STRING) {
		const char *at = claim->text.at, *end = at + claim->text.len, *next;
		size_t len = strlen(delimiter);
		for (; (next = memmem(at, (size_t)(end - at), delimiter, len)) != NULL; at = next + len)
			add_name(names, (struct rk_str){ at, (int32_t)(next - at) });
		add_name(names, (struct rk_str){ at, (int32_t)(end - at) });
		return true;
	}
	for (const struct rk_json *item = rk_json_items(claim); item != NULL; item = item->next) {
		if (item->kind != RK_JSON_STRING)
			return false;
		add_name(names, item->text);
	}
	return claim->kind == RK_JSON_ARRAY;
}

/* True for a distributed claim (OpenID Connect Core, 5.6.2), and for Microsoft Entra ID's equivalent. */
static bool
is_elsewhere(const struct rk_json *claims, struct rk_str name)
{
	const struct rk_json_path path = { { rk_lit("_claim_names"), name }, 2 };
	const struct rk_json *source, *marker = rk_json_get(claims, "hasgroups");

	return !rk_json_path_find(&path, claims, &source) || source != NULL
	    || (rk_str_is(name, "groups") && marker != NULL && marker->kind != RK_JSON_FALSE);
}

struct rk_str
access_claims_groups(const struct rk_json *claims, const char *path, const char *delimiter, struct rk_arena *a,
    const char **why)
{
	struct rk_json_path steps;
	const struct rk_json *claim;

	if (path == NULL || path[0] == 0)
		return rk_lit("");
	if (!rk_json_path_parse(rk_str_of(path), &steps))
		return refuse(why, "the listener's groups claim is invalid; " RK_JSON_PATH_HELP);
	if (is_elsewhere(claims, steps.step[0]))
		return refuse(why, "the token refers to another server for its groups; have the issuer send fewer groups, so "
		    "that they fit into the token");
	struct names *names = rk_arena_get(a, 1, sizeof *names);
	if (names == NULL)
		return refuse(why, "the token is too long");
	if (!rk_json_path_find(&steps, claims, &claim)
	    || (claim != NULL && !collect(names, claim, delimiter == NULL || delimiter[0] == 0 ? "," : delimiter)))
		return refuse(why, "the token's groups claim is neither a string nor an array of strings; check the claim's "
		    "path in the listener's configuration");
	struct rk_str packed = access_groups_pack(names->at, names->count, a);
	return packed.len >= 0 ? packed : refuse(why, "the token has more than 1000 groups, more than 64 KiB of group "
	    "names, or a name with a zero byte; have the issuer send only the groups that ACLs use");
}

/* Null: the token has no such string or number. As in Strimzi, only the result of a path is trimmed. */
static struct rk_str
name_in(const struct rk_json *claims, const char *claim, bool force_path)
{
	const struct rk_json *value = rk_json_get(claims, claim);
	bool is_path = force_path || claim[0] == '[';
	struct rk_json_path path;

	if (is_path && (!rk_json_path_parse(rk_str_of(claim), &path) || !rk_json_path_find(&path, claims, &value)))
		return RK_STR_NULL;
	if (value == NULL || (value->kind != RK_JSON_STRING && value->kind != RK_JSON_NUMBER))
		return RK_STR_NULL;
	return is_path ? rk_str_trim(value->text) : value->text;
}

struct rk_str
access_claims_strimzi_user(const struct rk_json *claims, const struct access_strimzi_rules *r, struct rk_arena *a,
    const char **why)
{
	const char *type = rk_json_get(claims, "typ") != NULL ? "typ" : "token_type";

	if (r->check_type && !rk_str_is(rk_json_text(claims, type), "Bearer"))
		return refuse(why, "the token's typ claim is not Bearer; if the issuer omits it, set "
		    "oauth.check.access.token.type=false");
	for (size_t i = 0; i < rk_countof(r->name) && r->name[i].claim != NULL; i++) {
		struct rk_str name = name_in(claims, r->name[i].claim, r->force_path);
		if (name.len <= 0)
			continue;
		if (memchr(name.at, 0, (size_t)name.len) != NULL)
			break;
		name = rk_arena_print(a, "%s%.*s", r->name[i].prefix == NULL ? "" : r->name[i].prefix, name.len, name.at);
		return name.len > 0 ? name : refuse(why, "the token is too long");
	}
	return refuse(why, "the token has no valid user name; check oauth.username.claim and oauth.fallback.username.claim");
}
