/* retire.c - rookery cluster retire: a node leaves the cluster for good.
 *
 * A node is stopped only when it has no replicas and no vote, and unregistered only when it has stopped, because a
 * running node would register again. The first two conditions are checked again after each step: a new topic or
 * reassignment can name a broker whose cordon is not in force yet, and a controller can rejoin by itself. */
#include "src/cmd/ops/jobs/job.h"

enum { FUTILE_DRAINS_MAX = 3 };

struct retire {
	struct cmd_job job; /* first */
	bool stop_requested;
	bool has_replicas; /* a result of the step `leaves` */
};

static bool
has_stopped(const struct cmd_job *j, const struct cmd_peer *m)
{
	return (m->broker == NULL || m->broker->fenced) && cmd_job_is_silent(j, &m->voter)
	    && cmd_job_is_silent(j, &m->observer);
}

/* A voter that is not current, if the others would lack a majority without the node; otherwise -1. */
static int32_t
missing_voter(const struct cmd_job *j, int32_t id)
{
	int32_t others = 0, current = 0, missing = -1;

	for (const struct cmd_peer *m = j->member; m < j->member + j->members; m++) {
		if (!m->is_voter || m->id == id)
			continue;
		others++;
		if (cmd_job_is_current(j, &m->voter))
			current++;
		else
			missing = m->id;
	}
	return current > others / 2 ? -1 : missing;
}

static bool
may_retire(struct cmd_job *j, const struct cmd_peer *m)
{
	uint32_t other_brokers = 0;

	for (uint32_t i = 0; i < j->s.sites; i++)
		other_brokers += j->member[i].is_up && j->member[i].id != m->id;
	if (m->is_voter && j->quorum->current_voters.len == 1)
		cmd_job_fail(j, "node %d is the only voter. First add another: see \"Add a controller\" in doc/cluster.md", m->id);
	else if (m->is_voter && rk_uuid_zero(m->voter.directory))
		cmd_job_fail(j, "node %d is a voter of a static quorum, whose voters cannot change. First follow \"Convert a "
		    "static quorum to a dynamic quorum\" in doc/cluster.md%s", m->id,
		    m->is_up ? "" : ". That needs all voters, so start or replace this one");
	else if (m->is_voter && missing_voter(j, m->id) >= 0)
		cmd_job_fail(j, "without node %d, the quorum would have no majority, because voter %d is down or behind. First "
		    "start that voter, or run: rookery cluster replace %d %s", m->id, missing_voter(j, m->id),
		    missing_voter(j, m->id), j->options);
	else if (other_brokers == 0)
		cmd_job_fail(j, "node %d is the only running broker. First add another: see \"Add a broker\" in doc/cluster.md",
		    m->id);
	else
		return !cmd_given(&j->a, "exec") || !m->is_up || cmd_job_can_exec(j, m);
	return false;
}

static void
print_plan(struct cmd_job *j, const struct cmd_peer *m)
{
	int32_t left = j->quorum->current_voters.len - 1;
	int step = 0;

	cmd_job_say("Plan to retire %s:", cmd_job_name(j, m));
	if (m->replicas > 0)
		cmd_job_say("  %d. %s its %u replicas to other brokers.", ++step, m->is_up ? "Cordon it, and move" : "Move",
		    m->replicas);
	if (m->is_voter)
		cmd_job_say("  %d. Remove it from the quorum, which leaves %d voter%s.%s", ++step, left, left == 1 ? "" : "s",
		    left < 3 ? " The quorum then survives no failure, so add a controller first if you can." : "");
	if (m->is_up)
		cmd_job_say("  %d. %s", ++step,
		    cmd_given(&j->a, "exec") ? "Stop it with the given command." : "You stop it, when this command asks for it.");
	cmd_job_say("  %d. Unregister it.", ++step);
}

static enum cmd_step
remove_voter(struct cmd_job *j, const struct cmd_peer *m)
{
	if (missing_voter(j, m->id) >= 0)
		return cmd_job_wait(j, "the quorum needs node %d until voter %d has caught up", m->id, missing_voter(j, m->id));
	if (!cmd_remove_voter(&j->s.c, m->id, m->voter.directory))
		return cmd_job_retry(j, "remove the voter");
	cmd_job_say("Node %d is no longer a voter. Remove its address from controller.quorum.bootstrap.servers on the other "
	    "nodes; they need no restart.", m->id);
	return cmd_job_wait(j, "the quorum still lists voter %d", m->id);
}

static enum cmd_step
stop(struct retire *r, const struct cmd_peer *m)
{
	struct cmd_job *j = &r->job;

	if (!r->stop_requested && m->is_up) {
		r->stop_requested = true;
		if (!cmd_given(&j->a, "exec")) {
			cmd_job_say("Stop %s now. With the Debian package, run there: systemctl disable --now rookery",
			    cmd_job_name(j, m));
		} else {
			cmd_job_say("Stopping %s.", cmd_job_name(j, m));
			if (!cmd_job_exec(j, (struct cmd_ids){&m->id, 1}))
				return CMD_STEP_FAILED;
		}
	}
	return cmd_job_wait(j, "node %d has not stopped yet", m->id);
}

static enum cmd_step
unregister(struct cmd_job *j, const struct cmd_peer *m, int32_t id)
{
	struct cmd_client *c = &j->s.c;
	bool known;

	if (!cmd_unregister_broker(c, id, &known) && c->err != RK_BROKER_ID_NOT_REGISTERED)
		return cmd_job_retry(j, "unregister the broker");
	/* Before metadata.version 4.4, a controller's registration stays. It has no effect on the quorum. */
	if ((m == NULL || m->is_controller || m->broker == NULL || rk_uuid_zero(m->incarnation))
	    && !cmd_client_forget_controller(c, id, &known) && c->err != RK_CONTROLLER_ID_NOT_REGISTERED
	    && c->err != RK_UNSUPPORTED_VERSION)
		return cmd_job_retry(j, "unregister the controller");
	return CMD_STEP_DONE;
}

/* Also done if the node has replicas, which the caller drains. */
static enum cmd_step
leaves(struct cmd_job *j, int32_t id)
{
	struct retire *r = (struct retire *)j;
	const struct cmd_peer *m = cmd_job_member(j, id);

	r->has_replicas = m != NULL && m->replicas > 0;
	if (r->has_replicas)
		return CMD_STEP_DONE;
	if (m != NULL && m->is_voter)
		return remove_voter(j, m);
	if (m != NULL && !has_stopped(j, m))
		return stop(r, m);
	if (m == NULL && !cmd_job_is_silent(j, &(struct cmd_fetcher){.fetched_ms = -1})) /* a new leader may not know it yet */
		return cmd_job_wait(j, "node %d may still be running", id);
	return unregister(j, m, id);
}

static bool
retire(struct retire *r, int32_t id)
{
	struct cmd_job *j = &r->job;
	const struct cmd_peer *m = cmd_job_member(j, id);
	bool dry = cmd_given(&j->a, "dry-run"), was_broker = m != NULL && m->broker != NULL, drains = was_broker;
	uint32_t least = UINT32_MAX, futile = 0;

	if (m == NULL) {
		cmd_job_say("There is no node %d in the cluster, so nothing is left to retire.", id);
		return dry || cmd_job_run(j, leaves, id);
	}
	if (!may_retire(j, m))
		return false;
	cmd_job_avoid(j, (struct cmd_ids){&id, 1});
	print_plan(j, m);
	do {
		enum cmd_drained drained = drains ? cmd_drain_for_good(&j->a, id) : CMD_DRAINED;
		if (dry || drained == CMD_DRAIN_REFUSED)
			return drained == CMD_DRAINED;
		if (!cmd_job_run(j, leaves, id))
			return false;
		uint32_t replicas = r->has_replicas ? cmd_job_member(j, id)->replicas : 0;
		futile += replicas >= least;
		least = (uint32_t)rk_min(least, replicas);
		drains = r->has_replicas;
	} while (drains && futile < FUTILE_DRAINS_MAX);
	if (drains) {
		cmd_job_fail(j, "broker %d still has replicas: their reassignments fail, or another client assigns new ones. Fix "
		    "that, then run the same command again", id);
		return false;
	}
	if (was_broker)
		(void)cmd_job_elects_preferred(j, -1);
	cmd_job_say("Node %d is retired.", id);
	return true;
}

int
cmd_cluster_retire(const struct cmd_args *a, int32_t id)
{
	struct retire *r = rk_new(struct retire);
	bool good = cmd_job_open(&r->job, a, INT32_MAX) && retire(r, id);

	cmd_job_close(&r->job);
	rk_mem_put(r);
	return !good;
}
