/* start.c - rookery cluster-mirrors --start, which is also the fail-back. */
#include "src/cmd/mirror/session.h"
#include "src/cmd/table.h"
#include "src/config/mirror.h"

enum { POLL_MS = 200 };
typedef struct kp_sync_mirror_res_topics topic;

static int32_t
count(const struct kp_sync_mirror_res *res, enum kp_sync_verdict verdict)
{
	int32_t n = 0;

	for (int32_t i = 0; i < res->topics.len; i++)
		n += res->topics.at[i].verdict == (int8_t)verdict;
	return n;
}

static const char *
verdict_name(int8_t verdict)
{
	static const char *const names[] = {[KP_VERDICT_NEW] = "new", [KP_VERDICT_MIRRORED] = "mirrored",
	    [KP_VERDICT_STOPPED] = "stopped", [KP_VERDICT_SKIPPED] = "skipped", [KP_VERDICT_REFUSED] = "refused",
	    [KP_VERDICT_FAIL_BACK] = "fail-back"};

	return verdict > 0 && (size_t)verdict < rk_countof(names) ? names[verdict] : "unknown";
}

static bool
is_also_a_problem(const struct kp_sync_mirror_res *res, const topic *t)
{
	for (int32_t i = 0; i < res->problems.len; i++)
		if (rk_str_eq(res->problems.at[i].subject, t->name) && rk_str_eq(res->problems.at[i].message, t->message))
			return true;
	return false;
}

static bool
lacks_rights(const struct kp_sync_mirror_res *res)
{
	for (int32_t i = 0; i < res->problems.len; i++)
		if (res->problems.at[i].kind == KP_PROBLEM_AUTHORIZATION)
			return true;
	return false;
}

static void
print_topics(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res)
{
	struct cmd_table table;

	if (res->topics.len > 0) {
		cmd_table_begin(&table, &s->client.arena, (const char *[]){"TOPIC", "SOURCE-TOPIC", "PARTITIONS", "STATUS", NULL});
		for (const topic *t = res->topics.at; t < res->topics.at + res->topics.len; t++) {
			cmd_table_put(&table, "%s", cmd_mirror_text(s, t->name));
			cmd_table_put(&table, "%s", cmd_mirror_text(s, t->source_name));
			cmd_table_number(&table, t->partitions, "-");
			cmd_table_put(&table, "%s", t->verdict == KP_VERDICT_FAIL_BACK && cmd_given(s->args, "undo-stop") ? "undo-stop"
			    : verdict_name(t->verdict));
		}
		cmd_table_print(&table);
	}
	for (int32_t i = 0; i < res->topics.len; i++) {
		const topic *t = &res->topics.at[i];
		if (t->verdict == KP_VERDICT_STOPPED)
			printf("%s: The topic is stopped. Unless this cluster is its primary now, continue with --undo-stop.\n",
			    cmd_mirror_text(s, t->name));
		else if (t->message.len > 0 && t->verdict != KP_VERDICT_FAIL_BACK && !is_also_a_problem(res, t))
			printf("%s: %s\n", cmd_mirror_text(s, t->name), cmd_mirror_text(s, t->message));
	}
	cmd_mirror_print_problems(s, res, stderr);
}

/* Only the plan has these, because the topics are no longer new afterwards. */
static void
print_notices(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *plan)
{
	for (const topic *t = plan->topics.at; t < plan->topics.at + plan->topics.len; t++)
		if (t->verdict == KP_VERDICT_NEW && t->message.len > 0)
			printf("%s: %s\n", cmd_mirror_text(s, t->name), cmd_mirror_text(s, t->message));
}

static void
print_consequences(struct cmd_mirror_session *s, const topic *t)
{
	const char *name = cmd_mirror_text(s, t->name);
	const char *action = cmd_given(s->args, "undo-stop") ? "Undoing the stop of" : "Failing back";

	if (t->verdict != KP_VERDICT_NEW)
		printf("%s %s drops %s that only this cluster has.\n", action, name,
		    t->records < 0 ? "an unknown number of records" : cmd_mirror_count(s, t->records, "record"));
	if (t->older_records > 0)
		printf("%s: It also drops %s, which the source has deleted or never received.\n", name,
		    cmd_mirror_count(s, t->older_records, "older record"));
	for (int32_t i = 0; i < t->changes.len; i++)
		printf("%s: %s\n", name, cmd_mirror_text(s, t->changes.at[i]));
}

/* It also covers what a refused topic would lose with --accept-loss. */
static void
print_plan(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res)
{
	for (const topic *t = res->topics.at; t < res->topics.at + res->topics.len; t++)
		if (t->verdict == KP_VERDICT_FAIL_BACK || t->verdict == KP_VERDICT_NEW || t->changes.len > 0 || t->older_records > 0)
			print_consequences(s, t);
	if (count(res, KP_VERDICT_FAIL_BACK) > 0)
		puts("The source's group offsets replace those of this cluster.");
	fflush(stdout);
}

void
cmd_mirror_print_plan(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *plan)
{
	print_topics(s, plan);
	print_plan(s, plan);
}

static uint64_t
consequences_hash(const topic *t)
{
	int64_t counts[] = {t->records, t->older_records};
	uint64_t hash = rk_hash(counts, sizeof counts, 0);

	for (int32_t i = 0; i < t->changes.len; i++)
		hash = rk_hash(t->changes.at[i].at, (size_t)rk_max(t->changes.at[i].len, 0), hash);
	return hash >> 1;
}

/* The result can differ from the plan, but the coordinator drops no more than was announced. */
static void
print_surprises(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res, struct rk_set *announced)
{
	for (const topic *t = res->topics.at; t < res->topics.at + res->topics.len; t++) {
		bool changed = t->verdict == KP_VERDICT_MIRRORED && (t->records > 0 || t->older_records > 0 || t->changes.len > 0);
		if (!changed || rk_set_seen(announced, rk_arena_str(&s->arena, t->name), (int64_t)consequences_hash(t)))
			continue;
		printf("%s has changed since the plan above.\n", cmd_mirror_text(s, t->name));
		print_consequences(s, t);
	}
}

static bool
has_patterns(struct rk_str list, const struct rk_str *patterns, int32_t n)
{
	for (int32_t i = 0; i < n; i++) {
		struct rk_str rest = list, pattern;
		do {
			if (rest.len <= 0 || !conf_mirror_next_pattern(&rest, &pattern))
				return false;
		} while (!rk_str_eq(pattern, patterns[i]));
	}
	return true;
}

static bool
shows_patterns(const struct cmd_mirror *m, const struct kp_alter_mirror_req *req)
{
	if (m == NULL)
		return false;
	struct rk_str excluded = cmd_mirror_config(m, rk_lit("topics.exclude"));
	return has_patterns(cmd_mirror_config(m, rk_lit("topics.started")), req->patterns.at, req->patterns.len)
	    && (excluded.len < 0 || has_patterns(excluded, req->exclude.at, req->exclude.len));
}

static int
sync_failed(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res, const char *consequence)
{
	cmd_mirror_print_problems(s, res, stderr);
	if (res->problems.len == 0)
		cmd_mirror_failed(s);
	return cmd_fail(s->args, "%s", consequence);
}

/* After a fail-back, the leader must also have compared its log, and dropped what the source lacks. */
static bool
has_started(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *failed_back)
{
	struct rk_str state = p->status.state;

	if (rk_str_is(state, "PENDING") || rk_str_is(state, "STOPPED") || rk_str_is(state, "STOPPING"))
		return false;
	return rk_set_find(failed_back, t->name, -1) == NULL || rk_str_is(state, "MIRRORING") || rk_str_is(state, "FAILED");
}

/* For --reverse: the partition is MIRRORING, or waiting will not change that. */
static bool
has_settled(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *arg)
{
	(void)arg;
	return rk_str_is(p->status.state, "FAILED")
	    || rk_str_is(p->status.state, rk_str_is(t->state, "PAUSED") ? "PAUSED" : "MIRRORING");
}

/* Waits until the mirrored topics have leaders, so that they can be read when the command returns. Returns the number
 * of failed partitions, with --reverse also of paused ones, or -1 after a timeout. */
static int64_t
await_leaders(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res, const struct rk_set *announced)
{
	struct kp_alter_mirror_res started = {0};
	struct cmd_mirrors all;

	started.topics.at = rk_arena_get(&s->arena, (size_t)res->topics.len, sizeof *started.topics.at);
	for (int32_t i = 0; i < res->topics.len && started.topics.at != NULL; i++)
		if (res->topics.at[i].verdict == KP_VERDICT_MIRRORED)
			started.topics.at[started.topics.len++] = (struct kp_alter_mirror_res_topics){
			    .name = rk_arena_str(&s->arena, res->topics.at[i].name), .partitions = res->topics.at[i].partitions};
	if (!cmd_mirror_await(s, &started, "start", s->reverses ? has_settled : has_started, announced, &all))
		return -1;
	(void)cmd_mirror_name_partitions(s, all.at, &started, "RETRYING");
	int64_t paused = s->reverses ? cmd_mirror_name_partitions(s, all.at, &started, "PAUSED") : 0;
	return paused + cmd_mirror_name_partitions(s, all.at, &started, "FAILED");
}

/* By name: each topic with the hash of its consequences, and also with -1 if the command must see it
 * compared with the source: it fails back, or it is new with a notice, as for a start.position. */
static struct rk_set
remember_plan(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *plan)
{
	struct rk_set announced = rk_set_make(&s->arena, plan->topics.len);

	for (const topic *t = plan->topics.at; t < plan->topics.at + plan->topics.len; t++) {
		struct rk_str name = rk_arena_str(&s->arena, t->name);
		rk_set_add(&announced, name, (int64_t)consequences_hash(t));
		if (t->verdict == KP_VERDICT_FAIL_BACK || (t->verdict == KP_VERDICT_NEW && t->message.len > 0))
			rk_set_add(&announced, name, -1);
	}
	return announced;
}

/* The coordinator refuses a topic that would lose more. */
static bool
announce(struct cmd_mirror_session *s, const struct kp_sync_mirror_res *plan)
{
	s->announced = rk_arena_get(&s->arena, (size_t)plan->topics.len, sizeof *s->announced);
	for (const topic *t = plan->topics.at; t < plan->topics.at + plan->topics.len && s->announced != NULL; t++)
		if (t->verdict == KP_VERDICT_FAIL_BACK)
			s->announced[s->announced_count++]
			    = (struct kp_sync_mirror_req_announced){t->topic_id, t->records, t->older_records};
	return s->announced_count == count(plan, KP_VERDICT_FAIL_BACK);
}

static int
mention_read_only(const struct cmd_mirror_session *s)
{
	if (s->announced_count > 0 && !s->reverses)
		cmd_say("Topics that did not start may be read-only now. Repeat the command, or delete their config "
		    "mirror.read.only to write to them again.");
	return 1;
}

static int32_t
count_refused(const struct cmd_mirror_session *s, const struct kp_sync_mirror_res *res)
{
	return count(res, KP_VERDICT_REFUSED) + (cmd_given(s->args, "undo-stop") ? count(res, KP_VERDICT_STOPPED) : 0);
}

static int
start(struct cmd_mirror_session *s, enum kp_sync_mode mode, struct rk_set announced)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_START);
	struct kp_alter_mirror_res altered;
	struct kp_sync_mirror_res res;
	int32_t waiting;

	if (!cmd_mirror_send(s, &req, &altered) || !cmd_mirror_propagate(s, shows_patterns, &req))
		return cmd_mirror_failed(s);
	do {
		if (!cmd_mirror_sync(s, mode, &res)) {
			sync_failed(s, &res, "the patterns were added, but not all topics have started. Check with --describe.");
			return mention_read_only(s);
		}
		if (mode == KP_SYNC_FAIL_BACK)
			print_surprises(s, &res, &announced);
		waiting = count(&res, KP_VERDICT_NEW) + (mode == KP_SYNC_FAIL_BACK ? count(&res, KP_VERDICT_FAIL_BACK) : 0);
	} while (waiting > 0 && cmd_mirror_wait(s, POLL_MS, "Waiting for %d of %d topics to start...", waiting,
	    res.topics.len));
	print_topics(s, &res);

	int32_t mirrored = count(&res, KP_VERDICT_MIRRORED);
	int32_t refused = count_refused(s, &res) + count(&res, KP_VERDICT_FAIL_BACK);
	if (waiting + refused > 0)
		mention_read_only(s);
	if (waiting > 0)
		return cmd_fail(s->args, "%s did not start in time. Check with --describe.", cmd_mirror_count(s, waiting, "topic"));
	if (res.topics.len == 0)
		puts("No topic of the source matches yet. Patterns are regular expressions, and the source shows only the topics "
		    "that the mirror's principal may describe.");
	int64_t failed = await_leaders(s, &res, &announced);
	if (failed < 0)
		return 1;
	printf("Mirroring %s. New topics that match will be added.\n", cmd_mirror_count(s, mirrored, "topic"));
	if (failed > 0)
		cmd_fail(s->args, "%s cannot be copied.", cmd_mirror_count(s, failed, "partition"));
	if (refused > 0)
		cmd_fail(s->args, "%s cannot be mirrored.", cmd_mirror_count(s, refused, "topic"));
	return failed > 0 || refused > 0;
}

static bool
has_unknown_loss(const struct kp_sync_mirror_res *plan)
{
	for (int32_t i = 0; i < plan->topics.len; i++)
		if (plan->topics.at[i].verdict == KP_VERDICT_FAIL_BACK && plan->topics.at[i].records < 0)
			return true;
	return false;
}

bool
cmd_mirror_is_reversible(const struct kp_sync_mirror_res *plan)
{
	for (const topic *t = plan->topics.at; t < plan->topics.at + plan->topics.len; t++)
		if (t->verdict == KP_VERDICT_FAIL_BACK && (t->records != 0 || t->older_records != 0))
			return false;
	return count(plan, KP_VERDICT_REFUSED) == 0 && !lacks_rights(plan);
}

int
cmd_mirror_start(struct cmd_mirror_session *s)
{
	struct kp_sync_mirror_res plan;

	if (!cmd_mirror_sync(s, KP_SYNC_PLAN, &plan))
		return sync_failed(s, &plan, "nothing was changed.");
	int32_t fail_back = count(&plan, KP_VERDICT_FAIL_BACK), refused = count_refused(s, &plan);
	bool dry_run = cmd_given(s->args, "dry-run"), undo = cmd_given(s->args, "undo-stop");
	bool unconfirmed = fail_back > 0 && !undo && !cmd_given(s->args, "fail-back");
	bool denied = lacks_rights(&plan), unknown = has_unknown_loss(&plan);
	bool futile = fail_back + count(&plan, KP_VERDICT_NEW) + count(&plan, KP_VERDICT_MIRRORED) == 0
	    && refused + count(&plan, KP_VERDICT_STOPPED) > 0;

	if (dry_run || unconfirmed || futile || unknown)
		print_topics(s, &plan);
	else
		print_notices(s, &plan);
	print_plan(s, &plan);
	if (futile)
		return cmd_fail(s->args, "none of these topics can be mirrored, so nothing was changed.");
	if (unknown)
		return cmd_fail(s->args, "the logs could not be compared, so nothing was changed. Try again when all partitions "
		    "have leaders in both clusters.");
	if (dry_run) {
		printf("Dry run: found %s. Nothing was changed.\n", cmd_mirror_count(s, plan.topics.len, "matching topic"));
		return refused > 0 || denied;
	}
	if (unconfirmed)
		return cmd_fail(s->args, "nothing was changed. To drop these records and make the topics read-only mirrors, stop "
		    "their producers in this cluster and add --fail-back.");
	if (s->reverses && !cmd_mirror_is_reversible(&plan)) {
		print_topics(s, &plan);
		return cmd_fail(s->args, "--reverse drops no records, and needs all topics. Use --start --fail-back at the source.");
	}
	if (!announce(s, &plan))
		return cmd_fail(s->args, "the plan exceeds this command's memory limit, so nothing was changed.");
	if (denied) /* only the plan checks the right to read */
		cmd_mirror_print_problems(s, &plan, stderr);
	cmd_mirror_next_step(s);
	int status = start(s, fail_back > 0 ? KP_SYNC_FAIL_BACK : KP_SYNC_RUN, remember_plan(s, &plan));
	return denied ? cmd_fail(s->args, "the mirror lacks rights at the source. It continues when you grant them.") : status;
}
