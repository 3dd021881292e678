/* authorize.c - prints the CPU time of one authorization among 10,000 Group: ACLs, for a user in 100 groups. */
#include <time.h>
#include "src/access/acl.h"

enum { ACLS = 10000, MEMBERSHIPS = 100, ROUNDS = 500000 };

static const struct scenario {
	const char *title;
	uint32_t topics, groups; /* that the ACLs name */
	uint32_t first;          /* of the user's groups */
	enum access_op op;       /* the ACLs are for Read */
	bool denies;             /* every other group that the user is not in is denied */
} scenarios[] = {
	{ "one ACL per topic, 1,000 groups", 10000, 1000, 0, ACCESS_READ, false },
	{ "every group of the user is allowed", 100, 100, 0, ACCESS_READ, false },
	{ "the same, another operation", 100, 100, 0, ACCESS_WRITE, false },
	{ "one topic, no group of the user", 1, 10000, 10000, ACCESS_READ, true },
	{ "every group is allowed, others are denied", 50, 200, 0, ACCESS_READ, true },
};

static double
cpu_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (double)t.tv_sec * 1e9 + (double)t.tv_nsec;
}

static void
measure(const struct scenario *s, bool listed, struct rk_arena *a)
{
	struct access_book *b = access_book_new(rk_lit("User:admin"), false);
	struct rk_str names[MEMBERSHIPS], *topics = rk_arena_get(a, ACLS, sizeof *topics);
	uint32_t allowed = 0;

	access_book_ready(b);
	access_book_set_directory(b, access_directory_new());
	for (uint32_t i = 0; i < ACLS; i++) {
		uint32_t group = i % s->groups;
		topics[i] = rk_arena_print(a, "orders.%u", i / (ACLS / s->topics));
		struct access_acl acl = { .kind = ACCESS_TOPIC, .pattern = ACCESS_LITERAL, .op = ACCESS_READ, .name = topics[i],
			.permission = s->denies && group >= MEMBERSHIPS && group % 2 == 0 ? ACCESS_DENY : ACCESS_ALLOW,
			.principal = rk_arena_print(a, "Group:team-%u", group), .host = rk_lit("*") };
		rk_put32(acl.id.id, i);
		rk_assert(access_book_add(b, &acl) == RK_OK);
	}
	for (uint32_t i = 0; i < MEMBERSHIPS; i++) {
		names[i] = rk_arena_print(a, "team-%u", s->first + i);
		access_directory_set(access_book_directory(b), names[i], listed ? rk_lit("User:alice") : rk_lit("User:bob"));
	}
	struct access_who *who = access_who_with_groups(rk_lit("User:alice"), rk_lit("127.0.0.1:1"),
	    access_groups_pack(names, listed ? 0 : MEMBERSHIPS, a));
	double start = cpu_ns();
	for (uint32_t i = 0; i < ROUNDS; i++)
		allowed += access_may(b, who, s->op, ACCESS_TOPIC, topics[i * 7919 % ACLS]);
	printf("%5.0f ns  %3u%% allowed  %-7s  %s\n", (cpu_ns() - start) / ROUNDS, allowed * 100 / ROUNDS,
	    listed ? "listed" : "claimed", s->title);
	access_who_drop(who);
	access_book_free(b);
}

int
main(void)
{
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	for (size_t i = 0; i < 2 * rk_countof(scenarios); i++)
		measure(&scenarios[i / 2], i % 2 == 1, &a);
	rk_arena_free(&a);
	return 0;
}
