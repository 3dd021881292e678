/* t_relief.c - a broker of two directories relieves the first, which has the ten equal partitions of a topic. */
#include "src/core/dirs/relief.h"
#include "tests/core/core_help.h"

static struct st_dir *dirs[2];
static char second[64];

static void
setup(void)
{
	static const struct st_meta meta = { .version = 1, .node_id = 1, .cluster_id = "abc", .directory_id = {{8}} };
	struct st_dir_opened how[2] = { b.how, b.how };

	broker_begin();
	core_free(b.core);
	dirs[0] = b.dir;
	posix_scratch(second);
	ck_assert_int_eq(st_meta_write(&b.w.env, second, &meta), RK_OK);
	ck_assert_int_eq(st_dir_open(&b.w.env, second, &meta, &dirs[1], &how[1]), RK_OK);
	b.core = core_new(&b.w.env, t_conf, &b.timers, 1, dirs, how, 2);
	broker_load(b.core);
}

static void
teardown(void)
{
	posix_forget(&b.w);
	core_free(b.core);
	b.core = NULL;
	st_dir_free(dirs[0]);
	st_dir_free(dirs[1]);
	posix_remove(second);
	broker_end();
}

static struct {
	int64_t replica_bytes;
	int percent[2];   /* full, without r. A replica is 2% */
	bool shared;      /* one file system */
	bool keeps_space; /* of replicas that have left the first directory */
} disks;

static int
replicas_in(uint8_t dir)
{
	int count = 0;

	for (int32_t i = 0; i < 10; i++)
		count += part("r", i)->dir == dir;
	return count;
}

static enum rk_err
space_of_disks(struct rk_env *env, const char *path, struct rk_space *out)
{
	uint8_t dir = strcmp(path, second) == 0 && !disks.shared;
	int count = disks.shared || (dir == 0 && disks.keeps_space) ? 10 : replicas_in(dir);

	(void)env;
	out->total_bytes = 50 * disks.replica_bytes;
	out->free_bytes = out->total_bytes / 100 * (100 - disks.percent[dir] - 2 * count);
	return RK_OK;
}

static void
disks_are(int first_percent, int second_percent)
{
	static struct rk_world world;
	static char value[1000000];
	struct kp_build batch;

	topic_is("r", 2, 10);
	kp_build_start(&batch, &b.arena, 0, 0, b.w.wall_ms);
	kp_build_add(&batch, b.w.wall_ms, rk_lit("k"), (struct rk_str){ value, sizeof value });
	struct rk_str bytes = kp_build_end(&batch, -1, -1, -1, -1);
	for (int32_t i = 0; i < 10; i++) {
		ck_assert_int_eq(core_move(b.core, rk_lit("r"), i, rk_str_of(b.path)), RK_OK);
		ck_assert_int_eq(put(part("r", i), bytes).err, RK_OK);
	}
	settle();
	disks = (typeof(disks)){ .replica_bytes = bytes.len, .percent = { first_percent - 20, second_percent } };
	world = *b.w.env.world;
	world.space = space_of_disks;
	b.w.env.world = &world;
}

/* With the controller's part. Returns the replicas that are then in the second directory. */
static int
after_seconds(int seconds)
{
	for (int i = 0; i < 10 * seconds; i++) {
		struct rk_uuid dir;
		pass(100);
		for (struct core_partition *p; (p = core_misplaced_take(b.core, &dir)) != NULL;) {
			struct kp_partition_change_record r;
			kp_defaults(&kp_partition_change_record_d, &r);
			r.topic_id = p->topic->id;
			r.partition_id = p->index;
			r.directories.at = &dir;
			r.directories.len = 1;
			committed(KP_PARTITION_CHANGE_RECORD, &r);
		}
	}
	return replicas_in(1);
}

START_TEST(a_full_directory_is_relieved_and_then_nothing_moves)
{
	disks_are(84, 10);
	ck_assert_int_eq(after_seconds(30), 0);
	broker_config_is("rookery.balance.enable", "true");
	disks.keeps_space = true;
	ck_assert_int_eq(after_seconds(30), 5);
	ck_assert_int_eq(after_seconds(300), 5);
	disks.keeps_space = false;
	ck_assert_int_eq(after_seconds(400), 5);
	for (int32_t i = 0; i < 10; i++)
		ck_assert_int_eq(core_bytes(part("r", i)), disks.replica_bytes);
}
END_TEST

START_TEST(a_directory_below_the_threshold_keeps_its_replicas)
{
	disks_are(79, 0);
	broker_config_is("rookery.balance.enable", "true");
	ck_assert_int_eq(after_seconds(30), 0);
}
END_TEST

START_TEST(relief_does_not_fill_the_other_directory)
{
	disks_are(90, 70);
	broker_config_is("rookery.balance.enable", "true");
	ck_assert_int_eq(after_seconds(800), 2);
}
END_TEST

START_TEST(directories_on_one_file_system_exchange_nothing)
{
	disks_are(90, 0);
	disks.shared = true;
	broker_config_is("rookery.balance.enable", "true");
	ck_assert_int_eq(after_seconds(30), 0);
}
END_TEST

static void
waits_for_a_minute_of_maintenance(int64_t clock_error_ms)
{
	int64_t date_ms = b.w.wall_ms - clock_error_ms, offset_ms = date_ms - rk_now(&b.w.env);
	char until[32];

	disks_are(84, 10);
	b.w.env.peer_clocks = (struct rk_peer_clocks){ RK_PEER_CLOCKS_KNOWN, 2, offset_ms, offset_ms };
	snprintf(until, sizeof until, "%" PRId64, date_ms + 60000);
	broker_config_is("rookery.maintenance.until.ms", until);
	broker_config_is("rookery.balance.enable", "true");
	ck_assert_int_eq(after_seconds(59), 0);
	ck_assert_int_eq(after_seconds(30), 5);
}

START_TEST(relief_waits_for_the_end_of_maintenance_although_its_clock_is_ahead)
{
	waits_for_a_minute_of_maintenance(3600000);
}
END_TEST

START_TEST(relief_starts_after_maintenance_although_its_clock_is_behind)
{
	waits_for_a_minute_of_maintenance(-3600000);
}
END_TEST

START_TEST(relief_waits_for_an_operators_move)
{
	disks_are(84, 10);
	broker_config_is("replica.alter.log.dirs.io.max.bytes.per.second", "1000");
	ck_assert_int_eq(core_move(b.core, rk_lit("r"), 0, rk_str_of(second)), RK_OK);
	ck_assert_int_eq(put(part("r", 0), batch_of(1, b.w.wall_ms)).err, RK_OK);
	broker_config_is("rookery.balance.enable", "true");
	ck_assert_int_eq(after_seconds(30), 0);
	ck_assert_uint_eq(rk_list_count(&b.core->moves), 1);
	broker_config_is("replica.alter.log.dirs.io.max.bytes.per.second", NULL);
	ck_assert_int_eq(after_seconds(30), 5);
}
END_TEST

/* Returns the partition whose move has begun, and cannot end because the controller hears of nothing. */
static struct core_partition *
first_move(void)
{
	disks_are(84, 10);
	broker_config_is("rookery.balance.enable", "true");
	for (int i = 0; i < 120; i++)
		pass(100);
	for (int32_t i = 0; i < 10; i++)
		if (part("r", i)->move != NULL)
			return part("r", i);
	ck_abort_msg("no move has begun");
	return NULL;
}

START_TEST(a_move_that_the_operator_cancels_is_not_repeated)
{
	struct core_partition *p = first_move();

	ck_assert_int_eq(core_move(b.core, rk_lit("r"), p->index, rk_str_of(b.path)), RK_OK);
	ck_assert_int_eq(after_seconds(30), 5);
	ck_assert_int_eq(p->dir, 0);
}
END_TEST

START_TEST(a_move_ends_when_its_destination_fills)
{
	struct core_partition *p = first_move();

	disks.percent[1] = 81;
	for (int i = 0; i < 10; i++)
		pass(100);
	ck_assert_ptr_null(p->move);
	ck_assert_int_eq(after_seconds(30), 0);
}
END_TEST

/* The first directory has more partitions, and more room. Only the controller's own move lists the new replica last. */
START_TEST(a_replica_that_the_controller_moves_here_goes_where_the_room_is)
{
	struct kp_partition_change_record r;

	disks_are(30, 70);
	topic_of("m", 3, 2, (const int32_t[]){ 2 }, 1);
	kp_defaults(&kp_partition_change_record_d, &r);
	memset(r.topic_id.id, 3, sizeof r.topic_id.id);
	r.partition_id = 0;
	r.replicas = (typeof(r.replicas)){ (int32_t[]){ 2, 1 }, 2 };
	r.directories = (typeof(r.directories)){ (struct rk_uuid[2]){ { { 0 } } }, 2 };
	r.adding_replicas = (typeof(r.adding_replicas)){ (int32_t[]){ 1 }, 1 };
	r.removing_replicas = (typeof(r.removing_replicas)){ (int32_t[]){ 2 }, 1 };
	committed(KP_PARTITION_CHANGE_RECORD, &r);
	ck_assert_int_eq(part("m", 0)->dir, 0);
	r.partition_id = 1;
	r.replicas.at = (int32_t[]){ 1, 2 };
	committed(KP_PARTITION_CHANGE_RECORD, &r);
	ck_assert_int_eq(part("m", 1)->dir, 1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_full_directory_is_relieved_and_then_nothing_moves,
	    a_directory_below_the_threshold_keeps_its_replicas, relief_does_not_fill_the_other_directory,
	    directories_on_one_file_system_exchange_nothing,
	    relief_waits_for_the_end_of_maintenance_although_its_clock_is_ahead,
	    relief_starts_after_maintenance_although_its_clock_is_behind,
	    relief_waits_for_an_operators_move, a_move_that_the_operator_cancels_is_not_repeated,
	    a_move_ends_when_its_destination_fills, a_replica_that_the_controller_moves_here_goes_where_the_room_is };

	return broker_claims("core_relief", all, rk_countof(all), setup, teardown);
}
