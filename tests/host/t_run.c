/* t_run.c - the process around a node: health and metrics, signals, the service manager, the log file. */
#include <signal.h>
#include <sys/un.h>
#include "tests/host/host_help.h"

static void
get(const char *path, const char *expect, const char *also)
{
	char text[16384] = "", q[100];
	int fd = dial(http_port), n = 0;

	snprintf(q, sizeof q, "GET %s HTTP/1.0\r\n\r\n", path);
	give(fd, q, strlen(q));
	for (ssize_t got; (got = recv(fd, text + n, sizeof text - 1 - (size_t)n, 0)) > 0;)
		n += (int)got;
	text[n] = '\0';
	ck_assert_msg(strstr(text, expect) != NULL, "%s", text);
	ck_assert_msg(strstr(text, also) != NULL, "%s", text);
	close(fd);
}

/* Prometheus' own judge, where it is installed. */
static void
judged(void)
{
	char cmd[200];

	if (system("command -v promtool >/dev/null") != 0)
		return;
	snprintf(cmd, sizeof cmd, "exec 3<>/dev/tcp/127.0.0.1/%u; printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3; "
		"sed '1,/^.$/d' <&3 | promtool check metrics", http_port);
	FILE *f = popen("bash", "w");
	fprintf(f, "%s\n", cmd);
	ck_assert_int_eq(pclose(f), 0);
}

static void
watches(void)
{
	judged();
	get("/health/live", " 200 ", "alive");
	get("/health/ready", " 200 ", "ready");
	get("/metrics", "version=0.0.4", "\nt_one 1\n");
	get("/metrics", " 200 ", "\nrookery_host_connections 0\n");
	get("/metrics", "\nrookery_build_info{version=\"" PACKAGE_VERSION "\"} 1\n", "\nprocess_start_time_seconds ");
	get("/metrics", "\nrookery_logdirectory_free_bytes{logdirectory=\"/tmp\"} ",
	    "\nrookery_logdirectory_total_bytes{logdirectory=\"/\"} ");
	get("/other", " 404 ", "/metrics");
}

START_TEST(machines_can_watch_over_http)
{
	http_port = (uint16_t)(21200 + getpid() % 100);
	struct host_listen l = { .host = "127.0.0.1", .port = http_port };
	static const char *const pairs[] = { "process.roles=broker,controller", "node.id=1",
		"listeners=PLAINTEXT://:9092,CONTROLLER://:9093", "controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=localhost:9093", "log.dirs=/tmp,/,/no/such/directory" };
	struct rk_arena a;
	struct conf_notes notes = { .arena = &a };

	rk_arena_init(&a, 1 << 20);
	struct host_options o = { .http = &l, .http_count = 1, .conf = conf_make(pairs, rk_countof(pairs), &notes) };
	ck_assert_int_eq(serve(o, watches), 0);
	conf_free(o.conf);
	rk_arena_free(&a);
}
END_TEST

static void
failure(void)
{
	int fd = dial(port);

	failing = true;
	give_frame(fd, "E", 1);
	pause(); /* nobody sends SIGTERM: the node's word is enough */
}

START_TEST(a_failed_node_ends_the_process_with_an_error)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, failure), 1);
}
END_TEST

static long
switches(void)
{
	char path[64], line[128];
	long n = -1;

	snprintf(path, sizeof path, "/proc/self/task/%d/status", (int)getpid());
	FILE *f = fopen(path, "r");
	while (fgets(line, sizeof line, f) != NULL)
		if (sscanf(line, "voluntary_ctxt_switches: %ld", &n) == 1)
			break;
	fclose(f);
	return n;
}

static void
sleeps(void)
{
	int fd = dial(port);
	uint32_t len;
	uint8_t q[2] = { 'T', 80 };

	give_frame(fd, q, 2);
	free(want_frame(fd, &len));
	int64_t asked = the_world->now_ms;
	ck_assert(within(&ticks, 1, 2000));
	ck_assert_int_ge(ticked_ms - asked, 70);
	assert_faster(ticked_ms - asked, 500);
	usleep(50000);
	long before = switches();
	usleep(600000);
	ck_assert_int_le(switches() - before, 1);
	ck_assert_int_eq(ticks, 1);
	close(fd);
}

START_TEST(a_tick_comes_in_time_and_an_idle_node_sleeps)
{
	ck_assert_int_eq(serve((struct host_options){ 0 }, sleeps), 0);
}
END_TEST

/* --- signals and the service manager */

static int manager;
static atomic_int reloads;

static void
told(const char *expect)
{
	char word[200] = "";

	ck_assert_int_gt(recv(manager, word, sizeof word - 1, 0), 0);
	ck_assert_msg(strncmp(word, expect, strlen(expect)) == 0, "%s, not %s", word, expect);
}

static void
reload(void *arg, struct node *n)
{
	ck_assert_ptr_eq(arg, &reloads);
	ck_assert_ptr_eq(n, &the_node);
	reloads++;
}

static int64_t
now_us(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void
managed(void)
{
	char word[200] = "";
	long long us;

	told("EXTEND_TIMEOUT_USEC=90000000\nSTATUS=Opening the log directories.");
	told("EXTEND_TIMEOUT_USEC=90000000\nSTATUS=Not ready: it is not registered.");
	unregistered = false;
	close(dial(port)); /* an event: nodes change by events */
	told("READY=1\nSTATUS=Serving.");
	int64_t before = now_us(); /* what systemd compares with, to the microsecond */
	kill(getpid(), SIGHUP);
	ck_assert(within(&reloads, 1, 2000));
	ck_assert_int_gt(recv(manager, word, sizeof word - 1, 0), 0);
	ck_assert_int_eq(sscanf(word, "RELOADING=1\nMONOTONIC_USEC=%lld", &us), 1);
	ck_assert_int_ge(us, before);
	ck_assert_int_le(us, now_us());
	told("READY=1");
	kill(getpid(), SIGTERM);
	told("STOPPING=1");
	kill(getpid(), SIGTERM); /* so soon it is an echo of the first */
	usleep(700000);
}

static void
manage(void)
{
	struct sockaddr_un a = { .sun_family = AF_UNIX };
	char name[64];

	/* An abstract name: '@' in the variable, a zero in the address. */
	snprintf(name, sizeof name, "@t_host.%d", (int)getpid());
	memcpy(a.sun_path + 1, name + 1, strlen(name) - 1);
	manager = socket(AF_UNIX, SOCK_DGRAM, 0);
	socklen_t len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(name));
	ck_assert_int_eq(bind(manager, (struct sockaddr *)&a, len), 0);
	setenv("NOTIFY_SOCKET", name, 1);
}

START_TEST(the_service_manager_is_told)
{
	manage();
	on_hold = unregistered = true;
	struct host_options o = { .reload = reload, .reload_arg = &reloads };
	/* The client's last SIGTERM is the second: an impatient end is an error. */
	ck_assert_int_eq(serve(o, managed), 1);
	close(manager);
}
END_TEST

/* The first node of a cluster that is started one after the other: whoever starts it must not wait for the others. */
static void
first_of_three(void)
{
	told("EXTEND_TIMEOUT_USEC=90000000\nSTATUS=Opening the log directories.");
	told("EXTEND_TIMEOUT_USEC=90000000\nSTATUS=Not ready: no leader is known.");
	told("READY=1\nSTATUS=Not ready: no leader is known.");
	waiting = false;
	close(dial(port));
	told("STATUS=Serving.");
}

START_TEST(a_node_that_waits_for_others_has_started)
{
	manage();
	waiting = true;
	ck_assert_int_eq(serve((struct host_options){ 0 }, first_of_three), 0);
	close(manager);
}
END_TEST

static void
watched(void)
{
	told("EXTEND_TIMEOUT_USEC=90000000\nSTATUS=Opening the log directories.");
	told("READY=1\nSTATUS=Serving.");
	int64_t from = now_us();
	for (int i = 0; i < 5; i++)
		told("WATCHDOG=1");
	ck_assert_int_ge(now_us() - from, 350000); /* the first one comes at once */
}

START_TEST(the_watchdog_hears_an_idle_node)
{
	manage();
	setenv("WATCHDOG_USEC", "200000", 1);
	ck_assert_int_eq(serve((struct host_options){ 0 }, watched), 0);
	close(manager);
}
END_TEST

/* --- other signals */

static atomic_int heard;
static char heard_line[400];

static void
hear(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	if (strncmp(line, "Ignoring signal ", 16) != 0 && strncmp(line, "Received signal ", 16) != 0
	    && strncmp(line, "SIG", 3) != 0)
		return;
	snprintf(heard_line, sizeof heard_line, "%s", line);
	heard++;
}

static void
send_all(void)
{
	const int silent[] = { SIGPIPE, SIGXFSZ, SIGVTALRM, SIGPROF, SIGIO, SIGSTKFLT, SIGRTMIN + 3, SIGRTMAX };
	const struct { int sig; const char *says; } all[] = { { SIGUSR2, "Ignoring" }, { SIGUSR1, "SIGUSR1: " },
		{ SIGQUIT, "SIGQUIT: serving; 1 connections" } };
	int fd = dial(port), n = 0;

	echo(fd, 10, 0);
	for (size_t i = 0; i < rk_countof(all); i++) {
		kill(getpid(), all[i].sig);
		ck_assert_msg(within(&heard, ++n, 2000), "nothing was said of signal %d", all[i].sig);
		ck_assert_msg(strstr(heard_line, all[i].says) != NULL, "%s", heard_line);
	}
	for (size_t i = 0; i < rk_countof(silent); i++) { /* what is ignored is said once a second at most */
		kill(getpid(), silent[i]);
		echo(fd, 10, 0);
	}
	close(fd);
	n = heard;
	kill(getpid(), SIGALRM);
	ck_assert(within(&heard, ++n, 2000));
	ck_assert_msg(strstr(heard_line, "shuts down this node") != NULL, "%s", heard_line);
	usleep(700000);
}

START_TEST(no_signal_ends_it_without_a_word)
{
	rk_say_to(hear, NULL, RK_INFO);
	signal(SIGALRM, SIG_DFL); /* Check's own */
	on_hold = true; /* so that the last SIGTERM, which is the second, still finds it */
	ck_assert_int_eq(serve((struct host_options){ 0 }, send_all), 1);
}
END_TEST

/* logrotate: the file gets another name, then the server a signal. */
static char rotated[40];

static bool
holds(const char *path, const char *words)
{
	char text[4000] = "";
	FILE *f = fopen(path, "r");

	if (f == NULL)
		return false;
	text[fread(text, 1, sizeof text - 1, f)] = '\0';
	fclose(f);
	return strstr(text, words) != NULL;
}

static void
rotate(void)
{
	static const int by[] = { SIGUSR1, SIGHUP };
	char old[100], words[100];

	for (int i = 0; i < 2; i++) {
		snprintf(old, sizeof old, "%s.%d", rotated, i);
		snprintf(words, sizeof words, "SIG%s: reopened the log file %s", i == 0 ? "USR1" : "HUP", rotated);
		ck_assert_int_eq(rename(rotated, old), 0);
		kill(getpid(), by[i]);
		for (int ms = 0; ms < HANG_MS && !holds(rotated, words); ms += 10)
			usleep(10000);
		ck_assert(holds(rotated, words));
		ck_assert(!holds(old, words));
		unlink(old);
	}
	kill(getpid(), SIGUSR1);
	for (int ms = 0; ms < HANG_MS && !holds(rotated, "has not been rotated"); ms += 10)
		usleep(10000);
	ck_assert(holds(rotated, "has not been rotated"));
}

START_TEST(a_log_file_that_was_moved_is_made_anew)
{
	snprintf(rotated, sizeof rotated, "/tmp/t_host.%d.log", (int)getpid());
	int fd = open(rotated, O_WRONLY | O_CREAT | O_APPEND, 0600), saved = dup(2);

	dup2(fd, 2);
	close(fd);
	host_say(RK_INFO);
	ck_assert_int_eq(serve((struct host_options){ .reload = reload, .reload_arg = &reloads }, rotate), 0);
	dup2(saved, 2);
	unlink(rotated);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_run");
	TCase *t = tcase_create("host_run");

	tcase_set_timeout(t, 60);
	tcase_add_test(t, machines_can_watch_over_http);
	tcase_add_test(t, a_failed_node_ends_the_process_with_an_error);
	tcase_add_test(t, a_tick_comes_in_time_and_an_idle_node_sleeps);
	tcase_add_test(t, the_service_manager_is_told);
	tcase_add_test(t, a_node_that_waits_for_others_has_started);
	tcase_add_test(t, the_watchdog_hears_an_idle_node);
	tcase_add_test(t, no_signal_ends_it_without_a_word);
	tcase_add_test(t, a_log_file_that_was_moved_is_made_anew);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
