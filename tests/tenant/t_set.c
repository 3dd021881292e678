/* t_set.c - the definitions of tenants, their members, and the quotas that those share. */
#include "src/tenant/tenant.h"
#include "tests/claim.h"

static struct rk_arena arena;
static struct tenant_set *set, *previous;

static void
setup(void)
{
	rk_arena_init(&arena, SIZE_MAX);
	set = previous = NULL;
}

static void
teardown(void)
{
	tenant_set_free(set);
	tenant_set_free(previous);
	rk_arena_free(&arena);
}

/* Replaces the set with "NAME.KEY=VALUE|...", and returns the controller's objection, or "". */
static const char *
define(const char *text)
{
	struct conf_pair pairs[20];
	uint32_t count = 0;

	for (struct rk_str rest = rk_str_of(text), value, key; conf_cut(&rest, '|', &value) && conf_cut(&value, '=', &key);)
		pairs[count++] = (struct conf_pair){ rk_arena_print(&arena, CONF_TENANT_PREFIX "%.*s", key.len, key.at), value };
	tenant_set_free(previous);
	previous = set;
	set = tenant_set_new(pairs, count);
	struct rk_str why = tenant_validate(set, previous, &arena);
	return why.len < 0 ? "" : why.at;
}

static const char *
name_of(const struct tenant *t)
{
	return t == NULL ? "" : t->name.at;
}

START_TEST(mistakes_are_refused_with_their_cause)
{
	static const char *const cases[][2] = { { "a.prefix=x.|b.prefix=x.y", "'x.' of a and 'x.y' of b overlap;" },
		{ "a.prefix=x_y|b.prefix=x.", "'.' and '_' collide" }, { "a.prefix=x|b.prefix=x", "overlap" },
		{ "a.prefix=__con", "starts with a letter" }, { "a.prefix=", "is invalid" }, { "a.prefix=a*", "is invalid" },
		{ "a.groups.max=1", "no prefix" }, { "a b.prefix=a", "a name has" }, { "=x", "a name has" },
		{ "a.prefix=a|a.storage=1", "storage.bytes.max" }, { "a.prefix=a|a.producer_byte_rate=0", "at least 1" },
		{ "a.prefix=a|a.groups.max=-1", "at least 0" }, { "a.prefix=a|a.principals=alice", "write User:NAME" },
		{ "a.prefix=a|a.principals=User:*", "any tenant" }, { "a.prefix=a|a.principals=User:ANONYMOUS", "any tenant" },
		{ "a.prefix=a|a.principals=User:x,User:y", "semicolons" },
		{ "a.prefix=a|a.principals=User:x|b.prefix=b|b.principals=User:y; User:x", "both a and b" } };

	for (size_t i = 0; i < rk_countof(cases); i++) {
		ck_assert_str_eq(define(""), "");
		const char *why = define(cases[i][0]);
		ck_assert_msg(strstr(why, cases[i][1]) != NULL, "%s: %s", cases[i][0], why);
	}
}
END_TEST

START_TEST(a_stored_mistake_disables_no_other_limit_and_blocks_no_other_change)
{
	ck_assert_str_ne(define("a.prefix=a|a.later=1|a.groups.max=0"), "");
	ck_assert(tenant_at_limit(tenant_of_resource(set, rk_lit("ab")), TENANT_GROUPS));
	ck_assert_str_eq(define("a.prefix=a|a.later=1|a.groups.max=5|b.prefix=b"), "");
	ck_assert_str_ne(define("a.prefix=a|a.later=1|a.groups.max=x|b.prefix=b"), "");
}
END_TEST

START_TEST(the_limit_on_tenants_holds_and_each_finds_its_names)
{
	enum { MANY = 10 * TENANT_COUNT_MAX };
	struct conf_pair *pairs = rk_arena_get(&arena, MANY, sizeof *pairs);

	for (int i = 0; i < MANY; i++)
		pairs[i] = (struct conf_pair){ rk_arena_print(&arena, CONF_TENANT_PREFIX "t%d.prefix", i),
			rk_arena_print(&arena, "t%d.", i) };
	previous = tenant_set_new(pairs, MANY);
	ck_assert_ptr_nonnull(strstr(tenant_validate(previous, NULL, &arena).at, "10000 tenants"));
	set = tenant_set_new(pairs, TENANT_COUNT_MAX);
	ck_assert_int_lt(tenant_validate(set, NULL, &arena).len, 0);
	for (int i = 0; i < TENANT_COUNT_MAX; i += 7) {
		ck_assert(rk_str_eq(tenant_of_resource(set, rk_arena_print(&arena, "t%d.x", i))->prefix, pairs[i].value));
		ck_assert_ptr_null(tenant_of_resource(set, rk_arena_print(&arena, "t%d_x", i)));
	}
}
END_TEST

static const char *
member(const struct access_book *acls, const char *principal, struct rk_str claimed)
{
	struct access_who *who = access_who_with_groups(rk_str_of(principal), rk_lit(""), claimed);
	const char *name = name_of(tenant_find_member(set, acls, who));

	access_who_drop(who);
	return name;
}

START_TEST(a_user_comes_before_listed_groups_and_those_before_claimed_ones)
{
	struct access_book *acls = access_book_new(rk_lit("User:root"), false);
	const struct rk_str claim = rk_lit("Group:claimed\0");

	ck_assert_str_eq(define("c.prefix=c|c.principals=User:u;User:root|b.prefix=b|b.principals=Group:listed|a.prefix=a|"
	    "a.principals=Group:claimed"), "");
	ck_assert_str_eq(member(acls, "User:w", claim), ""); /* user groups are disabled */
	access_book_set_directory(acls, access_directory_new());
	access_directory_set(access_book_directory(acls), rk_lit("listed"), rk_lit("User:u;User:v"));
	ck_assert_str_eq(member(acls, "User:u", claim), "c");
	ck_assert_str_eq(member(acls, "User:v", claim), "b");
	ck_assert_str_eq(member(acls, "User:w", claim), "a");
	ck_assert_str_eq(member(acls, "User:w", RK_STR_NULL), "");
	ck_assert_str_eq(member(acls, "User:root", claim), "");
	ck_assert_str_eq(member(acls, "Group:listed", RK_STR_NULL), "");
	access_book_free(acls);
}
END_TEST

START_TEST(reports_are_replaced_kept_across_changes_and_expire)
{
	define("a.prefix=a|a.storage.bytes.max=100");
	tenant_report_bytes(set->at[0], 2, INT64_MAX, 0);
	tenant_report_bytes(set->at[0], 3, INT64_MAX, 0);
	tenant_report_bytes(set->at[0], 2, 30, 10);
	tenant_report_bytes(set->at[0], 3, 60, 20);
	ck_assert(!tenant_at_limit(set->at[0], TENANT_STORAGE));
	const struct conf_pair lower[] = { { rk_lit(CONF_TENANT_PREFIX "a.prefix"), rk_lit("a") },
		{ rk_lit(CONF_TENANT_PREFIX "a.storage.bytes.max"), rk_lit("90") } };
	ck_assert(tenant_set_update(set, lower, 2, false, NULL, NULL));
	ck_assert(tenant_at_limit(set->at[0], TENANT_STORAGE));
	tenant_expire_reports(set->at[0], 15);
	ck_assert_int_eq(tenant_used(set->at[0], TENANT_STORAGE), 60);
}
END_TEST

static void
set_quota(struct quota_book *b, enum quota_kind kind, const char *user, double limit)
{
	ck_assert_int_eq(access_quota_set(b, kind, (struct quota_part){ QUOTA_NAMED, rk_str_of(user) },
	    (struct quota_part){ .is = QUOTA_ABSENT }, limit), RK_OK);
}

START_TEST(members_share_a_quota_and_keep_their_own)
{
	struct quota_book *b = access_quota_new(11, 1000);
	const struct quota_who shop = { .user = rk_lit("shop") }, alice = { .user = rk_lit("alice"), .tenant = &shop },
	    bob = { .user = rk_lit("bob"), .tenant = &shop };
	int64_t wait_ms;

	for (int kind = 0; kind < QUOTA_KINDS; kind++) {
		set_quota(access_quota_tenants(b), kind, "shop", 100);
		ck_assert(access_quota_any(b, kind));
		set_quota(b, kind, "bob", 10);
	}
	ck_assert_int_gt(access_quota_use(b, QUOTA_PRODUCE, bob, 500, 0), 0);
	ck_assert_int_eq(access_quota_use(b, QUOTA_PRODUCE, alice, 400, 0), 0);
	ck_assert_int_gt(access_quota_use(b, QUOTA_PRODUCE, alice, 400, 0), 0);
	ck_assert_int_eq(access_quota_use(b, QUOTA_PRODUCE, shop, 5000, 0), 0); /* a user with the tenant's name */
	access_quota_count(b, QUOTA_REQUEST, bob, 2000, 0);
	ck_assert_int_gt(access_quota_use(b, QUOTA_REQUEST, alice, 1, 0), 0);
	ck_assert_int_eq(access_quota_use(b, QUOTA_FETCH, bob, 300, 0), 0);
	ck_assert_double_eq(access_quota_most(b, QUOTA_FETCH, alice, 5000, 0), 700);
	access_quota_give_back(b, QUOTA_FETCH, bob, 300, 0);
	ck_assert_double_eq(access_quota_most(b, QUOTA_FETCH, alice, 5000, 0), 1000);
	ck_assert(access_quota_change(b, bob, 600, true, 0, &wait_ms));
	ck_assert(!access_quota_change(b, bob, 5000, true, 0, &wait_ms));
	ck_assert(access_quota_change(b, alice, 600, true, 0, &wait_ms));
	ck_assert(!access_quota_change(b, alice, 1, true, 0, &wait_ms));
	ck_assert_int_eq(wait_ms, 1000);
	access_quota_free(b);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { mistakes_are_refused_with_their_cause,
		a_stored_mistake_disables_no_other_limit_and_blocks_no_other_change,
		the_limit_on_tenants_holds_and_each_finds_its_names, a_user_comes_before_listed_groups_and_those_before_claimed_ones,
		reports_are_replaced_kept_across_changes_and_expire, members_share_a_quota_and_keep_their_own };

	return claims("tenants", all, rk_countof(all), setup, teardown);
}
