/* mi_hanging.c - the operator aborts transactions whose marker was lost, as rookery-transactions does. See mirror.h. */
#include "protocol/gen/write_txn_markers.h"
#include "src/node/inside.h"
#include "storage/log/log_in.h"
#include "tests/sim/mirror/mirror.h"

static void
ignore_response(struct cl_ask *a, const void *res)
{
	(void)a, (void)res;
}

/* What DescribeProducers would return; or NULL. */
static const struct st_producers *
producers_at(const struct mi_log *l, const struct cl_node *n)
{
	if (!n->broker || n->state != CL_UP || !node_ready(n->node))
		return NULL;
	const struct core_partition *p = core_partition(core_topic_of(n->node->core, l->part->topic->id), l->part->index);
	return p != NULL && p->log != NULL && p->log->hot != NULL ? p->log->hot->producers : NULL;
}

static void
send_abort(struct mi_log *l, int64_t producer, int64_t epoch, int64_t coordinator_epoch)
{
	struct kp_write_txn_markers_req_markers_topics t = { rk_str_of(l->part->topic->name), { &l->part->index, 1 } };
	struct kp_write_txn_markers_req_markers m = { .producer_id = producer, .producer_epoch = (int16_t)epoch,
		.topics = { &t, 1 }, .coordinator_epoch = (int32_t)rk_max(coordinator_epoch, 0) };
	const struct st_producers *all = producers_at(l, &l->site->cl->node[l->leader - 1]);
	const struct st_producer *known = all == NULL ? NULL : st_producers_get(all, producer);

	if (known != NULL) {
		m.producer_epoch = (int16_t)rk_max(m.producer_epoch, known->epoch);
		m.coordinator_epoch = (int32_t)rk_max(m.coordinator_epoch, known->coordinator_epoch);
	}
	cl_tell(l->site->cl, "operator: %s: aborts the transaction of producer %" PRId64, l->name, producer);
	cl_ask(&l->site->deleter, l->leader - 1, KP_WRITE_TXN_MARKERS, 1,
	    &(struct kp_write_txn_markers_req){ .markers = { &m, 1 } }, MI_TIMEOUT, ignore_response, NULL);
}

static int64_t
option(const char *command, const char *name)
{
	const char *at = strstr(command, name);

	rk_assert(at != NULL);
	return strtoll(at + strlen(name), NULL, 10);
}

/* A truncation has dropped the marker, or a fail-back came before it was committed. */
static bool
lacks_marker(const struct mi_log *l, const struct mi_batch *b)
{
	const struct mi_batch *marker = mi_marker_of(l, b);

	return b->reopened[l->site->index] || (b->origin == l && (marker == NULL || marker->origin != l));
}

/* The source ends every transaction whose records it has. */
static bool
may_hang(const struct mi_log *l, int64_t producer, int64_t offset)
{
	uint32_t source = l->peer->site->index;

	for (uint32_t i = 0; i < l->count && l->path[i]->base <= offset; i++) {
		const struct mi_batch *b = l->path[i];
		if (b->write == NULL || b->write->txn == NULL || kp_batch_producer(b->bytes) != producer)
			continue;
		if (lacks_marker(l, b) && (b->base < l->peer->part->deleted || !b->held[source] || b->emptied[source]))
			return true;
	}
	return false;
}

void
mi_abort_at_source(struct mi_log *l, const char *advice)
{
	if (!may_hang(l, option(advice, "--producer-id"), option(advice, "at offset")))
		mi_fail(l, "hanging_transaction without its cause: %s", advice);
	if (!l->site->peer->active && mi_producers_idle(l->site->peer))
		send_abort(l->peer, option(advice, "--producer-id"), option(advice, "--producer-epoch"),
		    option(advice, "--coordinator-epoch"));
}

void
mi_abort_after_unclean_election(struct mi_site *s)
{
	mi_each_log(l, s) {
		if (!l->unclean || (s->era > 0 && mi_is_mirrored(l->topic)) || s->active || !mi_producers_idle(s))
			continue;
		for (const struct cl_node *n = s->cl->node; n < s->cl->node + s->cl->nodes; n++) {
			const struct st_producers *all = producers_at(l, n);
			for (const struct st_producer *t = NULL; all != NULL && (t = st_producers_walk(all, t)) != NULL;)
				if (t->txn_first >= 0)
					send_abort(l, t->id, t->epoch, t->coordinator_epoch);
		}
	}
}
