/* listeners.c - see listeners.h. */
#include "src/host/listeners.h"
#include "src/config/guard.h"
#include "src/host/net/resolve.h"
#include "src/node/health.h"
#include "src/node/listeners.h"

enum { MEMORY = 4 << 20, DRAIN_MS = 100, RETRY_MS = 60000 };

static struct host_listen
address_of(const struct conf *c, const struct conf_listener *l)
{
	return (struct host_listen){ .host = host_bind_address(c, l), .port = (uint16_t)l->port,
		.index = (uint32_t)(l - c->listener) };
}

/* --- a request */

static bool
could_open(const struct conf *c, const struct conf_listener *l, char why[HOST_LISTENER_WHY])
{
	struct host_secure *trial = rk_new(struct host_secure);
	struct host_listen at = address_of(c, l);
	struct host_sockets sockets = { 0 };
	bool good = (!conf_listener_has_tls(l) || host_secure_add(trial, c, l, false, why, HOST_LISTENER_WHY) != NULL)
	    && host_try_bind(&at, 0, &sockets, why, HOST_LISTENER_WHY);

	host_unbind(&sockets);
	host_secure_drop(trial, l->name);
	rk_mem_put(trial);
	return good;
}

/* The listeners of c that are not running are those that the request adds. */
struct rk_str
host_listeners_fit(struct rk_env *e, const struct conf *c, struct rk_arena *a)
{
	const struct conf *running = host_of(e)->opt.conf;
	char why[HOST_LISTENER_WHY];

	for (uint32_t i = 0; running != NULL && i < c->listener_count; i++)
		if (conf_listener_is_new(running, c, i) && !could_open(c, &c->listener[i], why))
			return rk_arena_print(a, "listener %s: %s", c->listener[i].name, why);
	return host_secure_fit(e, c, a);
}

/* --- the stored configs */

static bool
set_up(struct host_world *w, uint32_t index, char why[HOST_LISTENER_WHY])
{
	const struct conf *c = w->opt.conf;
	const struct conf_listener *l = &c->listener[index];
	struct host_listen at = address_of(c, l);

	if (conf_listener_has_tls(l)
	    && (at.line = host_secure_add(w->opt.secure, c, l, true, why, HOST_LISTENER_WHY)) == NULL)
		return false;
	return node_listener_open(w->node, index, why, HOST_LISTENER_WHY) && host_listen_add(w, &at, why, HOST_LISTENER_WHY);
}

/* Returns in how long to try again. */
static int64_t
add(struct host_world *w, const struct conf_listener *l)
{
	struct conf *c = w->opt.conf;
	int32_t index = conf_listener_index(c, l->name);
	char why[HOST_LISTENER_WHY];

	if (index < 0)
		return RETRY_MS;
	if (w->gate->door[index].conns > 0)
		return DRAIN_MS;
	if ((uint32_t)index < c->listener_count)
		host_secure_drop(w->opt.secure, c->listener[index].name);
	conf_listener_open(c, (uint32_t)index, l);
	if (!set_up(w, (uint32_t)index, why)) {
		conf_listener_close(c, (uint32_t)index);
		conf_conceal(c, why, sizeof why);
		rk_say(RK_ERROR, "Failed to open the listener %s of the dynamic config \"listeners\", and retrying in a minute: %s",
		    l->name, why);
		node_listener_failed(w->node, l->name, why);
		return RETRY_MS;
	}
	host_tokens_follow(w, (uint32_t)index);
	node_listeners_changed(w->node);
	rk_say(RK_INFO, "Added the listener %s://%s:%d (%s).", l->name, l->host, l->port, conf_security_name(l->protocol));
	return INT64_MAX;
}

static void
remove_listener(struct host_world *w, uint32_t index)
{
	host_listen_remove(w, index);
	conf_listener_close(w->opt.conf, index);
	host_tokens_follow(w, index);
	node_listeners_changed(w->node);
	rk_say(RK_INFO, "Removed the listener %s, and closed its connections.", w->opt.conf->listener[index].name);
}

/* Returns in how long to look again. */
static int64_t
follow(struct host_world *w)
{
	struct conf *c = w->opt.conf;
	struct conf_listener_changes changes;
	int64_t again_ms = INT64_MAX;
	char text[HOST_LISTENER_WHY];
	struct rk_arena a;

	rk_arena_init(&a, MEMORY);
	node_listeners_retry(w->node);
	struct rk_str why = conf_listener_changes(c, &a, &changes);
	if (why.len >= 0) {
		rk_str_copy(text, sizeof text, why);
		conf_conceal(c, text, sizeof text);
		rk_say(RK_ERROR, "Ignoring the dynamic config \"listeners\", which must be corrected or deleted: %s", text);
		node_listener_failed(w->node, "", text);
	}
	for (uint32_t i = 0; i < c->listener_count; i++)
		if (changes.removed >> i & 1)
			remove_listener(w, i);
	for (uint32_t i = 0; i < changes.adds; i++) {
		int64_t ms = add(w, &changes.added[i]);
		again_ms = rk_min(again_ms, ms);
	}
	for (uint32_t i = 0; i < c->listener_count; i++) {
		if (!conf_listener_is_closed(&c->listener[i]))
			continue;
		if (w->gate->door[i].conns == 0)
			host_secure_drop(w->opt.secure, c->listener[i].name);
		else
			again_ms = DRAIN_MS;
	}
	rk_arena_free(&a);
	return again_ms;
}

void
host_listeners_look(struct host_world *w)
{
	struct host_secure *s = w->opt.secure;

	if (s == NULL || w->opt.conf == NULL)
		return;
	int64_t again_ms = w->stopping || !w->opt.conf->is_broker ? INT64_MAX : follow(w);
	host_secure_look(w);
	if (again_ms < INT64_MAX)
		s->look_ms = rk_min(s->look_ms, w->now_ms + again_ms);
}
