/* ti_consume.c - consumers that compare every response with the model. See tier.h.
 *
 * During the faults they fetch from random offsets of any replica, and look up timestamps. The final pass fetches every
 * replica from its log start to its end. */
#include "protocol/gen/fetch.h"
#include "protocol/gen/list_offsets.h"
#include "src/tier/inside.h"
#include "tests/sim/tier/tier.h"

enum { FETCH_BYTES = 4000 }; /* struct cl_shown holds 64 aborted transactions */
enum { MAX_TIMESTAMP = -3 };
typedef struct kp_fetch_res_responses_partitions response;

static void act(void *arg, bool lost);

static bool
asked_leader(const struct ti_reader *r)
{
	return r->node == r->log->leader && r->epoch == r->log->epoch;
}

/* Otherwise the replica may have been on another branch. */
static bool
is_exact(const struct ti_reader *r)
{
	return r->final || rk_max(r->last_epoch, 0) >= r->log->unclean_epoch || asked_leader(r);
}

static bool
is_remote(const struct ti_reader *r, int64_t offset)
{
	const struct core_partition *p = ti_replica(r->log, r->node);

	return p != NULL && p->log != NULL && st_log_is_remote(p->log, offset);
}

/* --- Fetch */

static void
check_visibility(const struct ti_reader *r, const struct ti_batch *b, bool visible)
{
	enum ti_outcome outcome = ti_outcome(b);

	if (outcome != (visible ? TI_COMMITTED : TI_ABORTED))
		ti_fail(r->log, "read_committed at node %d %s offset %" PRId64 ", which is %s", r->node, visible ? "shows" : "hides",
		    b->base, outcome == TI_OPEN ? "undecided" : visible ? "aborted" : "committed");
	ti.covered[TI_HIDDEN] += !visible && is_remote(r, b->base);
}

/* Local reads do not verify batches, so they may return one that cl_damage.c has hit. */
static bool
check_batch(struct ti_reader *r, const uint8_t *bytes, int64_t left, struct cl_shown *shown)
{
	const struct ti_batch *b = ti_find(r->log, kp_batch_epoch(bytes), r->position);
	bool exact = is_exact(r);

	if (b == NULL || !b->committed || (exact && !ti_on_path(b))) {
		ti_fail(r->log, "node %d serves a batch (offset %" PRId64 ", epoch %d) that is not in the committed log at %" PRId64,
		    r->node, kp_batch_base(bytes), kp_batch_epoch(bytes), r->position);
		return false;
	}
	bool equal = memcmp(bytes, b->bytes, (size_t)rk_min(left, kp_batch_bytes(b->bytes))) == 0;
	if (!equal && (!b->damaged || r->final))
		ti_fail(r->log, "node %d serves wrong bytes for offset %" PRId64, r->node, r->position);
	if (!equal || left < kp_batch_bytes(bytes))
		return false;
	bool visible = cl_shown_visible(shown, bytes);
	if (r->committed && exact && (kp_batch_attr(bytes) & KP_ATTR_CONTROL) == 0)
		check_visibility(r, b, visible);
	ti.covered[TI_REMOTE_READ] += is_remote(r, r->position);
	ti.covered[TI_VERIFIED] += r->final;
	ti.cl->reads++;
	r->position = b->end;
	return true;
}

static void
on_fetched(struct cl_ask *a, const void *res)
{
	struct ti_reader *r = a->arg;
	const struct kp_fetch_res *all = res;
	const response *p = all != NULL && all->responses.len == 1 ? all->responses.at[0].partitions.at : NULL;
	struct cl_shown shown;

	r->err = p == NULL ? RK_REQUEST_TIMED_OUT : rk_err_of_wire(p->error_code);
	cl_shown_begin(&shown, p);
	for (int64_t at = 0; r->err == RK_OK && at + KP_BATCH_HEAD <= p->records.len
	    && check_batch(r, p->records.at + at, p->records.len - at, &shown);)
		at += kp_batch_bytes(p->records.at + at);
	if (r->err == RK_OFFSET_OUT_OF_RANGE && asked_leader(r) && r->position >= ti_required_start(r->log)
	    && r->position < r->end)
		ti_fail(r->log, "leader %d calls offset %" PRId64 " out of range", r->node, r->position);
	if (r->err == RK_UNKNOWN_SERVER_ERROR)
		ti_fail(r->log, "node %d fails a fetch of offset %" PRId64 " with a fatal error", r->node, r->position);
	const struct ti_batch *refused = r->err == RK_KAFKA_STORAGE_ERROR ? ti_committed_at(r->log, r->position) : NULL;
	if (refused != NULL && refused->copied_damaged)
		r->position = refused->end; /* the operator moves the consumer past it */
	ti.covered[TI_STORAGE_ERROR] += r->err == RK_KAFKA_STORAGE_ERROR;
	cl_after(ti.cl, 1 + ti_below(r->final && r->err == RK_OK ? MS : 400 * MS), act, r);
}

static void
fetch(struct ti_reader *r)
{
	struct kp_fetch_req q;
	struct kp_fetch_req_topics_partitions p = { .partition = r->log->part->index, .current_leader_epoch = r->epoch,
		.fetch_offset = r->position, .last_fetched_epoch = -1, .log_start_offset = -1,
		.partition_max_bytes = r->final ? FETCH_BYTES : 1 + (int32_t)ti_below(FETCH_BYTES), .high_watermark = INT64_MAX };
	struct kp_fetch_req_topics topic = { .topic = rk_str_of(r->log->part->topic->name), .partitions = { &p, 1 } };

	kp_defaults(&kp_fetch_req_d, &q);
	q.isolation_level = r->committed;
	q.min_bytes = 1;
	q.max_wait_ms = (int32_t)ti_below(300);
	q.topics.at = &topic;
	q.topics.len = 1;
	cl_ask(&r->client, r->node - 1, KP_FETCH, 12, &q, 2 * SECOND, on_fetched, r);
}

/* --- ListOffsets */

static void
check_lookup(const struct ti_reader *r, const struct kp_list_offsets_res_topics_partitions *p)
{
	struct ti_log *l = r->log;
	int64_t start = ti_required_start(l), wanted = r->timestamp == MAX_TIMESTAMP ? p->timestamp : r->timestamp;

	for (uint32_t i = 0; i < l->count && l->path[i]->end <= r->end; i++) {
		const struct ti_batch *b = l->path[i];
		int64_t ms = kp_batch_max_ms(b->bytes);
		bool better = p->offset < 0 || b->base < p->offset ? ms >= wanted : r->timestamp == MAX_TIMESTAMP && ms > wanted;
		int64_t end = i + 1 < l->count ? l->path[i + 1]->base : b->end; /* an election may have dropped its tail */
		bool wrong = b->base <= p->offset && p->offset < end && (ms != p->timestamp || ms < wanted);
		if (wrong || (better && b->base >= start))
			ti_fail(l, "leader %d finds timestamp %" PRId64 " at offset %" PRId64 " (%" PRId64 "), but offset %" PRId64
			    " has %" PRId64, r->node, r->timestamp, p->offset, p->timestamp, b->base, ms);
	}
	ti.covered[TI_REMOTE_LOOKUP] += is_remote(r, p->offset);
}

static void
on_listed(struct cl_ask *a, const void *res)
{
	struct ti_reader *r = a->arg;
	const struct kp_list_offsets_res *all = res;

	for (int32_t i = 0; all != NULL && i < all->topics.at[0].partitions.len; i++) {
		const struct kp_list_offsets_res_topics_partitions *p = &all->topics.at[0].partitions.at[i];
		if (p->partition_index == r->log->part->index && p->error_code == 0 && asked_leader(r))
			check_lookup(r, p);
	}
	cl_after(ti.cl, 1 + ti_below(200 * MS), act, r);
}

static void
look_up(struct ti_reader *r)
{
	int64_t ms = kp_batch_max_ms(r->log->path[ti_below(r->log->count)]->bytes);

	r->timestamp = ti_percent(25) ? MAX_TIMESTAMP : ms + ti_below(2);
	struct kp_list_offsets_req_topics_partitions p[] = { { r->log->part->index, r->epoch, .timestamp = r->timestamp },
		{ r->log->part->index ^ 1, -1, .timestamp = r->timestamp } }; /* it only competes with the first */
	struct kp_list_offsets_req_topics topic = { .name = rk_str_of(r->log->part->topic->name),
		.partitions = { p, ti.cl->plan.parts > 1 ? 2 : 1 } };
	struct kp_list_offsets_req q = { .replica_id = -1, .topics = { &topic, 1 }, .timeout_ms = 1500 };
	cl_ask(&r->client, r->node - 1, KP_LIST_OFFSETS, 10, &q, 2 * SECOND, on_listed, r);
}

/* --- what to read next */

static void
choose_randomly(struct ti_reader *r)
{
	if (r->log != NULL && r->node > 0 && r->err == RK_OK && r->position < ti_end(r->log) && ti_percent(50))
		return;
	r->log = ti_some_log();
	r->node = ti_percent(60) ? r->log->leader : cl_some_broker(ti.cl) + 1;
	r->committed = ti_percent(60);
	int64_t start = ti_percent(10) ? 0 : rk_min(r->log->highest_start, ti_end(r->log));
	r->position = start + ti_below(ti_end(r->log) - start);
}

/* An unclean election can choose an empty log that DeleteRecords has made start inside a batch. The model keeps that
 * batch whole until another one follows. */
static bool
ends_inside_last_batch(const struct ti_log *l)
{
	struct core_partition *p = ti_replica(l, l->leader);

	return l->branch_epoch > 0 && l->count > 0 && p != NULL && core_start(p) == core_end(p) && core_end(p) <= l->deleted
	    && core_end(p) > l->path[l->count - 1]->base && core_end(p) < ti_end(l);
}

/* False: the final pass is complete. */
static bool
continue_final_pass(struct ti_reader *r)
{
	struct kp_partition_record record;

	if (!r->final)
		r->position = 0;
	r->final = true;
	ti_each_log(l)
		for (; cl_partition_record(ti.cl, l->part, &record) && l->verified < (uint32_t)record.replicas.len; l->verified++) {
			struct core_partition *p = ti_replica(l, record.replicas.at[l->verified]);
			r->log = l;
			r->node = record.replicas.at[l->verified];
			r->position = rk_max(r->position, p == NULL ? 0 : rk_min(core_start(p), ti_required_start(l)));
			r->committed = true;
			if (r->position < ti_end(l) && !ends_inside_last_batch(l))
				return true;
			r->position = 0;
		}
	r->log = NULL;
	return false;
}

static void
act(void *arg, bool lost)
{
	struct ti_reader *r = arg;

	if (lost || (ti.verifying && (r != ti.reader || !continue_final_pass(r))))
		return;
	if (!r->final)
		choose_randomly(r);
	r->epoch = r->log->epoch;
	r->end = ti_end(r->log);
	r->last_epoch = ti_last_epoch(r->log, r->node);
	if (r->node < 1 || r->end == 0)
		cl_after(ti.cl, 200 * MS, act, r);
	else if (!r->final && asked_leader(r) && ti_percent(25))
		look_up(r);
	else
		fetch(r);
}

void
ti_readers_start(void)
{
	for (uint32_t i = 0; i < TI_READERS; i++) {
		cl_client_init(ti.cl, &ti.reader[i].client, CL_CLIENT_PLACE + 4 + i);
		cl_after(ti.cl, SECOND, act, &ti.reader[i]);
	}
}

bool
ti_replicas_verified(void)
{
	const struct ti_reader *r = ti.reader;

	if (r->log != NULL)
		return ti_waiting("%s: node %d does not serve offset %" PRId64 " (%s)", r->log->name, r->node, r->position,
		    rk_err_name(r->err));
	ti_each_log(l)
		if (l->verified == 0)
			return ti_waiting("%s was not read", l->name);
	return true;
}
