/* lists_fill.c - builds a request from its schema. One list is long, and every other list has one entry. */
#include "base/set.h"
#include "tests/node/lists.h"
#include <fnmatch.h>

/* The first match counts. A field that matches nothing keeps its default. */
static const struct lists_rule general[] = {
	/* The actions are PAUSE, SYNC and PLAN (protocol/mirror.h). */
	{ "*.mirror", "m", NULL }, { "alter_mirror.action", "6", NULL }, { "update_mirror_topics.*.operation", "2", NULL },
	{ "sync_mirror.mode", "3", NULL }, { "sync_mirror.timeout_ms", "100", NULL }, { "*_mirror.configs", "none", NULL },
	{ "*_mirror.patterns", "t.*", "t#" }, { "*_mirror.exclude", "none", "t#" }, { "alter_mirror.topic_ids", "null", "t#" },
	{ "describe_mirrors.topics", "t#", NULL }, { "*.mirror_replaces", "none", "-1" },
	{ "update_mirror_topics.acls", "none", NULL }, { "update_mirror_topics.groups", "none", NULL },
	{ "report_log_ends.*.end_offset", "10", NULL }, { "report_log_ends.*.start_offset", "0", NULL },

	{ "create_topics.topics.name", "new@", "t#" }, { "create_topics.*.assignments", "none", NULL },
	{ "create_partitions.*.assignments", "null", NULL }, { "create_partitions.validate_only", "1", NULL },
	{ "create_partitions.topics.name", "t1", "t#" }, { "*.count", "2", NULL },
	{ "*.num_partitions", "-1", NULL }, { "create_topics.*.replication_factor", "-1", NULL },
	{ "*.configs.name", "retention.ms", "key#" }, { "*.configs.value", "100000@", NULL },
	/* Not all configs: the simulated network would copy 100 MB in one piece. */
	{ "*.configuration_keys", "retention.ms", "key#" }, { "*.include_*", "1", NULL },

	{ "create_acls.*.resource_name", "t#", NULL }, { "*.resource_name_filter", "t#", NULL },
	{ "*.principal", "User:p#", NULL }, { "*.principal_filter", "User:p#", NULL }, { "*acls.*.host*", "*", NULL },
	{ "*.resource_type*", "2", NULL }, { "*.operation", "3", NULL }, { "*.permission_type", "3", NULL },
	{ "*.principal_type", "User", NULL }, { "*.principal_name", "p#", NULL },
	{ "*.entity_type", "user", "type#" }, { "*.entity_name", "p#", NULL }, { "*.match", "p#", NULL },
	{ "*.ops.key", "producer_byte_rate", "key#" }, { "*.ops.value", "1000", NULL },
	{ "*.deletions", "none", NULL }, { "*.upsertions", "none", NULL }, { "*.mechanism", "1", NULL },
	{ "*.iterations", "4096", NULL }, { "*.salt", "salt", NULL }, { "*.salted_password", "password", NULL },

	{ "*.broker_id", "1", NULL }, { "*.broker_ids", "1", "#" }, { "*.replicas", "1", "#" }, { "*.new_isr", "1", "#" },
	{ "*.log_dirs", "#", NULL }, { "*_log_dirs", "none", "#" }, { "*.directories.id", "#", NULL },
	{ "*.controller_id", "7", NULL }, { "*.feature", "feature#", NULL }, { "*.host", "localhost", NULL },

	{ "streams_group_heartbeat.*_tasks", "none", NULL }, { "*.source_topic_regex", "none", "0" },
	{ "*.state_changelog_topics", "none", NULL }, { "*.repartition_sink_topics", "r@-0", "r@-#" },
	{ "*.copartition_groups.*_topics", "0", NULL },
	{ "*.state_changelog_topics.name", "c@-#", NULL }, { "*.repartition_source_topics.name", "r@-0", "r@-#" },
	{ "*.subtopologies.source_topics", "t#", NULL }, { "*_topics.partitions", "0", NULL },
	{ "*.subtopology_id", "s#", NULL }, { "*.process_id", "process", NULL }, { "*.key", "key#", NULL },
	{ "*.source.node_type", "1", NULL }, { "*.node_type", "2", NULL }, { "*.source_topics", "t#", NULL },
	{ "*.stores", "store#", NULL }, { "*.successors", "node#", NULL },

	{ "*_heartbeat.group_id", "beat@", NULL }, { "*_update.group_id", "beat@", NULL },
	{ "*_describe.group_ids", "beat@-#", NULL }, { "join_group.group_id", "join@", NULL },
	{ "*share_group_offsets.*group_id", "share@", NULL }, { "*share_group_state*.group_id", "state", NULL },
	{ "share_*.group_id", "share@", NULL }, { "*.group_id", "g#", NULL }, { "*.group_ids", "g#", NULL },
	{ "*.groups", "g#", NULL }, { "*.groups_names", "g#", NULL }, { "*.coordinator_keys", "g#", NULL },
	{ "*commit.member_id", "", NULL }, { "offset_fetch.*.member_id", "null", NULL }, { "join_group.member_id", "", NULL },
	{ "join_group.group_instance_id", "instance", NULL }, { "*.members.member_id", "", NULL },
	{ "*.members.group_instance_id", "i#", NULL }, { "*.member_id", "m#", NULL }, { "*.protocol_type", "consumer", NULL },
	{ "*.protocol_name", "range", NULL }, { "*.protocols.name", "range", "protocol#" },
	{ "consumer_group_heartbeat.topic_partitions", "none", NULL }, { "*.subscribed_topic_names", "t#", NULL },
	{ "*.session_timeout_ms", "60000", NULL }, { "*timeout_ms", "30000", NULL },
	{ "*.states_filter", "none", "state#" }, { "*.types_filter", "none", "type#" },

	{ "produce.transactional_id", "null", NULL }, { "*transactional_id*", "x#", NULL },
	{ "*.state_filters", "none", "state#" }, { "*.producer_id_filters", "none", "#" },
	{ "*.markers.producer_id", "0", "#" }, { "*.markers.producer_epoch", "@", NULL },

	{ "*.acks", "1", NULL }, { "*.partition_max_bytes", "1000", NULL }, { "list_offsets.replica_id", "-1", NULL },
	{ "fetch.session_epoch", "0", NULL }, { "*.timestamp", "-1", NULL }, { "*.forgotten_topics_data", "none", NULL },
	{ "share_fetch.*.acknowledgement_batches", "none", NULL }, { "*.acknowledge_types", "1", NULL },
	{ "*.first_offset", "0", "#" }, { "*.last_offset", "0", "#" },

	{ "metadata.topics.topic_id", "null", NULL }, { "delete_topics.topics.topic_id", "null", NULL },
	{ "describe_topic_partitions.cursor", "null", NULL }, { "*.topic_id", "t#", NULL }, { "*name", "t#", NULL },
	{ "*.topic", "t#", NULL }, { "*.topic_names", "t#", NULL },
	{ "*.partition", "0", "#" }, { "*.partitions", "0", "#" }, { "*.partition_index*", "0", "#" }, { "*.index", "0", "#" },
	{ NULL, NULL, NULL },
};

struct filler {
	const struct lists_case *of;
	struct rk_arena *arena;
	struct rk_set known; /* by the address of a field; index: in field */
	struct field {
		char path[200];
		const struct lists_rule *rule;
		bool is_long, above_long;
	} field[200];
};

/* Where a value stands relative to the long list. */
struct place {
	int32_t index; /* of the enclosing entry of the long list */
	int depth;     /* 0: outside of it; 1: in the entry itself; more: nested in the entry */
};

static const struct lists_rule *
rule_for(const struct lists_rule *r, const char *path)
{
	while (r != NULL && r->pattern != NULL && fnmatch(r->pattern, path, 0) != 0)
		r++;
	return r == NULL || r->pattern == NULL ? NULL : r;
}

static const struct field *
field_of(struct filler *g, const char *parent, const struct kp_field *f)
{
	const struct rk_set_entry *e = rk_set_add(&g->known, RK_STR_NULL, (int64_t)(intptr_t)f);

	rk_assert(e->index < rk_countof(g->field));
	struct field *x = &g->field[e->index];
	if (e->times > 1)
		return x;
	size_t len = (size_t)snprintf(x->path, sizeof x->path, "%s.%s", parent, f->name);
	rk_assert(len < sizeof x->path);
	x->rule = rule_for(g->of->rules, x->path);
	x->rule = x->rule != NULL ? x->rule : rule_for(general, x->path);
	x->is_long = strcmp(x->path, g->of->path) == 0;
	x->above_long = strncmp(x->path, g->of->path, len) == 0 && g->of->path[len] == '.';
	return x;
}

static bool
is_unknown(const struct filler *g, struct place p)
{
	return p.depth == 1 && (g->of->mode == LISTS_UNKNOWN || g->of->mode == LISTS_DENIED);
}

static struct rk_str
text_of(const struct filler *g, const char *value, struct place p)
{
	char text[100];
	int len = 0;

	if (strcmp(value, "null") == 0)
		return RK_STR_NULL;
	for (; *value != '\0'; value++) {
		rk_assert(len < 70);
		if (*value == '@' || (*value == '#' && is_unknown(g, p)))
			len += snprintf(text + len, 14, *value == '@' ? "%d" : "-%d-", g->of->number);
		if (*value == '#')
			len += snprintf(text + len, 12, "%d", p.index);
		if (*value != '@' && *value != '#')
			text[len++] = *value;
	}
	return rk_arena_str(g->arena, (struct rk_str){ text, len });
}

static void
fill_value(const struct filler *g, const struct kp_field *f, const struct lists_rule *r, struct place p, char *at)
{
	const char *value = r == NULL ? NULL : p.depth == 1 && r->varied != NULL ? r->varied : r->value;

	if (value == NULL)
		value = f->shape != KP_ARRAY ? NULL : "#";
	if (value == NULL)
		return;
	int64_t n = value[0] == '#' ? p.index + (is_unknown(g, p) ? 1000000 : 0)
	    : value[0] == '@' ? g->of->number : strtoll(value, NULL, 10);
	if (f->type == KP_T_STRING || f->type == KP_T_BYTES) {
		*(struct rk_str *)(void *)at = text_of(g, value, p);
	} else if (f->type == KP_T_UUID && strcmp(value, "null") != 0) {
		struct rk_uuid made = { { 1 } };
		rk_put32(made.id + 12, (uint32_t)p.index);
		*(struct rk_uuid *)at = value[0] == 't' && !is_unknown(g, p) ? lists_topic_id(p.index) : made;
	} else if (f->type == KP_T_FLOAT64) {
		memcpy(at, &(double){ (double)n }, sizeof(double));
	} else if (f->type < KP_T_FLOAT64) {
		memcpy(at, &n, kp_type_size(f)); /* little-endian, as in the codec */
	}
}

static void fill_struct(struct filler *, const struct kp_desc *, const char *path, struct place, char *at);

static bool
left_out(const struct field *x, const char *how)
{
	return !x->is_long && !x->above_long && x->rule != NULL && strcmp(x->rule->value, how) == 0;
}

static void
fill_list(struct filler *g, const struct kp_field *f, const struct field *x, struct place p, struct kp_any *list)
{
	uint32_t each = kp_type_size(f);

	list->len = x->is_long ? g->of->size : left_out(x, "null") ? -1 : left_out(x, "none") ? 0 : 1;
	list->at = rk_arena_get(g->arena, (size_t)rk_max(list->len, 0), each);
	for (int32_t i = 0; i < list->len; i++) {
		struct place in = { p.index, p.depth + (p.depth > 0) };
		if (x->is_long)
			in = (struct place){ g->of->mode == LISTS_REPEATED ? 0 : i, 1 };
		if (f->type == KP_T_STRUCT)
			fill_struct(g, f->sub, x->path, in, (char *)list->at + (size_t)i * each);
		else
			fill_value(g, f, x->rule, in, (char *)list->at + (size_t)i * each);
	}
}

static void
fill_struct(struct filler *g, const struct kp_desc *d, const char *path, struct place p, char *at)
{
	kp_defaults(d, at);
	for (const struct kp_field *f = d->field; f < d->field + d->count; f++) {
		const struct field *x = field_of(g, path, f);
		char *to = at + f->at;
		if (g->of->version < f->from || g->of->version > f->to)
			continue;
		if (f->shape == KP_POINTER && !left_out(x, "null"))
			to = *(void **)(void *)to = rk_arena_get(g->arena, 1, f->sub->size);
		else if (f->shape == KP_POINTER)
			continue;
		if (f->shape == KP_ARRAY)
			fill_list(g, f, x, p, (void *)to);
		else if (f->type == KP_T_STRUCT)
			fill_struct(g, f->sub, x->path, p, to);
		else
			fill_value(g, f, x->rule, p, to);
	}
}

void *
lists_fill(const struct lists_case *c, struct rk_arena *a)
{
	struct filler *g = rk_arena_get(a, 1, sizeof *g);
	char *request = rk_arena_get(a, 1, kp_desc_size(c->api->req));

	g->of = c;
	g->arena = a;
	g->known = rk_set_make(a, rk_countof(g->field));
	fill_struct(g, c->api->req, c->api->req->family, (struct place){ 0, 0 }, request);
	return request;
}

static int64_t
count_entries(const struct kp_desc *d, const char *at)
{
	int64_t n = 0;

	for (const struct kp_field *f = d->field; f < d->field + d->count; f++) {
		struct kp_any list = { (void *)(uintptr_t)(at + f->at), 1 };
		if (f->shape == KP_POINTER)
			list.at = *(void *const *)(const void *)(at + f->at);
		if (f->shape == KP_ARRAY)
			list = *(const struct kp_any *)(const void *)(at + f->at);
		n += f->shape == KP_ARRAY ? rk_max(list.len, 0) : 0;
		/* A tagged field counts as an entry if it is sent. */
		n += f >= d->field + d->plain && f->shape != KP_ARRAY && f->type == KP_T_UUID
		    && !rk_uuid_zero(*(const struct rk_uuid *)list.at);
		for (int32_t i = 0; f->type == KP_T_STRUCT && list.at != NULL && i < list.len; i++)
			n += count_entries(f->sub, (const char *)list.at + (size_t)i * f->sub->size);
	}
	return n;
}

int32_t
lists_size_for(const struct lists_case *c, int64_t entries)
{
	struct lists_case probe = *c;
	struct rk_arena a;
	int64_t with[2];

	rk_arena_init(&a, SIZE_MAX);
	for (probe.size = 0; probe.size < 2; probe.size++)
		with[probe.size] = count_entries(c->api->req, lists_fill(&probe, &a));
	rk_arena_free(&a);
	return (int32_t)((entries - with[0]) / (with[1] - with[0]));
}
