/* addresses.c - chooses and checks advertised addresses (addresses.h).
 *
 * Kafka replaces a wildcard with the machine's canonical name, which other machines often cannot resolve. An address
 * under which the quorum already knows this node is better, so the machine's name is only the last choice. */
#include "src/config/network/addresses.h"
#include "src/config/inside.h"

static bool
consists_of(const char *host, const char *characters)
{
	return host[strspn(host, characters)] == '\0';
}

static bool
is_numeric(const char *host)
{
	return strchr(host, ':') != NULL || consists_of(host, "0123456789.");
}

bool
conf_host_is_wildcard(const char *host)
{
	return consists_of(host, "0.:");
}

bool
conf_host_is_loopback(const char *host)
{
	return strcasecmp(host, "localhost") == 0 || strcmp(host, "::1") == 0
	    || (strncmp(host, "127.", 4) == 0 && is_numeric(host));
}

static bool
is_routable(const char *host)
{
	return !conf_host_is_wildcard(host) && !conf_host_is_loopback(host);
}

static enum conf_location
locate(const struct conf *c, const char *host)
{
	if (!is_routable(host))
		return CONF_LOOPBACK;
	return c->world != NULL && c->world->network != NULL ? c->world->network->locate(host) : CONF_UNRESOLVED;
}

/* Debian maps a machine's own name to 127.0.1.1, so a name for a loopback address can be valid elsewhere. */
static bool
names_this_machine(const struct conf *c, const char *host)
{
	enum conf_location where = locate(c, host);

	return is_routable(host) && (where == CONF_LOCAL || where == CONF_LOOPBACK);
}

const struct conf_listener *
conf_controller_listener(const struct conf *c, uint32_t index)
{
	for (uint32_t i = 0; index < c->controller_listener_names.count && i < c->listener_count; i++)
		if (strcasecmp(c->listener[i].name, c->controller_listener_names.at[index]) == 0)
			return &c->listener[i];
	return NULL;
}

static const struct conf_voter *
own_entry(const struct conf *c, const struct conf_voter *voter, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (voter[i].id == c->node_id)
			return &voter[i];
	return NULL;
}

static const struct conf_voter *
remote_entry(const struct conf *c, const struct conf_voter *voter, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (voter[i].id != c->node_id && locate(c, voter[i].host) == CONF_REMOTE)
			return &voter[i];
	return NULL;
}

bool
conf_has_remote_controller(const struct conf *c)
{
	return remote_entry(c, c->voter, c->voter_count) != NULL || remote_entry(c, c->bootstrap, c->bootstrap_count) != NULL;
}

/* --- choosing */

/* Compares the last two labels. With a search domain, as in "pod.service", they need not end the canonical name. */
static bool
shares_domain(const char *host, const char *canonical)
{
	const char *last = strrchr(host, '.'), *before = memrchr(host, '.', (size_t)(last - host));
	const char *domain = before != NULL ? before : last, *found = strcasestr(canonical, domain);

	return found != NULL && (found[strlen(domain)] == '\0' || found[strlen(domain)] == '.');
}

/* The voters, followed by the bootstrap servers; NULL after the last. */
static const struct conf_voter *
quorum_entry(const struct conf *c, uint32_t i)
{
	if (i < c->voter_count)
		return &c->voter[i];
	return i - c->voter_count < c->bootstrap_count ? &c->bootstrap[i - c->voter_count] : NULL;
}

/* An unresolved name counts, because a pod's name appears only after its start. */
static bool
may_have_other_machines(const struct conf *c)
{
	const struct conf_voter *v;

	for (uint32_t i = 0; (v = quorum_entry(c, i)) != NULL; i++) {
		enum conf_location where = v->id == c->node_id ? CONF_LOCAL : locate(c, v->host);
		if (where == CONF_REMOTE || where == CONF_UNRESOLVED)
			return true;
	}
	return false;
}

/* The canonical name can be a local invention, such as node1.localdomain. It counts if the quorum uses its domain, or
 * if it has an address that other machines can use and the quorum does not know this one by its short name. */
static const char *
machine_name(const struct conf *c)
{
	const struct conf_network *network = c->world->network;
	const struct conf_voter *v;
	bool short_is_listed = false;

	for (uint32_t i = 0; (v = quorum_entry(c, i)) != NULL; i++) {
		if (!is_numeric(v->host) && strchr(v->host, '.') != NULL && shares_domain(v->host, network->canonical_name()))
			return network->canonical_name();
		short_is_listed = short_is_listed || strcasecmp(v->host, network->host_name()) == 0;
	}
	if (!short_is_listed && may_have_other_machines(c) && strcasestr(network->canonical_name(), ".localdomain") == NULL
	    && locate(c, network->canonical_name()) == CONF_LOCAL)
		return network->canonical_name();
	return network->host_name();
}

static bool
is_machine_name(const struct conf *c, const char *host)
{
	return strcasecmp(host, c->world->network->host_name()) == 0
	    || strcasecmp(host, c->world->network->canonical_name()) == 0;
}

/* A single bootstrap server may be a name or a virtual IP address that stands for all controllers. */
static const char *
own_bootstrap_host(const struct conf *c, int32_t port)
{
	for (const struct conf_voter *b = c->bootstrap; b < c->bootstrap + c->bootstrap_count; b++)
		if (b->port == port && names_this_machine(c, b->host)
		    && (c->bootstrap_count > 1 || (is_numeric(b->host) && locate(c, machine_name(c)) != CONF_LOCAL)))
			return b->host;
	return NULL;
}

/* For a name that does not resolve: the bootstrap servers do not list it, their names show that DNS works, and the
 * machine has a usable name to replace it. */
static bool
is_former_name(const struct conf *c, const char *host)
{
	bool dns_works = false;

	for (const struct conf_voter *b = c->bootstrap; b < c->bootstrap + c->bootstrap_count; b++) {
		if (strcasecmp(b->host, host) == 0)
			return false;
		dns_works = dns_works || (!is_numeric(b->host) && locate(c, b->host) == CONF_REMOTE);
	}
	return dns_works && locate(c, machine_name(c)) == CONF_LOCAL;
}

/* A static quorum's entry is right even behind NAT. A dynamic quorum's are outdated once the node has moved. */
static const char *
choose_for_controller(const struct conf *c, struct conf_listener *l, const char *stored_host)
{
	const struct conf_listener *first = conf_controller_listener(c, 0);
	const struct conf_voter *own = own_entry(c, c->voter, c->voter_count);

	if (own != NULL && is_routable(own->host) && stored_host == NULL) {
		l->advertised_port = l == first ? own->port : l->advertised_port;
		return own->host;
	}
	bool has_stored = stored_host != NULL && is_routable(stored_host);
	enum conf_location stored = has_stored ? locate(c, stored_host) : CONF_REMOTE;
	bool stored_is_here = stored == CONF_LOCAL || stored == CONF_LOOPBACK;
	/* The machine's name may have been stored as a last choice, so configured entries come before it. */
	if (stored_is_here && !is_machine_name(c, stored_host))
		return stored_host;
	if (own != NULL && names_this_machine(c, own->host))
		return own->host;
	const char *host = own_bootstrap_host(c, (first != NULL ? first : l)->port);
	if (host != NULL)
		return host;
	if (stored_is_here)
		return stored_host;
	/* A failed lookup is no evidence of a move, unless the configuration puts the whole quorum on this machine. */
	if (stored == CONF_UNRESOLVED && !is_former_name(c, stored_host)
	    && ((own != NULL && is_routable(own->host)) || may_have_other_machines(c)))
		return stored_host;
	/* A quorum on one machine needs no resolvable name. */
	host = own != NULL ? own->host : c->bootstrap[0].host;
	if (l->host[0] != '\0' && !is_routable(host) && !may_have_other_machines(c) && !names_this_machine(c, machine_name(c)))
		return conf_host_is_loopback(host) ? host : "localhost";
	return machine_name(c);
}

void
conf_choose_advertised(struct conf *c, const char *stored_host)
{
	if (c->world == NULL || c->world->network == NULL)
		return;
	for (struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++) {
		if (l->advertised_host == NULL || !(l->chosen ? l->is_controller : conf_host_is_wildcard(l->advertised_host)))
			continue;
		/* Kafka advertises a broker's [::] unchanged, which works for clients on the same machine. */
		if (!l->is_controller && l->advertised_host[0] != '\0' && !conf_has_remote_controller(c))
			continue;
		if (!l->chosen)
			l->configured_port = l->advertised_port;
		l->chosen = true;
		l->advertised_port = l->configured_port;
		l->advertised_host = conf_keep(c,
		    rk_str_of(l->is_controller ? choose_for_controller(c, l, stored_host) : machine_name(c)));
	}
}

/* --- checking */

static bool
entry_is_own(const struct conf *c, const struct conf_voter *voter, uint32_t count, char *why, size_t size)
{
	const struct conf_listener *l = conf_controller_listener(c, 0);
	const struct conf_voter *own = own_entry(c, voter, count);

	for (const struct conf_voter *v = voter; v < voter + count; v++)
		if (v != own && v->port == own->port && strcasecmp(v->host, own->host) == 0) {
			snprintf(why, size, "controller.quorum.voters has the same address for nodes %d and %d: %s port %d. Give "
			    "each voter the address of its own controller listener.", own->id, v->id, v->host, v->port);
			return false;
		}
	for (const struct conf_listener *o = c->listener; o < c->listener + c->listener_count; o++)
		if (!o->is_controller && o->port == own->port && l->port != own->port
		    && (strcmp(o->host, own->host) == 0 || (conf_host_is_wildcard(o->host) && names_this_machine(c, own->host)))) {
			snprintf(why, size, "controller.quorum.voters has port %d for this node, which belongs to the broker "
			    "listener %s. Use port %d of the controller listener %s.", own->port, o->name, l->port, l->name);
			return false;
		}
	return true;
}

enum conf_reachability
conf_voter_reachable(const struct conf *c, const struct conf_voter *voter, uint32_t count, bool dynamic, char *why,
    size_t size)
{
	const struct conf_listener *l = conf_controller_listener(c, 0);

	if (l == NULL || count < 2 || own_entry(c, voter, count) == NULL)
		return CONF_REACHABLE;
	if (!dynamic && !entry_is_own(c, voter, count, why, size))
		return CONF_UNREACHABLE;
	/* A loopback listener that is advertised under another address has a proxy in front of it. */
	bool binds_loopback = !conf_host_is_wildcard(l->host) && strcmp(l->host, l->advertised_host) == 0
	    && l->port == l->advertised_port && locate(c, l->host) == CONF_LOOPBACK;
	bool advertises_loopback = dynamic && conf_host_is_loopback(l->advertised_host);
	const struct conf_voter *remote = binds_loopback || advertises_loopback ? remote_entry(c, voter, count) : NULL;

	if (remote != NULL && binds_loopback)
		snprintf(why, size, "listeners binds %s to %s, which %s, so voter %d at %s cannot connect to it directly. "
		    "Use %s://:%d in listeners to accept connections on all addresses.", l->name, l->host,
		    conf_host_is_loopback(l->host)
		    ? "is a loopback address" : "resolves to a loopback address on this machine (see /etc/hosts)", remote->id,
		    remote->host, l->name, l->port);
	else if (remote != NULL)
		snprintf(why, size, "advertised.listeners gives %s the loopback address %s, so voter %d at %s cannot connect to "
		    "it. Advertise an address of this machine that the other nodes can reach.", l->name, l->advertised_host,
		    remote->id, remote->host);
	if (remote == NULL)
		return CONF_REACHABLE;
	/* A proxy may listen at the voter's entry. But a dynamic quorum replaces the entry with the advertised address. */
	const struct conf_voter *own = own_entry(c, voter, count);
	bool elsewhere = strcasecmp(own->host, l->host) != 0 || own->port != l->port;
	return !advertises_loopback && is_routable(own->host) && elsewhere ? CONF_NEEDS_PROXY : CONF_UNREACHABLE;
}
