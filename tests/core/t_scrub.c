/* t_scrub.c - the background scrub finds damage, and two brokers repair each other. */
#include <fcntl.h>
#include <glob.h>
#include <unistd.h>
#include "src/core/partition/offsets.h"
#include "src/core/upkeep/scrub.h"
#include "storage/integrity/damage.h"
#include "tests/core/replica_help.h"

/* A batch has one record and 256 bytes, a segment 16 batches. */
enum { EACH = 256, PER_SEGMENT = 16, BATCHES = 56, BASE_LOW = 7, LENGTH = 10, EPOCH = 15, MAGIC = 16, RECORD = 100 };
static const int32_t both[] = { 1, 2 }, only_1[] = { 1 };
static int errors;

static void
count_line(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (getenv("TALK") != NULL)
		fprintf(stderr, "%d %s\n", (int)level, line);
	errors += level == RK_ERROR;
}

static void
broker_config(const char *name, const char *value)
{
	struct kp_config_record r = { .resource_type = 4, .resource_name = rk_lit(""), .name = rk_str_of(name),
		.value = rk_str_of(value) };

	committed(KP_CONFIG_RECORD, &r);
}

static bool responded;

static void
on_finish(struct api_call *call)
{
	(void)call;
	responded = true;
}

/* Carries the repair requests of one broker to the other, as src/node does. */
static void
carry_repairs(struct broker *from, struct broker *to)
{
	static const struct api_node node = { .finish = on_finish };
	struct api_shared shared = { .node = &node, .env = &to->w.env, .conf = t_conf, .core = to->core,
		.timers = &to->timers };

	for (;;) {
		struct api_call call = { .shared = &shared, .now_ms = to->w.now_ms, .head.version = 13 };
		struct kp_fetch_req q;
		struct kp_fetch_res res;
		kp_defaults(&kp_fetch_req_d, &q);
		kp_defaults(&kp_fetch_res_d, &res);
		if (core_repair_request(from->core, &b.arena, &q) < 0)
			return;
		q.max_wait_ms = 0;
		call.res = &res;
		rk_arena_init(&call.arena, 16 << 20);
		responded = api_fetch(&call, &q, &res) == API_NOW;
		while (!responded && posix_pump(&to->w) > 0) /* a worker checks the records */
			core_flush(to->core);
		ck_assert(responded);
		struct kp_records *records = &res.responses.at[0].partitions.at[0].records;
		if (records->out != NULL) {
			const struct rk_piece *piece = &records->out->piece[0];
			records->at = rk_arena_raw(&call.arena, piece->len);
			records->len = (int32_t)piece->len;
			ck_assert_int_eq(rk_file_read(piece->u.in.file, piece->u.in.pos, records->at, piece->len), RK_OK);
			rk_out_drop(records->out);
		}
		core_repair_response(from->core, &res);
		rk_arena_free(&call.arena);
	}
}

static void
run(int64_t ms)
{
	for (; ms > 0; ms -= 20) {
		carry_repairs(&b, &o);
		carry_repairs(&o, &b);
		both_pass(20);
	}
}

static void
produce(const char *topic, int32_t partition, int first, int count, int keys)
{
	static const char value[179] = "value";
	char key[16];

	for (int i = first; i < first + count; i++) {
		struct kp_build w;
		snprintf(key, sizeof key, "key%04d", i % keys);
		kp_build_start(&w, &b.arena, 0, 0, b.w.wall_ms);
		kp_build_add(&w, b.w.wall_ms, rk_str_of(key), (struct rk_str){ value, sizeof value });
		struct rk_str batch = kp_build_end(&w, -1, -1, -1, -1);
		ck_assert_int_eq(batch.len, EACH);
		part(topic, partition)->topic->rules.segment_bytes = PER_SEGMENT * EACH;
		core_topic_named(o.core, rk_str_of(topic))->rules.segment_bytes = PER_SEGMENT * EACH;
		ck_assert_int_eq(put(part(topic, partition), batch).err, RK_OK);
		flow();
	}
	both_pass(600);
}

static void
begin(void)
{
	pair_begin();
	rk_say_to(count_line, NULL, RK_TRACE);
	errors = 0;
	topic_of("t", 1, 1, both, 2);
	flow();
	produce("t", 0, 0, BATCHES, BATCHES);
}

static int
open_segment(const struct broker *of, const char *folder, int64_t base)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s/%020" PRId64 ".log", of->path, folder, base);
	int fd = open(path, O_RDWR);
	ck_assert_int_ge(fd, 0);
	return fd;
}

static void
flip(const struct broker *of, const char *folder, int64_t offset, int32_t byte)
{
	int fd = open_segment(of, folder, offset - offset % PER_SEGMENT);
	off_t pos = offset % PER_SEGMENT * EACH + byte;
	uint8_t value;

	ck_assert_int_eq(pread(fd, &value, 1, pos), 1);
	value ^= 0x42;
	ck_assert_int_eq(pwrite(fd, &value, 1, pos), 1);
	close(fd);
}

/* One pass on both brokers, with time for the repairs. */
static void
scrub(void)
{
	uint64_t passes = core_scrub_counts(b.core).passes;

	broker_config("rookery.scrub.interval.ms", "1");
	both_pass(1000);
	broker_config("rookery.scrub.interval.ms", "604800000");
	run(2000);
	ck_assert_uint_gt(core_scrub_counts(b.core).passes, passes);
}

static void
assert_same_files(void)
{
	uint8_t one[PER_SEGMENT * EACH], two[PER_SEGMENT * EACH];

	for (int64_t base = 0; base < BATCHES; base += PER_SEGMENT) {
		int first = open_segment(&b, "t-0", base), second = open_segment(&o, "t-0", base);
		ssize_t len = read(first, one, sizeof one);
		ck_assert_int_eq(read(second, two, sizeof two), len);
		ck_assert_int_eq(memcmp(one, two, (size_t)len), 0);
		for (ssize_t at = 0; at < len; at += EACH) {
			ck_assert_int_eq(kp_batch_check(one + at, EACH), RK_OK);
			ck_assert_int_eq(kp_batch_base(one + at), base + at / EACH);
		}
		close(first);
		close(second);
	}
}

static size_t
cut_files(const struct broker *of)
{
	char pattern[PATH_MAX];
	glob_t found;

	snprintf(pattern, sizeof pattern, "%s/*/*.cut", of->path);
	if (glob(pattern, 0, NULL, &found) != 0)
		return 0;
	size_t count = found.gl_pathc;
	globfree(&found);
	return count;
}

/* The bytes that a fetch from the offset gets; -1: it fails. */
static int64_t
fetched(struct core_partition *p, int64_t offset)
{
	struct st_log *log;
	struct rk_out out;

	ck_assert_int_eq(core_open(p, &log), RK_OK);
	rk_out_init(&out, &b.arena);
	int64_t bytes = st_log_read(log, offset, st_log_end(log), 1 << 20, true, &out) == RK_OK ? (int64_t)out.bytes : -1;
	rk_out_drop(&out);
	return bytes;
}

START_TEST(a_sound_log_is_read_once_and_left_alone)
{
	run(62000);
	struct core_scrub_counts counts = core_scrub_counts(b.core);
	ck_assert_uint_eq(counts.passes, 1);
	ck_assert_uint_eq(counts.bytes, BATCHES * EACH);
	ck_assert_uint_eq(counts.damaged, 0);
	run(5000);
	ck_assert_uint_eq(core_scrub_counts(b.core).bytes, counts.bytes);
	ck_assert_int_eq(errors, 0);
}
END_TEST

START_TEST(every_kind_of_damage_is_repaired)
{
	static const int32_t bytes[] = { 0, BASE_LOW, LENGTH, LENGTH + 1, EPOCH, MAGIC, 23, 57, RECORD };
	static const int64_t offsets[] = { 0, 21, 2 * PER_SEGMENT - 1, BATCHES - 1 };
	uint64_t repaired = 0;

	for (size_t i = 0; i < rk_countof(bytes); i++)
		for (size_t k = 0; k < rk_countof(offsets); k++) {
			flip(&o, "t-0", offsets[k], bytes[i]);
			scrub();
			ck_assert_msg(core_scrub_counts(o.core).repaired == ++repaired, "byte %d of offset %" PRId64, bytes[i],
			    offsets[k]);
			assert_same_files();
		}
	ck_assert_uint_eq(cut_files(&o), repaired);
	ck_assert_uint_eq(core_scrub_counts(o.core).unrepaired, 0);
}
END_TEST

START_TEST(replicas_damaged_in_different_places_repair_each_other)
{
	flip(&b, "t-0", 20, RECORD);
	flip(&o, "t-0", 21, BASE_LOW);
	flip(&b, "t-0", 22, LENGTH);
	flip(&o, "t-0", 3, RECORD);
	flip(&o, "t-0", 4, RECORD);
	scrub();
	assert_same_files();
	ck_assert_int_eq(core_end(other("t", 0)), BATCHES);
	ck_assert_int_eq(fetched(part("t", 0), PER_SEGMENT), PER_SEGMENT * EACH);
}
END_TEST

/* The batches are larger than a read of the scrub, and the range is larger than one patch. */
START_TEST(a_long_run_of_zeros_is_repaired_in_parts)
{
	enum { LARGE = 400000, COUNT = 30, ZEROS = 25 * LARGE };
	char *zeros = rk_arena_get(&b.arena, ZEROS, 1), *value = memset(rk_arena_raw(&b.arena, LARGE), 'v', LARGE);

	topic_of("u", 2, 1, both, 2);
	flow();
	for (int i = 0; i < COUNT; i++) {
		struct kp_build w;
		kp_build_start(&w, &b.arena, 0, 0, b.w.wall_ms);
		kp_build_add(&w, b.w.wall_ms, rk_lit("key"), (struct rk_str){ value, LARGE });
		ck_assert_int_eq(put(part("u", 0), kp_build_end(&w, -1, -1, -1, -1)).err, RK_OK);
		flow();
	}
	both_pass(1000);
	int fd = open_segment(&o, "u-0", 0);
	ck_assert_int_eq(pwrite(fd, zeros, ZEROS, LARGE + 1000), ZEROS);
	close(fd);
	run(90000);
	ck_assert_uint_eq(core_scrub_counts(o.core).damaged, 1);
	ck_assert_uint_eq(core_scrub_counts(o.core).repaired, 1);
	ck_assert_uint_eq(cut_files(&o), 1);
	ck_assert(rk_str_eq(all_of(part("u", 0)), all_of(other("u", 0))));
}
END_TEST

START_TEST(damage_on_every_replica_is_left_as_it_is)
{
	flip(&b, "t-0", 20, RECORD);
	flip(&o, "t-0", 20, RECORD + 1);
	scrub();
	ck_assert_uint_eq(core_scrub_counts(b.core).unrepaired, 1);
	ck_assert_uint_eq(core_scrub_counts(o.core).unrepaired, 1);
	ck_assert_uint_eq(cut_files(&b) + cut_files(&o), 0);
}
END_TEST

START_TEST(a_sole_replica_serves_what_is_sound_also_after_a_restart)
{
	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, only_1, 1);
	flip(&b, "t-0", 20, LENGTH);
	scrub();
	for (int restarts = 0; restarts < 2; restarts++) {
		ck_assert_uint_eq(core_scrub_counts(b.core).unrepaired, 1);
		ck_assert_int_eq(fetched(part("t", 0), PER_SEGMENT), 4 * EACH);
		ck_assert_int_eq(fetched(part("t", 0), 20), -1);
		ck_assert_int_eq(fetched(part("t", 0), 21), 11 * EACH);
		other_stop();
		broker_stop();
		broker_start();
		other_start();
		run(2000);
	}
}
END_TEST

START_TEST(a_fetch_that_meets_damage_starts_the_repair)
{
	flip(&b, "t-0", 5, BASE_LOW);
	ck_assert_int_eq(fetched(part("t", 0), 5), -1);
	run(500);
	ck_assert_uint_eq(core_scrub_counts(b.core).passes, 0);
	assert_same_files();
	ck_assert_int_eq(fetched(part("t", 0), 5), 11 * EACH);
}
END_TEST

START_TEST(a_full_disk_postpones_the_repair)
{
	flip(&o, "t-0", 20, RECORD);
	o.w.fail_on = ".cut";
	o.w.fail_with = RK_NO_SPACE;
	o.w.fail_write_after = 10;
	scrub();
	ck_assert_int_eq(o.w.fail_write_after, -1);
	assert_same_files();
	ck_assert_uint_eq(cut_files(&o), 1);
}
END_TEST

/* The leader's cleaner removes the batch that is damaged on the follower, whose cleaner stops at it. */
START_TEST(a_compacted_log_is_repaired_from_a_replica_that_is_compacted_further)
{
	produce("t", 0, 20, 1, BATCHES);
	produce("t", 0, 100, PER_SEGMENT, 1000);
	flip(&o, "t-0", 20, RECORD);
	other("t", 0)->uncleanable = true;
	config_is("t", "cleanup.policy", "compact");
	run(20000);
	scrub();
	ck_assert_uint_eq(core_scrub_counts(o.core).repaired, 1);
	ck_assert_int_eq(fetched(other("t", 0), 20), 11 * EACH);
	other_crash();
	scrub();
	ck_assert_uint_eq(core_scrub_counts(o.core).damaged + core_scrub_counts(b.core).damaged, 0);
	ck_assert_int_eq(core_end(other("t", 0)), BATCHES + 1 + PER_SEGMENT);
}
END_TEST

/* The repair removes the last batch of a segment. Recovery must not take that gap for a lost end. */
START_TEST(a_gap_from_a_repair_survives_the_loss_of_the_recovery_point)
{

	produce("t", 0, 2 * PER_SEGMENT - 1, 1, BATCHES);
	produce("t", 0, 100, PER_SEGMENT, 1000);
	flip(&o, "t-0", 2 * PER_SEGMENT - 1, RECORD);
	other("t", 0)->uncleanable = true;
	config_is("t", "cleanup.policy", "compact");
	run(20000);
	config_is("t", "min.compaction.lag.ms", "86400000");
	scrub();
	ck_assert_uint_eq(core_scrub_counts(o.core).repaired, 1);
	st_dir_lower(o.dir, other("t", 0)->log->entry, -1);
	ck_assert_int_eq(st_manifest_settle(o.dir), RK_OK);
	other_crash();
	run(1000);
	ck_assert_uint_eq(cut_files(&o), 1);
	ck_assert_int_eq(core_end(other("t", 0)), BATCHES + 1 + PER_SEGMENT);
}
END_TEST

START_TEST(the_rate_limits_the_scrub_and_zero_stops_it)
{
	broker_config("rookery.scrub.bytes.per.second", "0");
	broker_config("rookery.scrub.interval.ms", "1");
	run(5000);
	ck_assert_uint_eq(core_scrub_counts(b.core).bytes, 0);
	broker_config("rookery.scrub.bytes.per.second", "1000");
	run(5000);
	ck_assert_uint_le(core_scrub_counts(b.core).bytes, 5000);
	broker_config("rookery.scrub.bytes.per.second", "100000000");
	run(1000);
	ck_assert_uint_gt(core_scrub_counts(b.core).passes, 0);
}
END_TEST

START_TEST(frequent_crashes_do_not_starve_the_last_partition)
{
	topic_of("u", 2, 4, both, 2);
	flow();
	for (int32_t i = 0; i < 4; i++)
		produce("u", i, 0, 2 * PER_SEGMENT + 1, 1000);
	ck_assert_int_eq(core_points_write(o.core), RK_OK);
	flip(&o, "u-3", 3, RECORD);
	broker_config("rookery.scrub.bytes.per.second", "200000");
	broker_config("rookery.scrub.interval.ms", "1");
	for (int crashes = 0; crashes < 30 && cut_files(&o) == 0; crashes++) {
		other_crash();
		run(2500);
		ck_assert_uint_le(core_scrub_counts(o.core).bytes, 5 * PER_SEGMENT * EACH);
	}
	ck_assert_uint_eq(cut_files(&o), 1);
}
END_TEST

START_TEST(an_idle_partition_keeps_no_file)
{
	other_stop();
	other_start();
	run(100);
	while (!st_log_cool(other("t", 0)->log))
		other_settle();
	uint32_t files = o.w.files;
	scrub();
	ck_assert_uint_ge(core_scrub_counts(o.core).bytes, BATCHES * EACH);
	ck_assert_uint_eq(o.w.files, files);
}
END_TEST

/* Leaves a job of broker 1 on its way to the worker. */
static void
start_job(void)
{
	struct core_partition *p = part("t", 0);

	flip(&b, "t-0", 5, BASE_LOW);
	ck_assert_int_eq(fetched(p, 5), -1);
	settle();
	rk_timers_run(&b.timers, b.w.now_ms);
	ck_assert_ptr_nonnull(b.w.first);
	errors = 0;
}

START_TEST(a_truncation_cancels_the_job)
{
	start_job();
	partition_is(1, 0, 2, both, 2, true);
	part("t", 0)->high = 2;
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, 2), RK_OK);
	run(1000);
	ck_assert_int_eq(errors, 0);
	ck_assert_int_eq(core_end(part("t", 0)), BATCHES);
}
END_TEST

START_TEST(retention_cancels_the_job)
{
	int64_t low;

	start_job();
	ck_assert_int_eq(core_delete_records(part("t", 0), 2 * PER_SEGMENT, &low), RK_OK);
	ck_assert_int_eq(st_dir_save(b.dir), RK_OK);
	core_apply_retention(part("t", 0));
	run(1000);
	ck_assert_int_eq(errors, 0);
}
END_TEST

START_TEST(a_deletion_cancels_the_job)
{
	start_job();
	topic_gone(1);
	run(1000);
	ck_assert_int_eq(errors, 0);
}
END_TEST

START_TEST(a_stop_waits_for_the_job)
{
	other_stop();
	start_job();
	broker_stop();
	broker_start();
	other_start();
	run(3000);
	assert_same_files();
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_sound_log_is_read_once_and_left_alone, every_kind_of_damage_is_repaired,
		replicas_damaged_in_different_places_repair_each_other, damage_on_every_replica_is_left_as_it_is,
		a_sole_replica_serves_what_is_sound_also_after_a_restart, a_fetch_that_meets_damage_starts_the_repair,
		a_full_disk_postpones_the_repair, a_compacted_log_is_repaired_from_a_replica_that_is_compacted_further,
		the_rate_limits_the_scrub_and_zero_stops_it, frequent_crashes_do_not_starve_the_last_partition,
		an_idle_partition_keeps_no_file, a_truncation_cancels_the_job, retention_cancels_the_job,
		a_deletion_cancels_the_job, a_stop_waits_for_the_job, a_long_run_of_zeros_is_repaired_in_parts,
		a_gap_from_a_repair_survives_the_loss_of_the_recovery_point };

	return broker_claims("core_scrub", all, rk_countof(all), begin, pair_end);
}
