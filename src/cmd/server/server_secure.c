/* server_secure.c - what rookery server -t says of certificates, logins and super users: what other nodes and clients
 * will refuse, and who may do everything whom perhaps nobody meant. All of it is advice: the node would start. */
#include "src/access/acl.h"
#include "src/access/authn/jaas.h"
#include "src/access/authn/subject.h"
#include "src/cmd/server/server.h"
#include "src/host/host.h"
#include "src/node/auth/auth.h"

struct look {
	const struct conf *c;
	const struct host_secure *secure;
	struct rk_arena *arena;
	struct access_book *super; /* has super.users alone */
};

/* What the listener does with certificates of those who connect: "none", "requested" or "required". */
static const char *
asks(const struct conf *c, const struct conf_listener *l)
{
	const char *auth = l->protocol == CONF_SSL ? conf_listener_value(c, l, NULL, "ssl.client.auth") : NULL;

	return auth == NULL || auth[0] == '\0' ? "none" : auth;
}

/* --- certificates */

/* The name in advertised.listeners is looked at whenever a certificate is read; voters are told apart from it. */
static void
check_voter(const struct look *k, const struct conf_listener *l, const struct host_secured *s, const char *host)
{
	const char *way = conf_listener_value(k->c, l, NULL, "ssl.endpoint.identification.algorithm");

	if ((way != NULL && way[0] == '\0') || host_own_named(s, host))
		return;
	rk_say(RK_WARN, "listener %s: controller.quorum.voters lists this node as %s, which is not a subject "
	    "alternative name (SAN) of its certificate, so host name verification will fail on other nodes",
	    l->name, host);
}

static void
check_certificate(const struct look *k, const struct conf_listener *l, const struct host_secured *s)
{
	char *orphan = host_own_orphan(s);

	if (orphan != NULL)
		rk_say(RK_WARN, "listener %s: the issuer of the certificate of %s is in neither the key store nor the "
		    "trust store, so clients must trust that issuer directly; add the intermediate CA certificates "
		    "after the node's certificate", l->name, orphan);
	rk_mem_put(orphan);
	for (uint32_t i = 0; i < k->c->voter_count && l->is_controller; i++)
		if (k->c->voter[i].id == k->c->node_id)
			check_voter(k, l, s, k->c->voter[i].host);
}

static void
check_certificates(const struct look *k)
{
	for (uint32_t i = 0; i < k->secure->count; i++)
		for (uint32_t n = 0; n < k->c->listener_count && !k->secure->at[i].dials; n++)
			if (strcmp(k->c->listener[n].name, k->secure->at[i].listener) == 0)
				check_certificate(k, &k->c->listener[n], &k->secure->at[i]);
}

/* --- as whom this node comes to others */

static struct rk_str
by_certificate(const struct look *k, const struct conf_listener *l)
{
	const char *rules = conf_listener_value(k->c, l, NULL, "ssl.principal.mapping.rules");
	struct rk_str why, user = RK_STR_NULL;
	char *subject = NULL;

	for (uint32_t i = 0; i < k->secure->count && subject == NULL; i++)
		if (k->secure->at[i].dials && strcmp(k->secure->at[i].listener, l->name) == 0)
			subject = host_own_subject(&k->secure->at[i]);
	struct access_subjects *all = access_subjects_new(rk_str_of(rules == NULL ? "DEFAULT" : rules), k->arena, &why);
	if (subject != NULL && all != NULL)
		user = access_subject_user(all, rk_str_of(subject), k->arena);
	access_subjects_free(all);
	rk_mem_put(subject);
	return user;
}

static struct rk_str
by_login(const struct look *k, const struct conf_listener *l, bool controllers)
{
	const char *name = conf_text(k->c, controllers ? "sasl.mechanism.controller.protocol"
	    : "sasl.mechanism.inter.broker.protocol");
	enum access_mechanism m;
	struct rk_str user;

	if (name == NULL || !access_mechanism_of(rk_str_of(name), &m))
		return RK_STR_NULL;
	return access_jaas_get(node_jaas(k->c, l->name, m), "", rk_lit("username"), k->arena, &user) ? user : RK_STR_NULL;
}

static void
check_self(const struct look *k, bool controllers)
{
	struct conf_listener l;

	if (!conf_reaches(k->c, controllers, &l) || (!conf_logs_in(&l) && strcmp(asks(k->c, &l), "none") == 0))
		return; /* strangers are told of elsewhere */
	struct rk_str user = conf_logs_in(&l) ? by_login(k, &l, controllers) : by_certificate(k, &l);
	if (user.len < 0)
		return;
	struct access_who *who = access_who_new(rk_arena_print(k->arena, "User:%.*s", user.len, user.at),
	    rk_lit("127.0.0.1:1"));
	if (!access_may(k->super, who, ACCESS_CLUSTER_ACTION, ACCESS_CLUSTER, rk_lit("kafka-cluster")))
		rk_say(RK_WARN, "super.users does not include User:%.*s, the principal with which this node connects "
		    "to %s on listener %s: its requests are denied unless an ACL allows it ClusterAction",
		    user.len, user.at, controllers ? "controllers" : "brokers",
		    l.name);
	access_who_drop(who);
}

/* --- super users */

static bool
may_log_in(const struct look *k, const struct conf_listener *l, struct rk_str name)
{
	struct rk_str password;

	for (int m = 0; m < ACCESS_MECHANISMS; m++)
		if (m != ACCESS_PLAIN && conf_listener_lists(k->c, l, "sasl.enabled.mechanisms",
			access_mechanism_name((enum access_mechanism)m)))
			return true; /* its users are not in the configuration */
	return access_jaas_get(node_jaas(k->c, l->name, ACCESS_PLAIN), "user_", name, k->arena, &password);
}

/* Whole subjects have no blanks behind their commas. */
static bool
may_be_subject(const struct look *k, const struct conf_listener *l, const char *name)
{
	const char *rules = conf_listener_value(k->c, l, NULL, "ssl.principal.mapping.rules");

	return (rules != NULL && strstr(rules, "RULE:") != NULL) || (strchr(name, '=') != NULL && strstr(name, ", ") == NULL);
}

static bool
may_be(const struct look *k, const char *name)
{
	for (uint32_t i = 0; i < k->c->listener_count; i++) {
		const struct conf_listener *l = &k->c->listener[i];
		const char *auth = asks(k->c, l);
		if (conf_logs_in(l) ? may_log_in(k, l, rk_str_of(name))
		    : (strcmp(auth, "required") != 0 && strcmp(name, "ANONYMOUS") == 0)
			|| (strcmp(auth, "none") != 0 && may_be_subject(k, l, name)))
			return true;
	}
	return false;
}

static void
check_super_users(const struct look *k)
{
	const char *all = conf_text(k->c, "super.users");

	for (const char *p = all == NULL ? "" : all, *end; *p != '\0'; p = *end == '\0' ? end : end + 1) {
		p += strspn(p, " ");
		end = p + strcspn(p, ";");
		int len = (int)(end - p);
		while (len > 0 && p[len - 1] == ' ')
			len--;
		struct rk_str one = rk_arena_print(k->arena, "%.*s", len, p);
		if (one.len > 0 && strstr(one.at, ",User:") != NULL) {
			rk_say(RK_WARN,
			    "super.users contains %s as a single principal: separate principals with ';'", one.at);
			continue;
		}
		if (one.len <= 0 || (strncmp(one.at, "User:", 5) == 0 && may_be(k, one.at + 5)))
			continue;
		rk_say(RK_WARN, "super.users contains %s, but no listener of this node can authenticate a client as "
		    "that principal", one.at);
	}
}

/* --- nobody is asked anything */

static bool
is_open(const struct conf *c, const struct conf_listener *l)
{
	return !conf_logs_in(l) && strcmp(asks(c, l), "required") != 0 && strncmp(l->host, "127.", 4) != 0
	    && strcmp(l->host, "::1") != 0 && strcmp(l->host, "localhost") != 0;
}

static void
check_open(const struct look *k)
{
	for (uint32_t i = 0; i < k->c->listener_count; i++)
		if (is_open(k->c, &k->c->listener[i]))
			rk_say(RK_WARN, "listener %s: anyone who can reach port %d has full access: it has no "
			    "authentication, and no authorizer is configured (doc/security.md)",
			    k->c->listener[i].name, k->c->listener[i].port);
}

void
cmd_server_secure(struct cmd_server *s, const struct host_secure *secure)
{
	const char *class = s->conf->authorizer_class_name;
	struct look k = { s->conf, secure, &s->arena, NULL };

	check_certificates(&k);
	if (class == NULL || class[0] == '\0') {
		check_open(&k);
		return;
	}
	k.super = access_book_new(rk_str_of(conf_text(s->conf, "super.users")), false);
	check_self(&k, true);
	if (s->conf->is_broker) { /* a controller's clients come in elsewhere */
		check_self(&k, false);
		check_super_users(&k);
	}
	access_book_free(k.super);
}
