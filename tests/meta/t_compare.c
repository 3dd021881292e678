/* t_compare.c - which replica a comparison of logs elects, and when it waits. */
#include "src/meta/election/compare.h"
#include "src/meta/image.h"
#include "tests/claim.h"

enum { REPLICAS = 3, WAITS = -1, LAST_EPOCH = 7, UNCLEAN_EPOCH = 6, DROP_EPOCH = 6 };

/* Each epoch is { epoch, start, 0 }, the newest first. */
#define LOG(how, high_, end_, ...)                                                                      \
	.live = true, .log = &(const struct meta_log_report){ .trust = META_LOG_##how, .high = high_, .end = end_, \
		.epochs = sizeof((struct kp_epoch[]){ __VA_ARGS__ }) / sizeof(struct kp_epoch), \
		.epoch = { __VA_ARGS__ } }
#define EMPTY(how, at) \
	.live = true, .log = &(const struct meta_log_report){ .trust = META_LOG_##how, .high = at, .end = at }
/* A log of one epoch, with further fields. */
#define REPORT(how, epoch_, start_, high_, end_, ...)                                                            \
	.log = &(const struct meta_log_report){ .trust = META_LOG_##how, .start = start_, .high = high_, .end = end_, \
		.epochs = 1, .epoch = { { epoch_, start_, 0 } }, __VA_ARGS__ }
#define FROM(how, start, high, end) .live = true, REPORT(how, 0, start, high, end, .deleted = start)
#define COPY(end, former) .live = true, REPORT(LOST, 0, 0, end, end, .former_high = former)
#define DELETED(how, at) \
	.live = true, .log = &(const struct meta_log_report){ META_LOG_##how, 0, at, at, at, .deleted = at }
#define INCOMPLETE(epoch, start, end) REPORT(LOST, epoch, start, end, end, .deleted = start, .incomplete = true)
#define ELR .electable = true
#define LED .led = true
#define SILENT .live = true
#define DOWN .live = false

/* The metadata alone would elect replica 0. */
static const struct {
	const char *name;
	int32_t proven, forced;
	struct meta_contender replica[REPLICAS];
} cases[] = {
	{ "no report", WAITS, 0, { { ELR, SILENT }, { DOWN }, { DOWN } } },
	{ "a running member", 0, 0, { { ELR, LOG(TRUSTED, 5, 5, { 0, 0, 0 }) }, { ELR, SILENT }, { DOWN } } },
	{ "a trusted member and a longer log", 1, 1,
	    { { ELR, LOG(CRASHED, 5, 9, { 0, 0, 0 }) }, { ELR, EMPTY(TRUSTED, 7) }, { DOWN } } },
	{ "alone after a crash", WAITS, 0, { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { ELR, DOWN }, { DOWN } } },
	{ "two members, stale high watermarks", 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { ELR, LOG(CRASHED, 0, 9, { 0, 0, 0 }) }, { ELR, LED, DOWN } } },
	{ "the last leader may hold its lease", WAITS, 0,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { ELR, LED, SILENT } } },
	{ "a running last leader resumes", 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { ELR, LED, LOG(TRUSTED, 5, 5, { 0, 0, 0 }) }, { DOWN } } },
	{ "a snapshot with a tail that was truncated later", WAITS, 1,
	    { { ELR, LOG(CRASHED, 5, 9, { 0, 0, 0 }) }, { ELR, LOG(CRASHED, 5, 7, { 1, 5, 0 }, { 0, 0, 0 }) }, { DOWN } } },
	{ "a snapshot from before retention", 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { ELR, LOG(CRASHED, 50, 60, { 4, 50, 0 }) }, { DOWN } } },
	{ "another replica continues the only member's log", WAITS, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { LOG(CRASHED, 0, 9, { 2, 7, 0 }, { 0, 0, 0 }) }, { DOWN } } },
	{ "the same although retention.bytes has left it more", WAITS, 1,
	    { { ELR, SILENT, REPORT(CRASHED, 0, 3, 5, 5, .deleted = 0) }, { FROM(CRASHED, 0, 5, 9) }, { DOWN } } },
	{ "the same although it has missed a deletion", WAITS, 1,
	    { { ELR, FROM(CRASHED, 3, 5, 5) }, { FROM(CRASHED, 0, 5, 9) }, { DOWN } } },
	{ "which would bring the deleted records back", WAITS, 1,
	    { { ELR, FROM(CRASHED, 3, 5, 5) }, { FROM(CRASHED, 0, 5, 9) }, { FROM(TRUSTED, 3, 5, 5) } } },
	{ "a snapshot from before a deletion", 1, 1,
	    { { ELR, FROM(CRASHED, 0, 5, 5) }, { FROM(TRUSTED, 3, 5, 5) }, { FROM(TRUSTED, 3, 4, 4) } } },
	{ "a later start on one replica only", 1, 1,
	    { { ELR, FROM(CRASHED, 0, 5, 5) }, { ELR, FROM(CRASHED, 3, 5, 5) }, { FROM(TRUSTED, 0, 5, 5) } } },
	{ "a later start of an empty log, which may be from a dropped branch", 0, 0,
	    { { ELR, FROM(CRASHED, 0, 5, 5) }, { ELR, FROM(CRASHED, 0, 5, 5) }, { DELETED(TRUSTED, 5) } } },
	{ "a later start after a loss of files", 0, 0,
	    { { ELR, FROM(CRASHED, 0, 5, 5) }, { FROM(LOST, 3, 5, 5) }, { FROM(TRUSTED, 0, 5, 5) } } },
	{ "a new disk and a partial copy", WAITS, 1,
	    { { LED, EMPTY(LOST, 0) }, { COPY(3, 9) }, { FROM(TRUSTED, 0, 2, 2) } } },
	{ "a snapshot and a partial copy", WAITS, 0, { { ELR, FROM(CRASHED, 0, 5, 5) }, { COPY(3, 9) }, { DOWN } } },
	{ "the replica with the records returns", 2, 2,
	    { { ELR, FROM(CRASHED, 0, 5, 5) }, { COPY(3, 9) }, { FROM(CRASHED, 0, 5, 9) } } },
	{ "incomplete, and a peer has everything", 2, 2,
	    { { LED, INCOMPLETE(0, 0, 9) }, { FROM(TRUSTED, 0, 8, 8) }, { FROM(CRASHED, 0, 0, 9) } } },
	{ "the same with a replica down", WAITS, WAITS,
	    { { LED, INCOMPLETE(0, 0, 9) }, { FROM(TRUSTED, 0, 9, 9) }, { DOWN } } },
	{ "incomplete and rolled back", WAITS, WAITS,
	    { { LED, INCOMPLETE(0, 0, 5) }, { FROM(TRUSTED, 0, 9, 9) }, { DOWN } } },
	{ "incomplete, and the peers are on other branches", WAITS, WAITS,
	    { { LED, INCOMPLETE(1, 0, 9) }, { FROM(TRUSTED, 0, 9, 9) }, { LOG(TRUSTED, 5, 9, { 2, 8, 0 }, { 1, 0, 0 }) } } },
	{ "incomplete, and the peers have missed a deletion or are empty", WAITS, WAITS,
	    { { LED, INCOMPLETE(0, 3, 9) }, { FROM(TRUSTED, 0, 9, 9) }, { EMPTY(TRUSTED, 10) } } },
	{ "another replica proves the loss", WAITS, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) }, { LOG(CRASHED, 7, 7, { 0, 0, 0 }) }, { ELR, DOWN } } },
	{ "uncommitted records of a later epoch", WAITS, 0,
	    { { ELR, LOG(CRASHED, 5, 6, { 0, 0, 0 }) }, { LOG(TRUSTED, 5, 9, { 1, 5, 0 }, { 0, 0, 0 }) }, { DOWN } } },
	{ "the same after retention deleted the common epoch", 0, 0,
	    { { ELR, LOG(CRASHED, 6, 6, { 1, 5, 0 }) }, { LOG(TRUSTED, 5, 9, { 2, 5, 0 }, { 0, 0, 0 }) },
		{ EMPTY(TRUSTED, 0) } } },
	{ "the same after compaction removed the common epoch", WAITS, 0,
	    { { ELR, LOG(CRASHED, 6, 6, { 1, 0, 0 }) }, { LOG(TRUSTED, 5, 9, { 2, 5, 0 }, { 0, 0, 0 }) },
		{ EMPTY(TRUSTED, 0) } } },
	{ "committed records of a later epoch", 1, 1,
	    { { ELR, LOG(CRASHED, 5, 9, { 0, 0, 0 }) }, { LOG(TRUSTED, 6, 8, { 2, 7, 0 }, { 1, 5, 0 }, { 0, 0, 0 }) },
	        { EMPTY(TRUSTED, 0) } } },
	{ "a snapshot from before the reported epochs, and a lost high watermark", WAITS, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 0, 0, 0 }) },
		{ ELR, LOG(CRASHED, 0, 9, { 4, 8, 0 }, { 3, 7, 0 }, { 2, 6, 0 }, { 1, 5, 0 }) },
	        { DOWN } } },
	{ "a running last leader keeps its acks=1 records without the ELR", 1, 1,
	    { { ELR, LED, LOG(TRUSTED, 5, 5, { 0, 0, 0 }) }, { ELR, LED, LOG(TRUSTED, 5, 9, { 0, 0, 0 }) },
		{ ELR, LED, DOWN } } },
	{ "a new disk", 2, 2,
	    { { LED, EMPTY(LOST, 0) }, { LOG(TRUSTED, 5, 5, { 0, 0, 0 }) }, { LOG(CRASHED, 0, 9, { 0, 0, 0 }) } } },
	{ "a new disk, alone", WAITS, 0, { { LED, EMPTY(LOST, 0) }, { DOWN }, { DOWN } } },
	{ "a new disk, a replica down", WAITS, 1,
	    { { LED, EMPTY(LOST, 0) }, { LOG(TRUSTED, 5, 5, { 0, 0, 0 }) }, { DOWN } } },
	{ "a new disk without the ELR", WAITS, 0, { { ELR, LED, EMPTY(LOST, 0) }, { DOWN }, { DOWN } } },
	{ "never written", WAITS, 0, { { LED, EMPTY(LOST, 0) }, { EMPTY(TRUSTED, 0) }, { DOWN } } },
	{ "a longer log with the same epoch", 1, 1,
	    { { ELR, LOG(CRASHED, 5, 5, { 2, 0, 7 }) }, { LOG(CRASHED, 8, 8, { 2, 0, 7 }) }, { EMPTY(LOST, 0) } } },
	{ "the same, but another leader has used that epoch", WAITS, 0,
	    { { ELR, LOG(CRASHED, 5, 5, { 2, 0, 7 }) }, { LOG(CRASHED, 4, 8, { 2, 0, 9 }) }, { EMPTY(LOST, 0) } } },
	{ "the worked failure of doc/internals/controller.md", WAITS, 1,
	    { { ELR, LOG(CRASHED, 100, 100, { 3, 0, 0 }) }, { LOG(CRASHED, 100, 110, { 3, 0, 0 }) }, { ELR, LED, DOWN } } },
	{ "the same when the last leader returns", 2, 2,
	    { { ELR, LOG(CRASHED, 100, 100, { 3, 0, 0 }) }, { LOG(CRASHED, 100, 110, { 3, 0, 0 }) },
	        { ELR, LED, LOG(CRASHED, 0, 120, { 4, 100, 0 }, { 3, 0, 0 }) } } },
	{ "the same when it has nothing left", 1, 1,
	    { { ELR, LOG(CRASHED, 100, 100, { 3, 0, 0 }) }, { LOG(CRASHED, 100, 110, { 3, 0, 0 }) },
		{ LED, EMPTY(LOST, 0) } } },
	{ "a lost page cache", WAITS, 0, { { LED, LOG(LOST, 5, 5, { 0, 0, 0 }) }, { DOWN }, { DOWN } } },
};

/* A log that leaves epoch 0 at offset 5. */
#define FORK(epoch, high, end) LOG(CRASHED, high, end, { epoch, 5, 0 }, { 0, 0, 0 })
#define TRUNK LOG(CRASHED, 5, 5, { 0, 0, 0 })

static const struct {
	const char *name;
	int32_t leader;
	struct meta_contender replica[REPLICAS];
} forks[] = {
	{ "either branch may be committed", WAITS, { { ELR, FORK(2, 5, 9) }, { ELR, FORK(1, 5, 8) }, { DOWN } } },
	{ "the third replica shows which", 1, { { ELR, FORK(2, 5, 9) }, { ELR, FORK(1, 5, 8) }, { FORK(1, 6, 6) } } },
	{ "the last leader's branch", 1, { { ELR, FORK(2, 5, 9) }, { ELR, FORK(LAST_EPOCH, 5, 8) }, { DOWN } } },
	{ "the same outside the ELR", 1, { { ELR, FORK(2, 5, 9) }, { FORK(LAST_EPOCH, 5, 8) }, { TRUNK } } },
	{ "a committed branch of an earlier epoch", 1, { { ELR, FORK(2, 5, 9) }, { FORK(1, 6, 8) }, { TRUNK } } },
	{ "the same with an old high watermark", WAITS, { { ELR, FORK(2, 5, 9) }, { FORK(1, 5, 8) }, { TRUNK } } },
	{ "two members agree", 0, { { ELR, FORK(1, 5, 9) }, { ELR, FORK(1, 5, 8) }, { FORK(2, 5, 9) } } },
	{ "and outweigh a third", 0, { { ELR, FORK(1, 5, 9) }, { ELR, FORK(1, 5, 8) }, { ELR, FORK(2, 5, 9) } } },
	{ "an expired log may be a snapshot", 1, { { ELR, EMPTY(CRASHED, 5) }, { FORK(1, 5, 8) }, { TRUNK } } },
	{ "or hide a fork", WAITS, { { ELR, EMPTY(CRASHED, 6) }, { FORK(1, 5, 8) }, { TRUNK } } },
	{ "replicas that lag", 0, { { ELR, LOG(CRASHED, 5, 9, { 1, 5, 0 }) }, { TRUNK }, { EMPTY(LOST, 0) } } },
	{ "an offline replica needs a leader", 0, { { ELR, TRUNK }, { .offline = true }, { TRUNK } } },
	{ "but may have what a new disk lacks", WAITS, { { LED, EMPTY(LOST, 0) }, { .offline = true }, { TRUNK } } },
};

/* An unclean election in UNCLEAN_EPOCH has dropped the branch of replica 1, whose high watermark is the highest. */
static const struct {
	const char *name;
	int32_t leader;
	struct meta_contender replica[REPLICAS];
} dropped[] = {
	{ "the winner has records since", 0, { { ELR, FORK(UNCLEAN_EPOCH, 5, 6) }, { FORK(1, 9, 9) }, { TRUNK } } },
	{ "the same beside an empty log", 0,
	    { { ELR, FORK(UNCLEAN_EPOCH, 5, 6) }, { FORK(1, 9, 9) }, { EMPTY(TRUSTED, 9) } } },
	{ "both branches are older", WAITS, { { ELR, FORK(2, 5, 6) }, { FORK(1, 9, 9) }, { TRUNK } } },
	{ "the winner has no branch", 1, { { ELR, TRUNK }, { FORK(1, 9, 9) }, { TRUNK } } },
	{ "a snapshot of the dropped branch", 0, { { FORK(UNCLEAN_EPOCH, 6, 6) }, { ELR, FORK(1, 9, 9) }, { TRUNK } } },
	{ "the same with an old high watermark", 2, { { ELR, FORK(1, 9, 9) }, { TRUNK }, { FORK(UNCLEAN_EPOCH, 5, 6) } } },
	{ "the same if both branches are older", WAITS, { { ELR, FORK(2, 5, 20) }, { ELR, FORK(1, 9, 9) }, { TRUNK } } },
	{ "an empty log on the dropped branch", WAITS, { { ELR, FORK(2, 5, 6) }, { FORK(1, 9, 9) }, { EMPTY(CRASHED, 9) } } },
	{ "an empty log that was stopped cleanly", WAITS,
	    { { LED, EMPTY(LOST, 0) }, { FORK(UNCLEAN_EPOCH, 6, 6) }, { EMPTY(TRUSTED, 9) } } },
	{ "an empty member with the same end", 0,
	    { { ELR, FORK(UNCLEAN_EPOCH, 9, 9) }, { ELR, DELETED(CRASHED, 9) }, { DOWN } } },
	{ "the same if it is the first", 2, { { ELR, DELETED(CRASHED, 9) }, { DOWN }, { ELR, FORK(UNCLEAN_EPOCH, 5, 9) } } },
	{ "the same if the winner has no new record", 2, { { ELR, DELETED(CRASHED, 9) }, { DOWN }, { ELR, FORK(2, 5, 9) } } },
	{ "the same if it is the only member", WAITS,
	    { { ELR, DELETED(CRASHED, 9) }, { EMPTY(LOST, 0) }, { FORK(UNCLEAN_EPOCH, 9, 9) } } },
	{ "the same if there is no member", 2,
	    { { LED, EMPTY(LOST, 0) }, { DELETED(TRUSTED, 9) }, { FORK(UNCLEAN_EPOCH, 9, 9) } } },
	{ "two empty members outvote a snapshot", 0,
	    { { ELR, DELETED(CRASHED, 9) }, { ELR, FORK(UNCLEAN_EPOCH, 6, 6) }, { ELR, DELETED(CRASHED, 9) } } },
	{ "a member that omits its epochs", 1, { { ELR, FORK(UNCLEAN_EPOCH, 6, 6) }, { ELR, EMPTY(TRUSTED, 9) }, { DOWN } } },
	{ "the same beside a snapshot of the dropped branch", 1,
	    { { ELR, FORK(1, 9, 9) }, { ELR, EMPTY(TRUSTED, 6) }, { DOWN } } },
	{ "the winner may be a snapshot too", WAITS, { { ELR, FORK(2, 9, 9) }, { FORK(1, 5, 7) }, { TRUNK } } },
	{ "an incomplete member that knows neither branch", 2,
	    { { ELR, REPORT(LOST, 0, 0, 5, 5, .incomplete = true) }, { FORK(1, 9, 9) }, { FORK(UNCLEAN_EPOCH, 5, 6) } } },
	{ "in place of an incomplete member", WAITS,
	    { { ELR, REPORT(LOST, 2, 5, 5, 6, .incomplete = true) }, { FORK(3, 9, 9) }, { FORK(2, 5, 6) } } },
};

/* Replica 2 has records from after that election. The reports are no proof. */
static const struct meta_contender guesses[][REPLICAS] = {
	{ { ELR, EMPTY(CRASHED, 9) }, { DOWN }, { ELR, FORK(UNCLEAN_EPOCH, 6, 6) } },
	{ { LED, EMPTY(LOST, 0) }, { EMPTY(TRUSTED, 9) }, { FORK(UNCLEAN_EPOCH, 6, 6) } },
	{ { ELR, DELETED(CRASHED, 9) }, { DOWN }, { FORK(UNCLEAN_EPOCH, 9, 9) } },
	{ { ELR, FORK(1, 9, 9) }, { DOWN }, { FORK(UNCLEAN_EPOCH, 5, 6) } },
};

/* A mirror's truncation or a restore in DROP_EPOCH has cut the log back to TRUNK. LONG has missed that. */
#define LONG FORK(1, 9, 9)

static const struct {
	const char *name;
	int32_t proven, forced;
	struct meta_contender replica[REPLICAS];
} truncated[] = {
	{ "the only member has crashed", WAITS, 0, { { ELR, TRUNK }, { LONG }, { TRUNK } } },
	{ "the same if it is empty", WAITS, 0, { { ELR, EMPTY(CRASHED, 0) }, { LONG }, { LONG } } },
	{ "the same if it has restarted at that end", WAITS, 0, { { ELR, EMPTY(CRASHED, 9) }, { LONG }, { LONG } } },
	{ "the last leader has lost its page cache", WAITS, 1,
	    { { LED, LOG(LOST, 5, 5, { 0, 0, 0 }) }, { LONG }, { TRUNK } } },
	{ "or its disk", WAITS, 1, { { LED, EMPTY(LOST, 0) }, { LONG }, { TRUNK } } },
	{ "or a segment", WAITS, WAITS, { { LED, INCOMPLETE(0, 0, 5) }, { LONG }, { TRUNK } } },
	{ "the same if nobody has missed it", 1, 1, { { LED, INCOMPLETE(0, 0, 5) }, { TRUNK }, { TRUNK } } },
	{ "either member may be a snapshot", WAITS, 1, { { ELR, TRUNK }, { ELR, LONG }, { DOWN } } },
	{ "but not two of three", 1, 1, { { ELR, TRUNK }, { ELR, LONG }, { ELR, LONG } } },
	{ "two empty members agree", 0, 0, { { ELR, DELETED(CRASHED, 9) }, { ELR, LONG }, { ELR, DELETED(CRASHED, 9) } } },
	{ "two members agree", 0, 0, { { ELR, TRUNK }, { ELR, TRUNK }, { LONG } } },
	{ "the member has copied more since", 0, 0, { { ELR, LONG }, { TRUNK }, { LED, EMPTY(LOST, 0) } } },
	{ "another replica has a later record", 1, 1, { { ELR, TRUNK }, { FORK(DROP_EPOCH, 6, 6) }, { TRUNK } } },
};

static struct meta_verdict
verdict_for(struct kp_partition_record partition, const struct meta_contender *replica, enum meta_await await)
{
	struct meta_contender all[REPLICAS];
	struct meta_log_report log[REPLICAS];

	partition.leader_epoch = LAST_EPOCH + 1;
	for (int32_t i = 0; i < REPLICAS; i++) {
		all[i] = replica[i];
		all[i].id = i;
		if (all[i].log == NULL)
			continue;
		log[i] = *all[i].log;
		meta_date_log(&log[i], &partition, all[i].electable);
		all[i].log = &log[i];
	}
	if (!all[0].live)
		return meta_replace_incomplete(all, REPLICAS, &all[0]);
	return meta_compare_logs(all, REPLICAS, &all[0], await);
}

static struct meta_verdict
verdict(const struct meta_contender *replica, enum meta_await await, int32_t unclean_epoch)
{
	return verdict_for((struct kp_partition_record){ .unclean_epoch = unclean_epoch }, replica, await);
}

START_TEST(the_best_log_is_elected)
{
	struct meta_verdict proven = verdict(cases[_i].replica, META_AWAIT_ALL, 0);

	ck_assert_msg(proven.leader == cases[_i].proven && !proven.unproven, "%s: %d", cases[_i].name, proven.leader);
	ck_assert_msg(verdict(cases[_i].replica, META_AWAIT_NONE, 0).leader == cases[_i].forced, "%s, forced", cases[_i].name);
}
END_TEST

START_TEST(only_an_operator_allows_a_guess)
{
	struct meta_verdict forced = verdict(forks[_i].replica, META_AWAIT_NONE, 0);

	ck_assert_msg(verdict(forks[_i].replica, META_AWAIT_ALL, 0).leader == forks[_i].leader, "%s", forks[_i].name);
	ck_assert_int_ne(forced.leader, WAITS);
	ck_assert_int_eq(forced.unproven, forks[_i].leader == WAITS);
}
END_TEST

START_TEST(a_dropped_branch_replaces_no_other)
{
	int32_t leader = verdict(dropped[_i].replica, META_AWAIT_ALL, UNCLEAN_EPOCH).leader;

	ck_assert_msg(leader == dropped[_i].leader, "%s: %d", dropped[_i].name, leader);
}
END_TEST

START_TEST(a_guess_prefers_the_newer_branch)
{
	ck_assert_int_eq(verdict(guesses[_i], META_AWAIT_ALL, UNCLEAN_EPOCH).leader, WAITS);
	ck_assert_int_eq(verdict(guesses[_i], META_AWAIT_LIVE, UNCLEAN_EPOCH).leader, 2);
	ck_assert_int_eq(verdict(guesses[_i], META_AWAIT_NONE, UNCLEAN_EPOCH).leader, 2);
}
END_TEST

START_TEST(no_election_undoes_a_truncation_or_a_restore)
{
	const struct kp_partition_record drops[] = { { .truncation_epoch = DROP_EPOCH }, { .restore_epoch = DROP_EPOCH } };

	for (size_t k = 0; k < rk_countof(drops); k++) {
		int32_t proven = verdict_for(drops[k], truncated[_i].replica, META_AWAIT_ALL).leader;
		int32_t forced = verdict_for(drops[k], truncated[_i].replica, META_AWAIT_NONE).leader;
		ck_assert_msg(proven == truncated[_i].proven, "%s: %d", truncated[_i].name, proven);
		ck_assert_msg(forced == truncated[_i].forced, "%s, forced: %d", truncated[_i].name, forced);
	}
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("compare");
	TCase *t = tcase_create("compare");

	tcase_add_loop_test(t, the_best_log_is_elected, 0, (int)rk_countof(cases));
	tcase_add_loop_test(t, only_an_operator_allows_a_guess, 0, (int)rk_countof(forks));
	tcase_add_loop_test(t, a_dropped_branch_replaces_no_other, 0, (int)rk_countof(dropped));
	tcase_add_loop_test(t, a_guess_prefers_the_newer_branch, 0, (int)rk_countof(guesses));
	tcase_add_loop_test(t, no_election_undoes_a_truncation_or_a_restore, 0, (int)rk_countof(truncated));
	suite_add_tcase(s, t);
	SRunner *runner = srunner_create(s);
	srunner_run_all(runner, CK_NORMAL);
	int failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	return failed != 0;
}
