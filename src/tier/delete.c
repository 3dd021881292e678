/* delete.c - deletes remote segments: records the start, deletes the objects, and records the finish.
 *
 * Objects are deleted only while the catalog says DELETE_SEGMENT_STARTED. Everything is derived from the catalog, so
 * any broker can finish a deletion that another has begun. doc/internals/tiering.md lists the evidence for each
 * reason. */
#include "base/limits/limit.h"
#include "base/logging/logger.h"
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "src/tier/owner.h"
#include "storage/remote/descriptor.h"

enum { GRACE_INTERVALS = 10, DISCARD_ATTEMPTS = 10, LATE_PUT_INTERVALS = 20, LATE_PUT_MIN_MS = 10000 };

enum reason { KEEP, RESUMED, BELOW_START, ABANDONED, SUPERSEDED, TOPIC_DELETED, DISABLED, REASONS };
static const char *const reason_text[REASONS] = {
	[RESUMED] = "their deletion was recorded earlier",
	[BELOW_START] = "they are below the log start offset",
	[ABANDONED] = "their upload was abandoned",
	[SUPERSEDED] = "their upload is unfinished, and other segments have the same records",
	[TOPIC_DELETED] = "the topic was deleted, and rookery.remote.topic.delete.delay.ms has passed",
	[DISABLED] = "tiered storage was disabled with remote.log.delete.on.disable=true",
};

struct choice {
	const struct st_remote_segment *segment[RK_DEFAULT_TIER_REMOTE_DELETIONS];
	enum reason reason[RK_DEFAULT_TIER_REMOTE_DELETIONS];
	uint32_t count;
};

struct deletion {
	struct rk_list link;
	struct tier *tier;
	struct st_remote_partition partition; /* without the name */
	bool failed;
	struct tier_write *writing;
	struct st_remote_op *op; /* reads the ownership, or deletes leftovers or the descriptor */
	struct st_list_cursor cursor; /* of the leftovers */
	bool all_listed;
	struct st_listed_segment leftover[ST_PURGED_MAX];
	uint32_t leftovers;
	int64_t deleted_ms; /* of the topic's mark, whose delay has passed */
	struct st_ownership ownership;
	struct st_discard discard; /* zero until it is being stored */
	enum reason reason; /* for the descriptor; KEEP: only segments are deleted */
	uint32_t object;    /* the index in name_of of the one that op deletes */
	uint32_t count, pending;
	struct target {
		struct deletion *deletion;
		struct st_remote_segment *segment;
		struct st_remote_op *op;
		enum reason reason;
		bool deleted;
	} target[RK_DEFAULT_TIER_REMOTE_DELETIONS];
};

static void sweep_history(struct tier *, struct st_history *);

static void
free_deletion(struct deletion *d)
{
	for (uint32_t i = 0; i < d->count; i++) {
		st_remote_cancel(&d->target[i].op);
		rk_mem_put(d->target[i].segment);
	}
	st_remote_cancel(&d->op);
	tier_write_cancel(&d->writing);
	tier_slot_release(d->tier, SLOT_DELETE);
	rk_list_del(&d->link);
	rk_mem_put(d);
}

void
tier_deletions_free(struct tier *t)
{
	rk_list_each_safe(&t->deletions, m, next)
		free_deletion(rk_of(m, struct deletion, link));
}

/* After a failure, the next task interval tries again. */
static void
finish(void *arg, bool ok)
{
	struct deletion *d = arg;
	struct tier *t = d->tier;
	struct st_history *h = st_catalog_history(&t->catalog, d->partition.topic_id, d->partition.index);
	bool more = ok && !d->failed && h != NULL && tier_running(t);

	if (more && d->reason != KEEP)
		h->swept = true;
	free_deletion(d);
	if (more) {
		tier_schedule(tier_replica_of(t, &h->partition));
		sweep_history(t, h);
	}
}

static void
record_finish(struct deletion *d)
{
	const struct st_remote_segment *deleted[RK_DEFAULT_TIER_REMOTE_DELETIONS];
	uint32_t count = 0;

	for (uint32_t i = 0; i < d->count; i++)
		if (d->target[i].deleted)
			deleted[count++] = d->target[i].segment;
	d->failed = count < d->count;
	if (count == 0)
		finish(d, false);
	else
		tier_write(d->tier, &d->writing, deleted, count, ST_DELETE_FINISHED, tier_replica_of(d->tier, &d->partition) == NULL,
		    finish, d);
}

static bool
succeeded(struct deletion *d, const struct st_remote_result *result)
{
	if (result->cause != RK_OBJECT_OK) {
		RK_RARE("tier: a deletion from the store fails");
		tier_report(d->tier, NULL, result->cause, "Failed to delete from remote storage (%s). Retrying.", result->why);
	}
	return result->cause == RK_OBJECT_OK;
}

static void
on_deleted(void *arg, struct st_remote_result *result)
{
	struct target *x = arg;
	struct deletion *d = x->deletion;

	x->op = NULL;
	x->deleted = succeeded(d, result);
	tier_count(d->tier, tier_replica_of(d->tier, &d->partition), TIER_DELETE, x->deleted, x->segment->bytes);
	if (--d->pending == 0)
		record_finish(d);
}

static void
log_deletion(const struct deletion *d, enum reason reason)
{
	const struct st_remote_partition *p = &d->target[0].segment->partition;
	int64_t start = INT64_MAX, end = 0, bytes = 0, count = 0;

	for (const struct target *x = d->target; x < d->target + d->count; x++)
		if (x->op != NULL && x->reason == reason) {
			start = rk_min(start, x->segment->start);
			end = rk_max(end, x->segment->end);
			bytes += x->segment->bytes;
			count++;
		}
	if (count > 0)
		rk_log(RK_LOGGER_STORAGE, RK_INFO, RK_FIELDS(rk_field_text("event", "remote_segments_deleted"),
		    rk_field_str("topic", p->topic), rk_field_int("partition", p->index), rk_field_int("segments", count),
		    rk_field_int("bytes", bytes), rk_field_text("reason", reason_text[reason])),
		    "%s-%d: deleting remote segments (%" PRId64 ", with %" PRId64 " bytes, offsets %" PRId64 " to %" PRId64 "): %s.",
		    p->topic.at, p->index, count, bytes, start, end - 1, reason_text[reason]);
}

static void
delete_objects(struct deletion *d)
{
	for (uint32_t i = 0; i < d->count; i++) {
		const struct st_catalog_entry *e = st_catalog_entry(&d->tier->catalog, d->target[i].segment->id);
		if (e == NULL || e->segment.state != ST_DELETE_STARTED)
			continue;
		struct st_remote_segment s = e->segment;
		s.state = d->target[i].segment->state; /* a copy that had finished has left no multipart upload */
		d->target[i].op = st_remote_delete(d->tier->remote, &s, on_deleted, &d->target[i]);
		d->pending++;
	}
	for (enum reason reason = RESUMED; reason < REASONS; reason++)
		log_deletion(d, reason);
	if (d->pending == 0)
		finish(d, false);
}

/* A partition's own objects, in the order of their deletion. */
enum { DISCARD, RESTORE_POINT, DESCRIPTOR };
static void (*const name_of[])(const struct st_remote_partition *, char[ST_REMOTE_KEY]) = {
	[DISCARD] = st_remote_discard_name,
	[RESTORE_POINT] = st_remote_restore_point_name,
	[DESCRIPTOR] = st_remote_descriptor_name,
};

static void delete_named(struct deletion *, uint32_t object);

static void
on_named_deleted(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;

	d->op = NULL;
	if (d->object == DESCRIPTOR)
		finish(d, succeeded(d, result));
	else if (succeeded(d, result) && tier_running(d->tier) && tier_replica_of(d->tier, &d->partition) == NULL)
		delete_named(d, d->object + 1);
	else
		finish(d, false);
}

static void
delete_named(struct deletion *d, uint32_t object)
{
	char name[ST_REMOTE_KEY];

	d->object = object;
	name_of[object](&d->partition, name);
	d->op = st_remote_put(d->tier->remote, name, RK_STR_NULL, on_named_deleted, d);
}

static void
delete_descriptor(struct deletion *d)
{
	const struct st_history *h = st_catalog_history(&d->tier->catalog, d->partition.topic_id, d->partition.index);
	char name[ST_REMOTE_KEY];

	if (h == NULL || h->count > 0 || tier_replica_of(d->tier, &d->partition) != NULL) {
		finish(d, false);
		return;
	}
	st_remote_descriptor_name(&d->partition, name);
	rk_say(RK_INFO, "%s-%d: deleting %s from remote storage, and any restore point: %s.", h->partition.topic.at,
	    h->partition.index, name, reason_text[d->reason]);
	delete_named(d, d->reason == TOPIC_DELETED ? DISCARD : RESTORE_POINT);
}

static void confirm_ownership(void *, bool recorded);

static void
on_purged(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;
	char id[RK_UUID_TEXT];

	d->op = NULL;
	if (!succeeded(d, result) || !tier_running(d->tier)) {
		finish(d, false);
		return;
	}
	RK_RARE("tier: an unrecorded object of a deleted topic is deleted");
	rk_say(RK_INFO, "Deleted %u unrecorded objects of partition %d of the topic with the ID %s from remote storage: %s.",
	    d->leftovers, d->partition.index, rk_uuid_text(d->partition.topic_id, id), reason_text[d->reason]);
	d->leftovers = 0;
	confirm_ownership(d, true);
}

/* The listing may have taken long, and may show the objects of a restored topic or of a new owner. */
static void
on_listed(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;

	d->op = NULL;
	if (!succeeded(d, result) || !tier_running(d->tier)) {
		finish(d, false);
		return;
	}
	d->leftovers = result->listed_count;
	memcpy(d->leftover, result->listed, d->leftovers * sizeof *d->leftover);
	d->all_listed = result->next == NULL;
	if (!d->all_listed)
		d->cursor = *result->next;
	confirm_ownership(d, true);
}

/* A PUT that arrives after its DELETE leaves an object that no record names. So does lost metadata. */
static void
delete_leftovers(struct deletion *d)
{
	struct tier *t = d->tier;
	const struct st_history *h = st_catalog_history(&t->catalog, d->partition.topic_id, d->partition.index);

	if (h == NULL || h->count > 0 || h->deleted_ms != d->deleted_ms
	    || core_topic_of(t->core, d->partition.topic_id) != NULL)
		finish(d, false);
	else if (d->leftovers > 0)
		d->op = st_remote_purge(t->remote, &h->partition, d->leftover, d->leftovers, on_purged, d);
	else if (!d->all_listed)
		d->op = st_remote_list_objects(t->remote, &h->partition, &d->cursor, on_listed, d);
	else
		delete_descriptor(d);
}

static void
on_marked(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;

	d->op = NULL;
	if (result->cause != RK_OBJECT_OK)
		tier_report(d->tier, NULL, result->cause, "Failed to note a topic's deletion in remote storage (%s). Retrying.",
		    result->why);
	finish(d, false); /* the next sweep reads it back */
}

/* A restore into a new cluster has only the store to tell a deleted topic by. A leader's next descriptor lacks the
 * mark, so bringing the topic back withdraws it. */
static void
mark_descriptor(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;
	struct tier *t = d->tier;
	struct st_history *h = st_catalog_history(&t->catalog, d->partition.topic_id, d->partition.index);
	char name[ST_REMOTE_KEY];
	struct rk_arena a;

	d->op = NULL;
	if (result->cause != RK_OBJECT_OK && result->cause != RK_OBJECT_MISSING) {
		on_marked(d, result);
		return;
	}
	if (!tier_running(t) || !t->writable || h == NULL || h->deleted_ms == 0
	    || core_topic_of(t->core, d->partition.topic_id) != NULL) {
		finish(d, false);
		return;
	}
	rk_arena_init(&a, TIER_ARENA_MAX);
	struct rk_str text = result->cause == RK_OBJECT_OK ? st_descriptor_mark_deleted(result->bytes, &a) : RK_STR_NULL;
	h->marked = text.len <= 0;
	st_remote_descriptor_name(&d->partition, name);
	if (h->marked)
		finish(d, false);
	else
		d->op = st_remote_put_verified(t->remote, name, text, on_marked, d);
	rk_arena_free(&a);
}

/* A full store may refuse every new object, and must still be emptied. */
static void
on_discard_stored(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;
	struct st_history *h = st_catalog_history(&d->tier->catalog, d->partition.topic_id, d->partition.index);
	bool ok = result->cause == RK_OBJECT_OK;

	d->op = NULL;
	if (!ok)
		tier_report(d->tier, NULL, result->cause, "Failed to note in remote storage that tiered storage was disabled (%s). "
		    "After %d attempts, the segments are deleted without that.", result->why, DISCARD_ATTEMPTS);
	if (h != NULL)
		h->discard_failures = ok ? 0 : (uint8_t)rk_min(h->discard_failures + 1, DISCARD_ATTEMPTS);
	if (h != NULL && tier_running(d->tier) && (ok || h->discard_failures == DISCARD_ATTEMPTS))
		confirm_ownership(d, true);
	else
		finish(d, false);
}

static void
widen(struct st_discard *d, int64_t end, int64_t copied_ms)
{
	*d = (struct st_discard){ rk_max(d->end, end), rk_max(d->copied_ms, copied_ms) };
}

static void
on_discard_read(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;
	char name[ST_REMOTE_KEY];
	struct rk_arena a;

	d->op = NULL;
	if (!tier_running(d->tier) || !d->tier->writable) {
		finish(d, false);
		return;
	}
	if (result->cause != RK_OBJECT_OK && result->cause != RK_OBJECT_MISSING) {
		on_discard_stored(d, result);
		return;
	}
	struct st_discard earlier = result->cause == RK_OBJECT_OK ? st_discard_parse(result->bytes) : d->discard;
	widen(&d->discard, earlier.end, earlier.copied_ms);
	st_remote_discard_name(&d->partition, name);
	rk_arena_init(&a, TIER_ARENA_MAX);
	d->op = st_remote_put(d->tier->remote, name, st_discard_write(d->discard, &a), on_discard_stored, d);
	rk_arena_free(&a);
}

/* True: the store first learns of the segments that disabling tiering has given up. Their recorded deletion is final.
 * A snapshot of the catalog does not keep its cause. */
static bool
stores_discard(struct deletion *d)
{
	const struct st_catalog *c = &d->tier->catalog;
	const struct st_history *h = st_catalog_history(c, d->partition.topic_id, d->partition.index);
	char name[ST_REMOTE_KEY];

	if (d->discard.end > 0 || core_topic_of(d->tier->core, d->partition.topic_id) == NULL)
		return false;
	for (uint32_t i = 0; i < d->count; i++) {
		const struct st_catalog_entry *e = st_catalog_entry(c, d->target[i].segment->id);
		if (e != NULL && e->segment.state == ST_DELETE_STARTED && e->segment.end <= h->deleted_end
		    && (e->discarded || d->target[i].reason == DISABLED))
			widen(&d->discard, e->segment.end, e->segment.event_ms);
	}
	if (d->discard.end == 0)
		return false;
	st_remote_discard_name(&d->partition, name);
	d->op = st_remote_get(d->tier->remote, name, on_discard_read, d);
	return true;
}

static void
on_ownership(void *arg, struct st_remote_result *result)
{
	struct deletion *d = arg;

	d->op = NULL;
	if (!succeeded(d, result) || !tier_running(d->tier) || !tier_loaded(d->tier, &d->partition)
	    || !tier_owns(d->tier, &d->ownership))
		finish(d, false);
	else if (d->count == 0 && d->reason == TOPIC_DELETED)
		delete_leftovers(d);
	else if (d->count == 0)
		delete_descriptor(d);
	else if (!stores_discard(d))
		delete_objects(d);
}

/* The latest probe may be old: this process may have been paused while another cluster took the key prefix. */
static void
confirm_ownership(void *arg, bool recorded)
{
	struct deletion *d = arg;

	if (recorded) {
		d->op = st_remote_read_ownership(d->tier->remote, d->tier->cluster_id, &d->ownership, on_ownership, d);
	} else {
		RK_RARE("tier: the start of a deletion is not recorded");
		finish(d, false);
	}
}

/* The caller has taken a slot. */
static struct deletion *
new_deletion(struct tier *t, const struct st_history *h)
{
	struct deletion *d = rk_new(struct deletion);

	*d = (struct deletion){ .tier = t, .partition = { RK_STR_NULL, h->partition.topic_id, h->partition.index } };
	rk_list_add(&t->deletions, &d->link);
	return d;
}

static void
start(struct deletion *d, const struct choice *c, bool untiered)
{
	const struct st_remote_segment *unrecorded[RK_DEFAULT_TIER_REMOTE_DELETIONS];
	uint32_t count = 0;

	rk_assert(d->tier->writable && (c->count > 0) != (d->reason != KEEP));
	for (uint32_t i = 0; i < c->count; i++) {
		d->target[d->count++] = (struct target){ .deletion = d, .segment = st_remote_segment_copy(c->segment[i]),
			.reason = c->reason[i] };
		if (c->segment[i]->state != ST_DELETE_STARTED)
			unrecorded[count++] = c->segment[i];
	}
	if (count > 0) {
		tier_write(d->tier, &d->writing, unrecorded, count, ST_DELETE_STARTED, untiered, confirm_ownership, d);
		return;
	}
	if (c->count > 0)
		RK_RARE("tier: an interrupted deletion is resumed");
	confirm_ownership(d, true);
}

static void
choose(struct choice *c, const struct st_remote_segment *s, enum reason reason)
{
	if (reason == KEEP && s->state != ST_DELETE_STARTED)
		return;
	c->segment[c->count] = s;
	c->reason[c->count++] = reason == KEEP ? RESUMED : reason;
}

static bool
is_deleting(const struct tier *t, const struct st_history *h)
{
	rk_list_each(&t->deletions, m) {
		const struct st_remote_partition *p = &rk_of(m, struct deletion, link)->partition;
		if (p->index == h->partition.index && rk_uuid_eq(p->topic_id, h->partition.topic_id))
			return true;
	}
	return false;
}

/* --- Partitions that are tiered */

/* A copy that began after a finished one replaces it, probably because that is damaged. */
static bool
is_replacement(const struct tier_replica *r, const struct st_remote_segment *s)
{
	const struct tier_chain *c = &r->chain;

	for (uint32_t i = tier_chain_find(c, s->start); i < c->count && c->link[i].from < s->end; i++)
		if (c->link[i].segment->event_ms <= s->event_ms)
			return true;
	return false;
}

/* Another broker's unfinished copy may finish at any moment, and a replica may then rely on it. It can go only if
 * finished segments have the same records. */
static bool
is_superseded(const struct tier_replica *r, struct st_catalog_entry *e)
{
	const struct st_remote_segment *s = &e->segment;
	const struct conf *conf = r->tier->conf;
	int64_t idle_ms = rk_age_ms(r->tier->env, &e->age, s->event_ms);

	return (s->broker == conf->node_id || idle_ms / GRACE_INTERVALS >= conf->remote_log_manager_task_interval_ms)
	    && st_remote_shared_end(s, st_log_epochs(r->at->log), st_log_end(r->at->log)) == s->end
	    && tier_chain_covered(&r->chain, rk_max(s->start, r->chain.key.start), s->end) >= s->end
	    && !is_replacement(r, s);
}

void
tier_delete_garbage(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	int64_t committed_start = rk_min(core_committed_start(r->at), core_elr_start(r->at));
	struct choice chosen = { 0 };

	if (h == NULL || (h->count == r->chain.count && !r->chain.partial) || is_deleting(r->tier, h))
		return;
	if (r->chain.garbage > 0 && committed_start < r->chain.key.start && core_elr_start(r->at) >= r->chain.key.start) {
		RK_RARE("tier: a deletion waits for the followers' log start");
		tier_schedule_later(r);
	}
	for (const struct rk_list *m = h->entries.next;
	    m != &h->entries && !rk_limit_reached(TIER_REMOTE_DELETIONS, chosen.count); m = m->next) {
		struct st_catalog_entry *e = rk_of(m, struct st_catalog_entry, link);
		const struct st_remote_segment *s = &e->segment;
		/* A later epoch means that this leader is deposed, and its log start says nothing about the segment. */
		if (tier_is_copying(r, s->id) || st_epochs_last(&s->epochs) > r->at->leader_epoch)
			continue;
		if (s->end <= committed_start && tier_outlives_log_start(r, s))
			continue;
		choose(&chosen, s, s->end <= committed_start ? BELOW_START : s->state != ST_COPY_STARTED ? KEEP
		    : e->abandoned ? ABANDONED : is_superseded(r, e) ? SUPERSEDED : KEEP);
	}
	if (chosen.count > 0 && tier_slot_take(r, SLOT_DELETE))
		start(new_deletion(r->tier, h), &chosen, false);
}

/* --- Partitions that were deleted, or whose tiering was disabled */

/* The last leader and the leader of the metadata begin. The others wait, in case those are gone or run Kafka. */
static bool
is_responsible(struct tier *t, struct st_history *h)
{
	if (h->missing_since_ms == 0)
		h->missing_since_ms = rk_now(t->env);
	int64_t intervals = (rk_now(t->env) - h->missing_since_ms) / t->conf->remote_log_manager_task_interval_ms;
	bool leads_shard = tier_shard_leader(t, st_remote_shard(&h->partition, t->catalog.shards)) == t->conf->node_id;
	return h->led || intervals >= (leads_shard ? 2 : GRACE_INTERVALS);
}

/* With KEEP, only recorded deletions are finished. */
static void
delete_history(struct tier *t, struct st_history *h, enum reason reason)
{
	struct choice chosen = { 0 };

	if (!t->writable || h->seen_offset > tier_metadata_offset(t))
		return;
	for (const struct rk_list *m = h->entries.next;
	    m != &h->entries && !rk_limit_reached(TIER_REMOTE_DELETIONS, chosen.count); m = m->next)
		choose(&chosen, &rk_of(m, struct st_catalog_entry, link)->segment, reason);
	if (chosen.count == 0 && (reason == KEEP || h->swept))
		return;
	RK_RARE("tier: a deleted or untiered partition is swept");
	t->slot[SLOT_DELETE].used++;
	struct deletion *d = new_deletion(t, h);
	d->reason = chosen.count == 0 ? reason : KEEP;
	d->deleted_ms = h->deleted_ms;
	start(d, &chosen, true);
}

static void
record_topic_deletion(struct tier *t, const struct st_history *h)
{
	const struct st_remote_segment *mark = &(struct st_remote_segment){ .partition = h->partition };
	char id[RK_UUID_TEXT];

	rk_say(h->partition.index == 0 ? RK_INFO : RK_DEBUG, "Topic %s with the ID %s was deleted. Its objects stay in "
	    "remote storage for rookery.remote.topic.delete.delay.ms=%" PRId64 ".", h->partition.topic.at,
	    rk_uuid_text(h->partition.topic_id, id), t->conf->rookery_remote_topic_delete_delay_ms);
	t->slot[SLOT_DELETE].used++;
	struct deletion *d = new_deletion(t, h);
	tier_write_stamped(t, &d->writing, &mark, 1, ST_DELETE_FINISHED,
	    (struct st_remote_stamp){ .untiered = true, .mark = ST_MARK_DELETED }, finish, d);
}

/* The topic is missing, and the catalog has no record of its deletion. This broker may lag, a restore may be running,
 * or the cluster metadata may have been rolled back. */
static void
sweep_missing(struct tier *t, struct st_history *h)
{
	enum tier_removal removal = tier_find_removal(t, h->partition.topic_id, h->seen_offset);
	char id[RK_UUID_TEXT];

	if (!is_responsible(t, h) || removal == TIER_SEARCHING)
		return;
	if (removal == TIER_REMOVED) {
		record_topic_deletion(t, h);
	} else if (h->count > 0) {
		if (h->seen_offset > 0 && !h->reported)
			rk_say(RK_WARN, "%s-%d: keeping %u remote segments. The topic with the ID %s is not in the cluster metadata, but "
			    "its deletion is not recorded. Bring it back with rookery tiered-storage --restore, or delete it with "
			    "--remove-orphans --include-unknown.", h->partition.topic.at, h->partition.index, h->count,
			    rk_uuid_text(h->partition.topic_id, id));
		h->reported = h->seen_offset > 0;
		delete_history(t, h, KEEP);
	} else if (h->seen_offset > 0 && h->seen_offset <= tier_metadata_offset(t) && !tier_catalog_frozen(t)) {
		st_catalog_forget(&t->catalog, h);
	}
}

/* Requests may have been under way during the first sweep, so a second one follows. */
static void
retire(struct tier *t, struct st_history *h)
{
	int64_t interval_ms = rk_min(t->conf->remote_log_manager_task_interval_ms, INT32_MAX);

	if (h->resweep_ms == 0) {
		h->resweep_ms = rk_after(rk_now(t->env), rk_max(LATE_PUT_INTERVALS * interval_ms, LATE_PUT_MIN_MS));
	} else if (h->resweep_ms > 0 && rk_now(t->env) >= h->resweep_ms) {
		h->resweep_ms = -1;
		h->swept = false;
	} else if (h->resweep_ms < 0 && !tier_catalog_frozen(t)) {
		st_catalog_forget(&t->catalog, h);
	}
}

static void
mark_deleted(struct tier *t, const struct st_history *h)
{
	char name[ST_REMOTE_KEY];

	if (h->marked || !t->writable || is_deleting(t, h) || h->seen_offset > tier_metadata_offset(t)
	    || tier_shard_leader(t, st_remote_shard(&h->partition, t->catalog.shards)) != t->conf->node_id)
		return;
	t->slot[SLOT_DELETE].used++;
	struct deletion *d = new_deletion(t, h);
	st_remote_descriptor_name(&h->partition, name);
	d->op = st_remote_get(t->remote, name, mark_descriptor, d);
}

static void
sweep_deleted(struct tier *t, struct st_history *h)
{
	if (rk_age_ms(t->env, &h->deleted_age, h->deleted_ms) < t->conf->rookery_remote_topic_delete_delay_ms) {
		h->missing_since_ms = 0;
		delete_history(t, h, KEEP);
		mark_deleted(t, h);
	} else if (h->count == 0 && h->swept) {
		retire(t, h);
	} else if (is_responsible(t, h)) {
		delete_history(t, h, TOPIC_DELETED);
	}
}

/* A log that is not tiered starts at its first segment. Only the catalog shows that it had earlier records, and that
 * nobody has asked for their deletion. */
static void
report_untiered(struct st_history *h, struct core_partition *p)
{
	const struct st_remote_segment *first = NULL;
	uint32_t count = 0;

	if (h->count == 0 || h->untiered_reported)
		return;
	int64_t start = core_start(p);
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && s->start < start && count++ == 0)
			first = s;
	}
	h->untiered_reported = first != NULL;
	if (first != NULL)
		rk_say(RK_WARN, "%s-%d: the log starts at offset %" PRId64 ", its first local record, because the topic does not "
		    "have remote.storage.enable=true. Keeping %u remote segments with earlier records, from offset %" PRId64 ". If "
		    "the cluster metadata was rolled back, restore the topic into a new cluster: an owner that enables tiered "
		    "storage again deletes them. To delete them now, set remote.log.delete.on.disable=true.", h->partition.topic.at,
		    h->partition.index, start, count, first->start);
}

static void
sweep_history(struct tier *t, struct st_history *h)
{
	struct core_topic *topic = core_topic_of(t->core, h->partition.topic_id);
	struct core_partition *p = core_partition(topic, h->partition.index);

	if (topic != NULL && h->seen_offset == 0)
		h->seen_offset = tier_metadata_offset(t);
	if (topic != NULL) {
		h->missing_since_ms = h->resweep_ms = 0;
		h->marked = false;
	}
	if (topic != NULL && topic->rules.tiered)
		h->untiered_reported = false;
	if ((topic != NULL && topic->rules.tiered) || !tier_loaded(t, &h->partition) || is_deleting(t, h))
		return;
	if (topic == NULL && h->deleted_ms == 0)
		sweep_missing(t, h);
	else if (topic == NULL)
		sweep_deleted(t, h);
	else if (p != NULL && !topic->conf->remote_log_delete_on_disable)
		report_untiered(h, p);
	else if (p != NULL && core_check_leader(p, -1) == RK_OK)
		delete_history(t, h, DISABLED);
}

void
tier_sweep(struct tier *t)
{
	struct rk_node *n = rk_map_from(&t->catalog.histories, t->sweep_place);

	t->sweeping = n != NULL;
	t->sweep_place = n == NULL ? 0 : rk_map_place(n) + 1;
	if (n != NULL)
		sweep_history(t, rk_of(n, struct st_history, node));
}
