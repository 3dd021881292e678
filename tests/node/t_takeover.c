/* t_takeover.c - claims about the takeover of Kafka's metadata log, on a disk that fails and forgets. */
#include "protocol/batch.h"
#include "protocol/gen/metadata_records.h"
#include "base/say.h"
#include "src/meta/image.h"
#include "src/node/quorum/takeover.h"
#include "storage/file.tbl"
#include "tests/claim.h"
#include "tests/old_message.h"
#include "tests/sim/world/mlog_sim.h"
#include "tests/sim/world/world.h"

#define FOLDER "/meta"
#define SEGMENT FOLDER "/00000000000000000000.log"
enum { BATCHES = 40, SEEDS = 300 };

static struct sim sim;
static struct sim_world world;
static struct rk_env *const env = &world.env;
static struct rk_arena arena;
static struct sim_mdisk *ours;
static struct rk_str theirs[BATCHES + 1]; /* a record each */
static int64_t end;
static const struct st_mlog_vote vote = { .epoch = 9, .leader = 2, .voted = 3, .voted_dir = { { 7 } } };
static struct node_found found;
static const char *only_dir[] = { FOLDER };
static const struct conf_list dirs = { only_dir, 1 };

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static struct rk_str
batch(int64_t offset, int16_t attr, struct rk_str key, struct rk_str value)
{
	struct kp_build b;

	kp_build_start(&b, &arena, offset, attr, 1);
	kp_build_add(&b, 1, key, value);
	return kp_build_end(&b, (int32_t)(1 + offset / 10), -1, -1, -1);
}

static void
add(int16_t type, const void *record)
{
	theirs[end] = batch(end, 0, RK_STR_NULL, meta_frame(type, 0, record, &arena, &arena));
	end++;
}

static void
level(const char *feature, int16_t to)
{
	add(KP_FEATURE_LEVEL_RECORD, &(struct kp_feature_level_record){ rk_str_of(feature), to });
}

/* Kafka's folder has these batches; at > 0: and a checkpoint there. */
static void
written(int64_t at)
{
	struct sim_mdisk *disk = sim_mdisk_new();
	struct rk_str footer = batch(0, KP_ATTR_CONTROL, rk_lit("\0\0\0\4"), rk_lit("\0\0\0"));
	struct st_mlog *log;
	uint32_t segments;

	ck_assert_int_eq(sim_mlog_open(env, disk, 1, &log), RK_OK);
	for (int64_t i = 0; i < end; i++)
		ck_assert_int_eq(st_mlog_append(log, theirs[i].at, (uint32_t)theirs[i].len), RK_OK);
	ck_assert_int_eq(st_mlog_save(log, &vote), RK_OK);
	ck_assert_int_eq(st_kafkas_write(log, FOLDER, NULL, NULL, &segments), RK_OK);
	ck_assert_int_eq(st_kafkas_write_vote(log, FOLDER, 1), RK_OK);
	if (at > 0)
		ck_assert_int_eq(rk_env_spill(env, rk_arena_print(&arena, FOLDER "/%020" PRId64 "-%010d.checkpoint", at,
		    kp_batch_epoch(theirs[at - 1].at)).at, footer.at, (uint32_t)footer.len), RK_OK);
	st_mlog_close(log);
	sim_mdisk_free(disk);
}

static void
begin_with(uint64_t seed)
{
	rk_say_to(quiet, NULL, RK_INFO);
	sim_start(&sim, seed);
	rk_arena_init(&arena, 16 << 20);
	ours = sim_mdisk_new();
	sim_world_init(&world, &sim, sim_disk_new(&sim), ours, NULL);
	ck_assert(rk_dir_make(env, FOLDER) == RK_OK && rk_dir_sync(env, "/") == RK_OK);
	end = 0;
	level("metadata.version", 21);
	while (end < BATCHES)
		level("group.version", (int16_t)(end % 2));
}

static void
begin(void)
{
	begin_with(1);
}

static void
over(void)
{
	sim_world_end(&world);
	sim_disk_free(world.disk);
	sim_mdisk_free(ours);
	sim_end(&sim);
	rk_arena_free(&arena);
}

static bool
there(const char *path)
{
	struct rk_str bytes;

	return rk_env_slurp(env, path, &arena, &bytes) == RK_OK;
}

static bool
starts(bool controller)
{
	struct st_mlog *log;

	ck_assert_int_eq(sim_mlog_open(env, ours, 1, &log), RK_OK);
	node_takeover_look(env, FOLDER, &found);
	bool good = node_takeover(log, FOLDER, controller, &found);
	st_mlog_close(log);
	return good;
}

static void
ours_has(int64_t from)
{
	struct st_mlog *log;
	struct rk_str got;

	ck_assert_int_eq(sim_mlog_open(env, ours, 1, &log), RK_OK);
	const struct st_mlog_info *info = st_mlog_info(log);
	ck_assert(info->start == from && info->snap.end == from && info->end == end);
	ck_assert(info->vote.epoch == 9 && info->vote.leader == 2 && info->vote.voted == 3);
	ck_assert(rk_uuid_eq(info->vote.voted_dir, vote.voted_dir));
	for (int64_t i = from; i < end; i++)
		ck_assert(st_mlog_read(log, i, i + 1, 1, &arena, &got) == RK_OK && rk_str_eq(got, theirs[i]));
	st_mlog_close(log);
}

/* After each power cut Kafka either has its folder as it was, or is kept out. */
START_TEST(a_takeover_may_be_broken_off_anywhere)
{
	uint32_t broken = 0;

	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		over();
		begin_with(seed);
		int64_t at = sim_below(&sim, 2) * sim_below(&sim, BATCHES + 1);
		written(at);
		for (bool done = false; !done; broken += !done) {
			*sim_disk_faults(world.disk) = (struct sim_faults){ .read_eio = 1000, .write_eio = 200000, .sync_eio = 200000 };
			if (sim_chance(&sim, 300000))
				sim_mdisk_fail(ours, 0, RK_KAFKA_STORAGE_ERROR);
			done = starts(true);
			*sim_disk_faults(world.disk) = (struct sim_faults){ .torn = 500000 };
			sim_disk_crash(world.disk);
			ck_assert_msg(there(FOLDER "/" ST_FILE_KAFKA_BAR) || (!done && sim_mdisk_commits(ours) == 0
			    && node_takeover_look(env, FOLDER, &found) && found.log.end == end), "seed %" PRIu64, seed);
		}
		ours_has(at);
		ck_assert(!st_kafkas_there(env, FOLDER) && there(FOLDER "/" ST_KAFKAS_KEPT "/00000000000000000000.log"));
	}
	ck_assert_uint_gt(broken, SEEDS / 2);
}
END_TEST

START_TEST(of_a_damaged_log_at_most_the_last_batch_is_left_out)
{
	uint64_t bytes = 0;

	for (int64_t i = 0; i < end; i++)
		bytes += (uint64_t)theirs[i].len;
	written(0);
	for (uint64_t bit = 0; bit < 8 * bytes; bit += 3) {
		ck_assert(sim_disk_flip(world.disk, SEGMENT, bit));
		if (node_takeover_look(env, FOLDER, &found))
			ck_assert_msg(found.log.end >= end - 1, "bit %" PRIu64 ": it ends at %" PRId64, bit, found.log.end);
		else
			ck_assert_ptr_nonnull(strstr(found.why, SEGMENT));
		ck_assert(sim_disk_flip(world.disk, SEGMENT, bit));
	}
}
END_TEST

START_TEST(a_half_written_end_is_left_out)
{
	struct rk_file *f;
	uint64_t size;

	written(0);
	ck_assert(rk_file_open(env, SEGMENT, RK_OPEN_WRITE, &f) == RK_OK && rk_file_size(f, &size) == RK_OK);
	ck_assert_int_eq(rk_file_truncate(f, size - 5), RK_OK);
	rk_file_drop(f);
	end--;
	ck_assert(starts(true));
	ours_has(0);
}
END_TEST

START_TEST(what_is_not_known_here_is_refused_with_the_step_before)
{
	static const struct { const char *feature; int16_t level; const char *words; } all[] = {
		{ "metadata.version", 6, "raise it first" }, { "metadata.version", 99, "Upgrade rookery first" },
		{ "share.version", 9, "share.version is 9" }, { "new.version", 1, "the feature new.version" },
		{ NULL, 1, "from ZooKeeper" },
	};

	for (uint32_t i = 0; i < rk_countof(all); i++, end--) {
		if (all[i].feature != NULL)
			level(all[i].feature, all[i].level);
		else
			add(KP_ZK_MIGRATION_STATE_RECORD, &(struct kp_zk_migration_state_record){ 1 });
		written(0);
		uint64_t before = sim_disk_hash(world.disk);
		ck_assert(!node_takeover_look(env, FOLDER, &found) && !starts(true));
		ck_assert_msg(strstr(found.why, all[i].words) != NULL, "%s", found.why);
		ck_assert_uint_eq(sim_disk_hash(world.disk), before);
	}
}
END_TEST

START_TEST(a_broker_lets_kafka_in_and_takes_its_newer_checkpoint)
{
	end = 20;
	written(10);
	ck_assert(starts(false) && !there(FOLDER "/" ST_FILE_KAFKA_BAR));
	ours_has(10);
	end = BATCHES;
	written(30);
	ck_assert(starts(false));
	ours_has(30);
}
END_TEST

static void
file_is(const char *path, struct rk_str bytes)
{
	ck_assert_int_eq(rk_env_spill(env, path, bytes.at, (uint32_t)bytes.len), RK_OK);
}

START_TEST(a_partition_that_is_half_copied_is_named)
{
	uint8_t entry[8] = { 0, 0, 0, 2 };
	struct rk_str log = rk_lit("");

	for (int i = 0; i < 4; i++) {
		if (i == 2)
			rk_put32(entry + 4, (uint32_t)log.len);
		char *longer = rk_arena_get(&arena, (size_t)(log.len + theirs[i].len), 1);
		memcpy(longer, log.at, (size_t)log.len);
		memcpy(longer + log.len, theirs[i].at, (size_t)theirs[i].len);
		log = (struct rk_str){ longer, log.len + theirs[i].len };
	}
	ck_assert(node_takeover_whole(env, dirs, found.why)); /* nothing is known of it */
	file_is(FOLDER "/recovery-point-offset-checkpoint", rk_lit("0\n3\nunused 0 0\ncoming 1 7\nt 0 4\n"));
	ck_assert_int_eq(rk_dir_make(env, FOLDER "/coming-1.abc-future"), RK_OK);
	ck_assert(!node_takeover_whole(env, dirs, found.why) && strstr(found.why, "/t-0 is missing") != NULL);
	ck_assert_int_eq(rk_dir_make(env, FOLDER "/t-0"), RK_OK);
	ck_assert(!node_takeover_whole(env, dirs, found.why) && strstr(found.why, "/t-0 has no segment") != NULL);
	file_is(FOLDER "/.kafka_cleanshutdown", rk_lit("{}"));
	for (int32_t indexed = 0; indexed <= 8; indexed += 4) {
		file_is(FOLDER "/t-0/00000000000000000000.index", (struct rk_str){ (const char *)entry, indexed });
		for (int32_t len = 1; len <= log.len; len++) {
			file_is(FOLDER "/t-0/00000000000000000000.log", (struct rk_str){ log.at, len });
			ck_assert_msg(node_takeover_whole(env, dirs, found.why) == (len == log.len), "%d bytes of %d", len, log.len);
		}
	}
	for (uint64_t bit = 0; bit < 8 * (uint64_t)log.len; bit++) { /* whatever a header says, the walk ends */
		ck_assert(sim_disk_flip(world.disk, FOLDER "/t-0/00000000000000000000.log", bit));
		ck_assert(node_takeover_whole(env, dirs, found.why) || strstr(found.why, "/t-0 is truncated") != NULL);
		ck_assert(sim_disk_flip(world.disk, FOLDER "/t-0/00000000000000000000.log", bit));
	}
}
END_TEST

START_TEST(a_log_without_a_metadata_version_is_refused)
{
	end = 0;
	add(KP_TOPIC_RECORD, &(struct kp_topic_record){ .name = rk_lit("t") });
	written(0);
	ck_assert(!starts(true) && strstr(found.why, "Kafka 3.2") != NULL);
}
END_TEST

static void
count_folder(void *count, const char *folder)
{
	ck_assert_str_eq(folder, FOLDER "/t-0");
	++*(int *)count;
}

/* Offsets from <= old < to are old messages. Each segment has PER offsets, every third is in its index, and the index
 * ends in zeros. Leader epochs begin after the last old message, as Kafka leaves them. */
static void
partition_with_old(int64_t from, int64_t to)
{
	enum { PER = 10 };

	for (int64_t base = 0; base <= BATCHES; base += PER) {
		uint8_t log[PER * 200], index[PER * 8] = { 0 }, *entry = index;
		uint32_t len = 0;
		for (int64_t i = base; i < rk_min(base + PER, BATCHES); i++) {
			if (i % PER % 3 == 2) {
				rk_put32(entry, (uint32_t)(i - base));
				rk_put32(entry + 4, len);
				entry += 8;
			}
			memcpy(log + len, theirs[i].at, (size_t)theirs[i].len);
			len += i >= from && i < to ? old_message_put(log + len, i, (uint8_t)(i % 2), 1, (int32_t)i)
			    : (uint32_t)theirs[i].len;
		}
		const char *name = rk_arena_print(&arena, FOLDER "/t-0/%020" PRId64, base).at;
		file_is(rk_arena_print(&arena, "%s.log", name).at, (struct rk_str){ (const char *)log, (int32_t)len });
		file_is(rk_arena_print(&arena, "%s.index", name).at, (struct rk_str){ (const char *)index, sizeof index });
	}
	file_is(FOLDER "/t-0/leader-epoch-checkpoint",
	    to == BATCHES ? rk_lit("0\n0\n") : rk_arena_print(&arena, "0\n1\n1 %" PRId64 "\n", to));
}

START_TEST(old_messages_are_found_wherever_kafka_can_have_left_them)
{
	ck_assert_int_eq(rk_dir_make(env, FOLDER "/t-0"), RK_OK);
	for (int64_t from = 0; from <= BATCHES; from++)
		for (int64_t to = from; to <= BATCHES; to++) {
			int count = 0;
			partition_with_old(from, to);
			uint64_t before = sim_disk_hash(world.disk);
			node_takeover_old_formats(env, dirs, count_folder, &count);
			ck_assert_msg(count == (from < to), "old messages from %" PRId64 " to %" PRId64, from, to);
			ck_assert_uint_eq(sim_disk_hash(world.disk), before);
		}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_takeover_may_be_broken_off_anywhere, a_half_written_end_is_left_out,
		of_a_damaged_log_at_most_the_last_batch_is_left_out, what_is_not_known_here_is_refused_with_the_step_before,
		a_broker_lets_kafka_in_and_takes_its_newer_checkpoint, a_partition_that_is_half_copied_is_named,
		a_log_without_a_metadata_version_is_refused, old_messages_are_found_wherever_kafka_can_have_left_them };

	return claims("takeover", all, rk_countof(all), begin, over);
}
