/* list_offsets.c - key 2: the offset of a time, or of a landmark of the log.
 *
 * Landmarks are known. A time has to be searched, perhaps on the disk and in compressed batches: the partitions
 * that want one come after the others, one after the other, and the call waits while a worker is busy for it. So a
 * request holds one batch in memory at most, and others are served between its partitions. Searches in tiered
 * partitions mostly wait for the store, so several of them run at once. */
#include "base/limits/limit.h"
#include "protocol/gen/list_offsets.h"
#include "src/api/account.h"
#include "src/api/fold.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/records/inherit.h"
#include "src/api/steps.h"
#include "src/config/config.h"
#include "src/core/core.h"
#include "src/core/replication/mirror.h"
#include "src/tier/status.h"
#include "storage/tiered/tiered.h"

typedef struct kp_list_offsets_req_topics_partitions part_in;
typedef struct kp_list_offsets_res_topics topic_out;
typedef struct kp_list_offsets_res_topics_partitions part_out;

enum {
	LATEST = -1,
	EARLIEST = -2,
	MAX_TIMESTAMP = -3,
	EARLIEST_LOCAL = -4,
	LATEST_TIERED = -5,
	EARLIEST_PENDING = -6
};

enum { DEBUGGING_REPLICA = -2 }; /* the replica ID with which followers respond too */

enum { LOCAL_MS = 30000 }; /* the least time for local searches, which a quota may pause */

struct timed { /* a partition of which the offset of a time is wanted */
	const struct api_named *named;
	part_out *out;
	struct search *search;
	struct st_seek *seek; /* under way */
	int64_t limit;
	bool unknown;         /* the end that consumers may see is not known yet */
	bool tiered;
};
struct search {
	struct api_call *call;
	const struct kp_list_offsets_req *req;
	struct rk_account *account; /* NULL until the first search */
	struct timed *at;
	uint32_t count, next;
	uint32_t running[2];   /* local and tiered searches */
	int64_t producer_bytes;
	struct api_job job;
	struct rk_timer deadline; /* armed by the first search that waits */
};

static void
fail(part_out *o, enum rk_err err)
{
	o->error_code = rk_err_wire(err);
	o->timestamp = o->offset = -1;
	o->leader_epoch = -1;
}

/* The version from which a special timestamp may be asked; INT16_MAX: there is no such. */
static int16_t
since(int64_t timestamp)
{
	switch (timestamp) {
	case LATEST:
	case EARLIEST:
		return 1;
	case MAX_TIMESTAMP:
		return 7;
	case EARLIEST_LOCAL:
		return 8;
	case LATEST_TIERED:
		return 9;
	case EARLIEST_PENDING:
		return 11;
	default:
		return timestamp < 0 ? INT16_MAX : 1;
	}
}

/* The epoch that goes with an offset at the end of the readable records. A mirror's own epoch has no records. */
static int32_t
epoch_at_end(const struct core_partition *p, struct st_log *log, int64_t offset)
{
	if (!core_read_only(p))
		return p->leader_epoch;
	return log == NULL ? -1 : offset == st_log_end(log) ? rk_max(st_log_record_epoch(log), -1)
							    : st_log_epoch_at(log, offset - 1);
}

static void
earliest(struct core_partition *p, struct st_log *log, bool local, part_out *o)
{
	o->offset = log == NULL ? 0 : local ? st_log_local_start(log) : st_log_start(log);
	o->leader_epoch = log == NULL || o->offset == st_log_end(log)
			      ? epoch_at_end(p, log, o->offset)
			      : st_log_epoch_at(log, o->offset);
}

/* The log, and the offset below which the asker may see it. */
static enum rk_err
reach(const struct kp_list_offsets_req *q, struct core_partition *p, const part_in *in, struct st_log **log,
    int64_t *limit)
{
	bool committed = q->isolation_level == 1, consumer = q->replica_id == -1;
	enum rk_err err = q->replica_id >= 0 ? core_check_epoch(p, in->current_leader_epoch)
	    : q->replica_id == DEBUGGING_REPLICA ? core_check_replica(p, in->current_leader_epoch)
	    : core_check_leader(p, in->current_leader_epoch);

	if (err == RK_OK)
		err = core_open(p, log);
	if (err != RK_OK)
		return err;
	*limit = !consumer ? core_end(p) : committed ? core_stable(p) : p->high;
	return *limit < 0 ? RK_KAFKA_STORAGE_ERROR : RK_OK;
}

static void
tiered_landmark(struct core_partition *p, bool pending, int64_t limit, part_out *o)
{
	struct tier_status status;

	if (!tier_status(p, &status) || !status.loaded)
		return;
	int64_t offset = pending ? rk_max(status.highest_tiered + 1, status.log_start) : status.highest_tiered;
	if (offset >= 0 && offset < limit) {
		o->offset = offset;
		o->leader_epoch = st_log_epoch_at(p->log, offset);
	}
}

static enum rk_err
landmark(const struct kp_list_offsets_req *q, struct core_partition *p, const part_in *in, part_out *o)
{
	struct st_log *log;
	int64_t limit;
	enum rk_err err = reach(q, p, in, &log, &limit);

	if (err != RK_OK)
		return err;
	if (in->timestamp == EARLIEST || in->timestamp == EARLIEST_LOCAL)
		earliest(p, log, in->timestamp == EARLIEST_LOCAL, o);
	if (in->timestamp == LATEST_TIERED || in->timestamp == EARLIEST_PENDING)
		tiered_landmark(p, in->timestamp == EARLIEST_PENDING, limit, o);
	if (in->timestamp != LATEST)
		return RK_OK;
	if (q->replica_id == -1 && core_end_unknown(p))
		return RK_OFFSET_NOT_AVAILABLE;
	o->offset = limit;
	o->leader_epoch = epoch_at_end(p, log, limit);
	return RK_OK;
}

static void
refused(const struct api_call *c, part_out *o, enum rk_err err)
{
	if (err == RK_OFFSET_NOT_AVAILABLE && c->head.version < 5)
		err = RK_LEADER_NOT_AVAILABLE; /* older clients do not know the other */
	fail(o, err);
}

/* --- times */
static void
settle(struct timed *t, enum rk_err err, const struct st_stamp *at)
{
	part_out *o = t->out;
	bool found = err == RK_OK && at->offset >= 0 && at->offset < t->limit;

	if (err == RK_OK && !found && t->unknown)
		err = RK_OFFSET_NOT_AVAILABLE;
	if (err != RK_OK)
		refused(t->search->call, o, err);
	if (!found)
		return;
	o->offset = at->offset;
	o->timestamp = at->ms;
	o->leader_epoch = at->epoch;
}

static void found(void *arg, enum rk_err, const struct st_stamp *);

/* Searches for the next one; RK_NOT_AT_HAND: found will be called. The partition may have gone while others were
 * looked at. */
static enum rk_err
seek(struct search *s, struct timed *t, struct st_stamp *to)
{
	const struct api_named *n = t->named;
	const part_in *in = n->in;
	struct core_partition *p;
	struct st_log *log;
	enum rk_err err = core_find(s->call->shared->core, false, (struct rk_uuid){{0}}, n->topic, n->index, &p);

	*to = (struct st_stamp){-1, -1, -1};
	if (err == RK_OK)
		err = reach(s->req, p, in, &log, &t->limit);
	if (err != RK_OK)
		return err;
	t->tiered = p->tier != NULL;
	t->unknown = s->req->replica_id == -1 && core_end_unknown(p);
	if (log == NULL)
		return RK_OK;
	if (s->account == NULL && (s->account = api_account(s->call)) == NULL)
		return RK_REQUEST_TIMED_OUT;
	/* If committed records may lie beyond the limit, the largest timestamp below it is no result. */
	int64_t limit = t->unknown && in->timestamp == MAX_TIMESTAMP ? INT64_MAX : t->limit;
	return st_log_seek(log, in->timestamp == MAX_TIMESTAMP ? -1 : in->timestamp, limit, s->account, to, found, t,
	    &t->seek);
}

/* True when all are answered. */
static bool
search_on(struct search *s)
{
	struct st_stamp at;

	for (uint32_t n = 0; s->next < s->count; n++) {
		if (s->running[0] > 0 || rk_limit_reached(REMOTE_OFFSET_LOOKUPS, s->running[1]))
			return false;
		if (rk_limit_reached(OFFSET_LOOKUPS, n)) {
			api_job_queue(&s->job);
			return false;
		}
		struct timed *t = &s->at[s->next++];
		enum rk_err err = seek(s, t, &at);
		if (err == RK_NOT_AT_HAND)
			s->running[t->tiered]++;
		else
			settle(t, err, &at);
		if (s->running[1] > 0)
			rk_timer_set(s->call->shared->timers, &s->deadline, rk_after(s->call->now_ms, s->req->timeout_ms > 0
			    ? s->req->timeout_ms : s->call->shared->conf->remote_list_offsets_request_timeout_ms));
		else if (s->running[0] > 0)
			rk_timer_set(s->call->shared->timers, &s->deadline, s->call->now_ms + rk_max(s->req->timeout_ms, LOCAL_MS));
	}
	return s->running[0] + s->running[1] == 0;
}

static void
finish(struct search *s)
{
	for (uint32_t i = 0; i < s->count; i++) {
		if (s->at[i].seek != NULL)
			st_seek_forget(s->at[i].seek);
		if (s->at[i].seek != NULL || i >= s->next)
			fail(s->at[i].out, RK_REQUEST_TIMED_OUT);
	}
	api_job_cancel(&s->job);
	rk_timer_stop(s->call->shared->timers, &s->deadline);
	rk_account_drop(s->account);
	s->call->abandon = NULL;
	api_finish(s->call);
}

static void
go_on(struct search *s)
{
	if (search_on(s))
		finish(s);
}

static void
found(void *arg, enum rk_err err, const struct st_stamp *at)
{
	struct timed *t = arg;

	rk_assert(t->seek != NULL);
	t->seek = NULL;
	t->search->running[t->tiered]--;
	settle(t, err, at);
	go_on(t->search);
}

static void
our_turn(struct api_job *j)
{
	go_on(rk_of(j, struct search, job));
}

static void
abandoned(struct api_call *c)
{
	finish(c->wait);
}

static void
timed_out(struct rk_timer *timer, int64_t now_ms)
{
	(void)now_ms;
	finish(rk_of(timer, struct search, deadline));
}

/* --- all */
static void
one(struct search *s, const struct api_named *n, bool replica, bool may, part_out *o)
{
	struct api_call *c = s->call;
	struct core_partition *p;
	const part_in *in = n->in;
	enum rk_err err =
	    core_find(c->shared->core, false, (struct rk_uuid){{0}}, n->topic, n->index, &p);

	o->partition_index = n->index;
	fail(o, RK_OK);
	if (!may)
		err = RK_TOPIC_AUTHORIZATION_FAILED;
	else if (n->times > 1)
		err = RK_INVALID_REQUEST;
	else if (since(in->timestamp) > c->head.version)
		err = RK_UNSUPPORTED_VERSION;
	if (err == RK_OK && (in->timestamp >= 0 || in->timestamp == MAX_TIMESTAMP)) {
		s->at[s->count++] = (struct timed){.named = n, .out = o, .search = s};
		return;
	}
	if (err == RK_OK)
		err = landmark(s->req, p, in, o);
	if (err == RK_OK && replica && (in->log_is_empty || (in->log_end > 0 && in->log_end <= o->offset)))
		err = api_export_producers(c, p->log, rk_max(o->offset, in->log_end), &s->producer_bytes, &o->producers);
	if (err != RK_OK)
		refused(c, o, err);
}

/* Every partition that is named. */
static struct api_named *
named(struct api_call *c, const struct kp_list_offsets_req *q, uint32_t *count)
{
	uint32_t n = 0;

	for (int32_t i = 0; i < q->topics.len; i++)
		n += (uint32_t)rk_max(q->topics.at[i].partitions.len, 0);
	struct api_named *at = rk_arena_get(&c->arena, n + 1, sizeof *at);
	for (int32_t i = 0; i < q->topics.len && at != NULL; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++) {
			const part_in *p = &q->topics.at[i].partitions.at[k];
			at[(*count)++] = (struct api_named){
			    .topic = q->topics.at[i].name, .index = p->partition_index, .in = p};
		}
	*count = api_fold(at, *count);
	return at;
}

/* An isolation level that does not exist fails the request as it stands. */
static enum api_fate
refuse(struct api_call *c, const struct kp_list_offsets_req *q, struct kp_list_offsets_res *res)
{
	for (int32_t i = 0; i < q->topics.len; i++) {
		topic_out *o = &res->topics.at[res->topics.len++];
		int32_t count = (int32_t)rk_max(q->topics.at[i].partitions.len, 0);
		o->name = q->topics.at[i].name;
		o->partitions.at =
		    rk_arena_get(&c->arena, (size_t)count + 1, sizeof *o->partitions.at);
		o->partitions.len = o->partitions.at == NULL ? 0 : count;
		for (int32_t k = 0; k < o->partitions.len; k++) {
			o->partitions.at[k].partition_index =
			    q->topics.at[i].partitions.at[k].partition_index;
			fail(&o->partitions.at[k], RK_UNKNOWN_SERVER_ERROR);
		}
	}
	return API_NOW;
}

struct listing {
	struct api_steps steps;
	struct search *search;
	struct kp_list_offsets_res *res;
	const struct api_named *named;
	part_out *out; /* for each of named */
	uint32_t count, next;
	bool replica, may; /* may: for the topic that is under way */
};

/* The landmarks, for which logs may have to be opened, and then the times. */
static enum api_fate
list_more(struct api_steps *steps)
{
	struct listing *l = rk_of(steps, struct listing, steps);
	struct kp_list_offsets_res *res = l->res;
	struct search *s = l->search;
	struct api_call *c = s->call;

	for (; l->next < l->count; l->next++) {
		const struct api_named *at = &l->named[l->next];
		if (!api_steps_more(steps))
			return api_steps_pause(steps);
		if (l->next == 0 || !rk_str_eq(at->topic, at[-1].topic)) {
			res->topics.at[res->topics.len++] = (topic_out){ .name = at->topic, .partitions.at = &l->out[l->next] };
			l->may = l->replica || api_may(c, at->topic);
		}
		res->topics.at[res->topics.len - 1].partitions.len++;
		one(s, at, l->replica, l->may, &l->out[l->next]);
	}
	c->exempt = l->replica && s->count == 0; /* followers never search by timestamp */
	if (search_on(s)) {
		rk_account_drop(s->account);
		return API_NOW;
	}
	c->wait = s;
	c->abandon = abandoned;
	return API_LATER;
}

enum api_fate
api_list_offsets(
    struct api_call *c, const struct kp_list_offsets_req *q, struct kp_list_offsets_res *res)
{
	uint32_t count = 0;
	struct api_named *at = named(c, q, &count);
	bool replica = q->replica_id >= 0 && api_sees_cluster(c, ACCESS_CLUSTER_ACTION); /* it may fetch the records too */

	rk_assert(c->head.version >= 1);
	res->topics.at = rk_arena_get(&c->arena, rk_max(count, (uint32_t)rk_max(q->topics.len, 0)) + 1,
	    sizeof *res->topics.at);
	struct search *s = rk_arena_get(&c->arena, 1, sizeof *s);
	struct timed *timed = rk_arena_get(&c->arena, count + 1, sizeof *timed);
	if (at == NULL || res->topics.at == NULL || timed == NULL)
		return API_CLOSE;
	if (q->isolation_level < 0 || q->isolation_level > 1)
		return refuse(c, q, res);
	*s = (struct search){.call = c, .req = q, .at = timed, .job = {.call = c, .run = our_turn},
	    .deadline = {.at_ms = INT64_MAX, .fire = timed_out}};
	struct listing *l = rk_arena_get(&c->arena, 1, sizeof *l);
	part_out *out = rk_arena_get(&c->arena, count + 1, sizeof *out);
	if (c->arena.over)
		return API_CLOSE;
	*l = (struct listing){ .steps = { .call = c, .resume = list_more, .cancel = api_finish }, .search = s, .res = res,
		.named = at, .out = out, .count = count, .replica = replica };
	return list_more(&l->steps);
}
