/* visit_action.c - the requests that a web console user may make to change something. See visit.h.
 *
 * Both the console's node and the broker check a request here, so neither has to trust the other's limits. */
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/produce.h"
#include "src/node/request/visit.h"

enum { TOPIC_RESOURCE = 2, BROKER_RESOURCE = 4 };

/* The versions name topics rather than their IDs, and are refused when the controller mutation quota is exceeded. */
const struct node_visit_api node_visit_actions[] = {
	{ KP_CREATE_TOPICS, 7, 7 }, { KP_DELETE_TOPICS, 5, 5 }, { KP_INCREMENTAL_ALTER_CONFIGS, 1, 1 },
	{ KP_PRODUCE, 9, 9 }, { KP_OFFSET_COMMIT, 8, 8 }, { KP_ALTER_SHARE_GROUP_OFFSETS, 0, 0 },
	{ KP_CREATE_PARTITIONS, 3, 3 },
};
const uint32_t node_visit_actions_count = rk_countof(node_visit_actions);

static bool
is_pause(const struct kp_incremental_alter_configs_req_resources *r)
{
	return r->resource_type == BROKER_RESOURCE && r->resource_name.len == 0 && r->configs.len == 1
	    && rk_str_is(r->configs.at[0].name, "rookery.maintenance.until.ms");
}

static const char *
check_configs(const struct kp_incremental_alter_configs_req *q)
{
	return q->resources.len == 1 && (q->resources.at[0].resource_type == TOPIC_RESOURCE || is_pause(q->resources.at))
	    ? NULL : "it must change the configs of exactly one topic, or only the cluster-wide rookery.maintenance.until.ms";
}

static const char *
check_produce(const struct kp_produce_req *q)
{
	return q->transactional_id.len < 0 && q->acks == -1 && q->topic_data.len == 1
	    && q->topic_data.at[0].partition_data.len == 1 ? NULL
	    : "it must write to one partition, with acks=all and without a transaction";
}

/* The coordinator accepts a commit without a member only while the group is empty. */
static const char *
check_commit(const struct kp_offset_commit_req *q)
{
	return q->generation_id_or_member_epoch == -1 && q->member_id.len <= 0 && q->group_instance_id.len < 0 ? NULL
	    : "it must not name a member or a generation of the group";
}

const char *
node_visit_action_check(int16_t key, const void *req)
{
	static const char one_topic[] = "it must name exactly one topic";

	switch (key) {
	case KP_CREATE_TOPICS: return ((const struct kp_create_topics_req *)req)->topics.len == 1 ? NULL : one_topic;
	case KP_CREATE_PARTITIONS: return ((const struct kp_create_partitions_req *)req)->topics.len == 1 ? NULL : one_topic;
	case KP_DELETE_TOPICS: return ((const struct kp_delete_topics_req *)req)->topic_names.len == 1 ? NULL : one_topic;
	case KP_INCREMENTAL_ALTER_CONFIGS: return check_configs(req);
	case KP_PRODUCE: return check_produce(req);
	case KP_OFFSET_COMMIT: return check_commit(req);
	case KP_ALTER_SHARE_GROUP_OFFSETS: return NULL;
	default: return "it is not a web console action";
	}
}
