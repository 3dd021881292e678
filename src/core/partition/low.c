/* low.c - from where on a partition's records are gone for good: what DeleteRecords answers.
 *
 * A start that only memory knows comes back older after a crash, and with it records of which somebody was told that
 * they are deleted. So the answer waits for the checkpoint here (one for all partitions of a round of events, begun by
 * core_flush), and for every replica that is live or could be elected to say in its next fetch that it has the start
 * on its own disk. */
#include "base/logging/rare.h"
#include "src/core/inside.h"
#include "src/core/replication/replica.h"
#include "src/core/replication/tiering.h"

int64_t
core_elr_start(const struct core_partition *p)
{
	int64_t start = INT64_MAX;

	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++)
		if (p->set->isr.follower[i].elr)
			start = rk_min(start, rk_max(p->set->isr.follower[i].start, 0));
	return start;
}

int64_t
core_low(const struct core_partition *p)
{
	int64_t low = p->log == NULL ? 0 : st_log_start_kept(p->log);

	rk_assert(low >= 0 && (p->log == NULL || low <= st_log_start(p->log)));
	return p->set == NULL ? low : core_isr_low(&p->set->isr, low);
}

static void
log_absent_replica(const struct core_partition *p, int64_t need)
{
	struct core *c = core_of(p);

	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++) {
		const struct core_follower *f = &p->set->isr.follower[i];
		if (f->elr && !f->active && f->start < need)
			rk_say_limited(&c->isr_lines, rk_now(c->env), RK_WARN, "%s-%d: DeleteRecords waits for broker %d, which is down "
			    "and would bring the records back if it were elected. Start that broker and repeat the request. If it is "
			    "lost, end its eligibility with: rookery configs --alter --topic %s --add-config min.insync.replicas=1",
			    p->topic->name.at, p->index, f->id, p->topic->name.at);
	}
}

bool
core_wait_low(struct core_partition *p, struct core_wait *w)
{
	rk_assert(w->wake != NULL && w->need >= 0);
	if (core_low(p) >= w->need)
		return false;
	rk_assert(p->log != NULL || p->set != NULL);
	if (p->log != NULL)
		st_log_keep_start(p->log);
	log_absent_replica(p, w->need);
	rk_list_add(&p->lows, &w->link);
	return true;
}

void
core_lows_look(struct core_partition *p)
{
	if (rk_list_empty(&p->lows))
		return;
	int64_t low = core_low(p);
	/* Neither kept nor about to be: the disk is full, or has failed. */
	bool lost = core_broken(p) || (p->log != NULL && st_log_start_kept(p->log) < st_log_start(p->log)
				     && !st_log_start_waits(p->log));

	rk_list_each_safe(&p->lows, m, n)
	{
		struct core_wait *w = rk_of(m, struct core_wait, link);
		rk_assert(w->wake != NULL && w->need >= 0);
		if (w->need > low && !(lost && w->need > st_log_start_kept(p->log)))
			continue;
		rk_list_del(&w->link);
		if (w->need > low)
			RK_RARE("replication: DeleteRecords fails because the log start is not durable");
		w->wake(w, w->need > low ? RK_KAFKA_STORAGE_ERROR : RK_OK);
	}
}

void
core_lows_fail(struct core_partition *p, enum rk_err err)
{
	rk_assert(err != RK_OK);
	while (!rk_list_empty(&p->lows)) {
		struct core_wait *w = rk_of(p->lows.next, struct core_wait, link);
		rk_assert(w->wake != NULL);
		RK_RARE("replication: the leader resigns during DeleteRecords");
		rk_list_del(&w->link);
		w->wake(w, err);
	}
}
