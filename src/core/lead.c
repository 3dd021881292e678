/* lead.c - leadership: who leads a partition as the metadata has it, and what follows from a change. */
#include "base/mem.h"
#include "src/core/replication/follow.h"
#include "src/core/inside.h"
#include "src/core/replication/epoch_jump.h"
#include "src/core/replication/feed.h"
#include "src/core/partition/mark.h"
#include "src/core/replication/replica.h"
#include "src/meta/min_isr.h"
#include "storage/dir/charge.h"
#include "storage/log/producers.h"

/* --- who wants to hear of it */
struct loading { /* a partition whose records of before are not all committed yet */
	struct rk_list link;
	struct core_wait wait;
	struct core_partition *partition;
	int32_t epoch;
};

void
core_lead_init(struct core *c)
{
	rk_list_init(&c->loadings);
	core_lease_init(c);
	core_jump_init(c);
}

void
core_stand(struct core *c, const struct core_above *a)
{
	rk_assert(c->magic == CORE_MAGIC && a != NULL);
	rk_assert(c->above == NULL);
	c->above = a;
}

void *
core_above(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	return c->above == NULL ? NULL : c->above->arg;
}

void
core_configured(struct core *c, const struct meta_view *view)
{
	rk_assert(c->magic == CORE_MAGIC && view != NULL);
	if (c->above != NULL && c->above->configured != NULL)
		c->above->configured(c->above->arg, view);
}

static void
loaded(struct core_wait *w, enum rk_err err)
{
	struct loading *l = rk_of(w, struct loading, wait);
	struct core_partition *p = l->partition;
	int32_t epoch = l->epoch;

	rk_assert(p != NULL && epoch >= 0);
	rk_list_del(&l->link);
	rk_mem_put(l);
	if (err == RK_OK && p->leads && p->leader_epoch == epoch)
		core_notify_serving(p, CORE_LOADED, epoch);
}

static void
won(struct core_partition *p)
{
	struct core *c = core_of(p);
	int64_t end = core_end(p);

	rk_assert(p->leads && p->topic->internal && c->loaded);
	core_notify_serving(p, CORE_WON, p->leader_epoch);
	if (p->high >= end) {
		core_notify_serving(p, CORE_LOADED, p->leader_epoch);
		return;
	}
	struct loading *l = rk_new(struct loading);
	l->partition = p;
	l->epoch = p->leader_epoch;
	l->wait = (struct core_wait){.need = end, .wake = loaded};
	rk_list_init(&l->wait.link);
	rk_list_add(&c->loadings, &l->link);
	core_wait_acks(p, &l->wait);
}

/* At start this node learns what it leads before it has found what is in its directories: an end would be taken for
 * 0, and all there is for committed. */
void
core_lead_found(struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC && c->loaded);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; t->internal && i < t->partitions; i++)
			if (t->partition[i] != NULL && t->partition[i]->leads)
				won(t->partition[i]);
}

static struct core_lineage *
own_lineage(struct core_partition *p)
{
	if (p->lineage == &core_no_lineage)
		p->lineage = rk_new(struct core_lineage);
	return (struct core_lineage *)p->lineage;
}

void
core_set_inheritance(struct core_partition *p, struct st_producers *producers)
{
	if (producers == p->lineage->inheritance)
		return;
	st_producers_free(p->lineage->inheritance);
	own_lineage(p)->inheritance = producers;
}

static void
take_lineage(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core_lineage l = { r->restore_epoch, r->unclean_epoch, r->served_unclean_epoch, r->raised_epoch,
		r->source_history, { rk_max(r->truncation_offset, 0), r->truncation_epoch, r->truncation },
		p->lineage->inheritance };

	if (p->lineage != &core_no_lineage || (l.restore_epoch | l.unclean_epoch | l.served_unclean_epoch | l.raised_epoch
	        | l.source_history | l.truncation.offset | l.truncation.epoch | l.truncation.pending) != 0)
		*own_lineage(p) = l;
}

/* --- changes */
static void
note(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core *c = core_of(p);
	bool leads = r->leader == c->node_id, fresh = r->leader_epoch != p->leader_epoch;

	rk_assert(c->leaders >= (uint32_t)p->leads);
	c->leaders += (uint32_t)leads;
	c->leaders -= (uint32_t)p->leads;
	p->leads = leads;
	p->leader = r->leader;
	p->leader_epoch = r->leader_epoch;
	p->partition_epoch = r->partition_epoch;
	take_lineage(p, r);
	p->replicas = (int16_t)r->replicas.len;
	p->factor = (int16_t)meta_replication_factor(r);
	p->isr = (int16_t)rk_max(r->isr.len, 0);
	if (fresh && core_truncating(p))
		rk_list_del(&p->jump);
	(void)core_apply(p, &(struct core_event){ .kind = CORE_ON_RECORD, .fresh = fresh,
	    .in_isr = core_among(r->isr.at, r->isr.len, c->node_id) });
	if (fresh && !core_truncating(p))
		core_set_inheritance(p, NULL);
}

void
core_begin_epoch(struct core_partition *p)
{
	struct core *c = core_of(p);

	rk_assert(p->leads);
	if (core_truncating(p)) {
		rk_list_del(&p->jump);
		rk_list_add(&c->truncations, &p->jump);
		rk_timer_set(c->timers, &c->truncation_timer, rk_now(c->env));
		return;
	}
	if (core_read_only(p)) {
		core_jump_cancel(p);
		if (p->log != NULL)
			st_log_abandon_epoch(p->log);
		return;
	}
	if (p->log != NULL)
		st_log_begin_epoch(p->log, p->leader_epoch);
	core_jump_schedule(p);
}

static void
take_leadership(struct core_partition *p, const struct kp_partition_record *r, bool newly)
{
	core_follow_drop(p);
	if (newly)
		core_begin_epoch(p);
	core_set_take(p, r, newly);
	if (newly)
		core_notify_role(p);
	if (newly && !rk_list_empty(&p->fetches))
		core_wake_readers(p); /* a fetch that named the old epoch is to learn of the new one */
	rk_assert(p->follow == NULL && p->leads);
}

static void
lose_leadership(struct core_partition *p, int32_t epoch)
{
	bool unloaded = core_lease_suspended(p);

	rk_assert(!p->leads);
	core_jump_cancel(p);
	core_set_drop(p);
	core_guards_free(p);
	core_marked_free(p);
	core_wake_all(p, RK_NOT_LEADER_OR_FOLLOWER);
	if (p->topic->internal && !unloaded)
		core_notify_serving(p, CORE_LOST, epoch);
}

void
core_lead(struct core_partition *p, const struct kp_partition_record *r)
{
	struct core *c = core_of(p);
	bool leads = r->leader == c->node_id, led = p->leads;
	bool newly = leads && (!led || r->leader_epoch != p->leader_epoch);
	bool was_suspended = core_lease_suspended(p);
	int32_t before = p->leader_epoch;

	rk_assert(r->leader_epoch >= p->leader_epoch);
	rk_assert(r->partition_epoch >= p->partition_epoch);
	rk_assert(r->leader_epoch > p->leader_epoch || r->leader == p->leader);
	note(p, r);
	if (!leads && p->leader_epoch != before)
		core_notify_role(p);
	if (led && !leads)
		lose_leadership(p, before);
	if (leads && !led && p->log != NULL)
		st_log_forget_rolls(p->log);
	if (leads)
		take_leadership(p, r, newly);
	else
		core_follow_take(p, r);
	core_advance(p);
	if (leads && (newly || was_suspended) && !core_lease_suspended(p) && p->topic->internal && c->loaded)
		won(p);
	core_lease_on_record(p, newly);
}

void
core_lead_suspend(struct core_partition *p)
{
	rk_assert(p->leads && !p->set->suspended);
	p->set->suspended = true;
	core_wake_all(p, RK_NOT_LEADER_OR_FOLLOWER);
	if (p->topic->internal)
		core_notify_serving(p, CORE_LOST, p->leader_epoch);
}

void
core_lead_resume(struct core_partition *p)
{
	rk_assert(p->leads && p->set->suspended);
	p->set->suspended = false;
	if (p->topic->internal)
		won(p);
}

void
core_lead_over(struct core_partition *p, enum rk_err err)
{
	bool tells = err != RK_OK && p->leads && p->topic->internal && !core_lease_suspended(p);

	core_jump_cancel(p);
	if (err != RK_OK)
		core_wake_all(p, err);
	core_set_drop(p);
	core_guards_free(p);
	core_marked_free(p);
	core_follow_drop(p);
	core_notify_remove(p);
	if (tells)
		core_notify_serving(p, CORE_LOST, p->leader_epoch);
}

void
core_cut_off(struct core *c, bool off)
{
	rk_assert(c->magic == CORE_MAGIC);
	if (c->cut_off == off)
		return;
	c->cut_off = off;
	for (struct core_topic *t = core_topics_walk(c, NULL); off && t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p != NULL && !rk_list_empty(&p->fetches))
				core_wake_readers(p); /* those who wait are told so */
		}
}

void
core_lead_free(struct core *c)
{
	core_lease_free(c);
	core_jump_free(c);
	while (!rk_list_empty(&c->loadings)) {
		struct loading *l = rk_of(c->loadings.next, struct loading, link);
		rk_list_del(&l->wait.link);
		rk_list_del(&l->link);
		rk_mem_put(l);
	}
	rk_assert(rk_list_empty(&c->loadings));
}
