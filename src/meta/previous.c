/* previous.c - the state that the records of the latest batch replaced; see previous.h. */
#include "base/mem.h"
#include "src/meta/image.h"

enum { RECORDS_MAX = 1 << 17, LISTS_MAX_BYTES = 16 << 20 };

void
meta_previous_clear(struct meta_previous_list *l)
{
	rk_mem_put(l->at);
	rk_arena_free(&l->arena);
	*l = (struct meta_previous_list){ .at = NULL };
	rk_arena_init(&l->arena, LISTS_MAX_BYTES);
}

static void
add(struct meta_previous_list *l, const struct meta_previous *p)
{
	/* The controller reuses the offsets of a request that it has dropped from the batch. */
	while (l->count > 0 && l->at[l->count - 1].offset >= p->offset)
		l->count--;
	if (l->arena.over || l->count == RECORDS_MAX)
		return;
	struct meta_previous *room = rk_mem_room((void **)&l->at, l->count, &l->cap, sizeof *l->at);
	*room = *p;
	l->count++;
}

static void *
copy(struct rk_arena *a, const void *at, int32_t len, size_t each)
{
	void *to = len > 0 ? rk_arena_raw(a, (size_t)len * each) : NULL;

	return to == NULL ? NULL : memcpy(to, at, (size_t)len * each);
}

#define COPY(list) (p.partition.list.at = copy(&l->arena, old->list.at, old->list.len, sizeof *old->list.at))

void
meta_previous_partition(struct meta_previous_list *l, int64_t offset, const struct kp_partition_record *old)
{
	struct meta_previous p = { .offset = offset, .partition = *old };

	COPY(replicas);
	COPY(isr);
	COPY(adding_replicas);
	COPY(removing_replicas);
	COPY(directories);
	p.partition.eligible_leader_replicas.len = p.partition.last_known_elr.len = -1;
	add(l, &p);
}

void
meta_previous_topic(struct meta_previous_list *l, int64_t offset, const struct meta_topic *old)
{
	struct meta_previous p = { .offset = offset, .topic = *old };

	p.topic.name = rk_arena_str(&l->arena, old->name);
	add(l, &p);
}

const struct meta_previous *
meta_previous(const struct meta_image *im, int64_t offset)
{
	const struct meta_previous_list *l = &im->previous;

	return l->count == 0 ? NULL : bsearch(&offset, l->at, l->count, sizeof *l->at, rk_by_i64);
}
