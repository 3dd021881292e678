/* t_text.c - one text, as editors of all kinds save it. */
#include <check.h>
#include "base/formats/text.h"
#include "base/formats/utf8.h"

static char got[200];
static size_t got_len;
static uint32_t line;

static const char *
read_text(const char *bytes, size_t len)
{
	ck_assert_uint_le(rk_text_room(len), sizeof got);
	return rk_text_read(bytes, len, got, &got_len, &line);
}

#define READS(bytes, text)                                                                         \
	do {                                                                                       \
		ck_assert_ptr_null(read_text(bytes, sizeof bytes - 1));              \
		ck_assert_str_eq(got, text);                                                       \
		ck_assert_uint_eq(got_len, strlen(text));                                          \
	} while (0)
#define FAILS(bytes, word, where)                                                                  \
	do {                                                                                       \
		const char *why_ = read_text(bytes, sizeof bytes - 1);               \
		ck_assert_ptr_nonnull(why_);                                                       \
		ck_assert_msg(strstr(why_, word) != NULL, "%s", why_);                             \
		ck_assert_uint_eq(line, where);                                                    \
	} while (0)

START_TEST(a_mark_is_no_part_of_the_text)
{
	READS("a=\xc3\xbc\n", "a=\xc3\xbc\n");
	READS("\xef\xbb\xbf"
	      "a=\xc3\xbc\n",
	    "a=\xc3\xbc\n");
	READS("\xef\xbb\xbf", "");
	READS("", "");
	READS("a", "a");
}
END_TEST

START_TEST(utf_16_is_read_in_the_order_of_its_mark)
{
	READS("\xff\xfe"
	      "a\0=\0\xfc\0\r\0\n\0",
	    "a=\xc3\xbc\n");
	READS("\xfe\xff\0a\0=\0\xfc\0\r\0\n", "a=\xc3\xbc\n");
	READS("\xff\xfe\xac\x20\xac\x20\xac\x20", "\xe2\x82\xac\xe2\x82\xac\xe2\x82\xac"); /* the text grows */
	READS("\xfe\xff", "");
	FAILS("a\0=\0", "UTF-16 without a byte-order mark", 1);
	FAILS("\0a\0=", "UTF-16 without a byte-order mark", 1);
	READS("\xff\xfe\x3d\xd8\x00\xde", "\xf0\x9f\x98\x80"); /* a pair */
	FAILS("\xff\xfe"
	      "a\0\n\0b",
	    "UTF-16", 2);
	FAILS("\xff\xfe\x3d\xd8"
	      "a\0",
	    "UTF-16", 1);
	FAILS("\xff\xfe\x00\xde"
	      "a\0",
	    "UTF-16", 1);
}
END_TEST

START_TEST(a_line_ends_with_one_line_feed)
{
	READS("a\r\nb\rc\n\r\n\n", "a\nb\nc\n\n\n");
	READS("a\r", "a\n");
	FAILS("a\r\nb\rc\n\xff", "UTF-8", 4);
}
END_TEST

START_TEST(a_byte_that_is_not_utf_8_is_an_error)
{
	static const char *const odd[] = {"\xfc", "\xc3", "\xc3(", "\xc0\x80", "\xe0\x80\x80", "\xed\xa0\x80",
	    "\xf4\x90\x80\x80", "\xff", "\x80"};

	for (size_t i = 0; i < rk_countof(odd); i++)
		ck_assert_ptr_nonnull(read_text(odd[i], strlen(odd[i])));
	FAILS("a=\xc3\xbc\n# M\xfcller", "invalid UTF-8", 2);
}
END_TEST

START_TEST(a_zero_byte_is_no_text)
{
	FAILS("a\nb\0c", "zero byte", 2);
	FAILS("\0\0\0\0\0\0", "zero byte", 1); /* what a crash left of a file */
	FAILS("\0", "zero byte", 1);
	ck_assert_ptr_nonnull(read_text("a\0", 2));
	ck_assert_str_eq(got, "a");
}
END_TEST

START_TEST(every_character_comes_back)
{
	char one[8];

	for (uint32_t code = 1; code <= 0x10ffff; code += code < 0x3000 ? 1 : 97) {
		if (code == '\r' || (code >= 0xd800 && code < 0xe000))
			continue;
		size_t n = rk_utf8_encode(one, code);
		one[n] = 0;
		if (read_text(one, n) != NULL || got_len != n || memcmp(got, one, n + 1) != 0)
			ck_abort_msg("U+%04X", code);
	}
}
END_TEST

START_TEST(a_slip_is_a_short_way_off)
{
	char longer[RK_TEXT_NEAR + 2];

	ck_assert_uint_eq(rk_text_apart("orders", "orders"), 0);
	ck_assert_uint_eq(rk_text_apart("ordesr", "orders"), 2);
	ck_assert_uint_eq(rk_text_apart("", "abc"), 3);
	ck_assert_uint_eq(rk_text_apart("kitten", "sitting"), 3);
	memset(longer, 'a', sizeof longer);
	longer[RK_TEXT_NEAR + 1] = 0;
	ck_assert_uint_eq(rk_text_apart(longer, "a"), UINT32_MAX);
	longer[RK_TEXT_NEAR] = 0;
	ck_assert_uint_eq(rk_text_apart(longer, "a"), RK_TEXT_NEAR - 1);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("text");
	TCase *t = tcase_create("text");
	const TTest *all[] = {a_mark_is_no_part_of_the_text, utf_16_is_read_in_the_order_of_its_mark,
	    a_line_ends_with_one_line_feed, a_byte_that_is_not_utf_8_is_an_error, a_zero_byte_is_no_text,
	    every_character_comes_back, a_slip_is_a_short_way_off};

	for (size_t i = 0; i < rk_countof(all); i++)
		tcase_add_test(t, all[i]);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
