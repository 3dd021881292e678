/* plan_topics.c - compares the declared topics with the cluster's. */
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/describe_quorum.h"
#include "src/cmd/apply/plan.h"
#include "src/cmd/client/admin.h"
#include "src/config/config.h"

typedef struct kp_metadata_res_topics topic_state;
typedef struct kp_describe_configs_res_results config_list;
typedef struct kp_describe_configs_res_results_configs config_state;

enum { DESCRIBE_PAGE = 1000, DEFAULT_PARTITIONS_GUESS = 64, DEFAULT_REPLICAS_MAX = 3 };

void
cmd_apply_add_setting(struct cmd_apply *s, struct cmd_apply_change *c, struct cmd_apply_setting setting,
    struct rk_str old)
{
	const char *before = c->settings.count == 0 ? "" : c->detail, *comma = c->settings.count == 0 ? "" : ", ";
	struct rk_arena *a = &s->client.arena;

	c->settings.at[c->settings.count++] = setting;
	c->removes |= setting.value == NULL;
	if (setting.value == NULL)
		c->detail = rk_arena_print(a, "%s%sremove %s=%.*s", before, comma, setting.key, (int)rk_max(old.len, 0), old.at).at;
	else if (old.len < 0)
		c->detail = rk_arena_print(a, "%s%s%s=%s", before, comma, setting.key, setting.value).at;
	else
		c->detail = rk_arena_print(a, "%s%s%s=%s (was %.*s)", before, comma, setting.key, setting.value, old.len, old.at).at;
}

/* --- configs */

static bool
has_word(struct rk_str list, struct rk_str word)
{
	for (struct rk_str piece; conf_cut(&list, ',', &piece);)
		if (rk_str_eq(piece, word))
			return true;
	return false;
}

static bool
has_words(struct rk_str list, struct rk_str words)
{
	for (struct rk_str word; conf_cut(&words, ',', &word);)
		if (word.len > 0 && !has_word(list, word))
			return false;
	return true;
}

/* A broker reports a value in its own spelling. */
static bool
is_same(struct rk_arena *a, const config_state *now, const char *text)
{
	struct rk_str value = rk_str_trim(rk_str_of(text));
	int64_t x, y;

	if (now->value.len < 0)
		return false;
	if (now->config_type == CONF_LIST)
		return has_words(now->value, value) && has_words(value, now->value);
	if (now->config_type == CONF_DOUBLE)
		return strtod(rk_arena_str(a, now->value).at, NULL) == strtod(text, NULL);
	if (conf_parse_int(now->value, &x) && conf_parse_int(value, &y))
		return x == y;
	return now->config_type == CONF_BOOLEAN ? conf_is_true(now->value) == conf_is_true(value)
	    : rk_str_eq(rk_str_trim(now->value), value);
}

static const config_state *
config_of(const config_list *list, const char *key)
{
	for (int32_t i = 0; i < list->configs.len; i++)
		if (rk_str_is(list->configs.at[i].name, key))
			return &list->configs.at[i];
	return NULL;
}

/* A negative limit is no limit. */
static bool
is_lower(struct rk_str value, struct rk_str old)
{
	int64_t x, y;

	if (!rk_str_int(rk_str_trim(value), &x) || !rk_str_int(rk_str_trim(old), &y))
		return true;
	return x >= 0 && (y < 0 || x < y);
}

static bool
adds_policy(struct rk_str value, struct rk_str old)
{
	return !has_words(old, value);
}

static bool
turns_on(struct rk_str value, struct rk_str old)
{
	return conf_is_true(value) && !conf_is_true(old);
}

static bool
turns_off(struct rk_str value, struct rk_str old)
{
	return turns_on(old, value);
}

static const struct {
	const char *key, *policy; /* the key matters only with this cleanup.policy; NULL: always */
	bool (*loses)(struct rk_str value, struct rk_str old);
	const char *loss;
} losses[] = {
    {"cleanup.policy", NULL, adds_policy, "those that the new cleanup.policy does not keep"},
    {"retention.ms", "delete", is_lower, "those older than the new retention.ms"},
    {"retention.bytes", "delete", is_lower, "the oldest ones, beyond the new retention.bytes"},
    {"min.compaction.lag.ms", "compact", is_lower, "overwritten ones older than the new min.compaction.lag.ms"},
    {"delete.retention.ms", "compact", is_lower, "tombstones older than the new delete.retention.ms"},
    {"remote.storage.enable", NULL, turns_off, "those in remote storage"},
    {"mirror.keep.history", NULL, turns_off, "those that the mirror's source no longer has"},
    {"unclean.leader.election.enable", NULL, turns_on, "those that an out-of-sync replica lacks when it is elected"},
};

/* A broker lists some configs, such as those of mirrors, only if they are set. Null: the value is not known. */
static struct rk_str
value_of(const config_list *list, const char *key)
{
	const config_state *listed = config_of(list, key);
	const struct conf_row *row = conf_row_find(CONF_TOPICS, rk_str_of(key));

	return listed != NULL ? listed->value : row != NULL && row->synonym == NULL ? rk_str_of(row->def) : RK_STR_NULL;
}

/* The default behind an override is its next synonym. There is none if a key such as log.retention.hours gives it. */
static struct rk_str
value_after(const struct cmd_apply_settings *changed, const config_list *now, const char *key)
{
	const struct cmd_apply_setting *c = cmd_apply_setting(changed, rk_str_of(key));
	const struct conf_row *row = conf_row_find(CONF_TOPICS, rk_str_of(key));
	const config_state *listed = config_of(now, key);

	if (c == NULL || c->value != NULL)
		return c == NULL ? value_of(now, key) : rk_str_of(c->value);
	if (row == NULL || row->synonym == NULL)
		return rk_str_of(row == NULL ? NULL : row->def);
	return listed != NULL && listed->synonyms.len > 1 && rk_str_is(listed->synonyms.at[1].name, row->synonym)
	    ? listed->synonyms.at[1].value : RK_STR_NULL;
}

static void
find_loss(struct cmd_apply_change *c, const config_list *now)
{
	struct rk_str policy = value_after(&c->settings, now, "cleanup.policy");

	for (size_t i = 0; i < rk_countof(losses) && (c->loss == NULL || c->loss_unknown); i++) {
		struct rk_str old = value_of(now, losses[i].key), value = value_after(&c->settings, now, losses[i].key);
		if (cmd_apply_setting(&c->settings, rk_str_of(losses[i].key)) == NULL
		    || (losses[i].policy != NULL && policy.len >= 0 && !has_word(policy, rk_str_of(losses[i].policy))))
			continue;
		if (value.len < 0 || old.len < 0 || losses[i].loses(value, old)) {
			c->loss = losses[i].loss;
			c->loss_unknown = value.len < 0 || old.len < 0;
		}
	}
}

/* Reassignments and mirrors keep their state in topic configs. */
static bool
belongs_to_a_tool(struct rk_str key)
{
	return rk_str_has_suffix(key, rk_lit(".replication.throttled.replicas")) || rk_str_has_prefix(key, rk_lit("mirror."));
}

static void
compare_configs(struct cmd_apply *s, const struct cmd_apply_topic *t, const config_list *now)
{
	struct rk_arena *a = &s->client.arena;
	struct cmd_apply_change c = {.at = t->at, .name = t->name};

	c.settings.at = rk_arena_get(a, t->configs.count + (size_t)now->configs.len, sizeof *c.settings.at);
	rk_assert(c.settings.at != NULL);
	for (uint32_t i = 0; i < t->configs.count; i++) {
		const config_state *old = config_of(now, t->configs.at[i].key);
		if (old == NULL || old->config_source != CONF_FROM_TOPIC || !is_same(a, old, t->configs.at[i].value))
			cmd_apply_add_setting(s, &c, t->configs.at[i], old == NULL ? RK_STR_NULL : old->value);
	}
	for (int32_t i = 0; i < now->configs.len; i++) {
		const config_state *old = &now->configs.at[i];
		if (old->config_source != CONF_FROM_TOPIC || cmd_apply_setting(&t->configs, old->name) != NULL
		    || belongs_to_a_tool(old->name) || cmd_apply_keeps(s, rk_str_of(t->name)))
			continue;
		if (s->prune[CMD_PRUNE_CONFIGS])
			cmd_apply_add_setting(s, &c, (struct cmd_apply_setting){t->at, rk_arena_str(a, old->name).at, NULL}, old->value);
		else
			cmd_apply_unlisted(s, CMD_PRUNE_CONFIGS, rk_str_of(t->name));
	}
	if (c.settings.count == 0)
		return;
	c.at = c.settings.at[0].at;
	find_loss(&c, now);
	c.records = (int32_t)c.settings.count;
	cmd_apply_change(s, CMD_ALTER_CONFIGS, c);
}

/* The value of an entry in existing is the index of the declared topic. */
static bool
plan_configs(struct cmd_apply *s, const struct rk_str *names, const struct rk_set *existing)
{
	struct kp_describe_configs_res res;

	for (uint32_t next = 0; next < existing->count; next += DESCRIBE_PAGE) {
		struct cmd_config_query q = {CMD_TOPIC_CONFIG, names + next,
		    .count = (int32_t)rk_min(existing->count - next, DESCRIBE_PAGE), .synonyms = s->prune[CMD_PRUNE_CONFIGS]};
		if (!cmd_describe_configs(&s->client, CMD_ANY, q, &res))
			return false;
		for (int32_t i = 0; i < res.results.len; i++) {
			const config_list *r = &res.results.at[i];
			const struct rk_set_entry *e = rk_set_find(existing, r->resource_name, 0);
			if (e == NULL)
				continue;
			const struct cmd_apply_topic *t = &s->in.topic[e->value];
			if (cmd_client_good(&s->client, r->error_code, r->error_message))
				compare_configs(s, t, r);
			else if (rk_err_retriable(s->client.err))
				return false;
			else if (t->configs.count > 0 || s->prune[CMD_PRUNE_CONFIGS])
				cmd_apply_error(&s->in, t->at, "cannot read the configs of topic %s: %s", t->name, s->client.why);
		}
	}
	return true;
}

/* --- partitions and replicas */

static const char *
count_text(struct rk_arena *a, int32_t count, const char *thing)
{
	return count < 0 ? rk_arena_print(a, "default %ss", thing).at
	    : rk_arena_print(a, "%d %s%s", count, thing, count == 1 ? "" : "s").at;
}

static void
plan_creation(struct cmd_apply *s, const struct cmd_apply_topic *t)
{
	struct rk_arena *a = &s->client.arena;
	const char *detail = rk_arena_print(a, "%s, %s", count_text(a, t->partitions, "partition"),
	    count_text(a, t->replicas, "replica")).at;

	for (uint32_t i = 0; i < t->configs.count; i++)
		detail = rk_arena_print(a, "%s, %s=%s", detail, t->configs.at[i].key, t->configs.at[i].value).at;
	int64_t records = (int64_t)t->configs.count + (t->partitions < 0 ? DEFAULT_PARTITIONS_GUESS : t->partitions);
	cmd_apply_change(s, CMD_CREATE_TOPIC, (struct cmd_apply_change){t->at, t->name, detail, .topic = t,
	    .settings = t->configs, .records = (int32_t)rk_min(records, INT32_MAX)});
}

/* The default replication factor depends on the brokers that have registered, so a topic that is created while a new
 * cluster forms would keep too few replicas. The voters are the only sign of the size that the cluster will have. */
static bool
await_brokers(struct cmd_apply *s, const struct cmd_apply_topic *t)
{
	struct kp_describe_quorum_res quorum;
	struct kp_describe_cluster_res cluster;

	if (!cmd_view_quorum(&s->client, &quorum) || !cmd_client_describe(&s->client, true, &cluster))
		return s->client.err == RK_CLUSTER_AUTHORIZATION_FAILED || s->client.err == RK_UNSUPPORTED_VERSION;
	int32_t voters = quorum.topics.at[0].partitions.at[0].current_voters.len;
	if (cluster.brokers.len < rk_min(voters, DEFAULT_REPLICAS_MAX))
		s->obstacle = rk_arena_print(&s->client.arena, "%s%s: the default replication factor depends on the number of "
		    "brokers, which is %d, although there are %d controllers. If no more brokers will start, set replicas",
		    cmd_apply_where(&s->client.arena, t->at), t->name, cluster.brokers.len, voters).at;
	return true;
}

struct moves {
	struct cmd_move *at;
	uint32_t count;
	bool known;
};

/* A partition that is being moved has more replicas for a while. */
static bool
check_replicas(struct cmd_apply *s, const struct cmd_apply_topic *t, const topic_state *now, struct moves *moves)
{
	for (int32_t i = 0; t->replicas > 0 && i < now->partitions.len; i++) {
		int32_t index = now->partitions.at[i].partition_index, replicas = now->partitions.at[i].replica_nodes.len;
		if (replicas == t->replicas)
			continue;
		if (!moves->known && !cmd_admin_moves(&s->client, &moves->at, &moves->count)
		    && s->client.err != RK_CLUSTER_AUTHORIZATION_FAILED)
			return false;
		moves->known = true;
		if (cmd_move_find(moves->at, moves->count, now->name, index) != NULL)
			continue;
		cmd_apply_error(&s->in, t->replicas_at, "topic %s has a replication factor of %d, not %d, and this command "
		    "moves no replicas. Correct the file, or use %s", t->name, replicas, t->replicas,
		    replicas < t->replicas ? "rookery cluster balance --min-replicas" : "rookery reassign-partitions");
		break;
	}
	return true;
}

static void
compare_partitions(struct cmd_apply *s, const struct cmd_apply_topic *t, int32_t now)
{
	if (t->partitions > now)
		cmd_apply_change(s, CMD_ADD_PARTITIONS, (struct cmd_apply_change){t->partitions_at, t->name,
		    rk_arena_print(&s->client.arena, "%d partitions (was %d), so keys map to other partitions", t->partitions,
			now).at, .topic = t, .records = t->partitions - now});
	else if (t->partitions > 0 && t->partitions < now)
		cmd_apply_error(&s->in, t->partitions_at, "topic %s has %d partitions, and Kafka's API cannot reduce them to "
		    "%d. Correct the file, or use a new topic", t->name, now, t->partitions);
}

/* --- pruning */

/* The topics of brokers and schema registries, and the usual names of those of Streams, MirrorMaker and Connect. */
static bool
is_internal(const topic_state *t)
{
	static const char *const endings[] = {"-changelog", "-repartition", "-subscription-registration-topic",
	    "-subscription-response-topic", ".internal", "heartbeats"};
	static const char *const connect[] = {"config", "configs", "offset", "offsets", "status", "statuses"};

	for (size_t i = 0; i < rk_countof(endings); i++)
		if (rk_str_has_suffix(t->name, rk_str_of(endings[i])))
			return true;
	for (size_t i = 0; i < rk_countof(connect); i++)
		if (rk_str_contains(t->name, rk_lit("connect")) && rk_str_has_suffix(t->name, rk_str_of(connect[i])))
			return true;
	return t->is_internal || rk_str_has_prefix(t->name, rk_lit("_"));
}

static void
plan_deletion(struct cmd_apply *s, const topic_state *t)
{
	struct rk_arena *a = &s->client.arena;

	if (rk_set_find(&s->in.topic_names, t->name, 0) != NULL || is_internal(t) || cmd_apply_keeps(s, t->name))
		return;
	const char *name = rk_arena_str(a, t->name).at;
	if (rk_set_find(&s->in.skipped, t->name, 0) != NULL) {
		if (s->prune[CMD_PRUNE_TOPICS])
			cmd_apply_note(&s->in, (struct cmd_line){0}, "%s is not pruned: a skipped manifest has its name", name);
		return;
	}
	if (!s->prune[CMD_PRUNE_TOPICS]) {
		cmd_apply_unlisted(s, CMD_PRUNE_TOPICS, t->name);
		return;
	}
	if ((t->topic_authorized_operations & 1 << ACCESS_DELETE) == 0)
		cmd_apply_error(&s->in, (struct cmd_line){0}, "this user may not delete the topic %s, which no file declares; "
		    "exclude it with --keep", name);
	cmd_apply_change(s, CMD_DELETE_TOPIC, (struct cmd_apply_change){.name = name, .topic_id = t->topic_id,
	    .detail = count_text(a, t->partitions.len, "partition"), .loss = "all", .removes = true});
}

bool
cmd_apply_plan_topics(struct cmd_apply *s)
{
	struct rk_arena *a = &s->client.arena;
	struct cmd_metadata_query query = {.count = -1, .operations = s->prune[CMD_PRUNE_TOPICS]};
	struct kp_metadata_res res;
	struct moves moves = {0};
	const struct cmd_apply_topic *uses_default = NULL;

	if (s->in.topics == 0)
		return true;
	if (!cmd_metadata(&s->client, CMD_ANY, query, &res))
		return false;
	struct rk_set all = rk_set_make(a, res.topics.len), existing = rk_set_make(a, s->in.topics);
	struct rk_str *names = rk_arena_get(a, s->in.topics, sizeof *names);
	rk_assert(names != NULL);
	for (int32_t i = 0; i < res.topics.len; i++) {
		if (!cmd_client_good(&s->client, res.topics.at[i].error_code, RK_STR_NULL))
			return false;
		rk_set_add(&all, res.topics.at[i].name, 0)->value = (uint32_t)i;
		s->keep_matches |= cmd_apply_keeps(s, res.topics.at[i].name);
		plan_deletion(s, &res.topics.at[i]);
	}
	for (uint32_t i = 0; i < s->in.topics; i++) {
		const struct cmd_apply_topic *t = &s->in.topic[i];
		const struct rk_set_entry *e = rk_set_find(&all, rk_str_of(t->name), 0);
		if (t->unmanaged)
			continue;
		if (e == NULL) {
			plan_creation(s, t);
			uses_default = uses_default == NULL && t->replicas < 0 ? t : uses_default;
			continue;
		}
		const topic_state *now = &res.topics.at[e->value];
		compare_partitions(s, t, now->partitions.len);
		if (!check_replicas(s, t, now, &moves))
			return false;
		names[existing.count] = now->name;
		rk_set_add(&existing, now->name, 0)->value = i;
	}
	return plan_configs(s, names, &existing) && (uses_default == NULL || await_brokers(s, uses_default));
}
