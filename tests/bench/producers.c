/* producers.c - idempotent acks=all producers that offer a rate, whatever the server does.
 *
 *	producers run HOST:PORT TOPIC conns=32 parts=1 skewed=1 smallest=1024 largest=16384 request=1000000 tick_ms=1000
 *
 * Records arrive at each producer as a Poisson process. Their sizes are log-uniform, and their partitions are
 * uniform or, if skewed, chosen in proportion to 1/rank. A producer does not linger, and has up to five requests in
 * flight. Records that had to wait share a request of up to `request` bytes, with one batch for each partition.
 *
 * Each line on standard input sets the total rate in bytes a second, and drops the unsent records. At the end of
 * the input, the program waits for its responses and exits. An error from the server ends it with status 1.
 *
 * Each tick prints one line: the acknowledged bytes, the age of the oldest unacknowledged record, and a histogram
 * of LATENCY:RECORDS pairs. Times are microseconds since a record's arrival, so a stall counts for every record
 * that it delays. */
#include <math.h>
#include <sys/prctl.h>
#include "tests/bench/records.h"

enum { IN_FLIGHT = 5, RECORDS_MAX = 1024, REQUEST_MAX = 1000000, BUCKETS = 2200, BUCKETS_PER_E = 100 };
enum { RECORD_OVERHEAD = 16, PARTITION_RESPONSE = 30 };

struct record {
	int64_t arrival_us;
	int32_t partition, size;
};

struct request {
	int count;
	int64_t oldest_us;
	struct record records[RECORDS_MAX];
};

struct producer {
	int fd;
	bool blocked; /* the socket is full */
	int64_t id, sent, acknowledged;
	int32_t *sequences;
	struct record next; /* later ones are drawn on demand, so a backlog takes no memory */
	struct request requests[IN_FLIGHT];
	size_t out_pos, out_len, in_len;
	uint8_t in[RECORDS_MAX * PARTITION_RESPONSE + 512], out[REQUEST_MAX + RECORDS_MAX * (8 + HEAD) + 512];
};

static const char *topic;
static struct producer *producers;
static int conns, parts, epoll_fd;
static int64_t smallest, largest, request_bytes, acknowledged_bytes;
static double *cumulative_weight, mean_gap_us;
static uint32_t histogram[BUCKETS];
static uint8_t payload[REQUEST_MAX];

static void
give_up(const char *request, int error)
{
	fprintf(stderr, "producers: %s failed with error %d\n", request, error);
	exit(1);
}

static void *
allocate(int count, size_t size)
{
	void *p = calloc((size_t)count, size);

	if (p == NULL)
		fail("calloc");
	return p;
}

static struct record
draw_record(int64_t after_us)
{
	double weight = drand48() * cumulative_weight[parts - 1];
	int low = 0;

	for (int high = parts - 1; low < high;) {
		int middle = (low + high) / 2;
		if (cumulative_weight[middle] < weight)
			low = middle + 1;
		else
			high = middle;
	}
	return (struct record){ .partition = low,
		.arrival_us = mean_gap_us > 0 ? after_us + llround(-log(1 - drand48()) * mean_gap_us) : INT64_MAX,
		.size = (int32_t)((double)smallest * pow((double)largest / (double)smallest, drand48())) };
}

static void
set_rate(double rate)
{
	double low = (double)smallest, high = (double)largest, mean_size = low < high ? (high - low) / log(high / low) : low;

	mean_gap_us = rate > 0 ? 1e6 * conns * mean_size / rate : 0;
	for (int i = 0; i < conns; i++)
		producers[i].next = draw_record(now_us());
}

static void
put_batch(struct producer *p, const struct record *records, int count)
{
	int32_t *sequence = &p->sequences[records->partition];
	uint8_t *batch = buf + len + 8;
	size_t size = HEAD;

	for (int i = 0; i < count; i++) {
		size += begin_record(batch + size, i, (size_t)records[i].size);
		memcpy(batch + size, payload, (size_t)records[i].size);
		size += (size_t)records[i].size;
		batch[size++] = 0;
	}
	seal_batch(batch, size, count, p->id, *sequence);
	*sequence += count;
	p32(records->partition);
	p32((int64_t)size);
	len += size;
}

static int
by_partition(const void *a, const void *b)
{
	return ((const struct record *)a)->partition - ((const struct record *)b)->partition;
}

static void
build_request(struct producer *p, int64_t now)
{
	struct request *r = &p->requests[p->sent++ % IN_FLIGHT];
	int64_t room = request_bytes;
	uint32_t batches = 0;

	r->count = 0;
	r->oldest_us = p->next.arrival_us;
	do {
		room -= p->next.size + RECORD_OVERHEAD;
		r->records[r->count++] = p->next;
		p->next = draw_record(p->next.arrival_us);
	} while (p->next.arrival_us <= now && r->count < RECORDS_MAX && p->next.size + RECORD_OVERHEAD <= room);
	qsort(r->records, (size_t)r->count, sizeof *r->records, by_partition);
	buf = p->out;
	head(0, 7);
	p16(-1);
	p16(-1);
	p32(300000);
	p32(1);
	ps(topic);
	uint8_t *batch_count = buf + len;
	p32(0);
	for (int first = 0, i = 1; i <= r->count; i++) {
		if (i == r->count || r->records[i].partition != r->records[first].partition) {
			put_batch(p, r->records + first, i - first);
			batches++;
			first = i;
		}
	}
	rk_put32(batch_count, batches);
	end();
	p->out_pos = 0;
	p->out_len = len;
}

static void
watch(int operation, int fd, uint32_t events, struct producer *p)
{
	if (epoll_ctl(epoll_fd, operation, fd, &(struct epoll_event){ .events = events, .data.ptr = p }) != 0)
		fail("epoll_ctl");
}

static void
flush(struct producer *p)
{
	ssize_t n = send(p->fd, p->out + p->out_pos, p->out_len - p->out_pos, MSG_NOSIGNAL | MSG_DONTWAIT);

	if (n < 0 && errno != EAGAIN)
		fail("send");
	p->out_pos += (size_t)rk_max(n, 0);
	if (p->blocked != (p->out_pos < p->out_len)) {
		p->blocked = !p->blocked;
		watch(EPOLL_CTL_MOD, p->fd, EPOLLIN | (p->blocked ? EPOLLOUT : 0), p);
	}
}

/* Returns when the producer will send next, unless it waits for its socket. */
static int64_t
send_arrived(struct producer *p, int64_t now)
{
	while (!p->blocked && p->sent - p->acknowledged < IN_FLIGHT) {
		if (p->next.arrival_us > now)
			return p->next.arrival_us;
		build_request(p, now);
		flush(p);
	}
	return INT64_MAX;
}

static void
acknowledge(const struct request *r, const uint8_t *response, size_t size)
{
	int64_t now = now_us();

	for (size_t at = 4 + 4 + 2 + strlen(topic) + 4; at + PARTITION_RESPONSE <= size; at += PARTITION_RESPONSE)
		if (rk_get16(response + at + 4) != 0)
			give_up("Produce", (int16_t)rk_get16(response + at + 4));
	for (int i = 0; i < r->count; i++) {
		int64_t bucket = llround(BUCKETS_PER_E * log1p((double)(now - r->records[i].arrival_us)));
		histogram[rk_min(bucket, BUCKETS - 1)]++;
		acknowledged_bytes += r->records[i].size;
	}
}

static void
receive(struct producer *p)
{
	ssize_t n = recv(p->fd, p->in + p->in_len, sizeof p->in - p->in_len, 0);
	size_t at = 0;

	if (n <= 0)
		fail("the server closed a connection");
	p->in_len += (size_t)n;
	for (; p->in_len - at >= 4 && p->in_len - at - 4 >= rk_get32(p->in + at); at += 4 + rk_get32(p->in + at))
		acknowledge(&p->requests[p->acknowledged++ % IN_FLIGHT], p->in + at + 4, rk_get32(p->in + at));
	p->in_len -= at;
	memmove(p->in, p->in + at, p->in_len);
}

/* The arrival of the oldest unacknowledged record. INT64_MAX: there is none, and none will come. */
static int64_t
oldest_us(void)
{
	int64_t oldest = INT64_MAX;

	for (struct producer *p = producers; p < producers + conns; p++)
		oldest = rk_min(oldest,
		    p->acknowledged < p->sent ? p->requests[p->acknowledged % IN_FLIGHT].oldest_us : p->next.arrival_us);
	return oldest;
}

static void
report(void)
{
	printf("%" PRId64 " %" PRId64, acknowledged_bytes, (int64_t)rk_max(0, now_us() - oldest_us()));
	for (int i = 0; i < BUCKETS; i++)
		if (histogram[i] > 0)
			printf(" %.1f:%u", expm1((double)i / BUCKETS_PER_E), histogram[i]);
	printf("\n");
	fflush(stdout);
	memset(histogram, 0, sizeof histogram);
	acknowledged_bytes = 0;
}

/* False at the end of the input. */
static bool
read_rate(void)
{
	char line[64];
	bool more = fgets(line, sizeof line, stdin) != NULL;

	set_rate(more ? atof(line) : 0);
	if (!more)
		watch(EPOLL_CTL_DEL, STDIN_FILENO, 0, NULL);
	return more;
}

static void
run(int64_t tick_us)
{
	struct epoll_event events[64];
	bool more = read_rate();

	for (int64_t tick = now_us() + tick_us; more || oldest_us() < INT64_MAX;) {
		int64_t now = now_us(), wake = tick;
		if (now >= tick) {
			report();
			tick += tick_us;
		}
		for (int i = 0; i < conns; i++) {
			int64_t next = send_arrived(&producers[i], now);
			wake = rk_min(wake, next);
		}
		int64_t wait = rk_max(0, wake - now_us());
		int n = epoll_pwait2(epoll_fd, events, 64, &(struct timespec){ wait / 1000000, wait % 1000000 * 1000 }, NULL);
		if (n < 0 && errno != EINTR)
			fail("epoll_pwait2");
		for (int i = 0; i < n; i++) {
			if (events[i].data.ptr == NULL)
				more = read_rate();
			else if (events[i].events == EPOLLOUT)
				flush(events[i].data.ptr);
			else
				receive(events[i].data.ptr);
		}
	}
}

/* A broker that has just started has no block of producer IDs yet. */
static void
connect_producer(struct producer *p)
{
	uint8_t response[24];

	p->fd = dial(true);
	p->sequences = allocate(parts, sizeof *p->sequences);
	buf = p->out;
	head(22, 1);
	p16(-1);
	p32(60000);
	end();
	for (int tries = 0;; tries++, usleep(20000)) {
		if (!send_all(p->fd, buf, len) || !read_all(p->fd, response, sizeof response))
			fail("InitProducerId");
		if (rk_get16(response + 12) == 0)
			break;
		if (tries == 1500)
			give_up("InitProducerId", (int16_t)rk_get16(response + 12));
	}
	p->id = (int64_t)rk_get64(response + 14);
	watch(EPOLL_CTL_ADD, p->fd, EPOLLIN, p);
}

int
main(int argc, char **argv)
{
	int64_t tick_ms = opt(argc, argv, "tick_ms", 1000), skewed = opt(argc, argv, "skewed", 1);

	conns = (int)opt(argc, argv, "conns", 32);
	parts = (int)opt(argc, argv, "parts", 1);
	smallest = opt(argc, argv, "smallest", 1024);
	largest = opt(argc, argv, "largest", 16384);
	request_bytes = opt(argc, argv, "request", REQUEST_MAX);
	if (argc < 4 || !place(argv[2]) || strlen(argv[3]) > 249 || conns < 1 || parts < 1 || tick_ms < 1 || smallest < 1
	    || largest < smallest || largest > REQUEST_MAX || request_bytes > REQUEST_MAX) {
		fprintf(stderr, "usage: producers run HOST:PORT TOPIC [key=value]...; sizes are 1 to %d bytes\n", REQUEST_MAX);
		return 2;
	}
	topic = argv[3];
	for (int i = 0; i < largest; i++)
		payload[i] = (uint8_t)lrand48();
	cumulative_weight = allocate(parts, sizeof *cumulative_weight);
	for (int i = 0; i < parts; i++)
		cumulative_weight[i] = (i > 0 ? cumulative_weight[i - 1] : 0) + (skewed ? 1.0 / (i + 1) : 1);
	epoll_fd = epoll_create1(0);
	producers = allocate(conns, sizeof *producers);
	for (int i = 0; i < conns; i++)
		connect_producer(&producers[i]);
	setvbuf(stdin, NULL, _IONBF, 0); /* epoll cannot see buffered lines. */
	watch(EPOLL_CTL_ADD, STDIN_FILENO, EPOLLIN, NULL);
	prctl(PR_SET_TIMERSLACK, 100000); /* Arrivals share wake-ups, which adds up to 0.1 ms to a latency. */
	run(tick_ms * 1000);
	return 0;
}
