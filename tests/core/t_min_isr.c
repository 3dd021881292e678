/* t_min_isr.c - a leader never commits with an ISR and a min.insync.replicas that did not hold at the same time. */
#include "tests/core/replica_help.h"

#define MIN_ISR "min.insync.replicas"
static int32_t both[] = { 1, 2 }, only_1[] = { 1 }, only_2[] = { 2 };
static struct core_partition *p;

static void
elr_level_is(int16_t level)
{
	committed(KP_FEATURE_LEVEL_RECORD,
	    &(struct kp_feature_level_record){ rk_lit("eligible.leader.replicas.version"), level });
}

/* One record waits for broker 2. */
static void
begin(void)
{
	pair_begin();
	elr_level_is(1);
	topic_of("t", 1, 1, both, 2);
	p = part("t", 0);
	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_OK);
	settle();
}

/* The view has the record, but the broker has not reached it in the batch. */
static void
ahead(int16_t type, const void *record)
{
	t_begin();
	meta_plan_add(&t_plan, type, record);
	t_commit();
}

static void
minimum_ahead(const char *value)
{
	ahead(KP_CONFIG_RECORD, &(struct kp_config_record){ META_OF_TOPIC, rk_lit("t"), rk_lit(MIN_ISR), rk_str_of(value) });
}

static struct kp_partition_change_record
change(int32_t *isr, int32_t *elr)
{
	struct kp_partition_change_record r;

	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = p->topic->id;
	r.partition_id = 0;
	r.isr.at = isr;
	r.eligible_leader_replicas.at = elr;
	r.isr.len = r.eligible_leader_replicas.len = 1;
	return r;
}

START_TEST(a_deposed_leader_ignores_a_lower_minimum)
{
	struct kp_partition_change_record shrink = change(only_1, only_2), election = change(only_2, only_1);

	config_is("t", MIN_ISR, "2");
	committed(KP_PARTITION_CHANGE_RECORD, &shrink);
	election.leader = 2;
	ahead(KP_PARTITION_CHANGE_RECORD, &election);
	minimum_ahead("1");
	config_is("t", "retention.ms", "100000");
	broker_is(2, true);
	ck_assert_int_eq(p->high, 0);
}
END_TEST

START_TEST(a_leader_deposed_uncleanly_ignores_a_lower_minimum)
{
	struct kp_partition_change_record shrink = change(only_1, only_2), election = change(only_2, only_1);

	shrink.eligible_leader_replicas.len = election.eligible_leader_replicas.len = 0;
	config_is("t", MIN_ISR, "2");
	committed(KP_PARTITION_CHANGE_RECORD, &shrink);
	election.leader = 2;
	ahead(KP_PARTITION_CHANGE_RECORD, &election);
	minimum_ahead("1");
	config_is("t", "retention.ms", "100000");
	broker_is(2, true);
	ck_assert_int_eq(p->high, 0);
}
END_TEST

START_TEST(a_smaller_isr_waits_for_the_higher_minimum_before_it)
{
	struct kp_partition_change_record shrink = change(only_1, only_2);

	minimum_ahead("2");
	committed(KP_PARTITION_CHANGE_RECORD, &shrink);
	ck_assert_int_eq(p->high, 0);
	config_is("t", MIN_ISR, "1");
	committed(KP_CLEAR_ELR_RECORD, &(struct kp_clear_elr_record){ rk_lit("t") });
	ck_assert_int_eq(p->high, 1);
}
END_TEST

START_TEST(a_leftover_elr_is_cleared_by_a_proposal)
{
	struct kp_partition_change_record shrink = change(only_1, only_2);

	committed(KP_CONFIG_RECORD, &(struct kp_config_record){ META_OF_BROKER, rk_lit(""), rk_lit(MIN_ISR), rk_lit("2") });
	committed(KP_PARTITION_CHANGE_RECORD, &shrink);
	elr_level_is(0);
	ck_assert_int_eq(p->high, 0);
	committed(KP_CONFIG_RECORD, &(struct kp_config_record){ META_OF_BROKER, rk_lit("1"), rk_lit(MIN_ISR), rk_lit("1") });
	ck_assert_int_eq(p->high, 0);
	struct core_isr_wish *w;
	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &w), 1);
	ck_assert_int_eq(w->members, 1);
	shrink.eligible_leader_replicas.len = 0; /* as the controller does for any proposal */
	committed(KP_PARTITION_CHANGE_RECORD, &shrink);
	ck_assert_int_eq(p->high, 1);
}
END_TEST

START_TEST(a_granted_shrink_commits_with_its_record)
{
	struct core_isr_wish *w;

	elr_level_is(0); /* the controller may have enabled it since */
	pass(2 * b.core->conf->replica_lag_time_max_ms);
	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &w), 1);
	core_isr_answer(b.core, p->topic->id, 0, RK_OK, p->partition_epoch + 1);
	core_isr_done(b.core);
	config_is("t", "retention.ms", "100000");
	ck_assert_int_eq(p->high, 0);
	partition_is(1, 0, 1, only_1, 1, false);
	ck_assert_int_eq(p->high, 1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_deposed_leader_ignores_a_lower_minimum,
		a_leader_deposed_uncleanly_ignores_a_lower_minimum,
		a_smaller_isr_waits_for_the_higher_minimum_before_it, a_leftover_elr_is_cleared_by_a_proposal,
		a_granted_shrink_commits_with_its_record };

	return broker_claims("core_min_isr", all, rk_countof(all), begin, pair_end);
}
