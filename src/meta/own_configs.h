/* own_configs.h - topic and group configs that Apache Kafka does not know, stored so that they survive Kafka.
 *
 * Kafka drops ConfigRecords with unknown keys of topics and groups from its snapshots, but keeps client quotas. So each
 * such config (OURS in src/config/topic.tbl and group.tbl) is written twice: as a ConfigRecord, which every release
 * reads, and as a carrier, a ClientQuotaRecord of an invented user:
 *
 *	user                                        key                        value
 *	rookery-config:topic:KEY:TOPIC_ID           controller_mutation_rate   the config's number + 1
 *	rookery-config:group:KEY:GROUP_ID                                      (false is 0, true is 1)
 *
 * The topic ID keeps a carrier from applying to a later topic of the same name.
 *
 * A carrier without its ConfigRecord has one of two causes: Kafka has dropped the record, or a controller of an
 * earlier release, which knows no carriers, has deleted the config. The witness tells them apart. It is a ConfigRecord
 * with one of these keys, for a name that no topic can have, so Kafka drops it together with the others. With the
 * witness the ConfigRecords are complete; without it the carriers supply those that are missing. Where both forms
 * exist the ConfigRecord counts. */
#ifndef META_OWN_CONFIGS_H
#define META_OWN_CONFIGS_H
#include "src/meta/meta.h"

#define META_CARRIER_PREFIX "rookery-config:"
#define META_WITNESS_TOPIC "rookery-config:complete"

struct meta_apply;

/* Adds the ConfigRecord of a topic that exists, or of any other resource, and its carrier if it needs one.
 * A change of min.insync.racks also changes partitions (racks.h). */
void meta_plan_config(struct meta_plan *, const struct kp_config_record *);
/* Removes the carriers of a topic that is being deleted. */
void meta_plan_drop_carriers(struct meta_plan *, struct rk_uuid topic);
/* Adds the records that make both forms agree; none if they do. */
void meta_plan_own_configs(struct meta_plan *);
/* After a snapshot was loaded: puts the configs that Kafka has dropped from it back into the image. */
rk_must_use enum rk_err meta_restore_own_configs(struct meta_apply *);
#endif
