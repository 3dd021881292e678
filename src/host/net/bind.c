/* bind.c - a host and a port become sockets: one for each address of the name.
 *
 * "localhost" is 127.0.0.1 and ::1, and a client tries either one first: a listener that has only one of them is
 * there for some clients and not for others. An address that this machine does not have (IPv6 is switched off, the name
 * also belongs to another machine) is left out as long as another one is there; a port that somebody else has
 * on any of them is an error. */
#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include "src/host/listeners.h"
#include "src/host/world.h"

enum { PORT_TRIES = 50 };

/* Creates, binds; 0 or errno. */
static int
bind_one(const struct addrinfo *a, int receive_bytes, struct host_sockets *s)
{
	int one = 1, off = 0;
	struct sockaddr_storage at;
	struct sockaddr_in *v4 = (void *)&at;
	struct sockaddr_in6 *v6 = (void *)&at;
	in_port_t *port = a->ai_family == AF_INET6 ? &v6->sin6_port : &v4->sin_port;
	socklen_t len = sizeof at;

	rk_assert(s->count < HOST_ADDRESSES);
	memcpy(&at, a->ai_addr, a->ai_addrlen);
	*port = htons(s->port);
	int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return errno;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
	if (a->ai_family == AF_INET6)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
	if (receive_bytes > 0)
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &receive_bytes, sizeof receive_bytes);
	if (bind(fd, (struct sockaddr *)&at, a->ai_addrlen) != 0 || getsockname(fd, (struct sockaddr *)&at, &len) != 0) {
		int error = errno;
		close(fd);
		return error;
	}
	s->port = ntohs(*port);
	s->fd[s->count++] = fd;
	return 0;
}

static bool
not_here(int error)
{
	return error == EADDRNOTAVAIL || error == EAFNOSUPPORT || error == EPROTONOSUPPORT;
}

/* Files of hosts like to name an address twice. */
static bool
seen_before(const struct addrinfo *list, const struct addrinfo *a)
{
	for (; list != a; list = list->ai_next)
		if (list->ai_addrlen == a->ai_addrlen && memcmp(list->ai_addr, a->ai_addr, a->ai_addrlen) == 0)
			return true;
	return false;
}

void
host_unbind(struct host_sockets *s)
{
	for (uint32_t i = 0; i < s->count; i++)
		close(s->fd[i]);
	s->count = 0;
}

/* 0, or the errno of the address that cannot be had. With first, one is enough: an IPv6 socket on every address
 * serves IPv4 as well. */
static int
bind_list(const struct addrinfo *list, bool first, int receive_bytes, struct host_sockets *s)
{
	int missing = EADDRNOTAVAIL;

	for (const struct addrinfo *a = list; a != NULL && s->count < HOST_ADDRESSES; a = a->ai_next) {
		if (seen_before(list, a) || (first && s->count > 0))
			continue;
		int error = bind_one(a, receive_bytes, s);
		if (error != 0 && !not_here(error)) {
			host_unbind(s);
			return error;
		}
		if (error != 0)
			missing = error;
	}
	return s->count > 0 ? 0 : missing;
}

static const char *
key_of(const struct host_listen *o)
{
	return o->key != NULL ? o->key : "`listeners`";
}

static void
explain(const struct host_listen *o, int error, char *why, size_t size)
{
	const char *hint = error == EADDRINUSE
	    ? "another process is using the port (see `ss -ltnp`): stop it, or change the port in"
	    : not_here(error) ? "this machine has no such address: correct the host in"
	    : error == EACCES ? "ports below 1024 need privileges: choose another port in" : "check";

	snprintf(why, size, "Cannot listen on %s:%u: %s; %s %s", o->host != NULL && o->host[0] != '\0' ? o->host : "*",
	    o->port, strerror(error), hint, key_of(o));
}

void
host_say_refused(const struct host_listen *o, int error)
{
	char why[HOST_LISTENER_WHY];

	explain(o, error, why, sizeof why);
	rk_say(RK_ERROR, "%s", why);
}

bool
host_try_bind(const struct host_listen *o, int receive_bytes, struct host_sockets *s, char *why, size_t size)
{
	struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE }, *list = NULL;
	struct sockaddr_in any4 = { .sin_family = AF_INET };
	struct sockaddr_in6 any6 = { .sin6_family = AF_INET6 };
	struct addrinfo any[2] = { { .ai_family = AF_INET6, .ai_addr = (void *)&any6, .ai_addrlen = sizeof any6 },
		{ .ai_family = AF_INET, .ai_addr = (void *)&any4, .ai_addrlen = sizeof any4 } };
	bool all = o->host == NULL || o->host[0] == '\0';
	int error = 0, known = all ? 0 : getaddrinfo(o->host, NULL, &hints, &list);

	any[0].ai_next = &any[1];
	s->count = 0;
	if (known != 0) {
		snprintf(why, size, "Cannot listen on %s:%u: %s; correct the host in %s", o->host, o->port,
		    gai_strerror(known), key_of(o));
		return false;
	}
	/* Port 0: what the kernel chose for the first address may be taken on the next. */
	for (int i = 0; i == 0 || (error == EADDRINUSE && o->port == 0 && i < PORT_TRIES); i++) {
		*s = (struct host_sockets){ .port = o->port };
		error = bind_list(all ? any : list, all, receive_bytes, s);
	}
	if (list != NULL)
		freeaddrinfo(list);
	if (error != 0)
		explain(o, error, why, size);
	return error == 0;
}

bool
host_bind(const struct host_listen *o, int receive_bytes, struct host_sockets *s)
{
	char why[HOST_LISTENER_WHY];
	bool bound = host_try_bind(o, receive_bytes, s, why, sizeof why);

	if (!bound)
		rk_say(RK_ERROR, "%s", why);
	return bound;
}

bool
host_can_bind(const struct host_listen *o)
{
	struct host_sockets s;
	bool can = host_bind(o, 0, &s);

	host_unbind(&s);
	return can;
}
