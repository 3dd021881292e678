/* takeover.c - prints what would be lost or changed if this cluster became the owner of the key prefix. */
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

/* The descriptor tells how far the owner's retention has gone. True: something would be lost. */
static bool
report_led(struct cmd_inventory *v, const struct cmd_stored_partition *p, const status *leader)
{
	const struct st_catalog *catalog = &v->session->catalog;
	const struct st_remote_partition id = cmd_inventory_id(p);
	int64_t start = rk_max(leader->log_start_offset, leader->retained_start);
	struct range expired = {0}, newer = {0};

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
		else if (e == NULL && g->described && g->segment.end > leader->high_watermark)
			extend(&newer, &g->segment);
	}
	newer.start = rk_max(newer.start, leader->high_watermark);
	if (p->log_start > leader->log_start_offset)
		printf("%s-%d: NOTE: the owner has deleted the offsets below %" PRId64 ". Move the log start there with rookery "
		    "delete-records.\n", id.topic.at, id.index, p->log_start);
	print_range(&id, "LOSS", newer, "were written after this cluster's state. It would not serve them, and would "
	    "reuse the offsets");
	print_range(&id, "LOSS", expired, "would be deleted, because they are beyond this cluster's retention or log start");
	return newer.count + expired.count > 0;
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
		    "leader.\n", id.topic.at, id.index, stored);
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
	for (const struct cmd_stored_partition *p = t->partitions; p != NULL && !s->failed; p = p->next) {
		const struct st_remote_partition id = cmd_inventory_id(p);
		const status *leader = cmd_tier_status(&s->tiering, &id);
		if (leader != NULL && !leader->loaded)
			cmd_tier_fail(s, "the leader of %s-%d is reading " ST_REMOTE_TOPIC ". Try again later.", id.topic.at, id.index);
		loses |= leader != NULL ? report_led(v, p, leader) : report_other(v, p, exists);
		any = leader != NULL ? leader : any;
	}
	if (any != NULL) {
		print_retention(t, "retention.ms", any->retention_ms);
		print_retention(t, "retention.bytes", any->retention_bytes);
	}
	return loses;
}

bool
cmd_tier_report_takeover(struct cmd_tier *s, bool *loses)
{
	struct cmd_inventory v;

	*loses = false;
	for (uint32_t i = 0; i < s->tiering.broker_count; i++)
		if (s->tiering.brokers[i].err != RK_OK)
			return cmd_tier_fail(s, "all brokers must be reachable and run rookery with remote storage. Broker %d: %s",
			    s->tiering.brokers[i].id, s->tiering.brokers[i].problem);
	s->selects_all = true;
	bool ok = cmd_inventory_load(&v, s) && cmd_tier_refresh(s);
	for (const struct cmd_stored_topic *t = v.topics; ok && t != NULL && !s->failed; t = t->next)
		*loses |= report_topic(&v, t);
	s->selects_all = false;
	cmd_inventory_free(&v);
	return !s->failed;
}
