/* t_departed.c - a replica that has left its broker is deleted if the leader has its records, and is kept otherwise. */
#include <glob.h>
#include "base/direct/tail.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/core/dirs/departed.h"
#include "src/core/upkeep/scrub_in.h"
#include "storage/dir/pledge.h"
#include "storage/manifest/check.h"
#include "tests/core/replica_help.h"

enum { BATCHES = 40, RECORDS = 5, ALL = BATCHES * RECORDS };
static const int32_t both[] = { 1, 2 }, only_1[] = { 1 }, only_2[] = { 2 };
static bool leader_is_kafka, leader_is_silent;
static uint32_t requests;

static void
produce(struct core_partition *p, int batches)
{
	for (int i = 0; i < batches; i++)
		ck_assert_int_eq(put(p, batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
	settle();
	if (o.core != NULL)
		other_settle();
}

/* Broker 1 leads, and both replicas have ALL committed records in several segments. */
static void
begin(void)
{
	pair_begin();
	leader_is_kafka = leader_is_silent = false;
	requests = 0;
	topic_of("t", 1, 1, both, 2);
	config_is("t", "file.delete.delay.ms", "100");
	part("t", 0)->topic->rules.segment_bytes = other("t", 0)->topic->rules.segment_bytes = 1024;
	flow();
	for (int i = 0; i < BATCHES; i++) {
		produce(part("t", 0), 1);
		flow();
	}
	both_pass(600);
	ck_assert_int_eq(other("t", 0)->high, ALL);
}

/* Broker 1 responds to broker 2's requests. */
static void
carry_requests(void)
{
	struct api_shared shared = { .env = &b.w.env, .conf = t_conf, .core = b.core, .timers = &b.timers, .node_id = 1 };
	struct kp_offset_for_leader_epoch_req q;
	struct kp_offset_for_leader_epoch_res res;
	struct api_call call = { .shared = &shared, .head.version = 4, .req = &q, .res = &res };

	rk_arena_init(&call.arena, 16 << 20);
	kp_defaults(&kp_offset_for_leader_epoch_req_d, &q);
	kp_defaults(&kp_offset_for_leader_epoch_res_d, &res);
	int32_t to = core_departed_request(o.core, &call.arena, &q);
	if (to >= 0) {
		ck_assert_int_eq(to, 1);
		requests++;
		q.wants_history &= !leader_is_kafka;
		ck_assert_int_eq(api_offset_for_leader_epoch(&call, &q, &res), API_NOW);
		core_departed_response(o.core, leader_is_silent ? NULL : &res);
	}
	rk_arena_free(&call.arena);
}

static void
run(void)
{
	for (int i = 0; i < 30; i++) {
		both_pass(100);
		carry_requests();
	}
}

static size_t
files(const char *name)
{
	char pattern[PATH_MAX];
	glob_t found = { 0 };

	snprintf(pattern, sizeof pattern, "%s/%s", o.path, name);
	size_t count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
	globfree(&found);
	return count;
}

static void
shell(const char *command)
{
	char line[PATH_MAX];

	snprintf(line, sizeof line, "cd %s && leader=%s && %s", o.path, b.path, command);
	ck_assert_int_eq(system(line), 0);
}

#define assert_deleted() ck_assert_uint_eq(files("t-0*"), 0)
#define assert_waits() ck_assert(files("t-0*") == 1 && files("t-0/*.log") > 1)
#define assert_kept() ck_assert(files("t-0*") == 1 && files("t-0.*-stray/*.log") > 1)

/* Broker 2 is down. It loses its replica, and broker 1 is elected once more. */
static void
repair(void)
{
	partition_is(1, 0, 1, only_1, 1, true);
	replicas_are(1, 0, only_1, 1);
}

static void
stop_repair_start(void)
{
	other_stop();
	repair();
	other_start();
}

/* In no way that the metadata shows, as after a rollback. */
static void
leader_loses(int64_t offset)
{
	part("t", 0)->high = offset;
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, offset), RK_OK);
}

/* Broker 2 leads for a moment, and appends a batch that nobody fetches. */
static void
other_appends_alone(void)
{
	partition_is(1, 0, 2, both, 2, true);
	produce(other("t", 0), 1);
}

START_TEST(a_replica_in_step_is_deleted_without_a_request)
{
	static const int32_t replicas[] = { 1, 2, 3 }, others[] = { 1, 3 };

	replicas_are(1, 0, replicas, 3);
	partition_is(1, 0, 1, others, 2, false);
	replicas_are(1, 0, others, 2);
	ck_assert_uint_eq(files("t-0"), 0);
	run();
	assert_deleted();
	ck_assert_uint_eq(requests, 0);
}
END_TEST

START_TEST(a_broker_that_was_down_deletes_it_on_the_leaders_word)
{
	stop_repair_start();
	produce(part("t", 0), 1);
	leader_is_silent = true;
	run();
	assert_waits();
	leader_is_silent = false;
	run();
	assert_deleted();
}
END_TEST

static enum rk_err
space_of_full_disk(struct rk_env *env, const char *path, struct rk_space *out)
{
	(void)env;
	(void)path;
	*out = (struct rk_space){ .total_bytes = INT64_C(100) << 30, .free_bytes = INT64_C(4) << 30 };
	return RK_OK;
}

static const int32_t without_2[] = { 1, 3, 4 };

static void
waits_for_a_follower(void)
{

	other_stop();
	repair();
	replicas_are(1, 0, without_2, 3);
	other_start();
	run();
	assert_waits();
}

START_TEST(it_waits_until_the_leader_has_a_follower_in_sync)
{
	waits_for_a_follower();
	partition_is(1, 0, 1, without_2, 2, false);
	run();
	assert_deleted();
}
END_TEST

static void
disk_fills(void)
{
	static struct rk_world world;

	world = *o.w.env.world;
	world.space = space_of_full_disk;
	o.w.env.world = &world;
	run();
}

START_TEST(also_on_a_full_disk)
{
	waits_for_a_follower();
	disk_fills();
	assert_waits();
}
END_TEST

START_TEST(but_an_unfinished_copy_frees_a_full_disk)
{
	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, without_2, 3);
	run();
	assert_waits();
	disk_fills();
	assert_deleted();
}
END_TEST

START_TEST(so_does_one_that_was_cut_off)
{
	other_appends_alone();
	repair();
	assert_waits();
	run();
	assert_deleted(); /* this process knows that its last batch was not committed */
	ck_assert_uint_eq(requests, 2);
}
END_TEST

START_TEST(it_waits_for_a_leader_through_a_stop_and_a_crash)
{
	other_stop();
	repair();
	partition_is(1, 0, -1, only_1, 1, true);
	other_start();
	run();
	other_stop();
	other_start();
	ck_assert(o.how.clean);
	other_crash();
	run();
	assert_waits();
	partition_is(1, 0, 1, only_1, 1, true);
	run();
	assert_deleted();
	ck_assert(!st_pledge_broken(o.dir));
}
END_TEST

START_TEST(after_a_crash_only_the_records_that_the_leader_lacks_stay)
{
	other_appends_alone();
	repair();
	other_crash();
	run();
	ck_assert(files("t-0*") == 1 && files("t-0.*-stray/*.log") == 0 && files("t-0.*-stray/*.cut") == 1);
	shell("test $(od -An -tu1 -j7 -N1 t-0.*-stray/*.cut) -eq 200"); /* the base offset is ALL */
}
END_TEST

START_TEST(a_full_disk_postpones_setting_those_records_aside)
{
	other_appends_alone();
	repair();
	other_crash();
	o.w.fail_on = ".cut";
	o.w.fail_with = RK_NO_SPACE;
	o.w.fail_write_after = 10;
	for (int i = 0; i < 30 && o.w.fail_write_after >= 0; i++) {
		carry_requests();
		both_pass(100);
	}
	ck_assert_int_eq(o.w.fail_write_after, -1);
	assert_waits();
	run();
	ck_assert(files("t-0.*-stray/*.log") == 0 && files("t-0.*-stray/*.cut") == 1);
}
END_TEST

START_TEST(an_unclean_election_that_dropped_records_keeps_it)
{
	other_stop();
	leader_loses(15);
	unclean_leader_is(1, 0, 1);
	repair();
	produce(part("t", 0), BATCHES);
	other_start();
	run();
	assert_kept();
}
END_TEST

START_TEST(also_on_a_broker_that_keeps_running)
{
	partition_is(1, 0, 2, only_2, 1, true);
	leader_loses(15);
	unclean_leader_is(1, 0, 1);
	repair();
	run();
	assert_kept();
	other_crash();
	run();
	assert_kept();
}
END_TEST

START_TEST(one_that_dropped_nothing_does_not)
{
	other_stop();
	unclean_leader_is(1, 0, 1);
	repair();
	other_start();
	run();
	assert_deleted();
}
END_TEST

START_TEST(a_rollback_that_later_elections_have_hidden_keeps_it)
{
	other_stop();
	leader_loses(15);
	for (int i = 0; i < 3; i++)
		repair();
	produce(part("t", 0), BATCHES);
	other_start();
	run();
	assert_kept();
}
END_TEST

START_TEST(so_does_an_epoch_that_was_used_twice)
{
	other_stop();
	leader_loses(0);
	st_log_begin_epoch(part("t", 0)->log, 0);
	b.w.wall_ms++;
	partition_is(1, 0, 1, only_1, 1, false);
	replicas_are(1, 0, only_1, 1);
	produce(part("t", 0), BATCHES + 1);
	other_start();
	run();
	assert_kept();
	ck_assert_uint_eq(requests, 1);
}
END_TEST

/* The leader's log begins after the replica's end, in a later epoch. */
static void
leader_starts_later(void)
{
	int64_t low;

	repair();
	produce(part("t", 0), 2);
	ck_assert_int_eq(core_delete_records(part("t", 0), ALL + RECORDS, &low), RK_OK);
	other_start();
	run();
}

START_TEST(records_that_the_leader_has_deleted_on_purpose_go)
{
	other_stop();
	leader_starts_later();
	assert_deleted();
}
END_TEST

START_TEST(records_that_an_unclean_leader_may_never_have_had_stay)
{
	other_stop();
	unclean_leader_is(1, 0, 1);
	leader_starts_later();
	assert_kept();
}
END_TEST

START_TEST(a_kafka_controller_may_have_forgotten_such_an_election)
{
	other_stop();
	registers_kafka = true;
	broker_is(1, false);
	registers_kafka = false;
	leader_starts_later();
	assert_kept();
}
END_TEST

START_TEST(a_kafka_leader_proves_nothing)
{
	leader_is_kafka = true;
	stop_repair_start();
	run();
	assert_kept();
}
END_TEST

static void
leader_finds_damage(void)
{
	ck_assert(st_damage_add(part("t", 0)->log,
	    &(struct st_damage){ .len = 1, .end_offset = RECORDS, .fault = ST_SOUND + 1 }));
}

START_TEST(nor_does_one_with_a_damaged_segment)
{
	stop_repair_start();
	leader_finds_damage();
	run();
	assert_kept();
}
END_TEST

/* One record completes a reassignment to broker 1 alone. */
static void
only_1_stays(bool elected)
{
	struct kp_partition_change_record r;


	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = part("t", 0)->topic->id;
	r.partition_id = 0;
	r.isr.at = r.replicas.at = (int32_t[]){ 1 };
	r.isr.len = r.replicas.len = 1;
	if (elected)
		r.leader = 1;
	committed(KP_PARTITION_CHANGE_RECORD, &r);
}

START_TEST(not_even_to_its_last_follower_in_step)
{
	leader_finds_damage();
	only_1_stays(false);
	run();
	assert_kept();
}
END_TEST

START_TEST(nor_to_one_that_has_just_left_the_isr)
{
	leader_finds_damage();
	partition_is(1, 0, 1, only_1, 1, false);
	only_1_stays(false);
	run();
	assert_kept();
}
END_TEST

START_TEST(nor_to_the_leader_that_hands_over_to_it)
{
	partition_is(1, 0, 2, both, 2, true);
	flow();
	leader_finds_damage();
	only_1_stays(true);
	run();
	assert_kept();
}
END_TEST

/* As after a restart of the leader, which only then verifies the damage that it knew of. */
START_TEST(nor_one_that_suspects_damage)
{
	stop_repair_start();
	b.core->scrub->busy = true;
	core_scrub_add(&b.core->scrub->suspects, (struct core_scrub_place){ part("t", 0)->topic->id, 0, RECORDS });
	run();
	assert_kept();
	b.core->scrub->busy = false;
}
END_TEST

START_TEST(nor_one_that_lacks_a_segment)
{
	stop_repair_start();
	shell("rm $leader/t-0/00000000000000000000.log");
	for (int i = 0; i < BATCHES; i++)
		(void)st_log_probe(part("t", 0)->log);
	run();
	assert_kept();
}
END_TEST

START_TEST(the_folder_of_an_earlier_topic_is_kept)
{
	other_stop();
	topic_gone(1);
	topic_is("t", 2, 1);
	produce(part("t", 0), BATCHES);
	other_start();
	assert_kept();
}
END_TEST

START_TEST(so_is_one_that_the_manifest_does_not_list)
{
	other_stop();
	repair();
	remove_manifest(o.path);
	other_start();
	assert_kept();
}
END_TEST

START_TEST(and_one_whose_files_were_replaced)
{
	other_stop();
	repair();
	produce(part("t", 0), BATCHES);
	shell("cp $leader/t-0/*.log t-0");
	other_start();
	run();
	assert_kept();
	ck_assert(!st_dir_failed(o.dir));
}
END_TEST

START_TEST(and_an_incomplete_one)
{
	other_stop();
	repair();
	shell("rm t-0/00000000000000000000.log");
	other_start();
	assert_kept();
}
END_TEST

START_TEST(a_broken_log_is_left_to_the_next_start)
{
	other_appends_alone();
	st_log_break(other("t", 0)->log, "a test", RK_KAFKA_STORAGE_ERROR);
	repair();
	run();
	assert_waits();
	other_crash();
	run();
	ck_assert(files("t-0") == 0 && files("t-0.*-stray/*.cut") == 1);
}
END_TEST

static enum rk_err
rename_without_room(struct rk_env *env, const char *from, const char *to)
{
	(void)env, (void)from, (void)to;
	return RK_NO_SPACE;
}

START_TEST(a_full_disk_postpones_the_rename_and_fails_no_directory)
{
	const struct rk_world *calls = o.w.env.world;
	struct rk_world full = *calls;

	partition_is(1, 0, 2, only_2, 1, true);
	leader_loses(15);
	repair();
	full.path_rename = rename_without_room;
	o.w.env.world = &full;
	run();
	assert_waits();
	ck_assert_uint_eq(o.dir->leftovers, 1);
	o.w.env.world = calls;
	run();
	assert_kept();
	ck_assert(!st_dir_failed(o.dir));
}
END_TEST

static bool
direct_begin(struct rk_file *f)
{
	(void)f;
	return true;
}

static void
direct_submit(struct rk_file *f, uint64_t pos, const struct rk_str *span, uint32_t count, bool direct, rk_done *done,
    void *arg)
{
	(void)f, (void)pos, (void)span, (void)count, (void)direct, (void)done, (void)arg;
}

static enum rk_err
direct_wait(struct rk_file *f, bool patient)
{
	(void)f, (void)patient;
	return RK_NO_SPACE;
}

static void
direct_end(struct rk_file *f)
{
	(void)f;
}

static const struct rk_world *usual_calls;

static enum rk_err
write_unless_buffered(struct rk_file *f, uint64_t pos, const void *from, uint32_t len)
{
	return f->tail != NULL ? RK_NO_SPACE : usual_calls->file_write(f, pos, from, len);
}

/* Only a start can take those records from the journal. */
START_TEST(buffered_records_on_a_full_disk_leave_the_rename_to_the_next_start)
{
	static const struct rk_direct direct = { .begin = direct_begin, .submit = direct_submit, .wait = direct_wait,
		.end = direct_end };
	struct rk_world full = *(usual_calls = o.w.env.world);

	partition_is(1, 0, 2, only_2, 1, true);
	other("t", 0)->topic->rules.segment_bytes = 1 << 20;
	produce(other("t", 0), 1);
	full.direct = &direct;
	full.file_write = write_unless_buffered;
	o.w.env.world = &full;
	o.w.env.tails = rk_tail_pool_new(&o.w.env, 4 * rk_tail_defaults.batch, &rk_tail_defaults);
	o.dir->buffers.busy_until_ms = o.dir->buffers.period_end_ms = INT64_MAX;
	produce(other("t", 0), 1);
	ck_assert(st_tail_in_use(other("t", 0)->log));
	leader_loses(15);
	repair();
	run();
	ck_assert(st_dir_failed(o.dir));
	assert_waits();
	o.w.env.world = usual_calls;
	other_crash();
	run();
	ck_assert(files("t-0") == 0 && files("t-0.*-stray/*.cut") > 0); /* the saved high watermark is lower */
}
END_TEST

static void
replica_returns(void)
{
	replicas_are(1, 0, both, 2);
	ck_assert_int_eq(core_end(other("t", 0)), ALL);
	produce(part("t", 0), 1);
	run();
	ck_assert(rk_str_eq(all_of(other("t", 0)), all_of(part("t", 0))));
	ck_assert_uint_eq(files("t-0*"), 1);
}

START_TEST(a_replica_that_returns_continues_its_closed_log)
{
	stop_repair_start();
	replica_returns();
}
END_TEST

START_TEST(also_when_the_leader_has_responded)
{
	stop_repair_start();
	both_pass(100);
	carry_requests();
	ck_assert_uint_eq(requests, 1);
	replica_returns();
}
END_TEST

START_TEST(it_goes_with_its_topic)
{
	stop_repair_start();
	both_pass(100);
	topic_gone(1);
	run();
	assert_deleted();
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_replica_in_step_is_deleted_without_a_request,
		a_broker_that_was_down_deletes_it_on_the_leaders_word, it_waits_until_the_leader_has_a_follower_in_sync,
		also_on_a_full_disk, but_an_unfinished_copy_frees_a_full_disk, so_does_one_that_was_cut_off,
		it_waits_for_a_leader_through_a_stop_and_a_crash, after_a_crash_only_the_records_that_the_leader_lacks_stay,
		a_full_disk_postpones_setting_those_records_aside, an_unclean_election_that_dropped_records_keeps_it,
		also_on_a_broker_that_keeps_running, one_that_dropped_nothing_does_not,
		a_rollback_that_later_elections_have_hidden_keeps_it, so_does_an_epoch_that_was_used_twice,
		records_that_the_leader_has_deleted_on_purpose_go, records_that_an_unclean_leader_may_never_have_had_stay,
		a_kafka_controller_may_have_forgotten_such_an_election, a_kafka_leader_proves_nothing,
		nor_does_one_with_a_damaged_segment, not_even_to_its_last_follower_in_step,
		nor_to_one_that_has_just_left_the_isr, nor_to_the_leader_that_hands_over_to_it,
		nor_one_that_suspects_damage, nor_one_that_lacks_a_segment,
		the_folder_of_an_earlier_topic_is_kept, so_is_one_that_the_manifest_does_not_list,
		and_one_whose_files_were_replaced, and_an_incomplete_one, a_broken_log_is_left_to_the_next_start,
		a_full_disk_postpones_the_rename_and_fails_no_directory, a_replica_that_returns_continues_its_closed_log,
		buffered_records_on_a_full_disk_leave_the_rename_to_the_next_start, also_when_the_leader_has_responded,
		it_goes_with_its_topic };

	return broker_claims("core_departed", all, rk_countof(all), begin, pair_end);
}
