/* t_redirect.c - an isolated leader sends its clients to another broker. Three simulated nodes. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/produce.h"
#include "tests/claim.h"
#include "tests/node/logged_cluster.h"
#include "tests/sim/world/whole.h"

enum { LEADER = 1, NO_LEADER = -1 };

static void
create_topic(const char *name, int32_t replicas)
{
	int32_t ids[] = { LEADER, 2, 3 };
	struct kp_create_topics_req_topics_assignments where = { 0, { ids, replicas } };
	struct kp_create_topics_req_topics t = { rk_str_of(name), -1, -1, .assignments = { &where, 1 } };
	struct kp_create_topics_res *res = cluster_ask(LEADER, KP_CREATE_TOPICS, 7,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 30000 });

	ck_assert_int_eq(res->topics.at[0].error_code, 0);
	cluster_pass(1000);
}

static enum rk_err
produce(struct sim_client *c, const char *topic)
{
	struct sim_batch b = { .seed = 1, .count = 1, .value_max = 10, .ms = rk_wall(&cluster_world(LEADER)->env),
		.producer = -1 };
	struct rk_str bytes = sim_batch_make(&b, cluster_arena());
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data t = { .name = rk_str_of(topic), .partition_data = { &part, 1 } };
	struct kp_produce_res *res = cluster_ask_on(c, KP_PRODUCE, 12,
	    &(struct kp_produce_req){ RK_STR_NULL, -1, 1000, { &t, 1 } });

	return rk_err_of_wire(res->responses.at[0].partition_responses.at[0].error_code);
}

static enum rk_err
fetch(struct sim_client *c, const char *topic, int64_t offset)
{
	struct kp_fetch_req_topics_partitions p = { .current_leader_epoch = -1, .fetch_offset = offset,
		.last_fetched_epoch = -1, .partition_max_bytes = 1000 };
	struct kp_fetch_req_topics t = { .topic = rk_str_of(topic), .partitions = { &p, 1 } };
	struct kp_fetch_req q;

	kp_defaults(&kp_fetch_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	struct kp_fetch_res *res = cluster_ask_on(c, KP_FETCH, 12, &q);
	return rk_err_of_wire(res->responses.at[0].partitions.at[0].error_code);
}

/* Checks the leader that Metadata names. The node must close the connection if, and only if, it names none. */
static void
expect_leader(struct sim_client *c, const char *topic, int32_t leader)
{
	struct kp_metadata_req_topics t = { .name = rk_str_of(topic) };
	struct kp_metadata_res *res = cluster_ask_on(c, KP_METADATA, 12, &(struct kp_metadata_req){ .topics = { &t, 1 } });
	const struct kp_metadata_res_topics_partitions *p = &res->topics.at[0].partitions.at[0];

	ck_assert_int_eq(res->brokers.len, NODES);
	ck_assert_int_eq(p->leader_id, leader);
	ck_assert_int_eq(rk_err_of_wire(p->error_code), leader == NO_LEADER ? RK_LEADER_NOT_AVAILABLE : RK_OK);
	cluster_pass(1000);
	ck_assert((c->link == NULL) == (leader == NO_LEADER));
}

/* The topic "replicated" has one record and is suspended. The topic "single" has one replica, and is still served. */
static void
isolate_the_leader(void)
{
	cluster_start();
	create_topic("replicated", NODES);
	create_topic("single", 1);
	ck_assert_int_eq(produce(cluster_connect(LEADER), "replicated"), RK_OK);
	cluster_isolate(LEADER, true);
	ck_assert_int_ge(log_await(LEADER, "Suspended 1 of the 2 partitions", 60000), 0);
}

static struct sim_client *
connect_and_wait(void)
{
	struct sim_client *c = cluster_connect(LEADER);

	cluster_pass(6000);
	return c;
}

START_TEST(a_client_that_has_returned_stays_for_a_while)
{
	struct sim_client *c = cluster_connect(LEADER);

	ck_assert_int_eq(produce(c, "replicated"), RK_NOT_LEADER_OR_FOLLOWER);
	expect_leader(c, "replicated", LEADER);
	cluster_pass(5000);
	expect_leader(c, "single", LEADER); /* it is not sent away for this, and the refusal is not forgotten */
	expect_leader(c, "replicated", NO_LEADER);
}
END_TEST

START_TEST(a_refused_producer_is_sent_to_another_broker)
{
	struct sim_client *c = connect_and_wait();

	ck_assert_int_eq(produce(c, "replicated"), RK_NOT_LEADER_OR_FOLLOWER);
	expect_leader(c, "replicated", NO_LEADER);
	expect_leader(cluster_connect(LEADER), "replicated", LEADER);
}
END_TEST

START_TEST(so_is_a_client_whose_metadata_takes_several_slices)
{
	static struct kp_metadata_req_topics topics[2000];
	struct sim_client *c = connect_and_wait();

	topics[0].name = rk_lit("replicated");
	for (size_t i = 1; i < rk_countof(topics); i++)
		topics[i].name = rk_arena_print(cluster_arena(), "missing-%zu", i);
	ck_assert_int_eq(produce(c, "replicated"), RK_NOT_LEADER_OR_FOLLOWER);
	struct kp_metadata_res *res = cluster_ask_on(c, KP_METADATA, 12,
	    &(struct kp_metadata_req){ .topics = { topics, rk_countof(topics) } });
	ck_assert_int_eq(res->topics.len, rk_countof(topics));
	ck_assert_int_eq(res->topics.at[0].partitions.at[0].leader_id, NO_LEADER);
	cluster_pass(1000);
	ck_assert(c->link == NULL);
}
END_TEST

START_TEST(a_consumer_stays_until_it_has_read_the_committed_records)
{
	struct sim_client *c = connect_and_wait();

	ck_assert_int_eq(fetch(c, "replicated", 0), RK_OK);
	expect_leader(c, "replicated", LEADER);
	ck_assert_int_eq(fetch(c, "replicated", 1), RK_NOT_LEADER_OR_FOLLOWER);
	expect_leader(c, "replicated", NO_LEADER);
}
END_TEST

START_TEST(a_partition_that_is_served_keeps_its_leader_and_its_clients)
{
	struct sim_client *c = connect_and_wait();

	ck_assert_int_eq(produce(c, "replicated"), RK_NOT_LEADER_OR_FOLLOWER);
	expect_leader(c, "single", LEADER);
	ck_assert_int_eq(produce(c, "single"), RK_OK);
}
END_TEST

START_TEST(a_client_stays_when_the_isolation_has_ended)
{
	struct sim_client *c = connect_and_wait();

	ck_assert_int_eq(produce(c, "replicated"), RK_NOT_LEADER_OR_FOLLOWER);
	cluster_pass(20000);
	cluster_isolate(LEADER, false);
	cluster_pass(20000);
	expect_leader(c, "replicated", 2);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_client_that_has_returned_stays_for_a_while,
		a_refused_producer_is_sent_to_another_broker, so_is_a_client_whose_metadata_takes_several_slices,
		a_consumer_stays_until_it_has_read_the_committed_records,
		a_partition_that_is_served_keeps_its_leader_and_its_clients, a_client_stays_when_the_isolation_has_ended };

	return claims("redirect", all, rk_countof(all), isolate_the_leader, cluster_stop);
}
