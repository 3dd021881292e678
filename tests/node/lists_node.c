/* lists_node.c - the node under t_lists: its state, what each API needs before a request, and the measurement. */
#include "base/mem.h"
#include "base/wary.h"
#include "protocol/gen/add_partitions_to_txn.h"
#include "protocol/gen/alter_mirror.h"
#include "protocol/gen/alter_replica_log_dirs.h"
#include "protocol/gen/consumer_group_heartbeat.h"
#include "protocol/gen/consumer_protocol.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/join_group.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/leave_group.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_delete.h"
#include "protocol/gen/produce.h"
#include "protocol/gen/share_acknowledge.h"
#include "protocol/gen/share_fetch.h"
#include "protocol/gen/streams_group_heartbeat.h"
#include "protocol/gen/sync_group.h"
#include "protocol/gen/txn_offset_commit.h"
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/gen/write_txn_markers.h"
#include "protocol/mirror.h"
#include "src/access/acl.h"
#include "src/core/core.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/tenant/tenant.h"
#include "tests/node/lists.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"
#include <check.h>
#include <time.h>

enum { AT_ONCE = 1000, PARTITIONS_MAX = 9000, MEMBERS_MAX = 2000 };
/* The simulated disk searches its files one by one, so only this many partitions get a log. */
enum { WRITTEN_MAX = 20 };

static struct {
	int32_t size;
	struct rk_arena arena; /* of one case */
	struct sim_client client, *member;
	int32_t members;
	int64_t *producer; /* of x# */
	struct rk_str answer;
	struct access_book *open, *closed; /* everything is allowed; nothing is */
	struct access_book *tenant;        /* NULL: the client is a super user */
	struct lists_cost cost;
	int64_t compares;
} g;

/* --- counting: the linker sends calls from other files through these (--wrap in node.am) */

#define COUNTED(type, name, left, right)            \
	type __real_##name(left, right);            \
	type __wrap_##name(left, right);            \
	type __wrap_##name(left a, right b)         \
	{                                           \
		g.compares++;                       \
		return __real_##name(a, b);         \
	}
COUNTED(bool, rk_str_eq, struct rk_str, struct rk_str)
COUNTED(int, rk_str_cmp, struct rk_str, struct rk_str)
COUNTED(bool, rk_str_is, struct rk_str, const char *)
COUNTED(bool, rk_uuid_eq, struct rk_uuid, struct rk_uuid)

static int64_t
cpu_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* --- the client */

static void
answered(struct sim_client *c, const uint8_t *frame, uint32_t len)
{
	if (c == &g.client)
		g.answer = rk_arena_str(&g.arena, (struct rk_str){ (const char *)frame, (int32_t)len });
}

static void
closed(struct sim_client *c)
{
	(void)c;
}

static void
dial(struct sim_client *c, uint32_t listener)
{
	*c = (struct sim_client){ .answer = answered, .closed = closed };
	sim_connect(rk_of(one_node()->env, struct sim_world, env), c, listener);
}

static void
hang_up(struct sim_client *c)
{
	if (c->link != NULL)
		sim_client_close(c);
}

/* Sends the request on the open connection and adds the node's work to g.cost. NULL: the connection was closed. */
static void *
ask(int16_t key, int16_t version, const void *request)
{
	const struct kp_api *api = kp_api(key);
	int64_t until_us = one_sim()->now_us + 60 * ONE_SECOND;

	g.answer = RK_STR_NULL;
	sim_client_ask(&g.client, key, version, 1, request);
	int64_t compares = g.compares, before = cpu_ns();
	while (g.answer.len < 0 && g.client.link != NULL && sim_run(one_sim(), until_us)) {
		int64_t after = cpu_ns();
		g.cost.cpu_ns += after - before;
		g.cost.longest_ns = g.answer.len < 0 ? rk_max(g.cost.longest_ns, after - before) : g.cost.longest_ns;
		before = after;
	}
	g.cost.compares += g.compares - compares;
	if (g.answer.len < 0)
		return NULL;
	int32_t head = version >= api->flex ? 5 : 4;
	void *res = rk_arena_get(&g.arena, 1, kp_desc_size(api->res));
	rk_assert(kp_read(api->res, version, g.answer.at + head, (size_t)(g.answer.len - head), &g.arena, res, NULL) == RK_OK);
	return res;
}

static int16_t
first_error(const struct kp_desc *d, const char *at)
{
	int16_t code = 0;

	for (const struct kp_field *f = d->field; f < d->field + d->count && code == 0; f++) {
		const struct kp_any *list = (const void *)(at + f->at);
		if (f->type == KP_T_INT16 && strstr(f->name, "error_code") != NULL)
			memcpy(&code, at + f->at, sizeof code);
		for (int32_t i = 0; f->type == KP_T_STRUCT && f->shape == KP_ARRAY && i < list->len && code == 0; i++)
			code = first_error(f->sub, (const char *)list->at + (size_t)i * f->sub->size);
	}
	return code;
}

/* A generated request in the API's latest version whose long list names things that exist. */
static void *
generated(int16_t key, const char *path, int32_t size, int32_t number)
{
	struct lists_case c = { .api = kp_api(key), .version = api_row(key)->max, .mode = LISTS_KNOWN, .size = size,
		.number = number };

	snprintf(c.path, sizeof c.path, "%s", path);
	return lists_fill(&c, &g.arena);
}

static void *
ask_latest(int16_t key, const void *request)
{
	void *res = ask(key, api_row(key)->max, request);

	rk_assert(res != NULL);
	return res;
}

/* --- state */

struct rk_uuid
lists_topic_id(int32_t index)
{
	static const struct rk_uuid unknown = { { 2 } };
	char name[16];

	snprintf(name, sizeof name, "t%d", index);
	const struct core_topic *t = core_topic_named(one_core(), rk_str_of(name));
	return t == NULL ? unknown : t->id;
}

static void
create_topics(const char *format, int32_t from, int32_t to, int32_t partitions)
{
	struct kp_create_topics_req q = { .topics.at = rk_arena_get(&g.arena, AT_ONCE, sizeof *q.topics.at),
		.timeout_ms = 1000 };

	while (from < to) {
		for (q.topics.len = 0; q.topics.len < AT_ONCE && from < to; from++)
			q.topics.at[q.topics.len++] = (struct kp_create_topics_req_topics){ .num_partitions = partitions,
				.name = format == NULL ? rk_arena_print(&g.arena, "t%d", from) : rk_str_of(format), .replication_factor = 1 };
		rk_assert(ask(KP_CREATE_TOPICS, 4, &q) != NULL);
	}
}

static void
make_topics(void)
{
	create_topics(NULL, 0, 1, (int32_t)rk_min(g.size, PARTITIONS_MAX));
	create_topics(NULL, 1, g.size, 1);
}

static void
make_groups(void)
{
	struct kp_offset_commit_req *q = generated(KP_OFFSET_COMMIT, "", 1, 0);

	for (int32_t i = 0; i < g.size; i++) {
		q->group_id = rk_arena_print(&g.arena, "g%d", i);
		rk_assert(first_error(&kp_offset_commit_res_d, ask_latest(KP_OFFSET_COMMIT, q)) == 0);
	}
}

static void
make_acls(void)
{
	int32_t count = (int32_t)rk_min(g.size, PARTITIONS_MAX);

	ask_latest(KP_CREATE_ACLS, generated(KP_CREATE_ACLS, "create_acls.creations", count, 0));
}

static const struct kp_init_producer_id_res *
init_producer(struct rk_str id)
{
	struct kp_init_producer_id_req q = { .transactional_id = id, .transaction_timeout_ms = 900000,
		.producer_id = -1, .producer_epoch = -1 };
	const struct kp_init_producer_id_res *r;

	for (int tries = 0; (r = ask(KP_INIT_PRODUCER_ID, 4, &q))->error_code != 0; tries++) {
		rk_assert(tries < 100);
		one_pass(ONE_SECOND / 10);
	}
	return r;
}

static struct access_book *
make_book(const char *super_user)
{
	struct access_book *b = access_book_new(rk_str_of(super_user), false);

	access_book_ready(b);
	return b;
}

/* A connection remembers its tenant, which depends on the book. */
static void
use_book(struct access_book *b)
{
	one_book(b);
	rk_list_each(&one_node()->conns, m)
		rk_of(m, struct node_conn, link)->who->tenant_version = 0;
}

const struct tenant *
lists_become_tenant(void)
{
	enum { READ = 3, WRITE = 4, DELETE = 6, DESCRIBE_CONFIGS = 10 };
	static const uint8_t rights[][2] = { { ACCESS_TOPIC, ACCESS_ALL }, { ACCESS_GROUP, READ }, { ACCESS_GROUP, DELETE },
		{ ACCESS_GROUP, DESCRIBE_CONFIGS }, { ACCESS_TRANSACTIONAL_ID, WRITE } };
	struct kp_incremental_alter_configs_req_resources_configs keys[] = {
		{ rk_lit(CONF_TENANT_PREFIX "shop.prefix"), 0, rk_lit("t1") },
		{ rk_lit(CONF_TENANT_PREFIX "shop.principals"), 0, rk_lit("User:alice") } };
	struct kp_incremental_alter_configs_req_resources cluster = { 4, rk_lit(""), { keys, 2 } };

	dial(&g.client, ONE_BROKER);
	rk_assert(first_error(&kp_incremental_alter_configs_res_d, ask_latest(KP_INCREMENTAL_ALTER_CONFIGS,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &cluster, 1 } })) == 0);
	hang_up(&g.client);
	one_pass(ONE_SECOND);
	g.tenant = make_book("User:root");
	for (uint8_t i = 0; i < rk_countof(rights); i++)
		rk_assert(access_book_add(g.tenant, &(struct access_acl){ { { 1, i } }, rights[i][0], ACCESS_LITERAL, rights[i][1],
		    ACCESS_ALLOW, rk_lit("*"), rk_lit("User:*"), rk_lit("*") }) == RK_OK);
	return tenant_named(one_node()->shared.tenants, rk_lit("shop"));
}

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg, (void)level, (void)line;
}

static void
must_start(void)
{
	const char *why;

	rk_assert(one_start_with(quiet, "delegation.token.secret.key=secret", &why));
	one_node()->conf->rookery_scrub_bytes_per_second = 0; /* background work is not a request's */
	one_node()->conf->group_streams_topology_description_plugin_class =
	    "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin";
}

void
lists_start(int32_t size)
{
	memset(&g, 0, sizeof g);
	g.size = size;
	rk_arena_init(&g.arena, SIZE_MAX);
	sim_format_streams = sim_format_share = true;
	must_start();
	rk_wary = false; /* the expensive assertions walk the whole state after each change */
	g.open = make_book("User:ANONYMOUS;User:alice");
	g.closed = make_book("User:root");
	one_book(g.open);
	dial(&g.client, ONE_BROKER);
	create_topics("__consumer_offsets", 0, 1, 1);
	create_topics("__transaction_state", 0, 1, 1);
	create_topics("__share_group_state", 0, 1, 1);
	make_topics();
	one_pass(ONE_SECOND);
	make_groups();
	make_acls();
	g.producer = rk_mem_get((size_t)size * sizeof *g.producer);
	for (int32_t i = 0; i < size; i++)
		g.producer[i] = init_producer(rk_arena_print(&g.arena, "x%d", i))->producer_id;
	hang_up(&g.client);
}

void
lists_stop(void)
{
	one_book(NULL);
	one_stop();
	access_book_free(g.open);
	access_book_free(g.closed);
	if (g.tenant != NULL)
		access_book_free(g.tenant);
	rk_mem_put(g.producer);
	rk_arena_free(&g.arena);
}

/* --- what single APIs need */

/* A JoinGroup of a static member that subscribes to so many topics. */
static struct kp_join_group_req *
join_request(int32_t number, int32_t topics)
{
	struct kp_join_group_req *q = generated(KP_JOIN_GROUP, "", 1, number);
	struct kp_consumer_protocol_subscription s = { .user_data = RK_STR_NULL,
		.topics = { rk_arena_get(&g.arena, (size_t)topics, sizeof(struct rk_str)), topics } };
	struct rk_out o;

	for (int32_t i = 0; i < topics; i++)
		s.topics.at[i] = rk_arena_print(&g.arena, "t%d", i);
	rk_out_init(&o, &g.arena);
	rk_out_put(&o, "\0\0", 2);
	kp_write(&kp_consumer_protocol_subscription_d, 0, &s, &o);
	q->protocols.at[0].metadata = rk_out_flat(&o, &g.arena);
	return q;
}

/* Makes a classic group with the instances i#, and returns the leader's response to JoinGroup. */
static const struct kp_join_group_res *
make_classic_group(struct kp_join_group_req *q, int32_t members)
{
	const struct kp_join_group_res *leader = ask_latest(KP_JOIN_GROUP, q);
	struct kp_join_group_req other = *q;

	g.member = rk_arena_get(&g.arena, (size_t)members, sizeof *g.member);
	for (g.members = 0; g.members < members; g.members++) {
		other.group_instance_id = rk_arena_print(&g.arena, "i%d", g.members);
		dial(&g.member[g.members], ONE_BROKER);
		sim_client_ask(&g.member[g.members], KP_JOIN_GROUP, 5, 1, &other);
	}
	one_pass(ONE_SECOND / 10);
	q->member_id = leader->member_id;
	leader = ask_latest(KP_JOIN_GROUP, q);
	rk_assert(leader->error_code == 0 && (members == 0 || leader->members.len == members + 1));
	return leader;
}

static void
prepare_classic(const struct lists_case *c, void *request)
{
	bool deletes = c->api->key == KP_OFFSET_DELETE;
	struct kp_join_group_req *join = join_request(c->number, deletes ? c->size / 2 : 1);
	const struct kp_join_group_res *r = make_classic_group(join, deletes ? 0 : (int32_t)rk_min(c->size / 4, MEMBERS_MAX));
	struct kp_sync_group_req *sync = request;

	if (deletes)
		((struct kp_offset_delete_req *)request)->group_id = join->group_id;
	if (c->api->key == KP_LEAVE_GROUP)
		((struct kp_leave_group_req *)request)->group_id = join->group_id;
	if (c->api->key != KP_SYNC_GROUP)
		return;
	sync->group_id = join->group_id;
	sync->member_id = r->member_id;
	sync->generation_id = r->generation_id;
	for (int32_t i = 0; c->mode == LISTS_KNOWN && i < sync->assignments.len; i++)
		sync->assignments.at[i].member_id = r->members.at[i % r->members.len].member_id;
}

/* Nine members with the same subscription are in the group already, and a new assignment is due. */
static void
prepare_consumer(const struct lists_case *c, struct kp_consumer_group_heartbeat_req *q)
{
	struct kp_consumer_group_heartbeat_req first = *q;
	bool owns = q->topic_partitions.len > 0;

	first.topic_partitions.len = 0;
	for (int i = 0; i < (owns ? 1 : 9); i++) {
		first.member_id = owns ? q->member_id : rk_arena_print(&g.arena, "earlier%d", i);
		const struct kp_consumer_group_heartbeat_res *r = ask(c->api->key, c->version, &first);
		q->member_epoch = owns ? r->member_epoch : 0;
	}
	one_pass(2 * ONE_SECOND);
}

/* The member joins with the topology; if the long list is about its tasks, it reports them in a second heartbeat. */
static void
prepare_streams(const struct lists_case *c, struct kp_streams_group_heartbeat_req *q)
{
	struct kp_streams_group_heartbeat_req *join = generated(KP_STREAMS_GROUP_HEARTBEAT, "", 1, c->number);

	if (strstr(c->path, "_tasks") == NULL)
		return;
	q->member_epoch = ((struct kp_streams_group_heartbeat_res *)ask_latest(c->api->key, join))->member_epoch;
	q->topology = NULL;
}

static void
prepare_txn(const struct lists_case *c, void *request)
{
	struct rk_str id = rk_arena_print(&g.arena, "y%d", c->number);
	const struct kp_init_producer_id_res *r = init_producer(id);
	struct kp_add_partitions_to_txn_req *add = request;
	struct kp_txn_offset_commit_req *commit = request;

	if (c->api->key == KP_TXN_OFFSET_COMMIT) {
		commit->transactional_id = id;
		commit->producer_id = r->producer_id;
		commit->producer_epoch = r->producer_epoch;
		return;
	}
	add->v3_and_below_transactional_id = id;
	add->v3_and_below_producer_id = r->producer_id;
	add->v3_and_below_producer_epoch = r->producer_epoch;
	for (int32_t i = 0; i < add->transactions.len; i++) {
		add->transactions.at[i].producer_id = i > 0 && c->mode == LISTS_KNOWN ? g.producer[i % g.size] : r->producer_id;
		if (i == 0 || c->mode == LISTS_REPEATED)
			add->transactions.at[i].transactional_id = id;
	}
}

static void
prepare_produce(const struct lists_case *c, struct kp_produce_req *q)
{
	struct sim_batch b = { .seed = 1, .count = 1, .value_max = 9, .ms = one_wall_ms(), .producer = -1 };
	struct rk_str good = sim_batch_make(&b, &g.arena), damaged = sim_batch_make(&b, &g.arena);

	((char *)(uintptr_t)damaged.at)[damaged.len - 1] ^= 1;
	for (int32_t i = 0; i < q->topic_data.len; i++)
		for (int32_t k = 0; k < q->topic_data.at[i].partition_data.len; k++) {
			struct rk_str bytes = i + k < WRITTEN_MAX || c->mode == LISTS_REPEATED ? good : damaged;
			q->topic_data.at[i].partition_data.at[k].records =
			    (struct kp_records){ (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL };
		}
}

static void
prepare_markers(const struct lists_case *c, struct kp_write_txn_markers_req *q)
{
	for (int32_t m = 0; m < q->markers.len; m++) {
		q->markers.at[m].producer_id += 5000000; /* not those of x# */
		for (int32_t i = 0; i < q->markers.at[m].topics.len; i++) {
			struct kp_write_txn_markers_req_markers_topics *t = &q->markers.at[m].topics.at[i];
			/* Not t0: DescribeProducers repeats that partition, and n times n producers would be a fair response. */
			if (q->markers.len > 1 || (c->mode == LISTS_KNOWN && t->partition_indexes.len == 1))
				t->name = rk_arena_print(&g.arena, "t%d", 1 + i % WRITTEN_MAX);
			for (int32_t k = 0; c->mode == LISTS_KNOWN && k < t->partition_indexes.len; k++)
				t->partition_indexes.at[k] %= WRITTEN_MAX;
		}
	}
}

/* One member joins a group and reads one partition. The heartbeats of all three kinds begin with the group ID. */
static void
prepare_group(const struct lists_case *c, int16_t heartbeat, const char *suffix)
{
	static const struct lists_rule small[] = { { "*.subscribed_topic_names", "t1", NULL },
		{ "*.subtopologies.source_topics", "t1", NULL }, { NULL, NULL, NULL } };
	struct lists_case join = { .api = kp_api(heartbeat), .version = api_row(heartbeat)->max, .rules = small };
	struct rk_str *group_id = lists_fill(&join, &g.arena);

	*group_id = rk_arena_print(&g.arena, "beat%d%s", c->number, suffix);
	ask_latest(heartbeat, group_id);
}

/* Makes the topics t# paused topics of the mirror m, once. These APIs have the highest keys, so they come last. */
static void
prepare_mirror(void)
{
	struct kp_alter_mirror_req_configs configs[] = { { rk_lit("bootstrap.servers"), rk_lit("source:9092") },
		{ rk_lit("topics.started"), rk_lit("t.*") } };
	struct kp_alter_mirror_req create = { rk_lit("m"), KP_MIRROR_CREATE, .configs = { configs, 2 } };
	int16_t error = first_error(&kp_alter_mirror_res_d, ask_latest(KP_ALTER_MIRROR, &create));

	if (error == rk_err_wire(RK_DUPLICATE_RESOURCE))
		return;
	struct kp_update_mirror_topics_req *q = generated(KP_UPDATE_MIRROR_TOPICS, "update_mirror_topics.topics", g.size, 0);
	q->broker_epoch = one_node()->shared.broker_epoch;
	for (int8_t operation = KP_UPDATE_CLAIM; operation <= KP_UPDATE_CONFIRM; operation++) {
		for (int32_t i = 0; i < q->topics.len; i++) {
			q->topics.at[i].operation = operation;
			q->topics.at[i].partitions.len = 0;
		}
		rk_assert(first_error(&kp_update_mirror_topics_res_d, ask_latest(KP_UPDATE_MIRROR_TOPICS, q)) == 0);
	}
	ask_latest(KP_ALTER_MIRROR, generated(KP_ALTER_MIRROR, "", 1, 0));
}

/* Anonymous users get no delegation tokens, and belong to no tenant. */
static void
prepare_login(void)
{
	one_pass(ONE_SECOND / 10);
	struct node_conn *conn = rk_of(one_node()->conns.prev, struct node_conn, link);
	access_who_drop(conn->who);
	conn->who = access_who_new(rk_lit("User:alice"), rk_lit("127.0.0.1:1"));
}

/* Opens a session, so that the request continues it. */
static void
prepare_session(const struct lists_case *c, void *request)
{
	if (c->api->key == KP_FETCH) {
		struct kp_fetch_req *q = request;
		struct lists_case all = *c;
		if (q->forgotten_topics_data.len <= 0)
			return;
		snprintf(all.path, sizeof all.path, "fetch.topics");
		q->session_id = ((struct kp_fetch_res *)ask(KP_FETCH, c->version, lists_fill(&all, &g.arena)))->session_id;
		q->session_epoch = 1;
		return;
	}
	ask_latest(KP_SHARE_FETCH, generated(KP_SHARE_FETCH, "", 1, c->number));
	if (c->api->key == KP_SHARE_FETCH)
		((struct kp_share_fetch_req *)request)->share_session_epoch = 1;
	else
		((struct kp_share_acknowledge_req *)request)->share_session_epoch = 1;
}

/* Fills in what only the running node knows. */
static void
prepare_fields(const struct lists_case *c, void *request)
{
	const struct kp_desc *d = c->api->req;
	struct kp_alter_replica_log_dirs_req *move = request;
	struct kp_create_partitions_req *grow = request;

	for (const struct kp_field *f = d->field; f < d->field + d->count; f++) {
		if (strcmp(f->name, "broker_epoch") == 0)
			memcpy((char *)request + f->at, &one_node()->shared.broker_epoch, sizeof(int64_t));
		if (strcmp(f->name, "cluster_id") == 0)
			memcpy((char *)request + f->at, &rk_lit(SIM_CLUSTER_ID), sizeof(struct rk_str));
	}
	for (int32_t i = 0; c->api->key == KP_ALTER_REPLICA_LOG_DIRS && i < move->dirs.len; i++)
		move->dirs.at[i].path = rk_str_of(one_dir(0));
	if (c->api->key == KP_CREATE_PARTITIONS && grow->topics.at[0].assignments.len > 0)
		grow->topics.at[0].count = 1 + grow->topics.at[0].assignments.len;
}

static void
prepare(const struct lists_case *c, void *request)
{
	switch (c->api->key) {
	case KP_SYNC_GROUP:
	case KP_LEAVE_GROUP:
	case KP_OFFSET_DELETE:
		return prepare_classic(c, request);
	case KP_CONSUMER_GROUP_HEARTBEAT:
		return prepare_consumer(c, request);
	case KP_STREAMS_GROUP_HEARTBEAT:
		return prepare_streams(c, request);
	case KP_ADD_PARTITIONS_TO_TXN:
	case KP_TXN_OFFSET_COMMIT:
		return prepare_txn(c, request);
	case KP_PRODUCE:
		return prepare_produce(c, request);
	case KP_WRITE_TXN_MARKERS:
		return prepare_markers(c, request);
	case KP_CONSUMER_GROUP_DESCRIBE:
		return prepare_group(c, KP_CONSUMER_GROUP_HEARTBEAT, "-0");
	case KP_SHARE_GROUP_DESCRIBE:
		return prepare_group(c, KP_SHARE_GROUP_HEARTBEAT, "-0");
	case KP_STREAMS_GROUP_DESCRIBE:
		return prepare_group(c, KP_STREAMS_GROUP_HEARTBEAT, "-0");
	case KP_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE:
		return prepare_group(c, KP_STREAMS_GROUP_HEARTBEAT, "");
	case KP_DELETE_SHARE_GROUP_OFFSETS:
		ask_latest(KP_ALTER_SHARE_GROUP_OFFSETS,
		    generated(KP_ALTER_SHARE_GROUP_OFFSETS, "alter_share_group_offsets.topics", (int32_t)rk_min(c->size, g.size),
			c->number));
		return;
	case KP_CREATE_DELEGATION_TOKEN:
	case KP_DESCRIBE_DELEGATION_TOKEN:
		return prepare_login();
	case KP_FETCH:
	case KP_SHARE_FETCH:
	case KP_SHARE_ACKNOWLEDGE:
		return prepare_session(c, request);
	default:
		return;
	}
}

/* Restores what the case has removed, and deletes the topic that it has created. */
static void
restore(const struct lists_case *c)
{
	struct rk_str created = rk_arena_print(&g.arena, "new%d", c->number);

	if (c->api->key == KP_CREATE_TOPICS)
		ask(KP_DELETE_TOPICS, 5, &(struct kp_delete_topics_req){ .topic_names = { &created, 1 }, .timeout_ms = 1000 });
	if (c->mode != LISTS_KNOWN && c->mode != LISTS_REPEATED)
		return;
	if (c->api->key == KP_DELETE_TOPICS)
		make_topics();
	if (c->api->key == KP_DELETE_GROUPS || c->api->key == KP_DELETE_TOPICS)
		make_groups();
	if (c->api->key == KP_DELETE_ACLS)
		make_acls();
}

static int64_t
longest_within(int64_t us)
{
	int64_t until_us = one_sim()->now_us + us, longest = 0;

	for (int64_t before = cpu_ns(); sim_run(one_sim(), until_us); before = cpu_ns())
		longest = rk_max(longest, cpu_ns() - before);
	return longest;
}

struct lists_cost
lists_run(const struct lists_case *c)
{
	rk_arena_reset(&g.arena);
	if (c->api->key >= KP_PRIVATE_KEY_MIN && g.tenant == NULL) {
		dial(&g.client, ONE_CONTROLLER);
		prepare_mirror();
		hang_up(&g.client);
	}
	dial(&g.client, (api_row(c->api->key)->where & API_INTERNAL) != 0 ? ONE_CONTROLLER : ONE_BROKER);
	if (g.tenant != NULL)
		prepare_login();
	void *request = lists_fill(c, &g.arena);
	prepare_fields(c, request);
	if (c->mode != LISTS_DENIED)
		prepare(c, request);
	rk_wary = false; /* making a batch turns it on again */
	use_book(c->mode == LISTS_DENIED ? g.closed : g.tenant != NULL ? g.tenant : g.open);
	g.cost = (struct lists_cost){ 0 };
	const void *res = ask(c->api->key, c->version, request);
	struct lists_cost cost = g.cost;
	cost.error = res == NULL ? LISTS_CLOSED : first_error(c->api->res, res);
	cost.digest = rk_hash(g.answer.at, (size_t)rk_max(g.answer.len, 0), 0);
	cost.longest_ns = rk_max(cost.longest_ns, longest_within(ONE_SECOND / 20));
	use_book(g.open);
	if (res != NULL)
		restore(c);
	hang_up(&g.client);
	while (g.members > 0)
		hang_up(&g.member[--g.members]);
	one_pass(ONE_SECOND / 20); /* what the request has left to do must not count for the next one */
	return cost;
}
