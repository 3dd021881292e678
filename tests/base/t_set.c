/* t_set.c - the set that finds duplicates in request lists. */
#include "base/set.h"
#include "tests/claim.h"

static struct rk_arena arena;

static void
before(void)
{
	rk_arena_init(&arena, SIZE_MAX);
}

static void
after(void)
{
	rk_arena_free(&arena);
}

START_TEST(a_key_is_its_string_and_its_number)
{
	struct rk_set s = rk_set_make(&arena, -1);

	ck_assert(!rk_set_seen(&s, rk_lit("a"), 0) && !rk_set_seen(&s, rk_lit("a"), 1) && !rk_set_seen(&s, rk_lit("b"), 0));
	ck_assert(!rk_set_seen(&s, rk_lit(""), 0) && !rk_set_seen(&s, RK_STR_NULL, 0));
	ck_assert(rk_set_seen(&s, rk_lit("a"), 1) && rk_set_seen(&s, RK_STR_NULL, 0));
	ck_assert_uint_eq(s.count, 5);
	ck_assert_uint_eq(rk_set_times(&s, rk_lit("a"), 1), 2);
	ck_assert_uint_eq(rk_set_times(&s, rk_lit("b"), 1), 0);
}
END_TEST

/* With an expected size of 0 all keys share one tree, as they do when their hashes collide. */
START_TEST(keys_keep_their_order_and_value_whatever_size_was_expected)
{
	enum { KEYS = 20000 };

	for (int expected = 0; expected <= KEYS; expected += KEYS) {
		struct rk_set s = rk_set_make(&arena, expected);
		uint32_t right = 0;
		for (uint32_t i = 0; i < KEYS; i++)
			rk_set_add(&s, rk_arena_print(&arena, "t%u", i / 7), i % 7)->value = 3 * i;
		for (uint32_t i = 0; i < KEYS; i++) {
			const struct rk_set_entry *e = rk_set_add(&s, rk_arena_print(&arena, "t%u", i / 7), i % 7);
			right += e->times == 2 && e->index == i && e->value == 3 * i;
		}
		ck_assert_uint_eq(right, KEYS);
		ck_assert_uint_eq(s.count, KEYS);
	}
}
END_TEST

START_TEST(without_memory_every_key_is_new_and_the_arena_is_over)
{
	rk_arena_init(&arena, 0);
	struct rk_set s = rk_set_make(&arena, 100);

	ck_assert_uint_eq(rk_set_add(&s, rk_lit("a"), 0)->index, 0);
	ck_assert_uint_eq(rk_set_add(&s, rk_lit("a"), 0)->index, 1);
	ck_assert(rk_set_find(&s, rk_lit("a"), 0) == NULL && arena.over);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_key_is_its_string_and_its_number,
		keys_keep_their_order_and_value_whatever_size_was_expected, without_memory_every_key_is_new_and_the_arena_is_over };

	return claims("set", all, rk_countof(all), before, after);
}
