/* t_policy.c - topic policies in the controller's plans. */
#include <sys/stat.h>
#include <time.h>
#include "base/mem.h"
#include "base/wary.h"
#include "protocol/gen/alter_configs.h"
#include "protocol/gen/alter_partition_reassignments.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/meta/policy/cache.h"
#include "src/meta/policy/enforce.h"
#include "src/meta/tiering.h"
#include "storage/remote/segment.h"
#include "tests/meta/mirror_help.h"
#include "tests/timing.h"

#define ok(call) expect(OK, call)
#define violates(call, text) do { unchanged(POLICY_VIOLATION, call); mentions(text); } while (0)
#define invalid(call, text) do { unchanged(INVALID_CONFIG, call); mentions(text); } while (0)
enum { PAIRS_MAX = 16 };

static bool in_batch, validate_only;

static void
begin(void)
{
	if (!in_batch)
		t_mirror_begin();
}

static enum rk_err
end(int16_t code, struct rk_str message)
{
	if (!in_batch)
		return t_mirror_commit(code, message);
	meta_plan_leave(&t_plan, true);
	meta_plan_enter(&t_plan);
	return rk_err_of_wire(code);
}

/* "key=value deleted.key"; each key gets the prefix. */
static int32_t
parse(const char *prefix, const char *text, struct conf_pair to[PAIRS_MAX])
{
	int32_t count = 0;

	for (struct rk_str rest = rk_str_of(text), one, key; text[0] != '\0' && conf_cut(&rest, ' ', &one);) {
		rk_assert(count < PAIRS_MAX && conf_cut(&one, '=', &key));
		to[count++] = (struct conf_pair){ rk_arena_print(&t_arena, "%s%.*s", prefix, key.len, key.at), one };
	}
	return count;
}

static enum rk_err
alter(int8_t type, const char *resource, const char *prefix, const char *text)
{
	struct kp_incremental_alter_configs_req_resources_configs c[PAIRS_MAX];
	struct kp_incremental_alter_configs_res r = { 0 };
	struct conf_pair pairs[PAIRS_MAX];

	begin();
	struct kp_incremental_alter_configs_req_resources one = { .resource_type = type, .resource_name = rk_str_of(resource),
		.configs = { c, parse(prefix, text, pairs) } };
	for (int32_t i = 0; i < one.configs.len; i++)
		c[i] = (struct kp_incremental_alter_configs_req_resources_configs){ .name = pairs[i].name, .value = pairs[i].value,
			.config_operation = pairs[i].value.len < 0 };
	t_plan.others = true;
	meta_incremental_alter_configs(&t_plan, 1, &(struct kp_incremental_alter_configs_req){ .resources = { &one, 1 },
	    .validate_only = validate_only }, &r);
	return end(r.responses.at[0].error_code, r.responses.at[0].error_message);
}
#define rules(text) alter(META_OF_BROKER, "", CONF_POLICY_PREFIX, text)
#define cluster(text) alter(META_OF_BROKER, "", "", text)
#define configure(topic, text) alter(META_OF_TOPIC, topic, "", text)

/* Writes policy keys without validation, as Kafka's controller does. */
static void
store(const char *prefix, const char *text)
{
	struct conf_pair pairs[PAIRS_MAX];

	begin();
	for (int32_t i = parse(prefix, text, pairs); i-- > 0;)
		meta_plan_add(&t_plan, KP_CONFIG_RECORD, &(struct kp_config_record){ .resource_type = META_OF_BROKER,
		    .resource_name = rk_lit(""), .name = pairs[i].name, .value = pairs[i].value });
	(void)end(0, RK_STR_NULL);
}

/* One request for all names; returns the result of the last. */
static enum rk_err
create(const char *names, int32_t partitions, int16_t factor, const char *configs)
{
	struct kp_create_topics_req_topics_configs c[PAIRS_MAX];
	struct kp_create_topics_req_topics t[PAIRS_MAX];
	struct kp_create_topics_res r = { 0 };
	struct conf_pair pairs[PAIRS_MAX];

	begin();
	int32_t count = parse("", configs, pairs);
	for (int32_t i = 0; i < count; i++)
		c[i] = (struct kp_create_topics_req_topics_configs){ pairs[i].name, pairs[i].value };
	int32_t topics = parse("", names, pairs);
	for (int32_t i = 0; i < topics; i++)
		t[i] = (struct kp_create_topics_req_topics){ .name = pairs[i].name, .num_partitions = partitions,
			.replication_factor = factor, .configs = { c, count } };
	meta_create_topics(&t_plan, 7, &(struct kp_create_topics_req){ .topics = { t, topics }, .timeout_ms = 1000,
	    .validate_only = validate_only }, &r);
	return end(r.topics.at[topics - 1].error_code, r.topics.at[topics - 1].error_message);
}

static enum rk_err
grow(const char *name, int32_t count)
{
	struct kp_create_partitions_req_topics t = { .name = rk_str_of(name), .count = count, .assignments.len = -1 };
	struct kp_create_partitions_res r = { 0 };

	begin();
	meta_create_partitions(&t_plan, 3, &(struct kp_create_partitions_req){ .topics = { &t, 1 }, .timeout_ms = 1000 }, &r);
	return end(r.results.at[0].error_code, r.results.at[0].error_message);
}

static enum rk_err
drop(const char *name)
{
	struct kp_delete_topics_req_topics t = { .name = RK_STR_NULL, .topic_id = t_topic(name).id };
	struct kp_delete_topics_res r = { 0 };

	begin();
	meta_delete_topics(&t_plan, 6, &(struct kp_delete_topics_req){ .topics = { &t, 1 }, .timeout_ms = 1000 }, &r);
	return end(r.responses.at[0].error_code, r.responses.at[0].error_message);
}

/* Moves partition 0 to the first factor brokers of 1, 2 and third; -1 cancels. */
static enum rk_err
reassign_with(const char *name, int32_t factor, int32_t third)
{
	int32_t brokers[] = { 1, 2, third };
	struct kp_alter_partition_reassignments_req_topics_partitions p = { .replicas = { brokers, factor } };
	struct kp_alter_partition_reassignments_req_topics t = { .name = rk_str_of(name), .partitions = { &p, 1 } };
	struct kp_alter_partition_reassignments_res r = { 0 };

	begin();
	meta_alter_partition_reassignments(&t_plan, 1, &(struct kp_alter_partition_reassignments_req){ .topics = { &t, 1 },
	    .allow_replication_factor_change = true }, &r);
	return end(r.responses.at[0].partitions.at[0].error_code, r.responses.at[0].partitions.at[0].error_message);
}
#define reassign(name, factor) reassign_with(name, factor, 3)

static void
begin_batch(void)
{
	begin();
	in_batch = true;
}

static void
commit_batch(void)
{
	in_batch = false;
	t_commit();
}

static void
reload_file(const char *text)
{
	struct conf_notes notes = { .arena = &t_arena };
	struct conf *fresh = conf_read(NULL, "file", rk_str_of(text), NULL, 0, &notes);

	ck_assert_uint_gt(conf_reload(t_conf, fresh, &notes), 0);
	conf_free(fresh);
}

START_TEST(a_refusal_names_the_rule_the_value_and_the_limit)
{
	ok(rules("a.partitions.min=2 a.partitions.max=4 a.replication.factor.min=2 a.name.pattern=[a-z]+"));
	violates(create("t", 5, 2, ""), "Topic 't' would violate policy a: the partition count is 5, but "
	    "rookery.policy.a.partitions.max allows at most 4.");
	violates(create("t", -1, 2, ""), "is 1, but rookery.policy.a.partitions.min requires at least 2");
	violates(create("t", 2, 1, ""), "the replication factor is 1");
	violates(create("t1", 2, 2, ""), "name.pattern, which is '[a-z]+'");
	ok(create("t", 2, 2, ""));
	violates(grow("t", 5), "partitions.max");
	ok(grow("t", 4));
	ck_assert_uint_eq(meta_policy_refusals(t_image), 5);
}
END_TEST

START_TEST(configs_are_compared_by_their_effect)
{
	static const struct {
		const char *rule, *bad, *message, *good;
	} cases[] = {
		{ "retention.ms.max=1000", "", "604800000 by default", "retention.ms=+1000" },
		{ "retention.ms.max=1000", "retention.ms=-1", "-1 (unlimited)", "retention.ms=0" },
		{ "retention.ms.min=1000", "retention.ms=999", "at least 1000", "retention.ms=-1" },
		{ "retention.bytes.max=9", "retention.bytes=-2", "unlimited", "retention.bytes=9" },
		{ "local.retention.ms.max=9", "retention.ms=10", "local.retention.ms is 10", "retention.ms=9" },
		{ "segment.bytes.min=2000000", "internal.segment.bytes=100", "segment.bytes is 100", "" },
		{ "cleanup.policy.values=delete", "cleanup.policy=delete,compact", "is compact,delete", "" },
		{ "cleanup.policy.values=delete,compact", "cleanup.policy=", "is empty", "cleanup.policy=compact,delete" },
		{ "compression.type.values=zstd,lz4", "", "is producer by default", "compression.type=lz4" },
		{ "preallocate.values=false", "preallocate=TRUE", "is true", "preallocate=False" },
		{ "min.cleanable.dirty.ratio.min=0.25", "min.cleanable.dirty.ratio=0.2", "is 0.2,", "" },
		{ "min.cleanable.dirty.ratio.max=0.5", "min.cleanable.dirty.ratio=NaN", "is nan", "" },
	};
	char text[200], name[2] = "a";

	for (size_t i = 0; i < rk_countof(cases); i++, name[0]++) {
		snprintf(text, sizeof text, "%s.topics.prefix=%s %s.config.%s", name, name, name, cases[i].rule);
		ok(rules(text));
		violates(create(name, 1, 1, cases[i].bad), cases[i].message);
		ok(create(name, 1, 1, cases[i].good));
	}
}
END_TEST

START_TEST(a_removed_config_falls_back_to_a_default_that_is_checked)
{
	struct kp_alter_configs_req_resources all = { .resource_type = META_OF_TOPIC, .resource_name = rk_lit("t") };
	struct kp_alter_configs_res r = { 0 };

	ok(rules("a.config.retention.ms.max=1000"));
	ok(create("t", 1, 1, "retention.ms=5"));
	violates(configure("t", "retention.ms"), "by default");
	begin();
	meta_alter_configs(&t_plan, 2, &(struct kp_alter_configs_req){ .resources = { &all, 1 } }, &r);
	violates(end(r.responses.at[0].error_code, r.responses.at[0].error_message), "by default");
}
END_TEST

START_TEST(an_older_violation_blocks_no_other_change)
{
	ok(create("T", 3, 1, "retention.ms=5000 flush.ms=5"));
	ok(rules("a.config.retention.ms.max=1000 a.total.partitions.max=2 a.name.pattern=t a.overrides.allowed=segment.ms"));
	ok(configure("T", "segment.ms=77 leader.replication.throttled.replicas=*"));
	violates(configure("T", "retention.ms=4000"), "at most 1000");
	violates(configure("T", "flush.ms=6"), "lets a topic set only retention.ms, segment.ms");
	ok(configure("T", "retention.ms=1000 flush.ms"));
	ok(drop("T"));
}
END_TEST

START_TEST(every_policy_that_selects_a_topic_applies)
{
	ok(rules("all.partitions.max=5 all.topics.exclude=.*-big a.topics.prefix=a. a.partitions.min=2 "
	    "b.topics=bc?x.* b.total.topics.max=0 c.topics=c.*|d.* c.delete.enable=false"));
	violates(create("a.t", 1, 1, ""), "policy a:");
	violates(create("a.t", 6, 1, ""), "policy all:");
	violates(create("bx", 1, 1, ""), "policy b:");
	ok(create("a.t-big", 6, 1, ""));
	ok(create("a_u", 1, 1, ""));
	ok(create("__consumer_offsets", 6, 1, ""));
	ok(create("__remote_log_metadata", 6, 1, ""));
	violates(create("__other", 6, 1, ""), "policy all:");
	ok(create("d", 1, 1, ""));
	violates(drop("d"), "rookery.policy.c.delete.enable is false");
}
END_TEST

START_TEST(a_reassignment_cannot_bypass_the_replication_factor)
{
	t_ordinary("t", 3);
	ok(rules("a.replication.factor.min=2 a.replication.factor.max=2"));
	ok(reassign("t", 1));
	ok(reassign("t", -1));
	violates(reassign("t", 3), "at most 2");
	ok(reassign("t", 2));
	violates(grow("t", 2), "the replication factor is 3");
	ok(reassign("t", -1));
}
END_TEST

START_TEST(totals_count_the_topics_of_one_request_together)
{
	ok(create("a0 b0", 2, 1, ""));
	ok(rules("a.topics.prefix=a a.total.topics.max=3 a.total.partitions.max=7"));
	validate_only = true;
	violates(create("a1 a2 a3", 1, 1, ""), "the total of topics is 4");
	validate_only = false;
	ck_assert_uint_eq(meta_policy_refusals(t_image), 0);
	expect(POLICY_VIOLATION, create("a1 a2 a3", 1, 1, ""));
	ck_assert(t_topic("a2").partitions == 1 && t_topic("a3").partitions == 0);
	violates(grow("a1", 5), "the total of partitions is 8");
	ok(drop("a0"));
	ok(grow("a1", 6));
}
END_TEST

START_TEST(the_total_size_follows_partitions_configs_and_defaults)
{
	ok(rules("a.total.retention.bytes.max=100"));
	violates(create("t", 3, 1, ""), "is unlimited");
	ok(cluster("log.retention.bytes=10"));
	ok(create("t u", 2, 1, ""));
	violates(cluster("log.retention.bytes=26"), "is 104");
	ok(cluster("log.retention.bytes=20"));
	violates(configure("t", "retention.bytes=31"), "is 102");
	ok(configure("t", "retention.bytes=30"));
	violates(grow("u", 3), "is 120");
	ok(configure("t", "retention.bytes"));
	ok(grow("u", 3));
}
END_TEST

START_TEST(a_default_cannot_move_a_topic_out_of_its_range)
{
	ok(rules("a.config.retention.ms.max=604800000"));
	ok(create("t", 1, 1, ""));
	violates(cluster("log.retention.ms=-1"), "Topic 't'");
	violates(alter(META_OF_BROKER, "1", "", "log.retention.ms=-1"), "for one broker");
	ok(alter(META_OF_BROKER, "1", "", "log.retention.ms log.roll.ms=5"));
	ok(cluster("log.retention.ms=700000000 rookery.policy.a.config.retention.ms.max=700000000"));
	ok(configure("t", "retention.ms=5"));
	ok(cluster("log.retention.ms=-1"));
	violates(create("u", 1, 1, ""), "by default");
}
END_TEST

START_TEST(a_request_sees_its_batch_and_nothing_that_was_discarded)
{
	ok(rules("a.total.topics.max=1"));
	for (int whole_plan = 0; whole_plan < 2; whole_plan++) {
		begin_batch();
		if (whole_plan) {
			ok(rules("b.config.retention.ms.max=5"));
			expect(POLICY_VIOLATION, create("t", 1, 1, ""));
			ok(cluster("log.retention.ms=5"));
			ok(create("t", 1, 1, ""));
		} else {
			meta_plan_add(&t_plan, KP_TOPIC_RECORD, &(struct kp_topic_record){ rk_lit("t"), .topic_id = { { 7 } } });
			struct meta_policies *c = meta_policies(&t_plan);
			ck_assert(meta_policy_usage(&t_plan.view, c, c->set->at[0])->of[POLICY_TOPICS] == 1);
			meta_plan_leave(&t_plan, false);
		}
		meta_plan_abort(&t_plan);
		in_batch = false;
		ok(create("u", 1, 1, "retention.ms=6"));
		ok(drop("u"));
	}
}
END_TEST

START_TEST(warn_mode_counts_and_allows)
{
	ok(rules("a.mode=warn a.partitions.max=1 b.partitions.min=2 b.partitions.max=3"));
	ok(create("t", 2, 1, ""));
	violates(create("u", 4, 1, ""), "policy b");
	ck_assert_uint_eq(meta_policy_warnings(t_image), 1);
	invalid(rules("a.mode=enforce"), "no value of the partition count");
}
END_TEST

START_TEST(invalid_policies_change_nothing)
{
	static const char *const cases[][2] = {
		{ "a=1", "unknown key" }, { "a.partition.max=1", "partitions.max" }, { ".mode=warn", "the name of a policy" },
		{ "a.mode=off", "neither" }, { "a.partitions.max=0", "positive" }, { "a.partitions.max=1,2", "at most 1" },
		{ "a.total.topics.max=-1", "delete the key" }, { "a.topics=(", "regular expression" }, { "a.topics=", "empty" },
		{ "a.topics.prefix=a*", "a prefix has" }, { "a.config.retention.mss.max=1", "closest is retention.ms" },
		{ "a.config.retention.ms=1", "must end in" }, { "a.config.cleanup.policy.min=delete", "not a number" },
		{ "a.config.retention.ms.max=7d", "'7d'" }, { "a.config.local.retention.ms.max=-2", "'-2'" },
		{ "a.partitions.min=3 a.partitions.max=2", "a.partitions.max=2 and rookery.policy.a.partitions.min=3" },
		{ "a.config.retention.ms.min=-1 a.config.retention.ms.max=5", "no value" },
		{ "a.config.flush.ms.values=1,9 a.config.flush.ms.min=2 a.config.flush.ms.max=8", "no value" },
		{ "a.config.min.insync.replicas.values=3 a.replication.factor.max=2", "limits the replication factor to 2" },
		{ "a.partitions.min=3 a.total.partitions.max=2", "smallest topic" }, { "a.partitions.min=10000", "can have" },
		{ "a.topics.prefix=x a.name.pattern=y.*", "matches no name" },
		{ "a.topics.prefix=x a.partitions.min=3 b.partitions.max=2", "rookery.policy.b.topics.exclude" },
		{ "a.topics.prefix=x. b.topics.prefix=x_y", "collide" },
		{ "a.topics.exclude=.*-.*-x", "backtracks" },
		{ "a.topics=(a+)+b", "backtracks" }, { "a.name.pattern=team-([a-z0-9]+[.-]?)+", "backtracks" },
	};

	for (size_t i = 0; i < rk_countof(cases); i++)
		invalid(rules(cases[i][0]), cases[i][1]);
	invalid(alter(META_OF_BROKER, "1", "", "rookery.policy.a.mode=warn"), "--entity-default");
	ok(create("t", 1, 1, ""));
	ck_assert_ptr_null(t_image->policies);
	ok(rules("a.name.pattern=[a-z0-9]+([.-][a-z0-9]+)* a.topics=[^.]*\\..*\\.v[0-9]+"));
}
END_TEST

START_TEST(a_stored_invalid_policy_is_ignored_and_can_be_deleted)
{
	store(CONF_POLICY_PREFIX, "a.partitions.max=1 a.x=1 a.y=2 =3 b.partitions.max=2");
	ok(create("t", 2, 1, ""));
	violates(create("u", 3, 1, ""), "policy b");
	ok(rules("c.mode=warn"));
	invalid(rules("a.z=1"), "unknown key");
	ok(rules("a.x"));
	ok(rules("a.y"));
	violates(create("u", 2, 1, ""), "policy a");
}
END_TEST

START_TEST(a_match_that_takes_too_long_gets_the_stricter_result)
{
	enum { COUNT = 5000 };
	static const char name[] = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-b";
	struct rk_str why = RK_STR_NULL;

	store(CONF_POLICY_PREFIX, "a.topics=(a+)+b a.topics.exclude=(a+)+b a.name.pattern=(a+)+b");
	violates(create(name, 1, 1, ""), "too many steps");
	begin();
	for (int i = 0; i < COUNT; i++)
		expect(POLICY_VIOLATION, meta_policy_check(&t_plan, &(struct meta_topic_change){ .action = META_CREATE,
		    .name = rk_arena_print(&t_arena, "%s%d", name, i) }, &why));
	ok(end(0, why));
	mentions("Split the request");
	ok(create("t", 1, 1, ""));
}
END_TEST

START_TEST(dynamic_keys_override_those_of_the_file)
{
	ok(create("before", 9, 1, ""));
	reload_file("rookery.policy.a.partitions.min=2\nrookery.policy.a.partitions.max=3\n");
	violates(create("t", 4, 1, ""), "at most 3");
	invalid(rules("a.partitions.max=1"), "no value");
	ok(rules("a.partitions.max=4"));
	ok(create("t", 4, 1, ""));
	ok(rules("a.partitions.max"));
	reload_file("");
	ok(grow("t", 9));
	ck_assert_ptr_null(t_image->policies);
}
END_TEST

static bool
allow(void *asker, uint8_t op, uint8_t kind, struct rk_str name, bool only_asked)
{
	(void)asker, (void)op, (void)kind, (void)name, (void)only_asked;
	return true;
}

START_TEST(only_a_super_user_changes_policies_and_is_bound_by_them)
{
	ok(rules("a.partitions.max=1"));
	begin_batch();
	t_plan.may = allow;
	expect(CLUSTER_AUTHORIZATION_FAILED, rules("a.mode=warn"));
	expect(CLUSTER_AUTHORIZATION_FAILED, rules("a.partitions.max"));
	t_plan.super_user = true;
	expect(POLICY_VIOLATION, create("t", 2, 1, ""));
	ok(rules("a.mode=warn"));
	commit_batch();
}
END_TEST

START_TEST(a_restored_topic_is_checked)
{
	struct kp_restore_topic_res r = { 0 };

	t_conf->remote_log_storage_system_enable = true;
	ok(rules("a.config.remote.storage.enable.values=false"));
	begin();
	meta_restore_topic(&t_plan, &(struct kp_restore_topic_req){ .name = rk_lit("t"), .topic_id = { { 1 } },
	    .partition_index = -1,
	    .num_partitions = 1, .replication_factor = 1 }, &r);
	violates(end(r.error_code, r.error_message), "remote.storage.enable is true");
}
END_TEST

static enum rk_err
restore_partition(void)
{
	struct kp_restore_topic_req q = { .name = rk_lit("t"), .topic_id = t_topic("t").id };
	struct kp_restore_topic_res r = { 0 };

	t_mirror_begin();
	meta_restore_topic(&t_plan, &q, &r);
	return t_mirror_commit(r.error_code, r.error_message);
}

START_TEST(a_restore_waits_for_the_upgrade_of_its_replicas_and_the_voters)
{
	struct kp_register_broker_record b;
	struct kp_register_controller_record c;

	t_conf->remote_log_storage_system_enable = true;
	ok(create("t", 1, 1, "remote.storage.enable=true"));
	int32_t replica = t_partition("t", 0).leader;
	unchanged(INVALID_REQUEST, restore_partition());
	mentions("earlier release");
	t_mirror_begin();
	ck_assert(meta_broker(&t_plan.view, replica, &t_arena, &b));
	b.features.at[b.features.len - 1].name = rk_lit(ST_REMOTE_FEATURE);
	meta_plan_add(&t_plan, KP_REGISTER_BROKER_RECORD, &b);
	ok(t_mirror_commit(0, RK_STR_NULL));
	ok(t_register_controller(t_mirror.other_voter = 7, true));
	unchanged(INVALID_REQUEST, restore_partition());
	mentions("Node 7");
	t_mirror_begin();
	ck_assert(meta_controller_next(&t_plan.view, 7, &t_arena, &c));
	c.features.at[0].name = rk_lit(ST_REMOTE_FEATURE);
	meta_plan_add(&t_plan, KP_REGISTER_CONTROLLER_RECORD, &c);
	ok(t_mirror_commit(0, RK_STR_NULL));
	ok(restore_partition());
	ck_assert_int_eq(t_partition("t", 0).restore_epoch, 1);
}
END_TEST

START_TEST(a_mirror_is_bound_by_policies)
{
	struct kp_update_mirror_topics_req_topics_configs config = { rk_lit("retention.ms"), rk_lit("-1") };
	struct rk_str value;

	ok(t_act(KP_MIRROR_START, ".*"));
	ok(rules("a.partitions.max=3 a.total.partitions.max=4 a.replication.factor.min=2 "
	    "a.config.retention.ms.max=700000000"));
	violates(t_mirrored("t", 4), "a.partitions.max");
	ck_assert(meta_policy_is_violation(rk_str_of(t_mirror.message)));
	violates(t_update(CREATE, "t", .partition_count = 1, .replication_factor = 1), "replication.factor.min");
	violates(t_update(CREATE, "t", .partition_count = 1, .replication_factor = 2, .configs = { &config, 1 }), "unlimited");
	ok(t_mirrored("t", 2));
	violates(t_mirrored("u", 3), "the total of partitions is 5");
	violates(t_mirrored("t", 4), "a.partitions.max");
	violates(t_update(SYNC, "t", .configs = { &config, 1 }), "unlimited");
	config.value = rk_lit("700000000");
	expect(POLICY_VIOLATION, t_update(SYNC, "t", .partition_count = 4, .configs = { &config, 1 }));
	mentions("a.partitions.max");
	ck_assert(meta_config(t_view(), META_OF_TOPIC, rk_lit("t"), config.name, &value));
	ok(t_update(SYNC, "t", .partition_count = 3));
	ck_assert_int_eq(t_topic("t").partitions, 3);
	violates(t_update(RELEASE, "t", .partition_count = 3), "in mirror dr");
	ck_assert(!meta_policy_is_violation(rk_str_of(t_mirror.message)));
}
END_TEST

START_TEST(a_cancellation_cannot_leave_too_many_replicas)
{
	ok(create("t", 1, 3, ""));
	t_broker(4, NULL);
	t_broker(5, NULL);
	ok(rules("a.replication.factor.max=3"));
	ok(reassign_with("t", 3, 4));
	ok(reassign_with("t", 3, 4));
	ok(reassign_with("t", 3, 5));
	ok(reassign("t", -1));
	ck_assert_int_eq(t_partition("t", 0).replicas.len, 3);
	ok(reassign_with("t", 3, 5));
}
END_TEST

START_TEST(a_name_that_is_too_costly_to_select_is_refused)
{
	store(CONF_POLICY_PREFIX, "a.topics=(a+)+z a.topics.exclude=.*-z b.topics.exclude=(b+)+z");
	violates(create("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-z", 1, 1, ""), "steps to match against rookery.policy.a.topics,");
	violates(create("bbbbbbbbbbbbbbbbbbbbbbbbbbbbbb-z", 1, 1, ""), "rookery.policy.b.topics.exclude,");
	ok(create("aaz", 1, 1, ""));
}
END_TEST

START_TEST(the_check_of_a_default_has_a_step_limit)
{
	begin();
	for (int i = 0; i < 3000; i++)
		meta_plan_add(&t_plan, KP_TOPIC_RECORD, &(struct kp_topic_record){
		    rk_arena_print(&t_arena, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-z%d", i), .topic_id = rk_env_uuid(t_plan.env) });
	ok(end(0, RK_STR_NULL));
	store(CONF_POLICY_PREFIX, "a.topics=(a+)+z a.config.retention.ms.min=5");
	violates(cluster("log.retention.ms=9"), "the new default cannot be checked");
	store(CONF_POLICY_PREFIX, "a.mode=warn");
	ok(cluster("log.retention.ms=9"));
	ok(rules("a.topics=a+-z.* a.mode=enforce"));
	ok(cluster("log.retention.ms=8"));
}
END_TEST

/* --- Scale */

static void
store_tenants(int count, const char *keys)
{
	begin_batch();
	for (int i = 0; i < count; i++)
		store(rk_arena_print(&t_arena, CONF_POLICY_PREFIX "t%d.", i).at,
		    rk_arena_print(&t_arena, "topics.prefix=t%d. %s", i, keys).at);
	commit_batch();
}

START_TEST(the_number_of_policies_is_limited)
{
	char text[64];

	for (int i = 0; i < POLICY_OVERLAP_MAX; i++) {
		snprintf(text, sizeof text, "p%d.topics=.*-%d", i, i);
		ok(rules(text));
	}
	invalid(rules("more.topics.prefix=a"), "the limit is 100");
	store_tenants(50000, "partitions.max=1");
	violates(create("t49999.a", 2, 1, ""), "policy t49999");
	invalid(rules("more.topics.prefix=a"), "11000 policies");
	ok(rules("t0.topics.prefix t0.partitions.max"));
}
END_TEST

enum { TENANTS = 1000, TOPICS = 5 * TENANTS, TURN = 20 };

/* The CPU time in microseconds to plan and commit TURN topics, each for another tenant. */
static double
create_turn(struct meta_image *image, int first)
{
	clock_t start = clock();
	char name[40];

	t_image = image;
	for (int i = first; i < first + TURN; i++) {
		snprintf(name, sizeof name, "t%d.topic%d", i % TENANTS, i / TENANTS);
		rk_assert(create(name, 3, 3, "retention.ms=1000") == RK_OK);
	}
	return (double)(clock() - start) * 1e6 / CLOCKS_PER_SEC;
}

/* Two clusters take turns, so that other load on the machine slows both. */
START_TEST(a_thousand_policies_slow_creation_by_less_than_a_tenth)
{
	struct meta_image *without = t_image, *with;
	double plain = 0, ruled = 0;
	bool fresh;

	ok(create("first", 1, 1, ""));
	rk_wary = false;
	const char *folder = rk_arena_print(&t_arena, "%s/second", t_dir).at;
	ck_assert_int_eq(mkdir(folder, 0700), 0);
	ok(meta_open(folder, &with, &fresh));
	t_image = with;
	t_bootstrap();
	for (int32_t id = 1; id <= 3; id++)
		t_broker(id, NULL);
	store_tenants(TENANTS, "name.pattern=[a-z0-9.]+ partitions.max=9 replication.factor.min=3 "
	    "config.retention.ms.max=5000 total.topics.max=5 total.partitions.max=99");
	ok(rules("all.total.partitions.max=99999"));
	ok(create("first", 1, 1, ""));
	const struct policy_set *set = t_image->policies->set;
	for (int i = 0; i < TOPICS; i += TURN) {
		plain += create_turn(without, i) / TOPICS;
		ruled += create_turn(with, i) / TOPICS;
	}
	meta_free(without);
	printf("CPU time per topic: %.1f us without policies, %.1f us with %d\n", plain, ruled, TENANTS);
	ck_assert_ptr_eq(t_image->policies->set, set);
	ck_assert_uint_le(set->steps, 200); /* the last request ran one cheap match */
	violates(create("t7.more", 3, 3, "retention.ms=1"), "the total of topics is 6");
	assert_faster(ruled / plain, 1.1);
}
END_TEST

/* Whether the tenants in the plan's view may replace a set, judged by the whole of both. */
static bool
whole_is_valid(const struct tenant_set *before, const char *text)
{
	struct conf_pair changes[PAIRS_MAX];
	struct meta_pairs stored = { 0 }, after = { 0 };
	int32_t count = parse(CONF_TENANT_PREFIX, text, changes);

	meta_family_read_all(&t_plan.view, CONF_TENANT_PREFIX, &stored);
	for (uint32_t i = 0; i < stored.count; i++) {
		int32_t k = 0;
		while (k < count && !rk_str_eq(changes[k].name, stored.at[i].name))
			k++;
		if (k == count)
			meta_pairs_add(&after, stored.at[i]);
	}
	for (int32_t k = 0; k < count; k++)
		meta_pairs_add(&after, changes[k]);
	struct tenant_set *set = tenant_set_new(after.at, after.count);
	bool valid = tenant_validate(set, before, &t_arena).len < 0;
	tenant_set_free(set);
	rk_mem_put(stored.at);
	rk_mem_put(after.at);
	return valid;
}

/* With rk_wary, every update of the controller's tenants is also compared with a new set. */
START_TEST(a_change_of_some_tenants_is_judged_like_a_change_of_all)
{
	static const char *const prefixes[] = { "a", "a.", "a_b", "b.", "b.c", "c", "d.", "e" };
	uint64_t draws = 0, accepted = 0;

	rk_wary = in_batch = true;
	t_mirror_begin();
	for (int round = 0; round < 1500; round++) {
		const char *text = "";
		for (int t = 0; t < 5; t++) {
			draws++;
			uint64_t r = rk_hash(&draws, sizeof draws, 0);
			if (r % 8 == 0)
				text = rk_arena_print(&t_arena, "%s t%d.prefix t%d.principals", text, t, t).at;
			else if (r % 8 == 1)
				text = rk_arena_print(&t_arena, "%s t%d.prefix=%s t%d.principals=User:%d", text, t,
				    prefixes[r / 8 % rk_countof(prefixes)], t, (int)(r / 64 % 6)).at;
		}
		if (*text++ == '\0')
			continue;
		if (round >= 1000 && round % 10 == 0) { /* conflicts, which only another controller stores */
			store(CONF_TENANT_PREFIX, text);
			continue;
		}
		bool valid = whole_is_valid(meta_tenants(&t_plan), text);
		bool done = alter(META_OF_BROKER, "", CONF_TENANT_PREFIX, text) == RK_OK;
		ck_assert_msg(done == valid || round >= 1000, "round %d: %s", round, text);
		accepted += done;
	}
	ck_assert_uint_gt(accepted, 300);
	in_batch = false;
	ok(t_mirror_commit(0, RK_STR_NULL));
}
END_TEST

START_TEST(a_stored_mistake_keeps_its_meaning_until_it_is_set_again)
{
	store(CONF_POLICY_PREFIX, "p.topics.exclude=a,b p.partitions.max=1");
	ok(rules("p.partitions.max=2"));
	violates(create("a", 3, 1, ""), "partitions.max");
	ok(rules("p.topics.exclude=a,b"));
	ok(create("a", 3, 1, ""));
	store("rookery.", "user.group.g.members=User:a,b polcy.x=1");
	ok(cluster("rookery.user.group.g.members=User:a,b;User:c rookery.polcy.x"));
	invalid(cluster("rookery.user.group.g.members=User:a,b;User:c,d"), "'User:c,d'");
}
END_TEST

int
main(void)
{
	const TTest *all[] = {
		a_refusal_names_the_rule_the_value_and_the_limit,
		configs_are_compared_by_their_effect,
		a_removed_config_falls_back_to_a_default_that_is_checked,
		an_older_violation_blocks_no_other_change,
		every_policy_that_selects_a_topic_applies,
		a_reassignment_cannot_bypass_the_replication_factor,
		totals_count_the_topics_of_one_request_together,
		the_total_size_follows_partitions_configs_and_defaults,
		a_default_cannot_move_a_topic_out_of_its_range,
		a_request_sees_its_batch_and_nothing_that_was_discarded,
		warn_mode_counts_and_allows,
		invalid_policies_change_nothing,
		a_stored_invalid_policy_is_ignored_and_can_be_deleted,
		a_match_that_takes_too_long_gets_the_stricter_result,
		dynamic_keys_override_those_of_the_file,
		only_a_super_user_changes_policies_and_is_bound_by_them,
		a_restored_topic_is_checked,
		a_restore_waits_for_the_upgrade_of_its_replicas_and_the_voters,
		a_mirror_is_bound_by_policies,
		a_cancellation_cannot_leave_too_many_replicas,
		a_name_that_is_too_costly_to_select_is_refused,
		the_check_of_a_default_has_a_step_limit,
		the_number_of_policies_is_limited,
		a_change_of_some_tenants_is_judged_like_a_change_of_all,
		a_stored_mistake_keeps_its_meaning_until_it_is_set_again,
		a_thousand_policies_slow_creation_by_less_than_a_tenth,
	};

	return claims("policy", all, rk_countof(all), t_mirror_start, t_mirror_stop);
}
