/* t_follow.c - claims about a follower and its leader: two brokers, and what passes between them. */
#include "base/mem.h"
#include "src/core/replication/follow_in.h"
#include "src/core/partition/early.h"
#include "src/core/partition/mark.h"
#include "src/core/partition/offsets.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "tests/core/replica_help.h"
#include "tests/old_message.h"

static const int32_t both[] = {1, 2}, only_1[] = {1}, only_2[] = {2};

static void
begin(void)
{
	pair_begin();
	topic_of("t", 1, 2, both, 2);
	flow();
}

static void
same(int32_t index)
{
	struct rk_str a = all_of(part("t", index)), c = all_of(other("t", index));

	ck_assert_int_eq(a.len, c.len);
	ck_assert_int_eq(memcmp(a.at, c.at, (size_t)a.len), 0);
}

START_TEST(what_the_leader_takes_its_follower_has)
{
	struct core_append a = put(part("t", 0), batch_of(3, b.w.wall_ms));

	ck_assert_int_eq(a.err, RK_OK);
	settle();
	ck_assert_int_eq(part("t", 0)->high, 0); /* the follower has not said that it has them */
	flow();
	ck_assert_int_eq(core_end(other("t", 0)), 3);
	ck_assert_int_eq(part("t", 0)->high, 3);
	same(0);
	both_pass(600);
	ck_assert_int_eq(other("t", 0)->high, 3);
}
END_TEST

/* A reassignment has added broker 2, and wants it or not. */
static void
is_added(bool wanted)
{
	struct kp_partition_change_record r;

	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = part("t", 0)->topic->id;
	r.partition_id = 0;
	r.adding_replicas.at = r.removing_replicas.at = (int32_t[]){ 2 };
	r.adding_replicas.len = 1;
	r.removing_replicas.len = !wanted;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
}

static int64_t
copied_after_a_write(void)
{
	ck_assert_int_eq(put(part("t", 0), batch_of(1, b.w.wall_ms)).err, RK_OK);
	both_pass(2000);
	return core_end(other("t", 0));
}

START_TEST(the_target_of_a_cancelled_move_copies_only_while_it_is_electable)
{
	is_added(false);
	ck_assert_int_eq(copied_after_a_write(), 1);
	partition_is(1, 0, 1, only_1, 1, false);
	ck_assert_int_eq(copied_after_a_write(), 1);
	is_added(true);
	ck_assert_int_eq(copied_after_a_write(), 3);
}
END_TEST

START_TEST(commits_and_deletions_do_not_wait_for_an_abandoned_target)
{
	int64_t low;

	ck_assert_int_eq(copied_after_a_write(), 1);
	is_added(false);
	partition_is(1, 0, 1, only_1, 1, false);
	ck_assert_int_eq(copied_after_a_write(), 1);
	ck_assert_int_eq(part("t", 0)->high, 2);
	ck_assert_int_eq(core_delete_records(part("t", 0), 1, &low), RK_OK);
	st_log_keep_start(part("t", 0)->log);
	both_pass(2000);
	ck_assert_int_eq(core_low(part("t", 0)), 1);
}
END_TEST

START_TEST(a_follower_forgets_transactions_below_its_high_watermark)
{
	struct st_appended done;
	struct kp_build data;
	struct rk_arena a;

	put(part("t", 0), batch_of(1, b.w.wall_ms));
	rk_arena_init(&a, 1 << 20);
	kp_build_start(&data, &a, 0, KP_ATTR_TXN, b.w.wall_ms);
	kp_build_add(&data, b.w.wall_ms, rk_lit("k"), rk_lit("v"));
	struct rk_str txn[] = { kp_build_end(&data, -1, 7, 0, 0), core_marker_batch(7, 0, 0, true, b.w.wall_ms, &a) };
	for (uint32_t i = 0; i < rk_countof(txn); i++)
		ck_assert_int_eq(st_log_append(part("t", 0)->log, (uint8_t *)(uintptr_t)txn[i].at, (uint32_t)txn[i].len,
		    part("t", 0)->leader_epoch, b.w.wall_ms, &done), RK_OK);
	rk_arena_free(&a);
	put(part("t", 0), batch_of(1, b.w.wall_ms));
	flow();
	both_pass(600);
	ck_assert_int_eq(other("t", 0)->high, 4);
	/* With a high watermark of 0, any transaction that is still in memory counts as unstable. */
	ck_assert_int_eq(st_log_first_unstable(other("t", 0)->log, 0), -1);
}
END_TEST

/* Broker 1 gets four records. The one at offset 1 is transactional. */
static void
open_a_transaction(void)
{
	struct core_partition *p = part("t", 0);
	struct st_appended done;
	struct kp_build data;

	put(p, batch_of(1, b.w.wall_ms));
	kp_build_start(&data, &b.arena, 0, KP_ATTR_TXN, b.w.wall_ms);
	kp_build_add(&data, b.w.wall_ms, rk_lit("k"), rk_lit("v"));
	struct rk_str txn = kp_build_end(&data, -1, 7, 0, 0);
	ck_assert_int_eq(st_log_append(p->log, (uint8_t *)(uintptr_t)txn.at, (uint32_t)txn.len, p->leader_epoch, b.w.wall_ms,
	    &done), RK_OK);
	put(p, batch_of(1, b.w.wall_ms));
	put(p, batch_of(1, b.w.wall_ms));
	settle();
}

START_TEST(a_follower_closes_a_deleted_transaction_that_its_leader_never_knew)
{
	partition_is(1, 0, 1, only_1, 1, true);
	open_a_transaction();
	ck_assert_int_eq(st_log_set_start(part("t", 0)->log, 3), RK_OK);
	both_pass(5000);
	ck_assert(core_stable(part("t", 0)) == 1 && core_stable(other("t", 0)) == 4);
	partition_is(1, 0, 2, only_2, 1, true);
	both_pass(5000);
	ck_assert_int_eq(core_stable(part("t", 0)), 4);
}
END_TEST

START_TEST(a_follower_keeps_a_transaction_that_has_records_or_is_open_at_its_leader)
{
	open_a_transaction();
	both_pass(2000);
	other("t", 0)->follow->leader_stable = 4; /* a restarted leader counts a marker above its high watermark */
	ck_assert_int_eq(core_stable(other("t", 0)), 1);
	ck_assert_int_eq(st_log_set_start(part("t", 0)->log, 3), RK_OK);
	put(part("t", 0), batch_of(1, b.w.wall_ms));
	both_pass(5000);
	ck_assert_int_eq(st_log_start_kept(other("t", 0)->log), 3);
	ck_assert_int_eq(core_stable(other("t", 0)), 1);
}
END_TEST

START_TEST(an_acknowledgement_waits_for_the_followers_disk)
{
	struct core_append a = put(part("t", 0), batch_of(3, b.w.wall_ms));

	settle();
	carry(&o); /* the waiting fetch brings them */
	ck_assert_int_eq(core_end(other("t", 0)), 3);
	ck_assert(!carry(&o)); /* and no further one leaves before they are on the disk */
	ck_assert(!core_acked(part("t", 0), &a));
	other_settle();
	carry(&o);
	settle();
	ck_assert(core_acked(part("t", 0), &a));
}
END_TEST

START_TEST(a_leader_that_becomes_a_follower_tells_only_of_what_its_disk_has)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	core_flush(b.core); /* the sync has begun, and has not come back */
	carry(&o);
	other_settle();
	partition_is(1, 0, 2, both, 2, true); /* the follower takes over, with all of it */
	core_flush(b.core);
	ck_assert(!carry(&b));
	ck_assert_int_eq(other("t", 0)->high, 0);
	settle();
	flow();
	both_pass(100);
	ck_assert_int_eq(other("t", 0)->high, 3);
}
END_TEST

START_TEST(with_write_caching_nobody_waits_for_a_disk)
{
	config_is("t", "write.caching", "true");
	struct core_append a = put(part("t", 0), batch_of(3, b.w.wall_ms));

	core_flush(b.core);
	ck_assert(!core_acked(part("t", 0), &a));
	carry(&o);
	carry(&o);
	ck_assert(core_acked(part("t", 0), &a));
}
END_TEST

START_TEST(the_log_start_of_a_dropped_branch_hides_no_records)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	partition_is(1, 0, 1, only_1, 1, false);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	ck_assert_int_eq(st_log_set_start(part("t", 0)->log, 8), RK_OK);
	partition_is(1, 0, 2, only_2, 1, true);
	both_pass(2000);
	ck_assert_int_eq(core_end(part("t", 0)), 5);
	ck_assert_int_eq(core_start(part("t", 0)), 0);
	same(0);
}
END_TEST

/* Broker 1 has offsets 5 to end - 1 alone. Broker 2 then writes other records, and deletes those below 8. */
static void
diverge_below_the_leaders_start(int32_t end)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	for (int32_t offset = 5; offset < end; offset++)
		put(part("t", 0), batch_of(1, b.w.wall_ms));
	settle();
	partition_is(1, 0, 2, only_2, 1, true);
	put(other("t", 0), batch_of(7, b.w.wall_ms));
	other_settle();
	ck_assert_int_eq(st_log_set_start(other("t", 0)->log, 8), RK_OK);
	both_pass(5000);
	ck_assert_int_eq(core_end(part("t", 0)), 12);
	ck_assert_int_eq(core_start(part("t", 0)), 8);
}

START_TEST(a_follower_that_diverged_below_the_leaders_start_catches_up)
{
	diverge_below_the_leaders_start(10);
}
END_TEST

START_TEST(so_does_one_that_ends_at_that_start)
{
	diverge_below_the_leaders_start(8);
}
END_TEST

START_TEST(records_that_the_leader_cannot_compare_leave_no_producer_state)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	put(part("t", 0), batch_from(77, 0, 0));
	settle();
	partition_is(1, 0, 2, only_2, 1, true);
	put(other("t", 0), batch_of(1, b.w.wall_ms));
	put(other("t", 0), batch_of(1, b.w.wall_ms));
	other_settle();
	ck_assert_int_eq(st_log_set_start(other("t", 0)->log, 6), RK_OK);
	both_pass(5000);
	ck_assert(core_start(part("t", 0)) == 6 && core_end(part("t", 0)) == 7);
	partition_is(1, 0, 1, both, 2, true);
	ck_assert_int_eq(put(part("t", 0), batch_from(77, 0, 0)).base_offset, 7); /* it is not taken for a duplicate */
}
END_TEST

START_TEST(a_returning_follower_keeps_the_producers_of_committed_records)
{
	put(part("t", 0), batch_from(77, 0, 0));
	flow();
	both_pass(600);
	partition_is(1, 0, 2, only_2, 1, true);
	ck_assert_int_eq(st_log_set_start(other("t", 0)->log, 1), RK_OK);
	both_pass(5000);
	ck_assert_int_eq(core_start(part("t", 0)), 1);
	partition_is(1, 0, 1, both, 2, true);
	ck_assert_int_eq(put(part("t", 0), batch_from(77, 0, 0)).base_offset, 0);
}
END_TEST

START_TEST(a_returning_follower_needs_no_right_to_list_offsets)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	partition_is(1, 0, 2, only_2, 1, true);
	settle();
	struct core_follow *f = part("t", 0)->follow;
	struct kp_fetch_req q;
	struct rk_arena a;
	rk_arena_init(&a, 1 << 20);
	core_source_fetch(f->source, 1, &a, &q);
	rk_arena_free(&a);
	ck_assert(f->state == CORE_ASKS && q.max_wait_ms == 0); /* the listing follows at once */
	core_follow_listed(f, false, RK_TOPIC_AUTHORIZATION_FAILED, -1, RK_STR_NULL);
	ck_assert(core_follow_may_fetch(f));
}
END_TEST

/* The response of broker 2 for t-0. */
static struct kp_list_offsets_res_topics_partitions
list_at_follower(int32_t replica_id, int32_t leader_epoch, int64_t timestamp)
{
	struct api_shared shared = {.env = &o.w.env, .conf = t_conf, .core = o.core, .timers = &o.timers, .node_id = 2};
	struct api_call call = {.shared = &shared, .head.version = 9};
	struct kp_list_offsets_req_topics_partitions p = {.current_leader_epoch = leader_epoch, .timestamp = timestamp};
	struct kp_list_offsets_req_topics t = {.name = rk_lit("t"), .partitions = {&p, 1}};
	struct kp_list_offsets_req q = {.replica_id = replica_id, .topics = {&t, 1}};
	struct kp_list_offsets_res res = {0};

	rk_arena_init(&call.arena, 1 << 20);
	ck_assert_int_eq(api_list_offsets(&call, &q, &res), API_NOW);
	struct kp_list_offsets_res_topics_partitions result = res.topics.at[0].partitions.at[0];
	rk_arena_free(&call.arena);
	return result;
}

START_TEST(a_follower_lists_its_offsets_only_for_the_debugging_replica)
{
	enum { CONSUMER = -1, DEBUGGING = -2, LATEST = -1, EARLIEST = -2 };

	put(part("t", 0), batch_of(3, b.w.wall_ms));
	settle();
	carry(&o);
	ck_assert_int_eq(other("t", 0)->high, 0);
	ck_assert_int_eq(list_at_follower(DEBUGGING, -1, LATEST).offset, 3);
	ck_assert_int_eq(list_at_follower(DEBUGGING, -1, EARLIEST).offset, 0);
	ck_assert_int_eq(list_at_follower(DEBUGGING, 9, LATEST).error_code, rk_err_wire(RK_UNKNOWN_LEADER_EPOCH));
	ck_assert_int_eq(list_at_follower(CONSUMER, -1, LATEST).error_code, rk_err_wire(RK_NOT_LEADER_OR_FOLLOWER));
	ck_assert_int_eq(list_at_follower(3, -1, LATEST).error_code, rk_err_wire(RK_NOT_LEADER_OR_FOLLOWER));
}
END_TEST

/* Broker 1 is empty at offset 10. Broker 2 has five records, wins an unclean election, and appends more. */
static void
follow_with_an_empty_log(int32_t more)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	partition_is(1, 0, 1, only_1, 1, false);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	ck_assert_int_eq(st_log_set_start(part("t", 0)->log, 10), RK_OK);
	partition_is(1, 0, 2, only_2, 1, true);
	ck_assert_int_eq(put(other("t", 0), batch_of(more, b.w.wall_ms)).err, RK_OK);
	both_pass(2000);
	ck_assert_int_eq(core_start(part("t", 0)), 0);
	ck_assert_int_eq(core_end(part("t", 0)), 5 + more);
	same(0);
}

START_TEST(an_empty_log_beyond_the_leaders_end_hides_no_records)
{
	follow_with_an_empty_log(2);
}
END_TEST

START_TEST(an_empty_log_at_the_leaders_end_hides_no_records)
{
	follow_with_an_empty_log(5);
}
END_TEST

/* Broker 2 restarts as a member of the ELR with an empty log at offset 10. Broker 1 has the offsets from 0. */
static void
return_empty_and_eligible(bool after_drop)
{
	struct kp_partition_change_record r;
	struct st_log *log;
	int32_t eligible = 2;

	ck_assert_int_eq(core_log_for_write(other("t", 0), &log), RK_OK);
	ck_assert_int_eq(st_log_restart(log, 10), RK_OK);
	other_stop();
	if (after_drop)
		unclean_leader_is(1, 0, 1);
	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = part("t", 0)->topic->id;
	r.partition_id = r.leader_recovery_state = 0;
	r.eligible_leader_replicas.at = &eligible;
	r.eligible_leader_replicas.len = 1;
	partition_is(1, 0, 1, only_1, 1, true);
	committed(KP_PARTITION_CHANGE_RECORD, &r);
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(put(part("t", 0), batch_of(5, b.w.wall_ms)).err, RK_OK);
	other_start();
	ck_assert(core_start(other("t", 0)) == 10 && !st_pledge_broken(o.dir));
	both_pass(2000);
	ck_assert_int_eq(core_end(other("t", 0)), 15);
}

START_TEST(an_eligible_snapshot_of_a_dropped_branch_hides_no_records)
{
	return_empty_and_eligible(true);
	ck_assert_int_eq(core_start(other("t", 0)), 0);
	same(0);
	ck_assert(st_pledge_broken(o.dir)); /* it was no witness while it copied them */
}
END_TEST

START_TEST(without_a_drop_an_eligible_replica_keeps_its_start)
{
	return_empty_and_eligible(false);
	ck_assert(core_start(other("t", 0)) == 10 && !st_pledge_broken(o.dir));
}
END_TEST

/* As follow_with_an_empty_log, after a crash that has kept the new segment of a tiered log, but not its new start. */
static void
follow_with_an_epochless_log(int32_t records)
{
	struct st_log *log;

	partition_is(1, 0, 1, only_1, 1, false);
	ck_assert_int_eq(core_log_for_write(part("t", 0), &log), RK_OK);
	ck_assert_int_eq(st_log_restart(log, 10), RK_OK);
	part("t", 0)->high = 10;
	part("t", 0)->topic->rules.tiered = true;
	log->start = 0;
	partition_is(1, 0, 2, only_2, 1, true);
	for (int32_t i = 0; i < records; i++)
		ck_assert_int_eq(put(other("t", 0), batch_of(1, b.w.wall_ms)).err, RK_OK);
	both_pass(2000);
	ck_assert_int_eq(st_log_local_start(log), 0);
	ck_assert_int_eq(st_log_end(log), records);
	ck_assert_uint_eq(b.core->committed_truncations, 0);
	same(0);
}

START_TEST(a_remote_range_without_epochs_hides_no_records)
{
	follow_with_an_epochless_log(12);
}
END_TEST

START_TEST(nor_does_one_beyond_the_leaders_end)
{
	follow_with_an_epochless_log(7);
}
END_TEST

START_TEST(an_in_sync_follower_keeps_its_committed_offsets)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	ck_assert_int_eq(st_log_set_start(part("t", 0)->log, 5), RK_OK);
	partition_is(1, 0, 2, both, 2, true);
	both_pass(2000);
	ck_assert_int_eq(core_end(part("t", 0)), 5);
	ck_assert_int_eq(core_start(part("t", 0)), 5); /* it never went back to the leader's start */
}
END_TEST

START_TEST(an_idle_source_names_nothing)
{
	both_pass(2000);
	uint32_t before = carried;
	both_pass(5000);
	ck_assert_uint_le(carried - before, 12);
	ck_assert_uint_ge(carried - before, 8);
	ck_assert_uint_eq(named, 0);
}
END_TEST

START_TEST(who_registers_anew_has_what_it_does_not_name)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	both_pass(2000);
	const struct core_follower *f = core_set_find(part("t", 0)->set, 2);
	ck_assert_int_eq(f->epoch, 102);
	registered_anew = 50;
	both_pass(2000);
	ck_assert_uint_eq(named, 0);
	ck_assert_int_eq(f->epoch, 152);
	ck_assert_int_eq(f->end, 5);
}
END_TEST

START_TEST(the_current_session_corrects_a_late_fetch_of_an_abandoned_one)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	both_pass(2000);
	struct core_partition *p = part("t", 0);
	(void)fetch_as(2, p->topic->id.id[0], 0, 0, p->leader_epoch, -1);
	ck_assert_int_eq(core_set_find(p->set, 2)->end, 0);
	both_pass(2000);
	ck_assert_uint_eq(named, 0);
	ck_assert_int_eq(core_set_find(p->set, 2)->end, 5);
}
END_TEST

START_TEST(the_log_start_of_an_ignored_response_is_sent_again)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	both_pass(2000);
	ck_assert(core_raise_start(part("t", 0), 3, CORE_DELETE_SEGMENTS));
	core_follow_reset(other("t", 0)); /* the pause ends before the waiting fetch does */
	both_pass(2000);
	ck_assert_int_eq(core_start(other("t", 0)), 3);
	ck_assert_int_eq(core_set_find(part("t", 0)->set, 2)->start, 3);
	ck_assert_uint_eq(named, 0);
}
END_TEST

START_TEST(a_thousand_batches_arrive_in_order)
{
	for (int i = 0; i < 1000; i++) {
		put(part("t", i % 2), batch_of(1 + i % 5, b.w.wall_ms + i));
		if (i % 7 == 0)
			flow();
	}
	flow();
	same(0);
	same(1);
	ck_assert_int_eq(part("t", 0)->high, core_end(part("t", 0)));
}
END_TEST

START_TEST(a_long_answer_is_taken_in_part_by_part)
{
	core_early_bytes = 0; /* every partition's records are long */
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	put(part("t", 1), batch_of(4, b.w.wall_ms));
	other_crash();
	carry(&o);
	ck_assert_int_eq(core_end(other("t", 0)) + core_end(other("t", 1)), 3);
	other_settle();
	ck_assert_int_eq(core_source_next(other("t", 0)->follow->source), CORE_REST); /* before all of it is here */
	carry(&o);
	ck_assert_int_eq(core_end(other("t", 1)), 4);
	both_pass(600);
	same(0);
	same(1);
	ck_assert_int_eq(part("t", 1)->high, 4);
	core_early_bytes = CORE_EARLY_BYTES;
}
END_TEST

START_TEST(who_leads_meanwhile_takes_in_no_more_of_an_answer)
{
	core_early_bytes = 0;
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	put(part("t", 1), batch_of(4, b.w.wall_ms));
	other_crash();
	carry(&o);
	partition_is(1, 1, 2, both, 2, true);
	carry(&o);
	ck_assert_int_eq(core_end(other("t", 1)), 0);
	both_pass(600);
	same(0);
	same(1); /* what only the old leader had is cut off */
	core_early_bytes = CORE_EARLY_BYTES;
}
END_TEST

START_TEST(a_new_leader_goes_on_where_the_old_one_was)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	flow();
	both_pass(600);
	partition_is(1, 0, 2, both, 2, true);
	ck_assert(!part("t", 0)->leads && other("t", 0)->leads);
	ck_assert_int_eq(other("t", 0)->high, 3);
	ck_assert_int_eq(put(part("t", 0), batch_of(1, 1000)).err, RK_NOT_LEADER_OR_FOLLOWER);
	struct core_append a = put(other("t", 0), batch_of(2, b.w.wall_ms));
	ck_assert_int_eq(a.base_offset, 3);
	flow();
	both_pass(100);
	ck_assert_int_eq(core_end(part("t", 0)), 5);
	ck_assert_int_eq(other("t", 0)->high, 5);
	same(0);
}
END_TEST

START_TEST(a_gap_right_after_a_takeover_is_no_broken_sequence)
{
	put(part("t", 0), batch_from(77, 0, 0));
	flow();
	ck_assert_int_eq(put(part("t", 0), batch_from(77, 0, 2)).err, RK_OUT_OF_ORDER_SEQUENCE_NUMBER);
	both_pass(600);
	partition_is(1, 0, 2, both, 2, true);
	ck_assert_int_eq(put(other("t", 0), batch_from(77, 0, 2)).err, RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(put(other("t", 0), batch_from(77, 0, 1)).err, RK_OK);
	ck_assert_int_eq(put(other("t", 0), batch_from(77, 0, 2)).err, RK_OK);
	ck_assert_int_eq(put(other("t", 0), batch_from(77, 0, 4)).err, RK_NOT_LEADER_OR_FOLLOWER);
	both_pass(2000);
	ck_assert_int_eq(put(other("t", 0), batch_from(77, 0, 4)).err, RK_OUT_OF_ORDER_SEQUENCE_NUMBER);
}
END_TEST

START_TEST(records_that_nobody_else_had_are_cut_off)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	flow();
	put(part("t", 0), batch_of(4, b.w.wall_ms)); /* never fetched */
	settle();
	partition_is(1, 0, 2, both, 2, true);
	put(other("t", 0), batch_of(1, b.w.wall_ms));
	flow();
	both_pass(100);
	ck_assert_int_eq(core_end(part("t", 0)), 4);
	same(0);
	ck_assert_int_eq(other("t", 0)->high, 4);
}
END_TEST

enum { MANY = 3 };

static int64_t
slow_disk_ns(struct rk_env *env)
{
	static int64_t now_ns;

	(void)env;
	return now_ns += 10000000;
}

static void
carry_some(void)
{
	for (int i = 0; i < 20; i++) {
		carry(&b);
		settle();
		other_settle();
	}
}

static int64_t
sum_of_ends(void)
{
	int64_t sum = 0;

	for (int32_t i = 0; i < MANY; i++)
		sum += core_end(part("many", i));
	return sum;
}

/* Node 2 leads. In each partition of "many", node 1 must drop its last record, or else skip a deleted one. */
static void
defer_many(bool skips)
{
	int64_t low;

	topic_of("many", 2, MANY, both, 2);
	partition_is(1, 0, 2, both, 2, true);
	for (int32_t i = 0; i < MANY; i++)
		put(part("many", i), batch_of(1, b.w.wall_ms));
	flow();
	both_pass(600);
	for (int32_t i = 0; i < MANY; i++) {
		if (!skips)
			put(part("many", i), batch_of(1, b.w.wall_ms));
		partition_is(2, i, 2, skips ? only_2 : both, skips ? 1 : 2, true);
		if (!skips)
			continue;
		put(other("many", i), batch_of(1, b.w.wall_ms));
		other_settle();
		ck_assert_int_eq(core_delete_records(other("many", i), 2, &low), RK_OK);
	}
	defers = true;
	put(other("t", 0), batch_of(1, b.w.wall_ms)); /* ends the fetch that waits */
	carry_some();
	ck_assert_int_eq(rk_list_count(&part("t", 0)->follow->source->deferred), MANY);
}

static void
rewinds_take_turns(bool skips)
{
	static struct rk_world slow;

	defer_many(skips);
	slow = *b.w.env.world;
	slow.now_ns = slow_disk_ns;
	b.w.env.world = &slow;
	b.timers.env = &b.w.env;
	for (int32_t done = 1; done <= MANY; done++) {
		int64_t before = sum_of_ends();
		put(other("t", 0), batch_of(1, b.w.wall_ms));
		carry_some();
		ck_assert_int_eq(other("t", 0)->high, 1 + done);
		rk_timers_run(&b.timers, ++b.w.now_ms);
		ck_assert_int_eq(sum_of_ends(), before + (skips ? 1 : -1));
		ck_assert(done == MANY || part("t", 0)->follow->source->syncing == 0);
	}
}

START_TEST(truncations_take_turns_with_the_fetches_of_other_partitions)
{
	rewinds_take_turns(false);
}
END_TEST

START_TEST(so_do_skips_to_the_leaders_start)
{
	rewinds_take_turns(true);
}
END_TEST

START_TEST(a_new_leader_epoch_discards_a_deferred_truncation)
{
	defer_many(false);
	partition_is(2, 0, 1, both, 2, true);
	partition_is(2, 1, 2, only_2, 1, true);
	rk_timers_run(&b.timers, ++b.w.now_ms);
	ck_assert(core_end(part("many", 0)) == 2 && core_end(part("many", 1)) == 2 && core_end(part("many", 2)) == 1);
}
END_TEST

/* Node 2 leads for a while, and nobody hears of what it takes: a batch of so many records, and one of more when that is
 * not 0. */
static void
unheard(int32_t records, int32_t more)
{
	partition_is(1, 0, 2, both, 2, true);
	put(other("t", 0), batch_of(records, b.w.wall_ms));
	if (more > 0)
		put(other("t", 0), batch_of(more, b.w.wall_ms));
	other_settle();
}

START_TEST(epochs_that_only_one_side_knows_are_walked_back)
{
	/* 1 writes in epochs 0 and 2 alone, 2 in epoch 1 alone. */
	put(part("t", 0), batch_of(2, b.w.wall_ms));
	flow();
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	unheard(3, 0);
	partition_is(1, 0, 1, both, 2, true);
	put(part("t", 0), batch_of(1, b.w.wall_ms));
	flow();
	both_pass(100);
	same(0);
	ck_assert_int_eq(core_end(other("t", 0)), 8);
}
END_TEST

START_TEST(later_epochs_alone_are_cut_off_though_the_leader_has_as_many)
{
	put(part("t", 0), batch_of(7, b.w.wall_ms)); /* of epoch 0, and nobody hears of it */
	settle();
	unheard(3, 4); /* likewise of epoch 1 */
	ck_assert_int_eq(core_end(other("t", 0)), 7);
	partition_is(1, 0, 1, both, 2, true);
	flow();
	both_pass(200);
	same(0);
	ck_assert_int_eq(part("t", 0)->high, 7);
}
END_TEST

START_TEST(who_cut_its_log_hears_the_high_watermark_although_it_does_not_move)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	unheard(2, 0);
	partition_is(1, 0, 1, both, 2, true);
	other("t", 0)->high = 0; /* as after a power cut */
	flow();
	both_pass(1000);
	same(0);
	ck_assert_int_eq(other("t", 0)->high, 5);
}
END_TEST

START_TEST(a_cut_below_the_high_watermark_is_made_and_said)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	both_pass(600);
	ck_assert_int_eq(other("t", 0)->high, 5);
	/* Node 1 has lost its records, and leads all the same. */
	partition_is(1, 0, 2, both, 2, true);
	part("t", 0)->high = 2;
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, 0), RK_OK);
	part("t", 0)->high = 0;
	partition_is(1, 0, 1, both, 2, true);
	put(part("t", 0), batch_of(2, b.w.wall_ms));
	flow();
	both_pass(300);
	same(0);
	ck_assert_int_eq(core_end(other("t", 0)), 2);
	ck_assert_int_le(other("t", 0)->high, 2);
}
END_TEST

/* Node 1 has lost its records, and leads all the same. */
static void
lose_all(void)
{
	partition_is(1, 0, 2, both, 2, true);
	part("t", 0)->high = 0;
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, 0), RK_OK);
	partition_is(1, 0, 1, both, 2, true);
	put(part("t", 0), batch_of(2, b.w.wall_ms));
}

static void
cool(struct broker *of, struct core_partition *p)
{
	while (!st_log_cool(p->log))
		ck_assert_uint_gt(posix_pump(&of->w), 0);
}

START_TEST(a_cut_below_the_start_that_cannot_be_made_now_is_made_later)
{
	struct core_partition *p = other("t", 0);
	int64_t low;

	put(part("t", 0), batch_of(5, b.w.wall_ms));
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	both_pass(600);
	ck_assert_int_eq(core_delete_records(part("t", 0), 5, &low), RK_OK);
	both_pass(200);
	ck_assert_int_eq(core_start(p), 5);
	lose_all();
	cool(&o, p);
	o.w.no_descriptor = true;
	flow();
	ck_assert_int_eq(p->follow->state, CORE_PAUSED);
	core_touch(p); /* it is looked at, whoever asked for it */
	other_settle();
	ck_assert_int_eq(p->high, 10);
	o.w.no_descriptor = false;
	both_pass(1500);
	same(0);
	ck_assert_int_eq(core_end(p), 2);
	ck_assert_int_eq(p->high, 2);
}
END_TEST

START_TEST(a_follower_cut_inside_a_hole_copies_what_its_leader_has_there)
{
	struct core_partition *p = other("t", 0);

	put(part("t", 0), batch_of(9, b.w.wall_ms));
	flow();
	put(part("t", 0), batch_of(3, b.w.wall_ms)); /* compacted away at node 2, for what node 1 has lost since */
	settle();
	struct rk_str last = batch_of(4, b.w.wall_ms);
	kp_batch_set_base((uint8_t *)(uintptr_t)last.at, 15);
	ck_assert_int_eq(st_log_append_as_is(p->log, (const uint8_t *)last.at, (uint32_t)last.len, 0), RK_OK);
	p->high = 19;
	partition_is(1, 0, 1, both, 2, true);
	carry(&o), carry(&o);
	ck_assert(core_end(p) == 9 && p->high == 9);
	flow();
	both_pass(600);
	same(0);
	ck_assert(core_end(p) == 12 && p->high == 12);
	cool(&o, p);
	ck_assert_int_gt(st_log_bytes(p->log), 0);
	ck_assert(!st_log_broken(p->log));
}
END_TEST

START_TEST(a_log_that_cannot_begin_anew_now_has_no_more_committed_than_before)
{
	struct core_partition *p = other("t", 0);
	int64_t low;

	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	carry(&o);
	other_settle();
	ck_assert(core_end(p) == 5 && p->high == 0); /* it has not heard that they are committed */
	partition_is(1, 0, 1, only_1, 1, false);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	part("t", 0)->high = 10;
	ck_assert_int_eq(core_delete_records(part("t", 0), 10, &low), RK_OK);
	cool(&o, p);
	o.w.no_descriptor = true;
	flow();
	ck_assert_int_eq(p->follow->state, CORE_PAUSED);
	ck_assert(core_end(p) == 5 && p->high == 0);
	o.w.no_descriptor = false;
	both_pass(1500);
	ck_assert(core_start(p) == 10 && p->high == 10);
}
END_TEST

START_TEST(a_failed_checkpoint_after_a_skip_takes_the_follower_offline)
{
	struct core_partition *p = other("t", 0);
	int64_t low;

	partition_is(1, 0, 1, only_1, 1, false);
	broker_is(2, true);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	ck_assert_int_eq(core_delete_records(part("t", 0), 5, &low), RK_OK);
	p->topic->rules.tiered = true; /* such a log saves its start at once */
	o.w.fail_on = "rookery-manifest";
	o.w.fail_with = RK_KAFKA_STORAGE_ERROR;
	o.w.fail_write_after = 0;
	flow();
	both_pass(1500);
	ck_assert_int_eq(o.w.fail_write_after, -1);
	ck_assert(core_broken(p) && p->follow->source == NULL);
}
END_TEST

START_TEST(a_follower_that_comes_late_starts_where_the_leaders_log_does)
{
	int64_t low;

	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, only_1, 1);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	ck_assert_int_eq(core_delete_records(part("t", 0), 5, &low), RK_OK);
	replicas_are(1, 0, both, 2);
	flow();
	both_pass(1500);
	ck_assert_int_eq(core_start(other("t", 0)), 5);
	ck_assert_int_eq(core_end(other("t", 0)), 10);
	same(0);
	ck_assert(proposes(part("t", 0), 2));
}
END_TEST

START_TEST(a_follower_that_comes_late_takes_the_batch_that_the_start_lies_in)
{
	int64_t low;

	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, only_1, 1);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	ck_assert_int_eq(core_delete_records(part("t", 0), 7, &low), RK_OK);
	replicas_are(1, 0, both, 2);
	flow();
	both_pass(1500);
	ck_assert_int_eq(core_start(other("t", 0)), 7);
	ck_assert_int_eq(core_end(other("t", 0)), 10);
	same(0);
}
END_TEST

START_TEST(a_replica_that_is_moved_away_delays_no_commit)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, only_1, 1);
	ck_assert_ptr_null(core_partition(core_topic_named(o.core, rk_lit("t")), 0));
	put(part("t", 0), batch_of(1, b.w.wall_ms));
	flow();
	ck_assert_int_eq(part("t", 0)->high, 6);
}
END_TEST

static int lows;

static void
heard_low(struct core_wait *w, enum rk_err err)
{
	(void)w;
	ck_assert_int_eq(err, RK_OK);
	lows++;
}

START_TEST(deleted_records_go_at_the_follower_too)
{
	int64_t low;

	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	both_pass(600);
	ck_assert_int_eq(core_delete_records(part("t", 0), 4, &low), RK_OK);
	ck_assert_int_eq(low, 0);
	struct core_wait w = {.need = 4, .wake = heard_low};
	ck_assert(core_wait_low(part("t", 0), &w));
	both_pass(200);
	ck_assert_int_eq(core_start(other("t", 0)), 4);
	ck_assert_int_eq(core_low(part("t", 0)), 4);
	ck_assert_int_eq(lows, 1);
	other_crash(); /* what the leader was told is on the follower's disk */
	ck_assert_int_eq(core_start(other("t", 0)), 4);
}
END_TEST

/* The follower restarts with a log that starts at 5, but without a checkpoint that says so. */
static void
crash_before_start_checkpoint(void)
{
	char path[PATH_MAX];
	int64_t low;

	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, only_1, 1);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	ck_assert_int_eq(core_delete_records(part("t", 0), 5, &low), RK_OK);
	replicas_are(1, 0, both, 2);
	flow();
	both_pass(1500); /* its first segment begins at 5 */
	snprintf(path, sizeof path, "%s/log-start-offset-checkpoint", o.path);
	ck_assert(unlink(path) == 0 || errno == ENOENT);
	remove_manifest(o.path);
	other_crash();
	ck_assert_int_eq(core_start(other("t", 0)), 5);
	ck_assert_int_eq(st_log_start_kept(other("t", 0)->log), 0);
}

START_TEST(a_start_that_only_the_segments_tell_after_a_crash_is_noted_at_once)
{
	crash_before_start_checkpoint();
	flow();
	both_pass(1500);
	ck_assert_int_eq(st_log_start_kept(other("t", 0)->log), 5);
}
END_TEST

START_TEST(a_start_that_is_checkpointed_during_a_fetch_is_reported)
{
	crash_before_start_checkpoint();
	ck_assert_int_eq(st_dir_save(b.dir), RK_OK);
	other_settle();
	other("t", 0)->follow->status.tail_epoch = other("t", 0)->leader_epoch; /* so that the first request is a fetch */
	send_fetch(&o);
	struct core_set *s = part("t", 0)->set;
	const struct core_follower *f = core_set_find(s, 2);
	ck_assert(f->start == 0 && f->start < core_set_facts(s).kept_start);
	ck_assert_int_eq(st_dir_save(o.dir), RK_OK); /* as the truncation of another log does */
	flow();
	ck_assert_int_eq(f->start, 5);
	ck_assert(f->end == core_end(s->partition) && f->start == core_set_facts(s).kept_start);
}
END_TEST

START_TEST(a_follower_that_crashes_goes_on_from_what_it_kept)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	other_crash();
	put(part("t", 0), batch_of(2, b.w.wall_ms));
	flow();
	both_pass(200);
	same(0);
	ck_assert_int_eq(part("t", 0)->high, 7);
}
END_TEST

START_TEST(sessions_that_end_at_once_still_reach_every_partition)
{
	enum { PARTITIONS = 600 };
	struct core_source *s = core_sources_walk(o.core, NULL);
	struct kp_fetch_req q;
	struct rk_arena a;

	topic_of("many", 2, PARTITIONS, both, 2);
	rk_arena_init(&a, 1 << 20);
	s->busy = false;
	for (int i = 0; i < 3; i++) {
		core_source_fetch(s, 1, &a, &q);
		ck_assert(!core_source_fetched(s, RK_FETCH_SESSION_ID_NOT_FOUND, NULL));
	}
	for (int32_t i = 0; i < PARTITIONS; i++)
		ck_assert_int_eq(other("many", i)->follow->told_epoch, other("many", i)->leader_epoch);
	rk_arena_free(&a);
}
END_TEST

START_TEST(a_leader_without_its_session_is_named_everything_anew)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	core_feed_sessions_wake_all(b.core);
	flow();
	for (int i = 0; i < 2; i++) { /* the leader forgets all sessions */
		core_feed_sessions_wake_all(b.core);
		carry(&o);
	}
	both_pass(600);
	put(part("t", 1), batch_of(1, b.w.wall_ms));
	flow();
	ck_assert_int_eq(part("t", 1)->high, 1);
}
END_TEST

/* Builds node 2's next fetch from node 1, and compares how many topics it names and forgets. */
static void
next_fetch_has(struct core_source *s, int32_t names, int32_t forgets)
{
	struct kp_fetch_req q;
	struct rk_arena a;

	rk_arena_init(&a, 1 << 20);
	s->busy = false;
	core_source_fetch(s, 1, &a, &q);
	ck_assert_int_eq(q.topics.len, names);
	ck_assert_int_eq(q.forgotten_topics_data.len, forgets);
	rk_arena_free(&a);
}

START_TEST(a_partition_that_resumes_and_then_moves_leaves_the_session)
{
	struct core_partition *p = other("t", 0);
	struct core_source *s = p->follow->source;

	core_follow_pause(p->follow, RK_NOT_LEADER_OR_FOLLOWER);
	core_follow_start(p->follow);
	core_follow_take(p, &(struct kp_partition_record){ .leader = -1 });
	next_fetch_has(s, 0, 1);
}
END_TEST

START_TEST(a_partition_that_moves_and_returns_is_not_forgotten)
{
	struct core_partition *p = other("t", 0);
	struct core_source *s = p->follow->source;

	core_follow_take(p, &(struct kp_partition_record){ .leader = -1 });
	core_follow_take(p, &(struct kp_partition_record){ .leader = 1 });
	next_fetch_has(s, 1, 0);
}
END_TEST

START_TEST(an_error_sets_aside_its_partition_alone)
{
	/* Node 2 knows of an epoch that node 1 does not: its own partition waits, the other goes on. */
	struct core_partition *p = other("t", 0);

	p->leader_epoch++; /* as if it had heard it first */
	core_follow_take(p, &(struct kp_partition_record){ .leader = 1 });
	flow();
	both_pass(1000);
	ck_assert_uint_ge(p->follow->tries, 2);
	put(part("t", 1), batch_of(3, b.w.wall_ms));
	flow();
	ck_assert_int_eq(part("t", 1)->high, 3);
	p->leader_epoch--;
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	both_pass(2000);
	ck_assert_int_eq(part("t", 0)->high, 3);
}
END_TEST

START_TEST(a_damaged_batch_is_not_copied)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	settle();
	struct core_partition *p = other("t", 0);
	struct rk_str good = all_of(part("t", 0));
	uint8_t *bad = rk_arena_raw(&b.arena, (size_t)good.len);
	memcpy(bad, good.at, (size_t)good.len);
	bad[good.len - 1] ^= 1;
	struct kp_fetch_res_responses_partitions a = {.high_watermark = 3,
	    .diverging_epoch = {-1, -1},
	    .records = {.at = bad, .len = good.len}};
	core_follow_answer(p->follow, &a);
	ck_assert_int_eq(core_end(p), 0);
	ck_assert_int_eq(p->follow->state, CORE_PAUSED);
	both_pass(300);
	same(0);
}
END_TEST

static void
count_old_format(void *count, enum rk_level level, const char *line)
{
	*(int *)count += level == RK_ERROR && strstr(line, "before Kafka 0.11") != NULL;
	ck_assert(strstr(line, "damaged") == NULL && strstr(line, "corrupt") == NULL);
}

START_TEST(old_messages_from_a_leader_are_named_and_not_copied)
{
	static int lines;
	struct core_partition *p = other("t", 0);
	uint8_t m[200];

	rk_say_to(count_old_format, &lines, RK_TRACE);
	for (int i = 0; i < 4; i++) { /* of both formats, shorter and longer than a batch's header */
		struct kp_fetch_res_responses_partitions a = {.high_watermark = 1, .diverging_epoch = {-1, -1},
		    .records = {.at = m, .len = (int32_t)old_message_put(m, 0, (uint8_t)(i % 2), -1, i / 2 * 100)}};
		both_pass(20000);
		core_follow_answer(p->follow, &a);
		ck_assert(core_end(p) == 0 && p->high == 0 && p->follow->state == CORE_PAUSED);
		ck_assert_int_eq(lines, i + 1);
	}
}
END_TEST

START_TEST(producers_are_known_to_the_next_leader)
{
	put(part("t", 0), batch_from(77, 0, 0));
	put(part("t", 0), batch_from(77, 0, 1));
	flow();
	partition_is(1, 0, 2, both, 2, true);
	struct core_append again = put(other("t", 0), batch_from(77, 0, 1));
	ck_assert_int_eq(again.err, RK_OK);
	ck_assert_int_eq(again.base_offset, 1);
	ck_assert_int_eq(put(other("t", 0), batch_from(77, 0, 2)).base_offset, 2);
}
END_TEST

START_TEST(a_leader_alone_takes_over_and_the_other_comes_back)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	flow();
	partition_is(1, 0, 2, only_2, 1, true);
	put(other("t", 0), batch_of(2, b.w.wall_ms));
	other_settle();
	ck_assert_int_eq(other("t", 0)->high >= 3, 1);
	flow();
	both_pass(200);
	same(0);
	ck_assert(proposes(other("t", 0), 1));
}
END_TEST

/* As after a rollback of the metadata, node 2 has led in the epoch of node 1, which has so many records of it. */
static void
reuse_epoch(int32_t shared, int32_t own)
{
	if (shared > 0) {
		put(part("t", 0), batch_of(shared, b.w.wall_ms));
		flow();
		partition_is(1, 0, 1, both, 2, true);
		flow();
	}
	struct rk_str batch = batch_of(1, b.w.wall_ms + 7);
	struct st_appended appended;
	struct st_log *log;
	ck_assert_int_eq(core_log_for_write(other("t", 0), &log), RK_OK);
	ck_assert_int_eq(st_log_append(log, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, part("t", 0)->leader_epoch, 0,
	    &appended), RK_OK);
	other_stop();
	for (int32_t i = 0; i < own; i++)
		put(part("t", 0), batch_of(1, b.w.wall_ms));
	other_start();
	both_pass(1500);
	put(part("t", 0), batch_of(1, b.w.wall_ms));
	both_pass(1500);
	same(0);
	ck_assert_int_eq(other("t", 0)->high, shared + own + 1);
}

START_TEST(a_reused_epoch_is_a_fork)
{
	reuse_epoch(2, 1);
}
END_TEST

START_TEST(so_is_a_reused_first_epoch)
{
	reuse_epoch(0, 2);
}
END_TEST

START_TEST(so_is_one_that_the_leader_has_not_written_yet)
{
	reuse_epoch(2, 0);
}
END_TEST

START_TEST(a_damaged_epoch_checkpoint_causes_no_raise)
{
	char path[PATH_MAX];

	put(part("t", 0), batch_of(3, b.w.wall_ms));
	flow();
	partition_is(1, 0, 2, only_2, 1, true);
	other_stop();
	snprintf(path, sizeof path, "%s/t-0/leader-epoch-checkpoint", o.path);
	FILE *f = fopen(path, "w");
	ck_assert(f != NULL && fputs("0\n1\n80 0\n", f) >= 0 && fclose(f) == 0);
	other_start();
	ck_assert_int_eq(put(other("t", 0), batch_of(1, b.w.wall_ms)).err, RK_OK);
	ck_assert_int_eq(other("t", 0)->status.min_epoch, 0);
}
END_TEST

/* Offset 5 differs, and node 2's checkpoint hides that its batch is of a later epoch. */
static void
diverge_behind_wrong_checkpoint(bool epoch_has_one_batch)
{
	char path[PATH_MAX];

	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	both_pass(600);
	other_stop();
	put(part("t", 0), batch_of(1, b.w.wall_ms + 7));
	settle();
	partition_is(1, 0, 2, both, 2, true);
	other_start();
	put(other("t", 0), batch_of(1, b.w.wall_ms));
	if (epoch_has_one_batch)
		partition_is(1, 0, 2, both, 2, true);
	put(other("t", 0), batch_of(1, b.w.wall_ms));
	int32_t last_epoch = other("t", 0)->leader_epoch;
	other_settle();
	other_stop();
	snprintf(path, sizeof path, "%s/t-0/leader-epoch-checkpoint", o.path);
	FILE *f = fopen(path, "w");
	ck_assert(f != NULL && fprintf(f, "0\n2\n0 0\n%d 6\n", last_epoch) > 0 && fclose(f) == 0);
	partition_is(1, 0, 1, both, 2, true);
	other_start();
	both_pass(1500);
	same(0);
}

START_TEST(a_divergent_batch_goes_if_its_epoch_is_listed_too_late)
{
	diverge_behind_wrong_checkpoint(false);
}
END_TEST

START_TEST(a_divergent_batch_goes_if_its_epoch_is_not_listed)
{
	diverge_behind_wrong_checkpoint(true);
}
END_TEST

START_TEST(replicas_cost_less_than_two_kibibytes)
{
	size_t leader = sizeof(struct core_partition) + sizeof(struct core_set)
			+ 2 * (sizeof(struct core_follower) + sizeof(struct core_feed));
	size_t follower = sizeof(struct core_partition) + sizeof(struct core_follow);

	ck_assert_uint_le(leader, 1024);
	ck_assert_uint_le(follower, 512);
}
END_TEST

/* Node 2 stopped in a directory as Apache Kafka leaves it: where its logs begin is seen in their folders. */
START_TEST(a_folder_that_cannot_be_listed_stops_no_source)
{
	char path[PATH_MAX];

	topic_of("u", 2, 5, both, 2);
	for (int32_t i = 0; i < 5; i++)
		put(part("u", i), batch_of(3, b.w.wall_ms));
	both_pass(1200);
	ck_assert_int_eq(core_end(other("u", 4)), 3);
	other_stop();
	snprintf(path, sizeof path, "%s/log-start-offset-checkpoint", o.path);
	ck_assert_int_eq(remove(path), 0);
	remove_manifest(o.path);
	o.w.fail_list = "u-1";
	other_start();
	flow();
	ck_assert(st_dir_failed(o.dir));
	for (int32_t i = 1; i < 5; i++) /* what was opened since is in a directory that has failed */
		ck_assert_ptr_null(other("u", i)->follow->source);
	both_pass(1000);
}
END_TEST

START_TEST(who_cannot_read_its_epochs_now_does_not_pass_for_one_without)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	both_pass(600);
	unheard(3, 0);
	other_stop();
	partition_is(1, 0, 1, both, 2, true);
	put(part("t", 0), batch_of(3, b.w.wall_ms + 7)); /* as many, and others */
	settle();
	other_start();
	o.w.no_descriptor = true;
	flow();
	ck_assert_int_eq(other("t", 0)->follow->state, CORE_PAUSED);
	o.w.no_descriptor = false;
	both_pass(1500);
	same(0);
	ck_assert_int_eq(other("t", 0)->high, 8);
}
END_TEST

START_TEST(a_leader_that_cannot_read_its_epochs_now_has_nobody_cut_its_log)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	flow();
	both_pass(600);
	partition_is(1, 0, 1, both, 2, true);
	cool(&b, part("t", 0));
	b.w.no_descriptor = true;
	struct kp_fetch_res_responses_partitions a = fetch_as(2, 1, 0, 5, 1, 0);
	ck_assert_int_eq(a.diverging_epoch.end_offset, -1);
	ck_assert_int_eq(a.error_code, rk_err_wire(RK_KAFKA_STORAGE_ERROR));
	b.w.no_descriptor = false;
	a = fetch_as(2, 1, 0, 5, 1, 0);
	ck_assert(a.error_code == 0 && a.diverging_epoch.end_offset == -1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {what_the_leader_takes_its_follower_has,
	    the_target_of_a_cancelled_move_copies_only_while_it_is_electable,
	    commits_and_deletions_do_not_wait_for_an_abandoned_target,
	    an_acknowledgement_waits_for_the_followers_disk, with_write_caching_nobody_waits_for_a_disk,
	    a_leader_that_becomes_a_follower_tells_only_of_what_its_disk_has,
	    an_idle_source_names_nothing, who_registers_anew_has_what_it_does_not_name, a_thousand_batches_arrive_in_order,
	    the_current_session_corrects_a_late_fetch_of_an_abandoned_one,
	    the_log_start_of_an_ignored_response_is_sent_again,
	    a_long_answer_is_taken_in_part_by_part, who_leads_meanwhile_takes_in_no_more_of_an_answer,
	    a_new_leader_goes_on_where_the_old_one_was, a_gap_right_after_a_takeover_is_no_broken_sequence,
	    records_that_nobody_else_had_are_cut_off, a_divergent_batch_goes_if_its_epoch_is_listed_too_late,
	    a_divergent_batch_goes_if_its_epoch_is_not_listed,
	    truncations_take_turns_with_the_fetches_of_other_partitions, so_do_skips_to_the_leaders_start,
	    a_new_leader_epoch_discards_a_deferred_truncation,
	    epochs_that_only_one_side_knows_are_walked_back,
	    later_epochs_alone_are_cut_off_though_the_leader_has_as_many,
	    who_cut_its_log_hears_the_high_watermark_although_it_does_not_move,
	    a_cut_below_the_high_watermark_is_made_and_said,
	    a_cut_below_the_start_that_cannot_be_made_now_is_made_later,
	    a_follower_cut_inside_a_hole_copies_what_its_leader_has_there,
	    a_log_that_cannot_begin_anew_now_has_no_more_committed_than_before,
	    a_follower_that_comes_late_starts_where_the_leaders_log_does,
	    a_follower_that_comes_late_takes_the_batch_that_the_start_lies_in,
	    a_replica_that_is_moved_away_delays_no_commit, deleted_records_go_at_the_follower_too,
	    a_start_that_only_the_segments_tell_after_a_crash_is_noted_at_once,
	    a_start_that_is_checkpointed_during_a_fetch_is_reported,
	    a_follower_that_crashes_goes_on_from_what_it_kept,
	    sessions_that_end_at_once_still_reach_every_partition,
	    a_leader_without_its_session_is_named_everything_anew, an_error_sets_aside_its_partition_alone,
	    a_damaged_batch_is_not_copied, old_messages_from_a_leader_are_named_and_not_copied,
	    a_follower_that_diverged_below_the_leaders_start_catches_up, so_does_one_that_ends_at_that_start,
	    records_that_the_leader_cannot_compare_leave_no_producer_state,
	    a_returning_follower_keeps_the_producers_of_committed_records,
	    a_returning_follower_needs_no_right_to_list_offsets,
	    a_follower_lists_its_offsets_only_for_the_debugging_replica,
	    a_partition_that_resumes_and_then_moves_leaves_the_session, a_partition_that_moves_and_returns_is_not_forgotten,
	    producers_are_known_to_the_next_leader, the_log_start_of_a_dropped_branch_hides_no_records,
	    an_empty_log_beyond_the_leaders_end_hides_no_records, an_empty_log_at_the_leaders_end_hides_no_records,
		a_remote_range_without_epochs_hides_no_records, nor_does_one_beyond_the_leaders_end,
	    an_in_sync_follower_keeps_its_committed_offsets,
	    an_eligible_snapshot_of_a_dropped_branch_hides_no_records, without_a_drop_an_eligible_replica_keeps_its_start,
	    a_leader_alone_takes_over_and_the_other_comes_back, a_folder_that_cannot_be_listed_stops_no_source,
	    who_cannot_read_its_epochs_now_does_not_pass_for_one_without,
	    a_leader_that_cannot_read_its_epochs_now_has_nobody_cut_its_log,
	    a_damaged_epoch_checkpoint_causes_no_raise,
	    a_reused_epoch_is_a_fork, so_is_a_reused_first_epoch, so_is_one_that_the_leader_has_not_written_yet,
	    replicas_cost_less_than_two_kibibytes, a_follower_forgets_transactions_below_its_high_watermark,
	    a_follower_closes_a_deleted_transaction_that_its_leader_never_knew,
	    a_follower_keeps_a_transaction_that_has_records_or_is_open_at_its_leader,
	    a_failed_checkpoint_after_a_skip_takes_the_follower_offline};

	return broker_claims("core_follow", all, rk_countof(all), begin, pair_end);
}
