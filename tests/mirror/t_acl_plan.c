/* t_acl_plan.c - random histories of ACLs in two clusters, judged by the authorizer. */
#include "src/mirror/sync/acl_plan.h"
#include "tests/claim.h"

enum { ACLS_MAX = 400, HISTORIES = 400, CHANGES = 25 };
#define EACH(x, array) for (const char *const *x = array; x < array + rk_countof(array); x++)

static const char *const names[] = { "a", "ab", "abc", "b", "ba", "c" }, *const users[] = { "User:x", "User:y" };
static struct cluster {
	struct sync_acl at[ACLS_MAX];
	int32_t len;
} source, here;
static enum role { ABSENT, MIRRORED, STOPPED, OWN } roles[rk_countof(names)];
static bool unrestricted, allows_everyone, selects_denies;
static struct rk_arena arena;
static uint64_t state;

static void
begin(void)
{
	rk_arena_init(&arena, 1 << 30);
}

static void
end(void)
{
	rk_arena_free(&arena);
}

static uint32_t
below(uint32_t n)
{
	state = state * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(state >> 33) % n;
}

static bool
equal(const struct access_acl *a, const struct access_acl *b)
{
	return a->pattern == b->pattern && a->op == b->op && a->permission == b->permission && rk_str_eq(a->name, b->name)
	    && rk_str_eq(a->principal, b->principal);
}

static void
add(struct cluster *c, struct access_acl a, bool owned)
{
	for (int32_t i = 0; i < c->len; i++)
		if (equal(&c->at[i].acl, &a))
			return;
	ck_assert_int_lt(c->len, ACLS_MAX);
	c->at[c->len++] = (struct sync_acl){ .acl = a, .owned = owned, .copied = owned, .unrestricted = unrestricted,
		.selected = selects_denies || a.permission == ACCESS_ALLOW };
}

static struct access_acl
some_acl(void)
{
	static const uint8_t ops[] = { ACCESS_READ, ACCESS_DESCRIBE, ACCESS_ALL };
	bool wildcard = below(5) == 0;

	return (struct access_acl){ .kind = ACCESS_TOPIC, .op = ops[below(3)], .host = rk_lit("*"),
		.pattern = wildcard || below(2) ? ACCESS_LITERAL : ACCESS_PREFIXED,
		.permission = below(3) ? ACCESS_ALLOW : ACCESS_DENY,
		.name = rk_str_of(wildcard ? "*" : names[below(rk_countof(names))]),
		.principal = rk_str_of(below(4) ? users[below(2)] : "User:*") };
}

/* One bit for each user, operation and topic. */
static uint32_t
rights(const struct cluster *c, bool everyone)
{
	struct access_book *book = access_book_new(rk_lit(""), everyone);
	uint32_t bits = 0, bit = 1;

	access_book_ready(book);
	for (int32_t i = 0; i < c->len; i++) {
		struct access_acl a = c->at[i].acl;
		rk_put32(a.id.id, (uint32_t)i + 1);
		ck_assert_int_eq(access_book_add(book, &a), RK_OK);
	}
	EACH(name, names)
		EACH(user, users) {
			struct access_who who = { .principal = rk_str_of(*user), .host = "10.0.0.1" };
			bits |= access_may(book, &who, ACCESS_READ, ACCESS_TOPIC, rk_str_of(*name)) ? bit : 0;
			bits |= access_may(book, &who, ACCESS_DESCRIBE, ACCESS_TOPIC, rk_str_of(*name)) ? bit << 1 : 0;
			bit <<= 2;
		}
	access_book_free(book);
	return bits;
}

static uint32_t
bits_of(enum role role)
{
	uint32_t bits = 0;

	for (size_t i = 0; i < rk_countof(names); i++)
		bits |= roles[i] == role ? 15u << 4 * i : 0;
	return bits;
}

static struct sync_acl_plan
plan(void)
{
	struct sync_acl_plan p = { .arena = &arena, .allows_everyone = allows_everyone };
	struct sync_acl_list *lists[] = { [MIRRORED] = &p.mirrored, [STOPPED] = &p.stopped, [OWN] = &p.own };

	rk_arena_reset(&arena);
	for (int32_t i = 0; i < source.len; i++)
		mirror_sync_acl_append(&arena, &p.source, source.at[i]);
	for (int32_t i = 0; i < here.len; i++)
		mirror_sync_acl_append(&arena, &p.local, here.at[i]);
	for (size_t i = 0; i < rk_countof(names); i++)
		if (roles[i] != ABSENT)
			mirror_sync_acl_append(&arena, lists[roles[i]],
			    (struct sync_acl){ .acl = { .kind = ACCESS_TOPIC, .pattern = ACCESS_LITERAL, .name = rk_str_of(names[i]) } });
	ck_assert(mirror_sync_acl_plan(&p));
	return p;
}

/* The coordinator's two passes. Returns whether anything changed. */
static bool
apply(const struct sync_acl_plan *p, bool late)
{
	bool changed = false;

	here.len = 0;
	for (const struct sync_acl *l = p->local.at; l != NULL && l < p->local.at + p->local.len; l++)
		if (late ? l->revoked || l->too_wide : l->revoked && l->acl.permission == ACCESS_ALLOW)
			changed = true;
		else
			add(&here, l->acl, l->owned);
	for (int32_t i = 0; i < p->added.len; i++)
		if (late || p->added.at[i].acl.permission == ACCESS_DENY)
			add(&here, p->added.at[i].acl, true);
	return changed || p->added.len > 0;
}

static void
sync_and_check(bool has_local_acls)
{
	uint32_t before = rights(&here, allows_everyone), there = rights(&source, false), after = 0;
	struct sync_acl_plan p = plan();

	for (int late = 0; late < 2; late++) {
		(void)apply(&p, late);
		after = rights(&here, allows_everyone);
		if (!has_local_acls || late == 0)
			ck_assert_msg((after & ~before & ~there) == 0, "a right that the source denies was gained");
		ck_assert_msg(((after ^ before) & bits_of(STOPPED)) == 0, "a stopped topic's rights changed");
		ck_assert_msg(unrestricted || ((after ^ before) & ~bits_of(MIRRORED)) == 0, "another topic's rights changed");
	}
	if (!has_local_acls && !allows_everyone && (!unrestricted || bits_of(STOPPED) == 0) && selects_denies)
		ck_assert_uint_eq(after & bits_of(MIRRORED), there & bits_of(MIRRORED));
	if (has_local_acls) { /* removing a DENY may uncover only what the source allows as well */
		struct cluster allows = { .len = 0 };
		for (int32_t i = 0; i < source.len; i++)
			if (source.at[i].acl.permission == ACCESS_ALLOW)
				add(&allows, source.at[i].acl, false);
		ck_assert_uint_eq(after & ~before & ~(selects_denies ? there : rights(&allows, false)), 0);
	}
	p = plan();
	ck_assert_msg(allows_everyone || !apply(&p, true), "the second round changes something");
}

START_TEST(nobody_gains_a_right_that_the_source_denies_or_on_what_is_not_mirrored)
{
	for (uint64_t seed = 1; seed <= HISTORIES; seed++) {
		state = seed;
		source.len = here.len = 0;
		unrestricted = below(3) == 0;
		allows_everyone = below(4) == 0;
		selects_denies = below(4) != 0;
		for (size_t i = 0; i < rk_countof(names); i++)
			roles[i] = below(2) ? MIRRORED : below(2) ? OWN : ABSENT;
		for (uint32_t n = below(2) * below(5); n > 0; n--)
			add(&here, some_acl(), false);
		bool has_local_acls = here.len > 0;
		for (int change = 0; change < CHANGES; change++) {
			enum role *role = &roles[below(rk_countof(names))];
			*role = *role == MIRRORED && below(15) == 0 ? STOPPED : *role;
			for (uint32_t n = 1 + below(3); n > 0; n--) {
				uint32_t i = below(10);
				if (i < (uint32_t)source.len)
					source.at[i] = source.at[--source.len];
				else
					add(&source, some_acl(), false);
			}
			sync_and_check(has_local_acls);
		}
	}
}
END_TEST

static struct sync_acl *
put(struct sync_acl_list *l, enum access_kind kind, const char *name, uint8_t permission)
{
	mirror_sync_acl_append(&arena, l, (struct sync_acl){ .selected = true, .acl = { .kind = (uint8_t)kind,
		.pattern = ACCESS_LITERAL, .op = ACCESS_ALL, .permission = permission, .name = rk_str_of(name),
		.principal = rk_lit("User:x"), .host = rk_lit("*") } });
	return &l->at[l->len - 1];
}

static struct sync_acl_plan
mirror_of_a(void)
{
	struct sync_acl_plan p = { .arena = &arena };

	put(&p.mirrored, ACCESS_TOPIC, "a", 0);
	return p;
}

START_TEST(a_narrowed_copy_does_not_flow_back)
{
	struct sync_acl_plan p = mirror_of_a();

	put(&p.source, ACCESS_TOPIC, "a", ACCESS_ALLOW);
	put(&p.local, ACCESS_TOPIC, "*", ACCESS_ALLOW);
	ck_assert(mirror_sync_acl_plan(&p) && p.added.len == 0 && p.covered.len == 1);
}
END_TEST

START_TEST(a_whole_cluster_has_no_rights_on_an_excluded_topic)
{
	struct sync_acl_plan p = mirror_of_a();

	p.whole_cluster = true;
	put(&p.source, ACCESS_TOPIC, "secret", ACCESS_ALLOW);
	ck_assert(mirror_sync_acl_plan(&p) && p.added.len == 0 && p.source.at->note == SYNC_ACL_HELD);
}
END_TEST

START_TEST(a_revoked_copy_on_a_local_topic_is_reported_unless_it_is_stopped)
{
	for (int stopped = 0; stopped < 2; stopped++) {
		struct sync_acl_plan p = mirror_of_a();
		put(stopped ? &p.stopped : &p.own, ACCESS_TOPIC, "b", 0);
		put(&p.local, ACCESS_TOPIC, "b", ACCESS_ALLOW)->owned = true;
		ck_assert(mirror_sync_acl_plan(&p) && !p.local.at->revoked);
		ck_assert_int_eq(p.local.at->note, stopped ? SYNC_ACL_NO_NOTE : SYNC_ACL_FROZEN);
	}
}
END_TEST

START_TEST(a_deny_overrides_the_wildcard_of_an_earlier_release)
{
	static const enum access_kind kinds[] = { ACCESS_TOPIC, ACCESS_GROUP, ACCESS_TRANSACTIONAL_ID };

	for (size_t i = 0; i < rk_countof(kinds); i++) {
		struct sync_acl_plan p = mirror_of_a();
		put(&p.source, kinds[i], "*", ACCESS_ALLOW)->selected = false;
		put(&p.source, kinds[i], "a", ACCESS_DENY)->selected = false;
		put(&p.local, kinds[i], "*", ACCESS_ALLOW);
		ck_assert(mirror_sync_acl_plan(&p) && p.added.len == 1 && p.added.at->acl.permission == ACCESS_DENY);
	}
}
END_TEST

START_TEST(a_deny_on_the_cluster_is_not_copied_unless_it_is_selected)
{
	static const enum access_kind kinds[] = { ACCESS_CLUSTER, ACCESS_USER, ACCESS_DELEGATION_TOKEN };

	for (size_t i = 0; i < 2 * rk_countof(kinds); i++) {
		struct sync_acl_plan p = mirror_of_a();
		bool selected = i % 2 == 1;
		put(&p.source, kinds[i / 2], "kafka-cluster", ACCESS_ALLOW)->selected = false;
		struct sync_acl *deny = put(&p.source, kinds[i / 2], "kafka-cluster", ACCESS_DENY);
		deny->selected = selected;
		deny->unrestricted = true; /* as the coordinator marks these types */
		put(&p.local, kinds[i / 2], "kafka-cluster", ACCESS_ALLOW);
		ck_assert(mirror_sync_acl_plan(&p) && p.added.len == selected);
	}
}
END_TEST

START_TEST(a_copy_that_is_no_longer_wanted_is_removed_or_reported)
{
	static const struct {
		enum access_kind kind;
		const char *name;
		bool excluded, stopped, groups_unknown, removed, reported;
	} cases[] = {
		{ ACCESS_GROUP, "*", .removed = true },
		{ ACCESS_GROUP, "*", .groups_unknown = true },
		{ ACCESS_GROUP, "*", .stopped = true, .reported = true },
		{ ACCESS_GROUP, "moved", .stopped = true },
		{ ACCESS_TRANSACTIONAL_ID, "*", .removed = true },
		{ ACCESS_TRANSACTIONAL_ID, "tx", .reported = true },
		{ ACCESS_TOPIC, "a", .excluded = true, .reported = true },
	};

	for (size_t i = 0; i < rk_countof(cases); i++) {
		struct sync_acl_plan p = mirror_of_a();
		p.groups_unknown = cases[i].groups_unknown;
		if (cases[i].stopped)
			put(&p.stopped, ACCESS_TOPIC, "b", 0);
		put(&p.source, cases[i].kind, cases[i].name, ACCESS_ALLOW)->selected = !cases[i].excluded;
		put(&p.local, cases[i].kind, cases[i].name, ACCESS_ALLOW)->owned = true;
		ck_assert(mirror_sync_acl_plan(&p));
		ck_assert_msg(p.local.at->too_wide == cases[i].removed
		    && (p.local.at->note == SYNC_ACL_UNWANTED) == cases[i].reported, "case %zu", i);
	}
}
END_TEST

START_TEST(the_work_is_bounded)
{
	struct sync_acl_plan p = { .arena = &arena };
	struct access_acl a = { .kind = ACCESS_TOPIC, .pattern = ACCESS_LITERAL, .op = ACCESS_READ, .host = rk_lit("*"),
		.permission = ACCESS_ALLOW };

	for (int i = 0; i < 2000; i++) {
		a.name = a.principal = rk_arena_print(&arena, "User:%d", i);
		mirror_sync_acl_append(&arena, &p.mirrored, (struct sync_acl){ .acl = a });
		a.name = rk_lit("*");
		mirror_sync_acl_append(&arena, &p.source, (struct sync_acl){ .acl = a, .selected = true });
	}
	ck_assert(!mirror_sync_acl_plan(&p) && !arena.over);
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { nobody_gains_a_right_that_the_source_denies_or_on_what_is_not_mirrored,
		a_narrowed_copy_does_not_flow_back, a_whole_cluster_has_no_rights_on_an_excluded_topic,
		a_revoked_copy_on_a_local_topic_is_reported_unless_it_is_stopped,
		a_deny_overrides_the_wildcard_of_an_earlier_release, a_copy_that_is_no_longer_wanted_is_removed_or_reported,
		a_deny_on_the_cluster_is_not_copied_unless_it_is_selected, the_work_is_bounded };

	return claims("mirror_acl_plan", tests, rk_countof(tests), begin, end);
}
