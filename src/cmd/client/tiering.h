/* tiering.h - the state of tiered storage, collected from all brokers with DescribeTiering. */
#ifndef CMD_CLIENT_TIERING_H
#define CMD_CLIENT_TIERING_H
#include "protocol/gen/describe_tiering.h"
#include "src/cmd/client/client.h"

struct cmd_tiering_broker {
	int32_t id;
	enum rk_err err;            /* of the request; RK_UNSUPPORTED_VERSION: Apache Kafka */
	const char *store, *prefix; /* NULL: it has no remote storage, or did not respond */
	const char *problem;        /* a recent failure, or that of the request; otherwise NULL */
	bool other_owner;
	int8_t ownership; /* 1: its cluster owns the key prefix; 0: it does not, or not yet */
	bool unmarked_store;
};

struct cmd_tiering_partition {
	struct rk_str topic;
	struct rk_uuid topic_id;
	int32_t leader;
	struct kp_describe_tiering_res_topics_partitions status;
};

/* All zero: empty. Its texts are printable and zero-terminated, and outlive cmd_client_forget. */
struct cmd_tiering {
	struct rk_arena arena;
	struct cmd_tiering_broker *brokers;
	struct cmd_tiering_partition *at; /* sorted by topic and index; only those whose leader responded */
	uint32_t broker_count, count, cap;
};

/* Replaces the contents. A broker's failure is in its row. False: the client's why has the reason. */
rk_must_use bool cmd_tiering_collect(struct cmd_tiering *, struct cmd_client *, int64_t timeout_ms);
const struct cmd_tiering_partition *cmd_tiering_find(const struct cmd_tiering *, struct rk_str topic, int32_t index);
/* The leader's log has replaced or lacks records that the store has. */
static inline bool
cmd_tiering_abandoned(const struct kp_describe_tiering_res_topics_partitions *s)
{
	return s->abandoned_start >= 0 && (!s->restoring || s->undecided);
}
void cmd_tiering_free(struct cmd_tiering *);
#endif
