/* group_share_tell.c - what is told of a share group: its members, its partitions, its lag. */
#include "base/mem.h"
#include "protocol/gen/share_group_describe.h"
#include "src/coord/share/group_share.h"

typedef struct kp_share_group_describe_res_groups group_t;

enum { WATCH_MAX = 16 << 20, WATCH_BYTES_PER_PARTITION = 320 };

const char *
coord_sharers_state(const struct coord_group *g)
{
	rk_assert(g->sharers != NULL);
	rk_assert(g->sharers->count >= 0);
	return g->sharers->count == 0 ? "Empty" : "Stable";
}

void
coord_sharers_undescribed(group_t *o, struct rk_str group, enum rk_err err, struct rk_str why)
{
	rk_assert(group.len >= 0);
	rk_assert(err != RK_OK || why.len < 0);
	*o = (group_t){ .error_code = rk_err_wire(err), .error_message = why, .group_id = group, .group_state = rk_lit(""),
		.assignor_name = rk_lit(""), .authorized_operations = INT32_MIN };
}

static void
describe_member(const struct coord_sharer *m, struct rk_arena *a, struct kp_share_group_describe_res_groups_members *o)
{
	struct core *c = m->group->home->core;
	struct coord_parts has = coord_share_parts_there(c, m->has, NULL, a);
	int32_t n = m->says.subscribed_topic_names.len;

	rk_assert(m->said.len >= 0);
	rk_assert(n >= 0);
	*o = (typeof(*o)){ .member_id = rk_arena_str(a, m->id), .rack_id = rk_arena_str(a, m->says.rack_id),
		.member_epoch = m->epoch, .client_id = rk_arena_str(a, m->says.client_id),
		.client_host = rk_arena_str(a, m->says.client_host) };
	o->subscribed_topic_names.at = rk_arena_get(a, (size_t)n + 1, sizeof(struct rk_str));
	for (int32_t i = 0; !a->over && i < n; i++)
		o->subscribed_topic_names.at[o->subscribed_topic_names.len++]
		    = rk_arena_str(a, m->says.subscribed_topic_names.at[i]);
	COORD_PARTS_PUT(o->assignment.topic_partitions, has, a);
	for (int32_t i = 0; i < o->assignment.topic_partitions.len; i++)
		o->assignment.topic_partitions.at[i].topic_name
		    = rk_arena_str(a, core_topic_of(c, o->assignment.topic_partitions.at[i].topic_id)->name);
}

static void
described(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		coord_sharers_undescribed(a->res, ((group_t *)a->res)->group_id, err, RK_STR_NULL);
	coord_group_answer(a);
}

bool
coord_sharers_describe(struct coord_shard *s, struct coord_group_asker *a, struct rk_str name, group_t *o)
{
	struct rk_str why = RK_STR_NULL;
	struct coord_sharers *k;
	enum rk_err err = coord_sharers_find(coord_shard_state(s), name, false, a->arena, &k, &why);

	rk_assert(name.len > 0);
	a->res = o;
	a->member = NULL;
	a->put.done = described;
	coord_sharers_undescribed(o, name, err, why);
	if (err != RK_OK)
		return coord_shard_settle(s, &a->put);
	o->group_state = rk_str_of(coord_sharers_state(k->group));
	o->group_epoch = k->epoch;
	o->assignment_epoch = k->target_epoch;
	o->assignor_name = rk_lit("simple");
	o->members.at = rk_arena_get(a->arena, (size_t)k->count + 1, sizeof *o->members.at);
	rk_list_each(&k->members, l)
		if (!a->arena->over && rk_of(l, struct coord_sharer, link)->said.len >= 0)
			describe_member(rk_of(l, struct coord_sharer, link), a->arena, &o->members.at[o->members.len++]);
	rk_assert(o->members.len <= k->count);
	if (a->arena->over)
		coord_sharers_undescribed(o, name, RK_UNKNOWN_SERVER_ERROR, RK_STR_NULL);
	return coord_shard_settle(s, &a->put);
}

struct coord_parts
coord_sharers_partitions(struct coord_shard *s, struct rk_str name, struct rk_arena *a)
{
	const struct coord_group *g = coord_group_get(coord_shard_state(s), name);

	rk_assert(name.len >= 0);
	rk_assert(g == NULL || (g->sharers != NULL) == (g->kind == COORD_GROUP_SHARE));
	return g == NULL || g->sharers == NULL ? (struct coord_parts){ NULL, 0 }
	    : coord_share_parts_there(g->home->core, g->sharers->states.ready, NULL, a);
}

/* --- the lag, for metrics: a scrape shows what the one before has asked for. */
struct coord_share_watch {
	struct sight {
		struct coord_share_look look;
		struct rk_arena arena;
		bool done;
	} sight[2], *shown, *next; /* NULL: none */
};

static void
seen(struct coord_share_look *l)
{
	rk_of(l, struct sight, look)->done = true;
}

const struct coord_share_look *
coord_sharers_watch(struct coord_sharers *k, int32_t most)
{
	int64_t reserved = rk_heap_bytes(sizeof(struct coord_share_watch))
	    + (int64_t)rk_min(k->states.ready.count, most) * WATCH_BYTES_PER_PARTITION;

	rk_assert(most >= 0);
	if (reserved > k->watch_bytes && !rk_ledger_fits(k->group->charge.ledger, RK_STATE_GROUPS, k->group->name,
	    reserved - k->watch_bytes, RK_GROWTH_NEW)) {
		coord_sharers_unwatch(k);
		return NULL;
	}
	struct coord_share_watch *w = k->watch = k->watch != NULL ? k->watch : rk_new(struct coord_share_watch);
	if (w->next != NULL && w->next->done)
		w->shown = w->next, w->next = NULL;
	if (w->next == NULL) {
		struct sight *s = &w->sight[w->shown == &w->sight[0]];
		struct coord_parts parts = { k->states.ready.at, rk_min(k->states.ready.count, most) };
		rk_arena_free(&s->arena);
		rk_arena_init(&s->arena, WATCH_MAX);
		s->done = false;
		s->look = (struct coord_share_look){ .group = k->group->name, .arena = &s->arena, .done = seen,
			.parts = coord_share_parts_there(k->group->home->core, parts, NULL, &s->arena) };
		w->next = coord_share_look(k->group->home->core, &s->look) ? s : NULL;
	}
	coord_group_resize(k->group, &k->watch_bytes,
	    rk_max(reserved, rk_heap_bytes(sizeof *w) + (int64_t)(w->sight[0].arena.used + w->sight[1].arena.used)));
	rk_assert(w->next == NULL || w->next != w->shown);
	return w->shown == NULL ? NULL : &w->shown->look;
}

void
coord_sharers_unwatch(struct coord_sharers *k)
{
	struct coord_share_watch *w = k->watch;

	if (w == NULL)
		return;
	rk_assert(w->shown == NULL || w->shown->done);
	if (w->next != NULL)
		coord_share_look_stop(&w->next->look);
	rk_arena_free(&w->sight[0].arena);
	rk_arena_free(&w->sight[1].arena);
	rk_mem_put(w);
	k->watch = NULL;
	coord_group_resize(k->group, &k->watch_bytes, 0);
}
