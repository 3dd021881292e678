/* t_queue_dead.c - claims about dead letters. */
#include "src/core/problems.h"
#include "tests/api/queue_help.h"

#define is ck_assert_str_eq
#define REJECTED(offset) \
	" topic=t partition=0 offset=" #offset " group=g delivery.count=1 message=Offset rejected by client.\n"
#define EXHAUSTED "delivery.count=2 message=Offset delivery count exceeded the threshold.\n"

static void
begin(void)
{
	share_begin();
	topic_is("dlq.t", 0x22, 1);
	config_is("dlq.t", "errors.deadletterqueue.group.enable", "true");
	group_config_is("errors.deadletterqueue.topic.name", "dlq.t");
}

static void
copies(void)
{
	group_config_is("errors.deadletterqueue.copy.record.enable", "true");
}

START_TEST(a_dead_letter_topic_turns_the_default_limit_on)
{
	kept[0].start = 0;
	kept[0].at[0].deliveries = 4;
	produce(0, 1, 1);
	is(fetch(&m[0], ""), "0-0x5");
	is(ack(&m[0], "0:r"), "ok");
	ck_assert_ptr_nonnull(strstr(letters, "offset=0 group=g delivery.count=5 "));
	is(kept_as(0), "1:");
}
END_TEST

START_TEST(rejected_and_exhausted_records_are_dead_letters_and_gaps_are_not)
{
	group_config_is("share.delivery.count.limit", "2");
	produce(0, 1, 4);
	is(fetch(&m[0], ""), "0-3");
	is(fetch(&m[0], "0-3:jgrr"), "2-3x2");
	is(letters, "- -" REJECTED(0));
	ck_assert(rk_str_is(posted.topic, "dlq.t") && !posted.make);
	letters[0] = '\0';
	is(ack(&m[0], "2:r"), "ok");
	later(LOCK_MS);
	is(letters,
	    "- - topic=t partition=0 offset=2 group=g " EXHAUSTED
	    "- - topic=t partition=0 offset=3 group=g " EXHAUSTED);
	is(kept_as(0), "4:");
	ck_assert_int_eq(metric("dead_letters_total"), 3);
}
END_TEST

START_TEST(a_letter_leaves_only_when_a_new_leader_would_know_of_it)
{
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	ask_err = RK_COORDINATOR_NOT_AVAILABLE;
	is(ack(&m[0], "0:j"), "COORDINATOR_NOT_AVAILABLE");
	ck_assert_uint_eq(posts, 0);
	ask_err = RK_OK;
	kept[0].at[0].state = COORD_ARCHIVING;
	kept[0].at[0].deliveries = 1;
	share_crash();
	is(fetch(&m[0], ""), "1-1");
	is(letters, "- -" REJECTED(0));
	is(kept_as(0), "1:");
}
END_TEST

START_TEST(copies_have_key_and_value_of_any_codec_and_from_the_disk)
{
	static const char *const key[] = { "none", "gzip", "snappy", "lz4", "zstd" };

	copies();
	for (int16_t codec = 0; codec < KP_CODECS; codec++)
		ck_assert_int_eq(put(part("t", 0), batch_with(3, 1, codec, key[codec])).err, RK_OK);
	produce(0, 40, 1);
	is(fetch(&m[0], ""), "0-54");
	b.w.cold = true;
	is(ack(&m[0], "1:j 5-6:j 11:j 14:j"), "ok");
	is(letters, "none value" REJECTED(1) "gzip value" REJECTED(5) "snappy value" REJECTED(6) "lz4 value" REJECTED(11)
	    "zstd value" REJECTED(14));
	ck_assert_uint_gt(b.w.brought, 0);
}
END_TEST

START_TEST(a_record_that_is_gone_or_too_long_goes_without_key_and_value)
{
	char long_key[2000] = "";
	int64_t low;

	copies();
	config_is("dlq.t", "max.message.bytes", "1000");
	produce(0, 2, 1);
	ck_assert_int_eq(put(part("t", 0), batch_with(1, 1, 0, memset(long_key, 'x', sizeof long_key - 1))).err, RK_OK);
	go();
	is(fetch(&m[0], ""), "0-2");
	ck_assert_int_eq(core_delete_records(part("t", 0), 1, &low), RK_OK);
	is(ack(&m[0], "0-2:j"), "ok");
	is(letters, "- -" REJECTED(0) "key value" REJECTED(1) "- -" REJECTED(2));
}
END_TEST

START_TEST(batches_of_letters_are_no_longer_than_their_topic_takes)
{
	copies();
	config_is("dlq.t", "max.message.bytes", "1000");
	produce(0, 3, 100);
	is(fetch(&m[0], ""), "0-299");
	is(ack(&m[0], "0-299:j"), "ok");
	ck_assert_int_eq(metric("dead_letters_total"), 300);
	ck_assert(posts >= 60 && posts <= 100 && posted.batch.len <= 1000);
	is(kept_as(0), "300:");
}
END_TEST

START_TEST(without_a_suitable_topic_a_record_is_archived_all_the_same)
{
	static const char *const name[] = { "dlq.missing", "dlq.plain", "unprefixed", "t" };
	char acks[16];

	topic_is("dlq.plain", 0x23, 1);
	topic_is("unprefixed", 0x24, 1);
	config_is("unprefixed", "errors.deadletterqueue.group.enable", "true");
	config_is("t", "errors.deadletterqueue.group.enable", "true");
	produce(0, 1, 4);
	is(fetch(&m[0], ""), "0-3");
	for (int i = 0; i < 4; i++) {
		group_config_is("errors.deadletterqueue.topic.name", name[i]);
		t_conf->errors_deadletterqueue_topic_name_prefix = i == 3 ? "" : "dlq.";
		snprintf(acks, sizeof acks, "%d:j", i);
		is(ack(&m[0], acks), "ok");
		later(1);
		ck_assert_int_eq(metric("dead_letters_lost_total"), i + 1);
		ck_assert_uint_eq(posts, 0);
	}
	is(kept_as(0), "4:");
}
END_TEST

START_TEST(a_failed_write_loses_no_letter)
{
	produce(0, 1, 1);
	is(fetch(&m[0], ""), "0-0");
	post_err = RK_INVALID_TIMESTAMP;
	is(ack(&m[0], "0:j"), "ok");
	later(1000);
	ck_assert(posts > 0 && posts < 10);
	post_err = RK_KAFKA_STORAGE_ERROR;
	later(60000);
	const struct core_problem *x = core_problems_next(b.core, NULL);
	ck_assert(x != NULL && x->kind == CORE_DEAD_LETTERS_FAILING && x->cause == RK_KAFKA_STORAGE_ERROR);
	is(x->text, "Share group g keeps records of t-0 and can stall, because writes to its dead-letter topic dlq.t fail: "
	    "KAFKA_STORAGE_ERROR");
	post_err = RK_OK;
	later(2000);
	ck_assert_ptr_null(core_problems_next(b.core, NULL));
	ck_assert_int_eq(metric("dead_letters_lost_total"), 0);
	ck_assert_int_eq(metric("dead_letters_total"), 1);
}
END_TEST

START_TEST(letters_wait_while_their_topic_is_read_only)
{
	produce(0, 1, 1);
	is(fetch(&m[0], ""), "0-0");
	config_is("dlq.t", "mirror.read.only", "true");
	is(ack(&m[0], "0:j"), "ok");
	produce(0, 1, 1);
	is(fetch(&m[0], ""), "1-1");
	later(60000);
	ck_assert_uint_eq(posts, 0);
	config_is("dlq.t", "mirror.read.only", "false");
	post_err = RK_POLICY_VIOLATION; /* its leader does not know that yet */
	later(2000);
	ck_assert(posts > 0 && posts < 10);
	post_err = RK_OK;
	later(2000);
	ck_assert_int_eq(metric("dead_letters_lost_total"), 0);
	ck_assert_int_eq(metric("dead_letters_total"), 1);
}
END_TEST

START_TEST(a_missing_topic_is_made_where_that_is_allowed)
{
	group_config_is("errors.deadletterqueue.topic.name", "dlq.new");
	t_conf->errors_deadletterqueue_auto_create_topics_enable = true;
	produce(1, 1, 1);
	m[0].part[0].partition_index = 1;
	is(fetch(&m[0], ""), "0-0");
	m[0].q.share_session_epoch = -1; /* the queue stays for its letters */
	is(ack(&m[0], "0:j"), "ok");
	ck_assert(posts == 1 && posted.make && posted.spread == 1);
	is(kept_as(1), "1:");
	ck_assert_int_eq(metric("partitions"), 0);
}
END_TEST

START_TEST(share_version_one_has_no_dead_letters)
{
	share_version_is(1);
	produce(0, 1, 1);
	is(fetch(&m[0], ""), "0-0");
	is(ack(&m[0], "0:j"), "ok");
	ck_assert(posts == 0 && metric("dead_letters_lost_total") == 0);
	is(kept_as(0), "1:");
}
END_TEST

/* 0: its post is under way; 1: a worker has it, and comes back; 2: and does not. */
static void
queue_ends_under_a_letter(int how)
{
	if (how > 0)
		copies();
	produce(0, 1, 2);
	is(fetch(&m[0], ""), "0-1");
	held = true;
	is(ack(&m[0], "0:j"), "waits");
	one_answer();
	coord_queues_turn(shared.queues);
	ck_assert_int_eq(metric("records_in_flight{state=\"archiving\"}"), 1);
	topic_gone(T);
	coord_queues_turn(shared.queues);
	held = false;
	if (how < 2)
		go();
	ck_assert_uint_eq(posts, 0);
}

START_TEST(a_queue_may_end_under_its_post)
{
	queue_ends_under_a_letter(0);
}
END_TEST

START_TEST(a_queue_may_end_while_a_worker_has_its_letter)
{
	queue_ends_under_a_letter(1);
}
END_TEST

START_TEST(and_the_node_too)
{
	queue_ends_under_a_letter(2);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_dead_letter_topic_turns_the_default_limit_on,
		rejected_and_exhausted_records_are_dead_letters_and_gaps_are_not,
		a_letter_leaves_only_when_a_new_leader_would_know_of_it,
		copies_have_key_and_value_of_any_codec_and_from_the_disk,
		a_record_that_is_gone_or_too_long_goes_without_key_and_value,
		batches_of_letters_are_no_longer_than_their_topic_takes,
		without_a_suitable_topic_a_record_is_archived_all_the_same,
		a_failed_write_loses_no_letter,
		letters_wait_while_their_topic_is_read_only,
		a_missing_topic_is_made_where_that_is_allowed,
		share_version_one_has_no_dead_letters,
		a_queue_may_end_under_its_post,
		a_queue_may_end_while_a_worker_has_its_letter,
		and_the_node_too,
	};

	return broker_claims("queue_dead", all, rk_countof(all), begin, share_over);
}
