/* waiters.c - the requests that wait for a partition: produce requests for the high watermark, fetches for records. */
#include "src/core/inside.h"

void
core_touch(struct core_partition *p)
{
	rk_assert(p->log != NULL || p->moved);
	if (rk_list_empty(&p->touched))
		rk_list_add(&core_of(p)->touched, &p->touched);
}

void
core_wake_readers(struct core_partition *p)
{
	p->moved = true;
	core_touch(p);
}

bool
core_acked(const struct core_partition *p, const struct core_append *a)
{
	rk_assert(a->err == RK_OK);
	rk_assert(a->need > a->base_offset);
	return p->high >= a->need;
}

void
core_wait_acks(struct core_partition *p, struct core_wait *w)
{
	struct rk_list *at = p->acks.prev;

	rk_assert(w->wake != NULL && w->need > p->high);
	/* Nearly always last; only the answer to a duplicate may stand before others. */
	while (at != &p->acks && rk_of(at, struct core_wait, link)->need > w->need)
		at = at->prev;
	rk_list_add(at->next, &w->link);
}

void
core_wait_fetch(struct core_partition *p, struct core_wait *w)
{
	rk_assert(w->wake != NULL);
	rk_list_add(&p->fetches, &w->link);
	rk_assert(!rk_list_empty(&p->fetches));
}

void
core_unwait(struct core_wait *w)
{
	rk_list_del(&w->link);
}

/* Wakes those whose need the high watermark has reached; they stand in ascending order. */
void
core_wake_acks(struct core_partition *p)
{
	while (!rk_list_empty(&p->acks)) {
		struct core_wait *w = rk_of(p->acks.next, struct core_wait, link);
		rk_assert(w->need >= 0 && w->wake != NULL);
		if (w->need > p->high)
			break;
		rk_list_del(&w->link);
		w->wake(w, RK_OK);
	}
}

void
core_fail_acks(struct core_partition *p, enum rk_err err)
{
	rk_assert(err != RK_OK);
	while (!rk_list_empty(&p->acks)) {
		struct core_wait *w = rk_of(p->acks.next, struct core_wait, link);
		rk_list_del(&w->link);
		w->wake(w, err);
	}
}

void
core_wake_fetches(struct core_partition *p, enum rk_err err)
{
	struct rk_list woken;

	rk_list_init(&woken);
	while (!rk_list_empty(&p->fetches)) {
		struct rk_list *m = p->fetches.next;
		rk_list_del(m);
		rk_list_add(&woken, m);
	}
	while (!rk_list_empty(
	    &woken)) { /* one that still wants more goes back into the partition's ring */
		struct core_wait *w = rk_of(woken.next, struct core_wait, link);
		rk_list_del(&w->link);
		w->wake(w, err);
	}
}

void
core_wake_all(struct core_partition *p, enum rk_err err)
{
	rk_assert(err != RK_OK);
	core_fail_acks(p, err);
	core_lows_fail(p, err);
	core_wake_fetches(p, err);
}
