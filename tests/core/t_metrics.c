/* t_metrics.c - what the core tells of its partitions, and only of those that it knows. */
#include <check.h>
#include <math.h>
#include "storage/log/log_in.h"
#include "tests/core/core_help.h"
#include "tests/scrape.h"

static const char *text;

static void
scrape(void)
{
	text = SCRAPE(core_metrics, b.core, RK_NAMES_ALL, &b.arena);
}

static double
of(const char *name, const char *topic, int partition)
{
	return sheet_value(text, rk_arena_print(&b.arena, "%s{topic=\"%s\",partition=\"%d\"}", name, topic, partition).at);
}

START_TEST(a_replica_tells_of_its_log_and_only_the_leader_of_the_partition)
{
	int32_t me = b.core->node_id;

	topic_of("t", 1, 3, (int32_t[]){ me, 8, 9 }, 3);
	topic_of("far", 2, 1, (int32_t[]){ 8, me }, 2);
	config_is("t", "min.insync.replicas", "2");
	partition_is(1, 1, me, (int32_t[]){ me, 8 }, 2, false);
	partition_is(1, 2, me, (int32_t[]){ me }, 1, false);
	scrape();
	for (int i = 0; i < 3; i++) {
		ck_assert_double_eq(of("kafka_topic_partition_in_sync_replica", "t", i), 3 - i);
		ck_assert_double_eq(of("kafka_cluster_partition_underreplicated", "t", i), i > 0);
		ck_assert_double_eq(of("kafka_cluster_partition_atminisr", "t", i), i == 1);
		ck_assert_double_eq(of("kafka_cluster_partition_underminisr", "t", i), i == 2);
		ck_assert_double_eq(of("kafka_topic_partition_leader_is_preferred", "t", i), 1);
	}
	ck_assert_double_eq(sheet_value(text, "kafka_server_replicamanager_underreplicatedpartitions"), 2);
	ck_assert_double_eq(sheet_value(text, "kafka_server_replicamanager_underminisrpartitioncount"), 1);
	ck_assert_double_eq(sheet_value(text, "kafka_topic_partitions{topic=\"t\"}"), 3);
	ck_assert(of("kafka_log_log_size", "far", 0) == 0 && isnan(of("kafka_topic_partition_replicas", "far", 0)));
	ck_assert(isnan(sheet_value(text, "kafka_topic_partitions{topic=\"far\"}")));
	partition_is(2, 0, me, (int32_t[]){ me }, 1, true);
	scrape();
	ck_assert_double_eq(of("kafka_topic_partition_leader_is_preferred", "far", 0), 0);
	core_cut_off(b.core, true);
	scrape();
	ck_assert_ptr_null(strstr(text, "\nkafka_topic_partition"));
}
END_TEST

START_TEST(records_bytes_and_conversions_are_counted)
{
	struct rk_str batch = batch_of(5, 1000);

	topic_is("t", 1, 1), topic_is("z", 2, 1), topic_is("idle", 3, 1);
	config_is("z", "compression.type", "zstd");
	put(part("t", 0), batch), put(part("z", 0), batch_of(3, 1000)), settle();
	pass(2000);
	scrape();
	ck_assert_double_eq(of("kafka_log_log_size", "t", 0), batch.len);
	ck_assert_double_eq(of("kafka_topic_partition_current_offset", "t", 0), 5);
	ck_assert_double_eq(sheet_value(text, "kafka_server_brokertopicmetrics_bytesinpersec{topic=\"t\"}"), batch.len);
	ck_assert_double_eq(sheet_value(text, "kafka_server_brokertopicmetrics_producemessageconversions_total"), 3);
	ck_assert_double_eq_tol(sheet_value(text,
	    "kafka_server_brokertopicmetrics_fifteenminuterate{name=\"BytesInPerSec\",topic=\"t\"}"), batch.len / 2.0, 0.01);
	ck_assert_ptr_null(strstr(text, "_total{topic=\"idle\"}"));
}
END_TEST

START_TEST(after_a_start_sizes_come_some_with_each_scrape_and_logs_stay_cold)
{
	struct rk_str batch = batch_of(1, 1000);

	topic_is("t", 1, 250);
	for (int i = 0; i < 250; i++)
		put(part("t", i), batch);
	settle();
	broker_stop(), broker_start();
	scrape();
	ck_assert_double_eq(sheet_value(text, "rookery_log_sizes_unknown"), 50);
	ck_assert(isnan(sheet_value(text, "rookery_log_bytes")) && isnan(of("kafka_log_log_logendoffset", "t", 249)));
	scrape();
	ck_assert_double_eq(sheet_value(text, "rookery_log_sizes_unknown"), 0);
	ck_assert_double_eq(sheet_value(text, "rookery_log_bytes"), 250.0 * batch.len);
	ck_assert_double_eq(of("kafka_log_log_logendoffset", "t", 249), 1);
	ck_assert_ptr_null(part("t", 0)->log->hot);
	put(part("t", 0), batch), settle();
	scrape();
	ck_assert_double_eq(of("kafka_log_log_size", "t", 0), 2 * batch.len);
}
END_TEST

START_TEST(topics_may_come_and_go_between_the_turns_of_a_scrape)
{
	struct rk_sheet *s = rk_sheet_new(RK_NAMES_ALL);
	int turns = 0;

	topic_is("stays", 1, 200), topic_is("again", 2, 200);
	for (s->work = 10; core_metrics(b.core, s); s->work = 10)
		if (++turns < 100) {
			topic_gone(turns % 2 ? 2 : 3);
			topic_is("again", turns % 2 ? 3 : 2, 200 - turns);
			topic_is(rk_arena_print(&b.arena, "new%d", turns).at, (uint8_t)(10 + turns), 1);
		}
	text = sheet_text(s, &b.arena);
	ck_assert_int_ge(turns, 60);
	for (int i = 0; i < 200; i++) {
		ck_assert_double_eq(of("kafka_log_log_size", "stays", i), 0);
		ck_assert(!(of("kafka_log_log_size", "again", i) > 0)); /* and not twice */
	}
}
END_TEST

int
main(void)
{
	const TTest *all[] = { a_replica_tells_of_its_log_and_only_the_leader_of_the_partition,
		records_bytes_and_conversions_are_counted, after_a_start_sizes_come_some_with_each_scrape_and_logs_stay_cold,
		topics_may_come_and_go_between_the_turns_of_a_scrape };

	return broker_claims("core_metrics", all, rk_countof(all), broker_begin, broker_end);
}
