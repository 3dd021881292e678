/* t_budget.c - what a node charges to the memory budget, and what it does above the limit and at the ceiling. */
#include "protocol/batch.h"
#include "protocol/gen/api_versions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/describe_groups.h"
#include "protocol/gen/envelope.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/produce.h"
#include "src/access/acl.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "tests/claim.h"
#include "tests/sim/world/net.h"
#include "tests/sim/world/one.h"

enum { MIB = 1 << 20, LIMIT = 8 * MIB, CLIENTS = 6, GROUPS = 20000 };

static struct client {
	struct sim_client c;
	int turn; /* its response was the turn-th; 0: it has none */
} clients[CLIENTS];
static struct rk_budget *budget;
static int responses, refusals;

static void
hear(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level;
	refusals += strstr(line, "DescribeGroups request needs more memory") != NULL
	    || strstr(line, "describe_groups request needs more memory") != NULL;
}

static void
answered(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)frame, (void)len;
	rk_of(c, struct client, c)->turn = ++responses;
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

static void
before(void)
{
	one_start(hear);
	budget = &one_node()->env->budget;
	budget->limit = LIMIT;
	budget->ceiling = 4 * LIMIT;
	for (int i = 0; i < CLIENTS; i++) {
		clients[i] = (struct client){ .c = { .answer = answered, .closed = closed } };
		one_dial(&clients[i].c);
	}
	one_pass(ONE_SECOND);
}

static void
after(void)
{
	for (int i = 0; i < CLIENTS; i++)
		if (clients[i].c.link != NULL)
			sim_client_close(&clients[i].c);
	one_pass(ONE_SECOND);
	ck_assert_int_eq(rk_budget_used(budget), 0);
	ck_assert_uint_eq(budget->deferred, 0);
	one_stop();
}

static void
post(int i, const char *client_id, int16_t key, int16_t version, const void *req)
{
	struct kp_head h = { .key = key, .version = version, .client_id = rk_str_of(client_id),
		.flex = version >= kp_api(key)->flex };
	struct rk_out o;

	rk_out_init(&o, one_arena());
	kp_head_write(&h, &o);
	kp_write(kp_api(key)->req, version, req, &o);
	struct rk_str frame = rk_out_flat(&o, one_arena());
	sim_client_send(&clients[i].c, frame.at, (uint32_t)frame.len);
}

static const struct kp_describe_groups_req *
many_groups(void)
{
	static struct rk_str names[GROUPS];
	static struct kp_describe_groups_req q = { .groups = { names, GROUPS } };

	for (int i = 0; i < GROUPS; i++)
		names[i] = rk_arena_print(one_arena(), "g%d", i);
	return &q;
}

/* The highest use until so many responses have come. */
static int64_t
peak_until(int count)
{
	int64_t peak = 0, stop_us = one_sim()->now_us + 60 * ONE_SECOND;

	while (responses < count && sim_run(one_sim(), stop_us))
		peak = rk_max(peak, rk_budget_used(budget));
	ck_assert_int_eq(responses, count);
	return peak;
}

START_TEST(above_the_limit_large_responses_are_built_one_at_a_time)
{
	const struct kp_describe_groups_req *q = many_groups();

	post(0, "app", KP_DESCRIBE_GROUPS, 4, q);
	int64_t one = peak_until(1);
	ck_assert_int_gt(one, MIB);
	rk_budget_add(budget, LIMIT);
	for (int i = 0; i < CLIENTS; i++)
		post(i, "app", KP_DESCRIBE_GROUPS, 4, q);
	ck_assert_int_lt(peak_until(1 + CLIENTS) - LIMIT, 2 * one);
	rk_budget_add(budget, -LIMIT);
}
END_TEST

static int
started(void)
{
	int count = 0;

	rk_list_each(&one_node()->conns, m)
		count += (int)rk_of(m, struct node_conn, link)->count;
	return count;
}

START_TEST(responses_that_grow_together_take_turns_and_none_is_refused)
{
	const struct kp_describe_groups_req *q = many_groups();

	for (int i = 0; i < CLIENTS; i++)
		post(i, "app", KP_DESCRIBE_GROUPS, 4, q);
	while (started() < CLIENTS)
		ck_assert(sim_run(one_sim(), one_sim()->now_us + ONE_SECOND));
	budget->limit = rk_budget_used(budget);
	budget->ceiling = budget->limit + budget->limit / 4 + 2 * MIB; /* room for one response, not for all */
	(void)peak_until(CLIENTS);
	ck_assert_uint_eq(budget->refused, 0);
}
END_TEST

/* As if a large response were waiting for a client that does not read. */
static void
exhaust(void)
{
	one_node()->large = node_call_take(one_node());
	rk_budget_add(budget, LIMIT);
}

static void
relieve(void)
{
	node_call_drop(one_node()->large);
	rk_budget_add(budget, -LIMIT);
	node_flush(one_node());
	one_pass(ONE_SECOND);
}

START_TEST(listings_wait_while_what_clients_need_is_served)
{
	struct kp_metadata_req_topics topic = { .name = rk_lit("t") };
	struct kp_metadata_req all = { .topics.len = -1 }, named = { .topics = { &topic, 1 } };
	static const int16_t versions[] = { 12, 1, 8 };

	exhaust();
	for (int i = 0; i < 3; i++) {
		post(i, "app", KP_METADATA, versions[i], &all);
		one_pass(ONE_SECOND);
	}
	post(3, "app", KP_METADATA, 12, &named);
	post(4, "app", KP_METADATA, 8, &named);
	one_pass(ONE_SECOND);
	ck_assert_int_eq(responses, 2);
	ck_assert_uint_eq(budget->deferred, 3);
	sim_client_close(&clients[1].c);
	one_pass(ONE_SECOND);
	relieve();
	ck_assert_int_ge(clients[0].turn, 3);
	ck_assert_int_ge(clients[2].turn, 3);
}
END_TEST

START_TEST(a_short_listing_does_not_wait_behind_all_long_ones)
{
	struct kp_metadata_req all = { .topics.len = -1 };

	exhaust();
	for (int i = 1; i < CLIENTS; i++)
		post(i, "app", KP_DESCRIBE_GROUPS, 4, many_groups());
	one_pass(ONE_SECOND);
	post(0, "app", KP_METADATA, 12, &all);
	one_pass(ONE_SECOND);
	node_call_drop(one_node()->large);
	node_flush(one_node());
	(void)peak_until(CLIENTS);
	ck_assert_int_le(clients[0].turn, 2);
	rk_budget_add(budget, -LIMIT);
}
END_TEST

START_TEST(a_forwarded_request_at_the_ceiling_gets_a_retriable_error)
{
	static struct kp_create_topics_req_topics topics[10000];
	struct kp_create_topics_req inner = { .topics = { topics, rk_countof(topics) } };
	struct access_who *who = access_who_new(rk_lit("User:ANONYMOUS"), rk_lit("127.0.0.1:1"));
	struct kp_envelope_req q;
	struct rk_out o;

	rk_out_init(&o, one_arena());
	kp_head_write(&(struct kp_head){ .key = KP_CREATE_TOPICS, .version = 4, .client_id = rk_lit("app") }, &o);
	kp_write(&kp_create_topics_req_d, 4, &inner, &o);
	node_forward_pack(&q, rk_out_flat(&o, one_arena()), who, one_arena());
	rk_budget_add(budget, budget->ceiling);
	const struct kp_envelope_res *res = one_ask(ONE_CONTROLLER, KP_ENVELOPE, 0, &q);
	ck_assert_ptr_nonnull(res);
	ck_assert_int_eq(node_forward_error(res), RK_REQUEST_TIMED_OUT);
	rk_budget_add(budget, -budget->ceiling);
	access_who_drop(who);
}
END_TEST

static int
exempt_connections(void)
{
	int count = 0;

	rk_list_each(&one_node()->conns, m)
		count += rk_of(m, struct node_conn, link)->conn->exempt;
	return count;
}

START_TEST(only_brokers_and_controllers_with_cluster_action_are_exempt)
{
	struct access_book *nobody = access_book_new(rk_lit(""), false);
	struct kp_metadata_req all = { .topics.len = -1 };
	struct kp_api_versions_req hello = { 0 };

	access_book_ready(nobody);
	one_book(nobody);
	post(0, "broker-2-fetcher-0", KP_API_VERSIONS, 0, &hello);
	ck_assert_ptr_nonnull(one_ask(ONE_CONTROLLER, KP_API_VERSIONS, 0, &hello));
	one_pass(ONE_SECOND);
	ck_assert_int_eq(exempt_connections(), 0);
	one_book(NULL);
	access_book_free(nobody);
	post(1, "", KP_API_VERSIONS, 0, &hello); /* as Apache Kafka's brokers authenticate */
	post(1, "broker-2-fetcher-0", KP_API_VERSIONS, 0, &hello);
	post(2, "broker-tool", KP_API_VERSIONS, 0, &hello);
	ck_assert_ptr_nonnull(one_ask(ONE_CONTROLLER, KP_API_VERSIONS, 0, &hello));
	one_pass(ONE_SECOND);
	ck_assert_int_eq(exempt_connections(), 2);
	exhaust();
	post(1, "broker-2-fetcher-0", KP_METADATA, 12, &all);
	post(2, "broker-tool", KP_METADATA, 12, &all);
	one_pass(ONE_SECOND);
	ck_assert_int_eq(clients[1].turn, 5);
	ck_assert_uint_eq(budget->deferred, 1);
	relieve();
}
END_TEST

START_TEST(an_exempt_peer_does_not_take_the_turn_of_large_responses)
{
	post(0, "broker-2-fetcher-0", KP_API_VERSIONS, 0, &(struct kp_api_versions_req){ 0 });
	one_pass(ONE_SECOND);
	ck_assert_int_eq(exempt_connections(), 1);
	exhaust();
	struct node_call *holder = one_node()->large;
	post(0, "broker-2-fetcher-0", KP_DESCRIBE_GROUPS, 4, many_groups());
	(void)peak_until(2);
	ck_assert_ptr_eq(one_node()->large, holder);
	relieve();
}
END_TEST

START_TEST(a_request_that_would_pass_the_ceiling_is_closed_and_a_small_one_is_served)
{
	struct kp_api_versions_req hello = { 0 };

	for (int64_t room = 0; room <= 3 * MIB; room += 3 * MIB) { /* no room to decode it; none for its response */
		refusals = 0;
		rk_budget_add(budget, budget->ceiling - room);
		ck_assert_ptr_null(one_ask(ONE_BROKER, KP_DESCRIBE_GROUPS, 4, many_groups()));
		ck_assert_int_eq(refusals, 1);
		ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_API_VERSIONS, 0, &hello));
		rk_budget_add(budget, room - budget->ceiling);
		one_pass(2 * ONE_SECOND);
	}
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_DESCRIBE_GROUPS, 4, many_groups()));
}
END_TEST

/* Four mebibytes in a small zstd batch, which needs a window of two. */
static enum rk_err
produce_compressed(void)
{
	struct rk_str value = { rk_arena_get(one_arena(), 4, MIB), 4 * MIB };
	struct kp_build b;

	kp_build_start(&b, one_arena(), 0, KP_ZSTD, one_wall_ms());
	kp_build_add(&b, one_wall_ms(), rk_lit("key"), value);
	struct rk_str bytes = kp_build_end(&b, -1, -1, -1, -1);
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data topic = { .name = rk_lit("t"), .partition_data = { &part, 1 } };
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 30000,
		.topic_data = { &topic, 1 } };
	const struct kp_produce_res *res = one_ask(ONE_BROKER, KP_PRODUCE, 12, &q);
	ck_assert_ptr_nonnull(res);
	return rk_err_of_wire(res->responses.at[0].partition_responses.at[0].error_code);
}

START_TEST(decompression_at_the_ceiling_gets_a_retriable_error)
{
	struct kp_create_topics_req_topics_configs compact = { .name = rk_lit("cleanup.policy"), .value = rk_lit("compact") };
	struct kp_create_topics_req_topics topic = { .name = rk_lit("t"), .num_partitions = 1, .replication_factor = 1,
		.configs = { &compact, 1 } };
	struct kp_create_topics_req q = { .topics = { &topic, 1 }, .timeout_ms = 30000 };

	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q));
	one_pass(ONE_SECOND);
	rk_budget_add(budget, budget->ceiling - 4 * MIB);
	ck_assert_int_eq(produce_compressed(), RK_REQUEST_TIMED_OUT);
	ck_assert_uint_eq(budget->refused, 1);
	rk_budget_add(budget, 4 * MIB - budget->ceiling);
	ck_assert_int_eq(produce_compressed(), RK_OK);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { above_the_limit_large_responses_are_built_one_at_a_time,
		responses_that_grow_together_take_turns_and_none_is_refused,
		listings_wait_while_what_clients_need_is_served, a_short_listing_does_not_wait_behind_all_long_ones,
		a_forwarded_request_at_the_ceiling_gets_a_retriable_error,
		only_brokers_and_controllers_with_cluster_action_are_exempt,
		an_exempt_peer_does_not_take_the_turn_of_large_responses,
		a_request_that_would_pass_the_ceiling_is_closed_and_a_small_one_is_served,
		decompression_at_the_ceiling_gets_a_retriable_error };

	return claims("node_budget", all, rk_countof(all), before, after);
}
