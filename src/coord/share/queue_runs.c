/* queue_runs.c - runs of offsets: see queue_runs.h.
 *
 * What changes whole runs goes through them in place and joins neighbours afterwards (tidy). What splits them writes
 * the stretch that it touches anew, with a pen, and puts that in place of the old one. */
#include "src/coord/share/queue_runs.h"
#include "base/mem.h"

_Static_assert(sizeof(struct coord_run) == 12, "with the room to spare a run takes 16 bytes at most");
enum { SPARE = 4, PEN_NEAR = 32 };

static bool
alike(const struct coord_run *a, const struct coord_run *b)
{
	return a->state == b->state && a->deliveries == b->deliveries && a->owner == b->owner && a->due == b->due
	    && a->next == b->next && a->dirty == b->dirty && a->sent == b->sent;
}

static bool
finished(int state)
{
	return state == COORD_ACKNOWLEDGED || state == COORD_ARCHIVED;
}

/* Room for so many, and at most a quarter more. */
static void
fit(struct coord_runs *r, int32_t count)
{
	rk_assert(count >= 0);
	if (count <= r->cap && r->cap <= count + count / 4 + 2 * SPARE)
		return;
	r->cap = count + count / 8 + SPARE;
	r->at = rk_mem_grow(r->at, (size_t)r->cap * sizeof *r->at);
	rk_assert(r->cap >= count);
}

/* The first n runs go, and what else lies below start. */
static void
drop(struct coord_runs *r, int32_t n, int64_t start)
{
	rk_assert(n >= 0 && n <= r->count && start >= r->start);
	if (n > 0)
		memmove(r->at, r->at + n, (size_t)(r->count - n) * sizeof *r->at);
	r->count -= n;
	r->start = start;
	r->end = rk_max(r->end, start);
	r->free_from = rk_max(r->free_from, start);
	fit(r, r->count);
	rk_assert((r->count == 0) == (r->start == r->end));
}

/* The start moves over what is finished. What of that was not written yet is, by the start alone. */
static void
advance(struct coord_runs *r)
{
	int32_t n = 0;

	for (; n < r->count && finished(r->at[n].state); n++)
		r->moved |= r->at[n].dirty;
	r->dirty |= r->moved;
	drop(r, n, coord_runs_first(r, n));
}

static void
tidy(struct coord_runs *r)
{
	int32_t n = 0;

	for (int32_t i = 0; i < r->count; i++) {
		n -= n > 0 && alike(&r->at[n - 1], &r->at[i]);
		r->at[n++] = r->at[i];
	}
	rk_assert(n <= r->count && (n > 0) == (r->count > 0));
	r->count = n;
	advance(r);
}

int32_t
coord_runs_find(const struct coord_runs *r, int64_t offset)
{
	int32_t lo = 0, hi = r->count;

	rk_assert(offset >= r->start);
	while (lo < hi) {
		int32_t mid = lo + (hi - lo) / 2;
		if (coord_runs_last(r, mid) < offset)
			lo = mid + 1;
		else
			hi = mid;
	}
	rk_assert((lo == r->count) == (offset >= r->end));
	return lo;
}

int64_t
coord_runs_available(struct coord_runs *r)
{
	int32_t i = r->free_from >= r->end ? r->count : coord_runs_find(r, r->free_from);

	while (i < r->count && r->at[i].state != COORD_AVAILABLE)
		i++;
	r->free_from = coord_runs_first(r, i);
	rk_assert(r->free_from >= r->start && r->free_from <= r->end);
	return r->free_from;
}

bool
coord_runs_owned(const struct coord_runs *r, uint16_t owner)
{
	rk_assert(owner > 0);
	for (int32_t i = 0; i < r->count; i++)
		if (r->at[i].state == COORD_ACQUIRED && r->at[i].owner == owner)
			return true;
	return false;
}

/* --- the pen */
struct pen {
	struct coord_runs *runs;
	int32_t from, at; /* the first old run that is replaced; the one that has next */
	int64_t next;     /* the first offset that is not written yet */
	struct coord_run *out, near[PEN_NEAR];
	int32_t count, cap;
};

/* It begins a run early, so that this one can be joined too. */
static void
pen_begin(struct pen *p, struct coord_runs *r, int64_t offset)
{
	p->runs = r;
	p->from = p->at = (int32_t)rk_max(coord_runs_find(r, offset) - 1, 0);
	p->next = coord_runs_first(r, p->from);
	p->out = p->near;
	p->count = 0;
	p->cap = PEN_NEAR;
	rk_assert(p->next <= offset);
}

/* What is at next, and how far that goes, up to last. Past the end all is available. */
static struct coord_run
pen_old(const struct pen *p, int64_t *last)
{
	rk_assert(*last >= p->next);
	if (p->at == p->runs->count)
		return (struct coord_run){ .state = COORD_AVAILABLE };
	*last = rk_min(*last, coord_runs_last(p->runs, p->at));
	return p->runs->at[p->at];
}

/* From next to last, which pen_old has allowed. */
static void
pen_put(struct pen *p, int64_t last, struct coord_run x)
{
	rk_assert(last >= p->next && last - p->runs->start < COORD_WINDOW_MAX);
	p->count -= p->count > 0 && alike(&p->out[p->count - 1], &x);
	if (p->count == p->cap) {
		bool near = p->out == p->near;
		p->cap *= 2;
		p->out = rk_mem_grow(near ? NULL : p->out, (size_t)p->cap * sizeof *p->out);
		if (near)
			memcpy(p->out, p->near, sizeof p->near);
	}
	x.last = (uint32_t)last;
	p->out[p->count++] = x;
	p->next = last + 1;
	p->at += p->at < p->runs->count && coord_runs_last(p->runs, p->at) == last;
	p->runs->dirty |= x.dirty;
}

static void
pen_skip(struct pen *p, int64_t offset)
{
	while (p->next < offset) {
		int64_t last = offset - 1;
		struct coord_run x = pen_old(p, &last);
		pen_put(p, last, x);
	}
}

static void
pen_end(struct pen *p)
{
	struct coord_runs *r = p->runs;

	if (p->at < r->count) /* the rest of a run that was split, or the neighbour */
		pen_skip(p, coord_runs_last(r, p->at) + 1);
	int32_t tail = r->count - p->at, count = p->from + p->count + tail;
	rk_assert(tail >= 0 && p->from <= p->at);
	fit(r, (int32_t)rk_max(count, r->count));
	if (tail > 0)
		memmove(r->at + p->from + p->count, r->at + p->at, (size_t)tail * sizeof *r->at);
	if (p->count > 0)
		memcpy(r->at + p->from, p->out, (size_t)p->count * sizeof *r->at);
	r->count = count;
	r->end = rk_max(r->end, p->next);
	if (p->out != p->near)
		rk_mem_put(p->out);
	advance(r);
}

/* --- what becomes of a run */
static void
become(struct coord_run *x, int state, uint16_t owner, int64_t due_ms)
{
	rk_assert(state >= COORD_AVAILABLE && state <= COORD_DELAYED && !finished(x->state));
	x->state = state & 7;
	x->next = COORD_STAYS;
	x->owner = owner;
	x->due = (uint32_t)due_ms;
}

static void
give_up(struct coord_run *x, uint16_t why, const struct coord_rules *k)
{
	become(x, k->letters ? COORD_ARCHIVING : COORD_ARCHIVED, k->letters ? why : 0, 0);
}

static void
let_go(struct coord_run *x, int32_t delay_ms, const struct coord_rules *k)
{
	rk_assert(delay_ms >= 0 && delay_ms <= COORD_DUE_MAX_MS);
	if (x->deliveries >= k->deliveries)
		give_up(x, COORD_EXHAUSTED, k);
	else if (delay_ms > 0)
		become(x, COORD_DELAYED, 0, k->now_ms + delay_ms);
	else
		become(x, COORD_AVAILABLE, 0, 0);
}

/* As it was acknowledged. */
static void
go_on(struct coord_run *x, const struct coord_rules *k)
{
	rk_assert(x->state == COORD_ACQUIRED && x->next != COORD_STAYS);
	if (x->next == COORD_TO_FREE)
		let_go(x, k->delay_ms, k);
	else if (x->next == COORD_TO_REJECTED)
		give_up(x, COORD_REJECTED, k);
	else
		become(x, x->next == COORD_TO_DONE ? COORD_ACKNOWLEDGED : COORD_ARCHIVED, 0, 0);
}

/* --- changes */
void
coord_runs_free(struct coord_runs *r)
{
	rk_mem_put(r->at);
	*r = (struct coord_runs){ 0 };
}

void
coord_runs_load(struct coord_runs *r, const struct coord_share_state *s, const struct coord_rules *k)
{
	int64_t most = s->start + rk_min(COORD_WINDOW_MAX, INT64_MAX - s->start) - 1, next_ms;
	struct pen p;

	rk_assert(s->start >= 0 && s->count >= 0);
	coord_runs_free(r);
	r->start = r->end = r->free_from = s->start;
	pen_begin(&p, r, r->start);
	for (int32_t i = 0; i < s->count; i++) {
		const struct coord_share_run *in = &s->runs[i];
		struct coord_run x = { .deliveries = (uint8_t)rk_min(rk_max(in->deliveries, 0), COORD_DELIVERIES_MAX) };
		int64_t last = rk_min(in->last, most);
		if (last < p.next || in->first > last)
			continue;
		if (finished(in->state))
			become(&x, in->state, 0, 0);
		else if (in->state == COORD_ARCHIVING) /* why is not kept */
			give_up(&x, x.deliveries >= k->deliveries ? COORD_EXHAUSTED : COORD_REJECTED, k);
		x.dirty = in->state == COORD_ARCHIVING && !k->letters;
		pen_skip(&p, in->first);
		pen_put(&p, last, x);
	}
	pen_end(&p);
	(void)coord_runs_expire(r, k, &next_ms);
	rk_assert(next_ms == INT64_MAX);
}

void
coord_runs_lock(struct coord_runs *r, const struct coord_share_run *range, int32_t count, int64_t end, uint16_t owner,
    const struct coord_rules *k)
{
	struct pen p;

	rk_assert(count > 0 && owner > 0 && k->lock_ms <= COORD_DUE_MAX_MS);
	pen_begin(&p, r, range[0].first);
	for (int32_t i = 0; i < count; i++)
		for (pen_skip(&p, range[i].first); p.next <= range[i].last;) {
			int64_t last = range[i].last;
			struct coord_run x = pen_old(&p, &last);
			rk_assert(x.state == COORD_AVAILABLE);
			become(&x, COORD_ACQUIRED, owner, k->now_ms + k->lock_ms);
			x.deliveries += x.deliveries < COORD_DELIVERIES_MAX;
			pen_put(&p, last, x);
		}
	if (end > r->end)
		pen_skip(&p, end);
	pen_end(&p);
}

void
coord_runs_archive(struct coord_runs *r, const struct coord_share_run *range, int32_t count, enum coord_delivery from)
{
	struct pen p;

	rk_assert(from == COORD_AVAILABLE || from == COORD_ARCHIVING);
	if (count == 0)
		return;
	pen_begin(&p, r, rk_max(range[0].first, r->start));
	for (int32_t i = 0; i < count; i++)
		for (pen_skip(&p, range[i].first); p.next <= range[i].last;) {
			int64_t last = range[i].last;
			struct coord_run x = pen_old(&p, &last);
			if (x.state == from) {
				become(&x, COORD_ARCHIVED, 0, 0);
				x.dirty = true;
			}
			pen_put(&p, last, x);
		}
	pen_end(&p);
}

void
coord_runs_cut(struct coord_runs *r, int64_t offset)
{
	int32_t n = 0;

	while (n < r->count && r->at[n].state != COORD_ARCHIVING && coord_runs_last(r, n) < offset)
		n++;
	if (n < r->count && r->at[n].state == COORD_ARCHIVING)
		offset = rk_min(offset, coord_runs_first(r, n));
	if (offset <= r->start)
		return;
	r->dirty = r->moved = true;
	drop(r, n, offset);
	advance(r);
	rk_assert(r->start >= offset);
}

/* The words are Kafka's. below: the end of the acknowledgement before it. */
static enum rk_err
judge(const struct coord_runs *r, const struct coord_ack *a, int64_t below, uint16_t owner, struct rk_str *why)
{
	int64_t first = rk_max(a->first, r->start);

	rk_assert(a->first <= a->last && a->last >= r->start);
	if (r->count == 0) {
		*why = rk_lit("Batch record not found. The request batch offsets are not found in the cache.");
		return RK_INVALID_RECORD_STATE;
	}
	if (a->last >= r->end) {
		*why = first >= r->end ? rk_lit("Batch record not found. The first offset in request is past acquired records.")
				       : rk_lit("Batch record not found. The last offset in request is past acquired records.");
		return RK_INVALID_REQUEST;
	}
	for (int32_t i = coord_runs_find(r, first); i < r->count && coord_runs_first(r, i) <= a->last; i++) {
		if (r->at[i].state != COORD_ACQUIRED || r->at[i].next != COORD_STAYS || first < below) {
			*why = rk_lit("The batch cannot be acknowledged. The batch is not in the acquired state.");
			return RK_INVALID_RECORD_STATE;
		}
		if (r->at[i].owner != owner) {
			*why = rk_lit("Member is not the owner of batch record");
			return RK_INVALID_RECORD_STATE;
		}
	}
	return RK_OK;
}

static void
note(struct pen *p, const struct coord_ack *a, const struct coord_rules *k, bool *writes)
{
	static const uint8_t next[] = { [COORD_GAP] = COORD_TO_ARCHIVED, [COORD_ACCEPT] = COORD_TO_DONE,
		[COORD_RELEASE] = COORD_TO_FREE, [COORD_REJECT] = COORD_TO_REJECTED };

	rk_assert(a->types == 1 || a->types - 1 == a->last - a->first);
	for (pen_skip(p, a->first); p->next <= a->last;) {
		int64_t last = a->last, same = p->next;
		struct coord_run x = pen_old(p, &last);
		int8_t type = a->type[a->types == 1 ? 0 : p->next - a->first];
		while (a->types > 1 && same < last && a->type[same + 1 - a->first] == type)
			same++;
		rk_assert(type >= 0 && type < COORD_ACK_TYPES);
		if (type == COORD_RENEW) {
			x.due = (uint32_t)(k->now_ms + k->lock_ms);
		} else {
			x.next = next[type] & 7;
			x.dirty = *writes = true;
		}
		pen_put(p, a->types == 1 ? last : same, x);
	}
}

enum rk_err
coord_runs_ack(struct coord_runs *r, const struct coord_ack *ack, int32_t count, uint16_t owner,
    const struct coord_rules *k, bool *writes, struct rk_str *why)
{
	int32_t from = 0;
	struct pen p;

	rk_assert(owner > 0 && count >= 0);
	*writes = false;
	while (from < count && ack[from].last < r->start) /* those are finished one way or another */
		from++;
	for (int32_t i = from; i < count; i++) {
		enum rk_err err = judge(r, &ack[i], i == from ? 0 : ack[i - 1].last + 1, owner, why);
		if (err != RK_OK)
			return err;
		if (!k->renew && memchr(ack[i].type, COORD_RENEW, (size_t)ack[i].types) != NULL) {
			*why = rk_lit("Renewing acquisition locks is not enabled for the group.");
			return RK_INVALID_RECORD_STATE;
		}
	}
	if (from == count)
		return RK_OK;
	pen_begin(&p, r, rk_max(ack[from].first, r->start));
	for (int32_t i = from; i < count; i++)
		note(&p, &ack[i], k, writes);
	pen_end(&p);
	return RK_OK;
}

void
coord_runs_disown(struct coord_runs *r, uint16_t owner, const struct coord_rules *k)
{
	rk_assert(owner > 0);
	for (struct coord_run *x = r->at; r->count > 0 && x < r->at + r->count; x++) {
		if (x->state != COORD_ACQUIRED || x->owner != owner)
			continue;
		if (x->next != COORD_STAYS) { /* should its write fail, it is overdue */
			x->owner = 0;
			x->due = (uint32_t)k->now_ms;
			continue;
		}
		let_go(x, 0, k);
		x->dirty = r->dirty = true;
		r->free_from = r->start;
	}
	tidy(r);
}

int64_t
coord_runs_expire(struct coord_runs *r, const struct coord_rules *k, int64_t *next_ms)
{
	int64_t locks = 0;

	rk_assert(k->deliveries > 0 && k->deliveries <= COORD_UNLIMITED);
	*next_ms = INT64_MAX;
	for (int32_t i = 0; i < r->count; i++) {
		struct coord_run *x = &r->at[i];
		bool locked = x->state == COORD_ACQUIRED && x->next == COORD_STAYS;
		bool timed = locked || x->state == COORD_DELAYED;
		int32_t left_ms = coord_run_left_ms(x, k->now_ms);
		if (timed && left_ms > 0) {
			*next_ms = rk_min(*next_ms, k->now_ms + left_ms);
		} else if (timed || (x->state == COORD_AVAILABLE && x->deliveries >= k->deliveries)) {
			locks += locked ? coord_runs_last(r, i) - coord_runs_first(r, i) + 1 : 0;
			let_go(x, 0, k);
			x->dirty |= locked || x->state != COORD_AVAILABLE;
			r->dirty |= x->dirty;
			r->free_from = r->start;
		}
	}
	tidy(r);
	rk_assert(*next_ms > k->now_ms);
	return locks;
}

/* --- writing */
/* As the share coordinator is to have it. It knows neither locks nor delays, nor of a delivery that has not ended. */
static struct coord_share_run
as_kept(const struct coord_runs *r, int32_t i, const struct coord_rules *k)
{
	struct coord_run x = r->at[i];

	if (x.next != COORD_STAYS)
		go_on(&x, k);
	x.deliveries -= x.state == COORD_ACQUIRED;
	return (struct coord_share_run){ coord_runs_first(r, i), coord_runs_last(r, i), x.deliveries,
		x.state == COORD_ACQUIRED || x.state == COORD_DELAYED ? COORD_AVAILABLE : (int8_t)x.state };
}

bool
coord_runs_send(struct coord_runs *r, const struct coord_rules *k, struct coord_share_run *to,
    struct coord_share_state *s)
{
	int64_t complete = 0;
	int32_t n = 0;
	bool moved = r->moved;

	for (int32_t i = 0; i < r->count; i++) {
		struct coord_run *x = &r->at[i];
		rk_assert(!x->sent && (x->dirty || x->next == COORD_STAYS));
		if (!x->dirty && !finished(x->state))
			continue;
		struct coord_share_run w = as_kept(r, i, k);
		complete += finished(w.state) ? w.last - w.first + 1 : 0;
		if (!x->dirty)
			continue;
		x->dirty = false;
		x->sent = true;
		if (n > 0 && to[n - 1].last + 1 == w.first && to[n - 1].state == w.state && to[n - 1].deliveries == w.deliveries)
			to[n - 1].last = w.last;
		else
			to[n++] = w;
	}
	rk_assert(complete <= r->end - r->start);
	r->dirty = r->moved = false;
	s->start = r->start;
	s->complete = (int32_t)complete;
	s->count = n;
	s->runs = to;
	return n > 0 || moved;
}

void
coord_runs_sent(struct coord_runs *r, bool committed, const struct coord_rules *k)
{
	for (int32_t i = 0; i < r->count; i++) {
		struct coord_run *x = &r->at[i];
		if (!x->sent)
			continue;
		x->sent = false;
		if (x->dirty) /* it has changed again: this write had what it was before */
			continue;
		if (x->next == COORD_STAYS) {
			x->dirty = !committed;
		} else if (committed) {
			go_on(x, k);
			if (x->state == COORD_AVAILABLE)
				r->free_from = rk_min(r->free_from, coord_runs_first(r, i));
		} else {
			x->next = COORD_STAYS;
		}
	}
	if (!committed)
		r->dirty = r->moved = true;
	tidy(r);
	rk_assert(r->count == 0 || !finished(r->at[0].state));
}

void
coord_runs_check(const struct coord_runs *r)
{
	rk_assert(r->start >= 0 && r->start <= r->free_from && r->free_from <= r->end);
	rk_assert(r->end - r->start <= COORD_WINDOW_MAX && coord_runs_first(r, r->count) == r->end);
	rk_assert(r->count <= r->cap && r->cap <= r->count + r->count / 4 + 2 * SPARE);
	rk_assert(r->dirty || !r->moved);
	for (int32_t i = 0; i < r->count; i++) {
		const struct coord_run *x = &r->at[i];
		rk_assert(coord_runs_first(r, i) <= coord_runs_last(r, i) && x->state <= COORD_DELAYED);
		rk_assert(i > 0 ? !alike(x - 1, x) : !finished(x->state));
		rk_assert(x->state != COORD_AVAILABLE || coord_runs_last(r, i) >= r->free_from);
		rk_assert(x->state != COORD_ACQUIRED || x->deliveries > 0);
		rk_assert(x->next == COORD_STAYS || (x->state == COORD_ACQUIRED && (x->dirty || x->sent)));
		rk_assert(x->state == COORD_ACQUIRED || (x->state == COORD_ARCHIVING) == (x->owner != 0));
		rk_assert(r->dirty || !x->dirty);
	}
}
