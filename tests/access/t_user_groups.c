/* t_user_groups.c - groups from claims and lists, and their effect on authorization. */
#include <check.h>
#include "base/join.h"
#include "src/access/acl.h"
#include "src/access/authn/claims.h"

static struct rk_arena arena;
static struct access_book *book;

static void
setup(void)
{
	rk_arena_init(&arena, SIZE_MAX);
	book = access_book_new(rk_lit("User:root;Group:g0"), false);
	access_book_ready(book);
	access_book_set_directory(book, access_directory_new());
}

static void
teardown(void)
{
	access_book_free(book);
	rk_arena_free(&arena);
}

static struct rk_str
groups_of(const char *path, const char *json, const char *delimiter)
{
	const char *why;
	const struct rk_json *claims = rk_json_read(rk_str_of(json), &arena, &why);

	ck_assert_ptr_nonnull(claims);
	return access_claims_groups(claims, path, delimiter, &arena, &why);
}

START_TEST(paths)
{
	static const char json[] = "{\"a\":{\"b\":[\"y\",\" x\",\"y\",\"\"]},\"http://h.i/g\":\"x, y,\",\"c:d\":\"y,x\"}";
	const char *good[] = { "a.b", "$.a.b", "$.a.b[*]", "$['a'][\"b\"]", "['a'].['b']", "$['http://h.i/g']", "c:d" };
	const char *bad[] = { "$", "$a", ".a", "a.", "$..b", "$.*.b", "a.b[0]", "a[?(@.b)]", "['a'", "['a']b", "['']",
		"['a','b']", "http://h.i/g", "z.z.z.z.z.z.z.z.z.z.z.z.z.z.z.z.z" };

	for (size_t i = 0; i < rk_countof(good); i++)
		ck_assert_msg(rk_str_eq(groups_of(good[i], json, NULL), rk_lit("Group:x\0Group:y\0")), "%s", good[i]);
	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(groups_of(bad[i], json, NULL).len < 0, "%s", bad[i]);
	ck_assert(rk_str_eq(groups_of("g", "{\"g\":\"a,b::c\"}", "::"), rk_lit("Group:a,b\0Group:c\0")));
	ck_assert_int_eq(groups_of(NULL, json, NULL).len, 0);
	ck_assert_int_eq(groups_of("a.missing", json, NULL).len, 0);
	ck_assert_int_eq(groups_of("g", "{\"g\":null}", NULL).len, 0);
	ck_assert_int_eq(groups_of("a.b.c", json, NULL).len, -1);
}
END_TEST

START_TEST(a_claim_is_never_used_in_part)
{
	const char *bad[] = { "{\"groups\":1}", "{\"groups\":true}", "{\"groups\":{}}", "{\"groups\":[\"a\",1]}",
		"{\"groups\":[[\"a\"]]}", "{\"groups\":\"a\\u0000Group:b\"}", "{\"_claim_names\":{\"groups\":\"s\"}}",
		"{\"hasgroups\":true}", rk_arena_print(&arena, "{\"groups\":\"%070000d\"}", 1).at };
	struct rk_join names = rk_join_make(&arena, ",");

	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(groups_of("groups", bad[i], NULL).len < 0, "%.80s", bad[i]);
	for (int n = 1; n <= 100000; n++) {
		rk_join_add(&names, rk_arena_print(&arena, "g%d", n));
		if (n != 1000 && n != 1001 && n != 100000)
			continue;
		struct rk_str all = rk_join_text(&names);
		struct rk_str packed = groups_of("g", rk_arena_print(&arena, "{\"g\":\"%.*s\"}", all.len, all.at).at, NULL);
		ck_assert(n == 1000 ? access_groups_unpack(packed, NULL) == n : packed.len < 0);
	}
}
END_TEST

START_TEST(malformed_packed_groups_are_refused)
{
	const struct rk_str bad[] = { rk_lit("Group:a"), rk_lit("Group:\0"), rk_lit("User:root\0"),
		rk_lit("Group:b\0Group:a\0"), rk_lit("Group:a\0Group:a\0") };

	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_ptr_null(access_who_with_groups(rk_lit("User:a"), rk_lit(""), bad[i]));
}
END_TEST

START_TEST(a_large_directory)
{
	struct access_directory *d = access_book_directory(book);

	for (int i = 0; i < 100000; i++)
		access_directory_set(d, rk_arena_print(&arena, "%06d", i), rk_arena_print(&arena, "User:all; User:%d ;User:all", i));
	access_directory_set(d, rk_lit("000007"), rk_lit("User:8"));
	ck_assert_uint_eq(access_directory_groups(d, rk_lit("User:all")).count, 99999);
	ck_assert_uint_eq(access_directory_groups(d, rk_lit("User:7")).count, 0);
	ck_assert_uint_eq(access_directory_groups(d, rk_lit("User:8")).count, 2);
	ck_assert(access_groups_contain(access_directory_groups(d, rk_lit("User:8")), rk_lit("Group:000007")));
}
END_TEST

static uint32_t
below(uint32_t n)
{
	static uint64_t counter;

	counter++;
	return (uint32_t)(rk_hash(&counter, sizeof counter, 0) % n);
}

/* The reference has no groups: it gets each ACL for the user if the user is a member, and for a stranger otherwise. */
START_TEST(a_group_acl_acts_like_an_acl_for_each_member)
{
	const char *names[] = { "*", "t", "to", "top", "other" };
	struct access_book *reference = access_book_new(RK_STR_NULL, false);
	struct access_who *who = access_who_with_groups(rk_lit("User:a"), rk_lit("10.0.0.1:1"),
	    rk_lit("Group:g0\0Group:g1\0"));
	bool enabled = _i == 1;

	access_book_ready(reference);
	access_directory_set(access_book_directory(book), rk_lit("g2"), rk_lit("User:b;User:a"));
	access_directory_set(access_book_directory(book), rk_lit("g3"), rk_lit("User:b"));
	if (!enabled)
		access_book_set_directory(book, NULL);
	for (int round = 0; round < 20000; round++) {
		uint32_t g = below(6);
		struct access_acl a = { .id = { { (uint8_t)below(10) } }, .kind = ACCESS_TOPIC, .name = rk_str_of(names[below(5)]),
			.pattern = (uint8_t)(ACCESS_LITERAL + below(2)), .op = (uint8_t)(ACCESS_ALL + below(10)),
			.permission = below(4) == 0 ? ACCESS_DENY : ACCESS_ALLOW, .host = rk_str_of(below(5) == 0 ? "10.0.0.2" : "*"),
			.principal = g == 5 ? who->principal : rk_arena_print(&arena, "Group:g%u", g) };
		enum access_op op = ACCESS_READ + below(9);
		rk_assert(access_book_add(book, &a) == RK_OK);
		a.principal = g == 5 || (enabled && g <= 2) ? who->principal : rk_lit("User:stranger");
		rk_assert(access_book_add(reference, &a) == RK_OK);
		ck_assert_int_eq(access_ops_of(book, who, ACCESS_TOPIC, rk_lit("top")),
		    access_ops_of(reference, who, ACCESS_TOPIC, rk_lit("top")));
		ck_assert(access_may_any(book, who, op, ACCESS_TOPIC) == access_may_any(reference, who, op, ACCESS_TOPIC));
		ck_assert(access_may_all(book, who, op, ACCESS_TOPIC) == access_may_all(reference, who, op, ACCESS_TOPIC));
	}
	access_who_drop(who);
	access_book_free(reference);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("user groups");
	TCase *c = tcase_create("user groups");

	tcase_add_checked_fixture(c, setup, teardown);
	tcase_add_test(c, paths);
	tcase_add_test(c, a_claim_is_never_used_in_part);
	tcase_add_test(c, malformed_packed_groups_are_refused);
	tcase_add_test(c, a_large_directory);
	tcase_add_loop_test(c, a_group_acl_acts_like_an_acl_for_each_member, 0, 2);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
