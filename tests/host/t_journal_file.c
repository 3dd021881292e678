/* t_journal_file.c - durable writes (rk_file_keep), and the zeros that are written ahead of them. */
#include <signal.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include "src/host/disk/journal_file.h"
#include "storage/file.tbl"
#include "tests/host/disk_help.h"

enum { BLOCKS = 200, SIZE = BLOCKS * RK_BLOCK };

static _Alignas(RK_BLOCK) char bytes[BLOCKS][RK_BLOCK];
static int result[BLOCKS];

static struct rk_file *
open_journal(void)
{
	struct rk_file *f;

	ck_assert_int_eq(rk_file_open(e, in(ST_FILE_JOURNAL), RK_OPEN_BLOCKS, &f), RK_OK);
	return f;
}

static void
start(struct rk_file *f, uint32_t block, uint32_t count, char fill)
{
	memset(bytes + block, fill, count * RK_BLOCK);
	result[block] = PENDING;
	rk_file_keep(f, block * RK_BLOCK, bytes + block, count * RK_BLOCK, NULL, store, &result[block]);
	ck_assert_int_eq(result[block], PENDING);
}

static struct rk_file *
written_journal(void)
{
	struct rk_file *f = open_journal();

	start(f, 0, BLOCKS, 'o');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	return f;
}

static void
expect(uint32_t block, char fill)
{
	char got[RK_BLOCK], want[RK_BLOCK];
	int fd = open(in(ST_FILE_JOURNAL), O_RDONLY);

	memset(want, fill, sizeof want);
	ck_assert_int_eq(pread(fd, got, sizeof got, block * RK_BLOCK), sizeof got);
	close(fd);
	ck_assert_msg(memcmp(got, want, sizeof got) == 0, "block %u starts with %d, not %d", block, got[0], fill);
}

START_TEST(an_injected_error_fails_the_write)
{
	struct rk_file *f = written_journal();

	host_fault_setup("fsync:eio:journal");
	start(f, 0, 1, 'x');
	ck_assert_int_eq(await(&result[0]), RK_KAFKA_STORAGE_ERROR);
	host_fault_setup(NULL);
	expect(0, 'o');
	rk_file_drop(f);
}
END_TEST

/* All writes are in progress together. Those of the second half come in descending order. */
START_TEST(zeros_never_replace_written_blocks)
{
	struct rk_file *f = open_journal();
	uint64_t size;

	start(f, 0, 3, 'o');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	ck_assert_int_eq(rk_file_reserve(f, SIZE), RK_OK);
	start(f, 0, 1, 'n');
	for (uint32_t i = 3; i < BLOCKS / 2; i++)
		start(f, i, 1, 'n');
	for (uint32_t i = BLOCKS - 2; i >= BLOCKS / 2; i--)
		start(f, i, 1, 'n');
	while (!rk_list_empty(&w->syncing))
		host_round(w, 10);
	for (uint32_t i = 0; i < BLOCKS; i++)
		expect(i, i == 1 || i == 2 ? 'o' : i == BLOCKS - 1 ? 0 : 'n');
	ck_assert_int_eq(rk_file_size(f, &size), RK_OK);
	ck_assert_uint_eq(size, SIZE);
	rk_file_drop(f);
}
END_TEST

START_TEST(zeros_spare_what_was_written_without_direct_io)
{
	struct rk_file *f = open_journal();
	struct host_blocks *b = host_file_of(f)->blocks;

	ck_assert_int_eq(rk_file_reserve(f, SIZE), RK_OK);
	b->in_place = false;
	start(f, 0, BLOCKS, 'o');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	b->in_place = true; /* as after the descriptor was reopened */
	start(f, 0, 1, 'n');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	expect(1, 'o');
	rk_file_drop(f);
}
END_TEST

START_TEST(the_directory_lock_waits_for_the_previous_writer)
{
	int fd = open(in(ST_FILE_JOURNAL), O_RDWR | O_CREAT, 0644);

	ck_assert_int_eq(flock(fd, LOCK_SH), 0);
	pid_t pid = fork();
	if (pid == 0) {
		usleep(50000);
		_exit(pwrite(fd, bytes, RK_BLOCK, 0) == RK_BLOCK ? 0 : 1);
	}
	close(fd);
	ck_assert_int_eq(host_path_lock(e, in(".lock")), RK_OK);
	expect(0, bytes[0][0]);
	ck_assert_int_eq(waitpid(pid, NULL, 0), pid);

	struct rk_file *own = open_journal();
	ck_assert_int_eq(host_path_lock(e, in(".lock")), RK_OK);
	rk_file_drop(own);
}
END_TEST

/* The limit on file size ends a write after its first block (0), or before it (1). */
START_TEST(a_short_or_failed_write_is_no_success)
{
	struct rk_file *f = written_journal();
	struct rlimit before;

	signal(SIGXFSZ, SIG_IGN);
	ck_assert_int_eq(getrlimit(RLIMIT_FSIZE, &before), 0);
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &(struct rlimit){ (101 - _i) * RK_BLOCK, before.rlim_max }), 0);
	start(f, 100, 2, 'n');
	int got = await(&result[100]);
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &before), 0);
	ck_assert_int_eq(got, RK_KAFKA_STORAGE_ERROR);
	ck_assert(host_file_of(f)->broken);
	rk_file_drop(f);
}
END_TEST

START_TEST(shutdown_waits_for_writes_in_progress)
{
	struct rk_file *f = written_journal();

	start(f, 0, 1, 'n');
	expect(BLOCKS - 1, 'o');
	start(f, BLOCKS - 1, 1, 'n');
	rk_file_drop(f);
	host_stop_workers(w);
	ck_assert_uint_eq(w->files.all, 0);
	ck_assert_int_eq(result[0], PENDING); /* the node is not called any more */
}
END_TEST

START_TEST(only_a_short_write_initializes_what_follows)
{
	struct rk_file *f = open_journal();
	struct host_blocks *b = host_file_of(f)->blocks;

	ck_assert_int_eq(rk_file_reserve(f, SIZE), RK_OK);
	b->in_place = true;
	start(f, 0, _i == 0 ? 1 : 16, 'n');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	ck_assert_uint_eq(b->blank_from, _i == 0 ? 256 << 10 : 16 * RK_BLOCK);
	rk_file_drop(f);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_journal_file");
	TCase *t = add_case(s, "writes");

	tcase_add_test(t, an_injected_error_fails_the_write);
	tcase_add_test(t, zeros_never_replace_written_blocks);
	tcase_add_test(t, zeros_spare_what_was_written_without_direct_io);
	tcase_add_test(t, the_directory_lock_waits_for_the_previous_writer);
	tcase_add_loop_test(t, a_short_or_failed_write_is_no_success, 0, 2);
	tcase_add_test(t, shutdown_waits_for_writes_in_progress);
	tcase_add_loop_test(t, only_a_short_write_initializes_what_follows, 0, 2);
	return !passes(s);
}
