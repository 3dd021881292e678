/* t_share.c - claims about the way to the share coordinator and to the topics of dead letters, in a whole node. The way
 * to other brokers is cluster_sim's to try. */
#include <check.h>
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/initialize_share_group_state.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/share_fetch.h"
#include "protocol/gen/write_share_group_state.h"
#include "src/node/senders/senders.h"
#include "src/node/senders/share.h"
#include "tests/claim.h"
#include "tests/sim/world/net.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

enum { ASKS = 100, PARTS = 100 };

static struct asker {
	struct coord_share_ask ask;
	enum rk_err err;
	int64_t start;
	int turn; /* the how manieth to be told; 0: it was not */
} asker[ASKS];
static int turns;
static struct rk_uuid topic;
static char said[512];

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (level >= RK_WARN)
		snprintf(said, sizeof said, "%s", line);
}

static struct rk_uuid
make_topic(const char *name, int32_t partitions)
{
	struct kp_create_topics_req_topics t = { .name = rk_str_of(name), .num_partitions = partitions,
	    .replication_factor = 1 };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };
	const struct kp_create_topics_res *r = one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q);

	ck_assert(r != NULL && r->topics.at[0].error_code == 0);
	return r->topics.at[0].topic_id;
}

static void
begin(void)
{
	sim_format_share = true;
	one_start(say);
	topic = make_topic("t", PARTS);
	memset(asker, 0, sizeof asker);
	turns = 0;
}

static void
later(int64_t ms)
{
	node_rearm(one_node());
	one_pass(ms * 1000);
}

static struct coord_all *
all(void)
{
	return core_above(one_core());
}

static void
told(struct coord_share_ask *a, enum rk_err err, struct rk_str message, const struct coord_share_state *got)
{
	struct asker *x = rk_of(a, struct asker, ask);

	(void)message;
	ck_assert(x->turn == 0 && a->carried == NULL);
	x->err = err;
	x->start = got->start;
	x->turn = ++turns;
}

static void
ask(int i, enum coord_share_what what, int32_t partition, int64_t start)
{
	asker[i] = (struct asker){ .ask = { what, { rk_lit("g"), topic, partition }, { .start = start }, told } };
	coord_share_ask(all(), &asker[i].ask);
	ck_assert_int_eq(asker[i].turn, 0);
}

static struct core_topic *
named(const char *name)
{
	return core_topic_named(one_core(), rk_str_of(name));
}

START_TEST(a_broker_that_nobody_asks_has_nothing_of_it)
{
	later(1000);
	ck_assert_ptr_null(one_node()->share);
	ck_assert_ptr_null(named(COORD_SHARE_TOPIC));
}
END_TEST

START_TEST(the_first_ask_makes_the_topic_as_kafka_does)
{
	ask(0, COORD_SHARE_INIT, 0, 5);
	later(1000);
	ck_assert(asker[0].turn == 1 && asker[0].err == RK_OK);
	const struct core_topic *t = named(COORD_SHARE_TOPIC);
	ck_assert(t->internal && t->partitions == 50 && t->rules.delete_old && !t->rules.compact);
	ck_assert(t->conf->retention_ms == -1 && t->conf->segment_bytes == 100 << 20 && t->conf->min_insync_replicas == 1);
	ck_assert(rk_list_empty(&one_node()->share->state.by_age) && one_node()->share->state.check_timer.place == 0);
}
END_TEST

START_TEST(asks_of_one_key_keep_their_order_through_all_tries)
{
	ask(0, COORD_SHARE_INIT, 0, 5), ask(1, COORD_SHARE_WRITE, 0, 7), ask(2, COORD_SHARE_WRITE, 0, 9);
	ask(3, COORD_SHARE_READ, 0, 0), ask(4, COORD_SHARE_DELETE, 0, 0), ask(5, COORD_SHARE_DELETE, 0, 0);
	ask(6, COORD_SHARE_READ, 0, 0);
	coord_share_forget(all(), &asker[2].ask);
	later(1000);
	for (int i = 0; i < 7; i++) {
		ck_assert_int_eq(asker[i].turn, i == 2 ? 0 : i + (i < 2));
		ck_assert_int_eq(asker[i].err, i == 6 ? RK_INVALID_REQUEST : RK_OK);
	}
	ck_assert(asker[3].start == 7);
}
END_TEST

START_TEST(summaries_hold_up_no_write)
{
	ask(0, COORD_SHARE_INIT, 0, 5);
	later(1000);
	for (int i = 1; i < ASKS; i++)
		ask(i, COORD_SHARE_SUM, 0, 0);
	ask(0, COORD_SHARE_WRITE, 0, 7);
	node_share_turn(one_node());
	ck_assert(((struct node_share_op *)asker[0].ask.carried)->job.waits);
	later(1000);
	ck_assert(turns == ASKS + 1 && asker[ASKS - 1].start == 5);
}
END_TEST

START_TEST(asks_of_many_keys_are_under_way_together_and_may_be_taken_back_then)
{
	ask(0, COORD_SHARE_SUM, 0, 0);
	later(1000);
	for (int i = 0; i < ASKS; i++)
		ask(i, COORD_SHARE_INIT, i, i);
	node_share_turn(one_node());
	for (int i = 0; i < ASKS; i++)
		ck_assert(((struct node_share_op *)asker[i].ask.carried)->job.waits);
	coord_share_forget(all(), &asker[9].ask);
	later(1000);
	ck_assert(turns == ASKS && asker[9].turn == 0);
}
END_TEST

START_TEST(a_topic_that_cannot_be_made_is_told_of_after_half_a_minute)
{
	one_node()->conf->share_coordinator_state_topic_replication_factor = 3;
	ask(0, COORD_SHARE_INIT, 0, 0), ask(1, COORD_SHARE_READ, 0, 0);
	later(29000);
	ck_assert_int_eq(turns, 0);
	later(2000);
	ck_assert(turns == 2 && asker[0].err == RK_COORDINATOR_NOT_AVAILABLE && asker[1].err == RK_COORDINATOR_NOT_AVAILABLE);
	ck_assert_ptr_nonnull(strstr(said, "share.coordinator.state.topic.replication.factor"));
	ask(2, COORD_SHARE_INIT, 0, 0), ask(3, COORD_SHARE_READ, 0, 0); /* the node ends under them */
	later(100);
}
END_TEST

/* --- over the wire */
static const struct kp_find_coordinator_res_coordinators *
find(int16_t version, struct rk_str name)
{
	struct kp_find_coordinator_req q = { .key_type = 2, .coordinator_keys = { &name, 1 } };
	const struct kp_find_coordinator_res *r = one_ask(ONE_BROKER, KP_FIND_COORDINATOR, version, &q);

	ck_assert(r != NULL && r->coordinators.len == 1 && rk_str_eq(r->coordinators.at[0].key, name));
	return &r->coordinators.at[0];
}

START_TEST(a_share_coordinator_is_found_from_version_6_on)
{
	struct rk_str name = coord_share_name(&(struct coord_share_key){ rk_lit("g"), topic, 3 }, one_arena());

	ck_assert_int_eq(find(5, name)->error_code, rk_err_wire(RK_INVALID_REQUEST));
	ck_assert_int_eq(find(6, rk_lit("g"))->error_code, rk_err_wire(RK_INVALID_REQUEST));
	ck_assert_int_eq(find(6, name)->error_code, rk_err_wire(RK_COORDINATOR_NOT_AVAILABLE));
	later(1000);
	ck_assert_int_eq(find(6, name)->node_id, 1);
}
END_TEST

static const struct kp_initialize_share_group_state_res *
initialise(struct rk_str group, int32_t count)
{
	struct kp_initialize_share_group_state_req_topics t = { topic,
		{ rk_arena_get(one_arena(), (size_t)count + 1, sizeof *t.partitions.at), count } };
	struct kp_initialize_share_group_state_req q = { group, { &t, 1 } };

	for (int32_t i = 0; i < count; i++)
		t.partitions.at[i].partition = i;
	return one_ask(ONE_BROKER, KP_INITIALIZE_SHARE_GROUP_STATE, 0, &q);
}

START_TEST(each_partition_of_a_request_has_its_own_answer)
{
	char *name = memset(rk_arena_raw(one_arena(), 30000), 'g', 30000);

	ck_assert_int_eq(initialise(rk_lit("g"), 1)->results.at[0].partitions.at[0].error_code,
	    rk_err_wire(RK_NOT_COORDINATOR));
	ask(0, COORD_SHARE_SUM, 0, 0);
	later(1000);
	uint64_t before = one_state();
	ck_assert_int_eq(initialise(rk_lit(""), 1)->results.len, 0);
	ck_assert_int_eq(initialise(rk_lit("g"), 0)->results.len, 0);
	ck_assert_int_eq(initialise((struct rk_str){ name, 30000 }, 1000)->results.at[0].partitions.at[0].error_code,
	    rk_err_wire(RK_INVALID_REQUEST));
	ck_assert(one_state() == before);
	const struct kp_initialize_share_group_state_res *r = initialise(rk_lit("g"), PARTS + 1);
	for (int32_t i = 0; i <= PARTS; i++) {
		ck_assert_int_eq(r->results.at[0].partitions.at[i].partition, i);
		ck_assert_int_eq(r->results.at[0].partitions.at[i].error_code, i < PARTS ? 0 : 3);
	}
}
END_TEST

static int64_t first_answer_saw;

static void
answered(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)c;
	ck_assert(len > 4 && (int)rk_get32(frame) == turns++);
	if (turns == 1)
		first_answer_saw = (int64_t)one_state();
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

START_TEST(writes_of_one_connection_do_not_wait_for_each_others_syncs)
{
	static struct sim_client c = { .answer = answered, .closed = closed };
	struct kp_write_share_group_state_req_topics_partitions p = { .partition = 0 };
	struct kp_write_share_group_state_req_topics t = { topic, { &p, 1 } };
	struct kp_write_share_group_state_req q = { rk_lit("g"), { &t, 1 } };

	ask(0, COORD_SHARE_INIT, 0, 0);
	later(1000);
	one_dial(&c);
	turns = 0;
	for (p.start_offset = 0; p.start_offset < 3; p.start_offset++)
		sim_client_ask(&c, KP_WRITE_SHARE_GROUP_STATE, 1, (int32_t)p.start_offset, &q);
	later(1000);
	ck_assert_int_eq(turns, 3);
	ck_assert_int_eq(first_answer_saw, (int64_t)one_state());
	sim_client_close(&c);
}
END_TEST

/* --- dead letters */
static struct coord_share_post letter;
static enum rk_err letter_err;

static void
posted(struct coord_share_post *p, enum rk_err err)
{
	ck_assert(p == &letter && p->carried == NULL);
	letter_err = err;
	turns++;
}

static void
post(const char *to, int32_t spread, bool make)
{
	struct sim_batch shape = { .seed = 1, .count = 2, .value_max = 9, .ms = one_wall_ms(), .producer = -1 };

	letter = (struct coord_share_post){ rk_str_of(to), spread, make, sim_batch_make(&shape, one_arena()), posted, NULL };
	turns = 0;
	coord_share_post(all(), &letter);
	ck_assert_int_eq(turns, 0);
}

START_TEST(a_dead_letter_goes_to_its_partition_of_a_topic_that_is_made_when_it_may_be)
{
	post("t", PARTS + 4, false);
	later(1000);
	ck_assert(turns == 1 && letter_err == RK_OK && core_partition(named("t"), 4)->high == 2);
	post("dlq.g", 7, false);
	later(10);
	ck_assert(turns == 1 && letter_err == RK_UNKNOWN_TOPIC_OR_PARTITION && named("dlq.g") == NULL);
	post("dlq.g", 7, true);
	later(1000);
	ck_assert(turns == 1 && letter_err == RK_OK && core_partition(named("dlq.g"), 0)->high == 2);
	ck_assert(named("dlq.g")->conf->errors_deadletterqueue_group_enable);
}
END_TEST

START_TEST(a_dead_letter_waits_for_space)
{
	struct sim_faults *faults = sim_disk_faults(rk_of(one_node()->env, struct sim_world, env)->disk);

	faults->enospc = 1000000;
	post("t", 0, false);
	later(2000);
	ck_assert_int_eq(turns, 0);
	faults->enospc = 0;
	later(20000);
	ck_assert(turns == 1 && letter_err == RK_OK && core_partition(named("t"), 0)->high == 2);
}
END_TEST

START_TEST(a_dead_letter_that_cannot_arrive_is_given_up)
{
	make_topic("__consumer_offsets", 1);
	post("__consumer_offsets", 0, true);
	later(10);
	ck_assert(turns == 1 && letter_err == RK_INVALID_TOPIC_EXCEPTION);
	post("no such name", 0, true);
	later(31000);
	ck_assert(turns == 1 && letter_err == RK_UNKNOWN_TOPIC_OR_PARTITION);
	post("t", 0, false);
	coord_share_unpost(all(), &letter);
	later(1000);
	ck_assert(turns == 0 && core_end(core_partition(named("t"), 0)) == 0);
	post("no such name", 0, true); /* the node ends under it */
	later(10);
}
END_TEST

/* --- quotas */
START_TEST(a_share_consumer_has_no_more_than_its_quota_and_loses_no_delivery_by_it)
{
	struct kp_alter_client_quotas_req_entries_entity who = { rk_lit("client-id"), rk_lit("app") };
	struct kp_alter_client_quotas_req_entries_ops op = { rk_lit("consumer_byte_rate"), 100, false };
	struct kp_alter_client_quotas_req_entries entry = { { &who, 1 }, { &op, 1 } };
	struct kp_share_fetch_req_topics_partitions p = { .partition_index = 0 };
	struct kp_share_fetch_req_topics t = { topic, { &p, 1 } };
	struct kp_share_fetch_req q = { .group_id = rk_lit("g"), .member_id = rk_lit("m"), .max_wait_ms = 100, .min_bytes = 1,
		.max_bytes = 1 << 20, .max_records = 2, .batch_size = 2, .topics = { &t, 1 } };
	int64_t next = 0, bytes = 0, throttled = 0;

	ask(0, COORD_SHARE_INIT, 0, 0);
	for (int i = 0; i < 40; i++)
		post("t", 0, false), later(100);
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_ALTER_CLIENT_QUOTAS, 1,
	    &(struct kp_alter_client_quotas_req){ { &entry, 1 }, false }));
	for (int64_t began_ms = one_wall_ms(); one_wall_ms() < began_ms + 15000; q.share_session_epoch++) {
		const struct kp_share_fetch_res *r = one_ask(ONE_BROKER, KP_SHARE_FETCH, 2, &q);
		ck_assert(r != NULL && r->error_code == 0);
		throttled += r->throttle_time_ms > 0;
		const struct kp_share_fetch_res_responses_partitions *x = r->responses.len == 0 ? NULL
		    : r->responses.at[0].partitions.at;
		if (x == NULL || x->acquired_records.len == 0)
			continue;
		ck_assert(r->throttle_time_ms == 0 && x->acquired_records.at[0].delivery_count == 1);
		ck_assert_int_eq(x->acquired_records.at[0].first_offset, next);
		next += 2;
		bytes += x->records.len;
	}
	ck_assert(throttled > 0 && next >= 10);
	ck_assert_int_le(bytes, 100 * (15 + 11));
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { a_broker_that_nobody_asks_has_nothing_of_it,
		the_first_ask_makes_the_topic_as_kafka_does, asks_of_one_key_keep_their_order_through_all_tries,
		summaries_hold_up_no_write, asks_of_many_keys_are_under_way_together_and_may_be_taken_back_then,
		a_topic_that_cannot_be_made_is_told_of_after_half_a_minute, a_share_coordinator_is_found_from_version_6_on,
		each_partition_of_a_request_has_its_own_answer, writes_of_one_connection_do_not_wait_for_each_others_syncs,
		a_dead_letter_goes_to_its_partition_of_a_topic_that_is_made_when_it_may_be,
		a_dead_letter_waits_for_space, a_dead_letter_that_cannot_arrive_is_given_up,
		a_share_consumer_has_no_more_than_its_quota_and_loses_no_delivery_by_it };

	return claims("node_share", claim, rk_countof(claim), begin, one_stop);
}
