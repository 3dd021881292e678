/* t_replica.c - claims about a leader: what it believes of the others, what it tells them, what it asks for. */
#include "protocol/gen/delete_records.h"
#include "src/core/broker.h"
#include "src/core/inside.h"
#include "tests/core/replica_help.h"

static const int32_t three[] = {1, 2, 3}, pair[] = {1, 2}, only[] = {1};
static uint32_t wishes;

static void
wished(void *arg)
{
	(void)arg;
	wishes++;
}

static void
begin(void)
{
	pair_begin();
	topic_of("t", 1, 1, three, 3);
	core_isr_listen(b.core, wished, NULL);
	wishes = 0;
}

static struct core_follower *
of(int32_t id)
{
	return core_set_find(part("t", 0)->set, id);
}

static struct core_isr_wish
take(void)
{
	struct core_isr_wish *w;

	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &w), 1);
	return w[0];
}

static void
answer(enum rk_err err, int32_t partition_epoch)
{
	struct rk_uuid id;

	memset(id.id, 1, 16);
	core_isr_answer(b.core, id, 0, err, partition_epoch);
	core_isr_done(b.core);
}

START_TEST(the_high_watermark_is_the_least_of_the_isr)
{
	struct core_partition *p = part("t", 0);

	put(p, batch_of(10, b.w.wall_ms));
	settle();
	ck_assert_int_eq(p->high, 0);
	fetch_as(2, 1, 0, 10, 0, 0);
	ck_assert_int_eq(p->high, 0);
	fetch_as(3, 1, 0, 4, 0, 0);
	ck_assert_int_eq(p->high, 4);
	fetch_as(3, 1, 0, 2, 0, 0); /* it has lost something: what was promised stays */
	ck_assert_int_eq(p->high, 4);
	fetch_as(3, 1, 0, 10, 0, 0);
	ck_assert_int_eq(p->high, 10);
}
END_TEST

START_TEST(a_follower_reads_to_the_end_a_consumer_to_the_high_watermark)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	struct kp_fetch_res_responses_partitions a = fetch_as(2, 1, 0, 0, 0, -1);
	ck_assert_int_eq(a.error_code, 0);
	ck_assert_int_gt(a.records.len, 0);
	ck_assert_int_eq(a.high_watermark, 0);
}
END_TEST

START_TEST(who_is_no_replica_or_knows_another_epoch_is_told_so)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	ck_assert_int_eq(fetch_as(7, 1, 0, 0, 0, -1).error_code, rk_err_wire(RK_UNKNOWN_LEADER_EPOCH));
	ck_assert_int_eq(fetch_as(7, 1, 0, 0, -1, -1).error_code, rk_err_wire(RK_NOT_LEADER_OR_FOLLOWER));
	ck_assert_int_eq(fetch_as(2, 1, 0, 0, 1, -1).error_code, rk_err_wire(RK_UNKNOWN_LEADER_EPOCH));
	partition_is(1, 0, 1, three, 3, true);
	ck_assert_int_eq(fetch_as(2, 1, 0, 0, 0, -1).error_code, rk_err_wire(RK_FENCED_LEADER_EPOCH));
	ck_assert_int_eq(fetch_as(2, 1, 0, 9, 1, -1).error_code, rk_err_wire(RK_OFFSET_OUT_OF_RANGE));
	ck_assert_int_eq(fetch_as(2, 9, 0, 0, 0, -1).error_code, rk_err_wire(RK_UNKNOWN_TOPIC_ID));
	ck_assert_int_eq(of(2)->end, -1); /* none of that says what it has */
}
END_TEST

START_TEST(a_log_that_went_another_way_is_told_where)
{
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	partition_is(1, 0, 1, three, 3, true);
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	struct kp_fetch_res_responses_partitions a = fetch_as(2, 1, 0, 5, 1, 0);
	ck_assert_int_eq(a.error_code, 0);
	ck_assert_int_eq(a.diverging_epoch.epoch, 0);
	ck_assert_int_eq(a.diverging_epoch.end_offset, 3);
	ck_assert_int_eq(a.records.len, -1);
	ck_assert_int_eq(of(2)->end, -1);
	ck_assert_int_gt(fetch_as(2, 1, 0, 3, 1, 0).records.len, 0);
	ck_assert_int_eq(of(2)->end, 3);
}
END_TEST

START_TEST(below_min_insync_replicas_nothing_is_taken_and_nothing_moves)
{
	struct core_partition *p = part("t", 0);

	config_is("t", "min.insync.replicas", "2");
	put(p, batch_of(3, b.w.wall_ms));
	settle();
	fetch_as(2, 1, 0, 3, 0, 0);
	partition_is(1, 0, 1, only, 1, false);
	ck_assert_int_eq(p->high, 0);
	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_NOT_ENOUGH_REPLICAS);
	partition_is(1, 0, 1, pair, 2, false);
	ck_assert_int_eq(p->high, 3);
	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_OK);
}
END_TEST

START_TEST(who_lags_leaves_and_who_has_caught_up_joins)
{
	struct core_partition *p = part("t", 0);

	put(p, batch_of(3, b.w.wall_ms));
	settle();
	fetch_as(2, 1, 0, 3, 0, 0);
	pass(b.core->conf->replica_lag_time_max_ms / 2 + 1);
	fetch_as(2, 1, 0, 3, 0, 0);
	ck_assert_uint_eq(wishes, 0);
	pass(b.core->conf->replica_lag_time_max_ms);
	ck_assert_uint_ge(wishes, 1);
	struct core_isr_wish w = take();
	ck_assert_int_eq(w.members, 2); /* 1 and 2: 3 never fetched */
	ck_assert_int_eq(w.member[1].id, 2);
	ck_assert_int_eq(p->high, 0); /* until the controller agrees it counts */
	answer(RK_OK, p->partition_epoch + 1);
	ck_assert_int_eq(p->high, 0);
	partition_is(1, 0, 1, pair, 2, false);
	ck_assert_int_eq(p->high, 3);
	ck_assert_uint_eq(b.core->isr_shrinks, 1);
	fetch_as(3, 1, 0, 2, 0, 0); /* not there yet */
	settle();
	struct core_isr_wish *none;
	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &none), 0);
	fetch_as(3, 1, 0, 3, 0, 0);
	w = take();
	ck_assert_int_eq(w.members, 3);
	ck_assert_int_eq(w.member[2].epoch, 103);
	answer(RK_OK, p->partition_epoch + 1);
	partition_is(1, 0, 1, three, 3, false);
	ck_assert_uint_eq(b.core->isr_expands, 1);
}
END_TEST

/* Broker 3 has the directory of its replica, and with count 2 another one; with 1 only the other. */
static void
dirs_of_3(int64_t epoch, int32_t count)
{
	struct rk_uuid dir[] = {{{99}}, {{8 + 3}}};
	struct kp_register_broker_record r;

	kp_defaults(&kp_register_broker_record_d, &r);
	r.broker_id = 3;
	r.broker_epoch = epoch;
	r.fenced = false;
	r.log_dirs.at = dir;
	r.log_dirs.len = count;
	committed(KP_REGISTER_BROKER_RECORD, &r);
}

START_TEST(whose_directory_has_failed_is_not_waited_for_until_it_starts_again)
{
	struct core_partition *p = part("t", 0);

	replicas_are(1, 0, three, 3);
	dirs_of_3(103, 2);
	put(p, batch_of(3, b.w.wall_ms));
	settle();
	fetch_as(2, 1, 0, 3, p->leader_epoch, p->leader_epoch);
	fetch_as(3, 1, 0, 3, p->leader_epoch, p->leader_epoch);
	ck_assert_int_eq(p->high, 3);
	partition_is(1, 0, 1, pair, 2, false); /* in the controller's order */
	dirs_of_3(103, 1);
	ck_assert(!proposes(p, 3));
	put(p, batch_of(2, b.w.wall_ms));
	settle();
	fetch_as(2, 1, 0, 5, p->leader_epoch, p->leader_epoch);
	ck_assert_int_eq(p->high, 5);
	dirs_of_3(200, 1);
	ck_assert_int_eq(core_set_fetched(p, 3, 200, 5, 0, 0), RK_OK);
	ck_assert(proposes(p, 3));
}
END_TEST

START_TEST(until_the_controller_has_answered_both_isrs_count)
{
	struct core_partition *p = part("t", 0);

	partition_is(1, 0, 1, pair, 2, false);
	fetch_as(2, 1, 0, 0, 0, -1);
	fetch_as(3, 1, 0, 0, 0, -1);
	take(); /* 3 is to join */
	put(p, batch_of(3, b.w.wall_ms));
	settle();
	fetch_as(2, 1, 0, 3, 0, 0);
	ck_assert_int_eq(p->high, 0);
	answer(RK_INVALID_UPDATE_VERSION, 0); /* who knows: an earlier request may have been heard */
	pass(b.core->conf->replica_lag_time_max_ms * 2);
	fetch_as(2, 1, 0, 3, 0, 0);
	ck_assert_int_eq(p->high, 0);
	partition_is(1, 0, 1, pair, 2, false); /* the metadata tells: it has not */
	ck_assert_int_eq(p->high, 3);
}
END_TEST

START_TEST(a_fenced_broker_or_another_incarnation_does_not_join)
{
	struct core_isr_wish *none;

	partition_is(1, 0, 1, pair, 2, false);
	broker_is(3, true);
	fetch_as(3, 1, 0, 0, 0, -1);
	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &none), 0);
	broker_is(3, false); /* its fetch is not long ago */
	ck_assert_int_eq(take().members, 3);
	answer(RK_INELIGIBLE_REPLICA, 0);
	ck_assert_int_eq(take().members, 2);
	answer(RK_OK, part("t", 0)->partition_epoch + 1);
	partition_is(1, 0, 1, pair, 2, false);
	ck_assert(!proposes(part("t", 0), 3));
	pass(600); /* and later once more */
	ck_assert_int_eq(take().members, 3);
}
END_TEST

START_TEST(a_broker_that_died_is_told_of_until_its_session_would_end)
{
	ck_assert(!core_broker_lingers(b.core, 3));
	broker_is(3, true);
	ck_assert(core_broker_lingers(b.core, 3));
	broker_is(3, true); /* it registers again, and is not ready yet */
	pass(b.core->conf->broker_session_timeout_ms - 1);
	ck_assert(core_broker_lingers(b.core, 3));
	broker_is(3, false);
	ck_assert(!core_broker_lingers(b.core, 3)); /* it is there */
	broker_is(3, true);
	pass(b.core->conf->broker_session_timeout_ms);
	ck_assert(!core_broker_lingers(b.core, 3));
	ck_assert(!core_broker_lingers(b.core, 1));
	broker_is(1, true);
	pass(b.core->conf->broker_session_timeout_ms);
	ck_assert(core_broker_lingers(b.core, 1)); /* this node */
	broker_is(9, true); /* that is new */
	ck_assert(!core_broker_lingers(b.core, 9) && !core_broker_lingers(b.core, 10));
}
END_TEST

/* Appends a record that broker 2 copies, and broker 3 does not. True if it is committed. */
static bool
commits_without_3(void)
{
	struct core_partition *p = part("t", 0);

	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_OK);
	settle();
	fetch_as(2, 1, 0, core_end(p), p->leader_epoch, p->leader_epoch);
	return p->high == core_end(p);
}

START_TEST(a_proposal_outlives_a_known_record)
{
	struct meta_view v;

	partition_is(1, 0, 1, pair, 2, false);
	fetch_as(3, 1, 0, 0, 0, -1);
	ck_assert_int_eq(take().members, 3);
	broker_is(3, true);
	meta_view_begin(t_image, &v);
	core_resync(b.core, &v);
	meta_view_end(&v);
	ck_assert(!commits_without_3());
}
END_TEST

START_TEST(no_proposal_builds_on_a_response)
{
	struct core_partition *p = part("t", 0);

	partition_is(1, 0, 1, only, 1, false);
	fetch_as(2, 1, 0, 0, 0, -1);
	ck_assert_int_eq(take().members, 2);
	answer(RK_OK, p->partition_epoch + 1);
	fetch_as(3, 1, 0, 0, 0, -1);
	ck_assert(!proposes(p, 3));
	partition_is(1, 0, 1, pair, 2, false);
	ck_assert(proposes(p, 3));
}
END_TEST

START_TEST(a_refused_proposal_counts_until_the_partition_epoch_rises)
{
	struct core_partition *p = part("t", 0);

	partition_is(1, 0, 1, pair, 2, false);
	fetch_as(3, 1, 0, 0, 0, -1);
	ck_assert_int_eq(take().members, 3);
	broker_is(3, true);
	answer(RK_INELIGIBLE_REPLICA, 0);
	ck_assert(!commits_without_3());
	struct core_isr_wish w = take();
	ck_assert(w.members == 2 && w.member[0].id == 2 && w.member[1].id == 1);
	answer(RK_OK, p->partition_epoch + 1);
	ck_assert(!commits_without_3());
	partition_is(1, 0, 1, (const int32_t[]){ 2, 1 }, 2, false);
	ck_assert_int_eq(p->high, core_end(p));
}
END_TEST

START_TEST(a_leader_alone_raises_the_partition_epoch_through_its_directory)
{
	struct core_partition *p = part("t", 0);
	struct rk_uuid dir;

	replicas_are(1, 0, three, 3);
	partition_is(1, 0, 1, only, 1, false);
	p->told = p->dir;
	core_place(p);
	fetch_as(3, 1, 0, 0, p->leader_epoch, -1);
	ck_assert_int_eq(take().members, 2);
	answer(RK_INELIGIBLE_REPLICA, 0);
	ck_assert_int_eq(take().members, 1);
	ck_assert(!core_misplaced(b.core));
	answer(RK_OK, p->partition_epoch);
	ck_assert_ptr_eq(core_misplaced_take(b.core, &dir), p);
	ck_assert(rk_uuid_zero(dir));
	partition_is(1, 0, 1, only, 1, false);
	ck_assert(!p->set->unassigns && !of(3)->proposed);
}
END_TEST

/* A partition that was created under an old metadata.version has none. */
START_TEST(without_directories_in_its_record_a_leader_names_its_own)
{
	struct core_partition *p = part("t", 0);
	struct rk_uuid dir;

	p->told = CORE_DIR_UNTOLD;
	core_place(p);
	ck_assert(!core_misplaced(b.core));
	p->set->unassigns = true;
	core_place(p);
	ck_assert_ptr_eq(core_misplaced_take(b.core, &dir), p);
	ck_assert(rk_uuid_eq(dir, st_dir_id(b.dir)));
}
END_TEST

START_TEST(a_slow_follower_stays_out_until_it_keeps_up)
{
	struct core_partition *p = part("t", 0);

	fetch_as(3, 1, 0, 0, 0, -1);
	for (int i = 0; i < 5; i++)
		ck_assert(!commits_without_3());
	pass(2 * b.core->conf->replica_lag_time_max_ms);
	ck_assert_int_eq(take().members, 2);
	answer(RK_OK, p->partition_epoch + 1);
	ck_assert_int_eq(core_set_fetched(p, 3, 103, 1, 0, 0), RK_OK);
	ck_assert_int_eq(p->high, 1);
	partition_is(1, 0, 1, pair, 2, false);
	ck_assert(!proposes(p, 3));
	ck_assert_int_eq(p->high, 5);
	fetch_as(3, 1, 0, 5, 0, 0);
	ck_assert(proposes(p, 3));
}
END_TEST

START_TEST(a_follower_that_catches_up_before_the_request_is_not_removed)
{
	struct core_isr_wish *none;

	partition_is(1, 0, 1, pair, 2, false);
	fetch_as(2, 1, 0, 0, 0, -1);
	put(part("t", 0), batch_of(3, b.w.wall_ms));
	settle();
	pass(b.core->conf->replica_lag_time_max_ms * 2);
	ck_assert_uint_ge(wishes, 1);
	fetch_as(2, 1, 0, 3, 0, 0);
	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &none), 0);
}
END_TEST

START_TEST(a_request_that_reached_nobody_is_made_again)
{
	partition_is(1, 0, 1, pair, 2, false);
	fetch_as(3, 1, 0, 0, 0, -1);
	take();
	core_isr_done(b.core);
	ck_assert_int_eq(take().members, 3);
}
END_TEST

/* The follower restarts without its records before the proposal is resent. */
START_TEST(a_proposal_names_the_broker_epoch_that_was_in_sync)
{
	partition_is(1, 0, 1, pair, 2, false);
	ck_assert(commits_without_3());
	fetch_as(3, 1, 0, 1, 0, 0);
	ck_assert_int_eq(take().member[2].epoch, 103);
	core_isr_done(b.core);
	dirs_of_3(104, 2);
	ck_assert_int_eq(core_set_fetched(part("t", 0), 3, 104, 0, 0, 0), RK_OK);
	ck_assert_int_eq(take().members, 2);
}
END_TEST

static struct api_shared shared;
static uint32_t finished;

static void
heard_finish(struct api_call *c)
{
	(void)c;
	finished++;
}

static const struct api_node hears = { .finish = heard_finish };

START_TEST(deleting_records_waits_for_the_replicas)
{
	struct kp_delete_records_req_topics_partitions part_in = {.offset = 3};
	struct kp_delete_records_req_topics t = {.name = rk_lit("t"), .partitions = {&part_in, 1}};
	struct kp_delete_records_req q = {.topics = {&t, 1}, .timeout_ms = 1000};
	struct kp_delete_records_res a = {0};
	struct api_call call = {.shared = &shared, .now_ms = b.w.now_ms};

	partition_is(1, 0, 1, pair, 2, false);
	broker_is(3, true);
	shared = (struct api_shared){.node = &hears, .env = &b.w.env, .conf = t_conf, .core = b.core, .timers = &b.timers};
	rk_arena_init(&call.arena, 1 << 20);
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	fetch_as(2, 1, 0, 5, 0, 0);
	call.head.version = 2;
	finished = 0;
	ck_assert_int_eq(api_delete_records(&call, &q, &a), API_LATER);
	settle();
	fetch_as(2, 1, 0, 5, 0, 0); /* its log still starts at 0 */
	ck_assert_uint_eq(finished, 0);
	of(2)->start = 3;
	ck_assert_int_eq(core_set_fetched(part("t", 0), 2, 102, 5, 3, 0), RK_OK);
	ck_assert_uint_eq(finished, 1);
	ck_assert_int_eq(a.topics.at[0].partitions.at[0].low_watermark, 3);
	a.topics.len = 0;
	ck_assert_int_eq(api_delete_records(&call, &q, &a), API_NOW);
	part_in.offset = 5;
	a.topics.len = 0;
	ck_assert_int_eq(api_delete_records(&call, &q, &a), API_LATER);
	pass(1001);
	ck_assert_uint_eq(finished, 2);
	ck_assert_int_eq(a.topics.at[0].partitions.at[0].error_code, rk_err_wire(RK_REQUEST_TIMED_OUT));
	rk_arena_free(&call.arena);
}
END_TEST

START_TEST(who_was_away_while_records_were_deleted_joins_without_them)
{
	struct core_partition *p = part("t", 0);
	struct core_isr_wish *none;
	int64_t low;

	partition_is(1, 0, 1, pair, 2, false);
	broker_is(3, true);
	put(p, batch_of(5, b.w.wall_ms));
	settle();
	fetch_as(2, 1, 0, 5, 0, 0);
	ck_assert_int_eq(core_delete_records(p, 3, &low), RK_OK);
	st_log_keep_start(p->log);
	settle();
	ck_assert_int_eq(core_set_fetched(p, 2, 102, 5, 3, 0), RK_OK);
	ck_assert_int_eq(core_low(p), 3); /* as somebody may have been told */
	broker_is(3, false);
	ck_assert_int_eq(fetch_as(3, 1, 0, 5, 0, 0).log_start_offset, 3); /* it has all there is, and more */
	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &none), 0);
	ck_assert_int_eq(core_set_fetched(p, 3, 103, 5, 3, 0), RK_OK);
	ck_assert_int_eq(take().members, 3);
}
END_TEST

START_TEST(a_new_leader_does_not_tell_an_end_it_does_not_know)
{
	put(part("t", 0), batch_of(5, b.w.wall_ms));
	settle();
	partition_is(1, 0, 1, three, 3, true);
	ck_assert(core_end_unknown(part("t", 0)));
	fetch_as(2, 1, 0, 5, 1, 0);
	fetch_as(3, 1, 0, 5, 1, 0);
	ck_assert(!core_end_unknown(part("t", 0)));
}
END_TEST

START_TEST(cut_off_from_the_controllers_it_answers_no_client)
{
	struct core_partition *p = part("t", 0);
	struct core_append a = put(p, batch_of(5, b.w.wall_ms));

	settle();
	core_cut_off(b.core, true);
	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(core_check_leader(p, -1), RK_NOT_LEADER_OR_FOLLOWER);
	fetch_as(2, 1, 0, 5, 0, 0); /* replicas are answered, and what was taken is still acknowledged */
	fetch_as(3, 1, 0, 5, 0, 0);
	ck_assert(core_acked(p, &a));
	core_cut_off(b.core, false);
	ck_assert_int_eq(put(p, batch_of(1, b.w.wall_ms)).err, RK_OK);
}
END_TEST

START_TEST(a_throttled_replica_out_of_sync_waits_its_turn)
{
	struct core_partition *p = part("t", 0);

	config_is("t", "leader.replication.throttled.replicas", "*");
	partition_is(1, 0, 1, pair, 2, false);
	for (int i = 0; i < 50; i++)
		put(p, batch_of(10, b.w.wall_ms));
	settle();
	b.core->conf->leader_replication_throttled_rate = 100; /* bytes a second */
	ck_assert_int_gt(fetch_as(3, 1, 0, 0, 0, -1).records.len, 1000); /* a burst after silence is let through */
	ck_assert_int_eq(fetch_as(3, 1, 0, 0, 0, -1).records.len, -1);
	ck_assert_int_gt(fetch_as(2, 1, 0, 0, 0, -1).records.len, 1000); /* who is in sync is never held back */
	b.w.now_ms += 20000;
	ck_assert_int_gt(fetch_as(3, 1, 0, 0, 0, -1).records.len, 1000);
}
END_TEST

/* Kafka's node gives no more at once than one that has been silent for a window may have, however long the silence. */
START_TEST(a_throttled_replica_is_held_to_the_rate_from_the_first_second)
{
	struct core_partition *p = part("t", 0);
	int64_t got = 0;
	int fetches = 0;

	config_is("t", "leader.replication.throttled.replicas", "*");
	partition_is(1, 0, 1, pair, 2, false);
	put(p, batch_of(10, b.w.wall_ms));
	settle();
	int32_t one = fetch_as(3, 1, 0, 0, 0, -1).records.len;
	ck_assert_int_gt(one, 0);
	b.w.now_ms += 20000;
	b.core->conf->leader_replication_throttled_rate = one; /* one fetch a second */
	for (int i = 0; i < 90; i++, b.w.now_ms += 100) {
		int32_t len = fetch_as(3, 1, 0, 0, 0, -1).records.len;
		got += len > 0 ? len : 0;
		fetches += len > 0;
	}
	ck_assert_msg(fetches >= 8 && fetches <= 11, "%d fetches in 9 s, %" PRId64 " bytes", fetches, got);
}
END_TEST

/* --- coordinators */
static struct {
	enum core_lead what;
	int32_t epoch;
} told[8];
static uint32_t tellings;

static void
heard_lead(void *arg, struct core_partition *p, enum core_lead what, int32_t epoch)
{
	(void)arg;
	ck_assert(rk_str_is(p->topic->name, "__consumer_offsets"));
	told[tellings].what = what;
	told[tellings++].epoch = epoch;
}

START_TEST(coordinators_hear_what_is_won_loaded_and_lost)
{
	static const struct core_observer observer = { .on_serving = heard_lead };

	tellings = 0;
	core_observe(b.core, CORE_OBSERVER_COORDINATORS, &observer, NULL);
	topic_of("__consumer_offsets", 5, 1, pair, 2);
	ck_assert_uint_eq(tellings, 2); /* an empty log is loaded at once */
	ck_assert_int_eq(told[0].what, CORE_WON);
	ck_assert_int_eq(told[1].what, CORE_LOADED);
	struct core_append a = {.acks = -1, .arena = &b.arena, .wall_ms = b.w.wall_ms, .own = true};
	struct rk_str batch = batch_of(1, b.w.wall_ms);
	a.at = (uint8_t *)(uintptr_t)batch.at;
	a.len = batch.len;
	core_append(part("__consumer_offsets", 0), &a);
	settle();
	partition_is(5, 0, 2, pair, 2, true);
	ck_assert_int_eq(told[2].what, CORE_LOST);
	partition_is(5, 0, 1, pair, 2, true);
	ck_assert_int_eq(told[3].what, CORE_WON);
	ck_assert_int_eq(told[3].epoch, 2);
	ck_assert_uint_eq(tellings, 4); /* the other may not have that record */
	fetch_as(2, 5, 0, 1, 2, 0);
	settle();
	ck_assert_uint_eq(tellings, 5);
	ck_assert_int_eq(told[4].what, CORE_LOADED);
	topic_gone(5);
	ck_assert_int_eq(told[5].what, CORE_LOST);
}
END_TEST

START_TEST(an_image_that_jumped_is_taken_as_a_whole)
{
	struct core *kept = b.core;
	struct meta_view v;

	put(part("t", 0), batch_of(3, b.w.wall_ms));
	settle();
	b.core = NULL; /* hears nothing for a while */
	topic_gone(1);
	topic_of("t", 7, 2, pair, 2);
	topic_of("new", 8, 3, only, 1);
	b.core = kept;
	meta_view_begin(t_image, &v);
	core_resync(b.core, &v);
	meta_view_end(&v);
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert(part("t", 1)->leads && part("new", 2)->leads);
	ck_assert_uint_eq(core_partitions_count(b.core), 5);
	ck_assert_uint_eq(core_leaders_count(b.core), 5);
	ck_assert(!is_there("t-0"));
}
END_TEST

/* The list names who leads, not who follows; who is in sync is never held back (KIP-73). */
START_TEST(a_leader_named_in_the_list_holds_those_back_that_are_not_in_sync)
{
	int64_t was = t_conf->leader_replication_throttled_rate;

	partition_is(1, 0, 1, pair, 2, true); /* 3 is not in sync */
	put(part("t", 0), batch_of(30, b.w.wall_ms));
	t_conf->leader_replication_throttled_rate = 1;
	config_is("t", "leader.replication.throttled.replicas", "0:3");
	ck_assert_int_gt(fetch_as(3, 1, 0, 0, 1, -1).records.len, 0);
	ck_assert_int_gt(fetch_as(3, 1, 0, 0, 1, -1).records.len, 0);
	config_is("t", "leader.replication.throttled.replicas", "0:1");
	ck_assert_int_gt(fetch_as(3, 1, 0, 0, 1, -1).records.len, 0); /* the rate is seen by what went out */
	ck_assert_int_le(fetch_as(3, 1, 0, 0, 1, -1).records.len, 0);
	ck_assert_int_gt(fetch_as(2, 1, 0, 0, 1, -1).records.len, 0);
	t_conf->leader_replication_throttled_rate = was;
}
END_TEST

START_TEST(an_only_replica_reports_its_recovery)
{
	struct core_partition *p = part("t", 0);
	struct kp_partition_change_record r;

	partition_is(1, 0, 1, only, 1, false);
	replicas_are(1, 0, only, 1);
	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = p->topic->id;
	r.partition_id = 0;
	r.leader = r.leader_recovery_state = 1;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
	int32_t unclean_epoch = p->leader_epoch;
	settle();
	ck_assert_int_eq(take().members, 1);
	struct core_append a = put(p, batch_of(3, b.w.wall_ms));
	r.leader = META_NO_CHANGE;
	r.leader_recovery_state = 0;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
	answer(RK_OK, p->partition_epoch); /* the record has overtaken the response */
	settle();
	ck_assert(p->set == NULL && a.err == RK_OK && core_acked(p, &a));
	partition_is(1, 0, 1, only, 1, true); /* a later election is clean */
	ck_assert(p->lineage->unclean_epoch == unclean_epoch && p->lineage->served_unclean_epoch == unclean_epoch);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {the_high_watermark_is_the_least_of_the_isr,
	    a_follower_reads_to_the_end_a_consumer_to_the_high_watermark,
	    who_is_no_replica_or_knows_another_epoch_is_told_so, a_log_that_went_another_way_is_told_where,
	    below_min_insync_replicas_nothing_is_taken_and_nothing_moves, who_lags_leaves_and_who_has_caught_up_joins,
	    until_the_controller_has_answered_both_isrs_count, a_fenced_broker_or_another_incarnation_does_not_join,
	    whose_directory_has_failed_is_not_waited_for_until_it_starts_again,
	    a_broker_that_died_is_told_of_until_its_session_would_end,
	    a_proposal_outlives_a_known_record, no_proposal_builds_on_a_response,
	    a_refused_proposal_counts_until_the_partition_epoch_rises, a_slow_follower_stays_out_until_it_keeps_up,
	    a_leader_alone_raises_the_partition_epoch_through_its_directory,
	    without_directories_in_its_record_a_leader_names_its_own,
	    a_follower_that_catches_up_before_the_request_is_not_removed,
	    a_request_that_reached_nobody_is_made_again, deleting_records_waits_for_the_replicas,
	    a_proposal_names_the_broker_epoch_that_was_in_sync, who_was_away_while_records_were_deleted_joins_without_them,
	    a_new_leader_does_not_tell_an_end_it_does_not_know, cut_off_from_the_controllers_it_answers_no_client,
	    a_throttled_replica_out_of_sync_waits_its_turn,
	    a_throttled_replica_is_held_to_the_rate_from_the_first_second, coordinators_hear_what_is_won_loaded_and_lost,
	    an_image_that_jumped_is_taken_as_a_whole, an_only_replica_reports_its_recovery,
	    a_leader_named_in_the_list_holds_those_back_that_are_not_in_sync};

	return broker_claims("core_replica", all, rk_countof(all), begin, pair_end);
}
