/* reports.c - the controller's table of log reports: see reports.h. */
#include "src/meta/election/reports.h"
#include "base/list.h"
#include "base/mem.h"
#include "src/config/config.h"
#include "src/meta/image.h"

enum { EXPIRY_MS = 600000 }; /* for the reports of partitions that were deleted, or that another controller decided */

struct key {
	struct rk_uuid topic;
	int32_t partition, broker;
};

struct entry {
	struct rk_node node;
	struct rk_list by_age;
	struct key key;
	int32_t leader_epoch;
	int64_t broker_epoch, first_ms, last_ms;
	struct meta_log_report log;
};

struct meta_log_reports {
	struct rk_map map;
	struct rk_list by_age;
	struct rk_say_limit lacking_lines, unconfirmed_lines, waiting_lines;
};

static struct entry *
find(const struct meta_log_reports *all, const struct kp_partition_record *r, int32_t broker)
{
	struct key key = { r->topic_id, r->partition_id, broker };

	if (all == NULL)
		return NULL;
	for (struct rk_node *n = rk_map_first(&all->map, rk_hash(&key, sizeof key, 0)); n != NULL; n = rk_map_next(n))
		if (memcmp(&rk_of(n, struct entry, node)->key, &key, sizeof key) == 0)
			return rk_of(n, struct entry, node);
	return NULL;
}

static void
drop(struct meta_log_reports *all, struct entry *e)
{
	if (e == NULL)
		return;
	rk_map_del(&all->map, &e->node);
	rk_list_del(&e->by_age);
	rk_mem_put(e);
}

static void
expire(struct meta_log_reports *all, int64_t before_ms)
{
	rk_list_each_safe(&all->by_age, m, next) {
		if (rk_of(m, struct entry, by_age)->last_ms >= before_ms)
			return;
		drop(all, rk_of(m, struct entry, by_age));
	}
}

static bool
is_valid(const struct entry *e, const struct kp_partition_record *r, const struct meta_candidate *broker)
{
	return e != NULL && e->leader_epoch == r->leader_epoch && e->broker_epoch == broker->epoch;
}

void
meta_reports_put(const struct meta_plan *p, const struct kp_partition_record *r, const struct meta_candidate *broker,
    const struct meta_log_report *log)
{
	struct meta_log_reports *all = p->image->log_reports;
	struct entry *old = find(all, r, broker->id), *e = rk_new(struct entry);
	int64_t now_ms = rk_now(p->env);

	rk_assert(r->leader < 0);
	if (all == NULL) {
		all = p->image->log_reports = rk_new(struct meta_log_reports);
		rk_list_init(&all->by_age);
	}
	*e = (struct entry){ .key = { r->topic_id, r->partition_id, broker->id }, .leader_epoch = r->leader_epoch,
		.broker_epoch = broker->epoch, .first_ms = is_valid(old, r, broker) ? old->first_ms : now_ms, .last_ms = now_ms,
		.log = *log };
	e->log.strict = p->conf->rookery_election_wait_ms < 0;
	e->log.current = log->epochs > 0 && log->epoch[0].epoch == r->leader_epoch - 1;
	e->log.overdue = !e->log.strict
	    && now_ms - e->first_ms >= rk_max(p->conf->rookery_election_wait_ms, p->conf->broker_session_timeout_ms);
	drop(all, old);
	expire(all, now_ms - EXPIRY_MS);
	rk_map_add(&all->map, &e->node, rk_hash(&e->key, sizeof e->key, 0));
	rk_list_add(&all->by_age, &e->by_age);
}

const struct meta_log_report *
meta_reports_get(const struct meta_plan *p, const struct kp_partition_record *r, const struct meta_candidate *broker)
{
	const struct entry *e = find(p->image->log_reports, r, broker->id);

	return is_valid(e, r, broker) ? &e->log : NULL;
}

/* True if only rookery.election.wait.ms keeps a report from being overdue. */
static bool
has_waited_long(const struct meta_plan *p, const struct kp_partition_record *r)
{
	for (int32_t i = 0; i < r->replicas.len; i++) {
		const struct entry *e = find(p->image->log_reports, r, r->replicas.at[i]);
		if (e != NULL && e->leader_epoch == r->leader_epoch && !e->log.overdue
		    && e->last_ms - e->first_ms >= p->conf->broker_session_timeout_ms)
			return true;
	}
	return false;
}

void
meta_reports_on_verdict(const struct meta_plan *p, struct rk_str topic, const struct kp_partition_record *r,
    const struct meta_verdict *v)
{
	struct meta_log_reports *all = p->image->log_reports;

	if (all == NULL)
		return;
	if (v->lacking >= 0)
		rk_say_limited(&all->lacking_lines, rk_now(p->env), RK_WARN, "%.*s-%d: broker %d lacks committed records, so broker "
		    "%d is elected and the records are copied back. Check whether a disk of broker %d was restored or replaced.",
		    (int)topic.len, topic.at, r->partition_id, v->lacking, v->leader, v->lacking);
	if (v->missing >= 0 && v->leader >= 0)
		rk_say_limited(&all->unconfirmed_lines, rk_now(p->env), RK_INFO, "%.*s-%d: electing broker %d without comparing its "
		    "log with that of broker %d, which has not reported in time (rookery.election.wait.ms).",
		    (int)topic.len, topic.at, r->partition_id, v->leader, v->missing);
	else if (v->missing >= 0)
		rk_say_limited(&all->waiting_lines, rk_now(p->env), RK_WARN, "%.*s-%d has no leader: a replica has lost "
		    "records that broker %d may still have. Start that broker, or accept the loss with rookery-leader-election "
		    "--election-type unclean.", (int)topic.len, topic.at, r->partition_id, v->missing);
	else if (v->copying >= 0)
		rk_say_limited(&all->waiting_lines, rk_now(p->env), RK_WARN, "%.*s-%d has no leader: no replica has all committed "
		    "records that broker %d had before it began to copy the log again. Look for them in its .cut files or -stray "
		    "folder (doc/recovery.md), and accept the loss with rookery-leader-election --election-type unclean.",
		    (int)topic.len, topic.at, r->partition_id, v->copying);
	else if (v->undecided && has_waited_long(p, r))
		rk_say_limited(&all->waiting_lines, rk_now(p->env), RK_WARN, "%.*s-%d has no leader: the logs of its replicas "
		    "differ, and none is known to have all committed records (rookery.election.wait.ms). Start all its brokers. If "
		    "that does not help, see \"Records that a replica set aside\" in doc/recovery.md.",
		    (int)topic.len, topic.at, r->partition_id);
	else if (v->leader < 0 && has_waited_long(p, r))
		rk_say_limited(&all->waiting_lines, rk_now(p->env), RK_WARN, "%.*s-%d has no leader: the election waits for its "
		    "other replicas (rookery.election.wait.ms). Start their brokers, or end the wait with rookery-leader-election "
		    "--election-type unclean.", (int)topic.len, topic.at, r->partition_id);
	for (int32_t i = 0; v->leader >= 0 && i < r->replicas.len; i++)
		drop(all, find(all, r, r->replicas.at[i]));
}

void
meta_reports_free(struct meta_image *image)
{
	if (image->log_reports == NULL)
		return;
	expire(image->log_reports, INT64_MAX);
	rk_map_free(&image->log_reports->map);
	rk_mem_put(image->log_reports);
	image->log_reports = NULL;
}
