/* t_aside.c - a follower sets aside committed records that its leader does not have, and copies no damaged ones. */
#include <glob.h>
#include <unistd.h>
#include "src/core/partition/offsets.h"
#include "src/core/replication/mirror.h"
#include "tests/core/replica_help.h"

enum { BATCHES = 40, RECORDS = 5, ALL = BATCHES * RECORDS };
static const int32_t both[] = { 1, 2 }, only_1[] = { 1 };
static int errors, warnings;

static void
count_line(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (getenv("TALK") != NULL)
		fprintf(stderr, "%d %s\n", (int)level, line);
	if (strstr(line, ".cut") == NULL)
		return;
	errors += level == RK_ERROR;
	warnings += level == RK_WARN;
}

static void
produce(int batches)
{
	for (int i = 0; i < batches; i++) {
		ck_assert_int_eq(put(part("t", 0), batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
		flow();
	}
	both_pass(600);
}

/* Both replicas have ALL committed records in several segments. */
static void
begin(void)
{
	pair_begin();
	rk_say_to(count_line, NULL, RK_TRACE);
	errors = warnings = 0;
	topic_of("t", 1, 1, both, 2);
	part("t", 0)->topic->rules.segment_bytes = other("t", 0)->topic->rules.segment_bytes = 1024;
	flow();
	produce(BATCHES);
	ck_assert_int_eq(other("t", 0)->high, ALL);
}

/* Broker 1 loses its records from the offset on, and still becomes the leader. */
static void
leader_loses(int64_t offset)
{
	partition_is(1, 0, 2, both, 2, true);
	part("t", 0)->high = offset;
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, offset), RK_OK);
	partition_is(1, 0, 1, both, 2, true);
}

/* The number of records in the .cut files of broker 2. Every batch in them must be valid. */
static int64_t
records_set_aside(void)
{
	static uint8_t bytes[1 << 16];
	char pattern[PATH_MAX];
	int64_t records = 0;
	glob_t found;

	snprintf(pattern, sizeof pattern, "%s/*/*.cut", o.path);
	if (glob(pattern, 0, NULL, &found) != 0)
		return 0;
	for (size_t i = 0; i < found.gl_pathc; i++) {
		FILE *f = fopen(found.gl_pathv[i], "r");
		ck_assert_ptr_nonnull(f);
		size_t len = fread(bytes, 1, sizeof bytes, f);
		fclose(f);
		for (size_t at = 0; at < len; at += (size_t)kp_batch_bytes(bytes + at)) {
			ck_assert_int_eq(kp_batch_check(bytes + at, len - at), RK_OK);
			records += kp_batch_count(bytes + at);
		}
	}
	globfree(&found);
	return records;
}

START_TEST(a_divergence_sets_committed_records_aside)
{
	leader_loses(15);
	both_pass(600);
	ck_assert_int_eq(core_end(other("t", 0)), 15);
	ck_assert_int_eq(records_set_aside(), ALL - 15);
	ck_assert_int_eq(errors, 1);
	produce(1);
	other_crash();
	ck_assert_int_eq(core_end(other("t", 0)), 20);
	ck_assert_int_eq(records_set_aside(), ALL - 15);
}
END_TEST

START_TEST(an_offset_out_of_range_sets_committed_records_aside)
{
	struct core_follow *f = other("t", 0)->follow;
	struct kp_fetch_res_responses_partitions response = { .error_code = rk_err_wire(RK_OFFSET_OUT_OF_RANGE) };

	core_follow_answer(f, &response);
	core_follow_listed(f, false, RK_OK, 0, RK_STR_NULL);
	core_follow_take_deferred(f);
	ck_assert_int_eq(core_end(other("t", 0)), 0);
	ck_assert_int_eq(records_set_aside(), ALL);
	ck_assert_int_eq(errors, 1);
}
END_TEST

START_TEST(a_mirror_that_diverges_at_the_leaders_start_keeps_nothing)
{
	struct core_partition *p = other("t", 0);
	struct kp_fetch_res_responses_partitions response = { .log_start_offset = 15, .diverging_epoch.end_offset = 15 };

	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_MIRRORING });
	core_follow_answer(p->follow, &response);
	core_follow_take_deferred(p->follow);
	ck_assert_int_eq(core_start(p), 15);
	ck_assert_int_eq(core_end(p), 15);
	ck_assert_int_eq(records_set_aside(), ALL);
	ck_assert_int_eq(warnings, 1);
}
END_TEST

static size_t
deleted_files(void)
{
	char pattern[PATH_MAX];
	glob_t found;

	snprintf(pattern, sizeof pattern, "%s/*/*.deleted", o.path);
	if (glob(pattern, 0, NULL, &found) != 0)
		return 0;
	size_t count = found.gl_pathc;
	globfree(&found);
	return count;
}

START_TEST(a_truncation_frees_the_files_of_uncommitted_segments)
{
	struct core_partition *p = other("t", 0);

	p->high = 15;
	p->topic->rules.file_delete_delay_ms = 100;
	ck_assert_int_eq(core_rewind(p, (struct core_rewind){ .kind = CORE_TRUNCATE, .offset = 15 }), RK_OK);
	ck_assert_uint_gt(deleted_files(), 0);
	both_pass(600);
	both_pass(600);
	ck_assert_uint_eq(deleted_files(), 0);
	ck_assert_int_eq(records_set_aside(), 0);
}
END_TEST

START_TEST(a_second_truncation_overwrites_nothing)
{
	leader_loses(15);
	both_pass(600);
	produce(BATCHES - 3);
	leader_loses(15);
	both_pass(600);
	ck_assert_int_eq(records_set_aside(), 2 * (ALL - 15));
}
END_TEST

START_TEST(records_are_set_aside_when_the_checkpoint_lags)
{
	leader_loses(15);
	other_crash();
	ck_assert_int_lt(other("t", 0)->high, ALL);
	other("t", 0)->high = 0;
	both_pass(600);
	ck_assert_int_eq(core_end(other("t", 0)), 15);
	ck_assert_int_eq(records_set_aside(), ALL - 15);
	ck_assert_int_eq(warnings, 1);
}
END_TEST

START_TEST(uncommitted_records_are_not_set_aside)
{
	partition_is(1, 0, 2, both, 2, true);
	ck_assert_int_eq(put(other("t", 0), batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
	other_settle();
	partition_is(1, 0, 1, both, 2, true);
	both_pass(600);
	ck_assert_int_eq(core_end(other("t", 0)), ALL);
	ck_assert_int_eq(records_set_aside(), 0);
}
END_TEST

START_TEST(a_full_disk_postpones_the_truncation)
{
	leader_loses(15);
	o.w.fail_on = ".cut";
	o.w.fail_with = RK_NO_SPACE;
	o.w.fail_write_after = 10;
	flow();
	ck_assert_int_eq(core_end(other("t", 0)), ALL);
	ck_assert_int_eq(other("t", 0)->high, ALL);
	ck_assert(!core_broken(other("t", 0)));
	ck_assert_int_eq(records_set_aside(), 0);
	both_pass(600);
	ck_assert_int_eq(core_end(other("t", 0)), 15);
	ck_assert_int_eq(records_set_aside(), ALL - 15);
}
END_TEST

START_TEST(a_failed_rename_leaves_the_log_usable)
{
	leader_loses(15);
	o.w.fail_rename_after = 0;
	flow();
	ck_assert(!core_broken(other("t", 0)));
	ck_assert_int_eq(core_end(other("t", 0)), ALL);
	o.w.fail_rename_after = -1;
	both_pass(600);
	ck_assert_int_eq(core_end(other("t", 0)), 15);
	ck_assert_int_eq(records_set_aside(), ALL - 15);
}
END_TEST

START_TEST(a_crash_between_two_renames_loses_nothing)
{
	leader_loses(15);
	o.w.fail_rename_after = 2;
	flow();
	o.w.fail_rename_after = -1;
	other_crash();
	both_pass(600);
	ck_assert_int_eq(core_end(other("t", 0)), 15);
	ck_assert_int_ge(records_set_aside(), ALL - 15);
}
END_TEST

/* While broker 2 is down, the leader's log start moves past the end of its log. */
static void
leader_starts_later(bool unclean)
{
	int64_t low;

	other_stop();
	config_is("t", "min.insync.replicas", "1");
	if (unclean)
		unclean_leader_is(1, 0, 1);
	else
		partition_is(1, 0, 1, only_1, 1, true);
	for (int i = 0; i < 2; i++)
		ck_assert_int_eq(put(part("t", 0), batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
	settle();
	ck_assert_int_eq(core_delete_records(part("t", 0), ALL + RECORDS, &low), RK_OK);
	other_start();
	both_pass(1500);
	ck_assert(core_start(other("t", 0)) == core_start(part("t", 0)) && core_start(part("t", 0)) >= ALL + RECORDS);
}

START_TEST(records_that_were_deleted_on_purpose_are_not_set_aside)
{
	leader_starts_later(false);
	ck_assert_int_eq(records_set_aside(), 0);
	ck_assert_int_eq(warnings, 0);
}
END_TEST

START_TEST(records_that_an_unclean_leader_may_never_have_had_are_set_aside)
{
	leader_starts_later(true);
	ck_assert_int_eq(records_set_aside(), ALL);
	ck_assert_int_eq(warnings, 1);
}
END_TEST

START_TEST(so_are_those_that_a_kafka_leader_may_have_lost)
{
	registers_kafka = true;
	broker_is(1, false);
	registers_kafka = false;
	leader_starts_later(false);
	ck_assert_int_eq(records_set_aside(), ALL);
}
END_TEST

START_TEST(records_that_retention_deletes_are_not_set_aside)
{
	config_is("t", "retention.ms", "1");
	leader_starts_later(true);
	ck_assert_int_eq(records_set_aside(), 0);
}
END_TEST

START_TEST(the_files_outlive_the_replica)
{
	leader_loses(15);
	both_pass(600);
	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, only_1, 1);
	both_pass(61000);
	other_crash();
	both_pass(1000);
	ck_assert_int_eq(records_set_aside(), ALL - 15);
}
END_TEST

/* Three batches from the leader, of which the given one has a flipped bit. Returns how many the follower copies. */
static int64_t
copied_of_three(int32_t damaged, int32_t byte)
{
	struct rk_str one = batch_of(RECORDS, b.w.wall_ms);
	uint8_t *bytes = rk_arena_raw(&b.arena, 3 * (size_t)one.len);
	int64_t end = core_end(other("t", 0));
	struct kp_fetch_res_responses_partitions response = { .diverging_epoch = { -1, -1 },
		.records = { .at = bytes, .len = 3 * one.len } };

	for (int32_t i = 0; i < 3; i++) {
		uint8_t *batch = memcpy(bytes + i * one.len, one.at, (size_t)one.len);
		kp_batch_set_base(batch, end + i * RECORDS);
		kp_batch_set_epoch(batch, 2);
	}
	bytes[damaged * one.len + byte] ^= 2;
	core_follow_answer(other("t", 0)->follow, &response);
	return (core_end(other("t", 0)) - end) / RECORDS;
}

START_TEST(a_follower_copies_no_damaged_offset_or_epoch)
{
	enum { BASE_OFFSET = 5, EPOCH = 15 };

	partition_is(1, 0, 2, both, 2, true);
	partition_is(1, 0, 1, both, 2, true);
	both_pass(600);
	ck_assert_int_eq(copied_of_three(1, BASE_OFFSET), 1);
	ck_assert_int_eq(copied_of_three(2, BASE_OFFSET), 2);
	ck_assert_int_eq(copied_of_three(1, EPOCH), 1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_divergence_sets_committed_records_aside,
		an_offset_out_of_range_sets_committed_records_aside, a_second_truncation_overwrites_nothing,
		a_truncation_frees_the_files_of_uncommitted_segments,
		records_are_set_aside_when_the_checkpoint_lags, uncommitted_records_are_not_set_aside,
		a_full_disk_postpones_the_truncation, a_crash_between_two_renames_loses_nothing,
		records_that_were_deleted_on_purpose_are_not_set_aside, so_are_those_that_a_kafka_leader_may_have_lost,
		records_that_an_unclean_leader_may_never_have_had_are_set_aside, records_that_retention_deletes_are_not_set_aside,
		the_files_outlive_the_replica, a_follower_copies_no_damaged_offset_or_epoch,
		a_failed_rename_leaves_the_log_usable, a_mirror_that_diverges_at_the_leaders_start_keeps_nothing };

	return broker_claims("core_aside", all, rk_countof(all), begin, pair_end);
}
