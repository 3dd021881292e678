/* t_quota.c - limits by Kafka's precedence, silences by its formulas, budgets shared as it shares them. */
#include "src/access/quota/quota.h"
#include "tests/claim.h"

static struct quota_book *b;

static void
before(void)
{
	b = access_quota_new(11, 1000);
}

static void
after(void)
{
	access_quota_free(b);
}

/* "-": no such part; "*": the default. */
static struct quota_part
part(const char *s)
{
	return (struct quota_part){ strcmp(s, "-") == 0 ? QUOTA_ABSENT : strcmp(s, "*") == 0 ? QUOTA_DEFAULT : QUOTA_NAMED,
		rk_str_of(s) };
}

static void
set(enum quota_kind kind, const char *user, const char *client, double limit)
{
	ck_assert_int_eq(access_quota_set(b, kind, part(user), part(client), limit), RK_OK);
}

static struct quota_who
who(const char *user, const char *client)
{
	return (struct quota_who){ .user = rk_str_of(user), .client = rk_str_of(client) };
}

static int64_t
use(const char *user, const char *client, double amount, int64_t now_ms)
{
	return access_quota_use(b, QUOTA_PRODUCE, who(user, client), amount, now_ms);
}

/* --- precedence */

static const struct {
	const char *user, *client;
} nearest[] = { { "u", "c" }, { "u", "*" }, { "u", "-" }, { "*", "c" }, { "*", "*" }, { "*", "-" }, { "-", "c" },
	{ "-", "*" } };

START_TEST(the_nearest_limit_counts)
{
	for (int i = rk_countof(nearest) - 1; i >= 0; i--) {
		set(QUOTA_FETCH, nearest[i].user, nearest[i].client, i + 1);
		ck_assert_double_eq(access_quota_limit(b, QUOTA_FETCH, who("u", "c")), i + 1);
	}
	for (int i = 0; i < (int)rk_countof(nearest); i++) {
		ck_assert_double_eq(access_quota_limit(b, QUOTA_FETCH, who("u", "c")), i + 1);
		set(QUOTA_FETCH, nearest[i].user, nearest[i].client, -1);
	}
	ck_assert_double_lt(access_quota_limit(b, QUOTA_FETCH, who("u", "c")), 0);
	ck_assert(!access_quota_any(b, QUOTA_FETCH));
}
END_TEST

START_TEST(each_kind_is_looked_up_for_itself)
{
	set(QUOTA_FETCH, "u", "-", 5);
	set(QUOTA_PRODUCE, "*", "-", 6);
	ck_assert_double_eq(access_quota_limit(b, QUOTA_PRODUCE, who("u", "c")), 6);
	ck_assert_double_eq(access_quota_limit(b, QUOTA_FETCH, who("u", "c")), 5);
	ck_assert_double_lt(access_quota_limit(b, QUOTA_REQUEST, who("u", "c")), 0);
}
END_TEST

/* Who draws on the budget of u with c, when the limit is that entity's. */
static const struct {
	const char *user, *client;
	bool same_user, same_client;
} shares[] = {
	{ "u", "c", false, false }, { "u", "*", false, false }, { "u", "-", true, false }, { "*", "c", false, false },
	{ "*", "*", false, false }, { "*", "-", true, false }, { "-", "c", false, true }, { "-", "*", false, true },
};

START_TEST(a_budget_is_shared_by_whom_its_entity_brings_together)
{
	for (size_t i = 0; i < rk_countof(shares); i++) {
		set(QUOTA_PRODUCE, shares[i].user, shares[i].client, 1);
		ck_assert_int_gt(use("u", "c", 1000, 0), 0);
		ck_assert_int_gt(use("u", "c", 0, 0), 0);
		ck_assert_int_eq(use("u", "d", 0, 0) > 0, shares[i].same_user);
		ck_assert_int_eq(use("v", "c", 0, 0) > 0, shares[i].same_client);
		ck_assert_int_eq(use("v", "d", 0, 0), 0);
		after();
		before();
	}
}
END_TEST

/* --- windows */

START_TEST(who_is_over_the_limit_is_silent_until_the_rate_is_the_limit)
{
	set(QUOTA_PRODUCE, "u", "-", 1000);
	ck_assert_int_eq(use("u", "c", 10000, 5), 0);   /* 10 windows of 1,000 */
	ck_assert_int_eq(use("u", "c", 1000, 5), 1000);
	ck_assert_int_eq(use("u", "c", 0, 505), 500);   /* the present window is half over */
	ck_assert_int_eq(use("u", "c", 0, 1005), 1000); /* a new one begins: ten count, as at first */
	ck_assert_int_eq(use("u", "c", 0, 11004), 1);
	ck_assert_int_eq(use("u", "c", 0, 11005), 0);
	ck_assert_int_eq(use("u", "c", 20000, 30000), 10000); /* nothing is left of what was */
}
END_TEST

START_TEST(a_request_quota_silences_for_one_window_at_most)
{
	set(QUOTA_REQUEST, "*", "-", 1);
	ck_assert_int_eq(access_quota_use(b, QUOTA_REQUEST, who("u", ""), 10.5, 0), 500);
	ck_assert_int_eq(access_quota_use(b, QUOTA_REQUEST, who("u", ""), 1000, 0), 1000);
}
END_TEST

/* The percentage that tasks of this length get in ten minutes, if each starts as soon as it may. */
static double
worker_percentage(int64_t each_ms)
{
	int64_t now_ms = 1000, worked_ms = 0;

	after();
	before();
	set(QUOTA_REQUEST, "u", "-", 25);
	while (now_ms < 601000) {
		now_ms = rk_max(now_ms, access_quota_worker_resume_ms(b, who("u", "c"), now_ms)) + each_ms;
		worked_ms += each_ms;
		access_quota_count_worker(b, who("u", "c"), (double)each_ms / 10, now_ms);
	}
	return (double)worked_ms / 6000;
}

START_TEST(work_on_workers_gets_the_request_quota_however_long_its_tasks_are)
{
	for (int64_t each_ms = 1; each_ms <= 10000; each_ms *= 10)
		ck_assert_double_eq_tol(worker_percentage(each_ms), 25, 3);
}
END_TEST

START_TEST(a_pause_of_workers_ends_when_the_quota_changes)
{
	set(QUOTA_REQUEST, "*", "-", 1);
	access_quota_count_worker(b, who("u", "c"), 100, 1000);
	ck_assert_int_gt(access_quota_worker_resume_ms(b, who("u", "d"), 1000), 10000);
	ck_assert_int_le(access_quota_worker_resume_ms(b, who("v", "c"), 1000), 1000);
	set(QUOTA_REQUEST, "*", "-", 50);
	ck_assert_int_le(access_quota_worker_resume_ms(b, who("u", "c"), 1000), 1000);
}
END_TEST

START_TEST(what_is_given_back_was_not_had)
{
	set(QUOTA_FETCH, "u", "-", 1000);
	ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, who("u", NULL), 12000, 7), 0); /* nobody had anything before */
	ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, who("u", NULL), 6000, 7), 2000);
	access_quota_give_back(b, QUOTA_FETCH, who("u", NULL), 6000, 7);
	ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, who("u", NULL), 4000, 7), 2000);
}
END_TEST

START_TEST(a_fetch_brings_what_the_windows_still_hold)
{
	const struct quota_who a = who("u", NULL);
	double had = 0;

	ck_assert(access_quota_most(b, QUOTA_FETCH, a, 1e301, 0) > 1e300);
	set(QUOTA_FETCH, "u", "-", 1000);
	ck_assert_double_eq(access_quota_most(b, QUOTA_FETCH, a, 1e301, 0), 10000);
	ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, a, 4000, 0), 0);
	ck_assert_double_eq(access_quota_most(b, QUOTA_FETCH, a, 1e301, 0), 6000);
	double most = access_quota_most(b, QUOTA_FETCH, a, 1e301, 1);
	for (; access_quota_use(b, QUOTA_FETCH, a, most, 1) == 0; most = access_quota_most(b, QUOTA_FETCH, a, 1e301, 1))
		had += most;
	ck_assert_double_eq(had, 7000); /* one window more than all, at most */
	ck_assert_double_eq(access_quota_most(b, QUOTA_FETCH, a, 1e301, 2), 1000);
}
END_TEST

START_TEST(a_limit_changes_under_what_was_used)
{
	set(QUOTA_PRODUCE, "u", "-", 1000);
	ck_assert_int_eq(use("u", "c", 20000, 0), 10000);
	set(QUOTA_PRODUCE, "u", "-", 4000);
	ck_assert_int_eq(use("u", "c", 0, 0), 0);
	set(QUOTA_PRODUCE, "u", "-", 500);
	ck_assert_int_eq(use("u", "c", 0, 0), 30000);
	set(QUOTA_PRODUCE, "u", "-", -1);
	ck_assert_int_eq(use("u", "c", 1e9, 0), 0);
}
END_TEST

/* --- the bucket: numbers as Kafka 4.4 gave them */

START_TEST(partitions_are_changed_until_the_bucket_is_overdrawn)
{
	int64_t ms;

	set(QUOTA_CHANGES, "u", "-", 1);
	ck_assert(access_quota_change(b, who("u", "c"), 20, true, 1000, &ms));
	ck_assert_int_eq(ms, 0);
	ck_assert(!access_quota_change(b, who("u", "c"), 1, true, 1078, &ms));
	ck_assert_int_eq(ms, 8922);
	ck_assert(!access_quota_change(b, who("u", "c"), 1, true, 9999, &ms));
	ck_assert_int_eq(ms, 1);
	ck_assert(access_quota_change(b, who("u", "c"), 1, true, 10000, &ms));
	ck_assert_int_eq(ms, 0);
}
END_TEST

START_TEST(older_requests_are_done_and_only_throttled)
{
	int64_t ms;

	set(QUOTA_CHANGES, "u", "-", 2);
	ck_assert(access_quota_change(b, who("u", "c"), 22, false, 0, &ms));
	ck_assert_int_eq(ms, 0);
	ck_assert(access_quota_change(b, who("u", "c"), 3, false, 0, &ms));
	ck_assert_int_eq(ms, 1500);
}
END_TEST

/* --- callers over time */

static uint64_t seed;

static uint32_t
chance(uint32_t below)
{
	seed = seed * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(seed >> 33) % below;
}

/* Some who share a budget and always want more; each is silent for as long as it is told, and then comes within a
 * millisecond. */
enum { GREEDY_MAX = 20, LIMIT = 1000000 };
static struct greedy {
	enum quota_kind kind;
	uint32_t count, most, speed; /* speed: how many times its limit one could have */
	double next_ms[GREEDY_MAX];
	double had[GREEDY_MAX];
} g;

/* One of them asks; what it got. */
static double
ask(uint32_t i)
{
	const struct quota_who a = who("u", "c");
	double amount = 1 + chance(g.most);
	int64_t now_ms = (int64_t)g.next_ms[i];
	int64_t silent_ms = access_quota_use(b, g.kind, a, amount, now_ms);

	if (silent_ms < 0 || silent_ms >= 60000) /* an assertion of Check's each time would take longer than the rest */
		ck_abort_msg("silent for %" PRId64 " ms", silent_ms);
	if (g.kind == QUOTA_FETCH && silent_ms > 0) {
		access_quota_give_back(b, g.kind, a, amount, now_ms);
		amount = 0;
	}
	g.next_ms[i] += (double)silent_ms + amount * 1000 / LIMIT / g.speed + chance(1000) / 1000.0;
	return amount;
}

/* What they have a second until then; nobody gets nothing. */
static double
run(double from_ms, double to_ms)
{
	double all = 0;

	memset(g.had, 0, sizeof g.had);
	for (;;) {
		uint32_t next = 0;
		for (uint32_t i = 1; i < g.count; i++)
			if (g.next_ms[i] < g.next_ms[next])
				next = i;
		if (g.next_ms[next] >= to_ms)
			break;
		g.had[next] += ask(next);
	}
	for (uint32_t i = 0; i < g.count; i++) {
		ck_assert_double_gt(g.had[i], 0);
		all += g.had[i];
	}
	return all / (to_ms - from_ms) * 1000;
}

START_TEST(greedy_callers_have_their_limit_over_half_a_minute)
{
	for (uint64_t history = 1; history <= 60; history++) {
		seed = history;
		set(QUOTA_PRODUCE, "u", "-", LIMIT);
		set(QUOTA_FETCH, "u", "-", LIMIT);
		g = (struct greedy){ .kind = chance(2) == 0 ? QUOTA_PRODUCE : QUOTA_FETCH, .count = 1 + chance(GREEDY_MAX),
			.speed = 3 + chance(1000) };
		g.most = 5000 + chance(LIMIT / 2 / g.count); /* each may have a last one too many */
		for (int i = 0; i < 4; i++) {
			double rate = run(i * 30000, (i + 1) * 30000);
			if (rate < LIMIT * 0.95 || rate > LIMIT * 1.05)
				ck_abort_msg("seed %d: %.0f a second from second %d on", (int)history, rate, i * 30);
		}
		after();
		before();
	}
}
END_TEST

START_TEST(who_has_three_quarters_of_its_limit_is_never_silent)
{
	for (seed = 1; seed < 100;) {
		uint64_t history = seed;
		int64_t now_ms = 0;
		set(QUOTA_PRODUCE, "u", "-", LIMIT);
		for (int i = 0; i < 1000; i++) { /* a second's worth at once, now and then */
			double amount = 1 + chance(LIMIT);
			now_ms += (int64_t)(amount * 1333 / LIMIT) + 1;
			ck_assert_int_eq(use("u", "c", amount, now_ms), 0);
		}
		seed = history + 1;
		after();
		before();
	}
}
END_TEST

/* --- odd limits */

START_TEST(enormous_limits_limit_nobody)
{
	const double much[] = { INT64_MAX, 1.7e308, __builtin_inf() };
	int64_t ms;

	for (size_t i = 0; i < rk_countof(much); i++) {
		for (int k = 0; k < QUOTA_KINDS; k++)
			set(k, "u", "-", much[i]);
		for (int64_t now_ms = 0; now_ms < 20000; now_ms += 500) {
			ck_assert_int_eq(use("u", "c", 1e12, now_ms), 0);
			ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, who("u", "c"), 1e12, now_ms), 0);
			ck_assert(access_quota_change(b, who("u", "c"), 1e6, true, now_ms, &ms));
			ck_assert_int_eq(ms, 0);
		}
		after();
		before();
	}
}
END_TEST

START_TEST(a_byte_a_second_is_a_limit_too)
{
	set(QUOTA_PRODUCE, "u", "-", 1);
	set(QUOTA_PRODUCE, "zero", "-", 0);
	set(QUOTA_PRODUCE, "none", "-", __builtin_nan(""));
	ck_assert_int_eq(use("u", "c", 1e6, 0), 999990000);
	ck_assert_int_eq(use("u", "c", 1e9, 0), INT32_MAX); /* as much as an answer can say */
	ck_assert_int_eq(use("zero", "c", 1, 0), INT32_MAX);
	ck_assert_int_eq(use("none", "c", 1e9, 0), 0);
}
END_TEST

START_TEST(what_is_more_than_the_windows_hold_is_fetched_all_the_same)
{
	const struct quota_who a = who("u", "c");

	set(QUOTA_FETCH, "u", "-", 1000);
	ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, a, 100000, 0), 0);
	int64_t silent_ms = access_quota_use(b, QUOTA_FETCH, a, 100000, 1);
	ck_assert_int_gt(silent_ms, 80000);
	access_quota_give_back(b, QUOTA_FETCH, a, 100000, 1);
	ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, a, 100000, 1 + silent_ms), 0);
}
END_TEST

/* Two connections whose client ids and limits change all the time, in two books: one remembers where it found them. */
START_TEST(who_is_remembered_is_treated_like_a_stranger)
{
	const char *const users[] = { "u", "v" }, *const clients[] = { "c", "d", NULL };
	struct quota_seen seen[2] = { { 0 } };
	struct quota_book *stranger = access_quota_new(11, 1000);
	int64_t now_ms = 0, silences = 0;

	for (uint32_t i = 0; i < 50000; i++) {
		uint64_t r = rk_hash(&i, sizeof i, 1);
		uint32_t u = r >> 8 & 1, c = (uint32_t)(r >> 16) % 3, shape = r >> 24 & 7;
		enum quota_kind kind = (r >> 32) % QUOTA_CHANGES;
		struct quota_who who = { .user = rk_str_of(users[u]), .client = rk_str_of(clients[c]) }, known = who;
		known.seen = &seen[u];
		now_ms += r % 1000 == 0 ? 50000 : r >> 40 & 63;
		if (r % 64 == 1) {
			struct quota_part user = part(nearest[shape].user), client = part(nearest[shape].client);
			double most = r % 3 == 0 ? -1 : 1000.0 * (double)(r >> 48 & 3);
			ck_assert_int_eq(access_quota_set(b, kind, user, client, most), RK_OK);
			ck_assert_int_eq(access_quota_set(stranger, kind, user, client, most), RK_OK);
		}
		int64_t silent_ms = access_quota_use(b, kind, known, 100, now_ms);
		ck_assert_int_eq(silent_ms, access_quota_use(stranger, kind, r % 8 == 2 ? known : who, 100, now_ms));
		double most = access_quota_most(stranger, kind, who, 1e301, now_ms);
		ck_assert_double_eq(access_quota_most(b, kind, known, 9000, now_ms), most < 9000 ? most : 9000);
		silences += silent_ms > 0;
	}
	ck_assert_int_gt(silences, 1000);
	ck_assert_int_lt(silences, 49000);
	access_quota_free(stranger);
}
END_TEST

/* --- who is worth a line */

START_TEST(what_was_used_lately_is_told)
{
	struct quota_had had[QUOTA_SHOWN];

	ck_assert_uint_eq(access_quota_show(b, QUOTA_PRODUCE, 0, had), 0);
	set(QUOTA_PRODUCE, "u", "-", 1000);
	ck_assert_int_eq(use("u", "c", 12000, 0), 2000);
	ck_assert_int_eq(use("u", "d", 1000, 0), 3000);
	ck_assert_uint_eq(access_quota_show(b, QUOTA_PRODUCE, 0, had), 1);
	ck_assert(rk_str_is(had[0].user, "u") && had[0].client.len < 0);
	ck_assert_double_eq(had[0].rate, 1300);
	ck_assert_double_eq(had[0].silent_ms, 2500);
	access_quota_count(b, QUOTA_PRODUCE, who("u", "c"), 1000, 0); /* nobody hears of that */
	access_quota_show(b, QUOTA_PRODUCE, 0, had);
	ck_assert_double_eq(had[0].rate, 1400);
	ck_assert_double_eq(had[0].silent_ms, 2500);
	ck_assert_uint_eq(access_quota_show(b, QUOTA_PRODUCE, 60000, had), 1);
	ck_assert_double_eq(had[0].rate, 0);
	ck_assert_double_eq(had[0].silent_ms, 0);
}
END_TEST

static bool
shown(const char *client, int64_t now_ms)
{
	struct quota_had had[QUOTA_SHOWN];
	uint32_t count = access_quota_show(b, QUOTA_PRODUCE, now_ms, had);

	for (uint32_t i = 0; i < count; i++)
		if (rk_str_is(had[i].client, client))
			return true;
	return false;
}

START_TEST(a_line_goes_to_who_uses_much_more_than_who_has_it)
{
	char name[32];

	set(QUOTA_PRODUCE, "-", "*", 1000);
	for (int i = 0; i < QUOTA_SHOWN; i++) {
		snprintf(name, sizeof name, "client-%d", i);
		use("u", name, 1000 + i, 0);
	}
	ck_assert(shown("client-0", 0));
	use("u", "new", 2000, 0);
	ck_assert(!shown("new", 0)); /* as much as two is not enough */
	use("u", "new", 1, 0);
	ck_assert(shown("new", 0) && !shown("client-0", 0) && shown("client-1", 0));
	for (int i = 0; i < 1000; i++)
		access_quota_forget(b, 3600000);
	ck_assert(!shown("new", 3600000));
}
END_TEST

/* --- memory */

START_TEST(idle_budgets_are_forgotten)
{
	char name[32];

	set(QUOTA_PRODUCE, "-", "*", 1000);
	for (int i = 0; i < 100000; i++) { /* in an hour */
		snprintf(name, sizeof name, "client-%d", i);
		use("u", name, 10, i * INT64_C(36));
		ck_assert_uint_le(access_quota_budgets(b), 20000);
	}
	for (int i = 0; i < 20000; i++)
		access_quota_forget(b, 2 * INT64_C(3600000));
	ck_assert_uint_eq(access_quota_budgets(b), 0);
}
END_TEST

START_TEST(a_flood_of_names_takes_no_more_than_its_share)
{
	static char name[30000];

	set(QUOTA_PRODUCE, "-", "*", 1000);
	memset(name, 'a', sizeof name - 1);
	for (int i = 0; i < 5000; i++) {
		memcpy(name, (char[5]){ (char)('a' + i % 26), (char)('a' + i / 26 % 26), (char)('a' + i / 676) }, 3);
		use("u", name, 10, 0);
	}
	ck_assert_uint_lt(access_quota_budgets(b), (32 << 20) / sizeof name + 1);
	ck_assert_int_gt(use("u", name, 20000, 0), 0);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		the_nearest_limit_counts,
		each_kind_is_looked_up_for_itself,
		a_budget_is_shared_by_whom_its_entity_brings_together,
		who_is_over_the_limit_is_silent_until_the_rate_is_the_limit,
		a_request_quota_silences_for_one_window_at_most,
		work_on_workers_gets_the_request_quota_however_long_its_tasks_are,
		a_pause_of_workers_ends_when_the_quota_changes,
		what_is_given_back_was_not_had,
		a_fetch_brings_what_the_windows_still_hold,
		a_limit_changes_under_what_was_used,
		partitions_are_changed_until_the_bucket_is_overdrawn,
		older_requests_are_done_and_only_throttled,
		greedy_callers_have_their_limit_over_half_a_minute,
		who_has_three_quarters_of_its_limit_is_never_silent,
		enormous_limits_limit_nobody,
		a_byte_a_second_is_a_limit_too,
		what_is_more_than_the_windows_hold_is_fetched_all_the_same,
		who_is_remembered_is_treated_like_a_stranger,
		what_was_used_lately_is_told,
		a_line_goes_to_who_uses_much_more_than_who_has_it,
		idle_budgets_are_forgotten,
		a_flood_of_names_takes_no_more_than_its_share,
	};

	return claims("access_quota", all, rk_countof(all), before, after);
}
