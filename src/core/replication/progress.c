/* progress.c - a leader's events after which the high watermark may advance: fetches, registrations and timers. */
#include "base/logging/rare.h"
#include "src/core/broker.h"
#include "src/core/inside.h"
#include "src/core/replication/exclusion.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/replica.h"

enum rk_err
core_set_fetched(struct core_partition *p, int32_t replica, int64_t broker_epoch, int64_t offset, int64_t log_start,
    int64_t before_ms)
{
	struct core_follower *f = core_set_find(p->set, replica);
	struct st_log *log;

	rk_assert(p->leads && f != NULL);
	if (broker_epoch >= 0 && broker_epoch < f->epoch)
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (core_open(p, &log) != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	if (offset < f->end || log_start < f->start) {
		RK_RARE("isr: a fetch set a follower's offsets back");
		core_feeds_override(p->set, replica);
	}
	bool further = f->end != offset;
	core_set_step(p->set, &(struct core_isr_event){ .kind = CORE_ISR_FETCH, .follower = f, .epoch = broker_epoch,
	    .offset = offset, .start = log_start, .at_ms = before_ms });
	if (further) {
		f->progress_ms = rk_now(core_of(p)->env);
		f->catching_up = offset < rk_max(p->high, p->set->epoch_start) || p->topic->mirror != NULL;
	}
	if (further || !f->isr) /* the high watermark may have waited for it to join */
		core_advance(p);
	core_lows_look(p);
	return RK_OK;
}

int64_t
core_needed_from(const struct core_partition *p)
{
	int64_t offset = INT64_MAX;

	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++) {
		const struct core_follower *f = &p->set->isr.follower[i];
		if (f->catching_up && rk_now(core_of(p)->env) - f->progress_ms < CORE_HOLD_MS)
			offset = rk_min(offset, f->end);
	}
	return offset;
}

void
core_set_look_again(struct core *c, int32_t broker)
{
	const struct core_broker *b = core_broker(c, broker);

	rk_list_each_safe(&c->sets, m, n) {
		struct core_set *s = rk_of(m, struct core_set, link);
		struct core_follower *f = core_set_find(s, broker);
		if (f == NULL)
			continue;
		core_set_step(s, &(struct core_isr_event){ .kind = CORE_ISR_BROKER, .follower = f,
		    .epoch = b == NULL ? -1 : b->epoch, .active = b != NULL && b->active });
		core_set_poll(s, CORE_ISR_FACTS);
		core_advance(s->partition); /* it may have waited for a follower that cannot join now */
		core_lows_look(s->partition);
	}
}

void
core_exclusions_update(struct core *c, void (*get)(const void *arg, int32_t broker, struct meta_impaired *),
    const void *arg)
{
	bool changed = false;

	rk_list_each(&c->brokers, m) {
		struct core_broker *b = rk_of(m, struct core_broker, link);
		struct meta_impaired now = { 0 };
		get(arg, b->id, &now);
		changed |= now.count != b->excluded.count || memcmp(now.dir, b->excluded.dir, sizeof now.dir) != 0;
		b->excluded = now;
	}
	if (!changed || c->stopping)
		return;
	rk_list_each_safe(&c->sets, m, n) {
		struct core_set *s = rk_of(m, struct core_set, link);
		if (!core_set_exclude(s))
			continue;
		core_set_poll(s, CORE_ISR_FACTS);
		core_advance(s->partition); /* it may have waited for a follower that was about to join */
	}
}

static void
check_lag(struct core_set *s)
{
	struct core_partition *p = s->partition;
	int64_t end = core_end(p); /* opens the log */

	core_set_exclude(s); /* a rack or a config may have changed */
	core_set_poll(s, CORE_ISR_LAG_CHECK);
	for (uint16_t i = 0; i < s->isr.count; i++) {
		const struct core_follower *f = &s->isr.follower[i];
		if (f->lagging)
			rk_say(RK_DEBUG, "%s-%d: requesting to shrink the ISR: broker %d is at offset %" PRId64 " of %" PRId64
			    " and was last caught up %" PRId64 " ms ago (replica.lag.time.max.ms).", p->topic->name.at, p->index,
			    f->id, f->end, end, rk_now(core_of(p)->env) - f->caught_ms);
	}
	if (p->high < end) /* it may have waited for a follower that was about to join */
		core_advance(p);
}

static void
on_lag_timer(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, isr_timer);

	rk_assert(c->magic == CORE_MAGIC);
	rk_list_each(&c->sets, m)
		check_lag(rk_of(m, struct core_set, link));
	if (!rk_list_empty(&c->sets) && !c->stopping)
		rk_timer_set(c->timers, timer, now_ms + rk_max(c->conf->replica_lag_time_max_ms / 2, 1));
}

static void
on_retry_timer(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, isr_again);

	(void)now_ms;
	rk_assert(c->magic == CORE_MAGIC);
	rk_list_each(&c->sets, m)
		core_set_poll(rk_of(m, struct core_set, link), CORE_ISR_RETRY);
}

void
core_isr_init(struct core *c)
{
	rk_list_init(&c->sets);
	rk_list_init(&c->wishes);
	rk_list_init(&c->isr_sent);
	rk_list_init(&c->brokers);
	c->isr_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = on_lag_timer };
	c->isr_again = (struct rk_timer){ .at_ms = INT64_MAX, .fire = on_retry_timer };
}

void
core_isr_stop(struct core *c)
{
	rk_timer_stop(c->timers, &c->isr_timer);
	rk_timer_stop(c->timers, &c->isr_again);
	rk_list_each_safe(&c->wishes, m, n)
		rk_list_del(m);
}
