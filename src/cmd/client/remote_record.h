/* remote_record.h - prints a record of __remote_log_metadata as Kafka's tools do. */
#ifndef CMD_REMOTE_RECORD_H
#define CMD_REMOTE_RECORD_H
#include "base/str.h"

/* False: the value describes no segment, and nothing was printed. */
rk_must_use bool cmd_remote_record_print(struct rk_str value);
#endif
