/* file.h - Kafka's FileStreamSourceConnector and FileStreamSinkConnector. */
#ifndef CONNECT_FILE_H
#define CONNECT_FILE_H
#include "src/connect/config.h"

extern const struct connect_plugin connect_file_connectors[];
#endif
