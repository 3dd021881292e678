/* opening.c - opens the logs that a directory has found. See opening.h.
 *
 * Recovery has three steps, and each is done for all logs before the next: the check of the files (recover.c), the sync
 * and the comparison with the device, and the accounts in the manifest. */
#include "storage/dir/opening.h"
#include "storage/log/log_in.h"
#include "base/logging/rare.h"
#include "base/mem.h"
#include "storage/integrity/rebuild.h"

/* --- prefetching */

enum { PREFETCH_BYTES = 256 << 20 }; /* for all logs of a call; the kernel reads ahead of the check for the rest */

struct prefetch {
	const struct rk_world *world;
	const struct st_dir *dir;
	const struct st_entry *entry; /* NULL: nothing to do */
	uint32_t bytes;               /* of records, at most */
};

static void
prefetch_file(const struct prefetch *p, int64_t segment, const char *name, uint64_t pos, uint32_t len)
{
	char path[PATH_MAX], base[24] = "";

	if (segment >= 0)
		snprintf(base, sizeof base, "%020" PRId64, segment);
	if (snprintf(path, sizeof path, "%s/%s-%" PRId32 "/%s%s", p->dir->path, p->entry->topic, p->entry->partition, base,
		name) < PATH_MAX)
		p->world->job_prefetch(path, pos, len);
}

/* With a recovery point and no resume point, only the indexes tell where recovery begins. A short log has none. */
static void
prefetch_log(void *arg)
{
	const struct prefetch *p = arg;
	const struct st_entry *e = p->entry;

	if (e == NULL)
		return;
	if (!e->has_epochs)
		prefetch_file(p, -1, ST_FILE_LEADER_EPOCHS, 0, RK_BLOCK);
	prefetch_file(p, -1, ST_FILE_TOPIC_ID, 0, RK_BLOCK);
	if (e->resume == NULL) {
		prefetch_file(p, 0, ST_FILE_SEGMENT, 0, e->recovery <= 0 ? p->bytes : ST_CYCLE_BYTES / ST_CYCLE_LOGS);
		return;
	}
	struct st_resume_place place = st_resume_place(e->resume);
	prefetch_file(p, place.segment, ST_FILE_OFFSET_INDEX, place.index_pos[0], ST_OFFSETS);
	prefetch_file(p, place.segment, ST_FILE_TIME_INDEX, place.index_pos[1], ST_TIMES);
	prefetch_file(p, place.segment, ST_FILE_SEGMENT, 0, RK_BLOCK);
	prefetch_file(p, place.segment, ST_FILE_SEGMENT, place.pos, p->bytes);
}

void
st_logs_prefetch(const struct st_opening *all, uint32_t count)
{
	if (count == 0 || all->dir->env->world->job_prefetch == NULL)
		return;
	struct prefetch *jobs = rk_mem_get(count * sizeof *jobs);
	for (uint32_t i = 0; i < count; i++)
		jobs[i] = (struct prefetch){all->dir->env->world, all[i].dir,
		    st_dir_entry(all[i].dir, all[i].topic, all[i].partition, false), PREFETCH_BYTES / count};
	rk_work_wait(all->dir->env, prefetch_log, jobs, sizeof *jobs, count);
	rk_mem_put(jobs);
}

/* --- the steps */

/* Kafka's checkpoint of log starts has no line for a log that starts where its first segment does. */
static enum rk_err
start_of(struct st_log *l)
{
	l->start = l->entry->start;
	if (l->start >= 0 && !l->rules->maybe_tiered)
		return RK_OK;
	struct st_bases bases = st_entry_bases(l->dir, l->entry);
	int64_t least = st_entry_first_base(l->entry, bases.first);
	/* Without any segment, its first use fails. Until then, no record must count as remote or deleted. */
	l->first_base = rk_min(least < INT64_MAX ? least : rk_max(l->start, 0), l->end);
	l->start = rk_max(l->start, l->rules->tiered ? 0 : l->first_base);
	return bases.err;
}

/* Someone has put another topic's folder in the place of the one that the account describes. */
static bool
is_foreign(struct st_log *l)
{
	struct rk_uuid id;

	return !rk_uuid_zero(l->entry->topic_id) && st_log_topic_id(l, &id) == RK_OK && !rk_uuid_zero(id)
	    && !rk_uuid_eq(id, l->entry->topic_id);
}

static void
begin(const struct st_opening *o, struct st_recovery *r)
{
	struct st_entry *e = st_dir_entry(o->dir, o->topic, o->partition, false);
	/* A clean stop speaks only for the logs that it recorded, not for a folder that was put there afterwards. */
	bool clean = o->clean && e->origin == NULL && e->recovery >= 0 && !e->listed.giving_up;
	struct st_log *l = r->log = st_log_new(o->dir, e, o->rules, !clean);

	if (!clean) {
		if (e->tag.number != 0 && is_foreign(l))
			st_journal_untag(l);
		l->start = rk_max(0, e->start);
		st_log_recover(r, rk_max(0, e->recovery));
		return;
	}
	l->end = e->recovery;
	st_durable_open(l, l->end, l->end);
	r->err = start_of(l);
	l->start = rk_min(l->start, l->end);
}

static void
give_up(struct st_recovery *r)
{
	struct st_entry *e = r->log->entry;
	bool recovering = r->log->hot != NULL;

	st_log_free(r->log);
	r->log = NULL;
	e->left |= recovering; /* wherever the check came to */
}

static enum rk_err
finish(struct st_log *l)
{
	struct st_entry *e = l->entry;
	enum rk_err err = RK_OK;

	rk_assert(l->start <= l->end && (l->stable == l->end || (l->stable < l->end && l->rules->cached)));
	if (l->hot != NULL)
		st_log_cut_ends(l);
	if (l->copies == NULL)
		st_journal_untag(l);
	/* Last: while the recovery point stands above the end, a start after another crash does all of this again. */
	st_log_lower_points(l);
	if (l->hot != NULL && l->hot->rebuilt)
		err = st_rebuild_finish(l);
	if (err == RK_OK && e->listed.giving_up)
		err = st_accepted_finish(l);
	if (err != RK_OK)
		return err;
	e->left = false;
	e->origin = NULL;
	if (l->hot == NULL && st_log_listed_after(l, l->first_base)) /* listing it may raise the local log start */
		(void)!st_log_warm(l);
	st_account_record(l);
	st_log_check(l);
	return RK_OK;
}

/* Opens those whose err is RK_OK. */
static void
open_together(struct st_opening *all, uint32_t count)
{
	struct st_recovery *r = rk_mem_get(count * sizeof *r);

	for (uint32_t i = 0; i < count; i++)
		if ((r[i].err = all[i].err) == RK_OK)
			begin(&all[i], &r[i]);
	st_logs_sync_recovered(r, count);
	for (uint32_t i = 0; i < count; i++)
		if (r[i].err != RK_OK && r[i].log != NULL)
			give_up(&r[i]);
	for (uint32_t i = 0; i < count; i++) {
		if (r[i].err == RK_OK && (r[i].err = finish(r[i].log)) != RK_OK)
			give_up(&r[i]);
		all[i].log = r[i].log;
		all[i].err = r[i].err;
	}
	rk_mem_put(r);
}

/* --- a full disk. Recovery can be repeated from any step, as after a crash. It reads much, so it waits for room. */

static bool
is_postponed(struct st_dir *d, const struct st_entry *e)
{
	return e->retry_ms != 0 && (rk_now(d->env) < e->retry_ms || !st_dir_refill(d));
}

static void
retry_or_postpone(struct st_opening *o, struct st_entry *e)
{
	struct st_dir *d = o->dir;

	while (o->err == RK_NO_SPACE && !d->failed && (st_replay_reserve_release(d) || st_dir_spare(d))) {
		o->err = RK_OK;
		open_together(o, 1);
	}
	if (o->err == RK_NO_SPACE && d->failed) { /* it was a sync */
		o->err = RK_KAFKA_STORAGE_ERROR;
		return;
	}
	if (o->err == RK_NO_SPACE)
		RK_RARE("recovery: postponed by a full disk");
	if (o->err == RK_NO_SPACE && e->retry_ms == 0)
		rk_say(RK_ERROR, "%s/%s-%" PRId32 " cannot be recovered yet: the disk is full. Nothing is lost. Delete topics or "
		    "free other space, and leave this folder in place: the partition comes back online automatically.", d->path,
		    e->topic, e->partition);
	e->retry_ms = o->err == RK_NO_SPACE ? rk_now(d->env) + ST_FULL_RETRY_MS : 0;
}

/* What cannot be committed now is retried, and comes before the next append. */
static void
after_recovery(struct st_dir *d)
{
	struct kp_dir_manifest_state *s = &d->manifest->state;

	if (s->recovering && !st_dir_has_unrecovered(d)) {
		s->recovering = s->torn = false;
		st_manifest_note(d, NULL);
	}
	(void)!st_manifest_commit(d);
}

void
st_logs_open(struct st_opening *all, uint32_t count)
{
	if (count == 0)
		return;
	struct st_entry **tried = rk_mem_get(count * sizeof(struct st_entry *));
	for (uint32_t i = 0; i < count; i++) {
		struct st_entry *e = st_dir_entry(all[i].dir, all[i].topic, all[i].partition, false);
		all[i].err = e == NULL || !e->found ? RK_NOT_FOUND : is_postponed(all[i].dir, e) ? RK_NO_SPACE : RK_OK;
		if (all[i].err == RK_OK && !st_check_may_open(e))
			all[i].err = RK_KAFKA_STORAGE_ERROR;
		tried[i] = all[i].err == RK_OK ? e : NULL;
	}
	open_together(all, count);
	for (uint32_t i = 0; i < count; i++) {
		if (tried[i] == NULL)
			continue;
		/* An earlier log may have released the reserves since. */
		if (i > 0 && all[i].err == RK_NO_SPACE && !all[i].dir->failed) {
			all[i].err = RK_OK;
			open_together(&all[i], 1);
		}
		retry_or_postpone(&all[i], tried[i]);
	}
	for (uint32_t i = 0; i < count; i++)
		if (all[i].log != NULL && all[i].log->hot != NULL)
			after_recovery(all[i].dir);
	rk_mem_put(tried);
}

enum rk_err
st_log_open(struct st_dir *d, struct rk_str topic, int32_t partition, bool clean, const struct st_rules *rules,
    struct st_log **out)
{
	struct st_opening o = {.dir = d, .topic = topic, .partition = partition, .clean = clean, .rules = rules};

	st_logs_open(&o, 1);
	*out = o.log;
	return o.err;
}
