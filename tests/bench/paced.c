/* paced.c - clients that keep to a fixed rate, whatever the server does.
 *
 *	paced produce HOST:PORT TOPIC parts=6 brokers=1 rate=20000000 batch=16384 record=1024 acks=-1 ms=5000
 *		Sends rate bytes a second, with one connection for each partition and no limit on the requests in
 *		flight. Partition i is led by the broker at address HOST + i % brokers. A latency runs from the
 *		time at which the batch should have been sent to its acknowledgement, so a stall counts for every
 *		batch that it delays. SIGUSR1 ends the schedule early.
 *	paced consume HOST:PORT TOPIC parts=6 from=0 bytes=N rate=0
 *		Fetches up to 1 MiB from each partition in turn, from offset from, until it has N bytes. rate is in
 *		bytes a second; 0 is as fast as possible. A latency runs from a Fetch request to the end of its
 *		response. It waits up to 10 s for records. next= is the lowest offset that was not read.
 *
 * Prints one line of key=value pairs, with latencies in microseconds. An error from the server ends the run. */
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include "tests/bench/records.h"

enum { MOST_PARTS = 256, FETCH_BYTES = 1 << 20, PATIENCE_US = 120000000 };

/* One partition's connection. Its request k is number k * parts + index of the schedule. */
struct stream {
	int fd;
	uint8_t *request, in[4096];
	size_t size, partly_sent, have;
	int64_t sent, acknowledged;
};

static const char *topic;
static int parts;
static int64_t start_us;
static double interval_us;
static volatile sig_atomic_t ending;

static void
give_up(const char *why, int64_t value)
{
	fprintf(stderr, "paced: %s: %s %" PRId64 "\n", topic, why, value);
	exit(1);
}

static void
record_latency(int64_t us)
{
	static uint32_t room;

	if (samples == room) {
		room = room == 0 ? SAMPLES : 2 * room;
		uint32_t *grown = realloc(sample, room * sizeof *sample);
		if (grown == NULL)
			fail("storing latencies");
		sample = grown;
	}
	sample[samples++] = (uint32_t)rk_min(us, UINT32_MAX);
}

static void
report(int64_t bytes)
{
	double seconds = (double)(now_us() - start_us) / 1e6;

	qsort(sample, samples, sizeof *sample, by_value);
	printf("requests=%u bytes=%" PRId64 " seconds=%.3f mb_s=%.1f p50_us=%u p99_us=%u p999_us=%u max_us=%u\n", samples,
	    bytes, seconds, (double)bytes / seconds / 1e6, percentile(.5), percentile(.99), percentile(.999),
	    percentile(1));
}

/* Reads one response, without its size field, and returns its length. */
static uint32_t
read_response(int fd, uint8_t *to, size_t room)
{
	uint8_t size[4];

	if (!read_all(fd, size, 4) || rk_get32(size) > room || !read_all(fd, to, rk_get32(size)))
		fail("reading a response");
	return rk_get32(size);
}

/* --- produce */

static int
produce_error(const uint8_t *response, size_t length)
{
	size_t at = 4 + 4 + 2 + strlen(topic) + 4 + 4;

	return at + 2 <= length ? (int16_t)rk_get16(response + at) : -1;
}

/* A new partition may not know its leader yet. The first batch is repeated until it does, and is not measured. */
static void
await_leader(struct stream *s)
{
	for (int64_t until = now_us() + PATIENCE_US;; usleep(10000)) {
		if (!send_all(s->fd, s->request, s->size))
			fail("send");
		int error = produce_error(s->in, read_response(s->fd, s->in, sizeof s->in));
		if (error == 0)
			return;
		if ((error != 3 && error != 5 && error != 6) || now_us() > until)
			give_up("Produce failed with error", error);
	}
}

static int64_t
due_us(int index, int64_t request)
{
	return start_us + (int64_t)((double)(request * parts + index) * interval_us);
}

/* False: the socket is full. */
static bool
send_next(struct stream *s)
{
	ssize_t n = send(s->fd, s->request + s->partly_sent, s->size - s->partly_sent, MSG_NOSIGNAL | MSG_DONTWAIT);

	if (n < 0 && errno != EAGAIN)
		fail("send");
	s->partly_sent += (size_t)rk_max(n, 0);
	if (s->partly_sent < s->size)
		return false;
	s->partly_sent = 0;
	s->sent++;
	return true;
}

static void
read_acknowledgements(struct stream *s, int index)
{
	ssize_t n = recv(s->fd, s->in + s->have, sizeof s->in - s->have, 0);
	int64_t now = now_us();
	size_t at = 0;

	if (n <= 0)
		fail("the server closed a connection");
	s->have += (size_t)n;
	for (; s->have - at >= 4 && s->have - at - 4 >= rk_get32(s->in + at); at += 4 + rk_get32(s->in + at)) {
		int error = produce_error(s->in + at + 4, rk_get32(s->in + at));
		if (error != 0)
			give_up("Produce failed with error", error);
		record_latency(now - due_us(index, s->acknowledged++));
	}
	s->have -= at;
	memmove(s->in, s->in + at, s->have);
}

static void
end_early(int number)
{
	ending = number;
}

/* Sends each requests on every stream. */
static void
follow_schedule(struct stream *streams, int64_t each)
{
	struct pollfd polled[MOST_PARTS];

	start_us = now_us();
	for (int64_t deadline = due_us(0, each) + PATIENCE_US; samples < each * parts;) {
		int64_t now = now_us(), wake = deadline;
		if (ending)
			each = rk_min(each, (int64_t)((double)(now - start_us) / interval_us / parts) + 2);
		if (now >= deadline)
			give_up("batches that were never acknowledged:", each * parts - samples);
		for (int i = 0; i < parts; i++) {
			struct stream *s = &streams[i];
			bool full = false;
			while (!full && s->sent < each && due_us(i, s->sent) <= now)
				full = !send_next(s);
			if (!full && s->sent < each)
				wake = rk_min(wake, due_us(i, s->sent));
			polled[i] = (struct pollfd){ .fd = s->fd, .events = POLLIN | (full ? POLLOUT : 0) };
		}
		int64_t wait = rk_max(0, wake - now_us());
		if (ppoll(polled, (nfds_t)parts, &(struct timespec){ wait / 1000000, wait % 1000000 * 1000 }, NULL) <= 0)
			continue;
		for (int i = 0; i < parts; i++)
			if ((polled[i].revents & ~POLLOUT) != 0)
				read_acknowledgements(&streams[i], i);
	}
}

static int
produce(int argc, char **argv)
{
	static struct stream streams[MOST_PARTS];
	static uint8_t batch[2 << 20];
	int64_t rate = opt(argc, argv, "rate", 20000000), brokers = opt(argc, argv, "brokers", 1);
	int64_t bytes = opt(argc, argv, "batch", 16384), record = opt(argc, argv, "record", 1024);
	uint32_t first_address = ntohl(server.sin_addr.s_addr);

	if (rate <= 0 || brokers <= 0 || bytes <= 0 || record < 0 || bytes > 1 << 20 || record > 1 << 19) {
		fprintf(stderr, "paced: rate and brokers must be positive, batch 1 to 1048576, and record 0 to 524288\n");
		return 2;
	}
	signal(SIGUSR1, end_early);
	size_t size = make_batch(batch, (size_t)bytes, (size_t)record);
	for (int i = 0; i < parts; i++) {
		struct stream *s = &streams[i];
		server.sin_addr.s_addr = htonl(first_address + (uint32_t)(i % brokers));
		s->fd = dial(true);
		s->request = make_produce(topic, i, (int)opt(argc, argv, "acks", -1), batch, size, &s->size);
		await_leader(s);
	}
	interval_us = 1e6 * (double)size / (double)rate;
	int64_t each = rk_max(1, (int64_t)(1000 * (double)opt(argc, argv, "ms", 5000) / interval_us / parts));
	follow_schedule(streams, each);
	report(samples * (int64_t)size);
	return 0;
}

/* --- consume */

/* Fetches once, moves *offset past the whole batches that came, and returns their bytes. */
static int64_t
fetch(int fd, int part, int64_t *offset)
{
	static uint8_t in[2 * FETCH_BYTES];
	size_t error_at = 4 + 4 + 2 + 4 + 4 + 2 + strlen(topic) + 4 + 4, first = error_at + 2 + 24 + 4 + 4 + 4, at = first;
	int64_t began = now_us();

	make_fetch(topic, part, *offset, 10000, FETCH_BYTES);
	if (!send_all(fd, buf, len))
		fail("send");
	uint32_t n = read_response(fd, in, sizeof in);
	record_latency(now_us() - began);
	if (n < first || rk_get16(in + error_at) != 0)
		give_up("Fetch failed with error", n < first ? -1 : (int16_t)rk_get16(in + error_at));
	for (; at + HEAD <= n && at + 12 + rk_get32(in + at + 8) <= n; at += 12 + rk_get32(in + at + 8)) {
		if ((int64_t)rk_get64(in + at) != *offset || in[at + 16] != 2)
			give_up("expected a batch that starts at offset", *offset);
		*offset += (int32_t)rk_get32(in + at + 23) + 1;
	}
	if (at == first)
		give_up("no records came at offset", *offset);
	return (int64_t)(at - first);
}

static int
consume(int argc, char **argv)
{
	static uint8_t request[1024];
	int64_t offset[MOST_PARTS], rate = opt(argc, argv, "rate", 0), wanted = opt(argc, argv, "bytes", 1), got = 0;
	int64_t next = INT64_MAX;
	int fd = dial(true);

	buf = request;
	for (int i = 0; i < parts; i++)
		offset[i] = opt(argc, argv, "from", 0);
	start_us = now_us();
	for (int i = 0; got < wanted; i = (i + 1) % parts) {
		got += fetch(fd, i, &offset[i]);
		int64_t early = rate > 0 ? start_us + (int64_t)(1e6 * (double)got / (double)rate) - now_us() : 0;
		if (early > 0)
			usleep((useconds_t)early);
	}
	for (int i = 0; i < parts; i++)
		next = rk_min(next, offset[i]);
	printf("next=%" PRId64 " ", next);
	report(got);
	return 0;
}

int
main(int argc, char **argv)
{
	parts = (int)opt(argc, argv, "parts", 6);
	if (argc >= 4 && place(argv[2]) && strlen(argv[3]) < 250 && parts > 0 && parts <= MOST_PARTS) {
		topic = argv[3];
		prctl(PR_SET_TIMERSLACK, 1000); /* The default of 50 µs would be added to every latency. */
		if (strcmp(argv[1], "produce") == 0)
			return produce(argc, argv);
		if (strcmp(argv[1], "consume") == 0)
			return consume(argc, argv);
	}
	fprintf(stderr, "usage: paced produce|consume HOST:PORT TOPIC [parts=1..256] [key=value]...\n");
	return 2;
}
