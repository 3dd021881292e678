/* config.h - config keys of the worker and its plugins, and the plugins themselves.
 *
 * A table of keys gives the defaults, the validation and the REST API's definitions. Keys that are in no table are
 * kept and ignored, as in Java. A key that Java knows, and that would change the output, must be in a table: either it
 * is implemented, or it is marked as unsupported. */
#ifndef CONNECT_CONFIG_H
#define CONNECT_CONFIG_H
#include "src/cmd/cmd.h"
#include "src/connect/base.h"

enum { CONNECT_KEYS_MAX = 2000 }; /* in one connector's config */
enum { CONNECT_LIST_ITEMS_MAX = 20000, CONNECT_PROBLEMS_MAX = 1000 };

enum connect_key_type {
	CONNECT_KEY_STRING,
	CONNECT_KEY_BOOLEAN,
	CONNECT_KEY_INT,
	CONNECT_KEY_LONG,
	CONNECT_KEY_LIST,
	CONNECT_KEY_PASSWORD,
	CONNECT_KEY_CLASS
};

/* A table ends with a row without a name. */
struct connect_key {
	const char *name; /* an unsupported key may end in '*', which matches anything */
	enum connect_key_type type;
	const char *fallback; /* the default; NULL: none */
	const char *doc;      /* NULL: the key is unsupported, so only its default or an empty value is accepted */
	const char *choices;  /* the supported values, with commas, in any case */
	const char *others;   /* values that Java accepts and that are not supported */
	bool is_required;
	int64_t least; /* of a number */
};
#define CONNECT_UNSUPPORTED(key, default_value) { .name = (key), .fallback = (default_value) }

/* The findings of a validation. */
struct connect_problem {
	const char *key, *text;
};
struct connect_problems {
	struct rk_arena *arena;
	struct connect_problem *at;
	uint32_t count;
	uint32_t omitted; /* those past CONNECT_PROBLEMS_MAX */
};
void connect_problem(struct connect_problems *, const char *key, const char *fmt, ...) rk_format(3, 4);

/* The properties that start with a prefix, seen through a table. It borrows everything. */
struct connect_config {
	const struct cmd_props *props;
	const char *prefix;
	const struct connect_key *keys;
	struct rk_arena *arena; /* for results */
};

/* Checks all values against the table, and returns true if that added no problem. */
bool connect_config_check(const struct connect_config *, struct connect_problems *);
/* Logs the properties that are in none of the tables, but look like a misspelled key. All have the same properties. */
void connect_config_warn_of_typos(const struct connect_config *, uint32_t count, const char *label);
/* Adds Kafka's "Invalid value" message for a key, and returns false. */
bool connect_config_invalid(const struct connect_config *, struct connect_problems *, const char *name, const char *fmt,
    ...) rk_format(4, 5);

/* The name must be in the table, and the config must have passed the check. Values are trimmed. */
const char *connect_config_text(const struct connect_config *, const char *name); /* NULL: no value, no default */
bool connect_config_has(const struct connect_config *, const char *name);         /* it is set and not blank */
bool connect_config_is(const struct connect_config *, const char *name, const char *value); /* in any case */
bool connect_config_true(const struct connect_config *, const char *name);
int64_t connect_config_int(const struct connect_config *, const char *name);
uint32_t connect_config_choice(const struct connect_config *, const char *name); /* the index in its choices */
struct connect_list connect_config_list(const struct connect_config *, const char *name);

/* Copies the properties that have the prefix, without it. */
void connect_props_take(struct cmd_props *to, const struct cmd_props *from, const char *prefix);
void connect_props_default(struct cmd_props *, const char *key, const char *value); /* unless it is set */
int64_t connect_props_number(const struct cmd_props *, const char *key, int64_t fallback);
/* Adds the members of a JSON object. Numbers and booleans become strings. */
rk_must_use bool connect_props_from_json(struct cmd_props *, const struct rk_json *, struct connect_error *);
void connect_put_props(struct connect_buffer *, const struct cmd_props *); /* as a JSON object */

/* --- plugins */

enum connect_kind {
	CONNECT_SOURCE,
	CONNECT_SINK,
	CONNECT_CONVERTER,
	CONNECT_HEADER_CONVERTER, /* only for headers; any converter can convert headers too */
	CONNECT_TRANSFORMATION,
	CONNECT_PREDICATE
};

/* An array of plugins ends with one without a name. */
struct connect_plugin {
	const char *name; /* the Java class */
	enum connect_kind kind;
	const struct connect_key *keys;
	const void *ops;     /* its type depends on the kind: data/converter.h, transforms/transform.h, task/task.h */
	int variant;         /* tells plugins with the same ops apart */
	const char *version; /* NULL: that of the Kafka release that rookery follows */
	const void *data;    /* for the ops */
};

/* The registry is filled at startup, before any thread reads it. */
void connect_plugins_add(const struct connect_plugin *array);
const struct connect_plugin *connect_plugin_at(uint32_t index); /* NULL: past the last */
/* By the full name, the simple name, or the simple name without "Connector", "Converter" and so on. kinds has a bit for
 * each acceptable kind. NULL: there is none. */
const struct connect_plugin *connect_plugin_find(const char *name, uint32_t kinds);
const char *connect_plugin_names(struct rk_arena *, uint32_t kinds); /* with commas */
const char *connect_plugin_version(const struct connect_plugin *);
#define CONNECT_CONNECTORS (1u << CONNECT_SOURCE | 1u << CONNECT_SINK)
#endif
