/* t_lease.c - what a leader serves while it may have a successor (src/core/lease.h). Broker 1 leads, broker 2 follows,
 * and broker 3 never fetches. */
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/core/lease.h"
#include "tests/core/replica_help.h"

enum { SILENT_MS = CORE_LEASE_SILENT_MS + 500 + 2 * CORE_LEASE_ROUND_MS };

static const int32_t three[] = { 1, 2, 3 }, pair[] = { 1, 2 };

static void (*meanwhile)(int64_t ms); /* passes the time while a consumer's fetch waits */

struct waiter {
	struct core_wait wait;
	bool woken;
	enum rk_err err;
};

static void
woken(struct core_wait *w, enum rk_err err)
{
	struct waiter *x = rk_of(w, struct waiter, wait);

	ck_assert(!x->woken);
	x->woken = true;
	x->err = err;
}

static void
read_arrives(struct waiter *w)
{
	*w = (struct waiter){ .wait.wake = woken };
	core_lease_wait(b.core, &w->wait);
}

/* Time passes on the leader alone: the follower sends nothing. */
static void
leader_alone(int64_t ms)
{
	for (; ms > 0; ms -= rk_min(ms, 50))
		pass(rk_min(ms, 50));
}

static void
begin(void)
{
	meanwhile = both_pass;
	pair_begin();
	topic_of("t", 1, 1, pair, 2);
	flow();
	ck_assert_int_eq(put(part("t", 0), batch_of(5, b.w.wall_ms)).err, RK_OK);
	both_pass(300);
	ck_assert_int_eq(other("t", 0)->high, 5);
}

static enum rk_err
serves(const char *topic)
{
	return core_check_leader(part(topic, 0), -1);
}

/* Only broker 2 hears that it leads t-0 now. */
static void
follower_is_elected(void)
{
	int32_t replicas[] = { 1, 2 }, isr[] = { 2 };
	struct kp_partition_record r = { .replicas = { replicas, 2 }, .isr = { isr, 1 }, .leader = 2, .leader_epoch = 1,
		.partition_epoch = 1 };

	core_lead(other("t", 0), &r);
}

static struct produce {
	struct api_call call;
	struct kp_produce_req req;
	struct kp_produce_res res;
	struct kp_produce_req_topic_data topic;
	struct kp_produce_req_topic_data_partition_data partition;
	bool done;
} produce;

static void
produce_done(struct api_call *c)
{
	ck_assert_ptr_eq(c, &produce.call);
	produce.done = true;
}

static void
produce_batch(const char *topic, struct rk_str batch)
{
	static const struct api_node node = { .finish = produce_done };
	static struct access_who who = { .holds = 1, .principal = rk_lit("User:ANONYMOUS"), .peer = "127.0.0.1" };
	static struct api_shared shared;
	struct produce *p = &produce;

	shared = (struct api_shared){ .node = &node, .env = &b.w.env, .conf = t_conf, .core = b.core, .timers = &b.timers };
	*p = (struct produce){ .call = { .shared = &shared, .now_ms = b.w.now_ms, .wall_ms = b.w.wall_ms, .head.version = 9 },
		.partition.records = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len },
		.topic = { .name = rk_str_of(topic), .partition_data = { &p->partition, 1 } } };
	p->call.who = &who;
	rk_arena_init(&p->call.arena, 1 << 20);
	kp_defaults(&kp_produce_req_d, &p->req);
	kp_defaults(&kp_produce_res_d, &p->res);
	p->req.acks = 1;
	p->req.transactional_id = RK_STR_NULL;
	p->req.timeout_ms = 30000;
	p->req.topic_data.at = &p->topic;
	p->req.topic_data.len = 1;
	p->done = api_produce(&p->call, &p->req, &p->res) == API_NOW;
}

static void
produce_acks_1(const char *topic)
{
	produce_batch(topic, batch_of(1, b.w.wall_ms));
}

static enum rk_err
produce_result(void)
{
	ck_assert(produce.done);
	enum rk_err err = rk_err_of_wire(produce.res.responses.at[0].partition_responses.at[0].error_code);
	rk_arena_free(&produce.call.arena);
	return err;
}

static bool fetched;

static void
fetch_done(struct api_call *c)
{
	(void)c;
	fetched = true;
}

static void
pass_call(struct api_call *c)
{
	(void)c;
}

/* A consumer's fetch of t-0 without a wait for records. With RK_OK it has some exactly if it began below 5. */
static enum rk_err
consume(struct broker *at, int64_t offset, int32_t leader_epoch)
{
	struct kp_fetch_req_topics_partitions p = { .current_leader_epoch = leader_epoch, .fetch_offset = offset,
		.last_fetched_epoch = -1, .partition_max_bytes = 1 << 20 };
	struct kp_fetch_req_topics t = { .topic = rk_lit("t"), .partitions = { &p, 1 } };
	static const struct api_node node = { .finish = fetch_done, .pass = pass_call };
	struct api_shared shared = { .node = &node, .env = &at->w.env, .conf = t_conf, .core = at->core,
		.timers = &at->timers };
	struct access_who who = { .peer = "127.0.0.1" };
	struct kp_fetch_req q;
	struct kp_fetch_res res;
	struct api_call call = { .shared = &shared, .who = &who, .head = { .key = KP_FETCH, .version = 12 }, .req = &q,
		.res = &res };

	rk_arena_init(&call.arena, 1 << 20);
	kp_defaults(&kp_fetch_req_d, &q);
	kp_defaults(&kp_fetch_res_d, &res);
	q.replica_id = q.session_epoch = -1;
	q.topics.at = &t;
	q.topics.len = 1;
	fetched = api_fetch(&call, &q, &res) == API_NOW;
	for (int i = 0; !fetched && i < 2 * CORE_LEASE_CONFIRM_MS; i++)
		meanwhile(1);
	ck_assert(fetched);
	const struct kp_fetch_res_responses_partitions *got = &res.responses.at[0].partitions.at[0];
	enum rk_err err = rk_err_of_wire(got->error_code);
	ck_assert_int_eq(got->records.out != NULL, err == RK_OK && offset < 5);
	if (got->records.out != NULL)
		rk_out_drop(got->records.out);
	rk_arena_free(&call.arena);
	return err;
}

START_TEST(a_sole_replica_serves_everything)
{
	struct waiter w;

	topic_is("sole", 2, 1);
	core_lease_set_expired(b.core, true);
	leader_alone(SILENT_MS);
	ck_assert_int_eq(serves("t"), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(serves("sole"), RK_OK);
	produce_acks_1("sole");
	ck_assert_int_eq(produce_result(), RK_OK);
	read_arrives(&w); /* the suspended partition holds up no read */
	pass(1);
	pass(1);
	ck_assert(w.woken);
}
END_TEST

START_TEST(an_idle_partition_serves_while_its_follower_fetches)
{
	core_lease_set_expired(b.core, true);
	for (int i = 0; i < 600; i++) {
		both_pass(100);
		ck_assert_int_eq(serves("t"), RK_OK);
	}
	ck_assert_int_eq(consume(&b, 5, 0), RK_OK);
	ck_assert_int_eq(consume(&b, 6, 0), RK_OFFSET_OUT_OF_RANGE);
	struct core_append a = put(part("t", 0), batch_of(1, b.w.wall_ms));
	flow();
	ck_assert(core_acked(part("t", 0), &a));
}
END_TEST

START_TEST(a_read_waits_for_a_fetch_that_was_sent_after_it)
{
	struct waiter w;

	core_lease_set_expired(b.core, true);
	both_pass(100);
	ck_assert_int_eq(put(part("t", 0), batch_of(1, b.w.wall_ms)).err, RK_OK);
	settle(); /* the response with this record leaves before the read arrives */
	read_arrives(&w);
	pass(1);
	ck_assert(carry(&o));
	other_settle();
	ck_assert(carry(&o)); /* so this fetch may have been in the socket for any time */
	pass(1);
	ck_assert(!w.woken);
	flow();
	pass(1);
	ck_assert(w.woken);
	ck_assert_int_eq(serves("t"), RK_OK);
}
END_TEST

START_TEST(a_read_at_a_deposed_leader_finds_the_partition_suspended)
{
	struct waiter w;

	topic_of("kept", 2, 1, pair, 2);
	both_pass(100);
	core_lease_set_expired(b.core, true);
	both_pass(100);
	follower_is_elected();
	read_arrives(&w);
	pass(1);
	ck_assert(!w.woken);
	ck_assert(carry(&o));
	(void)carry(&o); /* this fetch takes t-0 out of the session */
	pass(1);
	ck_assert(w.woken);
	ck_assert_int_eq(serves("t"), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(serves("kept"), RK_OK);
}
END_TEST

START_TEST(acks_1_is_acknowledged_only_when_committed)
{
	core_lease_set_expired(b.core, true);
	produce_acks_1("t");
	settle();
	ck_assert(!produce.done);
	flow();
	ck_assert_int_eq(produce_result(), RK_OK);

	follower_is_elected();
	produce_acks_1("t");
	leader_alone(SILENT_MS);
	ck_assert_int_eq(produce_result(), RK_NOT_LEADER_OR_FOLLOWER);
	produce_acks_1("t");
	ck_assert_int_eq(produce_result(), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(core_end(part("t", 0)), 7);
}
END_TEST

START_TEST(an_isolated_leader_serves_only_committed_records_at_once)
{
	int64_t low;

	ck_assert_int_eq(put(part("t", 0), batch_of(2, b.w.wall_ms)).err, RK_OK);
	leader_alone(9000);
	core_lease_set_expired(b.core, true);
	ck_assert_int_eq(serves("t"), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(core_delete_records(part("t", 0), 1, &low), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(consume(&b, 0, 0), RK_OK);
	ck_assert_int_eq(consume(&b, 4, -1), RK_OK);
	ck_assert_int_eq(consume(&b, 0, 1), RK_NOT_LEADER_OR_FOLLOWER); /* the client knows a later leader */
	ck_assert_int_eq(consume(&b, 5, 0), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(consume(&b, 50, -1), RK_NOT_LEADER_OR_FOLLOWER); /* OFFSET_OUT_OF_RANGE would reset it */
}
END_TEST

START_TEST(a_follower_without_a_lease_serves_only_committed_records)
{
	ck_assert_int_eq(consume(&o, 5, 0), RK_OK);
	core_lease_set_expired(o.core, true);
	ck_assert_int_eq(consume(&o, 0, 0), RK_OK);
	ck_assert_int_eq(consume(&o, 5, 0), RK_NOT_LEADER_OR_FOLLOWER);
}
END_TEST

START_TEST(a_closed_connection_suspends_without_a_timeout)
{
	core_lease_set_expired(b.core, true);
	both_pass(100);
	other_crash();
	leader_alone(CORE_LEASE_ROUND_MS);
	ck_assert_int_eq(serves("t"), RK_NOT_LEADER_OR_FOLLOWER);
	both_pass(3 * CORE_LEASE_ROUND_MS);
	ck_assert_int_eq(serves("t"), RK_OK);
}
END_TEST

/* Topic u has broker 3 as a replica outside the ISR, and the lease expires. */
static void
expire_with_one_out_of_sync(void)
{
	topic_of("u", 2, 1, three, 3);
	partition_is(2, 0, 1, pair, 2, false);
	both_pass(100);
	core_lease_set_expired(b.core, true);
	both_pass(SILENT_MS);
	ck_assert_int_eq(serves("u"), RK_OK);
}

static void
broker_3_joins_the_elr(void)
{
	struct kp_partition_change_record r;
	int32_t elr[] = { 3 };

	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = part("u", 0)->topic->id;
	r.partition_id = 0;
	r.eligible_leader_replicas.at = elr;
	r.eligible_leader_replicas.len = 1;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
}

START_TEST(a_member_of_the_elr_must_fetch)
{
	expire_with_one_out_of_sync();
	broker_3_joins_the_elr();
	both_pass(CORE_LEASE_ROUND_MS);
	ck_assert_int_eq(serves("u"), RK_NOT_LEADER_OR_FOLLOWER);
}
END_TEST

/* With an old partition epoch, the controller would refuse every later change of the ISR. */
START_TEST(a_leader_learns_that_the_elr_was_cleared)
{
	const struct kp_clear_elr_record clear[] = { { .topic_name = rk_lit("u") }, { .topic_name = rk_lit("") } };

	expire_with_one_out_of_sync();
	for (size_t i = 0; i < rk_countof(clear); i++) {
		broker_3_joins_the_elr();
		int32_t epoch = part("u", 0)->partition_epoch;
		committed(KP_CLEAR_ELR_RECORD, &clear[i]);
		ck_assert_int_eq(part("u", 0)->partition_epoch, epoch + 1);
		both_pass(3 * CORE_LEASE_ROUND_MS);
		ck_assert_int_eq(serves("u"), RK_OK);
	}
}
END_TEST

START_TEST(with_unclean_elections_every_replica_must_fetch)
{
	expire_with_one_out_of_sync();
	config_is("u", "unclean.leader.election.enable", "true");
	both_pass(CORE_LEASE_ROUND_MS);
	ck_assert_int_eq(serves("u"), RK_NOT_LEADER_OR_FOLLOWER);
}
END_TEST

START_TEST(a_replica_proposed_for_the_isr_must_fetch)
{
	expire_with_one_out_of_sync();
	ck_assert_int_eq(fetch_as(3, 2, 0, 0, 0, -1).error_code, 0);
	ck_assert(proposes(part("u", 0), 3));
	both_pass(CORE_LEASE_ROUND_MS);
	ck_assert_int_eq(serves("u"), RK_NOT_LEADER_OR_FOLLOWER);
}
END_TEST

START_TEST(followers_get_sessions_although_the_cache_has_no_slots)
{
	t_conf->max_incremental_fetch_session_cache_slots = 0;
	other_crash();
	both_pass(1000);
	core_lease_set_expired(b.core, true);
	both_pass(1000);
	ck_assert_int_eq(serves("t"), RK_OK);
}
END_TEST

START_TEST(only_a_confirmed_leader_calls_an_offset_out_of_range)
{
	ck_assert_int_eq(consume(&b, 6, -1), RK_OFFSET_OUT_OF_RANGE);
	follower_is_elected();
	ck_assert_int_eq(consume(&b, 6, -1), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(consume(&b, 6, 0), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_int_eq(consume(&b, 4, -1), RK_OK);
}
END_TEST

/* Grants the queued proposal, which must have only the leader. */
static void
grant_removal(void)
{
	struct core_isr_wish *w;

	ck_assert_uint_eq(core_isr_take(b.core, &b.arena, 10, &w), 1);
	ck_assert_int_eq(w->members, 1);
	core_isr_done(b.core);
	partition_is(1, 0, 1, pair, 1, false);
}

START_TEST(a_silent_follower_of_an_idle_partition_leaves_the_isr_after_a_fetch_has_waited)
{
	meanwhile = leader_alone;
	ck_assert_int_eq(consume(&b, 6, 0), RK_NOT_LEADER_OR_FOLLOWER);
	grant_removal();
	ck_assert_int_eq(consume(&b, 6, 0), RK_OFFSET_OUT_OF_RANGE);
	ck_assert(!proposes(part("t", 0), 2));
	for (int i = 0; i < 50; i++)
		both_pass(100);
	ck_assert(proposes(part("t", 0), 2));
}
END_TEST

static enum rk_err result;

static void
note_result(struct core_wait *w, enum rk_err err)
{
	(void)w;
	result = err;
}

START_TEST(or_after_any_other_confirmation_has_waited)
{
	struct core_confirmation w = { .wait.wake = note_result };

	ck_assert(core_lease_confirm(part("t", 0), &w));
	leader_alone(CORE_LEASE_CONFIRM_MS + 100);
	ck_assert_int_eq(result, RK_NOT_LEADER_OR_FOLLOWER);
	grant_removal();
	ck_assert(!core_lease_confirm(part("t", 0), &w));
}
END_TEST

START_TEST(a_follower_calls_an_offset_out_of_range_only_if_the_client_knows_the_leader)
{
	ck_assert_int_eq(consume(&o, 6, 0), RK_OFFSET_OUT_OF_RANGE);
	ck_assert_int_eq(consume(&o, 6, -1), RK_NOT_LEADER_OR_FOLLOWER);
}
END_TEST

static struct rk_str
numbered(int32_t sequence)
{
	struct kp_build build;

	kp_build_start(&build, &b.arena, 0, 0, b.w.wall_ms);
	kp_build_add(&build, b.w.wall_ms, RK_STR_NULL, rk_lit("value"));
	return kp_build_end(&build, -1, 7, 0, sequence);
}

START_TEST(only_a_confirmed_leader_calls_a_sequence_out_of_order)
{
	ck_assert_int_eq(put(part("t", 0), numbered(0)).err, RK_OK);
	produce_batch("t", numbered(2));
	ck_assert(!produce.done);
	for (int i = 0; i < 10; i++)
		both_pass(1);
	ck_assert_int_eq(produce_result(), RK_OUT_OF_ORDER_SEQUENCE_NUMBER);
	both_pass(31000);

	follower_is_elected();
	produce_batch("t", numbered(2));
	both_pass(1000);
	ck_assert(!produce.done);
	partition_is(1, 0, 2, pair, 2, true);
	leader_alone(100);
	ck_assert_int_eq(produce_result(), RK_NOT_LEADER_OR_FOLLOWER);
}
END_TEST

START_TEST(with_a_lease_only_the_isr_must_confirm)
{
	topic_of("u", 2, 1, three, 3);
	both_pass(100);
	int64_t round = core_lease_request_round(b.core);
	for (int i = 0; i < 10; i++)
		both_pass(1);
	ck_assert(core_lease_confirmed(part("t", 0), round) && !core_lease_confirmed(part("u", 0), round));
	partition_is(2, 0, 1, pair, 2, false);
	broker_3_joins_the_elr();
	ck_assert(core_lease_confirmed(part("u", 0), round));
}
END_TEST

static char events[16]; /* Won, Loaded, lost (x) */

static void
on_leadership(void *arg, struct core_partition *p, enum core_lead what, int32_t epoch)
{
	size_t n = strlen(events);

	(void)arg;
	(void)p;
	(void)epoch;
	ck_assert_uint_lt(n + 1, sizeof events);
	events[n] = what == CORE_WON ? 'W' : what == CORE_LOADED ? 'L' : 'x';
}

START_TEST(a_coordinator_is_unloaded_while_its_partition_is_suspended)
{
	static const struct core_observer observer = { .on_serving = on_leadership };

	memset(events, 0, sizeof events);
	core_observe(b.core, CORE_OBSERVER_COORDINATORS, &observer, NULL);
	topic_of("__consumer_offsets", 5, 1, pair, 2);
	both_pass(100);
	core_lease_set_expired(b.core, true);
	both_pass(SILENT_MS);
	ck_assert_str_eq(events, "WL");
	leader_alone(SILENT_MS);
	ck_assert_str_eq(events, "WLx");
	both_pass(3 * CORE_LEASE_ROUND_MS);
	ck_assert_str_eq(events, "WLxWL");
	partition_is(5, 0, 1, pair, 2, true); /* no follower has confirmed the new epoch */
	ck_assert_int_eq(serves("__consumer_offsets"), RK_NOT_LEADER_OR_FOLLOWER);
	ck_assert_str_eq(events, "WLxWLWLx");
	partition_is(5, 0, 2, pair, 2, true);
	core_lease_set_expired(b.core, false);
	ck_assert_str_eq(events, "WLxWLWLx");
}
END_TEST

START_TEST(a_renewed_lease_resumes_partitions_and_reads)
{
	struct waiter w;

	topic_of("u", 2, 1, three, 3);
	both_pass(100);
	core_lease_set_expired(b.core, true);
	read_arrives(&w);
	leader_alone(100);
	ck_assert(!w.woken);
	ck_assert_uint_eq(b.core->lease.suspended, 1);
	core_lease_set_expired(b.core, false);
	ck_assert_int_eq(serves("u"), RK_OK);
	pass(1);
	ck_assert(w.woken);
	produce_acks_1("u");
	ck_assert_int_eq(produce_result(), RK_OK);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_sole_replica_serves_everything, an_idle_partition_serves_while_its_follower_fetches,
		a_read_waits_for_a_fetch_that_was_sent_after_it, a_read_at_a_deposed_leader_finds_the_partition_suspended,
		acks_1_is_acknowledged_only_when_committed, an_isolated_leader_serves_only_committed_records_at_once,
		a_follower_without_a_lease_serves_only_committed_records, a_closed_connection_suspends_without_a_timeout,
		a_member_of_the_elr_must_fetch, a_leader_learns_that_the_elr_was_cleared,
		with_unclean_elections_every_replica_must_fetch,
		a_replica_proposed_for_the_isr_must_fetch, followers_get_sessions_although_the_cache_has_no_slots,
		a_coordinator_is_unloaded_while_its_partition_is_suspended, a_renewed_lease_resumes_partitions_and_reads,
		only_a_confirmed_leader_calls_an_offset_out_of_range, only_a_confirmed_leader_calls_a_sequence_out_of_order,
		a_silent_follower_of_an_idle_partition_leaves_the_isr_after_a_fetch_has_waited,
		or_after_any_other_confirmation_has_waited,
		a_follower_calls_an_offset_out_of_range_only_if_the_client_knows_the_leader,
		with_a_lease_only_the_isr_must_confirm };

	return broker_claims("core_lease", all, rk_countof(all), begin, pair_end);
}
