/* connector.h - a connector's config, validated and turned into converters, transformations and client configs.
 *
 * The REST API's validation, the check before a take-over and the start of a task all open a connector in this way, so
 * they agree on what is supported. */
#ifndef CONNECT_CONNECTOR_H
#define CONNECT_CONNECTOR_H
#include "src/connect/data/converter.h"
#include "src/connect/kafka/admin.h"
#include "src/connect/regex.h"
#include "src/connect/secrets.h"
#include "src/connect/settings.h"
#include "src/connect/transforms/transform.h"

enum { CONNECT_TASKS_MAX = 1000, CONNECT_NAME_MAX = 1000 };

struct connect_converter {
	const struct connect_plugin *plugin;
	const struct connect_converter_ops *ops;
	void *state;
};

/* One of topic.creation.groups, or the default. */
struct connect_creation_group {
	struct connect_patterns include, exclude;
	const char *prefix; /* of its keys */
};

/* One thread uses it, and it must not be moved. */
struct connect_connector {
	struct rk_arena arena;
	struct connect_problems problems;
	const struct connect_settings *settings;
	struct cmd_props props;              /* with placeholders resolved */
	const struct cmd_props *raw;         /* as they were written; borrowed until it is closed */
	struct connect_secrets secrets;      /* its thread's messages hide them while it is open */
	const struct connect_plugin *plugin; /* NULL: the class is missing or unknown */
	/* The rest is usable only if there are no problems. */
	const char *name;
	struct connect_config common, of_kind, config; /* the keys of all connectors, of sources or sinks, of the plugin */
	struct connect_converter key, value, header;
	struct connect_chain chain;
	struct connect_creation_group *groups; /* the default is the last; none: the broker creates the topics */
	uint32_t group_count;
	int32_t task_count;
};

extern const struct connect_key connect_common_keys[], connect_source_keys[], connect_sink_keys[];

/* Returns whether there are no problems. It must be closed either way. This does no network I/O. */
bool connect_connector_open(struct connect_connector *, const struct connect_settings *, const struct cmd_props *);
void connect_connector_close(struct connect_connector *);
void connect_connector_warn(struct connect_connector *, const char *label); /* logs its misspelled keys */
const char *connect_connector_report(struct connect_connector *); /* all problems, as Java's message has them */
const struct connect_plugin *connect_connector_plugin(const struct cmd_props *); /* by connector.class; may be NULL */

/* role is "producer", "consumer" or "admin". Adds the worker's configs for that role, and the connector's overrides. */
void connect_connector_client(const struct connect_connector *, const char *role, struct cmd_props *);
void connect_connector_admin(const struct connect_connector *, const char *role, struct connect_admin *);
const char *connect_connector_group(struct connect_connector *); /* a sink's consumer group */
const char *connect_connector_transactional_id(struct connect_connector *, int32_t task);
/* Creates a source's topic, if the connector has topic.creation keys and the topic is missing. */
rk_must_use bool connect_connector_create_topic(struct connect_connector *, struct connect_admin *, const char *topic,
    struct connect_error *);
#endif
