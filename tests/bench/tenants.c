/* tenants.c - clients that share a server, each with a client id of its own (tenant-0 and so on), and a quiet one.
 *
 *	tenants produce HOST:PORT TOPIC [key=value]...
 *	tenants fetch   HOST:PORT TOPIC [key=value]...
 *	tenants ask     HOST:PORT TOPIC [key=value]...
 *		conns=100 depth=1 skip=0 seconds=5 (or ms=) batch=1 record=100 acks=-1 login=0
 *		With login=1, they authenticate with PLAIN as u0, with the password "secret".
 *		Each connection sends depth requests in one piece, and again when all are answered:
 *		a produced batch, a fetch of the topic's first batch, or the topic's metadata.
 *		Counted are the seconds after those skipped.
 *	tenants quiet   HOST:PORT TOPIC rate=200 seconds=5 record=100 acks=-1
 *		One record a request at that rate, whatever the server does, until the time is over
 *		or SIGTERM comes: how long each acknowledgement took.
 *
 * One line of key=value pairs on stdout; latencies in microseconds. An answer with an error ends it. */
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include "tests/bench/records.h"

enum { RING = 1 << 16 };

struct tenant {
	int fd;
	uint8_t in[256];     /* the head of an answer */
	uint32_t have, want; /* of the answer: bytes got, bytes in all (with size) */
	uint32_t open;       /* requests without an answer */
	uint8_t *request;    /* all that it sends in one piece */
	size_t size;
};

static const char *topic;
static uint32_t error_at; /* in a whole answer, of its only partition or topic */
static int64_t answers, bytes_in;
static volatile sig_atomic_t told_to_end;

static void
told(int signal)
{
	(void)signal;
	told_to_end = 1;
}

/* A whole answer; one that throttles a fetch may have no topic in it. */
static void
look(const struct tenant *t)
{
	int error = 0;

	if (error_at + 2ll <= rk_min(t->have, sizeof t->in))
		error = rk_get16(t->in + error_at);
	if (error == 0)
		return;
	fprintf(stderr, "tenants: %s: the server answers with error %d\n", topic, error);
	exit(1);
}

/* Reads what has come: how many answers are whole with it. */
static uint32_t
heard(struct tenant *t)
{
	static uint8_t in[1 << 20];
	ssize_t n = recv(t->fd, in, sizeof in, MSG_DONTWAIT);
	uint32_t whole = 0;

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return 0;
	if (n <= 0)
		fail("the server closed a connection");
	bytes_in += n;
	for (uint32_t at = 0, k; at < (uint32_t)n; at += k) {
		uint32_t whole_at = t->want == 0 ? 4 : t->want;
		k = (uint32_t)rk_min((uint32_t)n - at, whole_at - t->have);
		if (t->have < sizeof t->in)
			memcpy(t->in + t->have, in + at, rk_min(k, sizeof t->in - t->have));
		t->have += k;
		if (t->want == 0 && t->have == 4)
			t->want = rk_get32(t->in) + 4;
		if (t->want > 0 && t->have == t->want) {
			look(t);
			t->have = t->want = 0;
			whole++;
		}
	}
	return whole;
}

/* One request of that kind, in the name of client_id. */
static uint8_t *
request(const char *verb, int argc, char **argv, size_t *size)
{
	size_t most = (size_t)opt(argc, argv, "batch", 1),
	       record = (size_t)opt(argc, argv, "record", 100);
	uint8_t *b = malloc(most + record + 1024);

	if (strcmp(verb, "produce") == 0 || strcmp(verb, "quiet") == 0) {
		error_at = 4 + 4 + 4 + 2 + (uint32_t)strlen(topic) + 4 + 4;
		make_produce(topic, 0, (int)opt(argc, argv, "acks", -1), b,
		    make_batch(b, most, record), size);
		free(b);
		return buf;
	}
	buf = b;
	if (strcmp(verb, "fetch") == 0) {
		error_at = 4 + 4 + 4 + 2 + 4 + 4 + 2 + (uint32_t)strlen(topic) + 4 + 4;
		make_fetch(topic, 0, 0, 500, 1);
	} else {
		error_at = UINT32_MAX - 2;
		head(3, 4);
		p32(1);
		ps(topic);
		p8(0);
		end();
	}
	*size = len;
	return b;
}

/* Uses SaslHandshake 0, after which the token has no header. A refusal closes the connection. */
static void
log_in(int fd)
{
	static const char handshake[] = "\0\0\0\21\0\21\0\0\0\0\0\0\0\0\0\5PLAIN", token[] = "\0\0\0\12\0u0\0secret";
	uint8_t in[256];

	if (!send_all(fd, (const uint8_t *)handshake, sizeof handshake - 1) || !read_all(fd, in, 4) || rk_get32(in) > sizeof in
	    || !read_all(fd, in, rk_get32(in)) || !send_all(fd, (const uint8_t *)token, sizeof token - 1)
	    || !read_all(fd, in, 4))
		fail("authentication");
}

static struct tenant *
move_in(const char *verb, int argc, char **argv, int i, uint32_t depth)
{
	static char name[32];
	struct tenant *t = calloc(1, sizeof *t);
	size_t one;

	snprintf(name, sizeof name, "tenant-%d", i);
	client_id = name;
	uint8_t *r = request(verb, argc, argv, &one);
	t->size = one * depth;
	t->request = malloc(t->size);
	for (uint32_t k = 0; k < depth; k++)
		memcpy(t->request + k * one, r, one);
	free(r);
	t->fd = dial(true);
	if (opt(argc, argv, "login", 0))
		log_in(t->fd);
	return t;
}

static void
speak(struct tenant *t, uint32_t depth)
{
	if (!send_all(t->fd, t->request, t->size))
		fail("send");
	t->open = depth;
}

static int
busy(const char *verb, int argc, char **argv)
{
	int n = (int)opt(argc, argv, "conns", 100), ep = epoll_create1(0), open = n;
	uint32_t depth = (uint32_t)opt(argc, argv, "depth", 1);
	struct epoll_event ev[256];
	int64_t sent = 0, before = 0, sent_before = 0, in_before = 0;
	struct tenant **t = calloc((size_t)n, sizeof *t);

	for (int i = 0; i < n; i++) {
		t[i] = move_in(verb, argc, argv, i, depth);
		struct epoll_event e = {.events = EPOLLIN, .data.ptr = t[i]};
		epoll_ctl(ep, EPOLL_CTL_ADD, t[i]->fd, &e);
	}
	int64_t from = now_us() + opt(argc, argv, "skip", 0) * 1000000;
	int64_t until = from + opt(argc, argv, "ms", opt(argc, argv, "seconds", 5) * 1000) * 1000, now = 0;
	bool counting = false;
	for (int i = 0; i < n; i++)
		speak(t[i], depth);
	while (open > 0 && (now = now_us()) < until && !told_to_end) {
		if (!counting && now >= from) {
			counting = true;
			from = now;
			before = answers;
			sent_before = sent;
			in_before = bytes_in;
		}
		int k = epoll_wait(ep, ev, 256, 100);
		for (int i = 0; i < k; i++) {
			struct tenant *x = ev[i].data.ptr;
			uint32_t whole = heard(x);
			answers += whole;
			sent += (int64_t)(whole * (x->size / depth));
			x->open -= whole;
			if (x->open == 0)
				speak(x, depth);
		}
	}
	double s = (double)(now - from) / 1e6;
	printf("requests=%" PRId64 " seconds=%.3f out_mb_s=%.3f in_mb_s=%.3f\n", answers - before,
	    s, (double)(sent - sent_before) / s / 1e6, (double)(bytes_in - in_before) / s / 1e6);
	return 0;
}

/* Else it waits for a processor, milliseconds beside whoever is busy, and not for the server (Linux 6.12). */
static void
take_short_slices(void)
{
	struct {
		uint32_t size, policy;
		uint64_t flags;
		int32_t nice;
		uint32_t priority;
		uint64_t runtime, deadline, period;
	} a;

	if (syscall(SYS_sched_getattr, 0, &a, sizeof a, 0) != 0)
		return;
	a.runtime = 100000;
	(void)syscall(SYS_sched_setattr, 0, &a, 0);
}

static int
quiet(int argc, char **argv)
{
	static int64_t asked[RING];
	struct tenant *t = move_in("quiet", argc, argv, 0, 1);
	int64_t gap = 1000000 / opt(argc, argv, "rate", 200), sent = 0, seen = 0;
	int64_t next = now_us(), now;
	int64_t until = next + opt(argc, argv, "seconds", 5) * 1000000;

	prctl(PR_SET_TIMERSLACK, 1000ul);
	take_short_slices();
	sample = malloc(SAMPLES * sizeof *sample);
	while ((now = now_us()) < until && !told_to_end) {
		if (now >= next) {
			if (sent - seen == RING)
				fail("too many requests without an answer");
			asked[sent++ % RING] = now;
			speak(t, 1);
			next += gap;
			continue;
		}
		struct pollfd p = {.fd = t->fd, .events = POLLIN};
		struct timespec wait = {.tv_nsec = (next - now) * 1000};
		if (ppoll(&p, 1, &wait, NULL) <= 0)
			continue;
		for (uint32_t whole = heard(t); whole > 0; whole--)
			took(now_us() - asked[seen++ % RING]);
	}
	for (; seen < sent; seen++) /* at least so long */
		took(now_us() - asked[seen % RING]);
	qsort(sample, samples, sizeof *sample, by_value);
	printf("requests=%" PRId64 " p50_us=%u p99_us=%u p999_us=%u max_us=%u\n", sent,
	    percentile(.5), percentile(.99), percentile(.999), percentile(1));
	return 0;
}

int
main(int argc, char **argv)
{
	static const char *verbs[] = {"produce", "fetch", "ask", "quiet"};
	struct sigaction end_it = {.sa_handler = told};
	bool known = false;

	for (size_t i = 0; argc > 1 && i < rk_countof(verbs); i++)
		known |= strcmp(argv[1], verbs[i]) == 0;
	if (argc < 4 || !known || !place(argv[2])) {
		fprintf(stderr,
		    "usage: tenants produce|fetch|ask|quiet HOST:PORT TOPIC [key=value]...\n");
		return 2;
	}
	topic = argv[3];
	sigaction(SIGTERM, &end_it, NULL);
	return strcmp(argv[1], "quiet") == 0 ? quiet(argc, argv) : busy(argv[1], argc, argv);
}
