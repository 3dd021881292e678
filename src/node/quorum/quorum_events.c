/* quorum_events.c - what the log says about the quorum: elections with their reason, changes of the voters, and which
 * voters this node reaches while it has no leader. Only observes Raft. */
#include "base/logging/logger.h"
#include "src/node/quorum/quorum.h"
#include "src/node/quorum/quorum_in.h"

/* Why the last working leader no longer leads; NULL: unknown, or it still does. */
static const char *
why_lost(const struct raft *r, int32_t leader)
{
	if (leader == r->self.key.id)
		return raft_leads(r) ? NULL : r->stop_ms != INT64_MAX ? "resigned to shut down"
		    : r->role == RAFT_RESIGNED ? "resigned because it lost the majority or is no longer a voter" : NULL;
	if (r->leader_left)
		return "resigned";
	if (r->leader_dead)
		return r->silent >= 0 ? "stopped responding" : "stopped accepting connections";
	return r->role == RAFT_PROSPECTIVE ? "did not respond within controller.quorum.fetch.timeout.ms" : NULL;
}

static void
log_leader(struct node *n)
{
	const struct node_quorum *q = n->quorum;
	const struct quorum_events *c = &q->events;
	int32_t leader = n->shared.leader_id, epoch = n->shared.leader_epoch;
	const struct rk_field *fields = RK_FIELDS(rk_field_text("event", "quorum_leader_changed"),
	    rk_field_int("leader", leader), rk_field_int("epoch", epoch), rk_field_text("reason", c->why_lost));
	char previous[160] = "";

	if (c->leader >= 0)
		snprintf(previous, sizeof previous, " The previous leader, node %d, %s.", c->leader,
		    c->why_lost != NULL ? c->why_lost : "was replaced in an election that another voter started");
	if (raft_leads(&q->raft))
		rk_log(RK_LOGGER_QUORUM, RK_INFO, fields, "This node leads the metadata quorum in epoch %d.%s", epoch, previous);
	else if (leader >= 0 && leader == q->stored_leader && epoch == q->stored_epoch)
		rk_log(RK_LOGGER_QUORUM, RK_INFO, NULL, "The last known leader of the metadata quorum is node %d (epoch %d, from "
		    "before this restart). Trying to contact it.", leader, epoch);
	else if (leader >= 0)
		rk_log(RK_LOGGER_QUORUM, RK_INFO, fields, "Node %d leads the metadata quorum in epoch %d.%s", leader, epoch,
		    previous);
	else
		rk_log(RK_LOGGER_QUORUM, RK_DEBUG, fields, "The metadata quorum has no leader in epoch %d.%s", epoch, previous);
}

/* Logs the voters when a change of them is committed. The first committed set is not a change. */
static void
log_voters(struct node_quorum *q)
{
	const struct raft_set *set = raft_set_now(&q->raft);
	char list[RAFT_VOTERS_MAX * 12 + 1] = "";
	int len = 0;

	if (set->offset == q->events.voters_offset || set->offset >= q->high)
		return;
	for (uint32_t i = 0; i < set->voters.count; i++)
		len += snprintf(list + len, sizeof list - (size_t)len, "%s%d", i > 0 ? "," : "", set->voters.voter[i].key.id);
	uint64_t hash = rk_hash(list, (size_t)len, 0);
	if (q->node->ready && q->events.voters_hash != 0 && hash != q->events.voters_hash)
		rk_log(RK_LOGGER_QUORUM, RK_INFO, RK_FIELDS(rk_field_text("event", "voters_changed"),
		    rk_field_int("metadata_offset", set->offset), rk_field_text("voters", list)),
		    "The voters of the metadata quorum are now [%s].", list);
	q->events.voters_offset = set->offset;
	q->events.voters_hash = hash;
}

static void
log_standing(struct node_quorum *q)
{
	if (q->events.abstains == raft_abstains(&q->raft))
		return;
	q->events.abstains = raft_abstains(&q->raft);
	if (q->events.abstains)
		rk_log(RK_LOGGER_QUORUM, RK_INFO, NULL, "This controller's metadata log is new, but the quorum is not. It does not "
		    "vote until it has copied the leader's log and reached the other voters.");
	else
		rk_log(RK_LOGGER_QUORUM, RK_INFO, NULL, "This controller has copied the metadata log up to offset %" PRId64
		    ", and no longer abstains from elections.", q->raft.log_end);
}

void
node_quorum_observe(struct node *n, bool leader_changed)
{
	struct node_quorum *q = n->quorum;
	struct quorum_events *c = &q->events;
	const struct raft *r = &q->raft;

	if (c->leader >= 0 && c->why_lost == NULL)
		c->why_lost = why_lost(r, c->leader);
	if (leader_changed)
		log_leader(n);
	if (raft_leads(r) || (r->role == RAFT_FOLLOWER && r->has_fetched && !r->leader_dead && !r->leader_left)) {
		c->leader = r->vote.leader;
		c->why_lost = NULL;
	}
	log_voters(q);
	log_standing(q);
}

int64_t
node_quorum_contact_ms(const struct node *n)
{
	return n->quorum->watch.leader_ms;
}

int64_t
node_quorum_unfinished_write(const struct node *n)
{
	return n->quorum->flushed < n->quorum->flushes ? n->quorum->watch.flush_ms : -1;
}

bool
node_quorum_stopping(const struct node *n)
{
	return n->quorum->stopped != NULL;
}

/* --- which voters respond */

static void
add_failure(const struct node *n, char *list, size_t size, int32_t id, const char *host, uint16_t port)
{
	char address[300], who[32] = "";
	size_t len = strlen(list);

	snprintf(address, sizeof address, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
	if (id >= 0)
		snprintf(who, sizeof who, "node %d at ", id);
	snprintf(list + len, size - len, "%s%s%s (%s)", len > 0 ? ", " : "", who, address, node_post_failure(n, id, address));
}

void
node_quorum_describe_reach(const struct node *n, char *to, size_t size)
{
	const struct node_quorum *q = n->quorum;
	const struct raft_voters *v = &raft_set_now(&q->raft)->voters;
	struct node_quorum_status s = node_quorum_status(n);
	char list[900] = "";
	bool lacks_log = raft_abstains(&q->raft) || q->raft.standing == RAFT_EMPTY;
	const char *abstains = !lacks_log ? "" : " This controller does not vote, because it lacks the metadata "
	    "log. Start the other voters. If their logs are lost too, see rookery-storage accept-metadata-loss "
	    "(doc/recovery.md).";

	if (v->count == 0) {
		for (uint32_t i = 0; i < q->bootstraps; i++)
			add_failure(n, list, sizeof list, RAFT_BOOTSTRAP - (int32_t)i, q->bootstrap[i].host,
			    (uint16_t)q->bootstrap[i].port);
		snprintf(to, size, "none of controller.quorum.bootstrap.servers has named one: %s.%s", list, abstains);
		return;
	}
	for (uint32_t i = 0; i < v->count; i++) {
		const struct raft_end *end = node_wire_end(&v->voter[i].ends, q->wire.listener);
		if (s.voter[i].reach != NODE_REACHABLE)
			add_failure(n, list, sizeof list, s.voter[i].id, end == NULL ? "" : end->host, end == NULL ? 0 : end->port);
	}
	snprintf(to, size, "%u of %u voters %s reachable from this node.%s%s%s%s", (unsigned)s.reachable, v->count,
	    s.reachable == 1 ? "is" : "are", list[0] != '\0' ? " Unreachable: " : "", list, list[0] != '\0' ? "." : "",
	    abstains);
}
