/* group.c - a shard's groups: found by name, made, forgotten; their records. */
#include "src/coord/consumer/group_consumer.h"
#include "src/coord/share/group_share.h"
#include "src/coord/streams/group_streams.h"
#include "base/mem.h"
#include "src/coord/group/rebalance.h"

enum { GROUP_METADATA = 2, VALUE_VERSION = 3, RECORD_MAX = 64 << 20, AGAIN_MS = 1000 };

uint64_t
coord_group_hash(struct rk_str name)
{
	return rk_hash(name.at, (size_t)rk_max(name.len, 0), 11);
}

bool
coord_group_may_migrate(const struct coord_group *g, const char *way)
{
	const char *is = g->home->all->conf->group_consumer_migration_policy;

	return is != NULL && (strcasecmp(is, way) == 0 || strcasecmp(is, "bidirectional") == 0);
}

bool
coord_group_admits_classic(const struct coord_group *g)
{
	return coord_group_may_migrate(g, "upgrade") || coord_group_may_migrate(g, "downgrade");
}

struct coord_group *
coord_group_get(struct coord_groups *g, struct rk_str name)
{
	if (name.len < 0)
		return NULL;
	for (struct rk_node *n = rk_map_first(&g->by_name, coord_group_hash(name)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_group, node)->name, name))
			return rk_of(n, struct coord_group, node);
	return NULL;
}

void
coord_group_set(struct rk_str *s, struct rk_str to)
{
	char *old = (char *)(uintptr_t)s->at;

	*s = to.len < 0 ? RK_STR_NULL : (struct rk_str){ rk_mem_str(to.at, (size_t)to.len), to.len };
	rk_mem_put(old);
}

static void
fire(struct rk_timer *t, int64_t now_ms)
{
	(void)t;
	(void)now_ms;
	rk_assert(!"a group's timer is set with its function");
}

struct coord_group *
coord_group_make(struct coord_groups *home, struct rk_str name, enum coord_group_kind kind)
{
	struct coord_group *g = rk_new(struct coord_group);

	rk_assert(coord_group_get(home, name) == NULL && name.len >= 0);
	*g = (struct coord_group){ .home = home, .kind = kind, .protocol_type = RK_STR_NULL, .protocol = RK_STR_NULL,
		.timer = { .at_ms = INT64_MAX, .fire = fire }, .state_ms = rk_now(home->all->env) };
	coord_group_set(&g->name, name);
	rk_list_init(&g->members);
	rk_list_init(&g->pending);
	rk_map_add(&home->by_name, &g->node, coord_group_hash(name));
	coord_shard_count(home->shard, name, 1);
	coord_group_open_charges(g);
	return g;
}

struct coord_group *
coord_group_clear_for(struct coord_groups *home, struct rk_str name, enum coord_group_kind kind)
{
	struct coord_group *g = coord_group_get(home, name);

	rk_assert(kind == COORD_GROUP_STREAMS || kind == COORD_GROUP_SHARE);
	if (g == NULL)
		g = coord_group_make(home, name, COORD_GROUP_SIMPLE);
	rk_assert(g->home == home);
	if (g->kind != kind) {
		coord_group_end_classic(g);
		coord_consumers_free(g);
		(kind == COORD_GROUP_SHARE ? coord_streams_free : coord_sharers_free)(g);
	}
	return home->last = g;
}

void
coord_group_drop(struct coord_group *g)
{
	struct coord_groups *home = g->home;

	if (home->last == g)
		home->last = NULL;
	coord_group_end(g, RK_OK);
	coord_consumers_free(g);
	coord_streams_free(g);
	coord_sharers_free(g);
	while (!rk_list_empty(&g->members))
		coord_group_remove(rk_of(g->members.next, struct coord_group_member, link));
	rk_assert(g->count == 0 && g->pendings == 0 && g->joining == 0);
	home->offsets -= g->offsets.count;
	coord_offset_free(&g->offsets);
	coord_offset_free(&g->undecided);
	coord_known_free(&g->known);
	coord_rebalance_forget(g);
	rk_map_free(&g->member_ids);
	rk_map_free(&g->instance_ids);
	rk_map_free(&g->pending_ids);
	rk_map_del(&home->by_name, &g->node);
	coord_shard_count(home->shard, g->name, -1);
	coord_group_close_charges(g);
	rk_mem_put((char *)(uintptr_t)g->name.at);
	rk_mem_put((char *)(uintptr_t)g->protocol_type.at);
	rk_mem_put((char *)(uintptr_t)g->protocol.at);
	rk_mem_put(g);
}

struct coord_group_member *
coord_group_member(const struct coord_group *g, struct rk_str id)
{
	for (struct rk_node *n = rk_map_first(&g->member_ids, coord_group_hash(id)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_group_member, by_id)->id, id))
			return rk_of(n, struct coord_group_member, by_id);
	return NULL;
}

struct coord_group_member *
coord_group_static(const struct coord_group *g, struct rk_str instance)
{
	for (struct rk_node *n = rk_map_first(&g->instance_ids, coord_group_hash(instance)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_group_member, by_instance)->instance, instance))
			return rk_of(n, struct coord_group_member, by_instance);
	return NULL;
}

int32_t
coord_group_size(const struct coord_group *g)
{
	rk_assert(g->count >= 0 && g->pendings >= 0);
	return g->count + g->pendings + (g->consumers == NULL ? 0 : g->consumers->count)
	    + (g->streams == NULL ? 0 : g->streams->count) + (g->sharers == NULL ? 0 : g->sharers->count);
}

bool
coord_group_has_epochs(int32_t *epoch, int32_t *target_epoch, int32_t members, struct rk_str *why)
{
	if (*epoch == INT32_MAX && members == 0)
		*epoch = *target_epoch = 1;
	if (*epoch == INT32_MAX && why != NULL)
		*why = rk_lit("The group epoch is at its maximum. It restarts when the members' sessions have expired. Retry.");
	return *epoch < INT32_MAX;
}

const char *
coord_group_state_name(const struct coord_group *g)
{
	return coord_ways(g)->state(g);
}

void
coord_group_state_set(struct coord_group *g, enum coord_group_state s)
{
	rk_assert(g->home != NULL && s <= COORD_GROUP_STABLE);
	g->state = s;
	g->state_ms = rk_now(g->home->all->env);
	g->state_date_ms = 0;
}

int64_t
coord_group_state_since(const struct coord_group *g)
{
	return rk_confirmed_instant(g->home->all->env, g->state_ms, g->state_date_ms, g->home->loaded_ms);
}

void
coord_group_written(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		*a->code = rk_err_wire(err);
	coord_group_answer(a);
}

void
coord_group_answer(struct coord_group_asker *a)
{
	rk_assert(a->done != NULL);
	a->member = NULL;
	a->done(a);
}

/* --- records */
static struct rk_str
key_of(struct rk_str name, struct rk_arena *a)
{
	struct kp_group_metadata_key k = { name };

	return coord_bytes(GROUP_METADATA, &kp_group_metadata_key_d, 0, &k, a);
}

struct rk_str
coord_group_metadata(const struct coord_group *g, const struct coord_group_member *m)
{
	for (int32_t i = 0; i < m->protocols; i++)
		if (rk_str_eq(m->protocol[i].name, g->protocol))
			return m->protocol[i].metadata;
	return rk_lit("");
}

struct kp_pair
coord_group_record(const struct coord_group *g, struct rk_arena *a)
{
	struct kp_group_metadata_value v;
	int32_t n = 0;

	kp_defaults(&kp_group_metadata_value_d, &v);
	v.protocol_type = g->protocol_type.len < 0 ? rk_lit("") : g->protocol_type;
	v.generation = g->generation;
	v.protocol = g->protocol;
	v.leader = g->leader == NULL ? RK_STR_NULL : g->leader->id;
	v.current_state_timestamp = rk_date_of(g->home->all->env,
	    coord_group_state_since(g) + rk_clock_behind_ms(g->home->all->env));
	v.members.at = rk_arena_get(a, (size_t)g->count + 1, sizeof *v.members.at);
	if (v.members.at == NULL)
		return (struct kp_pair){ RK_STR_NULL, RK_STR_NULL };
	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		v.members.at[n++] = (struct kp_group_metadata_value_members){ m->id, m->instance, m->client_id, m->client_host,
			m->rebalance_ms, m->session_ms, coord_group_metadata(g, m), m->assignment };
	}
	rk_assert(n == g->count);
	v.members.len = n;
	return coord_group_record_of(g->name, &v, a);
}

struct kp_pair
coord_group_record_of(struct rk_str name, const struct kp_group_metadata_value *v, struct rk_arena *a)
{
	return (struct kp_pair){ key_of(name, a),
		coord_bytes(VALUE_VERSION, &kp_group_metadata_value_d, VALUE_VERSION, v, a) };
}

struct kp_pair
coord_group_tombstone(const struct coord_group *g, struct rk_arena *a)
{
	return (struct kp_pair){ key_of(g->name, a), RK_STR_NULL };
}

struct kp_pair
coord_group_pair(int16_t type, const struct coord_group *g, struct rk_str second, const struct kp_desc *d,
    const void *v, struct rk_arena *a)
{
	struct kp_consumer_group_member_metadata_key two = { g->name, second };

	rk_assert(type > GROUP_METADATA);
	rk_assert(v == NULL || d != NULL);
	return (struct kp_pair){ second.len >= 0 ? coord_bytes(type, &kp_consumer_group_member_metadata_key_d, 0, &two, a)
		: coord_bytes(type, &kp_consumer_group_metadata_key_d, 0, &two, a),
		v == NULL ? RK_STR_NULL : coord_bytes(0, d, 0, v, a) };
}

bool
coord_group_value(struct coord_groups *home, const struct kp_desc *d, struct rk_str value, struct rk_arena *a, void *v)
{
	if (value.len >= 2 && rk_get16(value.at) == 0
	    && kp_read(d, 0, value.at + 2, (size_t)value.len - 2, a, v, NULL) == RK_OK)
		return true;
	coord_shard_unread(home->shard);
	return false;
}

void
coord_group_put(struct kp_pair **record, int32_t *count, uint32_t *room, struct kp_pair r, struct rk_arena *a)
{
	rk_assert(*count >= 0 && (uint32_t)*count <= *room);
	if ((uint32_t)*count == *room) {
		uint32_t twice = *room == 0 ? 16 : *room * 2;
		struct kp_pair *more = rk_arena_get(a, twice, sizeof *more);
		if (more == NULL)
			return;
		if (*count > 0)
			memcpy(more, *record, (size_t)*count * sizeof *more);
		*record = more;
		*room = twice;
	}
	(*record)[(*count)++] = r;
}

enum rk_err
coord_group_write_in(struct coord_groups *home, const struct kp_pair *r, int32_t count,
    const struct coord_group_txn *txn, struct coord_write *w)
{
	rk_assert(!home->own);
	for (int32_t i = 0; i < count; i++)
		if (r[i].key.len < 0) /* the arena was over */
			return RK_UNKNOWN_SERVER_ERROR;
	home->own = true;
	enum rk_err err = coord_shard_write(home->shard, r, count, txn == NULL ? -1 : txn->producer_id,
	    txn == NULL ? -1 : txn->producer_epoch, w);
	home->own = false;
	return err;
}

enum rk_err
coord_group_write(struct coord_groups *home, const struct kp_pair *r, int32_t count, struct coord_write *w)
{
	return coord_group_write_in(home, r, count, NULL, w);
}

/* --- applying */
static void
apply_group(struct coord_groups *home, struct rk_str key, struct rk_str value, struct rk_arena *a)
{
	struct kp_group_metadata_key k;
	struct kp_group_metadata_value v;
	int16_t version;

	if (kp_read(&kp_group_metadata_key_d, 0, key.at + 2, (size_t)key.len - 2, a, &k, NULL) != RK_OK)
		return;
	struct coord_group *g = coord_group_get(home, k.group);
	home->last = g;
	if (home->own)
		return;
	if (value.len < 0) {
		if (g != NULL)
			coord_group_end_classic(g);
		if (g != NULL && g->kind == COORD_GROUP_CLASSIC)
			g->kind = COORD_GROUP_SIMPLE;
		/* One with the side of another kind is about to become one of those, or is one. */
		if (g != NULL && g->consumers == NULL && g->streams == NULL && g->sharers == NULL && g->offsets.count == 0
		    && g->undecided.count == 0)
			coord_group_drop(g);
		return;
	}
	version = value.len < 2 ? -1 : (int16_t)rk_get16(value.at);
	if (version < 0 || version > 4
	    || kp_read(&kp_group_metadata_value_d, version, value.at + 2, (size_t)value.len - 2, a, &v, NULL) != RK_OK) {
		coord_shard_unread(home->shard);
		return;
	}
	if (g == NULL)
		g = coord_group_make(home, k.group, COORD_GROUP_CLASSIC);
	coord_consumers_free(g);
	coord_streams_free(g);
	coord_sharers_free(g);
	coord_group_take_members(g, &v);
}

static void
apply(void *state, const struct coord_entry *e)
{
	struct coord_groups *home = state;
	int16_t type = e->key.len < 2 ? -1 : (int16_t)rk_get16(e->key.at);
	struct rk_arena a;

	if (type == 0 || type == 1) {
		coord_offset_apply(home, e);
	} else if (coord_consumer_apply(home, type, e) || coord_streams_apply(home, type, e)
	    || coord_sharers_apply(home, type, e)) {
		return;
	} else if (type == GROUP_METADATA) {
		rk_arena_init(&a, RECORD_MAX);
		apply_group(home, e->key, e->value, &a);
		rk_arena_free(&a);
	} /* others are of kinds of groups that this node does not know: they stay in the log */
}

static void
marker(void *state, int64_t producer, int16_t epoch, bool commit, int64_t offset)
{
	(void)epoch;
	(void)offset;
	coord_offset_decide(state, producer, commit);
}

/* --- the shard */
static void
fire_expiry(struct rk_timer *t, int64_t now_ms)
{
	struct coord_groups *home = rk_of(t, struct coord_groups, expiry);

	coord_offsets_expire(home);
	rk_timer_set(home->all->timers, t, rk_after(now_ms, home->all->conf->offsets_retention_check_interval_ms));
}

/* False: some of its state could not be deleted. */
static bool
forget_gone(struct coord_group *g)
{
	bool all = g->sharers == NULL || coord_sharers_forget_gone(g);

	g->home->all->sweep_effort++;
	if (g->offsets.count + g->undecided.count == 0)
		return all;
	all &= coord_offsets_forget_gone(g);
	if (coord_group_nothing(g))
		coord_group_drop(g);
	return all;
}

/* A map only grows, and then its nodes stay or move to higher slots. So a walk by slots misses no group. */
static void
fire_gone(struct rk_timer *t, int64_t now_ms)
{
	struct coord_groups *home = rk_of(t, struct coord_groups, gone);

	for (; home->gone_slot < home->by_name.cap; home->gone_slot++) {
		if (!coord_may_sweep(home->all, now_ms)) {
			rk_timer_set(home->all->timers, t, now_ms + 1);
			return;
		}
		for (struct rk_node *n = home->by_name.slot[home->gone_slot], *after; n != NULL; n = after) {
			after = n->next;
			home->gone_again |= !forget_gone(rk_of(n, struct coord_group, node));
		}
	}
	if (home->gone_again)
		rk_timer_set(home->all->timers, t, now_ms + AGAIN_MS);
	home->gone_slot = 0;
	home->gone_again = false;
}

static void
topic_gone(void *state)
{
	struct coord_groups *home = state;

	rk_assert(home->all != NULL);
	if (home->gone_slot > 0)
		home->gone_again = true;
	else
		rk_timer_set(home->all->timers, &home->gone, rk_now(home->all->env));
}

static void *
make(struct coord_shard *s)
{
	struct coord_groups *home = rk_new(struct coord_groups);

	home->shard = s;
	home->core = coord_shard_core(s);
	home->all = coord_shard_all(s);
	home->loaded_ms = rk_now(home->all->env);
	rk_list_init(&home->assigning);
	home->expiry = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire_expiry, .work = RK_WORK_NODE };
	home->gone = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire_gone, .work = RK_WORK_NODE };
	rk_assert(home->core != NULL && home->all != NULL);
	return home;
}

struct coord_group *
coord_group_next(const struct coord_groups *home, const struct coord_group *g)
{
	struct rk_node *n = home->by_name.count == 0 ? NULL : rk_map_walk(&home->by_name, g == NULL ? NULL : &g->node);

	return n == NULL ? NULL : rk_of(n, struct coord_group, node);
}

/* Offsets that still have no topic ID. If their topic is missing now, it was deleted: they get a reserved ID, so that a
 * new topic of that name does not inherit them before the sweep. */
static void
bind_offsets(const struct coord_groups *home, const struct rk_map *map)
{
	for (struct rk_node *n = NULL; map->count > 0 && (n = rk_map_walk(map, n)) != NULL;) {
		struct coord_offset *o = rk_of(n, struct coord_offset, node);
		if (!rk_uuid_zero(o->topic_id))
			continue;
		const struct core_topic *t = core_topic_named(home->core, o->topic);
		o->topic_id = t != NULL ? t->id : (struct rk_uuid){ .id[15] = 1 };
	}
}

static void
loaded(void *state)
{
	struct coord_groups *home = state;

	rk_assert(!home->own);
	for (struct coord_group *g = coord_group_next(home, NULL); g != NULL; g = coord_group_next(home, g)) {
		coord_group_start_sessions(g), coord_consumers_start(g), coord_streams_start(g), coord_sharers_start(g);
		if (g->count > 0 && g->leader == NULL) /* its members were joining again when it became a classic one */
			coord_group_prepare(g);
		bind_offsets(home, &g->offsets);
		bind_offsets(home, &g->undecided);
		g->active_ms = rk_now(home->all->env);
		if (coord_group_size(g) > 0)
			rk_charge_loaded(&g->charge);
	}
	topic_gone(home); /* some may have been deleted while nobody was here to hear of it */
	rk_timer_set(home->all->timers, &home->expiry,
	    rk_after(rk_now(home->all->env), home->all->conf->offsets_retention_check_interval_ms));
}

static void
end(void *state, enum rk_err err)
{
	struct coord_groups *home = state;
	struct coord_group *after;

	rk_timer_stop(home->all->timers, &home->expiry);
	rk_timer_stop(home->all->timers, &home->gone);
	coord_group_forget_assigning(home);
	for (struct coord_group *g = coord_group_next(home, NULL); g != NULL; g = after) {
		after = coord_group_next(home, g);
		coord_group_end(g, err);
		coord_sharers_end(g, err);
		coord_group_drop(g);
	}
	rk_map_free(&home->by_name);
	rk_assert(home->txns.count == 0);
	rk_map_free(&home->txns);
	rk_mem_put(home);
}

static void
recount(const void *state, struct rk_usage *u)
{
	for (const struct coord_group *g = NULL; (g = coord_group_next(state, g)) != NULL;) {
		int64_t bytes = coord_classic_bytes(g) + coord_consumers_bytes(g) + coord_streams_bytes(g) + coord_sharers_bytes(g);
		rk_assert(g->charge.bytes == bytes);
		rk_assert(g->offsets_charge.bytes == coord_offsets_bytes(g));
		u->bytes[RK_STATE_GROUPS] += rk_charge_counted(&g->charge);
		u->bytes[RK_STATE_OFFSETS] += g->offsets_charge.bytes;
	}
}

static void
check(const void *state, bool dear)
{
	const struct coord_groups *home = state;
	uint64_t offsets = 0;

	rk_assert(!home->own);
	if (home->last != NULL)
		coord_ways(home->last)->check(home->last, dear);
	for (struct coord_group *g = dear ? coord_group_next(home, NULL) : NULL; g != NULL; g = coord_group_next(home, g)) {
		coord_ways(g)->check(g, true);
		offsets += g->offsets.count;
	}
	rk_assert(!dear || offsets == home->offsets);
	if (dear)
		recount(home, &(struct rk_usage){ { 0 }, { 0 } });
}

static bool
has_name(void *state, struct rk_str name)
{
	return coord_group_get(state, name) != NULL;
}

static void
count_names(void *state)
{
	const struct coord_groups *home = state;

	for (struct rk_node *n = rk_map_walk(&home->by_name, NULL); n != NULL; n = rk_map_walk(&home->by_name, n))
		coord_shard_count(home->shard, rk_of(n, struct coord_group, node)->name, 1);
}

const struct coord_kind *
coord_group_kind(void)
{
	static const struct coord_kind kind = { .topic = "__consumer_offsets", .make = make, .apply = apply,
		.marker = marker, .loaded = loaded, .topic_gone = topic_gone, .check = check, .end = end,
		.recount = recount, .has_name = has_name, .count_names = count_names };

	return &kind;
}

struct coord_group *
coord_group_walk(struct coord_shard *s, struct coord_group *g)
{
	return coord_group_next(coord_shard_state(s), g);
}
