/* mi_faults.c - faults that concern the mirror, in addition to each cluster's own (cl_chaos.c). See mirror.h. */
#include "protocol/gen/delete_records.h"
#include "protocol/mirror.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/mirror/mirror.h"

enum { TICK = 250 * MS };

static void
crash(struct cl_node *n)
{
	cl_node_die(n, cl_node_may_reboot(n));
	cl_restart_within(n, cl_one_of(n->cl, 200 * MS, SECOND, 5 * SECOND));
}

void
mi_take_down(struct cl_node *n, int64_t until_us)
{
	n->down_until_us = rk_max(n->down_until_us, until_us);
	if (n->state != CL_DOWN)
		crash(n);
}

static void
crash_in_stop(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || n->state == CL_DOWN)
		return;
	cl_load_on_fault(n->cl);
	mi.covered[MI_STOP_CRASH] += mi.site[0].stopping || mi.site[1].stopping;
	crash(n);
}

void
mi_crash_soon(struct cl_node *n, int64_t within_us)
{
	if (mi.stop_crashes == 0)
		return;
	mi.stop_crashes--;
	cl_after(n->cl, sim_below(mi.sim, within_us), crash_in_stop, n);
}

/* One broker, or the whole cluster. */
static uint32_t
some_places(struct cl *cl)
{
	return (mi_percent(60) ? (1u << cl->nodes) - 1 : 1u << cl_some_broker(cl)) << (cl->place + 1);
}

static void
cut_link(struct cl *cl)
{
	uint32_t from = some_places(cl), to = some_places(cl->peer);
	bool both = mi_percent(60);

	cl_tell(cl, "nodes %#x are cut off from nodes %#x of the other cluster%s", from >> (cl->place + 1),
	    to >> (cl->peer->place + 1), both ? "" : ", in one direction");
	cl_cut_places(cl, from, to, both);
	cl_load_on_fault(cl);
	mi.covered[MI_LINK_CUT]++;
}

/* A majority of the controllers is down for longer than a broker session. */
void
mi_controller_outage(struct cl *cl, int64_t at_most_us)
{
	int64_t until_us = mi.sim->now_us + cl->plan.session_ms * MS + sim_below(mi.sim, at_most_us);
	uint32_t first = (uint32_t)sim_below(mi.sim, cl->plan.controllers);

	cl_tell(cl, "the controller quorum fails");
	for (uint32_t i = 0; i <= cl->plan.controllers / 2; i++)
		mi_take_down(&cl->node[(first + i) % cl->plan.controllers], until_us);
	cl_load_on_fault(cl);
	mi.covered[MI_OUTAGE]++;
}

static void
deleted(struct cl_ask *a, const void *res)
{
	(void)res;
	cl_metadata(a->conn->who);
}

/* The offset may lie inside a batch, and beyond the mirror's end. */
static void
delete_records(struct mi_log *l, int64_t offset)
{
	int32_t node = mi_leader(&l->site->deleter, l);
	struct kp_delete_records_req_topics_partitions p = { l->part->index, offset };
	struct kp_delete_records_req_topics t = { .name = rk_str_of(l->part->topic->name), .partitions = { &p, 1 } };
	struct kp_delete_records_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };

	if (node < 0 || p.offset <= l->part->deleted)
		return;
	cl_tell(l->site->cl, "%s: DeleteRecords below %" PRId64, l->name, p.offset);
	mi_allow_deletion(l, p.offset);
	cl_ask(&l->site->deleter, node, KP_DELETE_RECORDS, 2, &q, MI_TIMEOUT, deleted, NULL);
}

static void
tick(void *arg, bool lost)
{
	if (lost)
		return;
	struct mi_site *s = &mi.site[sim_below(mi.sim, MI_SITES)];
	struct mi_log *l = mi_some_log(s);

	if (mi.faults && mi.sim->now_us >= mi.faults_until_us) {
		mi.faults = false;
		mi.site[0].cl->healed_us = mi.sim->now_us;
		cl_heal(s->cl);
		cl_heal(s->cl->peer);
	}
	if (mi.faults && mi.plan.link_faults && mi_percent(5))
		cut_link(s->cl);
	if (mi.faults && mi.plan.outages && mi_percent(3))
		mi_controller_outage(s->cl, 4 * SECOND);
	if (mi.plan.deletes && s->active && !s->mirrors && l != NULL && mi_percent(25))
		delete_records(l, mi_percent(20) ? l->high : sim_below(mi.sim, l->high));
	cl_after(s->cl, TICK, tick, arg);
}

void
mi_faults_start(void)
{
	cl_after(mi.site[0].cl, TICK, tick, NULL);
}

void
mi_faults_for(int64_t us)
{
	mi.faults_until_us = mi.sim->now_us + us;
	for (struct mi_site *s = mi.site; s < mi.site + MI_SITES && !mi.faults; s++) {
		cl_chaos_start(s->cl);
		cl_admin_start(s->cl);
		cl_config_start(s->cl);
		cl_babble_start(s->cl);
	}
	mi.faults = true;
}

/* --- an unclean election, in a cluster of one controller and two brokers */

static bool
leads_alone(struct mi_log *l, const struct cl_node *n)
{
	struct kp_partition_record r;

	return (cl_partition_record(n->cl, l->part, &r) && r.leader == n->id && r.isr.len == 1)
	    || mi_waiting("%s: node %d does not take over", l->name, n->id);
}

static bool
is_replicated(struct mi_log *l)
{
	struct kp_partition_record r;

	return (cl_partition_record(l->site->cl, l->part, &r) && r.isr.len == 2)
	    || mi_waiting("%s: the ISR does not recover", l->name);
}

/* While the mirror is paused, the source deletes records up to about the divergence, or up to the mirror's end. */
static void
delete_around(struct mi_log *l, int64_t divergence)
{
	int64_t offset = cl_one_of(l->site->cl, divergence / 2, divergence + sim_below(mi.sim, 3), mi_end(l->peer));

	for (int tries = 0; tries < 8 && mi_retry(); tries++)
		delete_records(l, rk_min(offset, l->high));
	mi.resume = true;
}

void
mi_unclean_election(struct mi_site *s)
{
	struct mi_log *l = &s->log[sim_below(mi.sim, mi.plan.topics)][0];
	bool which = mi_percent(50);
	struct cl_node *stale = &s->cl->node[1 + which], *ahead = &s->cl->node[2 - which];

	mi.resume |= mi_percent(50);
	mi_await(is_replicated(l));
	cl_tell(s->cl, "%s: node %d will be elected uncleanly", l->name, stale->id);
	mi_take_down(stale, INT64_MAX);
	/* Other faults may leave the stale broker as the last ISR member. Then this election loses nothing. */
	for (int64_t end_us = mi.sim->now_us + 12 * SECOND; mi.sim->now_us < end_us && !leads_alone(l, ahead) && mi_retry();)
		continue;
	int64_t shared_end = mi_end(l);
	mi_sleep(sim_below(mi.sim, 2 * SECOND));
	for (int64_t end_us = mi.sim->now_us + 8 * SECOND; mi.sim->now_us < end_us && mi_end(l->peer) <= shared_end
	    && mi_retry();)
		continue;
	if (mi.plan.offloads)
		mi_await_remote(l->peer, shared_end);
	bool hides = mi.plan.deletes && mi_percent(70);
	if (hides) {
		mi.resume = false;
		(void)mi_alter(s->peer, MI_MIRROR, KP_MIRROR_PAUSE, MI_PATTERN);
	}
	mi_take_down(ahead, INT64_MAX);
	stale->down_until_us = 0;
	l->unclean = true;
	mi_await(leads_alone(l, stale) || mi_elect_unclean(l));
	ahead->down_until_us = 0;
	if (hides)
		delete_around(l, shared_end);
}
