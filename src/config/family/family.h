/* family.h - configs of the form PREFIX.NAME.KEY, which together define one policy or tenant for each NAME. */
#ifndef CONF_FAMILY_H
#define CONF_FAMILY_H
#include "src/config/config.h"

struct conf_family_entry {
	struct rk_str name, key, value; /* borrowed; a null value only mentions the name */
	uint32_t order;
};

/* Start with the prefix, which ends in a dot, and zeros. Free at with rk_mem_put. */
struct conf_family {
	const char *prefix;
	struct conf_family_entry *at;
	uint32_t count, cap;
};

/* The NAME in a key; null if the key lacks the prefix. */
struct rk_str conf_family_name(const char *prefix, struct rk_str key);
void conf_family_add(struct conf_family *, struct conf_pair); /* ignores other keys */
/* Sorts by name and key, and keeps the last value of each key. A name without values keeps one null entry. */
void conf_family_sort(struct conf_family *);
/* These need a sorted family. The first returns the index after the entries with the name of entry `from`. */
uint32_t conf_family_end(const struct conf_family *, uint32_t from);
bool conf_family_mentions(const struct conf_family *, struct rk_str name);
uint64_t conf_family_bytes(const struct conf_family *, uint32_t from, uint32_t end); /* of the keys and values */
#endif
