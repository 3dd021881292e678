/* f_usage.c - any bytes as a month's file of what principals used, and as a node's metrics: never a crash; what is
 * taken is written and read again as it was. */
#include "src/cmd/ops/quotas.h"
#include "tests/fuzz/fuzz.h"

static void
as_bill(enum access_bill_of of, struct rk_str s)
{
	struct access_bill *b = access_bill_new(of, 2026 * 12 + 11), *again = access_bill_new(of, 2026 * 12 + 11);
	struct rk_arena a;
	uint32_t line = 0;

	rk_arena_init(&a, 64 << 20);
	if (access_bill_read(b, s, &line)) {
		struct rk_str text = access_bill_write(b, &a);
		struct access_use rest = access_bill_rest(b);
		struct rk_str name;
		struct access_use u;
		uint64_t most = rest.requests | rest.in_bytes | rest.out_bytes;
		for (uint32_t i = 0; access_bill_row(b, i, &name, &u); i++)
			most |= u.requests | u.in_bytes | u.out_bytes;
		if (most < (uint64_t)1 << 56) { /* sums of rows with one name may be beyond what a file may say */
			rk_assert(access_bill_read(again, text, &line));
			rk_assert(rk_str_eq(access_bill_write(again, &a), text));
		}
	} else {
		rk_assert(line > 0 && access_bill_rest(b).requests == 0);
	}
	access_bill_free(b);
	access_bill_free(again);
	rk_arena_free(&a);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct cmd_usage u = { 0 };
	struct rk_str s = { (const char *)p, (int32_t)n };

	as_bill(ACCESS_BILL_PRINCIPALS, s);
	as_bill(ACCESS_BILL_TENANTS, s);
	for (int twice = 0; twice < 2; twice++)
		(void)!cmd_usage_read(&u, s);
	for (int k = 0; k < ACCESS_METERS; k++)
		for (uint32_t i = 0; i < u.by[k].count; i++) {
			struct access_use d = cmd_usage_since(&u, k, &u.by[k].at[i]);
			rk_assert(d.requests + d.in_bytes + d.out_bytes == 0); /* the same text twice: nothing came between */
		}
	cmd_usage_free(&u);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const text[] = {
		"rookery-usage 1 2026-12\n7 8 9 \n1 2 3 User:CN=a b\n4 5 6 User:x\nend 3\n",
		"rookery-tenant-usage 1 2026-12\n0 0 0 5 \n1 2 3 9223372036854775807 a\n4 5 6 7 a\nend 3\n",
		"# TYPE x counter\nrookery_principal_requests_total{principal=\"User:\\\"a\\\\b\"} 5\n"
		"rookery_principal_requests_total{principal=\"\",rest=\"yes\"} 1\nrookery_topic_sent_bytes_total{topic=\"t\"} 9\n",
	};
	const char *one = text[seed % rk_countof(text)];

	rk_assert(strlen(one) < size);
	memcpy(to, one, strlen(one));
	return strlen(one);
}
