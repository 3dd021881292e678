/* t_freeing_pace.c - the pace of freeing, on a model of a disk with virtual time. */
#include "src/host/disk/freeing.h"
#include "tests/claim.h"

#define MIB ((int64_t)1 << 20)
#define GIB ((int64_t)1 << 30)
#define SECOND ((int64_t)1000000)
#define HORIZON ((int64_t)HOST_FREEING_HORIZON_MS * 1000)

struct disk {
	int64_t total, live, backlog; /* bytes */
	int64_t inflow;               /* bytes per second that are written, and as many deleted */
	int64_t step_us, gib_us;      /* what a step takes: for itself, and for each GiB */
	int64_t now_us, horizon_us;
	struct host_freeing_step next;
	int64_t busy_us, step_max, backlog_max; /* in the last run */
	bool was_short;
};

static struct disk
disk_with(int64_t total, int64_t live, int64_t backlog)
{
	return (struct disk){ .total = total, .live = live, .backlog = backlog, .step_us = 100, .gib_us = 200000,
		.horizon_us = HORIZON, .next.bytes = 2 * MIB };
}

static void
step(struct disk *d)
{
	int64_t bytes = rk_min(d->next.bytes, d->backlog), took_us = d->step_us + bytes * d->gib_us / GIB;
	int64_t deleted = (d->next.pause_us + took_us) * d->inflow / SECOND;

	d->now_us += d->next.pause_us + took_us;
	d->busy_us += took_us;
	d->step_max = rk_max(d->step_max, bytes);
	d->backlog += deleted - bytes;
	d->backlog_max = rk_max(d->backlog_max, d->backlog);
	if (deleted > 0)
		d->horizon_us = d->now_us + HORIZON;
	struct host_freeing_state s = { .backlog_bytes = d->backlog, .left_ms = (d->horizon_us - d->now_us) / 1000,
		.unit_bytes = 2 * MIB, .freed_bytes = bytes, .took_us = took_us,
		.space = { d->total, d->total - d->live - d->backlog } };
	d->was_short |= !host_freeing_has_room(s.space);
	if (d->was_short)
		return;
	d->next = host_freeing_next_step(&s);
	rk_assert(d->next.bytes > 0 && d->next.bytes % (2 * MIB) == 0);
	rk_assert(d->next.pause_us >= 0 && d->next.pause_us <= SECOND);
}

/* Returns the percentage of the time that went into steps. */
static int64_t
run(struct disk *d, int64_t for_us)
{
	int64_t began_us = d->now_us;

	d->busy_us = d->step_max = d->backlog_max = 0;
	while (d->now_us < began_us + for_us && d->backlog + d->inflow > 0 && !d->was_short)
		step(d);
	ck_assert(!d->was_short);
	return 100 * d->busy_us / (d->now_us - began_us);
}

START_TEST(a_small_backlog_is_freed_soon_in_the_smallest_steps)
{
	struct disk d = disk_with(1000 * GIB, 500 * GIB, 2 * GIB);

	ck_assert_int_le(run(&d, 30 * SECOND), 10);
	ck_assert_int_eq(d.backlog, 0);
	ck_assert_int_eq(d.step_max, 2 * MIB);
}
END_TEST

START_TEST(a_disk_that_becomes_ten_times_slower_gives_no_more_of_its_time)
{
	struct disk d = disk_with(1000 * GIB, 500 * GIB, 2 * GIB);

	for (int i = 0; i < 6; i++) {
		int64_t before = d.backlog;
		d.step_us = i % 2 == 0 ? 500 : 5000;
		d.gib_us = i % 2 == 0 ? 200000 : 2000000;
		ck_assert_int_le(run(&d, SECOND), 11);
		ck_assert_int_ge(before - d.backlog, i % 2 == 0 ? 100 * MIB : 15 * MIB);
		ck_assert_int_eq(d.step_max, 2 * MIB);
	}
}
END_TEST

START_TEST(a_large_backlog_is_spread_evenly_up_to_the_horizon)
{
	struct disk d = disk_with(4000 * GIB, 1000 * GIB, 600 * GIB);

	run(&d, HORIZON - 10 * SECOND);
	ck_assert_int_gt(d.backlog, 0);
	ck_assert_int_le(d.step_max, 24 * MIB);
	run(&d, 11 * SECOND);
	ck_assert_int_eq(d.backlog, 0);
}
END_TEST

START_TEST(the_horizon_holds_if_every_step_is_slow)
{
	struct disk d = disk_with(1000 * GIB, 500 * GIB, 50 * GIB);

	d.step_us = 100000;
	run(&d, HORIZON + SECOND);
	ck_assert_int_eq(d.backlog, 0);
}
END_TEST

START_TEST(the_pace_catches_up_with_deletions_that_are_faster)
{
	struct disk d = disk_with(4000 * GIB, 1000 * GIB, 0);

	d.inflow = GIB;
	run(&d, 3600 * SECOND);
	ck_assert_int_le(d.backlog_max, d.inflow * (HORIZON / SECOND + 1));
	ck_assert_int_le(d.step_max, 12 * MIB);
}
END_TEST

START_TEST(it_also_does_on_a_disk_whose_queue_is_long)
{
	struct disk d = disk_with(4000 * GIB, 1000 * GIB, 0);

	d.inflow = 100 * MIB;
	d.step_us = 200000;
	run(&d, 3600 * SECOND);
	ck_assert_int_le(d.backlog_max, d.inflow * (HORIZON / SECOND + 1));
}
END_TEST

START_TEST(pacing_never_fills_a_disk)
{
	for (int64_t total = 20 * GIB; total <= 20000 * GIB; total *= 10)
		for (int64_t percent = 10; percent <= 90; percent += 40)
			for (int64_t inflow = 10 * MIB; inflow <= GIB; inflow *= 10) {
				struct disk d = disk_with(total, total / 100 * percent, 0);
				d.inflow = inflow;
				for (int i = 0; i < 900; i++) {
					d.step_us = i % 2 == 0 ? 500 : 5000;
					d.gib_us = i % 2 == 0 ? 50000 : 500000;
					run(&d, SECOND);
				}
			}
}
END_TEST

START_TEST(a_twentieth_or_a_gigabyte_is_too_little_room)
{
	ck_assert(host_freeing_has_room((struct rk_space){ 1000 * GIB, 51 * GIB }));
	ck_assert(!host_freeing_has_room((struct rk_space){ 1000 * GIB, 49 * GIB }));
	ck_assert(!host_freeing_has_room((struct rk_space){ 2 * GIB, GIB }));
	ck_assert(!host_freeing_has_room((struct rk_space){ 0, 0 }));
}
END_TEST

int
main(void)
{
	const TTest *all[] = { a_small_backlog_is_freed_soon_in_the_smallest_steps,
		a_disk_that_becomes_ten_times_slower_gives_no_more_of_its_time,
		a_large_backlog_is_spread_evenly_up_to_the_horizon, the_horizon_holds_if_every_step_is_slow,
		the_pace_catches_up_with_deletions_that_are_faster, it_also_does_on_a_disk_whose_queue_is_long,
		pacing_never_fills_a_disk, a_twentieth_or_a_gigabyte_is_too_little_room };

	return claims("host_freeing_pace", all, rk_countof(all), NULL, NULL);
}
