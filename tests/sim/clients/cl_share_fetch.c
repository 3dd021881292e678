/* cl_share_fetch.c - a share consumer's session at one broker: it fetches, and says what became of its records. See
 * cluster.h.
 *
 * Most records are accepted. Some are released, rejected, kept for later with or without renewing, or dropped without a
 * word; one in fifty is poison: it is released until the group gives it up, or, if the group has no limit, rejected in
 * the end. When a session is lost, so is what it held. */
#include "protocol/gen/keys.h"
#include "protocol/gen/share_acknowledge.h"
#include "protocol/gen/share_fetch.h"
#include "src/coord/share/queue.h"
#include "tests/sim/clients/cl_share.h"

enum { KEPT = -1, DROPPED = -2 };
enum { POISON_DELIVERIES = 8 }; /* above every limit of a plan */

static void go(void *arg, bool lost);

static struct cl *
cl_of(const struct cl_line *l)
{
	return l->worker->client.cl;
}

static void
again(struct cl_line *l, int64_t us)
{
	cl_after(cl_of(l), 1 + sim_below(cl_of(l)->sim, us), go, l);
}

void
cl_line_forget(struct cl_line *l)
{
	l->epoch = COORD_SESSION_OPEN;
	memset(l->seated, 0, sizeof l->seated);
	memset(l->helds, 0, sizeof l->helds);
}

/* --- what it holds */
static void
hold(struct cl_line *l, int32_t p, struct cl_held h)
{
	struct cl_held *at = l->held[p];
	int32_t i = l->helds[p];

	while (i > 0 && at[i - 1].offset >= h.offset)
		i--;
	if (i == l->helds[p] || at[i].offset != h.offset) {
		if (l->helds[p] == CL_HELD) /* its lock runs out */
			return;
		memmove(&at[i + 1], &at[i], (size_t)(l->helds[p]++ - i) * sizeof *at);
	}
	at[i] = h;
}

static int8_t
verdict(struct cl *cl, int32_t p, const struct cl_held *h, bool renews)
{
	int64_t die = cl->producing ? sim_below(cl->sim, 100) : 99;

	if (!h->data)
		return COORD_GAP;
	if (renews && die < 50)
		return COORD_RENEW;
	if (rk_hash(&h->offset, sizeof h->offset, cl->seed + (uint64_t)p) % 50 == 0)
		return h->deliveries < POISON_DELIVERIES ? COORD_RELEASE : COORD_REJECT;
	return die < 1 ? DROPPED : die < 12 ? KEPT : die < 20 ? COORD_RELEASE : die < 23 ? COORD_REJECT : COORD_ACCEPT;
}

/* True: there is something to say. */
static bool
judge(struct cl_line *l, bool renews)
{
	bool any = false;

	for (int32_t p = 0; p < CL_PARTS; p++)
		for (int32_t i = 0; i < l->helds[p]; i++) {
			struct cl_held *h = &l->held[p][i];
			h->type = verdict(cl_of(l), p, h, renews);
			any |= h->type >= 0;
			if (h->type >= 0)
				cl_share_says(l, p, h);
		}
	return any;
}

/* The answer is there: what was said is said, however it was taken. */
static void
let_go(struct cl_line *l)
{
	for (int32_t p = 0; p < CL_PARTS; p++) {
		int32_t n = 0;
		for (int32_t i = 0; i < l->helds[p]; i++)
			if (l->held[p][i].type == KEPT || l->held[p][i].type == COORD_RENEW)
				l->held[p][n++] = l->held[p][i];
		l->helds[p] = n;
	}
}

/* The next batch of acknowledgements from *i on: offsets in a row, with one type when they all have the same. */
static bool
next_ack(const struct cl_line *l, int32_t p, int32_t *i, struct rk_arena *a, struct coord_ack *to)
{
	const struct cl_held *h = l->held[p];
	bool same = true;

	while (*i < l->helds[p] && h[*i].type < 0)
		++*i;
	if (*i == l->helds[p])
		return false;
	int8_t *type = rk_arena_raw(a, CL_HELD);
	*to = (struct coord_ack){ h[*i].offset, h[*i].offset - 1, type, 0 };
	for (; *i < l->helds[p] && h[*i].type >= 0 && h[*i].offset == to->last + 1; ++*i) {
		type[to->types++] = h[*i].type;
		same &= h[*i].type == type[0];
		to->last++;
	}
	to->types = same ? 1 : to->types;
	return true;
}

/* The partitions of either request: those with acknowledgements, and those for which also holds. */
#define PARTITIONS(t, also)                                                                                    \
	(t).partitions.at = rk_arena_get(&a, CL_PARTS, sizeof *(t).partitions.at);                             \
	for (int32_t p = 0; p < CL_PARTS; p++) {                                                               \
		typeof((t).partitions.at) o = &(t).partitions.at[(t).partitions.len];                          \
		struct coord_ack k;                                                                            \
		o->partition_index = p;                                                                        \
		o->acknowledgement_batches.at = rk_arena_get(&a, CL_HELD, sizeof *o->acknowledgement_batches.at); \
		for (int32_t i = 0; next_ack(l, p, &i, &a, &k);)                                               \
			o->acknowledgement_batches.at[o->acknowledgement_batches.len++] =                      \
			    (typeof(*o->acknowledgement_batches.at)){ k.first, k.last,                         \
				    { (int8_t *)(uintptr_t)k.type, k.types } };                                \
		(t).partitions.len += o->acknowledgement_batches.len > 0 || (also);                            \
	}

/* --- answers */
static bool
in_session(struct cl_ask *a, enum rk_err err)
{
	struct cl_line *l = a->arg;

	let_go(l);
	if (err == RK_OK && a->epoch != COORD_SESSION_CLOSE) {
		l->epoch++;
		return true;
	}
	if (err != RK_OK) {
		cl_tell(cl_of(l), "s%u: %s in epoch %d at node %d: %s", l->name, kp_api(a->key)->name, a->epoch, l->node + 1,
		    rk_err_name(err));
		cl_metadata(&l->worker->client);
	}
	if (err != RK_OK && err != RK_NETWORK_EXCEPTION && err != RK_SHARE_SESSION_NOT_FOUND
	    && err != RK_INVALID_SHARE_SESSION_EPOCH && !(err == RK_SHARE_SESSION_LIMIT_REACHED && cl_state_refuses(cl_of(l))))
		cl_fail(cl_of(l), "s%u hears %s from node %d", l->name, rk_err_name(err), l->node + 1);
	cl_line_forget(l);
	again(l, 300 * MS);
	return false;
}

/* True: it is none. */
static bool
no_error(struct cl_line *l, int32_t p, int16_t code, const char *what)
{
	enum rk_err err = rk_err_of_wire(code);

	if (err == RK_OK)
		return true;
	cl_tell(cl_of(l), "s%u: %s of partition %d at node %d: %s", l->name, what, p, l->node + 1, rk_err_name(err));
	cl_metadata(&l->worker->client);
	if (!rk_err_retriable(err) && err != RK_INVALID_RECORD_STATE
	    && (err != RK_INVALID_REQUEST || what[0] == 'a')) /* a leader that has forgotten what it gave says that */
		cl_fail(cl_of(l), "s%u hears %s for %s of partition %d", l->name, rk_err_name(err), what, p);
	return false;
}

/* The batches are the partition's, and have every offset that is acquired. */
static void
given(struct cl_line *l, const struct kp_share_fetch_res_responses_partitions *r)
{
	struct cl *cl = cl_of(l);
	int32_t p = r->partition_index;
	int64_t wanted = 0, there = 0;

	for (int32_t i = 0; i < r->acquired_records.len; i++)
		wanted += r->acquired_records.at[i].last_offset - r->acquired_records.at[i].first_offset + 1;
	for (int32_t at = 0; at < r->records.len; at += (int32_t)kp_batch_bytes(r->records.at + at)) {
		const uint8_t *b = r->records.at + at;
		if (kp_batch_check(b, (size_t)(r->records.len - at)) != RK_OK)
			break;
		struct cl_seen s = { kp_batch_base(b), kp_batch_count(b), kp_batch_epoch(b), cl_batch_hash(b),
			(kp_batch_attr(b) & KP_ATTR_CONTROL) != 0 };
		cl_see(cl, &cl->topic[0].part[p], &s, "a share consumer");
		for (int32_t i = 0; i < r->acquired_records.len; i++) {
			const struct kp_share_fetch_res_responses_partitions_acquired_records *x = &r->acquired_records.at[i];
			for (int64_t o = rk_max(x->first_offset, s.base); o <= rk_min(x->last_offset, kp_batch_last(b)); o++, there++)
				hold(l, p, (struct cl_held){ o, x->delivery_count, KEPT, !s.control });
		}
	}
	if (there != wanted)
		cl_fail(cl, "s%u acquires %" PRId64 " records of partition %d, and is sent %" PRId64 " of them", l->name, wanted, p,
		    there);
}

#define EACH_PARTITION(r, x)                                               \
	for (int32_t i_ = 0; i_ < (r)->responses.len; i_++)                \
		for (typeof((r)->responses.at->partitions.at) x = (r)->responses.at[i_].partitions.at; \
		    x < (r)->responses.at[i_].partitions.at + (r)->responses.at[i_].partitions.len; x++)

static void
fetched(struct cl_ask *a, const void *res)
{
	const struct kp_share_fetch_res *r = res;
	struct cl_line *l = a->arg;
	bool good = true;

	if (!in_session(a, r == NULL ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->error_code)))
		return;
	EACH_PARTITION(r, x) {
		good &= no_error(l, x->partition_index, x->acknowledge_error_code, "the acknowledgement");
		good &= no_error(l, x->partition_index, x->error_code, "a fetch");
		given(l, x);
	}
	again(l, good ? 30 * MS : 200 * MS);
}

static void
acknowledged(struct cl_ask *a, const void *res)
{
	const struct kp_share_acknowledge_res *r = res;

	if (!in_session(a, r == NULL ? RK_NETWORK_EXCEPTION : rk_err_of_wire(r->error_code)))
		return;
	EACH_PARTITION(r, x)
		(void)no_error(a->arg, x->partition_index, x->error_code, "the acknowledgement");
	again(a->arg, 30 * MS);
}

static void
fetch_leaves(struct cl_ask *a, const void *res)
{
	const struct kp_share_fetch_res *r = res;

	EACH_PARTITION(r, x)
		if (r->error_code == 0 && x->acknowledge_error_code == 0)
			cl_share_granted(a->arg, x->partition_index, a->number);
}

static void
ack_leaves(struct cl_ask *a, const void *res)
{
	const struct kp_share_acknowledge_res *r = res;

	EACH_PARTITION(r, x)
		if (r->error_code == 0 && x->error_code == 0)
			cl_share_granted(a->arg, x->partition_index, a->number);
}

/* --- requests: one at a time */
static void
ask(struct cl_line *l, int16_t key, int32_t epoch, const void *q)
{
	bool fetches = key == KP_SHARE_FETCH;
	struct cl_ask *a = cl_ask(&l->worker->client, l->node, key, 2, q, CL_SHARE_TIMEOUT, fetches ? fetched
	    : acknowledged, l);

	a->leaves = fetches ? fetch_leaves : ack_leaves;
	a->epoch = epoch;
	a->number = cl_of(l)->sim->now_us;
}

static void
acknowledge(struct cl_line *l, int32_t epoch, bool renews)
{
	struct kp_share_acknowledge_req_topics t = { .topic_id = cl_of(l)->topic[0].id };
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	PARTITIONS(t, false)
	struct kp_share_acknowledge_req q = { rk_lit(CL_SHARE_GROUP), rk_arena_print(&a, "s%u", l->name), epoch, renews,
		{ &t, t.partitions.len > 0 } };
	ask(l, KP_SHARE_ACKNOWLEDGE, epoch, &q);
	rk_arena_free(&a);
}

static void
fetch(struct cl_line *l, const bool wanted[CL_PARTS])
{
	struct cl *cl = cl_of(l);
	struct kp_share_fetch_req_topics t = { .topic_id = cl->topic[0].id };
	int32_t gone[CL_PARTS];
	struct kp_share_fetch_req_forgotten_topics_data f = { t.topic_id, { gone, 0 } };
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	PARTITIONS(t, wanted[p] && !l->seated[p])
	for (int32_t p = 0; p < CL_PARTS; p++) {
		if (!wanted[p] && (l->seated[p] || l->helds[p] > 0))
			gone[f.partitions.len++] = p;
		l->seated[p] = wanted[p];
	}
	struct kp_share_fetch_req q = { .group_id = rk_lit(CL_SHARE_GROUP), .member_id = rk_arena_print(&a, "s%u", l->name),
		.share_session_epoch = l->epoch, .max_wait_ms = 500, .min_bytes = 1,
		.max_bytes = sim_chance(cl->sim, 200000) ? 1000 : 1 << 20, .max_records = 1 + (int32_t)sim_below(cl->sim, 30),
		.batch_size = 10, .share_acquire_mode = (int8_t)(l->worker->number % 2), .topics = { &t, t.partitions.len > 0 },
		.forgotten_topics_data = { &f, f.partitions.len > 0 } };
	ask(l, KP_SHARE_FETCH, l->epoch, &q);
	rk_arena_free(&a);
}

static void
go(void *arg, bool lost)
{
	struct cl_line *l = arg;
	struct cl_worker *w = l->worker;
	struct cl *cl = cl_of(l);
	bool wanted[CL_PARTS], any = false, unled = false;

	if (lost || cl->ending || cl->failure[0] != 0 || cl_asleep(&w->client, go, l))
		return;
	for (int32_t p = 0; p < CL_PARTS; p++) {
		any |= wanted[p] = w->reads[p] && w->client.at[0][p].leader == l->node + 1;
		unled |= w->reads[p] && w->client.at[0][p].leader < 0;
	}
	if (unled || sim_chance(cl->sim, 20000))
		cl_metadata(&w->client);
	if (l->epoch == COORD_SESSION_OPEN && !any) {
		again(l, 400 * MS);
	} else if (l->epoch == COORD_SESSION_OPEN) {
		if (l->name != 0 && sim_chance(cl->sim, 300000))
			cl->share->reused[l->name] = true;
		else
			l->name = cl_share_name(cl->share);
		fetch(l, wanted);
	} else {
		bool closes = !any || (cl->producing && sim_chance(cl->sim, 10000));
		bool renews = !closes && sim_chance(cl->sim, 100000), says = judge(l, renews);
		if (closes || (says && (renews || sim_chance(cl->sim, 400000))))
			acknowledge(l, closes ? COORD_SESSION_CLOSE : l->epoch, renews);
		else
			fetch(l, wanted);
	}
}

void
cl_line_start(struct cl_worker *w, int32_t node)
{
	w->line[node].worker = w;
	w->line[node].node = node;
	again(&w->line[node], SECOND);
}
