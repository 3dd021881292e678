/* fetch.c - reads a URL: a file directly, HTTP and HTTPS with libcurl.
 *
 * Redirects are followed here and not by the library, so that each target is checked before anything is sent to it. */
#include <event2/http.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include "base/formats/json.h"
#include "src/host/clock.h"
#include "src/host/http/curl.h"
#include "src/host/http/fetch.h"
#include "src/host/http/proxy.h"
#include "src/host/disk/regular.h"

enum { POLL_MS = 100, REDIRECTS_MAX = 5, HEADERS_MAX = 64 << 10, URL_MAX = 4000, ERROR_BODY_MAX = 16 << 10 };

/* An http or https URL. */
struct target {
	char url[URL_MAX], host[256];
	int port;
	bool tls;
};
struct transfer {
	struct host_fetch *f;
	const struct host_curl *curl;
	int64_t until_ms;
	SSL_CTX *tls;      /* has the trust store and the client's key; NULL: not needed so far */
	struct target at;  /* of the current request */
	bool post, foreign; /* foreign: a redirect has left the configured host, so the client's key stays unused */
	/* the current response */
	char *body;
	size_t len, header_bytes;
	char reason[60], location[URL_MAX + 1];
	char *certificate_error; /* host_tls_cause */
};

static bool rk_format(2, 3)
fail(struct host_fetch *f, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(f->why, sizeof f->why, fmt, ap);
	va_end(ap);
	return false;
}

/* Makes a server's text safe for a log line and a terminal. */
static void
keep_printable(char *text)
{
	for (; *text != '\0'; text++)
		if ((uint8_t)*text < ' ' || (uint8_t)*text > '~')
			*text = strchr("\r\n\t", *text) != NULL ? ' ' : '?';
}

/* NULL, or what is wrong with the URL. As in Java, a user and a password in it are not sent. */
static const char *
target_of(const char *url, struct target *to)
{
	struct evhttp_uri *u = evhttp_uri_parse_with_flags(url, EVHTTP_URI_NONCONFORMANT);
	const char *scheme = u == NULL ? NULL : evhttp_uri_get_scheme(u), *host = u == NULL ? NULL : evhttp_uri_get_host(u);
	const char *error = NULL;

	to->tls = scheme != NULL && strcasecmp(scheme, "https") == 0;
	if (scheme == NULL || (!to->tls && strcasecmp(scheme, "http") != 0) || host == NULL || *host == '\0')
		error = "is not an http or https URL";
	else if (strlen(url) >= URL_MAX || strlen(host) >= sizeof to->host || evhttp_uri_set_userinfo(u, NULL) != 0
	    || evhttp_uri_join(u, to->url, sizeof to->url) == NULL)
		error = "is too long";
	if (error == NULL) {
		strcpy(to->host, host);
		to->port = evhttp_uri_get_port(u) > 0 ? evhttp_uri_get_port(u) : to->tls ? 443 : 80;
	}
	if (u != NULL)
		evhttp_uri_free(u);
	return error;
}

/* --- libcurl's callbacks */

static size_t
on_header(char *line, size_t one, size_t len, void *arg)
{
	struct transfer *t = arg;

	(void)one;
	if (len > 12 && memcmp(line, "HTTP/", 5) == 0) {
		rk_str_copy(t->reason, sizeof t->reason, rk_str_trim((struct rk_str){ line + 12, (int32_t)len - 12 }));
		keep_printable(t->reason);
	}
	t->header_bytes += len;
	return t->header_bytes <= HEADERS_MAX || fail(t->f, "the response headers are longer than 64 KiB") ? len : 0;
}

static size_t
on_body(char *bytes, size_t one, size_t len, void *arg)
{
	struct transfer *t = arg;

	(void)one;
	if (len > t->f->most - t->len)
		return fail(t->f, "the response is longer than %zu bytes", t->f->most);
	t->body = rk_mem_grow(t->body, t->len + len + 1);
	memcpy(t->body + t->len, bytes, len);
	t->len += len;
	t->body[t->len] = '\0';
	return len;
}

/* Verifies the chain as for any other connection. That callback wants the application data, which is libcurl's. */
static int
on_chain(X509_STORE_CTX *chain, void *arg)
{
	struct transfer *t = arg;
	SSL *ssl = X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx());
	void *theirs = SSL_get_app_data(ssl);

	SSL_set_app_data(ssl, &t->certificate_error);
	X509_STORE_CTX_set_verify_cb(chain, SSL_CTX_get_verify_callback(t->tls));
	int good = X509_verify_cert(chain) == 1;
	SSL_set_app_data(ssl, theirs);
	return good;
}

static CURLcode
on_tls_context(CURL *easy, void *ctx, void *arg)
{
	struct transfer *t = arg;
	X509 *own = t->foreign ? NULL : SSL_CTX_get0_certificate(t->tls);
	STACK_OF(X509) *chain = NULL;

	(void)easy;
	SSL_CTX_set_security_level(ctx, SSL_CTX_get_security_level(t->tls));
	SSL_CTX_set_cert_verify_callback(ctx, on_chain, t);
	bool good = SSL_CTX_set1_verify_cert_store(ctx, SSL_CTX_get_cert_store(t->tls)) == 1
	    && (own == NULL || (SSL_CTX_get0_chain_certs(t->tls, &chain) == 1
		&& SSL_CTX_use_cert_and_key(ctx, own, SSL_CTX_get0_privatekey(t->tls), chain, 1) == 1));
	return good ? CURLE_OK : CURLE_SSL_CERTPROBLEM;
}

/* --- one request */

static bool
add_header(const struct transfer *t, struct curl_slist **all, const char *name, const char *value)
{
	size_t size = strlen(name) + strlen(value) + 3;
	char *line = rk_mem_get(size);

	snprintf(line, size, "%s:%s%s", name, *value == '\0' ? "" : " ", value);
	struct curl_slist *longer = t->curl->slist_append(*all, line);
	explicit_bzero(line, size);
	rk_mem_put(line);
	*all = longer != NULL ? longer : *all;
	return longer != NULL;
}

static bool
add_headers(const struct transfer *t, struct curl_slist **all)
{
	for (const char *const *h = t->f->headers; h != NULL && *h != NULL; h += 2)
		if (!add_header(t, all, h[0], h[1]))
			return false;
	return add_header(t, all, "Accept", "application/json") && add_header(t, all, "Expect", "")
	    && (t->f->authorization == NULL || add_header(t, all, "Authorization", t->f->authorization))
	    && (!t->post || add_header(t, all, "Cache-Control", "no-cache"));
}

static bool
configure(struct transfer *t, CURL *easy, struct curl_slist *headers)
{
	char text[400];
	const char *proxy = t->f->direct ? "" : host_proxy(getenv("KAFKA_OPTS"), t->at.tls, t->at.host, text, sizeof text);

#define SET(option, value) (t->curl->easy_setopt(easy, CURLOPT_##option, value) == CURLE_OK)
	return SET(URL, t->at.url) && SET(PROTOCOLS_STR, "http,https") && SET(NOSIGNAL, 1L)
	    && SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(USERAGENT, PACKAGE_NAME "/" PACKAGE_VERSION)
	    && SET(HTTPHEADER, headers) && (!t->post || SET(POSTFIELDS, t->f->form))
	    && SET(CONNECTTIMEOUT_MS, (long)rk_min(t->f->limit_ms, INT32_MAX / 2) + 1000) /* shared among the addresses */
	    && SET(MAXFILESIZE_LARGE, (curl_off_t)t->f->most)
	    && SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, t) && SET(WRITEFUNCTION, on_body) && SET(WRITEDATA, t)
	    && (proxy == NULL || (SET(PROXY, proxy) && SET(NOPROXY, "")))
	    && (!t->at.tls || (SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(SSL_SESSIONID_CACHE, 0L)
		&& SET(CAINFO, (char *)NULL) && SET(CAPATH, (char *)NULL) && SET(SSL_CTX_FUNCTION, on_tls_context)
		&& SET(SSL_CTX_DATA, t)));
#undef SET
}

/* libcurl's own messages have durations in them, and a cause that changes is logged at every retry. */
static bool
explain(struct transfer *t, CURL *easy, CURLcode code)
{
	long error = 0, tunnel = 0;

	(void)t->curl->easy_getinfo(easy, CURLINFO_OS_ERRNO, &error);
	(void)t->curl->easy_getinfo(easy, CURLINFO_HTTP_CONNECTCODE, &tunnel);
	if (t->f->why[0] != '\0')
		return false;
	if (t->certificate_error != NULL && t->certificate_error[0] != '\0')
		return fail(t->f, "%s", t->certificate_error);
	if (code == CURLE_PEER_FAILED_VERIFICATION)
		return fail(t->f, "the server's certificate is not valid for the name %s", t->at.host);
	if (code == CURLE_FILESIZE_EXCEEDED)
		return fail(t->f, "the response is longer than %zu bytes", t->f->most);
	if (tunnel >= 300)
		return fail(t->f, "the proxy refused the tunnel to %s:%d with HTTP %ld", t->at.host, t->at.port, tunnel);
	if (code == CURLE_COULDNT_RESOLVE_HOST)
		return fail(t->f, "cannot resolve the host name %s", t->at.host);
	if (code == CURLE_COULDNT_CONNECT && t->f->direct && error != 0)
		return fail(t->f, "%s", strerror((int)error));
	if (code == CURLE_COULDNT_CONNECT)
		return fail(t->f, "cannot connect to the server or its proxy%s%s", error == 0 ? "" : ": ",
		    error == 0 ? "" : strerror((int)error));
	if (code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_WEIRD_SERVER_REPLY)
		return fail(t->f, "the response is not HTTP");
	return fail(t->f, "%s", t->curl->easy_strerror(code));
}

/* Waits in short steps, so that a node that stops does not wait for a slow server. */
static bool
perform(struct transfer *t, CURLM *multi, CURL *easy)
{
	for (int running, left;;) {
		if (t->f->stop != NULL && atomic_load(t->f->stop))
			return fail(t->f, "this node is shutting down");
		if (t->f->keep_waiting != NULL && !t->f->keep_waiting(t->f->arg))
			return fail(t->f, "the request was cancelled before a response arrived");
		if (host_clock_ms() >= t->until_ms)
			return fail(t->f, "no complete response within %" PRId64 " ms", t->f->limit_ms);
		if (t->curl->multi_perform(multi, &running) != CURLM_OK)
			return fail(t->f, "libcurl ran out of memory or file descriptors");
		const CURLMsg *done = t->curl->multi_info_read(multi, &left);
		if (done != NULL)
			return done->data.result == CURLE_OK || explain(t, easy, done->data.result);
		if (t->curl->multi_poll(multi, NULL, 0, POLL_MS, NULL) != CURLM_OK)
			return fail(t->f, "libcurl ran out of memory or file descriptors");
	}
}

/* True: a whole response arrived, whatever its status. */
static bool
request(struct transfer *t)
{
	const struct host_curl *curl = t->curl;
	CURLM *multi = curl->multi_init();
	CURL *easy = curl->easy_init();
	struct curl_slist *headers = NULL;
	char *location = NULL;
	long status = 0;

	t->len = t->header_bytes = 0;
	bool added = multi != NULL && easy != NULL && add_headers(t, &headers) && configure(t, easy, headers)
	    && curl->multi_add_handle(multi, easy) == CURLM_OK;
	bool good = added ? perform(t, multi, easy) : fail(t->f, "libcurl cannot set up the request");
	if (good) {
		(void)curl->easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
		(void)curl->easy_getinfo(easy, CURLINFO_REDIRECT_URL, &location);
	}
	t->f->status = (int)status;
	rk_str_copy(t->location, sizeof t->location, rk_str_of(location == NULL ? "" : location));
	if (added)
		curl->multi_remove_handle(multi, easy);
	curl->easy_cleanup(easy);
	curl->multi_cleanup(multi);
	for (struct curl_slist *h = headers; h != NULL; h = h->next)
		explicit_bzero(h->data, strlen(h->data));
	curl->slist_free_all(headers);
	ERR_clear_error();
	return good;
}

/* --- one URL */

/* Makes the redirect's target the next request, if that is safe. */
static bool
follow(struct transfer *t)
{
	struct host_fetch *f = t->f;
	struct target to;
	const char *error = target_of(t->location, &to);

	if (error != NULL)
		return fail(f, "HTTP %d redirects to a location that %s", f->status, error);
	if (t->at.tls && !to.tls)
		return fail(f, "HTTP %d redirects from https to http, which is not allowed", f->status);
	bool upgrade = to.tls && !t->at.tls;
	t->foreign = t->foreign || strcasecmp(to.host, t->at.host) != 0 || (to.port != t->at.port && !upgrade);
	if (t->foreign && (f->authorization != NULL || f->form != NULL))
		return fail(f, "HTTP %d redirects to %s:%d, and credentials are not sent to another server: configure the new "
		    "URL if you trust it", f->status, to.host, to.port);
	t->post = t->post && f->status != 303;
	t->at = to;
	return true;
}

void
host_fetch_oauth_error(struct rk_str body, char *to, size_t size)
{
	struct rk_arena a;
	const char *why;

	rk_arena_init(&a, ERROR_BODY_MAX * 64);
	const struct rk_json *j = body.len <= 0 || body.len > ERROR_BODY_MAX ? NULL : rk_json_read(body, &a, &why);
	struct rk_str error = rk_json_text(j, "error"), more = rk_json_text(j, "error_description");
	snprintf(to, size, "%s%.60s%s%.240s", error.len > 0 ? ": " : "", error.len > 0 ? error.at : "",
	    more.len > 0 ? ": " : "", more.len > 0 ? more.at : "");
	keep_printable(to);
	rk_arena_free(&a);
}

static bool
follow_all(struct transfer *t)
{
	struct host_fetch *f = t->f;
	char error[320];
	int64_t ends_s;

	for (int redirects = 0;; redirects++) {
		f->trust.dials = true;
		if (t->at.tls && t->tls == NULL && (t->tls = host_tls_context(&f->trust, &ends_s, f->why, sizeof f->why)) == NULL)
			return false;
		f->why[0] = '\0';
		if (!request(t))
			return false;
		if (f->status == 200 || f->status == 201)
			return true;
		bool redirected = (f->status >= 301 && f->status <= 303) || f->status == 307 || f->status == 308;
		if (!redirected || t->location[0] == '\0' || f->direct)
			break;
		if (redirects == REDIRECTS_MAX)
			return fail(f, "more than %d redirects", REDIRECTS_MAX);
		if (!follow(t))
			return false;
	}
	host_fetch_oauth_error((struct rk_str){ t->body, (int32_t)t->len }, error, sizeof error);
	return fail(f, "HTTP %d%s%s%s", f->status, t->reason[0] == '\0' ? "" : " ", t->reason, error);
}

static bool
by_http(struct host_fetch *f)
{
	struct transfer t = { .f = f, .post = f->form != NULL };
	const char *error = target_of(f->url, &t.at);

	if (error != NULL)
		return fail(f, "the URL %s", error);
	if ((t.curl = host_curl(f->why, sizeof f->why)) == NULL)
		return false;
	t.until_ms = host_clock_ms() + f->limit_ms;
	t.body = rk_mem_get(1);
	bool good = follow_all(&t);
	if (good || (f->keeps_error_text && f->status != 0)) {
		t.body[t.len] = '\0';
		f->text = t.body;
		f->len = t.len;
	} else {
		rk_mem_put(t.body);
	}
	rk_mem_put(t.certificate_error);
	SSL_CTX_free(t.tls);
	return good;
}

static bool
by_file(struct host_fetch *f, const char *path)
{
	const char *why;

	f->text = host_read_regular(path, f->most, &f->len, &why);
	if (f->text == NULL)
		return f->len > f->most ? fail(f, "it is longer than %zu bytes", f->most) : fail(f, "%s", why);
	f->text = rk_mem_grow(f->text, f->len + 1);
	f->text[f->len] = '\0';
	return true;
}

bool
host_fetch_can(const char *url, char *why, size_t why_size)
{
	struct evhttp_uri *u = evhttp_uri_parse(url);
	const char *scheme = u == NULL ? NULL : evhttp_uri_get_scheme(u);
	const char *host = u == NULL ? NULL : evhttp_uri_get_host(u);
	bool file = scheme != NULL && strcasecmp(scheme, "file") == 0;
	bool web = scheme != NULL && (strcasecmp(scheme, "http") == 0 || strcasecmp(scheme, "https") == 0);
	bool good = (file && (host == NULL || *host == '\0') && evhttp_uri_get_path(u)[0] == '/')
	    || (web && host != NULL && *host != '\0');

	if (!good)
		snprintf(why, why_size, "it is not a file:///PATH, http or https URL");
	if (u != NULL)
		evhttp_uri_free(u);
	return good;
}

bool
host_fetch(struct host_fetch *f)
{
	f->text = NULL;
	f->len = 0;
	f->status = 0;
	if (!host_fetch_can(f->url, f->why, sizeof f->why))
		return false;
	f->why[0] = '\0';
	struct evhttp_uri *u = evhttp_uri_parse(f->url);
	rk_assert(u != NULL);
	bool file = strcasecmp(evhttp_uri_get_scheme(u), "file") == 0;
	char *path = file ? evhttp_uridecode(evhttp_uri_get_path(u), 0, NULL) : NULL;
	bool good = path != NULL ? by_file(f, path) : by_http(f);
	free(path);
	evhttp_uri_free(u);
	return good;
}
