/* diagnose.c - who may see the doctor's findings in the web console, and how that doctor connects to the cluster.
 *
 * The doctor runs with this node's credentials, because the node does not keep a console user's, and because it must
 * reach the controllers when no broker is serving. A user therefore needs every permission that its requests use. */
#include "protocol/gen/metadata_records.h"
#include "src/access/acl.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/visit.h"

enum { BOOTSTRAP_BROKERS_MAX = 8 };

/* --- authorization */

/* Stricter than a console query, which needs only the one broker that it goes to be open. */
static bool
some_broker_needs_login(struct node *n, const struct access_who *who, struct rk_arena *a)
{
	struct kp_register_broker_record r;
	struct meta_view v;
	bool found = false;

	meta_view_begin(n->image, &v);
	for (int64_t id = 0; !found && meta_broker_next(&v, id, a, &r); id = (int64_t)r.broker_id + 1)
		found = node_visit_needs_login(n, who, &r);
	meta_view_end(&v);
	return found || a->over;
}

const char *
node_doctor_authorize(struct node *n, const struct access_who *who, struct rk_arena *a, bool *transactions)
{
	static const struct {
		struct access_right right;
		const char *denial;
	} needed[] = {
		{ { ACCESS_DESCRIBE, ACCESS_CLUSTER }, "you lack Describe on the cluster" },
		{ { ACCESS_DESCRIBE_CONFIGS, ACCESS_CLUSTER }, "you lack DescribeConfigs on the cluster" },
		{ { ACCESS_DESCRIBE, ACCESS_TOPIC }, "you lack Describe on some topics" },
		{ { ACCESS_DESCRIBE_CONFIGS, ACCESS_TOPIC }, "you lack DescribeConfigs on some topics" },
		{ { ACCESS_DESCRIBE, ACCESS_GROUP }, "you lack Describe on some groups" },
	};
	const struct access_book *acls = n->shared.book;
	const struct rk_str cluster = rk_lit("kafka-cluster");

	if (n->stopping || n->failed || n->ended)
		return "this node is stopping";
	if (some_broker_needs_login(n, who, a))
		return "a broker requires authentication, but this node's rookery.page.listener names a listener "
		    "without authentication";
	if (access_judge(acls, who, ACCESS_DESCRIBE, ACCESS_CLUSTER, cluster).cause == ACCESS_NOT_READY)
		return "this node has not loaded the ACLs yet, so it serves only super users";
	for (uint32_t i = 0; i < rk_countof(needed); i++) {
		struct access_right r = needed[i].right;
		if (r.kind == ACCESS_CLUSTER ? !access_may(acls, who, r.op, r.kind, cluster)
		    : !access_may_all(acls, who, r.op, r.kind))
			return needed[i].denial;
	}
	*transactions = access_may_all(acls, who, ACCESS_READ, ACCESS_TOPIC) /* for DescribeProducers */
	    && access_may_all(acls, who, ACCESS_DESCRIBE, ACCESS_TRANSACTIONAL_ID);
	return NULL;
}

/* --- addresses */

static void
add_address(struct rk_out *o, struct rk_str host, int32_t port)
{
	bool ipv6 = host.len > 0 && memchr(host.at, ':', (size_t)host.len) != NULL;

	if (host.len > 0 && port > 0)
		rk_out_print(o, ipv6 ? "%s[%.*s]:%d" : "%s%.*s:%d", o->bytes > 0 ? "," : "", (int)rk_min(host.len, 255),
		    host.at, port);
}

/* The advertised address may be the fault to find, so the bound one is used. With TLS or SASL it is only the fallback,
 * because certificates and Kerberos principals are for the advertised name. */
static void
add_own_listener(struct rk_out *o, const struct conf_listener *l)
{
	bool wildcard = l->host[0] == '\0' || strcmp(l->host, "0.0.0.0") == 0 || strcmp(l->host, "::") == 0;
	const char *bound = wildcard ? "localhost" : l->host;
	bool same = l->advertised_host != NULL && strcmp(l->advertised_host, bound) == 0
	    && l->advertised_port == l->port;

	if (l->protocol == CONF_PLAINTEXT) {
		add_address(o, rk_str_of(bound), l->port);
		return;
	}
	add_address(o, rk_str_of(l->advertised_host), l->advertised_port);
	if (!same)
		add_address(o, rk_str_of(bound), l->port);
}

static void
add_brokers(struct node *n, struct rk_out *o, const char *listener, struct rk_arena *a)
{
	struct kp_register_broker_record r;
	struct meta_view v;
	int count = 0;

	meta_view_begin(n->image, &v);
	for (int64_t id = 0; count < BOOTSTRAP_BROKERS_MAX && meta_broker_next(&v, id, a, &r); id = r.broker_id + 1LL)
		for (int32_t i = 0; i < r.end_points.len && !r.fenced; i++) {
			struct rk_str name = r.end_points.at[i].name;
			if (!rk_str_is_nocase(name, listener))
				continue;
			add_address(o, r.end_points.at[i].host, r.end_points.at[i].port);
			count++;
		}
	meta_view_end(&v);
}

static void
add_controllers(const struct conf *c, struct rk_out *o, const struct conf_listener *l)
{
	if (c->is_controller && l->host != NULL)
		add_own_listener(o, l);
	for (uint32_t i = 0; i < c->voter_count; i++)
		add_address(o, rk_str_of(c->voter[i].host), c->voter[i].port);
	for (uint32_t i = 0; i < c->bootstrap_count; i++)
		add_address(o, rk_str_of(c->bootstrap[i].host), c->bootstrap[i].port);
}

/* --- credentials */

/* In the syntax of Java's properties. A null value is left out. */
static void
add_property(struct rk_out *o, const char *key, struct rk_str value)
{
	if (value.len < 0)
		return;
	rk_out_print(o, "%s=", key);
	for (int32_t i = 0; i < value.len; i++) {
		uint8_t c = (uint8_t)value.at[i];
		if (c < ' ' || c == '\\' || (c == ' ' && i == 0))
			rk_out_print(o, "\\u%04x", c);
		else
			rk_out_put(o, &c, 1);
	}
	rk_out_put(o, "\n", 1);
}

static void
add_credentials(const struct conf *c, struct rk_out *o, const struct conf_listener *l, bool controllers)
{
	const char *mechanism = !conf_logs_in(l) ? NULL
	    : conf_text(c, controllers ? "sasl.mechanism.controller.protocol" : "sasl.mechanism.inter.broker.protocol");
	enum access_mechanism m;
	uint32_t count;
	const struct conf_row *rows = conf_rows(CONF_BROKERS, &count);

	add_property(o, "security.protocol", rk_str_of(conf_security_name(l->protocol)));
	if (c->rookery_ssl_allow_weak_certificates)
		add_property(o, "rookery.ssl.allow.weak.certificates", rk_lit("true"));
	for (uint32_t i = 0; i < count; i++) {
		const char *key = rows[i].name;
		bool tls = strncmp(key, "ssl.", 4) == 0;
		if (tls || (mechanism != NULL && strncmp(key, "sasl.", 5) == 0 && strcmp(key, "sasl.jaas.config") != 0))
			add_property(o, key, rk_str_of(conf_listener_value(c, l, tls ? NULL : mechanism, key)));
	}
	add_property(o, "sasl.mechanism", rk_str_of(mechanism));
	if (mechanism != NULL && access_mechanism_of(rk_str_of(mechanism), &m))
		add_property(o, "sasl.jaas.config", node_jaas(c, l->name, m));
}

bool
node_doctor_connection(struct node *n, struct rk_arena *a, struct node_doctor_connection *to)
{
	const struct conf *c = n->conf;
	struct rk_out addresses, properties;
	struct conf_listener l;

	rk_out_init(&addresses, a);
	rk_out_init(&properties, a);
	/* A broker that is not ready accepts connections, but does not respond. */
	if (c->is_broker && n->ready && conf_reaches(c, false, &l))
		add_own_listener(&addresses, &l);
	else if (!c->is_broker && node_quorum_led(n) && conf_reaches(c, false, &l))
		add_brokers(n, &addresses, l.name, a);
	to->controllers = addresses.bytes == 0;
	if (to->controllers && conf_reaches(c, true, &l))
		add_controllers(c, &addresses, &l);
	if (addresses.bytes == 0)
		return false;
	if (l.protocol != CONF_PLAINTEXT)
		add_credentials(c, &properties, &l, to->controllers);
	to->addresses = rk_arena_str(a, rk_out_flat(&addresses, a)).at;
	to->properties = rk_arena_str(a, properties.bytes > 0 ? rk_out_flat(&properties, a) : rk_lit(""));
	return !a->over;
}
