/* t_subprocess.c - a subprocess gets its input and nothing else of the node, and is stopped at its limits. */
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>
#include "src/host/http/subprocess.h"
#include "tests/claim.h"

static const struct page_subprocess_ops *const ops = &host_subprocess_ops;
static struct page_command command;
static struct page_subprocess *child;

static void
start(const char *script)
{
	command.argv = (const char *[]){ "sh", "-c", script, NULL };
	child = ops->start(&command);
	command.argv = NULL;
}

static struct page_subprocess_state
run(const char *script)
{
	start(script);
	while (!ops->state(child).ended)
		usleep(1000);
	return ops->state(child);
}

START_TEST(the_input_can_be_read_twice_and_the_streams_stay_apart)
{
	struct page_subprocess_state s = run("cat " PAGE_SUBPROCESS_INPUT " " PAGE_SUBPROCESS_INPUT "; echo no >&2; exit 3");

	ck_assert_pstr_eq(s.failure, NULL);
	ck_assert(rk_str_is(s.out, "secretsecret") && rk_str_is(s.err, "no\n"));
	ck_assert_int_eq(s.exit_status, 3);
}
END_TEST

START_TEST(other_descriptors_are_not_inherited)
{
	int fd = open("/dev/null", O_RDONLY);

	ck_assert_int_eq(dup2(fd, 77), 77);
	struct page_subprocess_state s = run("test -e /proc/self/fd/77");
	ck_assert(s.failure == NULL && s.exit_status == 1);
	close(fd);
	close(77);
}
END_TEST

START_TEST(a_crash_is_reported_with_the_output_so_far)
{
	struct page_subprocess_state s = run("echo first; kill -TERM $$; echo second");

	ck_assert_pstr_eq(s.failure, "was terminated by signal 15");
	ck_assert(rk_str_is(s.out, "first\n"));
}
END_TEST

START_TEST(a_hang_times_out_even_with_closed_streams)
{
	command.time_max_ms = 200;
	ck_assert_pstr_eq(run("exec >&- 2>&-; exec sleep 600").failure, "timed out after 0.2 s");
}
END_TEST

START_TEST(endless_output_is_cut)
{
	struct page_subprocess_state s = run("exec yes");

	ck_assert_pstr_eq(s.failure, "printed more than 4 KiB");
	ck_assert_int_eq(s.out.len, 4096);
}
END_TEST

START_TEST(too_much_memory_ends_the_process)
{
	command.memory_max_bytes = 16 << 20;
	ck_assert_pstr_eq(run("x=x; for i in $(seq 25); do x=$x$x; done; kill -STOP $$").failure,
	    "used more than 16 MiB of memory");
}
END_TEST

START_TEST(a_missing_program_is_reported)
{
	command.path = "/nonexistent";
	struct page_subprocess_state s = run("");
	/* Under an emulator, posix_spawn cannot report the error, and the child exits as a shell's would. */
	ck_assert(s.failure != NULL ? strstr(s.failure, "could not be started (") == s.failure : s.exit_status == 127);
}
END_TEST

START_TEST(release_kills_a_running_process)
{
	start("echo up; exec sleep 600");
	while (ops->state(child).out.len == 0)
		usleep(1000);
	ck_assert(!ops->state(child).ended);
}
END_TEST

static void
before(void)
{
	command = (struct page_command){ .path = "/bin/sh", .input = rk_lit("secret"), .time_max_ms = 600000,
		.memory_max_bytes = 1 << 30, .output_max_bytes = 4096 };
}

static void
after(void)
{
	ops->release(child);
	ck_assert(waitpid(-1, NULL, WNOHANG) == -1 && errno == ECHILD);
}

int
main(void)
{
	const TTest *all[] = { the_input_can_be_read_twice_and_the_streams_stay_apart, other_descriptors_are_not_inherited,
		a_crash_is_reported_with_the_output_so_far, a_hang_times_out_even_with_closed_streams, endless_output_is_cut,
		too_much_memory_ends_the_process, a_missing_program_is_reported, release_kills_a_running_process };

	return claims("subprocess", all, rk_countof(all), before, after);
}
