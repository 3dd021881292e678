/* cl_delete.c - somebody who deletes records in cluster_sim. See cluster.h.
 *
 * It has a topic of its own, to which it writes, of which it deletes all that is committed, and whose beginning it asks
 * for. What DeleteRecords has acknowledged is deleted on the disks of all that were in the ISR or the ELR: whatever
 * dies, and whichever of them leads then, the partition never begins earlier again. Another replica may bring records
 * back only if the operator forces its election (doc/limitations.md). */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_records.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/produce.h"
#include "src/core/inside.h"
#include "src/meta/image.h"
#include "src/node/inside.h"
#include "tests/sim/cluster/cluster.h"

enum { PRODUCE = 0, LIST_OFFSETS = 2, CREATE_TOPICS = 19, DELETE_RECORDS = 21, EXISTS = 36, TIMEOUT = 6 * SECOND };

static void go(void *arg, bool lost);

static void
again(struct cl_deleter *d)
{
	cl_after(d->client.cl, 1 + sim_below(d->client.cl->sim, 100 * MS), go, d);
}

/* Whoever answers well leads; else another is tried. */
static bool
good(struct cl_deleter *d, const struct cl_ask *a, int16_t code)
{
	if (code == 0)
		d->node = a->node;
	else if (d->node == a->node)
		d->node = -1;
	again(d);
	return code == 0;
}

static void
made(struct cl_ask *a, const void *res)
{
	struct cl_deleter *d = a->arg;
	const struct kp_create_topics_res *r = res;

	int16_t code = r == NULL || r->topics.len != 1 ? -1 : r->topics.at[0].error_code;
	d->made |= code == 0 || code == EXISTS;
	again(d);
}

static void
make(struct cl_deleter *d)
{
	struct cl *cl = d->client.cl;
	struct kp_create_topics_req q;
	char min[8];
	struct kp_create_topics_req_topics_configs config[2] = { { rk_lit("min.insync.replicas"), { min, 0 } },
		{ rk_lit("internal.segment.bytes"), rk_lit("5000") } };
	struct kp_create_topics_req_topics t = { .name = rk_lit("deleted"), .num_partitions = 1,
		.replication_factor = cl->plan.factor, .configs = { config, 2 } };

	config[0].value.len = snprintf(min, sizeof min, "%d", cl->plan.min_isr);
	kp_defaults(&kp_create_topics_req_d, &q);
	q.topics.at = &t;
	q.topics.len = 1;
	q.timeout_ms = 5000;
	cl_ask(&d->client, cl_some_broker(cl), CREATE_TOPICS, 7, &q, TIMEOUT, made, d);
}

static void
produced(struct cl_ask *a, const void *res)
{
	const struct kp_produce_res *r = res;

	(void)!good(a->arg, a, r == NULL ? -1 : r->responses.at[0].partition_responses.at[0].error_code);
}

static void
produce(struct cl_deleter *d, int32_t node)
{
	struct cl *cl = d->client.cl;
	const struct sim_batch b = { .seed = sim_random(cl->sim), .count = 1 + (int32_t)sim_below(cl->sim, 5),
		.value_max = 300, .seq = -1, .ms = rk_wall(&cl->node[node].w.env), .producer = -1, .epoch = -1 };
	struct kp_produce_req q;
	struct kp_produce_req_topic_data_partition_data part = { .index = 0 };
	struct kp_produce_req_topic_data topic = { .name = rk_lit("deleted"), .partition_data = { &part, 1 } };
	struct rk_arena arena;

	rk_arena_init(&arena, SIZE_MAX);
	struct rk_str bytes = sim_batch_make(&b, &arena);
	part.records.at = (uint8_t *)(uintptr_t)bytes.at;
	part.records.len = bytes.len;
	kp_defaults(&kp_produce_req_d, &q);
	q.acks = -1;
	q.timeout_ms = 5000;
	q.topic_data.at = &topic;
	q.topic_data.len = 1;
	cl_ask(&d->client, node, PRODUCE, 12, &q, TIMEOUT, produced, d);
	rk_arena_free(&arena);
}

/* The ISR and the ELR, as that node knows them. */
static uint64_t
electable(struct cl *cl, const struct cl_node *n)
{
	struct kp_partition_record r;
	struct meta_view v;
	struct meta_topic t;
	uint64_t all = 0;

	if (n->node == NULL)
		return 0;
	meta_view_begin(n->node->image, &v);
	if (meta_topic_named(&v, rk_lit("deleted"), &t) && meta_partition(&v, t.id, 0, &cl->arena, &r))
		for (int32_t i = 0; i < r.replicas.len; i++)
			all |= (uint64_t)meta_is_electable(&r, r.replicas.at[i]) << r.replicas.at[i];
	meta_view_end(&v);
	return all;
}

static struct core_partition *
replica(const struct cl_node *n)
{
	return n->node == NULL || n->node->core == NULL ? NULL
	    : core_partition(core_topic_named(n->node->core, rk_lit("deleted")), 0);
}

/* Such a leader's followers copy the records too, even if no client asks it for its log start. */
void
cl_delete_watch(struct cl *cl)
{
	struct cl_deleter *d = &cl->deleter;

	for (struct cl_node *n = cl->node; d->made && n < cl->node + cl->nodes; n++) {
		const struct core_partition *p = replica(n);
		if (p == NULL || !p->leads)
			continue;
		d->newest_epoch = (int32_t)rk_max(d->newest_epoch, p->leader_epoch);
		if (d->forced && (d->promised >> n->id & 1) == 0 && p->leader_epoch > d->epoch && p->log != NULL)
			d->gone = rk_min(d->gone, st_log_start(p->log));
	}
}

static void
deleted(struct cl_ask *a, const void *res)
{
	struct cl_deleter *d = a->arg;
	const struct kp_delete_records_res *r = res;

	if (!good(d, a, r == NULL ? -1 : r->topics.at[0].partitions.at[0].error_code))
		return;
	int64_t low = r->topics.at[0].partitions.at[0].low_watermark;
	cl_tell(d->client.cl, "records below %" PRId64 " are deleted, says node %d", low, a->node + 1);
	const struct core_partition *p = replica(&d->client.cl->node[a->node]);
	d->deletions++;
	if (p == NULL || !p->leads || p->leader_epoch < d->newest_epoch || low < d->gone)
		return; /* the ISR of that time is unknown, or there is nothing new */
	d->promised = electable(d->client.cl, &d->client.cl->node[a->node]) | (low == d->gone ? d->promised : 0);
	d->epoch = p->leader_epoch;
	d->gone = low;
}

static void
delete(struct cl_deleter *d, int32_t node)
{
	struct kp_delete_records_req q;
	struct kp_delete_records_req_topics_partitions part = { .partition_index = 0, .offset = -1 };
	struct kp_delete_records_req_topics topic = { .name = rk_lit("deleted"), .partitions = { &part, 1 } };

	kp_defaults(&kp_delete_records_req_d, &q);
	q.topics.at = &topic;
	q.topics.len = 1;
	q.timeout_ms = 5000;
	cl_ask(&d->client, node, DELETE_RECORDS, 2, &q, TIMEOUT, deleted, d);
}

static void
told(struct cl_ask *a, const void *res)
{
	struct cl_deleter *d = a->arg;
	struct cl *cl = d->client.cl;
	const struct kp_list_offsets_res *r = res;

	if (!good(d, a, r == NULL ? -1 : r->topics.at[0].partitions.at[0].error_code))
		return;
	d->told_us = cl->sim->now_us;
	int64_t begins = r->topics.at[0].partitions.at[0].offset;
	if (d->forced && begins < a->number && (d->promised >> cl->node[a->node].id & 1) == 0)
		d->gone = rk_min(d->gone, begins);
	else if (begins < rk_min(a->number, d->gone))
		cl_fail(cl, "node %d tells that a partition begins at %" PRId64 ", and its records were deleted below %" PRId64,
		    a->node + 1, begins, a->number);
}

static void
look(struct cl_deleter *d, int32_t node)
{
	struct kp_list_offsets_req q;
	struct kp_list_offsets_req_topics_partitions part = { .partition_index = 0, .current_leader_epoch = -1,
		.timestamp = -2 };
	struct kp_list_offsets_req_topics topic = { .name = rk_lit("deleted"), .partitions = { &part, 1 } };

	kp_defaults(&kp_list_offsets_req_d, &q);
	q.replica_id = -1;
	q.topics.at = &topic;
	q.topics.len = 1;
	cl_ask(&d->client, node, LIST_OFFSETS, 7, &q, TIMEOUT, told, d)->number = d->gone;
}

static void
go(void *arg, bool lost)
{
	struct cl_deleter *d = arg;
	struct cl *cl = d->client.cl;

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	int32_t node = d->node >= 0 ? d->node : cl_some_broker(cl);
	int64_t what = cl->producing ? sim_below(cl->sim, 10) : 9;
	if (!d->made)
		make(d);
	else if (what < 4)
		produce(d, node);
	else if (what < 7)
		delete(d, node);
	else
		look(d, node);
}

void
cl_delete_start(struct cl *cl)
{
	if (!cl->plan.deletes)
		return;
	cl_client_init(cl, &cl->deleter.client, CL_CLIENT_PLACE + 6);
	cl->deleter.node = -1;
	again(&cl->deleter);
}

bool
cl_delete_told(const struct cl *cl, int64_t since_us, char why[256])
{
	if (!cl->plan.deletes || cl->deleter.told_us >= since_us)
		return true;
	snprintf(why, 256, "nobody tells where the partition begins whose records were deleted");
	return false;
}
