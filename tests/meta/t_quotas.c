/* t_quotas.c - quotas are set for any entity and told to who asks for it; each refusal has Kafka's words;
 * a topic's quota stands in the log as Kafka stands it. */
#include <math.h>
#include "tests/meta/meta_help.h"
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/describe_client_quotas.h"

typedef struct kp_alter_client_quotas_req_entries entry;
typedef struct kp_alter_client_quotas_req_entries_entity part;
typedef struct kp_alter_client_quotas_req_entries_ops op;
static struct kp_alter_client_quotas_res res;
static struct meta_hosts hosts; /* that can be found */
static struct kp_describe_client_quotas_res told;

#define WHO(...) { .at = (part[]){ __VA_ARGS__ }, .len = sizeof((part[]){ __VA_ARGS__ }) / sizeof(part) }
#define OPS(...) { .at = (op[]){ __VA_ARGS__ }, .len = sizeof((op[]){ __VA_ARGS__ }) / sizeof(op) }
#define PART(type, name) { rk_lit(type), rk_lit(name) }
#define EACH(type) { rk_lit(type), { NULL, -1 } }
#define SET(key, value) { rk_lit(key), value, false }
#define OFF(key) { rk_lit(key), 0, true }
#define PRODUCE "producer_byte_rate"
#define CONSUME "consumer_byte_rate"

static void
start(void)
{
	t_start();
	t_bootstrap();
	t_begin();
	hosts = (struct meta_hosts){ 0 };
}

static void
stop(void)
{
	if (t_plan.top != NULL)
		meta_plan_abort(&t_plan);
	t_stop();
}

static void
alter(entry *e, int32_t count)
{
	struct kp_alter_client_quotas_req q = { .entries = { e, count } };

	memset(&res, 0, sizeof res);
	meta_alter_quotas(&t_plan, &q, hosts, &res);
}

static void
says(int32_t i, const char *text)
{
	ck_assert_int_lt(i, res.entries.len);
	ck_assert_int_eq(res.entries.at[i].error_code, text == NULL ? 0 : rk_err_wire(RK_INVALID_REQUEST));
	struct rk_str got = res.entries.at[i].error_message;
	ck_assert_msg(text == NULL ? got.len < 0 : rk_str_is(got, text), "%.*s", (int)rk_max(got.len, 0), got.at);
}

/* How many entities there are of these types ("user"), and what the first one's first value is. */
static int32_t
there(const char *a, const char *b, bool strict, double *first)
{
	struct kp_describe_client_quotas_req_components c[2] = { { rk_str_of(a), 2, RK_STR_NULL },
		{ rk_str_of(b == NULL ? "" : b), 2, RK_STR_NULL } };
	struct kp_describe_client_quotas_req q = { .components = { c, b == NULL ? 1 : 2 }, .strict = strict };

	memset(&told, 0, sizeof told);
	meta_describe_quotas(&t_plan.view, t_plan.arena, &q, &told);
	*first = told.entries.len > 0 ? told.entries.at[0].values.at[0].value : -1;
	return told.entries.len;
}

START_TEST(every_entity_keeps_its_own)
{
	entry e[] = { { WHO(PART("user", "alice")), OPS(SET(PRODUCE, 1), SET(CONSUME, 2)) },
		{ WHO(PART("client-id", "c")), OPS(SET(PRODUCE, 3)) },
		{ WHO(PART("client-id", "c"), PART("user", "alice")), OPS(SET(PRODUCE, 4)) },
		{ WHO(EACH("user")), OPS(SET("request_percentage", 0.5)) },
		{ WHO(PART("ip", "10.0.0.1")), OPS(SET("connection_creation_rate", 6)) } };
	double v;

	alter(e, 5);
	for (int i = 0; i < 5; i++)
		says(i, NULL);
	ck_assert_uint_eq(t_plan.count, 6);
	ck_assert_int_eq(there("user", NULL, false, &v), 3);
	ck_assert_int_eq(there("user", NULL, true, &v), 2);
	ck_assert_int_eq(there("client-id", "user", true, &v), 1);
	ck_assert_double_eq(v, 4);
	ck_assert_int_eq(there("ip", NULL, true, &v), 1);
	ck_assert_double_eq(v, 6);
}
END_TEST

START_TEST(what_is_so_already_writes_nothing)
{
	entry e = { WHO(PART("user", "alice")), OPS(SET(PRODUCE, 1), OFF(CONSUME)) };
	entry off = { WHO(PART("user", "alice")), OPS(OFF(PRODUCE)) };
	double v;

	alter(&e, 1);
	alter(&e, 1);
	ck_assert_uint_eq(t_plan.count, 1);
	alter(&off, 1);
	ck_assert_uint_eq(t_plan.count, 2);
	ck_assert_int_eq(there("user", NULL, false, &v), 0);
}
END_TEST

START_TEST(an_entity_with_a_fault_changes_nothing_and_others_do)
{
	entry e[] = { { WHO(PART("user", "alice")), OPS(SET(PRODUCE, 1), SET(CONSUME, 0)) },
		{ WHO(PART("user", "bob")), OPS(SET(PRODUCE, 1)) },
		{ WHO(PART("user", "bob")), OPS(SET(PRODUCE, 9)) } };
	double v;

	alter(e, 3);
	ck_assert_int_eq(res.entries.len, 2);
	says(0, "Quota consumer_byte_rate must be greater than 0");
	says(1, "Ignoring duplicate entity ClientQuotaEntity(entries={user=bob})");
	ck_assert_int_eq(there("user", NULL, false, &v), 1);
	ck_assert_double_eq(v, 1);
}
END_TEST

START_TEST(a_host_that_cannot_be_found_is_refused_and_can_be_removed)
{
	const struct rk_str known = rk_lit("shop.example");
	entry e = { WHO(PART("ip", "shop.example")), OPS(SET("connection_creation_rate", 1)) };
	entry off = { WHO(PART("ip", "shop.example")), OPS(OFF("connection_creation_rate")) };
	struct kp_client_quota_record_entity who = { rk_lit("ip"), rk_lit("shop.example") };
	struct kp_client_quota_record r = { .entity = { &who, 1 }, .key = rk_lit("connection_creation_rate"), .value = 1 };
	double v;

	alter(&e, 1);
	says(0, "shop.example is not a valid IP or resolvable host. Host names are not resolved here: use an IP address.");
	hosts.at = &known;
	alter(&e, 1);
	says(0, "shop.example is not a valid IP or resolvable host.");
	hosts.count = 1;
	alter(&e, 1);
	says(0, NULL);
	ck_assert_int_eq(there("ip", NULL, true, &v), 1);
	alter(&off, 1);
	hosts.count = 0;
	meta_plan_add(&t_plan, KP_CLIENT_QUOTA_RECORD, &r);
	ck_assert_int_eq(there("ip", NULL, true, &v), 1);
	alter(&off, 1);
	says(0, NULL);
	ck_assert_int_eq(there("ip", NULL, true, &v), 0);
	alter(&off, 1); /* it has none to lose */
	says(0, "shop.example is not a valid IP or resolvable host.");
}
END_TEST

START_TEST(each_refusal_says_why)
{
	entry e[] = { { WHO(PART("cat", "x")), OPS(SET(PRODUCE, 1)) }, { WHO(PART("user", "")), OPS(SET(PRODUCE, 1)) },
		{ WHO(PART("ip", "::1"), PART("user", "u")), OPS(SET(PRODUCE, 1)) }, { WHO(PART("user", "a")), OPS(SET("bogus", 1)) },
		{ WHO(PART("user", "b")), OPS(SET(PRODUCE, 1.5)) }, { WHO(PART("user", "c")), OPS(SET(PRODUCE, INFINITY)) },
		{ WHO(PART("user", "d")), OPS(SET(PRODUCE, 1e19)) }, { WHO(PART("topic", "t")), OPS(SET("request_percentage", 1)) },
		{ WHO(PART("topic", "t"), PART("ip", "::1")), OPS(SET(PRODUCE, 1)) }, { { NULL, 0 }, OPS(SET(PRODUCE, 1)) } };

	alter(e, 10);
	says(0, "Unhandled client quota entity type: cat");
	says(1, "Empty user not supported");
	says(2, "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId");
	says(3, "Invalid configuration key bogus");
	says(4, "producer_byte_rate cannot be a fractional value.");
	says(5, "Quota producer_byte_rate must be a finite number");
	says(6, "Proposed value for producer_byte_rate is too large for a LONG.");
	says(7, "Invalid configuration key request_percentage");
	says(8, "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId");
	says(9, "Invalid empty client quota entity");
	ck_assert_uint_eq(t_plan.count, 0);
}
END_TEST

START_TEST(a_topic_stands_in_the_log_as_a_user)
{
	static const char *const as[] = { "rookery-topic:orders", "rookery-topic:orders:user=alice",
		"rookery-topic:orders:user", "rookery-topic:" };
	entry e[] = { { WHO(PART("topic", "orders")), OPS(SET(PRODUCE, 1)) },
		{ WHO(PART("topic", "orders"), PART("user", "alice")), OPS(SET(PRODUCE, 2)) },
		{ WHO(EACH("user"), PART("topic", "orders"), PART("client-id", "c")), OPS(SET(PRODUCE, 3)) },
		{ WHO(EACH("topic")), OPS(SET(PRODUCE, 4)) } };
	struct kp_client_quota_record r;
	struct meta_limit q;
	double v;

	alter(e, 4);
	for (int i = 0; i < 4; i++) {
		struct meta_record m;
		ck_assert_int_eq(meta_unframe(t_plan.value[i], t_plan.arena, &m), RK_OK);
		r = *(struct kp_client_quota_record *)m.msg;
		int32_t last = r.entity.len - 1;
		ck_assert_int_eq(r.entity.len, i == 2 ? 2 : 1);
		ck_assert(rk_str_is(r.entity.at[last].entity_type, "user") && rk_str_is(r.entity.at[last].entity_name, as[i]));
		ck_assert(meta_limit_read(&r, &q));
		ck_assert_int_eq(q.who[0].is, i == 1 ? QUOTA_NAMED : i == 2 ? QUOTA_DEFAULT : QUOTA_ABSENT);
		ck_assert_int_eq(q.who[3].is, i == 3 ? QUOTA_DEFAULT : QUOTA_NAMED);
		ck_assert_double_eq(q.limit, i + 1);
	}
	ck_assert_int_eq(there("user", NULL, false, &v), 0); /* only who asks for topics hears of them */
	ck_assert_int_eq(there("topic", NULL, false, &v), 4);
	ck_assert_int_eq(there("topic", NULL, true, &v), 2);
	ck_assert_int_eq(there("user", "topic", true, &v), 1);
	ck_assert_double_eq(v, 2);
}
END_TEST

START_TEST(topics_users_and_clients_go_together_in_every_way)
{
	static const enum quota_is ways[] = { QUOTA_NAMED, QUOTA_DEFAULT, QUOTA_ABSENT };
	const part named[] = { PART("topic", "orders"), PART("user", "alice:user=x"), PART("client-id", "c") };
	const part each[] = { EACH("topic"), EACH("user"), EACH("client-id") };
	struct meta_record m;
	struct meta_limit q;
	double v;

	for (int i = 0; i < 18; i++) {
		const enum quota_is is[] = { ways[i / 9], ways[i / 3 % 3], ways[i % 3] };
		part who[3];
		op set = SET(CONSUME, i + 1);
		entry e = { { who, 0 }, { &set, 1 } };
		for (int k = 2; k >= 0; k--)
			if (is[k] != QUOTA_ABSENT)
				who[e.entity.len++] = is[k] == QUOTA_NAMED ? named[k] : each[k];
		alter(&e, 1);
		says(0, NULL);
		ck_assert_int_eq(meta_unframe(t_plan.value[i], t_plan.arena, &m), RK_OK);
		ck_assert(meta_limit_read(m.msg, &q));
		ck_assert(q.who[META_WHO_TOPIC].is == is[0] && q.who[META_WHO_USER].is == is[1]);
		ck_assert(q.who[META_WHO_CLIENT].is == is[2]);
		ck_assert(is[1] != QUOTA_NAMED || rk_str_eq(q.who[META_WHO_USER].name, named[1].entity_name));
	}
	ck_assert_int_eq(there("topic", NULL, false, &v), 18);
	ck_assert_int_eq(there("user", NULL, false, &v), 0);
	ck_assert_int_eq(there("client-id", NULL, false, &v), 0);
}
END_TEST

START_TEST(a_users_name_has_to_fit_behind_a_topics)
{
	char text[32767];
	part who[] = { PART("topic", "orders"), { rk_lit("user"), { text, 32000 } } };
	op set = SET(PRODUCE, 1);
	entry e = { { who, 2 }, { &set, 1 } };

	memset(text, 'x', sizeof text);
	alter(&e, 1);
	says(0, NULL);
	who[1].entity_name.len = 32001;
	alter(&e, 1);
	says(0, "The user name in a topic quota must not be longer than 32000 bytes");
	e.entity = (typeof(e.entity)){ &who[1], 1 };
	who[1].entity_name.len = 32767;
	alter(&e, 1);
	says(0, NULL);
	ck_assert_uint_eq(t_plan.count, 2);
}
END_TEST

START_TEST(one_request_changes_so_much_and_no_more)
{
	enum { MANY = META_RECORDS_MAX + 1 };
	entry *e = rk_arena_get(t_plan.arena, MANY, sizeof *e);
	part *who = rk_arena_get(t_plan.arena, MANY, sizeof *who);
	op set = SET(PRODUCE, 1);

	for (int i = 0; i < MANY; i++) {
		who[i] = (part){ rk_lit("user"), rk_arena_print(t_plan.arena, "u%d", i) };
		e[i] = (entry){ { &who[i], 1 }, { &set, 1 } };
	}
	alter(e, MANY);
	ck_assert_uint_eq(t_plan.count, 0);
	ck_assert_int_eq(res.entries.at[0].error_code, rk_err_wire(RK_POLICY_VIOLATION));
	alter(e, MANY - 1);
	ck_assert_uint_eq(t_plan.count, MANY - 1);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("quotas");
	TCase *c = tcase_create("quotas");

	tcase_add_checked_fixture(c, start, stop);
	tcase_add_test(c, every_entity_keeps_its_own);
	tcase_add_test(c, what_is_so_already_writes_nothing);
	tcase_add_test(c, an_entity_with_a_fault_changes_nothing_and_others_do);
	tcase_add_test(c, a_host_that_cannot_be_found_is_refused_and_can_be_removed);
	tcase_add_test(c, each_refusal_says_why);
	tcase_add_test(c, a_topic_stands_in_the_log_as_a_user);
	tcase_add_test(c, topics_users_and_clients_go_together_in_every_way);
	tcase_add_test(c, a_users_name_has_to_fit_behind_a_topics);
	tcase_add_test(c, one_request_changes_so_much_and_no_more);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
