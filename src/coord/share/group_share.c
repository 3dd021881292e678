/* group_share.c - ShareGroupHeartbeat: members come, say what they want, hear what to read, go; and the silent ones.
 *
 * One request is one turn: it reads the group, makes records, and writes them. The answer is in the asker's arena
 * before that, and leaves when they, and all before them, are committed. Checks are Kafka's, in its order. The
 * heartbeat of a member that has no news, in a group that has none, finds the member and sets its timer. */
#include "protocol/gen/share_group_heartbeat.h"
#include "src/coord/share/group_share.h"
#include "src/coord/group/rebalance.h"
#include "src/coord/group/topic_hash.h"

typedef struct kp_share_group_heartbeat_req req_t;
typedef struct kp_share_group_heartbeat_res res_t;

enum { TURN_MAX = 256 << 20, AGAIN_MS = 1000, LEFT = -1 };

#define TEXT(s) (int)rk_min((s).len, 250), (s).at
/* The error, with its words. */
#define WHY(err, a, ...) (*why = rk_arena_print(a, __VA_ARGS__), (err))

struct turn {
	struct coord_sharers *k;
	struct core *core;
	struct rk_arena *arena;
	struct coord_share_conf conf;
	int64_t now_ms;
	struct kp_pair *record;
	int32_t records;
	uint32_t room;
	/* the member it is about, as it will be */
	struct rk_str id;
	struct coord_sharer *old;   /* as it is; NULL: it comes new */
	coord_sharer_says says;     /* who leaves names no topics */
	bool changed;               /* its topics are others now */
	struct coord_parts target, has;
	int32_t member_epoch;
	bool leaves, expired;       /* for the log: it is removed; because of its session timeout */
	/* the group, as it will be */
	int32_t epoch, target_epoch;
	int64_t growth;             /* in bytes, of what has been admitted */
	bool looked;                /* the next three are made */
	int64_t hash;
	struct coord_parts ready;   /* of the topics that members name: the partitions that have a state */
	struct coord_parts lacking; /* and those for which nobody has asked yet */
};

static void
begin(struct turn *t, struct coord_sharers *k, struct rk_str id, struct coord_sharer *m, struct rk_arena *a)
{
	const struct coord_groups *home = k->group->home;

	rk_assert(id.len >= 0);
	rk_assert(m == NULL || rk_str_eq(m->id, id));
	*t = (struct turn){ .k = k, .core = home->core, .arena = a, .conf = coord_share_conf(home->all, k->group->name),
		.now_ms = rk_now(home->all->env), .id = id, .old = m, .says.rack_id = RK_STR_NULL, .epoch = k->epoch,
		.target_epoch = k->target_epoch };
	if (m == NULL)
		return;
	t->says = m->says;
	t->target = m->target;
	t->has = m->has;
	t->member_epoch = m->epoch;
}

/* v NULL: a tombstone. */
static void
put(struct turn *t, int16_t type, struct rk_str member, const struct kp_desc *d, const void *v)
{
	rk_assert(type >= COORD_SHARERS_MEMBER && type < COORD_SHARERS_STATES);
	rk_assert(t->records >= 0);
	if (!t->arena->over)
		coord_group_put(&t->record, &t->records, &t->room, coord_group_pair(type, t->k->group, member, d, v, t->arena),
		    t->arena);
}

static struct coord_event *
rebalance_event(const struct turn *t)
{
	struct coord_cause c = { .kind = COORD_TOPICS_CHANGED };

	if (t->leaves || t->old == NULL || t->changed)
		c = (struct coord_cause){ t->expired ? COORD_SESSION_TIMEOUT : t->leaves ? COORD_MEMBER_LEFT
			: t->old == NULL ? COORD_MEMBER_JOINED : COORD_MEMBER_CHANGED, t->id, .client_id = t->says.client_id,
			.host = t->says.client_host, .timeout_ms = t->expired ? t->conf.session_ms : 0 };
	return coord_rebalance_event(t->k->group, "Share", t->epoch, t->k->count + (t->old == NULL) - t->leaves, &c);
}

static enum rk_err
commit(struct turn *t, struct coord_write *w)
{
	rk_assert(t->epoch >= t->k->epoch);
	rk_assert(t->records > 0 || t->old != NULL || t->arena->over);
	if (t->arena->over)
		return RK_RECORD_LIST_TOO_LARGE;
	bool rises = t->epoch > t->k->epoch;
	struct coord_event *event = rises ? rebalance_event(t) : NULL;
	enum rk_err err = t->records == 0 ? RK_OK : coord_group_write(t->k->group->home, t->record, t->records, w);
	coord_event_written(t->k->group->home->shard, event, err);
	t->k->group->home->all->share_epochs += rises && err == RK_OK;
	return err;
}

/* For a target, or for new states. Without room they wait for a later heartbeat, and this one succeeds. */
static bool
has_room(struct turn *t, int64_t bytes)
{
	if (bytes > 0 && coord_group_admit(t->k->group, t->growth + bytes, RK_GROWTH_RUNNING, NULL, NULL) != RK_OK)
		return false;
	t->growth += rk_max(bytes, 0);
	return true;
}

/* --- the group's topics */
/* The names of those that are there and that somebody will be subscribed to, sorted. How many. */
static int32_t
named(const struct turn *t, struct rk_str **out)
{
	const struct rk_map *names = &t->k->names;
	struct rk_str *name = *out = rk_arena_get(t->arena, names->count + (size_t)t->says.subscribed_topic_names.len + 1,
	    sizeof *name);
	int32_t n = 0;

	rk_assert(t->says.subscribed_topic_names.len >= 0);
	if (name == NULL)
		return 0;
	for (struct rk_node *at = names->count == 0 ? NULL : rk_map_walk(names, NULL); at; at = rk_map_walk(names, at)) {
		const struct coord_share_name *x = rk_of(at, struct coord_share_name, node);
		rk_assert(x->uses > 0);
		if (core_topic_named(t->core, x->name) != NULL
		    && (x->uses > 1 || t->old == NULL || !coord_sharer_names(&t->old->says, x->name)))
			name[n++] = x->name;
	}
	for (int32_t i = 0; i < t->says.subscribed_topic_names.len; i++)
		if (core_topic_named(t->core, t->says.subscribed_topic_names.at[i]) != NULL)
			name[n++] = t->says.subscribed_topic_names.at[i];
	return coord_share_names_sort(name, n);
}

static void
look(struct turn *t)
{
	struct rk_str *name;
	int32_t partitions = 0, hashes = 0;

	if (t->looked)
		return;
	int32_t n = named(t, &name);
	int64_t *hash = rk_arena_get(t->arena, (size_t)n + 1, sizeof *hash);
	for (int32_t i = 0; i < n; i++)
		partitions += (int32_t)core_topic_named(t->core, name[i])->partitions;
	struct coord_parts all = coord_parts_make(partitions, t->arena);
	for (int32_t i = 0; !t->arena->over && i < n; i++) {
		struct core_topic *topic = core_topic_named(t->core, name[i]);
		if (topic->partitions > 0)
			hash[hashes++] = coord_topic_hash(topic);
		for (uint32_t p = 0; p < topic->partitions; p++)
			coord_parts_add(&all, topic->id, (int32_t)p, 0);
	}
	coord_parts_sort(&all);
	rk_assert(t->arena->over || all.count == partitions);
	t->looked = true;
	t->hash = coord_topics_hash(hash, hashes);
	t->ready = coord_parts_both(all, t->k->states.ready, t->arena);
	t->lacking = coord_share_unasked(t->k, coord_parts_less(all, t->ready, t->arena), t->arena);
	rk_assert(t->arena->over || t->ready.count + t->lacking.count <= all.count);
}

/* Has a partition got its state since the target was made? */
static bool
unassigned(const struct turn *t)
{
	bool *given = rk_arena_get(t->arena, (size_t)t->ready.count + 1, sizeof *given);
	int32_t left = t->ready.count;

	rk_assert(t->looked);
	rk_list_each(&t->k->members, l) {
		const struct coord_parts *target = &rk_of(l, struct coord_sharer, link)->target;
		for (int32_t i = 0; given != NULL && left > 0 && i < target->count; i++) {
			const struct coord_part *p = coord_parts_find(&t->ready, target->at[i].topic, target->at[i].index);
			if (p != NULL && !given[p - t->ready.at])
				given[p - t->ready.at] = true, left--;
		}
	}
	rk_assert(left >= 0);
	return left > 0;
}

static void
raise_epoch(struct turn *t)
{
	rk_assert(t->looked && t->epoch == t->k->epoch);
	t->epoch += t->epoch < INT32_MAX;
	struct kp_share_group_metadata_value v = { t->epoch, t->hash };
	put(t, COORD_SHARERS_EPOCH, RK_STR_NULL, &kp_share_group_metadata_value_d, &v);
}

/* A state that was asked for before is asked for again with a higher epoch: should the first request still arrive, it
 * is refused, and cannot take back what members have done since. */
static void
think_again(struct turn *t)
{
	const struct coord_sharers *k = t->k;

	rk_assert(!t->looked);
	if (!t->changed && k->seen == core_hashes_changed(t->core) && t->now_ms < k->look_ms)
		return;
	look(t);
	bool again = t->now_ms >= k->pause_ms && coord_parts_both(t->lacking, k->states.coming, t->arena).count > 0;
	if (t->changed || again || t->hash != k->hash || (k->epoch <= k->target_epoch && unassigned(t)))
		raise_epoch(t);
	rk_assert(t->epoch - k->epoch <= 1);
}

/* --- the target */
static int
by_id(const void *a, const void *b)
{
	return rk_utf16_cmp(((const struct coord_assign_member *)a)->id, ((const struct coord_assign_member *)b)->id);
}

static int
by_number(const void *a, const void *b)
{
	return *(const int32_t *)a - *(const int32_t *)b;
}

/* topics: those of t->ready, each as its partition 0. */
static struct coord_assign_member
candidate(const struct turn *t, struct coord_parts topics, struct rk_str id, const coord_sharer_says *says,
    struct coord_parts target)
{
	int32_t most = rk_min(says->subscribed_topic_names.len, topics.count), n = 0;
	int32_t *place = rk_arena_get(t->arena, (size_t)most + 1, sizeof *place);

	rk_assert(t->looked);
	for (int32_t i = 0; place != NULL && i < says->subscribed_topic_names.len; i++) {
		const struct core_topic *topic = core_topic_named(t->core, says->subscribed_topic_names.at[i]);
		const struct coord_part *p = topic == NULL ? NULL : coord_parts_find(&topics, topic->id, 0);
		if (p != NULL)
			place[n++] = (int32_t)(p - topics.at);
	}
	rk_assert(n <= most);
	if (n > 1)
		qsort(place, (size_t)n, sizeof *place, by_number);
	return (struct coord_assign_member){ .id = id, .instance = RK_STR_NULL, .topic = place, .topics = n, .has = target };
}

static void
put_target_epoch(struct turn *t, int64_t wall_ms)
{
	struct kp_share_group_target_assignment_metadata_value v = { t->epoch, wall_ms };

	rk_assert(t->epoch >= t->k->epoch);
	t->target_epoch = t->epoch;
	put(t, COORD_SHARERS_TARGET_EPOCH, RK_STR_NULL, &kp_share_group_target_assignment_metadata_value_d, &v);
}

/* False: there is no room for the target. */
static bool
assign(struct turn *t)
{
	struct coord_assign_member *m = rk_arena_get(t->arena, (size_t)t->k->count + 1, sizeof *m);
	struct coord_parts topics = coord_parts_make(coord_parts_topics(t->ready), t->arena);
	struct kp_share_group_target_assignment_member_value v;
	int32_t n = 0;

	rk_assert(t->looked && t->epoch > t->target_epoch);
	if (t->arena->over)
		return true;
	for (int32_t i = 0; i < t->ready.count; i = coord_parts_run(t->ready, i))
		coord_parts_add(&topics, t->ready.at[i].topic, 0, 0);
	m[n++] = candidate(t, topics, t->id, &t->says, t->target);
	rk_list_each(&t->k->members, l) {
		const struct coord_sharer *x = rk_of(l, struct coord_sharer, link);
		if (x != t->old && x->said.len >= 0)
			m[n++] = candidate(t, topics, x->id, &x->says, x->target);
	}
	rk_assert(n <= t->k->count + 1);
	qsort(m, (size_t)n, sizeof *m, by_id);
	if (t->arena->over || !coord_assign_simple(t->ready, m, n, t->arena))
		return true;
	int64_t added = 0;
	for (int32_t i = 0; i < n; i++)
		added += m[i].gets.count - m[i].has.count;
	if (!has_room(t, added * COORD_SHARED_BYTES))
		return false;
	for (int32_t i = 0; i < n; i++) {
		const struct coord_sharer *x = coord_sharer_get(t->k, m[i].id);
		if (x == t->old)
			t->target = m[i].gets;
		if (x != NULL && x->targeted && coord_parts_eq(x->target, m[i].gets))
			continue;
		COORD_PARTS_PUT(v.topic_partitions, m[i].gets, t->arena);
		put(t, COORD_SHARERS_TARGET, m[i].id, &kp_share_group_target_assignment_member_value_d, &v);
	}
	return true;
}

static void
retarget(struct turn *t)
{
	if (t->epoch <= t->target_epoch || coord_group_is_postponed(t->k->group))
		return;
	rk_assert(t->conf.assignment_ms >= 0);
	if (t->now_ms - t->k->target_ms < t->conf.assignment_ms)
		return;
	look(t);
	if (!assign(t)) {
		coord_group_postpone(t->k->group);
		return;
	}
	put_target_epoch(t, rk_wall(core_env(t->core)));
	rk_assert(t->epoch == t->target_epoch);
}

/* The member gets its target at once. While a new target is pending, the heartbeat that raised the group epoch already
 * loses the topics that were deleted or unsubscribed. True: its partitions have changed. */
static bool
reconcile(struct turn *t)
{
	struct kp_share_group_current_member_assignment_value v = { .member_epoch = t->target_epoch };
	bool behind = t->old == NULL || t->member_epoch != t->target_epoch;

	rk_assert(t->id.len > 0);
	if (!behind && t->epoch == t->k->epoch)
		return false;
	struct coord_parts has = coord_share_parts_there(t->core, t->target, &t->says, t->arena);
	bool other = !coord_parts_eq(has, t->has);
	if (!behind && !other)
		return false;
	v.previous_member_epoch = t->member_epoch;
	t->member_epoch = t->target_epoch;
	t->has = has;
	rk_assert(has.count <= t->target.count);
	COORD_PARTS_PUT(v.assigned_partitions, has, t->arena);
	put(t, COORD_SHARERS_AT, t->id, &kp_share_group_current_member_assignment_value_d, &v);
	return other;
}

/* --- members go */
static enum rk_err
remove_member(struct coord_sharer *m, bool expired, struct rk_arena *a, struct coord_write *w)
{
	static const int16_t type[] = { COORD_SHARERS_AT, COORD_SHARERS_TARGET, COORD_SHARERS_MEMBER };
	struct turn t;

	rk_assert(m->group->kind == COORD_GROUP_SHARE);
	begin(&t, m->group->sharers, m->id, m, a);
	rk_assert(t.k->count > 0);
	t.says.subscribed_topic_names.len = 0;
	t.leaves = true;
	t.expired = expired;
	for (size_t i = 0; i < rk_countof(type); i++)
		put(&t, type[i], m->id, NULL, NULL);
	look(&t);
	raise_epoch(&t);
	if (t.k->count == 1)
		put_target_epoch(&t, 0);
	return commit(&t, w);
}

static void
session_over(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_sharer *m = rk_of(timer, struct coord_sharer, session);
	struct coord_group *g = m->group;
	struct rk_arena a;

	rk_assert(g->sharers != NULL);
	rk_assert(timer->at_ms == INT64_MAX);
	rk_arena_init(&a, TURN_MAX);
	if (remove_member(m, true, &a, NULL) != RK_OK)
		rk_timer_set(coord_group_timers(g), timer, now_ms + AGAIN_MS);
	rk_arena_free(&a);
}

static void
alive(struct coord_sharer *m, int64_t now_ms, int32_t session_ms)
{
	rk_assert(m != NULL);
	rk_assert(session_ms > 0);
	m->session.fire = session_over;
	rk_timer_set(coord_group_timers(m->group), &m->session, now_ms + session_ms);
}

void
coord_sharers_start(struct coord_group *g)
{
	if (g->sharers == NULL)
		return;
	rk_assert(g->kind == COORD_GROUP_SHARE);
	rk_assert(rk_list_empty(&g->sharers->jobs));
	g->sharers->epoch = rk_max(g->sharers->epoch, g->sharers->target_epoch);
	rk_list_each(&g->sharers->members, l)
		alive(rk_of(l, struct coord_sharer, link), rk_now(g->home->all->env),
		    coord_share_conf(g->home->all, g->name).session_ms);
}

/* --- the heartbeat */
static bool
blank(struct rk_str s)
{
	return s.len >= 0 && rk_str_trim(s).len == 0;
}

enum rk_err
coord_sharers_check_request(const req_t *q, struct rk_str *why)
{
	const char *text = blank(q->member_id) || blank(q->group_id) || blank(q->rack_id)
	    ? "The group ID, member ID and rack ID must not be empty."
	    : q->member_epoch == 0 && q->subscribed_topic_names.len <= 0
	    ? "SubscribedTopicNames must be set when a member joins."
	    : q->member_epoch < LEFT ? "The member epoch is invalid: it must be at least -1." : NULL;

	rk_assert(q->group_id.len >= 0);
	rk_assert(q->member_id.len >= 0);
	*why = rk_str_of(text);
	return text == NULL ? RK_OK : RK_INVALID_REQUEST;
}

/* A member that has missed the last answer may come with the epoch before. */
static enum rk_err
admit(const struct coord_sharers *k, const struct coord_sharer *m, const req_t *q, struct rk_arena *a,
    struct rk_str *why)
{
	int32_t most = k->group->home->all->conf->group_share_max_size;

	rk_assert(most > 0);
	rk_assert(q->member_epoch >= LEFT);
	if (m == NULL && q->member_epoch != LEFT && k->count >= most)
		return WHY(RK_GROUP_MAX_SIZE_REACHED, a, "The group is full: group.share.max.size is %d.", most);
	if (m == NULL && q->member_epoch != 0)
		return WHY(RK_UNKNOWN_MEMBER_ID, a, "The group %.*s has no member %.*s.", TEXT(q->group_id), TEXT(q->member_id));
	if (q->member_epoch > 0 && q->member_epoch != m->epoch
	    && (q->member_epoch > m->epoch || q->member_epoch != m->previous))
		return WHY(RK_FENCED_MEMBER_EPOCH, a, "The member epoch is %d, but the request has %d. The member must rejoin the "
		    "group.", m->epoch, q->member_epoch);
	return RK_OK;
}

static void
hear(struct turn *t, const struct coord_group_asker *a, const req_t *q)
{
	const coord_sharer_says was = t->says;
	coord_sharer_says *s = &t->says;
	int32_t n = q->subscribed_topic_names.len;
	struct rk_str *name = n < 0 ? NULL : rk_arena_get(t->arena, (size_t)n + 1, sizeof *name);

	rk_assert(t->records == 0 && !t->changed);
	rk_assert(t->old != NULL || n > 0);
	if (name != NULL) {
		for (int32_t i = 0; i < n; i++)
			name[i] = q->subscribed_topic_names.at[i];
		s->subscribed_topic_names.at = name;
		s->subscribed_topic_names.len = n = coord_share_names_sort(name, n);
		t->changed = n != was.subscribed_topic_names.len;
		for (int32_t i = 0; !t->changed && i < n; i++)
			t->changed = !rk_str_eq(name[i], was.subscribed_topic_names.at[i]);
	}
	if (q->rack_id.len >= 0)
		s->rack_id = q->rack_id;
	s->client_id = a->client_id.len < 0 ? rk_lit("") : a->client_id;
	s->client_host = a->client_host;
	if (t->changed || !rk_str_eq(s->rack_id, was.rack_id) || !rk_str_eq(s->client_id, was.client_id)
	    || !rk_str_eq(s->client_host, was.client_host))
		put(t, COORD_SHARERS_MEMBER, t->id, &kp_share_group_member_metadata_value_d, s);
}

/* What a member says stays in memory for as long as it does, so that has a limit. */
static bool
too_long(const struct coord_group *g, struct rk_str said)
{
	const struct core_partition *p = coord_shard_partition(g->home->shard);

	rk_assert(g->sharers != NULL);
	rk_assert(p == NULL || p->topic->internal);
	return p != NULL && said.len > p->topic->conf->max_message_bytes;
}

/* A member that reconnects gets its assignment again, unless its epoch proves that it has it. That is not so if the
 * partitions last changed within an epoch. Kafka relies on the client to send a full request after a lost response. */
static void
answer(const struct turn *t, const struct coord_group_asker *a, const req_t *q, bool other, res_t *res)
{
	rk_assert(rk_str_eq(t->id, q->member_id));
	rk_assert(t->old != NULL || q->member_epoch == 0);
	res->member_id = q->member_id;
	res->member_epoch = t->member_epoch;
	res->heartbeat_interval_ms = t->conf.heartbeat_ms;
	if (q->member_epoch != 0 && q->subscribed_topic_names.len < 0 && !other
	    && (t->old->told_on == a->line || (q->member_epoch == t->old->epoch && t->old->previous != t->old->epoch)))
		return;
	if ((res->assignment = rk_arena_get(t->arena, 1, sizeof *res->assignment)) != NULL)
		COORD_PARTS_PUT(res->assignment->topic_partitions, t->has, t->arena);
}

/* Members that read different topics share each of them, so a subscription can cost a record's entry, too. */
static bool
grows_too_large(const struct turn *t, struct rk_str *why)
{
	enum { SUBSCRIPTIONS_MAX = 50000 };
	int64_t all = t->says.subscribed_topic_names.len;

	if (t->old != NULL && all <= t->old->says.subscribed_topic_names.len)
		return false;
	rk_list_each(&t->k->members, l)
		if (rk_of(l, struct coord_sharer, link) != t->old)
			all += rk_of(l, struct coord_sharer, link)->says.subscribed_topic_names.len;
	return coord_group_too_large(t->k->group, all, SUBSCRIPTIONS_MAX, "subscriptions (members times their topics)",
	    t->arena, why);
}

static enum rk_err
stay(struct turn *t, struct coord_group_asker *a, const req_t *q, res_t *res, struct rk_str *why)
{
	struct coord_sharers *k = t->k;

	rk_assert(q->member_epoch >= 0);
	hear(t, a, q);
	if (t->records > 0 && too_long(k->group, t->record[0].value))
		return RK_RECORD_LIST_TOO_LARGE;
	if (grows_too_large(t, why))
		return RK_GROUP_MAX_SIZE_REACHED;
	if (t->records > 0)
		t->growth = rk_max(coord_sharer_growth(k, t->old, t->id, &t->says, t->record[0].value.len), 0);
	enum rk_err refusal = coord_group_admit(k->group, t->growth, RK_GROWTH_RUNNING, t->arena, why);
	if (refusal != RK_OK)
		return refusal;
	think_again(t);
	bool thought = t->looked, asks = t->lacking.count > 0 && t->now_ms >= k->pause_ms
	    && has_room(t, coord_share_job_bytes(t->lacking.count) + coord_parts_bytes(t->lacking.count));
	retarget(t);
	answer(t, a, q, reconcile(t), res);
	if (asks)
		coord_group_put(&t->record, &t->records, &t->room,
		    coord_sharers_states_record(k->group, coord_share_states_coming(k, t->lacking, t->arena), t->arena), t->arena);
	enum rk_err err = commit(t, &a->put);
	if (err != RK_OK)
		return err;
	struct coord_sharer *m = t->old != NULL ? t->old : coord_sharer_get(k, t->id);
	rk_assert(m != NULL && m->epoch == res->member_epoch);
	alive(m, t->now_ms, t->conf.session_ms);
	m->told_on = a->line;
	if (asks)
		coord_share_initialize(k, t->lacking);
	if (thought) {
		k->seen = core_hashes_changed(t->core);
		k->look_ms = t->lacking.count > 0 && !asks ? k->pause_ms : INT64_MAX;
	}
	return RK_OK;
}

static void
refuse(res_t *res, enum rk_err err, struct rk_str why)
{
	rk_assert(err != RK_OK);
	kp_defaults(&kp_share_group_heartbeat_res_d, res);
	res->error_code = rk_err_wire(err == RK_RECORD_LIST_TOO_LARGE ? RK_UNKNOWN_SERVER_ERROR : err);
	res->error_message = err != RK_RECORD_LIST_TOO_LARGE ? why
	    : rk_lit("The member's subscription or the group's assignment is too large for a record of __consumer_offsets.");
	rk_assert(res->assignment == NULL);
}

static void
beaten(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		refuse(a->res, err, RK_STR_NULL);
	coord_group_answer(a);
}

bool
coord_sharers_heartbeat(struct coord_shard *s, struct coord_group_asker *a, const req_t *q, res_t *res)
{
	struct rk_str why = RK_STR_NULL;
	struct coord_sharers *k;
	struct turn t;

	rk_assert(q->group_id.len > 0 && q->member_id.len > 0); /* it was checked */
	rk_assert(a->line != 0);
	a->res = res;
	a->member = NULL;
	a->put.done = beaten;
	enum rk_err err = coord_sharers_find(coord_shard_state(s), q->group_id, q->member_epoch == 0, a->arena, &k, &why);
	struct coord_sharer *m = k == NULL ? NULL : coord_sharer_get(k, q->member_id);
	if (err == RK_OK)
		err = admit(k, m, q, a->arena, &why);
	if (err == RK_OK && q->member_epoch == LEFT) {
		res->member_id = q->member_id;
		res->member_epoch = LEFT;
		if ((err = remove_member(m, false, a->arena, &a->put)) == RK_OK)
			return true;
	} else if (err == RK_OK && !coord_group_has_epochs(&k->epoch, &k->target_epoch, k->count, &why)) {
		err = RK_COORDINATOR_NOT_AVAILABLE;
	} else if (err == RK_OK) {
		begin(&t, k, q->member_id, m, a->arena);
		if ((err = stay(&t, a, q, res, &why)) == RK_OK)
			return t.records > 0 || coord_shard_settle(s, &a->put);
	}
	coord_sharers_undo(k);
	refuse(res, err, why);
	return false;
}
