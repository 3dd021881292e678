/* t_pace.c - copies yield to clients: the rule on a model of a disk, and then between two brokers. */
#include "base/mem.h"
#include "tests/core/replica_help.h"

enum { MB = 1000000 };
static const int32_t all_three[] = {1, 2, 3}, without_2[] = {1, 3}, only_1[] = {1};

/* --- a disk that serves in order of arrival, with one copy and one client */
static struct model {
	struct core_pace pace;
	struct core_steps steps;
	int64_t now_ms, free_us;     /* free: the disk has done all that it was given */
	int64_t disk, latency_ms;    /* bytes per millisecond; of each write */
	int64_t client, growth;      /* bytes per millisecond: of the client, and of the copied partition */
	int64_t step_ms, step_done_ms, commit_ms, commit_done_ms;
	int64_t copied, commits, slow; /* slow: commits of more than slow_ms */
	int64_t slow_ms;
} m;

static void
model_is(int64_t disk_mb_s, int64_t latency_ms, int64_t client_mb_s)
{
	m = (struct model){ .now_ms = 1000, .step_ms = 1000, .disk = 1000 * disk_mb_s, .latency_ms = latency_ms,
		.client = 1000 * client_mb_s };
	core_pace_init(&m.pace, m.now_ms);
}

/* Returns when it is durable. */
static int64_t
submit(int64_t bytes)
{
	m.free_us = rk_max(m.free_us, 1000 * m.now_ms) + 1000 * bytes / m.disk;
	return (m.free_us + 999) / 1000 + m.latency_ms;
}

static void
run_client(void)
{
	if (m.client == 0 || m.now_ms < m.commit_done_ms)
		return;
	if (m.commit_ms > 0) {
		core_pace_commit(&m.pace, m.commit_ms, m.now_ms);
		m.commits++;
		m.slow += m.now_ms - m.commit_ms > m.slow_ms;
	}
	m.commit_done_ms = submit(m.client * (m.commit_ms > 0 ? m.now_ms - m.commit_ms : 1));
	m.commit_ms = m.now_ms;
}

/* Returns the copy's MB/s. */
static int64_t
run(int64_t ms, bool copies)
{
	m.copied = m.commits = m.slow = 0;
	for (int64_t end_ms = m.now_ms + ms; m.now_ms < end_ms; m.now_ms++) {
		run_client();
		if (!copies || m.now_ms < rk_max(m.step_done_ms, m.steps.resume_ms))
			continue;
		int64_t bytes = core_pace_step(&m.pace, &m.steps, m.now_ms);
		core_pace_charge(&m.pace, &m.steps, m.now_ms, bytes, m.growth * (m.now_ms - m.step_ms));
		m.step_ms = m.now_ms;
		m.step_done_ms = submit(bytes);
		m.copied += bytes;
	}
	return m.copied / ms / 1000;
}

START_TEST(an_idle_disk_is_used_fully)
{
	model_is(125, 1, 0);
	ck_assert_int_ge(run(10000, true), 115);
}
END_TEST

START_TEST(a_fast_disk_sets_no_limit_although_clients_write)
{
	model_is(3000, 0, 50);
	run(1000, false);
	run(500, true);
	ck_assert_int_ge(run(5000, true), 1500);
}
END_TEST

START_TEST(a_commit_waits_for_one_step_and_the_copy_takes_much_of_the_rest)
{
	model_is(125, 1, 20);
	run(2000, false);
	m.slow_ms = 2 + CORE_PACE_STEP_MS + 2; /* its own time, one step, and the slack of the limit */
	run(2000, true);
	ck_assert_int_ge(run(30000, true), 50);
	ck_assert_int_lt(100 * m.slow, m.commits);
}
END_TEST

START_TEST(a_copy_yields_to_clients_that_arrive_and_resumes_when_they_leave)
{
	model_is(125, 1, 0);
	run(5000, true);
	m.client = 20000;
	m.slow_ms = 15;
	run(2000, true);
	run(5000, true);
	ck_assert_int_eq(m.slow, 0);
	m.client = 0;
	run(6000, true);
	ck_assert_int_ge(run(5000, true), 115);
}
END_TEST

START_TEST(a_slow_disk_is_judged_by_its_own_latency)
{
	model_is(125, 20, 1);
	run(5000, true);
	ck_assert_int_ge(run(20000, true), 3 * CORE_PACE_FLOOR / 1000);
}
END_TEST

START_TEST(so_is_one_whose_commits_take_longer_than_a_window)
{
	model_is(125, 150, 1);
	run(30000, true);
	ck_assert_int_ge(m.pace.usual_us, 100000);
	ck_assert_int_gt(m.pace.rate, 4 * CORE_PACE_FLOOR);
}
END_TEST

/* The commits are slow in every window in which the rate applies, so it stays at the floor. */
START_TEST(a_copy_at_the_floor_gains_on_a_partition_that_grows_faster)
{
	model_is(1000, 1, 0);
	m.growth = 40000;
	int64_t copied = 0;
	for (int i = 0; i < 200; i++) {
		core_pace_commit(&m.pace, m.now_ms - (m.pace.at_floor ? 0 : 500), m.now_ms);
		run(CORE_PACE_WINDOW_MS, true);
		copied += i < 100 ? 0 : m.copied;
	}
	ck_assert_int_eq(m.pace.rate, CORE_PACE_FLOOR);
	ck_assert_int_ge(copied, 10 * 47 * MB);
	ck_assert_int_le(copied, 10 * 50 * MB);
}
END_TEST

START_TEST(copies_take_turns_at_one_rate)
{
	struct core_steps steps[3] = { 0 };
	int64_t copied[3] = { 0 };

	model_is(125, 1, 0);
	for (int64_t end_ms = m.now_ms + CORE_PACE_WINDOW_MS; m.now_ms < end_ms; m.now_ms++)
		for (int i = 0; i < 3; i++) {
			if (m.now_ms < steps[i].resume_ms)
				continue;
			int64_t bytes = core_pace_step(&m.pace, &steps[i], m.now_ms);
			core_pace_charge(&m.pace, &steps[i], m.now_ms, bytes, 0);
			copied[i] += bytes;
		}
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(copied[i], 9 * CORE_PACE_START * CORE_PACE_STEP_MS);
}
END_TEST

/* --- two brokers. Broker 3 is in sync, and its fetches are made by hand. */

static void
put_large(int32_t index, int count)
{
	static char value[100000];

	for (int i = 0; i < count; i++) {
		struct kp_build batch;
		kp_build_start(&batch, &b.arena, 0, 0, b.w.wall_ms);
		kp_build_add(&batch, b.w.wall_ms, rk_lit("k"), (struct rk_str){ value, sizeof value });
		ck_assert_int_eq(put(part("t", index), kp_build_end(&batch, -1, -1, -1, -1)).err, RK_OK);
	}
	settle();
}

static void
third_fetches(int32_t index)
{
	struct core_partition *p = part("t", index);

	(void)fetch_as(3, 1, index, core_end(p), p->leader_epoch, p->leader_epoch);
}

/* Broker 2 has just left the ISR of t-0, and lacks 10 MB of it. It is in sync for t-1. */
static void
fall_behind(void)
{
	topic_of("t", 1, 2, all_three, 3);
	put_large(0, 1);
	flow();
	other_stop();
	partition_is(1, 0, 1, without_2, 2, false);
	broker_is(2, true);
	put_large(0, 100);
	third_fetches(0);
	ck_assert_int_eq(part("t", 0)->high, 101);
	other_start();
	broker_is(2, false);
	flow();
}

static bool
is_lent(int32_t index)
{
	const struct core_source *s = other("t", index)->follow->source;

	return s->home != s;
}

START_TEST(a_backlog_delays_no_commit_of_its_own_partition_or_another)
{
	fall_behind();
	ck_assert(is_lent(0) && !is_lent(1));
	for (int32_t index = 0; index < 2; index++) {
		put_large(index, 1);
		third_fetches(index);
		flow();
		ck_assert_int_eq(part("t", index)->high, core_end(part("t", index)));
	}
	ck_assert_int_lt(core_end(other("t", 0)), 30); /* no time has passed */
}
END_TEST

/* Its first fetch shows that it has all that there was at its last one, and the second that it has a backlog. */
START_TEST(the_high_watermark_moves_on_when_a_follower_turns_out_to_be_behind)
{
	topic_of("t", 1, 1, all_three, 3);
	struct core_partition *p = part("t", 0);
	put_large(0, 1);
	flow();
	partition_is(1, 0, 1, without_2, 2, false);
	broker_is(2, true);
	put_large(0, 1);
	third_fetches(0);
	broker_is(2, false);
	put_large(0, 1);
	third_fetches(0);
	ck_assert_int_eq(p->high, 2);
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(core_set_fetched(p, 2, 102, 1, 0, b.w.now_ms), RK_OK);
	ck_assert_int_eq(p->high, 3);
}
END_TEST

START_TEST(a_follower_that_was_just_in_sync_leaves_the_pace_to_its_leader)
{
	fall_behind();
	ck_assert(is_lent(0));
	ck_assert_int_gt(core_end(other("t", 0)), 1);
	both_pass(10);
	ck_assert_int_eq(core_pace_of(other("t", 0))->paid_us, 0);
	ck_assert_int_gt(core_pace_of(part("t", 0))->paid_us, 0);
	o.w.now_ms += t_conf->replica_lag_time_max_ms;
	both_pass(10);
	ck_assert_int_gt(core_pace_of(other("t", 0))->paid_us, 0);
}
END_TEST

START_TEST(a_copy_that_has_caught_up_returns_and_joins)
{
	fall_behind();
	for (int ms = 0; ms < 200 && is_lent(0); ms++)
		both_pass(1);
	ck_assert(!is_lent(0));
	both_pass(20);
	ck_assert(proposes(part("t", 0), 2));
	struct rk_str led = all_of(part("t", 0)), copied = all_of(other("t", 0));
	ck_assert(rk_str_eq(led, copied));
}
END_TEST

START_TEST(a_replica_that_clients_wait_for_is_not_held_back)
{
	fall_behind();
	partition_is(1, 0, 1, only_1, 1, false);
	ck_assert(!is_lent(0));
	ck_assert(!core_set_is_copying(part("t", 0), 2));
	both_pass(10); /* the fetch that waited ends */
	ck_assert_int_eq(core_end(other("t", 0)), 101);
}
END_TEST

START_TEST(nor_is_one_that_the_isr_needs_for_its_racks)
{
	broker_in(1, "a");
	broker_in(3, "a");
	fall_behind();
	ck_assert(is_lent(0));
	config_is("t", "min.insync.racks", "2");
	both_pass(10);
	both_pass(10);
	ck_assert_int_eq(core_end(other("t", 0)), 101);
}
END_TEST

START_TEST(the_leader_times_a_commit_until_its_followers_have_it)
{
	fall_behind();
	struct core_pace *pace = core_pace_of(part("t", 1));
	put_large(1, 1);
	flow();
	b.w.now_ms += 30;
	ck_assert_int_lt(pace->slowest_ms, 30);
	third_fetches(1);
	ck_assert_int_eq(pace->slowest_ms, 30);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { an_idle_disk_is_used_fully, a_fast_disk_sets_no_limit_although_clients_write,
	    a_commit_waits_for_one_step_and_the_copy_takes_much_of_the_rest,
	    a_copy_yields_to_clients_that_arrive_and_resumes_when_they_leave, a_slow_disk_is_judged_by_its_own_latency,
	    a_copy_at_the_floor_gains_on_a_partition_that_grows_faster, copies_take_turns_at_one_rate,
	    a_backlog_delays_no_commit_of_its_own_partition_or_another, a_copy_that_has_caught_up_returns_and_joins,
	    a_replica_that_clients_wait_for_is_not_held_back, nor_is_one_that_the_isr_needs_for_its_racks,
	    the_leader_times_a_commit_until_its_followers_have_it, so_is_one_whose_commits_take_longer_than_a_window,
	    the_high_watermark_moves_on_when_a_follower_turns_out_to_be_behind,
	    a_follower_that_was_just_in_sync_leaves_the_pace_to_its_leader };

	return broker_claims("core_pace", all, rk_countof(all), pair_begin, pair_end);
}
