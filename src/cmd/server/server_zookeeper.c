/* server_zookeeper.c - keeps the brokers of a ZooKeeper-mode cluster from starting as separate clusters.
 *
 * With such variables, a container becomes a single-node cluster. That is correct only if it is the sole broker, and
 * the variables seldom tell. The brokers have only ZooKeeper in common, so each tries to create the same ephemeral
 * znode there. Only a new node is refused: existing data stays available. Nothing else depends on ZooKeeper.
 *
 *	connect   length | version | last zxid (8) | timeout | session (8) | 16 | password (16) | read-only (1)
 *	response  length | version | timeout | ...
 *	create    length | xid | 1 | path | data | one ACL: permissions, scheme, ID | flags
 *	response  length | xid | zxid (8) | error | ...
 */
#include <netdb.h>
#include "src/cmd/client/wire.h"
#include "src/cmd/server/server.h"
#include "src/host/world.h"

#define ADVICE "rookery has no ZooKeeper mode, so each container would become a separate cluster. For one cluster, " \
    "replace the ZooKeeper variable with KAFKA_PROCESS_ROLES, KAFKA_NODE_ID, KAFKA_CONTROLLER_QUORUM_VOTERS and a " \
    "controller listener. For a separate cluster, remove it"
enum { SESSION_MS = 4000, SESSION_MAX_MS = 60000, START_MS = 10000, REQUEST_MS = 2000, RETRY_US = 500000 };
enum { CREATE = 1, PING = 11, PING_XID = -2, EPHEMERAL = 1, READ_PERMISSION = 1, NODE_EXISTS = -110 };
enum { SERVERS_MAX = 9, MESSAGE_BYTES = 512 };
enum claim { CLAIMED, TAKEN, UNREACHABLE, UNUSABLE };

/* Static, because the thread runs until the process exits. */
static struct {
	struct { char host[256], port[8]; } server[SERVERS_MAX];
	uint32_t servers, session_ms;
	char path[256];
	struct cmd_wire wire;
	bool connected, claimed; /* both end with the session */
} zk;

/* "host:port,host:port/chroot". The chroot may not exist, so it becomes part of the znode's name. */
static void
set_addresses(const char *text)
{
	const char *root = strchrnul(text, '/');
	struct rk_arena arena;
	char **item;

	snprintf(zk.path, sizeof zk.path, "/rookery-sole-broker%.200s", strcmp(root, "/") == 0 ? "" : root);
	for (char *slash; (slash = strchr(zk.path + 1, '/')) != NULL;)
		*slash = ':';
	rk_arena_init(&arena, 64 << 20);
	uint32_t count = cmd_split(&arena, rk_arena_print(&arena, "%.*s", (int)(root - text), text).at, ',', &item);
	for (uint32_t i = 0; i < count && zk.servers < SERVERS_MAX; i++) {
		char *host = zk.server[zk.servers].host, *port = strcpy(zk.server[zk.servers].port, "2181");
		if (sscanf(item[i], "[%255[^]]]:%7s", host, port) > 0 || sscanf(item[i], "%255[^:]:%7s", host, port) > 0)
			zk.servers++;
	}
	rk_arena_free(&arena);
}

static uint8_t *
put_int(uint8_t *to, uint32_t value)
{
	rk_put32(to, value);
	return to + 4;
}

static uint8_t *
put_text(uint8_t *to, const char *text)
{
	return mempcpy(put_int(to, (uint32_t)strlen(text)), text, strlen(text));
}

/* Replaces the request with its response, without the length. A failure closes the connection. */
static bool
exchange(uint8_t message[MESSAGE_BYTES], size_t len)
{
	int64_t until_ms = cmd_now_ms() + REQUEST_MS;

	rk_put32(message, (uint32_t)len - 4);
	zk.connected = cmd_wire_send(&zk.wire, message, len, until_ms) && cmd_wire_recv(&zk.wire, message, 4, until_ms)
	    && rk_get32(message) >= 16 && rk_get32(message) <= MESSAGE_BYTES
	    && cmd_wire_recv(&zk.wire, message, rk_get32(message), until_ms);
	zk.claimed = zk.claimed && zk.connected;
	if (!zk.connected)
		cmd_wire_close(&zk.wire);
	return zk.connected;
}

static enum claim
claim(void)
{
	uint8_t message[MESSAGE_BYTES];
	bool resolved = false;

	put_int(put_int(message + 4, (uint32_t)PING_XID), PING);
	if (zk.claimed && exchange(message, 12))
		return CLAIMED;
	for (uint32_t i = 0; i < zk.servers && !zk.connected; i++) {
		int error;
		memset(message, 0, sizeof message);
		rk_put32(message + 16, SESSION_MS);
		rk_put32(message + 28, 16);
		if (cmd_wire_dial(&zk.wire, zk.server[i].host, zk.server[i].port, REQUEST_MS, &error) && exchange(message, 49))
			zk.session_ms = rk_min(rk_get32(message + 4), (uint32_t)SESSION_MAX_MS);
		resolved |= error == 0;
	}
	if (!zk.connected)
		return resolved ? UNREACHABLE : UNUSABLE;
	uint8_t *to = put_int(put_int(message + 4, 1), CREATE);
	to = put_text(put_text(to, zk.path), "");
	to = put_text(put_text(put_int(put_int(to, 1), READ_PERMISSION), "world"), "anyone");
	if (!exchange(message, (size_t)(put_int(to, EPHEMERAL) - message)))
		return UNREACHABLE;
	int32_t error = (int32_t)rk_get32(message + 12);
	zk.claimed = error == 0;
	return zk.claimed ? CLAIMED : error == NODE_EXISTS ? TAKEN : UNUSABLE;
}

/* ZooKeeper may still be starting, and the znode of this container's predecessor lasts until its session expires. */
static enum claim
claim_patiently(void)
{
	int64_t until_ms = cmd_now_ms() + START_MS;
	bool was_taken = false;

	for (;; usleep(RETRY_US)) {
		bool last = cmd_now_ms() >= until_ms;
		enum claim result = claim();
		if (result == TAKEN && !was_taken) {
			was_taken = true;
			until_ms = cmd_now_ms() + 2 * zk.session_ms;
		} else if (result == CLAIMED || result == UNUSABLE || last) {
			return result;
		}
	}
}

static void *
keep_claim(void *unused)
{
	for (;;)
		sleep(claim() == UNUSABLE ? 10 : 1);
	return unused;
}

/* A setting with which a single broker could serve no group, or create no topic by default. */
static const struct cmd_setting *
needs_other_brokers(const struct cmd_server *s)
{
	static const char *const keys[] = {"offsets.topic.replication.factor", "default.replication.factor"};

	for (uint32_t i = 0; i < rk_countof(keys); i++) {
		const struct cmd_setting *factor = cmd_vars_find(&s->vars, keys[i]);
		if (factor != NULL && factor->variable != NULL && atoi(conf_text(s->conf, keys[i])) > 1)
			return factor;
	}
	return NULL;
}

bool
cmd_server_is_lone_broker(const struct cmd_server *s, bool is_new, bool test)
{
	const struct cmd_setting *address = cmd_vars_find(&s->vars, "zookeeper.connect"), *factor = needs_other_brokers(s);
	struct cmd_setting prefixed = {.variable = "KAFKA_CFG_ZOOKEEPER_CONNECT"}; /* counts even without Bitnami's rules */
	pthread_t thread;

	if (address == NULL && (prefixed.value = getenv(prefixed.variable)) != NULL)
		address = &prefixed;
	if (!s->vars.alone || address == NULL || *address->value == 0)
		return true;
	if (factor != NULL)
		rk_say(RK_WARN, "%s=%s needs several brokers, but this node is a single-node cluster", factor->variable,
		    factor->value);
	set_addresses(address->value);
	enum claim result = is_new && !test ? claim_patiently() : UNUSABLE;
	if (result == TAKEN) {
		rk_say(RK_ERROR, "another broker already runs with %s=%s. " ADVICE, address->variable, address->value);
		return false;
	}
	if (result != CLAIMED)
		rk_say(RK_WARN, "this node is a single-node cluster, even if other brokers share %s. " ADVICE, address->variable);
	if (!test && !cmd_given(s->a, "daemon") && host_thread_start(&thread, keep_claim, NULL))
		pthread_detach(thread);
	return true;
}
