/* parts.c - sets of partitions: sorted arrays, merged. */
#include "base/mem.h"
#include "src/coord/group/assign.h"

struct coord_parts
coord_parts_make(int32_t cap, struct rk_arena *a)
{
	struct coord_parts p = { rk_arena_raw(a, ((size_t)rk_max(cap, 0) + 1) * sizeof(struct coord_part)), 0 };

	return p;
}

void
coord_parts_keep(struct coord_parts *p, struct coord_parts to)
{
	rk_mem_put(p->at);
	*p = (struct coord_parts){ NULL, to.count };
	if (to.count == 0)
		return;
	p->at = rk_mem_get((size_t)to.count * sizeof *p->at);
	memcpy(p->at, to.at, (size_t)to.count * sizeof *p->at);
}

void
coord_parts_add(struct coord_parts *p, struct rk_uuid topic, int32_t index, int32_t epoch)
{
	if (p->at != NULL)
		p->at[p->count++] = (struct coord_part){ topic, index, epoch };
}

void
coord_parts_add_all(struct coord_parts *p, struct rk_uuid topic, const int32_t *index, int32_t len,
    const int32_t *epoch)
{
	for (int32_t i = 0; i < len; i++)
		coord_parts_add(p, topic, index[i], epoch == NULL ? 0 : epoch[i]);
}

static int
order(const struct coord_part *a, const struct coord_part *b)
{
	int d = memcmp(a->topic.id, b->topic.id, sizeof a->topic.id);

	return d != 0 ? d : (a->index > b->index) - (a->index < b->index);
}

static int
by_place(const void *a, const void *b)
{
	return order(a, b);
}

void
coord_parts_sort(struct coord_parts *p)
{
	int32_t n = 0;
	bool fine = true;

	for (int32_t i = 1; i < p->count; i++)
		fine &= order(&p->at[i - 1], &p->at[i]) < 0;
	if (fine)
		return;
	qsort(p->at, (size_t)p->count, sizeof *p->at, by_place);
	for (int32_t i = 0; i < p->count; i++)
		if (n == 0 || order(&p->at[n - 1], &p->at[i]) != 0)
			p->at[n++] = p->at[i];
	p->count = n;
}

const struct coord_part *
coord_parts_find(const struct coord_parts *p, struct rk_uuid topic, int32_t index)
{
	struct coord_part want = { topic, index, 0 };

	return p->count == 0 ? NULL : bsearch(&want, p->at, (size_t)p->count, sizeof *p->at, by_place);
}

/* Those of a that b has, or has not. */
static struct coord_parts
sift(struct coord_parts a, struct coord_parts b, bool in_b, struct rk_arena *to)
{
	struct coord_parts out = coord_parts_make(a.count, to);
	int32_t k = 0;

	for (int32_t i = 0; i < a.count && out.at != NULL; i++) {
		while (k < b.count && order(&b.at[k], &a.at[i]) < 0)
			k++;
		if ((k < b.count && order(&b.at[k], &a.at[i]) == 0) == in_b)
			out.at[out.count++] = a.at[i];
	}
	rk_assert(out.count <= a.count);
	return out;
}

struct coord_parts
coord_parts_both(struct coord_parts a, struct coord_parts b, struct rk_arena *to)
{
	return sift(a, b, true, to);
}

struct coord_parts
coord_parts_less(struct coord_parts a, struct coord_parts b, struct rk_arena *to)
{
	return sift(a, b, false, to);
}

struct coord_parts
coord_parts_sum(struct coord_parts a, struct coord_parts b, struct rk_arena *to)
{
	struct coord_parts out = coord_parts_make(a.count + b.count, to);
	int32_t i = 0, k = 0;

	while (out.at != NULL && (i < a.count || k < b.count)) {
		int d = i == a.count ? 1 : k == b.count ? -1 : order(&a.at[i], &b.at[k]);
		out.at[out.count++] = d <= 0 ? a.at[i] : b.at[k];
		i += d <= 0;
		k += d >= 0;
	}
	rk_assert(out.count <= a.count + b.count);
	return out;
}

static bool
alike(struct coord_parts a, struct coord_parts b, bool epochs)
{
	if (a.count != b.count)
		return false;
	for (int32_t i = 0; i < a.count; i++)
		if (order(&a.at[i], &b.at[i]) != 0 || (epochs && a.at[i].epoch != b.at[i].epoch))
			return false;
	return true;
}

bool
coord_parts_eq(struct coord_parts a, struct coord_parts b)
{
	return alike(a, b, false);
}

bool
coord_parts_same(struct coord_parts a, struct coord_parts b)
{
	return alike(a, b, true);
}

bool
coord_parts_within(struct coord_parts a, struct coord_parts b)
{
	for (int32_t i = 0; i < a.count; i++)
		if (coord_parts_find(&b, a.at[i].topic, a.at[i].index) == NULL)
			return false;
	return true;
}

int32_t
coord_parts_run(struct coord_parts p, int32_t from)
{
	int32_t to = from;

	rk_assert(from >= 0 && from < p.count);
	while (to < p.count && rk_uuid_eq(p.at[to].topic, p.at[from].topic))
		to++;
	rk_assert(to > from);
	return to;
}

int32_t
coord_parts_topics(struct coord_parts p)
{
	int32_t n = 0;

	for (int32_t i = 0; i < p.count; i = coord_parts_run(p, i))
		n++;
	return n;
}

int32_t *
coord_parts_indexes(struct coord_parts p, int32_t from, int32_t to, struct rk_arena *a)
{
	int32_t *out = rk_arena_get(a, (size_t)(to - from) + 1, sizeof *out);

	rk_assert(from >= 0 && from <= to && to <= p.count);
	for (int32_t i = from; out != NULL && i < to; i++)
		out[i - from] = p.at[i].index;
	return out;
}
