/* document.h - YAML and JSON texts as trees whose values know their file and line. libyaml does the parsing.
 *
 * An alias shares the tree of its anchor, and merge keys (<<) are resolved. Every scalar is text; its reader decides
 * what it means. No message quotes a value, because it can be a password. */
#ifndef CMD_APPLY_DOCUMENT_H
#define CMD_APPLY_DOCUMENT_H
#include "src/cmd/cmd.h"

/* The size counts each value as its text and CMD_YAML_VALUE_BYTES, and each alias as a copy. */
enum { CMD_YAML_DEPTH_MAX = 64, CMD_YAML_SIZE_MAX = 64 << 20, CMD_YAML_VALUE_BYTES = 16 };

struct cmd_line {
	const char *file; /* NULL: no file declares it */
	uint32_t line;    /* 0: the whole file */
};

enum cmd_yaml_kind { CMD_YAML_NULL, CMD_YAML_SCALAR, CMD_YAML_LIST, CMD_YAML_MAP };
struct cmd_yaml {
	struct cmd_line at;
	enum cmd_yaml_kind kind;
	uint32_t count, size;
	const char *text;                 /* never NULL; empty in a list or map */
	const struct cmd_yaml **item;     /* a list has count items; a map has count keys, each followed by its value */
	const struct cmd_yaml *duplicate; /* the first key that a map repeats */
};

struct cmd_yaml_reader {
	struct rk_arena *arena; /* without a limit: size bounds it */
	uint32_t size;          /* of all texts so far */
	struct cmd_line at;     /* after a failure: where, and why */
	const char *why;
};

/* Returns the list of the text's documents, or NULL. The text is UTF-8, and the file name is borrowed. */
const struct cmd_yaml *cmd_yaml_parse(struct cmd_yaml_reader *, const char *file, const char *text, size_t len);
/* NULL: the key is missing or null, or the value is NULL or no map. */
const struct cmd_yaml *cmd_yaml_get(const struct cmd_yaml *map, const char *key);
/* The same as text, which is empty unless the key has a scalar. */
const char *cmd_yaml_text(const struct cmd_yaml *map, const char *key);
#endif
