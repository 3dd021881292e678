/* tiering.h - the settings of tiered storage that have the plug-ins' prefixes, rsm.config. and rlmm.config. */
#ifndef CONF_TIERING_H
#define CONF_TIERING_H
#include "src/config/config.h"

const char *conf_rsm(const struct conf *, const char *key); /* without the prefix; NULL: not set */
const char *conf_remote_prefix(const struct conf *);
uint32_t conf_remote_chunk_bytes(const struct conf *);

struct conf_metadata_topic { /* how __remote_log_metadata is created */
	int32_t partitions, min_isr;
	int16_t replication_factor;
	int64_t retention_ms;
};
struct conf_metadata_topic conf_metadata_topic(const struct conf *);
#endif
