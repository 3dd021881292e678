/* t_sender.c - the inter-broker sender, over connections that the test controls.
 *
 * The node has no metadata and no core. The test describes the registered brokers. An item is a
 * key of a FindCoordinator request, and the response has an error code for each key. */
#include "base/mem.h"
#include "protocol/codec.h"
#include "protocol/gen/api_versions.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/keys.h"
#include "src/core/broker.h"
#include "src/node/inside.h"
#include "src/node/senders/sender.h"
#include "tests/claim.h"

enum { CONNS = 8, SENDS = 64, BROKERS = 3, JOBS = 8 };
enum { API_VERSION = 4, TIMEOUT_MS = 5000, OWN_ID = 1, PENDING = 12345 };

struct conn {
	struct rk_conn conn;
	char host[32];
	uint16_t port;
	struct rk_str sent[SENDS];
	uint32_t sends, responses; /* both include ApiVersions */
	bool closed, gone;
};

struct job {
	struct node_item item;
	struct rk_str key;
	int32_t broker;
	int result, routes, deadlines;
	bool closed;
	struct job *cancels; /* removed when this job finishes */
};

static struct conn conn[CONNS];
static uint32_t conns;
static int64_t clock_ms;
static struct node *node;
static struct rk_arena arena;
static struct node_sender sender;
static struct node_sender_kind kind;
static struct job job[JOBS];
static bool retry_failures;
static struct node_batch *local_batch;
static struct core_broker registered[BROKERS];

/* --- The environment */

static int64_t
now_ms(struct rk_env *env)
{
	(void)env;
	return clock_ms;
}

static void
conn_send(struct rk_conn *c, struct rk_out *out)
{
	struct conn *k = rk_of(c, struct conn, conn);

	ck_assert_uint_lt(k->sends, SENDS);
	k->sent[k->sends++] = rk_arena_str(&arena, rk_out_flat(out, &arena));
}

static void
conn_resume(struct rk_conn *c)
{
	(void)c;
}

static void
conn_close(struct rk_conn *c, bool now, const char *why)
{
	(void)now;
	c->why = why;
	rk_of(c, struct conn, conn)->closed = true;
}

static struct rk_conn *
conn_open(struct rk_env *env, enum rk_to to, const char *host, uint16_t port)
{
	(void)to;
	ck_assert_uint_lt(conns, CONNS);
	struct conn *k = &conn[conns++];
	*k = (struct conn){ .conn = { .env = env, .ours = true }, .port = port };
	snprintf(k->host, sizeof k->host, "%s", host);
	return &k->conn;
}

static void
pass(int64_t ms)
{
	clock_ms += ms;
	rk_timers_run(&node->timers, clock_ms);
}

/* --- The brokers */

__typeof__(core_broker) __wrap_core_broker;

struct core_broker *
__wrap_core_broker(const struct core *core, int32_t id)
{
	(void)core;
	return &registered[id];
}

/* Decodes the oldest request that has no response yet. */
static void *
request(struct conn *k, struct kp_head *head)
{
	ck_assert_uint_lt(k->responses, k->sends);
	struct rk_str frame = k->sent[k->responses];
	ck_assert_int_eq(kp_head_read(frame.at + 4, (uint32_t)frame.len - 4, head), RK_OK);
	void *q = rk_arena_get(&arena, 1, kp_desc_size(kp_api(head->key)->req));
	ck_assert_int_eq(kp_read(kp_api(head->key)->req, head->version, frame.at + 4 + head->body,
	    (size_t)frame.len - 4 - head->body, &arena, q, NULL), RK_OK);
	return q;
}

static void
send_response(struct conn *k, const struct kp_head *head, const void *response)
{
	struct rk_out out;

	rk_out_init(&out, &arena);
	kp_answer_head(head->key, head->version, head->correlation_id, &out);
	kp_write(kp_api(head->key)->res, head->version, response, &out);
	struct rk_str flat = rk_out_flat(&out, &arena);
	k->responses++;
	node_link_sent(&k->conn);
	node_link_frame(&k->conn, memcpy(rk_mem_get((size_t)flat.len), flat.at, (size_t)flat.len), (uint32_t)flat.len);
}

/* Completes the handshake of the newest connection. */
static struct conn *
accept_last(void)
{
	struct kp_api_versions_res_api_keys apis[] = { { .api_key = KP_API_VERSIONS, .max_version = 4 },
		{ .api_key = KP_FIND_COORDINATOR, .max_version = API_VERSION } };
	struct kp_api_versions_res res;
	struct kp_head head;

	ck_assert_uint_gt(conns, 0);
	struct conn *k = &conn[conns - 1];
	kp_defaults(&kp_api_versions_res_d, &res);
	res.api_keys.at = apis;
	res.api_keys.len = rk_countof(apis);
	node_link_reached(&k->conn);
	(void)request(k, &head);
	send_response(k, &head, &res);
	return k;
}

/* Checks that the oldest open request has these one-letter keys, and responds with err for the first `rows` of them. */
static void
respond_to_some(struct conn *k, const char *keys, int32_t rows, enum rk_err err)
{
	struct kp_find_coordinator_res_coordinators row[JOBS];
	struct kp_find_coordinator_res res = { .coordinators = { row, rows } };
	struct kp_head head;
	const struct kp_find_coordinator_req *q = request(k, &head);
	char sent[JOBS + 1] = "";

	ck_assert_int_le(q->coordinator_keys.len, JOBS);
	for (int32_t i = 0; i < q->coordinator_keys.len; i++) {
		sent[i] = q->coordinator_keys.at[i].at[0];
		row[i] = (struct kp_find_coordinator_res_coordinators){ .key = q->coordinator_keys.at[i], .host = rk_lit(""),
			.error_code = rk_err_wire(err) };
	}
	ck_assert_str_eq(sent, keys);
	send_response(k, &head, &res);
}

static void
respond(struct conn *k, const char *keys, enum rk_err err)
{
	respond_to_some(k, keys, (int32_t)strlen(keys), err);
}

static uint32_t
open_requests(const struct conn *k)
{
	return k->sends - k->responses;
}

static void
disconnect(struct conn *k)
{
	k->closed = k->gone = true;
	node_link_gone(&k->conn);
}

/* --- The sender's user */

static struct job *
job_of(const struct node_item *item)
{
	return rk_of(item, struct job, item);
}

static void
route(struct node_item *item)
{
	job_of(item)->routes++;
	node_item_enqueue(item, job_of(item)->broker);
}

static struct rk_str
key_of(const struct node_item *item)
{
	return job_of(item)->key;
}

static void
build(struct node_batch *b)
{
	struct kp_find_coordinator_req *q = rk_arena_get(&b->arena, 1, sizeof *q);

	q->coordinator_keys.at = rk_arena_get(&b->arena, (size_t)b->count, sizeof *q->coordinator_keys.at);
	rk_list_each(&b->items, m)
		q->coordinator_keys.at[q->coordinator_keys.len++] = key_of(rk_of(m, struct node_item, link));
	ck_assert_int_eq(q->coordinator_keys.len, b->count);
	b->request = (struct node_request){ KP_FIND_COORDINATOR, API_VERSION, API_VERSION, TIMEOUT_MS, q };
}

static void
on_result(struct node_item *item, enum rk_err err)
{
	struct job *j = job_of(item);

	ck_assert(item->state == NODE_ITEM_HELD && j->result == PENDING);
	if (err != RK_OK && retry_failures) {
		node_item_retry(item);
		return;
	}
	j->result = (int)err;
	node_item_remove(item);
	if (j->cancels != NULL)
		node_item_remove(&j->cancels->item);
}

static void
on_response(struct node_batch *b, const void *response)
{
	const struct kp_find_coordinator_res *res = response;

	for (int32_t i = 0; i < res->coordinators.len && !rk_list_empty(&b->items); i++)
		if (rk_str_eq(res->coordinators.at[i].key, key_of(rk_of(b->items.next, struct node_item, link))))
			on_result(node_batch_take(b), rk_err_of_wire(res->coordinators.at[i].error_code));
}

static void
on_deadline(struct node_item *item)
{
	job_of(item)->deadlines++;
}

static void
on_close(struct node_item *item)
{
	job_of(item)->closed = true;
	node_item_remove(item);
}

static void
send_local(struct node_batch *b)
{
	local_batch = b;
}

static void
cancel_local(struct node_batch *b)
{
	ck_assert_ptr_eq(b, local_batch);
	local_batch = NULL;
}

static void
start(struct job *j, const char *key, int32_t broker)
{
	*j = (struct job){ .key = rk_str_of(key), .broker = broker, .result = PENDING };
	node_item_add(&sender, &j->item);
	node_item_schedule(&j->item);
}

/* Job 0, "a", is in flight to broker 0. */
static struct conn *
one_in_flight(void)
{
	start(&job[0], "a", 0);
	pass(0);
	return accept_last();
}

static void
begin(void)
{
	static const struct rk_world world = { .now_ms = now_ms, .conn_send = conn_send, .conn_resume = conn_resume,
		.conn_close = conn_close, .conn_open = conn_open };
	static struct rk_env env = { .world = &world };
	static struct conf conf = { .node_id = OWN_ID };

	node = rk_new(struct node);
	node->env = &env;
	node->conf = &conf;
	rk_list_init(&node->wires);
	rk_arena_init(&arena, 1 << 20);
	clock_ms = 1000;
	conns = 0;
	retry_failures = false;
	local_batch = NULL;
	for (int i = 0; i < BROKERS; i++)
		registered[i] = (struct core_broker){ .active = true, .reachable = true, .port = (uint16_t)(7000 + i),
			.host = "other.example" };
	kind = (struct node_sender_kind){ .purpose = "test", .batch_max = 3, .in_flight_max = 1, .backoff_min_ms = 10,
		.backoff_max_ms = 40, .check_ms = 100, .route = route, .build = build, .on_response = on_response,
		.on_failure = on_result, .on_deadline = on_deadline, .on_close = on_close };
	node_sender_open(&sender, node, &kind);
}

static void
end(void)
{
	if (sender.kind != NULL)
		node_sender_close(&sender);
	for (uint32_t i = 0; i < conns; i++) {
		ck_assert(conn[i].closed);
		if (!conn[i].gone)
			disconnect(&conn[i]);
	}
	ck_assert_uint_eq(node->timers.count, 0);
	rk_timers_free(&node->timers);
	rk_mem_put(node);
	rk_arena_free(&arena);
}

/* --- Destinations */

START_TEST(without_send_local_the_own_broker_is_reached_through_its_listener)
{
	start(&job[0], "a", OWN_ID);
	ck_assert_int_eq(job[0].routes, 0); /* no callback from node_item_schedule */
	pass(0);
	struct conn *k = accept_last();
	ck_assert(strcmp(k->host, "other.example") == 0 && k->port == 7001 && local_batch == NULL);
	respond(k, "a", RK_OK);
	ck_assert_int_eq(job[0].result, RK_OK);
	pass(100);
	ck_assert_uint_eq(node->timers.count, 0); /* an idle sender has no timer */
}
END_TEST

START_TEST(local_requests_use_no_socket_and_do_not_wait_for_each_other)
{
	kind.send_local = send_local;
	kind.cancel_local = cancel_local;
	start(&job[0], "a", OWN_ID);
	pass(0);
	struct node_batch *first = local_batch;
	start(&job[1], "b", OWN_ID);
	pass(0);
	ck_assert(first != NULL && local_batch != first && conns == 0);
	node_batch_complete(first, RK_NO_MEMORY, NULL);
	ck_assert_int_eq(job[0].result, RK_NO_MEMORY);
	node_sender_close(&sender);
	ck_assert(local_batch == NULL && job[1].closed);
}
END_TEST

START_TEST(brokers_and_lanes_do_not_wait_for_each_other)
{
	struct conn *slow = one_in_flight();

	start(&job[1], "b", 2);
	pass(0);
	respond(accept_last(), "b", RK_OK);
	start(&job[2], "c", 0);
	job[2].item.lane = 1;
	pass(0);
	respond(accept_last(), "c", RK_OK);
	ck_assert(conns == 3 && conn[2].port == slow->port && job[0].result == PENDING);
	ck_assert(node_sender_busy(&sender, 0) && !node_sender_busy(&sender, 2));
}
END_TEST

START_TEST(a_broker_that_moved_gets_the_next_request_at_its_new_address)
{
	struct conn *old = one_in_flight();

	registered[0].port = 8000;
	start(&job[1], "b", 0);
	pass(0);
	respond(old, "a", RK_OK);
	ck_assert(job[0].result == RK_OK && old->closed);
	struct conn *k = accept_last();
	ck_assert_int_eq(k->port, 8000);
	respond(k, "b", RK_OK);
}
END_TEST

START_TEST(items_for_a_broker_without_an_address_fail)
{
	registered[0].reachable = false;
	start(&job[0], "a", 0), start(&job[1], "b", 0);
	pass(0);
	ck_assert(job[0].result == RK_NETWORK_EXCEPTION && job[1].result == RK_NETWORK_EXCEPTION && conns == 0);
}
END_TEST

/* --- Batching */

START_TEST(items_that_arrive_during_a_request_form_the_next_ones_in_order)
{
	static const char *const keys[] = { "a", "b", "c", "d", "e" };
	struct conn *k = one_in_flight();

	for (int i = 1; i < 5; i++) {
		start(&job[i], keys[i], 0);
		pass(1);
	}
	ck_assert_uint_eq(open_requests(k), 1);
	respond(k, "a", RK_OK);
	respond(k, "bcd", RK_OK); /* sent without waiting for a timer */
	respond(k, "e", RK_OK);
	ck_assert(job[4].result == RK_OK && conns == 1);
}
END_TEST

START_TEST(groups_have_separate_requests_and_take_turns)
{
	static const char *const keys[] = { "a", "b", "c", "d", "x", "y" };

	kind.in_flight_max = 2;
	for (int i = 0; i < 6; i++)
		start(&job[i], keys[i], 0);
	job[4].item.group_name = rk_lit("other");
	job[5].item.group_tag = 1;
	pass(0);
	struct conn *k = accept_last();
	ck_assert_uint_eq(open_requests(k), 2);
	respond(k, "abc", RK_OK), respond(k, "x", RK_OK), respond(k, "y", RK_OK), respond(k, "d", RK_OK);
}
END_TEST

START_TEST(items_with_equal_unique_keys_go_in_separate_requests_in_order)
{
	kind.unique_key = key_of;
	start(&job[0], "a", 0), start(&job[1], "a", 0), start(&job[2], "b", 0), start(&job[3], "a", 0);
	pass(0);
	struct conn *k = accept_last();
	respond(k, "ab", RK_OK), respond(k, "a", RK_OK);
	ck_assert(job[1].result == RK_OK && job[3].result == PENDING);
}
END_TEST

START_TEST(a_sender_that_its_user_flushes_works_only_then)
{
	kind.flushed_by_user = true;
	start(&job[0], "a", 0);
	ck_assert_int_eq(rk_timers_next(&node->timers), clock_ms); /* the event loop is woken */
	pass(0);
	ck_assert_int_eq(job[0].routes, 0);
	node_sender_flush(&sender);
	struct conn *k = accept_last();
	start(&job[1], "b", 0);
	node_sender_flush(&sender);
	respond(k, "a", RK_OK);
	ck_assert_uint_eq(open_requests(k), 0);
	node_sender_flush(&sender);
	respond(k, "b", RK_OK);
}
END_TEST

START_TEST(one_flush_routes_a_part_of_many_items_and_keeps_their_order)
{
	enum { MANY = 3000 };
	struct job *many = rk_mem_get(MANY * sizeof *many);

	for (int i = 0; i < MANY - 1; i++)
		start(&many[i], "m", 0);
	node_sender_flush(&sender);
	ck_assert(many[0].routes == 1 && many[MANY - 2].routes == 0);
	start(&many[MANY - 1], "m", 0);
	node_sender_flush(&sender);
	ck_assert_int_eq(many[MANY - 1].routes, 0);
	pass(1);
	for (int i = 0; i < MANY; i++)
		ck_assert_int_eq(many[i].routes, 1);
	node_sender_close(&sender);
	rk_mem_put(many);
}
END_TEST

/* With an operation that walks the queue, this would take minutes. */
START_TEST(a_long_queue_is_filled_and_cancelled_in_linear_time)
{
	enum { MANY = 200000 };
	struct job *many = rk_mem_get(MANY * sizeof *many);
	struct conn *k = one_in_flight();

	for (int i = 0; i < MANY; i++) {
		start(&many[i], "m", 0);
		pass(0);
	}
	for (int i = MANY; i-- > 0;)
		node_item_remove(&many[i].item);
	rk_mem_put(many);
	respond(k, "a", RK_OK);
	ck_assert(open_requests(k) == 0 && sender.queues.count == 0);
}
END_TEST

/* --- Retries and timeouts */

START_TEST(the_backoff_doubles_up_to_its_limit)
{
	struct conn *k = one_in_flight();

	retry_failures = true;
	for (int i = 0; i < 2 * NODE_BACKOFF_STEPS; i++) {
		respond(k, "a", RK_NOT_COORDINATOR);
		pass(rk_min(10 << i, 40) - 1);
		ck_assert_uint_eq(open_requests(k), 0);
		pass(1);
	}
	respond(k, "a", RK_OK);
	ck_assert_int_eq(job[0].result, RK_OK);
}
END_TEST

START_TEST(retried_items_are_routed_again_and_stay_together_in_order)
{
	retry_failures = true;
	start(&job[0], "a", 0), start(&job[1], "b", 0), start(&job[2], "c", 0);
	pass(0);
	disconnect(accept_last());
	job[0].broker = job[1].broker = job[2].broker = 2;
	pass(10);
	struct conn *k = accept_last();
	ck_assert_int_eq(k->port, 7002);
	respond(k, "abc", RK_OK);
}
END_TEST

START_TEST(an_item_that_the_response_omits_fails)
{
	start(&job[0], "a", 0), start(&job[1], "b", 0);
	pass(0);
	respond_to_some(accept_last(), "ab", 1, RK_OK);
	ck_assert(job[0].result == RK_OK && job[1].result == RK_NETWORK_EXCEPTION);
}
END_TEST

START_TEST(a_request_times_out_and_the_queue_continues_on_a_new_connection)
{
	struct conn *k = one_in_flight();

	start(&job[1], "b", 0);
	pass(TIMEOUT_MS - 1);
	ck_assert_int_eq(job[0].result, PENDING);
	pass(1);
	ck_assert(job[0].result == RK_REQUEST_TIMED_OUT && k->closed);
	respond(accept_last(), "b", RK_OK);
}
END_TEST

START_TEST(a_deadline_is_reported_once_in_any_state)
{
	kind.deadline_ms = 1000;
	struct conn *k = one_in_flight();
	pass(500);
	start(&job[1], "b", 0);
	pass(400);
	ck_assert_int_eq(job[0].deadlines, 0);
	pass(100);
	ck_assert(job[0].deadlines == 1 && job[1].deadlines == 0);
	pass(500);
	ck_assert(job[0].deadlines == 1 && job[1].deadlines == 1);
	respond(k, "a", RK_OK);
	ck_assert_int_eq(job[0].result, RK_OK);
}
END_TEST

START_TEST(a_request_to_an_inactive_broker_is_abandoned_with_its_queue)
{
	kind.abandon_at = NODE_BROKER_INACTIVE;
	kind.abandon_fails_queue = true;
	struct conn *k = one_in_flight();
	start(&job[1], "b", 0);
	pass(100);
	ck_assert_int_eq(job[0].result, PENDING);
	registered[0].active = false;
	pass(100);
	ck_assert(job[0].result == RK_NETWORK_EXCEPTION && job[1].result == RK_NETWORK_EXCEPTION && !k->closed);
	respond(k, "a", RK_OK); /* too late: on_result would reject a second call */
}
END_TEST

START_TEST(a_fenced_broker_is_disconnected)
{
	kind.abandon_at = NODE_BROKER_FENCED;
	kind.abandon_disconnects = true;
	struct conn *k = one_in_flight();
	start(&job[1], "b", 0);
	registered[0].active = false;
	pass(100);
	ck_assert_int_eq(job[0].result, PENDING);
	registered[0].fenced = true;
	pass(100);
	ck_assert(job[0].result == RK_NETWORK_EXCEPTION && k->closed);
	respond(accept_last(), "b", RK_OK);
}
END_TEST

/* --- Cancellation and closing */

/* Job 0 is in backoff, 1 in flight, 2 queued and 3 ready. */
static struct conn *
one_in_each_state(void)
{
	struct conn *k = one_in_flight();

	retry_failures = true;
	respond(k, "a", RK_NOT_COORDINATOR);
	start(&job[1], "b", 0), pass(0);
	start(&job[2], "c", 0), pass(0);
	start(&job[3], "d", 0);
	ck_assert(job[0].item.state == NODE_ITEM_BACKOFF && job[1].item.state == NODE_ITEM_IN_FLIGHT);
	ck_assert(job[2].item.state == NODE_ITEM_QUEUED && job[3].item.state == NODE_ITEM_READY);
	return k;
}

START_TEST(a_removed_item_gets_no_callback_in_any_state)
{
	struct conn *k = one_in_each_state();

	for (int i = 0; i < 4; i++)
		node_item_remove(&job[i].item), node_item_remove(&job[i].item);
	ck_assert(node_sender_busy(&sender, 0));
	respond(k, "b", RK_OK);
	pass(1000);
	for (int i = 0; i < 4; i++)
		ck_assert(job[i].result == PENDING && job[i].routes == (i < 3));
	ck_assert(open_requests(k) == 0 && node->timers.count == 0);
}
END_TEST

START_TEST(a_callback_may_remove_another_item_of_its_batch)
{
	start(&job[0], "a", 0), start(&job[1], "b", 0), start(&job[2], "c", 0);
	job[0].cancels = &job[1];
	pass(0);
	respond(accept_last(), "abc", RK_OK);
	ck_assert(job[0].result == RK_OK && job[1].result == PENDING && job[2].result == RK_OK);
}
END_TEST

START_TEST(a_batch_cancelled_before_the_connection_is_ready_is_never_sent)
{
	start(&job[0], "a", 0), pass(0);
	start(&job[1], "b", 0), pass(0);
	node_batch_cancel(job[0].item.batch);
	pass(0);
	respond(accept_last(), "b", RK_OK);
	ck_assert(job[0].item.state == NODE_ITEM_HELD && job[0].result == PENDING);
}
END_TEST

START_TEST(closing_releases_items_in_any_state_without_a_result)
{
	struct conn *k = one_in_each_state();

	node_sender_close(&sender);
	for (int i = 0; i < 4; i++)
		ck_assert(job[i].closed && job[i].result == PENDING);
	ck_assert(k->closed && node->timers.count == 0);
}
END_TEST

START_TEST(a_stopping_node_sends_nothing_and_reports_nothing)
{
	struct conn *k = one_in_each_state();

	node->stopping = true;
	respond(k, "b", RK_OK);
	pass(1000);
	ck_assert(job[1].result == PENDING && job[3].routes == 0 && open_requests(k) == 0);
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = {
		without_send_local_the_own_broker_is_reached_through_its_listener,
		local_requests_use_no_socket_and_do_not_wait_for_each_other,
		brokers_and_lanes_do_not_wait_for_each_other,
		a_broker_that_moved_gets_the_next_request_at_its_new_address,
		items_for_a_broker_without_an_address_fail,
		items_that_arrive_during_a_request_form_the_next_ones_in_order,
		groups_have_separate_requests_and_take_turns,
		items_with_equal_unique_keys_go_in_separate_requests_in_order,
		a_sender_that_its_user_flushes_works_only_then,
		a_long_queue_is_filled_and_cancelled_in_linear_time,
		one_flush_routes_a_part_of_many_items_and_keeps_their_order,
		the_backoff_doubles_up_to_its_limit,
		retried_items_are_routed_again_and_stay_together_in_order,
		an_item_that_the_response_omits_fails,
		a_request_times_out_and_the_queue_continues_on_a_new_connection,
		a_deadline_is_reported_once_in_any_state,
		a_request_to_an_inactive_broker_is_abandoned_with_its_queue,
		a_fenced_broker_is_disconnected,
		a_removed_item_gets_no_callback_in_any_state,
		a_callback_may_remove_another_item_of_its_batch,
		a_batch_cancelled_before_the_connection_is_ready_is_never_sent,
		closing_releases_items_in_any_state_without_a_result,
		a_stopping_node_sends_nothing_and_reports_nothing,
	};

	return claims("node_sender", claim, rk_countof(claim), begin, end);
}
