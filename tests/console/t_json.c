/* t_json.c - requests out of JSON. */
#include "protocol/gen/keys.h"
#include "src/console/json.h"
#include "tests/claim.h"

static struct rk_arena arena;

/* The request as it is printed, or why it is none. */
static const char *
made(int16_t key, int16_t min, int16_t max, const char *text)
{
	const struct kp_desc *d = kp_api(key)->req;
	void *msg = rk_arena_get(&arena, 1, kp_desc_size(d));
	const char *why;
	struct rk_out o;
	struct rk_str bad = page_message(d, min, max, rk_json_read(rk_str_of(text), &arena, &why), &arena, msg);

	if (bad.len >= 0)
		return bad.at;
	rk_out_init(&o, &arena);
	kp_print(d, max, msg, &o);
	return rk_out_flat(&o, &arena).at;
}

static const char *
topics(const char *text)
{
	return made(KP_DESCRIBE_TOPIC_PARTITIONS, 0, 0, text);
}

START_TEST(what_is_printed_is_read_back)
{
	const char *text = "{\"topics\":[{\"name\":\"a\\\"b\\u000a\"},{\"name\":\"\"}],\"response_partition_limit\":-7,"
			   "\"cursor\":{\"topic_name\":\"\xc3\xa4\",\"partition_index\":2147483647}}";

	ck_assert_str_eq(topics(text), text);
}
END_TEST

START_TEST(what_is_left_out_has_its_default)
{
	ck_assert_str_eq(topics("{}"), "{\"topics\":[],\"response_partition_limit\":2000,\"cursor\":null}");
}
END_TEST

START_TEST(what_does_not_fit_is_named)
{
	ck_assert_str_eq(topics("[]"), "request must be an object");
	ck_assert_str_eq(topics("{\"topic\":[]}"), "topic is an unknown field");
	ck_assert_str_eq(topics("{\"topics\":{}}"), "topics must be an array");
	ck_assert_str_eq(topics("{\"topics\":[7]}"), "topics has an invalid value");
	ck_assert_str_eq(topics("{\"topics\":[{\"name\":null}]}"), "name cannot be null");
	ck_assert_str_eq(topics("{\"cursor\":true}"), "cursor has an invalid value");
	ck_assert_str_eq(topics("{\"response_partition_limit\":2147483648}"),
	    "response_partition_limit has an invalid value");
	ck_assert_str_eq(topics("{\"response_partition_limit\":1.5}"), "response_partition_limit has an invalid value");
	ck_assert_str_eq(topics(rk_arena_print(&arena, "{\"topics\":[{\"name\":\"%32768d\"}]}", 1).at),
	    "name has an invalid value");
}
END_TEST

START_TEST(null_is_taken_only_where_every_version_has_it)
{
	ck_assert_str_eq(made(KP_OFFSET_FETCH, 1, 2, "{\"topics\":null}"), "topics cannot be null");
	ck_assert_str_eq(made(KP_OFFSET_FETCH, 2, 2, "{\"topics\":null}"), "{\"group_id\":\"\",\"topics\":null}");
	ck_assert_str_eq(made(KP_OFFSET_FETCH, 8, 9, "{\"topics\":null}"), "topics is an unknown field");
}
END_TEST

static void
before(void)
{
	rk_arena_init(&arena, 16 << 20);
}

static void
after(void)
{
	rk_arena_free(&arena);
}

int
main(void)
{
	const TTest *all[] = { what_is_printed_is_read_back, what_is_left_out_has_its_default, what_does_not_fit_is_named,
		null_is_taken_only_where_every_version_has_it };

	return claims("page_json", all, rk_countof(all), before, after);
}
