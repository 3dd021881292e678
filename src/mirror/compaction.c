/* compaction.c - lets a replica compact only those records of a mirror topic that the source could compact too.
 *
 * The copied configs may be outdated. A replica whose log is due notes its high watermark, and then reads the configs
 * from the partition's leader at the source. The result is a permit for the records below that offset. Permits are
 * kept only in memory, and depend on neither the coordinator nor the local leader. A source that is itself a mirror
 * may have outdated configs too, so it adds its own permit, which narrows this one.
 *
 * A mirror runs one check at a time, on one connection. It asks any broker for the leaders of a batch of partitions,
 * and then each leader in turn: Metadata shows that it is the right one, and DescribeConfigs follows. Nothing is
 * retried here, because the cleaner asks again. */
#include "base/formats/escape.h"
#include "base/logging/rare.h"
#include "base/mem.h"
#include "base/set.h"
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/metadata.h"
#include "src/core/problems.h"
#include "src/meta/mirror/patterns.h"
#include "src/mirror/inside.h"
#include "src/mirror/redpanda.h"
#include "storage/log/compact.h"

enum { TOPIC_RESOURCE = 2, BATCH_MAX = 2000, RETRY_MS = 1000, RETRY_MAX_MS = 300000, QUIET_FAILURES = 4 };
enum { POLICY, MIN_LAG, DELETE_RETENTION, KEYS };
static const char *const keys[KEYS] = { "cleanup.policy", "min.compaction.lag.ms", "delete.retention.ms" };

struct grant {
	int64_t limit, at_ms;                    /* the high watermark and the time, before the source was asked */
	int64_t min_lag_ms, delete_retention_ms; /* the source's; 0 if they are not copied */
};

struct permit {
	struct rk_node node;
	struct core_partition *at;
	struct grant granted, wanted;
	struct rk_list link; /* in a list of the check, or in none */
	int32_t leader;      /* at the source */
	int32_t epoch;       /* of the last record. A leader in an earlier epoch has been replaced */
	bool asked;          /* it is in the check's list of that name */
	bool located;        /* by the last response */
	int64_t retry_ms;
	int64_t failing_ms;  /* when the first of the failed requests in a row was made; INT64_MAX: none */
	uint32_t failures;   /* in a row, counting only those before which the log had grown */
	int64_t failed_limit;
};

struct mirror_check {
	struct mirror_fetcher fetcher; /* it has no partitions, and is not in the mirror's list */
	struct rk_list waiting, batch, asked;
	uint32_t copied;               /* a bit for each of keys */
	bool describes;                /* the request for asked is DescribeConfigs */
	bool keeps_connection;         /* for the next request */
};

static uint64_t
hash_of(const struct core_partition *at)
{
	return rk_hash(&at->topic->id, sizeof at->topic->id, (uint64_t)at->index);
}

static struct permit *
find(const struct mirror_set *s, const struct core_partition *at)
{
	if (at == NULL || s->permits.count == 0)
		return NULL;
	for (struct rk_node *n = rk_map_first(&s->permits, hash_of(at)); n != NULL; n = rk_map_next(n))
		if (rk_of(n, struct permit, node)->at == at)
			return rk_of(n, struct permit, node);
	return NULL;
}

static struct permit *
first(const struct rk_list *list)
{
	return rk_list_empty(list) ? NULL : rk_of(list->next, struct permit, link);
}

static void
move(struct mirror_check *k, struct permit *p, struct rk_list *list)
{
	rk_list_del(&p->link);
	if (list != NULL)
		rk_list_add(list, &p->link);
	p->asked = list == &k->asked;
	p->located = false;
}

/* The pause is half as long as the requests have been failing, so it grows exponentially. */
static void
fail(struct mirror_check *k, struct permit *p, const char *why)
{
	int64_t now_ms = rk_now(k->fetcher.mirror->set->env);
	char effect[400];

	move(k, p, NULL);
	p->failing_ms = rk_min(p->failing_ms, p->wanted.at_ms);
	p->retry_ms = rk_max(p->retry_ms, now_ms + rk_min(rk_max((now_ms - p->failing_ms) / 2, RETRY_MS), RETRY_MAX_MS));
	if (p->wanted.limit == p->failed_limit)
		return;
	p->failed_limit = p->wanted.limit;
	if (++p->failures <= QUIET_FAILURES)
		return;
	snprintf(effect, sizeof effect, "grows without compaction, because the source of mirror %s does not confirm its "
	    "configs: %.200s", k->fetcher.mirror->name, why);
	core_problem_replica(p->at, CORE_UNCLEANABLE, RK_INVALID_CONFIG, effect);
}

static void
fail_asked(struct mirror_check *k, const char *why)
{
	while (first(&k->asked) != NULL)
		fail(k, first(&k->asked), why);
}

/* --- responses */

static struct permit *
find_asked(const struct mirror_check *k, struct core_topic *t, int32_t index)
{
	const struct mirror *m = k->fetcher.mirror;
	struct permit *p = find(m->set, core_partition(t, index));

	return p != NULL && p->asked && strcmp(t->mirror->mirror, m->name) == 0 ? p : NULL;
}

static void
locate(struct mirror_check *k, const struct kp_metadata_res_topics *from)
{
	struct core_topic *t = from->error_code != 0 ? NULL : mirror_local_topic(k->fetcher.mirror, from->name);

	if (t == NULL || t->mirror == NULL || !(rk_uuid_zero(from->topic_id) || rk_uuid_zero(t->mirror->source_id)
	    || rk_uuid_eq(from->topic_id, t->mirror->source_id)))
		return;
	for (int32_t i = 0; i < from->partitions.len; i++) {
		const struct kp_metadata_res_topics_partitions *o = &from->partitions.at[i];
		struct permit *p = find_asked(k, t, o->partition_index);
		if (p == NULL || o->leader_id < 0 || o->leader_epoch < p->epoch)
			continue;
		p->leader = o->leader_id;
		if (k->fetcher.broker == MIRROR_ANY_BROKER)
			move(k, p, &k->batch);
		else
			p->located = p->leader == k->fetcher.broker;
	}
}

static void
on_metadata(struct mirror_check *k, const struct kp_metadata_res *res)
{
	struct mirror *m = k->fetcher.mirror;

	if (m->conf.source_cluster_id.len > 0 && !rk_str_eq(m->conf.source_cluster_id, res->cluster_id)) {
		fail_asked(k, "its cluster ID has changed");
		return;
	}
	m->set->transport.source_learn(m->source, res);
	for (int32_t i = 0; i < rk_min(res->topics.len, BATCH_MAX); i++)
		locate(k, &res->topics.at[i]);
	rk_list_each_safe(&k->asked, l, next)
		if (!rk_of(l, struct permit, link)->located)
			fail(k, rk_of(l, struct permit, link), "it reports no current leader for the partition");
}

/* Returns why the result permits no compaction, or NULL. */
static const char *
read_configs(const struct mirror_check *k, const struct kp_describe_configs_res_results *from, struct conf_topic *to)
{
	uint32_t missing = k->copied;

	*to = (struct conf_topic){ .cleanup_policy = CONF_COMPACT };
	if (from->error_code != 0)
		return rk_err_name(rk_err_of_wire(from->error_code));
	for (int32_t i = 0; i < from->configs.len; i++) {
		const struct kp_describe_configs_res_results_configs *c = &from->configs.at[i];
		for (int key = 0; key < KEYS; key++)
			if ((missing >> key & 1) && rk_str_is(c->name, keys[key]) && c->value.len >= 0
			    && conf_topic_apply(to, c->name, mirror_redpanda_value(c->name, c->value)) == RK_OK)
				missing &= ~(1u << key);
	}
	return missing != 0 ? "a value is missing or invalid"
	    : (to->cleanup_policy & CONF_COMPACT) == 0 ? "its cleanup.policy does not compact" : NULL;
}

/* A source that does not compact has no permit, which must not hold back a policy that is this cluster's own. */
static struct grant
narrowed(const struct mirror_check *k, struct grant g, const struct kp_describe_configs_res_results *from,
    int32_t index)
{
	static const struct kp_describe_configs_res_results_permits none;

	if (from->permits.len <= 0)
		return g;
	const struct kp_describe_configs_res_results_permits *own = index < from->permits.len
	    ? &from->permits.at[index] : &none;
	if (k->copied >> POLICY & 1)
		g.limit = rk_max(rk_min(g.limit, own->end_offset), 0);
	if (k->copied >> MIN_LAG & 1)
		g.min_lag_ms = rk_max(g.min_lag_ms, own->min_lag_ms);
	if (k->copied >> DELETE_RETENTION & 1)
		g.delete_retention_ms = rk_max(g.delete_retention_ms, own->delete_retention_ms);
	return g;
}

static void
on_configs(struct mirror_check *k, const struct kp_describe_configs_res_results *from)
{
	struct core_topic *t = mirror_local_topic(k->fetcher.mirror, from->resource_name);
	struct conf_topic source;
	const char *refusal = read_configs(k, from, &source);

	for (uint32_t i = 0; t != NULL && i < t->partitions; i++) {
		struct permit *p = find_asked(k, t, (int32_t)i);
		if (p == NULL)
			continue;
		rk_assert(p->located && p->leader == k->fetcher.broker);
		struct grant g = narrowed(k, (struct grant){ p->wanted.limit, p->wanted.at_ms, source.min_compaction_lag_ms,
		    source.delete_retention_ms }, from, (int32_t)i);
		if (refusal != NULL || (g.limit < p->wanted.limit && g.limit <= p->granted.limit)) {
			fail(k, p, refusal ?: "it is a mirror too, and its own source has not confirmed them");
			continue;
		}
		RK_RARE("mirror: the source permits a compaction");
		p->granted = g;
		p->failures = 0;
		p->failing_ms = INT64_MAX;
		move(k, p, NULL);
	}
}

static void
on_response(struct mirror_fetcher *f, const struct mirror_response *r)
{
	struct mirror_check *k = rk_of(f, struct mirror_check, fetcher);

	if (r->body == NULL) {
		fail_asked(k, r->why);
	} else if (!k->describes) {
		f->connection_number = r->connection;
		on_metadata(k, r->body);
	} else if (r->connection != f->connection_number) {
		fail_asked(k, "the connection was lost");
	} else {
		const struct kp_describe_configs_res *res = r->body;
		for (int32_t i = 0; i < rk_min(res->results.len, BATCH_MAX); i++)
			on_configs(k, &res->results.at[i]);
		fail_asked(k, "its response lacks the topic");
	}
	k->keeps_connection = r->body == NULL && f->broker == MIRROR_ANY_BROKER; /* it tries the next address */
	f->busy = false;
	mirror_fetcher_wake(f);
}

/* --- requests */

static void
ask(struct mirror_check *k)
{
	struct mirror_fetcher *f = &k->fetcher;
	const struct mirror *m = f->mirror;
	struct rk_arena *a = &f->arena;
	size_t count = rk_list_count(&k->asked);

	rk_assert(count > 0 && count <= BATCH_MAX);
	rk_arena_reset(a);
	struct rk_set seen = rk_set_make(a, (int32_t)count);
	struct kp_metadata_req *locates = rk_arena_get(a, 1, sizeof *locates);
	struct kp_describe_configs_req *describes = rk_arena_get(a, 1, sizeof *describes);
	struct kp_metadata_req_topics *topics = rk_arena_get(a, count, sizeof *topics);
	struct kp_describe_configs_req_resources *resources = rk_arena_get(a, count, sizeof *resources);
	struct rk_str *names = rk_arena_get(a, KEYS, sizeof *names);
	int32_t n = 0;
	rk_list_each(&k->asked, l) {
		struct rk_str name = rk_of(l, struct permit, link)->at->topic->name;
		if (a->over || rk_set_seen(&seen, name, 0))
			continue;
		topics[n].name = name = rk_arena_str(a, rk_str_from(name, (int32_t)rk_min(m->conf.topic_prefix.len, name.len)));
		resources[n++] = (struct kp_describe_configs_req_resources){ .resource_type = TOPIC_RESOURCE,
			.resource_name = name, .configuration_keys = { names, KEYS } };
	}
	if (a->over) {
		fail_asked(k, "there is no memory for the request");
		return;
	}
	for (int key = 0; key < KEYS; key++)
		names[key] = rk_str_of(keys[key]);
	*locates = (struct kp_metadata_req){ .topics = { topics, n }, .allow_auto_topic_creation = false };
	*describes = (struct kp_describe_configs_req){ .resources = { resources, n }, .include_permits = true };
	f->busy = m->set->transport.request(f->connection, k->describes
	    ? &(struct mirror_request){ KP_DESCRIBE_CONFIGS, 1, 4, m->conf.request_timeout_ms, describes }
	    : &(struct mirror_request){ KP_METADATA, 7, 12, m->conf.request_timeout_ms, locates });
	if (!f->busy)
		fail_asked(k, "its leader has no known address");
}

/* A definition that cannot be read does not show that a config is this cluster's own. */
static uint32_t
copied_keys(const struct mirror *m, struct rk_arena *a)
{
	struct meta_patterns excluded = { 0 };
	struct conf_mirror conf;
	struct meta_view view;
	struct rk_str why;
	uint32_t copied = 0;

	meta_view_begin(core_image(m->set->core), &view);
	bool valid = meta_mirror_conf(&view, rk_str_of(m->name), a, &conf, &why)
	    && meta_patterns_add_list(&excluded, conf.topic_properties_exclude, a, &why);
	meta_view_end(&view);
	for (int key = 0; key < KEYS; key++)
		if (!valid || (conf.sync_topic_configs_enabled && !meta_patterns_match(&excluded, rk_str_of(keys[key]))))
			copied |= 1u << key;
	meta_patterns_free(&excluded);
	return copied;
}

static void
begin_batch(struct mirror_check *k)
{
	const struct mirror *m = k->fetcher.mirror;
	struct permit *p;

	k->copied = copied_keys(m, &k->fetcher.arena);
	for (int i = 0; i < BATCH_MAX && (p = first(&k->waiting)) != NULL; i++) {
		move(k, p, NULL);
		p->leader = MIRROR_ANY_BROKER;
		if (k->copied == 0)
			p->granted = (struct grant){ .limit = INT64_MAX };
		else if (m->source == NULL)
			fail(k, p, "the connection settings are unusable on this broker");
		else if (p->at->topic->mirror->state == META_MIRROR_MIRRORING)
			move(k, p, &k->batch);
	}
}

static void
disconnect(struct mirror_fetcher *f)
{
	if (f->connection != NULL)
		f->mirror->set->transport.connection_free(f->connection);
	f->connection = NULL;
}

/* Selects the partitions to ask the next broker about, and connects to it. */
static void
next_broker(struct mirror_check *k)
{
	struct mirror_fetcher *f = &k->fetcher;
	const struct mirror_transport *t = &f->mirror->set->transport;

	if (!k->keeps_connection)
		disconnect(f);
	rk_arena_reset(&f->arena);
	if (rk_list_empty(&k->batch) && !rk_list_empty(&k->waiting))
		begin_batch(k);
	if (rk_list_empty(&k->batch))
		return;
	f->broker = first(&k->batch)->leader;
	rk_assert(f->connection == NULL || f->broker == MIRROR_ANY_BROKER);
	rk_list_each_safe(&k->batch, l, next)
		if (rk_of(l, struct permit, link)->leader == f->broker)
			move(k, rk_of(l, struct permit, link), &k->asked);
	if (f->connection == NULL)
		f->connection = t->connection_new(t->arg, f->mirror->source, f->broker, f);
}

static void
on_timer(struct rk_timer *timer, int64_t now_ms)
{
	struct mirror_check *k = rk_of(timer, struct mirror_check, fetcher.timer);

	(void)now_ms;
	if (k->fetcher.busy || core_stopping(k->fetcher.mirror->set->core))
		return;
	k->describes = !rk_list_empty(&k->asked);
	if (!k->describes)
		next_broker(k);
	if (!rk_list_empty(&k->asked))
		ask(k);
	if (!k->fetcher.busy && !(rk_list_empty(&k->batch) && rk_list_empty(&k->waiting)))
		mirror_fetcher_wake(&k->fetcher);
}

/* --- life cycle */

static struct mirror_check *
check_of(struct mirror *m)
{
	(void)mirror_usable(m); /* loads the definition, which can end a check */
	if (m->check != NULL)
		return m->check;
	struct mirror_check *k = m->check = rk_new(struct mirror_check);
	k->fetcher = (struct mirror_fetcher){ .mirror = m, .on_response = on_response,
		.timer = { .at_ms = INT64_MAX, .fire = on_timer } };
	rk_arena_init(&k->fetcher.arena, MIRROR_ARENA_MAX);
	rk_list_init(&k->waiting);
	rk_list_init(&k->batch);
	rk_list_init(&k->asked);
	return k;
}

void
mirror_check_free(struct mirror *m)
{
	struct mirror_check *k = m->check;
	struct permit *p;

	if (k == NULL)
		return;
	while ((p = first(&k->waiting)) != NULL || (p = first(&k->batch)) != NULL || (p = first(&k->asked)) != NULL)
		move(k, p, NULL);
	disconnect(&k->fetcher);
	rk_timer_stop(m->set->timers, &k->fetcher.timer);
	rk_arena_free(&k->fetcher.arena);
	rk_mem_put(k);
	m->check = NULL;
}

static void
request_permit(void *set, struct core_partition *at)
{
	struct mirror_set *s = set;
	struct permit *p = find(s, at);
	int32_t epoch = st_log_record_epoch(at->log);
	int64_t now_ms = rk_now(s->env);

	rk_assert(core_read_only(at));
	if (p == NULL) {
		p = rk_new(struct permit);
		*p = (struct permit){ .at = at, .retry_ms = now_ms, .failing_ms = INT64_MAX };
		rk_list_init(&p->link);
		rk_map_add(&s->permits, &p->node, hash_of(at));
	}
	if (!rk_list_empty(&p->link) || now_ms < p->retry_ms || epoch == ST_EPOCH_UNREAD)
		return;
	struct mirror_check *k = check_of(mirror_get(s, at->topic->mirror->mirror));
	p->wanted = (struct grant){ .limit = at->high, .at_ms = now_ms };
	p->epoch = epoch;
	p->retry_ms = rk_after(now_ms, core_settings(s->core)->log_cleaner_backoff_ms);
	move(k, p, &k->waiting);
	mirror_fetcher_wake(&k->fetcher);
}

static int64_t
apply_permit(void *set, const struct core_partition *at, struct st_compact_rules *rules)
{
	const struct mirror_set *s = set;
	const struct permit *p = find(s, at);

	if (p == NULL)
		return 0;
	const struct grant *g = &p->granted;
	if (g->min_lag_ms > 0) /* a record must have been old enough when the source was asked */
		rules->min_lag_ms = rk_max(rules->min_lag_ms, rk_after(rk_now(s->env) - g->at_ms, g->min_lag_ms));
	rules->delete_retention_ms = rk_max(rules->delete_retention_ms, g->delete_retention_ms);
	return g->limit;
}

static void
forget(void *set, struct core_partition *at)
{
	struct mirror_set *s = set;
	struct permit *p = find(s, at);

	if (p == NULL)
		return;
	rk_list_del(&p->link);
	rk_map_del(&s->permits, &p->node);
	rk_mem_put(p);
}

/* This includes a change of the keys that the mirror copies. */
static void
on_config(void *set, struct core_partition *at, enum core_config_change change)
{
	(void)change;
	forget(set, at);
}

void
mirror_permits_free(struct mirror_set *s)
{
	struct rk_node *n = s->permits.count == 0 ? NULL : rk_map_walk(&s->permits, NULL);
	struct rk_list all;

	rk_assert(rk_list_empty(&s->mirrors));
	rk_list_init(&all);
	for (; n != NULL; n = rk_map_walk(&s->permits, n))
		rk_list_add(&all, &rk_of(n, struct permit, node)->link);
	rk_list_each_safe(&all, l, next)
		rk_mem_put(rk_of(l, struct permit, link));
	rk_map_free(&s->permits);
}

const struct core_observer mirror_permit_observer = { .on_rewind = forget, .on_config = on_config, .on_remove = forget,
	.request_permit = request_permit, .apply_permit = apply_permit };
