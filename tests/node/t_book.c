/* t_book.c - claims about the ACLs by which a node judges: they are those of the committed image, at once. */
#include "protocol/batch.h"
#include "src/access/acl.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "tests/meta/meta_help.h"

static struct node *node;
static struct access_who *alice;

static void
begin(const char *authorizer)
{
	static struct rk_arena a;
	char class[128];
	const char *const set[] = { "node.id=1", "process.roles=broker,controller",
		"controller.quorum.voters=1@localhost:9093", "listeners=PLAINTEXT://:9092,CONTROLLER://:9093",
		"controller.listener.names=CONTROLLER", "super.users=User:root", class };
	struct conf_notes notes = { .arena = &a };

	snprintf(class, sizeof class, "authorizer.class.name=%s", authorizer);
	t_start();
	t_bootstrap();
	rk_arena_init(&a, 1u << 20);
	node = calloc(1, sizeof *node);
	node->env = &t_env;
	node->image = t_image;
	node->conf = conf_make(set, rk_countof(set), &notes);
	ck_assert_ptr_nonnull(node->conf);
	alice = access_who_new(rk_lit("User:alice"), rk_lit("127.0.0.1:5"));
	node_book_open(node);
	if (node->shared.book != NULL)
		access_book_ready(node->shared.book);
	node->acls_read = true;
	rk_arena_free(&a);
}

static void
start(void)
{
	begin("org.apache.kafka.metadata.authorizer.StandardAuthorizer");
}

static void
stop(void)
{
	node_book_free(node);
	conf_free(node->conf);
	free(node);
	access_who_drop(alice);
	t_stop();
}

static bool
may_read(const char *topic)
{
	return access_may(node->shared.book, alice, ACCESS_READ, ACCESS_TOPIC, rk_str_of(topic));
}

static void
heard(void *arg, int16_t type, int16_t version, const void *record, int64_t offset)
{
	(void)version;
	(void)offset;
	node_book_heard(arg, type, record);
}

/* What was planned is committed, and the node hears of it. */
static void
commit(void)
{
	struct rk_arena a;

	t_commit();
	rk_arena_init(&a, 1u << 20);
	ck_assert_int_eq(meta_each((const uint8_t *)t_batch.at, (uint32_t)t_batch.len, &a, heard, node), RK_OK);
	rk_arena_free(&a);
}

static void
plan_acl(uint8_t id, const char *topic, int8_t kind)
{
	struct kp_access_control_entry_record r = { .id = { { id } }, .resource_type = kind, .resource_name = rk_str_of(topic),
		.pattern_type = ACCESS_LITERAL, .principal = rk_lit("User:alice"), .host = rk_lit("*"), .operation = ACCESS_READ,
		.permission_type = ACCESS_ALLOW };

	meta_plan_add(&t_plan, KP_ACCESS_CONTROL_ENTRY_RECORD, &r);
}

START_TEST(a_committed_acl_acts_at_once_and_so_does_its_end)
{
	struct kp_remove_access_control_entry_record no = { { { 1 } } };

	ck_assert(!may_read("a"));
	t_begin();
	plan_acl(1, "a", ACCESS_TOPIC);
	ck_assert(!may_read("a"));
	commit();
	ck_assert(may_read("a") && !may_read("b"));
	t_begin();
	meta_plan_add(&t_plan, KP_REMOVE_ACCESS_CONTROL_ENTRY_RECORD, &no);
	plan_acl(2, "b", ACCESS_TOPIC);
	commit();
	ck_assert(!may_read("a") && may_read("b"));
}
END_TEST

START_TEST(what_a_metadata_transaction_holds_back_waits_for_its_end)
{
	struct kp_begin_transaction_record first = { .name = rk_lit("x") };
	struct kp_end_transaction_record last = { 0 };

	t_begin();
	meta_plan_add(&t_plan, KP_BEGIN_TRANSACTION_RECORD, &first);
	plan_acl(1, "a", ACCESS_TOPIC);
	commit();
	ck_assert(!may_read("a"));
	t_begin();
	meta_plan_add(&t_plan, KP_END_TRANSACTION_RECORD, &last);
	commit();
	ck_assert(may_read("a"));
}
END_TEST

START_TEST(the_end_of_a_transaction_without_acls_leaves_the_book_alone)
{
	struct kp_begin_transaction_record first = { .name = rk_lit("x") };
	struct kp_end_transaction_record last = { 0 };

	t_begin();
	plan_acl(1, "a", ACCESS_TOPIC);
	commit();
	struct access_book *before = node->shared.book;
	t_begin();
	meta_plan_add(&t_plan, KP_BEGIN_TRANSACTION_RECORD, &first);
	commit();
	t_begin();
	meta_plan_add(&t_plan, KP_END_TRANSACTION_RECORD, &last);
	commit();
	ck_assert_ptr_eq(node->shared.book, before);
	ck_assert(may_read("a"));
}
END_TEST

START_TEST(another_image_brings_its_own_acls)
{
	t_begin();
	plan_acl(1, "a", ACCESS_TOPIC);
	plan_acl(2, "b", ACCESS_KINDS); /* a later release's */
	t_commit();
	ck_assert(!may_read("a")); /* nobody has told the node */
	node_book_resync(node);
	ck_assert(may_read("a"));
	ck_assert_uint_eq(access_book_count(node->shared.book), 1);
}
END_TEST

static void
plan_config(const char *broker, const char *key, const char *value)
{
	struct kp_config_record r = { .resource_type = 4, .resource_name = rk_str_of(broker), .name = rk_str_of(key),
		.value = rk_str_of(value) };

	meta_plan_add(&t_plan, KP_CONFIG_RECORD, &r);
}

static uint32_t
groups_of_alice(void)
{
	return access_directory_groups(access_book_directory(node->shared.book), alice->principal).count;
}

START_TEST(user_groups_follow_records_transactions_and_snapshots)
{
	t_begin();
	plan_config("", "rookery.user.group.a.members", "User:alice");
	plan_config("1", "rookery.user.group.b.members", "User:alice");
	plan_config("1", "rookery.user.groups.enable", "true");
	commit();
	ck_assert_ptr_null(access_book_directory(node->shared.book));
	t_begin();
	plan_config("", "rookery.user.groups.enable", "true");
	commit();
	ck_assert_uint_eq(groups_of_alice(), 1);
	t_begin();
	meta_plan_add(&t_plan, KP_BEGIN_TRANSACTION_RECORD, &(struct kp_begin_transaction_record){ .name = rk_lit("x") });
	plan_config("", "rookery.user.group.c.members", "User:alice");
	commit();
	ck_assert_uint_eq(groups_of_alice(), 1);
	t_begin();
	meta_plan_add(&t_plan, KP_END_TRANSACTION_RECORD, &(struct kp_end_transaction_record){ 0 });
	commit();
	ck_assert_uint_eq(groups_of_alice(), 2);
	t_begin();
	plan_config("", "rookery.user.group.a.members", NULL);
	t_commit();
	node_book_resync(node);
	ck_assert_uint_eq(groups_of_alice(), 1);
}
END_TEST

START_TEST(only_kafkas_own_authorizer_makes_a_book)
{
	ck_assert_ptr_nonnull(node->shared.book);
	stop();
	begin("");
	ck_assert_ptr_null(node->shared.book);
	t_begin();
	plan_acl(1, "a", ACCESS_TOPIC);
	commit();
	node_book_resync(node);
	ck_assert_ptr_null(node->shared.book);
	ck_assert(may_read("b"));
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("book");
	TCase *c = tcase_create("book");
	tcase_add_checked_fixture(c, start, stop);
	tcase_add_test(c, a_committed_acl_acts_at_once_and_so_does_its_end);
	tcase_add_test(c, what_a_metadata_transaction_holds_back_waits_for_its_end);
	tcase_add_test(c, the_end_of_a_transaction_without_acls_leaves_the_book_alone);
	tcase_add_test(c, another_image_brings_its_own_acls);
	tcase_add_test(c, only_kafkas_own_authorizer_makes_a_book);
	tcase_add_test(c, user_groups_follow_records_transactions_and_snapshots);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
