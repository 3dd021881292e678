/* doctor_mirrors.c - the doctor's check of mirrors: partitions that copy nothing or lag, and the problems of each
 * mirror's coordinator. Partitions with the same state and problem share one finding. */
#include "protocol/gen/keys.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "src/cmd/ops/doctor.h"

enum { TIMEOUT_MS = 10000, PATTERNS_MAX = 100, FINDINGS_MAX = 64 };

typedef struct kp_describe_mirrors_res_mirrors_topics_partitions status;

struct finding {
	const status *first;
	struct cmd_some partitions;
	const struct cmd_mirror_topic *last_topic;
	uint32_t topics;
	const char *patterns; /* match the first PATTERNS_MAX topics */
	int64_t lag, lag_ms;
};

void
cmd_doctor_sample_mirrors(struct cmd_survey *s, bool partitions)
{
	if (!cmd_mirrors_collect(&s->c, NULL, partitions, TIMEOUT_MS, &s->mirrors)) {
		s->mirrors = (struct cmd_mirrors){0};
		if (s->c.err != RK_UNSUPPORTED_VERSION)
			s->no_mirrors = rk_arena_print(&s->c.arena, "%s", s->c.why).at;
	}
	cmd_survey_recover(s);
}

bool
cmd_doctor_is_mirrored(const struct cmd_survey *s, struct rk_str topic)
{
	for (int32_t i = 0; i < s->mirrors.count; i++) {
		const struct cmd_mirror_topic *t = cmd_mirror_topic(&s->mirrors.at[i], topic);
		if (t != NULL)
			return !rk_str_is(t->state, "STOPPED");
	}
	return false;
}

bool
cmd_doctor_mirror_stalls(const struct cmd_survey *s, struct rk_str topic, int32_t partition)
{
	for (int32_t i = 0; i < s->mirrors.count; i++) {
		const struct cmd_mirror_topic *t = cmd_mirror_topic(&s->mirrors.at[i], topic);
		if (t == NULL || partition < 0 || partition >= t->partition_count)
			continue;
		const status *p = &t->partitions[partition].status;
		return t->unconfirmed || rk_str_is(p->state, "PAUSED") || rk_str_is(p->state, "FAILED")
		    || (rk_str_is(p->state, "RETRYING") && !rk_str_is(p->problem, "storage_error"));
	}
	return false;
}

/* --- partitions */

static bool
is_waiting(const status *p)
{
	return rk_str_is(p->state, "RETRYING") || rk_str_is(p->state, "LOG_ALIGNMENT")
	    || rk_str_is(p->state, "EPOCH_FENCING") || rk_str_is(p->state, "PENDING") || rk_str_is(p->state, "STOPPING");
}

/* before: the partition in the first sample, or NULL. */
static bool
needs_attention(const struct cmd_doctor *d, const status *p, const status *before)
{
	if (rk_str_is(p->state, "MIRRORING"))
		return p->problem.len > 0 || p->lag_ms > cmd_number(d->a, "stuck", 0) * 1000;
	if (is_waiting(p))
		return before != NULL && is_waiting(before);
	return !rk_str_is(p->state, "STOPPED");
}

/* Of the characters in topic names, only the period is special in a regular expression. */
static const char *
append_pattern(struct rk_arena *a, const char *patterns, struct rk_str topic)
{
	char pattern[512];
	size_t len = 0;

	for (int32_t i = 0; i < topic.len && len + 2 <= sizeof pattern; i++) {
		if (topic.at[i] == '.')
			pattern[len++] = '\\';
		pattern[len++] = topic.at[i];
	}
	return rk_arena_print(a, "%s%s%.*s", patterns == NULL ? "" : patterns, patterns == NULL ? "" : ",",
	    (int)len, pattern).at;
}

static void
add_partition(struct cmd_doctor *d, struct finding all[FINDINGS_MAX], const struct cmd_mirror_topic *t, const status *p)
{
	struct finding *f = all;

	while (f < all + FINDINGS_MAX - 1 && f->first != NULL
	    && !(rk_str_eq(f->first->state, p->state) && rk_str_eq(f->first->problem, p->problem)))
		f++;
	if (f->first == NULL)
		f->first = p;
	if (f->last_topic != t && f->topics++ < PATTERNS_MAX)
		f->patterns = append_pattern(d->arena, f->patterns, t->name);
	f->last_topic = t;
	cmd_some_add(d->arena, &f->partitions, t->name, p->partition_index);
	if (p->lag > 0)
		f->lag += rk_min(p->lag, INT64_MAX - f->lag);
	f->lag_ms = rk_max(f->lag_ms, p->lag_ms);
}

/* The options that select the finding's topics. */
static const char *
selection(struct cmd_doctor *d, const char *mirror, const struct finding *f)
{
	if (f->topics > PATTERNS_MAX)
		cmd_doctor_on(d, rk_lit("this host"), "the commands below name %d of the %u topics; run doctor again for the rest",
		    PATTERNS_MAX, f->topics);
	return rk_arena_print(d->arena, "--mirror=%s --topics=%s", mirror, rk_shell_word(d->arena, rk_str_of(f->patterns))).at;
}

static void
suggest_for_failure(struct cmd_doctor *d, const char *mirror, const struct finding *f)
{
	struct rk_str problem = f->first->problem;
	const char *topics = selection(d, mirror, f);
	const char *loss = rk_str_is(problem, "diverged") ? "sets aside the records that the source no longer has"
	    : rk_str_is(problem, "retention_passed") ? "sets aside the records here, and continues after the gap"
	    : rk_str_is(problem, "compaction_passed") ? "continues without what the source has compacted away" : NULL;

	if (rk_str_is(problem, "history_unknown")) {
		cmd_doctor_or(d, "continues after the records here; only if the source had them all", "cluster-mirrors --recover %s",
		    topics);
		loss = "sets aside the records here, and follows the source";
	}
	if (rk_str_is(problem, "old_message_format"))
		loss = "skips the old messages, once the source has deleted them";
	if (loss != NULL)
		cmd_doctor_or(d, loss, "cluster-mirrors --recover %s --accept-loss", topics);
	else if (!rk_str_is(problem, "topic_recreated")) /* the old topic does not come back */
		cmd_doctor_or(d, "tries again; correct the cause first", "cluster-mirrors --recover %s", topics);
	cmd_doctor_or(d, "keeps the records and makes the topics writable; they are no longer mirrored",
	    "cluster-mirrors --stop %s", topics);
}

static void
suggest_for_wait(struct cmd_doctor *d, const status *p)
{
	if (rk_str_is(p->problem, "not_authorized"))
		cmd_doctor_on(d, rk_lit("the source cluster"),
		    "check the mirror's credentials, and allow its user to read the topics");
	else if (rk_str_is(p->problem, "source_unreachable"))
		cmd_doctor_on(d, rk_lit("the source cluster"), "start its brokers, and make their advertised addresses reachable "
		    "from this cluster's brokers");
	else if (p->problem.len > 0)
		cmd_doctor_on(d, rk_lit("the affected cluster"), "correct this cause; the mirror then continues by itself");
	else if (rk_str_is(p->state, "LOG_ALIGNMENT"))
		cmd_doctor_on(d, rk_lit("both clusters"), "check that the source's leaders respond, and that the replicas here are "
		    "in sync");
	else
		cmd_doctor_on(d, rk_lit("this cluster"), "check that it has an active controller, and that the replicas are in sync");
}

static void
report_lag(struct cmd_doctor *d, const struct cmd_mirror *m, const char *mirror, const struct finding *f)
{
	struct rk_str rate = cmd_mirror_config(m, rk_lit("throttled.rate"));

	cmd_doctor_found(d, "mirror %s is %" PRId64 " s behind its source, with a lag of %" PRId64 ": %s", mirror,
	    f->lag_ms / 1000, f->lag, cmd_some_text(d->arena, &f->partitions));
	cmd_doctor_on(d, rk_lit("the brokers' hosts"), "unless the lag is falling, check the network to the source, the "
	    "disks, and the source's quota for the mirror's user");
	if (rate.len > 0)
		cmd_doctor_or(d, "removes the mirror's bandwidth limit",
		    "cluster-mirrors --alter --mirror=%s --delete-config throttled.rate", mirror);
}

static void
report(struct cmd_doctor *d, const struct cmd_mirror *m, const struct finding *f)
{
	const status *p = f->first;
	const char *mirror = rk_shell_word(d->arena, m->name), *where = cmd_some_text(d->arena, &f->partitions);
	const char *cause = p->problem.len <= 0 ? "" : rk_arena_print(d->arena, " (%.*s): %.*s", p->problem.len, p->problem.at,
	    (int)rk_max(p->message.len, 0), p->message.len > 0 ? p->message.at : "").at;

	d->critical = rk_str_is(p->state, "FAILED");
	if (d->critical) {
		cmd_doctor_found(d, "mirror %s has failed for %s%s", mirror, where, cause);
		suggest_for_failure(d, mirror, f);
	} else if (rk_str_is(p->state, "PAUSED")) {
		cmd_doctor_found(d, "mirror %s is paused for %s, and the source's retention may delete records that are not "
		    "copied yet", mirror, where);
		cmd_doctor_mend(d, "cluster-mirrors --resume %s", selection(d, mirror, f));
	} else if (rk_str_is(p->problem, "hanging_transaction")) {
		cmd_doctor_found(d, "mirror %s has a hanging transaction in %s%s", mirror, where, cause);
		cmd_doctor_on(d, rk_lit("the source cluster"), "run that command; the mirror copies the marker");
	} else if (rk_str_is(p->state, "MIRRORING")) {
		report_lag(d, m, mirror, f);
	} else if (is_waiting(p)) {
		cmd_doctor_found(d, "mirror %s is in state %.*s for %s%s", mirror, p->state.len, p->state.at, where, cause);
		suggest_for_wait(d, p);
	} else {
		cmd_doctor_unseen(d, "mirror %s: no leader reported on %s", mirror, where);
	}
	d->critical = false;
}

static void
check_partitions(struct cmd_doctor *d, const struct cmd_mirror *m)
{
	const struct cmd_mirror *earlier = cmd_mirrors_find(&d->before->mirrors, m->name);
	struct finding all[FINDINGS_MAX] = {0};

	for (const struct cmd_mirror_topic *t = m->topics; t < m->topics + m->topic_count; t++) {
		const struct cmd_mirror_topic *before = earlier == NULL ? NULL : cmd_mirror_topic(earlier, t->name);
		for (int32_t i = 0; i < t->partition_count; i++)
			if (needs_attention(d, &t->partitions[i].status,
			    before != NULL && i < before->partition_count ? &before->partitions[i].status : NULL))
				add_partition(d, all, t, &t->partitions[i].status);
	}
	for (uint32_t i = 0; i < FINDINGS_MAX && all[i].first != NULL; i++)
		report(d, m, &all[i]);
}

static void
check_beginnings(struct cmd_doctor *d, const struct cmd_mirror *m, bool intended)
{
	struct cmd_some partitions = {0};
	int64_t older = 0;

	for (const struct cmd_mirror_topic *t = m->topics; t < m->topics + m->topic_count; t++)
		for (int32_t i = 0; i < t->partition_count; i++) {
			int64_t count = cmd_mirror_older_records(&t->partitions[i]);
			if (count <= 0 || t->partitions[i].status.may_start_later != intended)
				continue;
			older += rk_min(count, INT64_MAX - older);
			cmd_some_add(d->arena, &partitions, t->name, i);
		}
	if (older == 0)
		return;
	const char *text = rk_arena_print(d->arena, "mirror %s lacks %" PRId64 " older records that its source has: %s",
	    rk_shell_word(d->arena, m->name), older, cmd_some_text(d->arena, &partitions)).at;
	if (intended) {
		cmd_doctor_note(d, "%s; it has a start.position or its own retention", text);
		return;
	}
	cmd_doctor_found(d, "%s", text);
	cmd_doctor_on(d, rk_lit("this cluster"), "if a failover needs these records, delete the topics while the source is "
	    "healthy; the mirror then copies them again");
}

/* The check of the disks makes it a finding when they fill. */
static void
check_unconfirmed(struct cmd_doctor *d, const struct cmd_mirror *m)
{
	struct cmd_some topics = {0};

	for (const struct cmd_mirror_topic *t = m->topics; t < m->topics + m->topic_count; t++)
		if (t->unconfirmed)
			cmd_some_add(d->arena, &topics, t->name, -1);
	if (topics.count > 0)
		cmd_doctor_note(d, "retention and compaction are suspended since the failover of mirror %s: %s; check their configs, "
		    "and use cluster-mirrors --confirm-configs", rk_shell_word(d->arena, m->name), cmd_some_text(d->arena, &topics));
}

/* --- the coordinator */

static const char *
advice_for(int8_t kind)
{
	switch (kind) {
	case KP_PROBLEM_UNREACHABLE: return "make the source reachable, or delete the mirror if all its topics are stopped";
	case KP_PROBLEM_AUTHENTICATION: return "correct the TLS or SASL settings with rookery-cluster-mirrors --alter";
	case KP_PROBLEM_AUTHORIZATION: return "add the missing ACL for the mirror's user at the source";
	case KP_PROBLEM_CLUSTER_ID: return "correct bootstrap.servers, or create another mirror for the new cluster";
	case KP_PROBLEM_TOPIC: return "correct the cause, or add the topic to the mirror's topics.exclude";
	case KP_PROBLEM_OFFSETS: return "correct the cause, or add the group to the mirror's groups.exclude";
	case KP_PROBLEM_ACL: return "correct the cause, or add the ACL to the mirror's acls.exclude";
	default: return NULL; /* a config that is not copied, or a group that is active here, can be intended */
	}
}

static void
report_problems(struct cmd_doctor *d, const char *mirror, const struct kp_sync_mirror_res *res, int8_t kind)
{
	struct cmd_some subjects = {0};
	struct rk_str message = rk_lit("");

	for (int32_t i = 0; i < res->problems.len; i++) {
		if (res->problems.at[i].kind != kind)
			continue;
		if (subjects.count == 0)
			message = res->problems.at[i].message;
		cmd_some_add(d->arena, &subjects, res->problems.at[i].subject, -1);
	}
	if (subjects.count == 0)
		return;
	const char *names = cmd_some_text(d->arena, &subjects);
	if (advice_for(kind) == NULL) {
		cmd_doctor_note(d, "mirror %s (%s): %.*s", mirror, names, message.len, message.at);
		return;
	}
	cmd_doctor_found(d, "mirror %s cannot sync (%s): %.*s", mirror, names, message.len, message.at);
	cmd_doctor_on(d, rk_lit("the affected cluster"), "%s", advice_for(kind));
}

static void
check_coordinator(struct cmd_doctor *d, const struct cmd_mirror *m)
{
	struct kp_sync_mirror_req req = {.mirror = m->name, .mode = KP_SYNC_STATUS, .timeout_ms = TIMEOUT_MS};
	const char *mirror = rk_shell_word(d->arena, m->name);
	struct cmd_client *c = &d->now->c;
	struct kp_sync_mirror_res res;
	struct cmd_some users = {0};

	if (cmd_client_broker(c, m->coordinator) == NULL) {
		cmd_doctor_unseen(d, "the syncs of mirror %s: its coordinator is unavailable", mirror);
		return;
	}
	if (!cmd_client_call_within(c, m->coordinator, KP_SYNC_MIRROR, TIMEOUT_MS, &req, &res)
	    || !cmd_client_good(c, res.error_code, res.error_message)) {
		cmd_doctor_unseen(d, "the syncs of mirror %s: %s", mirror, c->why);
		cmd_survey_recover(d->now);
		return;
	}
	for (int kind = 0; kind <= INT8_MAX; kind++)
		report_problems(d, mirror, &res, (int8_t)kind);
	for (int32_t i = 0; i < res.missing_users.len; i++)
		cmd_some_add(d->arena, &users, res.missing_users.at[i], -1);
	if (users.count > 0)
		cmd_doctor_note(d, "users of the source of mirror %s do not exist here: %s", mirror, cmd_some_text(d->arena, &users));
	for (int32_t i = 0; i < res.missing.len; i++) {
		const struct kp_sync_mirror_res_missing *x = &res.missing.at[i];
		if (x->count > 0 && !rk_str_is(x->kind, "users"))
			cmd_doctor_note(d, "%.*s of the source of mirror %s are missing or different here; cluster-mirrors --describe "
			    "names them", x->kind.len, x->kind.at, mirror);
	}
}

void
cmd_doctor_mirrors(struct cmd_doctor *d)
{
	if (d->now->no_mirrors != NULL || d->before->no_mirrors != NULL)
		cmd_doctor_unseen(d, "%s", d->now->no_mirrors != NULL ? d->now->no_mirrors : d->before->no_mirrors);
	for (int32_t i = 0; i < d->now->mirrors.count; i++) {
		check_partitions(d, &d->now->mirrors.at[i]);
		check_beginnings(d, &d->now->mirrors.at[i], false);
		check_beginnings(d, &d->now->mirrors.at[i], true);
		check_unconfirmed(d, &d->now->mirrors.at[i]);
		check_coordinator(d, &d->now->mirrors.at[i]);
	}
}
