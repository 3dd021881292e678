/* t_truncation.c - a mirror's recorded truncation that needs records from a missing store. */
#include "src/core/replication/mirror.h"
#include "src/core/replication/truncation.h"
#include "storage/tiered/tiered.h"
#include "tests/core/core_help.h"

enum { RECORDS = 5, END = 4 * RECORDS, PATIENCE_MS = 60000 };

/* The first two of four batches are remote. */
static void
begin(void)
{
	broker_begin();
	topic_is("t", 1, 1);
	struct core_partition *p = part("t", 0);
	for (int i = 0; i < 4; i++) {
		if (i == 2)
			st_log_roll_active(p->log);
		ck_assert_int_eq(put(p, batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
		settle();
	}
	p->topic->rules.tiered = true;
	for (int tries = 0; !st_log_delete_first(p->log); tries++) {
		ck_assert_int_lt(tries, 10);
		settle();
	}
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_MIRRORING });
}

static void
record_truncation(const struct core_partition *p, int64_t offset)
{
	struct kp_partition_record r;
	struct meta_view view;

	meta_view_begin(b.core->image, &view);
	ck_assert(meta_partition(&view, p->topic->id, 0, &b.arena, &r));
	meta_view_end(&view);
	r.partition_epoch++;
	r.truncation_epoch = ++r.leader_epoch;
	r.truncation = KP_TRUNCATION_TAIL;
	r.truncation_offset = offset;
	committed(KP_PARTITION_RECORD, &r);
}

START_TEST(it_is_given_up_only_a_minute_after_a_stop)
{
	struct core_partition *p = part("t", 0);

	record_truncation(p, RECORDS);
	pass(2 * PATIENCE_MS);
	ck_assert(core_truncation_hides(p));
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	pass(PATIENCE_MS - 1000);
	ck_assert(core_truncation_hides(p));
	pass(2000);
	ck_assert(!core_truncation_hides(p));
	ck_assert_int_eq(core_start(p), 0);
	ck_assert_int_eq(core_end(p), END);

	/* The truncation stays in the metadata, but must not touch the records that follow. */
	ck_assert_int_eq(put(p, batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
	settle();
	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	partition_is(1, 0, 1, (int32_t[]){ 1 }, 1, true);
	pass(1000);
	ck_assert(!core_truncation_hides(p));
	ck_assert_int_eq(core_end(p), END + RECORDS);
}
END_TEST

START_TEST(a_possible_one_is_applied_long_after_a_stop)
{
	struct core_partition *p = part("t", 0);

	core_mirror_set(p->topic, &(struct meta_mirror_topic){ .state = META_MIRROR_STOPPED });
	pass(2 * PATIENCE_MS);
	record_truncation(p, END - RECORDS);
	pass(1000);
	ck_assert(!core_truncation_hides(p));
	ck_assert_int_eq(core_end(p), END - RECORDS);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { it_is_given_up_only_a_minute_after_a_stop, a_possible_one_is_applied_long_after_a_stop };

	return broker_claims("core_truncation", all, rk_countof(all), begin, broker_end);
}
