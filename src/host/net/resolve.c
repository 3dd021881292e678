/* resolve.c - compares what the resolver returns with the addresses of this machine's interfaces. */
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>
#include "src/host/net/resolve.h"

static struct addrinfo *
resolve(const char *host)
{
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM }, *list;

	return getaddrinfo(host, NULL, &hints, &list) == 0 ? list : NULL;
}

static uint32_t
ipv4_of(const void *address)
{
	return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr);
}

static const struct in6_addr *
ipv6_of(const void *address)
{
	return &((const struct sockaddr_in6 *)address)->sin6_addr;
}

static bool
is_loopback(const struct sockaddr *a)
{
	return a->sa_family == AF_INET ? ipv4_of(a) >> 24 == IN_LOOPBACKNET : IN6_IS_ADDR_LOOPBACK(ipv6_of(a));
}

static bool
can_bind(const struct addrinfo *a)
{
	int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	bool can = fd >= 0 && bind(fd, a->ai_addr, a->ai_addrlen) == 0;

	if (fd >= 0)
		close(fd);
	return can;
}

/* A sandbox may hide the interfaces. Binding is only the fallback, because ip_nonlocal_bind allows any address. */
static bool
is_local(const struct addrinfo *a)
{
	struct ifaddrs *all;
	bool found = false;

	if (getifaddrs(&all) != 0)
		return can_bind(a);
	for (const struct ifaddrs *i = all; i != NULL && !found; i = i->ifa_next)
		if (i->ifa_addr != NULL && i->ifa_addr->sa_family == a->ai_family)
			found = a->ai_family == AF_INET ? ipv4_of(i->ifa_addr) == ipv4_of(a->ai_addr)
			    : memcmp(ipv6_of(i->ifa_addr), ipv6_of(a->ai_addr), sizeof(struct in6_addr)) == 0;
	freeifaddrs(all);
	return found;
}

static enum conf_location
locate(const char *host)
{
	struct addrinfo *list = resolve(host);
	enum conf_location result = CONF_UNRESOLVED;

	for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
		enum conf_location one = is_loopback(a->ai_addr) ? CONF_LOOPBACK : is_local(a) ? CONF_LOCAL : CONF_REMOTE;
		result = rk_max(result, one);
	}
	if (list != NULL)
		freeaddrinfo(list);
	return result;
}

static const char *
own_name(void)
{
	static char name[256];

	return gethostname(name, sizeof name - 1) == 0 ? name : "localhost";
}

static const char *
canonical_name(void)
{
	static char name[256];
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_CANONNAME }, *list;

	if (name[0] != '\0')
		return name;
	snprintf(name, sizeof name, "%s", own_name());
	if (strchr(name, '.') != NULL || getaddrinfo(name, NULL, &hints, &list) != 0)
		return name;
	if (list->ai_canonname != NULL)
		snprintf(name, sizeof name, "%s", list->ai_canonname);
	freeaddrinfo(list);
	return name;
}

const struct conf_network host_network = { .locate = locate, .host_name = own_name, .canonical_name = canonical_name };

/* False also if the interfaces are hidden. */
static bool
lacks_routable_address(int family)
{
	struct ifaddrs *all;
	bool found = false;

	if (getifaddrs(&all) != 0)
		return false;
	for (const struct ifaddrs *i = all; i != NULL && !found; i = i->ifa_next)
		found = i->ifa_addr != NULL && i->ifa_addr->sa_family == family && !is_loopback(i->ifa_addr)
		    && !(family == AF_INET6 ? IN6_IS_ADDR_LINKLOCAL(ipv6_of(i->ifa_addr)) : ipv4_of(i->ifa_addr) >> 16 == 0xa9fe);
	freeifaddrs(all);
	return !found;
}

bool
host_needs_ipv6(const char *host)
{
	if (conf_host_is_loopback(host) || lacks_routable_address(AF_INET6))
		return false;
	struct addrinfo *list = resolve(host);
	bool only = true;

	if (list == NULL) /* a pod's name appears some time after its start */
		return lacks_routable_address(AF_INET);
	for (const struct addrinfo *a = list; a != NULL; a = a->ai_next)
		only = only && a->ai_family == AF_INET6;
	freeaddrinfo(list);
	return only;
}
