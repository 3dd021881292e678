/* listeners.h - listeners that a dynamic config adds to a running broker, or removes from it.
 *
 * The texts of a conf say which listeners are wanted, and its array `listener` says which ones are running. Only the
 * host changes that array after the start, when it has seen all records of a change. A connection knows its listener
 * by the index, so a removed listener leaves a closed entry behind, which a later one can use.
 *
 * As in Kafka, the listeners that server.properties advertises are permanent. So are those of the controller and of
 * the web console. Unlike Kafka, the broker advertises an added listener: clients could not use it otherwise. */
#ifndef CONF_LISTENERS_H
#define CONF_LISTENERS_H
#include "src/config/config.h"

static inline bool
conf_listener_has_tls(const struct conf_listener *l)
{
	return l->protocol == CONF_SSL || l->protocol == CONF_SASL_SSL;
}

bool conf_listens(struct rk_str key); /* the key defines listeners */
bool conf_listener_is_closed(const struct conf_listener *);
/* Whether this is an added listener without authentication, while all of the file's broker listeners require it. A
 * stored list repeats the file's listeners, so one that the operator has since removed from the file looks added. */
bool conf_listener_undercuts_file(const struct conf *, const struct conf_listener *);

struct conf_listener_changes {
	uint32_t removed; /* a bit for each index */
	struct conf_listener added[CONF_LISTENERS]; /* with texts in the arena */
	uint32_t adds;
};
/* What makes the running listeners those of the texts. Null, or why the texts are invalid or ask for a protection that
 * this release lacks. A permanent listener is never removed, and any other is replaced if its address or protocol
 * differs. */
struct rk_str conf_listener_changes(const struct conf *, struct rk_arena *, struct conf_listener_changes *);
/* Null, or Kafka's reason to refuse a request that results in the listeners of wanted. */
struct rk_str conf_listeners_refusal(const struct conf *running, const struct conf *wanted, struct rk_arena *);

/* The index for a new listener: the closed entry of that name, else a free or another closed one; -1: there is none. */
int32_t conf_listener_index(const struct conf *, const char *name);
void conf_listener_open(struct conf *, uint32_t index, const struct conf_listener *); /* copies the texts */
void conf_listener_close(struct conf *, uint32_t index);
/* Whether a result of conf_changed has a listener at this index that is not running. */
bool conf_listener_is_new(const struct conf *running, const struct conf *changed, uint32_t index);
#endif
