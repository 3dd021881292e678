/* report_log_ends.c - ReportLogEnds: stores a broker's reports, and plans the elections that they allow. */
#include "base/logging/rare.h"
#include "protocol/gen/report_log_ends.h"
#include "src/meta/election/reports.h"
#include "src/meta/image.h"

/* False: no log can look like this. */
static bool
parse(const struct kp_report_log_ends_req_partitions *in, struct meta_log_report *log)
{
	struct kp_epoch later = { INT32_MAX, in->end_offset, 0 };

	if (in->trust < META_LOG_LOST || in->trust > META_LOG_TRUSTED || in->epochs.len > META_REPORT_EPOCHS
	    || in->high_watermark < 0 || in->high_watermark > in->end_offset || in->log_start > in->end_offset
	    || in->deleted_below > rk_max(in->log_start, 0) || (in->incomplete && in->epochs.len <= 0))
		return false;
	*log = (struct meta_log_report){ .trust = (enum meta_log_trust)in->trust, .high = in->high_watermark,
		.end = in->end_offset, .start = in->log_start, .deleted = in->deleted_below, .former_high = in->former_high,
		.incomplete = in->incomplete };
	for (int32_t i = 0; i < in->epochs.len; i++) {
		struct kp_epoch e = { in->epochs.at[i].epoch, in->epochs.at[i].start_offset, in->epochs.at[i].id };
		if (e.epoch > later.epoch || e.start >= later.start || e.start < 0)
			return false;
		log->epoch[log->epochs++] = later = e;
	}
	return true;
}

/* The ISR is as outdated as the epoch, so the raised epoch has no leader, and its election compares all logs.
 * A broker whose metadata merely lags changes nothing, and neither does a repeated request. */
static void
plan_raises(struct meta_plan *p, const struct kp_report_log_ends_req *q, const struct meta_candidates *brokers)
{
	const struct meta_change depose = { .brokers = brokers, .gone = -1, .back = -1, .deposes = true };
	struct kp_partition_record r;
	struct meta_topic topic;
	bool logged = false;

	for (int32_t i = 0; i < q->outdated.len; i++, rk_arena_reset(p->work)) {
		const struct kp_report_log_ends_req_outdated *in = &q->outdated.at[i];
		if (!meta_partition(&p->view, in->topic_id, in->partition_index, p->work, &r)
		    || !meta_has(r.replicas.at, r.replicas.len, q->broker_id))
			continue;
		int32_t raised = kp_history_after_rollback(r.leader_epoch, in->min_epoch);
		if (raised == 0)
			continue;
		RK_RARE("controller: a leader epoch that has gone back is raised");
		if (meta_topic_of(&p->view, in->topic_id, &topic))
			rk_say(logged ? RK_DEBUG : RK_WARN, "%.*s-%d: raising the leader epoch from %d to %d, because broker %d knows "
			    "records of a later epoch. If the cluster metadata was restored from a backup, repeat the later changes of "
			    "topics, configs and ACLs.", (int)topic.name.len, topic.name.at, r.partition_id, r.leader_epoch,
			    raised, q->broker_id);
		logged = true;
		meta_plan_change_each(p, &(struct meta_place_of){ in->topic_id, in->partition_index }, 1, &depose);
		if (!meta_partition(&p->view, in->topic_id, in->partition_index, p->work, &r))
			return; /* the arena is exhausted */
		r.leader_epoch = r.raised_epoch = raised;
		r.partition_epoch += r.partition_epoch < INT32_MAX;
		meta_plan_add(p, KP_PARTITION_RECORD, &r);
	}
}

void
meta_report_log_ends(struct meta_plan *p, const struct kp_report_log_ends_req *q, struct kp_report_log_ends_res *res)
{
	struct meta_candidates all = meta_candidates(p);
	const struct meta_candidate *broker = meta_candidate(&all, q->broker_id);
	struct meta_change how = { .brokers = &all, .gone = -1, .back = -1 };
	struct kp_partition_record r;
	struct meta_log_report log;

	res->raises_epochs = true;
	if (broker == NULL || broker->epoch != q->broker_epoch) {
		res->error_code = rk_err_wire(RK_STALE_BROKER_EPOCH);
		return;
	}
	if (q->partitions.len + (int64_t)q->outdated.len > META_RECORDS_MAX) {
		res->error_code = rk_err_wire(RK_INVALID_REQUEST);
		return;
	}
	plan_raises(p, q, &all);
	for (int32_t i = 0; i < q->partitions.len; i++, rk_arena_reset(p->work)) {
		const struct kp_report_log_ends_req_partitions *in = &q->partitions.at[i];
		if (!parse(in, &log)) {
			res->error_code = rk_err_wire(RK_INVALID_REQUEST);
		} else if (meta_partition(&p->view, in->topic_id, in->partition_index, p->work, &r) && r.leader < 0
		    && r.leader_epoch == in->leader_epoch && meta_has(r.replicas.at, r.replicas.len, broker->id)) {
			meta_reports_put(p, &r, broker, &log);
			meta_plan_change_each(p, &(struct meta_place_of){ in->topic_id, in->partition_index }, 1, &how);
		}
	}
}
