/* replica.c - a leader's state of its followers: events for isr.h, and its actions. */
#include "src/core/replication/replica.h"
#include "base/mem.h"
#include "src/core/broker.h"
#include "src/core/replication/exclusion.h"
#include "src/core/replication/feed.h"
#include "src/core/inside.h"
#include "src/core/replication/racks.h"

enum { PATIENCE_MS = 2000, RETRY_MS = 500, ARENA_MAX = 16 << 20 };

struct core_follower *
core_set_find(const struct core_set *s, int32_t replica)
{
	for (uint16_t i = 0; i < s->isr.count; i++)
		if (s->isr.follower[i].id == replica)
			return &s->isr.follower[i];
	return NULL;
}

int64_t
core_electable_end(const struct core_partition *p)
{
	int64_t end = INT64_MAX;

	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++)
		if (core_isr_electable(&p->set->isr.follower[i]))
			end = rk_min(end, p->set->isr.follower[i].end);
	return end;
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

/* Opens no log, so that a broker can take over many idle partitions without I/O. */
struct core_isr_facts
core_set_facts(struct core_set *s)
{
	const struct core_partition *p = s->partition;
	const struct core *c = p->topic->core;
	struct core_isr_facts x = { .now_ms = rk_now(c->env), .lag_max_ms = c->conf->replica_lag_time_max_ms,
		.high = p->high, .end = p->found || core_broken(p) ? -1 : 0,
		.sufficient = !core_isr_insufficient(p) && !s->config_ahead,
		.unready = (p->restoring && !p->branching) || (p->topic->rules.tiered && c->tiering == NULL && p->high == 0) };

	if (p->log != NULL) {
		x.end = st_log_end(p->log);
		x.kept_start = st_log_start_kept(p->log);
	}
	if (s->epoch_start < 0)
		s->epoch_start = x.end;
	x.epoch_start = s->epoch_start;
	return x;
}

bool
core_set_is_copying(struct core_partition *p, int32_t replica)
{
	const struct core_follower *f = core_set_find(p->set, replica);

	if (f == NULL || f->isr || f->end >= p->high)
		return false;
	struct core_isr_facts x = core_set_facts(p->set);
	return !core_isr_awaits(&x, f);
}

static void
raise_partition_epoch(struct core_set *s, const struct core_isr_facts *x)
{
	struct core_partition *p = s->partition;

	for (uint16_t i = 0; s->unassigns && i < s->isr.count; i++) { /* the last attempt has had no effect */
		const struct core_follower *f = &s->isr.follower[i];
		if (f->proposed && f->end < x->end)
			rk_say_limited(&p->topic->core->isr_lines, x->now_ms, RK_WARN, "%s-%d commits no records, because it waits "
			    "for broker %d: the controller refused to add that broker to the ISR, but a copy of the request could "
			    "still be granted. Start that broker, or reassign the partition. With metadata.version 3.7-IV2 or later, "
			    "the leader ends this wait itself.", p->topic->name.at, p->index, f->id);
	}
	s->unassigns = true;
	core_place(p);
}

void
core_set_step(struct core_set *s, const struct core_isr_event *e)
{
	struct core_partition *p = s->partition;
	struct core *c = p->topic->core;
	struct core_isr_facts x = core_set_facts(s);
	uint32_t actions = core_isr_step(&s->isr, &x, e);

	rk_assert(p->set == s && p->leads);
	if (s->isr.phase != CORE_ISR_QUEUED || c->stopping)
		rk_list_del(&s->wish);
	else if (rk_list_empty(&s->wish))
		rk_list_add(&c->wishes, &s->wish);
	if ((actions & CORE_ISR_SET_TIMER) != 0 && c->isr_again.at_ms == INT64_MAX && !c->stopping)
		rk_timer_set(c->timers, &c->isr_again, x.now_ms + RETRY_MS);
	if ((actions & CORE_ISR_RAISE_EPOCH) != 0)
		raise_partition_epoch(s, &x);
}

static void
note_session(struct core_set *s, struct core_follower *f)
{
	int64_t at_ms = core_feed_last(s, f);

	if (at_ms > f->seen_ms)
		core_set_step(s, &(struct core_isr_event){ .kind = CORE_ISR_SEEN, .follower = f, .at_ms = at_ms });
}

void
core_set_poll(struct core_set *s, enum core_isr_kind kind)
{
	for (uint16_t i = 0; i < s->isr.count; i++)
		if (!s->isr.follower[i].isr)
			note_session(s, &s->isr.follower[i]);
	core_set_step(s, &(struct core_isr_event){ .kind = kind });
}

/* --- metadata */

static struct core_set *
make(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core *c = core_of(p);
	struct core_set *s = rk_new(struct core_set);

	rk_assert(p->set == NULL);
	s->partition = p;
	s->patient_ms = r->leader_epoch > 0 ? rk_now(c->env) + PATIENCE_MS : 0;
	rk_list_init(&s->wish);
	rk_list_init(&s->sent);
	rk_list_init(&s->feeds);
	rk_list_add(&c->sets, &s->link);
	p->set = s;
	if (c->isr_timer.at_ms == INT64_MAX && !c->stopping)
		rk_timer_set(c->timers, &c->isr_timer, rk_now(c->env) + rk_max(c->conf->replica_lag_time_max_ms / 2, 1));
	return s;
}

/* The record's other replicas. What is known of a follower stays known within its leader epoch. */
static void
take_followers(struct core_set *s, const struct kp_partition_record *r, bool newly)
{
	struct core *c = core_of(s->partition);
	struct core_follower *all = rk_mem_get(sizeof *all * (size_t)r->replicas.len);
	uint16_t count = 0;

	for (int32_t i = 0; i < r->replicas.len; i++) {
		int32_t id = r->replicas.at[i];
		if (id == c->node_id || core_among(r->replicas.at, i, id))
			continue;
		const struct core_follower *known = newly ? NULL : core_set_find(s, id);
		const struct core_broker *b = core_broker(c, id);
		struct core_follower *f = &all[count++];
		*f = known != NULL ? *known : core_isr_follower(id);
		f->registered = b == NULL ? -1 : b->epoch;
		f->active = b != NULL && b->active;
		f->abandoned = core_is_abandoned(r, id);
		if (i < r->directories.len)
			f->dir = r->directories.at[i];
		f->lost = !meta_directory_online(NULL, 0, f->dir);
	}
	rk_mem_put(s->isr.follower);
	if (newly)
		s->isr = (struct core_isr){ .partition_epoch = -1 };
	s->isr.follower = all;
	s->isr.count = count;
}

/* Kafka's metrics count the changes that the leader has proposed. */
static void
count_change(const struct core_set *s, const struct kp_partition_record *r)
{
	struct core *c = core_of(s->partition);
	int32_t before = 1;

	if (s->isr.phase != CORE_ISR_SENT && s->isr.phase != CORE_ISR_OUTDATED)
		return;
	for (uint16_t i = 0; i < s->isr.count; i++)
		before += s->isr.follower[i].isr;
	c->isr_expands += r->isr.len > before;
	c->isr_shrinks += r->isr.len < before;
}

void
core_set_take(struct core_partition *p, const struct kp_partition_record *r, bool newly)
{
	struct core *c = core_of(p);

	rk_assert(p->leads && r->leader == c->node_id);
	if (r->replicas.len <= 1 && r->leader_recovery_state == 0) { /* an only replica must report its recovery too */
		core_set_drop(p);
		return;
	}
	bool elected = newly;
	newly |= p->set == NULL;
	struct core_set *s = p->set != NULL ? p->set : make(p, r);
	count_change(s, r);
	take_followers(s, r, newly);
	s->config_ahead = false;
	if (newly) {
		s->elected = elected && c->loaded;
		s->epoch_start = p->log != NULL ? st_log_end(p->log) : p->found ? -1 : 0;
		for (uint16_t i = 0; i < s->isr.count; i++)
			core_feed_sessions_hurry(c, s->isr.follower[i].id);
	}
	core_set_step(s, &(struct core_isr_event){ .kind = CORE_ISR_RECORD,
	    .record = { .partition_epoch = r->partition_epoch, .leader = r->leader, .isr = r->isr.at, .isr_len = r->isr.len,
		.elr = r->eligible_leader_replicas.at, .elr_len = r->eligible_leader_replicas.len,
		.recovering = r->leader_recovery_state != 0 } });
	core_set_exclude(s);
	core_set_poll(s, CORE_ISR_FACTS);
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
	rk_list_del(&s->sent);
	rk_mem_put(s->isr.follower);
	rk_mem_put(s);
}

/* A leader that an unclean election has replaced must not commit under a minimum that was lowered after that. */
void
core_set_configured(struct core_partition *p, const struct meta_view *view)
{
	struct kp_partition_record r;
	struct rk_arena arena;

	if (p->set == NULL || p->isr == p->replicas)
		return;
	rk_arena_init(&arena, ARENA_MAX);
	p->set->config_ahead = !meta_partition(view, p->topic->id, p->index, &arena, &r) || r.leader_epoch != p->leader_epoch;
	rk_arena_free(&arena);
	core_set_exclude(p->set);
	core_set_poll(p->set, CORE_ISR_FACTS);
}

void
core_set_dirs_left(struct core *c, int32_t broker, int64_t epoch, const struct rk_uuid *online, int32_t count)
{
	rk_assert(c->magic == CORE_MAGIC && epoch >= 0);
	rk_list_each(&c->sets, m) {
		struct core_set *s = rk_of(m, struct core_set, link);
		struct core_follower *f = core_set_find(s, broker);
		if (f != NULL && !meta_directory_online(online, count, f->dir))
			core_set_step(s, &(struct core_isr_event){ .kind = CORE_ISR_DIR_FAILED, .follower = f, .epoch = epoch });
	}
}

/* --- the log */

int64_t
core_set_high(struct core_partition *p, int64_t own)
{
	rk_assert(p->set != NULL && p->log != NULL);
	struct core_isr_facts x = core_set_facts(p->set);
	return core_isr_high(&p->set->isr, &x, own);
}

void
core_set_grew(struct core_partition *p, int64_t from)
{
	struct core_set *s = p->set;
	bool any = false;

	rk_assert(s != NULL && from >= 0);
	for (uint16_t i = 0; i < s->isr.count; i++)
		if (s->isr.follower[i].end >= from) {
			note_session(s, &s->isr.follower[i]);
			any = true;
		}
	if (any)
		core_set_step(s, &(struct core_isr_event){ .kind = CORE_ISR_APPEND, .offset = from });
}

void
core_set_rewound(struct core_partition *p)
{
	struct core_set *s = p->set;

	s->epoch_start = rk_min(s->epoch_start, st_log_end(p->log));
	core_set_step(s, &(struct core_isr_event){ .kind = CORE_ISR_REWIND });
	core_feeds_over(s);
}

void
core_set_answered(struct core_partition *p, int32_t replica)
{
	struct core_follower *f = p->set == NULL ? NULL : core_set_find(p->set, replica);

	if (f != NULL)
		core_set_step(p->set, &(struct core_isr_event){ .kind = CORE_ISR_SERVED, .follower = f });
}
