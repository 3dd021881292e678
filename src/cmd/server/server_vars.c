/* server_vars.c - from the variables of Kafka's container image to settings; the names of those that are mistyped. */
#include <ctype.h>
#include "base/formats/text.h"
#include "src/cmd/server/server_vars.h"
#include "src/config/network/addresses.h"

#define PREFIX "KAFKA_"
#define BITNAMI_PREFIX "KAFKA_CFG_"
#define SECRETS "/etc/kafka/secrets/"
enum {
	SLIP = 2,  /* letters that a finger gets wrong */
	QUOTE = 6, /* a shorter value may stand in a message by chance */
	OURS = 48 + 5 * CONF_LISTENERS,  /* settings that are added here and in server_bitnami.c */
	ROOM = 2 * (CMD_VARS_MAX + OURS) /* any of them may be copied for the controller listener */
};

/* What Kubernetes tells of a service. */
#define SERVICE_LINK "(.*_)?(SERVICE_(HOST|PORT.*)|PORT(_[0-9]+_.*)?)"

/* Variables that are no settings: the JVM's and log4j's, and those of a service kafka. */
static const char not_settings[] = "KAFKA_(VERSION|HOME|DEBUG|(.*_)?OPTS|(TOOLS_)?LOG4J_.*|JMX_.*|" SERVICE_LINK ")";

/* Variables of Bitnami's image that are not the name of a config. */
static const char bitnami_own[] =
    "KAFKA_(ENABLE_KRAFT|(KRAFT_)?CLUSTER_ID|INITIAL_CONTROLLERS|CLIENT_LISTENER_NAME"
    "|TLS_(TYPE|TRUSTSTORE_FILE|(.*_)?CLIENT_AUTH)"
    "|(CLIENT_(USERS|PASSWORDS)|(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)|CERTIFICATE_PASSWORD)(_FILE)?)";

/* Names, as keys, that give a node its place in a cluster of several. */
static const char membership[] =
    "(.*[._-])?(controller.quorum|quorum.(voter|bootstrap)|voters|initial.controllers|(process|node).role"
    "|(node|broker).id.(command|file)).*";

/* The keys that Bitnami's image also accepts without CFG_, between spaces. */
static const char bitnami_aliases[] =
    " node.id broker.id process.roles controller.quorum.voters zookeeper.connect zookeeper.connection.timeout.ms"
    " listeners advertised.listeners listener.security.protocol.map inter.broker.listener.name"
    " ssl.endpoint.identification.algorithm socket.send.buffer.bytes socket.receive.buffer.bytes"
    " socket.request.max.bytes message.max.bytes num.network.threads num.io.threads num.recovery.threads.per.data.dir"
    " log.dirs log.retention.hours log.retention.bytes log.segment.bytes log.flush.interval.ms"
    " log.flush.interval.messages log.message.format.version auto.create.topics.enable delete.topic.enable"
    " num.partitions default.replication.factor offsets.topic.replication.factor"
    " transaction.state.log.replication.factor transaction.state.log.min.isr ";

/* Variables that name a file in SECRETS. */
static const struct secret {
	const char *name, *key;
	bool content; /* the value is what stands in the file, not its path */
} secrets[] = {
    {"ssl.keystore.filename", "ssl.keystore.location", false},
    {"ssl.keystore.credentials", "ssl.keystore.password", true},
    {"ssl.key.credentials", "ssl.key.password", true},
    {"ssl.truststore.filename", "ssl.truststore.location", false},
    {"ssl.truststore.credentials", "ssl.truststore.password", true},
};

/* These keys default to 1 on a single node, and on any node with Bitnami's variables. */
static const char *const one_replica[] = {"offsets.topic.replication.factor",
    "transaction.state.log.replication.factor", "transaction.state.log.min.isr",
    "share.coordinator.state.topic.replication.factor", "share.coordinator.state.topic.min.isr"};

/* When a misspelled variable for a key stops the start. Any other misspelling is a warning. */
enum when { ALWAYS, WITH_TLS, WITH_SASL, WITH_AUTHORIZER, WITHOUT_LISTENERS, WITHOUT_ROLES, WITHOUT_QUORUM };
static const struct essential {
	const char *prefix; /* of the key, after a listener's and a mechanism's name */
	enum when when;
} essentials[] = {
    {"listeners", ALWAYS},
    {"listener.security.protocol.map", ALWAYS},
    {"inter.broker.listener.name", ALWAYS},
    {"security.inter.broker.protocol", ALWAYS},
    {"authorizer.class.name", ALWAYS},
    {"principal.builder.class", ALWAYS},
    {"alter.config.policy.class.name", ALWAYS},
    {"create.topic.policy.class.name", ALWAYS},
    {"rookery.audit", ALWAYS},
    {"log.dir", ALWAYS}, /* the node would format the default directory, and leave the volume unused */
    {"metadata.log.dir", ALWAYS},
    {"ssl.", WITH_TLS},
    {"sasl.", WITH_SASL},
    {"connections.max.reauth.ms", WITH_SASL},
    {"delegation.token.", WITH_SASL},
    {"config.providers", WITH_SASL}, /* the text of an unresolved placeholder would be the password */
    {"super.users", WITH_AUTHORIZER},
    {"allow.everyone.if.no.acl.found", WITH_AUTHORIZER},
    {"advertised.listeners", WITHOUT_LISTENERS}, /* the default would be a PLAINTEXT listener */
    {"process.roles", WITHOUT_ROLES},            /* the default would be a cluster of one */
    {"controller.quorum.voters", WITHOUT_QUORUM},
    {"controller.quorum.bootstrap.servers", WITHOUT_QUORUM},
};

#define WRONG(e, ...) ((e)->errors++, rk_say(RK_ERROR, __VA_ARGS__))

/* --- names */

static char *
room(struct rk_arena *a, size_t len)
{
	char *to = rk_arena_get(a, len + 1, 1);

	rk_assert(to != NULL); /* the kernel limits the environment to much less than the arena */
	return to;
}

static const char *
key_of(struct rk_arena *a, const char *name)
{
	char *key = room(a, strlen(name)), *to = key;

	while (*name != 0) {
		size_t run = rk_min(strspn(name, "_."), (size_t)3);
		*to++ = run == 0 ? (char)tolower((unsigned char)*name) : " ._-"[run];
		name += rk_max(run, (size_t)1);
	}
	return key;
}

static const char *
variable_of(struct rk_arena *a, const char *prefix, const char *key)
{
	char *name = room(a, strlen(prefix) + 3 * strlen(key)), *to = stpcpy(name, prefix);

	for (; *key != 0; key++)
		if (strchr("._-", *key) != NULL)
			to = stpcpy(to, *key == '.' ? "_" : *key == '_' ? "__" : "___");
		else
			*to++ = (char)toupper((unsigned char)*key);
	return name;
}

static bool
has_bitnami_prefix(const char *name)
{
	return strncmp(name, BITNAMI_PREFIX, sizeof BITNAMI_PREFIX - 1) == 0;
}

/* Bitnami's image keeps the underscore in the listener names SASL_SSL and SASL_PLAINTEXT. */
static const char *
bitnami_key_of(struct rk_arena *a, const char *name)
{
	static const char start[] = "listener.name.sasl.";
	const char *key = key_of(a, name + sizeof BITNAMI_PREFIX - 1);

	if (strncmp(key, start, sizeof start - 1) != 0)
		return key;
	const char *rest = key + sizeof start - 1;
	if ((strncmp(rest, "ssl.", 4) != 0 && strncmp(rest, "plaintext.", 10) != 0)
	    || conf_row_find(CONF_BROKERS, rk_str_of(rest)) != NULL)
		return key;
	return rk_arena_print(a, "listener.name.sasl_%s", rest).at;
}

static const struct secret *
secret_of(const char *key)
{
	for (uint32_t i = 0; i < rk_countof(secrets); i++)
		if (strcmp(key, secrets[i].name) == 0)
			return &secrets[i];
	return NULL;
}

static bool
is_key(const char *key)
{
	return conf_row_find(CONF_BROKERS, rk_str_of(key)) != NULL || secret_of(key) != NULL;
}

/* The key that was meant by one that is none; NULL: it is one, or no slip. */
static const char *
meant(struct rk_arena *a, const char *key)
{
	static const char listener[] = "listener.name.";
	const char *tail[2] = {key, NULL}, *dot;

	if (strncmp(key, listener, sizeof listener - 1) == 0 && (dot = strchr(key + sizeof listener - 1, '.')) != NULL) {
		tail[0] = dot + 1; /* behind the listener's name, and behind a mechanism's */
		tail[1] = (dot = strchr(tail[0], '.')) == NULL ? NULL : dot + 1;
	}
	if (is_key(tail[0]) || (tail[1] != NULL && is_key(tail[1])))
		return NULL;
	for (uint32_t i = 0; i < 2 && tail[i] != NULL; i++) {
		const char *near = conf_nearest(CONF_BROKERS, rk_str_of(tail[i]));
		if (near != NULL && rk_text_apart(tail[i], near) <= SLIP)
			return rk_arena_print(a, "%.*s%s", (int)(tail[i] - key), key, near).at;
	}
	for (uint32_t i = 0; i < rk_countof(secrets); i++)
		if (rk_text_apart(key, secrets[i].name) <= SLIP)
			return secrets[i].name;
	return NULL;
}

/* The setting that a key with a wrong prefix is meant for; NULL: none. */
static const char *
setting_in(struct rk_arena *a, const char *key)
{
	const char *near = meant(a, key);

	return near != NULL ? near : is_key(key) || strncmp(key, "listener.name.", 14) == 0 ? key : NULL;
}

/* --- misspelled names */

/* The value in "name=value"; NULL if the pair has another name. */
static const char *
value_if_named(const char *pair, const char *name)
{
	size_t len = strlen(name);

	return strncmp(pair, name, len) == 0 && pair[len] == '=' ? pair + len + 1 : NULL;
}

const char *
cmd_vars_variable(const struct cmd_vars *e, const char *name)
{
	const char *value = NULL;

	for (char *const *v = e->all; *v != NULL && value == NULL; v++)
		value = value_if_named(*v, name);
	return value == NULL || *value == 0 ? NULL : value;
}

static bool
is_set(const struct cmd_vars *e, const char *name)
{
	for (char *const *v = e->all; *v != NULL; v++)
		if (value_if_named(*v, name) != NULL)
			return true;
	return false;
}

/* The value of the variable that sets a key of words and dots, in any spelling that key_of accepts. */
static const char *
variable_for(const struct cmd_vars *e, const char *prefix, const char *key)
{
	for (char *const *v = e->all; *v != NULL; v++) {
		if (strncmp(*v, prefix, strlen(prefix)) != 0)
			continue;
		const char *name = *v + strlen(prefix), *k = key;
		while (*k != 0 && *k == (*name == '_' ? '.' : tolower((unsigned char)*name)))
			k++, name++;
		if (*k == 0 && *name == '=')
			return name + 1;
	}
	return NULL;
}

/* The value of the last override of a key, or NULL. */
static const char *
overridden(const struct cmd_vars *e, const char *key)
{
	const char *value = NULL;

	for (uint32_t i = e->overrides; i > 0 && value == NULL; i--)
		value = value_if_named(e->override[i - 1], key);
	return value;
}

/* The text that the command line, the environment or the file has for a key; "" if none has one. It does not depend
 * on which variables have been read so far. */
static const char *
configured(const struct cmd_vars *e, const char *key)
{
	const char *value = overridden(e, key);

	if (value == NULL)
		value = variable_for(e, PREFIX, key);
	if ((value == NULL || *value == 0) && e->bitnami)
		value = variable_for(e, BITNAMI_PREFIX, key);
	if ((value == NULL || *value == 0) && e->file != NULL)
		value = cmd_props_get(e->file, key);
	return value == NULL ? "" : value;
}

/* The next item of a list of "NAME" or "NAME:REST". Returns false at the end of the list. */
static bool
next_item(const char **list, struct rk_str *name, struct rk_str *rest)
{
	size_t len = strcspn(*list, ","), name_len = strcspn(*list, ",:");

	if (**list == 0)
		return false;
	*name = rk_str_trim((struct rk_str){*list, (int32_t)name_len});
	*rest = (struct rk_str){*list + name_len, (int32_t)(len - name_len)};
	*list += len + ((*list)[len] == ',');
	return true;
}

static bool
has_word(struct rk_str text, const char *word)
{
	size_t len = strlen(word);

	for (int32_t at = 0; at + (int32_t)len <= text.len; at++)
		if (strncasecmp(text.at + at, word, len) == 0)
			return true;
	return false;
}

/* Whether the security protocol of a listener in the list contains the word. Protocol maps often have unused entries,
 * so only the entries of these listeners count. A list that cannot be judged here counts as a match. */
static bool
list_uses(const char *list, const char *map, const char *word)
{
	struct rk_str listener, name, protocol;

	if (strpbrk(list, "$\\") != NULL || strpbrk(map, "$\\") != NULL)
		return true; /* placeholders and escapes */
	for (uint32_t count = 0; next_item(&list, &listener, &protocol); count++) {
		bool mapped = false;
		for (const char *entries = map; !mapped && next_item(&entries, &name, &protocol);)
			mapped = name.len == listener.len && strncasecmp(name.at, listener.at, (size_t)name.len) == 0;
		if (count == CONF_LISTENERS || has_word(mapped ? protocol : listener, word))
			return true;
	}
	return false;
}

bool
cmd_vars_listener_uses(const struct cmd_vars *e, const char *listener, const char *word)
{
	return list_uses(listener, configured(e, "listener.security.protocol.map"), word);
}

/* Whether this node accepts or makes connections with "SSL" or "SASL". */
static bool
node_uses(const struct cmd_vars *e, const char *word)
{
	const char *map = configured(e, "listener.security.protocol.map");

	return list_uses(configured(e, "listeners"), map, word) || list_uses(configured(e, "advertised.listeners"), map, word)
	    || list_uses(configured(e, "controller.listener.names"), map, word);
}

static bool
is_quorum_configured(const struct cmd_vars *e)
{
	return *configured(e, "controller.quorum.voters") != 0 || *configured(e, "controller.quorum.bootstrap.servers") != 0;
}

static bool
applies(const struct cmd_vars *e, enum when when)
{
	switch (when) {
	case WITH_TLS: return node_uses(e, "SSL");
	case WITH_SASL: return node_uses(e, "SASL");
	case WITH_AUTHORIZER: return *configured(e, "authorizer.class.name") != 0;
	case WITHOUT_LISTENERS: return *configured(e, "listeners") == 0;
	case WITHOUT_ROLES: return *configured(e, "process.roles") == 0;
	case WITHOUT_QUORUM: return *configured(e, "process.roles") == 0 || (e->bitnami && !is_quorum_configured(e));
	case ALWAYS: break;
	}
	return true;
}

static bool
is_essential(const struct cmd_vars *e, const char *key)
{
	bool scoped = strncmp(key, "listener.name.", 14) == 0;

	if (scoped && strstr(key, ".ssl.client.auth") != NULL)
		return true; /* on a listener without TLS, the correct name is an error too */
	if (strncmp(key, "log.dir.", 8) == 0)
		return false; /* log.dir.failure.timeout.ms names no directory */
	for (const struct essential *row = essentials; row < essentials + rk_countof(essentials); row++) {
		const char *found = strstr(key, row->prefix);
		if ((found == key || (scoped && found != NULL)) && applies(e, row->when))
			return true;
	}
	return false;
}

/* With SASL, Bitnami's variables give credentials only to a listener that is named. */
static bool
is_inter_broker_default(const struct cmd_vars *e, const char *key, const char *text)
{
	static const char name[] = "inter.broker.listener.name", protocol[] = "security.inter.broker.protocol";

	return (strcmp(key, name) == 0 || strcmp(key, protocol) == 0) && strcmp(text, "PLAINTEXT") == 0
	    && *configured(e, name) == 0 && *configured(e, protocol) == 0 && !cmd_vars_listener_uses(e, text, "SASL");
}

/* The same listeners with no host, which means every address. only: the one host to remove, or NULL for any. */
static const char *
without_hosts(struct rk_arena *a, const char *listeners, const char *only)
{
	char *all = room(a, strlen(listeners)), *to = all;

	for (const char *p = listeners; *p != 0;) {
		size_t len = strcspn(p, ",");
		const char *host = memmem(p, len, "://", 3), *port = memrchr(p, ':', len);
		if (host != NULL && port > host
		    && (only == NULL || rk_str_is((struct rk_str){host + 3, (int32_t)(port - host - 3)}, only))) {
			to = mempcpy(to, p, (size_t)(host + 3 - p));
			len -= (size_t)(port - p);
			p = port;
		}
		len += p[len] == ',';
		to = mempcpy(to, p, len);
		p += len;
	}
	return all;
}

static bool
is_listeners_default(const struct cmd_vars *e, const char *key, const char *text)
{
	return strcmp(key, "listeners") == 0 && *configured(e, key) == 0 && strcmp(without_hosts(e->arena, text, "0.0.0.0"),
	    without_hosts(e->arena, configured(e, "advertised.listeners"), NULL)) == 0;
}

/* Reports a variable that was meant for the key (NULL: for CLUSTER_ID). Returns false if the correct variable is set
 * too, because then the similar name has some other purpose. */
static bool
mistyped(struct cmd_vars *e, const char *name, const char *text, const char *key)
{
	const char *prefix = e->bitnami && strstr(name, "_CFG_") != NULL ? BITNAMI_PREFIX : PREFIX;
	const char *right = key == NULL ? "CLUSTER_ID" : variable_of(e->arena, prefix, key);
	const char *plain = key == NULL ? right : variable_of(e->arena, PREFIX, key);

	if (is_set(e, right) || is_set(e, plain))
		return false;
	if (key != NULL && *text != 0 && is_essential(e, key) && !is_inter_broker_default(e, key, text)
	    && !is_listeners_default(e, key, text)) {
		WRONG(e, "the environment variable %s matches no config: use %s, or remove it", name, right);
		return true;
	}
	rk_say(RK_WARN, "the environment variable %s matches no config and is ignored: use %s, or remove it", name, right);
	e->ignored++;
	return true;
}

/* The word, but for one letter or their order. */
static bool
is_nearly(const char *text, const char *word)
{
	return rk_text_apart(text, word) <= 1 || (strlen(text) == strlen(word) && text[strspn(text, word)] == 0);
}

/* A variable of somebody else, unless the slip is in its first word. */
static void
look_at_other(struct cmd_vars *e, const char *name, const char *text)
{
	const char *key = key_of(e->arena, name), *dot = strchrnul(key, '.'), *rest = dot + (*dot != 0);
	const char *first = rk_arena_str(e->arena, (struct rk_str){key, (int32_t)(dot - key)}).at;

	if (e->bitnami && strncmp(rest, "cfg.", 4) == 0)
		rest += 4;
	if (strcmp(key, "clusterid") == 0 || (is_nearly(first, "cluster") && strcmp(rest, "id") == 0))
		(void)mistyped(e, name, text, NULL);
	else if (is_nearly(first, "kafka") && (is_key(rest) || strncmp(rest, "listener.name.", 14) == 0))
		(void)mistyped(e, name, text, rest);
}

/* --- whose rules apply */

static bool
has_bitnami_variable(const struct cmd_vars *e)
{
	for (char *const *v = e->all; *v != NULL; v++)
		if (has_bitnami_prefix(*v))
			return true;
	return cmd_vars_variable(e, "ALLOW_PLAINTEXT_LISTENER") != NULL || cmd_vars_variable(e, "KAFKA_ENABLE_KRAFT") != NULL;
}

bool
cmd_vars_need_bitnami(const struct cmd_vars *e)
{
	rk_assert(!e->bitnami);
	if (!has_bitnami_variable(e))
		return false;
	if (*configured(e, "process.roles") != 0)
		return *configured(e, "controller.listener.names") == 0;
	for (char *const *v = e->all; *v != NULL; v++) {
		const char *is = strchr(*v, '=');
		if (!has_bitnami_prefix(*v) || is == NULL || is[1] == 0 || is - *v > RK_TEXT_NEAR)
			continue;
		const char *name = rk_arena_str(e->arena, (struct rk_str){*v, (int32_t)(is - *v)}).at;
		const char *key = setting_in(e->arena, key_of(e->arena, name + sizeof BITNAMI_PREFIX - 1));
		if (key != NULL && is_essential(e, key) && !is_set(e, variable_of(e->arena, PREFIX, key)))
			return true;
	}
	return is_quorum_configured(e);
}

static bool
defaults_to_bitnami_volume(const struct cmd_vars *e)
{
	return e->data_dir != NULL && strcmp(e->data_dir(true), CMD_BITNAMI_DATA) == 0;
}

/* A node that can start without Bitnami's variables may have run without them, in Kafka's image or in an earlier
 * release. A forgotten one, such as a retention time, must not take effect then. Neither used Bitnami's volume by
 * default. Formatting does not change the result, so a restart keeps the configuration. */
static bool
is_for_bitnami(const struct cmd_vars *e)
{
	if (cmd_vars_need_bitnami(e))
		return true;
	if (*configured(e, "process.roles") != 0 && !is_set(e, BITNAMI_PREFIX "CONTROLLER_LISTENER_NAMES"))
		return false;
	return has_bitnami_variable(e) && e->file == NULL && *configured(e, "log.dirs") == 0 && *configured(e, "log.dir") == 0
	    && defaults_to_bitnami_volume(e);
}

static bool
is_bitnami_alias(const struct cmd_vars *e, const char *key)
{
	return strstr(bitnami_aliases, rk_arena_print(e->arena, " %s ", key).at) != NULL;
}

/* Whether Bitnami's image may have written the data while it ignored this key's variable without CFG_. A setting that
 * protects the node still applies. */
static bool
needs_bitnami_prefix(const struct cmd_vars *e, const char *key)
{
	return e->bitnami && is_key(key) && !is_bitnami_alias(e, key) && strncmp(key, "rookery.", 8) != 0
	    && strncmp(key, "controller.", 11) != 0 && (!is_essential(e, key) || strstr(key, "log.dir") != NULL)
	    && (*configured(e, "log.dirs") != 0 || defaults_to_bitnami_volume(e));
}

/* --- values */

static struct cmd_setting *
find(const struct cmd_vars *e, struct rk_str key)
{
	for (uint32_t i = 0; i < e->count; i++)
		if (rk_str_is(key, e->at[i].key))
			return &e->at[i];
	return NULL;
}

const struct cmd_setting *
cmd_vars_find(const struct cmd_vars *e, const char *key)
{
	return find(e, rk_str_of(key));
}

/* As in Bitnami's image, the name without CFG_ wins only if it is an alias. */
static void
choose(struct cmd_vars *e, struct cmd_setting *s, struct cmd_setting other)
{
	bool replace = has_bitnami_prefix(s->variable) == is_bitnami_alias(e, s->key);

	if (has_bitnami_prefix(s->variable) == has_bitnami_prefix(other.variable)
	    || (is_essential(e, s->key) && variable_for(e, BITNAMI_PREFIX, "process.roles") != NULL)) {
		WRONG(e, "%s and %s both set %s: remove one", s->variable, other.variable, s->key);
		return;
	}
	rk_say(RK_WARN, "%s is ignored, because %s sets %s to another value: remove one",
	    replace ? s->variable : other.variable, replace ? other.variable : s->variable, s->key);
	if (replace)
		*s = other;
}

static void
set(struct cmd_vars *e, const char *variable, const char *key, const char *value)
{
	struct cmd_setting *s = find(e, rk_str_of(key));

	rk_assert(e->count < ROOM + e->overrides);
	if (s == NULL)
		e->at[e->count++] = (struct cmd_setting){variable, key, value};
	else if (strcmp(s->value, value) != 0)
		choose(e, s, (struct cmd_setting){variable, key, value});
}

struct unescaping {
	struct rk_arena *arena;
	const char *value;
};

static void
take_value(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	struct unescaping *u = arg;

	(void)key;
	(void)line;
	u->value = rk_arena_str(u->arena, value).at;
}

/* Kafka's image writes the text into a properties file, so people have escaped it for one. There a bare line's end
 * would cut the value off; here it belongs to it. NULL: a malformed \uXXXX. */
static const char *
value_of(struct rk_arena *a, const char *text)
{
	char *line = room(a, 2 + 2 * strlen(text)), *to = stpcpy(line, "v=");
	struct unescaping u = {a, NULL};
	bool escaped = false;
	uint32_t bad;

	for (; *text != 0; text++) {
		if (*text == '\r')
			continue;
		if (*text == '\n' && !escaped)
			to = stpcpy(to, "\\n");
		else
			*to++ = *text;
		escaped = *text == '\\' && !escaped;
	}
	return conf_properties(rk_str_of(line), a, take_value, &u, &bad) ? u.value : NULL;
}

static void
take_secret(struct cmd_vars *e, const char *name, const struct secret *s, const char *file)
{
	const char *path = rk_arena_print(e->arena, SECRETS "%s", file).at;
	struct rk_str why = RK_STR_NULL, value = rk_str_of(path);

	if (s->content)
		value = e->world->file(e->world->arg, path, e->arena, &why);
	else if (!e->world->exists(e->world->arg, path))
		why = rk_arena_print(e->arena, "%s does not exist", path);
	if (why.len >= 0 && !node_uses(e, "SSL"))
		rk_say(RK_WARN, "%s is ignored, because no listener uses TLS: %.*s", name, why.len, why.at);
	else if (why.len >= 0)
		WRONG(e, "%s: %.*s. Mount the directory that contains the file on " SECRETS, name, why.len, why.at);
	else
		set(e, name, s->key, rk_arena_str(e->arena, rk_str_trim(value)).at);
}

static void
take(struct cmd_vars *e, const char *name, const char *text)
{
	const char *key = e->bitnami && has_bitnami_prefix(name) ? bitnami_key_of(e->arena, name)
	    : key_of(e->arena, name + sizeof PREFIX - 1);
	const char *right = meant(e->arena, key), *value;
	const struct secret *secret = secret_of(key);

	if (strncmp(key, "cfg.", 4) == 0) /* Bitnami's prefix among the variables of Kafka's image */
		right = setting_in(e->arena, key + 4);
	if (right != NULL && mistyped(e, name, text, right))
		return;
	if (*key == 0 || strcmp(key, "cluster.id") == 0)
		rk_say(RK_WARN, "%s is ignored, as in Kafka's image; set the cluster ID with CLUSTER_ID", name);
	else if (*text == 0 && (secret != NULL || strcmp(key, "listeners") == 0 || strcmp(key, "advertised.listeners") == 0))
		return;
	else if (!has_bitnami_prefix(name) && needs_bitnami_prefix(e, key))
		rk_say(RK_WARN, "%s is ignored, as in Bitnami's image: use %s, or remove it", name,
		    variable_of(e->arena, BITNAMI_PREFIX, key));
	else if (secret != NULL)
		take_secret(e, name, secret, text);
	else if ((value = value_of(e->arena, text)) == NULL)
		WRONG(e,
		    "%s: \\u must be followed by four hexadecimal digits; write a literal backslash as \\\\", name);
	else
		set(e, name, key, value);
}

/* --- what nobody has said */

static const char *
said(const struct cmd_vars *e, const struct cmd_props *file, const char *key)
{
	const struct cmd_setting *s = find(e, rk_str_of(key));

	return s != NULL ? s->value : file != NULL ? cmd_props_get(file, key) : NULL;
}

const char *
cmd_vars_value(const struct cmd_vars *e, const char *key, const char *otherwise)
{
	const char *value = said(e, e->file, key);

	return value != NULL ? value : otherwise;
}

void
cmd_vars_default(struct cmd_vars *e, const char *variable, const char *key, const char *value)
{
	if (value != NULL && said(e, e->file, key) == NULL)
		set(e, variable, key, value);
}

static bool
has_quorum(const struct cmd_vars *e)
{
	return said(e, NULL, "controller.quorum.voters") != NULL
	    || said(e, NULL, "controller.quorum.bootstrap.servers") != NULL;
}

/* Whether the variable has an effect, or has been reported as the misspelling of a config. */
static bool
is_understood(const struct cmd_vars *e, const char *name, const char *key)
{
	if (strncmp(name, PREFIX, sizeof PREFIX - 1) != 0)
		return false;
	if (strcmp(name, "KAFKA_INITIAL_CONTROLLERS") == 0)
		return e->bitnami && !e->alone;
	return setting_in(e->arena, key + (has_bitnami_prefix(name) ? sizeof BITNAMI_PREFIX : sizeof PREFIX) - 1) != NULL;
}

/* A default must not take the place of an ignored variable: every node would become a cluster of its own, or get the
 * same ID. Commands count even beside a quorum, because they replace other variables in Bitnami's image. */
static void
refuse_ignored_membership(struct cmd_vars *e)
{
	const char *prefix = e->bitnami ? BITNAMI_PREFIX : PREFIX;
	char why[100];
	struct cmd_regex *names = cmd_regex_new(membership, why, sizeof why);
	struct cmd_regex *links = cmd_regex_new(SERVICE_LINK, why, sizeof why);

	rk_assert(names != NULL && links != NULL);
	for (char *const *v = e->all; *v != NULL && e->errors <= CMD_VARS_MAX; v++) {
		const char *is = strchr(*v, '=');
		if (is == NULL || is[1] == 0 || is - *v > RK_TEXT_NEAR)
			continue;
		const char *name = rk_arena_str(e->arena, (struct rk_str){*v, (int32_t)(is - *v)}).at;
		const char *key = key_of(e->arena, name);
		if (cmd_regex_is(names, rk_str_of(key)) && !cmd_regex_is(links, rk_str_of(name))
		    && !is_understood(e, name, key) && (!has_quorum(e) || strstr(key, ".command") != NULL))
			WRONG(e, "%s is not supported, and without it this node could become a separate cluster. Replace it with "
			    "%sNODE_ID, %sPROCESS_ROLES and %sCONTROLLER_QUORUM_VOTERS, or remove it for a single node", name,
			    prefix, prefix, prefix);
	}
	cmd_regex_free(names);
	cmd_regex_free(links);
}

static void
default_to_one_replica(struct cmd_vars *e)
{
	for (uint32_t i = 0; i < rk_countof(one_replica); i++)
		cmd_vars_default(e, NULL, one_replica[i], "1");
}

static void
add_defaults(struct cmd_vars *e)
{
	struct cmd_setting *former = find(e, rk_lit("broker.id")); /* node.id's former name */

	refuse_ignored_membership(e);
	if (former != NULL && strcmp(former->value, "-1") == 0) /* ZooKeeper would generate an ID */
		former->value = cmd_vars_value(e, "node.id", "1");
	cmd_vars_default(e, NULL, "node.id", cmd_vars_value(e, "broker.id", "1"));
	cmd_vars_default(e, NULL, "process.roles", "broker,controller");
	cmd_vars_default(e, NULL, "controller.listener.names", "CONTROLLER");
	default_to_one_replica(e);
}

/* The rest of a list's item "NAME:REST", from its colon; null if there is no such item. */
static struct rk_str
item_named(const char *list, const char *wanted)
{
	struct rk_str name, rest;

	while (next_item(&list, &name, &rest))
		if (rk_str_is_nocase(name, wanted))
			return rest;
	return RK_STR_NULL;
}

/* The loopback address with the port of the controller's listener. */
static const char *
own_controller(const struct cmd_vars *e)
{
	struct rk_str rest = item_named(cmd_vars_value(e, "listeners", ""),
	    cmd_vars_value(e, "controller.listener.names", ""));
	const char *port = rest.len > 0 ? strrchr(rk_arena_str(e->arena, rest).at, ':') : ":9093";

	return rk_arena_print(e->arena, "127.0.0.1%s", port).at;
}

/* The value as the node will read it: an override wins, and surrounding spaces do not count. "" if there is none. */
static const char *
effective(const struct cmd_vars *e, const char *key)
{
	const char *value = overridden(e, key);

	return rk_arena_str(e->arena, rk_str_trim(rk_str_of(value != NULL ? value : cmd_vars_value(e, key, "")))).at;
}

static const char *
inter_broker_listener(const struct cmd_vars *e)
{
	const char *name = effective(e, "inter.broker.listener.name");

	if (*name == 0)
		name = effective(e, "security.inter.broker.protocol");
	return *name != 0 ? name : "PLAINTEXT";
}

/* Variables for ZooKeeper mode have no controller listener, and may use its usual port for clients. */
static void
add_controller_listener(struct cmd_vars *e, struct cmd_setting *listeners)
{
	const char *used = rk_arena_print(e->arena, "%s,%s", listeners->value,
	    cmd_vars_value(e, "advertised.listeners", "")).at;
	int port = 9093;

	while (strstr(used, rk_arena_print(e->arena, ":%d", port).at) != NULL)
		port++;
	listeners->value = rk_arena_print(e->arena, "%s,CONTROLLER://127.0.0.1:%d", listeners->value, port).at;
}

/* Gives the controller listener the settings of the named one, unless it has its own. The first copy of a key wins. */
static void
copy_listener_settings(struct cmd_vars *e, const char *name)
{
	char *prefix = (char *)rk_arena_print(e->arena, "listener.name.%s.", name).at;
	const struct cmd_setting *end = e->at + e->count;
	size_t len = strlen(prefix);

	for (char *c = prefix; *c != 0; c++)
		*c = (char)tolower((unsigned char)*c);
	for (uint32_t i = e->overrides; i > 0; i--) {
		const char *pair = e->override[i - 1], *is;
		if (strncmp(pair, prefix, len) == 0 && (is = strchr(pair + len, '=')) != NULL)
			cmd_vars_default(e, NULL,
			    rk_arena_print(e->arena, "listener.name.controller.%.*s", (int)(is - pair - len), pair + len).at, is + 1);
	}
	for (const struct cmd_setting *s = e->at; s < end; s++)
		if (strncmp(s->key, prefix, len) == 0)
			cmd_vars_default(e, s->variable,
			    rk_arena_print(e->arena, "listener.name.controller.%s", s->key + len).at, s->value);
}

/* In ZooKeeper mode, the controller uses the inter-broker listener. The added listener therefore gets the protocol and
 * the settings of that one, unless the map has an entry for it. No certificate is for its loopback address. */
static void
secure_controller_listener(struct cmd_vars *e)
{
	static const char map_key[] = "listener.security.protocol.map";
	const char *name = inter_broker_listener(e);
	const char *map = cmd_vars_value(e, map_key, conf_row_find(CONF_BROKERS, rk_str_of(map_key))->def);
	const char *mechanism = effective(e, "sasl.mechanism.inter.broker.protocol");
	struct rk_str protocol = item_named(map, name);

	if (overridden(e, map_key) != NULL || strchr(map, '$') != NULL || item_named(map, "CONTROLLER").len >= 0)
		return;
	if (protocol.len < 0 && (node_uses(e, "SSL") || node_uses(e, "SASL"))) {
		WRONG(e, "the inter-broker listener %s has no entry in %s, so the controller listener cannot get its protocol. "
		    "Set inter.broker.listener.name to a listener in that map", name, map_key);
		return;
	}
	if (protocol.len < 0)
		protocol = rk_lit(":PLAINTEXT");
	cmd_vars_default(e, NULL, map_key, map);
	find(e, rk_str_of(map_key))->value = rk_arena_print(e->arena, "%s,CONTROLLER%.*s", map, protocol.len, protocol.at).at;
	if (has_word(protocol, "SSL"))
		cmd_vars_default(e, NULL, "listener.name.controller.ssl.endpoint.identification.algorithm", "");
	if (has_word(protocol, "SASL") && *mechanism != 0)
		cmd_vars_default(e, NULL, "sasl.mechanism.controller.protocol", mechanism);
	copy_listener_settings(e, name);
}

/* The names in Bitnami's and Debezium's images count even where they set nothing. */
static struct cmd_setting
zookeeper_address(const struct cmd_vars *e)
{
	static const char *const names[] = {BITNAMI_PREFIX "ZOOKEEPER_CONNECT", "ZOOKEEPER_CONNECT"};
	const struct cmd_setting *s = cmd_vars_find(e, "zookeeper.connect");
	struct cmd_setting found = s != NULL && *s->value != 0 ? *s : (struct cmd_setting){0};

	for (uint32_t i = 0; i < rk_countof(names) && found.value == NULL; i++)
		found = (struct cmd_setting){names[i], "zookeeper.connect", cmd_vars_variable(e, names[i])};
	return found;
}

/* The authorizers of ZooKeeper mode differ from KRaft's only in where they store the ACLs. */
static void
replace_zookeeper_authorizer(struct cmd_vars *e)
{
	struct cmd_setting *s = find(e, rk_lit("authorizer.class.name"));

	if (s == NULL || (strcmp(s->value, "kafka.security.authorizer.AclAuthorizer") != 0
	    && strcmp(s->value, "kafka.security.auth.SimpleAclAuthorizer") != 0))
		return;
	rk_say(RK_WARN, "%s: using " CONF_AUTHORIZER " instead of %s. ACLs that are stored in ZooKeeper do not apply.",
	    s->variable, s->value);
	s->value = CONF_AUTHORIZER;
}

/* What a cluster of one needs, and the variables have not said. True: it has added a listener to the given ones. */
static bool
fill_in_alone(struct cmd_vars *e)
{
	struct cmd_setting *listeners = find(e, rk_lit("listeners"));
	bool added = false;

	if (has_quorum(e)) {
		WRONG(e, "a controller quorum is configured, but KAFKA_PROCESS_ROLES is not set: set it to broker, "
		    "controller or broker,controller");
		return false;
	}
	e->alone = true;
	e->zookeeper = zookeeper_address(e);
	if (e->zookeeper.value != NULL)
		replace_zookeeper_authorizer(e);
	if (listeners == NULL) {
		if (e->zookeeper.value == NULL) /* the images for ZooKeeper mode advertise the container's address */
			set(e, NULL, "advertised.listeners", "PLAINTEXT://localhost:9092");
		set(e, NULL, "listeners", "PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093");
	} else if (said(e, NULL, "controller.listener.names") == NULL && strcasestr(listeners->value, "CONTROLLER:") == NULL) {
		add_controller_listener(e, listeners);
		added = true;
	}
	add_defaults(e);
	const struct cmd_setting *node = find(e, rk_lit("node.id"));
	set(e, node->variable, "controller.quorum.voters",
	    rk_arena_print(e->arena, "%s@%s", node->value, own_controller(e)).at);
	return added;
}

/* Whether the text ends in a loopback host and a port, after the separator. */
static bool
has_loopback_host(const struct cmd_vars *e, struct rk_str text, const char *separator)
{
	const char *host = text.len > 0 ? strstr(rk_arena_str(e->arena, text).at, separator) : NULL;
	const char *port = host != NULL ? strrchr(host += strlen(separator), ':') : NULL;

	return port != NULL && conf_host_is_loopback(rk_arena_str(e->arena, (struct rk_str){host, (int32_t)(port - host)}).at);
}

/* Whether a key, or a pair "key=value", is a number of replicas above 1. */
static bool
needs_several_brokers(const char *key, const char *value)
{
	struct rk_str name = {key, (int32_t)strcspn(key, "=")};

	return (has_word(name, "replication.factor") || has_word(name, "min.insync.replicas") || has_word(name, "min.isr"))
	    && (strtol(value, NULL, 10) > 1 || strchr(value, '$') != NULL);
}

/* Whether the node is the only controller, and has a loopback address for that role or for replication. Other
 * containers are then not meant to join, unless a setting needs them. Kafka's default of three replicas would keep
 * groups from ever working. */
static bool
is_closed_cluster(const struct cmd_vars *e)
{
	const char *roles = effective(e, "process.roles"), *quorum = effective(e, "controller.quorum.voters");
	struct rk_str advertised = item_named(effective(e, "advertised.listeners"), inter_broker_listener(e));

	for (uint32_t i = 0; i < e->count; i++)
		if (needs_several_brokers(e->at[i].key, e->at[i].value))
			return false;
	for (uint32_t i = 0; i < e->overrides; i++)
		if (strchr(e->override[i], '=') != NULL && needs_several_brokers(e->override[i], strchr(e->override[i], '=') + 1))
			return false;
	if (strstr(roles, "broker") == NULL || strstr(roles, "controller") == NULL || *quorum == 0
	    || strchr(quorum, ',') != NULL)
		return false;
	return has_loopback_host(e, rk_str_of(quorum), "@") || has_loopback_host(e, advertised, "://");
}

/* Bitnami's image applies the variables to Kafka's sample configuration. */
static void
fill_in_bitnami(struct cmd_vars *e)
{
	add_defaults(e);
	const char *roles = said(e, NULL, "process.roles");
	if (strstr(roles, "controller") == NULL)
		return;
	cmd_vars_default(e, NULL, "listeners",
	    strstr(roles, "broker") != NULL ? "PLAINTEXT://:9092,CONTROLLER://:9093" : "CONTROLLER://:9093");
	if (!has_quorum(e))
		set(e, NULL, "controller.quorum.bootstrap.servers", own_controller(e));
}

/* Files for Kafka 2 and earlier give a single broker's address with the keys advertised.host.name and advertised.port.
 * The port's variable is not among the settings, because its name looks like that of a service's port. */
static void
advertise_host_name(struct cmd_vars *e)
{
	struct cmd_setting *host = find(e, rk_lit("advertised.host.name"));
	const char *port = cmd_vars_variable(e, "KAFKA_ADVERTISED_PORT");
	const char *listeners = cmd_vars_value(e, "listeners", "PLAINTEXT://:9092");

	if (host == NULL || *host->value == 0 || strncmp(listeners, "PLAINTEXT://", 12) != 0 || strchr(listeners, ',') != NULL)
		return;
	host->key = "advertised.listeners";
	host->value = rk_arena_print(e->arena, "PLAINTEXT://%s:%s", host->value,
	    port != NULL ? port : strrchr(listeners, ':') + 1).at;
}

static void
fill_in(struct cmd_vars *e, const struct cmd_props *file)
{
	if (file == NULL && said(e, NULL, "process.roles") == NULL && said(e, NULL, "advertised.listeners") == NULL)
		advertise_host_name(e);
	const struct cmd_setting *advertised = find(e, rk_lit("advertised.listeners"));

	if (e->bitnami && file == NULL && (has_quorum(e) || said(e, NULL, "process.roles") != NULL))
		fill_in_bitnami(e);
	if (advertised != NULL && said(e, file, "listeners") == NULL)
		set(e, advertised->variable, "listeners", without_hosts(e->arena, advertised->value, NULL));
	if (said(e, file, "log.dirs") == NULL && said(e, file, "log.dir") == NULL)
		set(e, NULL, "log.dirs", e->data_dir != NULL ? e->data_dir(e->bitnami) : CMD_DATA_DIR);
	bool added_listener = file == NULL && said(e, file, "process.roles") == NULL && fill_in_alone(e);
	if (file == NULL && is_closed_cluster(e))
		default_to_one_replica(e);
	if (e->bitnami && !e->file_only)
		cmd_bitnami_secure(e);
	if (added_listener)
		secure_controller_listener(e);
}

/* The variables for formatting still apply, and so do those for rookery's own keys. */
static void
take_beside_file(struct cmd_vars *e, const char *name, const char *text)
{
	if (strstr(name, "_ROOKERY_") != NULL)
		take(e, name, text);
	else if (strstr(name, "_CLUSTER_ID") == NULL && strcmp(name, "KAFKA_INITIAL_CONTROLLERS") != 0)
		rk_say(RK_WARN, "%s is ignored, as in Bitnami's image, because a server.properties is mounted", name);
}

bool
cmd_vars_read(struct cmd_vars *e, const struct cmd_props *file)
{
	char why[100];

	e->file = file;
	e->bitnami = e->bitnami || is_for_bitnami(e);
	struct cmd_regex *others = cmd_regex_new(e->bitnami && !e->file_only
	    ? rk_arena_print(e->arena, "%s|%s", not_settings, bitnami_own).at : not_settings, why, sizeof why);
	e->at = rk_arena_get(e->arena, ROOM + e->overrides, sizeof *e->at);
	rk_assert(others != NULL && e->at != NULL);
	for (char *const *v = e->all; *v != NULL && e->count + e->errors + e->ignored <= CMD_VARS_MAX; v++) {
		const char *is = strchr(*v, '=');
		if (is == NULL || is - *v > RK_TEXT_NEAR)
			continue;
		struct rk_str name = rk_arena_str(e->arena, (struct rk_str){*v, (int32_t)(is - *v)});
		if (strncmp(name.at, PREFIX, sizeof PREFIX - 1) != 0) {
			if (!e->file_only)
				look_at_other(e, name.at, is + 1);
		} else if (is_key(key_of(e->arena, name.at + sizeof PREFIX - 1)) || !cmd_regex_is(others, name)) {
			(e->file_only ? take_beside_file : take)(e, name.at, is + 1);
		}
	}
	cmd_regex_free(others);
	if (e->count + e->ignored > CMD_VARS_MAX)
		WRONG(e, "more than %d variables begin with " PREFIX ": put the settings into a file", CMD_VARS_MAX);
	if (e->errors == 0)
		fill_in(e, file);
	e->file = NULL;
	return e->errors == 0;
}

const char *
cmd_vars_blame(const struct cmd_vars *e, struct rk_str message, bool unset)
{
	const struct conf_row *first = NULL;

	for (int32_t at = 0, end; at < message.len; at = end + 1) {
		for (end = at; end < message.len && rk_char_in(message.at[end], RK_ALNUM "._-");)
			end++;
		struct rk_str word = {message.at + at, end - at - (end > at && message.at[end - 1] == '.')};
		const struct cmd_setting *s = find(e, word);
		if (s != NULL && s->variable != NULL)
			return s->variable;
		if (first == NULL)
			first = conf_row_find(CONF_BROKERS, word);
	}
	for (uint32_t i = 0; i < e->count && first == NULL; i++) { /* it may quote a value instead */
		size_t len = strlen(e->at[i].value);
		if (e->at[i].variable != NULL && len >= QUOTE && memmem(message.at, (size_t)message.len, e->at[i].value, len))
			return e->at[i].variable;
	}
	return unset && first != NULL ? variable_of(e->arena, e->bitnami ? BITNAMI_PREFIX : PREFIX, first->name) : NULL;
}
