/* wishes.c - what a broker asks of the active controller for its clients: producer ids, and topics that are made
 * because somebody asked for them. */
#include "base/mem.h"
#include "base/say.h"
#include "protocol/gen/allocate_producer_ids.h"
#include "protocol/gen/create_topics.h"
#include "src/api/security/audit.h"
#include "src/api/quota.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/senders/senders.h"

enum { CREATES_MAX = 1000, CREATE_MS = 30000, LOW_IDS = 100, NAME_BYTES = 250 };

struct create { /* one topic that auto.create.topics.enable asks for */
	struct rk_list link;
	struct rk_node by_name;
	struct node_wishes *wishes;
	struct access_who *client; /* for the audit log; NULL: the node itself */
	struct node_ask ask;
	struct kp_create_topics_req q;
	struct kp_create_topics_req_topics topic;
	struct kp_create_topics_req_topics_configs config[5];
	char name[NAME_BYTES], segment[24], isr[12];
};

struct node_wishes {
	struct node *node;
	int64_t next_id, end_id;   /* producer ids to hand out */
	int64_t more_id, more_end; /* the block after */
	bool asking;               /* for the block after */
	struct node_ask ids;
	struct kp_allocate_producer_ids_req ids_req;
	struct rk_list creates;
	struct rk_map creating; /* the same, by name */
};

/* --- producer ids */

static void
take_block(struct node_wishes *w, const struct kp_allocate_producer_ids_res *a)
{
	w->more_id = a->producer_id_start;
	w->more_end = a->error_code == 0 ? a->producer_id_start + a->producer_id_len : a->producer_id_start;
}

static void
wish_ids(struct node_wishes *w)
{
	kp_defaults(&kp_allocate_producer_ids_req_d, &w->ids_req);
	w->ids_req.broker_id = w->node->conf->node_id;
	w->ids_req.broker_epoch = w->node->shared.broker_epoch;
}

void
node_wishes_plan_ids(struct node *n, struct meta_plan *p)
{
	struct kp_allocate_producer_ids_res a;

	if (n->wishes->asking)
		return;
	n->wishes->asking = true;
	wish_ids(n->wishes);
	kp_defaults(&kp_allocate_producer_ids_res_d, &a);
	meta_allocate_producer_ids(p, &n->wishes->ids_req, &a);
	take_block(n->wishes, &a);
}

void
node_wishes_ids_kept(struct node *n, bool kept)
{
	n->wishes->asking = false;
	if (!kept)
		n->wishes->more_id = n->wishes->more_end = 0;
}

static void
ids_came(struct node_ask *ask, enum rk_err err, const void *res, int16_t version)
{
	struct node_wishes *w = rk_of(ask, struct node_wishes, ids);

	(void)version;
	w->asking = false;
	if (err == RK_OK)
		take_block(w, res);
}

void
node_wishes_prefetch_ids(struct node *n)
{
	struct node_wishes *w = n->wishes;

	if (w->end_id - w->next_id >= LOW_IDS || w->asking || w->more_id != w->more_end)
		return;
	w->asking = true;
	wish_ids(w);
	node_desk_ask(n, &w->ids, KP_ALLOCATE_PRODUCER_IDS, 0, 0, &w->ids_req, n->conf->request_timeout_ms);
}

enum rk_err
node_wishes_id(struct api_shared *s, int64_t *id)
{
	struct node *n = rk_of(s, struct node, shared);
	struct node_wishes *w = n->wishes;

	if (w->next_id == w->end_id && !w->asking) {
		w->next_id = w->more_id;
		w->end_id = w->more_end;
		w->more_id = w->more_end = 0;
	}
	node_wishes_prefetch_ids(n);
	if (w->next_id == w->end_id)
		return RK_COORDINATOR_LOAD_IN_PROGRESS;
	*id = w->next_id++;
	return RK_OK;
}

/* --- topics */

static void
created(struct node_ask *ask, enum rk_err err, const void *res, int16_t version)
{
	struct create *c = rk_of(ask, struct create, ask);

	(void)version;
	api_audit_auto_create(&c->wishes->node->shared, c->client, &c->q, res, err);
	access_who_drop(c->client);
	rk_map_del(&c->wishes->creating, &c->by_name);
	rk_list_del(&c->link);
	rk_mem_put(c);
}

static void
set(struct create *c, const char *name, const char *value)
{
	rk_assert((size_t)c->topic.configs.len < rk_countof(c->config));
	c->config[c->topic.configs.len++] = (struct kp_create_topics_req_topics_configs){ rk_str_of(name), rk_str_of(value) };
}

static void
shape(struct create *c, int32_t partitions, int16_t replicas, const char *cleanup, const char *codec,
    int32_t segment_bytes)
{
	c->topic.num_partitions = partitions;
	c->topic.replication_factor = replicas;
	snprintf(c->segment, sizeof c->segment, "%" PRId32, segment_bytes);
	set(c, "cleanup.policy", cleanup);
	set(c, "compression.type", codec);
	set(c, "segment.bytes", c->segment);
}

static void
in_sync(struct create *c, int32_t least)
{
	snprintf(c->isr, sizeof c->isr, "%" PRId32, least);
	set(c, "min.insync.replicas", c->isr);
}

/* A coordinator's topic is made as its configs say. */
static void
internal(const struct conf *f, struct create *c)
{
	if (strcmp(c->name, "__consumer_offsets") == 0) {
		shape(c, f->offsets_topic_num_partitions, f->offsets_topic_replication_factor, "compact", "producer",
		    f->offsets_topic_segment_bytes);
	} else if (strcmp(c->name, "__transaction_state") == 0) {
		shape(c, f->transaction_state_log_num_partitions, f->transaction_state_log_replication_factor, "compact",
		    "uncompressed", f->transaction_state_log_segment_bytes);
		in_sync(c, f->transaction_state_log_min_isr);
		set(c, "unclean.leader.election.enable", "false");
	} else if (strcmp(c->name, "__share_group_state") == 0) {
		shape(c, f->share_coordinator_state_topic_num_partitions, f->share_coordinator_state_topic_replication_factor,
		    "delete", "producer", f->share_coordinator_state_topic_segment_bytes);
		in_sync(c, f->share_coordinator_state_topic_min_isr);
		set(c, "retention.ms", "-1");
	}
}

/* Who may change so many partitions makes no more of them by asking for topics. The controller is not told who asked:
 * each broker counts for itself. */
static bool
allowed(const struct api_call *c)
{
	int64_t silent_ms; /* nobody is told, as in Kafka: the topic is unknown, and asked for again */

	return access_quota_change(c->shared->changes, api_quota_who(c), c->shared->conf->num_partitions, true,
	    rk_now(c->shared->env), &silent_ms);
}

/* call NULL: the node's own wish. */
static void
wish(struct node *n, const struct api_call *call, struct rk_str topic, bool dead)
{
	struct node_wishes *w = n->wishes;

	if (topic.len <= 0 || topic.len >= NAME_BYTES || w->creating.count >= CREATES_MAX)
		return;
	uint64_t hash = rk_hash(topic.at, (size_t)topic.len, 0);
	for (struct rk_node *m = rk_map_first(&w->creating, hash); m != NULL; m = rk_map_next(m))
		if (rk_str_is(topic, rk_of(m, struct create, by_name)->name))
			return;
	struct create *c = rk_new(struct create);
	c->wishes = w;
	rk_str_copy(c->name, sizeof c->name, topic);
	kp_defaults(&kp_create_topics_req_d, &c->q);
	c->topic.name = rk_str_of(c->name);
	c->topic.num_partitions = -1;
	c->topic.replication_factor = -1;
	c->topic.configs.at = c->config;
	if (dead)
		set(c, "errors.deadletterqueue.group.enable", "true");
	else
		internal(n->conf, c);
	if (call != NULL && c->topic.configs.len == 0 && !allowed(call)) {
		rk_mem_put(c);
		return;
	}
	c->client = call == NULL ? NULL : access_who_hold(call->who);
	c->q.topics.at = &c->topic;
	c->q.topics.len = 1;
	node_ask_init(&c->ask, created);
	rk_list_add(&w->creates, &c->link);
	rk_map_add(&w->creating, &c->by_name, hash);
	node_desk_ask(n, &c->ask, KP_CREATE_TOPICS, 2, 7, &c->q, CREATE_MS);
}

void
node_wishes_topic(struct api_call *call, struct rk_str topic)
{
	wish(rk_of(call->shared, struct node, shared), call, topic, false);
}

void
node_wishes_make(struct node *n, struct rk_str topic, bool dead)
{
	if (!dead || !meta_topic_internal(topic))
		wish(n, NULL, topic, dead);
}

bool
node_wishes_open(struct node *n)
{
	struct node_wishes *w = rk_new(struct node_wishes);

	w->node = n;
	node_ask_init(&w->ids, ids_came);
	rk_list_init(&w->creates);
	n->wishes = w;
	return true;
}

void
node_wishes_free(struct node *n)
{
	struct node_wishes *w = n->wishes;

	if (w == NULL)
		return;
	node_desk_forget(n, &w->ids);
	while (!rk_list_empty(&w->creates)) {
		struct create *c = rk_of(w->creates.next, struct create, link);
		node_desk_forget(n, &c->ask);
		access_who_drop(c->client);
		rk_list_del(&c->link);
		rk_mem_put(c);
	}
	rk_map_free(&w->creating);
	rk_mem_put(w);
	n->wishes = NULL;
}
