/* group_problems.c - see group_problems.h. */
#include "src/coord/group/group_problems.h"
#include "protocol/gen/describe_problems.h"
#include "protocol/gen/join_group.h"
#include "src/config/config.h"
#include "src/core/problems.h"

enum { SLACK_MS = 60000, OFFSETS_MAX = 10000, LAG_OFFSETS_MAX = 1000, CLIENT_MAX = 100, WHO_MAX = 300 };

#define TEXT(s, max) (int)rk_min(rk_max((s).len, 0), max), (s).len > 0 ? (s).at : ""

enum lag { LAG_NONE, LAG_UNKNOWN, LAG_SOME };

/* As far as this broker's replicas show it. One offset behind may be a transaction's marker. */
static enum lag
lag_of(const struct coord_group *g)
{
	enum lag lag = LAG_NONE;
	uint64_t place = 0;

	if (g->offsets.count == 0 || g->offsets.count > LAG_OFFSETS_MAX)
		return LAG_UNKNOWN;
	for (struct rk_node *n; (n = rk_map_from(&g->offsets, place)) != NULL; place = rk_map_place(n) + 1) {
		const struct coord_offset *o = rk_of(n, struct coord_offset, node);
		const struct core_partition *p = core_partition(core_topic_named(g->home->core, o->topic), o->partition);
		if (p == NULL)
			lag = LAG_UNKNOWN;
		else if (p->high - 1 > o->offset)
			return LAG_SOME;
	}
	return lag;
}

/* Returns the host without its leading slash. */
static struct rk_str
name_client(char who[WHO_MAX], struct rk_str client_id, struct rk_str host)
{
	if (host.len > 0 && host.at[0] == '/')
		host = (struct rk_str){ host.at + 1, host.len - 1 };
	snprintf(who, WHO_MAX, "%.*s on %.*s", TEXT(client_id, CLIENT_MAX), TEXT(host, CLIENT_MAX));
	return host;
}

static struct rk_str
protocol_type_of(const struct coord_group *g)
{
	return coord_ways(g)->protocol_type != NULL ? rk_str_of(coord_ways(g)->protocol_type) : g->protocol_type;
}

/* A consumer that exceeds max.poll.interval.ms leaves its group, but few clients say why. So the sign is a client that
 * leaves, joins, and leaves again after about that time, while the group commits nothing. mark is when it joined. Two
 * restarts of an idle consumer look the same, so an unknown lag takes a third departure. */
void
coord_problems_on_member(const struct coord_group *g, const struct coord_cause *c, int32_t poll_ms)
{
	struct core *core = g->home->core;
	int64_t now_ms = rk_now(g->home->all->env), longest_ms = 3 * (int64_t)poll_ms + SLACK_MS;
	char who[WHO_MAX];
	struct core_problem *x;

	if (g->kind != COORD_GROUP_STREAMS && !rk_str_is(protocol_type_of(g), "consumer"))
		return;
	struct rk_str host = name_client(who, c->client_id, c->host);
	if (c->kind == COORD_MEMBER_JOINED
	    && (x = core_problem_find(core, CORE_POLL_TIMEOUT, g->name, -1, rk_str_of(who))) != NULL && x->mark == 0)
		x->mark = now_ms;
	if (poll_ms <= 0 || (c->kind != COORD_MEMBER_LEFT && c->kind != COORD_REBALANCE_TIMEOUT
	    && c->kind != COORD_SESSION_TIMEOUT))
		return;
	if ((x = core_problem_note(core, CORE_POLL_TIMEOUT, g->name, -1, rk_str_of(who), longest_ms)) == NULL)
		return;
	enum lag lag = x->mark > 0 && now_ms - x->mark >= poll_ms - poll_ms / 10 ? lag_of(g) : LAG_NONE;
	x->mark = 0;
	x->count = x->count == 0 ? 1 : x->count + (lag != LAG_NONE);
	if (lag == LAG_NONE || (lag == LAG_UNKNOWN && x->count < 3))
		return;
	x->value = poll_ms;
	rk_str_copy(x->place, sizeof x->place, host);
	core_problem_open(core, x, "Group %s commits nothing: its consumer %s has dropped out %" PRId64 " times in a row, "
	    "the last time after its max.poll.interval.ms of %d ms had passed. It probably processes the same records "
	    "again and again", x->name, who, x->count, poll_ms);
}

static void
explain_rejection(char *why, size_t size, struct coord_groups *home, const struct kp_join_group_req *q,
    enum rk_err err)
{
	const struct coord_group *g = coord_group_get(home, q->group_id);
	const struct conf *conf = home->all->conf;
	bool converted = g != NULL && g->kind == COORD_GROUP_CONSUMER;

	if (err == RK_INVALID_SESSION_TIMEOUT)
		snprintf(why, size, "its session.timeout.ms of %d is not between the broker's group.min.session.timeout.ms of %d "
		    "and group.max.session.timeout.ms of %d", q->session_timeout_ms, conf->group_min_session_timeout_ms,
		    conf->group_max_session_timeout_ms);
	else if (err == RK_GROUP_MAX_SIZE_REACHED && converted)
		snprintf(why, size, "the group has reached group.consumer.max.size, its tenant's limit, or a built-in limit");
	else if (err == RK_GROUP_MAX_SIZE_REACHED)
		snprintf(why, size, "the group has as many members as group.max.size allows");
	else if (converted && !coord_group_admits_classic(g))
		snprintf(why, size, "the group uses the consumer protocol, and group.consumer.migration.policy admits no "
		    "classic members. Set the client's group.protocol=consumer");
	else if (g == NULL || q->protocol_type.len <= 0 || q->protocols.len <= 0)
		snprintf(why, size, "it names no protocol type or no assignment strategy");
	else if (!rk_str_eq(protocol_type_of(g), q->protocol_type))
		snprintf(why, size, "it has the protocol type %.*s, but the group has %.*s", TEXT(q->protocol_type, 64),
		    TEXT(protocol_type_of(g), 64));
	else
		snprintf(why, size, "it has no assignment strategy that all members support. It prefers %.*s%s%.*s",
		    TEXT(q->protocols.at[0].name, 64), g->protocol.len > 0 ? ", and the group uses " : "", TEXT(g->protocol, 64));
}

/* A JoinGroup response has no message, and most clients stop at the first of these errors. */
void
coord_problems_on_join(struct coord_shard *s, const struct coord_group_asker *a, const struct kp_join_group_req *q,
    enum rk_err err)
{
	struct coord_groups *home = coord_shard_state(s);
	char who[WHO_MAX], why[256];
	struct rk_str host = name_client(who, a->client_id, a->client_host);

	if (err == RK_OK)
		core_problem_close(core_problem_find(home->core, CORE_JOIN_REJECTED, q->group_id, -1, rk_str_of(who)));
	if (err != RK_INVALID_SESSION_TIMEOUT && err != RK_GROUP_MAX_SIZE_REACHED && err != RK_INCONSISTENT_GROUP_PROTOCOL)
		return;
	struct core_problem *x = core_problem_note(home->core, CORE_JOIN_REJECTED, q->group_id, -1, rk_str_of(who),
	    CORE_PROBLEM_LASTS_MS);
	if (x == NULL)
		return;
	x->cause = err;
	rk_str_copy(x->place, sizeof x->place, host);
	explain_rejection(why, sizeof why, home, q, err);
	core_problem_open(home->core, x, "The client %s cannot join group %s (%s): %s", who, x->name, rk_err_name(err), why);
}

void
coord_problems_on_commit(struct coord_offset *o, const struct coord_offset *old)
{
	if (old == NULL || old->offset != o->offset) {
		core_problems_close(o->group->home->core, CORE_POLL_TIMEOUT, o->group->name, -1);
		return;
	}
	o->loss_logged = old->loss_logged;
	o->unchanged_s = (int32_t)rk_min(old->unchanged_s + rk_max(o->commit_ms / 1000 - old->commit_ms / 1000, 0), INT32_MAX);
}

int64_t
coord_offset_deleted_unread(struct coord_offset *o)
{
	static const char advice[] = "Lengthen the topic's retention, or make the consumers faster.";
	const struct coord_group *g = o->group;
	const struct core_partition *p = core_partition(core_topic_named(g->home->core, o->topic), o->partition);

	if (p == NULL || p->log == NULL || o->offset < 0)
		return -1;
	int64_t start = st_log_start(p->log), count = start - o->offset > 1 ? start - o->offset : 0;
	if (count > 0 && !o->loss_logged)
		rk_log_limited(&g->home->all->unread_lines, rk_now(g->home->all->env), RK_LOGGER_GROUPS, RK_WARN,
		    RK_FIELDS(rk_field_text("event", "deleted_unread"), rk_field_str("group", g->name)),
		    "%" PRId64 " records of %s-%d were deleted before group %.*s read them: its committed offset is %" PRId64
		    ", and the log starts at %" PRId64 ". %s", count, p->topic->name.at, p->index, (int)rk_min(g->name.len, 250),
		    g->name.at, o->offset, start, advice);
	o->loss_logged = count > 0;
	return count;
}

void
coord_group_progress(struct coord_shard *s, struct rk_str group, struct rk_arena *a,
    struct kp_describe_problems_res *res)
{
	const struct coord_group *g = coord_group_get(coord_shard_state(s), group);
	int64_t now_ms = rk_now(coord_shard_all(s)->env);
	int32_t most = g == NULL ? 0 : (int32_t)rk_min(g->offsets.count, OFFSETS_MAX);
	uint64_t place = 0;

	if (most == 0 || (res->offsets.at = rk_arena_get(a, (size_t)most, sizeof *res->offsets.at)) == NULL)
		return;
	for (struct rk_node *n; res->offsets.len < most && (n = rk_map_from(&g->offsets, place)) != NULL;) {
		const struct coord_offset *o = rk_of(n, struct coord_offset, node);
		place = rk_map_place(n) + 1;
		res->offsets.at[res->offsets.len++] = (struct kp_describe_problems_res_offsets){
			.topic = rk_arena_str(a, o->topic), .partition = o->partition,
			.unchanged_ms = now_ms - o->commit_ms + o->unchanged_s * (int64_t)1000 };
	}
}
