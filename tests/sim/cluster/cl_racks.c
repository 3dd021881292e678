/* cl_racks.c - see cl_racks.h.
 *
 * 1. With separate controllers, one rack fails, then the other, and only the first returns. It must lead everything.
 * 2. During the usual faults, min.insync.racks changes, racks fail or are cut off, and brokers restart in other racks.
 * 3. Afterwards the config is removed, because the replicas may no longer span enough racks.
 *
 * Whenever a high watermark advances, the batch below it must be on disks in enough racks. This check shares no code
 * with the product's rack counting. cl_check.c verifies that eligible leader replicas have all acknowledged records. */
#include "tests/sim/cluster/cl_racks.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "src/meta/image.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "tests/sim/cluster/cl_bugs.h"

#define KEY "min.insync.racks"
enum { TOPIC = 2, BROKER = 4, RACKS = 3, PATIENCE = 60 * SECOND, STEP = 250 * MS };

struct progress { /* of a node, after its previous round of events */
	uint32_t life;
	int64_t applied;
	struct { int32_t epoch; int64_t high; } part[CL_TOPICS][CL_PARTS]; /* epoch -1: it did not lead */
};

bool cl_racks;
static struct {
	struct cl_client admin;
	int32_t rack[CL_NODES];
	struct progress node[CL_NODES];
	int64_t *change; /* ascending offsets of the metadata records that may change a minimum or a rack */
	uint32_t changes, cap;
	uint64_t checked;
} state;

/* --- planted bugs (sim.am: --wrap) */

void __real_core_racks_on_partition(struct core_partition *, const struct meta_view *,
    const struct kp_partition_record *);
void __wrap_core_racks_on_partition(struct core_partition *, const struct meta_view *,
    const struct kp_partition_record *);
void __real_meta_plan_rack_elrs(struct meta_plan *, const struct kp_config_record *);
void __wrap_meta_plan_rack_elrs(struct meta_plan *, const struct kp_config_record *);

void
__wrap_core_racks_on_partition(struct core_partition *p, const struct meta_view *v, const struct kp_partition_record *r)
{
	struct kp_partition_record all = *r;

	all.isr.at = r->replicas.at;
	all.isr.len = r->replicas.len;
	__real_core_racks_on_partition(p, v, cl_bug_is(CL_BUG_RACKS_COUNT) ? &all : r);
}

void
__wrap_meta_plan_rack_elrs(struct meta_plan *p, const struct kp_config_record *c)
{
	if (!cl_bug_is(CL_BUG_RACKS_ELR))
		__real_meta_plan_rack_elrs(p, c);
}

/* --- the check */

void
cl_racks_applied(int16_t type, const void *record, int64_t offset)
{
	const struct kp_config_record *c = record;

	if (!cl_racks || (state.changes > 0 && offset <= state.change[state.changes - 1]))
		return;
	if (type == KP_REGISTER_BROKER_RECORD || (type == KP_CONFIG_RECORD && rk_str_is(c->name, KEY))) {
		(void)rk_mem_room((void **)&state.change, state.changes, &state.cap, sizeof *state.change);
		state.change[state.changes++] = offset;
	}
}

static bool
rules_changed(int64_t from, int64_t to)
{
	for (uint32_t i = state.changes; i > 0 && state.change[i - 1] >= from; i--)
		if (state.change[i - 1] < to)
			return true;
	return false;
}

/* As the node's metadata has it. The topic "" stands for the cluster's default. */
static int
minimum(struct cl_node *n, const char *topic)
{
	struct meta_view v;
	struct rk_str text;

	meta_view_begin(n->node->image, &v);
	int min = meta_config(&v, TOPIC, rk_str_of(topic), rk_lit(KEY), &text)
	    || meta_config(&v, BROKER, rk_lit(""), rk_lit(KEY), &text) ? text.at[0] - '0' : 1;
	meta_view_end(&v);
	return min;
}

static bool
take_first(void *arg, const struct cl_batch *b)
{
	*(struct cl_batch *)arg = *b;
	return false;
}

static void
check_commit(struct cl_node *leader, const struct cl_part *p, int64_t high)
{
	struct cl *cl = leader->cl;
	struct cl_batch last = { .base = -1 };
	struct kp_register_broker_record b;
	struct meta_view v;
	int min = minimum(leader, p->topic->name);
	unsigned racks = 0;

	if (min == 1 || cl_disk_excused(leader))
		return;
	(void)cl_look(leader, p, high - 1, false, take_first, &last);
	meta_view_begin(leader->node->image, &v);
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (meta_broker(&v, n->id, &cl->arena, &b) && b.rack.len > 0
		    && (n->empty_handed || cl_look_has(n, p, last.base, last.hash, !cl->plan.caching)))
			racks |= 1u << (b.rack.at[1] - '0');
	meta_view_end(&v);
	state.checked++;
	if (__builtin_popcount(racks) < min)
		cl_fail(cl, "node %d commits %s-%d up to %" PRId64 " in too few racks: %d of %d", leader->id, p->topic->name,
		    p->index, high, __builtin_popcount(racks), min);
}

/* In a round that changes the rules, it is unknown which of them applied to a commit. */
static void
on_round(struct cl_node *n)
{
	struct progress *was = &state.node[n->id - 1];
	struct cl *cl = n->cl;

	if (!n->broker || n->state != CL_UP || node_failed(n->node))
		return;
	int64_t applied = node_quorum_applied(n->node);
	bool comparable = was->life == n->lives && !rules_changed(was->applied, applied);
	for (uint32_t t = 0; t < cl->plan.topics; t++)
		for (int32_t i = 0; i < CL_PARTS; i++) {
			const struct core_partition *p = core_partition(core_topic_of(n->node->core, cl->topic[t].id), i);
			bool leads = p != NULL && p->leads && p->log != NULL;
			if (leads && comparable && p->leader_epoch == was->part[t][i].epoch && p->high > was->part[t][i].high)
				check_commit(n, &cl->topic[t].part[i], p->high);
			was->part[t][i].epoch = leads ? p->leader_epoch : -1;
			was->part[t][i].high = leads ? p->high : 0;
		}
	was->life = n->lives;
	was->applied = applied;
}

/* --- the cluster */

void
cl_racks_plan(struct cl *cl)
{
	struct cl_plan *p = &cl->plan;

	if (!cl_racks)
		return;
	if (sim_chance(cl->sim, 600000)) {
		p->combined = false;
		p->controllers = 1;
		p->voters = 0;
		p->brokers = 4;
		p->factor = (int16_t)(3 + sim_below(cl->sim, 2));
	}
	p->fault[CL_DAMAGE] = 0; /* the check compares the replicas with the leader's bytes */
	for (int32_t i = 0; i < CL_NODES; i++)
		state.rack[i] = i % 2;
	cl->on_round = on_round;
}

int32_t
cl_racks_assign(const struct cl_node *n)
{
	if (!cl_racks)
		return n->id % RACKS;
	if (n->cl->chaos && sim_chance(n->cl->sim, 200000)) {
		state.rack[n->id - 1] = (int32_t)sim_below(n->cl->sim, RACKS + 1) - 1;
		cl_tell(n->cl, "node %d moves to rack %d", n->id, state.rack[n->id - 1]);
	}
	return state.rack[n->id - 1];
}

static bool
in_rack(const struct cl_node *n, int32_t rack)
{
	return n->broker && state.rack[n->id - 1] == rack;
}

static void
ignore_response(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

/* A NULL value deletes the config. */
static void
set_minimum(struct cl *cl, const char *topic, const char *value)
{
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_lit(KEY),
		.config_operation = value == NULL, .value = rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = topic[0] != 0 ? TOPIC : BROKER,
		.resource_name = rk_str_of(topic), .configs = { &c, 1 } };
	struct kp_incremental_alter_configs_req q = { .resources = { &r, 1 } };

	cl_tell(cl, KEY " of '%s': %s", topic, value == NULL ? "(deleted)" : value);
	cl_ask(&state.admin, cl_some_broker(cl), KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, 10 * SECOND, ignore_response, NULL);
}

static void
fail_rack(struct cl *cl, int32_t rack)
{
	cl_tell(cl, "rack %d fails", rack);
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (in_rack(n, rack) && n->state == CL_UP)
			cl_node_die(n, cl_node_may_reboot(n));
}

static void
restart_rack(struct cl *cl, int32_t rack, int64_t within_us)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (in_rack(n, rack))
			cl_restart_within(n, within_us);
}

static void
cut_rack(struct cl *cl, int32_t rack)
{
	bool from_controllers = sim_chance(cl->sim, 500000);
	uint32_t inside = 0, outside = 0;

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->broker || from_controllers)
			*(in_rack(n, rack) ? &inside : &outside) |= 1u << n->w.place;
	cl_tell(cl, "rack %d is cut off from the other %s", rack, from_controllers ? "nodes" : "brokers");
	cl_cut_places(cl, inside, outside, true);
}

/* --- one rack after the other */

static bool
is_protected(struct cl *cl)
{
	struct cl_node *n = cl_best_informed(cl);
	char why[256];

	if (n != NULL && minimum(n, "") == 2)
		return cl_whole(cl, why);
	set_minimum(cl, "", "2");
	return false;
}

/* Every partition has a leader, and its whole ISR is in that rack. */
static bool
is_served_by(struct cl *cl, int32_t rack)
{
	struct kp_partition_record r;

	for (const struct cl_topic *t = cl->topic; t < cl->topic + cl->plan.topics; t++)
		for (int32_t i = 0; i < t->parts; i++) {
			if (!cl_partition_record(cl, &t->part[i], &r) || r.leader < 0)
				return false;
			for (int32_t k = 0; k < r.isr.len; k++)
				if (state.rack[r.isr.at[k] - 1] != rack)
					return false;
		}
	return true;
}

/* False: the seed has failed. */
static bool
step(struct cl *cl, int64_t began_us, const char *failure)
{
	int64_t until_us = cl->sim->now_us + STEP;

	while (cl->failure[0] == 0 && sim_run(cl->sim, until_us))
		cl_after_event(cl);
	if (cl->sim->now_us > began_us + PATIENCE)
		cl_fail(cl, "%s", failure);
	return cl->failure[0] == 0;
}

#define AWAIT(condition, failure)                                  \
	for (int64_t began_us = cl->sim->now_us; !(condition);)    \
		if (!step(cl, began_us, failure))                  \
			return

static bool
all_registered(struct cl *cl)
{
	const struct cl_node *informed = cl_best_informed(cl);

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->broker && (informed == NULL || node_broker_seen(informed->node, n->id).epoch < 0))
			return false;
	return true;
}

/* The scenario needs every partition in both racks, and placement knows only the registered brokers. */
void
cl_racks_await_brokers(struct cl *cl)
{
	if (cl_racks && !cl->plan.combined)
		AWAIT(all_registered(cl), "a broker does not register after its first start");
}

/* True once that rack serves all partitions. Two crashed members confirm each other, but one needs an operator. */
static bool
takes_over(struct cl *cl, int32_t rack)
{
	struct kp_partition_record r;

	for (const struct cl_topic *t = cl->topic; t < cl->topic + cl->plan.topics; t++)
		for (int32_t i = 0; i < t->parts; i++) {
			int32_t count = 0, node = -1;
			if (!cl_partition_record(cl, &t->part[i], &r) || r.leader >= 0)
				continue;
			for (int32_t k = 0; k < r.replicas.len; k++)
				if (state.rack[r.replicas.at[k] - 1] == rack && meta_is_electable(&r, r.replicas.at[k])) {
					node = r.replicas.at[k] - 1;
					count++;
				}
			if (count == 1 && cl->node[node].state == CL_UP)
				cl_elect_unclean(cl, node, t->name, i);
		}
	return is_served_by(cl, rack);
}

static void
fail_both_racks(struct cl *cl)
{
	int32_t first = (int32_t)sim_below(cl->sim, 2), second = 1 - first;

	AWAIT(is_protected(cl) && state.checked > 0, "nothing is committed with " KEY "=2");
	fail_rack(cl, first);
	AWAIT(is_served_by(cl, second), "the remaining rack does not take over");
	fail_rack(cl, second);
	restart_rack(cl, first, SECOND);
	AWAIT(takes_over(cl, first), "the rack that failed first is not elected, although it has every record");
	uint64_t checked = state.checked;
	restart_rack(cl, second, SECOND);
	AWAIT(is_protected(cl) && state.checked > checked, "nothing is committed after both racks have returned");
}

/* --- during and after the other faults */

static void
remove_minimums(struct cl *cl)
{
	struct cl_node *n = cl_best_informed(cl);

	for (uint32_t t = 0; n != NULL && t <= cl->plan.topics; t++) {
		const char *name = t < cl->plan.topics ? cl->topic[t].name : "";
		if (minimum(n, name) > 1)
			set_minimum(cl, name, NULL);
	}
}

static void
act(void *arg, bool lost)
{
	static const char *const values[] = { NULL, "0", "1", "1", "2", "2", "2", "2", "3" };
	struct cl *cl = arg;

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	int64_t what = sim_below(cl->sim, 16), topic = sim_below(cl->sim, cl->plan.topics + 1);
	int32_t rack = (int32_t)sim_below(cl->sim, RACKS);
	if (!cl->chaos) {
		remove_minimums(cl);
	} else if (what < 2) {
		fail_rack(cl, rack);
		restart_rack(cl, rack, cl_one_of(cl, SECOND, 5 * SECOND, 15 * SECOND));
	} else if (what < 4) {
		cut_rack(cl, rack);
	} else {
		set_minimum(cl, topic < cl->plan.topics ? cl->topic[topic].name : "",
		    values[sim_below(cl->sim, rk_countof(values))]);
	}
	cl_after(cl, 1 + sim_below(cl->sim, 1500 * MS), act, cl);
}

void
cl_racks_play(struct cl *cl)
{
	if (!cl_racks || cl->plan.topics == 0)
		return;
	cl_client_init(cl, &state.admin, CL_CLIENT_PLACE + 7);
	if (!cl->plan.combined)
		fail_both_racks(cl);
	cl_after(cl, 1, act, cl);
}

void
cl_racks_free(void)
{
	cl_client_free(&state.admin);
	rk_mem_put(state.change);
	memset(&state, 0, sizeof state);
}
