/* quorum_snap.c - the list of metadata snapshots, and their retention. snapshot.h has the jobs on their files.
 *
 * The log begins behind the oldest one that is kept. Older ones go as Kafka's do (metadata.max.retention.*): the oldest
 * and the log before the next, never the newest. A file is removed only when the flush that makes its successor
 * known is done: a crash between would leave a log that names a file that is gone.
 *
 * One large snapshot exceeds metadata.max.retention.bytes by itself, and that rule alone would leave no log. So a
 * controller also keeps the log that live nodes need: back to at most HELD_MAX further snapshots, and only while its
 * disk has room. */
#include "base/logging/rare.h"
#include "protocol/batch.h"
#include "protocol/gen/control_records.h"
#include "src/node/quorum/snapshot.h"
#include "src/tier/status.h"
#include "storage/file.tbl"

enum { RECORD_BYTES = 200, HEAD_BYTES = 4096, SNAPSHOT_HEADER = 3 };
enum { HELD_MAX = 3, RETAIN_AGAIN_MS = 250, ROOM_BYTES = 64 << 20 };

/* --- which there are */

struct quorum_snapshot *
node_snap_known(struct node_quorum *q, struct raft_snap id)
{
	for (uint32_t i = 0; i < q->snaps; i++)
		if (node_snap_same(q->snap[i].id, id))
			return &q->snap[i];
	return NULL;
}

/* When the last record in it was written: its header says so. 0: it cannot be read. */
static int64_t
last_ms_of(struct rk_file *f, uint64_t size)
{
	struct kp_snapshot_header_record h = { 0 };
	struct kp_records_iter it;
	struct kp_record r;
	struct rk_arena a;
	uint32_t len = (uint32_t)rk_min((int64_t)size, HEAD_BYTES);

	rk_arena_init(&a, 1 << 20);
	char *p = rk_arena_raw(&a, len + 1);
	if (p != NULL && len > KP_BATCH_HEAD && rk_file_read(f, 0, p, len) == RK_OK && kp_batch_shape(p, len) == RK_OK) {
		kp_records_start(&it, p, NULL, 0);
		if (!kp_records_next(&it, &r) || r.key.len < 4 || rk_get16(r.key.at + 2) != SNAPSHOT_HEADER
		    || kp_read(&kp_snapshot_header_record_d, 0, r.value.at, (size_t)rk_max(r.value.len, 0), &a, &h, NULL)
		    != RK_OK)
			h.last_contained_log_timestamp = 0;
	}
	rk_arena_free(&a);
	return h.last_contained_log_timestamp;
}

void
node_snap_add(struct node *n, struct raft_snap id)
{
	struct node_quorum *q = n->quorum;
	struct quorum_snapshot s = { .id = id };
	struct rk_file *f;
	uint64_t size;
	char path[PATH_MAX];

	if (id.end <= 0 || node_snap_known(q, id) != NULL || q->snaps == QUORUM_SNAPS_MAX)
		return;
	node_snap_path(q, id, path);
	if (rk_file_open(n->env, path, RK_OPEN_READ, &f) != RK_OK)
		return;
	if (rk_file_size(f, &size) == RK_OK) {
		s.bytes = (int64_t)size;
		s.last_ms = last_ms_of(f, size);
		uint32_t i = q->snaps++;
		for (; i > 0 && q->snap[i - 1].id.end > id.end; i--)
			q->snap[i] = q->snap[i - 1];
		q->snap[i] = s;
	}
	rk_file_drop(f);
}

struct names {
	char odd[QUORUM_SNAPS_MAX][64]; /* left behind: to be removed */
	struct raft_snap id[QUORUM_SNAPS_MAX];
	uint32_t odds, ids;
};

static void
named(void *arg, const char *name, bool is_dir)
{
	struct names *names = arg;
	struct raft_snap id;
	char end[21], epoch[11];
	int64_t v;

	if (is_dir || strlen(name) < 42 || name[20] != '-' || strncmp(name + 31, ST_FILE_METADATA_SNAPSHOT, 11) != 0)
		return;
	snprintf(end, sizeof end, "%.20s", name);
	snprintf(epoch, sizeof epoch, "%.10s", name + 21);
	if (!rk_str_int(rk_str_of(end), &id.end) || !rk_str_int(rk_str_of(epoch), &v))
		return;
	id.epoch = (int32_t)v;
	if (name[42] == '\0' && names->ids < QUORUM_SNAPS_MAX)
		names->id[names->ids++] = id;
	else if (name[42] != '\0' && strlen(name) < sizeof names->odd[0] && names->odds < QUORUM_SNAPS_MAX)
		snprintf(names->odd[names->odds++], sizeof names->odd[0], "%.63s", name);
}

void
node_snap_find(struct node *n)
{
	struct node_quorum *q = n->quorum;
	const struct st_mlog_info *info = st_mlog_info(q->log);
	struct names names = { .ids = 0 };
	char path[PATH_MAX];

	if (rk_dir_list(n->env, q->folder, named, &names) != RK_OK)
		return;
	for (uint32_t i = 0; i < names.odds; i++) {
		snprintf(path, sizeof path, "%.*s/%s", PATH_MAX - 70, q->folder, names.odd[i]);
		(void)!rk_path_remove(n->env, path);
	}
	for (uint32_t i = 0; i < names.ids; i++) {
		/* One that the log does not know yet was written just before a crash: made again when it is due. */
		if (names.id[i].end >= info->base.end && names.id[i].end <= info->snap.end) {
			node_snap_add(n, names.id[i]);
		} else if (names.id[i].end > 0) {
			node_snap_path(q, names.id[i], path);
			(void)!rk_path_remove(n->env, path);
		}
	}
}

/* --- forgetting */

void
node_snap_flushed(struct node *n)
{
	struct node_quorum *q = n->quorum;
	char path[PATH_MAX];
	uint32_t kept = 0;

	for (uint32_t i = 0; i < q->snaps; i++) {
		if (q->snap[i].gone > 0 && q->snap[i].gone <= q->flushed) {
			node_snap_path(q, q->snap[i].id, path);
			(void)!rk_path_remove(n->env, path);
		} else {
			q->snap[kept++] = q->snap[i];
		}
	}
	q->snaps = kept;
}

void
node_snap_drop_before(struct node_quorum *q, int64_t end)
{
	for (uint32_t i = 0; i < q->snaps; i++)
		if (q->snap[i].id.end < end && q->snap[i].gone == 0)
			q->snap[i].gone = q->flushes + 1;
	q->flush_wanted = true;
}

static bool
too_old(struct node *n, const struct quorum_snapshot *s)
{
	int64_t keep = n->conf->metadata_max_retention_ms;

	return keep >= 0 && s->last_ms > 0 && rk_wall(n->env) - s->last_ms > keep;
}

/* The bytes of the log are an estimate: records by the average of those seen since the start. */
static bool
too_much(struct node *n, uint32_t first)
{
	struct node_quorum *q = n->quorum;
	int64_t keep = n->conf->metadata_max_retention_bytes, sum = 0;
	int64_t each = q->records_in > 0 ? (int64_t)(q->bytes_in / q->records_in) : RECORD_BYTES;

	if (keep < 0)
		return false;
	for (uint32_t i = first; i < q->snaps; i++)
		sum += q->snap[i].bytes;
	return sum + (q->raft.log_end - q->raft.log_start) * rk_max(each, 1) > keep;
}

static void
trim_to(struct node *n, struct raft_snap to)
{
	struct node_quorum *q = n->quorum;

	if (to.end <= q->raft.log_start)
		return;
	uint32_t crc = node_quorum_crc_before(n, to.end); /* an idle cluster's claims of remote storage still need it */
	if (st_mlog_trim(q->log, (struct st_mlog_snap){ to.end, to.epoch }) != RK_OK)
		return;
	q->trimmed_end = to.end;
	q->trimmed_crc = crc;
	node_quorum_step(n, &(struct raft_event){ .kind = RAFT_TRIMMED, .snap = to });
	node_snap_drop_before(q, to.end);
}

/* A node that has been silent for longer is not live. */
static int64_t
live_ms(const struct node *n)
{
	return rk_max(n->conf->broker_session_timeout_ms, n->quorum->raft.conf.fetch_timeout_ms);
}

void
node_snap_note_download(struct node *n, struct raft_snap id)
{
	struct quorum_snapshot *s = node_snap_known(n->quorum, id);

	if (s != NULL)
		s->keep_ms = rk_now(n->env) + live_ms(n);
}

/* A rollback of the metadata shows only in the batch that the last claim in remote storage names (src/tier/owner.c). */
static bool
awaits_claim(const struct node *n)
{
	return n->conf->is_broker && n->conf->remote_log_storage_system_enable
	    && (n->shared.tier == NULL || tier_stats(n->shared.tier).owner != TIER_OWNER_SELF);
}

/* The lowest offset in the log that this node may compare, or another node may fetch. */
static int64_t
needed_offset(const struct node *n)
{
	const struct node_quorum *q = n->quorum;
	int64_t now_ms = rk_now(n->env), needed = awaits_claim(n) ? q->raft.log_start : INT64_MAX;
	struct raft_row r;

	for (uint32_t i = 0; raft_describe(&q->raft, i, &r); i++)
		if (r.end >= q->raft.log_start && now_ms - r.fetch_ms <= live_ms(n))
			needed = rk_min(needed, r.end);
	for (uint32_t i = 0; i < q->snaps; i++)
		if (now_ms < q->snap[i].keep_ms && q->snap[i].gone == 0)
			needed = rk_min(needed, q->snap[i].id.end);
	return needed;
}

/* What is kept for other nodes must leave room for the next snapshot, and for the log. */
static bool
has_room(struct node *n)
{
	const struct node_quorum *q = n->quorum;
	struct rk_space s;

	return rk_space_of(n->env, n->conf->metadata_dir, &s) == RK_OK
	    && s.free_bytes >= 2 * q->snap[q->snaps - 1].bytes + ROOM_BYTES;
}

static void
retain(struct node *n, bool only_newest)
{
	struct node_quorum *q = n->quorum;
	uint32_t due = 0;

	q->retain_ms = 0;
	while (due + 1 < q->snaps && (only_newest || too_old(n, &q->snap[due]) || too_much(n, due)
	    || q->snaps - due > QUORUM_SNAPS_MAX / 2))
		due++;
	uint32_t first = due;
	int64_t needed = due > 0 && !only_newest && has_room(n) ? needed_offset(n) : INT64_MAX;
	while (first > 0 && due - first < HELD_MAX && q->snap[first].id.end > needed)
		first--;
	if (first < due) {
		RK_RARE("quorum: the log is kept for another node");
		q->retain_ms = rk_now(n->env) + RETAIN_AGAIN_MS;
	}
	if (q->snaps > 0 && (first > 0 || only_newest) && q->snap[first].id.end <= q->raft.hw)
		trim_to(n, q->snap[first].id);
}

void
node_snap_retain(struct node *n, bool only_newest)
{
	struct node_quorum *q = n->quorum;

	/* A follower does not know the others' offsets, and may lead next. They get time to pass its new snapshot. */
	if (raft_is_voter(&q->raft) && !raft_leads(&q->raft) && q->snaps > 1) {
		struct quorum_snapshot *previous = &q->snap[q->snaps - 2];
		previous->keep_ms = rk_max(previous->keep_ms, rk_now(n->env) + 2 * (int64_t)q->raft.conf.fetch_timeout_ms);
	}
	retain(n, only_newest);
}

/* --- the jobs */

void
node_snap_turn(struct node *n)
{
	struct node_quorum *q = n->quorum;

	if (q->closing)
		return;
	if (q->retain_ms > 0 && rk_now(n->env) >= q->retain_ms)
		retain(n, false);
	node_snap_install_if_due(n);
	node_snap_load_if_due(n);
	node_snap_write_if_due(n);
}

/* Under the snapshot's own name, the file may have replaced one that the log refers to. */
static void
remove_unfinished(const struct snapshot_job *j)
{
	char path[PATH_MAX];

	if (j == NULL)
		return;
	node_snap_path(j->node->quorum, j->id, path);
	if (strcmp(j->path, path) != 0 || (j->file != NULL && j->id.end > j->node->quorum->raft.snap.end))
		(void)!rk_path_remove(j->node->env, j->path);
}

void
node_snap_discard(struct snapshot_job **slot)
{
	remove_unfinished(*slot);
	node_snap_job_free(slot);
}

void
node_snap_stop(struct node *n)
{
	remove_unfinished(n->quorum->writing);
	remove_unfinished(n->quorum->download);
	remove_unfinished(n->quorum->installing);
}

void
node_snap_free(struct node *n)
{
	struct node_quorum *q = n->quorum;

	node_snap_job_free(&q->writing);
	node_snap_job_free(&q->verifying);
	node_snap_job_free(&q->download);
	node_snap_job_free(&q->installing);
	node_snap_job_free(&q->loading);
}
