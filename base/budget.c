/* budget.c - the ceiling of the memory budget, and the other clusters' part: see budget.h. */
#include "base/budget.h"

enum { ALWAYS_BYTES = 64 << 10, MODEST_BYTES = 1 << 20, REMOTE_BYTES_MAX = 1 << 30 };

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

int64_t
rk_budget_headroom(const struct rk_budget *b, int64_t bytes)
{
	return b->limit > 0 ? rk_min(bytes, b->ceiling - b->limit) : bytes;
}

int64_t
rk_budget_remote_limit(const struct rk_budget *b)
{
	return b->limit > 0 ? rk_min(b->limit / 4, REMOTE_BYTES_MAX) : REMOTE_BYTES_MAX;
}

bool
rk_budget_take_remote(struct rk_budget *b, int64_t bytes)
{
	int64_t held = __atomic_load_n(&b->remote, __ATOMIC_RELAXED);

	while (bytes > RK_REMOTE_SMALL_BYTES) {
		if (held > 0 && held >= rk_budget_remote_limit(b))
			return false;
		if (__atomic_compare_exchange_n(&b->remote, &held, held + bytes, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
			break;
	}
	rk_budget_add_shared(b, bytes);
	return true;
}

void
rk_budget_add_remote(struct rk_budget *b, int64_t bytes)
{
	if (rk_max(bytes, -bytes) > RK_REMOTE_SMALL_BYTES) {
		int64_t held = __atomic_add_fetch(&b->remote, bytes, __ATOMIC_RELAXED);
		rk_assert(held >= 0);
	}
	rk_budget_add_shared(b, bytes);
}
