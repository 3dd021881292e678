/* keys.c - the config keys of the Avro converter. src/host/registry/settings.c reads and checks those of the client. */
#include "src/connect/avro/avro.h"

#define SERIALIZERS "io.confluent.kafka.serializers."
#define STRATEGY(name) SERIALIZERS "subject." name "NameStrategy"
#define SUBJECT_KEY(key) { key, CONNECT_KEY_STRING, STRATEGY("Topic"), .doc = "How subjects are named.", \
	.choices = STRATEGY("Topic") ", " STRATEGY("Record") ", " STRATEGY("TopicRecord"), .others = STRATEGY("Associated") }

const struct connect_key connect_avro_keys[] = {
	{ "schema.registry.url", CONNECT_KEY_LIST, .doc = "The URLs of the registry's servers.", .is_required = true },
	{ "http.read.timeout.ms", CONNECT_KEY_INT, "15000", .doc = "How long to wait for a server before trying the next." },
	{ "basic.auth.credentials.source", CONNECT_KEY_STRING, .doc = "URL or USER_INFO." },
	{ "basic.auth.user.info", CONNECT_KEY_PASSWORD, .doc = "The login, as USER:PASSWORD." },
	{ "bearer.auth.credentials.source", CONNECT_KEY_STRING, .doc = "STATIC_TOKEN or OAUTHBEARER." },
	{ "bearer.auth.token", CONNECT_KEY_PASSWORD, .doc = "The token for STATIC_TOKEN." },
	{ "bearer.auth.issuer.endpoint.url", CONNECT_KEY_STRING, .doc = "The token endpoint for OAUTHBEARER." },
	{ "bearer.auth.client.id", CONNECT_KEY_STRING, .doc = "The client ID for OAUTHBEARER." },
	{ "bearer.auth.client.secret", CONNECT_KEY_PASSWORD, .doc = "The client secret for OAUTHBEARER." },
	{ "bearer.auth.scope", CONNECT_KEY_STRING, .doc = "The scope for OAUTHBEARER." },
	{ "bearer.auth.logical.cluster", CONNECT_KEY_STRING, .doc = "The registry's ID in Confluent Cloud." },
	{ "bearer.auth.identity.pool.id", CONNECT_KEY_STRING, .doc = "The identity pool in Confluent Cloud." },
	{ "schema.registry.ssl.truststore.location", CONNECT_KEY_STRING, .doc = "The trust store, instead of the system's." },
	{ "schema.registry.ssl.truststore.password", CONNECT_KEY_PASSWORD, .doc = "The trust store's password." },
	{ "schema.registry.ssl.keystore.location", CONNECT_KEY_STRING, .doc = "The key store with a client certificate." },
	{ "schema.registry.ssl.keystore.password", CONNECT_KEY_PASSWORD, .doc = "The key store's password." },
	{ "schema.registry.ssl.key.password", CONNECT_KEY_PASSWORD, .doc = "The private key's password." },

	SUBJECT_KEY("key.subject.name.strategy"),
	SUBJECT_KEY("value.subject.name.strategy"),
	{ "auto.register.schemas", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether a source registers its schemas." },
	{ "normalize.schemas", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether the registry normalizes them." },
	{ "use.schema.id", CONNECT_KEY_INT, "-1", .doc = "Without registration: the schema to write with.", .least = -1 },
	{ "id.compatibility.strict", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether that schema must have all fields." },
	{ "use.latest.version", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Without registration: whether to write with the subject's latest version." },
	{ "latest.compatibility.strict", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether that version must have all fields." },
	{ "latest.cache.ttl.sec", CONNECT_KEY_INT, "-1", .least = -1,
	    .doc = "How long that version is cached; -1 is until the record's schema changes." },

	{ "connect.meta.data", CONNECT_KEY_BOOLEAN, "true", .doc = "Whether schemas have the connect.* properties." },
	{ "enhanced.avro.schema.support", CONNECT_KEY_BOOLEAN, "false",
	    .doc = "Whether enums are written as enums, and the branches of unions have their full names." },
	{ "scrub.invalid.names", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether invalid characters in names are replaced." },
	{ "allow.optional.map.keys", CONNECT_KEY_BOOLEAN, "false", .doc = "Whether optional string keys give an Avro map." },
	{ "ignore.default.for.nullables", CONNECT_KEY_BOOLEAN, "true",
	    .doc = "Whether a null stays null, instead of becoming its field's default." },

	CONNECT_UNSUPPORTED("context.name.strategy", SERIALIZERS "context.NullContextNameStrategy"),
	CONNECT_UNSUPPORTED("discard.type.doc.default", "false"),
	CONNECT_UNSUPPORTED("flatten.singleton.unions", "true"),
	CONNECT_UNSUPPORTED("generalized.sum.type.support", "false"),
	CONNECT_UNSUPPORTED("key.schema.id.serializer", SERIALIZERS "schema.id.PrefixSchemaIdSerializer"),
	CONNECT_UNSUPPORTED("value.schema.id.serializer", SERIALIZERS "schema.id.PrefixSchemaIdSerializer"),
	CONNECT_UNSUPPORTED("key.schema.id.deserializer", SERIALIZERS "schema.id.DualSchemaIdDeserializer"),
	CONNECT_UNSUPPORTED("value.schema.id.deserializer", SERIALIZERS "schema.id.DualSchemaIdDeserializer"),
	CONNECT_UNSUPPORTED("propagate.schema.tags", "false"),
	CONNECT_UNSUPPORTED("proxy.host", NULL),
	CONNECT_UNSUPPORTED("schema.registry.proxy.host", NULL),
	CONNECT_UNSUPPORTED("request.header.*", NULL),
	CONNECT_UNSUPPORTED("rule.executors*", NULL),
	CONNECT_UNSUPPORTED("schema.backup.enabled", "false"),
	CONNECT_UNSUPPORTED("use.latest.with.metadata", NULL),
	CONNECT_UNSUPPORTED("use.schema.guid", NULL),
	CONNECT_UNSUPPORTED("validation.rules.execution", "DISABLED"),
	{ 0 }
};
