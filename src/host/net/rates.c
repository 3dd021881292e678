/* rates.c - how many connections a second an address may open: see gate.h.
 *
 * Who comes too often is accepted, hears nothing for a while and is closed: a client that was refused would be back at
 * once. Only addresses with a limit are remembered, and only as long as what they did counts. */
#include <arpa/inet.h>
#include <netdb.h>
#include <sys/socket.h>
#include "src/host/net/gate.h"
#include "src/host/world.h"

enum { NAMES_LANE = HOST_NAMES_LANE + 1, AGAIN_MS = 60000, SWEEP_MS = 10000, IP_SIZE = INET6_ADDRSTRLEN };

struct limit { /* in host_rates.limit */
	struct rk_node node;
	double rate;
	char ip[IP_SIZE];
};

struct name { /* in host_rates.name */
	struct rk_node node;
	struct rk_list link; /* in lost, while it has no address */
	int64_t due_ms;
	double rate;
	char ip[IP_SIZE];
	char host[];
};

struct guest { /* in host_rates.seen */
	struct rk_node node;
	struct rk_list link; /* in latest */
	int64_t came_ms;
	uint8_t side;
	char ip[IP_SIZE];
	struct host_pace pace; /* last: its windows follow */
};

struct lookup {
	struct host_task task;
	struct host_world *world;
	char ip[IP_SIZE]; /* empty: it has none */
	char host[];
};

/* An address as the host itself writes it; an IPv4 one in IPv6's clothes is IPv4. */
static bool
write_ip(const void *sin6_or_4, int family, char to[IP_SIZE])
{
	const struct in6_addr *v6 = sin6_or_4;

	if (family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(v6))
		return inet_ntop(AF_INET, (const char *)v6 + 12, to, IP_SIZE) != NULL;
	return inet_ntop(family, sin6_or_4, to, IP_SIZE) != NULL;
}

static bool
is_address(struct rk_str host, char to[IP_SIZE])
{
	char text[IP_SIZE + 2];
	struct in6_addr a;

	if (host.len >= 2 && host.at[0] == '[' && host.at[host.len - 1] == ']')
		host = (struct rk_str){ host.at + 1, host.len - 2 };
	if (host.len >= (int32_t)sizeof text)
		return false;
	rk_str_copy(text, sizeof text, host);
	if (inet_pton(AF_INET, text, &a) == 1)
		return write_ip(&a, AF_INET, to);
	return inet_pton(AF_INET6, text, &a) == 1 && write_ip(&a, AF_INET6, to);
}

static struct limit *
limit_of(const struct host_rates *r, struct rk_str ip)
{
	for (struct rk_node *n = rk_map_first(&r->limit, rk_str_hash(ip, 0)); n != NULL; n = rk_map_next(n))
		if (rk_str_is(ip, rk_of(n, struct limit, node)->ip))
			return rk_of(n, struct limit, node);
	return NULL;
}

static void
set_limit(struct host_rates *r, const char *ip, double rate)
{
	struct limit *l = limit_of(r, rk_str_of(ip));

	if (rate < 0 && l != NULL) {
		rk_map_del(&r->limit, &l->node);
		rk_mem_put(l);
		return;
	}
	if (rate < 0)
		return;
	if (l == NULL) {
		l = rk_new(struct limit);
		snprintf(l->ip, sizeof l->ip, "%s", ip);
		rk_map_add(&r->limit, &l->node, rk_str_hash(rk_str_of(ip), 0));
	}
	l->rate = rate;
}

/* --- names */

static struct name *
name_of(const struct host_rates *r, struct rk_str host)
{
	for (struct rk_node *n = rk_map_first(&r->name, rk_str_hash(host, 0)); n != NULL; n = rk_map_next(n))
		if (rk_str_is(host, rk_of(n, struct name, node)->host))
			return rk_of(n, struct name, node);
	return NULL;
}

static void
drop_name(struct host_rates *r, struct name *n)
{
	rk_list_del(&n->link);
	rk_map_del(&r->name, &n->node);
	rk_mem_put(n);
}

static void
set_name(struct host_rates *r, struct rk_str host, double rate)
{
	struct name *n = name_of(r, host);

	if (n != NULL && n->ip[0] != '\0')
		set_limit(r, n->ip, rate);
	if (n != NULL && rate < 0)
		drop_name(r, n);
	if (rate < 0)
		return;
	if (n == NULL) {
		n = rk_mem_get(sizeof *n + (size_t)host.len + 1);
		memcpy(n->host, host.at, (size_t)host.len);
		rk_map_add(&r->name, &n->node, rk_str_hash(host, 0));
		rk_list_init(&n->link);
		rk_list_add(r->lost.next, &n->link); /* in front */
	}
	n->rate = rate;
}

static void
run_lookup(void *arg)
{
	struct lookup *l = arg;
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *list = NULL;

	if (getaddrinfo(l->host, NULL, &hints, &list) != 0 || list == NULL)
		return;
	const struct sockaddr_in *v4 = (const void *)list->ai_addr;
	const struct sockaddr_in6 *v6 = (const void *)list->ai_addr;
	if (!write_ip(list->ai_family == AF_INET ? (const void *)&v4->sin_addr : &v6->sin6_addr, list->ai_family, l->ip))
		l->ip[0] = '\0';
	freeaddrinfo(list);
}

static void
lookup_done(void *arg, enum rk_err err)
{
	static struct rk_say_limit limit;
	struct lookup *l = arg;
	struct host_world *w = l->world;
	struct name *n = w->rates == NULL ? NULL : name_of(w->rates, rk_str_of(l->host));

	(void)err;
	if (w->rates != NULL)
		w->rates->busy = false;
	if (n != NULL && !w->ending) {
		rk_list_del(&n->link);
		if (l->ip[0] != '\0') {
			memcpy(n->ip, l->ip, sizeof n->ip);
			set_limit(w->rates, n->ip, n->rate);
		} else {
			n->due_ms = w->now_ms + AGAIN_MS;
			rk_list_add(&w->rates->lost, &n->link);
			rk_say_limited(&limit, w->now_ms, RK_WARN, "The quota connection_creation_rate=%g for %s has no effect yet: cannot "
			    "resolve that host. Retrying in %d s.", n->rate, n->host, AGAIN_MS / 1000);
		}
	}
	rk_mem_put(l);
}

static void
look_up(struct host_world *w)
{
	struct host_rates *r = w->rates;
	struct name *n = rk_list_empty(&r->lost) ? NULL : rk_of(r->lost.next, struct name, link);

	if (n == NULL || r->busy || w->now_ms < n->due_ms)
		return;
	struct lookup *l = rk_mem_get(sizeof *l + strlen(n->host) + 1);
	l->world = w;
	strcpy(l->host, n->host);
	l->task = (struct host_task){ .lane = NAMES_LANE, .fn = run_lookup, .done = lookup_done, .arg = l };
	rk_list_init(&l->task.link);
	r->busy = true;
	host_pool_give(&w->pool, &l->task);
}

/* --- whether there is a host */

struct search {
	struct host_task task;
	struct host_world *world;
	struct node_host *host;
	bool there;
	char name[];
};

static void
run_search(void *arg)
{
	struct search *s = arg;
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *list = NULL;
	char ip[IP_SIZE];

	s->there = is_address(rk_str_of(s->name), ip) || (getaddrinfo(s->name, NULL, &hints, &list) == 0 && list != NULL);
	if (list != NULL)
		freeaddrinfo(list);
}

static void
search_done(void *arg, enum rk_err err)
{
	struct search *s = arg;

	(void)err;
	if (!s->world->ending)
		s->host->done(s->host, s->there);
	rk_mem_put(s);
}

static void
told_find(struct node_addresses *a, struct node_host *host)
{
	struct host_rates *r = rk_of(a, struct host_rates, told);
	struct search *s = rk_mem_get(sizeof *s + (size_t)host->name.len + 1);

	s->world = r->world;
	s->host = host;
	rk_str_copy(s->name, (size_t)host->name.len + 1, host->name);
	s->task = (struct host_task){ .lane = NAMES_LANE, .fn = run_search, .done = search_done, .arg = s };
	rk_list_init(&s->task.link);
	host_pool_give(&r->world->pool, &s->task);
}

/* --- what the node tells */

static void
told_rate(struct node_addresses *a, struct rk_str host, double rate)
{
	struct host_rates *r = rk_of(a, struct host_rates, told);
	char ip[IP_SIZE];

	if (host.len < 0)
		r->other = rate;
	else if (is_address(host, ip))
		set_limit(r, ip, rate);
	else
		set_name(r, host, rate);
}

static void
told_forget(struct node_addresses *a)
{
	struct host_rates *r = rk_of(a, struct host_rates, told);

	r->other = -1;
	for (struct rk_node *n = rk_map_walk(&r->limit, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(&r->limit, n);
		rk_mem_put(rk_of(n, struct limit, node));
	}
	for (struct rk_node *n = rk_map_walk(&r->name, NULL), *next; n != NULL; n = next) {
		next = rk_map_walk(&r->name, n);
		rk_mem_put(rk_of(n, struct name, node));
	}
	rk_map_free(&r->limit);
	rk_map_free(&r->name);
	rk_list_init(&r->lost);
}

/* --- who comes */

static struct guest *
guest_of(struct host_rates *r, uint8_t side, struct rk_str ip)
{
	for (struct rk_node *n = rk_map_first(&r->seen, rk_str_hash(ip, 0)); n != NULL; n = rk_map_next(n)) {
		struct guest *g = rk_of(n, struct guest, node);
		if (g->side == side && rk_str_is(ip, g->ip))
			return g;
	}
	return NULL;
}

static void
drop_guest(struct host_rates *r, struct guest *g)
{
	rk_list_del(&g->link);
	rk_map_del(&r->seen, &g->node);
	rk_mem_put(g);
}

/* After this long nothing of what an address did counts. */
static int64_t
counts_ms(const struct host_world *w)
{
	return (w->gate->windows.count + 1) * w->gate->windows.window_ms;
}

int64_t
host_rates_come(struct host_world *w, uint8_t side, struct rk_str ip)
{
	struct host_rates *r = w->rates;
	struct quota_span windows = w->gate->windows;
	const struct limit *l = limit_of(r, ip);
	double most = l != NULL ? l->rate : r->other;

	if (most < 0 || most >= INT32_MAX || ip.len >= IP_SIZE)
		return 0;
	struct guest *g = guest_of(r, side, ip);
	if (g == NULL) {
		if (r->seen.count >= HOST_ADDRESSES_KEPT)
			drop_guest(r, rk_of(r->latest.next, struct guest, link));
		g = rk_mem_get(sizeof *g + host_pace_size(windows));
		g->side = side;
		rk_str_copy(g->ip, sizeof g->ip, ip);
		rk_list_init(&g->link);
		rk_map_add(&r->seen, &g->node, rk_str_hash(ip, 0));
	}
	g->came_ms = w->now_ms;
	rk_list_del(&g->link);
	rk_list_add(&r->latest, &g->link);
	return host_pace_come(&g->pace, windows, most, true, w->now_ms);
}

void
host_rates_silence(struct host_world *w, int fd, int64_t for_ms)
{
	struct host_rates *r = w->rates;
	struct host_silenced *to = &r->silenced[r->silent];
	uint32_t most = (uint32_t)rk_min(HOST_SILENCED_MAX, w->opt.conns_max / 4 + 1); /* the others need room, too */

	if (r->silent == most) { /* whose time ends first makes room */
		to = r->silenced;
		for (uint32_t i = 1; i < r->silent; i++)
			if (r->silenced[i].until_ms < to->until_ms)
				to = &r->silenced[i];
		close(to->fd);
	} else {
		r->silent++;
	}
	*to = (struct host_silenced){ .until_ms = w->now_ms + for_ms, .fd = fd };
}

/* --- their life */

int64_t
host_rates_next_ms(const struct host_world *w)
{
	const struct host_rates *r = w->rates;
	int64_t at = INT64_MAX;

	if (r == NULL)
		return at;
	for (uint32_t i = 0; i < r->silent; i++)
		at = rk_min(at, r->silenced[i].until_ms);
	if (!rk_list_empty(&r->lost) && !r->busy)
		at = rk_min(at, rk_of(r->lost.next, struct name, link)->due_ms);
	if (!rk_list_empty(&r->latest))
		at = rk_min(at, rk_of(r->latest.next, struct guest, link)->came_ms + counts_ms(w) + SWEEP_MS);
	return at;
}

void
host_rates_look(struct host_world *w)
{
	struct host_rates *r = w->rates;

	for (uint32_t i = 0; i < r->silent;) {
		if (w->now_ms < r->silenced[i].until_ms) {
			i++;
			continue;
		}
		close(r->silenced[i].fd);
		r->silenced[i] = r->silenced[--r->silent];
	}
	look_up(w);
	rk_list_each_safe(&r->latest, m, next) {
		struct guest *g = rk_of(m, struct guest, link);
		if (w->now_ms - g->came_ms < counts_ms(w))
			break;
		drop_guest(r, g);
	}
}

struct host_rates *
host_rates_new(struct host_world *w)
{
	struct host_rates *r = w->rates = rk_new(struct host_rates);

	rk_assert(w->gate != NULL);
	r->world = w;
	r->told = (struct node_addresses){ .rate = told_rate, .forget = told_forget, .find = told_find };
	r->other = -1;
	rk_list_init(&r->lost);
	rk_list_init(&r->latest);
	return r;
}

void
host_rates_free(struct host_world *w)
{
	struct host_rates *r = w->rates;

	if (r == NULL)
		return;
	told_forget(&r->told);
	while (!rk_list_empty(&r->latest))
		drop_guest(r, rk_of(r->latest.next, struct guest, link));
	for (uint32_t i = 0; i < r->silent; i++)
		close(r->silenced[i].fd);
	rk_map_free(&r->seen);
	rk_mem_put(r);
	w->rates = NULL;
}
