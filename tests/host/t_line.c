/* t_line.c - connections over a line that is not plain, as one that encrypts would be.
 *
 * It greets before the node hears of the connection, wants to write before it reads and to read before it writes, and
 * changes every byte. What is above it must not notice. */
#include <sys/uio.h>
#include "src/host/net/slice.h"
#include "tests/host/host_help.h"

enum { ODD = 0x55, JUNK = 3 << 20, BLOCK = (1 << 20) - 7 };

struct odd {
	uint32_t greeted; /* bytes of "hey?" read */
	uint32_t junk;    /* sent, of both heaps */
	uint32_t block;   /* sent since the client's last word */
};
static atomic_int odd_left;

static enum host_step
odd_end(struct host_conn *c, ssize_t n, enum host_step wait)
{
	c->trouble = "odd";
	return n == 0 ? HOST_ENDED : errno == EAGAIN ? wait : HOST_BROKEN;
}

/* Junk up to that many bytes in all: the client is in no hurry to read it. */
static enum host_step
odd_junk(struct host_conn *c, uint32_t upto)
{
	static const char junk[65536];
	struct odd *o = c->line_keeps;

	while (o->junk < upto) {
		ssize_t n = send(c->fd, junk, (size_t)rk_min(sizeof junk, upto - o->junk), MSG_DONTWAIT | MSG_NOSIGNAL);
		if (n < 0)
			return odd_end(c, n, HOST_WAITS_WRITE);
		o->junk += (uint32_t)n;
	}
	return HOST_DONE;
}

static enum host_step
odd_greet(struct host_conn *c)
{
	char word[4];

	if (c->line_keeps == NULL)
		c->line_keeps = rk_new(struct odd);
	for (struct odd *o = c->line_keeps; o->greeted < 4;) {
		ssize_t n = recv(c->fd, word, 4 - o->greeted, MSG_DONTWAIT);
		if (n <= 0)
			return odd_end(c, n, HOST_WAITS_READ);
		o->greeted += (uint32_t)n;
	}
	return odd_junk(c, JUNK);
}

static enum host_step
odd_receive(struct host_conn *c, void *to, uint32_t room, uint32_t *got, bool *more)
{
	enum host_step step = odd_junk(c, 2 * JUNK);
	ssize_t n = step == HOST_DONE ? recv(c->fd, to, room, MSG_DONTWAIT) : -1;

	if (step != HOST_DONE)
		return step;
	if (n <= 0)
		return odd_end(c, n, HOST_WAITS_READ);
	for (ssize_t i = 0; i < n; i++)
		((uint8_t *)to)[i] ^= ODD;
	*got = (uint32_t)n;
	*more = true; /* it asks once more */
	return HOST_DONE;
}

static enum host_step
odd_put(struct host_conn *c, const uint8_t *p, uint32_t len, uint32_t *taken)
{
	struct odd *o = c->line_keeps;
	uint8_t buf[16384], word;

	if (o->block == BLOCK) {
		ssize_t n = recv(c->fd, &word, 1, MSG_DONTWAIT);
		if (n <= 0)
			return odd_end(c, n, HOST_WAITS_READ);
		o->block = 0;
	}
	len = (uint32_t)rk_min(rk_min(len, sizeof buf), BLOCK - o->block);
	for (uint32_t i = 0; i < len; i++)
		buf[i] = p[i] ^ ODD;
	ssize_t n = send(c->fd, buf, len, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (n < 0)
		return odd_end(c, n, HOST_WAITS_WRITE);
	o->block += (uint32_t)n;
	*taken = (uint32_t)n;
	return HOST_DONE;
}

static enum host_step
odd_send(struct host_conn *c, struct iovec *v, int count, bool more, uint32_t *taken)
{
	(void)more;
	ck_assert_int_gt(count, 0);
	return odd_put(c, v->iov_base, (uint32_t)v->iov_len, taken);
}

static enum host_step
odd_file(struct host_conn *c, int fd, uint64_t pos, uint32_t len, uint32_t *taken)
{
	uint8_t buf[16384];
	ssize_t n = pread(fd, buf, (size_t)rk_min(len, sizeof buf), (off_t)pos);

	c->trouble = "it is shorter than it was";
	return n <= 0 ? HOST_NO_FILE : odd_put(c, buf, (uint32_t)n, taken);
}

static void
odd_leave(struct host_conn *c)
{
	rk_mem_put(c->line_keeps);
	odd_left++;
}

static const struct host_line odd_line = { odd_greet, odd_receive, odd_send, odd_file, odd_leave };

/* --- the client's side of it */

static struct { uint32_t got; bool junk; } odd_fd[64]; /* what the client has read since its last word */

static void
odd_dial(int fd)
{
	static char junk[JUNK];

	odd_fd[fd].got = 0;
	odd_fd[fd].junk = true; /* the second heap comes with the first answer */
	send(fd, "he", 2, 0);
	usleep(20000);
	send(fd, "y?", 2, 0);
	usleep(20000);
	recv(fd, junk, JUNK, MSG_WAITALL);
}

static ssize_t
odd_recv(int fd, char *p, size_t len)
{
	static char junk[JUNK];

	if (odd_fd[fd].junk) {
		usleep(20000);
		recv(fd, junk, JUNK, MSG_WAITALL);
		odd_fd[fd].junk = false;
	}
	ssize_t n = recv(fd, p, (size_t)rk_min((int64_t)len, BLOCK - odd_fd[fd].got), 0);
	for (ssize_t i = 0; i < n; i++)
		p[i] ^= ODD;
	odd_fd[fd].got += n > 0 ? (uint32_t)n : 0;
	if (odd_fd[fd].got == BLOCK) {
		send(fd, "k", 1, MSG_NOSIGNAL);
		odd_fd[fd].got = 0;
	}
	return n;
}

static void
all_odd(void)
{
	echoes();
	ranges();
}

START_TEST(another_line_carries_the_same)
{
	line_spoken = &odd_line;
	client_dialled = odd_dial;
	client_recv = odd_recv;
	client_mask = ODD;
	ck_assert_int_eq(serve((struct host_options){ 0 }, all_odd), 0);
	ck_assert_int_eq(opened, gone);
	ck_assert_int_eq(odd_left, gone);
}
END_TEST

/* Who does not greet never becomes the node's, and is let go. */
static void
mute(void)
{
	int fd = dial(port);
	char c;

	ck_assert(!want(fd, &c, 1));
	close(fd);
	ck_assert(within(&odd_left, 1, 1000));
	ck_assert_int_eq(opened + gone, 0);
}

START_TEST(who_does_not_greet_is_let_go)
{
	line_spoken = &odd_line;
	ck_assert_int_eq(serve((struct host_options){ .connect_ms = 300 }, mute), 0);
}
END_TEST

/* --- plain sockets, watched: how much goes through at a time */

static uint32_t most_in, most_out;
static bool shared; /* as if short responses never stopped */

static enum host_step
watched_receive(struct host_conn *c, void *to, uint32_t room, uint32_t *got, bool *more)
{
	most_in = (uint32_t)rk_max(most_in, room);
	if (shared)
		host_of(c->conn.env)->turns.shared_us = INT64_MAX;
	return host_plain.receive(c, to, room, got, more);
}

static enum host_step
watched_send(struct host_conn *c, struct iovec *v, int count, bool more, uint32_t *taken)
{
	uint32_t sum = 0;

	for (int i = 0; i < count; i++)
		sum += (uint32_t)v[i].iov_len;
	most_out = (uint32_t)rk_max(most_out, sum);
	return host_plain.send(c, v, count, more, taken);
}

static enum host_step
watched_file(struct host_conn *c, int fd, uint64_t pos, uint32_t len, uint32_t *taken)
{
	most_out = (uint32_t)rk_max(most_out, len);
	return host_plain.send_file(c, fd, pos, len, taken);
}

static void
a_lot(void)
{
	int fd = dial(port);

	echo(fd, 20 << 20, 7);
	close(fd);
	ranges();
}

static enum host_step
greet_at_once(struct host_conn *c)
{
	(void)c;
	return HOST_DONE;
}

/* Alone, beside short responses, and on a line that greets as TLS does. */
START_TEST(a_long_frame_takes_many_turns)
{
	static struct host_line watched = { .receive = watched_receive, .send = watched_send, .send_file = watched_file };
	static const uint32_t slice[] = { HOST_SLICE_MAX, HOST_TURN, HOST_GIVE };

	most_in = most_out = 0;
	shared = _i == 1;
	watched.greet = _i == 2 ? greet_at_once : NULL;
	line_spoken = &watched;
	ck_assert_int_eq(serve((struct host_options){ 0 }, a_lot), 0);
	ck_assert_uint_eq(most_in, HOST_TURN);
	ck_assert_uint_ge(most_out, slice[_i]);
	ck_assert_uint_le(most_out, slice[_i] + HOST_SMALL); /* a small piece of a file is not cut */
}
END_TEST

/* --- a greeting that takes long */

static uint64_t long_turns;

static enum host_step
slow_greet(struct host_conn *c)
{
	(void)c;
	usleep(80000);
	return HOST_DONE;
}

static enum host_step
receive_later(struct host_conn *c, void *to, uint32_t room, uint32_t *got, bool *more)
{
	const struct host_turns *t = &host_of(c->conn.env)->turns;

	long_turns = t->count[4] + t->count[5] + t->count[HOST_TURN_BOUNDS];
	return host_plain.receive(c, to, room, got, more);
}

START_TEST(a_turn_begins_with_the_greetings)
{
	static const struct host_line slow = { .greet = slow_greet, .receive = receive_later, .send = watched_send,
		.send_file = watched_file };

	line_spoken = &slow;
	ck_assert_int_eq(serve((struct host_options){ 0 }, echoes), 0);
	ck_assert_uint_ge(long_turns, 1);
}
END_TEST

/* --- clients who read for ever, and as fast as they are sent to: what is for them goes nowhere */

static uint64_t sunk, sunk_before; /* in all; when the last request of somebody else came */
static atomic_ullong most_between; /* that, and its answer */

static enum host_step
sink_receive(struct host_conn *c, void *to, uint32_t room, uint32_t *got, bool *more)
{
	enum host_step step = host_plain.receive(c, to, room, got, more);

	if (step == HOST_DONE && ((char *)to)[4] == 'S')
		c->line_keeps = c; /* one of them */
	sunk_before = sunk;
	return step;
}

static enum host_step
sink_send(struct host_conn *c, struct iovec *v, int count, bool more, uint32_t *taken)
{
	if (c->line_keeps == NULL) {
		most_between = rk_max((int64_t)most_between, (int64_t)(sunk - sunk_before));
		return host_plain.send(c, v, count, more, taken);
	}
	*taken = 0;
	for (int i = 0; i < count; i++)
		*taken += (uint32_t)v[i].iov_len;
	sunk += *taken;
	return HOST_DONE;
}

static enum host_step
sink_file(struct host_conn *c, int fd, uint64_t pos, uint32_t len, uint32_t *taken)
{
	(void)c, (void)fd, (void)pos;
	*taken = len;
	sunk += len;
	return HOST_DONE;
}

static void
greedy(void)
{
	enum { MANY = 30 };
	int quick = dial(port), fd[MANY];

	make_file(9 << 20);
	for (int i = 0; i < MANY; i++)
		ask_range(fd[i] = dial(port), 'S', 0, 9 << 20);
	ck_assert(within(&frames, MANY, 5000));
	/* On a busy machine, the long answers may wait for a worker for longer than 200 echoes take. */
	for (int i = 0; i < 200 || (i < 200000 && __atomic_load_n(&sunk, __ATOMIC_RELAXED) <= 20 * HOST_TURN); i++) {
		echo(quick, 100, (uint8_t)i);
		if (i == 20)
			most_between = 0;
	}
	for (int i = 0; i < MANY; i++)
		close(fd[i]);
	close(quick);
}

START_TEST(a_short_answer_passes_long_ones)
{
	static const struct host_line sink = { .receive = sink_receive, .send = sink_send, .send_file = sink_file };

	line_spoken = &sink;
	ck_assert_int_eq(serve((struct host_options){ 0 }, greedy), 0);
	ck_assert_uint_gt(sunk, 20 * HOST_TURN);
	ck_assert_uint_eq(most_between, 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_line");
	TCase *t = tcase_create("host_line");

	tcase_set_timeout(t, 60);
	tcase_add_test(t, another_line_carries_the_same);
	tcase_add_test(t, who_does_not_greet_is_let_go);
	tcase_add_loop_test(t, a_long_frame_takes_many_turns, 0, 3);
	tcase_add_test(t, a_turn_begins_with_the_greetings);
	tcase_add_test(t, a_short_answer_passes_long_ones);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
