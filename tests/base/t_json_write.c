/* t_json_write.c - the exact bytes of each escaping style, in a buffer and in a stream. */
#include "base/formats/base64.h"
#include "base/formats/json.h"
#include "base/formats/json_write.h"
#include "tests/claim.h"

static struct rk_arena arena;
static struct rk_out out;

static struct rk_json_writer
writer(enum rk_json_style style)
{
	rk_out_init(&out, &arena);
	return (struct rk_json_writer){ .out = &out, .style = style };
}

static const char *
quoted(struct rk_str s, enum rk_json_style style)
{
	struct rk_json_writer w = writer(style);

	rk_json_put_string(&w, s);
	return rk_out_flat(&out, &arena).at;
}

START_TEST(each_style_has_its_spelling)
{
	const struct rk_str s = rk_lit("/\"\\\n\f\x1b\x7f\xc3\xa4\xff");

	ck_assert_str_eq(quoted(rk_lit("\b\t\v\r"), RK_JSON_JACKSON), "\"\\b\\t\\u000B\\r\"");
	ck_assert_str_eq(quoted(s, RK_JSON_JACKSON), "\"/\\\"\\\\\\n\\f\\u001B\x7f\xc3\xa4\xff\"");
	ck_assert_str_eq(quoted(s, RK_JSON_STRICT), "\"/\\\"\\\\\\u000a\\u000c\\u001b\\u007f\xc3\xa4\\ufffd\"");
	ck_assert_str_eq(quoted(rk_lit("\xc2\x85\xe2\x80\xae."), RK_JSON_STRICT), "\"\\u0085\\u202e.\"");
	ck_assert_str_eq(quoted(rk_lit("long text\x7f and more\n\xff"), RK_JSON_STRICT),
	    "\"long text\\u007f and more\\u000a\\ufffd\"");
	ck_assert_str_eq(quoted(s, RK_JSON_CONVERTER), "\"/\\\"\\\\\\n\\f\\u001B\x7f\xc3\xa4\xef\xbf\xbd\"");
	ck_assert_str_eq(quoted(rk_lit("\xf0\x9f\x98\x80\xf0"), RK_JSON_CONVERTER), "\"\\uD83D\\uDE00\xef\xbf\xbd\"");
	ck_assert_str_eq(quoted(RK_STR_NULL, RK_JSON_JACKSON), "\"\"");
}
END_TEST

START_TEST(the_reader_gets_back_all_of_ascii_in_every_style)
{
	char ascii[128];
	const struct rk_str s = { ascii, sizeof ascii };
	const char *why;

	for (int i = 0; i < 128; i++)
		ascii[i] = (char)i;
	for (enum rk_json_style style = RK_JSON_STRICT; style <= RK_JSON_CONVERTER; style++) {
		const struct rk_json *j = rk_json_read(rk_str_of(quoted(s, style)), &arena, &why);
		ck_assert_msg(j != NULL && rk_str_eq(j->text, s), "style %d", style);
	}
}
END_TEST

START_TEST(long_base64_is_padded_only_at_its_end)
{
	char bytes[400];

	for (size_t i = 0; i < sizeof bytes; i++)
		bytes[i] = (char)(i * 37);
	for (struct rk_str s = { bytes, 0 }; s.len <= (int32_t)sizeof bytes; s.len++) {
		struct rk_json_writer w = writer(RK_JSON_JACKSON);
		rk_json_put_base64(&w, s);
		ck_assert(rk_str_eq(rk_out_flat(&out, &arena), rk_arena_print(&arena, "\"%s\"", rk_base64(s, &arena).at)));
	}
}
END_TEST

START_TEST(a_stream_is_written_like_a_buffer)
{
	char text[64] = "";
	const struct rk_json_writer w = { .file = fmemopen(text, sizeof text, "w"), .style = RK_JSON_JACKSON };

	rk_json_put_string(&w, rk_lit("a\tb"));
	rk_json_put(&w, ":");
	rk_json_put_int(&w, INT64_MIN);
	fclose(w.file);
	ck_assert_str_eq(text, "\"a\\tb\":-9223372036854775808");
}
END_TEST

START_TEST(nested_values_get_their_punctuation)
{
	struct rk_json_writer w = writer(RK_JSON_STRICT);

	rk_json_object(&w, NULL);
	rk_json_array(&w, "a");
	rk_json_object(&w, NULL);
	rk_json_end(&w);
	rk_json_add_int(&w, NULL, 1);
	rk_json_end(&w);
	rk_json_add_str(&w, "b", RK_STR_NULL);
	rk_json_end(&w);
	ck_assert_str_eq(rk_out_flat(&out, &arena).at, "{\"a\":[{},1],\"b\":null}");
}
END_TEST

START_TEST(finishing_ends_every_level_unless_the_arena_is_over)
{
	struct rk_arena none = { .limit = 0 };
	struct rk_json_writer w = rk_json_start(&out, &arena);

	rk_json_add_ints(&w, { "a", UINT32_MAX }, { "b", -1 });
	rk_json_array(&w, "c");
	ck_assert_str_eq(rk_json_finish(&w, "\n").at, "{\"a\":4294967295,\"b\":-1,\"c\":[]}\n");
	w = rk_json_start(&out, &none);
	ck_assert_int_lt(rk_json_finish(&w, "").len, 0);
}
END_TEST

START_TEST(an_array_needs_room_for_only_the_text_and_its_zero)
{
	char text[] = "xxxx";
	struct rk_json_writer w = RK_JSON_INTO(text);

	rk_json_put_int(&w, 12);
	ck_assert_str_eq(text, "12");
	rk_json_put_int(&w, 34);
	ck_assert_str_eq(text, "1234");
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { each_style_has_its_spelling, the_reader_gets_back_all_of_ascii_in_every_style,
		long_base64_is_padded_only_at_its_end, a_stream_is_written_like_a_buffer, nested_values_get_their_punctuation,
		finishing_ends_every_level_unless_the_arena_is_over, an_array_needs_room_for_only_the_text_and_its_zero };

	rk_arena_init(&arena, 16 << 20);
	return claims("json_write", all, rk_countof(all), NULL, NULL);
}
