/* sharer.c - a member of a share group: its heartbeats, and who leads what it is to read. */
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/share_group_heartbeat.h"
#include "src/cmd/client/client_in.h"
#include "src/cmd/client/request/describe.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/perf.h"
#include "src/cmd/client/settings.h"
#include "src/cmd/client/sharer.h"

enum { AGAIN_MS = 100, WARN_MS = 10000, PARTITIONS_MAX = 1 << 20 };

static void
give_up(struct cmd_sharer *s)
{
	if (!s->failed)
		cmd_fail(s->a, "%s (%s)", s->c.why, rk_err_name(s->c.err));
	s->failed = true;
}

static void
learn_soon(struct cmd_sharer *s)
{
	s->learn_ms = rk_min(s->learn_ms, cmd_now_ms() + AGAIN_MS);
}

/* A request got no answer. A login that is refused, or a broker without share groups, does not pass. */
static void
unanswered(struct cmd_sharer *s)
{
	enum rk_err e = s->c.err;

	learn_soon(s);
	if (!cmd_is_connection_error(e)) {
		give_up(s);
	} else if (s->warned_ms == 0 || cmd_now_ms() - s->warned_ms > WARN_MS) {
		cmd_fail(s->a, "%s; retrying", s->c.why);
		s->warned_ms = cmd_now_ms();
	}
}

void
cmd_sharer_refused(struct cmd_sharer *s, int16_t wire, struct rk_str message)
{
	enum rk_err e = rk_err_of_wire(wire);

	learn_soon(s);
	/* A leader has no better word than the last for a partition whose state is being made or deleted. */
	if (!rk_err_retriable(e) && e != RK_UNKNOWN_SERVER_ERROR && !cmd_client_good(&s->c, wire, message))
		give_up(s);
}

struct cmd_sharer_session *
cmd_sharer_session(struct cmd_sharer *s, int32_t node)
{
	for (uint32_t i = 0; i < s->sessions; i++)
		if (s->session[i].node == node)
			return &s->session[i];
	struct cmd_sharer_session *n = rk_mem_room((void **)&s->session, s->sessions, &s->session_cap, sizeof *n);
	*n = (struct cmd_sharer_session){.node = node};
	s->sessions++;
	return n;
}

void
cmd_sharer_lost(struct cmd_sharer *s, int32_t node)
{
	cmd_client_hang_up(&s->c, node);
	for (uint32_t i = 0; i < s->sessions; i++)
		if (s->session[i].node == node)
			s->session[i].epoch = 0;
	for (int32_t p = 0; p < s->parts; p++)
		if (s->part[p].session == node)
			s->part[p].session = -1;
}

bool
cmd_sharer_call(struct cmd_sharer *s, int32_t node, int16_t key, const void *req, void *res)
{
	if (cmd_client_broker(&s->c, node) == NULL)
		cmd_client_fail(&s->c, RK_BROKER_NOT_AVAILABLE, "broker %d is not in the cluster", node);
	else if (cmd_client_call(&s->c, node, key, req, res))
		return true;
	cmd_sharer_lost(s, node);
	unanswered(s);
	return false;
}

/* --- the cluster */

/* Which partitions are to be read: the group and the brokers have to mean the same topic. */
static void
mark_mine(struct cmd_sharer *s)
{
	for (int32_t p = 0; p < s->parts; p++)
		s->part[p].mine = false;
	for (int32_t i = 0; i < s->assigneds; i++)
		if (rk_uuid_eq(s->id, s->assigned_id) && s->assigned[i] >= 0 && s->assigned[i] < s->parts)
			s->part[s->assigned[i]].mine = true;
		else
			learn_soon(s);
}

static void
take_leaders(struct cmd_sharer *s, const struct kp_metadata_res_topics *t)
{
	int32_t count = rk_min(t->partitions.len, PARTITIONS_MAX);

	if (!rk_uuid_eq(s->id, t->topic_id)) {
		for (uint32_t i = 0; i < s->sessions; i++)
			cmd_sharer_lost(s, s->session[i].node);
		s->id = t->topic_id;
		s->parts = 0;
	}
	if (count > s->parts)
		s->part = rk_mem_grow(s->part, (size_t)count * sizeof *s->part);
	for (; s->parts < count; s->parts++)
		s->part[s->parts] = (struct cmd_sharer_part){.leader = -1, .session = -1};
	for (int32_t i = 0; i < count; i++) {
		int32_t p = t->partitions.at[i].partition_index;
		if (p >= 0 && p < s->parts && (s->part[p].leader = t->partitions.at[i].leader_id) < 0)
			learn_soon(s);
	}
	mark_mine(s);
}

/* Any broker that is known will do when the first is gone, and those of the command line after them. */
static bool
redial(struct cmd_sharer *s)
{
	struct cmd_client *c = &s->c;

	for (uint32_t i = 0; i < c->brokers; i++) {
		const struct cmd_broker *b = &c->broker[i];
		struct rk_str at = rk_arena_print(&c->arena, "[%.*s]:%d", b->host.len, b->host.at, b->port);
		if (at.at != NULL && cmd_client_redial(c, at.at))
			return true;
	}
	return cmd_client_redial(c, cmd_props_get(&c->props, "bootstrap.servers"));
}

/* Nothing is held meanwhile: the answers so far are given up. */
static void
learn(struct cmd_sharer *s)
{
	struct kp_metadata_res res;
	struct cmd_client *c = &s->c;

	s->learn_ms = cmd_now_ms() + rk_max(cmd_client_prop_ms(c, "metadata.max.age.ms", 300000), AGAIN_MS);
	if (!cmd_client_brokers(c) && !(redial(s) && cmd_client_brokers(c))) {
		unanswered(s);
		return;
	}
	rk_arena_free(&s->kept);
	s->kept = c->arena;
	rk_arena_init(&c->arena, s->kept.limit);
	if (!cmd_metadata(c, CMD_ANY, (struct cmd_metadata_query){&s->topic, .count = 1}, &res)) {
		unanswered(s);
	} else if (res.topics.len == 1 && res.topics.at[0].error_code == 0) {
		take_leaders(s, &res.topics.at[0]);
	} else if (res.topics.len == 1) {
		cmd_sharer_refused(s, res.topics.at[0].error_code, RK_STR_NULL);
		s->learn_ms = cmd_now_ms() + 5 * AGAIN_MS;
	}
}

/* --- the group */

static bool
find_coordinator(struct cmd_sharer *s)
{
	struct kp_find_coordinator_req req = {.key = s->group, .coordinator_keys = {&s->group, 1}};
	struct kp_find_coordinator_res res;

	if (!cmd_client_call(&s->c, CMD_ANY, KP_FIND_COORDINATOR, &req, &res))
		unanswered(s);
	else if (res.coordinators.len == 1 && res.coordinators.at[0].error_code == 0)
		s->coordinator = res.coordinators.at[0].node_id;
	else if (res.coordinators.len == 1)
		cmd_sharer_refused(s, res.coordinators.at[0].error_code, res.coordinators.at[0].error_message);
	return s->coordinator >= 0;
}

static void
take_assignment(struct cmd_sharer *s, const struct kp_share_group_heartbeat_res_assignment *a)
{
	s->assigneds = 0;
	if (a != NULL && a->topic_partitions.len > 0 && a->topic_partitions.at[0].partitions.len > 0) {
		s->assigned_id = a->topic_partitions.at[0].topic_id;
		s->assigneds = a->topic_partitions.at[0].partitions.len;
		size_t bytes = (size_t)s->assigneds * sizeof *s->assigned;
		s->assigned = memcpy(rk_mem_grow(s->assigned, bytes), a->topic_partitions.at[0].partitions.at, bytes);
	}
	mark_mine(s);
}

/* Every heartbeat names the topic, so that every answer has the assignment and a lost one does not matter. */
static void
beat(struct cmd_sharer *s)
{
	struct kp_share_group_heartbeat_req req = {.group_id = s->group,
	    .member_id = rk_str_of(s->member),
	    .member_epoch = s->epoch,
	    .rack_id = rk_str_of(cmd_props_get(&s->c.props, "client.rack")),
	    .subscribed_topic_names = {&s->topic, 1}};
	struct kp_share_group_heartbeat_res res;

	req.rack_id = req.rack_id.len > 0 ? req.rack_id : RK_STR_NULL;
	s->beat_ms = cmd_now_ms() + AGAIN_MS;
	if (s->coordinator < 0 && !find_coordinator(s))
		return;
	if (!cmd_sharer_call(s, s->coordinator, KP_SHARE_GROUP_HEARTBEAT, &req, &res)) {
		s->coordinator = -1;
		return;
	}
	enum rk_err e = rk_err_of_wire(res.error_code);
	if (s->epoch > 0 && (e == RK_UNKNOWN_MEMBER_ID || e == RK_FENCED_MEMBER_EPOCH || e == RK_GROUP_ID_NOT_FOUND)) {
		s->epoch = 0;
		take_assignment(s, NULL);
	} else if (e != RK_OK) {
		s->coordinator = -1;
		cmd_sharer_refused(s, res.error_code, res.error_message);
	} else {
		s->epoch = res.member_epoch;
		if (res.assignment != NULL)
			take_assignment(s, res.assignment);
		/* A new group has partitions to give a moment after its first answer, not an interval later. */
		s->haste_ms = s->assigneds > 0 ? INT32_MAX : rk_min(s->haste_ms * 3 / 2, INT32_MAX);
		s->beat_ms = cmd_now_ms() + rk_min(rk_max(res.heartbeat_interval_ms, 1), s->haste_ms);
	}
}

/* --- a life */

static bool
fit_for_sharing(const struct cmd_args *a, const struct cmd_props *p)
{
	static const char *const never[] = {"auto.offset.reset", "enable.auto.commit", "group.instance.id",
	    "isolation.level", "partition.assignment.strategy", "interceptor.classes", "session.timeout.ms",
	    "heartbeat.interval.ms", "group.protocol", "group.remote.assignor"};
	static const char *const numbers[] = {"max.poll.records", "fetch.min.bytes", "fetch.max.bytes",
	    "fetch.max.wait.ms"};
	const char *v = cmd_props_get(p, "share.acquire.mode");
	int64_t n;

	if (v != NULL && strcasecmp(v, "batch_optimized") != 0 && strcasecmp(v, "record_limit") != 0)
		return !cmd_fail(a, "Invalid value %s for configuration share.acquire.mode: it must be "
				    "batch_optimized or record_limit", v);
	for (uint32_t i = 0; i < rk_countof(never); i++)
		if (cmd_props_get(p, never[i]) != NULL)
			return !cmd_fail(a, "%s cannot be set when using a share group.", never[i]);
	for (uint32_t i = 0; i < rk_countof(numbers); i++)
		if ((v = cmd_props_get(p, numbers[i])) != NULL
		    && !(rk_str_int(rk_str_of(v), &n) && n >= (i == 0) && n <= INT32_MAX))
			return !cmd_fail(a, "Invalid value %s for configuration %s: it must be a number, at least %d",
			    v, numbers[i], i == 0);
	return true;
}

bool
cmd_sharer_open(struct cmd_sharer *s, const struct cmd_props *p)
{
	struct rk_uuid me;

	s->coordinator = -1;
	s->haste_ms = AGAIN_MS;
	s->failed = true;
	cmd_settings_warn(p);
	if (!fit_for_sharing(s->a, p))
		return false;
	if (!cmd_client_open_as(&s->c, cmd_props_get(p, "bootstrap.servers"), p, false))
		return !cmd_fail(s->a, "%s", s->c.why);
	if (getentropy(&me, sizeof me) != 0)
		return !cmd_fail(s->a, "cannot get random bytes from the kernel");
	rk_uuid_text(me, s->member);
	s->c.name = cmd_props_get(&s->c.props, "client.id");
	s->group = rk_str_of(cmd_props_get(&s->c.props, "group.id"));
	s->failed = false;
	cmd_rd_listen();
	return true;
}

bool
cmd_sharer_poll(struct cmd_sharer *s, int64_t wait_ms)
{
	int64_t until = cmd_now_ms() + wait_ms;

	cmd_sharer_commit(s);
	if (s->helds > 0 && cmd_now_ms() >= s->beat_ms)
		beat(s);
	while (s->helds == 0 && !s->failed && !cmd_rd_stopped()) {
		rk_arena_reset(&s->c.arena);
		if (cmd_now_ms() >= s->learn_ms)
			learn(s);
		if (!s->failed && cmd_now_ms() >= s->beat_ms)
			beat(s);
		int64_t left = rk_max(rk_min(until, rk_min(s->beat_ms, s->learn_ms)) - cmd_now_ms(), 0);
		if (!s->failed && !cmd_sharer_fetch(s, left))
			cmd_perf_sleep_us(rk_min(left, AGAIN_MS) * 1000);
		if (cmd_now_ms() >= until)
			break;
	}
	return s->helds > 0;
}

void
cmd_sharer_close(struct cmd_sharer *s)
{
	struct kp_share_group_heartbeat_req req = {.group_id = s->group,
	    .member_id = rk_str_of(s->member),
	    .member_epoch = -1,
	    .rack_id = RK_STR_NULL,
	    .subscribed_topic_names = {NULL, -1}};
	struct kp_share_group_heartbeat_res res;

	cmd_sharer_commit(s);
	for (uint32_t i = 0; i < s->sessions; i++)
		cmd_sharer_end(s, &s->session[i]);
	if (s->epoch > 0 && (s->coordinator >= 0 || find_coordinator(s)))
		(void)cmd_sharer_call(s, s->coordinator, KP_SHARE_GROUP_HEARTBEAT, &req, &res);
	cmd_client_close(&s->c);
	rk_arena_free(&s->kept);
	rk_mem_put(s->held);
	rk_mem_put(s->assigned);
	rk_mem_put(s->part);
	rk_mem_put(s->session);
}
