/* events.c - logs changes of this broker's replicas; see events.h. */
#include "src/core/events.h"
#include "src/core/inside.h"

enum { SUBJECT_MAX = 270 };

static const struct rk_burst_kind
    segments_deleted = { "segments_deleted", "segment deletion", RK_LOGGER_STORAGE, RK_INFO, 5 },
    start_raised = { "log_start_raised", "remote retention", RK_LOGGER_STORAGE, RK_INFO, 5 },
    log_rebuilt = { "log_rebuilt", "replica start from remote storage", RK_LOGGER_BROKER, RK_INFO, 5 },
    log_truncated = { "log_truncated", "log truncation", RK_LOGGER_BROKER, RK_INFO, 5 },
    log_restarted = { "log_restarted", "replica restart", RK_LOGGER_BROKER, RK_INFO, 5 },
    fetch_failed = { "fetch_failed", "replica fetch failure", RK_LOGGER_BROKER, RK_INFO, 3 };

#define FIELDS(kind, p, ...)                                                                                           \
	RK_FIELDS(rk_field_text("event", (kind).event), rk_field_str("topic", (p)->topic->name),                       \
	    rk_field_int("partition", (p)->index), __VA_ARGS__)

struct rk_bursts *
core_bursts(struct core *c)
{
	return &c->bursts;
}

/* Registers the event, writes the partition's name, and returns the level of its line. */
static enum rk_level
admit(struct core_partition *p, const struct rk_burst_kind *kind, const char *reason, char name[SUBJECT_MAX])
{
	struct core *c = p->topic->core;

	snprintf(name, SUBJECT_MAX, "%s-%d", p->topic->name.at, p->index);
	return rk_bursts_add(&c->bursts, rk_now(c->env), kind, reason, name);
}

void
core_log_deleted_segments(struct core_partition *p, const struct st_deleted deleted[ST_RETENTION_RULES])
{
	static const char *const rule[] = { [ST_BELOW_LOG_START] = "log start offset",
		[ST_RETENTION_BYTES] = "retention.bytes", [ST_RETENTION_MS] = "retention.ms" };
	char name[SUBJECT_MAX], why[120];

	for (int i = 0; i < ST_RETENTION_RULES; i++) {
		const struct st_deleted *d = &deleted[i];
		if (d->segments == 0)
			continue;
		enum rk_level level = admit(p, &segments_deleted, rule[i], name);
		if (i == ST_RETENTION_MS)
			snprintf(why, sizeof why, "the records are older than retention.ms=%" PRId64, p->topic->rules.retention_ms);
		else if (i == ST_RETENTION_BYTES)
			snprintf(why, sizeof why, "the log exceeded retention.bytes=%" PRId64, p->topic->rules.retention_bytes);
		else
			snprintf(why, sizeof why, "%s raised the log start offset",
			    !p->leads ? "the leader" : core_read_only(p) && p->tier == NULL ? "the mirror's source"
			    : core_read_only(p) ? "retention or the mirror's source"
			    : p->tier != NULL ? "retention or DeleteRecords" : "DeleteRecords or a coordinator");
		rk_log(segments_deleted.logger, level,
		    FIELDS(segments_deleted, p, rk_field_int("segments", d->segments), rk_field_int("bytes", d->bytes),
			rk_field_int("log_start_offset", st_log_start(p->log)), rk_field_text("reason", rule[i])),
		    "%s: deleted %u segment%s (%" PRId64 " bytes, offsets %" PRId64 " to %" PRId64 "): %s. The log starts at offset "
		    "%" PRId64 ".", name, d->segments, d->segments == 1 ? "" : "s", d->bytes, d->first_offset, d->end_offset - 1, why,
		    st_log_start(p->log));
	}
}

void
core_log_truncated(struct core_partition *p, int64_t old_end)
{
	char name[SUBJECT_MAX];
	enum rk_level level = admit(p, &log_truncated, "diverged from the leader", name);

	rk_log(log_truncated.logger, level,
	    FIELDS(log_truncated, p, rk_field_int("leader", p->leader), rk_field_int("old_end_offset", old_end),
		rk_field_int("end_offset", st_log_end(p->log))),
	    "%s: truncated the log from offset %" PRId64 " to %" PRId64 ", where it diverges from the leader (broker %d).",
	    name, old_end, st_log_end(p->log), p->leader);
}

void
core_log_restarted(struct core_partition *p, int64_t old_end)
{
	char name[SUBJECT_MAX];
	enum rk_level level = admit(p, &log_restarted, "behind the leader's log start offset", name);

	rk_log(log_restarted.logger, level,
	    FIELDS(log_restarted, p, rk_field_int("leader", p->leader), rk_field_int("old_end_offset", old_end),
		rk_field_int("log_start_offset", st_log_start(p->log))),
	    "%s: the log of the leader (broker %d) starts at offset %" PRId64 ", and this replica ends at offset %" PRId64
	    ". Replication restarts at the leader's log start offset.", name, p->leader, st_log_start(p->log), old_end);
}

void
core_log_fetch_error(struct core_partition *p, int32_t leader, enum rk_err err)
{
	char name[SUBJECT_MAX], reason[RK_BURST_REASON_MAX];

	snprintf(reason, sizeof reason, "broker %d: %s", leader, rk_err_name(err));
	enum rk_level level = admit(p, &fetch_failed, reason, name);
	rk_log(fetch_failed.logger, level,
	    FIELDS(fetch_failed, p, rk_field_int("leader", leader), rk_field_text("reason", rk_err_name(err))),
	    "%s: the replica fetcher cannot fetch from broker %d yet: %s. Retrying.", name, leader, rk_err_name(err));
}

void
core_log_tiered_start(struct core_partition *p, const char *reason)
{
	char name[SUBJECT_MAX];
	enum rk_level level = admit(p, &start_raised, reason, name);

	rk_log(start_raised.logger, level, FIELDS(start_raised, p, rk_field_int("log_start_offset", st_log_start(p->log))),
	    "%s: the log now starts at offset %" PRId64 ": %s.", name, st_log_start(p->log), reason);
}

void
core_log_local_deletion(struct core_partition *p, uint32_t segments)
{
	char name[SUBJECT_MAX];
	enum rk_level level = admit(p, &segments_deleted, "local retention", name);

	rk_log(segments_deleted.logger, level,
	    FIELDS(segments_deleted, p, rk_field_int("segments", segments), rk_field_text("reason", "local retention")),
	    "%s: deleted %u local segment%s. The records below offset %" PRId64 " are read from remote storage.", name,
	    segments, segments == 1 ? "" : "s", st_log_local_start(p->log));
}

void
core_log_rebuilt(struct core_partition *p)
{
	char name[SUBJECT_MAX];
	enum rk_level level = admit(p, &log_rebuilt, p->leads ? "restore" : "behind the leader's local log", name);

	rk_log(log_rebuilt.logger, level, FIELDS(log_rebuilt, p, rk_field_int("log_start_offset", st_log_start(p->log))),
	    "%s: offsets %" PRId64 " to %" PRId64 " are in remote storage. This replica continues after them.", name,
	    st_log_start(p->log), st_log_end(p->log) - 1);
}
