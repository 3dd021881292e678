/* share_fetch.c - key 78: records of a share group's queues, now or when there are some (KIP-932).
 *
 * The acknowledgements that come with it are first. Only when they are committed are records looked for: none is locked
 * for a member whose answer cannot leave yet. Then it is as with Fetch: an error that is news, enough bytes or no wish
 * to wait, and the answer is made; else it waits in line at its seats. Records are never read here: an answer names
 * ranges of files. */
#include "protocol/gen/share_fetch.h"
#include "src/api/handlers.h"
#include "src/api/quota.h"
#include "src/api/tenant.h"
#include "src/api/share/share.h"
#include "src/config/config.h"

typedef struct kp_share_fetch_req_topics_partitions part_in;
typedef struct kp_share_fetch_res_responses topic_out;
typedef struct kp_share_fetch_res_responses_partitions part_out;

enum { BATCH_OPTIMIZED, RECORD_LIMIT };    /* share_acquire_mode */
enum { HEAD_BYTES = 22, PART_BYTES = 56 }; /* about what an answer has besides records, for quotas */

struct fetch {
	struct api_share share;
	struct coord_taker taker;
	struct rk_timer timer;
	const struct kp_share_fetch_req *req;
	int32_t min_bytes, max_bytes;
	int64_t have;  /* sum over the seats, as they were last looked at */
	int32_t ready; /* seats with bytes, at the last look at all */
};

#define each_seat(f, t) \
	for (struct coord_seat *t = seat_after(f, NULL); t != NULL; t = seat_after(f, t))

static struct coord_seat *
seat_after(const struct fetch *f, const struct coord_seat *t)
{
	uint32_t count;
	struct rk_list *all = coord_session_seats(f->taker.session, &count), *m = t == NULL ? all->next : t->order.next;

	return m == all ? NULL : rk_of(m, struct coord_seat, order);
}

/* --- looking */
static void
look(struct fetch *f, struct coord_seat *t)
{
	t->err = RK_TOPIC_AUTHORIZATION_FAILED;
	t->bytes = 0;
	if (api_share_may(&f->share, t->topic))
		coord_seat_look(t, f->min_bytes > 1);
}

/* True: there is nothing to wait for, or the member is to hear of an error now. One that it knows does not hurry it:
 * it would ask again at once. */
static bool
look_at_all(struct fetch *f)
{
	bool news = false, any = false, loading = false;

	f->have = f->ready = 0;
	each_seat(f, t) {
		look(f, t);
		f->have += t->bytes;
		f->ready += t->bytes > 0;
		news |= t->err != RK_OK && (t->fresh || t->err != t->told);
		any |= t->err == RK_OK;
		loading |= coord_seat_loading(t);
	}
	return !any || (news && !loading);
}

/* --- taking */
/* Each seat may have its share of the bytes that are left. Returns how many were picked. */
static int64_t
pick_all(struct fetch *f)
{
	const struct kp_share_fetch_req *q = f->req;
	int64_t records = 0, bytes = 0;
	struct rk_out *out = NULL;

	each_seat(f, t) {
		if (t->bytes == 0 || records >= q->max_records)
			continue;
		if (out == NULL && (out = rk_arena_get(&f->share.call->arena, 1, sizeof *out)) == NULL)
			break;
		rk_out_init(out, &f->share.call->arena);
		struct coord_pick k = { .max_records = q->max_records - records, .batch_size = q->batch_size,
			.max_bytes = (f->max_bytes - bytes) / f->ready--, .exact = q->share_acquire_mode == RECORD_LIMIT,
			.at_least_one = bytes == 0, .records = out };
		t->err = coord_seat_pick(t, &k) == RK_OK ? RK_OK : RK_KAFKA_STORAGE_ERROR;
		if (k.count == 0)
			continue;
		struct api_share_part *p = api_share_add(&f->share, t->topic, t->partition);
		p->seat = t;
		p->pick = k;
		coord_seat_told(t);
		records += k.count;
		bytes += (int64_t)out->bytes;
		out = NULL;
	}
	return bytes;
}

static struct core_topic *
topic_of(const struct fetch *f, const struct api_share_part *p)
{
	return core_topic_of(f->share.call->shared->core, p->topic);
}

/* Whoever is over a quota hears only that (KIP-219), and the records are there for others. */
static bool
fits(struct fetch *f, int64_t bytes)
{
	struct api_share *s = &f->share;
	int64_t silent = 0;

	for (const struct api_share_part *p = s->part; p < s->part + s->parts; p++)
		if (p->seat != NULL)
			silent = rk_max(silent, api_topic_use(s->call, QUOTA_FETCH, topic_of(f, p)->name, 0));
	s->call->throttle_ms = (int32_t)rk_min(silent, INT32_MAX);
	return silent == 0 && api_fetch_fits(s->call, (uint64_t)(HEAD_BYTES + PART_BYTES * (int64_t)s->parts + bytes));
}

static void
take(struct fetch *f, const struct api_share_part *p, part_out *o)
{
	struct api_call *c = f->share.call;
	const struct coord_pick *k = &p->pick;
	struct core_topic *t = topic_of(f, p);

	o->acquired_records.at = rk_arena_get(&c->arena, (size_t)k->ranges, sizeof *o->acquired_records.at);
	if (o->acquired_records.at == NULL)
		return;
	for (; o->acquired_records.len < k->ranges; o->acquired_records.len++) {
		const struct coord_share_run *r = &k->range[o->acquired_records.len];
		o->acquired_records.at[o->acquired_records.len] =
		    (struct kp_share_fetch_res_responses_partitions_acquired_records){ r->first, r->last, r->deliveries };
	}
	o->records.out = k->records;
	coord_seat_take(p->seat, k);
	(void)api_topic_use(c, QUOTA_FETCH, t->name, k->records->bytes);
	t->counts.bytes_out += k->records->bytes;
	core_counts(c->shared->core)->bytes_out += k->records->bytes;
}

/* Of the parts that there are; bytes: of their picks. */
static void
answer(struct fetch *f, int64_t bytes)
{
	struct api_share *s = &f->share;
	struct kp_share_fetch_res *res = s->call->res;
	struct rk_arena *a = &s->call->arena;
	bool takes = fits(f, bytes);
	topic_out *t = NULL;

	res->responses.at = rk_arena_get(a, (size_t)api_share_settle(s) + 1, sizeof *t);
	res->node_endpoints.at = rk_arena_get(a, (size_t)s->leaders + 1, sizeof *res->node_endpoints.at);
	part_out *o = rk_arena_get(a, (size_t)s->parts + 1, sizeof *o);
	for (const struct api_share_part *p = s->part; !a->over && p < s->part + s->parts; p++, o++) {
		if (t == NULL || !rk_uuid_eq(t->topic_id, p->topic)) {
			t = &res->responses.at[res->responses.len++];
			*t = (topic_out){ p->topic, { o, 0 } };
		}
		t->partitions.len++;
		*o = (part_out){ .partition_index = p->partition, .error_code = rk_err_wire(p->err), .error_message = RK_STR_NULL,
			.acknowledge_error_code = rk_err_wire(p->ack_err), .acknowledge_error_message = p->ack_why,
			.current_leader = { p->leader, p->leader_epoch } };
		if (p->seat != NULL && takes)
			take(f, p, o);
	}
	for (const struct api_broker *b = s->leader; !a->over && res->node_endpoints.len < s->leaders; b++)
		res->node_endpoints.at[res->node_endpoints.len++] =
		    (struct kp_share_fetch_res_node_endpoints){ b->id, b->host, b->port, b->rack };
	for (const struct api_share_part *p = s->part; (!takes || a->over) && p < s->part + s->parts; p++)
		if (p->seat != NULL)
			rk_out_drop(p->pick.records); /* of an arena that is over the node closes the connection and says so */
}

static bool
only_acks(const struct fetch *f)
{
	return f->taker.session == NULL || f->req->max_records <= 0 || f->req->max_bytes <= 0;
}

/* True: the answer is made. False: it waits in line. */
static bool
attempt(struct fetch *f, bool late)
{
	int64_t bytes = 0;

	if (!only_acks(f)) {
		late |= look_at_all(f);
		if (late || f->have >= f->min_bytes)
			bytes = pick_all(f);
		each_seat(f, t) /* a pick may have failed */
			late |= t->err == RK_KAFKA_STORAGE_ERROR && t->told != t->err;
		if (!late && bytes == 0) {
			coord_taker_wait(&f->taker);
			return false;
		}
		each_seat(f, t)
			if (t->fresh || t->err != RK_OK || t->told != RK_OK) {
				api_share_add(&f->share, t->topic, t->partition)->err = t->err;
				coord_seat_told(t);
			}
	}
	answer(f, bytes);
	coord_taker_end(&f->taker);
	return true;
}

/* --- waiting */
static void
finish(struct fetch *f)
{
	struct api_call *c = f->share.call;

	rk_timer_stop(c->shared->timers, &f->timer);
	c->abandon = NULL;
	api_finish(c);
}

static void
timed_out(struct rk_timer *t, int64_t now_ms)
{
	struct fetch *f = rk_of(t, struct fetch, timer);

	(void)now_ms;
	(void)attempt(f, true);
	finish(f);
}

static void
abandoned(struct api_call *c)
{
	struct fetch *f = c->wait;

	api_share_unwait(&f->share);
	coord_taker_end(&f->taker);
	c->fate = API_CLOSE; /* nobody knows what becomes of its acknowledgements */
	finish(f);
}

static void
woken(struct coord_taker *k, struct coord_seat *t)
{
	struct fetch *f = rk_of(k, struct fetch, taker);

	if (f->share.waits > 0)
		return;
	if (t != NULL && t->queue != NULL && f->min_bytes > 1) { /* the other seats are as they were, or have less */
		f->have -= t->bytes;
		look(f, t);
		f->have += t->bytes;
		if (t->err == RK_OK && f->have < f->min_bytes)
			return;
	}
	if (attempt(f, false))
		finish(f);
}

/* The acknowledgements are settled. True: the answer is made. */
static bool
begin(struct fetch *f)
{
	struct api_call *c = f->share.call;
	int64_t until_ms = c->now_ms + f->req->max_wait_ms;

	if (attempt(f, until_ms <= rk_now(c->shared->env)))
		return true;
	rk_timer_set(c->shared->timers, &f->timer, until_ms);
	return false;
}

static void
acked(struct api_share *s)
{
	struct fetch *f = rk_of(s, struct fetch, share);

	if (begin(f))
		finish(f);
}

/* --- the request */
static int64_t
with_acks(const struct kp_share_fetch_req *q)
{
	int64_t n = 0;

	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++)
			n += q->topics.at[i].partitions.at[k].acknowledgement_batches.len > 0;
	return n;
}

static void
note(struct fetch *f, struct rk_uuid topic, const part_in *in)
{
	int32_t count = in->acknowledgement_batches.len;
	struct coord_ack *ack = count == 0 ? NULL : rk_arena_raw(&f->share.call->arena, (size_t)count * sizeof *ack);

	for (int32_t i = 0; ack != NULL && i < count; i++) {
		const struct kp_share_fetch_req_topics_partitions_acknowledgement_batches *b = &in->acknowledgement_batches.at[i];
		ack[i] = (struct coord_ack){ b->first_offset, b->last_offset, b->acknowledge_types.at, b->acknowledge_types.len };
	}
	if (ack != NULL)
		api_share_note(&f->share, topic, in->partition_index, ack, count, f->req->is_renew_ack);
}

/* False: the session cannot have so many seats. */
static bool
update(struct coord_session *s, const struct kp_share_fetch_req *q)
{
	for (int32_t i = 0; i < q->topics.len; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++)
			if (!coord_session_add(s, q->topics.at[i].topic_id, q->topics.at[i].partitions.at[k].partition_index))
				return false;
	for (int32_t i = 0; q->share_session_epoch != COORD_SESSION_OPEN && i < q->forgotten_topics_data.len; i++)
		for (int32_t k = 0; k < q->forgotten_topics_data.at[i].partitions.len; k++)
			coord_session_forget(s, q->forgotten_topics_data.at[i].topic_id, q->forgotten_topics_data.at[i].partitions.at[k]);
	return true;
}

/* The request's session; unless that is to be closed, with its changes and with this fetch at work in it. */
static enum rk_err
enter(struct fetch *f, int64_t acks, struct coord_session **s)
{
	const struct kp_share_fetch_req *q = f->req;
	struct api_call *c = f->share.call;
	enum rk_err err = api_share_admit(c, q->group_id, q->member_id);

	if (err != RK_OK)
		return err;
	if ((q->is_renew_ack && (q->max_bytes | q->min_bytes | q->max_records | q->max_wait_ms) != 0)
	    || (q->share_session_epoch == COORD_SESSION_OPEN && acks > 0))
		return RK_INVALID_REQUEST;
	if (q->share_acquire_mode != BATCH_OPTIMIZED && q->share_acquire_mode != RECORD_LIMIT)
		return RK_UNKNOWN_SERVER_ERROR; /* as Kafka */
	if (q->share_session_epoch == COORD_SESSION_OPEN && !api_tenant_admit_session(c, q->group_id, q->member_id))
		return RK_SHARE_SESSION_LIMIT_REACHED;
	err = q->share_session_epoch == COORD_SESSION_OPEN
	    ? coord_session_open(c->shared->queues, q->group_id, q->member_id, c->node, s)
	    : coord_session_next(c->shared->queues, q->group_id, q->member_id, q->share_session_epoch, s);
	if (err != RK_OK || q->share_session_epoch == COORD_SESSION_CLOSE)
		return err;
	coord_taker_begin(&f->taker, *s);
	if (update(*s, q))
		return RK_OK;
	coord_taker_end(&f->taker);
	coord_session_close(*s);
	return RK_SHARE_SESSION_LIMIT_REACHED;
}

static void
refused(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	finish(rk_of(t, struct fetch, timer));
}

enum api_fate
api_share_fetch(struct api_call *c, const struct kp_share_fetch_req *q, struct kp_share_fetch_res *res)
{
	struct fetch *f = rk_arena_get(&c->arena, 1, sizeof *f);
	struct coord_session *session;
	int64_t acks = with_acks(q);
	uint32_t seats;

	if (f == NULL)
		return API_CLOSE;
	*f = (struct fetch){ .share = { .call = c, .acked = acked }, .taker.wake = woken, .req = q,
		.timer = { .at_ms = INT64_MAX, .fire = timed_out } };
	enum rk_err err = enter(f, acks, &session);
	res->error_code = rk_err_wire(err);
	if (err != RK_OK && (err != RK_SHARE_SESSION_LIMIT_REACHED || q->max_wait_ms <= 0))
		return API_NOW;
	if (err != RK_OK) { /* not at once, or it would ask again at once */
		f->timer.fire = refused;
		rk_timer_set(c->shared->timers, &f->timer, c->now_ms + q->max_wait_ms);
	} else {
		f->max_bytes = api_fetch_most(c, (int32_t)rk_min(q->max_bytes, c->shared->conf->fetch_max_bytes));
		f->min_bytes = (int32_t)rk_max(rk_min(q->min_bytes, f->max_bytes), 1);
		res->acquisition_lock_timeout_ms = coord_session_lock_ms(session);
		(void)coord_session_seats(session, &seats);
		f->share.idle = seats == 1 && !only_acks(f) && q->max_wait_ms >= COORD_LINGER_MS;
		bool room = api_share_room(&f->share, acks + seats);
		for (int32_t i = 0; room && acks > 0 && i < q->topics.len; i++)
			for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++)
				note(f, q->topics.at[i].topic_id, &q->topics.at[i].partitions.at[k]);
		if (c->arena.over) {
			coord_taker_end(&f->taker);
			return API_CLOSE;
		}
		api_share_ack(&f->share, session);
		if (q->share_session_epoch == COORD_SESSION_CLOSE)
			coord_session_close(session);
		if (f->share.waits == 0 && begin(f))
			return API_NOW;
	}
	c->wait = f;
	c->abandon = abandoned;
	return API_LATER;
}
