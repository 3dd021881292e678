/* plan.c - see plan.h. */
#include "src/cmd/tier/plan.h"
#include "src/host/host.h"

typedef struct kp_restore_topic_req_configs config;

/* --- Segments */

bool
cmd_plan_usable(const struct cmd_stored_segment *g)
{
	return g->described && g->damage == NULL && cmd_inventory_complete(g->bytes);
}

bool
cmd_plan_empty(const struct cmd_plan *plan)
{
	for (const struct cmd_stored_partition *p = plan->topic->partitions; p != NULL; p = p->next) {
		if (p->descriptor_bytes >= 0)
			return plan->topic->name.len == 0;
		for (const struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next)
			if (g->bytes[ST_OBJECT_LOG] >= 0 && g->bytes[ST_OBJECT_MANIFEST] >= 0)
				return false;
	}
	return true;
}

static int
by_index(const void *a, const void *b)
{
	const struct cmd_plan_partition *p = a, *q = b;

	return rk_by_i32(&p->stored->index, &q->stored->index);
}

static void
read_manifests(struct cmd_inventory *v, struct cmd_plan *plan)
{
	uint32_t count = 0;

	for (const struct cmd_stored_partition *p = plan->topic->partitions; p != NULL; p = p->next)
		count++;
	if ((plan->partitions = cmd_inventory_alloc(v, count * sizeof *plan->partitions)) == NULL)
		return;
	for (struct cmd_stored_partition *p = plan->topic->partitions; p != NULL; p = p->next) {
		plan->partitions[plan->count++].stored = p;
		for (struct cmd_stored_segment *g = p->segments; g != NULL && !plan->exists; g = g->next)
			cmd_inspect_manifest(v, g);
	}
	qsort(plan->partitions, count, sizeof *plan->partitions, by_index);
}

/* Its last record, without those that a mirror has dropped. */
static struct kp_tip
tip_of(const struct cmd_stored_partition *p, const struct st_remote_segment *s)
{
	return st_kept_tip(&p->kept, s);
}

/* The first leader makes the same choice (src/tier/history/stored.c). */
static struct cmd_stored_segment *
newest_of(const struct cmd_stored_partition *p)
{
	struct cmd_stored_segment *best = NULL;

	for (struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next) {
		p->topic->leader_epoch = (int32_t)rk_max(p->topic->leader_epoch, st_epochs_last(&g->segment.epochs));
		if (cmd_plan_usable(g) && !st_restore_point_removes(&p->point, &g->segment) && tip_of(p, &g->segment).epoch >= 0
		    && (best == NULL || st_kept_prefers(&p->kept, &g->segment, &best->segment)))
			best = g;
	}
	return best;
}

/* The usable segment that comes closest to this one from below; or NULL. */
static struct cmd_stored_segment *
preceding(const struct cmd_stored_partition *p, const struct st_remote_segment *s)
{
	struct cmd_stored_segment *best = NULL;
	int64_t end = rk_max(p->log_start, 0);

	for (struct cmd_stored_segment *g = p->segments; g != NULL; g = g->next)
		if (cmd_plan_usable(g) && g->segment.start < s->start && tip_of(p, &g->segment).epoch >= 0
		    && tip_of(p, &g->segment).end > end) {
			best = g;
			end = tip_of(p, &g->segment).end;
		}
	return best;
}

/* A leader needs a segment's indexes, and also its records if the history leaves it before its end. True: it does. */
static bool
inspect(struct cmd_inventory *v, const struct cmd_stored_partition *p, const struct cmd_stored_segment *g,
    struct cmd_inspection *to)
{
	bool inside = tip_of(p, &g->segment).end < g->segment.end;

	cmd_inspect_segment(v, &g->segment, g->bytes, inside ? CMD_INSPECT_ALL : CMD_INSPECT_INDEXES, to);
	return inside;
}

/* True: the next candidate is being inspected. */
static bool
inspect_newest(struct cmd_inventory *v, struct cmd_plan_partition *p)
{
	if (p->newest != NULL && p->inspection.why != NULL)
		p->newest->damage = p->inspection.why;
	else if (p->preceding != NULL && p->preceding_inspection.why != NULL)
		p->preceding->damage = p->preceding_inspection.why;
	else if (p->preceding != NULL && tip_of(p->stored, &p->preceding->segment).end < p->newest->segment.start)
		p->newest->damage = "the log ends inside it, and the preceding segment is unusable";
	else if (p->newest != NULL)
		return false;
	p->inspection = p->preceding_inspection = (struct cmd_inspection){0};
	p->preceding = NULL;
	if ((p->newest = newest_of(p->stored)) == NULL)
		return false;
	if (inspect(v, p->stored, p->newest, &p->inspection)
	    && (p->preceding = preceding(p->stored, &p->newest->segment)) != NULL)
		(void)inspect(v, p->stored, p->preceding, &p->preceding_inspection);
	return true;
}

bool
cmd_plan_build(struct cmd_inventory *v, struct cmd_plan *list)
{
	for (struct cmd_plan *plan = list; plan != NULL; plan = plan->next)
		read_manifests(v, plan);
	for (bool more = true; cmd_tier_drain(v->session) && more;) {
		more = false;
		for (struct cmd_plan *plan = list; plan != NULL; plan = plan->next)
			for (uint32_t i = 0; i < plan->count; i++)
				more |= inspect_newest(v, &plan->partitions[i]);
	}
	return !v->session->failed;
}

/* --- Configs */

static config *
find_config(const struct kp_restore_topic_req *q, struct rk_str name)
{
	for (int32_t i = 0; i < q->configs.len; i++)
		if (rk_str_eq(q->configs.at[i].name, name))
			return &q->configs.at[i];
	return NULL;
}

/* The null string deletes the config. */
static void
set_config(struct kp_restore_topic_req *q, struct rk_str name, struct rk_str value)
{
	config *old = find_config(q, name);

	if (old != NULL)
		*old = q->configs.at[--q->configs.len];
	if (value.len >= 0)
		q->configs.at[q->configs.len++] = (config){name, value};
}

/* The former brokers' default retention is unknown, and a shorter one here would delete the restored records. */
static bool
choose_configs(struct cmd_inventory *v, struct cmd_plan *plan)
{
	static const char *const unlimited[] = {"retention.ms", "retention.bytes"};
	static const char *const dropped[] = {"remote.storage.enable", "leader.replication.throttled.replicas",
	    "follower.replication.throttled.replicas"};
	const struct cmd_args *a = v->session->args;
	const struct rk_json *saved = plan->topic->newest.configs;
	struct kp_restore_topic_req *q = &plan->request;
	size_t room = (saved == NULL ? 0 : saved->count) + a->count + rk_countof(unlimited);
	const char *text;

	if ((q->configs.at = cmd_inventory_alloc(v, room * sizeof *q->configs.at)) == NULL)
		return false;
	for (const struct rk_json *c = saved == NULL ? NULL : saved->first; c != NULL; c = c->next)
		q->configs.at[q->configs.len++] = (config){c->name, c->text};
	for (uint32_t i = 0; i < rk_countof(dropped); i++)
		set_config(q, rk_str_of(dropped[i]), RK_STR_NULL);
	for (uint32_t i = 0; (text = cmd_nth(a, "delete-config", i)) != NULL; i++)
		set_config(q, rk_str_of(text), RK_STR_NULL);
	for (uint32_t i = 0; (text = cmd_nth(a, "config", i)) != NULL; i++)
		set_config(q, (struct rk_str){text, (int32_t)strcspn(text, "=")}, rk_str_of(strchr(text, '=') + 1));
	for (uint32_t i = 0; i < rk_countof(unlimited); i++)
		if (find_config(q, rk_str_of(unlimited[i])) == NULL)
			set_config(q, rk_str_of(unlimited[i]), rk_lit("-1"));
	printf("  configs:");
	for (const config *c = q->configs.at; c < q->configs.at + q->configs.len; c++)
		printf(" %s", cmd_inventory_text(v, "%.*s=%.*s", c->name.len, c->name.at, c->value.len, c->value.at));
	putchar('\n');
	return !v->session->failed;
}

/* --- Offsets and losses */

static void rk_format(3, 4)
loss(struct cmd_plan *plan, const struct cmd_plan_partition *p, const char *fmt, ...)
{
	va_list ap;

	plan->loses = true;
	printf("  partition %d: LOSS: ", p->stored->index);
	va_start(ap, fmt);
	vprintf(fmt, ap);
	va_end(ap);
	putchar('\n');
}

/* Negative: there is none. */
static int64_t
retention_limit(const struct cmd_plan *plan, const char *key)
{
	int64_t limit;

	return rk_str_int(rk_str_trim(find_config(&plan->request, rk_str_of(key))->value), &limit) ? limit : -1;
}

/* Only Kafka stores no log start. Beside rookery's segments, a missing descriptor shows an incomplete bucket. */
static bool
only_kafka_wrote(const struct cmd_plan_partition *p)
{
	for (const struct cmd_stored_segment *g = p->stored->segments; g != NULL; g = g->next)
		if (g->own_format)
			return false;
	return p->stored->log_start < 0;
}

static void
choose_offsets(struct cmd_plan *plan, struct cmd_plan_partition *p, int64_t expired_before_ms)
{
	int64_t max_bytes = retention_limit(plan, "retention.bytes"), first_bytes = 0, bytes = 0, expired_end = 0;
	uint32_t segments = 0;

	p->start = p->end = rk_max(p->stored->log_start, 0);
	for (const struct cmd_stored_segment *g = p->stored->segments; g != NULL; g = g->next) {
		const struct st_remote_segment *s = &g->segment;
		int64_t end = !cmd_plan_usable(g) || p->newest == NULL ? 0
		    : cmd_restored_end(s, &p->inspection.epochs, tip_of(p->stored, &p->newest->segment).end);
		if (end <= rk_max(p->end, s->start))
			continue;
		if (s->start > p->end && (segments > 0 || !only_kafka_wrote(p)))
			loss(plan, p, "no intact segment has the offsets %" PRId64 " to %" PRId64, p->end, s->start - 1);
		if (segments++ == 0)
			expired_end = p->start = p->end = rk_max(p->start, s->start);
		if (expired_end == p->end && s->max_ms < expired_before_ms)
			expired_end = end;
		p->end = end;
		bytes += s->bytes;
		if (segments == 1)
			first_bytes = s->bytes;
	}
	printf("  partition %d: start offset %" PRId64 ", end offset %" PRId64 ", segments %u, bytes %" PRId64 "\n",
	    p->stored->index, p->start, p->end, segments, bytes);
	if (expired_end > p->start)
		loss(plan, p, "retention.ms would delete the offsets below %" PRId64 " from the store at once; "
		    "--config retention.ms=-1 keeps them", expired_end);
	if (segments > 0 && max_bytes >= 0 && bytes - first_bytes >= max_bytes)
		loss(plan, p, "retention.bytes would delete up to %" PRId64 " bytes from the store at once; "
		    "--config retention.bytes=-1 keeps them", bytes - max_bytes);
}

static void
report_damage(struct cmd_plan *plan, const struct cmd_plan_partition *p)
{
	uint32_t removed = 0;

	if (p->stored->damage != NULL)
		loss(plan, p, "%s", p->stored->damage);
	for (const struct cmd_stored_segment *g = p->stored->segments; g != NULL; g = g->next)
		if (g->described && st_restore_point_removes(&p->stored->point, &g->segment))
			removed++;
		else if (g->described && tip_of(p->stored, &g->segment).epoch < 0)
			printf("  partition %d: left out, because the log had dropped them: offsets %" PRId64 " to %" PRId64 " of leader "
			    "epoch %d\n", p->stored->index, g->segment.start, g->segment.end - 1, st_epochs_last(&g->segment.epochs));
		else if (g->damage != NULL)
			loss(plan, p, "the segment at offset %" PRId64 " is left out: %s", g->segment.start, g->damage);
		else if (g->described && !cmd_plan_usable(g) && tip_of(p->stored, &g->segment).end > p->end)
			loss(plan, p, "the segment at offset %" PRId64 " lacks its .log or .indexes object", g->segment.start);
		else if (cmd_plan_usable(g) && tip_of(p->stored, &g->segment).end > p->end)
			loss(plan, p, "the segment with the offsets %" PRId64 " to %" PRId64 " is left out: it belongs "
			    "to another history than the segment with the highest leader epoch", g->segment.start, g->segment.end - 1);
	if (removed > 0)
		printf("  partition %d: left out, because --restore --partition has removed them: segments %u\n", p->stored->index,
		    removed);
}

bool
cmd_plan_complete(struct cmd_inventory *v, struct cmd_plan *plan)
{
	const struct cmd_stored_topic *t = plan->topic;
	bool described = t->newest.configs != NULL;
	int64_t factor = cmd_number(v->session->args, "replication-factor", described ? t->newest.replication_factor : -1);
	char id[RK_UUID_TEXT];

	plan->request = (struct kp_restore_topic_req){.name = t->name, .topic_id = t->id, .num_partitions = t->partition_count,
	    .replication_factor = (int16_t)factor, .source_epoch = t->leader_epoch, .partition_index = -1};
	printf("Topic %s: ID %s, partitions %d, replication factor %s\n", t->name.at, rk_uuid_text(t->id, id),
	    t->partition_count, factor < 0 ? "default" : cmd_inventory_text(v, "%" PRId64, factor));
	if (!described)
		puts("  The store has no configs or log start offsets for it, and it may have had more partitions.");
	if (!choose_configs(v, plan))
		return false;
	int64_t retention_ms = retention_limit(plan, "retention.ms");
	bool expires = retention_ms >= 0;
	for (uint32_t i = 0; i < plan->count; i++) {
		choose_offsets(plan, &plan->partitions[i], expires ? rk_wall(host_env(v->session->world)) - retention_ms : INT64_MIN);
		report_damage(plan, &plan->partitions[i]);
	}
	if (plan->count < (uint32_t)t->partition_count)
		printf("  Partitions without objects, which start empty: %u\n", (uint32_t)t->partition_count - plan->count);
	return true;
}
