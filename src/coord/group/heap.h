/* heap.h - numbers in a binary heap, the least first, by an order of the caller's. It allocates nothing. */
#ifndef COORD_HEAP_H
#define COORD_HEAP_H

struct coord_heap {
	int32_t *at;      /* the caller's, with room for all */
	int32_t count;
	bool (*less)(const void *arg, int32_t a, int32_t b);
	const void *arg;
};
/* What less says of a number may change only while that is outside. */
void coord_heap_put(struct coord_heap *, int32_t);
int32_t coord_heap_take(struct coord_heap *); /* it is not empty */
#endif
