/* t_writeback.c - early writeback: which ranges are handed to the kernel, and when. */
#include <sys/syscall.h>
#include <stdatomic.h>
#include "src/host/disk/writeback.h"
#include "tests/host/disk_help.h"

enum { STEP = HOST_WRITEBACK_STEP, BATCH = 16001, CALLS_MAX = 256 };

static struct {
	int fd;
	int64_t from, to;
	unsigned flags;
} call[CALLS_MAX];
static atomic_int calls, failure;
static atomic_bool hung;
static int64_t clock_ms, batch_ms = 1; /* the time that the appends see, and how much each advances it */

/* Stands in for the system call. */
int
sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
	int i = calls++ % CALLS_MAX;

	call[i].fd = fd;
	call[i].from = offset;
	call[i].to = offset + count;
	call[i].flags = flags;
	while (hung)
		usleep(1000);
	errno = failure;
	return failure == 0 ? 0 : -1;
}

static _Atomic int suspended_s;

int
clock_gettime(clockid_t id, struct timespec *t)
{
	int rc = (int)syscall(SYS_clock_gettime, id, t);

	t->tv_sec += id == CLOCK_BOOTTIME ? suspended_s : 0;
	return rc;
}

static struct rk_file *
make(const char *name)
{
	struct rk_file *f;

	ck_assert_int_eq(rk_file_open(e, in(name), RK_OPEN_CREATE, &f), RK_OK);
	return f;
}

static void
settle(void)
{
	while (host_pool_queued(&w->pool) > 0)
		host_round(w, 10);
}

/* Appends batches that are not aligned to anything, and returns the file's new size. */
static int64_t
append(struct rk_file *f, int64_t at_least)
{
	static char batch[BATCH];
	uint64_t size;

	ck_assert_int_eq(rk_file_size(f, &size), RK_OK);
	for (; at_least > 0; at_least -= BATCH, size += BATCH) {
		w->now_ms = clock_ms += batch_ms;
		ck_assert_int_eq(rk_file_write(f, size, batch, BATCH), RK_OK);
		if (!hung)
			settle();
	}
	host_look_at_clocks(w);
	return (int64_t)size;
}

static int
sync_of(struct rk_file *f)
{
	int result = PENDING;

	rk_file_sync(f, store, &result);
	return await(&result);
}

START_TEST(appends_are_written_back_in_whole_steps)
{
	struct rk_file *f = make("log");
	int64_t size = append(f, 5 * STEP);

	ck_assert_int_gt(calls, 1);
	ck_assert_int_gt(call[calls - 1].to, size - STEP);
	for (int i = 0; i < calls; i++) {
		ck_assert_int_eq(call[i].from, i == 0 ? 0 : call[i - 1].to);
		ck_assert_int_eq(call[i].to, call[0].to + i * STEP);
		ck_assert_int_eq(call[i].to % RK_BLOCK, 0);
		ck_assert_int_le(call[i].to, size);
		ck_assert_uint_eq(call[i].flags, SYNC_FILE_RANGE_WRITE);
	}
	ck_assert(host_file_of(f)->dirty); /* nothing has become durable */
	rk_file_drop(f);
}
END_TEST

START_TEST(a_file_that_is_synced_is_not_paced)
{
	struct rk_file *f = make("log");

	for (int i = 0; i < 6; i++) {
		append(f, STEP / 2 - BATCH);
		ck_assert_int_eq(sync_of(f), RK_OK);
	}
	ck_assert_int_eq(calls, 0);
	rk_file_drop(f);
}
END_TEST

START_TEST(pacing_follows_a_truncation)
{
	struct rk_file *f = make("log");

	append(f, 6 * STEP);
	ck_assert_int_eq(rk_file_truncate(f, BATCH), RK_OK);
	calls = 0;
	int64_t size = append(f, 3 * STEP);
	ck_assert_int_gt(calls, 0);
	ck_assert_int_le(call[0].from, BATCH + STEP);
	ck_assert(call[calls - 1].to > size - STEP && call[calls - 1].to <= size);
	rk_file_drop(f);
}
END_TEST

START_TEST(files_with_equal_rates_are_not_due_together)
{
	enum { FILES = 40 };
	struct rk_file *f[FILES];
	char name[16];

	for (int i = 0; i < FILES; i++) {
		snprintf(name, sizeof name, "log%d", i);
		f[i] = make(name);
	}
	for (int round = 0; round <= 2 * STEP / BATCH; round++) {
		int before = calls;
		for (int i = 0; i < FILES; i++)
			append(f[i], 1);
		ck_assert_int_le(calls - before, FILES / 4);
	}
	ck_assert_int_ge(calls, FILES);
	for (int i = 0; i < FILES; i++)
		rk_file_drop(f[i]);
}
END_TEST

START_TEST(a_flood_pauses_pacing)
{
	struct rk_file *f = make("log");

	batch_ms = 0;
	append(f, HOST_WRITEBACK_FLOOD + 2 * STEP);
	int before = calls;
	append(f, 3 * STEP);
	ck_assert_int_eq(calls, before);
	batch_ms = 1;
	clock_ms += 1000;
	int64_t size = append(f, 8 * STEP);
	ck_assert_int_eq(call[before].from, call[before - 1].to);
	ck_assert_int_gt(call[calls - 1].to, size - STEP);
	rk_file_drop(f);
}
END_TEST

START_TEST(both_clocks_of_the_node_count_a_suspension)
{
	suspended_s = 3600;
	host_look_at_clocks(w);
	int64_t ahead_ms = rk_now_ns(e) / 1000000 - rk_now(e);
	suspended_s = 0;
	ck_assert(ahead_ms >= 0 && ahead_ms < 1800 * 1000); /* a direct write's age is the difference of the two */
}
END_TEST

START_TEST(a_hung_disk_takes_one_worker)
{
	struct rk_file *first = make("first"), *closed = make("closed"), *dropped = make("dropped"), *last = make("last");

	hung = true;
	append(first, 3 * STEP);
	append(closed, 2 * STEP);
	append(dropped, 2 * STEP);
	ck_assert_uint_eq(host_pool_queued(&w->pool), 1);
	rk_file_drop(first);
	rk_file_drop(dropped);
	ck_assert_uint_eq(host_files_shed(w, 100), 2); /* not the one that the worker uses */
	int64_t size = append(last, 2 * STEP);
	ck_assert_int_eq(sync_of(closed), RK_OK);
	hung = false;
	settle();
	ck_assert_uint_eq(w->files.all, 2);
	ck_assert_int_eq(calls, 2);
	ck_assert_int_eq(call[1].fd, host_file_of(last)->fd);
	ck_assert_int_gt(call[1].to, size - STEP);
	rk_file_drop(closed);
	rk_file_drop(last);
}
END_TEST

START_TEST(a_refused_step_harms_nothing)
{
	struct rk_file *f = make("log");

	failure = ENOSYS;
	append(f, 3 * STEP);
	ck_assert_int_ge(calls, 2);
	ck_assert_int_eq(sync_of(f), RK_OK);
	rk_file_drop(f);
}
END_TEST

START_TEST(shutdown_leaves_no_step_and_no_queue)
{
	struct rk_file *f = make("log");

	hung = true;
	append(f, 3 * STEP);
	hung = false;
	host_stop_workers(w);
	append(f, 2 * STEP);
	ck_assert_int_le(calls, 1);
	rk_file_drop(f);
	ck_assert_uint_eq(w->files.all, 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_writeback");
	TCase *t = add_case(s, "host_writeback");

	tcase_add_test(t, appends_are_written_back_in_whole_steps);
	tcase_add_test(t, a_file_that_is_synced_is_not_paced);
	tcase_add_test(t, pacing_follows_a_truncation);
	tcase_add_test(t, files_with_equal_rates_are_not_due_together);
	tcase_add_test(t, a_flood_pauses_pacing);
	tcase_add_test(t, both_clocks_of_the_node_count_a_suspension);
	tcase_add_test(t, a_hung_disk_takes_one_worker);
	tcase_add_test(t, a_refused_step_harms_nothing);
	tcase_add_test(t, shutdown_leaves_no_step_and_no_queue);
	return !passes(s);
}
