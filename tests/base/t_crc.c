/* t_crc.c - CRC-32C by the processor's instructions agrees with the table. */
#include <sys/auxv.h>
#include "base/crc.h"
#include "base/str.h"
#include "tests/claim.h"

enum { ROUND = 3 * 4096 }; /* a multiple of three stripes, and of the block that is folded */

START_TEST(the_table_gives_the_check_value)
{
	ck_assert_uint_eq(rk_crc32c_by_table(0, "123456789", 9), 0xe3069283);
}
END_TEST

START_TEST(instructions_are_used_where_the_processor_has_them)
{
#if defined(__x86_64__)
	bool has = __builtin_cpu_supports("sse4.2");
#elif defined(__aarch64__)
	bool has = (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#else
	bool has = false;
#endif
	ck_assert_int_eq(rk_crc32c_in_hardware(), has);
}
END_TEST

START_TEST(both_agree_at_every_alignment_and_around_every_round)
{
	static uint8_t bytes[3 * ROUND + 32];
	uint32_t crc = 0;

	for (uint32_t i = 0; i < sizeof bytes; i++)
		bytes[i] = (uint8_t)rk_hash(&i, sizeof i, 1);
	for (size_t rounds = 0; rounds <= 3; rounds++)
		for (size_t len = rounds == 0 ? 0 : rounds * ROUND - 9; len <= rounds * ROUND + 17; len++)
			for (size_t from = 0; from < 8; from++) {
				uint32_t want = rk_crc32c_by_table(crc, bytes + from, len);
				ck_assert_uint_eq(rk_crc32c(crc, bytes + from, len), want);
				crc = want;
			}
}
END_TEST

/* Covers the short stripes, the switch to folding, and every remainder of both. */
START_TEST(both_agree_at_every_short_length)
{
	static uint8_t bytes[4096 + 32];
	uint32_t crc = 1;

	for (uint32_t i = 0; i < sizeof bytes; i++)
		bytes[i] = (uint8_t)rk_hash(&i, sizeof i, 2);
	for (size_t len = 0; len <= 4096; len++) {
		uint32_t want = rk_crc32c_by_table(crc, bytes + len % 31, len);
		ck_assert_uint_eq(rk_crc32c(crc, bytes + len % 31, len), want);
		crc = want;
	}
}
END_TEST

START_TEST(the_crcs_of_two_pieces_give_that_of_the_whole)
{
	static uint8_t bytes[70000];

	for (uint32_t i = 0; i < sizeof bytes; i++)
		bytes[i] = (uint8_t)rk_hash(&i, sizeof i, 3);
	for (uint32_t len = 0; len <= sizeof bytes; len += 1 + len / 7) {
		uint32_t cut = sizeof bytes - len;
		ck_assert_uint_eq(rk_crc32c_join(rk_crc32c(0, bytes, cut), rk_crc32c(0, bytes + cut, len), len),
		    rk_crc32c(0, bytes, sizeof bytes));
	}
}
END_TEST

int
main(void)
{
	const TTest *all[] = { the_table_gives_the_check_value, instructions_are_used_where_the_processor_has_them,
		both_agree_at_every_alignment_and_around_every_round, both_agree_at_every_short_length,
		the_crcs_of_two_pieces_give_that_of_the_whole };

	return claims("crc", all, rk_countof(all), NULL, NULL);
}
