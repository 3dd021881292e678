/* t_may.c - claims about rights: who lacks one gets Kafka's answer and changes nothing, who has just that one gets
 * through, and what may not be described is not told of.
 *
 * A whole node in the simulator's world is asked. Every row of api.tbl is asked in every version, with a request made
 * from its schema: a field's name says what belongs there. Then come the rules that a row cannot have. */
#include "protocol/desc.h"
#include "protocol/gen/add_partitions_to_txn.h"
#include "protocol/gen/alter_share_group_offsets.h"
#include "protocol/gen/consumer_group_describe.h"
#include "protocol/gen/consumer_group_heartbeat.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_share_group_offsets.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/describe_groups.h"
#include "protocol/gen/describe_problems.h"
#include "protocol/gen/describe_share_group_offsets.h"
#include "protocol/gen/describe_topic_partitions.h"
#include "protocol/gen/describe_transactions.h"
#include "protocol/gen/envelope.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_groups.h"
#include "protocol/gen/list_transactions.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "protocol/gen/produce.h"
#include "protocol/gen/share_acknowledge.h"
#include "protocol/gen/share_fetch.h"
#include "protocol/gen/share_group_describe.h"
#include "protocol/gen/share_group_heartbeat.h"
#include "protocol/gen/streams_group_describe.h"
#include "src/access/acl.h"
#include "src/api/api.h"
#include "src/core/core.h"
#include "src/core/outcomes.h"
#include "tests/api/request_help.h"
#include "tests/coord/streams_help.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include <check.h>

enum { BROKER = ONE_BROKER, CONTROLLER = ONE_CONTROLLER };
enum { TOPIC_DENIED = 29, GROUP_DENIED = 30, CLUSTER_DENIED = 31, TXN_DENIED = 53 };

static struct access_book *book;
static uint32_t acls;
static struct rk_uuid topic_id; /* of "t" */
static char said[1024];         /* the last line about a denial */
static uint32_t says;

#define NEW(message, q)                                     \
	struct message q;                                   \
	kp_defaults(&message##_d, &q)

/* --- rights */

static void
nobody(void)
{
	access_book_free(book);
	book = access_book_new(rk_lit("User:root"), false);
	access_book_ready(book);
	one_book(book);
}

static void
everybody(void)
{
	one_book(NULL);
}

static void
grant_to(const char *who, enum access_op op, enum access_kind kind, const char *name, int pattern)
{
	struct access_acl a = { .kind = (uint8_t)kind, .pattern = (uint8_t)pattern, .op = (uint8_t)op,
		.permission = ACCESS_ALLOW, .name = rk_str_of(name), .principal = rk_str_of(who), .host = rk_lit("*") };

	rk_put32(a.id.id, ++acls);
	ck_assert(access_book_add(book, &a) == RK_OK);
}

static void
grant(enum access_op op, enum access_kind kind, const char *name)
{
	grant_to("User:ANONYMOUS", op, kind, name, ACCESS_LITERAL);
}

/* --- what there is: the topics t and secret, the groups g and hidden, the transactional ids x and unseen */

static void
make_topic(const char *name)
{
	NEW(kp_create_topics_req, q);
	struct kp_create_topics_req_topics t = { .name = rk_str_of(name), .num_partitions = 1, .replication_factor = 1 };

	q.topics.at = &t;
	q.topics.len = 1;
	const struct kp_create_topics_res *r = one_ask(BROKER, KP_CREATE_TOPICS, 7, &q);
	ck_assert(r != NULL && r->topics.len == 1 && r->topics.at[0].error_code == 0);
	if (strcmp(name, "t") == 0)
		request_topic_id = topic_id = r->topics.at[0].topic_id;
}

static int16_t
commit(const char *group, const char *topic)
{
	NEW(kp_offset_commit_req, q);
	struct kp_offset_commit_req_topics_partitions p = { .committed_offset = 5, .committed_leader_epoch = -1,
		.committed_metadata = rk_lit("") };
	struct kp_offset_commit_req_topics t = { .name = rk_str_of(topic), .partitions = { &p, 1 } };

	q.group_id = rk_str_of(group);
	q.topics.at = &t;
	q.topics.len = 1;
	const struct kp_offset_commit_res *r = one_ask(BROKER, KP_OFFSET_COMMIT, 8, &q);
	return r == NULL ? -1 : r->topics.at[0].partitions.at[0].error_code;
}

static struct kp_init_producer_id_res *
init(const char *id)
{
	NEW(kp_init_producer_id_req, q);

	q.transactional_id = id == NULL ? RK_STR_NULL : rk_str_of(id);
	q.transaction_timeout_ms = 60000;
	return one_ask(BROKER, KP_INIT_PRODUCER_ID, 4, &q);
}

static void
begin_transaction(const char *id)
{
	struct kp_init_producer_id_res *r = init(id);
	NEW(kp_add_partitions_to_txn_req, q);
	int32_t zero = 0;
	struct kp_add_partitions_to_txn_req_v3_and_below_topics t[2] = { { .name = rk_lit("t"), .partitions = { &zero, 1 } },
		{ .name = rk_lit("secret"), .partitions = { &zero, 1 } } };

	ck_assert(r != NULL && r->error_code == 0);
	q.v3_and_below_transactional_id = rk_str_of(id);
	q.v3_and_below_producer_id = r->producer_id;
	q.v3_and_below_producer_epoch = r->producer_epoch;
	q.v3_and_below_topics.at = t;
	q.v3_and_below_topics.len = 2;
	const struct kp_add_partitions_to_txn_res *a = one_ask(BROKER, KP_ADD_PARTITIONS_TO_TXN, 3, &q);
	ck_assert(a != NULL);
	ck_assert_int_eq(a->results_by_topic_v3_and_below.at[0].results_by_partition.at[0].partition_error_code, 0);
}

static void
furnish(void)
{
	everybody();
	make_topic("t");
	make_topic("secret");
	make_topic("__consumer_offsets");
	make_topic("__transaction_state");
	for (int i = 0; i < 100 && commit("g", "t") != 0; i++) /* its coordinator takes office */
		one_pass(ONE_SECOND / 10);
	ck_assert_int_eq(commit("g", "secret"), 0);
	ck_assert_int_eq(commit("hidden", "t"), 0);
	for (int i = 0; i < 100 && init("x")->error_code != 0; i++)
		one_pass(ONE_SECOND / 10);
	begin_transaction("x");
	begin_transaction("unseen");
}

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	if (strstr(line, " is denied ") == NULL)
		return;
	snprintf(said, sizeof said, "%s", line);
	says++;
}

static void
start(void)
{
	sim_format_streams = sim_format_share = true;
	one_start(say);
	furnish();
	nobody();
}

static void
stop(void)
{
	everybody(); /* a node frees the book that it has */
	one_stop();
	access_book_free(book);
	book = NULL;
}

/* --- a request out of its schema */

static void *
ask_row(const struct api_row *r, int16_t version)
{
	const void *q = request_make(r->key, version);

	return one_ask((r->where & API_INTERNAL) != 0 ? CONTROLLER : BROKER, r->key, version, q);
}

/* --- the errors in an answer */

struct errors {
	uint32_t denied[64]; /* by code, of those that speak of rights */
	uint32_t denials;
};

static void
gather(const struct kp_desc *d, const char *at, struct errors *e)
{
	for (uint32_t i = 0; i < d->count; i++) {
		const struct kp_field *f = &d->field[i];
		int16_t code = 0;
		if (f->type == KP_T_STRUCT && f->shape == KP_ARRAY) {
			const struct kp_any *a = (const void *)(at + f->at);
			for (int32_t k = 0; k < a->len; k++)
				gather(f->sub, (const char *)a->at + (size_t)k * f->sub->size, e);
		}
		if (f->type != KP_T_INT16 || (strcmp(f->name, "error_code") != 0 && strcmp(f->name, "partition_error_code") != 0))
			continue;
		memcpy(&code, at + f->at, sizeof code);
		if (code == TOPIC_DENIED || code == GROUP_DENIED || code == CLUSTER_DENIED || code == TXN_DENIED) {
			e->denied[code]++;
			e->denials++;
		}
	}
}

static struct errors
errors_of(int16_t key, const void *res)
{
	struct errors e = { .denials = 0 };

	gather(kp_api(key)->res, res, &e);
	return e;
}

/* --- what each row asks for */

enum { NEEDS = 3 };
struct rule {
	int16_t key, from, to;
	struct access_right need[NEEDS]; /* in Kafka's order */
};

#define TOPIC_TO(op) { ACCESS_##op, ACCESS_TOPIC }
#define GROUP_TO(op) { ACCESS_##op, ACCESS_GROUP }
#define TXN_TO(op) { ACCESS_##op, ACCESS_TRANSACTIONAL_ID }
#define CLUSTER_TO(op) { ACCESS_##op, ACCESS_CLUSTER }

/* Those that ask for more than their row says, or for another thing in some versions. */
static const struct rule rules[] = {
	{ KP_OFFSET_COMMIT, 0, 99, { GROUP_TO(READ), TOPIC_TO(READ) } },
	{ KP_OFFSET_FETCH, 0, 99, { GROUP_TO(DESCRIBE), TOPIC_TO(DESCRIBE) } },
	{ KP_ADD_PARTITIONS_TO_TXN, 0, 3, { TXN_TO(WRITE), TOPIC_TO(WRITE) } },
	{ KP_ADD_PARTITIONS_TO_TXN, 4, 99, { CLUSTER_TO(CLUSTER_ACTION) } },
	{ KP_ADD_OFFSETS_TO_TXN, 0, 99, { TXN_TO(WRITE), GROUP_TO(READ) } },
	{ KP_TXN_OFFSET_COMMIT, 0, 99, { TXN_TO(WRITE), GROUP_TO(READ), TOPIC_TO(READ) } },
	{ KP_DESCRIBE_CONFIGS, 0, 99, { TOPIC_TO(DESCRIBE_CONFIGS) } },
	{ KP_ALTER_CONFIGS, 0, 99, { TOPIC_TO(ALTER_CONFIGS) } },
	{ KP_INCREMENTAL_ALTER_CONFIGS, 0, 99, { TOPIC_TO(ALTER_CONFIGS) } },
	{ KP_OFFSET_DELETE, 0, 99, { GROUP_TO(DELETE), TOPIC_TO(READ) } },
	{ KP_CONSUMER_GROUP_HEARTBEAT, 0, 99, { GROUP_TO(READ), TOPIC_TO(DESCRIBE) } },
	{ KP_SHARE_GROUP_HEARTBEAT, 0, 99, { GROUP_TO(READ), TOPIC_TO(DESCRIBE) } },
	{ KP_DESCRIBE_SHARE_GROUP_OFFSETS, 0, 99, { GROUP_TO(DESCRIBE), TOPIC_TO(DESCRIBE) } },
	{ KP_SYNC_MIRROR, 0, 99, { CLUSTER_TO(DESCRIBE), CLUSTER_TO(ALTER) } }, /* any mode but STATUS */
	{ KP_DESCRIBE_TENANTS, 0, 99, { CLUSTER_TO(DESCRIBE_CONFIGS) } },
	{ KP_DESCRIBE_LOG_DIRS, 0, 2, { { 0, 0 } } }, /* it has no field for the error yet, and no directories */
	/* What they list is left out: claims of its own. */
	{ KP_LIST_GROUPS, 0, 99, { { 0, 0 } } },
	{ KP_LIST_TRANSACTIONS, 0, 99, { { 0, 0 } } },
	/* Who has logged in gets tokens of his own, who has not gets none: tests/api/t_tokens.c. */
	{ KP_CREATE_DELEGATION_TOKEN, 0, 99, { { 0, 0 } } },
	{ KP_DESCRIBE_DELEGATION_TOKEN, 0, 99, { { 0, 0 } } },
};

static struct rule
rule_of(const struct api_row *r, int16_t version)
{
	for (size_t i = 0; i < rk_countof(rules); i++)
		if (rules[i].key == r->key && version >= rules[i].from && version <= rules[i].to)
			return rules[i];
	return (struct rule){ .key = r->key, .need = { r->right } };
}

static const struct {
	const char *name;
	int16_t denied;
} things[ACCESS_KINDS] = { [ACCESS_TOPIC] = { "t", TOPIC_DENIED }, [ACCESS_GROUP] = { "g", GROUP_DENIED },
	[ACCESS_CLUSTER] = { "kafka-cluster", CLUSTER_DENIED }, [ACCESS_TRANSACTIONAL_ID] = { "x", TXN_DENIED } };

/* Right after right, until only the last one is missing: each time the answer names the first that is. */
static void
denied_step_by_step(const struct api_row *r, int16_t version)
{
	struct rule rule = rule_of(r, version);

	nobody();
	for (int i = 0; i < NEEDS && rule.need[i].op != ACCESS_NONE; i++) {
		struct access_right need = rule.need[i];
		ck_assert(api_names(r->key, need.op, need.kind));
		uint64_t before = one_state();
		const void *res = ask_row(r, version);
		ck_assert_msg(res != NULL, "API %d version %d is not answered", r->key, version);
		struct errors e = errors_of(r->key, res);
		ck_assert_msg(e.denied[things[need.kind].denied] > 0 && e.denied[things[need.kind].denied] == e.denials,
		    "API %d version %d without right %d: %u errors %d, %u of rights in all", r->key, version, i + 1,
		    e.denied[things[need.kind].denied], things[need.kind].denied, e.denials);
		ck_assert_msg(one_state() == before, "API %d version %d has an effect, though denied", r->key, version);
		grant(need.op, need.kind, things[need.kind].name);
	}
}

static void
gets_through(const struct api_row *r, int16_t version)
{
	struct rule rule = rule_of(r, version);

	nobody();
	for (int i = 0; i < NEEDS && rule.need[i].op != ACCESS_NONE; i++)
		grant(rule.need[i].op, rule.need[i].kind, things[rule.need[i].kind].name);
	const void *res = ask_row(r, version);
	ck_assert_msg(res != NULL, "API %d version %d is not answered", r->key, version);
	struct errors e = errors_of(r->key, res);
	ck_assert_msg(e.denials == 0, "API %d version %d is denied, with just the rights that it needs", r->key, version);
}

START_TEST(each_api_asks_for_its_rights_and_for_no_others)
{
	const struct api_row *r = &api_rows[_i];

	for (int16_t v = r->min; v <= r->max; v++)
		denied_step_by_step(r, v);
	for (int16_t v = r->min; v <= r->max; v++)
		gets_through(r, v);
}
END_TEST

/* --- what may not be described is not told of */

static int32_t
groups_listed(void)
{
	NEW(kp_list_groups_req, q);
	const struct kp_list_groups_res *r = one_ask(BROKER, KP_LIST_GROUPS, 5, &q);

	ck_assert(r != NULL);
	ck_assert_int_eq(r->error_code, 0);
	return r->groups.len;
}

START_TEST(a_list_of_groups_leaves_out_those_that_may_not_be_described)
{
	ck_assert_int_eq(groups_listed(), 0);
	grant(ACCESS_DESCRIBE, ACCESS_GROUP, "g");
	ck_assert_int_eq(groups_listed(), 1);
	ck_assert(!one_said("hidden"));
	grant(ACCESS_DESCRIBE, ACCESS_CLUSTER, "kafka-cluster"); /* it stands for all of them */
	ck_assert_int_eq(groups_listed(), 2);
}
END_TEST

static void
open_problem(enum core_problem_kind kind, const char *name, int32_t partition)
{
	struct core_problem *x = core_problem_note(one_core(), kind, rk_str_of(name), partition, RK_STR_NULL, INT64_MAX);

	ck_assert(x != NULL);
	core_problem_open(one_core(), x, "A problem of %s", name);
}

/* Problems of a group and a transactional ID, and a note about a topic. */
static void
keep_failing(void)
{
	for (int i = 0; i < 6; i++, one_pass(2 * ONE_SECOND))
		for (enum core_resource on = CORE_ON_TOPIC; on < CORE_RESOURCES; on++)
			core_outcome_failed(one_core(), &(struct core_outcome){ .kind = CORE_REQUESTS_REJECTED, .resource = on,
			    .name = rk_str_of(on == CORE_ON_GROUP ? "g" : on == CORE_ON_TOPIC ? "secret" : "t"), .code = "ANY",
			    .api = "Any", .harmless = on == CORE_ON_TOPIC });
}

static void
expect_problems(const char *group, int32_t problems, int32_t offsets)
{
	NEW(kp_describe_problems_req, q);

	q.group_id = rk_str_of(group);
	const struct kp_describe_problems_res *r = one_ask(BROKER, KP_DESCRIBE_PROBLEMS, 0, &q);
	ck_assert(r != NULL && r->error_code == 0);
	ck_assert_int_eq(r->problems.len, problems);
	ck_assert_int_eq(r->offsets.len, offsets);
}

START_TEST(problems_and_offsets_need_describe_on_their_topic_or_group)
{
	open_problem(CORE_RECORDS_SKIPPED, "t", 0);
	open_problem(CORE_RECORDS_SKIPPED, "secret", 0);
	open_problem(CORE_POLL_TIMEOUT, "g", -1);
	open_problem(CORE_POLL_TIMEOUT, "hidden", -1);
	keep_failing();
	open_problem(CORE_CONTROLLER_CLONED, "", -1);
	grant(ACCESS_DESCRIBE, ACCESS_CLUSTER, "kafka-cluster");
	expect_problems("g", 1, 0);
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	expect_problems("g", 2, 0);
	grant(ACCESS_DESCRIBE, ACCESS_GROUP, "g");
	expect_problems("g", 4, 1);
	ck_assert(!one_said("secret") && !one_said("hidden"));
	expect_problems("hidden", 4, 0);
	grant(ACCESS_DESCRIBE, ACCESS_TRANSACTIONAL_ID, "t");
	expect_problems("hidden", 5, 0);
	everybody();
	expect_problems("g", 7, 2);
}
END_TEST

START_TEST(a_list_of_transactions_leaves_out_those_that_may_not_be_described)
{
	NEW(kp_list_transactions_req, q);
	const struct kp_list_transactions_res *r = one_ask(BROKER, KP_LIST_TRANSACTIONS, 2, &q);

	ck_assert_int_eq(r->transaction_states.len, 0);
	grant(ACCESS_DESCRIBE, ACCESS_TRANSACTIONAL_ID, "x");
	r = one_ask(BROKER, KP_LIST_TRANSACTIONS, 2, &q);
	ck_assert_int_eq(r->transaction_states.len, 1);
	ck_assert(rk_str_is(r->transaction_states.at[0].transactional_id, "x"));
}
END_TEST

START_TEST(a_transaction_is_described_without_the_topics_that_may_not_be)
{
	NEW(kp_describe_transactions_req, q);
	struct rk_str id = rk_lit("x");

	q.transactional_ids.at = &id;
	q.transactional_ids.len = 1;
	grant(ACCESS_DESCRIBE, ACCESS_TRANSACTIONAL_ID, "x");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	const struct kp_describe_transactions_res *r = one_ask(BROKER, KP_DESCRIBE_TRANSACTIONS, 0, &q);
	ck_assert_int_eq(r->transaction_states.at[0].error_code, 0);
	ck_assert_int_eq(r->transaction_states.at[0].topics.len, 1);
	ck_assert(rk_str_is(r->transaction_states.at[0].topics.at[0].topic, "t"));
}
END_TEST

START_TEST(who_asks_for_all_topics_hears_of_those_that_may_be_described)
{
	NEW(kp_metadata_req, q);
	NEW(kp_describe_topic_partitions_req, d);

	q.topics.len = -1;
	d.response_partition_limit = 100;
	const struct kp_metadata_res *m = one_ask(BROKER, KP_METADATA, 12, &q);
	ck_assert_int_eq(m->topics.len, 0);
	ck_assert_int_eq(m->brokers.len, 1); /* these are nobody's secret */
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	m = one_ask(BROKER, KP_METADATA, 12, &q);
	ck_assert_int_eq(m->topics.len, 1);
	ck_assert(rk_str_is(m->topics.at[0].name, "t"));
	const struct kp_describe_topic_partitions_res *p = one_ask(BROKER, KP_DESCRIBE_TOPIC_PARTITIONS, 0, &d);
	ck_assert_int_eq(p->topics.len, 1);
	ck_assert(rk_str_is(p->topics.at[0].name, "t"));
}
END_TEST

START_TEST(all_offsets_of_a_group_are_those_of_topics_that_may_be_described)
{
	NEW(kp_offset_fetch_req, q);
	struct kp_offset_fetch_req_groups one = { .group_id = rk_lit("g"), .member_id = RK_STR_NULL, .member_epoch = -1,
		.topics = { NULL, -1 } };

	q.groups.at = &one;
	q.groups.len = 1;
	grant(ACCESS_DESCRIBE, ACCESS_GROUP, "g");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	const struct kp_offset_fetch_res *r = one_ask(BROKER, KP_OFFSET_FETCH, 9, &q);
	ck_assert_int_eq(r->groups.at[0].error_code, 0);
	ck_assert_int_eq(r->groups.at[0].topics.len, 1);
	ck_assert_int_eq(r->groups.at[0].topics.at[0].partitions.at[0].committed_offset, 5);
	ck_assert(!one_said("secret"));
	q.group_id = rk_lit("g");
	q.topics.len = -1;
	r = one_ask(BROKER, KP_OFFSET_FETCH, 7, &q);
	ck_assert_int_eq(r->topics.len, 1);
	ck_assert(!one_said("secret"));
}
END_TEST

START_TEST(offset_fetch_lists_refused_topics_last)
{
	NEW(kp_offset_fetch_req, q);
	int32_t index = 0;
	struct kp_offset_fetch_req_groups_topics topic[] = {
		{ .name = rk_lit("secret"), .topic_id = { { 1 } }, .partition_indexes = { &index, 1 } },
		{ .name = rk_lit("t"), .topic_id = topic_id, .partition_indexes = { &index, 1 } },
	};
	struct kp_offset_fetch_req_groups one = { .group_id = rk_lit("g"), .member_id = RK_STR_NULL, .member_epoch = -1,
		.topics = { topic, 2 } };

	q.groups.at = &one;
	q.groups.len = 1;
	grant(ACCESS_DESCRIBE, ACCESS_GROUP, "g");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	for (int16_t version = 9; version <= 10; version++) {
		const struct kp_offset_fetch_res *r = one_ask(BROKER, KP_OFFSET_FETCH, version, &q);
		const struct kp_offset_fetch_res_groups *g = &r->groups.at[0];
		ck_assert_int_eq(g->topics.len, 2);
		ck_assert_int_eq(g->topics.at[0].partitions.at[0].committed_offset, 5);
		ck_assert_int_eq(g->topics.at[1].partitions.at[0].committed_offset, -1);
		ck_assert_int_eq(g->topics.at[1].partitions.at[0].error_code,
		    version < 10 ? TOPIC_DENIED : rk_err_wire(RK_UNKNOWN_TOPIC_ID));
	}
}
END_TEST

static const struct kp_metadata_res_topics *
described(const char *name, struct rk_uuid id)
{
	NEW(kp_metadata_req, q);
	struct kp_metadata_req_topics t = { .name = name == NULL ? RK_STR_NULL : rk_str_of(name), .topic_id = id };

	q.topics.at = &t;
	q.topics.len = 1;
	q.allow_auto_topic_creation = false;
	const struct kp_metadata_res *r = one_ask(BROKER, KP_METADATA, 12, &q);
	ck_assert(r != NULL && r->topics.len == 1);
	return &r->topics.at[0];
}

START_TEST(whether_a_topic_exists_is_told_to_who_may_describe_it)
{
	const struct rk_uuid none = { { 0 } }, odd = { { 9, 9 } };

	ck_assert_int_eq(described("secret", none)->error_code, TOPIC_DENIED);
	ck_assert(rk_uuid_eq(described("secret", none)->topic_id, none));
	ck_assert_int_eq(described("no-such", none)->error_code, TOPIC_DENIED);
	ck_assert_int_eq(described(NULL, topic_id)->error_code, TOPIC_DENIED);
	ck_assert_int_lt(described(NULL, topic_id)->name.len, 0);
	ck_assert_int_eq(described(NULL, odd)->error_code, rk_err_wire(RK_UNKNOWN_TOPIC_ID));
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "no-such");
	ck_assert_int_eq(described("no-such", none)->error_code, rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION));
}
END_TEST

START_TEST(a_topic_is_made_for_who_asks_for_it_and_may_create_it)
{
	NEW(kp_metadata_req, q);
	struct kp_metadata_req_topics t = { .name = rk_lit("fresh") };

	q.topics.at = &t;
	q.topics.len = 1;
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "fresh");
	uint64_t before = one_state();
	const struct kp_metadata_res *r = one_ask(BROKER, KP_METADATA, 12, &q);
	ck_assert_int_eq(r->topics.at[0].error_code, TOPIC_DENIED);
	one_pass(ONE_SECOND);
	ck_assert(one_state() == before);
	grant(ACCESS_CREATE, ACCESS_TOPIC, "fresh");
	r = one_ask(BROKER, KP_METADATA, 12, &q);
	ck_assert_int_eq(r->topics.at[0].error_code, rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION));
	one_pass(ONE_SECOND);
	r = one_ask(BROKER, KP_METADATA, 12, &q);
	ck_assert_int_eq(r->topics.at[0].error_code, 0);
}
END_TEST

/* --- data */

static struct kp_records
some_records(void)
{
	struct sim_batch b = { .seed = 3, .count = 2, .value_max = 9, .ms = one_wall_ms(), .producer = -1 };
	struct rk_str s = sim_batch_make(&b, one_arena());

	return (struct kp_records){ (uint8_t *)(uintptr_t)s.at, s.len, NULL };
}

static int64_t
end_of(const char *topic)
{
	return core_end(core_partition(core_topic_named(one_core(), rk_str_of(topic)), 0));
}

START_TEST(records_go_to_the_topics_that_may_be_written)
{
	NEW(kp_produce_req, q);
	struct kp_produce_req_topic_data_partition_data p[2] = { { 0, some_records() }, { 0, some_records() } };
	struct kp_produce_req_topic_data t[2] = { { .name = rk_lit("secret"), .partition_data = { &p[0], 1 } },
		{ .name = rk_lit("t"), .partition_data = { &p[1], 1 } } };

	q.acks = -1;
	q.timeout_ms = 1000;
	q.topic_data.at = t;
	q.topic_data.len = 2;
	grant(ACCESS_WRITE, ACCESS_TOPIC, "t");
	const struct kp_produce_res *r = one_ask(BROKER, KP_PRODUCE, 12, &q);
	ck_assert_int_eq(r->responses.at[0].partition_responses.at[0].error_code, TOPIC_DENIED);
	ck_assert_int_eq(r->responses.at[1].partition_responses.at[0].error_code, 0);
	ck_assert_int_eq(end_of("secret"), 0);
	ck_assert_int_eq(end_of("t"), 2);
	p[0].records = (struct kp_records){ NULL, -1, NULL }; /* of a topic that may be written they are never answered */
	r = one_ask(BROKER, KP_PRODUCE, 12, &q);
	ck_assert_int_eq(r->responses.at[0].partition_responses.at[0].error_code, TOPIC_DENIED);
	q.acks = 0;
	ck_assert_ptr_null(one_ask(BROKER, KP_PRODUCE, 12, &q));
	ck_assert(!one_connected(BROKER));
}
END_TEST

START_TEST(a_replica_is_one_of_the_cluster)
{
	NEW(kp_fetch_req, q);
	struct kp_fetch_req_topics_partitions p = { .current_leader_epoch = -1, .last_fetched_epoch = -1,
		.partition_max_bytes = 1000 };
	struct kp_fetch_req_topics t = { .topic = rk_lit("t"), .partitions = { &p, 1 } };

	q.replica_id = 1;
	q.session_epoch = -1;
	q.topics.at = &t;
	q.topics.len = 1;
	grant(ACCESS_READ, ACCESS_TOPIC, "t");
	const struct kp_fetch_res *r = one_ask(BROKER, KP_FETCH, 12, &q);
	ck_assert_int_eq(r->error_code, 0);
	ck_assert_int_eq(r->responses.at[0].partitions.at[0].error_code, TOPIC_DENIED);
	grant(ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER, "kafka-cluster");
	r = one_ask(BROKER, KP_FETCH, 12, &q);
	ck_assert(r != NULL);
	ck_assert_uint_eq(errors_of(KP_FETCH, r).denials, 0);
}
END_TEST

START_TEST(who_may_write_anything_gets_a_producer_id)
{
	ck_assert_int_eq(init(NULL)->error_code, CLUSTER_DENIED);
	grant(ACCESS_WRITE, ACCESS_TOPIC, "some-topic");
	ck_assert_int_eq(init(NULL)->error_code, 0);
	nobody();
	grant(ACCESS_IDEMPOTENT_WRITE, ACCESS_CLUSTER, "kafka-cluster");
	ck_assert_int_eq(init(NULL)->error_code, 0);
}
END_TEST

START_TEST(who_may_alter_the_cluster_ends_transactions_too)
{
	grant(ACCESS_ALTER, ACCESS_CLUSTER, "kafka-cluster");
	const void *r = ask_row(api_row(KP_WRITE_TXN_MARKERS), 1);
	ck_assert(r != NULL);
	ck_assert_uint_eq(errors_of(KP_WRITE_TXN_MARKERS, r).denials, 0);
}
END_TEST

/* --- topics */

START_TEST(a_new_topic_is_shown_to_who_may_describe_its_configs)
{
	NEW(kp_create_topics_req, q);
	struct kp_create_topics_req_topics t = { .name = rk_lit("a"), .num_partitions = 3, .replication_factor = 1 };

	q.topics.at = &t;
	q.topics.len = 1;
	grant_to("User:ANONYMOUS", ACCESS_CREATE, ACCESS_CLUSTER, "kafka-cluster", ACCESS_LITERAL);
	const struct kp_create_topics_res *r = one_ask(BROKER, KP_CREATE_TOPICS, 7, &q);
	ck_assert_int_eq(r->topics.at[0].error_code, 0);
	ck_assert_int_eq(r->topics.at[0].topic_config_error_code, TOPIC_DENIED);
	ck_assert_int_eq(r->topics.at[0].num_partitions, -1);
	ck_assert_int_le(r->topics.at[0].configs.len, 0);
	t.name = rk_lit("b");
	grant(ACCESS_DESCRIBE_CONFIGS, ACCESS_TOPIC, "b");
	r = one_ask(BROKER, KP_CREATE_TOPICS, 7, &q);
	ck_assert_int_eq(r->topics.at[0].topic_config_error_code, 0);
	ck_assert_int_eq(r->topics.at[0].num_partitions, 3);
	ck_assert_int_gt(r->topics.at[0].configs.len, 10);
}
END_TEST

START_TEST(one_topic_that_may_not_be_made_spoils_no_other)
{
	NEW(kp_create_topics_req, q);
	struct kp_create_topics_req_topics t[2] = { { .name = rk_lit("mine"), .num_partitions = 1, .replication_factor = 1 },
		{ .name = rk_lit("yours"), .num_partitions = 1, .replication_factor = 1 } };

	q.topics.at = t;
	q.topics.len = 2;
	grant_to("User:ANONYMOUS", ACCESS_CREATE, ACCESS_TOPIC, "mi", ACCESS_PREFIXED);
	const struct kp_create_topics_res *r = one_ask(BROKER, KP_CREATE_TOPICS, 7, &q);
	ck_assert_int_eq(r->topics.len, 2);
	ck_assert(rk_str_is(r->topics.at[0].name, "mine"));
	ck_assert_int_eq(r->topics.at[0].error_code, 0);
	ck_assert_int_eq(r->topics.at[1].error_code, TOPIC_DENIED);
	ck_assert(rk_str_is(r->topics.at[1].error_message, "Authorization failed."));
	ck_assert_ptr_null(core_topic_named(one_core(), rk_lit("yours")));
}
END_TEST

static const struct kp_delete_topics_res_responses *
delete_by_id(void)
{
	NEW(kp_delete_topics_req, q);
	struct kp_delete_topics_req_topics t = { .name = RK_STR_NULL, .topic_id = topic_id };

	q.topics.at = &t;
	q.topics.len = 1;
	q.timeout_ms = 1000;
	const struct kp_delete_topics_res *r = one_ask(BROKER, KP_DELETE_TOPICS, 6, &q);
	ck_assert(r != NULL && r->responses.len == 1);
	return &r->responses.at[0];
}

START_TEST(an_id_leads_to_the_name_for_who_may_describe_it)
{
	ck_assert_int_eq(delete_by_id()->error_code, TOPIC_DENIED);
	ck_assert_int_lt(delete_by_id()->name.len, 0);
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	ck_assert_int_eq(delete_by_id()->error_code, TOPIC_DENIED);
	ck_assert(rk_str_is(delete_by_id()->name, "t"));
	grant(ACCESS_DELETE, ACCESS_CLUSTER, "kafka-cluster");
	ck_assert_int_eq(delete_by_id()->error_code, 0);
}
END_TEST

/* --- groups of consumers */

static struct kp_consumer_group_heartbeat_res *
join(const char *member, int32_t epoch)
{
	NEW(kp_consumer_group_heartbeat_req, q);

	q.group_id = rk_lit("readers");
	q.member_id = rk_str_of(member);
	q.member_epoch = epoch;
	q.rebalance_timeout_ms = 10000;
	q.subscribed_topic_regex = rk_lit("t|secret");
	q.topic_partitions.at = NULL;
	q.topic_partitions.len = 0;
	return one_ask(BROKER, KP_CONSUMER_GROUP_HEARTBEAT, 1, &q);
}

static const struct kp_consumer_group_describe_res_groups *
readers(void)
{
	NEW(kp_consumer_group_describe_req, q);
	struct rk_str group = rk_lit("readers");

	q.group_ids.at = &group;
	q.group_ids.len = 1;
	q.include_authorized_operations = true;
	const struct kp_consumer_group_describe_res *r = one_ask(BROKER, KP_CONSUMER_GROUP_DESCRIBE, 1, &q);
	ck_assert(r != NULL && r->groups.len == 1);
	return &r->groups.at[0];
}

START_TEST(a_regular_expression_matches_what_its_member_may_describe)
{
	grant(ACCESS_READ, ACCESS_GROUP, "readers");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	ck_assert_int_eq(join("m1", 0)->error_code, 0);
	const struct kp_consumer_group_describe_res_groups *r = readers();
	ck_assert_int_eq(r->error_code, 0);
	ck_assert_int_eq(r->authorized_operations, 1 << ACCESS_READ | 1 << ACCESS_DESCRIBE);
	ck_assert_int_eq(r->members.len, 1);
	ck_assert_int_eq(r->members.at[0].target_assignment.topic_partitions.len, 1);
	ck_assert(rk_str_is(r->members.at[0].target_assignment.topic_partitions.at[0].topic_name, "t"));
}
END_TEST

START_TEST(a_consumer_group_is_described_with_its_newest_member_first)
{
	everybody();
	ck_assert_int_eq(join("m1", 0)->error_code, 0);
	ck_assert_int_eq(join("m2", 0)->error_code, 0);
	const struct kp_consumer_group_describe_res_groups *r = readers();
	ck_assert_int_eq(r->members.len, 2);
	ck_assert(rk_str_is(r->members.at[0].member_id, "m2"));
	ck_assert(rk_str_is(r->members.at[1].member_id, "m1"));
}
END_TEST

START_TEST(a_group_with_a_topic_that_may_not_be_described_has_no_members_to_show)
{
	everybody();
	ck_assert_int_eq(join("m1", 0)->error_code, 0);
	ck_assert_int_eq(readers()->members.at[0].target_assignment.topic_partitions.len, 2);
	nobody();
	grant(ACCESS_DESCRIBE, ACCESS_GROUP, "readers");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	const struct kp_consumer_group_describe_res_groups *r = readers();
	ck_assert_int_eq(r->error_code, TOPIC_DENIED);
	ck_assert_int_eq(r->members.len, 0);
	ck_assert(!one_said("secret"));
}
END_TEST

/* --- streams groups */

static const struct kp_streams_group_heartbeat_res *
stream(const char *topology)
{
	struct kp_streams_group_heartbeat_req q = streams_beat("app", "m", 0, topology, one_arena());
	const struct kp_streams_group_heartbeat_res *r = one_ask(BROKER, KP_STREAMS_GROUP_HEARTBEAT, 1, &q);

	ck_assert(r != NULL);
	one_pass(ONE_SECOND / 10);
	return r;
}

START_TEST(a_topology_has_topics_that_its_application_may_describe_and_the_cluster_has_not_for_itself)
{
	static const char *const hidden[] = { "secret", "t >secret", "t <secret", "t =secret" };
	struct rk_str app = rk_lit("app");
	struct kp_streams_group_describe_req q = { .group_ids = { &app, 1 } };

	grant(ACCESS_READ, ACCESS_GROUP, "app");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	for (size_t i = 0; i < rk_countof(hidden); i++)
		ck_assert_int_eq(stream(hidden[i])->error_code, TOPIC_DENIED);
	ck_assert_int_eq(stream("secret =__consumer_offsets")->error_code, rk_err_wire(RK_STREAMS_INVALID_TOPOLOGY));
	ck_assert_int_eq(stream("secret >no/name")->error_code, rk_err_wire(RK_STREAMS_INVALID_TOPOLOGY));
	everybody();
	ck_assert_int_eq(stream("t secret")->error_code, 0);
	one_book(book);
	const struct kp_streams_group_describe_res *r = one_ask(BROKER, KP_STREAMS_GROUP_DESCRIBE, 1, &q);
	ck_assert_int_eq(r->groups.at[0].error_code, TOPIC_DENIED);
	ck_assert(!one_said("secret"));
}
END_TEST

START_TEST(internal_topics_are_made_for_who_may_create_them_all)
{
	const char *topology = "t >app-r; <app-r =app-log";

	grant(ACCESS_READ, ACCESS_GROUP, "app");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	grant_to("User:ANONYMOUS", ACCESS_DESCRIBE, ACCESS_TOPIC, "app-", ACCESS_PREFIXED);
	grant(ACCESS_CREATE, ACCESS_TOPIC, "app-r");
	ck_assert_int_eq(stream(topology)->error_code, 0);
	ck_assert(one_said("; Unauthorized to CREATE on topics app-log."));
	ck_assert_ptr_null(core_topic_named(one_core(), rk_lit("app-r")));
	grant(ACCESS_CREATE, ACCESS_TOPIC, "app-log");
	stream(topology);
	ck_assert(core_topic_named(one_core(), rk_lit("app-r")) != NULL);
	ck_assert(core_topic_named(one_core(), rk_lit("app-log")) != NULL);
}
END_TEST

START_TEST(without_its_feature_there_are_no_streams_groups)
{
	stop();
	sim_format_streams = false;
	one_start(say);
	ck_assert_int_eq(stream("t")->error_code, rk_err_wire(RK_UNSUPPORTED_VERSION));
}
END_TEST

START_TEST(why_an_internal_topic_was_refused_is_told_for_a_while)
{
	everybody();
	for (int i = 0; i < 2; i++) {
		stream("t >app-r; <app-r:2000000000");
		ck_assert(one_said("Internal topics are missing: app-r") && !one_said("Cannot create topic"));
		stream("t >app-r; <app-r:2000000000");
		ck_assert(one_said("Cannot create topic app-r: "));
		one_pass(10 * ONE_SECOND);
	}
}
END_TEST

/* --- share groups */

static const struct kp_share_group_heartbeat_res *
share(int32_t epoch)
{
	struct rk_str names[] = { rk_lit("t"), rk_lit("secret") };
	struct kp_share_group_heartbeat_req q = { rk_lit("q"), rk_lit("m"), epoch, RK_STR_NULL, { names, 2 } };
	const struct kp_share_group_heartbeat_res *r = one_ask(BROKER, KP_SHARE_GROUP_HEARTBEAT, 1, &q);

	ck_assert(r != NULL);
	return r;
}

/* The group q reads t and secret. */
static void
share_both(void)
{
	everybody();
	ck_assert_int_eq(share(0)->error_code, 0);
	one_pass(2 * ONE_SECOND);
	ck_assert_int_eq(share(0)->assignment->topic_partitions.len, 2);
	nobody();
}

static const struct kp_share_fetch_res *
share_fetch(int32_t epoch)
{
	struct kp_share_fetch_req_topics_partitions p = { .partition_index = 0 };
	struct kp_share_fetch_req_topics t = { topic_id, { &p, 1 } };
	struct kp_share_fetch_req q = { .group_id = rk_lit("q"), .member_id = rk_lit("m"), .share_session_epoch = epoch,
		.max_bytes = 1 << 20, .max_records = 10, .batch_size = 10, .topics = { &t, 1 } };

	return one_ask(BROKER, KP_SHARE_FETCH, 2, &q);
}

START_TEST(a_share_session_is_asked_for_its_topics_each_time)
{
	int8_t accept = 1;
	struct kp_share_acknowledge_req_topics_partitions_acknowledgement_batches one = { 0, 0, { &accept, 1 } };
	struct kp_share_acknowledge_req_topics_partitions p = { 0, { &one, 1 } };
	struct kp_share_acknowledge_req_topics t = { topic_id, { &p, 1 } };
	struct kp_share_acknowledge_req q = { rk_lit("q"), rk_lit("m"), 2, false, { &t, 1 } };

	share_both();
	grant(ACCESS_READ, ACCESS_GROUP, "q");
	grant(ACCESS_READ, ACCESS_TOPIC, "t");
	const struct kp_share_fetch_res *r = share_fetch(0);
	ck_assert(r->error_code == 0 && errors_of(KP_SHARE_FETCH, r).denials == 0);
	nobody();
	grant(ACCESS_READ, ACCESS_GROUP, "q");
	ck_assert_uint_eq(errors_of(KP_SHARE_FETCH, share_fetch(1)).denied[TOPIC_DENIED], 1);
	ck_assert_uint_eq(errors_of(KP_SHARE_ACKNOWLEDGE, one_ask(BROKER, KP_SHARE_ACKNOWLEDGE, 2,
	    &q)).denied[TOPIC_DENIED], 1);
}
END_TEST

START_TEST(a_share_group_tells_nothing_of_topics_that_may_not_be_described)
{
	struct rk_str group = rk_lit("q");
	struct kp_share_group_describe_req d = { .group_ids = { &group, 1 } };
	struct kp_describe_share_group_offsets_req_groups g = { group, { NULL, -1 }, false };
	struct kp_describe_share_group_offsets_req o = { .groups = { &g, 1 } };

	share_both();
	grant(ACCESS_READ, ACCESS_GROUP, "q");
	grant(ACCESS_DESCRIBE, ACCESS_TOPIC, "t");
	ck_assert_int_eq(share(0)->error_code, TOPIC_DENIED);
	const struct kp_share_group_describe_res *r = one_ask(BROKER, KP_SHARE_GROUP_DESCRIBE, 1, &d);
	ck_assert(r->groups.at[0].error_code == TOPIC_DENIED && r->groups.at[0].members.len == 0 && !one_said("secret"));
	const struct kp_describe_share_group_offsets_res *at = one_ask(BROKER, KP_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &o);
	ck_assert(at->groups.at[0].topics.len == 1 && !one_said("secret"));
}
END_TEST

START_TEST(where_a_share_group_stands_is_changed_by_who_may_read_the_topic)
{
	struct kp_alter_share_group_offsets_req_topics_partitions p = { 0, 0 };
	struct kp_alter_share_group_offsets_req_topics t = { rk_lit("t"), { &p, 1 } };
	struct kp_alter_share_group_offsets_req alter = { rk_lit("q"), { &t, 1 }, false, false };
	struct kp_delete_share_group_offsets_req_topics name = { rk_lit("t") };
	struct kp_delete_share_group_offsets_req forget = { rk_lit("q"), { &name, 1 } };

	share_both();
	everybody();
	ck_assert_int_eq(share(-1)->error_code, 0);
	nobody();
	grant(ACCESS_READ, ACCESS_GROUP, "q");
	grant(ACCESS_DELETE, ACCESS_GROUP, "q");
	for (int denied = 1; denied >= 0; denied--) {
		const void *r = one_ask(BROKER, KP_ALTER_SHARE_GROUP_OFFSETS, 0, &alter);
		ck_assert_uint_eq(errors_of(KP_ALTER_SHARE_GROUP_OFFSETS, r).denied[TOPIC_DENIED], denied);
		r = one_ask(BROKER, KP_DELETE_SHARE_GROUP_OFFSETS, 0, &forget);
		ck_assert_uint_eq(errors_of(KP_DELETE_SHARE_GROUP_OFFSETS, r).denied[TOPIC_DENIED], denied);
		grant(ACCESS_READ, ACCESS_TOPIC, "t");
	}
}
END_TEST

START_TEST(only_brokers_find_a_share_coordinator)
{
	struct rk_str name = rk_lit("q:AgICAgICAgICAgICAgICAg:0");
	struct kp_find_coordinator_req q = { .key_type = 2, .coordinator_keys = { &name, 1 } };
	uint64_t before = one_state();

	grant(ACCESS_DESCRIBE, ACCESS_GROUP, "*");
	ck_assert_uint_eq(errors_of(KP_FIND_COORDINATOR, one_ask(BROKER, KP_FIND_COORDINATOR, 6,
	    &q)).denied[CLUSTER_DENIED], 1);
	one_pass(ONE_SECOND);
	ck_assert(one_state() == before);
	grant(ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER, "kafka-cluster");
	ck_assert_uint_eq(errors_of(KP_FIND_COORDINATOR, one_ask(BROKER, KP_FIND_COORDINATOR, 6, &q)).denials, 0);
}
END_TEST

START_TEST(without_their_feature_there_are_no_share_groups)
{
	struct rk_str group = rk_lit("q");
	struct kp_share_group_describe_req d = { .group_ids = { &group, 1 } };

	stop();
	sim_format_share = false;
	one_start(say);
	ck_assert_int_eq(share(0)->error_code, rk_err_wire(RK_UNSUPPORTED_VERSION));
	ck_assert_int_eq(share_fetch(0)->error_code, rk_err_wire(RK_UNSUPPORTED_VERSION));
	const struct kp_share_group_describe_res *r = one_ask(BROKER, KP_SHARE_GROUP_DESCRIBE, 1, &d);
	ck_assert(r->groups.at[0].error_code == rk_err_wire(RK_UNSUPPORTED_VERSION) && r->groups.at[0].error_message.len < 0);
}
END_TEST

/* --- authorized operations */

static int32_t
cluster_operations(void)
{
	NEW(kp_describe_cluster_req, q);

	q.include_cluster_authorized_operations = true;
	const struct kp_describe_cluster_res *r = one_ask(BROKER, KP_DESCRIBE_CLUSTER, 1, &q);
	ck_assert(r != NULL);
	ck_assert_int_eq(r->error_code, 0);
	return r->cluster_authorized_operations;
}

START_TEST(the_operations_told_are_those_allowed)
{
	NEW(kp_metadata_req, q);
	NEW(kp_describe_groups_req, d);
	NEW(kp_describe_topic_partitions_req, p);
	struct rk_str group = rk_lit("g");

	q.topics.len = -1;
	q.include_topic_authorized_operations = q.include_cluster_authorized_operations = true;
	d.groups.at = &group;
	d.groups.len = 1;
	d.include_authorized_operations = true;
	p.response_partition_limit = 100;
	grant(ACCESS_ALTER_CONFIGS, ACCESS_TOPIC, "t");
	grant(ACCESS_READ, ACCESS_TOPIC, "t");
	grant(ACCESS_DELETE, ACCESS_GROUP, "g");
	int32_t t = 1 << ACCESS_READ | 1 << ACCESS_DESCRIBE | 1 << ACCESS_ALTER_CONFIGS | 1 << ACCESS_DESCRIBE_CONFIGS;
	const struct kp_metadata_res *m = one_ask(BROKER, KP_METADATA, 9, &q);
	ck_assert_int_eq(m->topics.at[0].topic_authorized_operations, t);
	ck_assert_int_eq(m->cluster_authorized_operations, 0);
	const struct kp_describe_topic_partitions_res *r = one_ask(BROKER, KP_DESCRIBE_TOPIC_PARTITIONS, 0, &p);
	ck_assert_int_eq(r->topics.at[0].topic_authorized_operations, t);
	const struct kp_describe_groups_res *o = one_ask(BROKER, KP_DESCRIBE_GROUPS, 5, &d);
	ck_assert_int_eq(o->groups.at[0].authorized_operations, 1 << ACCESS_DELETE | 1 << ACCESS_DESCRIBE);
	ck_assert_int_eq(cluster_operations(), 0);
	grant(ACCESS_ALTER, ACCESS_CLUSTER, "kafka-cluster");
	ck_assert_int_eq(cluster_operations(), 1 << ACCESS_ALTER | 1 << ACCESS_DESCRIBE);
	everybody();
	ck_assert_int_eq(cluster_operations(), access_ops(ACCESS_CLUSTER));
}
END_TEST

/* --- requests that a broker sends on */

/* The envelope's own error, or behind it that of the topic that alice wanted to make. */
static int16_t
alice_makes(const char *topic, int16_t *inside)
{
	NEW(kp_envelope_req, q);
	NEW(kp_create_topics_req, in);
	struct kp_create_topics_req_topics t = { .name = rk_str_of(topic), .num_partitions = 1, .replication_factor = 1 };
	struct kp_head h = { .key = KP_CREATE_TOPICS, .version = 7, .correlation_id = 8, .client_id = rk_lit("app"),
		.flex = true };
	struct kp_create_topics_res *made = rk_arena_get(one_arena(), 1, sizeof *made);
	char address[4] = { 10, 0, 0, 9 };
	struct rk_out o;

	in.topics.at = &t;
	in.topics.len = 1;
	rk_out_init(&o, one_arena());
	kp_head_write(&h, &o);
	kp_write(&kp_create_topics_req_d, 7, &in, &o);
	q.request_data = rk_out_flat(&o, one_arena());
	q.request_principal = api_principal_bytes(rk_lit("User:alice"), false, RK_STR_NULL, one_arena());
	q.client_host_address = (struct rk_str){ address, 4 };
	const struct kp_envelope_res *r = one_ask(CONTROLLER, KP_ENVELOPE, 0, &q);
	ck_assert(r != NULL);
	*inside = -1;
	if (r->error_code == 0) {
		ck_assert(kp_read(&kp_create_topics_res_d, 7, r->response_data.at + 5, (size_t)r->response_data.len - 5,
		    one_arena(), made, NULL) == RK_OK);
		*inside = made->topics.at[0].error_code;
	}
	return r->error_code;
}

START_TEST(a_request_that_is_sent_on_has_the_rights_of_the_client_behind_it)
{
	int16_t inside;

	grant_to("User:alice", ACCESS_CREATE, ACCESS_TOPIC, "alices-", ACCESS_PREFIXED);
	ck_assert_int_eq(alice_makes("alices-1", &inside), CLUSTER_DENIED); /* its sender is no node */
	ck_assert_ptr_null(core_topic_named(one_core(), rk_lit("alices-1")));
	grant(ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER, "kafka-cluster");
	grant(ACCESS_CREATE, ACCESS_CLUSTER, "kafka-cluster"); /* the sender's; it does not help alice */
	ck_assert_int_eq(alice_makes("alices-1", &inside), 0);
	ck_assert_int_eq(inside, 0);
	one_pass(2 * ONE_SECOND); /* lines come once a second */
	ck_assert_int_eq(alice_makes("bobs-1", &inside), 0);
	ck_assert_int_eq(inside, TOPIC_DENIED);
	ck_assert_msg(strstr(said, "User:alice from 10.0.0.9") != NULL, "%s", said);
}
END_TEST

static struct rk_str
denied_configs(int listener, const char *broker)
{
	NEW(kp_incremental_alter_configs_req, q);
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_lit("log.cleaner.threads"),
		.value = rk_lit("1") };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = 4, .resource_name = rk_str_of(broker),
		.configs = { &c, 1 } };

	q.resources.at = &r;
	q.resources.len = 1;
	const struct kp_incremental_alter_configs_res *a = one_ask(listener, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q);
	ck_assert(a != NULL);
	ck_assert_int_eq(a->responses.at[0].error_code, CLUSTER_DENIED);
	return a->responses.at[0].error_message;
}

START_TEST(a_controller_has_words_where_a_broker_has_none)
{
	ck_assert_int_lt(denied_configs(BROKER, "1").len, 0);
	ck_assert(rk_str_is(denied_configs(CONTROLLER, "1"), "Cluster authorization failed."));
}
END_TEST

START_TEST(who_asks_a_controller_in_version_0_gets_an_error_that_version_0_has)
{
	NEW(kp_describe_cluster_req, q);

	grant(ACCESS_ALTER, ACCESS_CLUSTER, "kafka-cluster");
	const struct kp_describe_cluster_res *r = one_ask(CONTROLLER, KP_DESCRIBE_CLUSTER, 0, &q);
	ck_assert_int_eq(r->error_code, rk_err_wire(RK_INVALID_REQUEST));
	r = one_ask(CONTROLLER, KP_DESCRIBE_CLUSTER, 1, &q);
	ck_assert_int_eq(r->error_code, rk_err_wire(RK_MISMATCHED_ENDPOINT_TYPE));
}
END_TEST

/* --- the log */

START_TEST(a_denial_says_who_and_what_and_from_where_and_which_acl_is_missing)
{
	(void)described("secret", (struct rk_uuid){ { 0 } });
	ck_assert_msg(strstr(said, "User:ANONYMOUS from ") != NULL, "%s", said);
	ck_assert_msg(strstr(said, " is denied Describe on the topic secret (Metadata, client id app)") != NULL, "%s", said);
	ck_assert_msg(strstr(said, "--add --allow-principal User:ANONYMOUS --operation Describe --topic secret") != NULL, "%s",
	    said);
}
END_TEST

START_TEST(a_suggested_acl_is_safe_to_paste_into_a_shell)
{
	static const struct {
		const char *group, *end;
	} cases[] = {
		{ "a b; touch $(x)", "--operation Read --group 'a b; touch $(x)'" },
		{ "it's", "--operation Read --group 'it'\\''s'" },
		{ "a\n\033\xc2\x9b", "--operation Read --group $'a\\012\\033\\302\\233'" },
		{ "--cluster", "--operation Read --group=--cluster" },
		{ "*", "): no ACL allows it" },
		{ NULL, "): no ACL allows it" },
	};
	char longest[1000] = "";

	memset(longest, ' ', sizeof longest - 1);
	for (size_t i = 0; i < rk_countof(cases); i++) {
		one_pass(2 * ONE_SECOND);
		ck_assert_int_eq(commit(cases[i].group != NULL ? cases[i].group : longest, "t"), GROUP_DENIED);
		ck_assert_str_eq(said + strlen(said) - strlen(cases[i].end), cases[i].end);
	}
}
END_TEST

START_TEST(a_denial_names_the_acl_that_denies)
{
	struct access_acl a = { .id = { { 99 } }, .kind = ACCESS_TOPIC, .pattern = ACCESS_PREFIXED, .op = ACCESS_ALL,
		.permission = ACCESS_DENY, .name = rk_lit("sec"), .principal = rk_lit("User:*"), .host = rk_lit("*") };

	ck_assert(access_book_add(book, &a) == RK_OK);
	(void)described("secret", (struct rk_uuid){ { 0 } });
	ck_assert_msg(strstr(said, "a DENY ACL matches, for User:* from host * on the topic sec*") != NULL, "%s", said);
}
END_TEST

START_TEST(a_thousand_denials_are_a_few_lines)
{
	uint32_t before = says;

	for (int i = 0; i < 1000; i++)
		(void)described("secret", (struct rk_uuid){ { 0 } });
	ck_assert_uint_gt(says, before);
	ck_assert_uint_lt(says - before, 20);
}
END_TEST

START_TEST(a_question_is_no_denial)
{
	(void)groups_listed();
	(void)cluster_operations();
	ck_assert_uint_eq(says, 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("api_may");
	TCase *c = tcase_create("all");
	const TTest *const all[] = { a_list_of_groups_leaves_out_those_that_may_not_be_described,
		problems_and_offsets_need_describe_on_their_topic_or_group,
		a_list_of_transactions_leaves_out_those_that_may_not_be_described,
		a_transaction_is_described_without_the_topics_that_may_not_be,
		who_asks_for_all_topics_hears_of_those_that_may_be_described,
		all_offsets_of_a_group_are_those_of_topics_that_may_be_described, offset_fetch_lists_refused_topics_last,
		whether_a_topic_exists_is_told_to_who_may_describe_it,
		a_topic_is_made_for_who_asks_for_it_and_may_create_it,
		records_go_to_the_topics_that_may_be_written,
		a_replica_is_one_of_the_cluster,
		who_may_write_anything_gets_a_producer_id,
		who_may_alter_the_cluster_ends_transactions_too,
		a_new_topic_is_shown_to_who_may_describe_its_configs,
		one_topic_that_may_not_be_made_spoils_no_other,
		an_id_leads_to_the_name_for_who_may_describe_it,
		a_regular_expression_matches_what_its_member_may_describe,
		a_consumer_group_is_described_with_its_newest_member_first,
		a_group_with_a_topic_that_may_not_be_described_has_no_members_to_show,
		a_topology_has_topics_that_its_application_may_describe_and_the_cluster_has_not_for_itself,
		internal_topics_are_made_for_who_may_create_them_all,
		why_an_internal_topic_was_refused_is_told_for_a_while,
		without_its_feature_there_are_no_streams_groups,
		a_share_session_is_asked_for_its_topics_each_time,
		a_share_group_tells_nothing_of_topics_that_may_not_be_described,
		where_a_share_group_stands_is_changed_by_who_may_read_the_topic,
		only_brokers_find_a_share_coordinator,
		without_their_feature_there_are_no_share_groups,
		the_operations_told_are_those_allowed,
		a_request_that_is_sent_on_has_the_rights_of_the_client_behind_it,
		a_controller_has_words_where_a_broker_has_none,
		who_asks_a_controller_in_version_0_gets_an_error_that_version_0_has,
		a_denial_says_who_and_what_and_from_where_and_which_acl_is_missing,
		a_suggested_acl_is_safe_to_paste_into_a_shell,
		a_denial_names_the_acl_that_denies,
		a_thousand_denials_are_a_few_lines,
		a_question_is_no_denial };

	tcase_add_checked_fixture(c, start, stop);
	tcase_set_timeout(c, 60);
	tcase_add_loop_test(c, each_api_asks_for_its_rights_and_for_no_others, 0, (int)api_rows_count);
	for (size_t i = 0; i < rk_countof(all); i++)
		tcase_add_test(c, all[i]);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
