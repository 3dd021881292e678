/* client.c - see client.h. libcurl is loaded by the first exchange, and the trusted certificates by the first one that
 * uses TLS. All connections share them, because each copy would take a megabyte and many milliseconds. */
#include <event2/http.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include "base/mem.h"
#include "src/host/http/curl.h"
#include "src/host/http/proxy.h"
#include "src/host/objects/client.h"
#include "src/host/world.h"

enum { POLL_MS = 50, CONNECT_MS = 5000, BUFFER_BYTES = 256 << 10, HEADERS_MAX = 64 << 10, BODY_MAX = 8 << 20 };
enum { EXPECT_BYTES = 4 << 20 }; /* a larger upload waits until the server has accepted its headers */

struct session { /* keeps a connection open */
	struct session *next;
	const struct host_curl *curl;
	CURLM *multi;
};

struct host_client {
	pthread_mutex_t lock;
	struct session *idle; /* most recently used first */
	X509_STORE *trust;
};

struct call {
	struct host_client *client;
	struct host_transfer *transfer;
	struct host_exchange *x;
	const struct host_curl *curl;
	CURL *easy;
	struct host_url url;
	char *text;
	size_t sent, received, header_bytes;
	int64_t progress_ms, end_ms;
};

bool
host_url_parse(const char *text, struct host_url *to)
{
	struct evhttp_uri *u = evhttp_uri_parse(text);

	if (u == NULL)
		return false;
	const char *host = evhttp_uri_get_host(u);
	int port = evhttp_uri_get_port(u);
	to->tls = strncasecmp(text, "https://", 8) == 0;
	bool valid = (to->tls || strncasecmp(text, "http://", 7) == 0) && host != NULL && *host != '\0'
	    && strlen(host) < sizeof to->host && evhttp_uri_get_userinfo(u) == NULL;
	if (valid) {
		strcpy(to->authority, strcpy(to->host, host));
		if (port >= 0 && port != (to->tls ? 443 : 80))
			snprintf(to->authority, sizeof to->authority, "%s:%u", host, (uint16_t)port);
		size_t len = strlen(rk_str_copy(to->path, sizeof to->path, rk_str_of(evhttp_uri_get_path(u))));
		while (len > 0 && to->path[len - 1] == '/')
			to->path[--len] = '\0';
	}
	evhttp_uri_free(u);
	return valid;
}

/* --- libcurl's callbacks */

/* True: the line is that header, and its value is truncated. */
static bool
keep_header(const char *line, size_t len, const char *name, char *to, size_t room)
{
	size_t n = strlen(name);

	if (len <= n || strncasecmp(line, name, n) != 0)
		return false;
	struct rk_str value = rk_str_trim((struct rk_str){ line + n, (int32_t)(len - n) });
	rk_str_copy(to, room, value);
	return value.len >= (int32_t)room;
}

static size_t
on_header(char *line, size_t one, size_t len, void *arg)
{
	struct call *c = arg;

	(void)one;
	if ((c->header_bytes += len) > HEADERS_MAX)
		return host_transfer_fail(c->transfer, RK_OBJECT_CORRUPT, "the response headers are longer than 64 KiB");
	keep_header(line, len, "content-range:", c->x->content_range, sizeof c->x->content_range);
	keep_header(line, len, "date:", c->x->date, sizeof c->x->date);
	c->x->etag_truncated |= keep_header(line, len, "etag:", c->x->etag, sizeof c->x->etag);
	keep_header(line, len, "x-amz-bucket-region:", c->x->region, sizeof c->x->region);
	keep_header(line, len, "x-amz-server-side-encryption:", c->x->encryption, sizeof c->x->encryption);
	keep_header(line, len, "x-amz-checksum-crc32c:", c->x->crc32c, sizeof c->x->crc32c);
	(void)c->curl->easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &c->x->status);
	return len;
}

static bool
downloads(const struct host_exchange *x)
{
	return x->download && (x->status == 200 || x->status == 206);
}

static size_t
on_body(char *bytes, size_t one, size_t len, void *arg)
{
	struct call *c = arg;
	const struct rk_object_request *q = c->transfer->request;

	(void)one;
	if (c->received + len > (downloads(c->x) ? q->len : BODY_MAX))
		return host_transfer_fail(c->transfer, RK_OBJECT_CORRUPT, "the response is longer than was requested");
	char *to = downloads(c->x) ? q->data : (c->text = rk_mem_grow(c->text, (c->received + len) | 0xffff));
	memcpy(to + c->received, bytes, len);
	c->received += len;
	if (c->received % BUFFER_BYTES < len)
		host_background_yield();
	c->progress_ms = host_clock_ms();
	return len;
}

static size_t
on_upload(char *to, size_t one, size_t room, void *arg)
{
	struct call *c = arg;
	uint32_t len = (uint32_t)rk_min((int64_t)room, (int64_t)(c->x->len - c->sent)), pos = c->x->pos + (uint32_t)c->sent;
	int64_t before_ms = host_clock_ms();

	(void)one;
	if (len > 0 && !(host_transfer_pace(c->transfer, len) && host_transfer_read(c->transfer, pos, to, len)))
		return CURL_READFUNC_ABORT;
	c->sent += len;
	c->progress_ms = host_clock_ms();
	c->end_ms = rk_after(c->end_ms, c->progress_ms - before_ms);
	return len;
}

static int
on_rewind(void *arg, curl_off_t pos, int whence)
{
	((struct call *)arg)->sent = 0;
	return pos == 0 && whence == SEEK_SET ? CURL_SEEKFUNC_OK : CURL_SEEKFUNC_FAIL;
}

static CURLcode
on_tls_context(CURL *easy, void *context, void *arg)
{
	struct host_client *c = arg;
	const char *bundle = host_variable("AWS_CA_BUNDLE");

	(void)easy;
	pthread_mutex_lock(&c->lock);
	if (c->trust == NULL && (c->trust = X509_STORE_new()) != NULL
	    && (bundle != NULL ? X509_STORE_load_file(c->trust, bundle) : X509_STORE_set_default_paths(c->trust)) != 1) {
		X509_STORE_free(c->trust);
		c->trust = NULL;
	}
	bool set = c->trust != NULL && SSL_CTX_set1_verify_cert_store(context, c->trust) == 1;
	pthread_mutex_unlock(&c->lock);
	return set ? CURLE_OK : CURLE_SSL_CACERT_BADFILE;
}

/* --- One exchange */

static bool
configure(struct call *c, struct curl_slist header[HOST_EXCHANGE_HEADERS + 1])
{
	const struct host_exchange *x = c->x;
	uint32_t len = x->len;
	char text[400];
	const char *proxy = x->direct ? "" : host_proxy(getenv("KAFKA_OPTS"), c->url.tls, c->url.host, text, sizeof text);

	header->data = (char *)(uintptr_t)(x->upload && len > EXPECT_BYTES ? "Expect:100-continue" : "Expect:");
	header->next = NULL;
	for (int i = 0; i < HOST_EXCHANGE_HEADERS; i++)
		if (x->header[i] != NULL) {
			header[1] = (struct curl_slist){ (char *)(uintptr_t)x->header[i], header };
			header++;
		}
#define SET(option, value) (c->curl->easy_setopt(c->easy, CURLOPT_##option, value) == CURLE_OK)
	return SET(URL, x->url) && SET(PATH_AS_IS, 1L) && SET(PROTOCOLS_STR, "http,https") && SET(NOSIGNAL, 1L)
	    && SET(CUSTOMREQUEST, x->method) && SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) && SET(HTTPHEADER, header)
	    && SET(USERAGENT, PACKAGE_NAME "/" PACKAGE_VERSION) && SET(CONNECTTIMEOUT_MS, (long)CONNECT_MS)
	    && SET(HEADERFUNCTION, on_header) && SET(HEADERDATA, c) && SET(WRITEFUNCTION, on_body) && SET(WRITEDATA, c)
	    && (x->form == NULL || SET(POSTFIELDS, x->form)) && (!x->download || SET(BUFFERSIZE, (long)BUFFER_BYTES))
	    && (!x->upload || (SET(UPLOAD, 1L) && SET(INFILESIZE_LARGE, (curl_off_t)len) && SET(READFUNCTION, on_upload)
		&& SET(READDATA, c) && SET(SEEKFUNCTION, on_rewind) && SET(SEEKDATA, c)
		&& SET(UPLOAD_BUFFERSIZE, (long)BUFFER_BYTES)))
	    && (proxy == NULL || (SET(PROXY, proxy) && SET(NOPROXY, "")))
	    && SET(SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) && SET(CAINFO, (char *)NULL) && SET(CAPATH, (char *)NULL)
	    && SET(SSL_CTX_FUNCTION, on_tls_context) && SET(SSL_CTX_DATA, c->client)
	    && (!x->unverified || (SET(SSL_VERIFYPEER, 0L) && SET(SSL_VERIFYHOST, 0L)));
#undef SET
}

static bool
explain(const struct call *c, CURLcode code)
{
	struct host_transfer *t = c->transfer;
	long error = 0;
	char text[128];

	if (t->request->cause != RK_OBJECT_OK) /* set by a callback */
		return false;
	if (code == CURLE_PARTIAL_FILE)
		return host_transfer_fail(t, RK_OBJECT_CORRUPT, "the response is truncated");
	(void)c->curl->easy_getinfo(c->easy, CURLINFO_OS_ERRNO, &error);
	return host_transfer_fail(t, RK_OBJECT_UNREACHABLE, "%s: %s", c->url.authority,
	    code == CURLE_PEER_FAILED_VERIFICATION ? "the certificate is not trusted, has expired or is for another name; "
		"name a private CA's file in AWS_CA_BUNDLE"
	    : code == CURLE_SSL_CACERT_BADFILE ? "the file in AWS_CA_BUNDLE has no readable certificate"
	    : code == CURLE_UNSUPPORTED_PROTOCOL ? "the response is not HTTP"
	    : code == CURLE_COULDNT_CONNECT && error != 0 ? strerror_r((int)error, text, sizeof text)
	    : c->curl->easy_strerror(code));
}

static bool
perform(struct call *c, CURLM *multi)
{
	c->progress_ms = host_clock_ms();
	c->end_ms = rk_after(c->progress_ms, c->x->limit_ms);
	for (int running, left; c->curl->multi_perform(multi, &running) == CURLM_OK;) {
		const CURLMsg *done = c->curl->multi_info_read(multi, &left);
		if (done != NULL)
			return done->data.result == CURLE_OK || explain(c, done->data.result);
		if (!host_transfer_alive(c->transfer))
			return false;
		if (host_clock_ms() >= rk_min(c->end_ms, c->progress_ms + c->x->stall_ms))
			return host_transfer_fail(c->transfer, RK_OBJECT_TIMEOUT, "%s did not respond in time", c->url.authority);
		if (c->curl->multi_poll(multi, NULL, 0, POLL_MS, NULL) != CURLM_OK)
			break;
	}
	return host_transfer_fail(c->transfer, RK_OBJECT_LOCAL, "libcurl ran out of memory or file descriptors");
}

static struct session *
take_session(struct host_client *c, const struct host_curl *curl)
{
	pthread_mutex_lock(&c->lock);
	struct session *s = c->idle != NULL ? c->idle : rk_new(struct session);
	c->idle = s->next;
	pthread_mutex_unlock(&c->lock);
	if (s->multi == NULL)
		*s = (struct session){ .curl = curl, .multi = curl->multi_init() };
	return s;
}

bool
host_client_exchange(struct host_client *client, struct host_transfer *t, struct host_exchange *x, struct rk_arena *a)
{
	struct curl_slist header[HOST_EXCHANGE_HEADERS + 1];
	char why[RK_OBJECT_WHY];
	struct call c = { .client = client, .transfer = t, .x = x, .curl = host_curl(why, sizeof why) };

	if (c.curl == NULL || a->over)
		return host_transfer_fail(t, RK_OBJECT_LOCAL, "%s", a->over ? "out of memory" : why);
	if (!host_url_parse(x->url, &c.url))
		return host_transfer_fail(t, RK_OBJECT_LOCAL, "the endpoint is not an http or https URL");
	t->request->cause = RK_OBJECT_OK;
	struct session *s = take_session(client, c.curl);
	bool added = s->multi != NULL && (c.easy = c.curl->easy_init()) != NULL && configure(&c, header)
	    && c.curl->multi_add_handle(s->multi, c.easy) == CURLM_OK;
	bool whole = added ? perform(&c, s->multi) : host_transfer_fail(t, RK_OBJECT_LOCAL, "libcurl cannot start a request");
	if (added)
		c.curl->multi_remove_handle(s->multi, c.easy);
	c.curl->easy_cleanup(c.easy);
	ERR_clear_error();
	pthread_mutex_lock(&client->lock);
	s->next = client->idle;
	client->idle = s;
	pthread_mutex_unlock(&client->lock);
	x->body = downloads(x) ? (struct rk_str){ t->request->data, (int32_t)c.received }
	    : c.text == NULL ? rk_lit("") : rk_arena_str(a, (struct rk_str){ c.text, (int32_t)c.received });
	rk_mem_put(c.text);
	if (whole && x->upload && x->status < 300 && c.sent < x->len)
		return host_transfer_fail(t, RK_OBJECT_CORRUPT, "the server reported success before it had the whole object");
	return whole && (!a->over || host_transfer_fail(t, RK_OBJECT_LOCAL, "out of memory"));
}

struct host_client *
host_client_new(void)
{
	struct host_client *c = rk_new(struct host_client);

	pthread_mutex_init(&c->lock, NULL);
	return c;
}

void
host_client_free(struct host_client *c)
{
	for (struct session *s; (s = c->idle) != NULL; rk_mem_put(s)) {
		c->idle = s->next;
		s->curl->multi_cleanup(s->multi);
	}
	X509_STORE_free(c->trust);
	pthread_mutex_destroy(&c->lock);
	rk_mem_put(c);
}
