/* t_pace.c - a tenant's work on the event loop is paced, on all its connections, while other clients are served. */
#include "base/wary.h"
#include "protocol/batch.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/produce.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/tenant/tenant.h"
#include "tests/claim.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

#define ARRAY(list, n) ((list).len = (n), (list).at = rk_arena_get(one_arena(), (size_t)(n), sizeof *(list).at))

enum { CLIENTS = 8, MS = 1000, BROKER = 4, PAUSE_MS = 1000, SLACK_MS = 20, PROMPT_MS = 10 };

static struct client {
	struct sim_client sim;
	struct node_conn *conn;
	int32_t sent, answered;
	int64_t answered_ms;
} clients[CLIENTS];
static int64_t tick_ns; /* each look at the fine clock takes this long */

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static int64_t
ticking_ns(struct rk_env *env)
{
	static int64_t now_ns;

	(void)env;
	return now_ns += tick_ns;
}

static int64_t
now_ms(void)
{
	return rk_now(one_node()->env);
}

static struct tenant *
shop(void)
{
	return tenant_named(one_node()->shared.tenants, rk_lit("shop"));
}

/* Keys and values of the tenant shop. A NULL value deletes its key. */
static void
configure(int32_t count, const char *const pairs[][2])
{
	struct kp_incremental_alter_configs_req_resources r = { BROKER, rk_lit(""), { NULL, 0 } };

	ARRAY(r.configs, count);
	for (int32_t i = 0; i < count; i++)
		r.configs.at[i] = (typeof(*r.configs.at)){ rk_arena_print(one_arena(), CONF_TENANT_PREFIX "shop.%s", pairs[i][0]),
			pairs[i][1] == NULL, rk_str_of(pairs[i][1]) };
	const struct kp_incremental_alter_configs_res *res = one_ask(ONE_BROKER, KP_INCREMENTAL_ALTER_CONFIGS, 1,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &r, 1 } });
	ck_assert_int_eq(res->responses.at[0].error_code, 0);
}

static void
set_percentage(const char *value)
{
	configure(1, (const char *const[][2]){ { "request_percentage", value } });
}

static void
answered(struct sim_client *sim, const uint8_t *frame, uint32_t len)
{
	struct client *c = rk_of(sim, struct client, sim);

	ck_assert(len >= 4 && (int32_t)rk_get32(frame) == c->answered);
	c->answered++;
	c->answered_ms = now_ms();
}

static void
closed(struct sim_client *sim)
{
	(void)sim;
}

static void
connect_member(struct client *c)
{
	*c = (struct client){ .sim = { .answer = answered, .closed = closed } };
	one_dial(&c->sim);
	one_pass(PROMPT_MS * MS);
	c->conn = rk_of(one_node()->conns.prev, struct node_conn, link);
	access_who_drop(c->conn->who);
	c->conn->who = access_who_new(rk_lit("User:alice"), rk_lit("127.0.0.1:1"));
	node_tenant_connect(c->conn);
	ck_assert_ptr_eq(c->conn->tenant, shop());
}

static void
before(void)
{
	static struct rk_world timed;
	struct access_book *book = access_book_new(rk_lit("User:ANONYMOUS"), false);
	struct kp_create_topics_req_topics t = { .name = rk_lit("shop.t"), .num_partitions = 10, .replication_factor = 1 };

	one_start(quiet);
	rk_wary = false;
	one_ask(ONE_BROKER, KP_CREATE_TOPICS, 4, &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 1000 });
	configure(3, (const char *const[][2]){ { "prefix", "shop." }, { "principals", "User:alice" },
	    { "request_percentage", "25" } });
	access_book_ready(book);
	one_ask(ONE_BROKER, KP_METADATA, 9, &(struct kp_metadata_req){ 0 }); /* the tenant is not alone */
	ck_assert(access_book_add(book, &(struct access_acl){ { { 1 } }, ACCESS_TOPIC, ACCESS_PREFIXED, ACCESS_ALL,
	    ACCESS_ALLOW, rk_lit("shop."), rk_lit("User:alice"), rk_lit("*") }) == RK_OK);
	one_book(book);
	timed = *one_node()->env->world;
	timed.now_ns = ticking_ns;
	one_node()->env->world = &timed;
	tick_ns = 0;
	for (int i = 0; i < CLIENTS; i++)
		connect_member(&clients[i]);
}

static void
ask(struct client *c, int16_t key, int16_t version, const void *request)
{
	sim_client_ask(&c->sim, key, version, c->sent++, request);
}

static struct kp_metadata_req *
metadata(int32_t topics)
{
	struct kp_metadata_req *q = rk_arena_get(one_arena(), 1, sizeof *q);

	ARRAY(q->topics, topics);
	for (int32_t i = 0; i < topics; i++)
		q->topics.at[i].name = rk_arena_print(one_arena(), "shop.%d", i);
	return q;
}

static struct kp_produce_req *
produce(int32_t partitions, int32_t value_bytes)
{
	struct kp_produce_req *q = rk_arena_get(one_arena(), 1, sizeof *q);
	struct kp_build b;

	kp_build_start(&b, one_arena(), 0, 0, one_wall_ms());
	kp_build_add(&b, one_wall_ms(), RK_STR_NULL,
	    (struct rk_str){ rk_arena_get(one_arena(), 1, (size_t)value_bytes), value_bytes });
	struct rk_str batch = kp_build_end(&b, -1, -1, -1, -1);
	*q = (struct kp_produce_req){ .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 5000 };
	ARRAY(q->topic_data, 1);
	struct kp_produce_req_topic_data *t = q->topic_data.at;
	t->name = rk_lit("shop.t");
	ARRAY(t->partition_data, partitions);
	for (int32_t i = 0; i < partitions; i++)
		t->partition_data.at[i] = (typeof(*t->partition_data.at)){ i, { (uint8_t *)(uintptr_t)batch.at, batch.len, NULL } };
	return q;
}

static struct kp_create_topics_req *
create_topics(int32_t count)
{
	struct kp_create_topics_req *q = rk_arena_get(one_arena(), 1, sizeof *q);

	q->timeout_ms = 1000;
	ARRAY(q->topics, count);
	for (int32_t i = 0; i < count; i++)
		q->topics.at[i] = (typeof(*q->topics.at)){ .name = rk_arena_print(one_arena(), "shop.%d", i),
			.num_partitions = 1, .replication_factor = 1 };
	return q;
}

static void
check_that_others_are_served(void)
{
	int64_t began_ms = now_ms();

	ck_assert(one_ask(ONE_BROKER, KP_METADATA, 9, metadata(1)) != NULL);
	ck_assert_int_lt(now_ms() - began_ms, PROMPT_MS);
}

static void
await(const struct client *c)
{
	for (int64_t until_us = one_sim()->now_us + 60 * ONE_SECOND; c->answered < c->sent;)
		ck_assert(sim_run(one_sim(), until_us));
}

/* All members send a request that takes 10 ms or more. Returns the time until the last response. */
static int64_t
burst_ms(void)
{
	int64_t began_ms = now_ms();

	tick_ns = 10000000;
	for (int i = 0; i < CLIENTS; i++)
		ask(&clients[i], KP_METADATA, 9, metadata(1));
	for (int i = 0; i < CLIENTS; i++)
		await(&clients[i]);
	tick_ns = 0;
	return now_ms() - began_ms;
}

static void
pause_shop(void)
{
	shop()->pace.resume_ms = now_ms() + PAUSE_MS;
	shop()->pace.paid_ns = (shop()->pace.resume_ms + SLACK_MS) * 1000000;
}

static void
queue_all(void)
{
	pause_shop();
	for (int i = 0; i < CLIENTS; i++) {
		ask(&clients[i], KP_METADATA, 9, metadata(1));
		one_pass(PROMPT_MS * MS);
	}
	ck_assert_uint_eq(rk_list_count(&shop()->pace.waiting), CLIENTS);
}

START_TEST(the_pause_follows_the_percentage_within_bounds)
{
	static const struct {
		int64_t percent, took_ms;
		bool throttled;
		int64_t pause_ms;
	} cases[] = { { 25, 5, false, 0 }, { 25, 20, false, 60 }, { 50, 20, false, 20 }, { 1, 20, false, 60 },
		{ 25, 400, false, 180 }, { 10, 20, true, 180 }, { 1, 20, true, 1000 }, { 100, 20, true, 0 }, { -1, 20, true, 0 } };
	const struct tenant_set set = { .other_until_ms = 1 };
	struct tenant *t = rk_arena_get(one_arena(), 1, sizeof *t);

	for (size_t i = 0; i < rk_countof(cases); i++) {
		t->max[TENANT_REQUEST] = cases[i].percent;
		t->pace = (struct tenant_pace){ .throttled_until_ms = cases[i].throttled };
		tenant_pace_charge(&set, t, cases[i].took_ms * 1000000, 0);
		ck_assert_int_eq(t->pace.resume_ms, cases[i].pause_ms);
	}
}
END_TEST

START_TEST(the_pause_follows_the_byte_rate_within_bounds)
{
	static const struct {
		int64_t rate_mib, mib, pause_ms;
	} cases[] = { { 10, 4, 80 }, { 100, 40, 80 }, { 1, 4, 105 }, { 10, 100, 1000 }, { -1, 100, 0 } };
	const struct tenant_set set = { .other_until_ms = 1 };
	struct tenant *t = rk_arena_get(one_arena(), 1, sizeof *t);

	t->max[TENANT_REQUEST] = 25;
	for (size_t i = 0; i < rk_countof(cases); i++) {
		t->max[TENANT_PRODUCE] = cases[i].rate_mib * (1 << 20);
		t->pace = (struct tenant_pace){ 0 };
		tenant_pace_bytes(&set, t, cases[i].mib << 20, 0);
		ck_assert_int_eq(t->pace.resume_ms, cases[i].pause_ms);
	}
}
END_TEST

START_TEST(a_large_request_waits_for_its_bytes)
{
	struct client *c = &clients[0];

	configure(1, (const char *const[][2]){ { "producer_byte_rate", "1000000" } });
	int64_t began_ms = now_ms();
	ask(c, KP_PRODUCE, 8, produce(9, 1000000));
	await(c);
	ck_assert_int_gt(now_ms() - began_ms, 200); /* 9 MB at 32 MiB per second */
	ck_assert_int_lt(now_ms() - began_ms, 350);
}
END_TEST

START_TEST(all_connections_share_one_pace_and_take_turns_in_order)
{
	queue_all();
	check_that_others_are_served();
	tick_ns = 10000000;
	await(&clients[0]);
	check_that_others_are_served();
	for (int i = 1; i < CLIENTS; i++) {
		await(&clients[i]);
		ck_assert_int_ge(clients[i].answered_ms - clients[i - 1].answered_ms, 15);
	}
}
END_TEST

START_TEST(a_tenant_keeps_its_burst_when_it_is_alone_or_has_no_quota)
{
	ck_assert_int_gt(burst_ms(), 200);
	one_pass(61 * ONE_SECOND);
	ck_assert_int_lt(burst_ms(), PROMPT_MS);
	set_percentage(NULL);
	ck_assert_int_lt(burst_ms(), PROMPT_MS);
}
END_TEST

START_TEST(a_new_connection_does_not_evade_the_quota)
{
	struct client *c = &clients[0];

	set_percentage("1");
	ask(c, KP_METADATA, 9, metadata(1));
	one_pass(61 * ONE_SECOND);
	tick_ns = 10000000;
	c->conn->conn->took_ns = 200000000; /* twice the quota's burst */
	ask(c, KP_METADATA, 9, metadata(1));
	await(c);
	sim_client_close(&c->sim);
	int64_t began_ms = now_ms();
	connect_member(c);
	ask(c, KP_METADATA, 9, metadata(1));
	await(c);
	ck_assert_int_gt(now_ms() - began_ms, 900);
}
END_TEST

START_TEST(pipelined_requests_keep_their_order)
{
	struct client *c = &clients[0];

	tick_ns = 1000000;
	for (int i = 0; i < 10; i++) {
		ask(c, KP_PRODUCE, 8, produce(1, 1000));
		ask(c, KP_PRODUCE, 8, produce(1, 1));
		ask(c, KP_METADATA, 9, metadata(1));
	}
	await(c);
	ck_assert_int_gt(shop()->pace.resume_ms, 0);
	ck_assert_int_eq(core_end(core_partition(core_topic_named(one_core(), rk_lit("shop.t")), 0)), 20);
}
END_TEST

/* Returns when the request has started. */
static void
begin(struct client *c, int16_t key, int16_t version, const void *request)
{
	ask(c, key, version, request);
	while (c->conn->count == 0)
		ck_assert(sim_run(one_sim(), one_sim()->now_us + ONE_SECOND));
}

static void
check_that_it_rests(int16_t key, int16_t version, const void *request)
{
	struct client *c = &clients[0];

	begin(c, key, version, request);
	for (int i = 0; i < 10; i++) {
		pause_shop();
		one_pass(PAUSE_MS / 2 * MS);
	}
	ck_assert_int_lt(c->answered, c->sent);
	check_that_others_are_served();
	await(c);
}

START_TEST(slices_steps_parts_and_pieces_wait_in_a_pause)
{
	check_that_it_rests(KP_METADATA, 9, metadata(2000));
	check_that_it_rests(KP_PRODUCE, 8, produce(2000, 1));
	check_that_it_rests(KP_PRODUCE, 8, produce(9, 1000000));
	check_that_it_rests(KP_CREATE_TOPICS, 4, create_topics(600));
}
END_TEST

START_TEST(new_requests_do_not_starve_one_that_has_started)
{
	tick_ns = 10000000;
	for (int i = 0; i < 100; i++)
		ask(&clients[1], KP_METADATA, 9, metadata(1));
	ask(&clients[0], KP_CREATE_TOPICS, 4, create_topics(1));
	ask(&clients[2], KP_PRODUCE, 8, produce(9, 1000000));
	await(&clients[0]);
	await(&clients[2]);
	ck_assert_int_lt(clients[1].answered, 50);
	await(&clients[1]);
}
END_TEST

START_TEST(a_request_that_has_started_does_not_starve_new_ones)
{
	begin(&clients[0], KP_METADATA, 9, metadata(20000));
	tick_ns = 10000000;
	one_pass(100 * MS);
	ask(&clients[1], KP_METADATA, 9, metadata(1));
	await(&clients[1]);
	ck_assert_int_eq(clients[0].answered, 0);
	await(&clients[0]);
}
END_TEST

START_TEST(nobody_pauses_while_the_memory_budget_is_full)
{
	one_node()->env->budget.limit = 1;
	pause_shop();
	ask(&clients[0], KP_PRODUCE, 8, produce(1, 1000));
	one_pass(PAUSE_MS / 2 * MS);
	ck_assert_int_eq(clients[0].answered, 1);
}
END_TEST

START_TEST(a_change_of_tenants_does_not_end_the_pause)
{
	queue_all();
	configure(1, (const char *const[][2]){ { "groups.max", "10" } });
	one_pass(PROMPT_MS * MS);
	for (int i = 0; i < CLIENTS; i++)
		ck_assert_int_eq(clients[i].answered, 0);
	for (int i = 0; i < CLIENTS; i++)
		await(&clients[i]);
}
END_TEST

START_TEST(a_request_behind_a_produce_waits_in_a_pause)
{
	struct client *c = &clients[0];

	ask(c, KP_PRODUCE, 8, produce(1, 1));
	ask(c, KP_METADATA, 9, metadata(1));
	while (c->conn->held == NULL)
		ck_assert(sim_run(one_sim(), one_sim()->now_us + ONE_SECOND));
	pause_shop();
	one_pass((PAUSE_MS - PROMPT_MS) * MS);
	ck_assert_int_eq(c->answered, 1);
	await(c);
}
END_TEST

START_TEST(sending_a_long_response_counts)
{
	struct client *c = &clients[0];

	ask(c, KP_METADATA, 9, metadata(2000));
	while (rk_list_empty(&c->conn->sending))
		ck_assert(sim_run(one_sim(), one_sim()->now_us + ONE_SECOND));
	c->conn->conn->took_ns += 30000000;
	await(c);
	one_pass(PROMPT_MS * MS);
	ck_assert_int_gt(shop()->pace.resume_ms - now_ms(), 80);
}
END_TEST

START_TEST(the_queue_moves_on_when_connections_close)
{
	queue_all();
	rk_conn_close(clients[0].conn->conn, true, "a test");
	rk_conn_close(clients[3].conn->conn, true, "a test");
	one_pass(ONE_SECOND);
	for (int i = 0; i < CLIENTS; i++)
		ck_assert_int_eq(clients[i].answered, i != 0 && i != 3);
}
END_TEST

START_TEST(waiting_requests_are_served_when_their_tenant_is_deleted)
{
	queue_all();
	configure(3, (const char *const[][2]){ { "prefix", NULL }, { "principals", NULL }, { "request_percentage", NULL } });
	one_pass(PROMPT_MS * MS);
	ck_assert_ptr_null(shop());
	for (int i = 0; i < CLIENTS; i++)
		ck_assert_int_eq(clients[i].answered, 1);
}
END_TEST

static void
stopped(void *done, enum rk_err err)
{
	*(bool *)done = err == RK_OK;
}

START_TEST(a_node_stops_while_requests_wait)
{
	static bool done;

	begin(&clients[0], KP_PRODUCE, 8, produce(9, 1000000));
	begin(&clients[1], KP_PRODUCE, 8, produce(2000, 1));
	pause_shop();
	ask(&clients[2], KP_METADATA, 9, metadata(1));
	one_pass((PAUSE_MS - PROMPT_MS) * MS);
	ck_assert_int_eq(clients[0].answered + clients[1].answered + clients[2].answered, 0);
	node_stop(one_node(), stopped, &done);
	for (int64_t until_us = one_sim()->now_us + 5 * ONE_SECOND; !done;)
		ck_assert(sim_run(one_sim(), until_us));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_pause_follows_the_percentage_within_bounds,
		all_connections_share_one_pace_and_take_turns_in_order, a_tenant_keeps_its_burst_when_it_is_alone_or_has_no_quota,
		a_new_connection_does_not_evade_the_quota, pipelined_requests_keep_their_order,
		slices_steps_parts_and_pieces_wait_in_a_pause, new_requests_do_not_starve_one_that_has_started,
		the_pause_follows_the_byte_rate_within_bounds, a_large_request_waits_for_its_bytes,
		a_request_that_has_started_does_not_starve_new_ones, nobody_pauses_while_the_memory_budget_is_full,
		a_change_of_tenants_does_not_end_the_pause, a_request_behind_a_produce_waits_in_a_pause,
		sending_a_long_response_counts, the_queue_moves_on_when_connections_close,
		waiting_requests_are_served_when_their_tenant_is_deleted, a_node_stops_while_requests_wait };

	return claims("pace", all, rk_countof(all), before, one_stop);
}
