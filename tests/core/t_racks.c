/* t_racks.c - min.insync.racks on the leader. Brokers 1 and 2 are in rack a, and broker 3 is in rack b. */
#include "src/meta/racks/racks.h"
#include "tests/core/replica_help.h"

static const int32_t three[] = {1, 2, 3}, one_rack[] = {1, 2}, two_racks[] = {1, 3};
static struct core_partition *p;

static void
begin(void)
{
	pair_begin();
	broker_in(1, "a");
	broker_in(2, "a");
	broker_in(3, "b");
	topic_of("t", 1, 1, three, 3);
	config_is("t", META_MIN_RACKS, "2");
	p = part("t", 0);
}

static enum rk_err
produce(void)
{
	enum rk_err err = put(p, batch_of(1, b.w.wall_ms)).err;

	settle();
	return err;
}

/* One record that only rack a has, and then an ISR without rack b. */
static void
lose_rack_b(void)
{
	ck_assert_int_eq(produce(), RK_OK);
	fetch_as(2, 1, 0, 1, 0, 0);
	partition_is(1, 0, 1, one_rack, 2, false);
	ck_assert_int_eq(p->high, 0);
}

static void
grant_proposal(int32_t count)
{
	struct core_isr_wish *w;

	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &w), 1);
	ck_assert_int_eq(w->members, count);
	core_isr_answer(b.core, p->topic->id, 0, RK_OK, p->partition_epoch + 1);
	core_isr_done(b.core);
}

START_TEST(one_rack_neither_accepts_nor_commits)
{
	lose_rack_b();
	struct core_append a = put(p, batch_of(1, b.w.wall_ms));
	ck_assert_int_eq(a.err, RK_NOT_ENOUGH_REPLICAS);
	ck_assert_ptr_nonnull(strstr(a.message.at, "min.insync.racks=2"));
	ck_assert_int_eq(core_end(p), 1);
	partition_is(1, 0, 1, two_racks, 2, false);
	ck_assert_int_eq(p->high, 0);
	fetch_as(3, 1, 0, 1, 0, 0);
	ck_assert_int_eq(p->high, 1);
	ck_assert_int_eq(produce(), RK_OK);
}
END_TEST

START_TEST(a_duplicate_is_not_acknowledged_by_one_rack)
{
	ck_assert_int_eq(put(p, batch_from(7, 0, 0)).err, RK_OK);
	settle();
	partition_is(1, 0, 1, one_rack, 2, false);
	fetch_as(2, 1, 0, core_end(p), 0, 0);
	ck_assert_int_eq(put(p, batch_from(7, 0, 0)).err, RK_NOT_ENOUGH_REPLICAS);
	partition_is(1, 0, 1, three, 3, false);
	struct core_append again = put(p, batch_from(7, 0, 0));
	ck_assert_int_eq(again.base_offset, 0);
	ck_assert(!core_acked(p, &again));
}
END_TEST

START_TEST(a_granted_shrink_commits_nothing)
{
	ck_assert_int_eq(produce(), RK_OK);
	fetch_as(2, 1, 0, 1, 0, 0);
	pass(2 * b.core->conf->replica_lag_time_max_ms);
	grant_proposal(2);
	ck_assert_int_eq(p->high, 0);
	partition_is(1, 0, 1, one_rack, 2, false);
	ck_assert_int_eq(p->high, 0);
	ck_assert_uint_eq(b.core->isr_shrinks, 1);
}
END_TEST

START_TEST(a_proposed_replica_adds_no_rack)
{
	lose_rack_b();
	fetch_as(3, 1, 0, 1, 0, 0);
	ck_assert_int_eq(produce(), RK_NOT_ENOUGH_REPLICAS);
	ck_assert_int_eq(p->high, 0);
	grant_proposal(3);
	partition_is(1, 0, 1, three, 3, false);
	ck_assert_int_eq(p->high, 1);
}
END_TEST

START_TEST(a_new_minimum_applies_to_a_shrink_that_was_granted_before)
{
	config_is("t", META_MIN_RACKS, NULL);
	ck_assert_int_eq(produce(), RK_OK);
	fetch_as(2, 1, 0, 1, 0, 0);
	pass(2 * b.core->conf->replica_lag_time_max_ms);
	grant_proposal(2);
	config_is("t", META_MIN_RACKS, "2");
	ck_assert_int_eq(p->high, 0);
	partition_is(1, 0, 1, one_rack, 2, false);
	ck_assert_int_eq(produce(), RK_NOT_ENOUGH_REPLICAS);
	ck_assert_int_eq(p->high, 0);
}
END_TEST

START_TEST(a_lower_minimum_commits_what_waits)
{
	lose_rack_b();
	config_is("t", META_MIN_RACKS, NULL);
	ck_assert_int_eq(p->high, 1);
	committed(KP_CONFIG_RECORD, &(struct kp_config_record){ .resource_type = META_OF_BROKER,
	    .resource_name = rk_lit(""), .name = rk_lit(META_MIN_RACKS), .value = rk_lit("2") });
	ck_assert_int_eq(produce(), RK_NOT_ENOUGH_REPLICAS);
	config_is("t", META_MIN_RACKS, "1");
	ck_assert_int_eq(produce(), RK_OK);
}
END_TEST

START_TEST(only_distinct_named_racks_count)
{
	static const char *const useless[] = { "a", "", NULL };

	for (size_t i = 0; i < rk_countof(useless); i++) {
		broker_in(3, useless[i]);
		ck_assert_int_eq(produce(), RK_NOT_ENOUGH_REPLICAS);
		broker_in(3, "c");
		ck_assert_int_eq(produce(), RK_OK);
	}
}
END_TEST

START_TEST(the_minimum_is_not_capped_by_the_replicas)
{
	config_is("t", META_MIN_RACKS, "2147483647");
	ck_assert_int_eq(produce(), RK_NOT_ENOUGH_REPLICAS);
	topic_is("single", 2, 1);
	p = part("single", 0);
	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_OK);
	config_is("single", META_MIN_RACKS, "2");
	ck_assert_int_eq(produce(), RK_NOT_ENOUGH_REPLICAS);
	ck_assert_int_eq(p->high, 0);
	broker_crash();
	p = part("single", 0);
	ck_assert_int_eq(produce(), RK_NOT_ENOUGH_REPLICAS);
	ck_assert(core_end_unknown(p));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {one_rack_neither_accepts_nor_commits, a_duplicate_is_not_acknowledged_by_one_rack,
	    a_granted_shrink_commits_nothing, a_proposed_replica_adds_no_rack,
	    a_new_minimum_applies_to_a_shrink_that_was_granted_before, a_lower_minimum_commits_what_waits,
	    only_distinct_named_racks_count, the_minimum_is_not_capped_by_the_replicas};

	return broker_claims("core_racks", all, rk_countof(all), begin, pair_end);
}
