/* crc.c - CRC-32C: three instructions at once where the processor has them (x86-64, ARM64), a table elsewhere.
 * Long inputs are folded by carry-less multiplication on x86-64 processors with VPCLMULQDQ.
 *
 * All tables are filled before main, so threads only ever read them. */
#include "base/crc.h"
#include "base/str.h"

static uint32_t table[256];
static bool in_hardware;

/* Multiplies by x modulo the CRC's polynomial. The highest bit is the coefficient of x^0. */
static uint32_t
times_x(uint32_t v)
{
	return v >> 1 ^ (v & 1 ? 0x82f63b78u : 0);
}

uint32_t
rk_crc32c_by_table(uint32_t crc, const void *bytes, size_t len)
{
	const uint8_t *p = bytes;
	uint32_t c = ~crc;

	for (; len > 0; len--)
		c = table[(c ^ *p++) & 255] ^ c >> 8;
	return ~c;
}

/* Each processor's instructions, and the type in which they keep a sum without converting it. */
#if defined(__x86_64__)
#include <immintrin.h>
#define FOLDING __attribute__((target("sse4.2,avx2,vpclmulqdq")))
#define HARDWARE __attribute__((target("sse4.2")))
#define HAS_HARDWARE() (__builtin_cpu_init(), __builtin_cpu_supports("sse4.2"))
#define ADD_1 __builtin_ia32_crc32qi
#define ADD_8 __builtin_ia32_crc32di
typedef uint64_t sum;
#elif defined(__aarch64__) && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#include <sys/auxv.h>
#define HAS_HARDWARE() ((getauxval(AT_HWCAP) & HWCAP_CRC32) != 0)
#if defined(__clang__)
#define HARDWARE __attribute__((target("crc")))
#define ADD_1 __builtin_arm_crc32cb
#define ADD_8 __builtin_arm_crc32cd
#else
#define HARDWARE __attribute__((target("+crc")))
#define ADD_1 __builtin_aarch64_crc32cb
#define ADD_8 __builtin_aarch64_crc32cx
#endif
typedef uint32_t sum;
#endif

#if defined(HARDWARE)
/* The instruction takes up to three cycles but a new one may start each cycle: three stripes run
 * side by side and are joined by shifting each over the zeros behind it. The shift by a fixed length
 * is linear, so it is four table look-ups. Every stripe starts from zero, so that the next round need not wait
 * for the join. */
enum { STRIPE = 256 };
static uint32_t over[4][256]; /* a crc moved over STRIPE zero bytes, byte by byte */

HARDWARE static uint32_t
one(uint32_t c, const uint8_t *p, size_t n)
{
	uint64_t v;
	sum w = c;

	for (; n >= 8; n -= 8, p += 8) {
		memcpy(&v, p, 8);
		w = ADD_8(w, v);
	}
	c = (uint32_t)w;
	for (; n > 0; n--)
		c = ADD_1(c, *p++);
	return c;
}

/* Only single bits are shifted; every other entry is a sum of those. */
static void
fill_shifts(void)
{
	static const uint8_t zeros[STRIPE];

	for (uint32_t k = 0; k < 4; k++)
		for (uint32_t i = 1; i < 256; i++) {
			uint32_t rest = i & (i - 1);
			over[k][i] = rest == 0 ? one(i << 8 * k, zeros, STRIPE) : over[k][rest] ^ over[k][i ^ rest];
		}
}

static uint32_t
shift(uint32_t c)
{
	return over[0][c & 255] ^ over[1][c >> 8 & 255] ^ over[2][c >> 16 & 255] ^ over[3][c >> 24];
}

HARDWARE static uint32_t
by_three(uint32_t c, const uint8_t *p, size_t n)
{
	for (; n >= 3 * STRIPE; n -= 3 * STRIPE, p += 3 * STRIPE) {
		sum a = 0, b = 0, d = 0;
#pragma GCC unroll 4
		for (uint32_t i = 0; i < STRIPE; i += 8) {
			uint64_t x, y, z;
			memcpy(&x, p + i, 8);
			memcpy(&y, p + STRIPE + i, 8);
			memcpy(&z, p + 2 * STRIPE + i, 8);
			a = ADD_8(a, x);
			b = ADD_8(b, y);
			d = ADD_8(d, z);
		}
		c = shift(shift(shift(c) ^ (uint32_t)a) ^ (uint32_t)b) ^ (uint32_t)d;
	}
	return one(c, p, n);
}
#endif

#if defined(FOLDING)
/* A 16-byte lane keeps its effect on the CRC if it is multiplied by a power of x and added to the lane FOLD_BYTES
 * later. That reduces the input to its last block, and reads memory in order, which suits the hardware prefetcher. */
enum { FOLD_VECTORS = 4, FOLD_BYTES = FOLD_VECTORS * 32, FOLD_MIN_BYTES = 2048 };
static bool can_fold;
static uint32_t fold_low, fold_high; /* the factors for the two halves of a lane */

static uint32_t
power_of_x(uint32_t exponent)
{
	uint32_t v = 1u << 31;

	while (exponent-- > 0)
		v = times_x(v);
	return v;
}

FOLDING static uint32_t
by_folding(uint32_t c, const uint8_t *p, size_t n)
{
	const __m256i factors = _mm256_set_epi64x(fold_high, fold_low, fold_high, fold_low);
	__m256i block[FOLD_VECTORS];
	uint8_t last[FOLD_BYTES];

#pragma GCC unroll 4
	for (int i = 0; i < FOLD_VECTORS; i++)
		block[i] = _mm256_loadu_si256((const void *)(p + 32 * i));
	block[0] ^= _mm256_set_epi64x(0, 0, 0, c);
	for (p += FOLD_BYTES, n -= FOLD_BYTES; n >= FOLD_BYTES; p += FOLD_BYTES, n -= FOLD_BYTES) {
#pragma GCC unroll 4
		for (int i = 0; i < FOLD_VECTORS; i++)
			block[i] = _mm256_clmulepi64_epi128(block[i], factors, 0x00)
			    ^ _mm256_clmulepi64_epi128(block[i], factors, 0x11)
			    ^ _mm256_loadu_si256((const void *)(p + 32 * i));
	}
#pragma GCC unroll 4
	for (int i = 0; i < FOLD_VECTORS; i++)
		_mm256_storeu_si256((void *)(last + 32 * i), block[i]);
	return one(one(0, last, FOLD_BYTES), p, n);
}
#endif

__attribute__((constructor)) static void
prepare(void)
{
	for (uint32_t i = 0; i < 256; i++) {
		uint32_t v = i;
		for (int k = 0; k < 8; k++)
			v = times_x(v);
		table[i] = v;
	}
#if defined(HARDWARE)
	in_hardware = HAS_HARDWARE();
	if (in_hardware)
		fill_shifts();
#endif
#if defined(FOLDING)
	can_fold = in_hardware && __builtin_cpu_supports("avx2") && __builtin_cpu_supports("vpclmulqdq");
	/* The product of a 64-bit half and a 32-bit factor lands 33 bits higher in its lane. */
	fold_low = power_of_x(8 * FOLD_BYTES + 64 - 33);
	fold_high = power_of_x(8 * FOLD_BYTES - 33);
#endif
}

bool
rk_crc32c_in_hardware(void)
{
	return in_hardware;
}

uint32_t
rk_crc32c(uint32_t crc, const void *p, size_t len)
{
#if defined(FOLDING)
	if (len >= FOLD_MIN_BYTES && can_fold)
		return ~by_folding(~crc, p, len);
#endif
#if defined(HARDWARE)
	if (in_hardware)
		return ~by_three(~crc, p, len);
#endif
	return rk_crc32c_by_table(crc, p, len);
}

static uint32_t
product(uint32_t a, uint32_t b)
{
	uint32_t result = 0;

	for (; a != 0; a <<= 1, b = times_x(b))
		result ^= a >> 31 ? b : 0;
	return result;
}

uint32_t
rk_crc32c_join(uint32_t first, uint32_t second, uint32_t second_len)
{
	for (uint32_t power = 1u << (31 - 8); second_len > 0; second_len >>= 1, power = product(power, power))
		if (second_len & 1)
			first = product(first, power);
	return first ^ second;
}
