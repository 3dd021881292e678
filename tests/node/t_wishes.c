/* t_wishes.c - topics that are made because somebody asks for them, and how many. */
#include <check.h>
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "src/access/quota/quota.h"
#include "src/node/inside.h"
#include "tests/sim/world/one.h"

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (level >= RK_WARN)
		fprintf(stderr, "%s\n", line);
}

/* Asks for the topic until it is there, or for three seconds. */
static bool
comes(const char *topic)
{
	struct kp_metadata_req_topics t = { .name = rk_str_of(topic) };
	struct kp_metadata_req q;

	kp_defaults(&kp_metadata_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	for (int i = 0; i < 30; i++) {
		const struct kp_metadata_res *a = one_ask(ONE_BROKER, KP_METADATA, 9, &q);
		ck_assert_ptr_nonnull(a);
		ck_assert_int_eq(a->throttle_time_ms, 0);
		if (a->topics.at[0].error_code == 0)
			return true;
		one_pass(ONE_SECOND / 10);
	}
	return false;
}

START_TEST(a_quota_of_changes_holds_for_topics_that_are_asked_for)
{
	const struct quota_part none = { .is = QUOTA_ABSENT }, app = { QUOTA_NAMED, rk_lit("app") };
	struct kp_find_coordinator_req q;

	one_start(quiet);
	ck_assert(comes("a"));
	ck_assert_int_eq(access_quota_set(one_node()->shared.changes, QUOTA_CHANGES, none, app, 0.1), RK_OK);
	ck_assert(comes("b"));
	ck_assert(comes("c")); /* a tenth of a partition is left, and may be overdrawn */
	ck_assert(!comes("d"));
	ck_assert(comes("a"));
	kp_defaults(&kp_find_coordinator_req_d, &q);
	q.key = rk_lit("g");
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_FIND_COORDINATOR, 3, &q));
	ck_assert(comes("__consumer_offsets")); /* the cluster's own */
	one_pass(10 * (int64_t)ONE_SECOND);
	ck_assert(comes("d"));
	one_stop();
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("node_wishes");
	TCase *t = tcase_create("node_wishes");

	tcase_set_timeout(t, 60);
	tcase_add_test(t, a_quota_of_changes_holds_for_topics_that_are_asked_for);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
