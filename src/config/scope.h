/* scope.h - for nodes whose configurations differ, such as a broker and a separate controller. */
#ifndef CONF_SCOPE_H
#define CONF_SCOPE_H
#include "src/config/config.h"

/* The text of a key of config.tbl in this node's file, environment or command line. NULL: it is not set there. */
const char *conf_file_text(const struct conf *, const char *name);
/* The first step of conf_dynamic_check: each key may be changed, and each value has its type and range. */
rk_must_use bool conf_dynamic_well_formed(const struct conf *, enum conf_target, const struct conf_pair *,
    uint32_t count, struct rk_arena *, struct rk_str *why);
/* Like conf_dynamic_check, for changes that are meant for other nodes. It leaves out the rules that compare a value
 * with the node's other configs, its listeners, its directories or its previous value. */
rk_must_use enum rk_err conf_dynamic_check_foreign(const struct conf *, enum conf_target, const struct conf_pair *,
    uint32_t count, struct rk_arena *, struct rk_str *why);
#endif
