/* check.c - --check: the store has every recorded segment, and those cover each partition's remote offsets. */
#include "base/set.h"
#include "src/cmd/json_out.h"
#include "src/cmd/tier/inventory.h"

struct checked {
	struct checked *next;
	struct rk_uuid id;
	struct cmd_inspection result;
};

struct check {
	struct cmd_inventory inventory;
	struct cmd_tiering before; /* the leaders' reports from before the metadata was read */
	struct rk_set started;     /* segment IDs */
	struct rk_set intact;
	struct checked *first, **tail;
	int64_t segments, bytes, problems;
	int64_t abandoned, local; /* among the problems; local: the leader's disk still has records of the segment */
	int64_t unconfirmed;      /* among the problems: it is not certain that the records are lost */
	bool incomplete;          /* a broker has not responded */
};

static void
inspect(struct check *c, const struct st_catalog_entry *e, const int64_t *listed)
{
	struct cmd_inventory *v = &c->inventory;
	struct checked *x;

	if (e->segment.state != ST_COPY_FINISHED || rk_set_seen(&c->started, rk_set_id(&e->segment.id), 0)
	    || (x = cmd_inventory_alloc(v, sizeof *x)) == NULL)
		return;
	x->id = e->segment.id;
	*c->tail = x;
	c->tail = &x->next;
	c->segments++;
	c->bytes += e->segment.bytes;
	cmd_inspect_segment(v, &e->segment, listed,
	    cmd_given(v->session->args, "verify") ? CMD_INSPECT_RECORDS : CMD_INSPECT_SIZES, &x->result);
}

static void
inspect_listed(struct check *c, const struct cmd_stored_partition *p)
{
	const struct cmd_tier *s = c->inventory.session;
	char listed[ST_REMOTE_KEY], recorded[ST_REMOTE_KEY];

	for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next) {
		const struct st_catalog_entry *e = st_catalog_entry(&s->catalog, g->segment.id);
		if (e == NULL)
			continue;
		st_remote_key(s->remote, &g->segment, ST_OBJECT_LOG, listed);
		st_remote_key(s->remote, &e->segment, ST_OBJECT_LOG, recorded);
		if (strcmp(listed, recorded) == 0)
			inspect(c, e, g->bytes);
	}
}

static bool
inspect_all(struct check *c)
{
	struct cmd_tier *s = c->inventory.session;
	const struct rk_map *histories = &s->catalog.histories;

	c->started = rk_set_make(&c->inventory.arena, s->catalog.entries.count);
	for (const struct cmd_stored_topic *t = c->inventory.topics; t != NULL; t = t->next)
		for (const struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next)
			inspect_listed(c, p);
	for (struct rk_node *n = rk_map_walk(histories, NULL); n != NULL; n = rk_map_walk(histories, n)) {
		const struct st_history *h = rk_of(n, struct st_history, node);
		if (cmd_tier_selected(s, h->partition.topic, h->partition.topic_id))
			rk_list_each(&h->entries, m)
				inspect(c, rk_of(m, struct st_catalog_entry, link), NULL);
	}
	return cmd_tier_drain(s);
}

/* from is -1 if the problem concerns no records. */
static void
report(struct check *c, const char *kind, const struct st_remote_partition *p, int64_t from, int64_t to,
    const char *why)
{
	c->problems++;
	cmd_out_object(NULL);
	cmd_out_text("kind", kind);
	cmd_out_str("topic", p->topic);
	cmd_out_int("partition", p->index);
	cmd_out_known("first_offset", from);
	cmd_out_known("last_offset", to - 1);
	cmd_out_text("message", why);
	cmd_out_end();
	if (cmd_out_json())
		return;
	printf("%-10s %s-%d", kind, p->topic.at, p->index);
	if (from >= 0)
		printf(", offsets %" PRId64 " to %" PRId64, from, to - 1);
	printf(": %s\n", why);
}

static void
note(const char *kind, const struct st_remote_partition *p, int64_t from, int64_t to, const char *why)
{
	if (!cmd_out_json())
		printf("%-10s %s-%d, offsets %" PRId64 " to %" PRId64 ": %s\n", kind, p->topic.at, p->index, from, to - 1, why);
}

/* Readers use newer segments that have the same records (src/tier/proof.c). */
static bool
is_replaced(struct check *c, const struct st_remote_segment *s, int64_t log_start)
{
	const struct cmd_tier *session = c->inventory.session;
	const struct st_history *h = st_catalog_history(&session->catalog, s->partition.topic_id, s->partition.index);
	int64_t from = rk_max(s->start, log_start), end = from;

	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *other = &rk_of(m, struct st_catalog_entry, link)->segment;
		int64_t last = rk_min(other->end, s->end) - 1;
		if (other->start > end || end >= s->end)
			break;
		if (other->state == ST_COPY_FINISHED && other->end > end && other->event_ms > s->event_ms
		    && st_epochs_at(&other->epochs, last) == st_epochs_at(&s->epochs, last)
		    && rk_set_find(&c->intact, rk_set_id(&other->id), 0) != NULL)
			end = other->end;
	}
	return end > from && end >= s->end;
}

/* The offset from which newer segments have the rest of the segment, or else its end. */
static int64_t
replaced_from(struct check *c, const struct st_remote_segment *s)
{
	const struct cmd_tier *session = c->inventory.session;
	const struct st_history *h = st_catalog_history(&session->catalog, s->partition.topic_id, s->partition.index);

	rk_list_each(&h->entries, m) {
		int64_t start = rk_of(m, struct st_catalog_entry, link)->segment.start;
		if (start > s->start && start < s->end && is_replaced(c, s, start))
			return start;
	}
	return s->end;
}

/* Whether the latest abandoned history is the one that --restore --partition has removed. */
static bool
is_removed(const struct check *c, const struct cmd_tiering_partition *p, const struct st_remote_partition *id)
{
	const struct st_history *h = st_catalog_history(&c->inventory.session->catalog, id->topic_id, id->index);
	const struct st_restore_point point = cmd_inventory_point(&c->inventory, id);

	if (h == NULL || p->status.restoring || p->status.abandoned_epoch <= point.last_epoch
	    || !cmd_tier_predates(c->inventory.session, id, &point, p->status.abandoned_epoch))
		return false;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (st_epochs_last(&s->epochs) == p->status.abandoned_epoch && st_restore_point_removes(&point, s))
			return true;
	}
	return false;
}

enum membership { IN_LOG, REMOVED, ABANDONED, UNCONFIRMED };

/* Whether the segment's records before this end offset belong to the leader's log. */
static enum membership
membership_of(struct check *c, const struct st_remote_segment *g, int64_t end)
{
	struct cmd_tier *s = c->inventory.session;
	const struct st_remote_partition *id = &g->partition;
	const struct kp_describe_tiering_res_topics_partitions *leader = cmd_tier_status(&s->tiering, id);
	const struct st_restore_point point = cmd_inventory_point(&c->inventory, id);
	int32_t epoch = st_epochs_at(&g->epochs, end - 1), last = st_epochs_last(&g->epochs);
	bool removed = st_restore_point_removes(&point, g), has_last, has_first;

	if (leader == NULL)
		return UNCONFIRMED;
	if (g->end <= leader->log_start_offset)
		return REMOVED;
	bool abandoned = leader->abandoned_start >= 0 && g->end > leader->abandoned_start && last <= leader->abandoned_epoch;
	if (leader->restoring)
		return abandoned ? ABANDONED : UNCONFIRMED;
	if (!cmd_tier_log_has(s, id, epoch, end, &has_last))
		return UNCONFIRMED;
	if (has_last) /* the leader may be reusing the epoch of a removed history */
		return removed && epoch >= leader->leader_epoch ? UNCONFIRMED : IN_LOG;
	int64_t first = rk_max(g->start, leader->log_start_offset);
	if (!cmd_tier_log_has(s, id, st_epochs_at(&g->epochs, first), first + 1, &has_first) || has_first
	    || (abandoned && !removed && !cmd_tier_is_superseded(s, id, &point, last, &removed)))
		return UNCONFIRMED;
	return removed ? REMOVED : abandoned ? ABANDONED : UNCONFIRMED;
}

static void
report_unusable(struct check *c, const struct st_remote_segment *g, const struct cmd_inspection *result)
{
	struct cmd_inventory *v = &c->inventory;
	const char *kind = result->cause == RK_OBJECT_MISSING ? "missing" : "damaged", *why = result->why;
	int64_t end = replaced_from(c, g);
	enum membership membership = membership_of(c, g, end);

	if (membership == REMOVED || membership == ABANDONED) {
		why = cmd_inventory_text(v, "%s (not in the current log; do not move the log start for it)", why);
		c->abandoned += membership == ABANDONED;
		if (membership == REMOVED)
			note("removed", &g->partition, g->start, g->end, why);
		else
			report(c, "abandoned", &g->partition, g->start, g->end, why);
		return;
	}
	if (end != g->end)
		why = cmd_inventory_text(v, "%s (keep the offsets from %" PRId64 " on, which newer segments have)", why, end);
	if (membership == UNCONFIRMED) {
		c->unconfirmed++;
		why = cmd_inventory_text(v, "%s (the log may have other records at these offsets; do not move the log "
		    "start for it)", why);
	} else if (end > cmd_tier_status(&v->session->tiering, &g->partition)->local_start_offset) {
		c->local++;
		why = cmd_inventory_text(v, "%s (still local)", why);
	}
	report(c, kind, &g->partition, g->start, end, why);
}

static void
report_objects(struct check *c)
{
	const struct cmd_tier *s = c->inventory.session;

	c->intact = rk_set_make(&c->inventory.arena, (uint32_t)c->segments);
	for (const struct checked *x = c->first; x != NULL; x = x->next)
		if (x->result.cause == RK_OBJECT_OK)
			(void)rk_set_add(&c->intact, rk_set_id(&x->id), 0);
	for (const struct checked *x = c->first; x != NULL; x = x->next) {
		const struct st_catalog_entry *e = st_catalog_entry(&s->catalog, x->id);
		if (x->result.cause == RK_OBJECT_OK || e == NULL || e->segment.state != ST_COPY_FINISHED)
			continue;
		const struct kp_describe_tiering_res_topics_partitions *leader = cmd_tier_status(&s->tiering, &e->segment.partition);
		if (is_replaced(c, &e->segment, leader == NULL ? 0 : leader->log_start_offset)) {
			note("replaced", &e->segment.partition, e->segment.start, e->segment.end,
			    cmd_inventory_text(&c->inventory, "%s (newer segments have these records)", x->result.why));
			continue;
		}
		report_unusable(c, &e->segment, &x->result);
	}
	for (const struct cmd_stored_topic *t = c->inventory.topics; t != NULL; t = t->next)
		for (const struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next) {
			struct st_remote_partition id = cmd_inventory_id(p);
			if (p->damage != NULL && cmd_tier_status(&s->tiering, &id) != NULL)
				report(c, "damaged", &id, -1, -1, p->damage);
		}
}

/* After a loss of remote metadata, the brokers record such segments again. */
static bool
has_unrecorded(struct check *c, const struct st_remote_partition *id, int64_t from, int64_t to)
{
	struct cmd_inventory *v = &c->inventory;
	struct cmd_stored_partition *p = cmd_inventory_find(v, id->topic_id, id->index);
	struct cmd_stored_segment *first = p == NULL ? NULL : p->segments;

	for (struct cmd_stored_segment *g = first; g != NULL && g->segment.start < to; g = g->next) {
		const struct st_catalog_entry *e = st_catalog_entry(&v->session->catalog, g->segment.id);
		if (!cmd_inventory_complete(g->bytes) || (e != NULL && e->segment.state != ST_COPY_STARTED))
			continue;
		if (g->segment.start >= from)
			return true;
		if (!g->described && g->damage == NULL)
			cmd_inspect_manifest(v, g);
	}
	if (!cmd_tier_drain(v->session))
		return true;
	for (const struct cmd_stored_segment *g = first; g != NULL && g->segment.start < from; g = g->next)
		if (g->described && g->segment.end > from)
			return true;
	return false;
}

static void
report_gap(struct check *c, const struct st_remote_partition *id, int64_t from, int64_t to)
{
	bool unrecorded = has_unrecorded(c, id, from, to);

	c->unconfirmed += unrecorded;
	report(c, "gap", id, from, to, cmd_inventory_text(&c->inventory, "no segment is recorded in " ST_REMOTE_TOPIC "%s",
	    unrecorded ? " (the store has some of these offsets; do not move the log start until they are recorded)" : ""));
}

/* Only the offsets that were remote both before and after the metadata was read must be in it. */
static void
report_gaps(struct check *c, const struct cmd_tiering_partition *p)
{
	const struct cmd_tier *s = c->inventory.session;
	struct st_remote_partition id = {p->topic, p->topic_id, p->status.partition_index};
	const struct st_history *h = st_catalog_history(&s->catalog, id.topic_id, id.index);
	const struct kp_describe_tiering_res_topics_partitions *before = cmd_tier_status(&c->before, &id);

	if (before == NULL || !cmd_tier_selected(s, id.topic, id.topic_id))
		return;
	const struct st_restore_point point = cmd_inventory_point(&c->inventory, &id);
	int64_t next = p->status.log_start_offset, end = before->local_start_offset;
	if (h != NULL)
		rk_list_each(&h->entries, m) {
			const struct st_remote_segment *g = &rk_of(m, struct st_catalog_entry, link)->segment;
			if (g->state != ST_COPY_FINISHED || g->start >= end || g->end <= next
			    || (st_restore_point_removes(&point, g) && membership_of(c, g, g->end) == REMOVED))
				continue;
			if (g->start > next)
				report_gap(c, &id, next, g->start);
			next = g->end;
		}
	if (next < end)
		report_gap(c, &id, next, end);
}

static void
report_abandoned(struct check *c, const struct cmd_tiering_partition *p)
{
	struct st_remote_partition id = {p->topic, p->topic_id, p->status.partition_index};

	if (p->status.abandoned_start < 0 || !cmd_tier_selected(c->inventory.session, id.topic, id.topic_id))
		return;
	if (is_removed(c, p, &id)) {
		note("removed", &id, p->status.abandoned_start, p->status.abandoned_end,
		    "--restore --partition has removed these records. They expire with the log; do not move the log start for them");
		return;
	}
	const struct st_restore_point point = cmd_inventory_point(&c->inventory, &id);
	bool superseded;
	if (!cmd_tier_is_superseded(c->inventory.session, &id, &point, p->status.abandoned_epoch, &superseded))
		return;
	if (superseded) {
		note("removed", &id, p->status.abandoned_start, p->status.abandoned_end, "--restore --partition has chosen another "
		    "history. These records expire with the log; do not move the log start for them");
		return;
	}
	c->abandoned++;
	report(c, "abandoned", &id, p->status.abandoned_start, p->status.abandoned_end, p->status.restoring
	    ? "the leader has not continued from these records yet"
	    : "the store has records that the log has replaced or lacks; see --restore --partition");
}

/* Only its leader can tell whether a partition has gaps or an abandoned history. */
static void
report_unchecked(struct check *c)
{
	struct cmd_tier *s = c->inventory.session;
	const struct rk_map *histories = &s->catalog.histories;
	struct rk_set topics = rk_set_make(&c->inventory.arena, histories->count); /* by ID; the value: it exists */

	for (struct rk_node *n = rk_map_walk(histories, NULL); n != NULL; n = rk_map_walk(histories, n)) {
		const struct st_history *h = rk_of(n, struct st_history, node);
		const struct st_remote_partition *id = &h->partition;
		if (h->deleted_ms > 0 || !cmd_tier_selected(s, id->topic, id->topic_id)
		    || !st_history_has_state(h, ST_COPY_FINISHED)
		    || (cmd_tier_status(&c->before, id) != NULL && cmd_tier_status(&s->tiering, id) != NULL))
			continue;
		struct rk_set_entry *topic = rk_set_add(&topics, rk_set_id(&id->topic_id), 0);
		bool exists = topic->value;
		if (topic->times <= 1 && !cmd_tier_topic_exists(s, id->topic_id, &exists))
			return;
		topic->value = exists;
		c->unconfirmed += exists;
		if (exists)
			report(c, "unchecked", id, -1, -1, "no leader reports its log. Check that it has a leader and is tiered");
	}
}

/* True if the options select a topic of the cluster or of the store, or if there are none. */
static bool
selects_anything(const struct check *c)
{
	const struct cmd_tier *s = c->inventory.session;
	bool found = c->inventory.topics != NULL || c->segments > 0 || (s->topics == NULL && !cmd_given(s->args, "topic-id"));

	for (uint32_t i = 0; i < s->tiering.count; i++)
		found |= cmd_tier_selected(s, s->tiering.at[i].topic, s->tiering.at[i].topic_id);
	return found;
}

static bool
report_all(struct check *c)
{
	struct cmd_tier *s = c->inventory.session;
	bool all_describe = true; /* Kafka brokers do not */

	for (const struct cmd_tiering_broker *b = s->tiering.brokers; b < s->tiering.brokers + s->tiering.broker_count; b++) {
		if (b->err != RK_OK)
			cmd_say("The partitions that broker %d leads were not checked for gaps: %s", b->id, b->problem);
		all_describe &= b->err != RK_UNSUPPORTED_VERSION;
		c->incomplete |= b->err != RK_OK && b->err != RK_UNSUPPORTED_VERSION;
	}
	if (all_describe && !c->incomplete && !selects_anything(c))
		return cmd_tier_fail(s, "no tiered topic matches, in the cluster or in the store. Check --topics and --topic-id.");
	if (s->owner[0] != '\0' && strcmp(s->owner, s->cluster_id) != 0)
		cmd_say("The key prefix belongs to cluster %s, so this cluster copies and deletes nothing.", s->owner);
	else if (s->tiering.broker_count > 0 && s->tiering.brokers[0].other_owner && !s->tiering.brokers[0].unmarked_store)
		cmd_say("The key prefix belongs to another copy of this cluster, or needs a confirmation, so this one copies and "
		    "deletes nothing.");
	if (s->catalog.invalid_records > 0)
		cmd_say("Invalid records that were skipped in " ST_REMOTE_TOPIC ": %" PRIu64, s->catalog.invalid_records);
	cmd_out_text("store", s->store);
	cmd_out_text("key_prefix", s->prefix);
	cmd_out_text("owner", s->owner[0] == '\0' ? NULL : s->owner);
	cmd_out_int("segments", c->segments);
	cmd_out_int("bytes", c->bytes);
	cmd_out_array("problems");
	report_objects(c);
	for (uint32_t i = 0; i < s->tiering.count; i++) {
		report_gaps(c, &s->tiering.at[i]);
		report_abandoned(c, &s->tiering.at[i]);
	}
	if (all_describe)
		report_unchecked(c);
	cmd_out_end();
	if (s->failed || !cmd_orphans_report(&c->inventory))
		return false;
	if (!cmd_out_json())
		printf("Segments checked: %" PRId64 " (%" PRId64 " bytes). Problems: %" PRId64 ".\n", c->segments, c->bytes,
		    c->problems);
	if (!cmd_out_json() && c->problems > c->abandoned + c->local + c->unconfirmed)
		puts("Put the objects back from a backup, or move the log start past these offsets with rookery delete-records.");
	if (!cmd_out_json() && c->local > 0)
		puts("Do not move the log start past offsets that are still local: the brokers' disks may have the only copy.");
	cmd_out_keep();
	return true;
}

static bool
read_cluster(struct check *c)
{
	struct cmd_tier *s = c->inventory.session;

	if (!cmd_tier_refresh(s))
		return false;
	c->before = s->tiering;
	s->tiering = (struct cmd_tiering){0};
	return cmd_tier_read_metadata(s) && cmd_tier_refresh(s);
}

int
cmd_tier_check(struct cmd_tier *s)
{
	struct check c = {.tail = &c.first};
	bool ok = cmd_inventory_load(&c.inventory, s) && inspect_all(&c) && read_cluster(&c) && report_all(&c);

	cmd_tiering_free(&c.before);
	cmd_inventory_free(&c.inventory);
	return !ok || c.problems > 0 || c.incomplete;
}
