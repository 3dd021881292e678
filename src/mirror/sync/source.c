/* source.c - connects to the source, verifies its cluster ID, and reads its brokers and topics. */
#include "base/formats/escape.h"
#include "protocol/gen/metadata.h"
#include "src/mirror/sync/round.h"

enum { ATTEMPTS_MAX = 16, NAME_MAX_LEN = 249, TOPICS_PER_REQUEST = 2000 };
enum { WITH_EPOCHS = 7 }; /* the Metadata version of Kafka 2.1 */

static bool
is_source(struct sync_round *r, const struct kp_metadata_res *res)
{
	struct rk_str id = res->cluster_id, expected = r->connected ? r->cluster_id : r->conf->source_cluster_id;

	if (res->error_code != 0 || res->brokers.len == 0)
		mirror_sync_problem(r, KP_PROBLEM_UNREACHABLE, rk_lit("source"), "The source lists no brokers. It may still be "
		    "starting.");
	else if (res->brokers.len > SYNC_BROKERS_MAX)
		mirror_sync_problem(r, KP_PROBLEM_UNREACHABLE, rk_lit("source"), "The source lists more than %d brokers, which "
		    "is not supported.", SYNC_BROKERS_MAX);
	else if (id.len <= 0 || (size_t)id.len >= sizeof r->mirror->cluster_id || !rk_all_printable(id))
		mirror_sync_problem(r, KP_PROBLEM_CLUSTER_ID, rk_lit("source"), "The source has no valid cluster ID. Check "
		    "bootstrap.servers.");
	else if (rk_str_is(id, r->node->cluster_id))
		mirror_sync_problem(r, KP_PROBLEM_CLUSTER_ID, id, "The source has this cluster's own ID. Check "
		    "bootstrap.servers and the source's advertised.listeners.");
	else if (expected.len > 0 && !rk_str_eq(id, expected))
		mirror_sync_problem(r, KP_PROBLEM_CLUSTER_ID, id, "The source's cluster ID is %.*s instead of %.*s. Check "
		    "bootstrap.servers and the source's advertised.listeners; another cluster needs a new mirror.",
		    SYNC_TEXT(id), SYNC_TEXT(expected));
	else
		return true;
	mirror_sync_reject(r, r->responder);
	return false;
}

static void
on_brokers(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_metadata_res *res = response;
	struct sync_mirror *m = r->mirror;

	(void)arg, (void)request;
	if (!is_source(r, res) || r->connected)
		return;
	r->connected = true;
	r->cluster_id = mirror_sync_copy(r, res->cluster_id);
	r->node->source_learn(m->remote, res);
	SYNC_EACH(b, res->brokers)
		if (b->node_id >= 0)
			*SYNC_ADD(r, r->brokers) = b->node_id;
	if (r->brokers.len > 0)
		qsort(r->brokers.at, (size_t)r->brokers.len, sizeof *r->brokers.at, rk_by_i32);
	rk_str_copy(m->cluster_id, sizeof m->cluster_id, res->cluster_id);
	m->brokers = r->brokers.len;
	for (int32_t i = 0; i < m->brokers && i < SYNC_FALLBACKS_MAX; i++)
		m->fallbacks[i] = r->brokers.at[i];
	/* One working bootstrap server is enough. */
	mirror_sync_report_free(r->report[SYNC_CONNECTION]);
	r->report[SYNC_CONNECTION] = NULL;
	r->incomplete[SYNC_CONNECTION] = false;
}

static void
ask_brokers(struct sync_round *r, int32_t broker)
{
	static const struct sync_api api = { KP_METADATA, WITH_EPOCHS, -1, 1, true, on_brokers };

	mirror_sync_send(r, SYNC_SOURCE, broker, &api, SYNC_NEW(r, struct kp_metadata_req), NULL);
}

void
mirror_sync_connect(struct sync_round *r)
{
	struct sync_mirror *m = r->mirror;
	struct rk_str servers = r->conf->bootstrap_servers, host, why;
	uint32_t bootstraps = 0;
	uint16_t port;

	if (m->remote == NULL)
		m->remote = r->node->source_new(r->node->arg, rk_str_of(m->name), r->conf, &r->arena, &why);
	if (m->remote == NULL) {
		mirror_sync_problem(r, KP_PROBLEM_AUTHENTICATION, mirror_sync_print(r, "broker %" PRId32, r->node->conf->node_id),
		    "The connection settings are unusable: %.*s", SYNC_TEXT(why));
		return;
	}
	while (conf_mirror_next_server(&servers, &host, &port))
		bootstraps++;
	uint32_t candidates = bootstraps + (uint32_t)rk_min(m->brokers, SYNC_FALLBACKS_MAX);
	if (r->connected || r->pass >= rk_min(candidates, ATTEMPTS_MAX))
		return;
	if (r->pass > 0)
		mirror_sync_drop_server(r); /* a new link takes the next bootstrap server */
	m->candidate = (m->candidate + (r->pass > 0)) % candidates;
	m->server = m->candidate < bootstraps ? MIRROR_ANY_BROKER : m->fallbacks[m->candidate - bootstraps];
	ask_brokers(r, r->mirror->server);
	r->again = true;
}

bool
mirror_sync_source_is_rookery(struct sync_round *r)
{
	static const struct sync_api private_api = { .key = KP_DESCRIBE_MIRRORS, .max = -1 };

	return r->connected && mirror_sync_supports(r, r->mirror->server, &private_api);
}

/* An advertised address can be unreachable from here, or belong to another cluster. */
void
mirror_sync_verify_brokers(struct sync_round *r)
{
	SYNC_EACH(broker, r->brokers)
		ask_brokers(r, *broker);
}

static bool
is_broker(const struct sync_round *r, int32_t id)
{
	return r->brokers.len > 0 && bsearch(&id, r->brokers.at, (size_t)r->brokers.len, sizeof id, rk_by_i32) != NULL;
}

static void
take_partitions(struct sync_round *r, struct sync_topic *t, const struct kp_metadata_res_topics *from)
{
	t->source_id = from->topic_id;
	t->source_replicas = INT16_MAX;
	t->partitions.len = from->partitions.len;
	t->partitions.at = mirror_sync_alloc(r, (size_t)t->partitions.len * sizeof *t->partitions.at);
	SYNC_EACH(p, t->partitions)
		p->leader = -1;
	SYNC_EACH(p, from->partitions) {
		if (p->partition_index < 0 || p->partition_index >= t->partitions.len)
			continue;
		t->partitions.at[p->partition_index].leader = is_broker(r, p->leader_id) ? p->leader_id : -1;
		SYNC_EACH(id, p->replica_nodes)
			if (*id != p->leader_id && (r->mode == KP_SYNC_PLAN || r->mode == KP_SYNC_FAIL_BACK) && !r->arena.over)
				*SYNC_ADD(r, t->partitions.at[p->partition_index].followers) = is_broker(r, *id) ? *id : -1;
		t->source_epoch = (int32_t)rk_max(t->source_epoch, p->leader_epoch);
		/* A partition has extra replicas while it is reassigned. */
		t->source_replicas = (int32_t)rk_min(t->source_replicas, p->replica_nodes.len);
	}
}

/* ListGroups silently omits the groups of a coordinator that is offline or moving. */
static void
watch_coordinators(struct sync_round *r, const struct kp_metadata_res_topics *from)
{
	uint64_t sum = 1;

	if (!rk_str_is(from->name, "__consumer_offsets") || from->error_code != 0)
		return;
	SYNC_EACH(p, from->partitions) {
		int32_t key[] = { p->partition_index, p->leader_id, p->leader_epoch };
		sum += rk_hash(key, sizeof key, 0);
		r->coordinators_unstable |= !is_broker(r, p->leader_id);
	}
	r->coordinators_unstable |= r->coordinators != 0 && r->coordinators != sum;
	r->coordinators = sum;
}

/* NULL: the topic is of no interest to this round. */
static struct sync_topic *
select_topic(struct sync_round *r, const struct kp_metadata_res_topics *from)
{
	struct sync_topic *t = mirror_sync_topic(r, from->name);

	if (t != NULL || from->is_internal)
		return t;
	bool started = mirror_sync_patterns_match(&r->started, from->name);
	bool asked = mirror_sync_patterns_match(&r->asked, from->name);
	if (!started && !asked && !mirror_sync_surveys(r))
		return NULL;
	bool allowed = mirror_sync_patterns_match(&r->include, from->name)
	    && !mirror_sync_patterns_match(&r->exclude, from->name);
	if (!allowed && !asked)
		return NULL;
	t = mirror_sync_topic_add(r, from->name);
	t->started = started;
	t->excluded = !allowed;
	if (t->excluded) {
		t->verdict = KP_VERDICT_SKIPPED;
		t->message = rk_lit("The mirror's topics.include or topics.exclude leaves it out.");
	}
	return t;
}

static bool
is_usable(const struct kp_metadata_res_topics *from)
{
	return from->error_code == 0 && from->partitions.len > 0;
}

static void
on_topics(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_metadata_res *res = response;

	(void)arg, (void)request;
	if (!is_source(r, res))
		return;
	r->listed = true;
	SYNC_EACH(from, res->topics) {
		if (from->name.len <= 0 || from->name.len > NAME_MAX_LEN || !rk_all_printable(from->name) || r->arena.over)
			continue;
		watch_coordinators(r, from);
		r->sees_topics = true;
		struct sync_topic *t = select_topic(r, from);
		if (t == NULL || t->listed)
			continue;
		t->listed = true;
		if (is_usable(from))
			take_partitions(r, t, from);
		else
			mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "read the topic's metadata at the source",
			    from->error_code == 0 ? RK_LEADER_NOT_AVAILABLE : rk_err_of_wire(from->error_code));
	}
}

void
mirror_sync_list_topics(struct sync_round *r)
{
	static const struct sync_api api = { KP_METADATA, WITH_EPOCHS, -1, 1, false, on_topics };
	struct kp_metadata_req *q = SYNC_NEW(r, struct kp_metadata_req);

	q->topics.len = -1;
	mirror_sync_send(r, SYNC_SOURCE, r->mirror->server, &api, q, NULL);
}

static void
on_refresh(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_metadata_res *res = response;

	(void)arg, (void)request;
	if (!is_source(r, res))
		return;
	SYNC_EACH(from, res->topics) {
		struct sync_topic *t = mirror_sync_topic(r, from->name);
		watch_coordinators(r, from);
		if (t == NULL || !is_usable(from) || r->arena.over)
			continue;
		if (t->partitions.len == 0)
			take_partitions(r, t, from);
		t->unchanged = mirror_sync_same_source(t) && rk_uuid_eq(t->source_id, from->topic_id)
		    && t->partitions.len == from->partitions.len;
	}
}

static void
refresh_one(struct sync_round *r, struct rk_str name)
{
	static const struct sync_api api = { KP_METADATA, WITH_EPOCHS, -1, 8, false, on_refresh };
	struct kp_metadata_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, TOPICS_PER_REQUEST);

	q->allow_auto_topic_creation = false;
	SYNC_ADD(r, q->topics)->name = name;
}

void
mirror_sync_refresh(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		t->unchanged = false;
		if (t->wanted)
			refresh_one(r, t->source_name);
	}
	if (r->mode == KP_SYNC_CUTOVER && r->coordinators != 0)
		refresh_one(r, rk_lit("__consumer_offsets"));
}
