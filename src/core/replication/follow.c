/* follow.c - what a follower does with what its leader answers: see follow.h. */
#include "base/mem.h"
#include "src/core/events.h"
#include "protocol/gen/fetch.h"
#include "protocol/old_message.h"
#include "src/core/partition/cold.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow_in.h"
#include "src/core/dirs/promised.h"
#include "src/core/replication/rollback.h"
#include "src/core/replication/throttle.h"
#include "storage/log/retired.h"
#include "storage/log/order.h"
#include "storage/recovery/epochs_check.h"

enum { FIRST_PAUSE_MS = 20, TRIES_MAX = 16, CUTS_MS = 50 };

/* --- states */
static void
leave_state(struct core_follow *f)
{
	struct core_source *s = f->source;

	rk_list_del(&f->due);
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

/* The leader hears of a start that is on stable storage: whoever deleted the records waits for that. */
static void
want_kept(struct core_follow *f)
{
	struct st_log *log = f->partition->log;

	rk_assert(f->source != NULL);
	if (log == NULL || st_log_start_kept(log) == st_log_start(log) || f->keeps)
		return;
	st_log_keep_start(log);
	f->keeps = st_log_start_waits(log);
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
attach(struct core_follow *f, int32_t leader)
{
	struct core *c = core_of(f->partition);

	rk_assert(f->source == NULL && leader >= 0 && leader != c->node_id);
	f->source = core_source_get(c, leader, share_of(f->partition));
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

void
core_follow_take(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core_follow *f = p->follow;
	int32_t self = core_of(p)->node_id, leader = r->leader;

	rk_assert(!p->leads && p->set == NULL);
	if (f == NULL) {
		f = p->follow = rk_new(struct core_follow);
		f->partition = p;
		f->sync_to = -1;
		f->told_epoch = f->start_epoch = f->tail_epoch = f->checked_epoch = -1;
		rk_list_init(&f->all);
		rk_list_init(&f->due);
	}
	/* A mirror's leader begins an epoch if it inherits producers after it has restarted its log. */
	f->lacks_producers |= core_read_only(p) && f->told_epoch != p->leader_epoch;
	bool was_electable = f->electable;
	f->electable = core_among(r->isr.at, r->isr.len, self)
	    || core_among(r->eligible_leader_replicas.at, r->eligible_leader_replicas.len, self);
	if (f->electable && !was_electable)
		core_recopy_rejoined(p);
	if (p->tier != NULL)
		core_of(p)->tiering->followed(p, f->electable, -1);
	if (p->log != NULL) /* an epoch that this node began and never used is no epoch of its records */
		(void)!core_rewind(p, (struct core_rewind){ .kind = CORE_TRUNCATE, .offset = st_log_end(p->log) });
	if (f->source != NULL && f->source->broker == leader && f->source->share % core_of(p)->dirs == p->dir && !p->broken) {
		if (f->told_epoch != p->leader_epoch && f->state != CORE_ASKS) {
			f->tries = 0;
			core_follow_start(f);
		}
		return;
	}
	detach(f);
	f->lag = 0;
	if (leader >= 0 && !p->broken)
		attach(f, leader);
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
		attach(p->follow, s->broker);
	} else {
		pause_for(p->follow, 0);
	}
}

/* The disk has failed it: it is copied no further. */
static void
give_up(struct core_follow *f)
{
	rk_assert(f->partition->broken);
	detach(f);
}

void
core_follow_pause(struct core_follow *f, enum rk_err why)
{
	struct core *c = core_of(f->partition);
	int64_t ms = (int64_t)FIRST_PAUSE_MS << rk_min(f->tries, TRIES_MAX);

	if (f->partition->broken) {
		give_up(f);
		return;
	}
	if (f->tries == TRIES_MAX / 2)
		core_log_fetch_error(f->partition, f->source->broker, why);
	f->tries = (uint8_t)rk_min(f->tries + 1, TRIES_MAX);
	pause_for(f, rk_max(rk_min(ms, c->conf->replica_fetch_backoff_ms), FIRST_PAUSE_MS));
}

/* --- cutting back */
/* False: it failed, and the partition is paused. */
static bool
rewind_log(struct core_follow *f, enum core_rewind_kind kind, int64_t offset)
{
	rk_assert(!f->partition->leads);
	f->leader_stable = 0;
	enum rk_err err = core_rewind_tiered(f->partition, (struct core_rewind){ .kind = kind, .offset = offset });

	if (err == RK_NOT_AT_HAND)
		pause_for(f, 10 * FIRST_PAUSE_MS);
	else if (err != RK_OK)
		core_follow_pause(f, err);
	else if (kind != CORE_TRUNCATE)
		want_kept(f);
	return err == RK_OK;
}

/* Every cut waits for the disk; when they have taken long enough in this round of events, the rest has time. */
static bool
cut_enough(struct core *c)
{
	int64_t now = rk_now(c->env);

	if (c->cuts_ms < 0)
		c->cuts_ms = now;
	return now - c->cuts_ms > CUTS_MS;
}

static struct core_reconcile_decision
decide(const struct core_follow *f, struct core_reconcile_event e)
{
	struct core_partition *p = f->partition;
	struct core_replica_view r = { .log = core_log_view(p), .high = p->high, .electable = f->electable,
		.mirror = p->topic->mirror != NULL, .start_verified = f->start_epoch == p->leader_epoch,
		.tail_verified = f->tail_epoch == p->leader_epoch };

	r.epochless = r.log.start < r.log.end && st_log_local_start(p->log) == r.log.end && st_log_last_epoch(p->log) == -1;
	return core_reconcile(&r, &e);
}

/* False: the partition is paused, or asks for the leader's offsets. */
static bool
carry_out(struct core_follow *f, struct core_reconcile_decision d)
{
	bool done = true;

	switch (d.action) {
	case CORE_LOG_KEEP:
		break;
	case CORE_LOG_TRUNCATE:
		done = rewind_log(f, CORE_TRUNCATE, d.offset);
		break;
	case CORE_LOG_SKIP:
		done = rewind_log(f, CORE_SKIP_AHEAD, d.offset);
		break;
	case CORE_LOG_START_OVER:
		done = rewind_log(f, CORE_RESTART, d.offset);
		break;
	case CORE_LOG_ASK_END:
		ask(f);
		return false;
	case CORE_LOG_ASK_START:
		f->leader_end = d.offset;
		return false;
	case CORE_LOG_UNREADABLE:
		core_advance(f->partition);
		core_follow_pause(f, d.err);
		return false;
	}
	if (done && d.verifies_start)
		f->start_epoch = f->partition->leader_epoch;
	if (done && d.verifies_tail)
		f->tail_epoch = f->partition->leader_epoch;
	return done;
}

/* The fetch carried the last epoch of the checkpoint. If that was wrong, the leader's objection says nothing about the
 * records. One batch outweighs the checkpoint only if it is committed, or the checkpoint's epoch is impossible.
 * Otherwise a flipped bit could give a divergent batch the leader's epoch.
 * False: the partition is paused, or fetches again. */
static bool
fetched_with_right_epoch(struct core_follow *f)
{
	struct core_partition *p = f->partition;

	if (core_start(p) == core_end(p))
		return true;
	bool batch_wins = p->high >= core_end(p) || f->told_last_epoch > p->leader_epoch;
	enum rk_err err = st_log_confirm_epoch(p->log, core_end(p), 0, batch_wins ? p->leader_epoch : -1);
	if (err != RK_OK)
		return carry_out(f, (struct core_reconcile_decision){ .action = CORE_LOG_UNREADABLE, .err = err });
	if (core_require_log_epoch(p)) {
		core_follow_pause(f, RK_UNKNOWN_LEADER_EPOCH);
		return false;
	}
	if (st_log_last_epoch(p->log) == f->told_last_epoch)
		return true;
	core_source_name(f->source, f);
	return false;
}

/* A mirror's leader copies a compacted log again instead of truncating a marker, and waits for the electable replicas
 * only. Another replica may have missed that, and compacted earlier records because of those that it must drop. */
static bool
may_have_missed_restart(const struct core_follow *f, int64_t cut)
{
	struct core_partition *p = f->partition;
	bool marker = true;

	if (p->topic->mirror == NULL || !p->topic->rules.compact || f->electable || cut <= st_log_start(p->log)
	    || (!core_read_only(p) && st_log_last_epoch(p->log) >= p->topic->mirror->boundary_epoch))
		return false;
	return cut < p->high || (cut < p->opened_end && (st_log_may_have_marker(p->log, cut, &marker) != RK_OK || marker));
}

/* If the checkpoint mislabels the last batch that would stay, that batch has diverged too. But the batch may be the
 * damaged part, and committed, so an electable replica drops it only if a mirror's source has it. False: paused. */
static bool
settle_doubtful_batch(struct core_follow *f, int64_t *cut, int32_t max_epoch)
{
	struct core_partition *p = f->partition;
	struct core *c = core_of(p);
	int64_t base = st_log_before_doubtful_epoch(p->log, *cut, max_epoch);

	if (core_read_only(p) || !f->electable)
		*cut = base;
	if (*cut == base || base < p->high)
		return true;
	rk_say_limited(&c->epoch_lines, rk_now(c->env), RK_WARN, "%s-%d: leader-epoch-checkpoint disagrees with the batch "
	    "at offset %" PRId64 ". This replica waits until it is out of sync and not eligible, and then copies that batch "
	    "again. If it stays eligible, change the topic's min.insync.replicas; see doc/recovery.md.",
	    p->topic->name.at, p->index, base);
	core_follow_pause(f, RK_CORRUPT_MESSAGE);
	return false;
}

static bool
may_have_diverged(struct core_partition *p)
{
	const struct core_lineage *l = p->lineage;

	return p->high < core_end(p) || l->unclean_epoch > 0 || l->restore_epoch > 0 || l->truncation.epoch > 0;
}

/* An electable replica keeps a committed batch. False: paused. */
static bool
confirm_last_epoch(struct core_follow *f)
{
	struct core_partition *p = f->partition;
	int64_t end = core_end(p), cut = end;
	int32_t max_epoch = st_log_last_epoch(p->log) > p->leader_epoch ? p->leader_epoch : -1;
	enum rk_err err = st_log_confirm_epoch(p->log, end, 0, max_epoch);

	if (err != RK_OK)
		return carry_out(f, (struct core_reconcile_decision){ .action = CORE_LOG_UNREADABLE, .err = err });
	if (f->electable && p->high >= end)
		return true;
	if (!settle_doubtful_batch(f, &cut, p->leader_epoch))
		return false;
	if (cut == end)
		return true;
	return may_have_missed_restart(f, cut) ? rewind_log(f, CORE_RESTART, 0) : rewind_log(f, CORE_TRUNCATE, cut);
}

/* The leader sees no divergence if a wrong checkpoint names the epoch that its own log has there. The check opens
 * files, so a log whose records are all committed stays cold. */
bool
core_follow_checks_epoch(struct core_follow *f)
{
	struct core_partition *p = f->partition;

	if (f->checked_epoch == p->leader_epoch || core_start(p) == core_end(p))
		return false;
	bool needed = may_have_diverged(p);
	if (needed && core_is_cold(p) && cut_enough(core_of(p))) {
		pause_for(f, FIRST_PAUSE_MS);
		return true;
	}
	if (needed && !confirm_last_epoch(f))
		return true;
	f->checked_epoch = p->leader_epoch;
	return false;
}

static void
diverged(struct core_follow *f, const struct kp_fetch_res_responses_partitions *o)
{
	struct core_partition *p = f->partition;

	if (p->log == NULL)
		return;
	if (cut_enough(core_of(p))) {
		pause_for(f, FIRST_PAUSE_MS);
		return;
	}
	if (!fetched_with_right_epoch(f))
		return;
	int64_t end = st_log_end(p->log);
	int32_t last_epoch = st_log_last_epoch(p->log);
	struct core_reconcile_decision d = decide(f, (struct core_reconcile_event){ .kind = CORE_FETCH_DIVERGED,
	    .epoch = o->diverging_epoch.epoch, .offset = o->diverging_epoch.end_offset, .leader_start = o->log_start_offset });
	if (d.action == CORE_LOG_TRUNCATE && !settle_doubtful_batch(f, &d.offset, INT32_MAX))
		return;
	if (d.action == CORE_LOG_TRUNCATE && may_have_missed_restart(f, d.offset))
		d = (struct core_reconcile_decision){ .action = CORE_LOG_START_OVER, .offset = rk_max(o->log_start_offset, 0) };
	if (!carry_out(f, d))
		return;
	if (d.action == CORE_LOG_TRUNCATE && st_log_end(p->log) == end && st_log_last_epoch(p->log) == last_epoch)
		core_follow_pause(f, RK_UNKNOWN_SERVER_ERROR); /* the next fetch would get the same response */
	else
		core_source_name(f->source, f);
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

bool
core_follow_checks_start(struct core_follow *f)
{
	struct core_partition *p = f->partition;

	core_recopy_fetching(p);
	f->lacks_producers &= core_end(p) > 0 && core_start(p) == core_end(p);
	if (f->lacks_producers) {
		ask(f);
		return true;
	}
	return !carry_out(f, decide(f, (struct core_reconcile_event){ .kind = CORE_FETCH_DUE }));
}

void
core_follow_listed(struct core_follow *f, bool start, enum rk_err err, int64_t offset, struct rk_str producers)
{
	struct core_partition *p = f->partition;
	struct st_log *log;

	rk_assert(f->state == CORE_ASKS);
	if (err == RK_TOPIC_AUTHORIZATION_FAILED) { /* a Kafka leader requires Describe for ListOffsets, but not for Fetch */
		f->tail_epoch = p->leader_epoch;
		f->lacks_producers = false;
	}
	if (err == RK_OK)
		err = core_open(p, &log);
	if (err != RK_OK || f->told_epoch != p->leader_epoch || offset < 0) {
		core_follow_pause(f, err == RK_OK ? RK_FENCED_LEADER_EPOCH : err);
		return;
	}
	if (start && f->leader_end < 0)
		return; /* it came to ask only after the ends were */
	struct core_reconcile_decision d = decide(f,
	    (struct core_reconcile_event){ .kind = start ? CORE_LISTED_START : CORE_LISTED_END, .offset = offset });
	if ((d.action == CORE_LOG_SKIP || d.action == CORE_LOG_TRUNCATE || producers.len > 0) && cut_enough(core_of(p))) {
		pause_for(f, FIRST_PAUSE_MS);
		return;
	}
	if (!carry_out(f, d))
		return;
	if (p->log != NULL && (err = st_log_import_producers(p->log, producers)) != RK_OK) {
		f->lacks_producers = true;
		core_follow_pause(f, err);
		return;
	}
	f->lacks_producers &= !start;
	f->tries = 0;
	core_follow_start(f);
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

/* True: compaction may have passed this replica, so the first len bytes of the records must not be appended. */
static bool
was_passed(struct core_follow *f, const struct kp_fetch_res_responses_partitions *o, int32_t len)
{
	struct core_partition *p = f->partition;
	enum core_recopy_verdict verdict = core_recopy_judge(p, o->records.at, len, o->high_watermark);

	if (verdict == CORE_RECOPY_APPEND)
		return false;
	if (verdict == CORE_RECOPY_WAIT || cut_enough(core_of(p))) {
		pause_for(f, 10 * FIRST_PAUSE_MS);
	} else if (rewind_log(f, CORE_RECOPY, rk_max(o->log_start_offset, 0))) {
		core_recopy_restarted(p);
		core_source_name(f->source, f);
	}
	return true;
}

/* Copies the records; false: the follow has gone to another state, or its log was restarted. */
static bool
copy(struct core_follow *f, const struct kp_fetch_res_responses_partitions *o)
{
	struct core_partition *p = f->partition;
	const uint8_t *at = o->records.at;
	int32_t len = o->records.len;
	struct st_log *log;
	enum rk_err why;
	int32_t n = fit(p, at, len, &why);

	rk_assert(!p->leads);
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
	n = core_recopy_part(p, at, n);
	if (was_passed(f, o, n))
		return false;
	enum rk_err err = core_log_for_write(p, &log);
	int64_t before = err == RK_OK ? st_log_end(log) : 0;
	if (kp_batch_base(at) < before) /* its start is raised again by what else the leader says */
		err = core_rewind_to_batch(p, kp_batch_base(at));
	if (err == RK_OK)
		err = st_log_append_as_is(log, at, (uint32_t)n, rk_now(core_of(p)->env));
	if (err != RK_OK) {
		if (p->log != NULL)
			core_advance(p);
		core_follow_pause(f, err);
		return false;
	}
	rk_assert(st_log_end(log) > before);
	core_recopy_appended(p, o->high_watermark, o->cleaned_offset);
	core_count_followed(p, (uint64_t)n);
	core_dirty(p);
	want_stable(f);
	return true;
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
		if (fetched_with_right_epoch(f))
			(void)carry_out(f, decide(f, (struct core_reconcile_event){ .kind = CORE_FETCH_OUT_OF_RANGE }));
		return;
	}
	if (err == RK_OFFSET_MOVED_TO_TIERED_STORAGE && p->tier != NULL)
		core_of(p)->tiering->offset_moved(p);
	if (err != RK_OK) {
		core_follow_pause(f, err);
		return;
	}
	if (o->diverging_epoch.end_offset >= 0) {
		diverged(f, o);
		return;
	}
	int64_t end = core_end(p), start = core_start(p);
	struct core_reconcile_decision d = decide(f, (struct core_reconcile_event){ .kind = CORE_FETCH_SERVED,
	    .offset = o->records.len >= KP_BATCH_HEAD ? kp_batch_base(o->records.at) : -1,
	    .leader_start = o->log_start_offset });
	if (!carry_out(f, d))
		return;
	if (d.action != CORE_LOG_KEEP) {
		core_source_name(f->source, f);
		return;
	}
	if (o->records.len > 0 && !copy(f, o)) {
		if (f->source != NULL) /* on a full disk, this makes room for the next attempt */
			raise_start(f, o->log_start_offset);
		return;
	}
	f->tries = 0;
	if (core_end(p) >= o->high_watermark)
		f->leader_stable = o->last_stable_offset;
	core_raise_high(p, rk_min(o->high_watermark, core_end(p)));
	raise_start(f, o->log_start_offset);
	if (p->tier != NULL)
		core_of(p)->tiering->followed(p, f->electable, o->high_watermark);
	f->lag = rk_max(0, o->high_watermark - core_end(p));
	p->caught_up |= f->lag == 0;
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
	if (p->broken && f->source != NULL) {
		give_up(f);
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
	c->cuts_ms = -1;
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
		rk_list_del(&s->due);
	}
}

void
core_follow_free(struct core *c)
{
	while (!rk_list_empty(&c->sources))
		core_source_free(rk_of(c->sources.next, struct core_source, link));
}
