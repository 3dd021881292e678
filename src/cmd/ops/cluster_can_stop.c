/* cluster_can_stop.c - rookery cluster can-stop: what would be lost if a broker went now.
 *
 * A partition minds when the broker is in its ISR and the rest of it is smaller than
 * min.insync.replicas or spans fewer racks than min.insync.racks (acks=all is refused then), or is
 * empty (nothing can be read or written). The
 * quorum minds when the broker is a voter and the voters left that are caught up are no majority.
 *
 * Waiting cannot help a partition whose replicas are all in sync, or a quorum of one or two voters that are all
 * caught up. --accept-downtime lets the broker stop despite those. */
#include "base/set.h"
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/describe_quorum.h"
#include "src/cmd/bootstrap.h"
#include "src/cmd/json_out.h"
#include "src/cmd/ops/drain.h"

enum { SHOWN = 20, NOT_KNOWN = 2 };

bool
cmd_cluster_nodes(struct cmd_client *c, struct cmd_node **nodes, uint32_t *count)
{
	struct kp_describe_cluster_res res;

	if (!cmd_client_describe(c, true, &res))
		return false;
	*count = (uint32_t)rk_max(res.brokers.len, 0);
	*nodes = rk_arena_get(&c->arena, *count, sizeof **nodes);
	for (uint32_t i = 0; i < *count; i++)
		(*nodes)[i] = (struct cmd_node){res.brokers.at[i].broker_id, res.brokers.at[i].rack,
		    res.brokers.at[i].is_fenced};
	return true;
}

const struct cmd_node *
cmd_cluster_node(
    const struct cmd_args *a, const struct cmd_node *node, uint32_t count, int32_t id)
{
	for (uint32_t i = 0; i < count; i++)
		if (node[i].id == id)
			return &node[i];
	cmd_fail(a, "there is no broker %d in the cluster. To list the brokers: rookery cluster list-endpoints "
	    "--include-fenced-brokers %s", id, cmd_bootstrap_options(a));
	return NULL;
}

struct cmd_racks
cmd_racks_of(const struct cmd_node *node, uint32_t nodes, struct cmd_ids replicas, int32_t without)
{
	struct cmd_racks racks = {0};
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	struct rk_set names = rk_set_make(&a, (int32_t)nodes);
	for (const struct cmd_node *n = node; n < node + nodes; n++) {
		if (n->id == without || n->rack.len <= 0 || !cmd_ids_has(replicas, n->id))
			continue;
		rk_set_add(&names, n->rack, 0);
		racks.largest = (int32_t)rk_max(racks.largest, rk_set_times(&names, n->rack, 0));
	}
	racks.count = (int32_t)names.count;
	rk_arena_free(&a);
	return racks;
}

struct count {
	uint32_t replicas, leads, refuse, gone, shown;
	uint32_t under_min_racks; /* the part of refuse that has enough replicas */
	uint32_t lasting;         /* the part of refuse and gone that has all its replicas in sync */
	const struct cmd_node *node;
	uint32_t nodes;
};

static void
show(struct count *n, const struct cmd_topic *t, const struct cmd_part *p, const char *why)
{
	if (n->shown++ == SHOWN)
		puts("  ...");
	if (n->shown > SHOWN)
		return;
	printf("  %.*s-%d: ", t->name.len, t->name.at, p->index);
	printf("in sync %d of %d, min.insync.replicas %" PRId64 ": %s\n", p->isr.len, p->replicas.len,
	    t->min_isr, why);
}

static void
look(struct count *n, const struct cmd_topic *t, const struct cmd_part *p, int32_t id, bool tell)
{
	int32_t left = p->isr.len - 1;
	/* As brokers count it: a partition never needs more replicas than it has. */
	int64_t need = rk_min(t->min_isr, cmd_part_factor(p));

	if (!cmd_ids_has(p->replicas, id))
		return;
	n->replicas += !tell;
	n->leads += !tell && p->leader == id;
	if (!cmd_ids_has(p->isr, id))
		return;
	uint32_t affected = n->gone + n->refuse;
	if (left == 0) {
		n->gone += !tell;
		if (tell)
			show(n, t, p, p->replicas.len == 1 ? "its only replica; it would be unavailable"
				: "the only replica in sync; it would be unavailable");
	} else if (left < need) {
		n->refuse += !tell;
		if (tell)
			show(n, t, p, "writes with acks=all would be rejected");
	} else if (t->min_racks > 1 && cmd_racks_of(n->node, n->nodes, p->isr, id).count < t->min_racks) {
		n->refuse += !tell;
		n->under_min_racks += !tell;
		if (tell)
			show(n, t, p, "too few racks for min.insync.racks; writes with acks=all would be rejected");
	}
	n->lasting += n->gone + n->refuse > affected && p->isr.len == p->replicas.len;
}

/* The broker as a voter: 1 when too few others would be left. -1: not known. *lasting: none is behind. */
static int
quorum(struct cmd_client *c, int32_t id, bool *lasting)
{
	struct kp_describe_quorum_res res;
	int64_t now = 0;
	int32_t good = 0;
	bool voter = false;

	if (!cmd_view_quorum(c, &res))
		return -1;
	struct kp_describe_quorum_res_topics_partitions *q = &res.topics.at[0].partitions.at[0];
	int32_t voters = q->current_voters.len;
	for (int32_t i = 0; i < voters; i++)
		now = rk_max(now, q->current_voters.at[i].last_caught_up_timestamp);
	for (int32_t i = 0; i < voters; i++) {
		bool late = now - q->current_voters.at[i].last_caught_up_timestamp > CMD_BEHIND_MS;
		voter = voter || q->current_voters.at[i].replica_id == id;
		good += q->current_voters.at[i].replica_id != id && !late;
	}
	if (!voter || good > voters / 2)
		return 0;
	*lasting = good == voters - 1;
	printf("It is one of %d voters of the metadata quorum, and only %d of the others %s caught up: the quorum "
	    "would lose its majority, and metadata could not change.\n",
	    voters, good, good == 1 ? "is" : "are");
	return 1;
}

static void
advise(const struct count *n, int32_t id, const char *options)
{
	puts("What to do:");
	if (n->refuse + n->gone > n->lasting)
		printf("  - wait until the partitions are in sync again, or start the brokers that are missing. To list the "
		    "partitions: rookery topics --describe --under-replicated-partitions %s\n", options);
	printf("  - %smove its replicas to other brokers first: rookery cluster drain %d --wait %s\n",
	    n->refuse + n->gone > n->lasting ? "or " : "", id, options);
	if (n->gone > 0)
		puts("  - or give the topics more replicas (rookery reassign-partitions).");
}

static int
verdict(const struct cmd_args *a, struct cmd_client *c, struct cmd_view *v, const struct cmd_node *node,
    uint32_t nodes, int32_t id)
{
	struct count n = {.node = node, .nodes = nodes};
	bool lasting_quorum = false;
	int q;

	for (uint32_t i = 0; i < v->topics; i++)
		for (uint32_t k = 0; k < v->topic[i].parts; k++)
			look(&n, &v->topic[i], &v->topic[i].part[k], id, false);
	q = quorum(c, id, &lasting_quorum);
	bool safe = n.gone + n.refuse == 0 && q <= 0, lasting = n.gone + n.refuse == n.lasting && (q <= 0 || lasting_quorum);
	bool can_stop = safe || (lasting && cmd_given(a, "accept-downtime"));
	/* Without an active controller, the ISRs still list brokers that have stopped. A refusal is no sign of an outage. */
	if (q < 0 && can_stop && c->err != RK_CLUSTER_AUTHORIZATION_FAILED
	    && c->err != RK_UNSUPPORTED_VERSION) {
		cmd_fail(a, "cannot tell whether broker %d can be stopped: the metadata quorum did not respond (%s), so the "
		    "ISRs may be out of date. Run rookery cluster doctor %s", id, c->why, cmd_bootstrap_options(a));
		return NOT_KNOWN;
	}
	cmd_out_int("broker_id", id);
	cmd_out_bool("can_stop", can_stop);
	cmd_out_bool("waiting_helps", !lasting);
	cmd_out_int("replicas", n.replicas);
	cmd_out_int("leaders", n.leads);
	cmd_out_int("partitions_offline", n.gone);
	cmd_out_int("partitions_under_min_isr", n.refuse - n.under_min_racks);
	cmd_out_int("partitions_under_min_racks", n.under_min_racks);
	cmd_out_text("quorum", q < 0 ? "unknown" : q > 0 ? "loses_majority" : "keeps_majority");
	cmd_out_keep();
	if (safe) {
		printf("Broker %d can be stopped: each of its %u replicas (it leads %u) has enough other in-sync "
		    "replicas%s.\n",
		    id, n.replicas, n.leads,
		    q < 0 ? " (the metadata quorum could not be checked)" : "");
		return 0;
	}
	printf(can_stop ? "Broker %d can be stopped, with downtime.\n" : "Broker %d should not be stopped now.\n", id);
	if (n.gone + n.refuse > 0)
		printf("Of its %u replicas (it leads %u), %u would be unavailable and %u would "
		       "reject writes with acks=all:\n",
		    n.replicas, n.leads, n.gone, n.refuse);
	for (uint32_t i = 0; i < v->topics; i++)
		for (uint32_t k = 0; k < v->topic[i].parts; k++)
			look(&n, &v->topic[i], &v->topic[i].part[k], id, true);
	if (can_stop)
		return 0;
	if (n.gone + n.refuse > 0)
		advise(&n, id, cmd_bootstrap_options(a));
	if (lasting)
		puts("Waiting does not help, because everything is in sync. To stop the broker anyway, add --accept-downtime.");
	return 1;
}

/* Metadata leaves out the topics that the principal may not describe. The broker's log directories do not. */
static bool
sees_all_replicas(struct cmd_client *c, struct cmd_view *v, const struct cmd_node *broker)
{
	struct cmd_places places = {0};
	bool sees = cmd_view_denied(v) == NULL
	    && (broker->fenced || cmd_view_places(&places, c, broker->id) || c->err != RK_CLUSTER_AUTHORIZATION_FAILED);
	struct rk_str asked = RK_STR_NULL;

	for (uint32_t i = 0; sees && i < places.count; i++) {
		struct rk_str name = places.at[i].topic;
		struct cmd_view hidden = {0};
		if (name.len < 0 || rk_str_eq(name, asked) || cmd_view_topic(v, name) != NULL)
			continue;
		asked = name; /* it may also have been created or deleted just now */
		sees = cmd_view_topics(&hidden, c, &name, 1, 2000) && cmd_view_denied(&hidden) == NULL;
		cmd_view_free(&hidden);
	}
	cmd_places_free(&places);
	return sees;
}

int
cmd_cluster_can_stop(const struct cmd_args *a, int32_t id)
{
	struct cmd_client c;
	struct cmd_view v = {0};
	struct cmd_node *node;
	const struct cmd_node *broker;
	struct rk_str *name;
	uint32_t nodes, names;
	int rc = NOT_KNOWN;

	if (!cmd_client_start(&c, a))
		return NOT_KNOWN;
	if (!cmd_cluster_nodes(&c, &node, &nodes) || !cmd_view_names(&c, &name, &names)
	    || !cmd_view_topics(&v, &c, name, names, 2000) || !cmd_view_configs(&v, &c))
		cmd_fail(a, "%s", c.why);
	else if ((broker = cmd_cluster_node(a, node, nodes, id)) != NULL && !sees_all_replicas(&c, &v, broker))
		cmd_fail(a, "cannot tell whether broker %d can be stopped: that needs Describe on the cluster, and Describe and "
		    "DescribeConfigs on all topics", id);
	else if (broker != NULL)
		rc = verdict(a, &c, &v, node, nodes, id);
	cmd_view_free(&v);
	cmd_client_close(&c);
	return rc;
}
