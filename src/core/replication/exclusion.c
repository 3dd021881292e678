/* exclusion.c - see exclusion.h. */
#include "src/core/replication/exclusion.h"
#include "src/core/inside.h"
#include "src/core/replication/racks.h"
#include "src/core/replication/replica.h"

static bool
is_impaired(const struct core *c, int32_t broker, struct rk_uuid dir)
{
	const struct core_broker *b = core_broker(c, broker);

	return b != NULL && meta_impaired_has(&b->excluded, dir);
}

static bool
remains(const struct core *c, const struct core_follower *f)
{
	return f->isr && !is_impaired(c, f->id, f->dir);
}

static struct rk_str
rack_of(const struct core *c, int32_t broker)
{
	const struct core_broker *b = core_broker(c, broker);

	return b == NULL ? RK_STR_NULL : b->rack;
}

static bool
adds_rack(const struct core *c, const struct core_set *s, const struct core_follower *f)
{
	struct rk_str rack = rack_of(c, f->id);

	for (const struct core_follower *o = s->isr.follower; o < f; o++)
		if (remains(c, o) && rk_str_eq(rack, rack_of(c, o->id)))
			return false;
	return rack.len > 0 && !rk_str_eq(rack, rack_of(c, c->node_id));
}

static bool
rest_suffices(const struct core *c, const struct core_set *s)
{
	const struct core_partition *p = s->partition;
	int32_t members = 1, racks = rack_of(c, c->node_id).len > 0;

	if (is_impaired(c, c->node_id, st_dir_id(c->dir[p->dir])))
		return false;
	for (const struct core_follower *f = s->isr.follower; f < s->isr.follower + s->isr.count; f++) {
		if (!remains(c, f))
			continue;
		members++;
		racks += adds_rack(c, s, f);
	}
	return members >= core_min_isr(p) && rk_max(racks, 1) >= core_conf(p)->min_insync_racks;
}

bool
core_set_exclude(struct core_set *s)
{
	const struct core *c = core_of(s->partition);
	bool changed = false;

	for (struct core_follower *f = s->isr.follower; f < s->isr.follower + s->isr.count; f++) {
		bool excluded = is_impaired(c, f->id, f->dir) && rest_suffices(c, s);
		changed |= excluded != f->excluded;
		f->excluded = excluded;
	}
	return changed;
}
