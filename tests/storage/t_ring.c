/* t_ring.c - the journal's ring: when it is used, how it fills and grows, and how a start reads and continues it. */
#include "base/limits/limit.h"
#include "base/mem.h"
#include "storage/commit/mode.h"
#include "storage/dir/pledge.h"
#include "tests/claim.h"
#include "tests/storage/disk_spy.h"

enum { ZONES = 4, ZONE_BLOCKS = 32, ZONE = ZONE_BLOCKS * RK_BLOCK, BYTES = ZONES * ZONE, LAP = ZONES * ZONE_BLOCKS };

static struct st_ring *
ring(void)
{
	return &shelf.dir->journal->ring;
}

static uint64_t
zone_pos(uint32_t zone)
{
	return ST_ZONES_AT + (uint64_t)zone * ZONE;
}

static uint64_t
file_size(void)
{
	return sim_inode_size(sim_file_of(ring()->file)->inode);
}

/* Every log ends with a copy. From here on, a round of appends is a frame of one block. */
static void
begin(void)
{
	shelf_begin(1, BYTES);
	shelf_rounds(3);
	spy_begin();
	ck_assert_uint_eq(ring()->at.zone_bytes, ZONE);
}

static void
begin_again(void)
{
	shelf_end();
	begin();
}

static bool
all_durable(void)
{
	for (int i = 0; i < SHELF_LOGS; i++)
		if (shelf.at[i].told < shelf.at[i].end)
			return false;
	return true;
}

static void
fill(void)
{
	spy_stall();
	for (int i = 0; i < LAP && all_durable(); i++)
		shelf_rounds(1);
	ck_assert_msg(ring()->full && !all_durable(), "not full at frame %" PRIu64, ring()->at.last);
}

static void
restart_without_loss(bool power)
{
	ck_assert_int_eq(st_pledge_give(shelf.dir, (struct rk_uuid){ { 0 } }, (struct rk_uuid){ { 1 } }, false), RK_OK);
	shelf_die(power);
	spy_reset();
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_str_eq(shelf.said, "");
	ck_assert(!st_pledge_broken(shelf.dir));
}

static void
start_reports(const char *damage)
{
	(void)shelf_start();
	ck_assert_ptr_nonnull(strstr(shelf.said, damage));
	ck_assert(st_pledge_broken(shelf.dir));
}

START_TEST(the_first_append_to_a_reopened_log_uses_the_journal)
{
	shelf_stop();
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_int_eq(shelf_append(0, 100), RK_OK); /* opens the journal */
	shelf_rest();
	while (!st_log_cool(shelf.at[0].log))
		shelf_rest();
	spy_reset();
	shelf_rounds(1);
	ck_assert(all_durable());
	ck_assert_uint_eq(spy.foreground + spy.background + spy.blocking, 0);
	restart_without_loss(true);
}
END_TEST

START_TEST(a_full_ring_makes_appends_wait_for_the_checkpoint)
{
	fill();
	int64_t durable = shelf.at[SHELF_LOGS - 1].told;
	shelf_rounds(10);
	ck_assert_int_eq(shelf.at[SHELF_LOGS - 1].told, durable);
	spy_resume();
	shelf_rest();
	for (int i = 0; i < 2 * LAP; i++, shelf_rounds(1))
		ck_assert(all_durable() && !ring()->full);
	ck_assert_uint_eq(spy.foreground + spy.blocking, 0);
	restart_without_loss(true);
}
END_TEST

START_TEST(the_file_grows_to_its_configured_size_or_an_eighth_of_the_free_space)
{
	for (uint32_t zones = 2; zones <= ZONES + 1; zones++, begin_again()) {
		ck_assert_uint_eq(file_size(), zone_pos(2));
		sim_disk_faults(shelf.disk)->space_bytes = sim_disk_used(shelf.disk) + (8 * zones + 7) * ZONE;
		fill();
		ck_assert_uint_eq(file_size(), zone_pos((uint32_t)rk_min(zones, ZONES)));
		restart_without_loss(true);
	}
}
END_TEST

START_TEST(a_quiet_directory_stays_at_two_zones)
{
	for (int i = 0; i < 3 * LAP; i++) {
		shelf.w.clock_ms += ST_CYCLE_MS / (ZONE_BLOCKS / 2);
		shelf_rounds(1);
	}
	ck_assert_uint_gt(ring()->at.last, 2 * LAP);
	ck_assert_uint_eq(file_size(), zone_pos(2));
}
END_TEST

/* What remains looks like an intact, younger ring. */
START_TEST(the_truncation_of_a_grown_file_is_reported)
{
	for (uint32_t zones = 2; zones < ZONES; zones++, begin_again()) {
		fill();
		shelf_die(true);
		ck_assert(sim_disk_shorten(shelf.disk, SHELF_JOURNAL, zone_pos(zones)));
		start_reports("is truncated");
	}
}
END_TEST

START_TEST(a_damaged_first_frame_of_the_newest_zone_is_reported)
{
	for (uint32_t byte = 0; byte <= ST_WRITE_HEAD; byte += 4) {
		for (uint32_t laps = 0; laps < 2; laps++, begin_again()) {
			shelf_rounds(laps * LAP + ZONE_BLOCKS / 2);
			while (ring()->at.used != 3 * RK_BLOCK)
				shelf_rounds(1);
			uint64_t pos = zone_pos(ring()->at.current);
			shelf_die(true);
			ck_assert(sim_disk_flip(shelf.disk, SHELF_JOURNAL, 8 * (pos + byte)));
			start_reports("has a corrupt entry");
		}
	}
}
END_TEST

START_TEST(a_start_reads_only_the_needed_zones)
{
	spy_stall();
	for (int i = 0; !ring()->full; i++, shelf_rest())
		ck_assert_int_eq(shelf_append(i % SHELF_LOGS, RK_BLOCK - 200), RK_OK);
	spy_resume();
	shelf.w.clock_ms += ST_CYCLE_MS;
	shelf_rest();
	shelf_rounds(2);
	ck_assert_uint_eq(ring()->at.oldest, ring()->at.zone[ring()->at.current].first);
	restart_without_loss(true);
	/* One zone is searched for the last frame, and then for the copies. */
	ck_assert_uint_le(spy.journal_bytes_read, 2 * ZONE + 2 * ZONES * RK_BLOCK);
}
END_TEST

START_TEST(a_start_syncs_only_the_logs_that_do_not_end_with_a_copy)
{
	for (int power = 0; power < 2; power++) {
		restart_without_loss(power);
		shelf_rest();
		ck_assert_uint_eq(spy.foreground + spy.background + spy.blocking, 0);
	}
	ck_assert_int_eq(shelf_append(0, 100), RK_OK);
	restart_without_loss(false);
	for (int i = 0; i < SHELF_LOGS; i++) {
		ck_assert_int_eq(st_log_stable(shelf.at[i].log), shelf.at[i].end);
		ck_assert_int_eq(shelf.at[i].log->synced == shelf.at[i].end, i == 0);
	}
	restart_without_loss(true);
}
END_TEST

/* Log 0 is idle, so its old copies must last until it is synced. */
START_TEST(the_ring_continues_over_repeated_crashes)
{
	uint64_t secret = ring()->at.secret;

	for (int crash = 0; ring()->at.last < 3 * LAP; crash++) {
		restart_without_loss(crash % 3 != 0);
		for (int i = 0; i < 4 + crash % 7; i++, shelf_rest())
			ck_assert_int_eq(shelf_append(1 + i % (SHELF_LOGS - 1), 100), RK_OK);
		ck_assert(all_durable());
		ck_assert_uint_eq(ring()->at.secret, secret);
	}
}
END_TEST

START_TEST(a_full_ring_continues_too)
{
	fill();
	uint64_t secret = ring()->at.secret, last = ring()->at.last;

	for (int crash = 0; crash < 3; crash++) {
		shelf_die(false);
		sim_disk_crash_with(shelf.disk, 0, 0, SIM_DATA_LOST); /* so that the logs end with their copies */
		ck_assert_int_eq(shelf_start(), 0);
		st_journal_open(shelf.dir);
		fill();
		ck_assert_uint_eq(ring()->at.last, last);
	}
	spy_resume();
	shelf_rounds(LAP);
	ck_assert(all_durable() && ring()->at.secret == secret);
	restart_without_loss(true);
}
END_TEST

static void
restart_with_a_new_ring(void)
{
	uint64_t secret = ring()->at.secret;

	restart_without_loss(false);
	for (int i = 0; i < SHELF_LOGS; i++)
		ck_assert_int_eq(shelf.at[i].log->synced, shelf.at[i].end);
	shelf_rounds(3);
	ck_assert(ring()->at.last > 0 && ring()->at.secret != secret);
	restart_without_loss(true);
}

/* The page cache has the frame, and the device does not. */
START_TEST(the_ring_does_not_continue_after_a_failed_last_write)
{
	ck_assert_int_eq(shelf_append(0, 8 * RK_BLOCK), RK_OK);
	sim_disk_faults(shelf.disk)->sync_eio = 1000000;
	shelf_flush();
	while (ring()->state != ST_RING_HALTED)
		ck_assert(sim_run(&shelf.sim, INT64_MAX));
	sim_disk_faults(shelf.disk)->sync_eio = 0;
	restart_with_a_new_ring();
}
END_TEST

START_TEST(the_ring_does_not_continue_with_another_size)
{
	shelf.journal_bytes = 2 * BYTES;
	restart_with_a_new_ring();
	shelf.journal_bytes = BYTES / 4;
	restart_with_a_new_ring();
	shelf_rounds(LAP);
	ck_assert_uint_le(file_size(), ST_ZONES_AT + BYTES / 4);
}
END_TEST

START_TEST(records_that_read_back_differently_are_synced_and_not_copied)
{
	static const char segment[] = "/d/t-0/00000000000000000000.log";
	int64_t end = shelf.at[0].end;

	ck_assert_int_eq(shelf_append(0, 100), RK_OK);
	ck_assert(sim_disk_flip(shelf.disk, segment, 8 * (st_log_active(shelf.at[0].log)->bytes - 9)));
	sim_disk_faults(shelf.disk)->sync_eio = 1000000; /* as after the failed writeback that lost the page */
	shelf_rest();
	ck_assert_uint_eq(spy.foreground, 1);
	ck_assert(st_log_broken(shelf.at[0].log) && !all_durable());
	sim_disk_faults(shelf.disk)->sync_eio = 0;
	shelf_die(true);
	ck_assert(shelf_start() == 0 && shelf.at[0].end == end);
}
END_TEST

/* The last process may have removed bytes after the last batch, in the page cache only. */
START_TEST(without_a_reboot_the_first_append_syncs_a_recovered_log)
{
	for (int power = 0; power < 2; power++) {
		restart_without_loss(power);
		shelf_rounds(1);
		ck_assert_uint_eq(spy.foreground, power ? 0 : SHELF_LOGS);
		shelf_rounds(1);
	}
}
END_TEST

START_TEST(a_blocking_sync_reaches_the_watcher)
{
	struct shelved *s = &shelf.at[0];
	struct st_appended a;

	struct rk_str batch = s->batch[0];
	ck_assert_int_eq(st_log_append(s->log, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, 0, 0, &a), RK_OK);
	ck_assert_int_eq(st_log_sync_now(s->log), RK_OK);
	st_log_sync(s->log);
	shelf_rest();
	ck_assert_int_eq(s->told, s->end + 1);
}
END_TEST

START_TEST(a_medium_append_skips_the_journal_only_while_the_disk_is_behind)
{
	shelf_end();
	shelf_begin(1, 16 * BYTES);
	shelf_rounds(3);
	shelf.w.disk_us = 100;
	for (int i = 0; i < 4; i++) {
		ck_assert_int_eq(shelf_append(0, RK_DEFAULT_JOURNAL_SKIP_BYTES), RK_OK);
		shelf_flush();
		shelf.w.clock_ms += i == 1 ? ST_BEHIND_MS : 0;
		shelf_rest();
		ck_assert(all_durable());
		ck_assert_int_eq(shelf.at[0].log->synced == shelf.at[0].end, i == 2);
		shelf.w.clock_ms += i == 2 ? ST_BEHIND_FOR_MS : ST_GATHER_MS;
	}
}
END_TEST

static void
search_journal(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct rk_str *wanted = arg;
	char *bytes = rk_mem_get(size + 1);

	if (strcmp(path, SHELF_JOURNAL) == 0 && sim_inode_peek(inode, false, 0, bytes, (uint32_t)size)
	    && memmem(bytes, size, wanted->at, (size_t)wanted->len) != NULL)
		wanted->len = 0;
	rk_mem_put(bytes);
}

static bool
journal_has(struct rk_str batch)
{
	sim_disk_each(shelf.disk, false, "/d", search_journal, &batch);
	return batch.len == 0;
}

static void
pass_a_second(void)
{
	shelf.w.clock_ms += 1000;
	shelf_rest();
}

/* The directory is idle, has a trickle of appends, or is restarted in one of three ways. */
START_TEST(no_record_stays_in_the_journal_for_a_minute)
{
	enum { IDLE, TRICKLE, KILL, POWER, STOP, WAYS };

	for (int way = 0; way < WAYS; way++, begin_again()) {
		shelf_rounds(ZONE_BLOCKS + 8);
		int64_t end = shelf.at[0].end;
		ck_assert(journal_has(shelf.at[0].batch[end - 1]));
		if (way == KILL || way == POWER)
			restart_without_loss(way == POWER);
		if (way == STOP) {
			shelf_stop();
			ck_assert(!journal_has(shelf.at[0].batch[end - 1]));
			ck_assert_int_eq(shelf_start(), 0);
		}
		for (int s = 0; s < 55; s++, pass_a_second())
			if (way == TRICKLE && s % 2 == 0)
				ck_assert_int_eq(shelf_append(1, 100), RK_OK);
		for (int64_t i = 0; i < end; i++)
			ck_assert_msg(!journal_has(shelf.at[0].batch[i]), "way %d, offset %" PRId64, way, i);
		if (way == IDLE)
			ck_assert_int_eq(st_journal_tidy(shelf.dir), INT64_MAX);
		shelf_rounds(3);
		restart_without_loss(true);
	}
}
END_TEST

/* The worst case: the ring does not grow, and a record just misses a zone's retirement. */
START_TEST(a_steady_trickle_leaves_no_record_older_than_a_minute)
{
	int64_t first = shelf.at[0].end;

	for (int s = 0; s < 200; s++, pass_a_second()) {
		ck_assert_int_eq(shelf_append(0, 100), RK_OK);
		ck_assert_msg(s < 57 || !journal_has(shelf.at[0].batch[first + s - 57]), "second %d", s);
	}
}
END_TEST

START_TEST(a_crash_while_the_journal_is_erased_loses_nothing)
{
	for (int steps = 1; steps < 70; steps++, begin_again()) {
		sim_disk_faults(shelf.disk)->torn = 500000;
		shelf_rounds(5);
		for (int s = 0; s < steps; s++, pass_a_second())
			if (s % 7 == 0)
				ck_assert_int_eq(shelf_append(s % SHELF_LOGS, 100), RK_OK);
		shelf.w.clock_ms += 2000;
		shelf_flush();
		restart_without_loss(true);
	}
}
END_TEST

START_TEST(a_journal_that_cannot_be_written_is_removed)
{
	struct rk_str batch = shelf.at[0].batch[shelf.at[0].end - 1];

	ck_assert_int_eq(shelf_append(0, 100), RK_OK);
	sim_disk_faults(shelf.disk)->sync_eio = 1000000;
	shelf_flush();
	while (ring()->state != ST_RING_HALTED)
		ck_assert(sim_run(&shelf.sim, INT64_MAX));
	sim_disk_faults(shelf.disk)->sync_eio = 0;
	ck_assert(journal_has(batch));
	for (int s = 0; s < 55; s++)
		pass_a_second();
	ck_assert(all_durable() && !journal_has(batch));
	restart_without_loss(true);
}
END_TEST

/* The logs are idle and keep their tags, and the ring cannot be written: a write has failed, or the disk is full. */
START_TEST(idle_logs_do_not_keep_a_journal_that_is_not_open)
{
	for (int full = 0; full < 2; full++, begin_again()) {
		struct rk_str batch = shelf.at[1].batch[shelf.at[1].end - 1];
		if (full) {
			restart_without_loss(true);
			sim_disk_faults(shelf.disk)->space_bytes = sim_disk_used(shelf.disk) + 12 * ZONE;
		} else {
			shelf.w.clock_ms += ST_CYCLE_MS;
			shelf_rest();
			ck_assert_int_eq(shelf_append(0, 100), RK_OK);
			sim_disk_faults(shelf.disk)->sync_eio = 1000000;
			shelf_flush();
			while (ring()->state != ST_RING_HALTED)
				ck_assert(sim_run(&shelf.sim, INT64_MAX));
			sim_disk_faults(shelf.disk)->sync_eio = 0;
		}
		ck_assert(shelf.at[1].log->copies != NULL && journal_has(batch));
		for (int s = 0; s < 55; s++, pass_a_second())
			ck_assert_int_ne(ring()->state, ST_RING_OPEN);
		ck_assert(all_durable() && !journal_has(batch));
		restart_without_loss(true);
	}
}
END_TEST

/* On a full disk, the journal stays until the folder has them. */
START_TEST(an_unrecovered_stray_gets_its_records_from_the_journal)
{
	struct st_dir_opened how;

	for (int full = 0; full < 2; full++, begin_again()) {
		int64_t synced = shelf.at[0].log->synced;
		ck_assert_int_lt(synced, shelf.at[0].end);
		shelf_die(true);
		sim_world_begin(&shelf.w, &shelf);
		ck_assert_int_eq(st_dir_open(&shelf.w.env, "/d", &shelf.meta, &shelf.dir, &how), RK_OK);
		st_dir_journal(shelf.dir, BYTES);
		sim_disk_faults(shelf.disk)->enospc = full ? 1000000 : 0;
		for (int i = 0; i < SHELF_LOGS; i++)
			ck_assert_int_eq(st_dir_stray(shelf.dir, rk_lit("t"), i), RK_OK);
		for (int s = 0; s < 40; s++, pass_a_second()) {
			if (s == 20)
				sim_disk_faults(shelf.disk)->enospc = 0;
			(void)st_dir_tick(shelf.dir, rk_now(&shelf.w.env));
		}
		ck_assert(!journal_has(shelf.at[0].batch[synced]));
		for (int64_t offset = synced; offset < shelf.at[0].end; offset++)
			ck_assert(shelf_has_saved(&shelf.at[0], offset));
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_first_append_to_a_reopened_log_uses_the_journal,
		a_full_ring_makes_appends_wait_for_the_checkpoint,
		the_file_grows_to_its_configured_size_or_an_eighth_of_the_free_space, a_quiet_directory_stays_at_two_zones,
		the_truncation_of_a_grown_file_is_reported, a_damaged_first_frame_of_the_newest_zone_is_reported,
		a_start_reads_only_the_needed_zones, a_start_syncs_only_the_logs_that_do_not_end_with_a_copy,
		the_ring_continues_over_repeated_crashes, a_full_ring_continues_too,
		the_ring_does_not_continue_after_a_failed_last_write, the_ring_does_not_continue_with_another_size,
		records_that_read_back_differently_are_synced_and_not_copied,
		without_a_reboot_the_first_append_syncs_a_recovered_log, a_blocking_sync_reaches_the_watcher,
		a_medium_append_skips_the_journal_only_while_the_disk_is_behind, no_record_stays_in_the_journal_for_a_minute,
		a_steady_trickle_leaves_no_record_older_than_a_minute, a_crash_while_the_journal_is_erased_loses_nothing,
		a_journal_that_cannot_be_written_is_removed, idle_logs_do_not_keep_a_journal_that_is_not_open,
		an_unrecovered_stray_gets_its_records_from_the_journal };

	return claims("ring", all, rk_countof(all), begin, shelf_end);
}
