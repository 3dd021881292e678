/* t_late_markers.c - markers on a connection that its coordinator has replaced are not written. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/write_txn_markers.h"
#include "src/access/acl.h"
#include "tests/claim.h"
#include "tests/sim/world/net.h"
#include "tests/sim/world/one.h"

enum { OLDER, NEWER, CLIENTS };

static struct sim_client clients[CLIENTS];
static int closes;

static void
ignore_line(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static void
ignore_response(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	(void)c, (void)frame, (void)len;
}

static void
closed(struct sim_client *c)
{
	(void)c;
	closes++;
}

static void
before(void)
{
	struct kp_create_topics_req_topics topic = { .name = rk_lit("t"), .num_partitions = 1, .replication_factor = 1 };
	struct kp_create_topics_req q = { .topics = { &topic, 1 }, .timeout_ms = 5000 };

	one_start(ignore_line);
	ck_assert_ptr_nonnull(one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q));
	closes = 0;
	for (int i = 0; i < CLIENTS; i++) {
		clients[i] = (struct sim_client){ .answer = ignore_response, .closed = closed };
		one_dial(&clients[i]);
		one_pass(ONE_SECOND);
	}
}

static void
after(void)
{
	for (int i = 0; i < CLIENTS; i++)
		if (clients[i].link != NULL)
			sim_client_close(&clients[i]);
	one_pass(ONE_SECOND);
	one_stop();
}

/* Sends a commit marker for t-0. True if it was appended. */
static bool
mark(int client, const char *client_id)
{
	int32_t partition = 0;
	struct kp_write_txn_markers_req_markers_topics topic = { .name = rk_lit("t"), .partition_indexes = { &partition, 1 } };
	struct kp_write_txn_markers_req_markers marker = { .producer_id = 7, .transaction_result = true,
		.topics = { &topic, 1 } };
	struct kp_write_txn_markers_req q = { .markers = { &marker, 1 } };
	struct kp_head h = { .key = KP_WRITE_TXN_MARKERS, .version = 1, .client_id = rk_str_of(client_id), .flex = true };
	uint64_t state = one_state();
	struct rk_out o;

	rk_out_init(&o, one_arena());
	kp_head_write(&h, &o);
	kp_write(&kp_write_txn_markers_req_d, 1, &q, &o);
	struct rk_str frame = rk_out_flat(&o, one_arena());
	sim_client_send(&clients[client], frame.at, (uint32_t)frame.len);
	one_pass(ONE_SECOND);
	return one_state() != state;
}

START_TEST(a_marker_that_its_retry_overtook_is_dropped)
{
	ck_assert(mark(NEWER, "broker-2-txn-markers"));
	ck_assert(!mark(OLDER, "broker-2-txn-markers"));
	ck_assert_int_eq(closes, 1);
	ck_assert(mark(NEWER, "broker-2-txn-markers"));
}
END_TEST

START_TEST(the_same_holds_for_a_kafka_coordinator_whose_retry_has_disconnected)
{
	ck_assert(mark(OLDER, "broker-2-txn-marker-sender"));
	ck_assert(mark(NEWER, "broker-2-txn-marker-sender"));
	sim_client_close(&clients[NEWER]);
	one_pass(ONE_SECOND);
	ck_assert(!mark(OLDER, "broker-2-txn-marker-sender"));
}
END_TEST

START_TEST(the_two_connections_of_a_coordinator_are_independent)
{
	ck_assert(mark(NEWER, "broker-2-slow-txn-markers"));
	ck_assert(mark(OLDER, "broker-2-txn-markers"));
}
END_TEST

START_TEST(a_tool_may_use_several_connections)
{
	ck_assert(mark(NEWER, "adminclient-1"));
	ck_assert(mark(OLDER, "adminclient-1"));
}
END_TEST

START_TEST(a_client_without_rights_cannot_displace_a_coordinator)
{
	struct access_book *nobody = access_book_new(rk_lit(""), false);

	access_book_ready(nobody);
	one_book(nobody);
	ck_assert(!mark(NEWER, "broker-2-txn-markers"));
	one_book(NULL);
	access_book_free(nobody);
	ck_assert(mark(OLDER, "broker-2-txn-markers"));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_marker_that_its_retry_overtook_is_dropped,
		the_same_holds_for_a_kafka_coordinator_whose_retry_has_disconnected,
		the_two_connections_of_a_coordinator_are_independent, a_tool_may_use_several_connections,
		a_client_without_rights_cannot_displace_a_coordinator };

	return claims("node_late_markers", all, rk_countof(all), before, after);
}
