/* json_path.h - paths that name one member of nested JSON objects: a.b, $.a.b, $['a']["b"] or ['a'].['b'].
 *
 * This is the subset of JSONPath that selects at most one value. A final [*] is accepted and changes nothing. */
#ifndef RK_JSON_PATH_H
#define RK_JSON_PATH_H
#include "base/formats/json.h"

enum { RK_JSON_PATH_STEPS = 16 };
#define RK_JSON_PATH_HELP \
	"write a path such as realm_access.roles or $['https://example.com/groups'], without wildcards, indexes or filters"

struct rk_json_path {
	struct rk_str step[RK_JSON_PATH_STEPS]; /* borrowed from the text */
	uint32_t count;
};

/* False: the text is not in the subset, or names no member. */
rk_must_use bool rk_json_path_parse(struct rk_str text, struct rk_json_path *);
/* *value is NULL if a member on the path is missing or null. False: the path leads through a value that is not an
 * object. */
rk_must_use bool rk_json_path_find(const struct rk_json_path *, const struct rk_json *root,
    const struct rk_json **value);
#endif
