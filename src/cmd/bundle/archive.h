/* archive.h - writes a .tar.gz of regular files that only their owner can read. */
#ifndef CMD_ARCHIVE_H
#define CMD_ARCHIVE_H
#include "base/str.h"

enum { CMD_ARCHIVE_NAME_MAX = 99 };
struct cmd_archive;

/* Creates the file with mode 0600. It must not exist. NULL: errno has the reason. */
struct cmd_archive *cmd_archive_create(const char *path);
/* An error is remembered for cmd_archive_close. */
void cmd_archive_add(struct cmd_archive *, const char *name, struct rk_str contents);
/* Frees the archive. Returns 0, or the errno of the first failure; the file has then been removed. */
rk_must_use int cmd_archive_close(struct cmd_archive *);
#endif
