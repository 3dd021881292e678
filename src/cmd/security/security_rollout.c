/* security_rollout.c - gets the directory's files to the nodes, and waits for their word that they use them.
 *
 * Only a node's own report counts, not a copy command that succeeded. The cluster says which nodes must report: its
 * registered brokers, fenced ones too, and the nodes that replicate its metadata. Any other node of the directory was
 * retired or never started. */
#include <sys/wait.h>
#include "base/formats/escape.h"
#include "protocol/gen/describe_cluster.h"
#include "protocol/gen/describe_problems.h"
#include "protocol/gen/describe_quorum.h"
#include "protocol/gen/keys.h"
#include "src/cmd/client/view.h"
#include "src/cmd/perf.h"
#include "src/cmd/security/renewal.h"
#include "src/host/tls/tls.h"

enum { POLL_US = 500000, LISTED_MAX = 10 };
enum node_state { UNKNOWN, PENDING, CONFIRMED, NO_MEMBER };

struct rollout {
	struct cmd_init *j;
	struct cmd_goal goal;
	struct cmd_props props;         /* the administrator's */
	const char *servers;
	struct conf_tls_status *wanted; /* for each host, and one more for the nodes that are not in the directory */
	enum node_state *state;         /* for each host */
	bool is_other_cluster;
	uint32_t missing;               /* reasons to wait that the latest survey has found */
	char report[LISTED_MAX * 1000]; /* a line for each of the first ones */
};

bool
cmd_security_status_of(const char *node_pem, const char *ca_pem, struct conf_tls_status *to, char *why, size_t size)
{
	struct host_tls *t = host_tls_new(&(struct host_tls_rules){ .name = "", .dials = true, .keystore = node_pem,
		.truststore = ca_pem }, why, size);

	if (t != NULL)
		host_tls_describe(t, to);
	host_tls_free(t);
	return t != NULL;
}

/* --- the nodes' reports */

static bool rk_format(2, 3)
lacks(struct rollout *r, const char *fmt, ...)
{
	size_t len = strlen(r->report);
	char line[990];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof line, fmt, ap);
	va_end(ap);
	rk_mask_unprintable(line);
	if (r->missing++ < LISTED_MAX)
		snprintf(r->report + len, sizeof r->report - len, "  %s\n", line);
	return false;
}

static bool
meets_goal(struct rollout *r, const struct kp_describe_problems_res *res, const struct conf_tls_status *wanted)
{
	const char *old = NULL;
	struct rk_str listener = rk_lit("");
	bool any = false;

	for (int32_t i = 0; i < res->tls.len && old == NULL; i++) {
		const struct kp_describe_problems_res_tls *t = &res->tls.at[i];
		any |= t->between_nodes;
		listener = t->listener;
		if (t->between_nodes && r->goal.trust && !rk_str_is(t->trust, wanted->trust))
			old = "has another trust store than ca.pem";
		else if (t->between_nodes && wanted->certificate[0] != '\0' && !rk_str_is(t->certificate, wanted->certificate))
			old = "has another certificate than node.pem";
		else if (r->goal.old_issuer != NULL && rk_str_is(t->issuer, r->goal.old_issuer))
			old = "has a certificate from the old CA";
	}
	if (old == NULL)
		return any || lacks(r, "node %d reports no TLS between nodes; if it runs Kafka or an earlier release, upgrade it",
		    res->node_id);
	for (int32_t i = 0; i < res->problems.len; i++)
		if (rk_str_is(res->problems.at[i].kind, "certificate_refused"))
			return lacks(r, "node %d: %.*s", res->node_id, res->problems.at[i].text.len, res->problems.at[i].text.at);
	return lacks(r, "node %d: listener %.*s %s", res->node_id, listener.len, listener.at, old);
}

static bool
confirms(struct rollout *r, const struct kp_describe_cluster_res_brokers *b, const struct conf_tls_status *wanted)
{
	struct kp_describe_problems_req req = { .group_id = RK_STR_NULL };
	struct kp_describe_problems_res res;
	struct cmd_client c;
	char address[300];
	bool good;

	snprintf(address, sizeof address, "[%.*s]:%d", (int)rk_min(b->host.len, 255), b->host.at, b->port);
	if (!cmd_client_open_as(&c, address, &r->props, false)
	    || !cmd_client_call(&c, CMD_ANY, KP_DESCRIBE_PROBLEMS, &req, &res)
	    || !cmd_client_good(&c, res.error_code, res.error_message))
		good = lacks(r, "node %d%s: %s", b->broker_id, b->is_fenced ? " (start it, or unregister it if it is gone)" : "",
		    c.why);
	else if (res.node_id != b->broker_id)
		good = lacks(r, "node %d: its address %s leads to node %d", b->broker_id, address, res.node_id);
	else
		good = meets_goal(r, &res, wanted);
	cmd_client_close(&c);
	return good;
}

static uint32_t
host_of_id(const struct cmd_init *j, int32_t id)
{
	uint32_t i = 0;

	while (i < j->hosts && j->host[i].id != id)
		i++;
	return i;
}

/* The administrator reaches only brokers, as every node from init is. */
static void
survey_voters(struct rollout *r, struct cmd_client *c, const struct kp_describe_cluster_res *cluster)
{
	struct kp_describe_quorum_res res;

	if (!cmd_view_quorum(c, &res)) {
		lacks(r, "the voters are unknown: %s", c->why);
		return;
	}
	const struct kp_describe_quorum_res_topics_partitions *p = &res.topics.at[0].partitions.at[0];
	int32_t voters = (int32_t)rk_max(p->current_voters.len, 0);
	for (int32_t i = 0; i < voters + rk_max(p->observers.len, 0); i++) {
		int32_t id = i < voters ? p->current_voters.at[i].replica_id : p->observers.at[i - voters].replica_id, k = 0;
		while (k < cluster->brokers.len && cluster->brokers.at[k].broker_id != id)
			k++;
		if (k < cluster->brokers.len)
			continue;
		lacks(r, "node %d %s, but is no broker with this listener: %s", id, i < voters ? "is a voter"
		    : "has fetched metadata lately", i < voters ? "start it as one, or remove it from the quorum"
		    : "start it as one, or stop it and wait five minutes");
	}
}

static void
survey_members(struct rollout *r, struct cmd_client *c, const struct kp_describe_cluster_res *cluster)
{
	const struct cmd_init *j = r->j;

	for (uint32_t i = 0; i < j->hosts; i++)
		r->state[i] = r->state[i] == CONFIRMED ? CONFIRMED : NO_MEMBER;
	for (int32_t k = 0; k < cluster->brokers.len; k++) {
		const struct kp_describe_cluster_res_brokers *b = &cluster->brokers.at[k];
		uint32_t i = host_of_id(j, b->broker_id);
		if (i == j->hosts && r->goal.trust)
			(void)confirms(r, b, &r->wanted[i]);
		if (i == j->hosts || r->state[i] == CONFIRMED)
			continue;
		r->state[i] = confirms(r, b, &r->wanted[i]) ? CONFIRMED : PENDING;
		if (r->state[i] == CONFIRMED)
			printf("  node %d (%s) uses the files\n", b->broker_id, j->host[i].name);
	}
	if (r->goal.trust)
		survey_voters(r, c, cluster);
}

/* True: nothing is missing. */
static bool
survey(struct rollout *r)
{
	struct kp_describe_cluster_res cluster;
	struct cmd_client c;
	const char *id = cmd_init_state(r->j, "cluster.id");

	r->missing = 0;
	r->report[0] = '\0';
	if (!cmd_client_open_as(&c, r->servers, &r->props, false) || !cmd_client_describe(&c, true, &cluster))
		lacks(r, "%s", c.why);
	else if ((r->is_other_cluster = !rk_str_is(cluster.cluster_id, id)))
		lacks(r, "the brokers belong to the cluster %.*s, not to %s", cluster.cluster_id.len, cluster.cluster_id.at, id);
	else if (cluster.brokers.len <= 0)
		lacks(r, "the cluster lists no brokers");
	else
		survey_members(r, &c, &cluster);
	cmd_client_close(&c);
	fflush(stdout);
	return r->missing == 0;
}

/* --- the files */

static bool
install(struct cmd_init *j, const struct cmd_init_host *h)
{
	printf("  installing the files of node %d (%s)\n", h->id, h->name);
	fflush(stdout);
	rk_assert(setenv("NODE_ID", rk_arena_print(&j->arena, "%d", h->id).at, 1) == 0 && setenv("NODE_HOST", h->name, 1) == 0
	    && setenv("NODE_DIR", cmd_init_node_folder(j, h), 1) == 0);
	int status = system(cmd_text(j->a, "install"));
	if (status != -1 && WIFSIGNALED(status) && (WTERMSIG(status) == SIGINT || WTERMSIG(status) == SIGQUIT))
		raise(WTERMSIG(status)); /* system has ignored it for this process */
	return status == 0;
}

/* Keys go only to members of the cluster: the directory may be outdated, and a retired host is no longer trusted. If
 * all certificates have expired, the cluster cannot list its members, so the operator may name them. */
static bool
install_all(struct rollout *r)
{
	struct cmd_init *j = r->j;
	bool good = true;

	(void)survey(r);
	if (j->hosts > 0 && r->state[0] == UNKNOWN && (r->is_other_cluster || !cmd_given(j->a, "hosts"))) {
		fputs(r->report, stderr);
		return cmd_init_fail(j, "nothing was installed, because the cluster has not listed its nodes. If its certificates "
		    "have expired, name the nodes with renew --hosts");
	}
	for (uint32_t i = 0; i < j->hosts; i++)
		if ((r->state[i] == UNKNOWN || r->state[i] == PENDING) && !install(j, &j->host[i]))
			good = cmd_init_fail(j, "the --install command failed for node %d (%s). Run this command again to continue",
			    j->host[i].id, j->host[i].name);
	return good;
}

static void
print_what_to_copy(struct rollout *r)
{
	struct cmd_init *j = r->j;

	printf("Copy these files to the nodes, except retired ones. Then run systemctl reload rookery, or wait a minute:\n");
	for (uint32_t i = 0; i < j->hosts; i++)
		printf("  %s/%s\tto node %d (%s)\n", cmd_init_node_folder(j, &j->host[i]),
		    r->goal.trust && r->goal.old_issuer == NULL ? "ca.pem" : "node.pem", j->host[i].id, j->host[i].name);
}

static bool
await(struct rollout *r)
{
	struct cmd_init *j = r->j;
	int64_t seconds = cmd_number(j->a, "timeout", 120), until_ms = cmd_now_ms() + seconds * 1000;

	for (bool first = true; !survey(r); first = false) {
		if (cmd_now_ms() >= until_ms) {
			fprintf(stderr, "%s%s", r->report, r->missing > LISTED_MAX ? "  and more\n" : "");
			return cmd_init_fail(j, "not all nodes have confirmed the files within %" PRId64 " s. Correct that, and run "
			    "this command again to continue", seconds);
		}
		if (first)
			printf("  waiting up to %" PRId64 " s for the nodes to load the files\n", seconds);
		cmd_perf_sleep_us(POLL_US);
	}
	for (uint32_t i = 0; i < j->hosts; i++)
		if (r->state[i] == NO_MEMBER)
			printf("  node %d (%s) is not in the cluster. Before you start it, give it the files in %s\n", j->host[i].id,
			    j->host[i].name, cmd_init_node_folder(j, &j->host[i]));
	return true;
}

static bool
prepare(struct rollout *r)
{
	struct cmd_init *j = r->j;
	const char *config = cmd_text(j->a, "command-config"), *ca = cmd_init_path(j, "ca.pem");

	config = config != NULL ? config : cmd_init_path(j, "admin/client.properties");
	if (!cmd_props_load(&r->props, config, j->why, sizeof j->why)
	    || !cmd_props_provide(&r->props, config, j->why, sizeof j->why))
		return false;
	if (r->goal.new_ca != NULL && cmd_trust_includes(&r->props, r->goal.old_ca)
	    && !cmd_trust_includes(&r->props, r->goal.new_ca))
		return cmd_init_fail(j, "step 2 would lock out %s: add %s to its trust store, and run this command again", config,
		    ca);
	if (cmd_props_get(&r->props, "request.timeout.ms") == NULL)
		cmd_props_set(&r->props, "request.timeout.ms", "10000");
	r->servers = cmd_props_get(&r->props, "bootstrap.servers");
	r->servers = r->servers != NULL ? r->servers : "";
	r->wanted = rk_arena_get(&j->arena, j->hosts + 1, sizeof *r->wanted);
	r->state = rk_arena_get(&j->arena, j->hosts + 1, sizeof *r->state);
	for (uint32_t i = 0; i <= j->hosts; i++) {
		const char *own = i == j->hosts || !r->goal.certificate ? NULL
		    : rk_arena_print(&j->arena, "%s/node.pem", cmd_init_node_folder(j, &j->host[i])).at;
		const char *trusted = i == j->hosts ? ca
		    : rk_arena_print(&j->arena, "%s/ca.pem", cmd_init_node_folder(j, &j->host[i])).at;
		if (!cmd_security_status_of(own, trusted, &r->wanted[i], j->why, sizeof j->why))
			return false;
		if (i < j->hosts && i < LISTED_MAX) /* the first nodes of the cluster may be gone */
			r->servers = rk_arena_print(&j->arena, "%s,%s:%d", r->servers, j->host[j->hosts - 1 - i].shown,
			    j->host[j->hosts - 1 - i].port).at;
	}
	return true;
}

enum cmd_rollout
cmd_security_roll_out(struct cmd_init *j, struct cmd_goal goal, bool changed)
{
	struct rollout r = { .j = j, .goal = goal };
	bool installs = cmd_given(j->a, "install");

	if (changed && !installs) {
		print_what_to_copy(&r);
		return CMD_TO_COPY;
	}
	bool good = prepare(&r) && (!installs || install_all(&r)) && await(&r);
	cmd_props_free(&r.props);
	return good ? CMD_IN_EFFECT : CMD_FAILED;
}
