/* format_warn.c - warns when --standalone is used with the configuration of a larger cluster.
 *
 * Every node that is formatted with --standalone elects itself and starts a separate cluster. It is only a warning,
 * because the first controller of a growing cluster is formatted in this way too. */
#include "src/cmd/server/format.h"
#include "src/cmd/server/server.h"
#include "src/config/network/addresses.h"

/* Compares names without resolving them. */
static bool
is_this_node(const struct conf *c, const struct conf_voter *server)
{
	char machine[256] = "";

	(void)!gethostname(machine, sizeof machine - 1);
	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++) {
		bool port = server->port == l->port || server->port == l->advertised_port;
		bool host = strcasecmp(server->host, l->host) == 0 || strcasecmp(server->host, machine) == 0
		    || (l->advertised_host != NULL && strcasecmp(server->host, l->advertised_host) == 0)
		    || (conf_host_is_loopback(server->host) && (l->host[0] == '\0' || strcasecmp(server->host, "localhost") == 0
			|| strcasecmp(l->host, "localhost") == 0));
		if (l->is_controller && port && host)
			return true;
	}
	return false;
}

static bool
suggests_more_nodes(const struct conf *c, char *reason, size_t size)
{
	for (uint32_t i = 0; i < c->bootstrap_count; i++) {
		if (is_this_node(c, &c->bootstrap[i]))
			continue;
		snprintf(reason, size, "controller.quorum.bootstrap.servers includes %s:%d, which does not look like this node",
		    c->bootstrap[i].host, c->bootstrap[i].port);
		return true;
	}
	snprintf(reason, size, "default.replication.factor is %d", c->default_replication_factor);
	return c->default_replication_factor > 1;
}

void
cmd_format_warn_standalone(const struct cmd_format *f)
{
	char reason[400];

	if (!cmd_given(f->args, "standalone") || strcmp(cmd_text(f->args, "cluster-id"), CMD_DEV_CLUSTER_ID) == 0
	    || !suggests_more_nodes(f->conf, reason, sizeof reason))
		return;
	fflush(stdout);
	fprintf(stderr, "Warning: --standalone makes node %d the only controller of a new cluster, but %s.\n"
	    "Use --standalone on one node only: several such nodes form separate clusters, even with the same cluster ID.\n"
	    "Format the other nodes with --no-initial-controllers, or let \"rookery cluster init\" write the configs and "
	    "format commands of all nodes.\n", f->conf->node_id, reason);
}
