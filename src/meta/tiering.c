/* tiering.c - see tiering.h. */
#include "src/config/config.h"
#include "src/meta/tiering.h"
#include "protocol/gen/create_topics.h"
#include "src/meta/feature_list.h"
#include "src/meta/image.h"
#include "src/meta/mirror/store.h"
#include "storage/remote/segment.h"

#define ENABLE "remote.storage.enable"

struct rk_str
meta_tiering_needs(struct meta_plan *p, struct rk_str topic)
{
	struct meta_topics it;
	struct rk_str value;
	bool tiered = false;

	if (!rk_str_is(topic, ST_REMOTE_TOPIC))
		return RK_STR_NULL;
	for (bool more = meta_topics_begin(&it, &p->view, rk_lit("")); more && !tiered; more = meta_topics_next(&it))
		tiered = meta_config(&p->view, META_OF_TOPIC, it.topic.name, rk_lit(ENABLE), &value) && conf_is_true(value);
	meta_topics_end(&it);
	return !tiered ? RK_STR_NULL : rk_lit(ST_REMOTE_TOPIC " cannot be deleted while a topic has " ENABLE
	    "=true, because its remote records would be lost. Delete those topics or disable their tiering first.");
}

static enum rk_err
restore(struct meta_plan *p, const struct kp_restore_topic_req *q, struct rk_str *why)
{
	int32_t count = (int32_t)rk_max(q->configs.len, 0), boundary = kp_history_boundary(q->source_epoch);
	struct kp_create_topics_req_topics_configs *config = rk_arena_get(p->arena, (size_t)count + 1, sizeof *config);
	struct meta_topic other;

	if (config == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	*why = rk_lit("The topic's name, ID, partition count or leader epoch is reserved or out of range.");
	if (rk_get64(q->topic_id.id) == 0 || boundary < 0 || q->num_partitions <= 0
	    || q->num_partitions + (int64_t)count + 2 > META_RECORDS_MAX
	    || meta_topic_internal(q->name) || rk_str_is(q->name, ST_REMOTE_TOPIC) || rk_str_is(q->name, "__cluster_metadata"))
		return RK_INVALID_REQUEST;
	*why = rk_lit("A topic with this ID already exists.");
	if (meta_topic_of(&p->view, q->topic_id, &other))
		return RK_TOPIC_ALREADY_EXISTS;
	for (int32_t i = 0; i < count; i++)
		config[i] = (struct kp_create_topics_req_topics_configs){ .name = q->configs.at[i].name,
			.value = q->configs.at[i].value };
	config[count] = (struct kp_create_topics_req_topics_configs){ .name = rk_lit(ENABLE), .value = rk_lit("true") };
	struct kp_create_topics_req_topics topic = { .name = q->name, .num_partitions = q->num_partitions,
		.replication_factor = q->replication_factor, .configs = { config, count + 1 } };
	struct kp_create_topics_req creation = { .topics = { &topic, 1 }, .validate_only = q->validate_only };
	return meta_create_topic_as(p, &creation, q->topic_id, kp_history_promote(boundary, NULL), why);
}

/* A replica or voter that would ignore the restore's epoch, so that an election could undo the restore; or -1. */
static int32_t
outdated_node(struct meta_plan *p, const struct kp_partition_record *r)
{
	struct kp_register_broker_record broker;
	struct kp_register_controller_record voter;
	int32_t id;

	for (int32_t i = 0; i < r->replicas.len; i++)
		if (meta_broker(&p->view, r->replicas.at[i], p->work, &broker)
		    && !META_SUPPORT(&broker, rk_lit(ST_REMOTE_FEATURE)).named)
			return r->replicas.at[i];
	for (uint32_t i = 0; p->quorum != NULL && (id = p->quorum->voter(p->quorum, i)) >= 0; i++)
		if (id != p->conf->node_id && meta_controller_next(&p->view, id, p->work, &voter) && voter.controller_id == id
		    && !META_SUPPORT(&voter, rk_lit(ST_REMOTE_FEATURE)).named)
			return id;
	return -1;
}

/* A restored log needs a leader epoch that has no record yet. A repeated request changes nothing. */
static enum rk_err
raise_epoch(struct meta_plan *p, const struct kp_restore_topic_req *q, struct rk_str *why)
{
	struct kp_partition_record r;
	struct meta_topic topic;
	struct meta_mirror_topic mirror;
	struct rk_str value;

	*why = rk_lit("The topic or its partition does not exist.");
	if (!meta_topic_of(&p->view, q->topic_id, &topic) || !rk_str_eq(topic.name, q->name)
	    || !meta_partition(&p->view, topic.id, q->partition_index, p->work, &r))
		return RK_UNKNOWN_TOPIC_OR_PARTITION;
	*why = rk_lit("Only a partition of a tiered topic that no mirror writes can be restored.");
	if (!meta_config(&p->view, META_OF_TOPIC, topic.name, rk_lit(ENABLE), &value) || !conf_is_true(value)
	    || (meta_mirror_topic(&p->view, topic.id, &mirror) && meta_mirror_read_only(mirror.state)))
		return RK_INVALID_REQUEST;
	int32_t outdated = outdated_node(p, &r);
	if (outdated >= 0) {
		*why = rk_arena_print(p->arena, "Node %d runs Kafka or an earlier release, so a change of leader could undo the "
		    "restore. Upgrade it, or remove and unregister it if it is gone for good.", outdated);
		return RK_INVALID_REQUEST;
	}
	*why = RK_STR_NULL;
	if (!q->validate_only && r.leader_epoch == q->source_epoch && r.leader_epoch < INT32_MAX) {
		r.restore_epoch = r.leader_epoch + 1;
		meta_mirror_plan_epoch(p, &r, r.restore_epoch);
	}
	return RK_OK;
}

void
meta_restore_topic(struct meta_plan *p, const struct kp_restore_topic_req *q, struct kp_restore_topic_res *res)
{
	res->error_code = rk_err_wire((q->partition_index >= 0 ? raise_epoch : restore)(p, q, &res->error_message));
	if (rk_err_of_wire(res->error_code) == RK_THROTTLING_QUOTA_EXCEEDED)
		res->error_message = rk_lit("The controller_mutation_rate quota is exceeded. Retry later, or raise the quota.");
}
