/* t_dir_ops.c - crashes during the operations on a log directory: its folders, checkpoints, start and stop. */
#include "tests/storage/crash/crash.h"
#include "storage/dir/pledge.h"

static void
check_formatted(struct machine *m)
{
	struct st_meta meta;
	char why[256];
	enum rk_err err = st_meta_read(m->env, "/d", &meta, why);

	REQUIRE(m, err == RK_OK ? meta.node_id == crash_meta.node_id : err == RK_NOT_FOUND && m->model.stage == 0);
}

SCENARIO(format_a_directory)
{
	m->armed = m->model.no_logs = true;
	m->model.check = check_formatted;
	MUST(m, st_meta_write(m->env, "/d", &crash_meta));
	m->model.stage = 1;
}

static void
check_clean(struct machine *m)
{
	REQUIRE(m, m->depth > 1 || (m->opened.clean && m->opened.broker_epoch == 1));
}

SCENARIO(stop_cleanly_and_start)
{
	crash_prepare(m, 14);
	crash_append(m, 1);
	crash_stop(m);
	m->model.check = check_clean;
	crash_point(m);
	m->model.check = NULL;
	crash_recover(m);
	crash_produce(m, 1);
}

SCENARIO(recover_from_a_power_failure)
{
	crash_prepare(m, 15);
	crash_kill(m);
	sim_disk_crash_with(m->world.disk, 0, 0, SIM_DATA_LOST);
	crash_recover(m);
	crash_produce(m, 1);
}

SCENARIO(recover_from_a_kill)
{
	crash_prepare(m, 15);
	crash_append(m, 2);
	crash_kill(m);
	crash_recover(m);
	crash_produce(m, 1);
}

SCENARIO(recover_cached_records)
{
	crash_prepare(m, 2);
	m->model.rules.cached = true;
	crash_append(m, 1);
	crash_kill(m);
	crash_recover(m);
	crash_settle(m);
	crash_ends_at(m, 3);
}

SCENARIO(close_an_idle_log)
{
	crash_prepare(m, 14);
	crash_append(m, 1);
	for (int tries = 0; !st_log_cool(m->log); tries++) {
		REQUIRE(m, tries < 10);
		crash_settle(m);
	}
	crash_ends_at(m, 15);
	crash_produce(m, 1);
}

static void
check_high(struct machine *m)
{
	struct st_found found;

	REQUIRE(m, st_dir_lookup(m->dir, CRASH_TOPIC, 0, &found) && (found.high == 5 || found.high == 15));
}

static struct st_points *
high_watermark(struct machine *m, int64_t offset)
{
	struct st_points *p = st_points_begin(m->dir, ST_HIGH_WATERMARK);

	st_points_add(p, CRASH_TOPIC, 0, offset);
	return p;
}

SCENARIO(write_checkpoints)
{
	crash_prepare(m, 15);
	MUST(m, st_points_end(high_watermark(m, 5)));
	m->model.check = check_high;
	MUST(m, st_points_later(m->dir, ST_HIGH_WATERMARK, high_watermark(m, 15)));
	MUST(m, st_dir_save_later(m->dir));
	crash_settle(m);
}

static int64_t
copied_with_its_time(struct rk_env *env, const char *path)
{
	(void)env;
	(void)path;
	return INT64_MAX;
}

SCENARIO(adopt_restored_checkpoints)
{
	static struct rk_world calls;

	crash_prepare(m, 5);
	MUST(m, st_points_end(high_watermark(m, 5)));
	m->model.check = check_high;
	calls = *m->env->world;
	calls.path_changed_ms = copied_with_its_time;
	m->env->world = &calls;
	MUST(m, st_pledge_give(m->dir, (struct rk_uuid){ { 0 } }, CRASH_PROCESS, false));
}

static void
delete_below(struct machine *m, int64_t offset)
{
	m->model.start_max = offset;
	MUST(m, st_log_set_start(m->log, offset));
	st_log_keep_start(m->log);
	crash_settle(m);
	REQUIRE(m, st_log_start_kept(m->log) == offset);
	m->model.start_min = offset;
	crash_point(m);
}

/* A repeated DeleteRecords is acknowledged at once if the recovered log calls its start durable. */
static void
acknowledge_start(struct machine *m)
{
	m->model.start_min = st_log_start_kept(m->log);
}

SCENARIO(delete_records)
{
	crash_prepare(m, 11);
	m->model.check = acknowledge_start;
	delete_below(m, 2);
	m->world.no_folders = true;
	delete_below(m, 6);
}

static void
delete_log(struct machine *m)
{
	m->model.may_be_absent = true;
	MUST(m, st_log_delete(m->log));
	m->log = NULL;
}

SCENARIO(delete_and_create_again)
{
	crash_prepare(m, 11);
	MUST(m, st_dir_save(m->dir));
	delete_log(m);
	m->model.end_min = 0;
	crash_create(m);
	m->model.epoch++;
	crash_produce(m, 1);
	(void)st_dir_tick(m->dir, rk_now(m->env));
	crash_settle(m);
}

SCENARIO(delete_on_a_full_disk)
{
	crash_prepare(m, 3);
	m->no_rename = m->model.may_report_loss = m->model.reorders = true;
	m->model.end_min = 0;
	delete_log(m);
	m->model.must_be_absent = true;
}

SCENARIO(move_into_the_directory)
{
	crash_prepare(m, 0);
	m->model.may_be_future = m->model.may_lack_id = true;
	m->model.start_max = m->model.end_max = 5;
	MUST(m, st_log_create_future(m->dir, CRASH_TOPIC, 0, CRASH_TOPIC_ID, &m->model.rules, 5, &m->log));
	crash_produce(m, 1);
	crash_append(m, 1);
	MUST(m, st_log_sync_now(m->log));
	crash_ends_at(m, 7);
	MUST(m, st_log_set_start(m->log, m->model.start_max = 6));
	MUST(m, st_log_promote(m->log));
	m->model.may_be_future = false;
	m->model.start_min = 6;
	crash_produce(m, 1);
}

SCENARIO(move_out_of_the_directory)
{
	crash_prepare(m, 11);
	MUST(m, st_log_close(m->log));
	m->log = NULL;
	m->model.may_be_absent = true;
	MUST(m, st_dir_discard(m->dir, CRASH_TOPIC, 0));
	m->model.must_be_absent = true;
}

SCENARIO(assign_a_topic_id)
{
	crash_prepare(m, 3);
	m->model.may_lack_id = true;
	MUST(m, rk_path_remove(m->env, "/d/t-0/partition.metadata"));
	MUST(m, rk_dir_sync(m->env, "/d/t-0"));
	MUST(m, st_log_set_topic_id(m->log, CRASH_TOPIC_ID));
	m->model.may_lack_id = false;
}

SCENARIO(adopt_a_folder_that_kafka_compacted)
{
	crash_prepare(m, 10);
	MUST(m, st_log_sync_now(m->log));
	crash_kill(m);
	m->armed = false;
	REQUIRE(m, sim_disk_move(m->world.disk, "/d/t-0/00000000000000000004.log", "/removed"));
	(void)sim_disk_move(m->world.disk, "/d/recovery-point-offset-checkpoint", "/checkpoint");
	for (int offset = 4; offset < 8; offset++)
		m->model.record[offset].removable = true;
	MUST(m, st_dir_open(m->env, "/d", &crash_meta, &m->dir, &m->opened));
	MUST(m, st_dirs_keep_gaps(&m->dir, &m->opened, 1, true));
	m->armed = true;
}

SCENARIO(stop_cleanly_without_a_segment_list)
{
	m->model.unlisted = true;
	run_stop_cleanly_and_start(m);
}

int
main(void)
{
	const TTest *all[] = { format_a_directory, stop_cleanly_and_start, recover_from_a_power_failure,
		recover_from_a_kill, recover_cached_records, close_an_idle_log, write_checkpoints,
		adopt_restored_checkpoints, delete_records, delete_and_create_again, delete_on_a_full_disk,
		move_into_the_directory, move_out_of_the_directory, assign_a_topic_id,
		adopt_a_folder_that_kafka_compacted, stop_cleanly_without_a_segment_list };

	return claims("dir_ops", all, rk_countof(all), NULL, NULL);
}
