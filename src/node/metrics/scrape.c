/* scrape.c - a scrape of the metrics, step by step; and the rows of the node itself, its quorum and its controller
 * (base/metric.tbl).
 *
 * What is true of the whole cluster is told by the active controller alone, what is a broker's only by brokers: so sums
 * over all nodes come out right. */
#include "base/sheet.h"
#include "src/access/usage/series.h"
#include "src/coord/group/group.h"
#include "src/coord/share/queue.h"
#include "src/coord/txn/txn.h"
#include "src/core/outcomes.h"
#include "src/meta/policy/enforce.h"
#include "src/node/auth/auth.h"
#include "src/node/controller/controller.h"
#include "src/node/health.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness.h"
#include "src/node/metrics/metrics.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/request.h"
#include "src/node/senders/senders.h"

enum { TURN_WORK = 1000, ARENA_MAX = 16 << 20 };

static void
own(struct node *n, const struct meta_view *v, struct rk_sheet *s)
{
	bool leads = node_leads(n);
	struct rk_node_row row = { .active = node_active_is(n), .topics = (double)meta_topics_count(v),
		.ready = node_health_why(n) == NULL && !n->leaving && !n->stopping, .connections = (double)n->connections,
		.waiting = (double)node_calls_in(n, NODE_WAITS),
		.answers = (double)(node_calls_in(n, NODE_ANSWERED) + node_calls_in(n, NODE_LEAVES)),
		.commit_ms = leads ? rk_times_mean(&n->control->commits) : RK_NONE,
		.commit_max_ms = leads ? rk_times_quantile(&n->control->commits, 1) : RK_NONE };

	node_quorum_metrics(n, &row);
	row.hang_timeout = node_liveness_lease_ms(n) / 1000.0;
	*rk_sheet_one(s, node) = row;
	rk_sheet_row(s, role, rk_str_of(node_quorum_role(n)))->is = 1;
	if (n->conf->is_controller)
		*rk_sheet_one(s, controller) = (struct rk_controller_row){ .errors = n->failed,
			.unclean = (double)n->control->unclean, .lag_ms = node_quorum_lag_ms(n),
			.policy_refusals = (double)meta_policy_refusals(n->image),
			.policy_warnings = (double)meta_policy_warnings(n->image) };
}

static void
cluster(struct node *n, const struct meta_view *v, struct rk_arena *a, struct rk_sheet *s)
{
	struct rk_cluster_row c = { .partitions = (double)meta_partitions_count(v),
		.offline = (double)meta_leaderless_count(v), .unpreferred = (double)meta_unpreferred_count(v), .is = 1 };
	struct kp_register_broker_record b;

	for (int64_t from = 0; meta_broker_next(v, from, a, &b); from = (int64_t)b.broker_id + 1, rk_arena_reset(a))
		*(b.fenced ? &c.fenced : &c.brokers) += 1;
	node_quorum_voter_metrics(n, &c);
	node_moves_metrics(n, &c);
	struct rk_str brokers = rk_sheet_number(s, (int64_t)c.brokers), id = rk_sheet_number(s, n->conf->node_id);
	struct rk_str version = rk_str_of(meta_version_name(meta_feature(v, rk_lit("metadata.version"))));
	*rk_sheet_row(s, cluster, brokers, s->cluster, version, id) = c;
	for (int i = 0; i < RK_QUANTILES; i++)
		*rk_sheet_row(s, errand, rk_str_of(rk_quantiles[i].label)) = (struct rk_errand_row){
			.waits = rk_times_quantile(&n->control->waits, rk_quantiles[i].share),
			.takes = rk_times_quantile(&n->control->takes, rk_quantiles[i].share) };
	s->work -= (int32_t)rk_min((int64_t)(c.offline / 4 + c.brokers * 4), TURN_WORK);
}

static void
broker(struct node *n, const struct meta_view *v, struct rk_arena *a, struct rk_sheet *s)
{
	struct kp_register_broker_record b;

	rk_sheet_one(s, serving)->state = n->stopping ? 6 : n->ready ? 3 : 1;
	if (!n->ready || !meta_broker(v, n->conf->node_id, a, &b) || b.fenced || b.end_points.len <= 0)
		return;
	struct rk_str id = rk_sheet_number(s, b.broker_id), host = rk_sheet_text(s, b.end_points.at[0].host);
	struct rk_str port = rk_sheet_number(s, b.end_points.at[0].port), rack = rk_sheet_text(s, b.rack);
	rk_sheet_row(s, address, id, host, port, rack, rk_str_of(node_active_is(n) ? "true" : "false"))->is = 1;
}

/* --- the steps. True: it is to be called again. */

static bool
of_node(struct node *n, struct rk_sheet *s)
{
	struct meta_view v;
	struct rk_arena a;

	s->cluster = rk_sheet_text(s, rk_str_of(n->cluster_id));
	rk_arena_init(&a, ARENA_MAX);
	meta_view_begin(n->image, &v);
	own(n, &v, s);
	if (node_active_is(n))
		cluster(n, &v, &a, s);
	if (n->conf->is_broker)
		broker(n, &v, &a, s);
	meta_view_end(&v);
	rk_arena_free(&a);
	core_findings_metrics(n->core, s);
	node_count_metrics(n, &s->text, &s->arena);
	node_quota_metrics(n, &s->text);
	return false;
}

static bool
of_core(struct node *n, struct rk_sheet *s)
{
	return n->conf->is_broker && core_metrics(n->core, s);
}

static bool
of_groups(struct node *n, struct rk_sheet *s)
{
	if (n->shared.groups != NULL && coord_group_metrics(n->shared.groups, s))
		return true;
	node_lag_ask(n);
	return false;
}

static bool
of_transactions(struct node *n, struct rk_sheet *s)
{
	if (n->shared.txns != NULL)
		coord_txn_metrics(n->shared.txns, s);
	return false;
}

/* These two write their own text, and have a turn each. */
static bool
of_queues(struct node *n, struct rk_sheet *s)
{
	if (n->shared.queues != NULL)
		coord_queues_metrics(n->shared.queues, &s->text);
	s->work = 0;
	return false;
}

static bool
of_clients(struct node *n, struct rk_sheet *s)
{
	if (n->shared.series != NULL)
		access_series_print(n->shared.series, rk_now(n->env), &s->text);
	s->work = 0;
	return false;
}

bool
node_metrics(struct node *n, struct rk_sheet *s)
{
	static bool (*const steps[])(struct node *, struct rk_sheet *) = { of_queues, of_clients, of_node, node_calls_metrics,
		of_core, node_mirror_metrics, node_tier_metrics, node_tenant_metrics, of_groups, of_transactions,
		node_meter_metrics, node_state_metrics };

	for (s->work = TURN_WORK; s->step < rk_countof(steps) && !n->ended; s->step++, s->walk = NULL)
		if (s->work <= 0 || steps[s->step](n, s))
			return true;
	return false;
}
