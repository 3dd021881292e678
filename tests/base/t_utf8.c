/* t_utf8.c - the decoder accepts exactly what the encoder writes for Unicode scalar values. */
#include "base/formats/utf8.h"
#include "tests/claim.h"

START_TEST(the_first_and_last_characters_of_each_length_are_encoded)
{
	static const struct {
		uint32_t code;
		const char *bytes;
	} known[] = { { 0x7f, "\x7f" }, { 0x80, "\xc2\x80" }, { 0x7ff, "\xdf\xbf" }, { 0x800, "\xe0\xa0\x80" },
		{ 0xffff, "\xef\xbf\xbf" }, { 0x10000, "\xf0\x90\x80\x80" }, { 0x10ffff, "\xf4\x8f\xbf\xbf" } };

	for (size_t i = 0; i < rk_countof(known); i++) {
		char bytes[5] = "";
		ck_assert_uint_eq(rk_utf8_encode(bytes, known[i].code), strlen(known[i].bytes));
		ck_assert_str_eq(bytes, known[i].bytes);
	}
}
END_TEST

START_TEST(every_code_point_but_a_surrogate_is_decoded_unless_it_is_cut_off)
{
	for (uint32_t code = 0, got; code <= 0x10ffff; code++) {
		char bytes[4];
		int32_t len = (int32_t)rk_utf8_encode(bytes, code), n = rk_utf8_decode((struct rk_str){ bytes, len }, &got);

		if (code >= 0xd800 && code < 0xe000 ? n != 0 : n != len || got != code)
			ck_abort_msg("U+%04" PRIX32, code);
		if (len > 1 && rk_utf8_decode((struct rk_str){ bytes, len - 1 }, &got) != 0)
			ck_abort_msg("U+%04" PRIX32 " without its last byte", code);
	}
}
END_TEST

START_TEST(invalid_sequences_are_rejected)
{
	static const char *const invalid[] = { "\x80", "\xbf", "\xc0\x80", "\xc1\xbf", "\xe0\x9f\xbf", "\xf0\x8f\xbf\xbf",
		"\xf4\x90\x80\x80", "\xf5\x80\x80\x80", "\xf8\x88\x80\x80\x80", "\xff", "\xc3(", "\xc3\xc3", "\xe2(\xa1",
		"\xe2\x82(", "\xf0\x9f\x98(" };
	uint32_t code;

	for (size_t i = 0; i < rk_countof(invalid); i++)
		ck_assert_msg(rk_utf8_decode(rk_str_of(invalid[i]), &code) == 0, "sequence %zu", i);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_first_and_last_characters_of_each_length_are_encoded,
		every_code_point_but_a_surrogate_is_decoded_unless_it_is_cut_off, invalid_sequences_are_rejected };

	return claims("utf8", all, rk_countof(all), NULL, NULL);
}
