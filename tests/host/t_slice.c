/* t_slice.c - the size of slices follows the traffic of the event loop. The tests set the loop's clock. */
#include "src/host/net/slice.h"
#include "tests/claim.h"

enum { CONNS = 40 };
static struct host_world world;
static struct host_conn conn[CONNS];
static const struct host_line plain;

static void
start(void)
{
	world = (struct host_world){ .turns.since_us = 1 };
	rk_list_init(&world.ready);
	rk_list_init(&world.eager);
	rk_list_init(&world.heavy);
	for (int i = 0; i < CONNS; i++) {
		conn[i] = (struct host_conn){ .conn.env = &world.env, .line = &plain };
		rk_list_init(&conn[i].ready);
		rk_list_init(&conn[i].dirty);
	}
}

static void
respond(struct host_conn *c, uint32_t bytes)
{
	struct rk_piece piece[] = { { .len = 4 }, { .len = bytes - 4 } };

	host_slice_classify(c, &(struct host_send){ .piece = piece, .count = 2 });
	if (c->heavy)
		rk_list_add(&world.heavy, &c->dirty);
}

START_TEST(a_short_response_keeps_slices_small_for_a_while)
{
	start();
	respond(&conn[0], HOST_TURN + 1);
	ck_assert_uint_eq(host_slice_bytes(&conn[0]), HOST_SLICE_MAX);
	respond(&conn[1], HOST_TURN);
	ck_assert(conn[0].heavy && !conn[1].heavy);
	world.turns.since_us += HOST_SHARED_US - 1;
	ck_assert_uint_eq(host_slice_bytes(&conn[0]), HOST_TURN);
	world.turns.since_us++;
	ck_assert_uint_eq(host_slice_bytes(&conn[0]), HOST_SLICE_MAX);
}
END_TEST

START_TEST(a_request_that_waits_keeps_slices_small)
{
	start();
	respond(&conn[0], HOST_CHUNK);
	rk_list_add(&world.ready, &conn[1].ready);
	ck_assert_uint_eq(host_slice_bytes(&conn[0]), HOST_TURN);
	rk_list_del(&conn[1].ready);
	rk_list_add(&world.eager, &conn[1].ready);
	ck_assert_uint_eq(host_slice_bytes(&conn[0]), HOST_TURN);
}
END_TEST

START_TEST(slices_shrink_as_more_connections_take_turns)
{
	start();
	respond(&conn[0], 100);
	for (uint32_t i = 1; i < CONNS; i++) {
		respond(&conn[i], HOST_CHUNK);
		uint32_t slice = host_slice_bytes(&conn[1]);
		ck_assert_uint_ge(slice, HOST_GIVE);
		ck_assert_uint_le(slice * i, rk_max(HOST_CHUNK, i * HOST_GIVE));
	}
}
END_TEST

START_TEST(responses_of_a_network_thread_do_not_count_for_the_core)
{
	start();
	respond(&conn[0], HOST_CHUNK);
	conn[1].loan = (void *)&world; /* never dereferenced */
	respond(&conn[1], 100);
	ck_assert_uint_eq(host_slice_bytes(&conn[0]), HOST_SLICE_MAX);
}
END_TEST

int
main(void)
{
	const TTest *all[] = { a_short_response_keeps_slices_small_for_a_while, a_request_that_waits_keeps_slices_small,
		slices_shrink_as_more_connections_take_turns, responses_of_a_network_thread_do_not_count_for_the_core };

	return claims("host_slice", all, rk_countof(all), NULL, NULL);
}
