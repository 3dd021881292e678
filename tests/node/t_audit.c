/* t_audit.c - tests of the audit log (rookery.audit), on a simulated node. */
#include "base/mem.h"
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/create_acls.h"
#include "protocol/gen/create_delegation_token.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/delete_records.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/expire_delegation_token.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_delete.h"
#include "src/access/acl.h"
#include "src/api/security/audit.h"
#include "src/meta/revoke.h"
#include "src/node/inside.h"
#include "src/node/senders/senders.h"
#include "tests/api/request_help.h"
#include "tests/claim.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"

static char **lines; /* the entries since forget() */
static uint32_t count, capacity;
static uint64_t bytes, suppressed;
static struct access_book *book;

static void
collect(void *arg, enum rk_level level, const char *line)
{
	uint64_t n;

	(void)arg;
	(void)level;
	if (sscanf(line, "The audit log's rate limit suppressed %" SCNu64, &n) == 1)
		suppressed += n;
	if (strncmp(line, "Audit: ", 7) != 0)
		return;
	*(char **)rk_mem_room((void **)&lines, count++, &capacity, sizeof *lines) = rk_mem_str(line, strlen(line));
	bytes += strlen(line);
}

static void
forget(void)
{
	while (count > 0)
		rk_mem_put(lines[--count]);
	bytes = suppressed = 0;
}

/* Entry i, from the name of the API on. */
static const char *
entry(uint32_t i)
{
	ck_assert_uint_lt(i, count);
	return strstr(strstr(lines[i], " from "), ": ") + 2;
}

static void
expect_part(uint32_t i, const char *part)
{
	ck_assert_msg(strstr(entry(i), part) != NULL, "%s has no %s", lines[i], part);
}

static void *
ask(int16_t key, const void *req)
{
	forget();
	return one_ask(ONE_BROKER, key, api_row(key)->max, req);
}

static void *
make(int16_t key)
{
	return request_make(key, api_row(key)->max);
}

/* Makes a list n copies of its first element. */
#define REPEAT(list, n)                                                    \
	do {                                                               \
		typeof(*(list).at) first_ = (list).at[0];                  \
		(list).at = rk_arena_get(one_arena(), n, sizeof first_);   \
		for ((list).len = 0; (list).len < (n); (list).len++)       \
			(list).at[(list).len] = first_;                    \
	} while (0)

static struct rk_str
letters(char c, int32_t len)
{
	return (struct rk_str){ memset(rk_arena_raw(one_arena(), (size_t)len), c, (size_t)len), len };
}

static struct kp_create_topics_req *
topics(const char *prefix, int32_t n)
{
	struct kp_create_topics_req *q = make(KP_CREATE_TOPICS);

	q->topics.at[0].assignments.len = q->topics.at[0].configs.len = 0;
	REPEAT(q->topics, n);
	for (int32_t i = 0; i < n; i++)
		q->topics.at[i].name = rk_arena_print(one_arena(), n == 1 ? "%s" : "%s%d", prefix, i);
	return q;
}

static struct kp_create_acls_req *
acls(int32_t n)
{
	struct kp_create_acls_req *q = make(KP_CREATE_ACLS);

	q->creations.at[0].host = rk_lit("*");
	REPEAT(q->creations, n);
	for (int32_t i = 0; i < n; i++)
		q->creations.at[i].principal = rk_arena_print(one_arena(), "User:u%d", i);
	return q;
}

static void
set_super_user(const char *principal)
{
	access_book_free(book);
	book = access_book_new(rk_str_of(principal), false);
	access_book_ready(book);
	one_book(book);
}

static void
allow(enum access_op op, enum access_kind kind, const char *name)
{
	struct access_acl a = { .id = { { (uint8_t)op } }, .kind = (uint8_t)kind, .pattern = ACCESS_LITERAL, .op = (uint8_t)op,
		.permission = ACCESS_ALLOW, .name = rk_str_of(name), .principal = rk_lit("User:*"), .host = rk_lit("*") };

	ck_assert(access_book_add(book, &a) == RK_OK);
}

/* Audits a request and a response that the test has made up. */
static void
audit(struct api_call c, const char *principal, int16_t key, void (*how)(struct api_call *))
{
	c.shared = &one_node()->shared;
	c.who = access_who_new(rk_str_of(principal), rk_lit("10.0.0.5:4711"));
	c.api = kp_api(key);
	c.head.key = key;
	c.head.version = api_row(key)->max;
	forget();
	if (how != NULL)
		how(&c);
	else
		api_audit(&c, API_NOW);
	access_who_drop(c.who);
}

static void
start(void)
{
	const char *why;

	sim_format_streams = sim_format_share = true;
	ck_assert(one_start_with(collect, "rookery.audit=true", &why));
	set_super_user("User:ANONYMOUS");
	request_topic_id = ((struct kp_create_topics_res *)ask(KP_CREATE_TOPICS, topics("t", 1)))->topics.at[0].topic_id;
}

static void
start_coordinators(void)
{
	ask(KP_CREATE_TOPICS, topics("__consumer_offsets", 1));
	ask(KP_CREATE_TOPICS, topics("__transaction_state", 1));
	ask(KP_CREATE_TOPICS, topics("__share_group_state", 1));
	one_pass(2 * ONE_SECOND);
}

static void
stop(void)
{
	one_book(NULL);
	one_stop();
	access_book_free(book);
	forget();
	rk_mem_put(lines);
}

/* --- coverage */

/* The APIs that may write to a log without an entry. This list is deliberately independent of audit.tbl. */
static bool
is_data_plane(const struct api_row *r)
{
	static const int16_t keys[] = { KP_PRODUCE, KP_OFFSET_COMMIT, KP_JOIN_GROUP, KP_HEARTBEAT, KP_LEAVE_GROUP,
		KP_SYNC_GROUP, KP_INIT_PRODUCER_ID, KP_ADD_PARTITIONS_TO_TXN, KP_ADD_OFFSETS_TO_TXN, KP_END_TXN,
		KP_TXN_OFFSET_COMMIT, KP_CONSUMER_GROUP_HEARTBEAT, KP_SHARE_GROUP_HEARTBEAT, KP_SHARE_FETCH, KP_SHARE_ACKNOWLEDGE,
		KP_STREAMS_GROUP_HEARTBEAT, KP_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, KP_PUSH_TELEMETRY, KP_REQUEST_MARKERS };

	for (size_t i = 0; i < rk_countof(keys); i++)
		if (keys[i] == r->key)
			return true;
	return r->right.op == ACCESS_CLUSTER_ACTION && r->key != KP_WRITE_TXN_MARKERS;
}

/* An API counts as mutating unless its name says that it only reads. */
static bool
only_reads(const char *name)
{
	static const char *const prefixes[] = { "List", "Get", "Find", "Fetch", "Metadata", "ApiVersions", "Sasl",
		"OffsetFetch", "OffsetForLeaderEpoch" };

	for (size_t i = 0; i < rk_countof(prefixes); i++)
		if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return strstr(name, "Describe") != NULL;
}

static void
check_api(const struct api_row *r, int16_t version)
{
	const char *name = kp_api(r->key)->name;
	bool mutates = !is_data_plane(r) && !only_reads(name);

	ck_assert_msg(api_audited(r) == mutates, "%s is misclassified", name);
	if (is_data_plane(r))
		return;
	uint64_t before = one_state();
	forget();
	one_ask(ONE_BROKER, r->key, version, request_make(r->key, version));
	one_pass(ONE_SECOND);
	ck_assert_msg(count > 0 || one_state() == before, "%s version %d changed something without an entry", name, version);
	ck_assert_msg(count > 0 || !mutates, "%s version %d left no entry", name, version);
	for (uint32_t i = 0; i < count && mutates; i++) {
		ck_assert_msg(strncmp(entry(i), name, strlen(name)) == 0, "%s", lines[i]);
		ck_assert_msg(strstr(entry(i), ": not answered") == NULL, "no result was found for %s", lines[i]);
	}
}

START_TEST(every_mutating_api_has_an_entry_in_every_version)
{
	start_coordinators();
	for (int pass = 0; pass < 2; pass++) {
		for (const struct api_row *r = api_rows; r < api_rows + api_rows_count; r++)
			for (int16_t version = r->min; version <= r->max; version++) {
				if (r->key == KP_UNREGISTER_BROKER || r->key == KP_DELETE_TOPICS)
					continue; /* the others need the broker and the topic */
				check_api(r, version);
			}
		if (pass == 0)
			set_super_user("User:root");
	}
	set_super_user("User:ANONYMOUS");
	for (int16_t version = 1; version <= api_row(KP_DELETE_TOPICS)->max; version++)
		check_api(api_row(KP_DELETE_TOPICS), version);
	check_api(api_row(KP_UNREGISTER_BROKER), 0);
}
END_TEST

START_TEST(share_offsets_and_an_administrators_markers_are_logged)
{
	start_coordinators();
	ask(KP_ALTER_SHARE_GROUP_OFFSETS, make(KP_ALTER_SHARE_GROUP_OFFSETS));
	ck_assert_str_eq(entry(0), "AlterShareGroupOffsets group_id g, topics [topic_name t, partitions [partition_index 0, "
	    "start_offset 0]]: done");
	ask(KP_WRITE_TXN_MARKERS, make(KP_WRITE_TXN_MARKERS));
	expect_part(0, "WriteTxnMarkers markers [producer_id 0, producer_epoch 0, transaction_result abort, topics [name t, "
	    "partition_indexes [0]], coordinator_epoch 0, transaction_version 0]: done");
}
END_TEST

START_TEST(only_a_node_can_write_markers_without_an_entry)
{
	struct api_call c = { .req = make(KP_WRITE_TXN_MARKERS), .head.client_id = rk_lit("broker-2-txn-markers") };

	c.res = ask(KP_WRITE_TXN_MARKERS, c.req);
	set_super_user("User:root");
	allow(ACCESS_ALTER, ACCESS_CLUSTER, "kafka-cluster");
	audit(c, "User:operator", KP_WRITE_TXN_MARKERS, NULL);
	ck_assert_uint_eq(count, 1);
	audit(c, "User:root", KP_WRITE_TXN_MARKERS, NULL);
	ck_assert_uint_eq(count, 0);
	c.head.client_id = rk_lit("broker-2-txn-marker-sender");
	audit(c, "User:root", KP_WRITE_TXN_MARKERS, NULL);
	ck_assert_uint_eq(count, 0);
}
END_TEST

START_TEST(an_automatically_created_topic_names_the_client)
{
	struct kp_metadata_req *q = make(KP_METADATA);

	q->topics.at[0].name = rk_lit("fresh");
	ask(KP_METADATA, q);
	one_pass(ONE_SECOND);
	ck_assert_uint_eq(count, 1);
	ck_assert_ptr_nonnull(strstr(lines[0], "Audit: User:ANONYMOUS from "));
	ck_assert_ptr_null(strstr(lines[0], "this node"));
	ck_assert_str_eq(entry(0), "CreateTopics topics [name fresh, num_partitions -1, replication_factor -1], "
	    "automatic: done");
	node_auto_create_dead_letter(one_node(), rk_lit("dead"));
	one_pass(ONE_SECOND);
	ck_assert_ptr_nonnull(strstr(lines[1], "Audit: Node:1 from internal: CreateTopics topics [name dead, "));
}
END_TEST

/* --- items and outcomes */

START_TEST(every_acl_that_is_created_or_deleted_has_an_entry)
{
	struct kp_delete_acls_req *q = make(KP_DELETE_ACLS);

	ask(KP_CREATE_ACLS, acls(2000));
	ck_assert_uint_eq(count, 2000);
	for (uint32_t i = 0; i < count; i++)
		ck_assert_str_eq(entry(i), rk_arena_print(one_arena(), "CreateAcls creations [resource_type topic, resource_name t, "
		    "resource_pattern_type Literal, principal User:u%u, host *, operation Read, permission_type Allow]: done", i).at);
	q->filters.at[0].resource_name_filter = q->filters.at[0].principal_filter = q->filters.at[0].host_filter = RK_STR_NULL;
	ask(KP_DELETE_ACLS, q);
	ck_assert_uint_eq(count, 2000);
	expect_part(1999, "], matching_acls [resource_type topic, resource_name t, pattern_type Literal, principal User:u");
	expect_part(1999, "]: done");
}
END_TEST

START_TEST(each_item_has_its_own_outcome_whatever_the_order_of_the_response)
{
	struct kp_create_topics_req *q = topics("n", 4);
	struct kp_delete_topics_req *d = make(KP_DELETE_TOPICS);

	q->topics.at[1].name = rk_lit("t");
	q->topics.at[2].name = q->topics.at[3].name;
	ask(KP_CREATE_TOPICS, q);
	ck_assert_uint_eq(count, 4);
	ck_assert_str_eq(entry(0), "CreateTopics topics [name n0, num_partitions 1, replication_factor 1]: done");
	expect_part(1, "[name t, num_partitions 1, replication_factor 1]: refused, TOPIC_ALREADY_EXISTS");
	expect_part(2, "]: refused, INVALID_REQUEST");
	expect_part(3, "]: refused, INVALID_REQUEST");
	REPEAT(d->topics, 3);
	d->topics.at[0].name = rk_lit("n0");
	d->topics.at[1] = (typeof(*d->topics.at)){ RK_STR_NULL, request_topic_id };
	d->topics.at[2].name = rk_lit("absent");
	ask(KP_DELETE_TOPICS, d);
	ck_assert_str_eq(entry(0), "DeleteTopics topics [name n0]: done");
	expect_part(1, "], name t: done");
	ck_assert_str_eq(entry(2), "DeleteTopics topics [name absent]: refused, UNKNOWN_TOPIC_OR_PARTITION");
}
END_TEST

START_TEST(a_long_validation_does_not_read_as_done)
{
	struct kp_create_topics_req *q = topics("only-validated-", 100);

	q->validate_only = true;
	ask(KP_CREATE_TOPICS, q);
	ck_assert_uint_eq(count, 100);
	for (uint32_t i = 0; i < count; i++)
		expect_part(i, "], validate_only: validated");
}
END_TEST

START_TEST(a_quota_shows_its_value_and_a_duplicate_cannot_hide_it)
{
	struct kp_alter_client_quotas_req *q = make(KP_ALTER_CLIENT_QUOTAS);

	q->entries.at[0].entity.at[0] = (typeof(*q->entries.at->entity.at)){ rk_lit("user"), rk_lit("alice") };
	q->entries.at[0].ops.at[0] = (typeof(*q->entries.at->ops.at)){ rk_lit("producer_byte_rate"), 1024, false };
	ask(KP_ALTER_CLIENT_QUOTAS, q);
	ck_assert_str_eq(entry(0), "AlterClientQuotas entries [entity [entity_type user, entity_name alice], "
	    "ops [key producer_byte_rate, value 1024]]: done");
	q->entries.at[0].ops.at[0].value = 1;
	REPEAT(q->entries, 2);
	uint64_t before = one_state();
	ask(KP_ALTER_CLIENT_QUOTAS, q);
	ck_assert(one_state() != before);
	expect_part(0, "value 1]]: unknown, INVALID_REQUEST");
}
END_TEST

/* The repeated entity is answered once, so the results are paired by their keys. */
START_TEST(the_quotas_of_two_topics_have_their_own_outcomes)
{
	static const char *const names[] = { "a", "b", "c", "c" };
	struct kp_alter_client_quotas_req *q = make(KP_ALTER_CLIENT_QUOTAS);

	REPEAT(q->entries, 4);
	for (int i = 0; i < 4; i++) {
		REPEAT(q->entries.at[i].entity, 1);
		REPEAT(q->entries.at[i].ops, 1);
		q->entries.at[i].entity.at[0] = (typeof(*q->entries.at->entity.at)){ rk_lit("topic"), rk_str_of(names[i]) };
		q->entries.at[i].ops.at[0] = (typeof(*q->entries.at->ops.at)){ rk_lit("producer_byte_rate"),
			i == 1 ? -1 : 1024, false };
	}
	ask(KP_ALTER_CLIENT_QUOTAS, q);
	expect_part(0, "entity_name a], ops [key producer_byte_rate, value 1024]]: done");
	expect_part(1, "entity_name b], ops [key producer_byte_rate, value -1]]: unknown, INVALID_REQUEST");
}
END_TEST

START_TEST(an_election_in_all_partitions_names_them)
{
	struct kp_elect_leaders_req *q = make(KP_ELECT_LEADERS);
	struct kp_elect_leaders_res *r = ask(KP_ELECT_LEADERS, q);

	q->topic_partitions.len = -1;
	r->replica_election_results.at[0].partition_result.at[0].error_code = 0;
	audit((struct api_call){ .req = q, .res = r }, "User:admin", KP_ELECT_LEADERS, NULL);
	ck_assert_str_eq(lines[0], "Audit: User:admin from 10.0.0.5:4711: ElectLeaders election_type 0, "
	    "topic_partitions [topic t, partitions [0]]: done");
}
END_TEST

START_TEST(a_change_that_may_have_happened_is_not_a_refusal)
{
	struct api_call c = { .req = make(KP_DELETE_RECORDS), .waited = true };
	struct kp_delete_records_res *r = c.res = ask(KP_DELETE_RECORDS, c.req);

	c.gone = true;
	audit(c, "User:admin", KP_DELETE_RECORDS, NULL);
	expect_part(0, "]]: not answered");
	r->topics.at[0].partitions.at[0].error_code = rk_err_wire(RK_REQUEST_TIMED_OUT);
	audit(c, "User:admin", KP_DELETE_RECORDS, NULL);
	expect_part(0, "]]: unknown, REQUEST_TIMED_OUT");
	c = (struct api_call){ .req = topics("n", 1) };
	c.res = ask(KP_CREATE_TOPICS, c.req);
	audit(c, "User:admin", KP_CREATE_TOPICS, api_audit_in_doubt);
	expect_part(0, "]: unknown, NOT_CONTROLLER");
}
END_TEST

/* --- text */

START_TEST(a_long_entry_continues_in_further_lines)
{
	struct kp_create_acls_req *q = acls(1);
	int32_t seen = 0;

	q->creations.at[0].resource_name = letters('Z', 5000);
	ask(KP_CREATE_ACLS, q);
	ck_assert_uint_eq(count, 5);
	for (uint32_t i = 0; i < count; i++) {
		expect_part(i, rk_arena_print(one_arena(), "CreateAcls (part %u, %s) ", i + 1, i < 4 ? "continued" : "last").at);
		ck_assert_str_eq(strrchr(entry(i), ':'), ": done");
		for (const char *p = entry(i); *p != '\0'; p++)
			seen += *p == 'Z';
	}
	ck_assert_int_eq(seen, 5000);
	expect_part(4, "principal User:u0, host *, operation Read, permission_type Allow]");
}
END_TEST

START_TEST(a_long_name_is_not_multiplied_by_the_items_under_it)
{
	struct kp_offset_commit_req *commit = make(KP_OFFSET_COMMIT);
	struct kp_offset_delete_req *q = make(KP_OFFSET_DELETE);

	start_coordinators();
	commit->member_id = rk_lit("");
	q->group_id = commit->group_id = letters('g', 30000);
	ask(KP_OFFSET_COMMIT, commit);
	REPEAT(q->topics.at[0].partitions, 100);
	ask(KP_OFFSET_DELETE, q);
	ck_assert_uint_gt(bytes, 30000);
	ck_assert_uint_lt(bytes, 100000);
	expect_part(count - 1, "ggg\"..., topics [name t, partitions [partition_index 0]]: done");
}
END_TEST

START_TEST(a_name_cannot_forge_a_field_or_an_outcome)
{
	struct api_call c = { .req = topics("x]: done\n\"\\\xff\xe2\x80\xa8", 1) };

	c.res = ask(KP_CREATE_TOPICS, c.req);
	ck_assert_str_eq(entry(0), "CreateTopics topics [name \"x]: done\\u000a\\\"\\\\\\udcff\\u2028\", num_partitions 1, "
	    "replication_factor 1]: refused, INVALID_TOPIC_EXCEPTION");
	audit(c, "User:CN=a b,O=c", KP_CREATE_TOPICS, NULL);
	ck_assert_ptr_nonnull(strstr(lines[0], "Audit: User:CN=a b,O=c from 10.0.0.5:4711: "));
	audit(c, "User:admin from 1.1.1.1:1: x", KP_CREATE_TOPICS, NULL);
	ck_assert_ptr_nonnull(strstr(lines[0], "Audit: \"User:admin from 1.1.1.1:1: x\" from 10.0.0.5:4711: "));
	c.req = topics(rk_arena_str(one_arena(), letters('n', 5000)).at, 1);
	c.res = ask(KP_CREATE_TOPICS, c.req);
	audit(c, rk_arena_print(one_arena(), "User:%.3000s", letters('\1', 3000).at).at, KP_CREATE_TOPICS, NULL);
	ck_assert_uint_eq(count, 1);
	expect_part(0, "nnn (cut): refused, INVALID_TOPIC_EXCEPTION");
}
END_TEST

START_TEST(secrets_are_not_logged)
{
	struct kp_incremental_alter_configs_req *q = make(KP_INCREMENTAL_ALTER_CONFIGS);
	struct kp_incremental_alter_configs_req_resources_configs set[] = {
		{ rk_lit("retention.ms"), 0, rk_lit("1000") },
		{ rk_lit("listener.name.x.ssl.keystore.password"), 0, rk_lit("hush") },
		{ rk_lit("ssl.keystore.passwort"), 0, rk_lit("hush") },
	};
	struct kp_create_delegation_token_res made = { .token_id = rk_lit("id"), .hmac = rk_lit("abc") };
	struct kp_expire_delegation_token_req expire = { .hmac = made.hmac };

	q->resources.at[0].configs.at = set;
	q->resources.at[0].configs.len = 3;
	ask(KP_INCREMENTAL_ALTER_CONFIGS, q);
	expect_part(0, "name retention.ms, config_operation 0, value 1000;");
	expect_part(0, "name listener.name.x.ssl.keystore.password, config_operation 0, value hidden");
	ck_assert_ptr_null(strstr(lines[0], "hush"));
	audit((struct api_call){ .req = make(KP_CREATE_DELEGATION_TOKEN), .res = &made }, "User:a", KP_CREATE_DELEGATION_TOKEN,
	    NULL);
	expect_part(0, "max_lifetime_ms 0, token_id id, token_hash ba7816bf8f01cfea: done"); /* SHA-256 of "abc" */
	audit((struct api_call){ .req = &expire, .res = &(struct kp_expire_delegation_token_res){ 0 } }, "User:a",
	    KP_EXPIRE_DELEGATION_TOKEN, NULL);
	ck_assert_str_eq(entry(0), "ExpireDelegationToken expiry_time_period_ms 0, token_hash ba7816bf8f01cfea: done");
	expire.hmac = rk_lit(META_REVOKE_PREFIX "User:b");
	ask(KP_EXPIRE_DELEGATION_TOKEN, &expire);
	expect_part(0, ", all_tokens_of User:b: ");
}
END_TEST

/* --- rate limit */

START_TEST(refusals_are_limited_and_counted_and_changes_are_not)
{
	struct kp_create_topics_req *q = topics("denied-", 5000);
	struct kp_delete_groups_req nothing = { .groups_names.len = 0 };
	int64_t began_ms = one_wall_ms();

	set_super_user("User:root");
	allow(ACCESS_CREATE, ACCESS_TOPIC, "denied-4999");
	ask(KP_DELETE_GROUPS, &nothing);
	ck_assert_uint_eq(count, 0);
	for (int i = 0; i < 10; i++) {
		one_ask(ONE_BROKER, KP_CREATE_ACLS, 3, acls(1000));
		one_pass(ONE_SECOND / 10);
	}
	one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, q);
	expect_part(count - 1, "[name denied-4999, num_partitions 1, replication_factor 1]: done");
	expect_part(0, ": refused, CLUSTER_AUTHORIZATION_FAILED");
	ck_assert_int_lt((int64_t)bytes, 33000 + 4 * (one_wall_ms() - began_ms));
	one_pass(2 * ONE_SECOND);
	one_ask(ONE_BROKER, KP_DELETE_GROUPS, 2, &nothing);
	ck_assert_uint_eq(count + suppressed, 15000);
	ask(KP_CREATE_ACLS, acls(1));
	ck_assert_uint_eq(count, 1);
}
END_TEST

START_TEST(the_log_level_does_not_silence_the_audit_log)
{
	rk_say_to(collect, NULL, RK_ERROR);
	ask(KP_CREATE_ACLS, acls(1));
	ck_assert_uint_eq(count, 1);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { every_mutating_api_has_an_entry_in_every_version,
		share_offsets_and_an_administrators_markers_are_logged, only_a_node_can_write_markers_without_an_entry,
		an_automatically_created_topic_names_the_client, every_acl_that_is_created_or_deleted_has_an_entry,
		each_item_has_its_own_outcome_whatever_the_order_of_the_response, a_long_validation_does_not_read_as_done,
		a_quota_shows_its_value_and_a_duplicate_cannot_hide_it, the_quotas_of_two_topics_have_their_own_outcomes,
		an_election_in_all_partitions_names_them,
		a_change_that_may_have_happened_is_not_a_refusal, a_long_entry_continues_in_further_lines,
		a_long_name_is_not_multiplied_by_the_items_under_it, a_name_cannot_forge_a_field_or_an_outcome,
		secrets_are_not_logged, refusals_are_limited_and_counted_and_changes_are_not,
		the_log_level_does_not_silence_the_audit_log };

	return claims("api_audit", all, rk_countof(all), start, stop);
}
