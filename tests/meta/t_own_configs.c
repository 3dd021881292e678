/* t_own_configs.c - rookery's own topic and group configs survive Kafka's snapshots and earlier controllers. */
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/describe_client_quotas.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "tests/claim.h"
#include "tests/meta/meta_help.h"
#include "tests/posix_world.h"

#define CACHING "write.caching"
#define DELAY "share.delivery.delay.ms"
#define WITNESS "rookery-config:complete"

static void
create(const char *name, const char *caching)
{
	struct kp_create_topics_req_topics_configs c = { .name = rk_lit(CACHING), .value = rk_str_of(caching) };
	struct kp_create_topics_req_topics t = { .name = rk_str_of(name), .num_partitions = 1, .replication_factor = 1,
		.configs = { &c, caching != NULL } };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };
	struct kp_create_topics_res r = { 0 };

	t_begin();
	meta_create_topics(&t_plan, 7, &q, &r);
	ck_assert_int_eq(r.topics.at[0].error_code, 0);
	t_commit();
}

static void
start(void)
{
	t_start();
	t_bootstrap();
	t_broker(1, NULL);
}

/* IncrementalAlterConfigs; value NULL deletes. */
static int16_t
alter(int8_t type, const char *resource, const char *name, const char *value)
{
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_str_of(name),
		.config_operation = value == NULL, .value = rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources one = { .resource_type = type, .resource_name = rk_str_of(resource),
		.configs = { &c, 1 } };
	struct kp_incremental_alter_configs_req q = { .resources = { &one, 1 } };
	struct kp_incremental_alter_configs_res r = { 0 };

	t_begin();
	meta_incremental_alter_configs(&t_plan, 1, &q, &r);
	int16_t code = r.responses.at[0].error_code;
	t_commit();
	return code;
}

/* What a controller of an earlier release writes. */
static void
bare_record(int8_t type, const char *resource, const char *name, const char *value)
{
	struct kp_config_record c = { .resource_type = type, .resource_name = rk_str_of(resource), .name = rk_str_of(name),
		.value = rk_str_of(value) };

	t_begin();
	meta_plan_add(&t_plan, KP_CONFIG_RECORD, &c);
	t_commit();
}

/* The image starts over from a snapshot. Kafka's lacks the ConfigRecords of topics and groups with our keys. */
static void
through_snapshot(bool kafkas)
{
	struct posix_world files;
	struct st_cursor c;
	struct kp_config_record r;
	struct rk_str bytes;
	char path[128];
	int32_t epoch;

	posix_world_init(&files);
	snprintf(path, sizeof path, "%s/snapshot", t_dir);
	t_begin();
	for (bool more = kafkas; more;) {
		more = st_cursor_begin(&c, t_plan.view.txn, META_CONFIG, rk_lit(""), rk_lit(""));
		for (; more; more = st_cursor_next(&c)) {
			ck_assert(meta_row_read(&kp_config_record_d, c.value, &t_arena, &r));
			if (rk_str_is(r.name, CACHING) || rk_str_is(r.name, DELAY) || rk_str_is(r.name, "min.insync.racks"))
				break;
		}
		struct rk_str key = more ? rk_arena_str(&t_arena, c.key) : RK_STR_NULL;
		st_cursor_end(&c);
		if (more)
			ck_assert(st_del(t_plan.view.txn, META_CONFIG, key));
	}
	int64_t end = meta_applied(&t_plan.view, &epoch);
	ck_assert_int_eq(meta_snapshot_write(&files.env, &t_plan.view, path, 1, 0, RK_STR_NULL), RK_OK);
	meta_plan_abort(&t_plan);
	ck_assert_int_eq(rk_env_slurp(&files.env, path, &t_arena, &bytes), RK_OK);
	ck_assert_int_eq(unlink(path), 0);
	ck_assert_int_eq(meta_snapshot_load(t_image, (const uint8_t *)bytes.at, (uint32_t)bytes.len, end, epoch), RK_OK);
}

static const char *
value_of(int8_t type, const char *resource, const char *name)
{
	static char text[32];
	struct meta_view v;
	struct rk_str value;

	meta_view_begin(t_image, &v);
	rk_str_copy(text, sizeof text, meta_config(&v, type, rk_str_of(resource), rk_str_of(name), &value) ? value
	    : rk_lit("unset"));
	meta_view_end(&v);
	return text;
}

static uint64_t
carriers(void)
{
	struct meta_view v;

	meta_view_begin(t_image, &v);
	uint64_t count = st_count(v.txn, META_QUOTA);
	meta_view_end(&v);
	return count;
}

/* Returns how many records the new active controller writes. */
static uint32_t
activate(void)
{
	t_begin();
	meta_activate(&t_plan);
	uint32_t count = t_plan.count;
	t_commit();
	return count;
}

START_TEST(configs_survive_a_snapshot_of_kafkas)
{
	create("made", "true");
	create("altered", NULL);
	ck_assert_int_eq(alter(META_OF_TOPIC, "altered", CACHING, " FALSE"), 0);
	ck_assert_int_eq(alter(META_OF_GROUP, "a:group", DELAY, "2147483647"), 0);
	ck_assert_int_eq(alter(META_OF_GROUP, "zero", DELAY, "0"), 0);
	ck_assert_uint_eq(activate(), 0);
	through_snapshot(true);
	ck_assert_str_eq(value_of(META_OF_TOPIC, "made", CACHING), "true");
	ck_assert_str_eq(value_of(META_OF_TOPIC, "altered", CACHING), "false");
	ck_assert_str_eq(value_of(META_OF_GROUP, "a:group", DELAY), "2147483647");
	ck_assert_str_eq(value_of(META_OF_GROUP, "zero", DELAY), "0");
	ck_assert_uint_eq(activate(), 4 + 1); /* the ConfigRecords, for brokers of earlier releases, and the witness */
	ck_assert_uint_eq(activate(), 0);
}
END_TEST

START_TEST(every_own_config_has_a_carrier)
{
	static const enum conf_scope scopes[] = { CONF_TOPICS, CONF_GROUPS, CONF_CLIENT_METRICS };
	static const int8_t types[] = { META_OF_TOPIC, META_OF_GROUP, META_OF_METRICS };
	uint32_t count, own = 0;

	create("t", NULL);
	for (size_t s = 0; s < rk_countof(scopes); s++)
		for (const struct conf_row *row = conf_rows(scopes[s], &count); count > 0; row++, count--)
			if (row->shown == CONF_OURS) {
				ck_assert_int_eq(alter(types[s], "t", row->name, row->def), 0);
				ck_assert_msg(carriers() == ++own, "%s has no carrier", row->name);
			}
	ck_assert_uint_ge(own, 2);
}
END_TEST

START_TEST(min_insync_racks_survives_a_snapshot_of_kafkas)
{
	create("t", NULL);
	ck_assert_int_eq(alter(META_OF_TOPIC, "t", "min.insync.racks", "0"), rk_err_wire(RK_INVALID_CONFIG));
	ck_assert_int_eq(alter(META_OF_TOPIC, "t", "min.insync.racks", "3"), 0);
	through_snapshot(true);
	ck_assert_str_eq(value_of(META_OF_TOPIC, "t", "min.insync.racks"), "3");
}
END_TEST

START_TEST(a_new_controller_migrates_the_old_form)
{
	create("t", NULL);
	ck_assert_uint_eq(activate(), 0);
	bare_record(META_OF_TOPIC, "t", CACHING, "false");
	bare_record(META_OF_GROUP, "g", DELAY, "250");
	activate();
	through_snapshot(true);
	ck_assert_str_eq(value_of(META_OF_TOPIC, "t", CACHING), "false");
	ck_assert_str_eq(value_of(META_OF_GROUP, "g", DELAY), "250");
}
END_TEST

START_TEST(changes_by_an_earlier_controller_count)
{
	create("changed", "true");
	create("deleted", "true");
	bare_record(META_OF_TOPIC, "changed", CACHING, "false");
	bare_record(META_OF_TOPIC, "deleted", CACHING, NULL);
	for (int round = 0; round < 2; round++) {
		through_snapshot(round == 1);
		ck_assert_str_eq(value_of(META_OF_TOPIC, "changed", CACHING), "false");
		ck_assert_str_eq(value_of(META_OF_TOPIC, "deleted", CACHING), "unset");
		activate();
		ck_assert_uint_eq(carriers(), 1);
	}
}
END_TEST

START_TEST(deleting_removes_both_forms)
{
	struct rk_str name = rk_lit("gone");
	struct kp_delete_topics_req q = { .topic_names = { &name, 1 }, .timeout_ms = 1000 };
	struct kp_delete_topics_res r = { 0 };

	create("t", "true");
	create("gone", "true");
	ck_assert_int_eq(alter(META_OF_GROUP, "g", DELAY, "5"), 0);
	through_snapshot(true);
	activate();
	ck_assert_uint_eq(carriers(), 3);
	ck_assert_int_eq(alter(META_OF_TOPIC, "t", CACHING, NULL), 0);
	ck_assert_int_eq(alter(META_OF_GROUP, "g", DELAY, NULL), 0);
	t_begin();
	meta_delete_topics(&t_plan, 5, &q, &r);
	t_commit();
	ck_assert_uint_eq(carriers(), 0);
	through_snapshot(true);
	ck_assert_str_eq(value_of(META_OF_TOPIC, "t", CACHING), "unset");
	ck_assert_str_eq(value_of(META_OF_GROUP, "g", DELAY), "unset");
}
END_TEST

START_TEST(a_topic_that_kafka_recreates_inherits_nothing)
{
	struct meta_topic t;

	create("t", "true");
	t_begin();
	ck_assert(meta_topic_named(&t_plan.view, rk_lit("t"), &t));
	meta_plan_add(&t_plan, KP_REMOVE_TOPIC_RECORD, &(struct kp_remove_topic_record){ .topic_id = t.id });
	t_commit();
	create("t", NULL);
	through_snapshot(true);
	ck_assert_uint_eq(carriers(), 1);
	ck_assert_str_eq(value_of(META_OF_TOPIC, "t", CACHING), "unset");
	activate();
	ck_assert_uint_eq(carriers(), 0);
	ck_assert_str_eq(value_of(META_OF_TOPIC, "t", CACHING), "unset");
}
END_TEST

START_TEST(carriers_are_no_quotas_for_clients)
{
	struct kp_alter_client_quotas_req_entries_entity who = { rk_lit("user"), rk_lit("rookery-config:group:" DELAY ":g") };
	struct kp_alter_client_quotas_req_entries_ops op = { .key = rk_lit("controller_mutation_rate"), .value = 9 };
	struct kp_alter_client_quotas_req_entries entry = { .entity = { &who, 1 }, .ops = { &op, 1 } };
	struct kp_alter_client_quotas_req q = { .entries = { &entry, 1 } };
	struct kp_describe_client_quotas_req all = { .strict = false };
	struct kp_describe_client_quotas_res listed = { 0 };

	ck_assert_int_eq(alter(META_OF_GROUP, "g", DELAY, "5"), 0);
	ck_assert_uint_eq(carriers(), 1);
	ck_assert_int_eq(alter(META_OF_TOPIC, WITNESS, CACHING, NULL), rk_err_wire(RK_INVALID_TOPIC_EXCEPTION));
	t_begin();
	meta_describe_quotas(&t_plan.view, &t_arena, &all, &listed);
	ck_assert_int_eq(listed.entries.len, 0);
	for (int remove = 0; remove < 2; remove++) {
		struct kp_alter_client_quotas_res r = { 0 };
		op.remove = remove;
		meta_alter_quotas(&t_plan, &q, (struct meta_hosts){ 0 }, &r);
		ck_assert_int_eq(r.entries.at[0].error_code, rk_err_wire(RK_INVALID_REQUEST));
	}
	ck_assert_uint_eq(t_plan.count, 0);
	meta_plan_abort(&t_plan);
}
END_TEST

START_TEST(a_carrier_with_no_valid_value_is_dropped)
{
	struct kp_client_quota_record_entity who = { rk_lit("user"), rk_lit("rookery-config:group:" DELAY ":g") };
	const double rates[] = { 0.5, 7.25, 1e300, -3 };

	for (size_t i = 0; i < rk_countof(rates); i++) {
		t_begin();
		meta_plan_add(&t_plan, KP_CLIENT_QUOTA_RECORD, &(struct kp_client_quota_record){ .entity = { &who, 1 },
		    .key = rk_lit("controller_mutation_rate"), .value = rates[i] });
		t_commit();
		through_snapshot(true);
		activate();
		ck_assert_str_eq(value_of(META_OF_GROUP, "g", DELAY), "unset");
		ck_assert_uint_eq(carriers(), 0);
	}
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { configs_survive_a_snapshot_of_kafkas, every_own_config_has_a_carrier,
		a_new_controller_migrates_the_old_form, changes_by_an_earlier_controller_count, deleting_removes_both_forms,
		a_topic_that_kafka_recreates_inherits_nothing, carriers_are_no_quotas_for_clients,
		a_carrier_with_no_valid_value_is_dropped, min_insync_racks_survives_a_snapshot_of_kafkas };

	return claims("own_configs", tests, rk_countof(tests), start, t_stop);
}
