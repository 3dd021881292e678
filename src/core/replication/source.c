/* source.c - one leader's session as its follower keeps it: what is named, what is forgotten, what comes next. */
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/sched/sched.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/list_offsets.h"
#include "src/core/partition/early.h"
#include "src/core/replication/follow_in.h"

enum { RETURN_WAIT_MS = 10 };

struct core_forgotten { /* still in the leader's session, and to leave it with the next fetch */
	struct rk_list link;
	struct rk_uuid topic;
	int32_t index;
};

static void
resume(struct rk_timer *timer, int64_t now_ms)
{
	struct core_source *s = rk_of(timer, struct core_source, timer);
	int64_t next = INT64_MAX;

	rk_list_each_safe(&s->paused, m, n)
	{
		struct core_follow *f = rk_of(m, struct core_follow, due);
		if (f->resume_ms <= now_ms && core_throttled_follower(f->partition, f->lag == 0))
			f->resume_ms = now_ms + core_throttle_ms(s->core);
		if (f->resume_ms > now_ms)
			next = rk_min(next, f->resume_ms);
		else
			core_follow_start(f);
	}
	if (s->steps.resume_ms > now_ms)
		next = rk_min(next, s->steps.resume_ms);
	else if (s->home != s)
		core_source_due(s);
	if (next != INT64_MAX)
		rk_timer_set(s->core->timers, &s->timer, next);
}

static void
take_deferred(struct rk_timer *job, int64_t now_ms)
{
	struct core_source *s = rk_of(job, struct core_source, job);
	struct rk_slice slice = { 0 };

	while (!s->core->stopping && !rk_list_empty(&s->deferred)) {
		core_follow_take_deferred(rk_of(s->deferred.next, struct core_follow, due));
		if (!rk_slice_more(s->core->timers, &slice, RK_WORK_REPLICATION)) {
			rk_timer_set(s->core->timers, job, now_ms);
			return;
		}
	}
}

void
core_source_due(struct core_source *s)
{
	rk_assert(s->core->magic == CORE_MAGIC);
	if (rk_list_empty(&s->due) && !s->core->stopping)
		rk_list_add(&s->core->sources_due, &s->due);
}

static struct core_source *
new_source(struct core *c, int32_t broker, uint32_t share)
{
	struct core_source *s = rk_new(struct core_source);

	s->core = c;
	s->home = s;
	s->broker = broker;
	s->share = share;
	s->whole = true;
	s->fixed_size = conf_is_set(c->conf, "replica.fetch.max.bytes");
	s->made_ms = rk_now(c->env);
	s->timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = resume};
	s->job = (struct rk_timer){.at_ms = INT64_MAX, .fire = take_deferred, .work = RK_WORK_REPLICATION};
	rk_list_init(&s->due);
	rk_list_init(&s->all);
	rk_list_init(&s->changed);
	rk_list_init(&s->paused);
	rk_list_init(&s->asking);
	rk_list_init(&s->deferred);
	rk_list_init(&s->forgotten);
	rk_list_add(&c->sources, &s->link);
	return s;
}

struct core_source *
core_source_get(struct core *c, int32_t broker, uint32_t share)
{
	rk_assert(broker >= 0 && broker != c->node_id);
	rk_list_each(&c->sources, m)
	{
		struct core_source *s = rk_of(m, struct core_source, link);
		if (s->broker == broker && s->share == share)
			return s->home;
	}
	return new_source(c, broker, share);
}

struct core_source *
core_source_copier(struct core_source *home)
{
	for (size_t i = 0; i < rk_countof(home->copier) && home->copier[i] == NULL; i++) {
		home->copier[i] = new_source(home->core, home->broker, home->share);
		home->copier[i]->home = home;
	}
	return home->copier[home->copier[1]->count < home->copier[0]->count];
}

struct core_source *
core_sources_walk(struct core *c, struct core_source *s)
{
	struct rk_list *m = s == NULL ? c->sources.next : s->link.next;

	return m == &c->sources ? NULL : rk_of(m, struct core_source, link);
}

static void
drop_forgotten(struct core_source *s)
{
	while (!rk_list_empty(&s->forgotten)) {
		struct core_forgotten *g = rk_of(s->forgotten.next, struct core_forgotten, link);
		rk_list_del(&g->link);
		rk_mem_put(g);
	}
}

void
core_source_free(struct core_source *s)
{
	rk_assert(s->count == 0 && s->syncing == 0);
	drop_forgotten(s);
	rk_timer_stop(s->core->timers, &s->timer);
	rk_timer_stop(s->core->timers, &s->job);
	rk_list_del(&s->due);
	rk_list_del(&s->link);
	rk_mem_put(s);
}

void
core_source_forget(struct core_source *s, struct core_follow *f)
{
	if (!f->in_session)
		return;
	f->in_session = false;
	struct core_forgotten *g = rk_new(struct core_forgotten);
	g->topic = f->partition->topic->id;
	g->index = f->partition->index;
	rk_list_add(&s->forgotten, &g->link);
	core_source_due(s);
}

void
core_source_wake_at(struct core_source *s, int64_t at_ms)
{
	if (at_ms < s->timer.at_ms)
		rk_timer_set(s->core->timers, &s->timer, at_ms);
}

enum core_step
core_source_next(const struct core_source *s)
{
	if (s->busy || s->syncing > 0 || s->core->stopping)
		return CORE_REST;
	if (s->home != s && s->steps.resume_ms > rk_now(s->core->env))
		return CORE_REST;
	if (!rk_list_empty(&s->asking))
		return s->listed ? CORE_LIST_START : CORE_LIST_END;
	return s->following > 0 || !rk_list_empty(&s->forgotten) ? CORE_FETCH : CORE_REST;
}

/* --- the fetch */
typedef struct kp_fetch_req_topics topic_in;
typedef struct kp_fetch_req_topics_partitions part_in;

/* A partition gets one response per round trip, so on a long link the default size grows with the distance, and a copy
 * may fill its whole step. A throttled replica keeps the small size, because the throttle acts only between
 * responses. */
static int32_t
partition_max_bytes(const struct core_follow *f)
{
	enum { LINK_BYTES_PER_MS = 256 << 10 };
	const struct conf *c = f->source->core->conf;
	int64_t bytes = c->replica_fetch_response_max_bytes;

	if (f->source->home == f->source)
		bytes = rk_min(bytes, f->source->round_trip_ms * LINK_BYTES_PER_MS);
	if (bytes <= c->replica_fetch_max_bytes || f->source->fixed_size)
		return c->replica_fetch_max_bytes;
	bool throttled = core_conf(f->partition)->leader_replication_throttled_replicas.len > 0
	    || core_conf(f->partition)->follower_replication_throttled_replicas.len > 0;
	return throttled && !f->electable ? c->replica_fetch_max_bytes : (int32_t)bytes;
}

/* What is asked for of a partition; false: nothing now. For this its log is opened: one that cannot be opened waits,
 * and when its directory has failed it leaves the source. */
static bool
name_one(struct core_follow *f, part_in *o)
{
	struct core_partition *p = f->partition;
	struct core *c = core_of(p);
	int32_t epoch = -1;
	struct st_log *log;

	rk_assert(!p->leads && f->state == CORE_FOLLOWS);
	enum rk_err err = core_open(p, &log);
	if (err != RK_OK)
		core_follow_pause(f, err);
	if (err != RK_OK || f->source == NULL || !core_follow_may_fetch(f))
		return false;
	if (log != NULL && st_log_end(log) > st_log_start(log))
		epoch = st_log_last_epoch(log);
	f->told_last_epoch = epoch;
	*o = (part_in){.partition = p->index,
	    .current_leader_epoch = p->leader_epoch,
	    .last_fetched_epoch = epoch,
	    .partition_max_bytes = partition_max_bytes(f),
	    .replica_directory_id = st_dir_id(c->dir[p->dir]),
	    .high_watermark = INT64_MAX};
	if (log != NULL) {
		o->fetch_offset = st_log_end(log);
		o->last_epoch_id = st_log_epoch_id(log, epoch);
		o->log_start_offset = st_log_start_kept(log);
	}
	f->told_start = o->log_start_offset;
	f->told_epoch = p->leader_epoch;
	f->in_session = true;
	return true;
}

/* Adds a partition to the last topic named, or to another. */
static void
add_named(struct kp_fetch_req *q, const struct core_follow *f, part_in *o)
{
	topic_in *t = q->topics.len == 0 ? NULL : &q->topics.at[q->topics.len - 1];

	rk_assert(f->in_session);
	if (t == NULL || !rk_uuid_eq(t->topic_id, f->partition->topic->id)) {
		t = &q->topics.at[q->topics.len++];
		t->topic_id = f->partition->topic->id;
		t->topic = f->partition->topic->name;
		t->partitions.at = o;
		t->partitions.len = 0;
	}
	t->partitions.len++;
}

/* False: a later fetch adds it to the session. Its log must be opened now, or may have to be created for the response.
 * The session's other partitions wait for both, so each fetch adds only a few such logs. One that was named before
 * does not count again: if the leader keeps evicting the session, the last ones would never be reached. */
static bool
may_name(const struct core_follow *f, struct rk_slice *slice, uint32_t *opened)
{
	if (f->in_session || f->partition->log != NULL || f->told_epoch == f->partition->leader_epoch)
		return true;
	return !rk_limit_exceeded(FOLLOWER_OPENED_LOGS, ++*opened)
	    && (!f->partition->found || rk_slice_more(f->source->core->timers, slice, RK_WORK_REPLICATION) || *opened == 1);
}

static void
name_changed(struct core_source *s, struct rk_arena *a, struct kp_fetch_req *q)
{
	if (s->whole) /* all of them are */
		rk_list_each(&s->all, m)
		{
			struct core_follow *f = rk_of(m, struct core_follow, all);
			if (f->state != CORE_FOLLOWS)
				continue;
			rk_list_del(&f->due);
			rk_list_add(&s->changed, &f->due);
		}
	uint32_t n = rk_list_count(&s->changed), opened = 0;
	struct rk_slice slice = { 0 };
	part_in *o = rk_arena_get(a, (size_t)n + 1, sizeof *o);

	q->topics.at = rk_arena_get(a, (size_t)n + 1, sizeof *q->topics.at);
	q->topics.len = 0;
	if (o == NULL || q->topics.at == NULL)
		return;
	/* Each leaves the list before its log is opened: who leaves the source meanwhile is in nobody's way. */
	for (; n > 0 && !rk_list_empty(&s->changed); n--) {
		struct core_follow *f = rk_of(s->changed.next, struct core_follow, due);
		rk_assert(f->state == CORE_FOLLOWS && f->source == s);
		rk_list_del(&f->due);
		if (!may_name(f, &slice, &opened))
			rk_list_add(&s->changed, &f->due);
		else if (name_one(f, o))
			add_named(q, f, o++);
	}
}

/* Call it after name_changed. A Kafka leader would drop a partition that one request both names and forgets. */
static void
name_forgotten(struct core_source *s, struct rk_arena *a, struct kp_fetch_req *q)
{
	uint32_t n = rk_list_count(&s->forgotten);
	int32_t *index = rk_arena_get(a, (size_t)n + 1, sizeof *index);

	q->forgotten_topics_data.len = 0;
	q->forgotten_topics_data.at = rk_arena_get(a, (size_t)n + 1, sizeof *q->forgotten_topics_data.at);
	if (index == NULL || q->forgotten_topics_data.at == NULL)
		return;
	rk_list_each(&s->forgotten, m)
	{
		const struct core_forgotten *g = rk_of(m, struct core_forgotten, link);
		const struct core_partition *p = core_partition(core_topic_of(s->core, g->topic), g->index);
		if (p != NULL && p->follow != NULL && p->follow->source == s && p->follow->in_session)
			continue;
		struct kp_fetch_req_forgotten_topics_data *t =
		    &q->forgotten_topics_data.at[q->forgotten_topics_data.len - 1];
		if (q->forgotten_topics_data.len == 0 || !rk_uuid_eq(t->topic_id, g->topic)) {
			t = &q->forgotten_topics_data.at[q->forgotten_topics_data.len++];
			t->topic_id = g->topic;
			t->partitions.at = index;
			t->partitions.len = 0;
		}
		*index++ = g->index;
		t->partitions.len++;
	}
	drop_forgotten(s);
	rk_assert(rk_list_empty(&s->forgotten));
}

void
core_source_fetch(struct core_source *s, int64_t broker_epoch, struct rk_arena *a, struct kp_fetch_req *q)
{
	const struct conf *f = s->core->conf;

	rk_assert(core_source_next(s) == CORE_FETCH);
	s->busy = true;
	q->replica_id = q->replica_state.replica_id = s->core->node_id;
	q->replica_state.replica_epoch = broker_epoch;
	q->min_bytes = f->replica_fetch_min_bytes;
	q->max_bytes = f->replica_fetch_response_max_bytes;
	if (s->home != s && rk_now(s->core->env) >= s->awaited_ms) {
		int64_t step = core_pace_step(&s->core->pace[s->share % s->core->dirs], &s->steps, rk_now(s->core->env));
		q->max_bytes = (int32_t)rk_min(q->max_bytes, step);
	}
	q->isolation_level = 0;
	q->session_id = s->session_id;
	q->session_epoch = s->whole ? 0 : s->session_epoch;
	name_changed(s, a, q);
	if (s->whole)
		drop_forgotten(s); /* a new session knows nothing of them */
	name_forgotten(s, a, q);
	/* A partition that asks or is deferred, or whose pause ends, waits for this fetch. */
	int64_t due_ms = !rk_list_empty(&s->asking) ? 0 : rk_list_empty(&s->paused) ? INT64_MAX : s->timer.at_ms;
	q->max_wait_ms = (int32_t)rk_min(f->replica_fetch_wait_max_ms, rk_max(due_ms - rk_now(s->core->env), 0));
	/* So does one that returns from a copier, and its producers wait with it. */
	if (s->copier[0] != NULL && s->copier[0]->count + s->copier[1]->count > 0)
		q->max_wait_ms = rk_min(q->max_wait_ms, (int32_t)RETURN_WAIT_MS);
	if (!rk_list_empty(&s->changed) || !rk_list_empty(&s->deferred))
		q->max_wait_ms = 0;
	q->rack_id = rk_lit("");
	rk_assert(s->busy && q->session_epoch >= 0);
}

/* The session is over: everything is to be named again. */
static void
begin_anew(struct core_source *s, bool keep_id)
{
	if (!keep_id)
		s->session_id = 0;
	s->whole = true;
	drop_forgotten(s);
	rk_list_each(&s->all, m)
	    rk_of(m, struct core_follow, all)->in_session = false;
	rk_assert(s->whole && rk_list_empty(&s->forgotten));
}

void
core_source_drop(struct core_source *s)
{
	rk_assert(s->count == 0 && s->syncing == 0);
	s->busy = s->listed = false;
	begin_anew(s, false);
}

bool
core_source_more(struct core_source *s, const struct kp_fetch_res *res)
{
	int64_t written = 0, taken = 0;
	struct rk_slice slice = { 0 };

	rk_assert(s->busy && s->topic >= 0 && s->part >= 0);
	for (; s->topic < res->responses.len; s->topic++, s->part = 0) {
		const struct kp_fetch_res_responses *r = &res->responses.at[s->topic];
		struct core_topic *t = core_topic_of(s->core, r->topic_id);
		for (; t != NULL && s->part < r->partitions.len; s->part++) {
			const struct kp_fetch_res_responses_partitions *o = &r->partitions.at[s->part];
			struct core_partition *p = core_partition(t, o->partition_index);
			if (p == NULL || p->follow == NULL || p->follow->source != s)
				continue;
			if (written > 0 && written + o->records.len > core_early_bytes)
				return true;
			/* A partition may need its log created. The clock is not read for a single one. */
			if (taken++ > 0 && !rk_slice_more(s->core->timers, &slice, RK_WORK_REPLICATION))
				return true;
			written += rk_max(o->records.len, 0);
			core_follow_answer(p->follow, o);
		}
	}
	s->busy = false;
	return false;
}

bool
core_source_fetched(struct core_source *s, enum rk_err err, const struct kp_fetch_res *res)
{
	rk_assert(s->busy);
	if (err == RK_OK && res->error_code != 0)
		err = rk_err_of_wire(res->error_code);
	if (err != RK_OK) {
		/* An id that the leader knows and an epoch that it does not: it ends the old session with the new one. */
		s->busy = false;
		begin_anew(s, err == RK_INVALID_FETCH_SESSION_EPOCH);
		return false;
	}
	if (s->whole) {
		s->session_id = res->session_id;
		s->session_epoch = 1;
		s->whole = res->session_id == 0; /* it keeps none for us: everything is named every time */
	} else {
		s->session_epoch = s->session_epoch == INT32_MAX ? 1 : s->session_epoch + 1;
	}
	s->fetches++;
	s->fetched_ms = rk_now(s->core->env);
	s->topic = s->part = 0;
	return core_source_more(s, res);
}

/* --- where the leader's logs begin and end */

void
core_source_list(struct core_source *s, struct rk_arena *a, struct kp_list_offsets_req *q)
{
	uint32_t n = (uint32_t)rk_limit_clamp(FOLLOWER_OFFSET_QUERIES, rk_list_count(&s->asking));
	struct kp_list_offsets_req_topics_partitions *o = rk_arena_get(a, (size_t)n + 1, sizeof *o);

	rk_assert(!s->busy && n > 0);
	s->busy = true;
	q->replica_id = s->core->node_id;
	q->isolation_level = 0;
	q->topics.len = 0;
	q->topics.at = rk_arena_get(a, (size_t)n + 1, sizeof *q->topics.at);
	if (o == NULL || q->topics.at == NULL)
		return;
	for (struct rk_list *m = s->asking.next; n > 0; m = m->next, n--) {
		struct core_follow *f = rk_of(m, struct core_follow, due);
		struct core_partition *p = f->partition;
		struct kp_list_offsets_req_topics *t = &q->topics.at[q->topics.len - 1];
		if (q->topics.len == 0 || !rk_str_eq(t->name, p->topic->name)) {
			t = &q->topics.at[q->topics.len++];
			t->name = rk_arena_str(a, p->topic->name);
			t->partitions.at = o;
			t->partitions.len = 0;
		}
		f->told_epoch = p->leader_epoch;
		*o++ = (struct kp_list_offsets_req_topics_partitions){.partition_index = p->index,
		    .current_leader_epoch = p->leader_epoch,
		    .timestamp = s->listed ? -2 : -1,
		    .log_is_empty = s->listed && core_start(p) == core_end(p),
		    .log_end = s->listed ? core_end(p) : 0};
		t->partitions.len++;
	}
}

void
core_source_listed(struct core_source *s, enum rk_err err, const struct kp_list_offsets_res *res)
{
	bool starts = s->listed;

	rk_assert(s->busy);
	s->busy = false;
	s->listed = err == RK_OK && !starts;
	for (int32_t i = 0; err == RK_OK && i < res->topics.len; i++) {
		struct core_topic *t = core_topic_named(s->core, res->topics.at[i].name);
		for (int32_t k = 0; t != NULL && k < res->topics.at[i].partitions.len; k++) {
			const struct kp_list_offsets_res_topics_partitions *o = &res->topics.at[i].partitions.at[k];
			struct core_partition *p = core_partition(t, o->partition_index);
			if (p == NULL || p->follow == NULL || p->follow->source != s || p->follow->state != CORE_ASKS)
				continue;
			core_follow_listed(p->follow, starts, rk_err_of_wire(o->error_code), o->offset, o->producers);
		}
	}
	s->listed = s->listed && !rk_list_empty(&s->asking);
	if (starts || err != RK_OK) /* whatever was not answered */
		rk_list_each_safe(&s->asking, m, n)
		{
			struct core_follow *f = rk_of(m, struct core_follow, due);
			if (err != RK_OK || f->leader_end >= 0)
				core_follow_pause(f, err == RK_OK ? RK_UNKNOWN_SERVER_ERROR : err);
		}
}

/* --- what follows it */
void
core_source_name(struct core_source *s, struct core_follow *f)
{
	rk_assert(f->source == s && f->state == CORE_FOLLOWS);
	rk_list_del(&f->due);
	rk_list_add(&s->changed, &f->due);
	core_source_due(s);
}
