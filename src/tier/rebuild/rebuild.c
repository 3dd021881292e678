/* rebuild.c - starts a log at the end of a remote segment, with that segment's leader epochs and producer state.
 *
 * A follower does so when its leader has the next records only in remote storage. It takes the earliest segment that
 * reaches the leader's local log and whose last epoch the leader confirms. With KIP-1023 it goes on to later segments.
 * Records below the leader's local start were proved before their deletion. The follower proves all others that it
 * skips, because as a leader it could not copy them again. If there is no such segment, the leader's history may leave
 * one in its middle. The follower then starts exactly at the leader's local start (replay.c).
 *
 * For a leader, history/stored.c chooses the segment. */
#include "base/logging/rare.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/tier/inside.h"

enum { EARLIEST = -2, EARLIEST_LOCAL = -4, EARLIEST_PENDING_UPLOAD = -6, WHY_MAX = 200 };

struct tier_rebuild {
	struct tier_replica *replica;
	enum tier_slot slot;               /* SLOTS: it only asks for the leader's offsets */
	bool inside;                       /* the log will end at local_start, inside the segment */
	struct tier_replay *replay;
	int64_t log_start, local_start;    /* the leader's */
	int64_t target;                    /* a follower skips no further segment once it has reached this offset */
	struct st_remote_segment *segment; /* being examined or installed */
	struct st_remote_segment *skipped; /* the last one that the follower may skip; or NULL */
	enum rk_object_cause cause;        /* of the last segment that was unusable */
	char why[ST_REMOTE_KEY + WHY_MAX];
	struct st_manifest *manifest;
	struct st_epochs epochs;
	struct st_remote_op *op;
	struct tier_call call;
	struct kp_list_offsets_req list;
	struct kp_list_offsets_req_topics list_topic;
	struct kp_list_offsets_req_topics_partitions list_partition;
	struct kp_offset_for_leader_epoch_req check;
	struct kp_offset_for_leader_epoch_req_topics check_topic;
	struct kp_offset_for_leader_epoch_req_topics_partitions check_partition;
};

/* A follower tries again after its next fetch. */
void
tier_rebuild_cancel(struct tier_replica *r)
{
	struct tier_rebuild *b = r->rebuild;

	r->offset_moved = false;
	if (b == NULL)
		return;
	r->tier->transport->cancel(r->tier->transport, &b->call);
	st_remote_cancel(&b->op);
	st_epochs_free(&b->epochs);
	rk_mem_put(b->manifest);
	rk_mem_put(b->segment);
	rk_mem_put(b->skipped);
	tier_replay_cancel(&b->replay);
	if (b->slot != SLOTS)
		tier_slot_release(r->tier, b->slot);
	rk_mem_put(b);
	r->rebuild = NULL;
}

/* A follower's proofs may download whole segments, and an offline leader must not wait for those. */
static struct tier_rebuild *
begin(struct tier_replica *r)
{
	enum tier_slot slot = r->at->leads ? SLOT_REBUILD : SLOT_CHECK;

	if (r->rebuild != NULL || !tier_slot_take(r, slot))
		return NULL;
	r->rebuild = rk_new(struct tier_rebuild);
	r->rebuild->replica = r;
	r->rebuild->slot = slot;
	return r->rebuild;
}

static int64_t
new_end(const struct tier_rebuild *b)
{
	return b->inside ? b->local_start : b->segment->end;
}

static void
fail(struct tier_rebuild *b, enum rk_object_cause cause, const char *why)
{
	struct tier_replica *r = b->replica;

	tier_count(r->tier, r, TIER_REBUILD, false, 0);
	r->resume.unusable = r->at->leads && (cause == RK_OBJECT_CORRUPT || cause == RK_OBJECT_MISSING);
	tier_report(r->tier, r, cause, "failed to start this replica from remote storage (%s). Retrying.%s", why,
	    !r->resume.unusable ? "" : " The partition is offline. Put the segment back, or continue without it with rookery "
	    "tiered-storage --restore --partition.");
	tier_rebuild_cancel(r);
}

static void check_next_segment(struct tier_rebuild *);

/* The leader may have replaced a damaged or missing segment by others, which a follower can use. */
static void
reject_segment(struct tier_rebuild *b, enum rk_object_cause cause, const char *why)
{
	if (cause == RK_OBJECT_CORRUPT || cause == RK_OBJECT_MISSING)
		(void)tier_suspect(b->replica, b->segment->id);
	if (b->replica->at->leads || (cause != RK_OBJECT_CORRUPT && cause != RK_OBJECT_MISSING)) {
		fail(b, cause, why);
		return;
	}
	tier_replay_cancel(&b->replay);
	b->cause = cause;
	snprintf(b->why, sizeof b->why, "%s", why);
	st_epochs_free(&b->epochs);
	rk_mem_put(b->manifest);
	b->manifest = NULL;
	check_next_segment(b);
}

/* --- Installing the segment's state */

static bool
downloaded(struct tier_rebuild *b, const struct st_remote_result *result)
{
	b->op = NULL;
	if (result->cause != RK_OBJECT_OK)
		reject_segment(b, result->cause, result->why);
	return result->cause == RK_OBJECT_OK;
}

static void
on_producers(void *arg, struct st_remote_result *result)
{
	struct tier_rebuild *b = arg;
	struct tier_replica *r = b->replica;
	const struct st_catalog_entry *e = st_catalog_entry(&r->tier->catalog, b->segment->id);

	if (!downloaded(b, result))
		return;
	if (tier_running(r->tier) && tier_synced(r) && e != NULL && e->segment.state == ST_COPY_FINISHED
	    && (r->at->leads ? !core_read_only(r->at) : core_end(r->at) < b->local_start || tier_rewind_replaces(r))) {
		enum rk_err err = r->at->leads
		    ? tier_resume_install(r, b->log_start, new_end(b), &b->epochs, result->bytes)
		    : core_rebuild(r->at, b->log_start, new_end(b), &b->epochs, result->bytes);
		if (err != RK_OK) {
			fail(b, err == RK_CORRUPT_MESSAGE ? RK_OBJECT_CORRUPT : RK_OBJECT_LOCAL,
			    err == RK_CORRUPT_MESSAGE ? "a segment's producer snapshot is damaged" : rk_err_name(err));
			return;
		}
		RK_RARE("tier: a replica is rebuilt from the store");
		tier_count(r->tier, r, TIER_REBUILD, true, 0);
		core_log_rebuilt(r->at);
	}
	tier_rebuild_cancel(r);
	tier_schedule(r);
}

static void
on_replayed(void *arg, struct st_remote_result *result)
{
	struct tier_rebuild *b = arg;

	if (result->cause == RK_OBJECT_CORRUPT) /* a replay may download the whole segment */
		b->replica->rebuild_after = b->replica->tier->probes + 1;
	on_producers(b, result);
}

/* Kafka's objects have no checksums, so the epochs are compared with those in the metadata. */
static void
on_epochs(void *arg, struct st_remote_result *result)
{
	struct tier_rebuild *b = arg;
	const struct st_remote_segment *s = b->segment;

	if (!downloaded(b, result))
		return;
	if (st_epochs_read(&b->epochs, result->bytes) != RK_OK
	    || rk_max(st_epochs_at(&b->epochs, s->end - 1), 0) != st_epochs_last(&s->epochs))
		reject_segment(b, RK_OBJECT_CORRUPT, "a segment's leader epochs are damaged");
	else if (!b->inside)
		b->op = st_remote_read_index(b->replica->tier->remote, s, b->manifest, ST_INDEX_PRODUCERS, on_producers, b);
	else if ((b->replay = tier_replay(b->replica, &b->epochs, b->log_start, b->local_start, on_replayed, b)) == NULL)
		reject_segment(b, RK_OBJECT_MISSING, "no remote segment has the preceding records");
}

static void
on_manifest(void *arg, struct st_remote_result *result)
{
	struct tier_rebuild *b = arg;

	if (!downloaded(b, result))
		return;
	b->manifest = result->manifest;
	result->manifest = NULL;
	b->op = st_remote_read_index(b->replica->tier->remote, b->segment, b->manifest, ST_INDEX_EPOCHS, on_epochs, b);
}

/* --- A follower */

static void
ask_leader(struct tier_rebuild *b, int16_t key, int16_t version, const void *request,
    void (*done)(struct tier_call *, enum rk_err, const void *))
{
	struct tier_transport *transport = b->replica->tier->transport;

	b->call = (struct tier_call){ b->replica->at->leader, TIER_LANE_OFFSETS, key, version, version, request, done, NULL };
	if (b->call.broker < 0 || !transport->start(transport, &b->call))
		tier_rebuild_cancel(b->replica);
}

/* Retriable errors are normal during a change of leader. True: the rebuild has ended. */
static bool
refused(struct tier_rebuild *b, const char *request, int16_t code)
{
	enum rk_err err = rk_err_of_wire(code);
	char why[WHY_MAX];

	if (err == RK_OK || rk_err_retriable(err))
		return false;
	snprintf(why, sizeof why, "broker %d refused %s with %s%s", b->call.broker, request, rk_err_name(err),
	    err == RK_TOPIC_AUTHORIZATION_FAILED ? "; grant the brokers' principal Describe on the topic" : "");
	fail(b, RK_OBJECT_OK, why);
	return true;
}

static bool
precedes(const struct st_remote_segment *a, const struct st_remote_segment *b)
{
	int32_t epoch = st_epochs_last(&a->epochs), other = st_epochs_last(&b->epochs);

	return a->end != b->end ? a->end < b->end : epoch != other ? epoch > other : a->event_ms > b->event_ms;
}

static void
install_skipped(struct tier_rebuild *b)
{
	rk_mem_put(b->segment);
	b->segment = b->skipped;
	b->skipped = NULL;
	b->op = st_remote_read_manifest(b->replica->tier->remote, b->segment, on_manifest, b);
}

static void
skip_segment(struct tier_rebuild *b)
{
	rk_assert(b->segment->start <= (b->skipped != NULL ? b->skipped->end : b->local_start));
	rk_mem_put(b->skipped);
	b->skipped = st_remote_segment_copy(b->segment);
	if (b->skipped->end < b->target)
		check_next_segment(b);
	else
		install_skipped(b);
}

static void
on_proved(void *arg, struct st_remote_result *result)
{
	struct tier_rebuild *b = arg;
	struct tier_replica *r = b->replica;

	b->op = NULL;
	if (result->cause == RK_OBJECT_OK) {
		skip_segment(b);
	} else if (b->skipped != NULL) {
		tier_report(r->tier, r, result->cause, "fetching the records from offset %" PRId64 " on from the leader, because "
		    "their remote copy cannot be read (%s).", b->skipped->end, result->why);
		install_skipped(b);
	} else {
		if (result->cause == RK_OBJECT_CORRUPT) /* a proof may download the whole segment */
			r->rebuild_after = r->tier->probes + 1;
		reject_segment(b, result->cause, result->why);
	}
}

static void
on_checked(struct tier_call *call, enum rk_err err, const void *response)
{
	struct tier_rebuild *b = rk_of(call, struct tier_rebuild, call);
	const struct kp_offset_for_leader_epoch_res *res = response;
	const struct kp_offset_for_leader_epoch_res_topics_partitions *o =
	    err == RK_OK && res->topics.len == 1 && res->topics.at[0].partitions.len == 1
	    ? res->topics.at[0].partitions.at : NULL;

	if (o != NULL && refused(b, "OffsetForLeaderEpoch", o->error_code))
		return;
	if (o == NULL || o->error_code != 0) {
		RK_RARE("tier: the leader does not confirm a segment's epoch");
		tier_rebuild_cancel(b->replica);
	} else if (o->leader_epoch != b->check_partition.leader_epoch || o->end_offset < new_end(b)) {
		check_next_segment(b);
	} else if (b->inside) {
		b->op = st_remote_read_manifest(b->replica->tier->remote, b->segment, on_manifest, b);
	} else if (b->segment->end > b->local_start) {
		b->op = st_remote_prove(b->replica->tier->remote, b->segment, on_proved, b);
	} else {
		skip_segment(b);
	}
}

static const struct st_remote_segment *
next_segment(const struct tier_rebuild *b)
{
	const struct st_history *h = tier_history(b->replica);
	const struct st_remote_segment *best = NULL;
	int64_t from = b->skipped != NULL ? b->skipped->end : b->local_start;
	int64_t max_start = from - b->inside, min_end = from + (b->skipped != NULL || b->inside);

	for (const struct rk_list *m = h == NULL ? NULL : h->entries.next; h != NULL && m != &h->entries; m = m->next) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && s->start <= max_start && s->end >= min_end
		    && (b->segment == NULL || precedes(b->segment, s)) && (best == NULL || precedes(s, best)))
			best = s;
	}
	return best;
}

static void
check_next_segment(struct tier_rebuild *b)
{
	const struct core_partition *p = b->replica->at;
	const struct st_remote_segment *best = next_segment(b);

	if (best == NULL && b->skipped == NULL && !b->inside) {
		rk_mem_put(b->segment);
		b->segment = NULL;
		b->inside = true;
		best = next_segment(b);
	}
	if (best == NULL) {
		if (b->skipped != NULL)
			install_skipped(b);
		else
			fail(b, b->cause, b->cause != RK_OBJECT_OK ? b->why : "no remote segment reaches the leader's local log yet");
		return;
	}
	rk_mem_put(b->segment);
	b->segment = st_remote_segment_copy(best);
	b->check_partition = (struct kp_offset_for_leader_epoch_req_topics_partitions){ .partition = p->index,
		.current_leader_epoch = p->leader_epoch, .leader_epoch = st_epochs_at(&best->epochs, new_end(b) - 1) };
	b->check_topic = (struct kp_offset_for_leader_epoch_req_topics){ .topic = p->topic->name,
		.partitions = { &b->check_partition, 1 } };
	b->check = (struct kp_offset_for_leader_epoch_req){ .replica_id = b->list.replica_id,
	    .topics = { &b->check_topic, 1 } };
	ask_leader(b, KP_OFFSET_FOR_LEADER_EPOCH, 4, &b->check, on_checked);
}

static void list_offset(struct tier_rebuild *, int64_t timestamp);

static void
on_offsets(struct tier_rebuild *b)
{
	struct tier_replica *r = b->replica;
	bool needed = tier_rewind_replaces(r) ? tier_rewind_on_offsets(r, b->log_start, b->local_start)
	    : b->slot != SLOTS && b->log_start < b->local_start;

	if (needed && b->slot != SLOTS) {
		check_next_segment(b);
		return;
	}
	tier_rebuild_cancel(r);
	r->offset_moved = needed;
	tier_schedule(r);
}

static void
on_listed(struct tier_call *call, enum rk_err err, const void *response)
{
	struct tier_rebuild *b = rk_of(call, struct tier_rebuild, call);
	const struct kp_list_offsets_res *res = response;
	const struct kp_list_offsets_res_topics_partitions *o =
	    err == RK_OK && res->topics.len == 1 && res->topics.at[0].partitions.len == 1
	    ? res->topics.at[0].partitions.at : NULL;
	int64_t offset = o != NULL && o->error_code == 0 ? o->offset : -1, asked = b->list_partition.timestamp;

	if (o != NULL && b->slot == SLOTS && o->error_code == rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED)) {
		b->local_start = 0; /* a Kafka leader requires Describe for ListOffsets, but not for Fetch */
		on_offsets(b);
		return;
	}
	if (o != NULL && asked != EARLIEST_PENDING_UPLOAD && refused(b, "ListOffsets", o->error_code))
		return;
	if (asked == EARLIEST_PENDING_UPLOAD) {
		if (offset < 0)
			RK_RARE("tier: a rebuild falls back to the leader's local start");
		b->target = offset;
		list_offset(b, EARLIEST_LOCAL);
	} else if (offset >= 0 && asked == EARLIEST_LOCAL) {
		b->local_start = offset;
		list_offset(b, EARLIEST);
	} else if (offset < 0) {
		RK_RARE("tier: a rebuild gets no usable offsets from the leader");
		tier_rebuild_cancel(b->replica);
	} else {
		b->log_start = offset;
		on_offsets(b);
	}
}

static void
list_offset(struct tier_rebuild *b, int64_t timestamp)
{
	const struct core_partition *p = b->replica->at;

	b->list_partition = (struct kp_list_offsets_req_topics_partitions){ .partition_index = p->index,
		.current_leader_epoch = p->leader_epoch, .timestamp = timestamp };
	b->list_topic = (struct kp_list_offsets_req_topics){ .name = p->topic->name, .partitions = { &b->list_partition, 1 } };
	b->list = (struct kp_list_offsets_req){ .replica_id = b->replica->tier->conf->node_id,
	    .topics = { &b->list_topic, 1 } };
	ask_leader(b, KP_LIST_OFFSETS, timestamp == EARLIEST_PENDING_UPLOAD ? 11 : 8, &b->list, on_listed);
}

void
tier_rebuild(struct tier_replica *r)
{
	bool skips_tiered = r->tier->conf->follower_fetch_last_tiered_offset_enable && core_start(r->at) == core_end(r->at);

	rk_assert(!r->at->leads);
	if (r->tier->probes >= r->rebuild_after && tier_sync(r) && begin(r) != NULL)
		list_offset(r->rebuild, skips_tiered ? EARLIEST_PENDING_UPLOAD : EARLIEST_LOCAL); /* KIP-1023 */
}

void
tier_rebuild_ask(struct tier_replica *r)
{
	if (r->offset_moved) {
		tier_schedule(r);
	} else if (r->rebuild == NULL && tier_running(r->tier)) {
		r->rebuild = rk_new(struct tier_rebuild);
		r->rebuild->replica = r;
		r->rebuild->slot = SLOTS;
		list_offset(r->rebuild, EARLIEST_LOCAL);
	}
}

/* --- A leader */

void
tier_rebuild_leader(struct tier_replica *r, const struct st_remote_segment *s, int64_t log_start, int64_t end)
{
	struct tier_rebuild *b = begin(r);

	rk_assert(r->at->leads && log_start < end && s->start < end && end <= s->end);
	if (b == NULL)
		return;
	b->log_start = log_start;
	b->local_start = end;
	b->inside = end < s->end;
	b->segment = st_remote_segment_copy(s);
	b->op = st_remote_read_manifest(r->tier->remote, s, on_manifest, b);
}
