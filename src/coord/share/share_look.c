/* share_look.c - see share_look.h. */
#include "src/coord/share/share_look.h"
#include "src/coord/group/ends.h"
#include "src/coord/inside.h"

enum { ENDS_MS = 5000 /* then a lag is not known */, POLL_MIN_MS = 2, POLL_MAX_MS = 250 };

/* False: its leader has not told yet. */
static bool
take_end(struct coord_share_look *l, struct coord_share_stand *s, int64_t now_ms)
{
	struct core_topic *t = core_topic_of(l->all->core, s->ask.key.topic);
	const struct core_partition *p = core_partition(t, s->ask.key.partition);
	const struct coord_end *e = NULL;

	rk_assert(s->err == RK_OK && s->start != -1);
	rk_assert(s->complete >= 0);
	if (t == NULL)
		return true;
	if (p == NULL || !p->leads) {
		e = coord_end_want(l->all->core, t->name, s->ask.key.partition, now_ms);
		if (e == NULL || e->told_ms <= l->ends_ms)
			return false;
	}
	if (__builtin_sub_overflow((e == NULL ? p->high : e->high) - s->complete, s->start, &s->lag))
		s->lag = -1;
	return true;
}

static void
look_at_ends(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_share_look *l = rk_of(timer, struct coord_share_look, timer);
	bool all = true;

	rk_assert(l->left == 0);
	rk_assert(l->done != NULL);
	for (int32_t i = 0; i < l->parts.count; i++) {
		l->stand[i].ended = l->stand[i].ended || take_end(l, &l->stand[i], now_ms);
		all &= l->stand[i].ended;
	}
	if (all || now_ms - l->ends_ms >= ENDS_MS) {
		l->done(l);
		return;
	}
	coord_ends_hurry(l->all->core);
	rk_timer_set(l->all->timers, timer, now_ms + rk_min(rk_max(now_ms - l->ends_ms, POLL_MIN_MS), POLL_MAX_MS));
}

static void
begin_ends(struct coord_share_look *l)
{
	rk_assert(l->left == 0);
	rk_assert(l->timer.at_ms == INT64_MAX);
	l->ends_ms = rk_now(l->all->env);
	rk_timer_set(l->all->timers, &l->timer, l->ends_ms);
}

static void
summed(struct coord_share_ask *a, enum rk_err err, struct rk_str why, const struct coord_share_state *got)
{
	struct coord_share_stand *s = rk_of(a, struct coord_share_stand, ask);

	rk_assert(s->look->left > 0);
	rk_assert(err != RK_OK || got != NULL);
	s->err = err;
	if (err == RK_OK) {
		s->start = got->start;
		s->complete = got->complete;
		s->leader_epoch = got->leader_epoch;
	} else {
		s->why = rk_arena_str(s->look->arena, why);
	}
	s->ended = s->start == -1 || s->complete < 0;
	if (--s->look->left == 0)
		begin_ends(s->look);
}

bool
coord_share_look(struct core *c, struct coord_share_look *l)
{
	rk_assert(l->done != NULL && l->group.len >= 0);
	rk_assert(l->parts.count >= 0);
	l->stand = rk_arena_get(l->arena, (size_t)l->parts.count + 1, sizeof *l->stand);
	if (l->stand == NULL)
		return false;
	l->all = coord_all(c);
	l->left = l->parts.count;
	l->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = look_at_ends };
	for (int32_t i = 0; i < l->parts.count; i++) {
		l->stand[i] = (struct coord_share_stand){ .look = l, .why = RK_STR_NULL, .start = -1, .lag = -1, .complete = -1,
			.ask = { .what = COORD_SHARE_SUM, .key = { l->group, l->parts.at[i].topic, l->parts.at[i].index },
			.done = summed } };
		coord_share_ask(l->all, &l->stand[i].ask);
	}
	if (l->parts.count == 0)
		begin_ends(l);
	return true;
}

void
coord_share_look_stop(struct coord_share_look *l)
{
	rk_assert(l->all != NULL && l->stand != NULL);
	rk_assert(l->left <= l->parts.count);
	for (int32_t i = 0; l->left > 0 && i < l->parts.count; i++)
		coord_share_forget(l->all, &l->stand[i].ask);
	rk_timer_stop(l->all->timers, &l->timer);
}
