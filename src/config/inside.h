/* inside.h - what the files of src/config share and nobody else sees. */
#ifndef CONF_IN_H
#define CONF_IN_H
#include "src/config/config.h"

/* One checked value. n holds booleans, integers, a word's place and a set's bits; words a list. */
struct conf_value {
	int64_t n;
	double d;
	struct rk_str s;     /* trimmed text */
	struct rk_str *word; /* in the arena */
	uint32_t count;
};

/* Reads text as this row's type and checks the row's rule. false: *why is Kafka's message. Texts
 * and words point into text; the array of words and the message are the arena's. */
rk_must_use bool conf_value_parse(const struct conf_row *, struct rk_str text, struct rk_arena *,
    struct conf_value *, struct rk_str *why);
/* Kafka's text for a value of this type: what DescribeConfigs shows. */
struct rk_str conf_value_text(const struct conf_row *, const struct conf_value *, struct rk_arena *);
/* The shortest text that reads back as d, in Java's form. */
struct rk_str conf_double_text(double d, struct rk_arena *);
bool conf_begins(struct rk_str, const char *prefix);
/* The place of word in a rule like "[a, b, c]"; -1: it is not there. */
int conf_word_place(const char *rule, struct rk_str word, bool any_case);

/* Kafka's complaint about null values and unknown names, in this order; null: none. */
struct rk_str conf_nulls(const char *kind, const struct conf_pair *, uint32_t count,
    struct rk_arena *);
struct rk_str conf_null_or_unknown(enum conf_scope, const char *kind, const struct conf_pair *,
    uint32_t count, struct rk_arena *);

const char *conf_nearest_row(const struct conf_row *, uint32_t count, struct rk_str name);
/* mirror_client.c: what is wrong with the connection settings, apart from placeholders; null: nothing. */
struct conf_mirror;
struct rk_str conf_mirror_client_fault(const struct conf_mirror *, struct rk_arena *);
bool conf_has_placeholder(struct rk_str);

/* Broker rows. */
uint32_t conf_index(const struct conf_row *);
/* The text that is in force and its layer (a conf_source); NULL: no value at all. */
const char *conf_effective(const struct conf *, uint32_t row, int8_t *source);
/* Brings the typed field in step with the slot. */
void conf_refresh(struct conf *, uint32_t row);
/* Replaces one layer's text; null removes it. */
void conf_slot_set(char **layer, struct rk_str text);
/* A copy of conf, dynamic layers and all, to try something on. */
struct conf *conf_clone(const struct conf *);

struct conf_kept {
	struct conf_kept *next;
	char text[];
};
struct conf_extra {
	struct conf_extra *next;
	char *name;
	struct conf_slot slot;
	uint32_t line;
	bool unresolved[2]; /* by enum conf_target: the stored value is left out, because a placeholder has no value */
};
struct conf_extra *conf_extra_get(struct conf *, struct rk_str name, bool make);
/* Where conf_listener_own has its value from; NULL: no such key was set. */
const struct conf_extra *conf_extra_of(const struct conf *, const char *listener, const char *mechanism,
    const char *key);
/* KEY of listener.name.NAME.KEY (or of .NAME.MECHANISM.KEY), as a row; NULL when it is none. */
const struct conf_row *conf_listener_row(struct rk_str name);

struct conf_providers conf_providers(const struct conf *); /* those that its own keys name */
/* As conf_provide, but a placeholder without a value is an error. */
struct rk_str conf_provide_all(const struct conf_providers *, struct rk_str text, struct conf_notes *);
/* Writes the absolute path of text, without a step "." or an empty one; ".." stays, for a link may stand before it.
 * to has room for the folder, the text and 3 bytes. world NULL: a relative one stays as it is. */
void conf_absolute(const struct conf_world *, const char *text, char *to);
/* The folder a text means, as a text that lives as long as the conf. */
const char *conf_folder(struct conf *, const char *text);
/* Is word, in log.dirs' and its like's, this folder? */
bool conf_same_folder(const struct conf *, const char *word, const char *folder);
/* Fills in dirs and metadata_dir. */
void conf_folders(struct conf *, struct conf_notes *);
/* Fills in jaas_file. */
void conf_find_jaas(struct conf *);
/* A text that lives as long as the conf: whoever listens holds on to names while they change. */
const char *conf_keep(struct conf *, struct rk_str);
/* The first unmet demand for protection that was not there before; null: none. With opens, a listener is about to open.
 * An older misnamed key then counts too, because it may be meant for that listener. */
struct rk_str conf_new_demand(const struct conf *before, const struct conf *now, bool opens, struct rk_arena *);
/* The protocol (enum conf_security) of a listener of this name; -1: the map has none. */
int conf_protocol(const struct conf *, const char *name);
int conf_file_protocol(const struct conf *, const char *name); /* whatever a dynamic map says */

/* NAME://host:port. host points into the text. */
bool conf_parse_endpoint(const char *text, struct rk_str *host, int32_t *port);
/* Makes the derived fields (roles, listeners, voters, directories). Errors go to the notes. */
void conf_derive(struct conf *, struct conf_notes *);
/* Everything Kafka requires across keys. */
void conf_rules(const struct conf *, struct conf_notes *);
/* Those of conf_rules that look at one dynamic key alone. */
void conf_single_key_rules(const struct conf *, struct conf_notes *);
/* Kafka's complaint about the local retention and the copy lag; null: none. prefix is "log." for a broker, or "". */
struct rk_str conf_local_retention_fault(const struct conf_topic *, const char *prefix, struct rk_arena *);
/* One group's values against the broker's bounds: false with Kafka's message, or cut to fit. */
rk_must_use bool conf_group_in_bounds(const struct conf *, struct conf_group *, struct rk_arena *,
    struct rk_str *why);
void conf_group_clamp(const struct conf *, struct conf_group *);

/* Unlimited is INT64_MAX or -1 as in Kafka; the three units' order of precedence is applied. */
int64_t conf_retention_ms(const struct conf *);
int64_t conf_roll_ms(const struct conf *);
int64_t conf_roll_jitter_ms(const struct conf *);
int64_t conf_flush_ms(const struct conf *);
void conf_page_rules(const struct conf *, struct conf_notes *); /* page.c; when the listeners are known */
#endif
