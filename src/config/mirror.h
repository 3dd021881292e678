/* mirror.h - the configuration of one mirror. Its keys are the rows of mirror.tbl. */
#ifndef CONF_MIRROR_H
#define CONF_MIRROR_H
#include "src/config/config.h"

#define CONF_MIRROR_PREFIX "rookery.mirror." /* of the broker configs that store mirrors; NAME.KEY follows */
enum { CONF_MIRROR_NAME_MAX = 64, CONF_MIRROR_VALUE_MAX = 32767, CONF_MIRROR_HOST_MAX = 255 };
enum { CONF_MIRROR_LATEST = -1, CONF_MIRROR_EARLIEST = -2 };

/* Texts are in the arena and never null. Lists of patterns are split with conf_mirror_next_pattern. */
struct conf_mirror {
	const struct conf_pair *pairs; /* every key that is set, with its placeholders unresolved */
	uint32_t pair_count;
	uint64_t connection_hash;      /* changes with every key that affects connections to the source */

	struct rk_str bootstrap_servers, source_cluster_id, topic_prefix;
	struct rk_str topics_started, topics_include, topics_exclude, topic_properties_exclude;
	struct rk_str groups_include, groups_exclude, acls_include, acls_exclude, acls_unrestricted;
	struct rk_str start_position;
	int64_t start_timestamp; /* the same, as for ListOffsets */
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
bool conf_mirror_never_copies(struct rk_str topic_config);
bool conf_mirror_key_known(struct rk_str key);
bool conf_mirror_key_secret(struct rk_str key); /* also true for unknown keys */
/* True if the key decides where credentials are sent, or how they are protected. */
bool conf_mirror_key_connects(struct rk_str key);
/* True if the setting makes brokers read their own files, environment or credentials, so that it needs a super user. */
bool conf_mirror_privileged(struct rk_str key, struct rk_str value);
/* True for the dynamic broker configs that store mirrors, rookery.mirror.*. A struct conf ignores them. */
bool conf_mirror_reserved(struct rk_str broker_key);
bool conf_mirror_stores_secret(struct rk_str broker_key);
const struct conf_row *conf_mirror_rows(uint32_t *count);
/* The value of a key, or its default; NULL: it has neither. */
const char *conf_mirror_value(const struct conf_mirror *, const char *key);

/* --- mirror_client.c: the settings of connections to the source */
enum conf_security conf_mirror_protocol(const struct conf_mirror *);
/* Takes the next address off bootstrap.servers. False at the end, or if the address is not valid. */
bool conf_mirror_next_server(struct rk_str *list, struct rk_str *host, uint16_t *port);
bool conf_mirror_host_valid(struct rk_str host);
/* Resolves placeholders with the node's config providers. The result borrows from the original and the arena. */
rk_must_use bool conf_mirror_resolve(const struct conf *, const struct conf_mirror *, struct rk_arena *,
    struct conf_mirror *resolved, struct rk_str *why);
/* As conf_conceal (guard.h), for a message that may quote a resolved value. */
void conf_mirror_conceal(const struct conf_mirror *, const struct conf_mirror *resolved, char *message, size_t size);
#endif
