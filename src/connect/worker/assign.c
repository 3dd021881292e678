/* assign.c - spreads the tasks over the workers; see group.h. */
#include "src/connect/worker/group.h"

void
connect_assign(struct rk_arena *a, struct connect_list wanted, struct connect_list *members, uint32_t count)
{
	struct rk_set index = rk_set_make(a, wanted.count);
	bool *is_held = connect_alloc(a, wanted.count, sizeof *is_held);
	uint32_t share = wanted.count / count, extras = wanted.count % count;

	for (uint32_t i = 0; i < wanted.count; i++)
		rk_set_add(&index, rk_str_of(wanted.at[i]), 0);
	rk_assert(index.count == wanted.count);
	for (struct connect_list *m = members; m < members + count; m++) {
		struct connect_list held = *m;
		*m = (struct connect_list){ 0 };
		for (uint32_t i = 0; i < held.count; i++) {
			const struct rk_set_entry *task = rk_set_find(&index, rk_str_of(held.at[i]), 0);
			if (task == NULL || is_held[task->index])
				continue;
			is_held[task->index] = true;
			if (m->count > share || (m->count == share && extras == 0))
				continue;
			extras -= m->count == share;
			connect_append(a, m->at, m->count) = held.at[i];
		}
	}
	for (uint32_t i = 0; i < wanted.count; i++) {
		struct connect_list *least = members;
		for (uint32_t k = 1; k < count; k++)
			least = members[k].count < least->count ? &members[k] : least;
		if (!is_held[i])
			connect_append(a, least->at, least->count) = wanted.at[i];
	}
}
