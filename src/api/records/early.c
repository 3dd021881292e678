/* early.c - see early.h. One job does all of a request's batches. LANES workers at most do such work: of the eight that
 * there are by default, cold reads take four and searches one, and the metadata log is to find a free one. */
#include "src/api/records/early.h"
#include "src/api/tenant.h"
#include "protocol/gen/produce.h"

enum { LANE = 0x636b00, LANES = 2 };

static void
run(void *arg)
{
	struct api_early *e = arg;

	for (uint32_t i = 0; i < e->count; i++)
		if (e->at[i] != NULL && !e->at[i]->append.checked)
			core_early_run(e->at[i]);
}

/* --- writing: one part of one batch at a time, round robin */

/* The partition of the nth batch; NULL: it has gone. */
static struct core_partition *
partition(struct api_early *e, uint32_t n)
{
	struct api_call *c = e->call;
	const struct kp_produce_req_topic_data *t = &e->req->topic_data.at[e->topic];
	struct core_partition *p;

	rk_assert(n >= e->first);
	for (; n - e->first >= (uint32_t)t->partition_data.len; t++, e->topic++)
		e->first += (uint32_t)t->partition_data.len;
	n -= e->first;
	return core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name, t->partition_data.at[n].index, &p)
		       == RK_OK ? p : NULL;
}

/* Whether there is more to write. */
static bool
fill(struct api_early *e)
{
	for (; e->next < e->count; e->next++) {
		struct core_early *one = e->at[e->next];
		struct core_partition *p = one == NULL ? NULL : partition(e, e->next);
		if (p != NULL && !api_tenant_is_full(e->call, p) && core_fill(p, one))
			return true;
	}
	return false;
}

static void
nothing(void *arg)
{
	(void)arg;
}

/* The others' turn comes between two parts. */
static void
turn(void *arg, enum rk_err err)
{
	struct api_shared *s = arg;
	struct api_early *e = rk_of(s->filling.next, struct api_early, link);

	(void)err;
	rk_assert(!rk_list_empty(&s->filling));
	rk_list_del(&e->link);
	bool more = fill(e);
	if (more)
		rk_list_add(&s->filling, &e->link);
	if (!rk_list_empty(&s->filling))
		rk_work(s->env, 0, nothing, turn, s);
	if (!more)
		e->done(e);
}

static void
ran(void *arg, enum rk_err err)
{
	struct api_early *e = arg;
	struct api_shared *s = e->call->shared;
	bool first = rk_list_empty(&s->filling);

	(void)err;
	rk_list_del(&e->link);
	if (!fill(e)) {
		e->done(e);
		return;
	}
	rk_list_add(&s->filling, &e->link);
	if (first)
		rk_work(s->env, 0, nothing, turn, s);
}

/* What is to be checked of one partition's batch; NULL: nothing now. */
static struct core_early *
early(struct api_call *c, const struct kp_produce_req *q, int32_t topic, int32_t k, bool *late)
{
	const struct kp_produce_req_topic_data *t = &q->topic_data.at[topic];
	const struct kp_produce_req_topic_data_partition_data *in = &t->partition_data.at[k];
	const struct kp_records *r = &in->records;
	struct core_append a = {.at = r->at, .len = r->len, .acks = q->acks, .arena = &c->arena, .wall_ms = c->wall_ms,
	    .crc_verified = c->crc_verified};
	struct core_partition *p;
	struct core_early e, *kept;

	if (r->len < 0
	    || core_find(c->shared->core, c->head.version >= 13, t->topic_id, t->name, in->index, &p) != RK_OK
	    || core_only_batch(&a, c->head.version) != RK_OK || !core_early(p, &a, &e))
		return NULL;
	kept = rk_arena_get(&c->arena, 1, sizeof *kept);
	if (kept == NULL)
		return NULL;
	*kept = e;
	*late = !core_early_now(kept) || core_filling(p, &kept->append) || *late;
	return kept;
}

bool
api_early(struct api_early *e, struct api_call *c, const struct kp_produce_req *q)
{
	struct api_shared *s = c->shared;
	bool late = false;

	e->call = c;
	e->req = q;
	e->at = NULL;
	e->count = e->next = e->topic = e->first = 0;
	if (q->acks < -1 || q->acks > 1)
		return false; /* nothing of it will be appended */
	for (int32_t i = 0; i < q->topic_data.len; i++)
		e->count += (uint32_t)rk_max(q->topic_data.at[i].partition_data.len, 0);
	uint32_t n = 0;
	for (int32_t i = 0; i < q->topic_data.len; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++, n++) {
			struct core_early *one = early(c, q, i, k, &late);
			if (one != NULL && e->at == NULL)
				e->at = rk_arena_get(&c->arena, e->count, sizeof *e->at);
			if (e->at != NULL)
				e->at[n] = one;
		}
	if (!late || e->at == NULL)
		return false;
	if (s->checking.next == NULL) {
		rk_list_init(&s->checking);
		rk_list_init(&s->filling);
	}
	rk_list_init(&e->link);
	rk_list_add(&s->checking, &e->link);
	rk_work(s->env, LANE + s->earlies++ % LANES, run, ran, e);
	return true;
}

static void
finish(struct rk_list *all)
{
	while (all->next != NULL && !rk_list_empty(all)) {
		struct api_early *e = rk_of(all->next, struct api_early, link);
		rk_list_del(&e->link);
		e->call->fate = API_CLOSE;
		api_finish(e->call);
	}
}

void
api_early_free(struct api_shared *s)
{
	finish(&s->checking);
	finish(&s->filling);
}
