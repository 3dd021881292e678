/* snapshot_job.c - the steps that the jobs of snapshot.h share. */
#include "base/compute/compute.h"
#include "base/mem.h"
#include "src/node/quorum/snapshot.h"
#include "storage/file.tbl"

/* These threads neither preempt the event loop nor delay syncs. Clients' tasks take this lane last. */
enum { LANE = RK_COMPUTE_LANE + RK_COMPUTE_LANES - 1 };

void
node_snap_path(const struct node_quorum *q, struct raft_snap s, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%.*s/" ST_SNAPSHOT_NAME, PATH_MAX - 64, q->folder, s.end, s.epoch);
}

struct snapshot_job *
node_snap_job_new(struct node *n, struct raft_snap id)
{
	struct snapshot_job *j = rk_new(struct snapshot_job);

	j->node = n;
	j->id = id;
	node_snap_path(n->quorum, id, j->path);
	return j;
}

enum rk_err
node_snap_job_create(struct snapshot_job *j, const char *suffix)
{
	size_t len = strlen(j->path);
	struct rk_file *f;

	rk_str_copy(j->path + len, sizeof j->path - len, rk_str_of(suffix));
	enum rk_err err = rk_file_open(j->node->env, j->path, RK_OPEN_CREATE, &f);
	if (err != RK_OK)
		return err;
	if ((err = rk_file_truncate(f, 0)) == RK_OK && (err = rk_file_pin(f)) == RK_OK)
		j->file = f;
	else
		rk_file_drop(f);
	return err;
}

static void
begin_step(struct snapshot_job *j, snapshot_step *next)
{
	rk_assert(j->next == NULL);
	j->next = next;
	j->err = RK_OK;
}

static void
end_step(void *arg, enum rk_err err)
{
	struct snapshot_job *j = arg;
	snapshot_step *next = j->next;

	j->next = NULL;
	if (!j->node->failed && !j->node->ended && !j->node->quorum->closing)
		next(j, err != RK_OK ? err : j->err);
}

static void
run(void *arg)
{
	struct snapshot_job *j = arg;

	j->err = j->work(j);
}

void
node_snap_job_work(struct snapshot_job *j, snapshot_work *work, snapshot_step *next)
{
	begin_step(j, next);
	j->work = work;
	rk_work(j->node->env, LANE, run, end_step, j);
}

static enum rk_err
read_part(struct snapshot_job *j)
{
	return node_snapshot_next(&j->reader);
}

void
node_snap_job_read(struct snapshot_job *j, snapshot_step *next)
{
	node_snap_job_work(j, read_part, next);
}

void
node_snap_job_sync(struct snapshot_job *j, snapshot_step *next)
{
	begin_step(j, next);
	rk_file_sync(j->file, end_step, j);
}

void
node_snap_job_publish(struct snapshot_job *j, snapshot_step *next)
{
	struct node *n = j->node;
	char path[PATH_MAX];

	node_snap_path(n->quorum, j->id, path);
	enum rk_err err = rk_file_open(n->env, n->quorum->folder, RK_OPEN_READ, &j->folder);
	if (err == RK_OK)
		err = rk_file_rename(j->file, path);
	if (err != RK_OK) {
		next(j, err);
		return;
	}
	rk_str_copy(j->path, sizeof j->path, rk_str_of(path));
	begin_step(j, next);
	rk_file_sync(j->folder, end_step, j);
}

void
node_snap_job_free(struct snapshot_job **slot)
{
	struct snapshot_job *j = *slot;

	if (j == NULL)
		return;
	rk_assert(j->next == NULL || j->node->ended);
	if (j->file != NULL) {
		rk_file_unpin(j->file);
		rk_file_drop(j->file);
	}
	if (j->folder != NULL)
		rk_file_drop(j->folder);
	node_snapshot_close(&j->reader);
	meta_writer_free(j->writer);
	meta_loader_free(j->loader);
	rk_mem_put(j->waiting);
	rk_mem_put(j);
	*slot = NULL;
}
