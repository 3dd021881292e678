/* t_tail.c - logs with write buffers, case by case. The simulators and t_power have the random histories. */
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
		rk_tail_pool_tick(shelf.w.env.tails);
	}
}

/* Log 0 has a tail, and acknowledged records that are only there and in the journal. */
static void
begin(void)
{
	shelf_begin(1, 1 << 20);
	shelf.w.direct_trouble = 0;
	shelf_use_buffers((struct sim_buffers){ .block = 512, .pool_bytes = POOL,
	    .limits = { .buffer = BUFFER, .slab = 2 * BUFFER, .batch = 2 * BUFFER, .keep = KEEP, .reserve = POOL / 2,
		.busy = 4 * RECORD, .period_ms = PERIOD_MS } });
	produce(0, 26);
	ck_assert_ptr_nonnull(tail_of(0));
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

START_TEST(a_slow_or_idle_log_holds_no_memory_and_no_disk_space)
{
	produce(1, 3);
	ck_assert_ptr_null(tail_of(1));
	ck_assert_int_gt(rk_budget_used(&shelf.w.env.budget), 0);
	pass(5);
	ck_assert_ptr_null(tail_of(0));
	ck_assert_int_eq(unwritten(0), 0);
	ck_assert_uint_eq(sim_inode_reserved(sim_file_of(st_log_active(shelf.at[0].log)->log)->inode), 0);
	ck_assert_int_eq(rk_budget_used(&shelf.w.env.budget), 0);
	ck_assert_int_eq(rk_tail_pool_due_ms(shelf.w.env.tails), INT64_MAX);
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
	ck_assert_ptr_nonnull(tail_of(0));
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
	ck_assert_ptr_null(tail_of(0));
	pass(20);
	produce(0, 20);
	ck_assert_ptr_nonnull(tail_of(0));
}
END_TEST

START_TEST(a_consumer_that_stops_finds_its_backlog_in_the_page_cache)
{
	st_log_consumed(shelf.at[0].log, RECORD);
	produce(0, 20);
	ck_assert_ptr_nonnull(tail_of(0));
	produce(0, 20);
	pass(3500);
	produce(0, 20);
	ck_assert_ptr_null(tail_of(0));
	pass(200);
	produce(0, 20);
	ck_assert_ptr_nonnull(tail_of(0));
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
	ck_assert_ptr_nonnull(tail_of(0));
	produce_for(2, 100);
	ck_assert_ptr_null(tail_of(0));
	pass(290);
	produce_for(2, 20);
	ck_assert_ptr_null(tail_of(0));
	pass(20);
	produce_for(2, 20);
	ck_assert_ptr_nonnull(tail_of(0));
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

START_TEST(a_full_disk_refuses_the_append_and_not_the_later_write)
{
	enum rk_err err;

	sim_disk_faults(shelf.disk)->space_bytes = sim_disk_used(shelf.disk);
	while ((err = shelf_append(0, RECORD)) == RK_OK)
		shelf_rest();
	ck_assert_int_eq(err, RK_NO_SPACE);
	ck_assert(!st_log_broken(shelf.at[0].log));
	ck_assert_int_eq(unwritten(0), 0);
	sim_disk_faults(shelf.disk)->space_bytes = 0;
	produce(0, 1);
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
		a_switch_to_write_caching_empties_the_buffers, a_slow_or_idle_log_holds_no_memory_and_no_disk_space,
		a_full_disk_that_fails_the_sync_after_write_caching_is_a_loss,
		a_response_keeps_its_bytes_after_a_truncation, a_reader_near_the_end_is_served_from_the_buffers,
		a_lagging_reader_brings_the_page_cache_back_for_minutes, unread_responses_cannot_take_more_than_the_pool,
		one_of_three_consumers_stops_and_the_page_cache_is_used_for_minutes,
		a_consumer_that_stops_finds_its_backlog_in_the_page_cache, a_deletion_does_not_wait_for_a_hung_write,
		the_scrub_sees_buffered_records, a_hung_write_refuses_appends_past_the_limit_and_loses_nothing,
		a_full_disk_refuses_the_append_and_not_the_later_write,
		after_a_failed_write_the_journal_has_the_acknowledged_records };

	return claims("tail", all, rk_countof(all), begin, shelf_end);
}
