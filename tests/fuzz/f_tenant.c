/* f_tenant.c - any bytes as tenants' keys. Each name has at most one owner, which the index finds. */
#include "src/tenant/tenant.h"
#include "tests/fuzz/fuzz.h"

static void
check_owner(const struct tenant_set *set, struct rk_str name)
{
	const struct tenant *owner = tenant_of_resource(set, name);

	for (uint32_t i = 0; i < tenant_count(set); i++) {
		const struct tenant *t = set->at[i];
		rk_assert((t == owner) == (t->prefix.len > 0 && rk_str_has_prefix(name, t->prefix)));
		rk_assert(tenant_named(set, t->name) == t && (t->prefix.len > 0 || t->fault.len > 0));
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_str rest = { (const char *)p, n == 0 || n > 1 << 16 ? -1 : (int32_t)n }, value, key;
	struct conf_pair pairs[50] = { 0 };
	struct rk_arena a;
	uint32_t count = 0;

	rk_arena_init(&a, SIZE_MAX);
	while (count < rk_countof(pairs) && conf_cut(&rest, '\n', &value) && conf_cut(&value, '=', &key))
		pairs[count++] = (struct conf_pair){ rk_arena_print(&a, CONF_TENANT_PREFIX "%.*s", key.len, key.at), value };
	struct tenant_set *set = tenant_set_new(pairs, count);
	rk_assert(tenant_validate(set, NULL, &a).len != 0 && tenant_validate(set, set, &a).len < 0);
	for (uint32_t i = 0; i < count; i++)
		check_owner(set, pairs[i].value);
	tenant_set_free(set);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const lines[] = { "prefix=a.", "prefix=a_", "prefix=a.b", "prefix=a", "prefix=a-", "prefix=aZ",
		"prefix=b", "principals=User:a; Group:g", "principals=User:CN=a,O=b", "groups.max=0", "producer_byte_rate=9" };
	size_t len = 0;

	for (uint64_t n = 1 + fuzz_draw(&seed) % 12; n > 0 && size - len > 50; n--) {
		int tenant = (int)(fuzz_draw(&seed) % 6);
		len += (size_t)sprintf((char *)to + len, "t%d.%s\n", tenant, lines[fuzz_draw(&seed) % rk_countof(lines)]);
	}
	return len;
}
