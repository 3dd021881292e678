/* report.c - the JSON object of /health/cluster. doc/reference/monitoring.md describes its fields. */
#include "base/formats/json_write.h"
#include "src/core/outcomes.h"
#include "src/node/health/state.h"

enum status { OK, DEGRADED, UNAVAILABLE };

struct report {
	struct rk_json_writer to;
	enum status status;
};

static void rk_format(3, 4)
problem(struct report *r, enum status status, const char *format, ...)
{
	char text[NODE_HEALTH_TEXT + 100];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	rk_json_add_text(&r->to, NULL, text);
	r->status = status > r->status ? status : r->status;
}

static void
counted(struct report *r, enum status status, uint64_t count, const char *noun, const char *state)
{
	if (count > 0)
		problem(r, status, "%" PRIu64 " %s%s %s", count, noun, count == 1 ? " is" : "s are", state);
}

/* One sentence for each kind, without the names of topics and groups. A missing topic does not count, because
 * a consumer may subscribe to one on purpose. */
static void
print_client_problems(struct report *r, struct core *core)
{
	uint32_t count[CORE_PROBLEM_KINDS];

	core_findings_count(core, count);
	for (int kind = 0; kind < CORE_PROBLEM_KINDS; kind++)
		if (count[kind] > 0 && kind != CORE_TOPIC_MISSING)
			problem(r, DEGRADED, "this node has a problem of the kind %s; run rookery cluster doctor",
			    core_problem_name((enum core_problem_kind)kind));
}

static void
print_problems(struct report *r, struct node *n, const struct node_quorum_status *q, const char *why)
{
	const struct node_health_counts *c = &n->health->counts;
	const char *listener = node_health_expired_listener(n);
	uint32_t unreachable = 0;
	char text[200];

	rk_json_array(&r->to, "problems");
	if (q->leader < 0) {
		node_health_no_leader(q, text, sizeof text);
		problem(r, UNAVAILABLE, "%s", text);
	} else if (q->stale) {
		problem(r, UNAVAILABLE, "this node has not caught up with the metadata");
	}
	if (why != NULL)
		problem(r, DEGRADED, "this node is not ready: %s", why);
	else if (listener != NULL)
		problem(r, DEGRADED, "the certificate of listener %.200s on this node has expired", listener);
	if (core_dirs_lost(n->core) > 0)
		problem(r, DEGRADED, "a log directory of this node is offline");
	print_client_problems(r, n->core);
	for (uint32_t i = 0; i < q->voters && q->leader >= 0; i++)
		unreachable += q->voter[i].reach == NODE_UNREACHABLE;
	counted(r, DEGRADED, unreachable, "voter", "not fetching from the quorum leader");
	counted(r, c->fenced == c->brokers ? UNAVAILABLE : DEGRADED, c->fenced, "broker", "fenced");
	if (c->brokers == 0 && !q->stale)
		problem(r, UNAVAILABLE, "no broker is registered");
	counted(r, UNAVAILABLE, c->offline, "partition", "offline");
	counted(r, UNAVAILABLE, c->under_min_isr, "partition", "below min.insync.replicas");
	counted(r, UNAVAILABLE, c->under_min_racks, "partition", "below min.insync.racks");
	counted(r, DEGRADED, c->under_replicated, "partition", "under-replicated");
	rk_json_end(&r->to);
}

static void
print_number(struct rk_json_writer *w, const char *name, bool known, int64_t value)
{
	if (known)
		rk_json_add_int(w, name, value);
	else
		rk_json_add(w, name, "null");
}

static void
print_quorum(struct rk_json_writer *w, struct node *n, const struct node_quorum_status *q)
{
	static const char *const reach[] = {
		[NODE_REACH_UNKNOWN] = "null", [NODE_REACHABLE] = "true", [NODE_UNREACHABLE] = "false",
	};

	rk_json_object(w, "metadata");
	rk_json_add_bool(w, "stale", q->stale);
	print_number(w, "stale_since_ms", q->stale, rk_wall(n->env) - q->stale_ms);
	print_number(w, "stale_for_ms", q->stale, q->stale_ms);
	rk_json_add_int(w, "offset", node_quorum_applied(n) - 1);
	rk_json_end(w);
	rk_json_object(w, "quorum");
	print_number(w, "leader", q->leader >= 0, q->leader);
	rk_json_add_int(w, "epoch", node_quorum_epoch(n));
	rk_json_array(w, "voters");
	for (uint32_t i = 0; i < q->voters; i++) {
		rk_json_object(w, NULL);
		rk_json_add_int(w, "id", q->voter[i].id);
		rk_json_add(w, "reachable", reach[q->voter[i].reach]);
		rk_json_end(w);
	}
	rk_json_end(w);
	rk_json_end(w);
}

static void
print_counts(struct rk_json_writer *w, const struct node_health_counts *c)
{
	rk_json_object(w, "brokers");
	rk_json_add_int(w, "registered", c->brokers);
	rk_json_add_int(w, "active", c->brokers - c->fenced);
	rk_json_add_int(w, "fenced", c->fenced);
	rk_json_array(w, "fenced_ids");
	for (uint32_t i = 0; i < c->fenced && i < NODE_HEALTH_IDS_MAX; i++)
		rk_json_add_int(w, NULL, c->fenced_id[i]);
	rk_json_end(w);
	rk_json_end(w);
	rk_json_object(w, "partitions");
	rk_json_add_int(w, "total", (int64_t)c->partitions);
	rk_json_add_int(w, "offline", (int64_t)c->offline);
	rk_json_add_int(w, "under_replicated", (int64_t)c->under_replicated);
	rk_json_add_int(w, "under_min_isr", (int64_t)c->under_min_isr);
	rk_json_add_int(w, "under_min_racks", (int64_t)c->under_min_racks);
	rk_json_end(w);
}

bool
node_health_print(struct node *n, struct rk_out *out)
{
	static const char *const names[] = { [OK] = "ok", [DEGRADED] = "degraded", [UNAVAILABLE] = "unavailable" };
	struct report r = { .to = { .out = out } };
	struct node_quorum_status q = node_quorum_status(n);
	const char *why = n->leaving ? "the server is stopping" : node_health_why(n);

	rk_json_object(&r.to, NULL);
	print_problems(&r, n, &q, why);
	rk_json_add_text(&r.to, "status", names[r.status]);
	rk_json_add_text(&r.to, "cluster_id", n->cluster_id);
	rk_json_object(&r.to, "node");
	rk_json_add_int(&r.to, "id", n->conf->node_id);
	rk_json_add_bool(&r.to, "ready", why == NULL);
	rk_json_add_text(&r.to, "reason", why);
	rk_json_end(&r.to);
	print_quorum(&r.to, n, &q);
	print_counts(&r.to, &n->health->counts);
	rk_json_end(&r.to);
	return r.status != UNAVAILABLE;
}
