/* s3_parts.c - multipart uploads. A failure repeats only its part.
 *
 * Stores differ in which responses confirm the encryption, and in whether they know checksums. So any response may
 * confirm it, and the completion repeats the checksums that the store has returned. The caller reads the object back
 * unless the store has proved that it checks them.
 *
 * The parts of an unfinished upload take space, and no listing of objects shows them. A failed upload is therefore
 * aborted at once. If that fails too, or the broker crashes, the deletion of the key finds the upload. */
#include "base/digest.h"
#include "base/formats/base64.h"
#include "src/host/objects/s3.h"

enum { ABORT_MS = 2000, QUIET_MS = 3600000, ARENA_MAX = 32 << 20 };
enum { IMPOSSIBLE_CRC = 0 }; /* for a single byte */

struct upload {
	struct host_s3_call *call;
	const struct rk_object_request *request;
	struct rk_arena arena; /* outlives the attempts */
	const char *id;        /* encoded */
	uint32_t parts;
	const char **etag;
	bool checks;    /* the store has refused a wrong checksum */
	bool echoes;    /* it has returned a part's checksum */
	bool encrypted; /* as configured, according to some response */
};

static void
warn(struct host_s3 *s, const char *key, const char *why)
{
	int64_t now = host_clock_ms(), until_ms = s->quiet_until_ms;

	if (now >= until_ms && atomic_compare_exchange_strong(&s->quiet_until_ms, &until_ms, now + QUIET_MS))
		rk_say(RK_WARN, "Cannot remove unfinished multipart uploads of %s from %s (%s). Allow s3:AbortMultipartUpload and "
		    "s3:ListBucketMultipartUploads, or add a lifecycle rule that aborts incomplete uploads.", key, s->name, why);
}

/* This has a transfer of its own, because the upload's may be cancelled or late. A failure's reason goes to why. */
static enum rk_object_cause
abort_upload(const struct host_s3_call *of, const char *id, char why[RK_OBJECT_WHY])
{
	struct rk_object_request q = { .verb = RK_OBJECT_DELETE, .key = of->transfer->request->key };
	struct host_transfer t = { .request = &q, .deadline_ms = host_clock_ms() + ABORT_MS,
		.random = of->transfer->random };
	struct host_s3_call c = { .s3 = of->s3, .transfer = &t };
	struct rk_arena a;

	rk_arena_init(&a, ARENA_MAX);
	rk_arena_init(&t.arena, ARENA_MAX);
	const char *query = rk_arena_print(&a, "uploadId=%s", id).at;
	if (query == NULL || *id == '\0') /* without it, the request would delete the object */
		host_transfer_fail(&t, RK_OBJECT_LOCAL, "out of memory");
	else if (host_s3_perform(&c, &(struct host_s3_step){ .method = "DELETE", .query = query })
	    || host_s3_failed_with(&c, "NoSuchUpload"))
		q.cause = RK_OBJECT_OK;
	strcpy(why, q.why);
	rk_secret_wipe(&c.keys, sizeof c.keys);
	rk_arena_free(&t.arena);
	rk_arena_free(&a);
	return q.cause;
}

static bool
is_transient(enum rk_object_cause cause)
{
	return cause == RK_OBJECT_UNREACHABLE || cause == RK_OBJECT_TIMEOUT || cause == RK_OBJECT_THROTTLED
	    || cause == RK_OBJECT_CANCELLED || cause == RK_OBJECT_LOCAL;
}

/* A missing permission, or a store without multipart uploads, must not stop retention. */
void
host_s3_delete_parts(struct host_s3_call *c)
{
	struct rk_object_request *q = c->transfer->request;
	char query[3 * RK_OBJECT_KEY_MAX + 32];

	snprintf(query, sizeof query, "prefix=%s&uploads=", host_aws_encode(q->key, false, &c->transfer->arena));
	if (host_s3_perform(c, &(struct host_s3_step){ .method = "GET", .query = query, .on_bucket = true,
	    .root = "ListMultipartUploadsResult", .optional = true }))
		for (const struct host_xml *e = c->response->first; e != NULL && q->cause == RK_OBJECT_OK; e = e->next) {
			struct rk_str id = host_xml_text(e, "UploadId");
			if (!host_xml_is(e, "Upload") || !rk_str_is(host_xml_text(e, "Key"), q->key) || id.len <= 0
			    || !host_transfer_alive(c->transfer))
				continue;
			if ((q->cause = abort_upload(c, host_aws_encode(id.at, false, &c->transfer->arena), q->why)) == RK_OBJECT_OK)
				rk_say(RK_INFO, "Removed an unfinished multipart upload of %s, because that object is deleted.", q->key);
		}
	if (q->cause == RK_OBJECT_OK || is_transient(q->cause))
		return;
	if (!host_s3_failed_with(c, "NoSuchUpload"))
		warn(c->s3, q->key, q->why);
	q->cause = RK_OBJECT_OK;
}

/* --- An upload */

static struct host_s3_step
part_step(struct upload *u, uint32_t i)
{
	const struct rk_object_request *q = u->request;

	return (struct host_s3_step){ .method = "PUT", .upload = true, .pos = i * q->part_bytes,
		.len = (uint32_t)rk_min(q->part_bytes, q->len - i * q->part_bytes), .crc32c = q->part_crc32c[i],
		.query = host_aws_print(&u->arena, "partNumber=%u&uploadId=%s", i + 1, u->id),
		.attempts = HOST_S3_PART_ATTEMPTS };
}

/* A store may repeat checksums that it has never checked, so its word counts only if it refuses a wrong one. The real
 * first part replaces this one. */
static void
test_checksums(struct upload *u)
{
	struct host_s3_call *c = u->call;
	struct host_s3_step step = part_step(u, 0);

	if (c->md5 || c->s3->ignores_checksums || u->arena.over)
		return;
	step.len = 1;
	step.crc32c = IMPOSSIBLE_CRC;
	step.attempts = 1;
	if (!host_s3_perform(c, &step))
		u->checks = host_s3_failed_with(c, "BadDigest") || host_s3_failed_with(c, "XAmzContentChecksumMismatch");
	else if (!atomic_exchange(&c->s3->ignores_checksums, true))
		rk_say(RK_INFO, "The object store %s ignores checksums, so every upload is read back.", c->s3->name);
}

static bool
out_of_memory(const struct upload *u)
{
	return u->arena.over && !host_transfer_fail(u->call->transfer, RK_OBJECT_LOCAL, "out of memory");
}

static bool
send_parts(struct upload *u)
{
	test_checksums(u);
	for (uint32_t i = 0; i < u->parts; i++) {
		const struct host_s3_step step = part_step(u, i);
		if (out_of_memory(u) || !host_s3_perform(u->call, &step))
			return false;
		const char *etag = u->call->exchange.etag;
		u->echoes |= u->call->exchange.crc32c[0] != '\0';
		u->encrypted |= host_s3_is_encrypted(u->call);
		if (u->call->exchange.etag_truncated)
			return host_transfer_fail(u->call->transfer, RK_OBJECT_REJECTED, "the ETag of a part is longer than %d bytes; "
			    "set rsm.config.storage.s3.multipart.upload.part.size=%d to avoid multipart uploads", HOST_ETAG_MAX,
			    INT32_MAX);
		if (!host_aws_printable(rk_str_of(etag)) || strpbrk(etag, "<>&") != NULL)
			return host_transfer_fail(u->call->transfer, RK_OBJECT_CORRUPT, "the ETag of a part is invalid");
		u->etag[i] = host_aws_print(&u->arena, "%s", etag);
	}
	return true;
}

static const char *
crc_text(uint32_t crc, char to[16])
{
	uint8_t sum[4];

	rk_put32(sum, crc);
	rk_base64_encode(sum, sizeof sum, RK_BASE64_STANDARD, to);
	return to;
}

/* The store reports the checksum of the parts' checksums, or that of the whole object. Neither was sent to it. */
static bool
reports_checksum(const struct upload *u)
{
	const char *reported = host_xml_text(u->call->response, "ChecksumCRC32C").at ?: "";
	struct rk_str sum = { reported, (int32_t)strcspn(reported, "-") };
	uint32_t composite = 0;
	char text[16];

	for (uint32_t i = 0; i < u->parts; i++) {
		rk_put32(text, u->request->part_crc32c[i]);
		composite = rk_crc32c(composite, text, 4);
	}
	return rk_str_is(sum, crc_text(composite, text)) || rk_str_is(sum, crc_text(u->request->crc32c, text));
}

static bool
send_completion(struct upload *u, bool with_checksums)
{
	const struct rk_object_request *q = u->request;
	struct rk_out out;
	char text[16];

	rk_out_init(&out, &u->arena);
	rk_out_print(&out, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	for (uint32_t i = 0; i < u->parts; i++) {
		rk_out_print(&out, "<Part><PartNumber>%u</PartNumber><ETag>", i + 1);
		rk_out_put(&out, u->etag[i], (uint32_t)strlen(u->etag[i])); /* it may be too long for rk_out_print */
		rk_out_print(&out, "</ETag>");
		if (with_checksums)
			rk_out_print(&out, "<ChecksumCRC32C>%s</ChecksumCRC32C>", crc_text(q->part_crc32c[i], text));
		rk_out_print(&out, "</Part>");
	}
	rk_out_print(&out, "</CompleteMultipartUpload>");
	const struct host_s3_step step = { .method = "POST", .query = host_aws_print(&u->arena, "uploadId=%s", u->id),
		.xml = rk_arena_str(&u->arena, rk_out_flat(&out, &u->arena)).at, .root = "CompleteMultipartUploadResult",
		.attempts = HOST_S3_PART_ATTEMPTS };
	return !out_of_memory(u) && host_s3_perform(u->call, &step);
}

/* A store that rejects one form of the request gets the other. */
static bool
complete(struct upload *u)
{
	struct host_s3_call *c = u->call;
	struct rk_object_request *q = c->transfer->request;

	if (send_completion(u, u->echoes && !c->md5)
	    || (!c->md5 && c->exchange.status == 400 && send_completion(u, !u->echoes))) {
		q->confirmed = u->checks && !c->md5 && reports_checksum(u);
		u->encrypted |= host_s3_is_encrypted(c);
	} else if (host_s3_failed_with(c, "NoSuchUpload")) {
		q->cause = RK_OBJECT_OK; /* an earlier attempt may have completed it; the caller's read will tell */
	}
	return q->cause == RK_OBJECT_OK;
}

void
host_s3_put_parts(struct host_s3_call *c)
{
	const struct rk_object_request *q = c->transfer->request;
	struct upload u = { .call = c, .request = q, .parts = (q->len - 1) / q->part_bytes + 1 };
	char why[RK_OBJECT_WHY];

	if (!host_s3_perform(c, &(struct host_s3_step){ .method = "POST", .query = "uploads=", .creates = true, .xml = "",
	    .root = "InitiateMultipartUpload" })) {
		if (c->exchange.status == 501 || c->exchange.status == 405) { /* the store has no multipart uploads */
			c->md5 = c->s3->md5;
			(void)host_s3_put_whole(c);
		}
		return;
	}
	rk_arena_init(&u.arena, ARENA_MAX);
	u.id = host_aws_encode(host_xml_text(c->response, "UploadId").at ?: "", false, &u.arena);
	u.etag = rk_arena_get(&u.arena, u.parts, sizeof *u.etag);
	u.encrypted = host_s3_is_encrypted(c);
	if (*u.id == '\0') {
		host_transfer_fail(c->transfer, RK_OBJECT_CORRUPT, "the response has no upload ID");
	} else if (!send_parts(&u) || !complete(&u)) {
		enum rk_object_cause cause = abort_upload(c, u.id, why);
		if (cause != RK_OBJECT_OK && !is_transient(cause))
			warn(c->s3, q->key, why);
	} else if (!u.encrypted) {
		(void)host_s3_perform(c, &(struct host_s3_step){ .method = "DELETE" });
		(void)host_s3_fail_unencrypted(c);
	}
	rk_arena_free(&u.arena);
}
