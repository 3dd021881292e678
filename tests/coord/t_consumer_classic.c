/* t_consumer_classic.c - claims about classic members among consumers, and groups that change their kind. */
#include "protocol/gen/heartbeat.h"
#include "src/config/config.h"
#include "src/coord/group/group.h"
#include "tests/coord/consumer_help.h"

static const char *strategy = "range"; /* of the classic members */

static struct rk_str
subscription(struct client *x)
{
	int n = 0;

	for (int i = 0; i < PARTS; i++)
		n += x->reads[0][i];
	char *s = rk_arena_get(&x->arena, 64 + (size_t)n * 4, 1), *p = s;
	memcpy(p, "\0\1\0\0\0\1\0\1t\xff\xff\xff\xff\0\0\0\1\0\1t\0\0\0", 23);
	p[23] = (char)n;
	p += 24;
	for (int i = 0; i < PARTS; i++)
		if (x->reads[0][i]) {
			rk_put32(p, (uint32_t)i);
			p += 4;
		}
	return (struct rk_str){ s, (int32_t)(p - s) };
}

static int
classic_join(struct client *x)
{
	struct kp_join_group_req_protocols p = { rk_str_of(strategy), subscription(x) };
	struct kp_join_group_req q;

	kp_defaults(&kp_join_group_req_d, &q);
	kp_defaults(&kp_join_group_res_d, &x->join);
	group_ask(x);
	x->ask.version = 5;
	q.group_id = rk_lit("g");
	q.session_timeout_ms = 10000;
	q.rebalance_timeout_ms = 20000;
	q.member_id = rk_str_of(x->epoch == 0 ? "" : x->id);
	q.group_instance_id = rk_str_of(x->instance);
	q.protocol_type = rk_lit("consumer");
	q.protocols.at = &p;
	q.protocols.len = 1;
	bool later = coord_group_join(group_shard(), &x->ask, &q, &x->join);
	if (!later)
		answered(&x->ask);
	for (int i = 0; i < 8 && !x->told; i++)
		pass(i < 5 ? 1 : 3000);
	ck_assert(x->told);
	rk_str_copy(x->id, sizeof x->id, x->join.member_id);
	x->epoch = x->join.generation_id;
	return x->join.error_code;
}

static void
classic_come(struct client *x)
{
	x->epoch = 0;
	ck_assert_int_eq(classic_join(x), refusal(RK_MEMBER_ID_REQUIRED));
	ck_assert_int_eq(classic_join(x), 0);
}

static int
classic_sync(struct client *x, struct rk_str assignment)
{
	struct kp_sync_group_req_assignments a = { rk_str_of(x->id), assignment };
	struct kp_sync_group_req q;

	kp_defaults(&kp_sync_group_req_d, &q);
	kp_defaults(&kp_sync_group_res_d, &x->sync);
	group_ask(x);
	q.group_id = rk_lit("g");
	q.generation_id = x->epoch;
	q.member_id = rk_str_of(x->id);
	q.assignments.at = &a;
	q.assignments.len = assignment.len < 0 ? 0 : 1;
	done(x, coord_group_sync(group_shard(), &x->ask, &q, &x->sync));
	/* version, one topic, its name, its partitions */
	memset(x->is_to, 0, sizeof x->is_to);
	for (int i = 0; x->sync.assignment.len > 13 && i < x->sync.assignment.at[12]; i++)
		x->is_to[0][(int)x->sync.assignment.at[13 + 4 * i + 3]] = true;
	return x->sync.error_code;
}

static int
classic_beat(struct client *x)
{
	struct kp_heartbeat_req q;
	struct kp_heartbeat_res res;

	kp_defaults(&kp_heartbeat_req_d, &q);
	kp_defaults(&kp_heartbeat_res_d, &res);
	q.group_id = rk_lit("g");
	q.generation_id = x->epoch;
	q.member_id = rk_str_of(x->id);
	ck_assert(!coord_group_heartbeat(group_shard(), &x->ask, &q, &res));
	return res.error_code;
}

START_TEST(a_classic_member_is_a_member)
{
	join(&c[0]);
	pass(1100);
	classic_come(&c[1]);
	ck_assert_int_eq(coord_consumer_classic(member(&c[1])), true);
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	ck_assert_int_eq(count(&c[1]), 0); /* all is another's still */
	ck_assert_int_eq(classic_beat(&c[1]), 0); /* and there is nothing to join again for */
	ck_assert_int_eq(beat(&c[0]), 0);
	ck_assert_int_eq(beat(&c[0]), 0);
	ck_assert_int_eq(classic_beat(&c[1]), refusal(RK_REBALANCE_IN_PROGRESS));
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	ck_assert_int_eq(count(&c[1]), 2);
	obey(&c[1]);
	alone();
	survives();
	ck_assert_int_eq(classic_beat(&c[1]), 0);
	pass(8000);
	ck_assert_int_eq(beat(&c[0]), 0);
	pass(3000);
	ck_assert_ptr_null(member(&c[1])); /* its own session is shorter */
}
END_TEST

/* In how many records of the log of the groups is the hash of the group's topics? */
static int
hashes_written(void)
{
	static uint8_t log[1 << 16];
	uint8_t hash[8];
	char path[200];
	int n = 0;

	rk_put64(hash, (uint64_t)state()->hash);
	for (int i = 0; i < 4; i++) {
		snprintf(path, sizeof path, "%s/__consumer_offsets-%d/00000000000000000000.log", b.path, i);
		FILE *f = fopen(path, "rb");
		size_t len = f == NULL ? 0 : fread(log, 1, sizeof log, f);
		for (size_t k = 0; k + sizeof hash <= len; k++)
			n += memcmp(log + k, hash, sizeof hash) == 0;
		if (f != NULL)
			fclose(f);
	}
	return n;
}

START_TEST(a_group_changes_its_kind_with_its_members)
{
	classic_come(&c[1]);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	struct rk_str two = { "\0\1\0\0\0\1\0\1t\0\0\0\2\0\0\0\0\0\0\0\1\xff\xff\xff\xff", 25 };
	ck_assert_int_eq(classic_sync(&c[1], two), 0);
	ck_assert_int_eq(count(&c[1]), 2);
	obey(&c[1]);
	join(&c[0]); /* the first of the new protocol */
	ck_assert_int_eq(group()->kind, COORD_GROUP_CONSUMER);
	ck_assert_int_eq(c[0].epoch, 2);
	ck_assert_int_eq(count(&c[0]), 2); /* what nobody has */
	survives();
	ck_assert_int_eq(hashes_written(), 2); /* of the classic generation, and of the first epoch */
	ck_assert_int_eq(classic_beat(&c[1]), refusal(RK_REBALANCE_IN_PROGRESS));
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	ck_assert_int_eq(count(&c[1]), 2);
	alone();
	leave(&c[0]); /* the last of the new protocol */
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_int_eq(group()->count, 1);
	broker_crash();
	pass(1), pass(1);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_int_eq(group()->count, 1);
	ck_assert_int_eq(group()->generation, 2);
}
END_TEST

START_TEST(what_no_classic_member_had_is_dealt_out_at_the_upgrade)
{
	c[0].instance = c[1].instance = "i";
	ck_assert_int_eq(classic_join(&c[1]), 0);
	struct rk_str two = { "\0\1\0\0\0\1\0\1t\0\0\0\2\0\0\0\0\0\0\0\1\xff\xff\xff\xff", 25 };
	ck_assert_int_eq(classic_sync(&c[1], two), 0);
	join(&c[0]); /* in its place, and with the same subscription */
	ck_assert_int_eq(group()->kind, COORD_GROUP_CONSUMER);
	ck_assert_int_eq(count(&c[0]), 4);
	survives();
}
END_TEST

START_TEST(an_upgrade_waits_for_a_cooperative_member_to_revoke)
{
	struct rk_str four = { "\0\1\0\0\0\1\0\1t\0\0\0\4\0\0\0\0\0\0\0\1\0\0\0\2\0\0\0\3\xff\xff\xff\xff", 33 };
	struct rk_str two = { "\0\1\0\0\0\1\0\1t\0\0\0\2\0\0\0\0\0\0\0\1\xff\xff\xff\xff", 25 };

	classic_come(&c[1]);
	ck_assert_int_eq(classic_sync(&c[1], four), 0);
	obey(&c[1]);
	ck_assert_int_eq(classic_join(&c[1]), 0); /* it keeps all four */
	ck_assert_int_eq(classic_sync(&c[1], two), 0); /* and has not revoked the other two yet */
	join(&c[0]);
	ck_assert_int_eq(count(&c[0]), 0);
	ck_assert_int_eq(member(&c[1])->at.leaves.count, 2);
	survives();
	ck_assert_int_eq(classic_beat(&c[1]), refusal(RK_REBALANCE_IN_PROGRESS));
	ck_assert_int_eq(classic_join(&c[1]), 0); /* still with all four */
	ck_assert_int_eq(beat(&c[0]), 0);
	ck_assert_int_eq(count(&c[0]), 0);
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	ck_assert_int_eq(count(&c[1]), 2);
	obey(&c[1]);
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert_int_eq(beat(&c[0]), 0);
	ck_assert_int_eq(count(&c[0]), 2);
}
END_TEST

START_TEST(a_classic_member_takes_the_place_of_the_last_consumer)
{
	c[0].instance = c[1].instance = "i";
	join(&c[0]);
	ck_assert_int_eq(count(&c[0]), 4);
	ck_assert_int_eq(classic_join(&c[1]), 0); /* it is no matter that the other one lives */
	ck_assert_int_eq(c[1].epoch, c[0].epoch);
	ck_assert(rk_str_is(c[1].join.protocol_name, "range"));
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), refusal(RK_REBALANCE_IN_PROGRESS));
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert(rk_str_is(c[1].join.leader, c[1].id)); /* so it watches the topics */
	ck_assert_int_eq(classic_sync(&c[1], rk_lit("")), 0);
	broker_crash();
	pass(1), pass(1);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_int_eq(group()->count, 1);
}
END_TEST

START_TEST(a_removed_classic_member_learns_that_it_has_lost_its_partitions)
{
	join(&c[0]);
	pass(1100);
	classic_come(&c[1]);
	pass(8000);
	ck_assert_int_eq(beat(&c[0]), 0);
	pass(3000);
	ck_assert_ptr_null(member(&c[1]));
	c[1].reads[0][3] = true;
	ck_assert_int_eq(classic_join(&c[1]), refusal(RK_UNKNOWN_MEMBER_ID));
	classic_come(&c[1]); /* a client that repeats its claim under a new ID gets in */
	ck_assert_ptr_nonnull(member(&c[1]));
}
END_TEST

START_TEST(who_waits_for_the_last_consumer_joins_the_classic_group_anew)
{
	c[0].instance = c[1].instance = "i";
	join(&c[0]);
	pass(1100);
	classic_come(&c[2]);
	ck_assert_int_eq(classic_sync(&c[2], RK_STR_NULL), 0);
	ck_assert_int_eq(count(&c[2]), 0); /* the consumer has not given anything up */
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_int_eq(group()->count, 2);
	ck_assert_int_eq(classic_beat(&c[2]), refusal(RK_REBALANCE_IN_PROGRESS));
	broker_crash(); /* the next coordinator knows that they have to join, and gives nobody what another has */
	pass(1), pass(1);
	ck_assert_int_eq(group()->state, COORD_GROUP_PREPARING);
	ck_assert_int_eq(classic_beat(&c[2]), refusal(RK_REBALANCE_IN_PROGRESS));
	struct rk_str has = coord_group_member(group(), rk_str_of(c[2].id))->assignment;
	ck_assert_int_eq((int32_t)rk_get32(has.at + 2), 0); /* topics */
}
END_TEST

START_TEST(a_static_member_that_lives_is_replaced_unless_both_are_consumers)
{
	join(&c[0]);
	pass(1100);
	c[1].instance = c[2].instance = c[3].instance = "i";
	ck_assert_int_eq(classic_join(&c[1]), 0);
	pass(1100);
	ck_assert_int_eq(classic_join(&c[2]), 0);
	ck_assert_ptr_null(member(&c[1]));
	ck_assert_ptr_nonnull(member(&c[2]));
	ck_assert_int_eq(send_beat(&c[3], 0, true), 0);
	ck_assert_ptr_null(member(&c[2]));
	c[4].instance = "i";
	ck_assert_int_eq(send_beat(&c[4], 0, true), refusal(RK_UNRELEASED_INSTANCE_ID));
	survives();
}
END_TEST

static const struct rk_str with_user_data = { "\0\1\0\0\0\1\0\1t\0\0\0\1\0\0\0\0\0\0\0\1x", 22 };

static void
upgrade_is_refused(void)
{
	ck_assert_int_eq(send_beat(&c[0], 0, true), refusal(RK_GROUP_ID_NOT_FOUND));
	ck_assert_ptr_nonnull(strstr(c[0].beat.error_message.at, "because an unsupported custom assignor is in use."));
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_ptr_null(group()->consumers);
}

START_TEST(a_group_whose_assignments_have_user_data_is_not_upgraded)
{
	struct rk_str with_empty_user_data = { "\0\1\0\0\0\1\0\1t\0\0\0\1\0\0\0\0\0\0\0\0", 21 };

	strategy = "custom";
	classic_come(&c[1]);
	ck_assert_int_eq(classic_sync(&c[1], with_user_data), 0);
	upgrade_is_refused();
	ck_assert_int_eq(classic_beat(&c[1]), 0);
	broker_crash();
	pass(1), pass(1);
	upgrade_is_refused();
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	ck_assert(rk_str_eq(c[1].sync.assignment, with_user_data));
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert_int_eq(classic_sync(&c[1], with_empty_user_data), 0);
	join(&c[0]);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CONSUMER);
}
END_TEST

START_TEST(a_classic_streams_application_is_not_upgraded_even_before_its_first_assignment)
{
	strategy = "stream";
	classic_come(&c[1]);
	upgrade_is_refused();
	ck_assert_int_eq(classic_sync(&c[1], with_user_data), 0);
	upgrade_is_refused();
	ck_assert_int_eq(classic_beat(&c[1]), 0);
}
END_TEST

START_TEST(the_user_data_of_cooperative_sticky_does_not_prevent_an_upgrade)
{
	strategy = "cooperative-sticky";
	classic_come(&c[1]);
	ck_assert_int_eq(classic_sync(&c[1], with_user_data), 0);
	join(&c[0]);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CONSUMER);
}
END_TEST

START_TEST(without_the_policy_a_group_stays_what_it_is)
{
	t_conf->group_consumer_migration_policy = "disabled";
	classic_come(&c[1]);
	ck_assert_int_eq(send_beat(&c[0], 0, true), refusal(RK_GROUP_ID_NOT_FOUND));
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_ptr_null(group()->consumers);
	t_conf->group_consumer_migration_policy = "bidirectional";
}
END_TEST

START_TEST(without_the_policy_no_classic_member_joins_consumers)
{
	join(&c[0]);
	t_conf->group_consumer_migration_policy = "disabled";
	ck_assert_int_eq(classic_join(&c[1]), refusal(RK_INCONSISTENT_GROUP_PROTOCOL));
	ck_assert_int_eq(group()->consumers->count, 1);
	t_conf->group_consumer_migration_policy = "bidirectional";
	c[1].epoch = 0;
	ck_assert_int_eq(classic_join(&c[1]), refusal(RK_MEMBER_ID_REQUIRED));
}
END_TEST

START_TEST(a_classic_member_rejoins_under_the_upgrade_policy)
{
	t_conf->group_consumer_migration_policy = "upgrade";
	classic_come(&c[1]);
	ck_assert_int_eq(classic_sync(&c[1], rk_lit("")), 0);
	join(&c[0]);
	ck_assert_int_eq(classic_beat(&c[1]), refusal(RK_REBALANCE_IN_PROGRESS));
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	ck_assert_int_eq(count(&c[1]), 2);
	leave(&c[0]);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CONSUMER);
	t_conf->group_consumer_migration_policy = "bidirectional";
}
END_TEST

START_TEST(a_rejection_blames_only_a_policy_that_refuses)
{
	static const char *const policies[] = { "upgrade", "downgrade", "bidirectional", "disabled" };
	struct kp_join_group_req q;

	join(&c[0]);
	group_ask(&c[1]);
	kp_defaults(&kp_join_group_req_d, &q);
	q.group_id = rk_lit("g");
	for (size_t i = 0; i < rk_countof(policies); i++) {
		t_conf->group_consumer_migration_policy = policies[i];
		coord_problems_on_join(group_shard(), &c[1].ask, &q, RK_INCONSISTENT_GROUP_PROTOCOL);
		const char *text = b.core->problems.first[CORE_JOIN_REJECTED]->text;
		ck_assert_msg((strstr(text, "migration.policy") != NULL) == (i == 3), "%s: %s", policies[i], text);
		coord_problems_on_join(group_shard(), &c[1].ask, &q, RK_OK);
	}
	t_conf->group_consumer_migration_policy = "bidirectional";
}
END_TEST

/* The group is too large to become a classic one. */
START_TEST(classic_members_alone_get_a_new_assignment)
{
	int32_t max_size = t_conf->group_max_size;

	t_conf->group_max_size = 1;
	join(&c[0]);
	for (int i = 1; i <= 2; i++) {
		classic_come(&c[i]);
		ck_assert_int_eq(classic_sync(&c[i], RK_STR_NULL), 0);
	}
	leave(&c[0]);
	ck_assert_ptr_nonnull(group()->consumers);
	pass(1100);
	for (int i = 1; i <= 2; i++) {
		ck_assert_int_eq(classic_beat(&c[i]), refusal(RK_REBALANCE_IN_PROGRESS));
		ck_assert_int_eq(classic_join(&c[i]), 0);
		ck_assert_int_eq(classic_sync(&c[i], RK_STR_NULL), 0);
		ck_assert_int_eq(count(&c[i]), 2);
		ck_assert_int_eq(classic_beat(&c[i]), 0);
	}
	t_conf->group_max_size = max_size;
}
END_TEST

/* The member with the consumer protocol has left, or is silent. */
static void
classic_member_gets_an_added_partition(bool leaves)
{
	struct kp_partition_record p;

	t_conf->group_consumer_migration_policy = "upgrade";
	c[0].topics = "u";
	join(&c[0]);
	pass(1100);
	classic_come(&c[1]);
	if (leaves) {
		leave(&c[0]);
		pass(1100);
		ck_assert_int_eq(classic_join(&c[1]), 0);
	}
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	pass(1100);
	ck_assert_int_eq(classic_beat(&c[1]), 0);
	kp_defaults(&kp_partition_record_d, &p);
	p.partition_id = 4;
	memset(p.topic_id.id, 0x11, sizeof p.topic_id.id);
	p.replicas.at = p.isr.at = (int32_t[]){ 1 };
	p.replicas.len = p.isr.len = 1;
	p.leader = 1;
	p.leader_epoch = p.partition_epoch = 0;
	p.directories.at = (struct rk_uuid[]){ { { 9 } } };
	p.directories.len = 1;
	committed(KP_PARTITION_RECORD, &p);
	ck_assert_int_eq(classic_beat(&c[1]), refusal(RK_REBALANCE_IN_PROGRESS));
	ck_assert_int_eq(classic_join(&c[1]), 0);
	ck_assert_int_eq(classic_sync(&c[1], RK_STR_NULL), 0);
	ck_assert_int_eq(count(&c[1]), 5);
	ck_assert_int_eq(classic_beat(&c[1]), 0);
	survives();
	t_conf->group_consumer_migration_policy = "bidirectional";
}

START_TEST(classic_members_alone_see_a_topic_grow)
{
	classic_member_gets_an_added_partition(true);
}
END_TEST

START_TEST(a_silent_consumer_delays_no_assignment)
{
	classic_member_gets_an_added_partition(false);
}
END_TEST

START_TEST(an_empty_group_is_for_whoever_comes)
{
	join(&c[0]);
	leave(&c[0]);
	classic_come(&c[1]);
	ck_assert_int_eq(group()->kind, COORD_GROUP_CLASSIC);
	ck_assert_ptr_null(group()->consumers);
}
END_TEST

static void
begin(void)
{
	strategy = "range";
	group_begin();
}

int
main(void)
{
	const TTest *const claim[] = { a_classic_member_is_a_member, a_group_changes_its_kind_with_its_members,
		a_group_whose_assignments_have_user_data_is_not_upgraded,
		a_classic_streams_application_is_not_upgraded_even_before_its_first_assignment,
		the_user_data_of_cooperative_sticky_does_not_prevent_an_upgrade, without_the_policy_a_group_stays_what_it_is,
		without_the_policy_no_classic_member_joins_consumers, a_classic_member_takes_the_place_of_the_last_consumer,
		who_waits_for_the_last_consumer_joins_the_classic_group_anew,
		a_removed_classic_member_learns_that_it_has_lost_its_partitions,
		what_no_classic_member_had_is_dealt_out_at_the_upgrade, an_upgrade_waits_for_a_cooperative_member_to_revoke,
		a_static_member_that_lives_is_replaced_unless_both_are_consumers, an_empty_group_is_for_whoever_comes,
		a_classic_member_rejoins_under_the_upgrade_policy,
		a_rejection_blames_only_a_policy_that_refuses, classic_members_alone_get_a_new_assignment,
		classic_members_alone_see_a_topic_grow, a_silent_consumer_delays_no_assignment };

	return broker_claims("coord_consumer_classic", claim, rk_countof(claim), begin, group_over);
}
