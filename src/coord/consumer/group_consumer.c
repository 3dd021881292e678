/* group_consumer.c - ConsumerGroupHeartbeat: members come, tell, hear, go; and those who are silent.
 *
 * One request is one turn (group_consumer_turn.c): what the member says, the group's epoch, its target, the member's
 * step. The answer leaves when the records of it, and all that it tells of, are committed. */
#include "protocol/gen/consumer_group_heartbeat.h"
#include "src/config/config.h"
#include "src/coord/consumer/group_consumer.h"
#include "base/mem.h"
#include "src/coord/group/group_problems.h"

typedef struct kp_consumer_group_heartbeat_req req_t;
typedef struct kp_consumer_group_heartbeat_res res_t;

enum { TURN_MAX = 256 << 20, AGAIN_MS = 1000 };

/* --- timers */
static void slow_over(struct rk_timer *, int64_t);

/* They go without being asked: what they had is the others'. */
static void
expire(struct coord_consumer *m, struct rk_timer *t, int64_t now_ms, enum coord_cause_kind cause)
{
	if (coord_consumer_remove(m->group, (struct coord_consumer *const[]){ m }, 1, cause, RK_STR_NULL, NULL) == RK_OK)
		return;
	rk_timer_set(coord_group_timers(m->group), t, now_ms + AGAIN_MS); /* it could not be written: it stays a while */
}

static void
session_over(struct rk_timer *t, int64_t now_ms)
{
	expire(rk_of(t, struct coord_consumer, session), t, now_ms, COORD_SESSION_TIMEOUT);
}

static void
slow_over(struct rk_timer *t, int64_t now_ms)
{
	expire(rk_of(t, struct coord_consumer, slow), t, now_ms, COORD_REBALANCE_TIMEOUT);
}

void
coord_consumer_alive(struct coord_consumer *m)
{
	struct coord_group_times times = coord_group_times(m->group->home->all, m->group->name);
	int32_t ms = coord_consumer_classic(m) ? m->says.classic_member_metadata->session_timeout_ms : times.session_ms;

	m->session.fire = session_over;
	rk_timer_set(coord_group_timers(m->group), &m->session, rk_now(m->group->home->all->env) + rk_max(ms, 1));
}

void
coord_consumer_hurry(struct coord_consumer *m)
{
	m->slow.fire = slow_over;
	rk_timer_set(coord_group_timers(m->group), &m->slow,
	    rk_now(m->group->home->all->env) + rk_max(m->says.rebalance_timeout_ms, 1));
}

void
coord_consumer_watch(struct coord_consumer *m)
{
	if (m->at.state == COORD_CONSUMER_UNREVOKED)
		coord_consumer_hurry(m);
	else
		rk_timer_stop(coord_group_timers(m->group), &m->slow);
}

void
coord_consumers_start(struct coord_group *g)
{
	struct coord_consumers *k = g->consumers;

	if (k == NULL)
		return;
	/* Records from an earlier life of the group, whose tombstones were missed, can have higher epochs. */
	k->epoch = rk_max(k->epoch, k->target_epoch);
	rk_list_each(&k->members, l) {
		struct coord_consumer *m = rk_of(l, struct coord_consumer, link);
		k->epoch = rk_max(k->epoch, m->at.epoch);
		coord_consumer_alive(m);
		coord_consumer_watch(m);
	}
}

const char *
coord_consumers_state(const struct coord_group *g)
{
	const struct coord_consumers *k = g->consumers;

	if (k == NULL || k->count == 0)
		return "Empty";
	if (k->epoch > k->target_epoch)
		return "Assigning";
	rk_list_each(&k->members, l) {
		const struct coord_consumer *m = rk_of(l, struct coord_consumer, link);
		if (m->at.state != COORD_CONSUMER_STABLE || m->at.epoch != k->target_epoch)
			return "Reconciling";
	}
	return "Stable";
}

/* --- going */
enum rk_err
coord_consumer_remove(struct coord_group *g, struct coord_consumer *const *who, int32_t count,
    enum coord_cause_kind kind, struct rk_str client_reason, struct coord_write *w)
{
	const coord_consumer_says *first = &who[0]->says;
	struct coord_cause cause = { kind, who[0]->id, first->instance_id, first->client_id, first->client_host,
		client_reason, kind == COORD_REBALANCE_TIMEOUT ? first->rebalance_timeout_ms : 0, count - 1 };
	struct coord_turn t;
	struct rk_arena a;

	rk_assert(g->consumers != NULL && count > 0);
	coord_problems_on_member(g, &cause, first->rebalance_timeout_ms);
	rk_arena_init(&a, TURN_MAX);
	coord_turn_begin(&t, g, &a);
	t.removal = &cause;
	if (!coord_consumer_downgrade(&t, who, count)) {
		for (int32_t i = 0; i < count; i++)
			coord_turn_leave(&t, who[i]);
		t.bump = true;
		coord_turn_epoch(&t);
		/* Nobody is left to be assigned anything: that is done, and who comes next need not wait for the interval. */
		if (count == g->consumers->count)
			coord_turn_put(&t, coord_consumer_target_epoch_record(g, t.epoch, 0, &a));
	}
	struct coord_groups *home = g->home;
	struct rk_str name = rk_arena_str(&a, g->name); /* the group may be made anew */
	enum rk_err err = coord_turn_write(&t, w);
	if (err == RK_OK && t.downgrades)
		coord_consumer_downgraded(home, name);
	rk_arena_free(&a);
	return err;
}

/* --- answers */
static bool
refused(struct coord_group_asker *a, enum rk_err err, struct rk_str why)
{
	res_t *res = a->res;

	kp_defaults(&kp_consumer_group_heartbeat_res_d, res);
	res->error_code = rk_err_wire(err);
	res->error_message = why;
	return false;
}

static void
beaten(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		refused(a, err, RK_STR_NULL);
	coord_group_answer(a);
}

static void
fill_assignment(res_t *res, struct coord_parts p, struct rk_arena *a)
{
	struct kp_consumer_group_heartbeat_res_assignment *out = rk_arena_get(a, 1, sizeof *out);
	int32_t to;

	if (out == NULL)
		return;
	out->topic_partitions.at = rk_arena_get(a, (size_t)coord_parts_topics(p) + 1, sizeof *out->topic_partitions.at);
	for (int32_t i = 0; out->topic_partitions.at != NULL && i < p.count; i = to) {
		struct kp_consumer_group_heartbeat_res_assignment_topic_partitions *t
		    = &out->topic_partitions.at[out->topic_partitions.len++];
		to = coord_parts_run(p, i);
		t->topic_id = p.at[i].topic;
		t->partitions.at = coord_parts_indexes(p, i, to, a);
		t->partitions.len = to - i;
	}
	res->assignment = out;
}

/* --- is the request one at all? In Kafka's order, with Kafka's words. */
static struct rk_str
supported(const struct conf *c, struct rk_arena *a)
{
	struct rk_str s = rk_lit("");

	for (uint32_t i = 0; i < c->group_consumer_assignors.count; i++)
		s = rk_arena_print(a, "%.*s%s%s", s.len, s.at, i == 0 ? "" : ", ", c->group_consumer_assignors.at[i]);
	return s;
}

static const char *
joining_lacks(const req_t *q, int16_t version)
{
	if (q->rebalance_timeout_ms == -1)
		return "RebalanceTimeoutMs must be provided in first request.";
	if (q->topic_partitions.len != 0)
		return "TopicPartitions must be empty when (re-)joining.";
	if (q->subscribed_topic_names.len < 0 && (version < 1 || q->subscribed_topic_regex.len < 0))
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.";
	return NULL;
}

static const char *
lacks(const req_t *q, int16_t version)
{
	if (q->member_id.len <= 0 && (version >= 1 || q->member_epoch != 0))
		return "MemberId can't be empty.";
	if (q->group_id.len <= 0)
		return "GroupId can't be empty.";
	if (q->instance_id.len == 0)
		return "InstanceId can't be empty.";
	if (q->rack_id.len == 0)
		return "RackId can't be empty.";
	if (q->member_epoch > 0 || q->member_epoch == COORD_CONSUMER_LEFT)
		return NULL;
	if (q->member_epoch == 0)
		return joining_lacks(q, version);
	if (q->member_epoch == COORD_CONSUMER_AWAY)
		return q->instance_id.len < 0 ? "InstanceId can't be null." : NULL;
	return "MemberEpoch is invalid.";
}

void
coord_assignors_tell(const struct conf *c)
{
	for (uint32_t i = 0; i < c->group_consumer_assignors.count; i++)
		if (coord_assignor_named(rk_str_of(c->group_consumer_assignors.at[i])) == NULL)
			rk_say(RK_WARN, "group.consumer.assignors: the assignor %s is not supported, so groups that request it use another "
			    "one. Remove it from the list. The supported assignors are uniform and range.",
			    c->group_consumer_assignors.at[i]);
	for (uint32_t i = 0; i < c->group_share_assignors.count; i++)
		if (strcmp(c->group_share_assignors.at[i], "simple") != 0
		    && strcmp(c->group_share_assignors.at[i], "org.apache.kafka.coordinator.group.assignor.SimpleAssignor") != 0)
			rk_say(RK_WARN, "group.share.assignors: the assignor %s is not supported. Share groups use the simple assignor.",
			    c->group_share_assignors.at[i]);
}

enum rk_err
coord_consumer_check(const struct core *core, const req_t *q, const struct coord_group_asker *a, struct rk_str *why)
{
	const struct conf *c = core_settings(core);
	const char *text = lacks(q, a->version);

	if (text != NULL) {
		*why = rk_str_of(text);
		return RK_INVALID_REQUEST;
	}
	if (q->server_assignor.len < 0)
		return RK_OK;
	for (uint32_t i = 0; i < c->group_consumer_assignors.count; i++)
		if (rk_str_is(q->server_assignor, c->group_consumer_assignors.at[i]))
			return RK_OK;
	struct rk_str list = supported(c, a->arena);
	*why = rk_arena_print(a->arena, "ServerAssignor %.*s is not supported. Supported assignors: %.*s.",
	    q->server_assignor.len, q->server_assignor.at, list.len, list.at);
	return RK_UNSUPPORTED_ASSIGNOR;
}

/* --- who asks */
#define WHY(...) (*why = rk_arena_print(t->arena, __VA_ARGS__))
#define TEXT(s) (s).len, (s).at

static enum rk_err
fenced(struct coord_turn *t, int32_t told, int32_t known, const char *which, struct rk_str *why)
{
	WHY("The consumer group member has a %s member epoch (%d) than the one known by the group coordinator (%d). "
	    "The member must abandon all its partitions and rejoin.", which, told, known);
	return RK_FENCED_MEMBER_EPOCH;
}

/* A member that has missed the last answer may come with the epoch before, when it has nothing but what it may have. */
static enum rk_err
check_epoch(struct coord_turn *t, const struct coord_consumer *m, const req_t *q, const struct coord_parts *owned,
    struct rk_str *why)
{
	if (q->member_epoch > m->at.epoch)
		return fenced(t, q->member_epoch, m->at.epoch, "greater", why);
	if (q->member_epoch < m->at.epoch && q->member_epoch != 0
	    && (q->member_epoch != m->at.previous || owned == NULL || !coord_parts_within(*owned, m->at.has)))
		return fenced(t, q->member_epoch, m->at.epoch, "smaller", why);
	return RK_OK;
}

static enum rk_err
find_static(struct coord_turn *t, const req_t *q, struct coord_consumer **m, struct rk_str *why)
{
	*m = coord_consumer_get(t->k, q->member_id); /* nearly always, and the others are a walk */
	if (*m == NULL || !(*m)->known || !rk_str_eq((*m)->says.instance_id, q->instance_id))
		*m = coord_consumer_static(t->k, q->instance_id);
	if (*m == NULL) {
		WHY("Instance id %.*s is unknown.", TEXT(q->instance_id));
		return RK_UNKNOWN_MEMBER_ID;
	}
	if (!rk_str_eq((*m)->id, q->member_id)) {
		WHY("Static member %.*s with instance id %.*s was fenced by member %.*s.", TEXT(q->member_id), TEXT(q->instance_id),
		    TEXT((*m)->id));
		return RK_FENCED_INSTANCE_ID;
	}
	return RK_OK;
}

static enum rk_err
find_dynamic(struct coord_turn *t, const req_t *q, struct coord_consumer **m, struct rk_str *why)
{
	*m = coord_consumer_get(t->k, q->member_id);
	if (*m == NULL || !(*m)->known) {
		WHY("Member %.*s is not a member of group %.*s.", TEXT(q->member_id), TEXT(q->group_id));
		return RK_UNKNOWN_MEMBER_ID;
	}
	return RK_OK;
}

static void
come_new(struct coord_turn *t, struct rk_str id)
{
	t->id = id;
	t->says = (coord_consumer_says){ .instance_id = RK_STR_NULL, .rack_id = RK_STR_NULL, .client_id = rk_lit(""),
		.client_host = rk_lit(""), .subscribed_topic_regex = rk_lit(""), .rebalance_timeout_ms = -1,
		.server_assignor = RK_STR_NULL };
}

/* The turn is about the member that asks; it may be a new one, when it joins. */
static enum rk_err
introduce(struct coord_turn *t, const req_t *q, struct rk_str id, const struct coord_parts *owned, struct rk_str *why)
{
	bool joins = q->member_epoch == 0;
	struct coord_consumer *m = !joins ? NULL : q->instance_id.len >= 0 ? coord_consumer_static(t->k, q->instance_id)
	    : coord_consumer_get(t->k, id);
	enum rk_err err = RK_OK;

	if (joins && (m == NULL || !m->known)) {
		come_new(t, id);
		return RK_OK;
	}
	if (joins && q->instance_id.len >= 0) {
		if (m->at.epoch != COORD_CONSUMER_AWAY && !coord_consumer_classic(m)) {
			WHY("Static member %.*s with instance id %.*s cannot join the group because the instance id is owned by a "
			    "member.", TEXT(id), TEXT(q->instance_id));
			return RK_UNRELEASED_INSTANCE_ID;
		}
		coord_turn_replace(t, m, id);
		return RK_OK;
	}
	if (!joins)
		err = q->instance_id.len >= 0 ? find_static(t, q, &m, why) : find_dynamic(t, q, &m, why);
	if (err == RK_OK)
		err = check_epoch(t, m, q, owned, why);
	if (err == RK_OK)
		coord_turn_member(t, m);
	return err;
}

/* --- what it says */
static int
by_text(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

/* Sorted, each once, as Kafka writes them down. */
void
coord_consumer_names_set(coord_consumer_says *s, const struct rk_str *name, int32_t len, struct rk_arena *a)
{
	struct rk_str *at = rk_arena_get(a, (size_t)rk_max(len, 0) + 1, sizeof *at);
	int32_t n = 0;

	if (at == NULL)
		return;
	for (int32_t i = 0; i < len; i++)
		at[i] = name[i].len < 0 ? rk_lit("") : name[i];
	qsort(at, (size_t)rk_max(len, 0), sizeof *at, by_text);
	for (int32_t i = 0; i < len; i++)
		if (n == 0 || !rk_str_eq(at[n - 1], at[i]))
			at[n++] = at[i];
	s->subscribed_topic_names.at = at;
	s->subscribed_topic_names.len = n;
}

static enum rk_err
hear(struct coord_turn *t, const struct coord_group_asker *a, const req_t *q, struct rk_str *why)
{
	coord_consumer_says *s = &t->says;

	if (q->subscribed_topic_regex.len > 0 && !rk_str_eq(q->subscribed_topic_regex, s->subscribed_topic_regex)) {
		struct rk_str what;
		enum rk_err err = coord_regex_check(q->subscribed_topic_regex, t->arena, &what);
		if (err != RK_OK) {
			WHY("SubscribedTopicRegex `%.*s` is not a valid regular expression: %.*s.", TEXT(q->subscribed_topic_regex),
			    TEXT(what));
			return err;
		}
	}
	if (q->instance_id.len >= 0)
		s->instance_id = q->instance_id;
	if (q->rack_id.len >= 0)
		s->rack_id = q->rack_id;
	if (q->rebalance_timeout_ms >= 0)
		s->rebalance_timeout_ms = q->rebalance_timeout_ms;
	if (q->server_assignor.len >= 0)
		s->server_assignor = q->server_assignor;
	if (q->subscribed_topic_names.len >= 0)
		coord_consumer_names_set(s, q->subscribed_topic_names.at, q->subscribed_topic_names.len, t->arena);
	if (q->subscribed_topic_regex.len >= 0)
		s->subscribed_topic_regex = q->subscribed_topic_regex;
	s->client_id = a->client_id.len < 0 ? rk_lit("") : a->client_id;
	s->client_host = a->client_host;
	s->classic_member_metadata = NULL;
	return RK_OK;
}

static const struct coord_parts *
take_owned(const req_t *q, struct coord_parts *p, struct rk_arena *a)
{
	int64_t n = 0;

	for (int32_t i = 0; i < q->topic_partitions.len; i++)
		n += rk_max(q->topic_partitions.at[i].partitions.len, 0);
	if (q->topic_partitions.len < 0)
		return NULL;
	*p = coord_parts_make((int32_t)rk_min(n, INT32_MAX / 2), a);
	for (int32_t i = 0; i < q->topic_partitions.len; i++)
		coord_parts_add_all(p, q->topic_partitions.at[i].topic_id, q->topic_partitions.at[i].partitions.at,
		    q->topic_partitions.at[i].partitions.len, NULL);
	coord_parts_sort(p);
	return p;
}

/* --- the heartbeat */
/* The group, made when a member may make it. */
static enum rk_err
enter(struct coord_groups *home, const req_t *q, struct coord_turn *t, struct rk_arena *a, struct rk_str *why)
{
	struct coord_group *g = coord_group_get(home, q->group_id);

	t->arena = a;
	if (q->member_epoch != 0 || (g != NULL && !coord_ways(g)->classic)) {
		if (g != NULL && g->kind == COORD_GROUP_CONSUMER) {
			coord_turn_begin(t, g, a);
			return RK_OK;
		}
		if (g == NULL)
			WHY(q->member_epoch < 0 ? "Group %.*s not found." : "Consumer group %.*s not found.", TEXT(q->group_id));
		else
			WHY("Group %.*s is not a consumer group.", TEXT(q->group_id));
		return RK_GROUP_ID_NOT_FOUND;
	}
	if (g == NULL)
		g = coord_group_make(home, q->group_id, COORD_GROUP_SIMPLE);
	coord_turn_begin(t, g, a);
	return coord_consumer_upgrade(t, why);
}

void
coord_consumer_undo(struct coord_group *g)
{
	if (g->kind == COORD_GROUP_CONSUMER)
		return;
	coord_consumers_free(g);
	if (coord_group_nothing(g))
		coord_group_drop(g);
}

/* It leaves for good, or for a while. */
static bool
leave(struct coord_turn *t, struct coord_group_asker *a, const req_t *q, res_t *res)
{
	struct coord_consumer *m;
	struct rk_str why = RK_STR_NULL;
	enum rk_err err = q->instance_id.len >= 0 ? find_static(t, q, &m, &why) : find_dynamic(t, q, &m, &why);

	if (err != RK_OK)
		return refused(a, err, why);
	res->member_id = q->member_id;
	res->member_epoch = q->member_epoch;
	a->put.done = beaten;
	if (q->member_epoch == COORD_CONSUMER_AWAY) {
		coord_turn_member(t, m);
		t->at.has = coord_parts_sum(m->at.has, (struct coord_parts){ NULL, 0 }, t->arena);
		for (int32_t i = 0; i < t->at.has.count; i++)
			t->at.has.at[i].epoch = 0;
		t->at = (struct coord_consumer_at){ COORD_CONSUMER_AWAY, 0, COORD_CONSUMER_STABLE, t->at.has, { NULL, 0 } };
		coord_turn_put(t, coord_consumer_at_record(t->group, m->id, &t->at, t->arena));
		err = coord_turn_write(t, &a->put);
		if (err == RK_OK)
			coord_consumer_watch(m);
	} else {
		err = coord_consumer_remove(t->group, &m, 1, COORD_MEMBER_LEFT, RK_STR_NULL, &a->put);
	}
	return err == RK_OK || refused(a, err, RK_STR_NULL);
}

/* Whether the member may have missed its current assignment. A client that gives up on a response closes its
 * connection, and librdkafka 2.12 does not send a full request afterwards. The member's epoch proves that it has the
 * assignment only if the last reconciliation step raised that epoch; a revocation, for example, does not. */
static bool
may_have_missed_assignment(const struct coord_turn *t, const struct coord_group_asker *a, const req_t *q)
{
	return t->old->told_on != a->line && (q->member_epoch != t->was.epoch || t->was.previous == t->was.epoch);
}

/* What everybody hears who is in. */
static bool
answer(struct coord_turn *t, struct coord_group_asker *a, const req_t *q, res_t *res)
{
	bool whole = q->member_epoch == 0
	    || (q->rebalance_timeout_ms != -1 && q->topic_partitions.len >= 0
		&& (q->subscribed_topic_names.len >= 0 || q->subscribed_topic_regex.len >= 0));
	enum rk_err err = RK_OK;

	res->member_id = rk_arena_str(a->arena, t->id); /* the member may go before the answer leaves */
	res->member_epoch = t->at.epoch;
	res->heartbeat_interval_ms = coord_group_times(t->group->home->all, t->group->name).heartbeat_ms;
	if (whole || !coord_parts_eq(t->was.has, t->at.has) || t->old == NULL || may_have_missed_assignment(t, a, q))
		fill_assignment(res, t->at.has, a->arena);
	a->put.done = beaten;
	if (t->records == 0) {
		coord_consumer_alive(t->old);
		coord_turn_seen(t);
		t->old->told_on = a->line;
		return coord_shard_settle(t->group->home->shard, &a->put);
	}
	struct coord_group *g = t->group;
	bool moved = !t->placed || t->was.epoch != t->at.epoch || t->was.state != t->at.state
	    || !coord_parts_eq(t->was.leaves, t->at.leaves);
	err = coord_turn_write(t, &a->put);
	if (err != RK_OK) {
		coord_consumer_undo(g);
		return refused(a, err, RK_STR_NULL);
	}
	struct coord_consumer *m = coord_consumer_get(g->consumers, t->id);
	rk_assert(m != NULL && m->known);
	coord_consumer_alive(m);
	m->told_on = a->line;
	if (moved)
		coord_consumer_watch(m);
	return true;
}

bool
coord_consumer_heartbeat(struct coord_shard *s, struct coord_group_asker *a, const req_t *q, res_t *res)
{
	struct coord_groups *home = coord_shard_state(s);
	int32_t most = home->all->conf->group_consumer_max_size;
	struct rk_str why = RK_STR_NULL, id = q->member_id;
	const struct coord_parts *owned;
	struct coord_parts has;
	struct coord_turn t;

	a->res = res;
	a->member = NULL;
	rk_assert(q->group_id.len > 0 && (q->member_id.len > 0 || q->member_epoch == 0)); /* it was checked */
	enum rk_err err = enter(home, q, &t, a->arena, &why);
	if (err != RK_OK) {
		struct coord_group *g = coord_group_get(home, q->group_id);
		if (g != NULL)
			coord_consumer_undo(g);
		return refused(a, err, why);
	}
	if (q->member_epoch < 0)
		return leave(&t, a, q, res);
	if (id.len <= 0) {
		struct rk_uuid u = rk_env_uuid(home->all->env);
		char text[RK_UUID_TEXT];
		id = rk_arena_print(a->arena, "%s", rk_uuid_text(u, text));
	}
	owned = take_owned(q, &has, a->arena);
	if (t.k->count >= most && coord_consumer_get(t.k, id) == NULL && coord_consumer_static(t.k, q->instance_id) == NULL) {
		why = rk_arena_print(a->arena, "The consumer group has reached its maximum capacity of %d members.", most);
		err = RK_GROUP_MAX_SIZE_REACHED;
	}
	if (err == RK_OK)
		err = introduce(&t, q, id, owned, &why);
	if (err == RK_OK)
		err = hear(&t, a, q, &why);
	if (err == RK_OK)
		err = coord_turn_admit(&t, &why);
	if (err == RK_OK && a->arena->over)
		err = RK_UNKNOWN_SERVER_ERROR;
	if (err != RK_OK) {
		coord_consumer_undo(t.group);
		return refused(a, err, why);
	}
	t.asker = a;
	coord_turn_subscribe(&t);
	coord_turn_refresh(&t);
	if (t.too_complex) {
		why = rk_arena_print(a->arena, "SubscribedTopicRegex `%.*s` takes too many steps to match a topic's name. Simplify "
		    "it, and avoid nested or adjacent repetitions such as (a+)+ or .*.*.", TEXT(t.says.subscribed_topic_regex));
		coord_consumer_undo(t.group);
		return refused(a, RK_INVALID_REGULAR_EXPRESSION, why);
	}
	coord_turn_epoch(&t);
	coord_turn_target(&t);
	coord_turn_reconcile(&t, owned);
	return answer(&t, a, q, res);
}
