/* t_txn_fence.c - claims about epochs: whom a higher one shuts out, and what comes when they are used up. */
#include "tests/coord/txn_help.h"

/* --- who is shut out */
START_TEST(a_second_producer_aborts_and_shuts_out_the_first)
{
	init();
	add(10, 0, TV2, 1);
	ck_assert_int_eq(init(), rk_err_wire(RK_CONCURRENT_TRANSACTIONS));
	ck_assert_int_eq(inited.producer_id, -1);
	ck_assert(marked != NULL && !marked->commit && marked->producer_epoch == 1);
	write_markers();
	ck_assert_int_eq(init(), 0);
	ck_assert_int_eq(inited.producer_epoch, 2);
	ck_assert_int_eq(add(10, 0, TV2, 1), rk_err_wire(RK_PRODUCER_FENCED));
	ck_assert_int_eq(end(10, 0, true, TV2), rk_err_wire(RK_PRODUCER_FENCED));
	ck_assert_int_eq(end(10, 0, true, 1), rk_err_wire(RK_INVALID_PRODUCER_EPOCH));
	ck_assert_int_eq(add(10, 0, 1, 1), rk_err_wire(RK_INVALID_PRODUCER_EPOCH));
	ck_assert_int_eq(add(9, 0, TV2, 1), rk_err_wire(RK_INVALID_PRODUCER_ID_MAPPING));
	ck_assert_int_eq(init_as(10, 0), rk_err_wire(RK_PRODUCER_FENCED));
}
END_TEST

START_TEST(under_version_1_a_fenced_epoch_is_not_raised_again)
{
	version_is(1);
	init();
	add(10, 0, TV0, 1);
	ck_assert_int_eq(init(), rk_err_wire(RK_CONCURRENT_TRANSACTIONS));
	ck_assert(marked->producer_epoch == 1 && marked->transaction_version == 0);
	write_markers();
	state_is(COORD_TXN_COMPLETE_ABORT, 10, 1);
	ck_assert_int_eq(init_as(10, 0), rk_err_wire(RK_PRODUCER_FENCED));
}
END_TEST

START_TEST(a_producer_may_go_on_with_its_id)
{
	init();
	ck_assert_int_eq(init_as(10, 0), 0);
	ck_assert_int_eq(inited.producer_epoch, 1);
	ck_assert_int_eq(init_as(10, 0), 0); /* the answer was lost */
	ck_assert_int_eq(inited.producer_epoch, 1);
	ck_assert_int_eq(init_as(10, 1), 0);
	ck_assert_int_eq(inited.producer_epoch, 2);
	ck_assert_int_eq(init_as(10, 0), rk_err_wire(RK_PRODUCER_FENCED));
	ck_assert_int_eq(init_as(11, 2), rk_err_wire(RK_PRODUCER_FENCED));
	ck_assert_int_eq(init_as(-2, 2), rk_err_wire(RK_PRODUCER_FENCED)); /* no id is an expectation, too */
	init();
	ck_assert_int_eq(init_as(10, 2), rk_err_wire(RK_PRODUCER_FENCED)); /* somebody else came in between */
}
END_TEST

/* --- epochs are used up */
static void
nearly_used_up(void)
{
	init();
	txn()->now.epoch = COORD_TXN_EPOCH_MAX;
}

START_TEST(a_used_up_producer_id_is_followed_by_another)
{
	nearly_used_up();
	ck_assert_int_eq(init_as(10, COORD_TXN_EPOCH_MAX - 1), rk_err_wire(RK_PRODUCER_FENCED));
	txn()->now.last_epoch = COORD_TXN_EPOCH_MAX - 1; /* the request that raised the epoch is repeated */
	ck_assert_int_eq(init_as(10, COORD_TXN_EPOCH_MAX - 1), 0);
	ck_assert_int_eq(txn()->now.epoch, COORD_TXN_EPOCH_MAX);
	ck_assert_int_eq(init_as(10, COORD_TXN_EPOCH_MAX), 0);
	ck_assert_int_eq(inited.producer_id, 11);
	ck_assert_int_eq(inited.producer_epoch, 0);
	ck_assert_int_eq(init_as(10, COORD_TXN_EPOCH_MAX), 0); /* the answer was lost */
	ck_assert_int_eq(inited.producer_id, 11);
	ck_assert_int_eq(inited.producer_epoch, 0);
	ck_assert_int_eq(init_as(11, 0), 0);
	ck_assert_int_eq(inited.producer_epoch, 1);
	ck_assert_int_eq(init_as(10, COORD_TXN_EPOCH_MAX), rk_err_wire(RK_PRODUCER_FENCED));
}
END_TEST

START_TEST(the_last_epoch_ends_a_transaction_and_its_producer_id)
{
	nearly_used_up();
	add(10, COORD_TXN_EPOCH_MAX, TV2, 1);
	ck_assert_int_eq(end(10, COORD_TXN_EPOCH_MAX, true, TV2), 0);
	ck_assert_int_eq(ended.producer_id, 11);
	ck_assert_int_eq(ended.producer_epoch, 0);
	ck_assert(marked->producer_id == 10 && marked->producer_epoch == INT16_MAX);
	write_markers();
	state_is(COORD_TXN_COMPLETE_COMMIT, 11, 0);
	ck_assert_int_eq(end(10, COORD_TXN_EPOCH_MAX, true, TV2), 0); /* sent twice */
	ck_assert_int_eq(ended.producer_id, 11);
	ck_assert_int_eq(end(10, COORD_TXN_EPOCH_MAX, false, TV2), rk_err_wire(RK_INVALID_TXN_STATE));
	ck_assert_int_eq(add(10, COORD_TXN_EPOCH_MAX, TV2, 1), rk_err_wire(RK_INVALID_PRODUCER_ID_MAPPING));
	ck_assert_int_eq(add(11, 0, TV2, 1), 0);
	ck_assert_int_eq(txn()->now.previous_id, 11);
}
END_TEST

START_TEST(an_epoch_that_nobody_was_given_ends_nothing)
{
	init();
	txn()->now.epoch = INT16_MAX; /* a coordinator of version 1 leaves it, when it shuts a producer out */
	ck_assert_int_eq(add(10, INT16_MAX, TV2, 1), 0);
	ck_assert_int_eq(end(10, INT16_MAX, true, TV2), -1);
	ck_assert_int_eq(init(), -1);
	ck_assert_int_eq(end(10, INT16_MAX, true, TV0), 0);
	write_markers();
	ck_assert_int_eq(init(), 0);
	ck_assert_int_eq(inited.producer_id, 11);
}
END_TEST

START_TEST(a_next_producer_id_outlives_the_coordinator)
{
	nearly_used_up();
	add(10, COORD_TXN_EPOCH_MAX, TV2, 1);
	end(10, COORD_TXN_EPOCH_MAX, false, TV2);
	restart();
	ck_assert(marked != NULL && marked->producer_id == 10 && marked->producer_epoch == INT16_MAX && !marked->commit);
	write_markers();
	state_is(COORD_TXN_COMPLETE_ABORT, 11, 0);
}
END_TEST

START_TEST(a_repeated_init_is_recognized_after_a_restart)
{
	init();
	ck_assert_int_eq(init_as(10, 0), 0);
	restart();
	ck_assert_int_eq(init_as(10, 0), 0);
	ck_assert_int_eq(inited.producer_epoch, 1);
	init(); /* another producer */
	restart();
	ck_assert_int_eq(init_as(10, 0), rk_err_wire(RK_PRODUCER_FENCED));
	ck_assert_int_eq(init_as(10, 1), rk_err_wire(RK_PRODUCER_FENCED));
}
END_TEST

START_TEST(so_is_one_that_replaced_the_producer_id)
{
	nearly_used_up();
	ck_assert_int_eq(init_as(10, COORD_TXN_EPOCH_MAX), 0);
	for (int i = 0; i < 3; i++) {
		restart();
		ck_assert_int_eq(init_as(10, COORD_TXN_EPOCH_MAX), 0);
		ck_assert(inited.producer_id == 11 && inited.producer_epoch == 0);
	}
}
END_TEST

START_TEST(timeouts_ignore_the_wall_clock)
{
	const int64_t month_ms = 30ll * 86400000;

	init();
	b.w.wall_ms += month_ms;
	pass(120 * MINUTE), go();
	ck_assert_int_eq(add(10, 0, TV2, 1), 0); /* the ID has not expired */
	b.w.wall_ms += month_ms;
	pass(MINUTE / 2), go();
	state_is(COORD_TXN_ONGOING, 10, 0);
	b.w.wall_ms -= 2 * month_ms;
	restart(); /* the stored start is in the future */
	pass(2 * MINUTE), go();
	state_is(COORD_TXN_PREPARE_ABORT, 10, 1);
}
END_TEST

START_TEST(an_id_survives_a_wrong_clock_during_the_load)
{
	const int64_t ahead_ms = 8ll * 86400000;

	init();
	b.w.wall_ms += ahead_ms;
	restart();
	b.w.wall_ms -= ahead_ms;
	pass(120 * MINUTE), go();
	ck_assert_ptr_nonnull(txn());
	b.w.wall_ms -= 10 * ahead_ms;
	pass(ahead_ms), go();
	ck_assert_ptr_null(txn());
}
END_TEST

START_TEST(a_transaction_survives_a_wrong_clock_during_the_load)
{
	int64_t peers_ms = b.w.wall_ms - b.w.now_ms;

	init();
	ck_assert_int_eq(add(10, 0, TV2, 1), 0);
	b.w.env.peer_clocks = (struct rk_peer_clocks){ RK_PEER_CLOCKS_KNOWN, 2, peers_ms, peers_ms };
	b.w.wall_ms += 60 * MINUTE;
	restart();
	pass(MINUTE / 2), go();
	state_is(COORD_TXN_ONGOING, 10, 0);
	pass(MINUTE), go();
	ck_assert_int_ne(txn()->now.state, COORD_TXN_ONGOING);
}
END_TEST

START_TEST(a_slow_clock_stores_the_date_of_its_peers)
{
	int64_t peers_ms = rk_wall(&b.w.env) - rk_now(&b.w.env);

	b.w.env.peer_clocks = (struct rk_peer_clocks){ RK_PEER_CLOCKS_KNOWN, 2, peers_ms, peers_ms };
	b.w.wall_ms -= 60 * MINUTE;
	init();
	ck_assert_int_eq(add(10, 0, TV2, 1), 0);
	b.w.wall_ms += 60 * MINUTE;
	restart();
	pass(MINUTE / 2), go();
	state_is(COORD_TXN_ONGOING, 10, 0);
}
END_TEST

START_TEST(the_stored_start_follows_a_clock_correction)
{
	init();
	ck_assert_int_eq(add(10, 0, TV2, 1), 0);
	int64_t start_ms = txn()->now.start_ms + 60 * MINUTE;
	b.w.wall_ms += 60 * MINUTE;
	ck_assert_int_eq(add(10, 0, TV2, 2), 0);
	restart();
	ck_assert_int_eq(txn()->now.start_ms, start_ms);
	pass(MINUTE * 3 / 4), go();
	restart();
	state_is(COORD_TXN_ONGOING, 10, 0);
	b.w.wall_ms -= 60 * MINUTE; /* this does not restart the timeout of the loaded transaction */
	pass(MINUTE / 2), go();
	ck_assert_int_ne(txn()->now.state, COORD_TXN_ONGOING);
}
END_TEST

START_TEST(the_stored_start_does_not_follow_a_clock_backward)
{
	init();
	ck_assert_int_eq(add(10, 0, TV2, 1), 0);
	b.w.wall_ms -= 60 * MINUTE;
	ck_assert_int_eq(add(10, 0, TV2, 2), 0);
	b.w.wall_ms += 60 * MINUTE;
	restart();
	pass(MINUTE / 2), go();
	state_is(COORD_TXN_ONGOING, 10, 0);
}
END_TEST

/* The grace period of a deleted topic uses rk_age_ms. */
START_TEST(an_age_survives_a_wrong_clock_at_its_first_use)
{
	struct rk_age age = { 0 };
	int64_t date_ms = b.w.wall_ms - MINUTE;

	b.w.wall_ms += 60 * MINUTE;
	ck_assert_int_eq(rk_age_ms(&b.w.env, &age, date_ms), 61 * MINUTE);
	b.w.wall_ms -= 60 * MINUTE;
	ck_assert_int_eq(rk_age_ms(&b.w.env, &age, date_ms), MINUTE);
	b.w.wall_ms -= 60 * MINUTE;
	b.w.now_ms += 5 * MINUTE;
	ck_assert_int_eq(rk_age_ms(&b.w.env, &age, date_ms), 5 * MINUTE);
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { a_second_producer_aborts_and_shuts_out_the_first,
		under_version_1_a_fenced_epoch_is_not_raised_again, a_producer_may_go_on_with_its_id,
		a_used_up_producer_id_is_followed_by_another, the_last_epoch_ends_a_transaction_and_its_producer_id,
		an_epoch_that_nobody_was_given_ends_nothing, a_repeated_init_is_recognized_after_a_restart,
		so_is_one_that_replaced_the_producer_id,
		a_transaction_survives_a_wrong_clock_during_the_load,
		timeouts_ignore_the_wall_clock, an_id_survives_a_wrong_clock_during_the_load,
		the_stored_start_does_not_follow_a_clock_backward,
		a_slow_clock_stores_the_date_of_its_peers,
		the_stored_start_follows_a_clock_correction, an_age_survives_a_wrong_clock_at_its_first_use,
		a_next_producer_id_outlives_the_coordinator };

	return broker_claims("coord_txn_fence", claim, rk_countof(claim), begin, over);
}
