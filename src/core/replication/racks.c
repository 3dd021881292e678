/* racks.c - see racks.h. */
#include "src/core/replication/racks.h"
#include "src/core/inside.h"
#include "src/core/replication/replica.h"
#include "src/meta/racks/racks.h"

enum { ARENA_MAX = 16 << 20 };

/* The view can be ahead of the topic's configs, which in turn include this broker's file. */
static int32_t
minimum(const struct core_partition *p, const struct meta_view *view, const struct kp_partition_record *r)
{
	int32_t own = core_conf(p)->min_insync_racks;

	if (own == 1 && r->eligible_leader_replicas.len <= 0)
		return 1;
	return (int32_t)rk_max(own, meta_min_racks(view, p->topic->name, 1));
}

void
core_racks_on_partition(struct core_partition *p, const struct meta_view *view, const struct kp_partition_record *r)
{
	p->under_min_racks = meta_under_min_racks(view, r, minimum(p, view, r));
}

static void
refresh(struct core_partition *p, const struct meta_view *view)
{
	struct kp_partition_record r;
	struct rk_arena arena;

	rk_arena_init(&arena, ARENA_MAX);
	if (meta_partition(view, p->topic->id, p->index, &arena, &r) && r.partition_epoch == p->partition_epoch)
		core_racks_on_partition(p, view, &r);
	else
		p->under_min_racks = true; /* the view has another ISR: wait for the partition's next record */
	rk_arena_free(&arena);
	if (p->set != NULL)
		core_set_poll(p->set, CORE_ISR_FACTS);
	core_advance(p);
}

void
core_racks_refresh(struct core_topic *t, const struct meta_view *view)
{
	for (uint32_t i = 0; i < t->partitions; i++) {
		struct core_partition *p = t->partition[i];
		if (p != NULL && (t->conf->min_insync_racks > 1 || p->under_min_racks))
			refresh(p, view);
	}
}

struct rk_str
core_racks_refusal(const struct core_partition *p, struct rk_arena *a)
{
	rk_assert(p->under_min_racks);
	return rk_arena_print(a, "The in-sync replicas of %s-%d span fewer racks than min.insync.racks=%d. %s",
	    p->topic->name.at, p->index, core_conf(p)->min_insync_racks,
	    p->isr < p->replicas ? "Restore the other replicas, or lower the config."
	    : "Set broker.rack on every broker and assign replicas in more racks, or lower the config.");
}
