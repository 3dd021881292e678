/* t_share_state.c - claims about the share coordinator: its merge rule, its records, whom it refuses, and how its log
 * stays short. A broker of core_help below it, with one partition of __share_group_state and the topic t. */
#include <check.h>
#include "src/coord/share/share_state_in.h"
#include "tests/core/core_help.h"

enum { MINUTE = 60000, T = 2 };
typedef struct coord_share_run run;

static struct coord *coord;
static struct rk_arena arena;
static struct coord_share_key key;
static struct coord_share_job job;
static int told;

static struct rk_uuid
id_is(uint8_t all)
{
	struct rk_uuid id;

	memset(id.id, all, sizeof id.id);
	return id;
}

static void
attach(struct core *c)
{
	coord = coord_new(c, coord_share_kind());
}

static void
go(void)
{
	for (int i = 0; i < 4; i++)
		pass(1);
}

static void
begin(void)
{
	broker_made = attach;
	broker_begin();
	rk_arena_init(&arena, 256 << 20);
	topic_is(COORD_SHARE_TOPIC, 1, 1);
	topic_is("t", T, 1000);
	key = (struct coord_share_key){ rk_lit("g"), id_is(T), 0 };
	go();
}

static void
over(void)
{
	broker_end();
	rk_arena_free(&arena);
	broker_made = NULL;
}

static void
restart(void)
{
	broker_crash();
	go();
}

static struct coord_shard *
shard(void)
{
	struct coord_shard *s;

	ck_assert_int_eq(coord_find(coord, coord_share_name(&key, &arena), &s), RK_OK);
	return s;
}

static struct coord_share_home *
home(void)
{
	return coord_shard_state(shard());
}

static void
done(struct coord_share_job *j)
{
	ck_assert(!j->waits);
	told++;
}

static bool
starts(struct coord_share_job *j, enum coord_share_what what, struct coord_share_state s)
{
	*j = (struct coord_share_job){ .done = done };
	return coord_share_do(shard(), j, what, &key, &s, &arena);
}

static enum rk_err
ask(enum coord_share_what what, struct coord_share_state s)
{
	told = 0;
	bool waits = starts(&job, what, s);
	go();
	ck_assert_int_eq(told, waits);
	coord_share_kind()->check(home(), true);
	return job.err;
}

static enum rk_err
init(int32_t epoch, int64_t start)
{
	return ask(COORD_SHARE_INIT, (struct coord_share_state){ .state_epoch = epoch, .start = start });
}

static enum rk_err
look(int32_t leader)
{
	return ask(COORD_SHARE_READ, (struct coord_share_state){ .leader_epoch = leader });
}

static enum rk_err
sum(void)
{
	return ask(COORD_SHARE_SUM, (struct coord_share_state){ 0 });
}

#define RUNS(...) (int32_t)(sizeof((run[]){ __VA_ARGS__ }) / sizeof(run)), (run[]){ __VA_ARGS__ }
#define NONE 0, NULL
#define WRITE(...) ask(COORD_SHARE_WRITE, (struct coord_share_state){ __VA_ARGS__ })
#define GOOD(x) ck_assert_int_eq(x, RK_OK)

/* "first-last:state x deliveries ..." */
static const char *
text_of(const run *r, int32_t count)
{
	const char *text = "";

	for (int32_t i = 0; i < count; i++)
		text = rk_arena_print(&arena, "%s%s%" PRId64 "-%" PRId64 ":%dx%d", text, i == 0 ? "" : " ", r[i].first, r[i].last,
		    r[i].state, r[i].deliveries).at;
	return text;
}

static void
is(int32_t leader, int64_t start, const char *runs)
{
	GOOD(look(leader));
	ck_assert_int_eq(job.got.start, start);
	ck_assert_str_eq(text_of(job.got.runs, job.got.count), runs);
}

static int64_t
log_end(void)
{
	return core_end(part(COORD_SHARE_TOPIC, 0));
}

static int64_t
log_start(void)
{
	return core_start(part(COORD_SHARE_TOPIC, 0));
}

static const char *
hex(struct rk_str s)
{
	char *text = rk_arena_get(&arena, (size_t)rk_max(s.len, 0) + 1, 2);

	for (int32_t i = 0; i < s.len; i++)
		snprintf(text + 2 * i, 3, "%02x", (uint8_t)s.at[i]);
	return s.len < 0 ? "null" : text;
}

static struct kp_record
last_record(void)
{
	struct kp_records_iter it;
	struct kp_record r;
	struct rk_str got;

	GOOD(st_log_load(part(COORD_SHARE_TOPIC, 0)->log, log_end() - 1, log_end(), 1 << 20, &arena, &got));
	kp_records_start(&it, got.at, NULL, 0);
	while (kp_records_next(&it, &r) && r.offset < log_end() - 1)
		continue;
	return r;
}

/* --- the merge rule */
static uint64_t chance = 1;

static int
below(int n)
{
	chance = chance * 6364136223846793005u + 1442695040888963407u;
	return (int)(chance >> 33) % n;
}

START_TEST(of_each_offset_the_strongest_word_counts_in_whatever_order)
{
	enum { SPAN = 40 };

	for (int round = 0; round < 3000; round++) {
		int want[SPAN] = { 0 }, count = below(14), cut = below(count + 1), start = below(12) - 1;
		run in[14];
		for (int i = 0; i < count; i++) {
			int first = below(SPAN - 8);
			in[i] = (run){ first, first + below(9) - 1, (int16_t)below(3), (int8_t)below(3) };
			for (int64_t o = rk_max(first, start); o <= in[i].last; o++)
				want[o] = rk_max(want[o], 1 + 8 * in[i].deliveries + in[i].state);
		}
		struct coord_share_runs all = coord_share_tidy(in, count, start, &arena);
		struct coord_share_runs both = coord_share_merge(coord_share_tidy(in + cut, count - cut, -1, &arena),
		    coord_share_tidy(in, cut, -1, &arena), start, &arena);
		bool same = coord_share_is_tidy(all, start) && strcmp(text_of(all.at, all.count), text_of(both.at, both.count)) == 0;
		for (int32_t i = 0; i < all.count; i++)
			for (int64_t o = all.at[i].first; o <= all.at[i].last; o++)
				want[o] -= 1 + 8 * all.at[i].deliveries + all.at[i].state;
		ck_assert_msg(same && memcmp(want, (int[SPAN]){ 0 }, sizeof want) == 0, "%s from %d", text_of(in, count), start);
		rk_arena_reset(&arena);
	}
}
END_TEST

START_TEST(runs_may_reach_the_ends_of_the_numbers)
{
	run in[] = { { 5, INT64_MAX, 1, 0 }, { INT64_MIN, 7, 2, 0 }, { INT64_MAX, INT64_MAX, 1, 2 }, { INT64_MAX,
	    INT64_MIN, 9, 4 } };
	struct coord_share_runs r = coord_share_tidy(in, 4, -1, &arena);

	ck_assert_str_eq(text_of(r.at, r.count),
	    "-9223372036854775808-7:0x2 8-9223372036854775806:0x1 9223372036854775807-9223372036854775807:2x1");
}
END_TEST

START_TEST(runs_inside_each_other_by_the_hundred_thousand_take_no_time)
{
	enum { N = 100000 };
	run *in = rk_arena_get(&arena, N, sizeof *in);

	for (int i = 0; i < N; i++)
		in[i] = (run){ i, 2 * N - i, (int16_t)(i / 4), (int8_t)(i % 4) };
	ck_assert_int_eq(coord_share_tidy(in, N, -1, &arena).count, 2 * N - 1);
}
END_TEST

/* --- names */
START_TEST(a_name_is_group_topic_id_and_partition)
{
	static const char *const bad[] = { "", "g", "g:0", ":AgICAgICAgICAgICAgICAg:0", " :AgICAgICAgICAgICAgICAg:0", "g:x:0",
		"g:AgICAgICAgICAgICAgICAg:", "g:AgICAgICAgICAgICAgICAg:x", "g:AgICAgICAgICAgICAgICAg:2147483648" };
	struct coord_share_key k;

	key.group = rk_lit("a:b");
	key.partition = 7;
	ck_assert(rk_str_is(coord_share_name(&key, &arena), "a:b:AgICAgICAgICAgICAgICAg:7"));
	ck_assert(coord_share_key_of(coord_share_name(&key, &arena), &k));
	ck_assert(rk_str_is(k.group, "a:b") && rk_uuid_eq(k.topic, key.topic) && k.partition == 7);
	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(!coord_share_key_of(rk_str_of(bad[i]), &k), "%s", bad[i]);
}
END_TEST

/* --- records. The values are those that Apache Kafka 4.4.0 wrote for the same requests, but for the times. */
static void
wrote(const char *type, const char *value)
{
	struct kp_record r = last_record();

	ck_assert_str_eq(hex(r.key), rk_arena_print(&arena, "%s0001670202020202020202020202020202020200000000", type).at);
	if (strcmp(type, "0000") == 0 && r.value.len > 0) {
		ck_assert_int_eq((int64_t)rk_get64(r.value.at + 22), r.ms);
		ck_assert_int_eq((int64_t)rk_get64(r.value.at + 30), r.ms);
		memset((char *)(uintptr_t)r.value.at + 22, 0xee, 16);
	}
	ck_assert_str_eq(hex(r.value), value);
}

#define TIMES "eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee"

START_TEST(the_records_are_kafkas)
{
	GOOD(init(3, -1));
	wrote("0000", "0000000000000000000300000000ffffffffffffffff" TIMES "0100");
	GOOD(look(2));
	wrote("0001", "00000000000000000002ffffffffffffffff0100");
	GOOD(init(3, 5));
	wrote("0000", "00000000000100000003000000000000000000000005" TIMES "0101000400000000");
	GOOD(WRITE(3, 2, -1, 1, RUNS({ 5, 9, 1, 0 }, { 10, 12, 1, 2 }, { 20, 29, 3, 4 })));
	wrote("0001", "000000000001000000000000000000000005040000000000000005000000000000000900000100000000000000000a0000"
	    "00000000000c020001000000000000000014000000000000001d0400030001000400000000");
	GOOD(WRITE(3, 2, 9, 1, NONE));
	wrote("0001", "0000000000010000000000000000000000090101000400000001");
	GOOD(WRITE(3, 2, 2, 1, RUNS({ 0, 3, 1, 2 })));
	wrote("0001", "0000000000010000000000000000000000090101000400000001");
	GOOD(WRITE(3, 2, -1, 1, RUNS({ 60, 61, 1, 0 }, { 50, 51, 1, 0 })));
	wrote("0001", "000000000001000000000000000000000009030000000000000032000000000000003300000100000000000000003c0000"
	    "00000000003d0000010001000400000001");
	GOOD(init(9, 1));
	wrote("0000", "00000000000200000009000000000000000000000001" TIMES "0101000400000000");
	GOOD(ask(COORD_SHARE_DELETE, (struct coord_share_state){ 0 }));
	wrote("0000", "null");
}
END_TEST

START_TEST(what_was_written_is_there_after_a_crash)
{
	GOOD(init(1, 0));
	GOOD(look(4));
	GOOD(WRITE(1, 4, 0, 3, RUNS({ 0, 9, 1, 0 }, { 10, 12, 1, 2 })));
	GOOD(WRITE(1, 4, 2, 4, RUNS({ 4, 4, 2, 2 }, { 9, 10, 1, 2 })));
	restart();
	is(4, 2, "2-3:0x1 4-4:2x2 5-8:0x1 9-12:2x1");
	ck_assert_int_eq(look(3), RK_FENCED_LEADER_EPOCH);
	GOOD(sum());
	ck_assert(job.got.state_epoch == 1 && job.got.leader_epoch == 4 && job.got.complete == 4 && job.got.count == 0);
}
END_TEST

START_TEST(the_start_and_its_count_do_not_go_back)
{
	static const struct {
		int64_t start, then_start;
		int32_t complete, then_complete;
	} step[] = { { 5, 5, 3, 3 }, { 5, 5, 2, 3 }, { 4, 5, 9, 3 }, { -1, 5, 9, 3 }, { 5, 5, 4, 4 }, { 8, 8, 1, 1 } };

	GOOD(init(0, -1));
	for (size_t i = 0; i < rk_countof(step); i++) {
		GOOD(WRITE(0, 0, step[i].start, step[i].complete, NONE));
		GOOD(sum());
		ck_assert(job.got.start == step[i].then_start && job.got.complete == step[i].then_complete);
	}
}
END_TEST

START_TEST(after_so_many_updates_comes_a_snapshot)
{
	t_conf->share_coordinator_snapshot_update_records_per_snapshot = 3;
	t_conf->share_coordinator_cold_partition_snapshot_interval_ms = 10 * MINUTE; /* not at the moment of the pruning */
	GOOD(init(0, 0));
	for (int i = 0; i < 8; i++) {
		GOOD(WRITE(0, 0, 0, 0, RUNS({ 2 * i, 2 * i, 1, 2 })));
		ck_assert_int_eq(rk_get16(last_record().key.at), i % 4 != 3);
	}
	ck_assert_int_eq(home()->last->now.snapshot_epoch, 2);
	pass(5 * MINUTE), go();
	ck_assert_int_eq(log_start(), 8);
	restart();
	is(0, 0, "0-0:2x1 2-2:2x1 4-4:2x1 6-6:2x1 8-8:2x1 10-10:2x1 12-12:2x1 14-14:2x1");
}
END_TEST

/* --- who is refused */
START_TEST(what_is_refused_is_not_written)
{
	ck_assert_int_eq(look(0), RK_INVALID_REQUEST);
	ck_assert_int_eq(WRITE(0, 0, 0, 0, NONE), RK_INVALID_REQUEST);
	GOOD(sum());
	ck_assert(job.got.start == -1 && job.got.complete == -1 && job.got.state_epoch == 0);
	GOOD(ask(COORD_SHARE_DELETE, (struct coord_share_state){ 0 }));
	ck_assert_int_eq(log_end(), 0);
	GOOD(init(3, 0));
	GOOD(look(2));
	GOOD(look(2));
	ck_assert_int_eq(init(2, 0), RK_FENCED_STATE_EPOCH);
	ck_assert_int_eq(init(-1, 0), RK_INVALID_REQUEST);
	ck_assert_int_eq(look(1), RK_FENCED_LEADER_EPOCH);
	ck_assert_int_eq(look(-1), RK_INVALID_REQUEST);
	ck_assert_int_eq(WRITE(2, 1, 0, 0, NONE), RK_FENCED_LEADER_EPOCH);
	ck_assert_int_eq(WRITE(2, 2, 0, 0, NONE), RK_FENCED_STATE_EPOCH);
	ck_assert_int_eq(WRITE(-1, 2, 0, 0, NONE), RK_INVALID_REQUEST);
	key.partition = -1;
	ck_assert_int_eq(init(3, 0), RK_INVALID_REQUEST);
	key.partition = 1000;
	ck_assert_int_eq(init(3, 0), RK_UNKNOWN_TOPIC_OR_PARTITION);
	key = (struct coord_share_key){ rk_lit("g"), id_is(9), 0 };
	ck_assert_int_eq(sum(), RK_UNKNOWN_TOPIC_OR_PARTITION);
	ck_assert_int_eq(log_end(), 2);
}
END_TEST

START_TEST(a_new_beginning_keeps_old_leaders_out)
{
	GOOD(init(1, 0));
	GOOD(look(5));
	GOOD(WRITE(1, 5, 3, 0, RUNS({ 4, 4, 1, 2 })));
	GOOD(init(2, 1));
	ck_assert_int_eq(WRITE(1, 5, 9, 0, NONE), RK_FENCED_STATE_EPOCH);
	ck_assert_int_eq(look(4), RK_FENCED_LEADER_EPOCH);
	is(5, 1, "");
}
END_TEST

START_TEST(a_state_that_no_snapshot_could_hold_is_refused)
{
	enum { N = 25000 };
	run *r = rk_arena_get(&arena, N, sizeof *r);

	GOOD(init(0, 0));
	for (int k = 0; k < 2; k++) {
		for (int i = 0; i < N; i++)
			r[i] = (run){ 4 * i + 2 * k, 4 * i + 2 * k, 1, 2 };
		ck_assert_int_eq(WRITE(0, 0, 0, 0, N, r), k == 0 ? RK_OK : RK_UNKNOWN_SERVER_ERROR);
	}
	GOOD(WRITE(0, 0, 4 * N - 4, 0, NONE));
	is(0, 4 * N - 4, "99996-99996:2x1");
	ck_assert_int_le(home()->last->room, 20);
}
END_TEST

START_TEST(nothing_is_told_before_it_is_committed)
{
	struct coord_share_job j[3];

	told = 0;
	ck_assert(starts(&j[0], COORD_SHARE_INIT, (struct coord_share_state){ .state_epoch = 2, .start = 7 }));
	ck_assert(starts(&j[1], COORD_SHARE_SUM, (struct coord_share_state){ 0 }));
	ck_assert(starts(&j[2], COORD_SHARE_INIT, (struct coord_share_state){ .state_epoch = 1 }));
	partition_is(1, 0, -1, (const int32_t[]){ 1 }, 1, true);
	go();
	ck_assert_int_eq(told, 3);
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(j[i].err, RK_NOT_COORDINATOR);
}
END_TEST

static void
lies_in_the_log(struct rk_str k, struct rk_str v)
{
	struct kp_build build;

	kp_build_start(&build, &arena, 0, 0, b.w.wall_ms);
	kp_build_add(&build, b.w.wall_ms, k, v);
	struct rk_str batch = kp_build_end(&build, -1, -1, -1, -1);
	struct core_append a = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len, .acks = 1, .own = true,
		.arena = &arena, .wall_ms = b.w.wall_ms };
	core_append(part(COORD_SHARE_TOPIC, 0), &a);
	GOOD(a.err);
	go();
	restart();
}

START_TEST(a_record_of_another_type_is_passed_over_and_one_that_is_cut_fails_the_shard)
{
	struct coord_shard *s;

	GOOD(init(0, 4));
	struct kp_record r = last_record();
	lies_in_the_log(rk_lit("\0\7what"), rk_lit("ever"));
	is(0, 4, "");
	lies_in_the_log(r.key, (struct rk_str){ r.value.at, r.value.len - 9 });
	ck_assert_int_eq(coord_find(coord, rk_lit("any"), &s), RK_COORDINATOR_NOT_AVAILABLE);
}
END_TEST

/* --- the log stays short */
START_TEST(idle_keys_do_not_hold_the_log_and_then_all_is_quiet)
{
	for (key.partition = 0; key.partition < 450; key.partition++) {
		GOOD(init(1, key.partition));
		GOOD(WRITE(1, 0, -1, 0, RUNS({ 500, 501, 2, 0 })));
	}
	for (int i = 0; i < 4; i++)
		pass(5 * MINUTE), go();
	ck_assert_int_eq(log_start(), 900);
	ck_assert_int_eq(log_end(), 900 + 450);
	ck_assert(home()->chill.place == 0 && home()->prune.place == 0);
	restart();
	for (key.partition = 0; key.partition < 450; key.partition += 7)
		is(0, key.partition, "500-501:0x2");
	ck_assert_int_eq(init(0, 0), RK_OK); /* 455 is new */
	key.partition = 3;
	ck_assert_int_eq(init(0, 0), RK_FENCED_STATE_EPOCH);
}
END_TEST

START_TEST(the_log_is_not_cut_for_a_snapshot_that_is_not_committed)
{
	GOOD(init(0, 1));
	broker_is(2, false);
	replicas_are(1, 0, (const int32_t[]){ 1, 2 }, 2);
	partition_is(1, 0, 1, (const int32_t[]){ 1, 2 }, 2, false);
	t_conf->replica_lag_time_max_ms = 60 * MINUTE;
	ck_assert(starts(&job, COORD_SHARE_INIT, (struct coord_share_state){ .start = 2 }));
	pass(5 * MINUTE), go();
	ck_assert(job.waits);
	ck_assert_int_eq(log_start(), 0);
	partition_is(1, 0, 1, (const int32_t[]){ 1 }, 1, false);
	go();
	ck_assert(!job.waits);
	ck_assert_int_gt(log_start(), 0);
}
END_TEST

START_TEST(updates_whose_snapshot_was_cut_off_do_no_harm)
{
	GOOD(init(4, 0));
	key.partition = 1;
	GOOD(init(4, 0));
	key.partition = 0;
	GOOD(WRITE(4, 0, 9, 0, RUNS({ 9, 9, 1, 0 })));
	GOOD(init(5, 2));
	pass(5 * MINUTE - 100);
	rk_timer_stop(&b.timers, &home()->chill);
	pass(100), go();
	ck_assert_int_eq(log_start(), 1);
	restart();
	is(0, 2, "");
}
END_TEST

START_TEST(a_deleted_topic_takes_its_keys_along_also_when_nobody_saw_it_go)
{
	topic_is("u", 3, 1);
	topic_is("v", 4, 1);
	for (key.partition = 0; key.partition < 450; key.partition++)
		GOOD(init(0, 0));
	key = (struct coord_share_key){ rk_lit("g"), id_is(3), 0 };
	GOOD(init(0, 0));
	key.topic = id_is(4);
	GOOD(init(0, 6));
	topic_gone(T);
	go();
	ck_assert_uint_eq(home()->keys.count, 2);
	topic_gone(3);
	restart();
	ck_assert_uint_eq(home()->keys.count, 1);
	is(0, 6, "");
	topic_gone(4);
	go(), pass(5 * MINUTE), go();
	ck_assert_int_eq(log_end(), 2 * 452);
	ck_assert_int_eq(log_start(), log_end());
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { of_each_offset_the_strongest_word_counts_in_whatever_order,
		runs_may_reach_the_ends_of_the_numbers, runs_inside_each_other_by_the_hundred_thousand_take_no_time,
		a_name_is_group_topic_id_and_partition, the_records_are_kafkas, what_was_written_is_there_after_a_crash,
		the_start_and_its_count_do_not_go_back, after_so_many_updates_comes_a_snapshot, what_is_refused_is_not_written,
		a_new_beginning_keeps_old_leaders_out, a_state_that_no_snapshot_could_hold_is_refused,
		nothing_is_told_before_it_is_committed,
		a_record_of_another_type_is_passed_over_and_one_that_is_cut_fails_the_shard,
		idle_keys_do_not_hold_the_log_and_then_all_is_quiet, the_log_is_not_cut_for_a_snapshot_that_is_not_committed,
		updates_whose_snapshot_was_cut_off_do_no_harm,
		a_deleted_topic_takes_its_keys_along_also_when_nobody_saw_it_go };

	return broker_claims("share_state", claim, rk_countof(claim), begin, over);
}
