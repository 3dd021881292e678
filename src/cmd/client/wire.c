/* wire.c - sockets and TLS of the commands. */
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include "src/cmd/client/wire.h"
#include "src/host/host.h"
#include "src/host/tls/tls.h"

static bool
wait_for(int fd, short what, int64_t until_ms)
{
	struct pollfd p = {.fd = fd, .events = what};
	int64_t left;

	while ((left = until_ms - cmd_now_ms()) >= 0) {
		int n = poll(&p, 1, (int)rk_min(left, INT_MAX));
		if (n > 0)
			return true;
		if (n < 0 && errno != EINTR)
			return false;
	}
	errno = ETIMEDOUT;
	return false;
}

static bool
connect_one(const struct addrinfo *ai, int64_t timeout_ms, int *fd)
{
	int e = 0, one = 1;
	socklen_t len = sizeof e;

	*fd = socket(ai->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (*fd < 0)
		return false;
	if (connect(*fd, ai->ai_addr, ai->ai_addrlen) == 0
	    || (errno == EINPROGRESS && wait_for(*fd, POLLOUT, cmd_now_ms() + timeout_ms)
		&& getsockopt(*fd, SOL_SOCKET, SO_ERROR, &e, &len) == 0 && e == 0)) {
		setsockopt(*fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
		return true;
	}
	e = e != 0 ? e : errno;
	close(*fd);
	*fd = -1;
	errno = e;
	return false;
}

bool
cmd_wire_dial(struct cmd_wire *w, const char *host, const char *port, int64_t timeout_ms, int *gai)
{
	struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *list;

	*w = (struct cmd_wire){.fd = -1};
	*gai = getaddrinfo(host, port, &hints, &list);
	if (*gai != 0)
		return false;
	for (struct addrinfo *ai = list; ai != NULL && w->fd < 0; ai = ai->ai_next)
		(void)connect_one(ai, timeout_ms, &w->fd);
	int e = errno;
	freeaddrinfo(list);
	errno = e;
	return w->fd >= 0;
}

/* --- TLS */

/* OpenSSL's own would raise SIGPIPE. */
static int
give(BIO *b, char *to, int room)
{
	const struct cmd_wire *w = BIO_get_data(b);
	ssize_t n = recv(w->fd, to, (size_t)room, 0);

	BIO_clear_retry_flags(b);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		BIO_set_retry_read(b);
	return (int)n;
}

static int
take(BIO *b, const char *from, int len)
{
	const struct cmd_wire *w = BIO_get_data(b);
	ssize_t n = send(w->fd, from, (size_t)len, MSG_NOSIGNAL);

	BIO_clear_retry_flags(b);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		BIO_set_retry_write(b);
	return (int)n;
}

static long
control(BIO *b, int what, long n, void *p)
{
	(void)b;
	(void)n;
	(void)p;
	return what == BIO_CTRL_FLUSH;
}

static BIO_METHOD *method;

static void
make_method(void)
{
	method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "command");
	rk_assert(method != NULL && BIO_meth_set_read(method, give) == 1 && BIO_meth_set_write(method, take) == 1
		  && BIO_meth_set_ctrl(method, control) == 1);
}

static BIO *
network(struct cmd_wire *w)
{
	static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;

	rk_assert(CRYPTO_THREAD_run_once(&once, make_method) == 1);
	BIO *b = BIO_new(method);
	rk_assert(b != NULL);
	BIO_set_data(b, w);
	BIO_set_init(b, 1);
	return b;
}

/* Whether the call that gave n is to be made again: it only had to wait. */
static bool
again(struct cmd_wire *w, int n, int64_t until_ms)
{
	int e = errno;

	switch (SSL_get_error(w->ssl, n)) {
	case SSL_ERROR_WANT_READ:
		return wait_for(w->fd, POLLIN, until_ms);
	case SSL_ERROR_WANT_WRITE:
		return wait_for(w->fd, POLLOUT, until_ms);
	case SSL_ERROR_ZERO_RETURN:
		errno = 0;
		return false;
	case SSL_ERROR_SYSCALL:
		errno = e;
		return false;
	default:
		if (host_tls_cause(w->ssl)[0] == '\0') /* else a certificate is to blame */
			snprintf(w->cause, HOST_TLS_CAUSE, "%s", host_tls_reason());
		ERR_clear_error();
		errno = EPROTO;
		return false;
	}
}

static int
asked(SSL *s, void *arg)
{
	struct cmd_wire *w = arg;

	w->asked = SSL_get_certificate(s) == NULL;
	return 1;
}

bool
cmd_wire_secure(struct cmd_wire *w, SSL_CTX *ctx, const char *name, bool identifies, int64_t until_ms)
{
	int n;

	w->ssl = SSL_new(ctx);
	rk_assert(w->ssl != NULL);
	BIO *b = network(w);
	SSL_set_bio(w->ssl, b, b);
	SSL_set_app_data(w->ssl, &w->cause);
	SSL_set_cert_cb(w->ssl, asked, w);
	SSL_set_connect_state(w->ssl);
	rk_assert(host_tls_expect(w->ssl, name, identifies));
	do {
		ERR_clear_error();
		errno = 0;
		n = SSL_do_handshake(w->ssl);
	} while (n != 1 && again(w, n, until_ms));
	return n == 1;
}

/* --- bytes */

bool
cmd_wire_send(struct cmd_wire *w, const void *p, size_t len, int64_t until_ms)
{
	while (len > 0) {
		ERR_clear_error();
		errno = 0;
		int part = (int)rk_min((int64_t)len, 1 << 30);
		ssize_t n = w->ssl != NULL ? SSL_write(w->ssl, p, part) : send(w->fd, p, len, MSG_NOSIGNAL);
		if (n > 0) {
			p = (const char *)p + n;
			len -= (size_t)n;
		} else if (w->ssl != NULL ? !again(w, (int)n, until_ms)
					  : errno != EINTR && (errno != EAGAIN || !wait_for(w->fd, POLLOUT, until_ms))) {
			return false;
		}
	}
	return true;
}

/* What has come, at least a byte and at most len; 0: none will. */
static size_t
recv_some(struct cmd_wire *w, void *to, size_t len, int64_t until_ms)
{
	for (;;) {
		ERR_clear_error();
		errno = 0;
		ssize_t n = w->ssl != NULL ? SSL_read(w->ssl, to, (int)rk_min((int64_t)len, 1 << 30)) : recv(w->fd, to, len, 0);
		if (n > 0)
			return (size_t)n;
		if (w->ssl != NULL ? !again(w, (int)n, until_ms)
				   : n == 0 || (errno != EINTR && (errno != EAGAIN || !wait_for(w->fd, POLLIN, until_ms))))
			return 0;
	}
}

bool
cmd_wire_recv(struct cmd_wire *w, void *to, size_t len, int64_t until_ms)
{
	while (len > 0) {
		size_t n = recv_some(w, to, len, until_ms);
		if (n == 0)
			return false;
		to = (char *)to + n;
		len -= n;
	}
	return true;
}

bool
cmd_wire_certificate(const struct cmd_wire *w, double *days)
{
	const X509 *x = w->ssl == NULL ? NULL : SSL_get0_peer_certificate(w->ssl);
	int whole, seconds;

	if (x == NULL || ASN1_TIME_diff(&whole, &seconds, NULL, X509_get0_notAfter(x)) != 1)
		return false;
	*days = whole + seconds / 86400.0;
	return true;
}

void
cmd_wire_close(struct cmd_wire *w)
{
	if (w->ssl != NULL && SSL_is_init_finished(w->ssl))
		(void)SSL_shutdown(w->ssl);
	ERR_clear_error();
	SSL_free(w->ssl);
	rk_mem_put(w->cause);
	if (w->fd >= 0)
		close(w->fd);
	*w = (struct cmd_wire){.fd = -1};
}

/* --- what the properties say */

/* librdkafka's names for the same; a key and its certificates are files of their own there. */
static void
translate(struct cmd_props *p)
{
	static const struct {
		const char *java, *theirs;
		bool file; /* whose text it is */
	} name[] = {{"ssl.truststore.location", "ssl.ca.location", false},
	    {"ssl.truststore.certificates", "ssl.ca.pem", false},
	    {"ssl.keystore.key", "ssl.key.pem", false}, {"ssl.keystore.certificate.chain", "ssl.certificate.pem", false},
	    {"ssl.keystore.key", "ssl.key.location", true},
	    {"ssl.keystore.certificate.chain", "ssl.certificate.location", true}};

	for (uint32_t i = 0; i < rk_countof(name); i++) {
		const char *v = cmd_props_get(p, name[i].theirs);
		size_t len;
		if (v == NULL || cmd_props_get(p, name[i].java) != NULL)
			continue;
		char *bytes = name[i].file ? host_read_all(v, &len) : NULL;
		char *text = bytes == NULL ? NULL : rk_mem_str(bytes, len);
		cmd_props_set(p, name[i].java, text != NULL ? text : v);
		rk_mem_put(bytes);
		rk_mem_put(text);
	}
}

static void
print_warning(void *arg, const char *line)
{
	(void)arg;
	fprintf(stderr, "Warning: %s\n", line);
}

/* Applies librdkafka's restrictions, for which Java has no keys. Returns the key that is invalid, or NULL. */
static const char *
restrict_peers(SSL_CTX *ctx, const struct cmd_props *p)
{
	const char *crl = cmd_props_get(p, "ssl.crl.location") ?: "", *curves = cmd_props_get(p, "ssl.curves.list") ?: "",
		   *signatures = cmd_props_get(p, "ssl.sigalgs.list") ?: "";
	X509_STORE *store = SSL_CTX_get_cert_store(ctx);

	if (*crl != 0
	    && (X509_load_crl_file(X509_STORE_add_lookup(store, X509_LOOKUP_file()), crl, X509_FILETYPE_PEM) <= 0
		|| !X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK)))
		return "ssl.crl.location";
	if (*curves != 0 && !SSL_CTX_set1_curves_list(ctx, curves))
		return "ssl.curves.list";
	return *signatures != 0 && !SSL_CTX_set1_sigalgs_list(ctx, signatures) ? "ssl.sigalgs.list" : NULL;
}

bool
cmd_wire_context(struct cmd_props *p, SSL_CTX **ctx, bool *identifies, char *why, size_t why_size)
{
	static const char name[] = "ssl.endpoint.identification.algorithm";

	translate(p);
	const char *algorithm = cmd_props_get(p, name);
	const char *weak = cmd_props_get(p, HOST_TLS_ALLOW_WEAK);
	struct host_tls_rules r = {.name = "this command", .dials = true, .warn = print_warning,
	    .allow_weak = weak != NULL && strcasecmp(weak, "true") == 0,
	    .keystore = cmd_props_get(p, "ssl.keystore.location"),
	    .keystore_password = cmd_props_get(p, "ssl.keystore.password"),
	    .key_password = cmd_props_get(p, "ssl.key.password"),
	    .key = cmd_props_get(p, "ssl.keystore.key"),
	    .chain = cmd_props_get(p, "ssl.keystore.certificate.chain"),
	    .truststore = cmd_props_get(p, "ssl.truststore.location"),
	    .truststore_password = cmd_props_get(p, "ssl.truststore.password"),
	    .trusted = cmd_props_get(p, "ssl.truststore.certificates"),
	    .protocol = cmd_props_get(p, "ssl.protocol"),
	    .protocols = cmd_props_get(p, "ssl.enabled.protocols"),
	    .ciphers = cmd_props_get(p, "ssl.cipher.suites")};
	int64_t ends_s;

	*ctx = NULL;
	*identifies = algorithm == NULL || (*algorithm != 0 && strcasecmp(algorithm, "none") != 0);
	if (*identifies && algorithm != NULL && strcasecmp(algorithm, "https") != 0) {
		snprintf(why, why_size,
		    "invalid %s=%s: use https, or an empty value to disable host name verification", name, algorithm);
		return false;
	}
	*ctx = host_tls_context(&r, &ends_s, why, why_size);
	const char *invalid = *ctx == NULL ? NULL : restrict_peers(*ctx, p);
	if (invalid != NULL) {
		snprintf(why, why_size, "cannot load %s=%s", invalid, cmd_props_get(p, invalid));
		ERR_clear_error();
		SSL_CTX_free(*ctx);
		*ctx = NULL;
	}
	return *ctx != NULL;
}

void
cmd_wire_free(SSL_CTX *ctx)
{
	SSL_CTX_free(ctx);
}
