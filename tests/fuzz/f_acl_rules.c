/* f_acl_rules.c - any text as a mirror's ACL rules: exclusion always wins, and invalid rules select nothing. */
#include "src/mirror/sync/rules.h"
#include "tests/fuzz/fuzz.h"

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct access_acl acl = { .op = ACCESS_READ, .permission = ACCESS_ALLOW, .name = rk_lit("orders"),
		.principal = rk_lit("User:app") };
	struct sync_acl_rules rules, none = { 0 };
	struct rk_arena arena;

	rk_arena_init(&arena, 1 << 20);
	mirror_sync_acl_rules_init(&rules, &arena, (struct rk_str){ (const char *)p, (int32_t)n });
	for (acl.kind = 0; acl.kind <= ACCESS_KINDS; acl.kind++) {
		rk_assert(!mirror_sync_acl_selected(&rules, &rules, &acl));
		rk_assert(!mirror_sync_acl_selected(&rules, &none, &acl) || rules.error.len == 0);
	}
	mirror_sync_acl_rules_free(&rules);
	rk_arena_free(&arena);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const rule[] = { ".*,", "TOPIC;ord.*;READ;ALLOW;User:app,", "cluster,", ";;describe_configs;deny,",
		"transactional-id;(a|b){1,3},", "*;*;*;*;User:CN=a[,]O=b," };
	size_t n = 0;

	for (int i = 0; i < 3 && n + 40 < size; i++)
		n += (size_t)snprintf((char *)to + n, size - n, "%s", rule[fuzz_draw(&seed) % rk_countof(rule)]);
	return n;
}
