/* relief.c - see relief.h. A look measures the disks on a worker, and then searches the replicas in slices. */
#include "src/core/dirs/relief.h"
#include "base/mem.h"
#include "base/sched/sched.h"
#include "src/core/inside.h"
#include "src/core/replication/follow.h"
#include "src/meta/balance/moves.h"

enum {
	FULL_PERCENT = 80,
	GOAL_PERCENT = 75,
	FAILURES_MAX = 64,   /* that are remembered */
	NEXT_MS = 500,       /* between looks while a directory is being relieved */
	FREEING_MS = 300000, /* after its deletion, a file keeps its space for at most this long */
};

struct disk {
	const char *path;
	struct rk_space space; /* zeros: unknown */
	int64_t excess;        /* if positive, the bytes that it should still give away */
	int64_t freed_ms;      /* until then, the replicas that it gave away may have their space */
	bool gives;            /* in the latest move */
};

struct replica {
	struct rk_uuid topic;
	int32_t index;
	int64_t bytes; /* 0: there is none */
};

struct core_relief {
	struct core *core;
	struct rk_env *env;
	struct rk_timer timer;
	enum { IDLE, MEASURING, SEARCHING } phase;
	struct replica moving; /* the move that was started here, and was running at the last look */
	uint32_t source;
	struct replica failed[FAILURES_MAX]; /* a ring */
	uint32_t failures;
	int64_t delete_delay_ms; /* of its topic */
	uint32_t target;
	struct core_cursor cursor;
	uint32_t dirs;
	struct disk disk[CORE_DIRS_MAX];
	struct replica best[CORE_DIRS_MAX];
};

/* --- the rule */

static int64_t
used(const struct disk *d)
{
	return d->space.total_bytes - d->space.free_bytes;
}

/* The bytes that it can take; negative: it is above the goal by so many. */
static int64_t
room(const struct disk *d)
{
	return d->space.total_bytes / 100 * GOAL_PERCENT - used(d);
}

static bool
is_full(const struct disk *d)
{
	return used(d) > d->space.total_bytes / 100 * FULL_PERCENT;
}

/* While moved replicas may still have their space, the disk's figures cannot raise the excess. */
static void
update_excess(struct disk *d, int64_t now_ms)
{
	if (now_ms < d->freed_ms)
		d->excess = rk_min(d->excess, -room(d));
	else
		d->excess = is_full(d) ? -room(d) : 0;
}

/* The smallest replica that removes the whole excess is best, and otherwise the largest. */
static bool
is_better(int64_t bytes, int64_t best, int64_t excess)
{
	return best >= excess ? bytes >= excess && bytes < best : bytes > best;
}

/* Two disks that only look the same are relieved one after the other. */
static bool
shares_file_system(const struct disk *a, const struct disk *b)
{
	int64_t difference = a->space.free_bytes - b->space.free_bytes;

	return a->space.total_bytes == b->space.total_bytes && rk_max(difference, -difference) <= a->space.total_bytes / 10000;
}

/* False: no directory has an excess, or none has room. */
static bool
choose_target(struct core_relief *r)
{
	int64_t most = 0;
	bool needed = false;

	for (uint32_t i = 0; i < r->dirs; i++) {
		struct disk *d = &r->disk[i];
		update_excess(d, rk_now(r->env));
		needed |= d->excess > 0;
		if (room(d) > most && !conf_cordoned(r->core->conf, d->path)) {
			most = room(d);
			r->target = i;
		}
	}
	return needed && most > 0;
}

/* --- a look */

static bool
is_enabled(const struct core *c)
{
	return c->conf->rookery_balance_enable && c->dirs > 1 && c->loaded && !c->stopping;
}

static bool
may_start(const struct core *c)
{
	return is_enabled(c) && !c->cut_off && c->dirs_lost == 0 && rk_list_empty(&c->moves)
	    && meta_maintenance_date(c->env) >= c->conf->rookery_maintenance_until_ms;
}

static void
look_later(struct core_relief *r)
{
	r->phase = IDLE;
	if (is_enabled(r->core) || (r->moving.bytes > 0 && !r->core->stopping))
		rk_timer_set(r->core->timers, &r->timer, rk_now(r->env) + (r->moving.bytes > 0 ? NEXT_MS : CORE_RELIEF_LOOK_MS));
}

/* A follower outside the ISR may be far from its final size. */
static bool
may_move(const struct core_partition *p)
{
	return p != NULL && !core_broken(p) && (p->leads || (p->follow != NULL && p->follow->electable));
}

static bool
has_failed(const struct core_relief *r, const struct core_partition *p)
{
	for (uint32_t i = 0; i < rk_min(r->failures, (uint32_t)FAILURES_MAX); i++)
		if (r->failed[i].index == p->index && rk_uuid_eq(r->failed[i].topic, p->topic->id))
			return true;
	return false;
}

static void
consider(struct core_relief *r, struct core_partition *p)
{
	int64_t wanted = r->disk[p->dir].excess, bytes = wanted > 0 && may_move(p) ? core_bytes(p) : 0;

	if (bytes > 0 && bytes <= room(&r->disk[r->target]) && is_better(bytes, r->best[p->dir].bytes, wanted)
	    && !has_failed(r, p))
		r->best[p->dir] = (struct replica){ p->topic->id, p->index, bytes };
}

static void
start_move(struct core_relief *r, uint32_t from)
{
	struct core *c = r->core;
	const struct disk *full = &r->disk[from];
	const struct replica *best = &r->best[from];
	struct core_partition *p = core_partition(core_topic_of(c, best->topic), best->index);
	const char *to = r->disk[r->target].path;

	if (!may_move(p) || p->dir != from || conf_cordoned(c->conf, to))
		return;
	rk_say(RK_INFO, "The disk of log directory %s is %d%% full, so %s-%d (%" PRId64 " bytes) moves to %s "
	    "(rookery.balance.enable).", full->path, (int)(100 * (double)used(full) / (double)full->space.total_bytes),
	    p->topic->name.at, p->index, best->bytes, to);
	for (struct disk *d = r->disk; d < r->disk + r->dirs; d++) {
		d->gives = shares_file_system(d, full);
		d->excess -= d->gives ? best->bytes : 0;
	}
	r->delete_delay_ms = p->topic->rules.file_delete_delay_ms;
	r->moving = *best;
	r->source = from;
	if (core_move(c, p->topic->name, p->index, rk_str_of(to)) == RK_OK)
		(void)!core_moves_keep(c); /* an error takes the directory offline */
}

static void
search(struct core_relief *r, int64_t now_ms)
{
	struct core *c = r->core;
	struct rk_slice slice = { 0 };
	uint32_t from = r->dirs;

	for (struct core_partition *p; (p = core_cursor_next(c, &r->cursor)) != NULL;) {
		consider(r, p);
		if (!rk_slice_more(c->timers, &slice, RK_WORK_NODE)) {
			rk_timer_set(c->timers, &r->timer, now_ms);
			return;
		}
	}
	for (uint32_t i = 0; i < r->dirs; i++)
		if (r->best[i].bytes > 0 && (from == r->dirs || r->disk[i].space.free_bytes < r->disk[from].space.free_bytes))
			from = i;
	if (from < r->dirs)
		start_move(r, from);
	look_later(r);
}

/* A job, because the query can block on a disk that hangs. */
static void
measure(void *arg)
{
	struct core_relief *r = arg;

	for (struct disk *d = r->disk; d < r->disk + r->dirs; d++)
		if (rk_space_of(r->env, d->path, &d->space) != RK_OK)
			d->space = (struct rk_space){ 0 };
}

static struct core_partition *
moving_partition(const struct core_relief *r)
{
	return core_partition(core_topic_of(r->core, r->moving.topic), r->moving.index);
}

/* The copy can outgrow the replica's size, and so can the destination's other replicas. */
static void
guard_target(struct core_relief *r)
{
	struct core_partition *p = moving_partition(r);
	struct st_log *future;
	uint32_t to;

	if (r->core->stopping || p == NULL || !core_moving(p, &to, &future) || to != r->target || !is_full(&r->disk[to]))
		return;
	rk_say(RK_WARN, "Cancelling the move of %s-%d, because the disk of %s is now over %d%% full too. Add a disk or a "
	    "broker, or lower the retention.", p->topic->name.at, p->index, r->disk[to].path, FULL_PERCENT);
	(void)!core_move(r->core, p->topic->name, p->index, rk_str_of(r->disk[p->dir].path));
}

static void
measured(void *arg, enum rk_err err)
{
	struct core_relief *r = arg;

	if (r->moving.bytes > 0) {
		guard_target(r);
		look_later(r);
		return;
	}
	if (err != RK_OK || !may_start(r->core) || !choose_target(r)) {
		look_later(r);
		return;
	}
	r->phase = SEARCHING;
	r->cursor = (struct core_cursor){ 0 };
	memset(r->best, 0, sizeof r->best);
	rk_timer_set(r->core->timers, &r->timer, rk_now(r->env));
}

/* A replica whose move has failed or was cancelled is not chosen again. */
static void
watch_move(struct core_relief *r, int64_t now_ms)
{
	const struct core_partition *p = moving_partition(r);

	if (p != NULL && p->move != NULL)
		return;
	bool failed = p != NULL && p->dir == r->source;
	for (struct disk *d = r->disk; d < r->disk + r->dirs; d++) {
		d->excess += d->gives && failed ? r->moving.bytes : 0;
		d->freed_ms = d->gives ? rk_after(now_ms + FREEING_MS, r->delete_delay_ms) : d->freed_ms;
	}
	if (failed)
		r->failed[r->failures++ % FAILURES_MAX] = r->moving;
	r->moving.bytes = 0;
}

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct core_relief *r = rk_of(timer, struct core_relief, timer);

	rk_assert(r->phase != MEASURING);
	if (r->moving.bytes > 0)
		watch_move(r, now_ms);
	if (r->core->stopping || (r->moving.bytes == 0 && !may_start(r->core))) {
		look_later(r);
	} else if (r->phase == SEARCHING) {
		search(r, now_ms);
	} else {
		r->phase = MEASURING;
		rk_work(r->env, 0, measure, measured, r);
	}
}

void
core_relief_init(struct core *c)
{
	struct core_relief *r = c->relief = rk_new(struct core_relief);

	r->core = c;
	r->env = c->env;
	r->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire, .work = RK_WORK_NODE };
	r->dirs = c->dirs;
	for (uint32_t i = 0; i < c->dirs; i++)
		r->disk[i].path = st_dir_path(c->dir[i]);
}

void
core_relief_soon(struct core *c)
{
	if (c->relief->phase == IDLE && c->relief->timer.at_ms == INT64_MAX)
		look_later(c->relief);
}

void
core_relief_free(struct core *c)
{
	rk_timer_stop(c->timers, &c->relief->timer);
	rk_mem_put(c->relief);
	c->relief = NULL;
}
