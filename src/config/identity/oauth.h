/* oauth.h - a listener's OAuth settings, from Kafka's keys and from the options of Strimzi's callback handlers.
 *
 * Strimzi's options count only where the listener names its handler class. As in Strimzi, a system property in
 * KAFKA_OPTS overrides an environment variable, which overrides the JAAS option. */
#ifndef CONF_OAUTH_H
#define CONF_OAUTH_H
#include "src/config/config.h"

#define CONF_GROUPS_CLAIM "rookery.oauthbearer.groups.claim"

enum conf_oauth_role { CONF_OAUTH_VALIDATOR, CONF_OAUTH_LOGIN }; /* clients' tokens; this node's own token */

struct conf_oauth {
	const struct conf *conf;
	const struct conf_listener *listener;
	bool strimzi;
	const char *fault; /* why the settings cannot be enforced, without any value; NULL: they can */
	bool fatal;        /* the fault prevents logins: rookery.unprotected excuses only unsupported options */
	/* Strimzi's options, with seconds converted to milliseconds. NULL: not set. */
#define STRIMZI(field, name, kind, key) const char *field;
#include "src/config/identity/strimzi.tbl"
#undef STRIMZI
};

/* The texts are in the arena, which stays unused without Strimzi's handler. */
void conf_oauth_read(struct conf_oauth *, const struct conf *, const struct conf_listener *, enum conf_oauth_role,
    struct rk_arena *);
/* Like conf_listener_value, but Strimzi's equivalent of the key comes first. */
const char *conf_oauth_value(const struct conf_oauth *, const char *key);
/* The fatal fault that a change would give one of this node's listeners; NULL: none. */
const char *conf_oauth_new_fault(const struct conf *, const struct conf *changed, struct rk_arena *);
bool conf_oauth_flag(const char *option, bool otherwise);
/* True if the class is Strimzi's for that key and its work is built in. The mechanism may be NULL. */
bool conf_oauth_is_strimzi_class(const char *class, const char *mechanism, const char *key);
#endif
