/* s3.c - one request to S3: its attempts, and what their responses mean.
 *
 * An object is one PUT, because a segment is smaller than the limit of 5 GB. The payload is not hashed: its checksum is
 * a signed header. A status of 200 alone proves nothing, since servers and proxies also send errors with it. */
#include <openssl/evp.h>
#include "base/digest.h"
#include "base/formats/base64.h"
#include "src/host/objects/s3.h"

#define UNSIGNED "UNSIGNED-PAYLOAD"
enum { ATTEMPTS = 4, THROTTLED_ATTEMPTS = 6, BACKOFF_MS = 50, SKEW_S = 240, SECRET_PREFIX = 12 };
/* The end of a large upload waits in socket buffers, and then for the store's disks. */
enum { STALL_MS = 8000, LARGE_STALL_MS = 60000, LARGE_BYTES = 1 << 20, SLICE_BYTES = 256 << 10 };

enum verdict { FINAL, RETRY, NEXT_PAGE };

struct call {
	struct host_s3 *s3;
	struct host_transfer *transfer;
	struct rk_object_request *request;
	struct host_aws_keys keys;
	int64_t signed_s, skew_s;
	bool md5, refused;
	char page[4096]; /* the continuation token after a page without entries */
};

static const struct {
	const char *code;
	enum rk_object_cause cause;
	enum verdict verdict;
} codes[] = {
	{ "SlowDown", RK_OBJECT_THROTTLED, RETRY },
	{ "ServiceUnavailable", RK_OBJECT_THROTTLED, RETRY },
	{ "InternalError", RK_OBJECT_REJECTED, RETRY },
	{ "OperationAborted", RK_OBJECT_REJECTED, RETRY },
	{ "RequestTimeout", RK_OBJECT_TIMEOUT, RETRY },
	{ "BadDigest", RK_OBJECT_CORRUPT, RETRY },
	{ "XAmzContentChecksumMismatch", RK_OBJECT_CORRUPT, RETRY },
	{ "IncompleteBody", RK_OBJECT_CORRUPT, RETRY },
	{ "AccessDenied", RK_OBJECT_DENIED, FINAL },
	{ "ExpiredToken", RK_OBJECT_DENIED, FINAL },
	{ "InvalidToken", RK_OBJECT_DENIED, FINAL },
	{ "TokenRefreshRequired", RK_OBJECT_DENIED, FINAL },
	{ "NoSuchKey", RK_OBJECT_MISSING, FINAL },
};

/* --- The request */

static const char *
checksum_header(const char *name, const uint8_t *sum, int32_t len, struct rk_arena *a)
{
	char text[32];

	rk_base64_encode(sum, len, RK_BASE64_STANDARD, text);
	return host_aws_print(a, "%s:%s", name, text);
}

static bool
md5_of_body(struct host_transfer *t, uint8_t *sum)
{
	EVP_MD_CTX *md = EVP_MD_CTX_new();
	void *slice = rk_arena_raw(&t->arena, SLICE_BYTES);
	bool ok = md != NULL && slice != NULL && EVP_DigestInit(md, EVP_md5()) == 1;
	uint32_t crc = 0;

	host_transfer_fail(t, RK_OBJECT_LOCAL, "MD5 is not available");
	for (uint32_t pos = 0, len; ok && pos < t->request->len; pos += len) {
		len = (uint32_t)rk_min(t->request->len - pos, SLICE_BYTES);
		ok = host_transfer_alive(t) && host_transfer_read(t, pos, slice, len) && EVP_DigestUpdate(md, slice, len) == 1;
		crc = ok ? rk_crc32c(crc, slice, len) : 0;
	}
	ok = ok && EVP_DigestFinal(md, sum, NULL) == 1;
	EVP_MD_CTX_free(md);
	return ok && (crc == t->request->crc32c
	    || host_transfer_fail(t, RK_OBJECT_CORRUPT, "the bytes do not match their checksum"));
}

static const char *
list_query(const struct call *c, struct rk_arena *a)
{
	const char *query = host_aws_print(a, "encoding-type=url&list-type=2&max-keys=%d&prefix=%s", RK_OBJECT_PAGE,
	    host_aws_encode(c->request->key, false, a));
	const char *after = c->request->after;

	return c->page[0] != '\0' ? host_aws_print(a, "continuation-token=%s&%s", host_aws_encode(c->page, false, a), query)
	    : after != NULL && *after != '\0' ? host_aws_print(a, "%s&start-after=%s", query, host_aws_encode(after, false, a))
	    : query;
}

/* The plug-in's timeouts are for one part of a multipart upload. */
static int64_t
scaled_timeout(const struct call *c, int64_t ms)
{
	return ms < 0 ? INT64_MAX : rk_min(ms, INT32_MAX) * (1 + c->request->len / c->s3->part_bytes);
}

static bool
prepare(const struct call *c, struct host_exchange *x)
{
	const struct host_s3 *s = c->s3;
	const struct rk_object_request *q = c->request;
	struct rk_arena *a = &c->transfer->arena;
	bool put = q->verb == RK_OBJECT_PUT, get = q->verb == RK_OBJECT_GET, list = q->verb == RK_OBJECT_LIST;
	uint8_t sum[16];
	char date[20];

	rk_put32(sum, q->crc32c);
	if (put && c->md5 && !md5_of_body(c->transfer, sum))
		return false;
	strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){ c->signed_s }, &(struct tm){ 0 }));
	*x = (struct host_exchange){ .method = put ? "PUT" : get || list ? "GET" : "DELETE", .upload = put, .download = get,
		.unverified = s->unverified, .limit_ms = scaled_timeout(c, s->attempt_ms),
		.stall_ms = put && q->len > LARGE_BYTES ? LARGE_STALL_MS : STALL_MS,
		.header = {
			put && c->md5 ? checksum_header("content-md5", sum, 16, a) : NULL,
			host_aws_print(a, "host:%s", s->authority),
			get ? host_aws_print(a, "range:bytes=%" PRIu64 "-%" PRIu64, q->pos, q->pos + q->len - 1) : NULL,
			put && !c->md5 ? checksum_header("x-amz-checksum-crc32c", sum, 4, a) : NULL,
			("x-amz-content-sha256:" UNSIGNED),
			host_aws_print(a, "x-amz-date:%s", date),
			c->keys.token[0] != '\0' ? host_aws_print(a, "x-amz-security-token:%s", c->keys.token) : NULL,
			put && strcmp(s->storage_class, "STANDARD") != 0
			    ? host_aws_print(a, "x-amz-storage-class:%s", s->storage_class) : NULL,
		} };
	const struct host_aws_request r = { .method = x->method, .query = list ? list_query(c, a) : "",
		.path = !list ? host_aws_print(a, "%s/%s", s->path, host_aws_encode(q->key, true, a)) : *s->path ? s->path : "/",
		.header = x->header, .headers = HOST_EXCHANGE_HEADERS, .payload_hash = UNSIGNED, .date = date, .region = s->region };
	x->header[HOST_EXCHANGE_HEADERS - 1] = host_aws_sign(&r, &c->keys, a);
	x->url = host_aws_print(a, "%s://%s%s%s%s", s->tls ? "https" : "http", s->authority, r.path, list ? "?" : "", r.query);
	return true;
}

/* --- The response */

/* Some servers repeat a request's credentials in their errors. */
static const char *
without_secrets(const struct call *c, const char *text)
{
	const char *const secret[] = { c->keys.id, c->keys.secret, c->keys.token };

	for (size_t i = 0; text != NULL && i < rk_countof(secret); i++)
		if (*secret[i] != '\0' && memmem(text, strlen(text), secret[i], strnlen(secret[i], SECRET_PREFIX)) != NULL)
			return "(withheld)";
	return text ?: "";
}

static void
describe_error(const struct call *c, const struct host_exchange *x, enum rk_object_cause cause, struct rk_str code)
{
	struct rk_arena *a = &c->transfer->arena;
	const char *message = without_secrets(c, host_xml_text(x->body, "Message", a).at);
	const char *region = without_secrets(c, x->region[0] != '\0' ? x->region : host_xml_text(x->body, "Region", a).at);
	const char *advice = *region != '\0' && strcmp(region, c->s3->region) != 0
	    ? host_aws_print(a, "; set rsm.config.storage.s3.region=%.64s", region)
	    : cause == RK_OBJECT_DENIED ? host_aws_print(a, "; check the credentials from %s and their permissions",
		host_credentials_source(c->s3->credentials))
	    : rk_str_is(code, "NoSuchBucket") ? "; create it, or correct rsm.config.storage.s3.bucket.name"
	    : x->status / 100 == 3 || (code.len < 0 && x->status < 429) ? "; check rsm.config.storage.s3.endpoint.url" : "";
	int len = (int)strnlen(message, 200);

	host_transfer_fail(c->transfer, cause, "HTTP %ld%s%.64s%s%.*s%s", x->status, code.len > 0 ? " " : "",
	    without_secrets(c, code.at), len > 0 ? ": " : "", len - (len > 0 && message[len - 1] == '.'), message, advice);
}

/* True if the request was signed with a time that the store may refuse. */
static bool
correct_clock(const struct call *c, const struct host_exchange *x)
{
	struct tm tm = { 0 };

	if (strptime(x->date, "%a, %d %b %Y %H:%M:%S", &tm) == NULL)
		return false;
	int64_t skew_s = timegm(&tm) - time(NULL);
	if (llabs(skew_s - c->skew_s) < SKEW_S)
		return false;
	c->s3->skew_s = skew_s;
	return true;
}

static enum verdict
on_error(struct call *c, const struct host_exchange *x)
{
	struct rk_str code = host_xml_text(x->body, "Code", &c->transfer->arena);
	enum rk_object_cause cause = x->status == 503 || x->status == 429 ? RK_OBJECT_THROTTLED
	    : x->status == 401 || x->status == 403 ? RK_OBJECT_DENIED : RK_OBJECT_REJECTED;
	enum verdict verdict = x->status >= 500 || x->status == 429 || x->status == 408 || x->status == 200 ? RETRY : FINAL;

	for (size_t i = 0; i < rk_countof(codes); i++)
		if (rk_str_is(code, codes[i].code)) {
			cause = codes[i].cause;
			verdict = codes[i].verdict;
		}
	if ((cause == RK_OBJECT_MISSING && c->request->verb == RK_OBJECT_DELETE) || (x->download && x->status == 416))
		return FINAL;
	describe_error(c, x, cause, code);
	if ((x->status == 400 || x->status == 403) && correct_clock(c, x))
		return RETRY;
	if (cause == RK_OBJECT_DENIED && !c->refused) {
		host_credentials_refused(c->s3->credentials, &c->keys);
		c->refused = true;
		return RETRY;
	}
	if (x->upload && !c->md5
	    && (x->status == 501 || rk_str_is(code, "InvalidArgument") || rk_str_is(code, "InvalidRequest"))) {
		c->md5 = true; /* the store may be older than the CRC header */
		return RETRY;
	}
	return verdict;
}

static bool
has_requested_range(const struct rk_object_request *q, const struct host_exchange *x)
{
	uint64_t end = q->pos + (uint64_t)x->body.len;
	char expected[HOST_HEADER_BYTES];

	if (x->status != 206)
		return x->status == 200 && q->pos == 0 && x->etag[0] != '\0';
	snprintf(expected, sizeof expected, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, q->pos, end - 1, end);
	/* The total size matters only where it explains a short response. */
	return strncmp(x->content_range, expected,
	    (uint32_t)x->body.len < q->len ? sizeof expected : strcspn(expected, "/") + 1) == 0;
}

static enum verdict
invalid(const struct call *c, const char *why)
{
	host_transfer_fail(c->transfer, RK_OBJECT_CORRUPT, "%s", why);
	return RETRY;
}

static enum verdict
on_page(struct call *c, const struct host_exchange *x)
{
	if (!host_aws_listing(x->body, c->request, &c->transfer->arena))
		return invalid(c, "the listing is malformed or out of order");
	if (c->request->count > 0 || !c->request->more)
		return FINAL;
	struct rk_str token = host_xml_text(x->body, "NextContinuationToken", &c->transfer->arena);
	if (token.len <= 0 || (size_t)token.len >= sizeof c->page || rk_str_is(token, c->page))
		return invalid(c, "the listing has no valid continuation token");
	strcpy(c->page, token.at);
	return NEXT_PAGE;
}

static enum verdict
attempt(struct call *c)
{
	struct rk_object_request *q = c->request;
	struct host_exchange x;

	rk_arena_reset(&c->transfer->arena);
	c->skew_s = c->s3->skew_s;
	c->signed_s = time(NULL) + c->skew_s;
	if (!host_credentials_get(c->s3->credentials, c->transfer, c->signed_s * 1000, &c->keys) || !prepare(c, &x))
		return FINAL;
	if (!host_client_exchange(c->s3->client, c->transfer, &x, &c->transfer->arena))
		return q->cause == RK_OBJECT_LOCAL ? FINAL : RETRY;
	if (x.status / 100 != 2 || (x.status != 206 && host_xml_is(x.body, "Error")))
		return on_error(c, &x);
	if (q->verb == RK_OBJECT_LIST)
		return on_page(c, &x);
	if (x.download && !has_requested_range(q, &x))
		return invalid(c, "the response does not have the requested range");
	if (!x.download && (rk_str_trim(x.body).len > 0 || (x.upload && x.etag[0] == '\0')))
		return invalid(c, "the response is not an S3 confirmation; check rsm.config.storage.s3.endpoint.url");
	q->count = x.download ? (uint32_t)x.body.len : 0;
	if (x.upload && c->md5)
		c->s3->md5 = true;
	return FINAL;
}

void
host_s3_run(struct host_backend *b, struct host_transfer *t)
{
	struct host_s3 *s = rk_of(b, struct host_s3, head);
	struct call c = { .s3 = s, .transfer = t, .request = t->request, .md5 = s->md5 };
	int failures = 0;

	if (t->request->verb != RK_OBJECT_LIST && t->request->key[0] == '\0') { /* it would address the bucket itself */
		host_transfer_fail(t, RK_OBJECT_REJECTED, "the key is empty");
		return;
	}
	t->deadline_ms = rk_min(t->deadline_ms, rk_after(host_transfer_now(), scaled_timeout(&c, s->call_ms)));
	for (enum verdict verdict; (verdict = attempt(&c)) != FINAL;) {
		int64_t base_ms = BACKOFF_MS << failures, wait_ms = base_ms + (int64_t)(t->random % (uint64_t)base_ms);
		if (verdict == RETRY && (++failures >= (t->request->cause == RK_OBJECT_THROTTLED ? THROTTLED_ATTEMPTS : ATTEMPTS)
		    || host_transfer_now() + wait_ms >= t->deadline_ms))
			break;
		if (!host_transfer_sleep(t, verdict == RETRY ? wait_ms : 0))
			break;
	}
	if (t->request->cause == RK_OBJECT_OK)
		t->request->why[0] = '\0';
	rk_secret_wipe(&c.keys, sizeof c.keys);
}
