/* tasks.c - a member's step towards its target.
 *
 *	what it has and is not to have: it gives it back first, and keeps its epoch until it says that it has;
 *	then it has the target's epoch, and what of its target is free.
 *
 * A task that only changes its role stays with the member, so that its state is not closed and read again: an active
 * one becomes a standby at once, a standby and a warm-up one become each other, and both stay what they are until the
 * task is free to be active. */
#include "src/coord/streams/tasks.h"

bool
coord_tasks_same(const struct coord_tasks *a, const struct coord_tasks *b)
{
	bool same = true;

	for (int r = 0; r < COORD_ROLES; r++)
		same = same && coord_parts_same(a->role[r], b->role[r]);
	return same;
}

bool
coord_tasks_within(const struct coord_tasks *a, const struct coord_tasks *b)
{
	bool within = true;

	for (int r = 0; r < COORD_ROLES; r++)
		within = within && coord_parts_within(a->role[r], b->role[r]);
	return within;
}

int32_t
coord_tasks_count(const struct coord_tasks *t)
{
	int32_t n = 0;

	for (int r = 0; r < COORD_ROLES; r++) {
		rk_assert(t->role[r].count >= 0);
		n += t->role[r].count;
	}
	return n;
}

/* May it still run one of these? Who has not said may. */
static bool
clings(const struct coord_tasks *owned, const struct coord_tasks *leaves, struct rk_arena *a)
{
	bool any = owned == NULL;

	for (int r = 0; r < COORD_ROLES; r++)
		any = any || coord_parts_both(leaves->role[r], owned->role[r], a).count > 0;
	return any;
}

/* One member at a time is active with a task; and a process holds it once, unless the holder itself changes roles. */
static bool
is_free(const struct coord_tasks_way *w, const struct coord_tasks *has, const struct coord_part *p, enum coord_role as)
{
	rk_assert(as < COORD_ROLES);
	rk_assert(coord_parts_find(&has->role[as], p->topic, p->index) == NULL);
	if (w->held(w->arg, p, as, as != COORD_ACTIVE))
		return false;
	for (enum coord_role r = 0; r < COORD_ROLES; r++) {
		bool own = coord_parts_find(&has->role[r], p->topic, p->index) != NULL;
		if (r != as && (!own || (r == COORD_ACTIVE && as == COORD_WARMUP)) && w->held(w->arg, p, r, true))
			return false;
	}
	return true;
}

struct step {
	struct coord_tasks keeps, leaves, comes;
	bool waits; /* for something that is not free */
};

static void
compare(struct step *s, const struct coord_tasks *has, const struct coord_tasks_way *w, struct rk_arena *a)
{
	for (enum coord_role r = 0; r < COORD_ROLES; r++) {
		struct coord_parts wants = coord_parts_less(w->target.role[r], has->role[r], a), *comes = &s->comes.role[r];
		s->keeps.role[r] = coord_parts_both(has->role[r], w->target.role[r], a);
		s->leaves.role[r] = coord_parts_less(has->role[r], w->target.role[r], a);
		*comes = (struct coord_parts){ wants.at, 0 };
		for (int32_t i = 0; i < wants.count; i++)
			if (is_free(w, has, &wants.at[i], r)) {
				comes->at[comes->count] = wants.at[i];
				comes->at[comes->count++].epoch = r == COORD_ACTIVE ? w->target_epoch : 0;
			}
		s->waits |= comes->count < wants.count;
		rk_assert(a->over || s->keeps.role[r].count + s->leaves.role[r].count == has->role[r].count);
		rk_assert(comes->count <= wants.count);
	}
}

/* What it has in one role and is about to get in the other it has in that one now. */
static void
change_role(struct step *s, const struct coord_tasks *has, enum coord_role from, enum coord_role to, struct rk_arena *a)
{
	struct coord_parts these = coord_parts_both(s->comes.role[to], has->role[from], a);

	rk_assert(from != to);
	rk_assert(to != COORD_ACTIVE);
	s->comes.role[to] = coord_parts_less(s->comes.role[to], these, a);
	s->keeps.role[to] = coord_parts_sum(s->keeps.role[to], these, a);
	if (from != COORD_ACTIVE) /* that it does not work on it any more it has to say */
		s->leaves.role[from] = coord_parts_less(s->leaves.role[from], these, a);
}

void
coord_tasks_step(struct coord_tasks_at *at, const struct coord_tasks_way *w, struct rk_arena *a)
{
	const struct coord_parts active = w->target.role[COORD_ACTIVE], none = { NULL, 0 };
	bool unrevoked = at->state == COORD_TASKS_UNREVOKED, revokes;
	struct step s = { .waits = false };

	rk_assert(w->held != NULL);
	if (unrevoked ? clings(w->owned, &at->leaves, a) : at->state == COORD_TASKS_STABLE && at->epoch == w->target_epoch)
		return;
	compare(&s, &at->has, w, a);
	change_role(&s, &at->has, COORD_ACTIVE, COORD_STANDBY, a);
	change_role(&s, &at->has, COORD_STANDBY, COORD_WARMUP, a);
	change_role(&s, &at->has, COORD_WARMUP, COORD_STANDBY, a);
	for (int r = COORD_STANDBY; r < COORD_ROLES; r++)
		s.leaves.role[r] = coord_parts_less(s.leaves.role[r], active, a);
	revokes = coord_tasks_count(&s.leaves) > 0 && clings(w->owned, &s.leaves, a);
	for (int r = COORD_STANDBY; r < COORD_ROLES; r++)
		s.keeps.role[r] = coord_parts_sum(s.keeps.role[r], coord_parts_less(coord_parts_both(at->has.role[r], active, a),
		    revokes ? none : s.comes.role[COORD_ACTIVE], a), a);
	for (int r = 0; r < COORD_ROLES; r++) {
		at->has.role[r] = coord_parts_sum(s.keeps.role[r], revokes ? none : s.comes.role[r], a);
		at->leaves.role[r] = revokes ? s.leaves.role[r] : none;
	}
	at->previous = at->epoch;
	at->epoch = revokes ? at->epoch + (unrevoked && at->epoch < INT32_MAX) : w->target_epoch;
	at->state = revokes ? COORD_TASKS_UNREVOKED : s.waits ? COORD_TASKS_UNRELEASED : COORD_TASKS_STABLE;
	rk_assert(a->over || coord_parts_within(at->has.role[COORD_ACTIVE], active));
}
