/* server_bitnami.c - the settings that Bitnami's image derives from its certificates and its variables for users.
 *
 * All of them are defaults, so an explicit config wins. That image's well-known default passwords do not exist here. */
#include <ctype.h>
#include "src/cmd/server/server_vars.h"

#define WRONG(e, ...) ((e)->errors++, rk_say(RK_ERROR, __VA_ARGS__))
#define TEXT(e, ...) (rk_arena_print((e)->arena, __VA_ARGS__).at)

struct user {
	const char *variable; /* of the password */
	const char *name, *password;
};
struct users {
	struct user client[CMD_VARS_USERS], broker, controller;
	uint32_t clients;
};

static const char *const mechanisms[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"};

static const char *
with_case(struct cmd_vars *e, const char *text, int (*convert)(int))
{
	char *copy = (char *)TEXT(e, "%s", text);

	for (char *c = copy; *c != 0; c++)
		*c = (char)convert((unsigned char)*c);
	return copy;
}

/* The text of a file that the variable requires; NULL without a path, or after an error. */
static const char *
content(struct cmd_vars *e, const char *variable, const char *path)
{
	struct rk_str why = RK_STR_NULL;

	if (path == NULL)
		return NULL;
	struct rk_str text = e->world->file(e->world->arg, path, e->arena, &why);
	if (why.len < 0)
		return rk_arena_str(e->arena, rk_str_trim(text)).at;
	WRONG(e, "%s: %.*s", variable, why.len, why.at);
	return NULL;
}

/* NAME_FILE goes before NAME. */
static const char *
value_of(struct cmd_vars *e, const char *name, const char *otherwise)
{
	const char *file = TEXT(e, "%s_FILE", name), *value = content(e, file, cmd_vars_variable(e, file));

	if (value == NULL)
		value = cmd_vars_variable(e, name);
	return value != NULL && *value != 0 ? value : otherwise;
}

/* The path of a file in one of the configuration directories, or NULL. */
static const char *
mounted(struct cmd_vars *e, const char *name)
{
	const char *path = TEXT(e, "/bitnami/kafka/config/%s", name);

	if (!e->world->exists(e->world->arg, path))
		path = TEXT(e, "/opt%s", path);
	return e->world->exists(e->world->arg, path) ? path : NULL;
}

static void
add_certificates(struct cmd_vars *e)
{
	static const char type_name[] = "KAFKA_TLS_TYPE", password_name[] = "KAFKA_CERTIFICATE_PASSWORD";
	const char *type = with_case(e, value_of(e, type_name, "JKS"), toupper), *password = value_of(e, password_name, NULL);
	bool pem = strcmp(type, "PEM") == 0;
	const char *keys = mounted(e, pem ? "certs/kafka.keystore.pem" : "certs/kafka.keystore.jks");
	const char *trusted = value_of(e, "KAFKA_TLS_TRUSTSTORE_FILE",
	    mounted(e, pem ? "certs/kafka.truststore.pem" : "certs/kafka.truststore.jks"));

	if (!pem && strcmp(type, "JKS") != 0)
		WRONG(e, "%s is %s: use JKS or PEM", type_name, type);
	cmd_vars_default(e, "KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", value_of(e, "KAFKA_TLS_CLIENT_AUTH", "required"));
	cmd_vars_default(e, type_name, "ssl.keystore.type", type);
	cmd_vars_default(e, type_name, "ssl.truststore.type", type);
	cmd_vars_default(e, password_name, "ssl.key.password", password);
	if (cmd_vars_value(e, "ssl.truststore.certificates", NULL) == NULL)
		cmd_vars_default(e, "KAFKA_TLS_TRUSTSTORE_FILE", "ssl.truststore.location", trusted);
	if (!pem) {
		cmd_vars_default(e, type_name, "ssl.keystore.location", keys);
		if (cmd_vars_value(e, "ssl.keystore.location", NULL) != NULL)
			cmd_vars_default(e, password_name, "ssl.keystore.password", password);
		if (cmd_vars_value(e, "ssl.truststore.location", NULL) != NULL)
			cmd_vars_default(e, password_name, "ssl.truststore.password", password);
	} else if (cmd_vars_value(e, "ssl.keystore.location", NULL) == NULL) {
		cmd_vars_default(e, type_name, "ssl.keystore.certificate.chain", content(e, type_name, keys));
		cmd_vars_default(e, type_name, "ssl.keystore.key", content(e, type_name, mounted(e, "certs/kafka.keystore.key")));
	}
}

/* The listener's value of a key, or else the node's, or "". */
static const char *
listener_value(struct cmd_vars *e, const char *listener, const char *key)
{
	return cmd_vars_value(e, with_case(e, TEXT(e, "listener.name.%s.%s", listener, key), tolower),
	    cmd_vars_value(e, key, ""));
}

/* Without a trust store, the system's CAs would vouch for clients. */
static void
check_trust_store(struct cmd_vars *e, const char *listener)
{
	const char *auth = !cmd_vars_listener_uses(e, listener, "SASL") ? listener_value(e, listener, "ssl.client.auth")
	    : cmd_vars_value(e, with_case(e, TEXT(e, "listener.name.%s.ssl.client.auth", listener), tolower), "none");

	if (strcasecmp(auth, "none") != 0 && *listener_value(e, listener, "ssl.truststore.location") == 0
	    && *listener_value(e, listener, "ssl.truststore.certificates") == 0)
		WRONG(e, "listener %s has no trust store: mount kafka.truststore.jks or .pem in /bitnami/kafka/config/certs, set "
		    "KAFKA_TLS_TRUSTSTORE_FILE, or set KAFKA_TLS_CLIENT_AUTH=none", listener);
}

static struct user
user_of(struct cmd_vars *e, const char *variable, const char *name, const char *password)
{
	if (password != NULL && strpbrk(TEXT(e, "%s%s", name, password), "\"\\\n") != NULL)
		WRONG(e, "%s: a password or its user's name contains a double quote, a backslash or a line break", variable);
	return (struct user){variable, name, password};
}

static void
read_users(struct cmd_vars *e, struct users *u)
{
	const char *given = value_of(e, "KAFKA_CLIENT_PASSWORDS", "");
	char *names = (char *)TEXT(e, "%s", value_of(e, "KAFKA_CLIENT_USERS", *given != 0 ? "user" : ""));
	char *passwords = (char *)TEXT(e, "%s", given), *more_names, *more_passwords;
	const char *name = strtok_r(names, ",; ", &more_names), *password = strtok_r(passwords, ",; ", &more_passwords);

	while (name != NULL && password != NULL && u->clients < CMD_VARS_USERS) {
		u->client[u->clients++] = user_of(e, "KAFKA_CLIENT_PASSWORDS", name, password);
		name = strtok_r(NULL, ",; ", &more_names);
		password = strtok_r(NULL, ",; ", &more_passwords);
	}
	if (name != NULL || password != NULL)
		WRONG(e, "KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS need the same number of items, at most %d", CMD_VARS_USERS);
	u->broker = user_of(e, "KAFKA_INTER_BROKER_PASSWORD", value_of(e, "KAFKA_INTER_BROKER_USER", "user"),
	    value_of(e, "KAFKA_INTER_BROKER_PASSWORD", NULL));
	u->controller = user_of(e, "KAFKA_CONTROLLER_PASSWORD", value_of(e, "KAFKA_CONTROLLER_USER", "controller_user"),
	    value_of(e, "KAFKA_CONTROLLER_PASSWORD", NULL));
}

static void
add_scram(struct cmd_vars *e, const char *mechanism, const struct user *user)
{
	if (user->password == NULL)
		return;
	rk_assert(e->scrams < rk_countof(e->scram));
	if (strchr(user->password, ',') != NULL)
		WRONG(e, "%s: a password for SCRAM cannot contain a comma", user->variable);
	e->scram[e->scrams++] = TEXT(e, "%s=[name=%s,password=%s]", mechanism, user->name, user->password);
}

/* self: the user as which this node connects to the listener on other nodes, or NULL. */
static void
add_jaas(struct cmd_vars *e, const struct users *u, const char *listener, const char *mechanism,
    const struct user *self)
{
	const char *key = with_case(e, TEXT(e, "listener.name.%s.%s.sasl.jaas.config", listener, mechanism), tolower);
	bool plain = strcmp(mechanism, "PLAIN") == 0;
	const char *text = TEXT(e, "org.apache.kafka.common.security.%sLoginModule required",
	    plain ? "plain.Plain" : "scram.Scram");

	if (cmd_vars_value(e, key, NULL) != NULL)
		return;
	if (self != NULL && self->password == NULL) {
		WRONG(e, "listener %s uses SASL between nodes: set %s, which has no default", listener, self->variable);
		return;
	}
	for (uint32_t i = 0; plain && self != &u->controller && i < u->clients; i++)
		if (self == NULL || strcmp(self->name, u->client[i].name) != 0)
			text = TEXT(e, "%s \"user_%s\"=\"%s\"", text, u->client[i].name, u->client[i].password);
	if (self != NULL)
		text = TEXT(e, "%s username=\"%s\" password=\"%s\"", text, self->name, self->password);
	if (self != NULL && plain)
		text = TEXT(e, "%s \"user_%s\"=\"%s\"", text, self->name, self->password);
	cmd_vars_default(e, self != NULL ? self->variable : "KAFKA_CLIENT_USERS", key, TEXT(e, "%s;", text));
}

static void
add_listener_users(struct cmd_vars *e, const struct users *u, const char *listener)
{
	const char *key = with_case(e, TEXT(e, "listener.name.%s.sasl.enabled.mechanisms", listener), tolower);
	const char *inter_broker = cmd_vars_value(e, "inter.broker.listener.name",
	    cmd_vars_value(e, "security.inter.broker.protocol", ""));
	const struct user *self = strcasecmp(listener, inter_broker) == 0 ? &u->broker : NULL;

	if (strcasestr(TEXT(e, ",%s,", cmd_vars_value(e, "controller.listener.names", "")),
	    TEXT(e, ",%s,", listener)) != NULL) {
		self = &u->controller;
		cmd_vars_default(e, NULL, key, cmd_vars_value(e, "sasl.mechanism.controller.protocol", NULL));
	}
	const char *enabled = cmd_vars_value(e, key, cmd_vars_value(e, "sasl.enabled.mechanisms", ""));
	for (uint32_t i = 0; i < rk_countof(mechanisms) && e->errors == 0; i++)
		if (strstr(enabled, mechanisms[i]) != NULL)
			add_jaas(e, u, listener, mechanisms[i], self);
}

static void
add_users(struct cmd_vars *e, const char *const *listener, uint32_t count)
{
	struct users u = {0};

	read_users(e, &u);
	if (u.clients == 0 && u.broker.password == NULL && u.controller.password == NULL) {
		rk_say(RK_INFO, "KAFKA_CLIENT_PASSWORDS is not set, and Bitnami's default user is not created");
		return;
	}
	cmd_vars_default(e, NULL, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
	for (uint32_t i = 0; i < count && mounted(e, "kafka_jaas.conf") == NULL; i++)
		add_listener_users(e, &u, listener[i]);
	for (const char *const *m = mechanisms + 1; m < mechanisms + rk_countof(mechanisms); m++) {
		for (uint32_t i = 0; i < u.clients && strstr(cmd_vars_value(e, "sasl.enabled.mechanisms", ""), *m) != NULL; i++)
			add_scram(e, *m, &u.client[i]);
		if (strcmp(cmd_vars_value(e, "sasl.mechanism.inter.broker.protocol", ""), *m) == 0)
			add_scram(e, *m, &u.broker);
		if (strcmp(cmd_vars_value(e, "sasl.mechanism.controller.protocol", ""), *m) == 0)
			add_scram(e, *m, &u.controller);
	}
}

void
cmd_bitnami_secure(struct cmd_vars *e)
{
	const char *all = TEXT(e, "%s,%s", cmd_vars_value(e, "listeners", ""),
	    cmd_vars_value(e, "controller.listener.names", ""));
	const char *with_sasl[CONF_LISTENERS];
	char **name;
	uint32_t count = cmd_split(e->arena, all, ',', &name), sasl_count = 0;
	bool tls = false;

	for (uint32_t i = 0; i < count && i < CONF_LISTENERS; i++) {
		name[i][strcspn(name[i], ":")] = 0;
		if (strchr(name[i], '=') != NULL)
			continue; /* it cannot be part of a key */
		if (cmd_vars_listener_uses(e, name[i], "SASL"))
			with_sasl[sasl_count++] = name[i];
		if (!cmd_vars_listener_uses(e, name[i], "SSL"))
			continue;
		const char *variable = with_case(e, TEXT(e, "KAFKA_TLS_%s_CLIENT_AUTH", name[i]), toupper);
		cmd_vars_default(e, variable, with_case(e, TEXT(e, "listener.name.%s.ssl.client.auth", name[i]), tolower),
		    cmd_vars_variable(e, variable));
		tls = true;
	}
	for (char *const *v = e->all; tls && *v != NULL; v++) {
		const char *end = strstr(*v, "_CLIENT_AUTH=");
		if (strncmp(*v, "KAFKA_TLS_", 10) != 0 || end == NULL || end <= *v + 10)
			continue;
		const char *key = with_case(e, TEXT(e, "listener.name.%.*s.ssl.client.auth", (int)(end - *v - 10), *v + 10), tolower);
		if (cmd_vars_value(e, key, NULL) == NULL)
			rk_say(RK_WARN, "%.*s is ignored: it is empty, or names no listener with TLS", (int)strcspn(*v, "="), *v);
	}
	if (tls)
		add_certificates(e);
	for (uint32_t i = 0; i < count && i < CONF_LISTENERS && e->errors == 0; i++)
		if (cmd_vars_listener_uses(e, name[i], "SSL"))
			check_trust_store(e, name[i]);
	if (sasl_count > 0)
		add_users(e, with_sasl, sasl_count);
}
