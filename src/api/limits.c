/* limits.c - see limits.h. doc/reference/resource-limits.md states the limits and what requests of that size cost. */
#include "src/api/limits.h"
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/large.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/tenant.h"

enum { RESOURCES_MAX = 20000, TENANT_RESOURCES_MAX = 3000 };

/* A request may have `fixed` entries. In a large cluster it may have more: enough to name everything that exists.
 * A member of a tenant may have `of_tenant` entries, or enough to name all topics that it may describe. */
struct limit {
	uint32_t fixed, of_tenant;
	uint8_t per_topic, per_partition, per_group;
};

static const struct limit usual = { 25000, 15000, 1, 1, 0 }, limits[] = {
	/* Only decoding happens at once. */
	[KP_FIND_COORDINATOR] = { 200000, 50000, 0, 0, 0 },
	[KP_DESCRIBE_GROUPS] = { 200000, 50000, 0, 0, 0 },
	[KP_CONSUMER_GROUP_DESCRIBE] = { 200000, 50000, 0, 0, 0 },
	[KP_SHARE_GROUP_DESCRIBE] = { 200000, 50000, 0, 0, 0 },
	[KP_STREAMS_GROUP_DESCRIBE] = { 200000, 50000, 0, 0, 0 },
	[KP_DESCRIBE_TRANSACTIONS] = { 200000, 50000, 0, 0, 0 },
	[KP_DESCRIBE_CONFIGS] = { 100000, 50000, 10, 0, 0 },
	[KP_OFFSET_FETCH] = { 200000, 50000, 1, 1, 0 }, /* each group is one piece */
	[KP_STREAMS_GROUP_HEARTBEAT] = { 500000, 12000, 4, 4, 0 }, /* its handler has further limits */
	/* Entries are cheap. */
	[KP_SHARE_FETCH] = { 100000, 50000, 2, 2, 0 },
	[KP_SHARE_ACKNOWLEDGE] = { 100000, 50000, 2, 2, 0 },
	[KP_METADATA] = { 50000, 50000, 2, 0, 0 },
	[KP_JOIN_GROUP] = { 50000, 50000, 0, 0, 0 },
	[KP_SYNC_GROUP] = { 50000, 50000, 0, 0, 0 },
	[KP_LEAVE_GROUP] = { 50000, 50000, 0, 0, 0 },
	/* A topic can be in two lists. */
	[KP_FETCH] = { 25000, 15000, 2, 1, 0 },
	[KP_CONSUMER_GROUP_HEARTBEAT] = { 25000, 10000, 2, 1, 0 },
	[KP_SHARE_GROUP_HEARTBEAT] = { 25000, 10000, 1, 1, 0 },
	[KP_DELETE_GROUPS] = { 25000, 15000, 0, 0, 1 },
	/* Kafka's controller writes 10,000 records for a request at most. A partition comes with its replicas. */
	[KP_CREATE_TOPICS] = { 50000, 25000, 0, 0, 0 },
	[KP_CREATE_PARTITIONS] = { 50000, 15000, 0, 0, 0 },
	[KP_ALTER_PARTITION_REASSIGNMENTS] = { 50000, 15000, 1, 4, 0 }, /* tools also name partitions that need no change */
	[KP_DELETE_TOPICS] = { 25000, 15000, 0, 0, 0 },
	[KP_CREATE_ACLS] = { 25000, 15000, 0, 0, 0 },
	[KP_DELETE_ACLS] = { 25000, 15000, 0, 0, 0 },
	[KP_ALTER_USER_SCRAM_CREDENTIALS] = { 4000, 4000, 0, 0, 0 }, /* each needs three digests */
	/* MirrorMaker 2 sends every config of every topic in one request. */
	[KP_ALTER_CONFIGS] = { 50000, 40000, 40, 0, 0 },
	[KP_INCREMENTAL_ALTER_CONFIGS] = { 50000, 40000, 40, 0, 0 },
};

static bool
is_planned(int16_t key)
{
	return (api_row(key)->where & API_RUNS) == API_CONTROL;
}

static const struct limit *
limit_of(int16_t key)
{
	rk_assert(key >= 0);
	return (size_t)key < rk_countof(limits) && limits[key].fixed > 0 ? &limits[key] : &usual;
}

static uint64_t
count_groups(const struct api_shared *shared)
{
	struct coord_shard *s = NULL;
	bool loading = false;
	uint64_t n = 0;

	while (shared->groups != NULL && (s = coord_walk(shared->groups, s, &loading)) != NULL)
		for (struct coord_group *g = coord_group_walk(s, NULL); g != NULL; g = coord_group_walk(s, g))
			n++;
	return n;
}

static uint32_t
fixed_entries(const struct tenant *t, int16_t key)
{
	return t == NULL ? limit_of(key)->fixed : limit_of(key)->of_tenant;
}

static uint32_t
fixed_resources(const struct tenant *t)
{
	return t == NULL ? RESOURCES_MAX : TENANT_RESOURCES_MAX;
}

struct size {
	uint64_t topics, partitions;
};

/* Of the topics that the tenant owns or who (may be NULL) may describe. Without a tenant, of the cluster. */
static struct size
size_of(const struct api_shared *shared, const struct tenant *t, struct access_who *who)
{
	struct size size = { 0 };
	struct meta_topics walk;
	struct meta_view view;

	meta_view_begin(shared->image, &view);
	if (t == NULL || shared->book == NULL) {
		size = (struct size){ meta_topics_count(&view), meta_partitions_count(&view) };
	} else {
		for (bool more = meta_topics_begin(&walk, &view, rk_lit("")); more; more = meta_topics_next(&walk))
			if ((t->prefix.len > 0 && rk_str_has_prefix(walk.topic.name, t->prefix))
			    || (who != NULL && access_judge(shared->book, who, ACCESS_DESCRIBE, ACCESS_TOPIC, walk.topic.name).allowed)) {
				size.topics++;
				size.partitions += (uint64_t)walk.topic.partitions;
			}
		meta_topics_end(&walk);
	}
	meta_view_end(&view);
	return size;
}

uint32_t
api_entries_max(const struct api_shared *shared, const struct tenant *t, struct access_who *who, int16_t key)
{
	const struct limit *l = limit_of(key);
	struct size size = l->per_topic > 0 ? size_of(shared, t, who) : (struct size){ 0 };
	uint64_t all = l->per_topic * size.topics + l->per_partition * size.partitions;

	if (l->per_group > 0)
		all += l->per_group * (t == NULL ? count_groups(shared) : (uint64_t)tenant_used(t, TENANT_GROUPS));
	return (uint32_t)rk_min(rk_max(all, (uint64_t)fixed_entries(t, key)), (uint64_t)INT32_MAX);
}

uint32_t
api_resources_max(const struct api_shared *shared, const struct tenant *t, struct access_who *who, int16_t key)
{
	if (key != KP_ALTER_CONFIGS && key != KP_INCREMENTAL_ALTER_CONFIGS)
		return INT32_MAX;
	uint64_t topics = size_of(shared, t, who).topics;
	return (uint32_t)rk_max(topics, (uint64_t)fixed_resources(t));
}

const char *
api_limits_text(const struct api_call *c, char to[API_LIMITS_TEXT])
{
	const struct tenant *t = api_caller_tenant(c);
	uint32_t resources = api_resources_max(c->shared, t, c->who, c->head.key);
	int len = resources == INT32_MAX ? 0 : snprintf(to, 32, "%u resources or ", resources);

	len += snprintf(to + len, 32, "%u list entries", api_entries_max(c->shared, t, c->who, c->head.key));
	if (t != NULL)
		snprintf(to + len, (size_t)(API_LIMITS_TEXT - len), ", which is the limit for tenant %.50s", t->name.at);
	return to;
}

static enum rk_err
read_body(struct api_call *c, const void *body, size_t len, int64_t entries)
{
	size_t used; /* Kafka, too, ignores bytes after the body */

	return kp_read_limited(c->api->req, c->head.version, body, len, &c->arena, c->req, &used, entries);
}

static bool
has_own_error(const struct kp_desc *response, int16_t version)
{
	for (const struct kp_field *f = response->field; f < response->field + response->plain; f++)
		if (strcmp(f->name, "error_code") == 0)
			return version >= f->from && version <= f->to;
	return false;
}

static enum rk_err
read_entries(struct api_call *c, const void *body, size_t len)
{
	int16_t key = c->head.key;
	const struct tenant *t = api_caller_tenant(c);
	enum rk_err err = read_body(c, body, len, fixed_entries(t, key));

	if (err != RK_MESSAGE_TOO_LARGE)
		return err;
	/* Replication and the other requests between nodes grow with the cluster, and must never be refused.
	 * IncrementalAlterConfigs is not one of them: it needs ClusterAction only for a controller's loggers.
	 * Neither is ListOffsets, whose limit already grows with the number of partitions. */
	if (key != KP_INCREMENTAL_ALTER_CONFIGS && key != KP_LIST_OFFSETS
	    && api_names(key, ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER) && api_sees_cluster(c, ACCESS_CLUSTER_ACTION))
		return read_body(c, body, len, INT64_MAX);
	uint32_t most = api_entries_max(c->shared, t, c->who, key);
	if (most > fixed_entries(t, key) && (err = read_body(c, body, len, most)) != RK_MESSAGE_TOO_LARGE)
		return err;
	if (!is_planned(key))
		return err;
	c->too_long = true;
	if (!has_own_error(c->api->res, c->head.version))
		return read_body(c, body, len, 2 * (int64_t)most); /* up to here, the refusal names each entry */
	kp_defaults(c->api->req, c->req);
	return RK_OK;
}

static int32_t
resources_of(const struct api_call *c)
{
	if (c->head.key == KP_ALTER_CONFIGS)
		return ((const struct kp_alter_configs_req *)c->req)->resources.len;
	if (c->head.key == KP_INCREMENTAL_ALTER_CONFIGS)
		return ((const struct kp_incremental_alter_configs_req *)c->req)->resources.len;
	return 0;
}

enum rk_err
api_read_request(struct api_call *c, const void *body, size_t len)
{
	enum rk_err err = read_entries(c, body, len);

	if (err != RK_OK || resources_of(c) <= TENANT_RESOURCES_MAX)
		return err;
	int64_t most = api_resources_max(c->shared, api_caller_tenant(c), c->who, c->head.key);
	c->too_long |= resources_of(c) > most;
	return resources_of(c) > 2 * most ? RK_MESSAGE_TOO_LARGE : RK_OK;
}

void
api_refuse_too_long(struct api_call *c)
{
	char text[API_LIMITS_TEXT];

	rk_assert(c->too_long);
	api_fail(c, RK_INVALID_REQUEST, rk_arena_print(&c->arena, "The request has more than %s. Split it.",
	    api_limits_text(c, text)));
}
