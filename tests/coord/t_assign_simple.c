/* t_assign_simple.c - claims about the assignor of share groups, at all small sizes, from any assignment. */
#include <check.h>
#include "src/coord/group/assign.h"

enum { MEMBERS = 1000, SMALL = 14 };

static struct rk_arena a;
static struct coord_assign_member m[MEMBERS];
static const int32_t places[] = { 0, 1, 2 };
static uint64_t dice;

static void
begin(void)
{
	rk_arena_init(&a, 256 << 20);
	memset(m, 0, sizeof m);
	dice = 1;
}

static void
over(void)
{
	rk_arena_free(&a);
}

static int32_t
roll(int32_t sides)
{
	dice = dice * 6364136223846793005u + 1442695040888963407u;
	return (int32_t)((dice >> 33) % (uint64_t)sides);
}

static struct coord_parts
parts_of(int32_t topics, int32_t each)
{
	struct coord_parts p = coord_parts_make(topics * each, &a);

	for (int32_t i = 0; i < topics * each; i++)
		coord_parts_add(&p, (struct rk_uuid){ { (uint8_t)(1 + i / each) } }, i % each, 0);
	return p;
}

/* Returns how many seats are new to their members. */
static int32_t
assign(struct coord_parts all, int32_t members)
{
	int32_t moved = 0;

	ck_assert(coord_assign_simple(all, m, members, &a));
	for (int32_t i = 0; i < members; i++) {
		moved += coord_parts_less(m[i].gets, m[i].has, &a).count;
		m[i].has = m[i].gets;
	}
	return moved;
}

static void
all_read(int32_t topics, int32_t members)
{
	for (int32_t i = 0; i < members; i++)
		m[i].topic = places, m[i].topics = topics;
}

static int32_t
readers(const struct coord_part *p, int32_t members)
{
	int32_t n = 0;

	for (int32_t i = 0; i < members; i++)
		n += coord_parts_find(&m[i].gets, p->topic, p->index) != NULL;
	return n;
}

static void
is_even(struct coord_parts all, int32_t members)
{
	int32_t each = (members + all.count - 1) / all.count, least = each * all.count / members;

	for (int32_t p = 0; p < all.count; p++)
		ck_assert_int_eq(readers(&all.at[p], members), each);
	for (int32_t i = 0; i < members; i++)
		ck_assert(coord_parts_within(m[i].gets, all) && (m[i].gets.count == least || m[i].gets.count == least + 1));
}

START_TEST(members_get_as_many_as_kafka_gives_them)
{
	static const struct {
		int32_t partitions;
		const char *counts;
	} want[] = { { 4, "4" }, { 6, "2121" }, { 2, "211" }, { 1, "111" }, { 3, "2112111" } };

	for (size_t k = 0; k < rk_countof(want); k++) {
		int32_t members = (int32_t)strlen(want[k].counts);
		all_read(1, members);
		assign(parts_of(1, want[k].partitions), members);
		for (int32_t i = 0; i < members; i++)
			ck_assert_int_eq(m[i].gets.count, want[k].counts[i] - '0');
	}
}
END_TEST

START_TEST(it_is_even_whatever_members_had_and_then_it_stays)
{
	for (int32_t round = 0; round < SMALL * SMALL * 20; round++) {
		int32_t members = 1 + round % SMALL, topics = 1 + roll(2);
		struct coord_parts all = parts_of(topics, 1 + round / SMALL % SMALL), more = parts_of(3, SMALL + 1);
		all_read(topics, members);
		for (int32_t i = 0; i < members; i++) {
			m[i].has = coord_parts_make(4, &a);
			for (int32_t k = roll(5); k > 0; k--)
				m[i].has.at[m[i].has.count++] = roll(5) == 0 ? more.at[roll(more.count)] : all.at[roll(all.count)];
			coord_parts_sort(&m[i].has);
		}
		assign(all, members);
		is_even(all, members);
		ck_assert_int_eq(assign(all, members), 0);
		rk_arena_reset(&a);
	}
}
END_TEST

START_TEST(a_new_member_takes_only_what_it_is_due)
{
	struct coord_parts all = parts_of(1, 12);

	all_read(1, 4);
	assign(all, 3);
	ck_assert_int_eq(assign(all, 4), 3);
	ck_assert_int_eq(m[3].gets.count, 3);
}
END_TEST

START_TEST(members_that_differ_share_each_topic_by_itself)
{
	struct coord_parts all = parts_of(3, 4);

	all_read(2, 1);
	m[1].topic = places, m[1].topics = 1;
	m[2].topic = places + 1, m[2].topics = 1;
	assign(all, 4);
	ck_assert(m[0].gets.count == 4 && m[1].gets.count == 2 && m[2].gets.count == 2 && m[3].gets.count == 0);
	ck_assert(m[1].gets.at[1].topic.id[0] == 1 && m[2].gets.at[0].topic.id[0] == 2);
	for (int32_t p = 0; p < all.count; p++)
		ck_assert_int_eq(readers(&all.at[p], 4), p < 8);
	ck_assert_int_eq(assign(all, 4), 0);
}
END_TEST

START_TEST(a_thousand_members_are_assigned_to_few_partitions_and_to_many)
{
	all_read(3, MEMBERS);
	for (int32_t each = 1; each <= 1000; each *= 10) {
		assign(parts_of(3, each), MEMBERS);
		is_even(parts_of(3, each), MEMBERS);
	}
}
END_TEST

START_TEST(nothing_is_fine_and_no_memory_is_no_answer)
{
	struct coord_parts all = parts_of(1, 5000);
	struct rk_arena small;

	assign(parts_of(0, 1), 2);
	ck_assert(m[0].gets.count == 0 && m[1].gets.count == 0);
	assign(all, 0);
	all_read(1, 2);
	rk_arena_init(&small, 64 << 10);
	ck_assert(!coord_assign_simple(all, m, 2, &small));
	rk_arena_free(&small);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("coord_assign_simple");
	TCase *t = tcase_create("coord_assign_simple");

	tcase_add_checked_fixture(t, begin, over);
	tcase_set_timeout(t, 60);
	tcase_add_test(t, members_get_as_many_as_kafka_gives_them);
	tcase_add_test(t, it_is_even_whatever_members_had_and_then_it_stays);
	tcase_add_test(t, a_new_member_takes_only_what_it_is_due);
	tcase_add_test(t, members_that_differ_share_each_topic_by_itself);
	tcase_add_test(t, a_thousand_members_are_assigned_to_few_partitions_and_to_many);
	tcase_add_test(t, nothing_is_fine_and_no_memory_is_no_answer);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed == 0 ? 0 : 1;
}
