/* t_bypass.c - the decision to bypass the journal, against a modelled disk and modelled producers. */
#include <check.h>
#include "storage/dir/bypass.h"

enum { KIB = 1024, MB = 1000000, BATCH = 16 * KIB, JOURNAL_HALF = 16 << 20 };

struct disk {
	double bytes_s, ops_s, latency_s;
};
struct load {
	double offered; /* bytes per second, at most */
	double in_flight, batch, logs;
};

static const struct disk slow = { 20 * MB, 16000, 0.001 }, gp3 = { 125 * MB, 3000, 0.001 },
	few_ops = { 125 * MB, 500, 0.001 }, distant = { 125 * MB, 3000, 0.008 }, fast = { 2000 * MB, 200000, 0.0001 };
static const struct load six = { 1e12, 24 * BATCH, BATCH, 6 }, hundred = { 1e12, 100 * BATCH, BATCH, 100 };

static struct st_bypass decision;
static bool bypass;
static double debt; /* journaled bytes that are not in the segments yet */
static uint32_t noise;

struct outcome {
	double rate, bypassed; /* bytes per second; the share of the time */
	int switches;
};

static double
least(double a, double b)
{
	return a < b ? a : b;
}

static double
most(double a, double b)
{
	return a > b ? a : b;
}

static double
logs_in(struct load l, double bytes)
{
	return least(l.logs, most(1, bytes / l.batch));
}

/* Many logs have no write buffers, so their second writes begin only when half of the journal is full. */
static bool
defers(struct load l)
{
	return l.logs > 64 && debt < JOURNAL_HALF;
}

static double
write_seconds(struct disk d, struct load l, double bytes)
{
	if (!bypass)
		return most(d.latency_s, most((defers(l) ? 1 : 2) * bytes / d.bytes_s, (1 + bytes / (128 * KIB)) / d.ops_s));
	double logs = logs_in(l, bytes);
	return most(3 * d.latency_s, most((bytes + logs * 6 * KIB + 8 * KIB + debt) / d.bytes_s, (logs + 2) / d.ops_s));
}

/* Each write carries what arrived during the last one. Two journal writes share what the producers have in flight. */
static struct st_sample
sample(struct disk d, struct load l)
{
	struct st_sample s = { .quickest_ms = INT64_MAX };
	double limit = bypass ? l.in_flight : l.in_flight / 2, bytes = l.batch, seconds = 0, busy = 0, owed = debt;

	for (int i = 0; i < 200; i++)
		bytes = least(limit, most(l.batch, l.offered * write_seconds(d, l, bytes)));
	while (seconds * 1000 < ST_SAMPLE_MS || s.writes < 2) {
		noise = noise * 1664525 + 1013904223;
		double took = write_seconds(d, l, bytes) * (0.7 + (noise >> 24) / 255.0 * 0.6);
		debt = bypass ? 0 : debt + (defers(l) ? bytes : 0);
		busy += took;
		seconds += most(took, bytes / l.offered);
		s.writes++;
		s.shares += (int64_t)logs_in(l, bytes);
		s.quickest_ms = rk_min(s.quickest_ms, (int64_t)(took * 1000));
	}
	s.ms = (int64_t)(seconds * 1000);
	s.busy_ms = s.write_ms = (int64_t)(busy * 1000);
	s.bytes = s.write_bytes = s.writes * (int64_t)bytes;
	s.deferred = (int64_t)(debt - owed);
	return s;
}

static struct outcome
run(struct disk d, struct load l, int seconds)
{
	struct outcome o = { 0 };
	int64_t ms = 0;

	while (ms <= 1000 * seconds) {
		struct st_sample s = sample(d, l);
		ms += s.ms;
		o.rate += (double)s.bytes * 1000;
		o.bypassed += bypass ? (double)s.ms : 0;
		bool next = st_bypass_step(&decision, &s);
		o.switches += next != bypass;
		bypass = next;
	}
	return (struct outcome){ o.rate / (double)ms, o.bypassed / (double)ms, o.switches };
}

static struct load
at(double offered, struct load l)
{
	l.offered = offered;
	return l;
}

/* The journal's header is its first write. */
static void
begin(struct disk d)
{
	decision = (struct st_bypass){ 0 };
	bypass = false;
	debt = 0;
	noise = 1;
	ck_assert_int_eq(run(d, (struct load){ 4 * KIB, 8 * KIB, 4 * KIB, 1 }, 1).switches, 0);
}

START_TEST(a_disk_at_its_bandwidth_is_written_once)
{
	struct disk d = _i % 2 ? gp3 : slow;

	begin(d);
	(void)run(d, six, 2);
	ck_assert_int_eq(decision.state, ST_BYPASS_ON);
	struct outcome hour = run(d, six, 3600);
	ck_assert_double_gt(hour.rate, 0.85 * d.bytes_s);
	ck_assert_int_le(hour.switches, 16);
}
END_TEST

START_TEST(second_writes_that_are_put_off_do_not_flatter_the_journal)
{
	begin(slow);
	(void)run(slow, hundred, 8);
	ck_assert_int_eq(decision.state, ST_BYPASS_ON);
	ck_assert_double_gt(run(slow, hundred, 600).rate, 0.7 * slow.bytes_s);
}
END_TEST

START_TEST(nor_do_they_count_against_a_journal_that_carries_the_load)
{
	decision = (struct st_bypass){ 0 };
	for (int i = 0; i < 100 && decision.trial_rate == 0; i++) {
		struct st_sample s = { .ms = 250, .busy_ms = 250, .bytes = 8 * MB, .writes = 50, .write_ms = 250,
			.write_bytes = 8 * MB, .shares = 200, .quickest_ms = 1, .deferred = i < 3 ? 8 * MB : 0 };
		(void)st_bypass_step(&decision, &s);
	}
	ck_assert(decision.trial_rate > 0 && !decision.won);
}
END_TEST

/* The first trial is compared with a journal that had the burst. */
START_TEST(the_end_of_a_burst_does_not_delay_the_decision)
{
	struct disk bursting = { 60 * MB, slow.ops_s, slow.latency_s };

	begin(slow);
	while (!bypass)
		(void)run(bursting, six, 0);
	(void)run(slow, six, 3);
	ck_assert_int_eq(decision.state, ST_BYPASS_ON);
}
END_TEST

START_TEST(a_trial_in_which_the_load_pauses_is_not_lost)
{
	begin(slow);
	while (!bypass)
		(void)run(slow, six, 0);
	bypass = st_bypass_step(&decision, &(struct st_sample){ .ms = 2000 });
	ck_assert(!bypass);
	(void)run(slow, six, 2);
	ck_assert_int_eq(decision.state, ST_BYPASS_ON);
}
END_TEST

START_TEST(a_disk_at_its_operations_keeps_the_journal)
{
	struct disk d = _i == 0 ? gp3 : few_ops;
	struct load l = _i == 0 ? hundred : six;

	begin(d);
	struct outcome hour = run(d, l, 3600);
	ck_assert_int_gt(hour.switches, 0);
	ck_assert_double_lt(hour.bypassed, 0.01);
}
END_TEST

START_TEST(nothing_is_tried_while_the_journal_cannot_be_beaten)
{
	const struct {
		struct disk disk;
		struct load load;
	} cases[] = { { fast, six }, { fast, hundred }, { slow, at(5 * MB, six) }, { distant, at(10 * MB, six) },
		{ slow, { 100000, 100000, 100, 1 } }, { slow, { 1e12, 1000 * KIB, KIB, 1000 } } };

	for (uint32_t i = 0; i < rk_countof(cases); i++) {
		begin(cases[i].disk);
		ck_assert_msg(run(cases[i].disk, cases[i].load, 60).switches == 0, "case %u", i);
	}
}
END_TEST

START_TEST(a_load_that_only_joint_rounds_carry_gets_through)
{
	begin(slow);
	struct outcome o = run(slow, at(14 * MB, six), 600);
	ck_assert_double_gt(o.rate, 13 * MB);
	ck_assert_int_le(o.switches, 10);
}
END_TEST

START_TEST(near_the_journals_limit_switches_are_ten_seconds_apart_on_average)
{
	begin(slow);
	ck_assert_int_le(run(slow, at((8 + _i / 4.0) * MB, six), 600).switches, 600 / 10);
}
END_TEST

START_TEST(the_journal_returns_when_the_load_falls)
{
	begin(slow);
	(void)run(slow, six, 5);
	ck_assert_int_eq(run(slow, at(2 * MB, six), 2).switches, 1);
	ck_assert(!bypass);
	(void)run(slow, six, 2);
	ck_assert_int_eq(decision.state, ST_BYPASS_ON);
}
END_TEST

START_TEST(it_follows_a_disk_whose_speed_changes_tenfold)
{
	struct disk crawling = { slow.bytes_s / 10, slow.ops_s, slow.latency_s };
	struct disk quick = { slow.bytes_s * 10, slow.ops_s, slow.latency_s };

	begin(slow);
	for (int i = 0; i < 5; i++) {
		ck_assert_int_le(run(quick, six, 4).switches, 4);
		ck_assert_double_gt(run(quick, six, 20).rate, 0.48 * quick.bytes_s);
		(void)run(slow, six, 4);
		ck_assert_double_gt(run(slow, six, 20).rate, 0.8 * slow.bytes_s);
		(void)run(crawling, six, 4);
		ck_assert_double_gt(run(crawling, six, 20).rate, 0.8 * crawling.bytes_s);
		(void)run(slow, six, 4);
		ck_assert_double_gt(run(slow, six, 20).rate, 0.8 * slow.bytes_s);
	}
}
END_TEST

START_TEST(a_lost_trial_does_not_outlast_its_disk)
{
	begin(few_ops);
	(void)run(few_ops, six, 500);
	(void)run((struct disk){ 10 * MB, 16000, 0.001 }, six, 3);
	ck_assert_int_eq(decision.state, ST_BYPASS_ON);
}
END_TEST

START_TEST(a_stall_of_a_fast_disk_is_soon_forgotten)
{
	begin(fast);
	(void)run(slow, at(15 * MB, six), 1 + _i);
	(void)run(fast, at(15 * MB, six), 2);
	ck_assert_double_eq(run(fast, at(15 * MB, six), 60).bypassed, 0);
}
END_TEST

START_TEST(a_trial_that_began_in_a_stall_is_soon_repeated)
{
	begin(gp3);
	while (!bypass)
		(void)run(slow, at(30 * MB, six), 0);
	(void)run(gp3, at(30 * MB, six), 2);
	ck_assert_int_eq(decision.state, ST_BYPASS_ON);
	(void)run(gp3, at(30 * MB, six), 8);
	ck_assert_double_eq(run(gp3, at(30 * MB, six), 60).bypassed, 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("bypass");
	TCase *t = tcase_create("bypass");

	tcase_set_timeout(t, 60);
	tcase_add_loop_test(t, a_disk_at_its_bandwidth_is_written_once, 0, 2);
	tcase_add_test(t, second_writes_that_are_put_off_do_not_flatter_the_journal);
	tcase_add_test(t, nor_do_they_count_against_a_journal_that_carries_the_load);
	tcase_add_test(t, the_end_of_a_burst_does_not_delay_the_decision);
	tcase_add_test(t, a_trial_in_which_the_load_pauses_is_not_lost);
	tcase_add_loop_test(t, a_disk_at_its_operations_keeps_the_journal, 0, 2);
	tcase_add_test(t, nothing_is_tried_while_the_journal_cannot_be_beaten);
	tcase_add_test(t, a_load_that_only_joint_rounds_carry_gets_through);
	tcase_add_loop_test(t, near_the_journals_limit_switches_are_ten_seconds_apart_on_average, 0, 17);
	tcase_add_test(t, the_journal_returns_when_the_load_falls);
	tcase_add_test(t, it_follows_a_disk_whose_speed_changes_tenfold);
	tcase_add_test(t, a_lost_trial_does_not_outlast_its_disk);
	tcase_add_loop_test(t, a_stall_of_a_fast_disk_is_soon_forgotten, 0, 3);
	tcase_add_test(t, a_trial_that_began_in_a_stall_is_soon_repeated);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
