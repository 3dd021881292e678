/* stop.c - rookery cluster-mirrors --stop: the immediate failover. cutover.c has --planned. */
#include <signal.h>
#include "src/cmd/client/request/describe.h"
#include "src/cmd/mirror/session.h"
#include "src/cmd/table.h"
#include "src/meta/mirror.h"

enum { SOURCE_MS = 2000 }; /* the longest that the source can delay a failover */

struct lag {
	int64_t records, age_ms; /* the sum of the known lags, and the oldest contact */
	int32_t unknown;         /* partitions whose lag is unknown, or may be higher */
};

static struct lag
last_known_lag(const struct cmd_mirror_topic *t, int32_t partitions)
{
	struct lag lag = {0, -1, partitions};

	for (int32_t i = 0; t != NULL && i < rk_min(t->partition_count, partitions); i++) {
		const struct cmd_mirror_partition *p = &t->partitions[i];
		lag.records += rk_min(rk_max(p->status.lag, 0), INT64_MAX - lag.records);
		lag.age_ms = rk_max(lag.age_ms, p->status.contact_age_ms);
		lag.unknown -= p->status.lag >= 0 && !rk_str_is(p->status.state, "FAILED");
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
		printf("The lag of %s is unknown: the partition has failed, or its leader is down or has had no contact with "
		    "the source.\n",
		    cmd_mirror_count(s, unknown, "partition"));
	puts("The lag does not include records that the source accepted after the last contact.");
}

static bool
is_stopped(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *arg)
{
	(void)arg;
	return rk_str_is(t->state, "STOPPED") && rk_str_is(p->status.state, "STOPPED") && !t->moved;
}

/* mirror.keep.history can have emptied a cleanup.policy, and no mirror changes it after the stop. The stop has
 * succeeded, so a failure of this request is ignored. */
static void
mention_empty_policies(struct cmd_mirror_session *s, const struct cmd_mirror *m,
    const struct kp_alter_mirror_res *stopped)
{
	const struct cmd_mirror_topic *first = stopped->topics.len == 0 ? NULL
	    : cmd_mirror_topic(m, stopped->topics.at[0].name);
	struct rk_str key = rk_lit("cleanup.policy");
	struct rk_str *names = rk_arena_get(&s->arena, (size_t)stopped->topics.len, sizeof *names);
	struct cmd_config_query q = {CMD_TOPIC_CONFIG, names, stopped->topics.len, &key, 1,
	    .timeout_ms = CMD_MIRROR_BROKER_MS};
	struct kp_describe_configs_res res;

	if (first == NULL || first->partition_count == 0 || names == NULL)
		return;
	for (int32_t i = 0; i < q.count; i++)
		names[i] = stopped->topics.at[i].name;
	if (!cmd_describe_configs(&s->client, first->partitions[0].leader, q, &res))
		return;
	for (int32_t i = 0; i < res.results.len; i++)
		if (res.results.at[i].configs.len == 1 && res.results.at[i].configs.at[0].value.len == 0)
			printf("%s has an empty cleanup.policy, so it grows without limit. Set cleanup.policy on the topic. This can "
			    "delete older records; check the retention first.\n", cmd_mirror_text(s, res.results.at[i].resource_name));
}

bool
cmd_mirror_await_stopped(struct cmd_mirror_session *s, struct kp_alter_mirror_res *res)
{
	int32_t topics = res->topics.len;
	struct cmd_mirrors all;

	/* A topic that was still PENDING becomes an ordinary topic, which no leader reports. */
	res->topics.len = 0;
	for (int32_t i = 0; i < topics; i++)
		if (res->topics.at[i].state == META_MIRROR_STOPPED)
			res->topics.at[res->topics.len++] = res->topics.at[i];
	if (!cmd_mirror_await(s, res, "become writable", is_stopped, NULL, &all))
		return false;
	printf("Stopped mirroring %s. All partitions are writable.\n", cmd_mirror_count(s, topics, "topic"));
	cmd_mirror_print_unconfirmed(s, all.at);
	fflush(stdout);
	mention_empty_policies(s, all.at, res);
	return true;
}

int
cmd_mirror_no_match(const struct cmd_mirror_session *s)
{
	return cmd_fail(s->args, "no topic of mirror %s matches --topics. --describe shows its topics.", s->name);
}

void
cmd_mirror_print_dry_stop(struct cmd_mirror_session *s, int32_t topics)
{
	printf("Dry run: %s would become writable, and new source topics that match would no longer be mirrored. If no "
	    "mirror topic is left, that holds for all started patterns. Nothing was changed.\n",
	    cmd_mirror_count(s, topics, "topic"));
}

/* What a failover leaves behind besides the lag: refused topics, and offsets or configs that were not synced. */
static void
print_sync_status(struct cmd_mirror_session *s, struct kp_sync_mirror_res *status, bool running)
{
	int32_t kept = 0;

	if (status == NULL) {
		puts("The mirror's coordinator does not respond, so the age of the group offsets is unknown.");
		cmd_mirror_print_missing(s, &(struct kp_sync_mirror_res){.missing.len = -1});
		return;
	}
	if (running && status->offsets_age_ms >= 0)
		printf("Group offsets were last synced %s s ago.\n", cmd_mirror_seconds(s, status->offsets_age_ms, ""));
	for (int32_t i = 0; i < status->problems.len; i++)
		if (status->problems.at[i].kind != KP_PROBLEM_UNREACHABLE)
			status->problems.at[kept++] = status->problems.at[i];
	status->problems.len = kept;
	cmd_mirror_print_problems(s, status, stderr);
	cmd_mirror_print_missing(s, status);
}

static void
print_losses(struct cmd_mirror_session *s, const struct cmd_mirrors *before, const struct kp_alter_mirror_res *res,
    struct kp_sync_mirror_res *status)
{
	bool running = false;

	print_lag(s, before->at, res);
	(void)cmd_mirror_name_partitions(s, before->at, res, "FAILED");
	for (int32_t i = 0; i < res->topics.len; i++) {
		const struct cmd_mirror_topic *t = cmd_mirror_topic(before->at, res->topics.at[i].name);
		if (t != NULL)
			cmd_mirror_print_beginning(s, t);
		if (t != NULL && rk_str_is(t->state, "PAUSED"))
			printf("%s is paused, so its group offsets and configs are from before the pause.\n", cmd_mirror_text(s, t->name));
		running |= t != NULL && rk_str_is(t->state, "MIRRORING");
		if (t != NULL && t->moved && rk_str_is(t->state, "STOPPED"))
			printf("%s has mirror.read.only, and becomes writable again. If it was moved to another cluster, it lacks all "
			    "records that were written there.\n", cmd_mirror_text(s, t->name));
	}
	print_sync_status(s, status, running);
}

static bool
may_reach_source(const struct cmd_mirror *m, const struct kp_alter_mirror_res *res)
{
	for (int32_t i = 0; i < res->topics.len; i++) {
		const struct cmd_mirror_topic *t = cmd_mirror_topic(m, res->topics.at[i].name);
		for (int32_t k = 0; t != NULL && rk_str_is(t->state, "MIRRORING") && k < t->partition_count; k++)
			if (!rk_str_is(t->partitions[k].status.problem, "source_unreachable"))
				return true;
	}
	return false;
}

/* Prints what the stop of these topics loses, and returns those whose configs may be outdated. */
static struct cmd_topic_ids
review(struct cmd_mirror_session *s, const struct cmd_mirrors *before, const struct kp_alter_mirror_res *res)
{
	struct cmd_topic_ids outdated = {rk_arena_get(&s->arena, (size_t)res->topics.len, sizeof *outdated.at), 0};
	struct kp_sync_mirror_res status, plan = {0};
	bool responds = cmd_mirror_sync_status(&s->client, before, before->at, &status);
	bool copies = !rk_str_is(cmd_mirror_config(before->at, rk_lit("sync.topic.configs.enabled")), "false");

	print_losses(s, before, res, responds ? &status : NULL);
	fflush(stdout);
	if (responds && may_reach_source(before->at, res))
		cmd_mirror_compare_configs(s, before->at, SOURCE_MS, &plan);
	if (plan.error_code == 0 && plan.source_cluster_id.len > 0)
		puts("The source is running, and only --planned can make it read-only. Both clusters may accept records.");
	else if (rk_err_of_wire(plan.error_code) == RK_REQUEST_TIMED_OUT)
		puts("The source does not respond in time. If it is running, both clusters may accept records.");
	for (int32_t i = 0; copies && outdated.at != NULL && i < res->topics.len; i++) {
		const struct cmd_mirror_topic *t = cmd_mirror_topic(before->at, res->topics.at[i].name);
		const char *why = t == NULL || res->topics.at[i].previous_state != META_MIRROR_MIRRORING ? NULL
		    : cmd_mirror_why_outdated(&plan, t->name);
		if (why == NULL)
			continue;
		outdated.at[outdated.len++] = t->id;
		printf("The configs of %s may be outdated: %s. The stop suspends its retention and compaction.\n",
		    cmd_mirror_text(s, t->name), why);
	}
	fflush(stdout);
	return outdated;
}

/* The controller suspends the retention and compaction of a topic that it stops while that is paused. */
static bool
pause_topics(struct cmd_mirror_session *s, struct cmd_topic_ids ids)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_PAUSE);
	struct kp_alter_mirror_res res;

	req.topic_ids.at = ids.at;
	req.topic_ids.len = ids.len;
	return ids.len == 0 || cmd_mirror_send(s, &req, &res);
}

static int
fail_over(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_STOP);
	struct cmd_topic_ids outdated = {0};
	struct kp_alter_mirror_res res;
	struct cmd_mirrors before;

	req.validate_only = true;
	/* The controller can also stop topics whose mirror has lost its definition. */
	if ((!cmd_mirror_load(s, true, &before) && s->client.err != RK_RESOURCE_NOT_FOUND) || !cmd_mirror_send(s, &req, &res))
		return cmd_mirror_failed(s);
	if (before.count > 0 && res.topics.len > 0)
		outdated = review(s, &before, &res);
	req.validate_only = cmd_given(s->args, "dry-run");
	cmd_mirror_next_step(s);
	if (!req.validate_only && !(pause_topics(s, outdated) && cmd_mirror_send(s, &req, &res))) {
		cmd_mirror_failed(s);
		return outdated.len == 0 ? 1 : cmd_fail(s->args, "the topics with outdated configs may be paused. Repeat the "
		    "command, or use --resume.");
	}
	if (res.topics.len == 0)
		return cmd_mirror_no_match(s);
	if (!req.validate_only)
		return !cmd_mirror_await_stopped(s, &res);
	puts("Open transactions would be aborted.");
	cmd_mirror_print_dry_stop(s, res.topics.len);
	return 0;
}

int
cmd_mirror_stop(struct cmd_mirror_session *s)
{
	signal(SIGPIPE, SIG_IGN); /* the report precedes the stop, which must not depend on its reader */
	if (cmd_given(s->args, "reverse"))
		return cmd_mirror_reverse(s);
	return cmd_given(s->args, "planned") ? cmd_mirror_cut_over(s) : fail_over(s);
}
