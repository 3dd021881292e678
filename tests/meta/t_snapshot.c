/* t_snapshot.c - claims about checkpoint files: they hold the whole image, and are Kafka's byte for byte. */
#include "src/meta/configs.h"
#include "src/meta/snapshot/periods.h"
#include "tests/meta/meta_help.h"
#include "base/limits/limit.h"
#include "protocol/batch.h"
#include "protocol/gen/allocate_producer_ids.h"
#include "protocol/gen/control_records.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/meta/snapshot/snapshot.h"

static char path[128];

static struct rk_str
slurp(void)
{
	static char bytes[1 << 20];
	int fd = open(path, O_RDONLY);
	ssize_t n = read(fd, bytes, sizeof bytes);

	ck_assert_int_gt(n, 0);
	close(fd);
	return (struct rk_str){ bytes, (int32_t)n };
}

static void
start(void)
{
	t_start();
	snprintf(path, sizeof path, "%s/x.checkpoint", t_dir);
}

static void
make_things(void)
{
	struct kp_create_topics_req q = { 0 };
	struct kp_create_topics_req_topics t[2];
	struct kp_create_topics_req_topics_configs c = { rk_lit("retention.ms"), rk_lit("1000") };
	struct kp_create_topics_res r = { 0 };
	struct kp_allocate_producer_ids_req ids = { .broker_id = 1 };
	struct kp_allocate_producer_ids_res got = { 0 };
	struct kp_register_broker_record b;

	t_bootstrap();
	t_broker(1, "rack");
	t_begin();
	memset(t, 0, sizeof t);
	for (int i = 0; i < 2; i++) {
		t[i].name = i == 0 ? rk_lit("a.b") : rk_lit("c");
		t[i].num_partitions = 300 * (i + 1);
		t[i].replication_factor = 1;
	}
	t[0].configs.at = &c;
	t[0].configs.len = 1;
	q.timeout_ms = 1000;
	q.topics.at = t;
	q.topics.len = 2;
	meta_create_topics(&t_plan, 7, &q, &r);
	ck_assert(meta_broker(&t_plan.view, 1, &t_arena, &b));
	ids.broker_epoch = b.broker_epoch;
	meta_allocate_producer_ids(&t_plan, &ids, &got);
	ck_assert_int_eq(got.producer_id_start, 0);
	ck_assert_int_eq(got.producer_id_len, 1000);
	for (uint8_t i = 1; i <= 50; i++) {
		struct kp_access_control_entry_record acl = { .id = { { i } }, .resource_type = 2 + i % 6,
			.resource_name = rk_lit("t"), .pattern_type = 3 + i % 2, .principal = rk_lit("User:a"), .host = rk_lit("10.0.0.0/8"),
			.operation = 2 + i % 14, .permission_type = 2 + i % 2 };
		meta_plan_add(&t_plan, KP_ACCESS_CONTROL_ENTRY_RECORD, &acl);
	}
	t_commit();
}

/* All rows of all tables but NODE (whose offsets may differ) hashed. */
static uint64_t
digest(void)
{
	struct st_cursor c;
	struct meta_view v;
	uint64_t h = 1;

	meta_view_begin(t_image, &v);
	for (uint32_t t = META_NAME; t < META_TABLES; t++) {
		for (bool more = st_cursor_begin(&c, v.txn, t, rk_lit(""), rk_lit("")); more; more = st_cursor_next(&c)) {
			uint32_t skip = t == META_BROKER ? 8 : 0; /* the offset of its record */
			h = rk_hash(c.key.at, (size_t)c.key.len, h + t);
			h = rk_hash(c.value.at + skip, (size_t)c.value.len - skip, h);
		}
		st_cursor_end(&c);
	}
	meta_view_end(&v);
	return h;
}

START_TEST(a_snapshot_holds_the_whole_image)
{
	struct meta_view v;
	int32_t epoch;

	make_things();
	meta_view_begin(t_image, &v);
	int64_t applied = meta_applied(&v, &epoch);
	ck_assert_int_eq(meta_snapshot_write(&t_env, &v, path, 77, 0, RK_STR_NULL), RK_OK);
	meta_view_end(&v);
	uint64_t before = digest();
	struct rk_str s = slurp();
	meta_free(t_image);
	bool fresh;
	ck_assert_int_eq(meta_open(t_dir, &t_image, &fresh), RK_OK);
	ck_assert(fresh);
	ck_assert_int_eq(meta_snapshot_load(t_image, (const uint8_t *)s.at, (uint32_t)s.len, applied, epoch), RK_OK);
	ck_assert_uint_eq(digest(), before);
	meta_view_begin(t_image, &v);
	ck_assert_int_eq(meta_applied(&v, &epoch), applied);
	ck_assert_int_eq(epoch, 1);
	ck_assert_int_eq(meta_next_producer_id(&v), 1000);
	ck_assert_int_eq(meta_feature(&v, rk_lit("transaction.version")), 2);
	ck_assert_uint_eq(meta_partitions_count(&v), 900);
	ck_assert_uint_eq(st_count(v.txn, META_ACL), 50);
	meta_view_end(&v);
	/* Loading over what is there leaves exactly the snapshot. */
	ck_assert_int_eq(meta_snapshot_load(t_image, (const uint8_t *)s.at, (uint32_t)s.len, applied, epoch), RK_OK);
	ck_assert_uint_eq(digest(), before);
}
END_TEST

static void
configure(int8_t type, const char *resource, const char *key, int ms)
{
	t_begin();
	meta_plan_add(&t_plan, KP_CONFIG_RECORD,
	    &(struct kp_config_record){ type, rk_str_of(resource), rk_str_of(key), rk_arena_print(&t_arena, "%d", ms) });
	t_commit();
}

static struct meta_periods
periods_after_a_snapshot(const char *name)
{
	struct meta_topic t;
	struct meta_view v;

	meta_view_begin(t_image, &v);
	int64_t applied = meta_applied(&v, &(int32_t){ 0 });
	ck_assert_int_eq(meta_snapshot_write(&t_env, &v, path, 77, 0, RK_STR_NULL), RK_OK);
	meta_view_end(&v);
	struct rk_str s = slurp();
	ck_assert_int_eq(meta_snapshot_load(t_image, (const uint8_t *)s.at, (uint32_t)s.len, applied, 1), RK_OK);
	meta_view_begin(t_image, &v);
	ck_assert(meta_topic_named(&v, rk_str_of(name), &t));
	struct meta_periods all = meta_periods_of(&v, t.id);
	struct meta_key key = meta_periods_key(t.id);
	struct rk_str row;
	for (int32_t i = 0; i < all.count; i++) { /* as a release without default_policy reads them */
		ck_assert(st_get(v.txn, META_NODE, meta_key_str(&key), &row) && row.len / META_PERIOD_BYTES == all.count);
		ck_assert_int_eq((int64_t)rk_get64(row.at + i * META_PERIOD_BYTES + 8), all.at[i].retention_ms);
	}
	meta_view_end(&v);
	return all;
}

START_TEST(a_snapshot_keeps_the_earlier_compaction_configs)
{
	make_things();
	for (int ms = 1; ms <= 12; ms++)
		configure(META_OF_TOPIC, "c", "delete.retention.ms", ms);
	ck_assert_int_gt(meta_delete_retention_since_ms(t_image), 0); /* also on the active controller */
	struct meta_periods all = periods_after_a_snapshot("c");
	ck_assert(all.count == META_PERIODS_MAX && all.at[0].retention_ms == 0 && all.at[all.count - 1].retention_ms == 11);
	ck_assert(all.at[all.count - 1].default_policy);
	ck_assert_int_eq(periods_after_a_snapshot("a.b").count, 0);
	configure(META_OF_BROKER, "", "log.cleaner.delete.retention.ms", 5);
	configure(META_OF_BROKER, "", "log.cleaner.delete.retention.ms", 5000);
	all = periods_after_a_snapshot("a.b");
	ck_assert(all.count == 2 && all.at[0].retention_ms == -1 && all.at[1].retention_ms == 5);
}
END_TEST

START_TEST(a_cut_snapshot_is_refused_and_changes_nothing)
{
	struct meta_view v;

	make_things();
	uint64_t before = digest();
	meta_view_begin(t_image, &v);
	ck_assert_int_eq(meta_snapshot_write(&t_env, &v, path, 77, 0, RK_STR_NULL), RK_OK);
	meta_view_end(&v);
	struct rk_str s = slurp();
	ck_assert_int_eq(meta_snapshot_load(t_image, (const uint8_t *)s.at, (uint32_t)s.len - 100, 9, 1), RK_CORRUPT_MESSAGE);
	ck_assert_uint_eq(digest(), before);
}
END_TEST

static enum rk_err
to_loader(void *loader, uint64_t pos, const void *bytes, uint32_t len)
{
	(void)pos;
	return meta_loader_add(loader, (struct rk_str){ bytes, (int32_t)len }, false);
}

/* Replaces a topic by an empty one with its name, or adds a partition to it. */
static void
change_topic(struct rk_str name, uint8_t round)
{
	int32_t broker = 1;
	struct meta_topic t;

	t_begin();
	ck_assert(meta_topic_named(&t_plan.view, name, &t));
	if (round % 20 == 19) {
		meta_plan_add(&t_plan, KP_REMOVE_TOPIC_RECORD, &(struct kp_remove_topic_record){ .topic_id = t.id });
		t.id.id[0] += 101;
		meta_plan_add(&t_plan, KP_TOPIC_RECORD, &(struct kp_topic_record){ .name = name, .topic_id = t.id });
	} else {
		meta_plan_add(&t_plan, KP_PARTITION_RECORD, &(struct kp_partition_record){ .topic_id = t.id,
		    .partition_id = t.partitions, .replicas = { &broker, 1 }, .isr = { &broker, 1 }, .leader = broker });
	}
	t_commit();
}

START_TEST(a_snapshot_in_parts_has_the_image_of_its_start)
{
	struct meta_loader *l;
	uint8_t round = 0;

	make_things();
	uint64_t before = digest();
	rk_limit(SNAPSHOT_BATCH_BYTES) = 300;
	struct meta_writer *w = meta_writer_new(t_image, 77, 0, RK_STR_NULL);
	ck_assert_int_eq(meta_loader_new(t_image, 5000, 1, &l), RK_OK);
	for (bool last = false; !last; round++) {
		change_topic(rk_lit("a.b"), round);
		change_topic(rk_lit("c"), round);
		ck_assert_int_eq(meta_writer_copy(w, &last), RK_OK);
		ck_assert_int_eq(meta_writer_encode(w, to_loader, l), RK_OK);
	}
	meta_writer_free(w);
	rk_limit(SNAPSHOT_BATCH_BYTES) = RK_DEFAULT_SNAPSHOT_BATCH_BYTES;
	ck_assert_uint_gt(round, 40);
	ck_assert_int_eq(meta_loader_add(l, rk_lit(""), true), RK_OK);
	ck_assert_uint_ne(digest(), before);
	ck_assert_int_eq(meta_loader_install(l, t_image), RK_OK);
	meta_loader_free(l);
	ck_assert_uint_eq(digest(), before);
}
END_TEST

/* What the formatter of Kafka 4.4.0 wrote for a static quorum, but for the times and CRCs, which are masked. */
static const char bootstrap[] =
    "0000000000000000000000470000000002........002000000000................................ffffffffffffffffff"
    "ffffffffff000000012a0000000800000003160000................0000"
    "0000000000000001000000f10000000002........000000000005................................ffffffffffffffffff"
    "ffffffffff000000063a000000012e010c00116d657461646174612e76657273696f6e002100005a000002014e010c0021656c69"
    "6769626c652e6c65616465722e7265706c696361732e76657273696f6e00010000340000040128010c000e67726f75702e766572"
    "73696f6e00010000340000060128010c000e73686172652e76657273696f6e0002000038000008012c010c001073747265616d73"
    "2e76657273696f6e000100004000000a0134010c00147472616e73616374696f6e2e76657273696f6e00020000"
    "00000000000000070000003f0000000002........002000000000................................ffffffffffffffffff"
    "ffffffffff000000011a00000008000000040600000000";

static void
equals(const char *want)
{
	struct rk_str s = slurp();
	size_t n = strlen(want) / 2;
	char hex[3];

	for (size_t i = 0; i < n && i < (size_t)s.len; i++) {
		snprintf(hex, sizeof hex, "%02x", (uint8_t)s.at[i]);
		if (want[2 * i] != '.')
			ck_assert_msg(memcmp(hex, want + 2 * i, 2) == 0, "byte %zu is %s, not %.2s", i, hex, want + 2 * i);
	}
	ck_assert_int_eq(s.len, (int)n);
}

START_TEST(bootstrap_is_kafkas_byte_for_byte)
{
	struct kp_feature_level_record f[] = { { rk_lit("metadata.version"), 33 },
		{ rk_lit("eligible.leader.replicas.version"), 1 }, { rk_lit("group.version"), 1 }, { rk_lit("share.version"), 2 },
		{ rk_lit("streams.version"), 1 }, { rk_lit("transaction.version"), 2 } };
	struct meta_seed seed[7] = { { 0, NULL } };

	for (uint32_t i = 0; i < 6; i++)
		seed[i] = (struct meta_seed){ KP_FEATURE_LEVEL_RECORD, &f[i] };
	ck_assert_int_eq(meta_write_first(&t_env, path, NULL, seed, 1234567890123), RK_OK);
	equals(bootstrap);
	/* And a new cluster begins with what it says, in one metadata transaction. */
	struct rk_str s = slurp();
	t_begin();
	ck_assert_int_eq(meta_bootstrap(&t_plan, (const uint8_t *)s.at, (uint32_t)s.len), RK_OK);
	ck_assert_uint_eq(t_plan.count, 9);
	t_commit();
	struct meta_view v;
	struct rk_str min;
	meta_view_begin(t_image, &v);
	ck_assert_int_eq(meta_feature(&v, rk_lit("metadata.version")), 33);
	ck_assert(meta_config(&v, META_OF_BROKER, rk_lit(""), rk_lit("min.insync.replicas"), &min));
	ck_assert(rk_str_is(min, "1"));
	meta_view_end(&v);
}
END_TEST

/* The same of --initial-controllers with the two voters below, without features, as Kafka 4.3.0 had it. */
static const char first[] =
    "0000000000000000000000c70000000002........002000000002................................ffffffffffffffffff"
    "ffffffffff000000032a0000000800000003160000................00001e00000208000000050a000000010000dc01000004"
    "0800000006c601000003000000012445d8e9aab3418fb7d8fe534adcda16020b434f4e54524f4c4c45520a3132372e302e302e31"
    "53cc000000000100000000000232f0f1cd599c46c693cf7ddb52e454e8020b434f4e54524f4c4c45520368321f93000000000100"
    "000000"
    "00000000000000030000003f0000000002........002000000000................................ffffffffffffffffff"
    "ffffffffff000000011a00000008000000040600000000";

START_TEST(the_first_voters_are_kafkas_byte_for_byte)
{
	struct kp_voters_record_voters v[2];
	struct kp_voters_record_voters_endpoints e[2] = { { rk_lit("CONTROLLER"), rk_lit("127.0.0.1"), 21452 },
		{ rk_lit("CONTROLLER"), rk_lit("h2"), 8083 } };
	struct kp_voters_record all = { .version = 0 };

	memset(v, 0, sizeof v);
	for (int i = 0; i < 2; i++) {
		v[i].voter_id = i + 1;
		ck_assert(rk_uuid_parse(i == 0 ? rk_lit("JEXY6aqzQY-32P5TStzaFg") : rk_lit("MvDxzVmcRsaTz33bUuRU6A"),
		    &v[i].voter_directory_id));
		v[i].endpoints.at = &e[i];
		v[i].endpoints.len = 1;
		v[i].kraft_version_feature.max_supported_version = 1;
	}
	all.voters.at = v;
	all.voters.len = 2;
	struct meta_seed none = { 0, NULL };
	ck_assert_int_eq(meta_write_first(&t_env, path, &all, &none, 1234567890123), RK_OK);
	equals(first);
}
END_TEST

START_TEST(a_cluster_without_features_begins_with_the_newest_metadata)
{
	struct meta_seed none = { 0, NULL };
	struct kp_voters_record all = { .version = 0 };
	struct meta_view v;

	ck_assert_int_eq(meta_write_first(&t_env, path, &all, &none, 1234567890123), RK_OK);
	struct rk_str s = slurp();
	t_begin();
	ck_assert_int_eq(meta_bootstrap(&t_plan, (const uint8_t *)s.at, (uint32_t)s.len), RK_NOT_FOUND);
	ck_assert_uint_eq(t_plan.count, 0);
	meta_bootstrap_bare(&t_plan);
	t_commit();
	meta_view_begin(t_image, &v);
	ck_assert_int_eq(meta_feature(&v, rk_lit("metadata.version")), meta_supported[0].max);
	ck_assert_int_eq(meta_feature(&v, rk_lit("group.version")), 0);
	meta_view_end(&v);
}
END_TEST

START_TEST(records_have_the_version_of_the_finalised_metadata_version)
{
	ck_assert_int_eq(meta_record_version(KP_PARTITION_RECORD, 7), 0);
	ck_assert_int_eq(meta_record_version(KP_PARTITION_RECORD, 17), 1);
	ck_assert_int_eq(meta_record_version(KP_PARTITION_RECORD, 30), 2);
	ck_assert_int_eq(meta_record_version(KP_REGISTER_BROKER_RECORD, 29), 3);
	ck_assert_int_eq(meta_record_version(KP_REGISTER_BROKER_RECORD, 30), 4);
	ck_assert_int_eq(meta_record_version(KP_TOPIC_RECORD, 30), 0);
	ck_assert_int_eq(meta_version_level(rk_lit("3.9")), 21);
	ck_assert_int_eq(meta_version_level(rk_lit("3.5")), 11);
	ck_assert_int_eq(meta_version_level(rk_lit("3.2")), 0);
	ck_assert_str_eq(meta_version_name(33), "4.4-IV2");
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("meta_snapshot");
	TCase *c = tcase_create("meta_snapshot");
	tcase_add_checked_fixture(c, start, t_stop);
	tcase_add_test(c, a_snapshot_holds_the_whole_image);
	tcase_add_test(c, a_snapshot_keeps_the_earlier_compaction_configs);
	tcase_add_test(c, a_cut_snapshot_is_refused_and_changes_nothing);
	tcase_add_test(c, a_snapshot_in_parts_has_the_image_of_its_start);
	tcase_add_test(c, bootstrap_is_kafkas_byte_for_byte);
	tcase_add_test(c, the_first_voters_are_kafkas_byte_for_byte);
	tcase_add_test(c, a_cluster_without_features_begins_with_the_newest_metadata);
	tcase_add_test(c, records_have_the_version_of_the_finalised_metadata_version);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int bad = srunner_ntests_failed(r);
	srunner_free(r);
	return bad != 0;
}
