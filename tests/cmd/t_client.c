/* t_client.c - what a command says of a broker that hangs up on it, and of one whose TLS is not what it expects. */
#include <arpa/inet.h>
#include <check.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <sys/socket.h>
#include "protocol/gen/api_versions.h"
#include "protocol/gen/metadata.h"
#include "src/cmd/client/client.h"
#include "src/cmd/client/request/retry.h"
#include "src/host/tls/tls.h"
#include "tests/host/stores.h"

/* The program's own says it on standard error. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	(void)fmt;
	return 1;
}

/* --- a broker that only tells its versions */

static struct broker {
	int fd;
	int greetings[4]; /* how often each connection is told, before it is closed; 0: nobody listens any more */
	SSL_CTX *tls;     /* NULL: plain */
	SSL *ssl;         /* of the connection */
} broker;

static void
give(int fd, const void *p, size_t len)
{
	if (broker.ssl != NULL)
		ck_assert_int_eq(SSL_write(broker.ssl, p, (int)len), (int)len);
	else
		ck_assert_int_eq(send(fd, p, len, MSG_NOSIGNAL), (ssize_t)len);
}

static bool
take(int fd, void *p, size_t len)
{
	return broker.ssl != NULL ? SSL_read(broker.ssl, p, (int)len) == (int)len
				  : recv(fd, p, len, MSG_WAITALL) == (ssize_t)len;
}

static void
tell_versions(int fd, const struct kp_head *h)
{
	static const int16_t keys[] = {KP_API_VERSIONS, KP_METADATA};
	struct kp_api_versions_res res;
	struct rk_arena a;
	struct rk_out out;
	uint8_t size[4];

	rk_arena_init(&a, 1 << 20);
	kp_defaults(&kp_api_versions_res_d, &res);
	res.api_keys.at = rk_arena_get(&a, rk_countof(keys), sizeof *res.api_keys.at);
	res.api_keys.len = rk_countof(keys);
	for (size_t i = 0; i < rk_countof(keys); i++) {
		res.api_keys.at[i].api_key = keys[i];
		res.api_keys.at[i].max_version = 4;
	}
	rk_out_init(&out, &a);
	kp_answer_head(h->key, h->version, h->correlation_id, &out);
	kp_write(&kp_api_versions_res_d, h->version, &res, &out);
	struct rk_str all = rk_out_flat(&out, &a);
	rk_put32(size, (uint32_t)all.len);
	give(fd, size, 4);
	give(fd, all.at, (size_t)all.len);
	rk_arena_free(&a);
}

/* False: it left. */
static bool
hear(int fd, struct kp_head *h)
{
	uint8_t frame[1000];

	if (!take(fd, frame, 4))
		return false;
	uint32_t len = rk_get32(frame);
	if (len > sizeof frame) /* a client that speaks TLS to a plain port */
		return false;
	ck_assert(take(fd, frame, len));
	ck_assert_int_eq(kp_head_read(frame, len, h), RK_OK);
	return true;
}

static void *
serve(void *arg)
{
	struct kp_head h;

	(void)arg;
	for (int i = 0; broker.greetings[i] > 0; i++) {
		int fd = accept(broker.fd, NULL, NULL);
		if (fd < 0)
			break;
		char *cause = NULL;
		if (broker.tls != NULL) {
			broker.ssl = SSL_new(broker.tls);
			SSL_set_app_data(broker.ssl, &cause);
			SSL_set_fd(broker.ssl, fd);
		}
		if (broker.ssl == NULL || SSL_accept(broker.ssl) == 1)
			for (int left = broker.greetings[i]; hear(fd, &h) && left > 0 && h.key == KP_API_VERSIONS; left--)
				tell_versions(fd, &h);
		SSL_free(broker.ssl);
		broker.ssl = NULL;
		rk_mem_put(cause);
		if (broker.greetings[i + 1] == 0)
			close(broker.fd); /* before the client hears of it */
		close(fd);
	}
	return NULL;
}

static uint16_t
begin(struct broker b, pthread_t *thread)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof a;

	broker = b;
	broker.fd = socket(AF_INET, SOCK_STREAM, 0);
	ck_assert_int_eq(bind(broker.fd, (struct sockaddr *)&a, sizeof a), 0);
	ck_assert_int_eq(listen(broker.fd, 5), 0);
	ck_assert_int_eq(getsockname(broker.fd, (struct sockaddr *)&a, &len), 0);
	ck_assert_int_eq(pthread_create(thread, NULL, serve, NULL), 0);
	return ntohs(a.sin_port);
}

/* What a command says that asks for the brokers. */
static const char *
asked(struct broker b)
{
	static char why[600];
	struct cmd_client c;
	pthread_t thread;
	char address[40];

	snprintf(address, sizeof address, "127.0.0.1:%u", begin(b, &thread));
	ck_assert_msg(cmd_client_open(&c, address, NULL, false), "%s", c.why);
	ck_assert(!cmd_client_brokers(&c));
	snprintf(why, sizeof why, "%s", c.why);
	cmd_client_close(&c);
	pthread_join(thread, NULL);
	ck_assert_msg(strncmp(why, address, strlen(address)) == 0, "%s", why);
	return why + strlen(address);
}

START_TEST(who_hangs_up_twice_may_want_a_login)
{
	ck_assert_str_eq(asked((struct broker){.greetings = {1, 1}}), " closed the connection before it responded: the "
		"listener may require SASL authentication (security.protocol=SASL_PLAINTEXT)");
}
END_TEST

START_TEST(who_hangs_up_once_may_have_been_stopped)
{
	static const char plain[] = " closed the connection before it responded";

	ck_assert_str_eq(asked((struct broker){.greetings = {1}}), plain);
	ck_assert_str_eq(asked((struct broker){.greetings = {1, 2}}), plain); /* and was started again */
}
END_TEST

/* --- TLS */

static char folder[40];

/* A store as a file, whose path lives until the test's end. */
static const char *
store(const char *name, const void *bytes, size_t len)
{
	static char path[4][60];
	static int next;
	char *to = path[next++ % 4];

	if (folder[0] == 0)
		ck_assert_ptr_nonnull(mkdtemp(strcpy(folder, "/tmp/t_client.XXXXXX")));
	snprintf(to, sizeof path[0], "%s/%s", folder, name);
	FILE *f = fopen(to, "w");
	ck_assert(f != NULL && fwrite(bytes, len, 1, f) == 1 && fclose(f) == 0);
	return to;
}
#define STORE(bytes) store(#bytes, bytes, sizeof bytes)

/* Our own is CN=localhost, from Java's own tool, in each form. */
static SSL_CTX *
shows(const char *client_auth)
{
	struct host_tls_rules r = {.name = "test", .keystore = STORE(key_jks), .keystore_password = "storepw",
	    .key_password = "k\xc3\xa9ypwd", .truststore = STORE(trust_p12), .truststore_password = "changeit",
	    .client_auth = client_auth};
	char why[300];
	int64_t ends_s;
	SSL_CTX *ctx = host_tls_context(&r, &ends_s, why, sizeof why);

	ck_assert_msg(ctx != NULL, "%s", why);
	return ctx;
}

/* What becomes of a command with these properties, "key=value" up to NULL: "" when it is served. */
static const char *
opens(struct broker b, const char *host, const char *const *pair)
{
	static char why[700];
	struct cmd_props p = {0};
	struct cmd_client c;
	pthread_t thread;
	char address[40];

	for (; *pair != NULL; pair++)
		ck_assert(cmd_props_add(&p, *pair));
	cmd_props_set(&p, "socket.connection.setup.timeout.ms", "60000"); /* on a machine that is busy */
	cmd_props_set(&p, "request.timeout.ms", "60000");
	snprintf(address, sizeof address, "%s:%u", host, begin(b, &thread));
	bool good = cmd_client_open_as(&c, address, &p, false);
	ck_assert(good == (c.why[0] == 0 || strncmp(c.why, "there is no address", 19) == 0));
	snprintf(why, sizeof why, "%s", good ? "" : c.why);
	cmd_client_close(&c);
	cmd_props_free(&p);
	shutdown(broker.fd, SHUT_RDWR); /* it may have expected more of us */
	pthread_join(thread, NULL);
	SSL_CTX_free(b.tls);
	return why;
}
#define OPENS(b, host, ...) opens((struct broker)b, host, (const char *const[]){__VA_ARGS__, NULL})
#define B(...) {__VA_ARGS__}
#define HAS(why, part) ck_assert_msg(strstr(why, part) != NULL, "%s", why)

static char trusts[100], pem[1200];

static void
write_stores(void)
{
	snprintf(trusts, sizeof trusts, "ssl.truststore.location=%s", STORE(trust_jks));
	snprintf(pem, sizeof pem, "ssl.truststore.certificates=%s", cert_pem);
}

static void
remove_stores(void)
{
	char command[80];

	snprintf(command, sizeof command, "rm -r %s", folder);
	ck_assert_int_eq(system(command), 0);
	folder[0] = 0;
}

START_TEST(a_command_speaks_tls)
{
	ck_assert_str_eq(OPENS(B(.greetings = {1}, .tls = shows(NULL)), "localhost", "security.protocol=SSL", trusts), "");
	ck_assert_str_eq(OPENS(B(.greetings = {1}, .tls = shows(NULL)), "localhost", "security.protocol=SSL", pem), "");
}
END_TEST

START_TEST(it_believes_no_other_certificate)
{
	const char *why = OPENS(B(.greetings = {1}, .tls = shows(NULL)), "localhost", "security.protocol=SSL");

	HAS(why, "the certificate of CN=localhost was issued by");
	HAS(why, "ssl.truststore.location is not set");
}
END_TEST

START_TEST(the_name_that_was_dialled_counts)
{
	static const char off[] = "ssl.endpoint.identification.algorithm=";

	const char *why = OPENS(B(.greetings = {1}, .tls = shows(NULL)), "127.1", "security.protocol=SSL", trusts);
	HAS(why, "for localhost, 127.0.0.1, not for 127.1");
	ck_assert_str_eq(OPENS(B(.greetings = {1}, .tls = shows(NULL)), "127.1", "security.protocol=SSL", trusts, off), "");
}
END_TEST

START_TEST(a_plain_port_is_known_as_one)
{
	const char *why = OPENS(B(.greetings = {1, 1}), "localhost", "security.protocol=SSL", trusts);

	HAS(why, " uses plaintext, not TLS");
}
END_TEST

START_TEST(a_port_with_tls_is_known_as_one)
{
	const char *why = OPENS(B(.greetings = {1, 1}, .tls = shows(NULL)), "localhost", "client.id=x");

	HAS(why, " uses TLS: set security.protocol=SSL");
	HAS(why, " in a file passed with --command-config");
}
END_TEST

START_TEST(a_node_may_want_a_certificate)
{
	static const char password[] = "ssl.keystore.password=changeit";
	char own[100];

	const char *why =
	    OPENS(B(.greetings = {1}, .tls = shows("required")), "localhost", "security.protocol=SSL", trusts);
	HAS(why, "ssl.keystore.location");
	snprintf(own, sizeof own, "ssl.keystore.location=%s", STORE(key_p12));
	ck_assert_str_eq(OPENS(B(.greetings = {1}, .tls = shows("required")), "localhost", "security.protocol=SSL", trusts,
	    own, password), "");
}
END_TEST

START_TEST(a_request_in_doubt_is_repeated_only_if_it_may_be)
{
	const struct cmd_client refused = {.err = RK_NOT_CONTROLLER}, timed_out = {.err = RK_REQUEST_TIMED_OUT};
	struct cmd_retry r = {.deadline_ms = INT64_MAX, .at_most_once = true};

	ck_assert(cmd_retry_again(&r, &refused, "") && !r.in_doubt);
	ck_assert(!cmd_retry_again(&r, &timed_out, "") && r.in_doubt);
	r.at_most_once = false;
	ck_assert(cmd_retry_again(&r, &timed_out, ""));
	r.deadline_ms = cmd_now_ms();
	ck_assert(!cmd_retry_again(&r, &refused, ""));
}
END_TEST

START_TEST(what_cannot_be_read_is_named)
{
	struct cmd_props p = {0};
	struct cmd_client c;

	ck_assert(cmd_props_add(&p, "security.protocol=SSL") && cmd_props_add(&p, "ssl.truststore.location=/nowhere"));
	ck_assert(!cmd_client_open_as(&c, "localhost:1", &p, false));
	ck_assert_str_eq(c.why, "ssl.truststore.location=/nowhere: No such file or directory");
	cmd_client_close(&c);
	ck_assert(cmd_props_add(&p, "security.protocol=TLS"));
	ck_assert(!cmd_client_open_as(&c, "localhost:1", &p, false));
	ck_assert_ptr_nonnull(strstr(c.why, "unknown security.protocol=TLS"));
	cmd_client_close(&c);
	cmd_props_free(&p);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("cmd_client");
	TCase *t = tcase_create("cmd_client");

	tcase_add_test(t, who_hangs_up_twice_may_want_a_login);
	tcase_add_test(t, who_hangs_up_once_may_have_been_stopped);
	suite_add_tcase(s, t);
	t = tcase_create("tls");
	tcase_set_timeout(t, 100);
	tcase_add_checked_fixture(t, write_stores, remove_stores);
	tcase_add_test(t, a_command_speaks_tls);
	tcase_add_test(t, it_believes_no_other_certificate);
	tcase_add_test(t, the_name_that_was_dialled_counts);
	tcase_add_test(t, a_plain_port_is_known_as_one);
	tcase_add_test(t, a_port_with_tls_is_known_as_one);
	tcase_add_test(t, a_node_may_want_a_certificate);
	tcase_add_test(t, what_cannot_be_read_is_named);
	tcase_add_test(t, a_request_in_doubt_is_repeated_only_if_it_may_be);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
