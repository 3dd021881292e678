/* t_tls.c - a listener and connections of ours that speak TLS, with certificates made here. */
#include <openssl/err.h>
#include <signal.h>
#include <sys/resource.h>
#include "src/host/tls/tls.h"
#include "tests/host/tls_help.h"

static struct id authority, server, client;
static struct host_tls_rules rules;
static struct host_tls *tls;
static char why[500];
static struct host_options options;

static void
setup(void)
{
	authority = id_new("O=Test,CN=authority", NULL, 0, 100, NULL);
	server = id_new("CN=server", "DNS:localhost,IP:127.0.0.1", 0, 100, &authority);
	client = id_new("C=DE,O=Example,CN=alice", NULL, 0, 100, &authority);
	rules = (struct host_tls_rules){ .name = "SECURE", .keystore = id_file(&server, true),
		.truststore = id_file(&authority, false) };
	client_secure(NULL, &authority);
	options = (struct host_options){ 0 };
	rk_say_to(keep_line, NULL, RK_INFO);
}

static void
run(void (*client_does)(void))
{
	tls = host_tls_new(&rules, why, sizeof why);
	ck_assert_msg(tls != NULL, "%s", why);
	line_spoken = &tls->line;
	ck_assert_int_eq(serve(options, client_does), 0);
	ck_assert_int_eq(opened, gone);
	host_tls_free(tls);
	ids_end();
}

#define SAID(text) ck_assert_msg(strstr(last_line, text) != NULL, "%s", last_line)

/* --- bytes */

static void
all(void)
{
	echoes();
	ranges();
}

START_TEST(it_carries_the_same_as_plain_tcp)
{
	run(all);
}
END_TEST

START_TEST(it_carries_the_same_in_tls_1_2)
{
	rules.protocols = "TLSv1.2";
	run(all);
}
END_TEST

START_TEST(keys_are_renewed_on_the_way)
{
	rules.rekey_bytes = 100000;
	run(all);
}
END_TEST

static void
asks_for_keys(void)
{
	int fd = dial(port);

	for (uint32_t i = 0; i < 50; i++) {
		ck_assert_int_eq(SSL_key_update(client_ssl(fd), SSL_KEY_UPDATE_REQUESTED), 1);
		echo(fd, 1 + i * 2000, (uint8_t)i);
	}
	close(fd);
	ck_assert(within(&gone, 1, 2000));
}

START_TEST(a_client_may_ask_for_new_keys)
{
	run(asks_for_keys);
}
END_TEST

static char closed[400];

static void
keep_closed(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	if (strstr(line, "key updates") != NULL)
		snprintf(closed, sizeof closed, "%s", line);
}

/* Some ask for new keys a few times, then for something else; some for nothing else. */
static void
asks_for_keys_alone(void)
{
	int fd = dial(port);
	bool goes_on = true;
	char c;

	for (int round = 0; round < 4; round++) {
		for (int i = 0; i < 20; i++)
			ck_assert(SSL_key_update(client_ssl(fd), SSL_KEY_UPDATE_REQUESTED) == 1
			    && SSL_do_handshake(client_ssl(fd)) == 1);
		echo(fd, 3000, (uint8_t)round);
	}
	ck_assert_int_eq(gone, 0);
	for (int i = 0; i < 100000 && goes_on; i++)
		goes_on = SSL_key_update(client_ssl(fd), SSL_KEY_UPDATE_NOT_REQUESTED) == 1 && SSL_do_handshake(client_ssl(fd)) == 1;
	ck_assert(!want(fd, &c, 1));
	close(fd);
	ck_assert(within(&gone, 1, 2000));
	ck_assert_msg(strstr(closed, ": the peer sent too many TLS key updates without data") != NULL, "%s", closed);
	int other = dial(port); /* everybody else is served */
	echo(other, 100, 1);
	close(other);
	ck_assert(within(&gone, 2, 2000));
}

START_TEST(who_renews_keys_and_says_nothing_is_let_go)
{
	signal(SIGPIPE, SIG_IGN);
	rk_say_to(keep_closed, NULL, RK_DEBUG);
	run(asks_for_keys_alone);
}
END_TEST

/* Requests that come together with the end of the handshake are not lost, nor is the end of the stream. */
static void
hurries(void)
{
	for (int i = 0; i < 50; i++) {
		int fd = dial(port);
		give_frame(fd, "E1", 2);
		give_frame(fd, "C2", 2);
		SSL_shutdown(client_ssl(fd));
		shutdown(fd, SHUT_WR);
		close(fd);
	}
	ck_assert(within(&gone, 50, 5000));
}

START_TEST(who_says_all_at_once_is_heard)
{
	run(hurries);
}
END_TEST

/* The second request shares a record with the end of the first, so OpenSSL buffers it. The third arrives while the
 * first's large response keeps the connection paused, so no socket event follows when reading resumes. */
static void
pipelines(void)
{
	enum { LARGE = 16 << 20 };
	uint8_t *first = calloc(1, 4 + LARGE);
	uint32_t len;
	int fd = dial(port);

	rk_put32(first, LARGE);
	give(fd, first, 4 + LARGE - 1);
	free(first);
	usleep(100000);
	give(fd, "." "\0\0\0\2" "E2", 7);
	ck_assert(within(&frames, 1, 5000));
	give_frame(fd, "E3", 2);
	free(want_frame(fd, &len));
	ck_assert(within(&frames, 3, 5000));
	close(fd);
	ck_assert(within(&gone, 1, 2000));
}

START_TEST(a_request_behind_buffered_records_is_read)
{
	run(pipelines);
}
END_TEST

/* --- what it costs */

#ifdef __SANITIZE_ADDRESS__
enum { IDLE = 20 }; /* it measures nothing there */
#else
enum { IDLE = 250 };
#endif

static void
idles(void)
{
	static int fd[2 * IDLE];
	long before = 0;

	for (int i = 0; i < 2 * IDLE; i++) {
		if (i == IDLE)
			before = rss_kb();
		fd[i] = dial(port);
		echo(fd[i], 3000, 1);
		client_let_go(fd[i]);
	}
	long each = (rss_kb() - before) * 1024 / IDLE;
	ck_assert_msg(each <= 24 * 1024, "%ld bytes for an idle connection", each);
	for (int i = 0; i < 2 * IDLE; i++)
		close(fd[i]);
	ck_assert(within(&gone, 2 * IDLE, 5000));
}

START_TEST(an_idle_connection_costs_24_kib_at_most)
{
	struct rlimit r = { 8192, 8192 };

	(void)setrlimit(RLIMIT_NOFILE, &r);
	run(idles);
}
END_TEST

static SSL_SESSION *ticket;

static int
keep_ticket(SSL *s, SSL_SESSION *t)
{
	(void)s;
	SSL_SESSION_free(ticket);
	ticket = t;
	return 1;
}

static void
comes_back(void)
{
	SSL_CTX_set_session_cache_mode(client_ctx, SSL_SESS_CACHE_CLIENT);
	SSL_CTX_sess_set_new_cb(client_ctx, keep_ticket);
	int fd = dial(port);
	echo(fd, 10, 1);
	ck_assert_ptr_nonnull(ticket);
	ck_assert_str_eq(subject_seen, "CN=alice,O=Example,C=DE");
	strcpy(subject_seen, "");
	int again = socket(AF_INET, SOCK_STREAM, 0);
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	ck_assert_int_eq(connect(again, (struct sockaddr *)&a, sizeof a), 0);
	SSL *s = SSL_new(client_ctx);
	SSL_set_fd(s, again);
	SSL_set_session(s, ticket);
	ck_assert_int_eq(SSL_connect(s), 1);
	ck_assert(SSL_session_reused(s));
	ck_assert(within(&opened, 2, 2000));
	ck_assert_str_eq(subject_seen, "CN=alice,O=Example,C=DE"); /* who it is stands in the ticket */
	SSL_free(s);
	close(again);
	close(fd);
	ck_assert(within(&gone, 2, 2000));
}

START_TEST(a_session_is_resumed)
{
	rules.client_auth = "required";
	client_secure(&client, &authority);
	run(comes_back);
}
END_TEST

/* --- who comes in */

static int came;
static unsigned long error;

static void
tries(void)
{
	came = client_try(port, &error);
	for (int ms = 0; ms < HANG_MS && came != 1 && last_line[0] == '\0'; ms += 5)
		usleep(5000);
}

START_TEST(a_client_without_a_certificate_may_be_refused)
{
	rules.client_auth = "required";
	run(tries);
	ck_assert_int_ne(came, 1);
	SAID("TLS handshake failed with 127.0.0.1:");
	SAID("(listener SECURE): the peer sent no client certificate, but ssl.client.auth=required");
	ck_assert_int_eq(opened, 0);
}
END_TEST

START_TEST(a_client_without_a_certificate_may_be_nobody)
{
	rules.client_auth = "requested";
	run(tries);
	ck_assert_int_eq(came, 1);
	ck_assert_str_eq(subject_seen, "");
}
END_TEST

START_TEST(a_certificate_that_has_ended_is_refused)
{
	client = id_new("CN=late", NULL, -10, -2, &authority);
	client_secure(&client, &authority);
	rules.client_auth = "requested";
	run(tries);
	ck_assert_int_ne(came, 1);
	SAID("the certificate of CN=late expired on 20");
}
END_TEST

START_TEST(a_certificate_of_a_stranger_is_refused)
{
	struct id stranger = id_new("CN=stranger", NULL, 0, 10, NULL);

	client = id_new("CN=alice", NULL, 0, 10, &stranger);
	client_secure(&client, &authority);
	rules.client_auth = "required";
	run(tries);
	ck_assert_int_ne(came, 1);
	SAID("the certificate of CN=alice was issued by /CN=stranger, a certificate authority that is not in the trust store");
}
END_TEST

START_TEST(a_client_that_does_not_trust_us_is_explained)
{
	client_secure(NULL, &client);
	run(tries);
	ck_assert_int_ne(came, 1);
	SAID("the peer does not trust the certificate authority that issued our certificate");
}
END_TEST

START_TEST(versions_and_ciphers_have_to_meet)
{
	rules.protocols = "TLSv1.3";
	SSL_CTX_set_max_proto_version(client_ctx, TLS1_2_VERSION);
	run(tries);
	ck_assert_int_ne(came, 1);
	SAID("the peer supports none of the enabled TLS versions");
}
END_TEST

START_TEST(ciphers_have_to_meet)
{
	rules.ciphers = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, TLS_AES_256_GCM_SHA384";
	SSL_CTX_set_ciphersuites(client_ctx, "TLS_AES_128_GCM_SHA256");
	run(tries);
	ck_assert_int_ne(came, 1);
	SAID("the peer supports none of the enabled cipher suites");
}
END_TEST

static void
speaks_plainly(void)
{
	char c;

	client_dialled = NULL;
	client_recv = NULL;
	client_send = NULL;
	int fd = dial(port);
	give_frame(fd, "E", 1);
	ck_assert(!want(fd, &c, 1));
	close(fd);
	SAID("the client sent plaintext: its security.protocol");
	sleep(1); /* a line a second */
	fd = dial(port);
	give(fd, "GET / HTTP/1.1\r\n\r\n", 18);
	ck_assert(!want(fd, &c, 1));
	close(fd);
	SAID("looks like HTTP");
}

START_TEST(plaintext_is_recognised)
{
	run(speaks_plainly);
	ck_assert_int_eq(opened, 0);
}
END_TEST

static void
stops_halfway(void)
{
	static const uint8_t half[] = { 22, 3, 1, 1, 0, 1, 0, 0 };
	char c;

	client_dialled = NULL;
	client_recv = NULL;
	client_send = NULL;
	int fd = dial(port), mute = dial(port);
	give(fd, half, sizeof half);
	ck_assert(!want(fd, &c, 1));
	ck_assert(!want(mute, &c, 1));
	close(fd);
	close(mute);
	SAID("the handshake timed out");
}

START_TEST(half_a_handshake_ends)
{
	options.connect_ms = 300;
	run(stops_halfway);
	ck_assert_int_eq(opened, 0);
}
END_TEST

/* Hands in the middle of a handshake when everything ends. */
static void
leaves_many(void)
{
	client_dialled = NULL;
	for (int i = 0; i < 200; i++) {
		int fd = dial(port);
		SSL *s = SSL_new(client_ctx);
		SSL_set_fd(s, fd);
		fcntl(fd, F_SETFL, O_NONBLOCK);
		(void)SSL_connect(s);
		SSL_free(s);
		if (i % 3 == 0)
			close(fd);
	}
}

START_TEST(many_may_leave_in_the_middle)
{
	run(leaves_many);
}
END_TEST

/* --- connections of ours */

static const char *whom;
static char answer[400];

static void
asks_us_to_dial(void)
{
	uint8_t q[100] = { 'D' };
	uint32_t len;
	int fd = dial(port);

	rk_put16(q + 1, port);
	strcpy((char *)q + 3, whom);
	give_frame(fd, q, 3 + (uint32_t)strlen(whom));
	uint8_t *p = want_frame(fd, &len);
	snprintf(answer, sizeof answer, "%.*s", (int)len, p);
	free(p);
	close(fd);
	ck_assert(within(&gone, opened, 2000));
}

static uint64_t full, resumed; /* our handshakes */

static void
dials_with(const char *host, struct host_tls_rules how, void (*asks)(void))
{
	how.dials = true;
	how.name = "to brokers";
	struct host_tls *ours = host_tls_new(&how, why, sizeof why);

	ck_assert_msg(ours != NULL, "%s", why);
	whom = host;
	options.line[RK_TO_BROKER] = &ours->line;
	run(asks);
	full = ours->full;
	resumed = ours->resumed;
	host_tls_free(ours);
}

static void
dials(const char *host, struct host_tls_rules how)
{
	dials_with(host, how, asks_us_to_dial);
}

START_TEST(we_speak_it_to_others)
{
	rules.client_auth = "required";
	client_secure(&client, &authority);
	dials("localhost", (struct host_tls_rules){ .keystore = id_file(&client, true), .truststore = rules.truststore,
		.identification = "https" });
	ck_assert_str_eq(answer, "echoed");
}
END_TEST

static void
asks_us_thrice(void)
{
	for (int i = 0; i < 3; i++)
		asks_us_to_dial();
}

START_TEST(we_come_back_with_half_a_handshake)
{
	static const char *const speaks[] = { "TLSv1.3", "TLSv1.2" };

	rules.client_auth = "required";
	client_secure(&client, &authority);
	dials_with("localhost", (struct host_tls_rules){ .keystore = id_file(&client, true), .truststore = rules.truststore,
		.identification = "https", .protocols = speaks[_i] }, asks_us_thrice);
	ck_assert_str_eq(answer, "echoed");
	ck_assert_uint_eq(full, 1);
	ck_assert_uint_eq(resumed, 2);
}
END_TEST

/* In TLS 1.3 the no comes when we think that all is well. */
START_TEST(we_may_be_wanted_to_show_a_certificate)
{
	rules.client_auth = "required";
	client_secure(&client, &authority);
	dials("localhost", (struct host_tls_rules){ .truststore = rules.truststore });
	ck_assert_str_eq(answer, "the peer requires a client certificate (ssl.keystore.location)");
}
END_TEST

START_TEST(an_address_has_to_stand_in_the_certificate)
{
	dials("127.0.0.1", (struct host_tls_rules){ .truststore = rules.truststore, .identification = "https" });
	ck_assert_str_eq(answer, "echoed");
}
END_TEST

START_TEST(a_certificate_for_another_name_is_refused)
{
	server = id_new("CN=localhost", "DNS:elsewhere.test", 0, 10, &authority);
	rules.keystore = id_file(&server, true);
	dials("localhost", (struct host_tls_rules){ .truststore = rules.truststore, .identification = "https" });
	ck_assert_str_eq(answer, "the TLS handshake failed (an earlier log line has the cause)");
	SAID("hostname verification failed: the certificate of CN=localhost is for ");
}
END_TEST

START_TEST(names_may_go_unchecked)
{
	server = id_new("CN=x", "DNS:elsewhere.test", 0, 10, &authority);
	rules.keystore = id_file(&server, true);
	dials("localhost", (struct host_tls_rules){ .truststore = rules.truststore, .identification = "" });
	ck_assert_str_eq(answer, "echoed");
}
END_TEST

START_TEST(who_is_dialled_has_to_be_trusted)
{
	dials("localhost", (struct host_tls_rules){ .truststore = id_file(&client, false) });
	ck_assert_str_eq(answer, "the TLS handshake failed (an earlier log line has the cause)");
	SAID("a certificate authority that is not in the trust store");
}
END_TEST

/* --- names */

/* What Java 17 makes of the same certificates. set: 0 begins a new part of the name, -1 belongs to the one before. */
static const struct {
	struct { const char *what, *value; int set; } part[8];
	const char *name;
} subjects[] = {
	{ { { "C", "DE", 0 }, { "ST", "Hessen", 0 }, { "L", "Bad Homburg", 0 }, { "O", "Example, Inc", 0 },
	      { "OU", "Team", 0 }, { "CN", "Alice", 0 }, { "emailAddress", "a@x.org", 0 } },
	    "1.2.840.113549.1.9.1=#16076140782e6f7267,CN=Alice,OU=Team,O=Example\\, Inc,L=Bad Homburg,ST=Hessen,C=DE" },
	{ { { "CN", " lead and trail ", 0 }, { "O", "a", 0 } }, "O=a,CN=\\ lead and trail\\ " },
	{ { { "DC", "org", 0 }, { "DC", "example", 0 }, { "UID", "bob", 0 }, { "CN", "B\xc3\xa4rbel", 0 } },
	    "CN=B\xc3\xa4rbel,UID=bob,DC=example,DC=org" },
	{ { { "CN", "multi", 0 }, { "O", "valued", -1 }, { "OU", "rdn", -1 }, { "C", "DE", 0 } },
	    "C=DE,OU=rdn+CN=multi+O=valued" },
	{ { { "serialNumber", "12", 0 }, { "street", "Road 1", 0 }, { "title", "Dr", 0 }, { "CN", "#hash", 0 } },
	    "CN=\\#hash,2.5.4.12=#0c024472,STREET=Road 1,2.5.4.5=#13023132" },
	{ { { "CN", "back\\slash", 0 } }, "CN=back\\\\slash" },
};

START_TEST(subjects_are_written_as_java_does)
{
	for (size_t i = 0; i < rk_countof(subjects); i++) {
		unsigned char *der = NULL;
		X509 *x = X509_new();
		X509_NAME *n = X509_get_subject_name(x);
		for (int k = 0; subjects[i].part[k].what != NULL; k++)
			ck_assert_int_eq(X509_NAME_add_entry_by_txt(n, subjects[i].part[k].what, MBSTRING_UTF8,
				(const unsigned char *)subjects[i].part[k].value, -1, -1, subjects[i].part[k].set), 1);
		int len = i2d_X509_NAME(n, &der);
		const unsigned char *at = der;
		X509_NAME *read = d2i_X509_NAME(NULL, &at, len); /* sets get their order on the way */
		X509_set_subject_name(x, read);
		char *name = host_tls_subject(x);
		ck_assert_str_eq(name, subjects[i].name);
		rk_mem_put(name);
		X509_NAME_free(read);
		OPENSSL_free(der);
		X509_free(x);
	}
	ids_end();
}
END_TEST

START_TEST(names_are_listed_for_people)
{
	/* localhost, and addresses of 5 and of 4 bytes */
	static const char odd[] = "DER:30:18:82:09:6c:6f:63:61:6c:68:6f:73:74:87:05:01:02:03:04:05:87:04:7f:00:00:01";
	char names[100];

	ck_assert_str_eq(host_tls_names(id_new("CN=a", odd, 0, 1, NULL).cert, names, sizeof names), "localhost, 127.0.0.1");
	ck_assert_str_eq(host_tls_names(id_new("CN=a", "IP:::1", 0, 1, NULL).cert, names, sizeof names), "::1, a");
	ck_assert_str_eq(host_tls_names(id_new("CN=a", "DNS:x,IP:::1", 0, 1, NULL).cert, names, 5), "x");
	ids_end();
}
END_TEST

/* --- what may be wrong in server.properties */

static void
refused(struct host_tls_rules r, const char *text)
{
	struct host_tls *t = host_tls_new(&r, why, sizeof why);

	ck_assert_ptr_null(t);
	ck_assert_msg(strstr(why, text) != NULL, "%s", why);
}

START_TEST(what_is_wrong_is_said)
{
	const char *key = id_file(&server, true), *cert = id_file(&authority, false);
	struct id both = { client.key, server.cert };

	refused((struct host_tls_rules){ 0 }, "ssl.keystore.location is not set");
	refused((struct host_tls_rules){ .keystore = "/nonexistent" }, "ssl.keystore.location=/nonexistent: No such file");
	refused((struct host_tls_rules){ .keystore = cert }, "there is no private key in it");
	refused((struct host_tls_rules){ .keystore = id_file(&both, true) }, "does not match the private key");
	refused((struct host_tls_rules){ .key = "x" }, "must be set together, but one is missing");
	refused((struct host_tls_rules){ .keystore = key, .truststore = "/etc/hostname" }, "not in PKCS12, JKS or PEM");
	refused((struct host_tls_rules){ .keystore = key, .client_auth = "maybe" }, "ssl.client.auth=maybe");
	refused((struct host_tls_rules){ .keystore = key, .protocols = "TLSv1.1" }, "only TLSv1.2 and TLSv1.3 are supported");
	refused((struct host_tls_rules){ .keystore = key, .protocols = "TLSv9" }, "TLSv9 is unknown");
	refused((struct host_tls_rules){ .keystore = key, .ciphers = "TLS_FOO" }, "none of these suites is supported");
	refused((struct host_tls_rules){ .keystore = key, .protocols = "TLSv1.2", .ciphers = "TLS_AES_128_GCM_SHA256" },
	    "has no suite for the TLS versions");
	ids_end();
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("host_tls");
	TCase *t = tcase_create("host_tls");
	const TTest *tests[] = { it_carries_the_same_as_plain_tcp, it_carries_the_same_in_tls_1_2, keys_are_renewed_on_the_way,
		a_client_may_ask_for_new_keys, who_renews_keys_and_says_nothing_is_let_go,
		who_says_all_at_once_is_heard, a_request_behind_buffered_records_is_read, an_idle_connection_costs_24_kib_at_most,
		a_session_is_resumed, a_client_without_a_certificate_may_be_refused,
		a_client_without_a_certificate_may_be_nobody, a_certificate_that_has_ended_is_refused,
		a_certificate_of_a_stranger_is_refused, a_client_that_does_not_trust_us_is_explained,
		versions_and_ciphers_have_to_meet, ciphers_have_to_meet, plaintext_is_recognised, half_a_handshake_ends,
		many_may_leave_in_the_middle, we_speak_it_to_others,
		we_may_be_wanted_to_show_a_certificate, an_address_has_to_stand_in_the_certificate,
		a_certificate_for_another_name_is_refused, names_may_go_unchecked, who_is_dialled_has_to_be_trusted,
		subjects_are_written_as_java_does, names_are_listed_for_people, what_is_wrong_is_said };

	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, setup, NULL);
	for (size_t i = 0; i < rk_countof(tests); i++)
		tcase_add_test(t, tests[i]);
	tcase_add_loop_test(t, we_come_back_with_half_a_handshake, 0, 2);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
