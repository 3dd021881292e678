/* t_decide.c - what the controller decides to move, and why the rest waits. */
#include <check.h>
#include "src/meta/balance/decide.h"

enum { BROKERS_MAX = 8, PARTS_MAX = 400, WIDE = 3, NONE = -1 };
static const int64_t GB = 1000000000;
static struct meta_survey_broker broker[BROKERS_MAX];
static struct meta_even_broker even_broker[BROKERS_MAX];
static struct meta_survey_part part[PARTS_MAX], *step[PARTS_MAX];
static struct meta_even_part even_part[PARTS_MAX];
static int32_t was[PARTS_MAX][WIDE], at[PARTS_MAX][WIDE];
static struct meta_survey given, s;
static uint64_t state;

static int64_t
draw(int64_t below)
{
	state = state * 6364136223846793005u + 1442695040888963407u;
	return (int64_t)(state >> 16) % below;
}

/* Empty brokers with disks of 1,000 GB, in so many racks by turns. */
static void
brokers(uint32_t count, int32_t racks)
{
	given = (struct meta_survey){ .broker = broker, .part = part, .step = step, .repairs = true, .quiet = true,
		.even = { .broker = even_broker, .part = even_part, .brokers = count } };
	for (int32_t i = 0; i < (int32_t)count; i++)
		broker[i] = (struct meta_survey_broker){ .id = i, .rack = racks == 0 ? -1 : i % racks, .registered = true,
			.active = true, .reports = true, .total_bytes = 1000 * GB, .free_bytes = 1000 * GB };
}

static uint32_t
add(int32_t a, int32_t b, int32_t c, int64_t bytes)
{
	uint32_t i = given.even.parts++;

	memcpy(was[i], (int32_t[]){ a, b, c }, sizeof was[i]);
	even_part[i] = (struct meta_even_part){ .was = was[i], .at = at[i], .had = WIDE, .want = WIDE, .bytes = bytes };
	part[i] = (struct meta_survey_part){ .down = NONE, .copies = WIDE, .settled = true };
	for (int32_t k = 0; k < WIDE; k++)
		broker[was[i][k]].free_bytes -= bytes;
	return i;
}

static void
lose(int32_t b)
{
	broker[b].fenced = true;
	broker[b].active = broker[b].reports = false;
	for (uint32_t i = 0; i < given.even.parts; i++)
		for (int32_t k = 0; k < WIDE; k++)
			if (was[i][k] == b) {
				even_part[i].lost |= 1u << k;
				part[i] = (struct meta_survey_part){ .down = b, .copies = part[i].copies - 1 };
			}
}

static uint32_t
decide(void)
{
	s = given;
	meta_decide_moves(&s);
	return s.steps;
}

static void
carry_out(void)
{
	for (uint32_t n = 0; n < s.steps; n++) {
		size_t i = (size_t)(step[n] - part);
		for (int32_t k = 0; k < WIDE; k++) {
			broker[was[i][k]].free_bytes += even_part[i].bytes;
			broker[at[i][k]].free_bytes -= even_part[i].bytes;
		}
		memcpy(was[i], at[i], sizeof was[i]);
	}
}

static void
only_waits_for(enum meta_wait_cause cause, int32_t of)
{
	ck_assert_uint_eq(decide(), 0);
	ck_assert_uint_eq(s.waits, 1);
	ck_assert_int_eq(s.wait[0].cause, cause);
	ck_assert_int_eq(s.wait[0].broker, of);
}

START_TEST(the_partition_with_the_fewest_copies_goes_first_and_gets_the_room)
{
	brokers(7, 0);
	add(0, 2, 3, 100 * GB);
	uint32_t worst = add(0, 1, 2, 60 * GB);
	lose(0);
	lose(1);
	ck_assert_uint_eq(decide(), 2);
	ck_assert_ptr_eq(step[0], &part[worst]);
	ck_assert_int_eq(meta_even_arrivals(&even_part[worst]), 2);
	broker[3].free_bytes = broker[6].free_bytes = 100 * GB;
	broker[4].free_bytes = broker[5].free_bytes = 200 * GB;
	ck_assert_uint_eq(decide(), 1);
	ck_assert_int_eq(meta_even_arrivals(&even_part[worst]), 2);
	ck_assert_int_eq(s.wait[0].cause, META_CAUSE_ROOM);
}
END_TEST

START_TEST(a_repair_may_crowd_a_rack_if_none_is_given_up)
{
	static int32_t before[] = { 0, 1, 2, 3 }, after[4];

	brokers(5, 2);
	add(0, 1, 2, GB);
	lose(3);
	even_part[0] = (struct meta_even_part){ .was = before, .at = after, .had = 4, .want = 4, .bytes = GB,
		.lost = 1u << 3 };
	part[0] = (struct meta_survey_part){ .down = 3, .copies = 3 };
	ck_assert_uint_eq(decide(), 1);
	ck_assert_int_eq(after[3], 4);
}
END_TEST

START_TEST(a_repair_says_why_it_waits)
{
	brokers(4, 3);
	add(0, 1, 2, GB);
	lose(1);
	only_waits_for(META_CAUSE_RACKS, 1);
	broker[3].rack = -1;
	only_waits_for(META_CAUSE_RACKS, 1);
	broker[3].rack = 1;
	ck_assert_uint_eq(decide(), 1);
	broker[3].arriving_bytes = 900 * GB;
	only_waits_for(META_CAUSE_ROOM, 1);
	broker[3].total_bytes = 0; /* cordoned */
	only_waits_for(META_CAUSE_BROKERS, 1);
	broker[3].reports = false;
	only_waits_for(META_CAUSE_SIZES, 3);
	part[0].busy = true;
	only_waits_for(META_CAUSE_BUSY, 1);
	given.paused = true;
	only_waits_for(META_CAUSE_MAINTENANCE, 1);
	part[0].leaderless = true;
	only_waits_for(META_CAUSE_LEADER, 1);
	even_part[0].lost = 0;
	only_waits_for(META_CAUSE_DELAY, 1);
	given.repairs = false;
	only_waits_for(META_CAUSE_DISABLED, 1);
}
END_TEST

START_TEST(an_outage_stops_repair_until_brokers_are_unregistered)
{
	brokers(5, 0);
	add(0, 1, 2, GB);
	lose(0);
	lose(1);
	only_waits_for(META_CAUSE_OUTAGE, 1);
	broker[0].registered = false;
	ck_assert_uint_eq(decide(), 1);
}
END_TEST

START_TEST(a_broker_does_not_get_the_replica_of_its_own_failed_directory)
{
	brokers(4, 0);
	add(0, 1, 2, GB);
	even_part[0].lost = 1 | 2;
	part[0].down = 0;
	ck_assert_uint_eq(decide(), 1);
	ck_assert_int_eq(meta_even_arrivals(&even_part[0]), 1);
	ck_assert_int_eq(s.wait[0].cause, META_CAUSE_BROKERS);
}
END_TEST

/* The full broker has the fewest replicas. A move to it would never start, and would be planned again and again. */
START_TEST(an_empty_partition_is_not_repaired_onto_a_full_broker)
{
	brokers(5, 0);
	add(0, 1, 2, 0);
	add(1, 2, 4, GB);
	broker[3].free_bytes = 70 * GB;
	lose(0);
	ck_assert_uint_eq(decide(), 1);
	ck_assert(meta_even_has(at[0], WIDE, 4));
	broker[4].free_bytes = 70 * GB;
	only_waits_for(META_CAUSE_ROOM, 0);
}
END_TEST

START_TEST(a_full_disk_is_relieved_and_not_filled_again)
{
	brokers(4, 0);
	given.balances = true;
	broker[0].total_bytes = broker[0].free_bytes = 100 * GB;
	for (int32_t i = 0; i < 120; i++)
		add(i % 4, (i + 1) % 4, (i + 2) % 4, GB);
	ck_assert_uint_gt(decide(), 0);
	ck_assert_int_eq(step[0]->reason, META_MOVE_DISK);
	carry_out();
	ck_assert_int_eq(broker[0].free_bytes, 25 * GB);
	decide();
	carry_out();
	ck_assert_int_eq(broker[0].free_bytes, 25 * GB);
	ck_assert_uint_eq(decide(), 0);
}
END_TEST

START_TEST(a_full_disk_waits_if_the_others_are_nearly_full)
{
	brokers(4, 0);
	given.balances = true;
	add(0, 1, 2, 10 * GB);
	broker[0].free_bytes = 150 * GB;
	broker[3].free_bytes = 255 * GB;
	only_waits_for(META_CAUSE_ROOM, 0);
}
END_TEST

START_TEST(a_new_broker_gets_its_share_at_once_and_changing_sizes_then_move_nothing)
{
	uint32_t count = 4 + (uint32_t)_i % 4, old = count - 1;
	int64_t least = INT64_MAX, most = 0;

	state = (uint64_t)_i;
	brokers(count, 0);
	given.balances = given.accepts_uneven = true;
	for (uint32_t i = 0; i < 30 * count; i++)
		add((int32_t)(i % old), (int32_t)((i + 1) % old), (int32_t)((i + 2) % old), draw(5) == 0 ? 0 : draw(4 * GB));
	ck_assert_uint_gt(decide(), 0);
	given.accepts_uneven = false;
	for (int round = 0; s.steps > 0; round++) {
		ck_assert_int_lt(round, 3);
		carry_out();
		decide();
	}
	for (uint32_t b = 0; b < count; b++) {
		least = rk_min(least, 1000 * GB - broker[b].free_bytes);
		most = rk_max(most, 1000 * GB - broker[b].free_bytes);
	}
	ck_assert_int_le(most, least + least / 10);
	for (uint32_t i = 0; i < given.even.parts; i++)
		even_part[i].bytes += even_part[i].bytes / 100 * (draw(11) - 5);
	ck_assert_uint_eq(decide(), 0);
}
END_TEST

START_TEST(another_imbalance_must_last)
{
	brokers(4, 0);
	given.balances = given.accepts_uneven = true;
	for (int32_t i = 0; i < 120; i++)
		add(i % 4, (i + 1) % 4, (i + 2) % 4, i % 4 == 0 ? 2 * GB : GB);
	only_waits_for(META_CAUSE_DELAY, NONE);
	given.accepts_uneven = false;
	ck_assert_uint_gt(decide(), 0);
	given.others = true;
	only_waits_for(META_CAUSE_BUSY, NONE);
}
END_TEST

START_TEST(a_full_disk_is_relieved_beside_other_moves_and_flapping_brokers)
{
	brokers(4, 0);
	given.balances = given.moving = true;
	given.quiet = false;
	for (int32_t i = 0; i < 85; i++)
		add(0, 1, 2, 10 * GB);
	broker[1].free_bytes = broker[2].free_bytes = 500 * GB;
	ck_assert_uint_eq(decide(), 10);
	broker[0].leaving_bytes = 40 * GB;
	ck_assert_uint_eq(decide(), 6);
	broker[0].leaving_bytes = 100 * GB;
	ck_assert_uint_eq(decide(), 0);
	ck_assert_uint_eq(s.waits, 0);
}
END_TEST

START_TEST(only_a_repair_fills_a_broker_beyond_the_target)
{
	brokers(4, 3);
	given.balances = true;
	add(0, 3, 1, 10 * GB);
	ck_assert_uint_eq(decide(), 1); /* to spread the racks */
	broker[2].free_bytes = broker[2].replica_bytes_max = 255 * GB;
	ck_assert_uint_eq(decide(), 0);
	ck_assert(meta_has_room(&broker[2], META_MOVE_BALANCE, 5 * GB));
	ck_assert(!meta_has_room(&broker[2], META_MOVE_BALANCE, 10 * GB));
	ck_assert(!meta_has_room(&broker[2], META_MOVE_DISK, 10 * GB));
	ck_assert(meta_has_room(&broker[2], META_MOVE_REPAIR, 10 * GB));
	lose(3);
	ck_assert_uint_eq(decide(), 1);
}
END_TEST

START_TEST(relief_does_not_crowd_a_rack)
{
	int32_t four[] = { 0, 1, 2, 3 }, planned[4];

	brokers(5, 2);
	given.balances = true;
	add(0, 1, 2, 10 * GB);
	even_part[0] = (struct meta_even_part){ .was = four, .at = planned, .had = 4, .want = 4, .bytes = 10 * GB };

	broker[1].free_bytes = 150 * GB;
	ck_assert_uint_eq(decide(), 0);
	broker[4].rack = broker[1].rack;
	ck_assert_uint_eq(decide(), 1);
}
END_TEST

/* It would grow there, and be moved away again. */
START_TEST(balancing_brings_no_empty_replica_to_a_broker_beyond_the_target)
{
	brokers(4, 0);
	given.balances = true;
	for (int i = 0; i < 40; i++)
		add(0, 1, 2, 0);
	ck_assert_uint_gt(decide(), 0);
	broker[3].free_bytes = 240 * GB;
	ck_assert(!meta_has_room(&broker[3], META_MOVE_BALANCE, 0));
	ck_assert(meta_has_room(&broker[3], META_MOVE_REPAIR, 0));
	decide();
	for (int i = 0; i < 40; i++)
		ck_assert(!meta_even_has(at[i], WIDE, 3));
}
END_TEST

START_TEST(a_replica_must_fit_one_directory)
{
	brokers(4, 0);
	add(0, 1, 2, 500 * GB);
	lose(1);
	broker[3].replica_bytes_max = 450 * GB;
	only_waits_for(META_CAUSE_ROOM, 1);
	ck_assert(!meta_has_room(&broker[3], META_MOVE_REPAIR, 500 * GB));
	broker[3].replica_bytes_max = 500 * GB;
	ck_assert_uint_eq(decide(), 1);
}
END_TEST

START_TEST(a_copy_that_stops_is_told_from_one_that_lags)
{
	struct meta_progress p = { 0 };

	ck_assert_int_eq(meta_note_progress(&p, 0, 100, 1000, 60), META_COPY_GAINS);
	ck_assert_int_eq(meta_note_progress(&p, 10, 90, 1100, 60), META_COPY_GAINS);
	ck_assert_int_eq(meta_note_progress(&p, 20, 95, 1159, 60), META_COPY_GAINS);
	ck_assert_int_eq(meta_note_progress(&p, 30, 92, 1160, 60), META_COPY_LAGS);
	ck_assert_int_eq(meta_note_progress(&p, 40, 89, 1200, 60), META_COPY_GAINS);
	ck_assert_int_eq(meta_note_progress(&p, 40, 50, 1260, 60), META_COPY_STOPPED); /* the leader's log has shrunk */
}
END_TEST

#define IDS(...) { (int32_t[]){ __VA_ARGS__ }, (int32_t)(sizeof((int32_t[]){ __VA_ARGS__ }) / sizeof(int32_t)) }

/* Two replicas of 1,2,3 move to 4, which is in sync, and to 5, which has failed. */
static const struct {
	struct kp_partition_record r;
	int32_t rack[5], target[WIDE];
} cancelled[] = {
	{ { .removing_replicas = IDS(1, 2), .isr = IDS(1, 2, 4) }, { NONE, NONE, NONE, NONE, NONE }, { 1, 2, 4 } },
	{ { .removing_replicas = IDS(1, 2), .isr = IDS(1, 2, 4) }, { 0, 1, 2, 0, 1 }, { 1, 2, 3 } },
	{ { .removing_replicas = IDS(1, 3), .isr = IDS(1, 4) }, { NONE, NONE, NONE, NONE, NONE }, { 1, 2, 4 } },
	{ { .removing_replicas = IDS(2, 3), .isr = IDS(1, 4) }, { 2, 1, 0, 0, 1 }, { 1, 2, 4 } },
	{ { .removing_replicas = IDS(2, 3), .isr = IDS(1, 4) }, { 2, 0, 1, 0, 1 }, { 1, 4, 3 } },
	{ { .removing_replicas = IDS(2, 3), .isr = IDS(1, 2, 3, 4) }, { 2, 0, 1, 0, 1 }, { 1, 2, 3 } },
};

START_TEST(a_cancellation_keeps_racks_and_then_copies)
{
	struct kp_partition_record r = cancelled[_i].r;
	int32_t target[5];

	r.replicas = (typeof(r.replicas))IDS(1, 2, 3, 4, 5);
	r.adding_replicas = (typeof(r.adding_replicas))IDS(4, 5);
	ck_assert_int_eq(meta_cancel_target(&r, cancelled[_i].rack, target), WIDE);
	ck_assert_mem_eq(target, cancelled[_i].target, sizeof cancelled[_i].target);
}
END_TEST

int
main(void)
{
	Suite *suite = suite_create("decide");
	TCase *t = tcase_create("decide");

	tcase_add_test(t, the_partition_with_the_fewest_copies_goes_first_and_gets_the_room);
	tcase_add_test(t, a_repair_may_crowd_a_rack_if_none_is_given_up);
	tcase_add_test(t, a_repair_says_why_it_waits);
	tcase_add_test(t, an_outage_stops_repair_until_brokers_are_unregistered);
	tcase_add_test(t, a_broker_does_not_get_the_replica_of_its_own_failed_directory);
	tcase_add_test(t, an_empty_partition_is_not_repaired_onto_a_full_broker);
	tcase_add_test(t, a_full_disk_is_relieved_and_not_filled_again);
	tcase_add_test(t, a_full_disk_waits_if_the_others_are_nearly_full);
	tcase_add_loop_test(t, a_new_broker_gets_its_share_at_once_and_changing_sizes_then_move_nothing, 0, 100);
	tcase_add_test(t, another_imbalance_must_last);
	tcase_add_test(t, a_full_disk_is_relieved_beside_other_moves_and_flapping_brokers);
	tcase_add_test(t, only_a_repair_fills_a_broker_beyond_the_target);
	tcase_add_test(t, balancing_brings_no_empty_replica_to_a_broker_beyond_the_target);
	tcase_add_test(t, relief_does_not_crowd_a_rack);
	tcase_add_test(t, a_replica_must_fit_one_directory);
	tcase_add_test(t, a_copy_that_stops_is_told_from_one_that_lags);
	tcase_add_loop_test(t, a_cancellation_keeps_racks_and_then_copies, 0, rk_countof(cancelled));
	suite_add_tcase(suite, t);
	SRunner *r = srunner_create(suite);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
