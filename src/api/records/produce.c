/* produce.c - key 0: batches to the logs, and the wait for their acknowledgement.
 *
 * Batches of a transaction may have to be asked for first (verify.h); the requests behind on the connection wait until
 * they are appended, so that a producer's batches keep their order. So it is with batches that take long to check
 * (early.h), and with a request for so many partitions that it takes several turns (steps.h).
 *
 * The bytes stay in the request's frame: checked, stamped with their offsets there, written once. A
 * request whose acks=all is not met at once waits on its partitions and on one timer. Kafka answers
 * a partition that is named twice once, with the later records: so do we. */
#include "base/mem.h"
#include "protocol/batch.h"
#include "protocol/gen/produce.h"
#include "src/api/account.h"
#include "src/api/records/early.h"
#include "src/api/may.h"
#include "src/api/records/verify.h"
#include "src/api/steps.h"
#include "src/api/tenant.h"
#include "src/config/config.h"
#include "src/core/core.h"
#include "src/core/lease.h"
#include "src/core/problems.h"
#include "src/core/replication/racks.h"
#include "storage/remote/segment.h"

typedef struct kp_produce_req_topic_data topic_in;
typedef struct kp_produce_req_topic_data_partition_data part_in;
typedef struct kp_produce_res_responses topic_out;
typedef struct kp_produce_res_responses_partition_responses part_out;
typedef struct kp_produce_res_responses_partition_responses_record_errors record_error;

/* A client's timeout is meant for replicas, of which a single one never makes it wait in Kafka; a
 * disk gets this long at least. */
enum { SYNC_MS = 1000 };
enum { PRELOADED = 16 }; /* batches whose state is loaded into the CPU's cache together */

struct produce;
struct part { /* one partition that waits for its acknowledgement, or for a confirmation of its refusal */
	struct core_confirmation on;
	struct produce *produce;
	struct core_partition *at;
	part_out *out;
};
struct produce {
	struct api_call *call;
	struct rk_timer timer;
	struct part *part;
	uint32_t parts, left; /* left: still waiting, plus one until the last step */
	struct kp_records *absent; /* by number: batches for partitions that were unknown on arrival; NULL: there are none */
	struct api_steps steps;
	int32_t topic, index, number; /* the next batch: its topic, its place in that and in the whole request */
	int32_t prefetched;           /* the reads for the batches below this number have been started */
	int64_t began_ms;
	struct api_verify verify;
	struct api_early early;
};

static void
fail(part_out *o, enum rk_err err)
{
	o->error_code = rk_err_wire(err);
	o->base_offset = o->log_append_time_ms = o->log_start_offset = -1;
}

static void
finish(struct produce *w)
{
	struct api_call *c = w->call;

	for (uint32_t i = 0; i < w->parts; i++)
		core_unwait(&w->part[i].on.wait);
	rk_timer_stop(c->shared->timers, &w->timer);
	c->abandon = NULL;
	api_finish(c);
}

static void
acked(struct core_wait *wait, enum rk_err err)
{
	struct part *p = rk_of(wait, struct part, on.wait);
	struct produce *w = p->produce;

	rk_assert(w->left > 0);
	if (err == RK_OK && p->out->error_code == 0 && core_isr_insufficient(p->at))
		err = RK_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
	if (err != RK_OK)
		p->out->error_code = rk_err_wire(err);
	if (--w->left == 0)
		finish(w);
}

static void
timed_out(struct rk_timer *timer, int64_t now_ms)
{
	struct produce *w = rk_of(timer, struct produce, timer);

	(void)now_ms;
	for (uint32_t i = 0; i < w->parts; i++)
		if (!rk_list_empty(&w->part[i].on.wait.link))
			w->part[i].out->error_code = rk_err_wire(RK_REQUEST_TIMED_OUT);
	finish(w);
}

/* The connection is gone: the append goes its way, nobody waits for it. */
static void
abandoned(struct api_call *c)
{
	finish(c->wait);
}

static void
record_errors(struct api_call *c, const struct core_append *a, part_out *o)
{
	record_error *e =
	    a->errors == 0 ? NULL : rk_arena_get(&c->arena, (size_t)a->errors, sizeof *e);

	o->error_message = a->message;
	o->record_errors.at = e;
	o->record_errors.len = e == NULL ? 0 : a->errors;
	for (int32_t i = 0; i < o->record_errors.len; i++) {
		e[i].batch_index = a->error[i].index;
		e[i].batch_index_error_message = rk_str_of(a->error[i].message);
	}
}

/* Null: it is named by an id that nobody knows. */
static struct rk_str
name_of(const struct api_call *c, const topic_in *t)
{
	if (c->head.version < 13)
		return t->name;
	const struct core_topic *known = core_topic_of(c->shared->core, t->topic_id);
	return known == NULL ? RK_STR_NULL : known->name;
}

/* Who sent what, and why it was refused. That a partition has moved or a disk has failed is not the client's
 * doing, and is said elsewhere. */
static void
say_refused(struct api_call *c, const topic_in *t, int32_t partition, enum rk_err err, struct rk_str why)
{
	if (err == RK_NOT_LEADER_OR_FOLLOWER || err == RK_UNKNOWN_TOPIC_OR_PARTITION
	    || err == RK_UNKNOWN_TOPIC_ID || err == RK_KAFKA_STORAGE_ERROR
	    || (err == RK_NOT_ENOUGH_REPLICAS && why.len <= 0))
		return;
	struct rk_str topic = name_of(c, t).len > 0 ? name_of(c, t) : rk_lit("?");
	rk_say_limited(&c->shared->odd_records, c->now_ms, RK_WARN,
	    "Rejected records from %s (client id %.*s) for partition %.*s-%d: %s, %s%.*s", c->who->peer,
	    (int)rk_max(c->head.client_id.len, 0), c->head.client_id.at, topic.len, topic.at, partition,
	    rk_err_name(err), why.len > 0 ? "" : rk_err_text(err), (int)rk_max(why.len, 0), why.at);
}

static bool
admin(const struct api_call *c)
{
	return rk_str_is(c->head.client_id, "__admin_client");
}

/* What its verification says against appending the batch. A leadership that went and came back may have missed a
 * marker: the client asks again. */
static enum rk_err
unfit(const struct core_partition *p, const struct api_verdict *v)
{
	if (v == NULL || v->err != RK_OK)
		return v == NULL ? RK_OK : v->err;
	return v->guard != 0 && v->leader_epoch != p->leader_epoch ? RK_NOT_LEADER_OR_FOLLOWER : RK_OK;
}

/* The batch has come to need a verification while the request waited, for example because this broker became the
 * leader. A retry gets one, whereas INVALID_TXN_STATE is fatal for the producer. */
static bool
lacks_verification(const struct core_append *a)
{
	return a->err == RK_INVALID_TXN_STATE && a->guard == 0 && a->transactional && core_transactional(a->at, a->len);
}

/* It includes the principal, so that a denied batch cannot hold up another user's producer. */
static uint64_t
place_of(const struct api_call *c, const topic_in *t, int32_t partition)
{
	uint64_t seed = rk_hash(c->who->principal.at, (size_t)rk_max(c->who->principal.len, 0), (uint64_t)partition);

	return c->head.version >= 13 ? rk_hash(&t->topic_id, sizeof t->topic_id, seed)
	    : rk_hash(t->name.at, (size_t)rk_max(t->name.len, 0), seed);
}

/* For records that are taken out of the request before their turn. */
static void
note_missed(struct api_call *c, const topic_in *t, int32_t partition, struct kp_records records, enum rk_err err)
{
	struct core_append a = { .at = records.at, .len = records.len, .place = place_of(c, t, partition) };

	core_missed(c->shared->core, &a, api_owner(c), err);
}

/* Appends to one partition; NULL: answered, else it waits for p->high to reach *need. v NULL: nothing was asked.
 * early NULL: it was not checked. */
static struct core_partition *
append(struct api_call *c, const struct kp_produce_req *q, const topic_in *t, const part_in *in,
    const struct api_verdict *v, const struct core_early *early, part_out *o, int64_t *need)
{
	struct core_append a = {.at = in->records.at,
	    .len = in->records.len,
	    .acks = q->acks,
	    .arena = &c->arena,
	    .wall_ms = c->wall_ms,
	    .prescanned = core_prescan_find(c->prescan, in->records.at)};
	struct core_partition *p;

	if (early != NULL)
		a = early->append;
	a.transactional = q->transactional_id.len >= 0;
	a.adds = api_verify_adds(c->head.version);
	a.restarts = c->who->client != NULL && strcmp(c->who->client->software, "apache-kafka-java") == 0;
	a.guard = v == NULL ? 0 : v->guard;
	a.place = place_of(c, t, in->index);
	if (o->error_code != 0)
		return NULL; /* barred or absent */
	enum rk_err err =
	    core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name, in->index, &p);

	if (err == RK_OK && early == NULL)
		err = core_only_batch(&a, c->head.version);
	/* The batch has come to need a codec while the request waited, or there was no memory to pass it to a worker. */
	if (err == RK_OK && early == NULL && (((struct produce *)c->wait)->early.waited || c->arena.over)
	    && core_needs_codec(p, &a))
		err = RK_REQUEST_TIMED_OUT;
	if (err == RK_OK)
		err = unfit(p, v);
	if (err == RK_OK && (q->acks < -1 || q->acks > 1))
		err = RK_INVALID_REQUIRED_ACKS;
	if (err != RK_OK) {
		fail(o, err);
		o->error_message = v == NULL ? RK_STR_NULL : v->message;
		say_refused(c, t, in->index, err, RK_STR_NULL);
		core_missed(c->shared->core, &a, api_owner(c), err);
		if (err == RK_NOT_LEADER_OR_FOLLOWER)
			o->current_leader.leader_id = -1;
		return NULL;
	}
	p->topic->counts.produce_requests++;
	core_counts(c->shared->core)->produce_requests++;
	a.admin = admin(c);
	c->shared->env->frame = &c->frame;
	api_tenant_append(c, p, &a);
	c->shared->env->frame = NULL;
	a.err = lacks_verification(&a) ? RK_NOT_LEADER_OR_FOLLOWER : a.err;
	o->error_code = rk_err_wire(a.err);
	o->base_offset = a.base_offset;
	o->log_append_time_ms = a.append_ms;
	o->log_start_offset = a.log_start;
	if (a.err != RK_OK) {
		o->base_offset = -1;
		record_errors(c, &a, o);
		say_refused(c, t, in->index, a.err, a.message);
		core_problem_rejected(p, &a, c->who->peer, c->head.client_id);
		core_missed(c->shared->core, &a, api_owner(c), a.err);
		if (a.err == RK_NOT_LEADER_OR_FOLLOWER) {
			o->current_leader.leader_id = p->leader;
			o->current_leader.leader_epoch = p->leader_epoch;
		}
		return NULL;
	}
	*need = a.need;
	return a.acks == -1 && !core_acked(p, &a) ? p : NULL; /* the core may have raised acks=1 (lease.h) */
}

/* Records in __remote_log_metadata can delete any tiered topic's data, so only brokers and the restore command write
 * them. */
static bool
is_metadata_writer(struct api_call *c, bool only_asked)
{
	struct rk_str id = c->head.client_id;

	id.len = (int32_t)rk_min(id.len, sizeof ST_REMOTE_CLIENT_ID - 1);
	return rk_str_is(id, ST_REMOTE_CLIENT_ID)
	    && (only_asked ? api_sees_cluster : api_may_cluster)(c, ACCESS_CLUSTER_ACTION);
}

/* May the caller write to it? An id that nobody knows is told before any right is asked for. */
static bool
may_write(struct api_call *c, const topic_in *t, bool only_asked)
{
	if (rk_str_is(name_of(c, t), ST_REMOTE_TOPIC) && !is_metadata_writer(c, only_asked))
		return false;
	if (api_free(c))
		return true;
	struct rk_str name = name_of(c, t);
	return name.len < 0 || api_judged(c, ACCESS_WRITE, ACCESS_TOPIC, name, only_asked);
}

/* What may not be written is answered, and has no records any more: nobody looks at them or asks about them. */
static void
bar(struct api_call *c, const struct kp_produce_req *q, struct kp_produce_res *res)
{
	for (int32_t i = 0; i < q->topic_data.len; i++) {
		topic_in *t = &q->topic_data.at[i];
		if (may_write(c, t, false))
			continue;
		for (int32_t k = 0; k < t->partition_data.len; k++) {
			part_in *in = &t->partition_data.at[k];
			note_missed(c, t, in->index, in->records, RK_TOPIC_AUTHORIZATION_FAILED);
			in->records = (struct kp_records){ .len = -1 };
			fail(&res->responses.at[i].partition_responses.at[k], RK_TOPIC_AUTHORIZATION_FAILED);
		}
	}
}

/* Fails the partitions that are unknown now, and takes their records out of the request. They may appear while it
 * waits, but it has neither dropped their duplicates nor authorized their topic IDs. False: there is no memory. */
static bool
fail_absent(struct produce *w, const struct kp_produce_req *q, struct kp_produce_res *res, uint32_t parts)
{
	struct api_call *c = w->call;
	struct kp_records *absent = w->absent = rk_arena_get(&c->arena, parts, sizeof *absent);
	struct core_partition *p;

	for (int32_t i = 0; i < q->topic_data.len && absent != NULL; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++, absent++) {
			const topic_in *t = &q->topic_data.at[i];
			part_in *in = &t->partition_data.at[k];
			part_out *o = &res->responses.at[i].partition_responses.at[k];
			enum rk_err err = core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name, in->index, &p);
			if (err == RK_OK || o->error_code != 0)
				continue;
			fail(o, err);
			*absent = in->records;
			in->records = (struct kp_records){ .len = -1 };
		}
	return absent != NULL;
}

/* Kafka looks at the first batch of every partition before anything else: sizes and magics that
 * cannot be fail the request as a whole, and so do transactional records without a transactional
 * id, or with one that is not the caller's. Null records for a partition that exists, and that may be written to, make
 * it stumble: then there is no answer at all. */
static enum rk_err
look(struct api_call *c, const struct kp_produce_req *q, bool *null, struct rk_str *message)
{
	struct core_partition *p;
	bool mine = api_free(c); /* the transactional id */

	for (int32_t i = 0; i < q->topic_data.len; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++) {
			const topic_in *t = &q->topic_data.at[i];
			const struct kp_records *r = &t->partition_data.at[k].records;
			if (r->len < 0) {
				if (core_find(c->shared->core, c->head.version >= 13, t->topic_id,
					t->name, t->partition_data.at[k].index, &p)
				    == RK_OK && may_write(c, t, true))
					*null = true;
				continue;
			}
			enum rk_err err = core_peek(r->at, r->len, &c->arena, message);
			if (err == RK_CORRUPT_MESSAGE)
				return err;
			if (err != RK_OK || !core_transactional(r->at, r->len))
				continue;
			if (q->transactional_id.len < 0
			    || (!mine && !api_may_do(c, ACCESS_WRITE, ACCESS_TRANSACTIONAL_ID, q->transactional_id)))
				return RK_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
			mine = true;
		}
	return RK_OK;
}

static bool
answer_shape(
    struct api_call *c, const struct kp_produce_req *q, struct kp_produce_res *res, uint32_t *parts)
{
	*parts = 0;
	res->responses.at = rk_arena_get(
	    &c->arena, (size_t)rk_max(q->topic_data.len, 1), sizeof *res->responses.at);
	if (res->responses.at == NULL)
		return false;
	res->responses.len = (int32_t)rk_max(q->topic_data.len, 0);
	for (int32_t i = 0; i < res->responses.len; i++) {
		const topic_in *t = &q->topic_data.at[i];
		topic_out *o = &res->responses.at[i];
		o->name = t->name;
		o->topic_id = t->topic_id;
		o->partition_responses.len = (int32_t)rk_max(t->partition_data.len, 0);
		o->partition_responses.at = rk_arena_get(&c->arena,
		    (size_t)rk_max(t->partition_data.len, 1), sizeof *o->partition_responses.at);
		if (o->partition_responses.at == NULL)
			return false;
		for (int32_t k = 0; k < o->partition_responses.len; k++) {
			part_out *p = &o->partition_responses.at[k];
			p->index = t->partition_data.at[k].index;
			p->error_message = RK_STR_NULL;
			p->base_offset = p->log_append_time_ms = p->log_start_offset = -1;
			p->current_leader.leader_id = p->current_leader.leader_epoch = -1;
			++*parts;
		}
	}
	return true;
}

static void
fail_all(struct kp_produce_res *res, enum rk_err err, struct rk_str message)
{
	for (int32_t i = 0; i < res->responses.len; i++)
		for (int32_t k = 0; k < res->responses.at[i].partition_responses.len; k++) {
			fail(&res->responses.at[i].partition_responses.at[k], err);
			res->responses.at[i].partition_responses.at[k].error_message = message;
		}
}

/* Drops all but the last mention of each partition from the request (and the answer's shape). False: it names an
 * unknown partition, whose mentions all stay. */
static bool
drop_repeats(struct api_call *c, const struct kp_produce_req *q)
{
	uint32_t visit = core_visit(c->shared->core);
	bool known = true;

	for (int32_t i = q->topic_data.len - 1; i >= 0; i--) {
		topic_in *t = &q->topic_data.at[i];
		int32_t kept = t->partition_data.len;
		for (int32_t k = t->partition_data.len - 1; k >= 0; k--) {
			struct core_partition *p;
			if (core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name,
				t->partition_data.at[k].index, &p)
				!= RK_OK
			    || p->visit != visit) {
				t->partition_data.at[--kept] = t->partition_data.at[k];
				known = known && p != NULL;
				if (p != NULL)
					p->visit = visit;
			}
		}
		t->partition_data.at += kept;
		t->partition_data.len -= kept;
	}
	int32_t to = 0;
	for (int32_t i = 0; i < q->topic_data.len; i++)
		if (q->topic_data.at[i].partition_data.len > 0)
			q->topic_data.at[to++] = q->topic_data.at[i];
	((struct kp_produce_req *)(uintptr_t)q)->topic_data.len = to;
	return known;
}

/* Right after the append, so that the request hears of every later change of the partition. */
static void
wait_for_acks(struct produce *w, struct core_partition *at, int64_t need, part_out *o)
{
	struct part *p = &w->part[w->parts++];

	*p = (struct part){ .on.wait = { .need = need, .wake = acked }, .produce = w, .at = at, .out = o };
	w->left++;
	core_wait_acks(at, &p->on.wait);
}

/* The batch that is missing here may be at a newer leader. After OUT_OF_ORDER_SEQUENCE_NUMBER, the producer would fail,
 * or send stored batches again in a new epoch. So only a confirmed leader returns it. */
static void
confirm_refusal(struct produce *w, const topic_in *t, part_out *o)
{
	struct api_call *c = w->call;
	struct part *p = &w->part[w->parts];

	*p = (struct part){ .on.wait.wake = acked, .produce = w, .out = o };
	if (core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name, o->index, &p->at) == RK_OK
	    && core_lease_confirm(p->at, &p->on)) {
		w->parts++;
		w->left++;
	}
}

/* Begins the wait of what append left open. */
static enum api_fate
wait_for(struct api_call *c, const struct kp_produce_req *q, struct produce *w)
{
	c->abandon = abandoned;
	rk_timer_set(c->shared->timers, &w->timer, c->now_ms + rk_max(q->timeout_ms, SYNC_MS));
	return API_LATER;
}

static bool
any_error(const struct kp_produce_res *res)
{
	for (int32_t i = 0; i < res->responses.len; i++)
		for (int32_t k = 0; k < res->responses.at[i].partition_responses.len; k++)
			if (res->responses.at[i].partition_responses.at[k].error_code != 0)
				return true;
	return false;
}

/* The log of a batch, if appending to it would first read from the disk; else NULL. */
static struct st_log *
cold_log(const struct api_call *c, const topic_in *t, int32_t index)
{
	const part_in *in = &t->partition_data.at[index];
	struct core_partition *p;

	if (in->records.len <= 0
	    || core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name, in->index, &p) != RK_OK)
		return NULL;
	return p->leads && p->log != NULL && st_log_end_is_cold(p->log) ? p->log : NULL;
}

/* Starts the reads for as many of the next batches as a turn allows. */
static void
prefetch(struct produce *w, const struct kp_produce_req *q)
{
	struct api_steps turn = { .call = w->call };

	w->prefetched = w->number;
	for (int32_t i = w->topic, k = w->index; i < q->topic_data.len; i++, k = 0)
		for (; k < q->topic_data.at[i].partition_data.len; k++, w->prefetched++) {
			if (!api_steps_more(&turn))
				return;
			const struct st_log *log = cold_log(w->call, &q->topic_data.at[i], k);
			if (log != NULL)
				st_log_prefetch_end(log);
		}
}

/* True: the next append needs a read, for which only this connection should wait, and not the whole node. That does not
 * suit acks=0, because a reset of the connection would drop the requests behind this one. */
static bool
awaits_prefetch(struct produce *w, const struct kp_produce_req *q)
{
	if (q->acks == 0 || w->call->now_ms - w->began_ms >= SYNC_MS
	    || cold_log(w->call, &q->topic_data.at[w->topic], w->index) == NULL)
		return false;
	if (w->prefetched <= w->number)
		prefetch(w, q);
	return true;
}

/* For the batches from that topic and index on. */
static void
preload(const struct api_call *c, const struct kp_produce_req *q, int32_t topic, int32_t index)
{
	struct core_partition *p[PRELOADED];
	const struct kp_records *records[PRELOADED];
	struct st_preload logs[PRELOADED];
	uint32_t count = 0;

	for (; topic < q->topic_data.len && count < PRELOADED; topic++, index = 0) {
		const topic_in *t = &q->topic_data.at[topic];
		const struct core_topic *known = c->head.version >= 13 ? core_topic_of(c->shared->core, t->topic_id)
		    : core_topic_named(c->shared->core, t->name);
		for (; known != NULL && index < t->partition_data.len && count < PRELOADED; index++) {
			const part_in *in = &t->partition_data.at[index];
			if ((uint32_t)in->index >= known->partitions || in->records.len < KP_BATCH_HEAD)
				continue;
			rk_preload(p[count] = known->partition[in->index], sizeof **p);
			rk_preload((records[count++] = &in->records)->at, KP_BATCH_HEAD);
		}
	}
	for (uint32_t i = 0; i < count; i++)
		logs[i] = (struct st_preload){ p[i] == NULL ? NULL : p[i]->log, kp_batch_producer(records[i]->at) };
	st_logs_preload(logs, count);
}

static enum api_fate
append_all(struct api_call *c, const struct kp_produce_req *q, struct kp_produce_res *res, struct produce *w)
{
	for (; w->topic < q->topic_data.len; w->topic++, w->index = 0)
		while (w->index < q->topic_data.at[w->topic].partition_data.len) {
			if (!api_steps_more(&w->steps))
				return api_steps_pause(&w->steps);
			if (w->number > 0 && w->number % PRELOADED == 0)
				preload(c, q, w->topic, w->index);
			if (awaits_prefetch(w, q))
				return api_steps_wait(&w->steps);
			int32_t i = w->topic, k = w->index++, n = w->number++;
			part_out *o = &res->responses.at[i].partition_responses.at[k];
			int64_t need = -1;
			const struct api_verdict *v = w->verify.at == NULL ? NULL : &w->verify.at[n];
			const struct core_early *early = w->early.at == NULL ? NULL : w->early.at[n];
			const topic_in *t = &q->topic_data.at[i];
			if (w->absent != NULL && w->absent[n].len > 0)
				note_missed(c, t, o->index, w->absent[n], RK_UNKNOWN_TOPIC_OR_PARTITION);
			struct core_partition *p = append(c, q, t, &t->partition_data.at[k], v, early, o, &need);
			if (p != NULL)
				wait_for_acks(w, p, need, o);
			else if (q->acks != 0 && o->error_code == rk_err_wire(RK_OUT_OF_ORDER_SEQUENCE_NUMBER))
				confirm_refusal(w, t, o);
		}
	if (q->acks == 0)
		return any_error(res)
			   ? API_CLOSE
			   : API_SILENT; /* as Kafka tells a client that wants no answers */
	return --w->left == 0 ? API_NOW : wait_for(c, q, w);
}

static enum api_fate
append_more(struct api_steps *s)
{
	struct produce *w = rk_of(s, struct produce, steps);

	w->early.waited = true; /* topic configs may have changed in the pause */
	return append_all(s->call, s->call->req, s->call->res, w);
}

/* After a wait: the call has its place in the order now. */
static void
append_late(void *arg)
{
	struct produce *w = arg;
	struct api_call *c = w->call;

	c->now_ms = rk_now(c->shared->env);
	c->wall_ms = rk_wall(c->shared->env);
	enum api_fate fate = append_all(c, c->req, c->res, w);
	if (w->steps.paused)
		return;
	if (fate == API_LATER) {
		api_pass(c);
		if (c->gone)
			abandoned(c);
		return;
	}
	c->fate = fate;
	api_finish(c);
}

/* Much to write waits for its turn among the long requests, and for the end of its tenant's pause. */
static void
checked(struct api_early *e)
{
	struct produce *w = rk_of(e, struct produce, early);

	if (e->bulk)
		(void)api_steps_pause(&w->steps);
	else
		api_charged(e->call, append_late, w);
}

static void
check_late(void *arg)
{
	struct produce *w = arg;

	if (!api_early(&w->early, w->call, w->verify.req))
		append_late(w);
}

static void
verified(struct api_verify *v)
{
	v->call->abandon = NULL;
	api_charged(v->call, check_late, rk_of(v, struct produce, verify));
}

/* The connection is gone before anything was appended: nothing will be. */
static void
unasked(struct api_call *c)
{
	struct produce *w = c->wait;

	api_verify_forget(&w->verify);
	c->abandon = NULL;
	c->fate = API_CLOSE;
	api_finish(c);
}

static enum api_fate
refuse(struct api_call *c, const struct kp_produce_req *q, struct kp_produce_res *res, enum rk_err err,
    struct rk_str message)
{
	fail_all(res, err, message);
	if (q->topic_data.len > 0 && q->topic_data.at[0].partition_data.len > 0)
		say_refused(c, q->topic_data.at, q->topic_data.at[0].partition_data.at[0].index, err, message);
	return q->acks != 0 ? API_NOW : API_CLOSE;
}

enum api_fate
api_produce(struct api_call *c, const struct kp_produce_req *q, struct kp_produce_res *res)
{
	struct rk_str message = RK_STR_NULL;
	bool null = false;
	uint32_t parts;

	rk_assert(c->head.version >= 3);
	preload(c, q, 0, 0);
	enum rk_err err = look(c, q, &null, &message);
	if (err == RK_OK && null)
		return API_SILENT; /* Kafka trips over it and never answers */
	bool known = drop_repeats(c, q);
	if (!answer_shape(c, q, res, &parts))
		return API_CLOSE;
	if (err != RK_OK)
		return refuse(c, q, res, err, message);
	if (!api_free(c) || core_settings(c->shared->core)->remote_log_storage_system_enable)
		bar(c, q, res);
	struct produce *w = rk_arena_get(&c->arena, 1, sizeof *w);
	if (w == NULL || (w->part = rk_arena_get(&c->arena, rk_max(parts, 1u), sizeof *w->part)) == NULL)
		return API_CLOSE;
	w->call = c;
	if (!known && !fail_absent(w, q, res, parts))
		return API_CLOSE;
	w->left = 1;
	w->began_ms = c->now_ms;
	w->timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = timed_out};
	w->steps = (struct api_steps){ .call = c, .resume = append_more, .cancel = abandoned };
	w->verify.done = verified;
	w->early.done = checked;
	c->wait = w;
	if (api_verify(&w->verify, c, q, &err)) {
		c->first = true;
		c->abandon = unasked;
		return API_LATER;
	}
	if (err != RK_OK)
		return refuse(c, q, res, err, rk_lit("Transactional records contained more than one producer ID"));
	if (api_early(&w->early, c, q)) { /* even when the client leaves: it need not wait to be heard */
		c->first = true;
		return API_LATER;
	}
	return append_all(c, q, res, w);
}
