/* t_coalesce.c - which producers are read several requests at a time, and that no request is left unread.
 * The socket is real, and the tests set the loop's clock. */
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include "src/host/world.h"
#include "tests/claim.h"

enum {
	BATCH = 16 << 10,
	SAMPLE = HOST_COALESCE_SAMPLE_BYTES / BATCH,
	CYCLE = HOST_COALESCE_CYCLE_BYTES / BATCH,
	NO_RESPONSES = 0,
};

struct producer {
	uint32_t len, window, interval_us;
};
static const struct producer saturated = { BATCH, 5, 200 };
static struct host_world world;
static struct host_conn conn;
static int client;
static uint32_t unanswered;

static void
start(void)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof address;
	int listener = socket(AF_INET, SOCK_STREAM, 0);

	client = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, len), 0);
	ck_assert_int_eq(listen(listener, 1), 0);
	ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&address, &len), 0);
	ck_assert_int_eq(connect(client, (struct sockaddr *)&address, len), 0);
	world = (struct host_world){ .turns.since_us = 1 };
	conn = (struct host_conn){ .conn.env = &world.env, .fd = accept(listener, NULL, NULL) };
	unanswered = 0;
	close(listener);
	rk_list_init(&world.ready);
	rk_list_init(&world.coalescing);
	rk_list_init(&conn.ready);
}

static void
stop(void)
{
	close(client);
	close(conn.fd);
}

static int
watermark(void)
{
	int bytes = 0;
	socklen_t len = sizeof bytes;

	ck_assert_int_eq(getsockopt(conn.fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, &len), 0);
	ck_assert_int_eq(bytes > 1, host_coalesce_next_ms(&world) < INT64_MAX);
	return bytes;
}

/* Returns after how many of the requests the socket waited for more. */
static uint32_t
produce(struct producer p, uint32_t requests)
{
	uint32_t coalesced = 0;

	for (uint32_t i = 0; i < requests; i++) {
		world.turns.since_us += p.interval_us;
		world.now_ms = world.turns.since_us / 1000;
		host_coalesce_request(&conn, p.len);
		coalesced += watermark() > 1;
		if (++unanswered >= p.window && p.window != NO_RESPONSES)
			for (; unanswered > 0; unanswered--)
				host_coalesce_response(&conn);
	}
	return coalesced;
}

START_TEST(a_saturated_producer_is_coalesced_after_each_sample)
{
	for (int cycle = 0; cycle < 2; cycle++) {
		ck_assert_uint_eq(produce(saturated, SAMPLE - 1), 0);
		ck_assert_uint_eq(produce(saturated, CYCLE - SAMPLE + 1), CYCLE - SAMPLE + 1);
		ck_assert_int_gt(watermark(), 4 * BATCH);
		ck_assert_int_lt(watermark(), 5 * BATCH);
	}
}
END_TEST

START_TEST(other_producers_are_read_at_once)
{
	static const struct producer others[] = { { BATCH, 4, 200 }, { BATCH, 5, 600 }, { BATCH / 4, 5, 50 },
		{ 8 * BATCH, 5, 200 }, { 2 * BATCH, 5, 1200 }, { BATCH, NO_RESPONSES, 200 } };

	for (size_t i = 0; i < rk_countof(others); i++)
		ck_assert_uint_eq(produce(others[i], 3 * HOST_COALESCE_SAMPLE_BYTES / others[i].len), 0);
}
END_TEST

START_TEST(one_stall_of_the_disk_is_no_saturation)
{
	ck_assert_uint_eq(produce(saturated, 20), 0);
	ck_assert_uint_eq(produce((struct producer){ BATCH, 2, 200 }, 2 * SAMPLE), 0);
}
END_TEST

START_TEST(a_producer_that_gets_slower_loses_at_most_a_sixteenth)
{
	struct producer slower = { BATCH, 5, 300 };

	while (conn.coalesce.cycle.retries < HOST_COALESCE_RETRIES)
		(void)produce(watermark() > 1 ? slower : saturated, 1);
	int64_t start_us = world.turns.since_us;
	for (uint32_t i = 0; i < 2 * CYCLE; i++)
		(void)produce(watermark() > 1 ? slower : saturated, 1);
	int64_t lost_us = world.turns.since_us - start_us - 2 * CYCLE * (int64_t)saturated.interval_us;
	ck_assert_int_gt(lost_us, SAMPLE * (int64_t)saturated.interval_us);
	ck_assert_int_le(lost_us, 2 * SAMPLE * (int64_t)saturated.interval_us);
}
END_TEST

START_TEST(requests_with_several_batches_are_coalesced)
{
	ck_assert_uint_eq(produce((struct producer){ 4 * BATCH, 5, 800 }, SAMPLE / 4), 1);
	ck_assert_int_lt(watermark(), 5 * BATCH);
}
END_TEST

START_TEST(a_rare_pause_costs_only_one_sample)
{
	for (int i = 0; i < 2 * HOST_COALESCE_RETRIES; i++) {
		ck_assert_uint_eq(produce(saturated, SAMPLE), 1);
		ck_assert_uint_eq(produce((struct producer){ BATCH, 5, 1000000 }, 1), 0);
		ck_assert_uint_eq(produce(saturated, CYCLE), CYCLE - SAMPLE + 1);
	}
}
END_TEST

START_TEST(the_last_request_is_read_at_the_deadline)
{
	struct pollfd readable = { .fd = conn.fd, .events = POLLIN };

	ck_assert_uint_eq(produce(saturated, SAMPLE), 1);
	ck_assert_int_eq(send(client, "last", 4, 0), 4);
	world.now_ms += HOST_COALESCE_DEADLINE_MS - 1;
	host_coalesce_expire(&world);
	ck_assert(rk_list_empty(&world.ready) && poll(&readable, 1, 0) == 0);
	ck_assert_int_eq(host_coalesce_next_ms(&world), ++world.now_ms);
	host_coalesce_expire(&world);
	ck_assert(conn.readable && !rk_list_empty(&world.ready));
	ck_assert_int_eq(watermark(), 1);
	ck_assert_int_eq(poll(&readable, 1, -1), 1);
}
END_TEST

START_TEST(a_producer_that_begins_to_wait_for_each_response_is_soon_read_at_once)
{
	uint32_t delayed = 0;

	for ((void)produce(saturated, CYCLE / 2); watermark() > 1; delayed++) {
		world.now_ms = host_coalesce_next_ms(&world);
		host_coalesce_expire(&world);
		(void)produce((struct producer){ BATCH, 1, 1000 * HOST_COALESCE_DEADLINE_MS }, 1);
	}
	ck_assert_uint_eq(delayed, 5);
}
END_TEST

/* Sends the bytes, which are less than a request, and reads them while the connection is coalesced. */
static void
read_coalesced(const char *bytes, size_t len)
{
	static uint8_t scratch[HOST_SCRATCH];
	struct pollfd readable = { .fd = conn.fd, .events = POLLIN };

	ck_assert_int_eq(send(client, bytes, len, 0), len);
	ck_assert(len == 0 || poll(&readable, 1, -1) == 1);
	ck_assert_uint_eq(produce(saturated, SAMPLE), 1);
	world.scratch = scratch;
	world.opt.request_max_bytes = BATCH;
	rk_list_init(&world.eager);
	host_budget_open(&world);
	conn.line = &host_plain;
	conn.active_ms = world.now_ms;
	conn.readable = true;
	host_conn_wants_read(&conn);
	host_conns_read(&world);
}

START_TEST(an_empty_read_keeps_no_buffer)
{
	read_coalesced("", 0);
	ck_assert(conn.stash == NULL && conn.account.charged == 0);
}
END_TEST

START_TEST(a_partial_size_stays_in_the_stash)
{
	read_coalesced("\0\0\1", 3);
	ck_assert_uint_eq(conn.stash_len, 3);
	ck_assert_mem_eq(conn.stash + conn.stash_at, "\0\0\1", 3);
	rk_mem_put(conn.stash);
}
END_TEST

START_TEST(the_rest_of_a_begun_request_is_read_at_once)
{
	read_coalesced("\0\0\0\10half", 8);
	ck_assert_uint_eq(conn.got, 4);
	ck_assert_int_eq(watermark(), 1);
	rk_mem_put(conn.frame);
}
END_TEST

START_TEST(a_network_thread_gets_a_socket_without_a_watermark)
{
	ck_assert_uint_eq(produce(saturated, SAMPLE), 1);
	host_coalesce_stop(&conn);
	ck_assert_int_eq(watermark(), 1);
	conn.loan = (void *)&world; /* never dereferenced */
	ck_assert_uint_eq(produce(saturated, SAMPLE), 0);
}
END_TEST

int
main(void)
{
	const TTest *all[] = { a_saturated_producer_is_coalesced_after_each_sample, other_producers_are_read_at_once,
		one_stall_of_the_disk_is_no_saturation, a_producer_that_gets_slower_loses_at_most_a_sixteenth,
		requests_with_several_batches_are_coalesced, a_rare_pause_costs_only_one_sample,
		the_last_request_is_read_at_the_deadline, an_empty_read_keeps_no_buffer, a_partial_size_stays_in_the_stash,
		a_producer_that_begins_to_wait_for_each_response_is_soon_read_at_once,
		the_rest_of_a_begun_request_is_read_at_once, a_network_thread_gets_a_socket_without_a_watermark };

	return claims("host_coalesce", all, rk_countof(all), start, stop);
}
