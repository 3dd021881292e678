/* session.c - see session.h. */
#include "src/cmd/tier/session.h"
#include "base/formats/escape.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/client/view.h"
#include "src/cmd/conf.h"
#include "src/config/remote/tiering.h"
#include "src/host/objects/store.h"
#include "src/node/tier/tier.h"

enum { PARALLEL = 16, RETRY_MS = 100, PROGRESS_MS = 5000, DESCRIBE_MS = 15000, NOTES_MAX = 16 << 20 };

bool
cmd_tier_fail(struct cmd_tier *s, const char *fmt, ...)
{
	char text[CMD_TIER_WHY];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(text);
	fflush(stdout);
	if (!s->failed)
		cmd_fail(s->args, "%s", text);
	s->failed = true;
	return false;
}

void
cmd_tier_progress(struct cmd_tier *s, const char *what, uint64_t count)
{
	if (cmd_now_ms() < s->progress_ms)
		return;
	s->progress_ms = cmd_now_ms() + PROGRESS_MS;
	fflush(stdout);
	cmd_say("%s: %" PRIu64 " so far.", what, count);
}

bool
cmd_tier_selected(const struct cmd_tier *s, struct rk_str name, struct rk_uuid id)
{
	bool listed = !cmd_given(s->args, "topic-id");
	struct rk_uuid given;

	for (uint32_t i = 0; !listed && cmd_nth(s->args, "topic-id", i) != NULL; i++)
		listed = rk_uuid_parse(rk_str_of(cmd_nth(s->args, "topic-id", i)), &given) && rk_uuid_eq(given, id);
	return s->selects_all || (listed && (s->topics == NULL || cmd_regex_is(s->topics, name)));
}

/* --- The cluster */

bool
cmd_tier_retry(struct cmd_tier *s, const char *doing, cmd_tier_attempt *attempt, void *arg)
{
	struct cmd_client *c = &s->client;
	struct cmd_retry r = {cmd_now_ms() + s->timeout_ms, RETRY_MS, .progress_ms = &s->progress_ms,
	    .progress_interval_ms = PROGRESS_MS};
	char still[100];

	snprintf(still, sizeof still, "Still %s", doing);
	for (bool connected = true; !s->failed; connected = !cmd_is_connection_error(c->err) && c->links > 0) {
		cmd_client_forget(c);
		if ((connected || cmd_client_reopen(c, cmd_text(s->args, "bootstrap-server"))) && attempt(s, arg))
			return true;
		if (!cmd_retry_again(&r, c, still))
			break;
	}
	return cmd_tier_fail(s, "%s failed: %s", doing, c->why);
}

static bool
try_refresh(struct cmd_tier *s, void *arg)
{
	(void)arg;
	return cmd_tiering_collect(&s->tiering, &s->client, rk_min(s->timeout_ms, DESCRIBE_MS));
}

bool
cmd_tier_refresh(struct cmd_tier *s)
{
	return cmd_tier_retry(s, "querying the brokers", try_refresh, NULL);
}

const struct kp_describe_tiering_res_topics_partitions *
cmd_tier_status(const struct cmd_tiering *t, const struct st_remote_partition *id)
{
	const struct cmd_tiering_partition *p = cmd_tiering_find(t, id->topic, id->index);

	return p != NULL && rk_uuid_eq(p->topic_id, id->topic_id) ? &p->status : NULL;
}

struct lookup {
	struct rk_uuid id;
	bool *exists;
};

/* Unlike a list of topics, a lookup by ID distinguishes a deleted topic from one that ACLs hide. */
static bool
try_lookup(struct cmd_tier *s, void *arg)
{
	const struct lookup *l = arg;
	struct cmd_view view = {0};
	bool ok = cmd_view_topic_id(&view, &s->client, l->id);

	*l->exists = view.topics != 1 || view.topic[0].err != RK_UNKNOWN_TOPIC_ID;
	cmd_view_free(&view);
	return ok;
}

bool
cmd_tier_topic_exists(struct cmd_tier *s, struct rk_uuid id, bool *exists)
{
	return cmd_tier_retry(s, "looking up a topic", try_lookup, &(struct lookup){id, exists});
}

/* --- The store */

bool
cmd_tier_begin(struct cmd_tier *s)
{
	while (s->pending >= PARALLEL)
		host_round(s->world, -1);
	if (s->failed)
		return false;
	cmd_tier_progress(s, "Operations on the object store", s->started++);
	s->pending++;
	return true;
}

bool
cmd_tier_end(struct cmd_tier *s, const struct st_remote_result *r)
{
	s->pending--;
	if (r->cause != RK_OBJECT_OK && r->cause != RK_OBJECT_MISSING && r->cause != RK_OBJECT_CORRUPT)
		cmd_tier_fail(s, "cannot read from %s: %s", s->store, r->why);
	return r->cause == RK_OBJECT_OK;
}

void
cmd_tier_changed(void *arg, struct st_remote_result *r)
{
	struct cmd_tier *s = arg;

	s->pending--;
	if (r->cause != RK_OBJECT_OK)
		cmd_tier_fail(s, "cannot change %s: %s", s->store, r->why);
}

bool
cmd_tier_drain(struct cmd_tier *s)
{
	while (s->pending > 0)
		host_round(s->world, -1);
	return !s->failed;
}

/* --- Opening and closing */

static bool
read_conf(struct cmd_tier *s, const char *path)
{
	struct rk_arena a;
	struct conf_notes notes = {.arena = &a};

	rk_arena_init(&a, NOTES_MAX);
	if ((s->conf = cmd_conf_read(path, NULL, 0, &notes)) == NULL)
		cmd_tier_fail(s, "--server-config %s: %s", path, strerror(errno));
	for (uint32_t i = 0; i < notes.count; i++)
		if (notes.at[i].level >= RK_ERROR)
			cmd_tier_fail(s, "%.*s", notes.at[i].text.len, notes.at[i].text.at);
	rk_arena_free(&a);
	return !s->failed;
}

static bool
open_store(struct cmd_tier *s, const char *path)
{
	if (!read_conf(s, path) || (s->world = host_open(&(struct host_options){0})) == NULL
	    || !host_store_open(s->world, s->conf) || (s->remote = node_tier_remote(host_env(s->world), s->conf)) == NULL)
		return false;
	s->store = host_env(s->world)->objects->name;
	s->prefix = conf_remote_prefix(s->conf);
	return true;
}

static bool
brokers_use_store(struct cmd_tier *s)
{
	for (uint32_t i = 0; i < s->tiering.broker_count; i++) {
		const struct cmd_tiering_broker *b = &s->tiering.brokers[i];
		if (b->err == RK_OK && b->store == NULL)
			return cmd_tier_fail(s, "broker %d has no remote storage. Set remote.log.storage.system.enable=true and the "
			    "rsm.config keys, and restart it.", b->id);
		if (b->err == RK_OK && (strcmp(b->store, s->store) != 0 || strcmp(b->prefix, s->prefix) != 0))
			return cmd_tier_fail(s, "broker %d uses %s with the key prefix \"%s\", but --server-config has %s with \"%s\". "
			    "Use the brokers' settings.", b->id, b->store, b->prefix, s->store, s->prefix);
	}
	return true;
}

bool
cmd_tier_open(struct cmd_tier *s)
{
	const char *path = cmd_text(s->args, "server-config");

	s->progress_ms = cmd_now_ms() + PROGRESS_MS;
	if (path != NULL && !open_store(s, path))
		return false;
	if (!cmd_client_from(&s->client, s->args) || !cmd_client_brokers(&s->client))
		return cmd_tier_fail(s, "%s", s->client.why);
	if (s->client.cluster_id.len <= 0 || s->client.cluster_id.len >= CMD_TIER_ID_MAX)
		return cmd_tier_fail(s, "the cluster ID must have 1 to %d characters", CMD_TIER_ID_MAX - 1);
	rk_str_copy(s->cluster_id, sizeof s->cluster_id, s->client.cluster_id);
	return cmd_tier_refresh(s) && (path == NULL || (brokers_use_store(s) && cmd_tier_read_owner(s)));
}

void
cmd_tier_close(struct cmd_tier *s)
{
	if (s->world != NULL) {
		host_store_close(s->world);
		if (s->remote != NULL)
			st_remote_free(s->remote);
		host_close(s->world);
	}
	if (s->conf != NULL)
		conf_free(s->conf);
	st_catalog_reset(&s->catalog, s->catalog.topic_id, 0);
	rk_mem_put(s->shard_leader);
	cmd_tiering_free(&s->tiering);
	cmd_client_close(&s->client);
	cmd_regex_free(s->topics);
}

/* --- A leader's epochs */

struct epoch_query {
	const struct st_remote_partition *partition;
	int32_t epoch;
	int64_t end; /* of that epoch; -1: the log lacks it */
};

static bool
query_epoch(struct cmd_tier *s, void *arg)
{
	struct epoch_query *q = arg;
	struct kp_offset_for_leader_epoch_req_topics_partitions partition = {.partition = q->partition->index,
	    .current_leader_epoch = -1, .leader_epoch = q->epoch};
	struct kp_offset_for_leader_epoch_req_topics topic = {.topic = q->partition->topic, .partitions = {&partition, 1}};
	struct kp_offset_for_leader_epoch_req req = {.replica_id = -1, .topics = {&topic, 1}};
	struct kp_offset_for_leader_epoch_res res;
	int32_t leader = -1;

	for (const struct cmd_tiering_partition *p = s->tiering.at; p < s->tiering.at + s->tiering.count; p++)
		if (p->status.partition_index == partition.partition && rk_uuid_eq(p->topic_id, q->partition->topic_id)) {
			leader = p->leader;
			topic.topic = p->topic;
		}
	if (!cmd_client_call(&s->client, leader, KP_OFFSET_FOR_LEADER_EPOCH, &req, &res))
		return false;
	if (res.topics.len != 1 || res.topics.at[0].partitions.len != 1)
		return cmd_client_fail(&s->client, RK_INVALID_REQUEST, "the response lacks the partition");
	const struct kp_offset_for_leader_epoch_res_topics_partitions *o = res.topics.at[0].partitions.at;
	q->end = o->leader_epoch == q->epoch ? o->end_offset : -1;
	return cmd_client_good(&s->client, o->error_code, RK_STR_NULL);
}

bool
cmd_tier_log_has(struct cmd_tier *s, const struct st_remote_partition *p, int32_t epoch, int64_t end, bool *has)
{
	struct epoch_query q = {p, epoch, -1};
	bool ok = cmd_tier_retry(s, "reading the leader epochs", query_epoch, &q);

	*has = ok && q.end >= end;
	return ok;
}

bool
cmd_tier_predates(const struct cmd_tier *s, const struct st_remote_partition *p, const struct st_restore_point *point,
    int32_t epoch)
{
	const struct st_history *h = st_catalog_history(&s->catalog, p->topic_id, p->index);

	if (h == NULL || point->leader_epoch == 0 || epoch >= point->leader_epoch)
		return false;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *g = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (g->state == ST_COPY_FINISHED && st_epochs_last(&g->epochs) == epoch && g->event_ms > point->copied_ms)
			return false;
	}
	return true;
}

/* A log whose start has passed the point no longer knows its epoch. */
bool
cmd_tier_is_superseded(struct cmd_tier *s, const struct st_remote_partition *p, const struct st_restore_point *point,
    int32_t epoch, bool *superseded)
{
	const struct kp_describe_tiering_res_topics_partitions *leader = cmd_tier_status(&s->tiering, p);

	*superseded = leader != NULL && !leader->restoring && cmd_tier_predates(s, p, point, epoch);
	return !*superseded || leader->log_start_offset >= point->end
	    || cmd_tier_log_has(s, p, (int32_t)point->last_epoch, point->end, superseded);
}
