/* cl_first_sync.c - a replica loses power during its partition's first sync, and the topic is created again while the
 * node is down. See cl_corrupt.h.
 *
 * The folder may then have the record but no topic ID. The record's value is the ID of its topic, so that a log which
 * was adopted by a later topic shows it. */
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/node/inside.h"
#include "tests/sim/cluster/cl_corrupt.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/cluster/cl_progress.h"

enum { TIMEOUT = 6 * SECOND, POLL = MS / 2, POLLS = 240, DOWN = 3 * SECOND };

static struct core_partition *
replica_on(struct cl_node *n, struct rk_uuid topic)
{
	return n->state == CL_UP && n->broker && n->node->logs_loaded ? core_partition(core_topic_of(n->node->core, topic), 0)
								      : NULL;
}

static void
cut_power_when_syncing(void *arg, bool lost)
{
	struct cl_again *g = arg;
	struct cl *cl = g->client.cl;

	if (lost || !cl->chaos || g->polls-- == 0)
		return;
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		const struct core_partition *p = replica_on(n, g->id);
		if (p == NULL || p->log == NULL || st_log_end(p->log) == 0 || st_log_stable(p->log) > 0
		    || sim_chance(cl->sim, 600000))
			continue;
		cl_tell(cl, "node %d is in the first sync of %s-0", n->id, p->topic->name.at);
		cl_load_on_fault(cl);
		cl_progress_on_fault(cl);
		cl_node_die(n, true);
		n->down_until_us = rk_max(n->down_until_us, cl->sim->now_us + sim_below(cl->sim, DOWN));
		cl_restart_within(n, DOWN);
		g->leaves = true;
		return;
	}
	cl_after(cl, 1 + sim_below(cl->sim, POLL), cut_power_when_syncing, g);
}

static void
ignore_response(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

static struct cl_node *
leader_of(struct cl *cl, struct rk_uuid topic)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (replica_on(n, topic) != NULL && replica_on(n, topic)->leads)
			return n;
	return NULL;
}

void
cl_first_sync_write(struct cl_again *g, struct rk_str topic)
{
	struct cl *cl = g->client.cl;
	struct cl_node *leader = g->written == g->lives ? NULL : leader_of(cl, g->id);
	struct kp_build b;

	if (leader == NULL)
		return;
	g->written = g->lives;
	rk_arena_reset(&cl->arena);
	kp_build_start(&b, &cl->arena, 0, 0, rk_wall(&leader->w.env));
	kp_build_add_with(&b, rk_wall(&leader->w.env), RK_STR_NULL, (struct rk_str){ (const char *)g->id.id, sizeof g->id },
	    NULL, 0);
	struct rk_str bytes = kp_build_end(&b, -1, -1, -1, -1);
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data data = { .name = topic, .topic_id = g->id, .partition_data = { &part, 1 } };
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 1000,
		.topic_data = { &data, 1 } };
	cl_ask(&g->client, leader->id - 1, KP_PRODUCE, 13, &q, TIMEOUT, ignore_response, g);
	if (cl->plan.caching || sim_chance(cl->sim, 300000))
		return;
	g->polls = POLLS;
	cl_after(cl, 1, cut_power_when_syncing, g);
}

/* The log has one record, which ends with its value and the number of its headers. */
static bool
has_foreign_record(struct cl_node *n, const struct core_partition *p)
{
	char folder[PATH_MAX], path[PATH_MAX + 32];
	uint8_t head[KP_BATCH_HEAD];
	struct sim_inode *inode;
	struct rk_uuid id = { { 0 } };

	snprintf(path, sizeof path, "%s/%020d.log", st_log_path(p->log, folder), 0);
	if (st_log_end(p->log) == 0 || sim_disk_open(n->disk, path, RK_OPEN_READ, &inode) != RK_OK)
		return false;
	bool written = sim_inode_peek(inode, false, 0, head, sizeof head) && kp_batch_magic(head) == 2
	    && sim_inode_peek(inode, false, (uint64_t)kp_batch_bytes(head) - 1 - sizeof id, id.id, sizeof id);
	sim_inode_drop(n->disk, inode);
	return written && !rk_uuid_zero(id) && !rk_uuid_eq(id, p->topic->id);
}

void
cl_first_sync_check(struct cl *cl, struct rk_str topic)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		if (n->state != CL_UP || !n->broker || n->spoilt)
			continue;
		const struct core_partition *p = core_partition(core_topic_named(n->node->core, topic), 0);
		if (p != NULL && p->log != NULL && st_log_stable(p->log) > 0 && has_foreign_record(n, p))
			cl_fail(cl, "node %d has a record of an earlier topic in %s-0", n->id, topic.at);
	}
}
