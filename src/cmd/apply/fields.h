/* fields.h - checked values of a document, and the parts that rookery's format and Strimzi's manifests share.
 *
 * Each function reports what is wrong to the input. A value of NULL is a missing optional field, and no error. */
#ifndef CMD_APPLY_FIELDS_H
#define CMD_APPLY_FIELDS_H
#include "src/cmd/apply/input.h"

#define CMD_WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* True if the value is a map. Reports a repeated key. Unless fields is NULL, it also reports each key that is not
 * among them, and each field without a value. */
bool cmd_apply_map(struct cmd_apply_input *, const struct cmd_yaml *, const char *what, const char *const *fields);
/* The number of items in a list. */
uint32_t cmd_apply_list(struct cmd_apply_input *, const struct cmd_yaml *, const char *what);
const struct cmd_yaml *cmd_apply_required(struct cmd_apply_input *, const struct cmd_yaml *map, const char *key);
/* One line of text that is not empty, or NULL. */
const char *cmd_apply_text(struct cmd_apply_input *, const struct cmd_yaml *, const char *what);
/* The index of the word, in any case, or -1. */
int cmd_apply_choice(struct cmd_apply_input *, const struct cmd_yaml *, const char *what, const char *const *words);

/* Adds the topic with the partitions, replicas and config of the map, which may be NULL. */
void cmd_apply_read_topic(struct cmd_apply_input *, const struct cmd_yaml *name, const struct cmd_yaml *map,
    bool unmanaged);
const char *cmd_apply_user_name(struct cmd_apply_input *, const struct cmd_yaml *);
/* The fields are the four quotas in the order of Kafka's names, which NULL selects. */
struct cmd_apply_settings cmd_apply_read_quotas(struct cmd_apply_input *, const struct cmd_yaml *,
    const char *const *fields);
/* Adds a list of ACL rules. Without a user, each rule names its principal. */
void cmd_apply_read_acls(struct cmd_apply_input *, const struct cmd_yaml *, const char *user);

/* strimzi.c: a Kubernetes object. */
void cmd_apply_read_manifest(struct cmd_apply_input *, const struct cmd_yaml *);
#endif
