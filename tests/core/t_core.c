/* t_core.c - claims about the broker: what it holds, what it takes, what it promises. */
#include "storage/tiered/tiered.h"
#include "tests/core/core_help.h"

static struct core_wait wait;
static enum rk_err told;
static uint32_t wakes;

static void
woken(struct core_wait *w, enum rk_err err)
{
	ck_assert_ptr_eq(w, &wait);
	told = err;
	wakes++;
}

static void
begin(void)
{
	broker_begin();
	topic_is("t", 1, 2);
	wait = (struct core_wait){.wake = woken};
	rk_list_init(&wait.link);
	wakes = 0;
	told = RK_UNKNOWN_SERVER_ERROR;
}

START_TEST(a_partition_never_written_has_no_folder)
{
	ck_assert_uint_eq(core_partitions_count(b.core), 2);
	ck_assert_uint_eq(core_leaders_count(b.core), 2);
	ck_assert(!is_there("t-0"));
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert_int_eq(put(part("t", 0), batch_of(3, 1000)).err, RK_OK);
	ck_assert(is_there("t-0"));
	ck_assert(!is_there("t-1"));
}
END_TEST

START_TEST(an_append_is_acknowledged_when_it_is_on_stable_storage)
{
	struct core_partition *p = part("t", 0);
	struct core_append a = put(p, batch_of(3, 1000));

	ck_assert_int_eq(a.err, RK_OK);
	ck_assert_int_eq(a.base_offset, 0);
	ck_assert_int_eq(a.need, 3);
	ck_assert(!core_acked(p, &a));
	wait.need = a.need;
	core_wait_acks(p, &wait);
	core_flush(b.core);
	ck_assert_uint_eq(wakes, 0);
	ck_assert_int_eq(p->high, 0);
	posix_pump(&b.w);
	ck_assert_uint_eq(wakes, 0); /* the manifest does not list the segment yet */
	settle();
	ck_assert_uint_eq(wakes, 1);
	ck_assert_int_eq(told, RK_OK);
	ck_assert_int_eq(p->high, 3);
}
END_TEST

START_TEST(one_sync_serves_all_appends_of_a_round)
{
	struct core_partition *p = part("t", 0);

	put(p, batch_of(1, 1000));
	settle();
	uint32_t before = b.w.syncs;
	for (int i = 0; i < 50; i++)
		put(p, batch_of(1, 1000));
	settle();
	ck_assert_int_eq(p->high, 51);
	ck_assert_uint_le(b.w.syncs - before, 2);
}
END_TEST

START_TEST(with_write_caching_an_append_is_acknowledged_at_once)
{
	struct core_partition *p = part("t", 0);

	config_is("t", "write.caching", "true");
	struct core_append a = put(p, batch_of(3, 1000));
	ck_assert(core_acked(p, &a));
	ck_assert_int_eq(p->high, 3);
	core_flush(b.core);
	ck_assert_int_eq(st_log_stable(p->log), 0);
}
END_TEST

START_TEST(a_flush_ms_of_0_syncs_at_once_and_then_rests)
{
	struct core_partition *p = part("t", 0);

	config_is("t", "write.caching", "true");
	config_is("t", "flush.ms", "0");
	put(p, batch_of(3, 1000));
	rk_timers_run(&b.timers, b.w.now_ms);
	ck_assert_int_gt(rk_timers_next(&b.timers), b.w.now_ms);
	settle();
	ck_assert_int_eq(st_log_stable(p->log), 3);
}
END_TEST

START_TEST(what_was_acknowledged_survives_a_crash)
{
	put(part("t", 0), batch_of(3, 1000));
	settle();
	broker_crash();
	ck_assert(!b.how.clean);
	ck_assert_int_eq(part("t", 0)->high, 3);
	ck_assert_int_eq(core_end(part("t", 0)), 3);
	ck_assert_int_eq(put(part("t", 0), batch_of(2, 1000)).base_offset, 3);
}
END_TEST

START_TEST(a_clean_stop_leaves_nothing_to_do)
{
	put(part("t", 1), batch_of(3, 1000)); /* not synced yet: the stop does it */
	broker_stop();
	broker_start();
	ck_assert(b.how.clean);
	ck_assert(part("t", 1)->found);
	ck_assert_ptr_null(part("t", 1)->log); /* cold until somebody asks */
	ck_assert_int_eq(core_end(part("t", 1)), 3);
	ck_assert_int_eq(part("t", 1)->high, 3);
	ck_assert_int_eq(core_end(part("t", 0)), 0);
}
END_TEST

START_TEST(a_failed_sync_takes_the_partition_out_of_service_for_writes)
{
	struct core_partition *p = part("t", 0);

	put(p, batch_of(3, 1000));
	settle();
	struct core_append a = put(p, batch_of(1, 1000));
	wait.need = a.need;
	core_wait_acks(p, &wait);
	b.w.fail_sync = true;
	settle();
	ck_assert_uint_eq(wakes, 1);
	ck_assert_int_eq(told, RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(p->high, 3);
	ck_assert_int_eq(put(p, batch_of(1, 1000)).err, RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(core_end(p) >= 3, 1);
}
END_TEST

START_TEST(a_full_disk_refuses_the_append_and_nothing_else)
{
	struct core_partition *p = part("t", 0);

	put(p, batch_of(3, 1000));
	settle();
	b.w.fail_write_after = 10;
	b.w.fail_with = RK_NO_SPACE;
	ck_assert_int_eq(put(p, batch_of(1, 1000)).err, RK_KAFKA_STORAGE_ERROR);
	b.w.fail_write_after = -1;
	ck_assert_int_eq(put(p, batch_of(1, 1000)).base_offset, 3);
}
END_TEST

START_TEST(a_removed_topic_wakes_who_waits_and_frees_its_name)
{
	struct core_partition *p = part("t", 0);

	put(p, batch_of(3, 1000));
	settle();
	core_wait_fetch(p, &wait);
	topic_gone(1);
	ck_assert_uint_eq(wakes, 1);
	ck_assert_int_eq(told, RK_UNKNOWN_TOPIC_OR_PARTITION);
	ck_assert_ptr_null(core_topic_named(b.core, rk_lit("t")));
	ck_assert_uint_eq(core_partitions_count(b.core), 0);
	ck_assert(!is_there("t-0"));
	topic_is("t", 2, 1);
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert_int_eq(put(part("t", 0), batch_of(1, 1000)).base_offset, 0);
}
END_TEST

START_TEST(a_folder_the_metadata_does_not_know_is_set_aside)
{
	put(part("t", 0), batch_of(3, 1000));
	settle();
	broker_stop();
	topic_gone(1);
	topic_is("t", 2, 1); /* the same name, another topic */
	broker_start();
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert(!is_there("t-0"));
	ck_assert_int_eq(put(part("t", 0), batch_of(1, 1000)).base_offset, 0);
}
END_TEST

START_TEST(a_folder_that_cannot_be_asked_whose_it_is_waits)
{
	struct st_log *log;

	put(part("t", 0), batch_of(3, 1000));
	settle();
	broker_stop();
	broker_start();
	b.w.no_descriptor = true;
	ck_assert_int_ne(core_open(part("t", 0), &log), RK_OK);
	b.w.no_descriptor = false;
	ck_assert_int_eq(core_end(part("t", 0)), 3);
	ck_assert(is_there("t-0"));
}
END_TEST

START_TEST(readers_wake_at_the_end_of_the_round_in_which_their_partition_moved)
{
	struct core_partition *p = part("t", 0);

	core_wait_fetch(p, &wait);
	put(part("t", 1), batch_of(1, 1000));
	settle();
	ck_assert_uint_eq(wakes, 0);
	put(p, batch_of(1, 1000));
	settle();
	ck_assert_uint_eq(wakes, 1);
	ck_assert_int_eq(told, RK_OK);
}
END_TEST

START_TEST(acknowledgements_come_in_the_order_of_offsets)
{
	struct core_partition *p = part("t", 0);
	struct core_wait w[3];
	const int64_t need[3] = {5, 2, 9};

	for (int i = 0; i < 3; i++) {
		w[i] = (struct core_wait){.need = need[i], .wake = woken};
		core_wait_acks(p, &w[i]);
	}
	int64_t last = 0;
	rk_list_each(&p->acks, m)
	{
		ck_assert_int_ge(rk_of(m, struct core_wait, link)->need, last);
		last = rk_of(m, struct core_wait, link)->need;
	}
	for (int i = 0; i < 3; i++)
		core_unwait(&w[i]);
}
END_TEST

START_TEST(a_repeated_batch_is_answered_with_its_old_offset)
{
	struct core_partition *p = part("t", 0);

	ck_assert_int_eq(put(p, batch_from(77, 0, 0)).base_offset, 0);
	ck_assert_int_eq(put(p, batch_from(77, 0, 1)).base_offset, 1);
	struct core_append again = put(p, batch_from(77, 0, 0));
	ck_assert_int_eq(again.err, RK_OK);
	ck_assert_int_eq(again.base_offset, 0);
	ck_assert_int_eq(again.need, 1);
	ck_assert_int_eq(core_end(p), 2);
	ck_assert_int_eq(put(p, batch_from(77, 0, 5)).err, RK_OUT_OF_ORDER_SEQUENCE_NUMBER);
	ck_assert_int_eq(put(p, batch_from(77, 1, 0)).err, RK_OK);
	ck_assert_int_eq(put(p, batch_from(77, 0, 2)).err, RK_INVALID_PRODUCER_EPOCH);
}
END_TEST

START_TEST(records_below_the_new_start_are_gone_for_good)
{
	struct core_partition *p = part("t", 0);
	int64_t low;

	put(p, batch_of(5, 1000));
	settle();
	ck_assert_int_eq(core_delete_records(p, 6, &low), RK_OFFSET_OUT_OF_RANGE);
	ck_assert_int_eq(core_delete_records(p, -5, &low), RK_OFFSET_OUT_OF_RANGE);
	ck_assert_int_eq(core_delete_records(p, 3, &low), RK_OK);
	ck_assert_int_eq(core_start(p), 3);
	ck_assert_int_eq(core_delete_records(p, 1, &low), RK_OK);
	ck_assert_int_eq(core_start(p), 3);
	broker_stop();
	broker_start();
	ck_assert_int_eq(core_start(part("t", 0)), 3);
	ck_assert_int_eq(core_delete_records(part("t", 0), -1, &low), RK_OK);
	ck_assert_int_eq(core_start(part("t", 0)), 5);
}
END_TEST

static enum rk_err low_err;
static uint32_t lows;

static void
heard_low(struct core_wait *w, enum rk_err err)
{
	(void)w;
	low_err = err;
	lows++;
}

START_TEST(an_acknowledged_deletion_survives_a_crash)
{
	struct core_wait w[2] = {{.need = 3, .wake = heard_low}, {.need = 2, .wake = heard_low}};
	int64_t low;

	lows = 0;
	for (int32_t i = 0; i < 2; i++)
		put(part("t", i), batch_of(5, 1000));
	settle();
	uint32_t syncs = b.w.syncs;
	for (int32_t i = 0; i < 2; i++) {
		ck_assert_int_eq(core_delete_records(part("t", i), w[i].need, &low), RK_OK);
		ck_assert_int_eq(low, 0);
		ck_assert(core_wait_low(part("t", i), &w[i]));
	}
	core_flush(b.core);
	ck_assert_uint_eq(lows, 0);
	settle();
	ck_assert_uint_eq(lows, 2);
	ck_assert_int_eq(low_err, RK_OK);
	ck_assert_uint_eq(b.w.syncs, syncs + 2); /* one text and its name, for both partitions */
	ck_assert(!core_wait_low(part("t", 0), &w[0]));
	broker_crash();
	ck_assert_int_eq(core_start(part("t", 0)), 3);
	ck_assert_int_eq(core_start(part("t", 1)), 2);
}
END_TEST

START_TEST(a_deletion_that_finds_no_room_says_so)
{
	struct core_wait w = {.need = 3, .wake = heard_low};
	int64_t low;

	lows = 0;
	put(part("t", 0), batch_of(5, 1000));
	settle();
	ck_assert_int_eq(core_delete_records(part("t", 0), 3, &low), RK_OK);
	ck_assert(core_wait_low(part("t", 0), &w));
	char reserve[PATH_MAX];
	snprintf(reserve, sizeof reserve, "%s/rookery-reserve", b.path);
	ck_assert_int_eq(rk_path_remove(&b.w.env, reserve), RK_OK); /* somebody was quicker */
	b.w.fail_write_after = 0;
	b.w.fail_with = RK_NO_SPACE;
	b.w.fail_on = "rookery-manifest";
	settle();
	ck_assert_uint_eq(lows, 1);
	ck_assert_int_eq(low_err, RK_KAFKA_STORAGE_ERROR);
	ck_assert(!st_dir_failed(b.dir)); /* a full disk is none that has failed */
	b.w.fail_write_after = -1;
	ck_assert(core_wait_low(part("t", 0), &w));
	settle();
	ck_assert_uint_eq(lows, 2);
	ck_assert_int_eq(low_err, RK_OK);
}
END_TEST

enum { MINUTE_MS = 60000 };

static void
pass_minutes(int minutes)
{
	for (int i = 0; i < minutes; i++)
		pass(MINUTE_MS);
}

static bool
knows_producer(int64_t id)
{
	struct st_log *log;

	ck_assert_int_eq(core_open(part("t", 0), &log), RK_OK);
	return st_producers_get(st_log_producers(log), id) != NULL;
}

START_TEST(producers_expire_between_retention_checks)
{
	broker_stop();
	t_conf->producer_id_expiration_check_interval_ms = 200;
	broker_start();
	ck_assert_int_eq(put(part("t", 0), batch_from(7, 0, 0)).err, RK_OK);
	pass(1000);
	ck_assert(knows_producer(7));
	broker_config_is("producer.id.expiration.ms", "500");
	pass(200);
	ck_assert(!knows_producer(7));
}
END_TEST

START_TEST(producers_expire_one_by_one_in_a_closed_log)
{
	struct core_partition *p = part("t", 0);

	broker_config_is("producer.id.expiration.ms", "3600000");
	ck_assert_int_eq(put(p, batch_from(7, 0, 0)).err, RK_OK);
	pass_minutes(30);
	ck_assert_int_eq(put(p, batch_from(8, 0, 0)).err, RK_OK);
	pass_minutes(45);
	ck_assert(st_log_is_closed(p->log));
	broker_config_is("producer.id.expiration.ms", NULL); /* a longer time brings no producer back */
	pass_minutes(11);
	ck_assert(!knows_producer(7));
	ck_assert(knows_producer(8));
}
END_TEST

START_TEST(producers_expire_in_a_log_that_was_not_opened_since_the_start)
{
	ck_assert_int_eq(put(part("t", 0), batch_from(7, 0, 0)).err, RK_OK);
	settle();
	broker_stop();
	t_conf->producer_id_expiration_check_interval_ms = 200;
	b.w.wall_ms += t_conf->producer_id_expiration_ms;
	broker_start();
	pass(200);
	ck_assert_ptr_null(part("t", 0)->log);
	ck_assert(!knows_producer(7));
}
END_TEST

START_TEST(a_producer_with_old_timestamps_has_an_hour_to_retry)
{
	struct core_partition *p = part("t", 0);

	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_OK);
	pass_minutes(21);
	b.w.wall_ms -= 2 * (int64_t)t_conf->producer_id_expiration_ms;
	struct rk_str old = batch_from(7, 0, 0);
	b.w.wall_ms += 2 * (int64_t)t_conf->producer_id_expiration_ms;
	ck_assert_int_eq(put(p, old).err, RK_OK);
	for (int i = 0; i < 5 && !st_log_cool(p->log); i++)
		settle();
	ck_assert(st_log_is_closed(p->log));
	pass_minutes(59);
	ck_assert(knows_producer(7));
	pass_minutes(11);
	ck_assert(!knows_producer(7));
}
END_TEST

START_TEST(an_idle_broker_has_no_timer_but_retention)
{
	put(part("t", 0), batch_of(1, b.w.wall_ms));
	settle();
	pass(5000);
	pass(60000);
	pass(1000);
	ck_assert_int_eq(b.core->points.at_ms, INT64_MAX);
	ck_assert_int_eq(b.core->flush_timer.at_ms, INT64_MAX);
	ck_assert_int_eq(b.core->dir_timer.at_ms, INT64_MAX);
	ck_assert(is_there("replication-offset-checkpoint"));
	ck_assert(is_there("recovery-point-offset-checkpoint"));
}
END_TEST

START_TEST(old_segments_go_when_their_time_is_over)
{
	struct core_partition *p = part("t", 0);

	config_is("t", "retention.ms", "10000");
	put(p, batch_of(5, b.w.wall_ms));
	settle();
	for (int i = 0; i < 4; i++)
		pass(300000);
	ck_assert_int_eq(core_start(p), 5);
	ck_assert_int_eq(core_end(p), 5);
}
END_TEST

START_TEST(a_negative_limit_is_none)
{
	struct core_partition *p = part("t", 0);

	config_is("t", "retention.bytes", "-5"); /* any number may stand there */
	put(p, batch_of(5, b.w.wall_ms));
	settle();
	for (int i = 0; i < 4; i++)
		pass(300000);
	ck_assert_int_eq(core_start(p), 0);
}
END_TEST

START_TEST(an_epoch_ends_where_the_next_began)
{
	struct core_partition *p = part("t", 0);
	int32_t epoch;
	int64_t end;

	put(p, batch_of(5, 1000));
	ck_assert_int_eq(core_epoch_end(p, 0, &epoch, &end), RK_OK);
	ck_assert_int_eq(epoch, 0);
	ck_assert_int_eq(end, 5);
	ck_assert_int_eq(core_epoch_end(p, -2, &epoch, &end), RK_OK); /* before the first there is: where that began */
	ck_assert_int_eq(epoch, -2);
	ck_assert_int_eq(end, 0);
	ck_assert_int_eq(core_epoch_end(p, -1, &epoch, &end), RK_OK);
	ck_assert_int_eq(end, -1);
	ck_assert_int_eq(core_epoch_end(p, 3, &epoch, &end), RK_OK);
	ck_assert_int_eq(epoch, -1);
	ck_assert_int_eq(end, -1);
	ck_assert_int_eq(core_epoch_end(part("t", 1), 0, &epoch, &end), RK_OK);
	ck_assert_int_eq(end, 0);
	ck_assert_int_eq(core_check_leader(p, 0), RK_OK);
	ck_assert_int_eq(core_check_leader(p, 1), RK_UNKNOWN_LEADER_EPOCH);
}
END_TEST

START_TEST(ten_thousand_partitions_are_made_without_a_file)
{
	uint32_t before = b.w.opens;

	for (uint8_t i = 10; i < 20; i++) {
		char name[8];
		snprintf(name, sizeof name, "x%d", i);
		topic_is(name, i, 100);
	}
	ck_assert_uint_eq(core_partitions_count(b.core), 1002);
	ck_assert_uint_eq(b.w.opens, before);
	ck_assert_uint_le(sizeof(struct core_partition), 256);
}
END_TEST

START_TEST(a_snapshot_deletes_the_dynamic_configs_of_listeners)
{
	const char *key = "listener.name.plaintext.max.connections";
	const enum conf_target targets[] = { CONF_THIS_BROKER, CONF_ALL_BROKERS };
	struct meta_view v;
	struct rk_str why;

	for (size_t i = 0; i < rk_countof(targets); i++)
		ck_assert_int_eq(conf_set_dynamic(b.core->conf, targets[i], rk_str_of(key), rk_lit("7"), &b.arena, &why), RK_OK);
	ck_assert_str_eq(conf_text(b.core->conf, key), "7");
	meta_view_begin(t_image, &v);
	core_resync(b.core, &v);
	meta_view_end(&v);
	ck_assert_ptr_null(conf_text(b.core->conf, key));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {a_partition_never_written_has_no_folder,
	    an_append_is_acknowledged_when_it_is_on_stable_storage,
	    one_sync_serves_all_appends_of_a_round,
	    with_write_caching_an_append_is_acknowledged_at_once,
	    a_flush_ms_of_0_syncs_at_once_and_then_rests,
	    what_was_acknowledged_survives_a_crash, an_acknowledged_deletion_survives_a_crash,
	    a_deletion_that_finds_no_room_says_so, a_clean_stop_leaves_nothing_to_do,
	    a_failed_sync_takes_the_partition_out_of_service_for_writes,
	    a_full_disk_refuses_the_append_and_nothing_else,
	    a_removed_topic_wakes_who_waits_and_frees_its_name,
	    a_folder_the_metadata_does_not_know_is_set_aside, a_folder_that_cannot_be_asked_whose_it_is_waits,
	    readers_wake_at_the_end_of_the_round_in_which_their_partition_moved,
	    acknowledgements_come_in_the_order_of_offsets,
	    a_repeated_batch_is_answered_with_its_old_offset,
	    records_below_the_new_start_are_gone_for_good,
	    producers_expire_between_retention_checks, producers_expire_one_by_one_in_a_closed_log,
	    producers_expire_in_a_log_that_was_not_opened_since_the_start,
	    a_producer_with_old_timestamps_has_an_hour_to_retry,
	    an_idle_broker_has_no_timer_but_retention, old_segments_go_when_their_time_is_over,
	    a_snapshot_deletes_the_dynamic_configs_of_listeners,
	    a_negative_limit_is_none, an_epoch_ends_where_the_next_began, ten_thousand_partitions_are_made_without_a_file};

	return broker_claims("core", all, rk_countof(all), begin, broker_end);
}
