/* fetch_replica.c - key 1 from a follower: records up to the log's end, and the follower's place in the leader's book.
 *
 * What a request names is looked at and noted: the offset it asks for says what the follower has kept. Then the
 * session's ready feeds are looked at. Records, an error or a divergence answer at once; a new high watermark or log
 * start answers a little later; else the fetch waits for its time. A full request is answered whole, at once.
 * The partitions that the follower only copies share one step of pace.h in each response, and get nothing while the
 * session rests. */
#include "src/api/records/fetch_replica.h"
#include "src/api/records/fetch_part.h"
#include "src/api/steps.h"
#include "src/config/config.h"
#include "src/core/partition/cold.h"
#include "src/core/replication/feed.h"
#include "src/core/lease.h"
#include "src/core/replication/mirror.h"
#include "src/core/replication/replica.h"
#include "src/core/replication/rollback.h"
#include "src/core/replication/throttle.h"
#include "storage/integrity/read_check.h"
#include "storage/integrity/stale.h"

typedef struct kp_fetch_req_topics_partitions part_in;
typedef struct kp_fetch_res_responses topic_out;
typedef struct kp_fetch_res_responses_partitions part_out;

enum { NAMES_SPARE = 10000, KEEP_OPEN_MS = 250 };

struct replica_fetch { /* lives in the call's arena */
	struct api_call *call;
	struct core_feed_session *session;
	struct rk_timer timer;
	int64_t have;
	int64_t check_budget; /* of one pass over the feeds (api_fetch_ready) */
	int64_t copied, copy_checks; /* the bytes that copies have got in that pass, and have had checked */
	int32_t min_bytes, max_bytes;
	bool rests;           /* in that pass, copies get nothing */
	bool whole; /* every partition is answered, news or not */
};

/* What one feed has to say. */
struct look {
	enum rk_err err;
	struct api_fetch_place from;
	bool records;
};
/* NOTHING: it is not ready any more. KEPT: it is, but nobody is in a hurry: too few bytes, or throttled. */
enum urgency { NOTHING, KEPT, LATER, NOW };

static void
judge(struct core_feed *f, struct look *l)
{
	struct core_partition *p = f->at;

	*l = (struct look){.err = f->err, .from = {.epoch = -1, .epoch_end = -1}};
	if (p == NULL)
		return;
	l->err = core_check_epoch(p, f->leader_epoch);
	if (l->err == RK_OK && core_set_find(p->set, f->session->replica) == NULL)
		l->err = f->leader_epoch >= 0 ? RK_UNKNOWN_LEADER_EPOCH : RK_NOT_LEADER_OR_FOLLOWER;
	if (l->err == RK_OK)
		l->err = api_fetch_place(p, (struct kp_tip){ f->last_epoch, f->offset, f->last_epoch_id }, &l->from);
	if (l->err == RK_OK && core_mirror_incomparable(p, f->offset, f->last_epoch)) {
		l->from.epoch = f->last_epoch;
		l->from.epoch_end = l->from.start;
	}
	if (l->err == RK_OK && l->from.epoch < 0 && l->from.log != NULL && st_log_is_remote(l->from.log, f->offset))
		l->err = RK_OFFSET_MOVED_TO_TIERED_STORAGE;
	l->records = l->err == RK_OK && l->from.epoch < 0 && f->offset < l->from.end;
}

static void
begin_pass(struct replica_fetch *r)
{
	r->have = r->copied = r->copy_checks = 0;
	r->check_budget = r->max_bytes;
	r->rests = r->session->steps.resume_ms > rk_now(r->call->shared->env);
}

/* What a feed may read in this pass. */
struct allowance {
	int64_t bytes; /* negative: it is held back */
	int64_t check_budget;
	bool copies;
};

static struct allowance
allowance(struct replica_fetch *r, struct core_feed *f)
{
	struct core_feed_session *s = r->session;
	struct allowance a = { rk_max(f->max_bytes, 0), r->check_budget, core_set_is_copying(f->at, s->replica) };

	if (a.copies) {
		int64_t step = core_pace_step(core_pace_of(f->at), &s->steps, rk_now(r->call->shared->env));
		a.bytes = r->rests || r->copied >= step ? -1 : rk_min(a.bytes, step - r->copied);
		a.check_budget = rk_min(step, r->max_bytes) - r->copy_checks;
		if (f->at->log != NULL)
			st_log_note_copy(f->at->log);
	}
	if (core_throttled_leader(f->at, s->replica))
		a.bytes = -1;
	return a;
}

static void
charge_checks(struct replica_fetch *r, struct allowance a, int64_t budget_left)
{
	if (a.copies)
		r->copy_checks += a.check_budget - budget_left;
	else
		r->check_budget = budget_left;
}

static void
charge_copy(struct replica_fetch *r, struct core_feed *f, int64_t end, int64_t bytes)
{
	int64_t gained = core_pace_gained(f->step.bytes, f->offset - f->step.offset, end - f->step.end);

	f->step.bytes = bytes;
	f->step.offset = f->offset;
	f->step.end = end;
	r->copied += bytes;
	core_pace_charge(core_pace_of(f->at), &r->session->steps, rk_now(r->call->shared->env), bytes, gained);
}

static enum urgency
look(struct replica_fetch *r, struct core_feed *f)
{
	struct look l;

	judge(f, &l);
	if (l.err != RK_OK || l.from.epoch >= 0)
		return NOW;
	struct allowance a = l.records ? allowance(r, f) : (struct allowance){ .bytes = -1 };
	if (a.bytes >= 0) {
		int64_t checks = a.check_budget;
		bool ready = api_fetch_ready(l.from.log, f->offset, l.from.end, rk_min(a.bytes, r->max_bytes), &checks);
		charge_checks(r, a, checks);
		if (!ready)
			return KEPT;
		r->have += r->min_bytes <= 1 ? 1
					     : rk_min(st_log_bytes_between(l.from.log, f->offset, l.from.end), f->max_bytes);
		return r->have >= r->min_bytes ? NOW : KEPT;
	}
	return f->high != f->at->high || f->start != l.from.start ? LATER : l.records ? KEPT : NOTHING;
}

/* Is the answer to leave now? Feeds that turn out to have nothing are not ready any more. */
static enum urgency
look_all(struct replica_fetch *r)
{
	enum urgency most = NOTHING;

	begin_pass(r);
	rk_list_each_safe(&r->session->ready, m, n)
	{
		enum urgency u = look(r, rk_of(m, struct core_feed, ready));
		if (u == NOTHING)
			rk_list_del(m);
		else
			most = rk_max(most, u);
		if (u == NOW)
			break;
	}
	return most;
}

/* --- answering */
static enum rk_err
records_of(struct replica_fetch *r, struct core_feed *f, struct look *l, int64_t *budget, bool *at_least_one,
    part_out *o)
{
	struct allowance a = allowance(r, f);
	int64_t checks = a.check_budget;

	if (a.bytes < 0)
		return RK_OK;
	enum rk_err err = api_fetch_read(r->call, l->from.log, f->offset, l->from.end, rk_min(a.bytes, *budget), *at_least_one,
	    &checks, o);
	charge_checks(r, a, checks);
	if (o->records.out == NULL)
		return err;
	*budget = rk_max(0, *budget - (int64_t)o->records.out->bytes);
	*at_least_one = false;
	o->cleaned_offset = f->at->topic->mirror == NULL ? st_log_compacted_end(l->from.log) : 0;
	core_count_replicated(f->at, f->session->replica, o->records.out->bytes);
	if (a.copies)
		charge_copy(r, f, l->from.end, (int64_t)o->records.out->bytes);
	return RK_OK;
}

/* Fills in one answer. Returns whether the feed is to stay ready: there is more to say than was said. */
static bool
answer_one(struct replica_fetch *r, struct core_feed *f, int64_t *budget, bool *at_least_one, part_out *o, bool *news)
{
	struct core *core = f->session->core;
	struct core_partition *at = f->at != NULL ? f->at : core_partition(f->session->ids
	    ? core_topic_of(core, f->id) : core_topic_named(core, f->name), f->index);
	struct look l;

	judge(f, &l);
	api_fetch_blank(o, f->index);
	o->aborted_transactions.len = at == NULL ? 0 : -1; /* null where something could have been read */
	if (l.err == RK_OK && l.records)
		l.err = records_of(r, f, &l, budget, at_least_one, o);
	o->error_code = rk_err_wire(l.err);
	*news = l.err != RK_OK || l.from.epoch >= 0 || o->records.out != NULL;
	if (l.err == RK_OFFSET_MOVED_TO_TIERED_STORAGE) {
		o->high_watermark = f->at->high;
		o->log_start_offset = l.from.start;
	}
	if (l.err != RK_OK) {
		api_fetch_leader(r->call, at, o);
		f->high = f->start = -1;
		return true;
	}
	*news |= f->high != f->at->high || f->start != l.from.start;
	f->high = o->high_watermark = f->at->high;
	f->start = o->log_start_offset = l.from.start;
	o->last_stable_offset = core_stable(f->at);
	o->diverging_epoch.epoch = l.from.epoch;
	o->diverging_epoch.end_offset = l.from.epoch_end;
	if (l.from.epoch >= 0) /* who cuts its log takes no high watermark from that answer: it is told again */
		f->high = f->start = -1;
	if (o->records.out != NULL)
		core_set_answered(f->at, f->session->replica);
	return l.from.epoch >= 0 || (l.records && o->records.out == NULL);
}

static void
add_answer(struct replica_fetch *r, struct kp_fetch_res *res, const struct core_feed *f, part_out *o)
{
	topic_out *t = api_fetch_add(res, f->session->ids, f->id, f->name, o);

	if (t->partitions.len == 1) /* the feed may be gone before the answer has left */
		t->topic = rk_arena_str(&r->call->arena, f->name);
}

static void
answer(struct replica_fetch *r, struct kp_fetch_res *res)
{
	struct core_feed_session *s = r->session;
	struct rk_arena *a = &r->call->arena;
	struct rk_list *ring = r->whole ? &s->all : &s->ready;
	uint32_t n = r->whole ? s->count : rk_list_count(ring);
	int64_t budget = r->max_bytes;
	bool at_least_one = true, news;
	part_out *o = rk_arena_get(a, (size_t)n + 1, sizeof *o);

	begin_pass(r);
	res->responses.len = 0;
	res->responses.at = rk_arena_get(a, (size_t)n + 1, sizeof *res->responses.at);
	res->session_id = s->id;
	core_lease_responded(s);
	if (o == NULL || res->responses.at == NULL)
		return; /* the arena is over; the node closes the connection and says so */
	struct rk_list *m = ring->next;
	for (uint32_t i = 0; i < n; i++) {
		struct core_feed *f = r->whole ? rk_of(m, struct core_feed, all) : rk_of(m, struct core_feed, ready);
		m = m->next;
		bool stays = answer_one(r, f, &budget, &at_least_one, o, &news);
		bool served = o->records.out != NULL;
		if (news || r->whole)
			add_answer(r, res, f, o++);
		rk_list_del(&f->ready);
		if (stays || served)
			rk_list_add(stays ? &s->ready : &s->served, &f->ready);
	}
}

/* --- waiting */
static void
settle(struct replica_fetch *r)
{
	struct core_feed_session *s = r->session;

	s->waiting = NULL;
	rk_timer_stop(r->call->shared->timers, &s->late);
	if (s->id == 0)
		core_feed_session_free(s);
}

static void
finish(struct replica_fetch *r)
{
	struct api_call *c = r->call;

	rk_timer_stop(c->shared->timers, &r->timer);
	c->abandon = NULL;
	if (c->gone)
		r->session->established = false;
	else
		answer(r, c->res);
	settle(r);
	api_finish(c);
}

static void
timed_out(struct rk_timer *timer, int64_t now_ms)
{
	(void)now_ms;
	finish(rk_of(timer, struct replica_fetch, timer));
}

static void
abandoned(struct api_call *c)
{
	finish(c->wait);
}

static void
woken(struct core_feed_session *s, bool late)
{
	struct replica_fetch *r = s->waiting;

	if (late || look_all(r) == NOW || core_stopping(s->core))
		finish(r);
}

static enum api_fate
wait_for(struct replica_fetch *r, int32_t max_wait_ms, enum urgency most)
{
	struct api_call *c = r->call;
	struct core_feed_session *s = r->session;
	int64_t wait = rk_max(max_wait_ms, 0);

	if (c->now_ms < s->hurry_ms)
		wait = rk_min(wait, CORE_HURRY_WAIT_MS);
	if (most == LATER)
		wait = rk_min(wait, CORE_NEWS_MS);
	if (r->rests)
		wait = rk_min(wait, rk_max(s->steps.resume_ms - c->now_ms, 0));
	if (wait == 0 || core_lease_urgent(s)) {
		answer(r, c->res);
		settle(r);
		return API_NOW;
	}
	r->timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = timed_out};
	rk_timer_set(c->shared->timers, &r->timer, c->now_ms + wait);
	c->wait = r;
	c->abandon = abandoned;
	s->waiting = r;
	s->wake = woken;
	return API_LATER;
}

/* --- the request */
/* What the follower has of a partition. */
static void
heard(struct core_feed_session *s, struct core_feed *f, int64_t before_ms)
{
	struct look l;

	judge(f, &l);
	if (l.err != RK_OK || l.from.epoch >= 0)
		return;
	enum rk_err err =
	    core_set_fetched(f->at, s->replica, s->replica_epoch, f->offset, f->log_start, before_ms);
	if (err != RK_OK) { /* an incarnation of before: it is not spoken to */
		rk_list_del(&f->in_set);
		f->at = NULL;
		f->err = err;
	}
}

/* After a new registration, or a late fetch of another session, the partitions that are not named count again. */
static void
renewed(struct core_feed_session *s, int64_t before_ms)
{
	rk_list_each_safe(&s->all, m, n)
	    heard(s, rk_of(m, struct core_feed, all), before_ms);
}

/* Notes one partition that the request names: what it asks for. */
static void
note(struct core_feed_session *s, struct rk_uuid id, struct rk_str name, const part_in *in, int64_t before_ms)
{
	struct core_feed *f = core_feed_put(s, id, name, in->partition);

	/* A follower ignores a response that crosses a new epoch, a pause or a directory move, and then asks again. */
	if (f->leader_epoch != in->current_leader_epoch || in->fetch_offset <= f->offset)
		f->high = f->start = -1;
	f->offset = in->fetch_offset;
	f->log_start = in->log_start_offset;
	f->max_bytes = in->partition_max_bytes;
	f->leader_epoch = (int32_t)rk_max(in->current_leader_epoch, -1);
	f->last_epoch = in->last_fetched_epoch;
	f->last_epoch_id = in->last_epoch_id;
	heard(s, f, before_ms);
}

static void
update(struct core_feed_session *s, const struct kp_fetch_req *q, int64_t before_ms)
{
	for (int32_t i = 0; i < q->forgotten_topics_data.len; i++)
		for (int32_t k = 0; k < q->forgotten_topics_data.at[i].partitions.len; k++) {
			struct core_feed *f = core_feed_find(s, q->forgotten_topics_data.at[i].topic_id,
			    q->forgotten_topics_data.at[i].topic, q->forgotten_topics_data.at[i].partitions.at[k]);
			if (f != NULL)
				core_feed_forget(f);
		}
	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++)
			note(s, q->topics.at[i].topic_id, q->topics.at[i].topic, &q->topics.at[i].partitions.at[k],
			    before_ms);
}

/* A follower names what this node leads; whoever names much more than there is shall not cost its memory. */
static bool
too_many(struct api_call *c, const struct kp_fetch_req *q, const struct core_feed_session *s)
{
	uint64_t n = s == NULL ? 0 : s->count;

	for (int32_t i = 0; i < q->topics.len; i++)
		n += (uint64_t)rk_max(q->topics.at[i].partitions.len, 0);
	return n > NAMES_SPARE + 2 * (uint64_t)core_partitions_count(c->shared->core);
}

/* The session the request belongs to, new or known; NULL: err says why not. */
static struct core_feed_session *
session_of(struct api_call *c, const struct kp_fetch_req *q, int32_t replica, enum rk_err *err)
{
	struct core *core = c->shared->core;
	struct core_feed_session *s = q->session_id == 0 ? NULL : core_feed_session_get(core, q->session_id);
	bool ids = c->head.version >= 13;

	*err = too_many(c, q, q->session_epoch > 0 ? s : NULL) ? RK_UNKNOWN_SERVER_ERROR : RK_OK;
	if (*err != RK_OK)
		return NULL;
	if (q->session_epoch == 0 || q->session_epoch == -1) {
		if (s != NULL && s->waiting == NULL && s->replica == replica)
			core_feed_session_free(s);
		return core_feed_session_new(core, q->session_epoch == 0, ids, replica);
	}
	if (s == NULL)
		*err = RK_FETCH_SESSION_ID_NOT_FOUND;
	else if (s->ids != ids)
		*err = RK_FETCH_SESSION_TOPIC_ID_ERROR;
	else if (s->epoch != q->session_epoch || s->waiting != NULL || s->replica != replica)
		*err = RK_INVALID_FETCH_SESSION_EPOCH;
	if (*err != RK_OK)
		return NULL;
	core_feed_session_touch(s);
	core_lease_fetched(s);
	s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
	return s;
}

static enum api_fate
serve(struct api_call *c, const struct kp_fetch_req *q, struct kp_fetch_res *res, int32_t replica, int64_t broker_epoch)
{
	struct replica_fetch *r = rk_arena_get(&c->arena, 1, sizeof *r);
	enum rk_err err;

	rk_assert(replica >= 0);
	if (r == NULL)
		return API_CLOSE;
	struct core_feed_session *s = session_of(c, q, replica, &err);
	if (s == NULL) {
		res->error_code = rk_err_wire(err);
		return API_NOW;
	}
	int64_t before_ms = s->fetch_ms;
	s->fetch_ms = c->now_ms;
	bool anew = s->overridden || (s->replica_epoch >= 0 && broker_epoch > s->replica_epoch);
	s->overridden = false;
	s->replica_epoch = rk_max(broker_epoch, s->replica_epoch);
	r->call = c;
	r->session = s;
	r->min_bytes = rk_max(q->min_bytes, 0);
	r->max_bytes = rk_max(q->max_bytes, 0);
	r->whole = q->session_epoch <= 0;
	update(s, q, before_ms);
	if (anew)
		renewed(s, before_ms);
	/* A new session's answer tells where everything stands; one without a session would ask again at once. */
	enum urgency most = s->id > 0 && r->whole ? NOW : look_all(r);
	if (most != NOW)
		return wait_for(r, q->max_wait_ms, most);
	answer(r, res);
	settle(r);
	return API_NOW;
}

/* --- before that: after an election, a follower can name thousands of closed logs. Opening them in one turn would
 * block the event loop until the broker is fenced. To the session, the pause is like a delay in the network. */

struct opening {
	struct api_steps steps;
	int32_t replica;
	int64_t broker_epoch;
	int32_t topic, partition; /* the next of the request */
	int64_t keep_ms;
};

/* NULL: this broker does not lead it. */
static struct core_partition *
named(const struct api_call *c, const struct kp_fetch_req_topics *t, int32_t i)
{
	struct core_partition *p;

	return core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->topic, t->partitions.at[i].partition,
	    &p) == RK_OK
	        && p->leads ? p : NULL;
}

static bool
names_many_cold(const struct api_call *c, const struct kp_fetch_req *q)
{
	uint32_t cold = 0;

	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++) {
			const struct core_partition *p = named(c, &q->topics.at[i], k);
			if (p != NULL && core_is_cold(p) && ++cold > CORE_COLD_AT_ONCE)
				return true;
		}
	return false;
}

static void
keep_open(const struct api_call *c, const struct kp_fetch_req *q)
{
	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++) {
			struct core_partition *p = named(c, &q->topics.at[i], k);
			if (p != NULL)
				core_keep_open(p);
		}
}

static enum api_fate
open_logs(struct api_steps *s)
{
	struct opening *o = rk_of(s, struct opening, steps);
	struct api_call *c = s->call;
	const struct kp_fetch_req *q = c->req;

	if (c->now_ms >= o->keep_ms) {
		keep_open(c, q);
		o->keep_ms = c->now_ms + KEEP_OPEN_MS;
	}
	for (; o->topic < q->topics.len; o->topic++, o->partition = 0)
		for (; o->partition < q->topics.at[o->topic].partitions.len; o->partition++) {
			struct core_partition *p = named(c, &q->topics.at[o->topic], o->partition);
			if (p == NULL || !core_is_cold(p))
				continue;
			if (!api_steps_more(s))
				return api_steps_pause(s);
			(void)core_stable(p);
		}
	return serve(c, q, c->res, o->replica, o->broker_epoch);
}

enum api_fate
api_fetch_replica(struct api_call *c, const struct kp_fetch_req *q, struct kp_fetch_res *res, int32_t replica,
    int64_t broker_epoch)
{
	if (!names_many_cold(c, q))
		return serve(c, q, res, replica, broker_epoch);
	struct opening *o = rk_arena_get(&c->arena, 1, sizeof *o);
	if (o == NULL)
		return API_CLOSE;
	*o = (struct opening){ { .call = c, .resume = open_logs, .cancel = api_finish }, replica, .broker_epoch =
	    broker_epoch };
	return open_logs(&o->steps);
}
