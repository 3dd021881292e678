/* model.c - drives a log directory through its public interface, and compares a recovered one with the model. */
#include "tests/storage/crash/crash.h"
#include "protocol/batch.h"
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "storage/integrity/aside.h"
#include "storage/tiered/tiered.h"
#include "storage/log/log_in.h"

enum { VALUE_BYTES = 150, PRODUCER = 7, NEIGHBOR_RECORDS = 12 };

const struct st_meta crash_meta = { .version = 1, .node_id = 1, .cluster_id = "x", .directory_id = { { 9 } } };

static const struct st_rules default_rules = { .segment_bytes = 1 << 20, .segment_ms = INT64_MAX / 2,
	.segment_index_bytes = 4096, .index_interval_bytes = 100, .retention_bytes = -1, .retention_ms = -1,
	.flush_messages = INT64_MAX, .flush_ms = INT64_MAX };

static int64_t
timestamp_of(int64_t offset, int32_t epoch)
{
	return 1000 + 100 * offset + epoch;
}

/* The size depends on the epoch, so that an index of an earlier history has wrong positions. */
static struct rk_str
build(struct machine *m, int64_t offset, int32_t epoch)
{
	char key = (char)('a' + offset % CRASH_KEYS), value[VALUE_BYTES];
	struct kp_build b;

	memset(value, 'A' + epoch, sizeof value);
	kp_build_start(&b, &m->arena, offset, 0, timestamp_of(offset, epoch));
	kp_build_add(&b, timestamp_of(offset, epoch), (struct rk_str){ &key, 1 },
	    (struct rk_str){ value, VALUE_BYTES - epoch });
	return kp_build_end(&b, epoch, PRODUCER, 0, (int32_t)offset);
}

struct rk_str
crash_batch(struct machine *m, int64_t offset)
{
	return build(m, offset, m->model.record[offset].epoch);
}

static void
append(struct machine *m, struct st_log *l, int32_t epoch)
{
	struct rk_str batch = build(m, st_log_end(l), epoch);

	MUST(m, st_log_append_as_is(l, (const uint8_t *)batch.at, (uint32_t)batch.len, rk_now(m->env)));
}

void
crash_append(struct machine *m, int count)
{
	for (; count > 0; count--) {
		int64_t offset = st_log_end(m->log);
		rk_assert(offset < CRASH_OFFSETS);
		m->model.record[offset] = (struct model_record){ .epoch = m->model.epoch };
		m->model.end_max = offset + 1;
		append(m, m->log, m->model.epoch);
	}
}

static void
acknowledge(void *arg, struct st_log *l)
{
	struct model *x = arg;

	x->end_min = st_log_stable(l);
	if (x->end_min == st_log_end(l))
		x->may_be_absent = x->may_lack_id = false;
}

void
crash_produce(struct machine *m, int count)
{
	for (; count > 0; count--) {
		crash_append(m, 1);
		st_log_watch(m->log, acknowledge, &m->model);
		st_log_sync(m->log);
		crash_settle(m);
		st_log_watch(m->log, NULL, NULL);
		REQUIRE(m, m->model.end_min == st_log_end(m->log));
	}
}

static void
open_dir(struct machine *m)
{
	MUST(m, st_dir_open(m->env, "/d", &crash_meta, &m->dir, &m->opened));
	st_dir_journal(m->dir, m->journal_bytes);
}

/* A kill between the folder and its first segment leaves what a removal of all files would, which counts as a loss. */
void
crash_create(struct machine *m)
{
	m->model.may_report_loss = m->model.may_lack_id = true;
	MUST(m, st_log_create(m->dir, CRASH_TOPIC, 0, CRASH_TOPIC_ID, &m->model.rules, &m->log));
	m->model.may_report_loss = false;
	if (!m->model.unlisted)
		st_log_claim(m->log);
}

void
crash_prepare(struct machine *m, int count)
{
	struct model *x = &m->model;

	x->rules = default_rules;
	x->rules.segment_bytes = 1000;
	x->epoch = 1;
	x->may_be_absent = true;
	MUST(m, st_meta_write(m->env, "/d", &crash_meta));
	open_dir(m);
	st_pledge_set_dirs(m->dir, 1);
	MUST(m, st_pledge_give(m->dir, (struct rk_uuid){ { 0 } }, CRASH_PROCESS, false));
	MUST(m, st_log_create(m->dir, CRASH_TOPIC, 1, CRASH_TOPIC_ID, &default_rules, &m->neighbor));
	for (; x->neighbor_end < NEIGHBOR_RECORDS; x->neighbor_end++) {
		append(m, m->neighbor, 1);
		st_log_sync(m->neighbor);
		crash_settle(m);
	}
	REQUIRE(m, st_log_stable(m->neighbor) == x->neighbor_end);
	if (count > 0) {
		crash_create(m);
		crash_produce(m, count / 2);
		x->epoch++;
		crash_produce(m, count - count / 2);
	}
	if (count > 0) {
		st_account_record(m->log);
		MUST(m, st_manifest_commit(m->dir));
	}
	m->armed = true;
}

void
crash_prepare_compacted(struct machine *m, int count)
{
	crash_prepare(m, count);
	m->armed = false;
	MUST(m, st_log_sync_now(m->log));
	m->log->entry->gaps_end = -1;
	st_manifest_note(m->dir, m->log->entry);
	MUST(m, st_manifest_commit(m->dir));
	crash_kill(m);
	m->model.rules.compact = true;
	crash_recover(m);
	m->armed = true;
}

void
crash_ends_at(struct machine *m, int64_t end)
{
	REQUIRE(m, st_log_end(m->log) == end);
	m->model.end_min = m->model.end_max = end;
	m->model.epoch++;
	crash_point(m);
}

void
crash_stop(struct machine *m)
{
	MUST(m, st_log_close(m->log));
	m->log = NULL;
	m->model.end_min = m->model.end_max;
	MUST(m, st_log_close(m->neighbor));
	m->neighbor = NULL;
	MUST(m, st_dir_mark_clean(m->dir, 1));
	crash_kill(m);
}

bool
crash_exists(struct machine *m, const char *path)
{
	return rk_path_writable(m->env, path) == RK_OK;
}

/* --- checks */

static bool
serves(struct machine *m, struct st_log *l, int64_t offset, int32_t epoch)
{
	struct rk_str got;

	return offset >= st_log_start(l) && offset < st_log_end(l)
	    && st_log_load(l, offset, st_log_end(l), 1, &m->arena, &got) == RK_OK && rk_str_eq(got, build(m, offset, epoch));
}

struct search {
	struct rk_str batch;
	bool found;
};

static void
search_cut_file(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct search *s = arg;
	char bytes[CRASH_OFFSETS * 2 * VALUE_BYTES];

	if (!st_aside_is_name(path))
		return;
	rk_assert(size <= sizeof bytes && sim_inode_peek(inode, false, 0, bytes, (uint32_t)size));
	s->found |= memmem(bytes, size, s->batch.at, (size_t)s->batch.len) != NULL;
}

static bool
is_set_aside(struct machine *m, int64_t offset)
{
	struct search search = { crash_batch(m, offset), false };

	sim_disk_each(m->world.disk, false, "/d", search_cut_file, &search);
	return search.found;
}

static void
check_record(struct machine *m, int64_t offset)
{
	const struct model_record *r = &m->model.record[offset];
	int64_t end = st_log_end(m->log), ms = timestamp_of(offset, r->epoch);
	struct st_stamp stamp;

	if (offset < st_log_start(m->log) || offset >= end) {
		REQUIRE(m, !r->preserved || is_set_aside(m, offset));
		return;
	}
	if (r->epoch == 0 || r->damaged || r->removable)
		return;
	REQUIRE(m, st_log_epoch_at(m->log, offset) == r->epoch);
	if (offset == end - 1) {
		const struct st_producer *p = st_producers_get(st_log_producers(m->log), PRODUCER);
		REQUIRE(m, p != NULL && p->batch[p->count - 1].last_offset == offset && p->last_ms == ms);
	}
	if (m->model.rules.tiered && st_log_is_remote(m->log, offset))
		return;
	REQUIRE(m, serves(m, m->log, offset, r->epoch));
	/* The lookup would repair a short time index, but Kafka and earlier releases trust it. */
	struct st_segment *s = &m->log->hot->seg[st_log_floor(m->log, offset)];
	MUST(m, st_segment_times(m->log, s));
	REQUIRE(m, s->max_ms >= ms);
	MUST(m, st_log_find_time(m->log, ms, end, &stamp));
	REQUIRE(m, stamp.offset == offset);
}

static void
check_log(struct machine *m)
{
	const struct model *x = &m->model;
	int64_t start = st_log_start(m->log), end = st_log_end(m->log);
	struct rk_uuid id;

	REQUIRE(m, !x->must_be_absent);
	REQUIRE(m, start >= x->start_min && start <= x->start_max);
	REQUIRE(m, end >= x->end_min && end <= x->end_max);
	REQUIRE(m, x->may_be_future || !st_log_is_future(m->log));
	MUST(m, st_log_topic_id(m->log, &id));
	REQUIRE(m, x->may_lack_id || end == 0 || rk_uuid_eq(id, CRASH_TOPIC_ID));
	if (rk_uuid_zero(id)) /* as the broker does */
		MUST(m, st_log_set_topic_id(m->log, CRASH_TOPIC_ID));
	for (int64_t offset = 0; offset < CRASH_OFFSETS; offset++)
		check_record(m, offset);
}

static void
recover_logs(struct machine *m)
{
	struct model *x = &m->model;
	struct st_missing missing;

	open_dir(m);
	if (st_dir_missing(m->dir, CRASH_TOPIC, 0, &missing)) {
		REQUIRE(m, x->may_be_incomplete);
		st_dir_give_up(m->dir, CRASH_TOPIC, 0);
	}
	enum rk_err err = st_log_open(m->dir, CRASH_TOPIC, 0, m->opened.clean, &x->rules, &m->log);
	REQUIRE(m, err == RK_OK || (err == RK_NOT_FOUND && x->may_be_absent));
	if (err == RK_OK && !x->unlisted && !st_log_is_future(m->log))
		st_inventory_add(m->dir, (struct st_replica){ CRASH_TOPIC, CRASH_TOPIC_ID, 0 });
	MUST(m, st_log_open(m->dir, CRASH_TOPIC, 1, m->opened.clean, &default_rules, &m->neighbor));
	REQUIRE(m, st_log_end(m->neighbor) == x->neighbor_end && serves(m, m->neighbor, x->neighbor_end - 1, 1));
	if (m->log != NULL)
		check_log(m);
	bool lost = x->must_report_loss || (m->log != NULL && st_log_end(m->log) < x->loss_below);
	bool intact = st_pledge_holds(m->dir, CRASH_PROCESS);
	REQUIRE(m, intact ? !lost : x->may_report_loss);
}

void
crash_recover(struct machine *m)
{
	struct model *x = &m->model;

	if (!x->no_logs)
		recover_logs(m);
	if (x->check != NULL)
		x->check(m);
	if (m->log == NULL)
		return;
	/* A broker reports these offsets to its leader, so they must survive the next crash. */
	x->end_min = rk_max(x->end_min, st_log_stable(m->log));
	x->must_report_loss |= st_log_end(m->log) < x->loss_below;
	x->epoch++;
}
