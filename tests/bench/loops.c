/* loops.c - whether a loop of another kind would be cheaper: null servers that differ in nothing else.
 *
 *	loops FOLDER [MS]
 *
 * Each takes requests of one size from loopback connections, appends them to one of six files and answers 64 bytes.
 * A cell is the server's CPU time for a request in microseconds, the median of 15 turns of MS (100). */
#include <arpa/inet.h>
#include <linux/io_uring.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include "base/list.h"
#include "base/str.h"
#include "tests/bench/plain.h"

enum { PARTS = 6, ANSWER = 64, CONNS = 100, LONGEST = 1 << 20, ENTRIES = 512, TURNS = 15 };
enum way { EPOLL, JOINED, SPLICE, URING, WAYS };
static const char *const name[WAYS] = { "epoll: recv, pwrite, send", "epoll, one pwritev for each file and round",
	"epoll, splice from socket to file", "io_uring for the sockets" };
static const struct load {
	int conns, bytes;
} load[] = { { 1, 200 }, { CONNS, 200 }, { 12, 16384 }, { 2, LONGEST } };

static struct conn {
	int fd, other, got;
	char *in;
} conn[CONNS];
static int part[PARTS], pipes[2];
static off_t end[PARTS];
static char bytes[2 * LONGEST];
static long served;

static void
connect_all(struct load l)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int door = socket(AF_INET, SOCK_STREAM, 0), on = 1;
	socklen_t len = sizeof a;

	must(bind(door, (void *)&a, len) == 0 && listen(door, 1) == 0 && getsockname(door, (void *)&a, &len) == 0, "listen");
	for (int i = 0; i < l.conns; i++) {
		conn[i] = (struct conn){ .other = socket(AF_INET, SOCK_STREAM, 0), .in = bytes + i * l.bytes };
		must(connect(conn[i].other, (void *)&a, len) == 0 && (conn[i].fd = accept(door, NULL, NULL)) >= 0, "connect");
		setsockopt(conn[i].fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
		setsockopt(conn[i].other, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	}
	close(door);
}

static void
client(struct load l)
{
	for (int i = 0; i < l.conns; i++)
		close(conn[i].fd);
	for (long n = 0;; n++)
		if ((n >= l.conns && recv(conn[n % l.conns].other, bytes, ANSWER, MSG_WAITALL) != ANSWER)
		    || send(conn[n % l.conns].other, bytes, (size_t)l.bytes, 0) != l.bytes)
			_exit(0);
}

static void
append(int k, const struct iovec *v, int count)
{
	ssize_t n = count == 0 ? 0 : pwritev(part[k], v, count, end[k]);

	must(n >= 0, "write");
	end[k] += n;
}

static void
epoll_round(int ep, enum way way, struct load l)
{
	struct epoll_event ev[CONNS];
	struct iovec v[PARTS][CONNS];
	int count[PARTS] = { 0 }, n = epoll_wait(ep, ev, CONNS, 100);

	for (int i = 0; i < n; i++) {
		struct conn *c = ev[i].data.ptr;
		int k = (int)(c - conn) % PARTS;
		size_t left = (size_t)(l.bytes - c->got);
		ssize_t got = way == SPLICE ? splice(c->fd, NULL, pipes[1], NULL, left, 0) : recv(c->fd, c->in + c->got, left, 0);
		must(got > 0 && (way != SPLICE || splice(pipes[0], NULL, part[k], &end[k], (size_t)got, 0) == got), "receive");
		c->got = (c->got + (int)got) % l.bytes;
		v[k][count[k]] = (struct iovec){ c->in, (size_t)l.bytes };
		count[k] += c->got == 0 && way == JOINED;
		append(k, v[k], c->got == 0 && way == EPOLL);
	}
	for (int k = 0; k < PARTS; k++)
		append(k, v[k], count[k]);
	for (int i = 0; i < n; i++) {
		const struct conn *c = ev[i].data.ptr;
		served += c->got == 0 && send(c->fd, bytes, ANSWER, 0) == ANSWER;
	}
}

static void
by_epoll(enum way way, struct load l, double until)
{
	int ep = epoll_create1(0);

	for (int i = 0; i < l.conns; i++)
		must(epoll_ctl(ep, EPOLL_CTL_ADD, conn[i].fd, &(struct epoll_event){ EPOLLIN, { &conn[i] } }) == 0, "epoll");
	while (us(CLOCK_MONOTONIC) < until)
		epoll_round(ep, way, l);
	close(ep);
}

static struct io_uring_sqe
receiving(int i, struct load l)
{
	return (struct io_uring_sqe){ .opcode = IORING_OP_RECV, .fd = conn[i].fd, .addr = (uintptr_t)conn[i].in,
		.len = (uint32_t)l.bytes, .msg_flags = MSG_WAITALL, .user_data = (uint64_t)i,
		.ioprio = IORING_RECVSEND_POLL_FIRST };
}

/* Files are written as before: on ext4 the ring hands a write into the page cache to a thread of the kernel's. The
 * kernel looks at the rings only inside the call, so they need no barriers. */
static void
by_uring(struct load l, double until)
{
	struct io_uring_params p = { .flags = IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN };
	int fd = (int)syscall(SYS_io_uring_setup, ENTRIES, &p);

	if (fd < 0)
		return;
	size_t size = p.sq_off.array + ENTRIES * sizeof(uint32_t);
	uint32_t *ring = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, IORING_OFF_SQ_RING);
	struct io_uring_sqe *sq = mmap(NULL, ENTRIES * sizeof *sq, PROT_READ | PROT_WRITE, MAP_SHARED, fd, IORING_OFF_SQES);
	must(ring != MAP_FAILED && sq != MAP_FAILED, "mmap");
	uint32_t *tail = ring + p.sq_off.tail / 4, *head = ring + p.cq_off.head / 4;
	for (uint32_t i = 0; i < ENTRIES; i++)
		ring[p.sq_off.array / 4 + i] = i;
	for (int i = 0; i < l.conns; i++)
		sq[(*tail)++] = receiving(i, l);
	while (us(CLOCK_MONOTONIC) < until) {
		syscall(SYS_io_uring_enter, fd, *tail - ring[p.sq_off.head / 4], 1, IORING_ENTER_GETEVENTS, NULL, 0);
		for (; *head != ring[p.cq_off.tail / 4]; ++*head, served++) {
			const struct io_uring_cqe *e = (struct io_uring_cqe *)(ring + p.cq_off.cqes / 4) + *head % p.cq_entries;
			int i = (int)e->user_data;
			must(e->res == l.bytes, "io_uring");
			append(i % PARTS, &(struct iovec){ conn[i].in, (size_t)l.bytes }, 1);
			sq[(*tail)++ % ENTRIES] = (struct io_uring_sqe){ .opcode = IORING_OP_SEND, .fd = conn[i].fd,
				.addr = (uintptr_t)bytes, .len = ANSWER, .flags = IOSQE_CQE_SKIP_SUCCESS };
			sq[(*tail)++ % ENTRIES] = receiving(i, l);
		}
	}
	munmap(ring, size);
	munmap(sq, ENTRIES * sizeof *sq);
	close(fd);
}

/* Nanoseconds; 0: this kernel does not let us. */
static int64_t
measure(const char *folder, enum way way, struct load l, double ms)
{
	connect_all(l);
	pid_t child = fork();
	must(child >= 0, "fork");
	if (child == 0)
		client(l);
	for (int k = 0; k < PARTS; k++)
		part[k] = nameless(folder, 0), end[k] = 0;
	served = 0;
	double cpu = us(CLOCK_PROCESS_CPUTIME_ID), until = us(CLOCK_MONOTONIC) + ms * 1000;
	way == URING ? by_uring(l, until) : by_epoll(way, l, until);
	cpu = us(CLOCK_PROCESS_CPUTIME_ID) - cpu;
	kill(child, SIGKILL);
	waitpid(child, NULL, 0);
	for (int i = 0; i < l.conns; i++)
		close(conn[i].fd), close(conn[i].other);
	for (int k = 0; k < PARTS; k++)
		close(part[k]);
	return served == 0 ? 0 : (int64_t)(cpu * 1000) / served;
}

int
main(int argc, char **argv)
{
	int64_t ns[WAYS][rk_countof(load)][TURNS];

	if (argc < 2) {
		fprintf(stderr, "usage: loops FOLDER [MS]\n");
		return 2;
	}
	must(pipe(pipes) == 0 && fcntl(pipes[0], F_SETPIPE_SZ, LONGEST) >= 0, "pipe");
	printf("| loop |");
	for (size_t i = 0; i < rk_countof(load); i++) {
		printf(" %d × %d B |", load[i].conns, load[i].bytes);
		for (int n = 0; n < TURNS * WAYS; n++)
			ns[n % WAYS][i][n / WAYS] = measure(argv[1], (enum way)(n % WAYS), load[i], argc > 2 ? atof(argv[2]) : 100);
		for (enum way w = 0; w < WAYS; w++)
			qsort(ns[w][i], TURNS, sizeof ns[w][i][0], rk_by_i64);
	}
	for (enum way w = 0; w < WAYS; w++) {
		printf("\n| %s |", name[w]);
		for (size_t i = 0; i < rk_countof(load); i++)
			printf(" %.1f (%.2f ×) |", (double)ns[w][i][TURNS / 2] / 1000,
			    (double)ns[EPOLL][i][TURNS / 2] / (double)ns[w][i][TURNS / 2]);
	}
	printf("\n");
	return 0;
}
