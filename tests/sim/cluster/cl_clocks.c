/* cl_clocks.c - wall clocks step backward and forward. They stay wrong after the faults, so a timeout that depends on
 * them keeps the cluster from converging. In other seeds, one node's clock jumps a year ahead, which must delete
 * nothing. */
#include "tests/sim/cluster/cl_clocks.h"
#include "tests/sim/world/stream.h"

/* Two clocks differ by less than an hour, which is the least that topics allow for a record's timestamp. */
enum { ERROR_MAX_MS = 25 * 60 * 1000, SEEDS_ONE_IN = 6, STEPS_KEPT = 256 };

bool cl_clocks;
static struct sim stream;
static int64_t error_ms[CL_NODES];
static struct replaced_error {
	int64_t ms, until_us;
} replaced[STEPS_KEPT]; /* by the latest steps of single clocks */
static uint32_t steps;

static void
set_error(struct cl *cl, uint32_t index, int64_t ms)
{
	cl_tell(cl, "the wall clock of node %d steps by %" PRId64 " ms", cl->node[index].id, ms - error_ms[index]);
	cl->node[index].w.wall_ms += ms - error_ms[index];
	error_ms[index] = ms;
}

/* The checkers read the internal topics within the compaction lag. Where those are compacted, no clock may get ahead of
 * a record's timestamp, so all of them step back together. */
static void
step(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || !cl->chaos)
		return;
	int64_t size_ms = sim_below(&stream, sim_chance(&stream, 300000) ? 10000 : ERROR_MAX_MS);
	uint32_t index = (uint32_t)sim_below(&stream, cl->nodes);
	if (cl->plan.compacts || cl->plan.config_gap_us > 0) {
		for (uint32_t i = 0; i < cl->nodes; i++)
			set_error(cl, i, rk_max(error_ms[i] - size_ms / 4, -ERROR_MAX_MS));
	} else {
		replaced[steps++ % STEPS_KEPT] = (struct replaced_error){ error_ms[index], cl->sim->now_us };
		set_error(cl, index, sim_chance(&stream, 500000) ? size_ms : -size_ms);
	}
	cl_after(cl, sim_below(&stream, 6 * SECOND), step, cl);
}

int64_t
cl_clocks_spread_ms(const struct cl *cl, int64_t since_us)
{
	int64_t lowest = error_ms[0], highest = lowest;

	for (uint32_t i = 0; i < cl->nodes && steps > 0; i++) {
		lowest = rk_min(lowest, error_ms[i]);
		highest = rk_max(highest, error_ms[i]);
	}
	for (uint32_t i = 0; i < rk_min(steps, STEPS_KEPT); i++)
		if (replaced[i].until_us >= since_us) {
			lowest = rk_min(lowest, replaced[i].ms);
			highest = rk_max(highest, replaced[i].ms);
		}
	return highest - lowest;
}

bool
cl_clocks_jump(const struct cl *cl)
{
	struct sim s = sim_stream(cl->seed, "clock jumps");

	return cl->plan.controllers >= 3 && cl->settings == NULL && sim_below(&s, cl_clocks ? 2 : SEEDS_ONE_IN) == 0;
}

/* A jump lasts for one retention check or for many, and across restarts. It ends with the other faults. */
static void
jump(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost)
		return;
	uint32_t index = (uint32_t)(n - n->cl->node);
	set_error(n->cl, index, n->cl->chaos && error_ms[index] == 0 ? INT64_C(365) * 24 * 3600 * 1000 : 0);
	if (n->cl->chaos)
		cl_after(n->cl, sim_below(&stream, sim_chance(&stream, 500000) ? 2 * SECOND : 10 * SECOND), jump, n);
}

void
cl_clocks_start(struct cl *cl)
{
	stream = sim_stream(cl->seed, "clocks");
	memset(error_ms, 0, sizeof error_ms);
	steps = 0;
	if (cl_clocks_jump(cl)) {
		struct cl_node *n = &cl->node[sim_below(&stream, cl->nodes)];
		cl_after(cl, sim_below(&stream, 3 * SECOND), jump, n);
	} else if (sim_below(&stream, SEEDS_ONE_IN) == 0 || cl_clocks) {
		cl_after(cl, sim_below(&stream, 3 * SECOND), step, cl);
	}
}
