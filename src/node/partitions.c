/* partitions.c - connects src/core (partitions and replication) and the coordinators to the component table. */
#include "src/coord/group/group.h"
#include "src/coord/txn/txn.h"
#include "src/node/components.h"
#include "src/node/inside.h"
#include "storage/integrity/sweep.h"

enum { BROKER_CONFIGS = 4 }; /* ConfigRecord.resource_type */

bool
node_core_open(struct node *n)
{
	n->core = core_new(n->env, n->conf, &n->timers, n->conf->node_id, n->dir, n->dir_opened, n->dirs);
	n->shared.core = n->core;
	if (n->conf->is_broker) {
		n->shared.groups = coord_new(n->core, coord_group_kind());
		n->shared.txns = coord_new(n->core, coord_txn_kind());
	}
	return true;
}

void
node_core_on_record(struct node *n, int16_t type, const void *record)
{
	struct meta_view v;

	/* Also while the broker catches up, because it may have been down during a deletion. */
	for (uint32_t i = 0; i < n->dirs; i++)
		if (type == KP_REMOVE_TOPIC_RECORD)
			st_sweep_topic_deleted(n->dir[i], ((const struct kp_remove_topic_record *)record)->topic_id);
		else if (type == KP_TOPIC_RECORD)
			st_sweep_topic_created(n->dir[i], ((const struct kp_topic_record *)record)->topic_id);
	if (n->logs_loaded) {
		meta_view_begin(n->image, &v);
		core_heard(n->core, &v, type, record);
		meta_view_end(&v);
	} else if (!n->conf->is_broker && type == KP_CONFIG_RECORD
	    && ((const struct kp_config_record *)record)->resource_type == BROKER_CONFIGS
	    && !conf_is_family_key(((const struct kp_config_record *)record)->name)) {
		node_core_on_snapshot(n);
	}
}

/* Until a broker loads its logs, it needs no update: core_load reads the whole image. A controller without the broker
 * role never loads logs, and follows only the dynamic configs. */
void
node_core_on_snapshot(struct node *n)
{
	struct meta_view v;

	for (uint32_t i = 0; i < n->dirs; i++)
		st_sweep_forget_topics(n->dir[i]);
	meta_view_begin(n->image, &v);
	if (n->logs_loaded)
		core_resync(n->core, &v);
	else if (!n->conf->is_broker)
		core_follow_configs(n->core, &v);
	meta_view_end(&v);
}

void
node_core_end_of_turn(struct node *n)
{
	core_flush(n->core);
}

/* Also frees the coordinators. */
void
node_core_close(struct node *n)
{
	core_free(n->core);
}
