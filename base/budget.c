/* budget.c - the ceiling of the memory budget: see budget.h. */
#include "base/budget.h"

enum { ALWAYS_BYTES = 64 << 10, MODEST_BYTES = 1 << 20 };

bool
rk_budget_take(struct rk_budget *b, size_t bytes, size_t total)
{
	int64_t most = total > MODEST_BYTES ? b->ceiling - b->limit / 4 : b->ceiling;

	rk_assert(bytes <= total);
	if (b->limit > 0 && total > ALWAYS_BYTES && rk_budget_used(b) + (int64_t)bytes > most) {
		__atomic_fetch_add(&b->refused, 1, __ATOMIC_RELAXED);
		return false;
	}
	rk_budget_add_shared(b, (int64_t)bytes);
	return true;
}
