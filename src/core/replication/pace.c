/* pace.c - the rate of copies: see pace.h. */
#include "src/core/replication/pace.h"
#include "src/core/inside.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/racks.h"

enum {
	COPYING_MS = 1000,  /* after a step, the directory counts as copying for this long */
	CAUTIOUS_MS = 5000, /* after a fall, the rate rises slowly for this long */
	TIMED_MS = 1000,    /* a commit is timed for at most this long, because its partition may be gone */
	SLACK_US = 2000,    /* a difference that the clock and the event loop can cause alone */
	GAINED_MAX = 16 << 20,
};

void
core_pace_init(struct core_pace *p, int64_t now_ms)
{
	*p = (struct core_pace){ .rate = CORE_PACE_START, .step_ms = now_ms - COPYING_MS, .fell_ms = now_ms - CAUTIOUS_MS,
		.window_ms = now_ms, .slowest_ms = -1 };
}

static bool
is_timing(const struct core_pace *p, int64_t now_ms)
{
	return p->timed.end > 0 && now_ms - p->timed.began_ms < TIMED_MS;
}

/* One outlier, such as a commit behind the last large step, raises it only a little. */
static void
learn_usual(struct core_pace *p)
{
	int64_t slowest_us = rk_min(1000 * p->slowest_ms, 2 * p->usual_us + 2 * SLACK_US);

	if (slowest_us >= 0)
		p->usual_us += (slowest_us - p->usual_us) / (p->usual_us == 0 ? 1 : slowest_us > p->usual_us ? 6 : 3);
}

static void
adjust_rate(struct core_pace *p, int64_t now_ms)
{
	int64_t waited_ms = is_timing(p, now_ms) ? now_ms - p->timed.began_ms : 0;
	int64_t slowest_us = 1000 * rk_max(p->slowest_ms, waited_ms), limit_us = p->usual_us * 3 / 2 + SLACK_US;

	p->at_floor = slowest_us > limit_us;
	if (p->at_floor) {
		p->rate = rk_max(slowest_us > 4 * limit_us ? p->rate / 4 : p->rate * 2 / 3, (int64_t)CORE_PACE_FLOOR);
		p->fell_ms = now_ms;
		return;
	}
	if (p->limits)
		p->rate += now_ms - p->fell_ms < CAUTIOUS_MS ? p->rate / 16 : p->rate;
	p->rate = rk_min(p->rate, (int64_t)CORE_PACE_CEILING);
	p->usual_us -= p->usual_us / 256; /* the clients' load may have fallen, so it is measured again in the end */
}

static void
end_window_if_due(struct core_pace *p, int64_t now_ms)
{
	bool copying = now_ms - p->step_ms < COPYING_MS;

	/* At the floor, a window waits for a whole commit, which can take longer. */
	if (now_ms - p->window_ms < (p->at_floor && p->slowest_ms < 0 ? (int64_t)TIMED_MS : CORE_PACE_WINDOW_MS))
		return;
	if (copying && !p->at_floor) {
		adjust_rate(p, now_ms);
	} else {
		learn_usual(p);
		p->at_floor = false;
		p->rate = copying ? p->rate : CORE_PACE_START;
	}
	p->window_ms = now_ms;
	p->slowest_ms = -1;
	p->limits = false;
}

static int64_t
rate_at(struct core_pace *p, int64_t now_ms)
{
	end_window_if_due(p, now_ms);
	return p->at_floor ? CORE_PACE_FLOOR : p->rate;
}

int64_t
core_pace_step(struct core_pace *p, const struct core_steps *c, int64_t now_ms)
{
	int64_t surplus = rate_at(p, now_ms) * CORE_PACE_STEP_MS;

	return c->gained + rk_max(surplus, (int64_t)CORE_PACE_STEP_MIN);
}

/* A step at most doubles the next one, so a partition that has waited long for its turn causes no burst. */
void
core_pace_charge(struct core_pace *p, struct core_steps *c, int64_t now_ms, int64_t bytes, int64_t gained)
{
	int64_t covered = rk_min(bytes, c->gained), rate = rate_at(p, now_ms);

	rk_assert(bytes >= 0);
	c->gained = rk_min(c->gained - covered + rk_max(0, rk_min(gained, 2 * bytes)), (int64_t)GAINED_MAX);
	p->paid_us = rk_max(p->paid_us, 1000 * now_ms) + 1000 * (bytes - covered) / rate;
	p->step_ms = now_ms;
	if (p->paid_us / 1000 - now_ms < CORE_PACE_STEP_MS / 2) /* small steps are paid for together */
		return;
	p->limits = true;
	c->resume_ms = rk_max(c->resume_ms, p->paid_us / 1000);
}

int64_t
core_pace_gained(int64_t bytes, int64_t advanced, int64_t grown)
{
	return advanced <= 0 || grown <= 0 ? 0 : (int64_t)((double)bytes * rk_min((double)grown / (double)advanced, 2.0));
}

void
core_pace_commit(struct core_pace *p, int64_t began_ms, int64_t now_ms)
{
	if (!p->at_floor || began_ms >= p->window_ms)
		p->slowest_ms = rk_max(p->slowest_ms, now_ms - began_ms);
	end_window_if_due(p, now_ms);
}

/* --- partitions */

struct core_pace *
core_pace_of(const struct core_partition *p)
{
	return &core_of(p)->pace[p->dir];
}

void
core_pace_on_sync(struct core_partition *p, int64_t now_ms)
{
	struct core_pace *pace = core_pace_of(p);
	bool awaited = p->leads ? !core_isr_insufficient(p) : p->follow != NULL && p->follow->electable;

	if (awaited && !is_timing(pace, now_ms) && st_log_stable(p->log) < st_log_end(p->log))
		pace->timed = (struct core_timed_commit){ p->topic->id, p->index, st_log_end(p->log), now_ms };
}

void
core_pace_on_advance(struct core_partition *p)
{
	struct core_pace *pace = core_pace_of(p);
	struct core_timed_commit *t = &pace->timed;

	if (t->end == 0 || t->index != p->index || !rk_uuid_eq(t->topic, p->topic->id)
	    || (p->leads ? p->high : st_log_stable(p->log)) < rk_min(t->end, st_log_end(p->log)))
		return;
	t->end = 0;
	core_pace_commit(pace, t->began_ms, rk_now(core_of(p)->env));
}
