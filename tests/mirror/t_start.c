/* t_start.c - where a copy begins and continues: start.position, a source that deletes records, and a slow source. */
#include "tests/mirror/source.h"

/* Batches of two records, a second apart. */
static void
add(int32_t batches)
{
	while (batches-- > 0)
		source_add(batch_with(2, 1000 * (int64_t)(source.batches + 1), KP_ZSTD, "key"));
}

static void
assert_has(int64_t start, int64_t end)
{
	ck_assert_msg(status().state == MIRROR_MIRRORING, "state %d: %s", status().state, status().message);
	ck_assert_int_eq(status().log_start, start);
	ck_assert_int_eq(status().high_watermark, end);
}

START_TEST(a_purged_source_is_followed_and_nothing_piles_up)
{
	add(2);
	mirror_start();
	add(3);
	source.start = 8;
	run_ms(3000);
	assert_has(8, 10);
	ck_assert_uint_eq(status().skipped, 4);
	ck_assert_uint_eq(b.core->set_aside_bytes, 0);
	mirror_restart(false);
	run_ms(500);
	assert_has(8, 10);
}
END_TEST

START_TEST(without_topic_ids_the_records_are_set_aside)
{
	source.topic_id = (struct rk_uuid){ { 0 } };
	add(2);
	mirror_start();
	add(3);
	source.start = 8;
	run_ms(3000);
	assert_has(8, 10);
	ck_assert(is_there("t-0/00000000000000000000.log.cut"));
}
END_TEST

START_TEST(a_gap_from_before_the_leader_started_sets_the_records_aside)
{
	add(2);
	mirror_start();
	source.down = true;
	add(3);
	source.start = 8;
	mirror_restart(true);
	source.down = false;
	run_ms(3000);
	assert_has(8, 10);
	ck_assert(is_there("t-0/00000000000000000000.log.cut"));
}
END_TEST

static const struct {
	const char *position;
	int64_t start;
} positions[] = { { "latest", 10 }, { "2500", 4 }, { "1970-01-01T00:00:04Z", 6 }, { "0", 2 }, { "99000", 10 } };

START_TEST(a_new_topic_begins_at_the_start_position)
{
	for (size_t i = 0; i < rk_countof(positions); i++) {
		source_end();
		source_begin();
		add(5);
		source.start = 2;
		setting_is("start.position", positions[i].position);
		mirror_start();
		assert_has(positions[i].start, 10);
		source.down = true;
		add(2);
		mirror_restart(true);
		source.down = false;
		run_ms(3000);
		assert_has(positions[i].start, 14);
	}
}
END_TEST

START_TEST(an_aligned_topic_skips_nothing_even_if_it_is_empty)
{
	setting_is("start.position", "latest");
	mirror_start();
	mirror_is((struct meta_mirror_topic){ .aligned = true }, -1);
	mirror_restart(true);
	add(3);
	run_ms(500);
	assert_has(0, 6);
}
END_TEST

START_TEST(a_compacted_topic_is_copied_in_full)
{
	config_is("t", "cleanup.policy", "compact");
	setting_is("start.position", "latest");
	add(3);
	mirror_start();
	assert_has(0, 6);
}
END_TEST

START_TEST(a_source_that_needs_longer_than_the_fetch_waits_is_copied)
{
	add(3);
	source.read_ms = 5000;
	mirror_start();
	run_ms(30000);
	assert_has(0, 6);
}
END_TEST

START_TEST(a_source_that_reads_only_small_fetches_in_time_is_copied)
{
	add(3);
	source.readable_bytes = 100000;
	mirror_start();
	run_ms(30000);
	assert_has(0, 6);
}
END_TEST

START_TEST(a_source_that_never_returns_records_is_reported)
{
	add(3);
	source.readable_bytes = 1;
	mirror_start();
	run_ms(60000);
	ck_assert_int_eq(status().state, MIRROR_RETRYING);
	ck_assert_ptr_nonnull(strstr(status().message, "returns no records at offset 0"));
	source.readable_bytes = 0;
	run_ms(3000);
	assert_has(0, 6);
}
END_TEST

int
main(void)
{
	const TTest *all[] = { a_purged_source_is_followed_and_nothing_piles_up, without_topic_ids_the_records_are_set_aside,
		a_gap_from_before_the_leader_started_sets_the_records_aside,
		a_new_topic_begins_at_the_start_position, an_aligned_topic_skips_nothing_even_if_it_is_empty,
		a_compacted_topic_is_copied_in_full, a_source_that_needs_longer_than_the_fetch_waits_is_copied,
		a_source_that_reads_only_small_fetches_in_time_is_copied, a_source_that_never_returns_records_is_reported };

	return broker_claims("mirror start", all, rk_countof(all), source_begin, source_end);
}
