/* summary.c - the health of this node alone, for the web console. It needs no counts of the cluster. */
#include "base/formats/json_write.h"
#include "src/node/health/state.h"

/* A failure that leaves the node ready, or NULL. */
static const char *
warning(struct node *n, char *text, size_t size)
{
	const char *listener = node_health_expired_listener(n);

	if (listener == NULL)
		return core_dirs_lost(n->core) > 0 ? "a log directory is offline" : NULL;
	snprintf(text, size, "the certificate of listener %.200s has expired", listener);
	return text;
}

void
node_health_print_summary(struct node *n, bool details, struct rk_out *out)
{
	static const char hidden[] = "viewing the reason requires the permission Describe on the cluster";
	struct rk_json_writer to = { .out = out };
	bool running = !n->stopping && !n->failed && !n->ended;
	struct node_quorum_status q = running ? node_quorum_status(n) : (struct node_quorum_status){ .stale = true };
	const char *why = !running || n->leaving ? "the server is stopping" : node_health_why(n);
	char text[300] = "this node has not caught up with the metadata";

	rk_json_object(&to, NULL);
	rk_json_add_int(&to, "node", n->conf->node_id);
	rk_json_add_int(&to, "stale_for_ms", q.stale ? q.stale_ms : 0);
	if (q.leader < 0)
		node_health_no_leader(&q, text, sizeof text);
	rk_json_add_str(&to, "stale", rk_str_of(!running ? why : q.stale ? text : NULL));
	rk_json_add_str(&to, "not_ready", rk_str_of(why == NULL || details ? why : hidden));
	why = why == NULL ? warning(n, text, sizeof text) : NULL;
	rk_json_add_str(&to, "warning", rk_str_of(why == NULL || details ? why : hidden));
	rk_json_end(&to);
}
