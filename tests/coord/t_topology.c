/* t_topology.c - claims about topologies: how many partitions and tasks follow from them, and which are none. */
#include "src/coord/streams/topology.h"
#include "tests/claim.h"
#include "tests/coord/streams_help.h"

static struct rk_arena arena;
static struct coord_topology *y;
static const char *why;

static void
before(void)
{
	rk_arena_init(&arena, 1 << 30);
}

static void
after(void)
{
	coord_topology_free(y);
	y = NULL;
	rk_arena_free(&arena);
}

static struct coord_topology *
read_one(const char *text)
{
	return coord_topology_new(topology_bytes(topology_of(text, &arena), &arena), &why);
}

static void
exists(const char *topic, int32_t partitions)
{
	const struct coord_use *u = coord_topology_topic(y, rk_str_of(topic));

	if (u != NULL)
		y->topic[u - y->topic].exists = partitions;
}

/* Where t has 4 partitions and u 3. */
static enum coord_fit
laid(const char *text)
{
	coord_topology_free(y);
	y = read_one(text);
	ck_assert_msg(y != NULL, "%s", why);
	exists("t", 4), exists("u", 3);
	coord_topology_lay(y);
	return y->fit;
}

static int32_t
tasks(const char *id)
{
	return coord_topology_sub(y, rk_str_of(id))->tasks;
}

static int32_t
wants(const char *topic)
{
	const struct coord_use *u = coord_topology_topic(y, rk_str_of(topic));

	return coord_topology_wants(y, u->maker, u->place);
}

START_TEST(there_are_as_many_tasks_as_the_largest_source_has_partitions)
{
	ck_assert_int_eq(laid("u t; u"), COORD_READY);
	ck_assert_int_eq(tasks("0"), 4);
	ck_assert_int_eq(tasks("1"), 3);
	ck_assert_int_eq(laid(""), COORD_READY);
}
END_TEST

START_TEST(internal_topics_follow_from_what_their_writers_read)
{
	ck_assert_int_eq(laid("<b =log; <a >b; u >a; t >c; <c:7 =other"), COORD_NO_INTERNAL);
	ck_assert(wants("a") == 3 && wants("b") == 3 && wants("log") == 3);
	ck_assert(wants("c") == 7 && wants("other") == 7);
	ck_assert_str_eq(y->why, "Internal topics are missing: a, b, c and 2 additional topics");
	exists("a", 3), exists("b", 3), exists("log", 3), exists("c", 7), exists("other", 7);
	coord_topology_lay(y);
	ck_assert_int_eq(y->fit, COORD_READY);
	exists("log", 4);
	coord_topology_lay(y);
	ck_assert_int_eq(y->fit, COORD_MISFIT);
}
END_TEST

START_TEST(of_two_writers_the_first_in_kafkas_order_decides)
{
	laid("u >a; t >a; <a");
	ck_assert_int_eq(wants("a"), 3);
	/* A hash table of 16 has "10" behind "9", and "11" in front of "1". */
	laid("<a; u >a; <a; <a; <a; <a; <a; <a; <a; <a; <a; t >a");
	ck_assert_int_eq(wants("a"), 4);
}
END_TEST

START_TEST(what_is_joined_has_equally_many_partitions)
{
	ck_assert_int_eq(laid("u >a; t <a &"), COORD_NO_INTERNAL);
	ck_assert_int_eq(wants("a"), 4);
	ck_assert_int_eq(laid("u >a; t >b; <a <b &"), COORD_NO_INTERNAL);
	ck_assert(wants("a") == 4 && wants("b") == 4);
	ck_assert_int_eq(laid("u >a; t >b; <a:2 <b &"), COORD_NO_INTERNAL);
	ck_assert(wants("a") == 2 && wants("b") == 2);
	ck_assert_int_eq(laid("t u &"), COORD_MISFIT);
	ck_assert_int_eq(laid("u >a; t <a:2 &"), COORD_MISFIT);
	ck_assert_ptr_nonnull(strstr(y->why, "[2] of repartition topic [a] doesn't match number of partitions [4]"));
	ck_assert_int_eq(laid("u >a >b; <a:2 <b:5 &"), COORD_MISFIT);
}
END_TEST

START_TEST(a_source_that_is_missing_is_named)
{
	ck_assert_int_eq(laid("t none >a; <a"), COORD_NO_SOURCES);
	ck_assert_str_eq(y->why, "Source topics none are missing.");
}
END_TEST

START_TEST(a_cycle_is_invalid_unless_a_source_feeds_it)
{
	static const char *const bad[] = { "<a >b; <b >a", "<a >a", "t; <a", "t; =log" };

	for (size_t i = 0; i < rk_countof(bad); i++) {
		ck_assert_int_eq(laid(bad[i]), COORD_INVALID);
		ck_assert_int_eq(y->err, RK_STREAMS_INVALID_TOPOLOGY);
	}
	ck_assert_int_eq(laid("t <a >b; <b >a"), COORD_NO_INTERNAL);
	ck_assert_int_eq(laid("t >a; <a:-1"), COORD_INVALID);
	ck_assert_int_eq(laid("t =log =log"), COORD_INVALID);
}
END_TEST

START_TEST(what_is_no_topology_is_not_read)
{
	struct kp_streams_group_heartbeat_req_topology *t = topology_of("t &; u", &arena);

	t->subtopologies.at[1].subtopology_id = rk_lit("0");
	ck_assert_ptr_null(coord_topology_new(topology_bytes(t, &arena), &why));
	t->subtopologies.len = 1;
	t->subtopologies.at[0].copartition_groups.at[0].source_topics.at[0] = 1;
	ck_assert_ptr_null(coord_topology_new(topology_bytes(t, &arena), &why));
	t->subtopologies.len = 0;
	t->epoch = -1;
	ck_assert_ptr_null(coord_topology_new(topology_bytes(t, &arena), &why));
	ck_assert_ptr_null(coord_topology_new(rk_lit("\0\0"), &why));
}
END_TEST

START_TEST(the_order_of_subtopologies_makes_no_other_topology)
{
	struct kp_streams_group_heartbeat_req_topology *t = topology_of("u; t", &arena);

	t->subtopologies.at[0].subtopology_id = rk_lit("1");
	t->subtopologies.at[1].subtopology_id = rk_lit("0");
	struct coord_topology *other = coord_topology_new(topology_bytes(t, &arena), &why);
	laid("t; u");
	ck_assert(coord_topology_same(y, other, &arena));
	laid("u; t");
	ck_assert(!coord_topology_same(y, other, &arena));
	coord_topology_free(other);
}
END_TEST

/* Each reads what the next one writes: Kafka goes through all of them thousands of times. */
START_TEST(a_chain_of_ten_thousand_is_laid_out_and_a_ring_refused)
{
	enum { N = 10000 };
	char *text = rk_arena_get(&arena, N, 24), *at = text;

	for (int i = 0; i < N; i++)
		at += snprintf(at, 24, "<r%d >r%d;", (i + 1) % N, i);
	at[-1] = '\0';
	ck_assert_int_eq(laid(text), COORD_INVALID);
	memcpy(at - 1, " t", 3);
	ck_assert_int_eq(laid(text), COORD_NO_INTERNAL);
	ck_assert_int_eq(tasks("0"), 4);
	ck_assert_uint_lt(y->arena.used, 8 << 20);
}
END_TEST

START_TEST(tasks_are_bounded)
{
	ck_assert_int_eq(laid("t >a; <a:2147483647 =log"), COORD_NO_INTERNAL); /* the controller will say */
	ck_assert_int_eq(wants("log"), INT32_MAX);
	laid("t; t");
	exists("t", COORD_TASKS_MAX / 2);
	coord_topology_lay(y);
	ck_assert_int_eq(y->fit, COORD_READY);
	exists("t", COORD_TASKS_MAX / 2 + 1);
	coord_topology_lay(y);
	ck_assert_int_eq(y->err, RK_STREAMS_INVALID_TOPOLOGY);
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { there_are_as_many_tasks_as_the_largest_source_has_partitions,
		internal_topics_follow_from_what_their_writers_read, of_two_writers_the_first_in_kafkas_order_decides,
		what_is_joined_has_equally_many_partitions, a_source_that_is_missing_is_named,
		a_cycle_is_invalid_unless_a_source_feeds_it, what_is_no_topology_is_not_read,
		the_order_of_subtopologies_makes_no_other_topology, a_chain_of_ten_thousand_is_laid_out_and_a_ring_refused,
		tasks_are_bounded };

	return claims("coord_topology", claim, rk_countof(claim), before, after);
}
