/* append.c - the leader's append: may it be, is it fit, was it there before, and then one write. */
#include "src/core/partition/early.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/feed.h"
#include "src/core/inside.h"
#include "src/core/replication/racks.h"
#include "src/core/replication/epoch_jump.h"
#include "src/core/replication/mirror.h"
#include "src/core/partition/mark.h"
#include "src/core/partition/missed.h"
#include "src/core/dirs/promised.h"
#include "src/core/replication/replica.h"
#include "src/core/replication/rollback.h"
#include "storage/log/retired.h"

static enum rk_err
may_append(const struct core_partition *p, const struct core_append *a)
{
	rk_assert(a->acks >= -1 && a->acks <= 1);
	if (!a->own && !a->admin && p->topic->internal)
		return RK_INVALID_TOPIC_EXCEPTION;
	if (core_check_leader(p, -1) != RK_OK)
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (core_broken(p) || core_of(p)->stopping)
		return core_broken(p) ? RK_KAFKA_STORAGE_ERROR : RK_NOT_LEADER_OR_FOLLOWER;
	/* Markers still end the transactions of a topic that has moved to another cluster. */
	if (core_read_only(p) || (core_conf(p)->mirror_read_only && !a->own))
		return RK_POLICY_VIOLATION;
	if (a->acks == -1 && core_isr_insufficient(p))
		return RK_NOT_ENOUGH_REPLICAS;
	return RK_OK;
}

/* Kafka gives the log start with every answer but these. */
static bool
says_log_start(enum rk_err err)
{
	switch (err) {
	case RK_UNKNOWN_TOPIC_OR_PARTITION:
	case RK_NOT_LEADER_OR_FOLLOWER:
	case RK_MESSAGE_TOO_LARGE:
	case RK_RECORD_LIST_TOO_LARGE:
	case RK_CORRUPT_MESSAGE:
	case RK_KAFKA_STORAGE_ERROR:
	case RK_NO_SPACE:
	case RK_INVALID_TOPIC_EXCEPTION:
		return false;
	default:
		return true;
	}
}

/* What the producer's past says of the batch. RK_DUPLICATE_SEQUENCE_NUMBER: it is there already, at *base. */
static enum rk_err
judge_producer(struct core_partition *p, struct st_log *log, const struct core_append *a, int64_t *base, int64_t *ms)
{
	int16_t attr = kp_batch_attr(a->at);

	rk_assert(log == p->log);
	if (kp_batch_producer(a->at) < 0)
		return RK_OK;
	enum rk_err retired = a->own || !kp_history_promoted(0, p->leader_epoch) ? RK_OK
	    : st_log_check_retired(log, a->at, base, ms);
	if (retired != RK_OK)
		return retired;
	enum rk_err err = st_producers_check(st_log_producers(log), a->at, base, ms), why;
	if (a->own || (attr & KP_ATTR_TXN) == 0 || (err == RK_DUPLICATE_SEQUENCE_NUMBER && *base >= 0)
	    || err == RK_KAFKA_STORAGE_ERROR)
		return err;
	struct core_intent x = core_intent(a->at, a->adds);
	why = core_verified(p, &x, a->guard);
	return why == RK_INVALID_TXN_STATE || err == RK_OK ? why : err;
}

/* A batch that is sent behind a missing one is to come again, after it.
 *
 * When another node led a moment ago, the missing one was refused or lost by it, or refused here before this node knew
 * that it leads. Told that its sequence is broken, some clients begin a new producer epoch and send again what is there
 * already (librdkafka's issue 4953). Of a producer that is not known here, no sequence would be found broken at all.
 *
 * Such a producer was either forgotten, or its first batch is still on its way to a former leader, for any length of
 * time. Only the client knows which. Java's is the one that sends to two leaders at once, and after
 * OUT_OF_ORDER_SEQUENCE_NUMBER it waits for that batch or starts a new epoch. For librdkafka, the error would be
 * fatal. */
static enum rk_err
too_early(const struct core_partition *p, const struct core_append *a, enum rk_err err, bool new_producer)
{
	struct core *c = core_of(p);
	bool midway = new_producer && !a->own && kp_batch_sequence(a->at) > 0;

	if (!midway && err != RK_OUT_OF_ORDER_SEQUENCE_NUMBER)
		return err;
	if (midway && a->restarts && p->leader_epoch > 0 && (kp_batch_attr(a->at) & KP_ATTR_TXN) == 0)
		err = RK_OUT_OF_ORDER_SEQUENCE_NUMBER;
	bool taken_over = p->set != NULL && rk_now(c->env) < p->set->patient_ms;
	return taken_over || core_behind_missed(c, a, midway) ? RK_NOT_LEADER_OR_FOLLOWER : err;
}

bool
core_exceeds_producers(struct core_partition *p, int64_t producer_id, int64_t max)
{
	struct st_producers *known = max <= 0 || producer_id < 0 || p->log == NULL ? NULL : st_log_producers(p->log);

	return known != NULL && st_producers_count(known) >= max && st_producers_get(known, producer_id) == NULL;
}

bool
core_admit_producer(struct core_partition *p, int64_t producer_id, bool running)
{
	const struct st_producers *known = producer_id < 0 || p->log == NULL ? NULL : st_log_producers(p->log);

	return producer_id < 0 || (known != NULL && st_producers_get(known, producer_id) != NULL)
	    || rk_ledger_admit(core_of(p)->env->ledger, RK_STATE_PRODUCERS, p->topic->name, ST_PRODUCER_BYTES,
		running ? RK_GROWTH_RUNNING : RK_GROWTH_NEW);
}

/* The batch is fit: in it goes, unless its producer has sent it before. */
static void
take_in(struct core_partition *p, struct core_append *a)
{
	struct core *c = core_of(p);
	struct st_appended done;
	struct st_log *log;
	int64_t base = -1, ms = -1;

	a->err = core_log_for_write(p, &log);
	if (a->err != RK_OK)
		return;
	if (a->acks != -1 && (a->err = st_log_unbuffer(log)) != RK_OK) {
		core_advance(p);
		return;
	}
	enum rk_err err = judge_producer(p, log, a, &base, &ms);
	int64_t producer = kp_batch_producer(a->at);
	bool new_producer = err == RK_OK && producer >= 0 && st_producers_get(st_log_producers(log), producer) == NULL;
	err = too_early(p, a, err, new_producer);
	if (err == RK_DUPLICATE_SEQUENCE_NUMBER && base >= 0) {
		rk_assert(base < st_log_end(log));
		a->base_offset = base;
		a->append_ms = ms;
		a->need = base + kp_batch_last_delta(a->at) + 1;
		return;
	}
	if (err == RK_OK && (a->over_limit || (new_producer && core_exceeds_producers(p, producer, a->producers_max))))
		err = RK_POLICY_VIOLATION;
	if (err == RK_OK && new_producer && !a->own && !core_admit_producer(p, producer, a->guard != 0)) {
		err = RK_POLICY_VIOLATION;
		a->message = rk_ledger_refusal(c->env->ledger, a->arena);
	}
	if (err == RK_OK && core_require_log_epoch(p))
		err = RK_NOT_LEADER_OR_FOLLOWER;
	if (err == RK_OK)
		err =
		    st_log_append(log, a->at, (uint32_t)a->len, p->leader_epoch, rk_now(core_of(p)->env), &done);
	a->err = err == RK_NO_SPACE || err == RK_NO_DESCRIPTOR ? RK_KAFKA_STORAGE_ERROR : err;
	if (err == RK_NO_SPACE)
		core_dirs_tick(c); /* what waits to be removed need not wait */
	if (err != RK_OK) {
		core_advance(p); /* the log may be broken now: those who wait must hear of it */
		return;
	}
	rk_assert(done.first >= p->high && done.last + 1 == st_log_end(log));
	rk_assert(done.batches == 1 && done.last - done.first == kp_batch_last_delta(a->at));
	rk_assert(kp_batch_base(a->at) == done.first && kp_batch_epoch(a->at) == p->leader_epoch);
	rk_assert(done.first >= st_log_start(log) && st_log_stable(log) <= done.last + 1);
	a->base_offset = done.first;
	a->need = done.last + 1;
	if (done.max_ms > a->wall_ms + CORE_FUTURE_MS)
		core_problem_timestamp(p, done.max_ms, done.last + 1);
	if (c->missed != NULL)
		core_missed_stored(c, a);
	if (kp_batch_attr(a->at) & KP_ATTR_TXN)
		core_guard_over(p, a->at, a->raised);
	uint64_t records = (uint64_t)kp_batch_count(a->at);
	c->converted += a->converted ? records : 0;
	core_appended(p, done.first, records, (uint64_t)a->len);
}

void
core_appended(struct core_partition *p, int64_t from, uint64_t records, uint64_t bytes)
{
	struct core *c = p->topic->core;

	p->topic->counts.messages_in += records;
	p->topic->counts.bytes_in += bytes;
	c->counts.messages_in += records;
	c->counts.bytes_in += bytes;
	core_dirty(p);
	core_want_sync(p);
	if (p->set != NULL) {
		core_set_grew(p, from);
		core_feeds_moved(p->set, true);
	}
	core_advance(p);
}

void
core_append(struct core_partition *p, struct core_append *a)
{
	if (a->acks == 1 && core_lease_needs_commit(p))
		a->acks = -1;
	enum rk_err err = may_append(p, a);

	rk_assert(core_of(p)->loaded);
	rk_assert(a->arena != NULL && a->at != NULL);
	if (err == RK_OK)
		err = core_jump_prepare(p);
	if (!a->checked || err != RK_OK)
		core_unchecked(a);
	if (err == RK_POLICY_VIOLATION)
		a->message = core_mirror_refusal(p, a->arena);
	if (err == RK_NOT_ENOUGH_REPLICAS && p->under_min_racks)
		a->message = core_racks_refusal(p, a->arena);
	if (err != RK_OK)
		a->err = err;
	else if (!a->checked)
		core_check(p, a);
	if (a->err == RK_OK)
		take_in(p, a);
	rk_assert(a->err != RK_OK || (a->base_offset >= 0 && a->need > a->base_offset));
	rk_assert(a->err == RK_OK || a->need == -1);
	if (a->err != RK_OK)
		a->append_ms = -1;
	if (says_log_start(a->err))
		a->log_start = core_start(p);
	if (a->err != RK_OK)
		p->topic->counts.failed_produce++, core_of(p)->counts.failed_produce++;
}

enum rk_err
core_delete_records(struct core_partition *p, int64_t offset, int64_t *low)
{
	struct st_log *log;

	*low = -1;
	if (core_check_leader(p, -1) != RK_OK)
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (core_open(p, &log) != RK_OK || core_broken(p))
		return RK_KAFKA_STORAGE_ERROR;
	if (core_read_only(p) || (p->topic->rules.compact && !p->topic->rules.delete_old))
		return RK_POLICY_VIOLATION;
	int64_t to = offset == -1 ? p->high : offset;
	rk_assert(log != NULL || p->high == 0);
	if (to < 0 || to > p->high)
		return RK_OFFSET_OUT_OF_RANGE;
	if (p->branching && to == p->high && to > core_start(p))
		return RK_LEADER_NOT_AVAILABLE;
	(void)core_raise_start(p, to, CORE_DELETE_SEGMENTS);
	*low = core_low(p);
	rk_assert(log == NULL || (st_log_start(log) >= to && *low <= st_log_start(log)));
	return RK_OK;
}
