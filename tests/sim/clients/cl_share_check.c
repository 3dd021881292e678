/* cl_share_check.c - what must hold of a share group. See cluster.h.
 *
 * That a record is handed out is written nowhere, and its answer may be lost or overtaken. So it is seen where it
 * happens: the linker puts this file between coord_seat_take and its caller, and likewise at coord_share_post and
 * core_lead_suspend.
 *
 * A leader that has not heard of its successor hands out what it likes; it gets no acknowledgement written. So what an
 * answer promises binds the leaders from its own epoch on. */
#include "src/coord/share/queue_in.h"
#include "src/coord/share/share_state_in.h"
#include "src/node/inside.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/clients/cl_share.h"

enum { SLACK = 20 * MS }; /* clocks drift, and count milliseconds */

static struct cl_share *watched;

void
cl_share_watched(struct cl_share *s)
{
	watched = s;
}

uint32_t
cl_share_name(struct cl_share *s)
{
	do
		*(bool *)rk_mem_room((void **)&s->reused, s->names, &s->name_cap, sizeof *s->reused) = false;
	while (s->names++ == 0); /* 0 is nobody */
	return s->names - 1;
}

static struct cl_record *
record(struct cl_share *s, int32_t p, int64_t offset)
{
	struct cl_records *r = &s->part[p];

	rk_assert(p >= 0 && p < CL_PARTS && offset >= 0 && offset < 1 << 20);
	for (; r->count <= offset; r->count++)
		*(struct cl_record *)rk_mem_room((void **)&r->at, r->count, &r->cap, sizeof *r->at) = (struct cl_record){ 0 };
	return &r->at[offset];
}

/* --- as it happens */
static uint32_t
name_of(const struct coord_session *x)
{
	int64_t name = 0;

	rk_assert(x->member_len > 1 && rk_str_int((struct rk_str){ x->member + 1, x->member_len - 1 }, &name));
	return (uint32_t)name;
}

static bool
has_session(const struct coord_queues *all, uint32_t name)
{
	char member[16];

	snprintf(member, sizeof member, "s%u", name); /* the request fuzzers' sessions have other names */
	for (struct rk_node *n = rk_map_walk(&all->sessions, NULL); n != NULL; n = rk_map_walk(&all->sessions, n)) {
		const struct coord_session *x = rk_of(n, struct coord_session, node);
		if (rk_str_is((struct rk_str){ x->member, x->member_len }, member))
			return true;
	}
	return false;
}

static void
taken(struct cl_share *s, const struct cl_node *n, const struct coord_seat *seat, int64_t offset, int16_t deliveries)
{
	struct cl *cl = s->cl;
	struct cl_record *r = record(s, seat->partition, offset);
	int32_t epoch = seat->queue->at->leader_epoch;
	const char *wrong = NULL;

	if (r->finished && epoch >= r->finished_in)
		wrong = "its acknowledgement was answered";
	else if (deliveries < 1 || deliveries > cl->plan.share.deliveries)
		wrong = "that is beyond the limit";
	else if (deliveries <= r->released && epoch >= r->released_in)
		wrong = "a release after as many was answered";
	else if (r->holder != 0 && epoch == r->epoch && r->core == n->node->core && r->life == n->lives
	    && cl->sim->now_us < r->until_us && !s->reused[r->holder] && has_session(seat->queue->home, r->holder))
		wrong = "another session has it locked";
	if (wrong != NULL)
		cl_fail(cl, "node %d in epoch %d gives offset %" PRId64 " of partition %d to s%u as delivery %d, but %s (s%u)",
		    n->id, epoch, offset, seat->partition, name_of(seat->session), deliveries, wrong, r->holder);
	s->takes++;
	s->again += r->takes++ > 0;
	r->deliveries = rk_max(r->deliveries, deliveries);
	if (epoch < r->epoch)
		return;
	r->epoch = epoch;
	r->holder = name_of(seat->session);
	r->core = n->node->core;
	r->life = n->lives;
	r->until_us = cl->sim->now_us + (int64_t)cl->plan.share.lock_ms * MS - SLACK;
}

void __real_coord_seat_take(struct coord_seat *, const struct coord_pick *);
void __wrap_coord_seat_take(struct coord_seat *, const struct coord_pick *);

void
__wrap_coord_seat_take(struct coord_seat *seat, const struct coord_pick *k)
{
	if (watched == NULL) { /* a request fuzzer's group, in a seed without a share group */
		__real_coord_seat_take(seat, k);
		return;
	}
	struct cl *cl = watched->cl;
	const struct cl_node *n = cl->node;

	while (n->node == NULL || n->node->shared.queues != seat->queue->home)
		n++;
	for (int32_t i = 0; i < k->ranges && rk_str_is(seat->queue->name->text, CL_SHARE_GROUP); i++) {
		if (cl_say_all)
			cl_tell(cl, "node %d gives %d:%" PRId64 "-%" PRId64 " to s%u, delivery %d", n->id, seat->partition,
			    k->range[i].first, k->range[i].last, name_of(seat->session), k->range[i].deliveries);
		for (int64_t o = k->range[i].first; o <= k->range[i].last; o++)
			taken(watched, n, seat, o, k->range[i].deliveries);
	}
	__real_coord_seat_take(seat, k);
}

void __real_core_lead_suspend(struct core_partition *);
void __wrap_core_lead_suspend(struct core_partition *);

/* A suspended partition may resume in the same leader epoch, but its record locks are gone. */
void
__wrap_core_lead_suspend(struct core_partition *p)
{
	if (watched != NULL && p->index < CL_PARTS && rk_str_is(p->topic->name, watched->cl->topic[0].name))
		for (uint32_t i = 0; i < watched->part[p->index].count; i++)
			if (watched->part[p->index].at[i].core == p->topic->core)
				watched->part[p->index].at[i].holder = 0;
	__real_core_lead_suspend(p);
}

void
cl_share_says(struct cl_line *l, int32_t p, const struct cl_held *h)
{
	struct cl *cl = l->worker->client.cl;
	struct cl_record *r = record(cl->share, p, h->offset);

	if (cl_say_all)
		cl_tell(cl, "s%u says %d of %d:%" PRId64, l->name, h->type, p, h->offset);
	r->said |= (uint8_t)(1 << h->type);
	if (h->type != COORD_RENEW && r->holder == l->name)
		r->holder = 0;
}

/* Only a leader that has handed a record out takes an acknowledgement of it, so that is of no higher epoch than the
 * last that has. What is finished already may be acknowledged in vain, which is answered as well: all this holds of
 * it. */
void
cl_share_granted(struct cl_line *l, int32_t p, int64_t asked_us)
{
	struct cl *cl = l->worker->client.cl;

	for (int32_t i = 0; i < l->helds[p]; i++) {
		const struct cl_held *h = &l->held[p][i];
		struct cl_record *r = record(cl->share, p, h->offset);
		cl->share->acks += h->type >= 0;
		if (h->type == COORD_RENEW && r->holder == l->name) {
			r->until_us = rk_max(r->until_us, asked_us + (int64_t)cl->plan.share.lock_ms * MS - SLACK);
		} else if (h->type == COORD_RELEASE && h->deliveries > r->released) {
			r->released = h->deliveries;
			r->released_in = r->epoch;
		} else if ((h->type == COORD_ACCEPT || h->type == COORD_REJECT || h->type == COORD_GAP) && !r->finished) {
			r->finished = true;
			r->finished_in = r->epoch;
		}
	}
}

/* --- dead letters */
static int64_t
header(struct kp_record r, const char *name)
{
	struct rk_str key, value;
	int64_t n;

	while (kp_record_header(&r, &key, &value))
		if (rk_str_is(key, name) && rk_str_int(value, &n))
			return n;
	return -1;
}

enum stage { POSTED, THERE };

/* Those of one batch. */
static void
letters(struct cl_share *s, const void *batch, enum stage stage)
{
	const struct cl_plan *plan = &s->cl->plan;
	struct kp_records_iter it;
	struct kp_record l;

	kp_records_start(&it, batch, NULL, 0);
	while (kp_records_next(&it, &l)) {
		int32_t p = (int32_t)header(l, "__dlq.errors.partition");
		int64_t offset = header(l, "__dlq.errors.offset");
		struct cl_record *r = record(s, p, offset);
		if ((r->said & 1 << COORD_REJECT) == 0 && r->deliveries < plan->share.deliveries)
			cl_fail(s->cl, "offset %" PRId64 " of partition %d is a dead letter: nobody rejected it, and it was "
			    "delivered %d times", offset, p, r->deliveries);
		if (!plan->share.copies && l.value.len >= 0)
			cl_fail(s->cl, "the dead letter of offset %" PRId64 " of partition %d has a value", offset, p);
		s->letters += stage == THERE;
		r->lettered |= stage == THERE;
	}
}

void __real_coord_share_post(struct coord_all *, struct coord_share_post *);
void __wrap_coord_share_post(struct coord_all *, struct coord_share_post *);

void
__wrap_coord_share_post(struct coord_all *all, struct coord_share_post *p)
{
	letters(watched, p->batch.at, POSTED);
	if (cl_bug_is(CL_BUG_LETTER) && p->batch.len % 4 == 0)
		p->topic = rk_lit("elsewhere");
	__real_coord_share_post(all, p);
}

/* --- in the end */
static struct cl_node *
leader_of(struct cl *cl, const struct cl_part *p, int64_t *high)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		if (n->state != CL_UP || !n->broker)
			continue;
		const struct core_partition *x = core_partition(core_topic_named(n->node->core, rk_str_of(p->topic->name)), p->index);
		if (x != NULL && x->leads) {
			*high = x->high;
			return n;
		}
	}
	return NULL;
}

void
cl_share_watch(struct cl *cl)
{
	for (uint32_t i = 0; cl->share != NULL && i < cl->nodes; i++)
		if (cl->node[i].state == CL_UP && cl->node[i].broker)
			coord_queues_check(cl->node[i].node->shared.queues);
}

/* The first offset that is not finished, as the share coordinator has it; -1: nobody has it. */
static int64_t
finished_below(struct cl *cl, int32_t p)
{
	struct coord_share_key key = { rk_lit(CL_SHARE_GROUP), cl->topic[0].id, p };
	struct rk_str name = coord_share_name(&key, &cl->arena);
	const struct coord_share_kept *x = NULL;
	struct coord_shard *shard;

	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->state == CL_UP && n->broker && coord_find(n->node->shared.shares, name, &shard) == RK_OK)
			x = coord_share_get(coord_shard_state(shard), &key);
	int64_t below = x == NULL ? -1 : x->now.state.start;
	for (int32_t i = 0; x != NULL && i < x->now.state.count; i++) {
		const struct coord_share_run *r = &x->now.state.runs[i];
		if (r->first == below && (r->state == COORD_ACKNOWLEDGED || r->state == COORD_ARCHIVED))
			below = r->last + 1;
	}
	return below;
}

int64_t
cl_share_finished(struct cl *cl)
{
	int64_t sum = 0;

	for (int32_t p = 0; cl->share != NULL && p < cl->topic[0].parts; p++)
		sum += finished_below(cl, p);
	return sum;
}

bool
cl_share_done(struct cl *cl, int64_t since_us, char why[256])
{
	const struct cl_share *s = cl->share;
	bool read[CL_PARTS] = { false };
	int64_t high = -1;

	for (uint32_t i = 0; i < cl->plan.share.workers; i++) {
		const struct cl_worker *w = &s->worker[i];
		bool any = false;
		for (int32_t p = 0; p < CL_PARTS; p++)
			any |= w->reads[p], read[p] |= w->reads[p];
		if (any && w->told_us >= since_us && w->epoch == s->worker[0].epoch)
			continue;
		snprintf(why, 256, "%s is in epoch %d and reads %s, worker 0 is in %d", w->id, w->epoch, any ? "some" : "nothing",
		    s->worker[0].epoch);
		return false;
	}
	if (s != NULL && s->reset.whole_us < since_us && cl->topic[0].part[0].count > 0) {
		snprintf(why, 256, "the offsets of group reset cannot be set, read from and deleted");
		return false;
	}
	for (int32_t p = 0; s != NULL && p < cl->topic[0].parts; p++) {
		int64_t below = finished_below(cl, p);
		if (read[p] && leader_of(cl, &cl->topic[0].part[p], &high) != NULL && below == high && s->part[p].lag == 0)
			continue;
		snprintf(why, 256, "%s reads partition %d in the share group, which has finished %" PRId64 " of %" PRId64
		    " and is told a lag of %" PRId64, read[p] ? "somebody" : "nobody", p, below, high, s->part[p].lag);
		return false;
	}
	return true;
}

static bool
read_letters(void *arg, const struct cl_batch *b)
{
	letters(arg, b->at, THERE);
	return true;
}

/* Why a record may not be behind the group's start; NULL: it may. */
static const char *
unfinished(const struct cl_plan *plan, const struct cl_record *r, const struct cl_op *op)
{
	bool accepted = (r->said & 1 << COORD_ACCEPT) != 0, rejected = (r->said & 1 << COORD_REJECT) != 0;

	if (plan->share.committed && op->fate == CL_ABORTED)
		return r->takes > 0 ? "was delivered, although its transaction was aborted" : NULL;
	if (r->takes == 0)
		return "was never delivered";
	if (!accepted && !rejected && r->deliveries < plan->share.deliveries)
		return "was neither accepted nor rejected, and has deliveries left";
	return plan->share.dead && !accepted && !r->lettered ? "was given up, and has no dead letter" : NULL;
}

void
cl_share_verify(struct cl *cl)
{
	struct cl_share *s = cl->share;
	int64_t high;

	if (s == NULL)
		return;
	struct cl_node *n = leader_of(cl, &s->dead.part[0], &high);
	if (n != NULL && !cl_look(n, &s->dead.part[0], 0, false, read_letters, s))
		cl_fail(cl, "the log of the dead letters does not hang together");
	for (int32_t p = 0; p < cl->topic[0].parts; p++) {
		const struct cl_part *part = &cl->topic[0].part[p];
		for (const struct cl_seen *b = part->seen; b < part->seen + part->count; b++) {
			const struct cl_op *op = cl_op_of(cl, b->hash);
			for (int64_t o = b->base; !b->control && op != NULL && o < b->base + b->count; o++) {
				const char *why = unfinished(&cl->plan, record(s, p, o), op);
				if (why != NULL)
					cl_fail(cl, "offset %" PRId64 " of partition %d is finished for the share group, but %s", o, p, why);
			}
		}
	}
	cl_tell(cl, "the share group: %u deliveries, %u of them not the first, %u acknowledgements answered, %u dead letters, "
	    "%u sessions; %u rounds of group reset", s->takes, s->again, s->acks, s->letters, s->names, s->reset.rounds);
	sim_note(cl->sim, s->takes, s->acks);
}
