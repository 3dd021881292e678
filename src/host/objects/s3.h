/* s3.h - what the files of the S3 back end share. */
#ifndef HOST_OBJECTS_S3_H
#define HOST_OBJECTS_S3_H
#include "src/host/objects/credentials.h"

enum { HOST_S3_PART_ATTEMPTS = 9 }; /* for a request whose failure wastes many others */

struct host_s3 {
	struct host_backend head;
	struct host_client *client;
	struct host_credentials *credentials;
	char name[264], authority[528], path[528]; /* of the bucket; the path has no final slash */
	char region[HOST_AWS_REGION];
	const char *storage_class;
	const char *encryption, *kms_key;          /* by the server; NULL: the bucket's default */
	bool tls, unverified, bucket_key;
	int64_t call_ms, attempt_ms;               /* the configured timeouts, for each part; -1: none */
	_Atomic int64_t skew_s;                    /* the store's clock minus ours */
	atomic_bool md5;                           /* uploads carry Content-MD5 in place of a CRC-32C */
	atomic_bool ignores_checksums;             /* it has accepted a wrong one */
	atomic_bool unsorted;                      /* its listings are not ascending */
	_Atomic int64_t quiet_until_ms;            /* for warnings about unfinished uploads */
};

/* One request to S3. A request of base/objects.h consists of one or more. */
struct host_s3_step {
	const char *method;
	const char *query;        /* encoded and sorted; NULL: none */
	bool on_bucket;           /* its path has no key */
	bool creates;             /* an object or a multipart upload */
	bool upload;              /* sends this range of the PUT's body */
	uint32_t pos, len, crc32c;
	const char *xml;          /* or this body */
	const char *root;         /* begins the root's name in a successful response; NULL: that has no XML */
	bool optional;            /* a refusal says nothing about the keys */
	int attempts;             /* 0: the usual number */
};

struct host_s3_call {
	struct host_s3 *s3;
	struct host_transfer *transfer;
	bool md5;
	/* Of the latest attempt. The next one resets the transfer's arena. */
	struct host_exchange exchange;
	const struct host_xml *response;

	const struct host_s3_step *step;
	struct host_aws_keys keys;
	int64_t signed_s, skew_s;
	bool refused;
};

/* --- s3.c */
void host_s3_run(struct host_backend *, struct host_transfer *);
bool host_s3_perform(struct host_s3_call *, const struct host_s3_step *); /* false: the transfer has failed */
bool host_s3_failed_with(const struct host_s3_call *, const char *code);
bool host_s3_is_encrypted(const struct host_s3_call *); /* as configured, by the latest response */
bool host_s3_fail_unencrypted(const struct host_s3_call *);
bool host_s3_put_whole(struct host_s3_call *);

/* --- s3_list.c, s3_parts.c */
void host_s3_list(struct host_s3_call *);
void host_s3_put_parts(struct host_s3_call *);
void host_s3_delete_parts(struct host_s3_call *);
#endif
