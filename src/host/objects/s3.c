/* s3.c - one request to S3: its attempts, and what their responses mean.
 *
 * The payload is not hashed: its checksum is a signed header. A status of 200 alone proves nothing, since servers and
 * proxies also send errors with it. */
#include <openssl/evp.h>
#include "base/digest.h"
#include "base/formats/base64.h"
#include "src/host/objects/s3.h"

#define UNSIGNED "UNSIGNED-PAYLOAD"
enum { ATTEMPTS = 4, THROTTLED_ATTEMPTS = 6, BACKOFF_MS = 50, BACKOFF_MAX_MS = 3200, SKEW_S = 240 };
enum { SECRET_PREFIX = 12 };
/* The end of a large upload waits in socket buffers, and then for the store's disks. */
enum { STALL_MS = 8000, LARGE_STALL_MS = 60000, LARGE_BYTES = 1 << 20, SLICE_BYTES = 256 << 10 };

enum verdict { FINAL, RETRY };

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
md5_of_body(struct host_transfer *t, const struct host_s3_step *step, uint8_t *sum)
{
	EVP_MD_CTX *md = EVP_MD_CTX_new();
	void *slice = rk_arena_raw(&t->arena, SLICE_BYTES);
	bool ok = md != NULL && slice != NULL && EVP_DigestInit(md, EVP_md5()) == 1;
	uint32_t crc = 0;

	host_transfer_fail(t, RK_OBJECT_LOCAL, "MD5 is not available");
	for (uint32_t pos = 0, len; ok && pos < step->len; pos += len) {
		len = (uint32_t)rk_min(step->len - pos, SLICE_BYTES);
		ok = host_transfer_alive(t) && host_transfer_read(t, step->pos + pos, slice, len)
		    && EVP_DigestUpdate(md, slice, len) == 1;
		crc = ok ? rk_crc32c(crc, slice, len) : 0;
	}
	ok = ok && EVP_DigestFinal(md, sum, NULL) == 1;
	EVP_MD_CTX_free(md);
	return ok && (crc == step->crc32c
	    || host_transfer_fail(t, RK_OBJECT_CORRUPT, "the bytes do not match their checksum"));
}

/* The plug-in's timeouts are for one part of a multipart upload. */
static int64_t
scaled_timeout(const struct host_s3 *s, int64_t ms, uint32_t bytes)
{
	return ms < 0 ? INT64_MAX : rk_min(ms, INT32_MAX) * (1 + (bytes - (bytes > 0)) / s->head.part_bytes);
}

static const char *
optional_header(bool wanted, const char *name, const char *value, struct rk_arena *a)
{
	return wanted && value != NULL && *value != '\0' ? host_aws_print(a, "%s:%s", name, value) : NULL;
}

static bool
prepare(struct host_s3_call *c)
{
	const struct host_s3 *s = c->s3;
	const struct host_s3_step *step = c->step;
	const struct rk_object_request *q = c->transfer->request;
	struct host_exchange *x = &c->exchange;
	struct rk_arena *a = &c->transfer->arena;
	bool get = q->verb == RK_OBJECT_GET, completes = step->xml != NULL && !step->creates;
	uint8_t sum[16];
	char date[20];

	rk_put32(sum, step->crc32c);
	if (step->upload && c->md5 && !md5_of_body(c->transfer, step, sum))
		return false;
	strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){ c->signed_s }, &(struct tm){ 0 }));
	*x = (struct host_exchange){ .method = step->method, .upload = step->upload, .pos = step->pos, .len = step->len,
		.form = step->xml, .download = get, .unverified = s->unverified,
		.limit_ms = scaled_timeout(s, s->attempt_ms, get || completes ? q->len : step->len),
		.stall_ms = step->len > LARGE_BYTES || completes ? LARGE_STALL_MS : STALL_MS,
		.header = {
			step->upload && c->md5 ? checksum_header("content-md5", sum, 16, a) : NULL,
			optional_header(step->xml != NULL, "content-type", completes ? "application/xml" : "application/octet-stream", a),
			host_aws_print(a, "host:%s", s->authority),
			get ? host_aws_print(a, "range:bytes=%" PRIu64 "-%" PRIu64, q->pos, q->pos + q->len - 1) : NULL,
			step->creates && !step->upload && !c->md5 ? "x-amz-checksum-algorithm:CRC32C" : NULL,
			step->upload && !c->md5 ? checksum_header("x-amz-checksum-crc32c", sum, 4, a) : NULL,
			("x-amz-content-sha256:" UNSIGNED),
			host_aws_print(a, "x-amz-date:%s", date),
			optional_header(true, "x-amz-security-token", c->keys.token, a),
			optional_header(step->creates, "x-amz-server-side-encryption", s->encryption, a),
			optional_header(step->creates, "x-amz-server-side-encryption-aws-kms-key-id", s->kms_key, a),
			optional_header(step->creates && s->bucket_key, "x-amz-server-side-encryption-bucket-key-enabled", "true", a),
			optional_header(step->creates && strcmp(s->storage_class, "STANDARD") != 0, "x-amz-storage-class",
			    s->storage_class, a),
		} };
	const struct host_aws_request r = { .method = x->method, .query = step->query ?: "",
		.path = !step->on_bucket ? host_aws_print(a, "%s/%s", s->path, host_aws_encode(q->key, true, a))
		    : *s->path ? s->path : "/",
		.header = x->header, .headers = HOST_EXCHANGE_HEADERS, .payload_hash = UNSIGNED, .date = date, .region = s->region };
	x->header[HOST_EXCHANGE_HEADERS - 1] = host_aws_sign(&r, &c->keys, a);
	x->url = host_aws_print(a, "%s://%s%s%s%s", s->tls ? "https" : "http", s->authority, r.path, *r.query ? "?" : "",
	    r.query);
	return true;
}

/* --- The response */

/* Some servers repeat a request's credentials in their errors. */
static const char *
without_secrets(const struct host_s3_call *c, const char *text)
{
	const char *const secret[] = { c->keys.id, c->keys.secret, c->keys.token };

	for (size_t i = 0; text != NULL && i < rk_countof(secret); i++)
		if (*secret[i] != '\0' && memmem(text, strlen(text), secret[i], strnlen(secret[i], SECRET_PREFIX)) != NULL)
			return "(withheld)";
	return text ?: "";
}

static void
describe_error(const struct host_s3_call *c, const struct host_exchange *x, enum rk_object_cause cause,
    struct rk_str code)
{
	struct rk_arena *a = &c->transfer->arena;
	const char *message = without_secrets(c, host_xml_text(c->response, "Message").at);
	const char *region = without_secrets(c, x->region[0] != '\0' ? x->region : host_xml_text(c->response, "Region").at);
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
correct_clock(const struct host_s3_call *c, const struct host_exchange *x)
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
on_error(struct host_s3_call *c, const struct host_exchange *x)
{
	struct rk_str code = host_xml_text(c->response, "Code");
	enum rk_object_cause cause = x->status == 503 || x->status == 429 ? RK_OBJECT_THROTTLED
	    : x->status == 401 || x->status == 403 ? RK_OBJECT_DENIED : RK_OBJECT_REJECTED;
	enum verdict verdict = x->status >= 500 || x->status == 429 || x->status == 408 || x->status == 200 ? RETRY : FINAL;

	for (size_t i = 0; i < rk_countof(codes); i++)
		if (rk_str_is(code, codes[i].code)) {
			cause = codes[i].cause;
			verdict = codes[i].verdict;
		}
	if ((cause == RK_OBJECT_MISSING && strcmp(x->method, "DELETE") == 0) || (x->download && x->status == 416))
		return FINAL;
	describe_error(c, x, cause, code);
	if ((x->status == 400 || x->status == 403) && correct_clock(c, x))
		return RETRY;
	if (cause == RK_OBJECT_DENIED && !c->refused) {
		host_credentials_refused(c->s3->credentials, &c->keys);
		c->refused = true;
		return RETRY;
	}
	if (cause == RK_OBJECT_MISSING && !x->download)
		c->transfer->request->cause = RK_OBJECT_REJECTED;
	if ((x->upload || c->step->creates) && !c->md5 && c->step->attempts != 1
	    && (x->status == 501 || (x->status == 400 && cause == RK_OBJECT_REJECTED && verdict == FINAL))) {
		c->md5 = true; /* the store may not know the CRC headers, and each has its own code for that */
		return RETRY;
	}
	return x->status == 501 ? FINAL : verdict;
}

/* rclone sends a range with the status 200. */
static bool
is_partial(const struct host_exchange *x)
{
	return x->status == 206 || (x->status == 200 && x->content_range[0] != '\0');
}

static bool
has_requested_range(const struct rk_object_request *q, const struct host_exchange *x)
{
	uint64_t end = q->pos + (uint64_t)x->body.len;
	char expected[HOST_HEADER_BYTES];

	if (!is_partial(x))
		return x->status == 200 && q->pos == 0 && x->etag[0] != '\0';
	snprintf(expected, sizeof expected, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, q->pos, end - 1, end);
	/* The total size matters only where it explains a short response. */
	return strncmp(x->content_range, expected,
	    (uint32_t)x->body.len < q->len ? sizeof expected : strcspn(expected, "/") + 1) == 0;
}

static enum verdict
invalid(const struct host_s3_call *c, const char *why)
{
	host_transfer_fail(c->transfer, RK_OBJECT_CORRUPT, "%s", why);
	return RETRY;
}

static enum verdict
on_success(struct host_s3_call *c, const struct host_exchange *x)
{
	const struct host_s3_step *step = c->step;
	struct rk_object_request *q = c->transfer->request;

	if (q->verb == RK_OBJECT_LIST)
		return host_aws_listing(c->response, q, &c->transfer->arena) ? FINAL
		    : invalid(c, "the listing is malformed");
	if (x->download && !has_requested_range(q, x))
		return invalid(c, "the response does not have the requested range");
	if (step->root != NULL ? c->response == NULL || strncmp(c->response->name, step->root, strlen(step->root)) != 0
	    : !x->download && (rk_str_trim(x->body).len > 0 || (x->upload && x->etag[0] == '\0')))
		return invalid(c, "the response is not an S3 confirmation; check rsm.config.storage.s3.endpoint.url");
	if (x->download) {
		q->count = (uint32_t)x->body.len;
		q->version = x->etag_truncated ? 0 : rk_crc32c(0, x->etag, strlen(x->etag));
	}
	if (x->upload && c->md5)
		c->s3->md5 = true;
	return FINAL;
}

static enum verdict
attempt(struct host_s3_call *c)
{
	struct host_transfer *t = c->transfer;
	struct host_exchange *x = &c->exchange;

	rk_arena_reset(&t->arena);
	c->response = NULL;
	x->status = 0;
	c->skew_s = c->s3->skew_s;
	c->signed_s = time(NULL) + c->skew_s;
	if (!host_credentials_get(c->s3->credentials, t, c->signed_s * 1000, &c->keys) || !prepare(c))
		return FINAL;
	if (!host_client_exchange(c->s3->client, t, x, &t->arena))
		return t->request->cause == RK_OBJECT_LOCAL ? FINAL : RETRY;
	c->response = is_partial(x) ? NULL : host_xml_read(x->body, &t->arena);
	return x->status / 100 != 2 || host_xml_is(c->response, "Error") ? on_error(c, x) : on_success(c, x);
}

bool
host_s3_perform(struct host_s3_call *c, const struct host_s3_step *step)
{
	struct host_transfer *t = c->transfer;

	c->step = step;
	c->refused = step->optional;
	for (int failures = 0; host_transfer_alive(t) && attempt(c) == RETRY; failures++) {
		int attempts = step->attempts ?: t->request->cause == RK_OBJECT_THROTTLED ? THROTTLED_ATTEMPTS : ATTEMPTS;
		int64_t base_ms = rk_min(BACKOFF_MS << failures, BACKOFF_MAX_MS);
		int64_t wait_ms = base_ms + (int64_t)(t->random % (uint64_t)base_ms);
		if (failures + 1 >= attempts || host_clock_ms() + wait_ms >= t->deadline_ms
		    || !host_transfer_sleep(t, wait_ms))
			break;
	}
	c->step = NULL;
	return t->request->cause == RK_OBJECT_OK;
}

bool
host_s3_failed_with(const struct host_s3_call *c, const char *code)
{
	return host_xml_is(c->response, "Error") && rk_str_is(host_xml_text(c->response, "Code"), code);
}

/* --- The verbs */

bool
host_s3_is_encrypted(const struct host_s3_call *c)
{
	return c->s3->encryption == NULL || strcmp(c->exchange.encryption, c->s3->encryption) == 0;
}

bool
host_s3_fail_unencrypted(const struct host_s3_call *c)
{
	return host_transfer_fail(c->transfer, RK_OBJECT_REJECTED, "the store does not confirm the encryption with %s; enable "
	    "it in the store, or remove rsm.config.storage.s3.sse.algorithm", c->s3->encryption);
}

bool
host_s3_put_whole(struct host_s3_call *c)
{
	const struct rk_object_request *q = c->transfer->request;

	return host_s3_perform(c, &(struct host_s3_step){ .method = "PUT", .creates = true, .upload = true, .len = q->len,
		.crc32c = q->crc32c }) && (host_s3_is_encrypted(c) || host_s3_fail_unencrypted(c));
}

void
host_s3_run(struct host_backend *b, struct host_transfer *t)
{
	struct host_s3 *s = rk_of(b, struct host_s3, head);
	struct host_s3_call c = { .s3 = s, .transfer = t, .md5 = s->md5 };
	struct rk_object_request *q = t->request;

	t->deadline_ms = rk_min(t->deadline_ms, rk_after(host_clock_ms(), scaled_timeout(s, s->call_ms, q->len)));
	if (q->verb == RK_OBJECT_LIST)
		host_s3_list(&c);
	else if (q->key[0] == '\0') /* it would address the bucket itself */
		host_transfer_fail(t, RK_OBJECT_REJECTED, "the key is empty");
	else if (q->verb == RK_OBJECT_PUT && q->part_crc32c != NULL && q->len > q->part_bytes)
		host_s3_put_parts(&c);
	else if (q->verb == RK_OBJECT_PUT)
		(void)host_s3_put_whole(&c);
	else if (q->verb == RK_OBJECT_GET)
		(void)host_s3_perform(&c, &(struct host_s3_step){ .method = "GET",
			.attempts = q->part_bytes > 0 ? HOST_S3_PART_ATTEMPTS : 0 });
	else if (host_s3_perform(&c, &(struct host_s3_step){ .method = "DELETE" }) && q->with_parts)
		host_s3_delete_parts(&c);
	if (q->cause == RK_OBJECT_OK)
		q->why[0] = '\0';
	rk_secret_wipe(&c.keys, sizeof c.keys);
}
