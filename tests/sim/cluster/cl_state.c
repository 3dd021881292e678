/* cl_state.c - checks each node's ledger of client state, and lowers its bound during the faults of some seeds.
 *
 * The choices are hashes of the seed and the time, so they draw nothing from the simulator's generator. */
#include "base/state/ledger.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "tests/sim/cluster/cluster.h"
#include "tests/sim/policy/policy.h"

/* The searches for planted bugs use the first seeds, whose clients should not be refused. */
enum { PINNED_SEEDS = 1000, SEED_STREAM = 451, SEEDS_ONE_IN = 8, CHANGES_ONE_IN = 25 };

bool cl_state;

static uint64_t
mix(uint64_t x)
{
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
	x = (x ^ x >> 27) * 0x94d049bb133111ebu;
	return x ^ x >> 31;
}

/* The checks of the excluded modes take POLICY_VIOLATION for the result of their own rules. */
bool
cl_state_refuses(const struct cl *cl)
{
	return !cl_mirror && !cl_tier && !cl_policy
	    && (cl_state || (cl->seed > PINNED_SEEDS && mix(mix(cl->seed) + SEED_STREAM) % SEEDS_ONE_IN == 0));
}

/* No limit, no room at all, or up to four times what the node holds, so that some kinds are full and others are not. */
static int64_t
some_total(const struct rk_ledger *l, uint64_t choice)
{
	int64_t used = 0;

	for (int kind = 0; kind < RK_STATE_KINDS; kind++)
		used += l->used.bytes[kind];
	return choice % 4 == 0 ? 0 : choice % 4 == 1 ? 1 : 1 + used * (int64_t)(choice / 4 % 32) / 8;
}

/* The simulated groups and transactions are small, and would seldom outgrow their margins. */
static void
drop_reserves(struct rk_ledger *l)
{
	rk_list_each(&l->charges, m)
		rk_charge_reserve(rk_of(m, struct rk_charge, link), 0);
}

/* In every mode. Freeing a node asserts that its crash or shutdown leaves no charge behind. */
void
cl_ledgers_watch(struct cl *cl)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		if (n->state != CL_UP)
			continue;
		const char *kind = node_ledger_check(n->node);
		if (kind != NULL)
			cl_fail(cl, "node %d has a wrong count of the memory of %s", n->id, kind);
		struct rk_env *env = n->node->env;
		uint64_t choice = mix(mix(cl->seed + (uint64_t)n->id) + (uint64_t)cl->sim->now_us);
		if (!cl->chaos) {
			env->memory_bytes = 0;
		} else if (cl_state_refuses(cl) && choice % CHANGES_ONE_IN == 0) {
			env->memory_bytes = 4 * some_total(env->ledger, choice / CHANGES_ONE_IN);
			if (mix(choice) % 2 == 0)
				drop_reserves(env->ledger);
			cl_tell(cl, "node %d: the bound for client state is %" PRId64 " (0: none)", n->id, env->memory_bytes / 4);
		}
	}
}
