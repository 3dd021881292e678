/* server_zookeeper.c - keeps the brokers of a ZooKeeper-mode cluster from starting as separate clusters.
 *
 * With such variables, a container becomes a single-node cluster, which is right only for a sole broker. So of the new
 * nodes with one ZooKeeper address, at most one may start. IDs are unique, so that is the one with the ID 1. A sole
 * broker often has the ID 0 or none, and then the very variables of one of several. It starts only if a UDP broadcast
 * would reach the others, and finds none. A ZooKeeper on loopback is shared only within a network namespace, where an
 * abstract socket serves as a lock. A node with data always starts, and running nodes that find each other log an
 * error. With different addresses it is a warning, because those may or may not be members of one ensemble.
 * ZooKeeper itself is never contacted. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <poll.h>
#include <sys/random.h>
#include <sys/un.h>
#include "src/cmd/server/server.h"
#include "src/host/world.h"

#define ADVICE "rookery has no ZooKeeper mode, so each container would become a separate cluster. For one cluster, " \
    "replace the ZooKeeper variable with KAFKA_PROCESS_ROLES, KAFKA_NODE_ID, KAFKA_CONTROLLER_QUORUM_VOTERS and a " \
    "controller listener. For a separate cluster, remove it"
enum { PORT = 2181, QUERIES = 10, QUERY_MS = 100, REPORT_MS = 60000 };

/* A new node queries. A running node responds to a query, and to the announcement with which another one starts. */
enum kind { RESPONSE, QUERY, ANNOUNCEMENT };

struct message {
	uint64_t cluster; /* a hash of the ZooKeeper address */
	uint64_t sender;  /* random */
	uint64_t kind;
};

/* Static, because the thread runs until the process exits. */
static struct {
	int fd;
	bool is_open;
	struct message own;
	char variable[40];
} beacon;

/* The value is "host:port,host:port/chroot". Neither the order of the servers nor a default port matters. */
static uint64_t
hash_of_address(const char *text)
{
	const char *root = strchrnul(text, '/');
	uint64_t hash = rk_hash(root, strcmp(root, "/") == 0 ? 0 : strlen(root), 0);

	for (size_t len; text < root; text += len + 1) {
		len = strcspn(text, ",/");
		struct rk_str server = rk_str_trim((struct rk_str){text, (int32_t)len});
		if (server.len > 5 && memcmp(server.at + server.len - 5, ":2181", 5) == 0)
			server.len -= 5;
		hash += rk_hash(server.at, (size_t)server.len, 1);
	}
	return hash;
}

static bool
is_loopback(const char *address)
{
	return strncmp(address, "localhost", 9) == 0 || strncmp(address, "127.", 4) == 0
	    || strncmp(address, "0.0.0.0", 7) == 0 || strncmp(address, "[::1]", 5) == 0;
}

static in_addr_t
ip_of(const struct sockaddr *address)
{
	return ((const struct sockaddr_in *)(const void *)address)->sin_addr.s_addr;
}

static bool
is_on_own_network(in_addr_t ip)
{
	struct ifaddrs *all;
	bool found = false;

	if (getifaddrs(&all) != 0)
		return false;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next)
		if (i->ifa_addr != NULL && i->ifa_addr->sa_family == AF_INET)
			found |= ((ip_of(i->ifa_addr) ^ ip) & ip_of(i->ifa_netmask)) == 0;
	freeifaddrs(all);
	return found;
}

static bool
resolve(const char *host, in_addr_t *ip)
{
	struct addrinfo *found;

	if (getaddrinfo(host, NULL, &(struct addrinfo){.ai_family = AF_INET}, &found) != 0)
		return false;
	*ip = ip_of(found->ai_addr);
	freeaddrinfo(found);
	return true;
}

/* Other brokers are where ZooKeeper can be reached from. A name that does not resolve is a Compose service that was
 * removed, and those share one network. Pods do not. */
static bool
broadcast_reaches_all(struct cmd_server *s, const char *address)
{
	char **server;
	uint32_t count = cmd_split(&s->arena, address, ',', &server);
	in_addr_t ip;

	if (is_loopback(address))
		return true;
	if (getenv("KUBERNETES_SERVICE_HOST") != NULL)
		return false;
	for (uint32_t i = 0; i < count; i++) {
		server[i][strcspn(server[i], ":/")] = 0;
		if (resolve(server[i], &ip) && !is_on_own_network(ip))
			return false;
	}
	return true;
}

/* The process holds the lock until it exits. */
static bool
lock_address(const char *address)
{
	struct sockaddr_un name = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "rookery-zookeeper-%llx",
	    (unsigned long long)hash_of_address(address));
	return fd >= 0 && bind(fd, (struct sockaddr *)&name, sizeof name) == 0;
}

static bool
open_beacon(const struct cmd_setting *address)
{
	struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(PORT)};

	snprintf(beacon.variable, sizeof beacon.variable, "%s", address->variable);
	beacon.own.cluster = hash_of_address(address->value);
	beacon.fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return beacon.fd >= 0 && getrandom(&beacon.own.sender, sizeof beacon.own.sender, 0) > 0
	    && setsockopt(beacon.fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0
	    && setsockopt(beacon.fd, SOL_SOCKET, SO_BROADCAST, &(int){1}, sizeof(int)) == 0
	    && bind(beacon.fd, (struct sockaddr *)&any, sizeof any) == 0;
}

/* Responses are broadcast too, because nodes with one network namespace share the port. */
static void
broadcast(enum kind kind)
{
	struct message m = {beacon.own.cluster, beacon.own.sender, kind};
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *i = all; i != NULL; i = i->ifa_next) {
		if (i->ifa_addr == NULL || i->ifa_addr->sa_family != AF_INET)
			continue;
		struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(PORT),
		    .sin_addr.s_addr = ip_of(i->ifa_addr) | ~ip_of(i->ifa_netmask)};
		(void)sendto(beacon.fd, &m, sizeof m, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof to);
	}
	freeifaddrs(all);
}

/* Waits for one datagram. True: it is from another node. */
static bool
receive(int timeout_ms, struct message *m, struct sockaddr_in *from)
{
	socklen_t len = sizeof *from;

	return poll(&(struct pollfd){beacon.fd, POLLIN, 0}, 1, timeout_ms) > 0
	    && recvfrom(beacon.fd, m, sizeof *m, MSG_DONTWAIT, (struct sockaddr *)from, &len) == sizeof *m
	    && m->sender != beacon.own.sender;
}

/* Another node's query counts too, so of two that start together at most one goes on. */
static bool
find_other_node(struct sockaddr_in *other)
{
	struct message m;

	for (int i = 0; i < QUERIES; i++) {
		broadcast(QUERY);
		for (int64_t until_ms = cmd_now_ms() + QUERY_MS, left_ms; (left_ms = until_ms - cmd_now_ms()) > 0;)
			if (receive((int)left_ms, &m, other) && m.cluster == beacon.own.cluster)
				return true;
	}
	return false;
}

static void *
respond(void *unused)
{
	struct sockaddr_in from;
	int64_t next_report_ms[2] = {0};

	broadcast(ANNOUNCEMENT);
	for (struct message m;;) {
		if (!receive(-1, &m, &from))
			continue;
		bool same = m.cluster == beacon.own.cluster;
		if (m.kind != QUERY && cmd_now_ms() >= next_report_ms[same]) {
			next_report_ms[same] = cmd_now_ms() + REPORT_MS;
			rk_say(same ? RK_ERROR : RK_WARN, "the broker at %s has %s %s, and belongs to a separate cluster. " ADVICE,
			    inet_ntop(AF_INET, &from.sin_addr, (char[INET_ADDRSTRLEN]){0}, INET_ADDRSTRLEN),
			    same ? "the same" : "a different", beacon.variable);
		}
		if (m.kind == ANNOUNCEMENT || (m.kind == QUERY && same)) {
			broadcast(RESPONSE);
			usleep(QUERY_MS * 1000 / 2); /* so that no sender can make this node flood the network */
		}
	}
	return unused;
}

/* A sole broker sets none of these above 1. The first two are its ID. */
static const char *const numbers[] = {"BROKER_ID", "NODE_ID", "OFFSETS_TOPIC_REPLICATION_FACTOR",
    "DEFAULT_REPLICATION_FACTOR"};
enum { ID_NUMBERS = 2 };

/* The names in Bitnami's and Debezium's images count even where they set nothing. */
static const char *const prefixes[] = {"KAFKA_", "KAFKA_CFG_", ""};
enum { PREFIXES = rk_countof(prefixes) };

/* The variable of one of the first count numbers that is above the limit, or NULL. */
static const char *
variable_above(struct cmd_server *s, uint32_t count, long limit)
{
	for (uint32_t i = 0; i < PREFIXES * count; i++) {
		const char *name = rk_arena_print(&s->arena, "%s%s", prefixes[i % PREFIXES], numbers[i / PREFIXES]).at;
		const char *value = getenv(name);
		if (value != NULL && strtol(value, NULL, 10) > limit)
			return name;
	}
	return NULL;
}

bool
cmd_server_is_lone_broker(struct cmd_server *s, bool is_new, bool test)
{
	const struct cmd_setting *address = &s->vars.zookeeper;
	struct sockaddr_in other;

	if (address->value == NULL)
		return true;
	const char *several = variable_above(s, rk_countof(numbers), 1);
	if (several != NULL) {
		rk_say(is_new ? RK_ERROR : RK_WARN, "%s=%s and %s describe one of several brokers. " ADVICE, several,
		    getenv(several), address->variable);
		if (is_new)
			return false;
	}
	if (is_new && variable_above(s, ID_NUMBERS, 0) == NULL && !broadcast_reaches_all(s, address->value)) {
		rk_say(RK_ERROR, "other brokers with %s=%s may run on other networks, where this one cannot look for them. "
		    ADVICE, address->variable, address->value);
		return false;
	}
	if (test)
		return true;
	if (is_loopback(address->value)) {
		if (lock_address(address->value) || !is_new)
			return true;
		rk_say(RK_ERROR, "another broker on this host has %s=%s too (%s). " ADVICE, address->variable, address->value,
		    strerror(errno));
		return false;
	}
	if (!open_beacon(address)) {
		rk_say(is_new ? RK_ERROR : RK_WARN, "cannot use UDP port %d to look for other brokers with the same %s: %s. " ADVICE,
		    PORT, address->variable, strerror(errno));
		return !is_new;
	}
	if (is_new && find_other_node(&other)) {
		rk_say(RK_ERROR, "another broker, at %s, has %s=%s too. " ADVICE,
		    inet_ntop(AF_INET, &other.sin_addr, (char[INET_ADDRSTRLEN]){0}, INET_ADDRSTRLEN), address->variable,
		    address->value);
		return false;
	}
	beacon.is_open = true;
	return true;
}

bool
cmd_server_announce_broker(void)
{
	pthread_t thread;

	if (!beacon.is_open)
		return true;
	if (!host_thread_start(&thread, respond, NULL)) {
		rk_say(RK_ERROR, "cannot start the thread that responds to other brokers with %s: raise the limit on processes",
		    beacon.variable);
		return false;
	}
	pthread_detach(thread);
	return true;
}
