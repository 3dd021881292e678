/* t_uring.c - durable writes (rk_file_keep): through io_uring, through a worker in its place, and with zeros ahead. */
#include <linux/filter.h>
#include <linux/io_uring.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include "src/host/disk/uring.h"
#include "tests/host/disk_help.h"

enum { BLOCKS = 200, SIZE = BLOCKS * RK_BLOCK, SKIPPED = 77 };

static _Alignas(RK_BLOCK) char bytes[BLOCKS][RK_BLOCK];
static int result[BLOCKS];

static struct rk_file *
open_journal(void)
{
	struct rk_file *f;

	ck_assert_int_eq(rk_file_open(e, in(HOST_JOURNAL_FILE), RK_OPEN_BLOCKS, &f), RK_OK);
	return f;
}

static uint32_t
worker_writes(void)
{
	return w->journal_worker[0] == NULL ? 0 : host_pool_queued(w->journal_worker[0]);
}

/* Starts a write as if the disk had just been fast. True: it went to io_uring. */
static bool
start(struct rk_file *f, uint32_t block, uint32_t count, char fill)
{
	uint32_t queued = worker_writes();

	host_file_of(f)->blocks->fast_until_ms = INT64_MAX;
	memset(bytes + block, fill, count * RK_BLOCK);
	result[block] = PENDING;
	rk_file_keep(f, block * RK_BLOCK, bytes + block, count * RK_BLOCK, store, &result[block]);
	ck_assert_int_eq(result[block], PENDING);
	return worker_writes() == queued;
}

static struct rk_file *
written_journal(void)
{
	struct rk_file *f = open_journal();

	ck_assert(!start(f, 0, BLOCKS, 'o')); /* too long for the core thread */
	ck_assert_int_eq(await(&result[0]), RK_OK);
	return f;
}

static void
expect(uint32_t block, char fill)
{
	char got[RK_BLOCK], want[RK_BLOCK];
	int fd = open(in(HOST_JOURNAL_FILE), O_RDONLY);

	memset(want, fill, sizeof want);
	ck_assert_int_eq(pread(fd, got, sizeof got, block * RK_BLOCK), sizeof got);
	close(fd);
	ck_assert_msg(memcmp(got, want, sizeof got) == 0, "block %u starts with %d, not %d", block, got[0], fill);
}

static void
expect_worker(struct rk_file *f)
{
	for (uint32_t i = 0; i < 2; i++) {
		ck_assert(!start(f, i, 1, 'w'));
		ck_assert_int_eq(await(&result[i]), RK_OK);
		expect(i, 'w');
	}
	rk_file_drop(f);
}

/* Acts as a container's seccomp profile does. It lasts until the test's process ends. */
static void
refuse(uint32_t call, uint32_t error)
{
	struct sock_filter code[] = { BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW) };
	struct sock_fprog program = { rk_countof(code), code };

	ck_assert_int_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
	ck_assert_int_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program), 0);
}

static const struct {
	uint32_t call, error;
} refusal[] = { { SYS_io_uring_setup, EPERM }, { SYS_io_uring_setup, ENOSYS }, { SYS_io_uring_setup, ENOMEM },
	{ SYS_io_uring_enter, EAGAIN } };

START_TEST(a_worker_writes_when_io_uring_is_refused)
{
	refuse(refusal[_i].call, refusal[_i].error);
	expect_worker(written_journal());
}
END_TEST

START_TEST(a_worker_writes_when_io_uring_is_switched_off)
{
	setenv("ROOKERY_NO_IO_URING", "1", 1);
	expect_worker(written_journal());
	unsetenv("ROOKERY_NO_IO_URING");
}
END_TEST

START_TEST(other_file_systems_are_not_accepted)
{
	int fd = open("/proc/self/stat", O_RDONLY);

	ck_assert_int_ge(fd, 0);
	ck_assert(!host_uring_accepts(fd));
	close(fd);
}
END_TEST

START_TEST(an_injected_error_fails_the_write)
{
	struct rk_file *f = written_journal();

	host_fault_setup("fsync:eio:journal");
	ck_assert(!start(f, 0, 1, 'x'));
	ck_assert_int_eq(await(&result[0]), RK_KAFKA_STORAGE_ERROR);
	host_fault_setup(NULL);
	expect(0, 'o');
	rk_file_drop(f);
}
END_TEST

START_TEST(late_completions_pause_io_uring)
{
	struct rk_file *f = written_journal();
	const struct host_blocks *b = host_file_of(f)->blocks;

	for (int i = 0; i < 3; i++) {
		w->now_ms -= 3;
		(void)start(f, 0, 1, 'x');
		ck_assert_int_eq(await(&result[0]), RK_OK);
	}
	ck_assert_int_eq(b->paused_until_ms > 0, b->in_place);
	ck_assert(!b->in_place || b->fast_until_ms == 0);
	rk_file_drop(f);
}
END_TEST

/* Returns the length of the pause that late completions cause after the last one has been over for so long. */
static int64_t
next_pause_ms(struct rk_file *f, int64_t after_ms)
{
	struct host_blocks *b = host_file_of(f)->blocks;
	int64_t over_ms = b->paused_until_ms = w->now_ms - after_ms;

	for (int i = 0; i < 100 && b->paused_until_ms == over_ms; i++) {
		b->fast_until_ms = INT64_MAX;
		w->now_ms -= 3;
		(void)start(f, 0, 1, 'x');
		ck_assert_int_eq(await(&result[0]), RK_OK);
	}
	return (b->paused_until_ms - w->now_ms + 500) / 1000 * 1000;
}

START_TEST(pauses_grow_while_completions_stay_late)
{
	struct rk_file *f = written_journal();

	for (int i = 1; i < 8; i++)
		ck_assert_int_eq(next_pause_ms(f, 10), 2000 << rk_min(i, 5));
	ck_assert_int_eq(next_pause_ms(f, 3000), 2000);
	rk_file_drop(f);
}
END_TEST

START_TEST(a_slow_write_sends_the_next_to_a_worker)
{
	struct rk_file *f = written_journal();

	w->now_ms -= 1000;
	(void)start(f, 0, 1, 'x');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	result[0] = PENDING;
	rk_file_keep(f, 0, bytes, RK_BLOCK, store, &result[0]);
	ck_assert_uint_eq(worker_writes(), 1);
	ck_assert_int_eq(await(&result[0]), RK_OK);
	rk_file_drop(f);
}
END_TEST

/* All writes are in progress together. Those of the second half come in descending order. */
START_TEST(zeros_never_replace_written_blocks)
{
	struct rk_file *f = open_journal();
	uint64_t size;

	(void)start(f, 0, 3, 'o');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	ck_assert_int_eq(rk_file_reserve(f, SIZE), RK_OK);
	(void)start(f, 0, 1, 'n');
	for (uint32_t i = 3; i < BLOCKS / 2; i++)
		(void)start(f, i, 1, 'n');
	for (uint32_t i = BLOCKS - 2; i >= BLOCKS / 2; i--)
		(void)start(f, i, 1, 'n');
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
	(void)start(f, 0, BLOCKS, 'o');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	b->in_place = true; /* as after the descriptor was reopened */
	(void)start(f, 0, 1, 'n');
	ck_assert_int_eq(await(&result[0]), RK_OK);
	expect(1, 'o');
	rk_file_drop(f);
}
END_TEST

START_TEST(the_directory_lock_waits_for_the_previous_writer)
{
	int fd = open(in(HOST_JOURNAL_FILE), O_RDWR | O_CREAT, 0644);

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

/* --- with io_uring, on ext4 or XFS */

START_TEST(a_write_completes_on_the_loop)
{
	struct rk_file *f = written_journal();
	char path[PATH_MAX];

	ck_assert_ptr_null(w->uring);
	ck_assert(start(f, 1, 2, 'n'));
	w->now_ms += 7000;
	ck_assert_int_eq(host_syncs_oldest_ms(w, path, sizeof path), 7000);
	ck_assert_str_eq(path, in(HOST_JOURNAL_FILE));
	ck_assert_int_le(host_syncs_next_ms(w), w->now_ms);
	ck_assert_int_eq(await(&result[1]), RK_OK);
	ck_assert_int_eq(host_syncs_oldest_ms(w, NULL, 0), 0);
	ck_assert_uint_eq(w->keeps, 2);
	for (uint32_t i = 0; i < 4; i++)
		expect(i, i == 1 || i == 2 ? 'n' : 'o');

	int fd = open(in(HOST_JOURNAL_FILE), O_RDONLY);
	ck_assert_int_eq(flock(fd, LOCK_EX | LOCK_NB), -1); /* what the next process waits for */
	close(fd);
	rk_file_drop(f);
}
END_TEST

START_TEST(workers_take_what_exceeds_the_ring)
{
	struct rk_file *f = written_journal();

	for (uint32_t i = 0; i < BLOCKS; i++)
		ck_assert_int_eq(start(f, i, 1, (char)i), i < HOST_URING_DEPTH);
	for (uint32_t i = 0; i < BLOCKS; i++)
		ck_assert_int_eq(await(&result[i]), RK_OK);
	for (uint32_t i = 0; i < BLOCKS; i++)
		expect(i, (char)i);
	rk_file_drop(f);
}
END_TEST

/* The kernel does not wait to evict a cached page. */
START_TEST(a_worker_repeats_a_write_that_would_block)
{
	struct rk_file *f = written_journal();

	expect(0, 'o');
	ck_assert(start(f, 0, 1, 'n'));
	ck_assert_int_eq(await(&result[0]), RK_OK);
	expect(0, 'n');
	rk_file_drop(f);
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
	ck_assert(start(f, 100, 2, 'n'));
	int got = await(&result[100]);
	ck_assert_int_eq(setrlimit(RLIMIT_FSIZE, &before), 0);
	ck_assert_int_eq(got, RK_KAFKA_STORAGE_ERROR);
	ck_assert(host_file_of(f)->broken);
	rk_file_drop(f);
}
END_TEST

/* The second write gets EAGAIN during the shutdown. */
START_TEST(shutdown_waits_for_writes_in_progress)
{
	struct rk_file *f = written_journal();

	ck_assert(start(f, 0, 1, 'n'));
	expect(BLOCKS - 1, 'o');
	ck_assert(start(f, BLOCKS - 1, 1, 'n'));
	rk_file_drop(f);
	host_stop_workers(w);
	ck_assert_uint_eq(w->files.all, 0);
	ck_assert_int_eq(result[0], PENDING); /* the node is not called any more */
}
END_TEST

START_TEST(a_write_into_reserved_space_initializes_what_follows)
{
	struct rk_file *f = open_journal();

	ck_assert_int_eq(rk_file_reserve(f, SIZE), RK_OK);
	ck_assert(!start(f, 0, 1, 'n'));
	ck_assert_int_eq(await(&result[0]), RK_OK);
	ck_assert_int_eq(lseek(host_file_of(f)->fd, 0, SEEK_HOLE), 256 << 10);
	ck_assert(start(f, 1, 1, 'n'));
	ck_assert_int_eq(await(&result[1]), RK_OK);
	rk_file_drop(f);
}
END_TEST

static bool
has_io_uring(void)
{
	struct io_uring_params params = { .flags = IORING_SETUP_COOP_TASKRUN };
	int ring = (int)syscall(SYS_io_uring_setup, 1, &params), fd = open("/tmp", O_TMPFILE | O_RDWR | O_DIRECT, 0600);
	bool has = ring >= 0 && fd >= 0 && host_uring_accepts(fd);

	if (ring >= 0)
		close(ring);
	if (fd >= 0)
		close(fd);
#ifndef HAVE_LIBURING
	has = false;
#endif
	return has;
}

int
main(void)
{
	Suite *s = suite_create("host_uring");
	TCase *t = add_case(s, "anywhere");
	bool complete = has_io_uring();

	tcase_add_test(t, a_worker_writes_when_io_uring_is_switched_off);
	tcase_add_test(t, other_file_systems_are_not_accepted);
	tcase_add_test(t, an_injected_error_fails_the_write);
	tcase_add_test(t, a_slow_write_sends_the_next_to_a_worker);
	tcase_add_test(t, late_completions_pause_io_uring);
	tcase_add_test(t, zeros_never_replace_written_blocks);
	tcase_add_test(t, zeros_spare_what_was_written_without_direct_io);
	tcase_add_test(t, the_directory_lock_waits_for_the_previous_writer);
	if (complete) {
		t = add_case(s, "io_uring");
		tcase_add_test(t, a_write_completes_on_the_loop);
		tcase_add_loop_test(t, a_worker_writes_when_io_uring_is_refused, 0, rk_countof(refusal));
		tcase_add_test(t, pauses_grow_while_completions_stay_late);
		tcase_add_test(t, workers_take_what_exceeds_the_ring);
		tcase_add_test(t, a_worker_repeats_a_write_that_would_block);
		tcase_add_loop_test(t, a_short_or_failed_write_is_no_success, 0, 2);
		tcase_add_test(t, shutdown_waits_for_writes_in_progress);
		tcase_add_test(t, a_write_into_reserved_space_initializes_what_follows);
	} else {
		puts("skip host_uring: writes through io_uring (needs Linux 5.19, liburing, and /tmp on ext4 or XFS)");
		fflush(stdout);
	}
	return !passes(s) ? 1 : complete ? 0 : SKIPPED;
}
