/* listeners.c - see listeners.h. */
#include "src/config/network/listeners.h"
#include "base/join.h"
#include "src/config/inside.h"
#include "src/config/network/addresses.h"

enum { CLOSED_PORT = -1 };

bool
conf_listens(struct rk_str name)
{
	return rk_str_is(name, "listeners") || rk_str_is(name, "listener.security.protocol.map");
}

bool
conf_listener_is_closed(const struct conf_listener *l)
{
	return l->port == CLOSED_PORT;
}

static const struct conf_listener *
find_open(const struct conf *c, const char *name)
{
	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++)
		if (!conf_listener_is_closed(l) && strcmp(l->name, name) == 0)
			return l;
	return NULL;
}

static bool
is_in_file(const struct conf *c, const char *name)
{
	struct rk_str rest = rk_str_of(c->slot[conf_index(conf_row_find(CONF_BROKERS, rk_lit("listeners")))].file), entry,
	    first;

	while (conf_cut(&rest, ',', &entry))
		if (conf_cut(&entry, ':', &first) && rk_str_is_nocase(first, name))
			return true;
	return false;
}

static bool
is_permanent(const struct conf *c, const struct conf_listener *l)
{
	return l->is_controller || l->is_inter_broker || l == conf_page_listener(c)
	    || (l->advertised_host != NULL && is_in_file(c, l->name));
}

static bool
authenticates(const struct conf *c, const struct conf_listener *l)
{
	return conf_logs_in(l) || conf_wants_certificate(c, l);
}

bool
conf_listener_undercuts_file(const struct conf *c, const struct conf_listener *l)
{
	bool any = false;

	if (l->is_controller || is_in_file(c, l->name) || authenticates(c, l))
		return false;
	for (const struct conf_listener *other = c->listener; other < c->listener + c->listener_count; other++) {
		if (other->is_controller || !is_in_file(c, other->name))
			continue;
		if (!authenticates(c, other))
			return false;
		any = true;
	}
	return any;
}

static bool
same_address(const struct conf_listener *a, const struct conf_listener *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* advertised.listeners cannot change while a node runs, but the same key with the listener's prefix can. Without it, a
 * wildcard stands for the host that the broker's first listener advertises. False: that key is invalid. */
static bool
advertise(const struct conf *c, const struct conf *wanted, struct conf_listener *l, struct rk_arena *a)
{
	const char *own = conf_listener_own(wanted, l->name, NULL, "advertised.listeners");
	struct rk_str host = rk_str_of(l->host);

	l->advertised_port = l->port;
	/* A request's placeholder is resolved later. */
	if (own != NULL && !conf_has_placeholder(rk_str_of(own)) && !conf_parse_endpoint(own, &host, &l->advertised_port))
		return false;
	l->advertised_host = rk_arena_str(a, host).at;
	for (uint32_t i = 0; i < c->listener_count && l->advertised_host != NULL
	    && conf_host_is_wildcard(l->advertised_host); i++)
		if (!c->listener[i].is_controller && c->listener[i].advertised_host != NULL)
			l->advertised_host = c->listener[i].advertised_host;
	return true;
}

/* A key of the listener whose placeholder has no value, or NULL. The listener would use the node's key instead, such as
 * a trust store with other authorities. */
static const char *
unresolved_key(const struct conf *c, const struct conf_listener *l, struct rk_arena *a)
{
	struct rk_str prefix = rk_arena_print(a, "listener.name.%s.", l->name);

	for (const struct conf_extra *e = c->extra; e != NULL && prefix.len > 0; e = e->next)
		if ((e->unresolved[CONF_ALL_BROKERS] || e->unresolved[CONF_THIS_BROKER])
		    && strncasecmp(e->name, prefix.at, (size_t)prefix.len) == 0)
			return e->name;
	return NULL;
}

static struct rk_str
compare(const struct conf *c, const struct conf *wanted, struct rk_arena *a, struct conf_listener_changes *out)
{
	for (uint32_t i = 0; i < c->listener_count; i++) {
		const struct conf_listener *l = &c->listener[i], *w = find_open(wanted, l->name);
		if (!conf_listener_is_closed(l) && !is_permanent(c, l)
		    && (w == NULL || !same_address(l, w) || l->protocol != w->protocol))
			out->removed |= UINT32_C(1) << i;
	}
	uint32_t staying = 0;
	for (uint32_t i = 0; i < c->listener_count; i++)
		staying += !conf_listener_is_closed(&c->listener[i]) && (out->removed >> i & 1) == 0;
	for (const struct conf_listener *w = wanted->listener; w < wanted->listener + wanted->listener_count; w++) {
		const struct conf_listener *l = find_open(c, w->name);
		if (l != NULL && (out->removed >> (l - c->listener) & 1) == 0)
			continue;
		if (w->is_controller || w->port < 1 || w->port > UINT16_MAX)
			return rk_arena_print(a, "the listener %s cannot be added while the node is running, because it %s", w->name,
			    w->is_controller ? "is a controller listener" : "needs a port from 1 to 65535");
		if (staying + out->adds == CONF_LISTENERS)
			return rk_arena_print(a, "a node can have at most %d listeners", CONF_LISTENERS);
		const char *key = unresolved_key(wanted, w, a);
		if (key != NULL)
			return rk_arena_print(a, "a placeholder in the dynamic config %.250s has no value on this node; provide it, and "
			    "set that config again", key);
		struct conf_listener *added = &out->added[out->adds++];
		*added = (struct conf_listener){ .name = rk_arena_str(a, rk_str_of(w->name)).at,
			.host = rk_arena_str(a, rk_str_of(w->host)).at, .port = w->port, .protocol = w->protocol };
		if (!a->over && !is_in_file(c, w->name) && !advertise(c, wanted, added, a))
			return rk_arena_print(a, "the advertised.listeners of the listener %s must be one NAME://host:port", w->name);
	}
	for (const struct conf_listener *w = wanted->listener; w < wanted->listener + wanted->listener_count; w++)
		if (out->adds > 0 && is_in_file(c, w->name) && (int)w->protocol != conf_file_protocol(c, w->name))
			return rk_arena_print(a, "the dynamic listener.security.protocol.map must give the listener %s the protocol "
			    "that it has in server.properties", w->name);
	struct rk_str demand = out->adds > 0 ? conf_new_demand(c, wanted, true, a) : RK_STR_NULL;
	return a->over ? rk_lit("out of memory") : demand;
}

struct rk_str
conf_listener_changes(const struct conf *c, struct rk_arena *a, struct conf_listener_changes *out)
{
	struct conf_notes notes = { .arena = a };
	struct conf *wanted = conf_clone(c);

	*out = (struct conf_listener_changes){ 0 };
	conf_derive(wanted, &notes);
	struct rk_str why = notes.errors == 0 ? compare(c, wanted, a, out)
	    : notes.count > 0 ? notes.at[notes.count - 1].text : rk_lit("out of memory");
	if (why.len >= 0)
		*out = (struct conf_listener_changes){ 0 };
	conf_free(wanted);
	return why;
}

static struct rk_str
names_of(const struct conf *c, bool advertised, struct rk_arena *a)
{
	struct rk_join names = rk_join_make(a, ", ");

	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++)
		if (!advertised || (l->advertised_host != NULL && !l->is_controller))
			rk_join_add(&names, rk_arena_print(a, "ListenerName(%s)", l->name));
	return rk_join_text(&names);
}

struct rk_str
conf_listeners_refusal(const struct conf *c, const struct conf *wanted, struct rk_arena *a)
{
	struct conf_listener now;

	if (conf_reaches(c, true, &now) && conf_protocol(wanted, now.name) != (int)now.protocol)
		return rk_arena_print(a, "listener.security.protocol.map must keep %s:%s, with which this node connects to the "
		    "controllers", now.name, conf_security_name(now.protocol));
	for (const struct conf_listener *l = c->listener; l < c->listener + c->listener_count; l++) {
		const struct conf_listener *w = find_open(wanted, l->name);
		if (conf_listener_is_closed(l))
			continue;
		if (w != NULL && !same_address(l, w))
			return rk_arena_print(a, "Configs cannot be updated dynamically for existing listener ListenerName(%s), restart "
			    "broker or create a new listener for update", l->name);
		if (w != NULL && l->protocol != w->protocol)
			return rk_arena_print(a, "Security protocol cannot be updated for existing listener ListenerName(%s)", l->name);
		if (w != NULL || !is_permanent(c, l))
			continue;
		if (l->is_controller || l->advertised_host == NULL || !is_in_file(c, l->name))
			return rk_arena_print(a, "the listener %s cannot be removed while the node is running", l->name);
		struct rk_str advertised = names_of(c, true, a), all = names_of(wanted, false, a);
		return rk_arena_print(a, "Advertised listeners 'Set(%.*s)' must be a subset of listeners 'Set(%.*s)'",
		    (int)rk_max(advertised.len, 0), advertised.at, (int)rk_max(all.len, 0), all.at);
	}
	return compare(c, wanted, a, &(struct conf_listener_changes){ 0 });
}

int32_t
conf_listener_index(const struct conf *c, const char *name)
{
	int32_t other = -1;

	for (uint32_t i = 0; i < c->listener_count; i++) {
		if (conf_listener_is_closed(&c->listener[i]) && strcmp(c->listener[i].name, name) == 0)
			return (int32_t)i;
		other = conf_listener_is_closed(&c->listener[i]) ? (int32_t)i : other;
	}
	return c->listener_count < CONF_LISTENERS ? (int32_t)c->listener_count : other;
}

void
conf_listener_open(struct conf *c, uint32_t index, const struct conf_listener *l)
{
	struct conf_listener *to = &c->listener[index];

	rk_assert(index <= c->listener_count && index < CONF_LISTENERS);
	*to = *l;
	to->name = conf_keep(c, rk_str_of(l->name));
	to->host = conf_keep(c, rk_str_of(l->host));
	to->advertised_host = l->advertised_host == NULL ? NULL : conf_keep(c, rk_str_of(l->advertised_host));
	c->listener_count += index == c->listener_count;
	c->changes++;
}

void
conf_listener_close(struct conf *c, uint32_t index)
{
	c->listener[index].port = CLOSED_PORT;
	c->listener[index].advertised_host = NULL;
	c->changes++;
}

bool
conf_listener_is_new(const struct conf *running, const struct conf *changed, uint32_t index)
{
	return !conf_listener_is_closed(&changed->listener[index])
	    && (index >= running->listener_count || conf_listener_is_closed(&running->listener[index]));
}
