/* t_history.c - comparing histories by their entries gives the same result as comparing the logs record by record. */
#include "protocol/history.h"
#include "tests/claim.h"

enum { SEEDS = 20000, REPLICAS = 4, RECORDS_MAX = 64, ELECTIONS_MAX = 12, REPORTED = 4 };

struct log {
	int32_t start, end;
	int32_t epoch[RECORDS_MAX], id[RECORDS_MAX]; /* also of deleted records; no two records have the same ID */
	struct kp_epoch entry[RECORDS_MAX];
};

static unsigned seed;
static uint64_t state;

static int32_t
below(int32_t limit)
{
	state = state * 6364136223846793005U + 1442695040888963407U;
	return (int32_t)((state >> 33) % (uint64_t)limit);
}

/* Any replica may win an election, and the others copy a part of its log or none. */
static void
play(struct log logs[REPLICAS])
{
	int32_t epoch = -1, id = 0;

	memset(logs, 0, REPLICAS * sizeof *logs);
	for (int32_t elections = below(ELECTIONS_MAX + 1); elections > 0; elections--) {
		struct log *leader = &logs[below(REPLICAS)];
		epoch += 1 + below(2);
		for (int32_t n = below(5); n > 0; n--, leader->end++) {
			leader->epoch[leader->end] = epoch;
			leader->id[leader->end] = id++;
		}
		for (struct log *follower = logs; follower < logs + REPLICAS; follower++)
			if (follower != leader && below(2) == 0) {
				*follower = *leader;
				follower->end -= below((int32_t)rk_min(leader->end, 4) + 1);
			}
	}
	for (struct log *l = logs; l < logs + REPLICAS; l++)
		l->start = below(2) == 0 ? 0 : below(l->end + 1);
}

static struct kp_history
history_of(struct log *l, enum kp_history_kind kind, uint32_t entries_max)
{
	uint32_t count = 0;

	for (int32_t i = l->start; i < l->end; i++)
		if (i == l->start || l->epoch[i] != l->epoch[i - 1])
			l->entry[count++] = (struct kp_epoch){ l->epoch[i], i, 0 };
	uint32_t skipped = count > entries_max ? count - entries_max : 0;
	return (struct kp_history){ .kind = kind, .count = count - skipped, .entry = l->entry + skipped,
		.start = skipped > 0 ? l->entry[skipped].start : l->start, .end = l->end, .own_epoch = INT32_MAX };
}

static int32_t
equal_up_to(const struct log *a, const struct log *b)
{
	int32_t end = 0;

	while (end < a->end && end < b->end && a->id[end] == b->id[end])
		end++;
	return end;
}

static void
for_all_pairs(void (*check)(struct log *, struct log *, int32_t equal))
{
	struct log logs[REPLICAS];
	int32_t forks = 0;

	for (seed = 1; seed <= SEEDS; seed++) {
		state = seed;
		play(logs);
		for (int i = 0; i < REPLICAS * REPLICAS; i++) {
			struct log a = logs[i / REPLICAS], b = logs[i % REPLICAS];
			int32_t equal = equal_up_to(&a, &b);
			forks += equal > 0 && equal < a.end && equal < b.end;
			check(&a, &b, equal);
		}
	}
	ck_assert_int_gt(forks, SEEDS);
}

/* Check's own assertions write to a pipe even if they hold. */
#define HOLDS(x) do { if (!(x)) ck_abort_msg("seed %u: %s", seed, #x); } while (0)

static void
check_logs(struct log *a, struct log *b, int32_t equal)
{
	struct kp_history other = history_of(b, KP_HISTORY_LOG, RECORDS_MAX);
	struct kp_tip fork = kp_history_fork(history_of(a, KP_HISTORY_LOG, RECORDS_MAX), other);
	bool share_a_record = equal > a->start && equal > b->start;

	HOLDS(fork.end == (share_a_record ? equal : a->start));
	HOLDS(fork.epoch == (share_a_record ? a->epoch[equal - 1] : -1));
	for (int32_t end = 1; end <= a->end; end++)
		HOLDS(kp_history_contains(other, (struct kp_tip){ a->epoch[end - 1], end, 0 }) == (end > b->start && end <= equal));
	other.end = below(b->end + 1); /* before some of its entries */
	int64_t shared = rk_min(equal, other.end);
	HOLDS(kp_history_fork(history_of(a, KP_HISTORY_LOG, RECORDS_MAX), other).end
	    == (shared > rk_max(a->start, b->start) ? shared : a->start));
}

START_TEST(logs_fork_after_their_last_common_record)
{
	for_all_pairs(check_logs);
}
END_TEST

static void
check_reports(struct log *a, struct log *b, int32_t equal)
{
	struct kp_history own = history_of(a, KP_HISTORY_REPORT, REPORTED), other = history_of(b, KP_HISTORY_REPORT, REPORTED);
	bool reported = equal > own.start && other.count > 0 && a->epoch[equal - 1] >= other.entry[0].epoch;

	HOLDS(kp_history_fork(own, other).end == (reported ? equal : own.start));
}

START_TEST(a_report_shows_the_fork_if_it_has_that_epoch_and_otherwise_nothing)
{
	for_all_pairs(check_reports);
}
END_TEST

static void
check_branch(struct log *a, struct log *b, int32_t equal)
{
	struct kp_history own = history_of(a, KP_HISTORY_LOG, RECORDS_MAX);
	struct kp_history branch = history_of(b, KP_HISTORY_BRANCH, REPORTED);
	int64_t end = kp_history_fork(own, branch).end;

	HOLDS(end >= rk_max(equal, a->start));                       /* it drops no inherited record */
	HOLDS(end <= rk_max(rk_max(equal, a->start), branch.start)); /* and keeps no other one in the range that it lists */
	branch.own_epoch = a->end > 0 ? a->epoch[a->end - 1] : 0;
	HOLDS(kp_history_fork(own, branch).end == a->end);
	HOLDS(kp_history_fork(own, (struct kp_history){ 0 }).end == a->end);
}

START_TEST(a_branch_has_what_it_inherits_and_its_own_epochs)
{
	for_all_pairs(check_branch);
}
END_TEST

static void
check_truncation(struct log *a, struct log *b, int32_t equal)
{
	const struct kp_history cut = { .own_epoch = INT32_MAX, .dropped_epoch = below(ELECTIONS_MAX), .end = b->end };
	int32_t kept = a->start;

	(void)equal;
	while (kept < a->end && kept < cut.end && (cut.dropped_epoch == 0 || a->epoch[kept] < cut.dropped_epoch))
		kept++;
	HOLDS(kp_history_fork(history_of(a, KP_HISTORY_LOG, RECORDS_MAX), cut).end == kept);
}

START_TEST(a_truncation_drops_by_offset_and_by_epoch)
{
	for_all_pairs(check_truncation);
}
END_TEST

/* A follower or a mirror has only its own history, and asks for the end of its last epoch until that suffices. */
static void
check_exchange(struct log *a, struct log *b, int32_t equal)
{
	a->start = b->start = 0;
	const struct kp_history leader = history_of(b, KP_HISTORY_LOG, RECORDS_MAX);
	for (int32_t asked_end = -1; a->end > 0 && a->end != asked_end;) {
		struct kp_tip theirs = kp_history_epoch_end(leader, a->epoch[(asked_end = a->end) - 1]);
		struct kp_tip own = kp_history_epoch_end(history_of(a, KP_HISTORY_LOG, RECORDS_MAX), theirs.epoch);
		a->end = (int32_t)rk_min(own.end, theirs.end);
	}
	HOLDS(a->end == equal);
}

START_TEST(asking_for_the_ends_of_epochs_finds_the_same_fork)
{
	for_all_pairs(check_exchange);
}
END_TEST

START_TEST(an_epoch_that_was_used_twice_is_not_shared)
{
	const struct kp_history early = { KP_HISTORY_LOG, 2, (struct kp_epoch[]){ { 0, 0, 0 }, { 1, 20, 0 } }, .end = 30 };
	const struct kp_history late = { KP_HISTORY_LOG, 2, (struct kp_epoch[]){ { 0, 0, 0 }, { 1, 100, 0 } }, .end = 110 };

	ck_assert_int_eq(kp_history_fork(early, late).end, 20);
	ck_assert_int_eq(kp_history_fork(late, early).end, 20);
}
END_TEST

START_TEST(the_gaps_are_those_that_earlier_releases_have_stored)
{
	ck_assert_int_eq(kp_history_promote(kp_history_boundary(7), NULL), 1001007);
	ck_assert(kp_history_promoted(7, 1000007) && !kp_history_promoted(7, 1000006));
	ck_assert(kp_history_promoted(-1, 1000000) && !kp_history_promoted(-1, 999999) && !kp_history_promoted(0, INT32_MIN));
	ck_assert_int_eq(kp_history_closing_epoch(1001009), 1009);
	ck_assert_int_eq(kp_history_after_rollback(3, 8), 1008);
	ck_assert_int_eq(kp_history_after_rollback(3, 3), 0);
	ck_assert_int_eq(kp_history_after_rollback(3, 500003), 0);
	ck_assert_int_eq(kp_history_boundary(-1), -1);
	ck_assert_int_eq(kp_history_boundary(INT32_MAX), -1);
	ck_assert_int_ne(kp_history_promote(1000, "east"), kp_history_promote(1000, "west"));
}
END_TEST

START_TEST(only_a_promotion_reads_as_one)
{
	for (seed = 1; seed <= SEEDS; seed++) {
		char cluster[16];
		state = seed;
		int32_t highest = seed % 2 == 0 ? below(INT32_MAX) : INT32_MAX - below(8000000);
		int32_t needed = (int32_t)rk_min((int64_t)highest + below(2000000), INT32_MAX);
		HOLDS(!kp_history_promoted(highest, kp_history_after_rollback(highest, needed)));
		int32_t boundary = kp_history_boundary(highest);
		if (boundary < 0)
			continue;
		snprintf(cluster, sizeof cluster, "%u", seed);
		int32_t epoch = kp_history_promote(boundary, cluster), closing = kp_history_closing_epoch(epoch);
		HOLDS(highest < boundary && boundary <= closing && kp_history_promoted(closing, epoch));
		HOLDS(!kp_history_promoted(highest, closing) && !kp_history_promoted(closing + 1, epoch));
		HOLDS(kp_history_promotion_floor(epoch) > closing && kp_history_promotion_floor(epoch) <= epoch);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { logs_fork_after_their_last_common_record,
		a_report_shows_the_fork_if_it_has_that_epoch_and_otherwise_nothing,
		a_branch_has_what_it_inherits_and_its_own_epochs, a_truncation_drops_by_offset_and_by_epoch,
		asking_for_the_ends_of_epochs_finds_the_same_fork, an_epoch_that_was_used_twice_is_not_shared,
		the_gaps_are_those_that_earlier_releases_have_stored, only_a_promotion_reads_as_one };

	return claims("history", all, rk_countof(all), NULL, NULL);
}
