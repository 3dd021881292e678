/* t_offsets.c - claims about offsets that transactions commit: pending until the marker, then there or gone. */
#include <check.h>
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "protocol/gen/write_txn_markers.h"
#include "src/coord/group/group_in.h"
#include "src/core/partition/mark.h"
#include "tests/core/core_help.h"

enum { UNSTABLE = -88 };

static struct coord *coord;
static struct coord_group_asker asker;
static bool told;
static int64_t retention_ms; /* that commits ask for, in versions 2 to 4 */
static int16_t asked_in; /* version */
static struct rk_uuid topic_id; /* what commits name as that of "t" */

static void
attach(struct core *core)
{
	coord = coord_new(core, coord_group_kind());
}

static void
begin(void)
{
	broker_made = attach;
	asked_in = 8;
	retention_ms = -1;
	broker_begin();
	topic_is("__consumer_offsets", 1, 1);
	topic_is("t", 2, 1);
	topic_id = core_topic_named(b.core, rk_lit("t"))->id;
	pass(1), pass(1);
}

static void
over(void)
{
	broker_end();
	broker_made = NULL;
}

static struct coord_shard *
shard(void)
{
	struct coord_shard *s;

	ck_assert_int_eq(coord_find(coord, rk_lit("g"), &s), RK_OK);
	return s;
}

static struct coord_groups *
home(void)
{
	return coord_shard_state(shard());
}

static void
answered(struct coord_group_asker *a)
{
	ck_assert_ptr_eq(a, &asker);
	told = true;
}

static void
ask(void)
{
	asker = (struct coord_group_asker){ .done = answered, .arena = &b.arena, .version = asked_in };
	told = false;
}

/* Says that partition 0 of "t" is consumed up to offset; in a transaction with that guard, or (txn NULL) in none. */
static enum rk_err
say(int64_t offset, const struct coord_group_txn *txn, const char *member, int32_t generation)
{
	struct kp_offset_commit_req_topics_partitions p = { .committed_offset = offset, .committed_leader_epoch = -1,
		.committed_metadata = rk_lit("") };
	struct kp_offset_commit_req_topics t = { .name = rk_lit("t"), .topic_id = topic_id, .partitions = { &p, 1 } };
	struct kp_offset_commit_res_topics_partitions rp = { 0 };
	struct kp_offset_commit_res_topics rt = { .name = t.name, .partitions = { &rp, 1 } };
	struct kp_offset_commit_res res = { .topics = { &rt, 1 } };
	struct kp_offset_commit_req q;

	ask();
	kp_defaults(&kp_offset_commit_req_d, &q);
	q.group_id = rk_lit("g");
	q.member_id = rk_str_of(member);
	q.generation_id_or_member_epoch = generation;
	q.retention_time_ms = retention_ms;
	q.topics.at = &t;
	q.topics.len = 1;
	bool waits = coord_group_commit(shard(), &asker, &q, txn, &res);
	settle();
	ck_assert(told == waits);
	return rk_err_of_wire(rp.error_code);
}

static struct coord_group_txn
txn_of(int64_t producer, int16_t epoch)
{
	struct coord_group_txn t = { .producer_id = producer, .producer_epoch = epoch };
	struct core_intent x = { producer, epoch, -1, false, 0 };

	ck_assert_int_eq(core_unverified(part("__consumer_offsets", 0), &x, &t.guard), RK_OK);
	return t;
}

static enum rk_err
within(int64_t producer, int64_t offset)
{
	struct coord_group_txn t = txn_of(producer, 0);

	return say(offset, &t, "", -1);
}

static enum rk_err
plain(int64_t offset)
{
	return say(offset, NULL, "", -1);
}

static int64_t
fetched(bool stable)
{
	int32_t index = 0;
	struct kp_offset_fetch_req_groups_topics t = { .name = rk_lit("t"), .partition_indexes = { &index, 1 } };
	struct kp_offset_fetch_req_groups q = { .group_id = rk_lit("g"), .member_epoch = -1, .topics = { &t, 1 } };
	struct kp_offset_fetch_res_groups res = { 0 };

	ask();
	if (coord_group_fetch(shard(), &asker, &q, stable, &res))
		settle();
	ck_assert_int_eq(res.error_code, 0);
	const struct kp_offset_fetch_res_groups_topics_partitions *p = &res.topics.at[0].partitions.at[0];
	return p->error_code == 0 ? p->committed_offset : -p->error_code;
}

static void
nobody(struct core_marks *m)
{
	(void)m;
}

static void
mark(int64_t producer, bool commit, int16_t epoch)
{
	static struct core_marks m;
	int32_t index = 0;
	struct kp_write_txn_markers_req_markers_topics t = { rk_lit("__consumer_offsets"), { &index, 1 } };
	struct kp_write_txn_markers_req_markers one = { .producer_id = producer, .producer_epoch = epoch,
		.transaction_result = commit,
		.topics = { &t, 1 } };
	struct kp_write_txn_markers_req q = { .markers = { &one, 1 } };
	struct kp_write_txn_markers_res res = { 0 };

	m = (struct core_marks){ .done = nobody, .arena = &b.arena };
	(void)!core_marks_write(b.core, &m, &q, &res);
	settle();
	ck_assert_int_eq(res.markers.at[0].topics.at[0].partitions.at[0].error_code, 0);
}

static enum rk_err
remove_group(void)
{
	struct kp_delete_groups_res_results res = { 0 };

	ask();
	if (coord_group_delete(shard(), &asker, rk_lit("g"), &res))
		settle();
	return rk_err_of_wire(res.error_code);
}

static void
again(void)
{
	broker_crash();
	settle();
	pass(1), pass(1);
}

START_TEST(they_are_pending_until_the_marker)
{
	ck_assert_int_eq(plain(5), RK_OK);
	ck_assert_int_eq(within(7, 10), RK_OK);
	ck_assert_int_eq(fetched(true), UNSTABLE);
	ck_assert_int_eq(fetched(false), 5);
	mark(7, true, 0);
	ck_assert_int_eq(fetched(true), 10);
	ck_assert_uint_eq(home()->offsets, 1);
}
END_TEST

START_TEST(an_abort_leaves_what_was_there)
{
	ck_assert_int_eq(plain(5), RK_OK);
	ck_assert_int_eq(within(7, 10), RK_OK);
	mark(7, false, 0);
	ck_assert_int_eq(fetched(true), 5);
}
END_TEST

START_TEST(the_last_word_of_a_transaction_counts)
{
	ck_assert_int_eq(within(7, 10), RK_OK);
	ck_assert_int_eq(within(7, 11), RK_OK);
	mark(7, true, 0);
	ck_assert_int_eq(fetched(true), 11);
}
END_TEST

START_TEST(each_transaction_has_its_own_word)
{
	ck_assert_int_eq(within(7, 10), RK_OK);
	ck_assert_int_eq(within(8, 20), RK_OK);
	mark(8, false, 0);
	ck_assert_int_eq(fetched(true), UNSTABLE);
	mark(7, true, 0);
	ck_assert_int_eq(fetched(true), 10);
}
END_TEST

START_TEST(what_was_written_later_counts_however_late_the_marker)
{
	ck_assert_int_eq(within(7, 10), RK_OK);
	ck_assert_int_eq(plain(30), RK_OK);
	mark(7, true, 0);
	ck_assert_int_eq(fetched(true), 30); /* compaction would keep that one */
}
END_TEST

START_TEST(pending_ones_are_pending_after_a_crash)
{
	ck_assert_int_eq(plain(5), RK_OK);
	ck_assert_int_eq(within(7, 10), RK_OK);
	ck_assert_int_eq(within(8, 20), RK_OK);
	mark(8, true, 0);
	again();
	ck_assert_int_eq(fetched(true), UNSTABLE);
	ck_assert_int_eq(fetched(false), 20);
	mark(7, true, 0);
	ck_assert_int_eq(fetched(true), 20);
	again();
	ck_assert_int_eq(fetched(true), 20);
	ck_assert_uint_eq(home()->txns.count, 0);
}
END_TEST

START_TEST(what_is_not_in_the_transaction_is_refused)
{
	struct coord_group_txn t = { .producer_id = 7, .producer_epoch = 0 };

	ck_assert_int_eq(say(10, &t, "", -1), RK_TRANSACTION_ABORTABLE);
	ck_assert_ptr_null(coord_group_get(home(), rk_lit("g")));
	t = txn_of(7, 0);
	mark(7, false, 0); /* between question and write */
	ck_assert_int_eq(say(10, &t, "", -1), RK_TRANSACTION_ABORTABLE);
}
END_TEST

static void
made_again(void)
{
	topic_gone(2);
	topic_is("t", 3, 1);
	topic_id = core_topic_named(b.core, rk_lit("t"))->id;
}

START_TEST(a_topic_that_is_made_again_has_none)
{
	ck_assert_int_eq(plain(5), RK_OK);
	ck_assert_int_eq(within(7, 10), RK_OK);
	made_again();
	ck_assert_int_eq(fetched(false), -1);
	pass(1);
	ck_assert_int_eq(fetched(true), -1);
	mark(7, true, 0);
	ck_assert_int_eq(fetched(true), -1);
	ck_assert_uint_eq(home()->offsets, 0);
	ck_assert_int_eq(plain(1), RK_OK);
	again();
	ck_assert_int_eq(fetched(true), 1);
	ck_assert_uint_eq(home()->offsets, 1);
}
END_TEST

/* The coordinator then was another, or down: what it would have written is missing. */
START_TEST(a_coordinator_that_did_not_see_the_deletion_makes_good)
{
	struct rk_uuid old = topic_id;

	made_again();
	pass(1);
	topic_id = old;
	ck_assert_int_eq(plain(5), RK_OK);
	ck_assert_int_eq(fetched(true), -1);
	ck_assert_uint_eq(home()->offsets, 1);
	again();
	ck_assert_uint_eq(home()->offsets, 0);
	topic_id = (struct rk_uuid){ { 0 } }; /* as records of older releases have it: believed, while there is such a topic */
	ck_assert_int_eq(plain(6), RK_OK);
	again();
	ck_assert_int_eq(fetched(true), 6);
	topic_gone(3);
	pass(1);
	ck_assert_ptr_null(coord_group_get(home(), rk_lit("g")));
}
END_TEST

START_TEST(an_offset_without_a_topic_id_gets_one_when_it_is_loaded)
{
	struct rk_uuid old = topic_id;

	topic_id = (struct rk_uuid){ { 0 } };
	ck_assert_int_eq(plain(6), RK_OK);
	int64_t end = core_end(part("__consumer_offsets", 0));
	for (int i = 0; i < 2; i++) {
		again();
		pass(1), pass(1);
		ck_assert_int_eq(fetched(true), 6);
		ck_assert_int_eq(core_end(part("__consumer_offsets", 0)), end + 1);
	}
	const struct coord_offset *o = coord_offset_get(&coord_group_get(home(), rk_lit("g"))->offsets, rk_lit("t"), 0);
	ck_assert(!o->lacks_id && rk_uuid_eq(o->topic_id, old));
}
END_TEST

static const struct coord_offset *
stored(void)
{
	return coord_offset_get(&coord_group_get(home(), rk_lit("g"))->offsets, rk_lit("t"), 0);
}

START_TEST(an_offset_with_its_own_retention_does_not_outlive_its_topic)
{
	asked_in = 4;
	retention_ms = 3600000;
	ck_assert_int_eq(plain(6), RK_OK);
	again();
	ck_assert_int_eq(fetched(true), 6);
	ck_assert_int_eq(stored()->keep_ms, retention_ms);
	topic_id.id[0] ^= 1; /* as if the topic had been replaced while the group had no coordinator */
	ck_assert_int_eq(plain(7), RK_OK);
	again();
	ck_assert_int_eq(fetched(true), -1);
}
END_TEST

START_TEST(a_version_1_offset_gets_a_topic_id_and_keeps_its_retention)
{
	int64_t now_ms = rk_wall(home()->all->env);
	struct kp_offset_commit_key k = { rk_lit("g"), rk_lit("t"), 0 };
	struct kp_offset_commit_value v = { .offset = 6, .metadata = rk_lit(""), .commit_timestamp = now_ms,
		.expire_timestamp = now_ms + 3600000 };
	struct kp_pair record = { coord_bytes(1, &kp_offset_commit_key_d, 0, &k, &b.arena),
		coord_bytes(1, &kp_offset_commit_value_d, 1, &v, &b.arena) };

	ck_assert_int_eq(coord_group_write(home(), &record, 1, NULL), RK_OK);
	settle();
	for (int i = 0; i < 2; i++) {
		again();
		pass(1), pass(1);
	}
	ck_assert(!stored()->lacks_id && rk_uuid_eq(stored()->topic_id, topic_id));
	ck_assert_int_eq(core_end(part("__consumer_offsets", 0)), 2);
	ck_assert_int_eq(stored()->keep_ms, 3600000);
}
END_TEST

enum { MANY = 400 };

/* Commits an offset with 4,000 bytes of metadata and without a topic ID for each partition of a new topic. */
static void
commit_many(void)
{
	static char metadata[4000];

	memset(metadata, 'm', sizeof metadata);
	topic_is("wide", 3, MANY);
	for (int32_t i = 0; i < MANY; i++) {
		struct kp_offset_commit_req_topics_partitions p = { .partition_index = i, .committed_offset = 1,
			.committed_leader_epoch = -1, .committed_metadata = { metadata, sizeof metadata } };
		struct kp_offset_commit_req_topics t = { .name = rk_lit("wide"), .partitions = { &p, 1 } };
		struct kp_offset_commit_res_topics_partitions rp = { 0 };
		struct kp_offset_commit_res_topics rt = { .name = t.name, .partitions = { &rp, 1 } };
		struct kp_offset_commit_res res = { .topics = { &rt, 1 } };
		struct kp_offset_commit_req q = { .group_id = rk_lit("g"), .generation_id_or_member_epoch = -1,
			.member_id = rk_lit(""), .group_instance_id = RK_STR_NULL, .retention_time_ms = -1, .topics = { &t, 1 } };
		ask();
		ck_assert(coord_group_commit(shard(), &asker, &q, NULL, &res));
		settle();
		ck_assert(told && rp.error_code == 0);
	}
}

START_TEST(offsets_that_exceed_one_batch_all_get_a_topic_id)
{
	commit_many();
	again();
	for (int i = 0; i < 10; i++)
		pass(1);
	ck_assert_int_eq(core_end(part("__consumer_offsets", 0)), 2 * MANY);
	for (int32_t i = 0; i < MANY; i++)
		ck_assert(!coord_offset_get(&coord_group_get(home(), rk_lit("g"))->offsets, rk_lit("wide"), i)->lacks_id);
}
END_TEST

START_TEST(offsets_that_exceed_one_batch_all_expire)
{
	commit_many();
	config_is("__consumer_offsets", "max.message.bytes", "5000");
	pass(8 * 24 * INT64_C(3600000));
	coord_offsets_expire(home());
	ck_assert_ptr_null(coord_group_get(home(), rk_lit("g")));
}
END_TEST

START_TEST(a_former_coordinator_returns_no_offset)
{
	static const int32_t pair[] = { 1, 2 };
	struct kp_offset_fetch_req_groups q = { .group_id = rk_lit("g"), .member_epoch = -1, .topics.len = -1 };
	struct kp_offset_fetch_res_groups res = { 0 };

	ck_assert_int_eq(plain(5), RK_OK);
	replicas_are(1, 0, pair, 2);
	partition_is(1, 0, 1, pair, 2, false);
	ask();
	ck_assert(coord_group_fetch(shard(), &asker, &q, false, &res));
	pass(1000);
	ck_assert(!told);
	partition_is(1, 0, 2, pair, 2, true);
	pass(100);
	ck_assert(told);
	ck_assert_int_eq(res.error_code, rk_err_wire(RK_NOT_COORDINATOR));
	ck_assert_int_eq(res.topics.len, 0);
}
END_TEST

START_TEST(a_zombies_epoch_is_fenced)
{
	struct coord_group_txn t = txn_of(7, 3);

	ck_assert_int_eq(say(10, &t, "", -1), RK_OK);
	mark(7, true, 3);
	struct core_intent x = { 7, 2, -1, false, 0 };
	ck_assert_int_eq(core_unverified(part("__consumer_offsets", 0), &x, &t.guard), RK_INVALID_PRODUCER_EPOCH);
	t_conf->transaction_partition_verification_enable = false; /* then it is the log that knows */
	t = (struct coord_group_txn){ .producer_id = 7, .producer_epoch = 2 };
	ck_assert_int_eq(say(11, &t, "", -1), RK_INVALID_PRODUCER_EPOCH);
}
END_TEST

START_TEST(members_are_checked_when_they_are_named)
{
	struct coord_group_txn t = txn_of(7, 0);

	ck_assert_int_eq(say(10, &t, "m", 3), RK_GROUP_ID_NOT_FOUND);
	asked_in = 5; /* older versions have no word for it */
	ck_assert_int_eq(say(10, &t, "m", 3), RK_ILLEGAL_GENERATION);
	ck_assert_int_eq(plain(5), RK_OK);
	ck_assert_int_eq(say(10, &t, "m", 3), RK_UNKNOWN_MEMBER_ID);
	ck_assert_int_eq(say(10, &t, "", -1), RK_OK);
}
END_TEST

START_TEST(a_group_goes_with_what_is_pending)
{
	ck_assert_int_eq(within(7, 10), RK_OK);
	ck_assert_int_eq(remove_group(), RK_OK);
	mark(7, true, 0);
	ck_assert_int_eq(fetched(true), -1);
	again();
	ck_assert_int_eq(fetched(true), -1);
}
END_TEST

START_TEST(what_a_transaction_is_about_to_say_more_of_does_not_expire)
{
	ck_assert_int_eq(plain(5), RK_OK);
	ck_assert_int_eq(within(7, 10), RK_OK);
	pass((int64_t)t_conf->offsets_retention_minutes * 60000 + 600001);
	pass(600001);
	ck_assert_int_eq(fetched(false), 5);
	mark(7, false, 0);
	pass(600001);
	ck_assert_int_eq(fetched(false), -1);
}
END_TEST

START_TEST(a_group_of_which_an_abort_left_nothing_is_gone)
{
	ck_assert_int_eq(within(7, 10), RK_OK);
	ck_assert_ptr_nonnull(coord_group_get(home(), rk_lit("g")));
	mark(7, false, 0);
	ck_assert_ptr_null(coord_group_get(home(), rk_lit("g")));
}
END_TEST

int
main(void)
{
	const TTest *const claim[] = { they_are_pending_until_the_marker, an_abort_leaves_what_was_there,
		the_last_word_of_a_transaction_counts, each_transaction_has_its_own_word,
		what_was_written_later_counts_however_late_the_marker, pending_ones_are_pending_after_a_crash,
		what_is_not_in_the_transaction_is_refused, a_zombies_epoch_is_fenced,
		offsets_that_exceed_one_batch_all_get_a_topic_id,
		offsets_that_exceed_one_batch_all_expire,
		an_offset_with_its_own_retention_does_not_outlive_its_topic,
		a_version_1_offset_gets_a_topic_id_and_keeps_its_retention,
		an_offset_without_a_topic_id_gets_one_when_it_is_loaded, a_former_coordinator_returns_no_offset,
		 members_are_checked_when_they_are_named,
		a_group_goes_with_what_is_pending, what_a_transaction_is_about_to_say_more_of_does_not_expire,
		a_group_of_which_an_abort_left_nothing_is_gone, a_topic_that_is_made_again_has_none,
		a_coordinator_that_did_not_see_the_deletion_makes_good };

	return broker_claims("coord_offsets", claim, rk_countof(claim), begin, over);
}
