/* isr.c - a leader's decisions about its ISR and its high watermark: see isr.h. */
#include "src/core/replication/isr.h"
#include "base/logging/rare.h"

enum { LONG_AGO = INT32_MIN, SILENT_MS = 2000 };

#define EACH(s, f) for (struct core_follower *f = (s)->follower; f < (s)->follower + (s)->count; f++)

struct core_follower
core_isr_follower(int32_t id)
{
	return (struct core_follower){ .id = id, .registered = -1, .failed = -1, .end = -1, .start = -1, .epoch = -1,
		.fetch_ms = LONG_AGO, .seen_ms = LONG_AGO, .caught_ms = LONG_AGO };
}

/* --- who belongs in the ISR */

static bool
has_failed(const struct core_follower *f)
{
	return f->failed >= 0 && f->failed == f->registered;
}

/* The controller would accept and could elect the follower, and the process that fetches is the registered one. */
static bool
is_eligible(const struct core_follower *f)
{
	return f->active && !f->lost && !has_failed(f) && !f->excluded && !f->abandoned
	    && (f->epoch == -1 || f->epoch == f->registered);
}

static bool
keeps_up(const struct core_isr_facts *x, const struct core_follower *f)
{
	return f->end >= x->end || x->now_ms - f->caught_ms <= x->lag_max_ms;
}

/* A follower must have the leader's log start, or it would bring deleted records back as the leader. One that cannot
 * keep up would only hold back the high watermark until its next removal, so it joins only if nothing is committed
 * without it. */
static bool
is_in_sync(const struct core_isr_facts *x, const struct core_follower *f)
{
	return f->end >= 0 && x->end >= 0 && f->end >= x->high && f->end >= x->epoch_start && f->start >= x->kept_start
	       && (keeps_up(x, f) || !x->sufficient);
}

static bool
is_fetching(const struct core_isr_facts *x, const struct core_follower *f)
{
	return x->now_ms - f->seen_ms <= rk_min(x->lag_max_ms, SILENT_MS);
}

static bool
stays(const struct core_follower *f)
{
	return f->isr && !f->lagging && !has_failed(f) && !f->excluded;
}

/* The controller refuses the whole proposal if one member is not eligible. */
static bool
may_expand(const struct core_isr *s)
{
	EACH(s, f)
		if (stays(f) && !is_eligible(f))
			return false;
	return !s->refused;
}

static bool
belongs(const struct core_isr *s, const struct core_isr_facts *x, const struct core_follower *f)
{
	return f->isr ? stays(f) : is_in_sync(x, f) && is_eligible(f) && is_fetching(x, f) && may_expand(s);
}

static bool
any_proposed(const struct core_isr *s)
{
	EACH(s, f)
		if (f->proposed)
			return true;
	return false;
}

/* Besides another ISR, two things need a request. A proposal that was not granted holds back the high watermark until
 * the partition epoch rises. So does an ELR that is left over beside a sufficient ISR, which any request clears. */
static uint32_t
decide(struct core_isr *s, const struct core_isr_facts *x)
{
	bool due = s->recovering && !x->unready;
	uint32_t actions = 0;

	if (s->phase != CORE_ISR_IDLE && s->phase != CORE_ISR_QUEUED)
		return 0;
	EACH(s, f) {
		due |= belongs(s, x, f) != f->isr || f->proposed || (f->elr && x->sufficient);
		/* Its session may return without naming this partition. */
		if (!f->isr && is_in_sync(x, f) && is_eligible(f) && !is_fetching(x, f))
			actions |= CORE_ISR_SET_TIMER;
	}
	s->phase = due ? CORE_ISR_QUEUED : CORE_ISR_IDLE;
	return actions;
}

/* --- events */

static bool
among(const int32_t *at, int32_t len, int32_t id)
{
	for (int32_t i = 0; i < len; i++)
		if (at[i] == id)
			return true;
	return false;
}

static void
on_record(struct core_isr *s, const struct core_isr_facts *x, const struct core_isr_record *r)
{
	rk_assert(r->partition_epoch >= s->partition_epoch);
	if (r->partition_epoch == s->partition_epoch) { /* again, from a snapshot or a batch: proposals stay possible */
		RK_RARE("isr: a known partition record arrived again");
		return;
	}
	if (s->phase == CORE_ISR_SENT)
		RK_RARE("isr: a partition record overtook the response");
	EACH(s, f) {
		f->isr = among(r->isr, r->isr_len, f->id);
		f->elr = among(r->elr, r->elr_len, f->id);
		f->proposed = false;
		f->lagging &= f->isr;
		if (s->partition_epoch < 0 && f->isr)
			f->caught_ms = x->now_ms;
	}
	s->partition_epoch = r->partition_epoch;
	s->phase = CORE_ISR_IDLE;
	s->leader_first = r->isr_len > 0 && r->isr[0] == r->leader;
	s->recovering = r->recovering;
	s->expands = false;
}

static void
on_fetch(const struct core_isr_facts *x, struct core_follower *f, const struct core_isr_event *e)
{
	bool behind = !core_isr_electable(f) && e->offset < x->high;

	rk_assert(e->offset >= 0 && e->offset <= x->end);
	rk_assert(e->epoch < 0 || e->epoch >= f->epoch);
	if (e->offset >= x->end)
		f->caught_ms = x->now_ms;
	else if (f->end >= 0 && e->offset >= f->fetch_end && (!behind || e->epoch == f->epoch))
		f->caught_ms = rk_max(f->caught_ms, rk_max(e->at_ms, f->fetch_ms));
	else if (behind) /* it has a backlog, so it is not about to join */
		f->caught_ms = LONG_AGO;
	if (f->proposed && e->epoch != f->epoch)
		RK_RARE("isr: a proposed follower restarted");
	f->fetch_ms = f->seen_ms = x->now_ms;
	f->fetch_end = x->end;
	f->end = e->offset;
	f->start = e->start;
	f->epoch = e->epoch;
	if (f->lagging && keeps_up(x, f)) {
		RK_RARE("isr: a lagging follower caught up before its removal");
		f->lagging = false;
	}
	if (!f->isr && f->end >= x->high && !keeps_up(x, f) && x->sufficient)
		RK_RARE("isr: a slow follower at the high watermark stayed out");
}

static void
on_served(const struct core_isr_facts *x, struct core_follower *f)
{
	rk_assert(f->end <= x->end);
	f->fetch_ms = x->now_ms;
	f->fetch_end = x->end;
	if (f->end < 0)
		return;
	f->seen_ms = x->now_ms;
	if (f->end >= x->end)
		f->caught_ms = x->now_ms;
}

static void
on_append(struct core_isr *s, int64_t from)
{
	EACH(s, f)
		if (f->end >= from)
			f->caught_ms = rk_max(f->caught_ms, f->seen_ms);
}

static void
on_rewind(struct core_isr *s, const struct core_isr_facts *x)
{
	EACH(s, f) {
		f->end = -1;
		f->lagging = false;
		if (f->isr)
			f->caught_ms = x->now_ms;
	}
}

static void
on_lag_check(struct core_isr *s, const struct core_isr_facts *x)
{
	EACH(s, f)
		f->lagging = f->isr && x->end >= 0 && !keeps_up(x, f);
}

static bool
is_outdated(const struct core_isr *s, const struct core_isr_event *e)
{
	switch (e->err) {
	case RK_OK:
		return e->record.partition_epoch > s->partition_epoch;
	case RK_INVALID_UPDATE_VERSION:
	case RK_FENCED_LEADER_EPOCH:
	case RK_NEW_LEADER_ELECTED:
	case RK_UNKNOWN_TOPIC_ID:
		RK_RARE("isr: the controller was ahead of a proposal");
		return true;
	default:
		return false;
	}
}

static uint32_t
on_response(struct core_isr *s, const struct core_isr_event *e)
{
	if (is_outdated(s, e)) {
		s->phase = CORE_ISR_OUTDATED;
		return 0;
	}
	if (s->expands) {
		RK_RARE("isr: a proposal to add a follower was refused");
		s->phase = CORE_ISR_IDLE; /* the next request raises the partition epoch */
		s->refused = true;
		return CORE_ISR_SET_TIMER;
	}
	if (e->err == RK_OK)
		s->recovering = false;
	s->phase = CORE_ISR_BACKOFF;
	if (!any_proposed(s))
		return CORE_ISR_SET_TIMER;
	RK_RARE("isr: AlterPartition could not raise the partition epoch");
	return CORE_ISR_SET_TIMER | CORE_ISR_RAISE_EPOCH;
}

static uint32_t
apply(struct core_isr *s, const struct core_isr_facts *x, const struct core_isr_event *e)
{
	struct core_follower *f = e->follower;

	switch (e->kind) {
	case CORE_ISR_RECORD:
		on_record(s, x, &e->record);
		break;
	case CORE_ISR_BROKER:
		f->registered = e->epoch;
		f->active = e->active;
		break;
	case CORE_ISR_DIR_FAILED:
		f->failed = e->epoch;
		break;
	case CORE_ISR_FETCH:
		on_fetch(x, f, e);
		break;
	case CORE_ISR_SEEN:
		f->seen_ms = rk_max(f->seen_ms, e->at_ms);
		break;
	case CORE_ISR_SERVED:
		on_served(x, f);
		break;
	case CORE_ISR_APPEND:
		on_append(s, e->offset);
		break;
	case CORE_ISR_REWIND:
		on_rewind(s, x);
		break;
	case CORE_ISR_LAG_CHECK:
		on_lag_check(s, x);
		break;
	case CORE_ISR_SILENT:
		f->lagging = f->isr;
		break;
	case CORE_ISR_RETRY:
		s->phase = s->phase == CORE_ISR_BACKOFF ? CORE_ISR_IDLE : s->phase;
		s->refused = false;
		break;
	case CORE_ISR_FACTS:
		break;
	case CORE_ISR_RESPONSE:
		return s->phase == CORE_ISR_SENT ? on_response(s, e) : 0;
	case CORE_ISR_TIMEOUT:
		s->phase = s->phase == CORE_ISR_SENT ? CORE_ISR_IDLE : s->phase;
		break;
	}
	return 0;
}

uint32_t
core_isr_step(struct core_isr *s, const struct core_isr_facts *x, const struct core_isr_event *e)
{
	uint32_t actions = apply(s, x, e);

	return actions | decide(s, x);
}

/* --- outputs */

/* A joining follower is named with the broker epoch of the fetch that showed it in sync. The controller therefore
 * refuses it if it has restarted since, perhaps without its records (KIP-903).
 *
 * Both rookery's and Kafka's controller write a record if only the order of the ISR differs. */
int32_t
core_isr_propose(struct core_isr *s, const struct core_isr_facts *x, int32_t leader, struct core_isr_member *member)
{
	bool must_reorder = any_proposed(s) && s->leader_first;
	int32_t n = 1;

	rk_assert(s->phase == CORE_ISR_QUEUED);
	s->phase = CORE_ISR_SENT;
	s->expands = false;
	member[0] = (struct core_isr_member){ leader, -1 };
	EACH(s, f) {
		bool in = belongs(s, x, f);
		must_reorder &= in == f->isr;
		s->expands |= in && !f->isr;
		f->proposed |= in && !f->isr;
		if (in)
			member[n++] = (struct core_isr_member){ f->id, f->epoch };
	}
	if (must_reorder && n > 1) {
		RK_RARE("isr: the ISR was reordered to raise the partition epoch");
		member[0] = member[n - 1];
		member[n - 1] = (struct core_isr_member){ leader, -1 };
	}
	return n;
}

/* A follower that is about to join would otherwise never reach the high watermark under load. */
bool
core_isr_awaits(const struct core_isr_facts *x, const struct core_follower *f)
{
	return !x->sufficient || core_isr_electable(f) || (f->end >= 0 && keeps_up(x, f) && is_eligible(f));
}

int64_t
core_isr_high(const struct core_isr *s, const struct core_isr_facts *x, int64_t own)
{
	int64_t to = own;

	rk_assert(own <= x->end && x->high <= x->end);
	if (!x->sufficient)
		return x->high;
	EACH(s, f)
		if (f->end < to && core_isr_awaits(x, f))
			to = f->end;
	return rk_max(to, x->high);
}

/* Unlike Kafka, it also waits for a fenced replica in the ELR, which would bring the records back as the leader. */
int64_t
core_isr_low(const struct core_isr *s, int64_t kept_start)
{
	int64_t low = kept_start;

	EACH(s, f)
		if ((f->active && !f->abandoned) || core_isr_electable(f))
			low = rk_min(low, f->start);
	return low;
}
