/* heap.c - a binary heap of numbers. */
#include "src/coord/group/heap.h"

void
coord_heap_put(struct coord_heap *h, int32_t x)
{
	int32_t i = h->count++;

	rk_assert(h->at != NULL && i >= 0);
	for (; i > 0 && h->less(h->arg, x, h->at[(i - 1) / 2]); i = (i - 1) / 2)
		h->at[i] = h->at[(i - 1) / 2];
	h->at[i] = x;
	rk_assert(!h->less(h->arg, x, h->at[0]));
}

int32_t
coord_heap_take(struct coord_heap *h)
{
	rk_assert(h->count > 0);
	int32_t least = h->at[0], x = h->at[--h->count], i = 0;

	for (int32_t child = 1; child < h->count; i = child, child = 2 * i + 1) {
		child += child + 1 < h->count && h->less(h->arg, h->at[child + 1], h->at[child]);
		if (!h->less(h->arg, h->at[child], x))
			break;
		h->at[i] = h->at[child];
	}
	h->at[i] = x;
	rk_assert(h->count == 0 || !h->less(h->arg, h->at[0], least));
	return least;
}
