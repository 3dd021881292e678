/* observers.c - see observers.h. */
#include "src/core/observers.h"
#include "src/core/inside.h"

#define NOTIFY(event, p, ...)                                                        \
	for (int row_ = 0; row_ < CORE_OBSERVERS; row_++) {                          \
		const struct core_observing *o_ = &core_of(p)->observers[row_];      \
		if (o_->observer != NULL && o_->observer->event != NULL)             \
			o_->observer->event(o_->arg, __VA_ARGS__);                   \
	}

void
core_observe(struct core *c, enum core_observer_row row, const struct core_observer *observer, void *arg)
{
	rk_assert(c->magic == CORE_MAGIC && row < CORE_OBSERVERS);
	rk_assert(observer == NULL || c->observers[row].observer == NULL);
	c->observers[row] = (struct core_observing){ observer, arg };
}

void
core_notify_role(struct core_partition *p)
{
	if (p->leads) {
		NOTIFY(on_leader, p, p)
	} else {
		NOTIFY(on_follower, p, p)
	}
}

void
core_notify_serving(struct core_partition *p, enum core_lead what, int32_t leader_epoch)
{
	rk_assert(p->topic->internal);
	NOTIFY(on_serving, p, p, what, leader_epoch)
}

void
core_notify_before_rewind(struct core_partition *p, int64_t offset)
{
	NOTIFY(before_rewind, p, p, offset)
}

void
core_notify_rewind(struct core_partition *p)
{
	NOTIFY(on_rewind, p, p)
}

void
core_notify_config(struct core_partition *p, enum core_config_change change)
{
	NOTIFY(on_config, p, p, change)
}

void
core_notify_remove(struct core_partition *p)
{
	NOTIFY(on_remove, p, p)
	rk_assert(p->mirror == NULL && p->tier == NULL);
}
