/* tiering.h - the settings of tiered storage that have the plug-ins' prefixes, rsm.config. and rlmm.config.
 *
 * They come from the file alone and do not change while a node runs, so no request can send data or credentials
 * elsewhere. Texts live as long as the conf. */
#ifndef CONF_TIERING_H
#define CONF_TIERING_H
#include "src/config/config.h"

bool conf_is_plugin_key(const struct conf *, const char *name);
/* A key without its prefix. An empty value counts as unset, and gives the default of plugin.tbl or NULL. */
const char *conf_rsm(const struct conf *, const char *key);
int64_t conf_rsm_number(const struct conf *, const char *key); /* a boolean is 0 or 1; -1: no value */
/* The ID of the next key pair in *rest, which starts as encryption.key.pairs. False: there are no more. */
bool conf_next_key_pair(struct rk_str *rest, struct rk_str *id);
const char *conf_remote_prefix(const struct conf *);
uint32_t conf_remote_chunk_bytes(const struct conf *);

enum conf_store { CONF_NO_STORE, CONF_S3_STORE, CONF_DIRECTORY_STORE, CONF_FOREIGN_STORE };
enum conf_store conf_store(const struct conf *); /* regardless of remote.log.storage.system.enable */
bool conf_tiers(const struct conf *);            /* a broker with that switch and a store */

struct conf_metadata_topic { /* how __remote_log_metadata is created */
	int32_t partitions, min_isr;
	int16_t replication_factor;
	int64_t retention_ms;
};
struct conf_metadata_topic conf_metadata_topic(const struct conf *);

void conf_remote_check(const struct conf *, struct conf_notes *);
void conf_remote_check_values(const struct conf *, struct conf_notes *); /* part of that: each key alone */
#endif
