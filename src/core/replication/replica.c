/* replica.c - what a leader knows of the other replicas, and what follows for the high watermark. */
#include "src/core/replication/replica.h"
#include "base/mem.h"
#include "src/core/broker.h"
#include "src/core/replication/feed.h"
#include "src/core/inside.h"
#include "src/core/replication/racks.h"

enum { LONG_AGO = INT32_MIN, PATIENCE_MS = 2000 };

struct core_follower *
core_set_find(const struct core_set *s, int32_t replica)
{
	for (uint16_t i = 0; i < s->count; i++)
		if (s->other[i].id == replica)
			return &s->other[i];
	return NULL;
}

/* What must hold after each decision about a set, whoever took it. A handful of comparisons for each replica: on in
 * every build, but not called for every fetch. */
void
core_set_check(const struct core_set *s)
{
	const struct core_partition *p = s->partition;
	const struct core *c = core_of(p);
	bool differs = false;
	int32_t in = 1; /* the leader */

	rk_assert(p->set == s && p->leads);
	rk_assert(s->count < p->replicas || p->replicas == 0);
	rk_assert(!s->asked || rk_list_empty(&s->wish)); /* it is asked for, or is to be: never both */
	for (uint16_t i = 0; i < s->count; i++) {
		const struct core_follower *f = &s->other[i];
		rk_assert(f->id >= 0 && f->id != c->node_id);
		rk_assert(core_set_find(s, f->id) == f); /* each once */
		rk_assert(f->end >= -1 && (p->log == NULL || f->end <= st_log_end(p->log)));
		in += f->isr;
		differs |= f->isr != f->wanted;
	}
	rk_assert(in == p->isr);
	/* Another ISR than the metadata's is wanted: then somebody is about to hear of it. */
	rk_assert(!differs || s->asked || !rk_list_empty(&s->wish) || c->stopping);
}

static struct core_set *
make(struct core_partition *p)
{
	struct core *c = core_of(p);
	struct core_set *s = rk_new(struct core_set);

	rk_assert(p->set == NULL);
	s->partition = p;
	rk_list_init(&s->wish);
	rk_list_init(&s->feeds);
	rk_list_add(&c->sets, &s->link);
	p->set = s;
	core_isr_watch(c);
	return s;
}

/* The others, as the record has them; what is known of one stays known, but not beyond its leader epoch. */
static void
take_others(struct core_set *s, const struct kp_partition_record *r, bool newly)
{
	struct core *c = core_of(s->partition);
	struct core_follower *old = s->other;
	uint16_t had = s->count;
	int64_t now = rk_now(c->env);

	s->other = rk_mem_get(sizeof *old * (size_t)r->replicas.len);
	s->count = 0;
	for (int32_t i = 0; i < r->replicas.len; i++) {
		int32_t id = r->replicas.at[i];
		struct core_follower *f = &s->other[s->count];
		if (id == c->node_id || core_set_find(s, id) != NULL)
			continue;
		*f = (struct core_follower){.id = id, .end = -1, .start = -1, .epoch = -1, .failed = -1, .caught_ms = LONG_AGO};
		for (uint16_t k = 0; k < had && !newly; k++)
			if (old[k].id == id)
				*f = old[k];
		if (i < r->directories.len)
			f->dir = r->directories.at[i];
		f->isr = f->wanted = core_among(r->isr.at, r->isr.len, id);
		if (newly && f->isr)
			f->caught_ms = now;
		s->count++;
	}
	rk_mem_put(old);
	rk_assert(s->count < r->replicas.len || !core_among(r->replicas.at, r->replicas.len, c->node_id));
}

void
core_set_take(struct core_partition *p, const struct kp_partition_record *r, bool newly)
{
	struct core *c = core_of(p);

	rk_assert(p->leads && r->leader == c->node_id);
	if (r->replicas.len <= 1) {
		core_set_drop(p);
		return;
	}
	struct core_set *s = p->set;
	if (s == NULL) {
		s = make(p);
		s->patient_ms = r->leader_epoch > 0 ? rk_now(c->env) + PATIENCE_MS : 0;
		newly = true;
	}
	take_others(s, r, newly);
	if (newly) {
		s->epoch_start = p->log != NULL ? st_log_end(p->log) : p->found ? -1 : 0;
		for (uint16_t i = 0; i < s->count; i++)
			core_feed_sessions_hurry(c, s->other[i].id);
	}
	/* Whatever was asked for, this record is the answer, or has made the question void. */
	s->asked = false;
	s->recovering = r->leader_recovery_state != 0;
	rk_list_del(&s->wish);
	core_isr_look(s);
	core_set_check(s);
	core_feeds_moved(s, true); /* a follower that named another epoch is to learn of it */
}

void
core_set_drop(struct core_partition *p)
{
	struct core_set *s = p->set;

	if (s == NULL)
		return;
	rk_assert(s->partition == p);
	p->set = NULL;
	core_feeds_over(s);
	rk_assert(rk_list_empty(&s->feeds));
	rk_list_del(&s->link);
	rk_list_del(&s->wish);
	rk_mem_put(s->other);
	rk_mem_put(s);
}

/* About to be in the ISR: it has caught up, and the controller would take it. The high watermark waits for it, or
 * it would never get there under load. */
static bool
joining(struct core_set *s, const struct core_follower *f, int64_t end, int64_t now)
{
	struct core *c = core_of(s->partition);

	rk_assert(f->end <= end && !f->isr);
	return f->end >= 0 && (f->end >= end || now - f->caught_ms <= c->conf->replica_lag_time_max_ms)
	       && core_isr_eligible(c, f);
}

int64_t
core_set_high(struct core_partition *p, int64_t own)
{
	struct core *c = core_of(p);
	struct core_set *s = p->set;
	int64_t to = own, now = 0;

	rk_assert(s != NULL && p->log != NULL);
	if (core_isr_insufficient(p) || p->awaits_metadata)
		return p->high;
	for (uint16_t i = 0; i < s->count; i++) {
		const struct core_follower *f = &s->other[i];
		if (f->end >= to)
			continue;
		if (!f->isr && !f->wanted) {
			now = now == 0 ? rk_now(c->env) : now;
			if (!joining(s, f, st_log_end(p->log), now))
				continue;
		}
		to = f->end;
	}
	rk_assert(to <= own && own <= st_log_end(p->log));
	return rk_max(to, p->high);
}

void
core_set_grew(struct core_partition *p, int64_t from)
{
	struct core_set *s = p->set;

	rk_assert(s != NULL && from >= 0);
	for (uint16_t i = 0; i < s->count; i++) {
		struct core_follower *f = &s->other[i];
		if (f->end >= from)
			f->caught_ms = rk_max(f->caught_ms, core_feed_last(s, f));
	}
}

/* The log is opened by the first who asks; nothing can have been appended before. */
int64_t
core_set_epoch_start(struct core_set *s)
{
	struct st_log *log;

	if (s->epoch_start < 0 && core_open(s->partition, &log) != RK_OK)
		return INT64_MAX; /* unknown until a later try opens it */
	if (s->epoch_start < 0)
		s->epoch_start = core_end(s->partition);
	rk_assert(s->epoch_start >= 0);
	return s->epoch_start;
}

/* Below the start that this disk has somebody may have been told that all is deleted, while the follower was away: it
 * would bring that back, if it led. It hears of the start in its next answer, and tells it when it has it on disk. */
static bool
has_deleted(struct core_partition *p, const struct core_follower *f)
{
	struct st_log *log;

	rk_assert(p->leads);
	return core_open(p, &log) != RK_OK || log == NULL || f->start >= st_log_start_kept(log);
}

bool
core_set_in_sync(struct core_set *s, const struct core_follower *f)
{
	rk_assert(s->partition->set == s);
	return f->end >= 0 && f->end >= s->partition->high && f->end >= core_set_epoch_start(s)
	       && has_deleted(s->partition, f);
}

enum rk_err
core_set_fetched(struct core_partition *p, int32_t replica, int64_t broker_epoch, int64_t offset, int64_t log_start,
    int64_t before_ms)
{
	struct core *c = core_of(p);
	struct core_set *s = p->set;
	struct core_follower *f = core_set_find(s, replica);
	int64_t now = rk_now(c->env), end = core_end(p);

	rk_assert(p->leads && s->partition == p);
	rk_assert(f != NULL && offset >= 0 && offset <= end);
	if (broker_epoch >= 0 && broker_epoch < f->epoch)
		return RK_NOT_LEADER_OR_FOLLOWER;
	before_ms = rk_max(before_ms, f->fetch_ms);
	if (offset >= end)
		f->caught_ms = now;
	else if (f->end >= 0 && offset >= f->fetch_end)
		f->caught_ms = rk_max(f->caught_ms, before_ms);
	bool further = f->end != offset;
	f->fetch_ms = now;
	f->fetch_end = end;
	f->end = offset;
	f->start = log_start;
	f->epoch = broker_epoch;
	rk_assert(f->fetch_end >= f->end);
	core_isr_join(s, f);
	if (further && p->log != NULL)
		core_advance(p);
	core_lows_look(p);
	return RK_OK;
}

void
core_set_answered(struct core_partition *p, int32_t replica)
{
	struct core_follower *f = p->set == NULL ? NULL : core_set_find(p->set, replica);

	if (f == NULL)
		return;
	int64_t end = core_end(p), now = rk_now(core_of(p)->env);
	rk_assert(f->end <= end);
	f->fetch_ms = now;
	f->fetch_end = end;
	if (f->end >= end)
		f->caught_ms = now;
}

void
core_set_dirs_left(struct core *c, int32_t broker, int64_t epoch, const struct rk_uuid *online, int32_t count)
{
	rk_assert(c->magic == CORE_MAGIC && epoch >= 0);
	rk_list_each(&c->sets, m)
	{
		struct core_follower *f = core_set_find(rk_of(m, struct core_set, link), broker);
		if (f != NULL && !meta_directory_online(online, count, f->dir))
			f->failed = epoch;
	}
}

void
core_set_look_again(struct core *c, int32_t broker)
{
	rk_assert(c->magic == CORE_MAGIC);
	rk_list_each_safe(&c->sets, m, n)
	{
		struct core_set *s = rk_of(m, struct core_set, link);
		if (core_set_find(s, broker) == NULL)
			continue;
		core_isr_look(s);
		if (s->partition->log != NULL)
			core_advance(s->partition); /* it may have waited for one that cannot join now */
		core_lows_look(s->partition);
	}
}
