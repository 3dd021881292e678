/* s3_open.c - finds a bucket's address. Messages do not quote the endpoint, because a URL may contain a password. */
#include "base/mem.h"
#include "src/host/objects/s3.h"

#define DNS_LABEL "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NAME DNS_LABEL "ABCDEFGHIJKLMNOPQRSTUVWXYZ_"

static bool
made_of(const char *text, const char *alphabet, size_t max)
{
	return text[strspn(text, alphabet)] == '\0' && strlen(text) <= max;
}

/* NULL, or the key that is wrong and why. */
static const char *
locate(struct host_s3 *s, const struct conf *c)
{
	const char *bucket = conf_rsm(c, "storage.s3.bucket.name");
	const char *endpoint = conf_rsm(c, "storage.s3.endpoint.url") ?: host_variable("AWS_ENDPOINT_URL_S3")
	    ?: host_variable("AWS_ENDPOINT_URL");
	struct host_url url = { .tls = true };

	/* A profile's region is meant for AWS, and another store may refuse it. */
	if (conf_rsm(c, "storage.s3.region") != NULL
	    || (!host_default_region(endpoint == NULL, s->region) && endpoint != NULL))
		snprintf(s->region, sizeof s->region, "%s", conf_rsm(c, "storage.s3.region") ?: "us-east-1");
	if (!made_of(bucket, NAME ".", 255))
		return "bucket.name must be a bucket's name alone, without s3:// or a path. Put a path in rsm.config.key.prefix";
	if (s->region[0] == '\0')
		return "region is not set. Set it for Amazon S3, or set rsm.config.storage.s3.endpoint.url for another store";
	if (!made_of(s->region, NAME, 63))
		return "region must be a name such as eu-west-1";
	if (s->kms_key != NULL && !made_of(s->kms_key, NAME ":/", 2048))
		return "sse.kms.key.id must be the ID, the ARN or the alias of a KMS key";
	if ((s->kms_key != NULL || s->bucket_key) && strncmp(s->encryption ?: "", "aws:kms", 7) != 0)
		return "sse.algorithm must be aws:kms if a KMS key or a bucket key is configured";
	if (endpoint == NULL)
		snprintf(url.authority, sizeof url.authority, "s3.%.63s.%s", s->region, host_aws_domain(s->region));
	else if (!host_url_parse(endpoint, &url) || strpbrk(endpoint, "?#") != NULL || strlen(endpoint) >= sizeof url.path)
		return "endpoint.url must have the form https://HOST[:PORT] or http://HOST[:PORT]";
	int64_t chosen = conf_rsm_number(c, "storage.s3.path.style.access.enabled");
	bool address = endpoint != NULL && (url.host[0] == '[' || made_of(url.host, "0123456789.", 15));
	/* A wildcard certificate does not cover a name with dots. */
	bool in_path = (chosen < 0 ? endpoint != NULL : chosen == 1) || address || !made_of(bucket, DNS_LABEL, 63);
	snprintf(s->authority, sizeof s->authority, "%s%s%s", in_path ? "" : bucket, in_path ? "" : ".", url.authority);
	snprintf(s->path, sizeof s->path, "%s%s%s", url.path, in_path ? "/" : "", in_path ? bucket : "");
	snprintf(s->name, sizeof s->name, "s3://%s", bucket);
	s->tls = url.tls;
	return NULL;
}

static void
close_s3(struct host_backend *b)
{
	struct host_s3 *s = rk_of(b, struct host_s3, head);

	if (s->credentials != NULL)
		host_credentials_free(s->credentials);
	host_client_free(s->client);
	rk_mem_put(s);
}

struct host_backend *
host_s3_backend(const struct conf *c)
{
	struct host_s3 *s = rk_new(struct host_s3);

	*s = (struct host_s3){ .client = host_client_new(),
		.head = { host_s3_run, close_s3, s->name, (uint32_t)conf_rsm_number(c, "storage.s3.multipart.upload.part.size") },
		.encryption = conf_rsm(c, "storage.s3.sse.algorithm"), .kms_key = conf_rsm(c, "storage.s3.sse.kms.key.id"),
		.bucket_key = conf_rsm_number(c, "storage.s3.sse.bucket.key.enabled") == 1,
		.storage_class = conf_rsm(c, "storage.s3.storage.class"),
		.unverified = conf_rsm_number(c, "storage.aws.certificate.check.enabled") == 0,
		.call_ms = conf_rsm_number(c, "storage.s3.api.call.timeout"),
		.attempt_ms = conf_rsm_number(c, "storage.s3.api.call.attempt.timeout"),
		.md5 = conf_rsm_number(c, "storage.s3.legacy.md5.plugin.enabled") == 1 };
	const char *fault = locate(s, c);
	if (fault != NULL)
		rk_say(RK_ERROR, "%sstorage.s3.%s.", c->remote_log_storage_manager_impl_prefix, fault);
	else if ((s->credentials = host_credentials_new(c, s->client, s->region)) != NULL)
		return &s->head;
	close_s3(&s->head);
	return NULL;
}
