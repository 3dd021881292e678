/* share.c - the members of a share group and their producer, in one thread: too light to be what is measured.
 *
 *	share drain  HOST:PORT NAME pid=N partitions=4 members=8 records=200000 alone=0
 *		fills the topic with 1 KiB records in batches of 16 KiB; the members take them, 500 at a time, and accept
 *		each by an entry of its own in their next fetch; with alone=1 by a request of its own
 *	share steady HOST:PORT NAME pid=N partitions=10 members=1000 rate=1000 warm=5 seconds=20
 *		the members wait for records, of which so many a second come, each in a request of its own (acks=all)
 *
 * Topic and group are both called NAME; the group begins at the earliest offset. A member is what Java's is: one
 * connection for heartbeats, one for fetches that wait 500 ms. One line of key=value pairs on stdout: the records whose
 * acknowledgement was answered, the CPU time of the server's process pid meanwhile, and in steady the times from the
 * sending of a record to its delivery. An error, or a record that comes twice, ends the program. */
#include "base/mem.h"
#include "protocol/batch.h"
#include "protocol/gen/share_acknowledge.h"
#include "protocol/gen/share_fetch.h"
#include "protocol/gen/share_group_heartbeat.h"
#include "tests/bench/records.h"

enum { RECORD = 1024, MOST = 500, WAIT_MS = 500, PARTS_MAX = 64, ACCEPT = 1, AHEAD = 16 };
enum { LONG = 120000000 }; /* µs: nothing takes that long */

struct conn {
	int fd;
	int16_t key; /* of what is under way; -1: nothing */
	uint8_t *in;
	uint32_t have, size;
};
struct place {
	int32_t partition;
	int64_t offset;
};
struct member {
	struct conn beats, fetches;
	char id[24];
	int32_t epoch, session;
	int64_t beat_us;
	uint64_t assigned, in_session; /* a bit a partition */
	struct place *held;            /* partition by partition */
	uint32_t helds, held_cap, told, telling;
};

static struct member *member;
static struct conn producer;
static int members, partitions, ep;
static bool alone, fetching, timing;
static const char *name;
static struct rk_uuid topic;
static struct rk_arena arena;
static int64_t sent, written, accepted;
static int8_t accept_type = ACCEPT;

static void
stop(const char *what, int64_t n)
{
	fprintf(stderr, "share: %s: %" PRId64 "\n", what, n);
	exit(1);
}

static void
open_conn(struct conn *c, uint32_t number)
{
	struct epoll_event e = {.events = EPOLLIN, .data.u32 = number};

	*c = (struct conn){.fd = dial(true), .key = -1, .in = malloc(4096), .size = 4096};
	epoll_ctl(ep, EPOLL_CTL_ADD, c->fd, &e);
}

/* Every request here is of the newest version, which is a flexible one. */
static void
ask(struct conn *c, int16_t key, const void *req)
{
	struct rk_out out;

	rk_out_init(&out, &arena);
	kp_write(kp_api(key)->req, kp_api(key)->stable_max, req, &out);
	head(key, kp_api(key)->stable_max);
	p8(0);
	for (uint32_t i = 0; i < out.count; len += out.piece[i++].len)
		memcpy(buf + len, out.piece[i].u.mem, out.piece[i].len);
	end();
	c->key = key;
	if (!send_all(c->fd, buf, len))
		fail("send");
}

static void
answer(struct conn *c, void *res)
{
	const struct kp_api *api = kp_api(c->key);

	if (kp_read(api->res, api->stable_max, c->in + 9, rk_get32(c->in) - 5, &arena, res, NULL) != RK_OK)
		stop("an answer cannot be read, of key", c->key);
	c->key = -1;
}

/* --- members */

static void
beat(struct member *m)
{
	struct rk_str it = rk_str_of(name);
	struct kp_share_group_heartbeat_req req = {it, rk_str_of(m->id), m->epoch, RK_STR_NULL, {&it, m->epoch ? -1 : 1}};

	ask(&m->beats, KP_SHARE_GROUP_HEARTBEAT, &req);
}

static void
heard_beat(struct member *m)
{
	struct kp_share_group_heartbeat_res res;

	answer(&m->beats, &res);
	m->beat_us = now_us() + 300000; /* until the group is there */
	if (res.error_code >= 14 && res.error_code <= 16 && !fetching)
		return;
	if (res.error_code != 0)
		stop("ShareGroupHeartbeat", res.error_code);
	m->epoch = res.member_epoch;
	if (fetching)
		m->beat_us = now_us() + res.heartbeat_interval_ms * 1000ll;
	if (res.assignment == NULL)
		return;
	m->assigned = 0;
	for (int32_t t = 0; t < res.assignment->topic_partitions.len; t++) {
		topic = res.assignment->topic_partitions.at[t].topic_id;
		for (int32_t i = 0; i < res.assignment->topic_partitions.at[t].partitions.len; i++)
			m->assigned |= 1ull << res.assignment->topic_partitions.at[t].partitions.at[i];
	}
}

static void
acknowledge(struct member *m)
{
	const struct place *at = &m->held[m->told];
	struct kp_share_acknowledge_req_topics_partitions_acknowledgement_batches one = {
	    at->offset, at->offset, {&accept_type, 1}};
	struct kp_share_acknowledge_req_topics_partitions p = {at->partition, {&one, 1}};
	struct kp_share_acknowledge_req_topics t = {topic, {&p, 1}};
	struct kp_share_acknowledge_req req = {rk_str_of(name), rk_str_of(m->id), m->session++, false, {&t, 1}};

	m->telling = 1;
	ask(&m->fetches, KP_SHARE_ACKNOWLEDGE, &req);
}

static void
fetch(struct member *m)
{
	struct kp_share_fetch_req_topics_partitions part[PARTS_MAX], *p = part;
	struct kp_share_fetch_req_topics_partitions_acknowledgement_batches *ack =
	    rk_arena_get(&arena, m->helds, sizeof *ack);
	struct kp_share_fetch_req_topics t = {topic, {part, 0}};
	struct kp_share_fetch_req req = {rk_str_of(name), rk_str_of(m->id), m->session++, WAIT_MS, 1, 50 << 20, MOST, MOST,
	    .topics = {&t, 1}};
	uint64_t missing = m->assigned & ~m->in_session;

	for (uint32_t i = m->told; i < m->helds; i++) {
		if (i == m->told || m->held[i].partition != p->partition_index)
			*(p = &part[t.partitions.len++]) = (__typeof__(*p)){m->held[i].partition, {ack + i, 0}};
		ack[i] = (__typeof__(*ack)){m->held[i].offset, m->held[i].offset, {&accept_type, 1}};
		p->acknowledgement_batches.len++;
	}
	for (int32_t i = 0; i < partitions; i++)
		if (missing >> i & 1)
			part[t.partitions.len++] = (__typeof__(*p)){.partition_index = i};
	m->in_session |= missing;
	m->telling = m->helds - m->told;
	req.topics.len = t.partitions.len > 0;
	ask(&m->fetches, KP_SHARE_FETCH, &req);
}

static void
take(struct member *m, const struct kp_share_fetch_res_responses_partitions *p)
{
	const uint8_t *b = p->records.at, *last = b + rk_max(p->records.len, 0);
	int64_t now = now_us();

	if (p->error_code != 0 || p->acknowledge_error_code != 0)
		stop("ShareFetch, of a partition", p->error_code != 0 ? p->error_code : p->acknowledge_error_code);
	for (int32_t i = 0; i < p->acquired_records.len; i++) {
		if (p->acquired_records.at[i].delivery_count != 1)
			stop("a record comes again", p->acquired_records.at[i].first_offset);
		for (int64_t o = p->acquired_records.at[i].first_offset; o <= p->acquired_records.at[i].last_offset; o++) {
			*(struct place *)rk_mem_room((void **)&m->held, m->helds, &m->held_cap, sizeof *m->held) =
			    (struct place){p->partition_index, o};
			m->helds++;
			while (timing && last - b > KP_BATCH_HEAD && kp_batch_base(b) < o)
				b += kp_batch_bytes(b);
			if (timing && (last - b <= KP_BATCH_HEAD || last - b < kp_batch_bytes(b)))
				stop("an acquired record is not in the answer", o);
			if (timing)
				took(now - (int64_t)rk_get64(b + kp_batch_bytes(b) - 9));
		}
	}
}

static void
heard_records(struct member *m)
{
	struct kp_share_acknowledge_res said;
	struct kp_share_fetch_res res;

	accepted += m->telling;
	m->told += m->telling;
	if (m->fetches.key == KP_SHARE_ACKNOWLEDGE) {
		answer(&m->fetches, &said);
		if (said.error_code != 0 || said.responses.at[0].partitions.at[0].error_code != 0)
			stop("ShareAcknowledge", said.error_code ?: said.responses.at[0].partitions.at[0].error_code);
	} else {
		answer(&m->fetches, &res);
		if (res.error_code != 0)
			stop("ShareFetch", res.error_code);
		m->helds = m->told = 0;
		for (int32_t t = 0; t < res.responses.len; t++)
			for (int32_t i = 0; i < res.responses.at[t].partitions.len; i++)
				take(m, &res.responses.at[t].partitions.at[i]);
	}
	if (alone && m->told < m->helds)
		acknowledge(m);
	else
		fetch(m);
}

/* --- the producer */

/* The last eight bytes of the last value are the time. */
static void
produce(uint8_t *batch, size_t bytes)
{
	uint8_t *ours = buf, *frame;
	size_t size;

	rk_put64(batch + bytes - 9, (uint64_t)now_us());
	kp_batch_seal(batch, bytes);
	frame = make_produce(name, (int)(sent++ % partitions), -1, batch, bytes, &size);
	if (!send_all(producer.fd, frame, size))
		fail("send");
	free(frame);
	buf = ours;
}

static void
heard_written(void)
{
	int error = (int16_t)rk_get16(producer.in + 8 + 4 + 2 + strlen(name) + 4 + 4);

	if (error != 0)
		stop("Produce", error);
	written++;
}

/* --- the loop */

static void
read_from(uint32_t number)
{
	struct member *m = number / 2 < (uint32_t)members ? &member[number / 2] : NULL;
	struct conn *c = m == NULL ? &producer : number % 2 ? &m->fetches : &m->beats;
	ssize_t k = recv(c->fd, c->in + c->have, c->size - c->have, MSG_DONTWAIT);

	if (k <= 0 && (k == 0 || errno != EAGAIN))
		fail("the server closed a connection");
	for (c->have += (uint32_t)rk_max(k, 0); c->have >= 4;) {
		uint32_t want = rk_get32(c->in) + 4;
		if (want > c->size && (c->in = realloc(c->in, c->size = want)) == NULL)
			fail("memory");
		if (c->have < want)
			break;
		if (m == NULL)
			heard_written();
		else
			(number % 2 ? heard_records : heard_beat)(m);
		memmove(c->in, c->in + want, c->have -= want);
		rk_arena_reset(&arena);
	}
}

/* Heartbeats that are due, and the answers that come within so long. */
static void
turn(int64_t us)
{
	static int64_t look_us, heard_us;
	struct timespec t = {0, rk_max(rk_min(us, 10000), 0) * 1000};
	struct epoll_event ev[256];
	int64_t now = now_us();

	for (int i = 0; i < members && now >= look_us; i++)
		if (member[i].beats.key < 0 && member[i].beat_us <= now)
			beat(&member[i]);
	look_us = now >= look_us ? now + 10000 : look_us;
	int n = epoll_pwait2(ep, ev, 256, &t, NULL);
	heard_us = n > 0 || heard_us == 0 ? now : heard_us;
	if (now - heard_us > LONG)
		stop("no answer within s", LONG / 1000000);
	for (int k = 0; k < n; k++)
		read_from(ev[k].data.u32);
}

/* Until all have partitions in one epoch. */
static void
form(void)
{
	int64_t began = now_us();

	for (int i = 0; i < members;) {
		if (now_us() - began > LONG)
			stop("the group does not settle within s", LONG / 1000000);
		turn(10000);
		for (i = 0; i < members && member[i].assigned != 0 && member[i].epoch == member[0].epoch;)
			i++;
	}
}

/* Heartbeats are spread over their interval from here on, and so many members' fetches over theirs. */
static void
begin(bool spread)
{
	int64_t began = now_us();

	fetching = true;
	for (int i = 0; i < members; i++) {
		member[i].beat_us = began + 5000000ll * i / members;
		fetch(&member[i]);
		while (spread && now_us() < began + WAIT_MS * 1000ll * i / members)
			turn(200);
	}
}

static double
cpu_ms(clockid_t clock)
{
	struct timespec t;

	if (clock_gettime(clock, &t) != 0)
		fail("the server's clock");
	return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static void
flow(int64_t rate, int64_t seconds)
{
	static uint8_t batch[2 * RECORD];
	size_t bytes = make_batch(batch, RECORD, RECORD);
	int64_t began = now_us(), before = sent;

	for (int64_t now = began; now < began + seconds * 1000000; now = now_us()) {
		int64_t next = rate == 0 ? INT64_MAX : began + (sent - before) * 1000000 / rate;
		if (next <= now)
			produce(batch, bytes);
		turn(next - now);
	}
}

static int64_t
fill(int64_t records)
{
	static uint8_t batch[20 * RECORD];
	size_t bytes = make_batch(batch, 16 * RECORD, RECORD);

	while (written * kp_batch_count(batch) < records || written < sent) {
		while (sent - written < AHEAD && sent * kp_batch_count(batch) < records)
			produce(batch, bytes);
		turn(10000);
	}
	return written * kp_batch_count(batch);
}

int
main(int argc, char **argv)
{
	bool drains = argc > 1 && strcmp(argv[1], "drain") == 0;
	clockid_t clock;

	if (argc < 4 || !place(argv[2]) || strlen(name = argv[3]) > 60 || (!drains && strcmp(argv[1], "steady") != 0)
	    || (partitions = (int)opt(argc, argv, "partitions", drains ? 4 : 10)) < 1 || partitions > PARTS_MAX
	    || (members = (int)opt(argc, argv, "members", drains ? 8 : 1000)) < 1
	    || clock_getcpuclockid((pid_t)opt(argc, argv, "pid", -1), &clock) != 0) {
		fprintf(stderr, "usage: share drain|steady HOST:PORT NAME pid=SERVER [key=value]...\n");
		return 2;
	}
	alone = opt(argc, argv, "alone", 0) != 0;
	buf = malloc(1 << 20);
	sample = malloc(SAMPLES * sizeof *sample);
	member = calloc((size_t)members, sizeof *member);
	ep = epoll_create1(0);
	rk_arena_init(&arena, 64 << 20);
	for (int i = 0; i < members; i++) {
		snprintf(member[i].id, sizeof member[i].id, "member-%d", i);
		open_conn(&member[i].beats, 2 * (uint32_t)i);
		open_conn(&member[i].fetches, 2 * (uint32_t)i + 1);
	}
	open_conn(&producer, 2 * (uint32_t)members);
	int64_t rate = opt(argc, argv, "rate", 1000), all = drains ? fill(opt(argc, argv, "records", 200000)) : 0;
	form();
	if (!drains) {
		begin(true);
		flow(rate, opt(argc, argv, "warm", 5));
		timing = true;
	}
	int64_t began = now_us(), before = accepted;
	double cpu = cpu_ms(clock), own = cpu_ms(CLOCK_PROCESS_CPUTIME_ID);
	if (drains)
		for (begin(false); accepted < all;)
			turn(10000);
	else
		flow(rate, opt(argc, argv, "seconds", 20));
	printf("records=%" PRId64 " ms=%.3f server_ms=%.3f client_ms=%.3f", accepted - before,
	    (double)(now_us() - began) / 1000, cpu_ms(clock) - cpu, cpu_ms(CLOCK_PROCESS_CPUTIME_ID) - own);
	for (began = now_us(); !drains && accepted < sent; turn(10000))
		if (now_us() - began > LONG)
			stop("records are not delivered", sent - accepted);
	qsort(sample, samples, sizeof *sample, by_value);
	printf(" p50_us=%u p99_us=%u\n", percentile(0.5), percentile(0.99));
	return 0;
}
