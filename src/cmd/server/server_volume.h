/* server_volume.h - where a container's data is, among the directories that Kafka's images use. Nothing here writes. */
#ifndef CMD_SERVER_VOLUME_H
#define CMD_SERVER_VOLUME_H
#include "src/config/config.h"

#define CMD_BITNAMI_FILE "/bitnami/kafka/config/server.properties"

/* Missing, or with nothing but what a file system or a container engine puts into a new volume. */
bool cmd_volume_is_empty(const char *dir);
/* The default of log.dirs, apart from Bitnami's volume. */
const char *cmd_volume_usual_dir(void);
/* The default of log.dirs. A directory with data goes before any empty one. */
const char *cmd_volume_data_dir(bool bitnami);
/* The server.properties that is mounted for Bitnami's image, or NULL. */
const char *cmd_volume_bitnami_file(void);
/* Warns of data and volumes that the node will not use. False, after logging the fix, if a new node's directories or
 * Bitnami's volume cannot be written. */
bool cmd_volume_check(const struct conf *, bool is_new);
#endif
