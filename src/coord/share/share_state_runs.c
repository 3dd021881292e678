/* share_state_runs.c - the merge rule of the share coordinator: arithmetic on runs of offsets. */
#include "src/coord/share/share_state.h"

typedef struct coord_share_run run;

static bool
alike(const run *a, const run *b)
{
	return a->deliveries == b->deliveries && a->state == b->state;
}

static const run *
stronger(const run *a, const run *b)
{
	if (a->deliveries != b->deliveries)
		return a->deliveries > b->deliveries ? a : b;
	return a->state >= b->state ? a : b;
}

/* Behind what is there already, these offsets are as r says. */
static void
put(struct coord_share_runs *to, const run *r, int64_t first, int64_t last)
{
	run *before = to->count == 0 ? NULL : &to->at[to->count - 1];

	rk_assert(first <= last);
	rk_assert(before == NULL || before->last < first);
	if (before != NULL && before->last + 1 == first && alike(before, r))
		before->last = last;
	else
		to->at[to->count++] = (run){ first, last, r->deliveries, r->state };
}

static int64_t
floor_of(int64_t start)
{
	return start == -1 ? INT64_MIN : start;
}

/* Each step takes the offsets from at on for which the same runs speak. Returns how many it has put into room. */
static int32_t
sweep(struct coord_share_runs a, struct coord_share_runs b, int64_t at, run *room)
{
	struct coord_share_runs to = { room, 0 };
	int32_t i = 0, k = 0;

	for (;;) {
		while (i < a.count && a.at[i].last < at)
			i++;
		while (k < b.count && b.at[k].last < at)
			k++;
		const run *x = i < a.count ? &a.at[i] : NULL, *y = k < b.count ? &b.at[k] : NULL;
		if (x == NULL && y == NULL)
			break;
		const run *early = x == NULL || (y != NULL && y->first < x->first) ? y : x, *late = early == x ? y : x;
		at = rk_max(at, early->first);
		bool both = late != NULL && late->first <= at;
		int64_t last = late == NULL ? early->last : rk_min(early->last, both ? late->last : late->first - 1);
		put(&to, both ? stronger(early, late) : early, at, last);
		if (last == INT64_MAX)
			break;
		at = last + 1;
	}
	rk_assert(to.count <= 2 * ((int64_t)a.count + b.count));
	return to.count;
}

struct coord_share_runs
coord_share_merge(struct coord_share_runs a, struct coord_share_runs b, int64_t start, struct rk_arena *arena)
{
	run *room = rk_arena_raw(arena, (2 * ((size_t)a.count + (size_t)b.count) + 1) * sizeof *room);

	rk_assert(a.count >= 0);
	rk_assert(b.count >= 0);
	return (struct coord_share_runs){ room, room == NULL ? 0 : sweep(a, b, floor_of(start), room) };
}

/* Rows of one, two, four ... of the runs are merged in pairs. So many runs have at most twice as many ends, so the row
 * made of those from i on has its place at 2 i. */
static struct coord_share_runs
untangle(const run *in, int32_t count, int64_t start, struct rk_arena *a)
{
	run *from = rk_arena_raw(a, 2 * (size_t)count * sizeof *from), *to = rk_arena_raw(a, 2 * (size_t)count * sizeof *to);
	int32_t *len = rk_arena_raw(a, (size_t)count * sizeof *len);

	rk_assert(count > 1);
	if (len == NULL)
		return (struct coord_share_runs){ NULL, 0 };
	for (int64_t i = 0; i < count; i++) {
		from[2 * i] = in[i];
		len[i] = in[i].first <= in[i].last;
	}
	for (int64_t width = 1; width < count; width *= 2) {
		for (int64_t i = 0, k = width; i < count; i += 2 * width, k += 2 * width) {
			struct coord_share_runs left = { &from[2 * i], len[i] }, right = { NULL, 0 };
			if (k < count)
				right = (struct coord_share_runs){ &from[2 * k], len[k] };
			len[i] = sweep(left, right, floor_of(start), &to[2 * i]);
			rk_assert(len[i] <= 2 * rk_min(2 * width, count - i));
		}
		run *spare = from;
		from = to;
		to = spare;
	}
	return (struct coord_share_runs){ from, len[0] };
}

struct coord_share_runs
coord_share_tidy(const run *in, int32_t count, int64_t start, struct rk_arena *a)
{
	int64_t low = floor_of(start);

	rk_assert(count >= 0);
	for (int32_t i = 1; i < count; i++)
		if (in[i - 1].first > in[i - 1].last || in[i - 1].last >= in[i].first)
			return untangle(in, count, start, a);
	struct coord_share_runs to = { rk_arena_raw(a, ((size_t)count + 1) * sizeof *in), 0 };
	for (int32_t i = 0; i < count && to.at != NULL; i++)
		if (rk_max(in[i].first, low) <= in[i].last)
			put(&to, &in[i], rk_max(in[i].first, low), in[i].last);
	rk_assert(to.count <= count);
	return to;
}

bool
coord_share_is_tidy(struct coord_share_runs r, int64_t start)
{
	rk_assert(r.count == 0 || r.at != NULL);
	for (int32_t i = 0; i < r.count; i++) {
		const run *x = &r.at[i];
		if (x->first > x->last || x->first < floor_of(start))
			return false;
		if (i > 0 && (x[-1].last >= x->first || (x[-1].last + 1 == x->first && alike(x - 1, x))))
			return false;
	}
	return true;
}

void
coord_share_advance(struct coord_share_state *s, int64_t start, int32_t complete)
{
	if (start >= s->start)
		s->complete = start == s->start ? rk_max(s->complete, complete) : complete;
	s->start = rk_max(s->start, start);
	rk_assert(s->start >= start);
}
