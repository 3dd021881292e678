/* fetch.c - key 1: records from the logs, now or when there are some.
 *
 * A request becomes a list of wants (its own partitions, or those of its session). They are looked
 * at once: an error, enough bytes, or no wish to wait, and the answer is read; else the fetch waits
 * on every partition and on one timer, and is looked at again when a partition has moved. Records
 * are never read here: an answer names ranges of files. */
#include "src/api/records/fetch_part.h"
#include "src/api/records/fetch_replica.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/quota.h"
#include "src/api/steps.h"
#include "src/api/tenant.h"
#include "src/config/config.h"
#include "src/core/core.h"
#include "src/core/lease.h"
#include "src/core/replication/truncation.h"
#include "src/core/partition/cold.h"
#include "src/core/session.h"
#include "src/core/problems.h"
#include "src/core/upkeep/scrub.h"

typedef struct kp_fetch_req_topics_partitions part_in;
typedef struct kp_fetch_res_responses topic_out;
typedef struct kp_fetch_res_responses_partitions part_out;

struct fetch;
struct want { /* one partition that is fetched */
	struct core_wait wait;
	struct fetch *fetch;
	struct core_partition *at; /* NULL: err says why */
	struct rk_uuid id;
	struct rk_str name;
	int64_t offset, have; /* have: bytes that could be read, as last looked at */
	int32_t index, max_bytes, leader_epoch, last_epoch;
	enum rk_err err;
	struct core_session_part *cached;
	bool comes; /* its records are on the disk, and on their way into memory */
	bool in_check; /* and a worker is checking them, which is worth a short wait even if there are other records */
	int64_t check_bytes; /* its part of the fetch's check budget */
};
enum { COMES_MS = 10000 }; /* a fetch without any records waits so long for them, whatever the client said */
enum { CHECK_MS = 5 };     /* one that has enough waits so long for checks */
enum { ABORTED_BYTES_MAX = 256 << 20 };
struct fetch {
	struct api_call *call;
	struct rk_timer timer;
	struct want *want;
	uint32_t wants, cap, visit;
	int32_t min_bytes, max_bytes;
	int64_t have, check_bytes; /* sums over the wants */
	uint32_t in_check;         /* the number of such wants */
	bool committed, incremental;
	bool repairs;        /* another broker wants batches in place of damaged ones, also uncommitted ones */
	bool late;           /* its own time is over */
	bool remote;         /* a partition's records are being downloaded */
	bool barred;         /* it says that it is a replica, and may not be one */
	struct rk_str asked; /* the topic that the last right was asked for, and what came of it */
	bool allowed;
	bool anywhere;       /* a follower may answer, or a nearer replica be named (version 11, KIP-392) */
	struct rk_str rack;  /* where the consumer is */
	struct core_session *session; /* held; NULL: none */
	int64_t round, round_end_ms;  /* the confirmation that it has requested (lease.h); INT64_MAX: none */
};

/* --- what is wanted */

/* May it be read? Partitions of one topic stand together: it is asked about once. An id that nobody knows is not asked
 * about. */
static bool
may_read(struct fetch *f, struct rk_uuid id, struct rk_str name)
{
	struct api_call *c = f->call;

	if (f->barred || api_free(c))
		return !f->barred;
	if (c->head.version >= 13) {
		const struct core_topic *t = core_topic_of(c->shared->core, id);
		if (t == NULL)
			return true;
		name = t->name;
	}
	if (f->asked.at == NULL || !rk_str_eq(f->asked, name)) {
		f->asked = name;
		f->allowed = api_may(c, name);
	}
	return f->allowed;
}

static bool
add_want(struct fetch *f, struct rk_uuid id, struct rk_str name, const part_in *in,
    struct core_session_part *cached)
{
	struct api_call *c = f->call;
	struct core_partition *p;
	enum rk_err err =
	    core_find(c->shared->core, c->head.version >= 13, id, name, in->partition, &p);
	struct want *w;
	bool barred = !may_read(f, id, name);

	if (p != NULL && p->visit == f->visit) { /* named again: the later mention counts */
		w = &f->want[p->visit_at];
	} else {
		if (f->wants == f->cap)
			return false;
		w = &f->want[f->wants++];
		rk_list_init(&w->wait.link);
	}
	if (p != NULL) {
		p->visit = f->visit;
		p->visit_at = (uint32_t)(w - f->want);
		p->topic->counts.fetch_requests++;
	}
	w->fetch = f;
	w->at = barred ? NULL : p;
	w->id = id;
	w->name = name;
	w->index = in->partition;
	w->offset = in->fetch_offset;
	w->max_bytes = in->partition_max_bytes;
	w->leader_epoch = (int32_t)rk_max(in->current_leader_epoch, -1);
	w->last_epoch = in->last_fetched_epoch;
	w->err = barred ? RK_TOPIC_AUTHORIZATION_FAILED : err;
	w->cached = cached;
	return true;
}

static bool
room_for(struct fetch *f, uint32_t cap)
{
	f->cap = cap;
	f->want = rk_arena_get(&f->call->arena, cap > 0 ? cap : 1, sizeof *f->want);
	return f->want != NULL;
}

static uint32_t
named(const struct kp_fetch_req *q)
{
	uint32_t n = 0;

	for (int32_t i = 0; i < q->topics.len; i++)
		n += (uint32_t)rk_max(q->topics.at[i].partitions.len, 0);
	return n;
}

/* A session stores the topic's name with each partition. */
static int64_t
name_bytes(const struct kp_fetch_req *q)
{
	int64_t bytes = 0;

	for (int32_t i = 0; i < q->topics.len; i++)
		bytes += rk_max(q->topics.at[i].topic.len, 0) * rk_max(q->topics.at[i].partitions.len, 0);
	return bytes;
}

/* The request's own partitions, with or without a new session behind them. */
static bool
want_request(struct fetch *f, const struct kp_fetch_req *q, struct core_session *s)
{
	struct core *core = f->call->shared->core;

	if (!room_for(f, named(q)))
		return false;
	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++) {
			const part_in *in = &q->topics.at[i].partitions.at[k];
			struct core_session_part *cached =
			    s == NULL ? NULL
				      : core_session_put(core, s, q->topics.at[i].topic_id,
					  q->topics.at[i].topic, in->partition);
			if (!add_want(
				f, q->topics.at[i].topic_id, q->topics.at[i].topic, in, cached))
				return false;
		}
	return true;
}

static void
note(struct core_session_part *p, const part_in *in)
{
	p->fetch_offset = in->fetch_offset;
	p->max_bytes = in->partition_max_bytes;
	p->leader_epoch = in->current_leader_epoch;
	p->last_epoch = in->last_fetched_epoch;
}

/* Takes the request's changes into its session. */
static void
update(struct core *core, struct core_session *s, const struct kp_fetch_req *q)
{
	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++) {
			const part_in *in = &q->topics.at[i].partitions.at[k];
			note(core_session_put(core, s, q->topics.at[i].topic_id,
				 q->topics.at[i].topic, in->partition),
			    in);
		}
	for (int32_t i = 0; i < q->forgotten_topics_data.len; i++)
		for (int32_t k = 0; k < q->forgotten_topics_data.at[i].partitions.len; k++) {
			struct core_session_part *p =
			    core_session_find(s, q->forgotten_topics_data.at[i].topic_id,
				q->forgotten_topics_data.at[i].topic,
				q->forgotten_topics_data.at[i].partitions.at[k]);
			if (p != NULL)
				core_session_forget(core, s, p);
		}
}

static bool
want_session(struct fetch *f, struct core_session *s)
{
	if (!room_for(f, s->count))
		return false;
	rk_list_each(&s->order, m)
	{
		struct core_session_part *p = rk_of(m, struct core_session_part, order);
		part_in in = {.partition = p->index,
		    .fetch_offset = p->fetch_offset,
		    .partition_max_bytes = p->max_bytes,
		    .current_leader_epoch = p->leader_epoch,
		    .last_fetched_epoch = p->last_epoch};
		if (!add_want(f, p->id, p->name, &in, p))
			return false;
	}
	return true;
}

static void
keep(struct fetch *f, struct core_session *s, struct kp_fetch_res *res)
{
	core_session_hold(s);
	f->session = s;
	res->session_id = s->id;
}

/* A full request: the session it names ends, a new one begins when it may and there is room. */
static bool
full(struct fetch *f, const struct kp_fetch_req *q, struct kp_fetch_res *res)
{
	struct api_call *c = f->call;
	struct core *core = c->shared->core;
	struct core_session *old =
	    q->session_id == 0 ? NULL : core_session_get(core, q->session_id);

	if (old != NULL)
		core_session_remove(core, old);
	struct core_session *s =
	    q->session_epoch != 0
		? NULL
		: core_session_new(core, api_caller_prefix(c), c->head.version >= 13, named(q), name_bytes(q), c->now_ms);
	if (s != NULL) {
		keep(f, s, res);
		update(core, s, q);
	}
	return want_request(f, q, s);
}

/* An increment; an error when there is no such session, or it stands elsewhere. */
static enum rk_err
increment(struct fetch *f, const struct kp_fetch_req *q, struct kp_fetch_res *res, bool *fits)
{
	struct api_call *c = f->call;
	struct core *core = c->shared->core;
	struct core_session *s = core_session_get(core, q->session_id);

	if (s == NULL)
		return RK_FETCH_SESSION_ID_NOT_FOUND;
	if (s->ids != (c->head.version >= 13))
		return RK_FETCH_SESSION_TOPIC_ID_ERROR;
	if (s->epoch != q->session_epoch)
		return RK_INVALID_FETCH_SESSION_EPOCH;
	/* A fetch that still waits on another connection points to the session's partitions, so none may be freed. */
	bool keeps = s->refs == 1 || q->forgotten_topics_data.len <= 0;
	int64_t bytes = s->charge.bytes;
	if (keeps)
		update(core, s, q);
	if (!keeps || !core_session_admit_growth(s, bytes)) { /* the client starts again with a full request */
		core_session_remove(core, s);
		return RK_FETCH_SESSION_ID_NOT_FOUND;
	}
	if (s->count == 0) { /* nothing left in it: it ends here */
		core_session_remove(core, s);
		*fits = want_request(f, q, NULL);
		return RK_OK;
	}
	core_session_touch(core, s, c->now_ms);
	s->epoch = core_session_next(s->epoch);
	f->incremental = true;
	keep(f, s, res);
	*fits = want_session(f, s);
	return RK_OK;
}

/* Kafka's producer snapshot omits the transactions that have ended. If a follower has loaded one from above its high
 * watermark, their markers may be uncommitted, and its last stable offset may be above the leader's. */
static bool
stable_offset_unknown(const struct core_partition *p, struct st_log *log)
{
	const struct st_producers *all = p->leads || log == NULL ? NULL : st_log_producers(log);

	if (all == NULL || st_producers_tracked_from(all) <= p->high)
		return false;
	for (const struct st_producer *s = NULL; (s = st_producers_walk(all, s)) != NULL;)
		if (s->coordinator_epoch >= 0) /* it has a marker */
			return true;
	return false;
}

/* OFFSET_OUT_OF_RANGE makes a consumer reset its position, and an offset beyond this log may be a newer leader's. So a
 * leader returns it only after a confirmation. A follower returns it only to a client that has the current leader
 * epoch, and therefore asks the leader next. */
static bool
knows_end(const struct want *w)
{
	return w->at->leads ? core_lease_confirmed(w->at, w->fetch->round) : w->leader_epoch >= 0;
}

static bool
needs_confirmation(const struct want *w)
{
	struct core_partition *p = w->at;

	if (p == NULL || (w->offset <= p->high && w->last_epoch <= p->leader_epoch))
		return false;
	return core_check_leader(p, w->leader_epoch) == RK_OK && !knows_end(w)
	    && (w->offset > core_end(p) || w->last_epoch > p->leader_epoch);
}

static bool
awaits_confirmation(struct fetch *f)
{
	const struct want *w = f->want, *end = f->want + f->wants;
	int64_t now_ms = rk_now(f->call->shared->env);

	while (w < end && !needs_confirmation(w))
		w++;
	if (w == end)
		return false;
	if (f->round == INT64_MAX) {
		f->round = core_lease_request_round(f->call->shared->core);
		f->round_end_ms = now_ms + CORE_LEASE_CONFIRM_MS;
	}
	for (; now_ms >= f->round_end_ms && w < end; w++)
		if (needs_confirmation(w))
			core_lease_drop_silent(w->at);
	return now_ms < f->round_end_ms;
}

/* --- looking: is there something to say? */
/* Kafka's checks of one want that need no reading. */
static enum rk_err
judge(struct want *w, struct api_fetch_place *at)
{
	struct core_partition *p = w->at;

	*at = (struct api_fetch_place){.epoch = -1, .epoch_end = -1};
	if (p == NULL)
		return w->err;
	enum rk_err err = w->fetch->anywhere ? core_check_replica(p, w->leader_epoch) : core_check_leader(p, w->leader_epoch);
	if (err != RK_OK && core_lease_may_fetch(p, w->leader_epoch, w->fetch->anywhere, w->offset, w->fetch->committed))
		err = RK_OK;
	if (err == RK_OK && core_truncation_hides(p))
		err = RK_NOT_LEADER_OR_FOLLOWER;
	if (err == RK_OK)
		err = api_fetch_place(p, (struct kp_tip){ w->last_epoch, w->offset, 0 }, at);
	if (err == RK_OFFSET_OUT_OF_RANGE && w->offset >= at->start && !knows_end(w))
		err = RK_NOT_LEADER_OR_FOLLOWER;
	return err == RK_OK && w->fetch->committed && stable_offset_unknown(p, at->log) ? RK_OFFSET_NOT_AVAILABLE : err;
}

/* The replica that the consumer should ask instead; -1: this one. */
static int32_t
nearer(const struct fetch *f, const struct want *w)
{
	return f->anywhere ? core_nearest(w->at, f->rack, w->offset) : -1;
}

/* -1: it cannot be told. */
static int64_t
limit_of(const struct fetch *f, struct core_partition *p)
{
	return f->committed ? core_stable(p) : f->repairs ? core_end(p) : p->high;
}

static enum rk_err
remote_ready(const struct fetch *f, const struct want *w, struct st_log *log)
{
	struct rk_arena scratch;

	rk_arena_init(&scratch, ABORTED_BYTES_MAX);
	enum rk_err err = st_log_remote_ready(log, w->offset, f->committed ? &scratch : NULL);
	rk_arena_free(&scratch);
	return err;
}

/* Looks at one want: true when the answer must leave now because of it; else w->have is what it
 * could give. */
static bool
look(struct fetch *f, struct want *w)
{
	struct api_fetch_place at;

	f->have -= w->have;
	f->check_bytes -= w->check_bytes;
	f->in_check -= w->in_check;
	w->have = w->check_bytes = 0;
	w->comes = w->in_check = false;
	if (judge(w, &at) != RK_OK || at.epoch >= 0
	    || rk_min(w->max_bytes, f->max_bytes) < 0 || nearer(f, w) >= 0)
		return true;
	int64_t limit = limit_of(f, w->at);
	if (limit < 0)
		return true;
	if (at.log == NULL || w->offset >= limit)
		return false;
	if (st_log_is_remote(at.log, w->offset)) { /* a failure is reported after the wait, which paces the client's retries */
		enum rk_err err = remote_ready(f, w, at.log);
		w->comes = err != RK_OK && err != RK_OFFSET_OUT_OF_RANGE;
		f->remote |= w->comes;
		return !w->comes;
	}
	int64_t budget = f->max_bytes - f->check_bytes, left = budget;
	w->comes = !api_fetch_ready(at.log, w->offset, limit, rk_min(w->max_bytes, f->max_bytes), &left);
	f->check_bytes += w->check_bytes = budget - left;
	f->in_check += w->in_check = w->comes && w->check_bytes > 0;
	if (w->comes)
		return false;
	w->have = f->min_bytes <= 1
		      ? 1
		      : rk_min(st_log_bytes_between(at.log, w->offset, limit), w->max_bytes);
	f->have += w->have;
	return false;
}

/* --- answering */
/* What an answer has besides records, as quotas count it: about so much at all, and for each partition. */
enum { HEAD_BYTES = 22, PART_BYTES = 56 };

/* Records leave only with the aborted transactions among them: a client takes for committed what is not named there.
 * Those behind them are not looked for: of an old log that may be all there ever were. */
static enum rk_err
add_aborted(struct fetch *f, struct want *w, struct st_log *log, int64_t limit, part_out *o)
{
	struct st_aborted *at = NULL;
	uint32_t count = 0;

	if (o->records.out != NULL)
		limit = rk_min(limit, st_log_read_end(log, w->offset, o->records.out->bytes));
	enum rk_err err = o->records.out == NULL ? RK_OK
						  : st_log_aborted(log, w->offset, limit, &f->call->arena, &at, &count);

	if (err != RK_OK) {
		rk_out_drop(o->records.out);
		o->records.out = NULL;
		return err == RK_NOT_AT_HAND ? RK_OK : RK_KAFKA_STORAGE_ERROR;
	}
	o->aborted_transactions.len = 0;
	if (count == 0)
		return RK_OK;
	o->aborted_transactions.at =
	    rk_arena_get(&f->call->arena, count, sizeof *o->aborted_transactions.at);
	o->aborted_transactions.len = o->aborted_transactions.at == NULL ? 0 : (int32_t)count;
	for (int32_t i = 0; i < o->aborted_transactions.len; i++) {
		o->aborted_transactions.at[i].producer_id = at[i].producer_id;
		o->aborted_transactions.at[i].first_offset = at[i].first;
	}
	return RK_OK;
}

static void
answer_one(struct fetch *f, struct want *w, int64_t *budget, bool *at_least_one, int64_t *check_budget, part_out *o)
{
	struct api_fetch_place at;
	enum rk_err err = judge(w, &at);

	api_fetch_blank(o, w->index);
	o->aborted_transactions.len = w->at == NULL ? 0 : -1;
	if (err == RK_OK && rk_min(w->max_bytes, *budget) < 0)
		err = RK_UNKNOWN_SERVER_ERROR;
	int64_t stable = err == RK_OK ? core_stable(w->at) : -1;
	int64_t limit = err != RK_OK || f->committed ? stable : limit_of(f, w->at);
	if (err == RK_OK && limit < 0)
		err = RK_KAFKA_STORAGE_ERROR;
	o->preferred_read_replica = err == RK_OK && at.epoch < 0 ? nearer(f, w) : -1;
	if (err == RK_OK && at.log != NULL && at.epoch < 0 && o->preferred_read_replica < 0)
		err = api_fetch_read(f->call, at.log, w->offset, limit, rk_min(w->max_bytes, *budget), *at_least_one,
		    check_budget, o);
	if (o->records.out != NULL && !st_log_is_remote(at.log, w->offset))
		st_log_consumed(at.log, o->records.out->bytes);
	if (err == RK_OK && f->committed)
		err = add_aborted(f, w, at.log, limit, o);
	o->error_code = rk_err_wire(err);
	if (err != RK_OK) {
		api_fetch_leader(f->call, w->at, o);
		if (w->at != NULL)
			w->at->topic->counts.failed_fetch++;
		if (w->at != NULL && err == RK_OFFSET_OUT_OF_RANGE)
			core_problem_out_of_range(w->at, w->offset, f->call->who->peer, f->call->head.client_id);
		return;
	}
	o->high_watermark = w->at->high;
	o->last_stable_offset = stable;
	o->log_start_offset = at.start;
	o->diverging_epoch.epoch = at.epoch;
	o->diverging_epoch.end_offset = at.epoch_end;
	int64_t bytes = o->records.out == NULL ? 0 : (int64_t)o->records.out->bytes;
	*budget = rk_max(0, *budget - bytes);
	*at_least_one = *at_least_one && bytes == 0;
}

/* Must the answer tell of this partition? An incremental one tells only what the session does not know. */
static bool
is_news(const struct fetch *f, const struct want *w, const part_out *o)
{
	const struct core_session_part *p = w->cached;

	return p == NULL || !f->incremental || o->records.out != NULL || o->error_code != 0 || o->diverging_epoch.epoch >= 0
	    || o->preferred_read_replica >= 0 || p->high != o->high_watermark || p->log_start != o->log_start_offset;
}

/* It is told: it counts, and the session knows it. */
static void
told(struct fetch *f, struct want *w, const part_out *o)
{
	struct core_session_part *p = w->cached;

	if (o->records.out != NULL) {
		(void)api_topic_use(f->call, QUOTA_FETCH, w->at->topic->name, o->records.out->bytes);
		w->at->topic->counts.bytes_out += o->records.out->bytes;
		core_counts(f->call->shared->core)->bytes_out += o->records.out->bytes;
	}
	if (p == NULL)
		return;
	p->high = o->error_code != 0 ? -1 : o->high_watermark; /* told again when the error is gone */
	p->log_start = o->log_start_offset;
	if (o->records.out != NULL) { /* served: to the end of the line */
		rk_list_del(&p->order);
		rk_list_add(&f->session->order, &p->order);
	}
}

/* Who had too much of one of the topics waits with all of them, or it would ask again at once. */
static bool
topics_fit(struct fetch *f, const part_out *parts)
{
	int64_t silent = 0;

	for (uint32_t i = 0; i < f->wants; i++)
		if (parts[i].records.out != NULL)
			silent = rk_max(silent, api_topic_use(f->call, QUOTA_FETCH, f->want[i].at->topic->name, 0));
	f->call->throttle_ms = (int32_t)rk_min(silent, INT32_MAX);
	return silent == 0;
}

/* Whoever is over a quota hears only that (KIP-219): nothing was read, and what the session knows stays. A session that
 * would have begun with this answer does not. */
static void
answer_nothing(struct fetch *f, struct kp_fetch_res *res, part_out *parts)
{
	for (uint32_t i = 0; i < f->wants; i++)
		if (parts[i].records.out != NULL)
			rk_out_drop(parts[i].records.out);
	if (f->session == NULL || f->incremental)
		return;
	core_session_remove(f->call->shared->core, f->session);
	res->session_id = 0;
}

/* Fills in the answer: partitions in the order of the wants, neighbours of one topic together. */
static void
answer(struct fetch *f, struct kp_fetch_res *res)
{
	struct api_call *c = f->call;
	int64_t budget = f->max_bytes, check_budget = budget;
	bool at_least_one = true;
	part_out *parts = rk_arena_get(&c->arena, f->wants + 1, sizeof *parts);
	uint64_t bytes = HEAD_BYTES;

	res->responses.len = 0;
	res->responses.at = rk_arena_get(&c->arena, f->wants + 1, sizeof *res->responses.at);
	if (parts == NULL || res->responses.at == NULL)
		return; /* the arena is over; the node closes the connection and says so */
	for (uint32_t i = 0; i < f->wants; i++) {
		answer_one(f, &f->want[i], &budget, &at_least_one, &check_budget, &parts[i]);
		if (is_news(f, &f->want[i], &parts[i]))
			bytes += PART_BYTES + (parts[i].records.out == NULL ? 0 : parts[i].records.out->bytes);
	}
	if (!topics_fit(f, parts) || !api_fetch_fits(c, bytes)) {
		answer_nothing(f, res, parts);
		return;
	}
	part_out *to = parts;
	for (uint32_t i = 0; i < f->wants; i++) {
		struct want *w = &f->want[i];
		if (!is_news(f, w, &parts[i]))
			continue;
		told(f, w, &parts[i]);
		if (to != &parts[i])
			*to = parts[i];
		(void)api_fetch_add(res, c->head.version >= 13, w->id, w->name, to++);
	}
}

static void
release(struct fetch *f)
{
	if (f->session != NULL)
		core_session_drop(f->session);
	f->session = NULL;
}

/* --- waiting */
/* There is nothing to give yet, but there will be. */
static bool
comes(const struct fetch *f)
{
	for (uint32_t i = 0; i < f->wants && f->have == 0; i++)
		if (f->want[i].comes)
			return true;
	return false;
}

static bool
is_complete(const struct fetch *f)
{
	return !comes(f) && (f->late || (f->have >= f->min_bytes && f->in_check == 0));
}

static void
shorten_wait(struct fetch *f)
{
	int64_t until_ms = rk_now(f->call->shared->env) + CHECK_MS;

	if (f->have > 0 && f->have >= f->min_bytes && until_ms < f->timer.at_ms)
		rk_timer_set(f->call->shared->timers, &f->timer, until_ms);
}

static void
finish(struct fetch *f)
{
	struct api_call *c = f->call;

	for (uint32_t i = 0; i < f->wants; i++)
		core_unwait(&f->want[i].wait);
	rk_timer_stop(c->shared->timers, &f->timer);
	c->abandon = NULL;
	if (!c->gone)
		answer(f, c->res);
	/* Names of a session's topics are the session's: it stays until the answer is encoded. */
	struct core_session *s = f->session;
	api_finish(c);
	if (s != NULL)
		core_session_drop(s);
}

static void
timed_out(struct rk_timer *timer, int64_t now_ms)
{
	struct fetch *f = rk_of(timer, struct fetch, timer);

	if (f->late || !comes(f)) {
		finish(f);
		return;
	}
	f->late = true;
	rk_timer_set(f->call->shared->timers, timer, now_ms + COMES_MS);
}

static void
abandoned(struct api_call *c)
{
	finish(c->wait);
}

static void
moved(struct core_wait *wait, enum rk_err err)
{
	struct want *w = rk_of(wait, struct want, wait);
	struct fetch *f = w->fetch;

	if (err == RK_UNKNOWN_TOPIC_OR_PARTITION) { /* the partition goes away now */
		w->at = NULL;
		w->err = f->call->head.version >= 13 ? RK_UNKNOWN_TOPIC_ID : err;
	}
	if (look(f, w) || is_complete(f) || core_stopping(f->call->shared->core)) {
		finish(f);
		return;
	}
	shorten_wait(f);
	core_wait_fetch(w->at, &w->wait);
}

static enum api_fate
wait_for(struct fetch *f, int32_t max_wait_ms)
{
	struct api_call *c = f->call;

	if (f->remote && comes(f)) {
		f->late = true;
		max_wait_ms = c->shared->conf->remote_fetch_max_wait_ms;
	}
	f->timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = timed_out};
	rk_timer_set(c->shared->timers, &f->timer, c->now_ms + max_wait_ms);
	shorten_wait(f);
	c->wait = f;
	c->abandon = abandoned;
	for (uint32_t i = 0; i < f->wants; i++) {
		struct want *w = &f->want[i];
		rk_assert(w->at != NULL);
		w->wait.wake = moved;
		core_wait_fetch(w->at, &w->wait);
	}
	return API_LATER;
}

/* The request fails as it stands: every partition it lists up to version 12, the request as a whole from 7 on. */
static enum api_fate
refuse(struct fetch *f, const struct kp_fetch_req *q, struct kp_fetch_res *res, enum rk_err err)
{
	struct rk_arena *a = &f->call->arena;
	int32_t topics = f->call->head.version >= 13 ? 0 : (int32_t)rk_max(q->topics.len, 0);

	release(f);
	res->error_code = rk_err_wire(err);
	res->session_id = q->session_id;
	res->responses.at = rk_arena_get(a, (size_t)topics + 1, sizeof *res->responses.at);
	for (int32_t i = 0; i < topics && res->responses.at != NULL; i++) {
		topic_out *t = &res->responses.at[res->responses.len++];
		int32_t count = (int32_t)rk_max(q->topics.at[i].partitions.len, 0);
		t->topic = q->topics.at[i].topic;
		t->partitions.at = rk_arena_get(a, (size_t)count + 1, sizeof *t->partitions.at);
		t->partitions.len = t->partitions.at == NULL ? 0 : count;
		for (int32_t k = 0; k < t->partitions.len; k++) {
			api_fetch_blank(&t->partitions.at[k], q->topics.at[i].partitions.at[k].partition);
			t->partitions.at[k].error_code = rk_err_wire(err);
		}
	}
	return API_NOW;
}

/* Kafka's cache of sessions has no place for these ids, and fails the request. */
static bool
impossible_session(const struct kp_fetch_req *q)
{
	const int32_t a_shard = INT32_MAX / 8;

	return q->session_id <= -a_shard || q->session_id >= 8 * a_shard;
}

static bool
any_readable(const struct fetch *f)
{
	for (uint32_t i = 0; i < f->wants; i++)
		if (f->want[i].at != NULL)
			return true;
	return false;
}

/* Does the request name a partition that exists? */
static bool
names_any(const struct api_call *c, const struct kp_fetch_req *q)
{
	struct core_partition *p;

	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++) {
			enum rk_err err = core_find(c->shared->core, c->head.version >= 13, q->topics.at[i].topic_id,
			    q->topics.at[i].topic, q->topics.at[i].partitions.at[k].partition, &p);
			if (err == RK_OK || err == RK_NOT_LEADER_OR_FOLLOWER)
				return true;
		}
	return false;
}

static enum api_fate
answer_or_wait(struct fetch *f, const struct kp_fetch_req *q, struct kp_fetch_res *res)
{
	bool now = false;

	for (uint32_t i = 0; i < f->wants && !now; i++)
		now = look(f, &f->want[i]);
	if (!now && f->wants > 0 && (comes(f) || (q->max_wait_ms > 0 && !is_complete(f))))
		return wait_for(f, rk_max(q->max_wait_ms, 0));
	answer(f, res);
	release(f); /* the cache keeps the session, and with it the names in the answer */
	return API_NOW;
}

/* --- before that: opening many cold logs takes several turns, and so does a confirmation. The logs stay open while the
 * fetch waits. */

struct opening {
	struct api_steps steps;
	struct fetch *fetch;
	uint32_t next; /* of its wants */
};

static bool
needs_opening(const struct want *w)
{
	return w->at != NULL && core_is_cold(w->at) && core_check_replica(w->at, -1) == RK_OK;
}

static bool
many_need_opening(const struct fetch *f)
{
	uint32_t cold = 0;

	for (uint32_t i = 0; f->wants > CORE_COLD_AT_ONCE && i < f->wants; i++)
		cold += needs_opening(&f->want[i]);
	return cold > CORE_COLD_AT_ONCE;
}

/* The partition may have gone during a pause. */
static void
find_again(struct want *w)
{
	struct api_call *c = w->fetch->call;

	if (w->at != NULL)
		w->err = core_find(c->shared->core, c->head.version >= 13, w->id, w->name, w->index, &w->at);
}

static enum api_fate
open_logs(struct api_steps *s)
{
	struct opening *o = rk_of(s, struct opening, steps);
	struct fetch *f = o->fetch;
	struct api_call *c = s->call;

	if (c->gone) {
		release(f);
		return API_CLOSE;
	}
	if (f->incremental && core_session_get(c->shared->core, f->session->id) != f->session) {
		release(f); /* it was evicted during a pause, and the names of its topics go with it */
		*(struct kp_fetch_res *)c->res = (struct kp_fetch_res){ .error_code = rk_err_wire(RK_FETCH_SESSION_ID_NOT_FOUND) };
		return API_NOW;
	}
	for (; o->next < f->wants; o->next++) {
		struct want *w = &f->want[o->next];
		find_again(w);
		if (!needs_opening(w))
			continue;
		if (!api_steps_more(s))
			return api_steps_pause(s);
		if (core_stable(w->at) >= 0 && w->at->log != NULL)
			(void)st_log_at_hand(w->at->log, w->offset);
	}
	for (uint32_t i = 0; i < f->wants; i++)
		find_again(&f->want[i]);
	return awaits_confirmation(f) ? api_steps_wait(s) : answer_or_wait(f, c->req, c->res);
}

static void
cancel_opening(struct api_call *c)
{
	release(c->wait);
	api_finish(c);
}

static enum api_fate
begin_opening(struct fetch *f)
{
	struct opening *o = rk_arena_get(&f->call->arena, 1, sizeof *o);

	if (o == NULL) {
		release(f);
		return API_CLOSE;
	}
	*o = (struct opening){ { .call = f->call, .resume = open_logs, .cancel = cancel_opening }, .fetch = f };
	f->call->wait = f;
	for (uint32_t i = 0; i < f->wants; i++)
		if (f->want[i].at != NULL)
			core_keep_open(f->want[i].at);
	return open_logs(&o->steps);
}

enum api_fate
api_fetch(struct api_call *c, const struct kp_fetch_req *q, struct kp_fetch_res *res)
{
	struct fetch *f = rk_arena_get(&c->arena, 1, sizeof *f);
	int32_t replica = c->head.version >= 15 ? q->replica_state.replica_id : q->replica_id;
	bool fits = true;
	enum rk_err err = RK_OK;

	if (f == NULL)
		return API_CLOSE;
	f->call = c;
	f->round = INT64_MAX;
	c->exempt = c->controller;
	if (c->controller) /* there only the metadata log is read */
		return api_may_cluster(c, ACCESS_CLUSTER_ACTION) ? c->shared->node->quorum(c, q, res)
								 : refuse(f, q, res, RK_CLUSTER_AUTHORIZATION_FAILED);
	f->visit = core_visit(c->shared->core);
	f->committed = q->isolation_level == 1;
	f->anywhere = c->head.version >= 11;
	f->rack = q->rack_id;
	f->max_bytes = (int32_t)rk_min(q->max_bytes, c->shared->conf->fetch_max_bytes);
	if (replica < 0)
		f->max_bytes = api_fetch_most(c, f->max_bytes);
	f->min_bytes = (int32_t)rk_min(q->min_bytes, f->max_bytes);
	bool odd = q->isolation_level < 0 || q->isolation_level > 1;
	f->repairs = replica == CORE_REPAIR_REPLICA && api_sees_cluster(c, ACCESS_CLUSTER_ACTION);
	f->barred = replica >= 0 && !api_may_cluster(c, ACCESS_CLUSTER_ACTION);
	if (impossible_session(q) || (odd && replica >= 0 && !f->barred && q->session_epoch <= 0 && names_any(c, q)))
		return refuse(f, q, res, RK_UNKNOWN_SERVER_ERROR);
	c->exempt = replica >= 0 && !f->barred;
	if (c->exempt)
		return api_fetch_replica(
		    c, q, res, replica, c->head.version >= 15 ? q->replica_state.replica_epoch : -1);
	if (q->session_epoch == 0 || q->session_epoch == -1)
		fits = full(f, q, res);
	else
		err = increment(f, q, res, &fits);
	if (err != RK_OK || !fits) {
		release(f);
		res->error_code = rk_err_wire(err);
		return fits ? API_NOW : API_CLOSE;
	}
	if (odd && any_readable(f))
		return refuse(f, q, res, RK_UNKNOWN_SERVER_ERROR);
	return many_need_opening(f) || awaits_confirmation(f) ? begin_opening(f) : answer_or_wait(f, q, res);
}
