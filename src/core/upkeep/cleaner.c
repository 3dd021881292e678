/* cleaner.c - compacts the logs whose topics ask for it (cleanup.policy=compact), the dirtiest first.
 *
 * One round at a time; its work is done by jobs off the core (storage/log/compact.h), and between two of them the core
 * looks at the throttle. A timer comes after the start, when configs changed, and every log.cleaner.backoff.ms while
 * some compacted log has changed since it was last looked at; it stands still otherwise. The logs are looked at some
 * at a time. A round that fails is said, and its partition left alone until the node starts anew, as in Kafka.
 *
 * A log that moves to another directory is not compacted: the copy would keep records whose tombstones and abort
 * markers the cleaner removes before they are copied. A mirror topic is compacted only as far as its source permits
 * (src/mirror/compaction.c). */
#include "src/core/inside.h"
#include "src/core/dirs/promised.h"
#include "src/core/replication/mirror.h"
#include "src/core/replication/replica.h"
#include "base/formats/clock.h"
#include "base/limits/limit.h"
#include "base/mem.h"

enum { KEY_BYTES = 24, LOOKS_MS = 1 };

static void next_step(struct core *);

static void
rules_of(const struct core_partition *p, struct st_compact_rules *r)
{
	const struct conf *conf = core_of(p)->conf;

	*r = (struct st_compact_rules){
	    .min_lag_ms = core_conf(p)->min_compaction_lag_ms,
	    .max_lag_ms = core_conf(p)->max_compaction_lag_ms,
	    .delete_retention_ms = core_conf(p)->delete_retention_ms,
	    .table_bytes = (uint64_t)rk_max(conf->log_cleaner_dedupe_buffer_size, KEY_BYTES),
	    .table_full = conf->log_cleaner_io_buffer_load_factor,
	    .slice_bytes = (uint32_t)rk_limit(CLEANER_JOB_BYTES),
	    .high = p->high,
	    .replicated = p->replicas > 1,
	    .needed_from = core_needed_from(p),
	};
}

/* Whether to look: it has changed, or time may have changed what may be cleaned. */
static bool
worth_a_look(struct core_partition *p)
{
	const struct conf_topic *f = core_conf(p);

	if (core_broken(p) || p->uncleanable || p->move != NULL || (p->log == NULL && !p->found))
		return false;
	return p->log == NULL || st_log_end(p->log) != p->cleaned_seen || f->min_compaction_lag_ms > 0
	       || f->max_compaction_lag_ms != INT64_MAX;
}

static double
dirty_ratio(const struct st_dirty *d)
{
	rk_assert(d->dirty_bytes > 0);
	return (double)d->dirty_bytes / ((double)d->clean_bytes + (double)d->dirty_bytes);
}

static bool
due(const struct core_partition *p, const struct st_dirty *d, int64_t wall_ms)
{
	const struct conf_topic *f = core_conf(p);

	if (d->dirty_bytes == 0)
		return false;
	if (f->max_compaction_lag_ms != INT64_MAX && d->oldest_ms >= 0
	    && wall_ms - d->oldest_ms > f->max_compaction_lag_ms)
		return true;
	return dirty_ratio(d) > f->min_cleanable_dirty_ratio;
}

/* How dirty it is; false: it cannot be told, or expiry is paused. */
static bool
look(struct core_partition *p, int64_t date_ms, struct st_compact_rules *rules, struct st_dirty *d)
{
	struct st_log *log;
	int64_t stable = core_stable(p);

	rules_of(p, rules);
	return date_ms > 0 && !core_of(p)->configs_outdated && stable >= 0 && core_open(p, &log) == RK_OK && log != NULL
	       && st_compact_look(log, rules, rk_min(stable, p->high), date_ms, d) == RK_OK;
}

/* Narrows the result of look for a mirror topic. False: too little is left, until its configs are confirmed. */
static bool
permitted(struct core_partition *p, int64_t date_ms, struct st_compact_rules *rules, struct st_dirty *d)
{
	const struct core_observing *o = &core_of(p)->observers[CORE_OBSERVER_PERMITS];

	if (p->topic->mirror != NULL && p->topic->mirror->unconfirmed)
		return false;
	if (!core_read_only(p) || o->observer == NULL)
		return true;
	int64_t limit = o->observer->apply_permit(o->arg, p, rules);
	if (st_compact_look(p->log, rules, rk_min(limit, d->end), date_ms, d) == RK_OK && due(p, d, date_ms)) {
		rk_assert(d->end <= limit);
		return true;
	}
	o->observer->request_permit(o->arg, p);
	return false;
}

int64_t
core_mirror_renew_permit(struct core_partition *p, struct st_compact_rules *rules)
{
	const struct core_observing *o = &core_of(p)->observers[CORE_OBSERVER_PERMITS];
	struct st_log *log;

	if (!p->leads || !core_read_only(p) || !p->topic->rules.compact || o->observer == NULL
	    || core_open(p, &log) != RK_OK || log == NULL)
		return 0;
	int64_t limit = o->observer->apply_permit(o->arg, p, rules);
	if (limit < p->high || rules->min_lag_ms > 0) /* the permitted age rises with that of the permit */
		o->observer->request_permit(o->arg, p);
	return limit;
}

static void
consider(struct core_cleaner *k, struct core_partition *p)
{
	struct st_compact_rules rules;
	struct st_dirty d;
	int64_t date_ms = rk_expiry_date(core_of(p)->env);

	if (!look(p, date_ms, &rules, &d))
		return;
	if (!due(p, &d, date_ms))
		p->cleaned_seen = p->high; /* the rest of the log can become due without another append */
	else if (permitted(p, date_ms, &rules, &d) && (k->best == NULL || dirty_ratio(&d) > k->best_ratio)) {
		k->best = p;
		k->best_ratio = dirty_ratio(&d);
	}
}

/* Looks at some more logs; true: all have been looked at. */
static bool
sweep(struct core *c)
{
	struct core_cleaner *k = &c->cleaner;
	uint32_t seen = 0, examined = 0;

	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; t->rules.compact && i < t->partitions; i++) {
			if (t->partition[i] == NULL || seen++ < k->swept)
				continue;
			k->swept++;
			if (!worth_a_look(t->partition[i]))
				continue;
			k->any = true;
			consider(k, t->partition[i]);
			if (rk_limit_reached(CLEANER_CANDIDATES, ++examined))
				return false;
		}
	return true;
}

/* --- one round */
static bool
is_temporary(enum rk_err err)
{
	return err == RK_NO_SPACE || err == RK_NO_DESCRIPTOR || err == RK_REQUEST_TIMED_OUT;
}

static void
tell(struct core_partition *p, const struct st_compacted *t)
{
	if (t->err == RK_OK || t->err == RK_NOT_FOUND) {
		core_problems_close(core_of(p), CORE_UNCLEANABLE, p->topic->name, p->index);
		rk_say(RK_DEBUG,
		    "Compacted %s-%d up to offset %" PRId64 ": kept %" PRIu64 " of %" PRIu64 " records.",
		    p->topic->name.at, p->index, t->end, t->records_kept, t->records_read);
		return;
	}
	p->uncleanable = !is_temporary(t->err);
	core_problem_replica(p, CORE_UNCLEANABLE, t->err, "grows without limit, because its compaction has failed");
	if (!p->uncleanable) {
		rk_say(RK_WARN, "Compaction of %s-%d in %s failed: %s. Retrying after log.cleaner.backoff.ms.", p->topic->name.at,
		    p->index, st_dir_path(core_of(p)->dir[p->dir]),
		    t->err == RK_REQUEST_TIMED_OUT ? "the memory budget (queued.max.request.bytes) is exhausted, or the disk is slow"
		    : rk_err_text(t->err));
		return;
	}
	rk_say(RK_ERROR,
	    "%s-%d in %s cannot be compacted (%s). The partition is uncleanable, and keeps all its records until this node is "
	    "restarted. %s",
	    p->topic->name.at, p->index, st_dir_path(core_of(p)->dir[p->dir]), rk_err_name(t->err),
	    t->err == RK_NO_MEMORY ? "Raise log.cleaner.dedupe.buffer.size or log.cleaner.io.buffer.load.factor."
	    : t->err == RK_MESSAGE_TOO_LARGE ? "A batch exceeds 128 MiB after decompression, or needs more memory than "
		"queued.max.request.bytes allows. Raise that limit, or delete the records."
	    : t->err == RK_RECORD_LIST_TOO_LARGE ? "Recompression would grow a batch by more than 16 MiB, or a segment would "
		"exceed 2 GiB or 2^31 offsets. Lower the producers' batch size or segment.bytes, and copy the records to a new topic."
	    : t->err == RK_INVALID_RECORD ? "Raise the topic's max.decompressed.message.bytes: a record exceeds it."
	    : t->err == RK_CORRUPT_MESSAGE
		? "A record is corrupt. Check the disk; `rookery-dump-log --deep-iteration` shows the position."
		: "Check the disk and its free space.");
}

static void
end_round(struct core *c)
{
	struct core_cleaner *k = &c->cleaner;
	struct core_partition *p = k->at;
	struct st_compacted told = st_compact_end(k->round);

	rk_assert(!k->busy);
	rk_assert(p == NULL || core_of(p) == c);
	k->round = NULL;
	k->at = NULL;
	k->rounds++;
	k->took_ms = rk_now(c->env) - k->began_ms;
	k->recopied = told.read_bytes == 0 ? 0 : (double)told.written_bytes / (double)told.read_bytes;
	int64_t key_bytes = (int64_t)told.keys * KEY_BYTES; /* the table has a minimum size, which may exceed the config */
	k->buffer_used = (double)key_bytes / (double)rk_max(c->conf->log_cleaner_dedupe_buffer_size, rk_max(key_bytes, 1));
	if (p != NULL) {
		tell(p, &told);
		core_move_soon(p); /* a move waits for the end of the round */
	}
	if (told.err == RK_OK && p != NULL)
		core_dirs_tick(c); /* replaced segments wait to be deleted */
	int64_t pause_ms = is_temporary(told.err) ? rk_max(c->conf->log_cleaner_backoff_ms, 1) : 0;
	if (!c->stopping)
		rk_timer_set(c->timers, &k->timer, rk_after(rk_now(c->env), pause_ms)); /* is there another? */
}

/* The partition's log is gone, or was cut, under the round. */
void
core_cleaner_forget(struct core_partition *p)
{
	struct core_cleaner *k = &core_of(p)->cleaner;

	if (k->at == p)
		k->at = NULL;
	if (k->best == p)
		k->best = NULL;
}

bool
core_cleaner_pause(struct core_partition *p)
{
	struct core *c = core_of(p);

	rk_assert(p->move != NULL);
	if (c->cleaner.at == p && !c->cleaner.busy)
		end_round(c);
	return c->cleaner.at != p;
}

/* Bytes per second. */
static double
throttle(const struct core *c)
{
	const double unlimited = 1e18, rate = c->conf->log_cleaner_io_max_bytes_per_second;

	return rate > 0 && rate < unlimited ? rate : unlimited;
}

static int64_t
next_step_ms(const struct core_cleaner *k)
{
	return k->rest_ms < (double)(INT64_MAX / 2) ? (int64_t)k->rest_ms : INT64_MAX / 2;
}

static void
stepped(void *arg, enum rk_err err)
{
	struct core *c = arg;
	struct core_cleaner *k = &c->cleaner;

	(void)err; /* the end of the round tells */
	rk_assert(k->busy && k->round != NULL);
	k->busy = false;
	if (c->stopping) {
		rk_assert(c->stop_left > 0);
		end_round(c);
		core_stop_counted(c);
		return;
	}
	if (st_compact_over(k->round) || (k->at != NULL && k->at->move != NULL)) {
		end_round(c);
		return;
	}
	k->rest_ms += (double)(st_compact_moved(k->round) - k->charged) / k->rate * 1000;
	k->charged = st_compact_moved(k->round);
	if (next_step_ms(k) > rk_now(c->env))
		rk_timer_set(c->timers, &k->timer, next_step_ms(k));
	else
		next_step(c);
}

/* The bytes that the throttle has not covered yet are charged at the new rate. */
void
core_cleaner_configured(struct core *c)
{
	struct core_cleaner *k = &c->cleaner;
	double now = (double)rk_now(c->env), rate = throttle(c);

	core_cleaner_soon(c);
	if (k->round == NULL || rate == k->rate || c->stopping)
		return;
	k->rest_ms = k->rest_ms > now ? now + (k->rest_ms - now) * k->rate / rate : now;
	k->rate = rate;
	if (!k->busy)
		rk_timer_set(c->timers, &k->timer, next_step_ms(k));
}

static void
next_step(struct core *c)
{
	rk_assert(!c->cleaner.busy && c->cleaner.round != NULL);
	c->cleaner.busy = true;
	st_compact_step(c->cleaner.round, stepped, c);
}

static void
begin_round(struct core *c, struct core_partition *p)
{
	struct core_cleaner *k = &c->cleaner;
	struct st_compact_rules rules;
	struct st_dirty d;
	int64_t date_ms = rk_expiry_date(c->env);

	rk_assert(k->round == NULL && !k->busy);
	if (p->move != NULL || !p->topic->rules.compact || !look(p, date_ms, &rules, &d)
	    || !permitted(p, date_ms, &rules, &d))
		return;
	k->round = st_compact_begin(p->log, &rules, &d, date_ms);
	if (k->round == NULL) {
		struct st_compacted none = {.err = RK_NO_MEMORY};
		tell(p, &none);
		return;
	}
	rk_timer_stop(c->timers, &k->timer); /* the sweep may have armed it, and it must not fire during a step */
	k->at = p;
	k->began_ms = rk_now(c->env);
	k->delay_ms = d.oldest_ms < 0 ? 0 : rk_max(rk_max(date_ms - d.oldest_ms, 0) - rules.max_lag_ms, 0);
	k->rest_ms = (double)rk_now(c->env);
	k->rate = throttle(c);
	k->charged = 0;
	p->cleaned_seen = -1; /* what came meanwhile is looked at afterwards */
	if (st_compact_over(k->round))
		end_round(c);
	else
		next_step(c);
}

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, cleaner.timer);
	struct core_cleaner *k = &c->cleaner;

	rk_assert(c->magic == CORE_MAGIC && !k->busy);
	if (c->stopping)
		return;
	if (k->round != NULL) {
		if (st_compact_over(k->round)) /* its log went away meanwhile */
			end_round(c);
		else
			next_step(c);
		return;
	}
	if (!sweep(c)) {
		rk_timer_set(c->timers, timer, now_ms + LOOKS_MS);
		return;
	}
	struct core_partition *best = k->best;
	bool any = k->any;
	k->swept_ms = now_ms;
	k->chosen_ratio = best == NULL ? 0 : k->best_ratio;
	k->best = NULL;
	k->any = false;
	k->swept = 0;
	if (best != NULL)
		begin_round(c, best);
	if (k->round == NULL && any)
		rk_timer_set(c->timers, timer, rk_after(now_ms, rk_max(c->conf->log_cleaner_backoff_ms, 1)));
}

static void
before_rewind(void *arg, struct core_partition *p, int64_t offset)
{
	(void)arg;
	(void)offset;
	core_cleaner_forget(p);
}

void
core_cleaner_init(struct core *c)
{
	static const struct core_observer observer = { .before_rewind = before_rewind };

	core_observe(c, CORE_OBSERVER_CLEANER, &observer, NULL);
	c->cleaner = (struct core_cleaner){.timer = {.at_ms = INT64_MAX, .fire = fire, .work = RK_WORK_NODE},
	    .swept_ms = rk_now(c->env)};
}

bool
core_cleaner_stop(struct core *c)
{
	rk_timer_stop(c->timers, &c->cleaner.timer);
	if (c->cleaner.round != NULL && !c->cleaner.busy)
		end_round(c);
	return c->cleaner.busy;
}

void
core_cleaner_free(struct core *c)
{
	rk_timer_stop(c->timers, &c->cleaner.timer);
	if (c->cleaner.round != NULL)
		st_compact_free(c->cleaner.round);
	c->cleaner.round = NULL;
	rk_assert(c->cleaner.round == NULL);
}
