/* restore.c - --restore. Nothing changes before all topics are validated, and every step can be repeated. */
#include "base/set.h"
#include "src/cmd/tier/plan.h"
#include "src/config/config.h"
#include "src/host/host.h"

enum { BATCH_BYTES = 64 << 10, BATCH_ARENA = 64 << 20, DESCRIBE_MS = 15000 };

struct restore {
	struct cmd_inventory inventory;
	struct cmd_plan *plans;
	uint32_t accepted, existing, refused;
	bool owns; /* the key prefix */
};

static bool
cluster_ready(struct restore *r, struct cmd_tier *s)
{
	char text[CMD_TIER_WHY];

	for (uint32_t i = 0; i < s->tiering.broker_count; i++)
		if (s->tiering.brokers[i].err != RK_OK)
			return cmd_tier_fail(s, "all brokers must be reachable and run rookery with remote storage. Broker %d: %s",
			    s->tiering.brokers[i].id, s->tiering.brokers[i].problem);
	if (!cmd_tier_owns(s, &r->owns))
		return false;
	if (r->owns || s->owner[0] == '\0' || cmd_given(s->args, "take-ownership") || cmd_given(s->args, "dry-run"))
		return true;
	return cmd_tier_fail(s, "the key prefix belongs to %s. Make sure that it is shut down for good, and add "
	    "--take-ownership. --dry-run shows what would be restored.", cmd_tier_other_owner(s, text));
}

/* --- Planning */

/* Between two batches of a deletion, no segment is in the state DELETE_SEGMENT_STARTED. After the last batch, the
 * brokers delete the unrecorded segments. */
static bool
is_being_deleted(const struct cmd_inventory *v, const struct cmd_stored_topic *t)
{
	const struct cmd_tier *s = v->session;

	for (const struct cmd_stored_partition *p = t->partitions; p != NULL; p = p->next) {
		const struct st_history *h = st_catalog_history(&s->catalog, t->id, p->index);
		if (h == NULL)
			continue;
		if (h->deleted_ms > 0 && (h->count == 0 ? p->segments != NULL : h->deleted_end > rk_max(p->log_start, 0))
		    && rk_wall(host_env(s->world)) - h->deleted_ms >= s->conf->rookery_remote_topic_delete_delay_ms)
			return true;
		if (st_history_has_state(h, ST_DELETE_STARTED))
			return true;
	}
	return false;
}

static bool
select_topics(struct restore *r)
{
	struct cmd_inventory *v = &r->inventory;
	struct cmd_plan **tail = &r->plans;
	char id[RK_UUID_TEXT];

	for (struct cmd_stored_topic *t = v->topics; t != NULL; t = t->next) {
		struct cmd_plan *plan = cmd_inventory_alloc(v, sizeof *plan);
		if (plan == NULL || !cmd_tier_topic_exists(v->session, t->id, &plan->exists))
			return false;
		plan->topic = t;
		bool deleted = !plan->exists && (cmd_inventory_deleted(v, t) || t->newest.deleted);
		if (deleted && !is_being_deleted(v, t) && cmd_given(v->session->args, "topic-id"))
			deleted = false;
		if (deleted || cmd_plan_empty(plan)) {
			printf("Topic %s with the ID %s is skipped: %s.\n", t->name.at, rk_uuid_text(t->id, id),
			    !deleted ? "it has no complete segment"
			    : is_being_deleted(v, t) ? "it was deleted in this cluster, and its objects are being deleted"
			    : !cmd_inventory_deleted(v, t) ? "it was deleted in the former cluster; --topic-id brings it back"
			    : "it was deleted in this cluster; --topic-id brings it back");
			continue;
		}
		*tail = plan;
		tail = &plan->next;
	}
	return r->plans != NULL || cmd_tier_fail(v->session, "%s has no matching topic to restore under the key prefix \"%s\"",
	    v->session->store, v->session->prefix);
}

/* A refusal ends the attempts too: accepted is then false, and the client's why has the reason. */
static bool
send_request(struct cmd_tier *s, void *arg)
{
	struct cmd_plan *plan = arg;
	struct kp_restore_topic_res res;

	if (!cmd_client_call(&s->client, CMD_DECIDER, KP_RESTORE_TOPIC, &plan->request, &res))
		return false;
	if (rk_err_of_wire(res.error_code) == RK_CLUSTER_AUTHORIZATION_FAILED)
		return cmd_client_fail(&s->client, RK_CLUSTER_AUTHORIZATION_FAILED, "it needs Alter on the cluster");
	plan->accepted = cmd_client_good(&s->client, res.error_code, res.error_message);
	return plan->accepted || !rk_err_retriable(s->client.err);
}

/* Returns NULL, or why the topic cannot be restored. */
static const char *
refusal(struct cmd_inventory *v, struct cmd_plan *plan, bool ambiguous)
{
	struct cmd_tier *s = v->session;
	time_t modified = (time_t)(plan->topic->modified_ms / 1000);
	char date[40] = "an unknown time";
	struct tm tm;

	if (ambiguous && gmtime_r(&modified, &tm) != NULL)
		strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%SZ", &tm);
	if (ambiguous)
		return cmd_inventory_text(v, "the store has several topics with this name; choose one with --topic-id. This one "
		    "was last written at %s.", date);
	if (plan->loses && !cmd_given(s->args, "accept-loss"))
		return "fix the losses above, or add --accept-loss.";
	plan->request.validate_only = true;
	if (!cmd_tier_retry(s, "validating a topic", send_request, plan) || plan->accepted)
		return NULL;
	return cmd_inventory_text(v, "%s%s", s->client.why,
	    s->client.err == RK_INVALID_REPLICATION_FACTOR ? " (see --replication-factor)"
	    : s->client.err == RK_INVALID_CONFIG ? " (see --config and --delete-config)" : "");
}

/* Returns NULL, or why the topic does not count as restored. */
static const char *
describe_existing(struct cmd_inventory *v, const struct cmd_plan *plan)
{
	printf("Topic %s is already in this cluster.\n", plan->topic->name.at);
	for (uint32_t i = 0; i < plan->count; i++) {
		struct st_remote_partition id = cmd_inventory_id(plan->partitions[i].stored);
		const struct kp_describe_tiering_res_topics_partitions *got = cmd_tier_status(&v->session->tiering, &id);
		if (got != NULL && cmd_tiering_abandoned(got))
			return cmd_inventory_text(v, "its partition %d has an abandoned history; restore that with --partition %d.",
			    id.index, id.index);
	}
	return NULL;
}

static bool
validate(struct restore *r)
{
	struct cmd_inventory *v = &r->inventory;
	struct rk_set names = rk_set_make(&v->arena, v->topic_map.count);

	for (const struct cmd_plan *plan = r->plans; plan != NULL; plan = plan->next)
		(void)rk_set_add(&names, plan->topic->name, 0);
	for (struct cmd_plan *plan = r->plans; plan != NULL && !v->session->failed; plan = plan->next) {
		const char *why = NULL;
		if (plan->exists)
			why = describe_existing(v, plan);
		else if (cmd_plan_complete(v, plan))
			why = refusal(v, plan, rk_set_times(&names, plan->topic->name, 0) > 1);
		if (why != NULL)
			printf("  Topic %s is refused: %s\n", plan->topic->name.at, why);
		r->existing += plan->exists && why == NULL;
		r->accepted += plan->accepted;
		r->refused += why != NULL;
	}
	return !v->session->failed;
}

/* --- Changes */

static void
add_record(struct kp_build *batch, const struct st_remote_segment *s, enum st_remote_state state, int64_t log_start)
{
	struct st_remote_record record = {.segment = *s, .stamp.restore_start = log_start};

	record.segment.state = state;
	if (state != ST_COPY_STARTED) /* the start's time tells a replacement from the damaged copy before it */
		record.segment.event_ms = batch->base_ms;
	st_remote_record_add(batch, &record);
}

/* Segments below the log start or of another lineage are recorded too, so that the brokers delete them in time. */
static bool
record_partition(struct cmd_tier *s, const struct cmd_plan_partition *p)
{
	const struct st_remote_segment barrier = {.partition = cmd_inventory_id(p->stored), .custom = RK_STR_NULL};
	const struct cmd_stored_segment *g = p->stored->segments;
	struct kp_build batch;
	struct rk_arena a;
	bool ok;

	rk_arena_init(&a, BATCH_ARENA);
	do {
		kp_build_start(&batch, &a, 0, 0, rk_wall(host_env(s->world)));
		for (; g != NULL && batch.len < BATCH_BYTES; g = g->next)
			if (cmd_plan_usable(g)) {
				add_record(&batch, &g->segment, ST_COPY_STARTED, 0);
				add_record(&batch, &g->segment, ST_COPY_FINISHED, 0);
			}
		if (g == NULL)
			add_record(&batch, &barrier, ST_DELETE_FINISHED, p->start);
		ok = cmd_tier_write_metadata(s, &barrier.partition, kp_build_end(&batch, -1, -1, -1, -1));
		rk_arena_free(&a);
	} while (ok && g != NULL);
	return ok;
}

static bool
create(struct cmd_tier *s, struct cmd_plan *plan)
{
	for (uint32_t i = 0; i < plan->count; i++) {
		const struct st_remote_partition id = cmd_inventory_id(plan->partitions[i].stored);
		const struct st_history *h = st_catalog_history(&s->catalog, id.topic_id, id.index);
		if (h != NULL && h->deleted_ms > 0
		    && !cmd_tier_write_mark(s, &id, (struct rk_uuid){{0}}, (struct st_remote_stamp){.mark = ST_MARK_RESTORED}))
			return false;
		if (!record_partition(s, &plan->partitions[i]))
			return false;
	}
	plan->request.validate_only = false;
	return cmd_tier_retry(s, "creating a topic", send_request, plan) && (plan->accepted
	    || cmd_tier_fail(s, "creating the topic %s failed: %s", plan->topic->name.at, s->client.why));
}

static bool
topic_serves(struct cmd_tier *s, const struct cmd_plan *plan)
{
	const struct cmd_plan_partition *next = plan->partitions, *end = next + plan->count;
	struct st_remote_partition id = {plan->topic->name, plan->topic->id, 0};

	for (; id.index < plan->topic->partition_count; id.index++) {
		const struct kp_describe_tiering_res_topics_partitions *got = cmd_tier_status(&s->tiering, &id);
		int64_t offset = next < end && next->stored->index == id.index ? next++->end : 0;
		if (got == NULL ? plan->accepted : got->restoring || !got->loaded || got->high_watermark < offset)
			return cmd_client_fail(&s->client, RK_LEADER_NOT_AVAILABLE, "%s-%d is not ready (%s)", id.topic.at, id.index,
			    got == NULL ? "no leader reports it" : got->problem.len > 0 ? got->problem.at : "it is loading");
	}
	return true;
}

static bool
all_serve(struct cmd_tier *s, void *plans)
{
	bool ok = cmd_tiering_collect(&s->tiering, &s->client, DESCRIBE_MS);

	for (const struct cmd_plan *plan = plans; plan != NULL && ok; plan = plan->next)
		ok = !(plan->accepted || plan->exists) || topic_serves(s, plan);
	return ok;
}

static bool
execute(struct restore *r)
{
	struct cmd_tier *s = r->inventory.session;
	bool ok = true;
	uint32_t created = 0;

	for (struct cmd_plan *plan = r->plans; plan != NULL && ok; plan = plan->next) {
		ok = !plan->accepted || create(s, plan);
		cmd_tier_progress(s, "Topics created", created += plan->accepted);
	}
	if (ok && cmd_tier_retry(s, "waiting for the partitions", all_serve, r->plans))
		return true;
	cmd_say("The restore is incomplete. Run the same command again to continue it.");
	return false;
}

int
cmd_tier_restore(struct cmd_tier *s)
{
	struct restore r = {0};
	bool dry_run = cmd_given(s->args, "dry-run");

	if (!cluster_ready(&r, s))
		return 1;
	bool ok = cmd_inventory_load(&r.inventory, s) && select_topics(&r) && cmd_plan_build(&r.inventory, r.plans)
	    && validate(&r) && (r.owns || r.accepted + r.existing == 0 || cmd_tier_take_over(s)) && (dry_run || execute(&r));
	if (ok)
		printf("Topics %srestored: %u. Already present: %u. Refused: %u.\n", dry_run ? "that would be " : "", r.accepted,
		    r.existing, r.refused);
	cmd_inventory_free(&r.inventory);
	return !ok || r.refused > 0;
}
