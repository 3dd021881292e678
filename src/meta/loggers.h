/* loggers.h - validates changes of log levels. They need no records, so any node can validate them. */
#ifndef META_LOGGERS_H
#define META_LOGGERS_H
#include "protocol/gen/incremental_alter_configs.h"
#include "src/meta/meta.h"

/* Reads the name of a BROKER_LOGGER resource. As in Kafka, a plus sign may precede the node ID. */
rk_must_use bool meta_logger_node(struct rk_str name, int64_t *id);
/* Like meta_incremental_alter_configs, but fills in only the responses of BROKER_LOGGER resources. The plan needs only
 * its arena, its conf and the fields that describe the requester. */
void meta_check_loggers(struct meta_plan *, const struct kp_incremental_alter_configs_req *,
    struct kp_incremental_alter_configs_res *);
#endif
