/* aws.h - the text formats of AWS: signatures, XML responses and credentials. Nothing here does I/O.
 *
 * Results live in the arena. If that runs over, C strings are empty rather than NULL. */
#ifndef HOST_OBJECTS_AWS_H
#define HOST_OBJECTS_AWS_H
#include "base/arena.h"
#include "base/objects.h"
#include "src/host/objects/xml.h"

enum { HOST_AWS_REGION = 128 };

struct host_aws_keys {
	char id[256], secret[512], token[16384]; /* the token may be empty */
	int64_t expires_ms;                      /* wall clock; 0: never, or unknown */
};

/* --- aws_sign.c */
struct host_aws_request {
	const char *method, *path, *query; /* encoded; the query is sorted */
	const char *const *header;         /* "name:value", sorted by lower-case name; may contain NULLs */
	uint32_t headers;
	const char *payload_hash, *date, *region;
	const char *service; /* NULL: s3 */
};
/* The Authorization header of Signature Version 4, with its name. */
const char *host_aws_sign(const struct host_aws_request *, const struct host_aws_keys *, struct rk_arena *);
const char *host_aws_hash(const char *payload, struct rk_arena *);
const char *host_aws_encode(const char *, bool keep_slashes, struct rk_arena *);
#define host_aws_print(...) (rk_arena_print(__VA_ARGS__).at ?: "")

/* --- aws_parse.c */
/* Fills in the result of a LIST, which may have more without any entry. False: the page is invalid. */
bool host_aws_listing(const struct host_xml *, struct rk_object_request *, struct rk_arena *);
bool host_aws_ascending(const struct rk_object_request *); /* its entries, from its key `after` on */

/* False: a key is missing, too long, or unfit for a header. */
bool host_aws_keys_set(struct host_aws_keys *, struct rk_str id, struct rk_str secret, struct rk_str token);
bool host_aws_keys_of_xml(struct host_aws_keys *, struct rk_str, struct rk_arena *);
bool host_aws_keys_of_json(struct host_aws_keys *, struct rk_str, struct rk_arena *);
bool host_aws_keys_of_properties(struct host_aws_keys *, struct rk_str, struct rk_arena *);
bool host_aws_printable(struct rk_str);

enum host_profile_key { HOST_PROFILE_ID, HOST_PROFILE_SECRET, HOST_PROFILE_TOKEN, HOST_PROFILE_REGION,
	HOST_PROFILE_ROLE, HOST_PROFILE_SESSION, HOST_PROFILE_EXTERNAL_ID, HOST_PROFILE_TOKEN_FILE, HOST_PROFILE_PARENT,
	HOST_PROFILE_SOURCE, HOST_PROFILE_PROCESS, HOST_PROFILE_SSO, HOST_PROFILE_MFA, HOST_PROFILE_KEYS };
struct host_aws_profile {
	const char *name;
	bool exists;
	const char *value[HOST_PROFILE_KEYS]; /* NULL: not set */
	const char *unread;                   /* for messages: "; FILE: REASON" for each file that cannot be read */
};
/* Overrides values with those that a credentials file or a config file has for the profile of that name. */
void host_aws_profile_add(struct host_aws_profile *, struct rk_str text, bool config, const char *name,
    struct rk_arena *);
#endif
