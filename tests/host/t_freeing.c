/* t_freeing.c - deleted files are freed in steps, but never under a reader, and never slowly on a full disk. */
#include <linux/magic.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include "src/host/disk/freeing.h"
#include "tests/host/disk_help.h"

enum { MIB = 1 << 20, SIZE = 9 * MIB + 12344, CUTS_MAX = 64, BLOCKS = 1 << 28 };

static int64_t cut[CUTS_MAX];
static atomic_int cuts, syncs, cuts_on_loop, cut_error, lease_error, lease_checks;
static atomic_long free_blocks = BLOCKS / 2, fs_type = EXT4_SUPER_MAGIC;
static atomic_bool hung;

/* --- These stand in for the system calls. The disk has 1 TiB, whatever holds the temporary folder. */
int
fstatfs(int fd, struct statfs *fs)
{
	(void)fd;
	*fs = (struct statfs){ .f_type = fs_type, .f_bsize = 4096, .f_blocks = BLOCKS, .f_bavail = (uint64_t)free_blocks };
	return 0;
}

int
statfs(const char *path, struct statfs *fs)
{
	(void)path;
	return fstatfs(-1, fs);
}

int
ftruncate(int fd, off_t size)
{
	cut[cuts % CUTS_MAX] = size;
	cuts_on_loop += gettid() == getpid();
	cuts++;
	while (hung)
		usleep(1000);
	errno = cut_error;
	return cut_error != 0 ? -1 : (int)syscall(SYS_ftruncate, fd, size);
}

int
fsync(int fd)
{
	(void)fd;
	syncs++;
	return 0;
}

int
fcntl(int fd, int command, ...)
{
	va_list more;

	va_start(more, command);
	long arg = va_arg(more, long);
	va_end(more);
	lease_checks += command == F_SETLEASE;
	errno = lease_error;
	return command == F_SETLEASE && lease_error != 0 ? -1 : (int)syscall(SYS_fcntl, fd, command, arg);
}

/* For one file. With larger pages, one step takes all of it. */
static int
steps(void)
{
	return getpagesize() == 4096 ? 5 : 1;
}

/* Every word holds its own number, from 1. One write lets the kernel use its largest folios. */
static void
make(const char *name)
{
	static uint64_t word[SIZE / 8];
	int fd = open(in(name), O_WRONLY | O_CREAT | O_EXCL, 0644);

	for (size_t i = 0; i < rk_countof(word); i++)
		word[i] = i + 1;
	ck_assert_int_eq(write(fd, word, SIZE), SIZE);
	close(fd);
}

static void
make_and_remove(const char *name)
{
	make(name);
	ck_assert_int_eq(rk_path_remove(e, in(name)), RK_OK);
}

static bool
is_intact(const uint64_t *word, int64_t pos, int64_t len)
{
	for (int64_t i = 0; i < len / 8; i++)
		if (word[i] != (uint64_t)(pos / 8 + i + 1))
			return false;
	return true;
}

static bool
reads_whole(int fd)
{
	static uint64_t word[SIZE / 8 + 1];

	return pread(fd, word, sizeof word, 0) == SIZE && is_intact(word, 0, SIZE);
}

static int64_t
backlog(void)
{
	return host_freeing_backlog(w, 0);
}

static int
deleted_descriptors(void)
{
	char link[64], path[PATH_MAX];
	int count = 0;

	for (int fd = 0; fd < 256; fd++) {
		snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
		ssize_t n = readlink(link, path, sizeof path - 1);
		path[rk_max(n, 0)] = '\0';
		count += strstr(path, dir) != NULL && strstr(path, "(deleted)") != NULL;
	}
	return count;
}

static void
drain(void)
{
	for (int64_t before = backlog(); w->files.deleted > 0 || host_pool_queued(&w->pool) > 0; before = backlog()) {
		host_round(w, 10);
		ck_assert_int_le(backlog(), before);
	}
	ck_assert_int_eq(backlog(), 0);
	ck_assert_int_eq(deleted_descriptors(), 0);
	ck_assert_int_eq(cuts_on_loop, 0);
}

static void
stays_whole(void)
{
	for (int until = lease_checks + 2; lease_checks < until;)
		host_round(w, 10);
	ck_assert_int_eq(cuts, 0);
	ck_assert_int_ge(backlog(), SIZE);
}

static void
hang_in_first_step(void)
{
	hung = true;
	while (cuts == 0)
		host_round(w, 10);
}

START_TEST(a_large_file_loses_its_name_at_once_and_its_blocks_in_steps)
{
	make_and_remove("a");
	ck_assert_int_eq(access(in("a"), F_OK), -1);
	ck_assert_int_ge(backlog(), SIZE);
	ck_assert_uint_eq(w->files.open, 1);
	drain();
	ck_assert_int_eq(cuts, steps());
	for (int i = 0; i < cuts; i++)
		ck_assert_int_eq(cut[i], (cuts - 1 - i) * 2 * MIB);
	ck_assert_int_eq(syncs, cuts);
	ck_assert_uint_eq(w->files.open, 0);
}
END_TEST

START_TEST(a_file_that_a_rename_replaces_is_not_shortened)
{
	char old[256];

	snprintf(old, sizeof old, "%s", in("old"));
	make("old");
	ck_assert_int_eq(rk_path_rename(e, in("missing"), old), RK_NOT_FOUND);
	ck_assert_int_eq(rk_path_rename(e, old, old), RK_OK);
	ck_assert_int_eq(backlog(), 0);
	make("new");
	ck_assert_int_eq(rk_path_rename(e, in("new"), old), RK_OK);
	drain();
	ck_assert_int_eq(cuts, 0);
	ck_assert(reads_whole(open(old, O_RDONLY)));
}
END_TEST

START_TEST(a_file_with_another_name_is_never_shortened)
{
	char backup[256];

	snprintf(backup, sizeof backup, "%s", in("backup"));
	make("a");
	ck_assert_int_eq(link(in("a"), backup), 0);
	ck_assert_int_eq(symlink(backup, in("symbolic")), 0);
	ck_assert_int_eq(rk_path_remove(e, in("a")), RK_OK);
	ck_assert_int_eq(rk_path_remove(e, in("symbolic")), RK_OK);
	ck_assert_int_eq(backlog(), 0);
	while (host_pool_queued(&w->pool) > 0)
		host_round(w, 10);
	ck_assert_int_eq(cuts, 0);
	ck_assert(reads_whole(open(backup, O_RDONLY)));
}
END_TEST

START_TEST(a_file_waits_for_the_handles_of_the_node)
{
	struct rk_file *f;
	uint64_t last;

	make("a");
	ck_assert_int_eq(rk_file_open(e, in("a"), RK_OPEN_READ, &f), RK_OK);
	ck_assert_int_eq(rk_path_remove(e, in("a")), RK_OK);
	stays_whole();
	ck_assert_int_eq(rk_file_read(f, SIZE - 8, &last, 8), RK_OK);
	ck_assert_uint_eq(last, SIZE / 8);
	rk_file_drop(f);
	drain();
	ck_assert_int_eq(cuts, steps());
}
END_TEST

START_TEST(a_file_waits_for_any_descriptor_or_mapping_but_delays_no_other)
{
	make("a");
	int fd = open(in("a"), O_RDONLY);
	uint64_t *map = mmap(NULL, SIZE, PROT_READ, MAP_SHARED, fd, 0);
	ck_assert_int_eq(rk_path_remove(e, in("a")), RK_OK);
	make_and_remove("b");
	while (w->files.deleted > 1)
		host_round(w, 10);
	ck_assert_int_eq(atomic_exchange(&cuts, 0), steps());
	ck_assert(reads_whole(fd));
	close(fd);
	stays_whole();
	ck_assert(is_intact(map, 0, SIZE));
	munmap(map, SIZE);
	drain();
	ck_assert_int_eq(cuts, steps());
}
END_TEST

START_TEST(bytes_that_sendfile_left_in_a_socket_stay_intact)
{
	enum { PIECE = 4096, STRIDE = MIB / 2, PIECES = SIZE / STRIDE };
	uint64_t word[PIECE / 8];
	int pair[2];

	make("a");
	int fd = open(in("a"), O_RDONLY);
	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	for (int i = 1; i <= PIECES; i++)
		ck_assert_int_eq(sendfile(pair[0], fd, &(off_t){ i * STRIDE - PIECE }, PIECE), PIECE);
	close(fd);
	ck_assert_int_eq(rk_path_remove(e, in("a")), RK_OK);
	drain();
	ck_assert_int_eq(cuts, steps());
	for (int i = 1; i <= PIECES; i++) {
		ck_assert_int_eq(recv(pair[1], word, PIECE, MSG_WAITALL), PIECE);
		ck_assert(is_intact(word, i * STRIDE - PIECE, PIECE));
	}
}
END_TEST

START_TEST(without_a_lease_or_on_another_file_system_nothing_is_shortened)
{
	lease_error = EACCES;
	make_and_remove("a");
	drain();
	lease_error = 0;
	fs_type = BTRFS_SUPER_MAGIC;
	make_and_remove("b");
	ck_assert_int_eq(backlog(), 0);
	drain();
	ck_assert_int_eq(cuts, 0);
}
END_TEST

START_TEST(a_disk_that_fills_up_gets_its_space_back_at_once)
{
	make_and_remove("a");
	make_and_remove("b");
	free_blocks = BLOCKS / 25;
	drain();
	ck_assert_int_eq(cuts, 1);
	make_and_remove("c");
	ck_assert_int_eq(backlog(), 0);
	drain();
	free_blocks = BLOCKS / 2;
	make_and_remove("d");
	ck_assert_int_ge(backlog(), SIZE);
}
END_TEST

START_TEST(so_does_a_write_that_finds_no_space_and_a_quota_ends_the_pacing)
{
	struct rk_file *f;

	make_and_remove("a");
	make_and_remove("b");
	hang_in_first_step();
	host_fault_setup(_i == 0 ? "write:enospc:/full" : "write:edquot:/full");
	ck_assert_int_eq(rk_file_open(e, in("full"), RK_OPEN_CREATE, &f), RK_OK);
	ck_assert_int_eq(rk_file_write(f, 0, "x", 1), RK_NO_SPACE);
	rk_file_drop(f);
	make_and_remove("c");
	ck_assert_uint_eq(w->files.deleted, 2);
	hung = false;
	drain();
	ck_assert_int_eq(cuts, 1);
	w->now_ms += HOST_FREEING_FULL_MS;
	make_and_remove("d");
	ck_assert_int_eq(backlog() >= SIZE, _i == 0);
}
END_TEST

START_TEST(a_failed_step_frees_the_whole_file)
{
	cut_error = EIO;
	make_and_remove("a");
	make_and_remove("b");
	drain();
	ck_assert_int_eq(cuts, 2);
}
END_TEST

START_TEST(a_hung_disk_takes_one_worker_and_an_eighth_of_the_descriptors)
{
	struct rk_file *f;
	int synced = PENDING;

	w->files.max = 16;
	make_and_remove("a");
	hang_in_first_step();
	for (int i = 0; i < 3; i++)
		make_and_remove("b");
	ck_assert_uint_eq(w->files.deleted, 2);
	while (host_pool_queued(&w->pool) > 1 || lease_checks < 4)
		host_round(w, 10);
	ck_assert_int_eq(rk_file_open(e, in("other"), RK_OPEN_CREATE, &f), RK_OK);
	rk_file_sync(f, store, &synced);
	ck_assert_int_eq(await(&synced), RK_OK);
	rk_file_drop(f);
	ck_assert_int_eq(cuts, 1);
	hung = false;
	drain();
	ck_assert_int_eq(cuts, 2 * steps());
}
END_TEST

START_TEST(shutdown_frees_the_rest_at_once)
{
	make_and_remove("a");
	make_and_remove("b");
	hang_in_first_step();
	make_and_remove("c");
	hung = false;
	host_stop_workers(w);
	make_and_remove("d");
	host_freeing_close(w);
	ck_assert_int_eq(cuts, 1);
	ck_assert_int_eq(deleted_descriptors(), 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_freeing");
	TCase *t = add_case(s, "host_freeing");

	tcase_add_test(t, a_large_file_loses_its_name_at_once_and_its_blocks_in_steps);
	tcase_add_test(t, a_file_that_a_rename_replaces_is_not_shortened);
	tcase_add_test(t, a_file_with_another_name_is_never_shortened);
	tcase_add_test(t, a_file_waits_for_the_handles_of_the_node);
	tcase_add_test(t, a_file_waits_for_any_descriptor_or_mapping_but_delays_no_other);
	tcase_add_test(t, bytes_that_sendfile_left_in_a_socket_stay_intact);
	tcase_add_test(t, without_a_lease_or_on_another_file_system_nothing_is_shortened);
	tcase_add_test(t, a_disk_that_fills_up_gets_its_space_back_at_once);
	tcase_add_loop_test(t, so_does_a_write_that_finds_no_space_and_a_quota_ends_the_pacing, 0, 2);
	tcase_add_test(t, a_failed_step_frees_the_whole_file);
	tcase_add_test(t, a_hung_disk_takes_one_worker_and_an_eighth_of_the_descriptors);
	tcase_add_test(t, shutdown_frees_the_rest_at_once);
	return !passes(s);
}
