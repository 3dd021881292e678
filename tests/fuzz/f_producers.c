/* f_producers.c - any bytes as a peer's producer state: what is inherited lies below the log, and can be passed on. */
#include "protocol/batch.h"
#include "storage/log/retired.h"
#include "tests/fuzz/fuzz.h"

enum { BELOW = 8, HEAD = 10, EACH = 46, MORE_HEAD = 16 };

static void
seal(uint8_t *p, size_t n)
{
	size_t len = n < HEAD ? SIZE_MAX : HEAD + (size_t)rk_get32(p + 6) * EACH;

	if (len > n)
		return;
	rk_put32(p + 2, rk_crc32c(0, p + 6, len - 6));
	if (n - len < MORE_HEAD)
		return;
	rk_put32(p + len + 8, rk_get32(p + 2));
	rk_put32(p + len + 4, rk_crc32c(0, p + len + 8, n - len - 8));
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct st_producers *t = st_producers_new();
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	uint8_t *copy = memcpy(rk_arena_raw(&a, n + 1), p, n);
	seal(copy, n);
	if (st_producers_import(t, (struct rk_str){ (char *)copy, (int32_t)n }) == RK_OK) {
		struct rk_str state = st_producers_export(t, BELOW, &a);
		rk_assert(st_producers_import(t, state) == (state.len > 0 ? RK_OK : RK_CORRUPT_MESSAGE));
	}
	for (const struct st_producer *x = NULL; (x = st_producers_walk(t, x)) != NULL;)
		rk_assert(x->txn_first < 0 && x->count > 0 && x->batch[x->count - 1].last_offset < BELOW);
	rk_arena_free(&a);
	st_producers_free(t);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	struct st_producers *t = st_producers_new();
	uint8_t batch[KP_BATCH_HEAD] = { 0 };
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	for (uint64_t offset = 0; offset < 2 * BELOW; offset++) {
		rk_put64(batch, offset);
		rk_put64(batch + 43, fuzz_draw(&seed) % 5); /* the producer ID */
		(void)st_producers_note(t, batch, sizeof batch, NULL);
	}
	struct rk_str state = st_producers_export(t, INT64_MAX, &a);
	rk_assert((size_t)state.len <= size);
	memcpy(to, state.at, (size_t)state.len);
	rk_arena_free(&a);
	st_producers_free(t);
	return (size_t)state.len;
}
