/* t_mirror_admin.c - managing mirrors on three simulated nodes. The mirror's source does not exist. */
#include "protocol/gen/add_raft_voter.h"
#include "protocol/gen/alter_mirror.h"
#include "protocol/gen/api_versions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/describe_configs.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/mirror.h"
#include "src/meta/mirror.h"
#include "src/mirror/sync/round.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/senders/senders.h"
#include "tests/claim.h"
#include "tests/node/logged_cluster.h"

#define SECRET "opensesame"

static int32_t
follower(void)
{
	return cluster_controller() % NODES + 1;
}

static void
act(int32_t node, int8_t action)
{
	struct kp_alter_mirror_req_configs configs[] = { { rk_lit("bootstrap.servers"), rk_lit("source:9092") },
		{ rk_lit("topic.prefix"), rk_lit("eu.") }, { rk_lit("ssl.key.password"), rk_lit(SECRET) } };
	struct rk_str all = rk_lit(".*");
	struct kp_alter_mirror_res *res = cluster_ask(node, KP_ALTER_MIRROR, 0, &(struct kp_alter_mirror_req){ rk_lit("dr"),
	    action, { configs, action == KP_MIRROR_CREATE ? 3 : 0 }, { &all, 1 }, .topic_ids = { NULL, -1 } });

	ck_assert_msg(res->error_code == 0, "%.*s", res->error_message.len, res->error_message.at);
	cluster_pass(1000);
}

static void
updated(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	const struct kp_update_mirror_topics_res *res = response;

	(void)ask, (void)version;
	ck_assert(err == RK_OK && res->error_code == 0 && res->topics.at[0].error_code == 0);
}

/* Creates the mirror and its topics eu.0, eu.1 and so on, both through a node that is not the active controller. */
static void
mirror_topics(int32_t count)
{
	struct kp_update_mirror_topics_req_topics *topics = rk_arena_get(cluster_arena(), (size_t)count, sizeof *topics);
	struct node *n = cluster_node(follower());
	struct kp_update_mirror_topics_req q = { follower(), n->shared.broker_epoch, rk_lit("dr"), rk_lit("there"),
		.topics = { topics, count } };
	struct node_ask ask;

	act(follower(), KP_MIRROR_CREATE);
	act(follower(), KP_MIRROR_START);
	for (int32_t i = 0; i < count; i++)
		topics[i] = (struct kp_update_mirror_topics_req_topics){ KP_UPDATE_CREATE,
			rk_arena_print(cluster_arena(), "eu.%d", i), .partition_count = 2, .replication_factor = 1 };
	node_ask_init(&ask, updated);
	node_desk_ask(n, &ask, KP_UPDATE_MIRROR_TOPICS, 0, 0, &q, 5000);
	cluster_pass(6000);
	ck_assert(!node_ask_busy(&ask));
}

START_TEST(private_apis_are_listed_only_to_rookery)
{
	for (int ours = 0; ours < 2; ours++) {
		struct kp_api_versions_res *res = cluster_ask(1, KP_API_VERSIONS, 4, &(struct kp_api_versions_req){
		    rk_str_of(ours ? "rookery" : "librdkafka"), rk_lit("1"), RK_STR_NULL, -1 });
		ck_assert_int_eq(res->api_keys.at[res->api_keys.len - 1].api_key >= KP_PRIVATE_KEY_MIN, ours);
		for (int32_t i = 0; i < res->supported_features.len; i++)
			ck_assert(!rk_str_is(res->supported_features.at[i].name, META_MIRROR_FEATURE));
	}
}
END_TEST

static int64_t
producer_id(int32_t node)
{
	struct kp_init_producer_id_res *res = cluster_ask(node, KP_INIT_PRODUCER_ID, 1,
	    &(struct kp_init_producer_id_req){ .transactional_id = RK_STR_NULL, .producer_id = -1, .producer_epoch = -1 });

	ck_assert_int_eq(res->error_code, 0);
	return res->producer_id;
}

START_TEST(brokers_drop_their_producer_ids_when_a_mirror_is_created)
{
	for (int32_t node = 1; node <= NODES; node++)
		ck_assert_int_lt(producer_id(node), 10000);
	for (int i = 0; i < 950; i++) /* so that node 1 also has a spare block */
		producer_id(1);
	act(follower(), KP_MIRROR_CREATE);
	for (int32_t node = 1; node <= NODES; node++)
		ck_assert_int_ge(producer_id(node), META_MIRROR_PRODUCER_ID_GAP);
}
END_TEST

/* Begins a plan on the node's own image, in which the allocator is at this ID. */
static void
plan_allocator(struct node *n, struct meta_plan *p, int64_t next)
{
	meta_plan_begin(p, n->image, n->env, n->conf, cluster_arena(), node_quorum_applied(n));
	meta_plan_add(p, KP_PRODUCER_IDS_RECORD, &(struct kp_producer_ids_record){ .next_producer_id = next });
}

START_TEST(a_block_that_arrives_after_the_gap_is_dropped)
{
	struct node *n = cluster_node(follower());
	struct meta_plan p;
	int64_t id;

	act(follower(), KP_MIRROR_CREATE);
	plan_allocator(n, &p, 5000);
	node_producer_ids_plan(n, &p);
	meta_plan_abort(&p);
	node_producer_ids_planned(n, true);
	ck_assert_int_eq(node_producer_ids_next(&n->shared, &id), RK_COORDINATOR_LOAD_IN_PROGRESS);
	cluster_pass(1000);
	ck_assert_int_ge(producer_id(follower()), META_MIRROR_PRODUCER_ID_GAP);
}
END_TEST

START_TEST(a_gap_in_a_snapshot_drops_the_blocks)
{
	struct node *n = cluster_node(follower());
	struct meta_plan p;
	int64_t id;

	ck_assert_int_eq(node_producer_ids_next(&n->shared, &id), RK_OK);
	plan_allocator(n, &p, 2 * META_MIRROR_PRODUCER_ID_GAP);
	ck_assert_int_eq(meta_plan_commit(&p, node_quorum_applied(n), node_quorum_epoch(n)), RK_OK);
	n->quorum_listener->on_snapshot(n);
	ck_assert_int_eq(node_producer_ids_next(&n->shared, &id), RK_COORDINATOR_LOAD_IN_PROGRESS);
}
END_TEST

START_TEST(a_stop_takes_a_few_log_lines_and_no_line_has_a_secret)
{
	for (int32_t node = 1; node <= NODES; node++)
		cluster_node(node)->conf->rookery_audit = true;
	mirror_topics(200);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_DEBUG, "action Create*source:9092*ssl.key.password, value hidden"), 1);
	ck_assert_uint_eq(log_count(ANY_NODE, RK_DEBUG, SECRET), 0);
	for (int8_t mode = KP_SYNC_STATUS; mode <= KP_SYNC_CHECK; mode++)
		cluster_ask(1, KP_SYNC_MIRROR, 0, &(struct kp_sync_mirror_req){ rk_lit("dr"), mode, .timeout_ms = 1000 });
	ck_assert(log_count(ANY_NODE, RK_DEBUG, "mode Status") == 0 && log_count(ANY_NODE, RK_DEBUG, "mode Check") == 1);
	cluster_pass(60000);
	log_clear();
	act(follower(), KP_MIRROR_STOP);
	ck_assert_uint_eq(log_count(1, RK_DEBUG, "Topic eu.* of mirror dr is STOPPED (writable, boundary epoch 1100)"), 200);
	ck_assert_uint_eq(log_count(1, RK_DEBUG, "Increased the partition count"), 0);
	ck_assert_uint_lt(log_count(1, RK_INFO, "*"), 60);
}
END_TEST

/* The entries of a mirror or of its topics, as "key=value " for each. */
static const char *
mirror_entries(const struct kp_describe_configs_res_results *r)
{
	const char *text = "";

	ck_assert_int_eq(r->error_code, 0);
	for (const struct kp_describe_configs_res_results_configs *c = r->configs.at; c < r->configs.at + r->configs.len; c++)
		if (memmem(c->name.at, (size_t)c->name.len, "mirror.", 7) != NULL) {
			ck_assert(c->read_only && c->config_source == 5);
			text = rk_arena_print(cluster_arena(), "%s%.*s=%.*s ", text, c->name.len, c->name.at, c->value.len,
			    c->value.at).at;
		}
	return text;
}

START_TEST(only_mirror_topics_describe_their_origin)
{
	struct kp_create_topics_req_topics local = { rk_lit("local"), 1, .replication_factor = 1 };
	struct rk_str key = rk_lit("mirror.boundary.epoch");
	struct kp_describe_configs_req_resources all[] = { { 2, rk_lit("eu.0"), { NULL, -1 } },
		{ 2, rk_lit("local"), { NULL, -1 } }, { 4, rk_lit(""), { NULL, -1 } }, { 2, rk_lit("eu.0"), { &key, 1 } } };
	struct kp_describe_configs_req q = { .resources = { all, 4 } };

	cluster_ask(1, KP_CREATE_TOPICS, 7, &(struct kp_create_topics_req){ .topics = { &local, 1 }, .timeout_ms = 1000 });
	mirror_topics(1);
	struct kp_describe_configs_res *res = cluster_ask(1, KP_DESCRIBE_CONFIGS, 4, &q);
	ck_assert_str_eq(mirror_entries(&res->results.at[0]), "mirror.name=dr mirror.source.cluster.id=there "
	    "mirror.source.topic=0 mirror.source.topic.id=AAAAAAAAAAAAAAAAAAAAAA mirror.state=MIRRORING ");
	for (int i = 1; i < 4; i++)
		ck_assert_str_eq(mirror_entries(&res->results.at[i]), "");
	act(cluster_controller(), KP_MIRROR_STOP);
	res = cluster_ask(1, KP_DESCRIBE_CONFIGS, 4, &q);
	ck_assert_str_eq(mirror_entries(&res->results.at[3]), "mirror.boundary.epoch=1100 ");
	/* No coordinator has noted a lag, so this date is from the topic's creation. */
	key = rk_lit("mirror.copied.timestamp");
	res = cluster_ask(1, KP_DESCRIBE_CONFIGS, 4, &q);
	ck_assert_ptr_nonnull(strstr(mirror_entries(&res->results.at[3]), "mirror.copied.timestamp=1"));
}
END_TEST

/* This quorum is static, so a request that passes the guard fails for another reason. */
static bool
guard_refuses_voter(int32_t id)
{
	struct kp_add_raft_voter_res *res = cluster_ask(follower(), KP_ADD_RAFT_VOTER, 1,
	    &(struct kp_add_raft_voter_req){ .cluster_id = RK_STR_NULL, .timeout_ms = 1000, .voter_id = id });

	return res->error_message.len > 0 && memmem(res->error_message.at, (size_t)res->error_message.len, "mirror dr", 9);
}

START_TEST(a_new_voter_must_be_capable_while_topics_are_read_only)
{
	mirror_topics(1);
	ck_assert(guard_refuses_voter(4) && !guard_refuses_voter(3));
	act(follower(), KP_MIRROR_STOP);
	ck_assert(!guard_refuses_voter(4));
}
END_TEST

static struct sync_mirror *
coordinated(const char *name)
{
	struct sync_mirror *m = NULL;

	for (int32_t node = 1; node <= NODES && m == NULL; node++)
		m = mirror_sync_find(cluster_node(node)->sync, rk_str_of(name));
	ck_assert_ptr_nonnull(m);
	return m;
}

static void
exhaust(struct rk_budget *b)
{
	b->limit = 16 << 20;
	b->ceiling = 2 * b->limit;
	rk_budget_add(b, b->ceiling);
}

static void
await_topic_round(const struct sync_mirror *m, bool running)
{
	for (int ms = 0; (m->round != NULL && m->round->mode == SYNC_PERIODIC_TOPICS) != running; ms++) {
		ck_assert_int_lt(ms, 120000);
		cluster_pass(1);
	}
}

START_TEST(a_round_that_the_budget_refuses_completes_next_time)
{
	mirror_topics(300);
	struct sync_mirror *m = coordinated("dr");
	struct rk_budget *b = &m->node->env->budget;

	await_topic_round(m, false);
	await_topic_round(m, true);
	exhaust(b);
	await_topic_round(m, false);
	ck_assert(m->memory_refused && b->refused == 1);
	await_topic_round(m, true);
	ck_assert_uint_eq(m->round->arena.limit, 16 << 20);
	await_topic_round(m, false);
	ck_assert(!m->memory_refused && b->refused == 1);
	rk_budget_add(b, -b->ceiling);
}
END_TEST

START_TEST(rounds_take_turns_while_the_budget_is_full)
{
	const char *names[] = { "a", "b", "c", "d" }; /* more than there are nodes */
	struct kp_alter_mirror_req_configs address = { rk_lit("bootstrap.servers"), rk_lit("source:9092") };
	bool waited = false;

	for (int32_t node = 1; node <= NODES; node++)
		exhaust(&cluster_node(node)->env->budget);
	for (size_t i = 0; i < rk_countof(names); i++)
		cluster_ask(1, KP_ALTER_MIRROR, 0,
		    &(struct kp_alter_mirror_req){ rk_str_of(names[i]), KP_MIRROR_CREATE, { &address, 1 }, .topic_ids.len = -1 });
	cluster_pass(500);
	for (size_t i = 0; i < rk_countof(names); i++) { /* all are due at once */
		coordinated(names[i])->topics = (struct sync_schedule){ .good_ms = -1 };
		mirror_sync_wake(coordinated(names[i]), 0);
	}
	for (int ms = 0; ms < 30000; ms++) {
		int running[NODES + 1] = { 0 };
		cluster_pass(1);
		for (size_t i = 0; i < rk_countof(names); i++) {
			const struct sync_mirror *m = coordinated(names[i]);
			running[m->node->conf->node_id] += m->round != NULL;
			ck_assert_int_le(running[m->node->conf->node_id], 1);
			waited |= m->round == NULL && m->ticket != 0;
		}
	}
	ck_assert(waited);
	for (size_t i = 0; i < rk_countof(names); i++)
		ck_assert_uint_gt(coordinated(names[i])->topics.failures, 1); /* each has looked for its source repeatedly */
	for (int32_t node = 1; node <= NODES; node++)
		rk_budget_add(&cluster_node(node)->env->budget, -cluster_node(node)->env->budget.ceiling);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { private_apis_are_listed_only_to_rookery,
		brokers_drop_their_producer_ids_when_a_mirror_is_created, a_block_that_arrives_after_the_gap_is_dropped,
		a_gap_in_a_snapshot_drops_the_blocks, a_stop_takes_a_few_log_lines_and_no_line_has_a_secret,
		only_mirror_topics_describe_their_origin, a_new_voter_must_be_capable_while_topics_are_read_only,
		a_round_that_the_budget_refuses_completes_next_time, rounds_take_turns_while_the_budget_is_full };

	return claims("mirror_admin", all, rk_countof(all), cluster_start, cluster_stop);
}
