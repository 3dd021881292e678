/* t_http_limit.c - the HTTP port's connection limit and idle timeout. */
#include <poll.h>
#include "tests/claim.h"
#include "tests/host/host_help.h"

enum { LIMIT = 4, CROWD = 50 };

/* Runs on a port that the kernel has just called free. */
static void
run(int64_t idle_ms, void (*client)(void))
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	ck_assert_int_eq(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
	ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&a, &(socklen_t){ sizeof a }), 0);
	close(fd);
	struct host_listen l = { .host = "127.0.0.1", .port = http_port = ntohs(a.sin_port) };
	rk_say_to(keep_line, NULL, RK_WARN);
	ck_assert_int_eq(serve((struct host_options){ .http = &l, .http_count = 1, .http_conns_max = LIMIT,
	    .http_idle_ms = idle_ms }, client), 0);
}

/* Reads until the response has the text; the connection stays open. */
static void
get(int fd, const char *path, const char *text)
{
	char got[32768] = "";
	size_t len = (size_t)snprintf(got, sizeof got, "GET %s HTTP/1.1\r\nHost: x\r\n\r\n", path);

	give(fd, got, len);
	for (got[len = 0] = '\0'; strstr(got, text) == NULL; got[len] = '\0') {
		ssize_t n = recv(fd, got + len, sizeof got - 1 - len, 0);
		ck_assert_msg(n > 0, "%s", got);
		len += (size_t)n;
	}
}

static void
crowd(void)
{
	int fd[CROWD];
	char byte;

	for (int i = 0; i < CROWD; i++)
		fd[i] = dial(http_port);
	for (int i = 0; i < CROWD - LIMIT; i++)
		ck_assert(!want(fd[i], &byte, 1));
	for (int i = CROWD - 1; i >= CROWD - LIMIT; i--)
		get(fd[i], "/health/live", "alive\n");
	get(dial(http_port), "/metrics", "\nrookery_http_connections 4\n");
	ck_assert(!want(fd[CROWD - 1], &byte, 1));
	get(fd[CROWD - LIMIT], "/metrics", "\nrookery_http_evicted_connections_total 47\n");
}

START_TEST(a_new_connection_replaces_the_one_that_was_idle_longest)
{
	run(HANG_MS, crowd);
	ck_assert_msg(strstr(last_line, "rookery.http.max.connections") != NULL, "%s", last_line);
}
END_TEST

/* The loop often sees the new connection and the request of the one that it replaces in the same round. */
static void
race(void)
{
	static const char *const request[] = { "GET /health/live HTTP/1.1\r\n\r\n", "GET /metrics HTTP/1.1\r\n\r\n" };
	int fd[LIMIT];

	for (int i = 0; i < LIMIT; i++)
		fd[i] = dial(http_port);
	for (int i = 0; i < 500; i++) {
		int fresh = dial(http_port);
		(void)send(fd[i % LIMIT], request[i % 2], strlen(request[i % 2]), MSG_NOSIGNAL);
		get(fresh, "/health/live", "alive\n");
		close(fd[i % LIMIT]);
		fd[i % LIMIT] = fresh;
	}
}

START_TEST(a_connection_may_be_replaced_just_as_its_request_arrives)
{
	run(HANG_MS, race);
}
END_TEST

static void
dawdlers(void)
{
	int silent = dial(http_port), slow = dial(http_port), bytes = 0;
	struct pollfd p = { .fd = slow, .events = POLLIN };
	char byte;

	(void)send(slow, "GET /", 5, MSG_NOSIGNAL);
	while (poll(&p, 1, 10) == 0) { /* never silent for the timeout */
		ck_assert_int_lt(bytes++, 4000);
		(void)send(slow, "x", 1, MSG_NOSIGNAL);
	}
	ck_assert(!want(slow, &byte, 1));
	ck_assert(!want(silent, &byte, 1));
}

START_TEST(a_request_that_never_ends_is_closed_like_silence)
{
	run(300, dawdlers);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_new_connection_replaces_the_one_that_was_idle_longest,
		a_connection_may_be_replaced_just_as_its_request_arrives, a_request_that_never_ends_is_closed_like_silence };

	return claims("host_http_limit", all, rk_countof(all), NULL, NULL);
}
