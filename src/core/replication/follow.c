/* follow.c - what a follower does with what its leader answers: see follow.h. */
#include "base/logging/rare.h"
#include "base/mem.h"
#include "src/core/events.h"
#include "protocol/gen/fetch.h"
#include "protocol/old_message.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow_in.h"
#include "src/core/dirs/promised.h"
#include "src/core/replication/racks.h"
#include "src/core/replication/throttle.h"
#include "storage/dir/pledge.h"
#include "storage/integrity/stale.h"
#include "storage/log/retired.h"
#include "storage/log/order.h"

enum { FIRST_PAUSE_MS = 20, TRIES_MAX = 16 };

struct core_deferred {
	struct core_event event;
	int32_t producers_len;
	char producers[];
};

static enum core_action handle(struct core_follow *, struct core_event);

/* --- states */
static void
leave_state(struct core_follow *f)
{
	struct core_source *s = f->source;

	rk_list_del(&f->due);
	rk_mem_put(f->deferred);
	f->deferred = NULL;
	rk_assert(f->state != CORE_FOLLOWS || s->following > 0);
	s->following -= f->state == CORE_FOLLOWS;
}

void
core_follow_start(struct core_follow *f)
{
	leave_state(f);
	f->state = CORE_FOLLOWS;
	f->source->following++;
	core_source_name(f->source, f);
	rk_assert(f->source->following <= f->source->count);
}

static void
pause_for(struct core_follow *f, int64_t ms)
{
	struct core *c = core_of(f->partition);

	rk_assert(ms >= 0 && f->source != NULL);
	leave_state(f);
	core_source_forget(f->source, f);
	f->state = CORE_PAUSED;
	f->resume_ms = rk_now(c->env) + ms;
	rk_list_add(&f->source->paused, &f->due);
	core_source_wake_at(f->source, f->resume_ms);
}

static void
ask(struct core_follow *f)
{
	rk_assert(f->source != NULL);
	leave_state(f);
	core_source_forget(f->source, f);
	f->state = CORE_ASKS;
	f->leader_end = -1;
	rk_list_add(&f->source->asking, &f->due);
	core_source_due(f->source);
}

/* To the state machine, this is a response that arrives late. A new leader epoch or another log discards it. */
static void
defer(struct core_follow *f, struct core_event e, struct rk_str producers)
{
	struct core_source *s = f->source;
	int32_t len = rk_max(producers.len, 0);

	leave_state(f);
	core_source_forget(s, f);
	f->state = CORE_DEFERRED;
	f->deferred = rk_mem_get(sizeof *f->deferred + (size_t)len);
	*f->deferred = (struct core_deferred){ e, len };
	if (len > 0)
		memcpy(f->deferred->producers, producers.at, (size_t)len);
	rk_list_add(&s->deferred, &f->due);
	rk_timer_set(s->core->timers, &s->job, rk_now(s->core->env));
}

/* Out of its source, or from source to source. */
static void
detach(struct core_follow *f)
{
	struct core_source *s = f->source;

	if (s == NULL)
		return;
	leave_state(f);
	core_source_forget(s, f);
	rk_assert(s->syncing >= (uint32_t)(f->sync_to >= 0) + f->keeps);
	s->syncing -= (uint32_t)(f->sync_to >= 0) + f->keeps;
	f->sync_to = -1;
	f->keeps = false;
	rk_list_del(&f->all);
	s->count--;
	rk_assert(s->following <= s->count);
	f->source = NULL;
	core_source_due(s);
}

static void
want_stable(struct core_follow *f)
{
	struct core_partition *p = f->partition;

	rk_assert(p->log != NULL && f->source != NULL);
	if (core_may_cache(p)) {
		core_want_sync(p);
		return;
	}
	p->unsynced = true;
	core_touch(p);
	if (f->sync_to < 0)
		f->source->syncing++;
	f->sync_to = st_log_end(p->log);
}

/* The leader hears of a start that is on stable storage: whoever deleted the records waits for that. The source does
 * not wait while deferred partitions follow, because each of them could extend the wait. */
static void
want_kept(struct core_follow *f)
{
	struct st_log *log = f->partition->log;

	rk_assert(f->source != NULL);
	if (log == NULL || st_log_start_kept(log) == st_log_start(log) || f->keeps)
		return;
	st_log_keep_start(log);
	f->keeps = st_log_start_waits(log) && rk_list_empty(&f->source->deferred);
	f->source->syncing += f->keeps;
}

/* A source waits for the disk between fetches, so each log directory has its own. */
static uint32_t
share_of(const struct core_partition *p)
{
	const struct core *c = core_of(p);
	uint32_t shares = (uint32_t)rk_max(1, c->conf->num_replica_fetchers);

	return (uint32_t)(rk_hash(p->topic->id.id, 16, (uint64_t)p->index) % shares) * c->dirs + p->dir;
}

static void
attach(struct core_follow *f, struct core_source *s)
{
	rk_assert(f->source == NULL);
	f->source = s;
	f->copied_high = 0;
	s->awaited_ms = rk_max(s->count > 0 ? s->awaited_ms : 0, f->awaited_ms);
	rk_list_add(&f->source->all, &f->all);
	f->source->count++;
	f->state = CORE_FOLLOWS;
	f->source->following++;
	f->tries = 0;
	/* What this node wrote as the leader, or copied from another, is told to nobody before it is on the disk. */
	struct st_log *log = f->partition->log;
	if (log != NULL && st_log_stable(log) < st_log_end(log))
		want_stable(f);
	want_kept(f);
	core_source_name(f->source, f);
}

/* One that has caught up stays at home, although it may be a little behind again: its leader is about to add it. */
static void
choose_source(struct core_follow *f)
{
	bool copies = f->lag > 0 && !f->caught_up && !f->electable && !core_isr_insufficient(f->partition);
	struct core_source *home = f->source->home;

	if (copies == (f->source != home) || f->state != CORE_FOLLOWS)
		return;
	if (copies && f->partition->opened_end > 0) /* an earlier process may have been in sync until this one started */
		f->awaited_ms = rk_max(f->awaited_ms, rk_after(home->core->started_ms, home->core->conf->replica_lag_time_max_ms));
	if (!copies)
		RK_RARE("follow: a replica returns from the copier");
	detach(f);
	attach(f, copies ? core_source_copier(home) : home);
}

void
core_follow_take(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core_follow *f = p->follow;
	int32_t self = core_of(p)->node_id;
	int64_t lag_max_ms = core_of(p)->conf->replica_lag_time_max_ms;

	rk_assert(!p->leads && p->set == NULL);
	if (f == NULL) {
		f = p->follow = rk_new(struct core_follow);
		f->partition = p;
		f->sync_to = -1;
		f->told_epoch = -1;
		f->status = (struct core_following){ .start_epoch = -1, .tail_epoch = -1 };
		rk_list_init(&f->all);
		rk_list_init(&f->due);
	}
	bool was_electable = f->electable;
	f->in_elr = core_among(r->eligible_leader_replicas.at, r->eligible_leader_replicas.len, self);
	f->electable = f->in_elr || core_among(r->isr.at, r->isr.len, self);
	if (was_electable && !f->electable)
		f->awaited_ms = rk_after(rk_now(core_of(p)->env), lag_max_ms);
	f->caught_up &= f->told_epoch == p->leader_epoch && (f->electable || !was_electable);
	(void)handle(f, (struct core_event){ .kind = CORE_ON_FOLLOW, .fresh = f->told_epoch != p->leader_epoch,
	    .rejoins = f->electable && !was_electable });
	if (p->tier != NULL)
		core_of(p)->tiering->followed(p, f->electable, -1);
	if (p->log != NULL) /* an epoch that this node began and never used is no epoch of its records */
		(void)!core_rewind(p, (struct core_rewind){ .kind = CORE_TRUNCATE, .offset = st_log_end(p->log) });
	int32_t leader = core_is_abandoned(r, self) ? -1 : r->leader;
	if (f->source != NULL && f->source->broker == leader && f->source->share % core_of(p)->dirs == p->dir
	    && !core_broken(p)) {
		if (f->told_epoch != p->leader_epoch && f->state != CORE_ASKS) {
			f->tries = 0;
			core_follow_start(f);
		}
		if (f->source->home != f->source)
			choose_source(f);
		return;
	}
	detach(f);
	f->lag = 0;
	if (leader >= 0 && !core_broken(p))
		attach(f, core_source_get(core_of(p), leader, share_of(p)));
}

void
core_follow_drop(struct core_partition *p)
{
	struct core_follow *f = p->follow;

	if (f == NULL)
		return;
	detach(f);
	p->follow = NULL;
	rk_mem_put(f);
}

void
core_follow_reset(struct core_partition *p)
{
	const struct core_source *s = p->follow == NULL ? NULL : p->follow->source;

	if (s == NULL)
		return;
	if (s->share % core_of(p)->dirs != p->dir) {
		detach(p->follow);
		attach(p->follow, core_source_get(core_of(p), s->broker, share_of(p)));
	} else {
		pause_for(p->follow, 0);
	}
}

void
core_follow_pause(struct core_follow *f, enum rk_err why)
{
	struct core *c = core_of(f->partition);
	int64_t ms = (int64_t)FIRST_PAUSE_MS << rk_min(f->tries, TRIES_MAX);

	if (core_broken(f->partition)) {
		detach(f);
		return;
	}
	if (f->tries == TRIES_MAX / 2)
		core_log_fetch_error(f->partition, f->source->broker, why);
	f->tries = (uint8_t)rk_min(f->tries + 1, TRIES_MAX);
	pause_for(f, rk_max(rk_min(ms, c->conf->replica_fetch_backoff_ms), FIRST_PAUSE_MS));
}

/* --- carrying out the decisions of replica/step.c */
static void
release_former_log(struct core_partition *p)
{
	uint32_t deleted = st_stale_release(p->log);

	if (deleted > 0)
		rk_say(RK_INFO, "%s-%d is in sync again. Deleted the %" PRIu32 " saved segment(s) of its former log.",
		    p->topic->name.at, p->index, deleted);
}

/* Applies the event and carries the decision out. Returns CORE_PROCEED, CORE_REWIND after one that has succeeded, or
 * another action if the partition is paused, is deferred or has a request to send. */
static enum core_action
handle(struct core_follow *f, struct core_event e)
{
	struct core_partition *p = f->partition;
	struct core_decision d = core_apply(p, &e);

	switch (d.action) {
	case CORE_REWIND:
		if (f->state != CORE_DEFERRED) {
			defer(f, e, RK_STR_NULL);
			return CORE_WAIT;
		}
		if (d.reports_loss)
			st_pledge_break(core_of(p)->dir[p->dir], "an eligible replica lacks records of its leader");
		f->leader_stable = 0;
		f->caught_up = false;
		if ((d.err = core_rewind_tiered(p, d.rewind)) == RK_OK && d.rewind.kind != CORE_TRUNCATE)
			want_kept(f);
		d.wait_ms = d.err == RK_NOT_AT_HAND ? 10 * FIRST_PAUSE_MS : 0;
		break;
	case CORE_APPEND_AT_BATCH: /* its start is raised again by what else the leader says */
		d.err = core_rewind_to_batch(p, d.offset);
		d.action = CORE_PROCEED;
		break;
	case CORE_APPEND_SLOWLY:
		rk_say(RK_WARN, "%s-%d: copying the log takes longer than delete.retention.ms. If the leader (broker %d) runs Apache "
		    "Kafka or an earlier release, this replica can miss tombstones and transaction markers. In that case raise the "
		    "config, then remove this replica and add it again.", p->topic->name.at, p->index, p->leader);
		return CORE_PROCEED;
	case CORE_RELEASE_FORMER:
		release_former_log(p);
		break;
	case CORE_FETCH_AGAIN:
		core_follow_start(f);
		break;
	case CORE_ASK_END:
		ask(f);
		break;
	case CORE_ASK_START:
		f->leader_end = d.offset;
		break;
	default:
		break;
	}
	if (d.wait_ms > 0) {
		pause_for(f, d.wait_ms);
	} else if (d.err != RK_OK) {
		core_advance(p);
		core_follow_pause(f, d.err);
	}
	return d.wait_ms > 0 || d.err != RK_OK ? CORE_WAIT : d.action;
}

bool
core_follow_may_fetch(struct core_follow *f)
{
	return handle(f, (struct core_event){ .kind = CORE_ON_FETCH_DUE }) == CORE_PROCEED;
}

void
core_follow_take_deferred(struct core_follow *f)
{
	struct core_partition *p = f->partition;
	struct core_deferred *d = f->deferred;
	int64_t end = core_end(p);
	int32_t last_epoch = p->log == NULL ? -1 : st_log_checked_epoch(p->log);

	rk_assert(f->state == CORE_DEFERRED && f->told_epoch == p->leader_epoch);
	rk_list_del(&f->due);
	f->deferred = NULL;
	enum core_action action = handle(f, d->event);
	if (d->event.kind == CORE_ON_DIVERGED && action == CORE_REWIND) {
		if (core_end(p) == end && st_log_last_epoch(p->log) == last_epoch)
			core_follow_pause(f, RK_UNKNOWN_SERVER_ERROR); /* the next fetch would get the same response */
	} else if (action == CORE_PROCEED || action == CORE_REWIND) {
		struct rk_str producers = { d->producers, d->producers_len };
		enum rk_err err = p->log == NULL ? RK_OK : st_log_import_producers(p->log, producers);
		if (d->event.kind != CORE_ON_LISTED_START
		    || handle(f, (struct core_event){ .kind = CORE_ON_PRODUCERS, .err = err }) == CORE_PROCEED)
			f->tries = 0;
	}
	if (f->source != NULL && f->state == CORE_DEFERRED)
		core_follow_start(f);
	rk_mem_put(d);
}

static void
take_objection(struct core_follow *f, enum core_event_kind kind, const struct kp_fetch_res_responses_partitions *o)
{
	struct core_event e = { .kind = kind, .sent_epoch = f->told_last_epoch, .epoch = o->diverging_epoch.epoch,
		.offset = o->diverging_epoch.end_offset, .leader_start = o->log_start_offset };

	if (kind == CORE_ON_DIVERGED) /* even the decision may have to load the log */
		defer(f, e, RK_STR_NULL);
	else
		(void)handle(f, e);
}

static void
raise_start(struct core_follow *f, int64_t start)
{
	struct core_partition *p = f->partition;

	rk_assert(!p->leads);
	if (p->log == NULL || start <= st_log_start_kept(p->log))
		return;
	/* After a crash the segments may be gone, and the start not noted. */
	if (start <= st_log_start(p->log)
	    || core_raise_start(p, start, p->topic->rules.uploads ? CORE_KEEP_SEGMENTS : CORE_DELETE_SEGMENTS))
		want_kept(f);
}

void
core_follow_listed(struct core_follow *f, bool start, enum rk_err err, int64_t offset, struct rk_str producers)
{
	struct core_partition *p = f->partition;
	struct st_log *log;

	rk_assert(f->state == CORE_ASKS);
	if (err == RK_TOPIC_AUTHORIZATION_FAILED) {
		(void)handle(f, (struct core_event){ .kind = CORE_ON_LISTED_END, .err = err });
		return;
	}
	if (err == RK_OK)
		err = core_open(p, &log);
	if (err != RK_OK || f->told_epoch != p->leader_epoch || offset < 0) {
		core_follow_pause(f, err == RK_OK ? RK_FENCED_LEADER_EPOCH : err);
		return;
	}
	if (!start)
		(void)handle(f, (struct core_event){ .kind = CORE_ON_LISTED_END, .offset = offset });
	else if (f->leader_end >= 0) /* otherwise it came to ask only after the ends were */
		defer(f, (struct core_event){ .kind = CORE_ON_LISTED_START, .offset = offset }, producers);
}

/* --- appending */
/* Checks the base offset and epoch of a batch against its neighbours in the response; left bytes begin with it. The
 * last batch has no successor. If it needs one, it is fetched again (RK_TRUNCATED), and then comes first: the leader
 * checks the first batch against its own log. */
static enum rk_err
check_order(const struct st_order *order, const uint8_t *batch, int32_t left, bool first)
{
	if (st_order_continues(order, batch))
		return RK_OK;
	const uint8_t *after = left - kp_batch_bytes(batch) >= KP_BATCH_HEAD ? batch + kp_batch_bytes(batch) : NULL;
	if (st_order_check(order, batch, after) != ST_SOUND)
		return RK_CORRUPT_MESSAGE;
	return after != NULL || first ? RK_OK : RK_TRUNCATED;
}

/* How many bytes of whole, sound batches stand at the beginning, none of an epoch that we do not know yet. An empty log
 * begins where the leader's does, and that may be inside a batch. */
static int32_t
fit(const struct core_partition *p, const uint8_t *at, int32_t len, enum rk_err *why)
{
	int32_t n = 0;
	int64_t next = p->log == NULL ? 0 : st_log_end(p->log);
	bool empty = p->log == NULL || st_log_start(p->log) == next;
	struct st_order order = { .next = next, .end = INT64_MAX, .epoch = empty ? -1 : st_log_last_epoch(p->log),
		.end_epoch = -1 };

	*why = RK_OK;
	while (len - n >= KP_BATCH_HEAD) {
		const uint8_t *b = at + n;
		enum rk_err err = kp_batch_check(b, (size_t)(len - n));
		if (err == RK_OK && empty && n == 0 && kp_batch_base(b) >= 0 && kp_batch_last(b) >= next)
			order.next = rk_min(next, kp_batch_base(b));
		if (err == RK_OK)
			err = check_order(&order, b, len - n, n == 0);
		if (err == RK_TRUNCATED)
			break;
		if (err == RK_OK && kp_batch_epoch(b) > p->leader_epoch)
			err = RK_UNKNOWN_LEADER_EPOCH;
		if (err != RK_OK) {
			*why = err;
			break;
		}
		st_order_advance(&order, b);
		n += (int32_t)kp_batch_bytes(b);
	}
	rk_assert(n <= len);
	if (n < len && kp_old_message(at + n, (uint32_t)(len - n)))
		*why = RK_UNSUPPORTED_FOR_MESSAGE_FORMAT;
	return n;
}

/* The start of the log's oldest open transaction that has no marker among the batches. */
static int64_t
oldest_unended(struct core_partition *p, const uint8_t *batches, int32_t len)
{
	const struct st_producers *all = st_log_producers(p->log);
	int64_t oldest = INT64_MAX;

	if (all == NULL || st_producers_first_open(all) < 0)
		return all == NULL ? -1 : oldest;
	for (const struct st_producer *s = st_producers_walk(all, NULL); s != NULL; s = st_producers_walk(all, s)) {
		bool unended = s->txn_first >= 0;
		for (const uint8_t *b = batches; unended && b < batches + len; b += kp_batch_bytes(b))
			unended = (kp_batch_attr(b) & KP_ATTR_CONTROL) == 0 || kp_batch_count(b) == 0 || kp_batch_producer(b) != s->id;
		if (unended)
			oldest = rk_min(oldest, s->txn_first);
	}
	return oldest;
}

/* Describes sound batches. Those below a copy's safe_end are taken alone, which lowers *len, so that they do not share
 * the verdict on later ones. */
static struct core_batches
describe(struct core_follow *f, const uint8_t *batches, int32_t *len)
{
	struct core_batches d = { .any = *len > 0, .newest_ms = -1, .horizon_ms = INT64_MAX };
	int64_t next = core_end(f->partition), safe_end = f->status.copy.safe_end;
	const uint8_t *b = batches;

	for (; b < batches + *len; next = kp_batch_last(b) + 1, b += kp_batch_bytes(b)) {
		bool thinned = kp_batch_count(b) <= kp_batch_last_delta(b);
		if (b > batches && next <= safe_end && kp_batch_last(b) >= safe_end)
			break;
		if (thinned || kp_batch_base(b) > next) {
			d.gap = d.gap_end == 0 ? next : d.gap;
			d.gap_end = thinned ? kp_batch_last(b) + 1 : kp_batch_base(b);
		}
		if ((kp_batch_attr(b) & KP_ATTR_HORIZON) != 0)
			d.horizon_ms = rk_min(d.horizon_ms, kp_batch_base_ms(b));
		d.newest_ms = rk_max(d.newest_ms, kp_batch_max_ms(b));
	}
	*len = (int32_t)(b - batches);
	if (d.gap_end > 0 && f->partition->log != NULL)
		d.unended = oldest_unended(f->partition, batches, *len);
	return d;
}

/* Copies the records; false: the follow has gone to another state. */
static bool
copy(struct core_follow *f, const struct kp_fetch_res_responses_partitions *o)
{
	struct core_partition *p = f->partition;
	const uint8_t *at = o->records.at;
	int32_t len = o->records.len;
	struct st_log *log;
	enum rk_err why = RK_OK;
	int32_t n = len > 0 ? fit(p, at, len, &why) : 0;
	enum core_action action = handle(f, (struct core_event){ .kind = CORE_ON_SERVED, .high = o->high_watermark,
	    .offset = len >= KP_BATCH_HEAD ? kp_batch_base(at) : -1, .leader_start = o->log_start_offset,
	    .batches = describe(f, at, &n) });

	if (action != CORE_PROCEED)
		return false;
	if (why == RK_CORRUPT_MESSAGE)
		rk_say_limited(&core_of(p)->odd_copies, rk_now(core_of(p)->env), RK_WARN,
		    "%s-%d: the leader (broker %d) sent a corrupt batch after offset %" PRId64 ". The batch was not appended and is "
		    "fetched again. Check that broker's disk and memory.", p->topic->name.at, p->index, p->leader, core_end(p));
	if (why == RK_UNSUPPORTED_FOR_MESSAGE_FORMAT)
		rk_say_limited(&core_of(p)->odd_copies, rk_now(core_of(p)->env), RK_ERROR,
		    "%s-%d: broker %d sends messages in a format from before Kafka 0.11 after offset %" PRId64 ", which rookery "
		    "cannot store. This replica stays out of sync. Keep the partition on Apache Kafka brokers until those messages "
		    "are converted or deleted (doc/reference/migration.md).",
		    p->topic->name.at, p->index, p->leader, core_end(p));
	if (n == 0) {
		if (len > 0)
			core_follow_pause(f, why == RK_OK ? RK_CORRUPT_MESSAGE : why);
		return len <= 0;
	}
	enum rk_err err = core_log_for_write(p, &log);
	int64_t before = err == RK_OK ? st_log_end(log) : 0;
	if (err == RK_OK)
		err = st_log_append_as_is(log, at, (uint32_t)n, rk_now(core_of(p)->env));
	if (err != RK_OK) {
		if (p->log != NULL)
			core_advance(p);
		core_follow_pause(f, err);
		return false;
	}
	rk_assert(st_log_end(log) > before);
	core_count_followed(p, (uint64_t)n);
	core_dirty(p);
	want_stable(f);
	return true;
}

/* The leader's growth is known only in offsets, so its records are taken to be as large as those of this step. */
static void
charge_step(struct core_follow *f, const struct kp_fetch_res_responses_partitions *o, int64_t offsets)
{
	struct core_source *s = f->source;
	int64_t grown = f->copied_high > 0 ? o->high_watermark - f->copied_high : 0;
	int64_t now_ms = rk_now(s->core->env), gained = core_pace_gained(o->records.len, offsets, grown);

	f->copied_high = o->high_watermark;
	if (now_ms < s->awaited_ms)
		return;
	core_pace_charge(core_pace_of(f->partition), &s->steps, now_ms, o->records.len, gained);
	core_source_wake_at(s, s->steps.resume_ms);
}

void
core_follow_answer(struct core_follow *f, const struct kp_fetch_res_responses_partitions *o)
{
	struct core_partition *p = f->partition;
	struct st_log *log;
	enum rk_err err = rk_err_of_wire(o->error_code);

	rk_assert(f->source != NULL && !p->leads);
	/* What was asked in another epoch or another session is not for now. */
	if (f->state != CORE_FOLLOWS || !f->in_session || f->told_epoch != p->leader_epoch)
		return;
	if (err == RK_OK)
		err = core_open(p, &log);
	if (err == RK_OFFSET_OUT_OF_RANGE) {
		take_objection(f, CORE_ON_OUT_OF_RANGE, o);
		return;
	}
	if (err == RK_OFFSET_MOVED_TO_TIERED_STORAGE && p->tier != NULL)
		core_of(p)->tiering->offset_moved(p);
	if (err != RK_OK) {
		core_follow_pause(f, err);
		return;
	}
	if (o->diverging_epoch.end_offset >= 0) {
		if (p->log != NULL)
			take_objection(f, CORE_ON_DIVERGED, o);
		return;
	}
	int64_t end = core_end(p), start = core_start(p);
	if (!copy(f, o)) {
		bool continues = o->records.len < KP_BATCH_HEAD || kp_batch_base(o->records.at) >= end;
		if (f->source != NULL && continues) /* on a full disk, this makes room for the next attempt */
			raise_start(f, o->log_start_offset);
		return;
	}
	(void)handle(f, (struct core_event){ .kind = CORE_ON_PROGRESS, .offset = end, .high = o->high_watermark,
	    .cleaned = o->cleaned_offset });
	f->tries = 0;
	if (core_end(p) >= o->high_watermark)
		f->leader_stable = o->last_stable_offset;
	core_raise_high(p, rk_min(o->high_watermark, core_end(p)));
	raise_start(f, o->log_start_offset);
	if (p->tier != NULL)
		core_of(p)->tiering->followed(p, f->electable, o->high_watermark);
	f->lag = rk_max(0, o->high_watermark - core_end(p));
	f->caught_up |= f->lag == 0;
	if (f->source->home != f->source && o->records.len > 0 && core_end(p) > end)
		charge_step(f, o, core_end(p) - end);
	choose_source(f);
	if (core_throttled_follower(p, f->lag == 0))
		pause_for(f, core_throttle_ms(core_of(p)));
	else if (core_end(p) != end || core_start(p) != start || f->keeps)
		core_source_name(f->source, f);
	else /* a checkpoint written for another log may have made the start durable since the request */
		core_follow_kept(p);
}

void
core_follow_stable(struct core_partition *p)
{
	struct core_follow *f = p->follow;

	rk_assert(f != NULL && p->log != NULL);
	if (core_broken(p) && f->source != NULL) {
		detach(f);
		return;
	}
	if (!f->keeps)
		core_follow_kept(p);
	bool stable = f->sync_to >= 0 && st_log_stable(p->log) >= rk_min(f->sync_to, st_log_end(p->log));
	bool kept = f->keeps && !st_log_start_waits(p->log); /* or there is no room: core_follow_kept, one day */
	if (!stable && !kept)
		return;
	rk_assert(f->source != NULL && f->source->syncing >= (uint32_t)stable + kept);
	f->sync_to = stable ? -1 : f->sync_to;
	f->keeps = f->keeps && !kept;
	f->source->syncing -= (uint32_t)stable + kept;
	if (f->source->syncing == 0)
		core_source_due(f->source);
}

void
core_follow_kept(struct core_partition *p)
{
	struct core_follow *f = p->follow;

	rk_assert(f != NULL && !p->leads);
	if (p->log != NULL && f->source != NULL && f->state == CORE_FOLLOWS && f->told_start < st_log_start_kept(p->log))
		core_source_name(f->source, f);
}

/* --- the core's */
void
core_follow_listen(struct core *c, void (*due)(void *arg, struct core_source *), void *arg)
{
	rk_assert(c->magic == CORE_MAGIC);
	c->source_due = due;
	c->source_due_arg = arg;
}

void
core_follow_flush(struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	while (!rk_list_empty(&c->sources_due)) {
		struct core_source *s = rk_of(c->sources_due.next, struct core_source, due);
		rk_list_del(&s->due);
		if (c->source_due != NULL)
			c->source_due(c->source_due_arg, s);
	}
}

void
core_follow_stop(struct core *c)
{
	for (struct core_source *s = core_sources_walk(c, NULL); s != NULL; s = core_sources_walk(c, s)) {
		rk_timer_stop(c->timers, &s->timer);
		rk_timer_stop(c->timers, &s->job);
		rk_list_del(&s->due);
	}
}

void
core_follow_free(struct core *c)
{
	while (!rk_list_empty(&c->sources))
		core_source_free(rk_of(c->sources.next, struct core_source, link));
}
