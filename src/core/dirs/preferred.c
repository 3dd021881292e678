/* preferred.c - see preferred.h. */
#include "src/core/dirs/preferred.h"
#include "base/mem.h"

struct entry {
	struct rk_node node;
	struct rk_list link;
	struct rk_str topic;
	int32_t index;
	uint8_t dir;
};

static uint64_t
hash(struct rk_str topic, int32_t index)
{
	return rk_hash(topic.at, (size_t)topic.len, (uint32_t)index);
}

static void
drop(struct core_preferred *all, struct entry *e)
{
	rk_assert(all->count > 0);
	all->count--;
	rk_map_del(&all->by_partition, &e->node);
	rk_list_del(&e->link);
	rk_mem_put((void *)(uintptr_t)e->topic.at);
	rk_mem_put(e);
}

void
core_preferred_init(struct core_preferred *all)
{
	*all = (struct core_preferred){ .count = 0 };
	rk_list_init(&all->by_age);
}

void
core_preferred_free(struct core_preferred *all)
{
	while (all->count > 0)
		drop(all, rk_of(all->by_age.next, struct entry, link));
	rk_map_free(&all->by_partition);
}

uint8_t
core_preferred_take(struct core_preferred *all, struct rk_str topic, int32_t index, uint8_t fallback)
{
	struct rk_node *n = all->count == 0 ? NULL : rk_map_first(&all->by_partition, hash(topic, index));

	for (; n != NULL; n = rk_map_next(n)) {
		struct entry *e = rk_of(n, struct entry, node);
		if (e->index == index && rk_str_eq(e->topic, topic)) {
			uint8_t dir = e->dir;
			drop(all, e);
			return dir;
		}
	}
	return fallback;
}

void
core_preferred_set(struct core_preferred *all, struct rk_str topic, int32_t index, uint8_t dir)
{
	rk_assert(topic.len > 0 && all->count <= CORE_PREFERRED_MAX);
	(void)core_preferred_take(all, topic, index, dir);
	if (all->count == CORE_PREFERRED_MAX)
		drop(all, rk_of(all->by_age.next, struct entry, link));
	struct entry *e = rk_new(struct entry);
	*e = (struct entry){ .topic = { rk_mem_str(topic.at, (size_t)topic.len), topic.len }, .index = index, .dir = dir };
	rk_list_init(&e->link);
	rk_list_add(&all->by_age, &e->link);
	rk_map_add(&all->by_partition, &e->node, hash(topic, index));
	all->count++;
}
