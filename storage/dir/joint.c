/* joint.c - see joint.h. */
#include "storage/log/log_in.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"

enum { LINGER_DIVISOR = 4, LINGER_MAX_MS = 25 }; /* the next joint round waits for this part of the last one's time */
enum { PATIENCE_MS = 500 }; /* after that, a joint round no longer delays logs that are not part of it */

uint32_t st_journal_switch_after;

bool
st_dir_bypasses_journal(const struct st_dir *d)
{
	return d->joint.bypass;
}

uint64_t
st_dir_journal_switches(const struct st_dir *d)
{
	return d->joint.switches;
}

bool
st_joint_admits(const struct st_log *l)
{
	return l->dir->journal_half > 0 && !l->rules->cached && !st_log_is_future(l);
}

bool
st_joint_bypasses(const struct st_log *l)
{
	return l->dir->joint.bypass && st_joint_admits(l);
}

/* --- measuring */

static void
set_bypass(struct st_joint *j, bool bypass)
{
	if (bypass == j->bypass)
		return;
	rk_event("journal bypass", bypass, j->decision.journal_rate);
	if (j->running && !bypass)
		RK_RARE("journal: is used again during a joint round");
	j->bypass = bypass;
	j->switches++;
}

void
st_joint_note_append(struct st_dir *d)
{
	struct st_joint *j = &d->joint;

	j->appends++;
	if (st_journal_switch_after > 0 && j->appends % st_journal_switch_after == 0)
		set_bypass(j, !j->bypass);
	if (!j->bypass)
		j->taken = j->appends;
}

static void
note_write(struct st_dir *d, int64_t began_ms, int64_t bytes, int64_t logs)
{
	int64_t took_ms = rk_now(d->env) - began_ms;

	rk_assert(took_ms >= 0);
	st_sample_add(&d->joint.sample, &(struct st_sample){ .writes = 1, .write_ms = took_ms, .quickest_ms = took_ms,
	    .write_bytes = bytes, .shares = logs });
	d->joint.wrote = true;
	d->joint.wrote_ms = began_ms + took_ms;
}

void
st_joint_note_journal_write(struct st_dir *d, int64_t began_ms, int64_t bytes, int64_t logs)
{
	note_write(d, began_ms, bytes, logs);
	d->joint.sample.bytes += bytes;
}

void
st_joint_round_over(struct st_dir *d, const struct st_sync *r)
{
	struct st_joint *j = &d->joint;

	j->sample.bytes += st_joint_admits(r->log) ? (int64_t)r->uncopied : 0;
	j->sample.deferred -= (int64_t)r->deferred;
	/* Rounds that overlap count as one write, like the members of a joint round. */
	if (!r->joint && r->uncopied > 0 && st_joint_bypasses(r->log) && !j->running && r->began_ms >= j->wrote_ms)
		note_write(d, r->began_ms, (int64_t)r->uncopied, 1);
	if (r->joint && j->awaited == 0)
		j->awaited = j->appends + j->carried;
}

/* A sample ends with a write or on an idle disk. Otherwise it would have the time of a write without its bytes. */
static void
extend_sample(struct st_dir *d, int64_t now_ms)
{
	struct st_joint *j = &d->joint;
	int64_t ms = j->sampled_ms == 0 ? 0 : now_ms - j->sampled_ms;
	bool may_end = !j->busy || (j->wrote && j->sample.writes > 1);

	j->sample.ms += ms;
	j->sample.busy_ms += j->busy ? ms : 0;
	j->sampled_ms = now_ms;
	j->wrote = false;
	if (j->sample.ms < ST_SAMPLE_MS || !may_end)
		return;
	bool on_trial = j->decision.state == ST_BYPASS_TRIAL, bypass = st_bypass_step(&j->decision, &j->sample);
	if (on_trial && j->decision.state != ST_BYPASS_TRIAL && j->decision.hold_ms > 0)
		rk_say(RK_DEBUG, "%s: the disk took %" PRId64 " kB/s with the journal and %" PRId64 " kB/s without it. The journal "
		    "is %s.", d->path, j->decision.journal_rate / 1000, j->decision.trial_rate / 1000,
		    bypass ? "bypassed" : "kept");
	j->sample = (struct st_sample){ 0 };
	if (st_journal_switch_after == 0)
		set_bypass(j, bypass);
}

/* --- joint rounds */

void
st_joint_wait(struct st_log *l)
{
	rk_assert(st_joint_bypasses(l));
	if (rk_list_empty(&l->hot->joint.in))
		rk_list_add(&l->dir->joint.waiting, &l->hot->joint.in);
	l->hot->joint.log = l;
}

static void
end_if_over(struct st_dir *d, int64_t now_ms)
{
	struct st_joint *j = &d->joint;

	rk_list_each(&d->syncs, m)
		if (rk_of(m, struct st_sync, in_dir)->joint)
			return;
	j->running = false;
	j->due_ms = now_ms + rk_min(1 + (now_ms - j->began_ms) / LINGER_DIVISOR, LINGER_MAX_MS);
	note_write(d, j->began_ms, j->bytes, j->logs);
}

/* A log that is in a round of its own keeps waiting. A watcher hears from its log also if no round can or need start,
 * and may close any log or append to it. Returns whether one was called. */
static bool
start_waiting(struct st_joint *j, int64_t now_ms)
{
	struct rk_list asked;
	bool called = false, joint = !j->running;

	rk_list_init(&asked);
	rk_list_add(&j->waiting, &asked);
	rk_list_del(&j->waiting);
	while (!rk_list_empty(&asked)) {
		struct st_log *l = rk_of(asked.next, struct st_hot, joint.in)->joint.log;
		rk_assert(l->magic == ST_LOG_MAGIC && asked.next == &l->hot->joint.in);
		rk_list_del(&l->hot->joint.in);
		if (l->sync != NULL) {
			RK_RARE("journal: a log in its own round misses a joint round");
			rk_list_add(&j->waiting, &l->hot->joint.in);
			continue;
		}
		st_log_start_round(l, joint && st_joint_bypasses(l) && !rk_limit_exceeded(JOINT_SYNC_BYTES, l->hot->uncopied));
		if (l->sync == NULL && l->on_stable != NULL) {
			RK_RARE("journal: a log broke or was synced while it waited for a joint round");
			called = true;
			l->on_stable(l->on_stable_arg, l);
		} else if (l->sync != NULL && l->sync->joint) {
			if (!j->running) {
				j->running = true;
				j->began_ms = now_ms;
				j->carried = j->appends - j->taken;
				j->taken = j->appends;
				j->awaited = 0;
				j->bytes = j->logs = 0;
			}
			j->bytes += (int64_t)l->sync->uncopied;
			j->logs++;
		}
	}
	return called;
}

int64_t
st_joint_flush(struct st_dir *d, bool journal_busy)
{
	struct st_joint *j = &d->joint;
	int64_t now_ms = rk_now(d->env), next_ms = INT64_MAX;

	rk_assert(j->taken <= j->appends);
	if (j->running)
		end_if_over(d, now_ms);
	extend_sample(d, now_ms);
	if (!rk_list_empty(&j->waiting)) {
		int64_t due_ms = j->running ? j->began_ms + PATIENCE_MS : j->appends < j->awaited ? j->due_ms : now_ms;
		if (j->bypass && now_ms < due_ms)
			next_ms = due_ms;
		else if (start_waiting(j, now_ms))
			next_ms = now_ms;
	}
	j->busy = journal_busy || !rk_list_empty(&d->syncs);
	return next_ms;
}
