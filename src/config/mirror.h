/* mirror.h - the configuration of one mirror. Its keys are the rows of mirror.tbl. */
#ifndef CONF_MIRROR_H
#define CONF_MIRROR_H
#include "src/config/config.h"

enum { CONF_MIRROR_NAME_MAX = 64 };

/* Texts are in the arena and never null. Lists of patterns are split with conf_mirror_next_pattern. */
struct conf_mirror {
	const struct conf_pair *pairs; /* every key that is set, with its placeholders unresolved */
	uint32_t pair_count;
	uint64_t connection_hash;      /* changes with every key that affects connections to the source */

	struct rk_str bootstrap_servers, source_cluster_id, topic_prefix;
	struct rk_str topics_started, topics_include, topics_exclude, topic_properties_exclude;
	struct rk_str groups_include, groups_exclude, acls_include, acls_exclude;
	bool sync_topic_configs_enabled, sync_group_offsets_enabled, sync_acls_enabled, sync_log_start_enabled;
	bool mirror_unclean_leader_election_enable;
	int32_t sync_group_offsets_interval_ms;
	int32_t replication_factor; /* -1: automatic */
	int32_t fetch_wait_max_ms, fetch_backoff_ms, fetch_min_bytes, fetch_max_bytes, fetch_response_max_bytes;
	int32_t request_timeout_ms;
	int64_t throttled_rate; /* bytes per second on each broker; INT64_MAX: no limit */
};

/* Fills in the defaults and copies the pairs. If strict, unknown keys are errors too. False: *why names the key and the
 * cause, and never contains a secret. */
rk_must_use bool conf_mirror_parse(const struct conf_pair *, uint32_t count, bool strict, struct rk_arena *,
    struct conf_mirror *, struct rk_str *why);
/* Takes the next pattern off a comma-separated list. A comma inside brackets or braces does not separate. */
bool conf_mirror_next_pattern(struct rk_str *list, struct rk_str *pattern);
bool conf_mirror_key_known(struct rk_str key);
bool conf_mirror_key_secret(struct rk_str key); /* also true for unknown keys */
/* True if the setting makes brokers read their own files, environment or credentials, so that it needs a super user. */
bool conf_mirror_privileged(struct rk_str key, struct rk_str value);
#endif
