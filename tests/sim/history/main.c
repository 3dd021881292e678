/* main.c - a breadth-first search of the model's states. Usage: explorer [EPOCHS RECORDS APPENDS FAULTS] */
#include "base/mem.h"
#include "tests/sim/history/model.h"

enum { SLOTS = 1 << 24, ROOTS = 2 };

struct visit {
	struct hi_state state;
	uint32_t parent;
	uint8_t action, arg;
};

struct hi_scope hi_scope = { .epochs = 3, .records = 2, .appends = 2, .faults = 2 };
enum hi_bug hi_bug;
const char *hi_violation;

static struct visit *visits;
static uint32_t count, cap, *slots;

/* A violation is always added, so that the last visit has it. */
static void
add(const struct visit *v)
{
	uint64_t i = rk_hash(&v->state, sizeof v->state, 0) % SLOTS;

	for (; slots[i] != 0; i = (i + 1) % SLOTS)
		if (hi_violation == NULL && memcmp(&visits[slots[i] - 1].state, &v->state, sizeof v->state) == 0)
			return;
	rk_assert(count < SLOTS / 4 * 3);
	*(struct visit *)rk_mem_room((void **)&visits, count, &cap, sizeof *v) = *v;
	slots[i] = ++count;
	hi_check_progress(v->state);
}

/* Drops what can have no further effect. */
static void
normalize(struct hi_state *s)
{
	const struct hi_replica first = s->replica[0];

	if (s->leader != 0) { /* the brokers are alike */
		s->replica[0] = s->replica[1];
		s->replica[1] = first;
		s->isr = (int8_t)(s->isr >> 1 | (s->isr & 1) << 1);
		s->leader = 0;
	}
	if (s->in_flight.leader_epoch < s->fence) /* it is void */
		s->in_flight = (struct hi_branch){ 0 };
	if (s->fence < s->epoch) /* it voids no later record */
		s->fence = 0;
	if (s->epoch == hi_scope.epochs || (s->isr == 1 && s->faults == hi_scope.faults)) { /* this log never leads */
		s->replica[1] = (struct hi_replica){ 0 };
		s->isr = tier_state_serves((enum tier_state)s->led.state) ? 1 : s->isr;
	}
	if (s->epoch == hi_scope.epochs) { /* only a later leader would notice more */
		s->appends = hi_scope.appends;
		s->faults = hi_scope.faults;
	}
}

static void
expand(uint32_t parent)
{
	for (uint8_t action = 0; hi_actions[action].name != NULL; action++)
		for (uint8_t arg = 0; arg < hi_actions[action].args && hi_violation == NULL; arg++) {
			struct visit v = { visits[parent].state, parent, action, arg };
			if (!hi_actions[action].run(&v.state, arg) && hi_violation == NULL)
				continue;
			normalize(&v.state);
			add(&v);
		}
}

static void
print_path(uint32_t i)
{
	const struct visit *v = &visits[i];
	const struct hi_log *l = &v->state.replica[v->state.leader].log;

	if (i < ROOTS)
		return;
	print_path(v->parent);
	printf("%s: %d -> epoch %d, state %d, offsets %d up to %d\n", hi_actions[v->action].name, v->arg,
	    v->state.epoch, v->state.led.state, l->start, l->end);
}

static bool
explore(enum hi_bug bug)
{
	hi_bug = bug;
	hi_violation = NULL;
	count = 0;
	slots = rk_mem_get(SLOTS * sizeof *slots);
	for (int elr = 0; elr < ROOTS; elr++)
		add(&(struct visit){ .state = { .isr = (1 << HI_REPLICAS) - 1, .elr = elr, .led.state = TIER_SERVING } });
	for (uint32_t i = 0; i < count && hi_violation == NULL; i++)
		expand(i);
	rk_mem_put(slots);
	if (bug == HI_NO_BUG && hi_violation != NULL)
		print_path(count - 1);
	if (bug != HI_NO_BUG)
		printf("Planted bug %d: ", bug);
	printf("%u states: %s\n", count, hi_violation ?: "no violation");
	return (hi_violation == NULL) == (bug == HI_NO_BUG);
}

int
main(int argc, char **argv)
{
	bool ok = true;

	if (argc == 5)
		hi_scope = (struct hi_scope){ (int8_t)atoi(argv[1]), (int8_t)rk_min(atoi(argv[2]), HI_RECORDS),
			(int8_t)atoi(argv[3]), (int8_t)atoi(argv[4]) };
	for (enum hi_bug bug = HI_NO_BUG; ok && bug < HI_BUGS; bug++)
		ok = explore(bug);
	rk_mem_put(visits);
	return !ok;
}
