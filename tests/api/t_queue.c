/* t_queue.c - claims about queues, as members see them: who gets which records, and what is kept of it. */
#include "src/access/acl.h"
#include "src/core/problems.h"
#include "tests/api/queue_help.h"

#define is ck_assert_str_eq

START_TEST(a_record_is_one_members_at_a_time)
{
	produce(0, 3, 4);
	m[0].q.max_records = 5;
	is(fetch(&m[0], ""), "0-7"); /* to the end of the batch */
	is(batches_of(&m[0]), "0 4");
	ck_assert_int_eq(m[0].fetched.acquisition_lock_timeout_ms, LOCK_MS);
	is(fetch(&m[1], ""), "8-11");
	is(batches_of(&m[1]), "8");
	is(fetch(&m[2], ""), "waits");
	later(500);
	is(got(&m[2]), "ok");
	ck_assert_int_eq(metric("records_in_flight{state=\"acquired\"}"), 12);
	ck_assert_uint_eq(reads, 1);
}
END_TEST

START_TEST(record_limit_is_exact_and_batch_size_cuts_ranges)
{
	produce(0, 6, 4);
	m[0].q.share_acquire_mode = 1;
	m[0].q.max_records = 3;
	is(fetch(&m[0], ""), "0-2");
	is(fetch(&m[0], ""), "3-5");
	is(batches_of(&m[0]), "0 4");
	m[1].q.batch_size = 5;
	is(fetch(&m[1], ""), "6-11 12-19 20-23");
	m[0].q.share_acquire_mode = 7;
	is(fetch(&m[0], ""), "UNKNOWN_SERVER_ERROR");
}
END_TEST

START_TEST(bytes_are_shared_among_partitions_but_one_batch_always_comes)
{
	produce(0, 4, 2);
	produce(1, 4, 2);
	m[0].topic.partitions.len = 2;
	m[0].q.max_records = 0;
	is(fetch(&m[0], ""), "ok");
	m[1].topic.partitions.len = 2;
	m[1].q.min_bytes = 1 << 20;
	is(fetch(&m[1], ""), "waits"); /* both are loaded */
	m[0].q.max_records = 500;
	m[0].q.max_bytes = 4 * batch_of(2, 0).len;
	is(fetch(&m[0], ""), "0-3; 0-3");
	m[0].q.max_bytes = 1;
	is(fetch(&m[0], ""), "4-5");
	int32_t first = m[0].fetched.responses.at[0].partitions.at[0].partition_index;
	is(fetch(&m[0], ""), "4-5");
	ck_assert_int_ne(m[0].fetched.responses.at[0].partitions.at[0].partition_index, first);
}
END_TEST

START_TEST(every_type_of_acknowledgement_is_kept)
{
	produce(0, 2, 4);
	is(fetch(&m[0], ""), "0-7");
	is(ack(&m[0], "0-3:arjg 5-6:a"), "ok");
	is(kept_as(0), "1: 1-1x1 available 2-3x1 archived 5-6x1 acknowledged");
	ck_assert_int_eq(kept[0].complete, 5);
	is(fetch(&m[1], ""), "1-1x2");
	is(batches_of(&m[1]), "0");
	is(ack(&m[1], "1:a"), "ok");
	is(ack(&m[0], "4:a 7:a"), "ok");
	is(kept_as(0), "8:");
	ck_assert_int_eq(metric("acknowledgements_total{type=\"accept\"}"), 6);
	ck_assert_int_eq(metric("acknowledgements_total{type=\"reject\"}"), 1);
}
END_TEST

START_TEST(only_batches_with_something_available_are_sent)
{
	produce(0, 40, 2);
	is(fetch(&m[0], ""), "0-79");
	is(ack(&m[0], "1:r 4-5:r 78:r"), "ok");
	is(fetch(&m[1], ""), "1-1x2 4-5x2 78-78x2");
	is(batches_of(&m[1]), "0 4 78");
}
END_TEST

START_TEST(bad_acknowledgements_change_nothing)
{
	static const char *const bad[][2] = { { "0:a 4:a", "INVALID_RECORD_STATE" }, { "0:a 8:a", "INVALID_REQUEST" },
		{ "0-9223372036854775807:a", "INVALID_REQUEST" }, { "3-1:a", "INVALID_REQUEST" }, { "2:a 0:a", "INVALID_REQUEST" },
		{ "0-2:a 1-3:a", "INVALID_REQUEST" }, { "0-1:a 1-2:a", "INVALID_RECORD_STATE" }, { "0:", "INVALID_REQUEST" },
		{ "0-2:aa", "INVALID_REQUEST" }, { "0:5", "INVALID_REQUEST" }, { "0:/", "INVALID_REQUEST" },
		{ "0:4", "INVALID_REQUEST" }, { "-5-1:a", "INVALID_REQUEST" },
		{ "-1-9223372036854775807:aa", "INVALID_REQUEST" } };

	produce(0, 2, 4);
	m[0].q.max_records = 4;
	is(fetch(&m[0], ""), "0-3");
	is(fetch(&m[1], ""), "4-7");
	uint32_t before = writes;
	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(strcmp(ack(&m[0], bad[i][0]), bad[i][1]) == 0, "%s: %s", bad[i][0], got(&m[0]));
	ck_assert_uint_eq(writes, before);
	is(ack(&m[0], "1-3:a"), "ok");
	is(ack(&m[0], "1-3:a"), "INVALID_RECORD_STATE"); /* twice */
	is(ack(&m[0], "0:a"), "ok");
	is(ack(&m[0], "0-3:r"), "ok"); /* below the start: nobody knows any more */
	is(ack(&m[1], "4-7:a"), "ok");
	is(ack(&m[1], "8:a"), "INVALID_RECORD_STATE");
	is(kept_as(0), "8:");
}
END_TEST

START_TEST(a_partition_that_is_acknowledged_twice_in_one_request_is_refused)
{
	struct kp_share_fetch_req_topics_partitions_acknowledgement_batches more = { 1, 1, { (int8_t[]){ 1 }, 1 } };

	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	m[0].q.max_wait_ms = 0;
	m[0].topic.partitions.len = 2;
	m[0].part[1] = (struct kp_share_fetch_req_topics_partitions){ 0, { &more, 1 } };
	is(fetch(&m[0], "0:a"), "ack:INVALID_REQUEST");
	is(kept_as(0), "0:");
	is(fetch(&m[0], ""), "ok"); /* a mention without any does no harm */
	is(kept_as(0), "0: 1-1x1 acknowledged");
}
END_TEST

START_TEST(an_answer_waits_for_the_share_coordinator_and_writes_are_shared)
{
	produce(0, 4, 1);
	for (int i = 0; i < 4; i++) {
		m[i].q.max_records = 1;
		fetch(&m[i], "");
	}
	uint32_t before = writes;
	held = true;
	is(ack(&m[0], "0:a"), "waits");
	is(ack(&m[1], "1:r"), "waits");
	is(fetch(&m[2], "2:a"), "waits");
	is(fetch(&m[4], ""), "waits"); /* what is released is not available before that is kept */
	is(ack(&m[3], "3:a"), "waits");
	leaves(&m[3]);
	later(2 * LOCK_MS);
	is(got(&m[2]), "waits");
	ck_assert_int_eq(metric("lock_timeouts_total"), 0);
	held = false;
	go();
	is(got(&m[0]), "ok");
	is(got(&m[1]), "ok");
	is(got(&m[2]), "1-1x2");
	ck_assert_uint_eq(writes, before + 2);
	is(kept_as(0), "1: 1-1x1 available 2-3x1 acknowledged");
}
END_TEST

START_TEST(a_write_that_fails_takes_its_acknowledgements_back)
{
	produce(0, 2, 2);
	is(fetch(&m[0], ""), "0-3");
	ask_err = RK_COORDINATOR_NOT_AVAILABLE;
	is(ack(&m[0], "0-1:a"), "COORDINATOR_NOT_AVAILABLE");
	uint32_t before = writes;
	later(999);
	ck_assert_uint_eq(writes, before);
	ask_err = RK_OK;
	is(ack(&m[0], "0-1:a"), "ok");
	held = true;
	is(ack(&m[0], "2-3:a"), "waits");
	later(LOCK_MS);
	is(fetch(&m[1], ""), "waits");
	ask_err = RK_COORDINATOR_NOT_AVAILABLE;
	held = false;
	go();
	is(got(&m[0]), "COORDINATOR_NOT_AVAILABLE");
	is(got(&m[1]), "2-3x2"); /* the lock ran out meanwhile */
	ask_err = RK_OK;
	later(1000);
	is(kept_as(0), "2: 2-3x1 available");
}
END_TEST

START_TEST(a_lock_runs_out_unless_it_is_renewed)
{
	produce(0, 1, 4);
	is(fetch(&m[0], ""), "0-3");
	later(LOCK_MS - 1);
	uint32_t before = writes;
	is(ack(&m[0], "0-1:n"), "ok");
	ck_assert_uint_eq(writes, before);
	is(fetch(&m[1], ""), "waits");
	later(1);
	is(got(&m[1]), "2-3x2");
	ck_assert_int_eq(metric("lock_timeouts_total"), 2);
	is(ack(&m[0], "2:a"), "INVALID_RECORD_STATE");
	m[0].q.is_renew_ack = true;
	is(fetch(&m[0], "0-1:na"), "INVALID_REQUEST"); /* such a fetch wants nothing */
	m[0].q.max_wait_ms = m[0].q.max_records = m[0].q.max_bytes = m[0].q.min_bytes = 0;
	is(fetch(&m[0], "0-1:na"), "ok");
	group_config_is("share.renew.acknowledge.enable", "false");
	is(ack(&m[0], "0:n"), "INVALID_RECORD_STATE");
	is(kept_as(0), "0: 1-1x1 acknowledged 2-3x1 available");
}
END_TEST

START_TEST(redeliveries_halve_however_the_records_were_batched)
{
	group_config_is("share.delivery.count.limit", "10");
	produce(0, 16, 2);
	is(fetch(&m[0], ""), "0-31");
	for (int i = 2; i < 5; i++)
		fetch(&m[0], "0-31:r");
	is(fetch(&m[0], "0-31:r"), "0-31x5");
	is(fetch(&m[0], "0-31:r"), "0-15x6");
	is(fetch(&m[0], "0-15:r"), "0-7x7");
	is(fetch(&m[0], "0-7:r"), "0-3x8");
	is(fetch(&m[0], "0-3:a"), "4-7x8");
	is(fetch(&m[0], "4-7:a"), "8-15x7");
	is(fetch(&m[0], "8-15:a"), "16-31x6");
}
END_TEST

START_TEST(poison_travels_in_less_company_and_is_given_up)
{
	char acks[32];

	group_config_is("share.delivery.count.limit", "5");
	produce(0, 1, 16);
	is(fetch(&m[0], ""), "0-15");
	is(fetch(&m[0], "0-15:r"), "0-15x2");
	is(fetch(&m[0], "0-15:r"), "0-15x3");
	produce(0, 1, 2);
	is(fetch(&m[0], "0-15:r"), "0-7x4");
	is(fetch(&m[0], ""), "8-15x4");
	is(fetch(&m[0], "0-15:r"), "0-0x5");
	for (int o = 0; o < 15; o++) {
		snprintf(acks, sizeof acks, "%d:r", o);
		fetch(&m[0], acks);
		snprintf(acks, sizeof acks, "%d-%dx5", o + 1, o + 1);
		is(got(&m[0]), acks);
	}
	is(fetch(&m[0], "15:r"), "16-17");
	is(kept_as(0), "16:");
}
END_TEST

START_TEST(without_a_chosen_limit_no_record_is_given_up)
{
	char want[32];

	produce(0, 1, 1);
	is(fetch(&m[0], ""), "0-0");
	for (int delivery = 2; delivery < 300; delivery++) {
		struct member *holder = &m[delivery - 2];
		if (delivery % 3 == 0)
			is(ack(holder, "0:r"), "ok");
		else if (delivery % 3 == 1)
			later(LOCK_MS);
		leaves(holder);
		go();
		snprintf(want, sizeof want, "0-0x%d", (int)rk_min(delivery, 255));
		is(fetch(holder + 1, ""), want);
	}
	share_crash();
	is(kept_as(0), "0: 0-0x255 available");
	is(fetch(&m[500], ""), "0-0x255");
	is(ack(&m[500], "0:j"), "ok");
	is(kept_as(0), "1:");
}
END_TEST

/* The partition's only member crashes whenever it gets offset 0, and so the broker forgets the queue each time. */
START_TEST(a_record_that_keeps_returning_starves_no_other)
{
	kept[0].start = 0;
	kept[0].at[0].deliveries = kept[0].at[1].deliveries = kept[0].at[2].deliveries = 5;
	produce(0, 1, 4);
	is(fetch(&m[0], ""), "3-3");
	is(fetch(&m[0], "3:a"), "0-0x6");
	leaves(&m[0]);
	go();
	is(fetch(&m[1], ""), "1-1x6");
	produce(0, 1, 2);
	is(fetch(&m[1], "1:a"), "4-5");
	is(fetch(&m[1], "4-5:a"), "2-2x6");
	is(fetch(&m[1], "2:a"), "0-0x7");
}
END_TEST

START_TEST(records_with_the_highest_count_take_turns_in_a_full_window)
{
	group_config_is("share.partition.max.record.locks", "100");
	kept[0].start = 0;
	kept[0].at[0].deliveries = kept[0].at[1].deliveries = 255;
	produce(0, 2, 100);
	is(fetch(&m[0], ""), "2-99");
	is(fetch(&m[0], "2-99:a"), "0-0x255");
	is(fetch(&m[0], "0:r"), "1-1x255");
	is(fetch(&m[0], "1:r"), "0-0x255");
	is(fetch(&m[0], "0:a"), "100-199");
}
END_TEST

static const char *
problem(void)
{
	const struct core_problem *x = core_problems_next(b.core, NULL);

	return x == NULL ? "none" : x->text;
}

START_TEST(a_record_that_keeps_returning_is_a_problem_until_it_is_finished)
{
	kept[0].start = 0;
	kept[0].at[0].deliveries = 3;
	kept[0].at[1].deliveries = 5;
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-0x4");
	is(fetch(&m[0], "0:r"), "0-0x5");
	is(problem(), "Share group g can stall in t-0, because no consumer has accepted or rejected the record at "
	    "offset 1 in 5 or more deliveries");
	is(fetch(&m[0], "0:r"), "0-0x6");
	is(fetch(&m[0], "0:r"), "1-1x6");
	is(ack(&m[0], "1:a"), "ok");
	ck_assert_ptr_nonnull(strstr(problem(), "offset 0 in 6 "));
	group_config_is("share.delivery.count.limit", "5");
	is(fetch(&m[0], ""), "waits");
	is(kept_as(0), "2:");
	is(problem(), "none");
}
END_TEST

START_TEST(a_lower_limit_and_a_count_from_nowhere_end_deliveries)
{
	group_config_is("share.delivery.count.limit", "5");
	kept[0].start = 0;
	kept[0].at[0].deliveries = INT16_MAX;
	kept[0].at[1].deliveries = 1;
	produce(0, 1, 3);
	is(fetch(&m[0], ""), "1-1x2 2-2");
	is(ack(&m[0], "1-2:r"), "ok");
	group_config_is("share.delivery.count.limit", "2");
	is(fetch(&m[0], ""), "2-2x2");
	later(LOCK_MS);
	is(kept_as(0), "3:");
}
END_TEST

START_TEST(a_late_acknowledgement_waits_until_the_archived_record_is_written)
{
	group_config_is("share.delivery.count.limit", "2");
	produce(0, 1, 1);
	is(fetch(&m[0], ""), "0-0");
	is(ack(&m[0], "0:r"), "ok");
	is(fetch(&m[0], ""), "0-0x2");
	held = true;
	later(LOCK_MS);
	is(ack(&m[0], "0:a"), "waits");
	held = false;
	go();
	is(got(&m[0]), "ok");
	is(kept_as(0), "1:");
}
END_TEST

START_TEST(no_more_are_in_flight_than_the_group_allows)
{
	group_config_is("share.partition.max.record.locks", "100");
	produce(0, 5, 60);
	is(fetch(&m[0], ""), "0-119");
	is(fetch(&m[1], ""), "waits");
	is(ack(&m[0], "1-118:a 119:r"), "ok");
	is(got(&m[1]), "119-119x2");
	is(fetch(&m[2], ""), "waits"); /* those that are finished count while the first is not */
	is(ack(&m[0], "0:a"), "ok");
	is(got(&m[2]), "120-239");
}
END_TEST

START_TEST(a_released_record_waits_for_the_groups_delay)
{
	group_config_is("share.delivery.delay.ms", "5000");
	produce(0, 1, 3);
	is(fetch(&m[0], ""), "0-2");
	is(ack(&m[0], "0:r"), "ok");
	leaves(&m[0]); /* what it only held has no delay, and the queue outlives its last reader */
	later(4000);
	is(fetch(&m[1], ""), "1-2x2");
	m[1].q.max_wait_ms = 10000;
	is(fetch(&m[1], "1-2:a"), "waits");
	later(999);
	is(got(&m[1]), "waits");
	later(1);
	is(got(&m[1]), "0-0x2");
	is(ack(&m[1], "0:r"), "ok");
	share_crash();
	is(fetch(&m[1], ""), "0-0x3"); /* a new leader knows of no delay */
}
END_TEST

START_TEST(offsets_that_were_altered_while_a_delay_ran_count)
{
	group_config_is("share.delivery.delay.ms", "5000");
	produce(0, 2, 2);
	is(fetch(&m[0], ""), "0-3");
	is(ack(&m[0], "0-3:raaa"), "ok");
	leaves(&m[0]);
	kept[0] = (struct kept){ .state_epoch = 4, .start = 2 };
	is(fetch(&m[1], ""), "2-3");
	leaves(&m[1]);
	ck_assert_int_eq(metric("partitions"), 0);
}
END_TEST

START_TEST(the_start_of_a_new_group_is_kept_before_anything_is_delivered)
{
	group_config_is("share.auto.offset.reset", "latest");
	produce(0, 1, 4);
	is(fetch(&m[0], ""), "waits");
	is(kept_as(0), "4:");
	produce(0, 1, 2);
	is(got(&m[0]), "4-5");
	share_crash();
	is(fetch(&m[0], ""), "4-5");
}
END_TEST

START_TEST(a_new_group_may_begin_some_time_ago)
{
	group_config_is("share.auto.offset.reset", "by_duration:PT1M");
	produce(0, 1, 4);
	produce(1, 1, 4);
	later(100000);
	produce(0, 1, 2);
	b.w.cold = true;
	is(fetch(&m[0], ""), "4-5");
	m[1].part[0].partition_index = 1;
	is(fetch(&m[1], ""), "waits");
	is(kept_as(1), "4:");
}
END_TEST

START_TEST(what_was_answered_outlives_the_leader)
{
	produce(0, 1, 6);
	is(fetch(&m[0], ""), "0-5");
	is(ack(&m[0], "1-4:arja"), "ok");
	int32_t epoch = m[0].q.share_session_epoch;
	share_crash();
	m[0].q.share_session_epoch = epoch;
	is(ack(&m[0], "0:a"), "SHARE_SESSION_NOT_FOUND");
	is(fetch(&m[1], ""), "0-0 2-2x2 5-5");
}
END_TEST

static void
in_txn(int64_t producer, int32_t sequence, int32_t records, int end)
{
	struct kp_build w;
	uint8_t key[4] = { 0, 0, 0, (uint8_t)end }, value[6] = { 0 };
	struct core_append a = { .acks = -1, .own = true, .transactional = true, .arena = &b.arena, .wall_ms = b.w.wall_ms };

	kp_build_start(&w, &b.arena, 0, KP_ATTR_TXN | (records == 0 ? KP_ATTR_CONTROL : 0), b.w.wall_ms);
	for (int32_t i = 0; i < rk_max(records, 1); i++)
		kp_build_add(&w, b.w.wall_ms, (struct rk_str){ (char *)key, 4 }, (struct rk_str){ (char *)value, 6 });
	struct rk_str batch = kp_build_end(&w, -1, producer, 0, records == 0 ? -1 : sequence);
	a.at = (uint8_t *)(uintptr_t)batch.at;
	a.len = batch.len;
	core_append(part("t", 0), &a);
	ck_assert_int_eq(a.err, RK_OK);
}
enum { ABORT, COMMIT };

START_TEST(read_committed_passes_over_aborted_transactions_and_waits_for_open_ones)
{
	group_config_is("share.isolation.level", "read_committed");
	in_txn(7, 0, 2, 0);
	in_txn(8, 0, 2, 0);
	in_txn(7, 2, 2, 0);
	in_txn(7, 0, 0, ABORT);
	in_txn(7, 4, 1, 0);
	is(fetch(&m[0], ""), "waits");
	in_txn(8, 0, 0, COMMIT);
	in_txn(7, 0, 0, COMMIT);
	go();
	is(got(&m[0]), "2-3 6-9");
	is(batches_of(&m[0]), "2 6 7 8 9");
	is(kept_as(0), "2: 4-5x0 archived");
}
END_TEST

START_TEST(read_uncommitted_gets_them)
{
	in_txn(7, 0, 2, 0);
	in_txn(7, 0, 0, ABORT);
	in_txn(8, 0, 2, 0);
	go();
	is(fetch(&m[0], ""), "0-4");
}
END_TEST

START_TEST(a_long_aborted_transaction_is_passed_a_part_at_a_time)
{
	group_config_is("share.isolation.level", "read_committed");
	for (int32_t i = 0; i < 18000; i++)
		in_txn(7, i, 1, 0);
	in_txn(7, 0, 0, ABORT);
	produce(0, 1, 2);
	fetch(&m[0], "");
	for (int i = 0; i < 5 && m[0].waits; i++)
		later(1);
	is(got(&m[0]), "18000-18002");
}
END_TEST

START_TEST(the_start_follows_the_logs)
{
	int64_t low;

	produce(0, 4, 4);
	m[0].q.max_records = 4;
	is(fetch(&m[0], ""), "0-3");
	ck_assert_int_eq(core_delete_records(part("t", 0), 10, &low), RK_OK);
	is(fetch(&m[1], ""), "10-15");
	is(kept_as(0), "10:");
	is(ack(&m[0], "0-3:r"), "ok");
	is(fetch(&m[0], ""), "waits");
}
END_TEST

/* As compaction leaves it. */
static void
produce_at(int64_t offset, int32_t records)
{
	struct rk_str batch = batch_of(records, b.w.wall_ms);
	struct st_log *log;

	kp_batch_set_base((char *)(uintptr_t)batch.at, offset);
	kp_batch_set_epoch((char *)(uintptr_t)batch.at, 0);
	ck_assert_int_eq(core_log_for_write(part("t", 0), &log), RK_OK);
	ck_assert_int_eq(st_log_append_as_is(log, (const uint8_t *)batch.at, (uint32_t)batch.len, b.w.wall_ms), RK_OK);
	st_log_sync(log);
	go();
}

START_TEST(holes_are_passed_over_however_wide)
{
	produce_at(5, 2);
	produce_at(20, 2);
	produce_at(10000000000, 2);
	is(fetch(&m[0], ""), "5-6 20-21");
	is(fetch(&m[0], "5-6:a 20-21:a"), "10000000000-10000000001");
	is(ack(&m[0], "10000000000-10000000001:a"), "ok");
	ck_assert_int_eq(kept[0].start, 10000000000);
	ck_assert_int_eq(kept[0].complete, 2);
}
END_TEST

START_TEST(old_records_are_found_without_waiting_for_the_disk)
{
	config_is("t", "segment.bytes", "1048576");
	produce(0, 300, 400);
	m[0].q.max_records = 2000;
	m[0].q.batch_size = 2000;
	b.w.cold = true;
	int64_t next = 0, brought = 0;
	for (char acks[40] = ""; next < 120000;) {
		fetch(&m[0], acks);
		ck_assert_int_eq(m[0].fetched.responses.at[0].partitions.at[0].acquired_records.len, 1);
		ck_assert_int_eq(m[0].fetched.responses.at[0].partitions.at[0].acquired_records.at[0].first_offset, next);
		snprintf(acks, sizeof acks, "%s:a", got(&m[0]));
		next = m[0].fetched.responses.at[0].partitions.at[0].acquired_records.at[0].last_offset + 1;
		brought += b.w.brought;
		b.w.brought = 0;
	}
	ck_assert_int_ge(brought, 300);
}
END_TEST

START_TEST(a_leader_that_is_lost_names_the_next)
{
	broker_is(2, false);
	topic_of("u", 0x22, 1, (const int32_t[]){ 1, 2 }, 2);
	partition_is(0x22, 0, 1, (const int32_t[]){ 1 }, 1, false);
	memset(m[0].topic.topic_id.id, 0x22, 16);
	m[1].topic.topic_id = m[0].topic.topic_id;
	ck_assert_int_eq(put(part("u", 0), batch_of(2, 1)).err, RK_OK);
	is(fetch(&m[0], ""), "0-1");
	is(fetch(&m[1], ""), "waits");
	partition_is(0x22, 0, 1, (const int32_t[]){ 1 }, 1, true); /* a new epoch alone takes no lock away */
	is(ack(&m[0], "0:a"), "ok");
	held = true;
	is(ack(&m[0], "1:a"), "waits");
	partition_is(0x22, 0, 2, (const int32_t[]){ 2 }, 1, true);
	go();
	is(got(&m[0]), "NOT_LEADER_OR_FOLLOWER");
	ck_assert_int_eq(m[0].acked.responses.at[0].partitions.at[0].current_leader.leader_id, 2);
	is(got(&m[1]), "NOT_LEADER_OR_FOLLOWER");
	ck_assert_int_eq(m[1].fetched.responses.at[0].partitions.at[0].current_leader.leader_epoch, 2);
	ck_assert_int_eq(m[1].fetched.node_endpoints.len, 1);
	ck_assert_int_eq(m[1].fetched.node_endpoints.at[0].port, 9092);
	is(ack(&m[0], "1:a"), "NOT_LEADER_OR_FOLLOWER");
	ck_assert_int_eq(metric("partitions"), 0);
}
END_TEST

START_TEST(a_node_that_is_cut_off_hands_out_nothing)
{
	is(fetch(&m[0], ""), "waits");
	core_cut_off(b.core, true);
	produce(1, 0, 0);
	is(got(&m[0]), "NOT_LEADER_OR_FOLLOWER");
	core_cut_off(b.core, false);
	produce(0, 1, 1);
	is(fetch(&m[0], ""), "0-0");
}
END_TEST

START_TEST(a_state_that_was_fenced_is_read_anew)
{
	produce(0, 2, 4);
	is(fetch(&m[0], ""), "0-7");
	is(fetch(&m[1], ""), "waits");
	kept[0] = (struct kept){ .state_epoch = 3, .start = 6 };
	is(ack(&m[0], "0-7:a"), "NOT_LEADER_OR_FOLLOWER");
	is(got(&m[1]), "6-7");
	is(ack(&m[0], "6-7:a"), "INVALID_RECORD_STATE");
}
END_TEST

START_TEST(a_state_that_cannot_be_read_is_the_partitions_error)
{
	produce(0, 1, 1);
	ask_err = RK_INVALID_REQUEST;
	is(fetch(&m[0], ""), "UNKNOWN_SERVER_ERROR");
	ask_err = RK_COORDINATOR_NOT_AVAILABLE;
	m[0].q.max_wait_ms = 0;
	is(fetch(&m[0], ""), "ok");
	is(fetch(&m[0], ""), "COORDINATOR_NOT_AVAILABLE"); /* one that never waits hears it too */
	ask_err = RK_OK;
	m[0].q.max_wait_ms = 500;
	is(fetch(&m[0], ""), "0-0");
}
END_TEST

START_TEST(a_topic_that_is_deleted_takes_its_queues_along)
{
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	is(fetch(&m[1], ""), "waits");
	held = true;
	is(ack(&m[0], "0:a"), "waits");
	topic_gone(T);
	go();
	is(got(&m[0]), "UNKNOWN_TOPIC_OR_PARTITION");
	is(got(&m[1]), "UNKNOWN_TOPIC_ID");
	is(fetch(&m[0], "1:a"), "ack:UNKNOWN_TOPIC_ID UNKNOWN_TOPIC_ID");
	ck_assert_int_eq(metric("partitions"), 0);
}
END_TEST

START_TEST(records_in_flight_are_told)
{
	struct kp_describe_share_group_offsets_req_groups_topics t = { rk_lit("t"), { (int32_t[]){ 0, 1, 2 }, 3 } };
	struct kp_describe_share_group_offsets_req_groups g = { rk_lit("g"), { &t, 1 }, false };
	struct kp_describe_share_group_offsets_req q = { { &g, 1 }, true };
	struct kp_describe_share_group_offsets_res res = { 0 };

	group_config_is("share.delivery.delay.ms", "5000");
	produce(0, 1, 5);
	is(fetch(&m[7], ""), "0-4");
	is(ack(&m[7], "0:a 3-4:ra"), "ok");
	later(1000);
	ck_assert_int_eq(api_share_records(&m[7].call, &q, &res), API_NOW);
	const struct kp_describe_share_group_offsets_res_groups_topics_partitions *p =
	    res.groups.at[0].topics.at[0].partitions.at;
	ck_assert(res.in_flight && p[0].start_offset == 1 && p[0].records.len == 3);
	const struct kp_describe_share_group_offsets_res_groups_topics_partitions_records *r = p[0].records.at;
	ck_assert(r[0].first_offset == 1 && r[0].last_offset == 2 && r[0].state == COORD_ACQUIRED && r[0].deliveries == 1);
	ck_assert(rk_str_is(r[0].owner, "m7") && r[0].left_ms == LOCK_MS - 1000);
	ck_assert(r[1].state == COORD_AVAILABLE && r[1].owner.len < 0 && r[1].left_ms == 4000);
	ck_assert(r[2].state == COORD_ACKNOWLEDGED && r[2].left_ms == -1);
	ck_assert(p[1].error_code == 0 && p[1].start_offset == -1 && p[1].records.len == 0);
	ck_assert_int_eq(p[2].error_code, rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION));
}
END_TEST

static void
grant(enum access_op op, enum access_kind kind, const char *name)
{
	struct access_acl a = { { { (uint8_t)op, (uint8_t)kind } }, (uint8_t)kind, ACCESS_LITERAL, (uint8_t)op, ACCESS_ALLOW,
		rk_str_of(name), rk_lit("User:ANONYMOUS"), rk_lit("*") };

	ck_assert_int_eq(access_book_add(shared.book, &a), RK_OK);
}

START_TEST(a_look_at_them_needs_describe_and_taking_them_read)
{
	struct kp_describe_share_group_offsets_req_groups_topics t = { rk_lit("t"), { (int32_t[]){ 0 }, 1 } };
	struct kp_describe_share_group_offsets_req_groups g = { rk_lit("g"), { &t, 1 }, false };
	struct kp_describe_share_group_offsets_req q = { { &g, 1 }, true };
	struct kp_describe_share_group_offsets_res res[3] = { 0 };

	produce(0, 1, 5);
	is(fetch(&m[0], ""), "0-4");
	shared.book = access_book_new(rk_lit(""), false);
	access_book_ready(shared.book);
	m[0].call.head.key = KP_DESCRIBE_SHARE_GROUP_OFFSETS;
	for (int i = 0; i < 3; i++) {
		ck_assert_int_eq(api_share_records(&m[0].call, &q, &res[i]), API_NOW);
		grant(ACCESS_DESCRIBE, i == 0 ? ACCESS_GROUP : ACCESS_TOPIC, i == 0 ? "g" : "t");
	}
	ck_assert(res[0].groups.at[0].error_code == rk_err_wire(RK_GROUP_AUTHORIZATION_FAILED));
	ck_assert_int_eq(res[0].groups.at[0].topics.len, 0);
	const struct kp_describe_share_group_offsets_res_groups_topics *barred = res[1].groups.at[0].topics.at;
	ck_assert(barred->partitions.at[0].error_code == rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED));
	ck_assert(rk_uuid_zero(barred->topic_id) && barred->partitions.at[0].records.len == 0);
	ck_assert_int_eq(res[2].groups.at[0].topics.at[0].partitions.at[0].records.len, 1);
	is(ack(&m[0], "0:a"), "GROUP_AUTHORIZATION_FAILED");
	grant(ACCESS_READ, ACCESS_GROUP, "g");
	produce(0, 1, 1);
	is(fetch(&m[0], "0:a"), "ack:TOPIC_AUTHORIZATION_FAILED TOPIC_AUTHORIZATION_FAILED"); /* a session is no right */
	grant(ACCESS_READ, ACCESS_TOPIC, "t");
	is(fetch(&m[0], "0:a"), "5-5");
	access_book_free(shared.book);
	shared.book = NULL;
}
END_TEST

/* --- a seeded crowd */
enum { CROWD = 12, RECORDS = 1500 };
static uint64_t seed;
static struct {
	int64_t batch;
	int holder; /* from 1 on */
	int64_t until_ms;
	bool done;
} record[RECORDS + 16];
static bool heard[CROWD], limited;

static int32_t
below(int32_t n)
{
	seed++;
	return (int32_t)(rk_hash(&seed, sizeof seed, 2) % (uint64_t)n);
}

/* What was delivered since the last look is nobody else's, not finished, and has come with its batch. */
static void
hear(void)
{
	char sent[4096], base[24];

	for (int i = 0; i < CROWD; i++) {
		if (m[i].waits || heard[i] || (heard[i] = true, m[i].fetched.responses.len == 0))
			continue;
		const struct kp_share_fetch_res_responses_partitions *p = m[i].fetched.responses.at[0].partitions.at;
		int64_t count = 0;
		snprintf(sent, sizeof sent, " %s ", p->acquired_records.len > 0 ? batches_of(&m[i]) : "");
		for (int32_t k = 0; k < p->acquired_records.len; k++)
			for (int64_t o = p->acquired_records.at[k].first_offset; o <= p->acquired_records.at[k].last_offset; o++) {
				snprintf(base, sizeof base, " %" PRId64 " ", record[o].batch);
				ck_assert(strstr(sent, base) != NULL && (!limited || p->acquired_records.at[k].delivery_count <= 5));
				ck_assert(!record[o].done && (record[o].holder == 0 || record[o].until_ms <= b.w.now_ms));
				record[o].holder = i + 1;
				record[o].until_ms = b.w.now_ms + LOCK_MS;
				count++;
			}
		ck_assert(m[i].q.share_acquire_mode == 0 || count <= m[i].q.max_records);
	}
}

static void
works(int i, int64_t end, const char *types)
{
	static char acks[RECORDS * 8], type[RECORDS + 16];
	int len = 0;

	acks[0] = '\0';
	for (int64_t o = 0; o < end; o++) {
		type[o] = record[o].holder == i + 1 && record[o].until_ms > b.w.now_ms ? types[below((int32_t)strlen(types))] : '-';
		if (type[o] != '-')
			len += sprintf(acks + len, "%" PRId64 ":%c ", o, type[o]);
	}
	if (len > 0 && strcmp(ack(&m[i], acks), "ok") == 0)
		for (int64_t o = 0; o < end; o++) {
			record[o].holder = type[o] == '-' ? record[o].holder : 0;
			record[o].done |= type[o] == 'a' || type[o] == 'j';
		}
	else
		ck_assert(len == 0 || ask_err != RK_OK);
	hear();
	m[i].q.share_acquire_mode = (int8_t)below(2);
	m[i].q.max_records = m[i].q.batch_size = 1 + below(40);
	m[i].q.max_bytes = 1 + below(2000);
	m[i].q.min_bytes = below(4) == 0 ? 500 : 1;
	heard[i] = false;
	fetch(&m[i], "");
}

static void
crowd(void)
{
	int64_t end = 0;

	while (end < RECORDS) {
		int i = below(CROWD), die = below(100);
		ask_err = below(15) == 0 ? RK_COORDINATOR_NOT_AVAILABLE : RK_OK;
		for (int64_t o = 0; die < 4 && o < end; o++)
			record[o].holder = die == 0 || record[o].holder == i + 1 ? 0 : record[o].holder;
		if (die == 0) {
			share_crash();
		} else if (die < 4) {
			leaves(&m[i]);
			m[i].q.share_session_epoch = 0;
		} else if (die < 15) {
			later(die == 4 ? LOCK_MS / 2 : below(400));
		} else if (die < 35) {
			int32_t n = 1 + below(12);
			for (int64_t base = end; end < base + n; end++)
				record[end].batch = base;
			produce(0, 1, n);
		} else if (!m[i].waits) {
			works(i, end, "aaarrrj-");
		}
		hear();
	}
	ask_err = RK_OK;
	for (int round = 0; round < 1000 && atoll(kept_as(0)) < end; round++, later(500), hear())
		for (int i = 0; i < CROWD; i++, hear())
			if (!m[i].waits)
				works(i, end, "a");
	ck_assert_int_eq(atoll(kept_as(0)), end);
	for (int64_t o = 0; o < end; o++)
		ck_assert(limited || record[o].done);
}

START_TEST(in_a_crowd_no_record_is_shared_stuck_or_delivered_when_it_is_done)
{
	for (uint64_t number = 1; number <= 12; number++) {
		share_over();
		share_begin();
		seed = number << 32;
		memset(record, 0, sizeof record);
		group_config_is("share.partition.max.record.locks", "100");
		group_config_is("share.delivery.delay.ms", number % 2 ? "0" : "300");
		limited = number <= 6;
		if (limited)
			group_config_is("share.delivery.count.limit", "5");
		crowd();
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_record_is_one_members_at_a_time,
		record_limit_is_exact_and_batch_size_cuts_ranges,
		bytes_are_shared_among_partitions_but_one_batch_always_comes,
		every_type_of_acknowledgement_is_kept,
		only_batches_with_something_available_are_sent,
		bad_acknowledgements_change_nothing,
		a_partition_that_is_acknowledged_twice_in_one_request_is_refused,
		an_answer_waits_for_the_share_coordinator_and_writes_are_shared,
		a_write_that_fails_takes_its_acknowledgements_back,
		a_lock_runs_out_unless_it_is_renewed,
		poison_travels_in_less_company_and_is_given_up, redeliveries_halve_however_the_records_were_batched,
		without_a_chosen_limit_no_record_is_given_up,
		a_record_that_keeps_returning_starves_no_other,
		records_with_the_highest_count_take_turns_in_a_full_window,
		a_record_that_keeps_returning_is_a_problem_until_it_is_finished,
		a_lower_limit_and_a_count_from_nowhere_end_deliveries,
		a_late_acknowledgement_waits_until_the_archived_record_is_written,
		no_more_are_in_flight_than_the_group_allows,
		a_released_record_waits_for_the_groups_delay,
		offsets_that_were_altered_while_a_delay_ran_count,
		the_start_of_a_new_group_is_kept_before_anything_is_delivered,
		a_new_group_may_begin_some_time_ago,
		what_was_answered_outlives_the_leader,
		read_committed_passes_over_aborted_transactions_and_waits_for_open_ones,
		read_uncommitted_gets_them,
		a_long_aborted_transaction_is_passed_a_part_at_a_time,
		the_start_follows_the_logs,
		holes_are_passed_over_however_wide,
		old_records_are_found_without_waiting_for_the_disk,
		a_leader_that_is_lost_names_the_next,
		a_node_that_is_cut_off_hands_out_nothing,
		a_state_that_was_fenced_is_read_anew,
		a_state_that_cannot_be_read_is_the_partitions_error,
		a_topic_that_is_deleted_takes_its_queues_along,
		records_in_flight_are_told,
		a_look_at_them_needs_describe_and_taking_them_read,
		in_a_crowd_no_record_is_shared_stuck_or_delivered_when_it_is_done,
	};

	return broker_claims("queue", all, rk_countof(all), share_begin, share_over);
}
