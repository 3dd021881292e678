/* limits.c - how many connections an address may have: max.connections.per.ip and its overrides.
 *
 * An override names an address or a host ("10.0.0.1:7,[::1]:2,batch.example.com:100"). Addresses count at once;
 * hosts are looked up on a worker, at the start and when the setting has changed, and then each of their addresses has
 * the limit. A host that cannot be found is looked for again after a while. */
#include <arpa/inet.h>
#include <netdb.h>
#include <sys/socket.h>
#include "src/config/guard.h"
#include "src/host/world.h"

enum { AGAIN_MS = 60000 };

struct host_limit {
	int64_t most;
	char ip[64];
};

/* What a text of overrides means. */
struct host_limits {
	struct host_task task;
	struct host_world *world;
	struct host_limit *at;
	uint32_t count, cap;
	bool names;     /* the text has host names */
	char lost[256]; /* one that could not be found */
	char text[];
};

static void
add(struct host_limits *l, const struct addrinfo *list, int64_t most)
{
	for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
		struct host_limit *one = rk_mem_room((void **)&l->at, l->count, &l->cap, sizeof *l->at);
		one->most = most;
		if (getnameinfo(a->ai_addr, a->ai_addrlen, one->ip, sizeof one->ip, NULL, 0, NI_NUMERICHOST) == 0)
			l->count++;
	}
}

/* One "host:count"; what is no address is looked up when that is allowed. */
static void
read_one(struct host_limits *l, struct rk_str one, bool look_up)
{
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST }, *list = NULL;
	const char *colon = memrchr(one.at, ':', (size_t)one.len);
	char host[256];
	int64_t most;

	if (colon == NULL || !rk_str_int((struct rk_str){ colon + 1, (int32_t)(one.at + one.len - colon - 1) }, &most))
		return; /* the configuration's own rules have said so */
	struct rk_str name = { one.at, (int32_t)(colon - one.at) };
	if (name.len >= 2 && name.at[0] == '[' && name.at[name.len - 1] == ']')
		name = (struct rk_str){ name.at + 1, name.len - 2 };
	rk_str_copy(host, sizeof host, name);
	int error = getaddrinfo(host, NULL, &hints, &list);
	if (error != 0) {
		l->names = true;
		hints.ai_flags = 0;
		error = look_up ? getaddrinfo(host, NULL, &hints, &list) : 0;
	}
	if (error != 0)
		rk_str_copy(l->lost, sizeof l->lost, rk_str_of(host));
	if (list == NULL)
		return;
	add(l, list, most);
	freeaddrinfo(list);
}

static void
read_all(struct host_limits *l, bool look_up)
{
	l->count = 0;
	for (const char *p = l->text; *p != '\0';) {
		p += strspn(p, ", ");
		size_t len = strcspn(p, ",");
		while (len > 0 && p[len - 1] == ' ')
			len--;
		if (len > 0)
			read_one(l, (struct rk_str){ p, (int32_t)len }, look_up);
		p += strcspn(p, ",");
	}
}

static void
drop(struct host_limits *l)
{
	if (l != NULL)
		rk_mem_put(l->at);
	rk_mem_put(l);
}

static void
run_lookup(void *arg)
{
	read_all(arg, true);
}

static void
lookup_done(void *arg, enum rk_err err)
{
	struct host_limits *l = arg;
	struct host_world *w = l->world;

	(void)err;
	w->limits_busy = false;
	if (w->ending || strcmp(w->limits->text, l->text) != 0) {
		drop(l); /* the setting has changed meanwhile */
		return;
	}
	drop(w->limits);
	w->limits = l;
	w->limits_ms = l->lost[0] == '\0' ? INT64_MAX : w->now_ms + AGAIN_MS;
	if (l->lost[0] == '\0')
		return;
	char why[600];
	snprintf(why, sizeof why, "cannot resolve the host %s", l->lost);
	conf_conceal(w->opt.conf, why, sizeof why);
	rk_say(RK_WARN, "max.connections.per.ip.overrides: %s, so its limit has no effect yet. Retrying in %d s.",
	    why, AGAIN_MS / 1000);
}

static struct host_limits *
make(struct host_world *w, const char *text)
{
	struct host_limits *l = rk_mem_get(sizeof *l + strlen(text) + 1);

	l->world = w;
	strcpy(l->text, text);
	return l;
}

void
host_limits_look(struct host_world *w)
{
	const char *text = w->opt.conf == NULL || w->opt.conf->max_connections_per_ip_overrides == NULL ? ""
	    : w->opt.conf->max_connections_per_ip_overrides;
	bool same = w->limits != NULL && strcmp(w->limits->text, text) == 0;

	if (!same) {
		drop(w->limits);
		w->limits = make(w, text);
		read_all(w->limits, false);
		w->limits_ms = w->limits->names ? 0 : INT64_MAX;
	}
	if (w->now_ms < w->limits_ms || w->limits_busy)
		return;
	struct host_limits *l = make(w, text);
	l->task = (struct host_task){ .lane = HOST_NAMES_LANE, .fn = run_lookup, .done = lookup_done, .arg = l };
	rk_list_init(&l->task.link);
	w->limits_busy = true;
	host_pool_give(&w->pool, &l->task);
}

uint32_t
host_limit_of(struct host_world *w, struct rk_str ip)
{
	const struct conf *c = w->opt.conf;

	if (c == NULL)
		return w->opt.conns_per_ip_max > 0 ? w->opt.conns_per_ip_max : INT32_MAX;
	host_limits_look(w);
	for (uint32_t i = 0; i < w->limits->count; i++)
		if (rk_str_is(ip, w->limits->at[i].ip) && w->limits->at[i].most >= 0)
			return (uint32_t)rk_min(w->limits->at[i].most, INT32_MAX);
	/* Only the broker that forwards a change checks it. A limit of 0 without overrides would lock out every client. */
	const char *overrides = c->max_connections_per_ip_overrides;
	if (c->max_connections_per_ip == 0 && (overrides == NULL || overrides[0] == '\0'))
		return INT32_MAX;
	return (uint32_t)c->max_connections_per_ip;
}

void
host_limits_free(struct host_world *w)
{
	drop(w->limits);
	w->limits = NULL;
}
