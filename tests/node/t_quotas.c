/* t_quotas.c - claims about the limits that a node holds users and clients to, and tells the world of addresses: they
 * are those of the committed image, at once. */
#include "protocol/batch.h"
#include "src/access/quota/quota.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "tests/claim.h"
#include "tests/meta/meta_help.h"

static struct node *node;

static void
start(void)
{
	static struct rk_arena a;
	const char *const set[] = { "node.id=1", "process.roles=broker,controller",
		"controller.quorum.voters=1@localhost:9093", "listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
		"controller.listener.names=CONTROLLER", "quota.window.num=3", "controller.quota.window.size.seconds=2" };
	struct conf_notes notes = { .arena = &a };

	t_start();
	t_bootstrap();
	rk_arena_init(&a, 1u << 20);
	node = calloc(1, sizeof *node);
	node->env = &t_env;
	node->image = t_image;
	node->conf = conf_make(set, rk_countof(set), &notes);
	ck_assert_ptr_nonnull(node->conf);
	node_quotas_open(node);
	rk_arena_free(&a);
}

static void
stop(void)
{
	node_quotas_free(node);
	conf_free(node->conf);
	free(node);
	t_stop();
}

static void
heard(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	(void)version;
	(void)offset;
	node_quotas_heard(arg, type, record);
}

/* What was planned is committed, and the node hears of it. */
static void
commit(void)
{
	struct rk_arena a;

	t_commit();
	rk_arena_init(&a, 1u << 20);
	ck_assert_int_eq(meta_each((const uint8_t *)t_batch.at, (uint32_t)t_batch.len, &a, heard, node), RK_OK);
	rk_arena_free(&a);
}

/* client NULL: the user's alone; below 0: it is removed. */
static void
plan(const char *user, const char *client, const char *key, double value)
{
	struct kp_client_quota_record_entity e[2] = { { rk_lit("user"), rk_str_of(user) },
		{ rk_lit("client-id"), rk_str_of(client) } };
	struct kp_client_quota_record r = { .entity = { e, client == NULL ? 1 : 2 }, .key = rk_str_of(key),
		.value = value < 0 ? 0 : value, .remove = value < 0 };

	meta_plan_add(&t_plan, KP_CLIENT_QUOTA_RECORD, &r);
}

static double
limit(enum quota_kind kind, const char *user)
{
	const struct quota_who who = { .user = rk_str_of(user), .client = rk_lit("c") };

	return access_quota_limit(kind == QUOTA_CHANGES ? node->shared.changes : node->shared.quotas, kind, who);
}

START_TEST(a_committed_limit_acts_at_once_and_so_does_its_end)
{
	t_begin();
	plan("a", NULL, "producer_byte_rate", 5);
	plan("a", "c", "consumer_byte_rate", 6);
	plan(NULL, NULL, "request_percentage", 7);
	plan("a", NULL, "controller_mutation_rate", 0.5);
	ck_assert_double_lt(limit(QUOTA_PRODUCE, "a"), 0);
	commit();
	ck_assert_double_eq(limit(QUOTA_PRODUCE, "a"), 5);
	ck_assert_double_eq(limit(QUOTA_FETCH, "a"), 6);
	ck_assert_double_eq(limit(QUOTA_REQUEST, "b"), 7);
	ck_assert_double_eq(limit(QUOTA_CHANGES, "a"), 0.5);
	ck_assert(node->env->timed);
	t_begin();
	plan("a", NULL, "producer_byte_rate", -1);
	plan("a", "c", "consumer_byte_rate", 8);
	plan(NULL, NULL, "request_percentage", -1);
	commit();
	ck_assert(!node->env->timed);
	ck_assert_double_lt(limit(QUOTA_PRODUCE, "a"), 0);
	ck_assert_double_eq(limit(QUOTA_FETCH, "a"), 8);
}
END_TEST

START_TEST(what_a_metadata_transaction_holds_back_waits_for_its_end)
{
	struct kp_begin_transaction_record first = { .name = rk_lit("x") };
	struct kp_end_transaction_record last = { 0 };

	t_begin();
	plan("a", NULL, "producer_byte_rate", 5);
	commit();
	t_begin();
	meta_plan_add(&t_plan, KP_BEGIN_TRANSACTION_RECORD, &first);
	plan("a", NULL, "producer_byte_rate", -1);
	plan("b", NULL, "producer_byte_rate", 6);
	commit();
	ck_assert_double_eq(limit(QUOTA_PRODUCE, "a"), 5);
	ck_assert_double_lt(limit(QUOTA_PRODUCE, "b"), 0);
	t_begin();
	meta_plan_add(&t_plan, KP_END_TRANSACTION_RECORD, &last);
	commit();
	ck_assert_double_lt(limit(QUOTA_PRODUCE, "a"), 0);
	ck_assert_double_eq(limit(QUOTA_PRODUCE, "b"), 6);
}
END_TEST

START_TEST(another_image_brings_its_own_limits_and_what_was_used_stays)
{
	const struct quota_who a = { .user = rk_lit("a"), .client = rk_lit("c") };

	t_begin();
	plan("a", NULL, "producer_byte_rate", 1000);
	plan("b", NULL, "producer_byte_rate", 1000);
	commit();
	/* of three windows two are full, at first */
	ck_assert_int_eq(access_quota_use(node->shared.quotas, QUOTA_PRODUCE, a, 4000, 0), 2000);
	t_begin();
	plan("a", NULL, "producer_byte_rate", 500);
	plan("b", NULL, "producer_byte_rate", -1);
	t_commit(); /* nobody has told the node */
	node_quotas_resync(node);
	ck_assert_double_lt(limit(QUOTA_PRODUCE, "b"), 0);
	ck_assert_int_eq(access_quota_use(node->shared.quotas, QUOTA_PRODUCE, a, 0, 0), 6000);
}
END_TEST

START_TEST(changes_are_counted_over_the_controllers_windows)
{
	const struct quota_who a = { .user = rk_lit("a"), .client = rk_lit("c") };
	int64_t ms;

	t_begin();
	plan("a", NULL, "controller_mutation_rate", 1);
	commit();
	ck_assert(access_quota_change(node->shared.changes, a, 23, true, 0, &ms)); /* 11 of 2 s hold 22 */
	ck_assert(!access_quota_change(node->shared.changes, a, 1, true, 0, &ms));
	ck_assert_int_eq(ms, 1000);
}
END_TEST

/* --- addresses */

static char told[500]; /* "host=rate " for each word */

static void
rate(struct node_addresses *a, struct rk_str host, double value)
{
	size_t at = strlen(told);

	(void)a;
	snprintf(told + at, sizeof told - at, "%.*s=%g ", host.len < 0 ? 1 : host.len, host.len < 0 ? "-" : host.at, value);
}

static void
forget(struct node_addresses *a)
{
	(void)a;
	strcpy(told, "forget ");
}

static struct node_addresses world = { .rate = rate, .forget = forget };

/* host NULL: the default; below 0: removed. */
static void
plan_host(const char *host, double value)
{
	struct kp_client_quota_record_entity e = { rk_lit("ip"), rk_str_of(host) };
	struct kp_client_quota_record r = { .entity = { &e, 1 }, .key = rk_lit("connection_creation_rate"), .value = value,
		.remove = value < 0 };

	meta_plan_add(&t_plan, KP_CLIENT_QUOTA_RECORD, &r);
}

START_TEST(the_world_is_told_of_each_address_and_of_nothing_else)
{
	node_addresses(node, &world);
	t_begin();
	plan_host("10.0.0.1", 5);
	plan_host(NULL, 7);
	plan("10.0.0.1", NULL, "producer_byte_rate", 9);
	commit();
	t_begin();
	plan_host("10.0.0.1", -1);
	commit();
	ck_assert_str_eq(told, "forget 10.0.0.1=5 -=7 10.0.0.1=-1 ");
}
END_TEST

START_TEST(a_world_that_comes_later_hears_of_all_addresses)
{
	t_begin();
	plan_host("batch.example.com", 5);
	plan_host(NULL, 7);
	plan("ip", NULL, "request_percentage", 9);
	commit();
	ck_assert_str_eq(told, "");
	node_addresses(node, &world);
	ck_assert_str_eq(told, "forget -=7 batch.example.com=5 ");
	ck_assert_double_eq(limit(QUOTA_REQUEST, "ip"), 9);
}
END_TEST

START_TEST(what_nobody_knows_is_no_limit)
{
	struct kp_client_quota_record_entity e[2] = { { rk_lit("user"), rk_lit("a") }, { rk_lit("planet"), rk_lit("c") } };
	struct kp_client_quota_record r = { .entity = { e, 2 }, .key = rk_lit("producer_byte_rate"), .value = 1 };

	t_begin();
	meta_plan_add(&t_plan, KP_CLIENT_QUOTA_RECORD, &r);
	plan("a", NULL, "moons", 1);
	commit();
	node_quotas_resync(node);
	for (int k = 0; k < QUOTA_KINDS; k++)
		ck_assert_double_lt(limit(k, "a"), 0);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_committed_limit_acts_at_once_and_so_does_its_end,
		what_a_metadata_transaction_holds_back_waits_for_its_end,
		another_image_brings_its_own_limits_and_what_was_used_stays,
		changes_are_counted_over_the_controllers_windows,
		what_nobody_knows_is_no_limit,
		the_world_is_told_of_each_address_and_of_nothing_else,
		a_world_that_comes_later_hears_of_all_addresses,
	};

	return claims("quotas", all, rk_countof(all), start, stop);
}
