/* group_streams_log.c - the state of a streams group, and the records that make it.
 *
 * Records may come in any order, for compaction leaves the last of each key: a member's tasks before the member, and
 * before the topology. */
#include "base/mem.h"
#include "src/coord/streams/group_streams.h"

enum { ARENA_MAX = 256 << 20 };

struct coord_hold {
	struct rk_node node;
	const struct coord_part *task; /* in the member's sets */
	const struct coord_streamer *member;
	enum coord_role role;
};

struct number {
	struct rk_node node;
	uint32_t number;
};

static uint64_t
hash_of(struct rk_str s)
{
	return rk_hash(s.at, (size_t)rk_max(s.len, 0), 31);
}

static uint64_t
task_hash(const struct coord_part *p)
{
	return rk_hash(&p->index, sizeof p->index, coord_task_number(p));
}

/* --- finding */
static struct coord_streamer *
any_member(const struct coord_streams *k, struct rk_str id)
{
	rk_assert(k->by_id.count == (uint32_t)k->count);
	for (struct rk_node *n = rk_map_first(&k->by_id, hash_of(id)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_streamer, by_id)->id, id))
			return rk_of(n, struct coord_streamer, by_id);
	return NULL;
}

struct coord_streamer *
coord_streamer_get(const struct coord_streams *k, struct rk_str id)
{
	struct coord_streamer *m = any_member(k, id);

	rk_assert(m == NULL || m->group == k->group);
	return m != NULL && m->said.len >= 0 ? m : NULL;
}

struct coord_streamer *
coord_streamer_static(const struct coord_streams *k, struct rk_str instance)
{
	if (instance.len < 0)
		return NULL;
	rk_list_each(&k->members, l)
		if (rk_str_eq(rk_of(l, struct coord_streamer, link)->instance, instance)) {
			rk_assert(rk_of(l, struct coord_streamer, link)->said.len >= 0);
			return rk_of(l, struct coord_streamer, link);
		}
	return NULL;
}

/* A value that was read once; the defaults when the arena is over. */
static void
read_again(const struct kp_desc *d, struct rk_str value, struct rk_arena *a, void *v)
{
	enum rk_err err = value.len < 0 ? RK_NO_MEMORY : kp_read(d, 0, value.at + 2, (size_t)value.len - 2, a, v, NULL);

	rk_assert(value.len < 0 || value.len > 2);
	rk_assert(err == RK_OK || err == RK_NO_MEMORY);
	if (err != RK_OK)
		kp_defaults(d, v);
}

void
coord_streamer_said(const struct coord_streamer *m, struct rk_arena *a, coord_streamer_says *s)
{
	rk_assert(m == NULL || m->said.len >= 0);
	read_again(&kp_streams_group_member_metadata_value_d, m == NULL ? RK_STR_NULL : m->said, a, s);
	if (m == NULL)
		*s = (coord_streamer_says){ .instance_id = RK_STR_NULL, .rack_id = RK_STR_NULL, .client_id = rk_lit(""),
			.client_host = rk_lit(""), .rebalance_timeout_ms = -1, .topology_epoch = -1, .process_id = rk_lit("") };
}

void
coord_streams_stand(const struct coord_streams *k, struct rk_arena *a, coord_streams_epochs *e)
{
	read_again(&kp_streams_group_metadata_value_d, k->epochs, a, e);
	e->epoch = k->epoch;
}

bool
coord_streams_held(const struct coord_streams *k, const struct coord_part *p, enum coord_role role,
    struct rk_str process)
{
	rk_assert(role < COORD_ROLES);
	for (struct rk_node *n = rk_map_first(&k->holds, task_hash(p)); n != NULL; n = rk_map_next(n)) {
		const struct coord_hold *h = rk_of(n, struct coord_hold, node);
		rk_assert(h->member->group == k->group);
		if (h->role == role && h->task->index == p->index && rk_uuid_eq(h->task->topic, p->topic)
		    && (process.len < 0 || rk_str_eq(h->member->process, process)))
			return true;
	}
	return false;
}

/* --- memory */
static int64_t
number_bytes(struct rk_str id)
{
	return rk_heap_bytes((int64_t)sizeof(struct number) + id.len) + 2 * (int64_t)sizeof id + RK_SLOT_BYTES;
}

int64_t
coord_topology_bytes(const struct coord_topology *t)
{
	return t == NULL ? 0 : rk_heap_bytes(sizeof *t) + (int64_t)t->arena.used;
}

int64_t
coord_streamer_bytes(struct rk_str id, int32_t record_bytes)
{
	return rk_heap_bytes(sizeof(struct coord_streamer)) + 2 * RK_SLOT_BYTES + rk_heap_bytes(id.len + 1)
	    + rk_heap_bytes(record_bytes + 1);
}

static int64_t
member_bytes(const struct coord_streamer *m)
{
	return coord_streamer_bytes(m->id, m->said.len) + rk_max(coord_tasks_count(&m->target), m->holds) * COORD_TASK_BYTES
	    + (m->offsets.count + m->ends.count) * (int64_t)sizeof *m->offsets.at;
}

static int64_t
own_bytes(const struct coord_streams *k)
{
	return rk_heap_bytes(sizeof *k) + rk_map_bytes(&k->by_id) + rk_map_bytes(&k->holds) + coord_topology_bytes(k->topology)
	    + rk_str_bytes(k->epochs) + rk_str_bytes(k->ender) + rk_str_bytes(k->drawing);
}

void
coord_streams_resized(struct coord_streams *k, struct coord_streamer *m)
{
	if (m != NULL)
		coord_group_resize(k->group, &m->bytes, member_bytes(m));
	coord_group_resize(k->group, &k->bytes, own_bytes(k));
}

int64_t
coord_streams_bytes(const struct coord_group *g)
{
	const struct coord_streams *k = g->streams;

	if (k == NULL)
		return 0;
	int64_t bytes = own_bytes(k);
	rk_list_each(&k->members, l)
		bytes += member_bytes(rk_of(l, struct coord_streamer, link));
	for (uint32_t i = 0; i < k->subs; i++)
		bytes += number_bytes(k->sub[i]);
	return bytes;
}

/* --- subtopologies and their numbers */
uint32_t
coord_streams_number(struct coord_streams *k, struct rk_str id, bool give)
{
	rk_assert(id.len >= 0);
	rk_assert(k->numbers.count == k->subs);
	for (struct rk_node *n = rk_map_first(&k->numbers, hash_of(id)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(k->sub[rk_of(n, struct number, node)->number], id))
			return rk_of(n, struct number, node)->number;
	if (!give)
		return COORD_NO_SUB;
	struct number *x = rk_mem_get(sizeof *x + (size_t)id.len);
	void *subs = k->sub;
	if (id.len > 0)
		memcpy(x + 1, id.at, (size_t)id.len);
	*(struct rk_str *)rk_mem_room(&subs, k->subs, &k->room, sizeof *k->sub) = (struct rk_str){ (char *)(x + 1), id.len };
	k->sub = subs;
	x->number = k->subs++;
	rk_charge_add(&k->group->charge, number_bytes(id), 0);
	rk_map_add(&k->numbers, &x->node, hash_of(id));
	return x->number;
}

static int
by_id(const void *a, const void *b)
{
	return rk_utf16_cmp(((const struct coord_run *)a)->id, ((const struct coord_run *)b)->id);
}

int32_t
coord_streams_runs(const struct coord_streams *k, struct coord_parts p, struct rk_arena *a, struct coord_run **run)
{
	int32_t *index = rk_arena_get(a, 2 * (size_t)p.count + 1, sizeof *index), n = 0, to;

	*run = rk_arena_get(a, (size_t)coord_parts_topics(p) + 1, sizeof **run);
	if (a->over)
		return 0;
	for (int32_t i = 0; i < p.count; i++) {
		index[i] = p.at[i].index;
		index[p.count + i] = p.at[i].epoch;
	}
	for (int32_t i = 0; i < p.count; i = to) {
		rk_assert(coord_task_number(&p.at[i]) < k->subs);
		to = coord_parts_run(p, i);
		(*run)[n++] = (struct coord_run){ rk_arena_str(a, k->sub[coord_task_number(&p.at[i])]), index + i,
			index + p.count + i, to - i };
	}
	rk_assert(n <= p.count);
	qsort(*run, (size_t)n, sizeof **run, by_id);
	return a->over ? 0 : n;
}

/* --- members */
static void
set_tasks(struct coord_tasks *t, const struct coord_tasks *to)
{
	rk_assert(t != to);
	for (int r = 0; r < COORD_ROLES; r++)
		coord_parts_keep(&t->role[r], to->role[r]);
}

static void
hold(struct coord_streamer *m, const struct coord_tasks *t)
{
	rk_assert(m->group->streams != NULL);
	rk_assert(m->hold != NULL || coord_tasks_count(t) == 0);
	for (enum coord_role r = 0; r < COORD_ROLES; r++)
		for (int32_t i = 0; i < t->role[r].count; i++) {
			struct coord_hold *h = &m->hold[m->holds++];
			*h = (struct coord_hold){ .task = &t->role[r].at[i], .member = m, .role = r };
			rk_map_add(&m->group->streams->holds, &h->node, task_hash(h->task));
		}
}

static void
set_at(struct coord_streamer *m, const struct coord_tasks_at *at)
{
	int32_t n = coord_tasks_count(&at->has) + coord_tasks_count(&at->leaves);

	rk_assert(m->holds == coord_tasks_count(&m->at.has) + coord_tasks_count(&m->at.leaves));
	while (m->holds > 0)
		rk_map_del(&m->group->streams->holds, &m->hold[--m->holds].node);
	rk_mem_put(m->hold);
	m->hold = n == 0 ? NULL : rk_mem_get((size_t)n * sizeof *m->hold);
	m->at.epoch = at->epoch;
	m->at.previous = at->previous;
	m->at.state = at->state;
	set_tasks(&m->at.has, &at->has);
	set_tasks(&m->at.leaves, &at->leaves);
	hold(m, &m->at.has);
	hold(m, &m->at.leaves);
	rk_assert(m->holds == n);
}

static struct coord_streamer *
member_of(struct coord_streams *k, struct rk_str id)
{
	struct coord_streamer *m = any_member(k, id);

	rk_assert(id.len >= 0);
	if (m != NULL)
		return m;
	m = rk_new(struct coord_streamer);
	*m = (struct coord_streamer){ .group = k->group, .said = RK_STR_NULL, .instance = RK_STR_NULL, .process = rk_lit(""),
		.at.state = COORD_TASKS_STABLE, .session.at_ms = INT64_MAX, .slow.at_ms = INT64_MAX };
	coord_group_set(&m->id, id);
	rk_list_add(&k->members, &m->link);
	rk_map_add(&k->by_id, &m->by_id, hash_of(id));
	k->count++;
	rk_assert(any_member(k, id) == m);
	return m;
}

static void
drop_member(struct coord_streamer *m)
{
	struct coord_streams *k = m->group->streams;
	static const struct coord_tasks_at nowhere;

	rk_assert(k->count > 0);
	rk_timer_stop(coord_group_timers(m->group), &m->session);
	rk_timer_stop(coord_group_timers(m->group), &m->slow);
	set_at(m, &nowhere);
	set_tasks(&m->target, &nowhere.has);
	rk_map_del(&k->by_id, &m->by_id);
	rk_list_del(&m->link);
	coord_group_set(&m->id, RK_STR_NULL);
	coord_group_set(&m->said, RK_STR_NULL);
	rk_mem_put(m->offsets.at);
	rk_mem_put(m->ends.at);
	coord_group_resize(m->group, &m->bytes, 0);
	rk_mem_put(m);
	if (--k->count == 0)
		coord_group_set(&k->ender, RK_STR_NULL);
	rk_assert(k->count > 0 || k->holds.count == 0);
}

/* --- groups */
struct coord_streams *
coord_streams_of(struct coord_group *g)
{
	if (g->streams != NULL)
		return g->streams;
	rk_assert(g->consumers == NULL);
	rk_assert(g->kind != COORD_GROUP_STREAMS);
	g->streams = rk_new(struct coord_streams);
	/* As Kafka begins: nothing is known, and assigned. */
	*g->streams = (struct coord_streams){ .group = g, .epochs = RK_STR_NULL, .epoch = 1, .validated = -1,
		.target_epoch = 1, .target_ms = RK_LONG_AGO, .delay.at_ms = INT64_MAX, .ender = RK_STR_NULL, .drawing = RK_STR_NULL };
	rk_list_init(&g->streams->members);
	coord_streams_resized(g->streams, NULL);
	return g->streams;
}

void
coord_streams_free(struct coord_group *g)
{
	struct coord_streams *k = g->streams;

	if (k == NULL)
		return;
	rk_assert(k->group == g);
	while (!rk_list_empty(&k->members))
		drop_member(rk_of(k->members.next, struct coord_streamer, link));
	rk_assert(k->count == 0 && k->ender.len < 0);
	for (uint32_t i = 0; i < k->subs; i++) {
		rk_charge_add(&g->charge, -number_bytes(k->sub[i]), 0);
		rk_mem_put((struct number *)(uintptr_t)k->sub[i].at - 1);
	}
	coord_group_resize(g, &k->bytes, 0);
	rk_mem_put(k->sub);
	rk_timer_stop(coord_group_timers(g), &k->delay);
	rk_map_free(&k->numbers);
	rk_map_free(&k->by_id);
	rk_map_free(&k->holds);
	coord_topology_free(k->topology);
	coord_group_set(&k->epochs, RK_STR_NULL);
	coord_group_set(&k->drawing, RK_STR_NULL);
	g->streams = NULL;
	if (g->kind == COORD_GROUP_STREAMS)
		g->kind = COORD_GROUP_SIMPLE;
	rk_mem_put(k);
}

bool
coord_streams_overlap(const struct coord_streams *k)
{
	for (struct rk_node *n = NULL; (n = rk_map_walk(&k->holds, n)) != NULL;)
		if (rk_of(n, struct coord_hold, node)->role == COORD_ACTIVE)
			for (struct rk_node *other = rk_map_next(n); other != NULL; other = rk_map_next(other))
				if (rk_of(other, struct coord_hold, node)->role == COORD_ACTIVE)
					return true;
	return false;
}

void
coord_streams_check(const struct coord_group *g, bool dear)
{
	const struct coord_streams *k = g->streams;
	uint64_t holds = 0;
	int32_t members = 0;

	rk_assert(k != NULL && k->group == g && g->consumers == NULL);
	rk_assert(g->count == 0 && g->pendings == 0 && g->leader == NULL && g->state == COORD_GROUP_EMPTY);
	rk_assert(k->count > 0 || k->ender.len < 0);
	if (!dear)
		return;
	rk_list_each(&k->members, l) {
		const struct coord_streamer *m = rk_of(l, struct coord_streamer, link);
		rk_assert(m->group == g && any_member(k, m->id) == m);
		for (int32_t i = 0; i < m->holds; i++) {
			const struct coord_hold *h = &m->hold[i];
			rk_assert(h->member == m && coord_task_number(h->task) < k->subs);
		}
		holds += (uint64_t)m->holds;
		members++;
	}
	rk_assert(members == k->count && holds == k->holds.count);
	rk_assert(k->loaded_overlap || !coord_streams_overlap(k));
}

/* --- applying. The group of a record with a value: it is made when there is none. */
static struct coord_streams *
taken(struct coord_groups *home, struct rk_str name)
{
	struct coord_group *g = coord_group_clear_for(home, name, COORD_GROUP_STREAMS);

	coord_streams_of(g);
	g->kind = COORD_GROUP_STREAMS;
	rk_assert(g->streams != NULL && g->count == 0);
	return g->streams;
}

static void
apply_epochs(struct coord_streams *k, struct rk_str id, struct rk_str value, struct rk_arena *a)
{
	coord_streams_epochs v;

	rk_assert(value.len >= 0);
	rk_assert(id.len < 0);
	if (!coord_group_value(k->group->home, &kp_streams_group_metadata_value_d, value, a, &v))
		return;
	coord_group_set(&k->epochs, value);
	k->epoch = rk_max(v.epoch, 0);
	k->validated = v.validated_topology_epoch;
}

static void
apply_member(struct coord_streams *k, struct rk_str id, struct rk_str value, struct rk_arena *a)
{
	coord_streamer_says v;

	rk_assert(id.len >= 0 && value.len >= 0);
	rk_assert(k->group->kind == COORD_GROUP_STREAMS);
	if (!coord_group_value(k->group->home, &kp_streams_group_member_metadata_value_d, value, a, &v))
		return;
	struct coord_streamer *m = member_of(k, id);
	coord_group_set(&m->said, value);
	coord_streamer_said(m, a, &v);
	if (a->over)
		coord_shard_unread(k->group->home->shard);
	m->instance = v.instance_id;
	m->process = v.process_id;
	m->rebalance_ms = v.rebalance_timeout_ms;
	m->endpoint = v.user_endpoint != NULL;
}

static void
apply_target_epoch(struct coord_streams *k, struct rk_str id, struct rk_str value, struct rk_arena *a)
{
	struct kp_streams_group_target_assignment_metadata_value v;

	rk_assert(value.len >= 0);
	rk_assert(id.len < 0);
	if (!coord_group_value(k->group->home, &kp_streams_group_target_assignment_metadata_value_d, value, a, &v))
		return;
	k->target_epoch = rk_max(v.assignment_epoch, 0);
	k->target_ms = rk_instant_of(k->group->home->all->env, v.assignment_timestamp);
}

static void
apply_target(struct coord_streams *k, struct rk_str id, struct rk_str value, struct rk_arena *a)
{
	struct kp_streams_group_target_assignment_member_value v;
	struct coord_tasks t;

	rk_assert(id.len >= 0 && value.len >= 0);
	rk_assert(k->group->kind == COORD_GROUP_STREAMS);
	if (!coord_group_value(k->group->home, &kp_streams_group_target_assignment_member_value_d, value, a, &v))
		return;
	COORD_TASKS_TAKE(t, k, v, true, a);
	if (a->over)
		coord_shard_unread(k->group->home->shard);
	set_tasks(&member_of(k, id)->target, &t);
	member_of(k, id)->targeted = true;
}

/* An older release of Kafka has not written since when a task is a member's. */
#define SINCE(list)                                                                                                  \
	((list).at[i_].assignment_epochs.len == (list).at[i_].partitions.len ? (list).at[i_].assignment_epochs.at[p_]    \
									     : v.member_epoch)

static void
apply_at(struct coord_streams *k, struct rk_str id, struct rk_str value, struct rk_arena *a)
{
	struct kp_streams_group_current_member_assignment_value v;

	rk_assert(id.len >= 0 && value.len >= 0);
	rk_assert(k->group->kind == COORD_GROUP_STREAMS);
	if (!coord_group_value(k->group->home, &kp_streams_group_current_member_assignment_value_d, value, a, &v))
		return;
	struct coord_tasks_at at = { .epoch = rk_max(v.member_epoch, COORD_STREAMER_AWAY),
		.previous = v.previous_member_epoch, .state = v.state };
	COORD_RUNS_TAKE(at.has.role[COORD_ACTIVE], k, v.active_tasks, true, a, SINCE(v.active_tasks));
	COORD_RUNS_TAKE(at.has.role[COORD_STANDBY], k, v.standby_tasks, true, a, 0);
	COORD_RUNS_TAKE(at.has.role[COORD_WARMUP], k, v.warmup_tasks, true, a, 0);
	COORD_RUNS_TAKE(at.leaves.role[COORD_ACTIVE], k, v.active_tasks_pending_revocation, true, a,
	    SINCE(v.active_tasks_pending_revocation));
	COORD_RUNS_TAKE(at.leaves.role[COORD_STANDBY], k, v.standby_tasks_pending_revocation, true, a, 0);
	COORD_RUNS_TAKE(at.leaves.role[COORD_WARMUP], k, v.warmup_tasks_pending_revocation, true, a, 0);
	if (a->over)
		coord_shard_unread(k->group->home->shard);
	set_at(member_of(k, id), &at);
}

static void
apply_topology(struct coord_streams *k, struct rk_str id, struct rk_str value, struct rk_arena *a)
{
	const char *why;
	struct coord_topology *t = value.len < 2 || rk_get16(value.at) != 0 ? NULL
	    : coord_topology_new((struct rk_str){ value.at + 2, value.len - 2 }, &why);

	rk_assert(id.len < 0 && !a->over);
	if (t == NULL) {
		coord_shard_unread(k->group->home->shard);
		return;
	}
	coord_topology_free(k->topology);
	k->topology = t;
	for (int32_t i = 0; i < t->subs; i++)
		coord_streams_number(k, t->sub[i].id, true);
	coord_group_set(&k->drawing, RK_STR_NULL);
	rk_assert(k->subs >= (uint32_t)t->subs);
}

/* With the group's own record goes what makes it a streams group; with a member's own, the member. */
static void
apply_tombstone(struct coord_group *g, int16_t type, struct rk_str id)
{
	static const struct coord_tasks_at nowhere = { .state = COORD_TASKS_STABLE };
	struct coord_streams *k = g->streams;
	struct coord_streamer *m = any_member(k, id);

	rk_assert(g->kind == COORD_GROUP_STREAMS);
	rk_assert(type >= COORD_STREAMS_EPOCHS && type <= COORD_STREAMS_TOPOLOGY);
	g->home->last = g;
	if (type == COORD_STREAMS_EPOCHS) {
		coord_streams_free(g);
		if (!g->home->own && coord_group_nothing(g))
			coord_group_drop(g);
	} else if (type == COORD_STREAMS_TOPOLOGY) {
		coord_topology_free(k->topology);
		k->topology = NULL;
	} else if (type == COORD_STREAMS_TARGET_EPOCH) {
		k->target_epoch = 1;
		k->target_ms = RK_LONG_AGO;
	} else if (m != NULL && type == COORD_STREAMS_MEMBER) {
		drop_member(m);
	} else if (m != NULL && type == COORD_STREAMS_TARGET) {
		set_tasks(&m->target, &nowhere.has);
		m->targeted = false;
	} else if (m != NULL) {
		set_at(m, &nowhere);
	}
}

bool
coord_streams_apply(struct coord_groups *home, int16_t type, const struct coord_entry *e)
{
	static const struct {
		void (*apply)(struct coord_streams *, struct rk_str id, struct rk_str value, struct rk_arena *);
		bool member;
	} row[] = {
		[COORD_STREAMS_EPOCHS] = { apply_epochs, false }, [COORD_STREAMS_MEMBER] = { apply_member, true },
		[COORD_STREAMS_TARGET_EPOCH] = { apply_target_epoch, false }, [COORD_STREAMS_TARGET] = { apply_target, true },
		[COORD_STREAMS_AT] = { apply_at, true }, [COORD_STREAMS_TOPOLOGY] = { apply_topology, false },
	};
	struct kp_streams_group_member_metadata_key key = { .member_id = RK_STR_NULL }; /* all keys begin with the group */
	struct coord_group *g;
	struct rk_arena a;

	if (type < 0 || (size_t)type >= rk_countof(row) || row[type].apply == NULL)
		return false;
	rk_assert(e->key.len >= 2);
	rk_arena_init(&a, ARENA_MAX);
	bool readable = kp_read(row[type].member ? &kp_streams_group_member_metadata_key_d : &kp_streams_group_metadata_key_d,
	    0, e->key.at + 2, (size_t)e->key.len - 2, &a, &key, NULL) == RK_OK;
	if (!readable)
		coord_shard_unread(home->shard);
	else if (e->value.len >= 0)
		row[type].apply(taken(home, key.group_id), key.member_id, e->value, &a);
	else if ((g = coord_group_get(home, key.group_id)) != NULL && g->kind == COORD_GROUP_STREAMS)
		apply_tombstone(g, type, key.member_id);
	if (readable && (g = coord_group_get(home, key.group_id)) != NULL && g->streams != NULL)
		coord_streams_resized(g->streams, any_member(g->streams, key.member_id));
	rk_arena_free(&a);
	return true;
}

/* --- records */
struct kp_pair
coord_streamer_target_record(const struct coord_group *g, struct rk_str id, const struct coord_tasks *t,
    struct rk_arena *a)
{
	struct kp_streams_group_target_assignment_member_value v;

	rk_assert(g->streams != NULL && id.len >= 0);
	COORD_TASKS_PUT(v, g->streams, *t, a);
	return coord_group_pair(COORD_STREAMS_TARGET, g, id, &kp_streams_group_target_assignment_member_value_d, &v, a);
}

#define WITH_EPOCHS(list)                                                                                            \
	((list).at[(list).len].assignment_epochs.at = run_->epoch, (list).at[(list).len].assignment_epochs.len = run_->count)

struct kp_pair
coord_streamer_at_record(const struct coord_group *g, struct rk_str id, const struct coord_tasks_at *at,
    struct rk_arena *a)
{
	struct kp_streams_group_current_member_assignment_value v = { .member_epoch = at->epoch,
		.previous_member_epoch = at->previous, .state = at->state };
	const struct coord_streams *k = g->streams;

	rk_assert(k != NULL && id.len >= 0);
	rk_assert(at->epoch >= COORD_STREAMER_AWAY);
	COORD_RUNS_PUT(v.active_tasks, k, at->has.role[COORD_ACTIVE], a, WITH_EPOCHS(v.active_tasks));
	COORD_RUNS_PUT(v.standby_tasks, k, at->has.role[COORD_STANDBY], a, (void)0);
	COORD_RUNS_PUT(v.warmup_tasks, k, at->has.role[COORD_WARMUP], a, (void)0);
	COORD_RUNS_PUT(v.active_tasks_pending_revocation, k, at->leaves.role[COORD_ACTIVE], a,
	    WITH_EPOCHS(v.active_tasks_pending_revocation));
	COORD_RUNS_PUT(v.standby_tasks_pending_revocation, k, at->leaves.role[COORD_STANDBY], a, (void)0);
	COORD_RUNS_PUT(v.warmup_tasks_pending_revocation, k, at->leaves.role[COORD_WARMUP], a, (void)0);
	return coord_group_pair(COORD_STREAMS_AT, g, id, &kp_streams_group_current_member_assignment_value_d, &v, a);
}

int
coord_streams_tombstones(const struct coord_group *g, struct kp_pair *r, struct rk_arena *a)
{
	static const int16_t type[] = { COORD_STREAMS_TARGET_EPOCH, COORD_STREAMS_EPOCHS, COORD_STREAMS_TOPOLOGY };

	rk_assert(g->kind == COORD_GROUP_STREAMS);
	rk_assert(g->streams->count == 0);
	for (size_t i = 0; i < rk_countof(type); i++)
		r[i] = coord_group_pair(type[i], g, RK_STR_NULL, NULL, NULL, a);
	return rk_countof(type);
}
