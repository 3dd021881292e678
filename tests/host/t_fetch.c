/* t_fetch.c - texts behind URLs: from files and from a server that answers well, oddly, late or not at all. */
#include <arpa/inet.h>
#include <dlfcn.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include "src/host/http/fetch.h"
#include "src/host/auth/token.h"
#include "tests/host/tls_help.h"
#include "tests/claim.h"

/* One connection after the other: hears a request, says what is in says, then closes; NULL: says nothing. */
static struct {
	int fd;
	uint16_t port;
	const char *says;
	const char *first; /* said once, before says */
	atomic_int requests;
	bool saw_certificate;
	SSL_CTX *ctx; /* NULL: plain */
	char heard[4000];
	bool halts; /* the client stands still while it is answered */
	bool tunnels; /* it is a proxy first, and keeps the CONNECT request in tunnel */
	char tunnel[1000];
	pthread_t thread, client;
} server;
static struct host_fetch f;
static char url[200];

static void
answer(int fd)
{
	SSL *s = server.ctx == NULL ? NULL : SSL_new(server.ctx);
	ssize_t n = 0, got = 1;

	if (server.halts && recv(fd, &(char){ 0 }, 1, MSG_PEEK) == 1)
		pthread_kill(server.client, SIGUSR1);
	if (server.tunnels && (recv(fd, server.tunnel, sizeof server.tunnel - 1, 0) <= 0
		|| send(fd, "HTTP/1.1 200 OK\r\n\r\n", 19, MSG_NOSIGNAL) != 19))
		server.tunnel[0] = '\0';
	if (s != NULL && (SSL_set_fd(s, fd) != 1 || SSL_accept(s) != 1)) {
		SSL_free(s);
		return;
	}
	while (got > 0 && strstr(server.heard, "\r\n\r\n") == NULL) {
		size_t room = sizeof server.heard - 1 - (size_t)n;
		got = s == NULL ? recv(fd, server.heard + n, room, 0) : SSL_read(s, server.heard + n, (int)room);
		n += got > 0 ? got : 0;
		server.heard[n] = '\0';
	}
	const char *says = server.first != NULL ? server.first : server.says;
	server.first = NULL;
	server.requests++;
	server.saw_certificate = s != NULL && SSL_get0_peer_certificate(s) != NULL;
	if (says == NULL)
		(void)!recv(fd, server.heard, 1, 0); /* until it gives up */
	else if (s == NULL)
		(void)!send(fd, says, strlen(says), MSG_NOSIGNAL);
	else
		SSL_write(s, says, (int)strlen(says));
	if (s != NULL)
		SSL_shutdown(s);
	SSL_free(s);
}

static void *
serve_all(void *arg)
{
	(void)arg;
	for (int fd; (fd = accept(server.fd, NULL, NULL)) >= 0 || errno == EMFILE;) {
		if (fd < 0)
			continue;
		server.heard[0] = '\0';
		answer(fd);
		close(fd);
	}
	return NULL;
}

/* A socket with a port of its own, where nobody listens yet. */
static int
bound(uint16_t *to)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t len = sizeof a;
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	ck_assert(bind(fd, (struct sockaddr *)&a, sizeof a) == 0 && getsockname(fd, (struct sockaddr *)&a, &len) == 0);
	*to = ntohs(a.sin_port);
	return fd;
}

static void
setup(void)
{
	static const char *const proxies[] = { "http_proxy", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY",
		"no_proxy", "NO_PROXY", "KAFKA_OPTS" };

	for (size_t i = 0; i < rk_countof(proxies); i++)
		unsetenv(proxies[i]);
	signal(SIGPIPE, SIG_IGN);
	server.fd = bound(&server.port);
	ck_assert_int_eq(listen(server.fd, 5), 0);
	pthread_create(&server.thread, NULL, serve_all, NULL);
}

static bool
get(const char *scheme, const char *host, const char *says)
{
	server.says = says;
	snprintf(url, sizeof url, "%s://%s:%d/keys?a=b", scheme, host, server.port);
	rk_mem_put(f.text);
	f.url = url;
	f.most = 1000;
	f.limit_ms = 5000;
	return host_fetch(&f);
}

START_TEST(files_are_read)
{
	char path[] = "/tmp/rookery-fetch-XXXXXX";
	int fd = mkstemp(path);

	ck_assert(fd >= 0 && write(fd, "text\n", 5) == 5);
	close(fd);
	snprintf(url, sizeof url, "file://%s", path);
	f = (struct host_fetch){ .url = url, .most = 5 };
	ck_assert_msg(host_fetch(&f), "%s", f.why);
	ck_assert(f.len == 5 && strcmp(f.text, "text\n") == 0);
	rk_mem_put(f.text);
	f.most = 4;
	ck_assert(!host_fetch(&f) && strstr(f.why, "longer") != NULL);
	unlink(path);
	ck_assert(!host_fetch(&f) && strstr(f.why, "No such file") != NULL);
	ck_assert_int_eq(mkfifo(path, 0600), 0);
	ck_assert_msg(!host_fetch(&f) && strstr(f.why, "regular") != NULL, "%s", f.why);
	unlink(path);
	ck_assert_ptr_null(dlopen("libcurl.so.4", RTLD_NOW | RTLD_NOLOAD)); /* files do not need it */
}
END_TEST

START_TEST(other_texts_are_no_urls)
{
	static const char *const bad[] = { "", "x", "/etc/passwd", "file:", "file:x", "file://host/x",
	    "ftp://host/x", "http:", "http:///x",
		"http://", "https://a b/" };
	char why[200];

	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(!host_fetch_can(bad[i], why, sizeof why), "%s", bad[i]);
	ck_assert(host_fetch_can("https://[::1]:8/x", why, sizeof why) && host_fetch_can("FILE:///x", why, sizeof why));
}
END_TEST

START_TEST(a_long_url_is_not_cut)
{
	static char text[5000];
	int n = snprintf(text, sizeof text, "http://127.0.0.1:%d/", server.port);

	memset(text + n, 'x', sizeof text - 1 - (size_t)n);
	f = (struct host_fetch){ .url = text, .most = 10, .limit_ms = 5000 };
	ck_assert(!host_fetch(&f) && strstr(f.why, "too long") != NULL);
	n = snprintf(text, sizeof text, "http://") + 300;
	memset(text + 7, 'x', 300);
	snprintf(text + n, sizeof text - (size_t)n, ":%d/", server.port);
	ck_assert(!host_fetch(&f) && strstr(f.why, "too long") != NULL);
	f = (struct host_fetch){ 0 };
}
END_TEST

START_TEST(a_server_is_asked_and_its_answer_taken)
{
	ck_assert_msg(get("http", "localhost", "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nkeys"), "%s", f.why);
	ck_assert(f.len == 4 && strcmp(f.text, "keys") == 0);
	ck_assert_msg(strncmp(server.heard, "GET /keys?a=b HTTP/1.1\r\n", 24) == 0, "%s", server.heard);
	ck_assert(get("http", "127.0.0.1",
	    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nke\r\n2\r\nys\r\n0\r\n\r\n"));
	ck_assert_str_eq(f.text, "keys");
	f.form = "grant_type=x";
	f.authorization = "Basic abc";
	ck_assert(get("http", "127.0.0.1", "HTTP/1.0 201 Created\r\n\r\nkeys"));
	ck_assert(strncmp(server.heard, "POST ", 5) == 0 && strstr(server.heard, "Authorization: Basic abc\r\n") != NULL);
	f.form = f.authorization = NULL;
}
END_TEST

START_TEST(a_bad_answer_is_none)
{
	static const struct {
		const char *says, *why;
	} bad[] = {
		{ "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", "404 Not Found" },
		{ "HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n", "302" },
		{ "HTTP/1.1 200 OK\r\nContent-Length: 1001\r\n\r\n", "longer than 1000" }, { "nonsense\r\n\r\n", "" }, { "", "" },
		{ "HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nkeys", "" },
	};

	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(!get("http", "127.0.0.1", bad[i].says) && f.why[0] != '\0' && strstr(f.why,
		    bad[i].why) != NULL, "%s: %s",
		    bad[i].says, f.why);
}
END_TEST

START_TEST(nobody_is_waited_for_too_long)
{
	atomic_bool stop = true;
	uint16_t free_port;

	server.says = NULL;
	snprintf(url, sizeof url, "http://127.0.0.1:%d/", server.port);
	f = (struct host_fetch){ .url = url, .most = 10, .limit_ms = 300 };
	ck_assert(!host_fetch(&f) && strstr(f.why, "within 300 ms") != NULL);
	f.limit_ms = 60000;
	f.stop = &stop;
	ck_assert(!host_fetch(&f) && strstr(f.why, "shutting down") != NULL);
	int closed = bound(&free_port);
	snprintf(url, sizeof url, "http://127.0.0.1:%d/", free_port);
	f.stop = NULL;
	ck_assert_msg(!host_fetch(&f) && strstr(f.why, "Connection refused") != NULL, "%s", f.why);
	close(closed);
	f = (struct host_fetch){ 0 };
}
END_TEST

START_TEST(by_https_a_server_shows_who_it_is)
{
	static const char good[] = "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nkeys";
	struct id authority = id_new("CN=authority", NULL, 0, 100, NULL), own = id_new("CN=issuer",
	    "DNS:localhost", 0, 100, &authority);
	struct id other = id_new("CN=other", NULL, 0, 100, NULL);

	server.ctx = SSL_CTX_new(TLS_server_method());
	ck_assert(SSL_CTX_use_certificate(server.ctx, own.cert) == 1 && SSL_CTX_use_PrivateKey(server.ctx, own.key) == 1);
	f.trust.truststore = id_file(&authority, false);
	ck_assert_msg(get("https", "localhost", good), "%s", f.why);
	ck_assert_str_eq(f.text, "keys");
	ck_assert_msg(!get("https", "127.0.0.1", good) && strstr(f.why, "certificate") != NULL, "%s", f.why);
	f.trust.truststore = id_file(&other, false);
	ck_assert_msg(!get("https", "localhost", good) && strstr(f.why, "certificate") != NULL, "%s", f.why);
	f.trust.truststore = "/nowhere";
	ck_assert(!get("https", "localhost", good) && strstr(f.why, "/nowhere") != NULL);
	SSL_CTX_free(server.ctx);
	server.ctx = NULL;
	ids_end();
}
END_TEST

static void
halt(int sig)
{
	(void)sig;
	usleep(150000);
}

/* Time is up in the very moment in which the handshake ends and the question is sent. */
START_TEST(who_gives_up_leaves_nothing_behind)
{
	struct id own = id_new("CN=issuer", "DNS:localhost", 0, 100, NULL);
	size_t before = 0;

	server.ctx = SSL_CTX_new(TLS_server_method());
	ck_assert(SSL_CTX_use_certificate(server.ctx, own.cert) == 1 && SSL_CTX_use_PrivateKey(server.ctx, own.key) == 1);
	SSL_CTX_set_session_cache_mode(server.ctx, SSL_SESS_CACHE_OFF);
	f = (struct host_fetch){ .url = url, .most = 10, .limit_ms = 100, .trust.truststore = id_file(&own, false) };
	snprintf(url, sizeof url, "https://localhost:%d/", server.port);
	server.client = pthread_self();
	signal(SIGUSR1, halt);
	server.halts = true;
	for (int i = 0; i < 12; i++) {
		ck_assert_msg(!host_fetch(&f) && strstr(f.why, "within 100 ms") != NULL, "%s", f.why);
		before = i == 1 ? mallinfo2().uordblks : before;
	}
	ck_assert_uint_lt(mallinfo2().uordblks, before + 200000); /* a connection has 40000 */
	f = (struct host_fetch){ 0 };
	ids_end();
}
END_TEST

/* --- HTTP as real servers speak it. libcurl resolves every NAME.localhost to the loopback address by itself. */

#define KEYS "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nkeys"
#define FAILS(call, text) ck_assert_msg(!(call) && strstr(f.why, text) != NULL, "%s", f.why)
#define HEARD(text) ck_assert_msg(strstr(server.heard, text) != NULL, "%s", server.heard)

START_TEST(informational_responses_and_chunk_extensions_are_understood)
{
	ck_assert_msg(get("http", "u:p@127.0.0.1", "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" KEYS), "%s", f.why);
	ck_assert_str_eq(f.text, "keys");
	HEARD("\r\nUser-Agent: rookery/");
	ck_assert_ptr_null(strstr(server.heard, "Authorization"));
	ck_assert(get("http", "127.0.0.1", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4;a=b\r\nkeys\r\n0\r\n\r\n"));
	ck_assert_str_eq(f.text, "keys");
}
END_TEST

START_TEST(headers_and_bodies_without_a_length_are_limited)
{
	static char says[100000];
	char *to = stpcpy(says, "HTTP/1.1 200 OK\r\n");

	while (to < says + 70000)
		to = stpcpy(to, "A: bcdefghijklmnop\r\n");
	FAILS(get("http", "127.0.0.1", says), "headers are longer than 64 KiB");
	memcpy(says, "HTTP/1.0 200 OK\r\n\r\n", 19);
	FAILS(get("http", "127.0.0.1", says), "longer than 1000");
}
END_TEST

/* The next response redirects to a path of the same server, under that scheme and name. */
static const char *
redirect(int status, const char *scheme, const char *host, int to_port)
{
	static char says[300];

	snprintf(says, sizeof says, "HTTP/1.1 %d Moved\r\nLocation: %s://%s:%d/new\r\nContent-Length: 3\r\n\r\nold", status,
	    scheme, host, to_port);
	server.requests = 0;
	return server.first = says;
}

START_TEST(redirects_are_followed_within_limits)
{
	server.first = "HTTP/1.1 301 Moved\r\nLocation: ../new\r\nContent-Length: 0\r\n\r\n";
	ck_assert_msg(get("http", "127.0.0.1", KEYS), "%s", f.why);
	HEARD("GET /new ");
	redirect(302, "http", "localhost", server.port);
	ck_assert_msg(get("http", "127.0.0.1", KEYS), "%s", f.why);
	ck_assert_str_eq(f.text, "keys");
	FAILS(get("http", "127.0.0.1", redirect(302, "http", "127.0.0.1", server.port)), "more than 5 redirects");
	ck_assert_int_eq(server.requests, 6);
	redirect(302, "ftp", "127.0.0.1", server.port);
	FAILS(get("http", "127.0.0.1", KEYS), "not an http or https URL");
	ck_assert_int_eq(server.requests, 1);
	server.first = "HTTP/1.1 302 Found\r\nLocation: file:///nowhere/keys\r\nContent-Length: 0\r\n\r\n";
	FAILS(get("http", "127.0.0.1", KEYS), "not an http or https URL");
}
END_TEST

START_TEST(credentials_follow_a_redirect_only_on_the_same_server)
{
	uint16_t other_port;
	int other = bound(&other_port);

	f.form = "grant_type=x";
	f.authorization = "Basic abc";
	redirect(307, "http", "127.0.0.1", server.port);
	ck_assert_msg(get("http", "127.0.0.1", KEYS), "%s", f.why);
	HEARD("POST /new ");
	HEARD("Authorization: Basic abc");
	redirect(303, "http", "127.0.0.1", server.port);
	ck_assert_msg(get("http", "127.0.0.1", KEYS), "%s", f.why);
	HEARD("GET /new ");
	redirect(307, "http", "localhost", server.port);
	FAILS(get("http", "127.0.0.1", KEYS), "credentials are not sent to another server");
	ck_assert_int_eq(server.requests, 1);
	redirect(307, "http", "127.0.0.1", other_port);
	FAILS(get("http", "127.0.0.1", KEYS), "credentials are not sent to another server");
	close(other);
}
END_TEST

static int
accept_any(int good, X509_STORE_CTX *chain)
{
	(void)good;
	(void)chain;
	return 1;
}

static void
serve_https(void)
{
	struct id own = id_new("CN=issuer", "DNS:localhost,DNS:issuer.localhost", 0, 100, NULL);

	server.ctx = SSL_CTX_new(TLS_server_method());
	ck_assert(SSL_CTX_use_certificate(server.ctx, own.cert) == 1 && SSL_CTX_use_PrivateKey(server.ctx, own.key) == 1);
	SSL_CTX_set_verify(server.ctx, SSL_VERIFY_PEER, accept_any);
	f.trust.truststore = id_file(&own, false);
}

START_TEST(a_redirect_neither_leaves_https_nor_takes_the_client_certificate_along)
{
	struct id client = id_new("CN=client", NULL, 0, 100, NULL);

	serve_https();
	f.trust.keystore = id_file(&client, true);
	redirect(302, "https", "localhost", server.port);
	ck_assert_msg(get("https", "localhost", KEYS), "%s", f.why);
	ck_assert(server.saw_certificate);
	redirect(302, "https", "issuer.localhost", server.port);
	ck_assert_msg(get("https", "localhost", KEYS), "%s", f.why);
	ck_assert(!server.saw_certificate);
	redirect(302, "http", "localhost", server.port);
	FAILS(get("https", "localhost", KEYS), "from https to http");
	redirect(302, "https", "other.localhost", server.port);
	FAILS(get("https", "localhost", KEYS), "not valid for the name other.localhost");
	ids_end();
}
END_TEST

static void
set_variable(const char *name, const char *before, const char *after)
{
	char value[300];

	snprintf(value, sizeof value, "%s%d%s", before, server.port, after);
	setenv(name, value, 1);
}

/* The server is its own proxy: a request for a proxy has the whole URL. */
static bool
proxied(const char *host)
{
	ck_assert_msg(get("http", host, KEYS), "%s", f.why);
	return strncmp(server.heard, "GET http://", 11) == 0;
}

START_TEST(proxies_come_from_the_environment_or_from_java_properties)
{
	static const char java[] = "-Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort=";

	ck_assert(!proxied("issuer.localhost"));
	set_variable("http_proxy", "http://127.0.0.1:", "");
	ck_assert(proxied("issuer.localhost") && !proxied("localhost") && !proxied("127.0.0.1"));
	setenv("no_proxy", "issuer.localhost", 1);
	ck_assert(!proxied("issuer.localhost") && proxied("other.localhost"));
	unsetenv("http_proxy");
	set_variable("KAFKA_OPTS", java, " -Dhttp.nonProxyHosts=a.*|*.b.localhost|c.localhost");
	ck_assert(proxied("issuer.localhost") && proxied("b.localhost") && proxied("cc.localhost"));
	ck_assert(!proxied("a.localhost") && !proxied("x.b.localhost") && !proxied("c.localhost"));
}
END_TEST

START_TEST(a_direct_request_uses_no_proxy_and_follows_no_redirect)
{
	set_variable("http_proxy", "http://127.0.0.1:", "");
	f.direct = true;
	ck_assert(!proxied("node.localhost"));
	redirect(302, "http", "127.0.0.1", server.port);
	FAILS(get("http", "127.0.0.1", KEYS), "HTTP 302");
	ck_assert_int_eq(server.requests, 1);
}
END_TEST

START_TEST(https_goes_through_a_tunnel)
{
	set_variable("https_proxy", "http://127.0.0.1:", "");
	FAILS(get("https", "issuer.localhost", "HTTP/1.1 407 No\r\nContent-Length: 0\r\n\r\n"), "proxy refused the tunnel");
	serve_https();
	server.tunnels = true;
	ck_assert_msg(get("https", "issuer.localhost", KEYS), "%s", f.why);
	ck_assert_msg(strncmp(server.tunnel, "CONNECT issuer.localhost:", 25) == 0, "%s", server.tunnel);
	ids_end();
}
END_TEST

/* First the library cannot be loaded, then it has no socket. */
START_TEST(a_lack_of_file_descriptors_is_a_failure_that_passes)
{
	struct rlimit before, none;

	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &before), 0);
	none = (struct rlimit){ 0, before.rlim_max };
	for (int round = 0; round < 2; round++) {
		(void)setrlimit(RLIMIT_NOFILE, &none);
		bool good = get("http", "127.0.0.1", KEYS);
		(void)setrlimit(RLIMIT_NOFILE, &before);
		ck_assert_msg(!good && (strstr(f.why, "cannot load libcurl") != NULL) == (round == 0), "%s", f.why);
		ck_assert_msg(get("http", "127.0.0.1", KEYS), "%s", f.why);
	}
}
END_TEST

/* --- tokens */

static const char *
key(const void *arg, const char *name)
{
	const char *const *pair = arg;

	while (*pair != NULL && strcmp(*pair, name) != 0)
		pair += 2;
	return *pair == NULL ? NULL : pair[1];
}

START_TEST(a_token_is_asked_for_in_the_clients_name)
{
	static const char token[] = "e30.eyJzdWIiOiJib2IiLCJpYXQiOjEsImV4cCI6MjAwMH0.c2ln"; /* sub bob, iat 1, exp 2000 */
	const char *pairs[] = { "sasl.oauthbearer.token.endpoint.url", url,
	    "sasl.oauthbearer.client.credentials.client.id", "bob", NULL };
	struct host_token_words words = { pairs, key, rk_lit("Module required clientSecret=\"a:b\" scope=\"x y&z\";"),
		NULL };
	struct host_token t = { 0 };
	struct rk_arena a;
	char why[500], says[300];

	rk_arena_init(&a, 1 << 16);
	snprintf(url, sizeof url, "http://127.0.0.1:%d/token", server.port);
	snprintf(says, sizeof says, "HTTP/1.0 200 OK\r\n\r\n{\"access_token\":\"%s\",\"expires_in\":5}", token);
	server.says = says;
	ck_assert_msg(host_token_plan(&words, &a, &f, why, sizeof why), "%s", why);
	ck_assert_str_eq(f.form, "grant_type=client_credentials&scope=x+y%26z");
	ck_assert_str_eq(f.authorization, "Basic Ym9iOmE6Yg==");
	ck_assert_msg(host_token_get(&f, &t, why, sizeof why), "%s", why);
	ck_assert(strcmp(t.text, token) == 0 && strcmp(t.user, "bob") == 0 && t.made_ms == 1000 && t.ends_ms == 2000000);
	server.says = "HTTP/1.0 200 OK\r\n\r\n{\"access_token\":\"opaque\"}";
	ck_assert(!host_token_get(&f, &t, why, sizeof why) && strstr(why, "not a signed JWT") != NULL && t.text != NULL);
	server.says = "HTTP/1.0 200 OK\r\n\r\n{\"token\":\"opaque\"}";
	ck_assert(!host_token_get(&f, &t, why, sizeof why) && strstr(why, "access_token") != NULL);
	server.says = "HTTP/1.0 200 OK\r\n\r\n{\"access_token\":\"\"}";
	ck_assert(!host_token_get(&f, &t, why, sizeof why) && strstr(why, "access_token") != NULL);
	words.jaas = RK_STR_NULL;
	ck_assert(!host_token_plan(&words, &a, &f, why, sizeof why) && strstr(why, "client.secret is not set") != NULL);
	pairs[0] = "x";
	ck_assert(!host_token_plan(&words, &a, &f, why, sizeof why) && strstr(why, "endpoint.url is not set") != NULL);
	host_token_free(&t);
	rk_arena_free(&a);
}
END_TEST

START_TEST(the_clients_oauth_keys_are_honoured_and_the_issuers_error_is_shown)
{
	const char *pairs[] = { "sasl.oauthbearer.token.endpoint.url", url, "sasl.oauthbearer.header.urlencode", "TRUE",
		"sasl.oauthbearer.sub.claim.name", "azp", NULL };
	struct host_token_words words = { pairs, key, rk_lit("Module required clientId=\"a:b\" clientSecret=\"c +\";"),
		NULL };
	struct host_token t = { 0 };
	struct rk_arena a;
	char why[600];

	rk_arena_init(&a, 1 << 16);
	snprintf(url, sizeof url, "http://127.0.0.1:%d/token", server.port);
	ck_assert_msg(host_token_plan(&words, &a, &f, why, sizeof why), "%s", why);
	ck_assert_str_eq(f.authorization, "Basic YSUzQWI6YyslMkI="); /* a%3Ab:c+%2B */
	server.says = "HTTP/1.0 200 OK\r\n\r\n{\"access_token\":\"e30.eyJhenAiOiJhcHAiLCJleHAiOjJ9.c2ln\"}"; /* azp app */
	ck_assert_msg(host_token_get(&f, &t, why, sizeof why), "%s", why);
	ck_assert_str_eq(t.user, "app");
	server.says = "HTTP/1.0 401 No\r\n\r\n{\"error\":\"invalid_client\",\"error_description\":\"Expired.\\n\\u001b[2J\"}";
	ck_assert(!host_token_get(&f, &t, why, sizeof why));
	ck_assert_msg(strstr(why, "HTTP 401 No: invalid_client: Expired. ?[2J") != NULL, "%s", why);
	server.says = "HTTP/1.0 200 OK\r\n\r\n{\"error_description\":\"Unknown scope\"}";
	ck_assert(!host_token_get(&f, &t, why, sizeof why) && strstr(why, "no access_token: Unknown scope") != NULL);
	pairs[3] = "yes";
	ck_assert(!host_token_plan(&words, &a, &f, why, sizeof why) && strstr(why, "true or false") != NULL);
	host_token_free(&t);
	rk_arena_free(&a);
}
END_TEST

START_TEST(a_file_may_have_no_token)
{
	char path[] = "/tmp/rookery-token-XXXXXX", why[500];
	int fd = mkstemp(path);
	struct host_token t = { 0 };

	ck_assert(fd >= 0);
	snprintf(url, sizeof url, "file://%s", path);
	f = (struct host_fetch){ .url = url, .most = 100 };
	ck_assert(!host_token_get(&f, &t, why, sizeof why) && strstr(why, "no token found") != NULL);
	ck_assert(write(fd, " \n", 2) == 2);
	ck_assert(!host_token_get(&f, &t, why, sizeof why) && strstr(why, "no token found") != NULL);
	close(fd);
	unlink(path);
	f = (struct host_fetch){ 0 };
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { files_are_read, other_texts_are_no_urls, a_long_url_is_not_cut,
		a_server_is_asked_and_its_answer_taken, a_bad_answer_is_none, nobody_is_waited_for_too_long,
		by_https_a_server_shows_who_it_is, who_gives_up_leaves_nothing_behind,
		a_token_is_asked_for_in_the_clients_name,
		informational_responses_and_chunk_extensions_are_understood, headers_and_bodies_without_a_length_are_limited,
		redirects_are_followed_within_limits, credentials_follow_a_redirect_only_on_the_same_server,
		a_redirect_neither_leaves_https_nor_takes_the_client_certificate_along,
		proxies_come_from_the_environment_or_from_java_properties, https_goes_through_a_tunnel,
		a_direct_request_uses_no_proxy_and_follows_no_redirect,
		a_lack_of_file_descriptors_is_a_failure_that_passes,
		the_clients_oauth_keys_are_honoured_and_the_issuers_error_is_shown, a_file_may_have_no_token };

	return claims("fetch", all, rk_countof(all), setup, NULL);
}
