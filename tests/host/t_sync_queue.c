/* t_sync_queue.c - more syncs at once than there are descriptors. */
#include <stdatomic.h>
#include "tests/host/disk_help.h"

enum { DESCRIPTORS = 32, FILES = 200 };

static atomic_int calls, failing_size, writes, failing_write_size, writes_before_sync;
static atomic_bool hung;
static struct rk_file *file[FILES];
static int result[FILES];

/* Stands in for the system call. File i has i + 1 bytes. */
int
fdatasync(int fd)
{
	while (hung)
		usleep(1000);
	if (calls++ == 0)
		writes_before_sync = writes;
	if (lseek(fd, 0, SEEK_END) != failing_size)
		return 0;
	errno = EIO;
	return -1;
}

int
sync_file_range(int fd, off64_t pos, off64_t len, unsigned flags)
{
	(void)pos;
	(void)len;
	(void)flags;
	writes++;
	if (lseek(fd, 0, SEEK_END) != failing_write_size)
		return 0;
	errno = EIO;
	return -1;
}

static const char *
path_of(int i)
{
	char name[16];

	snprintf(name, sizeof name, "%d", i);
	return in(name);
}

/* Asks for a sync of every file while the disk hangs. The test holds no count of them afterwards. */
static void
sync_all(void)
{
	static const char bytes[FILES];

	w->files.max = DESCRIPTORS;
	calls = failing_size = 0;
	hung = true;
	for (int i = 0; i < FILES; i++) {
		ck_assert_int_eq(rk_file_open(e, path_of(i), RK_OPEN_CREATE, &file[i]), RK_OK);
		ck_assert_int_eq(rk_file_write(file[i], 0, bytes, (uint32_t)i + 1), RK_OK);
		result[i] = PENDING;
		rk_file_sync(file[i], store, &result[i]);
		rk_file_drop(file[i]);
		ck_assert_uint_le(w->files.open, DESCRIPTORS);
	}
}

START_TEST(every_file_is_synced_within_the_limit)
{
	sync_all();
	failing_size = 101;
	hung = false;
	for (int i = 0; i < FILES; i++) {
		ck_assert_int_eq(await(&result[i]), i == 100 ? RK_KAFKA_STORAGE_ERROR : RK_OK);
		ck_assert_uint_le(w->files.open, DESCRIPTORS);
	}
	ck_assert_int_eq(calls, FILES);
	ck_assert_uint_eq(w->files.all, 0);
}
END_TEST

START_TEST(a_waiting_file_may_be_renamed_or_removed_but_not_lost)
{
	char renamed[256];

	sync_all();
	for (int i = 50; i <= 52; i++)
		ck_assert_int_eq(host_file_of(file[i])->fd, -1);
	strcpy(renamed, in("renamed"));
	ck_assert_int_eq(rk_path_rename(e, path_of(50), renamed), RK_OK);
	ck_assert_int_eq(rk_path_remove(e, path_of(51)), RK_OK);
	ck_assert_int_eq(unlink(path_of(52)), 0); /* by another program */
	hung = false;
	for (int i = 0; i < FILES; i++)
		ck_assert_int_eq(await(&result[i]), i == 52 ? RK_NOT_FOUND : RK_OK);
	ck_assert_int_eq(calls, FILES - 2);
}
END_TEST

static bool
is_mapped(const char *path)
{
	FILE *maps = fopen("/proc/self/maps", "r");
	char line[512];
	bool found = false;

	ck_assert_ptr_nonnull(maps);
	while (!found && fgets(line, sizeof line, maps) != NULL)
		found = strstr(line, path) != NULL;
	fclose(maps);
	return found;
}

START_TEST(the_inode_of_a_closed_file_stays_in_memory_until_its_sync)
{
	sync_all();
	bool held = host_file_of(file[100])->fd == -1 && is_mapped(path_of(100));
	hung = false;
	ck_assert(held);
	for (int i = 0; i < FILES; i++)
		ck_assert_int_eq(await(&result[i]), RK_OK);
	ck_assert(!is_mapped(dir));
	ck_assert_uint_eq(w->files.mappings, 0);
}
END_TEST

static void
sync_jointly(bool background)
{
	static const char zeros[FILES];

	for (int i = 0; i < FILES; i++) {
		ck_assert_int_eq(rk_file_open(e, path_of(i), RK_OPEN_CREATE, &file[i]), RK_OK);
		ck_assert_int_eq(rk_file_write(file[i], 0, zeros, (uint32_t)i + 1), RK_OK);
		result[i] = PENDING;
		rk_file_sync_jointly(file[i], background, store, &result[i]);
		ck_assert_uint_le(w->files.open, w->files.max);
	}
}

/* Either call may be the one that gets the error, and the other one then succeeds. */
START_TEST(joint_syncs_write_all_data_before_the_first_fdatasync)
{
	int again = PENDING;

	w->files.max = DESCRIPTORS;
	calls = writes = 0;
	failing_size = 101;
	failing_write_size = 51;
	sync_jointly(_i == 1);
	for (int i = 0; i < FILES; i++)
		ck_assert_int_eq(await(&result[i]), i == 50 || i == 100 ? RK_KAFKA_STORAGE_ERROR : RK_OK);
	ck_assert_int_eq(writes_before_sync, FILES);
	ck_assert_int_eq(calls, FILES - 1);
	rk_file_sync(file[50], store, &again);
	ck_assert_int_eq(await(&again), RK_KAFKA_STORAGE_ERROR);
	for (int i = 0; i < FILES; i++)
		rk_file_drop(file[i]);
	ck_assert_uint_eq(w->files.all, 0);
}
END_TEST

START_TEST(background_syncs_are_limited_and_delay_no_others)
{
	struct rk_file *folder;
	int plain = PENDING, joint = PENDING;

	writes = failing_size = failing_write_size = 0;
	hung = true;
	sync_jointly(true);
	ck_assert_uint_lt(host_pool_queued(&w->pool), w->pool.threads_max);
	while (w->sync_queue[0][1].writing > 0)
		host_round(w, 10);
	ck_assert_uint_gt(host_pool_queued(&w->pool), 0);
	ck_assert_int_eq(rk_file_open(e, dir, RK_OPEN_READ, &folder), RK_OK); /* synced with fsync, which does not hang */
	rk_file_sync(folder, store, &plain);
	rk_file_sync_jointly(folder, false, store, &joint);
	ck_assert(await(&plain) == RK_OK && await(&joint) == RK_OK);
	rk_file_drop(folder);
	hung = false;
	for (int i = 0; i < FILES; i++) {
		ck_assert_int_eq(await(&result[i]), RK_OK);
		rk_file_drop(file[i]);
	}
}
END_TEST

START_TEST(another_disk_does_not_wait)
{
	struct rk_file *folder;
	int done = PENDING;

	sync_all();
	ck_assert_int_eq(rk_file_open(e, dir, RK_OPEN_READ, &folder), RK_OK); /* synced with fsync, which does not hang */
	host_file_of(folder)->disk = 1;
	rk_file_sync(folder, store, &done);
	ck_assert_int_eq(await(&done), RK_OK);
	ck_assert_int_eq(calls, 0);
	rk_file_drop(folder);
	hung = false;
}
END_TEST

START_TEST(a_journal_write_overtakes_the_queued_syncs)
{
	static _Alignas(RK_BLOCK) char block[RK_BLOCK];
	struct rk_file *journal;
	int written = PENDING;

	ck_assert_uint_le(w->pool.threads, 1);
	w->pool.threads_max = 1;
	ck_assert_int_eq(rk_file_open(e, in("journal"), RK_OPEN_BLOCKS, &journal), RK_OK);
	sync_all();
	rk_file_keep(journal, 0, block, RK_BLOCK, NULL, store, &written);
	ck_assert_int_eq(await(&written), RK_OK);
	hung = false;
	rk_file_drop(journal);
}
END_TEST

START_TEST(shutdown_frees_the_waiting_syncs)
{
	sync_all();
	hung = false;
	host_stop_workers(w);
	ck_assert_int_eq(result[FILES - 1], PENDING);
	ck_assert(rk_list_empty(&w->syncing));
	ck_assert_uint_eq(w->files.all, 0);
}
END_TEST

START_TEST(shutdown_frees_the_joint_syncs)
{
	w->files.max = DESCRIPTORS;
	failing_size = failing_write_size = 0;
	sync_jointly(_i == 1);
	for (int i = 0; i < FILES; i++)
		rk_file_drop(file[i]);
	host_stop_workers(w);
	ck_assert_int_eq(result[0], PENDING);
	ck_assert(rk_list_empty(&w->syncing));
	ck_assert_uint_eq(w->files.all, 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_sync_queue");
	TCase *t = add_case(s, "host_sync_queue");

	tcase_add_test(t, every_file_is_synced_within_the_limit);
	tcase_add_test(t, a_waiting_file_may_be_renamed_or_removed_but_not_lost);
	tcase_add_test(t, the_inode_of_a_closed_file_stays_in_memory_until_its_sync);
	tcase_add_loop_test(t, joint_syncs_write_all_data_before_the_first_fdatasync, 0, 2);
	tcase_add_test(t, background_syncs_are_limited_and_delay_no_others);
	tcase_add_loop_test(t, shutdown_frees_the_joint_syncs, 0, 2);
	tcase_add_test(t, another_disk_does_not_wait);
	tcase_add_test(t, a_journal_write_overtakes_the_queued_syncs);
	tcase_add_test(t, shutdown_frees_the_waiting_syncs);
	return !passes(s);
}
