/* txn_decide.c - Kafka's rules of transactions: what a request makes of a transactional id, or why it does not.
 *
 * Nothing is changed here. The order of checks is Kafka's; a transition under way comes first
 * (CONCURRENT_TRANSACTIONS), because the producer may rightly use values that it is about to bring.
 *
 * A retry is recognised by what the last answer gave out. InitProducerId: the epoch before (last_epoch), which an
 * initialisation without an expectation forgets. EndTxn of transaction.version 2: the epoch is one behind, or the
 * producer id before (previous_id) had all its epochs used up. */
#include "base/logging/rare.h"
#include "src/coord/txn/txn_in.h"

enum { CLOCK_JUMP_MS = 1000 };

static void
stamp(const struct coord_txn *t, struct coord_txn_values *v)
{
	int64_t behind_ms = rk_clock_behind_ms(t->home->all->env);

	v->update_ms = rk_wall(t->home->all->env) + behind_ms;
	v->updated_at_ms = rk_now(t->home->all->env);
	if (v->start_ms <= 0)
		return;
	/* The next coordinator times the transaction from its stored start, so that must follow a clock correction. */
	int64_t start_ms = rk_date_of(t->home->all->env, v->started_at_ms) + behind_ms;
	if (v->start_ms < start_ms - CLOCK_JUMP_MS) /* never backward, which could abort it early */
		v->start_ms = start_ms;
}

static void
begin_transaction(struct coord_txn_values *v)
{
	v->start_ms = v->update_ms;
	v->started_at_ms = v->updated_at_ms;
}

static void
next_epoch(struct coord_txn_values *v)
{
	coord_txn_close_epoch(&v->outcomes, v->epoch++);
}

/* The values as they are, for a transition that begins now. */
static struct coord_txn_values
from(const struct coord_txn *t)
{
	struct coord_txn_values v = t->now;

	rk_assert(t->move == NULL && v.state < COORD_TXN_STATES);
	v.previous_id = v.producer_id;
	stamp(t, &v);
	return v;
}

static bool
used_up(const struct coord_txn *t)
{
	return t->now.epoch >= COORD_TXN_EPOCH_MAX;
}

static enum rk_err
next_id(const struct coord_txn *t, int64_t *id)
{
	const struct core_txn_world *w = core_txn_world_of(t->home->core);

	return w == NULL ? RK_COORDINATOR_NOT_AVAILABLE : w->producer_id(w->arg, id);
}

static bool
prepared(const struct coord_txn *t)
{
	return t->now.state == COORD_TXN_PREPARE_COMMIT || t->now.state == COORD_TXN_PREPARE_ABORT;
}

static bool
complete(const struct coord_txn *t)
{
	return t->now.state == COORD_TXN_COMPLETE_COMMIT || t->now.state == COORD_TXN_COMPLETE_ABORT;
}

/* The end of a transaction, or of none (nothing_in_it), with the client's transaction.version. */
static enum rk_err
prepare(const struct coord_txn *t, bool commit, int16_t version, bool nothing_in_it, struct coord_txn_values *to)
{
	bool raise = version >= COORD_TXN_V2;
	int64_t next = -1;

	if (raise && t->now.epoch == INT16_MAX) /* no client was ever given that one: it was guessed */
		return RK_UNKNOWN_SERVER_ERROR;
	if (raise && used_up(t)) {
		RK_RARE("txn: EndTxn exhausts the producer epochs");
		enum rk_err err = next_id(t, &next);
		if (err != RK_OK)
			return err;
	}
	rk_assert(t->now.epoch >= 0);
	*to = from(t);
	to->state = commit ? COORD_TXN_PREPARE_COMMIT : COORD_TXN_PREPARE_ABORT;
	to->next_id = next;
	to->version = raise ? COORD_TXN_V2 : 0;
	to->asked = true;
	/* An abort may also fence a client of an earlier version. */
	coord_txn_note_end(&to->outcomes, commit, raise && (commit || t->now.version >= COORD_TXN_V2));
	if (raise) {
		to->last_epoch = to->epoch;
		next_epoch(to);
	}
	if (nothing_in_it) {
		RK_RARE("txn: an empty transaction is aborted");
		begin_transaction(to);
	}
	return RK_OK;
}

enum rk_err
coord_txn_decide_fence(const struct coord_txn *t, struct coord_txn_values *to)
{
	int16_t version = core_transaction_version(t->home->core);
	enum rk_err err;

	rk_assert(t->now.state == COORD_TXN_ONGOING);
	if (t->now.epoch == INT16_MAX)
		return RK_UNKNOWN_SERVER_ERROR;
	err = prepare(t, false, version, false, to);
	to->asked = false;
	if (err == RK_OK && version < COORD_TXN_V2) {
		next_epoch(to);
		to->last_epoch = -1;
	}
	return err;
}

void
coord_txn_decide_complete(const struct coord_txn *t, struct coord_txn_values *to)
{
	rk_assert(prepared(t));
	*to = t->now;
	to->previous_id = to->producer_id;
	stamp(t, to);
	to->state = t->now.state == COORD_TXN_PREPARE_COMMIT ? COORD_TXN_COMPLETE_COMMIT : COORD_TXN_COMPLETE_ABORT;
	if (to->version >= COORD_TXN_V2 && to->next_id >= 0) {
		coord_txn_close_id(&to->outcomes, to->producer_id, to->epoch);
		to->producer_id = to->next_id;
		to->epoch = 0; /* last_epoch stays: the last that the client saw */
	}
	to->next_id = -1;
	to->parts = NULL;
}

/* --- InitProducerId */
/* The epoch goes up, or stays when this is the same request once more. */
static enum rk_err
raise_epoch(const struct coord_txn *t, bool expects, int16_t epoch, struct coord_txn_values *to)
{
	if (expects && t->now.epoch >= 0 && epoch != t->now.epoch) {
		if (epoch != t->now.last_epoch || t->now.epoch > COORD_TXN_EPOCH_MAX) {
			RK_RARE("txn: InitProducerId names a stale epoch");
			return RK_PRODUCER_FENCED;
		}
		RK_RARE("txn: InitProducerId is repeated");
		*to = from(t);
		to->previous_id = t->now.previous_id; /* it may be repeated again */
		return RK_OK;
	}
	rk_assert(!used_up(t));
	*to = from(t);
	to->last_epoch = expects ? t->now.epoch : -1;
	next_epoch(to);
	return RK_OK;
}

enum rk_err
coord_txn_decide_init(const struct coord_txn *t, int64_t producer_id, int16_t epoch, int32_t timeout_ms,
    struct coord_txn_values *to)
{
	bool expects = producer_id != -1;
	enum rk_err err;
	int64_t id;

	rk_assert(timeout_ms > 0);
	if (t->move != NULL || t->dying) {
		RK_RARE("txn: InitProducerId arrives during a transition");
		return RK_CONCURRENT_TRANSACTIONS;
	}
	if (expects && t->now.epoch >= 0 && producer_id != t->now.producer_id
	    && !(producer_id == t->now.previous_id && epoch >= COORD_TXN_EPOCH_MAX))
		return RK_PRODUCER_FENCED;
	if (prepared(t))
		return RK_CONCURRENT_TRANSACTIONS;
	if (t->now.state == COORD_TXN_ONGOING) {
		RK_RARE("txn: InitProducerId aborts an open transaction");
		return coord_txn_decide_fence(t, to);
	}
	if (used_up(t) && (!expects || epoch == t->now.epoch)) {
		RK_RARE("txn: InitProducerId exhausts the producer epochs");
		err = next_id(t, &id);
		if (err != RK_OK)
			return err;
		*to = from(t);
		coord_txn_close_id(&to->outcomes, to->producer_id, to->epoch);
		to->producer_id = id;
		to->last_epoch = expects ? t->now.epoch : -1;
		to->epoch = 0;
	} else {
		err = raise_epoch(t, expects, epoch, to);
		if (err != RK_OK)
			return err;
	}
	to->state = COORD_TXN_EMPTY;
	to->timeout_ms = timeout_ms;
	to->start_ms = -1;
	to->started_at_ms = RK_LONG_AGO;
	to->parts = NULL;
	return RK_OK;
}

/* --- AddPartitionsToTxn, AddOffsetsToTxn */
enum rk_err
coord_txn_decide_add(const struct coord_txn *t, int64_t producer_id, int16_t epoch, const struct core_marker_part *part,
    int32_t count, int16_t version, bool *there, struct coord_txn_values *to)
{
	*there = false;
	if (t->move != NULL || t->dying)
		return RK_CONCURRENT_TRANSACTIONS;
	if (t->now.producer_id != producer_id)
		return RK_INVALID_PRODUCER_ID_MAPPING;
	if (t->now.epoch != epoch) {
		RK_RARE("txn: a fenced producer adds a partition");
		return RK_PRODUCER_FENCED;
	}
	if (prepared(t))
		return RK_CONCURRENT_TRANSACTIONS;
	*there = t->now.state == COORD_TXN_ONGOING;
	for (int32_t i = 0; i < count && *there; i++)
		*there = coord_txn_has(t->now.parts, part[i].topic, part[i].partition);
	if (*there)
		return RK_OK;
	*to = from(t);
	to->parts = coord_txn_join(t->now.parts, part, count);
	if (to->parts == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	if (t->now.state != COORD_TXN_ONGOING)
		begin_transaction(to);
	to->state = COORD_TXN_ONGOING;
	to->version = version;
	return RK_OK;
}

/* --- EndTxn */
/* Before transaction.version 2 an ended transaction and the same request once more look alike: both are answered. */
static enum rk_err
end_v1(const struct coord_txn *t, int64_t producer_id, int16_t epoch, bool commit, bool *again,
    struct coord_txn_values *to)
{
	if (t->now.producer_id != producer_id)
		return RK_INVALID_PRODUCER_ID_MAPPING;
	if (t->now.epoch != epoch) {
		RK_RARE("txn: a fenced producer sends EndTxn (version 1)");
		return RK_PRODUCER_FENCED;
	}
	if (t->move != NULL || t->dying)
		return RK_CONCURRENT_TRANSACTIONS;
	if (t->now.state == COORD_TXN_ONGOING)
		return prepare(t, commit, 0, false, to);
	if (prepared(t) && (t->now.state == COORD_TXN_PREPARE_COMMIT) == commit)
		return RK_CONCURRENT_TRANSACTIONS;
	*again = complete(t) && (t->now.state == COORD_TXN_COMPLETE_COMMIT) == commit;
	if (*again)
		RK_RARE("txn: EndTxn is repeated after completion (version 1)");
	return *again ? RK_OK : RK_INVALID_TXN_STATE;
}

static enum rk_err
end_v2(const struct coord_txn *t, int64_t producer_id, int16_t epoch, bool commit, bool *again,
    struct coord_txn_values *to)
{
	bool over = t->now.previous_id == producer_id && epoch == COORD_TXN_EPOCH_MAX && t->now.epoch == 0;
	bool retry = over || t->now.epoch == epoch + 1;

	if (t->move != NULL || t->dying) {
		RK_RARE("txn: EndTxn arrives during a transition");
		return RK_CONCURRENT_TRANSACTIONS;
	}
	if (t->now.producer_id != producer_id && !over)
		return RK_INVALID_PRODUCER_ID_MAPPING;
	if (t->now.epoch != epoch && !(retry && complete(t))) {
		RK_RARE("txn: a fenced producer sends EndTxn (version 2)");
		return RK_PRODUCER_FENCED;
	}
	if (t->now.state == COORD_TXN_ONGOING)
		return prepare(t, commit, COORD_TXN_V2, false, to);
	if (prepared(t))
		return RK_CONCURRENT_TRANSACTIONS;
	*again = retry && complete(t) && (t->now.state == COORD_TXN_COMPLETE_COMMIT) == commit;
	if (*again) {
		RK_RARE("txn: EndTxn is repeated after completion (version 2)");
		return RK_OK;
	}
	/* Aborted by its timeout or another producer, which raised the epoch: INVALID_TXN_STATE would say that the client
	 * has erred. A client that has asked for the abort itself has. */
	if (commit && retry && !t->now.asked) {
		RK_RARE("txn: a commit arrives after the coordinator's abort");
		return RK_PRODUCER_FENCED;
	}
	/* An abort may come with nothing in it: the client cannot know whether a batch of its transaction arrived. */
	return commit || retry ? RK_INVALID_TXN_STATE : prepare(t, false, COORD_TXN_V2, true, to);
}

enum rk_err
coord_txn_decide_end(const struct coord_txn *t, int64_t producer_id, int16_t epoch, bool commit, int16_t version,
    bool *again, struct coord_txn_values *to)
{
	*again = false;
	return version >= COORD_TXN_V2 ? end_v2(t, producer_id, epoch, commit, again, to)
				      : end_v1(t, producer_id, epoch, commit, again, to);
}
