/* aws.h - the text formats of AWS: signatures, XML responses and credentials. Nothing here does I/O.
 *
 * Results live in the arena. If that runs over, C strings are empty rather than NULL. */
#ifndef HOST_OBJECTS_AWS_H
#define HOST_OBJECTS_AWS_H
#include "base/arena.h"
#include "base/objects.h"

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
};
/* The Authorization header of Signature Version 4, with its name. */
const char *host_aws_sign(const struct host_aws_request *, const struct host_aws_keys *, struct rk_arena *);
const char *host_aws_encode(const char *, bool keep_slashes, struct rk_arena *);
#define host_aws_print(...) (rk_arena_print(__VA_ARGS__).at ?: "")

/* --- aws_parse.c */
bool host_xml_is(struct rk_str xml, const char *root);
struct rk_str host_xml_text(struct rk_str xml, const char *name, struct rk_arena *); /* the first one; null: none */
/* Fills in the result of a LIST, which may have more without any entry. False: the page is invalid. */
bool host_aws_listing(struct rk_str xml, struct rk_object_request *, struct rk_arena *);

/* False: a key is missing, too long, or unfit for a header. */
bool host_aws_keys_set(struct host_aws_keys *, struct rk_str id, struct rk_str secret, struct rk_str token);
bool host_aws_keys_of_xml(struct host_aws_keys *, struct rk_str, struct rk_arena *);
bool host_aws_keys_of_json(struct host_aws_keys *, struct rk_str, struct rk_arena *);
bool host_aws_keys_of_properties(struct host_aws_keys *, struct rk_str, struct rk_arena *);
bool host_aws_keys_of_profile(struct host_aws_keys *, struct rk_str, const char *profile);
bool host_aws_printable(struct rk_str);
#endif
