/* restart.c - rookery cluster restart: restarts every node through the operator's command, while clients keep working.
 *
 * Nodes restart together if they share a rack and can-stop allows the whole set. Nodes that are down come first, and
 * the active controller last, so that the job causes one election. The next set starts only when the last one has
 * restarted and is back in its ISRs and the quorum.
 *
 * The exit status of the operator's command is no evidence of a restart. A new incarnation ID in the node's
 * registration is. If the active controller does not tell those, as Kafka does not, the evidence is that the node has
 * dropped a connection that the job kept in use, or that it was down before.
 *
 * The cluster does not know when the job began, so a file holds the incarnations of that time. Losing the file is safe:
 * all nodes restart again. */
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>
#include "base/formats/escape.h"
#include "protocol/gen/describe_cluster.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/ops/jobs/maintenance.h"

enum { TIMEOUT_S = 600, STALE_MS = 24 * 3600 * 1000, PROBE_MS = 1000 };

#define TEXT(j, ...) rk_arena_print(&(j)->s.c.arena, __VA_ARGS__).at

struct target {
	int32_t id;
	struct rk_uuid incarnation; /* from before its restart; zero: unknown */
	bool restarted;
	bool planned; /* while the plan is printed */
	bool went_down;
	struct cmd_client *connection; /* to the process that is to be restarted, or NULL */
};

struct restart {
	struct cmd_job job; /* first */
	struct cmd_maintenance maintenance;
	struct target *target;
	uint32_t targets;
	int32_t *batch, batched;
	int64_t probed_ms;
	const char *path;
	int fd;            /* of the file, which is locked; -1: not open */
	uint32_t identity; /* a checksum of the options that define the job */
};

static struct target *
target_of(struct restart *r, int32_t id)
{
	for (uint32_t i = 0; i < r->targets; i++)
		if (r->target[i].id == id)
			return &r->target[i];
	return NULL;
}

static struct cmd_ids
batch_ids(const struct restart *r)
{
	return (struct cmd_ids){r->batch, r->batched};
}

/* --- the file */

static bool
write_file(struct restart *r)
{
	const struct cmd_maintenance *m = &r->maintenance;
	char text[RK_UUID_TEXT];
	bool good = ftruncate(r->fd, 0) == 0 && dprintf(r->fd, "# An unfinished \"rookery cluster restart\". Delete this file "
	    "to start over.\nmaintenance.found=%" PRId64 "\nmaintenance.0=%" PRId64 "\nmaintenance.1=%" PRId64 "\n",
	    m->found_ms, m->written_ms[0], m->written_ms[1]) > 0;

	for (const struct target *t = r->target; good && t < r->target + r->targets; t++)
		good = dprintf(r->fd, "node.%d=%s\n", t->id, t->restarted ? "restarted" : rk_uuid_text(t->incarnation, text)) > 0;
	/* These come last, so that a part of a file is no job. */
	return good && dprintf(r->fd, "updated=%" PRId64 "\njob=%" PRIu32 "\n", r->job.clock_ms, r->identity) > 0;
}

static void
save(struct cmd_job *j)
{
	struct restart *r = (struct restart *)j;

	if (!write_file(r))
		cmd_job_say("Cannot write %s (%s). After an interruption, all nodes would restart again.", r->path, strerror(errno));
}

static int64_t
saved_number(const struct cmd_props *saved, const char *key, int64_t otherwise)
{
	const char *text = cmd_props_get(saved, key);
	int64_t n;

	return text != NULL && rk_str_int(rk_str_of(text), &n) ? n : otherwise;
}

/* Returns whether the file continues this job. */
static bool
read_file(struct restart *r)
{
	struct cmd_job *j = &r->job;
	struct cmd_props saved = {0};
	bool exists = cmd_props_read(&saved, r->path);
	bool same = exists && saved_number(&saved, "job", -1) == r->identity
	    && saved_number(&saved, "updated", 0) > j->clock_ms - STALE_MS;

	r->maintenance = (struct cmd_maintenance){.found_ms = saved_number(&saved, "maintenance.found", -1), .save = save,
	    .written_ms = {saved_number(&saved, "maintenance.0", 0), saved_number(&saved, "maintenance.1", 0)}};
	for (struct target *t = r->target; same && t < r->target + r->targets; t++) {
		const char *text = cmd_props_get(&saved, TEXT(j, "node.%d", t->id));
		struct rk_uuid before = {{0}};
		if (text != NULL && strcmp(text, "restarted") == 0)
			t->restarted = true;
		else if (text != NULL && rk_uuid_parse(rk_str_of(text), &before) && !rk_uuid_zero(before))
			t->restarted = !rk_uuid_zero(t->incarnation) && !rk_uuid_eq(before, t->incarnation);
	}
	cmd_props_free(&saved);
	return same;
}

static bool
lock_file(struct restart *r)
{
	r->fd = open(r->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0644);
	if (r->fd >= 0 && flock(r->fd, LOCK_EX | LOCK_NB) != 0)
		cmd_job_fail(&r->job, "another restart of this cluster is in progress: it has locked %s", r->path);
	else if (r->fd < 0 || !write_file(r))
		cmd_job_fail(&r->job, "cannot write %s: %s. Run the command in a directory that you can write", r->path,
		    strerror(errno));
	else
		return true;
	return false;
}

/* --- the order */

static bool
same_rack(const struct cmd_peer *a, const struct cmd_peer *b)
{
	return a != NULL && b != NULL && a->rack.len > 0 && rk_str_eq(a->rack, b->rack);
}

/* Dedicated controllers follow the brokers, and the active controller's rack follows the other racks. */
static int
rank_of(const struct cmd_job *j, const struct cmd_peer *m)
{
	const struct cmd_peer *leader = cmd_job_member(j, j->quorum->leader_id);

	return m == leader ? 4 : !m->is_up ? 0 : m->broker == NULL ? 3 : same_rack(m, leader) ? 2 : 1;
}

static bool
comes_before(const struct cmd_job *j, const struct cmd_peer *a, const struct cmd_peer *b)
{
	if (rank_of(j, a) != rank_of(j, b))
		return rank_of(j, a) < rank_of(j, b);
	int racks = rk_str_cmp(a->rack.len > 0 ? a->rack : rk_lit(""), b->rack.len > 0 ? b->rack : rk_lit(""));
	return racks != 0 ? racks < 0 : a->id < b->id;
}

/* NULL: the target needs no restart any more. */
static const struct cmd_peer *
pending(const struct restart *r, const struct target *t)
{
	return t->restarted || t->planned ? NULL : cmd_job_member(&r->job, t->id);
}

/* Fills the batch; it stays empty if no node is left. The caller checks that its first node can stop. With in_sync, the
 * choice assumes that all replicas and voters are in sync. */
static void
choose_batch(struct restart *r, bool in_sync)
{
	struct cmd_job *j = &r->job;
	const struct cmd_peer *first = NULL, *m;

	r->batched = 0;
	for (uint32_t i = 0; i < r->targets; i++)
		if ((m = pending(r, &r->target[i])) != NULL && (first == NULL || comes_before(j, m, first)))
			first = m;
	if (first == NULL)
		return;
	r->batch[r->batched++] = first->id;
	for (uint32_t i = 0; i < r->targets; i++) {
		if ((m = pending(r, &r->target[i])) == NULL || m == first || rank_of(j, m) != rank_of(j, first)
		    || (m->is_up && !same_rack(m, first)))
			continue;
		r->batch[r->batched++] = m->id;
		struct cmd_stop stop = cmd_job_judge_stop(j, batch_ids(r));
		r->batched -= in_sync && m->is_up ? cmd_stop_hopeless(&stop) : !cmd_stop_allowed(&stop, false);
	}
}

static const char *
batch_text(struct restart *r)
{
	struct cmd_job *j = &r->job;
	const struct cmd_peer *first = cmd_job_member(j, r->batch[0]);
	const char *text = cmd_job_name(j, first);

	for (int32_t i = 1; i < r->batched; i++)
		text = TEXT(j, "%s, %s", text, cmd_job_name(j, cmd_job_member(j, r->batch[i])));
	if (!first->is_up)
		return TEXT(j, "%s, which %s down", text, r->batched == 1 ? "is" : "are");
	if (first->rack.len > 0)
		text = TEXT(j, "%s in rack %.*s", text, first->rack.len, first->rack.at);
	return first->id == j->quorum->leader_id ? TEXT(j, "%s, the active controller", text) : text;
}

/* --- the plan */

/* Reports a node that no wait would let stop. */
static bool
is_hopeless(struct restart *r, int32_t id)
{
	struct cmd_job *j = &r->job;
	struct cmd_stop stop = cmd_job_judge_stop(j, (struct cmd_ids){&id, 1});

	if (!cmd_stop_hopeless(&stop) || !cmd_job_member(j, id)->is_up || cmd_given(&j->a, "accept-downtime"))
		return false;
	cmd_job_say("Node %d cannot restart without downtime.", id);
	cmd_stop_explain(&stop, j->options);
	cmd_job_fail(j, "node %d was not restarted", id);
	return true;
}

static bool
is_restartable(const struct cmd_peer *m)
{
	return m->is_voter || (m->broker != NULL ? m->broker->host.len > 0 : m->is_up);
}

static bool
find_targets(struct restart *r)
{
	struct cmd_job *j = &r->job;
	const char *list = cmd_given(&j->a, "nodes") ? cmd_text(&j->a, "nodes") : "", *exec = cmd_text(&j->a, "exec");
	char **word;
	uint32_t words = cmd_given(&j->a, "nodes") ? cmd_split(&j->arena, list, ',', &word) : 0;
	int32_t *named = rk_arena_get(&j->arena, words, sizeof *named);

	for (uint32_t i = 0; i < words; i++) {
		int64_t id;
		const struct cmd_peer *m =
		    rk_str_int(rk_str_of(word[i]), &id) && id == (int32_t)id ? cmd_job_member(j, (int32_t)id) : NULL;
		if (m == NULL || !is_restartable(m)) {
			cmd_job_fail(j, "--nodes: \"%.100s\" is not the ID of a node of this cluster", word[i]);
			return false;
		}
		named[i] = m->id;
	}
	r->target = rk_arena_get(&j->arena, j->members, sizeof *r->target);
	r->batch = rk_arena_get(&j->arena, j->members, sizeof *r->batch);
	for (const struct cmd_peer *m = j->member; m < j->member + j->members; m++)
		if (cmd_given(&j->a, "nodes") ? cmd_ids_has((struct cmd_ids){named, (int32_t)words}, m->id) : is_restartable(m))
			r->target[r->targets++] = (struct target){.id = m->id, .incarnation = m->incarnation};
	r->identity = rk_crc32c(rk_crc32c(0, list, strlen(list) + 1), exec, strlen(exec));
	return true;
}

static bool
plan(struct restart *r)
{
	struct cmd_job *j = &r->job;
	int step = 0;

	if (!find_targets(r))
		return false;
	r->path = rk_arena_print(&j->arena, "restart-%08" PRIx32 ".properties",
	    rk_crc32c(0, j->cluster_id.at, (size_t)rk_max(j->cluster_id.len, 0))).at;
	if (read_file(r))
		cmd_job_say("Continuing the restart in %s. To start over, delete that file.", r->path);
	for (const struct target *t = r->target; t < r->target + r->targets; t++)
		if (t->restarted)
			cmd_job_say("Node %d has already restarted.", t->id);
		else if (!cmd_job_can_exec(j, cmd_job_member(j, t->id)) || is_hopeless(r, t->id))
			return false;
	cmd_job_say("Plan to restart the cluster:");
	for (choose_batch(r, true); r->batched > 0; choose_batch(r, true)) {
		cmd_job_say("  %d. Restart %s.", ++step, batch_text(r));
		for (int32_t i = 0; i < r->batched; i++)
			target_of(r, r->batch[i])->planned = true;
	}
	cmd_job_say("  %d. Return the partitions to their preferred leaders.", ++step);
	for (uint32_t i = 0; i < r->targets; i++)
		r->target[i].planned = false;
	return true;
}

/* --- evidence of a restart */

static void
disconnect(struct target *t)
{
	if (t->connection != NULL)
		cmd_client_close(t->connection);
	rk_mem_put(t->connection);
	t->connection = NULL;
}

/* The connection is opened even if the incarnation is known, because the next active controller may not tell it. A
 * controller's listener usually rejects a secured client, so that is tried only as the last resort. */
static bool
watch_process(struct restart *r, struct target *t)
{
	struct cmd_job *j = &r->job;
	const struct cmd_peer *m = cmd_job_member(j, t->id);
	bool known = !rk_uuid_zero(m->incarnation), secured = j->s.c.tls != NULL || j->s.c.logs_in;
	int32_t port = m->broker != NULL ? m->broker->port : m->listeners > 0 ? m->listener[0].port : 0;

	t->incarnation = m->incarnation;
	t->went_down = !m->is_up;
	if (t->went_down || (known && secured && m->broker == NULL))
		return true;
	t->connection = rk_new(struct cmd_client);
	const char *address = cmd_triage_address(&j->s.c.arena, m->host, port);
	if (cmd_client_open_as(t->connection, address, &j->s.c.props, m->broker == NULL))
		return true;
	if (!known)
		cmd_job_fail(j, "a restart of node %d could not be verified: the active controller is Apache Kafka or an earlier "
		    "release, and this command cannot connect to the node (%s). Restart the remaining nodes yourself, each after "
		    "rookery cluster can-stop ID --wait %s", t->id, t->connection->why, j->options);
	disconnect(t);
	return known;
}

static void
tick(struct cmd_job *j)
{
	struct restart *r = (struct restart *)j;
	struct kp_describe_cluster_res res;

	cmd_maintenance_renew(&r->maintenance, j);
	if (cmd_now_ms() - r->probed_ms < PROBE_MS)
		return;
	r->probed_ms = cmd_now_ms();
	for (struct target *t = r->target; t < r->target + r->targets; t++) {
		if (t->connection == NULL)
			continue;
		cmd_client_forget(t->connection);
		t->went_down = !cmd_client_describe(t->connection, false, &res) && cmd_is_connection_error(t->connection->err);
		if (t->went_down)
			disconnect(t);
	}
}

static enum cmd_step
has_restarted(struct cmd_job *j, int32_t id)
{
	const struct target *t = target_of((struct restart *)j, id);
	const struct cmd_peer *m = cmd_job_member(j, id);

	if (m != NULL && (rk_uuid_zero(t->incarnation) || rk_uuid_zero(m->incarnation)
		? t->went_down && m->is_up : !rk_uuid_eq(t->incarnation, m->incarnation)))
		return CMD_STEP_DONE;
	if (m == NULL || !m->is_up)
		return cmd_job_wait(j, "node %d has stopped, and has not joined the cluster again", id);
	return cmd_job_wait(j, "the command has ended, but node %d still runs its former process", id);
}

/* --- the steps */

static enum cmd_step
batch_can_stop(struct cmd_job *j, int32_t unused)
{
	struct restart *r = (struct restart *)j;

	(void)unused;
	if (cmd_job_voters_are_known(j, -1) != CMD_STEP_DONE)
		return CMD_STEP_WAIT;
	choose_batch(r, false);
	if (r->batched == 0)
		return CMD_STEP_DONE;
	if (is_hopeless(r, r->batch[0]))
		return CMD_STEP_FAILED;
	struct cmd_stop stop = cmd_job_judge_stop(j, batch_ids(r));
	if (!cmd_stop_allowed(&stop, cmd_given(&j->a, "accept-downtime")))
		return cmd_job_wait(j, "node %d cannot stop yet, because %s", r->batch[0], cmd_stop_obstacle(&stop, &j->s.c.arena));
	return CMD_STEP_DONE;
}

static bool
await_return(struct restart *r, int32_t id)
{
	if (!cmd_job_run(&r->job, cmd_job_node_is_back, id))
		return false;
	cmd_job_say("Node %d is back and in sync.", id);
	return true;
}

static bool
restart_batch(struct restart *r)
{
	struct cmd_job *j = &r->job;

	for (int32_t i = 0; i < r->batched; i++)
		if (!watch_process(r, target_of(r, r->batch[i])))
			return false;
	save(j);
	cmd_job_say("Restarting %s.", batch_text(r));
	cmd_job_avoid(j, batch_ids(r));
	if (!cmd_job_exec(j, batch_ids(r)))
		return false;
	for (int32_t i = 0; i < r->batched; i++) {
		struct target *t = target_of(r, r->batch[i]);
		if (!cmd_job_run(j, has_restarted, t->id))
			return false;
		disconnect(t);
		t->restarted = true;
		save(j);
	}
	for (int32_t i = 0; i < r->batched; i++)
		if (!await_return(r, r->batch[i]))
			return false;
	return true;
}

static bool
restart_all(struct restart *r)
{
	struct cmd_job *j = &r->job;

	for (uint32_t i = 0; i < r->targets; i++)
		if (r->target[i].restarted && !await_return(r, r->target[i].id))
			return false;
	while (cmd_job_run(j, batch_can_stop, -1)) {
		if (r->batched == 0)
			return cmd_job_run(j, cmd_job_elects_preferred, -1);
		if (!restart_batch(r))
			return false;
	}
	return false;
}

static bool
restart(struct restart *r)
{
	struct cmd_job *j = &r->job;

	cmd_watch_signals(&j->watch);
	j->tick = tick;
	tick(j);
	bool good = restart_all(r);
	for (uint32_t i = 0; i < r->targets; i++)
		disconnect(&r->target[i]);
	cmd_maintenance_end(&r->maintenance, j);
	if (!good) {
		save(j);
		return false;
	}
	if (unlink(r->path) != 0) {
		cmd_job_fail(j, "all nodes have restarted, but %s cannot be deleted: %s. Delete it before the next restart",
		    r->path, strerror(errno));
		return false;
	}
	cmd_job_say("Restarted %u node%s.", r->targets, r->targets == 1 ? "" : "s");
	return true;
}

int
cmd_cluster_restart(const struct cmd_args *a)
{
	if (!cmd_given(a, "exec") || *cmd_text(a, "exec") == '\0')
		return cmd_usage(a, "argument --exec is required, as in --exec 'ssh \"root@$NODE_HOST\" " CMD_RESTART "'");

	struct restart *r = rk_new(struct restart);
	r->fd = -1;
	bool good = cmd_job_open(&r->job, a, TIMEOUT_S) && plan(r)
	    && (cmd_given(a, "dry-run") || (lock_file(r) && restart(r)));
	if (r->fd >= 0)
		close(r->fd);
	cmd_job_close(&r->job);
	rk_mem_put(r);
	return !good;
}
