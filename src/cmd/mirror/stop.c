/* stop.c - rookery cluster-mirrors --stop: the immediate failover and the planned cut-over. */
#include "src/cmd/mirror/session.h"
#include "src/cmd/table.h"
#include "src/meta/mirror.h"

enum { POLL_MS = 500 };

struct lag {
	int64_t records, age_ms; /* over the partitions whose lag is known: the sum, and the oldest contact */
	int32_t unknown;         /* the other partitions */
};

static struct lag
last_known_lag(const struct cmd_mirror_topic *t, int32_t partitions)
{
	struct lag lag = {0, -1, partitions};

	for (int32_t i = 0; t != NULL && i < rk_min(t->partition_count, partitions); i++)
		if (t->partitions[i].status.lag >= 0) {
			lag.records += rk_min(t->partitions[i].status.lag, INT64_MAX - lag.records);
			lag.age_ms = rk_max(lag.age_ms, t->partitions[i].status.contact_age_ms);
			lag.unknown--;
		}
	return lag;
}

static void
print_lag(struct cmd_mirror_session *s, const struct cmd_mirror *before, const struct kp_alter_mirror_res *res)
{
	struct cmd_table table;
	int64_t unknown = 0;

	cmd_table_begin(&table, &s->client.arena,
	    (const char *[]){"TOPIC", "PARTITIONS", "LAST-KNOWN-LAG", "SECONDS-SINCE-CONTACT", NULL});
	for (int32_t i = 0; i < res->topics.len; i++) {
		const struct kp_alter_mirror_res_topics *t = &res->topics.at[i];
		const struct cmd_mirror_topic *old = cmd_mirror_topic(before, t->name);
		bool stopped = old != NULL && rk_str_is(old->state, "STOPPED");
		struct lag lag = last_known_lag(old, stopped ? 0 : t->partitions);
		cmd_table_put(&table, "%s", cmd_mirror_text(s, t->name));
		cmd_table_number(&table, t->partitions, NULL);
		if (stopped || (lag.unknown > 0 && lag.records == 0))
			cmd_table_put(&table, "%s", stopped ? "already stopped" : "unknown");
		else
			cmd_table_put(&table, "%s%" PRId64, lag.unknown > 0 ? "at least " : "", lag.records);
		cmd_table_put(&table, "%s", cmd_mirror_seconds(s, lag.age_ms, "-"));
		unknown += lag.unknown;
	}
	cmd_table_print(&table);
	if (unknown > 0)
		printf("The lag of %s is unknown: the leader is down, or has had no contact with the source.\n",
		    cmd_mirror_count(s, unknown, "partition"));
	puts("The lag does not include records that the source accepted after the last contact.");
}

static bool
is_stopped(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *arg)
{
	(void)arg;
	return rk_str_is(t->state, "STOPPED") && rk_str_is(p->status.state, "STOPPED");
}

static int
await_stopped(struct cmd_mirror_session *s, struct kp_alter_mirror_res *res)
{
	int32_t topics = res->topics.len;
	struct cmd_mirrors all;

	/* A topic that was still PENDING becomes an ordinary topic, which no leader reports. */
	res->topics.len = 0;
	for (int32_t i = 0; i < topics; i++)
		if (res->topics.at[i].state == META_MIRROR_STOPPED)
			res->topics.at[res->topics.len++] = res->topics.at[i];
	if (!cmd_mirror_await(s, res, "become writable", is_stopped, NULL, &all))
		return 1;
	printf("Stopped mirroring %s. All partitions are writable.\n", cmd_mirror_count(s, topics, "topic"));
	return 0;
}

static int
no_match(const struct cmd_mirror_session *s)
{
	return cmd_fail(s->args, "no topic of mirror %s matches --topics. --describe shows its topics.", s->name);
}

static int
fail_over(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_STOP);
	struct kp_alter_mirror_res res;
	struct cmd_mirrors before;

	/* The controller can also stop topics whose mirror has lost its definition. */
	if ((!cmd_mirror_load(s, true, &before) && s->client.err != RK_RESOURCE_NOT_FOUND) || !cmd_mirror_send(s, &req, &res))
		return cmd_mirror_failed(s);
	if (res.topics.len == 0)
		return no_match(s);
	if (before.count > 0)
		print_lag(s, before.at, &res);
	return await_stopped(s, &res);
}

/* --- the planned cut-over */

static bool
topic_blocks(const struct kp_sync_mirror_res_topics *t)
{
	return t->verdict != KP_VERDICT_CAUGHT_UP && t->verdict != KP_VERDICT_STOPPED && t->verdict != KP_VERDICT_SKIPPED;
}

/* A topic's problem matters only if that topic is to be stopped. Configs and ACLs lose neither records nor
 * offsets, and a group that is active here has moved already. Waiting does not prevent a redelivery. */
static bool
problem_blocks(const struct cmd_mirror_session *s, const struct kp_sync_mirror_res_problems *p)
{
	if (p->kind == KP_PROBLEM_TOPIC)
		return cmd_mirror_selects(s, p->subject);
	return p->kind != KP_PROBLEM_CONFIG && p->kind != KP_PROBLEM_ACL && p->kind != KP_PROBLEM_ACTIVE_HERE
	    && p->kind != KP_PROBLEM_REDELIVERY;
}

static const char *
topic_obstacle(struct cmd_mirror_session *s, const struct kp_sync_mirror_res_topics *t)
{
	const char *lag = t->verdict == KP_VERDICT_BEHIND && t->records >= 0 ? cmd_mirror_count(s, t->records, "record")
	    : "unknown";

	return cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%s (lag: %s)%s%s", cmd_mirror_text(s, t->name), lag,
	    t->message.len > 0 ? ": " : "", cmd_mirror_text(s, t->message)));
}

/* What the cut-over waits for, or NULL if it can proceed. */
static const char *
obstacle(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res)
{
	const struct kp_sync_mirror_res_topics *worst = NULL;
	int32_t behind = 0;

	for (int32_t i = 0; i < res->topics.len; i++) {
		const struct kp_sync_mirror_res_topics *t = &res->topics.at[i];
		behind += topic_blocks(t);
		if (topic_blocks(t) && (worst == NULL || t->records > worst->records))
			worst = t;
	}
	if (worst != NULL)
		return cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%d of %s, such as %s", behind,
		    cmd_mirror_count(s, res->topics.len, "topic"), topic_obstacle(s, worst)));
	for (int32_t i = 0; i < res->problems.len; i++)
		if (problem_blocks(s, &res->problems.at[i]))
			return cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%s: %s",
			    cmd_mirror_text(s, res->problems.at[i].subject), cmd_mirror_text(s, res->problems.at[i].message)));
	return res->error_code == 0 && res->source_cluster_id.len >= 0 ? NULL : s->client.why;
}

/* False: it has printed why the topics cannot be stopped. */
static bool
await_caught_up(struct cmd_mirror_session *s, struct kp_sync_mirror_res *res)
{
	const char *reason;

	do {
		if (!cmd_mirror_sync(s, KP_SYNC_CUTOVER, res) && res->problems.len == 0) {
			cmd_mirror_failed(s);
			cmd_fail(s->args, "nothing was changed.");
			return false;
		}
		reason = obstacle(s, res);
	} while (reason != NULL && cmd_mirror_wait(s, POLL_MS, "Waiting for %s", reason));
	cmd_mirror_print_problems(s, res, stderr);
	if (reason == NULL)
		return true;
	for (int32_t i = 0; i < res->topics.len; i++)
		if (topic_blocks(&res->topics.at[i]))
			cmd_say("Not caught up: %s", topic_obstacle(s, &res->topics.at[i]));
	cmd_fail(s->args, "the cut-over timed out after %" PRId64 " s, and nothing was changed. Fix the causes "
	    "above, or raise --timeout. If the source is lost, fail over without --planned.",
	    s->timeout_ms / 1000);
	return false;
}

static int
cut_over(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_STOP);
	struct kp_alter_mirror_res res;
	struct kp_sync_mirror_res sync;
	int32_t caught_up = 0;

	if (!await_caught_up(s, &sync))
		return 1;
	/* By ID, because a topic that has appeared since the comparison matches the patterns too. */
	req.topic_ids.at = rk_arena_get(&s->arena, (size_t)sync.topics.len, sizeof *req.topic_ids.at);
	req.topic_ids.len = 0;
	for (int32_t i = 0; i < sync.topics.len; i++) {
		caught_up += sync.topics.at[i].verdict == KP_VERDICT_CAUGHT_UP;
		if (sync.topics.at[i].verdict != KP_VERDICT_SKIPPED)
			req.topic_ids.at[req.topic_ids.len++] = sync.topics.at[i].topic_id;
	}
	if (req.topic_ids.len == 0)
		return no_match(s);
	if (caught_up > 0)
		printf("%s caught up with the source. Synced the offsets of %s.\n", cmd_mirror_count(s, caught_up, "topic"),
		    cmd_mirror_count(s, sync.groups_synced, "group"));
	cmd_mirror_next_step(s);
	return cmd_mirror_send(s, &req, &res) ? await_stopped(s, &res) : cmd_mirror_failed(s);
}

int
cmd_mirror_stop(struct cmd_mirror_session *s)
{
	return cmd_given(s->args, "planned") ? cut_over(s) : fail_over(s);
}
