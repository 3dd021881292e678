/* misnamed.c - keys that ask for protection and have no effect because of their names.
 *
 * An unknown key is normally a warning. It is an error if it is recognizably a key that restricts access (misspelled,
 * in upper case, with a foreign prefix, or for the wrong listener) and the restriction is not in force, but would be
 * with the correct name. A stored dynamic config never stops a start, because it is loaded later. It keeps added
 * listeners closed instead (conf_new_demand). */
#include "base/formats/text.h"
#include "src/config/guard.h"
#include "src/config/inside.h"
#include "src/config/network/listeners.h"

enum { TYPOS = 2, NAME_BYTES = RK_TEXT_NEAR + 1 };
static const char client_auth[] = "ssl.client.auth", listener_prefix[] = "listener.name.";

static const struct restriction {
	const char *key;
	const char *lax; /* the value that restricts nothing */
} restrictions[] = {
	{ "alter.config.policy.class.name", "" },
	{ "authorizer.class.name", "" },
	{ "connections.max.reauth.ms", "0" },
	{ "create.topic.policy.class.name", "" },
	{ "listener.security.protocol.map", "" },
	{ "rookery.audit", "false" },
	{ "rookery.oauthbearer.groups.claim", "" },
	{ "rookery.user.groups.enable", "false" },
	{ "sasl.enabled.mechanisms", "" },
	{ "security.inter.broker.protocol", "PLAINTEXT" },
	{ "ssl.cipher.suites", "" },
	{ client_auth, "none" },
	{ "ssl.enabled.protocols", "" },
	{ "ssl.truststore.certificates", "" },
	{ "ssl.truststore.location", "" },
};

/* What the author of a key meant. */
struct intent {
	const struct restriction *restriction;
	char scope[NAME_BYTES]; /* the listener's name, normalized, and perhaps a mechanism's; "": all listeners */
	const struct conf_listener *listener; /* NULL: the scope names none of this node's */
};

/* Lower case, with dots for underscores and dashes. */
static void
normalize(const char *name, char to[NAME_BYTES])
{
	rk_str_copy(to, NAME_BYTES, rk_str_of(name));
	for (char *p = to; *p != '\0'; p++)
		*p = (char)(*p >= 'A' && *p <= 'Z' ? *p + 32 : *p == '_' || *p == '-' ? '.' : *p);
}

static const char *
skip(const char *text, const char *prefix)
{
	return conf_begins(rk_str_of(text), prefix) ? text + strlen(prefix) : text;
}

static const struct restriction *
restriction_like(const char *key)
{
	if (strcmp(key, "tls.client.auth") == 0 || strcmp(key, "ssl.client.authentication") == 0)
		key = client_auth; /* its names in other distributions of Kafka */
	for (size_t i = 0; i < rk_countof(restrictions); i++) /* the lengths rule out most keys cheaply */
		if (strlen(key) <= strlen(restrictions[i].key) + TYPOS && strlen(restrictions[i].key) <= strlen(key) + TYPOS
		    && rk_text_apart(key, restrictions[i].key) <= TYPOS)
			return &restrictions[i];
	return NULL;
}

/* The listener of exactly that name, else the one whose name is followed by a mechanism's. */
static const struct conf_listener *
listener_in(const struct conf *c, const char *scope)
{
	const struct conf_listener *found = NULL;
	char name[NAME_BYTES];

	for (uint32_t i = 0; i < c->listener_count; i++) {
		normalize(c->listener[i].name, name);
		const char *rest = skip(scope, name);
		if (rest != scope && *rest == '\0')
			return &c->listener[i];
		if (rest != scope && *rest == '.')
			found = &c->listener[i];
	}
	return found;
}

/* False: the name resembles no key that restricts access. */
static bool
read_intent(const struct conf *c, const char *name, struct intent *to)
{
	char normal[NAME_BYTES];

	normalize(name, normal);
	const char *key = skip(skip(normal, "kafka."), "cfg."), *dot = strchr(key, '.');
	*to = (struct intent){ .restriction = restriction_like(key) };
	if (to->restriction != NULL || dot == NULL || !conf_begins(rk_str_of(key), "list"))
		return to->restriction != NULL;
	const char *scope = skip(skip(dot + 1, "name."), "names.");
	for (dot = strchr(scope, '.'); dot != NULL; dot = strchr(dot + 1, '.'))
		if ((to->restriction = restriction_like(dot + 1)) != NULL) {
			rk_str_copy(to->scope, sizeof to->scope, (struct rk_str){ scope, (int32_t)(dot - scope) });
			to->listener = listener_in(c, to->scope);
			return true;
		}
	return false;
}

/* Whether the key is correctly named for a listener of other nodes, as in a file that all nodes share. */
static bool
for_other_nodes(const struct conf *c, const char *name)
{
	char listener[NAME_BYTES];
	const char *rest = skip(name, listener_prefix);

	rk_str_copy(listener, sizeof listener, (struct rk_str){ rest, (int32_t)strcspn(rest, ".") });
	for (uint32_t i = 0; i < c->listener_count; i++)
		if (strcasecmp(c->listener[i].name, listener) == 0)
			return false;
	return rest != name && conf_protocol(c, listener) >= 0;
}

/* Whether a key for all listeners belongs to TLS or SASL, and this node neither accepts nor makes such connections. */
static bool
for_unused_protocol(const struct conf *c, const struct intent *in)
{
	struct rk_str key = rk_str_of(in->restriction->key);
	bool tls = conf_begins(key, "ssl."), sasl = conf_begins(key, "sasl.") || rk_str_is(key, "connections.max.reauth.ms");
	bool (*uses)(const struct conf_listener *) = tls ? conf_listener_has_tls : conf_logs_in;
	struct conf_listener remote;

	if (in->scope[0] != '\0' || (!tls && !sasl))
		return false;
	for (uint32_t i = 0; i < c->listener_count; i++)
		if (uses(&c->listener[i]))
			return false;
	return !(conf_reaches(c, true, &remote) && uses(&remote)) && !(conf_reaches(c, false, &remote) && uses(&remote));
}

/* Example files for Kafka often have ssl.enabled.mechanisms next to sasl.enabled.mechanisms. The operator has chosen
 * the mechanisms then, and every SASL listener authenticates its clients whichever list applies. */
static bool
mechanisms_are_chosen(const struct conf *c, const struct intent *in)
{
	const char *key = in->restriction->key;

	return in->scope[0] == '\0' && strcmp(key, "sasl.enabled.mechanisms") == 0
	    && c->slot[conf_index(conf_row_find(CONF_BROKERS, rk_str_of(key)))].file != NULL;
}

static bool
in_force(const struct conf *c, const struct conf_extra *e, const char *value, const struct intent *in)
{
	const struct conf_listener *l = in->listener;
	const char *key = in->restriction->key;
	bool certificates = key == client_auth && strcasecmp(value, "required") == 0;

	if (certificates && l != NULL)
		return conf_wants_certificate(c, l);
	if (l == NULL && in->scope[0] != '\0') { /* a typo, or a leftover of a listener that was removed */
		for (uint32_t i = 0; i < c->listener_count; i++) {
			char name[NAME_BYTES];
			l = &c->listener[i];
			normalize(l->name, name);
			if (certificates ? conf_listener_has_tls(l) && !conf_wants_certificate(c, l)
			    : rk_text_apart(name, in->scope) <= 1)
				return false;
		}
		return true;
	}
	if (l != NULL && conf_listener_row(rk_str_of(e->name)) != NULL) {
		char prefix[NAME_BYTES];
		snprintf(prefix, sizeof prefix, "%s%.200s.", listener_prefix, l->name);
		size_t len = strlen(prefix);
		if (strncasecmp(e->name, prefix, len) == 0 && strcspn(e->name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") >= len)
			return true; /* it is named correctly */
	}
	const char *effective = l != NULL ? conf_listener_value(c, l, NULL, key) : conf_text(c, key);
	return effective != NULL && strcasecmp(effective, value) == 0;
}

static void
report(const struct conf_extra *e, const struct intent *in, enum rk_level level, struct conf_notes *notes)
{
	const struct conf_listener *l = in->listener;
	const char *key = in->restriction->key;
	char where[512], advice[600];

	if (l != NULL && key == client_auth && !conf_listener_has_tls(l)) {
		snprintf(advice, sizeof advice, "listener %s uses %s, which has no certificates; map it to SSL or SASL_SSL "
		    "in listener.security.protocol.map", l->name, conf_security_name(l->protocol));
	} else if (l != NULL) {
		snprintf(advice, sizeof advice, "write %s%s.%s", listener_prefix, l->name, key);
		for (char *p = advice; *p != '\0'; p++)
			*p = (char)(*p >= 'A' && *p <= 'Z' ? *p + 32 : *p);
	} else if (in->scope[0] != '\0') {
		snprintf(advice, sizeof advice, "this node has no listener %s; correct the listener's name", in->scope);
	} else {
		snprintf(advice, sizeof advice, "write %s", key);
	}
	snprintf(where, sizeof where, "%s:%" PRIu32, notes->file, e->line);
	conf_say(notes, level, e->line > 0 ? where : "--override", "%s looks like a security setting but has no effect: %s, "
	    "or remove the key", e->name, advice);
}

uint32_t
conf_misnamed_protection(const struct conf *c, enum rk_level level, struct conf_notes *notes)
{
	uint32_t count = 0;
	struct intent in;

	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next) {
		const char *value = read_intent(c, e->name, &in) ? conf_text(c, e->name) : NULL;
		if (value == NULL || value[0] == '\0' || strcasecmp(value, in.restriction->lax) == 0
		    || for_other_nodes(c, e->name) || in_force(c, e, value, &in)
		    || for_unused_protocol(c, &in) || mechanisms_are_chosen(c, &in))
			continue;
		report(e, &in, level, notes);
		count++;
	}
	return count;
}
