/* aws_sign.c - Signature Version 4. libcurl has one too, but before 8.10 it signs many S3 requests wrongly. */
#include "base/digest.h"
#include "src/host/objects/aws.h"

enum { HASH_BYTES = 32, DAY_CHARS = 8 };

const char *
host_aws_encode(const char *text, bool keep_slashes, struct rk_arena *a)
{
	char *encoded = rk_arena_get(a, strlen(text) + 1, 3), *to = encoded;

	if (encoded == NULL)
		return "";
	for (uint8_t c; (c = (uint8_t)*text) != 0; text++)
		if (((c | 32) >= 'a' && (c | 32) <= 'z') || strchr("0123456789-._~", c) != NULL || (c == '/' && keep_slashes))
			*to++ = (char)c;
		else
			to += sprintf(to, "%%%02X", c);
	return encoded;
}

static const char *
hex(const uint8_t hash[HASH_BYTES], char to[2 * HASH_BYTES + 1])
{
	for (int i = 0; i < HASH_BYTES; i++)
		sprintf(to + 2 * i, "%02x", hash[i]);
	return to;
}

const char *
host_aws_hash(const char *text, struct rk_arena *a)
{
	uint8_t hash[HASH_BYTES];
	char digits[2 * HASH_BYTES + 1];

	rk_digest(RK_SHA256, rk_str_of(text), hash);
	return host_aws_print(a, "%s", hex(hash, digits));
}

const char *
host_aws_sign(const struct host_aws_request *r, const struct host_aws_keys *keys, struct rk_arena *a)
{
	const char *headers = "", *names = "";
	const char *service = r->service ?: "s3";
	const char *scope = host_aws_print(a, "%.*s/%s/%s/aws4_request", DAY_CHARS, r->date, r->region, service);
	uint8_t hash[HASH_BYTES];
	char text[2 * HASH_BYTES + 1], key[sizeof keys->secret + 4];

	for (uint32_t i = 0; i < r->headers; i++) {
		if (r->header[i] == NULL)
			continue;
		headers = host_aws_print(a, "%s%s\n", headers, r->header[i]);
		names = host_aws_print(a, "%s%s%.*s", names, *names == '\0' ? "" : ";", (int)strcspn(r->header[i], ":"),
		    r->header[i]);
	}
	rk_digest(RK_SHA256, rk_str_of(host_aws_print(a, "%s\n%s\n%s\n%s\n%s\n%s", r->method, r->path, r->query, headers,
	    names, r->payload_hash)), hash);
	const struct rk_str step[] = { { r->date, DAY_CHARS }, rk_str_of(r->region), rk_str_of(service),
		rk_lit("aws4_request"),
		rk_str_of(host_aws_print(a, "AWS4-HMAC-SHA256\n%s\n%s\n%s", r->date, scope, hex(hash, text))) };
	int len = snprintf(key, sizeof key, "AWS4%s", keys->secret);
	for (size_t i = 0; i < rk_countof(step); i++, len = HASH_BYTES) {
		rk_hmac(RK_SHA256, (struct rk_str){ key, len }, step[i], hash);
		memcpy(key, hash, HASH_BYTES);
	}
	rk_secret_wipe(key, sizeof key);
	return host_aws_print(a, "authorization:AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%s", keys->id,
	    scope, names, hex(hash, text));
}
