/* t_log_writer.c - the log's output when its reader stalls. A child process logs, and the test is the reader. */
#include <pty.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include "base/always.h"
#include "src/host/host.h"
#include "src/host/log_writer.h"
#include "tests/claim.h"

enum { LINES = 30000, AUDIT_EVERY = 100 }; /* 30,000 lines are about three times the queue */
enum channel { PIPE, SOCKET, TERMINAL };

static pid_t child;
static FILE *reader;

/* Returns after flood has returned in the child, with nothing read yet. The child then calls finish. */
static void
start_child(enum channel channel, void (*flood)(void), void (*finish)(void))
{
	int log[2], done[2];
	char byte = 0;

	ck_assert_int_eq(pipe(done), 0);
	ck_assert_int_eq(channel == PIPE ? pipe(log) : channel == SOCKET ? socketpair(AF_UNIX, SOCK_STREAM, 0, log)
	    : openpty(&log[0], &log[1], NULL, NULL, NULL), 0);
	if ((child = fork()) == 0) {
		setrlimit(RLIMIT_CORE, &(struct rlimit){ 0, 0 });
		dup2(log[1], STDERR_FILENO);
		host_say(RK_INFO);
		host_log_start();
		flood();
		(void)!write(done[1], &byte, 1);
		finish();
	}
	close(log[1]);
	close(done[1]);
	ck_assert_int_eq(read(done[0], &byte, 1), 1);
	close(done[0]);
	reader = fdopen(log[0], "r");
}

static int
child_status(void)
{
	int status = 0;

	ck_assert_int_eq(waitpid(child, &status, 0), child);
	fclose(reader);
	return status;
}

static void
flood_lines(void)
{
	for (int i = 0; i < LINES; i++) {
		rk_say(RK_INFO, "line %d %040d", i, 0);
		if (i % AUDIT_EVERY == 0)
			rk_say_always("entry %d", i);
	}
}

static void
flood_audit(void)
{
	for (int i = 0; i < HOST_LOG_KEPT_BYTES / 1000; i++)
		rk_say_always("%01200d", i);
	if (host_log_dropped() == 0)
		_exit(1);
}

static void
wait_for_kill(void)
{
	for (;;)
		pause();
}

static void
flush_and_exit(void)
{
	host_log_flush();
	_exit(0);
}

static void
fail_assertion(void)
{
	rk_assert(LINES == 0);
}

static void
check_every_line_arrives_or_is_counted(enum channel channel)
{
	int lines = 0, entries = 0, dropped = 0, last = -1, n;
	char text[400];

	start_child(channel, flood_lines, wait_for_kill);
	while (last < LINES - 1 || lines + dropped < LINES) {
		ck_assert(fgets(text, sizeof text, reader) != NULL);
		if (sscanf(text, "[%*23[^]]] INFO  line %d", &n) == 1) {
			ck_assert_int_gt(n, last);
			last = n;
			lines++;
		} else if (sscanf(text, "[%*23[^]]] INFO  entry %d", &n) == 1) {
			ck_assert_int_eq(n, entries++ * AUDIT_EVERY);
		} else {
			ck_assert_msg(sscanf(text, "[%*23[^]]] WARN  Dropped %d log lines", &n) == 1, "%s", text);
			dropped += n;
		}
	}
	ck_assert_int_gt(dropped, 0);
	ck_assert_int_eq(lines + dropped, LINES);
	ck_assert_int_eq(entries, LINES / AUDIT_EVERY);
	kill(child, SIGKILL);
	(void)child_status();
}

START_TEST(a_stalled_pipe_loses_only_counted_lines_and_no_audit_entry)
{
	check_every_line_arrives_or_is_counted(PIPE);
}
END_TEST

START_TEST(so_does_a_stalled_socket)
{
	check_every_line_arrives_or_is_counted(SOCKET);
}
END_TEST

START_TEST(so_does_a_stalled_terminal)
{
	check_every_line_arrives_or_is_counted(TERMINAL);
}
END_TEST

START_TEST(audit_entries_are_bounded_and_the_exit_does_not_hang)
{
	start_child(PIPE, flood_audit, flush_and_exit);
	ck_assert_int_eq(child_status(), 0);
}
END_TEST

START_TEST(a_failed_assertion_aborts_although_nobody_reads)
{
	start_child(PIPE, flood_lines, fail_assertion);
	int status = child_status();

	ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
}
END_TEST

/* Enough to fill the pipe, and little enough to be drained at once. */
static void
fill_pipe(void)
{
	for (int i = 0; i < 40; i++)
		rk_say(RK_INFO, "%02000d", i);
}

START_TEST(a_failed_assertion_reaches_a_reader_that_was_behind)
{
	char text[2100];
	bool found = false;

	start_child(PIPE, fill_pipe, fail_assertion);
	while (fgets(text, sizeof text, reader) != NULL)
		found = found || strstr(text, "assertion failed: LINES == 0") != NULL;
	(void)child_status();
	ck_assert(found);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_stalled_pipe_loses_only_counted_lines_and_no_audit_entry, so_does_a_stalled_socket,
		so_does_a_stalled_terminal, audit_entries_are_bounded_and_the_exit_does_not_hang,
		a_failed_assertion_aborts_although_nobody_reads, a_failed_assertion_reaches_a_reader_that_was_behind };

	return claims("log_writer", all, rk_countof(all), NULL, NULL);
}
