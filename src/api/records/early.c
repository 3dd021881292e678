/* early.c - see early.h. The loop checks only what is cheap. The rest of a request is one task (base/compute), which
 * returns after each slice of batches, so that its time is charged and other owners get their turns. */
#include "src/api/records/early.h"
#include "base/limits/limit.h"
#include "src/api/account.h"
#include "src/api/tenant.h"
#include "protocol/gen/produce.h"

enum {
	LOOP_EFFORT = 64 << 10,  /* for one request */
	LOOP_NS = 2000000, LOOP_PERIOD_MS = 10, /* for all requests together */
	SLICE_EFFORT = 4 << 20,
	GROWTH_MAX = 32 << 20,   /* no further batch is checked once a request has grown by this much */
	DEADLINE_MS = 30000,     /* the default of the clients' request.timeout.ms */
};

/* --- checking, on a worker */

static bool
is_cancelled(const struct api_early *e)
{
	return __atomic_load_n(&e->task.cancelled, __ATOMIC_RELAXED);
}

static void
check_slice(void *arg)
{
	struct api_early *e = arg;
	struct core_effort effort = { .left = SLICE_EFFORT, .stop = &e->task.cancelled };

	for (; e->next < e->count && e->growth < GROWTH_MAX && !is_cancelled(e); e->next++) {
		struct core_early *one = e->at[e->next];
		if (one == NULL || one->append.checked)
			continue;
		if (effort.left <= 0) {
			e->task.again = true;
			return;
		}
		int32_t len = one->append.len;
		(void)core_early_check(one, &effort);
		e->growth += one->append.len - len;
	}
}

/* Refuses the batches that a limit has left unchecked. */
static void
refuse_unchecked(struct api_early *e)
{
	struct rk_str why = e->growth >= GROWTH_MAX
	    ? rk_lit("Recompression has enlarged the request's other batches by 32 MiB. Retry, or use the topic's "
	    "compression.type in the producer.")
	    : rk_lit("The request was not validated and recompressed within 30 s. Use the topic's compression.type in the "
	    "producer, lower the topic's compression level, or raise the request_percentage quota.");

	for (uint32_t i = 0; i < e->count; i++) {
		const struct core_append *a = e->at[i] == NULL ? NULL : &e->at[i]->append;
		if (a != NULL && (!a->checked || (a->err == RK_REQUEST_TIMED_OUT && a->message.len < 0)))
			core_early_refuse(e->at[i], why);
	}
}

static void
release(struct api_early *e)
{
	rk_list_del(&e->link);
	rk_timer_stop(e->call->shared->timers, &e->deadline);
	rk_compute_forget(&e->task);
	rk_account_drop(e->task.account);
	e->task.account = NULL;
}

static void
ran(void *arg, enum rk_err err)
{
	struct api_early *e = arg;

	(void)err;
	refuse_unchecked(e);
	if (e->growth > 0) /* the request's own bytes are counted already */
		api_pace_bytes(e->call, e->growth);
	e->bulk |= rk_limit_exceeded(PRODUCE_BULK_BYTES, e->growth);
	release(e);
	e->done(e);
}

static void
on_deadline(struct rk_timer *timer, int64_t now_ms)
{
	struct api_early *e = rk_of(timer, struct api_early, deadline);

	(void)now_ms;
	if (rk_compute_cancel(&e->task))
		ran(e, RK_OK);
}

/* --- the start, on the loop */

/* False: it is left for a worker. Many connections together must not fill the loop with cheap checks either. */
static bool
check_on_loop(struct api_shared *s, struct core_early *one, struct core_effort *effort)
{
	if (rk_now(s->env) - s->inline_since_ms >= LOOP_PERIOD_MS) {
		s->inline_since_ms = rk_now(s->env);
		s->inline_ns = 0;
	}
	if (s->inline_ns >= LOOP_NS)
		return false;
	int64_t began_ns = rk_now_ns(s->env);
	bool checked = core_early_check(one, effort);
	s->inline_ns += rk_now_ns(s->env) - began_ns;
	return checked;
}

/* What a request has needed so far. */
struct needs {
	struct core_effort effort;
	bool bulk, late;
};

/* What is to be checked of one partition's batch; NULL: nothing now. */
static struct core_early *
early(struct api_call *c, const struct kp_produce_req *q, int32_t topic, int32_t k, struct needs *needs)
{
	const struct kp_produce_req_topic_data *t = &q->topic_data.at[topic];
	const struct kp_produce_req_topic_data_partition_data *in = &t->partition_data.at[k];
	const struct kp_records *r = &in->records;
	struct core_append a = {.at = r->at, .len = r->len, .acks = q->acks, .arena = &c->arena, .wall_ms = c->wall_ms,
	    .prescanned = core_prescan_find(c->prescan, r->at)};
	struct core_partition *p;
	struct core_early e, *kept;

	if (r->len < 0
	    || core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name, in->index, &p) != RK_OK
	    || core_only_batch(&a, c->head.version) != RK_OK || !core_early(p, &a, needs->bulk, &e))
		return NULL;
	kept = rk_arena_get(&c->arena, 1, sizeof *kept);
	if (kept == NULL)
		return NULL;
	*kept = e;
	needs->late = needs->late || needs->bulk || !check_on_loop(c->shared, kept, &needs->effort);
	return kept;
}

static void
refuse_all(struct api_early *e)
{
	for (uint32_t i = 0; i < e->count; i++)
		if (e->at[i] != NULL)
			core_early_refuse(e->at[i], rk_lit("The requests of this tenant or user that wait for validation or "
			    "recompression hold a quarter of queued.max.request.bytes. Retry, send less at a time, or raise that "
			    "limit or the request_percentage quota."));
}

bool
api_early(struct api_early *e, struct api_call *c, const struct kp_produce_req *q)
{
	struct api_shared *s = c->shared;
	struct needs needs = { .effort = { .left = LOOP_EFFORT, .on_loop = true } };
	int64_t bytes = 0;

	e->call = c;
	e->at = NULL;
	e->count = e->next = 0;
	if (q->acks < -1 || q->acks > 1)
		return false; /* nothing of it will be appended */
	for (int32_t i = 0; i < q->topic_data.len; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++, e->count++)
			bytes += q->topic_data.at[i].partition_data.at[k].records.len;
	needs.bulk = rk_limit_exceeded(PRODUCE_BULK_BYTES, bytes);
	uint32_t n = 0;
	for (int32_t i = 0; i < q->topic_data.len; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++, n++) {
			struct core_early *one = early(c, q, i, k, &needs);
			if (one != NULL && e->at == NULL)
				e->at = rk_arena_get(&c->arena, e->count, sizeof *e->at);
			if (e->at != NULL)
				e->at[n] = one;
		}
	if (!needs.late || e->at == NULL)
		return false;
	struct rk_account *account = api_account(c);
	if (account == NULL) {
		refuse_all(e);
		return false;
	}
	if (s->checking.next == NULL)
		rk_list_init(&s->checking);
	rk_list_init(&e->link);
	rk_list_add(&s->checking, &e->link);
	e->waited = true;
	e->bulk = needs.bulk;
	e->growth = 0;
	e->deadline = (struct rk_timer){ .at_ms = INT64_MAX, .fire = on_deadline };
	rk_timer_set(s->timers, &e->deadline, rk_now(s->env) + DEADLINE_MS);
	e->task = (struct rk_task){ .account = account, .fn = check_slice, .done = ran, .arg = e };
	rk_compute(s->env, &e->task);
	return true;
}

void
api_early_free(struct api_shared *s)
{
	while (s->checking.next != NULL && !rk_list_empty(&s->checking)) {
		struct api_early *e = rk_of(s->checking.next, struct api_early, link);
		release(e);
		e->call->fate = API_CLOSE;
		api_finish(e->call);
	}
}
