/* guard.h - which principal may change a broker config at run time, and what messages may say about it.
 *
 * AlterConfigs on the cluster is the right to tune brokers. It does not cover configs that decide who can authenticate,
 * or that make a node read a file, a variable or a URL. A key that guard.tbl does not list needs a super user, so a new
 * or unknown key is never open by accident. */
#ifndef CONF_GUARD_H
#define CONF_GUARD_H
#include "src/config/config.h"

enum conf_guard {
	CONF_UNCLASSIFIED, /* not in guard.tbl */
	CONF_TUNING,       /* AlterConfigs on the cluster is enough */
	CONF_LIMIT,        /* the same, also with a listener prefix */
	CONF_SECURITY,     /* needs a super user */
	CONF_FILE_ONLY,    /* is read from server.properties only */
};

/* The class that guard.tbl gives a key without a prefix. */
enum conf_guard conf_guard_listed(struct rk_str key);
/* Whether a dynamic value of this key is refused and, if it is stored already, ignored. */
bool conf_file_only(struct rk_str name);
/* Whether this change needs a super user. The name may have any prefix; a null value is a deletion. */
bool conf_needs_super_user(struct rk_str name, struct rk_str value);

/* Null if every placeholder in these dynamic values has a value on this node. Otherwise the reason, in the arena. */
struct rk_str conf_unresolved(const struct conf *, const struct conf_pair *, uint32_t count, struct rk_arena *);
/* Rewrites a message that may quote the resolved value of a dynamic config. A file name is replaced with its
 * placeholder. If any other part of such a value occurs, the message is replaced with one that names the key and the
 * placeholder. Passwords are not looked for, because no message quotes them. */
void conf_conceal(const struct conf *, char *message, size_t size);

/* Notes each key that asks for protection but has no effect because of its name. Returns their number. */
uint32_t conf_misnamed_protection(const struct conf *, enum rk_level, struct conf_notes *);
#endif
