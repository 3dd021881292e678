/* t_standing.c - a voter whose log is new, empty or under repair. */
#include "tests/raft/by_hand.h"

START_TEST(a_new_voter_takes_part_only_in_a_first_election)
{
	for (int64_t offset = 0; offset < 2; offset++) {
		fresh(1, &three);
		r.standing = r.saved_standing = RAFT_NEW;
		struct raft_msg m = vote_from(2, 3, false);
		m.offset = offset;
		recv_msg(m);
		ck_assert(answered(99)->granted == (offset == 0));
		ck_assert(t.save && t.standing == (offset == 0 ? RAFT_WHOLE : RAFT_ABSTAINING));
	}
	at(r.deadline_ms);
	ck_assert_int_eq(r.role, RAFT_UNATTACHED);
}
END_TEST

START_TEST(an_empty_voter_that_knows_of_records_forms_no_new_cluster)
{
	follow();
	ck_assert(t.save && t.standing == RAFT_EMPTY);
	lead();
	recv_msg((struct raft_msg){ .kind = RAFT_BEGIN, .call = 9, .epoch = 5, .leader = 2, .voter = r.self.key });
	flushed();
	struct raft_msg m = reply_to(sent(RAFT_FETCH, 2));
	m.diverging = (struct raft_snap){ 0, 0 };
	recv_msg(m);
	ck_assert(t.cut && t.cut_to == 0 && t.save && t.standing == RAFT_EMPTY);
	flushed();
	at(r.deadline_ms);
	ck_assert_int_ne(r.role, RAFT_PROSPECTIVE);
	recv_msg(vote_from(3, 6, false));
	ck_assert(!answered(99)->granted);
	m = vote_from(2, 6, false);
	m.offset = 10;
	m.last_epoch = 5;
	recv_msg(m);
	ck_assert(answered(99)->granted);
	recv_msg((struct raft_msg){ .kind = RAFT_BEGIN, .call = 9, .epoch = 6, .leader = 2, .voter = r.self.key });
	ck_assert_int_eq(sent(RAFT_FETCH, 2)->from.id, 1);
	got(sent(RAFT_FETCH, 2), 0, 10, 5, 0);
	ck_assert(t.take && t.save && t.standing == RAFT_WHOLE);
}
END_TEST

START_TEST(an_empty_voter_that_has_doubted_its_leader_follows_it_again)
{
	struct raft_msg m = vote_from(3, 0, true);

	fresh(1, &three);
	m.epoch = 5;
	recv_msg(m);
	at(r.deadline_ms);
	m = reply_to(sent(RAFT_VOTE, 3));
	m.leader = 2; /* a rumor, which says nothing about records */
	recv_msg(m);
	at(r.deadline_ms);
	ck_assert_int_eq(r.role, RAFT_PROSPECTIVE);
	recv_msg(current_prevote());
	ck_assert(r.role == RAFT_UNATTACHED && r.standing == RAFT_EMPTY && r.vote.leader == 2);
	const struct raft_msg *fetch = sent(RAFT_FETCH, 2) ?: sent(RAFT_FETCH, 3);
	ck_assert_ptr_nonnull(fetch);
	m = reply_to(fetch);
	m.leader = 2;
	m.err = RK_NOT_LEADER_OR_FOLLOWER;
	recv_msg(m);
	ck_assert_int_eq(r.role, RAFT_FOLLOWER);
	got(sent(RAFT_FETCH, 2), 0, 10, 5, 0);
	ck_assert(t.take && t.standing == RAFT_WHOLE);
}
END_TEST

START_TEST(a_repair_needs_the_whole_log_and_the_other_voters_epochs)
{
	for (int32_t epoch = 5; epoch <= 6; epoch++) {
		follow();
		r.standing = r.saved_standing = RAFT_ABSTAINING;
		got(sent(RAFT_FETCH, 2), 0, 10, 5, 10);
		ck_assert(sent(RAFT_FETCH, 2)->from.id == -1 && sent(RAFT_FETCH, 3) == NULL);
		got(sent(RAFT_FETCH, 2), 10, 10, 5, 10);
		ck_assert(raft_abstains(&r));
		struct raft_msg m = reply_to(sent(RAFT_FETCH, 3));
		m.epoch = epoch;
		m.err = epoch == 5 ? RK_NOT_LEADER_OR_FOLLOWER : RK_FENCED_LEADER_EPOCH;
		recv_msg(m);
		ck_assert(t.save && t.standing == (epoch == 5 ? RAFT_WHOLE : RAFT_ABSTAINING) && r.vote.epoch == epoch);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_new_voter_takes_part_only_in_a_first_election,
		an_empty_voter_that_knows_of_records_forms_no_new_cluster,
		an_empty_voter_that_has_doubted_its_leader_follows_it_again,
		a_repair_needs_the_whole_log_and_the_other_voters_epochs,
	};

	return claims("standing", all, rk_countof(all), make_voters, NULL);
}
