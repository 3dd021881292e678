/* t_host.c - the sockets of the real world: frames, answers, limits, ends of connections. */
#include <netinet/tcp.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include "tests/host/host_help.h"

START_TEST(frames_of_all_sizes_arrive_whole)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, echoes), 0);
	ck_assert_int_eq(opened, 1);
	ck_assert_int_ge(flushes, 1);
	ck_assert(read_ns == 0 && sent_ns == 0); /* nobody asked for it */
}
END_TEST

static void
pipelined(void)
{
	enum { N = 3000 };
	int fd = dial(port);
	uint8_t *all = malloc(N * 64), *p = all;

	for (uint32_t i = 0; i < N; i++) {
		uint32_t len = 1 + i % 50;
		rk_put32(p, len);
		memset(p + 4, 'a' + (int)(i % 26), len);
		p[4] = 'E';
		p += 4 + len;
	}
	/* In pieces of odd sizes, so that sizes and frames are cut everywhere. */
	for (size_t at = 0, n = 1, end = (size_t)(p - all); at < end; at += n, n = n * 7 % 4099 + 1) {
		n = n < end - at ? n : end - at;
		give(fd, all + at, n);
	}
	for (uint32_t i = 0; i < N; i++) {
		uint32_t len;
		uint8_t *f = want_frame(fd, &len);
		ck_assert_uint_eq(len, 1 + i % 50);
		ck_assert(len == 1 || f[len - 1] == 'a' + i % 26);
		free(f);
	}
	free(all);
	close(fd);
}

START_TEST(pipelined_frames_are_answered_in_order)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, pipelined), 0);
	ck_assert_int_eq(frames, 3000);
}
END_TEST

START_TEST(what_a_connection_takes_is_told_to_a_node_that_asks)
{
	timed = true;
	ck_assert_int_eq(serve((struct host_options){ 0 }, echoes), 0);
	ck_assert(read_ns > 0 && sent_ns > 0);
}
END_TEST

/* A kernel that lets nobody choose says 0. */
START_TEST(the_loop_waits_for_no_long_slice)
{
	struct {
		uint32_t size, policy, more[4];
		uint64_t runtime, deadline, period;
	} a;

	ck_assert_int_eq(setpriority(PRIO_PROCESS, 0, 3), 0);
	ck_assert_int_eq(serve((struct host_options){ 0 }, echoes), 0);
	ck_assert_int_eq(syscall(SYS_sched_getattr, 0, &a, sizeof a, 0), 0);
	ck_assert_uint_le(a.runtime, 100000);
	ck_assert_int_eq(getpriority(PRIO_PROCESS, 0), 3); /* and it is as nice as it was started */
}
END_TEST

START_TEST(file_ranges_leave_as_they_are_on_disk)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, ranges), 0);
	fprintf(stderr, "%" PRIu64 " pieces waited for the disk\n", cold_reads);
}
END_TEST

START_TEST(older_kernels_are_asked_page_by_page)
{
	old_kernel = true;
	ck_assert_int_eq(serve((struct host_options){ 0 }, ranges), 0);
}
END_TEST

static void
reads_twice(void)
{
	int fd = dial(port);

	make_file(4 << 20);
	ask_range(fd, 'F', 0, 4 << 20);
	check_range(fd, 0, 4 << 20);
	close(fd);
	cold_reads = the_world->warmups;
	fd = dial(port);
	ask_range(fd, 'F', 1000, 3 << 20);
	check_range(fd, 1000, 3 << 20);
	close(fd);
	ck_assert_uint_eq(the_world->warmups, cold_reads);
}

START_TEST(cached_pages_on_overlayfs_need_no_worker)
{
	char top[] = "/tmp/t_overlay.XXXXXX", text[256];

	ck_assert_ptr_nonnull(mkdtemp(top));
	snprintf(text, sizeof text, "cd %s && mkdir lower upper work", top);
	ck_assert_int_eq(system(text), 0);
	snprintf(text, sizeof text, "lowerdir=%s/lower,upperdir=%s/upper,workdir=%s/work", top, top, top);
	if (unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0
	    && mount("overlay", "/tmp", "overlay", 0, text) == 0) {
		ck_assert_int_eq(serve((struct host_options){ 0 }, reads_twice), 0);
		fprintf(stderr, "%" PRIu64 " pieces waited for the disk on overlayfs\n", cold_reads);
		ck_assert_int_eq(umount2("/tmp", MNT_DETACH), 0);
	} else {
		fprintf(stderr, "overlayfs is not tested: this process cannot mount it (%s)\n", strerror(errno));
	}
	snprintf(text, sizeof text, "rm -rf %s", top);
	ck_assert_int_eq(system(text), 0);
}
END_TEST

static void
slow(void)
{
	int lazy = dial(port), quick, small = 128 * 1024;

	setsockopt(lazy, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
	make_file(32 << 20);
	ask_range(lazy, 'F', 0, 32 << 20);
	ask_range(lazy, 'F', 5, 1000);
	usleep(50000);
	long before = rss_kb();
	quick = dial(port);
	for (int i = 0; i < 200; i++)
		echo(quick, 1000, (uint8_t)i);
	ck_assert_int_lt(rss_kb() - before, 4096);
	check_range(lazy, 0, 32 << 20);
	check_range(lazy, 5, 1000);
	close(lazy);
	close(quick);
}

START_TEST(a_slow_reader_holds_up_nobody_and_no_memory)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, slow), 0);
}
END_TEST

static void
claims(void)
{
	int fd[40], one = dial(port);
	uint8_t head[5] = { 0, 0, 0, 0, 'E' };

	echo(one, 10, 0);
	long before = rss_kb();
	rk_put32(head, 95 << 20);
	for (int i = 0; i < 40; i++) {
		fd[i] = dial(port);
		give(fd[i], head, 5);
	}
	echo(one, 10, 0);
	ck_assert(within(&opened, 41, 2000));
	usleep(20000);
	/* qemu-user shares the process, and keeps up to 24 bytes for each reserved page. */
	long emulator_kb = getenv("EMULATOR") != NULL ? 40L * (95 << 20) / getpagesize() * 24 / 1024 : 0;
	ck_assert_int_lt(rss_kb() - before, 2048 + emulator_kb);
	for (int i = 0; i < 40; i++)
		close(fd[i]);
	close(one);
}

START_TEST(a_claimed_size_costs_nothing)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, claims), 0);
}
END_TEST

static void
short_frames(void)
{
	int fd = dial(port), other = dial(port);
	char got[8];

	for (int i = 0; i < 2; i++) {
		give(fd, "\0\0\0\3Lab", 7);
		ck_assert(want(fd, got, 7) && memcmp(got + 4, "Lab", 3) == 0);
	}
	give(fd, "\0\0\0\4", 4);
	ck_assert(!want(fd, got, 1));
	ck_assert_msg(strstr(last_line, "(the limit is 3). The client has not authenticated yet. If its SASL message is "
		"that large, raise sasl.server.max.receive.size") != NULL, "%s", last_line);
	give(other, "\0\0\0\4Eabc", 8);
	ck_assert(want(other, got, 8));
	close(fd);
	close(other);
}

START_TEST(a_node_may_want_short_frames_of_one_connection)
{
	rk_say_to(keep_line, NULL, RK_INFO);
	ck_assert_int_eq(serve((struct host_options){ 0 }, short_frames), 0);
}
END_TEST

static void
strangers(void)
{
	static const struct {
		const char *bytes, *says;
	} kind[] = { { "\x16\x03\x01\x02\x00\x01\x00\x01", "TLS" }, { "GET / HTTP/1.1\r\n\r\n", "HTTP" },
		{ "SSH-2.0-x\r\n", "SSH" }, { "\xff\xff\xff\xff\x01", "-1 bytes" },
		{ "\x7f\x00\x00\x00\x01", "socket.request.max" } };

	for (uint32_t i = 0; i < rk_countof(kind); i++) {
		int fd = dial(port);
		char c;
		give(fd, kind[i].bytes, i == 0 ? 8 : 5);
		ck_assert(!want(fd, &c, 1));
		close(fd);
		ck_assert_msg(strstr(last_line, kind[i].says) != NULL, "%s", last_line);
		ck_assert(strstr(last_line, "127.0.0.1:") != NULL);
		usleep(1010000); /* lines of one kind come at most once a second */
	}
}

START_TEST(strangers_are_told_apart)
{
	rk_say_to(keep_line, NULL, RK_INFO);
	ck_assert_int_eq(serve((struct host_options){ 0 }, strangers), 0);
}
END_TEST

static void
crowd(void)
{
	enum { MOST = 10000 };
	struct rlimit r;
	static int fd[MOST];

	getrlimit(RLIMIT_NOFILE, &r); /* both ends are in this process */
	int n = (int)rk_min(MOST, (int64_t)(r.rlim_max / 2 - 200));
	if (n > (int)(r.rlim_max / 2) - 64 - 1)
		n = (int)(r.rlim_max / 2) - 65;
	echo(fd[0] = dial(port), 10, 0);
	long before = rss_kb();
	for (int i = 1; i < n; i++) {
		fd[i] = dial(port);
		if (i % 500 == 0)
			ck_assert(within(&opened, i + 1, 5000));
	}
	ck_assert(within(&opened, n, 5000));
	long each = (rss_kb() - before) * 1024 / n;
	ck_assert_int_lt(each, 1024 + 256); /* with the little node's own share */
	for (int i = 0; i < n; i += 97)
		echo(fd[i], 100, (uint8_t)i);
	for (int i = 0; i < n; i++)
		close(fd[i]);
	ck_assert(within(&gone, n, 5000));
}

START_TEST(ten_thousand_connections_cost_little)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, crowd), 0);
}
END_TEST

static void
endings(void)
{
	int fd = dial(port);
	uint32_t len;
	char c;

	give_frame(fd, "Close after this", 16);
	free(want_frame(fd, &len));
	ck_assert_uint_eq(len, 16);
	ck_assert(!want(fd, &c, 1));
	close(fd);
	fd = dial(port);
	give_frame(fd, "X", 1);
	ck_assert(!want(fd, &c, 1));
	close(fd);
	fd = dial(port); /* a peer that breaks off while it is served is noticed */
	give_frame(fd, "H", 1);
	usleep(20000);
	struct linger hard = { 1, 0 };
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &hard, sizeof hard);
	close(fd);
	ck_assert(within(&gone, 3, 2000));
	fd = dial(port); /* silent for idle_ms */
	ck_assert(!want(fd, &c, 1));
	close(fd);
}

START_TEST(connections_end_as_they_should)
{
	ck_assert_int_eq(serve((struct host_options){ .idle_ms = 300 }, endings), 0);
	ck_assert_int_eq(opened, gone);
}
END_TEST

static void
many_of_one(void)
{
	int fd[4];
	char c;

	for (int i = 0; i < 4; i++)
		fd[i] = dial(port);
	for (int i = 0; i < 3; i++)
		echo(fd[i], 10, 0);
	ck_assert(!want(fd[3], &c, 1));
	close(fd[0]);
	ck_assert(within(&gone, 1, 2000));
	fd[0] = dial(port);
	echo(fd[0], 10, 0);
	for (int i = 0; i < 4; i++)
		close(fd[i]);
}

START_TEST(one_address_gets_only_so_many)
{
	ck_assert_int_eq(serve((struct host_options){ .conns_per_ip_max = 3 }, many_of_one), 0);
	ck_assert_int_eq(opened, 4);
}
END_TEST

/* max.connections.per.ip is 1, the override for this address 2. */
static void
as_configured(void)
{
	int a = dial(port), b = dial(port), c = dial(port);
	char x;

	echo(a, 10, 0);
	echo(b, 10, 0);
	ck_assert(!want(c, &x, 1));
	close(a);
	close(c);
	ck_assert(within(&gone, 1, 2000));
	a = dial(port);
	echo(a, 10, 0);
	close(a);
	close(b);
}

START_TEST(the_configuration_limits_connections)
{
	static const char *const pairs[] = { "max.connections.per.ip=1",
		"max.connections.per.ip.overrides=10.0.0.1:7,127.0.0.1:2" };
	struct rk_arena a;
	struct conf_notes notes = { .arena = &a };

	rk_arena_init(&a, 1 << 20);
	struct conf *c = conf_make(pairs, rk_countof(pairs), &notes);
	ck_assert_int_eq(serve((struct host_options){ .conf = c }, as_configured), 0);
	conf_free(c);
	rk_arena_free(&a);
}
END_TEST

/* The override for the host's addresses is 2, for all others 1. */
static void
by_name(void)
{
	int a, b, c;
	char x;

	await_lookups();
	a = dial(port);
	b = dial(port);
	c = dial(port);
	echo(a, 10, 0);
	echo(b, 10, 0);
	ck_assert(!want(c, &x, 1));
	close(a);
	close(b);
	close(c);
}

START_TEST(hosts_have_limits_by_name)
{
	static const char *const pairs[] = { "max.connections.per.ip=1",
		"max.connections.per.ip.overrides=10.0.0.1:7, four.test:2,[::1]:5" };
	struct rk_arena a;
	struct conf_notes notes = { .arena = &a };

	rk_arena_init(&a, 1 << 20);
	struct conf *c = conf_make(pairs, rk_countof(pairs), &notes);
	ck_assert_int_eq(serve((struct host_options){ .conf = c }, by_name), 0);
	conf_free(c);
	rk_arena_free(&a);
}
END_TEST

static void
everywhere(void)
{
	static const char *const at[] = { "127.0.0.1", "127.0.0.2" };

	for (int i = 0; i < 2; i++) {
		where = at[i];
		int fd = dial(port);
		echo(fd, 10, 0);
		close(fd);
		fd = dial(http_port);
		close(fd);
	}
	where = "127.0.0.1";
}

START_TEST(every_address_of_a_name_is_served)
{
	http_port = (uint16_t)(21300 + getpid() % 100);
	struct host_listen l = { .host = "four.test", .port = http_port };
	listen_on = "four.test";
	ck_assert_int_eq(serve((struct host_options){ .http = &l, .http_count = 1 }, everywhere), 0);
	ck_assert_int_eq(opened, 2);
}
END_TEST

static void
queue_up(void)
{
	int a = dial(port), b = dial(port), c = dial(port);

	echo(a, 10, 0);
	echo(b, 10, 0);
	give_frame(c, "E", 1); /* waits its turn in the kernel's queue */
	usleep(300000);
	ck_assert_int_eq(opened, 2);
	close(a);
	uint32_t len;
	free(want_frame(c, &len));
	ck_assert_uint_eq(len, 1);
	close(b);
	close(c);
}

START_TEST(connections_past_the_limit_wait)
{
	ck_assert_int_eq(serve((struct host_options){ .conns_max = 2 }, queue_up), 0);
}
END_TEST

static void
no_descriptors(void)
{
	static int mine[4096];
	int fd[3], n = 0;
	char c;
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	for (int i = 0; i < 3; i++)
		fd[i] = socket(AF_INET, SOCK_STREAM, 0);
	while (n < 4096 && (mine[n] = dup(0)) >= 0)
		n++;
	ck_assert_int_lt(n, 4096);
	/* The first may find room where a cold file was closed; the others are let go at once. */
	for (int i = 0; i < 3; i++)
		ck_assert_int_eq(connect(fd[i], (struct sockaddr *)&a, sizeof a), 0);
	ck_assert(!want(fd[2], &c, 1));
	while (n > 0)
		close(mine[--n]);
	for (int i = 0; i < 3; i++)
		close(fd[i]);
	usleep(300000);
	fd[0] = dial(port);
	echo(fd[0], 100, 1);
	close(fd[0]);
}

START_TEST(running_out_of_descriptors_is_survived)
{
	struct rlimit r = { 300, 300 };
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &r), 0);
	ck_assert_int_eq(serve((struct host_options){ 0 }, no_descriptors), 0);
}
END_TEST

START_TEST(a_taken_port_is_named)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof a;
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	rk_say_to(keep_line, NULL, RK_INFO);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
	ck_assert_int_eq(listen(fd, 1), 0);
	getsockname(fd, (struct sockaddr *)&a, &len);
	struct host_listen l = { .host = "127.0.0.1", .port = ntohs(a.sin_port), .index = 7 };
	ck_assert_int_eq(host_run(&(struct host_options){ .listen = &l, .listen_count = 1 }), 1);
	ck_assert_msg(strstr(last_line, "stop it, or change the port") != NULL, "%s", last_line);
	close(fd);
}
END_TEST

/* One address of two is taken: half of the clients would reach somebody else. */
START_TEST(a_port_taken_on_one_address_is_taken)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = inet_addr("127.0.0.2") };
	socklen_t len = sizeof a;
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	rk_say_to(keep_line, NULL, RK_INFO);
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
	ck_assert_int_eq(listen(fd, 1), 0);
	getsockname(fd, (struct sockaddr *)&a, &len);
	struct host_listen l = { .host = "four.test", .port = ntohs(a.sin_port), .key = "rookery.http.listeners" };
	ck_assert(!host_can_bind(&l));
	ck_assert_msg(strstr(last_line, "change the port in rookery.http.listeners") != NULL, "%s", last_line);
	close(fd);
	ck_assert(host_can_bind(&l));
	l.port = 0;
	for (int i = 0; i < 20; i++)
		ck_assert(host_can_bind(&l));
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host");
	TCase *t = tcase_create("host");

	tcase_set_timeout(t, 60);
	tcase_add_test(t, frames_of_all_sizes_arrive_whole);
	tcase_add_test(t, pipelined_frames_are_answered_in_order);
	tcase_add_test(t, what_a_connection_takes_is_told_to_a_node_that_asks);
	tcase_add_test(t, the_loop_waits_for_no_long_slice);
	tcase_add_test(t, file_ranges_leave_as_they_are_on_disk);
	tcase_add_test(t, older_kernels_are_asked_page_by_page);
	tcase_add_test(t, cached_pages_on_overlayfs_need_no_worker);
	tcase_add_test(t, a_slow_reader_holds_up_nobody_and_no_memory);
	tcase_add_test(t, a_claimed_size_costs_nothing);
	tcase_add_test(t, a_node_may_want_short_frames_of_one_connection);
	tcase_add_test(t, strangers_are_told_apart);
	tcase_add_test(t, ten_thousand_connections_cost_little);
	tcase_add_test(t, connections_end_as_they_should);
	tcase_add_test(t, one_address_gets_only_so_many);
	tcase_add_test(t, the_configuration_limits_connections);
	tcase_add_test(t, hosts_have_limits_by_name);
	tcase_add_test(t, every_address_of_a_name_is_served);
	tcase_add_test(t, connections_past_the_limit_wait);
	tcase_add_test(t, running_out_of_descriptors_is_survived);
	tcase_add_test(t, a_taken_port_is_named);
	tcase_add_test(t, a_port_taken_on_one_address_is_taken);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
