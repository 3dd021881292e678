/* scrub.c - schedules and throttles the background scrub: see scrub.h. */
#include "base/formats/clock.h"
#include "base/mem.h"
#include "src/core/dirs/folder.h"
#include "src/core/upkeep/scrub_in.h"
#include "src/meta/image.h"

enum {
	FIRST_PASS_MS = 60000, /* after the start of a broker that has never been scrubbed */
	RESUME_MS = 1000,
	OPEN_BYTES = 64 << 10, /* what opening a segment counts for in the throttle */
	SUSPECTS_MAX = 64,
	SEGMENT_RATE = 32 << 20, /* the least for core_scrub_segment, in bytes a second: a disk is filling meanwhile */
	SAVE_FIRST_MS = 250,
	SAVE_LAST_MS = 60000,
};

struct core_partition *
core_scrub_partition(struct core *c, const struct core_scrub_place *place)
{
	return core_partition(core_topic_of(c, place->topic), place->index);
}

static bool
has_place(const struct core_scrub_places *all, struct core_scrub_place place)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (rk_uuid_eq(all->at[i].topic, place.topic) && all->at[i].index == place.index
		    && all->at[i].offset == place.offset)
			return true;
	return false;
}

void
core_scrub_add(struct core_scrub_places *all, struct core_scrub_place place)
{
	if (has_place(all, place))
		return;
	*(struct core_scrub_place *)rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof place) = place;
	all->count++;
}

/* --- time */
static int64_t
next_pass_ms(const struct core_scrub *s)
{
	const struct core *c = s->core;
	int64_t interval_ms = c->conf->rookery_scrub_interval_ms;

	if (s->passing)
		return s->earliest_ms;
	if (s->pass_wall_ms < 0)
		return rk_max(s->earliest_ms, c->started_ms + rk_min(interval_ms, FIRST_PASS_MS));
	int64_t age_ms = rk_now(c->env) - s->pass_ms;
	return rk_max(s->earliest_ms, rk_after(rk_now(c->env), rk_max(0, interval_ms - age_ms)));
}

void
core_scrub_schedule(struct core *c)
{
	struct core_scrub *s = c->scrub;
	int64_t rate = c->conf->rookery_scrub_bytes_per_second, now_ms = rk_now(c->env);

	if (!s->started || s->busy || c->stopping)
		return;
	if (s->segments.count > 0)
		rate = rk_max(rate, SEGMENT_RATE);
	if (rate <= 0) {
		if (s->job != NULL)
			st_scrub_free(s->job);
		s->job = NULL;
		rk_timer_stop(c->timers, &s->timer);
		return;
	}
	int64_t free_ms = s->paid_ms + (int64_t)(s->debt_bytes * 1000 / (uint64_t)rate);
	int64_t work_ms = s->job != NULL || s->suspects.count + s->segments.count > 0 ? now_ms : next_pass_ms(s);
	if (work_ms == INT64_MAX)
		rk_timer_stop(c->timers, &s->timer);
	else
		rk_timer_set(c->timers, &s->timer, rk_max(work_ms, free_ms));
}

/* --- the pass */
static struct st_log *
usable_log(struct core_partition *p)
{
	struct st_log *log;

	return p != NULL && !core_broken(p) && core_open(p, &log) == RK_OK ? log : NULL;
}

/* The topic with the least ID after this one; NULL: there is none. */
static struct core_topic *
topic_after(struct core *c, struct rk_uuid id)
{
	struct core_topic *t = NULL;
	struct meta_view view;

	meta_view_begin(c->image, &view);
	while (t == NULL && meta_topic_id_after(&view, &id))
		t = core_topic_of(c, id);
	meta_view_end(&view);
	return t;
}

/* A log that only the scrub has used releases its memory and files again. */
static void
release_log(struct core_scrub *s, struct st_log *log)
{
	if (log != NULL && s->cold_end == st_log_end(log))
		(void)st_log_cool(log);
	s->cold_end = -1;
}

static void
next_partition(struct core_scrub *s)
{
	struct core_topic *t = core_topic_of(s->core, s->cursor.topic);

	s->cursor.offset = 0;
	s->cursor_end = -1;
	while (t != NULL && (uint32_t)++s->cursor.index < t->partitions) {
		const struct core_partition *p = t->partition[s->cursor.index];
		if (p != NULL && (p->log != NULL || p->found))
			return;
	}
	t = topic_after(s->core, s->cursor.topic);
	if (t != NULL) {
		s->cursor = (struct core_scrub_place){ .topic = t->id };
		return;
	}
	s->passing = false;
	s->counts.passes++;
	core_scrub_save(s);
}

/* Begins the segment at the cursor, or moves the cursor to the next partition. */
static void
continue_pass(struct core_scrub *s)
{
	if (!s->passing) {
		s->passing = true;
		s->pass_wall_ms = rk_wall(s->core->env);
		s->pass_ms = rk_now(s->core->env);
		s->cursor = (struct core_scrub_place){ .index = 0 };
	}
	struct st_log *log = usable_log(core_scrub_partition(s->core, &s->cursor));
	if (log != NULL && s->cursor_end < 0) /* a log that grows faster than it is verified must not hold up the pass */
		s->cursor_end = st_log_end(log);
	if (log != NULL && rk_max(s->cursor.offset, st_log_start(log)) < s->cursor_end) {
		if (st_log_is_cold(log))
			s->cold_end = st_log_end(log);
		s->job = st_scrub_begin(log, s->cursor.offset, false);
		s->job_place = s->cursor;
		s->job_list = NULL;
	}
	if (s->job == NULL) {
		release_log(s, log);
		next_partition(s);
	}
}

/* A place stays first in its list until it is verified. */
static void
drop_first(struct core_scrub_places *list)
{
	rk_assert(list->count > 0);
	list->count--;
	memmove(list->at, list->at + 1, list->count * sizeof *list->at);
}

static void
begin_first(struct core_scrub *s, struct core_scrub_places *list)
{
	s->job_place = list->at[0];
	s->job_list = list;
	struct st_log *log = usable_log(core_scrub_partition(s->core, &s->job_place));
	if (log != NULL)
		s->job = list == &s->suspects ? st_scrub_begin(log, s->job_place.offset, true)
					      : st_scrub_begin_segment(log, s->job_place.offset);
	if (s->job == NULL)
		drop_first(list);
}

/* --- steps */
/* The first saves come soon after a start, so that even short runs make progress. */
static void
save_sometimes(struct core_scrub *s, int64_t now_ms)
{
	if (!s->passing || now_ms < s->save_ms)
		return;
	core_scrub_save(s);
	s->save_ms = now_ms + s->save_every_ms;
	s->save_every_ms = rk_min(2 * s->save_every_ms, SAVE_LAST_MS);
}

static void
stepped(void *arg, enum rk_err err)
{
	struct core_scrub *s = arg;
	struct core *c = s->core;
	struct st_scrub_result result = st_scrub_collect(s->job);

	(void)err;
	rk_assert(s->busy);
	s->busy = false;
	s->debt_bytes += result.bytes;
	s->counts.bytes += result.bytes;
	s->counts.damaged += result.new_damage;
	if (s->job_list == NULL)
		s->cursor.offset = rk_max(s->cursor.offset, result.offset);
	else if (result.over && result.offset >= 0)
		drop_first(s->job_list);
	if (result.over || c->stopping) {
		st_scrub_free(s->job);
		s->job = NULL;
	}
	if (result.damaged) {
		core_scrub_add(&s->damaged, (struct core_scrub_place){ s->job_place.topic, s->job_place.index, 0 });
		core_scrub_save(s);
		core_repair_soon(s);
	}
	if (c->stopping)
		core_stop_counted(c);
	core_scrub_schedule(c);
}

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct core_scrub *s = rk_of(timer, struct core_scrub, timer);
	struct core *c = s->core;

	rk_assert(!s->busy && !c->stopping);
	if (now_ms > s->paid_ms) {
		s->paid_ms = now_ms;
		s->debt_bytes = 0;
	}
	if (s->job != NULL && s->job_list == NULL && s->suspects.count + s->segments.count > 0) {
		st_scrub_free(s->job);
		s->job = NULL;
	}
	if (s->job == NULL) {
		s->debt_bytes += OPEN_BYTES;
		if (s->suspects.count + s->segments.count > 0)
			begin_first(s, s->suspects.count > 0 ? &s->suspects : &s->segments);
		else if (now_ms >= next_pass_ms(s))
			continue_pass(s);
	}
	save_sometimes(s, now_ms);
	if (s->job == NULL) {
		core_scrub_schedule(c);
		return;
	}
	s->busy = true;
	st_scrub_step(s->job, stepped, s);
}

/* --- for the core */
void
core_scrub_init(struct core *c)
{
	struct core_scrub *s = c->scrub = rk_new(struct core_scrub);

	s->core = c;
	s->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire, .work = RK_WORK_NODE };
	s->pass_wall_ms = s->cold_end = s->cursor_end = -1;
	s->save_every_ms = SAVE_FIRST_MS;
	core_repair_init(s);
}

void
core_scrub_start(struct core *c)
{
	struct core_scrub *s = c->scrub;

	rk_assert(c->loaded && !s->started);
	s->started = true;
	s->paid_ms = rk_now(c->env);
	s->earliest_ms = s->paid_ms + RESUME_MS;
	core_scrub_load(s);
	s->pass_wall_ms = rk_min(s->pass_wall_ms, rk_wall(c->env));
	s->pass_ms = rk_instant_of(c->env, s->pass_wall_ms);
	core_scrub_schedule(c);
}

void
core_scrub_flush(struct core *c)
{
	struct st_suspicion found;

	for (uint32_t d = 0; d < c->dirs; d++)
		while (c->scrub->suspects.count < SUSPECTS_MAX && st_dir_take_suspicion(c->dir[d], &found)) {
			const struct core_topic *t = core_topic_named(c, rk_str_of(found.topic));
			if (t == NULL)
				continue;
			core_scrub_add(&c->scrub->suspects, (struct core_scrub_place){ t->id, found.partition, found.offset });
			core_scrub_schedule(c);
		}
}

void
core_scrub_segment(struct core_partition *p, int64_t base)
{
	core_scrub_add(&core_of(p)->scrub->segments, (struct core_scrub_place){ p->topic->id, p->index, base });
	core_scrub_schedule(core_of(p));
}

bool
core_scrub_verifying(const struct core_partition *p, int64_t base)
{
	return has_place(&core_of(p)->scrub->segments, (struct core_scrub_place){ p->topic->id, p->index, base });
}

bool
core_scrub_is_intact(const struct core_partition *p)
{
	const struct core_scrub_places *all = &core_of(p)->scrub->suspects;

	for (uint32_t i = 0; i < all->count; i++)
		if (core_scrub_partition(core_of(p), &all->at[i]) == p)
			return false;
	return !core_broken(p) && !core_folder_is_incomplete(&(struct core_folder){ p->topic, p->index, p->dir, p->log })
	    && (p->log == NULL || (st_log_damage(p->log, 0) == NULL && !st_log_has_damaged_end(p->log)));
}

bool
core_scrub_stop(struct core *c)
{
	struct core_scrub *s = c->scrub;

	rk_timer_stop(c->timers, &s->timer);
	rk_timer_stop(c->timers, &s->repair.timer);
	if (s->passing || s->suspects.count > 0)
		core_scrub_save(s);
	return s->busy;
}

void
core_scrub_free(struct core *c)
{
	struct core_scrub *s = c->scrub;

	rk_timer_stop(c->timers, &s->timer);
	rk_timer_stop(c->timers, &s->repair.timer);
	if (s->job != NULL)
		st_scrub_free(s->job);
	rk_mem_put(s->suspects.at);
	rk_mem_put(s->segments.at);
	rk_mem_put(s->damaged.at);
	rk_mem_put(s->repair.patch);
	rk_mem_put(s);
	c->scrub = NULL;
}

struct core_scrub_counts
core_scrub_counts(struct core *c)
{
	struct core_scrub *s = c->scrub;
	struct core_scrub_counts counts = s->counts;

	for (uint32_t i = 0; i < s->damaged.count; i++) {
		const struct core_partition *p = core_scrub_partition(c, &s->damaged.at[i]);
		const struct st_damage *d;
		for (uint32_t k = 0; p != NULL && p->log != NULL && (d = st_log_damage(p->log, k)) != NULL; k++)
			counts.unrepaired += d->end_offset > st_log_start(p->log);
	}
	return counts;
}
