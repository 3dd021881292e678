/* t_even.c - what every plan keeps to, in clusters drawn from seeds; and what it comes to in some that are known. */
#include <check.h>
#include "src/meta/balance/even.h"
#include "src/cmd/client/view.h"

enum { BROKERS_MAX = 32, PARTS_MAX = 30000, WIDE = 5, SEEDS = 300 };
static const int64_t GB = 1000000000;
static struct meta_even_broker broker[BROKERS_MAX];
static struct meta_even_part part[PARTS_MAX];
static int32_t was[PARTS_MAX][WIDE], at[PARTS_MAX][WIDE];
static struct meta_even e;
static uint64_t seed, state;

#define CLAIM(what)                                                                   \
	do {                                                                          \
		if (!(what))                                                          \
			ck_abort_msg("seed %" PRIu64 ": %s", seed, #what);            \
	} while (0)

/* The program's own says it on standard error. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	(void)fmt;
	return 1;
}

static int32_t
draw(uint32_t below)
{
	return (int32_t)cmd_random(&state, below);
}

static bool
has(const int32_t *id, int32_t len, int32_t b)
{
	return cmd_ids_has((struct cmd_ids){id, len}, b);
}

/* Open brokers with room, in so many racks by turns (0: none), and no partition. */
static void
brokers(uint32_t count, int32_t racks)
{
	e = (struct meta_even){.broker = broker, .part = part, .brokers = count, .tolerance = 0.1};
	for (int32_t i = 0; i < (int32_t)count; i++)
		broker[i] = (struct meta_even_broker){.rack = racks == 0 ? -1 : i % racks, .usable = true, .free_bytes = INT64_MAX};
}

static struct meta_even_part *
add(const int32_t *on, int32_t had, int64_t bytes, int64_t rate)
{
	uint32_t i = e.parts++;

	memcpy(was[i], on, (size_t)had * sizeof *on);
	part[i] = (struct meta_even_part){.was = was[i], .had = had, .want = had, .bytes = bytes, .rate = rate, .at = at[i]};
	return &part[i];
}
#define ON(...) (int32_t[]){__VA_ARGS__}, rk_countof(((int32_t[]){__VA_ARGS__}))

/* On some of the first brokers. A few are a hundred times as large, or as busy, as most. */
static struct meta_even_part *
add_any(uint32_t among, int32_t had, bool wild)
{
	int32_t on[WIDE], n = 0;

	while (n < had)
		n = cmd_ids_add(on, n, (struct cmd_ids){&(int32_t){draw(among)}, 1});
	int64_t bytes = (int64_t)draw(1000) * 1000000 * (wild && draw(20) == 0 ? 100 : 1);
	return add(on, had, draw(5) == 0 ? 0 : bytes, draw(3) == 0 ? 0 : draw(100000) * (wild && draw(20) == 0 ? 100 : 1));
}

/* Anything: brokers that are closed, leave or are nearly full, partitions that are fixed or want more. */
static void
any_cluster(bool tight)
{
	state = seed;
	brokers(1 + (uint32_t)draw(9), draw(4));
	for (uint32_t i = 0; i < e.brokers; i++) {
		broker[i].usable = draw(6) != 0;
		broker[i].leaving = !broker[i].usable && draw(2) == 0;
		broker[i].rack = draw(10) == 0 ? -1 : broker[i].rack;
		broker[i].free_bytes = tight && draw(2) == 0 ? draw(20) * GB : INT64_MAX;
		broker[i].spare_bytes = draw(3) * GB;
	}
	uint32_t among = 1 + (uint32_t)draw(e.brokers);
	for (int32_t n = draw(150); n > 0; n--) {
		struct meta_even_part *p = add_any(among, 1 + draw((uint32_t)rk_min(among, 4)), true);
		p->fixed = draw(10) == 0;
		p->want += draw(20) == 0;
	}
	e.tolerance = (1 + draw(30)) / 100.0;
}

static int32_t
pairs_in_racks(const int32_t *id, int32_t len)
{
	int32_t n = 0;

	for (int32_t i = 0; i < len; i++)
		for (int32_t k = 0; k < i; k++)
			n += broker[id[i]].rack >= 0 && broker[id[i]].rack == broker[id[k]].rack;
	return n;
}

static int64_t
copied(void)
{
	int64_t n = 0;

	for (uint32_t i = 0; i < e.parts; i++)
		n += part[i].bytes * meta_even_arrivals(&part[i]);
	return n;
}

static uint32_t
changed(void)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < e.parts; i++)
		n += meta_even_changes(&part[i]);
	return n;
}

/* Every so-manyth of the partitions is where the plan wants it. */
static void
carry_out(uint32_t every)
{
	for (uint32_t i = 0; i < e.parts; i += every) {
		memcpy(was[i], at[i], sizeof was[i]);
		part[i].had = part[i].len;
	}
}

/* How far the worst of the open brokers is from the mean, in bands. */
static double
worst(enum meta_load d)
{
	double most = 0;

	for (uint32_t i = 0; i < e.brokers; i++) {
		double off = (broker[i].load[d] - e.mean[d]) / e.band[d];
		off = off < 0 ? -off : off;
		most = broker[i].usable && off > most ? off : most;
	}
	return most;
}

START_TEST(no_plan_loses_a_replica_overfills_a_disk_or_uses_a_closed_broker)
{
	for (seed = 1; seed <= SEEDS; seed++) {
		int64_t come[BROKERS_MAX] = {0}, holds[BROKERS_MAX] = {0}, leads[BROKERS_MAX] = {0};
		any_cluster(true);
		meta_even_plan(&e);
		for (const struct meta_even_part *p = part; p < part + e.parts; p++) {
			CLAIM(p->len >= p->had && p->len <= p->want);
			CLAIM(!p->fixed || !meta_even_changes(p));
			leads[p->at[0]]++;
			for (int32_t i = 0; i < p->len; i++) {
				bool new = !has(p->was, p->had, p->at[i]);
				CLAIM(!has(p->at, i, p->at[i]) && (!new || broker[p->at[i]].usable));
				come[p->at[i]] += new ? p->bytes : 0;
				holds[p->at[i]] += p->bytes;
			}
		}
		for (uint32_t i = 0; i < e.brokers; i++) {
			CLAIM(come[i] <= broker[i].free_bytes);
			CLAIM(holds[i] == (int64_t)broker[i].load[META_LOAD_BYTES] && leads[i] == (int64_t)broker[i].load[META_LOAD_LEADS]);
		}
	}
}
END_TEST

START_TEST(racks_are_as_far_apart_as_one_move_can_make_them)
{
	for (seed = 1; seed <= SEEDS; seed++) {
		any_cluster(false);
		meta_even_plan(&e);
		for (struct meta_even_part *p = part; p < part + e.parts; p++)
			for (int32_t b = 0, now = pairs_in_racks(p->at, p->len); b < (int32_t)e.brokers && !p->fixed; b++)
				for (int32_t i = 0; i < p->len && broker[b].usable && !has(p->at, p->len, b); i++) {
					int32_t other[WIDE];
					memcpy(other, p->at, sizeof other);
					other[i] = b;
					CLAIM(pairs_in_racks(other, p->len) >= now);
					CLAIM(!broker[p->at[i]].leaving && p->len == p->want);
				}
	}
}
END_TEST

START_TEST(a_plan_that_was_carried_out_leaves_nothing_to_plan)
{
	uint32_t plans = 0;

	for (seed = 1; seed <= SEEDS; seed++) {
		any_cluster(false);
		for (uint32_t i = 0; i < e.brokers; i++)
			broker[i].leaving = false;
		meta_even_plan(&e);
		plans += changed() > 0;
		carry_out(1);
		meta_even_plan(&e);
		CLAIM(changed() == 0);
	}
	ck_assert_uint_gt(plans, SEEDS / 2);
}
END_TEST

/* Partitions are small beside a broker, and racks alike: nothing stands in the way. */
static void
grown_cluster(void)
{
	state = seed;
	int32_t racks = draw(2) * 3;
	brokers(6 + 3 * (uint32_t)draw(2), racks);
	for (int32_t n = 600 + draw(400); n > 0; n--)
		add_any(4, 1 + draw(3), false);
}

START_TEST(new_brokers_are_filled_until_all_are_within_the_tolerance)
{
	for (seed = 1; seed <= 20; seed++) {
		double least = 0;
		grown_cluster();
		meta_even_plan(&e);
		for (enum meta_load d = 0; d < META_LOADS; d++)
			CLAIM(worst(d) <= (d < META_LOAD_LEADS ? 1.05 : 1.5)); /* only who has a replica can lead */
		for (uint32_t i = 4; i < e.brokers; i++)
			least += e.mean[META_LOAD_BYTES];
		CLAIM(broker[0].rack >= 0 || (double)copied() <= 1.1 * least); /* nothing is shuffled among the old ones */
	}
}
END_TEST

START_TEST(a_plan_that_was_broken_off_is_taken_up_with_no_more_to_copy)
{
	for (seed = 1; seed <= 20; seed++) {
		grown_cluster();
		meta_even_plan(&e);
		int64_t whole = copied();
		carry_out(2);
		int64_t left = copied();
		meta_even_plan(&e);
		CLAIM(copied() <= left + whole / 10 && worst(META_LOAD_BYTES) <= 1.05);
	}
}
END_TEST

START_TEST(a_drain_moves_the_replicas_of_that_broker_and_no_others)
{
	for (seed = 1; seed <= 20; seed++) {
		grown_cluster();
		broker[1].usable = false;
		broker[1].leaving = e.only_leaving = true;
		meta_even_plan(&e);
		CLAIM(broker[1].load[META_LOAD_REPLICAS] == 0 && broker[1].load[META_LOAD_LEADS] == 0);
		for (const struct meta_even_part *p = part; p < part + e.parts; p++) {
			CLAIM(meta_even_arrivals(p) == has(p->was, p->had, 1));
			CLAIM(p->was[0] == 1 || p->at[0] == p->was[0]);
		}
	}
}
END_TEST

START_TEST(a_drained_replica_goes_by_bytes_and_rate_not_by_number)
{
	brokers(3, 0);
	broker[0].usable = false;
	broker[0].leaving = e.only_leaving = true;
	struct meta_even_part *large = add(ON(0), 10 * GB, 0), *busy = add(ON(0), 0, 10000000);
	add(ON(1), 50 * GB, 0);
	for (int i = 0; i < 3; i++)
		add(ON(2), 0, 10000000);
	meta_even_plan(&e);
	ck_assert_int_eq(large->at[0], 2);
	ck_assert_int_eq(busy->at[0], 1);
}
END_TEST

START_TEST(a_replica_that_nobody_can_take_stays_and_comes_last)
{
	brokers(3, 0);
	broker[0].usable = false;
	broker[0].leaving = e.only_leaving = true;
	broker[2].free_bytes = GB;
	struct meta_even_part *everywhere = add(ON(0, 1, 2), 0, 0), *large = add(ON(0, 1), 2 * GB, 0);
	meta_even_plan(&e);
	ck_assert(everywhere->len == 3 && everywhere->at[2] == 0);
	ck_assert(large->at[0] == 1 && large->at[1] == 0);
}
END_TEST

START_TEST(numbers_are_evened_by_the_empty_partitions)
{
	brokers(2, 0);
	for (int i = 0; i < 20; i++)
		add(ON(i % 2), GB, 0);
	for (int i = 0; i < 40; i++)
		add(ON(0), 0, 0);
	meta_even_plan(&e);
	ck_assert(worst(META_LOAD_REPLICAS) <= 1);
	ck_assert_int_eq(copied(), 0);
}
END_TEST

START_TEST(busy_partitions_part_where_sizes_and_numbers_are_even)
{
	brokers(2, 0);
	for (int i = 0; i < 40; i++)
		add(ON(i % 2), GB, i < 8 && i % 2 == 0 ? 5000000 : 0);
	meta_even_plan(&e);
	ck_assert(broker[0].load[META_LOAD_RATE] == broker[1].load[META_LOAD_RATE]);
	ck_assert(worst(META_LOAD_BYTES) <= 1);
}
END_TEST

START_TEST(leaders_are_evened_without_a_copy)
{
	brokers(3, 3);
	for (int i = 0; i < 30; i++)
		add(ON(0, 1, 2), GB, 0);
	meta_even_plan(&e);
	ck_assert(worst(META_LOAD_LEADS) <= 1);
	ck_assert_int_eq(copied(), 0);
}
END_TEST

START_TEST(evenness_does_not_take_the_spare_room_of_a_disk)
{
	brokers(2, 0);
	broker[1].free_bytes = 5 * GB;
	broker[1].spare_bytes = 2 * GB;
	for (int i = 0; i < 20; i++)
		add(ON(0), GB, 0);
	meta_even_plan(&e);
	ck_assert_int_eq(copied(), 3 * GB);
}
END_TEST

START_TEST(ten_thousand_topics_are_planned_in_seconds)
{
	struct timespec t;

	state = seed = 1;
	brokers(12, 3);
	while (e.parts < PARTS_MAX)
		add_any(9, 3, true);
	meta_even_plan(&e);
	clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
	printf("%u partitions of 3 replicas on %u brokers: %.2f s of CPU\n", e.parts, e.brokers, t.tv_sec + t.tv_nsec / 1e9);
	for (enum meta_load d = 0; d < META_LOADS; d++)
		CLAIM(worst(d) <= 1.05);
	ck_assert_int_lt(t.tv_sec, 20); /* unoptimised and under sanitizers, too; a search in squares takes hours */
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("even");
	TCase *t = tcase_create("all");
	SRunner *run;
	int failed;

	tcase_set_timeout(t, 300);
	tcase_add_test(t, no_plan_loses_a_replica_overfills_a_disk_or_uses_a_closed_broker);
	tcase_add_test(t, racks_are_as_far_apart_as_one_move_can_make_them);
	tcase_add_test(t, a_plan_that_was_carried_out_leaves_nothing_to_plan);
	tcase_add_test(t, new_brokers_are_filled_until_all_are_within_the_tolerance);
	tcase_add_test(t, a_plan_that_was_broken_off_is_taken_up_with_no_more_to_copy);
	tcase_add_test(t, a_drain_moves_the_replicas_of_that_broker_and_no_others);
	tcase_add_test(t, a_drained_replica_goes_by_bytes_and_rate_not_by_number);
	tcase_add_test(t, a_replica_that_nobody_can_take_stays_and_comes_last);
	tcase_add_test(t, numbers_are_evened_by_the_empty_partitions);
	tcase_add_test(t, busy_partitions_part_where_sizes_and_numbers_are_even);
	tcase_add_test(t, leaders_are_evened_without_a_copy);
	tcase_add_test(t, evenness_does_not_take_the_spare_room_of_a_disk);
	tcase_add_test(t, ten_thousand_topics_are_planned_in_seconds);
	suite_add_tcase(s, t);
	run = srunner_create(s);
	srunner_run_all(run, CK_NORMAL);
	failed = srunner_ntests_failed(run);
	srunner_free(run);
	return failed != 0;
}
