/* configs.h - the checks of a config change that the receiving node makes itself, and the date of one config. */
#ifndef META_CONFIGS_H
#define META_CONFIGS_H
#include "protocol/gen/incremental_alter_configs.h"
#include "src/meta/meta.h"

/* Reads the name of a BROKER_LOGGER resource. As in Kafka, a plus sign may precede the node ID. */
rk_must_use bool meta_logger_node(struct rk_str name, int64_t *id);
/* Like meta_incremental_alter_configs, but fills in only the responses of BROKER_LOGGER resources. The plan needs only
 * its arena, its conf and the fields that describe the requester. */
void meta_check_loggers(struct meta_plan *, const struct kp_incremental_alter_configs_req *,
    struct kp_incremental_alter_configs_res *);

/* Some rules depend on a node's own configuration: its directories, listeners, thread counts and retention. A
 * controller skips them for a forwarded request, so the broker applies them. These return null, or the message
 * for the first BROKER resource that breaks such a rule. The plan also needs its view. The caller must have checked
 * that the requester may alter the cluster's configs. */
struct rk_str meta_broker_refuses_alter(struct meta_plan *, const struct kp_alter_configs_req *);
struct rk_str meta_broker_refuses_incremental(struct meta_plan *, const struct kp_incremental_alter_configs_req *);

/* Since when no topic's delete.retention.ms has changed: the date of the last such record, or of a later snapshot that
 * was loaded; or 0. A follower needs it to rule out that its leader compacted with a lower value meanwhile. */
int64_t meta_delete_retention_since_ms(struct meta_image *);
/* For src/meta: a record of this date is being applied. NULL stands for a snapshot, which can hide any change. */
struct meta_record;
void meta_delete_retention_note(struct st_txn *, const struct meta_record *, int64_t date_ms);
#endif
