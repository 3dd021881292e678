/* takeover.c - prints what would be lost or changed if this cluster became the owner of the key prefix. */
#include "base/set.h"
#include "src/cmd/tier/inventory.h"

typedef struct kp_describe_tiering_res_topics_partitions status;

struct range { /* of some segments */
	int64_t start, end;
	uint32_t count;
};

static void
extend(struct range *r, const struct st_remote_segment *s)
{
	r->start = r->count++ == 0 ? s->start : rk_min(r->start, s->start);
	r->end = rk_max(r->end, s->end);
}

static bool
print_range(const struct st_remote_partition *p, const char *kind, struct range r, const char *what)
{
	if (r.count > 0)
		printf("%s-%d: %s: offsets %" PRId64 " to %" PRId64 " (segments: %u) %s.\n", p->topic.at, p->index, kind, r.start,
		    r.end - 1, r.count, what);
	return r.count > 0;
}

static void
print_retention(const struct cmd_stored_topic *t, const char *key, int64_t here)
{
	int64_t saved;

	for (const struct rk_json *c = t->newest.configs == NULL ? NULL : t->newest.configs->first; c != NULL; c = c->next)
		if (rk_str_is(c->name, key) && rk_str_int(rk_str_trim(c->text), &saved) && saved != here)
			printf("%s: CHANGE: %s is %" PRId64 " here, and was %" PRId64 " at the owner.\n", t->name.at, key, here, saved);
}

/* Whether the store's recorded segments have all offsets in the range. */
static bool
is_covered(const struct st_catalog *catalog, const struct cmd_stored_partition *p, int64_t from, int64_t to)
{
	for (const struct cmd_stored_segment *g = p->segments; g != NULL && from < to && g->segment.start <= from;
	    g = g->next) {
		const struct st_catalog_entry *e = st_catalog_entry(catalog, g->segment.id);
		if (e != NULL && e->segment.state == ST_COPY_FINISHED && cmd_inventory_complete(g->bytes))
			from = rk_max(from, e->segment.end);
	}
	return from >= to;
}

/* The high watermark says nothing here, because clients may have reused the offsets already. A segment stays if it may
 * be the only copy of offsets below the local log, or if the leader is about to continue from the store. */
static bool
report_later(const struct st_catalog *catalog, const struct cmd_stored_partition *p, const status *leader)
{
	const struct st_remote_partition id = cmd_inventory_id(p);
	int64_t copied_end = rk_max(leader->highest_tiered + 1, leader->local_start_offset);
	struct range discarded = {0}, kept = {0};

	for (struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next) {
		const struct st_remote_segment *s = &g->segment;
		if (st_catalog_entry(catalog, s->id) != NULL || !g->described || !cmd_inventory_complete(g->bytes)
		    || s->end <= copied_end)
			continue;
		g->discarded = !leader->restoring
		    && is_covered(catalog, p, rk_max(s->start, leader->log_start_offset), leader->local_start_offset);
		extend(g->discarded ? &discarded : &kept, s);
	}
	print_range(&id, "LOSS", discarded, "were copied after this cluster's state. It would discard these segments, keep "
	    "its own records, and reuse the other offsets");
	print_range(&id, "LOSS", kept, "were copied after this cluster's state, and may differ from its records. These "
	    "segments would stay, because it may need them");
	return discarded.count + kept.count > 0;
}

/* The log start also rises while rolled-back metadata has the topic untiered. The segments need not be recorded. */
static bool
report_hidden(const struct st_catalog *catalog, const struct cmd_stored_partition *p, const status *leader)
{
	const struct st_remote_partition id = cmd_inventory_id(p);
	int64_t from = INT64_MAX, to = 0;

	for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next)
		if (g->bytes[ST_OBJECT_MANIFEST] >= 0) {
			const struct st_catalog_entry *e = st_catalog_entry(catalog, g->segment.id);
			from = rk_min(from, rk_max(g->segment.start, p->log_start));
			to = rk_max(to, rk_min(e != NULL ? e->segment.end : g->segment.end, leader->log_start_offset));
		}
	if (from < to)
		printf("%s-%d: LOSS: the store has the offsets %" PRId64 " to %" PRId64 ", which lie below this cluster's log "
		    "start. Unless they were deleted on purpose, restore the topic into a new cluster instead.\n", id.topic.at,
		    id.index, from, to - 1);
	return from < to;
}

/* A restore point from after this cluster's state would hide this cluster's segments. One that the log has followed
 * stays, also if the leader epoch was rolled back. The leader's answer for its own epoch is the log end, whatever the
 * log has, so only an earlier epoch proves that the log has a removed segment. */
static bool
is_point_outdated(struct cmd_tier *s, const struct cmd_stored_partition *p, const status *leader)
{
	const struct st_remote_partition id = cmd_inventory_id(p);
	const struct st_history *h = st_catalog_history(&s->catalog, id.topic_id, id.index);
	bool later = p->point.leader_epoch > leader->leader_epoch, has;

	if (!cmd_tier_log_has(s, &id, (int32_t)p->point.last_epoch, p->point.end, &has))
		return false;
	if ((later && !has) || h == NULL)
		return later && !has;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *g = &rk_of(m, struct st_catalog_entry, link)->segment;
		int32_t epoch = st_epochs_last(&g->epochs);
		if (epoch < leader->leader_epoch && g->end > leader->log_start_offset && st_restore_point_removes(&p->point, g)
		    && (!cmd_tier_log_has(s, &id, epoch, g->end, &has) || has))
			return has;
	}
	return false;
}

/* A leader that is restoring has no log to compare, and none answers for an epoch above its own. True: a loss. */
static bool
report_point(struct cmd_tier *s, struct cmd_stored_partition *p, const status *leader)
{
	if (p->point.leader_epoch <= 0)
		return false;
	bool unknown = leader->restoring || p->point.last_epoch > leader->leader_epoch;
	p->point_discarded = unknown ? p->point.leader_epoch > leader->leader_epoch : is_point_outdated(s, p, leader);
	if (!p->point_discarded)
		return false;
	printf("%s-%d: %s: the owner has run --restore --partition after this cluster's state. The store's record of that "
	    "would be deleted, %s.\n", p->topic->name.at, p->index, unknown ? "LOSS" : "CHANGE", unknown
	    ? "although the log may be the restored one. The removed records may then return in its place"
	    : "and this cluster keeps its own log");
	return unknown;
}

/* The descriptor tells how far the owner's retention has gone. True: something would be lost. */
static bool
report_led(struct cmd_inventory *v, const struct cmd_stored_partition *p, const status *leader)
{
	const struct st_catalog *catalog = &v->session->catalog;
	const struct st_remote_partition id = cmd_inventory_id(p);
	int64_t start = rk_max(leader->log_start_offset, leader->retained_start);
	int64_t deleted_end = rk_min(p->log_start, leader->local_start_offset);
	struct range expired = {0};

	for (struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next)
		if (st_catalog_entry(catalog, g->segment.id) == NULL)
			cmd_inspect_manifest(v, g);
	if (!cmd_tier_drain(v->session))
		return false;
	for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next) {
		const struct st_catalog_entry *e = st_catalog_entry(catalog, g->segment.id);
		if (e != NULL && g->bytes[ST_OBJECT_MANIFEST] >= 0
		    && (e->segment.end <= start || e->segment.state == ST_DELETE_STARTED))
			extend(&expired, &e->segment);
	}
	if (deleted_end > leader->log_start_offset)
		printf("%s-%d: NOTE: the owner has deleted the offsets below %" PRId64 ". Move the log start there with rookery "
		    "delete-records.\n", id.topic.at, id.index, deleted_end);
	bool loses = report_hidden(catalog, p, leader);
	loses |= report_later(catalog, p, leader);
	return print_range(&id, "LOSS", expired, "would be deleted, because they are beyond this cluster's retention or log "
	    "start") || loses;
}

/* No leader reports the partition as tiered. */
static bool
report_other(struct cmd_inventory *v, const struct cmd_stored_partition *p, bool exists)
{
	const struct st_remote_partition id = cmd_inventory_id(p);
	const struct st_history *h = st_catalog_history(&v->session->catalog, id.topic_id, id.index);
	struct range deleted = {0};
	uint32_t stored = 0;

	for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next) {
		const struct st_catalog_entry *e = st_catalog_entry(&v->session->catalog, g->segment.id);
		stored += g->bytes[ST_OBJECT_MANIFEST] >= 0;
		if (e != NULL && h != NULL && (h->deleted_ms > 0 || e->segment.state == ST_DELETE_STARTED))
			extend(&deleted, &e->segment);
	}
	if (exists && stored > 0) {
		printf("%s-%d: LOSS: its remote segments (%u) may be deleted, because the partition is not tiered here, or has no "
		    "leader. If its tiering was not disabled on purpose, enabling it again does not bring their records back: "
		    "restore the topic into a new cluster instead.\n", id.topic.at, id.index, stored);
		return true;
	}
	if (h != NULL && h->deleted_ms > 0 && stored > 0) { /* the brokers also delete unrecorded segments */
		printf("%s-%d: LOSS: all its remote segments (%u) would be deleted, because this cluster has recorded the deletion "
		    "of the topic.\n", id.topic.at, id.index, stored);
		return true;
	}
	if (print_range(&id, "LOSS", deleted, "would be deleted, because this cluster has recorded their deletion"))
		return true;
	if (stored > 0 && !cmd_given(v->session->args, "restore"))
		printf("%s-%d: NOTE: this cluster lacks the topic. Its segments (%u) stay; see --restore.\n", id.topic.at, id.index,
		    stored);
	return false;
}

static bool
report_topic(struct cmd_inventory *v, const struct cmd_stored_topic *t)
{
	struct cmd_tier *s = v->session;
	const status *any = NULL;
	bool exists, loses = false;

	if (!cmd_tier_topic_exists(s, t->id, &exists))
		return false;
	for (struct cmd_stored_partition *p = t->partitions; p != NULL && !s->failed; p = p->next) {
		const struct st_remote_partition id = cmd_inventory_id(p);
		const status *leader = cmd_tier_status(&s->tiering, &id);
		if (leader != NULL && !leader->loaded)
			cmd_tier_fail(s, "the leader of %s-%d is reading " ST_REMOTE_TOPIC ". Try again later.", id.topic.at, id.index);
		loses |= leader != NULL ? report_led(v, p, leader) : report_other(v, p, exists);
		if (leader != NULL && !s->failed)
			loses |= report_point(s, p, leader);
		any = leader != NULL ? leader : any;
	}
	if (any != NULL) {
		print_retention(t, "retention.ms", any->retention_ms);
		print_retention(t, "retention.bytes", any->retention_bytes);
	}
	return loses;
}

/* --- From the cluster's side, because the store may have no object of a partition */

/* True: they may be in the store that this one would replace. */
static bool
report_missing(const struct cmd_tier *s, const struct cmd_tiering_partition *p, struct rk_set *complete)
{
	const struct st_history *h = st_catalog_history(&s->catalog, p->topic_id, p->status.partition_index);
	struct range remote = {0}, local = {0};

	if (h == NULL)
		return false;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *g = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (g->state == ST_COPY_FINISHED && g->end > p->status.log_start_offset
		    && rk_set_find(complete, rk_set_id(&g->id), 0) == NULL)
			extend(g->end > p->status.local_start_offset ? &local : &remote, g);
	}
	bool loses = remote.count > 0 && cmd_tier_is_unmarked(s);
	print_range(&h->partition, loses ? "LOSS" : "NOTE", remote, "are no longer in the store, and cannot be read");
	print_range(&h->partition, "NOTE", local, "are no longer in the store. The local segments are the only copy");
	return loses;
}

static bool
report_local(const struct cmd_tiering_partition *p)
{
	int64_t start = rk_max(p->status.log_start_offset, p->status.local_start_offset);

	if (p->status.retained_start <= start)
		return false;
	printf("%s-%d: LOSS: the local offsets %" PRId64 " to %" PRId64 " would be deleted, because they are beyond this "
	    "cluster's retention.\n", p->topic.at, p->status.partition_index, start, p->status.retained_start - 1);
	return true;
}

static bool
report_leaders(struct cmd_inventory *v)
{
	const struct cmd_tier *s = v->session;
	struct rk_set complete = rk_set_make(&v->arena, s->catalog.entries.count);
	bool loses = false;

	for (const struct cmd_stored_topic *t = v->topics; t != NULL; t = t->next)
		for (const struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next)
			for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next)
				if (cmd_inventory_complete(g->bytes) && st_catalog_entry(&s->catalog, g->segment.id) != NULL)
					(void)rk_set_add(&complete, rk_set_id(&g->segment.id), 0);
	for (const struct cmd_tiering_partition *p = s->tiering.at; p < s->tiering.at + s->tiering.count; p++) {
		loses |= report_missing(s, p, &complete);
		loses |= report_local(p);
	}
	return loses;
}

bool
cmd_takeover_report(struct cmd_inventory *v, bool *loses)
{
	struct cmd_tier *s = v->session;

	*loses = false;
	for (uint32_t i = 0; i < s->tiering.broker_count; i++)
		if (s->tiering.brokers[i].err != RK_OK)
			return cmd_tier_fail(s, "all brokers must be reachable and run rookery with remote storage. Broker %d: %s",
			    s->tiering.brokers[i].id, s->tiering.brokers[i].problem);
	for (const struct cmd_stored_topic *t = v->topics; t != NULL && !s->failed; t = t->next)
		*loses |= report_topic(v, t);
	*loses |= !s->failed && report_leaders(v);
	return !s->failed;
}
