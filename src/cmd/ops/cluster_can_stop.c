/* cluster_can_stop.c - rookery cluster can-stop: what would be lost if some nodes went now.
 *
 * A partition minds when one of them is in its ISR and the rest of it is smaller than
 * min.insync.replicas or spans fewer racks than min.insync.racks (acks=all is refused then), or is
 * empty (nothing can be read or written). The
 * quorum minds when one of them is a voter and the voters left that are caught up are no majority.
 *
 * Waiting cannot help a partition that would mind even with all its replicas in sync, or a quorum of one or two voters.
 * --wait ends at once for those. --accept-downtime lets the node stop despite them, once they are in sync. */
#include "base/formats/escape.h"
#include "base/set.h"
#include "protocol/gen/describe_cluster.h"
#include "src/cmd/bootstrap.h"
#include "src/cmd/client/request/retry.h"
#include "src/cmd/json_out.h"
#include "src/cmd/ops/drain.h"

enum { SHOWN = 20, NOT_KNOWN = 2, AGAIN = -1, USUAL_FACTOR = 3 };
enum { PAUSE_MS = 1000, PROGRESS_MS = 30000, ERRORS_MS = 60000 };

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

/* --- the rule */

enum harm { NONE, OFFLINE, UNDER_MIN_ISR, UNDER_MIN_RACKS };

/* What happens to the partition if only these replicas stay in sync. */
static enum harm
harm_with(const struct cmd_stop *s, const struct cmd_topic *t, const struct cmd_part *p, struct cmd_ids left)
{
	if (left.len == 0)
		return OFFLINE;
	/* As brokers count it: a partition never needs more replicas than it has. */
	if (left.len < rk_min(t->min_isr, cmd_part_factor(p)))
		return UNDER_MIN_ISR;
	return t->min_racks > 1 && cmd_racks_of(s->node, s->nodes, left, -1).count < t->min_racks ? UNDER_MIN_RACKS : NONE;
}

static void
show(uint32_t *shown, const struct cmd_topic *t, const struct cmd_part *p, enum harm harm)
{
	static const char *const text[] = {
	    [OFFLINE] = "the only replica in sync; it would be unavailable",
	    [UNDER_MIN_ISR] = "writes with acks=all would be rejected",
	    [UNDER_MIN_RACKS] = "too few racks for min.insync.racks; writes with acks=all would be rejected"};

	if ((*shown)++ == SHOWN)
		puts("  ...");
	if (*shown <= SHOWN)
		printf("  %.*s-%d: in sync %d of %d, min.insync.replicas %" PRId64 ": %s\n", t->name.len, t->name.at, p->index,
		    p->isr.len, p->replicas.len, t->min_isr,
		    p->replicas.len == 1 ? "its only replica; it would be unavailable" : text[harm]);
}

/* Returns the harm of a stop now. down: the brokers that are known to be down. */
static enum harm
judge_partition(struct cmd_stop *s, const struct cmd_topic *t, const struct cmd_part *p, struct cmd_ids down,
    struct rk_arena *a)
{
	if (cmd_ids_without(a, p->replicas, s->ids).len == p->replicas.len)
		return NONE;
	s->replicas++;
	s->leads += cmd_ids_has(s->ids, p->leader);

	struct cmd_ids target = cmd_ids_without(a, p->replicas, p->removing), others = cmd_ids_without(a, target, s->ids);
	enum harm at_best = others.len < target.len ? harm_with(s, t, p, others) : NONE;
	if (at_best != NONE && s->hopeless++ == 0)
		s->hopeless_topic = t;
	s->few_replicas |= at_best != NONE && target.len < USUAL_FACTOR;

	struct cmd_ids left = cmd_ids_without(a, p->isr, s->ids);
	enum harm now = left.len < p->isr.len ? harm_with(s, t, p, cmd_ids_without(a, left, down)) : NONE;
	s->offline += now == OFFLINE;
	s->under_min_isr += now == UNDER_MIN_ISR;
	s->under_min_racks += now == UNDER_MIN_RACKS;
	s->passing += now != NONE && (at_best == NONE || p->isr.len < p->replicas.len);
	return now;
}

static void
judge_quorum(struct cmd_stop *s)
{
	int32_t voters = s->quorum == NULL ? 0 : s->quorum->current_voters.len, others = 0;

	for (int32_t i = 0; i < voters; i++) {
		const struct kp_describe_quorum_res_topics_partitions_current_voters *v = &s->quorum->current_voters.at[i];
		others += !cmd_ids_has(s->ids, v->replica_id);
		s->voters_left += !cmd_ids_has(s->ids, v->replica_id) && v->last_caught_up_timestamp >= s->caught_up_ms;
	}
	s->loses_quorum = others < voters && s->voters_left <= voters / 2;
	s->hopeless_quorum = others < voters && others <= voters / 2;
	s->passing += s->loses_quorum && s->voters_left < others;
}

/* With shown, it also prints the partitions that mind. */
static struct cmd_stop
judge(const struct cmd_stop *in, uint32_t *shown)
{
	struct cmd_stop s = {.view = in->view, .node = in->node, .nodes = in->nodes, .quorum = in->quorum,
	    .caught_up_ms = in->caught_up_ms, .ids = in->ids};
	int32_t *down = rk_mem_get(((size_t)s.nodes + 1) * sizeof *down), downs = 0;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	for (uint32_t i = 0; i < s.nodes; i++)
		if (s.node[i].fenced)
			down[downs++] = s.node[i].id;
	for (const struct cmd_topic *t = s.view->topic; t != NULL && t < s.view->topic + s.view->topics; t++)
		for (uint32_t k = 0; k < t->parts; k++, rk_arena_reset(&a)) {
			enum harm harm = judge_partition(&s, t, &t->part[k], (struct cmd_ids){down, downs}, &a);
			if (harm != NONE && shown != NULL)
				show(shown, t, &t->part[k], harm);
		}
	judge_quorum(&s);
	rk_arena_free(&a);
	rk_mem_put(down);
	return s;
}

void
cmd_stop_judge(struct cmd_stop *s)
{
	*s = judge(s, NULL);
}

static uint32_t
harmed(const struct cmd_stop *s)
{
	return s->offline + s->under_min_isr + s->under_min_racks;
}

bool
cmd_stop_allowed(const struct cmd_stop *s, bool accept_downtime)
{
	return accept_downtime ? s->passing == 0 : harmed(s) == 0 && !s->loses_quorum;
}

bool
cmd_stop_hopeless(const struct cmd_stop *s)
{
	return s->hopeless > 0 || s->hopeless_quorum;
}

int64_t
cmd_quorum_clock(const cmd_quorum *q)
{
	int64_t now_ms = 0;

	for (int32_t i = 0; i < q->current_voters.len; i++)
		now_ms = rk_max(now_ms, q->current_voters.at[i].last_caught_up_timestamp);
	return now_ms;
}

/* --- the words */

const char *
cmd_stop_obstacle(const struct cmd_stop *s, struct rk_arena *a)
{
	if (harmed(s) == 0)
		return rk_arena_print(a, "only %d of the other voters %s caught up", s->voters_left,
		    s->voters_left == 1 ? "is" : "are").at;
	return rk_arena_print(a, "%u partitions have too few other in-sync replicas", harmed(s)).at;
}

static void
print_harm(const struct cmd_stop *s)
{
	uint32_t shown = 0;

	if (s->loses_quorum)
		printf("It is one of %d voters of the metadata quorum, and only %d of the others %s caught up: the quorum "
		    "would lose its majority, and metadata could not change.\n",
		    s->quorum->current_voters.len, s->voters_left, s->voters_left == 1 ? "is" : "are");
	if (harmed(s) > 0)
		printf("Of its %u replicas (it leads %u), %u would be unavailable and %u would reject writes with acks=all:\n",
		    s->replicas, s->leads, s->offline, harmed(s) - s->offline);
	(void)judge(s, &shown);
}

static void
print_cures(const struct cmd_stop *s, const char *options)
{
	const struct cmd_topic *t = s->hopeless_topic;
	const char *or = "";
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	puts("What to do:");
	if (s->passing > 0)
		printf("  - wait until the replicas and voters are in sync again, or start the nodes that are missing. To list "
		    "the partitions: rookery topics --describe --under-replicated-partitions %s\n", options);
	if (s->hopeless_quorum)
		puts("  - run three voters: see \"Add a controller\" in doc/cluster.md");
	if (s->few_replicas)
		printf("  - %sgive every partition three replicas: rookery cluster balance --min-replicas 3 %s\n",
		    s->nodes < USUAL_FACTOR ? "add brokers, and " : "", options);
	or = s->passing > 0 || s->few_replicas ? "or " : "";
	int32_t factor = t == NULL ? 0 : cmd_part_factor(&t->part[0]);
	if (factor > 1 && t->min_isr >= factor) {
		printf("  - %saccept writes with fewer copies, in each such topic: rookery configs --alter --topic=%s "
		    "--add-config min.insync.replicas=%d %s\n", or, rk_shell_word(&a, t->name), factor - 1, options);
		or = "or ";
	}
	if (harmed(s) + s->hopeless > 0)
		printf("  - %smove its replicas to other brokers first: rookery cluster drain %d --wait %s\n", or, s->ids.at[0],
		    options);
	if (cmd_stop_hopeless(s))
		printf("Waiting does not help, because %s. To stop the node anyway, add --accept-downtime.\n",
		    s->passing == 0 ? "everything is in sync" : "too little would remain even with everything in sync");
	rk_arena_free(&a);
}

void
cmd_stop_explain(const struct cmd_stop *s, const char *options)
{
	print_harm(s);
	print_cures(s, options);
}

static int
verdict(const struct cmd_args *a, const struct cmd_stop *s, const char *kind)
{
	bool can_stop = cmd_stop_allowed(s, cmd_given(a, "accept-downtime"));
	int32_t id = s->ids.at[0];

	cmd_out_int("broker_id", id);
	cmd_out_bool("can_stop", can_stop);
	cmd_out_bool("waiting_helps", s->passing > 0);
	cmd_out_int("replicas", s->replicas);
	cmd_out_int("leaders", s->leads);
	cmd_out_int("partitions_offline", s->offline);
	cmd_out_int("partitions_under_min_isr", s->under_min_isr);
	cmd_out_int("partitions_under_min_racks", s->under_min_racks);
	cmd_out_text("quorum", s->quorum == NULL ? "unknown" : s->loses_quorum ? "loses_majority" : "keeps_majority");
	cmd_out_keep();
	if (cmd_stop_allowed(s, false)) {
		printf("%s %d can be stopped: each of its %u replicas (it leads %u) has enough other in-sync replicas%s.\n", kind,
		    id, s->replicas, s->leads, s->quorum == NULL ? " (the metadata quorum could not be checked)" : "");
		return 0;
	}
	printf(can_stop ? "%s %d can be stopped, with downtime.\n" : "%s %d should not be stopped now.\n", kind, id);
	print_harm(s);
	if (!can_stop)
		print_cures(s, cmd_bootstrap_options(a));
	return !can_stop;
}

/* --- the command */

bool
cmd_view_is_complete(struct cmd_client *c, struct cmd_view *v, const struct cmd_places *places)
{
	bool sees = cmd_view_denied(v) == NULL;
	struct rk_str asked = RK_STR_NULL;

	for (uint32_t i = 0; sees && i < places->count; i++) {
		struct rk_str name = places->at[i].topic;
		struct cmd_view hidden = {0};
		if (name.len < 0 || rk_str_eq(name, asked) || cmd_view_topic(v, name) != NULL)
			continue;
		asked = name; /* it may also have been created or deleted just now */
		sees = cmd_view_topics(&hidden, c, &name, 1, 2000) && cmd_view_denied(&hidden) == NULL;
		cmd_view_free(&hidden);
	}
	return sees;
}

static bool
sees_all_replicas(struct cmd_client *c, struct cmd_view *v, const struct cmd_node *broker)
{
	struct cmd_places places = {0};
	bool sees = (broker->fenced || cmd_view_places(&places, c, broker->id) || c->err != RK_CLUSTER_AUTHORIZATION_FAILED)
	    && cmd_view_is_complete(c, v, &places);

	cmd_places_free(&places);
	return sees;
}

struct can_stop {
	const struct cmd_args *a;
	int32_t id;
	struct cmd_client c;
	struct cmd_view view;
	struct cmd_retry wait; /* its deadline has passed without --wait */
	int64_t seen_ms;       /* when the cluster last responded */
};

/* Reports a failure, unless --wait retries it. */
static int
failed(struct can_stop *k, const char *why)
{
	if (rk_err_retriable(k->c.err) && cmd_now_ms() - k->seen_ms < ERRORS_MS && cmd_retry_pause(&k->wait, why))
		return AGAIN;
	cmd_fail(k->a, "%s", why);
	return NOT_KNOWN;
}

static bool
is_voter(const cmd_quorum *q, int32_t id)
{
	for (int32_t i = 0; q != NULL && i < q->current_voters.len; i++)
		if (q->current_voters.at[i].replica_id == id)
			return true;
	return false;
}

static int
attempt(struct can_stop *k)
{
	struct cmd_client *c = &k->c;
	struct cmd_stop s = {.view = &k->view, .ids = {&k->id, 1}};
	struct kp_describe_quorum_res res;
	struct cmd_node *node;
	const struct cmd_node *broker = NULL;
	struct rk_str *name;
	uint32_t names;
	bool accept = cmd_given(k->a, "accept-downtime");

	if (!cmd_client_from(c, k->a) || !cmd_cluster_nodes(c, &node, &s.nodes) || !cmd_view_names(c, &name, &names)
	    || !cmd_view_topics(&k->view, c, name, names, 2000) || !cmd_view_configs(&k->view, c))
		return failed(k, c->why);
	s.node = node;
	for (uint32_t i = 0; i < s.nodes; i++)
		broker = node[i].id == k->id ? &node[i] : broker;
	if (broker != NULL && !sees_all_replicas(c, &k->view, broker)) {
		cmd_fail(k->a, "cannot tell whether broker %d can be stopped: that needs " CMD_SEES_ALL, k->id);
		return NOT_KNOWN;
	}
	if (cmd_view_quorum(c, &res)) {
		s.quorum = res.topics.at[0].partitions.at;
		s.caught_up_ms = cmd_quorum_clock(s.quorum) - CMD_BEHIND_MS;
	}
	if (!is_voter(s.quorum, k->id) && cmd_cluster_node(k->a, node, s.nodes, k->id) == NULL)
		return NOT_KNOWN;
	cmd_stop_judge(&s);
	/* Without an active controller, the ISRs still list brokers that have stopped. A refusal is no sign of an outage. */
	if (s.quorum == NULL && cmd_stop_allowed(&s, accept) && c->err != RK_CLUSTER_AUTHORIZATION_FAILED
	    && c->err != RK_UNSUPPORTED_VERSION)
		return failed(k, rk_arena_print(&c->arena, "cannot tell whether broker %d can be stopped: the metadata quorum "
		    "did not respond (%s), so the ISRs may be out of date. Run rookery cluster doctor %s", k->id, c->why,
		    cmd_bootstrap_options(k->a)).at);
	k->seen_ms = cmd_now_ms();
	if (!cmd_stop_allowed(&s, accept) && (accept || !cmd_stop_hopeless(&s))
	    && cmd_retry_pause(&k->wait, rk_arena_print(&c->arena, "Waiting: %s.", cmd_stop_obstacle(&s, &c->arena)).at))
		return AGAIN;
	return verdict(k->a, &s, broker != NULL ? "Broker" : "Controller");
}

int
cmd_cluster_can_stop(const struct cmd_args *a, int32_t id)
{
	int64_t progress_ms = 0, limit_ms = cmd_number(a, "timeout", INT32_MAX) * 1000;
	struct can_stop k = {.a = a, .id = id, .seen_ms = cmd_now_ms(),
	    .wait = {.deadline_ms = cmd_given(a, "wait") ? cmd_now_ms() + limit_ms : 0, .pause_ms = PAUSE_MS,
		.progress_ms = &progress_ms, .progress_interval_ms = PROGRESS_MS}};
	int rc;

	do {
		k.view = (struct cmd_view){0};
		rc = attempt(&k);
		cmd_view_free(&k.view);
		cmd_client_close(&k.c);
	} while (rc == AGAIN);
	return rc;
}
