/* t_sharers.c - claims about share groups in the group coordinator: members, states that are made and deleted, what
 * survives. The members are consumer_help's clients; its topics are t (4) and u (3). The test is the share
 * coordinators: it sees each ask and says what comes of it. */
#include "protocol/gen/alter_share_group_offsets.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/delete_share_group_offsets.h"
#include "protocol/gen/metadata_records.h"
#include "protocol/gen/share_group_describe.h"
#include "protocol/gen/share_group_heartbeat.h"
#include "src/coord/group/ends.h"
#include "src/coord/share/group_share.h"
#include "tests/coord/consumer_help.h"
#include "tests/scrape.h"

enum { ASKS = 64, T = 0x11, ADMIN = 4 };

static struct coord_share_ask *asked[ASKS];
static int asks, hurried;
static struct coord_share_state sum; /* what the share coordinators tell */
static struct kp_share_group_heartbeat_res res;
static int has[CLIENTS];             /* partitions, as last told */

static void
ask(void *arg, struct coord_share_ask *a)
{
	ck_assert(asks < ASKS && rk_str_is(a->key.group, "g"));
	asked[asks++] = a;
	a->carried = arg;
}

static void
unask(void *arg, struct coord_share_ask *a)
{
	int i = 0;

	while (i < asks && asked[i] != a)
		i++;
	ck_assert(i < asks && a->carried == arg);
	memmove(&asked[i], &asked[i + 1], (size_t)(--asks - i) * sizeof(struct coord_share_ask *));
	a->carried = NULL;
}

static void
no_post(void *arg, struct coord_share_post *p)
{
	ck_abort_msg("%p posts %p", arg, (void *)p);
}

static const struct coord_share_world world = { &asks, ask, unask, no_post, no_post };

/* The first n asks are of this kind, and end so. */
static void
serve(int n, enum coord_share_what what, enum rk_err err)
{
	pass(1), pass(1);
	ck_assert_int_ge(asks, n);
	while (n-- > 0) {
		struct coord_share_ask *a = asked[0];
		ck_assert_int_eq(a->what, what);
		unask(&asks, a);
		a->done(a, err, RK_STR_NULL, &sum);
	}
	settle(), pass(1), pass(1);
}

static void
configure(const char *name, const char *value)
{
	struct kp_config_record r = { 32, rk_lit("g"), rk_str_of(name), rk_str_of(value) };

	committed(KP_CONFIG_RECORD, &r);
}

static void
begin(void)
{
	group_begin();
	coord_share_world(b.core, &world);
	asks = hurried = 0;
	memset(has, 0, sizeof has);
	configure("share.assignment.interval.ms", "0");
}

static struct rk_uuid
id_of(const char *topic)
{
	return core_topic_named(b.core, rk_str_of(topic))->id;
}

/* topics: one a letter; NULL: it does not say. */
static int
says_as(int who, const char *id, int32_t epoch, const char *topics)
{
	struct rk_str name[8], why;
	struct kp_share_group_heartbeat_req q = { rk_lit("g"), rk_str_of(id), epoch, RK_STR_NULL,
		{ name, topics == NULL ? -1 : (int32_t)strlen(topics) } };

	for (int32_t i = 0; i < q.subscribed_topic_names.len; i++)
		name[i] = (struct rk_str){ topics + i, 1 };
	ck_assert_int_eq(coord_sharers_check_request(&q, &why), RK_OK);
	kp_defaults(&kp_share_group_heartbeat_res_d, &res);
	group_ask(&c[who]);
	done(&c[who], coord_sharers_heartbeat(group_shard(), &c[who].ask, &q, &res));
	if (res.error_code == 0)
		c[who].epoch = res.member_epoch;
	for (int32_t i = 0, n = 0; res.assignment != NULL && i <= res.assignment->topic_partitions.len; i++)
		has[who] = n += i == 0 ? 0 : res.assignment->topic_partitions.at[i - 1].partitions.len;
	return res.error_code;
}

static int
says(int who, int32_t epoch, const char *topics)
{
	return says_as(who, c[who].id, epoch, topics);
}

static int
beats_of(int who)
{
	ck_assert_int_eq(says(who, c[who].epoch, NULL), 0);
	return has[who];
}

/* Member 0 reads t. */
static void
reading(void)
{
	says(0, 0, "t");
	serve(4, COORD_SHARE_INIT, RK_OK);
	ck_assert_int_eq(beats_of(0), 4);
}

static struct coord_share_states
states(void)
{
	return group()->sharers->states;
}

static int64_t
written(void)
{
	return coord_shard_partition(group_shard())->high;
}

static struct rk_str
picture(void)
{
	struct kp_share_group_describe_res_groups o;
	struct kp_share_group_describe_res all = { .groups = { &o, 1 } };
	struct coord_share_states s = group() == NULL ? (struct coord_share_states){ 0 } : states();
	struct rk_out out;

	group_ask(&c[3]);
	done(&c[3], coord_sharers_describe(group_shard(), &c[3].ask, rk_lit("g"), &o));
	o.authorized_operations = s.coming.count * 10000 + s.ready.count * 100 + s.going.count;
	rk_out_init(&out, &b.arena);
	kp_print(&kp_share_group_describe_res_d, 1, &all, &out);
	return rk_out_flat(&out, &b.arena);
}

static void
crash(void)
{
	struct rk_str before = picture();

	broker_crash();
	ck_assert_int_eq(asks, 0);
	coord_share_world(b.core, &world);
	pass(1), pass(1);
	struct rk_str after = picture();
	ck_assert_msg(rk_str_eq(before, after), "\n%.*s\n%.*s", before.len, before.at, after.len, after.at);
}

/* --- administrators: the request is under way when these return */
static struct kp_delete_groups_res_results deleted;
static struct kp_alter_share_group_offsets_res altered;
static struct kp_delete_share_group_offsets_res forgot;

static void
began(int who, bool later)
{
	if (!later)
		answered(&c[who].ask);
	settle(), pass(1), pass(1);
}

static void
delete_by(int who)
{
	deleted = (typeof(deleted)){ 0 };
	group_ask(&c[who]);
	began(who, coord_group_delete(group_shard(), &c[who].ask, rk_lit("g"), &deleted));
}

/* Partitions 0 and 1 of t. */
static void
alter_by(int who, int64_t start)
{
	static struct kp_alter_share_group_offsets_res_responses_partitions rows[2];
	static struct kp_alter_share_group_offsets_res_responses row;
	struct kp_alter_share_group_offsets_req_topics_partitions p[] = { { 1, start + 1 }, { 0, start } };
	struct kp_alter_share_group_offsets_req_topics t = { rk_lit("t"), { p, 2 } };
	struct kp_alter_share_group_offsets_req q = { rk_lit("g"), { &t, 1 }, false, false };

	rows[0] = (typeof(*rows)){ .partition_index = 1 }, rows[1] = (typeof(*rows)){ 0 };
	row = (typeof(row)){ t.topic_name, id_of("t"), { rows, 2 } };
	altered = (typeof(altered)){ .responses = { &row, 1 } };
	group_ask(&c[who]);
	began(who, coord_sharers_alter(group_shard(), &c[who].ask, &q, &altered));
}

static void
forget(const char *topic)
{
	static struct kp_delete_share_group_offsets_res_responses row;

	row = (typeof(row)){ .topic_name = rk_str_of(topic), .topic_id = id_of(topic) };
	forgot = (typeof(forgot)){ .responses = { &row, 1 } };
	group_ask(&c[ADMIN]);
	began(ADMIN, coord_sharers_forget(group_shard(), &c[ADMIN].ask, rk_lit("g"), &forgot));
}

START_TEST(a_partition_is_assigned_once_it_has_a_state)
{
	ck_assert(says(0, 0, "t") == 0 && res.member_epoch == 2 && res.assignment->topic_partitions.len == 0);
	pass(1);
	ck_assert(asks == 4 && asked[0]->state.state_epoch == 2 && asked[0]->state.start == -1);
	ck_assert(beats_of(0) == 0 && says(1, 0, "tu") == 0);
	pass(1);
	ck_assert_int_eq(asks, 7); /* none twice */
	serve(4, COORD_SHARE_INIT, RK_OK);
	ck_assert(beats_of(0) == 2 && beats_of(1) == 2);
	serve(3, COORD_SHARE_INIT, RK_OK);
	ck_assert(beats_of(0) == 2 && beats_of(1) == 5);
	crash();
}
END_TEST

START_TEST(a_state_that_failed_is_asked_for_again_with_a_higher_epoch)
{
	says(0, 0, "t");
	serve(1, COORD_SHARE_INIT, RK_COORDINATOR_NOT_AVAILABLE), serve(3, COORD_SHARE_INIT, RK_OK);
	ck_assert_int_eq(beats_of(0), 3);
	pass(1);
	ck_assert_int_eq(asks, 0); /* not at once */
	pass(1000), beats_of(0), pass(1);
	ck_assert(asks == 1 && asked[0]->state.state_epoch == 4);
	ck_assert_int_eq(asked[0]->state.start, 0);
	crash(), beats_of(0), pass(1);
	ck_assert(asks == 1 && asked[0]->state.state_epoch == 5);
	serve(1, COORD_SHARE_INIT, RK_OK);
	ck_assert(beats_of(0) == 4 && states().coming.count == 0);
}
END_TEST

START_TEST(new_partitions_begin_with_their_first_record_and_deleted_topics_go)
{
	struct kp_partition_record p;
	int32_t one = 1;

	says(0, 0, "tv"), serve(4, COORD_SHARE_INIT, RK_OK), beats_of(0);
	topic_is("v", 0x13, 1), beats_of(0), pass(1);
	ck_assert(asks == 1 && asked[0]->state.start == -1);
	serve(1, COORD_SHARE_INIT, RK_OK);
	kp_defaults(&kp_partition_record_d, &p);
	p.partition_id = 4, p.topic_id = id_of("t"), p.leader = 1, p.leader_epoch = p.partition_epoch = 0;
	p.replicas.at = p.isr.at = &one, p.replicas.len = p.isr.len = p.directories.len = 1;
	p.directories.at = &(struct rk_uuid){ { 9 } };
	committed(KP_PARTITION_RECORD, &p), beats_of(0), pass(1);
	ck_assert(asks == 1 && asked[0]->key.partition == 4 && asked[0]->state.start == 0);
	topic_gone(T), pass(1);
	serve(1, COORD_SHARE_INIT, RK_OK);
	ck_assert(states().ready.count == 1 && states().coming.count == 0 && beats_of(0) == 1);
	crash();
}
END_TEST

START_TEST(epochs_fence_and_the_one_before_is_taken)
{
	reading();
	ck_assert_int_eq(says(0, 2, NULL), 0);
	ck_assert_int_eq(says(0, 1, NULL), refusal(RK_FENCED_MEMBER_EPOCH));
	ck_assert_int_eq(says(0, 4, NULL), refusal(RK_FENCED_MEMBER_EPOCH));
	ck_assert_int_eq(says(1, 3, NULL), refusal(RK_UNKNOWN_MEMBER_ID));
	ck_assert_int_eq(says(1, -1, NULL), refusal(RK_UNKNOWN_MEMBER_ID));
	ck_assert(says(0, 0, "t") == 0 && res.member_epoch == 3 && res.assignment != NULL);
	ck_assert(beats_of(0) == 4 && res.assignment == NULL);
}
END_TEST

START_TEST(the_assignment_is_repeated_only_after_a_lost_response)
{
	reading();
	c[0].line++;
	ck_assert(beats_of(0) == 4 && res.assignment == NULL);
	crash();
	ck_assert(beats_of(0) == 4 && res.assignment == NULL);
	c[0].line++;
	ck_assert(says(0, 2, NULL) == 0 && res.member_epoch == 3 && res.assignment != NULL);
}
END_TEST

START_TEST(a_deleted_topic_leaves_the_assignment_before_the_next_target)
{
	says(0, 0, "tu"), serve(7, COORD_SHARE_INIT, RK_OK);
	ck_assert(beats_of(0) == 7 && res.member_epoch == 3);
	configure("share.assignment.interval.ms", "3000");
	topic_gone(T), pass(1);
	ck_assert(beats_of(0) == 3 && res.member_epoch == 3);
	crash(), pass(3000);
	ck_assert(beats_of(0) == 3 && res.member_epoch == 4 && res.assignment != NULL); /* epoch 3 does not prove the change */
	c[0].line++;
	ck_assert(beats_of(0) == 3 && res.assignment == NULL);
}
END_TEST

START_TEST(assignments_are_an_interval_apart_but_nobody_reads_what_it_does_not_want)
{
	reading();
	configure("share.assignment.interval.ms", "3000");
	ck_assert(says(1, 0, "t") == 0 && has[1] == 0 && beats_of(0) == 4);
	ck_assert(says(0, 3, "x") == 0 && has[0] == 0 && res.member_epoch == 3);
	crash(), pass(3000);
	ck_assert(beats_of(1) == 4 && res.member_epoch == 5);
}
END_TEST

START_TEST(who_is_silent_is_out_and_the_empty_group_stays)
{
	reading(), says(1, 0, "t"), crash();
	config_is("__consumer_offsets", "retention.ms", "-1");
	pass(30000), beats_of(1), pass(16000);
	ck_assert(says(0, 3, NULL) == refusal(RK_UNKNOWN_MEMBER_ID) && beats_of(1) == 4);
	for (int day = 0; day < 10; day++)
		pass(86400000);
	ck_assert_str_eq(coord_group_state_name(group()), "Empty");
	ck_assert_int_eq(states().ready.count, 4);
	crash();
}
END_TEST

START_TEST(a_thousand_members_at_rest_write_and_allocate_nothing)
{
	char id[16];

	t_conf->group_share_max_size = 1000;
	reading();
	configure("share.assignment.interval.ms", "15000");
	for (int i = 1; i <= 1000; i++) {
		snprintf(id, sizeof id, "n%d", i);
		ck_assert_int_eq(says_as(1, id, 0, "t"), i < 1000 ? 0 : refusal(RK_GROUP_MAX_SIZE_REACHED));
	}
	pass(15000);
	ck_assert_int_eq(beats_of(0), 1);
	for (int round = 0; round < 2; round++) {
		int64_t before = written();
		rk_arena_free(&c[1].arena);
		for (int i = 1; i < 1000; i++) {
			snprintf(id, sizeof id, "n%d", i);
			ck_assert(says_as(1, id, round == 0 ? 3 : c[0].epoch, NULL) == 0 && has[1] == 1);
		}
		ck_assert_int_eq(written() - before, round == 0 ? 999 : 0);
	}
	ck_assert_uint_eq(c[1].arena.used, 0);
}
END_TEST

START_TEST(what_is_refused_leaves_no_group_behind_and_other_kinds_keep_out)
{
	ck_assert(says(0, 1, NULL) == refusal(RK_GROUP_ID_NOT_FOUND) && group() == NULL);
	config_is("__consumer_offsets", "max.message.bytes", "20");
	ck_assert(says(0, 0, "tu") == refusal(RK_UNKNOWN_SERVER_ERROR) && group() == NULL && asks == 0);
	config_is("__consumer_offsets", "max.message.bytes", "100000");
	reading(), says(0, -1, NULL);
	ck_assert_int_eq(send_beat(&c[1], 0, true), refusal(RK_GROUP_ID_NOT_FOUND));
	delete_by(ADMIN), serve(4, COORD_SHARE_DELETE, RK_OK);
	join(&c[1]);
	ck_assert_int_eq(says(0, 0, "t"), refusal(RK_GROUP_ID_NOT_FOUND));
	survives();
}
END_TEST

START_TEST(offsets_are_set_of_a_group_that_is_empty_or_new)
{
	alter_by(ADMIN, 7);
	ck_assert(asks == 2 && asked[0]->state.start == 7 && asked[1]->state.start == 8 && !c[ADMIN].told);
	serve(1, COORD_SHARE_INIT, RK_OK), serve(1, COORD_SHARE_INIT, RK_FENCED_STATE_EPOCH);
	ck_assert(c[ADMIN].told && altered.error_code == 0 && altered.responses.at[0].partitions.at[1].error_code == 0);
	ck_assert_int_eq(altered.responses.at[0].partitions.at[0].error_code, refusal(RK_FENCED_STATE_EPOCH));
	crash();
	ck_assert(says(0, 0, "t") == 0 && has[0] == 1);
	serve(3, COORD_SHARE_INIT, RK_OK);
	alter_by(ADMIN, 0);
	ck_assert(altered.error_code == refusal(RK_NON_EMPTY_GROUP) && asks == 0);
}
END_TEST

START_TEST(offsets_are_deleted_topic_by_topic_until_it_has_worked)
{
	reading(), says(0, -1, NULL);
	forget("u");
	ck_assert(c[ADMIN].told && forgot.responses.at[0].error_code == refusal(RK_UNKNOWN_TOPIC_OR_PARTITION));
	forget("t"), serve(3, COORD_SHARE_DELETE, RK_OK), serve(1, COORD_SHARE_DELETE, RK_COORDINATOR_NOT_AVAILABLE);
	ck_assert_int_eq(forgot.responses.at[0].error_code, refusal(RK_COORDINATOR_NOT_AVAILABLE));
	ck_assert(states().ready.count == 0 && states().going.count == 1);
	crash(), forget("t"), serve(4, COORD_SHARE_DELETE, RK_OK);
	ck_assert(c[ADMIN].told && forgot.responses.at[0].error_code == 0 && states().going.count == 0);
	ck_assert(says(0, 0, "t") == 0 && has[0] == 0);
	pass(1);
	ck_assert(asks == 4 && asked[3]->state.start == -1);
}
END_TEST

START_TEST(a_group_is_deleted_after_its_states_also_when_the_asker_has_gone)
{
	reading(), delete_by(ADMIN);
	ck_assert_int_eq(deleted.error_code, refusal(RK_NON_EMPTY_GROUP));
	says(0, -1, NULL), delete_by(ADMIN), serve(4, COORD_SHARE_DELETE, RK_COORDINATOR_NOT_AVAILABLE);
	ck_assert(deleted.error_code == refusal(RK_COORDINATOR_NOT_AVAILABLE) && group() != NULL);
	crash(), delete_by(ADMIN);
	coord_group_forget(&c[ADMIN].ask);
	serve(4, COORD_SHARE_DELETE, RK_OK);
	ck_assert(!c[ADMIN].told && group() == NULL);
	crash();
}
END_TEST

START_TEST(who_comes_while_a_group_is_deleted_keeps_it_and_gets_new_states)
{
	reading(), says(0, -1, NULL), delete_by(ADMIN);
	ck_assert(says(1, 0, "t") == 0 && has[1] == 0);
	serve(4, COORD_SHARE_DELETE, RK_OK);
	ck_assert_int_eq(deleted.error_code, refusal(RK_NON_EMPTY_GROUP));
	serve(4, COORD_SHARE_INIT, RK_OK);
	ck_assert(beats_of(1) == 4 && states().going.count == 0);
	says(1, -1, NULL), delete_by(ADMIN), alter_by(2, 5);
	serve(4, COORD_SHARE_DELETE, RK_OK), serve(2, COORD_SHARE_INIT, RK_OK);
	ck_assert(deleted.error_code != 0 && altered.error_code == 0 && states().ready.count == 2);
}
END_TEST

START_TEST(a_deletion_takes_states_that_are_still_being_made_and_ends_other_jobs)
{
	says(0, 0, "t"), says(0, -1, NULL), delete_by(ADMIN), delete_by(2);
	serve(4, COORD_SHARE_INIT, RK_OK);
	ck_assert_int_eq(states().ready.count, 0);
	serve(4, COORD_SHARE_DELETE, RK_OK);
	ck_assert(group() == NULL && asks == 0 && c[ADMIN].told && c[2].told);
}
END_TEST

START_TEST(who_waits_for_a_job_hears_that_the_coordinator_has_moved)
{
	int32_t index = coord_shard_partition(group_shard())->index;

	alter_by(ADMIN, 0);
	ck_assert_int_eq(asks, 2);
	partition_is(1, index, -1, (const int32_t[]){ 1 }, 1, true);
	pass(1), pass(1), pass(1);
	ck_assert(asks == 0 && c[ADMIN].told && altered.error_code == refusal(RK_NOT_COORDINATOR));
}
END_TEST

/* As compaction leaves them; the member's topics as another coordinator may have written them. */
START_TEST(records_count_in_any_order_and_one_that_cannot_be_read_fails_the_shard)
{
	struct rk_str name[] = { rk_lit("u"), rk_lit("t"), rk_lit("u") };
	coord_sharer_says s = { RK_STR_NULL, rk_lit("app"), rk_lit("/127.0.0.1"), { name, 3 } };
	struct kp_share_group_current_member_assignment_value at = { .member_epoch = 3 };
	struct coord_shard *shard;
	struct kp_build cut;

	reading();
	struct kp_pair r[] = { coord_group_pair(COORD_SHARERS_EPOCH, group(), RK_STR_NULL, NULL, NULL, &b.arena),
		coord_group_pair(COORD_SHARERS_AT, group(), rk_lit("m1"), &kp_share_group_current_member_assignment_value_d, &at,
		    &b.arena),
		coord_group_pair(COORD_SHARERS_MEMBER, group(), rk_lit("m1"), &kp_share_group_member_metadata_value_d, &s, &b.arena),
		coord_sharers_states_record(group(), states(), &b.arena) };
	ck_assert_int_eq(coord_shard_write(group_shard(), r, rk_countof(r), -1, -1, NULL), RK_OK);
	crash();
	ck_assert(says(1, 3, NULL) == 0 && has[1] == 4 && group()->sharers->names.count == 2);
	r[0] = coord_sharers_states_record(group(), states(), &b.arena);
	kp_build_start(&cut, &b.arena, 0, 0, b.w.wall_ms);
	kp_build_add(&cut, b.w.wall_ms, r[0].key, (struct rk_str){ r[0].value.at, r[0].value.len / 2 });
	struct rk_str batch = kp_build_end(&cut, -1, -1, -1, -1);
	struct core_append p = { .at = (uint8_t *)(uintptr_t)batch.at, .len = batch.len, .acks = -1, .own = true,
		.arena = &b.arena, .wall_ms = b.w.wall_ms };
	coord_all(b.core)->writing = true; /* the shard is not to read it before it loads */
	core_append(coord_shard_partition(group_shard()), &p);
	coord_all(b.core)->writing = false;
	ck_assert_int_eq(p.err, RK_OK);
	settle(), broker_crash(), pass(1), pass(1);
	ck_assert_int_ne(coord_find(coordinator, rk_lit("g"), &shard), RK_OK);
}
END_TEST

static bool
scraped(const char *line)
{
	return strstr(SCRAPE(coord_group_metrics, coordinator, RK_JMX, &b.arena), line) != NULL;
}

START_TEST(metrics_have_groups_and_from_the_second_scrape_on_their_lag)
{
	reading();
	put(part("t", 2), batch_of(10, 1)), settle();
	sum = (struct coord_share_state){ .start = 3, .complete = 2 };
	ck_assert(scraped("rookery_share_group_lag_unknown 4\n") && scraped("rookery_share_groups{state=\"stable\"} 1\n"));
	ck_assert(scraped("rookery_share_group_rebalances_total 2\n") && asks == 4);
	serve(1, COORD_SHARE_SUM, RK_COORDINATOR_NOT_AVAILABLE), serve(3, COORD_SHARE_SUM, RK_OK);
	ck_assert(scraped("rookery_share_group_lag{group=\"g\",topic=\"t\",partition=\"2\"} 5\n"));
	ck_assert(scraped("rookery_share_group_lag_unknown 1\n") && asks == 4);
	crash(); /* with asks under way */
}
END_TEST

static void
hurry(void *arg)
{
	++*(int *)arg;
}

static void
looked(struct coord_share_look *l)
{
	l->done = NULL;
}

START_TEST(the_end_of_a_partition_elsewhere_is_asked_for_anew_and_not_waited_for_for_ever)
{
	struct coord_share_look l = { .group = rk_lit("g"), .parts = coord_parts_make(2, &b.arena), .arena = &b.arena,
		.done = looked };

	topic_of("far", 0x14, 2, (const int32_t[]){ 2 }, 1);
	coord_parts_add_all(&l.parts, id_of("far"), (const int32_t[]){ 0, 1 }, 2, NULL);
	coord_ends_asker(b.core, hurry, &hurried);
	coord_end_want(b.core, rk_lit("far"), 0, b.w.now_ms);
	coord_end_told(b.core, rk_lit("far"), 0, 5, b.w.now_ms);
	sum = (struct coord_share_state){ .start = 3, .complete = 1 };
	ck_assert(coord_share_look(b.core, &l));
	serve(2, COORD_SHARE_SUM, RK_OK);
	ck_assert(hurried > 0 && l.stand[0].lag == -1);
	coord_end_told(b.core, rk_lit("far"), 0, 10, b.w.now_ms), pass(10);
	ck_assert(l.stand[0].lag == 6 && l.done != NULL);
	pass(5000);
	ck_assert(l.done == NULL && l.stand[1].start == 3 && l.stand[1].lag == -1);
}
END_TEST

START_TEST(a_groups_configs_hold_within_the_brokers_bounds)
{
	struct coord_all *all = coord_all(b.core);
	struct coord_share_conf f = coord_share_conf(all, rk_lit("other"));

	ck_assert(f.lock_ms == 30000 && f.deliveries == 5 && f.renew && !f.committed && f.dead.len == 0 && f.delay_ms == 0);
	configure("share.auto.offset.reset", "by_duration:P1DT1.5S"), configure("share.delivery.count.limit", "1000000");
	configure("errors.deadletterqueue.topic.name", " dlq.g "), configure("share.isolation.level", "read_committed");
	configure("share.delivery.delay.ms", "250");
	f = coord_share_conf(all, rk_lit("g"));
	ck_assert(f.reset == COORD_FROM_DURATION && f.reset_ms == 86401500 && f.deliveries == 10 && f.delay_ms == 250);
	ck_assert(rk_str_is(f.dead, "dlq.g") && f.committed && f.locks == 2000);
	configure("share.auto.offset.reset", "earliest"), configure("errors.deadletterqueue.topic.name", NULL);
	f = coord_share_conf(all, rk_lit("g"));
	ck_assert(f.reset == COORD_FROM_EARLIEST && f.dead.len == 0);
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { a_partition_is_assigned_once_it_has_a_state,
		a_state_that_failed_is_asked_for_again_with_a_higher_epoch,
		new_partitions_begin_with_their_first_record_and_deleted_topics_go, epochs_fence_and_the_one_before_is_taken,
		the_assignment_is_repeated_only_after_a_lost_response, a_deleted_topic_leaves_the_assignment_before_the_next_target,
		assignments_are_an_interval_apart_but_nobody_reads_what_it_does_not_want,
		who_is_silent_is_out_and_the_empty_group_stays, a_thousand_members_at_rest_write_and_allocate_nothing,
		what_is_refused_leaves_no_group_behind_and_other_kinds_keep_out, offsets_are_set_of_a_group_that_is_empty_or_new,
		offsets_are_deleted_topic_by_topic_until_it_has_worked,
		a_group_is_deleted_after_its_states_also_when_the_asker_has_gone,
		who_comes_while_a_group_is_deleted_keeps_it_and_gets_new_states,
		a_deletion_takes_states_that_are_still_being_made_and_ends_other_jobs,
		who_waits_for_a_job_hears_that_the_coordinator_has_moved,
		records_count_in_any_order_and_one_that_cannot_be_read_fails_the_shard,
		metrics_have_groups_and_from_the_second_scrape_on_their_lag,
		the_end_of_a_partition_elsewhere_is_asked_for_anew_and_not_waited_for_for_ever,
		a_groups_configs_hold_within_the_brokers_bounds };

	return broker_claims("coord_sharers", claim, rk_countof(claim), begin, group_over);
}
