/* group_streams.c - StreamsGroupHeartbeat: members come, tell, hear, go; and those who are silent.
 *
 * One request is one turn (group_streams_turn.c). Everything that the answer tells is put into the asker's arena before
 * the turn is written, and leaves when that, and all before it, is committed. Checks are Kafka's, in its order. */
#include "base/mem.h"
#include "protocol/desc.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/streams_group_heartbeat.h"
#include "src/coord/streams/group_streams.h"

typedef struct kp_streams_group_heartbeat_req req_t;
typedef struct kp_streams_group_heartbeat_res res_t;
typedef struct coord_streams_turn turn_t;

enum { TURN_MAX = 256 << 20, AGAIN_MS = 1000, TAGS_MAX = 1000 };
enum { TENANT_TASKS_MAX = 10000, TENANT_OFFSETS_MAX = 50000 }; /* of a tenant's group */

#define TEXT(s) (int)rk_min((s).len, 250), (s).at
/* The error, with its words. */
#define WHY(err, a, ...) (*why = rk_arena_print(a, __VA_ARGS__), (err))

/* --- timers */
/* It goes without being asked: what it had is the others'. */
static void
expire(struct coord_streamer *m, struct rk_timer *timer, int64_t now_ms, enum coord_cause_kind cause)
{
	struct coord_group *g = m->group;
	struct rk_arena a;
	turn_t t;

	rk_assert(g->kind == COORD_GROUP_STREAMS);
	rk_assert(timer == &m->session || timer == &m->slow);
	rk_arena_init(&a, TURN_MAX);
	coord_streams_begin(&t, g, &a);
	coord_streams_leave(&t, m, cause);
	if (coord_streams_write(&t, NULL) != RK_OK)
		rk_timer_set(coord_group_timers(g), timer, now_ms + AGAIN_MS);
	rk_arena_free(&a);
}

static void
session_over(struct rk_timer *t, int64_t now_ms)
{
	expire(rk_of(t, struct coord_streamer, session), t, now_ms, COORD_SESSION_TIMEOUT);
}

static void
slow_over(struct rk_timer *t, int64_t now_ms)
{
	rk_assert(rk_of(t, struct coord_streamer, slow)->at.state == COORD_TASKS_UNREVOKED);
	expire(rk_of(t, struct coord_streamer, slow), t, now_ms, COORD_REBALANCE_TIMEOUT);
}

static void
alive(struct coord_streamer *m, int32_t session_ms)
{
	rk_assert(session_ms > 0);
	m->session.fire = session_over;
	rk_timer_set(coord_group_timers(m->group), &m->session, rk_now(m->group->home->all->env) + session_ms);
}

/* The member stands otherwise now: a revocation has so long, or there is none. */
static void
watch(struct coord_streamer *m)
{
	m->slow.fire = slow_over;
	if (m->at.state == COORD_TASKS_UNREVOKED && m->at.epoch != COORD_STREAMER_AWAY)
		rk_timer_set(coord_group_timers(m->group), &m->slow, rk_now(m->group->home->all->env) + rk_max(m->rebalance_ms, 1));
	else
		rk_timer_stop(coord_group_timers(m->group), &m->slow);
}

static bool
has_too_many_tasks(const turn_t *t, struct rk_str *why)
{
	int64_t tasks = 0;

	for (int32_t i = 0; t->topology->fit == COORD_READY && i < t->topology->subs; i++)
		tasks += t->topology->sub[i].tasks;
	return coord_group_too_large(t->group, tasks, TENANT_TASKS_MAX, "tasks", t->arena, why);
}

/* Those who have come meanwhile get their first target. Where that cannot be done now a heartbeat does it. */
static void
delay_over(struct rk_timer *timer, int64_t now_ms)
{
	struct coord_streams *k = rk_of(timer, struct coord_streams, delay);
	struct rk_arena a;
	turn_t t;

	rk_assert(k->group->kind == COORD_GROUP_STREAMS && now_ms >= 0);
	rk_assert(timer->at_ms == INT64_MAX);
	if (k->count == 0 || k->topology == NULL || k->topology->fit == COORD_UNLAID || k->topology->fit == COORD_INVALID)
		return;
	rk_arena_init(&a, TURN_MAX);
	coord_streams_begin(&t, k->group, &a);
	if (has_too_many_tasks(&t, NULL))
		coord_group_postpone(t.group);
	coord_streams_target(&t);
	if (coord_streams_write(&t, NULL) != RK_OK)
		rk_say(RK_DEBUG, "The initial assignment of streams group %.*s could not be written yet.", TEXT(k->group->name));
	rk_arena_free(&a);
}

void
coord_streams_start(struct coord_group *g)
{
	if (g->streams == NULL)
		return;
	rk_assert(g->kind == COORD_GROUP_STREAMS);
	g->streams->epoch = rk_max(g->streams->epoch, g->streams->target_epoch);
	g->streams->loaded_overlap = coord_streams_overlap(g->streams);
	rk_list_each(&g->streams->members, l) {
		alive(rk_of(l, struct coord_streamer, link), coord_streams_conf(g).session_ms);
		watch(rk_of(l, struct coord_streamer, link));
	}
}

/* --- is the request one at all? */
static bool
blank(struct rk_str s)
{
	return s.len >= 0 && rk_str_trim(s).len == 0;
}

#define TOO_MANY(list)                                                                                               \
	({                                                                                                               \
		int64_t n_ = 0;                                                                                              \
		for (int32_t i = 0; i < (list).len; i++)                                                                     \
			n_ += rk_max((list).at[i].partitions.len, 1);                                                            \
		n_ > COORD_TASKS_MAX;                                                                                        \
	})

static const char *
lacks(const req_t *q)
{
	int lists = (q->active_tasks.len >= 0) + (q->standby_tasks.len >= 0) + (q->warmup_tasks.len >= 0);

	for (int32_t i = 0; q->topology != NULL && i < q->topology->subtopologies.len; i++)
		if (q->topology->subtopologies.at[i].source_topic_regex.len > 0)
			return "Streams groups do not support source topic patterns. List the topics by name, or set "
			    "group.protocol=classic.";
	if (blank(q->member_id) || blank(q->group_id))
		return blank(q->member_id) ? "MemberId can't be empty." : "GroupId can't be empty.";
	if (blank(q->instance_id) || blank(q->rack_id))
		return blank(q->instance_id) ? "InstanceId can't be empty." : "RackId can't be empty.";
	if (q->member_epoch == 0 && (q->rebalance_timeout_ms == -1 || q->topology == NULL))
		return "RebalanceTimeoutMs and Topology must be set when a member joins.";
	if (q->member_epoch == 0 && (q->active_tasks.len != 0 || q->standby_tasks.len != 0 || q->warmup_tasks.len != 0))
		return "ActiveTasks, StandbyTasks and WarmupTasks must be empty lists when a member joins.";
	if (q->member_epoch == COORD_STREAMER_AWAY && q->instance_id.len < 0)
		return "Only a static member (with an instance ID) can leave temporarily (member epoch -2).";
	if (q->member_epoch < COORD_STREAMER_AWAY)
		return "The member epoch is invalid: it must be at least -2.";
	if (lists != 0 && lists != COORD_ROLES)
		return "ActiveTasks, StandbyTasks and WarmupTasks must be all set or all null.";
	if (q->member_epoch != 0 && q->topology != NULL)
		return "Topology may be set only when a member joins.";
	if (TOO_MANY(q->active_tasks) || TOO_MANY(q->standby_tasks) || TOO_MANY(q->warmup_tasks)
	    || rk_max(q->task_offsets.len, q->task_end_offsets.len) > COORD_TASKS_MAX)
		return "The member reports more tasks than a group can have.";
	return q->client_tags.len > TAGS_MAX ? "The member has more than 1000 client tags." : NULL;
}

enum rk_err
coord_streams_check_request(const req_t *q, struct rk_arena *a, struct rk_str *why)
{
	const char *text = lacks(q);

	rk_assert(q->group_id.len >= 0 && q->member_id.len >= 0);
	if (text != NULL)
		return WHY(RK_INVALID_REQUEST, a, "%s", text);
	rk_assert((q->topology != NULL) == (q->member_epoch == 0));
	for (int32_t i = 0; q->topology != NULL && i < q->topology->subtopologies.len; i++) {
		const struct kp_streams_group_heartbeat_req_topology_subtopologies *s = &q->topology->subtopologies.at[i];
		for (int32_t k = 0; k < s->state_changelog_topics.len; k++)
			if (s->state_changelog_topics.at[k].partitions != 0)
				return WHY(RK_STREAMS_INVALID_TOPOLOGY, a, "The changelog topic %.*s gets one partition per task, so the topology "
				    "must not set its partition count (%d).", TEXT(s->state_changelog_topics.at[k].name),
				    s->state_changelog_topics.at[k].partitions);
	}
	return RK_OK;
}

/* --- who asks. One heartbeat: its turn, and what does not go into records. */
struct beat {
	turn_t t;
	const req_t *q;
	struct coord_group_asker *ask;
	struct coord_topology *brought; /* by the request; freed at the end */
	struct coord_tasks runs;
	const struct coord_tasks *owned; /* that; NULL: it has not said */
	bool fresh;                      /* there was no group of this name */
	bool endpoint_moved;
};

/* The group, made when a member may make it: of nothing, or of a classic one that is empty. */
static enum rk_err
enter(struct beat *b, struct coord_groups *home, struct rk_str *why)
{
	struct rk_arena *a = b->ask->arena;
	struct coord_group *g = coord_group_get(home, b->q->group_id);
	bool joins = b->q->member_epoch == 0;

	b->fresh = g == NULL;
	if (g == NULL && !joins)
		return WHY(RK_GROUP_ID_NOT_FOUND, a, "Group %.*s not found.", TEXT(b->q->group_id));
	if (g != NULL && g->kind != COORD_GROUP_STREAMS && (!joins || !coord_ways(g)->classic || g->count > 0))
		return WHY(RK_GROUP_ID_NOT_FOUND, a, "The group %.*s is a %s group%s.", TEXT(g->name), coord_ways(g)->type,
		    g->count > 0 ? " with members: it can become a streams group when they have all left" : ", not a streams group");
	if (g == NULL)
		g = coord_group_make(home, b->q->group_id, COORD_GROUP_SIMPLE);
	if (g->streams != NULL && b->q->member_epoch >= 0
	    && !coord_group_has_epochs(&g->streams->epoch, &g->streams->target_epoch, g->streams->count, why))
		return RK_COORDINATOR_NOT_AVAILABLE;
	coord_streams_begin(&b->t, g, a);
	if (!b->fresh && g->kind != COORD_GROUP_STREAMS)
		coord_streams_put(&b->t, coord_group_tombstone(g, a));
	rk_assert(g->streams == b->t.k);
	rk_assert(joins || g->kind == COORD_GROUP_STREAMS);
	return RK_OK;
}

/* A member that is in. */
static enum rk_err
find(const struct beat *b, struct coord_streamer **m, struct rk_str *why)
{
	const req_t *q = b->q;

	rk_assert(q->member_epoch != 0);
	*m = coord_streamer_get(b->t.k, q->member_id); /* nearly always, and the others are a walk */
	if (q->instance_id.len >= 0 && (*m == NULL || !rk_str_eq((*m)->instance, q->instance_id)))
		*m = coord_streamer_static(b->t.k, q->instance_id);
	if (*m == NULL && q->instance_id.len >= 0)
		return WHY(RK_UNKNOWN_MEMBER_ID, b->t.arena, "The group %.*s has no instance %.*s.", TEXT(q->group_id),
		    TEXT(q->instance_id));
	if (*m == NULL)
		return WHY(RK_UNKNOWN_MEMBER_ID, b->t.arena, "Member %.*s is not a member of group %.*s.", TEXT(q->member_id),
		    TEXT(q->group_id));
	if (!rk_str_eq((*m)->id, q->member_id))
		return WHY(RK_FENCED_INSTANCE_ID, b->t.arena,
		    "The instance ID %.*s now belongs to member %.*s, so this member is fenced.", TEXT(q->instance_id),
		    TEXT((*m)->id));
	rk_assert((*m)->said.len >= 0);
	return RK_OK;
}

static enum rk_err
admit(struct beat *b, struct rk_str *why)
{
	const req_t *q = b->q;
	int32_t most = b->t.group->home->all->conf->group_streams_max_size;
	struct coord_streamer *m = coord_streamer_static(b->t.k, q->instance_id);

	rk_assert(q->member_epoch == 0 && most > 0);
	if (m == NULL && b->t.k->count >= most && coord_streamer_get(b->t.k, q->member_id) == NULL)
		return WHY(RK_GROUP_MAX_SIZE_REACHED, b->t.arena, "The group is full: group.streams.max.size is %d.", most);
	if (m != NULL && m->at.epoch != COORD_STREAMER_AWAY)
		return WHY(RK_UNRELEASED_INSTANCE_ID, b->t.arena,
		    "The instance ID %.*s is still in use by member %.*s, which has not left the group.",
		    TEXT(q->instance_id), TEXT(m->id));
	if (m != NULL)
		coord_streams_replace(&b->t, m, q->member_id);
	else
		coord_streams_about(&b->t, q->member_id);
	rk_assert(rk_str_eq(b->t.id, q->member_id));
	return RK_OK;
}

/* A member that has missed the last answer may come with the epoch before, when it has nothing but what it may have. */
static enum rk_err
introduce(struct beat *b, struct rk_str *why)
{
	const req_t *q = b->q;
	struct coord_streamer *m;
	enum rk_err err;

	rk_assert(q->member_epoch >= 0);
	if (q->active_tasks.len >= 0) {
		COORD_TASKS_TAKE(b->runs, b->t.k, *q, false, b->t.arena);
		b->owned = &b->runs;
	}
	if (q->member_epoch == 0)
		return admit(b, why);
	if ((err = find(b, &m, why)) != RK_OK)
		return err;
	if (q->member_epoch != m->at.epoch && (q->member_epoch > m->at.epoch || q->member_epoch != m->at.previous
	    || b->owned == NULL || !coord_tasks_within(b->owned, &m->at.has)))
		return WHY(RK_FENCED_MEMBER_EPOCH, b->t.arena, "The streams group member has a %s member epoch (%d) than the one "
		    "known by the group coordinator (%d). The member must abandon all its partitions and rejoin.",
		    q->member_epoch > m->at.epoch ? "greater" : "smaller", q->member_epoch, m->at.epoch);
	coord_streams_about(&b->t, q->member_id);
	rk_assert(b->t.old == m);
	return RK_OK;
}

/* --- what it says */
static int
by_key(const void *a, const void *b)
{
	return rk_utf16_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

static enum rk_err
hear_tags(turn_t *t, const req_t *q, struct rk_str *why)
{
	typeof(t->says.client_tags.at) tag = rk_arena_get(t->arena, (size_t)q->client_tags.len + 1, sizeof *tag);

	rk_assert(t->id.len > 0);
	rk_assert(q->client_tags.len >= 0 && q->client_tags.len <= TAGS_MAX);
	if (tag == NULL)
		return RK_RECORD_LIST_TOO_LARGE;
	for (int32_t i = 0; i < q->client_tags.len; i++)
		tag[i] = (typeof(*tag)){ q->client_tags.at[i].key, q->client_tags.at[i].value };
	qsort(tag, (size_t)q->client_tags.len, sizeof *tag, by_key);
	for (int32_t i = 1; i < q->client_tags.len; i++)
		if (rk_str_eq(tag[i - 1].key, tag[i].key))
			return WHY(RK_UNKNOWN_SERVER_ERROR, t->arena, "The member has a duplicate client tag: %.*s.", TEXT(tag[i].key));
	t->says.client_tags.at = tag;
	t->says.client_tags.len = q->client_tags.len;
	return RK_OK;
}

static enum rk_err
hear(struct beat *b, struct rk_str *why)
{
	const req_t *q = b->q;
	coord_streamer_says *s = &b->t.says;
	typeof(s->user_endpoint) was = s->user_endpoint;
	enum rk_err err = q->client_tags.len >= 0 ? hear_tags(&b->t, q, why) : RK_OK;

	rk_assert(b->t.id.len > 0 && b->ask->client_host.len >= 0);
	if (q->instance_id.len >= 0)
		s->instance_id = q->instance_id;
	if (q->rack_id.len >= 0)
		s->rack_id = q->rack_id;
	if (q->rebalance_timeout_ms != -1)
		s->rebalance_timeout_ms = q->rebalance_timeout_ms;
	if (q->topology != NULL)
		s->topology_epoch = q->topology->epoch;
	if (q->process_id.len >= 0)
		s->process_id = q->process_id;
	if (q->member_epoch == 0)
		s->user_endpoint = NULL;
	if (q->user_endpoint != NULL && (s->user_endpoint = rk_arena_get(b->t.arena, 1, sizeof *was)) != NULL)
		*s->user_endpoint = (typeof(*was)){ q->user_endpoint->host, q->user_endpoint->port };
	b->endpoint_moved = was == NULL || s->user_endpoint == NULL ? was != s->user_endpoint
	    : was->port != s->user_endpoint->port || !rk_str_eq(was->host, s->user_endpoint->host);
	s->client_id = b->ask->client_id.len < 0 ? rk_lit("") : b->ask->client_id;
	s->client_host = b->ask->client_host;
	if (err == RK_OK)
		coord_streams_say(&b->t, q->instance_id.len >= 0);
	return err;
}

/* The first member's topology is the group's for as long as that lives. Who has an older one is told so. */
static enum rk_err
hear_topology(struct beat *b, struct rk_str *why)
{
	turn_t *t = &b->t;
	struct kp_desc d = kp_part(&kp_streams_group_heartbeat_req_d, "topology");
	struct rk_str value = coord_bytes(0, &d, 0, b->q->topology, t->arena);
	const char *wrong;

	rk_assert(b->q->member_epoch == 0 && b->brought == NULL);
	if (value.len < 0 || value.len > coord_shard_partition(t->group->home->shard)->topic->conf->max_message_bytes)
		return RK_RECORD_LIST_TOO_LARGE;
	b->brought = coord_topology_new((struct rk_str){ value.at + 2, value.len - 2 }, &wrong);
	if (b->brought == NULL)
		return WHY(RK_UNKNOWN_SERVER_ERROR, t->arena, "The topology is invalid: %s.", wrong);
	if (t->topology != NULL)
		return t->topology->told.epoch > b->brought->told.epoch || coord_topology_same(t->topology, b->brought, t->arena)
		    ? RK_OK : WHY(RK_INVALID_REQUEST, t->arena, "The group %.*s has a different topology, and topology updates are "
		    "not supported. Use a new application.id, or stop the application and delete the group, which also deletes its "
		    "committed offsets.", TEXT(t->group->name));
	t->topology = b->brought;
	for (int32_t i = 0; i < t->topology->subs; i++)
		coord_streams_number(t->k, t->topology->sub[i].id, true);
	coord_streams_put(t, (struct kp_pair){
	    coord_group_pair(COORD_STREAMS_TOPOLOGY, t->group, RK_STR_NULL, NULL, NULL, t->arena).key, value });
	rk_assert(t->k->subs >= (uint32_t)t->topology->subs);
	return RK_OK;
}

/* Are all that it says it runs tasks of the topology? */
static enum rk_err
check_owned(const struct beat *b, struct rk_str *why)
{
	rk_assert(b->t.topology->fit == COORD_READY);
	for (int r = 0; b->owned != NULL && r < COORD_ROLES; r++)
		for (int32_t i = 0; i < b->owned->role[r].count; i++) {
			const struct coord_part *p = &b->owned->role[r].at[i];
			const struct coord_sub *s = coord_task_number(p) == COORD_NO_SUB ? NULL
			    : coord_topology_sub(b->t.topology, b->t.k->sub[coord_task_number(p)]);
			if (s == NULL)
				return WHY(RK_INVALID_REQUEST, b->t.arena, "The member reports a task of an unknown subtopology.");
			rk_assert(s->tasks > 0);
			if (p->index < 0 || p->index >= s->tasks)
				return WHY(RK_INVALID_REQUEST, b->t.arena, "The subtopology %.*s has %d tasks, so task %d does not exist.",
				    TEXT(s->id), s->tasks, p->index);
		}
	return RK_OK;
}

/* Those of subtopologies that the group has not are of no use, and are not kept. */
#define TAKE_OFFSETS(to, list)                                                                                       \
	do {                                                                                                             \
		if ((list).len >= 0)                                                                                         \
			(to) = (struct coord_task_offsets){ rk_arena_get(t->arena, (size_t)(list).len + 1, sizeof *(to).at), 0 }; \
		for (int32_t i = 0; i < (list).len && (to).at != NULL; i++) {                                                \
			(to).at[(to).count] = (struct coord_task_offset){ coord_streams_number(t->k, (list).at[i].subtopology_id, \
				false), (list).at[i].partition, (list).at[i].offset };                                               \
			(to).count += (to).at[(to).count].number != COORD_NO_SUB;                                                \
		}                                                                                                            \
	} while (0)

static bool
each_once(struct coord_task_offsets o)
{
	rk_assert(o.count >= 0 && o.count <= COORD_TASKS_MAX);
	if (o.count > 0)
		qsort(o.at, (size_t)o.count, sizeof *o.at, coord_task_offset_order);
	for (int32_t i = 1; i < o.count; i++)
		if (coord_task_offset_order(&o.at[i - 1], &o.at[i]) == 0)
			return false;
	return true;
}

static enum rk_err
hear_offsets(turn_t *t, const req_t *q, struct rk_str *why)
{
	TAKE_OFFSETS(t->offsets, q->task_offsets);
	TAKE_OFFSETS(t->ends, q->task_end_offsets);
	if ((q->task_offsets.len >= 0 && !each_once(t->offsets)) || (q->task_end_offsets.len >= 0 && !each_once(t->ends)))
		return WHY(RK_INVALID_REQUEST, t->arena, "The member reports two offsets for the same task.");
	return RK_OK;
}

static void
keep_offsets(struct coord_task_offsets *o, struct coord_task_offsets to)
{
	rk_assert(to.count == 0 || to.at != NULL);
	rk_assert(to.count >= 0);
	if (o->at == to.at)
		return;
	rk_mem_put(o->at);
	*o = (struct coord_task_offsets){ to.count == 0 ? NULL : rk_mem_get((size_t)to.count * sizeof *to.at), to.count };
	if (to.count > 0)
		memcpy(o->at, to.at, (size_t)to.count * sizeof *to.at);
}

/* --- the heartbeat */
static void
refuse(res_t *res, enum rk_err err, struct rk_str why)
{
	rk_assert(err != RK_OK);
	kp_defaults(&kp_streams_group_heartbeat_res_d, res);
	res->error_code = rk_err_wire(err == RK_RECORD_LIST_TOO_LARGE ? RK_UNKNOWN_SERVER_ERROR : err);
	res->error_message = err != RK_RECORD_LIST_TOO_LARGE ? why
	    : rk_lit("The group's topology and assignment do not fit into max.message.bytes of __consumer_offsets.");
}

static void
beaten(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		refuse(a->res, err, RK_STR_NULL);
	coord_group_answer(a);
}

static void
wish_end(const struct beat *b)
{
	if (!b->q->shutdown_application || b->t.k->ender.len >= 0 || b->t.k->count == 0)
		return;
	coord_group_set(&b->t.k->ender, b->q->member_id);
	coord_streams_resized(b->t.k, NULL);
	rk_say(RK_INFO, "Member %.*s of streams group %.*s requested the shutdown of the application.", TEXT(b->q->member_id),
	    TEXT(b->q->group_id));
}

/* It leaves for good, or for a while. */
static enum rk_err
leave(struct beat *b, res_t *res, struct rk_str *why)
{
	turn_t *t = &b->t;
	struct coord_streamer *m;
	enum rk_err err = find(b, &m, why);

	rk_assert(b->q->member_epoch < 0 && t->records == 0);
	if (err != RK_OK)
		return err;
	rk_assert(m != NULL && m->group == t->group);
	res->member_id = b->q->member_id;
	res->member_epoch = b->q->member_epoch;
	if (b->q->member_epoch == COORD_STREAMER_AWAY) {
		struct coord_tasks_at at = { COORD_STREAMER_AWAY, m->at.previous, m->at.state, m->at.has, { { { NULL, 0 } } } };
		struct coord_parts *active = &at.has.role[COORD_ACTIVE];
		*active = coord_parts_sum(*active, (struct coord_parts){ NULL, 0 }, t->arena);
		for (int32_t i = 0; i < active->count; i++)
			active->at[i].epoch = 0;
		coord_streams_put(t, coord_streamer_at_record(t->group, m->id, &at, t->arena));
	} else {
		coord_streams_leave(t, m, COORD_MEMBER_LEFT);
	}
	if ((err = coord_streams_write(t, &b->ask->put)) != RK_OK)
		return err;
	if (b->q->member_epoch == COORD_STREAMER_AWAY)
		watch(m);
	wish_end(b);
	return RK_OK;
}

static enum rk_err
admit_growth(struct beat *b, struct rk_str *why)
{
	turn_t *t = &b->t;
	const struct coord_streamer *old = t->old != NULL ? t->old : t->gone;

	if (old == NULL
	    && coord_group_too_large(t->group, t->k->count + 1, COORD_TENANT_MEMBERS_MAX, "members", t->arena, why))
		return RK_GROUP_MAX_SIZE_REACHED;
	t->growth += rk_max(coord_streamer_bytes(t->id, 0) - (old == NULL ? 0 : coord_streamer_bytes(old->id, 0)), 0);
	if (t->topology != t->k->topology)
		t->growth += coord_topology_bytes(t->topology);
	return coord_group_admit(t->group, t->growth, RK_GROWTH_RUNNING, t->arena, why);
}

static bool
has_too_many_offsets(const turn_t *t, const struct coord_streamer *m)
{
	int64_t offsets = t->offsets.count - m->offsets.count;

	if (offsets <= 0)
		return false;
	rk_list_each(&t->k->members, l)
		offsets += rk_of(l, struct coord_streamer, link)->offsets.count;
	return coord_group_too_large(t->group, offsets, TENANT_OFFSETS_MAX, "task offsets", NULL, NULL);
}

static enum rk_err
decide(struct beat *b, struct rk_str *why)
{
	turn_t *t = &b->t;
	enum rk_err err = introduce(b, why);

	if (err == RK_OK)
		err = hear(b, why);
	if (err == RK_OK && b->q->topology != NULL)
		err = hear_topology(b, why);
	if (err == RK_OK)
		err = admit_growth(b, why);
	if (err != RK_OK)
		return err;
	if (t->topology == NULL) /* its record is lost: the member brings it when it joins */
		return WHY(RK_FENCED_MEMBER_EPOCH, t->arena, "The group has no topology. The member must rejoin the group.");
	coord_streams_lay(t);
	if (t->arena->over)
		return RK_RECORD_LIST_TOO_LARGE;
	rk_assert(t->topology->fit != COORD_UNLAID);
	if (t->topology->fit == COORD_INVALID)
		return WHY(t->topology->err, t->arena, "%s", t->topology->why);
	if ((t->topology->fit == COORD_READY && (err = check_owned(b, why)) != RK_OK)
	    || (err = hear_offsets(t, b->q, why)) != RK_OK)
		return err;
	if (t->k->count == 0 && has_too_many_tasks(t, why))
		return RK_GROUP_MAX_SIZE_REACHED;
	if (has_too_many_tasks(t, NULL)) /* a running group keeps its members and its target */
		coord_group_postpone(t->group);
	coord_streams_epoch(t);
	coord_streams_target(t);
	coord_streams_reconcile(t, b->owned);
	rk_assert(t->records > 0 || t->old != NULL || t->arena->over);
	return RK_OK;
}

/* Does the request suggest that the member lost a response with tasks? Kafka would not send them again, and the Streams
 * client cannot ask for them. A lost response means a new connection, on which the client reports what it runs. */
static bool
missed_tasks(const struct beat *b)
{
	const struct coord_tasks_at *was = &b->t.was;
	bool same_epoch = was->previous == was->epoch; /* the epoch does not show whether its last step arrived */

	if (b->t.old == NULL || b->t.old->told_on == b->ask->line)
		return false;
	if (b->q->member_epoch != was->epoch)
		return true;
	if (b->owned == NULL)
		return same_epoch;
	return !coord_tasks_within(b->owned, &was->has)
	    || (same_epoch && was->state != COORD_TASKS_UNREVOKED && !coord_tasks_within(&was->has, b->owned));
}

/* What everybody hears who is in. Returns the epoch that the endpoints will have. */
static int32_t
answer(const struct beat *b, res_t *res)
{
	const turn_t *t = &b->t;
	bool changed = !coord_tasks_same(&t->was.has, &t->at.has);
	/* Endpoint epochs are not stored, so the member's may be from another coordinator and match by chance. */
	bool reconnected = t->old != NULL && b->q->member_epoch != 0 && t->old->heard_on != b->ask->line;
	int32_t endpoints = (int32_t)((uint32_t)t->k->endpoints_epoch
	    + (b->endpoint_moved || (changed && t->says.user_endpoint != NULL)));

	rk_assert(t->topology != NULL);
	rk_assert(rk_str_eq(t->id, b->q->member_id));
	res->member_id = b->q->member_id;
	res->member_epoch = t->at.epoch;
	res->heartbeat_interval_ms = t->conf.heartbeat_ms;
	res->task_offset_interval_ms = t->conf.offsets_ms;
	res->acceptable_recovery_lag = t->conf.lag;
	if (b->q->member_epoch == 0 || changed || missed_tasks(b))
		COORD_TASKS_PUT(*res, t->k, t->at.has, t->arena);
	if (endpoints != b->q->endpoint_information_epoch || reconnected)
		coord_streams_endpoints(t, res);
	res->endpoint_information_epoch = b->fresh ? 0 : endpoints;
	coord_streams_statuses(t, b->ask->version, b->q->shutdown_application, res);
	return t->group->kind == COORD_GROUP_STREAMS ? endpoints : 0;
}

/* The turn is written, or there was nothing to write: what no record holds. */
static void
settled(const struct beat *b, int32_t endpoints, res_t *res)
{
	const turn_t *t = &b->t;
	struct coord_streamer *m = coord_streamer_get(t->k, b->q->member_id);

	rk_assert(m != NULL && m->at.epoch == res->member_epoch);
	rk_assert(t->group->kind == COORD_GROUP_STREAMS && t->k->topology != NULL);
	alive(m, t->conf.session_ms);
	if (t->moved)
		watch(m);
	m->heard_on = b->ask->line;
	if (res->active_tasks.len >= 0)
		m->told_on = b->ask->line;
	int64_t added = t->offsets.count + t->ends.count - m->offsets.count - m->ends.count;
	if (!has_too_many_offsets(t, m)
	    && coord_group_admit(t->group, added * (int64_t)sizeof *m->offsets.at, RK_GROWTH_NEW, NULL, NULL) == RK_OK) {
		keep_offsets(&m->offsets, t->offsets); /* only a hint for the assignor */
		keep_offsets(&m->ends, t->ends);
		coord_streams_resized(t->k, m);
	}
	t->k->endpoints_epoch = endpoints;
	if (t->waits == COORD_WAITS_FOR_MEMBERS && t->k->delay.at_ms == INT64_MAX) {
		t->k->delay.fire = delay_over;
		rk_timer_set(coord_group_timers(t->group), &t->k->delay, rk_now(t->group->home->all->env) + t->conf.delay_ms);
	}
	wish_end(b);
	res->topology_description_required = b->ask->version >= 1 && t->says.topology_epoch >= t->k->topology->told.epoch
	    && coord_streams_wants_drawing(t->k, t->arena);
}

static enum rk_err
stay(struct beat *b, res_t *res, struct kp_create_topics_req *missing, struct rk_str *why)
{
	enum rk_err err = decide(b, why);

	rk_assert(b->q->member_epoch >= 0);
	if (err != RK_OK)
		return err;
	rk_assert(b->t.topology->fit != COORD_INVALID);
	int32_t endpoints = answer(b, res);
	if (b->t.topology->fit == COORD_NO_INTERNAL)
		coord_streams_missing(b->t.topology, b->t.arena, missing);
	if ((err = coord_streams_write(&b->t, b->t.records > 0 ? &b->ask->put : NULL)) == RK_OK)
		settled(b, endpoints, res);
	return err;
}

bool
coord_streams_heartbeat(struct coord_shard *s, struct coord_group_asker *a, const req_t *q, res_t *res,
    struct kp_create_topics_req *missing)
{
	struct beat b = { .q = q, .ask = a };
	struct rk_str why = RK_STR_NULL;

	rk_assert(q->group_id.len > 0 && q->member_id.len > 0); /* it was checked */
	rk_assert(missing->topics.len == 0);
	a->res = res;
	a->member = NULL;
	a->put.done = beaten;
	enum rk_err err = a->arena->over ? RK_RECORD_LIST_TOO_LARGE : enter(&b, coord_shard_state(s), &why);
	if (err == RK_OK)
		err = q->member_epoch < 0 ? leave(&b, res, &why) : stay(&b, res, missing, &why);
	coord_topology_free(b.brought);
	if (err == RK_OK)
		return b.t.records > 0 || coord_shard_settle(s, &a->put);
	if (b.t.group != NULL && b.t.group->kind != COORD_GROUP_STREAMS) { /* it is as it was */
		coord_streams_free(b.t.group);
		if (coord_group_nothing(b.t.group))
			coord_group_drop(b.t.group);
	}
	missing->topics.len = 0;
	refuse(res, err, why);
	return false;
}
