/* partitions.c - waits for partition leaders to apply a change; --pause, --resume and --recover. */
#include "src/cmd/mirror/session.h"
#include "src/meta/mirror.h"

enum { POLL_MIN_MS = 20, POLL_MAX_MS = 250 };

static void
print_partition(struct cmd_mirror_session *s, struct rk_str topic, int32_t index, const struct cmd_mirror_partition *p)
{
	fflush(stdout);
	if (p == NULL || p->leader < 0)
		cmd_say("%s-%d has no leader, or its leader does not respond.", cmd_mirror_text(s, topic), index);
	else
		cmd_say("%s-%d is %s on broker %d. %s", cmd_mirror_text(s, topic), index, cmd_mirror_text(s, p->status.state),
		    p->leader, cmd_mirror_text(s, p->status.message));
}

/* Counts the partitions that are not done, and prints the first few of them. */
static int64_t
count_waiting(struct cmd_mirror_session *s, const struct cmd_mirror *m, const struct kp_alter_mirror_res *res,
    cmd_mirror_done_fn *done, const void *arg, int32_t print_max)
{
	int64_t waiting = 0;

	for (int32_t i = 0; i < res->topics.len; i++) {
		const struct cmd_mirror_topic *t = cmd_mirror_topic(m, res->topics.at[i].name);
		for (int32_t k = 0; k < (t == NULL ? res->topics.at[i].partitions : t->partition_count); k++) {
			const struct cmd_mirror_partition *p = t == NULL ? NULL : &t->partitions[k];
			/* A former leader can still report an earlier stop, which was undone. */
			bool current = p != NULL && p->leader >= 0 && p->status.leader_epoch >= res->topics.at[i].boundary_epoch;
			if ((!current || !done(t, p, arg)) && waiting++ < print_max)
				print_partition(s, res->topics.at[i].name, k, current ? p : NULL);
		}
	}
	if (print_max > 0 && waiting > print_max)
		cmd_say("... and %" PRId64 " more.", waiting - print_max);
	return waiting;
}

bool
cmd_mirror_await(struct cmd_mirror_session *s, const struct kp_alter_mirror_res *res, const char *goal,
    cmd_mirror_done_fn *done, const void *arg, struct cmd_mirrors *all)
{
	bool named = false;

	cmd_mirror_next_step(s);
	for (int64_t poll_ms = POLL_MIN_MS;; poll_ms = rk_min(2 * poll_ms, POLL_MAX_MS)) {
		if (!cmd_mirror_load(s, true, all)) {
			cmd_client_fail(&s->client, s->client.err, "the change is committed, but its result is unknown: %s", s->client.why);
			cmd_mirror_failed(s);
			return false;
		}
		/* In an emergency, the operator should not have to wait for the timeout to learn what is missing. */
		bool name_now = !named && cmd_now_ms() >= s->deadline_ms - s->timeout_ms + 5000;
		int64_t waiting = count_waiting(s, all->at, res, done, arg, name_now ? CMD_MIRROR_LISTED_MAX : 0);
		named |= name_now;
		if (waiting == 0)
			return true;
		if (!cmd_mirror_wait(s, poll_ms, "Waiting for %s to %s...", cmd_mirror_count(s, waiting, "partition"), goal))
			break;
	}
	cmd_fail(s->args, "%s did not %s in time. The change is committed, and each partition applies it as soon as it can. "
	    "Check with --describe.",
	    cmd_mirror_count(s, count_waiting(s, all->at, res, done, arg, CMD_MIRROR_LISTED_MAX), "partition"), goal);
	return false;
}

int64_t
cmd_mirror_name_partitions(struct cmd_mirror_session *s, const struct cmd_mirror *m,
    const struct kp_alter_mirror_res *res, const char *state)
{
	int64_t count = 0;

	for (int32_t i = 0; i < res->topics.len; i++) {
		const struct cmd_mirror_topic *t = cmd_mirror_topic(m, res->topics.at[i].name);
		for (int32_t k = 0; t != NULL && k < t->partition_count; k++)
			if (rk_str_is(t->partitions[k].status.state, state) && count++ < CMD_MIRROR_LISTED_MAX)
				print_partition(s, t->name, k, &t->partitions[k]);
	}
	if (count > CMD_MIRROR_LISTED_MAX)
		cmd_say("... and %" PRId64 " more.", count - CMD_MIRROR_LISTED_MAX);
	return count;
}

/* Sends the request, and keeps the topics that are in the expected state afterwards. */
static bool
change(struct cmd_mirror_session *s, enum kp_mirror_action action, enum meta_mirror_state expected,
    struct kp_alter_mirror_res *res)
{
	struct kp_alter_mirror_req req = cmd_mirror_request(s, action);
	int32_t kept = 0;

	req.accept_loss = cmd_given(s->args, "accept-loss");
	if (!cmd_mirror_send(s, &req, res))
		return false;
	for (int32_t i = 0; i < res->topics.len; i++)
		if (res->topics.at[i].state == (int8_t)expected)
			res->topics.at[kept++] = res->topics.at[i];
	res->topics.len = kept;
	return kept > 0 || cmd_client_fail(&s->client, RK_INVALID_REQUEST, "--topics matches no %s topic of mirror %s. "
	    "--describe shows its topics.%s", action == KP_MIRROR_CONFIRM ? "stopped"
	    : action == KP_MIRROR_RECOVER ? "running" : "running or paused", s->name,
	    action == KP_MIRROR_RECOVER ? " Resume a paused topic first." : "");
}

static bool
has_pause_state(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *arg)
{
	bool paused = *(const bool *)arg;

	return rk_str_is(t->state, "PAUSED") == paused
	    && (rk_str_is(p->status.state, "PAUSED") == paused || rk_str_is(p->status.state, "FAILED"));
}

static int
set_paused(struct cmd_mirror_session *s, bool paused)
{
	struct kp_alter_mirror_res res;
	struct cmd_mirrors all;

	if (!change(s, paused ? KP_MIRROR_PAUSE : KP_MIRROR_RESUME, paused ? META_MIRROR_PAUSED : META_MIRROR_MIRRORING, &res))
		return cmd_mirror_failed(s);
	if (!cmd_mirror_await(s, &res, paused ? "pause" : "resume", has_pause_state, &paused, &all))
		return 1;
	printf("%s %s.\n", paused ? "Paused" : "Resumed", cmd_mirror_count(s, res.topics.len, "topic"));
	(void)cmd_mirror_name_partitions(s, all.at, &res, "FAILED");
	return 0;
}

int
cmd_mirror_pause(struct cmd_mirror_session *s)
{
	return set_paused(s, true);
}

int
cmd_mirror_resume(struct cmd_mirror_session *s)
{
	return set_paused(s, false);
}

static bool
is_confirmed(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *arg)
{
	(void)p, (void)arg;
	return !t->unconfirmed;
}

int
cmd_mirror_confirm(struct cmd_mirror_session *s)
{
	struct kp_alter_mirror_res res;
	struct cmd_mirrors all;

	if (!change(s, KP_MIRROR_CONFIRM, META_MIRROR_STOPPED, &res))
		return cmd_mirror_failed(s);
	if (!cmd_mirror_await(s, &res, "apply their configs", is_confirmed, NULL, &all))
		return 1;
	printf("Retention and compaction apply to %s.\n", cmd_mirror_count(s, res.topics.len, "stopped topic"));
	return 0;
}

static bool
is_mirroring(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *arg)
{
	(void)t, (void)arg;
	return rk_str_is(p->status.state, "MIRRORING");
}

/* A state counts only in a new leader epoch. before: the mirror before the request. */
static bool
has_retried(const struct cmd_mirror_topic *t, const struct cmd_mirror_partition *p, const void *before)
{
	const struct cmd_mirror_topic *old = cmd_mirror_topic(before, t->name);
	int32_t index = p->status.partition_index;

	if (old != NULL && index < old->partition_count
	    && p->status.leader_epoch <= old->partitions[index].status.leader_epoch)
		return false;
	return is_mirroring(t, p, NULL) || p->status.problem.len > 0;
}

static int
recover(struct cmd_mirror_session *s, const struct cmd_mirror *before)
{
	struct kp_alter_mirror_res res;
	struct cmd_mirrors all;

	if (!change(s, KP_MIRROR_RECOVER, META_MIRROR_MIRRORING, &res))
		return cmd_mirror_failed(s);
	if (!cmd_mirror_await(s, &res, "retry", has_retried, before, &all))
		return 1;
	int64_t failed = count_waiting(s, all.at, &res, is_mirroring, NULL, CMD_MIRROR_LISTED_MAX);
	if (failed > 0)
		return cmd_fail(s->args, "%s did not recover.", cmd_mirror_count(s, failed, "partition"));
	printf("All partitions of %s are MIRRORING.\n", cmd_mirror_count(s, res.topics.len, "topic"));
	return 0;
}

int
cmd_mirror_recover(struct cmd_mirror_session *s)
{
	struct cmd_mirrors before;

	if (!cmd_mirror_load(s, true, &before))
		return cmd_mirror_failed(s);
	/* Takes over the client's arena, so that the old leader epochs outlive the polling. */
	struct rk_arena kept = s->client.arena;
	rk_arena_init(&s->client.arena, kept.limit);
	cmd_client_forget(&s->client);
	int status = recover(s, before.at);
	rk_arena_free(&kept);
	return status;
}
