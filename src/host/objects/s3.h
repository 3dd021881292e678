/* s3.h - what the files of the S3 back end share. */
#ifndef HOST_OBJECTS_S3_H
#define HOST_OBJECTS_S3_H
#include "src/host/objects/credentials.h"

struct host_s3 {
	struct host_backend head;
	struct host_client *client;
	struct host_credentials *credentials;
	char name[264], authority[528], path[528]; /* of the bucket; the path has no final slash */
	const char *region, *storage_class;
	bool tls, unverified;
	int64_t call_ms, attempt_ms, part_bytes;   /* the configured timeouts, for each part of that size; -1: none */
	_Atomic int64_t skew_s;                    /* the store's clock minus ours */
	atomic_bool md5;                           /* uploads carry Content-MD5 in place of a CRC-32C */
};

void host_s3_run(struct host_backend *, struct host_transfer *);
#endif
