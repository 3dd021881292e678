/* mirror.c - see mirror.h. */
#include "src/core/replication/mirror.h"
#include "base/formats/clock.h"
#include "base/mem.h"
#include "src/core/inside.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/replica.h"
#include "src/core/replication/tiering.h"
#include "storage/integrity/aside.h"
#include "storage/tiered/tiered.h"

void
core_mirror_set(struct core_topic *t, const struct meta_mirror_topic *m)
{
	if (t->mirror == NULL && m->state == META_MIRROR_NONE)
		return;
	t->mirror_changed_ms = rk_now(t->core->env);
	rk_mem_put(t->mirror);
	t->mirror = m->state == META_MIRROR_NONE ? NULL : memcpy(rk_new(struct meta_mirror_topic), m, sizeof *m);
	for (uint32_t i = 0; i < t->partitions; i++) {
		struct core_partition *p = t->partition[i];
		if (p == NULL)
			continue;
		if (p->leads)
			core_begin_epoch(p);
		core_notify_config(p, CORE_MIRROR_STATE);
	}
}

struct rk_str
core_mirror_refusal(const struct core_partition *p, struct rk_arena *a)
{
	const char *topic = p->topic->name.at;

	if (!core_read_only(p))
		return rk_arena_print(a, "Topic %s is read-only, because it has moved to another cluster. Produce to that cluster, "
		    "or make the topic writable with rookery-configs --alter --topic %s --delete-config mirror.read.only", topic,
		    topic);
	const char *mirror = p->topic->mirror->mirror;
	return rk_arena_print(a, "Topic %s is read-only, because the mirror %s copies it from another cluster. Produce to "
	    "that cluster, or make the topic writable with rookery-cluster-mirrors --stop --mirror %s --topics %s", topic,
	    mirror, mirror, topic);
}

static enum rk_err
open_for_write(struct core_partition *p, struct st_log **log)
{
	rk_assert(core_read_only(p) && core_check_leader(p, -1) == RK_OK);
	rk_assert(!core_of(p)->stopping);
	enum rk_err err = core_broken(p) ? RK_KAFKA_STORAGE_ERROR : core_log_for_write(p, log);
	if (err == RK_OK && p->set != NULL)
		(void)core_set_epoch_start(p->set); /* fixes it before the log changes */
	return err;
}

enum rk_err
core_mirror_append(struct core_partition *p, const uint8_t *batches, uint32_t len)
{
	struct core *c = core_of(p);
	struct st_log *log;
	uint64_t records = 0;
	enum rk_err err = open_for_write(p, &log);

	if (err != RK_OK)
		return err;
	for (const uint8_t *b = batches; b < batches + len; b += kp_batch_bytes(b)) {
		rk_assert(kp_batch_epoch(b) < p->leader_epoch);
		records += (uint64_t)kp_batch_count(b);
	}
	int64_t from = st_log_end(log);
	err = st_log_append_as_is(log, batches, len, rk_now(c->env));
	if (err == RK_NO_SPACE)
		core_dirs_tick(c);
	if (err == RK_OK)
		core_appended(p, from, records, len);
	else
		core_advance(p);
	return err;
}

enum rk_err
core_mirror_restart(struct core_partition *p, int64_t offset)
{
	struct st_log *log;
	enum rk_err err = open_for_write(p, &log);

	return err != RK_OK ? err : core_rewind(p, (struct core_rewind){ .kind = CORE_RESTART, .offset = offset });
}

enum rk_err
core_mirror_restart_at_batch(struct core_partition *p, int64_t base)
{
	struct st_log *log;
	enum rk_err err = open_for_write(p, &log);

	return err != RK_OK ? err : core_rewind_to_batch(p, base);
}

enum rk_err
core_mirror_discard(struct core_partition *p, int64_t offset)
{
	struct core_rewind rewind = { .kind = CORE_REBUILD, .offset = offset, .remote_start = offset };
	struct st_log *log;
	enum rk_err err = open_for_write(p, &log);

	return err != RK_OK ? err : core_rewind(p, rewind);
}

void
core_mirror_raise_start(struct core_partition *p, int64_t offset)
{
	rk_assert(p->leads && core_read_only(p));
	if (!core_broken(p) && core_raise_start(p, offset, CORE_DELETE_SEGMENTS))
		st_log_keep_start(p->log); /* after a stop, nothing would raise it again */
}

bool
core_mirror_expired(struct core_partition *p)
{
	return p->log != NULL && !core_broken(p) && p->topic->rules.delete_old && !p->topic->rules.tiered
	    && st_log_expired(p->log, core_conf(p)->retention_ms, rk_expiry_date(core_of(p)->env));
}

enum rk_err
core_mirror_find_remote(struct core_partition *p)
{
	return p->tier == NULL ? RK_NOT_FOUND : core_of(p)->tiering->find_mirrored(p);
}

int64_t
core_mirror_source_start(const struct core_partition *p)
{
	return p->mirror == NULL ? 0 : core_of(p)->observers[CORE_OBSERVER_MIRROR].observer->source_start(p);
}

int64_t
core_mirror_retained_start(struct core_partition *p)
{
	const struct conf_topic *conf = p->topic->conf;
	int64_t limit = rk_min(core_mirror_source_start(p), p->high), start = 0;

	if (limit == 0 || p->log == NULL || core_broken(p) || !p->topic->rules.delete_old || p->topic->rules.tiered
	    || limit <= st_log_start(p->log) || st_log_producers(p->log) == NULL) /* that opens a cold log */
		return 0;
	for (int64_t rest = st_log_bytes(p->log); start < limit;) {
		struct st_local_segment s = st_log_segment_at(p->log, start);
		rest -= s.bytes;
		bool too_old = conf->retention_ms >= 0
		    && st_log_segment_ms(p->log, s.start) < rk_expiry_date(core_of(p)->env) - conf->retention_ms;
		if (!too_old && (conf->retention_bytes < 0 || rest < conf->retention_bytes))
			break;
		start = rk_min(s.end, limit);
	}
	return start;
}

bool
core_fully_replicated(struct core_partition *p)
{
	struct st_log *log;

	if (core_open(p, &log) != RK_OK || core_broken(p) || p->high != core_end(p))
		return false;
	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++) {
		const struct core_follower *f = &p->set->isr.follower[i];
		if ((f->isr || f->proposed) && f->end != p->high)
			return false;
	}
	return true;
}

bool
core_mirror_followed(struct core_partition *p)
{
	int64_t start = core_start(p);

	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++) {
		const struct core_follower *f = &p->set->isr.follower[i];
		/* A fetch at the log start compares nothing. */
		if (core_isr_electable(f) && (f->end < 0 || (f->end <= start && f->start < f->end)))
			return false;
	}
	return true;
}

void
core_mirror_compared(struct core_partition *p)
{
	struct core_mirror_leader *leader = (void *)p->mirror;

	leader->compared = true;
	core_advance(p);
}

int32_t
core_mirror_history(const struct core_partition *p)
{
	const struct meta_mirror_topic *m = p->topic->mirror;
	int64_t epoch = rk_max(rk_max(p->lineage->unclean_epoch, p->lineage->restore_epoch),
	    rk_max(p->lineage->raised_epoch, p->lineage->truncation.epoch));

	if (m != NULL)
		return (int32_t)rk_max(epoch, rk_max(m->boundary_epoch, m->fail_back_epoch));
	return (int32_t)rk_max(epoch, kp_history_promotion_floor(p->leader_epoch));
}

bool
core_mirror_incomparable(struct core_partition *p, int64_t fetch_offset, int32_t last_epoch)
{
	int32_t epoch;
	int64_t end;

	return p->topic->mirror != NULL && p->topic->rules.compact && p->log != NULL && last_epoch >= 0
	    && fetch_offset > st_log_start(p->log) && st_log_epoch_end(p->log, last_epoch, &epoch, &end) == RK_OK && epoch < 0
	    && end > st_log_start(p->log);
}
