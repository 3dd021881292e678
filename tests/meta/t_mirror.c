/* t_mirror.c - mirror definitions, and the guards around mirror topics. */
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/alter_partition_reassignments.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/describe_client_quotas.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/meta/mirror/patterns.h"
#include "tests/meta/mirror_help.h"

#define SOURCE "bootstrap.servers=source:9092\n"
#define JAAS "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " \
	"username=\"u\" password=\"p\";\n"
#define alter(lines) t_configure(KP_MIRROR_ALTER, "dr", lines)

static void
mirror_orders(void)
{
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	expect(OK, t_mirrored("orders", 1));
}

START_TEST(definitions_are_validated)
{
	unchanged(DUPLICATE_RESOURCE, t_configure(KP_MIRROR_CREATE, "dr", SOURCE));
	unchanged(INVALID_REQUEST, t_configure(KP_MIRROR_CREATE, "a.b", SOURCE));
	unchanged(INVALID_REQUEST, t_configure(KP_MIRROR_CREATE, "", SOURCE));
	unchanged(INVALID_CONFIG, t_configure(KP_MIRROR_CREATE, "new", ""));
	unchanged(INVALID_REQUEST, t_configure(99, "dr", ""));
	for (int8_t action = KP_MIRROR_ALTER; action <= KP_MIRROR_RECOVER; action++)
		unchanged(RESOURCE_NOT_FOUND, t_configure(action, "d", ""));
	unchanged(INVALID_CONFIG, alter("throttled.rate=5\ngroups.include=("));
	mentions("groups.include");
	unchanged(INVALID_CONFIG, alter("bootstrap.servers"));
	unchanged(INVALID_CONFIG, alter("throttle.rate"));
	unchanged(INVALID_CONFIG, alter("source.cluster.id=here"));
	unchanged(INVALID_REQUEST, alter(SOURCE SOURCE));
	unchanged(OK, alter(SOURCE "throttled.rate"));
	expect(OK, alter("throttled.rate=5"));
	ck_assert_str_eq(t_setting("throttled.rate"), "5");
	expect(OK, alter("throttled.rate"));
	ck_assert_str_eq(t_setting("throttled.rate"), "");
}
END_TEST

START_TEST(each_of_a_hundred_mirrors_skips_producer_ids_and_has_a_capable_coordinator)
{
	char name[CONF_MIRROR_NAME_MAX + 1];
	int coordinates[4] = { 0 };

	for (int i = 1; i < META_MIRRORS_MAX; i++) {
		int64_t before = meta_next_producer_id(t_view());
		snprintf(name, sizeof name, i % 2 == 0 ? "dr-%d" : "dr%d", i);
		expect(OK, t_configure(KP_MIRROR_CREATE, name, SOURCE "throttled.rate=5"));
		int64_t gap = meta_next_producer_id(t_view()) - before;
		ck_assert(gap >= 1LL << 40 && gap <= 1LL << 44);
	}
	unchanged(POLICY_VIOLATION, t_configure(KP_MIRROR_CREATE, "more", SOURCE));
	for (name[0] = '\0'; meta_mirror_next(t_view(), name);)
		coordinates[meta_mirror_coordinator(t_view(), rk_str_of(name))]++;
	ck_assert_int_eq(coordinates[1] + coordinates[2], META_MIRRORS_MAX);
	ck_assert(coordinates[1] > 25 && coordinates[2] > 25);
	for (int32_t id = 1; id <= 2; id++) {
		t_mirror_begin();
		meta_fence_broker(&t_plan, id);
		t_commit();
		ck_assert_int_eq(meta_mirror_coordinator(t_view(), rk_lit("dr")), id == 1 ? 2 : -1);
	}
}
END_TEST

START_TEST(only_a_super_user_redirects_stored_credentials)
{
	t_mirror.unprivileged = true;
	expect(OK, alter("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n" JAAS));
	unchanged(CLUSTER_AUTHORIZATION_FAILED, alter("ssl.truststore.location=/ca.pem"));
	unchanged(CLUSTER_AUTHORIZATION_FAILED, alter("bootstrap.servers=other:9092"));
	mentions("sasl.jaas.config");
	unchanged(CLUSTER_AUTHORIZATION_FAILED, alter("security.protocol=SASL_PLAINTEXT"));
	unchanged(CLUSTER_AUTHORIZATION_FAILED, alter("ssl.endpoint.identification.algorithm="));
	expect(OK, alter(SOURCE "throttled.rate=5"));
	expect(OK, alter("bootstrap.servers=other:9092\n" JAAS));
	t_mirror.unprivileged = false;
	expect(OK, alter("bootstrap.servers=third:9092\nssl.keystore.location=/node.p12"));
	t_mirror.unprivileged = true;
	unchanged(CLUSTER_AUTHORIZATION_FAILED, alter(SOURCE JAAS));
	mentions("ssl.keystore.location");
	expect(OK, t_act(KP_MIRROR_START, "orders"));
	expect(OK, alter(SOURCE JAAS "ssl.keystore.location"));
}
END_TEST

START_TEST(the_source_and_the_prefix_are_fixed_while_there_are_topics)
{
	t_mirror.source_id = "here";
	unchanged(INVALID_CONFIG, t_update_all(NULL, 0));
	t_mirror.source_id = "line\nbreak";
	unchanged(INVALID_CONFIG, t_update_all(NULL, 0));
	t_mirror.source_id = "there";
	expect(OK, t_update_all(NULL, 0));
	ck_assert_str_eq(t_setting("source.cluster.id"), "there");
	expect(OK, alter("source.cluster.id=elsewhere"));
	unchanged(INCONSISTENT_CLUSTER_ID, t_update_all(NULL, 0));
	t_mirror.source_id = "elsewhere";
	mirror_orders();
	unchanged(INVALID_CONFIG, alter("source.cluster.id"));
	unchanged(INVALID_CONFIG, alter("topic.prefix=a."));
	mentions("orders");
}
END_TEST

START_TEST(start_and_stop_edit_the_pattern_lists)
{
	struct rk_str patterns[] = { rk_lit("a{1,2}"), rk_lit("b"), rk_lit("b") }, exclude = rk_lit("aa");
	struct kp_alter_mirror_req q = { rk_lit("dr"), KP_MIRROR_START, .patterns = { patterns, 3 },
		.exclude = { &exclude, 1 }, .validate_only = true };

	unchanged(OK, t_alter(q));
	q.validate_only = false;
	expect(OK, t_alter(q));
	unchanged(OK, t_alter(q));
	expect(OK, t_act(KP_MIRROR_START, "c"));
	ck_assert_str_eq(t_setting("topics.started"), "a{1,2},b,c");
	ck_assert_str_eq(t_setting("topics.exclude"), "__.*,aa");
	unchanged(INVALID_CONFIG, t_act(KP_MIRROR_START, "*"));
	unchanged(INVALID_REQUEST, t_act(KP_MIRROR_START, " "));

	/* No topic exists yet. */
	unchanged(OK, t_act(KP_MIRROR_STOP, "typo"));
	expect(OK, t_act(KP_MIRROR_STOP, "b"));
	ck_assert_str_eq(t_setting("topics.started"), "a{1,2},c");
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	ck_assert_str_eq(t_setting("topics.started"), "");
}
END_TEST

START_TEST(patterns_are_bounded_in_number_and_work)
{
	struct meta_patterns list = { 0 };
	struct rk_str why;
	int matches = 0;

	ck_assert(meta_patterns_add_list(&list, rk_lit("a.b, c\\.d, e.*"), &t_arena, &why));
	ck_assert(meta_patterns_match(&list, rk_lit("a-b")) && meta_patterns_match(&list, rk_lit("a\xc3\xa9" "b")));
	ck_assert(meta_patterns_match(&list, rk_lit("c.d")) && !meta_patterns_match(&list, rk_lit("c-d")));
	ck_assert(meta_patterns_match(&list, rk_lit("end")) && !meta_patterns_match(&list, rk_lit("a.bc")));
	while (meta_patterns_add(&list, rk_lit("x"), &t_arena, &why))
		ck_assert_uint_le(list.count, META_PATTERNS_MAX);
	meta_patterns_free(&list);
	ck_assert(meta_patterns_add(&list, rk_lit("(a+)+[0-9]"), &t_arena, &why));
	for (; !list.too_costly && matches < 10000; matches++) /* each stays below the limit for one match */
		meta_patterns_match(&list, rk_lit("aaaaaaaaaaaaaa"));
	ck_assert(list.too_costly && matches > 1);
	meta_patterns_free(&list);

	mirror_orders();
	expect(OK, t_mirrored("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", 1));
	unchanged(INVALID_REQUEST, t_act(KP_MIRROR_STOP, "orders,(a+)+[0-9]"));
	mentions("too long");
}
END_TEST

START_TEST(config_and_quota_requests_cannot_reach_a_mirror)
{
	struct kp_incremental_alter_configs_req_resources_configs key = { rk_lit("rookery.mirror.dr.topics.started"), 0,
		rk_lit("x") };
	struct kp_incremental_alter_configs_req_resources some = { META_OF_BROKER, rk_lit(""), { &key, 1 } };
	struct kp_alter_configs_req_resources_configs isr = { rk_lit("min.insync.replicas"), rk_lit("1") };
	struct kp_alter_configs_req_resources whole = { META_OF_BROKER, rk_lit(""), { &isr, 1 } };
	struct kp_alter_client_quotas_req_entries_entity user = { rk_lit("user"), rk_lit(META_MIRROR_USER_PREFIX "x") };
	struct kp_alter_client_quotas_req_entries_ops op = { rk_lit("controller_mutation_rate"), 1, false };
	struct kp_alter_client_quotas_req_entries entry = { { &user, 1 }, { &op, 1 } };
	struct kp_incremental_alter_configs_res a = { 0 };
	struct kp_alter_configs_res b = { 0 };
	struct kp_alter_client_quotas_res c = { 0 };
	struct kp_describe_client_quotas_res d = { 0 };

	mirror_orders();
	for (; key.config_operation < 4; key.config_operation++) {
		t_mirror_begin();
		meta_incremental_alter_configs(&t_plan, 1, &(struct kp_incremental_alter_configs_req){ { &some, 1 }, false }, &a);
		unchanged(INVALID_CONFIG, t_mirror_commit(a.responses.at[0].error_code, a.responses.at[0].error_message));
		mentions("cluster-mirrors");
	}
	t_mirror_begin();
	meta_alter_configs(&t_plan, 2, &(struct kp_alter_configs_req){ { &whole, 1 }, false }, &b);
	expect(OK, t_mirror_commit(b.responses.at[0].error_code, b.responses.at[0].error_message));
	ck_assert_str_eq(t_setting("topics.started"), ".*");
	t_mirror_begin();
	meta_alter_quotas(&t_plan, &(struct kp_alter_client_quotas_req){ { &entry, 1 }, false }, (struct meta_hosts){ 0 }, &c);
	unchanged(INVALID_REQUEST, t_mirror_commit(c.entries.at[0].error_code, c.entries.at[0].error_message));
	meta_describe_quotas(t_view(), &t_arena, &(struct kp_describe_client_quotas_req){ .strict = false }, &d);
	ck_assert_int_eq(d.entries.len, 0);
}
END_TEST

static enum rk_err
reassign(int32_t broker)
{
	struct kp_alter_partition_reassignments_req_topics_partitions to = { 0, { &broker, 1 } };
	struct kp_alter_partition_reassignments_req_topics topic = { rk_lit("orders"), { &to, 1 } };
	struct kp_alter_partition_reassignments_req q = { .allow_replication_factor_change = true, .topics = { &topic, 1 } };
	struct kp_alter_partition_reassignments_res r = { 0 };

	t_mirror_begin();
	meta_alter_partition_reassignments(&t_plan, 1, &q, &r);
	return t_mirror_commit(r.responses.at[0].partitions.at[0].error_code,
	    r.responses.at[0].partitions.at[0].error_message);
}

START_TEST(incapable_brokers_get_no_read_only_replicas)
{
	mirror_orders();
	unchanged(INVALID_REPLICA_ASSIGNMENT, reassign(3));
	mentions("Broker 3 does not support mirroring");
	unchanged(UNSUPPORTED_VERSION, t_register_broker(2, false));
	expect(OK, t_register_broker(3, false));
	t_ordinary("theirs", 3);
	unchanged(POLICY_VIOLATION, t_update(CLAIM, "theirs"));
	unchanged(POLICY_VIOLATION, t_update(FAIL_BACK, "theirs", .boundary_epoch = 1000));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_register_broker(2, false));
	expect(OK, reassign(3));
}
END_TEST

START_TEST(a_higher_minimum_keeps_the_elr)
{
	struct kp_update_mirror_topics_req_topics_configs minimum = { rk_lit("min.insync.replicas"), rk_lit("2") };

	mirror_orders();
	expect(OK, t_update(SYNC, "orders", .configs = { &minimum, 1 }));
	t_mirror_begin();
	meta_fence_broker(&t_plan, 2);
	t_commit();
	minimum.value = rk_lit("3");
	expect(OK, t_update(SYNC, "orders", .configs = { &minimum, 1 }));
	ck_assert(t_mirror.records == 1 && t_partition("orders", 0).eligible_leader_replicas.len == 1);
	minimum.value = rk_lit("2");
	unchanged(OK, t_update(SYNC, "orders", .configs = { &minimum, 1 }));
}
END_TEST

START_TEST(a_stop_keeps_a_leaderless_reassignment_intact)
{
	mirror_orders();
	expect(OK, t_register_broker(3, true));
	expect(OK, reassign(3));
	unchanged(UNSUPPORTED_VERSION, t_register_broker(3, false));
	t_mirror_begin();
	meta_fence_broker(&t_plan, 1);
	meta_fence_broker(&t_plan, 2);
	t_commit();
	struct kp_partition_record before = t_partition("orders", 0);
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	struct kp_partition_record after = t_partition("orders", 0);
	ck_assert(after.leader == -1 && after.adding_replicas.len == 1 && after.removing_replicas.len == 2);
	ck_assert(after.eligible_leader_replicas.len == 1 && after.last_known_elr.len == before.last_known_elr.len);
	ck_assert(after.leader_epoch > before.leader_epoch && after.partition_epoch == before.partition_epoch + 1);
	ck_assert_uint_eq(meta_leaderless_count(t_view()), 1);
	ck_assert_int_eq(t_topic("orders").partitions, 1);
}
END_TEST

START_TEST(all_voters_must_be_capable)
{
	t_mirror.other_voter = 7;
	unchanged(POLICY_VIOLATION, t_configure(KP_MIRROR_CREATE, "new", SOURCE));
	expect(OK, t_register_controller(7, false));
	unchanged(POLICY_VIOLATION, t_act(KP_MIRROR_START, ".*"));
	mentions("Controller 7");
	expect(OK, t_register_controller(8, false)); /* not a voter */
	expect(OK, t_register_controller(7, true));
	mirror_orders();
	unchanged(UNSUPPORTED_VERSION, t_register_controller(9, false));
	expect(UNSUPPORTED_VERSION, t_register_controller(7, false));
	ck_assert(!meta_mirror_controller_capable(t_view(), 7));
	unchanged(POLICY_VIOLATION, t_mirrored("more", 1));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_register_controller(7, false));
}
END_TEST

START_TEST(states_are_removed_with_the_topic_or_the_mirror)
{
	struct rk_str name = rk_lit("deleted");
	struct kp_delete_topics_res r = { 0 };

	mirror_orders();
	expect(OK, t_mirrored("deleted", 1));
	expect(OK, t_mirrored("deleted-by-kafka", 1));
	struct meta_mirror_topic t = t_state("deleted-by-kafka");
	t_mirror_begin();
	meta_delete_topics(&t_plan, 5, &(struct kp_delete_topics_req){ .topic_names = { &name, 1 }, .timeout_ms = 1 }, &r);
	meta_plan_add(&t_plan, KP_REMOVE_TOPIC_RECORD, &(struct kp_remove_topic_record){ t.id });
	ck_assert(!meta_mirror_topic(&t_plan.view, t.id, &t));
	ck_assert_uint_eq(st_count(t_plan.view.txn, META_QUOTA), 6);
	meta_activate(&t_plan);
	ck_assert_uint_eq(st_count(t_plan.view.txn, META_QUOTA), 3);
	t_commit();
	unchanged(POLICY_VIOLATION, t_act(KP_MIRROR_DELETE, NULL));
	expect(OK, t_act(KP_MIRROR_PAUSE, ".*"));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	unchanged(POLICY_VIOLATION, t_act(KP_MIRROR_DELETE, NULL));
	mentions("--confirm-configs");
	expect(OK, t_act(KP_MIRROR_CONFIRM, ".*"));
	expect(OK, t_act(KP_MIRROR_DELETE, NULL));
	ck_assert_uint_eq(st_count(t_view()->txn, META_QUOTA), 0);
	ck_assert(!meta_mirror_exists(t_view(), rk_lit("dr")));
	ck_assert_int_eq(t_topic("orders").partitions, 1);
	unchanged(RESOURCE_NOT_FOUND, t_mirrored("late", 1));
}
END_TEST

START_TEST(topics_can_be_stopped_without_their_definition)
{
	mirror_orders();
	t_mirror_begin();
	meta_mirror_plan_delete(&t_plan, rk_lit("dr"));
	t_commit();
	expect(OK, t_act(KP_MIRROR_STOP, "orders"));
	ck_assert_int_eq(t_state("orders").state, META_MIRROR_STOPPED);
	expect(OK, t_act(KP_MIRROR_DELETE, NULL));
	ck_assert_int_eq(t_state("orders").state, META_MIRROR_NONE);
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { definitions_are_validated,
		each_of_a_hundred_mirrors_skips_producer_ids_and_has_a_capable_coordinator,
		only_a_super_user_redirects_stored_credentials, the_source_and_the_prefix_are_fixed_while_there_are_topics,
		start_and_stop_edit_the_pattern_lists, patterns_are_bounded_in_number_and_work,
		config_and_quota_requests_cannot_reach_a_mirror, incapable_brokers_get_no_read_only_replicas,
		a_higher_minimum_keeps_the_elr,
		a_stop_keeps_a_leaderless_reassignment_intact, all_voters_must_be_capable,
		states_are_removed_with_the_topic_or_the_mirror, topics_can_be_stopped_without_their_definition };

	return claims("mirror", tests, rk_countof(tests), t_mirror_start, t_mirror_stop);
}
