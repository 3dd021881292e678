/* parse.h - the parser for the keys in an object store (storage/remote/remote.h). No I/O. */
#ifndef CMD_TIER_PARSE_H
#define CMD_TIER_PARSE_H
#include "storage/remote/descriptor.h"
#include "storage/remote/remote.h"

struct cmd_tier_key {
	struct st_remote_partition partition; /* the name points into the key, and is null for a descriptor */
	bool descriptor, restore_point;       /* a restore point is a kind of descriptor */
	int64_t start;
	struct rk_uuid id;
	enum st_remote_object object;
};
/* The key has no prefix. It is accepted only in the exact spelling that brokers write. */
rk_must_use bool cmd_tier_parse_key(const char *key, struct cmd_tier_key *);
#endif
