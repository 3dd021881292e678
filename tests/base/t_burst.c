/* t_burst.c - bursts of similar events are summarized in a bounded number of lines, and none is lost from the count. */
#include "base/logging/burst.h"
#include "tests/claim.h"

static const struct rk_burst_kind change = { "changed", "change", RK_LOGGER_STATE_CHANGE, RK_INFO, 3 },
    loss = { "lost", "failure", RK_LOGGER_STATE_CHANGE, RK_WARN, 3 };
static struct rk_bursts bursts;
static char last[RK_LOG_MESSAGE_MAX];
static uint64_t summaries, summarized;

static void
hear(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	snprintf(last, sizeof last, "%s", line);
	summaries++;
	summarized += strtoull(line, NULL, 10);
}

static void
before(void)
{
	memset(&bursts, 0, sizeof bursts);
	summaries = summarized = 0;
	rk_say_to(hear, NULL, RK_INFO);
}

START_TEST(the_first_events_are_logged_and_the_others_are_counted)
{
	for (int i = 0; i < 10; i++)
		ck_assert_int_eq(rk_bursts_add(&bursts, 1000, &change, "why", i == 9 ? "z" : "a"), i < 3 ? RK_INFO : RK_DEBUG);
	ck_assert_int_eq(rk_bursts_add(&bursts, 1000, &change, "another reason", "a"), RK_INFO);
	ck_assert(bursts.pending && bursts.due_ms == 3000);
	rk_bursts_flush(&bursts, 2999, false);
	ck_assert_uint_eq(summaries, 0);
	rk_bursts_flush(&bursts, 3000, false);
	ck_assert_str_eq(last, "7 more changes (why) in the last 2 s, most recently for z. Set the logger state.change to "
	    "DEBUG to log each one.");
	ck_assert(!bursts.pending);
}
END_TEST

START_TEST(a_lasting_burst_with_many_reasons_stays_bounded)
{
	uint64_t logged = 0, events = 0;
	char reason[20];

	for (int64_t now_ms = 0; now_ms < 62000; now_ms += 2, events++) {
		snprintf(reason, sizeof reason, "broker %d", (int)(events % 100));
		logged += rk_bursts_add(&bursts, now_ms, &change, reason, "t-0") == RK_INFO;
	}
	ck_assert_int_eq(rk_bursts_add(&bursts, 61999, &loss, "rare", "t-0"), RK_WARN);
	rk_bursts_flush(&bursts, 62000, true);
	ck_assert_uint_eq(logged + summarized, events);
	ck_assert_uint_le(logged + summaries, 25 * 5 * 4); /* slots, intervals, lines in each */
}
END_TEST

START_TEST(a_disabled_logger_has_no_summaries)
{
	rk_logger_set(RK_LOGGER_STATE_CHANGE, RK_WARN);
	for (int i = 0; i < 10; i++)
		rk_bursts_add(&bursts, 0, &change, "", "a");
	ck_assert(!bursts.pending);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { the_first_events_are_logged_and_the_others_are_counted,
		a_lasting_burst_with_many_reasons_stays_bounded, a_disabled_logger_has_no_summaries };

	return claims("burst", all, rk_countof(all), before, NULL);
}
