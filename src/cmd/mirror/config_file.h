/* config_file.h - the file of --mirror-config: mirror configs, or a MirrorMaker 2 configuration to translate.
 *
 * No message or report contains a secret. Placeholders such as ${file:...} are left for the brokers to resolve. */
#ifndef CMD_MIRROR_CONFIG_FILE_H
#define CMD_MIRROR_CONFIG_FILE_H
#include "src/cmd/cmd.h"

enum { CMD_MIRROR_FILE_BYTES = 1 << 20, CMD_MIRROR_FILE_KEYS = 1000 };

struct cmd_mirror_entry {
	const char *key, *value;
	uint32_t line;
	const char *used_as; /* the mirror config that it sets; NULL if it is ignored */
};
struct cmd_mirror_file {
	struct rk_arena arena;
	struct cmd_mirror_entry *entries; /* in the file's order */
	uint32_t count;
	const char *source, *target; /* the cluster aliases of a MirrorMaker 2 flow; NULL in other files */
	struct cmd_props configs;    /* the result */
	char why[400];
};

/* flow is "A->B" or NULL. False: why has the cause. The file must be freed either way. */
rk_must_use bool cmd_mirror_file_parse(struct cmd_mirror_file *, struct rk_str text, const char *flow);
/* Prints which keys were used and which were ignored, unless all were used as they are. */
void cmd_mirror_file_report(const struct cmd_mirror_file *, FILE *);
void cmd_mirror_file_free(struct cmd_mirror_file *);

/* Between config_file.c and mm2.c. */
bool cmd_mirror_file_fail(struct cmd_mirror_file *, const char *fmt, ...) rk_format(2, 3); /* returns false */
rk_must_use bool cmd_mm2_translate(struct cmd_mirror_file *, const char *flow);
#endif
