/* status.c - a partition's state and lag. */
#include "base/formats/clock.h"
#include "src/config/topic.h"
#include "src/core/replication/epoch_jump.h"
#include "src/meta/mirror/behind.h"
#include "src/mirror/inside.h"
#include "storage/integrity/stale.h"

enum { SILENCE_MS = 2000 }; /* beyond fetch.wait.max.ms, until a partition no longer counts as caught up */

static const struct {
	const char *name;
	bool final;
} problems[MIRROR_PROBLEMS] = {
#define PROBLEM(constant, name, final) [MIRROR_##constant] = { name, final },
#include "src/mirror/problem.tbl"
#undef PROBLEM
};

const char *
mirror_problem_name(enum mirror_problem problem)
{
	return problems[problem].name;
}

bool
mirror_problem_final(enum mirror_problem problem)
{
	return problems[problem].final;
}

const char *
mirror_state_name(enum mirror_state state)
{
	static const char *const names[MIRROR_STATES] = { "PENDING", "LOG_ALIGNMENT", "EPOCH_FENCING", "MIRRORING", "RETRYING",
		"FAILED", "PAUSED", "STOPPING", "STOPPED" };

	return names[state];
}

void
mirror_lag_refresh(struct mirror_partition *p)
{
	if (!p->in_session || !p->answered || p->fetcher->responded_ms <= p->contact_ms)
		return;
	p->contact_ms = p->fetcher->responded_ms;
	if (p->caught_up)
		p->complete_ms = p->mark_ms = p->contact_ms;
}

/* A new leader does not know when the log was last complete, so it goes by the last append or the controller's note,
 * whichever is earlier, unless a predecessor has reported too much lag. The note counts as margin_ms older. */
static int64_t
inherited_ms(const struct mirror_partition *p, int64_t margin_ms)
{
	const struct mirror_set *set = p->mirror->set;
	struct rk_env *env = set->env;
	struct meta_view view;

	if (p->at->topic->mirror->lagged)
		return INT64_MAX / 2;
	int64_t written_ms = p->at->log == NULL ? -1 : st_log_written_ms(p->at->log);
	const struct core_truncation *cut = &p->at->lineage->truncation;
	if (written_ms >= 0 && cut->epoch > 0 && cut->offset == core_end(p->at)) { /* that has renewed the file's date */
		int64_t stamp_ms = st_stale_last_timestamp(p->at->log);
		written_ms = stamp_ms > 0 ? rk_min(written_ms, stamp_ms) : written_ms;
	}
	meta_view_begin(core_image(set->core), &view);
	int64_t noted_ms = meta_mirror_behind_since_ms(&view, p->at->topic->mirror, p->at->index);
	meta_view_end(&view);
	int64_t wall_ms = rk_wall(env), lag_ms = written_ms < 0 ? 0 : rk_max(wall_ms - written_ms, 0);
	if (noted_ms == 0)
		return lag_ms;
	/* A clock that is behind its peers would shorten the lag. */
	int64_t age_ms = wall_ms - noted_ms - rk_min(rk_clock_skew_ms(env, wall_ms), 0);
	return rk_max(lag_ms, age_ms + margin_ms);
}

void
mirror_lag_update(struct mirror_partition *p, int64_t source_offset, int64_t now_ms)
{
	int64_t end = core_end(p->at);

	p->caught_up = end >= source_offset;
	if (p->caught_up || p->source_offset < 0 || end >= p->mark_offset) {
		bool first = p->source_offset < 0 && !p->caught_up;
		p->inherited_ms = first ? inherited_ms(p, META_MIRROR_BEHIND_PRECISION_MS) : 0;
		p->complete_ms = first || p->caught_up ? now_ms : p->mark_ms;
		p->mark_offset = source_offset;
		p->mark_ms = now_ms;
	}
	if (core_start(p->at) == end) /* an empty log has nothing that a tombstone could cancel */
		p->inherited_ms = p->complete_ms - now_ms;
	if (p->caught_up)
		p->tombstones = TOMBSTONES_UNASKED;
	p->accept_holes = p->accept_holes && !p->caught_up;
	p->source_offset = rk_max(source_offset, end);
	p->contact_ms = now_ms;
}

bool
mirror_followed(struct mirror_partition *p)
{
	/* In the epoch of a truncation, a follower's fetch may be from before it. */
	p->followed = !p->needs_epoch && (p->followed || core_mirror_followed(p->at));
	return p->followed;
}

static enum mirror_state
state_of(const struct core_partition *at)
{
	struct mirror_partition *p = at->mirror;

	if (!core_read_only(at))
		return core_jump_scheduled(at) ? MIRROR_STOPPING : MIRROR_STOPPED;
	if (p != NULL && mirror_problem_final(p->problem)) /* a pause does not hide it */
		return MIRROR_FAILED;
	if (at->topic->mirror->state != META_MIRROR_MIRRORING)
		return at->topic->mirror->state == META_MIRROR_PENDING ? MIRROR_PENDING : MIRROR_PAUSED;
	if (p == NULL)
		return MIRROR_LOG_ALIGNMENT;
	if (p->problem != MIRROR_NO_PROBLEM)
		return MIRROR_RETRYING;
	if (p->phase == PHASE_FENCE)
		return MIRROR_EPOCH_FENCING;
	return p->answered && mirror_followed(p) ? MIRROR_MIRRORING : MIRROR_LOG_ALIGNMENT;
}

/* Before the source's first response. The estimate is kept, because it reads a file's date. */
static int64_t
estimate_behind_ms(struct mirror_partition *p)
{
	const struct core_topic *t = p->at->topic;
	int64_t now_ms = rk_now(p->mirror->set->env);

	if (t->mirror->lagged || p->accept_holes || p->at->log == NULL || core_start(p->at) == core_end(p->at))
		return -1;
	if (p->complete_ms == 0) {
		p->inherited_ms = inherited_ms(p, 0); /* this goes back into the note, so a margin would count twice */
		p->complete_ms = now_ms;
	}
	return rk_max(now_ms - p->complete_ms + p->inherited_ms, 0);
}

void
mirror_status(struct core_partition *at, struct mirror_status *s)
{
	struct mirror_partition *p = at->mirror;
	bool replicated = core_fully_replicated(at); /* opens the log */

	*s = (struct mirror_status){ .state = state_of(at), .log_start = core_start(at), .high_watermark = at->high,
		.log_end = core_end(at), .replicated = replicated, .source_offset = -1, .lag = -1, .lag_ms = -1,
		.behind_ms = -1, .contact_age_ms = -1, .source_start = -1 };
	if (p == NULL)
		return;
	s->problem = p->problem;
	s->message = p->message;
	if (s->state == MIRROR_MIRRORING && p->hanging.message != NULL) {
		s->problem = MIRROR_HANGING_TRANSACTION;
		s->message = p->hanging.message;
	}
	s->bytes = p->bytes;
	s->skipped = p->skipped;
	if (p->source_offset < 0) {
		s->behind_ms = estimate_behind_ms(p);
		return;
	}
	int64_t now_ms = rk_now(p->mirror->set->env);
	mirror_lag_refresh(p);
	s->source_offset = p->source_offset;
	s->source_start = p->source_start;
	s->open_transaction = p->open_transaction;
	const struct st_rules *rules = &at->topic->rules;
	s->may_start_later = p->mirror->conf.start_timestamp != CONF_MIRROR_EARLIEST
	    || (rules->delete_old && (rules->retention_ms >= 0 || rules->retention_bytes >= 0));
	s->lag = rk_max(p->source_offset - at->high, 0);
	if (s->lag == 0 && s->state == MIRROR_FAILED) /* the source may have anything, even at the offsets that were copied */
		s->lag = -1;
	s->contact_age_ms = now_ms - p->contact_ms;
	bool current = p->answered && s->contact_age_ms <= (int64_t)p->mirror->conf.fetch_wait_max_ms + SILENCE_MS;
	s->lag_ms = current && p->caught_up ? 0 : now_ms - p->complete_ms;
	s->behind_ms = p->accept_holes ? 0 : rk_max(now_ms - p->complete_ms + p->inherited_ms, 0);
	if (at->high < s->log_end && p->bytes > 0)
		s->lag_ms = rk_max(s->lag_ms, now_ms - p->committed_ms);
}
