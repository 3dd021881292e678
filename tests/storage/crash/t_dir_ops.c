/* t_dir_ops.c - crashes during the operations on a log directory: its folders, checkpoints, start and stop. */
#include "tests/storage/crash/crash.h"
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"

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

SCENARIO(write_checkpoints)
{
	crash_prepare(m, 15);
	st_dir_set_high(m->dir, CRASH_TOPIC, 0, 5);
	m->armed = false;
	MUST(m, st_manifest_commit(m->dir));
	m->armed = true;
	m->model.check = check_high;
	st_dir_set_high(m->dir, CRASH_TOPIC, 0, 15);
	MUST(m, st_dir_save_later(m->dir));
	crash_settle(m);
}

static void
check_exported(struct machine *m)
{
	struct rk_str text;

	MUST(m, rk_env_slurp(m->env, "/d/replication-offset-checkpoint", &m->arena, &text));
	REQUIRE(m, rk_str_is(text, "0\n1\nt 0 5\n") || rk_str_is(text, "0\n1\nt 0 15\n"));
}

/* Kafka and the import find the old text or the new one. */
SCENARIO(export_a_checkpoint)
{
	crash_prepare(m, 15);
	m->armed = false;
	st_dir_set_high(m->dir, CRASH_TOPIC, 0, 5);
	MUST(m, st_export_all(m->dir));
	m->armed = m->model.no_logs = true;
	m->model.check = check_exported;
	st_dir_set_high(m->dir, CRASH_TOPIC, 0, 15);
	m->dir->manifest->export.due_ms = 0;
	crash_settle(m);
	REQUIRE(m, m->dir->manifest->export.outdated == 0);
}

/* A repeated DeleteRecords is acknowledged at once if the recovered log calls its start durable. */
static void
acknowledge_start(struct machine *m)
{
	m->model.start_min = st_log_start_kept(m->log);
}

/* In the background, and then overtaken by a blocking commit. */
SCENARIO(replace_the_manifest_by_a_snapshot)
{
	bool called;

	crash_prepare(m, 11);
	m->model.check = acknowledge_start;
	for (int offset = 1; offset <= 2; offset++) {
		m->dir->manifest->needs_snapshot = true;
		MUST(m, st_log_set_start(m->log, m->model.start_max = offset));
		st_log_keep_start(m->log);
		(void)st_manifest_flush(m->dir, &called);
		if (offset == 2)
			MUST(m, st_manifest_commit(m->dir));
		crash_settle(m);
		REQUIRE(m, st_log_start_kept(m->log) == offset && m->dir->manifest->end < RK_BLOCK);
		m->model.start_min = offset;
		crash_point(m);
	}
}

static void
put(struct machine *m, const char *path, const char *text)
{
	MUST(m, rk_env_spill(m->env, path, text, (uint32_t)strlen(text)));
}

static void
check_imported(struct machine *m)
{
	REQUIRE(m, m->log->entry->gaps_end == 8);
	REQUIRE(m, st_inventory_has(m->dir, (struct st_replica){ CRASH_TOPIC, CRASH_TOPIC_ID, 0 }));
	REQUIRE(m, !crash_exists(m, "/d/.rookery-pledge"));
	REQUIRE(m, m->depth > 0 || !crash_exists(m, "/d/t-0/00000000000000000008.contiguous"));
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

/* The manifest is from before the earlier release ran, and has another log start. A second import would undo the
 * deletion. */
SCENARIO(import_from_an_earlier_release)
{
	char path[PATH_MAX], text[100], id[RK_UUID_TEXT];

	m->model.unlisted = true;
	crash_prepare(m, 11);
	m->armed = false;
	crash_stop(m);
	put(m, "/d/log-start-offset-checkpoint", "0\n1\nt 0 3\n");
	put(m, "/d/t-0/00000000000000000008.contiguous", "");
	snprintf(path, sizeof path, "/d/.rookery-log.%s.0", rk_uuid_text(CRASH_TOPIC_ID, id));
	put(m, path, "");
	snprintf(text, sizeof text, "1\n%s - 1 has synced 1\n", rk_uuid_text(CRASH_PROCESS, id));
	put(m, "/d/.rookery-pledge", text);
	m->model.start_min = m->model.start_max = 3;
	m->model.check = check_imported;
	m->armed = true;
	crash_recover(m);
	delete_below(m, 5);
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
	(void)sim_disk_move(m->world.disk, "/d/replication-offset-checkpoint", "/highs");
	(void)sim_disk_move(m->world.disk, "/d/recovery-point-offset-checkpoint", "/checkpoint");
	for (int offset = 4; offset < 8; offset++)
		m->model.record[offset].removable = true;
	m->model.may_report_loss = true;
	MUST(m, st_dir_take_over(m->env, "/d", &crash_meta, &m->dir, &m->opened));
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
		recover_from_a_kill, recover_cached_records, close_an_idle_log, write_checkpoints, export_a_checkpoint,
		replace_the_manifest_by_a_snapshot, import_from_an_earlier_release, delete_records,
		delete_and_create_again, delete_on_a_full_disk,
		move_into_the_directory, move_out_of_the_directory, assign_a_topic_id,
		adopt_a_folder_that_kafka_compacted, stop_cleanly_without_a_segment_list };

	return claims("dir_ops", all, rk_countof(all), NULL, NULL);
}
