/* t_tail.c - logs with write buffers, case by case. The simulators and t_power have the random histories. */
#include "base/mem.h"
#include "storage/dir/pledge.h"
#include "storage/integrity/scrub.h"
#include "tests/claim.h"
#include "tests/storage/journal_help.h"

enum { BUFFER = 4096, POOL = 64 * BUFFER, KEEP = 8 * BUFFER, RECORD = 1000, PERIOD_MS = 1000 };

static struct rk_tail *
tail_of(int log)
{
	return st_log_active(shelf.at[log].log)->log->tail;
}

static bool
is_direct(int log)
{
	return tail_of(log) != NULL && shelf.at[log].log->hot->tail.direct;
}

static int64_t
unwritten(int log)
{
	const struct st_segment *s = st_log_active(shelf.at[log].log);

	return s->bytes - (int64_t)sim_inode_size(sim_file_of(s->log)->inode);
}

static void
produce(int log, uint32_t records)
{
	for (uint32_t i = 0; i < records; i++) {
		ck_assert_int_eq(shelf_append(log, RECORD), RK_OK);
		shelf_rest();
	}
}

static void
pass(int periods)
{
	for (int i = 0; i < periods; i++) {
		shelf.w.clock_ms += PERIOD_MS;
		(void)rk_tail_pool_flush(shelf.w.env.tails);
		shelf_rest();
	}
}

/* Log 0 has a tail, and acknowledged records that are only there and in the journal. */
static void
begin(void)
{
	shelf_begin(1, 1 << 20);
	shelf.w.direct_trouble = 0;
	shelf_use_buffers((struct sim_buffers){ .pool_bytes = POOL,
	    .limits = { .copied = 256, .block = 512, .batch = 2 * BUFFER, .keep = KEEP, .busy = RECORD,
		.period_ms = PERIOD_MS } });
	produce(0, 26);
	ck_assert(is_direct(0));
	ck_assert_int_gt(unwritten(0), 0);
	ck_assert_uint_gt(shelf.w.direct_writes, 0);
	ck_assert_int_eq(shelf.at[0].told, shelf.at[0].end);
}

static void
start_write(void)
{
	while (sim_file_of(st_log_active(shelf.at[0].log)->log)->writing == NULL)
		ck_assert_int_eq(shelf_append(0, RECORD), RK_OK);
}

static void
read_from(int64_t offset, struct rk_out *out)
{
	enum rk_err err;

	rk_out_init(out, &shelf.arena);
	while ((err = st_log_read(shelf.at[0].log, offset, shelf.at[0].end, 1 << 20, true, out)) == RK_NOT_AT_HAND)
		shelf_rest();
	ck_assert_int_eq(err, RK_OK);
}

static void
check_pieces(const struct rk_out *out, int64_t offset, int64_t end)
{
	char *all = rk_arena_raw(&shelf.arena, out->bytes), *at = all;

	for (const struct rk_piece *p = out->piece; p < out->piece + out->count; at += p->len, p++)
		if (p->kind == RK_FILE)
			ck_assert_int_eq(sim_world_read(p->u.in.file, p->u.in.pos, at, p->len), RK_OK);
		else
			memcpy(at, p->u.mem, p->len);
	for (at = all; offset < end; at += shelf.at[0].batch[offset++].len)
		ck_assert_mem_eq(at, shelf.at[0].batch[offset].at, (size_t)shelf.at[0].batch[offset].len);
	ck_assert_uint_eq((uint64_t)(at - all), out->bytes);
}

START_TEST(acknowledged_records_survive_a_kill_and_a_power_failure)
{
	for (int power = 0; power < 2; power++) {
		produce(0, 26);
		ck_assert_int_gt(unwritten(0), 0);
		shelf_die(power);
		ck_assert_int_eq(shelf_start(), 0);
		ck_assert(!st_pledge_broken(shelf.dir));
	}
}
END_TEST

START_TEST(a_clean_stop_leaves_complete_segments)
{
	start_write();
	shelf_stop();
	(void)!rk_path_remove(&shelf.w.env, SHELF_JOURNAL); /* the power failure may have undone its removal */
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_str_eq(shelf.said, "");
}
END_TEST

START_TEST(unsynced_records_survive_a_kill_once_they_are_unbuffered)
{
	start_write();
	int64_t end = shelf.at[0].end;
	ck_assert_int_eq(st_log_unbuffer(shelf.at[0].log), RK_OK);
	for (int i = 0; i < 10; i++)
		ck_assert_int_eq(shelf_append(0, RECORD), RK_OK);
	shelf_die(false);
	ck_assert_int_eq(shelf_start(), 0);
	ck_assert_int_eq(shelf.at[0].end, end + 10);
}
END_TEST

START_TEST(unbuffering_also_covers_the_first_append_to_a_closed_log)
{
	shelf_stop();
	shelf.buffers.limits.busy = 0;
	ck_assert_int_eq(shelf_start(), 0);
	while (!st_log_cool(shelf.at[0].log))
		shelf_rest();
	ck_assert_int_eq(st_log_unbuffer(shelf.at[0].log), RK_OK);
	ck_assert_int_eq(shelf_append(0, RECORD), RK_OK);
	ck_assert_int_eq(unwritten(0), 0);
}
END_TEST

START_TEST(a_switch_to_write_caching_empties_the_buffers)
{
	start_write();
	shelf.rules.cached = true;
	(void)!st_pledge_cache(shelf.at[0].log);
	ck_assert_int_eq(unwritten(0), 0);
	pass(20);
	produce(0, 20);
	ck_assert_ptr_null(tail_of(0));
}
END_TEST

START_TEST(a_full_disk_that_fails_the_sync_after_write_caching_is_a_loss)
{
	shelf.rules.cached = true;
	ck_assert_int_eq(shelf_append(1, RECORD), RK_OK);
	ck_assert(st_pledge_cache(shelf.at[1].log));
	shelf.rules.cached = false;
	sim_disk_faults(shelf.disk)->enospc_cow = 1000000;
	ck_assert_int_eq(st_log_sync_now(shelf.at[1].log), RK_NO_SPACE);
	ck_assert(st_pledge_broken(shelf.dir));
}
END_TEST

START_TEST(a_quiet_directory_holds_no_memory)
{
	ck_assert(rk_budget_used(&shelf.w.env.budget) > 0);
	pass(5);
	ck_assert_ptr_null(tail_of(0));
	ck_assert_int_eq(unwritten(0), 0);
	ck_assert(rk_budget_used(&shelf.w.env.budget) == 0 && shelf.w.env.buffered_bytes == 0);
	ck_assert_int_eq(rk_tail_pool_flush(shelf.w.env.tails), INT64_MAX);
	produce(1, 3);
	ck_assert_ptr_null(tail_of(1));
}
END_TEST

START_TEST(a_quiet_log_in_a_busy_directory_is_written_a_period_later)
{
	for (int i = 0; i < 5; i++) {
		ck_assert_int_eq(shelf_append(1, 100), RK_OK);
		shelf_rest();
	}
	ck_assert(tail_of(1) != NULL && !is_direct(1) && unwritten(1) > 0 && shelf.at[1].told == 5);
	pass(1);
	ck_assert(tail_of(1) == NULL && unwritten(1) == 0);
}
END_TEST

/* The frame has a batch in its middle. */
static struct rk_frame
append_in_frame(int log, uint32_t frame_bytes)
{
	struct shelved *s = &shelf.at[log];
	struct rk_str like = shelf.at[0].batch[0];
	struct rk_frame frame = { .bytes = rk_mem_get(frame_bytes), .len = frame_bytes };
	uint8_t *batch = memcpy(frame.bytes + 100, like.at, (size_t)like.len);
	struct st_appended done;

	shelf.w.env.frame = &frame;
	ck_assert_int_eq(st_log_append(s->log, batch, (uint32_t)like.len, kp_batch_epoch(batch), 0, &done), RK_OK);
	shelf.w.env.frame = NULL;
	s->batch[s->end++] = rk_arena_str(&shelf.arena, (struct rk_str){ (char *)batch, like.len });
	st_log_sync(s->log);
	return frame;
}

START_TEST(a_frame_outlives_its_request_and_counts_in_full)
{
	struct rk_out out;
	int64_t used = rk_budget_used(&shelf.w.env.budget), buffered = shelf.w.env.buffered_bytes;
	struct rk_frame frame = append_in_frame(0, POOL / 8);
	const uint8_t *batch = frame.bytes + 100;

	ck_assert_int_eq(shelf.w.env.buffered_bytes, buffered + POOL / 8);
	ck_assert_ptr_null(rk_frame_release(&frame));
	ck_assert_int_eq(rk_budget_used(&shelf.w.env.budget), used + POOL / 8);
	read_from(shelf.at[0].end - 1, &out);
	ck_assert(out.count == 1 && out.piece[0].u.mem == batch);
	pass(5);
	ck_assert_int_eq(rk_budget_used(&shelf.w.env.budget), POOL / 8);
	check_pieces(&out, shelf.at[0].end - 1, shelf.at[0].end);
	rk_out_drop(&out);
	ck_assert(rk_budget_used(&shelf.w.env.budget) == 0 && shelf.w.env.buffered_bytes == 0);
}
END_TEST

START_TEST(a_frame_stays_with_a_request_that_outlives_its_write)
{
	struct rk_frame frame = append_in_frame(0, POOL / 8);
	void *bytes = frame.bytes;

	pass(5);
	ck_assert_int_eq(shelf.w.env.buffered_bytes, 0);
	ck_assert_ptr_eq(rk_frame_release(&frame), bytes);
	rk_mem_put(bytes);
	produce(0, 26);
	frame = append_in_frame(0, 2 * POOL); /* it does not fit */
	ck_assert(frame.shared == NULL && unwritten(0) == 0);
	rk_mem_put(frame.bytes);
	shelf_rest();
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

static void
lose_page(uint32_t at)
{
	static const char zeros[8];

	pass(5);
	produce(0, 1);
	const struct st_segment *s = st_log_active(shelf.at[0].log);
	uint64_t pos = s->bytes + at;
	ck_assert(tail_of(0) == NULL && shelf_append(0, RECORD) == RK_OK);
	ck_assert_int_eq(rk_file_write(s->log, pos, zeros, sizeof zeros), RK_OK);
	sim_disk_faults(shelf.disk)->sync_eio = 1000000;
	sim_disk_faults(shelf.disk)->only = "/d/t-0";
	shelf_rest();
	ck_assert(st_dir_failed(shelf.dir) && shelf.at[0].told == shelf.at[0].end - 1);
	sim_disk_faults(shelf.disk)->sync_eio = 0;
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}

START_TEST(the_journal_takes_no_batch_that_the_page_cache_has_lost)
{
	lose_page(0); /* the base offset */
	lose_page(17); /* the CRC */
}
END_TEST

START_TEST(a_response_keeps_its_bytes_after_a_truncation)
{
	struct rk_out out;
	int64_t end = shelf.at[0].end;

	read_from(end - 1, &out);
	ck_assert_int_eq(out.piece[out.count - 1].kind, RK_BUFFER);
	struct rk_str last = shelf.at[0].batch[end - 1];
	ck_assert_int_eq(st_log_truncate(shelf.at[0].log, end - 1), RK_OK);
	shelf.at[0].end = shelf.at[0].told = end - 1;
	produce(1, 100);
	shelf.at[0].batch[end - 1] = last;
	check_pieces(&out, end - 1, end);
	rk_out_drop(&out);
}
END_TEST

START_TEST(a_reader_near_the_end_is_served_from_the_buffers)
{
	struct rk_out out;

	read_from(0, &out);
	ck_assert_int_eq(out.piece[0].kind, RK_FILE);
	check_pieces(&out, 0, shelf.at[0].end);
	rk_out_drop(&out);
	produce(0, 60);
	read_from(shelf.at[0].end - 25, &out);
	for (uint32_t i = 0; i < out.count; i++)
		ck_assert_int_eq(out.piece[i].kind, RK_BUFFER);
	check_pieces(&out, shelf.at[0].end - 25, shelf.at[0].end);
	rk_out_drop(&out);
	produce(0, 1);
	ck_assert(is_direct(0));
}
END_TEST

START_TEST(a_lagging_reader_brings_the_page_cache_back_for_minutes)
{
	struct rk_out out;

	produce(0, 40);
	read_from(0, &out);
	rk_out_drop(&out);
	pass(290);
	produce(0, 20);
	ck_assert(tail_of(0) != NULL && !is_direct(0));
	pass(20);
	produce(0, 20);
	ck_assert(is_direct(0));
}
END_TEST

START_TEST(a_consumer_that_stops_finds_its_backlog_in_the_page_cache)
{
	st_log_consumed(shelf.at[0].log, RECORD);
	produce(0, 20);
	ck_assert(is_direct(0));
	produce(0, 20);
	pass(3500);
	produce(0, 20);
	ck_assert(tail_of(0) != NULL && !is_direct(0));
	pass(200);
	produce(0, 20);
	ck_assert(is_direct(0));
}
END_TEST

static void
produce_for(uint64_t consumers, int records)
{
	while (records-- > 0) {
		produce(0, 1);
		st_log_consumed(shelf.at[0].log, consumers * (uint64_t)shelf.at[0].batch[0].len);
	}
}

START_TEST(one_of_three_consumers_stops_and_the_page_cache_is_used_for_minutes)
{
	produce_for(3, 170);
	ck_assert(is_direct(0));
	produce_for(2, 100);
	ck_assert(tail_of(0) != NULL && !is_direct(0));
	pass(290);
	produce_for(2, 20);
	ck_assert(tail_of(0) != NULL && !is_direct(0));
	pass(20);
	produce_for(2, 20);
	ck_assert(is_direct(0));
}
END_TEST

START_TEST(a_deletion_does_not_wait_for_a_hung_write)
{
	shelf.w.direct_trouble = 1000000;
	start_write();
	struct rk_file *f = st_log_active(shelf.at[0].log)->log;
	rk_file_hold(f);
	ck_assert_int_eq(st_log_delete(shelf.at[0].log), RK_OK);
	shelf.at[0].log = NULL;
	ck_assert_ptr_nonnull(sim_file_of(f)->writing);
	shelf_rest();
	ck_assert_ptr_null(f->tail);
	rk_file_drop(f);
}
END_TEST

START_TEST(the_scrub_sees_buffered_records)
{
	struct st_scrub *s = st_scrub_begin(shelf.at[0].log, 0, true);

	ck_assert_ptr_nonnull(s);
	ck_assert_int_eq(unwritten(0), 0);
	st_scrub_free(s);
}
END_TEST

START_TEST(unread_responses_cannot_take_more_than_the_pool)
{
	static struct rk_out out[400];

	for (uint32_t i = 0; i < rk_countof(out); i++) {
		produce(0, 1);
		read_from(shelf.at[0].end - 1, &out[i]);
		ck_assert_int_le(rk_budget_used(&shelf.w.env.budget), POOL);
	}
	ck_assert_ptr_null(tail_of(0));
	for (uint32_t i = 0; i < rk_countof(out); i++) {
		int64_t offset = shelf.at[0].end - (int64_t)rk_countof(out) + i;
		check_pieces(&out[i], offset, offset + 1);
		rk_out_drop(&out[i]);
	}
}
END_TEST

START_TEST(a_hung_write_refuses_appends_past_the_limit_and_loses_nothing)
{
	enum rk_err err;

	shelf.w.direct_trouble = 1000000;
	start_write();
	while ((err = shelf_append(0, RECORD)) == RK_OK)
		ck_assert_int_le(rk_budget_used(&shelf.w.env.budget), POOL);
	ck_assert_int_eq(err, RK_REQUEST_TIMED_OUT);
	ck_assert_int_eq(st_log_unbuffer(shelf.at[0].log), RK_REQUEST_TIMED_OUT);
	ck_assert_int_eq(st_log_end(shelf.at[0].log), shelf.at[0].end);
	shelf_rest();
	produce(0, 1);
	ck_assert_int_eq(shelf.at[0].told, shelf.at[0].end);
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

/* Another program takes all the space. */
static void
fill_disk(void)
{
	enum rk_err err;

	sim_disk_faults(shelf.disk)->space_bytes = 1;
	while ((err = shelf_append(0, RECORD)) == RK_OK)
		shelf_rest();
	pass(3);
	ck_assert(err == RK_NO_SPACE && unwritten(0) > 0 && !st_log_broken(shelf.at[0].log));
}

START_TEST(buffered_records_wait_for_room_on_a_full_disk)
{
	struct rk_out out;

	fill_disk();
	read_from(shelf.at[0].end - 1, &out);
	check_pieces(&out, shelf.at[0].end - 1, shelf.at[0].end);
	rk_out_drop(&out);
	ck_assert_int_eq(st_log_truncate(shelf.at[0].log, 1), RK_NO_SPACE);
	st_log_sync_files(shelf.at[0].log);
	pass(3);
	ck_assert(shelf.at[0].log->synced < shelf.at[0].end && !st_log_broken(shelf.at[0].log));
	sim_disk_faults(shelf.disk)->space_bytes = 0;
	pass(2);
	ck_assert(unwritten(0) == 0 && shelf.at[0].log->synced == shelf.at[0].end);
	produce(0, 1);
}
END_TEST

START_TEST(buffered_records_get_the_journals_reserve)
{
	static const char reserve[] = SHELF_JOURNAL ST_FILE_RESERVE;

	produce(1, 3);
	sim_disk_faults(shelf.disk)->space_bytes = sim_disk_used(shelf.disk);
	while (shelf_append(0, RECORD) == RK_OK)
		shelf_rest();
	ck_assert(unwritten(0) == 0 && unwritten(1) > 0 && rk_path_writable(&shelf.w.env, reserve) == RK_NOT_FOUND);
	ck_assert_int_eq(shelf_append(2, RECORD), RK_NO_SPACE);
	pass(2);
	ck_assert_int_eq(unwritten(1), 0);
	produce(0, 26);
	ck_assert(tail_of(0) == NULL && rk_path_writable(&shelf.w.env, reserve) == RK_NOT_FOUND);
	sim_disk_faults(shelf.disk)->space_bytes = 0;
	produce(0, 26);
	ck_assert(tail_of(0) != NULL && rk_path_writable(&shelf.w.env, reserve) == RK_OK);
}
END_TEST

START_TEST(a_stop_on_a_full_disk_leaves_buffered_records_to_the_journal)
{
	fill_disk();
	(void)st_log_prepare_close(shelf.at[0].log);
	shelf_rest();
	ck_assert(st_log_broken(shelf.at[0].log) && shelf.at[0].log->sync == NULL);
	ck_assert_msg(shelf.dir->tight, "the directory went offline although it had a reserve");
	sim_disk_faults(shelf.disk)->space_bytes = 0;
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

/* The write in progress is slow, and then finds the disk full. */
static void
fill_slow_disk(void)
{
	shelf.w.direct_trouble = 1000000;
	start_write();
	ck_assert_int_eq(shelf_append(0, RECORD), RK_OK);
	sim_disk_faults(shelf.disk)->space_bytes = 1;
	ck_assert_int_eq(st_tail_end(shelf.at[0].log, false), RK_REQUEST_TIMED_OUT);
}

START_TEST(a_slow_and_full_disk_only_delays_a_truncation)
{
	fill_slow_disk();
	ck_assert_int_eq(st_log_truncate(shelf.at[0].log, 1), RK_NO_SPACE);
	ck_assert(!st_log_broken(shelf.at[0].log) && !st_pledge_broken(shelf.dir));
	sim_disk_faults(shelf.disk)->space_bytes = 0;
	ck_assert_int_eq(st_log_truncate(shelf.at[0].log, 1), RK_OK);
}
END_TEST

START_TEST(a_stop_does_not_wait_for_room_on_a_slow_disk)
{
	fill_slow_disk();
	(void)st_log_prepare_close(shelf.at[0].log);
	shelf_rest();
	ck_assert(st_log_broken(shelf.at[0].log) && shelf.at[0].log->sync == NULL && shelf.dir->tight);
	sim_disk_faults(shelf.disk)->space_bytes = 0;
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

START_TEST(a_disk_that_fills_up_gets_its_last_records_at_once)
{
	enum rk_err err;

	sim_disk_faults(shelf.disk)->space_bytes = sim_disk_used(shelf.disk) + 5 * POOL;
	while ((err = shelf_append(0, 4 * RECORD)) == RK_OK)
		shelf_rest();
	ck_assert(err == RK_NO_SPACE && tail_of(0) == NULL && !st_log_broken(shelf.at[0].log));
}
END_TEST

START_TEST(after_a_failed_write_the_journal_has_the_acknowledged_records)
{
	sim_disk_faults(shelf.disk)->write_eio = 1000000;
	sim_disk_faults(shelf.disk)->only = "/d/t-0";
	while (shelf_append(0, RECORD) == RK_OK)
		shelf_rest();
	ck_assert(st_dir_failed(shelf.dir));
	sim_disk_faults(shelf.disk)->write_eio = 0;
	shelf_die(true);
	ck_assert_int_eq(shelf_start(), 0);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { acknowledged_records_survive_a_kill_and_a_power_failure,
		a_clean_stop_leaves_complete_segments, unsynced_records_survive_a_kill_once_they_are_unbuffered,
		unbuffering_also_covers_the_first_append_to_a_closed_log,
		a_switch_to_write_caching_empties_the_buffers, a_quiet_directory_holds_no_memory,
		a_quiet_log_in_a_busy_directory_is_written_a_period_later, a_frame_outlives_its_request_and_counts_in_full,
		a_frame_stays_with_a_request_that_outlives_its_write, the_journal_takes_no_batch_that_the_page_cache_has_lost,
		a_full_disk_that_fails_the_sync_after_write_caching_is_a_loss,
		a_response_keeps_its_bytes_after_a_truncation, a_reader_near_the_end_is_served_from_the_buffers,
		a_lagging_reader_brings_the_page_cache_back_for_minutes, unread_responses_cannot_take_more_than_the_pool,
		one_of_three_consumers_stops_and_the_page_cache_is_used_for_minutes,
		a_consumer_that_stops_finds_its_backlog_in_the_page_cache, a_deletion_does_not_wait_for_a_hung_write,
		the_scrub_sees_buffered_records, a_hung_write_refuses_appends_past_the_limit_and_loses_nothing,
		buffered_records_wait_for_room_on_a_full_disk, a_disk_that_fills_up_gets_its_last_records_at_once,
		a_stop_on_a_full_disk_leaves_buffered_records_to_the_journal, buffered_records_get_the_journals_reserve,
		a_slow_and_full_disk_only_delays_a_truncation, a_stop_does_not_wait_for_room_on_a_slow_disk,
		after_a_failed_write_the_journal_has_the_acknowledged_records };

	return claims("tail", all, rk_countof(all), begin, shelf_end);
}
