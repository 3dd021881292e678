/* t_mirror_acls.c - the controller's guards of a mirror's ACLs, and of its deleted topics. */
#include "protocol/gen/delete_topics.h"
#include "src/access/acl.h"
#include "tests/meta/mirror_help.h"

enum { ADD, REMOVE };

static enum rk_err
change(const char *mirror, int32_t stopped, bool remove, int8_t permission)
{
	struct kp_update_mirror_topics_req_acls acl = { remove, ACCESS_TOPIC, rk_lit("a"), ACCESS_LITERAL, rk_lit("User:x"),
		rk_lit("*"), ACCESS_READ, permission };
	struct kp_update_mirror_topics_req q = { .mirror = rk_str_of(mirror), .source_cluster_id = rk_lit("there"),
		.stopped_topics = stopped, .acls = { &acl, 1 } };
	struct kp_update_mirror_topics_res r = { 0 };
	struct kp_register_broker_record b;

	t_mirror_begin();
	q.broker_id = meta_mirror_coordinator(&t_plan.view, q.mirror);
	ck_assert(meta_broker(&t_plan.view, q.broker_id, &t_arena, &b));
	q.broker_epoch = b.broker_epoch;
	meta_update_mirror_topics(&t_plan, &q, &r);
	return t_mirror_commit(r.error_code != 0 ? r.error_code : r.acls.at->error_code, r.error_message);
}

static void
start(void)
{
	t_mirror_start();
	t_mirror.source_id = "there";
	expect(OK, t_configure(KP_MIRROR_ALTER, "dr", "sync.acls.enabled=true"));
	expect(OK, t_act(KP_MIRROR_START, ".*"));
	expect(OK, t_mirrored("a", 1));
	expect(OK, t_mirrored("b", 1));
}

START_TEST(a_request_from_before_a_stop_changes_no_acl)
{
	expect(OK, change("dr", 0, ADD, ACCESS_ALLOW));
	unchanged(OK, change("dr", 0, ADD, ACCESS_ALLOW));
	expect(OK, t_act(KP_MIRROR_STOP, "a"));
	unchanged(OPERATION_NOT_ATTEMPTED, change("dr", 0, REMOVE, ACCESS_ALLOW));
	expect(OK, t_act(KP_MIRROR_STOP, "b"));
	unchanged(OPERATION_NOT_ATTEMPTED, change("dr", 2, ADD, ACCESS_DENY));
}
END_TEST

/* It is a stored format. */
START_TEST(the_id_of_a_copy_never_changes)
{
	struct meta_acls it;
	char text[RK_UUID_TEXT];

	expect(OK, change("dr", 0, ADD, ACCESS_ALLOW));
	ck_assert(meta_acls_begin(&it, t_view()));
	ck_assert_str_eq(rk_uuid_text(it.acl.id, text), "c0vuTClB9R7_lwbbEyLt1w");
	meta_acls_end(&it);
}
END_TEST

START_TEST(a_mirror_removes_only_its_own_copies_and_no_deny_that_another_needs)
{
	struct meta_mirror_topic b = t_state("b");

	expect(OK, t_configure(KP_MIRROR_CREATE, "other",
	    "bootstrap.servers=s:1\nsync.acls.enabled=true\nsource.cluster.id=there"));
	strcpy(b.mirror, "other");
	t_mirror_begin();
	meta_mirror_plan_state(&t_plan, &b);
	expect(OK, t_mirror_commit(0, RK_STR_NULL));
	expect(OK, change("dr", 0, ADD, ACCESS_ALLOW));
	unchanged(OK, change("other", 0, ADD, ACCESS_ALLOW));
	unchanged(OK, change("other", 0, REMOVE, ACCESS_ALLOW));
	expect(OK, change("dr", 0, REMOVE, ACCESS_ALLOW));
	ck_assert_uint_eq(t_mirror.records, 1);
	expect(OK, change("dr", 0, ADD, ACCESS_DENY));
	expect(OK, change("other", 0, ADD, ACCESS_DENY));
	unchanged(OK, change("dr", 0, REMOVE, ACCESS_DENY));
	unchanged(OK, change("other", 0, REMOVE, ACCESS_DENY));
}
END_TEST

START_TEST(many_copies_are_handed_over_in_batches)
{
	struct kp_access_control_entry_record a = { meta_mirror_acl_owner(rk_lit("dr"), rk_lit("there")), ACCESS_TOPIC,
		.pattern_type = ACCESS_LITERAL, .principal = rk_lit("User:x"), .host = rk_lit("*"), .operation = ACCESS_READ,
		.permission_type = ACCESS_ALLOW };
	char name[16];

	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	t_mirror_begin();
	for (uint32_t i = 0; i < 12000; i++) {
		snprintf(name, sizeof name, "t%u", i);
		a.resource_name = rk_str_of(name);
		rk_put32(a.id.id + 12, i);
		meta_plan_add(&t_plan, KP_ACCESS_CONTROL_ENTRY_RECORD, &a);
	}
	expect(OK, t_mirror_commit(0, RK_STR_NULL));
	expect(THROTTLING_QUOTA_EXCEEDED, t_act(KP_MIRROR_DELETE, NULL));
	expect(THROTTLING_QUOTA_EXCEEDED, t_act(KP_MIRROR_DELETE, NULL));
	expect(OK, t_act(KP_MIRROR_DELETE, NULL));
}
END_TEST

START_TEST(a_new_mirror_of_the_same_name_does_not_own_the_old_copies)
{
	struct meta_acls it;

	expect(OK, change("dr", 0, ADD, ACCESS_ALLOW));
	expect(OK, t_act(KP_MIRROR_STOP, ".*"));
	expect(OK, t_act(KP_MIRROR_DELETE, NULL));
	ck_assert(meta_acls_begin(&it, t_view()));
	ck_assert(rk_str_is(it.acl.resource_name, "a") && rk_str_is(it.acl.principal, "User:x"));
	ck_assert(!meta_mirror_owns_acl(meta_mirror_acl_owner(rk_lit("dr"), rk_lit("there")), it.acl.id));
	ck_assert(!meta_acls_next(&it));
	meta_acls_end(&it);
}
END_TEST

static void
stop_and_delete(const char *topic)
{
	struct rk_str name = rk_str_of(topic);
	struct kp_delete_topics_res r = { 0 };

	expect(OK, t_act(KP_MIRROR_STOP, topic));
	t_mirror_begin();
	meta_delete_topics(&t_plan, 4, &(struct kp_delete_topics_req){ .topic_names = { &name, 1 }, .timeout_ms = 1000 }, &r);
	expect(OK, t_mirror_commit(r.responses.at->error_code, RK_STR_NULL));
}

START_TEST(a_late_request_does_not_bring_back_a_deleted_topic)
{
	stop_and_delete("a");
	expect(OK, t_act(KP_MIRROR_START, "a.*"));
	unchanged(POLICY_VIOLATION, t_mirrored("a", 1));
	t_ordinary("a", 1);
	unchanged(POLICY_VIOLATION, t_update(CLAIM, "a", .partition_count = 1));
	expect(OK, t_act(KP_MIRROR_START, "a"));
	expect(OK, t_update(CLAIM, "a", .partition_count = 1));
}
END_TEST

START_TEST(the_notes_end_with_their_mirror)
{
	stop_and_delete("a");
	stop_and_delete("b");
	ck_assert_int_eq(meta_mirror_deleted(t_view(), rk_lit("dr"), rk_lit("a"), t_topic("a").id), META_MIRROR_DELETED);
	expect(OK, t_act(KP_MIRROR_DELETE, NULL));
	ck_assert_int_eq(meta_mirror_deleted(t_view(), rk_lit("dr"), rk_lit("b"), (struct rk_uuid){ { 0 } }),
	    META_MIRROR_NOT_DELETED);
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { a_request_from_before_a_stop_changes_no_acl, the_id_of_a_copy_never_changes,
		a_mirror_removes_only_its_own_copies_and_no_deny_that_another_needs,
		many_copies_are_handed_over_in_batches, a_new_mirror_of_the_same_name_does_not_own_the_old_copies,
		a_late_request_does_not_bring_back_a_deleted_topic, the_notes_end_with_their_mirror };

	return claims("mirror_acls", tests, rk_countof(tests), start, t_mirror_stop);
}
