/* jaas.h - the JAAS file and the Java system properties that KAFKA_OPTS names, for nodes and for commands.
 *
 * There is no JVM here, but after a migration the environment is often the same. Everything that these functions
 * return, except messages and paths, is secret. */
#ifndef CONF_JAAS_H
#define CONF_JAAS_H
#include "src/config/config.h"

enum { CONF_JAAS_SECTIONS = 1000, CONF_JAAS_MEMORY = 64 << 20 }; /* the arena that a file of 1 MiB may need */

/* The login modules whose work is built in. */
enum conf_jaas_class { CONF_JAAS_PLAIN, CONF_JAAS_SCRAM, CONF_JAAS_OAUTHBEARER, CONF_JAAS_KERBEROS, CONF_JAAS_OTHER };

struct conf_jaas_option {
	struct conf_jaas_option *next;
	struct rk_str name, value;
};
struct conf_jaas_module {
	struct conf_jaas_module *earlier; /* the list runs from the last module of a section to the first */
	struct conf_jaas_option *options; /* in the order of the file */
	struct rk_str class_name;
	enum conf_jaas_class class;
	int32_t pos; /* in the file's text */
};
struct conf_jaas_section {
	struct conf_jaas_section *next;
	struct conf_jaas_module *last; /* NULL: the section is empty, which Java treats as missing */
	struct rk_str name;
};
struct conf_jaas_file {
	const char *path; /* NULL: KAFKA_OPTS names no file */
	struct rk_str text;
	struct conf_jaas_section *sections;
	struct rk_str error; /* begins with the path and the position */
};

/* The value of the last -Dname=value among JVM options; null: there is none, or options is NULL. */
struct rk_str conf_java_property(const char *options, const char *name);
/* Reads and parses the file, and expands ${property} in its values, all in the arena. False: see error. */
rk_must_use bool conf_jaas_read(const struct conf_world *, struct rk_arena *, struct conf_jaas_file *);

enum conf_jaas_class conf_jaas_class_of(struct rk_str class_name);
enum conf_jaas_class conf_jaas_class_for(const char *mechanism);
const char *conf_jaas_class_name(enum conf_jaas_class);
/* The section's own option: from the first module of that class that has it. Null: none has. */
struct rk_str conf_jaas_option(const struct conf_jaas_section *, enum conf_jaas_class, const char *name);

/* The file as one text for the lookups below (conf.jaas_file), in the arena; null: the arena is full. */
struct rk_str conf_jaas_index(const struct conf_jaas_file *, struct rk_arena *);
/* What a section says for a mechanism, as one module in the form of sasl.jaas.config; null: nothing. The result points
 * into the index. */
struct rk_str conf_jaas_entry(const char *index, const char *section, const char *mechanism);
/* The name of the section that applies to a listener: LISTENER.KafkaServer (the listener in lower case) if the file
 * has it, otherwise KafkaServer. Returns to. */
const char *conf_jaas_server_section(const char *index, const char *listener, char *to, size_t size);
/* A listener's module for a mechanism: its sasl.jaas.config, otherwise the JAAS file's. Null: none. */
struct rk_str conf_jaas_module(const struct conf *, const char *listener, const char *mechanism);

/* Notes about each JAAS configuration that this node would use and that Kafka would reject or read differently. */
void conf_jaas_check(const struct conf *, struct conf_notes *);
/* Why a new dynamic config is refused, if it is a listener's sasl.jaas.config with a syntax error; otherwise null. */
struct rk_str conf_jaas_refusal(const struct conf *, struct conf_pair, struct rk_arena *);
/* Logs a warning if a stored dynamic config, with its placeholders resolved, is such a one. It is used all the same. */
void conf_jaas_warn_stored(struct conf_pair);
#endif
