/* group_streams_turn.c - a decision about a streams group: what a member says, the epoch, the target, a step.
 *
 *	a member comes, goes or says something else; the topics, or the group's configs, are others -> the epoch rises
 *	the epoch is past the target's, the first wait is over and the last target old enough         -> a new target
 *	a member is not where its target is                                                           -> a step (tasks.c)
 *
 * While the topology is not ready the target is that nobody has anything. */
#include "base/join.h"
#include "protocol/desc.h"
#include "src/coord/streams/group_streams.h"
#include "src/coord/group/group_problems.h"
#include "src/coord/group/topic_hash.h"

typedef struct kp_streams_group_metadata_value_last_assignment_configs config_t;

void
coord_streams_begin(struct coord_streams_turn *t, struct coord_group *g, struct rk_arena *a)
{
	struct coord_streams *k = coord_streams_of(g);

	rk_assert(k->group == g);
	rk_assert(g->count == 0);
	*t = (struct coord_streams_turn){ .group = g, .k = k, .arena = a, .conf = coord_streams_conf(g),
		.topology = k->topology, .target_epoch = k->target_epoch, .id = RK_STR_NULL, .said = RK_STR_NULL };
	coord_streams_stand(k, a, &t->epochs);
}

void
coord_streams_put(struct coord_streams_turn *t, struct kp_pair r)
{
	rk_assert(r.key.len > 0 || t->arena->over);
	coord_group_put(&t->record, &t->records, &t->room, r, t->arena);
}

static void
put(struct coord_streams_turn *t, const struct kp_desc *d, struct rk_str id, const void *v)
{
	coord_streams_put(t, coord_group_pair(d->id, t->group, id, d, v, t->arena));
}

void
coord_streams_put_epochs(struct coord_streams_turn *t)
{
	rk_assert(t->epochs.epoch >= t->k->epoch);
	put(t, &kp_streams_group_metadata_value_d, RK_STR_NULL, &t->epochs);
}

static void
put_target_epoch(struct coord_streams_turn *t, int64_t ms)
{
	struct kp_streams_group_target_assignment_metadata_value v = { t->epochs.epoch, ms };

	t->target_epoch = t->epochs.epoch;
	put(t, &kp_streams_group_target_assignment_metadata_value_d, RK_STR_NULL, &v);
}

/* --- members */
static void
take_after(struct coord_streams_turn *t, const struct coord_streamer *m)
{
	rk_assert(t->id.len > 0);
	rk_assert(m == NULL || m->group == t->group);
	coord_streamer_said(m, t->arena, &t->says);
	t->at.state = COORD_TASKS_STABLE;
	if (m != NULL) {
		t->said = m->said;
		t->at = m->at;
		t->target = m->target;
		t->targeted = m->targeted;
	}
	t->was = t->at;
}

void
coord_streams_about(struct coord_streams_turn *t, struct rk_str id)
{
	rk_assert(t->id.len < 0);
	t->id = id;
	t->old = coord_streamer_get(t->k, id);
	take_after(t, t->old);
	if (t->old == NULL)
		return;
	rk_assert(t->old->group == t->group);
	t->offsets = t->old->offsets;
	t->ends = t->old->ends;
}

static void
put_tombstones(struct coord_streams_turn *t, struct coord_streamer *m)
{
	rk_assert(m->group == t->group);
	rk_assert(t->gone == NULL);
	t->gone = m;
	put(t, &kp_streams_group_current_member_assignment_value_d, m->id, NULL);
	put(t, &kp_streams_group_target_assignment_member_value_d, m->id, NULL);
	put(t, &kp_streams_group_member_metadata_value_d, m->id, NULL);
}

void
coord_streams_replace(struct coord_streams_turn *t, struct coord_streamer *m, struct rk_str id)
{
	rk_assert(t->id.len < 0);
	rk_assert(m->instance.len >= 0 && m->at.epoch == COORD_STREAMER_AWAY);
	t->id = id;
	t->old = coord_streamer_get(t->k, id);
	take_after(t, m);
	t->at.epoch = t->at.previous = 0;
	t->was = t->at;
	t->targeted = true;
	put_tombstones(t, m);
	put(t, &kp_streams_group_member_metadata_value_d, id, &t->says);
	coord_streams_put(t, coord_streamer_target_record(t->group, id, &t->target, t->arena));
	coord_streams_put(t, coord_streamer_at_record(t->group, id, &t->at, t->arena));
}

static void
rise(struct coord_streams_turn *t)
{
	rk_assert(t->epochs.epoch == t->k->epoch);
	t->epochs.epoch += t->epochs.epoch < INT32_MAX;
	coord_streams_put_epochs(t);
}

static void
note_departure(const struct coord_streamer *m, enum coord_cause_kind kind)
{
	coord_streamer_says says;
	struct rk_arena a;

	if (m->said.len < 0)
		return;
	rk_arena_init(&a, SIZE_MAX);
	coord_streamer_said(m, &a, &says);
	coord_problems_on_member(m->group, &(struct coord_cause){ .kind = kind, .client_id = says.client_id,
	    .host = says.client_host }, m->rebalance_ms);
	rk_arena_free(&a);
}

void
coord_streams_leave(struct coord_streams_turn *t, struct coord_streamer *m, enum coord_cause_kind cause)
{
	rk_assert(m->group == t->group);
	rk_assert(t->records == 0 && t->k->count > 0);
	t->cause = cause;
	note_departure(m, cause);
	put_tombstones(t, m);
	rise(t);
	/* Nobody is left to be assigned anything: that is done, and who comes next need not wait for the interval. */
	if (t->k->count == 1)
		put_target_epoch(t, 0);
}

/* What of it an assignor may go by. */
static struct rk_str
for_assignor(coord_streamer_says s, struct rk_arena *a)
{
	s.client_id = s.client_host = s.instance_id = rk_lit("");
	s.rebalance_timeout_ms = 0;
	s.user_endpoint = NULL;
	return coord_bytes(0, &kp_streams_group_member_metadata_value_d, 0, &s, a);
}

void
coord_streams_say(struct coord_streams_turn *t, bool is_static)
{
	struct rk_str now = coord_bytes(0, &kp_streams_group_member_metadata_value_d, 0, &t->says, t->arena);
	coord_streamer_says was;

	rk_assert(t->id.len > 0);
	rk_assert(!t->bump);
	if (rk_str_eq(now, t->said))
		return;
	t->growth += rk_max(now.len - rk_max(t->said.len, 0), 0);
	put(t, &kp_streams_group_member_metadata_value_d, t->id, &t->says);
	coord_streamer_said(t->gone != NULL ? t->gone : t->old, t->arena, &was);
	t->bump = !is_static || t->said.len < 0 || !rk_str_eq(for_assignor(was, t->arena), for_assignor(t->says, t->arena));
}

/* --- the group's epoch */
void
coord_streams_lay(struct coord_streams_turn *t)
{
	struct core *c = t->group->home->core;
	struct coord_topology *y = t->topology;
	int32_t n = 0;

	rk_assert(y != NULL);
	if (y->fit != COORD_UNLAID && y->seen == core_hashes_changed(c))
		return;
	int64_t *hash = rk_arena_get(t->arena, (size_t)y->topics + 1, sizeof *hash);
	if (hash == NULL)
		return;
	for (int32_t i = 0; i < y->topics; i++) {
		struct core_topic *topic = core_topic_named(c, y->topic[i].name);
		y->topic[i].exists = topic == NULL ? 0 : (int32_t)topic->partitions;
		if (y->topic[i].exists > 0 && y->topic[i].needed)
			hash[n++] = coord_topic_hash(topic);
	}
	int64_t all = coord_topics_hash(hash, n);
	if (y->fit == COORD_UNLAID || y->hash != all)
		coord_topology_lay(y);
	y->hash = all;
	y->seen = core_hashes_changed(c);
	rk_assert(y->fit != COORD_UNLAID);
}

/* The configs that a target depends on, as Kafka writes them down. Are they others than the last ones? */
static bool
note_configs(struct coord_streams_turn *t)
{
	config_t *now = rk_arena_get(t->arena, 2, sizeof *now);
	struct rk_str *tag;
	struct rk_join all = rk_join_make(t->arena, ",");
	int32_t tags = coord_streams_tags(t->group, t->arena, &tag), n = 0;

	if (now == NULL)
		return false;
	now[n++] = (config_t){ rk_lit("num.standby.replicas"), rk_arena_print(t->arena, "%d", t->conf.standbys) };
	for (int32_t i = 0; i < tags && !t->arena->over; i++)
		rk_join_add(&all, tag[i]);
	if (tags > 0)
		now[n++] = (config_t){ rk_lit("rack.aware.assignment.tags"), rk_join_text(&all) };
	if (t->arena->over)
		return false;
	bool same = t->epochs.last_assignment_configs.len == n;
	for (int32_t i = 0; same && i < n; i++)
		same = rk_str_eq(now[i].key, t->epochs.last_assignment_configs.at[i].key)
		    && rk_str_eq(now[i].value, t->epochs.last_assignment_configs.at[i].value);
	t->epochs.last_assignment_configs.at = now;
	t->epochs.last_assignment_configs.len = n;
	rk_assert(n == 1 || n == 2);
	return !same;
}

void
coord_streams_epoch(struct coord_streams_turn *t)
{
	const struct coord_topology *y = t->topology;
	int32_t validated = y->fit == COORD_READY ? y->told.epoch : -1;

	rk_assert(t->k == t->group->streams);
	rk_assert(y->fit != COORD_UNLAID && y->fit != COORD_INVALID);
	t->cause = !t->bump ? COORD_TOPOLOGY_CHANGED : t->gone != NULL ? COORD_MEMBER_REPLACED
	    : t->old == NULL ? COORD_MEMBER_JOINED : COORD_MEMBER_CHANGED;
	t->bump |= note_configs(t) || y->hash != t->epochs.metadata_hash || validated != t->epochs.validated_topology_epoch;
	if (!t->bump)
		return;
	t->epochs.metadata_hash = y->hash;
	t->epochs.validated_topology_epoch = validated;
	rise(t);
}

/* --- the target */
static int32_t
list_members(struct coord_streams_turn *t, struct coord_task_member *m)
{
	int32_t n = 0;

	rk_list_each(&t->k->members, l) {
		struct coord_streamer *x = rk_of(l, struct coord_streamer, link);
		rk_assert(x->group == t->group);
		if (x != t->gone && x != t->old && x->said.len >= 0)
			m[n++] = (struct coord_task_member){ .id = x->id, .process = x->process, .has = x->at.has, .offsets = x->offsets,
				.who = x };
	}
	if (t->id.len >= 0)
		m[n++] = (struct coord_task_member){ .id = t->id, .process = t->says.process_id, .has = t->at.has,
			.offsets = t->offsets };
	rk_assert(n <= t->k->count + 1);
	return n;
}

static bool
assign(struct coord_streams_turn *t, struct coord_task_member *m, int32_t members)
{
	const struct coord_topology *y = t->topology;
	struct coord_task_kind *kind = rk_arena_get(t->arena, (size_t)t->k->subs + 1, sizeof *kind);

	rk_assert(y->fit == COORD_READY);
	for (int32_t i = 0; kind != NULL && i < y->subs; i++) {
		uint32_t number = coord_streams_number(t->k, y->sub[i].id, false);
		rk_assert(number < t->k->subs);
		kind[number] = (struct coord_task_kind){ y->sub[i].tasks, y->sub[i].logs > y->sub[i].reads };
	}
	return kind != NULL && coord_assign_sticky(kind, t->k->subs, m, members, t->conf.standbys, t->arena);
}

void
coord_streams_target(struct coord_streams_turn *t)
{
	struct rk_env *env = t->group->home->all->env;

	rk_assert(t->topology != NULL && t->waits == COORD_WAITS_NOT);
	if (t->k->delay.at_ms != INT64_MAX || (t->k->count == 0 && t->conf.delay_ms > 0)) {
		t->waits = COORD_WAITS_FOR_MEMBERS;
		return;
	}
	if (t->epochs.epoch <= t->target_epoch || coord_group_is_postponed(t->group))
		return;
	if (rk_now(env) - t->k->target_ms < t->conf.assignment_ms) {
		t->waits = COORD_WAITS_FOR_INTERVAL;
		return;
	}
	struct coord_task_member *m = rk_arena_get(t->arena, (size_t)t->k->count + 1, sizeof *m);
	int32_t members = m == NULL ? 0 : list_members(t, m);
	if (members == 0 || (t->topology->fit == COORD_READY && !assign(t, m, members)))
		return;
	int64_t added = 0;
	for (int32_t i = 0; i < members; i++)
		added += coord_tasks_count(&m[i].gets) - coord_tasks_count(&m[i].has);
	if (added > 0
	    && coord_group_admit(t->group, t->growth + added * COORD_TASK_BYTES, RK_GROWTH_RUNNING, NULL, NULL) != RK_OK) {
		coord_group_postpone(t->group);
		return;
	}
	for (int32_t i = 0; i < members; i++) {
		const struct coord_streamer *x = m[i].who;
		if (!(x == NULL ? t->targeted : x->targeted) || !coord_tasks_same(x == NULL ? &t->target : &x->target, &m[i].gets))
			coord_streams_put(t, coord_streamer_target_record(t->group, m[i].id, &m[i].gets, t->arena));
		if (x == NULL)
			t->target = m[i].gets;
	}
	put_target_epoch(t, rk_wall(env));
	rk_assert(t->target_epoch > t->k->target_epoch);
}

/* --- the member's step */
static bool
held(const void *turn, const struct coord_part *p, enum coord_role role, bool near)
{
	const struct coord_streams_turn *t = turn;

	rk_assert(t->says.process_id.len >= 0);
	return coord_streams_held(t->k, p, role, near ? t->says.process_id : RK_STR_NULL);
}

void
coord_streams_reconcile(struct coord_streams_turn *t, const struct coord_tasks *owned)
{
	struct coord_tasks_way way = { t->target, t->target_epoch, owned, held, t };

	rk_assert(t->id.len > 0);
	coord_tasks_step(&t->at, &way, t->arena);
	t->moved = t->was.epoch != t->at.epoch || t->was.previous != t->at.previous || t->was.state != t->at.state
	    || !coord_tasks_same(&t->was.has, &t->at.has) || !coord_tasks_same(&t->was.leaves, &t->at.leaves);
	rk_assert(t->moved || t->said.len >= 0 || t->target_epoch == 0);
	if (t->moved)
		coord_streams_put(t, coord_streamer_at_record(t->group, t->id, &t->at, t->arena));
}

static struct coord_event *
rebalance_event(const struct coord_streams_turn *t)
{
	struct coord_cause c = { .kind = t->cause };
	bool joins = t->id.len >= 0 && t->old == NULL;

	if (t->id.len < 0 && t->gone != NULL)
		c = (struct coord_cause){ t->cause, t->gone->id, .instance = t->gone->instance };
	else if (t->cause != COORD_TOPOLOGY_CHANGED)
		c = (struct coord_cause){ t->cause, t->id, t->says.instance_id, t->says.client_id, .host = t->says.client_host };
	return coord_rebalance_event(t->group, "Streams", t->epochs.epoch, t->k->count + joins - (t->gone != NULL), &c);
}

enum rk_err
coord_streams_write(struct coord_streams_turn *t, struct coord_write *w)
{
	struct coord_groups *home = t->group->home;
	bool rises = t->epochs.epoch > t->k->epoch;

	rk_assert(!home->own);
	if (t->arena->over)
		return RK_RECORD_LIST_TOO_LARGE;
	struct coord_event *event = rises ? rebalance_event(t) : NULL;
	enum rk_err err = coord_shard_write(home->shard, t->record, t->records, -1, -1, w);
	coord_event_written(home->shard, event, err);
	home->all->streams_epochs += err == RK_OK && rises;
	rk_assert(err != RK_OK || (t->group->streams == t->k && t->k->epoch == t->epochs.epoch));
	return err;
}
