/* group_consumer_classic.c - between the protocols: classic members in a group of consumers, and groups that change.
 *
 * A member that comes with JoinGroup is a member like the others; what it hears is put into its protocol's words: its
 * epoch is its generation, a target that it is not at is a rebalance (it joins again and says what it still has), its
 * partitions are an assignment that nobody but the coordinator made. A group of classic consumers becomes one of these
 * when a member of the new protocol joins, and is a classic one again when only classic members are left; either way
 * if group.consumer.migration.policy allows it. */
#include "base/set.h"
#include "protocol/gen/consumer_protocol.h"
#include "protocol/gen/heartbeat.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/leave_group.h"
#include "protocol/gen/sync_group.h"
#include "src/config/config.h"
#include "src/coord/consumer/group_consumer.h"
#include "base/mem.h"

typedef struct kp_consumer_protocol_subscription subscription_t;
typedef struct kp_consumer_group_member_metadata_value_classic_member_metadata classic_t;

enum { SUBSCRIPTION_MAX = 3, TURN_MAX = 256 << 20 };

/* --- the embedded protocol's bytes */
static int16_t
version_of(struct rk_str b)
{
	return b.len < 2 ? -1 : (int16_t)rk_get16(b.at);
}

static bool
read_subscription(struct rk_str b, struct rk_arena *a, subscription_t *s)
{
	int16_t v = version_of(b);

	kp_defaults(&kp_consumer_protocol_subscription_d, s);
	return v >= 0 && kp_read(&kp_consumer_protocol_subscription_d, (int16_t)rk_min(v, SUBSCRIPTION_MAX), b.at + 2,
	    (size_t)b.len - 2, a, s, NULL) == RK_OK;
}

static struct coord_parts
owned_of(const struct core *c, const subscription_t *s, struct rk_arena *a)
{
	struct coord_parts p;
	int64_t n = 0;

	for (int32_t i = 0; i < s->owned_partitions.len; i++)
		n += rk_max(s->owned_partitions.at[i].partitions.len, 0);
	p = coord_parts_make((int32_t)n, a);
	for (int32_t i = 0; i < s->owned_partitions.len; i++) {
		const struct core_topic *t = core_topic_named((struct core *)(uintptr_t)c, s->owned_partitions.at[i].topic);
		if (t != NULL)
			coord_parts_add_all(&p, t->id, s->owned_partitions.at[i].partitions.at, s->owned_partitions.at[i].partitions.len,
			    NULL);
	}
	coord_parts_sort(&p);
	return p;
}

/* What SyncGroup hands out: version 0 to 3, topics by name. */
static struct rk_str
assignment_bytes(struct core *c, struct coord_parts p, int16_t version, struct rk_arena *a)
{
	struct kp_consumer_protocol_assignment v = { .user_data = RK_STR_NULL };
	int32_t to;

	v.assigned_partitions.at = rk_arena_get(a, (size_t)coord_parts_topics(p) + 1, sizeof *v.assigned_partitions.at);
	for (int32_t i = 0; v.assigned_partitions.at != NULL && i < p.count; i = to) {
		const struct core_topic *t = core_topic_of(c, p.at[i].topic);
		to = coord_parts_run(p, i);
		if (t == NULL)
			continue;
		struct kp_consumer_protocol_assignment_assigned_partitions *o
		    = &v.assigned_partitions.at[v.assigned_partitions.len++];
		o->topic = t->name;
		o->partitions.at = coord_parts_indexes(p, i, to, a);
		o->partitions.len = to - i;
	}
	version = (int16_t)rk_min(rk_max(version, 0), SUBSCRIPTION_MAX);
	return coord_bytes(version, &kp_consumer_protocol_assignment_d, version, &v, a);
}

/* False: it cannot be read. Who was given nothing has an empty one. */
static bool
read_assignment(struct rk_str b, struct rk_arena *a, struct kp_consumer_protocol_assignment *v)
{
	int16_t version = version_of(b);

	kp_defaults(&kp_consumer_protocol_assignment_d, v);
	return b.len <= 0 || (version >= 0 && kp_read(&kp_consumer_protocol_assignment_d,
	    (int16_t)rk_min(version, SUBSCRIPTION_MAX), b.at + 2, (size_t)b.len - 2, a, v, NULL) == RK_OK);
}

static struct coord_parts
assignment_parts(struct core *c, struct rk_str b, int32_t epoch, struct rk_arena *a)
{
	struct kp_consumer_protocol_assignment v;
	struct coord_parts p = { NULL, 0 };
	int64_t n = 0;

	if (!read_assignment(b, a, &v))
		return p;
	for (int32_t i = 0; i < v.assigned_partitions.len; i++)
		n += rk_max(v.assigned_partitions.at[i].partitions.len, 0);
	p = coord_parts_make((int32_t)n, a);
	for (int32_t i = 0; i < v.assigned_partitions.len; i++) {
		const struct core_topic *t = core_topic_named(c, v.assigned_partitions.at[i].topic);
		for (int32_t k = 0; t != NULL && k < v.assigned_partitions.at[i].partitions.len; k++)
			coord_parts_add(&p, t->id, v.assigned_partitions.at[i].partitions.at[k], epoch);
	}
	coord_parts_sort(&p);
	return p;
}

/* --- a classic member's own */
static const classic_t *
classic_of(const coord_consumer_says *s)
{
	return s->classic_member_metadata;
}

static struct rk_str
protocol_of(const coord_consumer_says *s)
{
	const classic_t *c = classic_of(s);

	return c == NULL || c->supported_protocols.len <= 0 ? RK_STR_NULL : c->supported_protocols.at[0].name;
}

/* What it has for a protocol; null: it does not have that one. */
static struct rk_str
metadata_of(const coord_consumer_says *s, struct rk_str protocol)
{
	const classic_t *c = classic_of(s);

	for (int32_t i = 0; i < c->supported_protocols.len; i++)
		if (rk_str_eq(c->supported_protocols.at[i].name, protocol))
			return c->supported_protocols.at[i].metadata;
	return RK_STR_NULL;
}

static void
count_protocols(struct coord_known *k, const coord_consumer_says *s)
{
	const classic_t *c = classic_of(s);

	coord_known_speaker(k);
	for (int32_t i = 0; i < c->supported_protocols.len; i++)
		coord_known_says(k, c->supported_protocols.at[i].name);
}

/* Is there a protocol that all classic members have? As Kafka, with what this one said before. */
static bool
fits(const struct coord_consumers *k, const struct kp_join_group_req *q)
{
	struct coord_known known = { 0 };
	int32_t members = 0;
	bool fit = false;

	if (!rk_str_is(q->protocol_type, "consumer") || q->protocols.len <= 0)
		return false;
	rk_list_each(&k->members, l) {
		const struct coord_consumer *m = rk_of(l, struct coord_consumer, link);
		if (!m->known || !coord_consumer_classic(m))
			continue;
		count_protocols(&known, &m->says);
		members++;
	}
	for (int32_t i = 0; i < q->protocols.len && !fit; i++)
		fit = coord_known_by(&known, q->protocols.at[i].name) == members;
	coord_known_free(&known);
	return fit;
}

/* It is to do the next step (join, sync) in the time its rebalances may take; a time that runs goes on. */
static void
hurry(struct coord_consumer *m, bool anew)
{
	if (!anew && m->slow.place != 0)
		return;
	coord_consumer_hurry(m);
}

/* --- JoinGroup */
static bool
refused(struct kp_join_group_res *res, enum rk_err err, struct rk_str member)
{
	res->error_code = rk_err_wire(err);
	res->generation_id = -1;
	res->member_id = member.len < 0 ? rk_lit("") : member;
	return false;
}

static void
joined(struct coord_write *w, enum rk_err err)
{
	struct coord_group_asker *a = rk_of(w, struct coord_group_asker, put);

	if (err != RK_OK)
		refused(a->res, err, ((struct kp_join_group_res *)a->res)->member_id);
	coord_group_answer(a);
}

static enum rk_err
introduce(struct coord_turn *t, const struct kp_join_group_req *q, struct rk_str id)
{
	bool named = q->member_id.len > 0;
	struct coord_consumer *m = q->group_instance_id.len >= 0 ? coord_consumer_static(t->k, q->group_instance_id)
								: coord_consumer_get(t->k, id);

	if (q->group_instance_id.len >= 0 && named && m == NULL)
		return RK_UNKNOWN_MEMBER_ID;
	if (q->group_instance_id.len >= 0 && named && !rk_str_eq(m->id, id))
		return RK_FENCED_INSTANCE_ID;
	if (m == NULL || !m->known) {
		t->id = id;
		t->says = (coord_consumer_says){ .instance_id = q->group_instance_id, .rack_id = RK_STR_NULL,
			.subscribed_topic_regex = rk_lit(""), .server_assignor = RK_STR_NULL };
	} else if (q->group_instance_id.len >= 0 && !named) {
		coord_turn_replace(t, m, id);
	} else {
		coord_turn_member(t, m);
	}
	return RK_OK;
}

static bool
hear(struct coord_turn *t, const struct coord_group_asker *a, const struct kp_join_group_req *q, subscription_t *sub)
{
	classic_t *c = rk_arena_get(t->arena, 1, sizeof *c);
	coord_consumer_says *s = &t->says;

	if (c == NULL || !read_subscription(q->protocols.at[0].metadata, t->arena, sub))
		return false;
	c->session_timeout_ms = q->session_timeout_ms;
	c->supported_protocols.at = rk_arena_get(t->arena, (size_t)q->protocols.len, sizeof *c->supported_protocols.at);
	for (int32_t i = 0; c->supported_protocols.at != NULL && i < q->protocols.len; i++) {
		c->supported_protocols.at[i].name = q->protocols.at[i].name;
		c->supported_protocols.at[i].metadata = q->protocols.at[i].metadata;
	}
	c->supported_protocols.len = q->protocols.len;
	s->classic_member_metadata = c;
	if (sub->rack_id.len >= 0)
		s->rack_id = sub->rack_id;
	s->rebalance_timeout_ms = a->version >= 1 && q->rebalance_timeout_ms >= 0 ? q->rebalance_timeout_ms
										  : q->session_timeout_ms;
	s->client_id = a->client_id.len < 0 ? rk_lit("") : a->client_id;
	s->client_host = a->client_host;
	s->server_assignor = RK_STR_NULL;
	s->subscribed_topic_regex = rk_lit("");
	coord_consumer_names_set(s, sub->topics.at, sub->topics.len, t->arena);
	return true;
}

static struct rk_str
new_id(const struct coord_group *g, struct rk_arena *a)
{
	struct rk_uuid u = rk_env_uuid(g->home->all->env);
	char text[RK_UUID_TEXT];

	return rk_arena_print(a, "%s.%" PRId32, rk_uuid_text(u, text), g->consumers->epoch);
}

/* An unknown member that still owns partitions was removed, and must learn that it has lost them. Some clients then
 * repeat their claim with a new ID. That ID ends in the group's epoch, which any removal raises. */
static bool
was_removed(const struct coord_consumers *k, const struct kp_join_group_req *q, struct coord_parts owned,
    struct rk_arena *a)
{
	const struct coord_consumer *m = coord_consumer_get(k, q->member_id);

	if (q->member_id.len <= 0 || owned.count == 0 || (m != NULL && m->known))
		return false;
	struct rk_str end = rk_arena_print(a, ".%" PRId32, k->epoch), id = q->member_id;
	return id.len < end.len || !rk_str_eq((struct rk_str){ id.at + id.len - end.len, end.len }, end);
}

static bool
finish_join(struct coord_turn *t, struct coord_group_asker *a, const struct kp_join_group_req *q,
    struct kp_join_group_res *res)
{
	struct coord_group *g = t->group;

	res->error_code = 0;
	res->generation_id = t->at.epoch;
	res->protocol_type = rk_lit("consumer");
	res->protocol_name = rk_arena_str(a->arena, q->protocols.at[0].name);
	res->leader = rk_lit("");
	res->member_id = rk_arena_str(a->arena, t->id);
	a->put.done = joined;
	enum rk_err err = coord_turn_write(t, &a->put);
	if (err != RK_OK)
		return refused(res, err, q->member_id);
	struct coord_consumer *m = coord_consumer_get(g->consumers, t->id);
	rk_assert(m != NULL && m->known);
	coord_consumer_alive(m);
	hurry(m, true); /* its sync is next */
	return true;
}

/* It takes the place of the last one of the consumer protocol: the group is a classic one at once. */
static bool
downgrade_join(struct coord_turn *t, struct coord_group_asker *a, struct kp_join_group_res *res, bool *waits)
{
	struct coord_groups *home = t->group->home;
	struct rk_str name = rk_arena_str(a->arena, t->group->name); /* the group is made anew */

	if (t->gone == NULL || coord_consumer_classic(t->gone) || !coord_consumer_downgrade(t, &t->gone, 1))
		return false;
	res->generation_id = t->epoch;
	res->protocol_type = rk_lit("consumer");
	res->member_id = rk_arena_str(a->arena, t->id);
	res->leader = rk_lit("");
	a->put.done = joined;
	enum rk_err err = coord_turn_write(t, &a->put);
	*waits = err == RK_OK;
	if (err != RK_OK) {
		refused(res, err, rk_lit(""));
		return true;
	}
	coord_consumer_downgraded(home, name);
	res->protocol_name = rk_arena_str(a->arena, coord_group_get(home, name)->protocol);
	return true;
}

bool
coord_consumer_join(struct coord_group *g, struct coord_group_asker *a, const struct kp_join_group_req *q,
    struct kp_join_group_res *res)
{
	struct coord_consumers *k = g->consumers;
	struct coord_parts owned;
	subscription_t sub;
	struct coord_turn t;
	bool waits;

	if (!coord_group_admits_classic(g)) { /* KAFKA-20640 */
		rk_say(RK_INFO, "Cannot join the consumer group %.*s with the classic protocol because the group migration is "
		    "disabled.", g->name.len, g->name.at);
		return refused(res, RK_INCONSISTENT_GROUP_PROTOCOL, rk_lit(""));
	}
	if (k->count >= g->home->all->conf->group_consumer_max_size && coord_consumer_get(k, q->member_id) == NULL
	    && coord_consumer_static(k, q->group_instance_id) == NULL)
		return refused(res, RK_GROUP_MAX_SIZE_REACHED, rk_lit(""));
	if (!fits(k, q))
		return refused(res, RK_INCONSISTENT_GROUP_PROTOCOL, rk_lit(""));
	struct rk_str id = q->member_id.len > 0 ? q->member_id : new_id(g, a->arena);
	if (q->member_id.len <= 0 && q->group_instance_id.len < 0 && a->version >= 4) /* KIP-394 */
		return refused(res, RK_MEMBER_ID_REQUIRED, id);
	coord_turn_begin(&t, g, a->arena);
	enum rk_err err = introduce(&t, q, id);
	if (err == RK_OK && !hear(&t, a, q, &sub))
		err = RK_INCONSISTENT_GROUP_PROTOCOL;
	if (err != RK_OK)
		return refused(res, err, rk_lit(""));
	owned = owned_of(g->home->core, &sub, a->arena);
	err = was_removed(k, q, owned, a->arena) ? RK_UNKNOWN_MEMBER_ID : coord_turn_admit(&t, NULL);
	if (err != RK_OK)
		return refused(res, err, rk_lit(""));
	t.asker = a;
	coord_turn_subscribe(&t);
	if (downgrade_join(&t, a, res, &waits))
		return waits;
	coord_turn_refresh(&t);
	coord_turn_epoch(&t);
	coord_turn_target(&t);
	coord_turn_reconcile(&t, &owned);
	return finish_join(&t, a, q, res);
}

/* --- SyncGroup, Heartbeat */
static enum rk_err
who(const struct coord_consumers *k, struct rk_str id, struct rk_str instance, struct coord_consumer **m)
{
	*m = instance.len >= 0 ? coord_consumer_static(k, instance) : coord_consumer_get(k, id);
	if (*m == NULL || !(*m)->known)
		return RK_UNKNOWN_MEMBER_ID;
	if (instance.len >= 0 && !rk_str_eq((*m)->id, id))
		return RK_FENCED_INSTANCE_ID;
	return coord_consumer_classic(*m) ? RK_OK : RK_UNKNOWN_MEMBER_ID;
}

bool
coord_consumer_sync(struct coord_group *g, struct coord_group_asker *a, const struct kp_sync_group_req *q,
    struct kp_sync_group_res *res)
{
	struct coord_consumer *m;
	enum rk_err err = who(g->consumers, q->member_id, q->group_instance_id, &m);

	if (err == RK_OK && m->at.epoch != q->generation_id)
		err = RK_ILLEGAL_GENERATION;
	if (err == RK_OK && ((q->protocol_type.len >= 0 && !rk_str_is(q->protocol_type, "consumer"))
	    || (q->protocol_name.len >= 0 && !rk_str_eq(q->protocol_name, protocol_of(&m->says)))))
		err = RK_INCONSISTENT_GROUP_PROTOCOL;
	if (err == RK_OK && m->at.epoch < g->consumers->target_epoch && m->at.state != COORD_CONSUMER_UNREVOKED) {
		hurry(m, false);
		err = RK_REBALANCE_IN_PROGRESS;
	}
	res->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return false;
	rk_timer_stop(coord_group_timers(g), &m->slow);
	coord_consumer_alive(m);
	res->protocol_type = rk_lit("consumer");
	res->protocol_name = rk_arena_str(a->arena, protocol_of(&m->says));
	res->assignment = assignment_bytes(g->home->core, m->at.has,
	    version_of(classic_of(&m->says)->supported_protocols.at[0].metadata), a->arena);
	a->code = &res->error_code;
	a->put.done = coord_group_written;
	return coord_shard_settle(g->home->shard, &a->put);
}

/* It waits for others to give back what is to be its own: to join again would bring nothing yet. */
static bool
waits(const struct coord_consumer *m)
{
	for (int32_t i = 0; i < m->target.count; i++)
		if (coord_parts_find(&m->at.has, m->target.at[i].topic, m->target.at[i].index) == NULL
		    && coord_consumer_owner(m->group->consumers, m->target.at[i].topic, m->target.at[i].index) != NULL)
			return true;
	return false;
}

/* No other member may be sending heartbeats that would do this. If the write fails, the next heartbeat tries again. */
static void
update_target(struct coord_group *g)
{
	struct coord_turn t;
	struct rk_arena a;

	rk_arena_init(&a, TURN_MAX);
	coord_turn_begin(&t, g, &a);
	coord_turn_epoch(&t);
	coord_turn_target(&t);
	if (t.records > 0)
		(void)!coord_turn_write(&t, NULL);
	else if (!a.over)
		coord_turn_seen(&t);
	rk_arena_free(&a);
}

bool
coord_consumer_classic_heartbeat(struct coord_group *g, const struct kp_heartbeat_req *q, struct kp_heartbeat_res *res)
{
	struct coord_consumer *m;
	enum rk_err err = who(g->consumers, q->member_id, q->group_instance_id, &m);

	if (err == RK_OK && m->at.epoch != q->generation_id)
		err = RK_ILLEGAL_GENERATION;
	if (err == RK_OK) {
		coord_consumer_alive(m);
		update_target(g);
		if (m->at.epoch < g->consumers->target_epoch || m->at.state == COORD_CONSUMER_UNREVOKED
		    || (m->at.state == COORD_CONSUMER_UNRELEASED && !waits(m))) {
			hurry(m, false);
			err = RK_REBALANCE_IN_PROGRESS;
		}
	}
	res->error_code = rk_err_wire(err);
	return false;
}

struct statics {
	struct rk_set instances;
	struct coord_consumer **member; /* by the index in instances */
};

static struct statics
statics_of(const struct coord_consumers *k, struct rk_arena *a)
{
	struct statics s = { rk_set_make(a, k->count), rk_arena_get(a, (size_t)k->count + 1, sizeof *s.member) };

	rk_list_each(&k->members, l) {
		struct coord_consumer *m = rk_of(l, struct coord_consumer, link);
		if (s.member != NULL && m->known && m->says.instance_id.len >= 0
		    && !rk_set_seen(&s.instances, m->says.instance_id, 0))
			s.member[s.instances.count - 1] = m;
	}
	return s;
}

/* --- LeaveGroup */
static enum rk_err
leaver(const struct coord_consumers *k, const struct statics *s, struct rk_str id, struct rk_str instance,
    struct coord_consumer **m)
{
	const struct rk_set_entry *e = rk_set_find(&s->instances, instance, 0);

	*m = instance.len < 0 ? coord_consumer_get(k, id) : e != NULL ? s->member[e->index] : NULL;
	if (*m == NULL || !(*m)->known)
		return RK_UNKNOWN_MEMBER_ID;
	return instance.len >= 0 && id.len > 0 && !rk_str_eq((*m)->id, id) ? RK_FENCED_INSTANCE_ID : RK_OK;
}

bool
coord_consumer_classic_leave(struct coord_group *g, struct coord_group_asker *a, const struct kp_leave_group_req *q,
    struct kp_leave_group_res *res)
{
	int32_t n = a->version < 3 ? 1 : rk_max(q->members.len, 0), count = 0;
	struct statics statics = statics_of(g->consumers, a->arena);
	struct rk_set left = rk_set_make(a->arena, n);
	struct coord_consumer **gone = rk_arena_get(a->arena, (size_t)n + 1, sizeof(struct coord_consumer *));

	if (a->version >= 3)
		res->members.at = rk_arena_get(a->arena, (size_t)n + 1, sizeof *res->members.at);
	if (gone == NULL || (a->version >= 3 && res->members.at == NULL)) {
		res->error_code = rk_err_wire(RK_UNKNOWN_SERVER_ERROR);
		return false;
	}
	for (int32_t i = 0; i < n; i++) {
		struct rk_str id = a->version < 3 ? q->member_id : q->members.at[i].member_id;
		struct rk_str instance = a->version < 3 ? RK_STR_NULL : q->members.at[i].group_instance_id;
		enum rk_err err = leaver(g->consumers, &statics, id, instance, &gone[count]);
		if (err == RK_OK && rk_set_seen(&left, gone[count]->id, 0))
			err = RK_UNKNOWN_MEMBER_ID;
		count += err == RK_OK;
		if (a->version < 3) {
			res->error_code = rk_err_wire(err);
			continue;
		}
		res->members.at[i].member_id = id;
		res->members.at[i].group_instance_id = instance;
		res->members.at[i].error_code = rk_err_wire(err);
		res->members.len = i + 1;
	}
	if (count == 0 || a->arena->over) /* without memory a member may be listed twice */
		return false;
	a->code = &res->error_code;
	a->put.done = coord_group_written;
	enum rk_err err = coord_consumer_remove(g, gone, count, COORD_MEMBER_LEFT,
	    a->version >= 5 && n == 1 ? q->members.at[0].reason : RK_STR_NULL, &a->put);
	if (err != RK_OK)
		res->error_code = rk_err_wire(err);
	return err == RK_OK;
}

/* --- a classic group becomes one of consumers */
/* Whether the members depend on user data in their assignments, which the coordinator's assignors cannot produce.
 * Kafka Streams does so even before its first assignment. librdkafka's cooperative-sticky does not: its leader only
 * echoes the user data of the subscriptions. */
static bool
needs_user_data(const struct coord_group *g, struct rk_arena *a)
{
	struct kp_consumer_protocol_assignment had;

	if (rk_str_is(g->protocol, "cooperative-sticky"))
		return false;
	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		if (m->protocols > 0 && rk_str_is(m->protocol[0].name, "stream"))
			return true;
		if (read_assignment(m->assignment, a, &had) && had.user_data.len > 0)
			return true;
	}
	return false;
}

/* The messages are Kafka's. */
static enum rk_err
may_upgrade(const struct coord_group *g, struct rk_arena *a, struct rk_str *why)
{
	const char *because = NULL;

	if (!coord_group_may_migrate(g, "upgrade"))
		because = "online upgrade is disabled";
	else if (!rk_str_is(g->protocol_type, "consumer"))
		because = "the group does not use the consumer embedded protocol";
	else if (g->count > g->home->all->conf->group_consumer_max_size)
		because = "the group size exceeds the consumer group maximum size";
	else if (needs_user_data(g, a))
		because = "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default "
		    "assignor before re-attempting the upgrade";
	if (because == NULL)
		return RK_OK;
	*why = rk_arena_print(a, "Cannot upgrade classic group %.*s to consumer group because %s.", g->name.len, g->name.at,
	    because);
	return RK_GROUP_ID_NOT_FOUND;
}

static struct rk_str
subscription_bytes(const struct coord_group *g, const struct coord_group_member *m)
{
	struct rk_str bytes = g->protocol.len >= 0 ? coord_group_metadata(g, m) : RK_STR_NULL;

	return bytes.len <= 0 && m->protocols > 0 ? m->protocol[0].metadata : bytes;
}

/* What a classic member has told, as a record of this kind; false: it cannot be read. */
static bool
translate(const struct coord_group *g, const struct coord_group_member *m, struct rk_arena *a, coord_consumer_says *s)
{
	struct rk_str bytes = subscription_bytes(g, m);
	classic_t *c = rk_arena_get(a, 1, sizeof *c);
	subscription_t sub;

	if (c == NULL || bytes.len <= 0 || !read_subscription(bytes, a, &sub))
		return false;
	c->session_timeout_ms = m->session_ms;
	c->supported_protocols.len = m->protocols;
	c->supported_protocols.at = rk_arena_get(a, (size_t)m->protocols + 1, sizeof *c->supported_protocols.at);
	for (int32_t i = 0; c->supported_protocols.at != NULL && i < m->protocols; i++) {
		c->supported_protocols.at[i].name = m->protocol[i].name;
		c->supported_protocols.at[i].metadata = m->protocol[i].metadata;
	}
	*s = (coord_consumer_says){ .instance_id = m->instance, .rack_id = sub.rack_id, .client_id = m->client_id,
		.client_host = m->client_host, .subscribed_topic_regex = rk_lit(""), .rebalance_timeout_ms = m->rebalance_ms,
		.server_assignor = RK_STR_NULL, .classic_member_metadata = c };
	coord_consumer_names_set(s, sub.topics.at, sub.topics.len, a);
	return true;
}

/* What the members have is all there is: the target of such a group can be what its members have. A
 * static member that comes back as a consumer would not make another one, and with Kafka what nobody had at that moment
 * (in a rebalance, or added since) is nobody's until the next change. */
static bool
dealt_out(struct coord_turn *t, int64_t partitions)
{
	struct coord_group *g = t->group;
	int64_t n = 0;

	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		n += assignment_parts(g->home->core, m->assignment, g->generation, t->arena).count;
	}
	return n == partitions;
}

struct holding { /* the partitions of a classic member at an upgrade */
	struct coord_parts assigned, revoking;
	int32_t generation; /* of its subscription's owned partitions */
};

static int
newest_first(const void *a, const void *b)
{
	const struct holding *x = *(struct holding *const *)a, *y = *(struct holding *const *)b;

	return x->generation != y->generation ? (x->generation < y->generation ? 1 : -1) : (x > y) - (x < y);
}

/* Adds the partitions to taken, and returns those that were not in it. */
static struct coord_parts
take_free(struct rk_set *taken, struct coord_parts p, int32_t epoch, struct rk_arena *a)
{
	struct coord_parts got = coord_parts_make(p.count, a);

	for (int32_t i = 0; i < p.count; i++)
		if (!rk_set_seen(taken, rk_set_id(&p.at[i].topic), p.at[i].index))
			coord_parts_add(&got, p.at[i].topic, p.at[i].index, epoch);
	return got;
}

/* One entry per member, in the group's order; NULL if the arena is exhausted. A cooperative member keeps reading the
 * partitions that its last JoinGroup listed as owned, even if its stored assignment no longer has them. Those are
 * pending revocation until it joins without them. A claim is stale if the partition is assigned to another member, or
 * claimed in a later generation. */
static struct holding *
holdings(struct coord_turn *t)
{
	struct coord_group *g = t->group;
	struct holding *h = rk_arena_get(t->arena, (size_t)g->count, sizeof *h);
	struct holding **order = rk_arena_get(t->arena, (size_t)g->count, sizeof(struct holding *));
	int64_t total = 0;
	int32_t n = 0;

	if (h == NULL || order == NULL)
		return NULL;
	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		subscription_t sub;
		if (!read_subscription(subscription_bytes(g, m), t->arena, &sub))
			return NULL;
		h[n] = (struct holding){ assignment_parts(g->home->core, m->assignment, g->generation, t->arena),
			owned_of(g->home->core, &sub, t->arena), sub.generation_id };
		total += (int64_t)h[n].assigned.count + h[n].revoking.count;
		order[n] = &h[n];
		n++;
	}
	struct rk_set taken = rk_set_make(t->arena, total);
	qsort(order, (size_t)n, sizeof(struct holding *), newest_first);
	for (int32_t i = 0; i < n; i++)
		(void)take_free(&taken, h[i].assigned, g->generation, t->arena);
	for (int32_t i = 0; i < n; i++)
		order[i]->revoking = take_free(&taken, order[i]->revoking, g->generation, t->arena);
	return h;
}

/* Kafka's order: all of one kind, then all of the next. */
static bool
translate_all(struct coord_turn *t)
{
	struct coord_group *g = t->group;
	struct coord_consumer_at at = { g->generation, g->generation, COORD_CONSUMER_STABLE, { NULL, 0 }, { NULL, 0 } };

	coord_consumer_says *s = rk_arena_get(t->arena, (size_t)g->count, sizeof *s);
	const coord_consumer_says **all = rk_arena_get(t->arena, (size_t)g->count, sizeof(const coord_consumer_says *));
	struct kp_consumer_protocol_assignment had;
	int32_t n = 0;

	rk_assert(g->count > 0);
	if (s == NULL || all == NULL)
		return true; /* the arena is over: it is not written */
	coord_turn_put(t, coord_group_tombstone(g, t->arena));
	rk_list_each(&g->members, l) {
		const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
		if (!translate(g, m, t->arena, &s[n]) || !read_assignment(m->assignment, t->arena, &had))
			return false; /* as if it had nothing, another would be given what it reads */
		coord_turn_put(t, coord_consumer_member_record(g, m->id, &s[n], t->arena));
		all[n] = &s[n];
		n++;
	}
	int64_t partitions, hash = coord_turn_hash(t, all, n, &partitions);
	if (g->state != COORD_GROUP_STABLE)
		hash = 0; /* of no topics: whoever takes the next turn makes a new epoch and target */
	t->bump = !dealt_out(t, partitions);
	coord_turn_put(t, coord_consumer_epoch_record(g, g->generation, hash, t->arena));
	const struct holding *held = holdings(t);
	if (held == NULL)
		return t->arena->over; /* then it is not written */
	for (int step = 0; step < 2; step++) {
		const struct holding *h = held;
		rk_list_each(&g->members, l) {
			const struct coord_group_member *m = rk_of(l, struct coord_group_member, link);
			at.has = h->assigned;
			at.leaves = h->revoking;
			at.state = at.leaves.count > 0 ? COORD_CONSUMER_UNREVOKED : COORD_CONSUMER_STABLE;
			h++;
			coord_turn_put(t, step == 0 ? coord_consumer_target_record(g, m->id, &at.has, t->arena)
						   : coord_consumer_at_record(g, m->id, &at, t->arena));
		}
		if (step == 0)
			coord_turn_put(t, coord_consumer_target_epoch_record(g, g->generation, 0, t->arena));
	}
	return true;
}

enum rk_err
coord_consumer_upgrade(struct coord_turn *t, struct rk_str *why)
{
	struct coord_group *g = t->group;
	struct coord_groups *home = g->home;
	enum rk_err err = g->count == 0 ? RK_OK : may_upgrade(g, t->arena, why);

	if (err != RK_OK)
		return err;
	if (g->count == 0) { /* nobody is in it: what is left of it goes with the first record of the other kind */
		if (g->kind == COORD_GROUP_CLASSIC || g->offsets.count > 0)
			coord_turn_put(t, coord_group_tombstone(g, t->arena));
		coord_group_end_classic(g);
		return RK_OK;
	}
	if (!translate_all(t)) {
		*why = rk_arena_print(t->arena, "Cannot upgrade classic group %.*s to consumer group because the embedded consumer "
		    "protocol is malformed.", g->name.len, g->name.at);
		return RK_GROUP_ID_NOT_FOUND;
	}
	home->own = true; /* the classic members stay until it is written */
	err = coord_turn_write(t, NULL);
	home->own = false;
	if (err != RK_OK)
		return err;
	coord_event_written(home->shard,
	    coord_group_converted_event(g->name, "consumer", "a member joined with that protocol"), RK_OK);
	coord_group_end_classic(g);
	coord_consumers_start(g);
	bool bump = t->bump;
	coord_turn_begin(t, g, t->arena);
	t->bump = bump;
	return RK_OK;
}

/* --- and back */
struct stayer { /* a member of the classic group that comes out of it */
	struct rk_str id;
	const coord_consumer_says *says;
	struct coord_parts has; /* what is its own, and what it is to give back and may still use */
};

/* Those without gone, and the one that the turn is about; 0: there is nobody, or one of the consumer protocol. */
static int32_t
stayers(struct coord_turn *t, struct coord_consumer *const *gone, int32_t count, struct stayer **s)
{
	int32_t n = 0;
	struct rk_set leaving = rk_set_make(t->arena, count);

	for (int32_t i = 0; i < count; i++)
		rk_set_add(&leaving, gone[i]->id, 0);
	*s = rk_arena_get(t->arena, (size_t)t->k->count + 1, sizeof **s);
	if (*s == NULL)
		return 0;
	rk_list_each(&t->k->members, l) {
		const struct coord_consumer *m = rk_of(l, struct coord_consumer, link);
		if (rk_set_find(&leaving, m->id, 0) != NULL)
			continue;
		if (!m->known || !coord_consumer_classic(m))
			return 0;
		(*s)[n++] = (struct stayer){ m->id, &m->says, coord_parts_sum(m->at.has, m->at.leaves, t->arena) };
	}
	if (t->id.len >= 0)
		(*s)[n++] = (struct stayer){ t->id, &t->says, coord_parts_sum(t->at.has, t->at.leaves, t->arena) };
	return n;
}

/* The protocol that all have: the first such of the first. */
static struct rk_str
common_protocol(const struct stayer *s, int32_t n)
{
	const classic_t *first = classic_of(s[0].says);
	struct rk_str common = RK_STR_NULL;
	struct coord_known known = { 0 };

	rk_assert(n > 0);
	for (int32_t k = 0; k < n; k++)
		count_protocols(&known, s[k].says);
	for (int32_t i = 0; i < first->supported_protocols.len && common.len < 0; i++)
		if (coord_known_by(&known, first->supported_protocols.at[i].name) == n)
			common = first->supported_protocols.at[i].name;
	coord_known_free(&known);
	return common;
}

/* A downgrade always rebalances, because only then does a member learn that it leads and must watch the topics. The
 * record has no leader, so that whoever loads it begins that rebalance (group.c), and each member has what it had.
 * With Kafka's record of the targets, two members could have one partition after a failover. */
static struct kp_pair
classic_record(struct coord_turn *t, const struct stayer *s, int32_t n)
{
	struct coord_group *g = t->group;
	struct kp_group_metadata_value v;

	kp_defaults(&kp_group_metadata_value_d, &v);
	v.protocol_type = rk_lit("consumer");
	v.generation = t->epoch;
	v.protocol = common_protocol(s, n);
	v.leader = RK_STR_NULL;
	v.current_state_timestamp = rk_wall(g->home->all->env) + rk_clock_behind_ms(g->home->all->env);
	v.members.at = rk_arena_get(t->arena, (size_t)n, sizeof *v.members.at);
	for (int32_t i = 0; v.members.at != NULL && i < n; i++) {
		struct rk_str bytes = metadata_of(s[i].says, v.protocol);
		bytes = bytes.len >= 0 ? bytes : rk_lit("");
		v.members.at[v.members.len++] = (struct kp_group_metadata_value_members){ s[i].id, s[i].says->instance_id,
			s[i].says->client_id, s[i].says->client_host, s[i].says->rebalance_timeout_ms,
			classic_of(s[i].says)->session_timeout_ms, bytes,
			assignment_bytes(g->home->core, s[i].has, version_of(bytes), t->arena) };
	}
	return coord_group_record_of(g->name, &v, t->arena);
}

bool
coord_consumer_downgrade(struct coord_turn *t, struct coord_consumer *const *gone, int32_t count)
{
	struct coord_group *g = t->group;
	struct kp_pair r[3];
	struct stayer *s;
	int32_t n = coord_group_may_migrate(g, "downgrade") ? stayers(t, gone, count, &s) : 0;

	if (n == 0 || n > g->home->all->conf->group_max_size)
		return false;
	for (int kind = 0; kind < 3; kind++) {
		if (kind == 2)
			coord_turn_put(t, coord_consumer_target_epoch_record(g, -1, 0, t->arena));
		rk_list_each(&g->consumers->members, l) {
			coord_consumer_tombstones(g, rk_of(l, struct coord_consumer, link)->id, r, t->arena);
			coord_turn_put(t, r[kind]);
		}
		if (t->id.len >= 0) {
			coord_consumer_tombstones(g, t->id, r, t->arena);
			coord_turn_put(t, r[kind]);
		}
	}
	rk_list_each(&g->consumers->patterns, l)
		coord_turn_put(t, coord_consumer_pattern_record(g, rk_of(l, struct coord_pattern, link)->text, NULL, -1, 0,
		    t->arena));
	coord_consumers_tombstones(g, r, t->arena);
	coord_turn_put(t, r[1]);
	coord_turn_put(t, r[2]);
	coord_turn_put(t, classic_record(t, s, n));
	t->downgrades = true;
	return true;
}

void
coord_consumer_downgraded(struct coord_groups *home, struct rk_str name)
{
	struct coord_group *g = coord_group_get(home, name);

	rk_assert(g != NULL && g->kind == COORD_GROUP_CLASSIC && g->consumers == NULL && g->count > 0);
	coord_event_written(home->shard, coord_group_converted_event(name, "classic", "only classic members remain"), RK_OK);
	coord_group_start_sessions(g);
	coord_rebalance_note(g, COORD_PROTOCOL_CHANGED, NULL, RK_STR_NULL);
	coord_group_prepare(g);
}
