/* cutover.c - rookery cluster-mirrors --stop --planned.
 *
 * The coordinator compares the clusters again and again. When nothing but lag is left, the topics of a rookery source
 * are made read-only. Other source topics must keep their ends for a quiet period. A last comparison checks them after
 * the stop. */
#include "base/formats/escape.h"
#include "src/cmd/mirror/session.h"

#define STAYS_WRITABLE "--reverse needs source topics that the mirror can make read-only"
enum { POLL_MS = 500, READ_ONLY_POLL_MS = 50, QUIET_S = 10, AFTERWARDS_MS = 15000 };
typedef struct kp_sync_mirror_res_topics topic;
#define EACH_TOPIC(t, res) \
	for (const topic *t = (res)->topics.at; (res)->topics.len > 0 && t < (res)->topics.at + (res)->topics.len; t++)

struct cutover {
	struct cmd_mirror_session *s;
	struct kp_sync_mirror_res res; /* the latest comparison */
	struct rk_str prefix;
	bool may_freeze;               /* it may make source topics read-only */
	int32_t announced;             /* how many source topics it has said will stay writable */
	uint64_t ends;                 /* a hash of the ends of the source topics that are writable */
	int64_t quiet_ms, unchanged_ms; /* the quiet period, and when these ends were first seen */
	struct rk_set frozen;          /* by ID: the session's make_read_only. Value: the source did not always deny it */
	uint32_t frozen_cap;
};

static bool
is_running(const topic *t)
{
	return t->verdict != KP_VERDICT_STOPPED && t->verdict != KP_VERDICT_SKIPPED;
}

static int32_t
count_access(const struct cutover *c, enum kp_source_access access)
{
	int32_t n = 0;

	EACH_TOPIC(t, &c->res)
		n += is_running(t) && t->source_access == (int8_t)access;
	return n;
}

/* --- obstacles */

static bool
topic_blocks(const topic *t)
{
	return is_running(t) && t->verdict != KP_VERDICT_CAUGHT_UP;
}

/* A topic's problem matters only if that topic is to be stopped. Configs and ACLs lose neither records nor offsets. The
 * verdicts cover the groups that are active here. Waiting does not prevent a redelivery. */
static bool
problem_blocks(const struct cutover *c, const struct kp_sync_mirror_res_problems *p)
{
	struct rk_str name = p->subject;

	if (p->kind == KP_PROBLEM_TOPIC)
		return cmd_mirror_selects(c->s, name) && !cmd_mirror_excludes(c->s, name)
		    && !(rk_str_has_prefix(name, c->prefix) && cmd_mirror_excludes(c->s, rk_str_from(name, c->prefix.len)));
	return p->kind != KP_PROBLEM_CONFIG && p->kind != KP_PROBLEM_ACL && p->kind != KP_PROBLEM_ACTIVE_HERE
	    && p->kind != KP_PROBLEM_REDELIVERY && p->kind != KP_PROBLEM_SOURCE_AHEAD;
}

static const char *
topic_obstacle(struct cmd_mirror_session *s, const topic *t)
{
	const char *lag = t->verdict == KP_VERDICT_BEHIND && t->records >= 0 ? cmd_mirror_count(s, t->records, "record")
	    : "unknown";

	return cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%s (lag: %s)%s%s", cmd_mirror_text(s, t->name), lag,
	    t->message.len > 0 ? ": " : "", cmd_mirror_text(s, t->message)));
}

/* What the cut-over waits for, or NULL. */
static const char *
obstacle(struct cutover *c, bool ignore_lag)
{
	struct cmd_mirror_session *s = c->s;
	const struct kp_sync_mirror_res *res = &c->res;
	const topic *worst = NULL;
	int32_t behind = 0;

	EACH_TOPIC(t, res) {
		bool blocks = topic_blocks(t) && !(ignore_lag && t->only_lag);
		behind += blocks;
		if (blocks && (worst == NULL || t->records > worst->records))
			worst = t;
	}
	if (worst != NULL)
		return cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%d of %s, such as %s", behind,
		    cmd_mirror_count(s, res->topics.len, "topic"), topic_obstacle(s, worst)));
	for (int32_t i = 0; i < res->problems.len; i++)
		if (problem_blocks(c, &res->problems.at[i]))
			return cmd_mirror_text(s, rk_arena_print(&s->client.arena, "%s: %s",
			    cmd_mirror_text(s, res->problems.at[i].subject), cmd_mirror_text(s, res->problems.at[i].message)));
	return res->error_code == 0 && res->source_cluster_id.len >= 0 ? NULL : s->client.why;
}

static void
print_obstacles(struct cutover *c)
{
	cmd_mirror_print_problems(c->s, &c->res, stderr);
	EACH_TOPIC(t, &c->res)
		if (topic_blocks(t))
			cmd_say("Not caught up: %s", topic_obstacle(c->s, t));
}

/* --- ending the writes at the source */

/* Every later comparison asks the source to make these topics read-only. Returns the number of new ones. */
static int32_t
freeze(struct cutover *c)
{
	struct cmd_topic_ids *ids = &c->s->make_read_only;
	int32_t before = ids->len;

	EACH_TOPIC(t, &c->res) {
		if (!c->may_freeze || !is_running(t) || t->source_access != KP_ACCESS_WRITABLE
		    || rk_set_find(&c->frozen, rk_set_id(&t->topic_id), 0) != NULL)
			continue;
		rk_set_add(&c->frozen, rk_arena_str(&c->s->arena, rk_set_id(&t->topic_id)), 0);
		*(struct rk_uuid *)rk_mem_room((void **)&ids->at, (uint32_t)ids->len++, &c->frozen_cap, sizeof *ids->at)
		    = t->topic_id;
	}
	return ids->len - before;
}

static bool
awaits_read_only(const struct cutover *c)
{
	return c->may_freeze && count_access(c, KP_ACCESS_WRITABLE) + count_access(c, KP_ACCESS_UNKNOWN) > 0;
}

static bool
cannot_reverse(const struct cutover *c)
{
	return c->s->reverses
	    && (!c->may_freeze || count_access(c, KP_ACCESS_DENIED) + count_access(c, KP_ACCESS_UNSUPPORTED) > 0);
}

/* This precedes the quiet period, so that the operator can still interrupt the command. */
static void
announce_writable(struct cutover *c)
{
	int32_t n = count_access(c, KP_ACCESS_DENIED) + count_access(c, KP_ACCESS_UNSUPPORTED);

	if (!c->may_freeze)
		n += count_access(c, KP_ACCESS_WRITABLE) + count_access(c, KP_ACCESS_UNKNOWN);
	if (n <= c->announced || cmd_given(c->s->args, "keep-source-writable"))
		return;
	c->announced = n;
	cmd_say("%s will not be made read-only at the source. Records that are written there after the stop are not copied.",
	    cmd_mirror_count(c->s, n, "topic"));
}

/* True if the source topics that are writable had the same ends from a quiet period before the comparison began. */
static bool
is_quiet(struct cutover *c, int64_t began_ms)
{
	uint64_t ends = 0;

	EACH_TOPIC(t, &c->res)
		if (is_running(t) && t->source_access != KP_ACCESS_READ_ONLY)
			ends = rk_hash(&t->source_end, sizeof t->source_end, rk_hash(&t->topic_id, sizeof t->topic_id, ends)) | 1;
	if (ends != c->ends)
		c->unchanged_ms = cmd_now_ms();
	c->ends = ends;
	return ends == 0 || began_ms - c->unchanged_ms >= c->quiet_ms;
}

/* After a failure, makes the source topics writable again that this command has made read-only. Returns 1. */
static int
give_up(struct cutover *c, const char *why)
{
	struct cmd_mirror_session *s = c->s;
	int32_t earlier = 0, left = s->make_read_only.len;

	EACH_TOPIC(t, &c->res)
		earlier += is_running(t) && t->source_access == KP_ACCESS_READ_ONLY
		    && rk_set_find(&c->frozen, rk_set_id(&t->topic_id), 0) == NULL;
	s->make_writable = s->make_read_only;
	s->make_read_only = (struct cmd_topic_ids){0};
	s->deadline_ms = cmd_now_ms() + AFTERWARDS_MS;
	while (left > 0 && cmd_mirror_sync(s, KP_SYNC_CUTOVER, &c->res)) {
		left = s->make_writable.len;
		EACH_TOPIC(t, &c->res) {
			const struct rk_set_entry *e = rk_set_find(&c->frozen, rk_set_id(&t->topic_id), 0);
			left -= e != NULL && (t->source_access == KP_ACCESS_WRITABLE || (t->source_access == KP_ACCESS_DENIED && !e->value));
		}
		if (left > 0 && !cmd_mirror_wait(s, POLL_MS, "Waiting for the source topics to become writable again..."))
			break;
	}
	if (left + earlier == 0)
		return cmd_fail(s->args, "%s, and nothing was changed. Fix the causes above, or raise --timeout. If the source is "
		    "lost, fail over without --planned.", why);
	return cmd_fail(s->args, "%s, and no topic was stopped, but %s may be read-only at the source. Repeat the command, or "
	    "delete the topic config mirror.read.only there. If the source is lost, fail over without --planned.", why,
	    cmd_mirror_count(s, left + earlier, "topic"));
}

/* --- the steps */

/* False: the comparison has no result, and the cause is printed. */
static bool
compare(struct cutover *c)
{
	if (!cmd_mirror_sync(c->s, KP_SYNC_CUTOVER, &c->res) && c->res.problems.len == 0) {
		cmd_mirror_failed(c->s);
		return false;
	}
	EACH_TOPIC(t, &c->res) {
		struct rk_set_entry *e = rk_set_find(&c->frozen, rk_set_id(&t->topic_id), 0);
		if (e != NULL && t->source_access != KP_ACCESS_DENIED)
			e->value = true;
	}
	return true;
}

/* Returns the exit status. A quiet period that has begun may last beyond the timeout. */
static int
await_caught_up(struct cutover *c)
{
	struct cmd_mirror_session *s = c->s;
	int64_t deadline_ms = s->deadline_ms;
	const char *reason;

	for (;;) {
		int64_t began_ms = cmd_now_ms();
		if (!compare(c))
			return give_up(c, "the clusters could not be compared");
		if (cannot_reverse(c)) {
			print_obstacles(c);
			return give_up(c, STAYS_WRITABLE);
		}
		announce_writable(c);
		int32_t fresh = obstacle(c, true) == NULL ? freeze(c) : 0;
		if (fresh > 0)
			cmd_say("Making %s read-only at the source. If this command is interrupted, repeat it, or delete the topic "
			    "config mirror.read.only there.", cmd_mirror_count(s, fresh, "topic"));
		bool quiet = is_quiet(c, began_ms);
		s->deadline_ms = deadline_ms;
		if ((reason = obstacle(c, false)) == NULL && awaits_read_only(c))
			reason = "the source topics to become read-only";
		if (reason == NULL && quiet)
			return 0;
		if (reason == NULL && c->unchanged_ms < deadline_ms)
			s->deadline_ms = rk_max(deadline_ms, cmd_now_ms() + POLL_MS);
		reason = reason != NULL ? reason : "the source topics to get no records for the quiet period";
		if (!cmd_mirror_wait(s, fresh > 0 ? READ_ONLY_POLL_MS : POLL_MS, "Waiting for %s", reason))
			break;
	}
	print_obstacles(c);
	if (obstacle(c, false) == NULL)
		cmd_say("Still waiting for %s.", reason);
	return give_up(c, rk_arena_print(&s->arena, "the cut-over timed out after %" PRId64 " s", s->timeout_ms / 1000).at);
}

/* Returns the number of topics that are to be stopped. */
static int32_t
print_outcome(struct cutover *c, bool dry_run)
{
	struct cmd_mirror_session *s = c->s;
	int32_t running = 0, read_only = count_access(c, KP_ACCESS_READ_ONLY);

	EACH_TOPIC(t, &c->res) {
		running += is_running(t);
		if (t->older_records > 0 && !topic_blocks(t))
			printf("%s lacks %s, which only the source has.\n", cmd_mirror_text(s, t->name),
			    cmd_mirror_count(s, t->older_records, "older record"));
	}
	if (running > 0)
		cmd_mirror_print_missing(s, &c->res);
	read_only += dry_run && c->may_freeze ? count_access(c, KP_ACCESS_WRITABLE) : 0;
	if (running > 0 && !dry_run)
		printf("%s caught up with the source. Synced the offsets of %s.\n", cmd_mirror_count(s, running, "topic"),
		    cmd_mirror_count(s, c->res.groups_synced, "group"));
	if (read_only > 0)
		printf("%s at the source: %s.\n", dry_run ? "Would be read-only" : "Read-only",
		    cmd_mirror_count(s, read_only, "topic"));
	if (running > read_only)
		printf("%s at the source: %s, after %" PRId64 " s without records. Later records are not copied, and --describe "
		    "reports them.\n", dry_run ? "Would stay writable" : "Still writable",
		    cmd_mirror_count(s, running - read_only, "topic"), c->quiet_ms / 1000);
	return running;
}

/* The second comparison asks whether the source would let its topics become read-only. */
static int
dry_run(struct cutover *c)
{
	struct cmd_mirror_session *s = c->s;

	if (!compare(c) || (freeze(c) > 0 && !compare(c)))
		return 1;
	print_obstacles(c);
	if (c->res.topics.len == 0 && obstacle(c, true) == NULL)
		return cmd_mirror_no_match(s);
	EACH_TOPIC(t, &c->res)
		if (t->verdict != KP_VERDICT_SKIPPED)
			printf("%s: %s\n", cmd_mirror_text(s, t->name), !is_running(t) ? "already stopped"
			    : topic_blocks(t) ? "not caught up" : "caught up");
	if (cannot_reverse(c))
		return cmd_fail(s->args, STAYS_WRITABLE ". Nothing was changed.");
	int32_t running = print_outcome(c, true);
	if (obstacle(c, false) != NULL)
		return cmd_fail(s->args, "the cut-over would wait for the causes above. Nothing was changed.");
	cmd_mirror_print_dry_stop(s, running);
	return 0;
}

/* A read-only source can only have got transaction markers. stopped has each topic's ID with false, and also
 * with true if its source was read-only at the stop. */
static int
check_afterwards(struct cutover *c, const struct rk_set *stopped)
{
	struct cmd_mirror_session *s = c->s;
	int32_t unknown, ahead = 0;

	s->make_read_only.len = 0;
	s->deadline_ms = cmd_now_ms() + AFTERWARDS_MS;
	do {
		bool connected = compare(c) && c->res.source_cluster_id.len >= 0 && c->res.error_code == 0;
		unknown = !connected;
		EACH_TOPIC(t, &c->res)
			unknown += t->verdict != KP_VERDICT_SKIPPED && (t->verdict != KP_VERDICT_STOPPED || t->records < 0)
			    && rk_set_find(stopped, rk_set_id(&t->topic_id), false) != NULL;
	} while (unknown > 0 && cmd_mirror_wait(s, READ_ONLY_POLL_MS * 4, "Waiting for a last comparison with the source..."));
	if (unknown > 0)
		return cmd_fail(s->args, "the topics are stopped, but the source could not be compared again. Check with --describe "
		    "that it has no later records.");
	EACH_TOPIC(t, &c->res)
		if (t->verdict == KP_VERDICT_STOPPED && t->records > 0
		    && (t->source_access != KP_ACCESS_READ_ONLY || rk_set_find(stopped, rk_set_id(&t->topic_id), true) == NULL)) {
			cmd_say("%s: the source has %s that this cluster lacks.", cmd_mirror_text(s, t->name),
			    cmd_mirror_count(s, t->records, "record"));
			ahead++;
		}
	return ahead == 0 ? 0 : cmd_fail(s->args, "the topics are stopped, but the source is ahead in %s. Stop the producers "
	    "there, and read these records if you need them.", cmd_mirror_count(s, ahead, "topic"));
}

static int
stop(struct cutover *c)
{
	struct cmd_mirror_session *s = c->s;
	struct kp_alter_mirror_req req = cmd_mirror_request(s, KP_MIRROR_STOP);
	struct rk_set stopped = rk_set_make(&s->arena, c->res.topics.len);
	struct kp_alter_mirror_res res;

	/* By ID, because a topic that has appeared since the comparison matches the patterns too. */
	req.topic_ids.at = rk_arena_get(&s->arena, (size_t)c->res.topics.len, sizeof *req.topic_ids.at);
	req.topic_ids.len = 0;
	EACH_TOPIC(t, &c->res) {
		if (t->verdict == KP_VERDICT_SKIPPED)
			continue;
		struct rk_uuid *id = &req.topic_ids.at[req.topic_ids.len++];
		*id = t->topic_id;
		rk_set_add(&stopped, rk_set_id(id), false);
		if (is_running(t) && t->source_access == KP_ACCESS_READ_ONLY)
			rk_set_add(&stopped, rk_set_id(id), true);
	}
	if (req.topic_ids.len == 0)
		return cmd_mirror_no_match(s);
	int32_t read_only = count_access(c, KP_ACCESS_READ_ONLY);
	cmd_mirror_print_problems(s, &c->res, stderr);
	(void)print_outcome(c, false);
	fflush(stdout);
	cmd_mirror_next_step(s);
	if (!cmd_mirror_send(s, &req, &res)) {
		cmd_mirror_failed(s);
		return read_only == 0 ? 1 : cmd_fail(s->args, "the source topics stay read-only, because the stop may still take "
		    "effect. Repeat the command.");
	}
	if (!cmd_mirror_await_stopped(s, &res))
		return 1;
	return read_only == req.topic_ids.len ? 0 : check_afterwards(c, &stopped);
}

int
cmd_mirror_cut_over(struct cmd_mirror_session *s)
{
	struct cutover c = {.s = s, .may_freeze = !cmd_given(s->args, "keep-source-writable"),
	    .quiet_ms = 1000 * cmd_number(s->args, "quiet-period", QUIET_S), .frozen = rk_set_make(&s->arena, 0)};
	struct cmd_mirrors all;

	if (!cmd_mirror_load(s, false, &all))
		return cmd_mirror_failed(s);
	struct rk_str prefix = cmd_mirror_config(all.at, rk_lit("topic.prefix"));
	c.prefix = prefix.len > 0 ? rk_arena_str(&s->arena, prefix) : rk_lit("");
	c.may_freeze &= c.prefix.len == 0; /* a prefixed copy does not replace its source, and cannot fail back */
	int status = cmd_given(s->args, "dry-run") ? dry_run(&c) : await_caught_up(&c) != 0 ? 1 : stop(&c);
	rk_mem_put(s->make_read_only.at);
	rk_mem_put(s->make_writable.at);
	return status;
}
