/* t_compare.c - which replica a comparison of logs elects, and when it waits. */
#include "src/meta/election/compare.h"
#include "tests/claim.h"

enum { REPLICAS = 3, WAITS = -1 };

/* Each epoch is { epoch, start }, the newest first. */
#define LOG(how, high_, end_, ...)                                                                      \
	.live = true, .log = &(const struct meta_log_report){ .trust = META_LOG_##how, .high = high_, .end = end_, \
		.epochs = sizeof((struct meta_log_epoch[]){ __VA_ARGS__ }) / sizeof(struct meta_log_epoch), \
		.epoch = { __VA_ARGS__ } }
#define EMPTY(how, at) \
	.live = true, .log = &(const struct meta_log_report){ .trust = META_LOG_##how, .high = at, .end = at }
#define ELR .electable = true
#define LED .led = true
#define SILENT .live = true
#define DOWN .live = false

/* The metadata alone would elect replica 0. */
static const struct {
	const char *name;
	int32_t at_once, overdue, forced;
	struct meta_contender replica[REPLICAS];
} cases[] = {
	{ "no report", WAITS, WAITS, 0, { { ELR, SILENT }, { DOWN }, { DOWN } } },
	{ "a running member", 0, 0, 0, { { ELR, LOG(TRUSTED, 5, 5, { 0, 0 }) }, { ELR, SILENT }, { DOWN } } },
	{ "a trusted member and a longer log", 1, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 9, { 0, 0 }) }, { ELR, EMPTY(TRUSTED, 7) }, { DOWN } } },
	{ "alone after a crash", WAITS, 0, 0, { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { ELR, DOWN }, { DOWN } } },
	{ "two members, stale high watermarks", 1, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { ELR, LOG(CRASHED, 0, 9, { 0, 0 }) }, { ELR, LED, DOWN } } },
	{ "the last leader may hold its lease", WAITS, 0, 0,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { ELR, LED, SILENT } } },
	{ "a running last leader resumes", 1, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { ELR, LED, LOG(TRUSTED, 5, 5, { 0, 0 }) }, { DOWN } } },
	{ "a snapshot with a tail that was truncated later", 1, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 9, { 0, 0 }) }, { ELR, LOG(CRASHED, 5, 7, { 1, 5 }, { 0, 0 }) }, { DOWN } } },
	{ "a snapshot from before retention", 1, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { ELR, LOG(CRASHED, 50, 60, { 4, 50 }) }, { DOWN } } },
	{ "another replica continues the only member's log", WAITS, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { LOG(CRASHED, 0, 9, { 2, 7 }, { 0, 0 }) }, { DOWN } } },
	{ "the same although it has missed a deletion", WAITS, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 3 }) }, { LOG(CRASHED, 5, 9, { 0, 0 }) }, { DOWN } } },
	{ "another replica proves the loss", WAITS, WAITS, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { LOG(CRASHED, 7, 7, { 0, 0 }) }, { ELR, DOWN } } },
	{ "uncommitted records of a later epoch", WAITS, 0, 0,
	    { { ELR, LOG(CRASHED, 5, 6, { 0, 0 }) }, { LOG(TRUSTED, 5, 9, { 1, 5 }, { 0, 0 }) }, { DOWN } } },
	{ "the same after retention deleted the common epoch", 0, 0, 0,
	    { { ELR, LOG(CRASHED, 6, 6, { 1, 5 }) }, { LOG(TRUSTED, 5, 9, { 2, 5 }, { 0, 0 }) }, { EMPTY(TRUSTED, 0) } } },
	{ "the same after compaction removed the common epoch", 0, 0, 0,
	    { { ELR, LOG(CRASHED, 6, 6, { 1, 0 }) }, { LOG(TRUSTED, 5, 9, { 2, 5 }, { 0, 0 }) }, { EMPTY(TRUSTED, 0) } } },
	{ "committed records of a later epoch", 1, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 9, { 0, 0 }) }, { LOG(TRUSTED, 6, 8, { 2, 7 }, { 1, 5 }, { 0, 0 }) },
	        { EMPTY(TRUSTED, 0) } } },
	{ "a snapshot from before the reported epochs, and a lost high watermark", 1, 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0 }) }, { ELR, LOG(CRASHED, 0, 9, { 4, 8 }, { 3, 7 }, { 2, 6 }, { 1, 5 }) },
	        { DOWN } } },
	{ "a running last leader keeps its acks=1 records without the ELR", 1, 1, 1,
	    { { ELR, LED, LOG(TRUSTED, 5, 5, { 0, 0 }) }, { ELR, LED, LOG(TRUSTED, 5, 9, { 0, 0 }) }, { ELR, LED, DOWN } } },
	{ "branches that an unclean election dropped", 0, 0, 0,
	    { { ELR, LOG(CRASHED, 5, 6, { 2, 5 }, { 0, 0 }) }, { LOG(TRUSTED, 9, 9, { 0, 0 }) }, { EMPTY(TRUSTED, 9) } } },
	{ "a new disk", 2, 2, 2,
	    { { LED, EMPTY(LOST, 0) }, { LOG(TRUSTED, 5, 5, { 0, 0 }) }, { LOG(CRASHED, 0, 9, { 0, 0 }) } } },
	{ "a new disk, alone", WAITS, WAITS, 0, { { LED, EMPTY(LOST, 0) }, { DOWN }, { DOWN } } },
	{ "a new disk, a replica down", WAITS, WAITS, 1,
	    { { LED, EMPTY(LOST, 0) }, { LOG(TRUSTED, 5, 5, { 0, 0 }) }, { DOWN } } },
	{ "a new disk without the ELR", WAITS, WAITS, 0, { { ELR, LED, EMPTY(LOST, 0) }, { DOWN }, { DOWN } } },
	{ "never written", WAITS, 0, 0, { { LED, EMPTY(LOST, 0) }, { EMPTY(TRUSTED, 0) }, { DOWN } } },
	{ "a lost page cache", WAITS, 0, 0, { { LED, LOG(LOST, 5, 5, { 0, 0 }) }, { DOWN }, { DOWN } } },
};

static int32_t
elected(const struct meta_contender *replica, bool overdue, enum meta_await await)
{
	struct meta_contender all[REPLICAS];
	struct meta_log_report log[REPLICAS];

	for (int32_t i = 0; i < REPLICAS; i++) {
		all[i] = replica[i];
		all[i].id = i;
		if (all[i].log == NULL)
			continue;
		log[i] = *all[i].log;
		log[i].overdue = overdue;
		all[i].log = &log[i];
	}
	return meta_compare_logs(all, REPLICAS, &all[0], await).leader;
}

START_TEST(the_best_log_is_elected)
{
	ck_assert_msg(elected(cases[_i].replica, false, META_AWAIT_ALL) == cases[_i].at_once, "%s", cases[_i].name);
	ck_assert_msg(elected(cases[_i].replica, true, META_AWAIT_ALL) == cases[_i].overdue, "%s", cases[_i].name);
	ck_assert_msg(elected(cases[_i].replica, false, META_AWAIT_NONE) == cases[_i].forced, "%s", cases[_i].name);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("compare");
	TCase *t = tcase_create("compare");

	tcase_add_loop_test(t, the_best_log_is_elected, 0, (int)rk_countof(cases));
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
