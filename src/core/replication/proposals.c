/* proposals.c - collects the ISR proposals of all partitions for AlterPartition, and returns its results. */
#include "src/core/inside.h"
#include "src/core/replication/replica.h"

void
core_isr_listen(struct core *c, void (*wished)(void *arg), void *arg)
{
	rk_assert(c->magic == CORE_MAGIC && wished != NULL);
	c->wished = wished;
	c->wished_arg = arg;
}

void
core_isr_flush(struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	if (!rk_list_empty(&c->wishes) && !c->isr_busy && c->wished != NULL && !c->stopping)
		c->wished(c->wished_arg);
}

uint32_t
core_isr_take(struct core *c, struct rk_arena *a, uint32_t max, struct core_isr_wish **out)
{
	uint32_t n = 0;

	rk_assert(!c->isr_busy && c->magic == CORE_MAGIC);
	*out = rk_arena_get(a, max, sizeof **out);
	while (*out != NULL && n < max && !rk_list_empty(&c->wishes)) {
		struct core_set *s = rk_of(c->wishes.next, struct core_set, wish);
		const struct core_partition *p = s->partition;
		core_set_poll(s, CORE_ISR_FACTS);
		if (s->isr.phase != CORE_ISR_QUEUED) /* no longer due, and out of the list */
			continue;
		struct core_isr_member *member = rk_arena_get(a, (size_t)s->isr.count + 1, sizeof *member);
		if (member == NULL)
			break;
		struct core_isr_facts x = core_set_facts(s);
		(*out)[n++] = (struct core_isr_wish){ .topic = p->topic->id, .partition = p->index,
			.leader_epoch = p->leader_epoch, .partition_epoch = s->isr.partition_epoch, .member = member,
			.members = core_isr_propose(&s->isr, &x, c->node_id, member) };
		rk_list_del(&s->wish);
		rk_list_add(&c->isr_sent, &s->sent);
	}
	c->isr_busy = n > 0;
	return n;
}

void
core_isr_answer(struct core *c, struct rk_uuid topic, int32_t partition, enum rk_err err, int32_t partition_epoch)
{
	struct core_partition *p = core_partition(core_topic_of(c, topic), partition);

	rk_assert(c->isr_busy);
	if (p == NULL || p->set == NULL)
		return;
	if (err != RK_OK)
		rk_event("isr refused", err, p->partition_epoch);
	core_set_step(p->set, &(struct core_isr_event){ .kind = CORE_ISR_RESPONSE, .err = err,
	    .record.partition_epoch = partition_epoch });
}

void
core_isr_done(struct core *c)
{
	rk_assert(c->isr_busy);
	c->isr_busy = false;
	rk_list_each_safe(&c->isr_sent, m, n) {
		rk_list_del(m);
		core_set_step(rk_of(m, struct core_set, sent), &(struct core_isr_event){ .kind = CORE_ISR_TIMEOUT });
	}
}
