/* mark.c - markers, and the guards of partitions: see mark.h.
 *
 * A marker is a batch of one record, as Kafka writes it: attributes 0x30, no sequence, key (i16 version 0, i16 type:
 * 0 abort, 1 commit), value (i16 version 0, i32 coordinator epoch). */
#include "src/core/partition/mark.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/gen/write_txn_markers.h"
#include "src/core/dirs/departed.h"
#include "src/core/inside.h"
#include "src/core/partition/cold.h"
#include "src/core/replication/racks.h"
#include "src/core/replication/epoch_jump.h"
#include "src/core/replication/mirror.h"
#include "storage/dir/charge.h"

enum { KEY_BYTES = 4, VALUE_BYTES = 6, GUARDS_MAX = 4096, VERSION_2 = 2, BUCKETS = 64, RETRY_JITTER_MS = 450 };

typedef struct kp_write_txn_markers_req_markers marker_in;
typedef struct kp_write_txn_markers_res_markers marker_out;
typedef struct kp_write_txn_markers_res_markers_topics_partitions row;

void
core_txn_world(struct core *c, const struct core_txn_world *w)
{
	rk_assert(c->magic == CORE_MAGIC && !c->loaded);
	rk_assert(w->mark != NULL && w->unmark != NULL && w->verify != NULL && w->unverify != NULL);
	c->txn_world = *w;
}

const struct core_txn_world *
core_txn_world_of(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->txn_world.mark == NULL ? NULL : &c->txn_world;
}

/* --- markers */
struct core_marks_wait {
	struct core_wait wait;
	struct core_marks *marks;
	struct core_partition *at;
	int16_t *code;
};

static void
stop_waiting(struct core_marks *m)
{
	rk_assert(m->core->magic == CORE_MAGIC);
	for (uint32_t i = 0; i < m->count; i++)
		core_unwait(&m->wait[i].wait);
	rk_timer_stop(m->core->timers, &m->timer);
	m->left = 0;
}

static void
committed(struct core_wait *wait, enum rk_err err)
{
	struct core_marks_wait *w = rk_of(wait, struct core_marks_wait, wait);
	struct core_marks *m = w->marks;

	rk_assert(m->left > 0);
	if (err == RK_OK && core_isr_insufficient(w->at))
		err = RK_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
	*w->code = rk_err_wire(err);
	if (--m->left > 0)
		return;
	stop_waiting(m);
	m->done(m);
}

static void
timed_out(struct rk_timer *t, int64_t now_ms)
{
	struct core_marks *m = rk_of(t, struct core_marks, timer);

	(void)now_ms;
	rk_assert(m->left > 0);
	for (uint32_t i = 0; i < m->count; i++)
		if (!rk_list_empty(&m->wait[i].wait.link)) {
			RK_RARE("txn: a marker is not committed in time");
			*m->wait[i].code = rk_err_wire(RK_REQUEST_TIMED_OUT);
		}
	stop_waiting(m);
	m->done(m);
}

static const struct st_producer *
known(struct core_partition *p, int64_t id)
{
	struct st_log *log;

	if (core_open(p, &log) != RK_OK || log == NULL)
		return NULL;
	const struct st_producers *all = st_log_producers(log);
	return all == NULL ? NULL : st_producers_get(all, id);
}

/* The producer's state if it has an open transaction in the partition. A log that cannot be opened fails the append. */
static const struct st_producer *
in_transaction(struct core_partition *p, int64_t producer_id)
{
	const struct st_producer *s = known(p, producer_id);

	return s != NULL && s->txn_first >= 0 ? s : NULL;
}

/* transaction.version 2: the epoch rises with every transaction, so the marker's is above its data's. One that is sent
 * again finds no transaction open, or the next one, whose data has the marker's own epoch. */
static enum rk_err
judge_epoch(struct core_partition *p, const marker_in *in)
{
	if (in->producer_id < 0 || in->producer_epoch < 0)
		return RK_UNKNOWN_SERVER_ERROR;
	const struct st_producer *ongoing = in->transaction_version < VERSION_2 ? NULL : in_transaction(p, in->producer_id);
	return ongoing != NULL && in->producer_epoch <= ongoing->epoch ? RK_INVALID_PRODUCER_EPOCH : RK_OK;
}

struct rk_str
core_marker_batch(int64_t producer_id, int16_t producer_epoch, int32_t coordinator_epoch, bool commit, int64_t wall_ms,
    struct rk_arena *a)
{
	uint8_t key[KEY_BYTES] = { 0 }, value[VALUE_BYTES] = { 0 };
	struct kp_build b;

	rk_assert(producer_id >= 0);
	rk_put16(key + 2, commit ? 1 : 0);
	rk_put32(value + 2, (uint32_t)coordinator_epoch);
	kp_build_start(&b, a, 0, KP_ATTR_TXN | KP_ATTR_CONTROL, wall_ms);
	kp_build_add(&b, wall_ms, (struct rk_str){ (char *)key, KEY_BYTES }, (struct rk_str){ (char *)value, VALUE_BYTES });
	return kp_build_end(&b, -1, producer_id, producer_epoch, -1);
}

static enum rk_err
append_marker(struct core_partition *p, const marker_in *in, struct core_append *a)
{
	struct core *c = core_of(p);

	a->own = a->transactional = true;
	a->raised = in->transaction_version >= VERSION_2;
	a->wall_ms = rk_wall(c->env);
	struct rk_str batch = core_marker_batch(in->producer_id, in->producer_epoch, in->coordinator_epoch,
	    in->transaction_result, a->wall_ms, a->arena);
	if (batch.len < 0)
		return RK_UNKNOWN_SERVER_ERROR;
	a->at = (uint8_t *)(uintptr_t)batch.at;
	a->len = batch.len;
	rk_assert(kp_batch_count(a->at) == 1);
	core_append(p, a);
	if (a->err != RK_OK)
		return a->err;
	rk_assert(a->need == a->base_offset + 1);
	if (p->topic->internal && c->above != NULL && c->above->marked != NULL)
		c->above->marked(c->above->arg, p, a->at);
	return RK_OK;
}

/* --- lost markers */

/* Segments are copied only below the last stable offset. DeleteRecords, however, can pass an ongoing transaction. */
bool
core_transaction_has_ended(const struct core_partition *p, int64_t first)
{
	return first >= 0 && p->topic->rules.maybe_tiered && rk_max(first, st_log_start(p->log)) < st_log_local_start(p->log);
}

static bool
has_remote_transaction(const struct core_partition *p)
{
	if (!p->topic->rules.maybe_tiered || p->log == NULL || !st_log_has_producers(p->log))
		return false;
	int64_t first = st_log_first_open(p->log);
	return first >= 0 && first < st_log_local_start(p->log);
}

bool
core_may_lack_markers(const struct core_partition *p)
{
	return (p->lineage->unclean_epoch > 0 || p->lineage->restore_epoch > 0 || p->missed_marker
	    || has_remote_transaction(p)) && !core_read_only(p);
}

static bool
replace_markers_soon(struct core_partition *p)
{
	const struct core_txn_world *w = &core_of(p)->txn_world;

	return w->replace_markers != NULL && core_check_leader(p, -1) == RK_OK && w->replace_markers(w->arg, p);
}

void
core_end_remote_transactions(struct core_partition *p)
{
	if (has_remote_transaction(p))
		(void)replace_markers_soon(p);
}

/* It is appended even if the ISR is too small, because the coordinator may forget the outcome. */
enum rk_err
core_replace_marker(struct core_partition *p, int64_t producer_id, bool commit)
{
	const struct st_producer *s = known(p, producer_id);
	int64_t first = s == NULL ? -1 : s->txn_first;
	marker_in in = { .producer_id = producer_id, .producer_epoch = s == NULL ? 0 : s->epoch, .transaction_result = commit,
		.coordinator_epoch = s == NULL ? 0 : rk_max(s->coordinator_epoch, 0), .transaction_version = VERSION_2 };
	struct rk_arena arena;
	struct core_append a = { .acks = 1, .arena = &arena };

	rk_assert(first >= 0 || !commit);
	rk_arena_init(&arena, SIZE_MAX);
	enum rk_err err = append_marker(p, &in, &a);
	rk_arena_free(&arena);
	if (err == RK_OK && first < 0)
		rk_say(RK_INFO, "%s-%d: appended an abort marker for producer %" PRId64 " at offset %" PRId64 ", because a mirror "
		    "has its transaction open. No record here is affected.", p->topic->name.at, p->index, producer_id, a.base_offset);
	else if (err == RK_OK && first >= st_log_local_start(p->log)
	    && st_log_epoch_at(p->log, first) >= rk_max(p->lineage->unclean_epoch, p->lineage->restore_epoch))
		/* It began later. Usually its marker is only waiting: before version 2, a raised epoch looks like a loss. */
		rk_say(RK_INFO, "%s-%d: %s the transaction of producer %" PRId64 " at offsets %" PRId64 " to %" PRId64 ", which its "
		    "coordinator has ended.", p->topic->name.at, p->index, commit ? "committed" : "aborted", producer_id, first,
		    a.base_offset);
	else if (err == RK_OK)
		rk_say(RK_WARN, "%s-%d: %s the transaction of producer %" PRId64 " at offsets %" PRId64 " to %" PRId64 ", which had "
		    "no marker after an unclean election, a restore or the loss of the log. %s", p->topic->name.at, p->index,
		    commit ? "committed" : "aborted", producer_id, first, a.base_offset,
		    commit ? "Its coordinator had committed it." : "Its coordinator had aborted it.");
	return err;
}

/* An open transaction that has ended, or is of an earlier epoch, has lost its marker. That must come first, or one
 * marker would decide two transactions. Version 2 leaves no other reason for an earlier epoch, so it shows the loss
 * even to a deposed leader, whose successor has the marker, and which does not know of the election. */
static bool
awaits_lost_marker(struct core_partition *p, int64_t producer_id, int32_t producer_epoch, bool version_2)
{
	const struct st_producer *s = in_transaction(p, producer_id);

	p->missed_marker |= version_2 && s != NULL && s->epoch < producer_epoch;
	if (s != NULL && core_transaction_has_ended(p, s->txn_first))
		(void)replace_markers_soon(p);
	else if (s == NULL || s->epoch >= producer_epoch || !replace_markers_soon(p))
		return false;
	RK_RARE("txn: a transaction waits for the lost marker of an earlier one");
	return true;
}

/* An operator's abort and a commit of version 2 cannot be meant for a later transaction of the same epoch. */
static bool
marker_must_wait(struct core_partition *p, const marker_in *in, const struct core_marks *m)
{
	const struct st_producer *s = in_transaction(p, in->producer_id);
	bool raised = in->transaction_version >= VERSION_2;
	bool exact = in->transaction_result ? raised : !raised && !m->hurried && !m->from_kafka;
	int32_t epoch = in->producer_epoch - raised;

	return s != NULL && !(exact && epoch <= s->epoch) && awaits_lost_marker(p, in->producer_id, epoch, raised);
}

/* --- markers that are not committed yet */
struct marked {
	int64_t producer_id, need;
	int32_t coordinator_epoch;
	int16_t epoch;
	uint16_t older; /* in its bucket: that entry's index + 1, or 0 */
	bool commit;
};
struct core_marked {
	struct marked *at; /* in the order of the log */
	uint32_t count, cap;
	uint16_t newest[BUCKETS]; /* by a hash of the producer ID: index + 1, or 0 */
};

void
core_marked_free(struct core_partition *p)
{
	if (p->marked == NULL)
		return;
	rk_mem_put(p->marked->at);
	rk_mem_put(p->marked);
	p->marked = NULL;
}

static void
on_rewind(void *arg, struct core_partition *p)
{
	(void)arg;
	core_marked_free(p);
}

void
core_markers_init(struct core *c)
{
	static const struct core_observer observer = { .on_rewind = on_rewind };

	core_observe(c, CORE_OBSERVER_MARKERS, &observer, NULL);
}

static uint16_t *
bucket(struct core_marked *k, int64_t producer_id)
{
	return &k->newest[rk_hash(&producer_id, sizeof producer_id, 0) % BUCKETS];
}

static void
add_to_bucket(struct core_marked *k, uint32_t i)
{
	uint16_t *newest = bucket(k, k->at[i].producer_id);

	k->at[i].older = *newest;
	*newest = (uint16_t)(i + 1);
}

static void
forget_committed(struct core_partition *p)
{
	struct core_marked *k = p->marked;
	uint32_t gone = 0;

	rk_assert(k->count > 0);
	while (gone < k->count && k->at[gone].need <= p->high)
		gone++;
	if (gone == k->count) {
		core_marked_free(p);
	} else if (gone > 0) {
		k->count -= gone;
		memmove(k->at, k->at + gone, k->count * sizeof *k->at);
		memset(k->newest, 0, sizeof k->newest);
		for (uint32_t i = 0; i < k->count; i++)
			add_to_bucket(k, i);
	}
}

/* The end that the same marker waits for; -1: it is not in the log, or committed. */
static int64_t
waits_already(struct core_partition *p, const marker_in *in)
{
	if (p->marked != NULL)
		forget_committed(p);
	struct core_marked *k = p->marked;
	for (uint32_t i = k == NULL ? 0 : *bucket(k, in->producer_id); i > 0; i = k->at[i - 1].older) {
		const struct marked *m = &k->at[i - 1];
		if (m->producer_id == in->producer_id && m->epoch == in->producer_epoch
		    && m->coordinator_epoch == in->coordinator_epoch && m->commit == in->transaction_result)
			return m->need;
	}
	return -1;
}

/* One that is not noted (there are too many) is appended again when it is sent again, which does no harm. */
static void
note(struct core_partition *p, const marker_in *in, int64_t need)
{
	rk_assert(p->leads && need > p->high);
	if (p->marked != NULL)
		forget_committed(p);
	if (p->marked == NULL)
		p->marked = rk_new(struct core_marked);
	else if (rk_limit_reached(PENDING_MARKERS, p->marked->count))
		return;
	struct core_marked *k = p->marked;
	*(struct marked *)rk_mem_room((void **)&k->at, k->count, &k->cap, sizeof *k->at) = (struct marked){
		.producer_id = in->producer_id, .need = need, .coordinator_epoch = in->coordinator_epoch,
		.epoch = in->producer_epoch, .commit = in->transaction_result };
	rk_assert(k->count == 0 || k->at[k->count - 1].need <= need);
	add_to_bucket(k, k->count++);
	rk_assert(k->count <= RK_DEFAULT_PENDING_MARKERS);
}

/* With transaction.version 2, each marker has a producer epoch of its own. */
static bool
is_in_log(struct core_partition *p, const marker_in *in)
{
	const struct st_producer *s = in->transaction_version < VERSION_2 ? NULL : known(p, in->producer_id);

	return s != NULL && s->txn_first < 0 && s->epoch == in->producer_epoch
	    && s->coordinator_epoch == in->coordinator_epoch;
}

/* Appends one marker to one partition. RK_OK and *need past the high watermark: it is not committed yet. */
static enum rk_err
append(struct core_partition *p, const marker_in *in, const struct core_marks *m, int64_t *need)
{
	struct core *c = core_of(p);
	struct core_append a = { .acks = -1, .arena = m->arena };

	if (core_check_leader(p, -1) != RK_OK)
		return RK_NOT_LEADER_OR_FOLLOWER;
	/* The source decides a mirror topic's transactions. A pending topic may become writable again, and need the marker. */
	if (core_read_only(p)) {
		RK_RARE("txn: a marker arrives for a mirror topic");
		return p->topic->mirror->state == META_MIRROR_PENDING ? RK_NOT_LEADER_OR_FOLLOWER : RK_OK;
	}
	enum rk_err err = core_jump_prepare(p);
	if (err == RK_OK)
		err = judge_epoch(p, in);
	if (err != RK_OK)
		return err;
	/* An equal marker that waits for its commit precedes the open transaction, and so does not end it. */
	bool ongoing = in_transaction(p, in->producer_id) != NULL;
	if (!ongoing && !c->stopping && !core_broken(p) && (*need = waits_already(p, in)) >= 0) {
		RK_RARE("txn: a repeated marker waits for the first copy");
		return RK_OK;
	}
	if (m->repeats && !c->stopping && !core_broken(p) && is_in_log(p, in)) {
		if (p->high < core_end(p)) /* its offset is unknown, and an earlier leader may have left it uncommitted */
			note(p, in, *need = core_end(p));
		return *need < 0 && core_isr_insufficient(p) ? RK_NOT_ENOUGH_REPLICAS : RK_OK;
	}
	/* The open transaction may be the producer's next one. If not, the coordinator sends the marker again, in order. */
	if (m->repeats && in->transaction_version < VERSION_2 && ongoing)
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (marker_must_wait(p, in, m))
		return RK_NOT_LEADER_OR_FOLLOWER;
	if ((err = append_marker(p, in, &a)) != RK_OK)
		return err;
	*need = core_acked(p, &a) ? -1 : a.need;
	if (*need >= 0)
		note(p, in, *need);
	return RK_OK;
}

static bool
opens_files(const struct core_partition *p)
{
	return p->log == NULL || core_is_cold(p);
}

/* opened counts the logs that the request has created or loaded. Past its limit, the coordinator has to ask again.
 * Continuing in a later turn instead could append a marker after the coordinator has resent it and moved on. */
static void
mark_one(struct core_marks *m, struct rk_str topic, const marker_in *in, row *o, uint32_t *opened)
{
	struct core_partition *p = core_partition(core_topic_named(m->core, topic), o->partition_index);
	enum rk_err err = RK_UNKNOWN_TOPIC_OR_PARTITION;
	int64_t need = -1;

	if (p != NULL && !core_offline(p)) {
		bool opens = opens_files(p);
		err = opens && *opened >= CORE_COLD_AT_ONCE ? RK_NOT_LEADER_OR_FOLLOWER : append(p, in, m, &need);
		*opened += opens && !opens_files(p);
	}
	o->error_code = rk_err_wire(err);
	if (need < 0)
		return;
	struct core_marks_wait *w = &m->wait[m->count++];
	*w = (struct core_marks_wait){ .wait = { .need = need, .wake = committed }, .marks = m, .at = p,
		.code = &o->error_code };
	rk_list_init(&w->wait.link);
	m->left++;
	rk_assert(m->left > 0 && need > p->high);
	core_wait_acks(p, &w->wait);
}

/* The answer's rows; the number of them, or -1 when the arena is over. */
static int64_t
shape(struct rk_arena *a, const struct kp_write_txn_markers_req *q, struct kp_write_txn_markers_res *res)
{
	int64_t rows = 0;

	res->markers.len = 0;
	res->markers.at = rk_arena_get(a, (size_t)rk_max(q->markers.len, 0) + 1, sizeof *res->markers.at);
	for (int32_t i = 0; i < q->markers.len && res->markers.at != NULL; i++) {
		const marker_in *in = &q->markers.at[i];
		marker_out *o = &res->markers.at[res->markers.len++];
		o->producer_id = in->producer_id;
		o->topics.len = 0;
		o->topics.at = rk_arena_get(a, (size_t)rk_max(in->topics.len, 0) + 1, sizeof *o->topics.at);
		for (int32_t k = 0; k < in->topics.len && o->topics.at != NULL; k++) {
			int32_t n = rk_max(in->topics.at[k].partition_indexes.len, 0);
			row *r = rk_arena_get(a, (size_t)n + 1, sizeof *r);
			for (int32_t j = 0; j < n && r != NULL; j++)
				r[j].partition_index = in->topics.at[k].partition_indexes.at[j];
			o->topics.at[k].name = in->topics.at[k].name;
			o->topics.at[k].partitions.at = r;
			o->topics.at[k].partitions.len = r == NULL ? 0 : n;
			o->topics.len++;
			rows += n;
		}
	}
	return a->over ? -1 : rows;
}

/* A marker that is committed between two attempts waits for a new offset. With a constant wait and a steady
 * replication latency, that could always happen, and the transaction would never end. */
static int64_t
wait_ms(const struct core_marks *m)
{
	if (!m->hurried)
		return m->core->conf->request_timeout_ms;
	return CORE_MARKS_HURRY_MS + (m->repeats ? (int64_t)(rk_chance(m->core->env) % RETRY_JITTER_MS) : 0);
}

bool
core_marks_write(struct core *c, struct core_marks *m, const struct kp_write_txn_markers_req *q,
    struct kp_write_txn_markers_res *res)
{
	rk_assert(c->magic == CORE_MAGIC && m->done != NULL);
	m->core = c;
	m->count = m->left = 0;
	m->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = timed_out };
	int64_t rows = shape(m->arena, q, res);
	m->wait = rows < 0 ? NULL : rk_arena_get(m->arena, (size_t)rows + 1, sizeof *m->wait);
	if (m->wait == NULL)
		return false;
	uint32_t opened = 0;
	m->left = 1; /* not from inside */
	for (int32_t i = 0; i < res->markers.len; i++)
		for (int32_t k = 0; k < res->markers.at[i].topics.len; k++) {
			struct kp_write_txn_markers_res_markers_topics *t = &res->markers.at[i].topics.at[k];
			for (int32_t j = 0; j < t->partitions.len; j++)
				mark_one(m, t->name, &q->markers.at[i], &t->partitions.at[j], &opened);
		}
	rk_assert(m->count <= rows && m->left >= 1);
	if (--m->left == 0)
		return false;
	rk_timer_set(c->timers, &m->timer, rk_now(c->env) + wait_ms(m));
	return true;
}

void
core_marks_forget(struct core_marks *m)
{
	if (m->left > 0)
		stop_waiting(m);
}

/* --- guards */
struct guard {
	struct rk_node node;
	struct rk_list link; /* the least used first */
	uint64_t number;
	int64_t producer_id, used_ms;
	int32_t lowest;      /* sequence that was asked for: what comes before must have been appended */
	uint32_t tenant;
	int16_t epoch;
	bool adds;
};
struct core_guards {
	struct rk_map by_id;
	struct rk_list used;
	struct rk_charge charge;
};

/* Those of an internal topic have no tenant to be charged to, and GUARDS_MAX bounds them. */
static int64_t
guards_bytes(const struct core_partition *p)
{
	const struct core_guards *all = p->guards;

	return all == NULL || p->topic->internal ? 0
	    : rk_heap_bytes(sizeof *all) + rk_map_bytes(&all->by_id) + all->by_id.count * rk_heap_bytes(sizeof(struct guard));
}

static void
recount_log(struct st_log *log, struct rk_usage *u)
{
	u->bytes[RK_STATE_PRODUCERS] += log == NULL ? 0 : st_log_producer_bytes(log);
	u->bytes[RK_STATE_SEGMENTS] += log == NULL ? 0 : st_log_segment_bytes(log);
}

void
core_producers_recount(struct core *c, struct rk_usage *u)
{
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			const struct core_partition *p = t->partition[i];
			struct st_log *future;
			uint32_t dir;
			recount_log(p == NULL ? core_departed_log(t, (int32_t)i) : p->log, u);
			if (p == NULL)
				continue;
			u->bytes[RK_STATE_PRODUCERS] += guards_bytes(p);
			if (core_moving(p, &dir, &future))
				recount_log(future, u);
		}
}

static struct guard *
find(const struct core_partition *p, int64_t id)
{
	if (p->guards == NULL)
		return NULL;
	for (struct rk_node *n = rk_map_first(&p->guards->by_id, rk_hash(&id, sizeof id, 0)); n != NULL; n = rk_map_next(n))
		if (rk_of(n, struct guard, node)->producer_id == id)
			return rk_of(n, struct guard, node);
	return NULL;
}

static void
drop(struct core_partition *p, struct guard *g)
{
	rk_assert(p->guards != NULL && p->guards->by_id.count > 0);
	rk_map_del(&p->guards->by_id, &g->node);
	rk_list_del(&g->link);
	rk_mem_put(g);
	rk_charge_set(&p->guards->charge, guards_bytes(p));
}

static void
drop_and_free(struct core_partition *p, struct guard *g)
{
	drop(p, g);
	if (p->guards->by_id.count == 0)
		core_guards_free(p);
}

void
core_guard_over(struct core_partition *p, const uint8_t *batch, bool raised)
{
	struct guard *g = find(p, kp_batch_producer(batch));
	bool marker = (kp_batch_attr(batch) & KP_ATTR_CONTROL) != 0;
	int16_t epoch = kp_batch_producer_epoch(batch);

	rk_assert(marker || !raised);
	if (g != NULL && !(raised && (g->epoch > epoch || (g->adds && g->epoch == epoch))))
		drop_and_free(p, g);
}

void
core_guards_free(struct core_partition *p)
{
	if (p->guards == NULL)
		return;
	while (!rk_list_empty(&p->guards->used))
		drop(p, rk_of(p->guards->used.next, struct guard, link));
	rk_charge_close(&p->guards->charge);
	rk_map_free(&p->guards->by_id);
	rk_mem_put(p->guards);
	p->guards = NULL;
}

void
core_guards_expire(struct core_partition *p, int64_t now_ms, int64_t expire_ms)
{
	while (p->guards != NULL) {
		struct guard *g = rk_of(p->guards->used.next, struct guard, link);
		rk_assert(!rk_list_empty(&p->guards->used));
		if (now_ms - g->used_ms < expire_ms)
			return;
		RK_RARE("txn: a verification guard expires");
		drop_and_free(p, g);
	}
}

/* A dropped guard fails its verification, if that is still running. So a tenant that has half of the guards replaces
 * one of its own. */
static void
make_room(struct core_partition *p, uint32_t tenant)
{
	struct guard *oldest = rk_of(p->guards->used.next, struct guard, link), *oldest_own = NULL;
	uint32_t own = 0;

	for (struct rk_list *m = p->guards->used.next; tenant != 0 && m != &p->guards->used; m = m->next)
		if (rk_of(m, struct guard, link)->tenant == tenant && own++ == 0)
			oldest_own = rk_of(m, struct guard, link);
	rk_ledger_count_overflow(core_of(p)->env->ledger, RK_STATE_GUARDS);
	drop(p, own >= GUARDS_MAX / 2 ? oldest_own : oldest);
}

static struct guard *
take(struct core_partition *p, const struct core_intent *x)
{
	struct core *c = core_of(p);
	struct guard *g = find(p, x->producer_id);

	if (p->guards == NULL) {
		p->guards = rk_new(struct core_guards);
		rk_list_init(&p->guards->used);
		rk_charge_open(&p->guards->charge, c->env->ledger, RK_STATE_PRODUCERS, p->topic->name);
		core_clean_soon(c);
	}
	if (g == NULL) {
		if (p->guards->by_id.count >= GUARDS_MAX)
			make_room(p, x->tenant);
		g = rk_new(struct guard);
		*g = (struct guard){ .number = ++c->guards, .producer_id = x->producer_id, .epoch = x->producer_epoch,
			.lowest = x->sequence, .tenant = x->tenant, .adds = x->adds };
		rk_map_add(&p->guards->by_id, &g->node, rk_hash(&g->producer_id, sizeof g->producer_id, 0));
		rk_charge_set(&p->guards->charge, guards_bytes(p));
	} else {
		rk_list_del(&g->link);
	}
	g->used_ms = rk_now(c->env);
	rk_list_add(&p->guards->used, &g->link);
	if (x->producer_epoch > g->epoch) {
		g->epoch = x->producer_epoch;
		g->lowest = x->sequence;
	} else if (x->producer_epoch == g->epoch) {
		g->lowest = rk_min(g->lowest, x->sequence);
	}
	rk_assert(p->guards->by_id.count > 0 && g->number > 0);
	return g;
}

struct core_intent
core_intent(const uint8_t *batch, bool adds)
{
	return (struct core_intent){ kp_batch_producer(batch), kp_batch_producer_epoch(batch), kp_batch_sequence(batch),
		adds, 0 };
}

static bool
is_open(struct core_partition *p, const struct core_intent *x)
{
	const struct st_producer *s = known(p, x->producer_id);

	return s != NULL && s->txn_first >= 0 && s->epoch == x->producer_epoch;
}

enum rk_err
core_unverified(struct core_partition *p, const struct core_intent *x, uint64_t *guard)
{
	struct core *c = core_of(p);

	rk_assert(x->producer_id >= 0);
	*guard = 0;
	if (!x->adds && !c->conf->transaction_partition_verification_enable)
		return RK_OK;
	if (core_check_leader(p, -1) != RK_OK)
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (core_read_only(p))
		return RK_OK; /* the append refuses it */
	enum rk_err err = core_jump_prepare(p);
	if (err != RK_OK || is_open(p, x))
		return err;
	const struct st_producer *s = known(p, x->producer_id);
	if (s != NULL && s->epoch > x->producer_epoch) {
		RK_RARE("txn: a partition knows that a producer is fenced");
		return RK_INVALID_PRODUCER_EPOCH; /* no coordinator needs to be asked about a zombie */
	}
	if (!p->topic->internal && find(p, x->producer_id) == NULL && !core_admit_producer(p, x->producer_id, false))
		return RK_POLICY_VIOLATION;
	*guard = take(p, x)->number;
	return RK_OK;
}

enum rk_err
core_verified(struct core_partition *p, const struct core_intent *x, uint64_t guard)
{
	const struct guard *g = find(p, x->producer_id);

	if (!is_open(p, x) && core_of(p)->conf->transaction_partition_verification_enable
	    && (g == NULL || g->number != guard))
		return RK_INVALID_TXN_STATE;
	/* Before the verification, the marker is usually just on its way. Every client retries these errors. */
	if (awaits_lost_marker(p, x->producer_id, x->producer_epoch, x->adds))
		return x->sequence < 0 ? RK_COORDINATOR_NOT_AVAILABLE : RK_NOT_ENOUGH_REPLICAS;
	if (g == NULL || x->sequence < 0)
		return RK_OK;
	if (x->sequence > g->lowest || (g->adds && x->sequence != 0 && known(p, x->producer_id) == NULL)) {
		RK_RARE("txn: a verified batch overtakes an earlier one");
		return RK_OUT_OF_ORDER_SEQUENCE_NUMBER;
	}
	return RK_OK;
}
