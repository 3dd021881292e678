/* mirrors.h - the state of a cluster's mirrors, merged from the DescribeMirrors responses of all brokers.
 *
 * Results are in the client's arena. If a function returns false, the client's why and err have the cause;
 * RK_UNSUPPORTED_VERSION means that the cluster has no mirroring. */
#ifndef CMD_MIRRORS_H
#define CMD_MIRRORS_H
#include "protocol/gen/describe_mirrors.h"
#include "src/cmd/client/client.h"

struct cmd_mirror_partition {
	int32_t leader; /* -1: no broker reported the partition; its state is then UNKNOWN, and its numbers are -1 */
	struct kp_describe_mirrors_res_mirrors_topics_partitions status;
};
struct cmd_mirror_topic {
	struct rk_str name, source_name, state;
	struct rk_uuid id;
	struct cmd_mirror_partition *partitions; /* by index; NULL unless they were requested */
	int32_t partition_count;
	bool moved; /* a broker shows mirror.read.only */
	bool unconfirmed; /* a broker suspends its retention and compaction */
};
struct cmd_mirror {
	struct rk_str name;
	int32_t coordinator;
	const struct kp_describe_mirrors_res_mirrors_configs *configs; /* a secret's value is null */
	struct cmd_mirror_topic *topics;                               /* sorted by name */
	int32_t config_count, topic_count;
};
struct cmd_mirrors {
	struct cmd_mirror *at; /* sorted by name */
	int32_t count;
	int32_t *unreachable; /* the brokers that did not respond */
	int32_t unreachable_count;
};

/* One broker's view, without partitions. mirror: NULL for all. */
rk_must_use bool cmd_mirrors_of_broker(struct cmd_client *, int32_t broker, const char *mirror, int64_t timeout_ms,
    struct cmd_mirrors *);
/* The bootstrap broker's view. With partitions, every broker is asked for the ones that it leads.
 * timeout_ms applies to each broker. */
rk_must_use bool cmd_mirrors_collect(struct cmd_client *, const char *mirror, bool partitions, int64_t timeout_ms,
    struct cmd_mirrors *);

struct cmd_mirror *cmd_mirrors_find(const struct cmd_mirrors *, struct rk_str name);        /* NULL: not found */
struct cmd_mirror_topic *cmd_mirror_topic(const struct cmd_mirror *, struct rk_str name); /* NULL: not found */
struct rk_str cmd_mirror_config(const struct cmd_mirror *, struct rk_str key);            /* null: unset or secret */
/* The offsets below the copy's start that the source still has; -1: unknown. */
int64_t cmd_mirror_older_records(const struct cmd_mirror_partition *);
#endif
