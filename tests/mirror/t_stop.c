/* t_stop.c - what becomes of the source's producers and transactions when a mirror topic is stopped. */
#include "src/core/partition/mark.h"
#include "src/core/replication/mirror.h"
#include "tests/mirror/source.h"

static struct rk_str
transactional(int64_t producer, int16_t epoch)
{
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, KP_ATTR_TXN, b.w.wall_ms);
	kp_build_add(&w, b.w.wall_ms, rk_lit("k"), rk_lit("v"));
	return kp_build_end(&w, -1, producer, epoch, 0);
}

static int64_t
produce(int64_t producer, int32_t sequence)
{
	struct core_append a = put(part("t", 0), batch_from(producer, 0, sequence));

	ck_assert_int_eq(a.err, RK_OK);
	settle();
	return a.base_offset;
}

static uint32_t
aborted_count(void)
{
	struct st_aborted *list;
	uint32_t count;

	ck_assert_int_eq(st_log_aborted(part("t", 0)->log, 0, status().log_end, &b.arena, &list, &count), RK_OK);
	return count;
}

START_TEST(a_producer_with_a_mirrored_id_loses_no_record)
{
	for (int32_t i = 0; i < 9; i++)
		source_add(batch_from(i / 3, 0, i % 3));
	mirror_start();
	mirror_restart(true); /* the snapshot has the source's producers */
	mirror_stop();
	run_ms(100);
	mirror_restart(true);
	ck_assert_int_eq(produce(0, 0), 9);
	mirror_restart(false); /* the replay crosses the jump */
	ck_assert_int_eq(produce(0, 1), 10);
	ck_assert_int_eq(produce(1, 0), 11);
	mirror_restart(true);
	ck_assert_int_eq(produce(2, 0), 12);
	ck_assert_int_eq(produce(0, 1), 10); /* a real duplicate */
}
END_TEST

START_TEST(a_retry_after_the_stop_is_stored_once)
{
	struct rk_str first = batch_from(1, 0, 0), second = batch_from(1, 0, 1);

	source_add(rk_arena_str(&b.arena, first));
	source_add(rk_arena_str(&b.arena, second));
	mirror_start();
	mirror_stop();
	for (int i = 0; i < 3; i++) {
		ck_assert_int_eq(put(part("t", 0), first).base_offset, 0);
		ck_assert_int_eq(produce(1, i), 2 + i); /* another producer with that ID */
		ck_assert_int_eq(put(part("t", 0), second).base_offset, 1);
		mirror_restart(i == 1);
	}
	ck_assert_int_eq(put(part("t", 0), first).base_offset, 0);
}
END_TEST

/* Producer 1's batch is copied, and producer 2's is not. The source deletes both. */
static void
start_over_and_stop(int64_t after_ms)
{
	struct rk_str copied = batch_from(1, 0, 0), skipped = batch_from(2, 0, 0);

	setting_is("sync.log.start.enabled", "false");
	source.history = 0;
	source_add(rk_arena_str(&b.arena, copied));
	mirror_start();
	source_add(rk_arena_str(&b.arena, skipped));
	source.start = source.end;
	mirror_is((struct meta_mirror_topic){ .accept_loss_epoch = part("t", 0)->leader_epoch + 1 }, 0);
	while (part("t", 0)->lineage->truncation.epoch == 0)
		run_ms(1);
	run_ms(after_ms);
	mirror_stop();
	for (int i = 0; i < 2; i++) {
		run_ms(500);
		ck_assert_int_eq(status().log_start, 2);
		ck_assert_int_eq(put(part("t", 0), copied).base_offset, 0);
		ck_assert_int_eq(put(part("t", 0), skipped).base_offset, 1);
		mirror_restart(false);
	}
}

START_TEST(a_log_that_starts_over_knows_the_retries_whenever_it_is_stopped)
{
	for (int64_t ms = 0; ms < 200; ms += 5) {
		start_over_and_stop(ms);
		source_end();
		source_begin();
	}
}
END_TEST

START_TEST(a_truncation_that_empties_the_log_keeps_the_deleted_producers)
{
	struct rk_str deleted = batch_from(1, 0, 0), lost = batch_from(2, 0, 0);

	setting_is("mirror.unclean.leader.election.enable", "true");
	source.history = 0;
	source_add(rk_arena_str(&b.arena, deleted));
	source_add(rk_arena_str(&b.arena, lost));
	source.start = 1;
	mirror_start();
	source_truncate(1);
	source.history = ++source.epoch;
	source.connection++;
	while (part("t", 0)->lineage->truncation.epoch == 0)
		run_ms(1);
	mirror_stop();
	run_ms(500);
	ck_assert_int_eq(put(part("t", 0), deleted).base_offset, 0);
	ck_assert_int_eq(status().log_end, 1);
	ck_assert_int_eq(put(part("t", 0), lost).base_offset, 1);
	ck_assert_int_eq(status().log_end, 2);
}
END_TEST

START_TEST(a_replica_forgets_the_producers_when_it_copies_the_jump)
{
	source_add(batch_from(1, 0, 0));
	source.epoch = kp_history_promote(0, NULL) - 1;
	source_add(batch_from(2, 0, 0));
	mirror_start();
	ck_assert_uint_eq(st_producers_count(st_log_producers(part("t", 0)->log)), 2);
	source.epoch = kp_history_promote(source.epoch, NULL);
	source_add(batch_of(1, 0));
	run_ms(500);
	ck_assert_uint_eq(st_producers_count(st_log_producers(part("t", 0)->log)), 0);
}
END_TEST

START_TEST(open_transactions_are_aborted_once_even_after_a_crash)
{
	source_add(transactional(1, 0));
	source_add(core_marker_batch(1, 0, 9, true, b.w.wall_ms, &b.arena));
	source_add(transactional(1, 1));
	source_add(transactional(2, 0));
	mirror_start();
	ck_assert_int_eq(core_stable(part("t", 0)), 2);
	mirror_stop();
	ck_assert_int_eq(status().state, MIRROR_STOPPING);
	for (int i = 0; i < 2; i++) {
		mirror_restart(false);
		run_ms(100);
		ck_assert_int_eq(status().state, MIRROR_STOPPED);
		ck_assert_int_eq(core_stable(part("t", 0)), 6);
		ck_assert_uint_eq(aborted_count(), 2);
	}
}
END_TEST

START_TEST(a_write_right_after_the_stop_follows_the_markers)
{
	source_add(transactional(1, 5));
	mirror_start();
	mirror_stop();
	ck_assert_int_eq(produce(1, 0), 2);
	ck_assert_int_eq(core_stable(part("t", 0)), 3);
	ck_assert_uint_eq(aborted_count(), 1);
}
END_TEST

START_TEST(a_later_leader_leaves_this_clusters_transactions_open)
{
	t_conf->transaction_partition_verification_enable = false;
	source_add(transactional(1, 5));
	mirror_start();
	mirror_stop();
	struct rk_str own = transactional(1, 0);
	struct core_append a = { .at = (uint8_t *)(uintptr_t)own.at, .len = own.len, .acks = -1, .transactional = true,
		.arena = &b.arena, .wall_ms = b.w.wall_ms };
	core_append(part("t", 0), &a);
	ck_assert_int_eq(a.err, RK_OK);
	settle();
	mirror_restart(false);
	partition_is(1, 0, 1, (const int32_t[]){ 1 }, 1, true);
	run_ms(100);
	ck_assert_int_eq(status().log_end, 3);
	ck_assert_int_eq(core_stable(part("t", 0)), 2);
}
END_TEST

START_TEST(a_copied_jump_ends_a_transaction_whose_records_are_deleted)
{
	source_add(transactional(1, 0));
	source_add(batch_from(2, 0, 0));
	mirror_start();
	source.start = 1;
	core_mirror_raise_start(part("t", 0), 1);
	ck_assert_int_eq(st_log_first_open(part("t", 0)->log), 0);
	source.epoch = kp_history_promote(1100, NULL);
	source_add(batch_from(3, 0, 0));
	for (int i = 0; i < 2; i++) {
		run_ms(2000);
		ck_assert_int_eq(core_stable(part("t", 0)), 3);
		mirror_restart(true);
	}
}
END_TEST

START_TEST(a_full_disk_delays_the_stop)
{
	source_add(transactional(1, 0));
	mirror_start();
	mirror_stop();
	b.w.fail_write_after = 0;
	b.w.fail_with = RK_NO_SPACE;
	b.w.fail_on = ".log";
	run_ms(5);
	ck_assert_int_eq(status().state, MIRROR_STOPPING);
	run_ms(5000);
	ck_assert_int_eq(core_stable(part("t", 0)), 2);
}
END_TEST

START_TEST(nothing_is_copied_while_paused_or_after_the_stop)
{
	mirror_start();
	source_add(batch_of(1, 0));
	mirror_is((struct meta_mirror_topic){ .state = META_MIRROR_PAUSED }, -1);
	run_ms(2000);
	ck_assert_int_eq(status().log_end, 0);
	mirror_is((struct meta_mirror_topic){ .state = META_MIRROR_MIRRORING }, -1);
	run_ms(500);
	source_add(batch_of(1, 0));
	mirror_stop();
	run_ms(2000);
	ck_assert_int_eq(status().log_end, 1);
}
END_TEST

int
main(void)
{
	const TTest *all[] = {
		a_producer_with_a_mirrored_id_loses_no_record,
		a_retry_after_the_stop_is_stored_once,
		a_log_that_starts_over_knows_the_retries_whenever_it_is_stopped,
		a_truncation_that_empties_the_log_keeps_the_deleted_producers,
		a_replica_forgets_the_producers_when_it_copies_the_jump,
		open_transactions_are_aborted_once_even_after_a_crash,
		a_write_right_after_the_stop_follows_the_markers,
		a_later_leader_leaves_this_clusters_transactions_open,
		a_copied_jump_ends_a_transaction_whose_records_are_deleted,
		a_full_disk_delays_the_stop,
		nothing_is_copied_while_paused_or_after_the_stop,
	};

	return broker_claims("mirror stop", all, rk_countof(all), source_begin, source_end);
}
