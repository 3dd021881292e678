/* tiering.c - see tiering.h. */
#include "src/config/remote/tiering.h"

enum { NAME_MAX_BYTES = 512, DEFAULT_CHUNK_BYTES = 4 << 20, DEFAULT_PARTITIONS = 50 };

static const char *
text(const struct conf *c, const char *prefix, const char *key)
{
	char name[NAME_MAX_BYTES];

	snprintf(name, sizeof name, "%s%s", prefix, key);
	return conf_text(c, name);
}

static int64_t
number(const char *value, int64_t min, int64_t max, int64_t otherwise)
{
	int64_t n;

	return value != NULL && rk_str_int(rk_str_trim(rk_str_of(value)), &n) && n >= min && n <= max ? n : otherwise;
}

const char *
conf_rsm(const struct conf *c, const char *key)
{
	return text(c, c->remote_log_storage_manager_impl_prefix, key);
}

const char *
conf_remote_prefix(const struct conf *c)
{
	const char *prefix = conf_rsm(c, "key.prefix");

	return prefix == NULL ? "" : prefix;
}

uint32_t
conf_remote_chunk_bytes(const struct conf *c)
{
	return (uint32_t)number(conf_rsm(c, "chunk.size"), 1, INT32_MAX / 2, DEFAULT_CHUNK_BYTES);
}

/* The replication factor defaults to that of __consumer_offsets, so that a single node needs no setting. */
struct conf_metadata_topic
conf_metadata_topic(const struct conf *c)
{
	const char *prefix = c->remote_log_metadata_manager_impl_prefix;
	int64_t factor = number(text(c, prefix, "remote.log.metadata.topic.replication.factor"), 1, INT16_MAX,
	    c->offsets_topic_replication_factor);

	return (struct conf_metadata_topic){ .replication_factor = (int16_t)factor,
		.partitions = (int32_t)number(text(c, prefix, "remote.log.metadata.topic.num.partitions"), 1, INT32_MAX,
		    DEFAULT_PARTITIONS),
		.min_isr = (int32_t)number(text(c, prefix, "remote.log.metadata.topic.min.isr"), 1, INT16_MAX, rk_min(factor, 2)),
		.retention_ms = number(text(c, prefix, "remote.log.metadata.topic.retention.ms"), -1, INT64_MAX, -1) };
}
