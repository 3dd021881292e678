/* repair.c - fetches damaged ranges from other replicas: see scrub.h.
 *
 * A sweep tries every damaged range with every other replica, those in the ISR first. Uncommitted batches are
 * fetched only for a range that is not committed here, because its commit may wait for the repair.
 * The replica keeps its role meanwhile, because it loses no sound record: two replicas that are damaged in different
 * places repair each other. While damage remains, sweeps repeat with a growing pause. */
#include "base/logging/rare.h"
#include "base/mem.h"
#include "protocol/gen/fetch.h"
#include "src/core/broker.h"
#include "src/core/problems.h"
#include "src/core/replication/tiering.h"
#include "src/core/upkeep/scrub_in.h"
#include "storage/integrity/repair.h"

enum { PATCH_BYTES = 8 << 20, FETCH_BYTES = 1 << 20, WAIT_MS = 500, PAUSE_FIRST_MS = 500, PAUSE_LAST_MS = 60000 };

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct core_repair *r = rk_of(timer, struct core_repair, timer);

	(void)now_ms;
	rk_assert(!r->sweeping && !r->requested);
	r->sweeping = true;
	r->partition = r->peer = 0;
	r->offset = 0;
	if (r->due != NULL)
		r->due(r->due_arg);
}

void
core_repair_init(struct core_scrub *s)
{
	s->repair.timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = fire };
}

void
core_repair_listen(struct core *c, void (*due)(void *arg), void *arg)
{
	c->scrub->repair.due = due;
	c->scrub->repair.due_arg = arg;
}

void
core_repair_soon(struct core_scrub *s)
{
	s->repair.pause_ms = PAUSE_FIRST_MS;
	if (!s->repair.sweeping && !s->core->stopping)
		rk_timer_set(s->core->timers, &s->repair.timer, rk_now(s->core->env));
}

/* --- the sweep */
/* The other replica of that rank, counting those in the ISR first; -1: there are no more. */
static int32_t
peer_of(struct core_partition *p, uint32_t rank, struct rk_arena *arena)
{
	struct core *c = core_of(p);
	struct kp_partition_record r;
	struct meta_view view;
	int32_t peer = -1;

	meta_view_begin(c->image, &view);
	int32_t count = meta_partition(&view, p->topic->id, p->index, arena, &r) ? r.replicas.len : 0;
	for (int32_t i = 0; peer < 0 && i < 2 * count; i++) {
		int32_t id = r.replicas.at[i % count];
		const struct core_broker *broker = core_broker(c, id);
		if (id != c->node_id && broker != NULL && broker->reachable
		    && core_among(r.isr.at, r.isr.len, id) == (i < count) && rank-- == 0)
			peer = id;
	}
	meta_view_end(&view);
	return peer;
}

/* The first range that still has readable offsets, and begins at or after the offset; NULL: none. */
static const struct st_damage *
range_from(const struct core_partition *p, int64_t offset)
{
	const struct st_damage *d;

	for (uint32_t i = 0; p != NULL && p->log != NULL && !core_broken(p) && (d = st_log_damage(p->log, i)) != NULL; i++)
		if (d->first_offset >= offset && d->end_offset > st_log_start(p->log))
			return d;
	return NULL;
}

/* Reports the damage that a sweep has left in the partition. False: there is none. */
static bool
report_damage(struct core_partition *p)
{
	const struct st_damage *d = range_from(p, 0);

	if (d == NULL) {
		if (p != NULL)
			core_problems_close(core_of(p), CORE_RECORDS_DAMAGED, p->topic->name, p->index);
		return false;
	}
	struct core *c = core_of(p);
	struct core_problem *x = core_problem_note(c, CORE_RECORDS_DAMAGED, p->topic->name, p->index, RK_STR_NULL,
	    CORE_PROBLEM_LASTS_MS);
	if (x != NULL) {
		x->value = st_log_has_damaged_end(p->log);
		rk_str_copy(x->place, sizeof x->place, rk_str_of(st_dir_path(c->dir[p->dir])));
		core_problem_open(c, x, "%s-%d does not serve offsets %" PRId64 " to %" PRId64 "%s, because they are damaged and "
		    "no other replica has supplied them", p->topic->name.at, p->index, d->first_offset, d->end_offset - 1,
		    x->value ? " and takes no new records" : "");
	}
	return true;
}

static void
end_sweep(struct core_scrub *s)
{
	struct core_repair *r = &s->repair;
	uint32_t kept = 0;

	r->sweeping = false;
	for (uint32_t i = 0; i < s->damaged.count; i++)
		if (report_damage(core_scrub_partition(s->core, &s->damaged.at[i])))
			s->damaged.at[kept++] = s->damaged.at[i];
	if (kept < s->damaged.count) {
		s->damaged.count = kept;
		core_scrub_save(s);
	}
	if (kept > 0)
		rk_timer_set(s->core->timers, &r->timer, rk_now(s->core->env) + r->pause_ms);
	r->pause_ms = rk_min(2 * r->pause_ms, PAUSE_LAST_MS);
}

static void
note_repaired(struct core_scrub *s, struct core_partition *p)
{
	s->counts.repaired++;
	p->uncleanable = false;
	core_cleaner_soon(s->core);
}

static bool
repairs_epoch(struct core_scrub *s, struct core_partition *p, struct st_damage d)
{
	enum rk_err err = st_log_repair_epoch(p->log, &d);

	if (st_log_broken(p->log))
		core_advance(p);
	if (err != RK_OK)
		return false;
	rk_say(RK_INFO, "%s-%d: restored the leader epoch of offsets %" PRId64 " to %" PRId64 " from the manifest.",
	    p->topic->name.at, p->index, d.first_offset, d.end_offset - 1);
	note_repaired(s, p);
	return true;
}

/* Chooses the next range and replica. False: the sweep is over. */
static bool
choose(struct core_scrub *s, struct rk_arena *arena)
{
	struct core_repair *r = &s->repair;

	while (r->partition < s->damaged.count) {
		struct core_partition *p = core_scrub_partition(s->core, &s->damaged.at[r->partition]);
		const struct st_damage *d = range_from(p, r->offset);
		if (d == NULL) {
			r->partition++;
			r->offset = r->peer = 0;
			continue;
		}
		r->peer = d->first_offset == r->offset ? r->peer : 0;
		r->offset = d->first_offset;
		r->range = *d;
		r->broker = r->peer == 0 && repairs_epoch(s, p, *d) ? -1 : peer_of(p, r->peer++, arena);
		if (r->broker >= 0) {
			r->next_offset = rk_max(r->offset, st_log_start(p->log));
			return true;
		}
		r->offset++;
		r->peer = 0;
	}
	return false;
}

int32_t
core_repair_request(struct core *c, struct rk_arena *arena, struct kp_fetch_req *q)
{
	struct core_scrub *s = c->scrub;
	struct core_repair *r = &s->repair;

	if (!r->sweeping || r->requested || c->stopping)
		return -1;
	struct kp_fetch_req_topics *topic = rk_arena_get(arena, 1, sizeof *topic);
	struct kp_fetch_req_topics_partitions *part = rk_arena_get(arena, 1, sizeof *part);
	r->fetching = topic != NULL && part != NULL && (r->fetching || choose(s, arena));
	if (!r->fetching) {
		end_sweep(s);
		return -1;
	}
	const struct core_scrub_place *place = &s->damaged.at[r->partition];
	*part = (struct kp_fetch_req_topics_partitions){ .partition = place->index, .current_leader_epoch = -1,
		.fetch_offset = r->next_offset, .last_fetched_epoch = -1, .log_start_offset = -1,
		.partition_max_bytes = (int32_t)rk_min(r->range.len, FETCH_BYTES), .high_watermark = INT64_MAX };
	topic->topic_id = place->topic;
	topic->partitions.at = part;
	topic->partitions.len = 1;
	q->topics.at = topic;
	q->topics.len = 1;
	const struct core_partition *p = core_scrub_partition(c, place);
	q->replica_id = p != NULL && r->range.end_offset > p->high ? CORE_REPAIR_REPLICA : -1;
	q->max_wait_ms = WAIT_MS;
	q->min_bytes = 1;
	q->max_bytes = FETCH_BYTES;
	q->session_epoch = -1;
	q->rack_id = rk_lit("");
	r->requested = true;
	return r->broker;
}

/* --- responses */
/* Adds the batches that belong to the range to the patch. A batch after a hole is taken only from the start of a
 * response, where the other broker has checked it against its neighbours. */
static enum rk_err
collect(struct core_repair *r, const uint8_t *at, int32_t len, bool *complete)
{
	int32_t taken = 0;

	while (r->next_offset < r->range.end_offset && kp_batch_check(at + taken, (size_t)(len - taken)) == RK_OK) {
		const uint8_t *batch = at + taken;
		int64_t base = kp_batch_base(batch), least = r->patch_len == 0 ? r->range.first_offset : r->next_offset;
		if (taken > 0 && base != r->next_offset)
			break;
		if (base >= r->range.end_offset) {
			r->next_offset = r->range.end_offset;
			break;
		}
		if (base < least || kp_batch_last(batch) < r->next_offset || kp_batch_last(batch) >= r->range.end_offset)
			return RK_INVALID_RECORD;
		uint32_t bytes = (uint32_t)kp_batch_bytes(batch);
		r->patch = rk_mem_grow(r->patch, (size_t)r->patch_len + bytes);
		memcpy(r->patch + r->patch_len, batch, bytes);
		r->patch_len += bytes;
		r->next_offset = kp_batch_last(batch) + 1;
		taken += (int32_t)bytes;
	}
	*complete = r->next_offset >= r->range.end_offset;
	return *complete || taken > 0 ? RK_OK : RK_CORRUPT_MESSAGE;
}

static enum rk_err
apply(struct core_scrub *s, struct core_partition *p, bool complete)
{
	struct core_repair *r = &s->repair;
	struct core *c = s->core;
	struct st_patch patch = { .batches = r->patch, .len = r->patch_len, .complete = complete,
		.expired_ms = rk_wall(c->env) - core_conf(p)->delete_retention_ms };
	char path[PATH_MAX];
	enum rk_err err = st_log_repair(p->log, &r->range, patch);

	if (st_log_broken(p->log))
		core_advance(p);
	if (err != RK_OK || !complete)
		return err;
	rk_say(RK_INFO, "%s/%020" PRId64 ".log: offsets %" PRId64 " to %" PRId64 " were repaired from broker %d.",
	    st_log_path(p->log, path), r->range.segment, r->range.first_offset, r->range.end_offset - 1, r->broker);
	RK_RARE("repair: a damaged range is repaired");
	note_repaired(s, p);
	return RK_OK;
}

/* RK_OK with r->fetching still set: the range needs another request. */
static enum rk_err
take_response(struct core_scrub *s, struct core_partition *p, const struct kp_fetch_res *res)
{
	struct core_repair *r = &s->repair;
	bool complete;

	if (res == NULL)
		return RK_NETWORK_EXCEPTION;
	if (res->error_code != 0)
		return rk_err_of_wire(res->error_code);
	if (res->responses.len != 1 || res->responses.at[0].partitions.len != 1)
		return RK_CORRUPT_MESSAGE;
	const struct kp_fetch_res_responses_partitions *part = &res->responses.at[0].partitions.at[0];
	if (part->error_code != 0)
		return rk_err_of_wire(part->error_code);
	if (part->records.len <= 0)
		return RK_OFFSET_NOT_AVAILABLE;
	enum rk_err err = collect(r, part->records.at, part->records.len, &complete);
	if (err != RK_OK || (!complete && r->patch_len < PATCH_BYTES))
		return err;
	r->fetching = false;
	return apply(s, p, complete);
}

void
core_repair_response(struct core *c, const struct kp_fetch_res *res)
{
	struct core_scrub *s = c->scrub;
	struct core_repair *r = &s->repair;

	rk_assert(r->requested && r->fetching && r->partition < s->damaged.count);
	r->requested = false;
	struct core_partition *p = core_scrub_partition(c, &s->damaged.at[r->partition]);
	enum rk_err err = p == NULL || p->log == NULL || c->stopping ? RK_NOT_FOUND : take_response(s, p, res);
	if (err != RK_OK && err != RK_NOT_FOUND)
		rk_say_limited(&r->failures, rk_now(c->env), RK_WARN,
		    "%s-%d: offsets %" PRId64 " to %" PRId64 " could not be repaired from broker %d: %s. Retrying.",
		    p->topic->name.at, p->index, r->range.first_offset, r->range.end_offset - 1, r->broker,
		    err == RK_INVALID_RECORD ? "its batches differ from this replica's" : rk_err_name(err));
	if (err == RK_OK && r->fetching)
		return;
	r->fetching = false;
	rk_mem_put(r->patch);
	r->patch = NULL;
	r->patch_len = 0;
}
