/* mi_bugs.c - planted mirroring bugs. The linker calls these wrappers (sim.am); cl_bugs.c has the table. */
#include "src/mirror/inside.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/mirror/mirror.h"

void __real_st_producers_forget_idle(struct st_producers *);
void __wrap_st_producers_forget_idle(struct st_producers *);
void __real_core_jump_schedule(struct core_partition *);
void __wrap_core_jump_schedule(struct core_partition *);
enum rk_err __real_core_jump_prepare(struct core_partition *);
enum rk_err __wrap_core_jump_prepare(struct core_partition *);
enum rk_err __real_core_mirror_append(struct core_partition *, const uint8_t *, uint32_t);
enum rk_err __wrap_core_mirror_append(struct core_partition *, const uint8_t *, uint32_t);
__typeof__(mirror_on_epoch_end) __real_mirror_on_epoch_end, __wrap_mirror_on_epoch_end;
void __real_core_mirror_set(struct core_topic *, const struct meta_mirror_topic *);
void __wrap_core_mirror_set(struct core_topic *, const struct meta_mirror_topic *);
void __real_mirror_status(struct core_partition *, struct mirror_status *);
void __wrap_mirror_status(struct core_partition *, struct mirror_status *);

void
__wrap_st_producers_forget_idle(struct st_producers *all)
{
	if (!cl_bug_is(CL_BUG_MIRROR_PRODUCERS))
		__real_st_producers_forget_idle(all);
}

void
__wrap_core_jump_schedule(struct core_partition *p)
{
	if (!cl_bug_is(CL_BUG_MIRROR_OPEN))
		__real_core_jump_schedule(p);
}

enum rk_err
__wrap_core_jump_prepare(struct core_partition *p)
{
	return cl_bug_is(CL_BUG_MIRROR_OPEN) ? RK_OK : __real_core_jump_prepare(p);
}

enum rk_err
__wrap_core_mirror_append(struct core_partition *p, const uint8_t *batches, uint32_t len)
{
	uint32_t first = (uint32_t)kp_batch_bytes(batches);

	if (cl_bug_is(CL_BUG_MIRROR_GAP) && first < len)
		return __real_core_mirror_append(p, batches + first, len - first);
	if (cl_bug_is(CL_BUG_MIRROR_BYTES))
		kp_batch_append_time((uint8_t *)(uintptr_t)batches, kp_batch_max_ms(batches) + 1);
	return __real_core_mirror_append(p, batches, len);
}

void
__wrap_mirror_on_epoch_end(struct mirror_partition *p, struct kp_tip source, struct rk_str producers)
{
	p->accept_loss |= cl_bug_is(CL_BUG_MIRROR_TRUNCATE);
	if (cl_bug_is(CL_BUG_MIRROR_DIVERGE)) {
		__real_mirror_on_epoch_end(p, (struct kp_tip){ p->source_epoch, MIRROR_OFFSET_MAX, 0 }, producers);
		p->probe = -1;
	} else {
		__real_mirror_on_epoch_end(p, source, producers);
	}
}

void
__wrap_core_mirror_set(struct core_topic *t, const struct meta_mirror_topic *m)
{
	struct meta_mirror_topic state = *m;

	if (cl_bug_is(CL_BUG_MIRROR_WRITABLE) && m->state == META_MIRROR_PAUSED)
		state.state = META_MIRROR_STOPPED;
	__real_core_mirror_set(t, &state);
}

/* The leader reports the source's end as its own. */
void
__wrap_mirror_status(struct core_partition *p, struct mirror_status *s)
{
	__real_mirror_status(p, s);
	if (cl_bug_is(CL_BUG_MIRROR_END))
		s->high_watermark = s->log_end = rk_max(s->log_end, s->source_offset);
}
