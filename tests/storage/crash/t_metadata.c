/* t_metadata.c - crashes while the metadata log changes hands with Kafka, and the syncs around LMDB's files. */
#include "tests/storage/crash/crash.h"
#include "storage/file.tbl"
#include "storage/metadata/mlog_kafka.h"
#include "storage/metadata/table.h"
#include "tests/posix_world.h"
#include "tests/sim/world/mlog_sim.h"

#define SEGMENT "/00000000000000000000.log"
#define BOOTSTRAP "/00000000000000000000-0000000000.checkpoint"
#define KEPT "/d/" ST_KAFKAS_KEPT

enum { WRITING, WRITTEN, BARRED, SET_ASIDE };

static bool
holds(struct machine *m, const char *path, struct rk_str wanted)
{
	struct rk_str got;

	return rk_env_slurp(m->env, path, &m->arena, &got) == RK_OK && rk_str_eq(got, wanted);
}

static void
check_kafka_files(struct machine *m)
{
	struct rk_str batch = crash_batch(m, 0);
	int32_t stage = m->model.stage;

	REQUIRE(m, stage < WRITTEN || holds(m, "/d" SEGMENT, batch) || holds(m, KEPT SEGMENT, batch));
	REQUIRE(m, stage != WRITTEN || crash_exists(m, "/d/partition.metadata"));
	REQUIRE(m, stage < BARRED || crash_exists(m, "/d/" ST_FILE_KAFKA_BAR));
	REQUIRE(m, stage < SET_ASIDE || (!st_kafkas_there(m->env, "/d") && holds(m, KEPT BOOTSTRAP, batch)));
}

SCENARIO(give_back_and_take_over)
{
	struct sim_mdisk *disk = sim_mdisk_new();
	struct st_mlog *log;
	uint32_t segments;

	m->model.record[0].epoch = 1;
	struct rk_str batch = crash_batch(m, 0);
	MUST(m, sim_mlog_open(m->env, disk, 1, &log));
	MUST(m, st_mlog_append(log, batch.at, (uint32_t)batch.len));
	MUST(m, st_mlog_flush_wait(log));
	MUST(m, rk_env_spill(m->env, "/d" BOOTSTRAP, batch.at, (uint32_t)batch.len));
	m->armed = m->model.no_logs = m->model.reorders = true;
	m->model.check = check_kafka_files;
	MUST(m, st_kafkas_write(log, "/d", NULL, NULL, &segments));
	m->model.stage = WRITTEN;
	MUST(m, st_kafkas_bar(m->env, "/d", true));
	m->model.stage = BARRED;
	MUST(m, st_kafkas_set_aside(log, "/d"));
	m->model.stage = SET_ASIDE;
	st_mlog_close(log);
	sim_mdisk_free(disk);
}

/* LMDB uses real files, whose power no test can cut. These two functions replace libc's, and record the order of the
 * syncs: the file's name or "." for the folder, and "+" if the watched file exists at that time. */
static char folder[64], watched[128], syncs[1024];

int
fsync(int fd)
{
	char link[64], path[128] = "";
	size_t len = strlen(syncs);

	snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
	rk_assert(readlink(link, path, sizeof path - 1) > 0);
	const char *name = strrchr(path, '/');
	snprintf(syncs + len, sizeof syncs - len, "%s%s ", strcmp(name, strrchr(folder, '/')) == 0 ? "." : name + 1,
	    access(watched, F_OK) == 0 ? "+" : "");
	return 0;
}

int
fdatasync(int fd)
{
	return fsync(fd);
}

START_TEST(the_clean_mark_covers_only_a_synced_image)
{
	struct st_tables *tables;
	bool fresh;

	posix_scratch(folder);
	snprintf(watched, sizeof watched, "%s/clean", folder);
	ck_assert_int_eq(st_tables_open(folder, 1, &tables, &fresh), RK_OK);
	syncs[0] = '\0';
	ck_assert_int_eq(st_tables_mark_clean(tables), RK_OK);
	struct st_txn *txn = st_write_begin(tables, NULL);
	st_put(txn, 0, rk_lit("key"), rk_lit("value"));
	ck_assert_int_eq(st_write_commit(txn), RK_OK);
	st_tables_free(tables);
	posix_remove(folder);
	ck_assert_str_eq(syncs, "data.mdb clean+ .+ . ");
}
END_TEST

static bool name_is_synced;

static enum rk_err
note_folder_sync(struct rk_env *env, const char *path)
{
	(void)env;
	name_is_synced |= strcmp(path, folder) == 0 && access(watched, F_OK) == 0;
	return RK_OK;
}

START_TEST(a_new_metadata_log_has_a_durable_name)
{
	struct posix_world world;
	struct st_mlog *log;

	posix_world_init(&world);
	struct rk_world calls = *world.env.world;
	calls.dir_sync = note_folder_sync;
	world.env.world = &calls;
	posix_scratch(folder);
	snprintf(watched, sizeof watched, "%s/log.mdb", folder);
	ck_assert_int_eq(st_mlog_open(&world.env, folder, 1, &log), RK_OK);
	st_mlog_close(log);
	posix_remove(folder);
	ck_assert(name_is_synced);
}
END_TEST

int
main(void)
{
	const TTest *all[] = { give_back_and_take_over, the_clean_mark_covers_only_a_synced_image,
		a_new_metadata_log_has_a_durable_name };

	return claims("metadata", all, rk_countof(all), NULL, NULL);
}
