/* f_inflate.c - any bytes as compressed: what comes out is never past max, and all memory returns to the budget; and
 * the walk over frames stays within them, and takes whatever is short and sound snappy. */
#include "base/budget.h"
#include "protocol/batch.h"
#include "tests/fuzz/fuzz.h"

static struct rk_arena arena;

/* The first byte: the codec, and how much may come out. */
int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_budget budget = { 0 };
	struct rk_str plain;
	uint64_t max = n > 0 && (p[0] & 0x80) != 0 ? 100 : 4 << 20;

	if (n < 1)
		return 0;
	rk_arena_init(&arena, 64 << 20);
	arena.budget = &budget;
	enum rk_err e = kp_inflate_all((enum kp_codec)((p[0] & 0x7f) % KP_CODECS), p + 1, n - 1, max, &arena, &plain);
	rk_assert(e == RK_OK || e == RK_CORRUPT_MESSAGE || e == RK_MESSAGE_TOO_LARGE);
	rk_assert(plain.len <= (int64_t)max && (plain.len >= 0) == (e == RK_OK));
	rk_arena_free(&arena);
	rk_assert(rk_budget_used(&budget) == 0);
	enum kp_codec codec = (enum kp_codec)((p[0] & 0x7f) % KP_CODECS);
	enum rk_err walk = kp_frames_check(codec, p + 1, n - 1);
	rk_assert(walk == RK_OK || walk == RK_CORRUPT_MESSAGE || walk == RK_INVALID_RECORD);
	rk_assert(codec != KP_SNAPPY || e != RK_OK || walk != RK_CORRUPT_MESSAGE);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	uint64_t s = seed;
	size_t n = fuzz_draw(&s) % 8 == 0 ? fuzz_draw(&s) % 40000 : fuzz_draw(&s) % 400;
	enum kp_codec codec = (enum kp_codec)(fuzz_draw(&s) % KP_CODECS);

	rk_arena_init(&arena, 64 << 20);
	uint8_t *plain = rk_arena_raw(&arena, n + 1);
	for (size_t i = 0; i < n; i++)
		plain[i] = fuzz_draw(&s) % 3 == 0 ? (uint8_t)fuzz_draw(&s) : (uint8_t)(i % 50);
	struct rk_str z = kp_deflate(codec, INT_MIN, plain, n, &arena);
	rk_assert(z.len >= 0 && (size_t)z.len < size);
	to[0] = (uint8_t)((unsigned)codec | (fuzz_draw(&s) % 8 == 0 ? 0x80 : 0));
	memcpy(to + 1, z.at, (size_t)z.len);
	rk_arena_free(&arena);
	return (size_t)z.len + 1;
}
