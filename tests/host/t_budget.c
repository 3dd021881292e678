/* t_budget.c - the memory budget on real sockets. Each test runs without and with network threads. */
#include <poll.h>
#include "tests/claim.h"
#include "tests/host/host_help.h"

enum { MIB = 1 << 20, BUDGET = 8 * MIB, CLIENTS = 40 };

static char zeros[MIB];
static atomic_int warnings;
static int64_t peak;

static int64_t
used(void)
{
	int64_t bytes = rk_budget_used(&the_world->env.budget);

	peak = rk_max(peak, bytes);
	return bytes;
}

#define waiting() __atomic_load_n(&the_world->budget.waiting, __ATOMIC_RELAXED)
#define closed() __atomic_load_n(&the_world->budget.closed, __ATOMIC_RELAXED)
#define await(condition)                                  \
	for (int ms_ = 0; !(condition); ms_++) {          \
		ck_assert_msg(ms_ < HANG_MS, #condition); \
		usleep(1000);                             \
	}

static void
hear(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	warnings += level == RK_WARN && strstr(line, "memory budget is exhausted") != NULL;
}

static void
run(void (*client)(void))
{
	static const char *const threads[] = { "0", "2" };

	rk_say_to(hear, NULL, RK_WARN);
	for (size_t i = 0; i < rk_countof(threads); i++) {
		setenv("ROOKERY_THREADS", threads[i], 1);
		peak = warnings = opened = gone = frames = 0;
		ck_assert_int_eq(serve((struct host_options){ .budget_bytes = BUDGET }, client), 0);
	}
}

/* A connection that has had a request, so that a network thread has it if there is one. */
static int
client(void)
{
	int fd = dial(port);

	echo(fd, 10, 0);
	return fd;
}

static void
announce(int fd, uint32_t len, char kind)
{
	uint8_t head[5] = { [4] = (uint8_t)kind };

	rk_put32(head, len);
	give(fd, head, sizeof head);
}

static void
finish(const int *fd, int count)
{
	for (int i = 0; i < count; i++)
		close(fd[i]);
	await(opened == gone && used() == 0);
	ck_assert_uint_eq(waiting(), 0);
}

/* Sends a little on every connection in turn, so that all frames are under way together, and reads the echoes. */
static void
interleave(const int *fd, uint32_t len)
{
	uint32_t sent[CLIENTS], got[CLIENTS] = { 0 };
	struct pollfd p[CLIENTS];
	static char sink[64 << 10];

	for (int i = 0; i < CLIENTS; i++) {
		announce(fd[i], len, 'E');
		sent[i] = 1;
		p[i].fd = fd[i];
	}
	await(waiting() > 0);
	for (int done = 0; done < CLIENTS;) {
		for (int i = 0; i < CLIENTS; i++)
			p[i].events = sent[i] < len ? POLLOUT : POLLIN;
		ck_assert_int_gt(poll(p, CLIENTS, HANG_MS), 0);
		for (int i = 0; i < CLIENTS; i++) {
			if (p[i].revents == 0)
				continue;
			ssize_t n = sent[i] < len ? send(fd[i], zeros, (size_t)rk_min(len - sent[i], sizeof sink), MSG_DONTWAIT)
						  : recv(fd[i], sink, sizeof sink, 0);
			ck_assert_int_gt(n, 0);
			*(sent[i] < len ? &sent[i] : &got[i]) += (uint32_t)n;
			done += got[i] == len + 4;
			(void)used();
		}
	}
}

static void
crowd(void)
{
	int fd[CLIENTS];

	for (int i = 0; i < CLIENTS; i++)
		fd[i] = client();
	interleave(fd, MIB);
	ck_assert_int_le(peak, BUDGET + 3 * MIB); /* one frame in a queue's share, and one for each network thread */
	ck_assert_uint_eq(closed(), 0);
	finish(fd, CLIENTS);
}

START_TEST(frames_of_five_times_the_budget_all_arrive_within_it)
{
	run(crowd);
}
END_TEST

static void
oversized(void)
{
	int fd = client();

	echo(fd, 3 * BUDGET, 1);
	echo(fd, 3 * BUDGET, 2);
	finish(&fd, 1);
}

START_TEST(a_frame_larger_than_the_budget_is_served)
{
	run(oversized);
}
END_TEST

static void
half_frames(void)
{
	int fd[CLIENTS + 3], good = fd[CLIENTS] = client(), node = fd[CLIENTS + 1] = client();

	echo(good, MIB, 0);
	give_frame(node, "N", 1);
	ck_assert(want(node, (char[5]){ 0 }, 5));
	for (int i = 0; i < CLIENTS; i++)
		announce(fd[i] = client(), i % 2 == 0 ? MIB : 4 * MIB, 'E');
	await(waiting() >= CLIENTS / 2 && used() >= BUDGET);
	echo(fd[CLIENTS + 2] = client(), 20000, 1);
	echo(good, MIB, 2);
	echo(node, 4 * MIB, 3);
	await(closed() > 0);
	ck_assert_int_ge(warnings, 1);
	ck_assert_int_le(peak, BUDGET + 8 * MIB);
	finish(fd, CLIENTS + 3);
}

START_TEST(small_frames_established_producers_and_nodes_pass_stalled_frames)
{
	run(half_frames);
}
END_TEST

/* Announces a large frame. With a body, the socket holds unread bytes, as a real client's does. */
static void
queue_up(int *fd, size_t body)
{
	for (int i = 0; i < CLIENTS; i++) {
		announce(fd[i] = client(), 16 * MIB, 'E');
		await(waiting() >= (uint32_t)i || closed() > 0);
		(void)send(fd[i], zeros, body, MSG_NOSIGNAL);
	}
}

static void
announcers(void)
{
	int fd[CLIENTS + 1];

	queue_up(fd, 0);
	echo(fd[CLIENTS] = client(), 4 * MIB, 0); /* one by one, they would outlast this test's timeout */
	ck_assert_uint_ge(closed(), CLIENTS - 1);
	finish(fd, CLIENTS + 1);
}

START_TEST(clients_that_only_announce_large_frames_are_closed_together)
{
	run(announcers);
}
END_TEST

static void
established(void)
{
	int fd[CLIENTS + 1], good = fd[CLIENTS] = client();

	echo(good, MIB, 0);
	queue_up(fd, 10000);
	echo(good, 4 * MIB, 1);
	ck_assert_uint_ge(waiting(), 1);
	finish(fd, CLIENTS + 1);
}

START_TEST(an_established_client_with_a_large_frame_passes_new_ones)
{
	run(established);
}
END_TEST

static void
deaf(void)
{
	int fd[2] = { client(), client() };

	ck_assert_int_eq(setsockopt(fd[0], SOL_SOCKET, SO_RCVBUF, &(int){ 4096 }, sizeof(int)), 0);
	announce(fd[0], 12 * MIB + 1, 'E');
	for (int i = 0; i < 12; i++)
		give(fd[0], zeros, MIB);
	await(frames == 3);
	echo(fd[1], 4 * MIB, 0); /* fits only when the first client is gone */
	ck_assert_uint_eq(closed(), 1);
	finish(fd, 2);
}

START_TEST(a_client_that_never_reads_is_closed_for_one_that_waits)
{
	run(deaf);
}
END_TEST

static void
resets(void)
{
	int fd[CLIENTS];

	for (int i = 0; i < CLIENTS; i++) {
		announce(fd[i] = client(), 4 * MIB, 'E');
		ck_assert_int_eq(setsockopt(fd[i], SOL_SOCKET, SO_LINGER, &(struct linger){ 1, 0 }, sizeof(struct linger)), 0);
	}
	await(waiting() >= CLIENTS / 2);
	for (int i = CLIENTS - 1; i >= 1; i--)
		close(fd[i]);
	await(gone >= CLIENTS - 1);
	finish(fd, 1);
}

START_TEST(connections_that_break_while_they_wait_leave_nothing_behind)
{
	run(resets);
}
END_TEST

START_TEST(a_large_response_does_not_wait_for_a_slow_source)
{
	struct rk_budget budget = { .limit = 64 << 20, .ceiling = 128 << 20 };

	ck_assert(rk_budget_take_remote(&budget, 1 << 20));
	ck_assert(rk_budget_take_remote(&budget, 20 << 20));
	ck_assert(!rk_budget_take_remote(&budget, 1 << 20));
	rk_budget_add_remote(&budget, -(20 << 20));
	ck_assert(rk_budget_take_remote(&budget, 1 << 20));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { frames_of_five_times_the_budget_all_arrive_within_it,
		a_frame_larger_than_the_budget_is_served, small_frames_established_producers_and_nodes_pass_stalled_frames,
		clients_that_only_announce_large_frames_are_closed_together,
		an_established_client_with_a_large_frame_passes_new_ones, a_client_that_never_reads_is_closed_for_one_that_waits,
		connections_that_break_while_they_wait_leave_nothing_behind, a_large_response_does_not_wait_for_a_slow_source };

	return claims("host_budget", all, rk_countof(all), NULL, NULL);
}
