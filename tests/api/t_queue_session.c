/* t_queue_session.c - claims about share sessions, and about fetches that wait. */
#include "tests/api/queue_help.h"

#define is ck_assert_str_eq

START_TEST(a_request_needs_a_group_and_a_member)
{
	m[0].q.group_id = RK_STR_NULL;
	is(fetch(&m[0], ""), "INVALID_REQUEST");
	m[1].q.member_id = RK_STR_NULL;
	is(fetch(&m[1], ""), "INVALID_REQUEST");
	m[1].q.member_id = rk_lit("");
	is(ack(&m[1], ""), "INVALID_REQUEST");
	m[1].q.member_id = rk_lit("0123456789012345678901234567890123456");
	is(fetch(&m[1], ""), "INVALID_REQUEST");
	m[1].q.member_id = rk_lit("€€€€€€€€€€€€€€€€€€"
	    "€€€€€€€€€€€€€€€€€€");
	is(fetch(&m[1], ""), "waits");
}
END_TEST

START_TEST(epochs_come_one_after_the_other)
{
	m[0].q.max_wait_ms = 0;
	is(ack(&m[0], ""), "INVALID_SHARE_SESSION_EPOCH");
	is(fetch(&m[0], "0:a"), "INVALID_REQUEST");
	for (int32_t epoch = -2; epoch < 2; epoch++) {
		m[0].q.share_session_epoch = epoch + (epoch >= 0);
		is(fetch(&m[0], ""), "SHARE_SESSION_NOT_FOUND");
	}
	m[0].q.share_session_epoch = 0;
	is(fetch(&m[0], ""), "ok");
	is(ack(&m[0], ""), "ok");
	is(fetch(&m[0], ""), "ok");
	m[0].q.share_session_epoch = 2; /* from the past */
	is(fetch(&m[0], ""), "INVALID_SHARE_SESSION_EPOCH");
	m[0].q.share_session_epoch = 4;
	is(ack(&m[0], ""), "INVALID_SHARE_SESSION_EPOCH");
	m[0].q.share_session_epoch = 3;
	is(ack(&m[0], ""), "ok");
}
END_TEST

START_TEST(a_session_remembers_its_partitions_and_tells_only_news)
{
	struct kp_share_fetch_req_forgotten_topics_data gone = { m[0].topic.topic_id, { (int32_t[]){ 0 }, 1 } };

	m[0].topic.partitions.len = 2;
	m[0].q.max_wait_ms = 0;
	fetch(&m[0], "");
	ck_assert_int_eq(m[0].fetched.responses.at[0].partitions.len, 2);
	m[0].q.topics.len = 0;
	fetch(&m[0], "");
	ck_assert_int_eq(m[0].fetched.responses.len, 0);
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	ck_assert_int_eq(m[0].fetched.responses.at[0].partitions.len, 1);
	produce(0, 1, 2);
	m[0].q.forgotten_topics_data.at = &gone;
	m[0].q.forgotten_topics_data.len = 1;
	is(fetch(&m[0], ""), "ok");
	is(ack(&m[0], "0:a"), "ok"); /* what it holds there is still its own */
	leaves(&m[0]);
	is(fetch(&m[1], ""), "1-1x2 2-3");
}
END_TEST

START_TEST(a_session_that_ends_releases_its_records)
{
	produce(0, 1, 4);
	is(fetch(&m[0], ""), "0-3");
	is(fetch(&m[1], ""), "waits");
	m[0].q.share_session_epoch = -1;
	is(fetch(&m[0], "0:a"), "ok");
	is(got(&m[1]), "1-3x2");
	m[0].q.share_session_epoch = 2;
	is(ack(&m[0], "1:a"), "SHARE_SESSION_NOT_FOUND"); /* it has left */
	m[1].q.share_session_epoch = -1;
	is(ack(&m[1], "1:a"), "ok");
	is(kept_as(0), "2: 2-3x2 available");
	is(fetch(&m[2], ""), "2-3x3");
	leaves(&m[2]);
	is(kept_as(0), "2: 2-3x3 available");
	ck_assert_int_eq(metric("sessions") + metric("session_partitions") + metric("partitions"), 0);
}
END_TEST

START_TEST(a_member_that_comes_anew_keeps_its_records_and_ends_its_old_fetch)
{
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	is(fetch(&m[0], ""), "waits");
	m[1].q.member_id = m[0].q.member_id; /* on another connection */
	m[1].q.max_wait_ms = 0;
	is(fetch(&m[1], ""), "ok");
	is(got(&m[0]), "ok");
	leaves(&m[0]);
	is(ack(&m[1], "0-1:a"), "ok");
	ck_assert_int_eq(metric("sessions"), 1);
}
END_TEST

START_TEST(a_session_may_be_closed_under_a_fetch_that_waits_for_its_acknowledgements)
{
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	held = true;
	is(fetch(&m[0], "0:a"), "waits");
	m[1].q.member_id = m[0].q.member_id;
	m[1].q.share_session_epoch = -1;
	is(ack(&m[1], ""), "ok");
	is(got(&m[0]), "waits");
	held = false;
	go();
	is(got(&m[0]), "ok");
	is(kept_as(0), "1: 1-1x1 available");
}
END_TEST

START_TEST(sessions_are_counted_and_who_finds_no_room_hears_it_late)
{
	t_conf->group_share_max_share_sessions = 2;
	is(fetch(&m[0], ""), "waits");
	is(fetch(&m[1], ""), "waits");
	is(fetch(&m[2], ""), "waits");
	later(500);
	is(got(&m[2]), "SHARE_SESSION_LIMIT_REACHED");
	leaves(&m[0]);
	produce(0, 1, 1);
	is(fetch(&m[2], ""), "0-0");
	ck_assert_int_eq(metric("sessions_refused_total"), 1);
}
END_TEST

START_TEST(partitions_that_nobody_knows_take_bounded_memory)
{
	enum { MANY = 100000 };

	m[0].topic.partitions.at = rk_arena_get(&b.arena, MANY, sizeof *m[0].part);
	m[0].topic.partitions.len = MANY;
	m[0].q.max_wait_ms = 0;
	is(fetch(&m[0], ""), "ok"); /* the same one, so many times */
	for (int32_t i = 0; i < MANY; i++)
		m[0].topic.partitions.at[i].partition_index = i;
	is(fetch(&m[0], ""), "SHARE_SESSION_LIMIT_REACHED");
	ck_assert_int_eq(metric("session_partitions"), 0);
}
END_TEST

START_TEST(an_error_hurries_a_fetch_only_when_it_is_news)
{
	is(fetch(&m[1], ""), "waits");
	m[0].topic.partitions.len = 2;
	m[0].part[1].partition_index = 7;
	is(fetch(&m[0], ""), "UNKNOWN_TOPIC_OR_PARTITION");
	is(fetch(&m[0], ""), "waits");
	later(500);
	is(got(&m[0]), "UNKNOWN_TOPIC_OR_PARTITION");
}
END_TEST

START_TEST(a_thousand_members_are_served_in_turn_and_one_at_a_time)
{
	char want[32];

	for (int i = 0; i < MEMBERS; i++)
		is(fetch(&m[i], ""), "waits");
	for (int i = 0; i < MEMBERS + 10; i++) {
		struct member *x = &m[i % MEMBERS];
		uint32_t before = b.w.reads;
		produce(0, 1, 1);
		ck_assert_uint_le(b.w.reads - before, 1); /* nobody else has looked into the log */
		snprintf(want, sizeof want, "%d-%d", i, i);
		is(got(x), want);
		snprintf(want, sizeof want, "%d:a", i);
		is(fetch(x, want), "waits");
	}
	ck_assert_int_eq(metric("deliveries_total"), MEMBERS + 10);
	ck_assert_uint_le(writes, 4); /* when half of them were out of the line */
}
END_TEST

START_TEST(a_write_waits_for_company_only_while_nobody_misses_it)
{
	for (int i = 0; i < 20; i++)
		is(fetch(&m[i], ""), "waits");
	for (int i = 0; i < 5; i++)
		produce(0, 1, 1);
	is(fetch(&m[0], "0:a"), "waits");
	later(COORD_LINGER_MS - 1);
	is(fetch(&m[1], "1:a"), "waits");
	is(kept_as(0), "0:");
	later(1);
	is(kept_as(0), "2:");
	is(fetch(&m[2], "2:a"), "waits");
	is(ack(&m[3], "3:a"), "ok");
	is(kept_as(0), "4:");
	is(fetch(&m[4], "4:r"), "waits");
	is(got(&m[5]), "4-4x2");
	is(fetch(&m[5], "4:a"), "waits");
	is(kept_as(0), "4: 4-4x1 available");
	for (int i = 0; i < 10; i++) /* the line grows short */
		produce(0, 1, 1);
	is(kept_as(0), "5:");
}
END_TEST

START_TEST(what_the_first_in_line_leaves_goes_to_the_next)
{
	for (int i = 0; i < 4; i++) {
		m[i].q.max_records = 2;
		m[i].q.min_bytes = i == 0 ? 4 * batch_of(2, 0).len : 1;
		is(fetch(&m[i], ""), "waits");
	}
	produce(0, 2, 2);
	is(got(&m[0]), "waits"); /* it wants more, and keeps its place */
	is(got(&m[1]), "0-1");
	is(got(&m[2]), "2-3");
	is(got(&m[3]), "waits");
	produce(0, 4, 2);
	is(got(&m[0]), "4-5");
	is(got(&m[3]), "6-7");
	is(fetch(&m[0], ""), "waits");
	later(500);
	is(got(&m[0]), "8-9");
}
END_TEST

START_TEST(who_makes_room_by_its_acknowledgements_does_not_jump_the_line)
{
	group_config_is("share.partition.max.record.locks", "100");
	produce(0, 3, 100);
	is(fetch(&m[0], ""), "0-99");
	is(fetch(&m[1], ""), "waits");
	is(fetch(&m[0], "0-99:a"), "waits");
	is(got(&m[1]), "100-199");
	is(fetch(&m[1], "100-199:a"), "waits");
	is(got(&m[0]), "200-299");
}
END_TEST

static bool
not_the_first(struct api_call *c, uint64_t bytes)
{
	return c != &m[0].call || bytes == 0;
}

START_TEST(who_is_over_a_quota_locks_nothing)
{
	hears.fetch_fits = not_the_first;
	is(fetch(&m[0], ""), "waits");
	is(fetch(&m[1], ""), "waits");
	produce(0, 1, 2);
	is(got(&m[0]), "ok");
	is(got(&m[1]), "0-1");
}
END_TEST

START_TEST(without_the_feature_all_is_dropped)
{
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	is(fetch(&m[1], ""), "waits");
	share_version_is(0);
	go();
	is(got(&m[1]), "ok");
	is(fetch(&m[1], ""), "UNSUPPORTED_VERSION");
	is(ack(&m[0], "0:a"), "UNSUPPORTED_VERSION");
	ck_assert_int_eq(metric("sessions") + metric("partitions"), 0);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_request_needs_a_group_and_a_member,
		epochs_come_one_after_the_other,
		a_session_remembers_its_partitions_and_tells_only_news,
		a_session_that_ends_releases_its_records,
		a_member_that_comes_anew_keeps_its_records_and_ends_its_old_fetch,
		a_session_may_be_closed_under_a_fetch_that_waits_for_its_acknowledgements,
		sessions_are_counted_and_who_finds_no_room_hears_it_late,
		partitions_that_nobody_knows_take_bounded_memory,
		an_error_hurries_a_fetch_only_when_it_is_news,
		a_thousand_members_are_served_in_turn_and_one_at_a_time,
		a_write_waits_for_company_only_while_nobody_misses_it,
		what_the_first_in_line_leaves_goes_to_the_next,
		who_makes_room_by_its_acknowledgements_does_not_jump_the_line,
		who_is_over_a_quota_locks_nothing,
		without_the_feature_all_is_dropped,
	};

	return broker_claims("queue_session", all, rk_countof(all), share_begin, share_over);
}
