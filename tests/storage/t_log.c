/* t_log.c - append, read, roll, sync, cut, forget. */
#include "tests/storage/log_help.h"

static void
begin(void)
{
	scratch_begin();
	scratch_log();
}

/* n batches of ten records of 100 bytes, one ms apart. */
static void
fill(uint32_t n, int32_t epoch)
{
	for (uint32_t i = 0; i < n; i++)
		append(log_batch_of(10, 100, 1000 + st_log_end(x.log)), epoch);
}

START_TEST(what_is_appended_is_read)
{
	fill(3, 1);
	ck_assert_int_eq(st_log_end(x.log), 30);
	struct reading r = read_from(0, 30, 1 << 20, true);
	ck_assert_uint_eq(r.count, 3);
	ck_assert_int_eq(r.base[2], 20);
	r = read_from(15, 30, 1 << 20, true); /* the batch that holds it */
	ck_assert_uint_eq(r.count, 2);
	ck_assert_int_eq(r.base[0], 10);
	ck_assert_uint_eq(read_from(30, 30, 1 << 20, true).count, 0);
}
END_TEST

START_TEST(a_read_stays_below_its_limit)
{
	fill(4, 1);
	ck_assert_uint_eq(read_from(0, 20, 1 << 20, true).count, 2);
	ck_assert_uint_eq(read_from(20, 20, 1 << 20, true).count, 0);
	struct rk_out out;
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, 21, 20, 100, true, &out), RK_OFFSET_OUT_OF_RANGE);
	ck_assert_int_eq(st_log_read(x.log, 41, 50, 100, true, &out), RK_OFFSET_OUT_OF_RANGE);
	ck_assert_int_eq(st_log_read(x.log, -1, 40, 100, true, &out), RK_OFFSET_OUT_OF_RANGE);
}
END_TEST

START_TEST(max_bytes_cuts_as_kafka_does)
{
	fill(4, 1);
	uint32_t one = (uint32_t)st_log_bytes(x.log) / 4;
	struct reading r = read_from(0, 40, one + 10, true);
	ck_assert_uint_eq(r.bytes, one + 10);
	ck_assert(r.partial && r.count == 1);
	r = read_from(0, 40, 10, true);
	ck_assert_uint_eq(r.bytes, one);
	ck_assert_uint_eq(read_from(0, 40, 10, false).bytes, 0);
	ck_assert_uint_eq(read_from(0, 40, one, false).bytes, one);
	ck_assert_int_eq(st_log_bytes_between(x.log, 10, 30), 2 * one);
}
END_TEST

START_TEST(the_tail_is_read_without_a_look_at_the_file)
{
	fill(200, 1);
	uint32_t reads = x.w.reads, opens = x.w.opens;
	struct rk_out out;
	rk_out_init(&out, &x.arena);
	for (int64_t o = 1700; o < 2000; o++)
		ck_assert_int_eq(st_log_read(x.log, o, 1990, 5000, true, &out),
		    o > 1990 ? RK_OFFSET_OUT_OF_RANGE : RK_OK);
	ck_assert_uint_eq(x.w.reads, reads);
	ck_assert_uint_eq(x.w.opens, opens);
	rk_out_drop(&out);
	for (int64_t o = 0; o < 2000; o += 7)
		ck_assert_int_eq(read_from(o, 2000, 100, true).base[0], o / 10 * 10);
	check_indexes();
}
END_TEST

START_TEST(an_append_costs_one_write)
{
	fill(2, 1);
	uint32_t writes = x.w.writes, reads = x.w.reads, opens = x.w.opens;
	fill(100, 1);
	ck_assert_uint_eq(x.w.writes, writes + 100);
	ck_assert_uint_eq(x.w.reads, reads);
	ck_assert_uint_eq(x.w.opens, opens);
}
END_TEST

START_TEST(segments_roll_by_size_and_reads_cross_them)
{
	x.rules.segment_bytes = 20000;
	fill(100, 1);
	ck_assert_uint_gt(x.log->hot->count, 4);
	for (int64_t o = 0; o < 1000; o += 3)
		ck_assert_int_eq(read_from(o, 1000, 100, true).base[0], o / 10 * 10);
	int64_t at = 0;
	while (at < 1000)
		at += 10 * read_from(at, 1000, 1 << 20, true).count;
	ck_assert_int_eq(at, 1000);
	int64_t second = x.log->hot->seg[1].base;
	char name[64];
	snprintf(name, sizeof name, "%020" PRId64 ".snapshot", second);
	ck_assert_int_eq(size_of(name), 10);
	check_indexes();
	ck_assert_int_eq(st_log_bytes_between(x.log, 0, 1000), st_log_bytes(x.log));
}
END_TEST

/* 0: the second segment's file is shortened; 1: it is removed; 2: together with its indexes. */
START_TEST(a_segment_that_loses_records_while_it_is_used_is_not_skipped)
{
	struct st_stamp stamp;
	struct rk_out out;
	char path[PATH_MAX];

	x.rules.segment_bytes = 20000;
	fill(100, 1);
	posix_pump(&x.w);
	struct st_segment *s = &x.log->hot->seg[1];
	int64_t lost = s[1].base - 10;
	st_segment_close(s);
	ck_assert(st_segment_path(x.log, s->base, ".log", path));
	ck_assert_int_eq(_i == 0 ? truncate(path, s->bytes / 2) : unlink(path), 0);
	if (_i == 2)
		ck_assert(st_segment_path(x.log, s->base, ".timeindex", path) && unlink(path) == 0);
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, lost, 1000, 1 << 20, true, &out), RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(st_log_read(x.log, s->base, lost, 1 << 20, true, &out), RK_KAFKA_STORAGE_ERROR); /* as limit */
	ck_assert_int_eq(st_log_find_time(x.log, 1000 + lost, 1000, &stamp), RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(read_from(s[1].base, 1000, 100, true).base[0], s[1].base);
}
END_TEST

START_TEST(segments_roll_by_time_of_their_records)
{
	x.rules.segment_ms = 1000;
	append(log_batch_of(1, 10, 5000), 1);
	append(log_batch_of(1, 10, 6000), 1);
	ck_assert_uint_eq(x.log->hot->count, 1);
	append(log_batch_of(1, 10, 6001), 1);
	ck_assert_uint_eq(x.log->hot->count, 2);
}
END_TEST

START_TEST(the_jitter_is_taken_off_the_time)
{
	uint32_t early = 0;

	x.rules.segment_ms = x.rules.segment_jitter_ms = 1000;
	for (int64_t i = 0; i < 50; i++) {
		append(log_batch_of(1, 10, 10000 * i), 1); /* begins a segment */
		uint32_t n = x.log->hot->count;
		append(log_batch_of(1, 10, 10000 * i + 500), 1);
		early += x.log->hot->count - n;
	}
	ck_assert_uint_gt(early, 5);
	ck_assert_uint_lt(early, 45);
}
END_TEST

START_TEST(a_full_index_ends_its_segment)
{
	x.rules.index_interval_bytes = 0; /* an entry for every batch but the first */
	x.rules.segment_index_bytes = 10 * 8;
	for (int i = 0; i < 30; i++)
		append(log_batch_of(1, 10, 1), 1);
	ck_assert_uint_gt(x.log->hot->count, 2);
	ck_assert_int_le(size_of("00000000000000000000.index"), 10 * 8);
	check_indexes();
}
END_TEST

START_TEST(many_batches_in_one_append_do_not_overfill_an_index)
{
	enum { BATCHES = 30 };
	int32_t len = log_batch_of(1, 10, 1).len;
	char *all = rk_arena_raw(&x.arena, (size_t)len * BATCHES);

	x.rules.index_interval_bytes = 0;
	x.rules.segment_index_bytes = 6 * 12;
	for (int i = 0; i < BATCHES; i++)
		memcpy(all + i * len, log_batch_of(1, 10, 1 + i).at, (size_t)len);
	append((struct rk_str){ all, BATCHES * len }, 1);
	sync_all();
	ck_assert_uint_ge(x.log->hot->count, 4);
	ck_assert_int_le(size_of("00000000000000000000.timeindex"), 6 * 12);
	check_indexes();
}
END_TEST

START_TEST(an_idle_period_does_not_end_a_segment_early)
{
	x.rules.index_interval_bytes = 0;
	x.rules.segment_index_bytes = 2 * 12; /* two batches in a segment */
	for (int i = 0; i < 5; i++) {
		append(log_batch_of(1, 10, 1 + i), 1);
		sync_all();
		ck_assert_int_eq(st_log_settle(x.log), RK_OK);
		sync_all();
		ck_assert_uint_eq(x.log->hot->count, (uint32_t)i / 2 + 1);
	}
	ck_assert_int_eq(size_of("00000000000000000000.timeindex"), 2 * 12);
}
END_TEST

START_TEST(an_index_has_an_entry_every_so_many_bytes)
{
	x.rules.index_interval_bytes = 1000;
	fill(50, 1);
	int64_t bytes = st_log_bytes(x.log);
	sync_all();
	ck_assert_int_eq(st_log_roll(x.log, st_log_end(x.log)), RK_OK);
	sync_all();
	int64_t entries = size_of("00000000000000000000.index") / 8;
	ck_assert_int_le(entries, bytes / 1000);
	ck_assert_int_ge(entries, bytes / 3000);
}
END_TEST

START_TEST(what_is_too_large_for_a_segment_is_spread)
{
	x.rules.segment_bytes = 3000;
	struct rk_str a = log_batch_of(10, 100, 1), b = log_batch_of(10, 100, 2), c = log_batch_of(10, 100, 3);
	char *all = rk_arena_raw(&x.arena, (size_t)a.len * 3);
	memcpy(all, a.at, (size_t)a.len);
	memcpy(all + a.len, b.at, (size_t)a.len);
	memcpy(all + 2 * a.len, c.at, (size_t)a.len);
	append((struct rk_str){all, 3 * a.len}, 1);
	ck_assert_int_eq(st_log_end(x.log), 30);
	ck_assert_uint_eq(x.log->hot->count, 2);
	ck_assert_int_eq(read_from(20, 30, 1, true).base[0], 20);
}
END_TEST

static uint32_t heard;
static void
hear(void *arg, struct st_log *l)
{
	(void)arg;
	(void)l;
	heard++;
}

START_TEST(stable_is_what_a_finished_sync_covers)
{
	fill(1, 1);
	sync_all();
	heard = 0;
	st_log_watch(x.log, hear, NULL);
	fill(1, 1);
	ck_assert_int_eq(st_log_stable(x.log), 10);
	st_log_sync(x.log);
	fill(1, 1); /* after the round began */
	ck_assert_int_eq(st_log_stable(x.log), 10);
	ck_assert_uint_eq(heard, 0);
	posix_pump(&x.w);
	ck_assert_int_eq(st_log_stable(x.log), 20);
	sync_all();
	ck_assert_int_eq(st_log_stable(x.log), 30);
	ck_assert_uint_ge(heard, 2);
	uint32_t syncs = x.w.syncs;
	sync_all(); /* nothing to do */
	ck_assert_uint_eq(x.w.syncs, syncs);
}
END_TEST

START_TEST(many_wishes_are_one_round)
{
	fill(1, 1);
	sync_all();
	sync_all();
	uint32_t syncs = x.w.syncs;
	for (int i = 0; i < 10; i++) {
		fill(1, 1);
		st_log_sync(x.log);
	}
	posix_pump(&x.w);
	ck_assert_uint_eq(x.w.syncs, syncs + 2); /* the first one's, and one for the nine others */
	ck_assert_int_eq(st_log_stable(x.log), 110);
}
END_TEST

static enum rk_err
retry(int64_t producer, int32_t seq)
{
	int64_t base, ms;

	return st_producers_check(st_log_producers(x.log), log_batch_from(producer, 0, seq, 1, x.w.wall_ms, 0).at, &base, &ms);
}

/* Producer 7 writes before 10 MB of other records, and producer 8 among the last 4 MB. */
START_TEST(a_snapshot_of_kafka_is_completed_from_recent_records_only)
{
	char name[64];

	x.rules.segment_bytes = _i == 0 ? 1 << 30 : 1500000;
	for (int32_t seq = 0; seq < 5; seq++)
		append(log_batch_from(7, 0, seq, 1, x.w.wall_ms, 0), 0);
	for (int32_t i = 0; i < 10; i++) {
		append(log_batch_of(1, 1000000, x.w.wall_ms), 0);
		if (i >= 5)
			append(log_batch_from(8, 0, i - 5, 1, x.w.wall_ms, 0), 0);
	}
	int64_t end = st_log_end(x.log);
	scratch_stop();
	for (int64_t offset = 0; offset <= end; offset++) {
		snprintf(name, sizeof name, "%020" PRId64 ST_FILE_PRODUCER_BATCHES, offset);
		(void)remove(file_of(name));
	}
	scratch_start();
	for (int32_t seq = 0; seq < 5; seq++)
		ck_assert_int_eq(retry(8, seq), RK_DUPLICATE_SEQUENCE_NUMBER);
	ck_assert_int_eq(retry(7, 3), RK_OUT_OF_ORDER_SEQUENCE_NUMBER);
	ck_assert_int_eq(retry(7, 4), RK_DUPLICATE_SEQUENCE_NUMBER);
	ck_assert(retry(7, 5) == RK_OK && retry(8, 5) == RK_OK);
}
END_TEST

START_TEST(kafka_gets_the_epochs_with_the_recovery_point)
{
	fill(1, 1);
	sync_all();
	fill(1, 2);
	sync_all();
	ck_assert_int_eq(st_log_recovery_point(x.log), 20);
	ck_assert_int_eq(size_of("leader-epoch-checkpoint"), strlen("0\n2\n1 0\n2 10\n"));
	fill(1, 0); /* after a rollback of the metadata */
	sync_all();
	ck_assert_int_eq(st_log_epoch_at(x.log, 20), 0);
	ck_assert_int_eq(size_of("leader-epoch-checkpoint"), strlen("0\n1\n0 20\n"));
}
END_TEST

START_TEST(the_first_batch_of_an_emptied_log_replaces_its_epoch)
{
	fill(1, 2);
	sync_all();
	ck_assert_int_eq(st_log_set_start(x.log, 10), RK_OK);
	fill(1, 1);
	ck_assert_int_eq(st_log_epoch_at(x.log, 10), 1);
	sync_all();
	ck_assert_int_eq(st_log_set_start(x.log, 20), RK_OK);
	struct rk_str b = log_batch_of(10, 10, 5);
	uint8_t *after_gap = (uint8_t *)(uintptr_t)b.at;
	kp_batch_set_base(after_gap, 100);
	kp_batch_set_epoch(after_gap, 0);
	ck_assert_int_eq(st_log_append_as_is(x.log, after_gap, (uint32_t)b.len, 0), RK_OK);
	ck_assert_int_eq(st_log_epoch_at(x.log, 100), 0);
}
END_TEST

START_TEST(recovery_replaces_the_epoch_of_an_emptied_log)
{
	fill(1, 2);
	sync_all();
	ck_assert_int_eq(st_log_set_start(x.log, 10), RK_OK);
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	fill(1, 1);
	scratch_crash();
	ck_assert_int_eq(st_log_epoch_at(x.log, 10), 1);
}
END_TEST

START_TEST(a_failed_sync_breaks_the_log_and_hides_the_tail)
{
	fill(2, 1);
	sync_all();
	fill(2, 1);
	x.w.fail_sync = true;
	sync_all();
	ck_assert(st_log_broken(x.log));
	ck_assert(st_dir_failed(x.dir));
	ck_assert_uint_eq(read_from(0, 40, 1 << 20, true).count, 2);
	struct st_appended a;
	struct rk_str b = log_batch_of(1, 1, 1);
	ck_assert_int_eq(
	    st_log_append(x.log, (uint8_t *)(uintptr_t)b.at, (uint32_t)b.len, 1, 0, &a),
	    RK_KAFKA_STORAGE_ERROR);
	struct rk_out out;
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, 30, 40, 100, true, &out), RK_KAFKA_STORAGE_ERROR);
}
END_TEST

START_TEST(a_full_disk_leaves_nothing_behind)
{
	fill(2, 1);
	int64_t bytes = size_of("00000000000000000000.log");
	struct st_appended a;
	struct rk_str b = log_batch_of(10, 100, 1);
	x.w.fail_write_after = 100;
	ck_assert_int_eq(
	    st_log_append(x.log, (uint8_t *)(uintptr_t)b.at, (uint32_t)b.len, 1, 0, &a),
	    RK_NO_SPACE);
	ck_assert_int_eq(size_of("00000000000000000000.log"), bytes);
	ck_assert_int_eq(st_log_end(x.log), 20);
	ck_assert(!st_log_broken(x.log));
	ck_assert_int_eq(append(b, 1), 20); /* there is room again */
	x.w.fail_write_after = 100;
	x.w.fail_truncate = true;
	ck_assert_int_eq(
	    st_log_append(x.log, (uint8_t *)(uintptr_t)b.at, (uint32_t)b.len, 1, 0, &a),
	    RK_NO_SPACE);
	ck_assert(st_log_broken(x.log));
	x.w.fail_truncate = false;
}
END_TEST

START_TEST(a_truncation_takes_segments_epochs_and_producers_back)
{
	x.rules.segment_bytes = 5000;
	append(log_batch_from(7, 0, 0, 10, 1, 0), 1);
	fill(20, 2);
	append(log_batch_from(7, 0, 10, 10, 1, 0), 3);
	fill(20, 3);
	ck_assert_uint_gt(x.log->hot->count, 5);
	ck_assert_int_eq(st_log_truncate(x.log, 35), RK_OK);
	ck_assert_int_eq(st_log_end(x.log), 30); /* the batch that held 35 is gone */
	ck_assert_int_eq(st_log_stable(x.log), 30);
	ck_assert_int_eq(st_log_last_epoch(x.log), 2);
	ck_assert_uint_eq(read_from(20, 30, 1 << 20, true).count, 1);
	int64_t base, ms;
	struct rk_str again = log_batch_from(7, 0, 10, 10, 1, 0);
	ck_assert_int_eq(st_producers_check(st_log_producers(x.log), again.at, &base, &ms), RK_OK);
	ck_assert_int_eq(append(log_batch_of(5, 10, 9), 4), 30);
	check_indexes();
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), 35);
	ck_assert_int_eq(st_log_last_epoch(x.log), 4);
	check_indexes();
}
END_TEST

START_TEST(a_truncation_lowers_the_recovery_point_on_disk_first)
{
	struct st_found f;
	fill(10, 1);
	sync_all();
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	ck_assert(st_dir_lookup(x.dir, rk_lit("t"), 0, &f) && f.recovery_point == 100);
	ck_assert_int_eq(st_log_truncate(x.log, 40), RK_OK);
	fill(10, 2);
	scratch_crash();
	ck_assert_int_eq(x.log->entry->recovery, 40);
	ck_assert_int_eq(st_log_end(x.log), 140);
}
END_TEST

/* The log goes cold, and is looked at again. */
static void
cool(void)
{
	while (!st_log_cool(x.log))
		ck_assert_uint_gt(posix_pump(&x.w), 0);
	ck_assert_int_eq(st_log_warm(x.log), RK_OK);
}

START_TEST(the_end_below_a_gap_is_found_in_an_earlier_segment)
{
	struct rk_str b = log_batch_of(10, 100, 9000);
	uint8_t *p = (uint8_t *)(uintptr_t)b.at;

	fill(4, 1);
	ck_assert_int_eq(st_log_roll(x.log, 43), RK_OK);
	kp_batch_set_base(p, 43);
	kp_batch_set_epoch(p, 1);
	ck_assert_int_eq(st_log_append_as_is(x.log, p, (uint32_t)b.len, 0), RK_OK);
	ck_assert_int_eq(st_log_active(x.log)->base, 43);
	for (int64_t offset = 0; offset <= 53; offset++) {
		int64_t end = offset;
		ck_assert_int_eq(st_log_end_below(x.log, &end), RK_OK);
		ck_assert_int_eq(end, offset == 53 ? 53 : rk_min(offset / 10 * 10, 40));
	}
}
END_TEST

START_TEST(a_log_that_is_cut_inside_a_hole_ends_where_its_records_do)
{
	for (int64_t cut = 120; cut <= 149; cut += 29) { /* in the middle of it, and at its end */
		struct rk_str b = log_batch_of(10, 100, 9000);
		uint8_t *p = (uint8_t *)(uintptr_t)b.at;
		fill((uint32_t)(90 - st_log_end(x.log)) / 10, 1);
		kp_batch_set_base(p, 149); /* compaction left nothing between */
		kp_batch_set_epoch(p, 1);
		ck_assert_int_eq(st_log_append_as_is(x.log, p, (uint32_t)b.len, 0), RK_OK);
		sync_all();
		ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
		ck_assert_int_eq(st_log_truncate(x.log, cut), RK_OK);
		cool();
		ck_assert_int_eq(st_log_end(x.log), 90);
		scratch_stop();
		scratch_start();
		cool();
		ck_assert_uint_eq(read_from(0, 90, 1 << 20, true).count, 9);
		ck_assert_int_eq(x.log->entry->recovery, 90);
		ck_assert_int_eq(st_log_truncate(x.log, 50), RK_OK);
	}
}
END_TEST

START_TEST(a_cut_where_a_segment_begins_leaves_it_empty)
{
	x.rules.segment_bytes = 5000;
	fill(20, 1);
	int64_t base = x.log->hot->seg[2].base;
	ck_assert_int_eq(st_log_truncate(x.log, base), RK_OK);
	ck_assert_int_eq(st_log_end(x.log), base);
	ck_assert_uint_eq(x.log->hot->count, 3);
	cool();
	fill(1, 2);
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), base + 10);
	check_indexes();
}
END_TEST

START_TEST(a_log_that_leaps_keeps_what_is_behind_it_after_a_crash)
{
	append(log_batch_from(7, 0, 0, 10, 1, 0), 1);
	ck_assert_int_eq(st_log_leap(x.log, 149), RK_OK);
	ck_assert_int_eq(st_log_end(x.log), 149);
	ck_assert_int_eq(st_log_leap(x.log, 200), RK_OK);
	ck_assert_int_eq(append(log_batch_from(7, 0, 10, 10, 1, 0), 1), 200);
	scratch_crash(); /* the topic is not compacted any more */
	ck_assert_int_eq(st_log_end(x.log), 210);
	ck_assert_uint_eq(read_from(0, 210, 1 << 20, true).count, 1);
	ck_assert_int_eq(read_from(10, 210, 1 << 20, true).base[0], 200);
	ck_assert_int_eq(st_log_truncate(x.log, 205), RK_OK);
	ck_assert_int_eq(st_log_end(x.log), 200);
	cool();
	scratch_stop();
	scratch_start();
	ck_assert_int_eq(st_log_end(x.log), 200);
	check_indexes();
}
END_TEST

START_TEST(a_leap_for_which_there_is_no_room_leaves_nothing_behind)
{
	struct rk_str b = log_batch_of(10, 10, 5);
	uint8_t *p = (uint8_t *)(uintptr_t)b.at;

	fill(3, 1);
	kp_batch_set_base(p, 6000000000); /* further than a segment reaches */
	x.w.fail_on = "6000000000.log";
	x.w.fail_write_after = 0;
	ck_assert_int_eq(st_log_append_as_is(x.log, p, (uint32_t)b.len, 0), RK_NO_SPACE);
	ck_assert_int_eq(st_log_end(x.log), 30);
	cool();
	fill(1, 1); /* another leader has no such records */
	ck_assert_int_eq(st_log_end(x.log), 40);
	ck_assert_int_eq(read_from(30, 40, 1000, true).base[0], 30);
}
END_TEST

START_TEST(a_restart_forgets_everything)
{
	append(log_batch_from(7, 0, 0, 10, 1, 0), 1);
	fill(10, 1);
	ck_assert_int_eq(st_log_restart(x.log, 5000), RK_OK);
	ck_assert_int_eq(st_log_start(x.log), 5000);
	ck_assert_int_eq(st_log_end(x.log), 5000);
	ck_assert_int_eq(st_log_last_epoch(x.log), -1);
	ck_assert_uint_eq(st_producers_count(st_log_producers(x.log)), 0);
	fill(1, 2);
	scratch_crash();
	ck_assert_int_eq(st_log_start(x.log), 5000);
	ck_assert_int_eq(st_log_end(x.log), 5010);
	ck_assert_uint_eq(st_producers_count(st_log_producers(x.log)), 0);
}
END_TEST

START_TEST(a_follower_takes_offsets_as_they_come)
{
	struct rk_str b = log_batch_of(10, 10, 5);
	uint8_t *p = (uint8_t *)(uintptr_t)b.at;
	kp_batch_set_base(p, 100);
	kp_batch_set_epoch(p, 7);
	ck_assert_int_eq(st_log_append_as_is(x.log, p, (uint32_t)b.len, 0), RK_OK);
	ck_assert_int_eq(st_log_end(x.log), 110);
	ck_assert_int_eq(st_log_last_epoch(x.log), 7);
	ck_assert_int_eq(
	    st_log_append_as_is(x.log, p, (uint32_t)b.len, 0), RK_CORRUPT_MESSAGE); /* goes back */
	kp_batch_set_base(p, 6000000000);
	ck_assert_int_eq(st_log_append_as_is(x.log, p, (uint32_t)b.len, 0), RK_OK);
	ck_assert_uint_eq(x.log->hot->count, 2);
	ck_assert_int_eq(read_from(500, 6000000010, 1000, true).base[0], 6000000000);
}
END_TEST

static int64_t
written_at_1000(struct rk_env *e, const char *path)
{
	(void)e, (void)path;
	return 1000;
}

START_TEST(a_segment_without_timestamps_expires_by_its_modification_time)
{
	static struct rk_world world;

	world = *x.w.env.world;
	world.path_changed_ms = written_at_1000;
	x.w.env.world = &world;
	x.rules.retention_ms = 500;
	append(log_batch_of(1, 100, -1), 1);
	ck_assert_int_eq(st_log_roll(x.log, 1), RK_OK);
	append(log_batch_of(1, 100, 1400), 1);
	sync_all();
	ck_assert_int_eq(st_log_clean(x.log, 2, 1500), 0);
	ck_assert_int_gt(st_log_clean(x.log, 2, 1501), 0);
	ck_assert_int_eq(st_log_start(x.log), 1);
}
END_TEST

START_TEST(a_damaged_time_index_neither_expires_nor_hides_records)
{
	enum { BASE_MS = 1 << 24, STEP_MS = 1000, COUNT = 20 };
	static const char times[] = "00000000000000000000.timeindex";
	struct st_stamp found;

	for (int64_t i = 0; i < COUNT; i++)
		append(log_batch_of(1, 5000, BASE_MS + i * STEP_MS), 1);
	ck_assert_int_eq(st_log_roll(x.log, COUNT), RK_OK);
	append(log_batch_of(1, 100, BASE_MS + COUNT * STEP_MS), 1);
	sync_all();
	scratch_stop();
	if (_i % 3 == 0)
		cut_file(times, ST_TIMES);
	else /* the last entry, or the middle one, loses BASE_MS */
		spoil(times, _i % 3 == 1 ? 4 - ST_TIMES : 9 * ST_TIMES + 4, 1);
	scratch_start();
	x.rules.retention_ms = 5 * STEP_MS;
	if (_i >= 3)
		ck_assert_int_eq(st_log_clean(x.log, COUNT + 1, BASE_MS + COUNT * STEP_MS), 0);
	for (int64_t i = 0; i < COUNT; i++) {
		ck_assert_int_eq(st_log_find_time(x.log, BASE_MS + i * STEP_MS, COUNT + 1, &found), RK_OK);
		ck_assert_int_eq(found.offset, i);
	}
}
END_TEST

START_TEST(a_shortened_time_index_expires_no_segment_that_ends_before_a_gap)
{
	enum { STEP_MS = 1000, COUNT = 20 };
	int64_t beyond = INT64_C(1) << 32; /* begins a segment */

	for (int64_t i = 0; i <= COUNT; i++) {
		struct rk_str b = log_batch_of(1, 5000, i * STEP_MS);
		uint8_t *p = (uint8_t *)(uintptr_t)b.at;
		kp_batch_set_base(p, i < COUNT ? i : beyond);
		kp_batch_set_epoch(p, 1);
		ck_assert_int_eq(st_log_append_as_is(x.log, p, (uint32_t)b.len, 0), RK_OK);
	}
	sync_all();
	scratch_stop();
	cut_file("00000000000000000000.timeindex", ST_TIMES);
	scratch_start();
	x.rules.retention_ms = 5 * STEP_MS;
	ck_assert_int_eq(st_log_clean(x.log, beyond + 1, COUNT * STEP_MS), 0);
}
END_TEST

START_TEST(retention_by_time_and_size_removes_whole_segments)
{
	x.rules.segment_bytes = 5000;
	fill(50, 1);
	uint32_t had = x.log->hot->count;
	ck_assert_int_eq(st_log_clean(x.log, 500, 1000000), 0); /* no limit */
	x.rules.retention_bytes = st_log_bytes(x.log) - 4900;
	ck_assert_int_gt(st_log_clean(x.log, 500, 1000000), 0);
	ck_assert_uint_eq(x.log->hot->count, had - 1);
	ck_assert_int_eq(st_log_start(x.log), x.log->hot->seg[0].base);
	x.rules.retention_ms = 100;
	ck_assert_int_eq(
	    st_log_clean(x.log, st_log_start(x.log), 1000000), 0); /* not past the high watermark */
	sync_all();
	ck_assert_int_gt(st_log_clean(x.log, 500, 1000000), 0);
	ck_assert_uint_eq(x.log->hot->count, 2); /* the last goes when the new one cannot be lost */
	ck_assert(!st_log_cleans(x.log));
	posix_pump(&x.w);
	ck_assert(st_log_cleans(x.log));
	ck_assert_int_gt(st_log_clean(x.log, 500, 1000000), 0);
	ck_assert_int_eq(st_log_start(x.log), 500);
	ck_assert_uint_eq(x.log->hot->count, 1);
	ck_assert_int_eq(st_log_end(x.log), 500);
	ck_assert_int_eq(size_of("00000000000000000000.log"), -1);
	ck_assert_int_gt(size_of("00000000000000000000.log.deleted"), 0);
	x.w.now_ms += x.rules.file_delete_delay_ms - 1;
	st_dir_tick(x.dir, x.w.now_ms);
	ck_assert_int_gt(size_of("00000000000000000000.log.deleted"), 0);
	x.w.now_ms += 1;
	st_dir_tick(x.dir, x.w.now_ms);
	st_dir_tick(x.dir, x.w.now_ms);
	ck_assert_int_eq(size_of("00000000000000000000.log.deleted"), -1);
	fill(1, 1);
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), 510);
}
END_TEST

START_TEST(deleted_records_are_out_of_range)
{
	fill(5, 1);
	ck_assert_int_eq(st_log_set_start(x.log, 51), RK_OFFSET_OUT_OF_RANGE);
	ck_assert_int_eq(st_log_set_start(x.log, 25), RK_OK);
	struct rk_out out;
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, 24, 50, 100, true, &out), RK_OFFSET_OUT_OF_RANGE);
	ck_assert_int_eq(read_from(25, 50, 100, true).base[0], 20);
	sync_all();
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	scratch_crash();
	ck_assert_int_eq(st_log_start(x.log), 25);
}
END_TEST

START_TEST(what_is_not_at_hand_is_there_the_next_time)
{
	struct rk_out out;

	x.rules.segment_bytes = 5000;
	fill(100, 1);
	sync_all();
	x.w.cold = true;
	(void)st_log_news(x.log);
	for (int64_t o = 5; o < 500; o += 97) {
		x.w.brought = 0; /* memory was needed for other things */
		rk_out_init(&out, &x.arena);
		ck_assert_int_eq(st_log_read(x.log, o, 1000, 100, true, &out), RK_NOT_AT_HAND);
		ck_assert_int_eq(st_log_read(x.log, o, 1000, 100, true, &out), RK_NOT_AT_HAND); /* asked once */
		ck_assert(!st_log_news(x.log));
		ck_assert_uint_ge(posix_pump(&x.w), 1);
		ck_assert(st_log_news(x.log) && !st_log_news(x.log));
		ck_assert_int_eq(read_from(o, 1000, 100, true).base[0], o / 10 * 10);
	}
	ck_assert_int_eq(read_from(990, 1000, 100, true).base[0], 990); /* the last batches always are */
	rk_out_init(&out, &x.arena);
	ck_assert_int_eq(st_log_read(x.log, 40, 1000, 100, true, &out), RK_NOT_AT_HAND);
	ck_assert_int_eq(st_log_truncate(x.log, 30), RK_OK); /* what comes back is of no use any more */
	posix_pump(&x.w);
	ck_assert_int_eq(st_log_read(x.log, 40, 50, 100, true, &out), RK_OFFSET_OUT_OF_RANGE);
	ck_assert(!st_log_at_hand(x.log, 5)); /* under way when the log goes */
}
END_TEST

START_TEST(all_that_was_deleted_is_freed)
{
	fill(5, 1);
	sync_all();
	ck_assert_int_eq(st_log_set_start(x.log, 50), RK_OK);
	ck_assert_int_eq(st_log_clean(x.log, 50, 1000), 0);
	posix_pump(&x.w);
	ck_assert(st_log_cleans(x.log));
	ck_assert_int_gt(st_log_clean(x.log, 50, 1000), 0);
	ck_assert_int_eq(st_log_bytes(x.log), 0);
	scratch_crash(); /* nothing was said of the start: the new segment tells it */
	ck_assert_int_eq(st_log_start(x.log), 50);
	ck_assert_int_eq(st_log_end(x.log), 50);
}
END_TEST

START_TEST(a_deletion_finds_room_on_a_full_disk)
{
	struct st_appended a;

	fill(5, 1);
	sync_all();
	x.w.fail_write_after = 0; /* once */
	x.w.fail_with = RK_NO_SPACE;
	x.w.fail_on = "rookery-manifest";
	ck_assert_int_eq(st_log_set_start(x.log, 25), RK_OK);
	st_log_keep_start(x.log);
	flush_all();
	ck_assert_int_eq(st_log_start_kept(x.log), 25);
	ck_assert(x.dir->tight);
	/* There is space again, in truth: the next record brings back what is held back. */
	struct rk_str b = log_batch_of(1, 10, 5);
	ck_assert_int_eq(st_log_append(x.log, (uint8_t *)(uintptr_t)b.at, (uint32_t)b.len, 1, 0, &a), RK_OK);
	ck_assert(!x.dir->tight);
	ck_assert(!st_dir_full(x.dir));
}
END_TEST

START_TEST(a_start_that_is_kept_survives_a_crash)
{
	fill(5, 1);
	sync_all();
	ck_assert_int_eq(st_log_set_start(x.log, 25), RK_OK);
	ck_assert_int_eq(st_log_start_kept(x.log), 0);
	st_log_keep_start(x.log);
	ck_assert(st_log_start_waits(x.log));
	(void)st_dir_flush(x.dir);
	ck_assert_int_eq(st_log_set_start(x.log, 30), RK_OK); /* another edit follows by itself */
	flush_all();
	ck_assert_int_eq(st_log_start_kept(x.log), 30);
	ck_assert(!st_log_start_waits(x.log));
	scratch_crash();
	ck_assert_int_eq(st_log_start(x.log), 30);
}
END_TEST

START_TEST(a_start_that_finds_no_descriptor_fails_no_directory)
{
	fill(5, 1);
	sync_all();
	ck_assert_int_eq(st_log_set_start(x.log, 25), RK_OK);
	st_log_keep_start(x.log);
	x.w.fail_write_after = 0; /* once */
	x.w.fail_with = RK_NO_DESCRIPTOR;
	x.w.fail_on = "rookery-manifest";
	(void)st_dir_flush(x.dir);
	ck_assert(!st_dir_failed(x.dir) && st_log_start_kept(x.log) == 0);
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	ck_assert_int_eq(st_log_start_kept(x.log), 25);
}
END_TEST

START_TEST(a_start_that_is_being_kept_gives_way_to_a_cut)
{
	for (int step = 0; step < 2; step++) { /* before either copy is synced, and between the two */
		int64_t end = st_log_end(x.log);
		fill(5, 1);
		sync_all();
		ck_assert_int_eq(st_log_set_start(x.log, end + 25), RK_OK);
		st_log_keep_start(x.log);
		(void)st_dir_flush(x.dir);
		if (step == 1)
			posix_pump_some(&x.w, 1);
		ck_assert_int_eq(st_log_truncate(x.log, end + 10), RK_OK);
		posix_pump(&x.w);
		fill(2, 1);
		sync_all();
		scratch_crash(); /* nobody has deleted what lies there now */
		ck_assert_int_eq(st_log_start(x.log), end + 10);
		ck_assert_int_eq(st_log_end(x.log), end + 30);
	}
}
END_TEST

START_TEST(a_time_is_not_looked_for_behind_a_record_above_the_limit)
{
	struct st_stamp s;
	struct kp_build b;

	kp_build_start(&b, &x.arena, 0, KP_LZ4, 1000);
	kp_build_add(&b, 1000, RK_STR_NULL, rk_lit("short"));
	kp_build_add(&b, 2000, RK_STR_NULL, rk_lit("a value of thirty bytes or so.."));
	append(kp_build_end(&b, -1, -1, -1, -1), 1);
	x.rules.record_max = 20;
	ck_assert_int_eq(st_log_find_time(x.log, 1000, 2, &s), RK_OK);
	ck_assert_int_eq(s.offset, 0);
	ck_assert_int_eq(st_log_find_time(x.log, 2000, 2, &s), RK_INVALID_RECORD);
	ck_assert_int_eq(s.offset, -1);
	x.rules.record_max = 100;
	ck_assert_int_eq(st_log_find_time(x.log, 2000, 2, &s), RK_OK);
	ck_assert_int_eq(s.offset, 1);
}
END_TEST

struct told {
	uint32_t times;
	enum rk_err err;
	struct st_stamp at;
};

static void
tell(void *arg, enum rk_err err, const struct st_stamp *at)
{
	struct told *t = arg;

	*t = (struct told){t->times + 1, err, *at};
}

/* A batch of one record, at ms, that is inflated from almost nothing. */
static void
append_squeezed(int64_t ms)
{
	static char value[1 << 20];
	struct kp_build b;

	kp_build_start(&b, &x.arena, 0, KP_LZ4, ms);
	kp_build_add(&b, ms, RK_STR_NULL, (struct rk_str){value, sizeof value});
	append(kp_build_end(&b, -1, -1, -1, -1), 1);
}

START_TEST(a_search_by_time_reads_and_inflates_elsewhere)
{
	struct st_stamp s;
	struct told t = {0};
	struct st_seek *k;

	x.rules.segment_bytes = 5000;
	fill(100, 1);
	for (int64_t i = 0; i < 3; i++)
		append_squeezed(5000 + i * 1000);
	sync_all();
	for (int64_t o = 0; o < 1000; o += 97) {
		x.w.cold = true;
		x.w.brought = 0;
		uint32_t before = t.times;
		enum rk_err err = st_log_seek(x.log, 1000 + o, 2000, NULL, &s, tell, &t, &k);
		ck_assert_int_eq(err, RK_NOT_AT_HAND);
		ck_assert_uint_eq(t.times, before); /* never from inside */
		posix_pump(&x.w);
		ck_assert_uint_eq(t.times, before + 1);
		ck_assert_int_eq(t.err, RK_OK);
		x.w.cold = false;
		ck_assert_int_eq(st_log_find_time(x.log, 1000 + o, 2000, &s), RK_OK);
		ck_assert_int_eq(t.at.offset, s.offset);
		ck_assert_int_eq(s.offset, o);
	}
	/* In memory, and small: at once. Compressed: not here. */
	ck_assert_int_eq(st_log_seek(x.log, 1500, 2000, NULL, &s, tell, &t, &k), RK_OK);
	ck_assert_int_eq(s.offset, 500);
	ck_assert_ptr_null(k);
	ck_assert_int_eq(st_log_seek(x.log, 6000, 2000, NULL, &s, tell, &t, &k), RK_NOT_AT_HAND);
	posix_pump(&x.w);
	ck_assert_int_eq(t.at.offset, 1001);
	ck_assert_int_eq(st_log_seek(x.log, -1, INT64_MAX, NULL, &s, tell, &t, &k), RK_NOT_AT_HAND);
	posix_pump(&x.w);
	ck_assert_int_eq(t.at.offset, 1002);
	ck_assert_int_eq(t.at.ms, 7000);
}
END_TEST

/* Nor are they brought: that would be read twice, and be in memory for each who waits. */
START_TEST(a_search_reads_long_batches_elsewhere)
{
	struct st_stamp s;
	struct told t = {0};
	struct st_seek *k;

	append(log_batch_of(5000, 1000, 1000), 1);
	sync_all();
	x.w.cold = true;
	ck_assert_int_eq(st_log_seek(x.log, 5000, 5000, NULL, &s, tell, &t, &k), RK_NOT_AT_HAND);
	posix_pump(&x.w);
	ck_assert_uint_eq(t.times, 1);
	ck_assert_int_eq(t.at.offset, 4000);
	ck_assert_uint_lt(x.w.brought, 20);
}
END_TEST

START_TEST(a_search_opens_no_batch_twice)
{
	struct st_stamp s;
	struct told t = {0};
	struct st_seek *k;

	for (int i = 0; i < 5; i++) { /* a producer may say of a batch what is not true */
		struct kp_build b;
		kp_build_start(&b, &x.arena, 0, KP_LZ4, 1000);
		kp_build_add(&b, i < 4 ? 1000 : 8000, RK_STR_NULL, rk_lit("v"));
		struct rk_str batch = kp_build_end(&b, -1, -1, -1, -1);
		rk_put64((uint8_t *)(uintptr_t)batch.at + 35, 9000);
		rk_put32((uint8_t *)(uintptr_t)batch.at + 17, rk_crc32c(0, batch.at + 21, (size_t)batch.len - 21));
		append(batch, 1);
	}
	ck_assert_int_eq(st_log_seek(x.log, 7000, 2000, NULL, &s, tell, &t, &k), RK_NOT_AT_HAND);
	ck_assert_uint_eq(posix_pump_some(&x.w, 100), 5);
	ck_assert_uint_eq(t.times, 1);
	ck_assert_int_eq(t.err, RK_OK);
	ck_assert_int_eq(t.at.offset, 4);
}
END_TEST

START_TEST(a_search_ends_with_its_log_or_its_asker)
{
	struct st_stamp s;
	struct told t = {0};
	struct st_seek *k;

	append_squeezed(5000);
	sync_all();
	ck_assert_int_eq(st_log_seek(x.log, 5000, 10, NULL, &s, tell, &t, &k), RK_NOT_AT_HAND);
	st_seek_forget(k);
	posix_pump(&x.w);
	ck_assert_uint_eq(t.times, 0);
	ck_assert_int_eq(st_log_seek(x.log, 5000, 10, NULL, &s, tell, &t, &k), RK_NOT_AT_HAND);
	st_log_free(x.log);
	x.log = NULL;
	posix_pump(&x.w);
	ck_assert_uint_eq(t.times, 1);
	ck_assert_int_eq(t.err, RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(t.at.offset, -1);
}
END_TEST

START_TEST(times_find_records)
{
	struct st_stamp s;
	x.rules.segment_bytes = 20000;
	fill(100, 3); /* record o has timestamp 1000 + o */
	for (int64_t o = 0; o < 1000; o += 13) {
		ck_assert_int_eq(st_log_find_time(x.log, 1000 + o, 1000, &s), RK_OK);
		ck_assert_int_eq(s.offset, o);
		ck_assert_int_eq(s.ms, 1000 + o);
		ck_assert_int_eq(s.epoch, 3);
	}
	ck_assert_int_eq(st_log_find_time(x.log, 1, 1000, &s), RK_OK);
	ck_assert_int_eq(s.offset, 0);
	ck_assert_int_eq(st_log_find_time(x.log, 2000, 1000, &s), RK_OK);
	ck_assert_int_eq(s.offset, -1);
	ck_assert_int_eq(st_log_find_time(x.log, 1500, 500, &s), RK_OK);
	ck_assert_int_eq(s.offset, -1);
	append(log_batch_of(3, 10, 7000), 3);
	fill(3, 3);
	ck_assert_int_eq(st_log_find_max_time(x.log, &s), RK_OK);
	ck_assert_int_eq(s.offset, 1002);
	ck_assert_int_eq(s.ms, 7002);
	ck_assert_int_eq(st_log_find_time(x.log, 6000, 2000, &s), RK_OK);
	ck_assert_int_eq(s.offset, 1000);
}
END_TEST

START_TEST(the_largest_timestamp_is_that_below_the_limit)
{
	struct st_stamp s;
	struct st_seek *k;
	struct told t = {0};

	x.rules.segment_bytes = 20000;
	fill(100, 3); /* record o has timestamp 1000 + o */
	append(log_batch_of(10, 10, 5000), 3);
	fill(50, 3);
	append(log_batch_of(10, 10, 7000), 3);
	for (int64_t limit = 0; limit <= 1520; limit += 10) {
		int64_t offset = limit == 1520 ? 1519 : rk_min(limit, 1010) - 1;
		ck_assert_int_eq(st_log_seek(x.log, -1, limit, NULL, &s, tell, &t, &k), RK_OK);
		ck_assert_int_eq(s.offset, offset);
		ck_assert_int_eq(s.ms, offset < 0 ? -1 : offset < 1000 ? 1000 + offset : offset == 1009 ? 5009 : 7009);
	}
}
END_TEST

START_TEST(epochs_end_where_the_next_begins)
{
	int32_t e;
	int64_t end;
	fill(2, 1);
	fill(2, 5);
	st_log_begin_epoch(x.log, 8);
	ck_assert_int_eq(st_log_last_epoch(x.log), 8);
	ck_assert_int_eq(st_log_epoch_end(x.log, 9, &e, &end), RK_OK);
	ck_assert(e == 8 && end == 40);
	ck_assert_int_eq(st_log_epoch_end(x.log, 5, &e, &end), RK_OK);
	ck_assert(e == 5 && end == 40);
	ck_assert_int_eq(st_log_epoch_end(x.log, 4, &e, &end), RK_OK);
	ck_assert(e == 1 && end == 20);
	ck_assert_int_eq(st_log_epoch_end(x.log, 0, &e, &end), RK_OK);
	ck_assert(e == -1 && end == 0);
	fill(1, 8);
	ck_assert_int_eq(st_log_epoch_end(x.log, 8, &e, &end), RK_OK);
	ck_assert(e == 8 && end == 50);
	ck_assert_int_eq(st_log_epoch_end(x.log, 7, &e, &end), RK_OK);
	ck_assert(e == 5 && end == 40);
}
END_TEST

START_TEST(aborted_transactions_are_found)
{
	struct st_aborted *a;
	uint32_t n;
	append(log_batch_from(7, 0, 0, 10, x.w.wall_ms, KP_ATTR_TXN), 1); /* 0..9 */
	append(log_batch_from(8, 0, 0, 10, x.w.wall_ms, KP_ATTR_TXN), 1); /* 10..19 */
	ck_assert_int_eq(st_log_first_open(x.log), 0);
	append(marker_of(7, 0, true), 1); /* 20 */
	ck_assert_int_eq(st_log_first_open(x.log), 10);
	append(marker_of(8, 0, false), 1); /* 21 */
	ck_assert_int_eq(st_log_first_open(x.log), -1);
	ck_assert_int_eq(st_log_first_unstable(x.log, 21), 10);
	ck_assert_int_eq(st_log_first_unstable(x.log, 22), -1);
	ck_assert_int_eq(st_log_aborted(x.log, 0, 22, &x.arena, &a, &n), RK_OK);
	ck_assert_uint_eq(n, 1);
	ck_assert(a[0].producer_id == 7 && a[0].first == 0 && a[0].last == 20 && a[0].stable == 10);
	ck_assert_int_eq(st_log_aborted(x.log, 21, 22, &x.arena, &a, &n), RK_OK);
	ck_assert_uint_eq(n, 0);
	ck_assert_int_eq(size_of("00000000000000000000.txnindex"), 34);
	cut_file("00000000000000000000.txnindex", 20);
	scratch_crash();
	ck_assert_int_eq(st_log_aborted(x.log, 0, 22, &x.arena, &a, &n), RK_OK);
	ck_assert_uint_eq(n, 1);
}
END_TEST

/* 0: the marker is synced before the failure; 1: it is not. */
START_TEST(a_failed_sync_hides_no_aborted_transaction)
{
	struct st_aborted *a;
	uint32_t n;

	append(log_batch_from(7, 0, 0, 10, x.w.wall_ms, KP_ATTR_TXN), 1);
	sync_all();
	append(marker_of(7, 0, true), 1);
	if (_i == 0) {
		st_log_sync_files(x.log);
		sync_all();
	}
	fill(1, 1);
	x.w.fail_sync = true;
	sync_all();
	ck_assert(st_log_broken(x.log));
	ck_assert_int_eq(st_log_aborted(x.log, 0, 10, &x.arena, &a, &n), _i == 0 ? RK_OK : RK_KAFKA_STORAGE_ERROR);
	ck_assert_uint_eq(n, _i == 0);
}
END_TEST

START_TEST(a_read_knows_about_where_it_ends)
{
	x.rules.index_interval_bytes = 0;
	x.rules.segment_bytes = 60000;
	fill(200, 1);
	uint32_t one = (uint32_t)st_log_bytes(x.log) / 200;
	for (int64_t o = 0; o < 2000; o += 13)
		for (uint32_t bytes = 1; bytes < 8 * one; bytes += one / 3) {
			struct reading r = read_from(o, 2000, rk_max(bytes, one), true);
			int64_t end = st_log_read_end(x.log, o, r.bytes);
			ck_assert_int_ge(end, r.base[r.count - 1] + 10); /* of the whole batches, which count */
			ck_assert_int_le(end, r.base[r.count - 1] + 30);
		}
}
END_TEST

START_TEST(a_log_cools_and_warms)
{
	append(log_batch_from(7, 0, 0, 10, 1, 0), 1);
	fill(100, 1);
	ck_assert(!st_log_cool(x.log)); /* something has to be written first */
	posix_pump(&x.w);
	while (!st_log_cool(x.log))
		ck_assert_uint_gt(posix_pump(&x.w), 0);
	ck_assert_ptr_null(x.log->hot);
	ck_assert_uint_eq(x.w.files, 0);
	ck_assert_int_eq(st_log_end(x.log), 1010);
	ck_assert_int_eq(read_from(505, 1010, 100, true).base[0], 500);
	int64_t base, ms;
	struct rk_str again = log_batch_from(7, 0, 0, 10, 1, 0);
	ck_assert_int_eq(st_producers_check(st_log_producers(x.log), again.at, &base, &ms),
	    RK_DUPLICATE_SEQUENCE_NUMBER);
	ck_assert_int_eq(base, 0);
	uint32_t syncs = x.w.syncs;
	ck_assert(st_log_cool(x.log)); /* nothing was written since */
	ck_assert_uint_eq(x.w.syncs, syncs);
	ck_assert_int_eq(st_log_warm(x.log), RK_OK);
	x.log->hot->epochs_dirty = true; /* a full disk has put the file off, or the load has found it outdated */
	ck_assert(!st_log_cool(x.log));
	ck_assert_uint_gt(posix_pump(&x.w), 0);
	ck_assert(st_log_cool(x.log));
	fill(1, 1);
	ck_assert_int_eq(st_log_end(x.log), 1020);
}
END_TEST

START_TEST(retention_rolls_while_the_log_is_being_closed)
{
	append(log_batch_of(3, 10, 1000), 1);
	sync_all();
	x.rules.delete_old = true;
	x.rules.retention_ms = 1;
	ck_assert(!st_log_cool(x.log));
	(void)st_log_clean(x.log, 3, x.w.wall_ms);
	while (!st_log_cool(x.log))
		ck_assert_uint_gt(posix_pump(&x.w), 0);
	ck_assert_int_eq(size_of("00000000000000000003.index"), 0);
}
END_TEST

START_TEST(a_deleted_log_goes_away_later)
{
	struct st_log *l;
	fill(5, 1);
	sync_all();
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	ck_assert_int_eq(st_log_delete(x.log), RK_OK);
	x.log = NULL;
	ck_assert_int_eq(size_of(""), -1);
	ck_assert_int_eq(
	    st_log_create(x.dir, rk_lit("t"), 0, (struct rk_uuid){{4}}, &x.rules, &l), RK_OK);
	/* The old one's recovery point vouches for nothing. */
	ck_assert(l->entry->recovery == -1 && x.dir->manifest->retracts <= x.dir->manifest->durable);
	x.log = l;
	ck_assert_int_lt(st_dir_tick(x.dir, x.w.now_ms), INT64_MAX);
	x.w.now_ms += 60000;
	ck_assert_int_eq(st_dir_tick(x.dir, x.w.now_ms), INT64_MAX);
}
END_TEST

START_TEST(flush_rules_begin_a_sync)
{
	x.rules.flush_messages = 30;
	fill(2, 1);
	ck_assert_uint_eq(posix_pump(&x.w), 0);
	fill(1, 1);
	ck_assert_uint_gt(posix_pump(&x.w), 0);
	ck_assert_int_eq(st_log_stable(x.log), 30);
	x.rules.flush_ms = 500;
	fill(1, 1);
	st_log_flush(x.log, x.w.now_ms + 499);
	ck_assert_uint_eq(posix_pump(&x.w), 0);
	st_log_flush(x.log, x.w.now_ms + 500);
	posix_pump(&x.w);
	ck_assert_int_eq(st_log_stable(x.log), 40);
}
END_TEST

static int
run(Suite *s)
{
	SRunner *r = srunner_create(s);

	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}

int
main(void)
{
	Suite *s = suite_create("log");
	TCase *c = tcase_create("log");
	tcase_set_timeout(c, 60);
	tcase_add_checked_fixture(c, begin, scratch_end);
	tcase_add_test(c, what_is_appended_is_read);
	tcase_add_test(c, a_read_stays_below_its_limit);
	tcase_add_test(c, max_bytes_cuts_as_kafka_does);
	tcase_add_test(c, the_tail_is_read_without_a_look_at_the_file);
	tcase_add_test(c, an_append_costs_one_write);
	tcase_add_test(c, segments_roll_by_size_and_reads_cross_them);
	tcase_add_loop_test(c, a_segment_that_loses_records_while_it_is_used_is_not_skipped, 0, 3);
	tcase_add_test(c, segments_roll_by_time_of_their_records);
	tcase_add_test(c, the_jitter_is_taken_off_the_time);
	tcase_add_test(c, a_full_index_ends_its_segment);
	tcase_add_test(c, many_batches_in_one_append_do_not_overfill_an_index);
	tcase_add_test(c, an_idle_period_does_not_end_a_segment_early);
	tcase_add_test(c, an_index_has_an_entry_every_so_many_bytes);
	tcase_add_test(c, what_is_too_large_for_a_segment_is_spread);
	tcase_add_test(c, stable_is_what_a_finished_sync_covers);
	tcase_add_test(c, many_wishes_are_one_round);
	tcase_add_test(c, kafka_gets_the_epochs_with_the_recovery_point);
	tcase_add_loop_test(c, a_snapshot_of_kafka_is_completed_from_recent_records_only, 0, 2);
	tcase_add_test(c, the_first_batch_of_an_emptied_log_replaces_its_epoch);
	tcase_add_test(c, recovery_replaces_the_epoch_of_an_emptied_log);
	tcase_add_test(c, a_failed_sync_breaks_the_log_and_hides_the_tail);
	tcase_add_test(c, a_full_disk_leaves_nothing_behind);
	tcase_add_test(c, a_truncation_takes_segments_epochs_and_producers_back);
	tcase_add_test(c, a_truncation_lowers_the_recovery_point_on_disk_first);
	tcase_add_test(c, a_log_that_is_cut_inside_a_hole_ends_where_its_records_do);
	tcase_add_test(c, the_end_below_a_gap_is_found_in_an_earlier_segment);
	tcase_add_test(c, a_cut_where_a_segment_begins_leaves_it_empty);
	tcase_add_test(c, a_log_that_leaps_keeps_what_is_behind_it_after_a_crash);
	tcase_add_test(c, a_leap_for_which_there_is_no_room_leaves_nothing_behind);
	tcase_add_test(c, a_restart_forgets_everything);
	tcase_add_test(c, a_follower_takes_offsets_as_they_come);
	tcase_add_test(c, a_segment_without_timestamps_expires_by_its_modification_time);
	tcase_add_test(c, retention_by_time_and_size_removes_whole_segments);
	tcase_add_loop_test(c, a_damaged_time_index_neither_expires_nor_hides_records, 0, 6);
	tcase_add_test(c, a_shortened_time_index_expires_no_segment_that_ends_before_a_gap);
	tcase_add_test(c, deleted_records_are_out_of_range);
	tcase_add_test(c, what_is_not_at_hand_is_there_the_next_time);
	tcase_add_test(c, all_that_was_deleted_is_freed);
	tcase_add_test(c, a_deletion_finds_room_on_a_full_disk);
	tcase_add_test(c, a_start_that_is_kept_survives_a_crash);
	tcase_add_test(c, a_start_that_finds_no_descriptor_fails_no_directory);
	tcase_add_test(c, a_start_that_is_being_kept_gives_way_to_a_cut);
	tcase_add_test(c, a_time_is_not_looked_for_behind_a_record_above_the_limit);
	tcase_add_test(c, times_find_records);
	tcase_add_test(c, the_largest_timestamp_is_that_below_the_limit);
	tcase_add_test(c, a_search_by_time_reads_and_inflates_elsewhere);
	tcase_add_test(c, a_search_reads_long_batches_elsewhere);
	tcase_add_test(c, a_search_opens_no_batch_twice);
	tcase_add_test(c, a_search_ends_with_its_log_or_its_asker);
	tcase_add_test(c, epochs_end_where_the_next_begins);
	tcase_add_test(c, aborted_transactions_are_found);
	tcase_add_loop_test(c, a_failed_sync_hides_no_aborted_transaction, 0, 2);
	tcase_add_test(c, a_read_knows_about_where_it_ends);
	tcase_add_test(c, a_log_cools_and_warms);
	tcase_add_test(c, retention_rolls_while_the_log_is_being_closed);
	tcase_add_test(c, a_deleted_log_goes_away_later);
	tcase_add_test(c, flush_rules_begin_a_sync);
	suite_add_tcase(s, c);
	return run(s);
}
