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
	struct rk_say_limit lacking_lines, unproven_lines, waiting_lines[META_WAITS];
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

/* An ordinary restart waits too, so a wait is logged only once it has lasted for a session. */
static bool
has_waited_long(const struct meta_plan *p, const struct kp_partition_record *r)
{
	for (int32_t i = 0; i < r->replicas.len; i++) {
		const struct entry *e = find(p->image->log_reports, r, r->replicas.at[i]);
		if (e != NULL && e->leader_epoch == r->leader_epoch && e->last_ms - e->first_ms >= p->conf->broker_session_timeout_ms)
			return true;
	}
	return false;
}

/* Each text follows "broker N". */
static const char *const waits[META_WAITS] = {
	[META_WAIT_REPORT] = "may have committed records that the other replicas lack, and has not reported its log. "
	    "Start that broker or repair its disk. If it is lost, accept the loss with",
	[META_WAIT_FORK] = "has a log that differs from another replica's, and neither is known to have all committed "
	    "records. Start the partition's other brokers. If that does not help, stop any broker whose disk was restored "
	    "(doc/recovery.md), and run",
	[META_WAIT_COPY] = "had committed records before it began to copy the log again, and no replica has all of them. Look "
	    "for them in its .cut files or -stray folder (doc/recovery.md), and accept the loss with",
	[META_WAIT_DELETION] = "has the longest log, but also has records that were deleted while it was away. Be ready to "
	    "repeat any rookery delete-records command, and let those records return with",
	[META_WAIT_SEGMENTS] = "lacks segments, and no other replica has all its records and deletions. Put the files back "
	    "(doc/recovery.md), or accept the loss with",
};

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
	if (v->unproven)
		rk_say_limited(&all->unproven_lines, rk_now(p->env), RK_WARN, "%.*s-%d: electing broker %d without proof that it has "
		    "all committed records, because an unclean election is allowed.", (int)topic.len, topic.at, r->partition_id,
		    v->leader);
	if (v->leader < 0 && has_waited_long(p, r))
		rk_say_limited(&all->waiting_lines[v->wait], rk_now(p->env), RK_WARN, "%.*s-%d has no leader: broker %d %s: "
		    "rookery leader-election --election-type unclean --topic %.*s --partition %d", (int)topic.len, topic.at,
		    r->partition_id, v->broker, waits[v->wait], (int)topic.len, topic.at, r->partition_id);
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
