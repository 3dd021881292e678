/* txn.c - a shard's transactional ids: found by name, made, forgotten, loaded; what is asked of them. */
#include "src/coord/txn/txn_in.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "base/sheet.h"
#include "protocol/gen/add_offsets_to_txn.h"
#include "protocol/gen/add_partitions_to_txn.h"
#include "protocol/gen/describe_transactions.h"
#include "protocol/gen/end_txn.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/list_transactions.h"

enum { RECORD_MAX = 64 << 20 };

static uint64_t
hash(struct rk_str id)
{
	return rk_hash(id.at, (size_t)rk_max(id.len, 0), 23);
}

struct coord_txn *
coord_txn_get(const struct coord_txns *x, struct rk_str id)
{
	if (id.len < 0)
		return NULL;
	for (struct rk_node *n = rk_map_first(&x->by_id, hash(id)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_txn, node)->id, id))
			return rk_of(n, struct coord_txn, node);
	return NULL;
}

/* --- memory */
static int64_t
id_bytes(struct rk_str id)
{
	return rk_heap_bytes((int64_t)sizeof(struct coord_txn) + id.len) + RK_SLOT_BYTES;
}

/* A marker leaves a producer state in __consumer_offsets, which belongs to no tenant. An application commits for one
 * group, so the transactional ID pays for the further partitions. */
static int64_t
offsets_bytes(uint64_t partitions)
{
	return partitions == 0 ? 0 : (__builtin_popcountll(partitions) - 1) * ST_PRODUCER_BYTES;
}

static int64_t
txn_bytes(const struct coord_txn *t)
{
	return id_bytes(t->id) + offsets_bytes(t->offsets_partitions) + (t->now.parts == NULL ? 0 : t->now.parts->bytes)
	    + coord_txn_move_bytes(t);
}

void
coord_txn_resized(struct coord_txn *t)
{
	rk_charge_set(&t->charge, txn_bytes(t));
}

bool
coord_txn_admit(struct coord_txn *t, const struct coord_txn_parts *parts, const struct core_marker_part *added,
    int32_t count)
{
	uint64_t offsets = t->offsets_partitions;

	for (int32_t i = 0; i < count; i++)
		if (rk_str_is(added[i].topic, "__consumer_offsets"))
			offsets |= (uint64_t)1 << (added[i].partition & 63);
	int64_t growth = parts->bytes - (t->now.parts == NULL ? 0 : t->now.parts->bytes) + offsets_bytes(offsets)
	    - offsets_bytes(t->offsets_partitions);
	if (!rk_charge_admit(&t->charge, growth, RK_GROWTH_RUNNING)) {
		RK_RARE("state: a transaction cannot grow");
		return false;
	}
	t->offsets_partitions = offsets;
	coord_txn_resized(t);
	return true;
}

/* An ID always has room for a small transaction. */
static int64_t
least_reserve(struct rk_str id)
{
	return id_bytes(id) + RK_MARGIN_BYTES;
}

void
coord_txn_release_if_idle(struct coord_txn *t)
{
	if (t->now.state != COORD_TXN_ONGOING && t->move == NULL
	    && rk_now(t->home->all->env) - t->now.updated_at_ms >= RK_IDLE_MS)
		rk_charge_reserve(&t->charge, least_reserve(t->id));
}

static void
recount(const void *state, struct rk_usage *u)
{
	for (const struct coord_txn *t = NULL; (t = coord_txn_next(state, t)) != NULL;)
		u->bytes[RK_STATE_TRANSACTIONS] += rk_max(txn_bytes(t), t->charge.reserved);
}

/* --- transactional IDs */
struct coord_txn *
coord_txn_make(struct coord_txns *home, struct rk_str id)
{
	struct coord_txn *t = rk_mem_get(sizeof *t + (size_t)id.len);

	rk_assert(id.len >= 0 && coord_txn_get(home, id) == NULL);
	t->home = home;
	t->id = (struct rk_str){ (char *)(t + 1), id.len };
	if (id.len > 0)
		memcpy(t + 1, id.at, (size_t)id.len);
	t->now = (struct coord_txn_values){ .producer_id = -1, .previous_id = -1, .next_id = -1, .start_ms = -1, .epoch = -1,
		.last_epoch = -1, .started_at_ms = RK_LONG_AGO, .updated_at_ms = rk_now(home->all->env) };
	rk_list_init(&t->link);
	rk_map_add(&home->by_id, &t->node, hash(id));
	coord_shard_count(home->shard, id, 1);
	rk_charge_open(&t->charge, home->all->env->ledger, RK_STATE_TRANSACTIONS, t->id);
	rk_charge_reserve(&t->charge, least_reserve(id));
	coord_txn_resized(t);
	return t;
}

void
coord_txn_drop(struct coord_txn *t)
{
	rk_assert(t->move == NULL && coord_txn_get(t->home, t->id) == t);
	if (t->home->last == t)
		t->home->last = NULL;
	rk_list_del(&t->link);
	rk_map_del(&t->home->by_id, &t->node);
	coord_shard_count(t->home->shard, t->id, -1);
	rk_charge_close(&t->charge);
	rk_mem_put(t->now.parts);
	rk_mem_put(t);
}

void
coord_txn_become(struct coord_txn *t, const struct coord_txn_values *v)
{
	rk_assert(v->state < COORD_TXN_STATES && v->producer_id >= 0 && v->epoch >= 0);
	if (v->parts != t->now.parts)
		rk_mem_put(t->now.parts);
	t->now = *v;
	coord_txn_resized(t);
	t->early = false;
	t->home->last = t;
	rk_list_del(&t->link);
	if (v->state == COORD_TXN_ONGOING)
		rk_list_add(&t->home->ongoing, &t->link);
}

struct coord_txn *
coord_txn_next(const struct coord_txns *x, const struct coord_txn *t)
{
	struct rk_node *n = x->by_id.count == 0 ? NULL : rk_map_walk(&x->by_id, t == NULL ? NULL : &t->node);

	return n == NULL ? NULL : rk_of(n, struct coord_txn, node);
}

const char *
coord_txn_state_name(const struct coord_txn *t)
{
	static const char *const name[COORD_TXN_STATES] = { "Empty", "Ongoing", "PrepareCommit", "PrepareAbort",
		"CompleteCommit", "CompleteAbort" };

	rk_assert(t->now.state < COORD_TXN_STATES);
	return name[t->now.state];
}

/* --- the shard */
static void *
make(struct coord_shard *s)
{
	struct coord_txns *x = rk_new(struct coord_txns);

	x->shard = s;
	x->core = coord_shard_core(s);
	x->all = coord_shard_all(s);
	x->loaded_ms = rk_now(x->all->env);
	rk_list_init(&x->ongoing);
	rk_list_init(&x->refused);
	coord_txn_timers_init(x);
	return x;
}

/* If a decision's record has no tags, only the preceding record shows that it has raised the epoch. */
static void
infer_raised_epoch(const struct coord_txn_values *from, struct coord_txn_values *to)
{
	if (from->state != COORD_TXN_ONGOING || to->producer_id != from->producer_id || to->start_ms != from->start_ms
	    || to->epoch != from->epoch + 1)
		return;
	if (to->state == COORD_TXN_PREPARE_COMMIT)
		to->version = COORD_TXN_V2;
	else if (to->state == COORD_TXN_PREPARE_ABORT)
		to->outcomes.current = COORD_TXN_SAW_ALL;
}

static void
apply(void *state, const struct coord_entry *e)
{
	struct coord_txns *home = state;
	struct coord_txn_values v;
	struct rk_arena a;
	struct rk_str id;
	bool gone;

	if (home->own)
		return;
	rk_arena_init(&a, RECORD_MAX);
	if (coord_txn_read(e->key, e->value, &a, &id, &gone, &v)) {
		struct coord_txn *t = coord_txn_get(home, id);
		if (!gone) {
			t = t != NULL ? t : coord_txn_make(home, id);
			infer_raised_epoch(&t->now, &v);
			v.updated_at_ms = rk_instant_of(home->all->env, v.update_ms);
			/* If the peers do not confirm this node's clock, the timeout starts again. */
			v.started_at_ms = rk_confirmed_instant(home->all->env, rk_instant_of(home->all->env, v.start_ms), v.start_ms,
			    rk_now(home->all->env));
			coord_txn_become(t, &v);
			if (v.state == COORD_TXN_ONGOING)
				rk_charge_loaded(&t->charge);
			coord_txn_release_if_idle(t);
		} else if (t != NULL) {
			coord_txn_drop(t);
		}
	} else if (e->key.len >= 2 && rk_get16(e->key.at) == 0) {
		coord_shard_unread(home->shard);
	}
	rk_arena_free(&a);
}

static void
loaded(void *state)
{
	struct coord_txns *home = state;

	rk_assert(!home->own);
	for (struct coord_txn *t = coord_txn_next(home, NULL); t != NULL; t = coord_txn_next(home, t))
		if (t->now.state == COORD_TXN_PREPARE_COMMIT || t->now.state == COORD_TXN_PREPARE_ABORT) {
			RK_RARE("txn: a new coordinator resumes a prepared transaction");
			coord_txn_resume(t);
		}
	coord_txn_watch(home);
}

static void
end(void *state, enum rk_err err)
{
	struct coord_txns *home = state;
	struct coord_txn *after;

	coord_txn_timers_stop(home);
	coord_txn_refused_end(home, err);
	for (struct coord_txn *t = coord_txn_next(home, NULL); t != NULL; t = after) {
		after = coord_txn_next(home, t);
		coord_txn_stop(t, err);
		coord_txn_drop(t);
	}
	rk_map_free(&home->by_id);
	rk_mem_put(home);
}

static void
check_one(const struct coord_txn *t)
{
	const struct coord_txn_values *v = &t->now;

	rk_assert(v->state < COORD_TXN_STATES && v->epoch >= -1);
	rk_assert((v->state == COORD_TXN_ONGOING) == !rk_list_empty(&t->link));
	/* A decided transaction is under way until all its markers are written. */
	rk_assert((v->state != COORD_TXN_PREPARE_COMMIT && v->state != COORD_TXN_PREPARE_ABORT) || t->move != NULL);
	rk_assert(!t->dying || t->move == NULL);
	rk_assert(t->charge.bytes == txn_bytes(t));
}

static void
check(const void *state, bool dear)
{
	const struct coord_txns *home = state;

	rk_assert(!home->own);
	if (home->last != NULL)
		check_one(home->last);
	for (struct coord_txn *t = dear ? coord_txn_next(home, NULL) : NULL; t != NULL; t = coord_txn_next(home, t))
		check_one(t);
}

static bool
has_name(void *state, struct rk_str name)
{
	return coord_txn_get(state, name) != NULL;
}

static void
count_names(void *state)
{
	const struct coord_txns *home = state;

	for (struct rk_node *n = rk_map_walk(&home->by_id, NULL); n != NULL; n = rk_map_walk(&home->by_id, n))
		coord_shard_count(home->shard, rk_of(n, struct coord_txn, node)->id, 1);
}

const struct coord_kind *
coord_txn_kind(void)
{
	static const struct coord_kind kind = { .topic = "__transaction_state", .make = make, .apply = apply, .loaded = loaded,
		.check = check, .recount = recount, .end = end, .has_name = has_name, .count_names = count_names };

	return &kind;
}

/* --- what is asked */
/* The answer is that, now (false) or once this node is known to lead. */
static bool
refuse(struct coord_shard *s, struct coord_txn_asker *a, enum rk_err err)
{
	a->err = err;
	if (coord_txn_refuse(coord_shard_state(s), a))
		return true;
	a->tell(a, a->err);
	return false;
}

/* PRODUCER_FENCED is a word that older clients do not know. */
static enum rk_err
worded(enum rk_err err, int16_t version, int16_t since)
{
	return err == RK_PRODUCER_FENCED && version < since ? RK_INVALID_PRODUCER_EPOCH : err;
}

static void
told_init(struct coord_txn_asker *a, enum rk_err err)
{
	struct kp_init_producer_id_res *res = a->res;

	res->error_code = rk_err_wire(worded(err, a->version, 4));
	if (err != RK_OK)
		res->producer_id = res->producer_epoch = -1;
}

bool
coord_txn_init(struct coord_shard *s, struct coord_txn_asker *a, const struct kp_init_producer_id_req *q,
    struct kp_init_producer_id_res *res)
{
	struct coord_txns *home = coord_shard_state(s);
	struct coord_txn *t = coord_txn_get(home, q->transactional_id);
	const struct core_txn_world *w = core_txn_world_of(home->core);
	struct coord_txn_values to;
	enum rk_err err = RK_OK;
	bool fresh = t == NULL;

	rk_assert(q->transactional_id.len > 0 && w != NULL);
	a->res = res;
	a->tell = told_init;
	if (fresh && !rk_ledger_admit(home->all->env->ledger, RK_STATE_TRANSACTIONS, q->transactional_id,
	    least_reserve(q->transactional_id), RK_GROWTH_NEW)) {
		err = RK_POLICY_VIOLATION;
	} else if (fresh) {
		int64_t id;
		err = w->producer_id(w->arg, &id);
		if (err == RK_OK) {
			t = coord_txn_make(home, q->transactional_id);
			t->now.producer_id = id;
		}
	}
	if (err == RK_OK)
		err = coord_txn_decide_init(t, q->producer_id, q->producer_epoch, q->transaction_timeout_ms, &to);
	if (err == RK_OK) {
		/* Who is in the way is aborted, and the client asks again: so the epoch is raised twice. */
		bool aborts = to.state != COORD_TXN_EMPTY;
		res->producer_id = to.producer_id;
		res->producer_epoch = to.epoch;
		err = coord_txn_start(t, &to, a, aborts ? RK_CONCURRENT_TRANSACTIONS : RK_OK);
	}
	if (err == RK_OK)
		return true;
	if (fresh && t != NULL)
		coord_txn_drop(t);
	return refuse(s, a, err);
}

/* --- partitions */
static void
told_add(struct coord_txn_asker *a, enum rk_err err)
{
	struct kp_add_partitions_to_txn_res_results_by_transaction *res = a->res;
	int16_t code = rk_err_wire(worded(err, a->version, 2));

	for (int32_t i = 0; i < res->topic_results.len; i++)
		for (int32_t k = 0; k < res->topic_results.at[i].results_by_partition.len; k++)
			res->topic_results.at[i].results_by_partition.at[k].partition_error_code = code;
}

bool
coord_txn_rows(const struct kp_add_partitions_to_txn_req_transactions *q, struct rk_arena *a,
    struct kp_add_partitions_to_txn_res_results_by_transaction *o)
{
	int32_t n = rk_max(q->topics.len, 0);

	o->transactional_id = q->transactional_id;
	o->topic_results.at = rk_arena_get(a, (size_t)n + 1, sizeof *o->topic_results.at);
	for (int32_t i = 0; i < n && !a->over; i++) {
		int32_t parts = rk_max(q->topics.at[i].partitions.len, 0);
		o->topic_results.at[i].name = q->topics.at[i].name;
		o->topic_results.at[i].results_by_partition.at
		    = rk_arena_get(a, (size_t)parts + 1, sizeof *o->topic_results.at[i].results_by_partition.at);
		if (a->over)
			break;
		o->topic_results.at[i].results_by_partition.len = parts;
		for (int32_t k = 0; k < parts; k++)
			o->topic_results.at[i].results_by_partition.at[k].partition_index = q->topics.at[i].partitions.at[k];
	}
	o->topic_results.len = a->over ? 0 : n;
	return !a->over;
}

static enum rk_err
verify(const struct coord_txn *t, const struct kp_add_partitions_to_txn_req_transactions *q,
    struct kp_add_partitions_to_txn_res_results_by_transaction *res)
{
	if (t->now.producer_id != q->producer_id)
		return RK_INVALID_PRODUCER_ID_MAPPING;
	if (t->now.epoch != q->producer_epoch) {
		RK_RARE("txn: verification finds a fenced producer");
		return RK_PRODUCER_FENCED;
	}
	if (t->now.state == COORD_TXN_PREPARE_COMMIT || t->now.state == COORD_TXN_PREPARE_ABORT) {
		RK_RARE("txn: verification finds a prepared transaction");
		return RK_CONCURRENT_TRANSACTIONS;
	}
	for (int32_t i = 0; i < res->topic_results.len; i++)
		for (int32_t k = 0; k < res->topic_results.at[i].results_by_partition.len; k++) {
			struct rk_str topic = res->topic_results.at[i].name;
			int32_t index = res->topic_results.at[i].results_by_partition.at[k].partition_index;
			res->topic_results.at[i].results_by_partition.at[k].partition_error_code
			    = rk_err_wire(coord_txn_has(t->now.parts, topic, index) ? RK_OK : RK_TRANSACTION_ABORTABLE);
		}
	return RK_OK;
}

bool
coord_txn_add(struct coord_shard *s, struct coord_txn_asker *a,
    const struct kp_add_partitions_to_txn_req_transactions *q,
    struct kp_add_partitions_to_txn_res_results_by_transaction *res)
{
	struct coord_txn *t = coord_txn_get(coord_shard_state(s), q->transactional_id);
	struct core_marker_part *part;
	enum rk_err err = q->transactional_id.len <= 0 ? RK_INVALID_REQUEST
	    : t == NULL ? RK_INVALID_PRODUCER_ID_MAPPING : RK_OK;
	int32_t n = 0;
	size_t most = 1;

	a->res = res;
	a->tell = told_add;
	if (res->topic_results.at == NULL && !coord_txn_rows(q, a->arena, res))
		err = RK_UNKNOWN_SERVER_ERROR;
	if (err == RK_OK && q->verify_only) {
		err = verify(t, q, res);
		if (err == RK_OK)
			return coord_txn_confirm_verdict(coord_shard_state(s), a);
	}
	for (int32_t i = 0; i < q->topics.len; i++)
		most += (size_t)rk_max(q->topics.at[i].partitions.len, 0);
	part = rk_arena_get(a->arena, most, sizeof *part);
	if (err == RK_OK && part == NULL)
		err = RK_UNKNOWN_SERVER_ERROR;
	for (int32_t i = 0; err == RK_OK && i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++)
			part[n++] = (struct core_marker_part){ .topic = q->topics.at[i].name,
				.partition = q->topics.at[i].partitions.at[k] };
	a->part = part;
	a->count = n;
	a->producer_id = q->producer_id;
	a->producer_epoch = q->producer_epoch;
	/* Versions from 4 on come from brokers, for clients that keep to transaction.version 2. */
	a->client = a->version >= 4 ? COORD_TXN_V2 : 0;
	if (err == RK_OK && coord_txn_add_soon(t, a, &err))
		return true;
	return refuse(s, a, err);
}

enum rk_err
coord_txn_offsets_error(enum rk_err err, int16_t version)
{
	return err != RK_POLICY_VIOLATION ? err : version >= 4 ? RK_TRANSACTION_ABORTABLE : RK_COORDINATOR_LOAD_IN_PROGRESS;
}

static void
told_offsets(struct coord_txn_asker *a, enum rk_err err)
{
	struct kp_add_offsets_to_txn_res *res = a->res;

	res->error_code = rk_err_wire(coord_txn_offsets_error(worded(err, a->version, 2), a->version));
}

bool
coord_txn_add_offsets(struct coord_shard *s, struct coord_txn_asker *a, const struct kp_add_offsets_to_txn_req *q,
    int32_t partition, struct kp_add_offsets_to_txn_res *res)
{
	struct coord_txn *t = coord_txn_get(coord_shard_state(s), q->transactional_id);
	struct core_marker_part *part = rk_arena_get(a->arena, 1, sizeof *part);
	enum rk_err err = part == NULL ? RK_UNKNOWN_SERVER_ERROR : RK_INVALID_PRODUCER_ID_MAPPING;

	a->res = res;
	a->tell = told_offsets;
	if (part != NULL && t != NULL) {
		*part = (struct core_marker_part){ .topic = rk_lit("__consumer_offsets"), .partition = partition };
		a->part = part;
		a->count = 1;
		a->producer_id = q->producer_id;
		a->producer_epoch = q->producer_epoch;
		a->client = 0;
		if (coord_txn_add_soon(t, a, &err))
			return true;
	}
	return refuse(s, a, err);
}

/* --- the end */
static void
told_end(struct coord_txn_asker *a, enum rk_err err)
{
	struct kp_end_txn_res *res = a->res;

	res->error_code = rk_err_wire(worded(err, a->version, 2));
	if (err != RK_OK)
		res->producer_id = res->producer_epoch = -1;
}

/* Java's producer (4.0 to 4.4) looks for batches that wait before it takes the lock under which the application adds
 * them: now and then its commit comes before the first Produce, which is what begins a transaction of version 2.
 * INVALID_TXN_STATE, Kafka's answer, ends that producer; told CONCURRENT_TRANSACTIONS it sends its batches and commits.
 * A commit of nothing is refused when it comes a second time. */
static bool
comes_early(struct coord_txn *t, const struct kp_end_txn_req *q, int16_t version)
{
	bool first = !t->early;

	if (version < COORD_TXN_V2 || !q->committed || q->producer_id != t->now.producer_id
	    || q->producer_epoch != t->now.epoch)
		return false;
	rk_assert(t->move == NULL && t->now.state != COORD_TXN_ONGOING);
	RK_RARE("txn: a commit arrives before the transaction's first batch");
	t->early = true;
	return first;
}

bool
coord_txn_end(struct coord_shard *s, struct coord_txn_asker *a, const struct kp_end_txn_req *q,
    struct kp_end_txn_res *res)
{
	struct coord_txn *t = coord_txn_get(coord_shard_state(s), q->transactional_id);
	enum rk_err err = RK_INVALID_PRODUCER_ID_MAPPING;
	int16_t version = a->version >= 5 ? COORD_TXN_V2 : 0;
	struct coord_txn_values to;
	bool again = false;

	a->res = res;
	a->tell = told_end;
	if (t != NULL)
		err = coord_txn_decide_end(t, q->producer_id, q->producer_epoch, q->committed, version, &again, &to);
	if (err == RK_INVALID_TXN_STATE && comes_early(t, q, version))
		err = RK_CONCURRENT_TRANSACTIONS;
	if (err == RK_OK && again) {
		res->producer_id = t->now.producer_id;
		res->producer_epoch = t->now.epoch;
	} else if (err == RK_OK) {
		bool over = to.next_id >= 0;
		res->producer_id = over ? to.next_id : to.producer_id;
		res->producer_epoch = over ? 0 : to.epoch;
		err = coord_txn_start(t, &to, a, RK_OK);
		if (err == RK_OK)
			return true;
	}
	return refuse(s, a, err);
}

/* --- for people */
void
coord_txn_describe(struct coord_shard *s, struct rk_str id, struct rk_arena *a,
    struct kp_describe_transactions_res_transaction_states *o)
{
	struct coord_txn *t = coord_txn_get(coord_shard_state(s), id);
	int32_t n = 0;

	if (t == NULL || t->dying) {
		o->error_code = rk_err_wire(RK_TRANSACTIONAL_ID_NOT_FOUND);
		return;
	}
	o->transaction_state = rk_str_of(coord_txn_state_name(t));
	o->transaction_timeout_ms = t->now.timeout_ms;
	o->transaction_start_time_ms = t->now.start_ms;
	o->producer_id = t->now.producer_id;
	o->producer_epoch = t->now.epoch;
	struct coord_txn_topic *topic = coord_txn_topics(t->now.parts, a, &n);
	o->topics.at = rk_arena_get(a, (size_t)n + 1, sizeof *o->topics.at);
	if (topic == NULL || o->topics.at == NULL)
		return;
	o->topics.len = n;
	for (int32_t i = 0; i < n; i++) {
		o->topics.at[i].topic = rk_arena_str(a, topic[i].name);
		o->topics.at[i].partitions.at = topic[i].partition;
		o->topics.at[i].partitions.len = topic[i].count;
	}
}

struct coord_txn *
coord_txn_walk(struct coord_shard *s, struct coord_txn *t)
{
	do
		t = coord_txn_next(coord_shard_state(s), t);
	while (t != NULL && t->dying);
	return t;
}

void
coord_txn_list(const struct coord_txn *t, struct rk_arena *a, struct kp_list_transactions_res_transaction_states *o,
    int64_t *since_ms)
{
	o->transactional_id = rk_arena_str(a, t->id);
	o->producer_id = t->now.producer_id;
	o->transaction_state = rk_str_of(coord_txn_state_name(t));
	*since_ms = t->now.started_at_ms;
}

void
coord_txn_metrics(const struct coord *k, struct rk_sheet *sheet)
{
	struct coord_all *all = coord_all_of(k);
	int64_t now_ms = rk_now(all->env), oldest_ms = 0;
	uint64_t ids = 0;

	for (struct coord_shard *s = coord_walk(k, NULL, NULL); s != NULL; s = coord_walk(k, s, NULL)) {
		const struct coord_txns *home = coord_shard_state(s);
		ids += home->by_id.count;
		rk_list_each(&home->ongoing, m)
			oldest_ms = rk_max(oldest_ms, now_ms - rk_of(m, struct coord_txn, link)->now.started_at_ms);
	}
	*rk_sheet_one(sheet, txns) = (struct rk_txns_row){ .ids = (double)ids, .oldest_ms = (double)oldest_ms,
		.timeouts = (double)all->txn_timeouts, .load_ms = rk_times_mean(coord_loads(k)),
		.load_max_ms = rk_times_quantile(coord_loads(k), 1),
		.timeout_rate = rk_rate_look(&all->txn_timeout_rate, (double)all->txn_timeouts, all->began_ms, rk_now(all->env),
		    RK_MINUTE_MS) };
}
