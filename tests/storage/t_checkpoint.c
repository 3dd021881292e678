/* t_checkpoint.c - when a directory with many changed logs syncs them: in the background, and at a clean stop. */
#include "base/limits/limit.h"
#include "protocol/batch.h"
#include "tests/claim.h"
#include "tests/storage/disk_spy.h"

enum { LOGS = ST_CYCLE_LOGS, STEP_LOGS = (LOGS + ST_CYCLE_STEPS - 1) / ST_CYCLE_STEPS, TICKS = 2 * ST_CYCLE_STEPS };
enum { VALUE = 400, CYCLE = TICKS * LOGS * VALUE };
_Static_assert(SHELF_LOGS + LOGS <= SPY_LOGS, "the spy counts every log");

static struct st_log *logs[LOGS];

static void
append(struct st_log *l, int32_t bytes)
{
	static const char value[VALUE];
	struct st_appended out;
	struct rk_arena a;
	struct kp_build b;

	rk_arena_init(&a, SIZE_MAX);
	kp_build_start(&b, &a, 0, 0, 1000);
	kp_build_add(&b, 1000, RK_STR_NULL, (struct rk_str){ value, bytes });
	struct rk_str batch = kp_build_end(&b, 0, -1, -1, -1);
	rk_assert(st_log_append(l, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, 0, 1000, &out) == RK_OK);
	rk_arena_free(&a);
	st_log_sync(l);
}

static void
append_to_all(int32_t bytes)
{
	for (int i = 0; i < LOGS; i++)
		append(logs[i], bytes);
	shelf_rest();
	for (int i = 0; i < LOGS; i++)
		rk_assert(st_log_stable(logs[i]) == st_log_end(logs[i]));
}

static void
begin(void)
{
	st_cycle_bytes = CYCLE;
	shelf_begin(1, 8 * CYCLE);
	shelf.w.disk_us = 100;
	for (int i = 0; i < LOGS; i++)
		ck_assert_int_eq(st_log_create(shelf.dir, rk_lit("t"), SHELF_LOGS + i, (struct rk_uuid){ { 1 } }, &shelf.rules,
		    &logs[i]), RK_OK);
	append_to_all(1);
	append_to_all(1);
	spy_begin();
}

static void
end(void)
{
	for (int i = 0; i < LOGS; i++)
		st_log_free(logs[i]);
	shelf_end();
}

/* Runs two cycles and a little more, in ticks of half a step. */
static void
expect_spread_syncs(int32_t value_bytes, int64_t tick_ms)
{
	uint32_t most = 0;

	for (int tick = 0; tick < 2 * TICKS + TICKS / 8; tick++) {
		uint32_t before = spy.background;
		shelf.w.clock_ms += tick_ms;
		append_to_all(value_bytes);
		most = (uint32_t)rk_max(most, spy.background - before);
	}
	ck_assert_uint_le(most, 2 * STEP_LOGS);
	ck_assert_uint_eq(spy.foreground + spy.blocking, 0);
	for (int i = SHELF_LOGS; i < SHELF_LOGS + LOGS; i++)
		ck_assert_msg(spy.of_log[i] == 2 || spy.of_log[i] == 3, "log %d had %u syncs", i, spy.of_log[i]);
}

START_TEST(a_heavy_load_spreads_the_syncs_over_its_bytes)
{
	expect_spread_syncs(VALUE, 0);
}
END_TEST

START_TEST(a_light_load_spreads_the_syncs_over_time)
{
	expect_spread_syncs(1, ST_CYCLE_MS / TICKS);
}
END_TEST

START_TEST(logs_that_become_idle_are_synced_once_and_not_in_a_burst)
{
	int64_t began_ms = rk_now(&shelf.w.env);

	for (int64_t due_ms; (due_ms = st_dir_flush(shelf.dir)) != INT64_MAX;) {
		uint32_t before = spy.background;
		ck_assert_int_le(due_ms, began_ms + (before < LOGS ? ST_CYCLE_MS : 60000)); /* then the journal is erased */
		shelf.w.clock_ms += due_ms - rk_now(&shelf.w.env);
		shelf_rest();
		ck_assert_uint_le(spy.background - before, 2 * STEP_LOGS);
	}
	ck_assert_uint_eq(spy.background, LOGS);
	for (int i = 0; i < LOGS; i++)
		ck_assert_int_eq(st_log_recovery_point(logs[i]), st_log_end(logs[i]));
}
END_TEST

START_TEST(a_slow_step_delays_the_next_one_but_no_append)
{
	spy_stall();
	for (int i = 0; i < 5; i++) {
		shelf.w.clock_ms += ST_CYCLE_MS;
		append_to_all(1);
	}
	ck_assert_uint_eq(spy.background, STEP_LOGS);
	ck_assert_uint_eq(spy.foreground, 0);
	ck_assert_ptr_nonnull(logs[0]->sync);
	ck_assert_int_eq(st_log_delete(logs[0]), RK_OK); /* the step ends without it */
	logs[0] = NULL;
	spy_resume();
	shelf_rest();
	ck_assert_uint_ge(spy.background, LOGS);
}
END_TEST

/* Some logs have records that wait, and some are being synced by the checkpoint. */
START_TEST(a_clean_stop_syncs_the_logs_in_groups_and_blocks_for_none)
{
	shelf.w.clock_ms += ST_CYCLE_MS;
	shelf_flush();
	for (int i = 0; i < LOGS; i += 2)
		append(logs[i], 1);
	for (int i = 0; i < LOGS; i++)
		ck_assert(st_log_prepare_close(logs[i]));
	shelf_flush();
	ck_assert_int_eq(spy.foreground, rk_min(LOGS - STEP_LOGS, rk_limit(SYNCED_LOGS)));
	for (int i = 0; i < LOGS; i++)
		while (!st_log_is_quiet(logs[i]))
			ck_assert(sim_run(&shelf.sim, INT64_MAX));
	for (int i = 0; i < LOGS; i++) {
		ck_assert_ptr_null(logs[i]->copies);
		ck_assert_int_eq(st_log_close(logs[i]), RK_OK);
		logs[i] = NULL;
	}
	ck_assert_uint_eq(spy.blocking, 0);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_heavy_load_spreads_the_syncs_over_its_bytes, a_light_load_spreads_the_syncs_over_time,
		logs_that_become_idle_are_synced_once_and_not_in_a_burst, a_slow_step_delays_the_next_one_but_no_append,
		a_clean_stop_syncs_the_logs_in_groups_and_blocks_for_none };

	return claims("checkpoint", all, rk_countof(all), begin, end);
}
