/* replace.c - rookery cluster replace: a node with empty disks takes the ID of a lost one.
 *
 * The operator formats and starts the node, and its replicas are copied from their leaders. In a dynamic quorum a voter
 * is an ID and a directory, so the new node is only an observer. The job removes the lost voter when that observer has
 * caught up, and adds the new directory. Between the two, the controller's registration shows that the node is to vote.
 *
 * An empty node makes the loss of a partition's last copy final, so that needs --accept-loss. */
#include "base/formats/escape.h"
#include "src/cmd/ops/jobs/job.h"

#define TEXT(j, ...) rk_arena_print(&(j)->s.c.arena, __VA_ARGS__).at

struct replace {
	struct cmd_job job; /* first */
	bool votes;         /* the node is to be a voter of a dynamic quorum */
	/* The lost voter's listeners, for an active controller that does not tell registrations. */
	struct kp_add_raft_voter_req_listeners *listener;
	int32_t listeners;
};

static bool
is_dynamic(const struct cmd_job *j)
{
	return j->quorum->current_voters.len > 0 && !rk_uuid_zero(j->quorum->current_voters.at[0].replica_directory_id);
}

static bool
has_started(const struct cmd_job *j, const struct cmd_peer *m)
{
	return m->is_up || cmd_job_is_current(j, &m->observer);
}

/* Whether the running process has the controller role; otherwise: the result if it cannot be asked. */
static bool
runs_controller(struct cmd_job *j, const struct cmd_peer *m, bool otherwise)
{
	struct rk_str key = rk_lit("process.roles");
	const struct kp_describe_configs_res_results *r;

	if (m->broker == NULL || !m->is_up || (r = cmd_node_configs(&j->s.c, m->id, false, &key, 1)) == NULL
	    || r->configs.len != 1 || r->configs.at[0].value.len <= 0)
		return otherwise;
	return strstr(rk_arena_str(&j->s.c.arena, r->configs.at[0].value).at, "controller") != NULL;
}

static void
remember_listeners(struct replace *r, const struct cmd_peer *m)
{
	struct rk_arena *a = &r->job.arena;

	r->listener = rk_arena_get(a, (size_t)m->listeners, sizeof *r->listener);
	r->listeners = m->listeners;
	for (int32_t i = 0; i < m->listeners; i++)
		r->listener[i] = (struct kp_add_raft_voter_req_listeners){
		    rk_arena_str(a, m->listener[i].name), rk_arena_str(a, m->listener[i].host), m->listener[i].port};
}

static enum cmd_step
add_voter(struct replace *r, const struct cmd_peer *m)
{
	struct cmd_job *j = &r->job;
	char text[RK_UUID_TEXT];

	if (m->listeners == 0 && r->listeners == 0)
		return cmd_job_fail(j, "the active controller does not tell the address of controller %d. Run rookery "
		    "metadata-quorum add-controller on that node: see \"Add a controller\" in doc/cluster.md", m->id);
	if (!cmd_add_voter(&j->s.c, m->id, m->observer.directory, m->listeners > 0 ? m->listener : r->listener,
		m->listeners > 0 ? m->listeners : r->listeners))
		return cmd_job_retry(j, "add the new voter");
	cmd_job_say("Added voter %d with the new directory %s.", m->id, rk_uuid_text(m->observer.directory, text));
	return cmd_job_wait(j, "the quorum does not list the new voter yet");
}

static enum cmd_step
remove_voter(struct replace *r, const struct cmd_peer *m)
{
	struct cmd_job *j = &r->job;
	char text[RK_UUID_TEXT];

	if (!cmd_job_is_silent(j, &m->voter))
		return cmd_job_wait(j, "two processes seem to run as node %d. Stop the one with the former directory %s", m->id,
		    rk_uuid_text(m->voter.directory, text));
	remember_listeners(r, m);
	if (!cmd_remove_voter(&j->s.c, m->id, m->voter.directory))
		return cmd_job_retry(j, "remove the lost voter");
	cmd_job_say("Removed voter %d with the lost directory %s.", m->id, rk_uuid_text(m->voter.directory, text));
	return add_voter(r, m);
}

/* A static quorum's new voter abstains, and is invisible, until all other voters have responded to it. */
static enum cmd_step
await_start(struct cmd_job *j, int32_t id)
{
	for (const struct cmd_peer *m = j->member; m < j->member + j->members; m++)
		if (m->is_voter && m->id != id && cmd_job_is_silent(j, &m->voter))
			return cmd_job_wait(j, "the new node %d has not joined. Voter %d is down too, and a new voter may need it: "
			    "see \"Lost or damaged metadata log\" in doc/recovery.md", id, m->id);
	return cmd_job_wait(j, "the new node %d has not joined yet. If it has been started, read its log", id);
}

static enum cmd_step
takes_place(struct cmd_job *j, int32_t id)
{
	struct replace *r = (struct replace *)j;
	const struct cmd_peer *m = cmd_job_member(j, id);

	if (m == NULL || !m->is_up)
		return await_start(j, id);
	if ((r->votes || m->is_voter) && !runs_controller(j, m, true))
		return cmd_job_fail(j, "node %d was a voter, but the new node has no controller in process.roles. Start it with "
		    "the lost node's server.properties, then run this command again", id);
	if (r->votes && cmd_job_is_current(j, &m->observer) && !cmd_job_is_silent(j, &m->observer)
	    && !rk_uuid_eq(m->observer.directory, m->voter.directory))
		return m->is_voter ? remove_voter(r, m) : add_voter(r, m);
	if (r->votes && !m->is_voter)
		return cmd_job_wait(j, "controller %d has not caught up with the metadata log", id);
	return cmd_job_node_is_back(j, id);
}

static bool
may_replace(struct cmd_job *j, const struct cmd_peer *m, int32_t id)
{
	if (m == NULL) {
		cmd_job_fail(j, "there is no node %d in the cluster. For a new ID, see \"Add a broker\" in doc/cluster.md", id);
		return false;
	}
	if (m->sole == 0 || has_started(j, m) || cmd_given(&j->a, "accept-loss"))
		return true;
	const struct cmd_log *l = m->first_sole;
	cmd_job_fail(j, "%u partitions of node %d, such as %.*s-%d, have no in-sync replica on a running broker. An empty "
	    "node would lose the records that only node %d has. Start it with its disks, or start the other brokers of these "
	    "partitions. If its disks are lost for good, add --accept-loss", m->sole, id, l->topic->name.len,
	    l->topic->name.at, l->part->index, id);
	return false;
}

static void
print_plan(struct replace *r, const struct cmd_peer *m)
{
	struct cmd_job *j = &r->job;
	int step = 0;

	cmd_job_say("Plan to replace %s:", cmd_job_name(j, m));
	if (!has_started(j, m)) {
		cmd_job_say("  %d. You start the new node, with the lost node's configuration and empty log "
		    "directories. Keep the old machine off. With the Debian package, run on the new one:", ++step);
		cmd_job_say("       runuser -u rookery -- rookery storage format --cluster-id=%s --no-initial-controllers -c "
		    CMD_PROPERTIES, rk_shell_word(&j->s.c.arena, j->cluster_id));
		cmd_job_say("       systemctl enable --now rookery");
		cmd_job_say("     Without it, format with the same options and your own server.properties, and start rookery "
		    "server.");
	}
	if (r->votes && !cmd_job_is_current(j, &m->voter))
		cmd_job_say("  %d. Make the new node a voter%s.", ++step, m->is_voter ? " in place of the lost one" : "");
	cmd_job_say("  %d. Wait until it has the metadata%s.", ++step,
	    m->broker == NULL ? "" : TEXT(j, ", and its %u replicas are in sync", m->replicas));
}

static void
conclude(struct cmd_job *j, const struct cmd_peer *m)
{
	cmd_job_say("Node %d is complete: it %s%s%s.", m->id,
	    m->broker != NULL ? TEXT(j, "has %u replicas in sync", m->replicas) : "",
	    m->broker != NULL && m->is_controller ? ", and " : "",
	    m->is_voter ? "is a voter" : m->is_controller || m->broker == NULL ? "has the metadata" : "");
	if (m->broker != NULL && m->broker->cordoned)
		cmd_job_say("It is cordoned, so it gets no new replicas. To change that: rookery configs --alter --broker %d "
		    "--delete-config cordoned.log.dirs %s", m->id, j->options);
	else if (m->broker != NULL && m->replicas == 0 && j->s.logs > 0)
		cmd_job_say("Unless the cluster balances itself, give it its share: rookery cluster balance %s", j->options);
}

static bool
replace(struct replace *r, int32_t id)
{
	struct cmd_job *j = &r->job;
	const struct cmd_peer *m = cmd_job_member(j, id);

	if (!may_replace(j, m, id))
		return false;
	cmd_job_avoid(j, (struct cmd_ids){&id, 1});
	r->votes = is_dynamic(j) && (m->is_voter || runs_controller(j, m, m->is_controller || m->broker == NULL));
	print_plan(r, m);
	if (cmd_given(&j->a, "dry-run"))
		return true;
	if (!cmd_job_run(j, takes_place, id))
		return false;
	m = cmd_job_member(j, id);
	if (m->replicas > 0)
		(void)cmd_job_elects_preferred(j, -1);
	conclude(j, m);
	return true;
}

int
cmd_cluster_replace(const struct cmd_args *a, int32_t id)
{
	struct replace *r = rk_new(struct replace);
	bool good = cmd_job_open(&r->job, a, INT32_MAX) && replace(r, id);

	cmd_job_close(&r->job);
	rk_mem_put(r);
	return !good;
}
