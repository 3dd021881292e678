/* group.c - see group.h. Metadata and assignments are JSON objects whose member tasks lists task IDs. */
#include "src/connect/worker/group.h"
#include "protocol/gen/heartbeat.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/leave_group.h"
#include "protocol/gen/sync_group.h"
#include "src/cmd/client/group.h"

#define PROTOCOL_TYPE "connect"
#define PROTOCOL "rookery-1"

static struct rk_str
group_id(const struct connect_group *g)
{
	return rk_str_of(g->worker->settings->group_id);
}

/* The caller holds the monitor. A lease of 0 is reserved for a worker that has never had one. */
static void
end_lease(struct connect_group *g)
{
	struct connect_runtime *r = &g->worker->runtime;

	r->lease_until_ms = rk_min(r->lease_until_ms, 1);
}

static void
set_member(struct connect_group *g, struct rk_str member, int32_t generation)
{
	host_monitor_enter(g->monitor);
	rk_str_copy(g->member, sizeof g->member, member);
	g->generation = generation;
	g->has_synced = false;
	if (member.len == 0)
		end_lease(g);
	host_monitor_notify(g->monitor);
	host_monitor_leave(g->monitor);
}

/* The caller holds the monitor. Heartbeats do not keep a member in the group if it does not complete a rebalance within
 * rebalance.timeout.ms. */
static void
extend_lease(struct connect_group *g, int64_t sent_ms, bool is_stable)
{
	struct connect_runtime *r = &g->worker->runtime;

	if (r->lease_until_ms <= host_clock_ms())
		host_event_set(r->wakeup);
	if (is_stable)
		g->stable_ms = rk_max(g->stable_ms, sent_ms);
	r->lease_until_ms = rk_max(r->lease_until_ms, rk_min(sent_ms + g->session_ms, g->stable_ms + g->rebalance_ms));
}

/* --- heartbeats. They have a connection of their own, so that they go on while the herder waits for a rebalance. */

static bool
send_heartbeat(struct cmd_client *c, void *arg)
{
	struct connect_group *g = arg;
	struct kp_heartbeat_req req = { .group_id = group_id(g), .group_instance_id = RK_STR_NULL };
	struct kp_heartbeat_res res;
	int32_t node;

	host_monitor_enter(g->monitor);
	req.member_id = rk_arena_str(&c->arena, rk_str_of(g->member));
	req.generation_id = g->generation;
	host_monitor_leave(g->monitor);
	if (req.generation_id < 0)
		return true;
	c->limit_ms = g->heartbeat_ms + 1000;
	int64_t sent_ms = host_clock_ms();
	if (!cmd_coordinator(c, 0, req.group_id, &node) || !cmd_client_call(c, node, KP_HEARTBEAT, &req, &res))
		return false;
	enum rk_err e = rk_err_of_wire(res.error_code);
	bool is_member = e == RK_OK || e == RK_REBALANCE_IN_PROGRESS,
	     is_out = e == RK_UNKNOWN_MEMBER_ID || e == RK_ILLEGAL_GENERATION;
	host_monitor_enter(g->monitor);
	bool is_current = rk_str_is(req.member_id, g->member);
	if (is_current && is_member && g->stable_ms > 0)
		extend_lease(g, sent_ms, e == RK_OK && g->has_synced);
	if (is_current && e == RK_UNKNOWN_MEMBER_ID)
		end_lease(g);
	if (is_current && g->generation == req.generation_id && e != RK_OK && (is_member || is_out)) {
		g->must_rejoin = true;
		host_event_set(g->worker->runtime.wakeup);
	}
	host_monitor_leave(g->monitor);
	return is_member || is_out || cmd_client_good(c, res.error_code, RK_STR_NULL);
}

static void
run_heartbeats(void *arg)
{
	struct connect_group *g = arg;
	struct connect_admin admin;
	struct connect_error e;

	connect_admin_init(&admin, &g->worker->settings->props);
	for (bool was_good = true;;) {
		host_sleep_ms(was_good ? g->heartbeat_ms : rk_min(g->heartbeat_ms, 250));
		bool good = connect_admin_run(&admin, send_heartbeat, g, 0, &e);
		if (was_good && !good)
			rk_say(RK_WARN, "Cannot send a heartbeat to the group %s; retrying: %s", g->worker->settings->group_id, e.text);
		was_good = good;
	}
}

bool
connect_group_init(struct connect_group *g, struct connect_worker *w)
{
	struct connect_config config = connect_settings_config(w->settings, NULL);

	*g = (struct connect_group){ .worker = w, .monitor = host_monitor_new(), .generation = -1, .must_rejoin = true,
		.session_ms = (int32_t)connect_config_int(&config, "session.timeout.ms"),
		.heartbeat_ms = (int32_t)connect_config_int(&config, "heartbeat.interval.ms"),
		.rebalance_ms = (int32_t)connect_config_int(&config, "rebalance.timeout.ms") };
	connect_admin_init(&g->admin, &w->settings->props);
	return host_thread_spawn("heartbeat", run_heartbeats, g);
}

/* --- rebalances */

/* A follower's request only starts a rebalance if its metadata has changed, so that includes its config offset. */
static struct rk_str
encode_tasks(struct connect_group *g, struct rk_arena *a, struct connect_list tasks)
{
	struct connect_buffer b = { 0 };

	connect_put_char(&b, '{');
	connect_put_member_int(&b, "config_offset", connect_table_position(g->worker->configs));
	connect_put_array(&b, "tasks");
	for (uint32_t i = 0; i < tasks.count; i++)
		connect_put_member_text(&b, NULL, tasks.at[i]);
	connect_put_text(&b, "]}");
	return connect_buffer_finish(&b, a);
}

static struct connect_list
decode_tasks(struct rk_arena *a, struct rk_str bytes)
{
	struct connect_list tasks = { 0 };
	struct connect_error e;

	for (const struct rk_json *j = rk_json_items(rk_json_get(connect_json_parse(a, bytes, &e), "tasks")); j != NULL;
	     j = j->next)
		if (j->kind == RK_JSON_STRING)
			connect_append(a, tasks.at, tasks.count) = j->text.at;
	return tasks;
}

static bool
check_response(struct connect_group *g, struct cmd_client *c, int16_t code)
{
	if (rk_err_of_wire(code) == RK_UNKNOWN_MEMBER_ID)
		set_member(g, rk_lit(""), -1);
	if (rk_err_of_wire(code) == RK_INCONSISTENT_GROUP_PROTOCOL)
		return cmd_client_fail(c, RK_INCONSISTENT_GROUP_PROTOCOL,
		    "it has Java workers or consumers as members, and a mixed group is not supported. Stop all Java workers "
		    "first, or use another group.id and other topics");
	return cmd_client_good(c, code, RK_STR_NULL);
}

static bool
send_join(struct connect_group *g, struct cmd_client *c, struct connect_list held, int32_t *node,
    struct kp_join_group_res *res)
{
	struct kp_join_group_req_protocols protocol = { rk_lit(PROTOCOL), encode_tasks(g, &c->arena, held) };
	struct kp_join_group_req req = { .group_id = group_id(g), .session_timeout_ms = g->session_ms,
		.rebalance_timeout_ms = g->rebalance_ms, .member_id = rk_str_of(g->member), .group_instance_id = RK_STR_NULL,
		.protocol_type = rk_lit(PROTOCOL_TYPE), .protocols = { &protocol, 1 }, .reason = RK_STR_NULL };

	if (!cmd_coordinator(c, 0, req.group_id, node)
	    || !cmd_client_call_within(c, *node, KP_JOIN_GROUP, (int64_t)g->rebalance_ms + CONNECT_ADMIN_TIMEOUT_MS, &req,
	        res))
		return false;
	if (rk_err_of_wire(res->error_code) != RK_MEMBER_ID_REQUIRED)
		return check_response(g, c, res->error_code);
	set_member(g, res->member_id, -1);
	return true;
}

static bool
introduce(struct cmd_client *c, void *arg)
{
	struct kp_join_group_res res;
	int32_t node;

	return send_join(arg, c, (struct connect_list){ 0 }, &node, &res);
}

bool
connect_group_introduce(struct connect_group *g, struct connect_error *e)
{
	return g->member[0] != '\0' || connect_admin_run(&g->admin, introduce, g, CONNECT_ADMIN_TIMEOUT_MS, e)
	    || connect_wrap(e, "Cannot join the group %s", g->worker->settings->group_id);
}

struct join {
	struct connect_group *group;
	struct connect_round *round;
};

static void
add_all(struct rk_set *set, struct connect_list tasks)
{
	for (uint32_t i = 0; i < tasks.count; i++)
		rk_set_add(set, rk_str_of(tasks.at[i]), 0);
}

static bool
make_assignments(struct join *j, struct cmd_client *c, const struct kp_join_group_res *joined,
    struct kp_sync_group_req *req)
{
	struct rk_arena *a = j->round->arena;
	uint32_t count = (uint32_t)joined->members.len;
	struct connect_list wanted, *members = connect_alloc(a, count, sizeof *members);
	struct connect_error e;

	if (!j->round->wanted(j->round->arg, a, &wanted, &e))
		return cmd_client_fail(c, RK_REQUEST_TIMED_OUT, "%.500s", e.text);
	j->round->live = rk_set_make(a, wanted.count);
	add_all(&j->round->live, wanted);
	for (uint32_t i = 0; i < count; i++) {
		members[i] = decode_tasks(a, joined->members.at[i].metadata);
		add_all(&j->round->live, members[i]);
	}
	connect_assign(a, wanted, members, count);
	req->assignments.at = connect_alloc(a, count, sizeof *req->assignments.at);
	req->assignments.len = (int32_t)count;
	for (uint32_t i = 0; i < count; i++)
		req->assignments.at[i] = (struct kp_sync_group_req_assignments){ joined->members.at[i].member_id,
			encode_tasks(j->group, a, members[i]) };
	return true;
}

static bool
join_and_sync(struct cmd_client *c, void *arg)
{
	struct join *j = arg;
	struct connect_group *g = j->group;
	struct kp_join_group_res joined;
	struct kp_sync_group_res res;
	int32_t node;

	if (!send_join(g, c, j->round->held, &node, &joined)
	    || (joined.error_code != 0 && !send_join(g, c, j->round->held, &node, &joined))
	    || !cmd_client_good(c, joined.error_code, RK_STR_NULL))
		return false;
	set_member(g, joined.member_id, joined.generation_id);
	g->must_rejoin = false;
	struct kp_sync_group_req req = { .group_id = group_id(g), .generation_id = joined.generation_id,
		.member_id = joined.member_id, .group_instance_id = RK_STR_NULL, .protocol_type = rk_lit(PROTOCOL_TYPE),
		.protocol_name = rk_lit(PROTOCOL) };
	j->round->is_leader = joined.members.len > 0;
	if (j->round->is_leader && !make_assignments(j, c, &joined, &req))
		return false;
	int64_t sent_ms = host_clock_ms();
	if (!cmd_client_call_within(c, node, KP_SYNC_GROUP, (int64_t)g->rebalance_ms + CONNECT_ADMIN_TIMEOUT_MS, &req, &res)
	    || !check_response(g, c, res.error_code))
		return false;
	j->round->assigned = decode_tasks(j->round->arena, res.assignment);
	host_monitor_enter(g->monitor);
	g->has_synced = true;
	extend_lease(g, sent_ms, true);
	host_monitor_leave(g->monitor);
	return true;
}

bool
connect_group_join(struct connect_group *g, struct connect_round *round, struct connect_error *e)
{
	if (connect_admin_run(&g->admin, join_and_sync, &(struct join){ g, round }, 0, e))
		return true;
	g->must_rejoin = true;
	return connect_wrap(e, "Cannot join the group %s", g->worker->settings->group_id);
}

static bool
send_leave(struct cmd_client *c, void *arg)
{
	struct connect_group *g = arg;
	struct kp_leave_group_req_members member = { rk_str_of(g->member), RK_STR_NULL, RK_STR_NULL };
	struct kp_leave_group_req req = { group_id(g), member.member_id, { &member, 1 } };
	struct kp_leave_group_res res;
	int32_t node;

	return cmd_coordinator(c, 0, req.group_id, &node) && cmd_client_call(c, node, KP_LEAVE_GROUP, &req, &res);
}

void
connect_group_leave(struct connect_group *g)
{
	struct connect_error e;

	if (g->member[0] != '\0' && !connect_admin_run(&g->admin, send_leave, g, 0, &e))
		rk_say(RK_WARN, "Cannot leave the group, so others take over after session.timeout.ms: %s", e.text);
	set_member(g, rk_lit(""), -1);
}
