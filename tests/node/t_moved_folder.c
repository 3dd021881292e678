/* t_moved_folder.c - a partition's folder is moved to the node's other directory after a power cut. */
#include <check.h>
#include "protocol/gen/create_topics.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/core/core.h"
#include "src/node/inside.h"
#include "storage/log/log_in.h"
#include "tests/sim/world/one.h"
#include "tests/sim/world/whole.h"
#include "tests/sim/world/world.h"

enum { BATCHES = 40 }; /* enough for the journal to take them */

static void
quiet(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	(void)line;
}

static struct core_partition *
partition(void)
{
	return core_partition(core_topic_named(one_core(), rk_lit("t")), 0);
}

static void
produce(uint64_t seed)
{
	struct sim_batch b = { .seed = seed, .count = 1, .value_max = 500, .ms = one_wall_ms(), .producer = -1 };
	struct rk_str bytes = sim_batch_make(&b, one_arena());
	struct kp_produce_req_topic_data_partition_data part = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data topic = { .name = rk_lit("t"), .partition_data = { &part, 1 } };
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 30000,
		.topic_data = { &topic, 1 } };
	const struct kp_produce_res *res = one_ask(ONE_BROKER, KP_PRODUCE, 12, &q);

	ck_assert_int_eq(res->responses.at[0].partition_responses.at[0].error_code, 0);
}

static const struct rk_world *real;
static int opens, target;

static enum rk_err
checked_open(struct rk_env *e, const char *path, enum rk_open how, struct rk_file **f)
{
	if (strstr(path, "/t-0/0") != NULL && how == RK_OPEN_WRITE && opens++ == 0) {
		/* A second crash would otherwise read the wrong journal. */
		const struct st_entry *there = st_dir_entry(one_node()->dir[target], rk_lit("t"), 0, false);
		ck_assert_msg(rk_uuid_zero(there->topic_id), "the inventory changed before the recovery");
	}
	return real->file_open(e, path, how, f);
}

static void
watch_opens(void)
{
	static struct rk_world world;

	real = one_node()->env->world;
	world = *real;
	world.file_open = checked_open;
	one_node()->env->world = &world;
}

START_TEST(it_gets_its_records_from_the_journal_that_it_left)
{
	struct kp_create_topics_req_topics t = { .name = rk_lit("t"), .num_partitions = 1, .replication_factor = 1 };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = 1000 };
	char from[PATH_MAX], to[PATH_MAX];

	one_dirs = 2;
	one_seed = (uint64_t)_i;
	one_start(quiet);
	(void)one_ask(ONE_BROKER, KP_CREATE_TOPICS, 7, &q);
	for (uint64_t i = 0; i < BATCHES; i++)
		produce(i);
	snprintf(from, sizeof from, "%s/t-0", one_dir(partition()->dir));
	snprintf(to, sizeof to, "%s/t-0", one_dir(1 - partition()->dir));
	ck_assert(sim_disk_move(rk_of(one_node()->env, struct sim_world, env)->disk, from, to));
	if (_i % 2 == 0) /* the other directory was stopped cleanly */
		ck_assert_int_eq(st_dir_mark_clean(one_node()->dir[1 - partition()->dir], 1), RK_OK);
	target = 1 - partition()->dir;
	watch_opens();
	ck_assert(one_again(true)); /* the node did nothing between the move and the power cut */
	ck_assert_int_eq(core_end(partition()), BATCHES);
	ck_assert_int_gt(opens, 0);
	one_stop();
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("moved_folder");
	TCase *c = tcase_create("moved_folder");

	tcase_add_loop_test(c, it_gets_its_records_from_the_journal_that_it_left, 1, 11);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
