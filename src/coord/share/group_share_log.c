/* group_share_log.c - the state of a share group, and the records that make it.
 *
 * Records may come in any order, for compaction leaves the last of each key: a member's partitions before the member.
 * A group whose offsets were set before anybody joined has record 15 alone. */
#include "base/mem.h"
#include "src/coord/share/group_share.h"

enum { ARENA_MAX = 256 << 20 };

static const struct coord_parts none;

static uint64_t
hash_of(struct rk_str s)
{
	return rk_hash(s.at, (size_t)rk_max(s.len, 0), 37);
}

/* --- the topics that members name */
static int
by_name(const void *a, const void *b)
{
	return rk_utf16_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

int32_t
coord_share_names_sort(struct rk_str *name, int32_t count)
{
	int32_t n = 0;

	rk_assert(count >= 0);
	if (count > 1)
		qsort(name, (size_t)count, sizeof *name, by_name);
	for (int32_t i = 0; i < count; i++)
		if (n == 0 || by_name(&name[n - 1], &name[i]) != 0)
			name[n++] = name[i];
	rk_assert((n > 0) == (count > 0));
	return n;
}

bool
coord_sharer_names(const coord_sharer_says *s, struct rk_str topic)
{
	rk_assert(s->subscribed_topic_names.len >= 0);
	rk_assert(topic.len >= 0);
	return s->subscribed_topic_names.len > 0
	    && bsearch(&topic, s->subscribed_topic_names.at, (size_t)s->subscribed_topic_names.len, sizeof topic, by_name);
}

static int64_t
name_bytes(struct rk_str name)
{
	return rk_heap_bytes((int64_t)sizeof(struct coord_share_name) + name.len);
}

static struct rk_node *
find_name(const struct coord_sharers *k, struct rk_str name)
{
	struct rk_node *n = rk_map_first(&k->names, hash_of(name));

	while (n != NULL && !rk_str_eq(rk_of(n, struct coord_share_name, node)->name, name))
		n = rk_map_next(n);
	return n;
}

static void
use_name(struct coord_sharers *k, struct rk_str name, int32_t more)
{
	struct rk_node *n = find_name(k, name);

	rk_assert(n != NULL || more > 0);
	struct coord_share_name *x = n != NULL ? rk_of(n, struct coord_share_name, node)
	    : rk_mem_get(sizeof *x + (size_t)name.len);
	if (n == NULL) {
		x->name = (struct rk_str){ memcpy(x + 1, name.at, (size_t)name.len), name.len };
		rk_map_add(&k->names, &x->node, hash_of(name));
		rk_charge_add(&k->group->charge, name_bytes(name), 0);
	}
	x->uses += more;
	rk_assert(x->uses >= 0);
	if (x->uses > 0)
		return;
	rk_map_del(&k->names, &x->node);
	rk_charge_add(&k->group->charge, -name_bytes(name), 0);
	rk_mem_put(x);
}

/* --- memory */
static int64_t
said_bytes(struct rk_str id, const coord_sharer_says *s, int32_t record_bytes)
{
	return rk_heap_bytes(sizeof(struct coord_sharer)) + RK_SLOT_BYTES + rk_heap_bytes(id.len + 1)
	    + rk_heap_bytes(record_bytes + 1) + rk_heap_bytes(s->subscribed_topic_names.len * (int64_t)sizeof(struct rk_str));
}

static int64_t
member_bytes(const struct coord_sharer *m)
{
	return said_bytes(m->id, &m->says, m->said.len) + rk_max(m->target.count, m->has.count) * COORD_SHARED_BYTES;
}

static int64_t
own_bytes(const struct coord_sharers *k)
{
	return rk_heap_bytes(sizeof *k) + rk_map_bytes(&k->by_id) + rk_map_bytes(&k->names)
	    + coord_parts_bytes(k->states.coming.count) + coord_parts_bytes(k->states.ready.count)
	    + coord_parts_bytes(k->states.going.count);
}

/* m may be NULL. */
static void
resized(struct coord_sharers *k, struct coord_sharer *m)
{
	if (m != NULL)
		coord_group_resize(k->group, &m->bytes, member_bytes(m));
	coord_group_resize(k->group, &k->bytes, own_bytes(k));
}

int64_t
coord_sharers_bytes(const struct coord_group *g)
{
	const struct coord_sharers *k = g->sharers;

	if (k == NULL)
		return 0;
	int64_t bytes = own_bytes(k) + coord_share_jobs_bytes(k) + k->watch_bytes;
	rk_list_each(&k->members, l)
		bytes += member_bytes(rk_of(l, struct coord_sharer, link));
	for (const struct rk_node *n = NULL; (n = rk_map_walk(&k->names, n)) != NULL;)
		bytes += name_bytes(rk_of(n, struct coord_share_name, node)->name);
	return bytes;
}

int64_t
coord_sharer_growth(const struct coord_sharers *k, const struct coord_sharer *old, struct rk_str id,
    const coord_sharer_says *s, int32_t record_bytes)
{
	int64_t bytes = said_bytes(id, s, record_bytes) - (old == NULL ? 0 : said_bytes(old->id, &old->says, old->said.len));

	for (int32_t i = 0; i < s->subscribed_topic_names.len; i++)
		if (find_name(k, s->subscribed_topic_names.at[i]) == NULL)
			bytes += name_bytes(s->subscribed_topic_names.at[i]) + RK_SLOT_BYTES;
	return bytes;
}

struct coord_parts
coord_share_parts_there(struct core *c, struct coord_parts p, const coord_sharer_says *says, struct rk_arena *a)
{
	struct coord_parts out = coord_parts_make(p.count, a);

	rk_assert(p.count >= 0);
	for (int32_t i = 0, to; i < p.count; i = to) {
		const struct core_topic *t = core_topic_of(c, p.at[i].topic);
		to = coord_parts_run(p, i);
		if (t != NULL && (says == NULL || coord_sharer_names(says, t->name)))
			for (; i < to; i++)
				coord_parts_add(&out, t->id, p.at[i].index, 0);
	}
	rk_assert(out.count <= p.count);
	return out;
}

/* --- members */
static struct coord_sharer *
any_member(const struct coord_sharers *k, struct rk_str id)
{
	rk_assert(k->by_id.count == (uint32_t)k->count);
	for (struct rk_node *n = rk_map_first(&k->by_id, hash_of(id)); n != NULL; n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_sharer, by_id)->id, id))
			return rk_of(n, struct coord_sharer, by_id);
	return NULL;
}

struct coord_sharer *
coord_sharer_get(const struct coord_sharers *k, struct rk_str id)
{
	struct coord_sharer *m = any_member(k, id);

	rk_assert(id.len >= 0);
	rk_assert(m == NULL || m->group == k->group);
	return m != NULL && m->said.len >= 0 ? m : NULL;
}

static void
unsay(struct coord_sharer *m)
{
	rk_assert(m->group->sharers != NULL);
	rk_assert(m->said.len >= 0 || m->says.subscribed_topic_names.len == 0);
	for (int32_t i = 0; i < m->says.subscribed_topic_names.len; i++)
		use_name(m->group->sharers, m->says.subscribed_topic_names.at[i], -1);
	rk_mem_put(m->says.subscribed_topic_names.at);
	m->says = (coord_sharer_says){ .rack_id = RK_STR_NULL, .client_id = rk_lit(""), .client_host = rk_lit("") };
	coord_group_set(&m->said, RK_STR_NULL);
}

static struct coord_sharer *
member_of(struct coord_sharers *k, struct rk_str id)
{
	struct coord_sharer *m = any_member(k, id);

	rk_assert(id.len >= 0);
	if (m != NULL)
		return m;
	m = rk_new(struct coord_sharer);
	*m = (struct coord_sharer){ .group = k->group, .said = RK_STR_NULL, .previous = -1, .session.at_ms = INT64_MAX };
	unsay(m);
	coord_group_set(&m->id, id);
	rk_list_add(&k->members, &m->link);
	rk_map_add(&k->by_id, &m->by_id, hash_of(id));
	k->count++;
	rk_assert(any_member(k, id) == m);
	return m;
}

static void
drop_member(struct coord_sharer *m)
{
	struct coord_sharers *k = m->group->sharers;

	rk_assert(k->count > 0);
	rk_timer_stop(coord_group_timers(m->group), &m->session);
	unsay(m);
	coord_parts_keep(&m->has, none);
	coord_parts_keep(&m->target, none);
	rk_map_del(&k->by_id, &m->by_id);
	rk_list_del(&m->link);
	coord_group_set(&m->id, RK_STR_NULL);
	coord_group_resize(m->group, &m->bytes, 0);
	rk_mem_put(m);
	k->count--;
	rk_assert(k->count > 0 || k->names.count == 0);
}

/* --- groups */
static void
set_states(struct coord_sharers *k, struct coord_share_states to, bool stated)
{
	rk_assert(k->group->sharers == k);
	rk_assert(stated || to.coming.count + to.ready.count + to.going.count == 0);
	coord_parts_keep(&k->states.coming, to.coming);
	coord_parts_keep(&k->states.ready, to.ready);
	coord_parts_keep(&k->states.going, to.going);
	k->states.mirrored_epoch = to.mirrored_epoch;
	k->stated = stated;
	k->look_ms = INT64_MIN;
	resized(k, NULL);
}

struct coord_sharers *
coord_sharers_of(struct coord_group *g)
{
	if (g->sharers != NULL)
		return g->sharers;
	rk_assert(g->consumers == NULL && g->streams == NULL);
	rk_assert(g->kind != COORD_GROUP_SHARE);
	g->sharers = rk_new(struct coord_sharers);
	/* As Kafka begins: nobody is in, and that is assigned. */
	*g->sharers = (struct coord_sharers){ .group = g, .epoch = 1, .target_epoch = 1, .look_ms = INT64_MIN,
		.pause_ms = INT64_MIN, .target_ms = RK_LONG_AGO };
	rk_list_init(&g->sharers->members);
	rk_list_init(&g->sharers->jobs);
	resized(g->sharers, NULL);
	return g->sharers;
}

void
coord_sharers_free(struct coord_group *g)
{
	struct coord_sharers *k = g->sharers;

	if (k == NULL)
		return;
	rk_assert(k->group == g);
	coord_sharers_end(g, RK_GROUP_ID_NOT_FOUND);
	coord_sharers_unwatch(k);
	while (!rk_list_empty(&k->members))
		drop_member(rk_of(k->members.next, struct coord_sharer, link));
	rk_assert(k->count == 0 && rk_list_empty(&k->jobs));
	set_states(k, (struct coord_share_states){ none, none, none, 0 }, false);
	rk_map_free(&k->by_id);
	rk_map_free(&k->names);
	coord_group_resize(g, &k->bytes, 0);
	g->sharers = NULL;
	if (g->kind == COORD_GROUP_SHARE)
		g->kind = COORD_GROUP_SIMPLE;
	rk_mem_put(k);
}

enum rk_err
coord_sharers_find(struct coord_groups *home, struct rk_str name, bool make, struct rk_arena *a,
    struct coord_sharers **k, struct rk_str *why)
{
	struct coord_group *g = coord_group_get(home, name);

	rk_assert(name.len >= 0);
	*k = g != NULL ? g->sharers : make ? coord_sharers_of(coord_group_make(home, name, COORD_GROUP_SIMPLE)) : NULL;
	rk_assert(g == NULL || (*k != NULL) == (g->kind == COORD_GROUP_SHARE));
	if (*k != NULL)
		return RK_OK;
	*why = rk_arena_print(a, "Group %.*s %s.", (int)rk_min(name.len, 250), name.at,
	    g == NULL ? "not found" : "is not a share group");
	return RK_GROUP_ID_NOT_FOUND;
}

void
coord_sharers_undo(struct coord_sharers *k)
{
	if (k == NULL || k->group->kind == COORD_GROUP_SHARE)
		return;
	rk_assert(k->count == 0 && !k->stated);
	rk_assert(coord_group_nothing(k->group));
	coord_group_drop(k->group);
}

void
coord_sharers_check(const struct coord_group *g, bool dear)
{
	const struct coord_sharers *k = g->sharers;
	int64_t uses = 0;
	int32_t members = 0;

	rk_assert(k != NULL && k->group == g && g->consumers == NULL && g->streams == NULL);
	rk_assert(g->count == 0 && g->pendings == 0 && g->leader == NULL && g->state == COORD_GROUP_EMPTY);
	if (!dear)
		return;
	rk_list_each(&k->members, l) {
		const struct coord_sharer *m = rk_of(l, struct coord_sharer, link);
		const struct rk_str *name = m->says.subscribed_topic_names.at;
		rk_assert(m->group == g && any_member(k, m->id) == m);
		rk_assert(m->targeted || m->target.count == 0);
		for (int32_t i = 1; i < m->says.subscribed_topic_names.len; i++)
			rk_assert(by_name(&name[i - 1], &name[i]) < 0);
		uses += m->says.subscribed_topic_names.len;
		members++;
	}
	for (struct rk_node *n = k->names.count == 0 ? NULL : rk_map_walk(&k->names, NULL); n; n = rk_map_walk(&k->names, n))
		uses -= rk_of(n, struct coord_share_name, node)->uses;
	rk_assert(members == k->count && uses == 0);
}

/* --- applying. The group of a record with a value: it is made when there is none. */
static struct coord_sharers *
taken(struct coord_groups *home, struct rk_str name)
{
	struct coord_group *g = coord_group_clear_for(home, name, COORD_GROUP_SHARE);

	coord_sharers_of(g);
	g->kind = COORD_GROUP_SHARE;
	rk_assert(g->sharers != NULL && g->count == 0);
	return g->sharers;
}

#define PARTS_OF(list, a)                                                                                            \
	({                                                                                                               \
		int32_t n_ = 0;                                                                                              \
		for (int32_t i_ = 0; i_ < (list).len; i_++)                                                                  \
			n_ += (list).at[i_].partitions.len;                                                                      \
		struct coord_parts p_ = coord_parts_make(n_, a);                                                             \
		for (int32_t i_ = 0; i_ < (list).len; i_++)                                                                  \
			coord_parts_add_all(&p_, (list).at[i_].topic_id, (list).at[i_].partitions.at,                            \
			    (list).at[i_].partitions.len, NULL);                                                                 \
		coord_parts_sort(&p_);                                                                                       \
		p_;                                                                                                          \
	})

union value {
	coord_sharer_says says;
	struct kp_share_group_metadata_value epoch;
	struct kp_share_group_target_assignment_metadata_value target_epoch;
	struct kp_share_group_target_assignment_member_value target;
	struct kp_share_group_current_member_assignment_value at;
	struct kp_share_group_state_partition_metadata_value states;
};

/* Read again from its own copy, into which its strings point. */
static void
apply_member(struct coord_sharer *m, struct rk_str value, struct rk_arena *a)
{
	coord_sharer_says v;

	rk_assert(value.len >= 2);
	unsay(m);
	coord_group_set(&m->said, value);
	if (!coord_group_value(m->group->home, &kp_share_group_member_metadata_value_d, m->said, a, &v))
		return;
	int32_t n = coord_share_names_sort(v.subscribed_topic_names.at, v.subscribed_topic_names.len);
	m->says = v;
	m->says.subscribed_topic_names.len = n;
	m->says.subscribed_topic_names.at = n == 0 ? NULL : rk_mem_get((size_t)n * sizeof(struct rk_str));
	for (int32_t i = 0; i < n; i++)
		use_name(m->group->sharers, m->says.subscribed_topic_names.at[i] = v.subscribed_topic_names.at[i], 1);
	rk_assert(m->group->sharers->names.count >= (uint32_t)n);
}

static void
apply_states(struct coord_sharers *k, const struct kp_share_group_state_partition_metadata_value *v, struct rk_arena *a)
{
	struct coord_share_states s = { .going = coord_parts_make(v->deleting_topics.len, a) };

	rk_assert(k->group->kind == COORD_GROUP_SHARE);
	rk_assert(v->deleting_topics.len >= 0);
	s.coming = PARTS_OF(v->initializing_topics, a);
	s.ready = PARTS_OF(v->initialized_topics, a);
	for (int32_t i = 0; i < v->deleting_topics.len; i++)
		coord_parts_add(&s.going, v->deleting_topics.at[i].topic_id, 0, 0);
	coord_parts_sort(&s.going);
	s.mirrored_epoch = v->mirrored_epoch;
	set_states(k, s, true);
}

static void
apply_value(struct coord_sharers *k, int16_t type, struct rk_str id, struct rk_str value, const union value *v,
    struct rk_arena *a)
{
	struct coord_sharer *m = id.len < 0 ? NULL : member_of(k, id);

	rk_assert(value.len >= 0);
	rk_assert((m != NULL) == (type == COORD_SHARERS_MEMBER || type == COORD_SHARERS_TARGET || type == COORD_SHARERS_AT));
	if (type == COORD_SHARERS_MEMBER) {
		apply_member(m, value, a);
	} else if (type == COORD_SHARERS_TARGET) {
		coord_parts_keep(&m->target, PARTS_OF(v->target.topic_partitions, a));
		m->targeted = true;
	} else if (type == COORD_SHARERS_AT) {
		coord_parts_keep(&m->has, PARTS_OF(v->at.assigned_partitions, a));
		m->epoch = v->at.member_epoch;
		m->previous = v->at.previous_member_epoch;
	} else if (type == COORD_SHARERS_EPOCH) {
		k->epoch = rk_max(v->epoch.epoch, 0);
		k->hash = v->epoch.metadata_hash;
	} else if (type == COORD_SHARERS_TARGET_EPOCH) {
		k->target_epoch = rk_max(v->target_epoch.assignment_epoch, 0);
		k->target_ms = rk_instant_of(k->group->home->all->env, v->target_epoch.assignment_timestamp);
	} else {
		apply_states(k, &v->states, a);
	}
	resized(k, m);
}

/* With the group's own record goes what makes it a share group; with a member's own, the member. */
static void
apply_tombstone(struct coord_group *g, int16_t type, struct rk_str id)
{
	struct coord_sharers *k = g->sharers;
	struct coord_sharer *m = any_member(k, id);

	rk_assert(g->kind == COORD_GROUP_SHARE);
	rk_assert(type >= COORD_SHARERS_MEMBER && type <= COORD_SHARERS_STATES);
	g->home->last = g;
	if (type == COORD_SHARERS_EPOCH) {
		coord_sharers_free(g);
		if (!g->home->own && coord_group_nothing(g))
			coord_group_drop(g);
	} else if (type == COORD_SHARERS_STATES) {
		set_states(k, (struct coord_share_states){ none, none, none, 0 }, false);
	} else if (type == COORD_SHARERS_TARGET_EPOCH) {
		k->target_epoch = 1;
		k->target_ms = RK_LONG_AGO;
	} else if (m != NULL && type == COORD_SHARERS_MEMBER) {
		drop_member(m);
	} else if (m != NULL && type == COORD_SHARERS_TARGET) {
		coord_parts_keep(&m->target, none);
		m->targeted = false;
		resized(k, m);
	} else if (m != NULL) {
		coord_parts_keep(&m->has, none);
		resized(k, m);
	}
}

bool
coord_sharers_apply(struct coord_groups *home, int16_t type, const struct coord_entry *e)
{
	static const struct {
		const struct kp_desc *value;
		bool member;
	} row[] = {
		[COORD_SHARERS_MEMBER] = { &kp_share_group_member_metadata_value_d, true },
		[COORD_SHARERS_EPOCH] = { &kp_share_group_metadata_value_d, false },
		[COORD_SHARERS_TARGET_EPOCH] = { &kp_share_group_target_assignment_metadata_value_d, false },
		[COORD_SHARERS_TARGET] = { &kp_share_group_target_assignment_member_value_d, true },
		[COORD_SHARERS_AT] = { &kp_share_group_current_member_assignment_value_d, true },
		[COORD_SHARERS_STATES] = { &kp_share_group_state_partition_metadata_value_d, false },
	};
	struct kp_share_group_member_metadata_key key = { .member_id = RK_STR_NULL }; /* all keys begin with the group */
	struct coord_group *g;
	struct rk_arena a;
	union value v;

	if (type < 0 || (size_t)type >= rk_countof(row) || row[type].value == NULL)
		return false;
	rk_assert(e->key.len >= 2);
	rk_arena_init(&a, ARENA_MAX);
	bool keyed = kp_read(row[type].member ? &kp_share_group_member_metadata_key_d : &kp_share_group_metadata_key_d, 0,
	    e->key.at + 2, (size_t)e->key.len - 2, &a, &key, NULL) == RK_OK;
	rk_assert(!keyed || row[type].member == (key.member_id.len >= 0));
	if (keyed && e->value.len >= 0 && coord_group_value(home, row[type].value, e->value, &a, &v))
		apply_value(taken(home, key.group_id), type, key.member_id, e->value, &v, &a);
	else if (keyed && e->value.len < 0 && (g = coord_group_get(home, key.group_id)) != NULL && g->sharers != NULL)
		apply_tombstone(g, type, key.member_id);
	if (!keyed || a.over)
		coord_shard_unread(home->shard);
	rk_arena_free(&a);
	return true;
}

/* --- records */
#define NAME(list)                                                                                                   \
	for (int32_t i = 0; i < (list).len; i++)                                                                         \
	(list).at[i].topic_name = core_topic_of(c, (list).at[i].topic_id)->name

struct kp_pair
coord_sharers_states_record(const struct coord_group *g, struct coord_share_states s, struct rk_arena *a)
{
	struct kp_share_group_state_partition_metadata_value v = { .mirrored_epoch = s.mirrored_epoch };
	struct core *c = g->home->core;

	rk_assert(g->sharers != NULL);
	rk_assert(coord_parts_topics(s.going) == s.going.count);
	s.coming = coord_share_parts_there(c, s.coming, NULL, a);
	s.ready = coord_share_parts_there(c, s.ready, NULL, a);
	s.going = coord_share_parts_there(c, s.going, NULL, a);
	COORD_PARTS_PUT(v.initializing_topics, s.coming, a);
	COORD_PARTS_PUT(v.initialized_topics, s.ready, a);
	v.deleting_topics.at = rk_arena_get(a, (size_t)s.going.count + 1, sizeof *v.deleting_topics.at);
	if (a->over)
		return (struct kp_pair){ RK_STR_NULL, RK_STR_NULL };
	for (v.deleting_topics.len = 0; v.deleting_topics.len < s.going.count; v.deleting_topics.len++)
		v.deleting_topics.at[v.deleting_topics.len].topic_id = s.going.at[v.deleting_topics.len].topic;
	NAME(v.initializing_topics);
	NAME(v.initialized_topics);
	NAME(v.deleting_topics);
	struct kp_pair r = coord_group_pair(COORD_SHARERS_STATES, g, RK_STR_NULL,
	    &kp_share_group_state_partition_metadata_value_d, &v, a);
	return a->over ? (struct kp_pair){ RK_STR_NULL, RK_STR_NULL } : r;
}

int
coord_sharers_tombstones(const struct coord_group *g, struct kp_pair *r, struct rk_arena *a)
{
	static const int16_t type[] = { COORD_SHARERS_TARGET_EPOCH, COORD_SHARERS_STATES, COORD_SHARERS_EPOCH };

	rk_assert(g->kind == COORD_GROUP_SHARE);
	rk_assert(g->sharers->count == 0);
	for (size_t i = 0; i < rk_countof(type); i++)
		r[i] = coord_group_pair(type[i], g, RK_STR_NULL, NULL, NULL, a);
	return rk_countof(type);
}
