/* restore_partition.c - --restore --partition: replaces one partition's log with its abandoned remote history.
 *
 * The controller gives the partition a new leader epoch, and a record in __remote_log_metadata then tells the leader
 * which segment to continue from (src/tier/history). The leader refuses if its log has changed since the plan.
 * Otherwise it records its decision, and any later leader completes it. */
#include "protocol/gen/restore_topic.h"
#include "src/cmd/tier/inventory.h"
#include "src/host/host.h"

enum { BATCH_ARENA = 1 << 20, DESCRIBE_MS = 15000 };

typedef struct kp_describe_tiering_res_topics_partitions leader_status;

struct candidate {
	const struct st_remote_segment *segment;
	struct cmd_inspection inspection;
};

struct partition_restore {
	struct cmd_inventory inventory;
	struct st_remote_partition id;
	leader_status before;
	struct candidate *candidate; /* the finished segments above the log start, ascending */
	uint32_t count;
	const struct candidate *newest; /* if it is unusable, the log continues empty at its end */
	struct st_restore_request earlier; /* the latest in the metadata; its segment is zero: there is none */
	struct st_restore_point point;     /* of an earlier restore */
	struct st_restore_point intended;  /* of an earlier request that has failed or was undone; or zero */
	uint32_t removed;                  /* segments that are no candidates because of that point */
	int32_t epoch;                     /* in which the log is restored */
	int64_t start, end;                /* of the restored log */
	bool owns, loses, unrecorded;      /* unrecorded: the store lacks that point */
};

static bool
select_partition(struct partition_restore *r, struct cmd_tier *s)
{
	int32_t index = (int32_t)cmd_number(s->args, "partition", 0);
	uint32_t matches = 0;

	for (const struct cmd_tiering_partition *p = s->tiering.at; p < s->tiering.at + s->tiering.count; p++)
		if (p->status.partition_index == index && cmd_tier_selected(s, p->topic, p->topic_id) && matches++ == 0) {
			r->id = (struct st_remote_partition){rk_str_of(cmd_inventory_text(&r->inventory, "%s", p->topic.at)),
			    p->topic_id, index};
			r->before = p->status;
		}
	if (matches != 1)
		return cmd_tier_fail(s, "--partition needs --topics or --topic-id to select one tiered topic whose partition %d has "
		    "a leader, but %u match. See --describe.", index, matches);
	return r->before.loaded || cmd_tier_fail(s, "the leader of %s-%d is still reading " ST_REMOTE_TOPIC "; try again",
	    r->id.topic.at, index);
}

/* --- An earlier restore */

static void
on_record(void *arg, const struct st_remote_record *record)
{
	struct partition_restore *r = arg;
	const struct cmd_tier *s = r->inventory.session;
	const struct st_remote_partition *p = &record->segment.partition;
	struct st_restore_request q;

	if (rk_uuid_zero(record->segment.id) && p->index == cmd_number(s->args, "partition", 0)
	    && st_restore_request_read(record, &q) && cmd_tier_selected(s, p->topic, p->topic_id))
		r->earlier = q;
}

/* A leader of an earlier release may not have stored the point. Leader epochs alone do not tell a restored log from
 * one after an unclean election, but the request is still in the metadata.
 *
 * Its failover can also leave both histories abandoned. The one that was to be removed is the newer one, and
 * a repeated command must not choose it. */
static bool
find_point(struct partition_restore *r)
{
	struct cmd_tier *s = r->inventory.session;
	const struct st_catalog_entry *e = st_catalog_entry(&s->catalog, r->earlier.segment);

	r->point = cmd_inventory_point(&r->inventory, &r->id);
	if (e == NULL || r->earlier.leader_epoch <= r->point.leader_epoch
	    || !rk_uuid_eq(e->segment.partition.topic_id, r->id.topic_id))
		return true;
	int32_t epoch = st_epochs_last(&e->segment.epochs);
	if (!r->before.restoring && !cmd_tier_log_has(s, &r->id, epoch, e->segment.end, &r->unrecorded))
		return false;
	struct st_restore_point point = {r->earlier.leader_epoch, epoch, e->segment.end, INT64_MAX};
	if (r->unrecorded)
		r->point = point;
	else if (e->segment.state == ST_COPY_FINISHED && e->segment.end > r->before.abandoned_start)
		r->intended = point;
	return true;
}

static bool
refuse_undo(const struct partition_restore *r)
{
	return cmd_tier_fail(r->inventory.session, "%s-%d is already restored.%s%s", r->id.topic.at, r->id.index,
	    r->before.abandoned_start < 0 ? "" : " Its abandoned history is from before that restore, and is deleted when the "
	    "log start passes it.", !r->unrecorded ? "" : " The store has not recorded the restore: if the log is lost before "
	    "it has copied a new segment, the removed records return.");
}

/* A restore that has removed a shorter log leaves no abandoned history. */
static bool
confirm_earlier(const struct partition_restore *r)
{
	struct cmd_tier *s = r->inventory.session;
	bool followed = false;

	if (r->unrecorded)
		return refuse_undo(r);
	if (r->point.leader_epoch > 0 && r->point.leader_epoch <= r->before.leader_epoch && !r->before.restoring
	    && !cmd_tier_log_has(s, &r->id, (int32_t)r->point.last_epoch, r->point.end, &followed))
		return false;
	if (!followed)
		return cmd_tier_fail(s, "%s-%d has no abandoned history in " ST_REMOTE_TOPIC ", so there is nothing to restore",
		    r->id.topic.at, r->id.index);
	printf("Partition %s-%d is restored already, and has no abandoned history.\n", r->id.topic.at, r->id.index);
	return true;
}

/* --- The plan */

static const int64_t *
listed_bytes(const struct cmd_stored_segment **next, const struct st_remote_segment *s)
{
	while (*next != NULL && (*next)->segment.start < s->start)
		*next = (*next)->next;
	for (const struct cmd_stored_segment *g = *next; g != NULL && g->segment.start == s->start; g = g->next)
		if (rk_uuid_eq(g->segment.id, s->id))
			return g->bytes;
	return NULL;
}

static bool
inspect_candidates(struct partition_restore *r)
{
	struct cmd_inventory *v = &r->inventory;
	const struct st_history *h = st_catalog_history(&v->session->catalog, r->id.topic_id, r->id.index);
	const struct cmd_stored_partition *stored = cmd_inventory_find(v, r->id.topic_id, r->id.index);
	const struct cmd_stored_segment *listed = stored == NULL ? NULL : stored->segments;

	if (h == NULL || (r->candidate = cmd_inventory_alloc(v, (h->count + 1) * sizeof *r->candidate)) == NULL)
		return !v->session->failed;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state != ST_COPY_FINISHED || s->end <= r->before.log_start_offset
		    || st_epochs_last(&s->epochs) > r->before.abandoned_epoch)
			continue;
		if (st_restore_point_removes(&r->point, s)) {
			r->removed++;
			continue;
		}
		struct candidate *c = &r->candidate[r->count++];
		c->segment = s;
		cmd_inspect_segment(v, s, listed_bytes(&listed, s), CMD_INSPECT_SIZES, &c->inspection);
	}
	return cmd_tier_drain(v->session);
}

/* Without an intact segment, a log that serves no records can still continue at the history's end. */
static bool
choose_end(struct partition_restore *r)
{
	for (const struct candidate *c = r->candidate; c < r->candidate + r->count; c++)
		if ((c->segment->end == r->before.abandoned_end || r->removed > 0)
		    && (r->before.log_start_offset == r->before.log_end_offset || r->before.restoring))
			r->newest = c;
	if (r->newest == NULL && r->removed > 0)
		return refuse_undo(r);
	return r->newest != NULL || cmd_tier_fail(r->inventory.session, "no segment of the abandoned history of %s-%d is "
	    "intact; see --check", r->id.topic.at, r->id.index);
}

/* A leader cannot continue from a segment with damaged indexes. */
static bool
choose_newest(struct partition_restore *r)
{
	struct cmd_tier *s = r->inventory.session;
	bool keeps_to_intended = r->intended.leader_epoch > 0;

	while (r->newest == NULL) {
		struct candidate *best = NULL;
		for (struct candidate *c = r->candidate; c < r->candidate + r->count; c++)
			if (c->inspection.why == NULL && c->segment->end > r->before.abandoned_start
			    && !(keeps_to_intended && st_restore_point_removes(&r->intended, c->segment))
			    && (best == NULL || st_remote_is_newer(c->segment, best->segment)))
				best = c;
		if (best == NULL && !keeps_to_intended)
			return choose_end(r);
		if (best == NULL) {
			keeps_to_intended = false;
			continue;
		}
		cmd_inspect_segment(&r->inventory, best->segment, NULL, CMD_INSPECT_INDEXES, &best->inspection);
		if (!cmd_tier_drain(s))
			return false;
		r->newest = best->inspection.why == NULL ? best : NULL;
	}
	return true;
}

static void
loss(struct partition_restore *r, int64_t from, int64_t to, const char *why)
{
	if (from >= to)
		return;
	r->loses = true;
	printf("  LOSS: the offsets %" PRId64 " to %" PRId64 " %s\n", from, to - 1, why);
}

/* The offset up to which the restored log would use the segment. */
static int64_t
usable_end(const struct partition_restore *r, const struct candidate *c)
{
	return c->inspection.why != NULL ? c->segment->start
	    : cmd_restored_end(c->segment, &r->newest->inspection.epochs, r->newest->segment->end);
}

/* The first candidate from c on that continues the restored log beyond the offset. NULL: there is none. */
static const struct candidate *
next_usable(const struct partition_restore *r, const struct candidate *c, int64_t offset)
{
	for (; c < r->candidate + r->count; c++)
		if (usable_end(r, c) > rk_max(offset, c->segment->start))
			return c;
	return NULL;
}

/* The history's leader epochs begin at the log start that it had. Earlier segments belong to it only as far as they
 * reach that offset without a hole. */
static int64_t
choose_start(const struct partition_restore *r)
{
	const struct st_epochs *epochs = &r->newest->inspection.epochs;
	int64_t start = r->before.log_start_offset, next = start, known = epochs->count == 0 ? 0 : epochs->at[0].start;

	if (r->newest->inspection.why != NULL)
		return r->newest->segment->end;
	for (const struct candidate *c = r->candidate; (c = next_usable(r, c, next)) != NULL; c++) {
		if (c->segment->start > next && (next == start || next < known))
			start = c->segment->start;
		next = usable_end(r, c);
		start = rk_max(start, rk_min(c->segment->log_start, next - 1)); /* its uploader had deleted the earlier records */
	}
	return start;
}

/* Other abandoned histories are older than the restore point afterwards (cmd_tier_is_superseded). */
static bool
print_passed_over(struct partition_restore *r)
{
	int64_t from = INT64_MAX, to = 0;

	for (const struct candidate *c = r->candidate; c < r->candidate + r->count; c++) {
		const struct st_remote_segment *s = c->segment;
		int64_t first = rk_max(rk_max(usable_end(r, c), s->start), r->before.abandoned_start);
		bool current = false;
		if (c->inspection.why != NULL || first >= s->end)
			continue;
		if (!r->before.restoring
		    && !cmd_tier_log_has(r->inventory.session, &r->id, st_epochs_last(&s->epochs), s->end, &current))
			return false;
		if (current)
			continue;
		from = rk_min(from, first);
		to = rk_max(to, s->end);
	}
	loss(r, from, to, "of another abandoned history are passed over, and can never be restored afterwards");
	return true;
}

/* Retention does not apply to an abandoned history, so the restore can make much of it expire at once. */
static void
print_expired(struct partition_restore *r, int64_t now_ms)
{
	const leader_status *b = &r->before;
	int64_t next = r->start, bytes = 0;

	for (const struct candidate *c = r->candidate; (c = next_usable(r, c, next)) != NULL; c++) {
		bytes += c->segment->bytes;
		next = usable_end(r, c);
	}
	next = r->start;
	for (const struct candidate *c = r->candidate; (c = next_usable(r, c, next)) != NULL; c++) {
		bytes -= c->segment->bytes;
		if ((b->retention_bytes < 0 || bytes < b->retention_bytes)
		    && (b->retention_ms < 0 || c->segment->max_ms >= now_ms - b->retention_ms))
			break;
		next = usable_end(r, c);
	}
	loss(r, r->start, next, "of the restored log would expire at once. Raise retention.ms and retention.bytes first");
}

/* A restore never lowers the log start. */
static void
print_below_start(struct partition_restore *r, int64_t now_ms)
{
	struct cmd_inventory *v = &r->inventory;
	const leader_status *b = &r->before;
	const struct st_history *h = st_catalog_history(&v->session->catalog, r->id.topic_id, r->id.index);
	const struct cmd_stored_partition *stored = cmd_inventory_find(v, r->id.topic_id, r->id.index);
	const struct cmd_stored_segment *listed = stored == NULL ? NULL : stored->segments;
	int64_t from = INT64_MAX, to = 0;

	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		int64_t first = rk_max(s->start, r->newest->segment->log_start);
		if (s->state != ST_COPY_FINISHED || st_epochs_last(&s->epochs) > b->abandoned_epoch
		    || st_restore_point_removes(&r->point, s) || listed_bytes(&listed, s) == NULL
		    || (to == 0 && b->retention_ms >= 0 && s->max_ms < now_ms - b->retention_ms))
			continue;
		int64_t end = rk_min(usable_end(r, &(struct candidate){.segment = s}), b->log_start_offset);
		if (first < end) {
			from = rk_min(from, first);
			to = rk_max(to, end);
		}
	}
	loss(r, from, to, "of the history are still stored, but lie below the log start and are not restored");
}

static bool
print_plan(struct partition_restore *r)
{
	const leader_status *b = &r->before;
	int64_t next = r->start = choose_start(r), shared = rk_min(b->abandoned_start, b->log_end_offset), below = shared;

	printf("Partition %s-%d: the log has the offsets %" PRId64 " up to %" PRId64 ". The restored log starts at offset %"
	    PRId64 " and ends at offset %" PRId64 ".\n", r->id.topic.at, r->id.index, b->log_start_offset, b->log_end_offset,
	    r->start, r->newest->segment->end);
	if (r->intended.leader_epoch > 0 && st_epochs_last(&r->newest->segment->epochs) != r->intended.last_epoch)
		loss(r, b->abandoned_start, r->intended.end, "are not restored as an earlier command has requested, because a "
		    "segment of that history is unusable");
	for (const struct candidate *c = r->candidate; c < r->candidate + r->count; c++) {
		const struct st_remote_segment *s = c->segment;
		if (c->inspection.why != NULL)
			loss(r, s->start, s->end, cmd_inventory_text(&r->inventory, "have an unusable segment: %s", c->inspection.why));
		if (s->start < r->start)
			below = rk_max(below, s->end);
	}
	for (const struct candidate *c = r->candidate; (c = next_usable(r, c, next)) != NULL; c++) {
		loss(r, next, c->segment->start, "are in no intact segment");
		next = usable_end(r, c);
	}
	loss(r, b->log_start_offset, rk_min(below, r->start), "lie before the restored log, and are deleted from the store");
	loss(r, shared, b->log_end_offset, "of the current log are removed. Their local part is saved in .cut files");
	if (b->undecided)
		loss(r, r->start, r->end, "replace the log that has won an unclean election, with all its later records");
	int64_t now_ms = rk_wall(host_env(r->inventory.session->world));
	print_below_start(r, now_ms);
	print_expired(r, now_ms);
	if (!print_passed_over(r))
		return false;
	puts("  Transactions that are open at that end get their coordinator's outcome. If it is forgotten, they stay open\n"
	    "  and stop read_committed consumers and uploads until you abort them. Group offsets stay as they are.");
	return true;
}

/* --- Changes */

static bool
raise_epoch(struct cmd_tier *s, void *arg)
{
	const struct partition_restore *r = arg;
	struct kp_restore_topic_req req = {.name = r->id.topic, .topic_id = r->id.topic_id, .replication_factor = -1,
	    .source_epoch = r->before.leader_epoch, .partition_index = r->id.index,
	    .validate_only = cmd_given(s->args, "dry-run")};
	struct kp_restore_topic_res res;

	return cmd_client_call(&s->client, CMD_DECIDER, KP_RESTORE_TOPIC, &req, &res)
	    && cmd_client_good(&s->client, res.error_code, res.error_message);
}

/* NULL: the client's why has the reason. */
static const leader_status *
new_leader(struct cmd_tier *s, const struct partition_restore *r)
{
	if (!cmd_tiering_collect(&s->tiering, &s->client, DESCRIBE_MS))
		return NULL;
	const leader_status *now = cmd_tier_status(&s->tiering, &r->id);
	if (now == NULL || now->leader_epoch < r->epoch)
		(void)cmd_client_fail(&s->client, RK_LEADER_NOT_AVAILABLE, "no leader reports the new epoch");
	else
		return now;
	return NULL;
}

static bool
has_new_epoch(struct cmd_tier *s, void *arg)
{
	return new_leader(s, arg) != NULL;
}

/* Only the restore makes the segment's end a part of the log. */
static bool
is_restored(struct cmd_tier *s, void *arg)
{
	const struct partition_restore *r = arg;
	const leader_status *now = new_leader(s, r);

	if (now == NULL)
		return false;
	if (now->restored_end == r->end && !now->restoring)
		return true;
	bool has = false;
	if (now->leader_epoch > r->epoch && !now->restoring) /* it had followed its predecessor, or nothing was decided */
		return (r->newest != NULL && cmd_tier_log_has(s, &r->id, st_epochs_last(&r->newest->segment->epochs), r->end, &has)
		    && has) || cmd_client_fail(&s->client, RK_INVALID_REQUEST, "the leader has changed");
	bool grew = now->restored_end < 0 && !now->restoring && now->log_end_offset > r->before.log_end_offset;
	return cmd_client_fail(&s->client, grew ? RK_INVALID_REQUEST : RK_LEADER_NOT_AVAILABLE, "%s",
	    grew ? "records were appended meanwhile; stop the producers"
	    : now->problem.len > 0 ? now->problem.at : "the replicas have not taken the history yet");
}

static bool
send_request(struct partition_restore *r)
{
	struct cmd_tier *s = r->inventory.session;
	struct st_restore_request q = {r->newest->segment->id, r->epoch, r->before.log_end_offset, r->start};
	struct kp_build batch;
	struct rk_arena a;

	rk_arena_init(&a, BATCH_ARENA);
	kp_build_start(&batch, &a, 0, 0, rk_wall(host_env(s->world)));
	st_restore_request_add(&batch, &r->id, &q);
	bool ok = cmd_tier_write_metadata(s, &r->id, kp_build_end(&batch, -1, -1, -1, -1));
	rk_arena_free(&a);
	return ok;
}

static void
on_point(void *arg, struct st_remote_result *result)
{
	struct partition_restore *r = arg;

	if (!cmd_tier_end(r->inventory.session, result)
	    || st_restore_point_parse(result->bytes, &r->inventory.arena, &r->point) != NULL)
		r->point = (struct st_restore_point){0};
}

/* An empty log needs no point, and a leader that has lost the key prefix stores none. */
static bool
is_recorded(struct partition_restore *r)
{
	struct cmd_tier *s = r->inventory.session;
	char name[ST_REMOTE_KEY];

	if (!r->owns || r->start >= r->end)
		return true;
	st_remote_restore_point_name(&r->id, name);
	if (cmd_tier_begin(s))
		st_remote_get(s->remote, name, on_point, r);
	if (!cmd_tier_drain(s))
		return false;
	return ((r->newest == NULL || r->point.leader_epoch == r->epoch) && r->point.end == r->end)
	    || cmd_tier_fail(s, "the log of %s-%d is "
	    "restored, but %s%s does not record that. If the log is lost before it has copied a new segment, the removed "
	    "records may return. Run --check to see who owns the key prefix.", r->id.topic.at, r->id.index, s->prefix, name);
}

static bool
unconfirmed(void)
{
	cmd_say("The restore is not confirmed. See --describe, and run the same command again.");
	return false;
}

static bool
confirm(struct partition_restore *r)
{
	if (!cmd_tier_retry(r->inventory.session, "restoring the partition", is_restored, r))
		return unconfirmed();
	if (!is_recorded(r))
		return false;
	printf("Partition %s-%d is restored.\n", r->id.topic.at, r->id.index);
	return true;
}

static bool
restore(struct partition_restore *r)
{
	struct cmd_tier *s = r->inventory.session;

	if (r->before.restored_end >= 0 && (r->before.restoring || r->before.abandoned_start >= 0)) { /* a repeated command */
		r->epoch = r->before.leader_epoch;
		r->start = r->before.log_start_offset;
		r->end = r->before.restored_end;
		return confirm(r);
	}
	if (!find_point(r))
		return false;
	if (r->before.abandoned_start < 0)
		return confirm_earlier(r);
	if (!inspect_candidates(r) || !choose_newest(r))
		return false;
	r->epoch = r->before.leader_epoch + 1;
	r->end = r->newest->segment->end;
	int32_t last_epoch = st_epochs_last(&r->newest->segment->epochs);
	bool undoes;
	if (!cmd_tier_is_superseded(s, &r->id, &r->point, last_epoch, &undoes))
		return false;
	if (!undoes && r->removed > 0 && !r->before.restoring && !cmd_tier_log_has(s, &r->id, last_epoch, r->end, &undoes))
		return false;
	if (undoes)
		return refuse_undo(r);
	if (!print_plan(r))
		return false;
	if (r->loses && !cmd_given(s->args, "accept-loss"))
		return cmd_tier_fail(s, "nothing was changed. Save the records that you need, and add --accept-loss.");
	if (!cmd_tier_retry(s, "raising the leader epoch", raise_epoch, r))
		return false;
	if (cmd_given(s->args, "dry-run"))
		return true;
	return cmd_tier_retry(s, "waiting for the leader", has_new_epoch, r) && send_request(r) ? confirm(r) : unconfirmed();
}

int
cmd_tier_restore_partition(struct cmd_tier *s)
{
	struct partition_restore r = {.inventory.session = s};

	s->on_record = on_record;
	s->on_record_arg = &r;
	bool ok = cmd_tier_owns(s, &r.owns); /* also waits until an owner can write its restore point */
	if (ok && !r.owns)
		cmd_say("This cluster does not own the key prefix, so the store will not record the restore. If the log is lost "
		    "again, the removed records may return.");
	ok = ok && cmd_inventory_load(&r.inventory, s) && select_partition(&r, s) && restore(&r);
	s->on_record = NULL;
	s->on_record_arg = NULL;
	cmd_inventory_free(&r.inventory);
	return !ok;
}
