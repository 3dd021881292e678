/* quorum_metrics.c - the quorum's values in a metrics scrape (base/metric.tbl). */
#include "base/sheet.h"
#include "src/node/quorum/quorum.h"
#include "src/node/quorum/quorum_in.h"

static double
rate(struct node *n, struct rk_rate *r, uint64_t count)
{
	return rk_rate_look(r, (double)count, n->started_ms, rk_now(n->env), RK_MINUTE_MS);
}

void
node_quorum_metrics(struct node *n, struct rk_node_row *row)
{
	struct node_quorum *q = n->quorum;

	row->high = (double)n->shared.quorum_high;
	row->end = (double)q->raft.log_end;
	row->epoch = n->shared.leader_epoch;
	row->leader = n->shared.leader_id;
	row->vote = q->raft.vote.voted.id;
	row->append_rate = rate(n, &q->append_rate, q->appended);
	row->fetch_rate = rate(n, &q->fetch_rate, q->records_in - q->appended);
	row->election_max_ms = rk_times_quantile(&q->elections, 1);
	row->asked = (double)q->traffic.requests;
	row->answered = (double)q->traffic.answers;
	row->asked_bytes = (double)q->traffic.out_bytes;
	row->answered_bytes = (double)q->traffic.in_bytes;
}

void
node_quorum_voter_metrics(const struct node *n, struct rk_cluster_row *row)
{
	const struct raft *r = &n->quorum->raft;

	row->voters = raft_set_now(r)->voters.count;
	row->voters_heard = raft_is_voter(r);
	for (const struct raft_replica *x = r->replica; x < r->replica + r->replicas; x++)
		row->voters_heard += x->voter && x->key.id != r->self.key.id && x->fetch_ms >= 0
		    && rk_now(n->env) - x->fetch_ms <= r->conf.fetch_timeout_ms;
}

const char *
node_quorum_role(const struct node *n)
{
	const struct raft *r = &n->quorum->raft;

	return !raft_leads(r) && !raft_is_voter(r) ? "observer" : raft_role_name(r->role);
}

double
node_quorum_lag_ms(const struct node *n)
{
	const struct node_quorum *q = n->quorum;

	if (raft_leads(&q->raft))
		return 0;
	return q->applied_ms > 0 ? (double)rk_max(rk_wall(n->env) - q->applied_ms, 0) : RK_NONE;
}
