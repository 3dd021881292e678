/* t_topics.c - what one may have of a topic: whose limit counts, and who shares it. */
#include <check.h>
#include "src/access/quota/quota_topics.h"

#define NAMED(s) ((struct quota_part){ QUOTA_NAMED, rk_lit(s) })
#define ABSENT ((struct quota_part){ QUOTA_ABSENT, RK_STR_NULL })
#define EACH ((struct quota_part){ QUOTA_DEFAULT, RK_STR_NULL })
static struct quota_topics *t;

static void
start(void)
{
	t = access_topics_new(11, 1000);
}

static void
stop(void)
{
	access_topics_free(t);
}

static void
limit(struct quota_part topic, struct quota_part user, struct quota_part client, double most)
{
	ck_assert_int_eq(access_topics_set(t, QUOTA_PRODUCE, topic, user, client, most), RK_OK);
}

/* Far more than any limit here: is it too much? */
static bool
held(const char *topic, const char *user, const char *client)
{
	struct quota_who who = { .user = rk_str_of(user), .client = rk_str_of(client) };

	return access_topics_use(t, QUOTA_PRODUCE, rk_str_of(topic), who, 1e6, 1000) > 0;
}

START_TEST(without_limits_nobody_is_held)
{
	ck_assert(!access_topics_any(t, QUOTA_PRODUCE));
	ck_assert(!held("orders", "alice", "c"));
}
END_TEST

START_TEST(a_topics_own_limit_is_shared_and_no_other_topics)
{
	limit(NAMED("orders"), ABSENT, ABSENT, 100);
	ck_assert(access_topics_any(t, QUOTA_PRODUCE) && !access_topics_any(t, QUOTA_FETCH));
	ck_assert(held("orders", "alice", "c"));
	struct quota_who bob = { .user = rk_lit("bob"), .client = rk_lit("d") };
	ck_assert_int_gt(access_topics_use(t, QUOTA_PRODUCE, rk_lit("orders"), bob, 0, 1001), 0);
	ck_assert(!held("bills", "alice", "c"));
}
END_TEST

START_TEST(the_nearest_limit_counts)
{
	limit(NAMED("orders"), ABSENT, ABSENT, 100);
	limit(NAMED("orders"), NAMED("alice"), ABSENT, 1e9);
	limit(NAMED("orders"), EACH, NAMED("c"), 1e9);
	ck_assert(!held("orders", "alice", "x"));
	ck_assert(!held("orders", "bob", "c"));
	ck_assert(held("orders", "bob", "x"));
	limit(NAMED("orders"), NAMED("alice"), ABSENT, -1);
	ck_assert(held("orders", "alice", "x"));
}
END_TEST

START_TEST(topics_without_a_limit_have_the_default_each)
{
	limit(EACH, ABSENT, ABSENT, 100);
	limit(NAMED("big"), ABSENT, ABSENT, 1e9);
	ck_assert(held("orders", "alice", "c"));
	ck_assert(!held("big", "alice", "c"));
	struct quota_who alice = { .user = rk_lit("alice"), .client = rk_lit("c") };
	ck_assert_int_eq(access_topics_use(t, QUOTA_PRODUCE, rk_lit("bills"), alice, 1, 1001), 0);
}
END_TEST

START_TEST(in_all_topics_somebody_has_a_budget_in_each)
{
	const struct quota_who alice = { .user = rk_lit("alice"), .client = rk_lit("c") };

	limit(EACH, NAMED("alice"), ABSENT, 100);
	limit(EACH, ABSENT, ABSENT, 1e9);
	limit(NAMED("big"), ABSENT, ABSENT, 1e9);
	limit(NAMED("small"), NAMED("alice"), EACH, 10);
	ck_assert(held("orders", "alice", "c"));
	ck_assert(!held("orders", "bob", "c"));
	ck_assert(!held("big", "alice", "c")); /* a topic's own comes first */
	ck_assert(held("small", "alice", "c"));
	ck_assert_int_eq(access_topics_use(t, QUOTA_PRODUCE, rk_lit("bills"), alice, 1, 1001), 0);
	ck_assert_int_gt(access_topics_use(t, QUOTA_PRODUCE, rk_lit("orders"), alice, 1, 1001), 0);
	limit(EACH, NAMED("alice"), ABSENT, -1);
	ck_assert(!held("orders", "alice", "c"));
}
END_TEST

START_TEST(what_is_removed_is_forgotten)
{
	limit(NAMED("orders"), NAMED("alice"), NAMED("c"), 100);
	limit(NAMED("orders"), NAMED("alice"), NAMED("c"), -1);
	limit(NAMED("orders"), NAMED("bob"), NAMED("c"), -1);
	ck_assert(!access_topics_any(t, QUOTA_PRODUCE));
	limit(NAMED("orders"), NAMED("alice"), NAMED("c"), 100);
	access_topics_clear(t);
	ck_assert(!access_topics_any(t, QUOTA_PRODUCE) && !held("orders", "alice", "c"));
}
END_TEST

START_TEST(topics_share_the_memory_of_their_budgets)
{
	char name[1000], topic[20];

	memset(name, 'x', sizeof name);
	for (int k = 0; k < 4; k++) { /* each would have room for 20,000 of these */
		snprintf(topic, sizeof topic, "t%d", k);
		limit((struct quota_part){ QUOTA_NAMED, rk_str_of(topic) }, EACH, ABSENT, 100);
		for (int i = 0; i < 15000; i++) {
			memcpy(name, &i, sizeof i);
			struct quota_who who = { .user = { name, sizeof name }, .client = rk_lit("c") };
			(void)access_topics_use(t, QUOTA_PRODUCE, rk_str_of(topic), who, 1, 1000);
		}
	}
	ck_assert_uint_gt(access_topics_budgets(t), 15000);
	ck_assert_uint_lt(access_topics_budgets(t), (32 << 20) / sizeof name + 1);
	for (int64_t i = 0; access_topics_budgets(t) > 0; i++) {
		ck_assert_int_lt(i, 5000);
		access_topics_forget(t, 1000 + 11000 + 600000 + i);
	}
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("topics");
	TCase *c = tcase_create("topics");

	tcase_add_checked_fixture(c, start, stop);
	tcase_add_test(c, without_limits_nobody_is_held);
	tcase_add_test(c, a_topics_own_limit_is_shared_and_no_other_topics);
	tcase_add_test(c, the_nearest_limit_counts);
	tcase_add_test(c, topics_without_a_limit_have_the_default_each);
	tcase_add_test(c, in_all_topics_somebody_has_a_budget_in_each);
	tcase_add_test(c, what_is_removed_is_forgotten);
	tcase_add_test(c, topics_share_the_memory_of_their_budgets);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
