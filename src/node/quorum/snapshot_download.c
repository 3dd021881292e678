/* snapshot_download.c - stores the quorum leader's snapshot. See snapshot.h.
 *
 * A download is a file END-EPOCH.checkpoint.partN. When it is complete, it is synced, verified and renamed, and raft
 * restarts the log after it. One that is damaged or does not fit is removed, and raft tries again after a pause. */
#include "base/logging/rare.h"
#include "base/say.h"
#include "src/core/partition/offsets.h"
#include "src/node/quorum/snapshot.h"
#include "storage/file.tbl"

/* This can run between two steps of raft, so raft learns at the end of the turn that its download has no job. */
static void
reject(struct snapshot_job **slot, enum rk_err err)
{
	struct node *n = (*slot)->node;
	struct node_quorum *q = n->quorum;
	struct raft_snap id = (*slot)->id;

	node_snap_discard(slot);
	if (err == RK_CORRUPT_MESSAGE) {
		rk_say_limited(&q->damage.received, rk_now(n->env), RK_WARN, "The metadata snapshot %" PRId64 "-%" PRId32
		    " from the quorum leader is damaged. Discarded it; retrying. If this continues, stop the leader, node %"
		    PRId32 ", and check its disk.", id.end, id.epoch, q->raft.vote.leader);
	} else if (err == RK_NO_SPACE) {
		RK_RARE("quorum: the leader's snapshot does not fit");
		rk_say_limited(&q->damage.received, rk_now(n->env), RK_ERROR, "The metadata snapshot %" PRId64 "-%" PRId32
		    " from the quorum leader does not fit on the disk of %s, so this node's metadata is out of date and its "
		    "retention is paused. Free some space; the node keeps retrying.", id.end, id.epoch, q->folder);
	} else {
		rk_say(RK_FATAL, "The metadata snapshot %" PRId64 "-%" PRId32 " from the quorum leader cannot be stored (%s). "
		    "Check the disk of %s.", id.end, id.epoch, rk_err_name(err), q->folder);
		node_fail(n, "the metadata snapshot from the quorum leader cannot be loaded");
	}
}

/* --- slices */

static enum rk_err
begin_download(struct node *n, struct raft_snap id)
{
	struct node_quorum *q = n->quorum;
	struct rk_space space;
	char suffix[16];

	node_snap_discard(&q->download);
	q->download = node_snap_job_new(n, id);
	q->watch.needed_offset = rk_max(q->watch.needed_offset, id.end);
	q->download_end = rk_max(q->download_end, id.end);
	/* Each attempt would fill the disk again, and make other writes fail. */
	if (rk_space_of(n->env, n->conf->metadata_dir, &space) == RK_OK && space.free_bytes < q->slice_total)
		return RK_NO_SPACE;
	rk_say(RK_INFO, "Fetching the metadata snapshot %" PRId64 "-%" PRId32 ": the quorum leader's log no "
	    "longer has the records that this node needs.", id.end, id.epoch);
	snprintf(suffix, sizeof suffix, ST_FILE_PART "%" PRIu32, ++q->downloads);
	return node_snap_job_create(q->download, suffix);
}

void
node_snap_keep(struct node *n, const struct raft_todo *t, struct rk_str slice)
{
	struct node_quorum *q = n->quorum;

	if (q->closing)
		return;
	enum rk_err err = t->slice_pos == 0 ? begin_download(n, t->snap_part) : RK_OK;
	if (q->download == NULL)
		return; /* an earlier slice was rejected */
	rk_assert(slice.len > 0 && node_snap_same(q->download->id, t->snap_part));
	if (err == RK_OK)
		err = rk_file_write(q->download->file, (uint64_t)t->slice_pos, slice.at, (uint32_t)slice.len);
	q->download->complete = t->freeze;
	if (err != RK_OK)
		reject(&q->download, err);
	else if (t->slice_pos > 0)
		q->load_ms = rk_now(n->env); /* the registration timeout must not end a long download either */
}

/* --- the complete file */

/* Ends the job after an error, or if raft has given up the download, for example because the leader has changed. */
static bool
continues(struct snapshot_job *j, enum rk_err err)
{
	struct node_quorum *q = j->node->quorum;

	if (!q->raft.down_whole || !node_snap_same(q->raft.down, j->id))
		node_snap_discard(&q->installing);
	else if (err != RK_OK)
		reject(&q->installing, err);
	return q->installing != NULL;
}

static void
on_published(struct snapshot_job *j, enum rk_err err)
{
	struct node *n = j->node;
	struct raft_event e = { .kind = RAFT_INSTALLED, .snap = j->id };
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	if (err == RK_OK && !node_voters_of(j->reader.control, &a, &e.change))
		err = RK_CORRUPT_MESSAGE;
	if (e.change.voters == NULL)
		e.change.version = -1; /* static voters: those of the config go on */
	if (continues(j, err)) {
		node_quorum_step(n, &e);
		rk_assert(n->failed || node_snap_same(n->quorum->jump, j->id));
		node_snap_add(n, j->id);
		node_snap_drop_before(n->quorum, j->id.end);
		node_snap_job_free(&n->quorum->installing);
	}
	rk_arena_free(&a);
}

static void
verify(struct snapshot_job *j, enum rk_err err)
{
	if (!continues(j, err))
		return;
	if (j->reader.last)
		node_snap_job_publish(j, on_published);
	else
		node_snap_job_read(j, verify);
}

static void
on_synced(struct snapshot_job *j, enum rk_err err)
{
	verify(j, err == RK_OK ? node_snapshot_open(&j->reader, j->node->env, j->path) : err);
}

void
node_snap_install_if_due(struct node *n)
{
	struct node_quorum *q = n->quorum;

	core_set_configs_outdated(n->core, q->applied < q->download_end);
	if (q->download != NULL && !node_snap_same(q->download->id, q->raft.down))
		node_snap_discard(&q->download);
	if (q->download != NULL && q->download->complete && q->installing == NULL && q->writing == NULL) {
		q->installing = q->download;
		q->download = NULL;
		node_snap_job_sync(q->installing, on_synced);
	}
	if (q->raft.down.end > 0 && q->raft.down_pos > 0 && q->download == NULL && q->installing == NULL)
		node_quorum_step(n, &(struct raft_event){ .kind = RAFT_REJECTED, .snap = q->raft.down });
}
