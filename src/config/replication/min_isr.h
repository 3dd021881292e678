/* min_isr.h - the value of min.insync.replicas.
 *
 * It is the topic's value, else the broker's dynamic one, else the cluster's, else the one in the broker's file. If
 * nobody has set it, it is 2 for a partition with three or more replicas, and otherwise 1.
 *
 * When the ELR is enabled, controllers of Kafka and of rookery store a cluster-wide value by themselves, and write "1"
 * if their file has none. That text therefore counts as unset. A 1 that an operator has chosen is stored as "01", which
 * every release and Kafka read as the same number. */
#ifndef CONF_MIN_ISR_H
#define CONF_MIN_ISR_H
#include "src/config/config.h"

#define CONF_MIN_ISR "min.insync.replicas"
#define CONF_MIN_ISR_PLACEHOLDER "1"
#define CONF_MIN_ISR_CHOSEN_ONE "01" /* DescribeConfigs shows it as "1" */
enum { CONF_MIN_ISR_UNSET = 0 }; /* also in conf_topic.min_insync_replicas */

/* The value in effect. factor does not count the replicas that a reassignment is adding. */
static inline int32_t
conf_min_isr(int32_t set, int32_t factor)
{
	return set != CONF_MIN_ISR_UNSET ? set : factor >= 3 ? 2 : 1;
}

/* What is set for a topic without a value of its own: on this node, and in its file alone. */
int32_t conf_min_isr_of_node(const struct conf *);
int32_t conf_min_isr_of_file(const struct conf *);
/* What a stored cluster-wide value sets, and the text that stores a chosen one. */
int32_t conf_min_isr_of_cluster(struct rk_str stored);
struct rk_str conf_min_isr_chosen(struct rk_str value);
/* Makes the entries from conf_describe_topic show the value in effect. */
void conf_min_isr_describe(const struct conf *, struct conf_entries, int32_t factor, struct rk_arena *);
#endif
