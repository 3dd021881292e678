/* t_state.c - the decisions of a tiered leader that tests/sim/history leaves out. */
#include "src/tier/history/state.h"
#include "tests/claim.h"

/* Its log starts and ends at offset 15, and the store has the offsets up to 40. */
static struct tier_facts
without_files(int32_t leader_epoch)
{
	return (struct tier_facts){ .knowledge = TIER_SEARCHED, .leader_epoch = leader_epoch, .leads = true, .alone = true,
		.start = 15, .log = { -1, 15 }, .stored = { 0, 40 }, .stored_start = 15, .catalog_end = 40 };
}

START_TEST(a_former_mirror_continues_if_its_history_has_later_records)
{
	const struct st_branch stop = { .leader_epoch = kp_history_promote(0, NULL), .end = 45 };
	struct tier_facts f = without_files(kp_history_promote(0, NULL) + 1);

	f.stopped = true;
	ck_assert_int_eq(tier_decide(&f), TIER_REBUILDING);
	f.stored.end = 15;
	ck_assert_int_eq(tier_decide(&f), TIER_BRANCHING);
	f.stored.end = 40;
	f.branch = &stop;
	ck_assert_int_eq(tier_decide(&f), TIER_REBUILDING);
	ck_assert(!tier_branch_applies(&stop, kp_history_promote((int32_t)stop.leader_epoch, NULL)));
}
END_TEST

START_TEST(a_mirror_that_lost_its_log_before_a_restart_continues_from_the_store_at_its_stop)
{
	struct tier_facts f = without_files(kp_history_promote(0, NULL));

	f.stopped = true;
	f.start = f.log.end = f.stored_start = f.catalog_end = 0;
	ck_assert_int_eq(tier_decide(&f), TIER_REBUILDING);
	f.alone = false;
	ck_assert_int_eq(tier_decide(&f), TIER_REBUILDING);
	f.knowledge = TIER_OPENED;
	ck_assert_int_eq(tier_decide(&f), TIER_LEARNING);
	f.overdue = true;
	ck_assert_int_eq(tier_decide(&f), TIER_BRANCHING);
}
END_TEST

START_TEST(a_log_looks_expired_only_if_the_catalog_reaches_its_end)
{
	struct tier_facts f = without_files(1);

	f.knowledge = TIER_LOADED;
	f.stored = (struct kp_tip){ -1, 0 , 0};
	f.catalog_end = 10;
	ck_assert_int_eq(tier_decide(&f), TIER_LEARNING);
	f.catalog_end = 15;
	ck_assert_int_eq(tier_decide(&f), TIER_SERVING);
}
END_TEST

START_TEST(a_leader_that_cannot_continue_waits_for_the_operator)
{
	struct tier_facts f = without_files(1);
	const struct st_branch continued = tier_next_branch(&f, TIER_CONTINUING);

	f.overdue = f.fenced = true;
	ck_assert_int_eq(tier_decide(&f), TIER_FENCED);
	f.branch = &continued;
	ck_assert_int_eq(tier_decide(&f), TIER_REBUILDING);
}
END_TEST

START_TEST(a_restore_that_the_cluster_metadata_lacks_replaces_no_records)
{
	struct tier_facts f = without_files(4);
	const struct st_branch restored = tier_restored_branch(3, f.stored, 0);

	f.branch = &restored;
	f.log = (struct kp_tip){ 2, 20, 0 };
	ck_assert(tier_state_serves(tier_decide(&f)));
	f.restore_epoch = 3;
	ck_assert_int_eq(tier_decide(&f), TIER_REBUILDING);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_former_mirror_continues_if_its_history_has_later_records,
		a_mirror_that_lost_its_log_before_a_restart_continues_from_the_store_at_its_stop,
		a_log_looks_expired_only_if_the_catalog_reaches_its_end,
		a_leader_that_cannot_continue_waits_for_the_operator,
		a_restore_that_the_cluster_metadata_lacks_replaces_no_records,
	};

	return claims("state", all, rk_countof(all), NULL, NULL);
}
