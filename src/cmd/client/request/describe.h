/* describe.h - sends Metadata and DescribeConfigs, once. False: there is no response; see the client's why. */
#ifndef CMD_DESCRIBE_H
#define CMD_DESCRIBE_H
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/metadata.h"
#include "src/cmd/client/client.h"

struct cmd_metadata_query {
	const struct rk_str *names;
	int32_t count;             /* -1: all topics; 0: only the brokers */
	const struct rk_uuid *ids; /* in place of the names */
	bool auto_create, operations;
	int64_t timeout_ms; /* as for cmd_client_call_within; 0: the client's */
};
#define CMD_ALL_TOPICS ((struct cmd_metadata_query){.count = -1})
rk_must_use bool cmd_metadata(struct cmd_client *, int32_t node, struct cmd_metadata_query, struct kp_metadata_res *);

enum { CMD_TOPIC_CONFIG = 2, CMD_BROKER_CONFIG = 4 };
struct cmd_config_query {
	int8_t type; /* of the resources, such as CMD_TOPIC_CONFIG */
	const struct rk_str *names;
	int32_t count;
	struct rk_str *keys; /* NULL: all */
	int32_t key_count;
	bool synonyms;
	int64_t timeout_ms;
};
rk_must_use bool cmd_describe_configs(struct cmd_client *, int32_t node, struct cmd_config_query,
    struct kp_describe_configs_res *);
/* A node's own configs, or the cluster's defaults as that node has them. NULL after any error. */
const struct kp_describe_configs_res_results *cmd_node_configs(struct cmd_client *, int32_t node, bool defaults,
    struct rk_str *keys, int32_t key_count);
#endif
