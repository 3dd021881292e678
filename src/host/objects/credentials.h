/* credentials.h - finds the keys for S3, and renews them before they expire. */
#ifndef HOST_OBJECTS_CREDENTIALS_H
#define HOST_OBJECTS_CREDENTIALS_H
#include "src/host/objects/aws.h"
#include "src/host/objects/client.h"

/* Chooses the source, and contacts nothing. NULL: the reason was logged. */
struct host_credentials *host_credentials_new(const struct conf *, struct host_client *, const char *region);
void host_credentials_free(struct host_credentials *);
const char *host_credentials_source(const struct host_credentials *); /* for messages */
/* Any thread; it may block. wall_ms is the store's time. False: the transfer has failed. */
bool host_credentials_get(struct host_credentials *, struct host_transfer *, int64_t wall_ms, struct host_aws_keys *);
/* The store has refused these keys, so the next host_credentials_get reads the source. */
void host_credentials_refused(struct host_credentials *, const struct host_aws_keys *);

/* --- sources.c */
struct host_key_lookup {
	struct host_client *client;
	const char *region, *file, *id, *secret, *token; /* from the configuration */
	int64_t wall_ms;
	struct host_transfer *transfer;
	struct rk_arena *arena;
	struct host_aws_keys *keys;
};
struct host_key_source {
	const char *name, *java_class;
	bool (*present)(const struct host_key_lookup *); /* NULL: always */
	bool (*load)(const struct host_key_lookup *);    /* false: the transfer has failed, or the keys are invalid */
};
/* The source of that provider class, or else the first that is present. NULL: the class is unknown. */
const struct host_key_source *host_key_source(const struct host_key_lookup *, const char *java_class);
/* The URL of a container's credentials. NULL: it would send the token unencrypted to another machine. */
const char *host_container_url(const char *relative_uri, const char *full_uri, struct rk_arena *);

/* --- profile.c */
struct host_aws_profile host_profile_load(const char *name, struct rk_arena *); /* NULL: the selected one */
bool host_default_region(bool from_profile, char to[HOST_AWS_REGION]);          /* false: none is set */
struct host_sts {
	const char *url, *region;
};
struct host_sts host_sts_locate(const char *bucket_region, struct rk_arena *);
const char *host_aws_domain(const char *region);
#endif
