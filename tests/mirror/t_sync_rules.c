/* t_sync_rules.c - what a mirror copies: patterns, loops, configs, offsets and ACL rules. */
#include "src/mirror/sync/rules.h"
#include "tests/claim.h"

static struct rk_arena arena;

static void
begin(void)
{
	rk_arena_init(&arena, 1 << 20);
}

static void
end(void)
{
	rk_arena_free(&arena);
}

START_TEST(plain_names_are_found_among_patterns)
{
	struct sync_patterns p;

	mirror_sync_patterns_init(&p, &arena, rk_lit("a\\.b, c.*, d\\w, e.f"));
	ck_assert(rk_str_is(p.names->text, "e.f") && rk_str_is(p.names->next->text, "a.b"));
	ck_assert_ptr_null(p.names->next->next);
	ck_assert(mirror_sync_patterns_match(&p, rk_lit("cat")) && !mirror_sync_patterns_match(&p, rk_lit("axb")));
	mirror_sync_patterns_free(&p);
}
END_TEST

START_TEST(a_slow_pattern_is_an_error)
{
	struct sync_patterns p;

	mirror_sync_patterns_init(&p, &arena, rk_lit("(a+)+[bc]"));
	ck_assert_int_eq(p.error.len, 0);
	ck_assert(!mirror_sync_patterns_match(&p, rk_lit("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa")));
	ck_assert_int_gt(p.error.len, 0);
	mirror_sync_patterns_free(&p);
}
END_TEST

static bool
loops(struct sync_origin origin, const char *name, const char *prefix)
{
	return mirror_sync_loop(&origin, rk_str_of(name), rk_str_of(prefix), rk_lit("here")) != NULL;
}

START_TEST(loops_are_skipped_but_chains_are_not)
{
	struct sync_origin far = { .active = true, .renamed = true, .cluster_id = rk_lit("far") };

	ck_assert(loops((struct sync_origin){ .active = true, .cluster_id = rk_lit("here") }, "t", ""));
	ck_assert(!loops((struct sync_origin){ .stopped = true, .cluster_id = rk_lit("here") }, "t", ""));
	ck_assert(loops(far, "far.t", "a.") && !loops(far, "far.t", ""));
	ck_assert(loops((struct sync_origin){ 0 }, "a.t", "a.") && !loops((struct sync_origin){ 0 }, "data.t", "a."));
	ck_assert(mirror_sync_prefix_at(rk_lit("b.a.t"), 2, rk_lit("a.")));
	ck_assert(!mirror_sync_prefix_at(rk_lit("data.t"), 3, rk_lit("a.")));
}
END_TEST

START_TEST(overrides_and_defaults_that_guard_data_are_copied)
{
	static const struct {
		const char *key, *value, *local;
		bool overridden;
		enum sync_config_action action;
	} cases[] = {
		{ "retention.ms", "1000", NULL, true, SYNC_CONFIG_SET },
		{ "retention.ms", "1000", NULL, false, SYNC_CONFIG_SET },
		{ "retention.ms", "1000", "5", false, SYNC_CONFIG_SET },
		{ "retention.ms", "1000", "1000", false, SYNC_CONFIG_KEEP },
		{ "cleanup.policy", "delete", NULL, false, SYNC_CONFIG_SET },
		{ "cleanup.policy", "", NULL, false, SYNC_CONFIG_SET },
		{ "max.message.bytes", "0", "5", false, SYNC_CONFIG_REMOVE },
		{ "max.message.bytes", "5", NULL, false, SYNC_CONFIG_SET },
		{ "retention.ms", "-1", NULL, false, SYNC_CONFIG_SET },
		{ "retention.ms", "-1", "-1", false, SYNC_CONFIG_KEEP },
		{ "retention.ms", NULL, "5", true, SYNC_CONFIG_KEEP },
		{ "cleanup.policy", "compact", NULL, false, SYNC_CONFIG_SET },
		{ "segment.ms", "7", NULL, false, SYNC_CONFIG_KEEP },
		{ "segment.ms", "7", "7", false, SYNC_CONFIG_REMOVE },
		{ "segment.bytes", "100", NULL, true, SYNC_CONFIG_INVALID },
		{ "message.format.version", "2.1", NULL, true, SYNC_CONFIG_INVALID },
		{ "message.format.version", "2.1", NULL, false, SYNC_CONFIG_KEEP },
		{ "remote.storage.enable", "true", NULL, true, SYNC_CONFIG_KEEP },
		{ "mirror.name", "m", NULL, true, SYNC_CONFIG_KEEP },
	};
	const struct conf_topic defaults = { .retention_ms = 1000, .cleanup_policy = CONF_DELETE };

	for (size_t i = 0; i < rk_countof(cases); i++) {
		struct conf_pair source = { rk_str_of(cases[i].key), rk_str_of(cases[i].value) };
		ck_assert_msg(mirror_sync_config_action(&defaults, source, cases[i].overridden, rk_str_of(cases[i].local))
		    == cases[i].action, "case %zu", i);
	}
}
END_TEST

START_TEST(a_commit_stays_within_the_local_log)
{
	struct sync_commit source = { 10, 5, rk_lit("m") };

	ck_assert_int_eq(mirror_sync_clamp(source, 10, 5).epoch, 5);
	ck_assert_int_eq(mirror_sync_clamp(source, 11, 4).offset, 10);
	ck_assert_int_eq(mirror_sync_clamp(source, 11, 4).epoch, -1);
	ck_assert_int_eq(mirror_sync_clamp(source, 9, 5).offset, 9);
	ck_assert_int_eq(mirror_sync_clamp(source, 9, 5).epoch, -1);
}
END_TEST

/* 1: selected; 0: not selected; -1: not selected, because a rule is invalid. */
static int
selects(const char *include, const char *exclude, enum access_kind kind)
{
	struct access_acl acl = { .kind = (uint8_t)kind, .op = ACCESS_DESCRIBE_CONFIGS, .permission = ACCESS_ALLOW,
		.name = rk_lit("orders"), .principal = rk_lit("User:CN=a,O=b") };
	struct sync_acl_rules in, out;

	mirror_sync_acl_rules_init(&in, &arena, rk_str_of(include));
	mirror_sync_acl_rules_init(&out, &arena, rk_str_of(exclude));
	int result = mirror_sync_acl_selected(&in, &out, &acl) ? 1 : -(in.error.len > 0 || out.error.len > 0);
	mirror_sync_acl_rules_free(&in);
	mirror_sync_acl_rules_free(&out);
	return result;
}

START_TEST(every_field_of_an_acl_rule_counts)
{
	ck_assert_int_eq(selects("topic; ord.* ;DESCRIBE_CONFIGS;Allow;User:CN=a[,]O=b", "", ACCESS_TOPIC), 1);
	ck_assert_int_eq(selects("GROUP, ;ord, ;;Describe, ;;;DENY, ;;;;User:a", "", ACCESS_TOPIC), 0);
	ck_assert_int_eq(selects("TransactionalId;*;*;*;*", "", ACCESS_TRANSACTIONAL_ID), 1);
	ck_assert_int_eq(selects(".*", ";orders", ACCESS_GROUP), 0);
	ck_assert_int_eq(selects(".*", "", ACCESS_CLUSTER), 0);
	ck_assert_int_eq(selects(".*,CLUSTER", "", ACCESS_USER), 0);
	ck_assert_int_eq(selects(".*", "", ACCESS_DELEGATION_TOKEN), 0);
	ck_assert_int_eq(selects("USER", "", ACCESS_USER), 1);
	ck_assert_int_eq(selects(".*,CLUSTER", "", ACCESS_CLUSTER), 1);
	ck_assert_int_eq(selects("CLUSTER", ";;;;User:CN.*", ACCESS_CLUSTER), 0);
}
END_TEST

START_TEST(an_invalid_acl_rule_selects_nothing)
{
	static const char *const invalid[] = { "TOPICS", ";(", ";;Reed", ";;;maybe", ";;;;;host" };

	for (size_t i = 0; i < rk_countof(invalid); i++) {
		ck_assert_int_eq(selects(invalid[i], "", ACCESS_TOPIC), -1);
		ck_assert_int_eq(selects(".*", invalid[i], ACCESS_TOPIC), -1);
	}
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { plain_names_are_found_among_patterns, a_slow_pattern_is_an_error,
		loops_are_skipped_but_chains_are_not, overrides_and_defaults_that_guard_data_are_copied,
		a_commit_stays_within_the_local_log, every_field_of_an_acl_rule_counts, an_invalid_acl_rule_selects_nothing };

	return claims("mirror_sync_rules", tests, rk_countof(tests), begin, end);
}
