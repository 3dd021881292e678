/* doctor_tiering.c - the doctor's check of tiered storage: failures on each broker, copy lag, and the topics' sizes. */
#include "src/cmd/ops/doctor.h"
#include "src/cmd/ops/drain.h"
#include "storage/remote/segment.h"

enum { TIMEOUT_MS = 10000, BACKLOG_SEGMENTS = 10, TOPICS_NOTED = 10 };

struct sizes {
	int64_t remote, local, lag; /* remote is the sort key */
	struct rk_str topic;
};

bool
cmd_doctor_is_tiered(const struct cmd_survey *s, const struct cmd_topic *t)
{
	return rk_str_is(cmd_topic_config(s, t, "remote.storage.enable").value, "true");
}

static bool
has_tiered_topics(const struct cmd_survey *s)
{
	for (uint32_t i = 0; i < s->view.topics; i++)
		if (cmd_doctor_is_tiered(s, &s->view.topic[i]))
			return true;
	return false;
}

void
cmd_doctor_sample_tiering(struct cmd_survey *s)
{
	if (!has_tiered_topics(s) && cmd_view_topic(&s->view, rk_lit(ST_REMOTE_TOPIC)) == NULL)
		return;
	if (!cmd_tiering_collect(&s->tiering, &s->c, TIMEOUT_MS)) {
		cmd_tiering_free(&s->tiering);
		s->no_tiering = rk_arena_print(&s->c.arena, "%s", s->c.why).at;
	}
	cmd_survey_recover(s);
}

static bool
had_problem(const struct cmd_tiering *t, int32_t broker)
{
	for (uint32_t i = 0; i < t->broker_count; i++)
		if (t->brokers[i].id == broker)
			return t->brokers[i].problem != NULL;
	return false;
}

/* first: the first broker that has a store. */
static void
check_broker(struct cmd_doctor *d, const struct cmd_tiering_broker *b, const struct cmd_tiering_broker *first)
{
	struct rk_str host = rk_arena_print(d->arena, "the host of broker %d", b->id);

	if (b->err != RK_OK) {
		cmd_doctor_unseen(d, "tiered storage on broker %d: %s", b->id, b->problem);
	} else if (b->store == NULL) {
		if (!has_tiered_topics(d->now))
			return;
		cmd_doctor_found(d, "broker %d has no remote storage, although topics are tiered", b->id);
		cmd_doctor_on(d, host, "set remote.log.storage.system.enable=true and the rsm.config keys; " CMD_RESTART);
	} else if (b->unmarked_store) {
		cmd_doctor_found(d, "broker %d copies nothing, because the key prefix \"%s\" in %s shows no sign of this cluster, "
		    "or only an earlier state", b->id, b->prefix, b->store);
		cmd_doctor_on(d, host, "correct the bucket, the mount point or rsm.config.key.prefix; " CMD_RESTART);
	} else if (strcmp(b->store, first->store) != 0 || strcmp(b->prefix, first->prefix) != 0) {
		cmd_doctor_found(d, "broker %d uses %s with the key prefix \"%s\", but broker %d uses %s with \"%s\"", b->id,
		    b->store, b->prefix, first->id, first->store, first->prefix);
		cmd_doctor_on(d, rk_lit("all brokers"), "use the same rsm.config keys");
	} else if (b->other_owner) {
		if (!cmd_doctor_once(d, "other owner"))
			return;
		cmd_doctor_found(d, "the key prefix \"%s\" in %s belongs to another cluster or another copy of this one, or "
		    "the brokers run on copied or restored log directories, so nothing is copied", b->prefix, b->store);
		cmd_doctor_on(d, rk_lit("all brokers"), "if another cluster uses it, give this one its own rsm.config.key.prefix; "
		    "otherwise run rookery tiered-storage --take-ownership --server-config server.properties %s", d->connect);
	} else if (b->problem != NULL && had_problem(&d->before->tiering, b->id)) {
		cmd_doctor_found(d, "broker %d: %s", b->id, b->problem);
		cmd_doctor_on(d, host, "test the store with rookery tiered-storage --check --server-config server.properties "
		    "%s", d->connect);
	}
}

static bool
is_behind(struct cmd_doctor *d, const struct cmd_tiering_partition *p)
{
	struct cmd_survey *s = d->now;
	const struct cmd_topic *t = cmd_view_topic(&s->view, p->topic);
	const struct cmd_tiering_partition *was = cmd_tiering_find(&d->before->tiering, p->topic, p->status.partition_index);

	return t != NULL && was != NULL && was->status.copy_lag_segments >= BACKLOG_SEGMENTS
	    && p->status.copy_lag_segments >= was->status.copy_lag_segments
	    && !rk_str_is(cmd_topic_config(s, t, "remote.log.copy.disable").value, "true")
	    && (cmd_setting_number(cmd_topic_config(s, t, "remote.copy.lag.ms"), 0) == 0
		|| cmd_setting_number(cmd_topic_config(s, t, "remote.copy.lag.bytes"), -1) == 0);
}

static void
check_partitions(struct cmd_doctor *d)
{
	struct cmd_some behind = {0}, waiting = {0};
	int64_t lag = 0;
	char text[24];

	for (uint32_t i = 0; i < d->now->tiering.count; i++) {
		const struct cmd_tiering_partition *p = &d->now->tiering.at[i];
		int32_t index = p->status.partition_index;
		const struct cmd_tiering_partition *was = cmd_tiering_find(&d->before->tiering, p->topic, index);
		if (p->status.undecided) /* check_abandoned names the command */
			continue;
		if (was != NULL && (!was->status.loaded || was->status.restoring) && (!p->status.loaded || p->status.restoring)) {
			cmd_some_add(d->arena, &waiting, p->topic, index);
		} else if (p->status.loaded && is_behind(d, p)) {
			cmd_some_add(d->arena, &behind, p->topic, index);
			lag += p->status.copy_lag_bytes;
		}
	}
	if (waiting.count > 0) {
		cmd_doctor_found(d, "the remote records of %s cannot be read yet", cmd_some_text(d->arena, &waiting));
		cmd_doctor_on(d, rk_lit("their leaders"), "check that " ST_REMOTE_TOPIC " is online and that brokers may use it");
	}
	if (behind.count > 0) {
		cmd_doctor_found(d, "copying is not catching up for %s: %s of closed segments are only local",
		    cmd_some_text(d->arena, &behind), cmd_bytes(lag, text));
		cmd_doctor_on(d, rk_lit("their leaders"), "check the store, remote.log.manager.copy.max.bytes.per.second, and "
		    "long-running transactions");
	}
}

static void
check_abandoned(struct cmd_doctor *d)
{
	struct cmd_some abandoned = {0};

	for (uint32_t i = 0; i < d->now->tiering.count; i++) {
		const struct cmd_tiering_partition *p = &d->now->tiering.at[i];
		if (cmd_tiering_abandoned(&p->status))
			cmd_some_add(d->arena, &abandoned, p->topic, p->status.partition_index);
	}
	if (abandoned.count == 0)
		return;
	cmd_doctor_found(d, "remote storage has an abandoned history of %s: records that the log has replaced or lacks",
	    cmd_some_text(d->arena, &abandoned));
	cmd_doctor_on(d, rk_lit("any broker"), "see the plan with rookery tiered-storage --restore --topics NAME --partition "
	    "INDEX --dry-run --server-config server.properties %s", d->connect);
}

static void
note_sizes(struct cmd_doctor *d)
{
	const struct cmd_tiering *t = &d->now->tiering;
	struct sizes *all = rk_mem_get((t->count + 1) * sizeof *all);
	char local[24], remote[24], lag[24];
	uint32_t count = 0;

	for (uint32_t i = 0; i < t->count; i++) {
		if (count == 0 || !rk_str_eq(all[count - 1].topic, t->at[i].topic))
			all[count++].topic = t->at[i].topic;
		all[count - 1].local += t->at[i].status.local_bytes;
		all[count - 1].remote += t->at[i].status.remote_bytes;
		all[count - 1].lag += t->at[i].status.copy_lag_bytes;
	}
	qsort(all, count, sizeof *all, rk_by_i64);
	for (uint32_t shown = 0; count > 0 && shown < TOPICS_NOTED; shown++) {
		const struct sizes *s = &all[--count];
		cmd_doctor_note(d, "topic %s has %s local and %s remote, with a copy lag of %s", s->topic.at,
		    cmd_bytes(s->local, local), cmd_bytes(s->remote, remote), cmd_bytes(s->lag, lag));
	}
	if (count > 0)
		cmd_doctor_note(d, "to see the remaining %u: rookery tiered-storage --describe %s", count, d->connect);
	rk_mem_put(all);
}

void
cmd_doctor_tiering(struct cmd_doctor *d)
{
	const struct cmd_tiering *t = &d->now->tiering;
	uint32_t first = 0;

	if (d->now->no_tiering != NULL || d->before->no_tiering != NULL)
		cmd_doctor_unseen(d, "%s", d->now->no_tiering != NULL ? d->now->no_tiering : d->before->no_tiering);
	for (uint32_t i = 0; i < t->broker_count; i++) {
		first = t->brokers[first].store == NULL ? i : first;
		check_broker(d, &t->brokers[i], &t->brokers[first]);
	}
	check_partitions(d);
	check_abandoned(d);
	note_sizes(d);
}
