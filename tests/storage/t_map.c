/* t_map.c - LMDB's maps grow with the image and the metadata log, and a lack of address space is not called damage.
 *
 * The limit on address space is imitated by this program's own mmap, because sanitizers and qemu-user do not work
 * with RLIMIT_AS. tests/e2e/test_address_space.py uses the real limit. */
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include "base/say.h"
#include "protocol/batch.h"
#include "protocol/desc.h"
#include "storage/metadata/frozen.h"
#include "storage/metadata/map.h"
#include "storage/metadata/mlog.h"
#include "tests/claim.h"
#include "tests/meta/meta_help.h"

enum { MIB = 1 << 20, FIRST_MAP_BYTES = 16 * MIB, VALUE_BYTES = 30000 };
enum { MANY = 40 * MIB / VALUE_BYTES }; /* values that outgrow the first map */

static size_t mapping_max, largest_file_map;
static char said[8192], value_bytes[VALUE_BYTES];

void *
mmap(void *at, size_t bytes, int protection, int flags, int fd, off_t pos)
{
	if (mapping_max > 0 && bytes > mapping_max) {
		errno = ENOMEM;
		return MAP_FAILED;
	}
	if (fd >= 0 && bytes > largest_file_map)
		largest_file_map = bytes;
	return (void *)syscall(SYS_mmap, at, bytes, protection, flags, fd, pos);
}

/* 1: the call is refused. 2: the file cannot be opened by name, as without /proc. */
static int memfd_fault;

int
memfd_create(const char *name, unsigned flags)
{
	errno = EPERM;
	return memfd_fault == 0 ? (int)syscall(SYS_memfd_create, name, flags) : memfd_fault == 1 ? -1 : open("/", O_RDONLY);
}

static void
sink(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	snprintf(said + strlen(said), sizeof said - strlen(said), "%s\n", line);
}

static void
start(void)
{
	mapping_max = largest_file_map = 0;
	memfd_fault = 0;
	said[0] = '\0';
	rk_say_to(sink, NULL, RK_WARN);
	t_start();
	ck_assert_uint_eq(largest_file_map, FIRST_MAP_BYTES);
}

static void
expect_advice(void)
{
	ck_assert_msg(strstr(said, ST_MAP_ADVICE) != NULL, "%s", said);
	ck_assert_msg(strstr(said, "is damaged") == NULL && strcasestr(said, "remove") == NULL, "%s", said);
	said[0] = '\0';
}

static void
reopen_image(void)
{
	bool fresh;

	ck_assert_int_eq(meta_mark_clean(t_image), RK_OK);
	meta_free(t_image);
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_OK);
	ck_assert(!fresh);
}

/* --- tables */

static struct rk_str
key_of(int i)
{
	static char key[16];

	snprintf(key, sizeof key, "k%06d", i);
	return rk_str_of(key);
}

static struct rk_str
value_of(int i)
{
	memset(value_bytes, 'a' + i % 26, sizeof value_bytes);
	return (struct rk_str){ value_bytes, VALUE_BYTES };
}

/* Rows that are not metadata go where nothing reads them. */
static void
put_rows(struct st_txn *x, int from, int to)
{
	for (int i = from; i < to; i++)
		st_put(x, META_HELD, key_of(i), value_of(i));
}

static void
commit_rows(int from, int to)
{
	struct st_txn *x = st_write_begin(t_image->tables, NULL);

	put_rows(x, from, to);
	ck_assert_int_eq(st_write_commit(x), RK_OK);
}

static void
expect_rows(int from, int to)
{
	struct st_txn *x = st_read_begin(t_image->tables);
	struct rk_str got;

	ck_assert_uint_eq(st_count(x, META_HELD), (uint64_t)(to - from));
	for (int i = from; i < to; i++)
		ck_assert(st_get(x, META_HELD, key_of(i), &got) && rk_str_eq(got, value_of(i)));
	st_read_end(x);
}

START_TEST(the_map_grows_between_transactions)
{
	for (int i = 0; i < MANY; i += 10) {
		commit_rows(i, i + 10);
		ck_assert_uint_ge(largest_file_map, (size_t)i * 2 * VALUE_BYTES);
	}
	reopen_image();
	expect_rows(0, (MANY + 9) / 10 * 10);
	ck_assert_str_eq(said, "");
}
END_TEST

START_TEST(nested_transactions_and_readers_outlive_growth)
{
	struct st_tables *t = t_image->tables;
	struct rk_str old, dirty;

	commit_rows(0, 20);
	struct st_txn *reader = st_read_begin(t), *top = st_write_begin(t, NULL);
	ck_assert(st_get(reader, META_HELD, key_of(3), &old));
	ck_assert_uint_eq(st_del_prefix(top, META_HELD, rk_lit("k00000")), 10);
	struct st_txn *child = st_write_begin(t, top);
	put_rows(child, 900000, 900005);
	st_write_abort(child);
	child = st_write_begin(t, top);
	ck_assert(st_del(child, META_HELD, key_of(10)));
	put_rows(child, 20, 21);
	ck_assert(st_get(child, META_HELD, key_of(20), &dirty));
	put_rows(child, 21, MANY);
	ck_assert(rk_str_eq(dirty, value_of(20)));
	ck_assert_int_eq(st_write_commit(child), RK_OK);

	size_t before = largest_file_map;
	child = st_write_begin(t, top);
	put_rows(child, MANY, (int)(before / VALUE_BYTES));
	ck_assert_uint_gt(largest_file_map, before);
	st_write_abort(child);
	ck_assert_int_eq(st_write_commit(top), RK_OK);

	ck_assert(rk_str_eq(old, value_of(3)));
	ck_assert_uint_eq(st_count(reader, META_HELD), 20);
	st_read_end(reader);
	expect_rows(11, MANY);
	reopen_image();
	expect_rows(11, MANY);
}
END_TEST

static void
walk_while_growing(bool delete_current)
{
	struct st_cursor c;
	int seen = 0;

	commit_rows(0, 5);
	struct st_txn *x = st_write_begin(t_image->tables, NULL);
	for (bool more = st_cursor_begin(&c, x, META_HELD, rk_lit("k00000"), rk_lit("")); more; more = st_cursor_next(&c)) {
		ck_assert(rk_str_eq(c.key, key_of(seen)));
		if (seen == 2 && delete_current)
			ck_assert(st_del(x, META_HELD, key_of(seen)));
		if (seen++ == 2)
			put_rows(x, 100, MANY);
	}
	st_cursor_end(&c);
	ck_assert_int_eq(seen, 5);
	ck_assert_uint_gt(largest_file_map, FIRST_MAP_BYTES);
	ck_assert_int_eq(st_write_commit(x), RK_OK);
}

START_TEST(a_cursor_keeps_its_place)
{
	walk_while_growing(false);
}
END_TEST

START_TEST(a_cursor_goes_on_after_a_deleted_row)
{
	walk_while_growing(true);
}
END_TEST

/* Fills the map with small rows: one short of the number that makes it grow leaves too little for the commit. */
START_TEST(a_commit_may_be_what_fills_the_map)
{
	struct rk_str small = { value_bytes, 1500 };
	int rows = 0;

	mapping_max = FIRST_MAP_BYTES;
	struct st_txn *x = st_write_begin(t_image->tables, NULL);
	for (; !st_failed(x); rows++)
		st_put(x, META_HELD, key_of(rows), small);
	st_write_abort(x);
	mapping_max = 0;
	x = st_write_begin(t_image->tables, NULL);
	for (int i = 0; i < rows - 1; i++)
		st_put(x, META_HELD, key_of(i), small);
	ck_assert_uint_eq(largest_file_map, FIRST_MAP_BYTES);
	ck_assert_int_eq(st_write_commit(x), RK_OK);
	ck_assert_uint_gt(largest_file_map, FIRST_MAP_BYTES);
	x = st_read_begin(t_image->tables);
	ck_assert_uint_eq(st_count(x, META_HELD), (uint64_t)rows - 1);
	st_read_end(x);
}
END_TEST

START_TEST(scarce_address_space_is_taken_in_small_steps)
{
	mapping_max = 52 * MIB; /* 16, 24, 36, 52: a quarter more each time, rounded up */
	commit_rows(0, MANY);
	reopen_image();
	expect_rows(0, MANY);
}
END_TEST

START_TEST(a_child_without_address_space_leaves_its_parent_whole)
{
	struct st_txn *top = st_write_begin(t_image->tables, NULL);

	mapping_max = 30 * MIB;
	put_rows(top, 0, 5);
	struct st_txn *child = st_write_begin(t_image->tables, top);
	put_rows(child, 5, MANY);
	ck_assert(st_out_of_memory(child));
	st_write_abort(child);
	expect_advice();
	ck_assert_int_eq(st_write_commit(top), RK_OK);
	expect_rows(0, 5);
}
END_TEST

START_TEST(a_lack_of_descriptors_is_not_called_damage)
{
	struct st_txn *top = st_write_begin(t_image->tables, NULL);
	struct rlimit usual;

	put_rows(top, 0, 5);
	struct st_txn *child = st_write_begin(t_image->tables, top);
	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &usual), 0);
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 0, usual.rlim_max }), 0);
	put_rows(child, 5, MANY);
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &usual), 0);
	ck_assert(st_out_of_memory(child));
	st_write_abort(child);
	ck_assert_msg(strstr(said, "ulimit -n") != NULL && strstr(said, "remove") == NULL, "%s", said);
	ck_assert_int_eq(st_write_commit(top), RK_OK);
	expect_rows(0, 5);
}
END_TEST

START_TEST(an_image_that_cannot_be_mapped_is_kept)
{
	bool fresh;

	commit_rows(0, MANY);
	ck_assert_int_eq(meta_mark_clean(t_image), RK_OK);
	meta_free(t_image);
	mapping_max = FIRST_MAP_BYTES;
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_NO_MEMORY);
	expect_advice();
	mapping_max = 0;
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_OK);
	ck_assert(!fresh);
	expect_rows(0, MANY);
}
END_TEST

START_TEST(an_image_is_not_opened_without_a_memfd)
{
	bool fresh;

	commit_rows(0, 5);
	ck_assert_int_eq(meta_mark_clean(t_image), RK_OK);
	meta_free(t_image);
	for (memfd_fault = 1; memfd_fault <= 2; memfd_fault++) {
		said[0] = '\0';
		ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_KAFKA_STORAGE_ERROR);
		ck_assert_ptr_nonnull(strstr(said, "Mount /proc"));
	}
	memfd_fault = 0;
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_OK);
	expect_rows(0, 5);
}
END_TEST

START_TEST(an_earlier_releases_work_file_is_removed)
{
	const char *path = rk_arena_print(&t_arena, "%s/work.mdb", t_dir).at;

	commit_rows(0, MANY);
	ck_assert_int_ne(access(path, F_OK), 0);
	ck_assert_int_eq(close(open(path, O_WRONLY | O_CREAT, 0600)), 0);
	reopen_image();
	ck_assert_int_ne(access(path, F_OK), 0);
	expect_rows(0, MANY);
}
END_TEST

static void
replace_rows(int count)
{
	struct st_tables *staged;

	ck_assert_int_eq(st_tables_stage(t_image->tables, &staged), RK_OK);
	struct st_txn *x = st_write_begin(staged, NULL);
	put_rows(x, 0, count);
	ck_assert_int_eq(st_write_commit(x), RK_OK);
	ck_assert_int_eq(st_tables_replace(t_image->tables, staged), RK_OK);
	st_tables_free(staged);
	expect_rows(0, count);
}

START_TEST(staged_tables_replace_those_of_a_reader)
{
	commit_rows(0, 5);
	struct st_txn *reader = st_read_begin(t_image->tables);
	replace_rows(MANY);
	ck_assert_uint_eq(st_count(reader, META_HELD), 5);
	st_read_end(reader);
	replace_rows(4);
	commit_rows(4, MANY);
	reopen_image();
	expect_rows(0, MANY);
}
END_TEST

START_TEST(frozen_rows_outlive_growth_and_are_bounded)
{
	struct st_frozen_cursor c;
	int rows = 0;

	commit_rows(0, 5);
	struct st_txn *x = st_write_begin(t_image->tables, NULL);
	st_del_prefix(x, META_HELD, rk_lit(""));
	struct st_frozen *f = st_freeze(t_image->tables, 1 << META_HELD, 4 * MIB);
	ck_assert_int_eq(st_write_commit(x), RK_OK);
	commit_rows(3, MANY);
	x = st_read_begin(t_image->tables);
	for (st_frozen_begin(&c, f, x, META_HELD, rk_lit("")); c.valid; st_frozen_next(&c))
		rows++;
	st_frozen_end(&c);
	st_read_end(x);
	ck_assert_int_eq(rows, 5);
	st_thaw(t_image->tables);
	f = st_freeze(t_image->tables, 1 << META_HELD, 4 * MIB);
	commit_rows(0, MANY);
	ck_assert(st_frozen_lost(f));
	expect_rows(0, MANY);
}
END_TEST

/* --- plans, replays and snapshots */

static void
plan_configs(void)
{
	t_begin();
	for (int i = 0; i < MANY; i++)
		meta_plan_add(&t_plan, KP_CONFIG_RECORD, &(struct kp_config_record){ .resource_type = META_OF_GROUP,
		    .resource_name = key_of(i), .name = rk_lit("name"), .value = value_of(i) });
}

static void
expect_configs(void)
{
	struct meta_view v;
	struct rk_str got;

	meta_view_begin(t_image, &v);
	for (int i = 0; i < MANY; i++)
		ck_assert(meta_config(&v, META_OF_GROUP, key_of(i), rk_lit("name"), &got) && rk_str_eq(got, value_of(i)));
	meta_view_end(&v);
}

static void
commit_configs(void)
{
	t_arena.limit = SIZE_MAX;
	plan_configs();
	meta_plan_leave(&t_plan, true);
	t_batch = meta_plan_batch(&t_plan, 1, 1000);
	ck_assert_int_gt(t_batch.len, 0);
	ck_assert_int_eq(meta_plan_commit(&t_plan, meta_plan_end(&t_plan), 1), RK_OK);
}

static void
empty_image(void)
{
	bool fresh;

	meta_free(t_image);
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_OK);
	ck_assert(fresh);
}

START_TEST(a_plan_without_address_space_yields_no_batch)
{
	mapping_max = FIRST_MAP_BYTES;
	plan_configs();
	meta_plan_leave(&t_plan, true);
	ck_assert_int_lt(meta_plan_batch(&t_plan, 1, 1000).len, 0);
	ck_assert(t_arena.over);
	meta_plan_abort(&t_plan);
	expect_advice();
	t_bootstrap();
}
END_TEST

START_TEST(a_plan_whose_reads_fail_yields_no_responses)
{
	mapping_max = FIRST_MAP_BYTES;
	t_begin();
	put_rows(t_plan.view.txn, 0, MANY);
	meta_plan_leave(&t_plan, true);
	ck_assert_int_lt(meta_plan_batch(&t_plan, 1, 1000).len, 0);
	ck_assert(t_arena.over);
	meta_plan_abort(&t_plan);
}
END_TEST

START_TEST(a_plan_and_its_replay_outgrow_the_map)
{
	commit_configs();
	expect_configs();
	empty_image();
	mapping_max = FIRST_MAP_BYTES;
	ck_assert_int_ne(meta_apply(t_image, (const uint8_t *)t_batch.at, (uint32_t)t_batch.len, NULL, NULL), RK_OK);
	expect_advice();
	mapping_max = 0;
	ck_assert_int_eq(meta_apply(t_image, (const uint8_t *)t_batch.at, (uint32_t)t_batch.len, NULL, NULL), RK_OK);
	expect_configs();
	ck_assert_str_eq(said, "");
}
END_TEST

/* A snapshot is record batches too. */
START_TEST(a_snapshot_outgrows_the_map)
{
	commit_configs();
	empty_image();
	mapping_max = FIRST_MAP_BYTES;
	ck_assert_int_eq(meta_snapshot_load(t_image, (const uint8_t *)t_batch.at, (uint32_t)t_batch.len, MANY, 1),
	    RK_NO_MEMORY);
	expect_advice();
	mapping_max = 0;
	ck_assert_int_eq(meta_snapshot_load(t_image, (const uint8_t *)t_batch.at, (uint32_t)t_batch.len, MANY, 1), RK_OK);
	expect_configs();
}
END_TEST

/* --- the metadata log */

static enum rk_err
append_mib(struct st_mlog *log)
{
	struct kp_build b;

	rk_arena_reset(&t_arena);
	kp_build_start(&b, &t_arena, st_mlog_info(log)->end, 0, 1000);
	kp_build_add(&b, 1000, RK_STR_NULL, (struct rk_str){ rk_arena_get(&t_arena, 1, MIB), MIB });
	struct rk_str batch = kp_build_end(&b, 1, -1, -1, -1);
	ck_assert_int_eq(st_mlog_append(log, batch.at, (uint32_t)batch.len), RK_OK);
	return st_mlog_flush_wait(log);
}

static void
expect_batch(struct st_mlog *log, int64_t offset)
{
	struct rk_str got;

	ck_assert_int_eq(st_mlog_read(log, offset, offset + 1, 1, &t_arena, &got), RK_OK);
	ck_assert_int_eq(kp_batch_base(got.at), offset);
}

START_TEST(a_log_without_address_space_keeps_what_it_flushed)
{
	struct st_mlog *log;
	int64_t flushed = 0;

	ck_assert_int_eq(st_mlog_open(&t_env, t_dir, 0, &log), RK_OK);
	mapping_max = MIB;
	while (append_mib(log) == RK_OK)
		flushed++;
	expect_advice();
	expect_batch(log, flushed - 1);
	st_mlog_close(log);
	ck_assert_int_ne(st_mlog_open(&t_env, t_dir, 0, &log), RK_OK);
	expect_advice();
	mapping_max = 0;
	ck_assert_int_eq(st_mlog_open(&t_env, t_dir, 0, &log), RK_OK);
	ck_assert_int_eq(st_mlog_info(log)->end, flushed);
	st_mlog_close(log);
}
END_TEST

/* The probe for the additional space succeeds, and the whole map then fails. */
START_TEST(a_log_that_has_lost_its_map_reports_it)
{
	struct st_mlog *log;
	struct rk_str got;

	ck_assert_int_eq(st_mlog_open(&t_env, t_dir, 0, &log), RK_OK);
	mapping_max = FIRST_MAP_BYTES;
	while (append_mib(log) == RK_OK)
		continue;
	ck_assert_int_ne(st_mlog_read(log, 0, 1, 1, &t_arena, &got), RK_OK);
	expect_advice();
	st_mlog_close(log);
}
END_TEST

START_TEST(a_command_reads_a_log_that_outgrows_its_map)
{
	struct st_mlog *node, *command;

	ck_assert_int_eq(st_mlog_open(&t_env, t_dir, 0, &node), RK_OK);
	ck_assert_int_eq(append_mib(node), RK_OK);
	ck_assert_int_eq(st_mlog_open(&t_env, t_dir, 0, &command), RK_OK);
	for (int i = 0; i < FIRST_MAP_BYTES / MIB; i++)
		ck_assert_int_eq(append_mib(node), RK_OK);
	expect_batch(command, 0);
	st_mlog_close(command);
	st_mlog_close(node);
}
END_TEST

int
main(void)
{
	const TTest *all[] = { the_map_grows_between_transactions, nested_transactions_and_readers_outlive_growth,
		a_cursor_keeps_its_place, a_cursor_goes_on_after_a_deleted_row, a_commit_may_be_what_fills_the_map,
		scarce_address_space_is_taken_in_small_steps, a_child_without_address_space_leaves_its_parent_whole,
		an_image_that_cannot_be_mapped_is_kept, a_plan_whose_reads_fail_yields_no_responses,
		a_plan_without_address_space_yields_no_batch, an_image_is_not_opened_without_a_memfd,
		an_earlier_releases_work_file_is_removed, staged_tables_replace_those_of_a_reader,
		frozen_rows_outlive_growth_and_are_bounded,
		a_plan_and_its_replay_outgrow_the_map, a_snapshot_outgrows_the_map,
		a_log_without_address_space_keeps_what_it_flushed, a_log_that_has_lost_its_map_reports_it,
		a_command_reads_a_log_that_outgrows_its_map, a_lack_of_descriptors_is_not_called_damage };

	return claims("map", all, rk_countof(all), start, t_stop);
}
