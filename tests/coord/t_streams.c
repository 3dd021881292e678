/* t_streams.c - claims about streams groups (KIP-1071): epochs, who runs what, who is out, what survives. The members
 * are consumer_help's clients; its topics are t (4) and u (3). */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/metadata_records.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/streams_group_describe.h"
#include "protocol/gen/streams_group_topology_description_update.h"
#include "src/coord/streams/group_streams.h"
#include "tests/coord/consumer_help.h"
#include "tests/coord/streams_help.h"
#include "tests/scrape.h"

typedef struct kp_streams_group_heartbeat_req req_t;

static const char *shape;                             /* the topology */
static struct kp_streams_group_heartbeat_res res;     /* the last answer */
static struct kp_streams_group_heartbeat_res is_to[CLIENTS]; /* the last one with tasks */
static struct kp_create_topics_req missing;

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
	shape = "t";
	memset(is_to, 0, sizeof is_to);
	configure("streams.initial.rebalance.delay.ms", "0");
	configure("streams.assignment.interval.ms", "0");
}

static req_t
beat_of(int who, int32_t epoch)
{
	req_t q = streams_beat("g", c[who].id, epoch, epoch == 0 ? shape : NULL, &c[who].arena);

	q.instance_id = rk_str_of(c[who].instance);
	return q;
}

static int
send_as(int who, req_t q)
{
	struct rk_str why;

	ck_assert_int_eq(coord_streams_check_request(&q, &c[who].arena, &why), RK_OK);
	kp_defaults(&kp_streams_group_heartbeat_res_d, &res);
	kp_defaults(&kp_create_topics_req_d, &missing);
	group_ask(&c[who]);
	done(&c[who], coord_streams_heartbeat(group_shard(), &c[who].ask, &q, &res, &missing));
	if (res.error_code == 0)
		c[who].epoch = res.member_epoch;
	if (res.active_tasks.len >= 0)
		is_to[who] = res;
	return res.error_code;
}

static int
says(int who, int32_t epoch)
{
	return send_as(who, beat_of(who, epoch));
}

#define COPY(to, from)                                                                                               \
	for ((to).at = rk_arena_get(&b.arena, 9, sizeof *(to).at), (to).len = 0; (to).len < (from).len; (to).len++)      \
	(to).at[(to).len] = (typeof(*(to).at)){ (from).at[(to).len].subtopology_id,                                      \
		{ (from).at[(to).len].partitions.at, (from).at[(to).len].partitions.len } }

/* It runs what it was told last, and says so. */
static req_t
obedient(int who, int32_t epoch)
{
	req_t q = beat_of(who, epoch);

	COPY(q.active_tasks, is_to[who].active_tasks);
	COPY(q.standby_tasks, is_to[who].standby_tasks);
	COPY(q.warmup_tasks, is_to[who].warmup_tasks);
	return q;
}

static void
rounds(int count)
{
	for (int i = 0; i < count * CLIENTS; i++)
		if (c[i % CLIENTS].epoch > 0)
			ck_assert_int_eq(send_as(i % CLIENTS, obedient(i % CLIENTS, c[i % CLIENTS].epoch)), 0);
}

static int
active(int who)
{
	int n = 0;

	for (int32_t i = 0; i < is_to[who].active_tasks.len; i++)
		n += is_to[who].active_tasks.at[i].partitions.len;
	return n;
}

/* The codes of the last answer's statuses, as digits. */
static const char *
statuses(void)
{
	static char text[8];

	for (int32_t i = 0; i <= res.status.len; i++)
		text[i] = i == res.status.len ? '\0' : (char)('0' + res.status.at[i].status_code);
	return text;
}

static struct coord_streamer *
in(int who)
{
	return coord_streamer_get(group()->streams, rk_str_of(c[who].id));
}

static struct kp_streams_group_describe_res_groups
described(void)
{
	struct kp_streams_group_describe_res_groups o;

	group_ask(&c[4]);
	done(&c[4], coord_streams_describe(group_shard(), &c[4].ask, rk_lit("g"), true, &o));
	return o;
}

static struct rk_str
picture(void)
{
	struct kp_streams_group_describe_res_groups o = described();
	struct kp_streams_group_describe_res all = { .groups = { &o, 1 } };
	struct rk_out out;

	o.topology = NULL; /* laid out with the next heartbeat */
	rk_out_init(&out, &b.arena);
	kp_print(&kp_streams_group_describe_res_d, 1, &all, &out);
	return rk_out_flat(&out, &b.arena);
}

static void
crash(void)
{
	struct rk_str before = picture();

	broker_crash();
	pass(1), pass(1);
	struct rk_str after = picture();
	ck_assert_msg(rk_str_eq(before, after), "\n%.*s\n%.*s", before.len, before.at, after.len, after.at);
}

static int
commit(const char *member, int32_t epoch, int32_t partition, int16_t version)
{
	struct kp_offset_commit_req_topics_partitions p = { partition, 5, -1, rk_lit("") };
	struct kp_offset_commit_req_topics t = { .name = rk_lit("t"), .partitions = { &p, 1 } };
	struct kp_offset_commit_res_topics_partitions rp = { .partition_index = partition };
	struct kp_offset_commit_res_topics rt = { .name = t.name, .partitions = { &rp, 1 } };
	struct kp_offset_commit_res all = { .topics = { &rt, 1 } };
	struct kp_offset_commit_req q = { .group_id = rk_lit("g"), .generation_id_or_member_epoch = epoch,
		.member_id = rk_str_of(member), .group_instance_id = RK_STR_NULL, .topics = { &t, 1 } };

	memset(t.topic_id.id, 0x11, sizeof t.topic_id.id);
	group_ask(&c[4]);
	c[4].ask.version = version;
	done(&c[4], coord_group_commit(group_shard(), &c[4].ask, &q, NULL, &all));
	c[4].ask.version = 1;
	return rp.error_code;
}

START_TEST(the_first_members_wait_for_each_other)
{
	configure("streams.initial.rebalance.delay.ms", "3000");
	says(0, 0), says(1, 0);
	ck_assert_str_eq(statuses(), "5");
	ck_assert(c[0].epoch == 1 && c[1].epoch == 1 && active(0) == 0);
	ck_assert_str_eq(coord_streams_state(group()), "Assigning");
	pass(3001);
	ck_assert_str_eq(coord_streams_state(group()), "Reconciling");
	rounds(1);
	ck_assert(c[0].epoch == 3 && active(0) == 2 && active(1) == 2);
	ck_assert_str_eq(coord_streams_state(group()), "Stable");
}
END_TEST

START_TEST(a_task_moves_when_its_member_has_given_it_up)
{
	says(0, 0), says(1, 0);
	ck_assert(active(0) == 4 && active(1) == 0 && c[1].epoch == 3);
	says(0, 2);
	ck_assert(active(0) == 2 && c[0].epoch == 2);
	crash();
	says(1, 3);
	ck_assert_int_eq(active(1), 0);
	rounds(1);
	ck_assert(active(1) == 2 && c[0].epoch == 3);
	crash();
	rounds(1);
	ck_assert_int_eq(group()->streams->epoch, 3);
}
END_TEST

START_TEST(assignments_are_an_interval_apart)
{
	configure("streams.assignment.interval.ms", "1000");
	says(0, 0), says(1, 0);
	ck_assert_str_eq(statuses(), "5");
	ck_assert_int_eq(c[1].epoch, 2);
	pass(1001);
	says(1, 2);
	ck_assert(c[1].epoch == 3 && res.status.len == 0);
}
END_TEST

START_TEST(nothing_is_assigned_until_all_topics_are_there)
{
	shape = "v >r; <r =log";
	says(0, 0);
	ck_assert(strcmp(statuses(), "1") == 0 && missing.topics.len == 0);
	topic_is("v", 0x13, 2);
	rounds(1);
	ck_assert_str_eq(statuses(), "3");
	ck_assert(missing.topics.len == 2 && rk_str_is(missing.topics.at[0].name, "log"));
	ck_assert(missing.topics.at[1].num_partitions == 2 && missing.topics.at[1].replication_factor == -1);
	ck_assert_str_eq(coord_streams_state(group()), "NotReady");
	topic_is("r", 0x14, 2), topic_is("log", 0x15, 2);
	rounds(1);
	ck_assert(active(0) == 4 && res.status.len == 0 && missing.topics.len == 0);
	ck_assert_int_eq(described().topology->subtopologies.at[1].state_changelog_topics.at[0].partitions, 2);
	topic_gone(0x15), topic_is("log", 0x16, 3);
	rounds(2);
	ck_assert(strcmp(statuses(), "2") == 0 && active(0) == 0);
}
END_TEST

START_TEST(standbys_follow_the_groups_config)
{
	shape = "t =log";
	topic_is("log", 0x13, 4);
	says(0, 0), says(1, 0), rounds(3);
	ck_assert_int_eq(is_to[0].standby_tasks.len, 0);
	configure("streams.num.standby.replicas", "1");
	configure("streams.rack.aware.assignment.tags", "zone, rack");
	configure("streams.heartbeat.interval.ms", "6000");
	rounds(1);
	ck_assert(c[0].epoch == 4 && is_to[0].standby_tasks.at[0].partitions.len == 2);
	ck_assert(strcmp(statuses(), "6") == 0 && res.heartbeat_interval_ms == 6000);
	crash();
	rounds(1);
	ck_assert_int_eq(c[0].epoch, 4);
}
END_TEST

START_TEST(epochs_fence)
{
	says(0, 0);
	ck_assert_int_eq(says(0, 3), refusal(RK_FENCED_MEMBER_EPOCH));
	ck_assert_int_eq(says(1, 2), refusal(RK_UNKNOWN_MEMBER_ID));
	says(1, 0), says(1, -1), rounds(1);
	ck_assert_int_eq(c[0].epoch, 4);
	ck_assert_int_eq(says(0, 2), refusal(RK_FENCED_MEMBER_EPOCH)); /* it is to say what it has */
	ck_assert_int_eq(send_as(0, obedient(0, 2)), 0);
	ck_assert_int_eq(send_as(0, obedient(0, 3)), refusal(RK_FENCED_MEMBER_EPOCH));
	is_to[0].active_tasks.at[0].partitions.at[0] = 4;
	ck_assert_int_eq(send_as(0, obedient(0, 4)), refusal(RK_INVALID_REQUEST));
}
END_TEST

START_TEST(a_new_connection_gets_the_endpoints_but_no_unchanged_tasks)
{
	says(0, 0), says(0, 2);
	ck_assert(res.active_tasks.len == -1 && res.partitions_by_user_endpoint.len == -1);
	c[0].line++;
	says(0, 2);
	ck_assert(res.active_tasks.len == -1 && res.partitions_by_user_endpoint.len == 0);
	ck_assert(says(0, 2) == 0 && res.partitions_by_user_endpoint.len == -1);
	crash();
	ck_assert(send_as(0, obedient(0, 2)) == 0 && res.active_tasks.len == -1);
}
END_TEST

/* The response has tasks but does not arrive, and the member reconnects. */
static void
loses_response(int who)
{
	struct kp_streams_group_heartbeat_res before = is_to[who];
	int32_t epoch = c[who].epoch;

	ck_assert(send_as(who, obedient(who, epoch)) == 0 && res.active_tasks.len >= 0);
	is_to[who] = before;
	c[who].epoch = epoch;
	c[who].line++;
}

START_TEST(tasks_are_repeated_after_a_lost_response)
{
	says(0, 0), says(1, 0);
	loses_response(0), loses_response(0); /* a revocation */
	ck_assert(send_as(0, obedient(0, 2)) == 0 && active(0) == 2);
	c[0].line++;
	ck_assert(send_as(0, obedient(0, 2)) == 0 && res.member_epoch == 3 && res.active_tasks.len == -1);
	loses_response(1); /* released tasks, in the same epoch */
	ck_assert(send_as(1, obedient(1, 3)) == 0 && res.member_epoch == 3 && active(1) == 2);
	says(1, -1);
	loses_response(0), crash(); /* more tasks, in a new epoch */
	ck_assert(send_as(0, obedient(0, 3)) == 0 && res.member_epoch == 4 && active(0) == 4);
}
END_TEST

START_TEST(a_lost_revocation_is_repeated_when_the_member_reports_the_tasks_later)
{
	says(0, 0), says(1, 0);
	struct kp_streams_group_heartbeat_res all = is_to[0];
	ck_assert(says(0, 2) == 0 && active(0) == 2); /* lost, while the member is still starting its four tasks */
	c[0].line++;
	is_to[0].active_tasks.len = 0;
	ck_assert(send_as(0, obedient(0, 2)) == 0 && res.active_tasks.len == -1);
	is_to[0] = all;
	ck_assert(send_as(0, obedient(0, 3)) == 0 && active(0) == 2);
}
END_TEST

START_TEST(texts_that_kafkas_tests_compare_are_kafkas)
{
	struct rk_str why;
	req_t q = beat_of(0, 0);

	q.group_id = rk_lit("");
	ck_assert(coord_streams_check_request(&q, &b.arena, &why) != RK_OK && rk_str_is(why, "GroupId can't be empty."));
	configure("streams.initial.rebalance.delay.ms", "3000"), says(0, 0);
	ck_assert(rk_str_is(res.status.at[0].status_detail,
	    "Assignment delayed due to the configured initial rebalance delay."));
	says(0, 9);
	ck_assert(rk_str_is(res.error_message, "The streams group member has a greater member epoch (9) than the one known by "
	    "the group coordinator (1). The member must abandon all its partitions and rejoin."));
	send_as(1, streams_beat("g", "x", 2, NULL, &b.arena));
	ck_assert(rk_str_is(res.error_message, "Member x is not a member of group g."));
}
END_TEST

START_TEST(who_is_silent_or_does_not_give_back_is_out)
{
	says(0, 0), says(1, 0), says(0, 2);
	crash(); /* timers run with the new coordinator too */
	pass(19000);
	ck_assert_int_eq(says(0, 2), 0);
	pass(1100);
	ck_assert(in(0) == NULL && in(1) != NULL);
	pass(25000);
	ck_assert_str_eq(coord_streams_state(group()), "Empty");
}
END_TEST

START_TEST(a_static_member_comes_back_to_what_it_had)
{
	req_t q;

	c[0].instance = c[2].instance = "i";
	says(0, 0), says(1, 0), rounds(2);
	ck_assert_int_eq(says(2, 0), refusal(RK_UNRELEASED_INSTANCE_ID));
	ck_assert_int_eq(says(2, -2), refusal(RK_FENCED_INSTANCE_ID));
	ck_assert_int_eq(says(0, -2), 0);
	crash();
	q = beat_of(2, 0);
	q.process_id = rk_lit("m0");
	ck_assert_int_eq(send_as(2, q), 0);
	ck_assert(c[2].epoch == 3 && active(2) == 2 && in(0) == NULL);
	ck_assert_int_eq(says(0, 3), refusal(RK_FENCED_INSTANCE_ID));
}
END_TEST

START_TEST(a_group_keeps_its_topology_until_it_is_deleted)
{
	struct kp_delete_groups_res_results gone = { 0 };
	req_t q = beat_of(0, 0);

	q.topology->epoch = 1;
	send_as(0, q);
	shape = "u";
	ck_assert_int_eq(says(1, 0), 0);
	ck_assert_str_eq(statuses(), "0");
	says(0, -1), says(1, -1);
	q = beat_of(0, 0);
	q.topology->epoch = 1;
	ck_assert_int_eq(send_as(0, q), refusal(RK_INVALID_REQUEST));
	group_ask(&c[0]);
	done(&c[0], coord_group_delete(group_shard(), &c[0].ask, rk_lit("g"), &gone));
	ck_assert(gone.error_code == 0 && group() == NULL);
	crash();
	ck_assert(says(0, 0) == 0 && active(0) == 3 && c[0].epoch == 2);
}
END_TEST

START_TEST(what_is_refused_leaves_no_group_behind)
{
	char *text = rk_arena_get(&b.arena, 100000, 2);

	shape = "<a >b; <b >a";
	ck_assert_int_eq(says(0, 0), refusal(RK_STREAMS_INVALID_TOPOLOGY));
	for (int i = 0; i < 100000; i++)
		memcpy(text + 2 * i, i == 99999 ? "t" : "t;", 2);
	shape = text;
	ck_assert_int_eq(says(0, 0), refusal(RK_UNKNOWN_SERVER_ERROR)); /* no record holds it */
	shape = text + 2 * (100000 - 12501);
	ck_assert_int_eq(says(0, 0), refusal(RK_STREAMS_INVALID_TOPOLOGY));
	ck_assert_int_eq(says(0, 1), refusal(RK_GROUP_ID_NOT_FOUND));
	ck_assert_ptr_null(group());
	shape = text + 2 * (100000 - 10000);
	ck_assert(says(0, 0) == 0 && active(0) == 40000);
	t_conf->group_streams_max_size = 1;
	ck_assert_int_eq(says(1, 0), refusal(RK_GROUP_MAX_SIZE_REACHED));
	t_conf->group_streams_max_size = INT32_MAX;
}
END_TEST

START_TEST(all_hear_that_one_wants_the_end_until_all_have_left)
{
	req_t q = beat_of(1, -1);

	says(0, 0), says(1, 0);
	q.shutdown_application = true;
	send_as(1, q), says(0, 2);
	ck_assert_str_eq(statuses(), "4");
	says(0, -1), says(0, 0);
	ck_assert_str_eq(statuses(), "");
}
END_TEST

START_TEST(members_hear_where_partitions_are_when_that_changes)
{
	req_t q = beat_of(1, 0);

	q.user_endpoint = &(struct kp_streams_group_heartbeat_req_user_endpoint){ rk_lit("there"), 80 };
	q.topology = topology_of(shape = "t u", &b.arena);
	says(0, 0), send_as(1, q), rounds(2);
	says(0, 3);
	ck_assert(res.endpoint_information_epoch == 2 && res.partitions_by_user_endpoint.len == 1);
	typeof(res.partitions_by_user_endpoint.at) e = res.partitions_by_user_endpoint.at;
	ck_assert(e->user_endpoint.port == 80 && e->active_partitions.len == 2);
	ck_assert(e->active_partitions.at[0].partitions.len == 2 && e->active_partitions.at[1].partitions.len == 1);
	q = beat_of(0, 3);
	q.endpoint_information_epoch = 2;
	send_as(0, q);
	ck_assert_int_eq(res.partitions_by_user_endpoint.len, -1);
}
END_TEST

START_TEST(commits_come_from_who_has_the_task)
{
	says(0, 0), says(1, 0), rounds(2);
	ck_assert_int_eq(commit("m0", 3, 0, 9), 0);
	ck_assert_int_eq(commit("m0", 2, 0, 9), 0); /* it has had the task since then */
	ck_assert_int_eq(commit("m0", 2, 3, 9), refusal(RK_STALE_MEMBER_EPOCH));
	ck_assert_int_eq(commit("m1", 2, 3, 9), refusal(RK_STALE_MEMBER_EPOCH));
	ck_assert_int_eq(commit("m0", 4, 0, 9), refusal(RK_STALE_MEMBER_EPOCH));
	ck_assert_int_eq(commit("m0", 3, 0, 8), refusal(RK_UNSUPPORTED_VERSION));
	ck_assert_int_eq(commit("", -1, 0, 9), refusal(RK_UNKNOWN_MEMBER_ID));
	ck_assert_int_eq(coord_streams_may_fetch(group(), rk_lit("m0"), 2), RK_STALE_MEMBER_EPOCH);
}
END_TEST

START_TEST(offsets_and_the_group_expire_when_nobody_is_in_it)
{
	int32_t minutes = t_conf->offsets_retention_minutes;

	t_conf->offsets_retention_minutes = 1;
	says(0, 0), commit("m0", 2, 0, 9);
	for (int i = 0; i < 20; i++)
		pass(40000), rounds(1);
	ck_assert_int_eq(group()->offsets.count, 1);
	says(0, -1);
	pass(600000);
	ck_assert_ptr_null(group());
	crash();
	t_conf->offsets_retention_minutes = minutes;
}
END_TEST

static int
classic_join(void)
{
	struct kp_join_group_req_protocols p = { rk_lit("stream"), rk_lit("") };
	struct kp_join_group_req q = { .group_id = rk_lit("g"), .session_timeout_ms = 10000, .rebalance_timeout_ms = 10000,
		.member_id = rk_lit(""), .group_instance_id = RK_STR_NULL, .protocol_type = rk_lit("consumer"),
		.protocols = { &p, 1 } };

	kp_defaults(&kp_join_group_res_d, &c[3].join);
	group_ask(&c[3]);
	if (coord_group_join(group_shard(), &c[3].ask, &q, &c[3].join))
		pass(3100), pass(3100);
	c[3].waits = false;
	return c[3].join.error_code;
}

START_TEST(an_empty_group_changes_between_classic_and_streams_with_its_offsets)
{
	commit("", -1, 0, 9);
	ck_assert_int_eq(classic_join(), 0);
	ck_assert_int_eq(says(0, 0), refusal(RK_GROUP_ID_NOT_FOUND));
	pass(11000), pass(11000);
	ck_assert_int_eq(says(0, 0), 0);
	ck_assert_int_eq(classic_join(), refusal(RK_INCONSISTENT_GROUP_PROTOCOL));
	crash();
	says(0, -1);
	ck_assert_int_eq(send_beat(&c[1], 0, true), refusal(RK_GROUP_ID_NOT_FOUND)); /* a consumer of KIP-848 */
	ck_assert_int_eq(classic_join(), 0);
	ck_assert(group()->kind == COORD_GROUP_CLASSIC && group()->offsets.count == 1);
	crash();
	ck_assert(group()->streams == NULL && group()->offsets.count == 1);
}
END_TEST

/* As compaction leaves them when a topology was written again, with a warm-up task as a later Kafka may assign it. */
START_TEST(records_count_in_any_order)
{
	struct coord_part task = { coord_task_topic(0), 1, 0 };
	struct coord_tasks_at at = { .epoch = 2, .state = COORD_TASKS_STABLE, .has.role[COORD_WARMUP] = { &task, 1 } };

	says(0, 0);
	struct coord_group *g = group();
	struct kp_pair r[] = { coord_group_pair(COORD_STREAMS_EPOCHS, g, RK_STR_NULL, NULL, NULL, &b.arena),
		coord_streamer_at_record(g, rk_lit("m0"), &at, &b.arena),
		coord_group_pair(COORD_STREAMS_MEMBER, g, rk_lit("m0"), NULL, NULL, &b.arena),
		coord_group_pair(COORD_STREAMS_TOPOLOGY, g, RK_STR_NULL, &kp_streams_group_topology_value_d,
		    &g->streams->topology->told, &b.arena), { RK_STR_NULL, rk_arena_str(&b.arena, g->streams->epochs) } };
	r[2].value = rk_arena_str(&b.arena, in(0)->said);
	r[4].key = r[0].key;
	ck_assert_int_eq(coord_shard_write(group_shard(), r, rk_countof(r), -1, -1, NULL), RK_OK);
	crash();
	ck_assert_int_eq(described().members.at[0].assignment.warmup_tasks.len, 1);
	says(1, 0), says(1, -1), says(0, 2);
	ck_assert(active(0) == 4 && is_to[0].warmup_tasks.len == 0);
}
END_TEST

START_TEST(metrics_count_groups_by_state_and_their_rebalances)
{
	static const char *const line[] = { "rookery_streams_groups{state=\"reconciling\"} 1\n",
		"rookery_streams_groups{state=\"stable\"} 0\n", "rookery_streams_group_rebalances_total 2\n",
		"kafka_consumergroup_members{consumergroup=\"g\"} 2\n" };

	says(0, 0), says(1, 0);
	const char *all = SCRAPE(coord_group_metrics, coordinator, RK_JMX, &b.arena);
	for (size_t i = 0; i < rk_countof(line); i++)
		ck_assert_msg(strstr(all, line[i]) != NULL, "%s", line[i]);
}
END_TEST

static int
draw(int32_t epoch, int8_t type, int32_t bytes)
{
	struct kp_streams_group_topology_description_update_req_topology_description_subtopologies_nodes node[100];
	struct kp_streams_group_topology_description_update_req_topology_description_subtopologies sub = { rk_lit("0"),
		{ node, rk_countof(node) } };
	struct kp_streams_group_topology_description_update_req q = { rk_lit("g"), rk_lit("m0"), epoch,
		{ .subtopologies = { &sub, 1 } } };
	struct kp_streams_group_topology_description_update_res r = { 0 };

	for (size_t i = 0; i < rk_countof(node); i++)
		node[i] = (typeof(*node)){ .name = { rk_arena_get(&b.arena, (size_t)bytes, 1), bytes }, .node_type = type };
	group_ask(&c[0]);
	done(&c[0], coord_streams_draw(group_shard(), &c[0].ask, &q, &r));
	return r.error_code;
}

START_TEST(a_description_is_asked_of_one_member_by_each_coordinator)
{
	t_conf->group_streams_topology_description_plugin_class
	    = "org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin";
	ck_assert(says(0, 0) == 0 && res.topology_description_required);
	ck_assert(says(1, 0) == 0 && !res.topology_description_required);
	ck_assert_int_eq(described().topology_description_status, 1);
	ck_assert(draw(1, 1, 1) == refusal(RK_INVALID_REQUEST) && draw(0, 4, 1) == refusal(RK_INVALID_REQUEST));
	ck_assert_int_eq(draw(0, 1, 1), 0);
	ck_assert_int_eq(described().topology_description->subtopologies.at[0].nodes.len, 100);
	pass(31000);
	ck_assert(says(1, 3) == 0 && !res.topology_description_required);
	broker_crash(), pass(1), pass(1);
	ck_assert(says(1, 3) == 0 && res.topology_description_required);
	ck_assert_int_eq(draw(0, 1, 20000), refusal(RK_STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED));
	pass(31000);
	ck_assert(says(1, 3) == 0 && !res.topology_description_required);
	t_conf->group_streams_topology_description_plugin_class = NULL;
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { the_first_members_wait_for_each_other, a_task_moves_when_its_member_has_given_it_up,
		assignments_are_an_interval_apart, nothing_is_assigned_until_all_topics_are_there,
		standbys_follow_the_groups_config, epochs_fence, a_new_connection_gets_the_endpoints_but_no_unchanged_tasks,
		tasks_are_repeated_after_a_lost_response, a_lost_revocation_is_repeated_when_the_member_reports_the_tasks_later,
		texts_that_kafkas_tests_compare_are_kafkas,
		who_is_silent_or_does_not_give_back_is_out, a_static_member_comes_back_to_what_it_had,
		a_group_keeps_its_topology_until_it_is_deleted, what_is_refused_leaves_no_group_behind,
		all_hear_that_one_wants_the_end_until_all_have_left, members_hear_where_partitions_are_when_that_changes,
		commits_come_from_who_has_the_task, offsets_and_the_group_expire_when_nobody_is_in_it,
		an_empty_group_changes_between_classic_and_streams_with_its_offsets, records_count_in_any_order,
		metrics_count_groups_by_state_and_their_rebalances, a_description_is_asked_of_one_member_by_each_coordinator };

	return broker_claims("coord_streams", claim, rk_countof(claim), begin, group_over);
}
