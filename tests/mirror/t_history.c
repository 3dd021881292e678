/* t_history.c - histories that leader epochs do not tell apart, the replicas after a truncation, and full disks. */
#include "src/core/partition/mark.h"
#include "src/core/replication/replica.h"
#include "tests/mirror/source.h"

static void
add(int32_t batches)
{
	while (batches-- > 0)
		source_add(batch_with(2, b.w.wall_ms, 0, "key"));
}

static void
assert_is(enum mirror_state state, enum mirror_problem problem, int64_t end)
{
	ck_assert_pstr_eq(mirror_problem_name(status().problem), mirror_problem_name(problem));
	ck_assert_str_eq(mirror_state_name(status().state), mirror_state_name(state));
	ck_assert_int_eq(status().log_end, end);
}

static void
reconnect(void)
{
	source.connection++;
	run_ms(3000);
}

static void
add_follower(void)
{
	broker_is(2, false);
	replicas_are(1, 0, (const int32_t[]){ 1, 2 }, 2);
	partition_is(1, 0, 1, (const int32_t[]){ 1, 2 }, 2, false);
}

static void
follower_fetches(void)
{
	ck_assert_int_eq(core_set_fetched(part("t", 0), 2, 102, status().log_end, status().log_start, 0), RK_OK);
	run_ms(2000);
}

START_TEST(no_consent_mixes_a_restored_source_with_the_copy)
{
	setting_is("mirror.unclean.leader.election.enable", "true");
	add(3);
	mirror_start();
	source_truncate(1);
	add(4);
	reconnect();
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 6);
	mirror_accept_loss();
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 6);
}
END_TEST

START_TEST(an_earlier_batch_is_compared_if_compaction_has_removed_the_last)
{
	config_is("t", "cleanup.policy", "compact");
	add(30);
	mirror_start();
	source_truncate(1);
	add(31);
	while (source.batches > 4)
		source_remove(2);
	reconnect();
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 60);
}
END_TEST

/* As compaction does. The batch keeps its offsets. */
static void
keep_records(int32_t batch, int32_t count)
{
	uint8_t *header = (uint8_t *)(uintptr_t)source.batch[batch].at;

	source.batch[batch].len = count > 0 ? batch_with(count, 0, 0, "key").len : KP_BATCH_HEAD;
	rk_put32(header + KP_BATCH_HEAD - 4, (uint32_t)count);
	kp_batch_seal(header, (size_t)source.batch[batch].len);
}

/* The source's last batch below the copy's end is the empty header of epoch 1. */
static void
compact_the_last_epoch(bool restored)
{
	config_is("t", "cleanup.policy", "compact");
	add(3);
	source.epoch = 1;
	add(1);
	mirror_start();
	if (restored) {
		source_truncate(1);
		source.epoch = 0;
		add(2);
		source.epoch = 1;
		add(1);
	}
	add(1);
	keep_records(3, 0);
	reconnect();
}

START_TEST(an_empty_header_does_not_hide_a_restore)
{
	compact_the_last_epoch(true);
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 8);
}
END_TEST

START_TEST(copying_continues_after_an_empty_header)
{
	compact_the_last_epoch(false);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 10);
}
END_TEST

START_TEST(compacted_batches_on_either_side_do_not_hide_a_restore)
{
	config_is("t", "cleanup.policy", "compact");
	add(5);
	keep_records(4, 0);
	source_remove(3);
	mirror_start();
	source_truncate(1);
	add(5);
	keep_records(2, 1);
	reconnect();
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 10);
}
END_TEST

static void
empty_many_batches(bool restored)
{
	setting_is("fetch.response.max.bytes", "1024");
	config_is("t", "cleanup.policy", "compact");
	add(400);
	mirror_start();
	run_ms(3000);
	if (restored) {
		source_truncate(1);
		add(399);
	}
	for (int32_t i = 399; i > 1; i--)
		if (i % 2 == 1 || i > 350)
			source_remove(i);
		else
			keep_records(i, 0);
	add(1);
	reconnect();
	run_ms(10000);
}

START_TEST(the_search_for_a_comparable_batch_ends)
{
	empty_many_batches(false);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 802);
}
END_TEST

START_TEST(a_restore_is_found_behind_any_number_of_empty_batches)
{
	empty_many_batches(true);
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 800);
}
END_TEST

/* The copy lacks batches that the source has, as if only its own cleaner had run. */
START_TEST(the_search_skips_what_the_copy_lacks)
{
	struct source whole;

	setting_is("fetch.response.max.bytes", "1024");
	config_is("t", "cleanup.policy", "compact");
	add(400);
	keep_records(399, 0);
	whole = source;
	while (source.batches > 2)
		source_remove(1);
	mirror_start();
	source = whole;
	add(1);
	reconnect();
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 802);
	ck_assert_int_lt(source.sent_bytes, 4096);
}
END_TEST

/* The source's only copied batch has its last record left, with that value. */
static void
thin_compressed_batch(const char *value)
{
	int64_t ms = b.w.wall_ms;
	struct kp_build w;

	config_is("t", "cleanup.policy", "compact");
	source_add(batch_with(2, ms, KP_ZSTD, "key"));
	mirror_start();
	source_truncate(0);
	kp_build_start(&w, &b.arena, 0, KP_ZSTD, ms + 1);
	w.next_delta = 1;
	kp_build_add(&w, ms + 1, rk_lit("key"), rk_str_of(value));
	source_add(kp_build_end(&w, -1, -1, -1, -1));
	add(1);
	reconnect();
}

START_TEST(a_surviving_record_reveals_a_restore)
{
	thin_compressed_batch("other");
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 2);
}
END_TEST

START_TEST(an_equal_surviving_record_lets_copying_continue)
{
	thin_compressed_batch("value");
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 4);
}
END_TEST

START_TEST(a_batch_that_only_the_source_has_renumbered_is_the_same)
{
	struct rk_str right = batch_with(2, b.w.wall_ms, 0, "key");
	struct kp_build w;

	config_is("t", "cleanup.policy", "compact");
	kp_build_start(&w, &b.arena, 0, 0, b.w.wall_ms);
	for (int32_t i = 0; i < 2; i++) {
		w.next_delta = 1;
		kp_build_add(&w, b.w.wall_ms + i, rk_lit("key"), rk_lit("value"));
	}
	source_add(kp_build_end(&w, -1, -1, -1, -1));
	mirror_start();
	source_truncate(0);
	source_add(right);
	add(1);
	reconnect();
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 4);
}
END_TEST

static void
compact_all_copied_batches(bool keeps_epochs)
{
	config_is("t", "cleanup.policy", "compact");
	add(2);
	mirror_start();
	source.epoch = 1;
	add(2);
	source_remove(0);
	source_remove(0);
	source.start_epoch = keeps_epochs ? 0 : -1;
	reconnect();
}

START_TEST(the_epochs_suffice_if_compaction_has_removed_all_copied_batches)
{
	compact_all_copied_batches(true);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 8);
}
END_TEST

START_TEST(so_does_an_unchanged_history)
{
	source.history = 0;
	compact_all_copied_batches(false);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 8);
}
END_TEST

START_TEST(without_those_epochs_the_operator_decides)
{
	compact_all_copied_batches(false);
	assert_is(MIRROR_FAILED, MIRROR_RETENTION_PASSED, 4);
	mirror_accept_loss();
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 8);
	ck_assert(is_there("t-0/00000000000000000000.log.cut"));
}
END_TEST

START_TEST(consent_skips_a_copied_batch_that_the_source_cannot_serve)
{
	add(2);
	mirror_start();
	((uint8_t *)(uintptr_t)source.batch[1].at)[17] ^= 1; /* its CRC */
	add(1);
	reconnect();
	assert_is(MIRROR_RETRYING, MIRROR_CORRUPT_BATCH, 4);
	ck_assert_ptr_nonnull(strstr(status().message, "--accept-loss"));
	mirror_accept_loss();
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 6);
}
END_TEST

START_TEST(a_source_whose_log_ends_in_a_gap_is_followed)
{
	config_is("t", "cleanup.policy", "compact");
	add(2);
	mirror_start();
	source_remove(1);
	reconnect();
	run_ms(30000);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 4);
}
END_TEST

START_TEST(a_gap_at_the_sources_end_does_not_hide_a_restore)
{
	config_is("t", "cleanup.policy", "compact");
	add(3);
	mirror_start();
	source_truncate(1);
	add(2);
	source_remove(2);
	reconnect();
	run_ms(30000);
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 6);
}
END_TEST

START_TEST(a_truncation_is_complete_when_the_electable_replicas_have_followed)
{
	add_follower();
	add(3);
	mirror_start();
	follower_fetches();
	source_truncate(1);
	source.epoch++;
	add(4);
	mirror_accept_loss();
	run_ms(5000);
	assert_is(MIRROR_LOG_ALIGNMENT, MIRROR_NO_PROBLEM, 2);
	mirror_restart(false);
	run_ms(1000);
	ck_assert_int_eq(status().state, MIRROR_LOG_ALIGNMENT);
	follower_fetches();
	follower_fetches(); /* in the epoch that ends the truncation */
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 10);
}
END_TEST

START_TEST(records_that_cannot_be_compared_are_durably_deleted_before_the_next)
{
	add_follower();
	add(2);
	mirror_start();
	follower_fetches();
	source_truncate(1);
	source.epoch++;
	add(2);
	source.start = 4;
	reconnect();
	assert_is(MIRROR_LOG_ALIGNMENT, MIRROR_NO_PROBLEM, 4);
	ck_assert_int_eq(st_log_start_kept(part("t", 0)->log), 4);
	follower_fetches();
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 6);
}
END_TEST

static void
keep_two_batches(void)
{
	setting_is("sync.log.start.enabled", "false");
	source.history = 0;
	add(2);
	mirror_start();
}

static void
delete_copied_offsets(void)
{
	source.start = source.end;
	add(1);
	reconnect();
}

START_TEST(a_history_that_a_deletion_hides_needs_a_decision)
{
	keep_two_batches();
	source.history = ++source.epoch;
	delete_copied_offsets();
	assert_is(MIRROR_FAILED, MIRROR_HISTORY_UNKNOWN, 4);
	mirror_is((struct meta_mirror_topic){ 0 }, 0);
	reconnect();
	assert_is(MIRROR_FAILED, MIRROR_HISTORY_UNKNOWN, 4);
	mirror_is((struct meta_mirror_topic){ .recover_epoch = part("t", 0)->leader_epoch + 1 }, 0);
	reconnect();
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 6);
	ck_assert_int_eq(status().log_start, 0);
}
END_TEST

START_TEST(a_history_that_was_compared_once_needs_none)
{
	keep_two_batches();
	source.history = ++source.epoch;
	reconnect();
	mirror_restart(false);
	source.epoch++;
	delete_copied_offsets();
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 6);
}
END_TEST

START_TEST(a_recorded_truncation_outlasts_a_stop_and_spares_its_records)
{
	keep_two_batches();
	source_truncate(1);
	source.epoch++;
	mirror_is((struct meta_mirror_topic){ .accept_loss_epoch = part("t", 0)->leader_epoch + 1 }, 0);
	while (part("t", 0)->lineage->truncation.epoch == 0)
		run_ms(1);
	mirror_stop();
	mirror_restart(false);
	run_ms(500);
	assert_is(MIRROR_STOPPED, MIRROR_NO_PROBLEM, 2);
	ck_assert_int_eq(put(part("t", 0), batch_of(3, 0)).err, RK_OK);
	mirror_restart(true);
	run_ms(500);
	assert_is(MIRROR_STOPPED, MIRROR_NO_PROBLEM, 5);
}
END_TEST

START_TEST(a_skip_is_counted_when_it_happens)
{
	keep_two_batches();
	source.controller_down = true;
	add(3);
	source.start = 8;
	mirror_accept_loss();
	reconnect();
	ck_assert_uint_eq(status().skipped, 0);
	source.controller_down = false;
	run_ms(3000);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 10);
	ck_assert_uint_eq(status().skipped, 4);
}
END_TEST

START_TEST(the_steps_back_do_not_pass_over_a_differing_batch)
{
	setting_is("fetch.response.max.bytes", "1024");
	config_is("t", "cleanup.policy", "compact");
	add(60);
	mirror_start();
	source_truncate(40);
	add(22);
	while (source.batches > 43)
		source_remove(41);
	reconnect();
	assert_is(MIRROR_FAILED, MIRROR_TOPIC_RECREATED, 120);
}
END_TEST

START_TEST(records_of_an_undone_stop_are_not_committed)
{
	add_follower();
	add(1);
	mirror_start();
	follower_fetches();
	mirror_stop();
	ck_assert_int_eq(put(part("t", 0), batch_of(3, 0)).err, RK_OK);
	source.down = true;
	mirror_is((struct meta_mirror_topic){ .undo_epoch = part("t", 0)->topic->mirror->boundary_epoch }, 0);
	follower_fetches();
	ck_assert_int_eq(status().high_watermark, 2);
}
END_TEST

START_TEST(the_sources_records_are_committed_when_it_passes_the_undone_boundary)
{
	source.epoch = 2000;
	add(1);
	mirror_is((struct meta_mirror_topic){ .undo_epoch = 1100 }, 0);
	run_ms(500);
	ck_assert_int_eq(status().high_watermark, 2);
}
END_TEST

START_TEST(a_transaction_that_only_the_copy_has_open_is_reported)
{
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, KP_ATTR_TXN, b.w.wall_ms);
	kp_build_add(&w, b.w.wall_ms, RK_STR_NULL, rk_lit("value"));
	source_add(kp_build_end(&w, -1, 7, 3, 0));
	mirror_start();
	run_ms(35000);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 1);
	source.stable = source.end;
	run_ms(35000);
	assert_is(MIRROR_MIRRORING, MIRROR_HANGING_TRANSACTION, 1);
	ck_assert_ptr_nonnull(strstr(status().message, "--topic t --partition 0 --producer-id 7 --producer-epoch 3"));
	ck_assert(status().open_transaction);
	source_add(core_marker_batch(7, 3, 0, false, b.w.wall_ms, &b.arena));
	run_ms(500);
	ck_assert(!status().open_transaction);
	assert_is(MIRROR_MIRRORING, MIRROR_NO_PROBLEM, 2);
}
END_TEST

/* A follower with a full disk needs that to make room. */
START_TEST(a_leader_that_waits_for_a_follower_still_follows_deletions)
{
	add_follower();
	add(2);
	mirror_start();
	follower_fetches();
	add(1);
	run_ms(5000);
	for (source.start = 2; source.start <= 4; source.start += 2) {
		run_ms(305000);
		ck_assert_int_eq(status().log_start, source.start);
	}
}
END_TEST

int
main(void)
{
	const TTest *all[] = {
		no_consent_mixes_a_restored_source_with_the_copy,
		an_earlier_batch_is_compared_if_compaction_has_removed_the_last,
		an_empty_header_does_not_hide_a_restore, copying_continues_after_an_empty_header,
		compacted_batches_on_either_side_do_not_hide_a_restore, the_search_for_a_comparable_batch_ends,
		a_surviving_record_reveals_a_restore, an_equal_surviving_record_lets_copying_continue,
		a_restore_is_found_behind_any_number_of_empty_batches, the_search_skips_what_the_copy_lacks,
		a_batch_that_only_the_source_has_renumbered_is_the_same,
		the_epochs_suffice_if_compaction_has_removed_all_copied_batches,
		so_does_an_unchanged_history,
		without_those_epochs_the_operator_decides,
		consent_skips_a_copied_batch_that_the_source_cannot_serve,
		a_source_whose_log_ends_in_a_gap_is_followed, a_gap_at_the_sources_end_does_not_hide_a_restore,
		a_truncation_is_complete_when_the_electable_replicas_have_followed,
		records_that_cannot_be_compared_are_durably_deleted_before_the_next,
		a_history_that_a_deletion_hides_needs_a_decision,
		a_history_that_was_compared_once_needs_none,
		a_recorded_truncation_outlasts_a_stop_and_spares_its_records,
		a_skip_is_counted_when_it_happens,
		the_steps_back_do_not_pass_over_a_differing_batch,
		records_of_an_undone_stop_are_not_committed,
		the_sources_records_are_committed_when_it_passes_the_undone_boundary,
		a_transaction_that_only_the_copy_has_open_is_reported,
		a_leader_that_waits_for_a_follower_still_follows_deletions,
	};

	return broker_claims("mirror history", all, rk_countof(all), source_begin, source_end);
}
