/* coordinator_formats.h - Kafka's formatters for the coordinators' topics, such as OffsetsMessageFormatter. */
#ifndef CMD_COORDINATOR_FORMATS_H
#define CMD_COORDINATOR_FORMATS_H
#include "src/cmd/records/console.h"

/* By the Java class, with or without its package. NULL: it is none of them. */
const struct cmd_coordinator_format *cmd_coordinator_format(const char *class);
/* Prints one JSON object and the separator, or nothing for a record of another type. False: the record is invalid, and
 * only an error was printed. */
bool cmd_coordinator_format_print(const struct cmd_coordinator_format *, const struct cmd_shown *,
    const char *separator);
#endif
