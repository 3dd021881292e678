/* t_move.c - a broker of two directories: partitions move between them, and one of them fails.
 *
 * core_help's broker with a second directory. The metadata follows by hand: told() is the controller. */
#include <check.h>
#include <dirent.h>
#include <sys/stat.h>
#include "base/mem.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/mirror.h"
#include "storage/dir/pledge.h"
#include "tests/core/core_help.h"

static struct st_dir *dirs[2];
static char second[64];
static const struct st_meta meta[2] = {
    {.version = 1, .node_id = 1, .cluster_id = "abc", .directory_id = {{9}}},
    {.version = 1, .node_id = 1, .cluster_id = "abc", .directory_id = {{8}}}};

static bool unreadable; /* the second directory, at start */
static bool unlisted;   /* the second directory is not in log.dirs */
static int32_t journal_bytes = -1; /* -1: the directories know of no journal */

static void
start(void)
{
	struct st_dir_opened how[2] = {{false, -1}, {false, -1}};

	ck_assert_int_eq(st_dir_open(&b.w.env, b.path, &meta[0], &dirs[0], &how[0]), RK_OK);
	if (unreadable)
		dirs[1] = st_dir_offline(&b.w.env, second);
	else
		ck_assert_int_eq(st_dir_open(&b.w.env, second, &meta[1], &dirs[1], &how[1]), RK_OK);
	b.dir = dirs[0];
	for (int d = 0; journal_bytes >= 0 && d < 2; d++)
		st_dir_journal(dirs[d], (uint32_t)journal_bytes);
	b.core = core_new(&b.w.env, t_conf, &b.timers, 1, dirs, how, unlisted ? 1 : 2);
	if (broker_made != NULL)
		broker_made(b.core);
	broker_load(b.core);
}

static void
die(void)
{
	posix_forget(&b.w);
	core_free(b.core);
	st_dir_free(dirs[0]);
	st_dir_free(dirs[1]);
}

static void
crash(void)
{
	die();
	start();
}

static void
setup(void)
{
	broker_begin();
	core_free(b.core);
	st_dir_free(b.dir);
	posix_scratch(second);
	ck_assert_int_eq(st_meta_write(&b.w.env, second, &meta[1]), RK_OK);
	start();
	topic_is("t", 1, 2);
}

static void
teardown(void)
{
	posix_forget(&b.w);
	core_free(b.core);
	st_dir_free(dirs[1]);
	b.core = NULL;
	st_dir_free(dirs[0]);
	posix_remove(second);
	broker_end();
}

/* The metadata says that t-0 lies in the directory of that id. */
static void
told_of(int32_t index, uint8_t dir)
{
	struct rk_uuid at[1] = {{{dir}}};
	struct kp_partition_change_record r;

	kp_defaults(&kp_partition_change_record_d, &r);
	r.partition_id = index;
	memset(r.topic_id.id, 1, sizeof r.topic_id.id);
	r.directories.at = at;
	r.directories.len = 1;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
}

static void
told(uint8_t dir)
{
	told_of(0, dir);
}

/* How many folders of t-0 with that end the directory has. */
static int
folders(const char *root, const char *tail)
{
	int n = 0;
	DIR *d = opendir(root);

	for (struct dirent *e; (e = readdir(d)) != NULL;) {
		size_t len = strlen(e->d_name), t = strlen(tail);
		n += strncmp(e->d_name, "t-0", 3) == 0 && len >= t && strcmp(e->d_name + len - t, tail) == 0
		     && (t > 3 || len == 3);
	}
	closedir(d);
	return n;
}

static void
write_to(struct core_partition *p, int batches)
{
	for (int i = 0; i < batches; i++)
		ck_assert_int_eq(put(p, batch_of(10, 1000)).err, RK_OK);
	settle();
}

static enum rk_err
move(const char *to)
{
	return core_move(b.core, rk_lit("t"), 0, rk_str_of(to));
}

static void
turns(int n)
{
	while (n-- > 0)
		pass(1);
}

/* The next that the controller is to be told; 0: nothing. */
static uint8_t
wish(void)
{
	struct rk_uuid dir;
	struct core_partition *p = core_misplaced_take(b.core, &dir);

	return p == NULL ? 0 : dir.id[0];
}

/* The second move finds an empty log. */
START_TEST(a_moved_log_recognizes_retries_of_deleted_batches)
{
	for (int32_t seq = 0; seq < 4; seq++)
		ck_assert_int_eq(put(part("t", 0), batch_from(7, 0, seq)).err, RK_OK);
	settle();
	for (int back = 0; back < 2; back++) {
		ck_assert(core_raise_start(part("t", 0), back ? 4 : 2, CORE_KEEP_SEGMENTS));
		ck_assert_int_eq(move(back ? b.path : second), RK_OK);
		turns(3);
		uint8_t dir = wish();
		told(dir);
		turns(3);
		ck_assert_int_eq(part("t", 0)->dir, !back);
		crash();
		for (int32_t seq = 0; seq < 4; seq++) {
			struct core_append a = put(part("t", 0), batch_from(7, 0, seq));
			ck_assert_int_eq(a.err, RK_OK);
			ck_assert_int_eq(a.base_offset, seq);
		}
	}
}
END_TEST

static int64_t
disk_bytes(const char *root)
{
	char command[PATH_MAX];
	long long bytes = -1;

	snprintf(command, sizeof command, "cat %s/t-0*/*.log* | wc -c", root);
	FILE *out = popen(command, "r");
	ck_assert(out != NULL && fscanf(out, "%lld", &bytes) == 1);
	pclose(out);
	return bytes;
}

/* The controller is slow to confirm the move, and the swap renames the folder before the last files are removed. */
START_TEST(a_future_log_deletes_what_its_source_has_deleted)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *future;

	config_is("t", "retention.ms", "-1");
	p->topic->rules.segment_bytes = 1024;
	p->topic->rules.file_delete_delay_ms = 1000;
	write_to(p, 20);
	ck_assert_int_eq(move(second), RK_OK);
	for (int i = 0; i < 10; i++) {
		turns(5);
		ck_assert(core_raise_start(p, p->high, CORE_DELETE_SEGMENTS));
		write_to(p, 20);
	}
	turns(10);
	ck_assert(core_moving(p, &dir, &future));
	ck_assert_int_le(st_log_bytes(future), st_log_bytes(p->log) + 1024);
	told(8);
	turns(5);
	ck_assert_int_eq(p->dir, 1);
	ck_assert_int_gt(disk_bytes(second), st_log_bytes(p->log));
	pass(1100);
	turns(5);
	ck_assert_int_eq(disk_bytes(second), st_log_bytes(p->log));
}
END_TEST

START_TEST(the_future_log_of_a_replica_that_has_left_is_deleted_and_its_source_waits)
{
	write_to(part("t", 0), 20);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	die();
	b.core = NULL;
	replicas_are(1, 0, (const int32_t[]){ 1, 2 }, 2);
	partition_is(1, 0, 2, (const int32_t[]){ 2 }, 1, true);
	replicas_are(1, 0, (const int32_t[]){ 2 }, 1);
	start();
	turns(3);
	ck_assert_int_eq(folders(second, "-future") + folders(second, "-stray"), 0);
	ck_assert_int_eq(folders(b.path, ""), 1);
}
END_TEST

START_TEST(moves_end_in_separate_slices)
{
	for (int32_t i = 0; i < 2; i++) {
		write_to(part("t", i), 1);
		ck_assert_int_eq(core_move(b.core, rk_lit("t"), i, rk_str_of(second)), RK_OK);
	}
	turns(6);
	told_of(0, 8);
	told_of(1, 8);
	for (uint32_t moved = 1; moved <= 2; moved++) {
		rk_timers_run(&b.timers, ++b.w.now_ms);
		ck_assert_uint_eq(part("t", 0)->dir + part("t", 1)->dir, moved);
	}
}
END_TEST

START_TEST(a_partition_moves_while_it_is_written_to)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *log;

	write_to(p, 50);
	ck_assert_int_eq(move(second), RK_OK);
	ck_assert(core_moving(p, &dir, &log));
	ck_assert_uint_eq(dir, 1);
	turns(3);
	ck_assert_int_eq(folders(second, "-future"), 1);
	ck_assert(core_moving(p, &dir, &log));
	ck_assert_int_eq(st_log_end(log), 500);
	write_to(p, 5);
	turns(3);
	ck_assert_int_eq(st_log_end(log), 550); /* it keeps up, and waits for the controller */
	ck_assert_uint_eq(p->dir, 0);
	ck_assert_uint_eq(wish(), 8);
	ck_assert_uint_eq(wish(), 0);
	ck_assert(core_placing(b.core));
	told(8);
	ck_assert(!core_placing(b.core));
	write_to(p, 1);
	turns(3);
	ck_assert(!core_moving(p, &dir, &log));
	ck_assert_uint_eq(p->dir, 1);
	ck_assert_int_eq(core_end(p), 560);
	ck_assert_int_eq(p->high, 560);
	ck_assert_int_eq(folders(second, "t-0"), 1);
	ck_assert_int_eq(folders(second, "-future"), 0);
	ck_assert_int_eq(folders(b.path, "t-0"), 0);
	write_to(p, 1);
	ck_assert_int_eq(p->high, 570);
	ck_assert_uint_eq(wish(), 0);
	crash();
	p = part("t", 0);
	ck_assert_uint_eq(p->dir, 1);
	ck_assert_int_eq(core_end(p), 570);
	turns(200); /* past file.delete.delay.ms in the end */
	pass(70000);
	ck_assert_int_eq(folders(b.path, "-delete"), 0);
}
END_TEST

START_TEST(a_moved_follower_uses_the_fetcher_of_its_new_directory)
{
	struct core_partition *p = part("t", 0);
	struct kp_partition_change_record r;

	write_to(p, 5);
	broker_is(2, false);
	replicas_are(1, 0, (int32_t[]){1, 2}, 2);
	partition_is(1, 0, 2, (int32_t[]){1, 2}, 2, true);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	kp_defaults(&kp_partition_change_record_d, &r);
	r.partition_id = 0;
	r.topic_id = p->topic->id;
	r.directories.at = (struct rk_uuid[]){{{8}}, {{7}}};
	r.directories.len = 2;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
	turns(3);
	ck_assert_uint_eq(p->dir, 1);
	for (struct core_source *s = core_sources_walk(b.core, NULL); s != NULL; s = core_sources_walk(b.core, s))
		ck_assert_uint_eq(s->count, s->share == 1);
}
END_TEST

START_TEST(a_move_goes_on_after_a_crash_and_after_a_stop)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *log;

	write_to(p, 50);
	ck_assert_int_eq(move(second), RK_OK);
	turns(2);
	crash();
	p = part("t", 0);
	ck_assert(core_moving(p, &dir, &log));
	ck_assert_uint_eq(p->dir, 0);
	write_to(p, 2);
	turns(3);
	ck_assert_uint_eq(wish(), 8);
	b.stopped = false;
	broker_stop();
	st_dir_close(dirs[1]);
	start();
	p = part("t", 0);
	ck_assert(core_moving(p, &dir, &log));
	turns(3);
	ck_assert_uint_eq(wish(), 8); /* asked again: nothing was heard of it */
	told(8);
	turns(3);
	ck_assert_uint_eq(p->dir, 1);
	ck_assert_int_eq(core_end(p), 520);
}
END_TEST

START_TEST(a_move_that_was_granted_outlives_a_crash)
{
	uint32_t dir, syncs;
	struct st_log *log;

	write_to(part("t", 0), 5);
	syncs = b.w.syncs;
	ck_assert_int_eq(move(second), RK_OK);
	ck_assert_int_eq(core_move(b.core, rk_lit("t"), 1, rk_str_of(second)), RK_OK); /* never written */
	ck_assert_int_eq(core_moves_keep(b.core), RK_OK);
	ck_assert_uint_eq(b.w.syncs, syncs + 1);
	crash();
	ck_assert(core_moving(part("t", 0), &dir, &log));
	ck_assert_uint_eq(dir, 1);
	ck_assert_uint_eq(part("t", 1)->dir, 1);
}
END_TEST

START_TEST(two_folders_after_a_crash_in_the_swap_are_one_partition)
{
	struct core_partition *p = part("t", 0);
	char cmd[300];

	write_to(p, 5);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	snprintf(cmd, sizeof cmd, "cp -r %s/t-0 %s/keep", b.path, b.path);
	ck_assert_int_eq(system(cmd), 0);
	told(8);
	turns(3);
	ck_assert_uint_eq(p->dir, 1);
	snprintf(cmd, sizeof cmd, "mv %s/keep %s/t-0", b.path, b.path); /* its renaming had not reached the disk */
	ck_assert_int_eq(system(cmd), 0);
	crash();
	p = part("t", 0);
	ck_assert_uint_eq(p->dir, 1);
	ck_assert_int_eq(core_end(p), 50);
	ck_assert_int_eq(folders(b.path, "t-0"), 0);
}
END_TEST

START_TEST(a_move_can_be_taken_back_and_turned)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *log;

	write_to(p, 5);
	ck_assert_int_eq(move(second), RK_OK);
	ck_assert_int_eq(move(second), RK_OK); /* said twice */
	turns(3);
	ck_assert_uint_eq(wish(), 8);
	ck_assert_int_eq(move(b.path), RK_OK);
	ck_assert(!core_moving(p, &dir, &log));
	ck_assert_int_eq(folders(second, "-future"), 0);
	told(8); /* the controller had taken it in already */
	ck_assert_uint_eq(wish(), 9);
	told(9);
	ck_assert_uint_eq(wish(), 0);
	ck_assert_int_eq(core_end(p), 50);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	ck_assert_uint_eq(wish(), 8);
}
END_TEST

START_TEST(what_cannot_be_moved_is_refused)
{
	char name[250];

	ck_assert_int_eq(move("/nowhere"), RK_LOG_DIR_NOT_FOUND);
	ck_assert_int_eq(core_move(b.core, rk_lit("t"), 7, rk_str_of(second)), RK_UNKNOWN_TOPIC_OR_PARTITION);
	ck_assert_int_eq(core_move(b.core, rk_lit("u"), 0, rk_str_of(second)), RK_UNKNOWN_TOPIC_OR_PARTITION);
	memset(name, 'x', sizeof name);
	ck_assert_int_eq(core_move(b.core, (struct rk_str){name, 240}, 0, rk_str_of(second)),
	    RK_INVALID_TOPIC_EXCEPTION);
	ck_assert_int_eq(move(b.path), RK_OK); /* there it is */
	st_dir_fail(dirs[1], "test");
	settle();
	ck_assert_int_eq(move(second), RK_KAFKA_STORAGE_ERROR);
}
END_TEST

/* The controller leaves the directory to a broker that has several. */
static void
create_unassigned(int32_t partitions)
{
	struct kp_partition_record p;
	int32_t self = 1;

	topic_is("u", 2, 0);
	kp_defaults(&kp_partition_record_d, &p);
	p.topic_id = core_topic_named(b.core, rk_lit("u"))->id;
	p.replicas.at = p.isr.at = &self;
	p.replicas.len = p.isr.len = 1;
	p.directories.at = &(struct rk_uuid){ { 0 } };
	p.directories.len = 1;
	p.leader = self;
	p.leader_epoch = p.partition_epoch = 0;
	for (p.partition_id = 0; p.partition_id < partitions; p.partition_id++)
		committed(KP_PARTITION_RECORD, &p);
}

START_TEST(a_new_replica_is_created_where_an_earlier_request_wanted_it)
{
	for (int32_t i = 0; i <= CORE_PREFERRED_MAX; i++)
		ck_assert_int_eq(core_move(b.core, rk_lit("v"), i, rk_str_of(b.path)), RK_UNKNOWN_TOPIC_OR_PARTITION);
	ck_assert_uint_eq(b.core->preferred.count, CORE_PREFERRED_MAX);
	for (int32_t i = 0; i < 4; i++) {
		ck_assert_int_eq(core_move(b.core, rk_lit("u"), i, rk_str_of(b.path)), RK_UNKNOWN_TOPIC_OR_PARTITION);
		ck_assert_int_eq(core_move(b.core, rk_lit("u"), i, rk_str_of(second)), RK_UNKNOWN_TOPIC_OR_PARTITION);
	}
	create_unassigned(4);
	for (int32_t i = 0; i < 4; i++)
		ck_assert_uint_eq(part("u", i)->dir, 1);
	ck_assert_uint_eq(b.core->preferred.count, CORE_PREFERRED_MAX - 4);
}
END_TEST

START_TEST(a_new_replica_avoids_a_requested_directory_that_has_failed)
{
	ck_assert_int_eq(core_move(b.core, rk_lit("u"), 0, rk_str_of(second)), RK_UNKNOWN_TOPIC_OR_PARTITION);
	st_dir_fail(dirs[1], "test");
	settle();
	create_unassigned(1);
	ck_assert_uint_eq(part("u", 0)->dir, 0);
}
END_TEST

START_TEST(one_never_written_only_changes_its_place)
{
	ck_assert_int_eq(move(second), RK_OK);
	ck_assert_uint_eq(part("t", 0)->dir, 1);
	ck_assert_uint_eq(wish(), 8);
	core_misplaced_again(b.core); /* the request failed */
	ck_assert_uint_eq(wish(), 8);
	told(8);
	ck_assert_uint_eq(wish(), 0);
	write_to(part("t", 0), 1);
	ck_assert_int_eq(folders(second, "t-0"), 1);
}
END_TEST

START_TEST(deleted_records_stay_deleted_on_the_way)
{
	struct core_partition *p = part("t", 0);
	int64_t low;

	write_to(p, 10);
	ck_assert_int_eq(core_delete_records(p, 35, &low), RK_OK); /* in the middle of a batch */
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	ck_assert_int_eq(core_delete_records(p, 42, &low), RK_OK);
	told(8);
	turns(3);
	ck_assert_uint_eq(p->dir, 1);
	ck_assert_int_eq(core_start(p), 42);
	ck_assert_int_eq(core_end(p), 100);
}
END_TEST

START_TEST(what_is_cut_here_is_cut_there)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *log;

	write_to(p, 10);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	ck_assert(core_moving(p, &dir, &log));
	p->high = 60;
	ck_assert_int_eq(st_log_truncate(p->log, 60), RK_OK);
	core_move_cut(p, 60);
	ck_assert_int_eq(st_log_end(log), 60);
	write_to(p, 1);
	turns(3);
	ck_assert_int_eq(st_log_end(log), 70);
}
END_TEST

/* Records that stayed in the copy would bring their producers and open transactions back with the swap. */
START_TEST(a_mirror_that_restarts_its_log_empties_the_copy_too)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *log;

	write_to(p, 10);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	ck_assert(core_moving(p, &dir, &log));
	ck_assert_int_eq(st_log_end(log), 100);
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_MIRRORING });
	ck_assert_int_eq(core_mirror_restart(p, 60), RK_OK);
	ck_assert_int_eq(p->high, 60);
	turns(3);
	ck_assert_int_eq(st_log_end(log), 60);
	ck_assert_int_eq(st_log_bytes(log), 0);
}
END_TEST

START_TEST(a_log_whose_end_was_compacted_away_moves_with_all_that_is_left)
{
	struct core_partition *p = part("t", 0);

	write_to(p, 5);
	ck_assert_int_eq(st_log_leap(p->log, 149), RK_OK);
	p->high = 149;
	struct rk_str all;
	ck_assert_int_eq(st_log_load(p->log, 0, 149, 1 << 20, &b.arena, &all), RK_OK);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	told(8);
	turns(3);
	ck_assert_uint_eq(p->dir, 1);
	ck_assert(core_start(p) == 0 && core_end(p) == 149);
	struct rk_str now;
	ck_assert_int_eq(st_log_load(p->log, 0, 149, 1 << 20, &b.arena, &now), RK_OK);
	ck_assert_int_eq(now.len, all.len);
	ck_assert_int_eq(memcmp(now.at, all.at, (size_t)all.len), 0);
	write_to(p, 1);
	crash();
	ck_assert_int_eq(core_end(part("t", 0)), 159);
}
END_TEST

START_TEST(a_directory_that_fails_takes_its_partitions_and_no_others)
{
	struct core_partition *p = part("t", 0), *q = part("t", 1);

	ck_assert_int_eq(core_move(b.core, rk_lit("t"), 1, rk_str_of(second)), RK_OK);
	write_to(p, 2);
	write_to(q, 2);
	put(q, batch_of(1, 1000));
	b.w.fail_on = second;
	b.w.fail_sync = true;
	settle();
	b.w.fail_sync = false;
	settle();
	ck_assert_uint_eq(core_dirs_lost(b.core), 1);
	ck_assert(core_offline(q) && core_broken(q) && !core_offline(p));
	ck_assert_int_eq(put(q, batch_of(1, 1000)).err, RK_KAFKA_STORAGE_ERROR);
	write_to(p, 2);
	ck_assert_int_eq(p->high, 40);
}
END_TEST

START_TEST(what_lies_in_a_directory_that_cannot_be_read_is_not_made_anew)
{
	write_to(part("t", 0), 5);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	told(8);
	turns(3);
	ck_assert_uint_eq(part("t", 0)->dir, 1);
	unreadable = true;
	crash();
	settle();
	ck_assert_uint_eq(core_dirs_lost(b.core), 1);
	ck_assert(core_offline(part("t", 0)) && !core_offline(part("t", 1)));
	ck_assert_int_eq(put(part("t", 0), batch_of(1, 1000)).err, RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(folders(b.path, "t-0"), 0);
	ck_assert_uint_eq(wish(), 0);
	write_to(part("t", 1), 1);
	unreadable = false;
	crash();
	ck_assert_int_eq(core_end(part("t", 0)), 50);
}
END_TEST

/* t-0 is offline, although the metadata names a working directory. With a second replica, it must not stay leader. */
static void
is_reported_lost(void)
{
	struct core_partition *p = part("t", 0);
	struct rk_uuid dir;

	p->replicas = 2;
	core_place(p);
	ck_assert_ptr_eq(core_misplaced_take(b.core, &dir), p);
	ck_assert(rk_uuid_eq(dir, (struct rk_uuid){.id[15] = 2}));
}

START_TEST(a_cancelled_move_does_not_hide_a_source_that_is_unreadable)
{
	write_to(part("t", 0), 5);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	told(8);
	turns(3);
	ck_assert_int_eq(move(b.path), RK_OK);
	turns(3);
	ck_assert_int_eq(move(second), RK_OK);
	told(st_dir_id(dirs[0]).id[0]); /* the assignment was already on its way */
	ck_assert(part("t", 0)->told == 0 && part("t", 0)->dir == 1);
	crash();
	ck_assert(!st_pledge_broken(dirs[0]));
	unreadable = true;
	crash();
	ck_assert(core_offline(part("t", 0)) && !core_offline(part("t", 1)));
	is_reported_lost();
	unreadable = false;
	crash();
	ck_assert_int_eq(core_end(part("t", 0)), 50);
}
END_TEST

START_TEST(a_move_to_a_directory_that_fails_is_given_up)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *log;

	write_to(p, 5);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	st_dir_fail(dirs[1], "test");
	settle();
	ck_assert(!core_moving(p, &dir, &log));
	ck_assert(!core_offline(p));
	write_to(p, 5);
	ck_assert_int_eq(p->high, 100);
}
END_TEST

START_TEST(a_throttle_is_kept)
{
	struct core_partition *p = part("t", 0);
	uint32_t dir;
	struct st_log *log;
	int64_t was = t_conf->replica_alter_log_dirs_io_max_bytes_per_second;

	for (int i = 0; i < 10; i++)
		write_to(p, 500); /* 100 bytes a batch and more: half a MiB */
	int64_t bytes = st_log_bytes(p->log);
	ck_assert_int_gt(bytes, 1 << 20);
	t_conf->replica_alter_log_dirs_io_max_bytes_per_second = 256 << 10;
	ck_assert_int_eq(move(second), RK_OK);
	turns(20);
	ck_assert(core_moving(p, &dir, &log));
	ck_assert_int_le(st_log_bytes(log), 600 << 10); /* one step */
	pass(2000);
	ck_assert_int_le(st_log_bytes(log), 1100 << 10);
	pass(5000);
	pass(5000);
	pass(5000);
	ck_assert_int_eq(st_log_end(log), core_end(p));
	t_conf->replica_alter_log_dirs_io_max_bytes_per_second = was;
}
END_TEST

#define MOVE_RATE "replica.alter.log.dirs.io.max.bytes.per.second"

/* Moves t-0 at that rate, and returns the future log after the first of at least three steps. */
static struct st_log *
begin_throttled_move(const char *rate)
{
	uint32_t dir;
	struct st_log *log;

	for (int i = 0; i < 10; i++)
		write_to(part("t", 0), 500);
	broker_config_is(MOVE_RATE, rate);
	ck_assert_int_eq(move(second), RK_OK);
	turns(20);
	ck_assert(core_moving(part("t", 0), &dir, &log));
	ck_assert_int_le(st_log_bytes(log), 512 << 10);
	return log;
}

START_TEST(a_move_continues_when_its_throttle_is_removed)
{
	begin_throttled_move("1");
	broker_config_is(MOVE_RATE, NULL);
	turns(20);
	told(8);
	turns(20);
	ck_assert_uint_eq(part("t", 0)->dir, 1);
}
END_TEST

START_TEST(a_move_waits_as_long_as_its_new_throttle_requires)
{
	struct st_log *log = begin_throttled_move("1");
	int64_t first = st_log_end(log);

	broker_config_is(MOVE_RATE, "262144"); /* a step every 2 s */
	pass(1500);
	ck_assert_int_eq(st_log_end(log), first);
	broker_config_is(MOVE_RATE, "26214"); /* the remaining 0.5 s become 5 s */
	pass(4000);
	ck_assert_int_eq(st_log_end(log), first);
	pass(1500);
	ck_assert_int_gt(st_log_end(log), first);
}
END_TEST

START_TEST(a_later_move_does_not_wait_for_a_removed_throttle)
{
	begin_throttled_move("1");
	ck_assert_int_eq(move(b.path), RK_OK);
	broker_config_is(MOVE_RATE, NULL);
	ck_assert_int_eq(move(second), RK_OK);
	turns(20);
	told(8);
	turns(20);
	ck_assert_uint_eq(part("t", 0)->dir, 1);
}
END_TEST

START_TEST(a_topic_removed_on_the_way_leaves_nothing)
{
	write_to(part("t", 0), 5);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	topic_gone(1);
	ck_assert_int_eq(folders(second, "-future"), 0);
	turns(3);
	ck_assert_uint_eq(wish(), 0);
}
END_TEST

/* --- compaction and moves */
static void
write_key(struct core_partition *p, const char *key, const char *value)
{
	struct kp_build w;

	kp_build_start(&w, &b.arena, 0, 0, b.w.wall_ms);
	kp_build_add(&w, b.w.wall_ms, rk_str_of(key), value == NULL ? RK_STR_NULL : rk_str_of(value));
	ck_assert_int_eq(put(p, kp_build_end(&w, -1, -1, -1, -1)).err, RK_OK);
}

/* The key "gone" at offset 0, more than one step of a move, the key's tombstone, and a segment behind it. */
static struct core_partition *
with_a_deleted_key(void)
{
	static char big[100000];
	struct core_partition *p = part("t", 0);
	char key[16];

	config_is("t", "cleanup.policy", "compact");
	config_is("t", "delete.retention.ms", "1");
	config_is("t", "min.cleanable.dirty.ratio", "0");
	config_is("t", "internal.segment.bytes", "250000");
	memset(big, 'x', sizeof big - 1);
	write_key(p, "gone", "value");
	for (int i = 0; i < 20; i++) {
		snprintf(key, sizeof key, "k%d", i);
		write_key(p, i == 14 ? "gone" : key, i == 14 ? NULL : big);
	}
	settle();
	return p;
}

/* Gives the cleaner two rounds: the first removes the value, the second the tombstone. */
static void
let_the_cleaner_run(struct core_partition *p)
{
	static char big[200000];

	memset(big, 'y', sizeof big - 1);
	for (int i = 0; i < 3; i++) {
		write_key(p, "filler", big);
		settle();
		pass(20000);
		pass(1);
	}
}

/* Whether a consumer that reads the whole log ends up with a value for "gone". */
static bool
deleted_key_is_back(struct core_partition *p)
{
	bool live = false;

	for (int64_t at = 0; at < core_end(p);) {
		struct rk_str one;
		ck_assert_int_eq(st_log_load(p->log, at, core_end(p), 1, &b.arena, &one), RK_OK);
		ck_assert_int_gt(one.len, 0);
		if (memmem(one.at, (size_t)one.len, "gone", 4) != NULL)
			live = memmem(one.at, (size_t)one.len, "value", 5) != NULL;
		at = kp_batch_last((const uint8_t *)one.at) + 1;
	}
	return live;
}

/* Copies one step, and then nothing until finish_move. */
static void
begin_slow_move(const char *to)
{
	broker_config_is(MOVE_RATE, "1000");
	ck_assert_int_eq(move(to), RK_OK);
	turns(3);
}

static void
finish_move(void)
{
	broker_config_is(MOVE_RATE, NULL);
	told(8);
	pass(3600000);
	turns(30);
	ck_assert_uint_eq(part("t", 0)->dir, 1);
}

START_TEST(the_cleaner_pauses_while_a_partition_moves)
{
	struct core_partition *p = with_a_deleted_key();

	begin_slow_move(second);
	let_the_cleaner_run(p);
	uint64_t rounds = b.core->cleaner.rounds;
	finish_move();
	ck_assert(!deleted_key_is_back(p));
	ck_assert_uint_eq(rounds, 0);
	pass(20000);
	ck_assert_uint_gt(b.core->cleaner.rounds, 0);
}
END_TEST

START_TEST(a_move_ends_the_round_of_the_cleaner_that_is_under_way)
{
	struct core_partition *p = with_a_deleted_key();

	t_conf->log_cleaner_io_max_bytes_per_second = 10000;
	pass(20000);
	ck_assert_ptr_eq(b.core->cleaner.at, p);
	begin_slow_move(second);
	ck_assert_ptr_null(b.core->cleaner.round);
	let_the_cleaner_run(p);
	finish_move();
	ck_assert(!deleted_key_is_back(p));
}
END_TEST

START_TEST(the_cleaner_resumes_when_a_move_is_cancelled)
{
	with_a_deleted_key();
	begin_slow_move(second);
	pass(20000);
	pass(20000);
	ck_assert_uint_eq(b.core->cleaner.rounds, 0);
	ck_assert_int_eq(move(b.path), RK_OK);
	pass(20000);
	ck_assert_uint_gt(b.core->cleaner.rounds, 0);
}
END_TEST

START_TEST(a_future_log_that_missed_a_compaction_is_copied_again)
{
	with_a_deleted_key();
	begin_slow_move(second);
	unreadable = true;
	crash();
	let_the_cleaner_run(part("t", 0));
	unreadable = false;
	crash();
	finish_move();
	ck_assert(!deleted_key_is_back(part("t", 0)));
}
END_TEST

START_TEST(a_future_log_that_missed_a_truncation_is_copied_again)
{
	struct rk_str last;

	config_is("t", "retention.ms", "-1");
	write_to(part("t", 0), 5);
	ck_assert_int_eq(move(second), RK_OK);
	turns(3);
	unreadable = true;
	crash();
	struct core_partition *p = part("t", 0);
	ck_assert_int_eq(st_log_truncate(p->log, 40), RK_OK);
	p->high = 40;
	partition_is(1, 0, 1, (const int32_t[]){1}, 1, true);
	ck_assert_int_eq(put(p, batch_with(10, 1000, 0, "new")).err, RK_OK);
	settle();
	unreadable = false;
	crash();
	finish_move();
	ck_assert_int_eq(st_log_load(part("t", 0)->log, 40, 50, 1 << 20, &b.arena, &last), RK_OK);
	ck_assert_ptr_nonnull(memmem(last.at, (size_t)last.len, "new", 3));
}
END_TEST

/* --- directories that are missing for one start */
static void
lies_in_the_second(int batches)
{
	ck_assert_int_eq(move(second), RK_OK);
	told(8);
	write_to(part("t", 0), batches);
}

/* 50 of 100 records are copied to the first directory when the node crashes. */
static void
half_copied(bool controller_knows)
{
	lies_in_the_second(5);
	ck_assert_int_eq(move(b.path), RK_OK);
	turns(3);
	if (controller_knows)
		told(9);
	write_to(part("t", 0), 5);
}

static void
source_unreadable_for_one_start(void)
{
	unreadable = true;
	crash();
	turns(3);
	ck_assert(core_offline(part("t", 0)));
	ck_assert_int_eq(folders(b.path, "-future"), 1);
	if (part("t", 0)->told == 0)
		is_reported_lost();
	unreadable = false;
	crash();
	told(9);
	turns(5);
	ck_assert_uint_eq(part("t", 0)->dir, 0);
	ck_assert_int_eq(core_end(part("t", 0)), 100);
}

START_TEST(a_future_log_does_not_replace_a_source_that_is_unreadable)
{
	half_copied(true);
	source_unreadable_for_one_start();
}
END_TEST

START_TEST(a_future_log_is_kept_while_its_source_is_unreadable)
{
	half_copied(false);
	source_unreadable_for_one_start();
}
END_TEST

START_TEST(a_complete_log_that_returns_replaces_its_half_copy)
{
	half_copied(true);
	unlisted = true;
	crash();
	ck_assert_int_eq(core_end(part("t", 0)), 50);
	ck_assert(st_pledge_broken(dirs[0]));
	unlisted = false;
	crash();
	ck_assert_int_eq(core_end(part("t", 0)), 100);
	ck_assert_int_eq(folders(b.path, "-stray"), 1);
}
END_TEST

START_TEST(an_inherited_future_log_is_set_aside_when_an_empty_leader_truncates_it)
{
	half_copied(true);
	replicas_are(1, 0, (const int32_t[]){1, 2}, 2);
	partition_is(1, 0, 2, (const int32_t[]){2}, 1, true);
	unlisted = true;
	crash();
	struct core_partition *p = part("t", 0);
	ck_assert_int_eq(core_end(p), 50);
	ck_assert_int_eq(p->high, 0);
	ck_assert_int_eq(core_rewind(p, (struct core_rewind){ .kind = CORE_TRUNCATE, .offset = 0 }), RK_OK);
	ck_assert_uint_gt(b.core->set_aside_bytes, 0);
}
END_TEST

START_TEST(a_directory_that_leaves_log_dirs_with_a_replica_is_a_loss)
{
	lies_in_the_second(5);
	unlisted = true;
	crash();
	ck_assert(st_pledge_broken(dirs[0]));
}
END_TEST

static void
rename_and_crash(const char *from, const char *to)
{
	char old[PATH_MAX], new[PATH_MAX];

	snprintf(old, sizeof old, "%s/%s", b.path, from);
	snprintf(new, sizeof new, "%s/%s", b.path, to);
	ck_assert_int_eq(rename(old, new), 0);
	crash();
}

START_TEST(a_stale_log_that_returns_is_set_aside_and_not_deleted)
{
	write_to(part("t", 0), 5);
	rename_and_crash("t-0", "away");
	partition_is(1, 0, 1, (const int32_t[]){1}, 1, true);
	lies_in_the_second(2);
	rename_and_crash("away", "t-0");
	ck_assert_uint_eq(part("t", 0)->dir, 1);
	ck_assert_int_eq(core_end(part("t", 0)), 20);
	ck_assert_int_eq(folders(b.path, "-stray"), 1);
}
END_TEST

START_TEST(the_folder_of_a_partition_that_has_just_moved_is_missed)
{
	char path[PATH_MAX];

	write_to(part("t", 0), 5);
	ck_assert_int_eq(move(second), RK_OK);
	told(8);
	turns(3);
	ck_assert_uint_eq(part("t", 0)->dir, 1);
	snprintf(path, sizeof path, "%s/t-0", second);
	posix_remove(path);
	crash();
	ck_assert(st_pledge_broken(dirs[1]));
}
END_TEST

START_TEST(the_future_log_of_a_deleted_topic_is_not_inherited)
{
	half_copied(true);
	struct core *core = b.core;
	b.core = NULL; /* the node is down and hears nothing */
	topic_gone(1);
	topic_is("t", 2, 1);
	b.core = core;
	unlisted = true;
	crash();
	ck_assert_int_eq(core_end(part("t", 0)), 0);
}
END_TEST

START_TEST(an_empty_log_that_begins_later_outranks_a_stale_one)
{
	write_to(part("t", 0), 5);
	rename_and_crash("t-0", "away");
	lies_in_the_second(1);
	ck_assert_int_eq(st_log_restart(part("t", 0)->log, 5000), RK_OK);
	rename_and_crash("away", "t-0");
	ck_assert_int_eq(core_end(part("t", 0)), 5000);
}
END_TEST

/* --- a recovery that has to wait */
static const struct rk_world *real_world;
static bool segments_closed;

static enum rk_err
open_unless_closed(struct rk_env *e, const char *path, enum rk_open how, struct rk_file **f)
{
	return segments_closed && strstr(path, "0.log") != NULL ? RK_NO_DESCRIPTOR : real_world->file_open(e, path, how, f);
}

static void
without_recovery(void (*restart)(void))
{
	static struct rk_world world;

	if (b.w.env.world != &world)
		real_world = b.w.env.world;
	world = *real_world;
	world.file_open = open_unless_closed;
	b.w.env.world = &world;
	segments_closed = true;
	restart();
	segments_closed = false;
}

static void
move_by_hand(void)
{
	char from[PATH_MAX], to[PATH_MAX];

	snprintf(from, sizeof from, "%s/t-0", b.path);
	snprintf(to, sizeof to, "%s/t-0", second);
	ck_assert_int_eq(rename(from, to), 0);
}

START_TEST(a_moved_folder_keeps_its_journal_until_it_is_recovered)
{
	write_to(part("t", 0), 5);
	move_by_hand();
	without_recovery(crash);
	ck_assert(st_dir_failed(dirs[0]) && core_offline(part("t", 0)));
	crash();
	ck_assert(st_pledge_broken(dirs[0])); /* this start still sees the move */
	ck_assert_int_eq(core_end(part("t", 0)), 50);
}
END_TEST

static void
wait_for_the_quorum(struct core *c)
{
	for (int s = 0; s < 20; s++, b.w.now_ms += 1000)
		core_flush(c);
	ck_assert(is_there("rookery-journal"));
}

/* The first directory has no folder left after the crash. The journal may be disabled by then. */
START_TEST(a_journal_stays_until_the_moved_folders_are_known)
{
	char path[PATH_MAX];

	for (int disabled = 0; disabled < 2; disabled++) {
		write_to(part("t", 0), 5);
		snprintf(path, sizeof path, "%s/rookery-journal", b.path);
		ck_assert_int_eq(rk_env_spill(&b.w.env, path, "", 0), RK_OK);
		move_by_hand();
		journal_bytes = disabled ? 0 : 1 << 20;
		broker_made = wait_for_the_quorum;
		crash();
		broker_made = NULL;
		journal_bytes = -1;
		for (int s = 0; s < 10; s++)
			pass(1000);
		ck_assert(!is_there("rookery-journal"));
		teardown();
		setup();
	}
}
END_TEST

static void
stop(void)
{
	broker_stop();
	st_dir_close(dirs[1]);
}

/* Moves t-0 by hand after a clean shutdown, and removes that many of its five batches. */
static void
stop_and_move_without(int batches)
{
	char path[PATH_MAX];

	write_to(part("t", 0), 5);
	int64_t bytes = st_log_bytes(part("t", 0)->log);
	stop();
	move_by_hand();
	snprintf(path, sizeof path, "%s/t-0/00000000000000000000.log", second);
	ck_assert_int_eq(truncate(path, bytes / 5 * (5 - batches)), 0);
}

static void
ignore_log(void *arg, const char *topic, int32_t partition, const struct st_missing *missing)
{
	(void)arg;
	ck_assert(strcmp(topic, "t") == 0 && partition == 0 && missing->records);
}

static void
accept_and_start(void)
{
	ck_assert(core_incomplete(part("t", 0)));
	die();
	ck_assert_int_eq(st_dir_accept_loss(&b.w.env, second, ST_ACCEPT_UNREPLICATED, ignore_log, NULL), RK_OK);
	start();
}

START_TEST(a_manual_move_keeps_the_log_start)
{
	write_to(part("t", 0), 5);
	ck_assert(core_raise_start(part("t", 0), 25, CORE_KEEP_SEGMENTS));
	stop();
	move_by_hand();
	for (int starts = 0; starts < 2; starts++) {
		start();
		ck_assert_int_eq(core_start(part("t", 0)), 25);
		ck_assert_int_eq(core_end(part("t", 0)), 50);
		stop();
	}
	start();
}
END_TEST

/* It may be another history of the partition, such as a stray folder or a backup. */
START_TEST(a_moved_folder_with_another_end_keeps_all_its_records)
{
	write_to(part("t", 0), 5);
	ck_assert(core_raise_start(part("t", 0), 45, CORE_KEEP_SEGMENTS));
	stop_and_move_without(3);
	start();
	accept_and_start();
	ck_assert_int_eq(core_start(part("t", 0)), 0);
	ck_assert_int_eq(core_end(part("t", 0)), 40);
}
END_TEST

START_TEST(a_complete_manual_move_is_no_loss)
{
	stop_and_move_without(0);
	start();
	ck_assert_int_eq(core_end(part("t", 0)), 50);
	ck_assert(!st_pledge_broken(dirs[0]) && !st_pledge_broken(dirs[1]));
}
END_TEST

static const char *
path_in(const char *dir, const char *name)
{
	static char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", dir, name);
	return path;
}

static void
expect_one_report(void)
{
	accept_and_start();
	ck_assert(st_pledge_broken(dirs[1]));
	ck_assert_int_eq(core_end(part("t", 0)), 40);
	pass(200);
	crash();
	ck_assert(!st_pledge_broken(dirs[0]) && !st_pledge_broken(dirs[1]));
}

START_TEST(an_incomplete_manual_move_is_a_loss)
{
	stop_and_move_without(1);
	start();
	expect_one_report();
}
END_TEST

START_TEST(a_crash_does_not_hide_an_incomplete_move)
{
	stop_and_move_without(1);
	ck_assert_int_eq(unlink(path_in(b.path, ".kafka_cleanshutdown")), 0); /* as after a start that was killed early */
	start();
	expect_one_report();
}
END_TEST

START_TEST(a_moved_folder_is_compared_by_the_first_start_that_opens_it)
{
	stop_and_move_without(1);
	without_recovery(start);
	pass(200);
	without_recovery(crash);
	pass(200);
	crash();
	expect_one_report();
}
END_TEST

static bool
checkpoint_is_empty(void)
{
	struct stat s;

	ck_assert_int_eq(stat(path_in(b.path, "recovery-point-offset-checkpoint"), &s), 0);
	return s.st_size == sizeof "0\n0\n" - 1;
}

START_TEST(the_account_goes_with_a_moved_folder)
{
	struct st_found f;

	stop_and_move_without(0);
	without_recovery(start);
	ck_assert(st_dir_lookup(dirs[1], rk_lit("t"), 0, &f) && f.recovery_point == 50);
	pass(1000);
	ck_assert(checkpoint_is_empty());
}
END_TEST

/* It would pass for the end of a folder of that name that is moved here. */
START_TEST(a_deleted_log_leaves_no_recovery_point_of_zero)
{
	struct st_log *log;

	ck_assert_int_eq(core_log_for_write(part("t", 0), &log), RK_OK);
	ck_assert_int_eq(st_dir_save(dirs[0]), RK_OK);
	pass(1000);
	ck_assert(!checkpoint_is_empty());
	topic_gone(1);
	stop();
	ck_assert(checkpoint_is_empty());
	start();
}
END_TEST

START_TEST(an_old_recovery_point_elsewhere_does_not_apply_to_a_log_that_has_its_own)
{
	static const char text[] = "0\n1\nt 0 1000\n";

	write_to(part("t", 0), 5);
	stop();
	ck_assert_int_eq(rk_env_spill(&b.w.env, path_in(second, "recovery-point-offset-checkpoint"), text, sizeof text - 1),
	    RK_OK);
	remove_manifest(second);
	start();
	ck_assert_int_eq(core_end(part("t", 0)), 50);
	ck_assert(!st_pledge_broken(dirs[0]) && !st_pledge_broken(dirs[1]));
}
END_TEST

START_TEST(a_shutdown_before_the_logs_are_loaded_does_not_hide_an_incomplete_move)
{
	struct st_dir_opened how;

	stop_and_move_without(1);
	ck_assert_int_eq(st_dir_open(&b.w.env, b.path, &meta[0], &dirs[0], &how), RK_OK);
	ck_assert_int_eq(st_dir_mark_clean(dirs[0], 7), RK_OK);
	st_dir_close(dirs[0]);
	start();
	expect_one_report();
}
END_TEST

START_TEST(a_folder_without_a_topic_id_does_not_replace_a_log_in_an_unreadable_directory)
{
	told(8);
	stop();
	ck_assert_int_eq(mkdir(path_in(b.path, "t-0"), 0700), 0);
	unreadable = true;
	start();
	ck_assert_int_eq(folders(b.path, "-stray"), 1);
	ck_assert(core_offline(part("t", 0)));
}
END_TEST

START_TEST(a_loss_that_a_late_recovery_finds_takes_the_replica_offline)
{
	char path[PATH_MAX];
	struct st_log *log;

	write_to(part("t", 0), 5);
	ck_assert_int_eq(st_log_sync_now(part("t", 0)->log), RK_OK);
	ck_assert_int_eq(st_dir_save(dirs[0]), RK_OK);
	replicas_are(1, 0, (const int32_t[]){1, 2}, 2);
	snprintf(path, sizeof path, "%s/t-0/00000000000000000000.log", b.path);
	ck_assert_int_eq(truncate(path, 0), 0);
	without_recovery(crash);
	ck_assert(!st_pledge_broken(dirs[0]));
	ck_assert_int_eq(core_open(part("t", 0), &log), RK_KAFKA_STORAGE_ERROR);
	ck_assert(st_dir_failed(dirs[0]));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {a_partition_moves_while_it_is_written_to,
	    a_moved_follower_uses_the_fetcher_of_its_new_directory,
	    a_move_goes_on_after_a_crash_and_after_a_stop, a_move_that_was_granted_outlives_a_crash,
	    two_folders_after_a_crash_in_the_swap_are_one_partition,
	    a_move_can_be_taken_back_and_turned, what_cannot_be_moved_is_refused,
	    one_never_written_only_changes_its_place, deleted_records_stay_deleted_on_the_way,
	    what_is_cut_here_is_cut_there, a_log_whose_end_was_compacted_away_moves_with_all_that_is_left,
	    a_mirror_that_restarts_its_log_empties_the_copy_too,
	    a_directory_that_fails_takes_its_partitions_and_no_others,
	    what_lies_in_a_directory_that_cannot_be_read_is_not_made_anew,
	    a_cancelled_move_does_not_hide_a_source_that_is_unreadable,
	    a_move_to_a_directory_that_fails_is_given_up, a_throttle_is_kept,
	    a_new_replica_is_created_where_an_earlier_request_wanted_it,
	    a_new_replica_avoids_a_requested_directory_that_has_failed,
	    a_move_continues_when_its_throttle_is_removed, a_move_waits_as_long_as_its_new_throttle_requires,
	    a_later_move_does_not_wait_for_a_removed_throttle, a_moved_log_recognizes_retries_of_deleted_batches,
	    a_topic_removed_on_the_way_leaves_nothing, the_cleaner_pauses_while_a_partition_moves,
	    a_move_ends_the_round_of_the_cleaner_that_is_under_way, the_cleaner_resumes_when_a_move_is_cancelled,
	    a_future_log_that_missed_a_compaction_is_copied_again, a_future_log_that_missed_a_truncation_is_copied_again,
	    a_future_log_does_not_replace_a_source_that_is_unreadable, a_future_log_is_kept_while_its_source_is_unreadable,
	    a_complete_log_that_returns_replaces_its_half_copy, a_directory_that_leaves_log_dirs_with_a_replica_is_a_loss,
	    a_stale_log_that_returns_is_set_aside_and_not_deleted, the_folder_of_a_partition_that_has_just_moved_is_missed,
	    an_inherited_future_log_is_set_aside_when_an_empty_leader_truncates_it,
	    the_future_log_of_a_deleted_topic_is_not_inherited, an_empty_log_that_begins_later_outranks_a_stale_one,
	    a_moved_folder_keeps_its_journal_until_it_is_recovered, a_complete_manual_move_is_no_loss,
	    a_journal_stays_until_the_moved_folders_are_known,
	    a_manual_move_keeps_the_log_start, a_moved_folder_with_another_end_keeps_all_its_records,
	    an_incomplete_manual_move_is_a_loss, a_crash_does_not_hide_an_incomplete_move,
	    a_moved_folder_is_compared_by_the_first_start_that_opens_it, the_account_goes_with_a_moved_folder,
	    an_old_recovery_point_elsewhere_does_not_apply_to_a_log_that_has_its_own,
	    a_deleted_log_leaves_no_recovery_point_of_zero,
	    a_shutdown_before_the_logs_are_loaded_does_not_hide_an_incomplete_move,
	    a_folder_without_a_topic_id_does_not_replace_a_log_in_an_unreadable_directory,
	    a_future_log_deletes_what_its_source_has_deleted,
	    the_future_log_of_a_replica_that_has_left_is_deleted_and_its_source_waits,
	    moves_end_in_separate_slices, a_loss_that_a_late_recovery_finds_takes_the_replica_offline};

	return broker_claims("core_move", all, rk_countof(all), setup, teardown);
}
