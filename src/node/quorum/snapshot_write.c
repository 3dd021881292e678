/* snapshot_write.c - writes a snapshot of the image while the node continues to apply records. See snapshot.h. */
#include "base/formats/clock.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "base/say.h"
#include "src/meta/previous.h"
#include "src/node/quorum/snapshot.h"
#include "storage/file.tbl"

enum { SYNC_BATCHES = 16 }; /* one sync of a whole large file would hold up the log's syncs */

static void
finish(struct snapshot_job *j, enum rk_err err)
{
	struct node *n = j->node;
	struct node_quorum *q = n->quorum;
	struct raft_snap id = j->id;
	bool replaces = j->replaces;

	if (err != RK_OK) {
		RK_RARE("quorum: a snapshot cannot be written");
		rk_say(RK_ERROR, "The metadata snapshot %s cannot be written (%s). The metadata log keeps growing "
		    "until a snapshot succeeds. Check the disk and its free space.", j->path, rk_err_name(err));
		node_snap_discard(&q->writing);
		return;
	}
	node_snap_job_free(&q->writing);
	if (st_mlog_snapshot(q->log, (struct st_mlog_snap){ id.end, id.epoch }) != RK_OK)
		return;
	q->damage.found &= !replaces;
	node_snap_add(n, id);
	node_quorum_step(n, &(struct raft_event){ .kind = RAFT_SNAPPED, .snap = id });
	q->flush_wanted = true;
	rk_say(RK_INFO, "Metadata snapshot at offset %" PRId64 " written.", id.end);
	node_snap_retain(n, replaces);
}

static enum rk_err
to_file(void *arg, uint64_t pos, const void *bytes, uint32_t len)
{
	struct snapshot_job *j = arg;

	j->unsynced_bytes += len;
	return rk_job_write(j->file, pos, bytes, len);
}

static enum rk_err
encode(struct snapshot_job *j)
{
	return meta_writer_encode(j->writer, to_file, j);
}

static void
advance(struct snapshot_job *j, enum rk_err err)
{
	struct node_quorum *q = j->node->quorum;
	uint64_t unsynced_max = j->complete ? 0 : SYNC_BATCHES * (uint64_t)rk_limit(SNAPSHOT_BATCH_BYTES);

	if (err != RK_OK) {
		finish(j, err);
	} else if (q->download != NULL) { /* the leader's snapshot is newer */
		node_snap_discard(&q->writing);
	} else if (j->unsynced_bytes > unsynced_max) {
		j->unsynced_bytes = 0;
		node_snap_job_sync(j, advance);
	} else if (j->complete) {
		node_snap_job_publish(j, finish);
	} else {
		if (q->applied > j->id.end)
			RK_RARE("quorum: the image changes while its snapshot is written");
		if ((err = meta_writer_copy(j->writer, &j->complete)) == RK_OK)
			node_snap_job_work(j, encode, advance);
		else
			finish(j, err);
	}
}

static void
start(struct node *n)
{
	struct node_quorum *q = n->quorum;
	const struct raft_set *set = raft_set_at(&q->raft, q->applied);
	struct raft_snap id;
	struct meta_view v;
	struct rk_arena a;

	meta_view_begin(n->image, &v);
	id.end = meta_applied(&v, &id.epoch);
	bool in_transaction = meta_in_transaction(&v);
	meta_view_end(&v);
	/* Raft has forgotten this voter set, or the snapshot would lack the transaction's records: a later end will do. */
	if (set == NULL || in_transaction)
		return;
	struct snapshot_job *j = q->writing = node_snap_job_new(n, id);
	j->replaces = q->todo.snapshot || q->damage.found;
	rk_arena_init(&a, SIZE_MAX);
	j->writer = meta_writer_new(n->image, rk_wall(n->env) + rk_clock_behind_ms(n->env), set->version,
	    set->version < 1 ? RK_STR_NULL : node_voters_encode(&set->voters, &a));
	enum rk_err err = a.over ? RK_NO_MEMORY : node_snap_job_create(j, ST_FILE_PART);
	rk_arena_free(&a);
	q->snapshot_wanted = false;
	if (id.end == q->raft.log_end)
		q->bytes_since = 0;
	q->snapshot_ms = rk_now(n->env);
	advance(j, err);
}

static bool
can_start(const struct node *n)
{
	const struct node_quorum *q = n->quorum;

	return q->snapshot_wanted && !n->failed && q->writing == NULL && q->download == NULL && q->installing == NULL
	    && q->jump.end == 0 && q->applied <= q->raft.flushed_end && q->raft.disk != RAFT_DISK_HUNG;
}

void
node_snap_replace(struct node *n)
{
	struct node_quorum *q = n->quorum;

	if (q->damage.found)
		return;
	q->damage.found = q->snapshot_wanted = true;
	q->damage.since_ms = rk_now(n->env);
}

/* The follower that waits may be needed for the next commit, so the new snapshot can have the damaged one's ID. */
static void
replace_or_resign(struct node *n)
{
	struct node_quorum *q = n->quorum;
	bool late = rk_now(n->env) - q->damage.since_ms >= q->raft.conf.fetch_timeout_ms;

	if (late && raft_leads(&q->raft) && raft_set_now(&q->raft)->voters.count > 1) {
		rk_say(RK_WARN, "This node resigns as the quorum leader, because it could not replace its damaged metadata "
		    "with a new snapshot in time.");
		node_quorum_step(n, &(struct raft_event){ .kind = RAFT_RESIGN });
	}
	if (can_start(n) && q->applied >= rk_max(q->raft.snap.end, 1))
		start(n);
	q->damage.found &= !late; /* the next request finds it again */
}

static bool
is_due(const struct node *n)
{
	const struct node_quorum *q = n->quorum;
	int64_t interval_ms = n->conf->metadata_log_max_snapshot_interval_ms;

	return q->bytes_since > 0 && ((int64_t)q->bytes_since >= n->conf->metadata_log_max_record_bytes_between_snapshots
	    || (interval_ms > 0 && rk_now(n->env) - q->snapshot_ms >= interval_ms));
}

void
node_snap_write_if_due(struct node *n)
{
	struct node_quorum *q = n->quorum;

	if (q->damage.found)
		replace_or_resign(n);
	/* A snapshot that only waits for its records keeps its offset, or a busy log would postpone it for ever. */
	if (is_due(n) && (!q->snapshot_wanted || q->writing != NULL)) {
		q->snapshot_wanted = true;
		q->due_offset = q->raft.log_end;
		q->bytes_since = 0;
	}
	if (can_start(n) && q->applied > q->raft.snap.end && q->applied >= rk_min(q->due_offset, q->raft.log_end)
	    && q->applied <= q->raft.hw) /* an image that was closed cleanly may know more than this life has heard */
		start(n);
}
