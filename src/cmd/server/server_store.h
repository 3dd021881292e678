/* server_store.h - checks of a broker's object store. They log what they find, and pass for a node without tiering. */
#ifndef CMD_SERVER_STORE_H
#define CMD_SERVER_STORE_H
#include "src/config/config.h"

/* Whether a node would start with these settings and key files. Sends no request. */
bool cmd_server_store_valid(const struct conf *);
/* Writes, reads, lists and deletes a test object, and compares the prefix's owner with cluster_id unless that is "". */
bool cmd_server_store_works(const struct conf *, const char *cluster_id);
#endif
