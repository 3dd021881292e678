/* t_porter.c - connections that are lent to porters, and called back ten times a second, behave as the others. */
#include "src/host/net/porter.h"
#include "tests/host/host_help.h"

/* --- a plain line that tells who uses it, and may hold up a porter */
static atomic_int by_porters, stuck, said_silent, said_again;
static atomic_bool holding;

static enum host_step
watched(struct host_conn *c, void *to, uint32_t room, uint32_t *got, bool *more)
{
	enum host_step step = host_plain.receive(c, to, room, got, more);

	if (host_of(c->conn.env)->porter == NULL || step != HOST_DONE)
		return step;
	by_porters++;
	if (holding && stuck++ == 0)
		while (holding)
			usleep(1000);
	return step;
}

static void
lent(const char *porters, struct host_options o, void (*client)(void))
{
	static struct host_line line;

	line = host_plain;
	line.receive = watched;
	line_spoken = &line;
	setenv("ROOKERY_THREADS", porters, 1);
	ck_assert_int_eq(serve(o, client), 0);
	ck_assert_int_eq(opened, gone);
}

START_TEST(frames_and_ranges_are_the_same)
{
	lent("2", (struct host_options){ .files_max = _i == 2 ? 16 : 0 }, _i == 0 ? echoes : ranges);
	ck_assert_int_gt(by_porters, 0);
}
END_TEST

static void
echoes_below_the_watermark(void)
{
	int fd = dial(port);
	uint32_t len;

	for (uint8_t i = 0; i < 40; i++) {
		give_frame(fd, "W", 1);
		free(want_frame(fd, &len));
		echo(fd, i % 4 == 0 ? 70000 : 100, i);
		echo(fd, 100, i);
		usleep(i % 2 * 20000); /* spans several returns to the core thread */
	}
	close(fd);
}

START_TEST(a_coalesced_connection_is_served_by_either_thread)
{
	lent(_i == 0 ? "0" : "1", (struct host_options){ 0 }, echoes_below_the_watermark);
	ck_assert_int_eq(frames, 120);
}
END_TEST

enum { MANY = 500 };
static int last_words;

static void
pipelines(void)
{
	int fd = dial(port);
	uint8_t q[5] = { 'E' };
	uint32_t len;

	for (uint32_t i = 0; i < MANY; i++) {
		rk_put32(q + 1, i);
		give_frame(fd, q, sizeof q);
	}
	if (last_words == 0)
		shutdown(fd, SHUT_WR);
	else
		give(fd, "\x7f\xff\xff\xff", 4);
	for (uint32_t i = 0; i < MANY; i++) {
		uint8_t *got = want_frame(fd, &len);
		ck_assert_uint_eq(rk_get32(got + 1), i);
		free(got);
	}
	ck_assert(!want(fd, q, 1));
	close(fd);
}

START_TEST(what_came_before_an_end_or_a_wrong_size_is_answered_in_order)
{
	last_words = _i;
	lent("1", (struct host_options){ 0 }, pipelines);
}
END_TEST

static void
reads_late(void)
{
	int fd = dial(port), deaf = dial(port);

	make_file(24 << 20);
	for (int i = 0; i < 2; i++) { /* cold, then warm */
		ask_range(fd, 'F', 1, 23 << 20);
		usleep(300000);
		check_range(fd, 1, 23 << 20);
	}
	ask_range(deaf, 'F', 0, 23 << 20); /* the server ends in the middle of that */
	ck_assert(within(&frames, 3, 10000));
}

START_TEST(an_answer_goes_on_where_the_porter_was)
{
	lent("1", (struct host_options){ 0 }, reads_late);
}
END_TEST

static void
floods(void)
{
	static uint8_t frame[65536];
	int fd = dial(port);
	size_t given = 0;

	give_frame(fd, "H", 1);
	rk_put32(frame, sizeof frame - 4);
	for (int rests = 0; rests < 300 && given < 256 << 20;) {
		ssize_t n = send(fd, frame + given % sizeof frame, sizeof frame - given % sizeof frame, MSG_DONTWAIT);
		given += n > 0 ? (size_t)n : 0;
		rests += n < 0 && usleep(1000) == 0;
	}
	ck_assert_uint_lt(given, 48 << 20); /* nearly all of it is in the kernel's buffers */
	ck_assert(within(&frames, 1, 10000));
	close(fd);
}

START_TEST(a_porter_reads_only_so_far_ahead)
{
	lent("1", (struct host_options){ 0 }, floods);
	ck_assert_int_eq(frames, 1);
}
END_TEST

static void
hear(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	said_silent += strstr(line, "network-1 has not responded") != NULL;
	said_again += strstr(line, "network-1 is responding again") != NULL;
}

static void
one_is_held(void)
{
	int fd = dial(port), other = dial(port);
	uint32_t len, asked = 0;

	for (holding = true; stuck == 0; asked++, usleep(1000))
		give_frame(fd, "E", 1);
	ck_assert(within(&said_silent, 1, 15000));
	for (int i = 0; i < 100; i++)
		echo(other, 100, (uint8_t)i);
	holding = false;
	while (asked-- > 0)
		free(want_frame(fd, &len));
	for (int i = 0; i < 1000 && said_again == 0; i++, usleep(10000))
		echo(fd, 100, 0);
	ck_assert_int_eq(said_again, 1);
}

START_TEST(one_that_does_not_answer_is_named_and_gets_no_others)
{
	rk_say_to(hear, NULL, RK_INFO);
	lent("1", (struct host_options){ 0 }, one_is_held);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_porter");
	TCase *t = tcase_create("host_porter");

	tcase_set_timeout(t, 60);
	tcase_add_loop_test(t, frames_and_ranges_are_the_same, 0, 3);
	tcase_add_loop_test(t, what_came_before_an_end_or_a_wrong_size_is_answered_in_order, 0, 2);
	tcase_add_loop_test(t, a_coalesced_connection_is_served_by_either_thread, 0, 2);
	tcase_add_test(t, an_answer_goes_on_where_the_porter_was);
	tcase_add_test(t, a_porter_reads_only_so_far_ahead);
	tcase_add_test(t, one_that_does_not_answer_is_named_and_gets_no_others);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
