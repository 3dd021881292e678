/* crc.c - CRC-32C: three instructions at once where the processor has them (x86-64, ARM64), a table elsewhere.
 *
 * All tables are filled before main, so threads only ever read them. */
#include "base/crc.h"
#include "base/str.h"

static uint32_t table[256];
static bool in_hardware;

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
 * side by side and are joined by shifting the first two over the zeros behind them. The shift by a
 * fixed length is linear, so it is four table look-ups. */
enum { STRIPE = 4096 };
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
		sum a = c, b = 0, d = 0;
		for (uint32_t i = 0; i < STRIPE; i += 8) {
			uint64_t x, y, z;
			memcpy(&x, p + i, 8);
			memcpy(&y, p + STRIPE + i, 8);
			memcpy(&z, p + 2 * STRIPE + i, 8);
			a = ADD_8(a, x);
			b = ADD_8(b, y);
			d = ADD_8(d, z);
		}
		c = shift(shift((uint32_t)a) ^ (uint32_t)b) ^ (uint32_t)d;
	}
	return one(c, p, n);
}
#endif

__attribute__((constructor)) static void
prepare(void)
{
	for (uint32_t i = 0; i < 256; i++) {
		uint32_t v = i;
		for (int k = 0; k < 8; k++)
			v = v >> 1 ^ (v & 1 ? 0x82f63b78u : 0);
		table[i] = v;
	}
#if defined(HARDWARE)
	in_hardware = HAS_HARDWARE();
	if (in_hardware)
		fill_shifts();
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
#if defined(HARDWARE)
	if (in_hardware)
		return ~by_three(~crc, p, len);
#endif
	return rk_crc32c_by_table(crc, p, len);
}
