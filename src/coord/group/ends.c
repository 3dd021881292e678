/* ends.c - ends of partitions elsewhere: a table of what leaders told. */
#include "src/coord/group/ends.h"
#include "src/coord/inside.h"
#include "base/mem.h"

enum { FRESH_MS = 120000, KEEP_MS = 600000 };

static uint64_t
hash(struct rk_str topic, int32_t partition)
{
	return rk_hash(topic.at, (size_t)topic.len, (uint64_t)partition);
}

static struct coord_end *
find(const struct coord_all *c, struct rk_str topic, int32_t partition)
{
	if (c->ends.count == 0)
		return NULL;
	for (struct rk_node *n = rk_map_first(&c->ends, hash(topic, partition)); n != NULL; n = rk_map_next(n)) {
		struct coord_end *e = rk_of(n, struct coord_end, node);
		if (e->partition == partition && rk_str_eq(e->topic, topic))
			return e;
	}
	return NULL;
}

static void
drop(struct coord_all *c, struct coord_end *e)
{
	rk_map_del(&c->ends, &e->node);
	rk_list_del(&e->turn);
	rk_mem_put(e);
}

struct coord_end *
coord_end_want(struct core *core, struct rk_str topic, int32_t partition, int64_t now_ms)
{
	struct coord_all *c = coord_all(core);
	struct coord_end *e = find(c, topic, partition);

	rk_assert(topic.len >= 0);
	if (e == NULL) {
		e = rk_mem_get(sizeof *e + (size_t)topic.len);
		memcpy(e + 1, topic.at, (size_t)topic.len);
		e->topic = (struct rk_str){ (const char *)(e + 1), topic.len };
		e->partition = partition;
		e->high = -1;
		rk_map_add(&c->ends, &e->node, hash(topic, partition));
		rk_list_add(&c->ends_due, &e->turn);
	}
	e->wanted_ms = now_ms;
	return e->high >= 0 && now_ms - e->told_ms < FRESH_MS ? e : NULL;
}

struct coord_end *
coord_end_due(struct core *core, int64_t now_ms)
{
	struct coord_all *c = coord_all(core);

	while (!rk_list_empty(&c->ends_due)) {
		struct coord_end *e = rk_of(c->ends_due.next, struct coord_end, turn);
		if (now_ms - e->wanted_ms < KEEP_MS) {
			rk_list_del(&e->turn);
			rk_list_add(&c->ends_due, &e->turn);
			return e;
		}
		drop(c, e);
	}
	rk_assert(c->ends.count == 0);
	return NULL;
}

void
coord_ends_hurry(struct core *core)
{
	struct coord_all *c = coord_all(core);

	if (c->ask_ends != NULL)
		c->ask_ends(c->ends_asker);
}

void
coord_ends_asker(struct core *core, void (*ask)(void *arg), void *arg)
{
	coord_all(core)->ask_ends = ask;
	coord_all(core)->ends_asker = arg;
}

uint64_t
coord_ends_count(const struct core *core)
{
	return coord_all(core)->ends.count;
}

void
coord_end_told(struct core *core, struct rk_str topic, int32_t partition, int64_t high, int64_t now_ms)
{
	struct coord_end *e = find(coord_all(core), topic, partition);

	if (e == NULL || high < 0)
		return;
	e->high = high;
	e->told_ms = now_ms;
	coord_trail_note(&e->trail, high, now_ms);
}

void
coord_ends_forget(struct coord_all *c, struct rk_str topic)
{
	rk_list_each_safe(&c->ends_due, m, n)
		if (rk_str_eq(rk_of(m, struct coord_end, turn)->topic, topic))
			drop(c, rk_of(m, struct coord_end, turn));
}

void
coord_ends_free(struct coord_all *c)
{
	while (!rk_list_empty(&c->ends_due))
		drop(c, rk_of(c->ends_due.next, struct coord_end, turn));
	rk_map_free(&c->ends);
}
