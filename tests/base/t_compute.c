/* t_compute.c - owners take turns on the compute threads, and accounts pay and wait. */
#include "base/compute/compute.h"
#include "tests/claim.h"

struct account {
	struct rk_account head;
	int64_t charged_ns, resume_ms;
};
struct task {
	struct rk_task task;
	int slices, done;
};
static struct job {
	rk_job *fn;
	rk_done *done;
	void *arg;
} lanes[RK_COMPUTE_LANES];
static struct account accounts[20];
static struct task tasks[40];
static struct rk_timers timers;
static struct rk_env env;
static int64_t clock_ms, cpu_ns;

static int64_t
now_ms(struct rk_env *e)
{
	(void)e;
	return clock_ms;
}

static int64_t
thread_cpu_ns(void)
{
	return cpu_ns;
}

static void
work(struct rk_env *e, uint32_t lane, rk_job *fn, rk_done *done, void *arg)
{
	(void)e;
	ck_assert(lane - RK_COMPUTE_LANE < RK_COMPUTE_LANES && lanes[lane - RK_COMPUTE_LANE].fn == NULL);
	lanes[lane - RK_COMPUTE_LANE] = (struct job){ fn, done, arg };
}

static void
charge(struct rk_account *a, int64_t ns)
{
	rk_of(a, struct account, head)->charged_ns += ns;
}

static int64_t
resume_ms(struct rk_account *a)
{
	return rk_of(a, struct account, head)->resume_ms;
}

static void
before(void)
{
	static const struct rk_world world = { .now_ms = now_ms, .thread_cpu_ns = thread_cpu_ns, .work = work };

	env = (struct rk_env){ .world = &world, .compute_share = 1 };
	clock_ms = 1000;
	memset(lanes, 0, sizeof lanes);
	memset(tasks, 0, sizeof tasks);
	for (uint32_t i = 0; i < rk_countof(accounts); i++)
		accounts[i] = (struct account){ .head = { .holds = 1, .owner = i + 1, .bytes = 100, .timers = &timers,
			.charge = charge, .resume_ms = resume_ms } };
}

static void
after(void)
{
	for (uint32_t i = 0; i < rk_countof(tasks); i++)
		rk_compute_forget(&tasks[i].task);
	ck_assert(env.compute == NULL && timers.count == 0);
	rk_timers_free(&timers);
}

static void
slice(void *arg)
{
	struct task *t = arg;

	cpu_ns += 7;
	t->task.again = --t->slices > 0;
}

static void
done(void *arg, enum rk_err err)
{
	ck_assert_int_eq(err, RK_OK);
	((struct task *)arg)->done++;
}

static void
submit(int task, int account, int slices)
{
	tasks[task] = (struct task){ { .account = &accounts[account].head, .fn = slice, .done = done, .arg = &tasks[task] },
		slices, 0 };
	rk_compute(&env, &tasks[task].task);
}

static struct job *
running(int task)
{
	for (uint32_t i = 0; i < RK_COMPUTE_LANES; i++)
		if (lanes[i].fn != NULL && lanes[i].arg == &tasks[task].task)
			return &lanes[i];
	return NULL;
}

static void
run(int task)
{
	ck_assert_ptr_nonnull(running(task));
	struct job j = *running(task);
	running(task)->fn = NULL;
	j.fn(j.arg);
	j.done(j.arg, RK_OK);
}

START_TEST(a_backlog_delays_only_its_owner)
{
	for (int i = 0; i < 30; i++)
		submit(i, 0, 1);
	submit(30, 1, 1);
	ck_assert(running(0) && !running(1));
	run(30);
	for (int i = 0; i < 30; i++)
		run(i);
	ck_assert(tasks[29].done == 1 && tasks[30].done == 1 && env.compute == NULL);
}
END_TEST

START_TEST(half_of_the_threads_are_kept_for_owners_without_one)
{
	env.compute_share = 4;
	for (int i = 0; i < 15; i++)
		submit(i, i / 5, 1);
	ck_assert(running(3) && !running(4) && running(8) && running(10) && !running(11));
	for (int i = 0; i < 7; i++) {
		submit(20 + i, 3 + i, 1);
		ck_assert(running(20 + i));
	}
}
END_TEST

START_TEST(owners_take_turns_when_all_threads_are_busy)
{
	for (int i = 0; i <= RK_COMPUTE_LANES; i++)
		submit(i, i, 100);
	for (int i = 0; i <= RK_COMPUTE_LANES; i++) {
		ck_assert(!running((i + RK_COMPUTE_LANES) % (RK_COMPUTE_LANES + 1)));
		run(i);
	}
}
END_TEST

START_TEST(every_slice_is_charged_and_a_task_keeps_its_place)
{
	submit(0, 0, 3);
	submit(1, 0, 1);
	for (int i = 1; i <= 3; i++) {
		ck_assert(tasks[0].done == 0 && !running(1));
		run(0);
		ck_assert_int_eq(accounts[0].charged_ns, 7 * i);
	}
	ck_assert(tasks[0].done == 1 && running(1));
}
END_TEST

START_TEST(a_paused_account_waits_and_lets_its_owners_others_pass)
{
	accounts[1].head.owner = accounts[0].head.owner;
	accounts[0].resume_ms = 1500;
	submit(0, 0, 1);
	submit(1, 1, 1);
	run(1);
	rk_timers_run(&timers, clock_ms = 1499);
	ck_assert(!running(0));
	rk_timers_run(&timers, clock_ms = 1500);
	run(0);
}
END_TEST

START_TEST(a_cancelled_task_does_not_start_again)
{
	submit(0, 0, 5);
	submit(1, 0, 1);
	ck_assert(rk_compute_cancel(&tasks[1].task));
	ck_assert(!rk_compute_cancel(&tasks[0].task));
	run(0);
	ck_assert(tasks[0].done == 1 && tasks[1].done == 0 && env.compute == NULL);
	ck_assert_int_eq(accounts[0].charged_ns, 7);
}
END_TEST

START_TEST(the_end_of_a_node_interrupts_tasks_and_leaves_nothing)
{
	accounts[1].resume_ms = 5000;
	submit(0, 0, 1);
	submit(1, 1, 1);
	rk_compute_interrupt(&env);
	ck_assert(tasks[0].task.cancelled && timers.count == 1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_backlog_delays_only_its_owner, half_of_the_threads_are_kept_for_owners_without_one,
		owners_take_turns_when_all_threads_are_busy, every_slice_is_charged_and_a_task_keeps_its_place,
		a_paused_account_waits_and_lets_its_owners_others_pass, a_cancelled_task_does_not_start_again,
		the_end_of_a_node_interrupts_tasks_and_leaves_nothing };

	return claims("compute", all, rk_countof(all), before, after);
}
