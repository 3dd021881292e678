/* t_gate.c - claims about how many connections may be open and how fast they may come: for a broker, its listeners and
 * the addresses of clients. */
#include "tests/host/host_help.h"

/* --- rates, as arithmetic */

static const struct quota_span kafkas = { .count = 11, .window_ms = 1000 };

static struct host_pace *
pace(struct quota_span s)
{
	return calloc(1, host_pace_size(s));
}

START_TEST(a_burst_after_silence_is_let_through)
{
	struct host_pace *p = pace(kafkas);

	for (int i = 0; i < 10; i++)
		ck_assert_int_eq(host_pace_come(p, kafkas, 1, true, 5000), 0);
	ck_assert_int_eq(host_pace_come(p, kafkas, 1, true, 5000), 1000); /* 11 in 10 s */
	ck_assert_int_eq(host_pace_come(p, kafkas, 1.1, true, 5000), 0);  /* which did not count */
	ck_assert_int_eq(host_pace_come(p, kafkas, 1, true, 5000 + 10000), 1000);
	ck_assert_int_eq(host_pace_come(p, kafkas, 1, true, 5000 + 11000), 0);
	free(p);
}
END_TEST

START_TEST(who_is_a_little_too_fast_waits_a_little)
{
	struct host_pace *p = pace(kafkas);

	for (int i = 0; i < 1000; i++)
		ck_assert_int_eq(host_pace_come(p, kafkas, 100, false, 0), 0);
	ck_assert_int_eq(host_pace_come(p, kafkas, 100, false, 0), 10);
	ck_assert_int_eq(host_pace_come(p, kafkas, 0, false, 0), 1000);
	free(p);
}
END_TEST

/* Somebody who never rests but when told to; every other one is refused then. */
START_TEST(over_any_half_minute_the_rate_is_kept)
{
	static const struct { int32_t num, seconds; double most; } try[] = { { 11, 1, 7 }, { 11, 1, 500 }, { 2, 1, 20 },
		{ 3, 5, 3 } };

	for (uint32_t i = 0; i < 2 * rk_countof(try); i++) {
		struct quota_span w = host_windows_of(try[i / 2].num, try[i / 2].seconds);
		struct host_pace *p = pace(w);
		double most = try[i / 2].most, n[7] = { 0 };
		for (int64_t now = 1, wait; now < 30000 * (int64_t)rk_countof(n); now += rk_max(1, wait)) {
			wait = host_pace_come(p, w, most, i % 2, now);
			n[now / 30000] += wait == 0 || i % 2 == 0;
		}
		for (uint32_t k = 1; k < rk_countof(n); k++)
			ck_assert_msg(n[k] > 30 * most * 0.95 && n[k] < 30 * most * 1.05, "%u: %g instead of %g", i, n[k] / 30, most);
		free(p);
	}
}
END_TEST

/* --- a world without sockets */

static struct host_world *w;

static void
start(void)
{
	w = calloc(1, sizeof *w);
	w->now_ms = 1000;
	rk_list_init(&w->idle);
	rk_list_init(&w->dead);
	host_gate_open(w);
	host_rates_new(w);
}

static void
stop(void)
{
	host_rates_free(w);
	host_gate_free(w);
	free(w);
}

static void
tell(const char *host, double rate)
{
	w->rates->told.rate(&w->rates->told, host == NULL ? RK_STR_NULL : rk_str_of(host), rate);
}

/* How many of 100 at once are welcome. */
static int
welcome(const char *ip)
{
	int n = 0;

	for (int i = 0; i < 100; i++)
		n += host_rates_come(w, HOST_BROKER, rk_str_of(ip)) == 0;
	return n;
}

START_TEST(an_address_has_its_own_limit_or_the_default)
{
	ck_assert_int_eq(welcome("10.0.0.1"), 100);
	ck_assert_uint_eq(w->rates->seen.count, 0); /* who has no limit is not remembered */
	tell(NULL, 1);
	tell("10.0.0.2", 3);
	tell("[0:0::1]", 2);
	tell("::ffff:10.0.0.3", 4);
	ck_assert_int_eq(welcome("10.0.0.1"), 10);
	ck_assert_int_eq(welcome("10.0.0.2"), 30);
	ck_assert_int_eq(welcome("::1"), 20);
	ck_assert_int_eq(welcome("10.0.0.3"), 40);
	ck_assert_int_eq(host_rates_come(w, HOST_CONTROLLER, rk_lit("10.0.0.1")), 0); /* another server's, for Kafka */
	tell("10.0.0.2", -1);
	tell(NULL, 5);
	ck_assert_int_eq(welcome("10.0.0.2"), 20); /* more than the 30 */
	w->now_ms += 12000;
	ck_assert_int_eq(welcome("10.0.0.2"), 50);
	tell(NULL, -1);
	ck_assert_int_eq(welcome("10.0.0.2"), 100);
}
END_TEST

START_TEST(who_is_silenced_leaves_room_for_others)
{
	int fd[6];

	w->opt.conns_max = 16;
	for (int i = 0; i < 6; i++)
		host_rates_silence(w, fd[i] = dup(1), 1000 + i);
	ck_assert_uint_eq(w->rates->silent, 5);
	ck_assert_int_eq(fcntl(fd[0], F_GETFD), -1); /* whose time would have ended first */
	ck_assert_int_ge(fcntl(fd[1], F_GETFD), 0);
}
END_TEST

START_TEST(a_hundred_thousand_addresses_are_remembered_and_forgotten)
{
	char ip[64];
	long before = rss_kb();

	tell(NULL, 1);
	for (uint32_t i = 0; i < HOST_ADDRESSES_KEPT + 50000; i++) {
		snprintf(ip, sizeof ip, "10.%u.%u.%u", i >> 16, i >> 8 & 255, i & 255);
		ck_assert_int_eq(host_rates_come(w, HOST_BROKER, rk_str_of(ip)), 0);
	}
	ck_assert_uint_eq(w->rates->seen.count, HOST_ADDRESSES_KEPT);
	ck_assert_int_lt(rss_kb() - before, 64 << 10);
	ck_assert_int_lt(host_rates_next_ms(w), w->now_ms + 30000);
	w->now_ms += 12000;
	host_rates_look(w);
	ck_assert_uint_eq(w->rates->seen.count, 0);
	ck_assert_int_eq(host_rates_next_ms(w), INT64_MAX);
}
END_TEST

START_TEST(limits_of_a_hundred_thousand_addresses_come_and_go)
{
	char ip[64];

	for (int round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < 100000; i++) {
			snprintf(ip, sizeof ip, round == 0 ? "10.%u.%u.%u" : "host-%u-%u-%u.invalid", i >> 16, i >> 8 & 255, i & 255);
			tell(ip, 3);
		}
		ck_assert_uint_eq((round == 0 ? &w->rates->limit : &w->rates->name)->count, 100000);
		w->rates->told.forget(&w->rates->told);
		ck_assert_uint_eq(w->rates->limit.count + w->rates->name.count, 0);
		ck_assert(rk_list_empty(&w->rates->lost));
	}
}
END_TEST

/* --- max.connections */

static struct conf *
conf_with(const char *one, const char *two)
{
	const char *const pairs[] = { "node.id=1", "process.roles=broker,controller", "controller.quorum.voters=1@h:9093",
		"listeners=PLAINTEXT://h:9092,CONTROLLER://h:9093,OTHER://h:9094", "controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OTHER:PLAINTEXT",
		"inter.broker.listener.name=PLAINTEXT", one, two };
	struct rk_arena a;
	struct conf_notes notes = { .arena = &a };

	rk_arena_init(&a, 1 << 20);
	struct conf *c = conf_make(pairs, rk_countof(pairs), &notes);
	ck_assert_ptr_nonnull(c);
	rk_arena_free(&a);
	return c;
}

enum { OWN, CONTROLLER, OTHER };

static struct host_conn *
come(uint8_t listener)
{
	struct host_conn *c = calloc(1, sizeof *c + 1);

	c->conn.env = &w->env;
	c->listener = listener;
	rk_list_init(&c->ready);
	rk_list_init(&c->dirty);
	rk_list_init(&c->lru);
	rk_list_add(&w->idle, &c->lru);
	host_gate_in(w, listener);
	return c;
}

static void
leave(struct host_conn *c)
{
	rk_list_del(&c->lru);
	host_gate_out(w, c->listener);
	free(c);
}

static bool
may_come(uint32_t listener)
{
	struct host_listener l = { .world = w, .index = listener };
	return host_gate_wait(&l) == 0;
}

START_TEST(the_listener_of_brokers_takes_the_place_of_a_silent_client)
{
	w->opt.conf = conf_with("max.connections=2", "max.connections.per.ip=7");
	w->gate->changes = UINT32_MAX;
	ck_assert(may_come(OTHER));
	struct host_conn *own = come(OWN), *a = come(OTHER);
	ck_assert(!may_come(OTHER) && may_come(OWN) && may_come(CONTROLLER));
	struct host_conn *b = come(OWN); /* that listener's own two */
	ck_assert(!may_come(OWN));
	host_gate_shed(w);
	ck_assert(a->dead && !own->dead && !b->dead);
	leave(a);
	host_gate_shed(w);
	ck_assert(!own->dead && !b->dead);
	leave(b);
	ck_assert(may_come(OTHER));
	leave(own);
	conf_free(w->opt.conf);
}
END_TEST

START_TEST(a_listener_may_have_limits_of_its_own)
{
	w->opt.conf = conf_with("listener.name.other.max.connections=1", "listener.name.other.max.connection.creation.rate=1");
	w->gate->changes = UINT32_MAX;
	struct host_conn *a = come(OTHER);
	ck_assert(!may_come(OTHER) && may_come(OWN));
	leave(a);
	for (int i = 0; i < 9; i++)
		ck_assert(may_come(OTHER));
	ck_assert(!may_come(OTHER) && may_come(OWN)); /* the eleventh, with the one that found no place */
	conf_free(w->opt.conf);
}
END_TEST

/* --- with sockets */

static void
one_a_second(struct node_addresses *a)
{
	a->rate(a, rk_lit("four.test"), 1); /* its first address is 127.0.0.1 */
	a->rate(a, rk_lit("no-such-host.invalid"), 1);
}

static int64_t
now_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static void
twelve(void)
{
	int fd[12];
	char x;

	await_lookups();
	int64_t from = now_ms();
	for (int i = 0; i < 12; i++)
		fd[i] = dial(port);
	for (int i = 0; i < 10; i++)
		echo(fd[i], 10, 0);
	assert_faster(now_ms() - from, 900);
	ck_assert(!want(fd[10], &x, 1) && !want(fd[11], &x, 1));
	ck_assert_int_ge(now_ms() - from, 950);
	echo(fd[0], 10, 0);
	for (int i = 0; i < 12; i++)
		close(fd[i]);
}

START_TEST(who_comes_too_often_hears_nothing_and_is_closed)
{
	addresses_told = one_a_second;
	ck_assert_int_eq(serve((struct host_options){ 0 }, twelve), 0);
	ck_assert_int_eq(opened, 10);
}
END_TEST

static char heard[100]; /* which hosts there are */

static void
hear(struct node_host *h, bool there)
{
	size_t len = strlen(heard);

	snprintf(heard + len, sizeof heard - len, "%.*s %s, ", (int)h->name.len, h->name.at, there ? "is" : "is not");
}

static void
three_names(struct node_addresses *a)
{
	static struct node_host host[] = { { rk_lit("four.test"), hear }, { rk_lit("no-such-host.invalid"), hear },
		{ rk_lit("[::1]"), hear } };

	for (size_t i = 0; i < rk_countof(host); i++)
		a->find(a, &host[i]);
}

START_TEST(hosts_are_looked_for_by_name)
{
	addresses_told = three_names;
	ck_assert_int_eq(serve((struct host_options){ 0 }, await_lookups), 0);
	ck_assert_str_eq(heard, "four.test is, no-such-host.invalid is not, [::1] is, ");
}
END_TEST

/* Eleven at a rate of one a second: the last one waits, and is let in. */
static void
eleven(void)
{
	int64_t from = now_ms();
	int fd[11];

	for (int i = 0; i < 11; i++)
		fd[i] = dial(port);
	for (int i = 0; i < 10; i++)
		echo(fd[i], 10, 0);
	assert_faster(now_ms() - from, 900);
	echo(fd[10], 10, 0);
	ck_assert_int_ge(now_ms() - from, 950);
	for (int i = 0; i < 11; i++)
		close(fd[i]);
}

START_TEST(over_the_brokers_rate_accepting_pauses)
{
	struct conf *c = conf_with("max.connection.creation.rate=1", "max.connections=11");

	ck_assert_int_eq(serve((struct host_options){ .conf = c }, eleven), 0);
	conf_free(c);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("gate");
	TCase *p = tcase_create("rates"), *c = tcase_create("gate"), *n = tcase_create("sockets");

	tcase_add_test(p, a_burst_after_silence_is_let_through);
	tcase_add_test(p, who_is_a_little_too_fast_waits_a_little);
	tcase_add_test(p, over_any_half_minute_the_rate_is_kept);
	tcase_add_checked_fixture(c, start, stop);
	tcase_add_test(c, an_address_has_its_own_limit_or_the_default);
	tcase_add_test(c, who_is_silenced_leaves_room_for_others);
	tcase_add_test(c, a_hundred_thousand_addresses_are_remembered_and_forgotten);
	tcase_add_test(c, limits_of_a_hundred_thousand_addresses_come_and_go);
	tcase_add_test(c, the_listener_of_brokers_takes_the_place_of_a_silent_client);
	tcase_add_test(c, a_listener_may_have_limits_of_its_own);
	tcase_add_test(n, who_comes_too_often_hears_nothing_and_is_closed);
	tcase_add_test(n, hosts_are_looked_for_by_name);
	tcase_add_test(n, over_the_brokers_rate_accepting_pauses);
	tcase_set_timeout(c, 30);
	tcase_set_timeout(n, 30);
	suite_add_tcase(s, p);
	suite_add_tcase(s, c);
	suite_add_tcase(s, n);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
