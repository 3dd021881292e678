/* rewind.c - prepares a truncation, so that no crash or election finds a log without the records that it should keep.
 *
 * A log that is to end in its remote range needs the producer state at that offset. A follower that can be elected
 * first asks where its leader's local log begins. If it could not fetch from its new end, as after a restore, rebuild.c
 * replaces its log in one step instead.
 *
 * The log is unchanged meanwhile. The caller compares the logs again and repeats its request, so the decision
 * to truncate is never an old one. */
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow.h"
#include "src/tier/inside.h"

enum { PATIENCE_MS = 60000 };

struct tier_rewind {
	int64_t offset, log_end; /* of the request */
	int32_t leader_epoch;
	enum { ASKS_LEADER, REPLAYS, READY, IMPOSSIBLE } phase;
	int64_t first_loss_ms, last_loss_ms; /* of consecutive attempts that found the records lost; -1: none */
	int64_t leader_start;
	struct tier_replay *replay;
	char *producers;
	int32_t producers_len;
	int64_t end; /* that they describe */
};

static bool
is_current(const struct tier_replica *r)
{
	return r->rewind != NULL && r->rewind->leader_epoch == r->at->leader_epoch && r->rewind->log_end == core_end(r->at);
}

static void
end_replay(struct tier_replica *r)
{
	if (r->rewind->replay != NULL)
		tier_slot_release(r->tier, SLOT_CHECK);
	tier_replay_cancel(&r->rewind->replay);
}

void
tier_rewind_cancel(struct tier_replica *r)
{
	if (r->rewind == NULL)
		return;
	end_replay(r);
	rk_mem_put(r->rewind->producers);
	rk_mem_put(r->rewind);
	r->rewind = NULL;
}

static void
fail(struct tier_replica *r, enum rk_object_cause cause, const char *why)
{
	bool lost = cause == RK_OBJECT_CORRUPT || cause == RK_OBJECT_MISSING;

	tier_count(r->tier, r, TIER_REBUILD, false, 0);
	tier_report(r->tier, r, cause, "failed to read remote storage for a truncation at offset %" PRId64 " (%s).%s",
	    r->rewind->offset, why, !lost || r->at->leads ? "" : " If this replica stays out of sync, reassign the partition "
	    "without it, and add it again.");
	r->rewind->last_loss_ms = lost ? rk_now(r->tier->env) : -1;
	if (!lost || r->rewind->first_loss_ms < 0)
		r->rewind->first_loss_ms = r->rewind->last_loss_ms;
	if (lost)
		r->rewind->phase = IMPOSSIBLE;
	r->rebuild_after = r->tier->probes + 1; /* an attempt may download a whole segment */
}

static void
on_replayed(void *arg, struct st_remote_result *result)
{
	struct tier_replica *r = arg;
	struct tier_rewind *w = r->rewind;

	end_replay(r);
	if (result->cause != RK_OBJECT_OK) {
		fail(r, result->cause, result->why);
		return;
	}
	w->producers = rk_mem_str(result->bytes.at, (size_t)result->bytes.len);
	w->producers_len = result->bytes.len;
	w->end = result->replayed_end;
	w->phase = READY;
	tier_count(r->tier, r, TIER_REBUILD, true, 0);
}

void
tier_rewind(struct tier_replica *r)
{
	struct tier_rewind *w = r->rewind;

	if (!is_current(r) || w->phase != REPLAYS || w->replay != NULL || !core_cuts_remote(r->at, w->offset)
	    || r->tier->probes < r->rebuild_after || !tier_sync(r))
		return;
	const struct st_epochs *epochs = st_log_epochs(r->at->log);
	if (epochs == NULL || !tier_slot_take(r, SLOT_CHECK))
		return;
	int64_t start = rk_max(core_start(r->at), rk_min(w->leader_start, w->offset - 1));
	if ((w->replay = tier_replay(r, epochs, start, w->offset, on_replayed, r)) == NULL) {
		tier_slot_release(r->tier, SLOT_CHECK);
		fail(r, RK_OBJECT_MISSING, "no remote segment has the preceding records");
	}
}

bool
tier_rewind_replaces(const struct tier_replica *r)
{
	return is_current(r) && r->rewind->phase == ASKS_LEADER;
}

bool
tier_rewind_on_offsets(struct tier_replica *r, int64_t log_start, int64_t local_start)
{
	rk_assert(tier_rewind_replaces(r));
	if (local_start > rk_max(log_start, r->rewind->offset))
		return true;
	r->rewind->phase = REPLAYS;
	r->rewind->leader_start = log_start;
	core_follow_reset(r->at);
	return false;
}

enum rk_err
tier_rewind_prepare(struct core_partition *p, struct core_rewind *request, bool asks_leader)
{
	struct tier_replica *r = p->tier;
	bool repeats = is_current(r) && r->rewind->offset == request->offset;

	if (!repeats || (r->rewind->phase == IMPOSSIBLE && r->tier->probes > r->rebuild_after)) {
		int64_t first_loss_ms = repeats ? r->rewind->first_loss_ms : -1;
		tier_rebuild_cancel(r);
		tier_rewind_cancel(r);
		r->rewind = rk_new(struct tier_rewind);
		*r->rewind = (struct tier_rewind){ .offset = request->offset, .log_end = core_end(p),
			.leader_epoch = p->leader_epoch, .phase = asks_leader ? ASKS_LEADER : REPLAYS, .first_loss_ms = first_loss_ms };
	}
	const struct tier_rewind *w = r->rewind;
	if (w->phase == ASKS_LEADER) {
		tier_rebuild_ask(r);
		return RK_NOT_AT_HAND;
	}
	if (request->kind != CORE_TRUNCATE || !core_cuts_remote(p, w->offset))
		return RK_OK;
	if (w->phase != READY) {
		tier_schedule(r);
		/* The leader may give up a recorded truncation, so one failed read is not enough. */
		bool proved = !core_truncating(p) || w->last_loss_ms - w->first_loss_ms >= PATIENCE_MS;
		return w->phase == IMPOSSIBLE && proved ? RK_NOT_FOUND : RK_NOT_AT_HAND;
	}
	RK_RARE("tier: a log is truncated in its remote range");
	request->offset = w->end;
	request->producers = (struct rk_str){ w->producers, w->producers_len };
	return RK_OK;
}
