/* parse.h - parsers for the keys and descriptors in an object store (storage/remote/remote.h). No I/O. */
#ifndef CMD_TIER_PARSE_H
#define CMD_TIER_PARSE_H
#include "base/formats/json.h"
#include "storage/remote/remote.h"

enum { CMD_TIER_PARTITIONS_MAX = 1000000 };

struct cmd_tier_key {
	struct st_remote_partition partition; /* the name points into the key, and is null for a descriptor */
	bool descriptor;
	int64_t start;
	struct rk_uuid id;
	enum st_remote_object object;
};
/* The key has no prefix. It is accepted only in the exact spelling that brokers write. */
rk_must_use bool cmd_tier_parse_key(const char *key, struct cmd_tier_key *);

struct cmd_tier_descriptor {
	struct rk_str topic;
	int64_t partitions, replication_factor, leader_epoch, log_start, written_ms;
	const struct rk_json *configs; /* an object of strings */
};
/* The result lives in the arena. Returns NULL, or a literal that says what is wrong. */
const char *cmd_tier_parse_descriptor(struct rk_str text, struct rk_arena *, struct cmd_tier_descriptor *);
#endif
