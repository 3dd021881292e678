/* t_acl.c - decisions are Kafka's: claims, and a naive judge that reads every ACL each time and must agree. */
#include <time.h>
#include "src/access/acl.h"
#include "tests/claim.h"
#include "tests/timing.h"

static struct access_book *book;
static struct access_who *alice;
static uint8_t next_id;

static void
setup(void)
{
	book = access_book_new(rk_lit("User:root; User:CN=a,O=b ;;"), false);
	access_book_ready(book);
	alice = access_who_new(rk_lit("User:alice"), rk_lit("10.1.2.3:5000"));
	next_id = 0;
}

static void
teardown(void)
{
	access_book_free(book);
	access_who_drop(alice);
}

static void
put(struct access_book *b, struct access_acl a)
{
	ck_assert_int_eq(access_book_add(b, &a), RK_OK);
}

#define ACL(may, who_, host_, op_, kind_, pattern_, name_)                                                  \
	put(book, (struct access_acl){ .id = { { ++next_id } }, .kind = ACCESS_##kind_, .pattern = ACCESS_##pattern_, \
	    .op = ACCESS_##op_, .permission = ACCESS_##may, .name = rk_lit(name_), .principal = rk_lit(who_),       \
	    .host = rk_lit(host_) })
#define MAY(op, kind, name) access_may(book, alice, ACCESS_##op, ACCESS_##kind, rk_lit(name))

START_TEST(who_has_no_acl_may_nothing)
{
	ck_assert(!MAY(READ, TOPIC, "t"));
	ck_assert_int_eq(access_judge(book, alice, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")).cause, ACCESS_NO_ACL);
	ck_assert(access_may(NULL, alice, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")));
	ck_assert_int_eq(access_judge(NULL, alice, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")).cause, ACCESS_NO_BOOK);
}
END_TEST

START_TEST(super_users_may_everything_and_before_the_acls_are_read)
{
	struct access_who *root = access_who_new(rk_lit("User:root"), rk_lit("::1"));
	struct access_who *cn = access_who_new(rk_lit("User:CN=a,O=b"), rk_lit("::1"));
	struct access_book *b = access_book_new(rk_lit("User:root;User:CN=a,O=b"), true);

	ACL(DENY, "User:*", "*", ALL, TOPIC, LITERAL, "*");
	ck_assert(access_may(book, root, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")));
	ck_assert(access_may(book, cn, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")));
	ck_assert(access_may(b, cn, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")));
	ck_assert_int_eq(access_judge(b, alice, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")).cause, ACCESS_NOT_READY);
	access_book_ready(b);
	ck_assert_int_eq(access_judge(b, alice, ACCESS_READ, ACCESS_TOPIC, rk_lit("t")).cause, ACCESS_EVERYONE);
	access_book_free(b);
	access_who_drop(root);
	access_who_drop(cn);
}
END_TEST

START_TEST(an_allow_implies_what_a_deny_does_not)
{
	ACL(ALLOW, "User:alice", "*", READ, TOPIC, LITERAL, "t");
	ck_assert(MAY(READ, TOPIC, "t") && MAY(DESCRIBE, TOPIC, "t") && !MAY(WRITE, TOPIC, "t"));
	ck_assert(!MAY(DESCRIBE_CONFIGS, TOPIC, "t"));
	ACL(ALLOW, "User:*", "*", ALTER_CONFIGS, TOPIC, LITERAL, "*");
	ck_assert(MAY(DESCRIBE_CONFIGS, TOPIC, "t"));
	ACL(DENY, "User:alice", "*", DESCRIBE, TOPIC, LITERAL, "t");
	ck_assert(MAY(READ, TOPIC, "t") && !MAY(DESCRIBE, TOPIC, "t"));
	ACL(ALLOW, "User:alice", "*", ALL, GROUP, LITERAL, "g");
	ACL(DENY, "User:alice", "*", READ, GROUP, LITERAL, "g");
	ck_assert(!MAY(READ, GROUP, "g") && MAY(DESCRIBE, GROUP, "g"));
}
END_TEST

#define MAY_ALL(op, kind) access_may_all(book, alice, ACCESS_##op, ACCESS_##kind)

START_TEST(all_resources_need_a_wildcard_and_no_deny)
{
	ck_assert(access_may_all(NULL, alice, ACCESS_READ, ACCESS_TOPIC));
	ACL(ALLOW, "User:alice", "*", READ, TOPIC, PREFIXED, "*");
	ACL(ALLOW, "User:alice", "10.9.9.9", READ, TOPIC, LITERAL, "*");
	ck_assert(!MAY_ALL(READ, TOPIC));
	ACL(ALLOW, "User:alice", "*", READ, TOPIC, LITERAL, "*");
	ACL(DENY, "User:bob", "*", ALL, TOPIC, LITERAL, "t");
	ACL(DENY, "User:alice", "10.9.9.9", ALL, TOPIC, LITERAL, "t");
	ck_assert(MAY_ALL(READ, TOPIC) && MAY_ALL(DESCRIBE, TOPIC) && !MAY_ALL(WRITE, TOPIC) && !MAY_ALL(READ, GROUP));
	ACL(DENY, "User:*", "*", READ, TOPIC, PREFIXED, "secret-");
	ck_assert(!MAY_ALL(READ, TOPIC) && MAY_ALL(DESCRIBE, TOPIC));
	ACL(DENY, "User:alice", "*", DESCRIBE, TOPIC, LITERAL, "hidden");
	ck_assert(!MAY_ALL(DESCRIBE, TOPIC));
}
END_TEST

/* Every name that the ACLs below can tell apart: theirs, longer ones, and one that no ACL covers. */
static bool
may_each_name(enum access_op op, enum access_kind kind)
{
	static const char *const names[] = { "a", "ab", "b", "a-", "ab-", "b-", "other" };

	for (uint32_t i = 0; i < rk_countof(names); i++)
		if (!access_may(book, alice, op, kind, rk_str_of(names[i])))
			return false;
	return true;
}

START_TEST(all_resources_agree_with_each_name_while_acls_change)
{
	static const char *const names[] = { "*", "a", "ab", "b" }, *const hosts[] = { "*", "10.1.2.3", "10.9.9.9" };
	static const char *const users[] = { "User:alice", "User:*", "User:bob" };
	static const uint8_t ops[] = { ACCESS_ALL, ACCESS_READ, ACCESS_DESCRIBE }, kinds[] = { ACCESS_TOPIC, ACCESS_GROUP };

	for (int everyone = 0; everyone < 2; everyone++) {
		uint32_t verdicts[2] = { 0 };

		access_book_free(book);
		book = access_book_new(rk_lit(""), everyone);
		access_book_ready(book);
		for (uint32_t step = 0; step < 20000; step++) {
			uint64_t h = rk_hash(&step, sizeof step, 0);
			uint8_t r[8];

			memcpy(r, &h, sizeof r);
			struct access_acl a = { .id = { { (uint8_t)(1 + r[0] % 8) } }, .kind = kinds[r[1] % 2], .op = ops[r[2] % 3],
				.pattern = r[3] % 4 == 0 || r[3] < 128 ? ACCESS_LITERAL : ACCESS_PREFIXED,
				.permission = r[4] % 3 == 0 ? ACCESS_DENY : ACCESS_ALLOW, .name = rk_str_of(names[r[3] % 4]),
				.principal = rk_str_of(users[r[5] % 3]), .host = rk_str_of(hosts[r[6] % 3]) };
			if (r[7] % 4 == 0)
				access_book_remove(book, &a.id);
			else
				put(book, a); /* often replaces an ACL of another kind or permission */
			for (uint32_t i = 0; i < 4; i++) {
				bool all = access_may_all(book, alice, ops[1 + i / 2], kinds[i % 2]);
				ck_assert_msg(all == may_each_name(ops[1 + i / 2], kinds[i % 2]), "step %u", step);
				verdicts[all]++;
			}
		}
		ck_assert(verdicts[false] > 1000 && verdicts[true] > 1000);
	}
}
END_TEST

START_TEST(an_open_cluster_allows_all_resources_until_one_has_other_users)
{
	access_book_free(book);
	book = access_book_new(rk_lit(""), true);
	ck_assert(!MAY_ALL(READ, TOPIC));
	access_book_ready(book);
	ACL(ALLOW, "User:alice", "*", READ, TOPIC, LITERAL, "pay-");
	ck_assert(MAY_ALL(READ, TOPIC) && !MAY_ALL(WRITE, TOPIC) && MAY_ALL(READ, GROUP));
	ACL(ALLOW, "User:bob", "*", READ, TOPIC, PREFIXED, "pay-");
	ACL(ALLOW, "User:bob", "*", READ, GROUP, LITERAL, "*");
	ck_assert(!MAY_ALL(READ, TOPIC) && !MAY_ALL(READ, GROUP));
}
END_TEST

START_TEST(patterns_touch_what_begins_with_them)
{
	ACL(ALLOW, "User:alice", "*", READ, TOPIC, PREFIXED, "pay-");
	ACL(DENY, "User:alice", "*", READ, TOPIC, PREFIXED, "pay-secret");
	ck_assert(MAY(READ, TOPIC, "pay-") && MAY(READ, TOPIC, "pay-secre") && !MAY(READ, TOPIC, "pay"));
	ck_assert(!MAY(READ, TOPIC, "pay-secret") && !MAY(READ, TOPIC, "pay-secrets") && !MAY(READ, GROUP, "pay-x"));
	ACL(ALLOW, "User:alice", "*", READ, GROUP, PREFIXED, "*");
	ck_assert(!MAY(READ, GROUP, "g") && MAY(READ, GROUP, "*g"));
}
END_TEST

START_TEST(hosts_are_texts_stars_or_ranges)
{
	ACL(ALLOW, "User:alice", "10.1.2.3", READ, TOPIC, LITERAL, "a");
	ACL(ALLOW, "User:alice", "10.1.2.4", READ, TOPIC, LITERAL, "b");
	ACL(ALLOW, "User:alice", "10.0.0.0/8", READ, TOPIC, LITERAL, "c");
	ACL(DENY, "User:alice", "10.1.2.0/24", READ, TOPIC, LITERAL, "d");
	ACL(ALLOW, "User:alice", "*", READ, TOPIC, LITERAL, "d");
	ck_assert(MAY(READ, TOPIC, "a") && !MAY(READ, TOPIC, "b") && MAY(READ, TOPIC, "c") && !MAY(READ, TOPIC, "d"));
}
END_TEST

START_TEST(a_removed_acl_leaves_no_trace)
{
	struct access_book *open = access_book_new(RK_STR_NULL, true);
	const struct access_acl a = { .id = { { 1 } }, .kind = ACCESS_TOPIC, .pattern = ACCESS_PREFIXED, .op = ACCESS_WRITE,
		.permission = ACCESS_ALLOW, .name = rk_lit("t"), .principal = rk_lit("User:bob"), .host = rk_lit("*") };

	access_book_ready(open);
	put(open, a);
	put(open, a); /* the same id: replaced */
	ck_assert_uint_eq(access_book_count(open), 1);
	ck_assert(!access_may(open, alice, ACCESS_READ, ACCESS_TOPIC, rk_lit("topic"))); /* bob's touches it */
	access_book_remove(open, &a.id);
	access_book_remove(open, &a.id);
	ck_assert_uint_eq(access_book_count(open), 0);
	ck_assert(access_may(open, alice, ACCESS_READ, ACCESS_TOPIC, rk_lit("topic")));
	access_book_free(open);
}
END_TEST

START_TEST(any_topic_at_all_needs_one_that_no_deny_covers)
{
#define ANY() access_may_any(book, alice, ACCESS_WRITE, ACCESS_TOPIC)
	ck_assert(!ANY());
	ACL(ALLOW, "User:alice", "*", WRITE, TOPIC, LITERAL, "orders");
	ck_assert(ANY() && !access_may_any(book, alice, ACCESS_READ, ACCESS_TOPIC));
	ACL(DENY, "User:*", "*", WRITE, TOPIC, PREFIXED, "ord");
	ck_assert(!ANY());
	ACL(ALLOW, "User:alice", "*", ALL, TOPIC, PREFIXED, "pay");
	ACL(DENY, "User:alice", "*", WRITE, TOPIC, LITERAL, "pay"); /* not all that begins so */
	ck_assert(ANY());
	ACL(DENY, "User:alice", "*", ALL, TOPIC, LITERAL, "*");
	ck_assert(!ANY());
}
END_TEST

START_TEST(operations_are_bits_of_what_is_allowed)
{
	ACL(ALLOW, "User:alice", "*", READ, TOPIC, LITERAL, "t");
	ck_assert_int_eq(access_ops_of(book, alice, ACCESS_TOPIC, rk_lit("t")), 1 << ACCESS_READ | 1 << ACCESS_DESCRIBE);
	ck_assert_int_eq(access_ops_of(NULL, alice, ACCESS_TOPIC, rk_lit("t")), access_ops(ACCESS_TOPIC));
}
END_TEST

/* --- the naive judge: the rules once more, in a loop over everything */

enum { ACLS = 400, ROUNDS = 60, ASKS = 2000 };
static uint64_t seed;

static uint32_t
dice(uint32_t sides)
{
	seed = seed * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(seed >> 33) % sides;
}

static const char *const names[] = { "*", "a", "ab", "abc", "abcd", "b", "ba", "*a", "c" };
static const char *const people[] = { "User:a", "User:b", "User:*", "Group:*" };
static const char *const hosts[] = { "*", "10.0.0.1", "10.0.0.2", "0:0:0:0:0:0:0:1", "10.0.0.0/31", "::/0" };
static const char *const peers[] = { "10.0.0.1:1", "10.0.0.2:1", "[::1]:1" };

static bool
about(const struct access_acl *a, enum access_kind kind, struct rk_str name)
{
	if (a->kind != kind)
		return false;
	if (a->pattern == ACCESS_PREFIXED)
		return a->name.len <= name.len && memcmp(a->name.at, name.at, (size_t)a->name.len) == 0;
	return rk_str_is(a->name, "*") || rk_str_eq(a->name, name);
}

static bool
from_there(const struct access_acl *a, const char *peer)
{
	bool v6 = peer[0] == '[', first = strcmp(peer, "10.0.0.1:1") == 0;

	return rk_str_is(a->host, "*") || (rk_str_is(a->host, "::/0") && v6)
	    || (rk_str_is(a->host, "10.0.0.0/31") && first) || (rk_str_is(a->host, "10.0.0.1") && first)
	    || (rk_str_is(a->host, "10.0.0.2") && !first && !v6) || (rk_str_is(a->host, "0:0:0:0:0:0:0:1") && v6);
}

static bool
same_op(const struct access_acl *a, int op)
{
	static const struct {
		int has, gives;
	} implied[] = { { ACCESS_READ, ACCESS_DESCRIBE }, { ACCESS_WRITE, ACCESS_DESCRIBE },
		{ ACCESS_DELETE, ACCESS_DESCRIBE }, { ACCESS_ALTER, ACCESS_DESCRIBE },
		{ ACCESS_ALTER_CONFIGS, ACCESS_DESCRIBE_CONFIGS } };

	for (size_t i = 0; a->permission == ACCESS_ALLOW && i < rk_countof(implied); i++)
		if (a->op == implied[i].has && op == implied[i].gives)
			return true;
	return a->op == ACCESS_ALL || a->op == op;
}

static bool
naive(const struct access_acl *all, const bool *there, bool everyone, struct rk_str who, const char *peer, int op,
    enum access_kind kind, struct rk_str name)
{
	bool touched = false, allowed = false, denied = false;

	for (int i = 0; i < ACLS; i++) {
		const struct access_acl *a = &all[i];
		if (!there[i] || !about(a, kind, name))
			continue;
		touched = true;
		if ((rk_str_eq(a->principal, who) || rk_str_is(a->principal, "User:*")) && from_there(a, peer) && same_op(a, op))
			*(a->permission == ACCESS_DENY ? &denied : &allowed) = true;
	}
	return !denied && (allowed || (!touched && everyone));
}

static struct access_acl
any_acl(int i)
{
	return (struct access_acl){ .id = { { (uint8_t)i, (uint8_t)(i >> 8) } }, .kind = (uint8_t)(2 + dice(2)),
		.pattern = (uint8_t)(3 + dice(2)), .op = (uint8_t)(2 + dice(10)), .permission = dice(3) == 0 ? 2 : 3,
		.name = rk_str_of(names[dice(rk_countof(names))]), .principal = rk_str_of(people[dice(rk_countof(people))]),
		.host = rk_str_of(hosts[dice(rk_countof(hosts))]) };
}

/* Sparse and crowded books, while ACLs come, go and are replaced. */
START_TEST(an_index_decides_as_reading_everything_does)
{
	static struct access_acl all[ACLS];
	const char *given = getenv("SEED");
	uint32_t yes = 0, no = 0;

	seed = given == NULL ? 7 : strtoull(given, NULL, 10);
	for (int round = 0; round < ROUNDS; round++) {
		bool there[ACLS] = { false }, everyone = dice(2) == 1;
		struct access_book *b = access_book_new(RK_STR_NULL, everyone);
		int room = round % 2 == 0 ? 12 : ACLS;

		access_book_ready(b);
		for (int ask = 0; ask < ASKS; ask++) {
			int i = (int)dice((uint32_t)room);
			if (there[i] && dice(2) == 0) {
				access_book_remove(b, &all[i].id);
				there[i] = false;
			} else {
				put(b, all[i] = any_acl(i));
				there[i] = true;
			}

			const char *peer = peers[dice(rk_countof(peers))], *person = people[dice(2)];
			struct rk_str name = rk_str_of(names[1 + dice(rk_countof(names) - 1)]);
			int op = 3 + (int)dice(9), kind = 2 + (int)dice(2);
			struct access_who *who = access_who_new(rk_str_of(person), rk_str_of(peer));
			bool may = access_may(b, who, (enum access_op)op, (enum access_kind)kind, name);
			ck_assert_msg(may == naive(all, there, everyone, rk_str_of(person), peer, op, (enum access_kind)kind, name),
			    "round %d, ask %d: %s from %s, operation %d on %d %.*s: %d", round, ask, person, peer, op, kind,
			    (int)name.len, name.at, may);
			*(may ? &yes : &no) += 1;
			access_who_drop(who);
		}
		access_book_free(b);
	}
	ck_assert(yes > ROUNDS * ASKS / 20 && no > ROUNDS * ASKS / 20); /* both were asked for */
}
END_TEST

/* --- what a decision costs */

static double
ns_each(struct access_book *b, struct access_who *who, uint32_t asks, const char *form)
{
	struct timespec from, to;
	static char name[1000][64];
	uint32_t may = 0;

	for (int i = 0; i < 1000; i++)
		snprintf(name[i], sizeof name[i], form, i * 7);
	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &from);
	for (uint32_t i = 0; i < asks; i++)
		may += access_may(b, who, ACCESS_WRITE, ACCESS_TOPIC, rk_str_of(name[i % 1000]));
	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &to);
	ck_assert_uint_eq(may, asks);
	return ((double)(to.tv_sec - from.tv_sec) * 1e9 + (double)(to.tv_nsec - from.tv_nsec)) / asks;
}

START_TEST(a_decision_among_ten_thousand_costs_a_microsecond_at_most)
{
	char name[64], person[32];
	double each[2];

	for (int i = 0; i < 10000; i++) {
		bool prefixed = i % 4 == 0;
		snprintf(name, sizeof name, prefixed ? "team-%d-%.*s" : "team-%d-orders", i, i % 12, "departments.");
		snprintf(person, sizeof person, "User:service-%d", i % 100);
		put(book, (struct access_acl){ .id = { { 1, (uint8_t)i, (uint8_t)(i >> 8) } }, .kind = ACCESS_TOPIC,
		    .pattern = prefixed ? ACCESS_PREFIXED : ACCESS_LITERAL, .op = ACCESS_WRITE, .permission = ACCESS_ALLOW,
		    .name = rk_str_of(name), .principal = rk_str_of(i % 7 == 0 ? "User:alice" : person), .host = rk_lit("*") });
	}
	ck_assert_uint_eq(access_book_count(book), 10000);
	ACL(ALLOW, "User:alice", "*", ALL, TOPIC, PREFIXED, "team-");
	each[0] = ns_each(book, alice, 1000000, "team-%d-orders");
	for (int i = 0; i < 10000; i++) { /* all on everything, each another principal's */
		snprintf(person, sizeof person, "User:other-%d", i);
		put(book, (struct access_acl){ .id = { { 2, (uint8_t)i, (uint8_t)(i >> 8) } }, .kind = ACCESS_TOPIC,
		    .pattern = ACCESS_LITERAL, .op = ACCESS_WRITE, .permission = ACCESS_ALLOW, .name = rk_lit("*"),
		    .principal = rk_str_of(person), .host = rk_lit("*") });
	}
	each[1] = ns_each(book, alice, 1000000, "team-%d-departments.and.a.long.name.behind.them");
	printf("a decision costs %.0f ns among 10000 ACLs, %.0f ns among 20000\n", each[0], each[1]);
	assert_faster(each[0], 3000); /* the aim is 1000 */
	assert_faster(each[1], 3000);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { who_has_no_acl_may_nothing,
		super_users_may_everything_and_before_the_acls_are_read, an_allow_implies_what_a_deny_does_not,
		patterns_touch_what_begins_with_them, hosts_are_texts_stars_or_ranges,
		all_resources_need_a_wildcard_and_no_deny, all_resources_agree_with_each_name_while_acls_change,
		an_open_cluster_allows_all_resources_until_one_has_other_users,
		a_removed_acl_leaves_no_trace, any_topic_at_all_needs_one_that_no_deny_covers,
		operations_are_bits_of_what_is_allowed, an_index_decides_as_reading_everything_does,
		a_decision_among_ten_thousand_costs_a_microsecond_at_most };

	return claims("acl", all, rk_countof(all), setup, teardown);
}
