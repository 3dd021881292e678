/* search.c - breadth-first search, so the first violation has a shortest history.
 *
 * Only two levels of states are kept. A visited state leaves a 64-bit hash, its parent and its action, from which its
 * history is replayed. Among n states, a collision hides one with a probability of about n * n / 2^65. */
#include <xxhash.h>
#include "tests/sim/explorer/model.h"

enum { INITIAL_MAX = 18, DEPTH_MAX = 1000, SETTLE_ROUNDS_MAX = 16, REPORTED_LEVEL = 500000 };
#define NO_PARENT UINT32_MAX

struct hashes {
	uint64_t *at, size, count;
};

struct level {
	struct ex_state *at;
	uint64_t count, size;
};

struct search {
	struct hashes visited, settles;
	uint32_t *parent;
	uint8_t *action; /* an index into ex_actions of the parent, or into the initial states */
	uint64_t count, size;
	struct ex_state initial[INITIAL_MAX];
};

static void *
resized(void *old, uint64_t count, size_t each)
{
	void *at = realloc(old, count * each);

	if (at == NULL) {
		fprintf(stderr, "The explorer is out of memory. Choose a smaller scope.\n");
		exit(2);
	}
	return at;
}

static uint64_t
hash_of(const struct ex_state *s)
{
	return XXH3_64bits(s, sizeof *s) | 1;
}

static uint64_t *
slot_of(const struct hashes *h, uint64_t hash)
{
	uint64_t i = hash >> 1 & (h->size - 1);

	while (h->at[i] != 0 && h->at[i] != hash)
		i = (i + 1) & (h->size - 1);
	return &h->at[i];
}

static void
grow(struct hashes *h)
{
	struct hashes larger = { .size = h->size == 0 ? 1 << 16 : 2 * h->size, .count = h->count };

	larger.at = memset(resized(NULL, larger.size, sizeof *h->at), 0, larger.size * sizeof *h->at);
	for (uint64_t i = 0; i < h->size; i++)
		if (h->at[i] != 0)
			*slot_of(&larger, h->at[i]) = h->at[i];
	free(h->at);
	*h = larger;
}

/* False: it was there already. */
static bool
add(struct hashes *h, uint64_t hash)
{
	if (h->count * 10 >= h->size * 7)
		grow(h);
	uint64_t *slot = slot_of(h, hash);
	if (*slot != 0)
		return false;
	*slot = hash;
	h->count++;
	return true;
}

/* Most runs without faults soon reach a state that an earlier run has passed through. */
static void
check_progress(struct search *x, struct ex_state s)
{
	uint64_t passed[SETTLE_ROUNDS_MAX];
	uint32_t rounds = 0;

	memset(s.used, 0, sizeof s.used);
	s.used[0] = ex_scope->faults;
	s.promised = (struct ex_promises){ 0 };
	s.late = (struct ex_fetch){ 0 };
	while (ex_settle(&s)) {
		if (ex_tracing)
			ex_print(&s);
		uint64_t hash = hash_of(&s);
		if (!ex_tracing && *slot_of(&x->settles, hash) != 0)
			break;
		if (rounds == SETTLE_ROUNDS_MAX)
			ex_fail("without further faults, the partition does not recover");
		if (ex_violation != NULL)
			return;
		passed[rounds++] = hash;
	}
	while (rounds > 0 && ex_violation == NULL)
		(void)add(&x->settles, passed[--rounds]);
}

static void
note(struct search *x, struct level *next, const struct ex_state *s, uint32_t parent, uint32_t action)
{
	rk_assert(x->count < NO_PARENT);
	if (x->count == x->size) {
		x->size = rk_max(2 * x->size, 1024);
		x->parent = resized(x->parent, x->size, sizeof *x->parent);
		x->action = resized(x->action, x->size, sizeof *x->action);
	}
	x->parent[x->count] = parent;
	x->action[x->count++] = (uint8_t)action;
	if (next->count == next->size)
		next->at = resized(next->at, next->size = rk_max(2 * next->size, 1024), sizeof *s);
	next->at[next->count++] = *s;
}

/* Replays the history of the state that was noted last. */
static void
print_history(struct search *x)
{
	uint8_t path[DEPTH_MAX] = { 0 };
	struct ex_action action[UINT8_MAX];
	uint32_t depth = 0;

	for (uint32_t i = (uint32_t)x->count - 1; i != NO_PARENT; i = x->parent[i])
		path[depth++] = x->action[i];
	struct ex_state s = x->initial[path[--depth]];
	ex_violation = NULL;
	ex_tracing = true;
	ex_print(&s);
	for (uint32_t step = 1; depth > 0; step++) {
		(void)ex_actions(&s, action);
		printf("%3" PRIu32 ". ", step);
		rk_assert(ex_apply(&s, action[path[--depth]]));
		ex_print(&s);
	}
	if (ex_violation == NULL) {
		printf("From here on, fenced brokers stay down and nothing else fails:\n");
		check_progress(x, s);
	}
	ex_tracing = false;
}

/* Returns the number of transitions. All successors are hashed first, so that their cache misses overlap. */
static uint32_t
expand(struct search *x, const struct ex_state *s, uint32_t index, struct level *next)
{
	static struct ex_state successor[UINT8_MAX];
	struct ex_action action[UINT8_MAX];
	uint64_t hash[UINT8_MAX];
	uint8_t taken[UINT8_MAX];
	uint32_t actions = ex_actions(s, action), count = 0;

	for (uint32_t i = 0; i < actions; i++) {
		successor[count] = *s;
		if (!ex_apply(&successor[count], action[i])) {
			ex_violation = NULL;
			continue;
		}
		if (ex_violation != NULL) {
			note(x, next, &successor[count], index, i);
			return count;
		}
		hash[count] = hash_of(&successor[count]);
		__builtin_prefetch(&x->visited.at[hash[count] >> 1 & (x->visited.size - 1)]);
		taken[count++] = (uint8_t)i;
	}
	for (uint32_t i = 0; i < count && ex_violation == NULL; i++)
		if (add(&x->visited, hash[i])) {
			note(x, next, &successor[i], index, taken[i]);
			check_progress(x, successor[i]);
		}
	return count;
}

struct ex_result
ex_search(const struct ex_scope *scope)
{
	struct search x = { 0 };
	struct level now = { 0 }, next = { 0 };
	struct ex_result r = { 0 };

	rk_assert(scope->records <= EX_RECORDS_MAX && scope->history >= 1 && scope->history <= EX_HISTORY_MAX);
	ex_scope = scope;
	ex_violation = NULL;
	grow(&x.settles);
	for (uint32_t i = 0, count = ex_initial_states(x.initial, INITIAL_MAX); i < count; i++)
		if (add(&x.visited, hash_of(&x.initial[i])))
			note(&x, &now, &x.initial[i], NO_PARENT, i);
	for (; now.count > 0 && ex_violation == NULL; r.depth++) {
		uint32_t first = (uint32_t)(x.count - now.count);
		rk_assert(r.depth + 1 < DEPTH_MAX);
		for (uint32_t i = 0; i < now.count && ex_violation == NULL; i++)
			r.transitions += expand(&x, &now.at[i], first + i, &next);
		if (next.count >= REPORTED_LEVEL)
			fprintf(stderr, "%s: level %" PRIu32 " has %" PRIu64 " states\n", scope->name, r.depth + 1, next.count);
		struct level spare = now;
		now = next;
		next = spare;
		next.count = 0;
	}
	r.states = x.count;
	r.violation = ex_violation;
	if (r.violation != NULL)
		print_history(&x);
	free(x.visited.at);
	free(x.settles.at);
	free(x.parent);
	free(x.action);
	free(now.at);
	free(next.at);
	return r;
}
