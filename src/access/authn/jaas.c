/* jaas.c - option lookups in a JAAS login module, such as:
 *
 *	org.apache.kafka.common.security.plain.PlainLoginModule required username="node" user_alice="secret";
 */
#include "base/formats/jaas.h"
#include "src/access/authn/jaas.h"

/* False: the module does not parse in this syntax. Of several options with one name the last counts. */
static bool
find(struct rk_str module, enum rk_jaas_syntax syntax, const char *prefix, struct rk_str name,
    struct rk_jaas_token *found)
{
	struct rk_jaas j;
	enum rk_jaas_event e;

	found->raw = RK_STR_NULL;
	rk_jaas_begin(&j, module, syntax);
	while ((e = rk_jaas_next(&j)) < RK_JAAS_END)
		if (e == RK_JAAS_OPTION && rk_jaas_is(&j.name, prefix, name))
			*found = j.value;
	return e == RK_JAAS_END;
}

bool
access_jaas_get(struct rk_str module, const char *prefix, struct rk_str name, struct rk_arena *a, struct rk_str *value)
{
	struct rk_jaas_token found;

	if (name.len < 0
	    || (!find(module, RK_JAAS_PROPERTY, prefix, name, &found) && !find(module, RK_JAAS_LENIENT, prefix, name, &found))
	    || found.raw.len < 0)
		return false;
	*value = rk_jaas_text(&found, a);
	return value->len >= 0;
}

struct rk_str
access_jaas_all(struct rk_str module, const char *prefix, struct rk_arena *a)
{
	int32_t skip = (int32_t)strlen(prefix);
	struct rk_str all = rk_lit("");
	struct rk_jaas j;
	char why[1];

	rk_jaas_begin(&j, module, rk_jaas_valid(module, why, sizeof why) ? RK_JAAS_PROPERTY : RK_JAAS_LENIENT);
	for (enum rk_jaas_event e; (e = rk_jaas_next(&j)) < RK_JAAS_END;) {
		if (e != RK_JAAS_OPTION || !rk_jaas_is(&j.name, prefix, RK_STR_NULL))
			continue;
		struct rk_str name = rk_jaas_text(&j.name, a), value = rk_jaas_text(&j.value, a);
		if (a->over)
			return RK_STR_NULL;
		if (name.len > skip)
			all = rk_arena_print(a, "%s%s=%s\1", all.at, name.at + skip, value.at);
	}
	return all;
}
