/* metrics.h - the metrics scrape. Its entry point, node_metrics, is in node.h. */
#ifndef NODE_METRICS_H
#define NODE_METRICS_H
#include "src/node/node.h"

struct rk_out;

/* --- quota_metrics.c */
void node_quota_metrics(struct node *, struct rk_out *);
#endif
