/* cl_ambush.c - see cl_ambush.h. Faults at random times seldom hit a step that takes a millisecond, so the linker puts
 * this file in front of the functions that begin such steps (sim.am). */
#include "tests/sim/cluster/cl_ambush.h"
#include "src/coord/txn/txn_in.h"
#include "src/core/inside.h"
#include "src/core/upkeep/scrub.h"
#include "storage/log/log_in.h"
#include "tests/sim/cluster/cl_progress.h"
#include "tests/sim/cluster/cl_stall.h"

bool cl_aim;

static bool
percent(struct cl *cl, uint32_t n)
{
	return sim_chance(cl->sim, n * 10000);
}

static struct cl_node *
node_of(const struct core *c)
{
	return rk_of(c->env, struct cl_node, w.env);
}

static void
kill_node(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || !n->cl->chaos || n->state != CL_UP)
		return;
	cl_node_die(n, false);
	cl_restart_within(n, SECOND);
}

void
cl_ambush_kill(struct cl_node *n, int64_t within_us)
{
	cl_after(n->cl, sim_below(n->cl->sim, within_us), kill_node, n);
}

void
cl_ambush_disk(struct cl_node *n, enum cl_fault disk_fault)
{
	if (n->cl->chaos && n->cl->plan.fault[disk_fault] > 0)
		cl_disk_fail(n, disk_fault);
}

/* --- a move between directories */

static void
lose_directory(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || !n->cl->chaos || n->state != CL_UP || !cl_may_lose(n->cl))
		return;
	cl_node_die(n, false);
	cl_disk_lose(n, percent(n->cl, 50) ? CL_LOSS_UNREADABLE : CL_LOSS_WIPED);
	cl_restart_within(n, SECOND);
}

__typeof__(core_move) __real_core_move, __wrap_core_move;

enum rk_err
__wrap_core_move(struct core *c, struct rk_str topic, int32_t index, struct rk_str path)
{
	struct cl_node *n = node_of(c);
	enum rk_err err = __real_core_move(c, topic, index, path);

	if (!rk_list_empty(&c->moves) && percent(n->cl, 25))
		cl_after(n->cl, sim_below(n->cl->sim, 5 * MS), lose_directory, n);
	return err;
}

/* --- a repair from another replica */

__typeof__(core_repair_request) __real_core_repair_request, __wrap_core_repair_request;

int32_t
__wrap_core_repair_request(struct core *c, struct rk_arena *arena, struct kp_fetch_req *q)
{
	struct cl *cl = node_of(c)->cl;
	int32_t peer = __real_core_repair_request(c, arena, q);

	if (peer >= 1 && peer <= (int32_t)cl->nodes && percent(cl, 60))
		cl_ambush_kill(&cl->node[peer - 1], 1);
	return peer;
}

/* --- DeleteRecords that waits for the log start to become durable */

__typeof__(core_wait_low) __real_core_wait_low, __wrap_core_wait_low;

bool
__wrap_core_wait_low(struct core_partition *p, struct core_wait *w)
{
	struct cl_node *n = node_of(core_of(p));

	if (percent(n->cl, 6))
		cl_ambush_disk(n, percent(n->cl, 50) ? CL_FULL : CL_SYNC_EIO);
	return __real_core_wait_low(p, w);
}

/* --- the roll of a preallocated segment, whose new size is not durable at once (--aim) */

void
cl_ambush_plan(struct cl *cl)
{
	static const char *const preallocated[] = { "log.preallocate=true", "log.segment.bytes=1048576", NULL };

	if (!cl_aim)
		return;
	cl->settings = preallocated;
	cl->plan.segment_bytes = 4096;
	cl->plan.session_ms = 2000; /* cl_stall_on_markers must know the moment of the fencing to within a second */
	cl->plan.beat_ms = 500;
}

static void
cut_power(void *arg, bool lost)
{
	struct cl_node *n = arg;
	struct cl *cl = n->cl;

	if (lost || !cl->chaos || n->state != CL_UP || cl->sim->now_us < cl->stalls->quiet_until_us)
		return;
	cl_progress_on_fault(cl);
	cl_node_die(n, true);
	cl_restart_within(n, SECOND);
}

__typeof__(st_log_roll) __real_st_log_roll, __wrap_st_log_roll;

enum rk_err
__wrap_st_log_roll(struct st_log *l, int64_t base)
{
	struct cl_node *n = cl_aim && !cl_mirror && !cl_tier ? rk_of(st_log_env(l), struct cl_node, w.env) : NULL;

	if (n != NULL && l->entry->preallocated && !n->cl->plan.caching && percent(n->cl, 30))
		cl_after(n->cl, sim_below(n->cl->sim, MS), cut_power, n);
	return __real_st_log_roll(l, base);
}

/* --- the last epochs of a producer ID */

__typeof__(coord_txn_decide_init) __real_coord_txn_decide_init, __wrap_coord_txn_decide_init;

/* Some new producers of cl_txn.c get an epoch as if some 32,000 others had come and gone before them. */
enum rk_err
__wrap_coord_txn_decide_init(const struct coord_txn *t, int64_t producer_id, int16_t epoch, int32_t timeout_ms,
    struct coord_txn_values *to)
{
	struct cl *cl = node_of(t->home->core)->cl;
	enum rk_err err = __real_coord_txn_decide_init(t, producer_id, epoch, timeout_ms, to);

	for (uint32_t i = 0; err == RK_OK && producer_id == -1 && to->state == COORD_TXN_EMPTY && i < cl->plan.tids; i++)
		if (rk_str_is(t->id, cl->tid[i].name) && percent(cl, 25)) {
			int64_t late = COORD_TXN_EPOCH_MAX - sim_below(cl->sim, 4);
			to->epoch = (int16_t)rk_max(to->epoch, late);
		}
	return err;
}
