/* limits.c - how much work runs at once: what the thread counts allow, within a share of the memory budget.
 *
 * One operation of each kind may always run, so no kind waits for another or for the clients' memory. */
#include "src/tier/inside.h"

enum { TRANSFER_BYTES_MAX = 1 << 30, INDEX_BYTES_MAX = 64 << 20, TRANSFER_FRACTION = 4, INDEX_FRACTION = 16 };
enum { CACHE_FRACTION = 4, OPERATIONS_MAX = 128, OTHER_SLOTS = 10 };

static int64_t
share(const struct tier *t, int64_t fraction, int64_t max)
{
	return t->env->budget.limit > 0 ? rk_min(t->env->budget.limit / fraction, max) : max;
}

static int64_t
transfer_bytes_max(const struct tier *t)
{
	return share(t, TRANSFER_FRACTION, TRANSFER_BYTES_MAX);
}

int64_t
tier_index_bytes_max(const struct tier *t)
{
	return share(t, INDEX_FRACTION, INDEX_BYTES_MAX);
}

int64_t
tier_cache_bytes_max(const struct tier *t)
{
	return share(t, CACHE_FRACTION, t->conf->rookery_remote_cache_bytes);
}

int64_t
tier_downloads_max(const struct tier *t)
{
	return rk_min(t->conf->remote_log_reader_threads, rk_max(transfer_bytes_max(t) / ST_OP_BUFFER, 1));
}

bool
tier_may_start(const struct tier *t, uint32_t running, int64_t max)
{
	return running == 0
	    || (running < rk_min(max, OPERATIONS_MAX) && st_remote_held_bytes(t->remote) < transfer_bytes_max(t));
}

/* A copy gets its buffer only after it is recorded, so copies are limited by their number, to half of the share. */
bool
tier_slot_available(const struct tier *t, enum tier_slot slot)
{
	int64_t max = slot == SLOT_DELETE ? t->conf->remote_log_manager_expiration_thread_pool_size : OTHER_SLOTS;

	if (slot == SLOT_COPY)
		max = rk_min(t->conf->remote_log_manager_copier_thread_pool_size, transfer_bytes_max(t) / 2 / ST_OP_BUFFER);
	return tier_may_start(t, t->slot[slot].used, max);
}
