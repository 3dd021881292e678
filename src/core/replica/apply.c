/* apply.c - collects the facts for core_replica_step from a partition, its log and the metadata. */
#include "src/core/replica/apply.h"
#include "base/formats/clock.h"
#include "src/core/broker.h"
#include "src/core/inside.h"
#include "src/core/replication/follow.h"
#include "src/meta/configs.h"
#include "storage/integrity/aside.h"
#include "storage/integrity/stale.h"

static enum rk_err
epoch_end(void *log, int32_t asked, int32_t *epoch, int64_t *end)
{
	return st_log_epoch_end(log, asked, epoch, end);
}

struct core_log_view
core_log_view(const struct core_partition *p)
{
	if (p->log == NULL)
		return (struct core_log_view){ 0 };
	return (struct core_log_view){ st_log_start(p->log), st_log_end(p->log), epoch_end, p->log };
}

static int64_t
probe(void *arg, enum core_probe what, int64_t offset)
{
	struct core_partition *p = arg;
	struct core *c = core_of(p);
	const struct conf_topic *conf = core_conf(p); /* a mirror's rules lack the limits that its source applies */
	bool marker = true;

	switch (what) {
	case CORE_LAST_EPOCH:
		return st_log_last_epoch(p->log);
	case CORE_RECORD_EPOCH:
		return p->log == NULL ? -1 : st_log_record_epoch(p->log);
	case CORE_EPOCH_AT:
		return st_log_epoch_at(p->log, offset);
	case CORE_END_BELOW:
		return st_log_end_below(p->log, &offset) == RK_OK ? offset : -1;
	case CORE_MAY_HAVE_MARKER:
		return st_log_may_have_marker(p->log, offset, &marker) != RK_OK || marker;
	case CORE_TOPIC_DELETES:
		return st_log_was_trimmed(p->log) || (p->topic->rules.delete_old
		    && (conf->retention_bytes >= 0 || st_log_expired(p->log, conf->retention_ms, rk_wall(c->env))));
	case CORE_LEADER_REPORTS_LOSSES:
		return core_broker(c, p->leader) != NULL && core_broker(c, p->leader)->reports_losses;
	case CORE_DATE:
		return rk_expiry_date(c->env);
	case CORE_LAST_TIMESTAMP:
		return st_stale_last_timestamp(p->log);
	case CORE_WRITTEN_DATE:
		return st_log_written_ms(p->log);
	case CORE_RETENTION_SINCE:
		break;
	}
	return meta_delete_retention_since_ms(c->image);
}

struct core_decision
core_apply(struct core_partition *p, const struct core_event *e)
{
	struct core *c = core_of(p);
	const struct conf_topic *conf = core_conf(p);
	const struct core_lineage *l = p->lineage;
	const struct meta_mirror_topic *m = p->topic->mirror;
	struct core_facts x = {
		.log = core_log_view(p), .probe = probe, .arg = p, .now_ms = rk_now(c->env),
		.local_start = p->log == NULL ? 0 : st_log_local_start(p->log), .high = p->high, .opened_end = p->opened_end,
		.leader_epoch = p->leader_epoch, .restore_epoch = l->restore_epoch, .truncation = l->truncation,
		.fork_epoch = rk_max(rk_max(l->unclean_epoch, l->restore_epoch), rk_max(l->raised_epoch, l->truncation.epoch)),
		.replicas = p->replicas, .isr = p->isr, .electable = !p->leads && p->follow != NULL && p->follow->electable,
		.in_elr = p->follow != NULL && p->follow->in_elr,
		.role = p->leads ? CORE_LEADER : p->leader < 0 ? CORE_LEADERLESS : CORE_FOLLOWER,
		.registered = c->loaded && !c->cut_off, .restoring = p->restoring,
		.compact = p->topic->rules.compact, .tiered = p->topic->rules.tiered, .has_store = p->tier != NULL,
		.awaits_clocks = c->env->peer_clocks.state == RK_PEER_CLOCKS_AWAITED,
		.delete_retention_ms = conf->delete_retention_ms, .lag_max_ms = c->conf->replica_lag_time_max_ms,
		.ahead_ms = conf->message_timestamp_type == CONF_CREATE_TIME ? conf->message_timestamp_after_max_ms : 0,
		.mirror.changed_ms = p->topic->mirror_changed_ms,
	};

	if (m != NULL)
		x.mirror = (struct core_mirror_facts){ true, core_read_only(p), m->boundary_epoch, m->fail_back_epoch,
			x.mirror.changed_ms };
	struct core_decision d = core_replica_step(&p->status, p->follow == NULL ? NULL : &p->follow->status, &x, e);
	if (d.action == CORE_RAISE_EPOCH) {
		c->newly_outdated = true;
		rk_say_limited(&c->epoch_lines, x.now_ms, RK_INFO, "%s-%d: its leader epoch is %d on this broker, but its records "
		    "need epoch %d. Writes wait for the controller.", p->topic->name.at, p->index, p->leader_epoch,
		    p->status.min_epoch);
	}
	return d;
}
