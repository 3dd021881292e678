/* t_base64.c - both alphabets, and the strictness of each decoder. */
#include "base/formats/base64.h"
#include "tests/claim.h"

static struct rk_arena a;

START_TEST(base64_goes_there_and_back)
{
	uint8_t bytes[50];

	for (uint32_t i = 0; i < sizeof bytes; i++)
		bytes[i] = (uint8_t)(i * 37 + 200);
	for (int32_t len = 0; len <= (int32_t)sizeof bytes; len++) {
		struct rk_str s = { (char *)bytes, len }, text = rk_base64(s, &a);
		ck_assert_int_eq(text.len, (len + 2) / 3 * 4);
		ck_assert(rk_str_eq(rk_unbase64(text, &a), s));
		while (text.len > 0 && text.at[text.len - 1] == '=')
			text.len--;
		ck_assert(rk_str_eq(rk_unbase64(text, &a), s));
	}
	ck_assert(rk_str_is(rk_base64(rk_lit("any carnal pleas"), &a), "YW55IGNhcm5hbCBwbGVhcw=="));
}
END_TEST

START_TEST(what_is_no_base64_is_told)
{
	static const char *const odd[] = { "A", "AAAAA", "AA=A", "A===", "====", "AA-_", "AA A", "AAA==" };

	for (uint32_t i = 0; i < rk_countof(odd); i++)
		ck_assert_msg(rk_unbase64(rk_str_of(odd[i]), &a).len < 0, "%s", odd[i]);
	ck_assert(rk_unbase64((struct rk_str){ "AA\0A", 4 }, &a).len < 0);
}
END_TEST

START_TEST(base64_of_urls_is_read)
{
	ck_assert(rk_str_is(rk_unbase64_url(rk_lit("YWxpY2U"), &a), "alice"));
	ck_assert(rk_str_is(rk_unbase64_url(rk_lit("YWxpY2U="), &a), "alice"));
	ck_assert(rk_str_eq(rk_unbase64_url(rk_lit("-_-_"), &a), rk_lit("\xfb\xff\xbf")));
	ck_assert(rk_str_is(rk_unbase64_url(rk_lit(""), &a), ""));
	ck_assert(rk_unbase64_url(rk_lit("YWxpY"), &a).len < 0 && rk_unbase64_url(rk_lit("YW pY2U"), &a).len < 0);
	ck_assert(rk_unbase64_url(rk_lit("YW.p"), &a).len < 0 && rk_unbase64_url(RK_STR_NULL, &a).len < 0);
}
END_TEST

START_TEST(only_the_standard_alphabet_is_padded)
{
	ck_assert_str_eq(rk_base64(rk_lit("\xfb\xff"), &a).at, "+/8=");
	ck_assert_str_eq(rk_base64_url(rk_lit("\xfb\xff"), &a).at, "-_8");
	ck_assert_str_eq(rk_base64_url(rk_lit("f"), &a).at, "Zg");
	ck_assert_str_eq(rk_base64_url(rk_lit(""), &a).at, "");
}
END_TEST

START_TEST(the_decoder_accepts_only_the_given_alphabet_and_writes_no_extra_byte)
{
	char bytes[] = "...";

	ck_assert_int_eq(rk_base64_decode(rk_lit("+/8"), RK_BASE64_URL, bytes), -1);
	ck_assert_int_eq(rk_base64_decode(rk_lit("-_8"), RK_BASE64_STANDARD, bytes), -1);
	ck_assert_int_eq(rk_base64_decode(rk_lit("+/8="), RK_BASE64_STANDARD, bytes), -1);
	ck_assert_int_eq(rk_base64_decode(rk_lit("+_8"), RK_BASE64_EITHER, bytes), 2);
	ck_assert_str_eq(bytes, "\xfb\xff.");
}
END_TEST

START_TEST(a_uuid_is_22_url_safe_characters)
{
	struct rk_uuid id = { { 0xfb, 0xff, 0xbf, [15] = 1 } }, parsed;
	char text[RK_UUID_TEXT];

	ck_assert_str_eq(rk_uuid_text(id, text), "-_-_AAAAAAAAAAAAAAAAAQ");
	ck_assert(rk_uuid_parse(rk_str_of(text), &parsed) && rk_uuid_eq(id, parsed));
	ck_assert(rk_uuid_parse(rk_lit("-_-_AAAAAAAAAAAAAAAAAR=="), &parsed) && rk_uuid_eq(id, parsed));
	ck_assert(!rk_uuid_parse(rk_lit("+/+/AAAAAAAAAAAAAAAAAQ"), &parsed));
	ck_assert(!rk_uuid_parse(rk_lit("-_-_AAAAAAAAAAAAAAAAAQ="), &parsed));
	ck_assert(!rk_uuid_parse(rk_lit("-_-_AAAAAAAAAAAAAAAAAQAA"), &parsed));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { base64_goes_there_and_back, what_is_no_base64_is_told, base64_of_urls_is_read,
		only_the_standard_alphabet_is_padded, the_decoder_accepts_only_the_given_alphabet_and_writes_no_extra_byte,
		a_uuid_is_22_url_safe_characters };

	rk_arena_init(&a, 1 << 20);
	return claims("base64", all, rk_countof(all), NULL, NULL);
}
