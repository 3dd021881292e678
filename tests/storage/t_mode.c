/* t_mode.c - properties of the rule that chooses between the journal and a sync, for every input. */
#include "storage/commit/mode.h"
#include "tests/claim.h"

enum { STATES = 1 << 5 };
_Static_assert(1 << sizeof(struct st_write_state) == STATES, "state() must set every input");

static struct st_write_state
state(int bits)
{
	return (struct st_write_state){ .copyable = bits & 1, .large = bits & 2, .tagged = bits & 4, .in_round = bits & 8,
		.committing = (bits & 8) && (bits & 16) };
}

#define ASSERT_IMPLIES(premise, conclusion)                                   \
	for (int bits = 0; bits < STATES; bits++) {                           \
		struct st_write_state s = state(bits);                        \
		enum st_write_mode mode = st_write_mode(s);                   \
		ck_assert_msg(!(premise) || (conclusion), "state %d", bits);  \
	}

START_TEST(a_copy_needs_a_durable_tag_and_durable_earlier_records)
{
	ASSERT_IMPLIES(mode == ST_WRITE_JOURNAL, s.copyable && s.tagged && !s.committing);
}
END_TEST

START_TEST(a_log_has_one_round_at_a_time_and_waits_for_nothing_else)
{
	ASSERT_IMPLIES(mode == ST_WRITE_SYNC || mode == ST_WRITE_TAG, !s.in_round);
	ASSERT_IMPLIES(mode == ST_WRITE_WAIT, s.in_round);
}
END_TEST

START_TEST(a_tag_is_made_once_and_only_for_a_copy)
{
	ASSERT_IMPLIES(mode == ST_WRITE_TAG, s.copyable && !s.tagged);
}
END_TEST

START_TEST(the_size_decides_between_a_copy_and_a_sync)
{
	ASSERT_IMPLIES(s.copyable && !s.in_round, (mode == ST_WRITE_SYNC) == s.large);
}
END_TEST

START_TEST(a_checkpoint_delays_nothing_that_can_be_copied)
{
	ASSERT_IMPLIES(s.in_round && !s.committing && s.copyable && s.tagged, mode == ST_WRITE_JOURNAL);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_copy_needs_a_durable_tag_and_durable_earlier_records,
		a_log_has_one_round_at_a_time_and_waits_for_nothing_else, a_tag_is_made_once_and_only_for_a_copy,
		the_size_decides_between_a_copy_and_a_sync, a_checkpoint_delays_nothing_that_can_be_copied };

	return claims("mode", all, rk_countof(all), NULL, NULL);
}
