/* parse.c - the keys of a tenant. */
#include "base/formats/escape.h"
#include "base/mem.h"
#include "src/tenant/tenant.h"

#define SHOWN(s) (int)rk_min((s).len, 250), (s).at /* for %.*s */
enum { NAME_LEN_MAX = 50, PREFIX_LEN_MAX = 200 };

const char *const tenant_limit_keys[TENANT_LIMITS] = {
#define LIMIT(name, key, ...) key,
#include "src/tenant/limit.tbl"
};
static const int least[TENANT_LIMITS] = {
#define LIMIT(name, key, min, ...) min,
#include "src/tenant/limit.tbl"
};
static const char all_keys[] = "prefix, principals"
#define LIMIT(name, key, ...) ", " key
#include "src/tenant/limit.tbl"
    ;

/* The first character is a letter or a digit, which keeps internal topics out of every prefix. */
static bool
is_word(struct rk_str s, int32_t len_max, const char *characters)
{
	return s.len > 0 && s.len <= len_max && rk_char_in(s.at[0], RK_ALNUM) && rk_str_has_only(s, characters);
}

bool
tenant_is_name(struct rk_str name)
{
	return is_word(name, NAME_LEN_MAX, RK_ALNUM "_-");
}

bool
tenant_is_prefix(struct rk_str prefix)
{
	return is_word(prefix, PREFIX_LEN_MAX, RK_ALNUM "._-");
}

const char *
tenant_principal_fault(struct rk_str principal)
{
	struct rk_str type = access_is_group(principal) ? rk_lit(ACCESS_GROUP_TYPE) : rk_lit("User:");

	if (!rk_str_has_prefix(principal, type) || principal.len == type.len)
		return "write User:NAME or Group:NAME";
	struct rk_str name = rk_str_from(principal, type.len);
	if (rk_str_is(name, "*") || rk_str_is(principal, "User:ANONYMOUS"))
		return "it stands for clients of any tenant; name an authenticated user or a group";
	if (rk_str_contains(name, rk_lit("User:")) || rk_str_contains(name, rk_str_of(ACCESS_GROUP_TYPE)))
		return "write the type once, and separate principals with semicolons";
	if (!rk_all_printable(name) || rk_str_contains(name, rk_lit(";")) || rk_str_contains(name, rk_lit("${"))
	    || rk_str_trim(name).len != name.len)
		return "a name has no control characters, semicolons, placeholders or surrounding spaces";
	return NULL;
}

static void
parse_principals(struct tenant_set *s, struct tenant *t, struct rk_str value)
{
	size_t count = 1;

	if (value.len == 0)
		return;
	for (int32_t i = 0; i < value.len; i++)
		count += value.at[i] == ';';
	t->members = rk_mem_get(count * sizeof *t->members + (size_t)value.len + 1);
	t->principals = (struct rk_str){ memcpy(t->members + count, value.at, (size_t)value.len), value.len };
	for (struct rk_str rest = t->principals, one; conf_cut(&rest, ';', &one);) {
		const char *why = tenant_principal_fault(one);
		if (why == NULL)
			tenant_add_member(s, t, one);
		else if (one.len > 0)
			tenant_add_fault(t, "'%.*s' cannot be a member: %s", SHOWN(one), why);
	}
}

static void
parse_limit(struct tenant *t, struct rk_str key, struct rk_str value)
{
	int limit = 0;
	int64_t max;

	while (limit < TENANT_LIMITS && !rk_str_is(key, tenant_limit_keys[limit]))
		limit++;
	if (limit == TENANT_LIMITS)
		tenant_add_fault(t, "the key '%.*s' is unknown; use one of %s", SHOWN(key), all_keys);
	else if (!rk_str_int(value, &max) || max < least[limit])
		tenant_add_fault(t, "%s is '%.*s'; write an integer of at least %d, or remove the limit",
		    tenant_limit_keys[limit], SHOWN(value), least[limit]);
	else
		t->max[limit] = max;
}

void
tenant_parse(struct tenant_set *s, struct tenant *t, struct rk_str key, struct rk_str value)
{
	if (!tenant_is_name(t->name))
		tenant_add_fault(t, TENANT_NAME_RULE);
	else if (rk_str_is(key, "principals"))
		parse_principals(s, t, value);
	else if (!rk_str_is(key, "prefix"))
		parse_limit(t, key, value);
	else if (tenant_is_prefix(value))
		t->prefix = (struct rk_str){ rk_mem_str(value.at, (size_t)value.len), value.len };
	else
		tenant_add_fault(t, "the prefix '%.*s' is invalid: " TENANT_PREFIX_RULE, SHOWN(value));
}
