/* secrets.h - keeps secrets out of the worker's messages.
 *
 * Every error, validation problem and log line passes through this file when it is formatted, and so does every trace,
 * dead-letter header and response that quotes one. The secrets come from the configs that are in use:
 *
 * - credentials: the values of keys such as database.password, and the passwords in URLs and JAAS entries;
 * - whatever a config provider has supplied for a connector. */
#ifndef CONNECT_SECRETS_H
#define CONNECT_SECRETS_H
#include "src/connect/config.h"

#define CONNECT_HIDDEN "[hidden]"

struct connect_secrets {
	struct connect_list credentials, provided;
	struct connect_secrets *outer; /* in its thread */
	struct connect_secrets *next;  /* in the process */
};

/* Hides the credentials of the worker's config in all threads. Call it before any other thread starts. */
void connect_secrets_start(const struct cmd_props *, struct rk_arena *);
/* Between these calls, the thread's messages hide the secrets of a config. written has the same keys in the same
 * order, with the placeholders. The struct must not be moved. */
void connect_secrets_enter(struct connect_secrets *, const struct cmd_props *, const struct cmd_props *written,
    struct rk_arena *);
void connect_secrets_leave(struct connect_secrets *);

/* Replaces the secrets in a text whose buffer has that size. */
void connect_secrets_hide(char *text, size_t size);
const char *connect_secrets_hidden(struct rk_arena *, const char *text);
/* A value as the user wrote it, but without credentials. */
const char *connect_secrets_hidden_value(struct rk_arena *, const char *key, const char *value);
#endif
