/* ready.c - decides whether a node that has started serves clients.
 *
 * A load balancer removes a node that is not ready, and many failures hit all nodes at once. A node that still serves
 * some partition, or has a listener that works, therefore stays ready. */
#include "src/config/network/listeners.h"
#include "src/core/lease.h"
#include "src/core/problems.h"
#include "src/node/health/state.h"

enum { HUNG_MS = 5000 }; /* the host logs a slow fsync after the same time */

void
node_health_set_host(struct node *n, struct node_health_host host)
{
	n->health->host = host;
}

void
node_health_set_tls(struct node *n, const struct conf_tls_status *status, uint32_t count)
{
	core_problems_set_tls(n->core, status, count);
}

bool
node_health_has_served(const struct node *n)
{
	return n->health->served |= n->ready;
}

int64_t
node_health_denied_ms(const struct node *n)
{
	return n->denied_ms;
}

void
node_health_no_leader(const struct node_quorum_status *q, char *text, size_t size)
{
	if (q->voters == 0)
		snprintf(text, size, "no leader of the metadata quorum is known, and this node has not learned the voters");
	else
		snprintf(text, size, "no leader of the metadata quorum is known: %" PRIu32 " of %" PRIu32 " voters %s "
		    "reachable from this node", q->reachable, q->voters, q->reachable == 1 ? "is" : "are");
}

static bool
disk_hangs(struct node_health *h, const struct node_quorum_status *q)
{
	const struct node_health_host *host = &h->host;
	char path[400];

	if (host->oldest_sync_ms != NULL && host->oldest_sync_ms(host->arg, NULL, 0) >= HUNG_MS) {
		int64_t ms = host->oldest_sync_ms(host->arg, path, sizeof path);
		snprintf(h->why, sizeof h->why, "the disk does not respond: an fsync of %s has not completed after %" PRId64
		    " s", path, ms / 1000);
		return true;
	}
	if (q->flush_ms < HUNG_MS)
		return false;
	snprintf(h->why, sizeof h->why, "the disk does not respond: an fsync of the metadata log in %.400s has not "
	    "completed after %" PRId64 " s", h->node->conf->metadata_dir, q->flush_ms / 1000);
	return true;
}

static bool
expired(const struct node *n, const struct conf_listener *l)
{
	const struct node_health_host *host = &n->health->host;

	return host->certificate_expired != NULL && host->certificate_expired(host->arg, l->name);
}

const char *
node_health_expired_listener(const struct node *n)
{
	for (uint32_t i = 0; i < n->conf->listener_count; i++)
		if (expired(n, &n->conf->listener[i]))
			return n->conf->listener[i].name;
	return NULL;
}

/* The clients of a controller-only node are the other nodes. */
static bool
all_certificates_expired(struct node_health *h)
{
	const struct conf *c = h->node->conf;
	const char *name = NULL;

	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++) {
		if ((l->is_controller && c->is_broker) || conf_listener_is_closed(l))
			continue;
		if (!expired(h->node, l))
			return false;
		name = name == NULL ? l->name : name;
	}
	if (name != NULL)
		snprintf(h->why, sizeof h->why, "the certificate of listener %.200s has expired, and clients reject it; put a "
		    "new certificate in the key store", name);
	return name != NULL;
}

static bool
cut_off(struct node_health *h, const struct node_quorum_status *q)
{
	struct node *n = h->node;
	char cause[200] = "the active controller does not respond to heartbeats";

	if (!n->conf->is_broker) {
		if (q->leader < 0)
			node_health_no_leader(q, h->why, sizeof h->why);
		return q->leader < 0;
	}
	if (!core_lease_expired(n->core) || core_lease_serves(n->core))
		return false;
	if (q->leader < 0)
		node_health_no_leader(q, cause, sizeof cause);
	if (core_leaders_count(n->core) == 0)
		snprintf(h->why, sizeof h->why, "%s; this broker leads no partition and replicates from no other broker", cause);
	else
		snprintf(h->why, sizeof h->why, "%s; every partition that this broker leads (%" PRIu32 ") is suspended, because "
		    "an in-sync follower does not fetch", cause, core_leaders_count(n->core));
	return true;
}

/* Causes come before their effects: a hung disk can also cost the node its quorum, and get it fenced. */
const char *
node_health_why(const struct node *n)
{
	struct node_health *h = n->health;
	const char *why = node_why(n);

	if (n->stopping || n->failed)
		return why;
	struct node_quorum_status q = node_quorum_status(n);
	if (disk_hangs(h, &q) || all_certificates_expired(h))
		return h->why;
	if (!n->ready && q.leader < 0) {
		node_health_no_leader(&q, h->why, sizeof h->why);
		return h->why;
	}
	if (why != NULL)
		return why;
	if (cut_off(h, &q))
		return h->why;
	return h->fenced ? "the active controller has fenced this broker; it is unfenced when it sends heartbeats and has "
	    "caught up with the metadata" : NULL;
}
